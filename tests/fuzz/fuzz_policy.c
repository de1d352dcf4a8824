/* Policies: the first byte says whose (bit 0: a bucket's) and in which form, the rest is the
 * document. What is accepted is accepted again from its text, and judges any question the same way
 * each time. */
#include "s3/policy_dialect.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

/* Each condition key has two values, cut out of the document itself. */
static bool value_at(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    const struct slice *document = context;
    if (index >= 2)
        return false;
    *out_value = slice_first(slice_skip(*document, name.bytes * (index + 1)), 16);
    return true;
}

static void judge(const struct s3_policy *policy, struct slice document)
{
    static const char *const actions[] = {"s3:GetObject", "s3:ListBucket", "s3:PutBucketPolicy"};
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
        struct s3_policy_question question = {
            .action = actions[i],
            .bucket = SLICE_LITERAL("bucket"),
            .key = slice_first(document, i * 8),
            .user = i == 1 ? SLICE_LITERAL("user") : slice_of(NULL, 0),
            .value = value_at,
            .context = &document,
        };
        enum s3_verdict verdict = s3_policy_judge(policy, &question);
        assert(verdict <= S3_VERDICT_DENY);
        assert(verdict == s3_policy_judge(policy, &question));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    if (bytes == 0)
        return 0;
    struct slice bucket = (data[0] & 1) != 0 ? SLICE_LITERAL("bucket") : slice_of(NULL, 0);
    struct slice document = slice_of(data + 1, bytes - 1);
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(s3_policy) policy = NULL;
    enum s3_error error = s3_policy_new_as((enum s3_policy_form)((data[0] >> 1) % 3), document,
                                           bucket, &failure, &policy);
    assert((error == S3_OK) == (policy != NULL));
    if (error != S3_OK)
        return 0;
    assert(bytes <= S3_POLICY_BYTES_MAX + 1);
    AUTO(s3_policy) again = NULL;
    error = s3_policy_new(s3_policy_text(policy), bucket, &failure, &again);
    assert(error == S3_OK);
    assert(s3_policy_is_public(policy) == s3_policy_is_public(again));
    judge(policy, document);
    return 0;
}
