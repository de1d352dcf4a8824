/* See group_view.h. */
#include "group_view.h"

#include "base/compare.h"
#include "group_hosts.h"
#include "group_leaving.h"
#include "group_preference.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "group_slow.h"
#include "group_space.h"
#include "server_core.h"

/* Followers that the leader needs count as stalled when they cannot log for this long. */
#define FULL_PATIENCE_NS (5 * IO_NS_PER_S)
#define PAUSE_NS_MIN (30 * IO_NS_PER_S)
#define PAUSE_NS_MAX (600 * IO_NS_PER_S)

/* --- replicas that cannot append (I701) --- */

/* A full voter keeps its place: without it, no change that a full majority blocks would commit. */
static bool is_stalled(const struct meta_server *leader, const struct raft_membership *m,
                       const struct host_replica *replica)
{
    uint64_t now_ns = io_now_ns(leader->home);
    if (!raft_membership_has(m, replica->id))
        return replica->hangs;
    if (replica->id == leader->options.replica_id || server_log_hangs(leader, now_ns) ||
        !server_has_space(leader, 0, true))
        return false; /* the others are no worse than the leader */
    return replica->hangs ||
           (replica->space == SPACE_FOR_NOTHING && !raft_membership_is_voter(m, replica->id) &&
            now_ns >= leader->quorum_logged_ns + FULL_PATIENCE_NS);
}

/* A drive that keeps stalling would hold up a sole voter each time that it is taken back. */
void group_note_let_go(struct reconciler *r, const struct plan_view *view)
{
    uint64_t now_ns = io_now_ns(r->group->home);
    for (uint32_t i = 0; i < view->membership.learner_count; i++) {
        const struct plan_replica *learner = plan_find(view, view->membership.learners[i]);
        if (learner == NULL || !learner->stalled)
            continue;
        bool recurs =
            learner->id == r->let_go.replica && now_ns < r->let_go.until_ns + PAUSE_NS_MAX;
        r->let_go.replica = learner->id;
        r->let_go.pause_ns =
            recurs ? MIN(MAX(2 * r->let_go.pause_ns, PAUSE_NS_MIN), PAUSE_NS_MAX) : 0;
        r->let_go.until_ns = now_ns + r->let_go.pause_ns;
    }
}

static bool is_unfit(const struct meta_group *group, const struct host_replica *replica)
{
    const struct reconciler *r = group->reconciler;
    enum replica_space own = group_replica_space(group, group->leader->options.replica_id);
    return replica->space > MIN(own, SPACE_FOR_DELETIONS) ||
           (replica->id == r->let_go.replica && io_now_ns(group->home) < r->let_go.until_ns);
}

static bool backs_commits(const struct meta_server *leader, const struct host_replica *replica)
{
    struct raft_progress_status progress;
    bool has_all = raft_progress_get(leader->raft, replica->id, &progress) == OK
                       ? progress.match >= group_raft_status(leader).commit_index
                       : replica->id == leader->options.replica_id;
    return has_all && !replica->hangs && replica->space != SPACE_FOR_NOTHING;
}

/* From what its host says of it. `host` is the leader's. */
static struct plan_replica judge_replica(const struct meta_group *group,
                                         const struct raft_membership *membership,
                                         const struct host_replica *replica)
{
    return (struct plan_replica){.id = replica->id,
                                 .host = group->peers.own_host,
                                 .runs = true,
                                 .stalled = is_stalled(group->leader, membership, replica),
                                 .unfit = is_unfit(group, replica),
                                 .ready = group_keeps_up(group->leader, replica->id),
                                 .backs_commits = backs_commits(group->leader, replica),
                                 .full = replica->full};
}

/* --- other hosts --- */

