/* Space of deleted values in RocksDB's files.
 *
 * A value below kv_options.blob_bytes_min lies in a table; it goes when a compaction brings the
 * mark of its deletion to it. A larger one lies in a blob file, which goes as a whole: RocksDB
 * moves what is wanted out of the oldest files when a compaction meets the keys, and left alone it
 * does that seldom. Here it is made to, with as many of them as there is space for copies. */
#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "rocks.h"
#include "rocks_steps.h"
#include "runtime/budget.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    BLOB_FILE_BYTES = 32 << 20,   /* as a flush makes them: the least that can be worked on */
    CHEAP_TABLE_BYTES = 32 << 20, /* rewriting this much after each flush is harmless */
    REWRITE_PER_GAIN_MAX = 8,     /* bytes of tables that a compaction may rewrite to free one */
    REST_PERCENT = 5,             /* of deleted values that is not worth more work */
    GAINS_PER_BLOB_FILE = 32,     /* a smaller gain counts as none */
    READAHEAD_BYTES_MAX = 1 << 20,
    READAHEAD_MEMORY_BYTES = 32 << 20,  /* a compaction keeps a buffer for each file it empties */
    REWRITE_EVERYTHING = 3,             /* kForceOptimized of rocksdb/options.h */
    TABLES_PER_STEP = 4,                /* a table of the last level can have twice the size */
    LEVEL_0_BACKLOG_FILES = 16,         /* by default flushes wait from 19 on, and writes from 36 */
    TABLES_PER_COMPACTION_DEFAULT = 25, /* RocksDB's own */
};
static const double CUTOFF_DEFAULT = 0.25; /* RocksDB's own */

/* A compaction frees nothing until its whole output is written, and by default that is several
 * hundred MiB, more than a small drive keeps in reserve. One from level 0 rewrites all of level 1;
 * the others are bounded by max_compaction_bytes, at which the tables above them are cut. The
 * largest drives get RocksDB's defaults. */
static void limit_compactions(rocksdb_options_t *options, uint64_t disk_bytes)
{
    struct budget_sizes sizes = budget_sizes_of(disk_bytes);
    uint64_t file_bytes = sizes.step_bytes / TABLES_PER_STEP;
    rocksdb_options_set_target_file_size_base(options, file_bytes);
    rocksdb_options_set_max_bytes_for_level_base(options, sizes.step_bytes);
    rocksdb_options_set_max_compaction_bytes(
        options,
        MIN(file_bytes * TABLES_PER_COMPACTION_DEFAULT, sizes.reserve_bytes - sizes.cycle_bytes));
}

static uint64_t blob_file_bytes(uint64_t disk_bytes)
{
    return disk_bytes > 0 ? MIN(BLOB_FILE_BYTES, budget_sizes_of(disk_bytes).step_bytes / 2)
                          : BLOB_FILE_BYTES;
}

/* A step must not copy blobs, whose size it cannot know. */
static double usual_cutoff(bool compacts_in_steps)
{
    return compacts_in_steps ? 0 : CUTOFF_DEFAULT;
}

void rocks_reclaim_options(rocksdb_options_t *options, const struct kv_options *wanted)
{
    rocksdb_options_set_blob_file_size(options, blob_file_bytes(wanted->disk_bytes));
    if (wanted->disk_bytes > 0)
        limit_compactions(options, wanted->disk_bytes);
    rocksdb_options_set_disable_auto_compactions(options, wanted->compacts_in_steps);
    rocks_steps_attach(options);
}

static uint64_t property(struct rocks_kv *rocks, const char *name)
{
    uint64_t value = 0;
    return rocksdb_property_int(rocks->db, name, &value) == 0 ? value : 0;
}

/* Random deletes overlap all tables, so compacting after every flush would make the cost of a
 * delete grow with the store. Assumes that the deleted rows were of average size. */
static bool is_worth_compacting(struct rocks_kv *rocks, uint64_t deletes)
{
    uint64_t sst_bytes = property(rocks, "rocksdb.live-sst-files-size");
    uint64_t blob_bytes = property(rocks, "rocksdb.live-blob-file-size");
    uint64_t row_bytes =
        (sst_bytes + blob_bytes) / (property(rocks, "rocksdb.estimate-num-keys") + 1);
    return sst_bytes <= CHEAP_TABLE_BYTES ||
           (double)deletes * (double)row_bytes * (double)REWRITE_PER_GAIN_MAX >= (double)sst_bytes;
}

