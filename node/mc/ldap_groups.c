/* See ldap_groups.h. */
#include "ldap_groups.h"

#include "base/hash.h"
#include "base/mem.h"
#include "gateway/external_identity.h"
#include "gateway/permissions.h"
#include "gateway/sign_in_options.h"

#include <stdlib.h>

/* A name that would be too long has a hash in place of the policy. */
static char *name_of(const char *policy, unsigned long number)
{
    AUTO_STRING prefix =
        number > 1 ? mem_format(PROVIDER_LDAP "%lu.", number) : mem_format(PROVIDER_LDAP ".");
    if (strlen(prefix) + strlen(policy) <= PERMISSIONS_NAME_BYTES_MAX)
        return mem_format("%s%s", prefix, policy);
    return mem_format("%s%016llx", prefix, (unsigned long long)hash64_of(slice_of_text(policy)));
}

/* The group's number among the policy's, from 1; 0 if it is none of them. */
static unsigned long number_of(const json_t *group, const char *policy)
{
    const char *name = json_string_value(json_object_get(group, "name"));
    if (!slice_starts_with(slice_of_text(name), SLICE_LITERAL(PROVIDER_LDAP)))
        return 0;
    unsigned long number = strtoul(name + strlen(PROVIDER_LDAP), NULL, 10);
    AUTO_STRING expected = name_of(policy, number);
    return strcmp(name, expected) != 0 ? 0 : number > 1 ? number : 1;
}

bool ldap_group_is_for(const json_t *group, const char *policy)
{
    return number_of(group, policy) > 0;
}

bool ldap_group_has(const json_t *group, const char *pattern)
{
    const json_t *patterns = json_object_get(group, "identities");
    return identity_pattern_find(patterns, pattern) < json_array_size(patterns);
}

json_t *ldap_groups_choose(json_t *groups, const char *policy, const char *pattern)
{
    json_auto_t *policies = json_pack("[s]", policy);
    json_t *chosen = NULL;
    unsigned long last = 0;
    for (size_t i = 0; i < json_array_size(groups); i++) {
        json_t *group = json_array_get(groups, i);
        unsigned long number = number_of(group, policy);
        bool has_room =
            json_array_size(json_object_get(group, "identities")) < IDENTITY_PATTERNS_MAX;
        if (number > 0 && (ldap_group_has(group, pattern) || (chosen == NULL && has_room)))
            chosen = group;
        last = number > last ? number : last;
    }
    if (chosen != NULL)
        return json_equal(json_object_get(chosen, "policies"), policies) ? chosen : NULL;
    AUTO_STRING name = name_of(policy, last + 1);
    chosen = json_pack("{s:s, s:O}", "name", name, "policies", policies);
    (void)json_array_append_new(groups, chosen);
    return chosen;
}
