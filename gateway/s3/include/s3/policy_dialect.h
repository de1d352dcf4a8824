/* How a stored policy carries its dialect, which it keeps for life (I300).
 *
 * A policy with MinIO's meaning is stored as it was written, with a mark after its opening brace.
 * The mark is a JSON member, so it travels wherever the document does, and earlier releases refuse
 * the document instead of misreading it. An author can write "Dialect": "aws" to opt out. */
#pragma once
#include "base/bytes.h"
#include "s3/policy.h"

#define S3_POLICY_DIALECT "Dialect"
#define S3_POLICY_MARK "\"" S3_POLICY_DIALECT "\":\"minio\","
/* Of any other policy that uses claims. Earlier releases stored such keys without effect. */
#define S3_POLICY_CLAIMS_MARK "\"" S3_POLICY_DIALECT "\":\"aws12\","
/* Of one that can grant the actions of IAM and name teams. Earlier releases stored such statements
 * with another meaning, which they keep. It implies the previous mark. */
#define S3_POLICY_IAM_DIALECT "aws15"
#define S3_POLICY_IAM_MARK "\"" S3_POLICY_DIALECT "\":\"" S3_POLICY_IAM_DIALECT "\","
enum { S3_POLICY_MARK_BYTES = sizeof S3_POLICY_MARK - 1 };
/* In the responses to GetBucketPolicy and to the probe of an import: `aws` or `minio`. */
#define S3_POLICY_DIALECT_HEADER "x-amz-shale-policy-dialect"

/* The form in which a submitted policy is stored. */
enum s3_policy_form {
    S3_POLICY_PLAIN,
    S3_POLICY_MARKED,
    S3_POLICY_WITH_IAM,
};

/* s3_policy_new for a text that a client has submitted. Store s3_policy_text of the result. */
enum s3_error s3_policy_new_as(enum s3_policy_form form, struct slice text, struct slice bucket,
                               struct s3_failure *failure, struct s3_policy **out_policy);

/* Whether the policy names an action or a team that takes effect only with S3_POLICY_WITH_IAM. */
bool s3_policy_needs_iam(const struct s3_policy *policy);

/* Whether a stored text has MinIO's meaning. */
bool s3_policy_is_of_minio(struct slice stored);
/* Turn a stored text into the one that its author wrote. */
void s3_policy_unmark(struct bytes *stored);
