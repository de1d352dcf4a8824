/* The oracle for I471, which readers.h runs beside its own. Guests gain and lose access to one
 * bucket, each in its own way, while secrets are written there and deleted. At neither site may a
 * guest read a secret unless the primary has had both the secret and the grant at the same time.
 *
 * The model is only what the test has told the primary. A review by the operator can rightly grant
 * more, so it voids the verdicts on the secrets so far. */
#pragma once
#include "sim_site.h"

enum { SECRETS_MAX = 128 };

/* Sets of guests have one bit for each. Starts zeroed. */
struct secrets {
    struct sim_site *site; /* the primary that has exactly the grants below, or NULL */
    unsigned guest_count;
    uint32_t granted;
    struct secret {
        bool is_live;
        uint32_t forbidden;
    } of[SECRETS_MAX];
    unsigned count;
    uint64_t random; /* its own, so that the other draws of a seed do not depend on it */
};

/* Create the bucket and the guests, with or without those who are in the accounts of teams. */
void secrets_begin(struct io *io, struct sim_site *primary, struct secrets *secrets,
                   bool with_teams);
/* Take so many random steps: grants, withdrawals, writes and deletions. The first at another
 * primary, or after a review, sets every grant anew. */
void secrets_change(struct io *io, struct sim_site *primary, struct secrets *secrets,
                    unsigned steps);
/* Before the operator accepts access that the status has listed. */
void secrets_note_review(struct secrets *secrets);

/* Fail if a guest can read a secret that is forbidden to it. */
void secrets_check(struct io *io, struct sim_site *site, const struct secrets *secrets);
/* Of a settled pair: fail unless exactly the guests with a grant can list the bucket. */
void secrets_expect_grants(struct io *io, struct sim_site *site, const struct secrets *secrets);
