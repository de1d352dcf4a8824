/* A snapshot of one group for a backup: the copy that a new replica would borrow. */
#pragma once
#include "meta/backup.h"

struct group_snapshot;
/* Take a snapshot of the leader's state, on this host or another. A deposed leader can supply an
 * old one, so the caller checks its position. */
enum err group_snapshot_open(struct io *io, struct meta_group *group,
                             struct meta_snapshot_info *out_info,
                             struct group_snapshot **out_snapshot);
/* As meta_snapshot_next. */
enum err group_snapshot_next(struct io *io, struct group_snapshot *snapshot, struct bytes *out_rows,
                             bool *out_ended);
/* Accepts NULL. */
void group_snapshot_close(struct io *io, struct group_snapshot *snapshot);
