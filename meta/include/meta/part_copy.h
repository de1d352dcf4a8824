/* A part of an upload that shares the blocks of an existing part or object (I515). */
#pragma once
#include "meta/client.h"

struct part_copy {
    uint64_t source_bucket_id;
    struct slice source_key;
    uint64_t source_stamp, source_serial;
    /* As meta_object_parts lists it. Both 0: all of a version with LAYOUT_BLOCKS. */
    uint32_t source_part_number;
    uint64_t source_part_id;

    uint64_t bucket_id;
    struct slice key;
    uint64_t upload_id;
    uint32_t part_number; /* 1..META_PARTS_MAX */
    uint64_t bytes;
    struct object_etag etag;
    struct object_checksum checksum;
};

/* False if the two keys are known to be in different key ranges. */
bool meta_part_copy_is_possible(struct meta_client *client, const struct part_copy *copy);

/* Replaces an earlier part of that number, and counts toward the quota like meta_part_put.
 * ERR_NOT_FOUND  no such upload.
 * ERR_STALE      the source is gone, has changed, or is not in the upload's storage class.
 * ERR_MOVED      the keys are in different key ranges.
 * ERR_INVALID    the source or the upload is encrypted. */
enum err meta_part_copy(struct io *io, struct meta_client *client, const struct part_copy *copy,
                        struct object_written *out_written);
