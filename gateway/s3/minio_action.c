/* See minio_action.h. test_import_minio.py compares the tables with a real MinIO. */
#include "minio_action.h"

#include "base/array.h"
#include "s3/policy.h"
#include "s3/policy_admin.h"
#include "s3/statement.h"

#include <assert.h>

/* clang-format off */
#define ROW(name, checked, scope, flags) {"s3:" name, "s3:" checked, scope, flags}
#define OBJECT(name) ROW(name, name, MINIO_OBJECT, 0)
#define BUCKET(name) ROW(name, name, MINIO_BUCKET, 0)
#define VERSION(name, checked, flags)                                                              \
    ROW(name, checked, MINIO_OBJECT, MINIO_VERSION | MINIO_OWN_DENY | (flags))
/* clang-format on */

static const struct minio_action actions[] = {
    ROW("GetObject", "GetObject", MINIO_OBJECT, MINIO_STORED_TAGS),
    ROW("GetObjectTagging", "GetObjectTagging", MINIO_OBJECT, MINIO_STORED_TAGS),
    ROW("DeleteObjectTagging", "DeleteObjectTagging", MINIO_OBJECT, MINIO_STORED_TAGS),
    ROW("PutObjectTagging", "PutObject", MINIO_OBJECT, MINIO_UPLOAD),
    OBJECT("PutObjectTagging"),
    OBJECT("PutObject"),
    OBJECT("DeleteObject"),
    OBJECT("AbortMultipartUpload"),
    OBJECT("ListMultipartUploadParts"),
    OBJECT("GetObjectAttributes"),
    OBJECT("GetObjectVersionAttributes"),
    OBJECT("GetObjectLegalHold"),
    OBJECT("PutObjectLegalHold"),
    OBJECT("GetObjectRetention"),
    OBJECT("PutObjectRetention"),
    OBJECT("BypassGovernanceRetention"),
    OBJECT("RestoreObject"),
    OBJECT("ReplicateObject"),
    OBJECT("ReplicateDelete"),
    VERSION("GetObjectVersion", "GetObject", MINIO_STORED_TAGS),
    VERSION("DeleteObjectVersion", "DeleteObject", 0),
    VERSION("GetObjectVersionTagging", "GetObjectTagging", MINIO_STORED_TAGS),
    VERSION("PutObjectVersionTagging", "PutObjectTagging", 0),
    VERSION("DeleteObjectVersionTagging", "DeleteObjectTagging", MINIO_STORED_TAGS),

    ROW("ListAllMyBuckets", "ListAllMyBuckets", MINIO_SERVICE, 0),
    ROW("ListenNotification", "ListenNotification", MINIO_SERVICE, 0),
    BUCKET("ListBucket"),
    ROW("HeadBucket", "ListBucket", MINIO_BUCKET, MINIO_OWN_DENY | MINIO_SYNONYM),
    ROW("ListBucketVersions", "ListBucket", MINIO_BUCKET,
        MINIO_VERSION | MINIO_OWN_DENY | MINIO_OWN_ALLOW),
    BUCKET("ListBucketMultipartUploads"),
    BUCKET("ListenBucketNotification"),
    BUCKET("CreateBucket"),
    BUCKET("DeleteBucket"),
    BUCKET("GetBucketLocation"),
    BUCKET("GetBucketPolicy"),
    BUCKET("PutBucketPolicy"),
    BUCKET("DeleteBucketPolicy"),
    BUCKET("GetBucketPolicyStatus"),
    BUCKET("GetBucketCors"),
    BUCKET("PutBucketCors"),
    BUCKET("DeleteBucketCors"),
    BUCKET("GetBucketNotification"),
    BUCKET("PutBucketNotification"),
    BUCKET("GetBucketObjectLockConfiguration"),
    BUCKET("PutBucketObjectLockConfiguration"),
    BUCKET("GetBucketTagging"),
    BUCKET("PutBucketTagging"),
    ROW("TagResource", "PutBucketTagging", MINIO_BUCKET, 0),
    BUCKET("GetBucketVersioning"),
    BUCKET("PutBucketVersioning"),
    BUCKET("GetEncryptionConfiguration"),
    BUCKET("PutEncryptionConfiguration"),
    BUCKET("GetLifecycleConfiguration"),
    BUCKET("PutLifecycleConfiguration"),
    BUCKET("GetReplicationConfiguration"),
    BUCKET("PutReplicationConfiguration"),
    BUCKET("ResetBucketReplicationState"),
    ROW("ReadSnapshot", "ReadSnapshot", MINIO_BUCKET, MINIO_SNAPSHOT),

    /* MinIO only pretends to have ACLs and the next four settings. */
    ROW("GetBucketAcl", "GetBucketPolicy", MINIO_BUCKET, 0),
    ROW("PutBucketAcl", "PutBucketPolicy", MINIO_BUCKET, 0),
    ROW("GetObjectAcl", "GetBucketPolicy", MINIO_OBJECT_ACL, 0),
    ROW("PutObjectAcl", "PutBucketPolicy", MINIO_OBJECT_ACL, 0),
    ROW("GetObjectVersionAcl", "GetBucketPolicy", MINIO_OBJECT_ACL, 0),
    ROW("PutObjectVersionAcl", "PutBucketPolicy", MINIO_OBJECT_ACL, 0),
    ROW("GetAccelerateConfiguration", "GetBucketPolicy", MINIO_BUCKET, 0),
    ROW("GetBucketLogging", "GetBucketPolicy", MINIO_BUCKET, 0),
    ROW("GetBucketRequestPayment", "GetBucketPolicy", MINIO_BUCKET, 0),
    ROW("PutBucketLogging", "PutBucketPolicy", MINIO_BUCKET, 0),
    ROW("PutBucketRequestPayment", "PutBucketPolicy", MINIO_BUCKET, 0),
    ROW("PutAccelerateConfiguration", "PutBucketPolicy", MINIO_BUCKET, 0),
    ROW("GetBucketWebsite", "GetBucketPolicy", MINIO_BUCKET, 0),
    /* It lacks these. They decide what is public, so they go with the bucket policy. */
    ROW("PutBucketWebsite", "PutBucketPolicy", MINIO_BUCKET, 0),
    ROW("DeleteBucketWebsite", "PutBucketPolicy", MINIO_BUCKET, 0),
    ROW("GetBucketOwnershipControls", "GetBucketPolicy", MINIO_BUCKET, 0),
    ROW("PutBucketOwnershipControls", "PutBucketPolicy", MINIO_BUCKET, 0),
    ROW("GetBucketPublicAccessBlock", "GetBucketPolicy", MINIO_BUCKET, 0),
    ROW("PutBucketPublicAccessBlock", "PutBucketPolicy", MINIO_BUCKET, 0),
};
static_assert(COUNT_OF(actions) <= MINIO_ACTIONS_MAX);

