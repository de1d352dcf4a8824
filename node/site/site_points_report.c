/* What an operator sees and sets of the recovery points; see site_points.h and site.h. */
#include "site_points.h"

#include "base/duration.h"
#include "base/mem.h"
#include "meta/bucket_snapshots.h"
#include "meta/quota.h"
#include "s3/date.h"
#include "site_control.h"
#include "site_cuts.h"
#include "site_removal.h"
#include "site_return.h"

enum err site_held_by_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                             struct retained_usage *usage)
{
    struct meta_client *meta = run->site->options.meta;
    struct discarded_bucket discarded;
    struct bucket_report report;
    TRY(meta_retained_usage(io, meta, bucket->id, usage));
    if (!bucket_is_hidden(bucket))
        return OK;
    TRY(site_discarded_find(io, run, bucket, &discarded));
    TRY(meta_bucket_usage_find(io, meta, bucket, &report));
    struct retained_usage own = {.oldest_ms = discarded.time_ms,
                                 .total = {.bytes = bucket_usage_total_bytes(&report.usage),
                                           .objects = bucket_usage_total_objects(&report.usage)}};
    if (usage->period_ms != 0 && discarded.time_ms >= usage->from_ms) {
        uint64_t period = (discarded.time_ms - usage->from_ms) / usage->period_ms;
        own.periods[period < RETAINED_PERIODS ? period : RETAINED_PERIODS - 1] = own.total;
    }
    retained_usage_add(usage, &own);
    return OK;
}

enum err site_check_point(struct site_run *run, const struct point_settings *settings,
                          uint64_t time_ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    if (settings->oldest_ms == 0 && run->own.role != SITE_STANDBY)
        return site_refuse(run, "this site has no recovery points; run the command on the standby");
    s3_date_format_extended(time_ms > run->own.now_ms ? run->own.now_ms : settings->oldest_ms,
                            text);
    if (time_ms > run->own.now_ms)
        return site_refuse(run, "the time is in the future; this site's clock shows %s", text);
    if (time_ms < settings->oldest_ms)
        return site_refuse(run, "the oldest recovery point is %s; name a later time", text);
    return OK;
}

static json_t *describe_settings(const struct site_run *run, const struct point_settings *settings)
{
    json_t *json = json_pack(
        "{s:o, s:o, s:o}", "oldest",
        site_exact_time_json(settings->oldest_ms > 1 ? settings->oldest_ms : 0), "shortened",
        site_exact_time_json(settings->shortened_ms), "restoring",
        site_exact_time_json(site_is_restoring(run, settings) ? settings->restore_ms : 0));
    site_set_number(json, "keep_seconds", points_keep_ms(settings) / 1000);
    site_set_number(json, "held_bytes", settings->held_bytes);
    return json;
}

enum err site_points_status(struct site_run *run, json_t *status)
{
    struct point_settings settings;
    TRY(meta_point_settings_find(run->io, run->meta, &settings));
    bool has_cuts = run->own.role != SITE_NONE || run->cuts.records;
    if (settings.oldest_ms != 0 || has_cuts)
        site_set(status, "recovery_points", describe_settings(run, &settings));
    if (has_cuts)
        TRY(site_cuts_status(run, json_object_get(status, "recovery_points")));
    if (site_restore_stage(run, &settings) != STAGE_NONE)
        site_problem(run, "the return to a recovery point is not complete; if that lasts, see "
                          "`shale admin tasks` on the leader");
    const struct site_options *options = &run->site->options;
    if (settings.held_bytes > 0 && options->lacks_space(run->io, options->context))
        site_problem(run,
                     "this site is almost full, and its recovery points hold their space for %s; "
                     "add drives, or check `shale admin site points` for unwanted changes before "
                     "you shorten `shale admin site keep` and run `shale admin replication skip`",
                     duration_format(points_keep_ms(&settings) / 1000).text);
    return OK;
}

/* --- GET /site/points --- */

