/* See s3/minio_policy.h. For each action that a statement covers, the translation works out a
 * *body*: the statement without its actions, with the resources and conditions that this action
 * needs. Actions with equal bodies then share a statement, so that most statements remain one. */
#include "s3/minio_policy.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "minio_condition.h"
#include "minio_resource.h"
#include "policy_private.h"
#include "s3/statement.h"

#define CREATION_KEY "s3:ObjectCreationOperation"

/* Of one statement. */
struct translation {
    enum minio_policy_kind kind;
    json_t *statement;
    size_t index;
    json_t *notes, *out;
    struct minio_resources resources;
    /* For each row of the actions; NULL: it is not covered. Equal bodies are one object. */
    json_t *bodies[MINIO_ACTIONS_MAX];
    /* By scope and MINIO_STORED_TAGS, on which alone a body depends. JSON null: there is none. */
    json_t *computed[MINIO_SCOPE_COUNT][2];
};

static void translation_deinit(struct translation *translation)
{
    minio_resources_deinit(&translation->resources);
    for (size_t i = 0; i < MINIO_ACTIONS_MAX; i++)
        json_decref(translation->bodies[i]);
    for (size_t i = 0; i < MINIO_SCOPE_COUNT; i++) {
        json_decref(translation->computed[i][0]);
        json_decref(translation->computed[i][1]);
    }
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
    const json_t *statement = translation->statement;
    if (translation->kind == MINIO_POLICY_OF_IDENTITY || statement_denies(statement))
        return false;
    if ((action->flags & MINIO_SNAPSHOT) != 0)
        return !statement_contains(json_object_get(statement, "Action"), action->name);
    return (action->flags & MINIO_VERSION) != 0 && !minio_action_is_named(statement, action->name);
}

static json_t *compute_body(const struct translation *translation,
                            const struct minio_action *action)
{
    json_auto_t *body = without_actions(translation->statement);
    if (!minio_resources_apply(&translation->resources, action->scope, body) ||
        !minio_conditions_apply(body, action, translation->index, translation->notes))
        return json_null();
    for (size_t i = 0; i < MINIO_ACTIONS_MAX; i++) {
        bool is_repeated = i > 0 && translation->bodies[i] == translation->bodies[i - 1];
        if (!is_repeated && json_equal(translation->bodies[i], body))
            return json_incref(translation->bodies[i]);
    }
    return TAKE(body);
}

static json_t *body_for(struct translation *translation, const struct minio_action *action)
{
    if (!minio_action_is_covered(translation->statement, action) ||
        (action->scope == MINIO_SERVICE && translation->kind != MINIO_POLICY_OF_IDENTITY))
        return NULL;
    if (action->scope == MINIO_OBJECT_ACL && translation->resources.is_acl_inexact)
        statement_note(translation->notes, translation->index,
                       "has a wildcard inside a bucket name, so Shale can refuse requests for the "
                       "ACLs of objects where MinIO did not");
    if (action->scope == MINIO_OBJECT && translation->resources.is_folder_inexact)
        statement_note(translation->notes, translation->index,
                       "names a single key, so Shale can refuse requests for that key with a "
                       "final slash where some releases of MinIO did not");
    json_t **body = &translation->computed[action->scope][(action->flags & MINIO_STORED_TAGS) != 0];
    if (*body == NULL)
        *body = compute_body(translation, action);
    if (json_is_null(*body))
        return NULL;
    if (!is_withheld(translation, action))
        return json_incref(*body);
    if (translation->kind == MINIO_POLICY_OF_VERSIONED_BUCKET &&
        (action->flags & MINIO_VERSION) != 0)
        statement_note(translation->notes, translation->index,
                       "does not extend to old versions, as it did in MinIO; add %s if those are "
                       "to be public",
                       action->name);
    return NULL;
}

/* Takes `shared`. The author's own condition on the key stays, as in a translation that is
 * submitted again. */
static json_t *limit_to_uploads(json_t *shared, bool is_upload)
{
    json_t *body = json_deep_copy(shared);
    json_decref(shared);
    const json_t *absent = json_object_get(json_object_get(body, "Condition"), "Null");
    if (json_object_get(absent, CREATION_KEY) == NULL)
        statement_require(body, "Null", CREATION_KEY, is_upload ? "false" : "true");
    return body;
}

