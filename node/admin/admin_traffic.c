/* See admin_traffic.h. */
#include "admin_traffic.h"

#include "admin_json.h"
#include "base/text.h"
#include "node/traffic.h"
#include "trace_stream.h"

#include <endian.h>
#include <inttypes.h>

enum { TOP_LIMIT_DEFAULT = 10, METRICS_BYTES_MAX = 4 << 20 };

struct callees *admin_find_callees(struct io *io, const struct admin_call *call)
{
    AUTO(callees) callees = callees_find(io, call->node);
    struct slice host = admin_query_text(call->query, "host");
    uint64_t id = 0;
    if (host.data != NULL &&
        (text_parse_hex(host, &id, sizeof id) != OK || !callees_select(callees, be64toh(id))))
        return NULL;
    return TAKE(callees);
}

static void add_missing(json_t *list, const char *host, enum err err)
{
    (void)json_array_append_new(list, json_pack("{s:o, s:s}", "host", admin_json_text(host),
                                                "cause", host_call_failure(err)));
}

json_t *admin_describe_missing(const struct callees *callees)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < callees->count; i++) {
        if (callees->of[i].result != OK)
            add_missing(list, callees->of[i].name, callees->of[i].result);
    }
    if (callees->lacks_gateways)
        add_missing(list, CALLEE_GATEWAYS, ERR_TIMEOUT);
    return list;
}

/* --- trace --- */

static bool copy_name(struct slice name, char out[TRACE_NAME_BYTES_MAX + 1])
{
    if (name.bytes > TRACE_NAME_BYTES_MAX || slice_find(name, 0) < name.bytes)
        return false;
    if (name.bytes > 0)
        memcpy(out, name.data, name.bytes);
    out[name.bytes] = '\0';
    return true;
}

struct admin_result admin_trace(struct io *io, const struct admin_call *call)
{
    struct trace_stream stream = {.admin = call->admin,
                                  .exchange = call->exchange,
                                  .caller = call->caller,
                                  .seconds = admin_query_number(call->query, "seconds")};
    struct slice status = admin_query_text(call->query, "status");
    struct slice duration = admin_query_text(call->query, "min_duration");
    if (!copy_name(admin_query_text(call->query, "bucket"), stream.filter.bucket) ||
        strchr(stream.filter.bucket, '/') != NULL ||
        !copy_name(admin_query_text(call->query, "user"), stream.filter.user))
        return admin_failure(400, "trace", "no bucket or user can have this name");
    if (status.data != NULL && !trace_filter_parse_status(&stream.filter, status))
        return admin_failure(400, "trace", "the status is invalid; write 404, 5xx or errors");
    if (duration.data != NULL && !trace_filter_parse_duration(&stream.filter, duration))
        return admin_failure(400, "trace", "the duration is invalid; write 250ms or 2s, up to 24h");
    struct trace_refusal refusal = trace_stream_run(io, &stream);
    return refusal.status != 0 ? admin_error(refusal.status, refusal.message) : ADMIN_RESPONDED;
}

/* --- top --- */

static json_t *describe_load(const char *name, const struct load *load)
{
    return json_pack(
        "{s:o*, s:o, s:o, s:o, s:o, s:o}", "name", name != NULL ? admin_json_text(name) : NULL,
        "requests", admin_json_number(load->requests), "client_errors",
        admin_json_number(load->client_errors), "server_errors",
        admin_json_number(load->server_errors), "received_bytes",
        admin_json_number(load->received_bytes), "sent_bytes", admin_json_number(load->sent_bytes));
}

static json_t *describe_list(const struct load_list *list)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < list->count; i++)
        (void)json_array_append_new(rows, describe_load(list->rows[i].name, &list->rows[i].load));
    if (list->other.requests > 0)
        (void)json_array_append_new(rows, describe_load("(other)", &list->other));
    return rows;
}

struct admin_result admin_show_top(struct io *io, const struct admin_call *call)
{
    AUTO(callees) callees = admin_find_callees(io, call);
    if (callees == NULL)
        return admin_failure(404, "rank the traffic", "no host has this id");
    struct slice sort = admin_query_text(call->query, "sort");
    bool is_hour = slice_equal_text(admin_query_text(call->query, "period"), "hour");
    uint32_t limit = (uint32_t)admin_query_number(call->query, "limit");
    AUTO_VALUE(ranking) ranking = {.period = is_hour ? LOAD_HOUR : LOAD_MINUTE};
    ranking.order = slice_equal_text(sort, "bytes")    ? LOAD_BY_BYTES
                    : slice_equal_text(sort, "errors") ? LOAD_BY_ERRORS
                                                       : LOAD_BY_REQUESTS;
    node_traffic_rank(io, call->node, callees, limit > 0 ? limit : TOP_LIMIT_DEFAULT, &ranking);
    return admin_ok(json_pack("{s:s, s:o, s:o, s:o}", "period", is_hour ? "hour" : "minute",
                              "buckets", describe_list(&ranking.lists[LOAD_OF_BUCKETS]), "users",
                              describe_list(&ranking.lists[LOAD_OF_USERS]), "missing",
                              admin_describe_missing(callees)));
}

