/* The state of snapshots, their schedules and their space; see admin_snapshots.h. */
#include "admin_snapshots.h"

#include "admin_json.h"
#include "base/mem.h"
#include "meta/retained.h"
#include "snapshot_restore.h"

enum { PAGE_BUCKETS = 16, PAGE_MS = 2000 };

/* --- descriptions --- */

static json_t *describe_time(uint64_t ms)
{
    return ms != 0 ? admin_json_time(ms) : json_null();
}

static json_t *describe_held(const struct bucket_quota *held)
{
    return json_pack("{s:o, s:o}", "objects", admin_json_number(held->objects), "bytes",
                     admin_json_number(held->bytes));
}

json_t *admin_describe_snapshot(const struct bucket *bucket, const struct bucket_snapshot *snapshot,
                                uint64_t now_ms)
{
    static const char *const origins[] = {[SNAPSHOT_MANUAL] = "manual",
                                          [SNAPSHOT_SCHEDULED] = "schedule",
                                          [SNAPSHOT_BEFORE_RESTORE] = "restore"};
    struct snapshot_alias alias =
        snapshot_alias_of(slice_of_text(bucket->name), slice_of_text(snapshot->name));
    return json_pack("{s:s, s:s, s:s, s:o, s:s, s:o, s:b}", "bucket", bucket->name, "name",
                     snapshot->name, "alias", alias.text, "created",
                     admin_json_time(snapshot->created_ms), "origin", origins[snapshot->origin],
                     "locked_until", describe_time(snapshot->locked_until_ms), "locked",
                     snapshot->is_complete && snapshot->locked_until_ms > now_ms);
}

static json_t *describe_snapshots(const struct bucket *bucket, const struct snapshot_status *status,
                                  uint64_t now_ms)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < status->list->count; i++) {
        const struct snapshot_state *state = &status->usage->of[i];
        json_t *one = admin_describe_snapshot(bucket, &status->list->of[i], now_ms);
        const char *word = !status->list->of[i].is_complete ? "incomplete"
                           : state->is_damaged              ? "damaged"
                           : status->usage->has_skipped     ? "unavailable"
                                                            : "ready";
        (void)json_object_set_new(one, "state", json_string(word)); /* only memory can fail */
        (void)json_object_set_new(one, "held", describe_held(&state->held)); /* likewise */
        (void)json_array_append_new(all, one);                               /* likewise */
    }
    return all;
}

static json_t *describe_schedules(const struct snapshot_schedules *schedules,
                                  const struct snapshot_list *list, uint64_t now_ms)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < schedules->count; i++) {
        const struct snapshot_schedule *schedule = &schedules->of[i];
        struct schedule_state state = snapshot_schedule_state(schedule, list, now_ms);
        json_t *one =
            json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:s}", "name", schedule->name,
                      "interval_seconds", admin_json_number(schedule->interval_s), "keep",
                      admin_json_number(schedule->keep), "lock_seconds",
                      schedule->lock_s != 0 ? admin_json_number(schedule->lock_s) : json_null(),
                      "last", describe_time(state.newest != NULL ? state.newest->created_ms : 0),
                      "next", admin_json_time(state.is_due ? now_ms : state.period_end_ms), "state",
                      state.is_overdue ? "overdue"
                      : state.is_due   ? "due"
                                       : "ok");
        (void)json_array_append_new(all, one); /* only memory can fail */
    }
    return all;
}

/* One that cannot be resumed is left out. */
static json_t *describe_restore(const struct restore_record *record,
                                const struct snapshot_list *list)
{
    if (snapshot_list_find(list, slice_of_text(record->safety)) == NULL)
        return json_null();
    AUTO_STRING prefix = slice_to_text(record->prefix);
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->of[i].generation == record->generation)
            return json_pack("{s:s, s:o, s:s}", "name", list->of[i].name, "prefix",
                             admin_json_text(prefix), "safety", record->safety);
    }
    return json_null();
}

/* With `if_any`, a bucket that has nothing to show is not added. */
static enum err add_bucket(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                           bool if_any, json_t *all)
{
    AUTO_VALUE(snapshot_status) status = {0};
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct snapshot_schedules schedules;
    struct restore_record record;
    TRY(snapshot_status_read(io, meta, bucket->id, &status));
    TRY(snapshot_schedules_find(io, meta, bucket->id, &schedules));
    TRY(snapshot_config_find(io, meta, bucket->id, BUCKET_CONFIG_RESTORE, &stored));
    TRY(restore_record_decode(bytes_slice(&stored), &record));
    if (if_any && status.list->count == 0 && schedules.count == 0 && !status.usage->is_sweeping)
        return OK;
    uint64_t now_ms = io_wall_ms(io);
    json_t *one =
        json_pack("{s:s, s:o, s:o, s:o, s:b, s:b, s:o}", "bucket", bucket->name, "snapshots",
                  describe_snapshots(bucket, &status, now_ms), "schedules",
                  describe_schedules(&schedules, status.list, now_ms), "held",
                  describe_held(&status.usage->total), "freeing", status.usage->is_sweeping,
                  "ranges_unavailable", status.usage->has_skipped, "restore",
                  describe_restore(&record, status.list));
    (void)json_array_append_new(all, one); /* only memory can fail */
    return OK;
}

/* --- the route --- */

static void respond(struct snapshot_request *request, enum err err, json_t *buckets,
                    const char *next)
{
    if (err != OK)
        snapshot_request_fail(request, err);
    else
        request->result = admin_ok(json_pack("{s:O, s:s?}", "buckets", buckets, "next", next));
}

