/* See gateway/policy_submit.h. */
#include "gateway/policy_submit.h"

#include "context.h"
#include "meta/features.h"

enum s3_error policy_submit(struct io *io, struct meta_client *meta, struct slice text,
                            struct slice bucket, struct s3_failure *failure,
                            struct s3_policy **out_policy)
{
    AUTO(s3_policy) policy = NULL;
    uint32_t level = 0;
    TRY(s3_policy_new(text, bucket, failure, &policy));
    TRY(s3_error_from(meta_feature_level(io, meta, &level), "feature level"));
    TRY(s3_policy_check_storable(policy, level_has(level, FEATURE_POLICY_SYNTAX), failure));
    *out_policy = TAKE(policy);
    return S3_OK;
}
