/* See sim_cluster_teams.h. */
#include "sim_cluster_teams.h"

#include "sim_teams.h"

enum { CALL_S = 20, REST_MS_MAX = 3000 };

struct visit {
    struct host *host;
    teams_fn *fn;
    void *argument;
};

static void visit_host(struct io *io, void *argument)
{
    const struct visit *visit = argument;
    struct node *node = host_acquire_node(io, visit->host);
    if (node == NULL)
        return;
    (void)io_set_deadline(io, io_now_ns(io) + CALL_S * IO_NS_PER_S);
    visit->fn(io, node, visit->host->metrics, visit->argument);
    host_release_node(io, visit->host);
}

static void call(struct io *io, void *world, teams_fn *fn, void *argument)
{
    struct visit visit = {some_host(world), fn, argument};
    io_call(io, sim_machine_io(visit.host->machine, 0), visit_host, &visit);
}

void cluster_teams_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    struct teams_place place = {world->sim, world->seed, world, call};
    struct teams *teams = teams_new(world->seed, world->team_counts);
    uint64_t own = world->team_counts[TEAM_COUNT_OWN];
    /* Until a team has had something to lose. */
    while (!world->clients_end || world->team_counts[TEAM_COUNT_OWN] == own) {
        client_await_work(io, world);
        teams_change(io, teams, &place);
        teams_check_isolation(io, teams, &place);
        teams_check_limits(io, teams, &place);
        (void)io_sleep_ms(io, draw(world, REST_MS_MAX)); /* never canceled here */
    }
    teams_free(teams);
    world->clients_running--;
}
