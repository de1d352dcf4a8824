/* See group_view.h. */
#include "group_view.h"

#include "group_hosts.h"
#include "group_leaving.h"
#include "group_reconcile.h"
#include "server_core.h"

static void add_replica(const struct meta_group *group, struct group_host *host, uint64_t id,
                        bool full, struct plan_view *view)
{
    uint64_t replace_ns = group_replace_after_ns(group->reconciler);
    uint64_t silent_ns =
        io_now_ns(group->home) - (host->heard_ns != 0 ? host->heard_ns : host->since_ns);
    bool silent = !group_host_is_here(group, host);
    if (view->replica_count == PLAN_REPLICAS_MAX)
        return;
    view->replicas[view->replica_count++] =
        (struct plan_replica){.id = id,
                              .host = host->id,
                              .runs = silent_ns < HOST_OUT_NS,
                              .silent = silent,
                              .overdue = silent && silent_ns >= replace_ns,
                              .ready = group_keeps_up(group->leader, id),
                              .full = full,
                              .ahead = !silent && host->word.term > group->leader->term,
                              .retiring = group_host_orders(group, host)->retired};
}

static bool is_known(const struct plan_view *view, uint64_t id)
{
    for (uint32_t i = 0; i < view->replica_count; i++)
        if (view->replicas[i].id == id)
            return true;
    return false;
}

static bool may_hide_replica(const struct meta_group *group, const struct group_host *host)
{
    return host->id != 0 && host->heard_ns == 0 && !group_host_is_replicaless(group, host);
}

/* Members that nobody spoke of are on hosts that did not speak yet. */
static void add_unheard(const struct meta_group *group, const uint64_t *ids, uint32_t count,
                        uint32_t *at, struct plan_view *view)
{
    struct group_hosts *hosts = group->hosts;
    for (uint32_t i = 0; i < count; i++) {
        while (*at < hosts->used && !may_hide_replica(group, &hosts->of[*at]))
            (*at)++;
        if (*at < hosts->used && !is_known(view, ids[i]))
            add_replica(group, &hosts->of[(*at)++], ids[i], false, view);
    }
}

static void locate(const struct meta_group *group, uint64_t host, uint8_t out_domains[2])
{
    const struct meta_group_options *options = &group->reconciler->options;
    if (options->host_domains != NULL)
        options->host_domains(options->context, host, out_domains);
}

static void add_spare(const struct meta_group *group, struct group_host *host,
                      struct plan_view *view)
{
    if (host->word.replica_count > 0 || !group_host_is_here(group, host) ||
        (host->flags & (HEARTBEAT_HAS_ROOM | HEARTBEAT_COPYING)) == 0 ||
        group_host_is_excluded(group, host))
        return;
    struct plan_spare *spare = &view->spares[view->spare_count++];
    *spare = (struct plan_spare){.host = host->id,
                                 .full = io_now_ns(group->home) < host->full_until_ns,
                                 .invited = group_host_orders(group, host)->invited,
                                 .copying = (host->flags & HEARTBEAT_COPYING) != 0};
    locate(group, host->id, spare->domains);
}

void group_look_at_hosts(const struct meta_group *group, struct plan_view *view)
{
    struct group_hosts *hosts = group->hosts;
    const struct raft_membership *m = &view->membership;
    uint32_t unheard = 0;
    if (hosts == NULL)
        return;
    for (uint32_t i = 0; i < hosts->used; i++) {
        struct group_host *host = &hosts->of[i];
        if (host->id == 0)
            continue;
        view->hosts++;
        for (uint32_t j = 0; j < host->word.replica_count; j++)
            add_replica(group, host, host->word.replicas[j].id, host->word.replicas[j].full, view);
        add_spare(group, host, view);
    }
    add_unheard(group, m->voters, m->voter_count, &unheard, view);
    add_unheard(group, m->learners, m->learner_count, &unheard, view);
    for (uint32_t i = 0; i < view->replica_count; i++)
        locate(group, view->replicas[i].host, view->replicas[i].domains);
}

static bool is_invited(const struct meta_group *group, const struct plan_view *view,
                       const struct plan_invitations *chosen, const struct group_host *host)
{
    if (group_host_is_replicaless(group, host))
        return false;
    /* A replica on a full drive is replaced once its host has a second one. */
    if (host->word.replica_count > 0)
        return plan_moves_within_host(view, host->id);
    if (!plan_is_capped(view))
        return !group_host_is_excluded(group, host);
    for (uint32_t i = 0; i < chosen->count; i++) {
        if (chosen->hosts[i] == host->id)
            return true;
    }
    return false;
}

void group_invite_hosts(struct meta_group *group, const struct plan_view *view)
{
    struct plan_invitations chosen = plan_invite(view);
    bool changed = false;
    for (uint32_t i = 0; group->hosts != NULL && i < group->hosts->used; i++) {
        struct group_host *host = &group->hosts->of[i];
        struct host_orders *orders = group_host_orders(group, host);
        if (host->id == 0 || orders->invited == is_invited(group, view, &chosen, host))
            continue;
        orders->invited = !orders->invited;
        orders->sent = false;
        changed = true;
    }
    if (changed)
        group_hosts_tell(group);
}
