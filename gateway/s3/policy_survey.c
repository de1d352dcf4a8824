/* See s3/policy_survey.h. */
#include "policy_private.h"

enum policy_reach policy_reach(const struct s3_policy_question *question, bool denies)
{
    if (question->survey == S3_NO_SURVEY)
        return POLICY_THIS_REQUEST;
    assert(!question->any_request && !question->any_key);
    return (question->survey == S3_AT_BEST) != denies ? POLICY_SOME_REQUEST : POLICY_EVERY_REQUEST;
}

bool policy_value_is_open(struct slice key, const struct s3_policy_question *question,
                          struct slice *out_start)
{
    struct slice value;
    if (!question->value(question->context, key, 0, &value) || value.bytes == 0 ||
        value.data[value.bytes - 1] != (uint8_t)S3_OPEN[0])
        return false;
    *out_start = slice_first(value, value.bytes - 1);
    return true;
}
