/* Placement follows load (docs/internals/data-movement.md). Clients write through all hosts in
 * turn, and the shards are counted on the drives.
 *
 * sim_load [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "sim_story.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    BLOCK_BYTES = 17 << 10, /* just too large to be stored inline */
    WIDTH = 6,              /* every story writes 4+2 */
    PAUSE_MS = 150,
    DELAY_MS = 40,
    REACTION_S = 30,
    RECOVERY_S = 120,
    COUNTED_S = 30,
};

struct census {
    uint64_t blocks;
    uint64_t shards[HOSTS_MAX];
};

struct run {
    struct world *world;
    struct host *slow;
    uint64_t objects;
};

static enum err count_records(struct io *io, struct host *host, void *argument)
{
    uint64_t *records = argument;
    struct drive_status status[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, node_storage(host->node), status, STORAGE_DRIVES_MAX);
    *records = 0;
    for (uint32_t i = 0; i < count; i++)
        *records += status[i].record_count;
    return OK;
}

static struct census take_census(struct run *run)
{
    struct census census = {.blocks = run->objects};
    pass_time(run->world, 2 * SECOND_NS); /* the indexes catch up */
    for (uint32_t i = 0; i < run->world->host_count; i++)
        CHECK(run->world, on(&run->world->hosts[i], count_records, &census.shards[i]) == OK);
    return census;
}

/* Every request must succeed at the first attempt. */
static void write_for(struct run *run, unsigned seconds)
{
    struct world *world = run->world;
    uint64_t until_ns = sim_now_ns(world->sim) + seconds * SECOND_NS;
    while (sim_now_ns(world->sim) < until_ns) {
        struct host *host = &world->hosts[sim_draw(world->sim, world->host_count)];
        AUTO_STRING target = mem_format("/bucket/%" PRIu64, run->objects);
        CHECK(world, call_s3_once(host, "PUT", target, run->objects++, BLOCK_BYTES) == 200);
        pass_time(world, PAUSE_MS * IO_NS_PER_MS);
    }
}

/* Write for COUNTED_S, and return the slow host's shards in percent of an equal share. Whatever
 * the load, each block has all its shards, and no host more than the failures allow (I83). */
static uint64_t measure_share(struct run *run)
{
    struct world *world = run->world;
    struct census before = take_census(run);
    write_for(run, COUNTED_S);
    struct census after = take_census(run);
    uint64_t blocks = after.blocks - before.blocks;
    uint64_t total = 0;
    for (uint32_t i = 0; i < world->host_count; i++) {
        uint64_t shards = after.shards[i] - before.shards[i];
        CHECK(world, shards <= blocks * (world->host_count >= 5 ? 1 : 2));
        total += shards;
    }
    CHECK(world, total == blocks * WIDTH);
    size_t slow = (size_t)(run->slow - world->hosts);
    uint64_t percent = 100 * (after.shards[slow] - before.shards[slow]) * world->host_count / total;
    printf("%s, seed %" PRIu64 ": %" PRIu64 " %% of the fair share of %" PRIu64 " blocks\n",
           world->story, world->seed, percent, blocks);
    return percent;
}

static void check_reported(const struct run *run, bool is_saturated)
{
    for (uint32_t i = 0; i < run->world->host_count; i++) {
        const struct host *host = &run->world->hosts[i];
        CHECK(run->world, gauge_of(host, "shale_hosts_saturated") == is_saturated);
        CHECK(run->world,
              (gauge_of(host, "shale_host_saturation") > 0) == (is_saturated && host == run->slow));
    }
}

static void delay_disks(struct host *host, uint64_t ms)
{
    sim_clear_faults(host->machine);
    sim_set_fault(host->machine,
                  &(struct sim_fault){.prefix = "", .sync_latency_ns = ms * IO_NS_PER_MS});
}

static void delay_network(struct host *host, uint64_t ms)
{
    sim_set_link(NULL, host->machine, &(struct sim_link){.latency_ns = ms * IO_NS_PER_MS});
}

static struct run begin(struct world *world)
{
    struct run run = {.world = world,
                      .slow = &world->hosts[sim_draw(world->sim, world->host_count)]};
    write_for(&run, 15);
    check_reported(&run, false);
    return run;
}

static void check_loses_and_regains(struct run *run, void (*delay)(struct host *host, uint64_t ms))
{
    struct world *world = run->world;
    delay(run->slow, DELAY_MS);
    write_for(run, REACTION_S);
    CHECK(world, measure_share(run) < 33);
    check_reported(run, true);

    delay(run->slow, 0);
    for (unsigned s = 0; s < RECOVERY_S && gauge_of(run->slow, "shale_hosts_saturated") > 0; s++)
        write_for(run, 1);
    write_for(run, 10);
    check_reported(run, false);
    uint64_t percent = measure_share(run);
    CHECK(world, percent >= 75 && percent <= 125);
}

static void slow_disks(struct world *world)
{
    struct run run = begin(world);
    check_loses_and_regains(&run, delay_disks);
}

static void slow_network(struct world *world)
{
    struct run run = begin(world);
    check_loses_and_regains(&run, delay_network);
}

/* Without the slow host, each of the others takes as many shards as it may lose. */
static void four_hosts(struct world *world)
{
    slow_disks(world);
}

/* 4+2 needs all six hosts. 3+2 would avoid the slow one, and would have to be re-encoded. */
static void needed_host(struct world *world)
{
    struct run run = begin(world);
    delay_disks(run.slow, DELAY_MS);
    write_for(&run, REACTION_S);
    check_reported(&run, true);
    CHECK(world, measure_share(&run) == 100);
}

static void stays_avoided_under_a_new_leader(struct world *world)
{
    struct run run = begin(world);
    struct host *leader = NULL;
    for (uint32_t i = 0; i < world->host_count; i++) {
        if (gauge_of(&world->hosts[i], "shale_meta_leader") > 0)
            leader = &world->hosts[i];
    }
    CHECK(world, leader != NULL);
    run.slow = leader == &world->hosts[0] ? &world->hosts[1] : &world->hosts[0];
    delay_disks(run.slow, DELAY_MS);
    write_for(&run, REACTION_S);
    isolate(leader, true);
    pass_time(world, 6 * SECOND_NS);
    isolate(leader, false);
    pass_time(world, 6 * SECOND_NS);
    CHECK(world, gauge_of(leader, "shale_meta_leader") == 0);
    check_reported(&run, true);
    for (unsigned i = 0; i < 3; i++)
        CHECK(world, measure_share(&run) < 33);
}

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        STORY(slow_disks, 7, 1),
        STORY(slow_network, 7, 2),
        STORY(four_hosts, 4, 2),
        STORY(needed_host, 6, 1),
        STORY(stays_avoided_under_a_new_leader, 7, 1),
    };
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
