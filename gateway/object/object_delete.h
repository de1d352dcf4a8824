/* Deleting an object or one of its versions. Sends no response. */
#pragma once
#include "context.h"

struct object_deletion {
    struct slice key;           /* valid (s3_key_check) */
    struct version_ref version; /* VERSION_LATEST: a bucket with versioning gets a delete marker */
    struct slice version_id;    /* as sent, for policies */
    struct write_conditions conditions;
    struct slice if_match; /* the condition on the ETag as policies see it; data NULL: none */
};

/* Delete from context->bucket; S3_OK also when there was nothing to delete. The request is an
 * authorized DeleteObject of this key, or a DeleteObjects, for which the key is authorized here.
 * S3_ACCESS_DENIED, also for a locked version; errors of context_written. */
enum s3_error object_delete(struct io *io, struct context *context,
                            const struct object_deletion *deletion,
                            struct version_deleted *out_deleted);
/* Raise S3_INSUFFICIENT_STORAGE with a message that says which deletions free space. */
enum s3_error object_delete_fail_for_space(struct context *context, bool names_version);
