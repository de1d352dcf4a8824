/* For each action that Shale checks, what MinIO checks for the same request. */
#pragma once
#include <jansson.h>
#include <stdbool.h>

enum minio_scope {
    MINIO_OBJECT,
    MINIO_BUCKET,
    MINIO_SERVICE,    /* matched like a bucket without a name */
    MINIO_OBJECT_ACL, /* Shale checks the object, and MinIO its bucket */
    MINIO_SCOPE_COUNT,
};

enum {
    MINIO_VERSION = 1 << 0,     /* the request names or lists versions */
    MINIO_OWN_DENY = 1 << 1,    /* a Deny of the action's own name applies too */
    MINIO_OWN_ALLOW = 1 << 2,   /* so does an Allow */
    MINIO_STORED_TAGS = 1 << 3, /* MinIO gives all tag conditions the object's tags */
    MINIO_UPLOAD = 1 << 4,      /* only as part of an upload */
    MINIO_SYNONYM = 1 << 5,     /* Shale does not need it beside the action that MinIO checks */
    MINIO_SNAPSHOT = 1 << 6,    /* see S3_READ_SNAPSHOT */
};

struct minio_action {
    const char *name;
    const char *checked; /* by MinIO */
    enum minio_scope scope;
    unsigned flags;
};

enum { MINIO_ACTIONS_MAX = 80 };
/* Row `index` of the table, or NULL past its end. */
const struct minio_action *minio_action_at(size_t index);

/* Whether MinIO finds `name` among the statement's actions, which are arrays. */
bool minio_action_is_named(const json_t *statement, const char *name);
/* Whether the pattern means something only in Shale, as s3:PutObjectAcl does. */
bool minio_action_is_shales(const char *text);
/* Whether the translated statement must cover the row. */
bool minio_action_is_covered(const json_t *statement, const struct minio_action *action);
/* Note the requests that Shale refuses under statement `index`, although MinIO did not. */
void minio_action_note_losses(const json_t *statement, bool of_bucket, size_t index, json_t *notes);
/* Shale has one admin: action for several of MinIO's. Add those that a Deny needs, with notes. */
void minio_action_extend_denial(json_t *statement, size_t index, json_t *notes);
/* Remove admin:ListUsers from an Allow that lacks some of what it shows in Shale, with a note.
 * False: no action is left. */
bool minio_action_limit_grant(json_t *statement, size_t index, json_t *notes);
