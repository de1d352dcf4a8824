/* The return to a recovery point; see site_points.h. It deletes nothing, and retains what it
 * replaces. */
#include "site_points.h"

#include "base/log.h"
#include "gateway/account.h"
#include "gateway/bucket_setting.h"
#include "runtime/fan_out.h"
#include "s3/acl.h"
#include "s3/lifecycle.h"
#include "site_removal.h"
#include "site_return.h"
#include "snapshot_status.h"

enum { KEYS_AT_ONCE = 64 };

enum err site_restore_request(struct site_run *run, uint64_t time_ms, uint64_t since_ms)
{
    struct point_settings before;
    if (time_ms == 0)
        return OK;
    TRY(meta_point_settings_find(run->io, run->meta, &before));
    TRY(site_check_point(run, &before, time_ms));
    if (before.restore_ms != time_ms && site_is_restoring(run, &before))
        TRY(site_require_restored(run));
    struct point_settings after = before;
    after.oldest_ms += after.oldest_ms == 0;
    after.restore_ms = time_ms;
    after.restore_role = since_ms;
    after.restore_stage = STAGE_FIRST_PASS;
    return meta_point_settings_replace(run->io, run->meta, before, after);
}

enum err site_require_restored(struct site_run *run)
{
    struct point_settings settings;
    TRY(meta_point_settings_find(run->io, run->meta, &settings));
    if (site_restore_stage(run, &settings) != STAGE_NONE || site_is_returning(run))
        return site_refuse(run, "this site is returning to a recovery point; wait for that to end");
    return OK;
}

enum err site_restore_holds_peer(struct site_run *run, bool *out_holds)
{
    struct point_settings settings;
    TRY(meta_point_settings_find(run->io, run->meta, &settings));
    *out_holds = site_is_returning(run) || site_restore_stage(run, &settings) != STAGE_NONE;
    return OK;
}

/* --- lifecycle rules --- */

static enum err disable_expirations(struct slice stored, struct bytes *out, uint32_t *out_count)
{
    AUTO(lifecycle) lifecycle = NULL;
    *out_count = 0;
    if (stored.bytes == 0)
        return OK;
    if (lifecycle_load(stored, &lifecycle) != S3_OK)
        return FAIL(ERR_CORRUPT, "malformed lifecycle rules");
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        struct lifecycle_rule *rule = &lifecycle->rules[i];
        bool deletes = rule->days != 0 || rule->date_ms != 0 || rule->noncurrent_days != 0 ||
                       rule->newer_noncurrent != 0 || rule->deleted_days != 0;
        *out_count += rule->enabled && deletes;
        rule->enabled &= !deletes;
    }
    lifecycle_store(lifecycle, out);
    return out->overflow ? FAIL(ERR_LIMIT, "the lifecycle rules are too long") : OK;
}

enum err site_count_expirations(struct io *io, struct site_run *run, const struct bucket *bucket,
                                uint32_t *out_count)
{
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) disabled = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(snapshot_config_find(io, run->meta, bucket->id, BUCKET_CONFIG_LIFECYCLE, &stored));
    return disable_expirations(bytes_slice(&stored), &disabled, out_count);
}

enum err site_disable_expirations(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) disabled = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    uint32_t count = 0;
    TRY(snapshot_config_find(io, run->meta, bucket->id, BUCKET_CONFIG_LIFECYCLE, &stored));
    TRY(disable_expirations(bytes_slice(&stored), &disabled, &count));
    if (count == 0)
        return OK;
    log_warn(
        "site: disabling lifecycle rules for the return to a recovery point bucket=%s rules=%u",
        bucket->name, count);
    return meta_bucket_config_replace(io, run->meta, bucket->id, BUCKET_CONFIG_LIFECYCLE,
                                      bytes_slice(&stored), bytes_slice(&disabled));
}

/* The mistake may have been a rule, also one that has yet to act, and this site retains nothing
 * that it deletes itself. */
enum err site_restore_prepare(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    struct point_settings settings;
    TRY(meta_point_settings_find(io, run->meta, &settings));
    bool stops_expiry = site_is_restoring(run, &settings) ||
                        (site_is_returning(run) && run->cuts.wanted.stops_expiry);
    return stops_expiry ? site_disable_expirations(io, run, bucket) : OK;
}

/* --- one page --- */

/* A date in the future comes from a clock that has been corrected, and would follow every point. */
static bool is_since(struct io *io, uint64_t time_ms, uint64_t point_ms)
{
    return time_ms >= point_ms && time_ms <= io_wall_ms(io) + REPLICATION_TOLERANCE_MS;
}

struct batch {
    const struct site_options *options;
    struct meta_client *meta;
    struct restore_cursor *cursor;
    const struct list_page *page;
    uint64_t end_ms; /* later ones are undo records */
    bool blocks_public_acls;
    bool is_last_key_done;
    enum err err;
};

static enum err restore_copy(struct io *io, const struct batch *batch,
                             const struct list_entry *entry)
{
    const struct bucket *bucket = &batch->cursor->bucket;
    bool drops_acl = false, is_lost = false;
    TRY(batch->options->find_lost(io, batch->options->context, bucket->name,
                                  &(struct object){.key = entry->key, .stamp = entry->stamp},
                                  &is_lost));
    if (is_lost) {
        log_warn("site: cannot restore a copy whose data is lost; see `shale admin unreadable` "
                 "bucket=%s",
                 bucket->name);
        return OK;
    }
    if (batch->blocks_public_acls && !entry->is_marker) {
        AUTO(object) object = NULL;
        struct version_ref ref = version_ref_of_stored(entry->stamp);
        struct acl acl;
        TRY(meta_version_find(io, batch->meta, bucket->id, entry->key, &ref, false, &object));
        TRY(acl_decode(object->acl, slice_of_text(bucket->owner), &acl));
        drops_acl = acl_is_public(&acl);
    }
    return meta_retained_restore(io, batch->meta, bucket->id, entry->key, entry->stamp, drops_acl);
}

