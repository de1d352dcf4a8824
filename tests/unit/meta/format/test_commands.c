/* Every command keeps its bytes, its scope, its result and its effect on the state.
 *
 * One history applies all commands, and describes each in a line: type, encoded command, scope,
 * position, encoded result and state hash. Hosts of different releases must agree on these (I10),
 * so a line of COMMANDS_FILE never changes. A new command is appended to the history, and its line
 * to the file. The same history without the later commands runs at the released level 10, which
 * a cluster keeps during an upgrade; that file is final. */
#include "base/hash.h"
#include "fixture.h"
#include "meta/chunks.h"
#include "meta/features.h"
#include "meta/settings.h"
#include "meta/unchanged.h"

FIXTURE_SERVER

struct history {
    struct meta_group *server;
    uint8_t level;
    FILE *expected;
    unsigned mismatches;
    bool has_type[UINT8_MAX + 1];
    uint64_t bucket, volume;
    struct lease lease;
};

#define KEY SLICE_LITERAL("key")
#define TEXT SLICE_LITERAL("text")
#define NAME SLICE_LITERAL("bucket")
#define PIN(name, ...) pin(history, &(struct command){.type = COMMAND_##name, __VA_ARGS__})

static void print_hex(FILE *out, struct slice bytes)
{
    fputc(' ', out);
    for (size_t i = 0; i < bytes.bytes; i++)
        fprintf(out, "%02x", bytes.data[i]);
}

static struct result pin(struct history *history, const struct command *command)
{
    struct meta_group *server = history->server;
    AUTO_VALUE(bytes) encoded = {.max = ENTRY_BYTES_MAX};
    AUTO_VALUE(bytes) answer = {.max = RESULT_BYTES_MAX};
    struct key_position position = {0};
    struct result result = {0};
    if (command_level(command) > history->level)
        return result;
    assert_int_equal(command_encode(&encoded, command), OK);
    assert_int_equal(meta_group_propose(NULL, server, bytes_slice(&encoded), &answer), OK);
    assert_int_equal(result_decode(bytes_slice(&answer), &result), OK);
    bool is_keyed = command_position(command, &position);
    assert_int_equal(is_keyed, command_scope(command->type) == SCOPE_KEY);
    history->has_type[command->type] = true;

    char actual[2048] = "";
    char expected[sizeof actual] = "";
    FILE *line = fmemopen(actual, sizeof actual, "w");
    fprintf(line, "%d", command->type);
    print_hex(line, bytes_slice(&encoded));
    fprintf(line, " %d %llu/%.*s", command_scope(command->type),
            (unsigned long long)position.bucket_id, (int)position.key.bytes,
            is_keyed ? (const char *)position.key.data : "");
    print_hex(line, bytes_slice(&answer));
    fprintf(line, " %016llx\n", (unsigned long long)state_position(server->state).hash);
    assert_int_equal(fclose(line), 0);
    if (fgets(expected, sizeof expected, history->expected) == NULL ||
        strcmp(actual, expected) != 0) {
        fprintf(stderr, "unexpected: %s", actual);
        history->mismatches++;
    }
    return result;
}

static struct block_use next_block(struct history *history)
{
    uint64_t sequence = history->lease.from + history->server->sequence;
    return (struct block_use){
        .ref = {.id = {history->volume, sequence}, .hash = {{7}}, .bytes = 4096, .missing = 1},
        .lease_from = history->lease.from,
        .lease_to = history->lease.to};
}

static struct command_bucket open_bucket(struct history *history, struct slice name)
{
    struct bucket_row row =
        PIN(BUCKET_TAKE, .bucket = {.name = name, .owner = TEXT, .region = KEY, .group = 1}).bucket;
    struct command_bucket bucket = {.name = name, .id = row.bucket.id, .attempt = row.attempt};
    PIN(BUCKET_OPEN, .bucket = bucket);
    PIN(BUCKET_SETTLE, .bucket = bucket);
    return bucket;
}

