/* Replication between two simulated clusters, judged by P1 to P10 of docs/internals/testing.md.
 *
 * sim_sites [--seeds N] [--base SEED] [--verbose] */
#include "base/log.h"
#include "base/mem.h"
#include "clients.h"
#include "faults.h"
#include "inventory.h"
#include "operator.h"
#include "run.h"
#include "snapshots.h"

enum {
    HANG_MS_MAX = 12000,
    QUIET_MS = 6000, /* more than a heartbeat */
    UNLINK_MS_MAX = 2000,
    SITE_CLOCK_OFFSET_MS = 30000,
};

static void link_sites(struct io *io, struct run *run)
{
    for (unsigned i = 0; i < SITES; i++)
        site_start_hosts(&run->sites[i]);
    for (unsigned i = 0; i < SITES; i++)
        site_wait_until_united(io, &run->sites[i]);
    clients_prepare(io, run);
    renames_prepare(io, run);
    if (run->plan.is_pair)
        pair_add(io, run);
    for (unsigned i = 0; !run->plan.is_pair && i < SITES; i++) {
        if (site_sends(&run->sites[i]))
            operator_link(io, &run->sites[i]);
    }
}

/* P1; s3_send has the check. */
static void hang_targets(struct io *io, struct run *run)
{
    run_sleep(io, run_choose(run, 2) * UINT64_C(1000)); /* during the first copy, or after it */
    network_set_routes(run, ROUTE_HUNG);
    run->is_timed = true;
    run_sleep(io, 2000 + run_choose(run, HANG_MS_MAX - 2000));
    run->is_timed = false;
}

static bool may_resend(struct run *run)
{
    for (unsigned i = 0; run->plan.is_two_way && i < run->history.version_count; i++) {
        if (oracle_may_differ(run, &run->history.versions[i]))
            return true;
    }
    return false;
}

/* P3 */
static void check_silence(struct io *io, struct run *run)
{
    struct network before = run->network;
    network_drain(io, run);
    if (run->plan.is_pair) { /* a primary answers the duplicate of an offer, without data */
        operator_wait_until_drained(io, run, "P3: duplicates leave a backlog");
        before.change_count = run->network.change_count;
    }
    run_sleep(io, QUIET_MS);
    if (run->network.change_count != before.change_count && !may_resend(run))
        run_fail(run, "P3: converged sites keep sending");
    for (unsigned i = 0; i < SITES; i++) {
        if (site_sends(&run->sites[i]))
            operator_resync(io, &run->sites[i]);
    }
    operator_wait_until_drained(io, run, "P3: a resynchronization does not end");
    if (run->network.data_bytes != before.data_bytes && !may_resend(run))
        run_fail(run, "P3: a resynchronization of converged sites sends data");
}

/* P2, P3 and P10 */
static void check_convergence(struct io *io, struct run *run)
{
    operator_wait_until_drained(io, run, "P2: the backlog stays after the faults have ended");
    AUTO(inventory) first = inventory_take(io, &run->sites[0]);
    AUTO(inventory) second = inventory_take(io, &run->sites[1]);
    inventory_check_complete(first, "P2: an acknowledged change is missing");
    inventory_check_complete(second, "P2: an acknowledged change is missing");
    inventory_compare(first, second, "P2: the sites differ after the faults have ended");
    renames_check_outcome(io, run);
    check_silence(io, run);
    renames_check_outcome(io, run);
    for (unsigned i = 0; i < SITES; i++) {
        AUTO(inventory) later = inventory_take(io, &run->sites[i]);
        inventory_compare(first, later, "P3: a duplicate or a resynchronization changed a version");
    }
}

