/* The cost of a request depends on neither the number of objects nor that of key ranges.
 *
 * Periodic work reads and writes in bursts that dwarf a batch of requests, and idle.c and
 * collection.c measure it. These two counts are therefore medians of several batches. Heartbeats
 * are even, so messages are counted over all batches, less those of an idle cluster. */
#include "cost.h"
#include "stories.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    BATCHES = 28,
    BATCH = 8, /* requests through each host; few, so that most batches miss the bursts */
    SAMPLE = BATCHES * BATCH,
    BLOCK_BYTES = 20000,
    KINDS = 4,
    SETTLE_S = 12, /* for the Ticks that follow writes */
    QUIET_S = 40,  /* and for the other work that they cause in each range */
};

static const struct requests kinds[KINDS] = {{.method = "PUT", .bytes = SMALL},
                                             {.method = "PUT", .bytes = BLOCK_BYTES},
                                             {.method = "GET", .bytes = SMALL},
                                             {.method = "GET", .bytes = BLOCK_BYTES}};

static int compare_doubles(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static double median_at(const struct cost costs[BATCHES], size_t offset)
{
    double values[BATCHES];
    for (uint32_t i = 0; i < BATCHES; i++)
        memcpy(&values[i], (const char *)&costs[i] + offset, sizeof values[i]);
    qsort(values, BATCHES, sizeof values[0], compare_doubles);
    return values[BATCHES / 2];
}

/* Each host sends a share, so that it does not matter which ones lead. */
static struct cost cost_of_request(struct world *world, struct requests kind, uint32_t first,
                                   struct cost idle)
{
    struct cost costs[BATCHES];
    struct cost begun = cost_so_far(world);
    uint64_t count = (uint64_t)world->host_count * BATCH;
    kind.first = first;
    kind.count = BATCH;
    for (uint32_t batch = 0; batch < BATCHES; batch++) {
        struct cost start = cost_so_far(world);
        for (uint32_t i = 0; i < world->host_count; i++, kind.first += BATCH)
            send_requests(&world->hosts[i], kind);
        costs[batch] = cost_of_each(cost_since(world, start), (struct cost){0}, count);
    }
    struct cost each = cost_of_each(cost_since(world, begun), idle, BATCHES * count);
    each.reads = median_at(costs, offsetof(struct cost, reads));
    each.bytes_written = median_at(costs, offsetof(struct cost, bytes_written));
    return each;
}

static void measure(struct world *world, uint32_t first, struct cost out[KINDS])
{
    /* Hosts learn the ranges with their first requests. */
    (void)cost_of_request(world, kinds[0], first, (struct cost){0});
    (void)cost_of_idle_minute(world, SETTLE_S);
    struct cost idle = cost_of_idle_minute(world, 10);
    for (uint32_t i = 0; i < KINDS; i++) {
        if (i == KINDS / 2)
            (void)cost_of_idle_minute(world, QUIET_S);
        out[i] = cost_of_request(world, kinds[i], first + (1 + i % 2) * world->host_count * SAMPLE,
                                 idle);
    }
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

/* A PUT of a block may take `miss_reads` more in each replica. */
static void compare_ranges(struct world *world, uint32_t count, uint32_t miss_reads)
{
    enum { BLOCK_PUT = 1 };
    struct cost small[KINDS];
    struct cost large[KINDS];
    measure(world, 0, small);
    split_evenly(&world->hosts[0], count);
    measure(world, 3 * world->host_count * SAMPLE, large);
    large[BLOCK_PUT].reads -= miss_reads * world->host_count;
    compare(world, small, large);
}

void requests_cost_the_same_with_16_ranges(struct world *world)
{
    compare_ranges(world, 16, 0);
}

/* With many ranges, each PUT of a block misses the cache of unwritten runs (state_block.c). That
 * costs two reads in each replica, whatever the number of ranges. */
void requests_cost_the_same_with_256_ranges(struct world *world)
{
    compare_ranges(world, 256, 2);
}
