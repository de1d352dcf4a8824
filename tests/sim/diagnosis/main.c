/* One component of a cluster is sick while clients use it. Within a minute, the first problem on
 * every host must name it (I490), and no request through a healthy host may fail or take over five
 * seconds. Consecutive seeds take the faults in turn.
 *
 * sim_diagnosis [--seeds N] [--base SEED] [--verbose] */
#include "base/log.h"
#include "base/mem.h"
#include "run.h"
#include "runtime/sim_hardware.h"
#include "sim_seeds.h"
#include "sim_story_ranges.h"

#include <stdlib.h>

enum { NAMED_S = 60, TAKEOVER_S = 15, POLL_S = 4, STEADY_POLLS = 6, RECOVERY_POLLS = 60 };
enum { LATE_WRITE_S = 10 };

static void configure(struct host *host, struct node_options *options)
{
    const struct run *run = CONTAINER_OF(host->world, struct run, world);
    options->directory_count = run->drive_counts[host - run->world.hosts];
}

static void start_stopped_hosts(struct run *run)
{
    for (uint32_t i = 0; i < run->world.host_count; i++) {
        if (!run->world.hosts[i].running)
            start(&run->world.hosts[i]);
    }
}

static void await_health(struct run *run)
{
    for (unsigned i = 0; !oracle_all_are_healthy(run, i == RECOVERY_POLLS); i++) {
        CHECK(&run->world, i < RECOVERY_POLLS);
        run_pass_seconds(run, POLL_S);
    }
}

static void start_cluster(struct run *run, uint64_t seed)
{
    static const uint32_t sizes[] = {3, 3, 3, 3, 4, 4, 5, 6};
    enum { LARGE_SHARE = 25 }; /* of the seeds, which have monitors */
    uint8_t draws[RUN_HOSTS_MAX + 16];
    noise_fill(draws, RUN_HOSTS_MAX + 8, seed << 32);
    struct world *world = &run->world;
    *world =
        (struct world){.seed = seed,
                       .story = run->fault->name,
                       .host_count = seed % LARGE_SHARE == 0 ? RUN_HOSTS_MAX : sizes[draws[0] % 8],
                       .drive_count = 2,
                       .reactor_count = 1 + draws[1] % 2u,
                       .configure = configure};
    run->is_even = draws[2] % 2 == 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        run->drive_counts[i] =
            world->host_count == RUN_HOSTS_MAX ? 1 : 1 + draws[run->is_even ? 3 : 3 + i] % 3u;
    world_begin(world, world->host_count);
    bool is_split = run_between(run, 0, 3) == 0;
    if (is_split) {
        split_at(&world->hosts[0], "3");
        settle_ranges(&world->hosts[0]);
    }
    await_health(run);
    bool is_distant = run_between(run, 0, 2) == 0, has_hard_disks = run_between(run, 0, 2) == 0;
    if (run->fault->is_under_load) /* one uploader would not show what the link can carry */
        is_distant = has_hard_disks = false;
    sim_set_network_model(world->sim, (struct sim_network_model){
                                          .round_trip_ns = is_distant ? 20 * IO_NS_PER_MS : 0});
    if (has_hard_disks)
        sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
    log_info("fault: hosts=%u even=%d split=%d distant=%d hard_disks=%d", world->host_count,
             run->is_even, is_split, is_distant, has_hard_disks);
}

static void choose_component(struct run *run)
{
    struct world *world = &run->world;
    if (run->fault->scope == SCOPE_NONE || run->fault->scope == SCOPE_CLUSTER)
        return;
    uint64_t index = run_between(run, 0, 2) == 0 || run->fault->is_of_old_leader
                         ? (uint64_t)(run->leader - world->hosts)
                         : run_between(run, 0, world->host_count - 1);
    run->sick = &world->hosts[run->fault->is_under_load ? index % CLIENTS_MAX : index];
    run->has_led = run->sick == run->leader;
    if (run->fault->is_of_old_leader)
        faults_imitate_old_release(run);
    if (run->fault->scope == SCOPE_LINK ||
        (run->fault->scope == SCOPE_HOST_OR_LINK && run_between(run, 0, 2) == 0))
        run->other =
            &world->hosts[(index + run_between(run, 1, world->host_count - 1)) % world->host_count];
    log_info("fault: sick=%s other=%s leader=%s", run->sick->name,
             run->other != NULL ? run->other->name : "", run->leader->name);
}

