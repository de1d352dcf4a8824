/* The steps of a split in the state machine, and cases that test_split_model.c rarely reaches. */
#include "base/crc.h"
#include "meta/incarnation.h"
#include "query_split.h"
#include "raft/raft.h"
#include "split_fixture.h"
#include "state_recovery.h"
#include "state_successor.h"
#include "state_usage.h"

FIXTURE_SERVER

#define POSITION(bucket_id, text) ((struct key_position){(bucket_id), SLICE_LITERAL(text)})
#define AT(text) .bucket_id = 1, .key = SLICE_LITERAL(text)
#define MIDDLE POSITION(1, "m")
#define FIRST_SPLIT COMMAND(SPLIT, .split = {META_ROOT_GROUP, 2, MIDDLE})

static int set_up(void **state)
{
    *state = mem_new(struct cluster);
    cluster_init(*state);
    return 0;
}

static int tear_down(void **state)
{
    cluster_deinit(*state);
    mem_free(*state);
    return 0;
}

static void put_empty(struct cluster *cluster, uint64_t bucket_id, unsigned number)
{
    char key[64];
    snprintf(key, sizeof key, "a/long/common/prefix/%u", number);
    struct command_put put = {.bucket_id = bucket_id, .key = slice_of_text(key)};
    EXPECT_OK(cluster_propose(cluster, COMMAND(OBJECT_PUT, .put = put)).err);
}

static void set_membership(struct store *store, struct raft_membership membership)
{
    AUTO_VALUE(bytes) encoded = {.max = MEMBERSHIP_BYTES_MAX};
    raft_membership_encode(&encoded, &membership);
    struct slice slice = bytes_slice(&encoded);
    EXPECT_OK(state_apply_other(the_lane(), store->state, state_position(store->state).index + 1, 1,
                                &slice));
}

static void a_split_waits_until_the_group_is_ready(void **state)
{
    struct cluster *cluster = *state;
    struct store *root = &cluster->stores[0];
    struct command *keyless =
        COMMAND(BLOCK_STAGE, .stage = {.bucket_id = 1, .use = block_use_of(1, 1)});
    uint64_t intent = cluster_propose(cluster, keyless).written.stamp;
    assert_int_equal(cluster_propose(cluster, FIRST_SPLIT).err, ERR_BUSY);
    EXPECT_OK(cluster_propose(cluster, COMMAND(INTENT_DROP, .intent = intent)).err);
    set_membership(root,
                   (struct raft_membership){
                       .voters = {1}, .voter_count = 1, .old_voters = {2}, .old_voter_count = 1});
    assert_int_equal(cluster_propose(cluster, FIRST_SPLIT).err, ERR_BUSY);
    set_membership(root, (struct raft_membership){.voters = {1}, .voter_count = 1});
    assert_int_equal(cluster->count, 1);
    EXPECT_OK(cluster_propose(cluster, FIRST_SPLIT).err);
    struct store *child = &cluster->stores[1];
    assert_true(slice_equal(state_membership(child->state), state_membership(root->state)));
    assert_int_equal(cluster_propose(cluster, keyless).err, ERR_MOVED);

    struct command *second = COMMAND(SPLIT, .split = {META_ROOT_GROUP, 3, POSITION(1, "c")});
    (void)store_clean(cluster, root);
    EXPECT_OK(cluster_propose(cluster, COMMAND(SPLIT_END, .split = {.child = 9})).err);
    assert_int_equal(cluster_propose(cluster, second).err, ERR_BUSY);
    EXPECT_OK(cluster_propose(cluster, COMMAND(SPLIT_END, .split = {.child = 2})).err);
    EXPECT_OK(cluster_propose(cluster, second).err);
    assert_int_equal(store_bounds(&cluster->stores[2])->range.next_group, 2);

    struct command *of_child = COMMAND(SPLIT, .split = {2, 4, POSITION(2, "")});
    assert_int_equal(store_propose(cluster, child, of_child).err, ERR_BUSY);
    (void)store_clean(cluster, child);
    EXPECT_OK(store_propose(cluster, child, of_child).err);
}

