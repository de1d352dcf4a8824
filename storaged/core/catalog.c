/* See storaged/catalog.h and catalog_writer.h. */
#include "storaged/catalog.h"

#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "catalog_writer.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "runtime/deadline.h"
#include "runtime/task.h"

#include <assert.h>
#include <inttypes.h>

enum {
    PIECE_BYTES = 1 << 20,
    NAMES_BYTES_MAX = 1 << 20,
    FILE_OVERHEAD_BYTES = 128,
    REFRESH_MS = 1000,
    SLOW_WRITE_MS = 1000, /* is not awaited if another drive of the host has the catalog */
    HANGING_WRITE_MS = 10000,
    LOOK_MS = 100,
    /* Bounds the work when a large map keeps changing: one round then covers many changes. */
    BYTES_PER_MS = 4096,
};
#define HELD_PREFIX "catalog-"

/* --- the file --- */

static enum err read_file(struct io *io, const char *path, struct meta_catalog *out_catalog)
{
    AUTO(file) file = NULL;
    TRY(io_open(io, path, 0, &file));
    AUTO(buf) buf = buf_new(PIECE_BYTES);
    AUTO_VALUE(bytes) content = {.max = META_CATALOG_BYTES_MAX + FILE_OVERHEAD_BYTES};
    for (size_t got = PIECE_BYTES; got == PIECE_BYTES && !content.overflow;) {
        TRY(io_read(io, file, buf, 0, PIECE_BYTES, content.bytes, &got));
        bytes_append(&content, slice_of(buf->data, got));
    }
    return meta_catalog_decode(bytes_slice(&content), out_catalog);
}

static void append_path(struct bytes *paths, const char *directory, const char *name)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    text_list_append(paths, path);
}

/* Append the paths of the catalogs that were written during holds, each with its NUL. */
static enum err list_held(struct io *io, const char *directory, struct bytes *paths)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(io, directory, &names));
    TEXT_LIST_EACH (name, &names) {
        if (slice_starts_with(slice_of_text(name), SLICE_LITERAL(HELD_PREFIX)))
            append_path(paths, directory, name);
    }
    return OK;
}

enum err catalog_load_before(struct io *io, const char *const *directories, uint32_t count,
                             const uint8_t cluster_id[16], uint64_t term_end,
                             struct meta_catalog *out_catalog)
{
    AUTO_VALUE(bytes) paths = {.max = NAMES_BYTES_MAX};
    for (uint32_t i = 0; i < count; i++) {
        append_path(&paths, directories[i], "catalog");
        enum err err = list_held(io, directories[i], &paths);
        if (err == ERR_CANCELED || err == ERR_BUSY)
            return err;
    }
    if (paths.overflow)
        return FAIL(ERR_LIMIT, "too many catalogs");
    AUTO_VALUE(meta_catalog) newest = {0};
    enum err result = ERR_NOT_FOUND;
    TEXT_LIST_EACH (path, &paths) {
        AUTO_VALUE(meta_catalog) found = {0};
        enum err err = read_file(io, path, &found);
        if (err == ERR_UNSUPPORTED || err == ERR_CANCELED || err == ERR_BUSY)
            return err;
        if (err != OK && err != ERR_NOT_FOUND) {
            log_warn("catalog: cannot read the catalog path=%s cause=%s", path, err_text(err));
            result = result == OK ? OK : ERR_CORRUPT;
        }
        if (err != OK ||
            (cluster_id != NULL &&
             memcmp(found.cluster_id, cluster_id, sizeof found.cluster_id) != 0) ||
            found.position.term >= term_end ||
            !meta_position_before(newest.position, found.position))
            continue;
        struct meta_catalog older = newest;
        newest = found;
        found = older;
        result = OK;
    }
    TRY(result);
    *out_catalog = newest;
    newest.rows = (struct bytes){0};
    return OK;
}

enum err catalog_load(struct io *io, const char *const *directories, uint32_t count,
                      const uint8_t cluster_id[16], struct meta_catalog *out_catalog)
{
    return catalog_load_before(io, directories, count, cluster_id, UINT64_MAX, out_catalog);
}

