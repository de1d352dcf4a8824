/* Merging catalogs into the root; see meta/catalog.h. */
#include "meta/catalog.h"

#include "backup_rows.h"
#include "base/array.h"
#include "base/log.h"
#include "base/mem.h"
#include "catalog_rows.h"
#include "install_calls.h"
#include "meta/features.h"
#include "query_cluster.h"
#include "state_catalog.h"
#include "state_recovery.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct merge {
    const struct meta_catalog *lost;
    struct meta_catalog current;
    struct row_batch batch;
    uint64_t *bucket_ids; /* sorted; see list_buckets */
    size_t bucket_count;
};

static struct merge merge_of(struct meta_client *client, const struct meta_catalog *lost,
                             enum command_type type)
{
    return (struct merge){
        .lost = lost,
        .batch = {
            .client = client, .group = META_ROOT_GROUP, .type = type, .position = lost->position}};
}

static void merge_deinit(struct merge *merge)
{
    meta_catalog_deinit(&merge->current);
    row_batch_deinit(&merge->batch);
    mem_free(merge->bucket_ids);
}

static struct catalog_diff compare(const struct merge *merge, struct row_key prefix)
{
    return catalog_diff_of(&merge->current, merge->lost, prefix);
}

/* --- the layout --- */

static enum err add_new_rows(struct io *io, struct merge *merge, struct row_key prefix)
{
    for (struct catalog_diff diff = compare(merge, prefix); catalog_diff_next(&diff);) {
        if (diff.their_value.bytes > 0 && !catalog_is_access(diff.key))
            TRY(row_batch_add(io, &merge->batch, diff.key, diff.their_value));
    }
    return OK;
}

/* Drives and stranded blocks are kept only for the sake of a volume, so they follow the volumes. */
enum err meta_catalog_merge_layout(struct io *io, struct meta_client *client,
                                   const struct meta_catalog *catalog, bool *conflict)
{
    AUTO_VALUE(merge) merge = merge_of(client, catalog, COMMAND_CATALOG_MERGE);
    TRY(meta_catalog_read(io, client, 0, true, &merge.current));
    TRY(add_new_rows(io, &merge, row_key_1(TABLE_SETTING, SETTING_CLASS_NAMES)));
    TRY(add_new_rows(io, &merge, row_key_1(TABLE_SETTING, SETTING_PROFILE)));
    TRY(add_new_rows(io, &merge, row_key_table(TABLE_VOLUME)));
    TRY(add_new_rows(io, &merge, row_key_table(TABLE_DRIVE)));
    TRY(add_new_rows(io, &merge, row_key_table(TABLE_RANGE)));
    TRY(row_batch_finish(io, &merge.batch));
    *conflict |= merge.batch.has_conflict;
    return OK;
}

/* --- buckets --- */

