/* Lets applications keep MinIO's version ids, keys with a leading slash, ignored ACLs
 * (docs/reference/import.md#references-and-habits), forms and derived content types. This applies
 * to S3 requests in a cluster with MinIO's dialect, except that slashes follow
 * gateway/bucket_slashes.h. Requests that have none of these cost no lookup.
 *
 * Names are resolved before authorization, so that fails only if the metadata does. */
#pragma once
#include "context.h"

/* Choose how a new form is read. */
enum s3_error minio_names_prepare_form(struct io *io, struct context *context,
                                       struct s3_form *form);
/* Set the s3_minio_meaning of the verified request. */
enum s3_error minio_names_resolve_request(struct io *io, struct context *context);

/* An object that a header or the body names. */
struct named_object {
    struct slice key;           /* valid; may be replaced by `spelling` */
    struct slice version_id;    /* as sent, or empty */
    struct version_ref version; /* as parsed from it; may be replaced */
    uint64_t upload_id;         /* or 0 */
};
/* *spelling is empty before, and afterwards unless it holds the key. */
enum s3_error minio_names_resolve(struct io *io, struct context *context,
                                  const struct bucket *bucket, struct named_object *named,
                                  struct bytes *spelling);

/* Call this before an authorized request of any protocol writes to the resolved `key`.
 * S3_INVALID_ARGUMENT: it is new and starts with a slash, and the bucket strips those (I408). */
enum s3_error minio_names_check_write(struct io *io, struct context *context, struct slice key);

/* Call this before an authorized request removes the stored `key`. If that is "/a" in a mixed
 * bucket, and "a" exists too, "a" is marked so that "/a" does not come to mean it. A retry would
 * remove it otherwise. S3_INVALID_BUCKET_STATE: both exist in a bucket that strips slashes. */
enum s3_error minio_names_keep_apart(struct io *io, struct context *context, struct slice key);
