/* See cluster/metadata_peers.h. Handlers run on the reactor of their connection and go to the home
 * of the group that is addressed. */
#include "cluster/metadata_peers.h"
#include "base/mem.h"
#include "runtime/deadline.h"
#include "runtime/sync.h"
#include <assert.h>

enum { KIND_MESSAGE = 0x100, KIND_QUESTION = 0x101 };
/* A message that waited longer for its connection tells nothing that is still true. */
#define MESSAGE_NS (2 * IO_NS_PER_S)
static_assert((int)META_REQUEST_BYTES_MAX <= (int)RPC_BODY_BYTES_MAX);
static_assert((int)META_HOSTS_MAX == (int)CLUSTER_HOSTS_MAX);

/* The root group as one reactor knows it. */
struct attachment {
    struct meta_group *group;   /* NULL: there is none */
    struct fiber_group serving; /* questions to it or its ranges */
};

struct metadata_peers {
    const struct connections *connections;
    struct attachment reactors[];
};

/* --- payloads: in the head, or as body when they are longer --- */

static struct io_part body_of(struct slice payload)
{
    if (payload.bytes <= RPC_HEAD_BYTES_MAX)
        return (struct io_part){0};
    struct buf *buf = buf_new(payload.bytes);
    memcpy(buf->data, payload.data, payload.bytes);
    return (struct io_part){.buf = buf, .bytes = payload.bytes};
}

static struct slice payload_of(struct slice head, const struct io_part *body)
{
    return body->buf == NULL ? head : buf_slice(body->buf, body->offset, body->bytes);
}

/* Release the body. */
static struct rpc_request request_of(uint16_t kind, struct slice payload)
{
    struct rpc_request request = {.kind = kind, .class = RPC_CONSENSUS, .body = body_of(payload)};
    if (request.body.buf == NULL)
        request.head = payload;
    return request;
}

static void request_release(struct rpc_request *request)
{
    if (request->body.buf != NULL)
        buf_unref(request->body.buf);
}

/* --- to others --- */

static void send(struct io *io, void *context, uint64_t to_host, struct slice message)
{
    const struct metadata_peers *peers = context;
    struct rpc_peer *peer = connections_find(io, peers->connections, to_host);
    if (peer == NULL || message.bytes > RPC_BODY_BYTES_MAX)
        return;
    SCOPED_DETACHED_TIMEOUT(io, MESSAGE_NS);
    struct rpc_request request = request_of(KIND_MESSAGE, message);
    rpc_send(io, peer, &request);
    request_release(&request);
}

static enum err call(struct io *io, void *context, uint64_t to_host, struct slice question,
                     struct bytes *out_reply)
{
    const struct metadata_peers *peers = context;
    struct rpc_peer *peer = connections_find(io, peers->connections, to_host);
    if (peer == NULL)
        return FAIL(ERR_CLOSED, "unknown cluster host");
    struct rpc_request request = request_of(KIND_QUESTION, question);
    AUTO_VALUE(rpc_answer) answer = {0};
    enum err result = rpc_call(io, peer, &request, &answer);
    request_release(&request);
    TRY(result == ERR_STARTING ? ERR_CLOSED : result);
    struct slice reply = payload_of(bytes_slice(&answer.head), &answer.body);
    if (reply.bytes > META_REQUEST_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "reply from another host is too large bytes=%zu", reply.bytes);
    bytes_append(out_reply, reply);
    return OK;
}

/* --- for others --- */

struct arrived {
    struct metadata_peers *peers;
    struct slice payload;
    uint64_t deadline_ns;
    struct bytes reply;
    enum err result;
};

static enum err bring_home(struct io *io, void *context, const struct rpc_arrival *arrival,
                           fiber_fn *fn, struct arrived *arrived)
{
    if (arrival->peer->id == 0)
        return FAIL(ERR_MISMATCH, "metadata request from a non-member address=%s",
                    arrival->peer->address);
    arrived->peers = context;
    arrived->payload = payload_of(arrival->head, &arrival->body);
    arrived->deadline_ns = io_deadline(io);
    io_call(io, meta_group_reactor_for(io, arrived->payload), fn, arrived);
    return arrived->result;
}

