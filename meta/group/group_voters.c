/* See meta/voters.h and group_voters.h. */
#include "group_voters.h"

#include "base/log.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_preference.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_slow.h"
#include "group_space.h"
#include "meta/voters.h"
#include "server_core.h"
#include <assert.h>
#include <inttypes.h>

enum { COMPLAIN_S = 10 };
static_assert((int)RAFT_VOTERS_MAX <= (int)META_VOTER_SET_MAX, "every voter is reported");

/* The newest membership that a running replica of this host has; NULL if none runs. */
static const struct raft_membership *newest_membership(const struct meta_group *group)
{
    const struct raft_membership *newest = NULL;
    uint64_t newest_index = 0;
    GROUP_REPLICA_EACH (server, group) {
        if (server->failed || server->raft == NULL)
            continue;
        uint64_t index = 0;
        const struct raft_membership *membership = raft_membership_get(server->raft, &index);
        if (server == group->leader && group_leads(group))
            return membership;
        if (newest == NULL || index > newest_index) {
            newest = membership;
            newest_index = index;
        }
    }
    return newest;
}

/* `replica` 0: any of the host's. */
static bool runs_there(const struct meta_group *group, const struct group_host *host,
                       uint64_t replica)
{
    for (uint32_t i = 0; i < host->word.replica_count; i++) {
        const struct host_replica *reported = &host->word.replicas[i];
        if (reported->hangs && (replica == 0 || reported->id == replica))
            return false;
    }
    return group_host_is_here(group, host);
}

static struct meta_voter locate(const struct meta_group *group, uint64_t replica)
{
    const struct meta_server *server = group_replica(group, replica);
    if (server != NULL)
        return (struct meta_voter){.runs = !server->failed &&
                                           !group_describe_replica(group, server).hangs};
    const struct group_host *host = group_host_of_replica(group, replica);
    if (host != NULL)
        return (struct meta_voter){.host = host->id, .runs = runs_there(group, host, replica)};
    return (struct meta_voter){.host = group->hosts == NULL ? 0 : replica};
}

static void locate_all(const struct meta_group *group, const uint64_t *replicas, uint32_t count,
                       struct meta_voter_set *out)
{
    out->count = count;
    for (uint32_t i = 0; i < count; i++) {
        out->of[i] = locate(group, replicas[i]);
        out->of[i].runs &= !group_leads(group) || !group_is_stranded(group->leader, replicas[i]);
        out->of[i].is_full = group_replica_space(group, replicas[i]) != SPACE_FOR_ALL;
    }
}

static uint32_t count_wanted(const struct meta_group *group, const struct meta_voter_set *current)
{
    const struct reconciler *r = group->reconciler;
    uint32_t hosts = meta_group_eligible_hosts(group);
    /* Only the leader hears every host, and so knows all that are replicaless. */
    if (hosts >= 3 && group_leading_host(group) != NULL && group->hosts->voters.wanted > 0)
        return group->hosts->voters.wanted;
    if (hosts >= 3)
        return plan_voters_on_hosts(hosts);
    bool votes_here = hosts == 1 && !r->options.replicaless;
    for (uint32_t i = 0; i < current->count; i++)
        votes_here = votes_here || current->of[i].host == 0;
    if (!votes_here) /* the drives of the other host decide, and that host reports them */
        return current->count;
    return plan_wanted_of(group_voting_drives(r)).voters;
}

/* Without a leader this host calls the voters itself, and then only what it hears counts. */
static void adopt_reported(const struct meta_group *group, struct meta_voter_set *set)
{
    bool is_led = group_leading_host(group) != NULL;
    for (uint32_t i = 0; i < set->count; i++) {
        struct meta_voter *voter = &set->of[i];
        const struct group_host *host = group_host_find(group, voter->host);
        if (voter->host == group->peers.own_host)
            *voter = (struct meta_voter){.host = 0, .runs = false};
        else if (!is_led)
            voter->runs =
                host != NULL && runs_there(group, host, 0) && host->word.replica_count > 0;
        voter->is_full &= voter->runs;
    }
}

void meta_group_voters(const struct meta_group *group, struct meta_voters *out_voters)
{
    group_assert_home(group);
    assert(group->reconciler != NULL);
    const struct raft_membership *membership = newest_membership(group);
    if (membership == NULL && group->hosts != NULL && group->hosts->voters.current.count > 0) {
        *out_voters = group->hosts->voters;
        adopt_reported(group, &out_voters->current);
        adopt_reported(group, &out_voters->former);
        return;
    }
    *out_voters = (struct meta_voters){0};
    if (membership != NULL) {
        locate_all(group, membership->voters, membership->voter_count, &out_voters->current);
        locate_all(group, membership->old_voters, membership->old_voter_count, &out_voters->former);
        /* A sole voter can write only what all its learners can. */
        for (uint32_t i = 0;
             raft_membership_has_sole_voter(membership) && i < membership->learner_count; i++)
            out_voters->current.of[0].is_full |=
                group_replica_space(group, membership->learners[i]) != SPACE_FOR_ALL;
    }
    out_voters->wanted = count_wanted(group, &out_voters->current);
    out_voters->lacks_learner = membership != NULL && membership->learner_count == 0 &&
                                out_voters->current.count == 1 &&
                                out_voters->current.of[0].host == 0 &&
                                plan_wanted_of(group_voting_drives(group->reconciler)).learners > 0;
}

