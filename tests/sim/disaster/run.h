/* One seed of sim_disaster: its cluster, its random choices and its counts.
 *
 * Functions without an `io` run outside any fiber, and may advance the simulator. */
#pragma once
#include "evidence.h"
#include "history.h"
#include "sim_admin_call.h"
#include "sim_story.h"

#define BACKUPS "/backups"
#define PASSPHRASE "correct horse battery staple"
enum { RUN_HOSTS_MAX = 8 };

#define TOTAL_LIST(X)                                                                              \
    X(ROLES, "with separate roles")                                                                \
    X(FAST, "with fast drives")                                                                    \
    X(REGISTER, "with a register")                                                                 \
    X(PUTS, "puts")                                                                                \
    X(OVERWRITES, "overwrites")                                                                    \
    X(MULTIPART, "multipart uploads")                                                              \
    X(TWO_BLOCKS, "objects of two blocks")                                                         \
    X(ENCRYPTED, "encrypted puts")                                                                 \
    X(DELETES, "deletes")                                                                          \
    X(UNANSWERED, "changes without an outcome")                                                    \
    X(BUCKETS, "buckets")                                                                          \
    X(MOVED, "KiB moved")                                                                          \
    X(REENCODED, "KiB re-encoded")                                                                 \
    X(PACKED, "versions packed")                                                                   \
    X(REPACKED, "versions repacked behind a replica")                                              \
    X(TRANSITIONS, "versions in another class")                                                    \
    X(SPLITS, "splits")                                                                            \
    X(REWRAPPED, "data keys rewrapped")                                                            \
    X(BACKUPS, "backups")                                                                          \
    X(LAGGING, "lagging hosts")                                                                    \
    X(LONG_OUTAGES, "long outages")                                                                \
    X(SECTORS, "bad sectors")                                                                      \
    X(FAST_DRAINS, "drains of fast drives")                                                        \
    X(ROOT_DOWN, "roots without a majority")                                                       \
    X(ROOT_GONE, "roots without a replica")                                                        \
    X(RANGE_DOWN, "ranges without a majority")                                                     \
    X(RANGE_GONE, "ranges without a replica")                                                      \
    X(EMPTIED, "hosts replaced empty")                                                             \
    X(ABSENT, "hosts that stayed away")                                                            \
    X(LATE, "hosts that returned late")                                                            \
    X(FULL, "survivors with full drives")                                                          \
    X(SECOND, "second disasters")                                                                  \
    X(SUCCESSIVE, "replacements while a range was down")                                           \
    X(SERVED, "versions served while a range was down")                                            \
    X(INTERRUPTED, "recoveries interrupted")                                                       \
    X(META_RECOVER, "runs of meta recover")                                                        \
    X(META_RESTORE, "runs of meta restore")                                                        \
    X(VERIFIED, "versions read after a recovery")                                                  \
    X(ROLLED_BACK, "items rolled back")                                                            \
    X(BEYOND_PARITY, "versions lost beyond parity")                                                \
    X(REPORTED, "unreadable versions reported")                                                    \
    X(RESCUED, "objects in lost-and-found")                                                        \
    X(REFUSED, "accepts refused")                                                                  \
    X(ACCEPTED, "accepts")                                                                         \
    X(COLLECTED, "shards collected afterwards")

enum total {
#define X(name, text) TOTAL_##name,
    TOTAL_LIST(X)
#undef X
        TOTAL_COUNT
};

/* Sets of hosts are masks with a bit per host. */
struct run {
    struct world world;
    uint64_t random;
    uint64_t *totals;
    uint32_t meta_hosts, storage_hosts;
    uint32_t out_s;
    struct redundancy fast_profile; /* of FAST_CLASS, on one drive of each host; zeros: none */
    bool has_register, has_accepted;
    struct {
        bool two_blocks, full_survivor, second_disaster, bad_sector;
    } complications;
    struct readiness_report readiness[RUN_HOSTS_MAX];
    struct host *backup_host;       /* has the destination, outside its drives */
    uint32_t lagging;               /* went away before the disaster */
    uint32_t emptied, absent, late; /* by the disaster */
    uint64_t reencoded_ns;          /* when a re-encoding last wrote shards before it */
    uint64_t host_lost_ns;          /* when the last host was destroyed while a range was down */
    struct history history;
    struct evidence evidence;
};

static inline bool set_has(uint32_t hosts, unsigned host)
{
    return (hosts >> host & 1) != 0;
}

/* Uniform in [0, bound). The simulator's own draws do not affect it, so a seed keeps its scenario
 * when the product changes. */
unsigned run_draw(struct run *run, unsigned bound);
/* From a set that is not empty. */
unsigned run_draw_host(struct run *run, uint32_t hosts);
/* End the process with a message and the seed. */
_Noreturn void run_fail(const struct run *run, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The hosts whose server has been started. */
uint32_t run_started_hosts(const struct run *run);
/* Start those of the hosts that do not run. */
void run_start(struct run *run, uint32_t hosts);
/* Cut their power. */
void run_stop(struct run *run, uint32_t hosts);
/* Wait until all started hosts are ready, and return one. */
struct host *run_ready_host(struct run *run);
/* A machine that is not part of the cluster. */
struct host *run_workstation(struct run *run);
/* Ask a ready host. */
struct admin_response run_admin(struct run *run, const char *method, const char *target);
/* Whether a POST succeeds. */
bool run_admin_post(struct run *run, const char *target);
/* The sum of a counter over all hosts. */
uint64_t run_counter(const struct run *run, const char *name, const char *labels);
