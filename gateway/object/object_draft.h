/* What a write asks for, and what it has stored.
 *
 * The functions that write objects (object_put.h, object_copy.h, multipart.h) take their options
 * from context->request, which has been authorized, and its bucket from context->bucket. They send
 * no response and add no response header, so that every protocol can use them. */
#pragma once
#include "encryption.h"

/* Everything about a new version except its bytes. Declare it with AUTO_VALUE and zero. */
struct object_draft {
    struct write_conditions conditions;
    uint8_t storage_class;
    struct encryption encryption;
    struct object_protection protection;       /* borrows from `acl` */
    struct bytes acl, attributes, tags;        /* encoded */
    enum checksum_algorithm checksum;          /* to compute; NONE: the operation's default */
    enum checksum_type checksum_type;          /* of an upload that has a `checksum` */
    struct write_conditions source_conditions; /* of a copy, on the version that it reads */
    struct write_conditions upload_conditions; /* that a multipart upload keeps */
    /* Limits of S3 that other protocols lack. */
    bool allows_any_size;       /* a put continues in parts, and a copy shares, beyond 5 GiB */
    bool allows_unchanged_copy; /* of an object onto itself */
};
/* Erases the keys too. */
void object_draft_deinit(struct object_draft *draft);

/* Fill the draft from the headers of a PutObject or CreateMultipartUpload, or from the fields of a
 * PostObject, whose tags the caller sets. The caller may then change it. */
enum s3_error object_draft_read(struct io *io, struct context *context, struct object_draft *draft);
/* Set `checksum` from x-amz-checksum-algorithm, if it is there. S3_INVALID_REQUEST. */
enum s3_error object_draft_read_checksum(struct context *context, struct object_draft *draft);

/* A version or a part that has been committed. */
struct object_stored {
    struct object_written written;
    uint64_t bytes;
    struct object_etag etag;
    struct object_checksum checksum; /* as clients see it, never masked */
    struct slice tags;               /* borrowed from the other arguments of the write */
};
