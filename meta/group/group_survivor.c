/* See group_survivor.h and meta/survivor.h.
 *
 * Why a survivor's reads are linearizable (I7). No replica applies an entry beyond `committed`, and
 * nothing is acknowledged or read before it is applied. A replica that has applied that position
 * has therefore all that anybody was shown. When the position advances, the replica is withdrawn in
 * the same step, before the new entries are applied anywhere. A survivor can be ahead of a leader
 * whose drive hangs, so that leader serves again only when it has caught up. */
#include "group_survivor.h"

#include "base/log.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "server_core.h"
#include "state_split.h"

#include <assert.h>
#include <string.h>

#define CLOSES_NS (5 * IO_NS_PER_S)

static_assert(sizeof(struct meta_commits){0}.of / sizeof(struct meta_commit) > RANGE_GROUPS_MAX);

static bool is_single_host(const struct meta_group *group)
{
    return group->reconciler != NULL && group->hosts == NULL;
}

/* --- the replicas --- */

static bool works(const struct meta_server *server)
{
    return server != NULL && group_replica_runs(server) && !group_replica_hangs(server);
}

/* Reads leave such a replica before its drive is declared to hang. */
static bool may_be_hung(const struct meta_server *server)
{
    return group_drive_hangs(server) || server_log_hangs(server, io_now_ns(server->home));
}

static bool any_may_be_hung(const struct meta_group *group)
{
    GROUP_REPLICA_EACH (server, group) {
        if (group_replica_runs(server) && may_be_hung(server))
            return true;
    }
    return false;
}

/* Raft §5.3: a log with this entry has all earlier ones too. */
static bool is_current(const struct meta_server *server)
{
    struct meta_position committed = server->group->survivor.committed;
    uint64_t term = 0;
    return raft_term_get(server->raft, committed.index, &term) == OK && term == committed.term;
}

static bool note_commit(const struct meta_server *server)
{
    struct meta_position *committed = &server->group->survivor.committed;
    uint64_t term = 0;
    if (server->committed <= committed->index)
        return false;
    enum err err = raft_term_get(server->raft, server->committed, &term);
    assert(err == OK); /* a log is never cut beyond what its replica has applied */
    *committed = (struct meta_position){.term = term, .index = server->committed};
    return true;
}

/* --- the outage --- */

/* A drive that was fenced for hanging still keeps its replica from closing. Any other replica
 * closes within moments. */
static bool has_hanging_drive(const struct reconciler *r)
{
    bool has_hung = r->group->survivor.outage == META_OUTAGE_HANGING;
    GROUP_DRIVE_EACH (drive, r) {
        bool is_overdue = io_now_ns(r->group->home) - drive->busy_ns >= CLOSES_NS;
        if ((drive->busy && (has_hung || is_overdue)) || (drive->listed && drive->hangs) ||
            (drive->server != NULL && group_replica_hangs(drive->server)))
            return true;
    }
    return false;
}

/* One that stopped for a shortage is opened again, and those of a new range appear one by one. */
static bool expects_replicas(struct meta_group *group)
{
    return group->returning || (group->range != NULL && !group->forward.was_current &&
                                io_now_ns(group->home) < group->range->young_until_ns &&
                                group_root(group)->survivor.outage < META_OUTAGE_CURRENT);
}

static enum meta_outage assess(struct meta_group *group)
{
    if (group->reconciler->read_only)
        return group->reconciler->start_outage;
    if (!group->survivor.sees_commits)
        return META_OUTAGE_UNKNOWN;
    bool has_survivor = false;
    GROUP_REPLICA_EACH (server, group) {
        if (!works(server) || !is_current(server))
            continue;
        /* By the membership of any current replica, since a change may be under way. */
        if (group_has_local_quorum(server, works))
            return META_OUTAGE_NONE;
        has_survivor = true;
    }
    if (expects_replicas(group))
        return META_OUTAGE_NONE;
    if (has_survivor)
        return has_hanging_drive(group->reconciler) ? META_OUTAGE_HANGING : META_OUTAGE_CURRENT;
    return any_may_be_hung(group) ? META_OUTAGE_NONE : META_OUTAGE_OUTDATED; /* calls wait for it */
}

