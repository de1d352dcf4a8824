/* Finds what a RocksDB store's files still hold of deleted and replaced values, and removes it with
 * the steps of rocks_steps.h. C and C++ include it.
 *
 * Nothing is recorded when a value dies. A purge reads all versions of all rows instead, so it also
 * finds what an earlier process has left, and rewrites only the tables that it must:
 *
 *   1. The row that hides a dead one is moved down until a compaction drops the latter.
 *   2. A blob file goes only as a whole, so the live values of those with garbage are moved out.
 *   3. The files that readers kept meanwhile are deleted. */
#pragma once
#include "rocks_files.h"
#include <rocksdb/c.h>
#include <stdint.h>

struct rocks_purge;

/* For the values that are dead now. Holds a snapshot, so it must be freed before `db` is closed. */
struct rocks_purge *rocks_purge_new(rocksdb_t *db);
/* Accepts NULL. */
void rocks_purge_free(struct rocks_purge *purge);

enum rocks_search {
    ROCKS_SEARCH_MORE,    /* search again */
    ROCKS_SEARCH_FOUND,   /* take a step, and then search again */
    ROCKS_SEARCH_BLOCKED, /* by a reader, a missing flush or a table that cannot be read */
    ROCKS_SEARCH_DONE,
};
/* Read a bounded number of rows. `spare_bytes` is what later steps may write. */
enum rocks_search rocks_purge_search(struct rocks_purge *purge, uint64_t spare_bytes);
/* No compaction has run since the search. False: no step fits. If the step fails, *out_message is
 * for rocks_error. */
bool rocks_purge_take_step(struct rocks_purge *purge, struct rocks_files *files,
                           uint64_t spare_bytes, char **out_message);
