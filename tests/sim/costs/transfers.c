/* A download uses the shards of its own host, and does without them if they are bad. */
#include "cost.h"
#include "stories.h"

#include "base/mem.h"

enum { WARM_UP_ROUNDS = 10, ROUNDS = 5 };
enum { OBJECTS = 4, OBJECT_BYTES = 1 << 20, SEGMENTS = 8, FLIP_EVERY_BYTES = 60000 };

static void put_objects(struct world *world)
{
    send_requests(&world->hosts[0], (struct requests){"PUT", 0, OBJECTS, OBJECT_BYTES, 1});
    pass_time(world, SECOND_NS);
}

static struct cost cost_of_download(struct host *host)
{
    struct cost start = cost_so_far(host->world);
    send_requests(host, (struct requests){"GET", 0, OBJECTS, OBJECT_BYTES, 1});
    return cost_of_each(cost_since(host->world, start), (struct cost){0}, OBJECTS);
}

/* At 2+2 on four hosts, each host has one of the two shards that a read needs. */
void a_download_fetches_only_what_its_host_lacks(struct world *world)
{
    put_objects(world);
    for (uint32_t i = 0; i < world->host_count; i++) {
        /* Reads are hedged until the host knows how long the drives take. */
        for (unsigned j = 0; j < WARM_UP_ROUNDS; j++)
            (void)cost_of_download(&world->hosts[i]);
        double share = 0;
        for (unsigned j = 0; j < ROUNDS; j++)
            share += cost_of_download(&world->hosts[i]).bytes_sent / (double)OBJECT_BYTES /
                     (double)ROUNDS;
        CHECK(world, share > 0.5 && share < 0.6);
    }
}

void a_download_does_not_wait_for_a_slow_local_shard(struct world *world)
{
    put_objects(world);
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct host *host = &world->hosts[i];
        sim_set_fault(host->machine,
                      &(struct sim_fault){.prefix = "/d1/segments", .latency_ns = 5 * SECOND_NS});
        CHECK(world, cost_of_download(host).seconds < 1);
        sim_clear_faults(host->machine);
        pass_time(world, 10 * SECOND_NS);
    }
}

/* Consecutive seeds take the hosts in turn, so both data and parity shards are damaged. */
void a_download_replaces_a_corrupt_local_shard(struct world *world)
{
    struct host *host = &world->hosts[world->seed % world->host_count];
    put_objects(world);
    for (unsigned segment = 1; segment <= SEGMENTS; segment++) {
        AUTO_STRING path = mem_format("/d1/segments/%016x.seg", segment);
        uint64_t at = FLIP_EVERY_BYTES;
        while (at < (uint64_t)OBJECTS * OBJECT_BYTES &&
               sim_flip_bit(host->machine, path, 8 * at) == OK)
            at += FLIP_EVERY_BYTES;
    }
    CHECK(world, cost_of_download(host).bytes_sent > 0.9 * (double)OBJECT_BYTES);
}
