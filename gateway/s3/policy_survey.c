/* See s3/policy_survey.h. */
#include "policy_private.h"

/* A survey has one of these as its synonym, by address. They match no action. */
static const char MARKS[][sizeof S3_OPEN] = {[S3_AT_BEST] = S3_OPEN, [S3_AT_WORST] = S3_OPEN};

void s3_survey(struct s3_policy_question *question, enum s3_bound bound)
{
    assert(!question->any_request);
    assert(!question->any_key);
    question->synonym = MARKS[bound];
}

enum policy_reach policy_reach(const struct s3_policy_question *question, bool denies)
{
    bool is_at_best = question->synonym == MARKS[S3_AT_BEST];
    if (!is_at_best && question->synonym != MARKS[S3_AT_WORST])
        return POLICY_THIS_REQUEST;
    return is_at_best != denies ? POLICY_SOME_REQUEST : POLICY_EVERY_REQUEST;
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
