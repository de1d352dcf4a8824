/* See group_remake.h. */
#include "group_remake.h"

#include "base/encode.h"
#include "base/log.h"
#include "group_hosts.h"
#include "group_reconcile.h"
#include "group_remote.h"
#include "group_space.h"
#include "group_view.h"
#include "runtime/deadline.h"
#include "server_core.h"

#include <assert.h>
#include <inttypes.h>

/* For which a full replica frees nothing before each request to be made anew. */
#define REMAKE_PATIENCE_NS (5 * IO_NS_PER_S)
#define WHY_FULL "a follower has too little space to free its drive"

static enum err ask_leader(struct io *io, struct meta_group *group, uint64_t replica,
                           uint64_t bytes_max)
{
    uint64_t host = 0;
    TRY(group_find_leader(group, &host));
    AUTO_VALUE(bytes) fields = {.max = LOG_BLOCK_BYTES};
    AUTO_VALUE(remote_answer) answer = {0};
    encode_u64(&fields, replica);
    encode_varint(&fields, bytes_max);
    SCOPED_DETACHED_TIMEOUT(io, HOST_SILENT_NS);
    return group_request(io, group, host, REMOTE_REMAKE, bytes_slice(&fields), &answer);
}

/* On the leader: may `replica` be given up or, if it is 0, may a closed one be deleted? A new copy
 * in its place can have `bytes_max`. ERR_PRECONDITION: not yet. */
static enum err check_remake(const struct meta_group *group, uint64_t replica, uint64_t bytes_max)
{
    if (!group_leads(group))
        return ERR_NOT_LEADER;
    const struct meta_server *leader = group->leader;
    const struct raft_membership *m = raft_membership_get(leader->raft, NULL);
    bool fits = kv_disk_bytes(leader->kv) + kv_unflushed_bytes(leader->kv) <= bytes_max;
    /* A sole voter settles nothing while it waits for a learner. */
    if (group_settled_membership(group) == NULL &&
        (replica == 0 || !raft_membership_has_sole_voter(m)))
        return ERR_NOT_LEADER;
    struct plan_view view;
    group_look(group->reconciler, &view);
    return plan_may_give_up(&view, replica, fits) ? OK : ERR_PRECONDITION;
}

/* The largest store for whose sake a former learner of `closed_bytes` is deleted: one that fits in
 * its place with more than the reserve to spare. Several key ranges can fill a drive although none
 * would make room alone, so a replica that is mostly garbage goes too. */
static uint64_t successor_bytes_max(const struct budget *budget, uint64_t closed_bytes)
{
    uint64_t room_bytes = budget->free_bytes + closed_bytes;
    uint64_t spare_bytes = budget->reserve_bytes + budget->reserve_bytes / 2;
    return room_bytes > spare_bytes + closed_bytes / 4 ? room_bytes - spare_bytes
                                                       : closed_bytes / 4;
}

bool group_does_without_closed(struct io *io, struct meta_group *group, struct group_drive *drive)
{
    if (drive->closed_bytes == 0)
        drive->closed_bytes = group_measure_closed(io, drive);
    uint64_t bytes_max = drive->budget == NULL || drive->closed_bytes == 0
                             ? UINT64_MAX
                             : successor_bytes_max(drive->budget, drive->closed_bytes);
    return (group_leads(group) || group->replica_count == 0) &&
           ask_leader(io, group, 0, bytes_max) == OK;
}

enum err group_remake(struct meta_group *group, uint64_t replica, uint64_t bytes_max,
                      const char *why)
{
    assert(replica != 0);
    TRY(check_remake(group, replica, bytes_max));
    struct meta_server *server = group_replica(group, replica);
    if (server != NULL ? server->failed : !group_refuse_replica(group, replica, false))
        return OK; /* it knows */
    log_warn("meta: %s; its replica is rebuilt follower=%016" PRIx64 "%s", why, replica,
             group->label);
    if (server != NULL)
        server_fail(server, ERR_COMPACTED, why);
    return OK;
}

/* The follower on this host that has the least space, among those that free none. */
static struct meta_server *find_stuck(const struct meta_group *group, enum replica_space *out_space)
{
    struct meta_server *stuck = NULL;
    *out_space = SPACE_FOR_ALL;
    GROUP_REPLICA_EACH (server, group) {
        if (!group_replica_runs(server) || server->reads_only || server->role == RAFT_LEADER)
            continue;
        enum replica_space space = group_replica_space(group, server->options.replica_id);
        if (space > *out_space && (space == SPACE_FOR_NOTHING || !server_frees_space(server))) {
            stuck = server;
            *out_space = space;
        }
    }
    return stuck;
}

void group_ask_for_remake(struct io *io, struct meta_group *group)
{
    struct reconciler *r = group->reconciler;
    enum replica_space space;
    struct meta_server *server = find_stuck(group, &space);
    if (server != NULL && io_now_ns(io) < r->remake_next_ns)
        return;
    r->remake_next_ns = io_now_ns(io) + REMAKE_PATIENCE_NS;
    if (server == NULL)
        return;
    /* The copy has only the place of this store, and must leave a cycle or it is stuck again. */
    const struct budget *budget = meta_log_budget(server->log);
    uint64_t cycle_bytes = budget_sizes(budget).cycle_bytes;
    /* A replica that still votes is given up only if most of it is garbage. */
    uint64_t gain_bytes = space == SPACE_FOR_NOTHING ? 0 : server->store_bytes / 2;
    gain_bytes = gain_bytes > cycle_bytes ? gain_bytes : cycle_bytes;
    if (server->store_bytes <= gain_bytes)
        return;
    /* Beside drives with space, one that stays tight gets no copy, and its vote would be gone. */
    bool stays_tight = budget->free_bytes + server->store_bytes < 2 * budget->reserve_bytes;
    if (group_leads(group) && space != SPACE_FOR_NOTHING && stays_tight)
        return;
    /* The order comes from the leader. If it refuses, it is asked again after the next pause. */
    (void)ask_leader(io, group, server->options.replica_id, server->store_bytes - gain_bytes);
}

enum err group_serve_remake(struct io *io, struct meta_group *group, struct slice fields,
                            struct bytes *out_fields)
{
    (void)io, (void)out_fields;
    struct decoder decoder = decoder_of(fields);
    uint64_t replica = decode_u64(&decoder);
    uint64_t bytes_max = decode_varint(&decoder);
    TRY(decode_finish(&decoder, "remake request"));
    if (group->reconciler == NULL)
        return ERR_NOT_LEADER;
    return replica != 0 ? group_remake(group, replica, bytes_max, WHY_FULL)
                        : check_remake(group, 0, bytes_max);
}
