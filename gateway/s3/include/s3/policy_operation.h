/* The authorization table: for each operation, the actions that it requires and the condition keys
 * that its requests supply. docs/reference/authorization.md prints it.
 *
 * Sources: Amazon S3 User Guide, "Required permissions for Amazon S3 API operations"; Service
 * Authorization Reference, "Actions defined by Amazon S3". */
#pragma once
#include "s3/operation.h"
#include "s3/policy_key.h"

/* The property of a request that makes an additional action necessary. */
enum s3_requirement_trigger {
    S3_WHEN_ALWAYS,
    S3_WHEN_ACL, /* other than private and bucket-owner-full-control, which grant nothing */
    S3_WHEN_TAGS,
    S3_WHEN_RETENTION,
    S3_WHEN_LEGAL_HOLD,
    S3_WHEN_BYPASS,
    S3_WHEN_OBJECT_LOCK,
    S3_WHEN_OWNERSHIP,
};

struct s3_requirement {
    const char *action;
    enum s3_requirement_trigger trigger;
    bool deny_only; /* needs no Allow, but an explicit Deny refuses the request */
};

enum { S3_EXTRA_ACTIONS_MAX = 6 };

struct s3_operation_policy {
    const char *action;  /* NULL: the operation is not implemented, or policies do not govern it */
    const char *synonym; /* a name for this operation that MinIO policies use, or NULL */
    unsigned keys;       /* set of enum s3_key_group */
    bool reads_body;     /* the body or an object supplies keys, so the handler authorizes */
    bool reads_source;   /* also requires what GetObject requires, on the copy source */
    bool deletes_source; /* and what DeleteObject requires */
    struct s3_requirement extra[S3_EXTRA_ACTIONS_MAX]; /* up to the first without an action */
};

/* The row of `operation`; never NULL. */
const struct s3_operation_policy *s3_operation_policy(enum s3_operation operation);

/* The action that replaces `action` when the request names a version; often `action` itself. */
const char *s3_action_of_version(const char *action);
