/* Every recovery point and every promotion must be a state that the primary could have had after a
 * power cut, and whatever is later must be set aside (docs/reference/sites.md).
 *
 * sim_site_points [--seeds N] [--base SEED] [--verbose] */
#include "base/log.h"
#include "base/mem.h"
#include "drill.h"
#include "faults.h"
#include "points.h"
#include "run.h"
#include "runtime/deadline.h"
#include "s3_calls.h"
#include "survey.h"
#include "writers.h"

#include <inttypes.h>
#include <jansson.h>

enum {
    EPISODES = 3,
    POLL_MS = 250,
    WORK_MS_MAX = 5000,
    FULL_FREE_BYTES = 32 << 20, /* within the reserve */
    SLOW_SYNC_MS = 20,
    CREATIONS = 8,
    RACE_MS = 20000,
    NARROW_BYTES_PER_MS = 30,
    DUMPS = 3,
    DUMPING_MS = 45000,
    BESIDE_MS_MAX = 15000,
    THINNING_MS = 8 * 60 * 1000,
};

struct trial {
    struct drill drill;
    struct writers writers;
    struct ledger *ledger; /* of the primary */
    struct points points[SITES];
};

static struct sim_site *standby_of(const struct trial *trial)
{
    return site_peer(trial->drill.primary);
}

static struct host *choose_host(struct sim_site *site)
{
    return &site->hosts[run_choose(site->run, site->host_count)];
}

static void start_writers(struct io *io, struct trial *trial)
{
    writers_start(io, &trial->writers, trial->drill.primary, trial->ledger);
}

static void pass_time(struct io *io, struct run *run)
{
    run_sleep(io, POLL_MS + run_choose(run, WORK_MS_MAX));
}

/* --- faults while the writers run --- */

static enum err fill_disk(struct io *io, struct host *host, void *argument)
{
    struct space_info space;
    (void)argument;
    TRY(io_space(io, "/", &space));
    log_info("fault: the disk of %s is full", host->name);
    sim_set_fault(
        host->machine,
        &(struct sim_fault){.prefix = "/d1", .taken_bytes = space.free_bytes - FULL_FREE_BYTES});
    return OK;
}

static void run_out_of_space(struct io *io, struct sim_site *site)
{
    for (unsigned i = 0; i < site->host_count; i++)
        site->run->totals[TOTAL_FULL] += host_call(io, &site->hosts[i], fill_disk, NULL) == OK;
    run_sleep(io, WORK_MS_MAX);
    pass_time(io, site->run);
    for (unsigned i = 0; i < site->host_count; i++)
        sim_clear_faults(site->hosts[i].machine);
}

static void crash(struct io *io, struct sim_site *site)
{
    if (run_choose(site->run, 3) == 0)
        site_crash(site);
    else
        host_crash(choose_host(site), run_choose(site->run, 2) == 0);
    site->run->totals[TOTAL_CRASHES]++;
    pass_time(io, site->run);
    drill_restart(io, site);
}

static void disturb(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    struct sim_site *site = &run->sites[run_choose(run, SITES)];
    unsigned choice = run_choose(run, 10);
    run->network.bytes_per_ms = 10 * run_choose(run, 4);
    network_set_routes(run, run_choose(run, 3) == 0 ? ROUTE_LOSSY : ROUTE_OPEN);
    pass_time(io, run);
    if (choice < 3)
        crash(io, site);
    else if (choice < 5)
        writers_try_split(io, site);
    else if (choice < 7)
        network_set_route(site, run_choose(run, ROUTE_STATES));
    else if (choice == 7)
        run_out_of_space(io, run_choose(run, 2) == 0 ? site : standby_of(trial));
    else if (choice == 8) /* it can be refused */
        (void)pair_post(io, trial->drill.primary, "/replication/resync?bucket=plain", NULL);
    pass_time(io, run);
}

/* --- checks --- */

static void check_site(struct io *io, struct trial *trial, struct sim_site *site)
{
    points_check(io, site, &trial->points[site->number], trial->ledger);
    writers_check_holds(io, &trial->writers, site);
}

