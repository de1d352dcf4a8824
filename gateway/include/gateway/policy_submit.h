/* The entry point for policies that a client or an administrator submits. */
#pragma once
#include "meta/client.h"
#include "s3/policy_dialect.h"

/* What a cluster does with a policy, however it arrives (I300). */
struct policy_rules {
    enum s3_policy_form form;
    bool offers_iam; /* to a policy that asks for it (s3_policy_needs_iam) */
};
/* A linearizable read. */
enum err policy_rules_find(struct io *io, struct meta_client *meta, bool is_of_team,
                           struct policy_rules *out_rules);

/* Parses a policy in the form in which it would be stored. */
enum s3_error policy_prepare(struct policy_rules rules, struct slice text, struct slice bucket,
                             struct s3_failure *failure, struct s3_policy **out_policy);

/* Parses a policy (see s3_policy_new) and checks that it may be stored. Store
 * s3_policy_text of the result. S3_MALFORMED_POLICY. */
enum s3_error policy_accept(struct policy_rules rules, struct slice text, struct slice bucket,
                            struct s3_failure *failure, struct s3_policy **out_policy);

/* Both. Any other error means that the rules could not be read. */
enum s3_error policy_submit(struct io *io, struct meta_client *meta, bool is_of_team,
                            struct slice text, struct slice bucket, struct s3_failure *failure,
                            struct s3_policy **out_policy);

/* Warn of each statement of a policy that grants less than it seems to. `name` is the policy's or
 * the bucket's. */
void policy_log_differences(const struct s3_policy *policy, bool of_bucket, struct slice name);
