/* The groups that stand for MinIO's mappings of LDAP identities to a policy: ldap.POLICY, and once
 * that is full, ldap2.POLICY and so on. `groups` is an array of records that have their "name". */
#pragma once
#include <jansson.h>
#include <stdbool.h>

/* Whether the group is one of the policy's. */
bool ldap_group_is_for(const json_t *group, const char *policy);
/* Whether the group has this pattern (gateway/external_identity.h), in any spelling. */
bool ldap_group_has(const json_t *group, const char *pattern);
/* The policy's group that has the pattern, or else one with room, which is added to `groups` if it
 * is new. NULL: that group has been given other policies. */
json_t *ldap_groups_choose(json_t *groups, const char *policy, const char *pattern);
