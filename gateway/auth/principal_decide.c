/* See gateway/principal.h: decisions. */
#include "principal_private.h"

#include "access.h"
#include "base/mem.h"
#include "decision.h"
#include "gateway/permissions.h"
#include "grants.h"
#include "public_access.h"
#include "s3/name.h"
#include "s3/policy_admin.h"
#include "s3/policy_operation.h"
#include "version_id.h"

enum { CANDIDATES_MAX = 128 }; /* prefixes that are tried for one bucket */

static bool is_form_of(const char *name, const char *action)
{
    return action != NULL &&
           (strcmp(name, action) == 0 || strcmp(name, s3_action_of_version(action)) == 0);
}

/* The condition keys of the operations that require `action`. False: no request requires it. */
static bool find_keys(const char *action, unsigned *out_keys)
{
    bool known =
        s3_admin_action_exists(slice_of_text(action)) || strcmp(action, S3_READ_SNAPSHOT) == 0;
    *out_keys = S3_KEYS_GLOBAL;
    for (enum s3_operation i = S3_OP_NONE + 1; i < S3_OP_END; i++) {
        const struct s3_operation_policy *row = s3_operation_policy(i);
        bool required = is_form_of(action, row->action);
        for (unsigned k = 0; k < S3_EXTRA_ACTIONS_MAX; k++)
            required = required || is_form_of(action, row->extra[k].action);
        known = known || required;
        *out_keys |= required ? row->keys : 0;
    }
    return known;
}

/* A bucket that does not exist has a name and no policy. */
static enum s3_error find_bucket(struct io *io, const struct context *context,
                                 const struct access_question *question, struct bucket *out_bucket)
{
    struct slice name = question->bucket;
    *out_bucket = (struct bucket){0};
    if (name.bytes == 0 && question->key.bytes == 0)
        return S3_OK;
    if (!s3_bucket_name_valid(name))
        return S3_FAIL(S3_INVALID_BUCKET_NAME, "bucket name bytes=%zu", name.bytes);
    if (question->key.bytes > 0)
        TRY(s3_key_check(question->key));
    enum err err = strcmp(question->action, "s3:CreateBucket") == 0
                       ? ERR_NOT_FOUND
                       : meta_bucket_find(io, context->gateway->options.meta, name, out_bucket);
    if (err != ERR_NOT_FOUND)
        return s3_error_from(err, "bucket lookup");
    *out_bucket = (struct bucket){0};
    memcpy(out_bucket->name, name.data, name.bytes);
    return S3_OK;
}

static enum access_reason reason_of(const struct context *context, const struct decision *decision,
                                    const struct s3_policy_trace *trace)
{
    if (decision->is_waiting)
        return ACCESS_WAITING;
    if (decision->denied_by != NULL)
        return ACCESS_EXPLICIT_DENY;
    if (!decision->allowed)
        return ACCESS_NO_ALLOW;
    if (context->is_root)
        return ACCESS_BY_ROOT;
    return trace->statement != NULL ? ACCESS_BY_POLICY : ACCESS_BY_ACL;
}

static struct access_decision explain(const struct context *context,
                                      const struct decision *decision,
                                      struct s3_policy_trace *trace)
{
    struct access_decision result = {.allowed = decision->allowed,
                                     .reason = reason_of(context, decision, trace)};
    if (result.reason != ACCESS_EXPLICIT_DENY && result.reason != ACCESS_BY_POLICY)
        return result;
    result.statement_number = trace->statement_number;
    result.statement = TAKE(trace->statement);
    result.in_bucket_policy = trace->of_bucket;
    struct attached_policy attached;
    for (uint32_t i = 0; !trace->of_bucket && context->permissions != NULL &&
                         permissions_policy_at(context->permissions, i, &attached);
         i++) {
        if (attached.policy == trace->policy) {
            result.policy_name = attached.name;
            result.group = attached.group;
            break; /* equal policies are one, and the first has decided */
        }
    }
    return result;
}

void access_decision_deinit(struct access_decision *decision)
{
    mem_free(TAKE(decision->statement));
}

enum s3_error principal_decide(struct io *io, struct principal *principal,
                               const struct access_question *question,
                               struct access_decision *out_decision)
{
    struct context *context = &principal->context;
    struct bucket bucket;
    unsigned keys = 0;
    if (!find_keys(question->action, &keys))
        return S3_FAIL(S3_INVALID_ARGUMENT, "unknown action");
    bool is_admin = s3_admin_action_exists(slice_of_text(question->action));
    if (is_admin && (question->bucket.bytes > 0 || question->key.bytes > 0))
        return S3_FAIL(S3_INVALID_ARGUMENT, "admin action with a resource");
    TRY(find_bucket(io, context, question, &bucket));
    struct version_ref version = {.choice = VERSION_LATEST};
    if (question->version_id.bytes > 0)
        TRY(version_id_parse(context, question->version_id, &version));
    struct request_details details = {.key = question->key, .version = &version};
    struct listing_probe probe = {
        .prefix = question->prefix,
        .delimiter = question->prefix.data != NULL ? SLICE_LITERAL("/") : slice_of(NULL, 0),
    };
    AUTO_VALUE(policy_values) values = decision_values(io, context, &bucket, keys, &details);
    AUTO_VALUE(s3_policy_trace) trace = {0};
    struct s3_policy_question asked = decision_question(&values, question->action);
    struct decision decision;
    values.probe = &probe;
    asked.trace = &trace;
    TRY(decision_make(&asked, &decision));
    if (decision.allowed && principal->is_waiting)
        decision = (struct decision){.is_waiting = true};
    if (decision_is_foreign(context, &bucket) && !trace.denies) /* as in decision_refuse */
        decision.denied_by = NULL;
    *out_decision = explain(context, &decision, &trace);
    return S3_OK;
}