void admin_respond_snapshots(struct snapshot_request *request)
{
    json_auto_t *buckets = json_array();
    enum err err = add_bucket(request->io, request->meta, &request->bucket, false, buckets);
    respond(request, err, buckets, NULL);
}

static void respond_page(struct io *io, struct snapshot_request *request)
{
    json_auto_t *buckets = json_array();
    AUTO(bucket_page) page = NULL;
    uint64_t until_ns = io_now_ns(io) + PAGE_MS * IO_NS_PER_MS;
    const char *next = NULL;
    enum err err = meta_snapshot_buckets(
        io, request->meta, admin_query_text(request->query, "after"), PAGE_BUCKETS, &page);
    for (uint32_t i = 0; err == OK && next == NULL && i < page->count; i++) {
        err = add_bucket(io, request->meta, &page->buckets[i], true, buckets);
        if (i + 1 < page->count ? io_now_ns(io) >= until_ns : page->truncated)
            next = page->buckets[i].name;
    }
    respond(request, err, buckets, next);
}

static void respond_team_page(struct io *io, struct snapshot_request *request)
{
    json_auto_t *list = json_array();
    AUTO_VALUE(bytes) terms = {0};
    AUTO_VALUE(bucket_iterator)
    buckets = account_bucket_candidates(request->meta, request->scope, &terms);
    uint64_t until_ns = io_now_ns(io) + PAGE_MS * IO_NS_PER_MS;
    const char *next = NULL;
    enum err err = OK;
    buckets.after =
        slice_first(admin_query_text(request->query, "after"), META_BUCKET_NAME_BYTES_MAX);
    while (err == OK && next == NULL && bucket_iterator_next(io, &buckets)) {
        if (!budget_counts(request->scope, buckets.bucket))
            continue;
        err = add_bucket(io, request->meta, buckets.bucket, true, list);
        if (json_array_size(list) == PAGE_BUCKETS || io_now_ns(io) >= until_ns)
            next = buckets.bucket->name;
    }
    respond(request, err != OK ? err : buckets.err, list, next);
}

struct admin_result admin_list_snapshots(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(snapshot_request)
    request = snapshot_request_of(io, call, "list the snapshots");
    if (admin_query_text(request.query, "bucket").data == NULL)
        (account_is_team(request.scope) ? respond_team_page : respond_page)(io, &request);
    else if (admin_query_text(request.query, "after").data != NULL)
        request.result = admin_failure(400, request.action, "specify either bucket or after");
    else if (snapshot_request_open(&request))
        admin_respond_snapshots(&request);
    return request.result;
}

/* --- space --- */

static struct snapshot_space read_space(struct io *io, struct meta_client *meta, uint64_t bucket_id)
{
    static const struct snapshot_list none = {.count = 0}; /* the total needs no list */
    AUTO(snapshot_usage) usage = NULL;
    if (meta_snapshot_usage(io, meta, bucket_id, &none, &usage) != OK)
        return (struct snapshot_space){.is_known = false};
    return (struct snapshot_space){.is_known = !usage->has_skipped, .held = usage->total};
}

static enum err add_points(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                           struct snapshot_space *space)
{
    struct retained_usage usage = {0};
    TRY(meta_retained_usage(io, meta, bucket_id, &usage));
    space->are_points_known = !usage.has_skipped;
    space->points = usage.total;
    return OK;
}

struct snapshot_space admin_snapshot_space_of(struct io *io, struct meta_client *meta,
                                              uint64_t bucket_id)
{
    AUTO(snapshot_list) list = NULL;
    struct snapshot_space space = {.is_known = false};
    if (meta_snapshot_list(io, meta, bucket_id, &list) == OK && list->issued != 0)
        space = read_space(io, meta, bucket_id);
    struct point_settings points;
    if (meta_point_settings_find(io, meta, &points) == OK && points.oldest_ms != 0)
        (void)add_points(io, meta, bucket_id, &space); /* or they stay unknown */
    return space;
}

void admin_find_snapshot_space(struct io *io, struct meta_client *meta, struct slice after,
                               const struct bucket_report *reports, uint32_t count,
                               struct snapshot_space *out_spaces)
{
    AUTO(bucket_page) page = NULL;
    if (count == 0 || meta_snapshot_buckets(io, meta, after, count, &page) != OK)
        return;
    for (uint32_t i = 0, at = 0; i < count; i++) {
        while (at < page->count && strcmp(page->buckets[at].name, reports[i].name) < 0)
            at++;
        if (at < page->count && strcmp(page->buckets[at].name, reports[i].name) == 0 &&
            reports[i].state == BUCKET_USAGE_READY)
            out_spaces[i] = read_space(io, meta, page->buckets[at].id);
    }
    struct point_settings points;
    bool reads_points = meta_point_settings_find(io, meta, &points) == OK;
    for (uint32_t i = 0; reads_points && i < count; i++) {
        out_spaces[i].are_points_known = points.oldest_ms == 0; /* the site has none */
        if (out_spaces[i].are_points_known)
            continue;
        struct bucket bucket;
        enum err err = meta_bucket_find(io, meta, slice_of_text(reports[i].name), &bucket);
        if (err == OK && reports[i].state == BUCKET_USAGE_READY)
            err = add_points(io, meta, bucket.id, &out_spaces[i]);
        reads_points = err == OK || err == ERR_NOT_FOUND;
    }
}