const struct minio_action *minio_action_at(size_t index)
{
    return index < COUNT_OF(actions) ? &actions[index] : NULL;
}

static bool matches(const json_t *patterns, const char *name)
{
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        if (policy_matches(slice_of_text(statement_text(patterns, i)), slice_of_text(name), true))
            return true;
    }
    return strcmp(name, "s3:GetObject") == 0 && statement_contains(patterns, "s3:GetObjectVersion");
}

bool minio_action_is_named(const json_t *statement, const char *name)
{
    const json_t *excluded = json_object_get(statement, "NotAction");
    return json_array_size(excluded) > 0 ? !matches(excluded, name)
                                         : matches(json_object_get(statement, "Action"), name);
}

bool minio_action_is_shales(const char *text)
{
    struct slice pattern = slice_of_text(text);
    bool is_checked = false;
    for (size_t i = 0; i < COUNT_OF(actions); i++) {
        const struct minio_action *row = &actions[i];
        const char *name = (row->flags & MINIO_OWN_DENY) != 0 ? row->name : row->checked;
        if (policy_matches(pattern, slice_of_text(name), true))
            return false;
        is_checked = is_checked || policy_matches(pattern, slice_of_text(row->name), false);
    }
    return is_checked;
}

static bool is_named_for_shale(const json_t *patterns, const struct minio_action *action)
{
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        struct slice pattern = slice_of_text(statement_text(patterns, i));
        if (policy_matches(pattern, slice_of_text(action->name), false) &&
            minio_action_is_shales(statement_text(patterns, i)))
            return true;
    }
    return false;
}

bool minio_action_is_covered(const json_t *statement, const struct minio_action *action)
{
    bool denies = statement_denies(statement);
    if (!denies && is_named_for_shale(json_object_get(statement, "NotAction"), action))
        return false;
    bool is_checked = minio_action_is_named(statement, action->checked);
    /* For this request alone, MinIO also checks s3:GetObjectVersion. */
    if (strcmp(action->name, "s3:GetObjectVersionAttributes") == 0 && !denies)
        return is_checked && minio_action_is_named(statement, "s3:GetObjectVersion");
    return is_checked || ((action->flags & (denies ? MINIO_OWN_DENY : MINIO_OWN_ALLOW)) != 0 &&
                          minio_action_is_named(statement, action->name));
}

