/* See s3/minio_policy.h. For each action that a statement covers, the translation works out a *body*:
 * the statement without its actions, with the resources and conditions that this action needs.
 * Actions with equal bodies then share a statement, so that most statements remain one. */
#include "s3/minio_policy.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "minio_condition.h"
#include "minio_resource.h"
#include "s3/policy.h"
#include "s3/statement.h"

#define USER_VARIABLE "${aws:username}"

/* Of one statement. */
struct translation {
    enum minio_policy_kind kind;
    json_t *statement;
    size_t index;
    json_t *notes, *out;
    struct minio_resources resources;
    json_t *bodies[MINIO_ACTIONS_MAX]; /* for each row of the actions; NULL: it is not covered */
};

static void translation_deinit(struct translation *translation)
{
    minio_resources_deinit(&translation->resources);
    for (size_t i = 0; i < MINIO_ACTIONS_MAX; i++)
        json_decref(translation->bodies[i]);
}

/* --- bodies --- */

static json_t *without_actions(const json_t *statement)
{
    json_t *body = json_deep_copy(statement);
    (void)json_object_del(body, "Action");
    (void)json_object_del(body, "NotAction");
    return body;
}

/* MinIO shows old versions to whoever can read the current ones, which few who make a bucket
 * public intend. */
static bool is_withheld(const struct translation *translation, const struct minio_action *action)
{
    return translation->kind != MINIO_POLICY_OF_IDENTITY && (action->flags & MINIO_VERSION) != 0 &&
           !statement_denies(translation->statement) &&
           !minio_action_is_named(translation->statement, action->name);
}

static json_t *body_for(const struct translation *translation, const struct minio_action *action)
{
    if (!minio_action_is_covered(translation->statement, action) ||
        (action->scope == MINIO_SERVICE && translation->kind != MINIO_POLICY_OF_IDENTITY))
        return NULL;
    if (action->scope == MINIO_OBJECT_ACL && translation->resources.is_acl_inexact)
        statement_note(translation->notes, translation->index,
                       "has a wildcard inside a bucket name, so Shale can refuse requests for the "
                       "ACLs of objects where MinIO did not");
    json_auto_t *body = without_actions(translation->statement);
    if (!minio_resources_apply(&translation->resources, action->scope, body) ||
        !minio_conditions_apply(body, action, translation->index, translation->notes))
        return NULL;
    if (!is_withheld(translation, action))
        return TAKE(body);
    if (translation->kind == MINIO_POLICY_OF_VERSIONED_BUCKET)
        statement_note(translation->notes, translation->index,
                       "does not extend to old versions, as it did in MinIO; add %s if those are "
                       "to be public",
                       action->name);
    return NULL;
}

/* One action has two rows, because MinIO checks tags in an upload with s3:PutObject. Only uploads
 * have the key that tells the two apart. */
static void separate_uploads(struct translation *translation)
{
    size_t row = 0;
    while ((minio_action_at(row)->flags & MINIO_UPLOAD) == 0)
        row++;
    assert(strcmp(minio_action_at(row)->name, minio_action_at(row + 1)->name) == 0);
    json_t *upload = translation->bodies[row];
    json_t *other = translation->bodies[row + 1];
    if (json_equal(upload, other))
        return;
    statement_require(upload, "Null", "s3:ObjectCreationOperation", "false");
    statement_require(other, "Null", "s3:ObjectCreationOperation", "true");
    if (statement_denies(upload)) /* the upload itself is denied */
        json_decref(TAKE(translation->bodies[row]));
}

/* --- statements --- */

static bool pattern_covers(const char *pattern, const struct minio_action *action)
{
    return policy_matches(slice_of_text(pattern), slice_of_text(action->name), false);
}

/* Whether the statement with `body` must cover the row, given that it has the row's action. */
static bool is_wanted(const struct translation *translation, const json_t *body, size_t row)
{
    const char *name = minio_action_at(row)->name;
    for (size_t i = 0; minio_action_at(i) != NULL; i++) {
        if (json_equal(translation->bodies[i], body) && strcmp(minio_action_at(i)->name, name) == 0)
            return true;
    }
    return false;
}

/* Whether the pattern covers some action that has this body, and has no effect on any other. */
static bool pattern_fits(const struct translation *translation, const json_t *body,
                         const char *pattern)
{
    bool is_useful = false;
    const struct minio_action *action = NULL;
    for (size_t i = 0; (action = minio_action_at(i)) != NULL; i++) {
        bool is_moot =
            !minio_resources_reach(body, action->scope) ||
            (action->scope == MINIO_SERVICE && translation->kind != MINIO_POLICY_OF_IDENTITY);
        if (is_moot || !pattern_covers(pattern, action))
            continue;
        if (!is_wanted(translation, body, i))
            return false;
        is_useful = true;
    }
    return is_useful;
}

static bool is_listed(const json_t *patterns, const struct minio_action *action)
{
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        if (pattern_covers(statement_text(patterns, i), action))
            return true;
    }
    return false;
}