/* One action has two rows, because MinIO checks tags in an upload with s3:PutObject. Only uploads
 * have the key that tells the two apart. */
static void separate_uploads(struct translation *translation)
{
    size_t row = 0;
    while ((minio_action_at(row)->flags & MINIO_UPLOAD) == 0)
        row++;
    assert(strcmp(minio_action_at(row)->name, minio_action_at(row + 1)->name) == 0);
    json_t **upload = &translation->bodies[row];
    json_t **other = &translation->bodies[row + 1];
    if (*upload == *other)
        return;
    *upload = limit_to_uploads(*upload, true);
    *other = limit_to_uploads(*other, false);
    if (statement_denies(*upload)) /* the upload itself is denied */
        json_decref(TAKE(*upload));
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
    if (translation->bodies[row] == body)
        return true;
    for (size_t i = 0; minio_action_at(i) != NULL; i++) {
        if (translation->bodies[i] == body && strcmp(minio_action_at(i)->name, name) == 0)
            return true;
    }
    return false;
}

/* Whether the pattern covers some action that has this body, and has no effect on any other. */
static bool pattern_fits(const struct translation *translation, const json_t *body,
                         const char *pattern)
{
    bool is_useful = false;
    bool reaches[MINIO_SCOPE_COUNT];
    for (enum minio_scope scope = 0; scope < MINIO_SCOPE_COUNT; scope++)
        reaches[scope] = minio_resources_reach(body, scope);
    const struct minio_action *action = NULL;
    for (size_t i = 0; (action = minio_action_at(i)) != NULL; i++) {
        if (!reaches[action->scope] || !pattern_covers(pattern, action) ||
            (action->scope == MINIO_SERVICE && translation->kind != MINIO_POLICY_OF_IDENTITY))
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
        if (translation->bodies[i] == body && !is_implied && !is_listed(patterns, action))
            statement_add(patterns, action->name);
    }
    return patterns;
}

static void add_statements(const struct translation *translation)
{
    for (size_t i = 0; i < MINIO_ACTIONS_MAX; i++) {
        const json_t *body = translation->bodies[i];
        size_t first = 0;
        while (first < i && translation->bodies[first] != body)
            first++;
        if (body == NULL || first < i)
            continue;
        json_t *statement = json_deep_copy(body);
        (void)json_object_set_new(statement, "Action", actions_for(translation, body));
        (void)json_array_append_new(translation->out, statement);
    }
}

/* --- actions of other services, such as admin: --- */

/* With those that MinIO lacks, which also keep Shale's meaning. */
static json_t *actions_of_other_services(const json_t *statement)
{
    const json_t *patterns = json_object_get(statement, "Action");
    json_t *others = json_array();
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        const char *pattern = statement_text(patterns, i);
        if (minio_action_is_shales(pattern) || (pattern[strcspn(pattern, ":*?")] == ':' &&
                                                strncmp(pattern, "s3:", strlen("s3:")) != 0))
            (void)json_array_append(others, json_array_get(patterns, i));
    }
    return others;
}

static void translate_other_service(const struct translation *translation, json_t *actions)
{
    json_auto_t *statement = json_deep_copy(translation->statement);
    const json_t *arns = statement_list(statement, "Resource");
    const char *action = statement_text(actions, 0);
    (void)json_object_set_new(statement, "Action", json_copy(actions));
    if (statement_denies(statement))
        minio_action_extend_denial(statement, translation->index, translation->notes);
    else if (!minio_action_limit_grant(statement, translation->index, translation->notes))
        return;
    bool is_of_sts = true;
    for (size_t i = 0; i < json_array_size(actions); i++)
        is_of_sts = is_of_sts && strncmp(statement_text(actions, i), "sts:", strlen("sts:")) == 0;
    if (is_of_sts) { /* MinIO ignores their resources */
        (void)json_object_del(statement, "NotResource");
        (void)json_object_set_new(statement, "Resource", json_string("*"));
        arns = NULL;
    }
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
    bool is_partial = json_array_size(excluded) > 0 || translation->resources.is_inverted ||
                      json_object_get(translation->statement, "Condition") != NULL;
    if (is_partial &&
        minio_action_is_named(translation->statement, "sts:AssumeRoleWithWebIdentity"))
        statement_note(translation->notes, translation->index,
                       "can refuse an OpenID sign-in, which has no condition key but "
                       "sts:DurationSeconds; deny only s3: and admin: actions to avoid that");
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
        struct slice name = slice_of(at + 2, strcspn(at + 2, "}"));
        const struct s3_policy_key *key = s3_policy_key_find(name);
        if (key == NULL || !slice_equal_text(name, key->name) ||
            (key->source != S3_KEY_USER_NAME && key->source != S3_KEY_CLAIM))
            return true;
    }
    return false;
}