/* --- the last hour --- */

static json_t *describe_interval(const uint64_t counters[HISTORY_COUNTERS])
{
    struct load load = {.requests = counters[HISTORY_REQUESTS],
                        .client_errors = counters[HISTORY_CLIENT_ERRORS],
                        .server_errors = counters[HISTORY_SERVER_ERRORS],
                        .received_bytes = counters[HISTORY_RECEIVED_BYTES],
                        .sent_bytes = counters[HISTORY_SENT_BYTES]};
    json_t *interval = describe_load(NULL, &load);
    json_t *latencies = json_array();
    for (unsigned i = HISTORY_LATENCY; i < HISTORY_COUNTERS; i++)
        (void)json_array_append_new(latencies, admin_json_number(counters[i]));
    (void)json_object_set_new(interval, "latency_counts", latencies);
    return interval;
}

struct admin_result admin_show_traffic_history(struct io *io, const struct admin_call *call)
{
    AUTO(callees) callees = admin_find_callees(io, call);
    if (callees == NULL)
        return admin_failure(404, "show the traffic", "no host has this id");
    AUTO(traffic_intervals) sum = mem_new(struct traffic_intervals);
    uint64_t now_ms = io_wall_ms(io);
    node_traffic_history(io, call->node, callees, sum);
    json_t *intervals = json_array();
    json_t *bounds = json_array();
    for (uint32_t i = sum->count; i-- > 0;)
        (void)json_array_append_new(intervals, describe_interval(sum->of[i]));
    for (unsigned i = 0; i < HISTOGRAM_BOUNDS; i++)
        (void)json_array_append_new(bounds, admin_json_number(histogram_bound_ns(i) / 1000));
    return admin_ok(json_pack("{s:o, s:i, s:o, s:o, s:o}", "now_ms", admin_json_number(now_ms),
                              "interval_seconds", HISTORY_INTERVAL_S, "latency_bounds_us", bounds,
                              "intervals", intervals, "missing", admin_describe_missing(callees)));
}

/* --- metrics --- */

/* The names of external users come from an identity provider. */
void admin_append_label(struct bytes *out, const char *name)
{
    for (; *name != '\0'; name++) {
        if (*name < ' ' || *name > '~' || strchr("\"\\%", *name) != NULL)
            bytes_append_format(out, "%%%02X", (uint8_t)*name);
        else
            bytes_append_byte(out, (uint8_t)*name);
    }
}

static void render_list(struct bytes *out, const char *label, const struct load_list *list)
{
    static const struct {
        const char *name, *help;
    } series[] = {
        {"requests", "Requests completed"},
        {"client_errors", "Responses with a 4xx status"},
        {"server_errors", "Responses with a 5xx status"},
        {"received_bytes", "Bytes of request bodies received"},
        {"sent_bytes", "Bytes of responses sent"},
    };
    for (size_t i = 0; i < sizeof series / sizeof *series; i++) {
        AUTO_STRING name = mem_format("shale_%s_%s_total", label, series[i].name);
        bytes_append_format(out, "# HELP %s %s, by %s.\n# TYPE %s counter\n", name, series[i].help,
                            label, name);
        for (uint32_t k = 0; k < list->count; k++) {
            const struct load *load = &list->rows[k].load;
            const uint64_t values[] = {load->requests, load->client_errors, load->server_errors,
                                       load->received_bytes, load->sent_bytes};
            bytes_append_format(out, "%s{%s=\"", name, label);
            admin_append_label(out, list->rows[k].name);
            bytes_append_format(out, "\"} %" PRIu64 "\n", values[i]);
        }
    }
}

struct admin_result admin_show_traffic_metrics(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(ranking) ranking = {.period = LOAD_TOTAL};
    AUTO_VALUE(bytes) text = {.max = METRICS_BYTES_MAX};
    node_traffic_rank_own(call->node, LOAD_TABLE_NAMES_MAX, &ranking);
    render_list(&text, "bucket", &ranking.lists[LOAD_OF_BUCKETS]);
    render_list(&text, "user", &ranking.lists[LOAD_OF_USERS]);
    AUTO_VALUE(load_list) teams = {0};
    node_traffic_of_teams(call->node, &teams);
    if (teams.count > 0)
        render_list(&text, "account", &teams);
    assert(!text.overflow);
    exchange_header_text(call->exchange, "Content-Type",
                         "text/plain; version=0.0.4; charset=utf-8");
    (void)exchange_respond(io, call->exchange, 200, bytes_slice(&text)); /* or the client left */
    return ADMIN_RESPONDED;
}