static void set_up_cluster(struct history *history)
{
    PIN(OPEN_SESSION, .session = {.holder = 3, .boot = 300});
    PIN(TICK, .tick = {history->server->wall_ms + 1});
    PIN(SETTING_PUT, .setting = {.kind = SETTING_FEATURE_LEVEL,
                                 .has_expected = true,
                                 .value = {&history->level, 1}});
    PIN(USAGE_COUNT);
    PIN(PACK_QUEUE_BUILD);
    PIN(IDENTITY_PUT, .identity = {.access_key = "a", .secret_key = "b", .root = true});
    PIN(ACCESS_PUT, .access = {.kind = ACCESS_USER, .name = KEY, .value = TEXT});
    PIN(ACCESS_REPLACE, .access = {ACCESS_USER, KEY, NAME, .expected = TEXT});
    for (uint8_t i = 1; i <= 4; i++)
        PIN(DRIVE_REGISTER, .drive = {.id = drive_of(i),
                                      .node_id = 5,
                                      .capacity_bytes = 1 << 30,
                                      .mount_counter = 2,
                                      .boot = 3});
    PIN(DRIVE_STANDING, .drive = {.id = drive_of(4), .standing = DRIVE_LOST});
    PIN(DRIVE_FORGET, .drive = {.id = drive_of(4)});
    PIN(HOST_STOP, .host = {.host = 9, .term = 1});
    PIN(HOST_REMOVE, .host = {.host = 9, .term = 1});
    struct command_bucket gone = open_bucket(history, SLICE_LITERAL("gone"));
    gone.attempt = PIN(BUCKET_MARK, .bucket = gone).bucket.attempt;
    PIN(BUCKET_CLOSE, .bucket = gone);
    PIN(BUCKET_FORGET, .bucket = gone);
    history->bucket = open_bucket(history, NAME).id;
    history->volume = PIN(VOLUME_CREATE, .volume = {1, 1, {drive_of(1), drive_of(2)}}).volume.id;
    history->lease = PIN(LEASE_OPEN, .lease = {history->volume, .holder = 5, .boot = 6}).lease;
}

static void write_objects(struct history *history)
{
    uint64_t id = history->bucket;
    struct object_protection protection = {.lock = {LOCK_GOVERNANCE, 5}, .acl = TEXT};
    struct slice lock = SLICE_LITERAL("\1\0\0\0\0\0\0");
    PIN(BUCKET_CONFIG, .config = {id, BUCKET_CONFIG_VERSIONING, .value = SLICE_LITERAL("\1")});
    PIN(BUCKET_CONFIG, .config = {id, BUCKET_CONFIG_OBJECT_LOCK, .value = lock});
    PIN(BUCKET_CONFIG, .config = {id, BUCKET_CONFIG_LIFECYCLE, .value = TEXT});
    PIN(QUOTA_PUT, .quota = {id, true, true, {.bytes = 1 << 20, .objects = 300}});

    struct block_use use = next_block(history);
    struct command_put put = {.bucket_id = id,
                              .key = KEY,
                              .bytes = 4096,
                              .etag = {.md5 = {1, 2}},
                              .checksum = {.algorithm = 1, .bytes = 4, .value = {1, 2, 3, 4}},
                              .attributes = TEXT,
                              .tags = NAME,
                              .uses = &use,
                              .use_count = 1};
    PIN(OBJECT_PUT, .put = put);
    PIN(BLOCKS_REPAIRED, .repaired = {&use.ref, 1});
    put = (struct command_put){.bucket_id = id, .key = KEY, .bytes = 4, .inline_bytes = TEXT};
    put.protection = protection;
    PIN(OBJECT_PUT_PROTECTED, .put = put);
    put.storage_class = 2;
    PIN(OBJECT_PUT_CLASS, .put = put);
    struct command_put encrypted = put;
    encrypted.encryption = NAME;
    encrypted.inline_bytes = SLICE_LITERAL("text0123456789abcdef0123456789abcdef");
    struct stored_envelope envelope = {false, id, KEY, .envelope = NAME, .replacement = TEXT};
    envelope.id = PIN(OBJECT_PUT_ENCRYPTED, .put = encrypted).written.stamp;
    PIN(REWRAP, .rewrap = {&envelope, 1});

    struct command_copy copy = {id, KEY, .bucket_id = id, .key = TEXT, .attributes = NAME};
    copy.source_stamp = PIN(OBJECT_PUT, .put = put).written.stamp;
    PIN(OBJECT_COPY, .copy = copy);
    copy.replace_etag = true;
    copy.etag.md5[0] = 9;
    PIN(OBJECT_COPY_ETAG, .copy = copy);
    copy.protection = protection;
    PIN(OBJECT_COPY_PROTECTED, .copy = copy);
    copy.storage_class = 2;
    PIN(OBJECT_COPY_CLASS, .copy = copy);

    struct version_ref ref = {VERSION_STAMPED, copy.source_stamp};
    struct expire_request expire = {EXPIRE_CURRENT, id, KEY, ref.stamp, hash128_of(TEXT)};
    PIN(OBJECT_TAG, .tag = {id, KEY, TEXT});
    PIN(VERSION_TAG, .tag = {id, KEY, NAME, ref});
    PIN(VERSION_ACL, .acl = {id, KEY, ref, NAME});
    PIN(VERSION_LOCK, .lock = {id, KEY, ref, protection.lock, .bypass = true});
    PIN(RELOCATE, .relocate = {.reason = expire, .to_class = 2});
    PIN(EXPIRE, .expire = expire);
    PIN(VERSION_DELETE, .delete = {id, KEY, {.bypass = true}, ref});
    PIN(OBJECT_DELETE, .delete = {id, TEXT, {.kind = CONDITION_ETAG, .etag = copy.etag}},
        .has_origin = true, .origin = {.bucket = NAME, .request_id = 300});
}

