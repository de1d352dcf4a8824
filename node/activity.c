/* See activity.h. */
#include "activity.h"

#include "base/mem.h"
#include "bill_rows.h"
#include "node/audit.h"
#include "node/metering.h"
#include "node_core.h"
#include "trace_queues.h"

static_assert((int)LOAD_TICK_S == (int)HISTORY_SAMPLE_S, "one task serves both");
static_assert((int)LOAD_NAME_BYTES_MAX >= (int)META_ACCESS_NAME_BYTES_MAX, "every user is ranked");
static_assert(TRACE_PAGE_BYTES + 2 * TRACE_RECORD_BYTES_MAX <= HOST_CALL_BYTES_MAX, "a page fits");

struct activity *activity_new(struct io *io, const struct node_options *options)
{
    struct activity *activity = mem_new(struct activity);
    activity->meter = meter_new(bill_day_of(io_wall_ms(io)));
    activity->loads[LOAD_OF_BUCKETS] = load_table_new(io_reactor_count(io), activity->meter);
    activity->loads[LOAD_OF_USERS] = load_table_new(io_reactor_count(io), NULL);
    activity->teams = load_table_new(io_reactor_count(io), NULL);
    activity->traces = trace_queues_new(options->metrics);
    activity->log = options->finished;
    activity->log_context = options->finished_context;
    return activity;
}

void activity_free(struct activity *activity)
{
    if (activity == NULL)
        return;
    for (unsigned i = 0; i < LOAD_SUBJECTS; i++)
        load_table_free(activity->loads[i]);
    load_table_free(activity->teams);
    meter_free(activity->meter);
    trace_queues_free(activity->traces);
    mem_free(activity);
}

static void audit_request(const struct node *node, const struct gateway_request *request)
{
    bool is_root = strcmp(request->user, REQUEST_USER_ROOT) == 0;
    AUTO_STRING source = slice_to_text(request->source);
    AUTO_STRING caller = mem_format(
        "%s%s:%s", is_root ? "root" : "user:", is_root ? "" : request->user, request->access_key);
    audit_change(node, &(struct audit_record){caller, source, request->user, request->change,
                                              request->status, request->id});
}

/* The NAME of account/NUMBER/NAME; empty for the default account. */
static struct slice team_of_owner(const char *owner)
{
    if (strncmp(owner, ACCOUNT_OWNER_PREFIX, strlen(ACCOUNT_OWNER_PREFIX)) != 0 ||
        !s3_is_team_number(account_number_of_owner(owner)))
        return slice_of(NULL, 0);
    return slice_of_text(strrchr(owner, '/') + 1);
}

void activity_record(struct io *io, void *context, const struct gateway_request *request)
{
    const struct node *node = context;
    struct activity *activity = node->activity;
    unsigned reactor = io_reactor_index(io);
    struct load load = {.requests = 1,
                        .client_errors = request->status / 100 == 4,
                        .server_errors = request->status / 100 == 5,
                        .received_bytes = request->received_bytes,
                        .sent_bytes = request->sent_bytes};
    /* Whoever knows an access key must not be able to blame its user. */
    const char *user = request->is_authenticated ? request->user : REQUEST_USER_ANONYMOUS;
    struct load_source of_user = {.name = slice_of_text(user), .exists = true};
    of_user.team = account_prefix(of_user.name);
    struct slice team = team_of_owner(request->owner != NULL ? request->owner : "");
    struct load_source of_bucket = {request->bucket, request->bucket_exists, team, request->charge};
    load_table_add(activity->loads[LOAD_OF_USERS], reactor, &of_user, &load);
    load_table_add(activity->loads[LOAD_OF_BUCKETS], reactor, &of_bucket, &load);
    if (team.bytes > 0)
        load_table_add(activity->teams, reactor,
                       &(struct load_source){.name = team, .exists = true}, &load);
    if (trace_queues_are_open(activity->traces))
        trace_queues_add(activity->traces, request, io_wall_ms(io));
    if (activity->log != NULL)
        activity->log(activity->log_context, request);
    if (request->change.bytes > 0)
        audit_request(node, request);
}

static enum err tick(struct io *io, struct task *task)
{
    struct node *node = task->owner;
    struct activity *activity = node->activity;
    struct traffic totals = gateway_traffic(node->gateway);
    traffic_history_add(&activity->history, io_now_ns(io), &totals);
    for (unsigned i = 0; i < LOAD_SUBJECTS; i++)
        load_table_tick(activity->loads[i]);
    load_table_tick(activity->teams);
    metering_tick(io, node);
    trace_queues_expire(activity->traces, io_now_ns(io));
    return OK;
}

const struct task_type ACTIVITY_TASK = TASK("traffic", tick, LOAD_TICK_S * 1000);

static enum err handle_trace(struct io *io, void *context, struct codec *in, struct codec *out)
{
    const struct node *node = context;
    struct trace_poll poll = {0};
    struct trace_page page;
    trace_poll_code(in, &poll);
    TRY(codec_finish(in, "poll of a trace"));
    TRY(trace_queues_poll(node->activity->traces, &poll, io_now_ns(io), &page));
    trace_page_code(out, &page);
    return OK;
}

enum err activity_start(struct io *io, struct node *node)
{
    assert(node->gateway != NULL);
    node_traffic_serve(node);
    host_calls_handle(node, HOST_CALL_TRACE, (struct host_handler){handle_trace, node});
    return task_start(io, &ACTIVITY_TASK, node, NULL);
}
