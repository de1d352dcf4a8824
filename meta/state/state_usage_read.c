/* Reads of bucket usage, and the early check of a quota; see state_usage.h. */
#include "state_usage.h"

#include "meta/features.h"
#include "state_split.h"
#include "view.h"

enum err state_usage_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                          struct usage_row *out_row)
{
    struct row_key key = row_key_1(TABLE_BUCKET_USAGE, bucket_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    TRY(read_row(lane, state, &key, &value));
    return usage_row_decode(bytes_slice(&value), out_row);
}

static bool has_quota(const struct usage_row *row)
{
    return row->quota.bytes != 0 || row->quota.objects != 0;
}

enum err state_bucket_has_quota(struct lane *lane, struct state *state, uint64_t bucket_id,
                                bool *out_has_quota)
{
    struct usage_row row;
    enum err err =
        state_any_quota(state) ? state_usage_find(lane, state, bucket_id, &row) : ERR_NOT_FOUND;
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *out_has_quota = err == OK && has_quota(&row);
    return OK;
}

enum err state_usage_is_counted(struct lane *lane, struct state *state, bool *out_done)
{
    struct row_key key = row_key_table(TABLE_BUCKET_USAGE);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct count_row row = {.done = false};
    enum err err = read_row(lane, state, &key, &value);
    if (err == OK)
        err = count_row_decode(bytes_slice(&value), &row);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *out_done = row.done;
    return OK;
}

/* Why a bucket has no complete counters. ERR_NOT_FOUND: it is closed. */
static enum err find_uncounted_state(struct lane *lane, struct state *state, uint64_t bucket_id,
                                     enum bucket_usage_state *out_state)
{
    struct row_key key = row_key_1(TABLE_BUCKET, bucket_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct bucket_open_row bucket;
    TRY(read_row(lane, state, &key, &value));
    TRY(bucket_open_row_decode(bytes_slice(&value), &bucket));
    if (!bucket.open)
        return FAIL(ERR_NOT_FOUND, "bucket is closed");
    bool is_upgraded = false;
    TRY(state_has_feature(lane, state, FEATURE_USAGE, &is_upgraded));
    *out_state = is_upgraded ? BUCKET_USAGE_COUNTING : BUCKET_USAGE_UPGRADE_PENDING;
    return OK;
}

enum err state_bucket_usage_find(struct lane *lane, struct state *state,
                                 const struct bucket *bucket, struct bucket_report *out_report)
{
    struct bucket_report report = {.state = BUCKET_USAGE_READY};
    struct usage_row row;
    enum err err = state_usage_find(lane, state, bucket->id, &row);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (err == OK && !row.counting) {
        report.usage = row.usage;
        report.quota = row.quota;
    } else {
        TRY(find_uncounted_state(lane, state, bucket->id, &report.state));
    }
    static_assert(sizeof report.name == sizeof bucket->name);
    memcpy(report.name, bucket->name, sizeof report.name);
    *out_report = report;
    return OK;
}

/* --- the early check --- */

static enum usage_effect removal_in(const struct view *view, uint64_t bucket_id)
{
    return usage_effect_in(&state_bounds(view->state)->range, bucket_id, USAGE_REMOVE);
}

static enum err remove_replaced_part(struct view *view, const struct quota_request *request,
                                     struct bucket_usage *usage)
{
    struct slice value;
    struct part_row part;
    TRY(view_read(view, row_key_part(request->upload_id, request->part_number), &value));
    if (value.bytes == 0)
        return OK;
    TRY(part_row_decode(value, &part));
    /* The upload may have ended, in which case its parts no longer count. */
    if (part.part.bytes <= usage->upload_bytes ||
        removal_in(view, request->bucket_id) == USAGE_REMOVE_WRAPPING)
        usage->upload_bytes -= part.part.bytes;
    return OK;
}

/* Unless versioning is enabled, a write replaces the key's null version (version_make_way). */
static enum err remove_replaced_version(struct view *view, const struct quota_request *request,
                                        struct bucket_usage *usage)
{
    uint64_t bucket_id = request->bucket_id;
    struct slice value;
    struct slice versioning = {0};
    TRY(view_read(view, row_key_bucket_config(bucket_id, BUCKET_CONFIG_VERSIONING), &value));
    if (value.bytes > 0)
        TRY(bytes_row_decode(value, &versioning));
    if (versioning.bytes == 1 && versioning.data[0] == VERSIONING_ENABLED)
        return OK;

    struct row_key key = row_key_current(bucket_id, request->key);
    TRY(view_read(view, row_key_null(bucket_id, request->key), &value));
    if (value.bytes > 0) {
        uint64_t stamp = 0;
        TRY(number_row_decode(value, &stamp));
        key = row_key_history(bucket_id, request->key, stamp);
    }
    TRY(view_read(view, key, &value));
    if (value.bytes == 0)
        return OK;
    struct version_row version;
    TRY(version_row_decode_head(value, &version));
    if (!version.has_id)
        usage_apply_version(usage, (enum row_table)key.data[0], removal_in(view, bucket_id),
                            &version);
    return OK;
}

static struct bucket_usage usage_with(struct bucket_usage usage,
                                      const struct quota_request *request)
{
    if (request->upload_id != 0) {
        usage.upload_bytes += request->bytes;
    } else {
        usage.objects++;
        usage.object_bytes += request->bytes;
    }
    return usage;
}

static enum err judge_growth(struct state *state, uint64_t bucket_id, const struct usage_row *row,
                             const struct bucket_usage *after, struct bucket_quota *out_growth)
{
    if (key_range_covers_scope(&state_bounds(state)->range, bucket_id))
        return quota_refuses(&row->quota, &row->usage, after) ? ERR_QUOTA : OK;
    *out_growth = usage_growth(&row->quota, &row->usage, after);
    return quota_covers(&row->share.allowance, out_growth) ? OK : ERR_LIMIT;
}

/* The rows are read at one point in time. Otherwise a concurrent write to the same key could make
 * an overwrite look like growth. */
static enum err check_replacement(struct lane *lane, struct state *state,
                                  const struct quota_request *request,
                                  struct bucket_quota *out_growth)
{
    AUTO_VALUE(view) view = view_open(lane, state);
    struct slice value;
    struct usage_row row;
    TRY(view_read(&view, row_key_1(TABLE_BUCKET_USAGE, request->bucket_id), &value));
    if (value.bytes == 0)
        return OK;
    TRY(usage_row_decode(value, &row));
    struct bucket_usage after = row.usage;
    TRY(request->upload_id != 0 ? remove_replaced_part(&view, request, &after)
                                : remove_replaced_version(&view, request, &after));
    after = usage_with(after, request);
    return judge_growth(state, request->bucket_id, &row, &after, out_growth);
}

enum err state_quota_check(struct lane *lane, struct state *state,
                           const struct quota_request *request, struct bucket_quota *out_growth)
{
    struct usage_row row;
    enum err err = state_usage_find(lane, state, request->bucket_id, &row);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct bucket_usage after = usage_with(row.usage, request);
    if (judge_growth(state, request->bucket_id, &row, &after, out_growth) == OK)
        return OK; /* it fits even if it replaces nothing */
    return lane == NULL ? ERR_WOULD_BLOCK : check_replacement(lane, state, request, out_growth);
}
