/* See decision.h. */
#include "decision.h"

#include "access.h"
#include "access_cache.h"
#include "access_records.h"
#include "caller.h"
#include "gateway/forwarded.h"
#include "gateway/permissions.h"
#include "grants.h"
#include "meta/lost_found_bucket.h"
#include "meta/retained.h"
#include "policy_claims.h"
#include "public_access.h"
#include "s3/json_fields.h"
#include "s3/policy_admin.h"
#include "s3/policy_operation.h"

enum { SHOWN_BYTES_MAX = 512 }; /* of a key in a response */

static bool is_for_root(const struct bucket *bucket)
{
    return bucket_is_lost_found(bucket) || bucket_is_hidden(bucket);
}

bool decision_is_foreign(const struct context *context, const struct bucket *bucket)
{
    return context->permissions != NULL && bucket->id != 0 &&
           !account_owns(caller_account(context), bucket);
}

bool decision_is_foregone(const struct context *context, const struct bucket *bucket)
{
    return context->is_root && !bucket->has_policy && context->session_policy == NULL &&
           !is_for_root(bucket);
}

enum err decision_load_settings(struct io *io, struct context *context)
{
    if (context->lookup.bucket.id != 0 || decision_is_foregone(context, &context->bucket))
        return OK;
    return meta_bucket_lookup(io, context->gateway->options.meta,
                              slice_of_text(context->bucket.name), slice_of(NULL, 0),
                              DECISION_KINDS, &context->lookup);
}

bool decision_hides_bucket(const struct context *context, const struct bucket *bucket)
{
    bool is_limited = context->session_policy != NULL || context->key_expires_ms != 0;
    return is_for_root(bucket) && (!context->is_root || is_limited);
}

/* Otherwise a rescued legal hold could never end. */
static bool manages_lock(const char *action)
{
    return strcmp(action, "s3:PutObjectLegalHold") == 0 ||
           strcmp(action, "s3:PutObjectRetention") == 0 ||
           strcmp(action, "s3:BypassGovernanceRetention") == 0;
}

/* Lost-and-found has objects of all buckets without their policies, so no policy opens it
 * (I127). A hidden bucket's policy names it by its former name. */
static bool is_ruled_out(const struct context *context, const struct bucket *bucket,
                         const char *action)
{
    if (account_is_team(caller_account(context)) &&
        slice_starts_with(slice_of_text(action), SLICE_LITERAL("admin:")))
        return !s3_admin_action_is_for_teams(action);
    if (decision_is_foreign(context, bucket) && action_manages_bucket_policy(action))
        return true;
    if (!is_for_root(bucket))
        return false;
    bool reads = slice_starts_with(slice_of_text(action), SLICE_LITERAL("s3:Get")) ||
                 slice_starts_with(slice_of_text(action), SLICE_LITERAL("s3:List")) ||
                 strcmp(action, S3_READ_SNAPSHOT) == 0;
    return (!reads && !manages_lock(action)) || decision_hides_bucket(context, bucket);
}

struct policy_values decision_values(struct io *io, struct context *context,
                                     const struct bucket *bucket, unsigned keys,
                                     const struct request_details *details)
{
    return (struct policy_values){
        .io = io,
        .context = context,
        .bucket = bucket,
        .details = details,
        .keys = keys,
        .now_ms = io_wall_ms(io),
    };
}

struct s3_policy_question decision_question(struct policy_values *values, const char *action)
{
    const struct context *context = values->context;
    const struct version_ref *version = values->details->version;
    bool names_version = version != NULL && version->choice != VERSION_LATEST;
    return (struct s3_policy_question){
        .action = names_version ? s3_action_of_version(action) : action,
        .bucket = slice_of_text(values->bucket->name),
        .key = values->details->key,
        .user = caller_name(context),
        .access_key = slice_of_text(context->long_term_key),
        .key_only_restricts =
            context->has_self_named_key || context->session.kind == SESSION_ASSUMED,
        .is_root = context->is_root,
        .account = slice_of_text(caller_account(context)->number),
        .role = account_local_name(caller_account(context), caller_role(context)),
        .session_name = slice_of_text(context->session.name),
        .value = policy_value,
        .alias = policy_alias,
        .is_unknown = policy_claims_are_external(context) ? policy_claim_is_unknown : NULL,
        .caller = context,
        .context = values,
    };
}

bool action_manages_bucket_policy(const char *action)
{
    return strcmp(action, "s3:GetBucketPolicy") == 0 || strcmp(action, "s3:PutBucketPolicy") == 0 ||
           strcmp(action, "s3:DeleteBucketPolicy") == 0;
}

