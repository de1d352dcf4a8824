/* The cost of a request depends on neither the number of objects nor that of key ranges. */
#include "cost.h"
#include "stories.h"

#include <stdio.h>

enum { SAMPLE = 256, BLOCK_BYTES = 20000, KINDS = 4 };

static const struct requests kinds[KINDS] = {{.method = "PUT", .bytes = SMALL},
                                             {.method = "GET", .bytes = SMALL},
                                             {.method = "PUT", .bytes = BLOCK_BYTES},
                                             {.method = "GET", .bytes = BLOCK_BYTES}};

/* Each host sends a share, so that it does not matter which ones lead. */
static struct cost cost_of_request(struct world *world, struct requests kind, uint32_t first,
                                   struct cost idle)
{
    struct cost start = cost_so_far(world);
    for (uint32_t i = 0; i < world->host_count; i++) {
        kind.first = first + i * SAMPLE;
        kind.count = SAMPLE;
        send_requests(&world->hosts[i], kind);
    }
    return cost_of_each(cost_since(world, start), idle, (uint64_t)world->host_count * SAMPLE);
}

static void measure(struct world *world, uint32_t first, struct cost out[KINDS])
{
    /* Hosts learn the ranges with their first requests. */
    (void)cost_of_request(world, kinds[0], first, (struct cost){0});
    pass_time(world, 10 * SECOND_NS);
    struct cost idle = cost_of_idle_minute(world, 10);
    for (uint32_t i = 0; i < KINDS; i++)
        out[i] = cost_of_request(world, kinds[i], first + (1 + i / 2) * world->host_count * SAMPLE,
                                 idle);
}

static void compare(const struct world *world, const struct cost small[KINDS],
                    const struct cost large[KINDS])
{
    for (uint32_t i = 0; i < KINDS; i++) {
        char what[32];
        snprintf(what, sizeof what, "%s of %u bytes", kinds[i].method, kinds[i].bytes);
        expect_cost_within(world, what, small[i], large[i], 1.5);
    }
}

void requests_cost_the_same_with_more_objects(struct world *world)
{
    struct cost small[KINDS];
    struct cost large[KINDS];
    uint32_t count = 3 * world->host_count * SAMPLE;
    measure(world, 0, small);
    send_requests(&world->hosts[0], (struct requests){"PUT", count, 8 * count, SMALL, 64});
    measure(world, 9 * count, large);
    compare(world, small, large);
}

void requests_cost_the_same_with_more_ranges(struct world *world)
{
    struct cost small[KINDS];
    struct cost large[KINDS];
    measure(world, 0, small);
    split_evenly(&world->hosts[0], 256);
    measure(world, 3 * world->host_count * SAMPLE, large);
    compare(world, small, large);
}
