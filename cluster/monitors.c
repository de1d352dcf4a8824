/* See monitors.h. */
#include "monitors.h"

#include "base/mem.h"
#include "rpc/gateway_id.h"
#include "runtime/sync.h"

#include <assert.h>

enum { KIND_HEARTBEAT = 0x023, RECEIVED_MAX = 2 * CLUSTER_HOSTS_MAX }; /* 0x022 is retired */
static_assert(SYMPTOM_LIST_BYTES_MAX + MONITOR_VIEW_BYTES_MAX + 1024 <= RPC_HEAD_BYTES_MAX);
#define HEARTBEAT_NS (500 * IO_NS_PER_MS)
#define REPORT_NS (3 * HEARTBEAT_NS)    /* a report is recent for this long */
#define VIEW_NS (4 * HEARTBEAT_NS)      /* a view is current for this long */
#define SERVING_NS (10 * HEARTBEAT_NS)  /* a host stays a monitor for this long */
#define SYMPTOMS_NS (20 * HEARTBEAT_NS) /* they last longer, because a sick host reports rarely */

/* One of this host's monitors. */
struct source {
    struct monitors *monitors;
    uint64_t node_id; /* 0: this entry is unused */
    bool is_calling;
    uint64_t due_ns;     /* of the next heartbeat */
    uint64_t replied_ns; /* 0: the last heartbeat failed */
    uint64_t digest;     /* of the last reply */
    uint64_t view_hash;  /* 0: `view` is not valid */
    struct monitor_view view;
    struct bytes symptom_list;
};

/* The last report of a process, from a heartbeat or a reply. */
struct received {
    uint64_t node_id, received_ns;
    struct host_report report;
    uint64_t source; /* see struct seen_listener */
    struct symptoms symptoms;
};

struct monitors {
    struct io *home;
    const struct connections *connections;
    const struct reporter *reporter;
    struct source sources[SOURCES_MAX];
    struct fiber_group senders;
    uint32_t received_count;
    struct received received[RECEIVED_MAX];
    /* As a monitor. */
    uint64_t serving_until_ns;
    struct bytes view; /* encoded */
    uint64_t view_hash;
    struct bytes symptom_list;
};

static uint64_t hash_of_view(struct slice encoded)
{
    return hash64_of(encoded) | 1;
}

static uint64_t hash_of_list(const struct bytes *list)
{
    return list->bytes > 0 ? hash_of_view(bytes_slice(list)) : 0;
}

static bool contains(const uint64_t *node_ids, uint32_t count, uint64_t node_id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (node_ids[i] == node_id)
            return true;
    }
    return false;
}

/* --- reports --- */

static struct host_report own_report(struct io *io, const struct reporter *reporter)
{
    struct host_report report = {
        .digest = reporter->digest, .listener = reporter->listener, .problems = reporter->problems};
    if (reporter->skipped_items != NULL && gauge_value(reporter->skipped_items) > 0)
        report.problems |= HOST_SKIPPED_ITEMS;
    if (reporter->describe_clock != NULL)
        reporter->describe_clock(io, reporter->clock, &report);
    return report;
}

/* RECEIVED_MAX: there is none. */
static uint32_t find_received(const struct monitors *monitors, uint64_t node_id)
{
    for (uint32_t i = 0; i < monitors->received_count; i++) {
        if (monitors->received[i].node_id == node_id)
            return i;
    }
    return RECEIVED_MAX;
}

/* A full table gives up its oldest entry. */
static uint32_t make_room(struct monitors *monitors)
{
    if (monitors->received_count < RECEIVED_MAX)
        return monitors->received_count++;
    uint32_t oldest = 0;
    for (uint32_t i = 1; i < RECEIVED_MAX; i++) {
        if (monitors->received[i].received_ns < monitors->received[oldest].received_ns)
            oldest = i;
    }
    return oldest;
}

