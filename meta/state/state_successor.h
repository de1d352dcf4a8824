/* Turning a copy of a store into that of a recovered key range (I121).
 *
 * The copy may be of any group that had the keys, or empty. This happens before the new group has
 * a log or a second replica, so it needs no commands. */
#pragma once
#include "meta/key_range.h"
#include "state.h"

struct successor_trim {
    struct key_range range; /* with the new id */
    /* Buckets that the root has deleted. The copy may still have their objects. */
    uint64_t *closed_buckets;
    uint32_t closed_count;
    enum { TRIM_BOUNDS, TRIM_BUCKETS, TRIM_CLEANUP, TRIM_COUNT, TRIM_DONE } stage;
};

/* Apply a command from the log of the source, which may have been acknowledged. If a Split has
 * given away the keys of `wanted`, its cleanup has no effect, so the copy keeps their rows.
 * ERR_MOVED: a Split has divided `wanted` at the state's new end; the copy is of no further use. */
enum err state_successor_replay(struct lane *lane, struct state *state,
                                const struct key_range *wanted, uint64_t term, struct slice entry);
/* One bounded step, after the replay and until the stage is TRIM_DONE. */
enum err state_successor_trim(struct lane *lane, struct state *state, struct successor_trim *trim);