static void a_repeated_split_creates_no_second_child(void **state)
{
    struct cluster *cluster = *state;
    struct store *root = &cluster->stores[0];
    (void)cluster_split(cluster, MIDDLE);
    (void)store_clean(cluster, root);
    EXPECT_OK(cluster_propose(cluster, FIRST_SPLIT).err);
    (void)cluster_split(cluster, POSITION(1, "c"));
    (void)store_clean(cluster, root);
    assert_int_equal(cluster_propose(cluster, FIRST_SPLIT).err, ERR_STALE);
    struct command *misdirected = COMMAND(SPLIT, .split = {2, 9, POSITION(1, "a")});
    assert_int_equal(cluster_propose(cluster, misdirected).err, ERR_INVALID);
    struct command *valid = COMMAND(SPLIT, .split = {META_ROOT_GROUP, 9, POSITION(1, "a")});
    struct entry_header expired = {.session = UINT32_MAX, .sequence = 1};
    assert_int_equal(store_apply(cluster, root, &expired, valid).outcome, RESULT_SESSION_CLOSED);
    assert_int_equal(cluster->count, 3);
}

static void the_former_owner_repeats_a_result_and_the_child_has_no_session(void **state)
{
    struct cluster *cluster = *state;
    struct store *root = &cluster->stores[0];
    struct command *put = COMMAND(OBJECT_PUT, .put = {AT("x")});
    struct entry_header header = {.sequence = 1, .done_below = 1};
    header.session =
        store_apply(cluster, root, &(struct entry_header){0}, COMMAND(OPEN_SESSION)).written.stamp;
    uint64_t stamp = store_apply(cluster, root, &header, put).written.stamp;
    struct store *child = cluster_split(cluster, MIDDLE);
    struct result repeated = store_apply(cluster, root, &header, put);
    EXPECT_OK(repeated.err);
    assert_int_equal(repeated.written.stamp, stamp);
    assert_int_equal(store_apply(cluster, child, &header, put).outcome, RESULT_SESSION_CLOSED);
    header.sequence++;
    assert_int_equal(store_apply(cluster, root, &header, put).err, ERR_MOVED);
    assert_true(cluster_propose(cluster, put).written.stamp > stamp);
}

static void a_child_keeps_nothing_that_is_only_the_roots(void **state)
{
    struct cluster *cluster = *state;
    struct store *root = &cluster->stores[0];
    struct command *identity = COMMAND(
        IDENTITY_PUT, .identity = {.access_key = "access", .secret_key = "secret", .root = true});
    EXPECT_OK(cluster_propose(cluster, identity).err);
    for (unsigned kind = SETTING_FEATURE_LEVEL; kind <= SETTING_ROOT_VARIABLES; kind++)
        EXPECT_OK(cluster_propose(cluster,
                                  COMMAND(SETTING_PUT, .setting = {.kind = (uint8_t)kind,
                                                                   .value = SLICE_LITERAL("\12")}))
                      .err);
    struct store *child = cluster_split(cluster, POSITION(2, "m"));
    assert_int_equal(store_propose(cluster, child, identity).err, ERR_INVALID);
    (void)store_clean(cluster, root);
    (void)store_clean(cluster, child);
    static const struct {
        enum row_table table;
        unsigned root, child;
    } rows[] = {{TABLE_IDENTITY, 1, 0},  {TABLE_ROOT, 1, 0},           {TABLE_SETTING, 3, 1},
                {TABLE_DIRECTORY, 2, 0}, {TABLE_DIRECTORY_HEAD, 1, 0}, {TABLE_BUCKET, 3, 2}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(store_count_rows(root, rows[i].table), rows[i].root);
        assert_int_equal(store_count_rows(child, rows[i].table), rows[i].child);
    }
}

static enum err begin(struct cluster *cluster, uint64_t parent, struct key_position at)
{
    return cluster_propose(cluster, COMMAND(SPLIT_BEGIN, .split = {.parent = parent, .at = at}))
        .err;
}

static struct range_directory *list(struct cluster *cluster)
{
    struct directory_query query = {0};
    EXPECT_OK(query_run_encoded(the_lane(), cluster->stores[0].state, &directory_query, &query));
    return query.directory;
}

