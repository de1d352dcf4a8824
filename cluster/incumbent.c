/* See incumbent.h. */
#include "incumbent.h"

#include "base/mem.h"
#include "cluster_core.h"

/* How long a result is used. The first outlasts the other inquiries about one member table. */
#define ABSENT_NS ((INQUIRY_ROUNDS_MAX + 2) * PROBE_NS)
#define RUNNING_NS PROBE_NS

struct search {
    struct cluster *cluster;
    struct inquiry *inquiry;
    struct member incumbent;
    char endpoint[HOST_ADDRESS_BYTES_MAX];
    bool has_timed_out;
};

bool incumbent_is_connected(struct io *io, const struct cluster *cluster,
                            const struct member *incumbent)
{
    struct rpc_peer *peer = connections_find(io, cluster->connections, incumbent->node_id);
    struct rpc_peer_state state = {0};
    if (peer != NULL)
        rpc_peer_get_state(peer, &state);
    return state.connections > 0;
}

static void search_at(struct io *io, struct search *search, const char *address)
{
    struct probe probe;
    const struct hello *found = &probe.hello;
    search->has_timed_out |= probe_open(io, search->cluster, address, &probe) == ERR_TIMEOUT;
    if (found->life == search->inquiry->claimant_life)
        search->inquiry->has_found_claimant = true;
    else if (found->node_id == search->incumbent.node_id &&
             !member_supersedes(&search->incumbent, found->starts, found->life))
        search->inquiry->is_running = true;
    probe_close(io, search->cluster, &probe);
}

static void endpoint_fiber(struct io *io, void *argument)
{
    struct search *search = argument;
    search_at(io, search, search->endpoint);
}

/* A process that has exited closes its connections, so one that has not may only be overloaded. */
static bool may_be_slow(struct io *io, const struct search *search)
{
    return search->has_timed_out && !search->inquiry->has_found_claimant &&
           !search->inquiry->is_running &&
           incumbent_is_connected(io, search->cluster, &search->incumbent);
}

static void search_fiber(struct io *io, void *argument)
{
    struct search *search = argument;
    struct cluster *cluster = search->cluster;
    struct fiber_group second;
    fiber_group_init(&second);
    for (uint32_t i = 0; i == 0 || (i < INQUIRY_ROUNDS_MAX && may_be_slow(io, search)); i++) {
        if (probe_find_endpoint(io, cluster, &search->incumbent, search->endpoint) &&
            fiber_group_spawn(io, &second, endpoint_fiber, search) != OK)
            endpoint_fiber(io, search);
        search_at(io, search, search->incumbent.address);
        fiber_group_wait(io, &second);
    }
    assert(search->inquiry->expires_ns == UINT64_MAX); /* a running inquiry is never reused */
    uint64_t valid_ns = search->inquiry->is_running ? RUNNING_NS : ABSENT_NS;
    search->inquiry->expires_ns = io_canceled(io) ? 0 : io_now_ns(io) + valid_ns;
    signal_wake_all(io, &cluster->inquired);
    mem_free(search);
}

static const struct inquiry *find_inquiry(struct io *io, const struct cluster *cluster,
                                          uint64_t incumbent_life, uint64_t claimant_life)
{
    for (uint32_t i = 0; i < CLUSTER_HOSTS_MAX; i++) {
        const struct inquiry *inquiry = &cluster->inquiries[i];
        if (inquiry->incumbent_life == incumbent_life && inquiry->claimant_life == claimant_life &&
            io_now_ns(io) < inquiry->expires_ns)
            return inquiry;
    }
    return NULL;
}

void incumbent_inquire(struct io *io, struct cluster *cluster, const struct member *incumbent,
                       uint64_t claimant_life)
{
    if (find_inquiry(io, cluster, incumbent->life, claimant_life) != NULL)
        return;
    struct inquiry *oldest = cluster->inquiries;
    for (uint32_t i = 1; i < CLUSTER_HOSTS_MAX; i++) {
        if (cluster->inquiries[i].expires_ns < oldest->expires_ns)
            oldest = &cluster->inquiries[i];
    }
    if (oldest->expires_ns == UINT64_MAX || cluster->connections == NULL || cluster->is_closed)
        return;
    *oldest = (struct inquiry){.incumbent_life = incumbent->life,
                               .claimant_life = claimant_life,
                               .expires_ns = UINT64_MAX};
    struct search *search = mem_new(struct search);
    *search = (struct search){.cluster = cluster, .inquiry = oldest, .incumbent = *incumbent};
    if (fiber_group_spawn(io, &cluster->searches, search_fiber, search) == OK)
        return;
    oldest->expires_ns = 0;
    mem_free(search);
}

enum err incumbent_await(struct io *io, struct cluster *cluster, const struct member *incumbent,
                         uint64_t claimant_life)
{
    uint64_t incumbent_life = incumbent->life;
    incumbent_inquire(io, cluster, incumbent, claimant_life);
    for (;;) {
        const struct inquiry *inquiry = find_inquiry(io, cluster, incumbent_life, claimant_life);
        if (inquiry == NULL)
            return ERR_BUSY;
        if (inquiry->expires_ns != UINT64_MAX)
            return inquiry->is_running ? ERR_EXISTS : OK;
        TRY(signal_wait(io, &cluster->inquired, UINT64_MAX)); /* its probes have timeouts */
    }
}

const struct inquiry *incumbent_find_absence(struct io *io, struct cluster *cluster,
                                             const struct member *incumbent, uint64_t claimant_life)
{
    const struct inquiry *inquiry = find_inquiry(io, cluster, incumbent->life, claimant_life);
    bool has_ended = inquiry != NULL && inquiry->expires_ns != UINT64_MAX;
    return has_ended && !inquiry->is_running ? inquiry : NULL;
}
