/* See mc_ldap.h. */
#include "mc_ldap.h"

#include "base/mem.h"
#include "gateway/directory.h"
#include "gateway/permissions.h"
#include "ldap_groups.h"
#include "meta/iterators.h"

/* Those whose names begin as in ldap_groups.h. The caller releases them. */
static json_t *list_groups(struct mc_call *call)
{
    json_t *groups = json_array();
    struct slice prefix = SLICE_LITERAL(PROVIDER_LDAP);
    AUTO_VALUE(access_iterator)
    records = {
        .client = node_meta_client(call->admin->node), .kind = ACCESS_GROUP, .after = prefix};
    while (call->status == 0 && access_iterator_next(call->io, &records) &&
           slice_starts_with(records.name, prefix)) {
        struct slice name = records.name, value = records.value;
        json_t *group = json_loadb((const char *)value.data, value.bytes, 0, NULL);
        (void)json_object_set_new(group, "name", json_stringn((const char *)name.data, name.bytes));
        (void)json_array_append_new(groups, group);
    }
    (void)mc_found(call, records.err); /* the call keeps a failure */
    return groups;
}

/* Takes `pattern`, which can be NULL. */
static void add_pattern(json_t *patterns, char *pattern)
{
    if (pattern != NULL && identity_pattern_find(patterns, pattern) == json_array_size(patterns))
        (void)json_array_append_new(patterns, json_string(pattern));
    mem_free(pattern);
}

/* The patterns under which the identity can have been attached; the first is for a new mapping.
 * MinIO maps a user's DN, whether the command has that or a name. */
static json_t *find_patterns(struct mc_call *call, bool is_group, const char *text)
{
    struct directory *directory = directory_of(node_gateway(call->admin->node));
    AUTO_VALUE(external_identity) account = {0};
    json_t *patterns = json_array();
    enum err err = is_group || directory == NULL
                       ? ERR_NOT_FOUND
                       : directory_look_up(call->io, directory, slice_of_text(text), &account);
    if (err == ERR_IO && strchr(text, '=') == NULL)
        mc_fail(call, 503, "ServiceUnavailable",
                "cannot find the user: the LDAP directory is unavailable; give the user's DN");
    if (err == OK) {
        add_pattern(patterns, identity_pattern_of_ldap(false, account.subject));
        add_pattern(patterns, identity_pattern_of_ldap(false, account.name));
    }
    add_pattern(patterns, identity_pattern_of_ldap(is_group, text));
    AUTO_STRING with_wildcards =
        mem_format(PROVIDER_LDAP ":%s:%s", is_group ? "group" : "user", text);
    if (json_array_size(patterns) > 0) /* as 0.11.0 stored it */
        add_pattern(patterns, identity_pattern_parse(slice_of_text(with_wildcards)));
    return patterns;
}

static char *target_of(const char *group, const char *policy, const char *pattern, bool attaches)
{
    return attaches
               ? mc_target("/access/group", "name", group, "attach", policy, "admit", pattern, NULL)
               : mc_target("/access/group", "name", group, "expel", pattern, NULL);
}

static void add_target(json_t *targets, const json_t *group, const char *policy,
                       const char *pattern, bool attaches)
{
    AUTO_STRING target = target_of(mc_text(group, "name"), policy, pattern, attaches);
    (void)json_object_set_new(targets, target, json_string(policy));
}

/* Add the requests that change one policy to `targets`, which maps each to its policy. */
static void plan_change(struct mc_call *call, json_t *groups, const char *policy,
                        const json_t *patterns, bool attaches, json_t *targets)
{
    const char *wanted = json_string_value(json_array_get(patterns, 0));
    AUTO_STRING document = mc_target("/access/policy", "name", policy, NULL);
    json_decref(mc_get(call, document)); /* a misspelled name must not look like a revocation */
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const json_t *group = json_array_get(groups, i);
        for (size_t k = 0; k < json_array_size(patterns); k++) {
            const char *pattern = json_string_value(json_array_get(patterns, k));
            if (!ldap_group_is_for(group, policy) || !ldap_group_has(group, pattern))
                continue;
            wanted = pattern;
            if (!attaches)
                add_target(targets, group, policy, pattern, false);
        }
    }
    if (!attaches || call->status != 0)
        return;
    const json_t *group = ldap_groups_choose(groups, policy, wanted);
    if (group == NULL)
        MC_REFUSE(call,
                  "cannot attach the policy: the group " PROVIDER_LDAP ".%s has other policies",
                  policy);
    else if (!ldap_group_has(group, wanted))
        add_target(targets, group, policy, wanted, true);
}

