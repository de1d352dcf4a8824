/* Packing in the state machine: it changes only where the bytes of a version are (I84), and the
 * queues and live bytes equal a recount (I85). */
#include "base/crc.h"
#include "calls.h"
#include "fixture.h"
#include "meta/backup.h"
#include "meta/chunks.h"
#include "meta/features.h"
#include "meta/pack.h"
#include "meta/relocate.h"
#include "recount.h"

FIXTURE_SERVER

#define EXPECT_OK(call) assert_int_equal((call), OK)
#define A SLICE_LITERAL("a")
#define B SLICE_LITERAL("b")
#define C SLICE_LITERAL("c")
#define LATEST (&(struct version_ref){.choice = VERSION_CURRENT})
#define STAMPED(number) (&(struct version_ref){.choice = VERSION_STAMPED, .stamp = (number)})

enum { BYTES = 4096 };

static int set_up(void **state)
{
    struct world *world = mem_new(struct world);
    world_init_at(world, FEATURE_LEVEL_4);
    count_all_buckets(world);
    EXPECT_OK(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_9));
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

static void build_queue(struct world *world)
{
    enum err err = OK;
    while (err == OK)
        err = meta_pack_queue_build(NULL, world->client);
    assert_int_equal(err, ERR_EXISTS);
}

static uint64_t put(struct world *world, struct slice key, uint32_t bytes)
{
    static uint8_t data[META_INLINE_BYTES_MAX];
    store_u64(data, world->server->sequence);
    struct object_put order = {.bucket_id = world->bucket_id,
                               .key = key,
                               .bytes = bytes,
                               .etag = {.md5 = {7}},
                               .attributes = SLICE_LITERAL("attributes"),
                               .inline_bytes = slice_of(data, bytes)};
    struct object_written written;
    EXPECT_OK(meta_object_put(NULL, world->client, &order, &written));
    return written.stamp;
}

/* NULL: there is none. */
static struct object *find(struct world *world, struct slice key, const struct version_ref *ref)
{
    struct object *object = NULL;
    enum err err =
        meta_version_find(NULL, world->client, world->bucket_id, key, ref, true, &object);
    assert_true(err == OK || err == ERR_NOT_FOUND);
    return object;
}

static enum object_layout layout_of(struct world *world, struct slice key)
{
    AUTO(object) object = find(world, key, LATEST);
    assert_non_null(object);
    return object->layout;
}

static void erase(struct world *world, struct slice key, const struct version_ref *ref)
{
    EXPECT_OK(meta_version_delete(NULL, world->client, world->bucket_id, key, ref,
                                  &(struct write_conditions){0}, &(struct version_deleted){0}));
}

static void copy(struct world *world, struct slice from, struct slice to, uint8_t storage_class)
{
    AUTO(object) source = find(world, from, LATEST);
    if (source == NULL)
        return;
    struct object_copy order = {.source_bucket_id = world->bucket_id,
                                .source_key = from,
                                .source_stamp = source->stamp,
                                .bucket_id = world->bucket_id,
                                .key = to,
                                .storage_class = storage_class};
    EXPECT_OK(meta_object_copy(NULL, world->client, &order, &(struct object_written){0}));
}

static void set_versioning(struct world *world, uint8_t versioning)
{
    EXPECT_OK(meta_bucket_config_put(NULL, world->client, world->bucket_id,
                                     BUCKET_CONFIG_VERSIONING, slice_of(&versioning, 1)));
}

static uint32_t rows_of(struct world *world, enum row_table table)
{
    return count_rows(world, row_key_table(table));
}

/* What a packer holds between reading a queue and committing. */
struct draft {
    struct pack_queue_page *page;
    struct pack_member members[PACK_COMMIT_MEMBERS_MAX];
    struct pack_commit commit;
};

static void draft_deinit(struct draft *draft)
{
    pack_queue_page_free(TAKE(draft->page));
}

static uint32_t crc_of(const struct object *object)
{
    return object->layout == LAYOUT_PACKED ? object->pack.crc
                                           : crc32c_update(0, object->inline_bytes);
}

