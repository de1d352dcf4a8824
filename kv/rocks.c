/* RocksDB behind the operations of backend.h. No write-ahead log; a flush is the sync. */
#include "rocks.h"
#include "base/list.h"
#include "base/mem.h"
#include "rocks_sizes.h"
#include <unistd.h>

struct rocks_batch {
    struct kv_batch batch;
    rocksdb_writebatch_t *changes;
};

struct rocks_snapshot {
    struct kv_snapshot snapshot;
    const rocksdb_snapshot_t *point;
};

struct rocks_cursor {
    struct kv_cursor cursor;
    rocksdb_readoptions_t *read;
    rocksdb_iterator_t *iterator;
};

static struct rocks_kv *rocks_of(struct kv *kv)
{
    return CONTAINER_OF(kv, struct rocks_kv, kv);
}

/* Until db_leave the store stays as it is, open or not. */
static void db_enter(struct rocks_kv *rocks)
{
    if (rocks->resumes)
        pthread_rwlock_rdlock(&rocks->in_use);
}

static void db_leave(struct rocks_kv *rocks)
{
    if (rocks->resumes)
        pthread_rwlock_unlock(&rocks->in_use);
}

static struct rocks_batch *batch_of(struct kv_batch *batch)
{
    return CONTAINER_OF(batch, struct rocks_batch, batch);
}

static struct rocks_cursor *cursor_of(struct kv_cursor *cursor)
{
    return CONTAINER_OF(cursor, struct rocks_cursor, cursor);
}

static const struct rocks_cursor *const_cursor_of(const struct kv_cursor *cursor)
{
    return CONTAINER_OF((uintptr_t)cursor, struct rocks_cursor, cursor);
}

static const char *text_of(struct slice slice)
{
    /* RocksDB wants a pointer even for an empty slice. */
    return slice.bytes == 0 ? "" : (const char *)slice.data;
}

/* By default RocksDB counts each comparison and cache access, per thread. */
static void stop_counting(void)
{
    static _Thread_local bool stopped;
    if (!stopped)
        rocksdb_set_perf_level(rocksdb_disable);
    stopped = true;
}

/* --- reading --- */

static enum err not_open(const struct rocks_kv *rocks)
{
    return FAIL(ERR_BUSY, "store has not been reopened yet path=%s", rocks->path);
}

static enum err get(struct rocks_kv *rocks, struct slice key, bool memory_only,
                    struct bytes *out_value)
{
    char *message = NULL;
    if (rocks->db == NULL)
        return not_open(rocks);
    stop_counting();
    rocksdb_pinnableslice_t *pinned =
        rocksdb_get_pinned(rocks->db, memory_only ? rocks->read_memory : rocks->read, text_of(key),
                           key.bytes, &message);
    TRY(rocks_error(rocks->path, "get", message));
    if (pinned == NULL)
        return FAIL(ERR_NOT_FOUND, "no such key");
    size_t bytes = 0;
    const char *data = rocksdb_pinnableslice_value(pinned, &bytes);
    enum err err = OK;
    if (bytes > out_value->max - out_value->bytes)
        err = FAIL(ERR_LIMIT, "value too large bytes=%zu", bytes);
    else
        bytes_append(out_value, slice_of(data, bytes));
    rocksdb_pinnableslice_destroy(pinned);
    return err;
}

static enum err rocks_get(struct kv *kv, struct slice key, bool memory_only,
                          struct bytes *out_value)
{
    struct rocks_kv *rocks = rocks_of(kv);
    db_enter(rocks);
    enum err err = get(rocks, key, memory_only, out_value);
    db_leave(rocks);
    return err;
}

static struct kv_snapshot *rocks_snapshot_new(struct kv *kv)
{
    struct rocks_kv *rocks = rocks_of(kv);
    struct rocks_snapshot *snapshot = mem_new(struct rocks_snapshot);
    db_enter(rocks);
    atomic_fetch_add(&rocks->pins, 1);
    if (rocks->db != NULL)
        snapshot->point = rocksdb_create_snapshot(rocks->db);
    db_leave(rocks);
    return &snapshot->snapshot;
}

