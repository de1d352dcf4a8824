/* Ordered key-value store. The state machine and the drives' indexes live in it.
 *
 * Contract:
 *   K1  kv_write applies a batch as a whole. After a crash the store equals its state after some
 *       prefix of the batches that contains at least everything before the last kv_flush that
 *       returned OK; a store that was never flushed may be missing.
 *   K2  an iterator or snapshot sees one point in time.
 *   K3  a checkpoint is complete at exactly one point.
 *   K4  after ERR_IO or ERR_CORRUPT the store refuses every later write. After ERR_BUSY (something
 *       was short that comes back) nothing of the call was done; a store that does not resume may
 *       go on saying so until it is closed and opened.
 *   K5  what was deleted costs an iterator little, however much it was: see kv/gaps.h.
 * Keys compare as unsigned bytes. There is no write-ahead log: the Raft log, or the records of a
 * drive, is the truth.
 *
 * Functions that take a lane may block and assert that they run on it. kv_try_get answers from
 * memory only and may run on a reactor. A handle may be used from several threads; writes come from
 * one at a time.
 *
 * Back ends: RocksDB (kv_provider_rocks) and an ordered map for the simulator (kv/memory.h). */
#pragma once
#include "base/bytes.h"
#include "base/err.h"
#include "base/own.h"
#include "base/slice.h"
#include "runtime/lane.h"

struct kv;
struct kv_batch;
struct kv_iterator;
struct kv_snapshot;

enum {
    KV_KEY_BYTES_MAX = 4096,
    KV_VALUE_BYTES_MAX = 16 << 20,
};

struct kv_options {
    size_t write_buffer_bytes; /* to be flushed when it holds so much: a store that finds no space
                                  for that stops. By itself it does at four times; 0 = 8 MiB */
    size_t blob_bytes_min;     /* values from this size live in blob files; 0 = never */
    uint64_t disk_bytes;       /* of its file system, to size compactions by; 0 = unknown */
    bool create;               /* else ERR_NOT_FOUND when missing */
    bool resumes;              /* go on when a shortage is over; what is not flushed yet is kept in
                                  memory twice */
    bool compacts_in_steps;    /* begin as after kv_compact_step */
    bool has_parity;           /* kv/parity.h; a store that has it keeps it without this too */
    bool discard;              /* begin empty, whatever is there: what an unfinished format left */
};

/* Where stores come from; the simulator passes its own. */
struct kv_provider {
    enum err (*open)(struct kv_provider *provider, struct lane *lane, const char *path,
                     const struct kv_options *options, struct kv **out_kv);
    /* Copy a closed store, replacing any at `to`. NULL: a store is the files of its directory. */
    enum err (*copy)(struct kv_provider *provider, const char *from, const char *to);
    size_t write_buffer_bytes; /* that its stores share (kv_write_buffer_share); 0 = no limit */
    size_t cache_bytes;        /* likewise; 0 = they share none */
    _Atomic uint64_t open_count, unflushed_bytes;
};
/* RocksDB stores in directories of the file system, each with a cache of 64 MiB. Static.
 * ERR_CORRUPT names the damaged file in the log. */
struct kv_provider *kv_provider_rocks(void);
/* The same with one cache for all its stores, so that memory goes to those that are read and does
 * not grow with their number. */
struct kv_provider *kv_provider_rocks_new(size_t cache_bytes);
/* Of kv_provider_rocks_new; its stores are closed. */
void kv_provider_rocks_free(struct kv_provider *provider);

enum err kv_open(struct kv_provider *provider, struct lane *lane, const char *path,
                 const struct kv_options *options, struct kv **out_kv);
/* Without a flush: what was not flushed may be lost, as in a crash. Batches, iterators and
 * snapshots must be gone. May block. */
void kv_close(struct kv *kv);
DEFINE_AUTO(kv, kv_close)
/* That of its provider. */
size_t kv_shared_cache_bytes(const struct kv *kv);

/* Value of `key` appended to *out_value (which the caller initialised with a max).
 * ERR_NOT_FOUND, ERR_LIMIT. */
enum err kv_get(struct lane *lane, struct kv *kv, struct slice key, struct bytes *out_value);
/* The same from memory only, on any thread: ERR_WOULD_BLOCK when the disk would be needed. */
enum err kv_try_get(struct kv *kv, struct slice key, struct bytes *out_value);

/* --- batches --- */
/* Empty; keys and values are copied into it. Only for this store. */
struct kv_batch *kv_batch_new(struct kv *kv);
void kv_batch_free(struct kv_batch *batch);
DEFINE_AUTO(kv_batch, kv_batch_free)
void kv_batch_put(struct kv_batch *batch, struct slice key, struct slice value);
void kv_batch_delete(struct kv_batch *batch, struct slice key);
/* Empty again, to be used again. */
void kv_batch_clear(struct kv_batch *batch);
/* Changes in it. */
unsigned kv_batch_count(const struct kv_batch *batch);
/* Apply the batch; it keeps its contents. */
enum err kv_write(struct lane *lane, struct kv *kv, struct kv_batch *batch);

/* Make the store and everything written so far durable. ERR_NO_SPACE: it refuses writes as well,
 * until some seconds after there is space again. */
enum err kv_flush(struct lane *lane, struct kv *kv);
/* With `waits` a flush, checkpoint or reclaim that finds no space blocks until there is some, while
 * other threads read and write. Without, which is how a store begins, it fails; also one that is
 * waiting. On any thread. */
