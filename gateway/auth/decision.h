/* The decision on one action (Amazon S3 User Guide, "How Amazon S3 authorizes a request").
 *
 * An explicit Deny in any policy refuses it. Otherwise it is allowed for root, and for others if an
 * identity-based policy, the bucket policy or an ACL allows it. Temporary credentials also need an
 * Allow in their session policy. Root can always read, change and delete the bucket policy.
 *
 * In a bucket of another account, a user needs an Allow both from its own policies and from the
 * bucket (I740). A team's ceiling limits its users, and strangers in its buckets, like a session
 * policy. */
#pragma once
#include "policy_values.h"

struct decision {
    bool allowed;
    const char *denied_by; /* the kind of policy with an explicit Deny, or NULL */
    bool is_waiting;       /* only a former state refuses it (former_access.h) */
};

/* Whether the caller is a user, and the bucket belongs to another account. */
bool decision_is_foreign(const struct context *context, const struct bucket *bucket);

/* Root in a bucket without a policy: most requests, and nothing needs to be evaluated. */
bool decision_is_foregone(const struct context *context, const struct bucket *bucket);

/* The settings of a bucket that a decision can read. */
#define DECISION_KINDS                                                                             \
    (BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY) | BUCKET_CONFIG_BIT(BUCKET_CONFIG_TAGS) |             \
     BUCKET_CONFIG_BIT(BUCKET_CONFIG_PUBLIC_ACCESS) | BUCKET_CONFIG_BIT(BUCKET_CONFIG_OWNERSHIP) | \
     BUCKET_CONFIG_BIT(BUCKET_CONFIG_ACL))
/* Read them once for context->bucket, before many decisions. ERR_NOT_FOUND: it is gone. */
enum err decision_load_settings(struct io *io, struct context *context);

/* Whether the caller has no access to the bucket, whatever the policies say. */
bool decision_hides_bucket(const struct context *context, const struct bucket *bucket);

/* Root never loses these actions, so that no policy can lock everybody out. Anonymous clients never
 * get them, or they could remove a Deny. */
bool action_manages_bucket_policy(const char *action);

/* The values of a request to `bucket` that supplies `keys`, a set of enum s3_key_group. */
struct policy_values decision_values(struct io *io, struct context *context,
                                     const struct bucket *bucket, unsigned keys,
                                     const struct request_details *details);

/* The question whether the caller can perform `action` on the resource of `values`. If that is a
 * named version, the action becomes the one for versions. */
struct s3_policy_question decision_question(struct policy_values *values, const char *action);

/* Evaluates a question of decision_question. Fails only if the metadata cannot be read. */
enum s3_error decision_make(const struct s3_policy_question *question,
                            struct decision *out_decision);

/* S3_ACCESS_DENIED, with Amazon's message if the Deny is explicit. */
enum s3_error decision_refuse(const struct s3_policy_question *question,
                              const struct decision *decision);
/* The same for an anonymous request. The message depends on the request alone, so it does not tell
 * whether the bucket exists. */
enum s3_error decision_refuse_anonymous(struct context *context, const char *action);