/* --- public buckets --- */

static enum s3_error has_public_acl(struct io *io, struct context *context,
                                    const struct bucket *bucket, bool *out_has)
{
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) in_effect = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct acl acl;
    *out_has = false;
    enum err err = context_bucket_config(io, context, bucket->id, BUCKET_CONFIG_ACL, &stored);
    if (err == ERR_NOT_FOUND)
        return S3_OK;
    TRY(s3_error_from(err, "bucket ACL"));
    TRY(grants_in_effect(io, context, bucket, bytes_slice(&stored), &in_effect));
    TRY(s3_error_from(acl_decode(bytes_slice(&in_effect), slice_of_text(bucket->owner), &acl),
                      "bucket ACL"));
    for (uint32_t i = 0; i < acl.count; i++)
        *out_has |= acl.grants[i].kind == ACL_EVERYBODY;
    return S3_OK;
}

enum s3_error principal_find_public_cause(struct io *io, struct principal *principal,
                                          const struct bucket *bucket, enum public_cause *out_cause)
{
    struct context *context = &principal->context;
    AUTO(s3_policy) policy = NULL;
    uint8_t blocks = 0;
    bool by_acl = false;
    if (bucket->has_policy)
        TRY(access_bucket_policy(io, context, bucket, &policy));
    bool by_policy = policy != NULL && s3_policy_is_public(policy);
    if (by_policy)
        TRY(public_access_blocks(io, context, bucket, &blocks));
    by_policy &= (blocks & PUBLIC_ACCESS_RESTRICT_BUCKETS) == 0;
    if (!by_policy)
        TRY(has_public_acl(io, context, bucket, &by_acl));
    *out_cause = by_policy ? PUBLIC_BY_POLICY : by_acl ? PUBLIC_BY_ACL : NOT_PUBLIC;
    return S3_OK;
}

/* --- prefixes --- */

struct candidates {
    char *prefixes[CANDIDATES_MAX];
    uint32_t count;
};

static void candidates_deinit(struct candidates *candidates)
{
    for (uint32_t i = 0; i < candidates->count; i++)
        mem_free(candidates->prefixes[i]);
}

static void add_candidate(void *context, struct slice prefix)
{
    struct candidates *candidates = context;
    for (uint32_t i = 0; i < candidates->count; i++)
        if (slice_equal_text(prefix, candidates->prefixes[i]))
            return;
    if (candidates->count < CANDIDATES_MAX && s3_key_prefix_check(prefix) == S3_OK)
        candidates->prefixes[candidates->count++] = slice_to_text(prefix);
}

static enum s3_error collect_candidates(struct io *io, struct context *context,
                                        const struct access_question *question,
                                        struct candidates *candidates)
{
    struct bucket bucket;
    struct request_details details = {0};
    struct attached_policy attached;
    AUTO(s3_policy) of_bucket = NULL;
    TRY(find_bucket(io, context, question, &bucket));
    if (bucket.has_policy)
        TRY(access_bucket_policy(io, context, &bucket, &of_bucket));
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, &bucket, S3_KEYS_GLOBAL, &details);
    struct s3_policy_question asked = decision_question(&values, question->action);
    for (uint32_t i = 0;
         context->permissions != NULL && permissions_policy_at(context->permissions, i, &attached);
         i++)
        s3_policy_name_prefixes(attached.policy, &asked, add_candidate, candidates);
    if (of_bucket != NULL)
        s3_policy_name_prefixes(of_bucket, &asked, add_candidate, candidates);
    return values.error;
}

enum s3_error principal_list_prefixes(struct io *io, struct principal *principal,
                                      struct slice bucket,
                                      void (*found)(void *context, struct slice prefix),
                                      void *context)
{
    struct access_question question = {.action = "s3:ListBucket", .bucket = bucket};
    AUTO_VALUE(candidates) candidates = {.count = 0};
    add_candidate(&candidates, SLICE_LITERAL(""));
    TRY(collect_candidates(io, &principal->context, &question, &candidates));
    for (uint32_t i = 0; i < candidates.count; i++) {
        AUTO_VALUE(access_decision) decision = {0};
        question.prefix = slice_of_text(candidates.prefixes[i]);
        TRY(principal_decide(io, principal, &question, &decision));
        if (decision.allowed)
            found(context, question.prefix);
    }
    return S3_OK;
}