static void the_directory_records_one_split_of_a_group_at_a_time(void **state)
{
    struct cluster *cluster = *state;
    assert_int_equal(begin(cluster, 2, MIDDLE), ERR_NOT_FOUND);
    assert_int_equal(begin(cluster, META_ROOT_GROUP, KEY_POSITION_FIRST), ERR_INVALID);
    assert_int_equal(begin(cluster, META_ROOT_GROUP, KEY_POSITION_END), ERR_INVALID);
    AUTO(range_directory) whole = list(cluster);
    assert_int_equal(whole->version, 0);
    assert_true(key_range_is_whole(&whole->entries[0].range));

    (void)cluster_split(cluster, MIDDLE);
    assert_int_equal(begin(cluster, META_ROOT_GROUP, MIDDLE), ERR_INVALID);
    assert_int_equal(begin(cluster, 2, MIDDLE), ERR_INVALID);
    EXPECT_OK(begin(cluster, META_ROOT_GROUP, POSITION(1, "c")));
    assert_int_equal(begin(cluster, META_ROOT_GROUP, POSITION(1, "b")), ERR_BUSY);
    EXPECT_OK(cluster_propose(cluster, COMMAND(SPLIT_COMMIT, .split = {1, 2, MIDDLE})).err);
    AUTO(range_directory) recorded = list(cluster);
    assert_int_equal(recorded->count, 2);
    assert_int_equal(recorded->entries[0].pending_child, 3);

    EXPECT_OK(cluster_propose(cluster, COMMAND(SPLIT_COMMIT, .split = {1, 3, MIDDLE})).err);
    EXPECT_OK(cluster_propose(cluster, COMMAND(RANGE_HINT, .hint = {3, {.leader_host = 7}})).err);
    AUTO(range_directory) committed = list(cluster);
    assert_true(committed->version > recorded->version);
    assert_int_equal(committed->count, 3);
    assert_int_equal(committed->entries[1].range.group, 3);
    assert_int_equal(committed->entries[1].range.start.key[0], 'c');
    assert_int_equal(committed->entries[1].hints.leader_host, 7);
    assert_int_equal(range_directory_count_of_bucket(committed, 1), 3);
    assert_int_equal(range_directory_count_of_bucket(committed, 2), 1);
}

static void the_number_of_ranges_is_limited(void **state)
{
    struct cluster *cluster = *state;
    for (uint64_t child = 2; child <= META_RANGES_MAX; child++) {
        EXPECT_OK(begin(cluster, child - 1, POSITION(child, "")));
        EXPECT_OK(cluster_propose(cluster, COMMAND(SPLIT_COMMIT,
                                                   .split = {.parent = child - 1, .child = child}))
                      .err);
    }
    assert_int_equal(begin(cluster, META_ROOT_GROUP, MIDDLE), ERR_LIMIT);
    AUTO(range_directory) directory = list(cluster);
    assert_int_equal(directory->count, META_RANGES_MAX);
    assert_int_equal(range_directory_count_of_bucket(directory, 5), 1);
}

static uint64_t put_part(struct cluster *cluster, struct slice key, uint64_t sequence,
                         uint64_t *out_upload)
{
    struct block_use use = block_use_of(sequence, 1);
    *out_upload =
        cluster_propose(cluster, COMMAND(UPLOAD_CREATE, .upload = {.bucket_id = 1, .key = key}))
            .written.stamp;
    struct command_put put = {.bucket_id = 1,
                              .key = key,
                              .bytes = 1,
                              .uses = &use,
                              .use_count = 1,
                              .upload_id = *out_upload,
                              .part_number = 1};
    return cluster_propose(cluster, COMMAND(PART_PUT, .put = put)).written.stamp;
}

static void copy(struct cluster *cluster, struct slice from, uint64_t stamp, struct slice to)
{
    struct command_copy copy = {.source_bucket_id = 1,
                                .source_key = from,
                                .source_stamp = stamp,
                                .bucket_id = 1,
                                .key = to};
    EXPECT_OK(cluster_propose(cluster, COMMAND(OBJECT_COPY, .copy = copy)).err);
}