static void write_uploads(struct history *history)
{
    uint64_t id = history->bucket;
    struct command_upload upload = {id, KEY, .attributes = TEXT, .tags = NAME};
    uint64_t first = PIN(UPLOAD_CREATE, .upload = upload).written.stamp;
    upload.protection.lock = (struct object_lock){LOCK_GOVERNANCE, 5};
    PIN(UPLOAD_CREATE_LOCK, .upload = upload);
    upload.protection.acl = TEXT;
    PIN(UPLOAD_CREATE_PROTECTED, .upload = upload);
    upload.storage_class = 2;
    PIN(UPLOAD_CREATE_CLASS, .upload = upload);
    upload.encryption = NAME;
    upload.upload_id = PIN(UPLOAD_CREATE_ENCRYPTED, .upload = upload).written.stamp;

    struct block_use use = next_block(history);
    struct command_put put = {id, KEY, .bytes = 4096, .uses = &use, .use_count = 1};
    put.upload_id = first;
    put.part_number = 1;
    struct part_name part = {1, PIN(PART_PUT, .put = put).written.stamp};
    PIN(UPLOAD_COMPLETE, .complete = {id, KEY, first, .parts = &part, 1, {.part_count = 1}});
    use = next_block(history);
    put.upload_id = upload.upload_id;
    put.bytes -= CHUNK_TRAILER_BYTES;
    PIN(PART_PUT_ENCRYPTED, .put = put);
    PIN(UPLOAD_ABORT, .upload = upload);
    PIN(EXPAND);

    uint64_t intent = PIN(BLOCK_STAGE, .stage = {id, .use = next_block(history)}).written.stamp;
    PIN(INTENT_RENEW, .intent = intent);
    PIN(INTENT_DROP, .intent = intent);
    use = next_block(history);
    use.ref.missing = 0;
    intent = PIN(BLOCK_STAGE_KEYED, .stage = {id, .use = use, .key = KEY}).written.stamp;
    PIN(INTENT_RENEW_KEYED, .keyed_intent = {id, KEY, intent});
    struct pack_member member = {.key = TEXT, .stamp = 7, .bytes = 2000, .slot = {0, 300}};
    PIN(PACK_COMMIT, .pack = {id, intent, use.ref.id, &member, 1});
    PIN(INTENT_DROP_KEYED, .keyed_intent = {id, KEY, intent});
    PIN(FREE_DONE, .free_done = {(uint64_t[]){1, 2}, 2});
}

static uint64_t sealed_volume(struct history *history)
{
    struct command_volume volume = {1, 1, {drive_of(1), drive_of(2)}, .storage_class = 2};
    uint64_t id = PIN(VOLUME_CREATE_IN_CLASS, .volume = volume).volume.id;
    PIN(VOLUME_SEAL, .volume_id = id);
    return id;
}

static void maintain_volumes(struct history *history)
{
    uint64_t id = history->volume;
    struct command_lease lease = {id, history->lease.from, history->lease.to};
    struct command_repair start = {id, .slots = 1, .drives = {drive_of(3)}};
    PIN(REPAIR_CANCEL, .repair = {id, PIN(REPAIR_START, .repair = start).volume.repair.id});
    PIN(LEASE_CLOSING, .lease = lease);
    struct command_repair done = {id, PIN(REPAIR_START, .repair = start).volume.repair.id};
    PIN(REPAIR_DONE, .repair = done);
    PIN(REPAIR_DONE_CLOSING, .repair = done);
    PIN(LEASE_REFUSE, .lease = lease);
    PIN(LEASE_CLOSED, .lease = lease);
    struct lease other = PIN(LEASE_OPEN, .lease = {id, .holder = 5, .boot = 6}).lease;
    struct lease_found found = {id, other.from, other.to};
    PIN(LEASE_CLOSING, .lease = {id, other.from});
    PIN(LEASES_REFUSE, .leases = {&found, 1});
    PIN(LEASES_CLOSED, .leases = {&found, 1});
    PIN(VOLUME_COUNT, .range = {id, 0, UINT64_MAX});
    PIN(VOLUME_SEAL, .volume_id = id);

    struct reencode_request request = {id, UINT64_MAX, 1, 1, {drive_of(1), drive_of(2)}};
    PIN(REENCODE_CANCEL,
        .reencode_end = {PIN(REENCODE_START, .reencode_start = request).volume.id});
    uint64_t job = PIN(REENCODE_START, .reencode_start = request).volume.id;
    PIN(REENCODE_DONE, .reencode_end = {job, id, .stranded = &lease.from, 1});
    id = sealed_volume(history);
    PIN(VOLUME_RETIRE, .volume_id = id);
    PIN(VOLUME_REMOVE, .volume_id = id);
    PIN(HOLDS, .holds = {HOLDS_ENABLE});
    PIN(HOLDS, .holds = {HOLDS_RELEASE, 300});
}

