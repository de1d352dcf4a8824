/* Storage classes in the state machine: a relocation changes only blocks and class (I61). */
#include "calls.h"
#include "fixture.h"
#include "meta/features.h"
#include "meta/relocate.h"
#include "query_block.h"
#include "recount.h"
#include "state_backup.h"

FIXTURE_SERVER

#define KEY SLICE_LITERAL("key")
#define COPY SLICE_LITERAL("copy")
#define RULES SLICE_LITERAL("the rules")
#define COLD STORAGE_CLASS_GLACIER
#define EXPECT_OK(call) assert_int_equal((call), OK)

static void set_rules(struct world *world, struct slice rules)
{
    EXPECT_OK(meta_bucket_config_put(NULL, world->client, world->bucket_id, BUCKET_CONFIG_LIFECYCLE,
                                     rules));
}

static int set_up(void **state)
{
    struct world *world = mem_new(struct world);
    world_init_at(world, FEATURE_LEVEL_4);
    count_all_buckets(world);
    EXPECT_OK(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_7));
    set_rules(world, RULES);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    expect_usage_matches_recount(*state);
    world_deinit(*state);
    mem_free(*state);
    return 0;
}

static struct object *find(struct world *world, struct slice key)
{
    struct object *object = NULL;
    EXPECT_OK(meta_object_find(NULL, world->client, world->bucket_id, key, true, &object));
    return object;
}

static struct extent_page *extents_of(struct world *world, const struct object *object)
{
    struct extent_page *page = NULL;
    EXPECT_OK(meta_object_extents(NULL, world->client, object, 0, UINT32_MAX, &page));
    return page;
}

static uint32_t live_block_count(struct world *world)
{
    AUTO(block_page) page = NULL;
    (void)world_expand(world);
    EXPECT_OK(meta_volume_blocks(NULL, world->client, world->volume.id, 0, 4096, &page));
    return page->count;
}

/* An object of two blocks, or such a part of an upload. */
static uint64_t put_blocks(struct world *world, uint64_t upload, uint32_t number, bool is_empty)
{
    struct block_ref blocks[] = {block_next(world, 10), block_next(world, 20)};
    struct lease leases[] = {world->lease, world->lease};
    struct object_put put = {.bucket_id = world->bucket_id,
                             .key = KEY,
                             .bytes = is_empty ? 0 : 30,
                             .etag = {.md5 = {7}},
                             .checksum = {.algorithm = 1, .bytes = 4, .value = {9}},
                             .attributes = SLICE_LITERAL("attributes"),
                             .tags = SLICE_LITERAL("tags"),
                             .protection = {.acl = SLICE_LITERAL("acl")},
                             .blocks = blocks,
                             .leases = leases,
                             .block_count = is_empty ? 0 : 2};
    struct object_written written;
    EXPECT_OK(upload == 0 ? meta_object_put(NULL, world->client, &put, &written)
                          : meta_part_put(NULL, world->client, upload, number, &put, &written));
    return written.stamp;
}

/* `count` parts with the numbers 1, 3, 5 ..., and an empty one behind them. */
static void put_parts(struct world *world, uint32_t count)
{
    struct upload_complete complete = {.bucket_id = world->bucket_id, .key = KEY};
    struct upload_create create = {.bucket_id = world->bucket_id, .key = KEY};
    struct part *parts = mem_alloc_array(count + 1, sizeof *parts);
    EXPECT_OK(meta_upload_create(NULL, world->client, &create, &complete.upload_id));
    for (uint32_t i = 0; i <= count; i++)
        parts[i] =
            (struct part){.number = 2 * i + 1,
                          .id = put_blocks(world, complete.upload_id, 2 * i + 1, i == count)};
    complete.parts = parts;
    complete.part_count = complete.etag.part_count = count + 1;
    EXPECT_OK(meta_upload_complete(NULL, world->client, &complete, &(struct object_written){0}));
    mem_free(parts);
}

static enum err copy(struct world *world, uint64_t stamp, uint8_t storage_class)
{
    struct object_copy order = {.source_bucket_id = world->bucket_id,
                                .source_key = KEY,
                                .source_stamp = stamp,
                                .bucket_id = world->bucket_id,
                                .key = COPY,
                                .storage_class = storage_class};
    return meta_object_copy(NULL, world->client, &order, &(struct object_written){0});
}

struct move {
    struct relocation command;
    struct block_id ids[2];
};

