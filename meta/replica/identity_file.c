/* See identity_file.h. */
#include "identity_file.h"

#include "base/crc.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/bad_sectors.h"

#include <inttypes.h>
#include <string.h>

enum {
    COPY_BYTES = IO_SECTOR_BYTES,
    COPIES = 2,
    FILE_BYTES = COPIES * COPY_BYTES,
    VERSION = 1,
    VERSION_AT = 8,
    CLUSTER_AT = 16,
    LOG_AT = 32,
    REPLICA_AT = 48,
    GROUP_AT = 56,
    CRC_AT = 64,
};
static const char magic[VERSION_AT] = {'S', 'H', 'A', 'L', 'E', 'M', 'T', 'A'};

enum err identity_file_create(struct io *io, const char *directory,
                              const struct identity_file *identity)
{
    AUTO_STRING path_new = mem_format("%s/identity.new", directory);
    AUTO_STRING path = mem_format("%s/identity", directory);
    AUTO(file) file = NULL;
    AUTO(buf) buf = buf_new(COPY_BYTES);
    uint8_t *at = buf->data;
    memset(at, 0, COPY_BYTES);
    memcpy(at, magic, sizeof magic);
    store_u32(at + VERSION_AT, VERSION);
    memcpy(at + CLUSTER_AT, identity->replica.cluster_id, sizeof identity->replica.cluster_id);
    memcpy(at + LOG_AT, identity->log_id, LOG_ID_BYTES);
    store_u64(at + REPLICA_AT, identity->replica.replica_id);
    store_u64(at + GROUP_AT, identity->replica.group_id);
    store_u32(at + CRC_AT, crc32c_update(0, slice_of(at, CRC_AT)));
    TRY(io_open(io, path_new, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE, &file));
    struct io_part copy = {.buf = buf, .bytes = COPY_BYTES};
    TRY(io_write(io, file, (struct io_part[COPIES]){copy, copy}, COPIES, 0, 0));
    TRY(io_sync(io, file));
    return io_rename(io, path_new, path);
}

static bool is_intact(const uint8_t *copy)
{
    return memcmp(copy, magic, sizeof magic) == 0 &&
           load_u32(copy + CRC_AT) == crc32c_update(0, slice_of(copy, CRC_AT));
}

/* *out_intact is the offset of the first intact copy in `buf`. */
static enum err read_copies(struct io *io, struct file *file, struct buf *buf, size_t *out_intact,
                            size_t *out_bytes)
{
    uint32_t errors_left = 1;
    memset(buf->data, 0, FILE_BYTES);
    TRY(io_read_around_errors(io, file, buf, FILE_BYTES, 0, &errors_left, out_bytes));
    *out_intact = is_intact(buf->data) ? 0 : COPY_BYTES;
    if (is_intact(buf->data + *out_intact))
        return OK;
    return FAIL(errors_left == 0 ? ERR_IO : ERR_CORRUPT, "%s is damaged", file_path(file));
}

/* Before version 15, the file had one copy. */
static bool has_damaged_copy(const struct buf *buf, size_t intact, size_t bytes)
{
    return bytes > COPY_BYTES && !is_intact(buf->data + COPY_BYTES - intact);
}

enum err identity_file_read(struct io *io, struct file *file, struct identity_file *out_identity)
{
    AUTO(buf) buf = buf_new(FILE_BYTES);
    size_t intact = 0, bytes = 0;
    TRY(read_copies(io, file, buf, &intact, &bytes));
    const uint8_t *at = buf->data + intact;
    if (load_u32(at + VERSION_AT) != VERSION)
        return FAIL(ERR_UNSUPPORTED, "%s has unsupported version=%" PRIu32, file_path(file),
                    load_u32(at + VERSION_AT));
    *out_identity = (struct identity_file){
        .replica = {.replica_id = load_u64(at + REPLICA_AT), .group_id = load_u64(at + GROUP_AT)},
        .has_damaged_copy = has_damaged_copy(buf, intact, bytes)};
    memcpy(out_identity->replica.cluster_id, at + CLUSTER_AT,
           sizeof out_identity->replica.cluster_id);
    memcpy(out_identity->log_id, at + LOG_AT, LOG_ID_BYTES);
    return OK;
}

enum err identity_file_repair(struct io *io, struct file *file, bool *out_was_damaged)
{
    AUTO(buf) buf = buf_new(FILE_BYTES);
    size_t intact = 0, bytes = 0;
    TRY(read_copies(io, file, buf, &intact, &bytes));
    size_t other = COPY_BYTES - intact;
    *out_was_damaged = has_damaged_copy(buf, intact, bytes);
    if (is_intact(buf->data + other))
        return OK;
    if (*out_was_damaged)
        log_warn("meta: repairing a damaged sector file=%s offset=%zu", file_path(file), other);
    struct io_part part = {.buf = buf, .offset = intact, .bytes = COPY_BYTES};
    return io_write(io, file, &part, 1, other, WRITE_DURABLE);
}
