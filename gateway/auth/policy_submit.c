/* See gateway/policy_submit.h. */
#include "gateway/policy_submit.h"

#include "base/log.h"
#include "context.h"
#include "gateway/cluster_dialect.h"
#include "meta/features.h"
#include "s3/minio_policy.h"
#include "s3/statement.h"

enum err policy_rules_find(struct io *io, struct meta_client *meta, struct policy_rules *out_rules)
{
    struct policy_rules rules = {.form = S3_POLICY_PLAIN};
    enum cluster_dialect dialect = DIALECT_UNSET;
    TRY(meta_feature_level(io, meta, &rules.level));
    TRY(cluster_dialect_find(io, meta, &dialect));
    if (dialect_is_minio(dialect))
        rules.form = level_has(rules.level, FEATURE_MINIO_POLICIES) ? S3_POLICY_MARKED
                                                                    : S3_POLICY_TRANSLATED;
    *out_rules = rules;
    return OK;
}

static enum s3_error check_level(const struct s3_policy *policy, uint32_t level,
                                 struct s3_failure *failure)
{
    TRY(s3_policy_check_storable(policy, level_has(level, FEATURE_POLICY_SYNTAX), failure));
    if (s3_policy_needs_snapshots(policy) && !level_has(level, FEATURE_SNAPSHOTS))
        return S3_FAIL_SAY(failure, S3_MALFORMED_POLICY,
                           "cannot use " S3_READ_SNAPSHOT
                           ": some hosts run an earlier release; finish the upgrade first");
    if (s3_policy_needs_claims(policy) && !level_has(level, FEATURE_IDENTITY_CLAIMS))
        return S3_FAIL_SAY(failure, S3_MALFORMED_POLICY,
                           "cannot use jwt:, ldap: or minio: keys: they need format version 12; "
                           "finish the upgrade first");
    return S3_OK;
}

enum s3_error policy_accept(struct policy_rules rules, struct slice text, struct slice bucket,
                            struct s3_failure *failure, struct s3_policy **out_policy)
{
    AUTO(s3_policy) policy = NULL;
    TRY(s3_policy_new_as(rules.form, text, bucket, failure, &policy));
    TRY(check_level(policy, rules.level, failure));
    *out_policy = TAKE(policy);
    return S3_OK;
}

enum s3_error policy_submit(struct io *io, struct meta_client *meta, struct slice text,
                            struct slice bucket, struct s3_failure *failure,
                            struct s3_policy **out_policy)
{
    struct policy_rules rules = {0};
    TRY(s3_error_from(policy_rules_find(io, meta, &rules), "policy dialect"));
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