/* At each deletion a foreign referrer remains, so neither is the last one. */
static void a_backup_keeps_what_both_sides_delete_before_their_cleanup(void **state)
{
    struct cluster *cluster = *state;
    struct slice keys[] = {SLICE_LITERAL("a"), SLICE_LITERAL("b"), SLICE_LITERAL("x"),
                           SLICE_LITERAL("y")};
    struct block_use use = block_use_of(1, 1);
    struct command_put put = {AT("a"), .bytes = 1, .uses = &use, .use_count = 1};
    copy(cluster, keys[0], cluster_propose(cluster, COMMAND(OBJECT_PUT, .put = put)).written.stamp,
         keys[2]);
    struct part_name part = {.number = 1};
    struct command_complete complete = {AT("b"), .parts = &part, .part_count = 1};
    part.id = put_part(cluster, keys[1], 2, &complete.upload_id);
    copy(cluster, keys[1],
         cluster_propose(cluster, COMMAND(UPLOAD_COMPLETE, .complete = complete)).written.stamp,
         keys[3]);
    EXPECT_OK(cluster_propose(cluster, COMMAND(HOLDS, .holds = {HOLDS_ENABLE, 0})).err);

    (void)cluster_split(cluster, MIDDLE);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        EXPECT_OK(cluster_propose(
                      cluster, COMMAND(OBJECT_DELETE, .delete = {.bucket_id = 1, .key = keys[i]}))
                      .err);
    for (struct store *store = cluster->stores; store < cluster->stores + 2; store++) {
        (void)store_clean(cluster, store);
        assert_int_equal(store_count_rows(store, TABLE_HELD), 2);
        /* The other group may still hold them, so the release frees nothing. */
        EXPECT_OK(store_propose(cluster, store, COMMAND(HOLDS, .holds = {HOLDS_DISABLE, 0})).err);
        assert_int_equal(store_count_rows(store, TABLE_REFERRER), 0);
        assert_int_equal(store_count_rows(store, TABLE_FREE), 0);
    }
}

static void each_side_aborts_its_own_uploads_of_a_deleted_bucket(void **state)
{
    struct cluster *cluster = *state;
    uint64_t upload = 0;
    (void)put_part(cluster, SLICE_LITERAL("a"), 0, &upload);
    (void)put_part(cluster, SLICE_LITERAL("m"), 1, &upload);
    EXPECT_OK(cluster_propose(cluster, COMMAND(BUCKET_CLOSE, .bucket = {.id = 1})).err);
    (void)cluster_split(cluster, MIDDLE);
    for (uint32_t i = 0; i < 2; i++) {
        struct store *store = &cluster->stores[i];
        store_run_jobs(cluster, store);
        (void)store_clean(cluster, store);
        AUTO(free_page) page = NULL;
        EXPECT_OK(state_free_list(the_lane(), store->state, 0, 8, &page));
        assert_int_equal(page->count, 1);
        assert_int_equal(page->entries[0].block.sequence, i);
        assert_int_equal(store_count_rows(store, TABLE_REFERRER), 0);
    }
}

static void a_rewrap_with_a_foreign_key_is_refused_as_a_whole(void **state)
{
    struct cluster *cluster = *state;
    (void)cluster_split(cluster, MIDDLE);
    struct stored_envelope envelopes[] = {
        {AT("a"), .envelope = SLICE_LITERAL("1"), .replacement = SLICE_LITERAL("2")},
        {AT("x"), .envelope = SLICE_LITERAL("1"), .replacement = SLICE_LITERAL("2")}};
    EXPECT_OK(cluster_propose(cluster, COMMAND(REWRAP, .rewrap = {envelopes, 1})).err);
    assert_int_equal(cluster_propose(cluster, COMMAND(REWRAP, .rewrap = {envelopes, 2})).err,
                     ERR_MOVED);
}

static struct size_query measure(struct store *store)
{
    struct size_query query = {.wants_middle = true};
    EXPECT_OK(query_run_encoded(the_lane(), store->state, &size_query, &query));
    return query;
}