static enum s3_error ask_bucket_policy(const struct s3_policy_question *question, bool is_foreign,
                                       enum s3_verdict *out_verdict)
{
    struct policy_values *values = question->context;
    struct context *context = values->context;
    struct slice name = slice_of(values->bucket->name, strlen(values->bucket->name));
    AUTO(s3_policy) policy = NULL;
    *out_verdict = S3_VERDICT_NONE;
    const struct slice *former = former_bucket_setting(values->former, BUCKET_CONFIG_POLICY);
    if (context->is_root && action_manages_bucket_policy(question->action))
        return S3_OK;
    if (former == NULL && values->bucket->has_policy)
        TRY(access_bucket_policy(values->io, context, values->bucket, &policy));
    else if (former != NULL && former->bytes > 0 &&
             access_cache_policy(access_cache_entries(values->io, context), *former, name,
                                 &policy) != S3_OK)
        return S3_FAIL(S3_INTERNAL_ERROR, "cannot parse a former policy bucket=%s",
                       values->bucket->name);
    if (policy == NULL)
        return S3_OK;
    struct s3_policy_question asked = *question;
    if (caller_is_known(context)) /* MinIO did not apply the policy to them at all */
        asked.value_in_minio = NULL;
    asked.owner = account_number_of_owner(values->bucket->owner);
    asked.is_delegated = values->is_for_other_account = is_foreign;
    if (is_foreign) /* its statements are not for the caller to see */
        asked.trace = NULL;
    enum s3_verdict verdict = s3_policy_judge(policy, &asked);
    values->is_for_other_account = false;
    if (verdict == S3_VERDICT_ALLOW && (is_foreign || !caller_is_known(context)) &&
        s3_policy_is_public(policy)) {
        uint8_t blocks = 0;
        TRY(public_access_blocked(values->io, context, values->bucket, values->former, &blocks));
        if ((blocks & PUBLIC_ACCESS_RESTRICT_BUCKETS) != 0)
            verdict = S3_VERDICT_NONE;
    }
    *out_verdict = verdict;
    return S3_OK;
}

/* A team cannot grant more than it may do itself, or it could evade its ceiling by sending its
 * requests unsigned. *verdict is that of the caller's own ceiling, and can only get stricter. */
static enum s3_error ask_owners_ceiling(const struct s3_policy_question *question, bool is_foreign,
                                        enum s3_verdict *verdict)
{
    struct policy_values *values = question->context;
    struct context *context = values->context;
    if ((caller_is_known(context) && !is_foreign) || account_owns(&DEFAULT_ACCOUNT, values->bucket))
        return S3_OK;
    struct account_id team = account_of_owner(values->bucket->owner);
    const struct account_record *account = NULL;
    TRY(account_record_find(values->io, context, &team, &account));
    /* A review asks for the members of another account in the context of an anonymous client. */
    bool is_anonymous = !caller_is_known(context) && question->user.bytes == 0;
    /* A policy that names many ranges of addresses does not count as public, but can be. */
    if (is_anonymous && flag_of(account->settings, "block_public") && *verdict == S3_VERDICT_ALLOW)
        *verdict = S3_VERDICT_NONE;
    if (account->ceiling == NULL)
        return S3_OK;
    AUTO(s3_policy) ceiling = s3_policy_ref(account->ceiling);
    struct s3_policy_question asked = *question;
    if (is_foreign)
        asked.trace = NULL;
    values->is_for_other_account = is_foreign;
    enum s3_verdict of_owner = s3_policy_judge(ceiling, &asked);
    values->is_for_other_account = false;
    if (of_owner != S3_VERDICT_ALLOW && *verdict != S3_VERDICT_DENY)
        *verdict = of_owner;
    return S3_OK;
}

/* Under one state of the user's permissions and of the bucket's settings. */
static enum s3_error decide(const struct s3_policy_question *question,
                            const struct permissions *permissions, struct decision *out_decision)
{
    static const struct version_ref latest = {.choice = VERSION_LATEST};
    const struct policy_values *values = question->context;
    struct context *context = values->context;
    if (is_ruled_out(context, values->bucket, question->action)) {
        *out_decision = (struct decision){.allowed = false};
        return S3_OK;
    }
    bool is_foreign = decision_is_foreign(context, values->bucket);
    enum s3_verdict of_session = S3_VERDICT_ALLOW;
    enum s3_verdict of_ceiling = S3_VERDICT_ALLOW;
    enum s3_verdict of_identity = context->is_root ? S3_VERDICT_ALLOW : S3_VERDICT_NONE;
    enum s3_verdict of_bucket = S3_VERDICT_NONE;
    if (context->session_policy != NULL)
        of_session = s3_policy_judge(context->session_policy, question);
    if (permissions != NULL) {
        of_identity = permissions_judge_state(permissions, question);
        of_ceiling = permissions_judge_ceiling(permissions, question);
    }
    TRY(ask_owners_ceiling(question, is_foreign, &of_ceiling));
    TRY(ask_bucket_policy(question, is_foreign, &of_bucket));
    TRY(values->error);
    struct decision decision = {
        .denied_by = of_session == S3_VERDICT_DENY    ? "a session"
                     : of_identity == S3_VERDICT_DENY ? "an identity-based"
                     : of_ceiling == S3_VERDICT_DENY  ? "a ceiling"
                     : of_bucket == S3_VERDICT_DENY   ? "a resource-based"
                                                      : NULL,
    };
    if (decision.denied_by == NULL && of_session == S3_VERDICT_ALLOW &&
        of_ceiling == S3_VERDICT_ALLOW && (!is_foreign || of_identity == S3_VERDICT_ALLOW)) {
        const struct version_ref *version = values->details->version;
        decision.allowed =
            (!is_foreign && of_identity == S3_VERDICT_ALLOW) || of_bucket == S3_VERDICT_ALLOW;
        if (!decision.allowed && !question->any_key)
            TRY(grants_judge(question, version != NULL ? version : &latest, &decision.allowed));
    }
    *out_decision = decision;
    return S3_OK;
}

