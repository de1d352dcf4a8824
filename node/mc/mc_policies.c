/* mc admin policy. */
#include "base/mem.h"
#include "gateway/permissions.h"
#include "mc_call.h"
#include "meta/iterators.h"
#include "s3/policy_dialect.h"

/* --- documents --- */

json_t *mc_add_policy(struct mc_call *call)
{
    AUTO_STRING target = mc_target("/access/policy", "name", mc_parameter(call, "name"), NULL);
    json_decref(mc_post(call, target, call->text));
    return NULL;
}

json_t *mc_remove_policy(struct mc_call *call)
{
    AUTO_STRING target = mc_target("/access/remove", "policy", mc_parameter(call, "name"), NULL);
    mc_change(call, target);
    if (call->status == 409)
        call->code = "XMinioIAMPolicyInUse";
    return NULL;
}

static json_t *get_policy(struct mc_call *call, const char *name)
{
    AUTO_STRING target = mc_target("/access/policy", "name", name, NULL);
    return mc_get(call, target);
}

static void add_stored(struct mc_call *call, json_t *policies)
{
    AUTO_VALUE(access_iterator)
    stored = {.client = node_meta_client(call->admin->node), .kind = ACCESS_POLICY};
    while (access_iterator_next(call->io, &stored)) {
        AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
        AUTO_STRING name = slice_to_text(stored.name);
        bytes_append(&text, stored.value);
        s3_policy_unmark(&text);
        (void)json_object_set_new(policies, name, /* NULL is skipped */
                                  json_loadb((const char *)text.data, text.bytes, 0, NULL));
    }
    (void)mc_found(call, stored.err); /* it fails the call */
}

/* A predefined policy, which depends on the dialect. */
static void add_unless_stored(struct mc_call *call, json_t *policies, const char *name)
{
    if (json_object_get(policies, name) != NULL)
        return;
    json_t *document = get_policy(call, name);
    if (document != NULL)
        (void)json_object_set_new(policies, name, document);
    if (call->status == 404) /* removed since it was listed */
        call->status = 0;
}

json_t *mc_list_policies(struct mc_call *call)
{
    if (mc_parameter(call, "bucket")[0] != '\0')
        mc_fail(call, 501, "NotImplemented",
                "listing policies by bucket is not supported by Shale");
    json_auto_t *access = mc_get(call, "/access");
    const json_t *names = json_object_get(access, "policies");
    json_t *policies = json_object();
    if (mc_permit(call, "GET", "/access/policy?name=readonly", slice_of(NULL, 0)))
        add_stored(call, policies); /* the right to read a policy is one for all of them */
    for (size_t i = 0; i < json_array_size(names); i++)
        add_unless_stored(call, policies, json_string_value(json_array_get(names, i)));
    for (size_t i = 0; PERMISSIONS_TEMPLATES[i] != NULL; i++)
        add_unless_stored(call, policies, PERMISSIONS_TEMPLATES[i]);
    return policies;
}

json_t *mc_show_policy(struct mc_call *call)
{
    const char *name = mc_parameter(call, "name");
    json_t *document = get_policy(call, name);
    if (document == NULL || strcmp(mc_parameter(call, "v"), "2") != 0)
        return document;
    return json_pack("{s:s, s:o}", "PolicyName", name, "Policy", document);
}

/* --- attachments --- */

/* `mc admin policy set` of older releases, which replaces the list. */
json_t *mc_set_policies(struct mc_call *call)
{
    bool is_group = strcmp(mc_parameter(call, "isGroup"), "true") == 0;
    AUTO_STRING target = mc_target(is_group ? "/access/group" : "/access/user", "name",
                                   mc_parameter(call, "userOrGroup"), "existing", "true",
                                   "policies", mc_parameter(call, "policyName"), NULL);
    mc_change(call, target);
    return NULL;
}

static bool are_names(const json_t *policies)
{
    for (size_t i = 0; i < json_array_size(policies); i++)
        if (json_string_length(json_array_get(policies, i)) == 0)
            return false;
    return json_array_size(policies) > 0;
}