static void queue_events(struct history *history)
{
    struct command_target target = {{"t", EVENT_TARGET_WEBHOOK, EVENT_FULL_REJECT, 300}, TEXT};
    PIN(TARGET_PUT, .target = target);
    AUTO(meta_client) client = meta_client_new(history->server);
    AUTO(event_target_list) targets = NULL;
    assert_int_equal(meta_event_target_list(NULL, client, &targets), OK);
    uint64_t id = targets->targets[0].id;
    PIN(EVENT_ACCESS, .event = {EVENT_ACCESSED_GET, .bucket_id = history->bucket, .key = KEY});
    PIN(EVENT_ACK, .ack = {id, (uint64_t[]){1, 300}, 2, .failures = 3, .error = TEXT});
    PIN(EVENT_DISCARD, .discard = {id, 300});
    PIN(TARGET_REMOVE, .target = target);
    PIN(TARGET_PUT, .target = target);
}

static void split_root(struct history *history)
{
    uint64_t id = history->bucket;
    struct command_split split = {.parent = META_ROOT_GROUP, .at = {id, SLICE_LITERAL("m")}};
    split.child = PIN(SPLIT_BEGIN, .split = split).written.stamp;
    PIN(SPLIT, .split = split);
    PIN(SPLIT_COMMIT, .split = split);
    PIN(SPLIT_END, .split = split);
    PIN(CLEANUP);
    PIN(RANGE_HINT, .hint = {split.child, {1, 2, 300}});
    PIN(USAGE_RECOUNT, .scope = {id});
    uint64_t round = PIN(QUOTA_ROUND, .scope = {id}).written.stamp;
    PIN(QUOTA_GRANT, .grant = {id, round, {300, 4}});
    PIN(INSTALL_BUCKET, .bucket_install = {id, round, true, .round = round, .configs = {TEXT}});
    PIN(INSTALL_DONE, .scope = {id, round});
    PIN(INSTALL_ALL, .scope = {CLUSTER_SCOPE});
    struct cluster_install install = {1, true, .feature_level = {&history->level, 1}};
    uint64_t version = PIN(INSTALL_CLUSTER, .cluster_install = install).written.stamp;
    PIN(TARGET_REMOVE_SWEPT, .target = {{"t"}, .version = version});

    struct command_bucket gone = open_bucket(history, SLICE_LITERAL("gone"));
    PIN(DELETION_ABORT, .scope = {gone.id, PIN(DELETION_BEGIN, .bucket = gone).bucket.attempt});
    gone.attempt = PIN(DELETION_BEGIN, .bucket = gone).bucket.attempt;
    PIN(DELETION_COMMIT, .bucket = gone);
    uint64_t volume = sealed_volume(history);
    uint64_t epoch = PIN(VOLUME_SEAL, .volume_id = volume).volume.epoch;
    epoch = PIN(VOLUME_RETIRE_SWEPT, .swept_volume = {volume, epoch}).volume.epoch;
    PIN(VOLUME_FORGET, .volume_id = volume);
    PIN(VOLUME_REMOVE_SWEPT, .swept_volume = {volume, epoch});

    struct command_split lost = {.parent = split.child};
    lost.child = PIN(RANGE_RETIRE, .split = lost).written.stamp;
    PIN(RANGE_REPLACE, .split = lost);
    PIN(RANGE_RELINK, .split = {META_ROOT_GROUP, lost.child, split.at});
    PIN(RANGE_ADOPT, .split = {lost.child, 300, {id, SLICE_LITERAL("s")}});
    PIN(RANGE_OFFER, .split = {.child = 301, .at = {id, SLICE_LITERAL("c")}});
    history->server->term += 1ull << META_EPOCH_TERM_BITS;
    PIN(RECOVERED, .recovered = {.incarnation = 2, .id = 300, .holds = true, .upgrades = true});
    PIN(CATALOG_MERGE, .catalog = {{1, 300}});
    PIN(ACCESS_MERGE, .catalog = {{1, 300}});
    PIN(KEY_COPY, .catalog = {.rows = TEXT});
    struct lease_found lease = {history->lease.volume, history->lease.from, history->lease.to};
    PIN(LEASES_CLOSING, .leases = {&lease, 1});

    AUTO_VALUE(bytes) row = {.max = SCHEDULE_BYTES_MAX};
    lifecycle_schedule_encode(
        &row, &(struct lifecycle_schedule){0, {{7}}, 300, PASS_UPLOADS, {id, 1, "a"}, 4, 5, 6});
    PIN(SCHEDULE, .schedule = {RANGE_WORK_TRANSITION, SCHEDULE_BEGIN, bytes_slice(&row)});
}

