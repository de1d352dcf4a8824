/* See s3/policy_operation.h. */
#include "s3/policy_operation.h"

#include <assert.h>

enum {
    VERSION = S3_KEYS_VERSION | S3_KEYS_EXISTING_TAGS,
    CONDITIONAL = S3_KEYS_IF_MATCH | S3_KEYS_IF_NONE_MATCH,
    NEW_OBJECT = S3_KEYS_EXISTING_TAGS | S3_KEYS_REQUEST_TAGS | S3_KEYS_ACL | S3_KEYS_RETENTION |
                 S3_KEYS_LEGAL_HOLD | S3_KEYS_STORAGE | S3_KEYS_CREATION,
};
#define NEW_OBJECT_ACTIONS                                                                         \
    {                                                                                              \
        {"s3:PutObjectAcl", S3_WHEN_ACL, false}, {"s3:PutObjectTagging", S3_WHEN_TAGS, false},     \
            {"s3:PutObjectRetention", S3_WHEN_RETENTION, false},                                   \
        {                                                                                          \
            "s3:PutObjectLegalHold", S3_WHEN_LEGAL_HOLD, false                                     \
        }                                                                                          \
    }
#define BYPASS {"s3:BypassGovernanceRetention", S3_WHEN_BYPASS, false}

static const struct s3_operation_policy table[S3_OP_END] = {
    [S3_OP_LIST_BUCKETS] = {.action = "s3:ListAllMyBuckets"},
    [S3_OP_CREATE_BUCKET] = {.action = "s3:CreateBucket",
                             .keys = S3_KEYS_NEW_BUCKET | S3_KEYS_ACL | S3_KEYS_BUCKET_REQUEST_TAGS,
                             .reads_body = true,
                             .extra = {{"s3:PutBucketAcl", S3_WHEN_ACL, false},
                                       {"s3:PutBucketOwnershipControls", S3_WHEN_OWNERSHIP, false},
                                       {"s3:PutBucketObjectLockConfiguration", S3_WHEN_OBJECT_LOCK,
                                        false},
                                       {"s3:PutBucketVersioning", S3_WHEN_OBJECT_LOCK, false},
                                       {"s3:TagResource", S3_WHEN_TAGS, false},
                                       {"s3:PutBucketTagging", S3_WHEN_TAGS, true}}},
    [S3_OP_HEAD_BUCKET] = {.action = "s3:ListBucket", .synonym = "s3:HeadBucket"},
    [S3_OP_DELETE_BUCKET] = {.action = "s3:DeleteBucket"},
    [S3_OP_GET_BUCKET_LOCATION] = {.action = "s3:GetBucketLocation"},
    [S3_OP_LIST_OBJECTS] = {.action = "s3:ListBucket", .keys = S3_KEYS_LISTING},
    [S3_OP_LIST_OBJECTS_V2] = {.action = "s3:ListBucket", .keys = S3_KEYS_LISTING},
    [S3_OP_LIST_OBJECT_VERSIONS] = {.action = "s3:ListBucketVersions", .keys = S3_KEYS_LISTING},
    [S3_OP_PUT_OBJECT] = {.action = "s3:PutObject",
                          .keys = NEW_OBJECT | CONDITIONAL,
                          .extra = NEW_OBJECT_ACTIONS},
    [S3_OP_POST_OBJECT] = {.action = "s3:PutObject",
                           .keys = NEW_OBJECT,
                           .reads_body = true,
                           .extra = NEW_OBJECT_ACTIONS},
    [S3_OP_GET_OBJECT] = {.action = "s3:GetObject", .keys = VERSION},
    [S3_OP_HEAD_OBJECT] = {.action = "s3:GetObject", .keys = VERSION},
    [S3_OP_DELETE_OBJECT] = {.action = "s3:DeleteObject",
                             .keys = VERSION | S3_KEYS_IF_MATCH,
                             .extra = {BYPASS}},
    [S3_OP_DELETE_OBJECTS] = {.action = "s3:DeleteObject",
                              .keys = VERSION | S3_KEYS_IF_MATCH,
                              .reads_body = true,
                              .extra = {BYPASS}},
    [S3_OP_COPY_OBJECT] = {.action = "s3:PutObject",
                           .keys = NEW_OBJECT | CONDITIONAL | S3_KEYS_COPY_SOURCE |
                                   S3_KEYS_METADATA_DIRECTIVE,
                           .reads_source = true,
                           .extra = NEW_OBJECT_ACTIONS},
    [S3_OP_RENAME_OBJECT] = {.action = "s3:PutObject",
                             .keys = NEW_OBJECT | CONDITIONAL,
                             .reads_body = true,
                             .reads_source = true,
                             .deletes_source = true},
    [S3_OP_GET_OBJECT_ATTRIBUTES] = {.action = "s3:GetObjectAttributes",
                                     .keys = VERSION,
                                     .extra = {{"s3:GetObject", S3_WHEN_ALWAYS, false}}},
    [S3_OP_CREATE_MULTIPART_UPLOAD] = {.action = "s3:PutObject",
                                       .keys = NEW_OBJECT,
                                       .extra = NEW_OBJECT_ACTIONS},
    [S3_OP_UPLOAD_PART] = {.action = "s3:PutObject", .keys = NEW_OBJECT},
    [S3_OP_UPLOAD_PART_COPY] = {.action = "s3:PutObject",
                                .keys = NEW_OBJECT | S3_KEYS_COPY_SOURCE,
                                .reads_source = true},
    [S3_OP_COMPLETE_MULTIPART_UPLOAD] = {.action = "s3:PutObject",
                                         .keys = NEW_OBJECT | CONDITIONAL},
    [S3_OP_ABORT_MULTIPART_UPLOAD] = {.action = "s3:AbortMultipartUpload",
                                      .keys = S3_KEYS_EXISTING_TAGS},
    [S3_OP_LIST_PARTS] = {.action = "s3:ListMultipartUploadParts", .keys = S3_KEYS_EXISTING_TAGS},
    [S3_OP_LIST_MULTIPART_UPLOADS] = {.action = "s3:ListBucketMultipartUploads",
                                      .keys = S3_KEYS_LISTING},
    [S3_OP_GET_BUCKET_ACL] = {.action = "s3:GetBucketAcl"},
    [S3_OP_GET_OBJECT_ACL] = {.action = "s3:GetObjectAcl", .keys = VERSION},
    [S3_OP_PUT_BUCKET_ACL] = {.action = "s3:PutBucketAcl", .keys = S3_KEYS_ACL, .reads_body = true},
    [S3_OP_PUT_OBJECT_ACL] = {.action = "s3:PutObjectAcl",
                              .keys = VERSION | S3_KEYS_ACL,
                              .reads_body = true},
    [S3_OP_GET_OBJECT_TAGGING] = {.action = "s3:GetObjectTagging", .keys = VERSION},
    [S3_OP_PUT_OBJECT_TAGGING] = {.action = "s3:PutObjectTagging",
                                  .keys = VERSION | S3_KEYS_REQUEST_TAGS,
                                  .reads_body = true},
    [S3_OP_DELETE_OBJECT_TAGGING] = {.action = "s3:DeleteObjectTagging", .keys = VERSION},
    [S3_OP_GET_BUCKET_TAGGING] = {.action = "s3:GetBucketTagging"},
    [S3_OP_PUT_BUCKET_TAGGING] = {.action = "s3:PutBucketTagging",
                                  .keys = S3_KEYS_BUCKET_REQUEST_TAGS,
                                  .reads_body = true},
    [S3_OP_DELETE_BUCKET_TAGGING] = {.action = "s3:PutBucketTagging"},
    [S3_OP_GET_BUCKET_CORS] = {.action = "s3:GetBucketCORS"},
    [S3_OP_PUT_BUCKET_CORS] = {.action = "s3:PutBucketCORS"},
    [S3_OP_DELETE_BUCKET_CORS] = {.action = "s3:PutBucketCORS", .synonym = "s3:DeleteBucketCors"},
    [S3_OP_GET_BUCKET_VERSIONING] = {.action = "s3:GetBucketVersioning"},
    [S3_OP_PUT_BUCKET_VERSIONING] = {.action = "s3:PutBucketVersioning"},
    [S3_OP_GET_BUCKET_POLICY] = {.action = "s3:GetBucketPolicy"},
    [S3_OP_PUT_BUCKET_POLICY] = {.action = "s3:PutBucketPolicy"},
    [S3_OP_DELETE_BUCKET_POLICY] = {.action = "s3:DeleteBucketPolicy"},
    [S3_OP_GET_BUCKET_POLICY_STATUS] = {.action = "s3:GetBucketPolicyStatus"},
    [S3_OP_GET_BUCKET_LIFECYCLE] = {.action = "s3:GetLifecycleConfiguration"},
    [S3_OP_PUT_BUCKET_LIFECYCLE] = {.action = "s3:PutLifecycleConfiguration"},
    [S3_OP_DELETE_BUCKET_LIFECYCLE] = {.action = "s3:PutLifecycleConfiguration"},
    [S3_OP_GET_BUCKET_ENCRYPTION] = {.action = "s3:GetEncryptionConfiguration"},
    [S3_OP_PUT_BUCKET_ENCRYPTION] = {.action = "s3:PutEncryptionConfiguration"},
    [S3_OP_DELETE_BUCKET_ENCRYPTION] = {.action = "s3:PutEncryptionConfiguration"},
    [S3_OP_GET_OBJECT_LOCK] = {.action = "s3:GetBucketObjectLockConfiguration"},
    [S3_OP_PUT_OBJECT_LOCK] = {.action = "s3:PutBucketObjectLockConfiguration"},
    [S3_OP_GET_OBJECT_RETENTION] = {.action = "s3:GetObjectRetention", .keys = VERSION},
    [S3_OP_PUT_OBJECT_RETENTION] = {.action = "s3:PutObjectRetention",
                                    .keys = VERSION | S3_KEYS_RETENTION,
                                    .reads_body = true,
                                    .extra = {BYPASS}},
    [S3_OP_GET_OBJECT_LEGAL_HOLD] = {.action = "s3:GetObjectLegalHold", .keys = VERSION},
    [S3_OP_PUT_OBJECT_LEGAL_HOLD] = {.action = "s3:PutObjectLegalHold",
                                     .keys = VERSION | S3_KEYS_LEGAL_HOLD,
                                     .reads_body = true},
    [S3_OP_RESTORE_OBJECT] = {.action = "s3:RestoreObject", .keys = VERSION},
    [S3_OP_GET_BUCKET_WEBSITE] = {.action = "s3:GetBucketWebsite"},
    [S3_OP_PUT_BUCKET_WEBSITE] = {.action = "s3:PutBucketWebsite"},
    [S3_OP_DELETE_BUCKET_WEBSITE] = {.action = "s3:DeleteBucketWebsite"},
    [S3_OP_GET_BUCKET_REPLICATION] = {.action = "s3:GetReplicationConfiguration"},
    [S3_OP_PUT_BUCKET_REPLICATION] = {.action = "s3:PutReplicationConfiguration"},
    [S3_OP_DELETE_BUCKET_REPLICATION] = {.action = "s3:PutReplicationConfiguration"},
    [S3_OP_GET_REPLICATION_METRICS] = {.action = "s3:GetReplicationConfiguration"},
    [S3_OP_RESET_REPLICATION] = {.action = "s3:ResetBucketReplicationState"},
    [S3_OP_GET_REPLICATION_RESET] = {.action = "s3:ResetBucketReplicationState"},
    /* gateway/replication/replica_rights.h has their other actions. */
    [S3_OP_GET_REPLICATION_PEER] = {.action = "s3:ReplicateObject", .reads_body = true},
    [S3_OP_REPLICATE_OBJECT] = {.action = "s3:ReplicateObject",
                                .keys = NEW_OBJECT | VERSION,
                                .reads_body = true},
    [S3_OP_GET_PUBLIC_ACCESS_BLOCK] = {.action = "s3:GetBucketPublicAccessBlock"},
    [S3_OP_PUT_PUBLIC_ACCESS_BLOCK] = {.action = "s3:PutBucketPublicAccessBlock"},
    [S3_OP_DELETE_PUBLIC_ACCESS_BLOCK] = {.action = "s3:PutBucketPublicAccessBlock"},
    [S3_OP_GET_BUCKET_OWNERSHIP] = {.action = "s3:GetBucketOwnershipControls"},
    [S3_OP_PUT_BUCKET_OWNERSHIP] = {.action = "s3:PutBucketOwnershipControls"},
    [S3_OP_DELETE_BUCKET_OWNERSHIP] = {.action = "s3:PutBucketOwnershipControls"},
    [S3_OP_GET_BUCKET_NOTIFICATION] = {.action = "s3:GetBucketNotification"},
    [S3_OP_PUT_BUCKET_NOTIFICATION] = {.action = "s3:PutBucketNotification"},
    /* "s3:List*" matches these too, and must not reveal keys where listing is denied. */
    [S3_OP_LISTEN_BUCKET] = {.action = "s3:ListenBucketNotification",
                             .keys = S3_KEYS_LISTING,
                             .extra = {{"s3:ListBucket", S3_WHEN_ALWAYS, false}}},
    [S3_OP_LISTEN_SERVICE] = {.action = "s3:ListenNotification"},
    [S3_OP_GET_BUCKET_LOGGING] = {.action = "s3:GetBucketLogging"},
    [S3_OP_PUT_BUCKET_LOGGING] = {.action = "s3:PutBucketLogging"},
    [S3_OP_GET_BUCKET_REQUEST_PAYMENT] = {.action = "s3:GetBucketRequestPayment"},
    [S3_OP_PUT_BUCKET_REQUEST_PAYMENT] = {.action = "s3:PutBucketRequestPayment"},
    [S3_OP_GET_BUCKET_ACCELERATE] = {.action = "s3:GetAccelerateConfiguration"},
    [S3_OP_PUT_BUCKET_ACCELERATE] = {.action = "s3:PutAccelerateConfiguration"},
};

const struct s3_operation_policy *s3_operation_policy(enum s3_operation operation)
{
    assert(operation < S3_OP_END);
    return &table[operation];
}

const char *s3_action_of_version(const char *action)
{
    static const char *const pairs[][2] = {
        {"s3:GetObject", "s3:GetObjectVersion"},
        {"s3:DeleteObject", "s3:DeleteObjectVersion"},
        {"s3:GetObjectTagging", "s3:GetObjectVersionTagging"},
        {"s3:PutObjectTagging", "s3:PutObjectVersionTagging"},
        {"s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging"},
        {"s3:GetObjectAttributes", "s3:GetObjectVersionAttributes"},
        {"s3:GetObjectAcl", "s3:GetObjectVersionAcl"},
        {"s3:PutObjectAcl", "s3:PutObjectVersionAcl"},
    };
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++)
        if (strcmp(action, pairs[i][0]) == 0)
            return pairs[i][1];
    return action;
}
