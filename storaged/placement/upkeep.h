/* The coordinator's periodic work on volumes: it measures the open ones, retires empty ones,
 * removes retired ones, and has large ones counted. Each step handles a bounded number of volumes,
 * and sealed ones take turns. On the home reactor. */
#pragma once
#include "storage.h"

/* Set `is_full` and `has_blocks` of the open volumes. *out_changed: provision_volumes may now have
 * a volume to seal. */
enum err upkeep_measure(struct io *io, struct storage *storage, bool *out_changed);

/* Examine the next page of all volumes. `tick` counts seconds; while there is nothing to do, most
 * calls return at once. */
enum err upkeep_sweep(struct io *io, struct storage *storage, uint64_t tick);

/* The volume's records are still read, so begin the wait before the removal of its row anew. */
void upkeep_postpone_removal(struct volume_entry *entry);
