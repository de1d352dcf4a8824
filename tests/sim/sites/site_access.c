/* Access changes while the standby lags, and the lag ends in every possible way. No request may
 * read what the primary never allowed (secrets.h; docs/reference/sites.md#access). Teams work
 * meanwhile, and stay apart and within their totals at both sites (sim_teams.h).
 *
 * sim_site_access [--seeds N] [--base SEED] [--verbose] */
#include "base/mem.h"
#include "drill.h"
#include "run.h"
#include "s3/date.h"
#include "s3_calls.h"

enum {
    EPISODES = 4,
    ROUNDS_MAX = 5,
    STEPS_MAX = 8,
    PAUSE_MS_MAX = 3000,
    WATCHES = 5,
    LONG_LAG = 3,
    NOTICE_MS = 20000, /* until both sites have followed a change */
};

/* --- the teams --- */

struct visit {
    teams_fn *fn;
    void *argument;
};

static enum err visit_host(struct io *io, struct host *host, void *argument)
{
    const struct visit *visit = argument;
    visit->fn(io, host->node, host->metrics, visit->argument);
    return OK;
}

static void call_site(struct io *io, void *site, teams_fn *fn, void *argument)
{
    /* The result of `fn` stays unset if the host does not serve. */
    (void)host_call(io, site_ready_host(site), visit_host, &(struct visit){fn, argument});
}

#define PLACE(site) (&(struct teams_place){(site)->run->sim, (site)->run->seed, (site), call_site})

static void compare_teams(struct io *io, struct drill *drill)
{
    struct run *run = drill->run;
    AUTO_STRING first = teams_describe(io, PLACE(&run->sites[0]));
    AUTO_STRING second = teams_describe(io, PLACE(&run->sites[1]));
    if (first == NULL || second == NULL)
        run_fail(run, "the teams of a settled pair cannot be read");
    if (strcmp(first, second) != 0)
        run_fail(run, "the teams of a settled pair differ:\n%s\n%s", first, second);
    for (unsigned i = 0; i < SITES; i++)
        teams_check_limits(io, drill->teams, PLACE(&run->sites[i]));
}

/* --- the script --- */

static void check_sites(struct io *io, struct drill *drill)
{
    for (unsigned i = 0; i < SITES; i++) {
        secrets_check(io, &drill->run->sites[i], &drill->readers.secrets);
        teams_check_isolation(io, drill->teams, PLACE(&drill->run->sites[i]));
    }
}

static void watch(struct io *io, struct drill *drill)
{
    for (unsigned i = 0; i < WATCHES; i++) {
        check_sites(io, drill);
        run_sleep(io, run_choose(drill->run, PAUSE_MS_MAX));
    }
}

static void crash_sometimes(struct io *io, struct drill *drill, struct sim_site *site)
{
    if (run_choose(drill->run, 6) != 0)
        return;
    run_sleep(io, run_choose(drill->run, 100));
    site_crash(site);
    drill->run->totals[TOTAL_CRASHES]++;
    drill_restart(io, site);
}

/* The primary's requests carry the objects, and the standby's fetch the settings. */
static void lag(struct io *io, struct drill *drill)
{
    static const enum route_state routes[] = {ROUTE_DOWN, ROUTE_DOWN, ROUTE_LOSSY, ROUTE_OPEN};
    struct run *run = drill->run;
    for (unsigned left = 1 + run_choose(run, ROUNDS_MAX); left > 0; left--) {
        network_set_route(drill->primary, routes[run_choose(run, 4)]);
        network_set_route(site_peer(drill->primary), routes[1 + run_choose(run, 3)]);
        secrets_change(io, drill->primary, &drill->readers.secrets, 1 + run_choose(run, STEPS_MAX));
        teams_change(io, drill->teams, PLACE(drill->primary));
        run_sleep(io, run_choose(run, PAUSE_MS_MAX));
        crash_sometimes(io, drill, &run->sites[run_choose(run, SITES)]);
        check_sites(io, drill);
    }
}

static void put(struct io *io, struct sim_site *site, const char *target)
{
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, (struct request){.method = "PUT", .target = target}, &response);
}

/* A paused bucket holds the points back, so secrets of several states arrive between two. */
static void lag_without_points(struct io *io, struct drill *drill)
{
    pair_insist(io, drill->primary, "/replication/set?bucket=stuck&paused=true", NULL);
    put(io, drill->primary, "/stuck/object");
    for (unsigned i = 0; i < LONG_LAG; i++)
        lag(io, drill);
    network_set_routes(drill->run, ROUTE_DOWN);
    pair_insist(io, drill->primary, "/replication/set?bucket=stuck&paused=false", NULL);
}

static void settle(struct io *io, struct drill *drill)
{
    drill_settle(io, drill, "after changes of access");
    secrets_change(io, drill->primary, &drill->readers.secrets, 2);
    drill_settle(io, drill, "after a review");
    for (unsigned i = 0; i < SITES; i++)
        secrets_expect_grants(io, &drill->run->sites[i], &drill->readers.secrets);
    compare_teams(io, drill);
}