/* Remove what MinIO ignores, or writes for an absent element. */
static void normalize(json_t *statement, enum minio_policy_kind kind)
{
    static const char *const names[] = {"Action", "NotAction", "Resource", "NotResource",
                                        "Condition"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const json_t *value = json_object_get(statement, names[i]);
        if (json_is_null(value) || (json_is_array(value) && json_array_size(value) == 0))
            (void)json_object_del(statement, names[i]);
    }
    if (kind == MINIO_POLICY_OF_IDENTITY)
        (void)json_object_del(statement, "Principal");
}

static bool has_both(const json_t *statement, const char *negated)
{
    return json_object_get(statement, negated) != NULL &&
           json_object_get(statement, negated + strlen("Not")) != NULL;
}

/* Finds the mistakes that the parser would no longer see in the translation, and notes one. */
static bool is_well_formed(json_t *statement, enum minio_policy_kind kind, size_t index,
                           json_t *notes)
{
    const json_t *patterns = statement_list(statement, "Action");
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        const char *pattern = statement_text(patterns, i);
        if (strpbrk(pattern, ":*") == NULL || policy_action_is_unknown(slice_of_text(pattern))) {
            statement_note(notes, index, "has the unknown action \"%s\"", pattern);
            return false;
        }
    }
    struct slice effect = slice_of_text(json_string_value(json_object_get(statement, "Effect")));
    if (!statement_denies(statement) && !slice_equal_text(effect, "Allow"))
        statement_note(notes, index, "lacks the effect Allow or Deny");
    else if (has_both(statement, "NotAction") || has_both(statement, "NotResource"))
        statement_note(notes, index, "has an element and its negation");
    else if (kind != MINIO_POLICY_OF_IDENTITY && json_object_get(statement, "Principal") == NULL)
        statement_note(notes, index, "lacks a principal");
    else
        return true;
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
                       "has a variable other than aws:username, aws:userid, jwt: and ldap: keys");
        return false;
    }
    AUTO_STRING conditions = json_dumps(json_object_get(statement, "Condition"), JSON_COMPACT);
    if (conditions != NULL && strcasestr(conditions, "\"aws:SourceIp\":") != NULL)
        statement_note(translation->notes, translation->index,
                       "compares aws:SourceIp, which MinIO took from the headers of any proxy; "
                       "behind one, start Shale with --trusted-proxy");
    json_auto_t *others = actions_of_other_services(statement);
    if (json_array_size(others) > 0) {
        translate_other_service(translation, others);
        if (json_array_size(others) == action_count)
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
    minio_action_note_losses(statement, translation->kind != MINIO_POLICY_OF_IDENTITY,
                             translation->index, translation->notes);
    return true;
}

/* --- bucket policies, which MinIO applies only to anonymous requests --- */

