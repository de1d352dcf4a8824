/* Random histories with snapshots, against copies of what clients saw when each was taken: its
 * contents never change (P8), and deleting all of them frees everything (P9). */
#include "meta/rename.h"
#include "seeds.h"
#include "snapshot_fixture.h"
#include "state_pack.h"

enum { STEPS = 150, SNAPSHOTS = 5 };
static const char *const KEYS[] = {"a", "b/", "b/1", "b/2", "b0", "c/d/e", "c/f", "g"};
enum { KEY_COUNT = sizeof KEYS / sizeof KEYS[0] };

/* A hash of all that a client can read of an object; 0: there is none. */
typedef uint64_t fingerprint;

static struct {
    uint64_t random;
    struct remembered {
        uint64_t generation; /* 0: the slot is free */
        fingerprint of[KEY_COUNT];
    } snapshots[SNAPSHOTS];
    unsigned names;
} model;

static unsigned draw(unsigned count)
{
    model.random = model.random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(model.random >> 33) % count;
}

static void expect_referred(const char *key, struct block_id id)
{
    const struct store *owner =
        cluster_owner(&the.cluster, (struct key_position){the.bucket.id, TEXT(key)});
    AUTO(kv_iterator) rows = store_scan(owner, row_key_2(TABLE_REFERRER, id.volume, id.sequence));
    assert_true(kv_iterator_valid(rows));
    FOR_EACH_ROW (owner, row_key_table(TABLE_FREE)) {
        struct free_row freed;
        EXPECT_OK(free_row_decode(kv_iterator_value(row), &freed));
        assert_false(block_id_equal(freed.block, id));
    }
}

/* Packing keeps the CRC of the bytes. */
static fingerprint fingerprint_of(const char *key, struct object *found)
{
    AUTO(object) object = found;
    if (object == NULL)
        return 0;
    AUTO_VALUE(bytes) seen = {.max = 4096};
    AUTO(extent_page) extents = extents_of(object);
    encode_u64(&seen, object->bytes);
    encode_raw(&seen, slice_of(object->etag.md5, sizeof object->etag.md5));
    encode_slice(&seen, object->tags);
    encode_u64(&seen, object->layout == LAYOUT_PACKED ? object->pack.crc
                                                      : crc32c_update(0, object->inline_bytes));
    for (uint32_t i = 0; i < extents->count; i++) {
        expect_referred(key, extents->extents[i].ref.id);
        if (object->layout != LAYOUT_PACKED)
            encode_u64(&seen, extents->extents[i].ref.id.sequence);
    }
    return hash64_of(bytes_slice(&seen)) | 1;
}

static struct remembered current_objects(void)
{
    struct remembered now = {.generation = 0};
    for (unsigned i = 0; i < KEY_COUNT; i++)
        now.of[i] = fingerprint_of(KEYS[i], find(KEYS[i]));
    return now;
}

/* --- checks --- */

static void append_line(struct bytes *lines, struct slice key, int kind)
{
    bytes_append_format(lines, "%.*s %d\n", SLICE_PRINT(key), kind);
}

/* With `compared` UINT64_MAX a listing, and otherwise the differences. */
static void read_pages(struct list_query query, uint64_t compared, struct bytes *lines)
{
    AUTO(list_page) page = NULL;
    do {
        AUTO(list_page) former = TAKE(page);
        if (former != NULL)
            query.after = former->entries[former->count - 1].key;
        EXPECT_OK(compared == UINT64_MAX
                      ? meta_object_list(NULL, the.client, &query, &page)
                      : meta_snapshot_diff(NULL, the.client, &query, compared, &page));
        for (uint32_t i = 0; i < page->count; i++)
            append_line(lines, page->entries[i].key, (int)page->entries[i].change);
    } while (page->truncated);
}

static void check_listing(const struct remembered *snapshot)
{
    AUTO_VALUE(bytes) expected = {.max = 4096};
    AUTO_VALUE(bytes) listed = {.max = 4096};
    bool has_delimiter = draw(2);
    struct slice last = {0};
    for (unsigned i = 0; i < KEY_COUNT; i++) {
        struct slice key = TEXT(KEYS[i]);
        key = has_delimiter ? slice_first(key, slice_find(key, '/') + 1) : key;
        if (snapshot->of[i] != 0 && !slice_equal(key, last))
            append_line(&expected, last = key, KEY_LISTED);
    }
    read_pages((struct list_query){.bucket_id = the.bucket.id,
                                   .delimiter = TEXT(has_delimiter ? "/" : ""),
                                   .snapshot = snapshot->generation,
                                   .max = 1 + draw(4)},
               UINT64_MAX, &listed);
    assert_true(slice_equal(bytes_slice(&listed), bytes_slice(&expected)));
}

