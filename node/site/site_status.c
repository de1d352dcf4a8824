/* The status of a site; see site.h. It comes from the root, so every host reports the same. */
#include "site_run.h"

#include "gateway/site_key.h"
#include "site_points.h"
#include "site_return.h"
#include "site_role.h"

/* Several times the longest pause between two rounds. */
enum { OUTDATED_MS = 120000 };

static json_t *number_json(uint64_t number)
{
    return json_integer((json_int_t)number);
}

static json_t *describe_peer(const struct site_run *run, const struct site_report *report)
{
    AUTO_STRING url = site_record_url(&run->record);
    uint64_t contact_ms = report->contact_ms;
    const char *key = run->credentials.access_key;
    return json_pack("{s:s, s:s?, s:s?, s:o?, s:o}", "url", url, "access_key",
                     site_key_id(slice_of_text(key)) != 0 ? key : NULL, "role",
                     contact_ms != 0 ? site_role_name(report->peer_role) : NULL, "epoch",
                     contact_ms != 0 ? number_json(report->peer_epoch) : NULL, "last_contact",
                     site_time_json(contact_ms));
}

static void collect_problems(struct site_run *run, const struct site_report *report)
{
    uint64_t checked_ms = report->checked_ms;
    if (run->own.is_recovered)
        site_problem(run, "this site's metadata was recovered or restored, so the standby copies "
                          "nothing; run `shale admin site promote` on the standby, or here to "
                          "go back to this site's users, keys and policies");
    if (site_peer_may_write(&run->record, report))
        site_problem(run, "the other site has not confirmed the promotion, and may still accept "
                          "writes; keep clients away from it");
    if (site_has_cancelled_settings(&run->record))
        site_problem(run,
                     "this site has the users and settings of its cancelled promotion until it "
                     "has copied the primary's; let the sites reach each other");
    if ((checked_ms != 0 ? checked_ms : run->record.since_ms) + OUTDATED_MS < run->own.now_ms)
        site_problem(run, "this status has not been updated for minutes; a large copy may be "
                          "running, or see `shale admin tasks` on the leader");
    site_problems_merge(&run->problems, "", &report->problems);
}

/* The point with which a former primary can undo the other site's promotion, or null. */
static enum err describe_former_state(struct site_run *run, json_t *status)
{
    struct recovery_point point = {0};
    if (run->own.role == SITE_STANDBY && !site_has_cancelled(&run->record) &&
        run->cuts.role_ms == run->record.since_ms) {
        enum err err = meta_point_find(run->io, run->meta, run->cuts.former.generation, &point);
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    bool is_intact = point.is_pinned && point.is_exact && point.incarnation == run->own.incarnation;
    site_set(status, "former_state",
             is_intact ? json_string(point_name_of(point.time_ms).text) : json_null());
    return OK;
}

static enum err describe_pair(struct site_run *run, json_t *status)
{
    struct site_report report;
    json_auto_t *replaced = NULL;
    TRY(site_report_load(run, &report));
    TRY(site_row_load(run, SITE_ROW_REPLACED, &replaced));
    TRY(site_points_status(run, status));
    TRY(describe_former_state(run, status));
    TRY(site_find_lack_of_point(run));
    collect_problems(run, &report);
    uint64_t up_to_ms = report.lag.up_to_ms;
    uint64_t lag_ms = run->own.now_ms > up_to_ms ? run->own.now_ms - up_to_ms : 0;
    json_t *items = json_object_get(replaced, "items");
    site_set_number(status, "epoch", run->record.epoch);
    site_set(status, "since", site_time_json(run->record.since_ms));
    site_set(status, "handing_over", json_boolean(run->record.phase == PHASE_HANDING_OVER));
    site_set(status, "can_cancel_promotion", json_boolean(site_is_unannounced(&run->record)));
    const char *obstacle = site_role_cancel_obstacle(&run->record, &run->own);
    site_set(status, "cancel_obstacle", obstacle != NULL ? json_string(obstacle) : json_null());
    site_set(status, "has_cancelled_settings",
             json_boolean(site_has_cancelled_settings(&run->record)));
    site_set(status, "peer", describe_peer(run, &report));
    site_set(status, "replicated_up_to", site_time_json(up_to_ms));
    site_set(status, "lag_seconds",
             up_to_ms != 0 ? json_integer((json_int_t)(lag_ms / 1000)) : json_null());
    site_set(status, "buckets", number_json(report.lag.buckets));
    site_set(status, "backlog",
             json_pack("{s:o, s:o, s:o}", "versions", number_json(report.lag.versions), "bytes",
                       number_json(report.lag.bytes), "failed", number_json(report.lag.failed)));
    site_set(status, "unsent_by_standby", number_json(report.lag.unsent));
    site_set(status, "replaced_settings", items != NULL ? json_incref(items) : json_array());
    site_set(status, "replaced_count", number_json(site_number(replaced, "count")));
    return OK;
}

enum err site_status(struct io *io, struct site *site, json_t **out_status)
{
    AUTO(site_run) run = NULL;
    struct site_cuts cuts = {0};
    bool is_paired = false;
    TRY(site_is_paired(io, site, &is_paired));
    if (!is_paired)
        TRY(meta_site_cuts_find(io, site->options.meta, &cuts));
    if (is_paired || cuts.records)
        TRY(site_run_new(io, site, &run));
    enum site_role role = is_paired ? site_role(&run->record) : SITE_NONE;
    json_auto_t *status = json_pack("{s:s, s:b}", "role", site_role_name(role), "settled",
                                    role == SITE_NONE || run->record.is_settled);
    if (role != SITE_NONE)
        TRY(describe_pair(run, status));
    else if (run != NULL && run->cuts.records) /* points outlive the pair */
        TRY(site_points_status(run, status));
    if (run != NULL) {
        site_set(status, "problems", site_problems_json(&run->problems));
        site_set_number(status, "problem_count", run->problems.count);
    }
    *out_status = json_incref(status);
    return OK;
}

enum err site_link_time_max(struct io *io, struct site *site, uint64_t *out_ms)
{
    AUTO(site_run) run = NULL;
    struct site_report report;
    bool is_paired = false;
    if (site != NULL)
        TRY(site_is_paired(io, site, &is_paired));
    if (!is_paired) {
        *out_ms = site != NULL ? UINT64_MAX : 0;
        return OK;
    }
    TRY(site_run_new(io, site, &run));
    TRY(site_report_load(run, &report));
    *out_ms = site_role_leads(run->own.role) ? report.lag.up_to_ms : 0;
    return OK;
}
