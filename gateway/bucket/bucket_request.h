/* The functions of gateway/bucket.h for the bucket of a request, in any protocol. They respond with
 * S3's errors. All but the first need context->bucket, and an authorized request. */
#pragma once
#include "context.h"

/* What a client asks for, besides the ACL, ownership and object lock in the request's headers. */
struct bucket_options {
    struct slice location; /* empty: the server's region */
    struct slice tags;     /* encoded */
    bool is_versioned;     /* needs s3:PutBucketVersioning */
    bool is_renameable;    /* as after directory_keep_renameable */
};
/* Authorize the creation, carry it out, and set context->bucket. */
enum s3_error bucket_request_create(struct io *io, struct context *context,
                                    const struct bucket_options *options);

/* An empty value removes the setting. */
enum s3_error bucket_request_configure(struct io *io, struct context *context,
                                       enum bucket_config_kind kind, struct slice value);
/* Enable or suspend versioning. */
enum s3_error bucket_request_set_versioning(struct io *io, struct context *context,
                                            bool is_enabled);

/* Fail unless the bucket can be deleted once it is empty. */
enum s3_error bucket_request_check_deletion(struct io *io, struct context *context);
/* S3_BUCKET_NOT_EMPTY only for objects and versions, because tools then delete them. */
enum s3_error bucket_request_delete(struct io *io, struct context *context);