/* The author's patterns are kept where they fit, and the other actions are listed by name. */
static json_t *actions_for(const struct translation *translation, const json_t *body)
{
    const json_t *given = json_object_get(translation->statement, "Action");
    json_t *patterns = json_array();
    for (size_t i = 0; i < json_array_size(given); i++) {
        const char *pattern = statement_text(given, i);
        pattern = strcmp(pattern, "*") == 0 ? "s3:*" : pattern;
        if (strncmp(pattern, "s3:", strlen("s3:")) == 0 && pattern_fits(translation, body, pattern))
            statement_add(patterns, pattern);
    }
    const struct minio_action *action = NULL;
    for (size_t i = 0; (action = minio_action_at(i)) != NULL; i++) {
        bool is_implied = (action->flags & MINIO_SYNONYM) != 0 &&
                          minio_action_is_named(translation->statement, action->checked);
        if (json_equal(translation->bodies[i], body) && !is_implied && !is_listed(patterns, action))
            statement_add(patterns, action->name);
    }
    return patterns;
}

static void add_statements(const struct translation *translation)
{
    for (size_t i = 0; i < MINIO_ACTIONS_MAX; i++) {
        const json_t *body = translation->bodies[i];
        size_t first = 0;
        while (first < i && !json_equal(translation->bodies[first], body))
            first++;
        if (body == NULL || first < i)
            continue;
        json_t *statement = json_deep_copy(body);
        (void)json_object_set_new(statement, "Action", actions_for(translation, body));
        (void)json_array_append_new(translation->out, statement);
    }
}

/* --- actions of other services, such as admin: --- */

/* Whether each action names another service. MinIO refuses a mixture. */
static bool is_for_other_service(const json_t *statement)
{
    const json_t *patterns = json_object_get(statement, "Action");
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        const char *pattern = statement_text(patterns, i);
        if (pattern[strcspn(pattern, ":*?")] != ':' || strncmp(pattern, "s3:", strlen("s3:")) == 0)
            return false;
    }
    return json_array_size(patterns) > 0;
}

static void translate_other_service(const struct translation *translation)
{
    json_auto_t *statement = json_deep_copy(translation->statement);
    const json_t *arns = statement_list(statement, "Resource");
    const char *action = statement_text(json_object_get(statement, "Action"), 0);
    if (!statement_denies(statement) && strncmp(action, "admin:", strlen("admin:")) == 0 &&
        json_array_size(arns) > 0 && !statement_contains(arns, STATEMENT_ARN_PREFIX "*") &&
        !statement_contains(arns, "*"))
        statement_note(translation->notes, translation->index,
                       "grants nothing, because Shale cannot limit admin: actions to a resource");
    if (minio_conditions_apply(statement, NULL, translation->index, translation->notes))
        (void)json_array_append(translation->out, statement);
}

/* `*` and NotAction on all resources reach beyond S3. */
static void translate_beyond_s3(const struct translation *translation)
{
    const json_t *excluded = json_object_get(translation->statement, "NotAction");
    bool names_service = json_array_size(translation->resources.scoped[MINIO_SERVICE]) > 0;
    if (translation->kind != MINIO_POLICY_OF_IDENTITY ||
        names_service == translation->resources.is_inverted ||
        (json_array_size(excluded) == 0 &&
         !statement_contains(json_object_get(translation->statement, "Action"), "*")))
        return;
    if (!statement_denies(translation->statement)) {
        statement_note(translation->notes, translation->index,
                       "grants no admin: actions, which Shale requires to be named");
        return;
    }
    json_t *statement = without_actions(translation->statement);
    json_t *patterns = json_pack("[s]", "s3:*");
    for (size_t i = 0; i < json_array_size(excluded); i++) {
        if (strncmp(statement_text(excluded, i), "s3:", strlen("s3:")) != 0)
            statement_add(patterns, statement_text(excluded, i));
    }
    (void)json_object_set_new(statement, "NotAction", patterns);
    (void)json_object_del(statement, "NotResource");
    (void)json_object_set_new(statement, "Resource", json_string("*"));
    (void)minio_conditions_apply(statement, NULL, translation->index,
                                 translation->notes); /* a Deny stays */
    (void)json_array_append_new(translation->out, statement);
}

/* --- one statement --- */

static bool covers_buckets(const json_t *statement)
{
    const struct minio_action *action = NULL;
    for (size_t i = 0; (action = minio_action_at(i)) != NULL; i++) {
        if (action->scope != MINIO_OBJECT && minio_action_is_covered(statement, action))
            return true;
    }
    return false;
}

/* Shale would expand variables that MinIO takes literally, or gives other values. */
static bool has_other_variable(const json_t *statement)
{
    AUTO_STRING text = json_dumps(statement, JSON_COMPACT | JSON_ENCODE_ANY);
    for (const char *at = strstr(text, "${"); at != NULL; at = strstr(at + 1, "${")) {
        if (strncmp(at, USER_VARIABLE, strlen(USER_VARIABLE)) != 0)
            return true;
    }
    return false;
}

