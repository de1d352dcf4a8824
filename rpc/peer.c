/* Another host, as callers see it. */
#include "peer.h"
#include "base/log.h"
#include "base/mem.h"
#include "rpc/congestion.h"
#include "rpc/hint.h"
#include "rpc/idle.h"
#include "rpc/pipeline.h"
#include "rpc/quiet.h"
#include <assert.h>
#include <stdio.h>

/* Half of the unit in which large objects are read and written. */
enum { SHORT_BODY_BYTES_MAX = 128 << 10 };

struct rpc_peer *rpc_peer_new(struct io *io, struct rpc *rpc, const char *address)
{
    unsigned count = io_reactor_count(io);
    struct rpc_peer *peer = mem_alloc(sizeof *peer + count * sizeof peer->reactors[0]);
    peer->rpc = rpc;
    int result = pthread_mutex_init(&peer->mutex, NULL);
    assert(result == 0);
    rpc_peer_set_address(peer, address);
    for (unsigned i = 0; i < count; i++) {
        for (unsigned j = 0; j < CHANNEL_COUNT; j++)
            channel_init(&peer->reactors[i].of[j], peer,
                         j == RPC_CONSENSUS || j == CHANNEL_TESTS ? RPC_CONSENSUS : RPC_BULK);
        peer->reactors[i].of[CHANNEL_TESTS].is_for_tests = true;
    }
    (void)atomic_fetch_add(&rpc->peer_count, 1);
    return peer;
}

static void close_here(struct io *io, void *argument)
{
    struct rpc_peer *peer = argument;
    struct reactor_channels *here = &peer->reactors[io_reactor_index(io)];
    for (unsigned i = 0; i < CHANNEL_COUNT; i++)
        channel_close(io, &here->of[i]);
}

void rpc_peer_free(struct io *io, struct rpc_peer *peer)
{
    for (unsigned i = 0; i < io_reactor_count(io); i++)
        io_call(io, io_reactor(io, i), close_here, peer);
    (void)atomic_fetch_sub(&peer->rpc->peer_count, 1);
    pthread_mutex_destroy(&peer->mutex);
    mem_free(peer);
}

/* --- calls --- */

static struct channel *channel_of(struct io *io, struct rpc_peer *peer, enum rpc_class class)
{
    assert((unsigned)class < RPC_CLASS_COUNT);
    return &peer->reactors[io_reactor_index(io)].of[class];
}

void rpc_peer_connect(struct io *io, struct rpc_peer *peer, enum rpc_class class)
{
    channel_connect(io, channel_of(io, peer, class));
}

static struct channel *channel_for_call(struct io *io, struct rpc_peer *peer,
                                        const struct rpc_request *request)
{
    struct channel *channels = peer->reactors[io_reactor_index(io)].of;
    if (request->class != RPC_BULK || request->body.bytes > SHORT_BODY_BYTES_MAX)
        return channel_of(io, peer, request->class);
    return &channels[request->into.bytes > SHORT_BODY_BYTES_MAX ? CHANNEL_READS : CHANNEL_SHORT];
}

enum err rpc_call(struct io *io, struct rpc_peer *peer, const struct rpc_request *request,
                  struct rpc_answer *out_answer)
{
    return channel_call(io, channel_for_call(io, peer, request), request, out_answer);
}

struct rpc_pending *rpc_call_begin(struct io *io, struct rpc_peer *peer,
                                   const struct rpc_request *request, bool is_ordered)
{
    assert(request->into.buf == NULL);
    struct channel *channel =
        is_ordered ? channel_of(io, peer, request->class) : channel_for_call(io, peer, request);
    return channel_begin(io, channel, request);
}

void rpc_send(struct io *io, struct rpc_peer *peer, const struct rpc_request *request)
{
    if (!channel_send(io, channel_of(io, peer, request->class), request))
        (void)atomic_fetch_add(&peer->dropped, 1);
}

/* --- state --- */

bool rpc_peer_is_congested(struct io *io, const struct rpc_peer *peer)
{
    return io_now_ns(io) < atomic_load(&peer->congested_until_ns);
}

void rpc_set_closes_idle(struct rpc *rpc, bool closes)
{
    atomic_store(&rpc->closes_idle, closes);
}

void rpc_peer_set_address(struct rpc_peer *peer, const char *address)
{
    assert(strlen(address) < sizeof peer->address);
    pthread_mutex_lock(&peer->mutex);
    if (strcmp(peer->address, address) != 0)
        peer->hint[0] = '\0';
    (void)snprintf(peer->address, sizeof peer->address, "%s", address);
    pthread_mutex_unlock(&peer->mutex);
}

void rpc_peer_set_hint(struct rpc_peer *peer, const char *address)
{
    assert(strlen(address) < sizeof peer->hint);
    pthread_mutex_lock(&peer->mutex);
    if (strcmp(peer->hint, address) != 0) {
        /* A first hint is only a fallback; a different one means that the host has moved. */
        if (peer->hint[0] != '\0')
            atomic_store(&peer->prefers_hint, true);
        (void)snprintf(peer->hint, sizeof peer->hint, "%s", address);
        (void)atomic_fetch_add(&peer->hint_version, 1);
    }
    pthread_mutex_unlock(&peer->mutex);
}

bool rpc_peer_get_hint(struct rpc_peer *peer, char *out, size_t bytes)
{
    pthread_mutex_lock(&peer->mutex);
    int length = snprintf(out, bytes, "%s", peer->hint);
    pthread_mutex_unlock(&peer->mutex);
    return length > 0 && (size_t)length < bytes;
}

void peer_copy_address(struct rpc_peer *peer, char out[STREAM_ADDRESS_BYTES_MAX])
{
    pthread_mutex_lock(&peer->mutex);
    memcpy(out, peer->address, sizeof peer->address);
    pthread_mutex_unlock(&peer->mutex);
}

void rpc_peer_set_quiet(struct rpc_peer *peer)
{
    peer->is_quiet = true;
}

void peer_note_connect(struct rpc_peer *peer, const char *reason, bool refused)
{
    pthread_mutex_lock(&peer->mutex);
    bool was_well = peer->trouble[0] == '\0', is_well = reason[0] == '\0';
    bool is_news = was_well != is_well || (refused && strcmp(peer->trouble, reason) != 0);
    (void)snprintf(peer->trouble, sizeof peer->trouble, "%s", reason);
    pthread_mutex_unlock(&peer->mutex);
    if (peer->is_quiet)
        return;
    char address[STREAM_ADDRESS_BYTES_MAX];
    peer_copy_address(peer, address);
    if (is_news && is_well)
        log_info("host is reachable again address=%s", address);
    else if (is_news)
        log_warn("host is unreachable address=%s reason=%s", address, reason);
}

void rpc_peer_get_state(struct rpc_peer *peer, struct rpc_peer_state *out_state)
{
    *out_state = (struct rpc_peer_state){.connections = atomic_load(&peer->connections),
                                         .latency_ns = atomic_load(&peer->latency_ns),
                                         .heard_ns = atomic_load(&peer->heard_ns),
                                         .failures = atomic_load(&peer->failures),
                                         .dropped = atomic_load(&peer->dropped)};
    pthread_mutex_lock(&peer->mutex);
    memcpy(out_state->trouble, peer->trouble, sizeof peer->trouble);
    pthread_mutex_unlock(&peer->mutex);
}
