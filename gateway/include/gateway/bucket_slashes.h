/* The setting that says what a leading slash means in a bucket
 * (docs/reference/import.md#leading-slashes).
 *
 * With MinIO's dialect, a bucket gets it at its creation. An older bucket gets it before the first
 * request that depends on it. Only an administrator changes it afterwards (I408). */
#pragma once
#include "meta/client.h"
#include "s3/minio_request.h"

enum slashes_source {
    SLASHES_BY_DEFAULT, /* no setting, and Amazon's dialect */
    /* The setting is due but cannot be stored, as at a standby. The rule
     * follows from the present keys. */
    SLASHES_PROVISIONAL,
    SLASHES_STORED,
};

struct bucket_slashes {
    enum slash_rule rule;
    enum slashes_source source;
};

/* Stores the setting first if that is due. */
enum err bucket_slashes_find(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                             struct bucket_slashes *out_slashes);

/* Find something that has a key with a leading slash, which SLASHES_STRIP does not admit.
 * out_use  such as "an open upload" or "snapshot NAME", which the caller frees; NULL: nothing. */
enum err bucket_slashes_find_use(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                 char **out_use);