/* The former primary returns before anything is reviewed. */
static void fail_over(struct io *io, struct drill *drill, const char *options)
{
    struct run *run = drill->run;
    struct sim_site *site = site_peer(drill->primary);
    AUTO_STRING target = mem_format("/site/promote?accept_loss=true%s", options);
    network_set_routes(run, ROUTE_DOWN);
    network_drain(io, run);
    pair_insist(io, site, target, NULL);
    run->totals[TOTAL_PROMOTIONS]++;
    crash_sometimes(io, drill, site);
    watch(io, drill);
    teams_note_return(drill->teams);
    if (pair_status_of(io, site).is_settled)
        teams_check_limits(io, drill->teams, PLACE(site));
    if (run_choose(run, 4) == 0 && pair_post(io, site, "/site/cancel", NULL) == 200) {
        run->totals[TOTAL_CANCELLED]++;
        lag(io, drill);
    } else {
        drill->primary = site;
    }
    network_set_routes(run, ROUTE_OPEN);
    watch(io, drill);
}

static void episode(struct io *io, struct drill *drill)
{
    struct run *run = drill->run;
    char begun[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(io_wall_ms(io), begun);
    AUTO_STRING earlier = mem_format("&to=%s", begun);
    const char *const options[] = {"", "", "&everything=true", earlier};
    unsigned choice = run_choose(run, 6);
    (run_choose(run, 2) == 0 ? lag : lag_without_points)(io, drill);
    if (choice < 4) {
        fail_over(io, drill, options[choice]);
    } else if (choice == 4) {
        network_set_routes(run, ROUTE_OPEN);
        pair_insist(io, drill->primary, "/site/switch", NULL);
        drill->primary = site_peer(drill->primary);
        run->totals[TOTAL_SWITCHES]++;
    }
    settle(io, drill);
}

static enum err count_histories(struct io *io, struct host *host, void *count)
{
    AUTO(access_page) page = NULL;
    TRY(meta_access_list(io, node_meta_client(host->node), ACCESS_HISTORY, slice_of(NULL, 0),
                         &page));
    *(uint32_t *)count = page->count;
    return OK;
}

/* The primary drops old histories when it starts, and then hourly. */
static void let_histories_age(struct io *io, struct drill *drill, int64_t days, bool are_kept)
{
    struct run *run = drill->run;
    for (struct sim_site *site = run->sites; site < run->sites + SITES; site++) {
        for (unsigned i = 0; i < site->host_count; i++)
            sim_set_clock_offset(site->hosts[i].machine, days * 86400 * 1000);
    }
    run_sleep(io, NOTICE_MS);
    site_crash(drill->primary);
    drill_restart(io, drill->primary);
    run_sleep(io, NOTICE_MS);
    for (struct sim_site *site = run->sites; site < run->sites + SITES; site++) {
        uint32_t count = 0;
        if (host_call(io, site_ready_host(site), count_histories, &count) != OK ||
            (count > 0) != are_kept)
            run_fail(run, "%s has %u histories after %d days", site->name, count, (int)days);
    }
}

static void script_fiber(struct io *io, void *argument)
{
    struct run *run = argument;
    struct drill drill = {.run = run,
                          .primary = &run->sites[0],
                          .teams = teams_new(run->seed, &run->totals[TOTAL_ACCOUNTS])};
    (void)io_set_deadline(io, UINT64_MAX);
    for (unsigned i = 0; i < SITES; i++)
        drill_restart(io, &run->sites[i]);
    secrets_begin(io, drill.primary, &drill.readers.secrets, true);
    put(io, drill.primary, "/stuck");
    pair_add(io, run);
    lag(io, &drill);
    settle(io, &drill);
    for (unsigned i = 0; i < EPISODES; i++)
        episode(io, &drill);
    if (run->seed % 8 == 2) {
        let_histories_age(io, &drill, 30, true);
        let_histories_age(io, &drill, 32, false);
    }
    for (unsigned i = 0; i < SITES; i++)
        site_stop_hosts(io, &run->sites[i]);
    network_drain(io, run);
    teams_free(drill.teams);
    run->has_ended = true;
}

static void choose_plan(struct run *run)
{
    run->plan = (struct plan){.is_pair = true};
    run->network.keeps_duplicates = false;
    for (unsigned i = 0; i < SITES; i++)
        run->sites[i] = (struct sim_site){
            .run = run, .number = i, .host_count = run->seed % 8 == i ? SITE_HOSTS_MAX : 1};
    run->totals[TOTAL_PAIRS]++;
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    run_play(options, totals, choose_plan, script_fiber);
}

int main(int argc, char **argv)
{
    struct seeds_program program = {.name = "sim_site_access",
                                    .total_names = TOTAL_NAMES,
                                    .total_count = TOTAL_COUNT,
                                    .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