static void rename_and_append(struct history *history)
{
    uint64_t id = 1;
    PIN(BUCKET_OPEN, .bucket = {.id = id});
    struct command_put put = {id, SLICE_LITERAL("a"), .bytes = 4, .inline_bytes = TEXT};
    struct rename_request rename = {id,
                                    put.key,
                                    SLICE_LITERAL("b"),
                                    .source_access =
                                        rename_access_hash(put.tags, put.tags, put.attributes),
                                    .conditions = {CONDITION_ABSENT},
                                    .token = {true, false, {{1}}, {{2}}}};
    rename.source_stamp = PIN(OBJECT_PUT, .put = put).written.stamp;
    assert_int_equal(PIN(RENAME, .rename = rename).err, OK);
    assert_int_equal(PIN(RENAME, .rename = rename).err, ERR_EXISTS);

    rename = (struct rename_request){id, rename.key, KEY, .source_access = rename.source_access};
    uint64_t intent = PIN(RENAME_BEGIN, .rename = rename).written.stamp;
    struct block_use use = {{{1, 300}, .bytes = 36}, 0, LEASE_SEQUENCES};
    struct command_put part = {id,
                               KEY,
                               .bytes = 4,
                               .uses = &use,
                               1,
                               .upload_id = intent,
                               2,
                               .storage_class = 1,
                               .encryption = TEXT};
    struct command_across across = {rename, intent, true, .modified_ms = 300, true, part};
    across.put.use_count = 0;
    assert_int_equal(PIN(RENAME_PART, .put = part).err, OK);
    assert_int_equal(PIN(RENAME_LOCK, .across = across).err, OK);
    assert_int_equal(PIN(OBJECT_DELETE, .delete = {id, rename.source_key}).kind, RESULT_RENAMING);
    uint64_t stamp = PIN(RENAME_COMMIT, .across = across).written.stamp;
    PIN(RENAME_END, .across = across);
    PIN(RENAME_FORGET, .across = across);

    use.ref.id.sequence++;
    part.part_number++;
    assert_int_equal(PIN(APPEND, .append = {stamp, 4, part, {{7}, 2}}).err, OK);
}

static void rename_prefixes(struct history *history)
{
    struct command_put put = {1, SLICE_LITERAL("d/a"), .bytes = 4, .inline_bytes = TEXT};
    AUTO_VALUE(bytes) page = {.max = PREFIX_PAGE_BYTES_MAX};
    examined_object_encode(&page, put.key, &(struct version_row){0});
    struct command_prefix prefix = {{1, SLICE_LITERAL("d/"), SLICE_LITERAL("e/"), true, 1},
                                    .count = 1,
                                    .hash = hash128_of(bytes_slice(&page))};
    PIN(OBJECT_PUT, .put = put);
    prefix.lock = PIN(PREFIX_CHECK, .prefix = prefix).written.stamp;
    assert_int_equal(PIN(OBJECT_PUT, .put = put).kind, RESULT_PREFIX_LOCKED);
    PIN(PREFIX_ABORT, .prefix = prefix);
    prefix.lock = 0;
    uint64_t lock = PIN(PREFIX_CHECK, .prefix = prefix).written.stamp;
    prefix = (struct command_prefix){prefix.request, lock, 0, hash128_of(slice_of(NULL, 0)), true};
    assert_int_equal(PIN(PREFIX_CHECK, .prefix = prefix).err, OK);
    assert_true(PIN(PREFIX_MOVE, .locked = {1, put.key}).deleted);
}

static void rename_prefix_across(struct history *history)
{
    struct command_prefix_across step = {{1, SLICE_LITERAL("e/"), SLICE_LITERAL("f/"), false, 2},
                                         .lock = 300,
                                         .staged = 1,
                                         .objects = {4, 1},
                                         .with_ids = {3, 2}};
    struct command_across copy = {
        .modified_ms = 5,
        .put = {1, SLICE_LITERAL("f/a"), .bytes = 4, .inline_bytes = TEXT},
        .source_has_id = true,
        .prefix_lock = step.lock};
    PIN(PREFIX_ACROSS, .prefix_across = step);
    assert_int_equal(PIN(PREFIX_PARTS, .keyed_intent = {1, copy.put.key}).err, OK);
    assert_int_equal(PIN(PREFIX_STAGE, .across = copy).err, OK);
    for (step.action = PREFIX_RENEW; step.action <= PREFIX_DISCARD; step.action++) {
        if (step.action != PREFIX_PREPARE) /* it would take the place of the commit */
            assert_int_equal(PIN(PREFIX_ACROSS, .prefix_across = step).err, OK);
    }
}

