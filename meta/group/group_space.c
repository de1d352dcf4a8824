/* See group_space.h. */
#include "group_space.h"

#include "base/log.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "server_core.h"

#include <assert.h>
#include <string.h>

/* A transfer blocks proposals for up to an election timeout, so failed ones are not chained. */
#define TRANSFER_INTERVAL_NS (2 * IO_NS_PER_S)

bool group_replica_has_space(const struct meta_server *server)
{
    return group_has_room(server, slice_of(NULL, 0));
}

bool group_replica_is_full(const struct meta_group *group, const struct meta_server *server)
{
    const struct reconciler *r = group->reconciler;
    for (uint32_t i = 0; i < r->drive_count; i++) {
        if (r->drives[i]->server == server && r->drives[i]->full)
            return true;
    }
    return !group_replica_has_space(server);
}

static void add_claim(const struct meta_group *group, const uint8_t drive[16],
                      struct metadata_claim *claim)
{
    const struct reconciler *r = group->reconciler;
    for (uint32_t i = 0; r != NULL && i < r->drive_count; i++) {
        const struct meta_server *server = r->drives[i]->server;
        if (server == NULL || server->failed || server->stopping || server->reads_only ||
            memcmp(r->drives[i]->drive, drive, sizeof r->drives[i]->drive) != 0)
            continue;
        claim->bytes += server_unallocated_bytes(server);
        claim->is_denied |= !group_replica_has_space(server);
        /* One that cannot flush frees nothing, however long it tries. */
        claim->is_reclaiming |=
            server->reclaiming && !server->lacks_space && !kv_is_starved(server->kv);
    }
}

struct metadata_claim meta_group_claim(const struct meta_group *group, const uint8_t drive[16])
{
    struct metadata_claim claim = {0};
    add_claim(group, drive, &claim);
    for (uint32_t i = 0; i < group_range_count(group); i++)
        add_claim(group->ranges->of[i]->group, drive, &claim);
    return claim;
}

static bool is_remote_with_space(const struct meta_server *leader, uint64_t voter)
{
    const struct group_host *host = group_host_of_replica(leader->group, voter);
    if (host == NULL || !group_host_is_here(leader->group, host) || !group_keeps_up(leader, voter))
        return false;
    for (uint32_t i = 0; i < host->word.replica_count; i++) {
        if (host->word.replicas[i].id == voter)
            return !host->word.replicas[i].full;
    }
    return false;
}

bool group_transfer_to_host_with_space(struct meta_server *leader)
{
    assert(leader->role == RAFT_LEADER);
    const struct raft_membership *membership = raft_membership_get(leader->raft, NULL);
    uint64_t now_ns = io_now_ns(leader->home);
    for (uint32_t i = 0; i < membership->voter_count; i++) {
        uint64_t voter = membership->voters[(leader->successor + i) % membership->voter_count];
        if (!is_remote_with_space(leader, voter))
            continue;
        if (now_ns >= leader->transfer_next_ns && !server_stalls_for_space(leader) &&
            raft_transfer_leader(leader->raft, voter) == OK) {
            leader->transfer_next_ns = now_ns + TRANSFER_INTERVAL_NS;
            leader->successor += i + 1; /* the next attempt tries another one */
            log_warn("meta: the leader's disk is full; transferring leadership to another host "
                     "directory=%s",
                     leader->directory);
            server_wake(leader);
        }
        return true;
    }
    return false;
}
