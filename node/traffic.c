/* See node/traffic.h. */
#include "node/traffic.h"

#include "activity.h"
#include "node_core.h"

enum { TRAFFIC_VERSION = 1, MERGED_ROWS_MAX = 4096 };
static_assert(HISTOGRAM_BOUNDS == 19, "other buckets need another TRAFFIC_VERSION");

/* --- totals --- */

static void code_traffic(struct codec *codec, struct host_traffic *host)
{
    struct traffic *traffic = &host->traffic;
    codec_version(codec, TRAFFIC_VERSION);
    codec_u64(codec, &host->active);
    codec_u64(codec, &traffic->requests);
    codec_u64(codec, &traffic->client_errors);
    codec_u64(codec, &traffic->server_errors);
    codec_u64(codec, &traffic->received_bytes);
    codec_u64(codec, &traffic->sent_bytes);
    codec_u64(codec, &traffic->latency.sum_ns);
    for (unsigned i = 0; i <= HISTOGRAM_BOUNDS; i++)
        codec_u64(codec, &traffic->latency.counts[i]);
}

static struct host_traffic own_traffic(const struct gateway *gateway)
{
    return (struct host_traffic){.active = gateway_active(gateway),
                                 .traffic = gateway_traffic(gateway)};
}

static enum err handle_traffic(struct io *io, void *node, struct codec *in, struct codec *out)
{
    (void)io, (void)in; /* the request has no fields */
    struct host_traffic host = own_traffic(node_gateway(node));
    code_traffic(out, &host);
    return OK;
}

struct totals {
    const struct callees *callees;
    struct host_traffic *hosts; /* one for each */
};

static enum err read_traffic(void *context, const struct callee *callee, struct codec *in)
{
    const struct totals *totals = context;
    code_traffic(in, &totals->hosts[callee - totals->callees->of]);
    return codec_finish(in, "traffic report");
}

uint32_t node_traffic_collect(struct io *io, struct node *node,
                              struct host_traffic out_hosts[NODE_TRAFFIC_HOSTS_MAX])
{
    AUTO(callees) callees = callees_find(io, node);
    struct totals totals = {callees, out_hosts};
    out_hosts[0] = own_traffic(node_gateway(node)); /* even if no call can be made */
    host_calls_run(io, node, callees,
                   &(struct host_call){HOST_CALL_TRAFFIC, {0}, read_traffic, &totals});
    uint32_t count = 0;
    for (uint32_t i = 0; i < callees->count; i++) {
        out_hosts[i].node_id = callees->of[i].id;
        if (i == 0 || callees->of[i].result == OK)
            out_hosts[count++] = out_hosts[i];
    }
    return count;
}

/* --- by operation --- */

static enum err handle_operations(struct io *io, void *node, struct codec *in, struct codec *out)
{
    (void)io, (void)in; /* the request has no fields */
    struct traffic total = gateway_traffic(node_gateway(node));
    AUTO_VALUE(load_list) list = {0};
    list.other =
        (struct load){.received_bytes = total.received_bytes, .sent_bytes = total.sent_bytes};
    for (enum s3_operation operation = 0; operation < S3_OP_END; operation++) {
        struct traffic traffic = gateway_traffic_of(node_gateway(node), operation);
        struct load load = {.requests = traffic.requests,
                            .client_errors = traffic.client_errors,
                            .server_errors = traffic.server_errors};
        if (load.requests > 0)
            load_list_add(&list, s3_operation_name(operation), &load);
    }
    load_list_rank(&list, LOAD_BY_REQUESTS, LOAD_RANKS_MAX);
    load_list_code(out, &list);
    return OK;
}

struct visitor {
    operations_fn *visit;
    void *context;
};

static enum err read_operations(void *context, const struct callee *callee, struct codec *in)
{
    const struct visitor *visitor = context;
    AUTO_VALUE(load_list) list = {0};
    load_list_code(in, &list);
    TRY(codec_finish(in, "traffic by operation"));
    visitor->visit(visitor->context, callee, &list);
    return OK;
}

void node_traffic_operations(struct io *io, struct node *node, struct callees *callees,
                             operations_fn *visit, void *context)
{
    struct visitor visitor = {visit, context};
    host_calls_run(io, node, callees,
                   &(struct host_call){HOST_CALL_OPERATIONS, {0}, read_operations, &visitor});
}

/* --- the last hour --- */

static enum err handle_history(struct io *io, void *context, struct codec *in, struct codec *out)
{
    (void)in; /* the request has no fields */
    const struct node *node = context;
    struct traffic totals = gateway_traffic(node->gateway);
    AUTO(traffic_intervals) intervals = mem_new(struct traffic_intervals);
    traffic_history_read(&node->activity->history, io_now_ns(io), &totals, intervals);
    codec_version(out, TRAFFIC_VERSION);
    traffic_intervals_code(out, intervals);
    return OK;
}

