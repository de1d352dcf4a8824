/* What one subject can do in a bucket; see review_private.h.
 *
 * The context takes the form of each credential that the subject can have, and decision_make
 * answers surveys (s3/policy_survey.h) for it. A member of another account needs the form of an
 * anonymous client only: the bucket must admit both, under the same public access block. */
#include "review_private.h"

#include "access_records.h"
#include "base/array.h"
#include "base/mem.h"
#include "decision.h"
#include "gateway/external_identity.h"
#include "grants.h"
#include "s3/policy_survey.h"
#include "s3/statement.h"

#define ANY_EXTERNAL_USER "*:*"

enum action {
    GET_OBJECT,
    GET_VERSION,
    LIST_OBJECTS,
    LIST_VERSIONS,
    PUT_OBJECT,
    DELETE_OBJECT,
    DELETE_VERSION,
    REPLICATE_OBJECT,
    REPLICATE_DELETE,
    PUT_POLICY,
    DELETE_POLICY,
    PUT_ACL,
    ACTION_COUNT,
};
#define ONLY(action) (1u << (action))
#define FROM_TO(first, last) (2 * ONLY(last) - ONLY(first))

static const char *const ACTIONS[ACTION_COUNT] = {
    [GET_OBJECT] = "s3:GetObject",
    [GET_VERSION] = "s3:GetObjectVersion",
    [LIST_OBJECTS] = "s3:ListBucket",
    [LIST_VERSIONS] = "s3:ListBucketVersions",
    [PUT_OBJECT] = "s3:PutObject",
    [DELETE_OBJECT] = "s3:DeleteObject",
    [DELETE_VERSION] = "s3:DeleteObjectVersion",
    [REPLICATE_OBJECT] = "s3:ReplicateObject",
    [REPLICATE_DELETE] = "s3:ReplicateDelete",
    [PUT_POLICY] = "s3:PutBucketPolicy",
    [DELETE_POLICY] = "s3:DeleteBucketPolicy",
    [PUT_ACL] = "s3:PutBucketAcl",
};

enum {
    READS = FROM_TO(GET_OBJECT, GET_VERSION),
    LISTS = FROM_TO(LIST_OBJECTS, LIST_VERSIONS),
    WRITES = FROM_TO(PUT_OBJECT, REPLICATE_DELETE),
    MANAGES = FROM_TO(PUT_POLICY, PUT_ACL),
};

void rights_deinit(struct rights *rights)
{
    json_decref(TAKE(rights->through));
}

static json_t *extent(const struct rights *rights, unsigned actions, bool is_complete)
{
    return json_string(is_complete ? "all" : (rights->possible & actions) != 0 ? "some" : "none");
}

static bool is_certain(const struct rights *rights, enum action action)
{
    return (rights->certain & ONLY(action)) != 0;
}

void rights_describe(const struct rights *rights, json_t *row)
{
    assert((rights->certain & ~rights->possible) == 0);
    bool writes = is_certain(rights, PUT_OBJECT) || is_certain(rights, DELETE_OBJECT);
    bool manages = is_certain(rights, PUT_POLICY) && is_certain(rights, PUT_ACL);
    json_t *fields = json_pack("{s:o, s:o, s:o, s:o, s:O}", "read",
                               extent(rights, READS, is_certain(rights, GET_OBJECT)), "list",
                               extent(rights, LISTS, is_certain(rights, LIST_OBJECTS)), "write",
                               extent(rights, WRITES, writes), "manage",
                               extent(rights, MANAGES, manages), "through", rights->through);
    (void)json_object_update_new(row, fields); /* only memory can fail */
}

/* --- the values of condition keys --- */

struct survey {
    const struct reviewed_bucket *reviewed;
    const struct subject *subject;
    struct rights *rights;
    struct policy_values *values;
    const char *arn; /* of a group or an account, as far as it is known */
};

/* A group or an account, whose context has no permissions from which values could be taken. */
static bool is_collective(const struct subject *subject)
{
    return subject->kind == SUBJECT_GROUP || subject->kind == SUBJECT_ACCOUNT;
}

static bool has_open_claim(const struct subject *subject, const struct s3_policy_key *key)
{
    return is_collective(subject) &&
           (!account_is_team(subject->account) ||
            slice_starts_with(slice_of_text(key->name), SLICE_LITERAL("minio:")));
}

