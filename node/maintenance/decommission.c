/* See decommission.h. */
#include "decommission.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/removal.h"
#include "meta/voters.h"
#include "node/health.h"
#include "node_register.h"
#include "removal_files.h"
#include "runtime/task.h"
#include "storaged/removal.h"

#include <assert.h>
#include <inttypes.h>

static_assert((int)META_HOST_ADDRESS_BYTES == (int)HOST_ADDRESS_BYTES_MAX);

enum {
    IDLE_MS = 2000,
    ACTIVE_MS = 500,
    ROUND_MS = 30000,
    EXITED_MS = 1500,   /* a stopping host that is offline for this long has exited */
    GIVE_UP_MS = 10000, /* a draining host that is offline for this long is not restarting */
};
/* Load balancers get this long to notice that a stopping host is not ready. */
#define NOT_READY_NS (5 * IO_NS_PER_S)
/* A stopping host gets this long to finish its requests and exit. */
#define STOPPING_NS (180 * IO_NS_PER_S)

struct decommission {
    struct node *node;
    struct node_cluster *cluster;
    bool follows;

    struct host_removals removals; /* as last read */
    uint64_t applied_generation;   /* that the storage has been told of */
    uint32_t applied_hosts_min;
    uint64_t saved_count;   /* of the tombstones on the drives */
    uint64_t departs_ns;    /* since when this host is not ready; 0: it is not stopping */
    uint64_t changed_ns;    /* when the generation last changed */
    uint64_t volume_cursor; /* lower ids were found free of leaving hosts */
    bool awaits_handover;   /* and has logged that */
};

static uint64_t own_id(const struct decommission *d)
{
    return storage_identity_of(d->cluster->storage)->node_id;
}

/* --- this host's own removal --- */

static void depart(struct io *io, struct decommission *d, uint64_t delay_ns)
{
    if (d->departs_ns == 0) {
        d->departs_ns = io_now_ns(io);
        d->cluster->departs = true;
        log_info("node: this host has been removed from the cluster; stopping");
        removal_marker_write(io, d->cluster->options);
    }
    if (d->cluster->fence->starter == NULL && io_now_ns(io) - d->departs_ns < delay_ns)
        return;
    atomic_store(&d->cluster->was_removed, true);
    if (d->cluster->fence->starter != NULL)
        io_cancel(io, d->cluster->fence->starter);
}

static void give_way(struct io *io, const struct decommission *d)
{
    if (!atomic_exchange(&d->cluster->is_displaced, true))
        log_warn("node: another process runs or has run as this host; restarting to find out which "
                 "may stay");
    if (d->cluster->fence->starter != NULL)
        io_cancel(io, d->cluster->fence->starter);
}

/* --- following --- */

static void take_tombstone(void *context, const struct host_tombstone *tombstone)
{
    const struct departing_host *host = &tombstone->host;
    struct member member = {.node_id = host->id, .seat = host->seat, .number = host->number};
    memcpy(member.address, host->address, sizeof member.address);
    tombstones_put(context, tombstone->sequence, &member);
}

/* The count falls only when the metadata is recovered or restored, and then the metadata rules. */
static enum err follow_tombstones(struct io *io, struct decommission *d)
{
    struct cluster *cluster = d->cluster->cluster;
    struct tombstones *tombstones = mem_new(struct tombstones);
    tombstones->count = d->removals.removed_count;
    enum err err = OK;
    if (tombstones->count != cluster_tombstones(cluster)->count) {
        err = meta_tombstones_visit(io, node_meta_client(d->node), take_tombstone, tombstones);
        if (err == OK)
            cluster_set_tombstones(cluster, tombstones);
    }
    mem_free(tombstones);
    TRY(err);
    if (d->saved_count != d->removals.removed_count &&
        removal_tombstones_save(io, d->cluster->storage, cluster_tombstones(cluster)))
        d->saved_count = d->removals.removed_count;
    return OK;
}