static void check_differences(const struct remembered *from, const struct remembered *to)
{
    AUTO_VALUE(bytes) expected = {.max = 4096};
    AUTO_VALUE(bytes) listed = {.max = 4096};
    for (unsigned i = 0; i < KEY_COUNT; i++) {
        if (from->of[i] != to->of[i])
            append_line(&expected, TEXT(KEYS[i]),
                        from->of[i] == 0 ? KEY_ADDED
                        : to->of[i] == 0 ? KEY_REMOVED
                                         : KEY_MODIFIED);
    }
    read_pages((struct list_query){.bucket_id = the.bucket.id,
                                   .snapshot = from->generation,
                                   .max = 1 + draw(4)},
               to->generation, &listed);
    assert_true(slice_equal(bytes_slice(&listed), bytes_slice(&expected)));
}

static void check_snapshot(const struct remembered *snapshot)
{
    if (snapshot->generation == 0)
        return;
    for (unsigned i = 0; i < KEY_COUNT; i++)
        assert_int_equal(fingerprint_of(KEYS[i], find_in(snapshot->generation, KEYS[i])),
                         snapshot->of[i]);
    check_listing(snapshot);
    struct remembered other = model.snapshots[draw(SNAPSHOTS)];
    if (other.generation == 0)
        other = current_objects();
    check_differences(snapshot, &other);
}

/* --- steps --- */

static void put_new(const char *key)
{
    uint8_t contents[SMALL_BYTES] = {0};
    struct block_ref block;
    store_u64(contents, model.random);
    struct object_put put = {.bucket_id = the.bucket.id, .key = TEXT(key)};
    if (draw(2) == 0) {
        put = block_put(key, BLOCK_BYTES, &block);
    } else {
        put.bytes = draw(2) == 0 ? sizeof(uint64_t) : SMALL_BYTES;
        put.inline_bytes = slice_of(contents, put.bytes);
    }
    store_u64(put.etag.md5, model.random);
    EXPECT_OK(meta_object_put(NULL, the.client, &put, &(struct object_written){0}));
}

/* The fixture gives all of these one ETag, so the tags tell them apart. */
static void put_new_parts(const char *key)
{
    put_parts(key, 3, 2);
    EXPECT_OK(meta_object_tag(NULL, the.client, the.bucket.id, TEXT(key),
                              slice_of(&model.random, sizeof model.random)));
}

static void copy_or_rename(const char *source, const char *key)
{
    AUTO(object) object = find(source);
    if (object == NULL || source == key)
        return;
    struct object_copy copy = {the.bucket.id,         TEXT(source),  object->stamp,
                               object_serial(object), the.bucket.id, TEXT(key)};
    struct rename_request rename = {
        the.bucket.id, TEXT(source), TEXT(key),
        .source_access = rename_access_hash(object->tags, object->acl, object->attributes)};
    struct object_written written;
    enum err err = draw(2) == 0 ? meta_object_copy(NULL, the.client, &copy, &written)
                                : meta_rename(NULL, the.client, &rename, &written);
    assert_true(err == OK || err == ERR_MOVED);
}

/* False: the key has no version. */
static bool delete_latest(const char *key)
{
    AUTO(object) latest = NULL;
    struct version_ref ref = {.choice = VERSION_LATEST};
    if (meta_version_find(NULL, the.client, the.bucket.id, TEXT(key), &ref, false, &latest) != OK)
        return false;
    ref = version_ref_of_id(latest->has_id ? latest->stamp : 0);
    EXPECT_OK(meta_version_delete(NULL, the.client, the.bucket.id, TEXT(key), &ref,
                                  &(struct write_conditions){0}, &(struct version_deleted){0}));
    return true;
}

/* As the packer does, for the first version of a queue. */
static void pack_one(void)
{
    AUTO(pack_queue_page) page = NULL;
    struct pack_queue_position first = {.bucket_id = the.bucket.id, .repack = draw(2)};
    const struct store *store = &the.cluster.stores[draw(the.cluster.count)];
    EXPECT_OK(state_pack_queue_list(the_lane(), store->state, &first, &page));
    if (page->count == 0)
        return;
    const struct pack_candidate *candidate = &page->candidates[draw(page->count)];
    struct version_ref ref = version_ref_of_stored(candidate->stamp);
    AUTO(object) object = NULL;
    EXPECT_OK(
        meta_version_find(NULL, the.client, the.bucket.id, candidate->key, &ref, true, &object));
    struct pack_member member = {.key = candidate->key,
                                 .stamp = candidate->stamp,
                                 .bytes = SMALL_BYTES,
                                 .slot.crc = first.repack ? object->pack.crc
                                                          : crc32c_update(0, object->inline_bytes)};
    struct block_ref block; /* a larger pack is sparse at once */
    (void)block_put("", draw(2) == 0 ? SMALL_BYTES : 8 * SMALL_BYTES, &block);
    struct pack_commit pack = {
        .bucket_id = the.bucket.id, .block = block.id, .members = &member, .count = 1};
    EXPECT_OK(meta_block_stage(NULL, the.client, the.bucket.id, member.key, &LEASE, &block,
                               &pack.intent));
    EXPECT_OK(cluster_propose(&the.cluster, COMMAND(PACK_COMMIT, .pack = pack)).err);
    EXPECT_OK(meta_intent_drop(NULL, the.client, the.bucket.id, member.key, pack.intent));
}

