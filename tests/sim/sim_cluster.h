/* What the clients of a simulated cluster share. */
#pragma once
#include "cluster/host_list.h"
#include "kv/memory.h"
#include "promise.h"
#include "runtime/sync.h"
#include "sim_request.h"

enum {
    HOSTS_MAX = 10, /* of one seed, including those that are removed */
    DRIVES_MAX = PROMISE_DRIVES_MAX,
    SCENARIOS_MAX = 16,
    REACTORS = 2,
    CLIENTS = 4,
    KEYS_PER_CLIENT = 5,
    KEYS = CLIENTS * KEYS_PER_CLIENT,
    UNKNOWN_MAX = 64,
    FAULTS = 6,
    OUT_SECONDS = 40, /* a drive that is away so long is rebuilt */
};

enum fault {
    FAULT_CUT_OFF,
    FAULT_CUT_ONE_WAY,
    FAULT_PAUSE,
    FAULT_STOP,
    FAULT_KILL,
    FAULT_POWER,
    FAULT_DRIVE,
    FAULT_SECTOR,
    FAULT_SWAP,
    FAULT_EMPTY,
    FAULT_COUNT,
};

/* `seed` 0: no object. */
struct content {
    uint64_t seed;
    uint32_t bytes;
    bool is_named; /* by WRITE_HEADER, so it may have any body; otherwise it has a distinct one */
};

struct key {
    char target[64];
    struct content content;
    struct content unknown[UNKNOWN_MAX]; /* that it may have, or come to have */
    uint32_t unknown_count;
};

struct host {
    struct world *world;
    unsigned number;
    char name[16];
    uint64_t paused_until_ns;     /* its metrics stand still until then */
    unsigned drive_count, zone;   /* from its next start on; zone 0: none */
    struct redundancy redundancy; /* likewise */
    uint32_t roles;               /* likewise; 0: all */
    uint32_t fast_drives;         /* a bit per drive */
    struct sim_machine *machine;
    struct kv_memory_world *stores;
    struct metrics *metrics;
    struct node *node; /* while it serves */
    struct fiber_group requests[REACTORS];
    bool running, stopping, hurt;
    bool has_bad_data; /* a sector of a segment was spoiled */
    bool has_left;     /* it has exited because it was removed */
    bool is_alone;     /* from its next start on, it runs without --cluster */
};

struct operation;
struct snapshot_driver;
struct split_driver;

struct world {
    struct sim *sim;
    struct sim_machine *outside; /* clients; never cut */
    struct host_list list;
    struct host hosts[HOSTS_MAX];
    unsigned host_count;
    struct key keys[KEYS];
    uint64_t seed, next_seed;
    uint64_t log_segment_bytes; /* 0: as sim_node_options has it */
    uint64_t disk_bytes;        /* of small drives, which fill up; 0: large ones */
    bool is_timed;              /* the oracle bounds the duration of requests */
    uint64_t day_ms;            /* of lifecycle rules; 0: a day */
    uint64_t acknowledged, unknown, refused, verified, packed, renames, appends, directory_renames;
    uint64_t faults[FAULT_COUNT];
    uint64_t scenarios[SCENARIOS_MAX], claims_checked; /* sim_scenarios.h */
    const char *scenario;                              /* that runs; NULL: none */
    unsigned clients_running;
    bool is_idle;          /* clients pause, see client_await_work */
    bool versions;         /* buckets keep them, see sim_versions.h */
    bool encrypts;         /* sim_encryption.h */
    bool packs;            /* sim_packing.h */
    uint64_t *team_counts; /* sim_teams.h; NULL: no teams */
    bool has_outage;
    uint64_t outages;                  /* after which a voter needed a copy */
    bool has_tiers;                    /* sim_cluster_tiers.h */
    bool races;                        /* sim_renames.h */
    char raced_key[32];                /* between the keys of its present round; or empty */
    struct split_driver *splits;       /* sim_splits.h; NULL: none runs */
    struct snapshot_driver *snapshots; /* sim_snapshots.h; likewise */
    bool bucket_made, read_slowly, clients_end, verbose;
    /* Changes the options of a host at each start. May be NULL. */
    void (*configure)(void *context, const struct host *host, struct node_options *options);
    void *context;
    /* Examines each response before the client does. May be NULL. */
    void (*inspect)(struct operation *operation, const struct memory_exchange *memory);
};

struct operation {
    struct host *host;
    struct request request;
    const struct content *expected; /* of an answer to GET: the content that it has is looked for */
    uint32_t expected_count;
    uint32_t found;         /* which; expected_count: none */
    struct bytes *out_body; /* NULL, or it receives the body of a 200 */
    uint32_t label;         /* with `out_body`: the number in x-amz-meta-label, or 0 */
    uint64_t send_delay_ns;
    uint64_t timeout_ns; /* after which the gateway gives up; 0: 20 seconds */
    unsigned status;
    void *context;       /* for world.inspect */
    bool is_uninspected; /* world.inspect is for another client */
};

/* Ask `operation->host`; status 0: no answer. */
void operation_run(struct io *io, struct operation *operation);
/* Repeat a PUT through any host until it succeeds, or its bucket exists. */
void request_insist(struct io *io, struct world *world, const struct request *request);
/* Between two requests of a client: wait while the drives are left idle before a crash. */
void client_await_work(struct io *io, const struct world *world);
struct host *some_host(struct world *world);
uint64_t draw(struct world *world, uint64_t bound);
_Noreturn void die(const struct world *world, const char *what, const char *of);

/* The directories of a host's drives. */
extern const char *const sim_directories[DRIVES_MAX];

/* One more machine, which is in the host list of every later start. It has no drives yet. */
struct host *world_add_host(struct world *world);
/* Fill small drives (sim_filling.h), and run the common ending (sim_ending.h). `members` has a bit
 * for each host that is meant to run; `verify` is as in struct ending. */
void world_finish(struct world *world, uint32_t members, void (*verify)(void *context),
                  void *context);
/* Start its process. */
void host_start(struct host *host);
/* End its process at once, or cut its power. */
void host_end(struct host *host, bool with_power);
/* Cut its power and replace its drives with empty ones. */
void host_empty(struct host *host);
/* The host's node, or NULL while it does not serve. From a fiber on the host's machine. A host that
 * stops clears `host->node` at once, but keeps the result alive until host_release_node. */
struct node *host_acquire_node(struct io *io, struct host *host);
/* On the same reactor, and only if the node was not NULL. */
void host_release_node(struct io *io, struct host *host);
/* It is ready, writes with the usual redundancy, and reports nothing to repair. */
bool host_is_whole(const struct host *host);
/* A gauge without labels. */
int64_t gauge_of(const struct host *host, const char *name);
/* shale_redundancy_state of "data" or "metadata". */
enum { STATE_OK = 1 };
int64_t redundancy_state_of(const struct host *host, const char *subject);

/* Note the status of a request that would give the key this content. True: acknowledged. */
bool key_note_outcome(struct world *world, struct key *key, unsigned status,
                      struct content content);
/* PUT, or DELETE for an empty content, and note the outcome in the key. True: acknowledged. */
bool key_write(struct io *io, struct host *host, struct key *key, struct content content);
/* GET, and end the process if the key cannot have that content. False: the request failed. */
bool key_read(struct io *io, struct host *host, struct key *key);
