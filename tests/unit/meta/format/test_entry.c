/* Entries, commands and results: what is written is read, and nothing else is. */
#include "fixture.h"

FIXTURE_SERVER

static struct block_use uses[2] = {
    {.ref = {.id = {1, 70000}, .hash = {.bytes = {1, 2}}, .bytes = 5, .missing = 3},
     .lease_from = 65536,
     .lease_to = 131072},
    {.ref = {.id = {2, 3}, .bytes = META_BLOCK_BYTES_MAX}, .lease_to = 65536},
};
static struct part_name parts[2] = {{.number = 1, .id = 9}, {.number = 10000, .id = 12}};
static uint64_t positions[2] = {5, UINT64_MAX};

#define KEY SLICE_LITERAL("some/key")
#define PROTECTION {.lock = {.mode = LOCK_COMPLIANCE, .until_ms = 5, .hold = true}, .acl = KEY}
#define ETAG {.kind = CONDITION_ETAG, .etag = {.md5 = {1}, .part_count = 2}}

static const struct {
    const char *name;
    struct command command;
} cases[] = {
    {"open session", {.type = COMMAND_OPEN_SESSION, .session = {.holder = 1, .boot = UINT64_MAX}}},
    {"tick", {.type = COMMAND_TICK, .tick = {.tick_ms = 1}}},
    {"bucket take",
     {.type = COMMAND_BUCKET_TAKE,
      .bucket = {.name = KEY, .owner = KEY, .region = KEY, .id = 1, .attempt = 2, .group = 3}}},
    {"identity",
     {.type = COMMAND_IDENTITY_PUT, .identity = {.access_key = "a", .secret_key = "b", .root = 1}}},
    {"drive", {.type = COMMAND_DRIVE_REGISTER, .drive = {.id = {{1}}, .node_id = 2}}},
    {"standing", {.type = COMMAND_DRIVE_STANDING, .drive = {.id = {{1}}, .standing = DRIVE_LOST}}},
    {"forget", {.type = COMMAND_DRIVE_FORGET, .drive = {.id = {{1}}}}},
    {"repair", {.type = COMMAND_REPAIR_START, .repair = {.volume = 1, .slots = 5}}},
    {"repair done", {.type = COMMAND_REPAIR_DONE, .repair = {.volume = 1, .repair = 7}}},
    {"repair closing", {.type = COMMAND_REPAIR_DONE_CLOSING, .repair = {.volume = 1, .repair = 7}}},
    {"repair cancel", {.type = COMMAND_REPAIR_CANCEL, .repair = {.volume = 1, .repair = 7}}},
    {"volume",
     {.type = COMMAND_VOLUME_CREATE,
      .volume = {.data_shards = 1, .parity_shards = 1, .slots = {{{1}}, {{2}}}}}},
    {"lease", {.type = COMMAND_LEASE_OPEN, .lease = {.volume = 1, .holder = 2, .boot = 3}}},
    {"put",
     {.type = COMMAND_OBJECT_PUT,
      .put = {.bucket_id = 1,
              .key = KEY,
              .conditions = ETAG,
              .bytes = 7,
              .attributes = KEY,
              .tags = KEY,
              .checksum = {.algorithm = 1, .bytes = 4, .value = {1, 2, 3, 4}},
              .uses = uses,
              .use_count = 2,
              .intent = 4}}},
    {"encrypted put",
     {.type = COMMAND_OBJECT_PUT_ENCRYPTED,
      .put = {.key = KEY, .protection = PROTECTION, .storage_class = 1, .encryption = KEY}}},
    {"encrypted upload",
     {.type = COMMAND_UPLOAD_CREATE_ENCRYPTED, .upload = {.key = KEY, .encryption = KEY}}},
    {"conditional upload",
     {.type = COMMAND_UPLOAD_CREATE_CONDITIONAL, .upload = {.key = KEY, .conditions = ETAG}}},
    {"encrypted part",
     {.type = COMMAND_PART_PUT_ENCRYPTED, .put = {.key = KEY, .upload_id = 3, .part_number = 1}}},
    {"part put",
     {.type = COMMAND_PART_PUT, .put = {.key = KEY, .upload_id = 3, .part_number = 10000}}},
    {"copy", {.type = COMMAND_OBJECT_COPY, .copy = {.source_key = KEY, .key = KEY}}},
    {"copy with other tags",
     {.type = COMMAND_OBJECT_COPY,
      .copy = {.source_key = KEY, .key = KEY, .replace_tags = true, .tags = KEY}}},
    {"copy with another ETag",
     {.type = COMMAND_OBJECT_COPY_ETAG,
      .copy = {.source_key = KEY, .key = KEY, .etag = {.md5 = {1, 2}, .part_count = 3}}}},
    {"put with protection",
     {.type = COMMAND_OBJECT_PUT_PROTECTED, .put = {.key = KEY, .protection = PROTECTION}}},
    {"copy with protection",
     {.type = COMMAND_OBJECT_COPY_PROTECTED,
      .copy = {.source_key = KEY, .key = KEY, .protection = PROTECTION}}},
    {"copy with protection and another ETag",
     {.type = COMMAND_OBJECT_COPY_PROTECTED,
      .copy = {.source_key = KEY, .key = KEY, .replace_etag = true, .etag = {.md5 = {1, 2}}}}},
    {"tag", {.type = COMMAND_OBJECT_TAG, .tag = {.bucket_id = 1, .key = KEY, .tags = KEY}}},
    {"no tag", {.type = COMMAND_OBJECT_TAG, .tag = {.bucket_id = 1, .key = KEY}}},
    {"bucket config",
     {.type = COMMAND_BUCKET_CONFIG,
      .config = {.bucket_id = 1, .kind = BUCKET_CONFIG_CORS, .value = KEY}}},
    {"delete",
     {.type = COMMAND_OBJECT_DELETE,
      .delete = {.key = KEY, .conditions = {.modified_ms = 5, .has_bytes = true, .bytes = 6}}}},
    {"version delete",
     {.type = COMMAND_VERSION_DELETE,
      .delete = {.key = KEY, .ref = {.choice = VERSION_STAMPED, .stamp = UINT64_MAX}}}},
    {"version lock",
     {.type = COMMAND_VERSION_LOCK,
      .lock = {.key = KEY,
               .ref = {.choice = VERSION_LATEST},
               .lock = {.mode = LOCK_COMPLIANCE, .until_ms = UINT64_MAX, .hold = true},
               .bypass = true}}},
    {"access",
     {.type = COMMAND_ACCESS_PUT, .access = {.kind = ACCESS_KEY, .name = KEY, .value = KEY}}},
    {"version tag",
     {.type = COMMAND_VERSION_TAG, .tag = {.key = KEY, .ref = {.choice = VERSION_NULL}}}},
    {"upload",
     {.type = COMMAND_UPLOAD_CREATE, .upload = {.key = KEY, .attributes = KEY, .tags = KEY}}},
    {"upload with a lock",
     {.type = COMMAND_UPLOAD_CREATE_LOCK,
      .upload = {.key = KEY, .protection.lock = {.mode = LOCK_GOVERNANCE, .until_ms = 1}}}},
    {"upload with protection",
     {.type = COMMAND_UPLOAD_CREATE_PROTECTED, .upload = {.key = KEY, .protection = PROTECTION}}},
    {"version ACL",
     {.type = COMMAND_VERSION_ACL,
      .acl = {.key = KEY, .ref = {.choice = VERSION_NULL}, .acl = KEY}}},
    {"setting",
     {.type = COMMAND_SETTING_PUT,
      .setting = {.kind = 2, .id = 7, .has_expected = true, .expected = KEY, .value = KEY}}},
    {"expire",
     {.type = COMMAND_EXPIRE,
      .expire = {.kind = EXPIRE_NONCURRENT,
                 .key = KEY,
                 .stamp = 3,
                 .rules_hash = {{1}},
                 .checks_tags = true,
                 .tags_hash = {{2}},
                 .successor_stamp = 4,
                 .newer_min = 5}}},
    {"access replace",
     {.type = COMMAND_ACCESS_REPLACE,
      .access = {.kind = ACCESS_USER, .name = KEY, .value = KEY, .expected = KEY}}},
    {"complete",
     {.type = COMMAND_UPLOAD_COMPLETE,
      .complete = {.key = KEY, .upload_id = 1, .parts = parts, .part_count = 2}}},
    {"stage",
     {.type = COMMAND_BLOCK_STAGE,
      .stage = {.bucket_id = 1, .use = {.ref = {.id = {1, 2}, .bytes = 3}, .lease_to = 9}}}},
    {"intent drop", {.type = COMMAND_INTENT_DROP, .intent = 77}},
    {"intent renew", {.type = COMMAND_INTENT_RENEW, .intent = 77}},
    {"keyed stage",
     {.type = COMMAND_BLOCK_STAGE_KEYED,
      .stage = {.bucket_id = 1, .use = {.ref = {.id = {1, 2}, .bytes = 3}}, .key = KEY}}},
    {"keyed intent drop", {.type = COMMAND_INTENT_DROP_KEYED, .keyed_intent = {1, KEY, 77}}},
    {"split", {.type = COMMAND_SPLIT, .split = {1, 300, {7, KEY}}}},
    {"range hint", {.type = COMMAND_RANGE_HINT, .hint = {300, {1, 2, UINT64_MAX}}}},
    {"catalog merge", {.type = COMMAND_CATALOG_MERGE, .catalog = {{300, 7}, KEY}}},
    {"access merge", {.type = COMMAND_ACCESS_MERGE, .catalog = {{300, 7}, KEY}}},
    {"key copy", {.type = COMMAND_KEY_COPY, .catalog = {.rows = KEY}}},
    {"cleanup", {.type = COMMAND_CLEANUP}},
    {"free done", {.type = COMMAND_FREE_DONE, .free_done = {.positions = positions, .count = 2}}},
    {"reencode start",
     {.type = COMMAND_REENCODE_START,
      .reencode_start = {.source = 3,
                         .end = UINT64_MAX,
                         .data_shards = 1,
                         .parity_shards = 1,
                         .slots = {{{1}}, {{2}}}}}},
    {"reencode done",
     {.type = COMMAND_REENCODE_DONE,
      .reencode_end =
          {.job = 4, .source = 3, .stranded = (uint64_t[]){7, 300}, .stranded_count = 2}}},
    {"reencode cancel", {.type = COMMAND_REENCODE_CANCEL, .reencode_end = {.job = 4}}},
    {"holds", {.type = COMMAND_HOLDS, .holds = {.action = HOLDS_RELEASE, .through = 300}}},
    {"volume seal", {.type = COMMAND_VOLUME_SEAL, .volume_id = 300}},
    {"volume retire", {.type = COMMAND_VOLUME_RETIRE, .volume_id = 300}},
    {"volume remove", {.type = COMMAND_VOLUME_REMOVE, .volume_id = 300}},
    {"volume in class",
     {.type = COMMAND_VOLUME_CREATE_IN_CLASS,
      .volume = {.data_shards = 2, .parity_shards = 1, .storage_class = 63}}},
    {"volume count", {.type = COMMAND_VOLUME_COUNT, .range = {3, 7, UINT64_MAX}}},
    {"rewrap",
     {.type = COMMAND_REWRAP,
      .rewrap = {(struct stored_envelope[]){{.is_upload = true,
                                             .bucket_id = 3,
                                             .key = {(const uint8_t *)"k", 1},
                                             .id = 300,
                                             .envelope = {(const uint8_t *)"old", 3},
                                             .replacement = {(const uint8_t *)"new", 3}}},
                 1}}},
    {"with origin",
     {.type = COMMAND_OBJECT_DELETE,
      .has_origin = true,
      .origin = {.bucket = {(const uint8_t *)"b", 1},
                 .request_id = UINT64_MAX,
                 .type = EVENT_CREATED_POST},
      .delete = {.bucket_id = 7, .key = {(const uint8_t *)"k", 1}}}},
    {"target put",
     {.type = COMMAND_TARGET_PUT,
      .target = {.target = {.name = "t", .backlog_max = EVENT_BACKLOG_MAX}}}},
    {"target remove", {.type = COMMAND_TARGET_REMOVE, .target = {.target = {.name = "t"}}}},
    {"event ack",
     {.type = COMMAND_EVENT_ACK, .ack = {.positions = (uint64_t[]){7, 300}, .count = 2}}},
    {"event discard", {.type = COMMAND_EVENT_DISCARD, .discard = {3, 300}}},
    {"event access", {.type = COMMAND_EVENT_ACCESS, .event = {.type = EVENT_ACCESSED_GET}}},
    {"pack retire", {.type = COMMAND_PACK_RETIRE, .pack = {.block = {2, UINT64_MAX}}}},
    {"pack queue build", {.type = COMMAND_PACK_QUEUE_BUILD}},
    {"pack commit",
     {.type = COMMAND_PACK_COMMIT,
      .pack = {.bucket_id = 3,
               .intent = 300,
               .block = {2, UINT64_MAX},
               .members = (struct pack_member[]){{.key = {(const uint8_t *)"k", 1},
                                                  .stamp = 7,
                                                  .bytes = 4096,
                                                  .slot = {8192, UINT32_MAX}}},
               .count = 1}}},
    {"expand", {.type = COMMAND_EXPAND}},
    {"usage count", {.type = COMMAND_USAGE_COUNT}},
    {"quota",
     {.type = COMMAND_QUOTA_PUT,
      .quota = {.bucket_id = 7,
                .sets_bytes = true,
                .quota = {.bytes = META_QUOTA_MAX, .objects = 9}}}},
};