void rocks_reclaim_adjust_stalls(struct rocks_kv *rocks, bool lacks_space)
{
    char *text = rocksdb_property_value(rocks->db, "rocksdb.num-files-at-level0");
    bool is_backlog = text != NULL && strtoul(text, NULL, 10) >= LEVEL_0_BACKLOG_FILES;
    rocksdb_free(text);
    bool never = is_backlog && (lacks_space || rocks->never_stalls);
    if (never == rocks->never_stalls)
        return;
    const char *const keys[] = {"level0_slowdown_writes_trigger", "level0_stop_writes_trigger"};
    const char *const values[] = {never ? "1000000" : "20", never ? "1000000" : "36"};
    char *message = NULL;
    rocksdb_set_options(rocks->db, 2, keys, values, &message);
    rocksdb_free(message); /* they apply even if there is no space to record them */
    rocks->never_stalls = never;
}

void rocks_reclaim_prepare_flush(struct rocks_kv *rocks)
{
    rocks_reclaim_adjust_stalls(rocks, atomic_load(&rocks->kv.short_of_space) ||
                                           rocks_files_compaction_failed(rocks->files));
    if (rocks->options.blob_bytes_min == 0)
        return;
    uint64_t deletes = 0;
    for (unsigned first_byte = 0; first_byte <= UINT8_MAX; first_byte++)
        deletes += kv_delete_count(&rocks->kv, (uint8_t)first_byte);
    bool on = atomic_load(&rocks->kv.short_of_space) ||
              is_worth_compacting(rocks, deletes - atomic_load(&rocks->compacted_deletes));
    if (on)
        atomic_store(&rocks->compacted_deletes, deletes);
    rocks_tombstones_compact(rocks->tombstones, on);
}

/* `part` of the blob files, the oldest first, are emptied by a compaction. Without readahead it
 * asks the drive for one value at a time. */
static enum err set_collection(struct rocks_kv *rocks, double part, uint64_t readahead_bytes)
{
    char cutoff[32];
    char readahead[32];
    (void)snprintf(cutoff, sizeof cutoff, "%.6f", part < 1 ? part : 1.0);
    (void)snprintf(readahead, sizeof readahead, "%" PRIu64,
                   readahead_bytes < READAHEAD_BYTES_MAX ? readahead_bytes : READAHEAD_BYTES_MAX);
    const char *const keys[] = {"blob_garbage_collection_age_cutoff",
                                "blob_compaction_readahead_size"};
    const char *const values[] = {cutoff, readahead};
    char *message = NULL;
    rocksdb_set_options(rocks->db, 2, keys, values, &message);
    return rocks_error(rocks->path, "options", message);
}

static enum err table_bytes(struct rocks_kv *rocks, struct slice from, struct slice to,
                            uint64_t *out_bytes)
{
    const char *const starts[] = {(const char *)from.data};
    const char *const ends[] = {(const char *)to.data};
    char *message = NULL;
    rocksdb_approximate_sizes(rocks->db, 1, starts, &from.bytes, ends, &to.bytes, out_bytes,
                              &message);
    return rocks_error(rocks->path, "sizes", message);
}

static void compact(struct rocks_kv *rocks, struct slice from, struct slice to)
{
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
    rocksdb_compactoptions_set_bottommost_level_compaction(options, REWRITE_EVERYTHING);
    rocksdb_compact_range_opt(rocks->db, options, (const char *)from.data, from.bytes,
                              (const char *)to.data, to.bytes);
    rocksdb_compactoptions_destroy(options);
}

static uint64_t deleted_bytes(struct rocks_kv *rocks)
{
    return property(rocks, "rocksdb.live-blob-file-garbage-size");
}

/* Values of keys beyond the range keep some of the oldest files: then the next ones are taken as
 * well. */