/* NULL: the context has the value, which is the same for all requests. */
static const char *value_of(struct survey *survey, const struct s3_policy_key *key)
{
    const struct subject *subject = survey->subject;
    switch (key->source) {
    case S3_KEY_ABSENT:
    case S3_KEY_BUCKET_TAG:
    case S3_KEY_REGION:
    case S3_KEY_RESOURCE_ACCOUNT:
        return NULL;
    case S3_KEY_FALSE_IF_SIGNED:
        return is_collective(subject) ? "false" : NULL;
    case S3_KEY_PRINCIPAL_ACCOUNT:
        return is_collective(subject) ? subject->account->number : NULL;
    case S3_KEY_PRINCIPAL_TAG:
    case S3_KEY_PRINCIPAL_TYPE:
        return is_collective(subject) ? S3_OPEN : NULL;
    case S3_KEY_PRINCIPAL_ARN:
        survey->rights->is_personal = true;
        return survey->arn;
    case S3_KEY_USER_NAME:
        survey->rights->is_personal = true;
        return subject->kind == SUBJECT_GROUP ? S3_OPEN : NULL;
    case S3_KEY_CLAIM:
        survey->rights->is_personal = true;
        return has_open_claim(subject, key) ? S3_OPEN : NULL;
    case S3_KEY_AUTH_TYPE:
    case S3_KEY_MFA_PRESENT:
    case S3_KEY_SIGNATURE_AGE:
    case S3_KEY_SIGNATURE_VERSION:
    case S3_KEY_TOKEN_ISSUE_TIME:
    case S3_KEY_USER_ID:
        return subject->kind == SUBJECT_EVERYONE ? NULL : S3_OPEN;
    default: /* a key that is added later must not hide a right */
        return S3_OPEN;
    }
}

static bool survey_value(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    struct survey *survey = context;
    const struct s3_policy_key *key = index == 0 ? policy_values_key(survey->values, name) : NULL;
    const char *value = key != NULL ? value_of(survey, key) : NULL;
    if (value != NULL)
        *out_value = slice_of_text(value);
    return value != NULL;
}

/* --- one action --- */

static struct s3_policy_question question_of(const struct survey *survey, enum action action,
                                             enum s3_bound bound)
{
    const struct subject *subject = survey->subject;
    struct s3_policy_question question = decision_question(survey->values, ACTIONS[action]);
    question.survey = bound;
    question.owner = account_number_of_owner(survey->reviewed->bucket->owner);
    if (is_collective(subject)) {
        question.user = question.role =
            slice_of_text(subject->kind == SUBJECT_GROUP ? ANY_EXTERNAL_USER : S3_ANY_MEMBER);
        question.session_name = SLICE_LITERAL("*");
        question.account = slice_of_text(subject->account->number);
    }
    return question;
}

static bool bucket_policy_allows(const struct survey *survey,
                                 const struct s3_policy_question *question)
{
    const struct reviewed_bucket *reviewed = survey->reviewed;
    enum subject_kind kind = survey->subject->kind;
    if (reviewed->is_policy_blocked && (kind == SUBJECT_EVERYONE || kind == SUBJECT_ACCOUNT))
        return false;
    return reviewed->policy != NULL &&
           s3_policy_judge(reviewed->policy, question) == S3_VERDICT_ALLOW;
}

/* An identity that has not signed in has no record, so the decision lacks the group's policies. */
static bool group_allows(const struct survey *survey, const struct s3_policy_question *question,
                         const struct decision *decision)
{
    const struct group_policies *policies = survey->subject->policies;
    if (decision->denied_by != NULL ||
        decision_hides_bucket(survey->reviewed->context, survey->reviewed->bucket))
        return false;
    bool allowed = decision->allowed || bucket_policy_allows(survey, question);
    for (uint32_t i = 0; i < policies->count; i++) {
        enum s3_verdict verdict = s3_policy_judge(policies->of[i], question);
        if (verdict == S3_VERDICT_DENY)
            return false;
        allowed |= verdict == S3_VERDICT_ALLOW;
    }
    return allowed;
}

static enum s3_error decide(const struct survey *survey, const struct s3_policy_question *question,
                            bool *out_allowed)
{
    struct decision decision;
    TRY(decision_make(question, &decision));
    *out_allowed = survey->subject->kind == SUBJECT_GROUP
                       ? group_allows(survey, question, &decision)
                       : decision.allowed;
    return survey->values->error;
}

static void note_policy(json_t *through, const struct s3_policy_question *question,
                        struct attached_policy attached)
{
    if (s3_policy_judge(attached.policy, question) != S3_VERDICT_ALLOW)
        return;
    AUTO_STRING text = attached.group != NULL
                           ? mem_format("policy %s of group %s", attached.name, attached.group)
                           : mem_format("policy %s", attached.name);
    statement_add(through, text);
}

static enum s3_error note_sources(const struct survey *survey,
                                  const struct s3_policy_question *question, bool reads)
{
    const struct subject *subject = survey->subject;
    json_t *through = survey->rights->through;
    struct attached_policy attached;
    bool by_acl = false;
    if (subject->kind == SUBJECT_ROOT)
        return S3_OK;
    for (uint32_t i = 0;
         subject->permissions != NULL && permissions_policy_at(subject->permissions, i, &attached);
         i++)
        note_policy(through, question, attached);
    for (uint32_t i = 0; subject->policies != NULL && i < subject->policies->count; i++)
        note_policy(through, question,
                    (struct attached_policy){.policy = subject->policies->of[i],
                                             .name = subject->policies->names[i]});
    if (bucket_policy_allows(survey, question))
        statement_add(through, "bucket policy");
    if (survey->reviewed->has_acls)
        TRY(grants_judge(question, &(struct version_ref){.choice = VERSION_LATEST}, &by_acl));
    if (by_acl)
        statement_add(through, !reads                               ? "bucket ACL"
                               : survey->reviewed->has_unknown_acls ? "object ACLs (not examined)"
                                                                    : "object ACLs");
    return S3_OK;
}

