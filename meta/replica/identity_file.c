/* See identity_file.h. */
#include "identity_file.h"

#include "base/crc.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/small_file.h"

#include <inttypes.h>
#include <string.h>

enum {
    FILE_BYTES = 4096,
    VERSION = 1,
    VERSION_AT = 8,
    CLUSTER_AT = 16,
    LOG_AT = 32,
    REPLICA_AT = 48,
    GROUP_AT = 56,
    CRC_AT = 64,
};
static const char magic[VERSION_AT] = {'S', 'H', 'A', 'L', 'E', 'M', 'T', 'A'};

enum err identity_file_write(struct io *io, const char *directory,
                             const struct identity_file *identity)
{
    AUTO_STRING path = mem_format("%s/identity", directory);
    uint8_t at[FILE_BYTES] = {0};
    memcpy(at, magic, sizeof magic);
    store_u32(at + VERSION_AT, VERSION);
    memcpy(at + CLUSTER_AT, identity->replica.cluster_id, sizeof identity->replica.cluster_id);
    memcpy(at + LOG_AT, identity->log_id, LOG_ID_BYTES);
    store_u64(at + REPLICA_AT, identity->replica.replica_id);
    store_u64(at + GROUP_AT, identity->replica.group_id);
    store_u32(at + CRC_AT, crc32c_update(0, slice_of(at, CRC_AT)));
    return small_file_write_twice(io, path, slice_of(at, sizeof at));
}

static enum err decode(struct slice content, void *context)
{
    struct identity_file *identity = context;
    const uint8_t *at = content.data;
    if (content.bytes < FILE_BYTES || memcmp(at, magic, sizeof magic) != 0 ||
        load_u32(at + CRC_AT) != crc32c_update(0, slice_of(at, CRC_AT)))
        return FAIL(ERR_CORRUPT, "the identity of a replica is damaged");
    if (load_u32(at + VERSION_AT) != VERSION)
        return FAIL(ERR_UNSUPPORTED, "the identity of a replica has unsupported version=%" PRIu32,
                    load_u32(at + VERSION_AT));
    *identity = (struct identity_file){
        .replica = {.replica_id = load_u64(at + REPLICA_AT), .group_id = load_u64(at + GROUP_AT)}};
    memcpy(identity->replica.cluster_id, at + CLUSTER_AT, sizeof identity->replica.cluster_id);
    memcpy(identity->log_id, at + LOG_AT, LOG_ID_BYTES);
    return OK;
}

enum err identity_file_read(struct io *io, const char *directory,
                            struct identity_file *out_identity)
{
    AUTO_STRING path = mem_format("%s/identity", directory);
    return small_file_read_twice(io, path, decode, out_identity, &out_identity->was_damaged);
}

enum err identity_file_repair(struct io *io, const char *directory, bool *out_was_damaged)
{
    struct identity_file identity;
    TRY(identity_file_read(io, directory, &identity));
    *out_was_damaged = identity.was_damaged;
    if (identity.was_damaged)
        log_warn("meta: repairing a damaged sector file=%s/identity", directory);
    return identity_file_write(io, directory, &identity);
}