static enum err write_content(struct io *io, const char *path, struct slice content)
{
    AUTO(file) file = NULL;
    TRY(io_open(io, path, FILE_WRITE | FILE_CREATE, &file));
    TRY(io_truncate(io, file, 0));
    for (size_t at = 0; at < content.bytes; at += PIECE_BYTES) {
        struct slice piece = slice_first(slice_skip(content, at), PIECE_BYTES);
        AUTO(buf) buf = buf_new(piece.bytes);
        memcpy(buf->data, piece.data, piece.bytes);
        TRY(io_write(io, file, &(struct io_part){.buf = buf, .bytes = piece.bytes}, 1, at, 0));
    }
    return io_sync(io, file);
}

static enum err write_file(struct io *io, const char *directory, const char *name,
                           struct slice content)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    AUTO_STRING path_new = mem_format("%s/catalog.new", directory);
    enum err err = write_content(io, path_new, content);
    if (err == ERR_NO_SPACE)
        (void)io_unlink(io, path_new); /* or the next attempt truncates it */
    TRY(err);
    TRY(io_rename(io, path_new, path));
    return io_sync_directory(io, directory);
}

static void remove_held(struct io *io, const char *directory)
{
    AUTO_VALUE(bytes) paths = {.max = NAMES_BYTES_MAX};
    if (list_held(io, directory, &paths) != OK || paths.overflow)
        return;
    TEXT_LIST_EACH (path, &paths)
        (void)io_unlink(io, path); /* or after the next write */
}

/* --- after a recovery or a restore --- */

enum err catalog_report(struct io *io, struct meta_client *meta, uint64_t host,
                        struct meta_position position)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    encode_varint(&value, position.term);
    encode_varint(&value, position.index);
    return meta_setting_put(io, meta, SETTING_NEWER_CATALOG, host, NULL, bytes_slice(&value));
}

/* --- keeping up --- */

static bool serves(struct storage *storage, uint32_t at)
{
    return drive_check(storage->drives[at]) == OK;
}

static bool any_drive_is_current(const struct storage *storage)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        if (storage->catalog.written[i] == storage->catalog.hash)
            return true;
    }
    return false;
}

/* One catalog on its way to the drives, which write it concurrently. A slow one finishes alone. */
struct catalog_write {
    struct storage *storage;
    uint32_t references;
    uint64_t hash, read;
    struct bytes content;
    char *held_name; /* NULL without a hold */
    uint32_t drive;  /* of the fiber that starts next */
    bool has_begun[STORAGE_DRIVES_LIFE_MAX];
    enum err err;
};

static void catalog_write_unref(struct catalog_write *write)
{
    if (--write->references > 0)
        return;
    bytes_deinit(&write->content);
    mem_free(write->held_name);
    mem_free(write);
}
DEFINE_AUTO(catalog_write, catalog_write_unref)

/* A directory whose drive was removed or emptied must stay empty, so that it can be reused. */
static void write_to_drive(struct io *io, void *argument)
{
    struct catalog_write *write = argument;
    struct storage *storage = write->storage;
    uint32_t drive = write->drive;
    const char *directory = storage->drives[drive]->directory;
    AUTO_STRING superblock = mem_format("%s/superblock", directory);
    struct file_info info;
    write->references++;
    storage->catalog.written[drive] = 0;
    storage->catalog.writing_since_ns[drive] = io_now_ns(io);
    enum err err = io_stat(io, superblock, &info);
    if (err == OK)
        err = write_file(io, directory, write->held_name != NULL ? write->held_name : "catalog",
                         bytes_slice(&write->content));
    if (err == OK && write->held_name == NULL)
        remove_held(io, directory);
    if (err == OK) {
        storage->catalog.written[drive] = write->hash;
        atomic_store(&storage->catalog.stored_read[drive], write->read);
    } else {
        write->err = err;
    }
    if (err == ERR_NOT_FOUND && storage->options.checks_mounts) /* before a writer retries */
        drive_check_mount(io, storage->drives[drive]);
    storage->catalog.writing_since_ns[drive] = 0;
    catalog_write_unref(write);
    signal_wake_all(io, &storage->catalog.caught_up);
}

/* Start the writes that can begin. *out_latest_ns: the start of the last that runs, or 0. */
static enum err begin_writes(struct io *io, struct catalog_write *write, const struct drive *only,
                             uint64_t *out_latest_ns)
{
    struct storage *storage = write->storage;
    const struct catalog_progress *progress = &storage->catalog;
    *out_latest_ns = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        if (progress->written[i] == write->hash ||
            (only != NULL ? storage->drives[i] != only : !serves(storage, i)))
            continue;
        if (!write->has_begun[i] && progress->writing_since_ns[i] == 0) {
            write->has_begun[i] = true;
            write->drive = i;
            TRY(fiber_group_spawn(io, &storage->background, write_to_drive, write));
        }
        if (progress->writing_since_ns[i] > *out_latest_ns)
            *out_latest_ns = progress->writing_since_ns[i];
    }
    return OK;
}