static void rocks_snapshot_free(struct kv_snapshot *base)
{
    struct rocks_snapshot *snapshot = CONTAINER_OF(base, struct rocks_snapshot, snapshot);
    struct rocks_kv *rocks = rocks_of(base->kv);
    if (snapshot->point != NULL)
        rocksdb_release_snapshot(rocks->db, snapshot->point);
    atomic_fetch_sub(&rocks->pins, 1);
    mem_free(snapshot);
}

static struct kv_cursor *rocks_cursor_new(struct kv *kv, struct kv_snapshot *base,
                                          struct slice from, struct slice to, uint32_t marks_max)
{
    struct rocks_cursor *cursor = mem_new(struct rocks_cursor);
    cursor->read = rocksdb_readoptions_create();
    if (base != NULL)
        rocksdb_readoptions_set_snapshot(
            cursor->read, CONTAINER_OF(base, struct rocks_snapshot, snapshot)->point);
    if (from.bytes > 0)
        rocksdb_readoptions_set_iterate_lower_bound(cursor->read, text_of(from), from.bytes);
    if (to.bytes > 0)
        rocksdb_readoptions_set_iterate_upper_bound(cursor->read, text_of(to), to.bytes);
    rocksdb_readoptions_set_max_skippable_internal_keys(cursor->read, marks_max);
    struct rocks_kv *rocks = rocks_of(kv);
    db_enter(rocks);
    atomic_fetch_add(&rocks->pins, 1);
    if (rocks->db != NULL)
        cursor->iterator = rocksdb_create_iterator(rocks->db, cursor->read);
    db_leave(rocks);
    return &cursor->cursor;
}

static void rocks_cursor_free(struct kv_cursor *base)
{
    struct rocks_cursor *cursor = cursor_of(base);
    if (cursor->iterator != NULL)
        rocksdb_iter_destroy(cursor->iterator);
    rocksdb_readoptions_destroy(cursor->read);
    atomic_fetch_sub(&rocks_of(base->kv)->pins, 1);
    mem_free(cursor);
}

static bool rocks_valid(const struct kv_cursor *base)
{
    const rocksdb_iterator_t *iterator = const_cursor_of(base)->iterator;
    return iterator != NULL && rocksdb_iter_valid(iterator) != 0;
}

static struct slice rocks_key(const struct kv_cursor *base)
{
    size_t bytes = 0;
    const char *data = rocksdb_iter_key(const_cursor_of(base)->iterator, &bytes);
    return slice_of(data, bytes);
}

static struct slice rocks_value(const struct kv_cursor *base)
{
    size_t bytes = 0;
    const char *data = rocksdb_iter_value(const_cursor_of(base)->iterator, &bytes);
    return slice_of(data, bytes);
}

static void rocks_seek(struct kv_cursor *base, struct slice key)
{
    if (cursor_of(base)->iterator != NULL)
        rocksdb_iter_seek(cursor_of(base)->iterator, text_of(key), key.bytes);
}

static void rocks_seek_before(struct kv_cursor *base, struct slice key)
{
    rocksdb_iterator_t *iterator = cursor_of(base)->iterator;
    if (iterator == NULL)
        return;
    rocksdb_iter_seek_for_prev(iterator, text_of(key), key.bytes); /* last key <= `key` */
    if (rocks_valid(base) && slice_equal(rocks_key(base), key))
        rocksdb_iter_prev(iterator);
}

static void rocks_next(struct kv_cursor *base)
{
    rocksdb_iter_next(cursor_of(base)->iterator);
}

static void rocks_previous(struct kv_cursor *base)
{
    rocksdb_iter_prev(cursor_of(base)->iterator);
}

