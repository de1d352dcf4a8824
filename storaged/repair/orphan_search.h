/* The search for records that no free list will reclaim. It looks only where they can be (I191):
 *
 *     new records               once their lease is closed
 *     the range of a volume     when the map has moved it off a drive
 *     a whole drive (a pass)    when it is opened, when it has missed entries of a free list, when
 *                               a recovery or its hold has changed, and after each scrub
 *
 * All of this is in memory, since the pass after a start finds whatever a crash has interrupted. A
 * pass is circular and keeps its position on the drive, so frequent restarts starve no part of it.
 * Home reactor only. */
#pragma once
#include "runtime/task.h"
#include "storage.h"

struct orphan_search *orphan_search_new(void);
void orphan_search_free(struct orphan_search *search);

/* Its owner is the storage. */
extern const struct task_type ORPHAN_SEARCH_TASK;
/* Have a pass over the drive begin after this call. Does not wait. */
void orphan_search_request(struct storage *storage, const struct drive *drive);
/* Make a pass over all online drives now. */
enum err orphan_search_all(struct io *io, struct storage *storage);