/* Whether a condition or a variable tells signed requests from anonymous ones. */
static bool depends_on_signer(const json_t *statement)
{
    static const char *const keys[] = {
        "aws:username", "aws:principal", "s3:authtype", "s3:signature", "s3:x-amz-content-sha256",
        "minio:user",   "minio:groups",  "ldap:user",   "jwt:"};
    AUTO_STRING text = json_dumps(statement, JSON_COMPACT | JSON_ENCODE_ANY);
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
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

/* s3:GetObjectVersion alone stands for s3:GetObject in recent releases of MinIO, and for nothing in
 * the bucket policies of older ones. The stricter reading applies. False: no action is left. */
static bool settle_version_reads(json_t *statement, size_t index, json_t *notes)
{
    const json_t *patterns = statement_list(statement, "Action");
    json_auto_t *others = json_array();
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        const char *pattern = statement_text(patterns, i);
        if (policy_matches(slice_of_text(pattern), SLICE_LITERAL("s3:GetObject"), true))
            return true;
        if (strcmp(pattern, "s3:GetObjectVersion") != 0)
            statement_add(others, pattern);
    }
    if (!statement_contains(patterns, "s3:GetObjectVersion"))
        return true;
    bool denies = statement_denies(statement);
    statement_note(notes, index,
                   "has s3:GetObjectVersion without s3:GetObject, on which MinIO's releases "
                   "disagree, so it %s",
                   denies ? "denies both" : "grants neither");
    if (!denies)
        (void)json_object_set(statement, "Action", others);
    return denies || json_array_size(others) > 0;
}

/* --- the policy --- */

/* MinIO looks a key up without its prefix. */
static const struct rename {
    const char *key, *replacement, *replacement_v11;
} renames[] = {
    {"aws:username", S3_MINIO_USER_NAME, "aws:username"},
    {"ldap:username", S3_MINIO_USER_NAME, S3_MINIO_USER_NAME},
    {"aws:userid", S3_MINIO_USER_ID, "aws:username"},
    {"aws:groups", S3_MINIO_GROUPS, S3_MINIO_GROUPS},
    {"jwt:groups", S3_MINIO_GROUPS, S3_MINIO_GROUPS},
    {"ldap:groups", S3_MINIO_GROUPS, S3_MINIO_GROUPS},
};

/* Of the variable or the member's name that starts at text[at], or NULL. */
static const struct rename *find_rename(const char *text, size_t at)
{
    bool is_variable = at >= 2 && text[at - 2] == '$' && text[at - 1] == '{';
    if (!is_variable && (at == 0 || text[at - 1] != '"'))
        return NULL;
    const char *end = is_variable ? "}" : "\":";
    for (size_t i = 0; i < COUNT_OF(renames); i++) {
        size_t length = strlen(renames[i].key);
        if (strncmp(text + at, renames[i].key, length) == 0 &&
            strncmp(text + at + length, end, strlen(end)) == 0)
            return &renames[i];
    }
    return NULL;
}

/* NULL: a condition has two names of one key, or the policy is no JSON object. */
static json_t *copy_with_renames(const json_t *policy, bool is_for_v11)
{
    AUTO_STRING text = json_is_object(policy) ? json_dumps(policy, JSON_COMPACT) : NULL;
    if (text == NULL)
        return NULL;
    AUTO_VALUE(bytes) renamed = {.max = 2 * strlen(text)};
    for (size_t at = 0; text[at] != '\0';) {
        const struct rename *found = find_rename(text, at);
        if (found != NULL)
            bytes_append_text(&renamed, is_for_v11 ? found->replacement_v11 : found->replacement);
        else
            bytes_append_byte(&renamed, (uint8_t)text[at]);
        at += found != NULL ? strlen(found->key) : 1;
    }
    return json_loadb((const char *)renamed.data, renamed.bytes, JSON_REJECT_DUPLICATES, NULL);
}

/* A second spelling of an element stays, and is refused as unknown. */
static void respell_elements(json_t *object)
{
    static const char *const names[] = {"Version",     "Statement", "Sid",       "Effect",
                                        "Principal",   "Action",    "NotAction", "Resource",
                                        "NotResource", "Condition"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        void *at = json_object_get(object, names[i]) == NULL ? json_object_iter(object) : NULL;
        while (at != NULL && strcasecmp(json_object_iter_key(at), names[i]) != 0)
            at = json_object_iter_next(object, at);
        if (at == NULL)
            continue;
        AUTO_STRING given = mem_format("%s", json_object_iter_key(at));
        (void)json_object_set(object, names[i], json_object_iter_value(at));
        (void)json_object_del(object, given);
    }
}

