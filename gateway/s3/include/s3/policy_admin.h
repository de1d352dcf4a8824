/* The actions of the admin API (docs/reference/authorization.md). They have MinIO's names where
 * MinIO has a corresponding action.
 *
 * An Allow grants them only through an Action that starts with "admin:". Policies with "*" or
 * NotAction were written when these actions did not exist, and must not turn their users into
 * administrators. A Deny applies however it covers the action. */
#pragma once
#include "base/slice.h"

#define ADMIN_ACTION_LIST(X)                                                                       \
    X(ADMIN_SERVER_INFO, "admin:ServerInfo")                                                       \
    X(ADMIN_PROMETHEUS, "admin:Prometheus")                                                        \
    X(ADMIN_INSPECT_DATA, "admin:InspectData")                                                     \
    X(ADMIN_DECOMMISSION, "admin:Decommission")                                                    \
    X(ADMIN_REBALANCE, "admin:Rebalance")                                                          \
    X(ADMIN_HEAL, "admin:Heal")                                                                    \
    X(ADMIN_CONFIG_UPDATE, "admin:ConfigUpdate")                                                   \
    X(ADMIN_SERVICE_RESTART, "admin:ServiceRestart")                                               \
    X(ADMIN_ACCEPT_RECOVERY, "admin:AcceptRecovery")                                               \
    X(ADMIN_DATA_USAGE_INFO, "admin:DataUsageInfo")                                                \
    X(ADMIN_GET_BUCKET_QUOTA, "admin:GetBucketQuota")                                              \
    X(ADMIN_SET_BUCKET_QUOTA, "admin:SetBucketQuota")                                              \
    X(ADMIN_GET_BUCKET_CLASS, "admin:GetBucketClass")                                              \
    X(ADMIN_SET_BUCKET_CLASS, "admin:SetBucketClass")                                              \
    X(ADMIN_LIST_SNAPSHOTS, "admin:ListSnapshots")                                                 \
    X(ADMIN_CREATE_SNAPSHOT, "admin:CreateSnapshot")                                               \
    X(ADMIN_DELETE_SNAPSHOT, "admin:DeleteSnapshot")                                               \
    X(ADMIN_LOCK_SNAPSHOT, "admin:LockSnapshot")                                                   \
    X(ADMIN_RESTORE_SNAPSHOT, "admin:RestoreSnapshot")                                             \
    X(ADMIN_KMS_KEY_STATUS, "admin:KMSKeyStatus")                                                  \
    X(ADMIN_KMS_CREATE_KEY, "admin:KMSCreateKey")                                                  \
    X(ADMIN_KMS_MANAGE_KEY, "admin:KMSManageKey")                                                  \
    X(ADMIN_LIST_TARGETS, "admin:ListNotificationTargets")                                         \
    X(ADMIN_SET_TARGET, "admin:SetNotificationTarget")                                             \
    X(ADMIN_LIST_USERS, "admin:ListUsers")                                                         \
    X(ADMIN_CREATE_USER, "admin:CreateUser")                                                       \
    X(ADMIN_DELETE_USER, "admin:DeleteUser")                                                       \
    X(ADMIN_ENABLE_USER, "admin:EnableUser")                                                       \
    X(ADMIN_DISABLE_USER, "admin:DisableUser")                                                     \
    X(ADMIN_ADD_USER_TO_GROUP, "admin:AddUserToGroup")                                             \
    X(ADMIN_REMOVE_USER_FROM_GROUP, "admin:RemoveUserFromGroup")                                   \
    X(ADMIN_GET_POLICY, "admin:GetPolicy")                                                         \
    X(ADMIN_CREATE_POLICY, "admin:CreatePolicy")                                                   \
    X(ADMIN_DELETE_POLICY, "admin:DeletePolicy")                                                   \
    X(ADMIN_ATTACH_POLICY, "admin:AttachUserOrGroupPolicy")                                        \
    X(ADMIN_LIST_KEYS, "admin:ListServiceAccounts")                                                \
    X(ADMIN_CREATE_KEY, "admin:CreateServiceAccount")                                              \
    X(ADMIN_REMOVE_KEY, "admin:RemoveServiceAccount")                                              \
    X(ADMIN_SERVER_TRACE, "admin:ServerTrace")                                                     \
    X(ADMIN_UPDATE_KEY, "admin:UpdateServiceAccount")

enum admin_action {
#define X(name, text) name,
    ADMIN_ACTION_LIST(X)
#undef X
        ADMIN_ACTION_COUNT,
};

/* What requires "admin:*" requires the first so many, those of 0.11.0. A policy that lists them
 * must keep working, and its holder could grant itself the later ones. */
enum { ADMINISTRATOR_ACTION_COUNT = ADMIN_REMOVE_KEY + 1 };

/* The name in policies, such as "admin:ServerInfo"; static. */
const char *s3_admin_action_name(enum admin_action action);
/* Whether a team's policies can grant the action, for the team's own users and buckets. */
bool s3_admin_action_is_for_teams(const char *name);
/* Whether `name` is exactly the name of one of these actions. */
bool s3_admin_action_exists(struct slice name);
