/* One seed of sim_sites: its plan, its two sites and its counts.
 *
 * The operator, the clients and the oracle are fibers on a machine of their own, which never fails.
 * Every `io` in this program belongs to that machine unless a function says otherwise. */
#pragma once
#include "history.h"
#include "network.h"
#include "pair.h"
#include "renames.h"
#include "sim_seeds.h"
#include "sim_site.h"
#include "sim_teams.h"

#define TOTAL_LIST(X)                                                                              \
    X(TWO_WAY, "two-way")                                                                          \
    X(PAIRS, "pairs")                                                                              \
    X(WITH_DELETIONS, "with deletions")                                                            \
    X(ACKNOWLEDGED, "changes acknowledged")                                                        \
    X(UNKNOWN, "changes without an outcome")                                                       \
    X(REFUSED, "changes refused")                                                                  \
    X(MULTIPART, "multipart uploads")                                                              \
    X(DELETIONS, "permanent deletions")                                                            \
    X(RENAMES, "renames")                                                                          \
    X(APPENDS, "appends")                                                                          \
    X(RENAME_SNAPSHOTS, "snapshots beside them")                                                   \
    X(RIVALS, "files written at both sites")                                                       \
    X(FILES_COMPARED, "files compared")                                                            \
    X(TIMED, "requests timed while the target hung")                                               \
    X(BEFORE_TIME, "changes found before the reported time")                                       \
    X(COMPLETED, "COMPLETED versions found")                                                       \
    X(COMPARED, "versions compared")                                                               \
    X(LOST_RESPONSES, "responses lost")                                                            \
    X(CUT_BODIES, "bodies cut")                                                                    \
    X(DUPLICATES, "late duplicates")                                                               \
    X(OUTAGES, "outages between the sites")                                                        \
    X(CRASHES, "host crashes")                                                                     \
    X(ISOLATIONS, "hosts isolated or paused")                                                      \
    X(CLOCKS, "wrong clocks")                                                                      \
    X(SPLITS, "splits")                                                                            \
    X(PACKED, "versions packed")                                                                   \
    X(RECOVERIES, "forced recoveries")                                                             \
    X(ROLLBACKS, "disks rolled back")                                                              \
    X(UNREADABLE, "unreadable objects")                                                            \
    X(SNAPSHOTS, "snapshots")                                                                      \
    X(WITHDRAWALS, "withdrawals of access")                                                        \
    X(DENIED, "reads denied after them")                                                           \
    X(LATE_GRANTS, "reads denied despite a later grant")                                           \
    X(REVIEWS, "reviews of access")                                                                \
    X(FULL, "full disks")                                                                          \
    X(STATES, "states judged")                                                                     \
    X(POINTS, "of them recovery points")                                                           \
    X(DUMPS, "large objects")                                                                      \
    X(BESIDE, "small writes that arrived beside them")                                             \
    X(SWITCHES, "planned switches")                                                                \
    X(PROMOTIONS, "forced promotions")                                                             \
    X(CANCELLED, "of them cancelled")                                                              \
    X(TOO_LATE, "of them too late to cancel")                                                      \
    X(UNLINKS, "links removed with the peer dead")                                                 \
    TEAM_COUNT_LIST(X)

enum total {
#define X(name, text) TOTAL_##name,
    TOTAL_LIST(X)
#undef X
        TOTAL_COUNT
};

extern const char *const TOTAL_NAMES[TOTAL_COUNT];

struct plan {
    bool is_two_way, has_deletions;
    bool is_pair;         /* of a primary and a standby, which implies those two */
    bool waits_to_switch; /* until the pair has settled */
    bool has_object_lock; /* otherwise the bucket begins with null versions */
    bool encrypts, packs, has_two_parts, recovers, has_snapshots;
    unsigned recovered_site;
};

struct run {
    uint64_t seed, random;
    uint64_t *totals;
    struct plan plan;
    struct sim *sim;
    struct sim_machine *outside;
    struct sim_site sites[SITES];
    struct network network;
    struct version_history history;
    struct renames renames;
    struct pair pair;
    struct fiber_group workers; /* clients and samplers */
    bool is_stopping;           /* they end */
    bool is_timed;              /* only the network between the sites has a fault */
    /* Odd during a forced recovery, and until the other site must have heard of it (limit d of
     * tests/models/replication.h). */
    unsigned recovery_phase;
    bool has_ended;
};

/* Run one seed. `choose_plan` also describes the sites, and `script` sets `has_ended`. */
void run_play(struct seed_options options, uint64_t *totals, void (*choose_plan)(struct run *run),
              fiber_fn *script);
/* Uniform in [0, bound), for the plan and the faults. The simulator's own draws do not affect it,
 * so a seed keeps its scenario when the product changes. */
unsigned run_choose(struct run *run, unsigned bound);
/* The same for everything else. */
unsigned run_draw(struct run *run, unsigned bound);
/* The time of the simulation, which no wrong clock affects. Never 0. */
uint64_t run_now_ms(const struct run *run);
void run_sleep(struct io *io, uint64_t ms);
/* Start a fiber in `workers`. */
void run_start_worker(struct io *io, struct run *run, fiber_fn *worker, void *argument);
/* End the process with a message and the seed. */
_Noreturn void run_fail(const struct run *run, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Whether the site has a link to the other. */
static inline bool site_sends(const struct sim_site *site)
{
    return site->number == 0 || site->run->plan.is_two_way;
}

static inline struct sim_site *site_peer(const struct sim_site *site)
{
    return &site->run->sites[1 - site->number];
}
