/* Progress and control of rebalancing on the admin listener (storaged/rebalance.h). */
#include "admin_call.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "base/mem.h"
#include "storaged/rebalance.h"

static json_t *number_or_null(uint64_t number)
{
    return number == 0 ? json_null() : admin_json_number(number);
}

static json_t *describe_remaining(const struct storage_backlog *backlog)
{
    json_t *list = json_array();
    for (unsigned reason = 0; reason < WORK_REASONS; reason++) {
        const struct work_amount *amount = &backlog->remaining[reason];
        (void)json_array_append_new(list,
                                    json_pack("{s:s, s:o, s:o}", "reason", work_reason_text(reason),
                                              "volumes", admin_json_number(amount->volumes),
                                              "bytes", admin_json_number(amount->bytes)));
    }
    return list;
}

static json_t *describe_job(struct node *node, const struct job_progress *job)
{
    return json_pack("{s:o, s:o, s:s, s:s, s:o, s:o, s:o, s:o}", "id", admin_describe_id(job->id),
                     "volume", admin_json_number(job->volume), "kind", job_kind_name(job->kind),
                     "state", job_state_name(job->state), "host",
                     job->worker == 0 ? json_null() : admin_describe_id(job->worker), "address",
                     admin_describe_address(node, job->worker), "bytes_written",
                     admin_json_number(job->bytes), "error",
                     job->failures == 0 ? json_null() : json_string(err_text(job->err)));
}

static json_t *describe(struct node *node, const struct rebalance_status *status)
{
    const struct storage_backlog *backlog = &status->backlog;
    json_t *jobs = json_array();
    for (uint32_t i = 0; i < status->job_count; i++)
        (void)json_array_append_new(jobs, describe_job(node, &status->jobs[i]));
    return json_pack("{s:s, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "state",
                     rebalance_state_name(status->state), "paused", (int)status->settings.paused,
                     "limit_bytes_per_second", number_or_null(status->settings.limit_bytes_per_s),
                     "repair_share_percent", number_or_null(status->settings.repair_share_percent),
                     "bytes_left", admin_json_number(status->bytes_left), "bytes_per_second",
                     admin_json_number(status->bytes_per_s), "seconds_left",
                     number_or_null(status->seconds_left), "wait_seconds",
                     number_or_null(backlog->wait_s), "blocked",
                     backlog->blocked[0] == '\0' ? json_null() : admin_json_text(backlog->blocked),
                     "remaining", describe_remaining(backlog), "jobs", jobs);
}

static struct admin_result refuse(const char *action, enum err err)
{
    if (err == ERR_OUTCOME_UNKNOWN)
        return admin_failure_of(action, err);
    return admin_failure(503, action,
                         "the coordinator does not respond; try again when the cluster is ready");
}

struct admin_result admin_show_rebalance(struct io *io, const struct admin_call *call)
{
    AUTO_FREE struct rebalance_status *status = mem_new(struct rebalance_status);
    enum err err = rebalance_status(io, node_storage(call->node),
                                    !admin_query_switch(call->query, "cached"), status);
    return err == OK ? admin_ok(describe(call->node, status)) : refuse("show the rebalance", err);
}

static struct admin_result set_paused(struct io *io, const struct admin_call *call, bool paused)
{
    enum err err = rebalance_set_paused(io, node_storage(call->node), paused);
    if (err == OK)
        return admin_ok(json_pack("{s:b}", "paused", (int)paused));
    return refuse(paused ? "pause the rebalance" : "resume the rebalance", err);
}

struct admin_result admin_pause_rebalance(struct io *io, const struct admin_call *call)
{
    return set_paused(io, call, true);
}

struct admin_result admin_resume_rebalance(struct io *io, const struct admin_call *call)
{
    return set_paused(io, call, false);
}

struct admin_result admin_limit_rebalance(struct io *io, const struct admin_call *call)
{
    uint64_t limit = admin_query_number(call->query, "bytes_per_second");
    enum err err = rebalance_set_limit(io, node_storage(call->node), limit);
    if (err == OK)
        return admin_ok(json_pack("{s:o}", "limit_bytes_per_second", number_or_null(limit)));
    return refuse("limit the rebalance", err);
}

struct admin_result admin_set_repair_share(struct io *io, const struct admin_call *call)
{
    uint8_t percent = (uint8_t)admin_query_number(call->query, "percent");
    enum err err = rebalance_set_repair_share(io, node_storage(call->node), percent);
    if (err == OK)
        return admin_ok(json_pack("{s:o}", "repair_share_percent", number_or_null(percent)));
    return refuse("set the repair share", err);
}
