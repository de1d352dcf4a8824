/* See ldap_copy.h. */
#include "ldap_copy.h"

#include "base/mem.h"
#include "gateway/external_identity.h"
#include "ldap_groups.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

/* Otherwise it is a local name, or the hash under which MinIO records a token's policy claim. */
static bool is_dn(const char *name, const json_t *local)
{
    const char *equals = strchr(name, '=');
    return equals != NULL && equals[1] != '\0' && json_object_get(local, name) == NULL;
}

static bool has_dn(json_t *mappings, const json_t *local)
{
    for (void *at = json_object_iter(mappings); at != NULL;
         at = json_object_iter_next(mappings, at))
        if (is_dn(json_object_iter_key(at), local) &&
            text_of(json_object_iter_value(at), "policy")[0] != '\0')
            return true;
    return false;
}

/* Only a server that replaces MinIO has its variables. `shale import` judges by the mappings. */
bool ldap_copy_was_enabled(const struct import *import, const struct iam_export *export)
{
    return import->uses_ldap ||
           (!import->has_minio_variables && (has_dn(export->sts_policies, export->users) ||
                                             has_dn(export->group_policies, export->groups)));
}

const char *ldap_copy_user_of(const json_t *users, const char *dn)
{
    AUTO_STRING wanted = identity_pattern_of_ldap(false, dn);
    json_auto_t *patterns = json_pack("[s*]", wanted);
    for (size_t i = 0; i < json_array_size(users); i++) {
        const char *name = text_of(json_array_get(users, i), "name");
        AUTO_STRING pattern =
            identity_pattern_of_ldap(false, text_of(json_array_get(users, i), "subject"));
        if (strncmp(name, "ldap:", 5) == 0 &&
            identity_pattern_find(patterns, pattern) < json_array_size(patterns))
            return name;
    }
    return "";
}

/* --- the plan --- */

/* Each member maps a policy of the destination to an array of patterns. */
struct plan {
    json_t *denying, *allowing;
    bool lacks_deny;
};

static void plan_deinit(struct plan *plan)
{
    json_decref(plan->denying);
    json_decref(plan->allowing);
}

static void add_pattern(json_t *part, const char *key, const char *pattern)
{
    (void)json_object_update_missing_new(part, json_pack("{s:[]}", key));
    (void)json_array_append_new(json_object_get(part, key), json_string(pattern));
}

static void plan_mapping(const struct ldap_copy *copy, const json_t *mappings, const char *dn,
                         struct plan *plan)
{
    const struct iam_export *export = copy->export;
    bool is_group = mappings == export->group_policies;
    AUTO_STRING pattern = identity_pattern_of_ldap(is_group, dn);
    AUTO_STRING subject = mem_format("%s %s", is_group ? "group" : "user", dn);
    for (struct slice rest = slice_of_text(text_of(json_object_get(mappings, dn), "policy"));
         rest.bytes > 0;) {
        AUTO_STRING name = slice_to_text(slice_trim(slice_take_field(&rest, ',')));
        const json_t *document = json_object_get(export->policies, name);
        if (document == NULL)
            continue; /* MinIO also ignores a policy that has been deleted */
        bool denies = statement_any_denies(document);
        const char *policy = copy->import_policy(copy->context, name);
        const char *cause =
            pattern == NULL  ? "the DN is not valid, or too long"
            : policy == NULL ? "the policy was not imported"
            : mappings == export->user_policies
                ? "recent releases of MinIO ignore its old form; attach it there again"
                : NULL;
        plan->lacks_deny |= denies && cause != NULL;
        if (cause == NULL)
            add_pattern(denies ? plan->denying : plan->allowing, policy, pattern);
        else
            import_report_note(&copy->import->report, FINDING_DIFFERS, subject, NULL,
                               "the policy %s is not attached, because %s", name, cause);
    }
}

static void plan_mappings(const struct ldap_copy *copy, json_t *mappings, const json_t *local,
                          struct plan *plan)
{
    const struct iam_export *export = copy->export;
    for (void *at = json_object_iter(mappings); at != NULL;
         at = json_object_iter_next(mappings, at)) {
        const char *name = json_object_iter_key(at);
        bool is_replaced = mappings == export->user_policies &&
                           json_object_get(export->sts_policies, name) != NULL;
        if (is_dn(name, local) && !is_replaced)
            plan_mapping(copy, mappings, name, plan);
    }
}

/* --- the destination --- */

static bool post(struct io *io, struct import *import, const char *subject, const char *target,
                 const json_t *body)
{
    enum err err = import->dry_run ? OK : admin_remote_call(io, import, "POST", target, body, NULL);
    if (err != OK)
        import_report_note(&import->report, FINDING_FAILED, subject, NULL, "%s",
                           import->main.cause);
    import->report.accounts += err == OK;
    return err == OK;
}

static bool attach(struct io *io, const struct ldap_copy *copy, const char *policy,
                   const char *pattern, bool is_trial)
{
    json_t *group = ldap_groups_choose(copy->groups, policy, pattern);
    if (group == NULL || json_is_true(json_object_get(group, "disabled"))) {
        import_report_note(&copy->import->report, FINDING_FAILED, pattern, NULL,
                           "cannot attach the policy: the group ldap.%s is disabled or has other "
                           "policies; remove it",
                           policy);
        return false;
    }
    if (ldap_group_has(group, pattern))
        return true;
    AUTO_STRING name = s3_call_parameter("name", text_of(group, "name"));
    AUTO_STRING attached = s3_call_parameter("attach", policy);
    AUTO_STRING admitted = s3_call_parameter("admit", pattern);
    AUTO_STRING target = mem_format("/access/group?%s&%s&%s", name, attached, admitted);
    if (!is_trial && !post(io, copy->import, pattern, target, NULL))
        return false;
    add_pattern(group, "identities", pattern);
    return true;
}

