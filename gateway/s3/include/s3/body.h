/* Request bodies in XML: fed in slices of any size, typed when finished.
 *
 * This is the only XML reader. It refuses a DOCTYPE, any entity but XML's five, documents that are
 * not UTF-8, bodies above body_bytes_max, thousands of different names, and impossible values. An
 * element or attribute that the schema of the document does not have in that place, a repeated
 * element and text between elements are refused with a message that names them: skipping one could
 * turn a narrow request into a wide one. Like S3 it does not look at namespaces or at the order of
 * elements. Its memory is at most a small multiple of body_bytes_max(kind). The result does not
 * depend on how the body was split. */
#pragma once
#include "base/own.h"
#include "base/slice.h"
#include "s3/checksum.h"
#include "s3/cors.h"
#include "s3/error.h"
#include "s3/lock.h"
#include "s3/notification.h"
#include "s3/replication.h"
#include "s3/sse.h"
#include "s3/tagging.h"
#include "s3/website.h"
#include <stdbool.h>
#include <stdint.h>

enum body_kind {
    BODY_DELETE,                /* DeleteObjects */
    BODY_COMPLETE_MULTIPART,    /* CompleteMultipartUpload */
    BODY_CREATE_BUCKET,         /* CreateBucket; an empty body is an empty configuration */
    BODY_ACCESS_CONTROL_POLICY, /* PutBucketAcl, PutObjectAcl */
    BODY_TAGGING,               /* PutBucketTagging, PutObjectTagging */
    BODY_CORS,                  /* PutBucketCors */
    BODY_VERSIONING,            /* PutBucketVersioning */
    BODY_PUBLIC_ACCESS_BLOCK,   /* PutPublicAccessBlock */
    BODY_OWNERSHIP_CONTROLS,    /* PutBucketOwnershipControls */
    BODY_LIFECYCLE,             /* PutBucketLifecycleConfiguration */
    BODY_OBJECT_LOCK,           /* PutObjectLockConfiguration */
    BODY_RETENTION,             /* PutObjectRetention */
    BODY_LEGAL_HOLD,            /* PutObjectLegalHold */
    BODY_RESTORE,               /* RestoreObject; yields no values */
    BODY_ENCRYPTION,            /* PutBucketEncryption */
    BODY_WEBSITE,               /* PutBucketWebsite */
    BODY_NOTIFICATION,          /* PutBucketNotificationConfiguration */
    BODY_REPLICATION,           /* PutBucketReplication */
    /* Settings with one supported value. They yield nothing, and refuse any other. */
    BODY_LOGGING,         /* PutBucketLogging */
    BODY_ACCELERATE,      /* PutBucketAccelerateConfiguration */
    BODY_REQUEST_PAYMENT, /* PutBucketRequestPayment */
    BODY_TAG_RESOURCE,    /* TagResource of S3 Control; yields `tagging` */
};

enum {
    BODY_KIND_COUNT = 22,
    BODY_DEPTH_MAX = 16,
    BODY_DELETE_COUNT_MAX = 1000,
    BODY_PART_COUNT_MAX = 10000,
    BODY_GRANT_COUNT_MAX = 100,
    BODY_TEXT_BYTES_MAX = 4096, /* one value: above it the body is malformed */
};

/* All slices of a result point into the parser and live as long as it does. Optional ones that
 * were not in the body, or were empty, have bytes == 0. Entity tags have lost their quotes. */
struct body_delete_object {
    struct slice key;                /* 1..BODY_TEXT_BYTES_MAX bytes: KeyTooLong is for each key */
    struct slice version_id;         /* "null" is passed on as it is */
    struct slice etag;               /* delete only if it is this one, or "*" */
    struct slice last_modified_time; /* text as sent */
    bool has_size;
    uint64_t size;
};
struct body_delete {
    bool quiet;
    uint32_t object_count; /* 1..BODY_DELETE_COUNT_MAX */
    const struct body_delete_object *objects;
};

struct body_part {
    uint32_t part_number; /* 1..UINT32_MAX: above 10000 no such part exists */
    struct slice etag;
    struct checksum checksum; /* algorithm NONE when none was sent */
};
struct body_complete_multipart {
    uint32_t part_count; /* 1..BODY_PART_COUNT_MAX */
    bool ascending;      /* part numbers grow strictly; if not: InvalidPartOrder */
    const struct body_part *parts;
};

