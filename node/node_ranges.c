/* See node_ranges.h. */
#include "node_ranges.h"

#include "base/cause.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "meta/range_recovery.h"
#include "meta/recovery.h"
#include "meta/removal.h"
#include "meta/survivor.h"
#include "range_coordinator.h"
#include "storaged/rebalance.h"
#include "storaged/topology.h"

enum { TRIAL_MS = 24 * 3600 * 1000 }; /* for an operator to notice a missed mount */

/* By the clock of the replacement, which may be ahead of this one. */
static bool is_on_trial(struct io *io, const struct members *members, uint64_t id)
{
    uint64_t now_ms = io_wall_ms(io);
    for (const struct member *host = members->of; host < members->of + members->count; host++) {
        if (host->node_id == id && members_is_replacement(members, host))
            return now_ms < host->number + TRIAL_MS && host->number < now_ms + TRIAL_MS;
    }
    return false;
}

static void add_host(struct io *io, struct node *node, const struct host_removals *removals,
                     uint64_t id, bool is_online, struct range_layout *layout)
{
    const struct storage *storage = node_storage(node);
    if (!host_roles_include(storage_host_roles(storage, id), HOST_ROLE_META) ||
        host_removals_find(removals, id) != NULL || layout->host_count == META_HOSTS_MAX)
        return;
    struct range_host *host = &layout->hosts[layout->host_count++];
    *host = (struct range_host){.id = id,
                                .is_online = is_online,
                                .is_on_trial =
                                    is_on_trial(io, cluster_members(node_cluster(node)), id)};
    storage_host_domains(storage, id, host->domains);
}

/* While a recovery awaits consent, the operator may still choose another history, so no host is
 * offered for new work. */
static enum err read_hosts(struct io *io, void *context, struct range_layout *layout)
{
    struct node *node = context;
    const struct storage *storage = node_storage(node);
    struct host_removals removals;
    struct rebalance_settings rebalance;
    struct host_state others[CLUSTER_HOSTS_MAX];
    layout->is_single_host = node_cluster(node) == NULL;
    if (node_has_recovery_hold(node))
        return OK;
    layout->reactor_count = io_reactor_count(io);
    layout->drive_bytes = storage_metadata_drive_bytes_min(storage);
    if (layout->is_single_host)
        return OK;
    TRY(meta_removals_find(io, node_meta_client(node), &removals));
    TRY(rebalance_settings_read(io, node_meta_client(node), &rebalance));
    layout->is_paused = rebalance.paused || removals.count > 0;
    add_host(io, node, &removals, storage_identity_of(storage)->node_id, true, layout);
    uint32_t count = connections_show(cluster_connections(node_cluster(node)), others);
    for (uint32_t i = 0; i < count; i++)
        add_host(io, node, &removals, others[i].node_id, others[i].here, layout);
    return OK;
}

enum err node_ranges_start(struct io *io, struct node *node, struct metrics *metrics,
                           struct range_coordinator **out_coordinator)
{
    struct range_coordinator_options options = {.meta = node_meta_client(node),
                                                .metrics = metrics,
                                                .is_coordinator = node_is_coordinator,
                                                .read_hosts = read_hosts,
                                                .context = node};
    if (node_reads_only(node) ||
        !host_roles_include(storage_host_roles(node_storage(node), 0), HOST_ROLE_META))
        return OK;
    return range_coordinator_start(io, &options, out_coordinator);
}

/* --- recovery without loss --- */

struct source_list {
    struct range_source *of;
    uint32_t count;
};

/* Every majority of these voters includes one that runs here. */
static bool meets_every_majority(const struct source_list *sources, uint64_t group,
                                 const uint64_t *voters, uint32_t voter_count)
{
    uint32_t present = 0;
    for (uint32_t i = 0; i < sources->count; i++) {
        const struct range_source *source = &sources->of[i];
        for (uint32_t j = 0; j < voter_count; j++)
            present += source->range.group == group && !source->is_aside &&
                       source->replica_id == voters[j];
    }
    return 2 * present >= voter_count;
}

static const struct meta_commit *find_commit(const struct meta_commits *commits, uint64_t group)
{
    for (uint32_t i = 0; commits != NULL && i < commits->count; i++) {
        if (commits->of[i].group == group)
            return &commits->of[i];
    }
    return NULL;
}