/* Decoding and encoding again gives the same bytes; every shorter input and one byte more are
 * refused. */
static void commands_are_read_as_written(void **unused)
{
    (void)unused;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO_VALUE(bytes) encoded = {.max = ENTRY_BYTES_MAX};
        AUTO_VALUE(bytes) again = {.max = ENTRY_BYTES_MAX};
        assert_int_equal(command_encode(&encoded, &cases[i].command), OK);
        assert_int_equal(command_peek_type(bytes_slice(&encoded)), cases[i].command.type);
        struct command command;
        if (command_decode(bytes_slice(&encoded), &command) != OK)
            fail_msg("%s is not decoded", cases[i].name);
        assert_int_equal(command_encode(&again, &command), OK);
        command_deinit(&command);
        assert_true(slice_equal(bytes_slice(&encoded), bytes_slice(&again)));
        for (size_t cut = 0; cut < encoded.bytes; cut++)
            assert_int_not_equal(command_decode(slice_first(bytes_slice(&encoded), cut), &command),
                                 OK);
        bytes_append_byte(&encoded, 0);
        assert_int_equal(command_decode(bytes_slice(&encoded), &command), ERR_CORRUPT);
    }
}

static void commands_of_later_releases_are_unsupported(void **unused)
{
    (void)unused;
    struct command command;
    assert_int_equal(command_decode(slice_of("\x02\x42", 2), &command), ERR_UNSUPPORTED);
    assert_int_equal(command_decode(slice_of("\x01\x7f", 2), &command), ERR_UNSUPPORTED);
}

