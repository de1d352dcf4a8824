/* Turns the primary's progress into a time of the standby's own clock (I274). Pure functions.
 *
 * The standby notes when each round began, and what the primary's clock showed just afterwards. A
 * round is complete once nothing that is dated earlier is pending. The primary's times are only
 * compared with each other, so it does not matter whether they are right. */
#pragma once
#include <stdint.h>

enum { SITE_ROUNDS_MAX = 64 };

struct site_round {
    uint64_t begun_ns;   /* on the monotonic clock */
    uint64_t peer_ms;    /* 0: there is no round */
    uint64_t awaited_ms; /* later writes that it needs too, or 0 */
    uint32_t extensions;
};

/* The incomplete ones, oldest first. Starts zeroed. */
struct site_rounds {
    struct site_round of[SITE_ROUNDS_MAX];
    uint32_t count;
    uint64_t unsent_deleted, superseded_ms; /* the last count, and since when it holds */
};

/* Only a round during which no pending change was dated in the future. */
void site_rounds_add(struct site_rounds *rounds, struct site_round round);
/* A write that was replaced before it arrived no longer holds back the primary's time, but its data
 * may have moved to a later one. Rounds then wait for those too, as often as deletions do.
 * `peer_now_ms` is not before the count was read. */
void site_rounds_extend(struct site_rounds *rounds, uint64_t up_to_ms, uint64_t unsent_deleted,
                        uint64_t peer_now_ms);
/* Nothing is pending, so no round needs later writes. */
void site_rounds_release(struct site_rounds *rounds);
/* Remove the latest complete round with all earlier ones, and return it. */
struct site_round site_rounds_complete(struct site_rounds *rounds, uint64_t up_to_ms);