static void set_outage(struct meta_group *group, enum meta_outage outage)
{
    bool had_survivor = meta_group_has_survivor(group);
    enum meta_outage former = atomic_exchange(&group->survivor.outage, outage);
    if (outage == former || group->reconciler->stopping)
        return;
    if (meta_group_has_survivor(group) && !had_survivor)
        log_error("meta: quorum lost, writes are disabled; reads continue from a replica that has "
                  "all acknowledged changes; see `shale admin status`%s",
                  group->label);
    else if (outage == META_OUTAGE_OUTDATED)
        log_error("meta: quorum lost, and no running replica has all acknowledged changes; reads "
                  "and writes are disabled; see `shale admin status`%s",
                  group->label);
    else if (outage == META_OUTAGE_NONE && former >= META_OUTAGE_CURRENT)
        log_info("meta: the quorum is back%s", group->label);
}

bool meta_group_has_survivor(const struct meta_group *group)
{
    enum meta_outage outage = atomic_load(&group->survivor.outage);
    return outage == META_OUTAGE_CURRENT || outage == META_OUTAGE_HANGING;
}

enum meta_outage meta_group_outage(const struct meta_group *root)
{
    enum meta_outage worst = atomic_load(&root->survivor.outage);
    bool lacks_range = false;
    if (worst == META_OUTAGE_UNKNOWN)
        return worst;
    for (uint32_t i = 0; i < group_range_count(root); i++) {
        const struct range_group *range = root->ranges->of[i];
        enum meta_outage outage = atomic_load(&range->group->survivor.outage);
        if (atomic_load(&range->is_retired))
            continue;
        lacks_range |= outage == META_OUTAGE_UNKNOWN && range->is_listed;
        worst = outage > worst ? outage : worst;
    }
    return lacks_range && worst != META_OUTAGE_NONE ? META_OUTAGE_OUTDATED : worst;
}

/* --- who serves --- */

/* A follower learns of a commit only with the leader's next message, which may never come. */
static struct meta_server *find_survivor(struct meta_group *group)
{
    struct meta_position committed = group->survivor.committed;
    struct meta_server *found = NULL;
    GROUP_REPLICA_EACH (server, group) {
        if (!group_replica_runs(server) || may_be_hung(server) || !is_current(server))
            continue;
        if (raft_learn_commit(server->raft, committed.index))
            server_wake(server);
        if (found == NULL && server->applied >= committed.index)
            found = server;
    }
    return found;
}

struct meta_server *group_survivor_choose(struct meta_group *group, struct meta_server *leader)
{
    struct group_survivor *survivor = &group->survivor;
    if (!is_single_host(group))
        return leader;
    if (leader != NULL && !survivor->sees_commits) {
        survivor->sees_commits = true;
        survivor->former_child = state_bounds(leader->state)->range.next_group;
    }
    GROUP_REPLICA_EACH (server, group) {
        if (!server->reads_only)
            (void)note_commit(server); /* the choice follows either way */
    }
    set_outage(group, assess(group));
    bool is_behind = leader != NULL && leader->applied < survivor->shown_index;
    survivor->is_needed =
        survivor->sees_commits &&
        (leader != NULL ? is_behind || may_be_hung(leader)
                        : meta_group_has_survivor(group) || any_may_be_hung(group));
    struct meta_server *found = survivor->is_needed ? find_survivor(group) : NULL;
    if (found == NULL)
        return is_behind ? NULL : leader;
    survivor->shown_index = survivor->committed.index;
    return found;
}

