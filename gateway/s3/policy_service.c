/* The names of the actions outside S3. A statement with a misspelled action applies to nothing, so
 * a new policy must name actions that exist. */
#include "s3/policy_service.h"

#include "policy_private.h"
#include "s3/policy_admin.h"

#include <ctype.h>

static const char *const EVALUATED[] = {
#define X(name, text) text,
    ADMIN_ACTION_LIST(X)
#undef X
        STS_ASSUME_ROLE,
    KMS_DECRYPT,
    KMS_GENERATE_DATA_KEY,
    NULL,
};

/* Valid elsewhere, and without effect here. */
/* clang-format off */
static const char *const IGNORED[] = {
    /* MinIO */
    "admin:BandwidthMonitor", "admin:CancelBatchJob", "admin:ClusterInfo", "admin:ConsoleLog",
    "admin:DeltaSharing", "admin:DeltaSharingCreateShare", "admin:DeltaSharingCreateToken",
    "admin:DeltaSharingDeleteShare", "admin:DeltaSharingDeleteToken", "admin:DeltaSharingGetShare",
    "admin:DeltaSharingListShares", "admin:DeltaSharingListTokens", "admin:DeltaSharingUpdateShare",
    "admin:DescribeBatchJob", "admin:DisableGroup", "admin:DriveInfo", "admin:DriveList",
    "admin:EnableGroup", "admin:ExportBucketMetadata", "admin:ExportIAM", "admin:ForceUnlock",
    "admin:GenerateBatchJob", "admin:GetBucketTarget", "admin:GetGroup", "admin:GetUser",
    "admin:ImportBucketMetadata", "admin:ImportIAM", "admin:InventoryControl", "admin:LicenseInfo",
    "admin:ListBatchJobs", "admin:ListGroups", "admin:ListTemporaryAccounts", "admin:ListTier",
    "admin:ListUserPolicies", "admin:NodeInfo", "admin:NodeList", "admin:OBDInfo", "admin:PoolInfo",
    "admin:PoolList", "admin:Profiling", "admin:ReplicationDiff",
    "admin:ServerUpdate", "admin:ServiceCordon", "admin:ServiceFreeze",
    "admin:ServiceStop", "admin:SetBucketTarget", "admin:SetInfo", "admin:SetTier",
    "admin:SiteReplicationAdd", "admin:SiteReplicationDisable", "admin:SiteReplicationInfo",
    "admin:SiteReplicationOperation", "admin:SiteReplicationRemove", "admin:SiteReplicationResync",
    "admin:StartBatchJob", "admin:StorageInfo", "admin:TopLocksInfo",
    "admin:UpdatePolicyAssociation",
    "kms:API", "kms:AssignPolicy", "kms:AuditLog", "kms:DeleteIdentity", "kms:DeleteKey",
    "kms:DeletePolicy", "kms:DescribeIdentity", "kms:DescribePolicy", "kms:DescribeSelfIdentity",
    "kms:ErrorLog", "kms:GetPolicy", "kms:ImportKey", "kms:KeyStatus", "kms:ListIdentities",
    "kms:ListPolicies", "kms:Metrics", "kms:SetPolicy", "kms:Status", "kms:Version",
    /* Amazon (Service Authorization Reference) */
    "kms:CancelKeyDeletion", "kms:ConnectCustomKeyStore", "kms:CreateAlias",
    "kms:CreateCustomKeyStore", "kms:CreateGrant", "kms:CreateKey", "kms:Decapsulate",
    "kms:DeleteAlias", "kms:DeleteCustomKeyStore", "kms:DeleteImportedKeyMaterial",
    "kms:DeriveSharedSecret", "kms:DescribeCustomKeyStores", "kms:DescribeKey", "kms:DisableKey",
    "kms:DisableKeyRotation", "kms:DisconnectCustomKeyStore", "kms:EnableKey",
    "kms:EnableKeyRotation", "kms:Encapsulate", "kms:Encrypt", "kms:GenerateDataKeyPair",
    "kms:GenerateDataKeyPairWithoutPlaintext", "kms:GenerateDataKeyWithoutPlaintext",
    "kms:GenerateMac", "kms:GenerateRandom", "kms:GetKeyLastUsage", "kms:GetKeyPolicy",
    "kms:GetKeyRotationStatus", "kms:GetParametersForImport", "kms:GetPublicKey",
    "kms:ImportKeyMaterial", "kms:ListAliases", "kms:ListGrants", "kms:ListKeyPolicies",
    "kms:ListKeyRotations", "kms:ListKeys", "kms:ListResourceTags", "kms:ListRetirableGrants",
    "kms:PutKeyPolicy", "kms:ReEncrypt", "kms:ReEncryptFrom", "kms:ReEncryptTo", "kms:ReplicateKey",
    "kms:RetireGrant", "kms:RevokeGrant", "kms:RotateKeyOnDemand", "kms:ScheduleKeyDeletion",
    "kms:Sign", "kms:SynchronizeMultiRegionKey", "kms:TagResource", "kms:UntagResource",
    "kms:UpdateAlias", "kms:UpdateCustomKeyStore", "kms:UpdateKeyDescription",
    "kms:UpdatePrimaryRegion", "kms:Verify", "kms:VerifyMac",
    "sts:AssumeRoleWithSAML", "sts:AssumeRoleWithWebIdentity", "sts:AssumeRoot",
    "sts:DecodeAuthorizationMessage", "sts:GetAccessKeyInfo", "sts:GetCallerIdentity",
    "sts:GetCertificate", "sts:GetDelegatedAccessToken", "sts:GetFederationToken",
    "sts:GetScopedCredentials", "sts:GetServiceBearerToken", "sts:GetSessionToken",
    "sts:GetTrustBundles", "sts:GetWebIdentityToken", "sts:IssueWorkloadIdentityContext",
    "sts:SetContext", "sts:SetSourceIdentity", "sts:TagGetWebIdentityToken", "sts:TagSession",
    NULL,
};
/* clang-format on */

