/* A primary and a standby go through independently drawn disasters, with an operator who does what
 * the status says. The checks follow docs/reference/sites.md#what-survives.
 *
 * sim_site_loss [--seeds N] [--base SEED] [--verbose] */
#include "base/log.h"
#include "base/mem.h"
#include "contents.h"
#include "drill.h"
#include "run.h"
#include "s3/date.h"
#include "sim_split_steps.h"

#include <stdio.h>

enum {
    EPISODES = 3,
    STEPS = 10,
    POLL_MS = 1000,
    SLOW_BYTES_PER_MS = 8,
    NOTICE_MS = 10000, /* until the status reflects a fault */
};

/* Once both sites claim to have everything, they must. */
static void settle(struct io *io, struct drill *drill, const struct contents *contents,
                   const char *violation)
{
    drill_settle(io, drill, violation);
    for (unsigned i = 0; i < SITES; i++)
        contents_expect(io, &drill->run->sites[i], contents, UINT64_MAX, violation);
}

/* --- episodes; each begins and ends with a settled pair --- */

static void set_clocks(struct sim_site *site, int64_t offset_ms)
{
    log_info("fault: the clocks of %s are %lld ms ahead", site->name, (long long)offset_ms);
    for (unsigned i = 0; i < site->host_count; i++)
        sim_set_clock_offset(site->hosts[i].machine, offset_ms);
}

/* The sites keep their contact during an error of ten minutes, but not during one of a month. */
static void jump_clock(struct io *io, struct drill *drill, struct contents *contents)
{
    static const int64_t errors_s[] = {600, 600, -600, INT64_C(30) * 86400};
    struct run *run = drill->run;
    struct sim_site *site = &run->sites[run_choose(run, SITES)];
    set_clocks(site, errors_s[run_choose(run, 4)] * 1000);
    run_sleep(io, NOTICE_MS);
    contents_change(io, drill->primary, contents, STEPS / 2);
    readers_change(io, drill->primary, &drill->readers);
    set_clocks(site, 0);
    run_sleep(io, NOTICE_MS);
    for (unsigned i = 0; i < SITES; i++) {
        if (pair_status_of(io, &run->sites[i]).up_to_ms > io_wall_ms(io))
            run_fail(run, "%s reports a time in the future", run->sites[i].name);
    }
    contents_change(io, drill->primary, contents, STEPS / 2);
    settle(io, drill, contents, "a corrected clock keeps a write from the standby");
    run->totals[TOTAL_CLOCKS]++;
}

/* What only the former primary has is its clients' to delete. */
static void wipe_former_primary(struct io *io, struct drill *drill, struct contents *contents)
{
    AUTO(holdings) promoted = contents_survey(io, drill->primary, contents);
    for (unsigned i = 0; i < contents->count; i++) {
        struct content *content = &contents->of[i];
        /* The merged write to its former key rightly replaces one that was erased before. */
        bool is_replaced = content->is_given_up && content->is_displaced;
        content->is_given_up = is_replaced || !promoted->has_content[i];
    }
    contents_wipe(io, site_peer(drill->primary), contents);
    run_sleep(io, NOTICE_MS);
}

static void lose_primary(struct io *io, struct drill *drill, struct contents *contents)
{
    struct run *run = drill->run;
    struct sim_site *lost = drill->primary;
    run->network.bytes_per_ms = SLOW_BYTES_PER_MS;
    network_set_route(lost, run_choose(run, 3) == 0 ? ROUTE_LOSSY : ROUTE_OPEN);
    contents_change(io, lost, contents, 1 + run_choose(run, 2 * STEPS));
    if (readers_choose(&drill->readers, 3) == 0) /* the standby fetches no more settings */
        network_set_route(site_peer(lost), ROUTE_DOWN);
    readers_change(io, lost, &drill->readers);
    run_sleep(io, run_choose(run, 1000U << run_choose(run, 5)));
    site_crash(lost);
    network_set_routes(run, ROUTE_DOWN);
    uint64_t up_to_ms = pair_status_of(io, site_peer(lost)).up_to_ms;
    drill_promote(io, drill, PROMOTE_MERGING);
    contents_expect(io, drill->primary, contents, up_to_ms,
                    "a body from before the reported time is lost with the primary");
    drill_restart(io, lost);
    if (readers_choose(&drill->readers, 2) == 0)
        readers_change(io, lost, &drill->readers);
    readers_check(io, drill->primary, &drill->readers);
    if (run_choose(run, 2) == 0)
        wipe_former_primary(io, drill, contents);
    settle(io, drill, contents, "the return of the former primary has lost a body");
}