static json_t *change_policies(struct mc_call *call, bool attaches)
{
    json_t *policies = NULL;
    const char *user = "";
    const char *group = "";
    json_auto_t *body =
        mc_unpack(call, "{s:o, s?s, s?s}", "policies", &policies, "user", &user, "group", &group);
    if (body == NULL)
        return NULL;
    bool is_group = group[0] != '\0';
    AUTO_STRING identity = identity_pattern_of_ldap(is_group, is_group ? group : user);
    if (json_array_size(policies) == 0 || json_array_size(policies) > PERMISSIONS_NAMES_MAX ||
        is_group == (user[0] != '\0') || identity == NULL) {
        MC_REFUSE(call, "cannot change the policies: specify policies, and a user or a group's DN");
        return NULL;
    }
    AUTO_STRING example = target_of(PROVIDER_LDAP, "any", identity, attaches);
    if (!mc_permit(call, "POST", example, slice_of(NULL, 0)))
        return NULL;
    json_auto_t *patterns = find_patterns(call, is_group, is_group ? group : user);
    json_auto_t *groups = list_groups(call);
    json_auto_t *targets = json_object(); /* all policies are checked before the first change */
    for (size_t i = 0; i < json_array_size(policies); i++) {
        const char *policy = json_string_value(json_array_get(policies, i));
        plan_change(call, groups, policy != NULL ? policy : "", patterns, attaches, targets);
    }
    json_t *changed = json_array();
    for (void *at = json_object_iter(targets); at != NULL;
         at = json_object_iter_next(targets, at)) {
        mc_change(call, json_object_iter_key(at));
        if (!mc_contains(changed, json_string_value(json_object_iter_value(at))))
            (void)json_array_append(changed, json_object_iter_value(at));
    }
    return json_pack("{s:o, s:o}", attaches ? "policiesAttached" : "policiesDetached", changed,
                     "updatedAt", mc_time(io_wall_ms(call->io)));
}

json_t *mc_attach_ldap_policies(struct mc_call *call)
{
    return change_policies(call, true);
}

json_t *mc_detach_ldap_policies(struct mc_call *call)
{
    return change_policies(call, false);
}

/* --- entities --- */

/* The policy that the group stands for, or NULL. */
static const char *policy_of(const json_t *group)
{
    const json_t *policies = json_object_get(group, "policies");
    for (size_t i = 0; i < json_array_size(policies); i++) {
        const char *policy = json_string_value(json_array_get(policies, i));
        if (ldap_group_is_for(group, policy))
            return policy;
    }
    return NULL;
}

static json_t *find_policies(const json_t *groups, const json_t *patterns)
{
    json_t *policies = json_array();
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const json_t *group = json_array_get(groups, i);
        const char *policy = policy_of(group);
        for (size_t k = 0; policy != NULL && k < json_array_size(patterns); k++) {
            if (ldap_group_has(group, json_string_value(json_array_get(patterns, k))) &&
                !mc_contains(policies, policy))
                (void)json_array_append_new(policies, json_string(policy));
        }
    }
    return policies;
}

/* The mappings of those users or groups of the query that have policies. */
static json_t *map_identities(struct mc_call *call, const json_t *groups, bool is_group)
{
    const char *kind = is_group ? "group" : "user";
    const json_t *names = json_object_get(call->query, kind);
    json_t *mappings = json_array();
    for (size_t i = 0; i < json_array_size(names) && call->status == 0; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        json_auto_t *patterns = find_patterns(call, is_group, name);
        json_auto_t *policies = find_policies(groups, patterns);
        if (json_array_size(policies) > 0)
            (void)json_array_append_new(mappings,
                                        json_pack("{s:s, s:O}", kind, name, "policies", policies));
    }
    return mappings;
}

static void add_names(json_t *names, const json_t *patterns, const char *prefix)
{
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        const char *pattern = json_string_value(json_array_get(patterns, i));
        if (slice_starts_with(slice_of_text(pattern), slice_of_text(prefix)))
            (void)json_array_append_new(names, json_string(pattern + strlen(prefix)));
    }
}

/* The mappings of the query's policies, or of all if the query is empty. */
static json_t *map_policies(const json_t *query, const json_t *groups)
{
    json_auto_t *by_policy = json_object();
    json_t *mappings = json_array();
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const char *policy = policy_of(json_array_get(groups, i));
        const json_t *patterns = json_object_get(json_array_get(groups, i), "identities");
        if (policy == NULL || json_array_size(patterns) == 0 ||
            (json_object_size(query) > 0 && !mc_contains(json_object_get(query, "policy"), policy)))
            continue;
        json_t *mapping = json_object_get(by_policy, policy);
        if (mapping == NULL) {
            mapping = json_pack("{s:s, s:[], s:[]}", "policy", policy, "users", "groups");
            (void)json_object_set(by_policy, policy, mapping);
            (void)json_array_append_new(mappings, mapping);
        }
        add_names(json_object_get(mapping, "users"), patterns, PROVIDER_LDAP ":user:");
        add_names(json_object_get(mapping, "groups"), patterns, PROVIDER_LDAP ":group:");
    }
    return mappings;
}

json_t *mc_list_ldap_entities(struct mc_call *call)
{
    if (!mc_permit(call, "GET", "/access", slice_of(NULL, 0)))
        return NULL;
    json_auto_t *groups = list_groups(call);
    return json_pack("{s:o, s:o, s:o, s:o}", "timestamp", mc_time(io_wall_ms(call->io)),
                     "userMappings", map_identities(call, groups, false), "groupMappings",
                     map_identities(call, groups, true), "policyMappings",
                     map_policies(call->query, groups));
}
