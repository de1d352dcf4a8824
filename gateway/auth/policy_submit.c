/* See gateway/policy_submit.h. */
#include "gateway/policy_submit.h"

#include "context.h"
#include "gateway/account.h"
#include "gateway/cluster_dialect.h"
#include "gateway/policy_warnings.h"

enum err policy_rules_find(struct io *io, struct meta_client *meta, bool is_of_team,
                           struct policy_rules *out_rules)
{
    enum cluster_dialect dialect = DIALECT_UNSET;
    *out_rules = (struct policy_rules){S3_POLICY_WITH_IAM, true};
    if (is_of_team)
        return OK;
    TRY(cluster_dialect_find(io, meta, &dialect));
    out_rules->form = dialect_is_minio(dialect) ? S3_POLICY_MARKED : S3_POLICY_PLAIN;
    return accounts_are_available(io, meta, &out_rules->offers_iam);
}

enum s3_error policy_prepare(struct policy_rules rules, struct slice text, struct slice bucket,
                             struct s3_failure *failure, struct s3_policy **out_policy)
{
    AUTO(s3_policy) policy = NULL;
    TRY(s3_policy_new_as(rules.form, text, bucket, failure, &policy));
    if (rules.offers_iam && s3_policy_needs_iam(policy))
        return s3_policy_new_as(S3_POLICY_WITH_IAM, text, bucket, failure, out_policy);
    *out_policy = TAKE(policy);
    return S3_OK;
}

enum s3_error policy_accept(struct policy_rules rules, struct slice text, struct slice bucket,
                            struct s3_failure *failure, struct s3_policy **out_policy)
{
    AUTO(s3_policy) policy = NULL;
    TRY(policy_prepare(rules, text, bucket, failure, &policy));
    TRY(s3_policy_check_storable(policy, failure));
    *out_policy = TAKE(policy);
    return S3_OK;
}

enum s3_error policy_submit(struct io *io, struct meta_client *meta, bool is_of_team,
                            struct slice text, struct slice bucket, struct s3_failure *failure,
                            struct s3_policy **out_policy)
{
    struct policy_rules rules = {0};
    TRY(s3_error_from(policy_rules_find(io, meta, is_of_team, &rules), "policy dialect"));
    return policy_accept(rules, text, bucket, failure, out_policy);
}

void policy_log_differences(const struct s3_policy *policy, bool of_bucket, struct slice name)
{
    json_auto_t *warnings = policy_warnings(policy, of_bucket);
    policy_log_warnings(warnings, of_bucket ? "bucket" : "policy", name);
}
