/* Whether a member still runs when another process, the claimant, wants its node id or seat (I431).
 *
 * The incumbent is probed at its address and at its last endpoint, because the claimant may have
 * taken its name. A claimant opens many connections at once, so they share one inquiry. */
#pragma once
#include "probe.h"

/* An inquiry lasts for this many probes at most. */
enum { INQUIRY_ROUNDS_MAX = 3 };

struct inquiry {
    uint64_t incumbent_life, claimant_life;
    uint64_t expires_ns; /* UINT64_MAX: in progress */
    bool is_running;
    bool has_found_claimant; /* in the incumbent's place */
};

/* Begin an inquiry, unless there is a recent one. Does not wait. */
void incumbent_inquire(struct io *io, struct cluster *cluster, const struct member *incumbent,
                       uint64_t claimant_life);
/* The same, and wait for the result; `incumbent` is not used after a wait.
 * OK: it cannot be reached. ERR_EXISTS: it runs. ERR_BUSY, ERR_CANCELED: unknown. */
enum err incumbent_await(struct io *io, struct cluster *cluster, const struct member *incumbent,
                         uint64_t claimant_life);
/* The recent inquiry that has failed to reach it, or NULL. Does not wait. */
const struct inquiry *incumbent_find_absence(struct io *io, struct cluster *cluster,
                                             const struct member *incumbent,
                                             uint64_t claimant_life);
/* Whether this host has an ordinary connection to the member. Does not wait. */
bool incumbent_is_connected(struct io *io, const struct cluster *cluster,
                            const struct member *incumbent);
