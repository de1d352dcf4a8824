/* See group_hosts.h. */
#include "group_hosts.h"
#include "base/mem.h"
#include "group_core.h"
#include "group_reconcile.h"
#include "server_core.h"
#include <assert.h>

/* --- who is where --- */

bool group_host_is_here(const struct meta_group *group, const struct group_host *host)
{
    return host->heard_ns != 0 && io_now_ns(group->home) - host->heard_ns < HOST_SILENT_NS;
}

bool group_host_is_replicaless(const struct meta_group *group, const struct group_host *host)
{
    const struct meta_group_options *options = &group->reconciler->options;
    if (host->heard_ns != 0)
        return (host->flags & HEARTBEAT_REPLICALESS) != 0;
    return options->host_is_replicaless != NULL &&
           options->host_is_replicaless(options->context, host->id);
}

struct group_host *group_host_next(const struct meta_group *group, const struct group_host *host)
{
    struct group_hosts *hosts = group->hosts;
    for (uint32_t i = host == NULL ? 0 : (uint32_t)(host - hosts->of) + 1;
         hosts != NULL && i < hosts->used; i++)
        if (hosts->of[i].id != 0)
            return &hosts->of[i];
    return NULL;
}

struct group_host *group_host_find(const struct meta_group *group, uint64_t id)
{
    group_assert_home(group);
    GROUP_HOST_EACH (host, group)
        if (host->id == id)
            return host;
    return NULL;
}

struct group_host *group_host_of_replica(const struct meta_group *group, uint64_t replica)
{
    GROUP_HOST_EACH (host, group)
        for (uint32_t i = 0; i < host->word.replica_count; i++)
            if (host->word.replicas[i].id == replica)
                return host;
    return NULL;
}

/* As the replicas here know it, the one with the latest term. 0: nobody. */
static uint64_t known_leader(const struct meta_group *group, uint64_t *out_term)
{
    uint64_t leader = 0;
    *out_term = 0;
    GROUP_REPLICA_EACH (server, group) {
        if (server->failed || server->stopping || server->driver == NULL ||
            server_leader_term_min(server) < *out_term)
            continue;
        *out_term = server_leader_term_min(server);
        leader = raft_leader(server->raft);
    }
    return leader;
}

struct group_host *group_leading_host(const struct meta_group *group)
{
    group_assert_home(group);
    uint64_t term = 0;
    if (group->hosts == NULL)
        return NULL;
    uint64_t leader = known_leader(group, &term);
    if (leader != 0 && group_replica(group, leader) != NULL)
        return NULL;
    /* A replica that was removed hears of no further election, but its host does. */
    uint64_t term_min = leader != 0 ? term + 1 : term;
    struct group_host *found = NULL;
    GROUP_HOST_EACH (host, group) {
        if (host->word.leads && host->word.term >= term_min && group_host_is_here(group, host) &&
            (found == NULL || host->word.term > found->word.term))
            found = host;
    }
    return found != NULL || leader == 0 ? found : group_host_of_replica(group, leader);
}

enum err group_find_leader(const struct meta_group *group, uint64_t *out_host)
{
    const struct group_host *host = group_leads(group) ? NULL : group_leading_host(group);
    if (host == NULL && !group_leads(group))
        return FAIL(ERR_NOT_LEADER, "no leader%s", group->label);
    *out_host = host != NULL ? host->id : group->peers.own_host;
    return OK;
}

uint32_t group_count_located(const struct meta_group *group, const uint64_t *ids, uint32_t count)
{
    uint32_t located = 0;
    for (uint32_t i = 0; i < count; i++)
        located +=
            group_replica(group, ids[i]) != NULL || group_host_of_replica(group, ids[i]) != NULL;
    return located;
}