static void expect_diagnosis(struct run *run)
{
    uint64_t end_ns = sim_now_ns(run->world.sim) + NAMED_S * SECOND_NS;
    while (!run->is_named) {
        run_pass_seconds(run, POLL_S);
        bool is_late = sim_now_ns(run->world.sim) > end_ns;
        run->is_named = oracle_all_name_fault(run, is_late);
        CHECK(&run->world, !is_late);
    }
}

/* Neither the diagnosis nor the leadership flaps. */
static void expect_steady_state(struct run *run, unsigned polls)
{
    run_pass_seconds(run, run->fault->is_of_old_leader ? TAKEOVER_S : POLL_S + 2);
    uint32_t elections = run->elections;
    for (unsigned i = 0; i < polls; i++) {
        run_pass_seconds(run, POLL_S);
        CHECK(&run->world, oracle_all_name_fault(run, true));
    }
    CHECK(&run->world, run->elections == elections);
    CHECK(&run->world,
          !run->fault->loses_leadership || run->other != NULL || run->leader != run->sick);
}

static bool has_code(const struct run *run, const char *code)
{
    return run->fault->codes[0] != NULL && strcmp(run->fault->codes[0], code) == 0;
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    if (options.is_verbose)
        setenv("SIM_VERBOSE", "1", true);
    struct run *run = mem_new(struct run);
    run->fault = &faults[options.seed % FAULT_COUNT];
    start_cluster(run, options.seed);
    choose_component(run);
    clients_start(run);
    run_pass_seconds(run, run->fault->is_under_load ? 5 : (unsigned)run_between(run, 2, 5));
    log_info("fault: %s begins", run->fault->name);
    if (run->fault->begin != NULL)
        run->fault->begin(run);
    expect_diagnosis(run);
    bool is_long = options.seed % 5 == 0;
    expect_steady_state(run, is_long ? STEADY_POLLS : 1);
    if (has_code(run, "host_slow") || has_code(run, "link_lossy"))
        oracle_expect_stop_refused(run);
    clients_stop(run);
    if (has_code(run, "link_down"))
        oracle_check_link_ends(run);
    if (has_code(run, "link_mtu") && run->other == NULL)
        oracle_check_failure_log(run);
    if (run->other != NULL)
        oracle_try_can_stop(run);
    else if (run->fault->loses_data && run->is_even) /* otherwise the parity may need the host */
        oracle_expect_avoidance(run);
    log_info("fault: it ends");
    faults_end(run);
    start_stopped_hosts(run);
    if (is_long && !run->fault->is_lasting)
        await_health(run);
    totals[options.seed % FAULT_COUNT]++;
    totals[FAULT_COUNT] += run->requests;
    /* A write that failed at the sick host may still arrive, and would look like a loss. */
    pass_time(&run->world, run->sync_ns + LATE_WRITE_S * SECOND_NS);
    world_end(&run->world, NULL, NULL);
    world_deinit(&run->world);
    mem_free(run);
}

int main(int argc, char **argv)
{
    const char *names[FAULT_COUNT + 1] = {[FAULT_COUNT] = "timed_requests"};
    for (uint32_t i = 0; i < FAULT_COUNT; i++)
        names[i] = faults[i].name;
    struct seeds_program program = {.name = "sim_diagnosis",
                                    .total_names = names,
                                    .total_count = FAULT_COUNT + 1,
                                    .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