static void replace_attributes(struct history *history)
{
    struct command_put put = {1, SLICE_LITERAL("p"), .bytes = 4, .inline_bytes = TEXT};
    struct command_attributes change = {1, put.key, {CONDITION_UNCHANGED}, TEXT};
    change.conditions.stamp = PIN(OBJECT_PUT, .put = put).written.stamp;
    change.conditions.attributes_hash = unchanged_hash(put.attributes, put.tags);
    assert_int_equal(PIN(OBJECT_ATTRIBUTES, .attributes = change).err, OK);
    assert_int_equal(PIN(OBJECT_ATTRIBUTES, .attributes = change).err, ERR_PRECONDITION);
}

static void open_file(struct history *history)
{
    uint64_t intent = PIN(FILE_OPEN, .keyed_intent = {1, KEY}).written.stamp;
    assert_int_equal(PIN(INTENT_DROP_KEYED, .keyed_intent = {1, KEY, intent}).err, OK);
}

static void take_snapshots(struct history *history)
{
    struct command_snapshot step = {SNAPSHOT_BEGIN, 1, NAME, {.locked_until_ms = 5, .name = "a"}};
    uint64_t first = step.snapshot.generation = PIN(SNAPSHOT, .snapshot = step).written.stamp;
    struct command_put put = {1, SLICE_LITERAL("p"), .bytes = 4, .inline_bytes = TEXT};
    assert_int_equal(PIN(OBJECT_PUT, .generation = first, .put = put).err, OK);
    step.action = SNAPSHOT_COMPLETE;
    assert_int_equal(PIN(SNAPSHOT, .snapshot = step).err, OK);
    struct command_snapshot next = {SNAPSHOT_BEGIN, 1, NAME, {.origin = 2, .name = "b"}};
    uint64_t backup = PIN(SNAPSHOT, .snapshot = next).written.stamp;
    assert_int_equal(PIN(SNAPSHOT_RESTORE, .restore = {1, put.key, first, backup, false}).err, OK);
    step.action = SNAPSHOT_DELETE;
    assert_int_equal(PIN(SNAPSHOT, .snapshot = step).err, OK);
    assert_int_equal(PIN(SNAPSHOT_SWEEP, .bucket_id = 1).err, OK);
}

static void replicate(struct history *history)
{
    struct replication_config config = {
        3,
        1,
        1,
        {{7, 2, true, 0, TEXT}},
        {{7, true, SLICE_LITERAL("p"), {0}, true, true, true, true, TEXT}}};
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    assert_int_equal(replication_config_encode(&value, &config), OK);
    struct command_config link = {1, BUCKET_CONFIG_REPLICATION, bytes_slice(&value)};
    assert_int_equal(PIN(BUCKET_CONFIG_REPLACE, .config = link).err, OK);
    assert_int_equal(PIN(REPLICATION_STEP, .bucket_id = 1).err, OK);
    struct replication_result result = {SLICE_LITERAL("p"), {VERSION_NULL}, 1, 300, TEXT};
    struct replication_report report = {1, 7, 300, {5, 6}, TEXT, &result, 1};
    assert_int_equal(PIN(REPLICATION_REPORT, .report = report).err, OK);

    struct command_receive receive = {
        {1,
         SLICE_LITERAL("pq"),
         {STAMP_CLOCK + 9, .modified_ms = 300, .bytes = 4},
         TEXT,
         TEXT,
         TEXT,
         .read_ms = history->server->wall_ms,
         8,
         3,
         true,
         true},
        .has_contents = true,
        .put = {1, SLICE_LITERAL("pq"), .bytes = 4, .inline_bytes = TEXT}};
    assert_true(PIN(REPLICATION_RECEIVE, .receive = receive).deleted);
    receive.has_contents = false;
    receive.change.is_deletion = true;
    assert_int_equal(PIN(REPLICATION_UPDATE, .receive = receive).err, OK);
}

static void retain_copies(struct history *history)
{
    history->level = FEATURE_LEVEL_12;
    struct command_restore restore = {1, KEY, GENERATION_RETAINED, .drops_acl = true};
    assert_int_equal(PIN(RETAINED_RESTORE, .restore = restore).err, ERR_COMPACTED);
    assert_int_equal(PIN(RETAINED_EXPIRE, .expire_retained = {1, 300}).err, OK);
    uint64_t id = PIN(BUCKET_TAKE, .bucket = {KEY}).bucket.bucket.id;
    PIN(BUCKET_SETTLE, .bucket = {KEY, .id = id});
    assert_int_equal(PIN(BUCKET_RENAME, .bucket = {KEY, .id = id, .new_name = TEXT}).err, OK);
    struct new_bucket created = {KEY, TEXT, KEY, .configs = {[BUCKET_CONFIG_TAGS] = TEXT}};
    assert_int_equal(PIN(BUCKET_CREATE, .new_bucket = created).err, OK);
}

