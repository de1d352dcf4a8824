/* See faults.h. */
#include "faults.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/range_recovery.h"
#include "meta/ranges.h"
#include "rename_round.h"
#include "run.h"
#include "s3_calls.h"
#include "sim_split_steps.h"

enum {
    ROUNDS = 4,
    ROUND_MS_MIN = 1000,
    ROUND_MS_MAX = 12000,
    STEP_MS = 500,
    OUTVOTED_CLOCK_MS = 600 * 1000,
    CATCH_UP_MS = 3000,
    /* A heartbeat that hangs, and the pause before the next. */
    NOTICE_MS = 20000,
};

/* --- splits --- */

static enum err begin_split(struct io *io, struct host *host, void *key)
{
    return split_steps_begin(io, node_meta_client(host->node), BUCKET, key);
}

static enum err begin_files_split(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return split_steps_begin(io, node_meta_client(host->node), FILES_BUCKET, FILES_BOUND);
}

static enum err advance_splits(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    (void)io_set_deadline(io, io_now_ns(io) + STEP_MS * IO_NS_PER_MS);
    return split_steps_advance(io, node_meta_client(host->node));
}

/* Like the coordinator, only with three hosts. */
static bool may_split(const struct sim_site *site)
{
    return site->host_count == SITE_HOSTS_MAX;
}

/* The unversioned bucket comes first, so that most of its renames can cross ranges. */
static void split(struct io *io, struct sim_site *site)
{
    AUTO_STRING key = mem_format("key%u", run_choose(site->run, KEYS));
    bool skips_key = run_choose(site->run, 3) == 0;
    if (!may_split(site))
        return;
    bool splits_files = host_call(io, site_ready_host(site), begin_files_split, NULL) == OK;
    if (!splits_files &&
        (skips_key || host_call(io, site_ready_host(site), begin_split, key) != OK))
        return;
    log_info("fault: %s splits at %s", site->name, splits_files ? FILES_BUCKET : key);
    site->run->totals[TOTAL_SPLITS]++;
}

static void pass_time(struct io *io, struct run *run, uint64_t ms)
{
    for (uint64_t until_ms = run_now_ms(run) + ms; run_now_ms(run) < until_ms;) {
        run_sleep(io, 1 + run_draw(run, STEP_MS));
        struct sim_site *site = &run->sites[run_draw(run, SITES)];
        if (may_split(site)) /* the next step tries again */
            (void)host_call(io, site_ready_host(site), advance_splits, NULL);
    }
}

/* --- hosts --- */

static void isolate(struct host *host, bool is_isolated)
{
    struct sim_link link = {.cut_until_ns = is_isolated ? UINT64_MAX : 0};
    sim_set_link(host->machine, NULL, &link);
    sim_set_link(NULL, host->machine, &link);
}

static void set_clock(struct host *host, int64_t error_ms)
{
    sim_set_clock_offset(host->machine, host->site->clock_offset_ms + error_ms);
}

static int64_t choose_clock_error(struct run *run)
{
    return (int64_t)run_choose(run, 2 * CLOCK_ERROR_MS_MAX) - CLOCK_ERROR_MS_MAX;
}

static void wait_until_busy(struct io *io, struct host *host)
{
    for (unsigned ms = 0; ms < STEP_MS && host->users.running == 0; ms++)
        run_sleep(io, 1);
    run_sleep(io, run_draw(host->site->run, 4));
}

/* Any of these moves the leadership if it strikes a leader. */
static void strike(struct io *io, struct host *host, uint64_t ms)
{
    struct run *run = host->site->run;
    bool has_others = host->site->host_count > 1;
    unsigned choice = run_choose(run, 10);
    wait_until_busy(io, host);
    if (choice < 3) {
        host_crash(host, choice > 0);
        run->totals[TOTAL_CRASHES]++;
    } else if (choice == 3) {
        site_crash(host->site);
        run->totals[TOTAL_CRASHES] += host->site->host_count;
    } else if (choice == 4 && has_others) {
        log_info("fault: %s is isolated", host->name);
        isolate(host, true);
        run->totals[TOTAL_ISOLATIONS]++;
    } else if (choice == 5) {
        log_info("fault: %s is paused", host->name);
        sim_pause(host->machine, sim_now_ns(run->sim) + ms * IO_NS_PER_MS);
        run->totals[TOTAL_ISOLATIONS]++;
    } else if (choice == 6 && has_others) {
        log_info("fault: the clock of %s is far off", host->name);
        set_clock(host, run_choose(run, 2) == 0 ? OUTVOTED_CLOCK_MS : -OUTVOTED_CLOCK_MS);
        run->totals[TOTAL_CLOCKS]++;
    }
}

static void mend(struct host *host)
{
    isolate(host, false);
    set_clock(host, choose_clock_error(host->site->run));
    site_start_hosts(host->site);
}

/* --- rounds --- */

static void choose_route(struct sim_site *site)
{
    unsigned choice = run_choose(site->run, 2 * ROUTE_STATES - 2);
    enum route_state state = choice < ROUTE_STATES ? choice : ROUTE_LOSSY;
    network_set_route(site, state);
    site->run->totals[TOTAL_OUTAGES] +=
        site_sends(site) && state != ROUTE_OPEN && state != ROUTE_LOSSY;
}