/* `source` is 0 for a reply. */
static void take_report(struct io *io, struct monitors *monitors, uint64_t node_id, uint64_t source,
                        const struct host_report *report, const struct symptoms *symptoms)
{
    uint32_t at = find_received(monitors, node_id);
    /* Of a caller outside the member table, such as a gateway, nothing else is of use. */
    if (at == RECEIVED_MAX && report->problems == 0 && symptoms->link_count == 0 &&
        connections_find(io, monitors->connections, node_id) == NULL)
        return;
    if (source == 0 && at < RECEIVED_MAX)
        source = monitors->received[at].source;
    monitors->received[at < RECEIVED_MAX ? at : make_room(monitors)] =
        (struct received){node_id, io_now_ns(io), *report, source, *symptoms};
}

static bool is_recent(struct io *io, const struct received *received)
{
    return io_now_ns(io) < received->received_ns + REPORT_NS;
}

bool monitors_last_report(struct io *io, const struct monitors *monitors, uint64_t node_id,
                          struct host_report *out_report)
{
    uint32_t at = find_received(monitors, node_id);
    if (at == RECEIVED_MAX || !is_recent(io, &monitors->received[at]))
        return false;
    uint64_t age_ms = (io_now_ns(io) - monitors->received[at].received_ns) / IO_NS_PER_MS;
    *out_report = monitors->received[at].report;
    out_report->system_ms += out_report->system_ms != 0 ? age_ms : 0;
    out_report->agreed_ms += out_report->agreed_ms != 0 ? age_ms : 0;
    return true;
}

static struct seen_listener own_sighting(struct io *io, const struct monitors *monitors,
                                         uint64_t node_id)
{
    uint32_t at = find_received(monitors, node_id);
    if (at == RECEIVED_MAX || !is_recent(io, &monitors->received[at]))
        return (struct seen_listener){0};
    return (struct seen_listener){monitors->received[at].report.listener,
                                  monitors->received[at].source};
}

static void add_process(struct process_ids *ids, uint64_t node_id)
{
    if (ids->count < CLUSTER_HOSTS_MAX && !contains(ids->of, ids->count, node_id))
        ids->of[ids->count++] = node_id;
}

static void add_troubled(struct io *io, const struct monitors *monitors, struct monitor_view *view)
{
    for (uint32_t i = 0; i < monitors->received_count && view->troubled_count < CLUSTER_HOSTS_MAX;
         i++) {
        const struct received *received = &monitors->received[i];
        if (received->report.problems != 0 && is_recent(io, received))
            view->troubled[view->troubled_count++] = (struct troubled_process){
                .node_id = received->node_id, .problems = received->report.problems};
    }
}

/* --- symptoms --- */

static bool has_symptoms(struct io *io, const struct received *received)
{
    return !symptoms_are_empty(&received->symptoms) &&
           io_now_ns(io) < received->received_ns + SYMPTOMS_NS;
}

static bool has_list(struct io *io, const struct source *source)
{
    return source->symptom_list.bytes > 0 && source->replied_ns != 0 &&
           io_now_ns(io) < source->replied_ns + VIEW_NS;
}

static void publish_symptoms(struct io *io, struct monitors *monitors)
{
    bytes_clear(&monitors->symptom_list);
    struct codec codec = codec_writer(&monitors->symptom_list);
    uint32_t gateways = 0;
    for (uint32_t i = 0; i < monitors->received_count; i++) {
        const struct received *received = &monitors->received[i];
        if (!has_symptoms(io, received))
            continue;
        if (connections_find(io, monitors->connections, received->node_id) != NULL ||
            (node_id_is_gateway(received->node_id) && received->symptoms.link_count > 0 &&
             gateways++ < DIAGNOSIS_GATEWAYS_MAX))
            symptom_entry_walk(&codec,
                               &(struct symptom_entry){received->node_id, received->symptoms});
    }
    assert(!monitors->symptom_list.overflow);
}

bool monitors_have_symptoms(struct io *io, const struct monitors *monitors)
{
    bool have_any = false;
    for (uint32_t i = 0; i < monitors->received_count; i++)
        have_any |= has_symptoms(io, &monitors->received[i]);
    for (uint32_t i = 0; i < SOURCES_MAX; i++)
        have_any |= has_list(io, &monitors->sources[i]);
    return have_any;
}