void kv_wait_for_space(struct kv *kv, bool waits);
/* Something is waiting for space, so what is written piles up in memory. On any thread. */
bool kv_is_starved(struct kv *kv);
/* Bytes written since the last flush began, roughly. */
uint64_t kv_unflushed_bytes(const struct kv *kv);
/* At how many unflushed bytes to flush: `bytes_max`, or less if the stores have less memory. */
uint64_t kv_write_buffer_share(const struct kv *kv, uint64_t bytes_max);
/* A complete copy of the store at this point in a new directory (hard links where possible). */
enum err kv_checkpoint(struct lane *lane, struct kv *kv, const char *path);
/* The store is about to be closed, and is next opened at `path`, to which the caller renames its
 * directory. A store that is not made of files moves now, and replaces any store there. */
enum err kv_announce_move(struct lane *lane, struct kv *kv, const char *path);
/* Read every block and compare checksums. ERR_CORRUPT says in the log which file. */
enum err kv_verify(struct lane *lane, struct kv *kv);
/* Bytes on disk, roughly. */
uint64_t kv_disk_bytes(struct kv *kv);
/* The bytes of the keys in [from, to) and their values, roughly; from <= to. Values in blob files
 * may be left out, and those that were deleted or replaced may count. */
uint64_t kv_span_bytes(struct lane *lane, struct kv *kv, struct slice from, struct slice to);
/* Deletes of keys that begin with `first_byte`, since the store was opened. */
uint64_t kv_delete_count(const struct kv *kv, uint8_t first_byte);
/* Keys that begin with `first_byte` are rarely iterated over, so deleting them need not prepare for
 * that (K5): the first iterator there steps over all marks that compaction has left. */
void kv_set_unscanned(struct kv *kv, uint8_t first_byte);
/* A store with blob files frees deleted rows after a flush if they are a notable part of it. While
 * it is short of space it does so for any run of deletes, at a much higher cost. On any thread. */
void kv_set_short_of_space(struct kv *kv, bool is_short);
/* Values in blob files keep their space until nothing in the file is wanted any more, which may
 * take for ever. Move what is wanted out of some of the oldest files, for keys in [from, to) and
 * what was flushed. `spare_bytes` may be used for copies meanwhile. *out_more: there is more to
 * gain. ERR_NO_SPACE: `spare_bytes` is too little. Other threads may write; takes seconds. */
enum err kv_reclaim(struct lane *lane, struct kv *kv, struct slice from, struct slice to,
                    uint64_t spare_bytes, bool *out_more);
/* Whether its files hold deleted values or tombstones. */
bool kv_has_garbage(struct lane *lane, struct kv *kv);
/* The last compaction that the store began by itself ran out of space. On any thread. */
bool kv_compaction_failed(struct kv *kv);
/* Stop the store's own compactions, which disregard the free space, and move tombstones towards the
 * rows that they delete, writing at most `spare_bytes`. *out_more: a step was taken, so there may
 * be another. ERR_NO_SPACE: none fits. ERR_BUSY: another compaction is running. Not for a store
 * that `resumes`. Other threads may write. */
enum err kv_compact_step(struct lane *lane, struct kv *kv, uint64_t spare_bytes, bool *out_more);
/* Let the store compact by itself again, and forget that a compaction failed. */
void kv_resume_compactions(struct lane *lane, struct kv *kv);
/* A compaction is running, which is how deleted values in tables are freed. On any thread. */
bool kv_is_compacting(struct kv *kv);

/* --- reading in order --- */
/* The store as it is now (K2), for iterators; what it holds takes space until it is freed. */
struct kv_snapshot *kv_snapshot_new(struct kv *kv);
void kv_snapshot_free(struct kv_snapshot *snapshot);
DEFINE_AUTO(kv_snapshot, kv_snapshot_free)

/* Keys in [from, to); an empty `to` = no upper bound; `snapshot` NULL = now. Starts before the
 * first key: call a seek. */
struct kv_iterator *kv_iterator_new(struct lane *lane, struct kv *kv, struct kv_snapshot *snapshot,
                                    struct slice from, struct slice to);
void kv_iterator_free(struct kv_iterator *iterator);
DEFINE_AUTO(kv_iterator, kv_iterator_free)
/* First key >= `key` (and within the bounds). */
void kv_iterator_seek(struct kv_iterator *iterator, struct slice key);
/* The same for who may want the key alone: until kv_iterator_settle or another seek only valid,
 * error and key may be asked. Often answered from memory, where a seek takes microseconds. */
void kv_iterator_seek_key(struct kv_iterator *iterator, struct slice key);
/* Now the value and the neighbours, too; the key stays where it is. Not valid if that failed. */
void kv_iterator_settle(struct kv_iterator *iterator);
/* Last key < `key`. */
void kv_iterator_seek_before(struct kv_iterator *iterator, struct slice key);
void kv_iterator_next(struct kv_iterator *iterator);
void kv_iterator_previous(struct kv_iterator *iterator);
/* On a key. False at either end and after an error. */
bool kv_iterator_valid(const struct kv_iterator *iterator);
/* ERR_CORRUPT or ERR_IO when iteration stopped for that; check after the loop. */
enum err kv_iterator_error(const struct kv_iterator *iterator);
/* Borrowed until the next move. */
struct slice kv_iterator_key(const struct kv_iterator *iterator);
struct slice kv_iterator_value(const struct kv_iterator *iterator);
