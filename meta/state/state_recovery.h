/* Forced recoveries in the state machine: the ranges of ids, and the hold on blocks
 * (meta/recovery.h). */
#pragma once
#include "change.h"
#include "meta/recovery.h"
#include "state.h"

/* In epoch E (meta/incarnation.h) counters continue from E shifted by these. Volume and bucket ids
 * stay below 2^53, where JSON numbers are exact. */
enum { EPOCH_STAMP_BITS = 40, EPOCH_ID_BITS = 32 };

/* The id of a session that the entry opens: its index, within the range of the epoch (I35). */
static inline uint64_t change_session_id(const struct change *change)
{
    return (change->applied.stamp >> EPOCH_STAMP_BITS << EPOCH_STAMP_BITS) + change->index;
}

/* The first command of an incarnation; it is of no session. */
enum err apply_recovered(struct change *change, const struct command_recovered *command);
/* A key range is being recovered: turn the hold on for every block. */
enum err recovery_hold_for_range(struct change *change);
/* Whether a block that has lost its last referrer must stay off the free list. */
enum err recovery_holds_block(struct change *change, struct block_id id, bool *out_held);

/* As of `snapshot`, which may be NULL. */
enum err state_recovery_find(struct lane *lane, struct state *state, struct kv_snapshot *snapshot,
                             struct meta_recovery *out_recovery);
/* The status of a block without a referrer. */
enum block_status recovery_block_status(const struct meta_recovery *recovery, struct block_id id,
                                        bool lease_is_closed);
/* The status of records with this physical id in a volume that does not store the block: it has
 * passed the block on, is retired, or has no row. `was_issued`: this history has used the volume's
 * id, or has skipped it. */
enum block_status recovery_vacated_status(const struct meta_recovery *recovery, struct block_id id,
                                          bool was_issued);

/* In both directions (base/codec.h). */
void recovery_walk(struct codec *codec, struct meta_recovery *recovery);
/* The value of SETTING_RECOVERY; at most META_SETTING_BYTES_MAX bytes. */
void recovery_encode(const struct meta_recovery *recovery, struct bytes *out);
/* Whether the blocks of other incarnations are being kept. */
enum err recovery_holds_any(struct change *change, bool *out_holds);