void monitors_fill_symptoms(struct io *io, const struct monitors *monitors,
                            struct diagnosis *diagnosis)
{
    for (const struct source *source = monitors->sources; source < monitors->sources + SOURCES_MAX;
         source++) {
        struct codec codec = codec_reader(bytes_slice(&source->symptom_list));
        while (has_list(io, source) && codec.in.rest.bytes > 0) {
            struct symptom_entry entry = {0};
            symptom_entry_walk(&codec, &entry);
            if (codec.in.failed)
                break;
            diagnosis_set_symptoms(diagnosis, entry.node_id, &entry.symptoms);
        }
    }
    for (uint32_t i = 0; i < monitors->received_count; i++) {
        const struct received *received = &monitors->received[i];
        if (is_recent(io, received) || has_symptoms(io, received))
            diagnosis_set_symptoms(diagnosis, received->node_id, &received->symptoms);
    }
}

/* --- as a monitor --- */

struct arrival {
    struct monitors *monitors;
    uint64_t node_id, source;
    struct monitor_heartbeat heartbeat;
    struct symptom_exchange exchange;
    struct bytes *out_reply;
};

static void receive_at_home(struct io *io, void *argument)
{
    const struct arrival *arrival = argument;
    struct monitors *monitors = arrival->monitors;
    monitors->serving_until_ns = io_now_ns(io) + SERVING_NS;
    take_report(io, monitors, arrival->node_id, arrival->source, &arrival->heartbeat.report,
                &arrival->exchange.own);
    struct host_report own = own_report(io, monitors->reporter);
    struct codec codec = codec_writer(arrival->out_reply);
    struct symptom_exchange exchange = {.own = monitors->reporter->symptoms,
                                        .list_hash = hash_of_list(&monitors->symptom_list)};
    if (arrival->exchange.list_hash != exchange.list_hash)
        exchange.list = bytes_slice(&monitors->symptom_list);
    symptom_exchange_walk(&codec, &exchange);
    host_report_walk(&codec, &own);
    if (arrival->heartbeat.view_hash != monitors->view_hash)
        bytes_append(arrival->out_reply, bytes_slice(&monitors->view));
}

static enum err handle_heartbeat(struct io *io, void *monitors, const struct rpc_arrival *request,
                                 struct rpc_answer *answer)
{
    struct arrival arrival = {.monitors = monitors,
                              .node_id = request->peer->id,
                              .source = hash64_of(slice_of_text(request->peer->address)),
                              .out_reply = &answer->head};
    if (request->peer->id == 0)
        return FAIL(ERR_MISMATCH, "heartbeat from a non-member address=%s", request->peer->address);
    struct codec codec = codec_reader(request->head);
    symptom_exchange_walk(&codec, &arrival.exchange);
    monitor_heartbeat_walk(&codec, &arrival.heartbeat);
    TRY(codec_finish(&codec, "heartbeat"));
    io_call(io, arrival.monitors->home, receive_at_home, &arrival);
    return OK;
}

void monitors_publish(struct io *io, struct monitors *monitors, struct monitor_view *view)
{
    for (uint32_t i = 0; i < view->count; i++) {
        struct observation *host = &view->of[i];
        struct host_report last;
        if (host->online && monitors_last_report(io, monitors, host->node_id, &last))
            host->digest = last.digest;
        host->seen = own_sighting(io, monitors, host->node_id);
    }
    add_troubled(io, monitors, view);
    publish_symptoms(io, monitors);
    bytes_clear(&monitors->view);
    struct codec codec = codec_writer(&monitors->view);
    monitor_view_walk(&codec, view);
    enum err err = codec_finish(&codec, "monitor view");
    assert(err == OK);
    monitors->view_hash = hash_of_view(bytes_slice(&monitors->view));
}

bool monitors_is_serving(struct io *io, const struct monitors *monitors)
{
    return io_now_ns(io) < monitors->serving_until_ns;
}

