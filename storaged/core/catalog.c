/* See storaged/catalog.h and catalog_writer.h. */
#include "storaged/catalog.h"

#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "catalog_writer.h"
#include "meta/recovery.h"
#include "meta/settings.h"

#include <assert.h>
#include <inttypes.h>

enum {
    PIECE_BYTES = 1 << 20,
    FILE_OVERHEAD_BYTES = 128,
    REFRESH_MS = 1000,
    /* Bounds the work when a large map keeps changing: one round then covers many changes. */
    BYTES_PER_MS = 4096,
};

/* --- the file --- */

static enum err read_file(struct io *io, const char *directory, struct meta_catalog *out_catalog)
{
    AUTO_STRING path = mem_format("%s/catalog", directory);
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

enum err catalog_load(struct io *io, const char *const *directories, uint32_t count,
                      const uint8_t cluster_id[16], struct meta_catalog *out_catalog)
{
    AUTO_VALUE(meta_catalog) newest = {0};
    enum err result = ERR_NOT_FOUND;
    for (uint32_t i = 0; i < count; i++) {
        AUTO_VALUE(meta_catalog) found = {0};
        enum err err = read_file(io, directories[i], &found);
        if (err == ERR_UNSUPPORTED || err == ERR_CANCELED || err == ERR_BUSY)
            return err;
        if (err != OK && err != ERR_NOT_FOUND) {
            log_warn("catalog: cannot read the catalog directory=%s cause=%s", directories[i],
                     err_text(err));
            result = result == OK ? OK : ERR_CORRUPT;
        }
        if (err != OK || memcmp(found.cluster_id, cluster_id, sizeof found.cluster_id) != 0 ||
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

static enum err write_file(struct io *io, const char *directory, struct slice content)
{
    AUTO_STRING path = mem_format("%s/catalog", directory);
    AUTO_STRING path_new = mem_format("%s/catalog.new", directory);
    enum err err = write_content(io, path_new, content);
    if (err == ERR_NO_SPACE)
        (void)io_unlink(io, path_new); /* or the next attempt truncates it */
    TRY(err);
    TRY(io_rename(io, path_new, path));
    return io_sync_directory(io, directory);
}

/* --- after a restore --- */

enum err catalog_report(struct io *io, struct meta_client *meta, uint64_t host,
                        struct meta_position position)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    encode_varint(&value, position.term);
    encode_varint(&value, position.index);
    return meta_setting_put(io, meta, SETTING_NEWER_CATALOG, host, NULL, bytes_slice(&value));
}

static enum err report_if_newer(struct io *io, struct storage *storage,
                                const struct meta_restored *restored)
{
    const char *directories[STORAGE_DRIVES_LIFE_MAX];
    uint32_t count = atomic_load(&storage->drive_count);
    for (uint32_t i = 0; i < count; i++)
        directories[i] = storage->drives[i]->directory;
    AUTO_VALUE(meta_catalog) own = {0};
    enum err err = catalog_load(io, directories, count, storage->identity.cluster_id, &own);
    if (err != OK)
        return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : err;
    if (!meta_position_before(restored->map_position, own.position) ||
        own.position.term >= restored->first_term || own.map_hash == restored->map_hash)
        return OK;
    TRY(catalog_report(io, storage->meta, storage->identity.node_id, own.position));
    log_error("catalog: this host has a newer catalog than the restore used, so data that was "
              "moved may be unreadable; repeat the restore on this host term=%" PRIu64
              " index=%" PRIu64,
              own.position.term, own.position.index);
    return OK;
}

/* ERR_PRECONDITION: the catalogs must stay as they are. */
static enum err check_hold(struct io *io, struct storage *storage)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, storage->meta, &recovery));
    if (!recovery.holds)
        return OK;
    struct meta_restored restored;
    enum err err = meta_restored_find(io, storage->meta, &restored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? ERR_PRECONDITION : err;
    if (!storage->catalog.compared)
        TRY(report_if_newer(io, storage, &restored));
    storage->catalog.compared = true;
    return ERR_PRECONDITION;
}

/* --- keeping up --- */

static bool serves(struct storage *storage, uint32_t at)
{
    return drive_check(storage->drives[at]) == OK;
}

/* A directory whose drive was removed or emptied must stay empty, so that it can be reused. */
static enum err write_to_drive(struct io *io, const struct drive *drive, struct slice content)
{
    AUTO_STRING superblock = mem_format("%s/superblock", drive->directory);
    struct file_info info;
    TRY(io_stat(io, superblock, &info));
    return write_file(io, drive->directory, content);
}

/* Afterwards drives[i] is current if written[i] == catalog.hash. `only` may be NULL. */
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
    enum err err =
        meta_catalog_read(io, storage->meta, behind ? 0 : progress->index, only != NULL, &catalog);
    if (err == ERR_NOT_FOUND)
        return OK;
    if (err != ERR_EXISTS)
        TRY(err);
    TRY(check_hold(io, storage));
    if (err == ERR_EXISTS)
        return OK;
    progress->rest_until_ns = io_now_ns(io) + catalog.rows.bytes / BYTES_PER_MS * IO_NS_PER_MS;
    progress->has_backups = catalog.released_through != 0;
    progress->index = catalog.position.index;
    progress->hash = catalog.content_hash | 1; /* never that of a drive without a catalog */
    memcpy(catalog.cluster_id, storage->identity.cluster_id, sizeof catalog.cluster_id);
    AUTO_VALUE(bytes) content = {.max = META_CATALOG_BYTES_MAX + FILE_OVERHEAD_BYTES};
    meta_catalog_encode(&catalog, &content);
    enum err result = OK;
    for (uint32_t i = 0; i < count && !atomic_load(&storage->stopping); i++) {
        if (progress->written[i] == progress->hash ||
            (only != NULL ? storage->drives[i] != only : !serves(storage, i)))
            continue;
        err = write_to_drive(io, storage->drives[i], bytes_slice(&content));
        if (err == OK)
            progress->written[i] = progress->hash;
        else
            result = err;
    }
    return atomic_load(&storage->stopping) ? ERR_CANCELED : result;
}

static enum err refresh_exclusively(struct io *io, struct storage *storage,
                                    const struct drive *only)
{
    assert(io == storage->home);
    TRY(fiber_mutex_lock(io, &storage->catalog.mutex));
    uint64_t until_ns = storage->catalog.rest_until_ns;
    bool goes_on = until_ns <= io_now_ns(io) || storage_sleep_until(io, storage, until_ns);
    enum err err = goes_on ? refresh(io, storage, only) : ERR_CANCELED;
    fiber_mutex_unlock(io, &storage->catalog.mutex);
    return err;
}

static bool any_drive_is_current(const struct storage *storage)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        if (storage->catalog.written[i] == storage->catalog.hash)
            return true;
    }
    return false;
}

enum err catalog_secure(struct io *io, struct storage *storage, struct drive *drive)
{
    enum err err = refresh_exclusively(io, storage, drive);
    if (err != ERR_NO_SPACE)
        return err;
    if (!storage->catalog.has_backups)
        return OK; /* it would only serve to warn after a forced recovery */
    /* A full drive must be able to free space: another drive of the host takes its part. */
    (void)refresh_exclusively(io, storage, NULL); /* it fails for the full one */
    return any_drive_is_current(storage) ? OK : err;
}

void catalog_fiber(struct io *io, void *argument)
{
    struct storage *storage = argument;
    do
        (void)refresh_exclusively(io, storage, NULL); /* tried again in the next round */
    while (storage_sleep(io, storage, REFRESH_MS));
}
