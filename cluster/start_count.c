/* The count of starts, by which copies of a host's drives are recognized. It also advances while
 * the host runs and when it stops (I424). Otherwise a snapshot of a running host would pass for it
 * until its next start, however old the snapshot is.
 *
 * A count is stored one period before it is announced, so that snapshots of all hosts from nearly
 * the same time still accept each other. */
#include "cluster/host_file.h"
#include "cluster_core.h"
#include "runtime/deadline.h"

/* Each announcement makes every host write its table, so the period grows with the cluster. */
#define PERIOD_NS_MIN (300 * IO_NS_PER_S)
#define PERIOD_NS_PER_HOST (30 * IO_NS_PER_S)
#define STORE_NS (5 * IO_NS_PER_S)
#define TELL_NS IO_NS_PER_S
enum { WITNESSES_MAX = 8 };

/* --- the lineage, which exposes a copy whose count has caught up in isolation --- */

enum err start_count_load(struct cluster *cluster, struct slice text)
{
    struct members *lineage = &cluster->lineage;
    const struct member *own = members_find(&cluster->members, cluster->hello.node_id);
    if (own == NULL || member_has_restarted(own->starts, cluster->hello.starts))
        return OK; /* as after a recovery */
    if (text.bytes > 0)
        TRY(host_file_members(text, lineage));
    /* Nobody has recorded a start that the host file lacks. An earlier release leaves a gap. */
    while (lineage->count > 0 && lineage->of[lineage->count - 1].life != own->life)
        lineage->count--;
    if (lineage->count == 0)
        start_count_add(cluster, own);
    return OK;
}

void start_count_add(struct cluster *cluster, const struct member *own)
{
    struct members *lineage = &cluster->lineage;
    assert(own->node_id == cluster->hello.node_id);
    if (lineage->count == CLUSTER_HOSTS_MAX)
        memmove(lineage->of, lineage->of + 1, --lineage->count * sizeof *own);
    lineage->of[lineage->count++] = *own;
}

bool start_count_lacks(const struct cluster *cluster, uint64_t starts, uint64_t life)
{
    uint32_t count = cluster->lineage.count;
    while (count > 0 && cluster->lineage.of[count - 1].starts > starts)
        count--;
    return starts >= cluster->hello.starts ||
           (count > 0 && cluster->lineage.of[count - 1].life != life);
}

void start_count_forget_others(struct cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->members.count; i++) {
        if (cluster->members.of[i].node_id != cluster->hello.node_id)
            cluster->members.of[i].starts = 0;
    }
}

/* --- advancing --- */

void cluster_advance_starts(struct cluster *cluster)
{
    if (cluster->advanced_ns == 0 && !cluster->is_gateway && cluster->keep_everywhere != NULL)
        cluster->advanced_ns = io_now_ns(cluster->home);
}

/* Only a process that other members admit advances, or a refused copy would overtake its
 * original. Returns how many of them were found. */
static uint32_t find_witnesses(struct io *io, struct cluster *cluster,
                               uint64_t out_ids[WITNESSES_MAX])
{
    uint32_t count = 0;
    if (cluster->has_reported_copy || cluster->is_displaced || cluster->was_removed ||
        cluster_find_objector(io, cluster) != 0)
        return 0;
    for (uint32_t i = 0; i < cluster->members.count && count < WITNESSES_MAX; i++) {
        if (incumbent_is_connected(io, cluster, &cluster->members.of[i]))
            out_ids[count++] = cluster->members.of[i].node_id;
    }
    return count;
}

/* On every drive: one that missed it would look outdated once the others have failed. */
static enum err store_next(struct io *io, struct cluster *cluster)
{
    if (cluster->stored_starts == cluster->durable_starts)
        cluster->stored_starts += MEMBER_STARTS_STEP;
    TRY(WITH_DETACHED_TIMEOUT(io, STORE_NS, cluster_keep_everywhere(io, cluster)));
    cluster->durable_starts = cluster->stored_starts;
    return OK;
}

static void announce(struct cluster *cluster)
{
    struct member *own = members_find(&cluster->members, cluster->hello.node_id);
    assert(own != NULL && own->life == cluster->hello.life);
    assert(own->starts <= cluster->durable_starts);
    cluster->table_changed |= own->starts != cluster->durable_starts;
    own->starts = cluster->hello.starts = cluster->durable_starts;
    cluster_show_hello(cluster);
}

void start_count_step(struct io *io, struct cluster *cluster)
{
    uint64_t ids[WITNESSES_MAX];
    uint64_t elapsed_ns = io_now_ns(io) - cluster->advanced_ns;
    if (cluster->advanced_ns == 0 || elapsed_ns < PERIOD_NS_MIN ||
        elapsed_ns < cluster->members.count * PERIOD_NS_PER_HOST)
        return;
    cluster->advanced_ns = io_now_ns(io);
    if (find_witnesses(io, cluster, ids) == 0)
        return;
    announce(cluster);
    (void)store_next(io, cluster); /* or in the next period */
}

struct telling {
    struct rpc_peer *peer;
    struct slice table;
};

static void tell_fiber(struct io *io, void *argument)
{
    const struct telling *telling = argument;
    struct rpc_request request = {.kind = KIND_MEMBERS, .head = telling->table};
    AUTO_VALUE(rpc_answer) answer = {0};
    /* A witness that misses it learns it from the others. */
    (void)WITH_DETACHED_TIMEOUT(io, TELL_NS, rpc_call(io, telling->peer, &request, &answer));
}

void start_count_finish(struct io *io, struct cluster *cluster)
{
    assert(cluster->stopping); /* so no peer is freed any more */
    uint64_t ids[WITNESSES_MAX];
    uint32_t count = cluster->advanced_ns != 0 ? find_witnesses(io, cluster, ids) : 0;
    cluster->advanced_ns = 0;
    if (count == 0 || store_next(io, cluster) != OK)
        return;
    announce(cluster);
    AUTO_VALUE(bytes) table = {.max = RPC_HEAD_BYTES_MAX};
    struct codec codec = codec_writer(&table);
    members_walk(&codec, &cluster->members);
    struct telling tellings[WITNESSES_MAX];
    struct fiber_group group;
    fiber_group_init(&group);
    for (uint32_t i = 0; i < count; i++) {
        tellings[i] = (struct telling){.peer = connections_find(io, cluster->connections, ids[i]),
                                       .table = bytes_slice(&table)};
        (void)fiber_group_spawn(io, &group, tell_fiber, &tellings[i]); /* as if it failed */
    }
    fiber_group_wait(io, &group);
}
