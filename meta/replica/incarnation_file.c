/* Incarnations on the drives: see meta/incarnation.h and incarnation_file.h. */
#include "incarnation_file.h"

#include "base/crc.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/offline.h"
#include "runtime/small_file.h"

#include <assert.h>
#include <inttypes.h>

enum {
    FILE_VERSION = 1,
    CLUSTER_ID_BYTES = 16,
    VERSION_AT = 8,
    CLUSTER_AT = 9,
    BODY_AT = CLUSTER_AT + CLUSTER_ID_BYTES,
    CRC_BYTES = 4,
    FILE_BYTES_MAX = 4096,
};
static_assert(BODY_AT + META_INCARNATION_BYTES_MAX + CRC_BYTES <= FILE_BYTES_MAX);
static const char magic[VERSION_AT] = {'S', 'H', 'A', 'L', 'E', 'I', 'N', 'C'};
#define CURRENT "incarnation"
#define PENDING "incarnation-pending"

static char *path_beside(const char *directory, const char *name)
{
    return mem_format("%s.%s", directory, name);
}

/* --- reading --- */

struct reading {
    const char *path;
    const uint8_t *cluster_id;
    struct meta_incarnation *incarnation;
};

static enum err decode(struct slice content, void *context)
{
    const struct reading *reading = context;
    if (content.bytes <= BODY_AT + CRC_BYTES || memcmp(content.data, magic, sizeof magic) != 0)
        return FAIL(ERR_CORRUPT, "malformed incarnation file path=%s", reading->path);
    struct slice summed = slice_first(content, content.bytes - CRC_BYTES);
    if (load_u32(content.data + summed.bytes) != crc32c_update(0, summed))
        return FAIL(ERR_CORRUPT, "incarnation file checksum mismatch path=%s", reading->path);
    if (content.data[VERSION_AT] != FILE_VERSION)
        return FAIL(ERR_UNSUPPORTED, "unsupported incarnation file path=%s version=%u",
                    reading->path, content.data[VERSION_AT]);
    if (memcmp(content.data + CLUSTER_AT, reading->cluster_id, CLUSTER_ID_BYTES) != 0)
        return ERR_NOT_FOUND;
    return meta_incarnation_decode(slice_skip(summed, BODY_AT), reading->incarnation);
}

/* ERR_NOT_FOUND also for the file of another cluster. */
static enum err read_file(struct io *io, const char *directory, const char *name,
                          const uint8_t *cluster_id, struct meta_incarnation *out_incarnation)
{
    AUTO_STRING path = path_beside(directory, name);
    struct reading reading = {path, cluster_id, out_incarnation};
    return small_file_read_twice(io, path, decode, &reading, NULL);
}

static enum err read_drive(struct io *io, const char *directory, const uint8_t *cluster_id,
                           struct meta_incarnation *out_incarnation)
{
    struct meta_offline_log log;
    enum err err = read_file(io, directory, PENDING, cluster_id, out_incarnation);
    if (err == OK)
        err = meta_offline_check(io, directory, &log);
    if (err == OK && meta_incarnation_supersedes(out_incarnation, log.last_term))
        err = ERR_NOT_FOUND; /* the recovery was interrupted before it changed the log */
    if (err != ERR_NOT_FOUND)
        return err;
    return read_file(io, directory, CURRENT, cluster_id, out_incarnation);
}

static enum err merge(const char *directory, const struct meta_incarnation *found,
                      struct meta_incarnation *newest)
{
    enum meta_incarnation_order order = meta_incarnation_compare(newest, found);
    if (order == META_INCARNATION_NEWER)
        *newest = *found;
    if (order != META_INCARNATION_UNRELATED)
        return OK;
    log_error("meta: cannot combine drives that were recovered independently; stop the server and "
              "run `shale meta set-aside` on the drives whose history is to be discarded "
              "directory=%s recovery=%016" PRIx64 " other_recovery=%016" PRIx64,
              directory, found->lineage[0].id, newest->lineage[0].id);
    return FAIL(ERR_MISMATCH, "independent recoveries directory=%s", directory);
}

enum err meta_incarnation_load(struct io *io, const char *const *directories, uint32_t count,
                               const uint8_t cluster_id[16], struct meta_incarnation *incarnation)
{
    struct meta_incarnation newest = *incarnation;
    const char *damaged = NULL;
    for (uint32_t i = 0; i < count; i++) {
        struct meta_incarnation found;
        if (directories[i] == NULL)
            continue;
        enum err err = read_drive(io, directories[i], cluster_id, &found);
        if (err == ERR_CANCELED || err == ERR_BUSY || err == ERR_UNSUPPORTED)
            return err;
        if (err == ERR_CORRUPT)
            damaged = directories[i];
        if (err == OK)
            TRY(merge(directories[i], &found, &newest));
    }
    if (damaged != NULL && newest.number == 0) {
        log_error("meta: cannot read %s." CURRENT ": it is damaged; copy it from another drive or "
                  "host, or delete it if no drive or host from before the last recovery can return",
                  damaged);
        return FAIL(ERR_CORRUPT, "damaged incarnation file directory=%s", damaged);
    }
    *incarnation = newest;
    return OK;
}

/* --- writing --- */

static struct bytes encode(const uint8_t *cluster_id, const struct meta_incarnation *incarnation)
{
    assert(incarnation->number > 0);
    struct bytes text = {.max = FILE_BYTES_MAX};
    bytes_append(&text, slice_of(magic, sizeof magic));
    encode_u8(&text, FILE_VERSION);
    bytes_append(&text, slice_of(cluster_id, CLUSTER_ID_BYTES));
    meta_incarnation_encode(incarnation, &text);
    encode_u32(&text, crc32c_update(0, bytes_slice(&text)));
    return text;
}

enum err incarnation_announce(struct io *io, const char *directory, const uint8_t cluster_id[16],
                              const struct meta_incarnation *incarnation)
{
    AUTO_STRING path = path_beside(directory, PENDING);
    AUTO_VALUE(bytes) text = encode(cluster_id, incarnation);
    return small_file_write(io, path, bytes_slice(&text));
}

enum err meta_incarnation_store(struct io *io, const char *directory, const uint8_t cluster_id[16],
                                const struct meta_incarnation *incarnation)
{
    if (incarnation->number == 0)
        return OK;
    AUTO_STRING path = path_beside(directory, CURRENT);
    AUTO_VALUE(bytes) text = encode(cluster_id, incarnation);
    TRY(small_file_write_twice(io, path, bytes_slice(&text)));
    /* Also when it was there: the process that renamed it may have been killed before its sync. */
    TRY(io_sync_parent(io, directory));
    AUTO_STRING pending = path_beside(directory, PENDING);
    enum err err = io_unlink(io, pending);
    if (err == OK)
        err = io_sync_parent(io, directory);
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err incarnation_forget(struct io *io, const char *directory, const char *keep_in)
{
    static const char *const names[] = {PENDING, CURRENT "-copy", CURRENT};
    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++) {
        AUTO_STRING path = path_beside(directory, names[i]);
        AUTO_STRING kept = keep_in == NULL ? NULL : mem_format("%s/%s", keep_in, names[i]);
        enum err err = kept == NULL ? io_unlink(io, path) : io_rename(io, path, kept);
        if (err != ERR_NOT_FOUND)
            TRY(err);
    }
    return io_sync_parent(io, directory);
}