struct survey {
    uint64_t since_ms;
    const struct recovery_point *since; /* the point of that time, or NULL */

    struct retained_usage usage;
    json_t *buckets;
};

static enum err count_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                             void *usage)
{
    return site_held_by_bucket(io, run, bucket, usage);
}

static enum err describe_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                                void *context)
{
    struct survey *survey = context;
    struct retained_usage usage = {.from_ms = survey->usage.from_ms,
                                   .period_ms = survey->usage.period_ms};
    struct discarded_bucket discarded;
    uint64_t changes = 0;
    uint32_t expirations = 0;
    TRY(site_held_by_bucket(io, run, bucket, &usage));
    TRY(site_discarded_find(io, run, bucket, &discarded));
    retained_usage_add(&survey->usage, &usage);
    for (unsigned i = 0; i < RETAINED_PERIODS; i++)
        changes += usage.periods[i].objects;
    TRY(site_count_expirations(io, run, bucket, &expirations));
    if (survey->since != NULL) { /* generations only resemble times */
        struct undo_request request = {
            .bucket_id = bucket->id, .from = survey->since->generation, .to = SITE_GENERATION_MAX};
        struct undo_count count;
        if (!usage.has_skipped &&
            meta_undo_count(io, run->site->options.meta, &request, SITE_COUNT_MAX, &count) == OK)
            changes = count.versions;
    }
    if (discarded.time_ms != 0 ? discarded.time_ms < (survey->since != NULL ? survey->since->time_ms
                                                                            : survey->since_ms)
                               : changes + expirations == 0)
        return OK;
    json_t *item = json_pack("{s:s, s:s?, s:o}", "name", bucket->name, "former_name",
                             discarded.time_ms != 0 ? discarded.name : NULL, "removed",
                             site_exact_time_json(discarded.time_ms));
    site_set_number(item, "changes", changes);
    if (survey->since != NULL)
        site_set(item, "in_point",
                 json_boolean(point_has_bucket(survey->since, bucket->id, &discarded)));
    site_set_number(item, "held_bytes", usage.total.bytes);
    site_set_number(item, "expiration_rules", expirations);
    (void)json_array_append_new(survey->buckets, item); /* only memory can fail */
    return OK;
}

static json_t *describe_periods(const struct retained_usage *usage)
{
    json_t *periods = json_array();
    for (unsigned i = 0; i < RETAINED_PERIODS; i++) {
        if (usage->periods[i].objects == 0)
            continue;
        json_t *period =
            json_pack("{s:o}", "from", site_exact_time_json(usage->from_ms + i * usage->period_ms));
        site_set_number(period, "changes", usage->periods[i].objects);
        site_set_number(period, "bytes", usage->periods[i].bytes);
        (void)json_array_append_new(periods, period); /* only memory can fail */
    }
    return periods;
}

static enum err list_points(struct site_run *run, const void *argument)
{
    const struct site_query *query = argument;
    struct point_settings settings;
    struct retained_usage all = {0};
    uint64_t now_ms = run->own.now_ms;
    TRY(meta_point_settings_find(run->io, run->meta, &settings));
    bool has_cuts = run->cuts.records || run->own.role == SITE_STANDBY;
    if (!has_cuts)
        TRY(site_check_point(run, &settings, query->since_ms != 0 ? query->since_ms : now_ms));
    TRY(site_visit_all(run, count_bucket, &all));
    uint64_t from_ms = all.oldest_ms > query->since_ms ? all.oldest_ms : query->since_ms;
    uint64_t minutes = (now_ms > from_ms ? now_ms - from_ms : 0) / RETAINED_COUNT_MS;
    json_auto_t *buckets = json_array();
    AUTO_VALUE(point_list) points = {0};
    TRY(meta_point_list(run->io, run->meta, &points));
    struct survey survey = {
        .since = point_list_at(&points, query->since_ms),
        .since_ms = query->since_ms,
        .usage = {.from_ms = from_ms - from_ms % RETAINED_COUNT_MS,
                  .period_ms = (minutes / RETAINED_PERIODS + 1) * RETAINED_COUNT_MS},
        .buckets = buckets};
    TRY(site_visit_all(run, describe_bucket, &survey));
    settings.held_bytes = survey.usage.total.bytes;
    (void)json_object_update_new(query->response, describe_settings(run, &settings));
    site_set(query->response, "since", site_exact_time_json(query->since_ms));
    site_set(query->response, "complete", json_boolean(!survey.usage.has_skipped));
    site_set(query->response, "periods", describe_periods(&survey.usage));
    site_set(query->response, "buckets", json_incref(buckets));
    return has_cuts ? site_cuts_list(run, query->since_ms, query->response) : OK;
}

