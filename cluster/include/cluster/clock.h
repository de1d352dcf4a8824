/* Cluster time. Each host polls the system clocks of the others and anchors io_wall_ms to the time
 * that a majority agrees with (cluster/clock_agreement.h), so that modification times, retention,
 * expiration and signatures do not depend on any single clock.
 *
 * A poll skips the hosts whose status reports (cluster/connections.h) confirm this host's time. In
 * a large cluster, a host that is no monitor polls only when its time differs from its monitors'.
 * While the reachable clocks disagree, a host keeps the last agreed time running on its monotonic
 * clock; a host that has just started borrows that from another one. Functions are called on the
 * home reactor unless they say otherwise. */
#pragma once
#include "cluster/connections.h"

struct cluster_clock;

/* With less than a majority of all hosts, time is accepted only where the metadata has a quorum:
 * a host that is cut off must not settle on a wrong time and bring it back when it reconnects. */
enum clock_quorum {
    CLOCK_QUORUM_NONE,
    CLOCK_QUORUM_REMOTE, /* with voters on other hosts */
    CLOCK_QUORUM_LOCAL,  /* this host alone holds it */
};
typedef enum clock_quorum clock_quorum_fn(void *context);

/* Respond to other hosts from now on. */
struct cluster_clock *cluster_clock_new(struct io *io, struct rpc *rpc,
                                        struct connections *connections, struct metrics *metrics);

/* Start polling. `quorum` is called until cluster_clock_stop. */
enum err cluster_clock_start(struct io *io, struct cluster_clock *clock, clock_quorum_fn *quorum,
                             void *context);

/* The same for a process that is no member: only the members' clocks count. CLOCK_QUORUM_LOCAL
 * then means that one member holds the quorum alone. */
enum err cluster_clock_follow(struct io *io, struct cluster_clock *clock, clock_quorum_fn *quorum,
                              void *context);

/* Wait until this host has a time, or a new poll has ended without one. ERR_CANCELED. */
enum err cluster_clock_settle(struct io *io, struct cluster_clock *clock);

/* Stop polling and return io_wall_ms to the system clock. Accepts NULL. */
void cluster_clock_stop(struct io *io, struct cluster_clock *clock);

/* After the RPC handlers have ended and the connections are freed. Accepts NULL. */
void cluster_clock_free(struct cluster_clock *clock);

/* False: io_wall_ms must not be relied on. From any thread. */
bool cluster_clock_is_set(const struct cluster_clock *clock);

/* False also while this host runs on its own clock because all others are offline. Nothing may be
 * deleted on the grounds of such a time. From any thread. */
bool cluster_clock_is_confirmed(const struct cluster_clock *clock);

/* At the last poll, some clock was more than CLOCK_SKEW_MS_MAX off. From any thread. */
bool cluster_clock_sees_outlier(const struct cluster_clock *clock);

/* How far this host's system clock was ahead of cluster time at the last poll. From any thread. */
int64_t cluster_clock_offset_ms(const struct cluster_clock *clock);
