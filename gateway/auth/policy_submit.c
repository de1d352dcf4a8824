/* See gateway/policy_submit.h. */
#include "gateway/policy_submit.h"

#include "base/log.h"
#include "context.h"
#include "gateway/account.h"
#include "gateway/cluster_dialect.h"
#include "s3/minio_policy.h"
#include "s3/statement.h"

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
    enum { LINES_MAX = 16 };
    struct slice text = s3_policy_text(policy);
    if (!s3_policy_is_of_minio(text))
        return;
    json_auto_t *document = json_loadb((const char *)text.data, text.bytes, 0, NULL);
    json_auto_t *notes = json_array();
    json_decref(minio_policy_translate(
        document, of_bucket ? MINIO_POLICY_OF_BUCKET : MINIO_POLICY_OF_IDENTITY, notes, NULL));
    for (size_t i = 0; i < json_array_size(notes) && i < LINES_MAX; i++)
        log_warn("gateway: in a policy of MinIO's dialect, %s %s=%.*s", statement_text(notes, i),
                 of_bucket ? "bucket" : "policy", SLICE_PRINT(name));
}