static bool matches_any(struct slice pattern, const char *const *actions)
{
    for (; *actions != NULL; actions++)
        if (policy_matches(pattern, slice_of_text(*actions), false))
            return true;
    return false;
}

/* Whether one character is missing, added, wrong or swapped with its neighbour. */
static bool is_misspelling(struct slice word, struct slice right)
{
    while (word.bytes > 0 && right.bytes > 0 && tolower(word.data[0]) == tolower(right.data[0])) {
        word = slice_skip(word, 1);
        right = slice_skip(right, 1);
    }
    bool is_swap = word.bytes >= 2 && right.bytes >= 2 &&
                   tolower(word.data[0]) == tolower(right.data[1]) &&
                   tolower(word.data[1]) == tolower(right.data[0]);
    size_t differing = is_swap ? 2 : 1;
    return word.bytes + right.bytes > 0 &&
           (slice_equal_nocase(slice_skip(word, differing), slice_skip(right, differing)) ||
            slice_equal_nocase(slice_skip(word, 1), right) ||
            slice_equal_nocase(word, slice_skip(right, 1)));
}

static struct slice service_of(struct slice action)
{
    return slice_trim(slice_first(action, slice_find(action, ':')));
}

static struct slice name_of(struct slice action)
{
    return slice_skip(action, slice_find(action, ':') + 1);
}

/* No service of Amazon resembles s3 or admin. Several resemble kms and sts, such as dms and sqs,
 * so there the rest of the action must be ours too. */
static bool misspells_service(struct slice pattern)
{
    struct slice service = service_of(pattern);
    if (is_misspelling(service, SLICE_LITERAL("s3")) ||
        is_misspelling(service, SLICE_LITERAL("admin")))
        return true;
    for (const char *const *action = EVALUATED; *action != NULL; action++) {
        struct slice right = slice_of_text(*action);
        if (is_misspelling(service, service_of(right)) &&
            slice_equal_nocase(name_of(pattern), name_of(right)))
            return true;
    }
    return false;
}

bool policy_action_needs_iam(struct slice action)
{
    struct slice iam = SLICE_LITERAL("iam:"), account = SLICE_LITERAL("s3:PutAccount");
    return slice_equal_nocase(slice_first(action, iam.bytes), iam) ||
           slice_equal_nocase(slice_first(action, account.bytes), account);
}

bool policy_action_is_unknown(struct slice pattern)
{
    static const char *const services[] = {"s3", "admin", "kms", "sts"};
    if (policy_action_scope(pattern) != 0 || matches_any(pattern, EVALUATED) ||
        matches_any(pattern, IGNORED))
        return false;
    for (size_t i = 0; i < sizeof services / sizeof services[0]; i++)
        if (slice_equal_nocase(service_of(pattern), slice_of_text(services[i])))
            return true;
    return misspells_service(pattern);
}