void group_survivor_note_step(struct meta_server *server)
{
    struct meta_group *group = server->group;
    if (is_single_host(group) && note_commit(server) && group->survivor.is_needed)
        group_update(group);
}

void group_survivor_note_tick(struct meta_group *group)
{
    struct group_survivor *survivor = &group->survivor;
    uint64_t now_ns = io_now_ns(group->home);
    if (!survivor->sees_commits || now_ns < survivor->tick_ns)
        return;
    survivor->tick_ns = now_ns + SERVER_TICK_MS * IO_NS_PER_MS;
    if (survivor->is_needed || survivor->outage != META_OUTAGE_NONE || any_may_be_hung(group) ||
        assess(group) != META_OUTAGE_NONE)
        group_update(group);
}

/* The ids of a parent's children increase. */
bool group_survivor_saw_split(const struct meta_group *parent, uint64_t child)
{
    return parent->survivor.sees_commits && child > parent->survivor.former_child;
}

/* --- calls --- */

static bool refuses_writes(const struct meta_group *group)
{
    const struct reconciler *r = group->reconciler;
    GROUP_DRIVE_EACH (drive, r) {
        if (drive->is_back)
            return false;
    }
    return group->survivor.outage >= META_OUTAGE_CURRENT;
}

static void answer_calls(struct meta_group *group, struct list *calls, bool refuses)
{
    struct meta_server *serving = atomic_load(&group->serving);
    LIST_EACH(struct call, call, calls, node)
    {
        bool is_read = call->kind == CALL_READ;
        bool is_served = is_read && serving != NULL;
        if (!is_served && (!refuses || (is_read && meta_group_has_survivor(group))))
            continue;
        list_remove(calls, &call->node);
        if (is_served)
            read_of(call)->server = serving;
        group_answer(group, call, is_served ? OK : ERR_NOT_LEADER);
    }
}

void group_survivor_answer(struct meta_group *group)
{
    if (!group->survivor.is_needed && group->survivor.outage < META_OUTAGE_CURRENT)
        return;
    if (group_reader(group) == NULL)
        return; /* no replica takes part in Raft, so group_lead.c refuses the calls */
    bool refuses = refuses_writes(group);
    answer_calls(group, &group->inbox, refuses);
    answer_calls(group, &group->waiting, refuses);
    GROUP_REPLICA_EACH (server, group)
        answer_calls(group, &server->reads, refuses);
    while (refuses && !list_empty(&group->outstanding)) {
        struct call *call = CONTAINER_OF(list_first(&group->outstanding), struct call, node);
        group_take_out(group, proposal_of(call));
        group_answer(group, call, ERR_OUTCOME_UNKNOWN);
    }
    group_send_answers(group);
}

/* --- for the next start --- */

void meta_group_keep_commits(struct meta_group *root, struct meta_commits *out)
{
    group_assert_home(root);
    assert(is_single_host(root));
    root->survivor.kept = out;
}

void group_survivor_keep_drives(const struct meta_group *root)
{
    const struct reconciler *r = root->reconciler;
    struct meta_commits *kept = root->survivor.kept;
    if (kept == NULL)
        return;
    kept->drive_count = 0;
    GROUP_DRIVE_EACH (drive, r) {
        if (works(drive->server))
            memcpy(kept->drives[kept->drive_count++], drive->drive, sizeof kept->drives[0]);
    }
}

void group_survivor_keep_commits(struct meta_group *root)
{
    static const struct meta_position UNKNOWN = {.term = UINT64_MAX};
    struct meta_commits *kept = root->survivor.kept;
    if (kept == NULL)
        return;
    kept->count = group_range_count(root) + 1;
    for (uint32_t i = 0; i < kept->count; i++) {
        const struct meta_group *group = group_at(root, i);
        kept->of[i] = (struct meta_commit){
            .group = group->reconciler->options.group_id,
            .last = group->survivor.sees_commits ? group->survivor.committed : UNKNOWN};
    }
}