/* Walks back through the changes of both, so that it judges only states that the primary has had.
 * A grant that moves from the user to the bucket then keeps working. */
static enum s3_error ask_former_states(struct s3_policy_question question,
                                       const struct access_history *history,
                                       struct decision *decision)
{
    struct policy_values *values = question.context;
    const struct permissions *permissions = values->context->permissions;
    question.trace = NULL;
    for (uint32_t first = history->count; decision->denied_by == NULL;) {
        struct access_moment end = {0};
        const struct permissions *earlier = permissions_former(permissions, &end);
        if (first > 0 &&
            (earlier == NULL || access_moment_before(end, history->of[first - 1].replaced)))
            values->former = (struct former_bucket){history, --first};
        else if (earlier != NULL)
            permissions = earlier;
        else
            break;
        struct decision former = {.denied_by = "a former resource-based"};
        if (first == history->count || !history->of[first].is_unknown)
            TRY(decide(&question, permissions, &former));
        decision->is_waiting |= decision->allowed && !former.allowed;
        decision->allowed &= former.allowed;
        decision->denied_by = former.denied_by;
    }
    return S3_OK;
}

/* Each former state that is in force has to agree (I471). The limits of the caller's key include
 * their own former states. */
enum s3_error decision_make(const struct s3_policy_question *question,
                            struct decision *out_decision)
{
    struct policy_values *values = question->context;
    struct context *context = values->context;
    TRY(decide(question, context->permissions, out_decision));
    if (context->is_root || out_decision->denied_by != NULL)
        return S3_OK;
    AUTO_VALUE(access_history) history = {0};
    enum s3_error error = values->bucket->id != 0
                              ? access_bucket_history(values->io, context, values->bucket, &history)
                              : S3_OK;
    if (error == S3_OK)
        error = ask_former_states(*question, &history, out_decision);
    values->former = (struct former_bucket){0};
    if (error != S3_OK)
        *out_decision = (struct decision){0};
    return error;
}

/* What a denial adds if a condition on the address can have caused it. */
static const char *proxy_advice(const struct context *context)
{
    AUTO_VALUE(bytes) claimed = {.max = sizeof(struct forwarded_claims)};
    policy_append_claimed_addresses(context, &claimed);
    return claimed.bytes == 0 ? ""
                              : ". A condition on aws:SourceIp also tests the addresses in the "
                                "request's forwarding headers; name every proxy in --trusted-proxy "
                                "(SHALE_TRUSTED_PROXY).";
}

static enum s3_error refuse_plainly(struct context *context, const char *action, const char *advice)
{
    if (advice[0] == '\0')
        return S3_FAIL(S3_ACCESS_DENIED, "action=%s user=%s", action, context->user);
    return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED, "Access Denied%s", advice);
}

enum s3_error decision_refuse_anonymous(struct context *context, const char *action)
{
    return refuse_plainly(context, action, proxy_advice(context));
}

enum s3_error decision_refuse(const struct s3_policy_question *question,
                              const struct decision *decision)
{
    const struct policy_values *values = question->context;
    struct context *context = values->context;
    const char *user = context->user[0] != '\0' ? context->user : context->access_key;
    if (user[0] == '\0' || decision_is_foreign(context, values->bucket))
        return decision_refuse_anonymous(context, question->action);
    if (decision->is_waiting)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "The permission for this request " FORMER_ACCESS_TEXT);
    const char *advice = values->has_tested_address ? proxy_advice(context) : "";
    if (decision->denied_by == NULL)
        return refuse_plainly(context, question->action, advice);
    if (question->arn.bytes > 0)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "User: %s is not authorized to perform: %s with an explicit deny in %s "
                           "policy%s",
                           user, question->action, decision->denied_by, advice);
    return S3_FAIL_SAY(
        &context->failure, S3_ACCESS_DENIED,
        "User: %s is not authorized to perform: %s on resource: "
        "\"arn:aws:s3:::%.*s%s%.*s\" with an explicit deny in %s policy%s",
        user, question->action, SLICE_PRINT(question->bucket), question->key.bytes > 0 ? "/" : "",
        SLICE_PRINT(slice_first(question->key, SHOWN_BYTES_MAX)), decision->denied_by, advice);
}