/* The first survey completes any rename that a crash has interrupted. */
static void settle(struct io *io, struct trial *trial, const char *event)
{
    struct run *run = trial->drill.run;
    writers_stop(io, &trial->writers);
    survey_free(survey_objects(io, trial->drill.primary, NULL));
    drill_settle(io, &trial->drill, event);
    AUTO(survey) primary = survey_versions(io, trial->drill.primary);
    AUTO(survey) standby = survey_versions(io, standby_of(trial));
    AUTO_STRING subject = mem_format("%s, the primary", event);
    AUTO_STRING violation = mem_format("%s, the standby differs", event);
    ledger_judge(run, trial->ledger, primary, FINAL_STATE, subject);
    survey_expect(run, standby, primary, violation);
    for (unsigned i = 0; i < SITES; i++)
        check_site(io, trial, &run->sites[i]);
    ledger_free(trial->ledger);
    trial->ledger = ledger_new(primary, io_wall_ms(io));
}

static void await_primary(struct io *io, struct sim_site *site)
{
    for (uint64_t until_ms = run_now_ms(site->run) + 4 * (uint64_t)PATIENCE_MS;;
         run_sleep(io, POLL_MS)) {
        struct pair_status status = pair_status_of(io, site);
        if (status.is_primary && status.is_settled)
            return;
        if (run_now_ms(site->run) > until_ms)
            run_fail(site->run, "%s does not become the primary: %s", site->name, status.problem);
    }
}

/* --- promotions --- */

/* Of a standby without contact. The writers have stopped. Returns its new state. */
static struct survey *promote(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    struct sim_site *site = standby_of(trial);
    network_drain(io, run);
    run_sleep(io, WORK_MS_MAX); /* it applies the settings that it has fetched */
    check_site(io, trial, site);
    struct point point = {0};
    bool returns =
        run_choose(run, 3) == 0 && points_draw(io, site, trial->ledger->begun_ms, &point);
    struct moment_bounds bounds = {returns ? 0 : pair_status_of(io, site).up_to_ms, UINT64_MAX};
    AUTO(survey) arrived = survey_objects(io, site, NULL);
    AUTO(survey) chosen = returns ? survey_objects(io, site, point.name) : NULL;
    AUTO_STRING target =
        mem_format("/site/promote?accept_loss=true%s%s", returns ? "&to=" : "", point.time);
    uint64_t begun_ms = io_wall_ms(io);
    pair_insist(io, site, target, NULL);
    trial->drill.primary = site;
    run->totals[TOTAL_PROMOTIONS]++;
    if (run_choose(run, 3) == 0) {
        run_sleep(io, run_choose(run, 4 * POLL_MS));
        crash(io, site);
    }
    await_primary(io, site);
    struct survey *promoted = survey_versions(io, site);
    ledger_judge(run, trial->ledger, promoted, bounds, "the promoted site");
    if (returns)
        survey_expect(run, promoted, chosen, "the promoted site differs from its point");
    if (!survey_equal(promoted, arrived))
        points_expect_set_aside(io, site, &trial->points[site->number], arrived, begun_ms);
    readers_check(io, site, &trial->drill.readers);
    check_site(io, trial, site);
    return promoted;
}

/* The writers run. The former primary accepts further writes before it has contact. */
static void fail_over(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    struct sim_site *former = trial->drill.primary;
    network_set_routes(run, ROUTE_DOWN);
    if (run_choose(run, 2) == 0)
        crash(io, former);
    pass_time(io, run);
    writers_stop(io, &trial->writers);
    survey_free(survey_objects(io, former, NULL));
    AUTO(survey) unsent = survey_versions(io, former);
    ledger_judge(run, trial->ledger, unsent, FINAL_STATE, "the former primary");
    writers_check_holds(io, &trial->writers, former);

    AUTO(survey) promoted = promote(io, trial);
    uint64_t promoted_ms = io_wall_ms(io);
    ledger_free(trial->ledger);
    trial->ledger = ledger_new(promoted, promoted_ms);
    if (run_choose(run, 3) > 0)
        start_writers(io, trial);
    pass_time(io, run);
    disturb(io, trial);
    settle(io, trial, "after the return of the former primary");
    if (!survey_equal(unsent, promoted))
        points_expect_set_aside(io, former, &trial->points[former->number], unsent, promoted_ms);
}

/* --- episodes; each begins with a settled pair and running writers --- */

