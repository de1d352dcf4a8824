/* See admin_rebalance.h. */
#include "admin_rebalance.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/uri.h"
#include "storaged/rebalance.h"

#define CALL_NS (10 * IO_NS_PER_S)
#define LIMIT_MAX (UINT64_C(1) << 53) /* exact in every JSON parser */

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
    return json_pack("{s:s, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "state",
                     rebalance_state_name(status->state), "paused", (int)status->settings.paused,
                     "limit_bytes_per_second", number_or_null(status->settings.limit_bytes_per_s),
                     "bytes_left", admin_json_number(status->bytes_left), "bytes_per_second",
                     admin_json_number(status->bytes_per_s), "seconds_left",
                     number_or_null(status->seconds_left), "wait_seconds",
                     number_or_null(backlog->wait_s), "blocked",
                     backlog->blocked[0] == '\0' ? json_null() : admin_json_text(backlog->blocked),
                     "remaining", describe_remaining(backlog), "jobs", jobs);
}

static void refuse(struct io *io, struct exchange *exchange, const char *action, enum err err)
{
    bool is_old = err == ERR_UNSUPPORTED;
    AUTO_STRING text =
        mem_format("cannot %s: %s", action,
                   is_old ? "some hosts run an earlier release; finish the upgrade first"
                   : err == ERR_OUTCOME_UNKNOWN
                       ? "the change may or may not have been stored; repeat it"
                       : "the coordinator does not respond; try again when the cluster is ready");
    admin_respond_error(io, exchange, is_old ? 409 : 503, text);
}

/* False unless the query is empty, which gives an empty value, or has just this parameter. */
static bool read_query(const struct exchange *exchange, const char *name, struct bytes *arena,
                       struct slice *out_value)
{
    struct slice target = exchange->head.target;
    struct s3_pair pair = {0};
    uint32_t count = 0;
    if (s3_uri_split_query(slice_skip(target, slice_find(target, '?') + 1), arena, &pair, 1,
                           &count) != S3_OK)
        return false;
    *out_value = pair.value;
    return count == 0 || (slice_equal_text(pair.name, name) && pair.value.bytes > 0);
}

void admin_show_rebalance(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct slice cached;
    if (!read_query(exchange, "cached", &arena, &cached) ||
        (cached.bytes > 0 && !slice_equal_text(cached, "true") &&
         !slice_equal_text(cached, "false"))) {
        admin_respond_error(
            io, exchange, 400,
            "cannot show the rebalance: the only parameter is cached; set it to true or false");
        return;
    }
    struct rebalance_status *status = mem_new(struct rebalance_status);
    enum err err =
        rebalance_status(io, node_storage(admin->node), !slice_equal_text(cached, "true"), status);
    if (err == OK)
        admin_respond_json(io, exchange, 200, describe(admin->node, status));
    else
        refuse(io, exchange, "show the rebalance", err);
    mem_free(status);
}

static void set_paused(struct io *io, const struct admin *admin, struct exchange *exchange,
                       bool paused)
{
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = rebalance_set_paused(io, node_storage(admin->node), paused);
    (void)io_set_deadline(io, former_ns);
    if (err == OK)
        admin_respond_json(io, exchange, 200, json_pack("{s:b}", "paused", (int)paused));
    else
        refuse(io, exchange, paused ? "pause the rebalance" : "resume the rebalance", err);
}

void admin_pause_rebalance(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    set_paused(io, admin, exchange, true);
}

void admin_resume_rebalance(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    set_paused(io, admin, exchange, false);
}

/* Zero is refused because it could mean "no limit" as well as "pause". */
static bool read_limit(const struct exchange *exchange, uint64_t *out_limit)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct slice value;
    *out_limit = 0;
    if (!read_query(exchange, "bytes_per_second", &arena, &value))
        return false;
    return slice_equal_text(value, "none") ||
           (text_parse_u64(value, LIMIT_MAX, out_limit) == OK && *out_limit > 0);
}

void admin_limit_rebalance(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    uint64_t limit = 0;
    if (!read_limit(exchange, &limit)) {
        admin_respond_error(io, exchange, 400,
                            "cannot limit the rebalance: the only parameter is bytes_per_second; "
                            "set it to a number from 1 to 2^53, or to none");
        return;
    }
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = rebalance_set_limit(io, node_storage(admin->node), limit);
    (void)io_set_deadline(io, former_ns);
    if (err == OK)
        admin_respond_json(io, exchange, 200,
                           json_pack("{s:o}", "limit_bytes_per_second", number_or_null(limit)));
    else
        refuse(io, exchange, "limit the rebalance", err);
}