/* A removed host counts as leaving until its connection is gone too. */
static void publish_leaving(struct io *io, const struct decommission *d)
{
    const struct cluster *cluster = d->cluster->cluster;
    uint64_t ids[1 + CLUSTER_HOSTS_MAX] = {own_id(d)};
    uint32_t count = 1 + connections_list(io, cluster_connections(cluster), ids + 1);
    uint32_t leaving = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (host_removals_find(&d->removals, ids[i]) != NULL ||
            tombstones_have_id(cluster_tombstones(cluster), ids[i]))
            ids[leaving++] = ids[i];
    }
    memcpy(d->cluster->leaving, ids, sizeof ids);
    d->cluster->leaving_count = leaving;
    meta_group_set_leaving(node_meta(d->node), ids, leaving, cluster_hosts_listed(cluster));
}

static enum err follow(struct io *io, struct decommission *d)
{
    struct host_removals removals;
    TRY(meta_removals_find(io, node_meta_client(d->node), &removals));
    if (removals.generation != d->removals.generation) {
        d->changed_ns = io_now_ns(io);
        d->volume_cursor = 0;
    }
    d->removals = removals;
    TRY(follow_tombstones(io, d));
    publish_leaving(io, d);
    uint32_t hosts_min = cluster_hosts_listed(d->cluster->cluster);
    if (d->applied_generation != removals.generation || d->applied_hosts_min != hosts_min) {
        TRY(storage_reload_hosts(io, d->cluster->storage, hosts_min));
        d->applied_generation = removals.generation;
        d->applied_hosts_min = hosts_min;
    }
    return OK;
}

/* --- advancing, on the leader's host --- */

/* True also for a host that another one has replaced. */
static bool is_offline_for(struct io *io, const struct decommission *d, uint64_t host, uint64_t ms)
{
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t count = connections_show(cluster_connections(d->cluster->cluster), hosts);
    for (uint32_t i = 0; i < count; i++) {
        if (hosts[i].node_id == host)
            return !hosts[i].here && io_wall_ms(io) >= hosts[i].since_ms + ms;
    }
    return host != own_id(d);
}

static enum redundancy_state data_state(struct io *io, const struct decommission *d)
{
    struct node_health health = node_health(io, d->node);
    return assessment_state(&health.data);
}

static bool may_have_unreadable_objects(struct io *io, const struct decommission *d)
{
    enum redundancy_state state = data_state(io, d);
    return state == REDUNDANCY_UNAVAILABLE || state == REDUNDANCY_UNKNOWN;
}

/* A repair does not wait for lost drives, so they are kept while any block depends on them. */
static enum err give_up_if_dead(struct io *io, const struct decommission *d, uint64_t host)
{
    if (!is_offline_for(io, d, host, GIVE_UP_MS) ||
        !storage_host_has_offline_drive(d->cluster->storage, host) ||
        may_have_unreadable_objects(io, d))
        return OK;
    return storage_give_up_offline_drives(io, d->cluster->storage, host);
}

/* A host without slots can still have the only shards of an object, as one does that has come back
 * after its replacement. It hands them over by itself (I112). A dead one is awaited only for
 * objects that are known to be unreadable, or a key range that is down would block its removal. */
static enum err holds_needed_shards(struct io *io, struct decommission *d, bool *out_holds)
{
    *out_holds = false;
    for (uint32_t i = 0; i < d->removals.count && !*out_holds; i++) {
        uint64_t host = d->removals.of[i].host.id;
        if (!d->removals.of[i].stopping && (!is_offline_for(io, d, host, GIVE_UP_MS) ||
                                            data_state(io, d) == REDUNDANCY_UNAVAILABLE))
            TRY(storage_host_has_records(io, d->cluster->storage, host, out_holds));
    }
    *out_holds = *out_holds && may_have_unreadable_objects(io, d);
    if (*out_holds && !d->awaits_handover)
        log_warn("node: some objects are unreadable, so the removal waits until the leaving hosts "
                 "have handed over their shards");
    d->awaits_handover = *out_holds;
    return OK;
}

/* The cursor keeps the cost of a round independent of the number of volumes. It can miss a slot
 * that was assigned behind it, which the commit then finds. */
static enum err stop_drained_hosts(struct io *io, struct decommission *d, uint64_t term)
{
    struct meta_client *meta = node_meta_client(d->node);
    enum err err = meta_removals_next_volume(io, meta, d->volume_cursor, &d->volume_cursor);
    if (err != ERR_NOT_FOUND)
        return err;
    d->volume_cursor = 0;
    bool is_needed = false;
    TRY(holds_needed_shards(io, d, &is_needed));
    for (uint32_t i = 0; i < d->removals.count && !is_needed; i++) {
        const struct leaving_host *leaving = &d->removals.of[i];
        if (leaving->stopping)
            continue;
        TRY(meta_host_stop(io, meta, leaving->host.id, term));
        log_info("node: a leaving host is drained host=%s", leaving->host.address);
    }
    return OK;
}

