/* See site_rounds.h. */
#include "site_rounds.h"

#include "gateway/pending_writes.h"
#include "meta/unsent_count.h"

#include <string.h>

static void remove_rounds(struct site_rounds *rounds, uint32_t first, uint32_t count)
{
    rounds->count -= count;
    memmove(&rounds->of[first], &rounds->of[first + count],
            (rounds->count - first) * sizeof rounds->of[0]);
}

static uint64_t gap_around_ns(const struct site_rounds *rounds, uint32_t index)
{
    return rounds->of[index + 1].begun_ns - rounds->of[index - 1].begun_ns;
}

/* The remaining rounds spread evenly over a backlog of any length. */
void site_rounds_add(struct site_rounds *rounds, struct site_round round)
{
    if (rounds->count == SITE_ROUNDS_MAX) {
        uint32_t densest = 1;
        for (uint32_t i = 2; i + 1 < rounds->count; i++)
            densest = gap_around_ns(rounds, i) < gap_around_ns(rounds, densest) ? i : densest;
        remove_rounds(rounds, densest, 1);
    }
    rounds->of[rounds->count++] = round;
}

void site_rounds_extend(struct site_rounds *rounds, uint64_t up_to_ms, uint64_t unsent_deleted,
                        uint64_t peer_now_ms)
{
    if (unsent_deleted != rounds->unsent_deleted || rounds->superseded_ms > peer_now_ms)
        rounds->superseded_ms = peer_now_ms;
    bool has_overdue = unsent_has_overdue(rounds->unsent_deleted, unsent_deleted);
    for (uint32_t i = 0; has_overdue && i < rounds->count; i++)
        rounds->of[i].extensions = 0;
    rounds->unsent_deleted = unsent_deleted;
    for (uint32_t i = 0; i < rounds->count && rounds->superseded_ms > up_to_ms; i++) {
        struct site_round *round = &rounds->of[i];
        if (round->peer_ms <= up_to_ms && round->awaited_ms <= up_to_ms &&
            ++round->extensions < BARRIER_ROUNDS_MAX)
            round->awaited_ms = rounds->superseded_ms;
    }
}

void site_rounds_release(struct site_rounds *rounds)
{
    rounds->superseded_ms = 0;
    for (uint32_t i = 0; i < rounds->count; i++)
        rounds->of[i].awaited_ms = 0;
}

struct site_round site_rounds_complete(struct site_rounds *rounds, uint64_t up_to_ms)
{
    for (uint32_t i = rounds->count; i-- > 0;) {
        struct site_round round = rounds->of[i];
        if (round.peer_ms <= up_to_ms && round.awaited_ms <= up_to_ms) {
            remove_rounds(rounds, 0, i + 1);
            return round;
        }
    }
    return (struct site_round){0};
}
