/* What a split asks of the parent's group and of the child's (tests/models/split.h). The replica's
 * part is in server_split.h. */
#pragma once
#include "group_reconcile.h"

/* For this long a range expects further members to appear, since each applies the Split at its own
 * pace. */
#define RANGE_YOUNG_NS (10 * IO_NS_PER_S)

/* --- the parent's leader --- */

/* Rule 6 (I95): the step has to wait for SplitEnd, because the child may need the vote or the
 * replica that it takes. */
bool group_split_forbids(const struct meta_group *group, const struct plan_view *view,
                         const struct plan_step *step);
/* By the same rule, not even a voter that can receive no further entry is given up. */
bool group_split_keeps_voters(const struct meta_group *group);

/* --- the child --- */

/* Rule 4e; see `adopt_child` in server_owner.h. */
enum err group_split_adopt(struct io *io, struct meta_server *parent, uint64_t child,
                           const char *pending);
/* Part of each look of a reconciler: find the group's successor, and elect a new group's leader. */
void group_split_look(struct io *io, struct reconciler *reconciler);
/* At the leader: the group is young, and a member has not appeared yet. */
bool group_split_awaits_members(struct io *io, const struct meta_group *group);
/* A replica of another group on this host may be about to create a missing voter of this one. That
 * costs nothing, whereas a copy takes minutes and then displaces that voter. */
bool group_split_awaits_parent(struct io *io, const struct meta_group *group);
/* Create the directories above a range replica's own, durably. */
enum err group_make_range_directories(struct io *io, const struct group_drive *drive);
