/* What holds for a group between two looks of its reconciler. */
#include "group_core.h"
#include "group_reconcile.h"
#include "server_core.h"

#include <assert.h>

static bool is_attached(const struct meta_group *group, const struct meta_server *server)
{
    return server == NULL || group_replica(group, server->options.replica_id) == server;
}

static void assert_replicas_valid(const struct meta_group *group)
{
    GROUP_REPLICA_EACH (server, group) {
        assert(server->group == group);
        assert(is_attached(group, server)); /* I700: no other one has its id */
    }
    assert(is_attached(group, group->leader));
    assert(is_attached(group, atomic_load(&group->serving)));
    const struct meta_server *leading = atomic_load(&group->leading);
    assert(leading == NULL || leading == group->leader);
}

static void assert_drives_valid(const struct reconciler *r)
{
    assert(!r->copying);
    uint32_t open = 0;
    GROUP_DRIVE_EACH (drive, r) {
        assert(is_attached(r->group, drive->server));
        open += drive->server != NULL;
    }
    assert(open == r->group->replica_count);
}

static void assert_proposals_valid(const struct meta_group *group)
{
    uint64_t bytes = 0, sequence = 0;
    LIST_EACH(struct call, call, &group->outstanding, node)
    {
        const struct proposal *proposal = proposal_of(call);
        assert(proposal->sequence != 0);
        bytes += proposal->command.bytes;
        if (proposal->session != group->session)
            continue;
        assert(proposal->sequence > sequence); /* so the first one bounds done_below (I11) */
        assert(proposal->sequence < group->sequence_next);
        sequence = proposal->sequence;
    }
    assert(bytes == group->outstanding_bytes);
}

void group_assert_valid(const struct meta_group *group)
{
    assert_replicas_valid(group);
    assert_drives_valid(group->reconciler);
    assert_proposals_valid(group);
}
