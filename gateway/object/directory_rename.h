/* Renaming a directory of context->bucket: every current object whose key starts with one prefix
 * gets another prefix. Sends no response.
 *
 * Each object is renamed as by object_rename.h, with the same permissions, versions and events. A
 * directory's marker, the object whose key is the prefix itself, is one of them. Noncurrent
 * versions and multipart uploads in progress stay where they are.
 *
 * The rename is atomic: no lookup sees a part of it, and an error or a crash leaves all or nothing.
 * Requests for the two directories wait while a large one is renamed. If one key range holds both,
 * no data moves. Otherwise all data is written again before the commit.
 *
 * Both names are in one bucket, so the caller refuses a rename to another. Its guard (meta/paths.h)
 * checks that the destination and its parents are no files, and that the source's parent stays. */
#pragma once
#include "context.h"

struct directory_renaming {
    struct slice source, destination; /* prefixes that end with a slash, such as "a/b/" */
    bool replaces_empty;              /* the destination may exist, if it has only its marker */
};

enum directory_outcome {
    DIRECTORY_RENAMED,
    /* Nothing was changed: */
    DIRECTORY_INSIDE_SOURCE, /* the destination is the source, or is below it */
    DIRECTORY_SOURCE_MISSING,
    DIRECTORY_DESTINATION_EXISTS,    /* it has only its marker, and `replaces_empty` is false */
    DIRECTORY_DESTINATION_NOT_EMPTY, /* also if the source is below it */
};

/* context->request must be a RenameObject for the bucket. Its key is not used, and it needs no
 * headers. This authorizes it for every object, or for the source as a key if that is missing. Sets
 * *out_outcome on S3_OK. These errors also mean that nothing was changed:
 *
 * S3_ACCESS_DENIED    for some key. Object lock refuses nothing, since a locked version stays
 *                     under its key, behind a delete marker
 * S3_KEY_TOO_LONG     some key would exceed 1,024 bytes
 * S3_QUOTA_EXCEEDED   a bucket with versions keeps the sources, so its usage grows
 * S3_SLOW_DOWN        an event queue is full, or the directories stay busy
 * S3_NO_SUCH_BUCKET, S3_INSUFFICIENT_STORAGE, and the errors of s3_key_check for a prefix
 *
 * After any other error the rename may have been committed, and then completes by itself. */
enum s3_error directory_rename(struct io *io, struct context *context,
                               const struct directory_renaming *renaming,
                               enum directory_outcome *out_outcome);

/* Before many keys are authorized: each decision would otherwise read these from the root. */
enum s3_error directory_load_access_settings(struct io *io, struct context *context);

/* Keep key ranges from splitting inside context->bucket from now on, so that its directories can be
 * renamed without moving data. Call it for each write that has been authorized, whatever its
 * operation: a repeated call costs one cached lookup. It does nothing if an administrator has
 * allowed splits in this bucket. */
enum s3_error directory_keep_renameable(struct io *io, struct context *context);