/* Everything but the last call. `damage` is added to the hash of each copy. */
static void prepare(struct world *world, const struct object *object, uint8_t damage,
                    struct move *move)
{
    struct relocation *command = &move->command;
    *command = (struct relocation){.reason = {.kind = EXPIRE_CURRENT,
                                              .bucket_id = world->bucket_id,
                                              .key = KEY,
                                              .stamp = object->stamp,
                                              .rules_hash = hash128_of(RULES),
                                              .checks_tags = true,
                                              .tags_hash = hash128_of(object->tags)},
                                   .to_class = COLD,
                                   .blocks = move->ids};
    AUTO(extent_page) extents = extents_of(world, object);
    for (uint32_t i = 0; i < extents->count; i++) {
        struct block_ref ref = block_next(world, extents->extents[i].ref.bytes);
        ref.hash = extents->extents[i].ref.hash;
        ref.hash.bytes[5] += damage;
        EXPECT_OK(meta_block_stage(NULL, world->client, world->bucket_id, KEY, &world->lease, &ref,
                                   &command->intent));
        move->ids[command->block_count++] = ref.id;
        if (object->layout == LAYOUT_PARTS && i % 2 == 1) {
            command->part_number = i;
            EXPECT_OK(meta_relocate(NULL, world->client, command));
            command->part_number = command->block_count = 0;
        }
    }
}

static void expect_same_but_for_blocks(const struct object *a, const struct object *b)
{
    assert_true(a->stamp == b->stamp && a->modified_ms == b->modified_ms && a->bytes == b->bytes);
    assert_true(a->upload_id == b->upload_id && object_etag_equal(&a->etag, &b->etag));
    assert_memory_equal(&a->checksum, &b->checksum, sizeof a->checksum);
    assert_true(slice_equal(a->attributes, b->attributes) && slice_equal(a->tags, b->tags));
    assert_true(slice_equal(a->acl, b->acl) && slice_equal(a->inline_bytes, b->inline_bytes));
}

static void expect_move_beside_a_copy(struct world *world, uint32_t block_count)
{
    AUTO(object) before = find(world, KEY);
    uint64_t first_new = world->sequence;
    struct move move;
    EXPECT_OK(copy(world, before->stamp, STORAGE_CLASS_STANDARD));
    prepare(world, before, 0, &move);
    EXPECT_OK(meta_relocate(NULL, world->client, &move.command));
    assert_int_equal(meta_relocate(NULL, world->client, &move.command), ERR_PRECONDITION);
    EXPECT_OK(meta_intent_drop(NULL, world->client, world->bucket_id, KEY, move.command.intent));
    assert_int_equal(live_block_count(world), 2 * block_count);
    assert_int_equal(copy(world, before->stamp, STORAGE_CLASS_STANDARD), ERR_STALE);

    AUTO(object) after = find(world, KEY);
    AUTO(object) other = find(world, COPY);
    AUTO(extent_page) moved = extents_of(world, after);
    AUTO(extent_page) kept = extents_of(world, other);
    expect_same_but_for_blocks(before, after);
    assert_true(after->storage_class == COLD && other->storage_class == STORAGE_CLASS_STANDARD);
    assert_true(moved->count == block_count && kept->count == block_count);
    for (uint32_t i = 0; i < block_count; i++) {
        assert_int_equal(moved->extents[i].ref.id.sequence, first_new + i);
        assert_true(kept->extents[i].ref.id.sequence < first_new);
        assert_int_equal(moved->extents[i].offset, kept->extents[i].offset);
    }
    const struct slice keys[] = {COPY, KEY};
    for (uint32_t i = 0; i < 2; i++) {
        EXPECT_OK(meta_object_delete(NULL, world->client, world->bucket_id, keys[i],
                                     &(struct write_conditions){0}, &(bool){false}));
        assert_int_equal(live_block_count(world), i == 0 ? block_count : 0);
    }
}

static void an_object_moves_and_its_copy_stays(void **state)
{
    (void)put_blocks(*state, 0, 0, false);
    expect_move_beside_a_copy(*state, 2);
}

static void more_parts_than_a_segment_and_more_blocks_than_an_intent_move(void **state)
{
    put_parts(*state, MANIFEST_SEGMENT_PARTS + 2);
    expect_move_beside_a_copy(*state, 2 * (MANIFEST_SEGMENT_PARTS + 2));
}