/* Stage a block for the first candidates of a queue. False: it is empty. */
static bool prepare(struct world *world, bool repack, uint32_t missing, struct draft *draft)
{
    struct pack_commit *commit = &draft->commit;
    struct pack_queue_position start = {.repack = repack, .bucket_id = world->bucket_id};
    uint32_t bytes = 0;
    draft_deinit(draft);
    *commit = (struct pack_commit){.bucket_id = world->bucket_id, .members = draft->members};
    EXPECT_OK(meta_pack_queue_list(NULL, world->client, &start, &draft->page));
    while (commit->count < draft->page->count && commit->count < PACK_COMMIT_MEMBERS_MAX) {
        const struct pack_candidate *candidate = &draft->page->candidates[commit->count];
        AUTO(object) object = find(world, candidate->key, STAMPED(candidate->stamp));
        assert_non_null(object);
        assert_int_equal(object->layout == LAYOUT_PACKED, repack);
        assert_int_equal(candidate->inline_bytes, repack ? 0 : object->bytes);
        draft->members[commit->count++] = (struct pack_member){
            candidate->key,
            candidate->stamp,
            (uint32_t)object->bytes,
            {bytes, crc_of(object)},
            object->layout == LAYOUT_BLOCKS ? pack_hash_of(&object->blocks[0].hash) : 0};
        bytes += (uint32_t)object->bytes;
    }
    if (bytes == 0)
        return false;
    struct block_ref block = block_next(world, bytes);
    block.missing = missing;
    commit->block = block.id;
    EXPECT_OK(meta_block_stage(NULL, world->client, world->bucket_id, SLICE_LITERAL("key"),
                               &world->lease, &block, &commit->intent));
    return true;
}

static void drop_intent(struct world *world, const struct draft *draft)
{
    EXPECT_OK(meta_intent_drop(NULL, world->client, world->bucket_id, SLICE_LITERAL("key"),
                               draft->commit.intent));
}

static void pack_all(struct world *world, bool repack)
{
    AUTO_VALUE(draft) draft = {0};
    while (prepare(world, repack, 0, &draft)) {
        EXPECT_OK(meta_pack_commit(NULL, world->client, &draft.commit));
        drop_intent(world, &draft);
    }
}

static void put_three(struct world *world)
{
    build_queue(world);
    (void)put(world, A, BYTES);
    (void)put(world, B, BYTES);
    (void)put(world, C, BYTES);
}

static void packing_changes_only_the_location(void **state)
{
    struct world *world = *state;
    AUTO_VALUE(draft) draft = {0};
    set_versioning(world, VERSIONING_ENABLED);
    put_three(world);
    AUTO(object) before = find(world, B, LATEST);
    assert_true(prepare(world, false, 0, &draft));
    /* After the packer has read it, the version gets tags and becomes noncurrent. */
    EXPECT_OK(meta_object_tag(NULL, world->client, world->bucket_id, B, SLICE_LITERAL("tags")));
    (void)put(world, B, PACK_INLINE_BYTES_MAX);
    EXPECT_OK(meta_pack_commit(NULL, world->client, &draft.commit));
    drop_intent(world, &draft);

    AUTO(object) after = find(world, B, STAMPED(before->stamp));
    assert_int_equal(after->layout, LAYOUT_PACKED);
    assert_true(block_id_equal(after->blocks[0].id, draft.commit.block));
    assert_int_equal(after->pack.offset, BYTES);
    EXPECT_OK(packed_bytes_check(&after->pack, before->inline_bytes));
    assert_true(after->has_id);
    assert_int_equal(after->bytes, before->bytes);
    assert_int_equal(after->modified_ms, before->modified_ms);
    assert_true(object_etag_equal(&after->etag, &before->etag));
    assert_true(slice_equal(after->attributes, before->attributes));
    assert_true(slice_equal_text(after->tags, "tags"));
    assert_int_equal(layout_of(world, B), LAYOUT_INLINE);
    assert_int_equal(rows_of(world, TABLE_INLINE), 1);
    assert_int_equal(rows_of(world, TABLE_PACK_QUEUE), 0);
}