/* Its removed versions, and then the first copy of its current one. */
static void restore_key(struct io *io, uint32_t first, void *context)
{
    struct batch *batch = context;
    const struct list_entry *entries = batch->page->entries;
    uint32_t count = batch->page->count;
    struct slice key = entries[first].key;
    if (first > 0 && slice_equal(entries[first - 1].key, key))
        return;
    for (uint32_t i = first; batch->err == OK && i < count && slice_equal(entries[i].key, key);
         i++) {
        struct retained_stamp stamp;
        if (!retained_stamp_decode(entries[i].stamp, &stamp) || stamp.time_ms > batch->end_ms ||
            !is_since(io, stamp.time_ms, batch->cursor->time_ms))
            continue;
        enum err err = restore_copy(io, batch, &entries[i]);
        batch->err = err != OK ? err : batch->err;
        if (!stamp.is_removed) {
            batch->is_last_key_done |= slice_equal(key, entries[count - 1].key);
            return;
        }
    }
}

static enum err restore_page(struct site_run *run, struct restore_cursor *cursor)
{
    struct io *io = run->io;
    AUTO_VALUE(bytes) block = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO(list_page) page = NULL;
    struct batch batch = {
        .options = &run->site->options, .meta = run->site->options.meta, .cursor = cursor};
    struct list_query query = {.bucket_id = cursor->bucket.id,
                               .after = key_bound_position(&cursor->after).key,
                               .after_stamp = cursor->after_stamp,
                               .max = META_LIST_MAX};
    TRY(snapshot_config_find(io, batch.meta, query.bucket_id, BUCKET_CONFIG_PUBLIC_ACCESS, &block));
    TRY(meta_preserved_list(io, batch.meta, &query, &page));
    batch.page = page;
    batch.end_ms = run->cuts.copies_end_ms;
    uint8_t of_account = 0;
    TRY(account_find_public_access(io, batch.meta, &cursor->bucket, &of_account));
    batch.blocks_public_acls = bucket_setting_blocks_public_acls(bytes_slice(&block), of_account);
    TRY(fan_out(io, page->count, KEYS_AT_ONCE, restore_key, &batch));
    TRY(batch.err);
    cursor->is_in_bucket = page->truncated;
    if (page->truncated) {
        const struct list_entry *last = &page->entries[page->count - 1];
        key_bound_set(&cursor->after, (struct key_position){.key = last->key});
        cursor->after_stamp = batch.is_last_key_done ? 0 : last->stamp;
    }
    return OK;
}

/* --- buckets --- */

struct comeback {
    uint64_t time_ms, created_ms_max;
};

static enum err return_if_removed(struct io *io, struct site_run *run, const struct bucket *bucket,
                                  void *context)
{
    const struct comeback *comeback = context;
    struct discarded_bucket discarded;
    TRY(site_discarded_find(io, run, bucket, &discarded));
    if (discarded.gap_count > 0 || !is_since(io, discarded.time_ms, comeback->time_ms) ||
        bucket->created_ms > comeback->created_ms_max)
        return OK;
    TRY(site_restore_prepare(io, run, bucket));
    return site_return_bucket(io, run, bucket, discarded.name);
}

/* Of several with one name, that of the point gets it. */
static enum err return_buckets(struct site_run *run, uint64_t time_ms)
{
    TRY(site_visit_all(run, return_if_removed, &(struct comeback){time_ms, time_ms}));
    return site_visit_all(run, return_if_removed, &(struct comeback){time_ms, UINT64_MAX});
}

static enum err enter_bucket(struct site_run *run, struct restore_cursor *cursor)
{
    struct discarded_bucket discarded;
    cursor->after.key_bytes = 0;
    TRY(site_discarded_find(run->io, run, &cursor->bucket, &discarded));
    cursor->is_in_bucket = discarded.time_ms == 0;
    return cursor->is_in_bucket ? site_restore_prepare(run->io, run, &cursor->bucket) : OK;
}

static enum err end_pass(struct site_run *run, const struct point_settings *settings,
                         struct restore_cursor *cursor)
{
    enum err err = cursor->err;
    struct point_settings after = *settings;
    *cursor = (struct restore_cursor){0};
    TRY(err);
    after.restore_ms = 0;
    after.restore_stage = STAGE_NONE;
    log_info("site: returned to a recovery point name=%s",
             point_name_of(settings->restore_ms).text);
    return meta_point_settings_replace(run->io, run->meta, *settings, after);
}

/* A bucket that fails does not hold up the others. Another pass follows. */
enum err site_restore_step(struct site_run *run, const struct point_settings *settings,
                           struct restore_cursor *cursor)
{
    enum err err = OK;
    if (!site_uses_cuts(run) || site_is_returning(run))
        return ERR_FENCED;
    if (cursor->time_ms != settings->restore_ms) {
        *cursor = (struct restore_cursor){.time_ms = settings->restore_ms};
        /* Settling would put back the links that it has read. */
        err = run->own.is_settled ? return_buckets(run, cursor->time_ms) : ERR_FENCED;
    } else if (cursor->is_in_bucket) {
        err = restore_page(run, cursor);
    } else {
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(run->io, run->meta, slice_of(NULL, 0),
                             slice_of_text(cursor->bucket.name), 1, &page));
        if (page->count == 0)
            return end_pass(run, settings, cursor);
        cursor->bucket = page->buckets[0];
        err = enter_bucket(run, cursor);
    }
    if (err != OK) {
        cursor->err = err;
        cursor->is_in_bucket = false;
    }
    return OK;
}
