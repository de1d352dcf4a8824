/* The successor of a key range's group that has lost its majority (meta/range_recovery.h). From the
 * home reactor. ERR_PRECONDITION: this host runs no replica of `group`. */
#pragma once
#include "meta/backup.h"
#include "meta/group.h"

/* Where the log of this host's best replica ends, and where its range does. Does not wait. */
enum err group_find_survivor(const struct meta_group *root, uint64_t group,
                             struct meta_position *out_last, struct key_bound *out_end);
/* ERR_NO_SPACE: no drive has room for a copy of that replica now. */
enum err group_check_room_for_successor(struct io *io, const struct meta_group *root,
                                        uint64_t group);
/* Create the group `successor` from the state and the whole log of that replica, which stays as it
 * is. *out_end is where its range ends. ERR_NO_SPACE. ERR_BUSY: the replica changed meanwhile. */
enum err group_create_successor(struct io *io, struct meta_group *root, uint64_t group,
                                uint64_t successor, struct key_bound *out_end);