static bool only_slow_drives_write(const struct storage *storage)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        const struct target *target = targets_find(storage, &storage->drives[i]->superblock->drive);
        if (storage->catalog.writing_since_ns[i] != 0 &&
            (target == NULL ||
             !(atomic_load(&target->writes_slowly) || atomic_load(&target->late) > 0)))
            return false;
    }
    return true;
}

/* ERR_TIMEOUT: a drive is still writing. */
static enum err write_to_drives(struct io *io, struct catalog_write *write,
                                const struct drive *only)
{
    struct storage *storage = write->storage;
    while (!atomic_load(&storage->stopping) && !io_canceled(io)) {
        uint64_t latest_ns = 0;
        TRY(begin_writes(io, write, only, &latest_ns));
        if (latest_ns == 0)
            return write->err;
        uint64_t patience_ms = HANGING_WRITE_MS;
        if (only == NULL && any_drive_is_current(storage))
            patience_ms = only_slow_drives_write(storage) ? 0 : SLOW_WRITE_MS;
        if (io_now_ns(io) - latest_ns >= patience_ms * IO_NS_PER_MS)
            return ERR_TIMEOUT;
        (void)signal_wait(io, &storage->catalog.caught_up,
                          io_now_ns(io) + LOOK_MS * IO_NS_PER_MS); /* or look again */
    }
    return ERR_CANCELED;
}

/* The drives that are current have the result of this read. */
static void note_read(struct storage *storage, uint64_t read)
{
    struct catalog_progress *progress = &storage->catalog;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        if (progress->written[i] == progress->hash)
            atomic_store(&progress->stored_read[i], read);
    }
}

/* Afterwards drives[i] is current if written[i] == catalog.hash. Without `only`, all are written,
 * and the result is that of catalog_catch_up. */
static enum err refresh(struct io *io, struct storage *storage, const struct drive *only)
{
    struct catalog_progress *progress = &storage->catalog;
    uint32_t count = atomic_load(&storage->drive_count);
    bool behind = false;
    for (uint32_t i = 0; i < count; i++) {
        if (only != NULL ? storage->drives[i] == only : serves(storage, i))
            behind |= progress->written[i] != progress->hash;
    }
    AUTO_VALUE(meta_catalog) catalog = {0};
    uint64_t read = atomic_fetch_add(&progress->reads, 1) + 1;
    enum err err =
        meta_catalog_read(io, storage->meta, behind ? 0 : progress->index, only != NULL, &catalog);
    if (err == ERR_NOT_FOUND || (err == ERR_EXISTS && only == NULL)) {
        note_read(storage, read);
        return OK;
    }
    if (err != ERR_EXISTS)
        TRY(err);
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, storage->meta, &recovery));
    if (recovery.holds && only != NULL)
        return ERR_PRECONDITION;
    if (err == ERR_EXISTS)
        return OK;
    progress->rest_until_ns = io_now_ns(io) + catalog.rows.bytes / BYTES_PER_MS * IO_NS_PER_MS;
    progress->has_backups = catalog.released_through != 0;
    progress->index = catalog.position.index;
    /* It differs between the two files, and from that of a drive without a catalog. */
    progress->hash = catalog.content_hash << 2 | (recovery.holds ? 2 : 1);
    note_read(storage, read);
    memcpy(catalog.cluster_id, storage->identity.cluster_id, sizeof catalog.cluster_id);
    AUTO(catalog_write) write = mem_new(struct catalog_write);
    *write = (struct catalog_write){
        .storage = storage,
        .references = 1,
        .hash = progress->hash,
        .read = read,
        .content = {.max = META_CATALOG_BYTES_MAX + FILE_OVERHEAD_BYTES},
        .held_name = recovery.holds ? mem_format(HELD_PREFIX "%016" PRIx64, recovery.id) : NULL};
    meta_catalog_encode(&catalog, &write->content);
    err = write_to_drives(io, write, only);
    if (only != NULL || err == ERR_CANCELED)
        return err;
    return any_drive_is_current(storage)           ? OK
           : err == ERR_TIMEOUT || err == ERR_BUSY ? err
                                                   : ERR_NO_SPACE;
}

