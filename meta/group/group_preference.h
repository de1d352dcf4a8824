/* Which drives of a host keep its replicas.
 *
 * Preferred drives are those that the operator has set aside for the metadata. A replica elsewhere
 * is displaced while a preferred drive can take its place, and one on a retiring drive always is.
 * So is one that has been unable to append for as long as a voter may be offline. The planner moves
 * a displaced replica as it moves one off a full drive: by a copy and a change of membership, so no
 * step depends on a single drive (I371). Ordinary drives still take the replicas that preferred
 * ones cannot. */
#pragma once
#include "group_reconcile.h"

/* Update `displaced` of each drive. Does not wait. */
void group_mark_displaced(struct io *io, struct reconciler *r);
/* The number of drives from which the voters of a single host follow (plan_wanted_of). */
uint32_t group_voting_drives(const struct reconciler *r);
/* Whether a new replica is to go to a preferred drive instead of this one. */
bool group_prefers_other(struct io *io, const struct reconciler *r,
                         const struct group_drive *drive);

/* Whether the drive's replica is to move to another one. */
static inline bool group_drive_sheds(const struct group_drive *drive)
{
    return drive->full || drive->displaced;
}