static void add_replica(const struct meta_group *group, struct group_host *host,
                        const struct host_replica *reported, struct plan_view *view)
{
    uint64_t silent_ns =
        io_now_ns(group->home) - (host->heard_ns != 0 ? host->heard_ns : host->since_ns);
    if (view->replica_count == PLAN_REPLICAS_MAX)
        return;
    struct plan_replica *replica = &view->replicas[view->replica_count++];
    *replica = judge_replica(group, &view->membership, reported);
    replica->host = host->id;
    replica->runs = silent_ns < HOST_OUT_NS;
    replica->silent = !group_host_is_here(group, host);
    replica->overdue = replica->silent && silent_ns >= group_replace_after_ns(group->reconciler);
    replica->ahead = !replica->silent && host->word.term > group->leader->term;
    replica->retiring = group_host_orders(group, host)->retired;
}

static bool is_known(const struct plan_view *view, uint64_t id)
{
    for (uint32_t i = 0; i < view->replica_count; i++)
        if (view->replicas[i].id == id)
            return true;
    return false;
}

/* Members that nobody spoke of are on hosts that did not speak yet. */
static void add_unheard(const struct meta_group *group, struct plan_view *view)
{
    uint64_t ids[RAFT_PEERS_MAX];
    uint32_t count = raft_membership_ids(&view->membership, ids), at = 0;
    GROUP_HOST_EACH (host, group) {
        while (at < count && is_known(view, ids[at]))
            at++;
        if (at < count && host->heard_ns == 0 && !group_host_is_replicaless(group, host))
            add_replica(group, host, &(struct host_replica){.id = ids[at++]}, view);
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

static void look_at_hosts(const struct meta_group *group, struct plan_view *view)
{
    if (group->hosts == NULL)
        return;
    GROUP_HOST_EACH (host, group) {
        view->hosts++;
        for (uint32_t j = 0; j < host->word.replica_count; j++)
            add_replica(group, host, &host->word.replicas[j], view);
        add_spare(group, host, view);
    }
    add_unheard(group, view);
    for (uint32_t i = 0; i < view->replica_count; i++)
        locate(group, view->replicas[i].host, view->replicas[i].domains);
}

/* --- the whole --- */

static void look_at_drive(struct io *io, const struct reconciler *r,
                          const struct group_drive *drive, struct plan_view *view)
{
    const struct meta_server *server = drive->server;
    bool runs = server != NULL && !server->failed;
    bool takes = group_drive_takes_replica(io, r, drive);
    view->place |= takes && io_now_ns(io) >= drive->absent_until_ns;
    view->drives_able += runs || drive->returns || takes ||
                         (drive->listed && drive->usable && group_drive_in_use(r, drive));
    if (!runs)
        return;
    struct host_replica described = group_describe_replica(r->group, server);
    described.full = group_drive_sheds(drive); /* the other drives may be just as full */
    assert(view->replica_count < PLAN_REPLICAS_MAX);
    struct plan_replica *replica = &view->replicas[view->replica_count++];
    *replica = judge_replica(r->group, &view->membership, &described);
    replica->joins = drive->joins;
}

void group_look(const struct reconciler *r, struct plan_view *out)
{
    const struct meta_server *leader = r->group->leader;
    *out = (struct plan_view){.membership = *raft_membership_get(leader->raft, NULL),
                              .leader = leader->options.replica_id,
                              .hosts = 1,
                              .own_host = r->group->peers.own_host};
    GROUP_DRIVE_EACH (drive, r)
        look_at_drive(r->group->home, r, drive, out);
    out->drives = group_voting_drives(r);
    if (out->drives_able > out->drives && out->drives > 0)
        out->drives_able = out->drives;
    look_at_hosts(r->group, out);
    out->hosts_leaving = out->hosts - meta_group_eligible_hosts(r->group);
    if (out->hosts < r->options.hosts_min)
        out->hosts = r->options.hosts_min;
    group_mark_leaving(r->group, out);
    if (r->group->range != NULL)
        out->hints = r->group->range->hints;
    if (group_avoids_host(r->group, out->hints.leader_host))
        out->hints.leader_host = 0;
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
    GROUP_HOST_EACH (host, group) {
        struct host_orders *orders = group_host_orders(group, host);
        if (orders->invited == is_invited(group, view, &chosen, host))
            continue;
        orders->invited = !orders->invited;
        orders->sent = false;
        changed = true;
    }
    if (changed)
        group_hosts_tell(group);
}
