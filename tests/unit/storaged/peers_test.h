/* Several simulated hosts whose storages talk to each other over RPC and share one fake metadata
 * service. The test drives them from outside the simulator, one step at a time. */
#pragma once
#include "drives_test.h"
#include "meta/features.h"
#include "storaged/format.h"

enum { PEERS_MAX = 4 };

struct peer_host {
    struct node node; /* first */
    struct peers *peers;
    uint64_t id;
    char name[8];
    struct rpc_peer *others[PEERS_MAX];
    const struct buf_pool *incoming; /* while it runs */
    uint64_t digest;                 /* as announced */
    bool running, ready, stopping;
};

struct peers {
    struct sim *sim;
    struct meta_group *meta;
    uint32_t count;
    bool passes_digests; /* as the monitors of a large cluster do */
    struct peer_host hosts[PEERS_MAX];
};

static inline enum err peers_admit(struct io *io, void *context, struct rpc_identity *peer,
                                   struct bytes *out_reason)
{
    (void)io, (void)context, (void)out_reason;
    peer->id = peer->hello.data[1];
    return OK;
}

static inline struct rpc_peer *peers_find(struct io *io, void *context, uint64_t id)
{
    (void)io;
    struct peer_host *host = context;
    for (uint32_t i = 0; i < host->peers->count; i++) {
        if (host->peers->hosts[i].id == id)
            return host->others[i];
    }
    return NULL;
}

static inline uint32_t peers_list(struct io *io, void *context, uint64_t out_hosts[META_HOSTS_MAX])
{
    (void)io;
    const struct peer_host *host = context;
    uint32_t count = 0;
    for (uint32_t i = 0; i < host->peers->count; i++) {
        const struct peer_host *other = &host->peers->hosts[i];
        if (other != host && other->id != 0)
            out_hosts[count++] = other->id;
    }
    return count;
}

/* The first host that runs. */
static inline uint64_t peers_coordinator(void *context)
{
    const struct peers *peers = ((struct peer_host *)context)->peers;
    for (uint32_t i = 0; i < peers->count; i++) {
        if (peers->hosts[i].running)
            return peers->hosts[i].id;
    }
    return 0;
}

static inline void peers_announce(void *context, uint64_t digest)
{
    struct peer_host *host = context;
    host->digest = digest;
}

static inline uint64_t peers_digest(struct io *io, void *context, uint64_t id)
{
    (void)io;
    const struct peers *peers = ((struct peer_host *)context)->peers;
    for (uint32_t i = 0; peers->passes_digests && i < peers->count; i++) {
        if (peers->hosts[i].id == id)
            return peers->hosts[i].digest;
    }
    return 0;
}

static inline void peer_serve(struct io *io, struct peer_host *host,
                              struct storage_service *service)
{
    struct node *node = &host->node;
    struct storage_peers peers = {.service = service,
                                  .find = peers_find,
                                  .list = peers_list,
                                  .steward = peers_coordinator,
                                  .announce = peers_announce,
                                  .digest = peers_digest,
                                  .context = host,
                                  .hosts_min = host->peers->count};
    struct storage_options options = node_options(node);
    options.peers = &peers;
    options.segment_bytes = 256 << 20;
    assert_int_equal(storage_open(io, &options, &node->storage), OK);
    host->id = storage_identity_of(node->storage)->node_id;
    node->meta = meta_client_new(node->server);
    node->client = storage_client_new(node->storage);
    assert_int_equal(storage_start(io, node->storage, node->meta), OK);
    assert_int_equal(storage_raise_format_version(io, node->storage, FEATURE_LEVEL_LATEST), OK);
    host->ready = true;
    while (!host->stopping && io_sleep_ms(io, 10) == OK)
        ;
    host->ready = false;
    node_stop(io, node);
}

