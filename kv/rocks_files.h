/* What lies between a RocksDB store and a file system that runs full. C and C++ include it.
 *
 * A flush or a change of the manifest that finds no space makes the store refuse all writes, so
 * these can be made to wait instead. The output of a compaction never waits: it would keep what
 * space it has got, and the store goes on without it (rocksdb/db/error_handler.cc). A sync is never
 * repeated. */
#pragma once
#include <rocksdb/c.h>
#include <stdbool.h>
#include <stdint.h>

struct rocks_files;
struct rocks_parity;

/* For one store, which it must outlive. Nothing waits at first. `on_wait` is called by the thread
 * that begins to wait for a file. */
struct rocks_files *rocks_files_new(struct rocks_parity *parity, void (*on_wait)(const char *path));
/* Its store is closed. */
void rocks_files_free(struct rocks_files *files);
/* A store that is opened with these options writes through `files`. */
void rocks_files_attach(struct rocks_files *files, rocksdb_options_t *options);
/* See kv_wait_for_space. */
void rocks_files_wait_for_space(struct rocks_files *files, bool waits);
bool rocks_files_waits_for_space(const struct rocks_files *files);
/* See kv_is_starved. */
bool rocks_files_is_starved(const struct rocks_files *files);
/* The calling thread is about to compact, and finds no space beyond `bytes_max` of tables. After a
 * compaction has run out of space, RocksDB admits no other until twice its input fits; this admits
 * them again until one runs out of space too. */
void rocks_files_begin_step(struct rocks_files *files, uint64_t bytes_max);
void rocks_files_end_step(void);
/* Steps have done what a failed compaction would have. */
void rocks_files_clear_failure(struct rocks_files *files);
/* See kv_is_compacting. */
bool rocks_files_is_compacting(const struct rocks_files *files);
/* See kv_compaction_failed. */
bool rocks_files_compaction_failed(const struct rocks_files *files);
