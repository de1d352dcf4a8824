/* An operator makes up to one more mistake with drives than the parity tolerates, and undoes them
 * in any order. Servers crash between the steps, and clients write and delete. The oracle is asked
 * after each step. Rule 3: in the end all objects, the profile and the health are back.
 *
 * [SIM_VERBOSE=1] sim_drive_operator [--seeds N] [--base SEED] */
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "oracle.h"
#include "sim_seeds.h"
#include "storaged/topology.h"

enum { MISTAKES_MAX = 4, FIRST_OBJECTS = 8, START_S = 12, HEAL_S = 180 };

enum total { MISTAKES, CRASHES, REFUSALS, CHECKS, BEYOND_PARITY, UNREADABLE, REATTACHED, TOTALS };
static const char *const total_names[TOTALS] = {
    "mistakes", "crashes", "refusals", "checks", "beyond_parity", "unreadable", "reattached"};

enum kind { PULL, SWAP, HIDE_MOUNT, ROLL_BACK, LOSE_SUPERBLOCK, KINDS };
static const char *const kind_names[KINDS] = {"pull", "swap", "hide-mount", "roll-back",
                                              "lose-superblock"};

struct mistake {
    enum kind kind;
    struct chassis *chassis;
    unsigned bay;
    unsigned original, substitute; /* disks */
    bool is_made;
};

struct run {
    struct site site;
    struct redundancy profile;
    struct mistake mistakes[MISTAKES_MAX];
    unsigned mistake_count, made_count;
    uint64_t *totals;
};

static unsigned draw(struct run *run, unsigned bound)
{
    return (unsigned)sim_draw(run->site.world.sim, bound);
}

/* --- servers --- */

static void configure(struct host *host, struct node_options *options)
{
    struct site *site = CONTAINER_OF(host->world, struct site, world);
    struct chassis *chassis = &site->chassis[host - host->world->hosts];
    options->kv = &chassis->stores;
    options->directory_count = chassis->bay_count;
    options->accepts_loss = chassis->accepts_loss;
    options->log_segment_bytes = 256 << 10;
    options->storage_segment_bytes = 1 << 20;
}

static void stop(struct run *run, struct host *host)
{
    if (is_ready(host) && draw(run, 2) == 0) {
        host->stopping = true;
        wait_until(host->world, has_ended, host);
    } else {
        run->totals[CRASHES]++;
        cut_power(host);
    }
}

static bool has_started_or_ended(void *host)
{
    return is_ready(host) || has_ended(host);
}

/* False: the start was refused. A host without a quorum may keep waiting. */
static bool try_start(struct host *host)
{
    struct sim *sim = host->world->sim;
    start(host);
    (void)sim_run(sim, has_started_or_ended, host, sim_now_ns(sim) + START_S * SECOND_NS);
    return host->running;
}

static unsigned count_absent(const struct run *run)
{
    unsigned count = 0;
    for (unsigned i = 0; i < run->mistake_count; i++) {
        const struct mistake *mistake = &run->mistakes[i];
        count += mistake->is_made && mistake->kind != ROLL_BACK && mistake->kind != LOSE_SUPERBLOCK;
    }
    return count;
}

static void boot(struct run *run, struct chassis *chassis)
{
    struct host *host = chassis->host;
    if (draw(run, 4) == 0) {
        start(host);
        pass_time(host->world, draw(run, 150) * IO_NS_PER_MS);
        stop(run, host);
    }
    uint64_t before = chassis_hash(chassis);
    if (try_start(host))
        return;
    run->totals[REFUSALS]++;
    CHECK(host->world, count_absent(run) > run->profile.parity_shards);
    CHECK(host->world, chassis_hash(chassis) == before);
    chassis->accepts_loss = true;
    (void)try_start(host); /* the metadata may need a recovery */
    chassis->accepts_loss = false;
}

static void restart_all(struct run *run)
{
    for (uint32_t i = 0; i < run->site.world.host_count; i++) {
        stop(run, run->site.chassis[i].host);
        boot(run, &run->site.chassis[i]);
    }
}

/* --- mistakes --- */

static bool leaves_a_temporary_drive(const struct mistake *mistake)
{
    return mistake->kind == SWAP || mistake->kind == HIDE_MOUNT;
}

static bool is_taken(const struct run *run, const struct mistake *mistake)
{
    for (const struct mistake *other = run->mistakes; other < mistake; other++) {
        if (other->chassis == mistake->chassis && other->bay == mistake->bay)
            return true;
    }
    return false;
}