/* --- sending heartbeats --- */

static enum err call(struct io *io, const struct source *source, struct rpc_answer *answer)
{
    struct rpc_peer *peer = connections_find(io, source->monitors->connections, source->node_id);
    if (peer == NULL)
        return ERR_CLOSED;
    struct monitor_heartbeat heartbeat = {own_report(io, source->monitors->reporter),
                                          source->view_hash};
    struct symptom_exchange exchange = {.own = source->monitors->reporter->symptoms,
                                        .list_hash = hash_of_list(&source->symptom_list)};
    AUTO_VALUE(bytes) head = {.max = 2 * sizeof heartbeat + sizeof exchange};
    struct codec codec = codec_writer(&head);
    symptom_exchange_walk(&codec, &exchange);
    monitor_heartbeat_walk(&codec, &heartbeat);
    struct rpc_request request = {.kind = KIND_HEARTBEAT, .head = bytes_slice(&head)};
    (void)io_set_deadline(io, io_now_ns(io) + VIEW_NS);
    return rpc_call(io, peer, &request, answer);
}

static enum err take_reply(struct io *io, struct source *source, struct slice reply)
{
    struct host_report report = {0};
    struct codec codec = codec_reader(reply);
    struct symptom_exchange exchange = {0};
    symptom_exchange_walk(&codec, &exchange);
    host_report_walk(&codec, &report);
    struct slice view = codec.in.rest;
    if (view.bytes > 0 || source->view_hash == 0) {
        source->view_hash = 0;
        monitor_view_walk(&codec, &source->view);
    }
    TRY(codec_finish(&codec, "reply to a heartbeat"));
    if (view.bytes > 0)
        source->view_hash = hash_of_view(view);
    source->digest = report.digest;
    take_report(io, source->monitors, source->node_id, 0, &report, &exchange.own);
    if (exchange.list_hash != hash_of_list(&source->symptom_list)) {
        bytes_clear(&source->symptom_list);
        bytes_append(&source->symptom_list, exchange.list);
    }
    return OK;
}

static void send_fiber(struct io *io, void *argument)
{
    struct source *source = argument;
    uint64_t node_id = source->node_id;
    AUTO_VALUE(rpc_answer) answer = {0};
    source->is_calling = true;
    enum err err = call(io, source, &answer);
    source->is_calling = false;
    if (source->node_id != node_id)
        return; /* it was replaced during the call */
    if (err == OK)
        err = take_reply(io, source, bytes_slice(&answer.head));
    source->replied_ns = err == OK ? io_now_ns(io) : 0;
}

void monitors_send(struct io *io, struct monitors *monitors, const uint64_t *node_ids,
                   uint32_t count)
{
    assert(count <= SOURCES_MAX);
    for (uint32_t i = 0; i < SOURCES_MAX; i++) {
        struct source *source = &monitors->sources[i];
        if (!contains(node_ids, count, source->node_id))
            source->node_id = source->due_ns = source->replied_ns = source->view_hash = 0;
        for (uint32_t j = 0; j < count && source->node_id == 0; j++) {
            if (!monitors_include(monitors, node_ids[j]))
                source->node_id = node_ids[j];
        }
        if (source->node_id == 0 || source->is_calling || io_now_ns(io) < source->due_ns)
            continue;
        source->due_ns = io_now_ns(io) + HEARTBEAT_NS;
        (void)fiber_group_spawn(io, &monitors->senders, send_fiber, source); /* as if it was lost */
    }
}

/* --- reading the views --- */

bool monitors_include(const struct monitors *monitors, uint64_t node_id)
{
    for (uint32_t i = 0; i < SOURCES_MAX; i++) {
        if (monitors->sources[i].node_id == node_id)
            return true;
    }
    return false;
}

static bool is_current(struct io *io, const struct source *source)
{
    return source->replied_ns != 0 && io_now_ns(io) < source->replied_ns + VIEW_NS;
}