/* P6 */
static void unlink_dead_peer(struct io *io, struct sim_site *site)
{
    struct run *run = site->run;
    struct link_status status;
    site_crash(site_peer(site));
    network_set_routes(run, run_choose(run, 2) == 0 ? ROUTE_HUNG : ROUTE_DOWN);
    (void)client_put(io, site); /* a backlog, unless the history is full */
    run_sleep(io, run_choose(run, 2000));
    uint64_t begun_ms = run_now_ms(run);
    if (run->plan.is_pair)
        pair_remove(io, site);
    else if (operator_unlink(io, site) != OK || run_now_ms(run) - begun_ms > UNLINK_MS_MAX)
        run_fail(run, "P6: %s cannot remove its link at once while the peer is dead", site->name);
    if (operator_status(io, site, &status) != ERR_NOT_FOUND)
        run_fail(run, "P6: %s still has the link that it has removed", site->name);
    run_sleep(io, UNLINK_MS_MAX);
    uint64_t change_count = run->network.change_count;
    mem_free(inventory_take(io, site));
    network_set_routes(run, ROUTE_DOWN);
    (void)client_put(io, site); /* likewise */
    run_sleep(io, 1000);
    if (run->network.change_count != change_count)
        run_fail(run, "P6: %s sends through a link that it has removed", site->name);
    run->totals[TOTAL_UNLINKS]++;
}

static void script_fiber(struct io *io, void *argument)
{
    struct run *run = argument;
    struct snapshots snapshots[SITES] = {0};
    (void)io_set_deadline(io, UINT64_MAX);
    link_sites(io, run);
    clients_start(io, run);
    oracle_start_samplers(io, run);
    for (unsigned i = 0; run->plan.has_snapshots && i < SITES; i++)
        snapshots_start(io, &run->sites[i], &snapshots[i]);
    hang_targets(io, run);
    renames_start(io, run);
    faults_run(io, run);
    run->is_stopping = true;
    fiber_group_wait(io, &run->workers);
    check_convergence(io, run);
    for (unsigned i = 0; run->plan.has_snapshots && i < SITES; i++)
        snapshots_finish(io, &snapshots[i]);
    unlink_dead_peer(io, &run->sites[run->plan.is_two_way ? run_choose(run, SITES) : 0]);
    for (unsigned i = 0; i < SITES; i++)
        site_stop_hosts(io, &run->sites[i]);
    network_drain(io, run);
    run->has_ended = true;
}

/* --- seeds --- */

static void choose_plan(struct run *run)
{
    struct plan *plan = &run->plan;
    plan->is_pair = run->seed % 4 == 0;
    plan->waits_to_switch = run->seed % 8 == 0;
    plan->is_two_way = run_choose(run, 2) == 0 || plan->is_pair;
    plan->has_deletions = run_choose(run, 3) > 0 || plan->is_pair;
    plan->has_object_lock = run_choose(run, 2) == 0;
    plan->encrypts = run_choose(run, 4) == 0;
    plan->packs = run_choose(run, 2) == 0;
    plan->has_two_parts = run_choose(run, 10) == 0;
    plan->recovers = run_choose(run, 7) == 0;
    /* A one-way target would refuse for ever the versions whose deletion the source has lost. */
    plan->recovered_site = plan->is_two_way ? run_choose(run, SITES) : 1;
    plan->has_snapshots = run->seed % 3 > 0 && !plan->recovers; /* which may lose them */
    for (unsigned i = 0; i < SITES; i++) {
        bool is_cluster = run_choose(run, 3) == 0 || (plan->recovers && i == plan->recovered_site);
        run->sites[i] = (struct sim_site){
            .run = run, .number = i, .host_count = is_cluster ? SITE_HOSTS_MAX : 1};
    }
    if (run_choose(run, 3) == 0)
        run->sites[run_choose(run, SITES)].clock_offset_ms = SITE_CLOCK_OFFSET_MS;
    log_info("plan: two_way=%d deletions=%d lock=%d encrypts=%d packs=%d recovers=%d hosts=%u,%u",
             plan->is_two_way, plan->has_deletions, plan->has_object_lock, plan->encrypts,
             plan->packs, plan->recovers, run->sites[0].host_count, run->sites[1].host_count);
    run->totals[TOTAL_PAIRS] += plan->is_pair;
    run->totals[TOTAL_TWO_WAY] += plan->is_two_way && !plan->is_pair;
    run->totals[TOTAL_WITH_DELETIONS] += plan->has_deletions;
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    run_play(options, totals, choose_plan, script_fiber);
}

int main(int argc, char **argv)
{
    struct seeds_program program = {.name = "sim_sites",
                                    .total_names = TOTAL_NAMES,
                                    .total_count = TOTAL_COUNT,
                                    .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
