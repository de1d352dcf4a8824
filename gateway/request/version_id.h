/* How versions are called: 16 hex digits of the stamp, or "null" for the one that has no id. */
#pragma once
#include "context.h"

enum { VERSION_ID_CHARS = 16 };
struct version_id {
    char text[VERSION_ID_CHARS + 1];
};
struct version_id version_id_of(bool has_id, uint64_t stamp);

/* The version that a request means by `text`; data NULL: it names none, and means the latest.
 * S3_INVALID_ARGUMENT: nothing can be called so. */
enum s3_error version_id_parse(struct context *context, struct slice text,
                               struct version_ref *out_ref);
/* Of the query's versionId. */
enum s3_error version_id_asked(struct context *context, struct version_ref *out_ref);
/* Look up a version that a client names. A snapshot has only null versions, and a recovery point
 * also those with an id. `since` is as for meta_version_find_since, or NULL. */
enum err version_id_find(struct io *io, struct meta_client *meta, struct meta_read_point *since,
                         const struct bucket *bucket, struct slice key, struct version_ref ref,
                         bool inline_too, struct object **out_object);

/* x-amz-version-id of what was written, when it has one of its own. */
void version_id_written(struct context *context, const struct object_written *written);
/* The same of what is read; also "null" in a bucket with versioning. */
void version_id_read(struct context *context, const struct object *object);
