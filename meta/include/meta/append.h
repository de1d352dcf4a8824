/* Appending to the current version of a key, in a bucket that has never had versioning. Errors:
 * meta/client.h.
 *
 * An append replaces the version by one with a new stamp and time, and with the same attributes,
 * tags, ACL, storage class and data key. The new bytes become its next part; the blocks of an
 * object without parts become part 1. No earlier part changes, so a read in progress goes on. */
#pragma once
#include "meta/client.h"

struct object_append {
    uint64_t stamp, offset; /* and the size of the version that was read */
    /* Above that of the last part. 0: `put` has the former bytes too, which is required if the
     * version is inline, packed or empty. */
    uint32_t part_number;
    struct object_put put; /* with the version's storage class and envelope */
    /* Of the whole object afterwards. */
    struct object_etag etag;
    struct object_checksum checksum;
};

/* ERR_MISMATCH: the size is not `offset`. ERR_STALE: the version is gone or in another storage
 * class, or the bucket has got versioning. Other errors as for meta_object_put. */
enum err meta_object_append(struct io *io, struct meta_client *client,
                            const struct object_append *append, struct object_written *out_written);