static void the_middle_halves_a_range_and_the_cleanup_takes_bounded_steps(void **state)
{
    struct cluster *cluster = *state;
    struct store *root = &cluster->stores[0];
    enum { COUNT = 3000 };
    assert_false(measure(root).has_middle);
    for (unsigned i = 0; i < 3; i++)
        put_empty(cluster, VERSIONED_BUCKET, 0);
    assert_false(measure(root).has_middle);
    for (unsigned i = 0; i < COUNT; i++)
        put_empty(cluster, 1, i * i);
    /* Twice beyond the sample, then within it. */
    for (unsigned rows = COUNT / 2; rows > COUNT / 32; rows /= 2) {
        struct size_query before = measure(root);
        assert_true(before.has_middle);
        struct store *child = cluster_split(cluster, key_bound_position(&before.middle));
        assert_in_range(measure(root).bytes, before.bytes * 45 / 100, before.bytes * 55 / 100);
        assert_in_range(measure(child).bytes, before.bytes * 45 / 100, before.bytes * 55 / 100);
        assert_true(store_clean(cluster, root) > rows / 600);
        assert_in_range(store_count_rows(root, TABLE_CURRENT), rows * 9 / 10, rows * 11 / 10);
    }
}

/* --- recoveries --- */

static bool is_retired(const struct store *root, uint64_t group)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_RETIRED_GROUP, group);
    return read_row(the_lane(), root->state, &key, &value) == OK;
}

/* Returns the Replace that completes the recovery from a survivor that has never split. */
static struct command retire(struct cluster *cluster, uint64_t group)
{
    struct command_split split = {.parent = group, .at = KEY_POSITION_END};
    struct result result = cluster_propose(cluster, COMMAND(RANGE_RETIRE, .split = split));
    EXPECT_OK(result.err);
    split.child = result.written.stamp;
    return (struct command){.type = COMMAND_RANGE_REPLACE, .split = split};
}

static void a_range_recovery_retires_the_child_that_the_survivor_lacks(void **state)
{
    struct cluster *cluster = *state;
    uint64_t group = cluster_split(cluster, MIDDLE)->group;
    struct command replace = retire(cluster, group);
    struct command *begin = COMMAND(SPLIT_BEGIN, .split = {group, 0, POSITION(1, "t")});
    uint64_t child = cluster_propose(cluster, begin).written.stamp;
    assert_int_equal(cluster_propose(cluster, &replace).err, ERR_STALE);
    replace = retire(cluster, group);
    assert_true(is_retired(&cluster->stores[0], child));
    EXPECT_OK(cluster_propose(cluster, &replace).err);
}

static void a_range_recovery_holds_vacated_blocks_and_outdates_the_backup(void **state)
{
    struct cluster *cluster = *state;
    struct state *root = cluster->stores[0].state;
    uint64_t group = cluster_split(cluster, MIDDLE)->group;
    uint64_t backup_index =
        cluster_propose(cluster, COMMAND(HOLDS, .holds = {.action = HOLDS_ENABLE})).written.stamp;
    struct command replace = retire(cluster, group);
    EXPECT_OK(cluster_propose(cluster, &replace).err);

    struct meta_recovery recovery;
    EXPECT_OK(state_recovery_find(the_lane(), root, NULL, &recovery));
    assert_int_equal(recovery_vacated_status(&recovery, (struct block_id){VOLUME, 1}, true),
                     BLOCK_HELD);
    struct meta_holds holds;
    bool is_releasing = false;
    EXPECT_OK(state_holds_find(the_lane(), root, &holds, &is_releasing));
    assert_true(holds.enabled && holds.released_through > backup_index);
}