/* The blocks that are live only for a while must be the `count` from the sequence `first` on. */
static void expect_temporary(struct world *world, uint64_t first, uint32_t count)
{
    AUTO_FREE struct temporary_blocks_query *query = mem_new(struct temporary_blocks_query);
    uint64_t next = first;
    for (; query->from.table < TEMPORARY_TABLE_COUNT; query->from = query->page.next) {
        EXPECT_OK(client_query(NULL, world->client, &temporary_blocks_query, query));
        for (uint32_t i = 0; i < query->page.count; i++)
            assert_int_equal(query->page.blocks[i].sequence, next++);
    }
    assert_int_equal(next - first, count);
}

/* I115: the client's deletion of the copy drops the last ordinary reference to the old blocks. */
static void expect_hold_beyond_the_copy(struct world *world, uint32_t block_count)
{
    AUTO(object) object = find(world, KEY);
    struct move move;
    EXPECT_OK(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_11));
    EXPECT_OK(copy(world, object->stamp, STORAGE_CLASS_STANDARD));
    AUTO(extent_page) extents = extents_of(world, object);
    uint64_t first_old = extents->extents[0].ref.id.sequence, first_new = world->sequence;
    expect_temporary(world, 0, 0);
    prepare(world, object, 0, &move);
    expect_temporary(world, first_new, block_count);
    EXPECT_OK(meta_relocate(NULL, world->client, &move.command));
    EXPECT_OK(meta_object_delete(NULL, world->client, world->bucket_id, COPY,
                                 &(struct write_conditions){0}, &(bool){false}));
    assert_int_equal(live_block_count(world), 2 * block_count);
    expect_temporary(world, first_old, block_count);

    struct command release = {.type = COMMAND_HOLDS, .holds = {HOLDS_RELEASE_REPLACED, UINT64_MAX}};
    EXPECT_OK(meta_holds_enable(NULL, world->client, &(uint64_t){0}));
    EXPECT_OK(client_command(NULL, world->client, &release));
    expect_temporary(world, first_old, block_count); /* parts wait for a job */
    assert_int_equal(live_block_count(world), 2 * block_count);
    expect_temporary(world, first_old, block_count);
    for (uint32_t i = 0; i < block_count; i += HOLDS_RELEASED_PER_ENTRY)
        EXPECT_OK(meta_holds_disable(NULL, world->client));
    assert_int_equal(live_block_count(world), block_count);
    expect_temporary(world, 0, 0);
}

static void old_blocks_are_held_for_replicas_and_then_for_the_backup(void **state)
{
    (void)put_blocks(*state, 0, 0, false);
    expect_hold_beyond_the_copy(*state, 2);
}

static void old_parts_are_held_for_replicas_and_then_for_the_backup(void **state)
{
    enum { PARTS = TEMPORARY_STEPS_MAX / 2 + 1 }; /* so that each table takes several pages */
    put_parts(*state, PARTS);
    expect_hold_beyond_the_copy(*state, 2 * PARTS);
}

static void an_inline_object_changes_only_its_class(void **state)
{
    struct world *world = *state;
    struct object_put put = {
        .bucket_id = world->bucket_id, .key = KEY, .bytes = 1, .inline_bytes = SLICE_LITERAL("x")};
    EXPECT_OK(meta_object_put(NULL, world->client, &put, &(struct object_written){0}));
    AUTO(object) before = find(world, KEY);
    struct move move;
    prepare(world, before, 0, &move);
    EXPECT_OK(meta_relocate(NULL, world->client, &move.command));
    EXPECT_OK(copy(world, before->stamp, STORAGE_CLASS_ONEZONE_IA));
    AUTO(object) after = find(world, KEY);
    AUTO(object) other = find(world, COPY);
    expect_same_but_for_blocks(before, after);
    assert_true(after->storage_class == COLD && other->storage_class == STORAGE_CLASS_ONEZONE_IA);
}

enum race { OVERWRITE, DELETE, RETAG, NEW_RULES, INTENT_DROPPED, RACE_COUNT };

static enum err run_race(struct world *world, enum race race, uint64_t intent)
{
    switch (race) {
    case OVERWRITE:
        (void)put_blocks(world, 0, 0, false);
        return ERR_NOT_FOUND;
    case DELETE:
        EXPECT_OK(meta_object_delete(NULL, world->client, world->bucket_id, KEY,
                                     &(struct write_conditions){0}, &(bool){false}));
        return ERR_NOT_FOUND;
    case RETAG:
        EXPECT_OK(meta_object_tag(NULL, world->client, world->bucket_id, KEY, COPY));
        return ERR_PRECONDITION;
    case NEW_RULES:
        set_rules(world, COPY);
        return ERR_STALE;
    case INTENT_DROPPED:
    case RACE_COUNT:
        break;
    }
    EXPECT_OK(meta_intent_drop(NULL, world->client, world->bucket_id, KEY, intent));
    return ERR_STALE_EPOCH;
}