static void a_commit_undoes_no_overwrite_or_delete(void **state)
{
    struct world *world = *state;
    AUTO_VALUE(draft) draft = {0};
    put_three(world);
    assert_true(prepare(world, false, 0, &draft));
    uint64_t stamp = put(world, A, BYTES);
    erase(world, B, LATEST);
    EXPECT_OK(meta_pack_commit(NULL, world->client, &draft.commit));
    AUTO(object) overwritten = find(world, A, LATEST);
    assert_int_equal(overwritten->stamp, stamp);
    assert_int_equal(overwritten->layout, LAYOUT_INLINE);
    assert_null(find(world, B, LATEST));
    assert_int_equal(layout_of(world, C), LAYOUT_PACKED);

    /* The packer dies. When its intent expires, a third of the pack is live. */
    assert_int_equal(rows_of(world, TABLE_REPACK_QUEUE), 0);
    for (unsigned ms = 0; ms <= INTENT_IDLE_MS; ms += TICK_STEP_MS_MAX)
        server_tick(world->server, TICK_STEP_MS_MAX);
    server_open_session(world->server);
    assert_int_equal(rows_of(world, TABLE_REPACK_QUEUE), 1);
    assert_int_equal(rows_of(world, TABLE_FREE), 0);
}

static void a_doubtful_pack_takes_no_member(void **state)
{
    struct world *world = *state;
    AUTO_VALUE(draft) draft = {0};
    put_three(world);
    assert_true(prepare(world, false, 1, &draft));
    assert_int_equal(meta_pack_commit(NULL, world->client, &draft.commit), ERR_INVALID);

    assert_true(prepare(world, false, 0, &draft));
    struct pack_member good = draft.members[2];
    draft.members[2].slot.crc++;
    assert_int_equal(meta_pack_commit(NULL, world->client, &draft.commit), ERR_INVALID);
    draft.members[2] = good;
    draft.members[2].slot.offset++;
    assert_int_equal(meta_pack_commit(NULL, world->client, &draft.commit), ERR_INVALID);
    draft.members[2] = good;
    draft.members[2].bytes--;
    assert_int_equal(meta_pack_commit(NULL, world->client, &draft.commit), ERR_INVALID);
    draft.members[2] = good;
    drop_intent(world, &draft);
    assert_int_equal(meta_pack_commit(NULL, world->client, &draft.commit), ERR_STALE_EPOCH);
    assert_int_equal(rows_of(world, TABLE_INLINE), 3);
    assert_int_equal(rows_of(world, TABLE_PACK), 0);
}

static void put_block(struct world *world, struct slice key, uint32_t bytes, uint8_t storage_class)
{
    struct block_ref block = block_next(world, bytes);
    store_u64(block.hash.bytes, 2 * block.id.sequence);
    struct object_put order = {.bucket_id = world->bucket_id,
                               .key = key,
                               .bytes = bytes,
                               .blocks = &block,
                               .leases = &world->lease,
                               .block_count = 1,
                               .storage_class = storage_class};
    EXPECT_OK(meta_object_put(NULL, world->client, &order, &(struct object_written){0}));
}

static void a_small_block_of_standard_is_packed_only_with_its_hash(void **state)
{
    struct world *world = *state;
    AUTO_VALUE(draft) draft = {0};
    build_queue(world);
    put_block(world, A, 12000, STORAGE_CLASS_STANDARD);
    assert_int_equal(rows_of(world, TABLE_PACK_QUEUE), 0);
    EXPECT_OK(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_LATEST));
    put_block(world, B, META_INLINE_BYTES_MAX + 1, STORAGE_CLASS_STANDARD);
    put_block(world, C, 12000, STORAGE_CLASS_STANDARD);
    put_block(world, C, 12000, STORAGE_CLASS_GLACIER);
    assert_int_equal(rows_of(world, TABLE_PACK_QUEUE), 0);

    put_block(world, A, META_INLINE_BYTES_MAX, STORAGE_CLASS_STANDARD);
    copy(world, A, B, STORAGE_CLASS_STANDARD);
    assert_true(prepare(world, false, 0, &draft));
    draft.members[1].block_hash += 2;
    assert_int_equal(meta_pack_commit(NULL, world->client, &draft.commit), ERR_INVALID);
    assert_int_equal(layout_of(world, A), LAYOUT_BLOCKS);
    drop_intent(world, &draft);
    pack_all(world, false);
    assert_int_equal(layout_of(world, A), LAYOUT_PACKED);
    assert_int_equal(layout_of(world, B), LAYOUT_PACKED);
    assert_int_equal(rows_of(world, TABLE_PACK_QUEUE), 0);
}

