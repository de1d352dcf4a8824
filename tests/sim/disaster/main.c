/* Random disasters and their recovery, judged by the four promises of docs/operate/recovery.md
 * (oracle.h).
 *
 * sim_disaster [--seeds N] [--base SEED] [--plain] [--fast] [--verbose]
 *
 * Each seed draws a layout, the activity and staleness (activity.h), the disaster (damage.h) and
 * the operator's way to recover (operator.h) independently. It also draws complications, unless
 * --plain is given. In every fourth seed, or with --fast in all, each host also has a fast drive
 * (sim_tiers.h), unless the roles are separate. */
#include "activity.h"
#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "damage.h"
#include "node/fencing.h"
#include "operator.h"
#include "oracle.h"
#include "sim_long_outage.h"
#include "sim_seeds.h"
#include "sim_tiers.h"

#include <stdlib.h>

static const struct layout {
    unsigned hosts, drives;
    unsigned meta_hosts; /* the others have only the storage role; 0: all are servers */
} layouts[] = {
    {3, 1, 0}, {3, 1, 0}, {3, 2, 0}, {3, 2, 0}, {4, 1, 0}, {4, 1, 0},
    {5, 1, 0}, {7, 1, 0}, {6, 1, 3}, {6, 1, 3}, {7, 1, 3}, {8, 1, 3},
};

static void configure(struct host *host, struct node_options *options)
{
    struct run *run = CONTAINER_OF(host->world, struct run, world);
    unsigned number = (unsigned)(host - run->world.hosts);
    if (run->meta_hosts != run->storage_hosts)
        options->roles = set_has(run->meta_hosts, number) ? HOST_ROLE_META : HOST_ROLE_STORAGE;
    options->log_segment_bytes = OUTAGE_SEGMENT_BYTES;
    options->storage_segment_bytes = run->complications.two_blocks ? 16 << 20 : 4 << 20;
    options->checks_mounts = true;
    options->fast_drives = run->fast_profile.data_shards > 0 ? 1 + run->world.seed / 4 % 2 : 0;
    options->day_ms = 40000;
    options->rebalance_delay_s = 1;
    options->out_s = options->out_no_spare_s = run->out_s;
    options->readiness_report = &run->readiness[number];
}

static enum err find_register(struct io *io, struct host *host, void *has_register)
{
    *(bool *)has_register = node_fencing(io, host->node).is_fenced;
    return OK;
}

static void create_cluster(struct run *run, bool is_fast)
{
    struct world *world = &run->world;
    const struct layout *layout = NULL;
    while (layout == NULL || (is_fast && layout->meta_hosts > 0))
        layout = &layouts[run_draw(run, sizeof layouts / sizeof layouts[0])];
    uint32_t all = (1U << layout->hosts) - 1;
    run->meta_hosts = layout->meta_hosts > 0 ? (1U << layout->meta_hosts) - 1 : all;
    run->storage_hosts = layout->meta_hosts > 0 ? all & ~run->meta_hosts : all;
    run->out_s = run_draw(run, 3) == 0 ? 15 : 0;
    run->backup_host = &world->hosts[run_draw_host(run, all)];
    world->host_count = layout->hosts;
    world->drive_count = layout->drives;
    if ((is_fast || world->seed % 4 == 3) && layout->meta_hosts == 0) {
        uint8_t parity = layout->hosts > 3 ? 2 : 1;
        run->fast_profile = (struct redundancy){(uint8_t)MIN(layout->hosts - parity, 4), parity};
        world->drive_count = 2;
        run->totals[TOTAL_FAST]++;
    }
    world->pack =
        (struct pack_options){.mode = run_draw(run, 2) == 0 ? PACK_MODE_AUTO : PACK_MODE_ALWAYS,
                              .delay_s = 1,
                              .bytes_min = 1};
    world->configure = configure;
    world_init(world, layout->hosts);
    log_info("layout: hosts=%u drives=%u meta_hosts=%u out_s=%u", layout->hosts, layout->drives,
             layout->meta_hosts, run->out_s);
    run_start(run, all);
    wait_until(world, is_united, world);
    pass_time(world, 5 * SECOND_NS);
    run->totals[TOTAL_ROLES] += layout->meta_hosts > 0;
}

static struct client_view *judge(struct run *run)
{
    struct client_view *view = client_view_take(run);
    oracle_check_recovered(run, view);
    oracle_check_reported(run, view);
    return view;
}

/* A member of a pack can be readable from one shard, although the pack as a whole is lost. */
static bool is_intact(const struct run *run, const struct client_view *view)
{
    for (unsigned i = 0; i < view->count; i++) {
        const struct seen_version *seen = &view->versions[i];
        bool was_replaced = run->history.changes[seen->change].item->last != seen->change;
        if (seen->status != 200 ||
            (!seen->is_rescued && (was_replaced || evidence_is_beyond_parity(run, seen->change))))
            return false;
    }
    return true;
}

static void resume_writes(struct run *run, const struct client_view *view)
{
    for (unsigned i = 0; i < view->count; i++) {
        struct item *item = run->history.changes[view->versions[i].change].item;
        if (!view->versions[i].is_rescued && run_draw(run, 4) == 0 && !history_change(run, item))
            run_fail(run, "%s/%s cannot be changed after the recovery", item->bucket->name,
                     item->key);
    }
}

