/* See s3/policy.h. Evaluation of a document that policy_parse.c has validated. */
#include "base/mem.h"
#include "policy_private.h"
#include "s3/json_footprint.h"

struct s3_policy *s3_policy_ref(struct s3_policy *policy)
{
    policy->reference_count++;
    return policy;
}

void s3_policy_unref(struct s3_policy *policy)
{
    while (policy != NULL && --policy->reference_count == 0) {
        struct s3_policy *boundary = policy->boundary;
        if (policy->source != NULL) {
            s3_policy_unref(policy->source);
        } else {
            json_decref(policy->document);
            json_decref(policy->translation);
            mem_free(policy->statements);
            mem_free(policy->ineffective);
        }
        mem_free(policy);
        policy = boundary;
    }
}

bool s3_policy_is_shared(const struct s3_policy *policy)
{
    return policy->reference_count > 1;
}

size_t s3_policy_bytes(const struct s3_policy *policy)
{
    size_t bytes = 0;
    for (; policy != NULL; policy = policy->boundary) {
        bytes += sizeof *policy;
        if (policy->source == NULL)
            bytes += policy->text.bytes + policy->statement_count * sizeof *policy->statements +
                     json_footprint(policy->document) + json_footprint(policy->translation);
    }
    return bytes;
}

struct s3_policy *s3_policy_bounded(struct s3_policy *policy, struct s3_policy *boundary)
{
    struct s3_policy *bounded = mem_new(struct s3_policy);
    *bounded = *policy;
    bounded->reference_count = 1;
    bounded->source = s3_policy_ref(policy->source != NULL ? policy->source : policy);
    bounded->boundary = boundary;
    return bounded;
}

struct slice s3_policy_text(const struct s3_policy *policy)
{
    return policy->text;
}

static bool allows_everybody(const struct policy_statement *statement)
{
    return !statement->denies &&
           (statement->not_principals || policy_principals_are_everybody(statement->principals));
}

bool s3_policy_is_public(const struct s3_policy *policy)
{
    for (uint32_t i = 0; i < policy->statement_count; i++) {
        const struct policy_statement *statement = &policy->statements[i];
        if (allows_everybody(statement) && !policy_conditions_narrow(statement->conditions))
            return true;
    }
    return false;
}

/* --- judging --- */

static bool action_matches(json_t *actions, const struct s3_policy_question *question)
{
    for (size_t i = 0; i < policy_list_count(actions); i++) {
        struct slice pattern = json_text_string(policy_list_at(actions, i));
        if (policy_matches(pattern, slice_of_text(question->action), false) ||
            (question->synonym != NULL &&
             slice_equal_nocase(pattern, slice_of_text(question->synonym))))
            return true;
    }
    return false;
}

/* An Allow to "*" that selects callers by a condition was written for those of one account, unless
 * the policy knows that there are others (I742). */
static bool predates_caller(const struct s3_policy *policy,
                            const struct policy_statement *statement,
                            const struct s3_policy_question *question)
{
    const char *comparison, *name;
    json_t *wanted, *values;
    if (policy->knows_iam || statement->denies || !s3_is_team_number(question->account) ||
        slice_equal(question->account, question->owner))
        return false;
    json_object_foreach(statement->conditions, comparison, wanted)
    {
        json_object_foreach(wanted, name, values)
        {
            struct slice key = slice_of_text(name), stem = SLICE_LITERAL("aws:Principal");
            if (slice_equal_nocase(slice_first(key, stem.bytes), stem) ||
                slice_equal_nocase(key, SLICE_LITERAL("aws:userid")) ||
                slice_equal_nocase(key, SLICE_LITERAL("aws:username")))
                return true;
        }
    }
    return false;
}