static enum err rocks_cursor_error(const struct kv_cursor *base)
{
    const struct rocks_kv *rocks = rocks_of(base->kv);
    char *message = NULL;
    if (const_cursor_of(base)->iterator == NULL)
        return not_open(rocks);
    rocksdb_iter_get_error(const_cursor_of(base)->iterator, &message);
    return rocks_error(rocks->path, "iterate", message);
}

/* --- writing --- */

static struct kv_batch *rocks_batch_new(struct kv *kv)
{
    (void)kv;
    struct rocks_batch *batch = mem_new(struct rocks_batch);
    batch->changes = rocksdb_writebatch_create();
    return &batch->batch;
}

static void rocks_batch_free(struct kv_batch *base)
{
    rocksdb_writebatch_destroy(batch_of(base)->changes);
    mem_free(batch_of(base));
}

static void rocks_batch_put(struct kv_batch *base, struct slice key, struct slice value)
{
    rocksdb_writebatch_put(batch_of(base)->changes, text_of(key), key.bytes, text_of(value),
                           value.bytes);
}

static void rocks_batch_delete(struct kv_batch *base, struct slice key)
{
    rocksdb_writebatch_delete(batch_of(base)->changes, text_of(key), key.bytes);
}

static void rocks_batch_clear(struct kv_batch *base)
{
    rocksdb_writebatch_clear(batch_of(base)->changes);
}

static enum err rocks_write(struct kv *kv, struct kv_batch *base)
{
    struct rocks_kv *rocks = rocks_of(kv);
    char *message = NULL;
    TRY(rocks_resume(rocks));
    stop_counting();
    rocksdb_write(rocks->db, rocks->write, batch_of(base)->changes, &message);
    TRY(rocks_note(rocks, rocks_error(rocks->path, "write", message)));
    return rocks_remember(rocks, batch_of(base)->changes);
}

/* --- whole stores --- */

static enum err rocks_flush(struct kv *kv)
{
    struct rocks_kv *rocks = rocks_of(kv);
    TRY(rocks_resume(rocks));
    return rocks_flush_db(rocks);
}

static void rocks_wait_for_space(struct kv *kv, bool waits)
{
    rocks_files_wait_for_space(rocks_of(kv)->files, waits);
}

static bool rocks_is_starved(struct kv *kv)
{
    return rocks_files_is_starved(rocks_of(kv)->files);
}

static enum err rocks_checkpoint(struct kv *kv, const char *path)
{
    struct rocks_kv *rocks = rocks_of(kv);
    if (access(path, F_OK) == 0)
        return FAIL(ERR_EXISTS, "checkpoint already exists path=%s", path);
    char *message = NULL;
    TRY(rocks_resume(rocks));
    rocksdb_checkpoint_t *checkpoint = rocksdb_checkpoint_object_create(rocks->db, &message);
    TRY(rocks_error(rocks->path, "checkpoint", message));
    /* 0: flush first, since there is no log to copy. */
    rocksdb_checkpoint_create(checkpoint, path, 0, &message);
    rocksdb_checkpoint_object_destroy(checkpoint);
    TRY(rocks_note(rocks, rocks_error(rocks->path, "checkpoint", message)));
    return rocks_sync_parent(path);
}

/* The C interface has no VerifyChecksum; reading all that can be read covers every block but those
 * that hold deleted data only. */
static enum err verify(const struct rocks_kv *rocks)
{
    if (rocks->db == NULL)
        return not_open(rocks);
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(read, 1);
    rocksdb_readoptions_set_fill_cache(read, 0);
    rocksdb_iterator_t *cursor = rocksdb_create_iterator(rocks->db, read);
    for (rocksdb_iter_seek_to_first(cursor); rocksdb_iter_valid(cursor);
         rocksdb_iter_next(cursor)) {
        size_t bytes = 0;
        (void)rocksdb_iter_value(cursor, &bytes); /* a blob is read when asked for */
    }
    char *message = NULL;
    rocksdb_iter_get_error(cursor, &message);
    rocksdb_iter_destroy(cursor);
    rocksdb_readoptions_destroy(read);
    return rocks_error(rocks->path, "verify", message);
}

