/* Compaction of a RocksDB store in steps that fit in a given space. C and C++ include it.
 *
 * RocksDB chooses compactions without regard to the free space, and one from level 0 takes all
 * tables of two levels. Here a table with tombstones moves down one level at a time. If the tables
 * that it overlaps are too large together, it is first cut at their boundaries. The smallest step
 * therefore writes one table of level 0, or one deeper table and a part of another.
 *
 * Such a step is sure to fit, because its inputs do. If there is none, a larger one is tried that
 * fits only if its tombstones cancel enough rows. */
#pragma once
#include "rocks_files.h"
#include <rocksdb/c.h>
#include <stdbool.h>
#include <stdint.h>

/* Required for a store that is opened with these options to take steps. */
void rocks_steps_attach(rocksdb_options_t *options);

enum rocks_step {
    ROCKS_STEP_NONE, /* level 0 is empty, and no tombstones are worth moving */
    ROCKS_STEP_TOO_LARGE,
    ROCKS_STEP_TAKEN,
};
/* Take a step that writes at most `spare_bytes`. If it fails, *out_message is for rocks_error.
 * *odds_min, 0 at first, is kept between calls so that a failed trial is not repeated. */
enum rocks_step rocks_steps_take(rocksdb_t *db, struct rocks_files *files, uint64_t spare_bytes,
                                 uint64_t *odds_min, char **out_message);
bool rocks_steps_has_tombstones(rocksdb_t *db);
