/* See meta/catalog.h. */
#include "meta/catalog.h"

#include "backup_rows.h"
#include "base/log.h"
#include "client_core.h"
#include "meta/features.h"

enum { BATCH_BYTES = 64 << 10 }; /* an entry ends with the row that exceeds this */

/* --- reading a catalog --- */

struct row {
    struct slice key, value;
};

/* Take rows up to the next one with this prefix; false at the end. */
static bool next_row(struct slice *rows, const struct row_key *prefix, struct row *out_row)
{
    while (rows->bytes > 0 && meta_rows_next(rows, &out_row->key, &out_row->value) == OK) {
        if (slice_starts_with(out_row->key, row_key_slice(prefix)))
            return true;
    }
    return false;
}

bool meta_catalog_next_setting(struct slice *rows, enum setting_kind kind, uint64_t *out_id,
                               struct slice *out_value)
{
    struct row_key prefix = row_key_1(TABLE_SETTING, kind);
    struct row row;
    uint64_t numbers[2];
    if (!next_row(rows, &prefix, &row) ||
        row_key_read_numbers(row.key, TABLE_SETTING, 2, numbers) != OK)
        return false;
    *out_id = numbers[1];
    return bytes_row_decode(row.value, out_value) == OK;
}

bool meta_catalog_next_bucket(struct slice *rows, struct bucket *out_bucket)
{
    struct row_key prefix = row_key_table(TABLE_BUCKET_NAME);
    struct row row;
    struct bucket_row decoded;
    if (!next_row(rows, &prefix, &row) || bucket_row_decode(row.value, &decoded) != OK)
        return false;
    *out_bucket = decoded.bucket;
    return true;
}

uint32_t meta_catalog_level(const struct meta_catalog *catalog)
{
    struct slice rows = bytes_slice(&catalog->rows);
    struct slice value;
    uint64_t id = 0;
    bool is_set = meta_catalog_next_setting(&rows, SETTING_FEATURE_LEVEL, &id, &value);
    return is_set && value.bytes == 1 ? value.data[0] : FEATURE_LEVEL_4;
}

/* Like next_row, but skips the rows that `known` has too. Both are in key order. */
static bool next_new_row(struct slice *rows, struct slice *known, const struct row_key *prefix,
                         struct row *out_row)
{
    while (next_row(rows, prefix, out_row)) {
        struct row other;
        bool is_known = false;
        for (struct slice rest = *known;
             rest.bytes > 0 && meta_rows_next(&rest, &other.key, &other.value) == OK &&
             slice_compare(other.key, out_row->key) <= 0;
             *known = rest)
            is_known =
                slice_equal(other.key, out_row->key) && slice_equal(other.value, out_row->value);
        if (!is_known)
            return true;
    }
    return false;
}

/* --- merging --- */

struct merge {
    struct meta_client *client;
    const struct meta_catalog *lost;
    struct meta_catalog current;
    struct bytes batch;
    bool has_conflict;
};

static void merge_deinit(struct merge *merge)
{
    meta_catalog_deinit(&merge->current);
    bytes_deinit(&merge->batch);
}

static enum err merge_begin(struct io *io, struct merge *merge)
{
    merge->batch.max = CATALOG_MERGE_BYTES_MAX;
    TRY(client_require_level(io, merge->client, FEATURE_LEVEL_11));
    return meta_catalog_read(io, merge->client, 0, true, &merge->current);
}

static enum err commit_batch(struct io *io, struct merge *merge)
{
    if (merge->batch.overflow)
        return FAIL(ERR_CORRUPT, "a row of the catalog is too large");
    if (merge->batch.bytes == 0)
        return OK;
    struct command command = {
        .type = COMMAND_CATALOG_MERGE,
        .catalog = {.term = merge->lost->position.term, .rows = bytes_slice(&merge->batch)}};
    enum err err = client_command(io, merge->client, &command);
    bytes_clear(&merge->batch);
    merge->has_conflict |= err == ERR_MISMATCH;
    return err == ERR_MISMATCH ? OK : err;
}

static enum err add_new_rows(struct io *io, struct merge *merge, struct row_key prefix)
{
    struct slice rows = bytes_slice(&merge->lost->rows);
    struct slice known = bytes_slice(&merge->current.rows);
    for (struct row row; next_new_row(&rows, &known, &prefix, &row);) {
        rows_append(&merge->batch, row.key, row.value);
        if (merge->batch.bytes > BATCH_BYTES)
            TRY(commit_batch(io, merge));
    }
    return OK;
}

/* Drives and stranded blocks are kept only for the sake of a volume, so they follow the volumes. */
enum err meta_catalog_merge_layout(struct io *io, struct meta_client *client,
                                   const struct meta_catalog *catalog, bool *conflict)
{
    AUTO_VALUE(merge) merge = {.client = client, .lost = catalog};
    TRY(merge_begin(io, &merge));
    TRY(add_new_rows(io, &merge, row_key_1(TABLE_SETTING, SETTING_CLASS_NAMES)));
    TRY(add_new_rows(io, &merge, row_key_1(TABLE_SETTING, SETTING_PROFILE)));
    TRY(add_new_rows(io, &merge, row_key_table(TABLE_VOLUME)));
    TRY(add_new_rows(io, &merge, row_key_table(TABLE_DRIVE)));
    TRY(add_new_rows(io, &merge, row_key_table(TABLE_RANGE)));
    TRY(commit_batch(io, &merge));
    *conflict |= merge.has_conflict;
    return OK;
}

/* One entry, so that the bucket never exists without its configuration. */
static enum err merge_bucket(struct io *io, struct merge *merge, struct row name)
{
    struct bucket_row row;
    AUTO(list_page) page = NULL;
    TRY(bucket_row_decode(name.value, &row));
    struct list_query first = {.bucket_id = row.bucket.id, .max = 1};
    TRY(meta_version_list(io, merge->client, &first, &page));
    if (page->count == 0)
        return OK;
    rows_append(&merge->batch, name.key, name.value);
    struct row_key prefix = row_key_1(TABLE_BUCKET_CONFIG, row.bucket.id);
    struct slice rows = bytes_slice(&merge->lost->rows);
    for (struct row config; next_row(&rows, &prefix, &config);)
        rows_append(&merge->batch, config.key, config.value);
    TRY(commit_batch(io, merge));
    log_warn("catalog: merged a bucket; if the recovery had lost it, only root has access until "
             "its policy is replaced bucket=%s",
             row.bucket.name);
    return OK;
}

enum err meta_catalog_merge_buckets(struct io *io, struct meta_client *client,
                                    const struct meta_catalog *catalog)
{
    AUTO_VALUE(merge) merge = {.client = client, .lost = catalog};
    TRY(merge_begin(io, &merge));
    /* An older catalog may have brought a bucket back already. */
    TRY(add_new_rows(io, &merge, row_key_table(TABLE_BUCKET_CONFIG)));
    TRY(commit_batch(io, &merge));
    struct row_key names = row_key_table(TABLE_BUCKET_NAME);
    struct slice rows = bytes_slice(&catalog->rows);
    struct slice known = bytes_slice(&merge.current.rows);
    enum err result = OK;
    for (struct row name; next_new_row(&rows, &known, &names, &name);) {
        enum err err = merge_bucket(io, &merge, name);
        if (err == ERR_TIMEOUT)
            result = err;
        else
            TRY(err);
    }
    return result;
}