uint32_t monitors_list(struct io *io, const struct monitors *monitors,
                       uint64_t out_node_ids[SOURCES_MAX], uint64_t out_hashes[SOURCES_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < SOURCES_MAX; i++) {
        if (!is_current(io, &monitors->sources[i]))
            continue;
        out_node_ids[count] = monitors->sources[i].node_id;
        out_hashes[count++] = monitors->sources[i].view.members_hash;
    }
    return count;
}

static const struct observation *find_observation(const struct monitor_view *view, uint64_t node_id)
{
    for (uint32_t i = 0; i < view->count; i++) {
        if (view->of[i].node_id == node_id)
            return &view->of[i];
    }
    return NULL;
}

struct monitors_report monitors_report(struct io *io, const struct monitors *monitors,
                                       uint64_t node_id)
{
    struct monitors_report report = {.seen = own_sighting(io, monitors, node_id)};
    uint64_t digest_ns = 0;
    for (uint32_t i = 0; i < SOURCES_MAX; i++) {
        const struct source *source = &monitors->sources[i];
        /* Only a round trip shows that the link to a monitor works in both directions (I180). */
        if (source->node_id == node_id) {
            report.digest = is_current(io, source) ? source->digest : 0;
            digest_ns = UINT64_MAX;
        }
        const struct observation *host =
            is_current(io, source) ? find_observation(&source->view, node_id) : NULL;
        if (host == NULL)
            continue;
        if (report.seen.source == 0 && host->seen.listener.port != 0)
            report.seen = host->seen;
        report.offline |= !host->online;
        if (host->online && source->replied_ns > report.online_ns)
            report.online_ns = source->replied_ns;
        if (host->digest != 0 && source->replied_ns > digest_ns) {
            report.digest = host->digest;
            digest_ns = source->replied_ns;
        }
    }
    return report;
}

struct process_ids monitors_list_with(struct io *io, const struct monitors *monitors,
                                      enum host_problem problem)
{
    struct process_ids ids = {.count = 0};
    for (uint32_t i = 0; i < monitors->received_count; i++) {
        const struct received *received = &monitors->received[i];
        if ((received->report.problems & problem) != 0 && is_recent(io, received))
            add_process(&ids, received->node_id);
    }
    for (uint32_t i = 0; i < SOURCES_MAX; i++) {
        const struct monitor_view *view = &monitors->sources[i].view;
        for (uint32_t j = 0; is_current(io, &monitors->sources[i]) && j < view->troubled_count;
             j++) {
            struct host_report direct;
            const struct troubled_process *seen = &view->troubled[j];
            if ((seen->problems & problem) != 0 &&
                !monitors_last_report(io, monitors, seen->node_id, &direct))
                add_process(&ids, seen->node_id);
        }
    }
    return ids;
}

/* --- life cycle --- */

struct monitors *monitors_new(struct io *io, struct rpc *rpc, const struct connections *connections,
                              const struct reporter *reporter)
{
    struct monitors *monitors = mem_new(struct monitors);
    monitors->home = io;
    monitors->connections = connections;
    monitors->reporter = reporter;
    monitors->view.max = MONITOR_VIEW_BYTES_MAX;
    monitors->symptom_list.max = SYMPTOM_LIST_BYTES_MAX;
    for (uint32_t i = 0; i < SOURCES_MAX; i++) {
        monitors->sources[i].monitors = monitors;
        monitors->sources[i].symptom_list.max = SYMPTOM_LIST_BYTES_MAX;
    }
    fiber_group_init(&monitors->senders);
    monitors_publish(io, monitors, &(struct monitor_view){.count = 0});
    rpc_handle(rpc, KIND_HEARTBEAT, handle_heartbeat, monitors);
    return monitors;
}

void monitors_stop(struct io *io, struct monitors *monitors)
{
    fiber_group_wait(io, &monitors->senders);
}

void monitors_free(struct monitors *monitors)
{
    bytes_deinit(&monitors->view);
    bytes_deinit(&monitors->symptom_list);
    for (uint32_t i = 0; i < SOURCES_MAX; i++)
        bytes_deinit(&monitors->sources[i].symptom_list);
    mem_free(monitors);
}
