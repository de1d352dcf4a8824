/* See group_level.h. */
#include "group_level.h"

#include "group_hosts.h"
#include "group_reconcile.h"
#include "meta/features.h"
#include "server_core.h"

enum { POLL_MS = 100 };

struct level_job {
    struct state *state;
    enum err err;
    bool is_capped;
};

static void read_on_lane(struct lane *lane, void *argument)
{
    struct level_job *job = argument;
    job->err = state_has_feature(lane, job->state, FEATURE_REPLICA_CAP, &job->is_capped);
}

/* The level never falls, so any replica can show that it is high. Only a leader that has applied
 * all earlier terms can show that it is low. */
static void read_level(struct io *io, struct meta_group *group, struct meta_server *server)
{
    struct group_hosts *hosts = group->hosts;
    struct fiber_group *readers = &server->readers[io_reactor_index(io)];
    bool is_current = server->role == RAFT_LEADER && server->applied_term == server->term;
    uint64_t term = is_current ? server->term : hosts->uncapped_term;
    struct level_job job = {.state = server->state};
    fiber_group_enter(readers);
    enum err err = lane_run(io, server->read_lane, read_on_lane, &job);
    fiber_group_leave(io, readers);
    if (err != OK || job.err != OK || (!job.is_capped && term == hosts->uncapped_term))
        return;
    hosts->capped |= job.is_capped;
    hosts->uncapped_term = term;
    group_reconcile_wake(group);
}

void group_level_fiber(struct io *io, void *argument)
{
    const struct reconciler *r = argument;
    struct meta_group *group = r->group;
    (void)io_set_deadline(io, 0);
    while (!r->stopping && !group->hosts->capped) {
        struct meta_server *server = group_leads(group) ? group->leader : group_reader(group);
        if (server != NULL)
            read_level(io, group, server);
        if (io_sleep_ms(io, POLL_MS) != OK)
            return;
    }
}
