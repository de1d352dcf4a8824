/* The condition keys that a policy can name. A key is accepted only if it is listed here, and the
 * gateway has a case for every identifier, so an accepted key is always evaluated.
 *
 * Sources: IAM User Guide, "AWS global condition context keys"; Service Authorization Reference,
 * "Condition keys for Amazon S3". */
#pragma once
#include "base/slice.h"
#include <stdbool.h>
#include <stdint.h>

/* What MinIO means by aws:username, aws:userid and its three keys for groups. */
#define S3_MINIO_USER_NAME "minio:username"
#define S3_MINIO_USER_ID "minio:userid"
#define S3_MINIO_GROUPS "minio:groups"

/* Keys that occur together. s3/policy_operation.h lists the groups of each operation. */
enum s3_key_group {
    S3_KEYS_GLOBAL = 0, /* every operation */
    S3_KEYS_LISTING = 1 << 0,
    S3_KEYS_VERSION = 1 << 1,
    S3_KEYS_EXISTING_TAGS = 1 << 2,
    S3_KEYS_REQUEST_TAGS = 1 << 3,
    S3_KEYS_BUCKET_REQUEST_TAGS = 1 << 4,
    S3_KEYS_ACL = 1 << 5,
    S3_KEYS_RETENTION = 1 << 6,
    S3_KEYS_LEGAL_HOLD = 1 << 7,
    S3_KEYS_STORAGE = 1 << 8,
    S3_KEYS_COPY_SOURCE = 1 << 9,
    S3_KEYS_METADATA_DIRECTIVE = 1 << 10,
    S3_KEYS_IF_MATCH = 1 << 11,
    S3_KEYS_IF_NONE_MATCH = 1 << 12,
    S3_KEYS_CREATION = 1 << 13,
    S3_KEYS_NEW_BUCKET = 1 << 14,
    S3_KEYS_ASSUME_ROLE = 1 << 15,
    S3_KEYS_LAST = S3_KEYS_ASSUME_ROLE,
};

/* Where the value of a key comes from. */
enum s3_key_source {
    S3_KEY_ABSENT, /* describes an AWS feature that no request here uses, such as a VPC endpoint */
    S3_KEY_HEADER, /* the request header that has the key's name without "s3:" */
    S3_KEY_QUERY,  /* likewise, a query parameter */
    S3_KEY_STS_PARAMETER, /* the parameter of AssumeRole that has the key's name without "sts:" */
    S3_KEY_ACL,
    S3_KEY_AUTH_TYPE,
    S3_KEY_BUCKET_TAG,
    S3_KEY_CLAIM, /* of the identity provider or the directory; it can be unknown */
    S3_KEY_CONTENT_SHA256,
    S3_KEY_COPY_SOURCE,
    S3_KEY_CURRENT_TIME,
    S3_KEY_EPOCH_TIME,
    S3_KEY_EXISTING_TAG,
    S3_KEY_FALSE_IF_SIGNED,
    S3_KEY_GRANT,
    S3_KEY_IF_MATCH,
    S3_KEY_LEGAL_HOLD,
    S3_KEY_LOCATION_CONSTRAINT,
    S3_KEY_LOCK_MODE,
    S3_KEY_MFA_PRESENT,
    S3_KEY_OBJECT_CREATION,
    S3_KEY_PREFIX,
    S3_KEY_PRINCIPAL_ACCOUNT,
    S3_KEY_PRINCIPAL_ARN,
    S3_KEY_PRINCIPAL_TAG,
    S3_KEY_PRINCIPAL_TYPE,
    S3_KEY_REFERER,
    S3_KEY_REGION,
    S3_KEY_REQUEST_TAG,
    S3_KEY_REQUEST_TAG_KEYS,
    S3_KEY_RESOURCE_ACCOUNT,
    S3_KEY_RETAIN_UNTIL,
    S3_KEY_RETENTION_DAYS,
    S3_KEY_SECURE_TRANSPORT,
    S3_KEY_SIGNATURE_AGE,
    S3_KEY_SIGNATURE_VERSION,
    S3_KEY_SOURCE_IP,
    S3_KEY_TLS_VERSION,
    S3_KEY_TOKEN_ISSUE_TIME,
    S3_KEY_USER_AGENT,
    S3_KEY_USER_ID,
    S3_KEY_USER_NAME,
    S3_KEY_VERSION_ID,
};

struct s3_policy_key {
    const char *name; /* as Amazon spells it; one that ends in a slash continues with a tag key */
    enum s3_key_source source;
    enum s3_key_group group;
    bool identifies_caller; /* a fixed value makes a statement non-public */
};

/* The key of that name, in any letter case, or NULL. */
const struct s3_policy_key *s3_policy_key_find(struct slice name);
/* Key number `index` of the catalog, or NULL past its end. */
const struct s3_policy_key *s3_policy_key_at(uint32_t index);