static void receive_at_home(struct io *io, void *argument)
{
    const struct arrived *arrived = argument;
    struct meta_group *group = arrived->peers->reactors[io_reactor_index(io)].group;
    if (group != NULL)
        meta_group_receive(group, arrived->payload);
}

static enum err handle_message(struct io *io, void *context, const struct rpc_arrival *arrival,
                               struct rpc_answer *answer)
{
    struct arrived arrived = {0};
    (void)answer; /* nobody waits for one */
    return bring_home(io, context, arrival, receive_at_home, &arrived);
}

enum err metadata_peers_use_group(struct io *io, struct metadata_peers *peers,
                                  metadata_group_fn *fn, void *context)
{
    struct attachment *here = &peers->reactors[io_reactor_index(io)];
    if (here->group == NULL)
        return ERR_CLOSED;
    fiber_group_enter(&here->serving);
    enum err err = fn(io, here->group, context);
    fiber_group_leave(io, &here->serving);
    return err;
}

static enum err serve(struct io *io, struct meta_group *group, void *context)
{
    struct arrived *arrived = context;
    return meta_group_serve(io, group, arrived->payload, &arrived->reply);
}

static void serve_at_home(struct io *io, void *argument)
{
    struct arrived *arrived = argument;
    uint64_t former_ns = io_set_deadline(io, arrived->deadline_ns);
    arrived->result = metadata_peers_use_group(io, arrived->peers, serve, arrived);
    (void)io_set_deadline(io, former_ns);
}

static enum err handle_question(struct io *io, void *context, const struct rpc_arrival *arrival,
                                struct rpc_answer *answer)
{
    struct arrived arrived = {.reply.max = META_REQUEST_BYTES_MAX};
    enum err result = bring_home(io, context, arrival, serve_at_home, &arrived);
    struct slice reply = bytes_slice(&arrived.reply);
    answer->body = body_of(reply);
    if (answer->body.buf == NULL)
        bytes_append(&answer->head, reply);
    bytes_deinit(&arrived.reply);
    return result;
}

/* --- life --- */

struct attaching {
    struct metadata_peers *peers;
    struct meta_group *group;
};

static void attach_here(struct io *io, void *argument)
{
    const struct attaching *attaching = argument;
    struct attachment *here = &attaching->peers->reactors[io_reactor_index(io)];
    here->group = attaching->group;
    if (here->group == NULL)
        fiber_group_wait(io, &here->serving);
}

/* The root's home is the last to gain the group and the first to lose it, so that nothing reaches
 * the root while its start or stop waits here. */
static void attach(struct io *io, void *context, struct meta_group *group)
{
    unsigned count = io_reactor_count(io);
    assert(io_reactor_index(io) == 0);
    for (unsigned i = 0; i < count; i++)
        io_call(io, io_reactor(io, group == NULL ? i : count - 1 - i), attach_here,
                &(struct attaching){context, group});
}

static uint32_t hosts(struct io *io, void *context, uint64_t out_hosts[META_HOSTS_MAX])
{
    const struct metadata_peers *peers = context;
    return connections_list(io, peers->connections, out_hosts);
}

struct meta_peers metadata_peers_seam(struct metadata_peers *peers, uint64_t own_host)
{
    return (struct meta_peers){.own_host = own_host,
                               .hosts = hosts,
                               .send = send,
                               .call = call,
                               .attach = attach,
                               .context = peers};
}

struct metadata_peers *metadata_peers_new(struct io *io, struct rpc *rpc,
                                          const struct connections *connections)
{
    struct metadata_peers *peers =
        mem_alloc(sizeof *peers + io_reactor_count(io) * sizeof peers->reactors[0]);
    peers->connections = connections;
    for (unsigned i = 0; i < io_reactor_count(io); i++)
        fiber_group_init(&peers->reactors[i].serving);
    rpc_handle(rpc, KIND_MESSAGE, handle_message, peers);
    rpc_handle(rpc, KIND_QUESTION, handle_question, peers);
    return peers;
}

void metadata_peers_free(struct metadata_peers *peers)
{
    assert(peers->reactors[0].group == NULL);
    mem_free(peers);
}