static void a_pack_lives_as_long_as_any_member_or_copy(void **state)
{
    struct world *world = *state;
    put_three(world);
    pack_all(world, false);
    erase(world, A, LATEST);
    assert_int_equal(rows_of(world, TABLE_REPACK_QUEUE), 0);
    erase(world, B, LATEST);
    assert_int_equal(rows_of(world, TABLE_REPACK_QUEUE), 1);
    copy(world, C, A, STORAGE_CLASS_GLACIER);
    erase(world, C, LATEST);
    assert_int_equal(layout_of(world, A), LAYOUT_PACKED);
    assert_int_equal(rows_of(world, TABLE_FREE), 0);
    pack_all(world, true);
    assert_int_equal(rows_of(world, TABLE_FREE), 1);
    erase(world, A, LATEST);
    assert_int_equal(rows_of(world, TABLE_FREE), 2);
    assert_int_equal(rows_of(world, TABLE_PACK) + rows_of(world, TABLE_REFERRER), 0);
}

static struct pack_page stale_packs(struct world *world)
{
    struct pack_page page = {0};
    EXPECT_OK(meta_packs_list(NULL, world->client, META_ROOT_GROUP, PACKS_STALE, page.last, &page));
    assert_false(page.truncated);
    return page;
}

static void a_pack_that_lost_a_member_is_stale_until_it_is_rewritten(void **state)
{
    struct world *world = *state;
    EXPECT_OK(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_15));
    put_three(world);
    pack_all(world, false);
    copy(world, A, SLICE_LITERAL("copy"), STORAGE_CLASS_GLACIER);
    assert_int_equal(stale_packs(world).count, 0);
    erase(world, B, LATEST); /* as many bytes are live as at first */
    struct pack_page page = stale_packs(world);
    assert_int_equal(page.count, 1);
    assert_int_equal(rows_of(world, TABLE_REPACK_QUEUE), 0);
    EXPECT_OK(meta_pack_retire(NULL, world->client, META_ROOT_GROUP, page.ids[0]));
    assert_int_equal(rows_of(world, TABLE_REPACK_QUEUE), 3);
    assert_int_equal(stale_packs(world).count, 1);
    pack_all(world, true);
    assert_int_equal(stale_packs(world).count, 0);
    assert_int_equal(rows_of(world, TABLE_PACK), 1);
    EXPECT_OK(meta_pack_retire(NULL, world->client, META_ROOT_GROUP, page.ids[0]));
}

static void a_version_that_is_deleted_before_the_commit_makes_its_pack_stale(void **state)
{
    struct world *world = *state;
    EXPECT_OK(meta_feature_level_raise(NULL, world->client, FEATURE_LEVEL_15));
    AUTO_VALUE(draft) draft = {0};
    put_three(world);
    assert_true(prepare(world, false, 0, &draft));
    erase(world, B, LATEST);
    EXPECT_OK(meta_pack_commit(NULL, world->client, &draft.commit));
    EXPECT_OK(meta_pack_retire(NULL, world->client, META_ROOT_GROUP, draft.commit.block));
    assert_int_equal(stale_packs(world).count + rows_of(world, TABLE_REPACK_QUEUE), 0);
    drop_intent(world, &draft);
    assert_int_equal(stale_packs(world).count, 1);
}