static void undo_mistake(struct io *io, struct drill *drill, struct contents *contents)
{
    struct run *run = drill->run;
    struct sim_site *former = drill->primary;
    char point[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(io_wall_ms(io), point);
    AUTO_STRING target = mem_format("/site/promote?accept_loss=true&to=%s", point);
    network_set_route(former, run_choose(run, 4) == 0 ? ROUTE_DOWN : ROUTE_OPEN);
    contents_destroy(io, former, contents);
    run_sleep(io, run_choose(run, 4 * NOTICE_MS));
    network_set_routes(run, run_choose(run, 2) == 0 ? ROUTE_DOWN : ROUTE_OPEN);
    drill->primary = site_peer(former);
    pair_insist(io, drill->primary, target, NULL);
    if (run_choose(run, 3) == 0) {
        run_sleep(io, run_choose(run, POLL_MS));
        site_crash(drill->primary);
        drill_restart(io, drill->primary);
    }
    run_sleep(io, NOTICE_MS);
    settle(io, drill, contents, "a recovery point lacks a body");
    run->totals[TOTAL_PROMOTIONS]++;
}

static void roll_back(struct io *io, struct drill *drill, struct contents *contents)
{
    struct sim_site *site = &drill->run->sites[run_choose(drill->run, SITES)];
    AUTO_STRING image = drill_take_image(io, drill, site);
    contents_change(io, drill->primary, contents, STEPS);
    readers_change(io, drill->primary, &drill->readers);
    settle(io, drill, contents, "a restart has lost a body");
    drill_restore_image(io, drill, site, image);
    settle(io, drill, contents, "a site that went back in time has lost a body");
    drill->run->totals[TOTAL_ROLLBACKS]++;
}

/* The reads stand for the scrub, which would find the loss later. */
static void lose_shards(struct io *io, struct drill *drill, struct contents *contents)
{
    struct sim_site *site = &drill->run->sites[run_choose(drill->run, SITES)];
    site_crash(site);
    log_info("fault: %s loses its shards", site->name);
    for (unsigned i = 0; i < site->host_count; i++)
        drill_set_aside(drill, &site->hosts[i], "/d1/segments");
    drill_restart(io, site);
    AUTO(holdings) holdings = contents_survey(io, site, contents);
    drill->run->totals[TOTAL_UNREADABLE] += holdings->unreadable_count;
    run_sleep(io, NOTICE_MS);
    settle(io, drill, contents, "an unreadable copy counts as replicated");
}

static void switch_sites(struct io *io, struct drill *drill, struct contents *contents)
{
    struct run *run = drill->run;
    network_set_route(drill->primary, ROUTE_DOWN); /* so the settings overtake the objects */
    contents_change(io, drill->primary, contents, STEPS);
    readers_change(io, drill->primary, &drill->readers);
    uint32_t allowed = readers_survey(io, drill->primary, &drill->readers);
    network_set_route(drill->primary, ROUTE_OPEN);
    AUTO(holdings) before = contents_survey(io, drill->primary, contents);
    for (unsigned tries = 0; pair_post(io, drill->primary, "/site/switch", NULL) != 200; tries++) {
        if (tries == STEPS)
            run_fail(run, "the switch is refused");
    }
    drill->primary = site_peer(drill->primary);
    settle(io, drill, contents, "a switch has lost a body");
    if (readers_survey(io, drill->primary, &drill->readers) != allowed)
        run_fail(run, "the switch has changed who can read");
    AUTO(holdings) after = contents_survey(io, drill->primary, contents);
    for (unsigned i = 0; i < before->count || i < after->count; i++) {
        const struct holding *a = &before->of[i], *b = &after->of[i];
        if (a->key != b->key || a->is_encrypted != b->is_encrypted || strcmp(a->id, b->id) != 0)
            run_fail(run, "the switch has changed /bucket%u/%u or /bucket%u/%u", a->bucket, a->key,
                     b->bucket, b->key);
    }
    run->totals[TOTAL_SWITCHES]++;
}

/* --- seeds --- */

static enum err split(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    TRY(split_steps_begin(io, node_meta_client(host->node), "bucket0", "2"));
    while (split_steps_advance(io, node_meta_client(host->node)) != OK &&
           io_now_ns(io) < io_deadline(io))
        TRY(io_sleep_ms(io, POLL_MS));
    return OK;
}

static void script_fiber(struct io *io, void *argument)
{
    static void (*const episodes[])(struct io *io, struct drill *drill,
                                    struct contents *contents) = {
        lose_primary, lose_primary, jump_clock, roll_back, lose_shards, switch_sites, undo_mistake};
    struct run *run = argument;
    struct drill drill = {.run = run, .primary = &run->sites[0]};
    struct contents contents = {0};
    (void)io_set_deadline(io, UINT64_MAX);
    for (unsigned i = 0; i < SITES; i++)
        drill_restart(io, &run->sites[i]);
    contents_change(io, drill.primary, &contents, STEPS);
    readers_begin(io, drill.primary, &drill.readers);
    pair_add(io, run);
    settle(io, &drill, &contents, "the first copy lacks a body");
    for (unsigned i = 0; i < SITES; i++) {
        if (run->sites[i].host_count > 1)
            run->totals[TOTAL_SPLITS] +=
                host_call(io, site_ready_host(&run->sites[i]), split, NULL) == OK;
    }
    for (unsigned i = 0; i < EPISODES; i++)
        episodes[run_choose(run, sizeof episodes / sizeof episodes[0])](io, &drill, &contents);
    for (unsigned i = 0; i < SITES; i++)
        site_stop_hosts(io, &run->sites[i]);
    network_drain(io, run);
    run->has_ended = true;
}

static void choose_plan(struct run *run)
{
    run->plan = (struct plan){.is_pair = true, .packs = run_choose(run, 2) == 0};
    run->network.keeps_duplicates = false;
    for (unsigned i = 0; i < SITES; i++)
        run->sites[i] = (struct sim_site){
            .run = run, .number = i, .host_count = run_choose(run, 5) == 0 ? SITE_HOSTS_MAX : 1};
    run->totals[TOTAL_PAIRS]++;
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    run_play(options, totals, choose_plan, script_fiber);
}

int main(int argc, char **argv)
{
    struct seeds_program program = {.name = "sim_site_loss",
                                    .total_names = TOTAL_NAMES,
                                    .total_count = TOTAL_COUNT,
                                    .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