/* Removes the action from *certain unless every request has it. */
static enum s3_error judge_action(struct survey *survey, enum action action, unsigned *certain)
{
    const struct reviewed_bucket *reviewed = survey->reviewed;
    bool reads = (ONLY(action) & READS) != 0, is_possible = false, is_sure = false;
    AUTO_VALUE(bytes) widest = {.max = META_ACL_BYTES_MAX};
    if (reads)
        reviewed_bucket_widest_acl(reviewed, &widest);
    struct slice acl = bytes_slice(&widest);
    struct request_details details = {
        .key = slice_of_text((ONLY(action) & (READS | WRITES)) != 0 ? S3_OPEN : ""),
        .object_acl = &acl,
        .value = survey_value,
        .value_context = survey,
    };
    unsigned keys = (ONLY(action) & LISTS) != 0 ? S3_KEYS_LISTING : ~(unsigned)S3_KEYS_LISTING;
    AUTO_VALUE(policy_values)
    values = decision_values(reviewed->io, reviewed->context, reviewed->bucket, keys, &details);
    survey->values = &values;
    struct s3_policy_question question = question_of(survey, action, S3_AT_BEST);
    TRY(decide(survey, &question, &is_possible));
    if (is_possible) {
        survey->rights->possible |= ONLY(action);
        TRY(note_sources(survey, &question, reads));
    }
    if (is_possible && (*certain & ONLY(action)) != 0) {
        acl = slice_of(NULL, 0); /* the next object is private */
        question.survey = S3_AT_WORST;
        TRY(decide(survey, &question, &is_sure));
    }
    if (!is_sure)
        *certain &= ~ONLY(action);
    survey->values = NULL;
    return S3_OK;
}

/* --- credentials --- */

static void set_caller(struct context *context, const struct subject *subject, const char *key,
                       bool is_session)
{
    const char *user = subject->permissions != NULL     ? subject->name
                       : subject->kind == SUBJECT_GROUP ? ANY_EXTERNAL_USER
                                                        : "";
    copy_word(context->user, sizeof context->user, slice_of_text(user));
    copy_word(context->long_term_key, sizeof context->long_term_key, slice_of_text(key));
    context->is_root = subject->kind == SUBJECT_ROOT;
    context->permissions = subject->permissions; /* borrowed */
    context->session = is_session ? (struct context_session){.kind = SESSION_ROLE, .name = "*"}
                                  : (struct context_session){.kind = SESSION_NONE};
}

static enum s3_error judge_credential(struct survey *survey, const char *key, bool is_session,
                                      unsigned *certain)
{
    enum subject_kind kind = survey->subject->kind;
    enum s3_error error = S3_OK;
    set_caller(survey->reviewed->context, survey->subject, key, is_session);
    for (enum action action = 0; action < ACTION_COUNT && error == S3_OK; action++) {
        if ((kind == SUBJECT_EVERYONE || kind == SUBJECT_ACCOUNT) &&
            action_manages_bucket_policy(ACTIONS[action]))
            *certain &= ~ONLY(action);
        else
            error = judge_action(survey, action, certain);
    }
    set_caller(survey->reviewed->context, &(struct subject){.kind = SUBJECT_EVERYONE}, "", false);
    return error;
}

/* Anybody with a key can assume the role of their own name. Only the usual kind of credential has
 * to be allowed for a right to be certain. */
static enum s3_error judge_key(struct survey *survey, const char *key, unsigned *certain)
{
    const struct subject *subject = survey->subject;
    bool uses_sessions =
        subject->kind == SUBJECT_ROLE ||
        (subject->kind == SUBJECT_USER && is_external_user_name(slice_of_text(subject->name)));
    TRY(judge_credential(survey, key, uses_sessions, certain));
    if (subject->kind != SUBJECT_USER && subject->kind != SUBJECT_ROOT)
        return S3_OK;
    return judge_credential(survey, key, !uses_sessions, &(unsigned){0});
}

enum s3_error rights_add(const struct reviewed_bucket *reviewed, const struct subject *subject,
                         struct rights *rights)
{
    AUTO_STRING arn = is_collective(subject)
                          ? mem_format("arn:aws:iam::%s:" S3_OPEN, subject->account->number)
                          : NULL;
    struct survey survey = {reviewed, subject, rights, .arn = arn};
    unsigned certain = READS | LISTS | WRITES | MANAGES;
    if (rights->through == NULL)
        rights->through = json_array();
    TRY(judge_key(&survey, subject->kind == SUBJECT_ROOT ? subject->name : "", &certain));
    for (size_t i = 0; i < json_array_size(subject->keys); i++)
        TRY(judge_key(&survey, statement_text(subject->keys, i), &certain));
    rights->certain |= certain;
    return S3_OK;
}
