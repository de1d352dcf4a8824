/* Accessors of a group's shared state, for all other files of the folder. They call none of those
 * files, and do not change any replica. */
#include "group_core.h"
#include "group_hosts.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "runtime/visit.h"
#include "server_core.h"

#define HANGS_NS (10 * IO_NS_PER_S)

/* Tests examine a root from outside of all fibers. */
void group_assert_home(const struct meta_group *group)
{
    if (io_is_current(group->home))
        return;
    assert(group->range == NULL);
    for (unsigned i = 0; i < group->port_count; i++)
        assert(!io_is_current(group->ports[i].io));
}

struct raft_status group_raft_status(const struct meta_server *server)
{
    struct raft_status status;
    raft_status_get(server->raft, &status);
    return status;
}

bool group_replica_runs(const struct meta_server *server)
{
    return !server->failed && !server->stopping && server->driver != NULL;
}

bool group_drive_hangs(const struct meta_server *server)
{
    const struct reconciler *r = server->group->reconciler;
    const struct group_drive *drive =
        r == NULL ? NULL : group_drive_of(r, server->options.replica_id);
    return drive != NULL && drive->hangs;
}

bool group_replica_hangs(const struct meta_server *server)
{
    return group_drive_hangs(server) ||
           (server_log_delay_ns(server, io_now_ns(server->home)) >= HANGS_NS &&
            !meta_log_is_starved(server->log));
}

bool group_has_local_quorum(const struct meta_server *server,
                            bool (*counts)(const struct meta_server *server))
{
    uint64_t ids[GROUP_REPLICAS_MAX];
    uint32_t count = 0;
    GROUP_REPLICA_EACH (other, server->group) {
        if (counts(other))
            ids[count++] = other->options.replica_id;
    }
    return raft_membership_quorum(raft_membership_get(server->raft, NULL), ids, count);
}

bool group_replica_leads(const struct meta_server *server)
{
    return server != NULL && group_replica_runs(server) && server->role == RAFT_LEADER &&
           !server->reads_only;
}

bool group_leads(const struct meta_group *group)
{
    group_assert_home(group);
    return group_replica_leads(group->leader);
}

bool group_serves_as_leader(const struct meta_group *group)
{
    return group_leads(group) && group->leader->applied_term == group->leader->term;
}

bool meta_group_is_served(const struct meta_group *group)
{
    const struct group_host *host = group_leading_host(group);
    return group_serves_as_leader(group) ||
           (host != NULL && host->word.leads && group_host_is_here(group, host));
}

struct meta_server *group_replica(const struct meta_group *group, uint64_t replica_id)
{
    group_assert_home(group);
    GROUP_REPLICA_EACH (server, group)
        if (server->options.replica_id == replica_id)
            return server;
    return NULL;
}

struct group_drive *group_drive_of(const struct reconciler *r, uint64_t replica_id)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (drive->server != NULL && drive->server->options.replica_id == replica_id)
            return drive;
    }
    return NULL;
}

struct meta_server *group_reader(const struct meta_group *group)
{
    group_assert_home(group);
    struct meta_server *best = NULL;
    GROUP_REPLICA_EACH (server, group) {
        if (group_replica_runs(server) && !server->reads_only &&
            (best == NULL || server->applied > best->applied))
            best = server;
    }
    return best;
}

bool meta_group_ready(const struct meta_group *group)
{
    return atomic_load(&group->ready);
}

uint64_t meta_group_leading_host(const struct meta_group *group)
{
    return atomic_load(&group->leading_host);
}

const struct meta_incarnation *meta_group_incarnation(const struct meta_group *group)
{
    return &group->reconciler->incarnation;
}

bool group_is_stranded(const struct meta_server *leader, uint64_t replica_id)
{
    struct raft_progress_status progress;
    struct raft_status status = group_raft_status(leader);
    return raft_progress_get(leader->raft, replica_id, &progress) == OK &&
           progress.next <= status.compacted_index;
}

bool group_keeps_up(const struct meta_server *leader, uint64_t replica_id)
{
    struct raft_progress_status progress;
    struct raft_status status = group_raft_status(leader);
    return replica_id == leader->options.replica_id ||
           (raft_progress_get(leader->raft, replica_id, &progress) == OK &&
            progress.state == RAFT_REPLICATE &&
            progress.match + GROUP_LAG_MAX >= status.commit_index);
}

const struct raft_membership *group_settled_membership(const struct meta_group *group)
{
    group_assert_home(group);
    const struct meta_server *leader = group->leader;
    if (leader == NULL || leader->failed || leader->role != RAFT_LEADER ||
        leader->applied_term != leader->term)
        return NULL;
    uint64_t index = 0;
    const struct raft_membership *membership = raft_membership_get(leader->raft, &index);
    return membership->old_voter_count > 0 || index > leader->applied ? NULL : membership;
}

uint64_t group_replace_after_ns(const struct reconciler *r)
{
    uint32_t replace_s = r->options.replace_after_s;
    return (replace_s != 0 ? replace_s : META_REPLACE_AFTER_S) * IO_NS_PER_S;
}

void group_reconcile_wake(struct meta_group *group)
{
    group_assert_home(group);
    if (group->reconciler == NULL)
        return;
    group->reconciler->settled = group->reconciler->complete = false;
    signal_wake_all(group->home, &group->reconciler->wake);
}

struct drive_check {
    const struct meta_group_options *options;
    const uint8_t *drive;
};

static enum err check_drive(struct io *io, void *argument)
{
    const struct drive_check *check = argument;
    const struct meta_group_options *options = check->options;
    return options->drive_is_here(io, options->context, check->drive) ? OK : ERR_NOT_FOUND;
}

bool group_drive_is_here(struct io *io, const struct reconciler *r, const struct group_drive *drive)
{
    struct drive_check check = {&r->options, drive->drive};
    return r->options.drive_is_here == NULL ||
           io_visit(io, group_root(r->group)->home, check_drive, &check) == OK;
}