static int compare_ids(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

/* The buckets of a catalog that are not being created or deleted. */
static enum err list_buckets(struct merge *merge, const struct meta_catalog *catalog)
{
    enum { GROWTH = 1024 };
    struct row_key prefix = row_key_table(TABLE_BUCKET_NAME);
    struct slice rows = bytes_slice(&catalog->rows);
    for (struct catalog_row name; catalog_next_row(&rows, &prefix, &name);) {
        struct bucket_row row;
        TRY(bucket_row_decode(name.value, &row));
        if (merge->bucket_count % GROWTH == 0)
            ARRAY_RESIZE(merge->bucket_ids, merge->bucket_count + GROWTH);
        if (row.state == BUCKET_LIVE)
            merge->bucket_ids[merge->bucket_count++] = row.bucket.id;
    }
    if (merge->bucket_count > 0)
        qsort(merge->bucket_ids, merge->bucket_count, sizeof(uint64_t), compare_ids);
    return OK;
}

static bool is_listed(const struct merge *merge, uint64_t id)
{
    return merge->bucket_count > 0 &&
           bsearch(&id, merge->bucket_ids, merge->bucket_count, sizeof id, compare_ids) != NULL;
}

/* Of a key of TABLE_BUCKET or TABLE_BUCKET_CONFIG. */
static uint64_t bucket_id_of(struct slice key)
{
    struct decoder in = decoder_of(slice_skip(key, 1));
    return decode_key_u64(&in);
}

static bool has_snapshots(const struct meta_catalog *catalog, uint64_t bucket_id)
{
    AUTO(snapshot_list) list = NULL;
    struct row_key key = row_key_bucket_config(bucket_id, BUCKET_CONFIG_SNAPSHOTS);
    struct slice rows = bytes_slice(&catalog->rows);
    struct catalog_row row;
    struct slice value;
    return catalog_next_row(&rows, &key, &row) && bytes_row_decode(row.value, &value) == OK &&
           snapshot_list_decode(value, &list) == OK && list->count > 0;
}

/* One entry, so that the bucket never exists without versioning and object lock. */
static enum err merge_bucket(struct io *io, struct merge *merge, const struct bucket_row *row)
{
    AUTO(list_page) page = NULL;
    struct list_query first = {.bucket_id = row->bucket.id, .max = 1};
    TRY(meta_version_list(io, merge->batch.client, &first, &page));
    if (page->count == 0 && !has_snapshots(merge->lost, row->bucket.id))
        return OK;
    struct row_key name = row_key_bytes(TABLE_BUCKET_NAME, slice_of_text(row->bucket.name));
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    bucket_row_encode(&value, row);
    row_batch_append(&merge->batch, row_key_slice(&name), bytes_slice(&value));
    struct row_key prefix = row_key_1(TABLE_BUCKET_CONFIG, row->bucket.id);
    struct slice rows = bytes_slice(&merge->lost->rows);
    for (struct catalog_row config; catalog_next_row(&rows, &prefix, &config);) {
        if (!catalog_is_access(config.key))
            row_batch_append(&merge->batch, config.key, config.value);
    }
    TRY(row_batch_propose(io, &merge->batch));
    log_warn("catalog: merged a bucket; if the recovery had lost it, only root has access until "
             "its policy is replaced bucket=%s",
             row->bucket.name);
    return OK;
}

enum err meta_catalog_merge_buckets(struct io *io, struct meta_client *client,
                                    const struct meta_catalog *catalog)
{
    AUTO_VALUE(merge) merge = merge_of(client, catalog, COMMAND_CATALOG_MERGE);
    TRY(meta_catalog_read(io, client, 0, true, &merge.current));
    /* An older catalog may have brought a bucket back already. */
    TRY(add_new_rows(io, &merge, row_key_table(TABLE_BUCKET_CONFIG)));
    TRY(row_batch_finish(io, &merge.batch));
    enum err result = OK;
    struct catalog_diff diff = compare(&merge, row_key_table(TABLE_BUCKET_NAME));
    while (catalog_diff_next(&diff)) {
        struct bucket_row row;
        if (diff.their_value.bytes == 0)
            continue;
        TRY(bucket_row_decode(diff.their_value, &row));
        enum err err = merge_bucket(io, &merge, &row);
        if (err == ERR_TIMEOUT)
            result = err;
        else
            TRY(err);
    }
    return result;
}

enum err meta_catalog_merge_unnamed(struct io *io, struct meta_client *client,
                                    const struct meta_catalog *catalog)
{
    AUTO_VALUE(merge) merge = merge_of(client, catalog, COMMAND_CATALOG_MERGE);
    TRY(meta_catalog_read(io, client, 0, true, &merge.current));
    TRY(list_buckets(&merge, &merge.current));
    struct row_key prefix = row_key_table(TABLE_BUCKET);
    struct slice rows = bytes_slice(&catalog->rows);
    for (struct catalog_row opened; catalog_next_row(&rows, &prefix, &opened);) {
        struct bucket_open_row state;
        struct bucket_row row = {.state = BUCKET_LIVE,
                                 .bucket = {.id = bucket_id_of(opened.key),
                                            .created_ms = io_wall_ms(io),
                                            .group = META_ROOT_GROUP}};
        TRY(bucket_open_row_decode(opened.value, &state));
        (void)snprintf(row.bucket.name, sizeof row.bucket.name, "recovered-bucket-%" PRIu64,
                       row.bucket.id);
        if (state.open && !is_listed(&merge, row.bucket.id))
            TRY(merge_bucket(io, &merge, &row));
    }
    return OK;
}

/* --- access --- */

/* A bucket that the lost history had deleted is back, and must not be as open as it once was. The
 * ids of buckets that were created after the recovery belong to a later epoch. */
static enum err close_deleted_buckets(struct io *io, struct merge *merge)
{
    AUTO_VALUE(bytes) policy = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key prefix = row_key_table(TABLE_BUCKET_NAME);
    struct slice rows = bytes_slice(&merge->current.rows);
    bytes_row_encode(&policy, SLICE_LITERAL(ROOT_ONLY_POLICY));
    for (struct catalog_row name; catalog_next_row(&rows, &prefix, &name);) {
        struct bucket_row row;
        TRY(bucket_row_decode(name.value, &row));
        if (is_listed(merge, row.bucket.id) ||
            row.bucket.id >> EPOCH_ID_BITS > merge->lost->position.term >> META_EPOCH_TERM_BITS)
            continue;
        struct row_key key = row_key_bucket_config(row.bucket.id, BUCKET_CONFIG_POLICY);
        TRY(row_batch_add(io, &merge->batch, row_key_slice(&key), bytes_slice(&policy)));
        log_warn("catalog: the recovery has undone the deletion of a bucket; only root has access "
                 "until its policy is replaced bucket=%s",
                 row.bucket.name);
    }
    return OK;
}

/* ERR_NOT_FOUND: the user of this row of an access key is gone. */
static enum err check_owner(struct io *io, struct merge *merge, struct slice row,
                            meta_user_check_fn *check_user)
{
    struct slice record;
    struct slice user;
    uint64_t user_id = 0;
    TRY(bytes_row_decode(row, &record));
    TRY(client_key_owner(record, &user, &user_id));
    return check_user(io, merge->batch.client, user, user_id, &(bool){false});
}

/* Removing a user marks only the keys that the root knows, so the others are judged here. */
static enum err add_access_keys(struct io *io, struct merge *merge, meta_user_check_fn *check_user)
{
    TRY(row_batch_finish(io, &merge->batch)); /* their users */
    struct catalog_diff diff = compare(merge, row_key_access(ACCESS_KEY, slice_of(NULL, 0)));
    while (catalog_diff_next(&diff)) {
        struct slice row = diff.their_value;
        enum err err = row.bytes > 0 ? check_owner(io, merge, row, check_user) : OK;
        if (err != ERR_NOT_FOUND)
            TRY(err);
        TRY(row_batch_add(io, &merge->batch, diff.key, err == OK ? row : slice_of(NULL, 0)));
    }
    return OK;
}

static enum err merge_access(struct io *io, struct merge *merge, meta_user_check_fn *check_user)
{
    /* From here on, no older catalog changes a row that the comparison finds equal. */
    TRY(row_batch_propose(io, &merge->batch));
    TRY(meta_catalog_read(io, merge->batch.client, 0, true, &merge->current));
    TRY(list_buckets(merge, merge->lost));
    struct catalog_diff diff = compare(merge, row_key_table(TABLE_ACCESS));
    while (catalog_diff_next(&diff)) {
        if (diff.key.bytes < 2 || diff.key.data[1] != ACCESS_KEY)
            TRY(row_batch_add(io, &merge->batch, diff.key, diff.their_value));
    }
    TRY(add_access_keys(io, merge, check_user));
    for (diff = compare(merge, row_key_table(TABLE_BUCKET_CONFIG)); catalog_diff_next(&diff);) {
        if (is_listed(merge, bucket_id_of(diff.key)))
            TRY(row_batch_add(io, &merge->batch, diff.key, diff.their_value));
    }
    TRY(close_deleted_buckets(io, merge));
    return row_batch_finish(io, &merge->batch);
}

enum err meta_catalog_merge_access(struct io *io, struct meta_client *client,
                                   const struct meta_catalog *catalog,
                                   meta_user_check_fn *check_user)
{
    if (!level_has(meta_catalog_level(catalog), FEATURE_CATALOG_MERGE))
        return OK;
    AUTO_VALUE(merge) merge = merge_of(client, catalog, COMMAND_ACCESS_MERGE);
    enum err err = merge_access(io, &merge, check_user);
    return err == ERR_STALE ? OK : err;
}

/* --- the catalogs of the other ranges --- */

struct range_visit {
    meta_catalog_visit_fn *visit;
    void *context;
    bool has_skipped;
};

static enum err visit_range(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *context)
{
    const struct range_visit *sweep = context;
    struct catalog_query query = {.always = true};
    if (range->group == META_ROOT_GROUP)
        return OK;
    TRY(client_query_at(io, client, range->group, &catalog_query, &query));
    AUTO_VALUE(meta_catalog) catalog = query.catalog;
    return sweep->visit(io, range->group, &catalog, sweep->context);
}

static void skip_range(const struct key_range *range, void *context)
{
    (void)range;
    ((struct range_visit *)context)->has_skipped = true;
}

enum err meta_catalog_visit_ranges(struct io *io, struct meta_client *client,
                                   meta_catalog_visit_fn *visit, void *context, bool *out_skipped)
{
    struct range_visit sweep = {.visit = visit, .context = context};
    TRY(client_sweep_available(io, client, KEY_POSITION_FIRST, KEY_POSITION_END, visit_range,
                               skip_range, &sweep));
    *out_skipped = sweep.has_skipped;
    return OK;
}
