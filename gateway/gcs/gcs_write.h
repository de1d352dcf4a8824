/* What a call asks of the object that it creates. */
#pragma once
#include "gcs_encryption.h"
#include "gcs_hashes.h"
#include "gcs_preconditions.h"
#include "object_draft.h"

/* Declare it with AUTO_VALUE, and set `call`, `bucket` and `key`. */
struct gcs_write {
    struct gcs_call *call;
    struct slice bucket, key;
    struct gcs_preconditions preconditions;
    struct gcs_hashes hashes;   /* that the content must have */
    struct slice storage_class; /* data NULL: the bucket's default */
    struct bytes attributes;
    bool has_metadata; /* the resource has an editable member */
    /* Those of gcs_encryption_headers, if the caller sets them, then the class and the hashes. */
    struct s3_header headers[GCS_ENCRYPTION_HEADERS + 3];
};
void gcs_write_deinit(struct gcs_write *write);

/* Refuse the members of an object resource that are not supported, and a name or a bucket that
 * differs from these. Unknown and read-only members are ignored, as at Google. */
enum s3_error gcs_resource_check(struct gcs_call *call, json_t *resource, struct slice bucket,
                                 struct slice key);
/* Fill in the rest from the call and from `resource`, which it borrows and which may be NULL. */
enum s3_error gcs_write_read(struct gcs_write *write, json_t *resource);

/* An inner PutObject or CreateMultipartUpload, which borrows from `write`. */
struct inner_request gcs_write_request(struct gcs_write *write, enum s3_operation operation);
/* object_draft_read for such a request. The object will have a CRC32C. */
enum s3_error gcs_write_draft(struct io *io, const struct gcs_write *write,
                              struct object_draft *draft);
/* Store `body` as the object, and make call->response its resource. */
enum s3_error gcs_write_put(struct io *io, struct gcs_write *write, struct body_source body);
/* Begin a resumable upload, and respond with `status` and its session URL (gcs_resumable.c). */
enum s3_error gcs_write_begin_resumable(struct io *io, struct gcs_write *write, unsigned status);
/* Make the object a copy of `source`, under the call's preconditions on that (gcs_copy.c). */
enum s3_error gcs_write_copy(struct io *io, const struct gcs_write *write, struct gcs_read source);
