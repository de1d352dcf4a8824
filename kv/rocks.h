/* The inside of a RocksDB store: rocks.c works on an open one, rocks_open.c opens it, reads
 * RocksDB's errors, and opens it again after a shortage.
 *
 * RocksDB stops a store for good when a flush or compaction fails, also when only a descriptor was
 * missing, and its C interface cannot resume one. With kv_options.resumes a stopped store is closed
 * and opened again, and gets back what it lost from memory. */
#pragma once
#include "backend.h"
#include "rocks_files.h"
#include "rocks_parity.h"
#include "rocks_purge.h"
#include "rocks_tombstones.h"
#include <pthread.h>
#include <rocksdb/c.h>

struct rocks_kv {
    struct kv kv;
    char *path;
    rocksdb_t *db;          /* NULL: stopped and not open again yet */
    rocksdb_cache_t *cache; /* the provider's; NULL: the store has its own */
    struct rocks_files *files;
    struct rocks_parity *parity;
    struct rocks_tombstones *tombstones;
    _Atomic uint64_t compacted_deletes; /* the count of deletes when the switch was last on */
    rocksdb_readoptions_t *read;
    rocksdb_readoptions_t *read_memory;
    rocksdb_writeoptions_t *write;
    rocksdb_flushoptions_t *flush;
    _Atomic bool never_stalls;
    _Atomic bool compacts_in_steps;
    uint64_t step_odds_min;    /* for rocks_steps_take */
    struct rocks_purge *purge; /* NULL: none runs */
    _Atomic bool is_paused;    /* its own compactions are, for a step of that */
    _Atomic bool recovering;   /* from a flush that found no space */

    bool is_read_only;
    bool resumes;
    struct kv_options options;
    /* With `resumes`. Writes and reopening are on one thread; others use `db` with the lock held
     * for reading, and what outlives a call is counted in `pins`. */
    pthread_rwlock_t in_use;
    _Atomic unsigned pins;  /* iterators and snapshots */
    _Atomic bool stopped;   /* takes no writes before it was opened again */
    struct bytes unflushed; /* all batches since the last flush, as one */
    uint64_t emptied;       /* of the oldest blob files: nothing more can be moved out of them */
};

/* --- rocks_open.c --- */

enum err rocks_open(struct kv_provider *provider, struct lane *lane, const char *path,
                    const struct kv_options *options, struct kv **out_kv);
void rocks_close(struct kv *kv);
/* OK when `message` is NULL; frees it. ERR_BUSY: something that passes was short, and nothing was
 * changed. */
enum err rocks_error(const char *path, const char *what, char *message);
/* Before a write or flush: open a stopped store again. ERR_BUSY: not yet. */
enum err rocks_resume(struct rocks_kv *rocks);
/* After a write, flush or checkpoint that said `err`. Passes it on. */
enum err rocks_note(struct rocks_kv *rocks, enum err err);
/* The batch is in the store, and not on the disk yet. */
enum err rocks_remember(struct rocks_kv *rocks, rocksdb_writebatch_t *changes);
/* Of an open store. */
enum err rocks_flush_db(struct rocks_kv *rocks);
/* Make the name of `path` itself durable: RocksDB syncs what is in its directory, not the
 * directory's own entry, without which a flush would be worth nothing. */
enum err rocks_sync_parent(const char *path);

/* --- rocks_reclaim.c --- */

/* For stores with blob files, before they are opened. */
void rocks_reclaim_options(rocksdb_options_t *options, const struct kv_options *wanted);
/* RocksDB holds up flushes and writes while level 0 has many tables, to let compactions catch up.
 * Those cannot without space, and only a flush of more deletes makes them fit. So the limits are
 * lifted once space is lacking, until the backlog is gone. */
void rocks_reclaim_adjust_stalls(struct rocks_kv *rocks, bool lacks_space);
/* Before a flush: decide whether its tombstones are compacted at once. */
void rocks_reclaim_prepare_flush(struct rocks_kv *rocks);
bool rocks_compaction_failed(struct kv *kv);
/* Between the store's own compactions and those of kv_compact_step. */
void rocks_reclaim_set_steps(struct rocks_kv *rocks, bool on);
enum err rocks_compact_step(struct kv *kv, uint64_t spare_bytes, bool *out_more);
void rocks_resume_compactions(struct kv *kv);
void rocks_set_purging(struct kv *kv, bool on);
enum err rocks_purge_step(struct kv *kv, uint64_t spare_bytes, bool *out_more);
bool rocks_has_garbage(struct kv *kv);
bool rocks_is_compacting(struct kv *kv);
enum err rocks_reclaim(struct kv *kv, struct slice from, struct slice to, uint64_t spare_bytes,
                       bool *out_more);

/* --- rocks.c --- */

extern const struct kv_operations rocks_operations;
