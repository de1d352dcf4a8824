/* What it costs to know the state of the cluster, and what an idle cluster does. */
#include "cost.h"
#include "meta/volumes.h"
#include "storaged/audit.h"
#include "stories.h"

#include <stdio.h>

enum { AUDITS = 200, BLOCK_BYTES = 20000, IDLE_S = 20 };
/* The estimates of the sizes of ranges and volumes read all rows up to a limit, which is below so
 * many objects of each kind in two ranges. */
enum { OBJECTS = 600 };
/* Of a volume, so that the shares of both ranges exceed that limit. */
enum { VOLUME_BLOCKS_MIN = 160 };
/* Every five seconds each host lists the drives and settings of all members (placement.c). */
enum { READS_PER_MEMBER_MINUTE = 12 * 4 };

static void write_objects(struct world *world, uint32_t first, uint32_t count)
{
    send_requests(&world->hosts[0], (struct requests){"PUT", first, count, BLOCK_BYTES, 16});
    send_requests(&world->hosts[0], (struct requests){"PUT", first + count, count, SMALL, 16});
}

/* --- the audit --- */

static enum err audit_often(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    for (unsigned i = 0; i < AUDITS; i++) {
        struct assessment data = audit_recent(io, node_storage(host->node));
        CHECK(host->world, assessment_state(&data) == REDUNDANCY_OK && !data.empty);
    }
    return OK;
}

static struct cost cost_of_audit(struct world *world, bool on_coordinator, struct cost idle)
{
    struct host *host = world->hosts;
    while (on_coordinator != (meta_group_leading_host(node_meta(host->node)) ==
                              storage_identity_of(node_storage(host->node))->node_id))
        CHECK(world, ++host < world->hosts + world->host_count);
    struct cost start = cost_so_far(world);
    CHECK(world, on(host, audit_often, NULL) == OK);
    return cost_of_each(cost_since(world, start), idle, AUDITS);
}

void only_the_coordinator_asks_the_ranges_for_the_audit(struct world *world)
{
    struct cost idle[2];
    struct cost others[2];
    write_objects(world, 0, 40);
    for (unsigned i = 0; i < 2; i++) {
        uint32_t ranges = i == 0 ? 1 : 16;
        split_evenly(&world->hosts[0], ranges);
        pass_time(world, 10 * SECOND_NS);
        idle[i] = cost_of_idle_minute(world, 10);
        others[i] = cost_of_audit(world, false, idle[i]);
        struct cost own = cost_of_audit(world, true, idle[i]);
        printf(
            "%u ranges: an idle minute has %.0f messages and %.0f reads, an audit %.0f and %.0f\n",
            ranges, idle[i].messages, idle[i].reads, own.messages, own.reads);
    }
    expect_cost_within(world, "taking the audit", others[0], others[1], 1.5);
    CHECK(world, others[1].messages < 3 && others[1].reads < 1);
}

/* --- an idle minute --- */

/* The scrub and the packer, which are not idle work, also write. */
static struct cost settled_idle_minute(struct world *world, unsigned settle_s)
{
    pass_time(world, settle_s * SECOND_NS);
    struct cost idle = cost_of_idle_minute(world, IDLE_S);
    idle.bytes_written = 0;
    return idle;
}

static enum err find_small_volume(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    AUTO(volume_page) page = NULL;
    TRY(meta_volume_list(io, node_meta_client(host->node), &page));
    for (uint32_t i = 0; i < page->count; i++) {
        struct volume_range range = volume_range(&page->volumes[i]);
        struct volume_size size;
        TRY(meta_volume_sizes(io, node_meta_client(host->node), &range, 1, &size));
        if (size.blocks > 0 && size.blocks < VOLUME_BLOCKS_MIN)
            return OK;
    }
    return ERR_NOT_FOUND;
}

/* A volume that has just been opened is below that limit again, so it is filled first. */
static struct cost idle_minute_after(struct world *world, uint32_t first, uint32_t count)
{
    enum { STEP_OBJECTS = 50, STEPS_MAX = 40 };
    write_objects(world, first, count);
    for (uint32_t i = 0; on(&world->hosts[0], find_small_volume, NULL) != ERR_NOT_FOUND; i++) {
        CHECK(world, i < STEPS_MAX);
        write_objects(world, first + 2 * (count + i * STEP_OBJECTS), STEP_OBJECTS);
    }
    return settled_idle_minute(world, 30);
}

void an_idle_minute_costs_the_same_with_more_objects(struct world *world)
{
    split_evenly(&world->hosts[0], 2);
    write_objects(world, 0, OBJECTS);
    struct cost small = settled_idle_minute(world, 30);
    struct cost large = idle_minute_after(world, 2 * OBJECTS, 9 * OBJECTS);
    struct cost larger = idle_minute_after(world, 30 * OBJECTS, OBJECTS / 2);
    expect_cost_within(world, "idle minute", small, large, 1.1);
    expect_cost_within(world, "idle minute", small, larger, 1.1);
}

static struct cost idle_minute_per_host(struct world *world)
{
    /* Connections that only the start has needed close within this time. */
    return cost_of_each(settled_idle_minute(world, 65), (struct cost){0}, world->host_count);
}

/* The first cluster is just large enough for three monitors to suffice. */
void an_idle_host_costs_the_same_with_more_hosts(struct world *world)
{
    struct cost small = idle_minute_per_host(world);
    struct world larger = {.seed = world->seed,
                           .story = world->story,
                           .host_count = 2 * world->host_count,
                           .drive_count = world->drive_count};
    world_begin(&larger, larger.host_count);
    struct cost large = idle_minute_per_host(&larger);
    large.reads -=
        (double)READS_PER_MEMBER_MINUTE * (double)(larger.host_count - world->host_count);
    expect_cost_within(world, "idle minute per host, without the lists", small, large, 1.1);
    world_deinit(&larger);
}
