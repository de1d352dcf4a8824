/* See node/traffic.h. */
#include "node/traffic.h"

#include "base/codec.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "meta/gateways.h"
#include "node_cluster.h"
#include "rpc/gateway_id.h"
#include "runtime/fan_out.h"

enum { KIND_TRAFFIC = 0x0d0, TRAFFIC_VERSION = 1 };
#define CALL_NS_MAX IO_NS_PER_S
static_assert(HISTOGRAM_BOUNDS == 19, "other buckets need another TRAFFIC_VERSION");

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

static enum err handle_traffic(struct io *io, void *gateway, const struct rpc_arrival *arrival,
                               struct rpc_answer *answer)
{
    (void)io, (void)arrival; /* the request has no fields */
    struct host_traffic host = own_traffic(gateway);
    struct codec codec = codec_writer(&answer->head);
    code_traffic(&codec, &host);
    return codec_finish(&codec, "traffic report");
}

void node_traffic_serve(struct cluster *cluster, struct gateway *gateway)
{
    rpc_handle(cluster_rpc(cluster), KIND_TRAFFIC, handle_traffic, gateway);
}

struct call {
    struct host_traffic host;
    bool succeeded;
};

struct round {
    struct node *node;
    uint32_t count;
    struct call calls[NODE_TRAFFIC_HOSTS_MAX - 1];
};

static enum err ask(struct io *io, struct node *node, uint64_t id, struct rpc_answer *out_answer)
{
    struct rpc_request request = {.kind = KIND_TRAFFIC, .class = RPC_CONSENSUS};
    if (node_id_is_gateway(id))
        return rpc_relay_call(io, node_relay(node), id, &request, out_answer);
    struct rpc_peer *peer = connections_find(io, cluster_connections(node_cluster(node)), id);
    return peer != NULL ? rpc_call(io, peer, &request, out_answer) : ERR_CLOSED;
}

static void call_host(struct io *io, uint32_t index, void *context)
{
    struct round *round = context;
    struct call *call = &round->calls[index];
    AUTO_VALUE(rpc_answer) answer = {0};
    (void)io_set_deadline(io, io_now_ns(io) + CALL_NS_MAX); /* fan_out resets it */
    if (ask(io, round->node, call->host.node_id, &answer) != OK)
        return;
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    code_traffic(&codec, &call->host);
    call->succeeded = codec_finish(&codec, "traffic report") == OK;
}

static void add_host(struct round *round, uint64_t id)
{
    if (round->count < NODE_TRAFFIC_HOSTS_MAX - 1)
        round->calls[round->count++].host.node_id = id;
}

static void add_members(struct round *round)
{
    struct host_state *hosts = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *hosts);
    uint32_t count = connections_show(cluster_connections(node_cluster(round->node)), hosts);
    for (uint32_t i = 0; i < count; i++) {
        if (hosts[i].here)
            add_host(round, hosts[i].node_id);
    }
    mem_free(hosts);
}

static void add_gateways(struct io *io, struct round *round, uint64_t own_id)
{
    AUTO(gateway_list) gateways = NULL;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS_MAX);
    enum err err = meta_gateways_list(io, node_meta_client(round->node), &gateways);
    (void)io_set_deadline(io, former_ns);
    for (uint32_t i = 0; err == OK && i < gateways->count; i++) {
        if (!gateways->of[i].expired && gateways->of[i].id != own_id)
            add_host(round, gateways->of[i].id);
    }
}

uint32_t node_traffic_collect(struct io *io, struct node *node,
                              struct host_traffic out_hosts[NODE_TRAFFIC_HOSTS_MAX])
{
    out_hosts[0] = own_traffic(node_gateway(node));
    out_hosts[0].node_id = storage_identity_of(node_storage(node))->node_id;
    if (node_cluster(node) == NULL)
        return 1;
    struct round *round = mem_new(struct round);
    round->node = node;
    add_members(round);
    add_gateways(io, round, out_hosts[0].node_id);
    (void)fan_out(io, round->count, NODE_TRAFFIC_HOSTS_MAX, call_host, round); /* or fewer report */
    uint32_t count = 1;
    for (uint32_t i = 0; i < round->count; i++)
        if (round->calls[i].succeeded)
            out_hosts[count++] = round->calls[i].host;
    mem_free(round);
    return count;
}
