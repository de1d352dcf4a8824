/* What the state tells the background tasks of its key range (meta/range_work.h). */
#pragma once
#include "change.h"
#include "state.h"

/* The entry may give the range's task of this kind something to do. Affects no verdict. */
static inline void range_work_note(struct change *change, enum range_work work)
{
    atomic_store(&change->open_buckets->work_indexes[work], change->index);
}
/* The last such entry since the state was opened, which may still be being applied; 0: none. From
 * any thread. */
uint64_t state_work_index(struct state *state, enum range_work work);

/* The first bucket from this id on that meta_range_buckets reports. ERR_NOT_FOUND. Needs a lane. */
enum err state_range_next_bucket(struct lane *lane, struct state *state, enum range_work work,
                                 uint64_t from, struct range_bucket *out_bucket);
