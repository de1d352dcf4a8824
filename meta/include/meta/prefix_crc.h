/* The CRC32C of the content of a version or part, which Google's clients expect of every object.
 *
 * It is stored with the number of bytes that it covers, and is never wrong for those (I390). Zero
 * covers none, as in versions from before this feature and in replicas. Readers extend it until
 * it covers the whole version. It is masked like the checksum that it accompanies. */
#pragma once
#include "base/crc.h"
#include "meta/client.h"
#include "meta/features.h"

static inline void prefix_crc_update(struct prefix_crc *crc, struct slice next)
{
    crc->value = crc32c_update(crc->value, next);
    crc->bytes += next.bytes;
}

/* Add that of the part at `offset`, unless bytes before it are not covered. */
static inline void prefix_crc_add_part(struct prefix_crc *crc, uint64_t offset,
                                       struct prefix_crc part)
{
    if (crc->bytes != offset)
        return;
    crc->value = crc32c_combine(crc->value, part.value, part.bytes);
    crc->bytes += part.bytes;
}

/* Store `crc` in the version, unless that has a longer one. This is no change to locks, events,
 * snapshots or replication. ERR_NOT_FOUND; ERR_STALE: its content has been replaced. */
enum err meta_version_extend_crc(struct io *io, struct meta_client *client,
                                 const struct object *object, struct prefix_crc crc);