static enum err read_history(void *context, const struct callee *callee, struct codec *in)
{
    (void)callee;
    struct traffic_intervals *sum = context;
    AUTO(traffic_intervals) intervals = mem_new(struct traffic_intervals);
    codec_version(in, TRAFFIC_VERSION);
    traffic_intervals_code(in, intervals);
    TRY(codec_finish(in, "traffic history"));
    for (uint32_t i = 0; i < intervals->count; i++)
        for (unsigned k = 0; k < HISTORY_COUNTERS; k++)
            sum->of[i][k] += intervals->of[i][k];
    sum->count = intervals->count > sum->count ? intervals->count : sum->count;
    return OK;
}

void node_traffic_history(struct io *io, struct node *node, struct callees *callees,
                          struct traffic_intervals *sum)
{
    host_calls_run(io, node, callees,
                   &(struct host_call){HOST_CALL_HISTORY, {0}, read_history, sum});
}

/* --- rankings --- */

void ranking_deinit(struct ranking *ranking)
{
    for (unsigned i = 0; i < LOAD_SUBJECTS; i++)
        load_list_deinit(&ranking->lists[i]);
}

static void code_question(struct codec *codec, struct ranking *ranking)
{
    codec_version(codec, TRAFFIC_VERSION);
    CODEC_NUMBER(codec, ranking->period, LOAD_HOUR);
    CODEC_NUMBER(codec, ranking->order, LOAD_BY_ERRORS);
}

void node_traffic_rank_own(struct node *node, uint32_t limit, struct ranking *ranking)
{
    for (unsigned i = 0; i < LOAD_SUBJECTS; i++) {
        load_table_read(node->activity->loads[i], ranking->period, &ranking->lists[i]);
        load_list_rank(&ranking->lists[i], ranking->order, limit);
    }
}

void node_traffic_of_teams(struct node *node, struct load_list *list)
{
    load_table_read(node->activity->teams, LOAD_TOTAL, list);
    load_list_rank(list, LOAD_BY_REQUESTS, LOAD_TABLE_NAMES_MAX);
}

static enum err handle_top(struct io *io, void *node, struct codec *in, struct codec *out)
{
    (void)io;
    AUTO_VALUE(ranking) ranking = {0};
    code_question(in, &ranking);
    TRY(codec_finish(in, "request for a ranking"));
    node_traffic_rank_own(node, LOAD_RANKS_MAX, &ranking);
    for (unsigned i = 0; i < LOAD_SUBJECTS; i++)
        load_list_code(out, &ranking.lists[i]);
    return OK;
}

static enum err read_top(void *context, const struct callee *callee, struct codec *in)
{
    (void)callee;
    struct ranking *sum = context;
    AUTO_VALUE(ranking) host = {0};
    for (unsigned i = 0; i < LOAD_SUBJECTS; i++)
        load_list_code(in, &host.lists[i]);
    TRY(codec_finish(in, "ranking"));
    for (unsigned i = 0; i < LOAD_SUBJECTS; i++) {
        const struct load_list *list = &host.lists[i];
        for (uint32_t k = 0; k < list->count; k++)
            load_list_add(&sum->lists[i], list->rows[k].name, &list->rows[k].load);
        load_add(&sum->lists[i].other, &list->other);
        if (sum->lists[i].count > MERGED_ROWS_MAX)
            load_list_rank(&sum->lists[i], sum->order, MERGED_ROWS_MAX / 2);
    }
    return OK;
}

void node_traffic_rank(struct io *io, struct node *node, struct callees *callees, uint32_t limit,
                       struct ranking *ranking)
{
    AUTO_VALUE(bytes) request = {.max = HOST_CALL_BYTES_MAX};
    struct codec codec = codec_writer(&request);
    code_question(&codec, ranking);
    host_calls_run(io, node, callees,
                   &(struct host_call){HOST_CALL_TOP, bytes_slice(&request), read_top, ranking});
    for (unsigned i = 0; i < LOAD_SUBJECTS; i++)
        load_list_rank(&ranking->lists[i], ranking->order, limit);
}

void node_traffic_serve(struct node *node)
{
    host_calls_handle(node, HOST_CALL_TRAFFIC, (struct host_handler){handle_traffic, node});
    host_calls_handle(node, HOST_CALL_HISTORY, (struct host_handler){handle_history, node});
    host_calls_handle(node, HOST_CALL_TOP, (struct host_handler){handle_top, node});
    host_calls_handle(node, HOST_CALL_OPERATIONS, (struct host_handler){handle_operations, node});
}
