/* A switch for RocksDB's compaction of tables that contain many tombstones. C and C++ include it.
 *
 * While it is on, a table that is written with a dense run of tombstones is compacted into the next
 * level at once, and so on to the last. That frees the deleted values, but rewrites every table
 * that the tombstones overlap. */
#pragma once
#include <rocksdb/c.h>
#include <stdbool.h>

struct rocks_tombstones;

/* The switch starts on. */
struct rocks_tombstones *rocks_tombstones_new(void);
void rocks_tombstones_free(struct rocks_tombstones *tombstones);
/* A store that is opened with these options obeys the switch. */
void rocks_tombstones_attach(struct rocks_tombstones *tombstones, rocksdb_options_t *options);
/* Applies to tables that are created from now on. On any thread. */
void rocks_tombstones_compact(struct rocks_tombstones *tombstones, bool on);