static void a_backup_holds_a_pack_that_was_rewritten(void **state)
{
    struct world *world = *state;
    put_three(world);
    pack_all(world, false);
    EXPECT_OK(meta_holds_enable(NULL, world->client, &(uint64_t){0}));
    erase(world, A, LATEST);
    erase(world, B, LATEST);
    pack_all(world, true);
    assert_int_equal(rows_of(world, TABLE_HELD), 1);
    assert_int_equal(rows_of(world, TABLE_FREE), 0);
    EXPECT_OK(meta_holds_release(NULL, world->client, META_ROOT_GROUP, UINT64_MAX));
    assert_int_equal(rows_of(world, TABLE_FREE), 1);
}

static void a_transition_renames_the_class_of_a_packed_version(void **state)
{
    struct world *world = *state;
    put_three(world);
    pack_all(world, false);
    EXPECT_OK(meta_bucket_config_put(NULL, world->client, world->bucket_id, BUCKET_CONFIG_LIFECYCLE,
                                     SLICE_LITERAL("rules")));
    AUTO(object) before = find(world, B, LATEST);
    struct relocation move = {.reason = {.kind = EXPIRE_CURRENT,
                                         .bucket_id = world->bucket_id,
                                         .key = B,
                                         .stamp = before->stamp,
                                         .rules_hash = hash128_of(SLICE_LITERAL("rules"))},
                              .to_class = STORAGE_CLASS_GLACIER};
    EXPECT_OK(meta_relocate(NULL, world->client, &move));
    AUTO(object) after = find(world, B, LATEST);
    assert_int_equal(after->storage_class, STORAGE_CLASS_GLACIER);
    assert_true(block_ref_equal(&after->blocks[0], &before->blocks[0]));
    assert_memory_equal(&after->pack, &before->pack, sizeof after->pack);
    assert_int_equal(rows_of(world, TABLE_REFERRER), 3);
}

static void the_queue_finds_versions_that_move_while_it_is_built(void **state)
{
    enum { KEYS = 1100 }; /* more than one step */
    struct world *world = *state;
    set_versioning(world, VERSIONING_ENABLED);
    (void)put(world, A, BYTES);
    uint64_t newer = put(world, A, 1);
    for (unsigned i = 0; i < KEYS; i++) {
        AUTO_STRING key = mem_format("k%04u", i);
        (void)put(world, slice_of_text(key), PACK_INLINE_BYTES_MAX + 1);
    }
    assert_int_equal(rows_of(world, TABLE_PACK_QUEUE), 0);
    EXPECT_OK(meta_pack_queue_build(NULL, world->client));
    erase(world, A, STAMPED(newer));              /* into the part that has been scanned */
    erase(world, SLICE_LITERAL("k1099"), LATEST); /* into the history */
    build_queue(world);
    assert_int_equal(rows_of(world, TABLE_PACK_QUEUE), KEYS + 1);

    uint32_t listed = 0;
    struct pack_queue_position after = {.bucket_id = world->bucket_id};
    AUTO(pack_queue_page) page = NULL;
    do {
        struct pack_queue_page *next = NULL;
        EXPECT_OK(meta_pack_queue_list(NULL, world->client, &after, &next));
        pack_queue_page_free(page);
        page = next;
        listed += page->count;
        after.key = page->candidates[page->count - 1].key;
        after.stamp = page->candidates[page->count - 1].stamp;
    } while (page->truncated);
    assert_int_equal(listed, KEYS + 1);
}

static void write_a_pack(struct world *world, unsigned number)
{
    AUTO_STRING key = mem_format("k%04u", number);
    (void)put(world, slice_of_text(key), BYTES);
    pack_all(world, false);
}

