/* An operator makes up to one more mistake with drives than the parity tolerates, and undoes them
 * in any order. Servers crash between the steps, and clients write and delete. The oracle is asked
 * after each step. Rule 3: in the end all objects, the profile and the health are back.
 *
 * On some seeds, a running server with two or four drives loses half of them instead. Rule 4: a
 * single server that has run since it last had a quorum keeps serving reads, as in rule 1.
 *
 * [SIM_VERBOSE=1] sim_drive_operator [--seeds N] [--base SEED] */
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "oracle.h"
#include "sim_admin_call.h"
#include "sim_seeds.h"
#include "sim_story_ranges.h"
#include "storaged/topology.h"

#include <stdlib.h>

enum { MISTAKES_MAX = 4, FIRST_OBJECTS = 8, START_S = 12, HEAL_S = 180 };

enum total {
    MISTAKES,
    CRASHES,
    REFUSALS,
    CHECKS,
    BEYOND_PARITY,
    UNREADABLE,
    REATTACHED,
    OUTAGES,
    TOTALS
};
static const char *const total_names[TOTALS] = {"mistakes",   "crashes",       "refusals",
                                                "checks",     "beyond_parity", "unreadable",
                                                "reattached", "without_quorum"};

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
    bool has_seen_quorum; /* the running process of a single server */
    uint64_t *totals;
};

static unsigned draw(struct run *run, unsigned bound)
{
    return (unsigned)sim_draw(run->site.world.sim, bound);
}

/* --- servers --- */

static bool is_small(const struct world *world)
{
    return world->host_count == 1 && world->drive_count <= 4;
}

static void configure(struct host *host, struct node_options *options)
{
    struct site *site = CONTAINER_OF(host->world, struct site, world);
    struct chassis *chassis = &site->chassis[host - host->world->hosts];
    if (!is_small(host->world)) /* its disks keep their bays, and a split needs the plain paths */
        options->kv = &chassis->stores;
    options->directory_count = chassis->bay_count;
    options->accepts_loss = chassis->accepts_loss;
    memset(&chassis->commits, 0, sizeof chassis->commits);
    options->commits = &chassis->commits;
    options->log_segment_bytes = 256 << 10;
    options->storage_segment_bytes = 1 << 20;
}

static void stop(struct run *run, struct host *host)
{
    run->has_seen_quorum = false;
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
    if (!oracle_has_quorum(site)) {
        run->totals[OUTAGES] += run->has_seen_quorum;
        if (run->has_seen_quorum)
            run->totals[UNREADABLE] += oracle_check_reads(site);
        return;
    }
    run->has_seen_quorum = site->world.host_count == 1;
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

/* --- half of the drives fail --- */

static enum err request_resume(struct io *io, struct host *host, void *unused)
{
    (void)unused;
    AUTO_VALUE(admin_response)
    status = admin_call(io, host->node, host->metrics, "GET", "/cluster");
    char *text = json_dumps(status.body, 0);
    CHECK(host->world, text != NULL && strstr(text, "shale admin recovery resume") != NULL);
    free(text);
    AUTO_VALUE(admin_response)
    response = admin_call(io, host->node, host->metrics, "POST", "/recovery/resume");
    return response.status == 200 ? OK : ERR_BUSY;
}

/* With the one command that the status names. */
static void resume_writes(struct run *run)
{
    struct site *site = &run->site;
    log_info("operator: resume writes");
    CHECK(&site->world, on(site->chassis[0].host, request_resume, NULL) == OK);
    for (unsigned seconds = 0; seconds == 0 || !oracle_has_quorum(site); seconds++) {
        CHECK(&site->world, seconds < PATIENCE_S);
        pass_time(&site->world, SECOND_NS);
    }
    CHECK(&site->world, oracle_check_reads(site) == 0);
}

/* They return, or are replaced before or after the writes have resumed. */
static void lose_half_of_the_drives(struct run *run)
{
    struct site *site = &run->site;
    struct chassis *chassis = &site->chassis[0];
    unsigned pulled[BAYS_MAX] = {NO_DISK};
    for (unsigned count = 0; count < chassis->bay_count / 2;) {
        unsigned bay = draw(run, chassis->bay_count);
        if (pulled[bay] != NO_DISK)
            continue;
        log_info("operator: pull directory=%s", drives[bay]);
        pulled[bay] = chassis_pull(chassis, bay);
        count++;
        pass_time(&site->world, draw(run, 2) * draw(run, 3000) * IO_NS_PER_MS);
        (draw(run, 3) == 0 ? oracle_delete : oracle_put)(site);
    }
    pass_time(&site->world, (draw(run, 8) == 0 ? 75 : 3) * SECOND_NS);
    bool is_stuck = !oracle_has_quorum(site), come_back = draw(run, 3) == 0;
    run->totals[OUTAGES] += is_stuck;
    CHECK(&site->world, oracle_check_reads(site) == 0);
    if (is_stuck && !come_back && draw(run, 2) == 0) {
        resume_writes(run);
        is_stuck = false;
        oracle_put(site);
    }
    log_info("operator: mount drives originals=%d", come_back);
    for (unsigned bay = 0; bay < chassis->bay_count; bay++) {
        if (pulled[bay] != NO_DISK)
            chassis_insert(chassis, bay, come_back ? pulled[bay] : chassis_new_disk(chassis));
    }
    pass_time(&site->world, 3 * SECOND_NS);
    CHECK(&site->world, oracle_check_reads(site) == 0);
    if (is_stuck && !come_back)
        resume_writes(run);
    CHECK(&site->world, heals(run));
}

/* --- a seed --- */

static struct redundancy profile_of(const struct run *run)
{
    return storage_policy(node_storage(run->site.world.hosts[0].node)).profile;
}

static void begin(struct run *run, uint64_t seed)
{
    static const uint32_t shapes[][2] = {{1, 6}, {1, 8}, {1, 6}, {3, 2}, {1, 7}};
    static const uint32_t small_shapes[][2] = {{1, 2}, {1, 4}};
    const uint32_t *shape = seed % 6 == 5 ? small_shapes[seed / 6 % 2]
                                          : shapes[seed % (sizeof shapes / sizeof shapes[0])];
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
    run->has_seen_quorum = world->host_count == 1;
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

static void make_mistakes(struct run *run)
{
    struct site *site = &run->site;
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
}

static void suffer_failures(struct run *run)
{
    if (draw(run, 3) == 0) {
        split_at(run->site.chassis[0].host, "4");
        settle_ranges(run->site.chassis[0].host);
        CHECK(&run->site.world, heals(run));
    }
    for (unsigned rounds = 1 + draw(run, 2); rounds > 0; rounds--) {
        oracle_delete(&run->site);
        lose_half_of_the_drives(run);
        if (draw(run, 3) == 0) {
            restart_all(run);
            CHECK(&run->site.world, heals(run));
        }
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
    if (is_small(&site->world))
        suffer_failures(run);
    else
        make_mistakes(run);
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
