/* See s3/policy_futile.h. */
#include "s3/policy_futile.h"

#include "base/mem.h"
#include "policy_private.h"
#include "s3/statement.h"

enum { SHOWN_BYTES_MAX = 64 };

/* Safe to print on a terminal. For mem_free. */
static char *printable(struct slice text)
{
    char *copy = slice_to_text(slice_first(text, SHOWN_BYTES_MAX));
    for (char *c = copy; *c != '\0'; c++) {
        if ((uint8_t)*c < ' ' || (uint8_t)*c > '~')
            *c = '?';
    }
    return copy;
}

static bool has_text(json_t *list, const char *text)
{
    for (size_t i = 0; i < policy_list_count(list); i++) {
        if (slice_equal_text(slice_of_text(json_string_value(policy_list_at(list, i))), text))
            return true;
    }
    return false;
}

/* Why the statement applies to no request at all, or NULL. */
static const char *judge_elements(const struct s3_policy *policy,
                                  const struct policy_statement *statement)
{
    if (statement->not_actions && has_text(statement->actions, "*"))
        return "its NotAction excludes every action; use Action";
    if (statement->not_resources && has_text(statement->resources, "*"))
        return "its NotResource excludes every resource; use Resource";
    if (statement->not_principals)
        return policy_principals_are_everybody(statement->principals)
                   ? "its NotPrincipal excludes everybody; use Principal"
                   : NULL;
    if (!policy->of_bucket || policy_principals_are_local(statement->principals))
        return NULL;
    if (!policy->is_trust)
        return "no request comes from a Service or Federated principal; name a user or a role";
    return json_object_get(statement->principals, "Federated") == NULL
               ? "no request comes from a Service principal; name a user, an account or a provider"
               : NULL;
}

static bool has_iam_resource(json_t *resources)
{
    struct slice unused;
    for (size_t i = 0; i < policy_list_count(resources); i++) {
        struct slice arn = json_text_string(policy_list_at(resources, i));
        if (policy_resource_of_service(arn, "iam", &unused) || slice_find(arn, '$') < arn.bytes)
            return true;
    }
    return false;
}

/* Why the statement never applies to one of its actions, or NULL. `reach` is of its resources. */
static const char *judge_action(const struct policy_statement *statement, struct slice action,
                                unsigned reach)
{
    if (policy_action_is_admin(action)) /* a Deny applies whatever its resources are */
        return statement->denies || (reach & POLICY_ON_SERVICE) != 0
                   ? NULL
                   : "an admin action cannot be limited to a bucket; use the resource \"*\"";
    if (slice_equal_nocase(slice_first(action, strlen("iam:")), SLICE_LITERAL("iam:")))
        return has_iam_resource(statement->resources)
                   ? NULL
                   : "it applies to users, groups, roles and policies; name arn:aws:iam::...";
    if (!slice_equal_nocase(slice_first(action, strlen("s3:")), SLICE_LITERAL("s3:")))
        return NULL;
    unsigned scope = policy_action_scope(action);
    if (scope == 0 || (scope & reach) != 0)
        return NULL;
    if ((scope & POLICY_ON_OBJECT) != 0)
        return "it applies to objects; add the resource arn:aws:s3:::BUCKET/*";
    return (scope & POLICY_ON_BUCKET) != 0
               ? "it applies to buckets; add the resource arn:aws:s3:::BUCKET"
               : "it cannot be limited to a bucket; use the resource \"*\"";
}

static void note_actions(const struct policy_statement *statement, json_t *notes)
{
    if (statement->not_actions || statement->not_resources || statement->resources == NULL)
        return;
    unsigned reach = policy_resources_reach(statement->resources);
    for (size_t i = 0; i < policy_list_count(statement->actions); i++) {
        struct slice action = json_text_string(policy_list_at(statement->actions, i));
        const char *cause = judge_action(statement, action, reach);
        if (cause == NULL)
            continue;
        AUTO_STRING name = printable(action);
        statement_note(notes, statement->index, "has no effect on %s: %s", name, cause);
    }
}

static void note_statement(const struct s3_policy *policy, const struct policy_statement *statement,
                           json_t *notes)
{
    const char *cause = judge_elements(policy, statement);
    const char *key = policy_conditions_find_futile(statement);
    if (cause != NULL) {
        statement_note(notes, statement->index, "has no effect: %s", cause);
    } else if (key != NULL) {
        AUTO_STRING name = printable(slice_of_text(key));
        statement_note(notes, statement->index,
                       "has no effect: no request with its actions has the condition key %s", name);
    } else {
        note_actions(statement, notes);
    }
}

static bool is_noted(const json_t *notes, size_t index)
{
    AUTO_STRING start = mem_format("statement %zu ", index + 1);
    for (size_t i = 0; i < json_array_size(notes); i++) {
        if (slice_starts_with(slice_of_text(statement_text(notes, i)), slice_of_text(start)))
            return true;
    }
    return false;
}

static bool translation_has(const struct s3_policy *policy, size_t index, const char *action)
{
    for (uint32_t i = 0; i < policy->statement_count; i++) {
        const struct policy_statement *statement = &policy->statements[i];
        if (statement->index == index &&
            policy_actions_name(statement->actions, "", action) != statement->not_actions)
            return true;
    }
    return false;
}

/* MinIO matches resources in its own way, and its translation leaves out what cannot apply. These
 * actions keep their names in it. */
static void note_untranslated(const struct s3_policy *policy, json_t *notes)
{
    static const char *const actions[] = {"s3:GetObject", "s3:PutObject", "s3:DeleteObject",
                                          "s3:ListBucket"};
    json_t *written = json_object_get(policy->document, "Statement");
    for (size_t index = 0; index < policy_list_count(written); index++) {
        json_t *named = json_object_get(policy_list_at(written, index), "Action");
        bool is_explained = is_noted(notes, index);
        for (size_t i = 0; !is_explained && i < sizeof actions / sizeof actions[0]; i++) {
            if (has_text(named, actions[i]) && !translation_has(policy, index, actions[i]))
                statement_note(notes, index,
                               "has no effect on %s: its resources or conditions do not apply to "
                               "that action",
                               actions[i]);
        }
    }
}

void s3_policy_note_futile(const struct s3_policy *policy, json_t *notes)
{
    if (policy->translation != NULL) {
        note_untranslated(policy, notes);
        return;
    }
    for (uint32_t i = 0; i < policy->statement_count; i++)
        note_statement(policy, &policy->statements[i], notes);
}
