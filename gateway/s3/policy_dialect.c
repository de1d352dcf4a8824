/* See s3/policy_dialect.h. */
#include "s3/policy_dialect.h"

#include "base/mem.h"
#include "policy_private.h"

bool s3_policy_is_of_minio(struct slice stored)
{
    return slice_starts_with(stored, SLICE_LITERAL("{" S3_POLICY_MARK));
}

bool policy_knows_iam(struct slice stored)
{
    static_assert(sizeof S3_POLICY_IAM_MARK == sizeof S3_POLICY_MARK);
    return slice_starts_with(stored, SLICE_LITERAL("{" S3_POLICY_IAM_MARK));
}

bool s3_policy_needs_iam(const struct s3_policy *policy)
{
    return policy->needs_iam && !policy->knows_iam && policy->translation == NULL;
}

bool policy_is_marked(struct slice stored)
{
    static_assert(sizeof S3_POLICY_CLAIMS_MARK == sizeof S3_POLICY_MARK);
    return s3_policy_is_of_minio(stored) || policy_knows_iam(stored) ||
           slice_starts_with(stored, SLICE_LITERAL("{" S3_POLICY_CLAIMS_MARK));
}

void s3_policy_unmark(struct bytes *stored)
{
    if (!policy_is_marked(bytes_slice(stored)))
        return;
    stored->bytes -= S3_POLICY_MARK_BYTES;
    memmove(stored->data + 1, stored->data + 1 + S3_POLICY_MARK_BYTES, stored->bytes - 1);
}

static enum s3_error new_marked(const char *mark, struct slice text, struct slice bucket,
                                struct s3_failure *failure, struct s3_policy **out_policy)
{
    AUTO_STRING marked = mem_format("{%s%.*s", mark, SLICE_PRINT(slice_skip(text, 1)));
    return s3_policy_new(slice_of_text(marked), bucket, failure, out_policy);
}

static enum s3_error new_plain(struct slice text, struct slice bucket, struct s3_failure *failure,
                               struct s3_policy **out_policy)
{
    AUTO(s3_policy) policy = NULL;
    TRY(s3_policy_new(text, bucket, failure, &policy));
    if (policy->predates_claims)
        return new_marked(S3_POLICY_CLAIMS_MARK, text, bucket, failure, out_policy);
    *out_policy = TAKE(policy);
    return S3_OK;
}

enum s3_error s3_policy_new_as(enum s3_policy_form form, struct slice text, struct slice bucket,
                               struct s3_failure *failure, struct s3_policy **out_policy)
{
    json_auto_t *document = NULL;
    TRY(policy_read_json(&text, failure, &document));
    const json_t *dialect = json_object_get(document, S3_POLICY_DIALECT);
    if (dialect != NULL && !slice_equal_text(slice_of_text(json_string_value(dialect)), "aws"))
        return S3_FAIL_SAY(failure, S3_MALFORMED_POLICY, "Invalid dialect: expected \"aws\"");
    if (dialect != NULL && form != S3_POLICY_MARKED) { /* earlier releases refuse the member */
        (void)json_object_del(document, S3_POLICY_DIALECT);
        AUTO_STRING rest = json_dumps(document, JSON_COMPACT | JSON_ENSURE_ASCII);
        return s3_policy_new_as(form, slice_of_text(rest), bucket, failure, out_policy);
    }
    if (dialect != NULL || form == S3_POLICY_PLAIN || json_object_size(document) == 0)
        return new_plain(text, bucket, failure, out_policy);
    return new_marked(form == S3_POLICY_MARKED ? S3_POLICY_MARK : S3_POLICY_IAM_MARK, text, bucket,
                      failure, out_policy);
}
