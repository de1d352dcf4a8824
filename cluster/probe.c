/* See probe.h. */
#include "probe.h"

#include "cluster/endpoints.h"
#include "cluster_core.h"
#include "rpc/hint.h"
#include "rpc/quiet.h"
#include "runtime/deadline.h"

enum err probe_judge(struct io *io, void *context, struct rpc_identity *peer,
                     struct bytes *out_reason)
{
    struct cluster *cluster = context;
    struct hello hello = {0};
    bool is_member = false;
    assert(io == cluster->home);
    struct codec codec = codec_reader(peer->hello);
    hello_walk(&codec, &hello);
    TRY(codec_finish(&codec, "hello"));
    TRY(hello_judge(&(struct hello){0}, &cluster->members, cluster_secret(cluster), &hello,
                    peer->key, &is_member, out_reason));
    LIST_EACH(struct probe, probe, &cluster->probes, node)
    {
        if (probe->peer != peer->called)
            continue;
        if (hello.incarnation.bytes > 0)
            memcpy(probe->incarnation, hello.incarnation.data, hello.incarnation.bytes);
        probe->hello = hello;
        probe->hello.incarnation.data = probe->incarnation;
    }
    return OK;
}

enum err probe_open(struct io *io, struct cluster *cluster, const char *address,
                    struct probe *probe)
{
    *probe = (struct probe){.peer = rpc_peer_new(io, cluster->probe_rpc, address)};
    rpc_peer_set_quiet(probe->peer);
    list_push_back(&cluster->probes, &probe->node);
    uint8_t claims = false;
    struct rpc_request request = {.kind = KIND_FOUNDING, .head = slice_of(&claims, 1)};
    enum err err = WITH_DETACHED_TIMEOUT(io, PROBE_NS, rpc_call(io, probe->peer, &request, NULL));
    return probe->hello.life != 0 ? OK : err; /* the call only serves to await the handshake */
}

void probe_close(struct io *io, struct cluster *cluster, struct probe *probe)
{
    list_remove(&cluster->probes, &probe->node);
    rpc_peer_free(io, probe->peer);
}

bool probe_find_endpoint(struct io *io, const struct cluster *cluster, const struct member *member,
                         char out[HOST_ADDRESS_BYTES_MAX])
{
    struct rpc_peer *peer = connections_find(io, cluster->connections, member->node_id);
    return (peer != NULL && rpc_peer_get_hint(peer, out, HOST_ADDRESS_BYTES_MAX)) ||
           endpoints_find_saved(bytes_slice(&cluster->saved_endpoints), member, out);
}