static void restored_ranges_issue_different_stamps(void **state)
{
    struct cluster *cluster = *state;
    (void)cluster_split(cluster, POSITION(2, ""));
    (void)store_clean(cluster, &cluster->stores[0]);
    (void)cluster_split(cluster, POSITION(1, "a"));
    uint64_t stamps[3];
    for (uint32_t i = 0; i < 3; i++) {
        struct store *store = &cluster->stores[i];
        AUTO_VALUE(bytes) entry = {.max = ENTRY_BYTES_MAX};
        AUTO_VALUE(bytes) answer = {.max = RESULT_BYTES_MAX};
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        entry_header_encode(&entry, &(struct entry_header){0});
        EXPECT_OK(command_encode(&entry, COMMAND(RECOVERED, .recovered = {1, 1, true, false})));
        EXPECT_OK(state_apply(the_lane(), store->state, state_position(store->state).index + 1,
                              UINT64_C(5) << META_EPOCH_TERM_BITS, bytes_slice(&entry), &answer));
        struct row_key key = row_key_table(TABLE_APPLIED);
        struct applied_row applied;
        EXPECT_OK(read_row(the_lane(), store->state, &key, &value));
        EXPECT_OK(applied_row_decode(bytes_slice(&value), &applied));
        stamps[i] = applied.stamp;
        for (uint32_t j = 0; j < i; j++)
            assert_true(stamps[i] > stamps[j] + 100000 || stamps[j] > stamps[i] + 100000);
    }
}

static void replay(struct store *source, const struct key_range *wanted,
                   const struct command *command)
{
    AUTO_VALUE(bytes) entry = {.max = ENTRY_BYTES_MAX};
    entry_header_encode(
        &entry, &(struct entry_header){.session = source->session, .sequence = ++source->sequence});
    EXPECT_OK(command_encode(&entry, command));
    EXPECT_OK(state_successor_replay(the_lane(), source->state, wanted, 1, bytes_slice(&entry)));
}

/* Returns a commit without members. */
static struct pack_commit stage_pack(struct cluster *cluster, uint64_t sequence, uint32_t bytes)
{
    struct block_use use = {.ref = {.id = {VOLUME, sequence}, .bytes = bytes},
                            .lease_to = LEASE_SEQUENCES};
    struct result staged =
        cluster_propose(cluster, COMMAND(BLOCK_STAGE_KEYED, .stage = {AT("a"), .use = use}));
    EXPECT_OK(staged.err);
    return (struct pack_commit){
        .bucket_id = 1, .intent = staged.written.stamp, .block = use.ref.id};
}

/* The cleanup leaves a pack sparse. The source has repacked it, and has freed the former block. */
static void a_successor_repeats_the_repacking_that_follows_a_cleanup(void **state)
{
    enum { BYTES = 4096, COUNT = 3 };
    static const uint8_t data[BYTES];
    static const char *const keys[COUNT] = {"a", "x", "y"};
    struct cluster *cluster = *state;
    struct store *source = &cluster->stores[0];
    struct pack_member members[COUNT];
    struct slice contents = slice_of(data, BYTES);
    for (uint32_t i = 0; i < COUNT; i++) {
        struct command_put put = {.bucket_id = 1,
                                  .key = slice_of_text(keys[i]),
                                  .bytes = BYTES,
                                  .inline_bytes = contents};
        uint64_t stamp = cluster_propose(cluster, COMMAND(OBJECT_PUT, .put = put)).written.stamp;
        members[i] =
            (struct pack_member){put.key, stamp, BYTES, {i * BYTES, crc32c_update(0, contents)}, 0};
    }
    struct pack_commit first = stage_pack(cluster, 1, COUNT * BYTES);
    first.members = members;
    first.count = COUNT;
    EXPECT_OK(cluster_propose(cluster, COMMAND(PACK_COMMIT, .pack = first)).err);
    struct command *drop = COMMAND(INTENT_DROP_KEYED, .keyed_intent = {AT("a"), first.intent});
    EXPECT_OK(cluster_propose(cluster, drop).err);
    struct pack_commit second = stage_pack(cluster, 2, BYTES);
    second.members = members;
    second.count = 1;

    struct key_range wanted = {.group = 5, .next_group = 2};
    key_bound_set(&wanted.start, POSITION(1, ""));
    key_bound_set(&wanted.end, MIDDLE);
    replay(source, &wanted, FIRST_SPLIT);
    replay(source, &wanted, &(struct command){.type = COMMAND_CLEANUP});
    replay(source, &wanted, COMMAND(PACK_COMMIT, .pack = second));

    struct row_key key = row_key_current(1, SLICE_LITERAL("a"));
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct version_row row;
    EXPECT_OK(read_row(the_lane(), source->state, &key, &value));
    EXPECT_OK(version_row_decode(bytes_slice(&value), &row));
    assert_int_equal(row_block(row.blocks, 0).id.sequence, second.block.sequence);
}