/* A change that is already in effect succeeds, so that an init script can run again. */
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
    if (!are_names(policies) || is_group == (user[0] != '\0'))
        MC_REFUSE(call, "cannot change the policies: specify policies, and a user or a group");
    const char *name = is_group ? group : user;
    AUTO_STRING list = mc_join(policies);
    AUTO_STRING target = mc_target(is_group ? "/access/group" : "/access/user", "name", name,
                                   "existing", "true", attaches ? "attach" : "detach", list, NULL);
    if (!mc_permit(call, "POST", target, slice_of(NULL, 0)))
        return NULL;
    json_auto_t *before = mc_record(call, is_group ? ACCESS_GROUP : ACCESS_USER, name);
    mc_change(call, target);
    json_t *changed = json_array();
    for (size_t i = 0; i < json_array_size(policies); i++) {
        json_t *policy = json_array_get(policies, i);
        if (mc_contains(json_object_get(before, "policies"), json_string_value(policy)) != attaches)
            (void)json_array_append(changed, policy);
    }
    return json_pack("{s:o, s:o}", attaches ? "policiesAttached" : "policiesDetached", changed,
                     "updatedAt", mc_time(io_wall_ms(call->io)));
}

json_t *mc_attach_policies(struct mc_call *call)
{
    return change_policies(call, true);
}

json_t *mc_detach_policies(struct mc_call *call)
{
    return change_policies(call, false);
}

/* --- entities --- */

/* The mappings of those `groups` that are among `names` and have policies. */
static json_t *map_groups(const json_t *groups, const json_t *names)
{
    json_t *mappings = json_array();
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const json_t *group = json_array_get(groups, i);
        json_t *policies = json_object_get(group, "policies");
        if (mc_contains(names, mc_text(group, "name")) && json_array_size(policies) > 0)
            (void)json_array_append_new(
                mappings,
                json_pack("{s:s, s:O}", "group", mc_text(group, "name"), "policies", policies));
    }
    return mappings;
}

static json_t *map_users(const json_t *access, const json_t *names)
{
    const json_t *users = json_object_get(access, "users");
    json_t *mappings = json_array();
    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);
        if (mc_contains(names, mc_text(user, "name")))
            (void)json_array_append_new(
                mappings, json_pack("{s:s, s:O*, s:o}", "user", mc_text(user, "name"), "policies",
                                    json_object_get(user, "policies"), "memberOfMappings",
                                    map_groups(json_object_get(access, "groups"),
                                               json_object_get(user, "groups"))));
    }
    return mappings;
}

/* Add `records` to the arrays `kind` of the mappings of their policies, in one pass. */
static void add_holders(json_t *by_policy, const json_t *records, const char *kind)
{
    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *record = json_array_get(records, i);
        const json_t *policies = json_object_get(record, "policies");
        for (size_t k = 0; k < json_array_size(policies); k++) {
            const char *name = json_string_value(json_array_get(policies, k));
            if (json_object_get(by_policy, name) == NULL)
                (void)json_object_set_new(
                    by_policy, name,
                    json_pack("{s:s, s:[], s:[]}", "policy", name, "users", "groups"));
            (void)json_array_append(json_object_get(json_object_get(by_policy, name), kind),
                                    json_object_get(record, "name"));
        }
    }
}

static json_t *map_policies(const json_t *access, const json_t *names)
{
    json_auto_t *by_policy = json_object();
    json_t *mappings = json_array();
    add_holders(by_policy, json_object_get(access, "users"), "users");
    add_holders(by_policy, json_object_get(access, "groups"), "groups");
    for (size_t i = 0; i < json_array_size(names); i++) {
        json_t *mapping = json_object_get(by_policy, json_string_value(json_array_get(names, i)));
        if (mapping != NULL)
            (void)json_array_append(mappings, mapping);
    }
    return mappings;
}

json_t *mc_list_entities(struct mc_call *call)
{
    json_auto_t *access = mc_get(call, "/access");
    const json_t *users = json_object_get(call->query, "user");
    const json_t *groups = json_object_get(call->query, "group");
    const json_t *policies = json_object_get(call->query, "policy");
    if (users == NULL && groups == NULL && policies == NULL)
        policies = json_object_get(access, "policies");
    return json_pack("{s:o, s:o, s:o, s:o}", "timestamp", mc_time(io_wall_ms(call->io)),
                     "userMappings", map_users(access, users), "groupMappings",
                     map_groups(json_object_get(access, "groups"), groups), "policyMappings",
                     map_policies(access, policies));
}