static enum err refresh_exclusively(struct io *io, struct storage *storage,
                                    const struct drive *only)
{
    assert(io == storage->home);
    TRY(fiber_mutex_lock(io, &storage->catalog.mutex));
    enum err err = refresh(io, storage, only);
    fiber_mutex_unlock(io, &storage->catalog.mutex);
    return err;
}

/* Only background work observes the rate limit. */
static enum err rest_and_refresh(struct io *io, struct storage *storage, const struct drive *only)
{
    uint64_t until_ns = storage->catalog.rest_until_ns;
    bool goes_on = until_ns <= io_now_ns(io) || storage_sleep_until(io, storage, until_ns);
    return goes_on ? refresh_exclusively(io, storage, only) : ERR_CANCELED;
}

enum err catalog_secure(struct io *io, struct storage *storage, struct drive *drive)
{
    enum err err = rest_and_refresh(io, storage, drive);
    if (err != ERR_NO_SPACE)
        return err;
    /* A full drive must be able to free space: another drive of the host takes its part. */
    (void)rest_and_refresh(io, storage, NULL); /* judged below */
    if (any_drive_is_current(storage))
        return OK;
    /* Or the other hosts do, unless a restore may have to rely on this one. */
    return storage->catalog.has_backups ? err : catalog_flush(io, storage, 0);
}

/* On a fiber of its own, so that no caller's deadline interrupts a write. */
static void serve_requests(struct io *io, void *argument)
{
    struct storage *storage = argument;
    struct catalog_progress *progress = &storage->catalog;
    while (progress->served < progress->requested) {
        uint64_t requested = progress->requested;
        progress->outcome = refresh_exclusively(io, storage, NULL);
        progress->served = requested;
        signal_wake_all(io, &progress->caught_up);
    }
}

enum err catalog_catch_up(struct io *io, struct storage *storage)
{
    struct catalog_progress *progress = &storage->catalog;
    if (atomic_load(&storage->stopping))
        return ERR_BUSY;
    uint64_t request = ++progress->requested;
    if (request == progress->served + 1 &&
        fiber_group_spawn(io, &storage->background, serve_requests, storage) != OK) {
        progress->served = request;
        return ERR_BUSY;
    }
    while (progress->served < request)
        TRY(signal_wait(io, &progress->caught_up, 0));
    return progress->outcome;
}

struct awaited {
    struct storage *storage;
    uint32_t drive;
    uint64_t read;
    enum err err;
};

static bool is_stored(const struct awaited *awaited)
{
    return atomic_load(&awaited->storage->catalog.stored_read[awaited->drive]) >= awaited->read;
}

static enum err await_drive(struct io *io, const struct awaited *awaited)
{
    struct catalog_progress *progress = &awaited->storage->catalog;
    /* In the first round, the drive may still be busy with an earlier catalog. */
    for (unsigned round = 0; !is_stored(awaited); round++) {
        if (round == 2)
            return FAIL(ERR_IO, "the drive does not take the catalog");
        TRY(catalog_catch_up(io, awaited->storage));
        while (!is_stored(awaited) && progress->writing_since_ns[awaited->drive] != 0)
            TRY(signal_wait(io, &progress->caught_up, 0));
    }
    return OK;
}

static void await_at_home(struct io *io, void *argument)
{
    struct awaited *awaited = argument;
    SCOPED_DETACHED_TIMEOUT(io, HANGING_WRITE_MS * IO_NS_PER_MS);
    awaited->err = await_drive(io, awaited);
}

enum err catalog_await(struct io *io, struct storage *storage, const struct drive *drive,
                       uint64_t read)
{
    struct awaited awaited = {.storage = storage, .read = read};
    uint32_t count = atomic_load(&storage->drive_count);
    while (awaited.drive < count && storage->drives[awaited.drive] != drive)
        awaited.drive++;
    assert(awaited.drive < count);
    if (!is_stored(&awaited))
        io_call(io, storage->home, await_at_home, &awaited);
    /* A shortage of descriptors or memory says nothing about the drive. */
    if (awaited.err == OK || awaited.err == ERR_NO_SPACE || awaited.err == ERR_BUSY)
        return awaited.err;
    return FAIL(ERR_FENCED, "cannot store the catalog: %s drive=%s", err_text(awaited.err),
                drive->directory);
}

static enum err refresh_step(struct io *io, struct task *task)
{
    return rest_and_refresh(io, task->owner, NULL);
}

const struct task_type CATALOG_TASK =
    TASK("catalog", refresh_step, REFRESH_MS, .completes_step = true);