bool group_knows_voter_hosts(const struct meta_group *group)
{
    const struct meta_server *server = group_reader(group);
    if (server == NULL)
        return false;
    const struct raft_membership *m = raft_membership_get(server->raft, NULL);
    return group_count_located(group, m->voters, m->voter_count) == m->voter_count &&
           group_count_located(group, m->old_voters, m->old_voter_count) == m->old_voter_count;
}

struct group_host *group_online_host_of(const struct meta_group *group, uint64_t replica)
{
    struct group_host *host = group_host_of_replica(group, replica);
    return host != NULL && group_host_is_here(group, host) ? host : NULL;
}

/* --- orders --- */

struct host_orders *group_host_orders(const struct meta_group *group, struct group_host *host)
{
    assert(group->leader != NULL);
    if (host->orders.term != group->leader->term)
        host->orders = (struct host_orders){.term = group->leader->term};
    return &host->orders;
}

bool group_refuse_replica(struct meta_group *group, uint64_t replica, bool retired)
{
    struct group_host *host = group_host_of_replica(group, replica);
    struct host_orders *orders = host == NULL ? NULL : group_host_orders(group, host);
    if (orders == NULL || orders->unwanted == replica)
        return false;
    orders->unwanted = replica;
    orders->retired = retired;
    orders->sent = false;
    group_hosts_tell(group);
    return true;
}

void group_hosts_tell(struct meta_group *group)
{
    if (group->hosts != NULL)
        signal_wake_all(group->home, &group->hosts->tell);
}

/* --- the list --- */

/* False: there is no place until another one is forgotten. */
static bool add_host(struct io *io, struct group_hosts *hosts, uint64_t id)
{
    uint32_t at = 0;
    while (at < hosts->used && hosts->of[at].id != 0)
        at++;
    if (at == META_HOSTS_MAX)
        return false;
    hosts->used += at == hosts->used;
    hosts->of[at] =
        (struct group_host){.hosts = hosts, .id = id, .listed = true, .since_ns = io_now_ns(io)};
    return true;
}

void group_hosts_follow(struct io *io, struct meta_group *group)
{
    struct group_hosts *hosts = group->hosts;
    uint64_t ids[META_HOSTS_MAX];
    bool added = false;
    if (hosts == NULL)
        return;
    uint32_t count = group->peers.hosts(io, group->peers.context, ids);
    for (uint32_t i = 0; i < hosts->used; i++)
        hosts->of[i].listed = false;
    for (uint32_t i = 0; i < count; i++) {
        struct group_host *host = group_host_find(group, ids[i]);
        if (host != NULL)
            host->listed = true;
        else
            added |= add_host(io, hosts, ids[i]);
    }
    for (uint32_t i = 0; i < hosts->used; i++) {
        if (!hosts->of[i].listed && hosts->of[i].caller == NULL)
            hosts->of[i] = (struct group_host){.hosts = hosts};
    }
    if (added)
        group_hosts_tell(group);
}

/* --- without a leader --- */

bool group_hosts_hope(const struct meta_group *group)
{
    return io_now_ns(group->home) - group->hosts->led_ns < LEADERLESS_NS;
}

/* --- life --- */

void group_hosts_start(struct io *io, struct meta_group *group)
{
    struct group_hosts *hosts = mem_new(struct group_hosts);
    hosts->group = group;
    hosts->led_ns = hosts->served_ns = hosts->said_ns = io_now_ns(io);
    signal_init(&hosts->tell);
    fiber_group_init(&hosts->fibers);
    group->hosts = hosts;
    group_hosts_follow(io, group);
}

void group_hosts_stop(struct io *io, struct meta_group *group)
{
    struct group_hosts *hosts = group->hosts;
    if (hosts == NULL)
        return;
    hosts->stopping = true;
    signal_wake_all(io, &hosts->tell);
    for (uint32_t i = 0; i < hosts->used; i++)
        if (hosts->of[i].caller != NULL)
            io_cancel(io, hosts->of[i].caller);
    fiber_group_wait(io, &hosts->fibers);
    group->hosts = NULL;
    mem_free(hosts);
}