static void small_packs_are_merged_with_few_rewrites(void **state)
{
    enum { PACKS = 64 }; /* PACK_MERGE_FACTOR to the power of 3 */
    struct world *world = *state;
    uint32_t rewritten = 0;
    EXPECT_OK(meta_feature_level_raise(NULL, world->client, FEATURE_RANGE_TASKS));
    build_queue(world);
    for (unsigned i = 0; i < PACKS; i++) {
        write_a_pack(world, i);
        for (uint32_t queued = 0; (queued = rows_of(world, TABLE_REPACK_QUEUE)) > 0;) {
            AUTO_VALUE(draft) draft = {0};
            assert_true(prepare(world, true, 0, &draft));
            EXPECT_OK(meta_pack_commit(NULL, world->client, &draft.commit));
            drop_intent(world, &draft);
            rewritten += queued;
        }
        assert_in_range(rows_of(world, TABLE_PACK), 1, 3 * (PACK_MERGE_FACTOR - 1));
    }
    assert_in_range(rewritten, PACKS, 3 * PACKS);
    for (unsigned i = 0; i < PACKS; i++) {
        AUTO_STRING key = mem_format("k%04u", i);
        erase(world, slice_of_text(key), LATEST);
    }
    assert_int_equal(count_rows(world, row_key_1(TABLE_SMALL_PACK, world->bucket_id)), 0);
}

static void small_packs_of_an_earlier_release_are_merged_after_the_upgrade(void **state)
{
    struct world *world = *state;
    build_queue(world);
    for (unsigned i = 0; i < 2 * PACK_MERGE_FACTOR; i++)
        write_a_pack(world, i);
    assert_int_equal(rows_of(world, TABLE_REPACK_QUEUE) + rows_of(world, TABLE_SMALL_PACK), 0);
    EXPECT_OK(meta_feature_level_raise(NULL, world->client, FEATURE_RANGE_TASKS));
    build_queue(world);
    pack_all(world, true);
    assert_int_equal(rows_of(world, TABLE_PACK), 1);
}

/* --- random histories --- */

enum { STEPS = 600, SEEDS = 4 };

static bool has_row(struct world *world, struct row_key key)
{
    return count_rows(world, key) == 1;
}

/* Returns the number of packs. `live` is indexed by the sequence within the lease. */
static uint32_t expect_live_bytes(struct world *world, const uint64_t live[STEPS])
{
    uint32_t packs = 0;
    for (uint64_t i = 0; i < world->sequence - world->lease.from; i++) {
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        struct row_key key = row_key_2(TABLE_PACK, world->volume.id, world->lease.from + i);
        struct pack_row row = {0};
        if (kv_get(the_lane(), world->server->kv, row_key_slice(&key), &value) == OK)
            EXPECT_OK(pack_row_decode(bytes_slice(&value), &row));
        assert_int_equal(row.live_bytes, live[i]);
        packs += live[i] > 0;
    }
    return packs;
}

/* No intent is open. */
static void expect_rows_match_versions(struct world *world)
{
    uint64_t live[STEPS] = {0};
    uint32_t queued = 0;
    uint32_t requeued = 0;
    uint32_t packed = 0;
    struct list_query query = {.bucket_id = world->bucket_id, .max = META_LIST_MAX};
    AUTO(list_page) page = NULL;
    EXPECT_OK(meta_version_list(NULL, world->client, &query, &page));
    for (unsigned round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < page->count; i++) {
            AUTO(object) object =
                find(world, page->entries[i].key, STAMPED(page->entries[i].stamp));
            if (object->layout == LAYOUT_INLINE) {
                queued += round == 0 && object->bytes > PACK_INLINE_BYTES_MAX;
                continue;
            }
            const struct block_ref *block = &object->blocks[0];
            uint64_t *sum = &live[block->id.sequence - world->lease.from];
            if (round == 0) {
                *sum += object->bytes;
                continue;
            }
            bool is_queued = has_row(world, row_key_pack_queue(TABLE_REPACK_QUEUE, world->bucket_id,
                                                               object->key, object->stamp));
            assert_true(is_queued || 2 * *sum >= block->bytes);
            assert_true(
                has_row(world, row_key_referrer(block->id, (struct referrer){REFERRER_VERSION,
                                                                             object->stamp, 0})));
            requeued += is_queued;
            packed++;
        }
    }
    uint32_t packs = expect_live_bytes(world, live);
    assert_int_equal(rows_of(world, TABLE_PACK_QUEUE), queued);
    assert_int_equal(rows_of(world, TABLE_REPACK_QUEUE), requeued);
    assert_int_equal(rows_of(world, TABLE_REFERRER), packed);
    assert_int_equal(rows_of(world, TABLE_FREE) + packs, world->sequence - world->lease.from);
}

