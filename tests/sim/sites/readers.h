/* The users of sim_site_loss, and its oracle for I275. Each reader gets access to one bucket and
 * loses it at most once. It must never read a body that was written after that, at either site.
 * These functions also drive the guests of secrets.h, who gain access later. */
#pragma once
#include "secrets.h"

enum { READERS_MAX = 16 };

enum withdrawal {
    WITHDRAW_USER,
    WITHDRAW_KEY,
    WITHDRAW_POLICY,
    WITHDRAW_MEMBERSHIP,
    WITHDRAW_BUCKET_ALLOW,
    WITHDRAW_BY_BUCKET_DENY,
    WITHDRAWALS,
};

/* Sets of bodies have one bit for each. */
struct readers {
    struct reader {
        char name[20]; /* also its access key */
        enum withdrawal withdrawal;
        uint64_t withdrawn_ms; /* the true wall time, or 0 */
        uint32_t forbidden;
    } of[READERS_MAX];
    unsigned count, body_count;
    struct secrets secrets;
    uint64_t random; /* its own, so that the other draws of a seed do not depend on it */
};

/* Uniform in [0, bound). */
unsigned readers_choose(struct readers *readers, unsigned bound);
/* Create the bucket and the first readers. */
void readers_begin(struct io *io, struct sim_site *primary, struct readers *readers);
/* Add readers, withdraw access and write bodies. */
void readers_change(struct io *io, struct sim_site *primary, struct readers *readers);

/* What an operator does if the status says that the primary has missed changes. */
void readers_repeat_removals(struct io *io, struct sim_site *primary,
                             const struct readers *readers);
void readers_put_policy(struct io *io, struct sim_site *primary, const struct readers *readers);

/* Fail if a reader can read a forbidden body. */
void readers_check(struct io *io, struct sim_site *site, const struct readers *readers);
/* One bit for each reader that can read the first body. */
uint32_t readers_survey(struct io *io, struct sim_site *site, const struct readers *readers);