static void replace_snapshot(struct remembered *slot)
{
    if (slot->generation != 0) {
        delete_snapshot(slot->generation);
        slot->generation = 0;
        return;
    }
    char name[16];
    snprintf(name, sizeof name, "s%u", model.names++);
    *slot = current_objects();
    slot->generation = take_snapshot(name);
}

static void restore(const struct remembered *snapshot)
{
    if (snapshot->generation == 0)
        return;
    uint64_t backup = take_snapshot("backup");
    for (unsigned i = 0; i < KEY_COUNT; i++)
        EXPECT_OK(meta_snapshot_restore(NULL, the.client, the.bucket.id, TEXT(KEYS[i]),
                                        snapshot->generation, backup, false));
    delete_snapshot(backup);
    struct remembered now = current_objects();
    assert_memory_equal(now.of, snapshot->of, sizeof now.of);
}

static void split_at(const char *key)
{
    struct key_position at = {the.bucket.id, TEXT(key)};
    const struct key_bound *start = &store_bounds(cluster_owner(&the.cluster, at))->range.start;
    if (the.cluster.count < 4 && key_position_compare(key_bound_position(start), at) != 0)
        split(key);
}

static void take_step(void)
{
    const char *key = KEYS[draw(KEY_COUNT)];
    struct remembered *snapshot = &model.snapshots[draw(SNAPSHOTS)];
    unsigned choice = draw(40);
    if (choice < 10)
        put_new(key);
    else if (choice < 12)
        put_new_parts(key);
    else if (choice < 15)
        remove_key(key);
    else if (choice < 18)
        (void)delete_latest(key);
    else if (choice < 20 && exists(key))
        EXPECT_OK(meta_object_tag(NULL, the.client, the.bucket.id, TEXT(key),
                                  slice_of(&model.random, sizeof model.random)));
    else if (choice < 24)
        copy_or_rename(KEYS[draw(KEY_COUNT)], key);
    else if (choice < 28)
        pack_one();
    else if (choice < 34)
        replace_snapshot(snapshot);
    else if (choice < 36)
        sweep_all();
    else if (choice == 36)
        restore(snapshot);
    else if (choice == 37)
        split_at(key);
    else if (choice == 38)
        (void)total_rows(TABLE_JOB); /* runs the cleanups and the jobs */
    else if (draw(3) == 0)
        set_versioning((uint8_t)(VERSIONING_ENABLED + draw(2)));
}

static void expect_all_freed(void)
{
    for (unsigned i = 0; i < SNAPSHOTS; i++) {
        if (model.snapshots[i].generation != 0)
            delete_snapshot(model.snapshots[i].generation);
    }
    for (unsigned i = 0; i < KEY_COUNT; i++) {
        while (delete_latest(KEYS[i])) {
        }
    }
    expect_nothing_preserved();
    for (uint32_t i = 0; i < the.cluster.count; i++) {
        struct command_holds release = {HOLDS_RELEASE_REPLACED, UINT64_MAX};
        (void)store_propose(&the.cluster, &the.cluster.stores[i], COMMAND(HOLDS, .holds = release));
    }
    static const enum row_table tables[] = {TABLE_INLINE,   TABLE_PART,       TABLE_REFERRER,
                                            TABLE_PACK,     TABLE_PACK_QUEUE, TABLE_REPACK_QUEUE,
                                            TABLE_MANIFEST, TABLE_HISTORY};
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
        assert_int_equal(total_rows(tables[i]), 0);
}

static void snapshots_keep_their_contents_until_they_are_deleted(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 100) {
        print_message("\rseed %llu ", (unsigned long long)seed);
        memset(&model, 0, sizeof model);
        model.random = seed;
        open_world();
        for (unsigned i = 0; i < STEPS; i++) {
            take_step();
            check_snapshot(&model.snapshots[draw(SNAPSHOTS)]);
        }
        expect_all_freed();
        close_world();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(snapshots_keep_their_contents_until_they_are_deleted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