#define SPACE_OF(space, name, ...)                                                                 \
    {                                                                                              \
        COMMAND_SPACE_##space,                                                                     \
        {                                                                                          \
            .type = COMMAND_##name, __VA_ARGS__                                                    \
        }                                                                                          \
    }
#define CONFIG(config_kind) .config = {.kind = BUCKET_CONFIG_##config_kind, .value = KEY}

static void deletions_and_revocations_outrank_other_writes(void **unused)
{
    (void)unused;
    const struct {
        enum command_space space;
        struct command command;
    } spaces[] = {
        SPACE_OF(RECLAIM, FREE_DONE),
        SPACE_OF(RECLAIM, OPEN_SESSION),
        SPACE_OF(DELETE, OBJECT_DELETE, .delete = {.key = KEY}, .has_origin = true),
        SPACE_OF(DELETE, ACCESS_MERGE),
        SPACE_OF(DELETE, IDENTITY_PUT),
        SPACE_OF(DELETE, VERSION_ACL, .acl = {.key = KEY}),
        SPACE_OF(DELETE, ACCESS_PUT, .access = {.kind = ACCESS_KEY, .name = KEY}),
        SPACE_OF(DELETE, ACCESS_REPLACE, .access = {ACCESS_USER, KEY, KEY, KEY}),
        SPACE_OF(DELETE, ACCESS_REPLACE,
                 .access = {.kind = ACCESS_REVOCATIONS, .name = KEY, .value = KEY}),
        SPACE_OF(METADATA, ACCESS_REPLACE,
                 .access = {.kind = ACCESS_KEY, .name = KEY, .value = KEY}),
        SPACE_OF(DELETE, BUCKET_CONFIG, CONFIG(POLICY)),
        SPACE_OF(DELETE, BUCKET_CONFIG, CONFIG(PUBLIC_ACCESS), .has_origin = true),
        SPACE_OF(DELETE, BUCKET_CONFIG, CONFIG(ACL)),
        SPACE_OF(DELETE, BUCKET_CONFIG, CONFIG(LIFECYCLE)),
        SPACE_OF(DELETE, BUCKET_CONFIG_REPLACE, CONFIG(SLASHES)),
        SPACE_OF(DELETE, BUCKET_CONFIG, .config = {.kind = BUCKET_CONFIG_WEBSITE}),
        SPACE_OF(METADATA, BUCKET_CONFIG, CONFIG(WEBSITE)),
        SPACE_OF(DELETE, OBJECT_TAG, .tag = {.key = KEY}),
        SPACE_OF(METADATA, OBJECT_TAG, .tag = {.key = KEY, .tags = KEY}),
        SPACE_OF(DELETE, VERSION_LOCK, .lock = {.key = KEY, .sets_hold = true}),
        SPACE_OF(METADATA, VERSION_LOCK,
                 .lock = {.key = KEY, .lock.hold = true, .sets_hold = true}),
        SPACE_OF(DELETE, PREFIX_CHECK, .prefix.request.step_keys = 1, .has_origin = true,
                 .generation = 1, .guard = {.paths = {{.key = KEY}}, .count = 1}),
        SPACE_OF(DELETE, PATH_CLAIM, .prefix.request.step_keys = 1),
        SPACE_OF(METADATA, BUCKET_TAKE),
        SPACE_OF(DATA, OBJECT_PUT, .put = {.key = KEY}),
    };
    for (size_t i = 0; i < sizeof spaces / sizeof spaces[0]; i++) {
        AUTO_VALUE(bytes) encoded = {.max = ENTRY_BYTES_MAX};
        assert_int_equal(command_encode(&encoded, &spaces[i].command), OK);
        assert_int_equal(command_space_class(&spaces[i].command), spaces[i].space);
        assert_int_equal(command_peek_space_class(bytes_slice(&encoded)), spaces[i].space);
    }
    assert_int_equal(command_peek_space_class(slice_of(NULL, 0)), COMMAND_SPACE_DATA);
    assert_int_equal(command_peek_space_class(slice_of("\x01\x7f", 2)), COMMAND_SPACE_DATA);
}