struct body_tagging {
    uint32_t tag_count; /* any that fits into the body: see tags_check */
    const struct tag *tags;
};

struct body_create_bucket {
    struct slice location_constraint;
    struct body_tagging tagging;
};

struct body_cors {
    uint32_t field_count; /* at least one rule: see cors_check */
    const struct cors_field *fields;
};

struct body_versioning {
    bool has_status, enabled, wants_mfa;
};

struct body_public_access_block {
    bool block_acls, ignore_acls, block_policy, restrict_buckets;
};

struct body_ownership_controls {
    struct slice object_ownership;
};

struct lifecycle_rule;
struct body_lifecycle {
    uint32_t rule_count;                /* 1..LIFECYCLE_RULES_MAX */
    const struct lifecycle_rule *rules; /* ids can be empty or repeated: see lifecycle_parse */
};

struct body_notification {
    uint32_t rule_count; /* 0..NOTIFICATION_RULES_MAX */
    const struct notification_rule *rules;
};

enum body_grantee_type { BODY_GRANTEE_USER, BODY_GRANTEE_GROUP, BODY_GRANTEE_EMAIL };
enum body_permission {
    BODY_PERMISSION_FULL_CONTROL,
    BODY_PERMISSION_READ,
    BODY_PERMISSION_WRITE,
    BODY_PERMISSION_READ_ACP,
    BODY_PERMISSION_WRITE_ACP,
};
struct body_grant {
    enum body_grantee_type type;
    struct slice grantee; /* canonical user id, group URI or email address */
    enum body_permission permission;
};
struct body_access_control_policy {
    struct slice owner_id; /* not empty */
    uint32_t grant_count;  /* 0..BODY_GRANT_COUNT_MAX */
    const struct body_grant *grants;
};

struct body {
    enum body_kind kind;
    union {
        struct body_delete delete;
        struct body_complete_multipart complete;
        struct body_create_bucket create_bucket;
        struct body_access_control_policy access_control_policy;
        struct body_tagging tagging;
        struct body_cors cors;
        struct body_versioning versioning;
        struct body_public_access_block public_access_block;
        struct body_ownership_controls ownership_controls;
        struct body_lifecycle lifecycle;
        struct lock_configuration object_lock;
        struct lock_retention retention;
        struct body_notification notification;
        bool legal_hold;
        struct website website;
        struct sse_bucket_rule encryption;
        struct s3_replication replication;
    };
};

/* Most bytes a body of this kind may have; a longer Content-Length can be refused before
 * reading. */
uint32_t body_bytes_max(enum body_kind kind);

/* Prepare libxml2: once in main, before the first thread. */
void body_library_init(void);

struct body_parser;
/* `failure` (may be NULL) outlives the parser and gets what the answer to an error should say. */
struct body_parser *body_parser_new(enum body_kind kind, struct s3_failure *failure);
void body_parser_free(struct body_parser *parser);
/* The next bytes, any number of them. The first error stays: every later call returns it too.
 *
 * S3_MALFORMED_XML (S3_MALFORMED_ACL for an access control policy): see above.
 * S3_NOT_IMPLEMENTED: an element of a feature that Shale does not have.
 * S3_INVALID_REQUEST: a lifecycle rule without an action, or with one that its filter rules out;
 * replication rules that conflict.
 * S3_MAX_MESSAGE_LENGTH_EXCEEDED: more than body_bytes_max.
 * S3_INVALID_ARGUMENT: a part number below 1; a part's checksum that is not base64 of the right
 * length, or more than one checksum in a part; a number or date out of range. */
enum s3_error body_parser_feed(struct body_parser *parser, struct slice data);
/* The body is complete. Errors as body_parser_feed. */
enum s3_error body_parser_finish(struct body_parser *parser, const struct body **out_body);
DEFINE_AUTO(body_parser, body_parser_free)
/* Feed a complete document and finish. Errors as body_parser_feed. */
enum s3_error body_parser_read(struct body_parser *parser, struct slice document,
                               const struct body **out_body);
