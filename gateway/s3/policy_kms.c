/* Statements about the named keys of SSE-KMS (docs/reference/encryption-reference.md). */
#include "policy_private.h"

static struct slice without_prefix(struct slice text, const char *prefix)
{
    return slice_starts_with(text, slice_of_text(prefix)) ? slice_skip(text, strlen(prefix)) : text;
}

/* Like a key id in a request, an ARN names a key whatever its partition, region and account. */
static bool names_key(struct slice arn, const struct s3_policy_question *question)
{
    struct slice pattern;
    if (!policy_resource_of_service(arn, "kms", &pattern))
        return false;
    pattern = without_prefix(without_prefix(pattern, "key/"), "alias/");
    return policy_matches(pattern, question->kms_key, true) ||
           (question->kms_key_is_default && policy_matches(pattern, SLICE_LITERAL("aws/s3"), true));
}

static bool covers_key(const struct policy_statement *statement, bool variables,
                       const struct s3_policy_question *question, struct slice path)
{
    struct policy_reading reading = {.variables = variables, .wildcards = true};
    AUTO_VALUE(bytes) arn = {.max = POLICY_PATTERN_BYTES_MAX};
    for (size_t i = 0; i < policy_list_count(statement->resources); i++) {
        struct slice pattern = json_text_string(policy_list_at(statement->resources, i));
        if (variables && policy_is_uncertain(pattern, question))
            return true;
        bytes_clear(&arn);
        if (policy_expand(pattern, reading, question, &arn) &&
            names_key(bytes_slice(&arn), question))
            return !statement->not_resources;
    }
    /* MinIO's statements have no resource. An S3 resource stands for the keys of its objects. */
    return statement->resources == NULL ||
           policy_resources_apply(statement, variables, question, path);
}

/* "*" and NotAction do not count: a policy that confines a user to S3 does not mention keys, and
 * must not take encrypted objects away. */
bool policy_kms_applies(const struct policy_statement *statement, bool variables,
                        const struct s3_policy_question *question, struct slice path)
{
    return statement->denies && !statement->not_actions &&
           policy_actions_name(statement->actions, "kms:", question->action) &&
           covers_key(statement, variables, question, path);
}