enum err site_list_points(struct io *io, struct site *site, const struct site_query *query,
                          char **out_cause)
{
    TRY(site_await_first_point(io, site));
    return site_command(io, site, list_points, query, out_cause);
}

/* --- GET /site/changes --- */

/* An undo record has the time of the last point before it. 0: no point reads it. */
static uint64_t time_of_copy(const struct site_run *run, const struct point_list *points,
                             struct retained_stamp stamp)
{
    if (!run->cuts.records || stamp.time_ms <= run->cuts.copies_end_ms)
        return stamp.time_ms <= SITE_GENERATION_MAX ? stamp.time_ms : 0;
    for (uint32_t i = points->count; stamp.time_ms <= SITE_GENERATION_MAX && i-- > 0;) {
        if (points->of[i].generation < stamp.time_ms && !points->of[i].is_cancelled)
            return points->of[i].time_ms;
    }
    return 0;
}

/* The stamp of a version's record has its generation only roughly, so the range is asked which
 * point reads it. *out_ms is 0 if none does. */
static enum err find_reader(struct site_run *run, const struct point_list *points,
                            const struct list_entry *entry, struct point_version *version,
                            uint64_t *out_ms)
{
    struct meta_client *meta = run->site->options.meta;
    struct version_ref ref = version_ref_of_stored(entry->stamp);
    struct retained_stamp stamp;
    AUTO(object) object = NULL;
    (void)retained_stamp_decode(entry->stamp, &stamp); /* the caller has checked it */
    *out_ms = 0;
    enum err err =
        meta_version_find(run->io, meta, version->bucket_id, entry->key, &ref, false, &object);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    version->stamp = object_source_stamp(object);
    for (uint32_t i = points->count; *out_ms == 0 && i-- > 0;) {
        uint64_t generation = points->of[i].generation, record = 0;
        version->snapshot = point_generation(generation + 1);
        if (generation < stamp.time_ms && !points->of[i].is_cancelled)
            TRY(meta_undo_find(run->io, meta, version, &record));
        if (record == entry->stamp)
            *out_ms = points->of[i].time_ms;
        if (generation + UNDO_STAMP_SPREAD <= stamp.time_ms)
            break;
    }
    return OK;
}

/* `id` is 0 unless the alias reads it as a version. */
static json_t *describe_change(const struct bucket *bucket, const struct list_entry *entry,
                               struct retained_stamp stamp, uint64_t id)
{
    struct point_name name = point_name_of(stamp.time_ms);
    struct snapshot_alias alias =
        snapshot_alias_of(slice_of_text(bucket->name), slice_of_text(name.text));
    json_t *item = json_pack("{s:o?, s:o, s:s, s:s?}", "key",
                             json_stringn((const char *)entry->key.data, entry->key.bytes), "time",
                             site_exact_time_json(stamp.time_ms), "kind",
                             !stamp.is_removed  ? "object"
                             : entry->is_marker ? "marker"
                                                : "version",
                             "alias", stamp.is_removed && id == 0 ? NULL : alias.text);
    site_set(item, "version_id",
             id != 0 ? json_sprintf("%016llx", (unsigned long long)id) : json_null());
    site_set_number(item, "bytes", entry->bytes);
    return item;
}