static bool applies(const struct s3_policy *policy, const struct policy_statement *statement,
                    const struct s3_policy_question *question, struct slice path)
{
    if (policy_action_is_admin(slice_of_text(question->action)))
        return !policy->of_bucket && policy_admin_applies(statement, question) &&
               policy_conditions_hold(statement, policy->has_variables, question);
    if (question->kms_key.bytes > 0)
        return policy_kms_applies(statement, policy->has_variables, question, path) &&
               policy_conditions_hold(statement, policy->has_variables, question);
    /* In MinIO, a bucket policy grants nothing to a signed request. */
    if (policy->of_bucket && policy->translation != NULL && !statement->denies &&
        (question->is_root || question->user.bytes > 0))
        return false;
    if (policy->of_bucket && strcmp(question->action, S3_READ_SNAPSHOT) == 0 &&
        allows_everybody(statement) &&
        !policy_actions_name(statement->actions, S3_READ_SNAPSHOT, S3_READ_SNAPSHOT))
        return false;
    return action_matches(statement->actions, question) != statement->not_actions &&
           (policy->is_trust ||
            policy_resources_apply(statement, policy->has_variables, question, path)) &&
           (!policy->of_bucket || (policy_principals_apply(policy, statement, question) &&
                                   !predates_caller(policy, statement, question))) &&
           /* An upgrade must not give effect to such an Allow (I742). */
           (policy->knows_iam || statement->denies ||
            !policy_action_needs_iam(slice_of_text(question->action))) &&
           policy_conditions_hold(statement, policy->has_variables, question);
}

void s3_policy_trace_deinit(struct s3_policy_trace *trace)
{
    mem_free(TAKE(trace->statement));
}

static void record(struct s3_policy_trace *trace, const struct s3_policy *policy, uint32_t index)
{
    bool denies = policy->statements[index].denies;
    if (trace == NULL || trace->denies || (trace->statement_number > 0 && !denies))
        return;
    index = policy->statements[index].index;
    json_t *statement = policy_list_at(json_object_get(policy->document, "Statement"), index);
    s3_policy_trace_deinit(trace);
    *trace = (struct s3_policy_trace){
        .policy = policy,
        .of_bucket = policy->of_bucket,
        .denies = denies,
        .statement_number = index + 1,
        .statement = json_dumps(statement, JSON_COMPACT),
    };
}

static bool is_always_unknown(const void *caller, struct slice name)
{
    (void)caller;
    (void)name;
    return true;
}

static enum s3_verdict judge_statements(const struct s3_policy *policy,
                                        const struct s3_policy_question *question)
{
    struct s3_policy_question adapted = *question;
    question = &adapted;
    /* An upgrade must neither give effect to such an Allow, nor narrow a Deny of keys (I300). */
    if (policy->predates_claims && (adapted.is_unknown != NULL || adapted.kms_key.bytes > 0))
        adapted.is_unknown = is_always_unknown;
    if (policy->translation != NULL && adapted.value_in_minio != NULL)
        adapted.value = adapted.value_in_minio;
    enum s3_verdict verdict = S3_VERDICT_NONE;
    AUTO_VALUE(bytes) resource = {.max = POLICY_PATTERN_BYTES_MAX};
    bytes_append(&resource, question->bucket);
    if (question->key.bytes > 0 || question->any_key) {
        bytes_append_byte(&resource, '/');
        bytes_append(&resource, question->key);
    }
    for (uint32_t i = 0; i < policy->statement_count; i++) {
        const struct policy_statement *statement = &policy->statements[i];
        if ((verdict == S3_VERDICT_ALLOW && !statement->denies) ||
            !applies(policy, statement, question, bytes_slice(&resource)))
            continue;
        record(question->trace, policy, i);
        if (statement->denies)
            return S3_VERDICT_DENY;
        verdict = S3_VERDICT_ALLOW;
    }
    return verdict;
}

enum s3_verdict s3_policy_judge(const struct s3_policy *policy,
                                const struct s3_policy_question *question)
{
    enum s3_verdict verdict = judge_statements(policy, question);
    while (verdict != S3_VERDICT_DENY && (policy = policy->boundary) != NULL) {
        enum s3_verdict of_boundary = judge_statements(policy, question);
        if (of_boundary != S3_VERDICT_ALLOW)
            verdict = of_boundary;
    }
    return verdict;
}