/* False: the policy is unusable. */
static bool translate_statement(struct translation *translation)
{
    json_t *statement = translation->statement;
    size_t action_count = json_array_size(statement_list(statement, "Action")) +
                          json_array_size(statement_list(statement, "NotAction"));
    if (has_other_variable(statement)) {
        statement_note(translation->notes, translation->index,
                       "has a variable other than aws:username and aws:userid");
        return false;
    }
    if (is_for_other_service(statement)) {
        translate_other_service(translation);
        return true;
    }
    if (action_count == 0 || !minio_resources_init(&translation->resources, statement,
                                                   translation->kind != MINIO_POLICY_OF_IDENTITY,
                                                   covers_buckets(statement))) {
        statement_note(translation->notes, translation->index, "lacks actions or S3 resources");
        return false;
    }
    for (size_t i = 0; minio_action_at(i) != NULL; i++)
        translation->bodies[i] = body_for(translation, minio_action_at(i));
    separate_uploads(translation);
    add_statements(translation);
    translate_beyond_s3(translation);
    minio_action_note_losses(statement, translation->index, translation->notes);
    return true;
}

/* --- bucket policies, which MinIO applies only to anonymous requests --- */

/* Whether a condition or a variable tells signed requests from anonymous ones. */
static bool depends_on_signer(const json_t *statement)
{
    static const char *const keys[] = {"aws:username", "aws:principal", "s3:authtype",
                                       "s3:signature", "s3:x-amz-content-sha256"};
    AUTO_STRING text = json_dumps(statement, JSON_COMPACT | JSON_ENCODE_ANY);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (strcasestr(text, keys[i]) != NULL)
            return true;
    }
    return false;
}

/* A signed request could escape such a Deny, and then use an Allow that nobody could use. */
static bool has_escapable_deny(const json_t *statements)
{
    for (size_t i = 0; i < json_array_size(statements); i++) {
        json_t *statement = json_array_get(statements, i);
        if (statement_denies(statement) && statement_is_for_everyone(statement) &&
            depends_on_signer(statement))
            return true;
    }
    return false;
}

/* --- the policy --- */

/* In MinIO, aws:userid is the user's name, also for a service account. NULL: a condition has both
 * keys, or the policy is no JSON object. */
static json_t *copy_with_user_names(const json_t *policy)
{
    static const char *const renames[][2] = {{"${aws:userid}", USER_VARIABLE},
                                             {"\"aws:userid\":", "\"aws:username\":"}};
    AUTO_STRING text = json_is_object(policy) ? json_dumps(policy, JSON_COMPACT) : NULL;
    if (text == NULL)
        return NULL;
    AUTO_VALUE(bytes) renamed = {.max = 2 * strlen(text)};
    for (const char *at = text; *at != '\0';) {
        const char *const *rename = renames[*at == '"'];
        bool is_found = strncmp(at, rename[0], strlen(rename[0])) == 0;
        bytes_append(&renamed, is_found ? slice_of_text(rename[1]) : slice_of(at, 1));
        at += is_found ? strlen(rename[0]) : 1;
    }
    return json_loadb((const char *)renamed.data, renamed.bytes, JSON_REJECT_DUPLICATES, NULL);
}

json_t *minio_policy_translate(const json_t *policy, enum minio_policy_kind kind, json_t *notes)
{
    json_auto_t *copy = copy_with_user_names(policy);
    json_auto_t *out = json_array();
    const json_t *statements = statement_list(copy, "Statement");
    if (statements == NULL) {
        statement_add(notes, "it has no statements, or compares both aws:userid and aws:username");
        return NULL;
    }
    bool is_escapable = has_escapable_deny(statements);
    for (size_t i = 0; i < json_array_size(statements); i++) {
        json_t *statement = json_array_get(statements, i);
        AUTO_VALUE(translation)
        translation = {
            .kind = kind, .statement = statement, .index = i, .notes = notes, .out = out};
        if (kind != MINIO_POLICY_OF_IDENTITY && !statement_denies(statement) &&
            (is_escapable || !statement_is_for_everyone(statement) || depends_on_signer(statement)))
            statement_note(notes, i,
                           "is left out, because it could give signed users rights that MinIO did "
                           "not; grant those in a user's policy");
        else if (!translate_statement(&translation))
            return NULL;
    }
    /* Shale refuses an empty policy, and no request needs this action. */
    if (kind == MINIO_POLICY_OF_IDENTITY && json_array_size(out) == 0)
        (void)json_array_append_new(out, json_pack("{s:s, s:s, s:s, s:s}", "Sid", "NoEffect",
                                                   "Effect", "Deny", "Action",
                                                   "s3:GetObjectTorrent", "Resource", "*"));
    /* MinIO expands variables whatever the version says. */
    (void)json_object_set_new(copy, "Version", json_string("2012-10-17"));
    (void)json_object_set(copy, "Statement", out);
    return TAKE(copy);
}