static void guard_paths(struct history *history)
{
    struct command_prefix claim = {{1, SLICE_LITERAL("g/"), .step_keys = 1}, .lock = 7};
    struct command_put put = {1, SLICE_LITERAL("g/h"), .bytes = 4, .inline_bytes = TEXT};
    struct path_guard guard = {{{put.key, .required = PATH_PARENT}}, .count = 1, .claim = 7};
    assert_int_equal(PIN(PATH_CLAIM, .prefix = claim).err, OK);
    assert_int_equal(PIN(OBJECT_PUT, .guard = guard, .put = put).unmet, PATH_PARENT);
    assert_int_equal(PIN(PATH_RELEASE, .prefix = claim).err, OK);
}

static void extend_crc(struct history *history)
{
    struct command_put put = {1, SLICE_LITERAL("c"), .bytes = 4, .inline_bytes = TEXT,
                              .checksum.crc32c = {2, 7}};
    struct command_crc crc = {1, put.key, .crc32c = {4, UINT32_MAX}};
    AUTO(meta_group) server = server_new();
    history->server = server;
    PIN(BUCKET_OPEN, .bucket = {.id = 1});
    crc.stamp = PIN(OBJECT_PUT, .put = put).written.stamp;
    assert_int_equal(PIN(VERSION_CRC, .crc = crc).err, ERR_STALE);
    crc.serial = crc.stamp;
    assert_int_equal(PIN(VERSION_CRC, .crc = crc).err, OK);
    history->server = NULL;
}

static void create_with_slash_rule(struct history *history)
{
    AUTO(meta_group) server = server_new();
    history->server = server;
    history->level = FEATURE_LEVEL_13;
    struct new_bucket created = {KEY, TEXT, KEY, .slash_rule = 2};
    assert_int_equal(PIN(BUCKET_CREATE, .new_bucket = created).err, OK);
    history->server = NULL;
}

static void retire_pack(struct history *history)
{
    AUTO(meta_group) server = server_new();
    history->server = server;
    uint8_t level = history->level;
    history->level = FEATURE_LEVEL_15;
    assert_int_equal(PIN(PACK_RETIRE, .pack = {.block = {2, 300}}).err, OK);
    history->level = level;
    history->server = NULL;
}

static void make_cuts(struct history *history)
{
    AUTO(meta_group) server = server_new();
    history->server = server;
    PIN(BUCKET_CREATE, .new_bucket = {KEY, TEXT, KEY});
    assert_int_equal(PIN(CUT, .cut = {{100, CUT_CLOSED, true}}).err, OK);
    assert_int_equal(PIN(OBJECT_PUT, .site_generation = 100, .put = {1, .key = KEY}).err, OK);
    assert_int_equal(PIN(UNDO, .undo = {{UNDO_THIN, 1, 0, 100}}).err, OK);
    history->server = NULL;
}

static void copy_part(struct history *history)
{
    AUTO(meta_group) server = server_new();
    history->server = server;
    PIN(BUCKET_OPEN, .bucket = {.id = 1});
    struct block_use use = next_block(history);
    struct command_put put = {1, KEY, .bytes = 4096, .uses = &use, .use_count = 1};
    struct part_copy copy = {1, KEY, .bucket_id = 1, .key = TEXT, .part_number = 7, .bytes = 4096};
    copy.source_stamp = copy.source_serial = PIN(OBJECT_PUT, .put = put).written.stamp;
    struct command_upload upload = {1, TEXT, .encryption = NAME};
    copy.upload_id = PIN(UPLOAD_CREATE_ENCRYPTED, .upload = upload).written.stamp;
    assert_int_equal(PIN(PART_COPY, .part_copy = copy).err, ERR_INVALID);
    copy.upload_id = PIN(UPLOAD_CREATE, .upload = upload).written.stamp;
    assert_int_equal(PIN(PART_COPY, .part_copy = copy).err, OK);
    history->server = NULL;
}

static void abort_idle_upload(struct history *history)
{
    AUTO(meta_group) server = server_new();
    history->server = server;
    history->level = FEATURE_LEVEL_14;
    PIN(BUCKET_OPEN, .bucket = {.id = 1});
    struct command_upload upload = {1, KEY};
    upload.upload_id = PIN(UPLOAD_CREATE, .upload = upload).written.stamp;
    upload.until_ms = server->wall_ms + 2;
    assert_int_equal(PIN(UPLOAD_RENEW, .upload = upload).err, OK);
    struct expire_request idle = {EXPIRE_IDLE_UPLOAD, 1, KEY, upload.upload_id,
                                  .idle_since_ms = upload.until_ms};
    assert_int_equal(PIN(EXPIRE, .expire = idle).err, ERR_PRECONDITION);
    assert_int_equal(PIN(EXPIRE, .expire = idle).err, OK);
    history->server = NULL;
}