static void calm_down(struct io *io, struct run *run)
{
    for (unsigned i = 0; i < SITES; i++)
        network_set_route(&run->sites[i], ROUTE_OPEN);
    for (unsigned i = 0; i < SITES; i++)
        site_wait_until_united(io, &run->sites[i]);
}

static void settle(struct io *io, struct run *run)
{
    calm_down(io, run);
    if (run->plan.is_pair)
        pair_settle(io, run);
}

/* The faults of the last round usually make the primary refuse, so some operators wait once. */
static void begin_switch(struct io *io, struct run *run)
{
    pair_begin_switch(io, run);
    if (run->pair.is_switching || !run->plan.waits_to_switch)
        return;
    run->plan.waits_to_switch = false;
    settle(io, run);
    pair_begin_switch(io, run);
}

static void play_round(struct io *io, struct run *run)
{
    uint64_t ms = ROUND_MS_MIN + run_choose(run, ROUND_MS_MAX - ROUND_MS_MIN);
    struct host *victims[SITES];
    if (run->plan.is_pair && run_choose(run, 2) == 0)
        begin_switch(io, run);
    for (unsigned i = 0; i < SITES; i++) {
        choose_route(&run->sites[i]);
        split(io, &run->sites[i]);
    }
    pass_time(io, run, run_choose(run, 3000));
    for (unsigned i = 0; i < SITES; i++) {
        victims[i] = &run->sites[i].hosts[run_choose(run, run->sites[i].host_count)];
        strike(io, victims[i], ms);
    }
    pass_time(io, run, ms);
    for (unsigned i = 0; i < SITES; i++)
        mend(victims[i]);
}

/* --- forced recovery --- */

static enum err recover_ranges(struct io *io, struct host *host, void *argument)
{
    struct meta_client *meta = node_meta_client(host->node);
    AUTO(range_directory) directory = NULL;
    struct range_order orders[META_RANGES_MAX];
    (void)argument;
    TRY(meta_ranges_list(io, meta, &directory));
    uint32_t count = directory->count - 1;
    for (uint32_t i = 0; i < count; i++)
        orders[i] = (struct range_order){.group = directory->entries[i + 1].range.group};
    (void)io_set_deadline(io, 0);
    TRY(count > 0 ? meta_ranges_recover_with_parts(io, meta, node_meta(host->node), orders, &count)
                  : OK);
    for (uint32_t i = 0; i < count; i++)
        TRY(orders[i].err == ERR_EXISTS ? OK : orders[i].err);
    return OK;
}

static void insist(struct io *io, struct host *host, host_fn *step, const char *name)
{
    struct run *run = host->site->run;
    uint64_t until_ms = run_now_ms(run) + PATIENCE_MS;
    for (enum err err; (err = host_call(io, host, step, NULL)) != OK; run_sleep(io, STEP_MS)) {
        if (run_now_ms(run) > until_ms)
            run_fail(run, "%s cannot %s: %s", host->name, name, err_text(err));
    }
}

void faults_complete_splits(struct io *io, struct host *host)
{
    insist(io, host, advance_splits, "complete its splits");
    run_sleep(io, CATCH_UP_MS);
}

void faults_start_recovered(struct io *io, struct host *survivor)
{
    host_start(survivor);
    insist(io, survivor, recover_ranges, "recover its key ranges");
    site_start_hosts(survivor->site);
}

/* All groups are recovered from a host that has missed the last seconds. */
static void force_recovery(struct io *io, struct sim_site *site)
{
    struct run *run = site->run;
    struct host *survivor = &site->hosts[run_choose(run, site->host_count)];
    settle(io, run);
    faults_complete_splits(io, survivor);
    uint64_t since_ms = run_now_ms(run) - CATCH_UP_MS / 2;
    for (unsigned i = 0; i < SITES; i++)
        network_set_route(&run->sites[i], ROUTE_LOSSY);
    host_crash(survivor, true);
    run_sleep(io, 2000 + run_choose(run, 6000));
    run->recovery_phase++;
    site_crash(site);
    log_info("operator: shale meta recover on %s", survivor->name);
    host_recover(io, survivor);
    run_sleep(io, STEP_MS); /* the clients record their last responses */
    history_doubt(site, since_ms);
    renames_doubt(site, since_ms);
    faults_start_recovered(io, survivor);
    calm_down(io, run);
    if (run->plan.is_pair)
        pair_after_recovery(io, site);
    run_sleep(io, NOTICE_MS);
    run->recovery_phase++;
    run->totals[TOTAL_RECOVERIES]++;
}

void faults_run(struct io *io, struct run *run)
{
    unsigned recovery_round = run->plan.recovers ? run_choose(run, ROUNDS) : ROUNDS;
    unsigned promotion_round = run->plan.is_pair ? run_choose(run, ROUNDS + 1) : ROUNDS;
    for (unsigned round = 0; round < ROUNDS; round++) {
        if (round == recovery_round) {
            force_recovery(io, &run->sites[run->plan.recovered_site]);
        } else if (round == promotion_round) {
            settle(io, run);
            pair_lose_primary(io, run);
        } else {
            play_round(io, run);
        }
    }
    settle(io, run);
}
