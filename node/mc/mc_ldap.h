/* mc idp ldap policy. MinIO attaches a policy to a DN; here the group ldap.POLICY, which has just
 * that policy, admits the DN (gateway/external_identity.h). */
#pragma once
#include "mc_call.h"

mc_command_fn mc_attach_ldap_policies, mc_detach_ldap_policies, mc_list_ldap_entities;
