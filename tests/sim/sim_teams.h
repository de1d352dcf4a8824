/* Two teams with equal names for their users and roles, and the widest policies. They compete for
 * the names of buckets and race for their budgets, while the operator raises their totals, revokes
 * their credentials, and removes their accounts and creates them again.
 *
 * A team writes only the key that is its account's number, and the oracles compare with the stored
 * owners and quotas. So they need no model of which requests took effect:
 *
 *   I740  No credential lists, reads or writes a bucket that has another number.
 *   I741  The quotas of a team's buckets add up to at most its total.
 *   I144  Revoked credentials are refused once the caches have expired. */
#pragma once
#include "sim_request.h"

typedef void teams_fn(struct io *io, struct node *node, struct metrics *metrics, void *argument);

/* A cluster, as its simulation reaches it. */
struct teams_place {
    struct sim *sim;
    uint64_t seed;
    void *context;
    /* Run `fn` on reactor 0 of some host, with a deadline, unless that host does not serve. */
    void (*call)(struct io *io, void *context, teams_fn *fn, void *argument);
};

#define TEAM_COUNT_LIST(X)                                                                         \
    X(ACCOUNTS, "accounts")                                                                        \
    X(ROLES, "roles assumed")                                                                      \
    X(CLAIMS, "budget claims granted")                                                             \
    X(OVER_BUDGET, "refused")                                                                      \
    X(OWN, "requests in own buckets")                                                              \
    X(FOREIGN, "denied in others")                                                                 \
    X(REVOKED, "denied after a revocation")

enum team_count {
#define X(name, text) TEAM_COUNT_##name,
    TEAM_COUNT_LIST(X)
#undef X
        TEAM_COUNTS
};

/* Adds to `counts`, which has TEAM_COUNTS elements. */
struct teams *teams_new(uint64_t seed, uint64_t *counts);
/* Accepts NULL. */
void teams_free(struct teams *teams);

/* One round of changes where writes are accepted. Any request may fail. */
void teams_change(struct io *io, struct teams *teams, const struct teams_place *place);
/* Between rounds, and also where the changes have arrived only in part. */
void teams_check_isolation(struct io *io, struct teams *teams, const struct teams_place *place);
/* Between rounds, where all revocations have arrived: those, and the totals. */
void teams_check_limits(struct io *io, struct teams *teams, const struct teams_place *place);
/* Changes may have been lost, and deleted buckets may have returned. */
void teams_note_return(struct teams *teams);
/* The teams' records, and the owners and quotas of their buckets, as text for mem_free. NULL: they
 * could not be read. */
char *teams_describe(struct io *io, const struct teams_place *place);
