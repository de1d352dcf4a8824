/* Real groups on one simulated machine, for tests that are written as stories. Hosts are numbered
 * from 1, and an offline host is one whose messages are lost. */
#pragma once
#include "kv/memory.h"
#include "meta/client.h"
#include "meta/group.h"
#include "runtime/sim.h"
#include "runtime/sync.h"

enum { HOSTS_MAX = 41, HOST_DRIVES_MAX = 3, REPLACE_S = 5, PATIENCE_S = 30 };

struct host {
    struct world *world;
    uint64_t id;
    struct {
        char path[16], directory[24];
        bool is_absent;
    } drives[HOST_DRIVES_MAX];
    uint32_t drive_count;
    bool replicaless, is_gateway, offline, full;
    bool is_alone;          /* it starts without peers */
    bool is_deaf;           /* Raft messages to it are lost */
    bool is_deaf_to_root;   /* only those of the root group are */
    bool is_deaf_to_ranges; /* only those of the other groups are */
    bool is_mute;           /* Raft messages from it are lost */
    uint32_t copy_ms;       /* that it takes to receive a batch of the state */
    uint8_t zone;
    struct metrics *metrics;
    struct meta_group *attached, *group; /* during the start too; once it serves */
    struct meta_client *client;
    struct fiber_group serving;
    uint64_t heartbeats_sent, heartbeats_taken;
};

struct world {
    struct sim *sim;
    struct sim_machine *machine;
    struct kv_memory_world *stores;
    struct host hosts[1 + HOSTS_MAX];
    uint32_t count;
    uint32_t replicas_peak;
    uint32_t buckets;
    uint64_t bucket_id;
    uint32_t acknowledged;
    bool loses_ranges;         /* all messages of the groups other than the root are lost */
    uint64_t range_heartbeats; /* requests that carry them */
    uint64_t cut_at_event;     /* 0: no power cut is planned */
    struct fiber_group starting;
    void (*story)(struct io *io, struct world *world);
    uint64_t seed;
    bool ended;
};

/* The loop variable is `host`. */
#define EACH_HOST(world)                                                                           \
    for (struct host *host = &(world)->hosts[1]; host <= &(world)->hosts[(world)->count]; host++)

/* Checks inside fibers end the process: cmocka's jump does not cross stacks. */
#define CHECK(world, condition) check(world, condition, #condition, __LINE__)
void check(const struct world *world, bool holds, const char *text, int line);

/* --- hosts --- */

/* The members other than `context`, which is a host. */
uint32_t list_hosts(void *context, uint64_t out_hosts[META_HOSTS_MAX]);
/* After a change of `full` or `is_absent`. */
void announce_drives(struct io *io, struct host *host);
/* In the background, as part of `starting`. */
void start(struct io *io, struct host *host);
void stop(struct io *io, struct host *host);
/* Start all hosts at this feature level. */
void found(struct io *io, struct world *world, uint32_t level);

/* --- running a story --- */

/* Once for each seed. All hosts are stopped afterwards. */
void run_story(void (*story)(struct io *io, struct world *world), uint32_t hosts);
/* The same, with this many seeds by default. */
void run_story_seeds(void (*story)(struct io *io, struct world *world), uint32_t hosts,
                     uint64_t seed_count);
/* All hosts lose power after so many events, which cancels the story. `sequel` then begins with all
 * hosts stopped. */
void cut_power_after(struct world *world, uint64_t events,
                     void (*sequel)(struct io *io, struct world *world));

#define STORY(name, hosts)                                                                         \
    static void name##_story(struct io *io, struct world *world);                                  \
    static void name(void **state)                                                                 \
    {                                                                                              \
        (void)state;                                                                               \
        run_story(name##_story, hosts);                                                            \
    }                                                                                              \
    static void name##_story(struct io *io, struct world *world)