/* The first bay of each host is spared: a host without any of its drives is another host. */
static void plan(struct run *run, struct mistake *mistake)
{
    const struct world *world = &run->site.world;
    do {
        *mistake = (struct mistake){.kind = draw(run, KINDS)};
        mistake->chassis = &run->site.chassis[draw(run, world->host_count)];
        mistake->bay = 1 + draw(run, world->drive_count - 1);
    } while (is_taken(run, mistake));
    mistake->original = mistake->chassis->disks[mistake->bay];
    if (leaves_a_temporary_drive(mistake))
        mistake->substitute = chassis_new_disk(mistake->chassis);
    else if (mistake->kind == ROLL_BACK)
        mistake->substitute = chassis_copy(mistake->chassis, mistake->bay);
    else if (mistake->kind == LOSE_SUPERBLOCK)
        mistake->substitute = mistake->original;
}

/* Make the mistake, or undo it. */
static void toggle(struct run *run, struct mistake *mistake)
{
    struct chassis *chassis = mistake->chassis;
    struct host *host = chassis->host;
    mistake->is_made = !mistake->is_made;
    run->made_count = mistake->is_made ? run->made_count + 1 : run->made_count - 1;
    run->totals[MISTAKES] += mistake->is_made;
    bool is_hot = is_ready(host) && mistake->kind != HIDE_MOUNT && draw(run, 2) == 0;
    log_info("operator: %s %s host=%s directory=%s hot=%d", mistake->is_made ? "make" : "undo",
             kind_names[mistake->kind], host->name, drives[mistake->bay], is_hot);
    if (!is_hot)
        stop(run, host);
    (void)chassis_pull(chassis, mistake->bay); /* the mistake knows both disks */
    if (is_hot)
        pass_time(host->world, 3 * SECOND_NS);
    if (mistake->kind == LOSE_SUPERBLOCK)
        chassis_set_superblock(chassis, mistake->original, !mistake->is_made);
    chassis_insert(chassis, mistake->bay,
                   mistake->is_made ? mistake->substitute : mistake->original);
    if (is_hot && mistake->is_made && mistake->kind != LOSE_SUPERBLOCK && draw(run, 3) > 0)
        return;
    if (is_hot) {
        pass_time(host->world, draw(run, 2000) * IO_NS_PER_MS);
        stop(run, host);
    }
    boot(run, chassis);
}

static void step(struct run *run, struct mistake *mistake)
{
    struct site *site = &run->site;
    toggle(run, mistake);
    if (draw(run, 3) == 0)
        return; /* the next step comes before any repair */
    pass_time(&site->world, (draw(run, 12) == 0 ? 75 : 3) * SECOND_NS);
    (void)oracle_check_status(site); /* either status can be right */
    if (!oracle_has_quorum(site))
        return;
    run->totals[CHECKS]++;
    run->totals[BEYOND_PARITY] += run->made_count > run->profile.parity_shards;
    run->totals[UNREADABLE] += oracle_check_reads(site);
    oracle_put(site);
    if (draw(run, 2) == 0)
        oracle_delete(site);
}

static bool heals(struct run *run)
{
    if (run->site.world.host_count > 1) /* until the others have noticed a restart */
        pass_time(&run->site.world, 3 * SECOND_NS);
    for (unsigned seconds = 0; seconds < HEAL_S; seconds += 2) {
        if (oracle_check_status(&run->site))
            return true;
        pass_time(&run->site.world, 2 * SECOND_NS);
    }
    return false;
}

/* No other drive has seen a later start of the original, so this looks like a crash. */
static void restore_a_live_copy(struct run *run)
{
    struct chassis *chassis = &run->site.chassis[0];
    unsigned bay = draw(run, chassis->bay_count);
    unsigned copy = chassis_copy(chassis, bay);
    log_info("operator: restore a live copy directory=%s", drives[bay]);
    oracle_put(&run->site);
    oracle_put(&run->site);
    pass_time(&run->site.world, SECOND_NS / 2);
    cut_power(chassis->host);
    (void)chassis_pull(chassis, bay); /* overwritten */
    chassis_insert(chassis, bay, copy);
    boot(run, chassis);
    CHECK(&run->site.world, heals(run));
}

