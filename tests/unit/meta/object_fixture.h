/* One bucket behind the real client, in stores without Raft that can split. Something else can be
 * made to happen before any call of the client. Include it in one file of a test program. */
#pragma once
#include "base/crc.h"
#include "fake_io.h"
#include "group_of_range.h"
#include "meta/chunks.h"
#include "meta/features.h"
#include "meta/pack.h"
#include "meta/quota.h"
#include "meta/rename.h"
#include "split_fixture.h"

#define TEXT(text) slice_of_text(text)
#define NAME SLICE_LITERAL("bucket")
#define TAGS SLICE_LITERAL("tags")

enum { NEVER = UINT32_MAX, BLOCK_BYTES = 20000, SMALL_BYTES = 2000 };

static struct {
    struct cluster cluster;
    struct meta_group handles[STORES_MAX]; /* only their addresses matter */
    struct meta_client *client;
    struct bucket bucket;
    uint64_t blocks_written;
    bool has_crashed; /* the caller reaches no group */
    uint32_t calls_left;
    void (*interfere)(void); /* when no call is left */
} the;

static const struct lease LEASE = {.volume = VOLUME, .to = LEASE_SEQUENCES};

/* --- the groups --- */

bool lane_is_current(const struct lane *lane)
{
    return lane == the_lane();
}

enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group)
{
    (void)io, (void)root;
    *out_group = &the.handles[cluster_store(&the.cluster, id) - the.cluster.stores];
    return OK;
}

bool meta_group_ready(const struct meta_group *group)
{
    (void)group;
    return true;
}

static inline enum err reach(void)
{
    if (the.calls_left != NEVER && the.calls_left-- == 0)
        the.interfere();
    return the.has_crashed ? ERR_TIMEOUT : OK;
}

enum err meta_group_propose(struct io *io, struct meta_group *group, struct slice encoded,
                            struct bytes *out_result)
{
    (void)io;
    TRY(reach());
    struct command command;
    EXPECT_OK(command_decode(encoded, &command));
    struct result result =
        store_propose(&the.cluster, &the.cluster.stores[group - the.handles], &command);
    command_deinit(&command);
    result_encode(out_result, &result);
    return OK;
}

enum err meta_group_query(struct io *io, struct meta_group *group, const struct query_type *type,
                          void *query)
{
    (void)io;
    TRY(reach());
    return query_run_encoded(the_lane(), the.cluster.stores[group - the.handles].state, type,
                             query);
}

static inline void open_world(void)
{
    memset(&the, 0, sizeof the);
    the.calls_left = NEVER;
    cluster_init(&the.cluster);
    fake_io.wall_ms = &the.cluster.wall_ms;
    the.client = meta_client_new(&the.handles[0]);
    EXPECT_OK(meta_feature_level_raise(NULL, the.client, FEATURE_LEVEL_LATEST));
    for (int i = 0; i < BUCKET_COUNT; i++) { /* the fixture has used these ids without names */
        char name[] = {(char)('0' + i), '\0'};
        EXPECT_OK(meta_bucket_create(NULL, the.client, TEXT(name), NAME, NAME, &the.bucket));
    }
    EXPECT_OK(meta_bucket_create(NULL, the.client, NAME, NAME, NAME, &the.bucket));
}

static inline void close_world(void)
{
    meta_client_free(the.client);
    cluster_deinit(&the.cluster);
}

/* Leaves the foreign rows on both sides. */
static inline void split(const char *key)
{
    struct key_position at = {the.bucket.id, TEXT(key)};
    store_clean(&the.cluster, cluster_owner(&the.cluster, at));
    cluster_split(&the.cluster, at);
}

static inline void set_versioning(uint8_t versioning)
{
    EXPECT_OK(meta_bucket_config_put(NULL, the.client, the.bucket.id, BUCKET_CONFIG_VERSIONING,
                                     slice_of(&versioning, 1)));
}

/* Over all groups, once their cleanups and jobs have run. */
static inline unsigned total_rows(enum row_table table)
{
    unsigned count = 0;
    for (uint32_t i = 0; i < the.cluster.count; i++) {
        store_clean(&the.cluster, &the.cluster.stores[i]);
        store_run_jobs(&the.cluster, &the.cluster.stores[i]);
        count += store_count_rows(&the.cluster.stores[i], table);
    }
    return count;
}

/* --- objects --- */

/* A put of one new block, which *block receives. */
static inline struct object_put block_put(const char *key, uint32_t bytes, struct block_ref *block)
{
    *block = block_use_of(the.blocks_written++, bytes).ref;
    return (struct object_put){.bucket_id = the.bucket.id,
                               .key = TEXT(key),
                               .bytes = bytes,
                               .etag = {.md5 = {(uint8_t)the.blocks_written}},
                               .tags = TAGS,
                               .blocks = block,
                               .leases = &LEASE,
                               .block_count = 1};
}