static bool is_more(struct rocks_kv *rocks, uint64_t files, uint64_t before_bytes, uint64_t count)
{
    uint64_t rest_bytes = deleted_bytes(rocks);
    uint64_t gain_bytes_min = blob_file_bytes(rocks->options.disk_bytes) / GAINS_PER_BLOB_FILE;
    bool gains = rest_bytes + gain_bytes_min <= before_bytes;
    bool worth = rest_bytes > gain_bytes_min &&
                 rest_bytes > property(rocks, "rocksdb.live-blob-file-size") / 100 * REST_PERCENT;
    rocks->emptied += gains ? 0 : count;
    if (worth && rocks->emptied < files)
        return true;
    rocks->emptied = 0;
    return false;
}

static enum err reclaim(struct rocks_kv *rocks, struct slice from, struct slice to,
                        uint64_t spare_bytes, bool *out_more)
{
    uint64_t files = property(rocks, "rocksdb.num-blob-files");
    uint64_t bytes = property(rocks, "rocksdb.live-blob-file-size");
    uint64_t rewritten_bytes = 0;
    TRY(table_bytes(rocks, from, to, &rewritten_bytes));
    if (files == 0)
        return OK;
    if (rewritten_bytes + blob_file_bytes(rocks->options.disk_bytes) > spare_bytes)
        return FAIL(ERR_NO_SPACE, "copies of live values path=%s", rocks->path);
    uint64_t count = (spare_bytes - rewritten_bytes) / (bytes / files + 1);
    count = count > 0 ? count : 1;
    uint64_t before_bytes = deleted_bytes(rocks);
    /* Half a file more, so that rounding never makes it one less. */
    TRY(set_collection(rocks, ((double)(rocks->emptied + count) + 0.5) / (double)files,
                       READAHEAD_MEMORY_BYTES / (rocks->emptied + count)));
    compact(rocks, from, to);
    *out_more = is_more(rocks, files, before_bytes, count);
    return set_collection(rocks, usual_cutoff(rocks->compacts_in_steps || rocks->is_paused), 0);
}

enum err rocks_reclaim(struct kv *kv, struct slice from, struct slice to, uint64_t spare_bytes,
                       bool *out_more)
{
    struct rocks_kv *rocks = CONTAINER_OF(kv, struct rocks_kv, kv);
    pthread_rwlock_rdlock(&rocks->in_use);
    enum err err = rocks->db == NULL ? ERR_BUSY : reclaim(rocks, from, to, spare_bytes, out_more);
    pthread_rwlock_unlock(&rocks->in_use);
    return err;
}

bool rocks_compaction_failed(struct kv *kv)
{
    return rocks_files_compaction_failed(CONTAINER_OF(kv, struct rocks_kv, kv)->files);
}

/* The versions of a key share its bytes only within a block, and each block repeats a key in the
 * index. With long keys and small blocks, a delete marker takes more than its key; with large ones,
 * next to nothing. */
void rocks_reclaim_set_steps(struct rocks_kv *rocks, bool on)
{
    assert(!rocks->resumes);
    if (atomic_exchange(&rocks->compacts_in_steps, on) == on)
        return;
    rocks->is_paused = false;
    char cutoff[32];
    (void)snprintf(cutoff, sizeof cutoff, "%.6f", usual_cutoff(on));
    const char *const keys[] = {"disable_auto_compactions", "blob_garbage_collection_age_cutoff",
                                "block_based_table_factory"};
    const char *const values[] = {on ? "true" : "false", cutoff,
                                  on ? "{block_size=65536;}" : "{block_size=4096;}"};
    char *message = NULL;
    rocksdb_set_options(rocks->db, 3, keys, values, &message);
    rocksdb_free(message); /* they apply even if there is no space to record them */
}

static enum err end_step(struct rocks_kv *rocks, char *message)
{
    /* RocksDB refuses a step whose tables another compaction has taken meanwhile. */
    if (message != NULL && strstr(message, "IO error") == NULL &&
        strstr(message, "Corruption") == NULL) {
        enum err err = FAIL(ERR_BUSY, "kv path=%s message=%s", rocks->path, message);
        rocksdb_free(message);
        return err;
    }
    TRY(rocks_error(rocks->path, "compact", message));
    /* ext4 returns the space of the inputs only at its next commit. */
    AUTO_STRING inside = mem_format("%s/CURRENT", rocks->path);
    return rocks_sync_parent(inside);
}

