/* Renaming an object of context->bucket (meta/rename.h). Sends no response. */
#pragma once
#include "context.h"
#include "meta/rename.h"

struct object_renaming {
    struct slice source_key; /* valid (s3_key_check) */
    /* What the client may have meant instead, or empty. It is never renamed, and must not exist. */
    struct slice mistakable_key;
    struct slice key; /* valid, or empty for that of the request */
    struct read_conditions source_conditions;
    struct write_conditions source_version; /* on its stamp */
    struct write_conditions conditions;     /* on the destination, as are the next two */
    struct slice if_modified_since, if_unmodified_since; /* as in struct read_conditions */
    struct slice client_token;                           /* empty: none */
};

/* Authorizes the request, which must be a RenameObject. S3_OK also if the client token shows that
 * the rename was done before. S3_NO_SUCH_KEY: there is no source. S3_PRECONDITION_FAILED,
 * S3_IDEMPOTENCY_PARAMETER_MISMATCH, S3_INVALID_REQUEST (the keys are the same, or the mistakable
 * key exists), and errors of context_written. */
enum s3_error object_rename(struct io *io, struct context *context,
                            const struct object_renaming *renaming,
                            struct object_written *out_written);

/* Its two authorizations: to rename this object to `key`, and to learn that a source is missing. */
enum s3_error object_rename_authorize(struct io *io, struct context *context,
                                      const struct object *source, struct slice key);
enum s3_error object_rename_authorize_missing(struct io *io, struct context *context,
                                              struct slice source_key);