/* Uploads the parts 1 to `uploaded`, and keeps the first `kept`. */
static inline void put_parts(const char *key, uint32_t uploaded, uint32_t kept)
{
    struct part *parts = mem_alloc_array(uploaded, sizeof *parts);
    struct upload_complete complete = {.bucket_id = the.bucket.id,
                                       .key = TEXT(key),
                                       .parts = parts,
                                       .part_count = kept,
                                       .etag = {.part_count = kept}};
    struct upload_create create = {.bucket_id = the.bucket.id, .key = TEXT(key), .tags = TAGS};
    struct object_written written;
    EXPECT_OK(meta_upload_create(NULL, the.client, &create, &complete.upload_id));
    for (uint32_t i = 0; i < uploaded; i++) {
        struct block_ref block;
        struct object_put put = block_put(key, BLOCK_BYTES, &block);
        EXPECT_OK(meta_part_put(NULL, the.client, complete.upload_id, i + 1, &put, &written));
        parts[i] = (struct part){.number = i + 1, .id = written.stamp};
    }
    EXPECT_OK(meta_upload_complete(NULL, the.client, &complete, &written));
    mem_free(parts);
}

static inline void put_object(const char *key, enum object_layout layout)
{
    static const uint8_t contents[SMALL_BYTES] = {1, 2, 3};
    if (layout == LAYOUT_PARTS) {
        put_parts(key, 2, 2);
        return;
    }
    struct block_ref block;
    struct object_written written;
    struct object_put put = {.bucket_id = the.bucket.id,
                             .key = TEXT(key),
                             .bytes = SMALL_BYTES,
                             .tags = TAGS,
                             .inline_bytes = slice_of(contents, SMALL_BYTES)};
    if (layout == LAYOUT_BLOCKS)
        put = block_put(key, BLOCK_BYTES, &block);
    EXPECT_OK(meta_object_put(NULL, the.client, &put, &written));
    if (layout != LAYOUT_PACKED)
        return;
    struct pack_member member = {.key = put.key,
                                 .stamp = written.stamp,
                                 .bytes = SMALL_BYTES,
                                 .slot = {.crc = crc32c_update(0, put.inline_bytes)}};
    (void)block_put(key, SMALL_BYTES, &block);
    struct pack_commit pack = {
        .bucket_id = put.bucket_id, .block = block.id, .members = &member, .count = 1};
    EXPECT_OK(
        meta_block_stage(NULL, the.client, put.bucket_id, put.key, &LEASE, &block, &pack.intent));
    EXPECT_OK(cluster_propose(&the.cluster, COMMAND(PACK_COMMIT, .pack = pack)).err);
    EXPECT_OK(meta_intent_drop(NULL, the.client, put.bucket_id, put.key, pack.intent));
}

/* NULL: the key has no current version. */
static inline struct object *find(const char *key)
{
    struct object *object = NULL;
    enum err err = meta_object_find(NULL, the.client, the.bucket.id, TEXT(key), true, &object);
    assert_true(err == OK || err == ERR_NOT_FOUND);
    return object;
}

static inline bool exists(const char *key)
{
    AUTO(object) object = find(key);
    return object != NULL;
}

static inline struct extent_page *extents_of(const struct object *object)
{
    struct extent_page *page = NULL;
    EXPECT_OK(meta_object_extents(NULL, the.client, object, 0, 1024, &page));
    return page;
}

static inline void remove_key(const char *key)
{
    bool deleted = false;
    EXPECT_OK(meta_object_delete(NULL, the.client, the.bucket.id, TEXT(key),
                                 &(struct write_conditions){0}, &deleted));
}

/* The first steps of a rename between ranges. Returns the command for the remaining ones. */
static inline struct command_across lock_for_rename(const char *from, const char *to)
{
    AUTO(object) source = find(from);
    struct command_across across = {.request = {the.bucket.id, TEXT(from), TEXT(to), source->stamp,
                                                .source_access = rename_access_hash(
                                                    source->tags, source->acl, source->attributes)},
                                    .put = {the.bucket.id, .key = TEXT(to)}};
    across.intent = cluster_propose(&the.cluster, COMMAND(RENAME_BEGIN, .rename = across.request))
                        .written.stamp;
    EXPECT_OK(cluster_propose(&the.cluster, COMMAND(RENAME_LOCK, .across = across)).err);
    return across;
}

static inline struct bucket_usage usage(void)
{
    struct bucket_report report;
    EXPECT_OK(meta_bucket_usage_find(NULL, the.client, &the.bucket, &report));
    return report.usage;
}

/* After all keys were deleted: every block was freed, and no row of an object remains. */
static inline void expect_nothing_left(void)
{
    static const enum row_table tables[] = {TABLE_CURRENT,  TABLE_INLINE,   TABLE_PART,
                                            TABLE_MANIFEST, TABLE_REFERRER, TABLE_MANIFEST_REFERRER,
                                            TABLE_INTENT,   TABLE_PACK,     TABLE_PACK_QUEUE};
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
        assert_int_equal(total_rows(tables[i]), 0);
    assert_int_equal(total_rows(TABLE_FREE), the.blocks_written);
    assert_int_equal(usage().objects, 0);
    assert_int_equal(usage().object_bytes, 0);
}