/* A statement with one action but not the other can cost the request. */
static const struct loss {
    bool denies;
    const char *with, *without, *request;
} losses[] = {
    {true, "s3:ListBucket", "s3:ListBucketVersions", "ListObjectVersions"},
    {true, "s3:ListBucketVersions", "s3:ListBucket", "ListObjectVersions"},
    {true, "s3:ListBucket", "s3:ListenBucketNotification", "ListenBucketNotification"},
    {true, "s3:ListAllMyBuckets", "s3:ListBucket", "ListBuckets"},
    {true, "s3:HeadBucket", "s3:ListBucket", "HeadBucket"},
    {true, "s3:GetObjectVersion", "s3:GetObject", "GetObject of a version"},
    {true, "s3:GetObjectTagging", "s3:GetObject", "CopyObject of a tagged object"},
    {true, "s3:GetObjectVersionTagging", "s3:GetObjectTagging", "GetObjectTagging of a version"},
    {true, "s3:PutObjectVersionTagging", "s3:PutObjectTagging", "PutObjectTagging of a version"},
    {true, "s3:DeleteObjectVersionTagging", "s3:DeleteObjectTagging",
     "DeleteObjectTagging of a version"},
    {false, "s3:HeadBucket", "s3:ListBucket", "HeadBucket"},
    {false, "s3:ListenBucketNotification", "s3:ListBucket", "ListenBucketNotification"},
    {false, "s3:GetObjectVersionAttributes", "s3:GetObjectVersion",
     "GetObjectAttributes of a version"},
};

void minio_action_note_losses(const json_t *statement, bool of_bucket, size_t index, json_t *notes)
{
    if (of_bucket && statement_denies(statement) &&
        minio_action_is_named(statement, "s3:DeleteObjectVersion") &&
        !minio_action_is_named(statement, "s3:DeleteObject"))
        statement_note(
            notes, index,
            "denies s3:DeleteObjectVersion, which MinIO did not check for anonymous requests");
    for (size_t i = 0; i < COUNT_OF(losses); i++) {
        const struct loss *loss = &losses[i];
        if (loss->denies == statement_denies(statement) &&
            minio_action_is_named(statement, loss->with) &&
            !minio_action_is_named(statement, loss->without))
            statement_note(
                notes, index, "%s %s but not %s, so Shale can refuse %s where MinIO did not",
                loss->denies ? "denies" : "allows", loss->with, loss->without, loss->request);
    }
}

void minio_action_extend_denial(json_t *statement, size_t index, json_t *notes)
{
    static const struct {
        const char *of_minio, *of_shale;
    } merged[] = {
        {"admin:UpdateServiceAccount", "admin:CreateServiceAccount"},
        {"admin:UpdatePolicyAssociation", "admin:AttachUserOrGroupPolicy"},
        {"admin:EnableGroup", "admin:AttachUserOrGroupPolicy"},
        {"admin:DisableGroup", "admin:AttachUserOrGroupPolicy"},
        {"admin:GetUser", "admin:ListUsers"},
        {"admin:GetGroup", "admin:ListUsers"},
        {"admin:ListGroups", "admin:ListUsers"},
        {"admin:ListUserPolicies", "admin:GetPolicy"},
        {"admin:GetBucketTarget", "admin:ConfigUpdate"},
        {"admin:SetBucketTarget", "admin:ConfigUpdate"},
        {"kms:CreateKey", "admin:KMSCreateKey"},
    };
    json_t *patterns = json_object_get(statement, "Action");
    for (size_t i = 0; i < COUNT_OF(merged); i++) {
        if (!matches(patterns, merged[i].of_minio) || matches(patterns, merged[i].of_shale))
            continue;
        statement_add(patterns, merged[i].of_shale);
        statement_note(notes, index, "also denies %s, which in Shale includes %s",
                       merged[i].of_shale, merged[i].of_minio);
    }
}

/* Replace the patterns that match `excluded` by the other admin: actions that they match. */
static json_t *without_admin_action(const json_t *patterns, enum admin_action excluded)
{
    json_t *kept = json_array();
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        json_auto_t *one = json_pack("[O]", json_array_get(patterns, i));
        if (!matches(one, s3_admin_action_name(excluded)))
            statement_add(kept, statement_text(patterns, i));
    }
    for (enum admin_action action = 0; action < ADMIN_ACTION_COUNT; action++) {
        const char *name = s3_admin_action_name(action);
        if (action != excluded && matches(patterns, name) && !matches(kept, name))
            statement_add(kept, name);
    }
    return kept;
}

/* The other merged actions need no limit: their routes also require admin:ListUsers, or their
 * holder could obtain any right in MinIO. */
bool minio_action_limit_grant(json_t *statement, size_t index, json_t *notes)
{
    const json_t *patterns = json_object_get(statement, "Action");
    if (!matches(patterns, s3_admin_action_name(ADMIN_LIST_USERS)) ||
        (matches(patterns, "admin:GetUser") && matches(patterns, "admin:GetGroup") &&
         matches(patterns, "admin:ListGroups") && matches(patterns, "admin:ListUserPolicies") &&
         matches(patterns, "admin:ListServiceAccounts")))
        return true;
    statement_note(notes, index,
                   "does not grant admin:ListUsers, which in Shale also shows groups, policies and "
                   "keys; add admin:GetUser, admin:GetGroup, admin:ListGroups, "
                   "admin:ListUserPolicies and admin:ListServiceAccounts to it");
    (void)json_object_set_new(statement, "Action",
                              without_admin_action(patterns, ADMIN_LIST_USERS));
    return json_array_size(json_object_get(statement, "Action")) > 0;
}