static void a_move_that_loses_a_race_leaves_nothing(void **state)
{
    struct world *world = *state;
    for (unsigned i = 0; i < 2 * RACE_COUNT; i++) {
        enum race race = (enum race)(i / 2);
        set_rules(world, RULES);
        if (i % 2 == 0)
            (void)put_blocks(world, 0, 0, false);
        else
            put_parts(world, 1);
        AUTO(object) before = find(world, KEY);
        struct move move;
        prepare(world, before, 0, &move);
        enum err expected = run_race(world, race, move.command.intent);
        assert_int_equal(meta_relocate(NULL, world->client, &move.command), expected);
        EXPECT_OK(
            meta_intent_drop(NULL, world->client, world->bucket_id, KEY, move.command.intent));
        assert_int_equal(live_block_count(world), race == DELETE ? 0 : 2);
        AUTO(object) after = race == DELETE ? NULL : find(world, KEY);
        assert_true(after == NULL || after->storage_class == STORAGE_CLASS_STANDARD);
    }
}

static void the_parts_of_an_interrupted_move_are_freed(void **state)
{
    struct world *world = *state;
    struct move move;
    put_parts(world, 3);
    AUTO(object) object = find(world, KEY);
    prepare(world, object, 0, &move);
    assert_int_equal(live_block_count(world), 12);
    for (uint64_t ms = 0; ms <= INTENT_IDLE_MS; ms += TICK_STEP_MS_MAX)
        server_tick(world->server, TICK_STEP_MS_MAX);
    server_open_session(world->server);
    assert_int_equal(live_block_count(world), 6);
}

static void wrong_or_missing_copies_are_refused(void **state)
{
    struct world *world = *state;
    struct move move;
    (void)put_blocks(world, 0, 0, false);
    AUTO(object) object = find(world, KEY);
    prepare(world, object, 1, &move);
    assert_int_equal(meta_relocate(NULL, world->client, &move.command), ERR_INVALID);
    prepare(world, object, 0, &move);
    move.command.block_count = 1;
    assert_int_equal(meta_relocate(NULL, world->client, &move.command), ERR_INVALID);
    put_parts(world, 1);
    AUTO(object) multipart = find(world, KEY);
    move.command.reason.stamp = multipart->stamp;
    move.command.reason.checks_tags = false;
    assert_int_equal(meta_relocate(NULL, world->client, &move.command), ERR_INVALID);
}

static void classes_are_stored_with_any_protection(void **unused)
{
    (void)unused;
    struct world world;
    world_init(&world);
    uint64_t id = 0;
    struct upload_create create = {.bucket_id = world.bucket_id, .key = KEY, .storage_class = COLD};
    for (unsigned i = 0; i < 8; i++) {
        AUTO(upload) upload = NULL;
        create.storage_class = i & 1 ? COLD : STORAGE_CLASS_STANDARD;
        create.protection.lock.hold = (i & 2) != 0;
        create.protection.acl = slice_of("acl", i & 4 ? 3 : 0);
        EXPECT_OK(meta_upload_create(NULL, world.client, &create, &id));
        EXPECT_OK(meta_upload_find(NULL, world.client, world.bucket_id, KEY, id, &upload));
        assert_int_equal(upload->storage_class, create.storage_class);
        assert_int_equal(upload->protection.lock.hold, create.protection.lock.hold);
        assert_true(slice_equal(upload->protection.acl, create.protection.acl));
    }
    world_deinit(&world);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(an_object_moves_and_its_copy_stays),
        TEST(old_blocks_are_held_for_replicas_and_then_for_the_backup),
        TEST(old_parts_are_held_for_replicas_and_then_for_the_backup),
        TEST(more_parts_than_a_segment_and_more_blocks_than_an_intent_move),
        TEST(an_inline_object_changes_only_its_class),
        TEST(a_move_that_loses_a_race_leaves_nothing),
        TEST(the_parts_of_an_interrupted_move_are_freed),
        TEST(wrong_or_missing_copies_are_refused),
        cmocka_unit_test(classes_are_stored_with_any_protection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