static bool attach_all(struct io *io, const struct ldap_copy *copy, json_t *part, bool is_trial)
{
    for (void *at = json_object_iter(part); at != NULL; at = json_object_iter_next(part, at))
        for (size_t i = 0; i < json_array_size(json_object_iter_value(at)); i++)
            if (!attach(io, copy, json_object_iter_key(at),
                        statement_text(json_object_iter_value(at), i), is_trial))
                return false;
    return true;
}

/* Policies with a Deny have Allows too, and are attached one at a time. Meanwhile, and after an
 * interruption, this group and its policy deny every account everything (I301). */
#define GUARD "ldap-import-unfinished"

static bool ask(struct io *io, struct import *import, const char *method, const char *target,
                const json_t *body, json_t **out_response)
{
    if (admin_remote_call(io, import, method, target, body, out_response) == OK)
        return true;
    import_report_note(&import->report, FINDING_FAILED, "group " GUARD, NULL, "%s",
                       import->main.cause);
    return false;
}

static bool raise_guard(struct io *io, struct import *import)
{
    json_auto_t *policy =
        json_pack("{s:s, s:[{s:s, s:[s, s], s:s}]}", "Version", "2012-10-17", "Statement", "Effect",
                  "Deny", "Action", "s3:*", "admin:*", "Resource", "*");
    return ask(io, import, "POST", "/access/policy?name=" GUARD, policy, NULL) &&
           ask(io, import, "POST",
               "/access/group?name=" GUARD "&attach=" GUARD "&admit=ldap%3Auser%3A%2A", NULL, NULL);
}

/* A session keeps the groups of its sign-in, so those that began under the guard must end. */
static bool lower_guard(struct io *io, struct import *import)
{
    json_auto_t *access = NULL;
    if (!ask(io, import, "GET", "/access", NULL, &access))
        return false;
    if (!statement_contains(json_object_get(access, "policies"), GUARD))
        return true;
    const json_t *users = json_object_get(access, "users");
    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);
        AUTO_STRING name = s3_call_parameter("user", text_of(user, "name"));
        AUTO_STRING target = mem_format("/access/remove?%s", name);
        if (is_external_user_name(slice_of_text(text_of(user, "name"))) &&
            statement_contains(json_object_get(user, "groups"), GUARD) &&
            !ask(io, import, "POST", target, NULL, NULL))
            return false;
    }
    /* The group can be gone already. While it is not, the policy cannot be removed. */
    (void)admin_remote_call(io, import, "POST", "/access/remove?group=" GUARD, NULL, NULL);
    return ask(io, import, "POST", "/access/remove?policy=" GUARD, NULL, NULL);
}

/* A trial finds conflicts before the first change. */
static bool attach_denying(struct io *io, const struct ldap_copy *copy, json_t *part)
{
    json_auto_t *groups = json_deep_copy(copy->groups);
    struct ldap_copy trial = *copy;
    trial.groups = groups;
    if (!attach_all(io, &trial, part, true))
        return false;
    if (copy->import->dry_run || json_object_size(part) == 0)
        return attach_all(io, copy, part, false);
    bool needs_guard = json_object_size(part) > 1 && !json_equal(groups, copy->groups);
    return (!needs_guard || raise_guard(io, copy->import)) && attach_all(io, copy, part, false) &&
           lower_guard(io, copy->import);
}

/* A policy that was detached at the source after an earlier run would still apply here. */
static void report_leftovers(const struct ldap_copy *copy, const struct plan *plan,
                             const json_t *group)
{
    const char *policy = statement_text(json_object_get(group, "policies"), 0);
    const json_t *found = json_object_get(group, "identities");
    const json_t *wanted = json_object_get(plan->denying, policy);
    if (wanted == NULL)
        wanted = json_object_get(plan->allowing, policy);
    for (size_t i = 0; i < json_array_size(found) && ldap_group_is_for(group, policy); i++)
        if (identity_pattern_find(wanted, statement_text(found, i)) == json_array_size(wanted))
            import_report_note(&copy->import->report, FINDING_DIFFERS, statement_text(found, i),
                               NULL,
                               "only the destination attaches the policy %s; `mc idp ldap policy "
                               "detach` removes it",
                               policy);
}

bool ldap_copy_mappings(struct io *io, const struct ldap_copy *copy)
{
    const struct iam_export *export = copy->export;
    AUTO_VALUE(plan) plan = {.denying = json_object(), .allowing = json_object()};
    plan_mappings(copy, export->sts_policies, export->users, &plan);
    plan_mappings(copy, export->user_policies, export->users, &plan);
    plan_mappings(copy, export->group_policies, export->groups, &plan);
    if (plan.lacks_deny || !attach_denying(io, copy, plan.denying)) {
        import_report_note(&copy->import->report, FINDING_FAILED, "LDAP", NULL,
                           "the other mappings and the keys are not imported, because a policy "
                           "with a Deny is not attached");
        return false;
    }
    (void)attach_all(io, copy, plan.allowing, false); /* a failure is noted */
    for (size_t i = 0; i < json_array_size(copy->groups); i++)
        report_leftovers(copy, &plan, json_array_get(copy->groups, i));
    return true;
}