void minio_policy_respell(json_t *document)
{
    respell_elements(document);
    json_t *statements = json_object_get(document, "Statement");
    for (size_t i = 0; i < policy_list_count(statements); i++)
        respell_elements(policy_list_at(statements, i));
}

/* Takes `renamed`. */
static json_t *translate(json_t *renamed, enum minio_policy_kind kind, json_t *notes,
                         json_t *origins)
{
    json_auto_t *copy = renamed;
    json_auto_t *out = json_array();
    minio_policy_respell(copy);
    const json_t *statements = statement_list(copy, "Statement");
    if (statements == NULL) {
        statement_add(notes, "it has no statements, or compares one key under two names");
        return NULL;
    }
    bool is_escapable = has_escapable_deny(statements);
    for (size_t i = 0; i < json_array_size(statements); i++) {
        json_t *statement = json_array_get(statements, i);
        normalize(statement, kind);
        if (!is_well_formed(statement, kind, i, notes))
            return NULL;
        AUTO_VALUE(translation)
        translation = {
            .kind = kind, .statement = statement, .index = i, .notes = notes, .out = out};
        if (kind != MINIO_POLICY_OF_IDENTITY && !statement_denies(statement) &&
            (is_escapable || !statement_is_for_everyone(statement) || depends_on_signer(statement)))
            statement_note(notes, i,
                           "is left out, because it could give signed users rights that MinIO did "
                           "not; grant those in a user's policy");
        else if ((kind == MINIO_POLICY_OF_IDENTITY || settle_version_reads(statement, i, notes)) &&
                 !translate_statement(&translation))
            return NULL;
        while (origins != NULL && json_array_size(origins) < json_array_size(out))
            (void)json_array_append_new(origins, json_integer((json_int_t)i));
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

json_t *minio_policy_translate(const json_t *policy, enum minio_policy_kind kind, json_t *notes,
                               json_t *origins)
{
    return translate(copy_with_renames(policy, false), kind, notes, origins);
}

json_t *minio_policy_translate_v11(const json_t *policy, enum minio_policy_kind kind, json_t *notes)
{
    return translate(copy_with_renames(policy, true), kind, notes, NULL);
}

bool minio_policy_limits_legal_holds(const json_t *policy)
{
    json_auto_t *copy = json_deep_copy(policy);
    const json_t *statements = statement_list(copy, "Statement");
    for (size_t i = 0; i < json_array_size(statements); i++) {
        json_t *statement = json_array_get(statements, i);
        (void)statement_list(statement, "Action"); /* both become arrays */
        (void)statement_list(statement, "NotAction");
        bool denies = statement_denies(statement);
        if (minio_action_is_named(statement, "s3:PutObject") != denies &&
            minio_action_is_named(statement, "s3:PutObjectLegalHold") == denies)
            return true;
    }
    return false;
}

/* --- built-in policies --- */

#define ALLOW(action) "{\"Effect\":\"Allow\",\"Action\":[\"" action "\"]},"
#define BUILT_IN(before, actions)                                                                  \
    "{\"Version\":\"2012-10-17\",\"Statement\":[" before                                           \
    "{\"Effect\":\"Allow\",\"Action\":[" actions "],\"Resource\":[\"arn:aws:s3:::*\"]}]}"

struct slice minio_policy_built_in(struct slice name)
{
    static const char *const rows[][2] = {
        {"readwrite", BUILT_IN("", "\"s3:*\"")},
        {"readonly", BUILT_IN("", "\"s3:GetBucketLocation\",\"s3:GetObject\"")},
        {"writeonly", BUILT_IN("", "\"s3:PutObject\"")},
        {"consoleAdmin", BUILT_IN(ALLOW("admin:*") ALLOW("kms:*"), "\"s3:*\"")},
        {"diagnostics",
         BUILT_IN("", "\"admin:Profiling\",\"admin:ServerTrace\",\"admin:ConsoleLog\","
                      "\"admin:ServerInfo\",\"admin:TopLocksInfo\",\"admin:OBDInfo\","
                      "\"admin:BandwidthMonitor\",\"admin:Prometheus\"")},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        if (slice_equal_text(name, rows[i][0]))
            return slice_of_text(rows[i][1]);
    }
    return slice_of(NULL, 0);
}