static void create_conditional_uploads(struct history *history)
{
    AUTO(meta_group) server = server_new();
    history->server = server;
    history->level = FEATURE_LEVEL_15;
    PIN(BUCKET_OPEN, .bucket = {.id = 1});
    struct command_upload absent = {1, KEY, .conditions = {CONDITION_ABSENT}};
    struct command_upload matching = {1, KEY, .encryption = NAME,
                                      .conditions = {CONDITION_ETAG, .etag = {.md5 = {7}}}};
    assert_int_equal(PIN(UPLOAD_CREATE_CONDITIONAL, .upload = matching).err, ERR_NOT_FOUND);
    struct command_put put = {1, KEY, .part_number = 1};
    put.upload_id = PIN(UPLOAD_CREATE_CONDITIONAL, .upload = absent).written.stamp;
    struct part_name part = {1, PIN(PART_PUT, .put = put).written.stamp};
    PIN(OBJECT_PUT, .put = {1, KEY, .etag = matching.conditions.etag});
    assert_int_equal(PIN(UPLOAD_CREATE_CONDITIONAL, .upload = absent).err, ERR_PRECONDITION);
    assert_int_equal(PIN(UPLOAD_CREATE_CONDITIONAL, .upload = matching).err, OK);
    absent.upload_id = put.upload_id;
    assert_int_equal(PIN(UPLOAD_RENEW, .upload = absent).err, OK);
    struct command_complete complete = {1, KEY, put.upload_id, .parts = &part, .part_count = 1};
    assert_int_equal(PIN(UPLOAD_COMPLETE, .complete = complete).err, ERR_PRECONDITION);
    history->server = NULL;
}

static void run_released_commands(struct history *history)
{
    assert_non_null(history->expected);
    set_up_cluster(history);
    write_objects(history);
    write_uploads(history);
    maintain_volumes(history);
    queue_events(history);
    split_root(history);
}

static void end_history(struct history *history)
{
    assert_int_equal(fgetc(history->expected), EOF);
    assert_int_equal(fclose(history->expected), 0);
    assert_int_equal(history->mismatches, 0);
}

static void level_10_keeps_its_effects(void **unused)
{
    (void)unused;
    AUTO(meta_group) server = server_new();
    struct history history = {.server = server,
                              .level = FEATURE_LEVEL_10,
                              .expected = fopen(COMMANDS_LEVEL_10_FILE, "r")};
    run_released_commands(&history);
    end_history(&history);
}

static void commands_keep_their_bytes_and_effects(void **unused)
{
    (void)unused;
    AUTO(meta_group) server = server_new();
    struct history history = {
        .server = server, .level = FEATURE_LEVEL_11, .expected = fopen(COMMANDS_FILE, "r")};
    run_released_commands(&history);
    AUTO(meta_group) unsplit = server_new();
    history.server = unsplit;
    rename_and_append(&history);
    rename_prefixes(&history);
    struct command claim = {COMMAND_RENAME_CLAIM, .rename = {1, KEY, TEXT, .token = {true, true}}};
    assert_int_equal(pin(&history, &claim).err, OK);
    replace_attributes(&history);
    open_file(&history);
    rename_prefix_across(&history);
    take_snapshots(&history);
    replicate(&history);
    retain_copies(&history);
    guard_paths(&history);
    extend_crc(&history);
    create_with_slash_rule(&history);
    retire_pack(&history);
    make_cuts(&history);
    copy_part(&history);
    abort_idle_upload(&history);
    create_conditional_uploads(&history);
    end_history(&history);

    for (unsigned type = 0; type <= UINT8_MAX; type++) {
        const uint8_t bare[] = {ENTRY_VERSION, (uint8_t)type, 1};
        struct command command;
        enum err err = command_decode(slice_of(bare, type < 128 ? 2 : 3), &command);
        if (type != COMMAND_WITH_ORIGIN && type != COMMAND_WITH_GENERATION &&
            type != COMMAND_WITH_TOKEN && type != COMMAND_WITH_GUARD &&
            type != COMMAND_WITH_SITE_GENERATION &&
            history.has_type[type] == (err == ERR_UNSUPPORTED))
            fail_msg("the history and the decoder disagree on type %u", type);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_keep_their_bytes_and_effects),
        cmocka_unit_test(level_10_keeps_its_effects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
