/* Reclaiming the blocks on the free lists of the metadata groups that this host leads.
 *
 * One batch covers all those lists, and is punched on all its drives at once. A block stays
 * listed while a reader pins it (I27). A drive that is offline is skipped, and searched when it
 * returns (missed_frees.h). This work shares no task and no lock with that search. Home reactor. */
#pragma once
#include "runtime/task.h"
#include "storage.h"

/* Its owner is the storage. */
extern const struct task_type FREE_LISTS_TASK;
/* Collect the lists to their ends now. */
enum err free_lists_collect(struct io *io, struct storage *storage);
