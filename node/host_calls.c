/* See node/host_calls.h. */
#include "node/host_calls.h"

#include "cluster/cluster.h"
#include "node_core.h"
#include "rpc/gateway_id.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"

#include <stdio.h>

#define CALL_NS_MAX IO_NS_PER_S
static_assert((int)HOST_CALL_BYTES_MAX <= (int)RPC_RELAY_HEAD_BYTES_MAX, "gateways respond too");

/* --- serving --- */

struct arrival {
    const struct host_handler *handler;
    struct slice request;
    struct bytes *response;
    enum err result;
};

static void run_handler(struct io *io, void *argument)
{
    struct arrival *arrival = argument;
    struct codec in = codec_reader(arrival->request);
    struct codec out = codec_writer(arrival->response);
    arrival->result = arrival->handler->run(io, arrival->handler->context, &in, &out);
    if (arrival->result == OK)
        arrival->result = codec_finish(&out, "response to a host");
}

static enum err serve(struct io *io, void *handler, const struct rpc_arrival *request,
                      struct rpc_answer *answer)
{
    struct arrival arrival = {handler, request->head, &answer->head, OK};
    io_call(io, io_reactor(io, 0), run_handler, &arrival);
    return arrival.result;
}

static struct host_handler *handler_of(struct node *node, enum host_call_kind kind)
{
    assert(kind >= HOST_CALL_TRAFFIC);
    assert(kind < HOST_CALL_END);
    return &node->handlers[kind - HOST_CALL_TRAFFIC];
}

void host_calls_handle(struct node *node, enum host_call_kind kind, struct host_handler handler)
{
    assert(handler_of(node, kind)->run == NULL);
    *handler_of(node, kind) = handler;
    if (node_cluster(node) != NULL)
        rpc_handle(cluster_rpc(node_cluster(node)), (uint16_t)kind, serve, handler_of(node, kind));
}

/* --- whom to call --- */

static uint64_t own_id(struct node *node)
{
    return storage_identity_of(node_storage(node))->node_id;
}

static void add_callee(struct callees *callees, uint64_t id, const char *name, bool is_offline)
{
    if (callees->count == CALLEES_MAX)
        return;
    struct callee *callee = &callees->of[callees->count++];
    *callee = (struct callee){.id = id, .is_offline = is_offline};
    (void)snprintf(callee->name, sizeof callee->name, "%s", name); /* it may be cut */
}

struct callees *callees_find(struct io *io, struct node *node)
{
    struct callees *callees = mem_new(struct callees);
    struct cluster *cluster = node_cluster(node);
    add_callee(callees, own_id(node), cluster != NULL ? cluster_own_address(cluster) : "local",
               false);
    if (cluster == NULL)
        return callees;
    struct host_state *hosts = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *hosts);
    uint32_t count = connections_show(cluster_connections(cluster), hosts);
    for (uint32_t i = 0; i < count; i++)
        add_callee(callees, hosts[i].node_id, hosts[i].address, !hosts[i].here);
    mem_free(hosts);

    AUTO(gateway_list) gateways = NULL;
    SCOPED_TIMEOUT(io, CALL_NS_MAX);
    callees->lacks_gateways = meta_gateways_list(io, node_meta_client(node), &gateways) != OK;
    for (uint32_t i = 0; !callees->lacks_gateways && i < gateways->count; i++) {
        if (!gateways->of[i].expired && gateways->of[i].id != own_id(node))
            add_callee(callees, gateways->of[i].id, gateways->of[i].name, false);
    }
    return callees;
}

bool callees_select(struct callees *callees, uint64_t id)
{
    for (uint32_t i = 0; i < callees->count; i++) {
        if (callees->of[i].id != id)
            continue;
        callees->of[0] = callees->of[i];
        callees->count = 1;
        callees->lacks_gateways = false;
        return true;
    }
    return false;
}

/* --- calling --- */

struct round {
    struct node *node;
    struct callees *callees;
    const struct host_call *call;
};

static enum err ask(struct io *io, struct node *node, uint64_t id, const struct host_call *call,
                    struct rpc_answer *out_answer)
{
    if (id == own_id(node)) {
        assert(handler_of(node, call->kind)->run != NULL);
        out_answer->head.max = HOST_CALL_BYTES_MAX;
        return serve(io, handler_of(node, call->kind), &(struct rpc_arrival){.head = call->request},
                     out_answer);
    }
    struct rpc_request request = {
        .kind = (uint16_t)call->kind, .class = RPC_CONSENSUS, .head = call->request};
    if (node_id_is_gateway(id))
        return rpc_relay_call(io, node_relay(node), id, &request, out_answer);
    struct rpc_peer *peer = connections_find(io, cluster_connections(node_cluster(node)), id);
    return peer != NULL ? rpc_call(io, peer, &request, out_answer) : ERR_CLOSED;
}

static void call_host(struct io *io, uint32_t index, void *context)
{
    const struct round *round = context;
    struct callee *callee = &round->callees->of[index];
    AUTO_VALUE(rpc_answer) answer = {0};
    if (callee->is_offline)
        return;
    SCOPED_TIMEOUT(io, CALL_NS_MAX);
    callee->result = ask(io, round->node, callee->id, round->call, &answer);
    struct codec in = codec_reader(bytes_slice(&answer.head));
    if (callee->result == OK && round->call->read != NULL)
        callee->result = round->call->read(round->call->context, callee, &in);
}

void host_calls_run(struct io *io, struct node *node, struct callees *callees,
                    const struct host_call *call)
{
    assert(io_reactor_index(io) == 0);
    struct round round = {node, callees, call};
    for (uint32_t i = 0; i < callees->count; i++)
        callees->of[i].result = ERR_CLOSED;
    (void)fan_out(io, callees->count, CALLEES_MAX, call_host, &round); /* the results tell */
}

const char *host_call_failure(enum err result)
{
    assert(result != OK);
    return result == ERR_STARTING ? "starting" : "no response";
}
