/* The usage rows of a split cluster: allowances, freezes and splits; see state_usage.h. */
#include "state_usage.h"

#include "apply.h"

#include <inttypes.h>

/* --- writes --- */

/* The counters of a share wrap, so only the difference has a sign. */
static uint64_t growth_of(uint64_t before, uint64_t after)
{
    return (int64_t)(after - before) > 0 ? after - before : 0;
}

struct bucket_quota usage_growth(const struct bucket_quota *quota,
                                 const struct bucket_usage *before,
                                 const struct bucket_usage *after)
{
    uint64_t bytes = growth_of(bucket_usage_total_bytes(before), bucket_usage_total_bytes(after));
    uint64_t objects =
        growth_of(bucket_usage_total_objects(before), bucket_usage_total_objects(after));
    return (struct bucket_quota){.bytes = quota->bytes != 0 ? bytes : 0,
                                 .objects = quota->objects != 0 ? objects : 0};
}

enum err usage_spend_allowance(struct change_usage *pending, struct result *result)
{
    struct bucket_quota *allowance = &pending->row.share.allowance;
    struct bucket_quota growth =
        usage_growth(&pending->row.quota, &pending->before, &pending->row.usage);
    if (!quota_covers(allowance, &growth)) { /* I100 */
        result->kind = RESULT_NO_ALLOWANCE;
        result->blocked = (struct blocked_write){.bucket_id = pending->bucket_id, .growth = growth};
        return FAIL(ERR_BUSY, "allowance is spent bucket=%" PRIu64, pending->bucket_id);
    }
    allowance->bytes -= growth.bytes;
    allowance->objects -= growth.objects;
    return OK;
}

/* A frozen range has no versions, so any change of their number adds one. */
enum err usage_check_frozen(const struct change_usage *pending, struct result *result)
{
    const struct bucket_usage *before = &pending->before;
    const struct bucket_usage *after = &pending->row.usage;
    if (!pending->row.share.is_frozen ||
        (bucket_usage_total_objects(before) == bucket_usage_total_objects(after) &&
         before->delete_markers == after->delete_markers))
        return OK;
    result->kind = RESULT_FROZEN;
    result->blocked = (struct blocked_write){.bucket_id = pending->bucket_id};
    return FAIL(ERR_BUSY, "bucket is being deleted bucket=%" PRIu64, pending->bucket_id);
}

/* --- commands --- */

static void enter_round(struct usage_row *row, uint64_t round)
{
    if (row->share.round != round)
        row->share = (struct usage_share){.round = round, .is_frozen = row->share.is_frozen};
}

enum err usage_begin_round(struct change *change, uint64_t bucket_id, uint64_t round)
{
    struct usage_row row;
    if (usage_read(change, bucket_id, &row) != OK)
        return change->broken; /* it is closed */
    enter_round(&row, round);
    usage_write(change, bucket_id, &row);
    return OK;
}

enum err usage_install(struct change *change, const struct bucket_install *install)
{
    struct usage_row row = {.counting = false};
    enum err err = usage_read(change, install->bucket_id, &row);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    enter_round(&row, install->round);
    row.quota = install->quota;
    row.share.is_frozen &= install->is_deleting;
    usage_write(change, install->bucket_id, &row);
    return OK;
}

enum err usage_set_frozen(struct change *change, uint64_t bucket_id, bool is_frozen)
{
    struct usage_row row;
    TRY(usage_read(change, bucket_id, &row));
    if (is_frozen)
        TRY(usage_check_not_recounting(change, bucket_id));
    row.share.is_frozen = is_frozen;
    usage_write(change, bucket_id, &row);
    return OK;
}

/* ERR_STALE: the range is in another round, or has had its grant. ERR_NOT_FOUND. */
static enum err apply_quota_grant(struct change *change, const struct quota_grant *grant)
{
    struct usage_row row;
    TRY(usage_read(change, grant->bucket_id, &row));
    if (grant->round == 0 || row.share.round != grant->round || row.share.is_granted)
        return FAIL(ERR_STALE, "the quota round is over");
    row.share.is_granted = true;
    row.share.allowance = grant->allowance;
    usage_write(change, grant->bucket_id, &row);
    return OK;
}

/* --- splits --- */

enum err usage_check_counted(struct change *change)
{
    struct row_key key = row_key_table(TABLE_BUCKET_USAGE);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct count_row count = {.done = false};
    enum err err = CHANGE_READ(change, &key, count_row, &value, &count);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    return count.done ? OK : FAIL(ERR_BUSY, "the buckets have not been counted yet");
}

/* A split at an empty key divides no bucket: the child takes over the row as it is. */
enum err usage_split_child(struct change *change, struct key_position at)
{
    struct usage_row row;
    if (at.key.bytes == 0 || usage_read(change, at.bucket_id, &row) != OK)
        return change->broken;
    row.usage = (struct bucket_usage){0};
    row.share.allowance = (struct bucket_quota){0};
    usage_write(change, at.bucket_id, &row);
    return OK;
}

DEFINE_APPLY(QUOTA_GRANT, apply_quota_grant(change, &command->grant))