static void counts_are_not_believed(void **unused)
{
    (void)unused;
    /* FREE_DONE of 4096 positions in an input that holds none. */
    struct command command;
    assert_int_equal(command_decode(slice_of("\x01\x4c\x80\x20", 4), &command), ERR_CORRUPT);
}

static void an_entry_that_is_not_understood_stops_the_replica(void **unused)
{
    (void)unused;
    AUTO(meta_group) server = server_new();
    struct state_position before = state_position(server->state);
    AUTO_VALUE(bytes) answer = {.max = RESULT_BYTES_MAX};
    const char *const entries[] = {"", "\x01", "\x02\x01\x01\x01\x01\x01\x4d",
                                   "\x01\x01\x01\x01\x01\x01\x7f"};
    for (size_t i = 0; i < sizeof entries / sizeof entries[0]; i++)
        assert_int_equal(state_apply(the_lane(), server->state, before.index + 1, 1,
                                     slice_of_text(entries[i]), &answer),
                         ERR_UNSUPPORTED);
    struct state_position after = state_position(server->state);
    assert_int_equal(after.index, before.index);
    assert_int_equal(after.hash, before.hash);
}

static void results_are_read_as_written(void **unused)
{
    (void)unused;
    const struct result results[] = {
        {.outcome = RESULT_STALE},
        {.outcome = RESULT_APPLIED, .kind = RESULT_QUEUE_FULL, .full_target = "t"},
        {.outcome = RESULT_APPLIED, .err = ERR_PRECONDITION},
        {.outcome = RESULT_APPLIED, .kind = RESULT_STAMP, .written = {1, UINT64_MAX, 0}},
        {.outcome = RESULT_APPLIED,
         .kind = RESULT_VERSION,
         .written = {1, 2, VERSIONING_SUSPENDED}},
        {.outcome = RESULT_APPLIED, .kind = RESULT_DELETED, .deleted = true},
        {.outcome = RESULT_APPLIED,
         .kind = RESULT_VERSION_DELETED,
         .version_deleted = {.existed = true, .is_marker = true, .has_id = true, .stamp = 3}},
        {.outcome = RESULT_APPLIED,
         .err = ERR_EXISTS,
         .kind = RESULT_BUCKET,
         .bucket = {.state = BUCKET_LIVE, .bucket = {.id = 1, .name = "n", .owner = "o"}}},
        {.outcome = RESULT_APPLIED,
         .kind = RESULT_VOLUME,
         .volume = {.id = 1, .data_shards = 16, .parity_shards = 8}},
        {.outcome = RESULT_APPLIED, .kind = RESULT_LEASE, .lease = {.volume = 1, .to = 65536}},
    };
    for (size_t i = 0; i < sizeof results / sizeof results[0]; i++) {
        AUTO_VALUE(bytes) encoded = {.max = RESULT_BYTES_MAX};
        AUTO_VALUE(bytes) again = {.max = RESULT_BYTES_MAX};
        result_encode(&encoded, &results[i]);
        struct result result;
        assert_int_equal(result_decode(bytes_slice(&encoded), &result), OK);
        result_encode(&again, &result);
        assert_true(slice_equal(bytes_slice(&encoded), bytes_slice(&again)));
        assert_int_equal(result.err, results[i].err);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_are_read_as_written),
        cmocka_unit_test(commands_of_later_releases_are_unsupported),
        cmocka_unit_test(deletions_and_revocations_outrank_other_writes),
        cmocka_unit_test(counts_are_not_believed),
        cmocka_unit_test(an_entry_that_is_not_understood_stops_the_replica),
        cmocka_unit_test(results_are_read_as_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
