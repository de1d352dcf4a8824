/* See s3/policy.h: the prefixes that a policy names. */
#include "policy_private.h"

static void name_values(const struct s3_policy *policy, json_t *values,
                        const struct s3_policy_question *question, s3_policy_prefix_fn *found,
                        void *context)
{
    struct policy_reading reading = {.variables = policy->has_variables, .wildcards = true};
    for (size_t i = 0; i < policy_list_count(values); i++) {
        AUTO_VALUE(bytes) filled = {.max = POLICY_PATTERN_BYTES_MAX};
        json_t *value = policy_list_at(values, i);
        if (!json_is_string(value) ||
            !policy_expand(json_text_string(value), reading, question, &filled))
            continue;
        struct slice prefix = bytes_slice(&filled);
        prefix = slice_first(prefix, slice_find(prefix, '*'));
        found(context, slice_first(prefix, slice_find(prefix, '?')));
    }
}

void s3_policy_name_prefixes(const struct s3_policy *policy,
                             const struct s3_policy_question *question, s3_policy_prefix_fn *found,
                             void *context)
{
    for (uint32_t i = 0; i < policy->statement_count; i++) {
        const struct policy_statement *statement = &policy->statements[i];
        const char *comparison;
        const char *key;
        json_t *keys;
        json_t *values;
        /* The prefixes of other users must not use up the caller's bounded list. */
        if (policy->of_bucket && !policy_principals_apply(policy, statement, question))
            continue;
        json_object_foreach(statement->conditions, comparison, keys)
        {
            json_object_foreach(keys, key, values)
            {
                if (slice_equal_nocase(slice_of_text(key), SLICE_LITERAL("s3:prefix")))
                    name_values(policy, values, question, found, context);
            }
        }
    }
}