static void lose_primary(struct io *io, struct trial *trial)
{
    disturb(io, trial);
    if (run_choose(trial->drill.run, 3) == 0)
        readers_change(io, trial->drill.primary, &trial->drill.readers);
    if (run_choose(trial->drill.run, 2) == 0)
        disturb(io, trial);
    fail_over(io, trial);
}

/* Slow disks stretch the sealing of the ranges, so that many requests and renames straddle it. */
static void race_with_cuts(struct io *io, struct trial *trial)
{
    struct sim_site *site = trial->drill.primary;
    struct sim_fault slow = {.prefix = "/d1", .sync_latency_ns = SLOW_SYNC_MS * IO_NS_PER_MS};

    for (enum bucket_kind kind = 0; kind < BUCKET_OWN; kind++) {
        AUTO_STRING bucket = writer_bucket(0, kind);
        writers_split(io, site, bucket);
    }
    for (unsigned i = 0; i < site->host_count; i++)
        sim_set_fault(site->hosts[i].machine, &slow);
    trial->writers.pause_ms_max = SLOW_SYNC_MS;
    run_sleep(io, RACE_MS);
    for (unsigned i = 0; i < site->host_count; i++)
        sim_clear_faults(site->hosts[i].machine);
    fail_over(io, trial);
}

/* Write a small object, and wait until the standby has it. */
static void send_probe(struct io *io, struct trial *trial, uint64_t patience_ms)
{
    struct run *run = trial->drill.run;
    AUTO_STRING target = mem_format("/probe/%" PRIu64, run_now_ms(run));
    AUTO_VALUE(response) response = {0};
    s3_insist(io, trial->drill.primary, (struct request){.method = "PUT", .target = target},
              &response);
    for (uint64_t until_ms = run_now_ms(run) + patience_ms;; run_sleep(io, POLL_MS)) {
        s3_insist(io, standby_of(trial), (struct request){.method = "GET", .target = target},
                  &response);
        if (response.status == 200)
            return;
        if (run_now_ms(run) > until_ms)
            run_fail(run, "I474: %s does not reach the standby in time", target);
    }
}

static bool waits_for_large_object(struct io *io, struct sim_site *site)
{
    json_auto_t *points = pair_insist_get(io, site, "/site/points");
    const char *cause = json_string_value(json_object_get(points, "waiting_for"));
    return cause != NULL && strstr(cause, "a large object") != NULL;
}

/* The writers' keys get large objects. Small writes must arrive beside those, and stay out of the
 * points that precede them. */
static void send_large_objects(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    AUTO_VALUE(response) response = {0};
    s3_insist(io, trial->drill.primary, (struct request){.method = "PUT", .target = "/probe"},
              &response);
    send_probe(io, trial, PATIENCE_MS);
    run->network.bytes_per_ms = NARROW_BYTES_PER_MS;
    trial->writers.pause_ms_max = WORK_MS_MAX;
    trial->writers.dumps_left = DUMPS;
    for (uint64_t until_ms = run_now_ms(run) + DUMPING_MS; run_now_ms(run) < until_ms;) {
        send_probe(io, trial, BESIDE_MS_MAX);
        run->totals[TOTAL_BESIDE] += waits_for_large_object(io, standby_of(trial));
        pass_time(io, run);
    }
    trial->writers.dumps_left = DUMPS;
    network_set_routes(run, ROUTE_LOSSY);
    writers_try_split(io, &run->sites[run_choose(run, SITES)]);
    run_sleep(io, run_choose(run, DUMPING_MS));
    if (run_choose(run, 3) == 0)
        crash(io, &run->sites[run_choose(run, SITES)]);
    run_sleep(io, run_choose(run, DUMPING_MS));
    if (run_choose(run, 3) > 0)
        fail_over(io, trial);
    else
        settle(io, trial, "after large objects");
}

