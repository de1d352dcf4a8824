/* Scripted stories in the simulator: a few whole hosts, a client and an operator. Each story can
 * run under any seed, and begins with /bucket/small and /bucket/large (seeds 1 and 2).
 * Afterwards links, disks and clocks are repaired and the hosts are started, and the story has the
 * common ending (sim_ending.h). */
#pragma once
#include "runtime/sync.h"
#include "sim_request.h"

#define STORY_SECRET "a secret of at least thirty-two characters"
#define SECOND_NS IO_NS_PER_S
enum { HOSTS_MAX = 128, GATEWAYS_MAX = 2, SMALL = 100, LARGE = 100000, PATIENCE_S = 120 };

static const char *const drives[] = {"/d1", "/d2", "/d3", "/d4",  "/d5",  "/d6",
                                     "/d7", "/d8", "/d9", "/d10", "/d11", "/d12"};
static const char *const replicas[] = {"/d1/meta", "/d2/meta"};

struct host {
    struct world *world;
    char name[8];
    struct sim_machine *machine;
    struct kv_memory_world *stores;
    struct metrics *metrics;
    struct node *node; /* while it serves */
    bool is_gateway;
    bool running, stopping;
    bool is_gone;             /* removed or destroyed, so it has no part in the ending of a story */
    bool busy;                /* a task uses the node */
    bool may_fail;            /* to start; the server then ends */
    struct fiber_group tasks; /* outlast a power cut for a moment */
    unsigned restarts;
    const char *const *directories; /* of its latest start */
    uint32_t directory_count;
};

struct world {
    struct sim *sim;
    uint64_t seed;
    const char *story;
    uint32_t host_count, drive_count, machine_count;
    uint32_t reactor_count;       /* of each machine; 0: one */
    uint64_t disk_bytes;          /* likewise; 0: as in sim_options */
    struct pack_options pack;     /* of each later start */
    uint64_t day_ms;              /* likewise, of lifecycle rules; 0: a day */
    bool abandons_seal_key;       /* likewise */
    bool encrypts, has_lost_data; /* as in struct ending */
    bool takes_census;            /* likewise */
    bool varies_bodies;           /* in call_s3; otherwise they are dense (sim_body.h) */
    const char *lacks_ending;     /* why this story cannot have one; NULL: it can */
    struct host hosts[HOSTS_MAX];
    struct host gateways[GATEWAYS_MAX]; /* run only if the story starts them */
    /* Changes the options of a host at each start. May be NULL. */
    void (*configure)(struct host *host, struct node_options *options);
};

struct task {
    struct host *host;
    enum err (*run)(struct io *io, struct host *host, void *argument);
    void *argument;
    enum err err;
    bool done;
};

struct countdown {
    struct task *task;
    uint64_t until_event;
};

struct story {
    const char *name;
    void (*tell)(struct world *world);
    uint32_t hosts, drives;
    uint32_t hosts_max; /* to which it grows, if that is more than six */
    uint32_t reactors;
    void (*configure)(struct host *host, struct node_options *options); /* of the world */
    uint64_t disk_bytes;                                                /* likewise */
};
/* clang-format off */
#define GROWING_STORY(name, hosts, drives, hosts_max) \
    {#name, name, hosts, drives, hosts_max, 1, NULL, 0}
#define CONFIGURED_STORY(name, hosts, drives, reactors, configure) \
    {#name, name, hosts, drives, hosts, reactors, configure, 0}
#define SMALL_DISK_STORY(name, hosts, disk_bytes) \
    {#name, name, hosts, 1, hosts, 1, NULL, disk_bytes}
#define STORY(name, hosts, drives) GROWING_STORY(name, hosts, drives, hosts)
/* clang-format on */

/* The whole program: PROGRAM [FIRST_SEED [SEEDS [STORY]]]. */
int stories_main(int argc, char **argv, const struct story *stories, size_t story_count);
/* The same without the ending, for stories that only count what operations cost. */
int measurements_main(int argc, char **argv, const struct story *stories, size_t story_count);

/* For a program with a `main` of its own: create the simulator and the machines of a world that has
 * its seed and counts. No server runs yet. */
void world_init(struct world *world, uint32_t machine_count);
/* The same, then start the hosts and write what each story begins with. */
void world_begin(struct world *world, uint32_t machine_count);
/* The common ending (sim_ending.h), with the hosts and gateways whose servers are running. Repair
 * the faults and start all members first. `verify` is as in struct ending. */
void world_end(struct world *world, void (*verify)(void *context), void *context);
/* Stop the servers and release everything. */
void world_deinit(struct world *world);

#define CHECK(world, condition) check((world), (condition), #condition, __LINE__)
/* Abort with the story and the seed unless `holds`. */
void check(const struct world *world, bool holds, const char *text, int line);
/* Start the host's server, which restarts when it is superseded. */
void start(struct host *host);
/* Cut the power and turn the machine on again, without its server. */
void cut_power(struct host *host);
/* Run until `done`; fails after PATIENCE_S. */
void wait_until(struct world *world, bool (*done)(void *context), void *context);
/* Run for so long. */
void pass_time(struct world *world, uint64_t ns);
/* For wait_until, of a host. */
bool is_ready(void *context);
/* For wait_until, of a host: its server has stopped. */
bool has_ended(void *context);
/* The value of a gauge without labels. */
int64_t gauge_of(const struct host *host, const char *name);
/* For wait_until, of the world: all hosts serve the same incarnation. */
bool is_united(void *context);
/* Cut or restore all links of the host. */
void isolate(struct host *host, bool isolated);
/* Begin a task without waiting for it. */
void task_begin(struct task *task);
/* Run a function on the host's machine, and wait for its result. */
enum err on(struct host *host, enum err (*run)(struct io *, struct host *, void *), void *argument);
/* One request; its status, or 0 if a GET returns other bytes than `seed` and `bytes` give. */
unsigned call_s3_once(struct host *host, const char *method, const char *target, uint64_t seed,
                      uint32_t bytes);
/* The same with the retries of an SDK. */
unsigned call_s3(struct host *host, const char *method, const char *target, uint64_t seed,
                 uint32_t bytes);
/* Whether a PUT succeeds. */
bool put(struct host *host, const char *target, uint64_t seed, uint32_t bytes);
/* Whether a GET returns this content. */
bool has(struct host *host, const char *target, uint64_t seed, uint32_t bytes);
/* Whether a GET gives 404. */
bool lacks(struct host *host, const char *target);
/* For `on`: `shale meta recover --accept-loss`. */
enum err recover(struct io *io, struct host *host, void *argument);
/* For `on`: `shale meta reset-register`. */
enum err reset_register(struct io *io, struct host *host, void *argument);
/* For `on`: `shale meta set-aside`. */
enum err set_aside(struct io *io, struct host *host, void *argument);
/* For `on`: remove the first drive. */
enum err wipe(struct io *io, struct host *host, void *argument);
/* For `on`: meta_recovery_find. */
enum err find_record(struct io *io, struct host *host, void *record);
/* For `on`: meta_recovery_accept. */
enum err accept_loss(struct io *io, struct host *host, void *record);
/* For `on`: one pass of the collector. */
enum err collect(struct io *io, struct host *host, void *argument);
/* Shards that all hosts have reclaimed so far, after each had every chance to. */
uint64_t count_reclaimed(struct world *world);
/* Whether a drive has a directory meta.superseded-ID. */
bool has_superseded_replica(struct host *host);
/* For wait_until, of a countdown. */
bool has_run_out(void *context);