static inline void peer_fiber(struct io *io, void *argument)
{
    struct peer_host *host = argument;
    struct buf_pool *pool = buf_pool_new(64 << 20);
    struct rpc_options options = {.listen = "0.0.0.0:9100",
                                  .hello = slice_of_text(host->name),
                                  .judge = peers_admit,
                                  .pool = pool};
    host->incoming = pool;
    struct rpc *rpc = NULL;
    assert_int_equal(rpc_new(io, &options, &rpc), OK);
    for (uint32_t i = 0; i < host->peers->count; i++) {
        AUTO_STRING address = mem_format("%s:9100", host->peers->hosts[i].name);
        host->others[i] = rpc_peer_new(io, rpc, address);
    }
    struct storage_service *service = storage_service_new(io, rpc);
    peer_serve(io, host, service);
    for (uint32_t i = 0; i < host->peers->count; i++)
        rpc_peer_free(io, TAKE(host->others[i]));
    rpc_free(io, rpc);
    storage_service_free(service);
    buf_pool_free(pool);
    host->running = false;
}

static inline bool peer_is_ready(void *host)
{
    return ((struct peer_host *)host)->ready;
}

static inline bool peer_has_ended(void *host)
{
    return !((struct peer_host *)host)->running;
}

static inline bool peers_never(void *context)
{
    (void)context;
    return false;
}

static inline void peers_pass(struct peers *peers, uint64_t ms)
{
    (void)sim_run(peers->sim, peers_never, NULL, sim_now_ns(peers->sim) + ms * IO_NS_PER_MS);
}

static inline void peer_await(struct peer_host *host, bool (*done)(void *host))
{
    struct sim *sim = host->peers->sim;
    assert_true(sim_run(sim, done, host, sim_now_ns(sim) + 60 * IO_NS_PER_S));
}

static inline void peer_start(struct peer_host *host)
{
    host->running = true;
    host->stopping = false;
    assert_int_equal(sim_spawn(host->node.machine, 0, peer_fiber, host), OK);
    peer_await(host, peer_is_ready);
}

static inline void peer_stop(struct peer_host *host)
{
    host->stopping = true;
    peer_await(host, peer_has_ended);
}

/* Ends the process at once; with `power` its connections are not even closed. */
static inline void peer_crash(struct peer_host *host, bool power)
{
    if (power)
        sim_power_cut(host->node.machine);
    else
        sim_kill(host->node.machine);
    kv_memory_crash(host->node.world, node_draw, &host->node);
    sim_power_on(host->node.machine);
}

/* Started, and all know each other. */
static inline struct peers *peers_new(uint64_t seed, uint32_t count, uint32_t drives)
{
    struct peers *peers = mem_new(struct peers);
    log_set_sink(drop_line, NULL);
    peers->sim = sim_new(&(struct sim_options){.seed = seed, .net_window_bytes = 1 << 20});
    peers->meta = fake_meta_new();
    peers->count = count;
    for (uint32_t i = 0; i < count; i++) {
        struct peer_host *host = &peers->hosts[i];
        *host = (struct peer_host){.node = {.sim = peers->sim,
                                            .machine = sim_machine_new(peers->sim, 1),
                                            .world = kv_memory_world_new(),
                                            .server = peers->meta,
                                            .metrics = metrics_new(),
                                            .pool = buf_pool_new(64 << 20),
                                            .directories = {"/d0", "/d1"},
                                            .directory_count = drives},
                                   .peers = peers,
                                   .name = {'h', (char)('1' + i)}};
        sim_machine_set_names(host->node.machine, host->name);
    }
    for (uint32_t i = 0; i < count; i++)
        peer_start(&peers->hosts[i]);
    peers_pass(peers, 12000);
    return peers;
}

static inline void peers_free(struct peers *peers)
{
    for (uint32_t i = 0; i < peers->count; i++)
        peer_stop(&peers->hosts[i]);
    sim_free(peers->sim);
    for (uint32_t i = 0; i < peers->count; i++) {
        kv_memory_world_free(peers->hosts[i].node.world);
        metrics_free(peers->hosts[i].node.metrics);
        buf_pool_free(peers->hosts[i].node.pool);
    }
    fake_meta_free(peers->meta);
    mem_free(peers);
}
