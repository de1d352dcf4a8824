/* The rows behind meta/witness.h. */
#pragma once
#include "change.h"
#include "meta/witness.h"
#include "state.h"

/* A recovery is about to raise the stamp counter. */
enum err witness_note_recovery(struct change *change);
/* The recovery hold keeps a block that has lost its last referrer. */
enum err witness_note_release(struct change *change, struct block_id id);
/* Drop a bounded number of those notes if the hold is off. *out_has_more: call it again. */
enum err witness_forget_releases(struct change *change, bool *out_has_more);

/* The stamps that this group's history has issued in the epoch of `stamp`. */
enum err state_witnessed_stamps(struct lane *lane, struct state *state, uint64_t stamp,
                                struct witnessed_stamps *out_stamps);
/* As meta_block_was_released. */
enum err state_witnessed_release(struct lane *lane, struct state *state, struct block_id id,
                                 bool *out_released);