/* By the rule of meta/group/group_survey.h, or because it has `commit`, which may be NULL. */
static bool has_all_changes(const struct source_list *sources, uint64_t group,
                            const struct meta_commit *commit)
{
    const struct range_source *best = NULL;
    for (uint32_t i = 0; i < sources->count; i++) {
        const struct range_source *source = &sources->of[i];
        if (source->range.group == group && (best == NULL || range_source_is_better(source, best)))
            best = source;
    }
    if (best == NULL || best->is_aside)
        return false;
    if (commit != NULL && !meta_position_before(best->last, commit->last))
        return true;
    return meets_every_majority(sources, group, best->voters, best->voter_count) &&
           meets_every_majority(sources, group, best->old_voters, best->old_voter_count);
}

/* The child of an interrupted split may be down too, but the directory does not list it yet. */
static enum err commit_splits(struct io *io, struct node *node,
                              const struct range_directory *directory, const bool *is_down,
                              uint32_t *count)
{
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct range_entry *entry = &directory->entries[i];
        if (is_down[i] || entry->pending_child == 0)
            continue;
        TRY(meta_range_advance(io, node_meta_client(node), entry->range.group, &(bool){false}));
        ++*count;
    }
    return OK;
}

static enum err recover_lossless(struct io *io, struct node *node,
                                 const struct meta_commits *commits, uint32_t *out_count)
{
    AUTO(range_directory) directory = NULL;
    bool is_down[META_RANGES_MAX];
    struct source_list sources;
    TRY(meta_ranges_find_down(io, node_meta_client(node), &directory, is_down));
    TRY(meta_range_sources(io, node_meta(node), &sources.of, &sources.count, NULL));
    struct range_order *orders = mem_alloc_array(directory->count, sizeof *orders);
    uint32_t count = 0;
    for (uint32_t i = 1; i < directory->count; i++) {
        uint64_t group = directory->entries[i].range.group;
        const struct meta_commit *commit = find_commit(commits, group);
        /* The recovery has completed its split, so its keys have not changed since the parent. */
        bool is_new = commits != NULL && commit == NULL;
        if (is_down[i] && (is_new || has_all_changes(&sources, group, commit)))
            orders[count++] = (struct range_order){
                .group = group, .kind = RANGE_FROM_REPLICA, .source_group = is_new ? 0 : group};
    }
    enum err err =
        meta_ranges_recover(io, node_meta_client(node), node_meta(node), orders, count, NULL);
    mem_free(orders);
    mem_free(sources.of);
    *out_count = count;
    TRY(err);
    return commit_splits(io, node, directory, is_down, out_count);
}

/* A slow drive takes long to open its replicas, and no later step repeats the recovery. A drive
 * that hangs must not keep the other ranges from serving. */
static enum err recover_once_open(struct io *io, struct node *node,
                                  const struct meta_commits *commits, uint32_t *out_count)
{
    enum { PATIENCE_S = 120, PAUSE_MS = 1000 };
    uint64_t until_ns = io_now_ns(io) + PATIENCE_S * IO_NS_PER_S;
    enum err err = recover_lossless(io, node, commits, out_count);
    while (err == ERR_BUSY && io_now_ns(io) < until_ns) {
        TRY(io_sleep_ms(io, PAUSE_MS));
        err = recover_lossless(io, node, commits, out_count);
    }
    return err;
}

/* Retiring a group places the hold. It stays if anything else has asked for it. */
static enum err recover_without_hold(struct io *io, struct node *node,
                                     const struct meta_commits *commits)
{
    enum { ROUNDS_MAX = 3 }; /* a recovered range can reveal a split */
    struct meta_recovery before, after;
    uint32_t count = 1;
    TRY(meta_recovery_find(io, node_meta_client(node), &before));
    for (unsigned i = 0; i < ROUNDS_MAX && count > 0; i++)
        TRY(recover_once_open(io, node, commits, &count));
    TRY(meta_recovery_find(io, node_meta_client(node), &after));
    if (before.holds || after.set_aside_count != before.set_aside_count ||
        after.set_aside_count == META_SET_ASIDE_MAX)
        return OK;
    return meta_recovery_accept(io, node_meta_client(node), &after);
}

void node_ranges_auto_recover(struct io *io, struct node *node, const struct meta_commits *commits)
{
    enum err err = recover_without_hold(io, node, commits);
    if (err != OK && err != ERR_CANCELED)
        log_error("node: cannot recover the key ranges automatically: %s; see `shale admin ranges`",
                  cause_of(err).text);
}
