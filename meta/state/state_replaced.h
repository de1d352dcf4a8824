/* Holds on the blocks that repacking and transitions replace (meta/replica_holds.h).
 *
 * Like a hold for a backup, such a hold is a referrer, queued under the index of its entry and
 * released by COMMAND_HOLDS. It is taken when a version leaves the block, not when the last
 * referrer goes, because a client may delete the other referrers later. Its release passes the
 * block on to the hold for backups. */
#pragma once
#include "change.h"
#include "replaced_rows.h"
#include "state.h"

/* In place of version_release, for a version that continues with other blocks (I115). */
enum err replaced_hold_version(struct change *change, uint64_t bucket_id, struct slice key,
                               const struct version_row *old);
/* HOLDS_RELEASE_REPLACED: every replica has the entries up to `through`, and none exists that those
 * entries removed. Releases a bounded number of holds. If a later entry has removed a member, it
 * only continues an earlier release. */
enum err replaced_release(struct change *change, uint64_t through);
/* Before the entry stores this encoded membership. */
enum err replaced_note_membership(struct change *change, struct slice membership);

/* In a new child: the holds so far belong to the parent (I93). */
enum err replaced_disown(struct change *change);
/* Delete the row of TABLE_REPLACED at the scan's position, with its referrer. Counters do not
 * change. */
enum err replaced_drop(struct change *change, const struct change_scan *scan);

struct replaced_summary {
    struct replica_holds_row holds;
    uint64_t oldest_index, oldest_ms; /* of the first hold; 0: there is none */
};
/* One point read while nothing is held. */
enum err state_replaced_find(struct lane *lane, struct state *state,
                             struct replaced_summary *out_summary);