/* The source has the Split and its cleanup in its log, but its host never created the child. */
static void a_successor_keeps_the_rows_that_the_log_of_its_source_would_drop(void **state)
{
    struct cluster *cluster = *state;
    struct store *source = &cluster->stores[0];
    EXPECT_OK(cluster_propose(cluster, COMMAND(OBJECT_PUT, .put = {AT("n")})).err);
    EXPECT_OK(cluster_propose(cluster, COMMAND(OBJECT_PUT, .put = {AT("z")})).err);
    const struct command *log[] = {COMMAND(OBJECT_PUT, .put = {AT("a")}),
                                   COMMAND(OBJECT_PUT, .put = {AT("o")}), FIRST_SPLIT,
                                   &(struct command){.type = COMMAND_CLEANUP}};
    struct successor_trim trim = {.range = {.group = 5, .next_group = 3}};
    key_bound_set(&trim.range.start, MIDDLE);
    key_bound_set(&trim.range.end, POSITION(1, "t"));
    for (size_t i = 0; i < sizeof log / sizeof log[0]; i++)
        replay(source, &trim.range, log[i]);
    while (trim.stage != TRIM_DONE)
        EXPECT_OK(state_successor_trim(the_lane(), source->state, &trim));
    assert_int_equal(store_count_rows(source, TABLE_CURRENT), 2);
    assert_false(store_bounds(source)->is_cleaning);
}

static void a_recount_skips_foreign_rows_and_includes_concurrent_writes(void **state)
{
    enum { COUNT = USAGE_COUNT_ROWS_MAX + 10 };
    struct cluster *cluster = *state;
    struct store *root = &cluster->stores[0];
    for (unsigned i = 0; i < COUNT; i++)
        put_empty(cluster, 1, i);
    EXPECT_OK(cluster_propose(cluster, COMMAND(OBJECT_PUT, .put = {AT("z")})).err);
    (void)cluster_split(cluster, MIDDLE);
    struct command *recount = COMMAND(USAGE_RECOUNT, .scope = {.scope = 1});
    assert_int_equal(store_propose(cluster, root, recount).err, ERR_WOULD_BLOCK);
    EXPECT_OK(cluster_propose(cluster, COMMAND(OBJECT_PUT, .put = {AT("a")})).err);
    EXPECT_OK(cluster_propose(cluster, COMMAND(OBJECT_PUT, .put = {AT("b")})).err);
    EXPECT_OK(store_propose(cluster, root, recount).err);
    struct usage_row row;
    EXPECT_OK(state_usage_find(the_lane(), root->state, 1, &row));
    assert_int_equal(row.usage.objects, COUNT + 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_split_waits_until_the_group_is_ready),
        TEST(a_repeated_split_creates_no_second_child),
        TEST(the_former_owner_repeats_a_result_and_the_child_has_no_session),
        TEST(a_child_keeps_nothing_that_is_only_the_roots),
        TEST(the_directory_records_one_split_of_a_group_at_a_time),
        TEST(the_number_of_ranges_is_limited),
        TEST(a_backup_keeps_what_both_sides_delete_before_their_cleanup),
        TEST(each_side_aborts_its_own_uploads_of_a_deleted_bucket),
        TEST(a_rewrap_with_a_foreign_key_is_refused_as_a_whole),
        TEST(the_middle_halves_a_range_and_the_cleanup_takes_bounded_steps),
        TEST(a_range_recovery_retires_the_child_that_the_survivor_lacks),
        TEST(a_range_recovery_holds_vacated_blocks_and_outdates_the_backup),
        TEST(a_successor_repeats_the_repacking_that_follows_a_cleanup),
        TEST(a_successor_keeps_the_rows_that_the_log_of_its_source_would_drop),
        TEST(a_recount_skips_foreign_rows_and_includes_concurrent_writes),
        TEST(restored_ranges_issue_different_stamps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