enum err rocks_compact_step(struct kv *kv, uint64_t spare_bytes, bool *out_more)
{
    struct rocks_kv *rocks = CONTAINER_OF(kv, struct rocks_kv, kv);
    rocks_reclaim_set_steps(rocks, true);
    if (rocks_files_is_compacting(rocks->files))
        return FAIL(ERR_BUSY, "a compaction is running path=%s", rocks->path);
    char *message = NULL;
    enum rocks_step step =
        rocks_steps_take(rocks->db, rocks->files, spare_bytes, &rocks->step_odds_min, &message);
    if (step == ROCKS_STEP_TOO_LARGE)
        return FAIL(ERR_NO_SPACE, "no step of a compaction fits path=%s", rocks->path);
    if (step == ROCKS_STEP_TAKEN)
        TRY(end_step(rocks, message));
    *out_more = step == ROCKS_STEP_TAKEN;
    return OK;
}

void rocks_resume_compactions(struct kv *kv)
{
    struct rocks_kv *rocks = CONTAINER_OF(kv, struct rocks_kv, kv);
    rocks_files_clear_failure(rocks->files);
    rocks->step_odds_min = 0;
    rocks_reclaim_set_steps(rocks, false);
}

bool rocks_has_garbage(struct kv *kv)
{
    struct rocks_kv *rocks = CONTAINER_OF(kv, struct rocks_kv, kv);
    assert(!rocks->resumes);
    return deleted_bytes(rocks) > 0 || rocks_steps_has_tombstones(rocks->db);
}

bool rocks_is_compacting(struct kv *kv)
{
    return rocks_files_is_compacting(CONTAINER_OF(kv, struct rocks_kv, kv)->files);
}

/* --- purging --- */

/* As rocks_reclaim_set_steps, but tables keep their small blocks. */
static void pause_compactions(struct rocks_kv *rocks, bool on)
{
    if (rocks->is_paused == on)
        return;
    rocks->is_paused = on;
    if (rocks->compacts_in_steps)
        return;
    char cutoff[32];
    (void)snprintf(cutoff, sizeof cutoff, "%.6f", usual_cutoff(on));
    const char *const keys[] = {"disable_auto_compactions", "blob_garbage_collection_age_cutoff"};
    const char *const values[] = {on ? "true" : "false", cutoff};
    char *message = NULL;
    rocksdb_set_options(rocks->db, 2, keys, values, &message);
    rocksdb_free(message); /* they apply even if there is no space to record them */
}

void rocks_set_purging(struct kv *kv, bool on)
{
    struct rocks_kv *rocks = CONTAINER_OF(kv, struct rocks_kv, kv);
    assert(!rocks->resumes);
    assert(rocks->options.blob_bytes_min > 0);
    pause_compactions(rocks, false);
    rocks_purge_free(rocks->purge);
    rocks->purge = on ? rocks_purge_new(rocks->db) : NULL;
}

/* The store's own compactions take turns with the steps, so that level 0 does not pile up. */
enum err rocks_purge_step(struct kv *kv, uint64_t spare_bytes, bool *out_more)
{
    struct rocks_kv *rocks = CONTAINER_OF(kv, struct rocks_kv, kv);
    assert(rocks->purge != NULL);
    *out_more = true;
    enum rocks_search search =
        rocks->is_paused ? ROCKS_SEARCH_FOUND : rocks_purge_search(rocks->purge, spare_bytes);
    if (search == ROCKS_SEARCH_FOUND) {
        pause_compactions(rocks, true);
        if (property(rocks, "rocksdb.num-running-compactions") > 0)
            return OK;
        search = rocks_purge_search(rocks->purge, spare_bytes); /* in tables that now stay */
    }
    char *message = NULL;
    bool fits = search != ROCKS_SEARCH_FOUND ||
                rocks_purge_take_step(rocks->purge, rocks->files, spare_bytes, &message);
    if (!fits) /* it stays paused for an attempt with more space */
        return FAIL(ERR_NO_SPACE, "no step of a purge fits path=%s", rocks->path);
    pause_compactions(rocks, false);
    if (search == ROCKS_SEARCH_BLOCKED)
        return FAIL(ERR_BUSY, "deleted values are still in use path=%s", rocks->path);
    *out_more = search != ROCKS_SEARCH_DONE;
    return search == ROCKS_SEARCH_FOUND ? end_step(rocks, message) : OK;
}