static void exchange_paths(struct run *run, struct chassis *chassis)
{
    unsigned bay = 1 + draw(run, chassis->bay_count - 1);
    log_info("operator: exchange paths directory=%s", drives[bay]);
    stop(run, chassis->host);
    unsigned first = chassis_pull(chassis, 0);
    chassis_insert(chassis, 0, chassis_pull(chassis, bay));
    chassis_insert(chassis, bay, first);
    boot(run, chassis);
}

/* The temporary drives count as failed. Too many of them have to return, at other paths. */
static void reattach_temporary_drives(struct run *run)
{
    log_info("operator: reattach the temporary drives");
    run->totals[REATTACHED]++;
    for (unsigned i = 0; i < run->mistake_count; i++) {
        struct mistake *mistake = &run->mistakes[i];
        if (leaves_a_temporary_drive(mistake))
            chassis_insert(mistake->chassis, mistake->chassis->bay_count++, mistake->substitute);
    }
    restart_all(run);
}

/* --- a seed --- */

static struct redundancy profile_of(const struct run *run)
{
    return storage_policy(node_storage(run->site.world.hosts[0].node)).profile;
}

static void begin(struct run *run, uint64_t seed)
{
    static const uint32_t shapes[][2] = {{1, 6}, {1, 8}, {1, 6}, {3, 2}, {1, 7}};
    const uint32_t *shape = shapes[seed % (sizeof shapes / sizeof shapes[0])];
    struct world *world = &run->site.world;
    *world = (struct world){.seed = seed,
                            .story = "sim_drive_operator",
                            .host_count = shape[0],
                            .drive_count = shape[1],
                            .configure = configure};
    world_init(world, world->host_count + 1);
    for (uint32_t i = 0; i < world->host_count; i++) {
        chassis_init(&run->site.chassis[i], &world->hosts[i]);
        world->hosts[i].may_fail = true;
        start(&world->hosts[i]);
    }
    wait_until(world, is_united, world);
    CHECK(world, put(&world->hosts[0], "/bucket", 0, 0));
    pass_time(world, 5 * SECOND_NS);
    for (unsigned i = 0; i < FIRST_OBJECTS; i++)
        oracle_put(&run->site);
    CHECK(world, heals(run));
    run->profile = profile_of(run);
}

static void make_and_undo(struct run *run)
{
    for (unsigned i = 0; i < run->mistake_count; i++)
        step(run, &run->mistakes[i]);
    while (run->made_count > 0) {
        struct mistake *mistake = &run->mistakes[draw(run, run->mistake_count)];
        if (!mistake->is_made)
            continue;
        step(run, mistake);
        if (mistake->kind == HIDE_MOUNT && draw(run, 4) == 0)
            step(run, mistake); /* exposes the temporary drive again */
    }
}

static void verify(void *site)
{
    CHECK(&((struct site *)site)->world, oracle_check_reads(site) == 0);
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    struct run *run = mem_new(struct run);
    struct site *site = &run->site;
    run->totals = totals;
    begin(run, options.seed);
    if (draw(run, 4) == 0)
        restore_a_live_copy(run);
    run->mistake_count = run->profile.parity_shards + (draw(run, 4) > 0 ? 1u : 0u);
    unsigned temporary_count = 0;
    bool has_copies = false;
    for (unsigned i = 0; i < run->mistake_count; i++) {
        plan(run, &run->mistakes[i]);
        temporary_count += leaves_a_temporary_drive(&run->mistakes[i]);
        has_copies |= run->mistakes[i].kind == ROLL_BACK;
    }
    oracle_put(site);
    oracle_delete(site);
    if (has_copies)
        restart_all(run); /* from now on they are known to be outdated */
    make_and_undo(run);
    if (draw(run, 4) == 0)
        exchange_paths(run, run->mistakes[0].chassis);
    if (temporary_count > run->profile.parity_shards)
        reattach_temporary_drives(run);
    CHECK(&site->world, heals(run));
    wait_until(&site->world, is_united, &site->world);
    CHECK(&site->world, profile_of(run).data_shards >= run->profile.data_shards);
    CHECK(&site->world, profile_of(run).parity_shards >= run->profile.parity_shards);
    world_end(&site->world, verify, site);
    world_deinit(&site->world);
    mem_free(run);
}

int main(int argc, char **argv)
{
    static const struct seeds_program program = {.name = "sim_drive_operator",
                                                 .total_names = total_names,
                                                 .total_count = TOTALS,
                                                 .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