/* A primary returns to one of the points that it had as a standby. */
static void return_again(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    struct sim_site *site = standby_of(trial);
    struct point point;
    lose_primary(io, trial);
    start_writers(io, trial);
    disturb(io, trial);
    writers_stop(io, &trial->writers);
    if (points_draw(io, site, 0, &point)) {
        AUTO(survey) chosen = survey_objects(io, site, point.name);
        survey_free(survey_objects(io, site, NULL));
        AUTO(survey) before = survey_objects(io, site, NULL);
        AUTO_STRING target = mem_format("/site/promote?accept_loss=true&to=%s", point.time);
        uint64_t begun_ms = io_wall_ms(io);
        check_site(io, trial, site);
        pair_insist(io, site, target, NULL);
        await_primary(io, site);
        AUTO(survey) after = survey_versions(io, site);
        survey_expect(run, after, chosen, "the primary differs from its point");
        if (!survey_equal(before, after))
            points_expect_set_aside(io, site, &trial->points[site->number], before, begun_ms);
        ledger_free(trial->ledger);
        trial->ledger =
            ledger_new(after, io_wall_ms(io) + WORK_MS_MAX); /* a sealed cut can be on its way */
    }
    settle(io, trial, "after a second return");
}

static void switch_sites(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    pass_time(io, run);
    pair_insist(io, trial->drill.primary, "/site/switch", NULL);
    if (run_choose(run, 2) == 0)
        crash(io, &run->sites[run_choose(run, SITES)]);
    await_primary(io, standby_of(trial));
    trial->writers.site = trial->drill.primary = standby_of(trial);
    run->totals[TOTAL_SWITCHES]++;
    pass_time(io, run);
    settle(io, trial, "after a switch");
}

/* Each creation gives up at a later step than the one before. */
static enum err abandon_creations(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    for (unsigned i = 0; i < CREATIONS; i++) {
        AUTO_STRING name = mem_format("abandoned%u", i);
        SCOPED_TIMEOUT(io, (IO_NS_PER_MS / 4) << i);
        (void)meta_bucket_create(io, node_meta_client(host->node), slice_of_text(name),
                                 SLICE_LITERAL("other"), SLICE_LITERAL(""),
                                 &(struct bucket){0}); /* any outcome will do */
    }
    return OK;
}

/* What a former primary had begun to create must not take effect after a failback (I520). */
static void interrupt_creations(struct io *io, struct trial *trial)
{
    struct sim_site *site = trial->drill.primary;
    AUTO_VALUE(response) response = {0};
    network_set_routes(site->run, ROUTE_DOWN);
    network_drain(io, site->run);
    (void)host_call(io, site_ready_host(site), abandon_creations, NULL); /* it cannot fail */
    fail_over(io, trial);
    start_writers(io, trial);
    switch_sites(io, trial);
    for (unsigned i = 0; i < CREATIONS; i++) {
        AUTO_STRING target = mem_format("/abandoned%u", i);
        s3_insist(io, site, (struct request){.method = "PUT", .target = target}, &response);
        if (response.status != 200)
            run_fail(site->run, "I520: PUT %s gives %u after a failback", target, response.status);
        s3_insist(io, site, (struct request){.method = "DELETE", .target = target}, &response);
    }
}

static void roll_standby_back(struct io *io, struct trial *trial)
{
    struct sim_site *site = standby_of(trial);
    site->run->network.bytes_per_ms = 20;
    pass_time(io, site->run);
    AUTO_STRING image = drill_take_image(io, &trial->drill, site);
    site->run->network.bytes_per_ms = 0;
    run_sleep(io, 2 * (uint64_t)WORK_MS_MAX); /* or the sites need not notice */
    drill_restore_image(io, &trial->drill, site, image);
    points_deinit(&trial->points[site->number]);
    site->run->totals[TOTAL_ROLLBACKS]++;
    disturb(io, trial);
    settle(io, trial, "after a rollback of the standby");
}

/* From a host that has missed the last seconds. */
static void recover_standby(struct io *io, struct trial *trial)
{
    struct sim_site *site = standby_of(trial);
    struct host *survivor = choose_host(site);
    if (site->host_count == 1) {
        roll_standby_back(io, trial);
        return;
    }
    faults_complete_splits(io, survivor);
    host_crash(survivor, true);
    pass_time(io, site->run);
    site_crash(site);
    host_recover(io, survivor);
    faults_start_recovered(io, survivor);
    site_wait_until_united(io, site);
    points_deinit(&trial->points[site->number]);
    site->run->totals[TOTAL_RECOVERIES]++;
    pass_time(io, site->run);
    settle(io, trial, "after a recovery of the standby");
}