bool meta_group_is_spared(const struct meta_group *group)
{
    const struct group_host *leader = group_leading_host(group);
    const struct reconciler *r = group->reconciler;
    if (leader == NULL || group_reader(group) != NULL || r->copying)
        return false;
    return r->options.replicaless ||
           (leader->flags & (HEARTBEAT_LISTED | HEARTBEAT_INVITED)) == HEARTBEAT_LISTED;
}

void group_publish_summary(struct meta_group *group)
{
    if (group->reconciler == NULL)
        return;
    struct group_summary summary = {.serves = group_serves_as_leader(group),
                                    .slow_replica = group_find_slow_replica(group),
                                    .served_ns =
                                        group->hosts != NULL ? group->hosts->served_ns : 0};
    meta_group_voters(group, &summary.voters);
    for (uint32_t i = 0, count = 0; i < group->replica_count; i++) {
        if (!group->replicas[i]->failed)
            summary.running[count++] = group->replicas[i]->options.replica_id;
    }
    pthread_mutex_lock(&group->summary_mutex);
    group->summary = summary;
    pthread_mutex_unlock(&group->summary_mutex);
}

void group_voters_publish(struct reconciler *reconciler)
{
    group_publish_summary(reconciler->group);
    struct meta_voters voters = group_summary(reconciler->group).voters;
    uint32_t running = 0;
    for (uint32_t i = 0; i < voters.current.count; i++)
        running += voters.current.of[i].runs;
    gauge_set(reconciler->voters, running);
    gauge_set(reconciler->voters_missing, voters.wanted > running ? voters.wanted - running : 0);
}

/* --- without a leader --- */

static void log_no_leader(const struct meta_group *group)
{
    struct meta_voters voters;
    uint32_t here = 0;
    meta_group_voters(group, &voters);
    for (uint32_t i = 0; i < voters.current.count; i++)
        here += voters.current.of[i].runs;
    if (voters.current.count == 0)
        log_warn("meta: no leader: no host with a metadata replica responds%s", group->label);
    else
        log_warn("meta: no leader: a majority of the voters must be online here=%" PRIu32
                 " of=%" PRIu32 "%s",
                 here, voters.current.count, group->label);
}

void group_hosts_complain(struct io *io, struct meta_group *group)
{
    struct group_hosts *hosts = group->hosts;
    uint64_t now_ns = io_now_ns(io);
    const struct group_host *leader = group_leading_host(group);
    if (meta_group_is_served(group))
        hosts->served_ns = now_ns;
    if (group_leads(group) || (leader != NULL && group_host_is_here(group, leader))) {
        hosts->led_ns = hosts->said_ns = now_ns;
        return;
    }
    if (now_ns - hosts->said_ns < COMPLAIN_S * IO_NS_PER_S)
        return;
    hosts->said_ns = now_ns;
    log_no_leader(group);
}

static bool has_voter_on(const struct meta_voter_set *voters, uint64_t host)
{
    for (uint32_t i = 0; i < voters->count; i++) {
        if (voters->of[i].host == host)
            return true;
    }
    return false;
}

bool group_voters_name(const struct meta_voters *voters, uint64_t host)
{
    return has_voter_on(&voters->current, host) || has_voter_on(&voters->former, host);
}

/* The voters may be out of date, so the host must also have said since the last leader that it has
 * no replica, or else lack the role to keep one (I133). */
static bool may_have_replica(const struct meta_group *group, uint64_t id)
{
    struct meta_voters voters;
    const struct group_host *host = group_host_find(group, id);
    bool is_own = id == group->peers.own_host;
    meta_group_voters(group, &voters);
    if (group_voters_name(&voters, is_own ? 0 : id))
        return true;
    if (host == NULL)
        return is_own ? group->replica_count > 0 : group->hosts == NULL;
    if (host->word.replica_count > 0)
        return true;
    return host->heard_ns <= group->hosts->led_ns && !group_host_is_replicaless(group, host);
}

/* ERR_EXISTS: it may, as in the next function. */
static enum err check_needs_leaving(struct io *io, struct meta_group *group, void *context)
{
    (void)io;
    (void)context;
    for (uint32_t i = 0; i < group->reconciler->leaving_count; i++) {
        if (may_have_replica(group, group->reconciler->leaving[i]))
            return ERR_EXISTS;
    }
    return OK;
}

static enum err check_range_needs(struct io *io, struct meta_group *group, void *host)
{
    (void)io;
    bool is_down =
        group->range != NULL && group->range->is_listed && meta_group_leading_host(group) == 0;
    return is_down && may_have_replica(group, *(const uint64_t *)host) ? ERR_EXISTS : OK;
}

bool meta_group_may_need_leaving(struct io *io, struct meta_group *group)
{
    return group_visit(io, group, check_needs_leaving, NULL) != OK;
}

bool meta_group_ranges_may_need(struct io *io, struct meta_group *root, uint64_t host)
{
    return group_visit_all(io, root, check_range_needs, &host) != OK;
}
