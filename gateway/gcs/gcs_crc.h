/* The CRC32C of a version whose row does not show one: it is computed from the data and stored
 * (meta/prefix_crc.h), or unmasked with the data key. */
#pragma once
#include "gcs_hashes.h"

enum gcs_crc_effort {
    GCS_CRC_REQUESTED,  /* clients verify with it: read for up to ten seconds per exchange */
    GCS_CRC_INCIDENTAL, /* listings and ranges: only what fits 32 MiB and a second */
};

/* Fill in hashes->crc32c if it is empty, the response will show it, and the caller may read the
 * object, which is in the bucket of the current inner request. After an error, or when the time
 * is up, it stays empty, and the next call continues where this one has stopped. */
void gcs_crc_supply(struct io *io, struct gcs_call *call, const struct object *object,
                    enum gcs_crc_effort effort, struct gcs_hashes *hashes);