static void roll_primary_back(struct io *io, struct trial *trial)
{
    struct sim_site *site = trial->drill.primary;
    pass_time(io, site->run);
    AUTO_STRING image = drill_take_image(io, &trial->drill, site);
    disturb(io, trial);
    settle(io, trial, "after a restart");
    drill_restore_image(io, &trial->drill, site, image);
    points_deinit(&trial->points[site->number]);
    site->run->totals[TOTAL_ROLLBACKS]++;
    settle(io, trial, "after a rollback of the primary");
}

/* They are thinned, or expire. Idle hosts take real time, so clusters do not wait long. */
static void let_points_age(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    disturb(io, trial);
    writers_stop(io, &trial->writers);
    drill_settle(io, &trial->drill, "after a fault");
    check_site(io, trial, standby_of(trial));
    bool thins =
        run->sites[0].host_count + run->sites[1].host_count == SITES && run_choose(run, 2) == 0;
    for (unsigned i = 0; !thins && i < SITES; i++)
        pair_insist(io, &run->sites[i], "/site/keep?seconds=1", NULL);
    run_sleep(io, thins ? THINNING_MS : WORK_MS_MAX);
    for (unsigned i = 0; i < SITES; i++)
        pair_insist(io, &run->sites[i], "/site/keep?seconds=86400", NULL);
    trial->points[standby_of(trial)->number].judged_ms = 0;
    start_writers(io, trial);
    lose_primary(io, trial);
}

/* --- seeds --- */

static void begin_pair(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    for (unsigned i = 0; i < SITES; i++)
        drill_restart(io, &run->sites[i]);
    writers_create_buckets(io, trial->drill.primary);
    readers_begin(io, trial->drill.primary, &trial->drill.readers);
    writers_try_split(io, trial->drill.primary);
    AUTO(survey) empty = survey_versions(io, trial->drill.primary);
    trial->ledger = ledger_new(empty, io_wall_ms(io));
    start_writers(io, trial);
    pass_time(io, run);
    pair_add(io, run);
    disturb(io, trial);
    settle(io, trial, "after the first copy");
    writers_try_split(io, standby_of(trial));
}

static void script_fiber(struct io *io, void *argument)
{
    static void (*const episodes[])(struct io *io, struct trial *trial) = {
        lose_primary,      lose_primary,   lose_primary,      lose_primary,
        lose_primary,      switch_sites,   roll_standby_back, recover_standby,
        roll_primary_back, let_points_age, return_again};
    struct run *run = argument;
    struct trial *trial = mem_new(struct trial);
    trial->drill = (struct drill){.run = run, .primary = &run->sites[0]};
    (void)io_set_deadline(io, UINT64_MAX);
    trial->writers.changes_versioning = run->seed % 3 == 0;
    begin_pair(io, trial);
    for (unsigned i = 0; i < EPISODES; i++) {
        start_writers(io, trial);
        if (i == 0 && run->seed % 8 == 4)
            race_with_cuts(io, trial);
        else if (i == 0 && run->seed % 32 == 8)
            interrupt_creations(io, trial);
        else
            episodes[run_choose(run, sizeof episodes / sizeof episodes[0])](io, trial);
    }
    if (run->seed % 7 < 4) {
        start_writers(io, trial);
        send_large_objects(io, trial);
    }
    for (unsigned i = 0; i < SITES; i++) {
        site_stop_hosts(io, &run->sites[i]);
        points_deinit(&trial->points[i]);
    }
    network_drain(io, run);
    ledger_free(trial->ledger);
    mem_free(trial);
    run->has_ended = true;
}

static void choose_plan(struct run *run)
{
    run->plan = (struct plan){.is_pair = true, .packs = run_choose(run, 2) == 0};
    run->network.keeps_duplicates = false;
    for (unsigned i = 0; i < SITES; i++)
        run->sites[i] = (struct sim_site){
            .run = run, .number = i, .host_count = run->seed % 4 == i ? SITE_HOSTS_MAX : 1};
    run->totals[TOTAL_PAIRS]++;
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    run_play(options, totals, choose_plan, script_fiber);
}

int main(int argc, char **argv)
{
    struct seeds_program program = {.name = "sim_site_points",
                                    .total_names = TOTAL_NAMES,
                                    .total_count = TOTAL_COUNT,
                                    .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