static enum err list_changes(struct site_run *run, const void *argument)
{
    const struct site_query *query = argument;
    AUTO(list_page) page = NULL;
    struct bucket bucket;
    enum err err = meta_bucket_find(run->io, run->meta, query->bucket, &bucket);
    TRY(err == ERR_NOT_FOUND
            ? site_refuse(run, "no such bucket; `shale admin site points` lists the removed ones")
            : err);
    struct list_query list = {.bucket_id = bucket.id,
                              .after = query->after,
                              .after_stamp = query->after_stamp,
                              .max = META_LIST_MAX};
    TRY(meta_preserved_list(run->io, run->site->options.meta, &list, &page));
    AUTO_VALUE(point_list) points = {0};
    TRY(meta_point_list(run->io, run->meta, &points));
    const struct recovery_point *first = point_list_at(&points, query->since_ms);
    uint64_t since_ms = first != NULL ? first->time_ms : query->since_ms;
    json_t *changes = json_array();
    site_set(query->response, "changes", changes);
    struct slice last_key = {0};
    uint64_t last_ms = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct list_entry *entry = &page->entries[i];
        struct retained_stamp stamp;
        if (!retained_stamp_decode(entry->stamp, &stamp))
            continue;
        bool is_absence = entry->is_marker && (!stamp.is_removed || entry->modified_ms == 0);
        bool is_record = run->cuts.records && stamp.time_ms > run->cuts.copies_end_ms;
        struct point_version version = {.bucket_id = bucket.id, .key = entry->key};
        stamp.time_ms = time_of_copy(run, &points, stamp);
        if (is_record && !stamp.is_removed) { /* a point reads only the first after it */
            if (stamp.time_ms == last_ms && slice_equal(entry->key, last_key))
                continue;
            last_key = entry->key;
            last_ms = stamp.time_ms;
        } else if (is_record && !is_absence && stamp.time_ms != 0 && stamp.time_ms >= since_ms) {
            TRY(find_reader(run, &points, entry, &version, &stamp.time_ms));
        }
        if (stamp.time_ms != 0 && stamp.time_ms >= since_ms && !is_absence)
            (void)json_array_append_new(
                changes,
                describe_change(&bucket, entry, stamp, entry->is_marker ? 0 : version.stamp));
    }
    if (!page->truncated)
        return OK;
    const struct list_entry *last = &page->entries[page->count - 1];
    site_set(query->response, "next", json_stringn((const char *)last->key.data, last->key.bytes));
    site_set(query->response, "next_stamp", json_sprintf("%llu", (unsigned long long)last->stamp));
    return OK;
}

enum err site_list_changes(struct io *io, struct site *site, const struct site_query *query,
                           char **out_cause)
{
    return site_command(io, site, list_changes, query, out_cause);
}

/* --- POST /site/keep --- */

/* An operator with a duty to erase cannot wait until the time of an outage has been made up. */
static enum err keep_points(struct site_run *run, const void *argument)
{
    const struct site_keep *keep = argument;
    struct point_settings before;
    TRY(meta_point_settings_find(run->io, run->meta, &before));
    if (!keep->is_root && keep->seconds * 1000 < points_keep_ms(&before))
        return site_refuse(run, "only the root credentials can shorten it");
    struct point_settings after = before;
    after.keep_s = keep->seconds;
    after.clock_ms = keep->is_root ? run->own.now_ms : before.clock_ms;
    after.shortened_ms = 0;
    if (after.oldest_ms > run->own.now_ms) /* the clock has been corrected */
        after.oldest_ms = run->own.now_ms;
    return meta_point_settings_replace(run->io, run->meta, before, after);
}

enum err site_keep_points(struct io *io, struct site *site, struct site_keep keep, char **out_cause)
{
    return site_command(io, site, keep_points, &keep, out_cause);
}