static uint32_t draw(uint64_t *seed, uint32_t bound)
{
    *seed = *seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(*seed >> 33) % bound;
}

static void change_something(struct world *world, uint64_t *seed)
{
    static const char letters[] = "abcdefghijkl";
    struct slice key = slice_of(letters + draw(seed, sizeof letters - 1), 1);
    struct slice other = slice_of(letters + draw(seed, sizeof letters - 1), 1);
    uint32_t choice = draw(seed, 10);
    AUTO(object) latest = find(world, key, &(struct version_ref){.choice = VERSION_LATEST});
    if (choice < 4)
        (void)put(world, key, 8 + draw(seed, 5000));
    else if (choice < 6)
        copy(world, key, other, 0);
    else if (choice < 7)
        erase(world, key, LATEST);
    else if (latest != NULL)
        erase(world, key, STAMPED(latest->stamp));
}

static void run_history(struct world *world, uint64_t seed)
{
    build_queue(world);
    for (unsigned step = 0; step < STEPS / 6; step++) {
        if (step >= STEPS / 12 && step % 10 == 0)
            set_versioning(world, draw(&seed, 2) == 0 ? VERSIONING_ENABLED : VERSIONING_SUSPENDED);
        /* Two packers overlap, as they can during a change of leader. */
        struct draft drafts[2] = {0};
        bool staged[2];
        for (unsigned i = 0; i < 2; i++) {
            change_something(world, &seed);
            staged[i] = draw(&seed, 3) == 0 && prepare(world, draw(&seed, 2) == 0, 0, &drafts[i]);
        }
        for (unsigned i = 0; i < 2; i++) {
            change_something(world, &seed);
            if (staged[i])
                EXPECT_OK(meta_pack_commit(NULL, world->client, &drafts[i].commit));
        }
        for (unsigned i = 0; i < 2; i++) {
            change_something(world, &seed);
            if (staged[i])
                drop_intent(world, &drafts[i]);
            draft_deinit(&drafts[i]);
        }
        struct command release = {.type = COMMAND_HOLDS,
                                  .holds = {HOLDS_RELEASE_REPLACED, UINT64_MAX}};
        if (rows_of(world, TABLE_REPLACED) > 0)
            EXPECT_OK(client_command(NULL, world->client, &release));
        expect_rows_match_versions(world);
    }
}

static void queues_and_live_bytes_equal_a_recount(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        void *world = NULL;
        (void)set_up(&world);
        if (seed % 2 == 0) /* small packs are merged */
            EXPECT_OK(meta_feature_level_raise(NULL, ((struct world *)world)->client,
                                               FEATURE_RANGE_TASKS));
        run_history(world, seed);
        (void)tear_down(&world);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(packing_changes_only_the_location),
        TEST(a_commit_undoes_no_overwrite_or_delete),
        TEST(a_doubtful_pack_takes_no_member),
        TEST(a_small_block_of_standard_is_packed_only_with_its_hash),
        TEST(a_pack_lives_as_long_as_any_member_or_copy),
        TEST(a_pack_that_lost_a_member_is_stale_until_it_is_rewritten),
        TEST(a_version_that_is_deleted_before_the_commit_makes_its_pack_stale),
        TEST(a_backup_holds_a_pack_that_was_rewritten),
        TEST(a_transition_renames_the_class_of_a_packed_version),
        TEST(the_queue_finds_versions_that_move_while_it_is_built),
        TEST(small_packs_are_merged_with_few_rewrites),
        TEST(small_packs_of_an_earlier_release_are_merged_after_the_upgrade),
        cmocka_unit_test(queues_and_live_bytes_equal_a_recount),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