static enum err remove_if_exited(struct io *io, const struct decommission *d,
                                 const struct departing_host *host, uint64_t term)
{
    struct meta_client *meta = node_meta_client(d->node);
    if (!is_offline_for(io, d, host->id, EXITED_MS) && io_now_ns(io) - d->changed_ns < STOPPING_NS)
        return OK;
    TRY(meta_lease_close_stale(io, meta, host->id, 0)); /* no start has the nonce 0 */
    TRY(meta_host_remove(io, meta, host->id, term));
    log_info("node: removed a host from the cluster host=%s id=%016" PRIx64, host->address,
             host->id);
    return OK;
}

/* Hosts stop together, once all are drained: until then any of them can still be kept. */
static enum err advance(struct io *io, struct decommission *d)
{
    uint64_t term = 0;
    bool is_draining = false;
    if (meta_group_leading_host(node_meta(d->node)) != own_id(d))
        return OK;
    for (uint32_t i = 0; i < d->removals.count; i++) {
        is_draining |= !d->removals.of[i].stopping;
        if (!d->removals.of[i].stopping)
            TRY(give_up_if_dead(io, d, d->removals.of[i].host.id));
    }
    if (!node_register_has_vacated(node_register_of(d->node), d->removals.generation) ||
        !meta_group_has_moved_votes(node_meta(d->node), &term))
        return OK;
    bool have_ranges_moved = false;
    TRY(meta_ranges_have_moved_votes(io, node_meta_client(d->node), &have_ranges_moved));
    if (!have_ranges_moved)
        return OK;
    for (uint32_t i = 0; i < d->removals.count; i++) {
        if (d->removals.of[i].stopping)
            TRY(remove_if_exited(io, d, &d->removals.of[i].host, term));
    }
    return is_draining ? stop_drained_hosts(io, d, term) : OK;
}

/* --- the task --- */

static enum err run_round(struct io *io, struct task *task)
{
    struct decommission *d = task->owner;
    const struct cluster *cluster = d->cluster->cluster;
    task->is_idle = !d->follows || d->departs_ns != 0 || cluster_was_removed(cluster);
    enum err err = task->is_idle ? OK : follow(io, d);
    if (!task->is_idle && err == OK && d->removals.count > 0)
        err = advance(io, d);
    (void)io_set_deadline(io, 0); /* departing must not depend on the metadata */
    const struct leaving_host *own = host_removals_find(&d->removals, own_id(d));
    if (cluster_was_removed(cluster) || tombstones_have_id(cluster_tombstones(cluster), own_id(d)))
        depart(io, d, 0);
    else if (own != NULL && own->stopping)
        depart(io, d, NOT_READY_NS);
    else if (cluster_is_displaced(cluster))
        give_way(io, d);
    task->pause_ms = d->removals.count > 0 ? ACTIVE_MS : IDLE_MS;
    task->is_done = atomic_load(&d->cluster->was_removed);
    return err;
}

static const struct task_type REMOVAL_TASK =
    TASK("host-removal", run_round, IDLE_MS, .timeout_ms = ROUND_MS);

enum err decommission_start(struct io *io, struct node *node, struct node_cluster *cluster,
                            struct decommission **out_decommission)
{
    struct decommission *d = mem_new(struct decommission);
    d->node = node;
    d->cluster = cluster;
    d->applied_hosts_min = cluster_hosts_listed(cluster->cluster);
    *out_decommission = d;
    return task_start(io, &REMOVAL_TASK, d, NULL);
}

void decommission_follow(struct io *io, struct decommission *decommission)
{
    if (decommission == NULL)
        return;
    decommission->follows = true;
    task_wake(io, NULL, decommission);
}

const struct host_removals *decommission_removals(const struct decommission *decommission)
{
    static const struct host_removals none;
    return decommission != NULL ? &decommission->removals : &none;
}

void decommission_stop(struct io *io, struct decommission *decommission)
{
    task_stop(io, NULL, decommission);
    mem_free(decommission);
}