static void count_outcome(struct run *run, const struct client_view *view)
{
    for (unsigned i = 0; i < view->count; i++) {
        const struct seen_version *seen = &view->versions[i];
        run->totals[seen->is_rescued      ? TOTAL_RESCUED
                    : seen->status == 200 ? TOTAL_VERIFIED
                                          : TOTAL_REPORTED]++;
        run->totals[TOTAL_BEYOND_PARITY] +=
            seen->status != 200 && evidence_is_beyond_parity(run, seen->change);
    }
    for (unsigned i = 0; i < run->history.item_count; i++) {
        unsigned last = run->history.items[i].last;
        run->totals[TOTAL_ROLLED_BACK] +=
            run->history.changes[last].bytes > 0 && client_view_find(view, last, false) == NULL;
    }
}

/* An impatient operator tries to accept while hosts are still away. Returns the last view. */
static struct client_view *accept_and_judge(struct run *run)
{
    struct client_view *before = judge(run);
    AUTO_VALUE(shard_list) shards = shard_list_read(run, UINT32_MAX);
    if ((run->absent | run->late) != 0) {
        bool is_accepted = run_draw(run, 2) == 0 && operator_accept(run);
        if (is_accepted)
            operator_collect(run);
        operator_reunite(run);
        if (!is_accepted) {
            mem_free(before);
            before = judge(run);
        }
    }
    bool must_accept = is_intact(run, before);
    resume_writes(run, before);
    if (!operator_accept(run) && must_accept)
        run_fail(run, "accept is refused, although all hosts run and every version is intact");
    operator_collect(run);
    struct client_view *after = client_view_take(run);
    oracle_check_accepted(run, before, &shards, after);
    oracle_check_recovered(run, after);
    oracle_check_reported(run, after);
    count_outcome(run, after);
    mem_free(before);
    return after;
}

struct outcome {
    struct run *run;
    const struct client_view *view;
};

static void verify(void *context)
{
    const struct outcome *outcome = context;
    struct client_view *view = client_view_take(outcome->run);
    oracle_check_recovered(outcome->run, view);
    oracle_check_restarted(outcome->run, outcome->view, view);
    mem_free(view);
}

static enum err inspect_tiers(struct io *io, struct host *host, void *state)
{
    *(enum tiers_state *)state = tiers_inspect(io, host->node, NULL);
    return OK;
}

static void await_tiers(struct run *run)
{
    enum { ROUNDS_MAX = 600 };
    enum tiers_state state = TIERS_MOVING;
    for (unsigned round = 0; state == TIERS_MOVING; round++) {
        if (round == ROUNDS_MAX)
            run_fail(run, "blocks stay outside their tier, and the status does not say why");
        pass_time(&run->world, SECOND_NS);
        CHECK(&run->world, on(run_ready_host(run), inspect_tiers, &state) == OK);
    }
}

static void end(struct run *run, const struct client_view *view)
{
    if (run->fast_profile.data_shards > 0)
        await_tiers(run);
    run->world.encrypts = run->world.takes_census = true;
    for (unsigned i = 0; i < view->count; i++)
        run->world.has_lost_data |= view->versions[i].status != 200;
    world_end(&run->world, verify, &(struct outcome){run, view});
}

/* From a sequence of their own, so that a seed without any keeps its scenario. */
static void draw_complications(struct run *run)
{
    run->random = ~(run->world.seed << 20);
    run->complications.two_blocks = run_draw(run, 4) == 0;
    run->complications.full_survivor = run_draw(run, 4) == 0;
    run->complications.second_disaster = run_draw(run, 4) == 0;
    run->complications.bad_sector = run_draw(run, 4) == 0;
}

/* Before the first recovery is accepted. It destroys replicas, but no hosts. */
static void strike_again(struct run *run)
{
    mem_free(judge(run));
    if ((run->absent | run->late) != 0)
        operator_reunite(run);
    struct damage damage = damage_draw(run);
    damage.hits_root = true;
    damage.spares_no_root &= run->history.has_backup;
    damage.host_quarters = 0;
    run->emptied = run->lagging = 0;
    CHECK(&run->world, run->late == 0); /* so that only destroyed shards count */
    for (unsigned change = 1; change <= run->history.last; change++)
        run->evidence.was_destroyed[change] = evidence_is_beyond_parity(run, change);
    evidence_reset(&run->evidence);
    damage_strike(run, &damage);
    operator_recover(run);
    run->totals[TOTAL_SECOND]++;
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    struct run *run = mem_new(struct run);
    if (options.is_verbose)
        setenv("SIM_VERBOSE", "1", 1);
    run->world.seed = options.seed;
    run->world.story = "sim_disaster";
    if (!options.is_plain)
        draw_complications(run);
    run->random = options.seed << 20;
    run->totals = totals;
    run->history.has_text_bodies = body_run_is_small(options.seed);
    create_cluster(run, options.is_fast);
    struct damage damage = damage_draw(run);
    activity_run(run, (struct activity_needs){damage.hits_ranges, damage.spares_no_root});
    CHECK(&run->world, on(run_ready_host(run), find_register, &run->has_register) == OK);
    totals[TOTAL_REGISTER] += run->has_register;
    damage_strike(run, &damage);
    if (!damage.hits_root && (run->emptied | run->absent | run->late) == 0)
        damage_prolong(run);
    operator_recover(run);
    if (run->complications.second_disaster)
        strike_again(run);
    struct client_view *view = accept_and_judge(run);
    end(run, view);
    mem_free(view);
    world_deinit(&run->world);
    evidence_deinit(&run->evidence);
    mem_free(run);
}

int main(int argc, char **argv)
{
    static const char *const names[TOTAL_COUNT] = {
#define X(name, text) text,
        TOTAL_LIST(X)
#undef X
    };
    struct seeds_program program = {.name = "sim_disaster",
                                    .has_plain = true,
                                    .has_fast = true,
                                    .total_names = names,
                                    .total_count = TOTAL_COUNT,
                                    .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