static enum err rocks_verify(struct kv *kv)
{
    struct rocks_kv *rocks = rocks_of(kv);
    db_enter(rocks);
    enum err err = verify(rocks);
    db_leave(rocks);
    return err;
}

static uint64_t rocks_disk_bytes(struct kv *kv)
{
    static const char *const properties[] = {"rocksdb.total-sst-files-size",
                                             "rocksdb.total-blob-file-size"};
    struct rocks_kv *rocks = rocks_of(kv);
    uint64_t sum = 0;
    db_enter(rocks);
    for (size_t i = 0; rocks->db != NULL && i < sizeof properties / sizeof properties[0]; i++) {
        uint64_t bytes = 0;
        if (rocksdb_property_int(rocks->db, properties[i], &bytes) == 0)
            sum += bytes;
    }
    db_leave(rocks);
    return sum;
}

static uint64_t rocks_span_bytes(struct kv *kv, struct slice from, struct slice to)
{
    struct rocks_kv *rocks = rocks_of(kv);
    uint64_t bytes = 0;
    db_enter(rocks);
    if (rocks->db != NULL)
        bytes = rocks_estimate_bytes(rocks->db, (const char *)from.data, from.bytes,
                                     (const char *)to.data, to.bytes);
    db_leave(rocks);
    return bytes;
}

static bool parity_is_due(struct kv *kv, bool keeps)
{
    return rocks_parity_is_due(rocks_of(kv)->parity, keeps);
}

static enum err parity_step(struct kv *kv, bool keeps)
{
    struct rocks_kv *rocks = rocks_of(kv);
    db_enter(rocks);
    bool is_done = rocks_parity_step(rocks->parity, keeps);
    db_leave(rocks);
    return is_done ? OK : FAIL(ERR_BUSY, "cannot update the parity files path=%s", rocks->path);
}

static uint64_t repaired_sectors(struct kv *kv)
{
    return rocks_parity_repaired_sectors(rocks_of(kv)->parity);
}

const struct kv_operations rocks_operations = {
    .close = rocks_close,
    .get = rocks_get,
    .batch_new = rocks_batch_new,
    .batch_free = rocks_batch_free,
    .batch_put = rocks_batch_put,
    .batch_delete = rocks_batch_delete,
    .batch_clear = rocks_batch_clear,
    .write = rocks_write,
    .flush = rocks_flush,
    .wait_for_space = rocks_wait_for_space,
    .is_starved = rocks_is_starved,
    .checkpoint = rocks_checkpoint,
    .verify = rocks_verify,
    .disk_bytes = rocks_disk_bytes,
    .span_bytes = rocks_span_bytes,
    .reclaim = rocks_reclaim,
    .compaction_failed = rocks_compaction_failed,
    .compact_step = rocks_compact_step,
    .resume_compactions = rocks_resume_compactions,
    .has_garbage = rocks_has_garbage,
    .set_purging = rocks_set_purging,
    .purge_step = rocks_purge_step,
    .parity_is_due = parity_is_due,
    .parity_step = parity_step,
    .repaired_sectors = repaired_sectors,
    .is_compacting = rocks_is_compacting,
    .snapshot_new = rocks_snapshot_new,
    .snapshot_free = rocks_snapshot_free,
    .cursor_new = rocks_cursor_new,
    .cursor_free = rocks_cursor_free,
    .seek = rocks_seek,
    .seek_before = rocks_seek_before,
    .next = rocks_next,
    .previous = rocks_previous,
    .valid = rocks_valid,
    .error = rocks_cursor_error,
    .key = rocks_key,
    .value = rocks_value,
};
