/* What an operator sees of the points that cuts have left; see site_cuts.h. */
#include "site_cuts.h"

#include "meta/retained.h"
#include "site_return.h"

/* A point ceases to be exact with a recovery. */
static void note_damage(const struct site_run *run, struct recovery_point *points, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        points[i].is_exact &= points[i].incarnation == run->own.incarnation;
}

static json_t *describe_point(const struct recovery_point *point)
{
    if (point == NULL || point->generation == 0)
        return json_null();
    return json_pack("{s:o, s:s, s:b, s:b}", "time", site_exact_time_json(point->time_ms), "name",
                     point_name_of(point->time_ms).text, "exact", point->is_exact, "set_aside",
                     point->is_pinned);
}

static enum err summarize(struct site_run *run, struct point_list *points, json_t *summary)
{
    struct site_report report;
    TRY(site_report_load(run, &report));
    bool needs_point = run->own.role == SITE_STANDBY;
    site_set(summary, "needs_everything",
             json_boolean(needs_point && site_preferred_point(run, points) == NULL));
    note_damage(run, points->of, points->count);
    json_t *aside = json_array();
    site_set(summary, "set_aside", aside);
    site_set(summary, "newest", describe_point(point_list_at(points, UINT64_MAX)));
    site_set_number(summary, "unreadable", report.unreadable_in_points);
    site_set(summary, "waiting_for",
             report.lag.waiting_for[0] != '\0'
                 ? site_message_json(report.lag.waiting_for, sizeof report.lag.waiting_for)
                 : json_null());
    const struct recovery_point *oldest = point_list_from(points, 0);
    if (oldest == NULL || !oldest->ends_copies)
        site_set(summary, "oldest", site_exact_time_json(oldest != NULL ? oldest->time_ms : 0));
    for (uint32_t i = 0; i < points->count; i++) {
        const struct recovery_point *point = &points->of[i];
        if (point->is_pinned)
            (void)json_array_append_new(aside, describe_point(point)); /* only memory can fail */
        if (site_is_returning(run) && point->generation == run->cuts.wanted.point)
            site_set(summary, "restoring", site_exact_time_json(point->time_ms));
    }
    return OK;
}

enum err site_cuts_status(struct site_run *run, json_t *summary)
{
    AUTO_VALUE(point_list) points = {0};
    TRY(meta_point_list(run->io, run->meta, &points));
    if (site_is_returning(run))
        site_problem(run, "the return to a recovery point is not complete, so buckets can refuse "
                          "requests; if that lasts, see `shale admin tasks` on the leader");
    TRY(site_report_waiting(run, waiting_list_in(summary)));
    return summarize(run, &points, summary);
}

static enum err describe_promotion(struct site_run *run, uint64_t time_ms, json_t *response)
{
    struct recovery_point point;
    uint64_t changes = 0, now_ms = io_wall_ms(run->io);
    TRY(site_choose_point(run, time_ms, &point));
    note_damage(run, &point, 1);
    json_t *buckets = json_array();
    json_t *promotion =
        json_pack("{s:o, s:o}", "point", describe_point(&point), "buckets", buckets);
    struct waiting_list access = waiting_list_in(promotion);
    site_set(response, "promotion", promotion);
    enum err err = site_preview_waiting(run, &point, access);
    if (err == OK && point.generation != 0)
        err = site_return_describe(run, &point, buckets, &access, &changes);
    if (err == ERR_TIMEOUT)
        site_set(response, "complete", json_false());
    site_set_number(
        promotion, "age_seconds",
        point.generation != 0 && now_ms > point.time_ms ? (now_ms - point.time_ms) / 1000 : 0);
    site_set_number(promotion, "changes", changes);
    return err == ERR_TIMEOUT ? OK : err;
}

enum err site_cuts_list(struct site_run *run, uint64_t since_ms, json_t *response)
{
    AUTO_VALUE(point_list) points = {0};
    TRY(meta_point_list(run->io, run->meta, &points));
    TRY(summarize(run, &points, response));
    json_t *listed = json_array();
    site_set(response, "points", listed);
    for (uint32_t i = 0; i < points.count; i++) {
        const struct recovery_point *point = &points.of[i];
        if (!point->is_cancelled || point->is_pinned)
            (void)json_array_append_new(listed, describe_point(point)); /* only memory can fail */
    }
    return describe_promotion(run, since_ms, response);
}

enum err site_find_set_aside(struct site_run *run, struct slice name,
                             struct recovery_point *out_point)
{
    AUTO_VALUE(point_list) points = {0};
    TRY(meta_point_list(run->io, run->meta, &points));
    for (uint32_t i = 0; i < points.count; i++) {
        *out_point = points.of[i];
        if (out_point->is_pinned && slice_equal_text(name, point_name_of(out_point->time_ms).text))
            return OK;
    }
    return site_refuse(run,
                       "no point of that name is set aside; `shale admin site points` lists them");
}

enum err site_find_catching_up(struct site_run *run, bool *out_is_catching_up)
{
    AUTO_VALUE(point_list) points = {0};
    if (run->own.role == SITE_STANDBY)
        TRY(meta_point_list(run->io, run->meta, &points));
    *out_is_catching_up = points.count > 0 && points.of[points.count - 1].is_pinned;
    return OK;
}
