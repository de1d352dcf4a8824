/* The actions of S3 and on what they are done (Service Authorization Reference, Amazon S3). */
#include "policy_private.h"
#include "s3/policy_operation.h"

struct action {
    const char *name;
    unsigned scope;
};

static const struct action actions[] = {
    {"s3:ListAllMyBuckets", POLICY_ON_SERVICE},
#define ON_BUCKET(name) {"s3:" name, POLICY_ON_BUCKET}
    ON_BUCKET("CreateBucket"),
    ON_BUCKET("DeleteBucket"),
    ON_BUCKET("DeleteBucketPolicy"),
    ON_BUCKET("DeleteBucketWebsite"),
    ON_BUCKET("GetAccelerateConfiguration"),
    ON_BUCKET("GetAnalyticsConfiguration"),
    ON_BUCKET("GetBucketAcl"),
    ON_BUCKET("GetBucketCORS"),
    ON_BUCKET("GetBucketLocation"),
    ON_BUCKET("GetBucketLogging"),
    ON_BUCKET("GetBucketNotification"),
    ON_BUCKET("GetBucketObjectLockConfiguration"),
    ON_BUCKET("GetBucketOwnershipControls"),
    ON_BUCKET("GetBucketPolicy"),
    ON_BUCKET("GetBucketPolicyStatus"),
    ON_BUCKET("GetBucketPublicAccessBlock"),
    ON_BUCKET("GetBucketRequestPayment"),
    ON_BUCKET("GetBucketTagging"),
    ON_BUCKET("GetBucketVersioning"),
    ON_BUCKET("GetBucketWebsite"),
    ON_BUCKET("GetEncryptionConfiguration"),
    ON_BUCKET("GetIntelligentTieringConfiguration"),
    ON_BUCKET("GetInventoryConfiguration"),
    ON_BUCKET("GetLifecycleConfiguration"),
    ON_BUCKET("GetMetricsConfiguration"),
    ON_BUCKET("GetReplicationConfiguration"),
    ON_BUCKET("ListBucket"),
    ON_BUCKET("ListBucketMultipartUploads"),
    ON_BUCKET("ListBucketVersions"),
    ON_BUCKET("PutAccelerateConfiguration"),
    ON_BUCKET("PutAnalyticsConfiguration"),
    ON_BUCKET("PutBucketAcl"),
    ON_BUCKET("PutBucketCORS"),
    ON_BUCKET("PutBucketLogging"),
    ON_BUCKET("PutBucketNotification"),
    ON_BUCKET("PutBucketObjectLockConfiguration"),
    ON_BUCKET("PutBucketOwnershipControls"),
    ON_BUCKET("PutBucketPolicy"),
    ON_BUCKET("PutBucketPublicAccessBlock"),
    ON_BUCKET("PutBucketRequestPayment"),
    ON_BUCKET("PutBucketTagging"),
    ON_BUCKET("PutBucketVersioning"),
    ON_BUCKET("PutBucketWebsite"),
    ON_BUCKET("PutEncryptionConfiguration"),
    ON_BUCKET("PutIntelligentTieringConfiguration"),
    ON_BUCKET("PutInventoryConfiguration"),
    ON_BUCKET("PutLifecycleConfiguration"),
    ON_BUCKET("PutMetricsConfiguration"),
    ON_BUCKET("PutReplicationConfiguration"),
#define ON_OBJECT(name) {"s3:" name, POLICY_ON_OBJECT}
    ON_OBJECT("AbortMultipartUpload"),
    ON_OBJECT("BypassGovernanceRetention"),
    ON_OBJECT("DeleteObject"),
    ON_OBJECT("DeleteObjectTagging"),
    ON_OBJECT("DeleteObjectVersion"),
    ON_OBJECT("DeleteObjectVersionTagging"),
    ON_OBJECT("GetObject"),
    ON_OBJECT("GetObjectAcl"),
    ON_OBJECT("GetObjectAttributes"),
    ON_OBJECT("GetObjectLegalHold"),
    ON_OBJECT("GetObjectRetention"),
    ON_OBJECT("GetObjectTagging"),
    ON_OBJECT("GetObjectTorrent"),
    ON_OBJECT("GetObjectVersion"),
    ON_OBJECT("GetObjectVersionAcl"),
    ON_OBJECT("GetObjectVersionAttributes"),
    ON_OBJECT("GetObjectVersionForReplication"),
    ON_OBJECT("GetObjectVersionTagging"),
    ON_OBJECT("GetObjectVersionTorrent"),
    ON_OBJECT("ListMultipartUploadParts"),
    ON_OBJECT("ObjectOwnerOverrideToBucketOwner"),
    ON_OBJECT("PutObject"),
    ON_OBJECT("PutObjectAcl"),
    ON_OBJECT("PutObjectLegalHold"),
    ON_OBJECT("PutObjectRetention"),
    ON_OBJECT("PutObjectTagging"),
    ON_OBJECT("PutObjectVersionAcl"),
    ON_OBJECT("PutObjectVersionTagging"),
    ON_OBJECT("ReplicateDelete"),
    ON_OBJECT("ReplicateObject"),
    ON_OBJECT("ReplicateTags"),
    ON_OBJECT("RestoreObject"),
#define ON_SERVICE(name) {"s3:" name, POLICY_ON_SERVICE}
    ON_BUCKET("CreateBucketMetadataTableConfiguration"),
    ON_BUCKET("DeleteBucketMetadataTableConfiguration"),
    ON_BUCKET("GetBucketAbac"),
    ON_BUCKET("GetBucketMetadataTableConfiguration"),
    ON_BUCKET("ListTagsForResource"),
    ON_BUCKET("PauseReplication"),
    ON_BUCKET("PutBucketAbac"),
    ON_BUCKET("TagResource"),
    ON_BUCKET("UntagResource"),
    ON_BUCKET("UpdateBucketMetadataInventoryTableConfiguration"),
    ON_BUCKET("UpdateBucketMetadataJournalTableConfiguration"),
    ON_OBJECT("InitiateReplication"),
    ON_OBJECT("UpdateObjectEncryption"),
    ON_SERVICE("AssociateAccessGrantsIdentityCenter"),
    ON_SERVICE("CreateAccessGrant"),
    ON_SERVICE("CreateAccessGrantsInstance"),
    ON_SERVICE("CreateAccessGrantsLocation"),
    ON_SERVICE("CreateAccessPoint"),
    ON_SERVICE("CreateAccessPointForObjectLambda"),
    ON_SERVICE("CreateJob"),
    ON_SERVICE("CreateMultiRegionAccessPoint"),
    ON_SERVICE("CreateStorageLensGroup"),
    ON_SERVICE("DeleteAccessGrant"),
    ON_SERVICE("DeleteAccessGrantsInstance"),
    ON_SERVICE("DeleteAccessGrantsInstanceResourcePolicy"),
    ON_SERVICE("DeleteAccessGrantsLocation"),
    ON_SERVICE("DeleteAccessPoint"),
    ON_SERVICE("DeleteAccessPointForObjectLambda"),
    ON_SERVICE("DeleteAccessPointPolicy"),
    ON_SERVICE("DeleteAccessPointPolicyForObjectLambda"),
    ON_SERVICE("DeleteJobTagging"),
    ON_SERVICE("DeleteMultiRegionAccessPoint"),
    ON_SERVICE("DeleteStorageLensConfiguration"),
    ON_SERVICE("DeleteStorageLensConfigurationTagging"),
    ON_SERVICE("DeleteStorageLensGroup"),
    ON_SERVICE("DescribeJob"),
    ON_SERVICE("DescribeMultiRegionAccessPointOperation"),
    ON_SERVICE("DissociateAccessGrantsIdentityCenter"),
    ON_SERVICE("GetAccessGrant"),
    ON_SERVICE("GetAccessGrantsInstance"),
    ON_SERVICE("GetAccessGrantsInstanceForPrefix"),
    ON_SERVICE("GetAccessGrantsInstanceResourcePolicy"),
    ON_SERVICE("GetAccessGrantsLocation"),
    ON_SERVICE("GetAccessPoint"),
    ON_SERVICE("GetAccessPointConfigurationForObjectLambda"),
    ON_SERVICE("GetAccessPointForObjectLambda"),
    ON_SERVICE("GetAccessPointPolicy"),
    ON_SERVICE("GetAccessPointPolicyForObjectLambda"),
    ON_SERVICE("GetAccessPointPolicyStatus"),
    ON_SERVICE("GetAccessPointPolicyStatusForObjectLambda"),
    ON_SERVICE("GetAccountPublicAccessBlock"),
    ON_SERVICE("GetDataAccess"),
    ON_SERVICE("GetJobTagging"),
    ON_SERVICE("GetMultiRegionAccessPoint"),
    ON_SERVICE("GetMultiRegionAccessPointPolicy"),
    ON_SERVICE("GetMultiRegionAccessPointPolicyStatus"),
    ON_SERVICE("GetMultiRegionAccessPointRoutes"),
    ON_SERVICE("GetStorageLensConfiguration"),
    ON_SERVICE("GetStorageLensConfigurationTagging"),
    ON_SERVICE("GetStorageLensDashboard"),
    ON_SERVICE("GetStorageLensGroup"),
    ON_SERVICE("ListAccessGrants"),
    ON_SERVICE("ListAccessGrantsInstances"),
    ON_SERVICE("ListAccessGrantsLocations"),
    ON_SERVICE("ListAccessPoints"),
    ON_SERVICE("ListAccessPointsForObjectLambda"),
    ON_SERVICE("ListCallerAccessGrants"),
    ON_SERVICE("ListJobs"),
    ON_SERVICE("ListMultiRegionAccessPoints"),
    ON_SERVICE("ListStorageLensConfigurations"),
    ON_SERVICE("ListStorageLensGroups"),
    ON_SERVICE("PutAccessGrantsInstanceResourcePolicy"),
    ON_SERVICE("PutAccessPointConfigurationForObjectLambda"),
    ON_SERVICE("PutAccessPointPolicy"),
    ON_SERVICE("PutAccessPointPolicyForObjectLambda"),
    ON_SERVICE("PutAccessPointPublicAccessBlock"),
    ON_SERVICE("PutAccountPublicAccessBlock"),
    ON_SERVICE("PutJobTagging"),
    ON_SERVICE("PutMultiRegionAccessPointPolicy"),
    ON_SERVICE("PutStorageLensConfiguration"),
    ON_SERVICE("PutStorageLensConfigurationTagging"),
    ON_SERVICE("SubmitMultiRegionAccessPointRoutes"),
    ON_SERVICE("UpdateAccessGrantsLocation"),
    ON_SERVICE("UpdateJobPriority"),
    ON_SERVICE("UpdateJobStatus"),
    ON_SERVICE("UpdateStorageLensGroup"),
    /* MinIO's additions. The first two are synonyms in s3/policy_operation.h. */
    ON_BUCKET("HeadBucket"),
    ON_BUCKET("DeleteBucketCors"),
    ON_BUCKET("ForceDeleteBucket"),
    ON_BUCKET("ListenBucketNotification"),
    ON_BUCKET("ResetBucketReplicationState"),
    ON_OBJECT("PutObjectFanOut"),
    ON_SERVICE("ListenNotification"),
    {S3_READ_SNAPSHOT, POLICY_ON_BUCKET},
};

unsigned policy_action_scope(struct slice pattern)
{
    unsigned scope = 0;
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++)
        if (policy_matches(pattern, slice_of_text(actions[i].name), false))
            scope |= actions[i].scope;
    return scope;
}

const char *policy_action_of_operation(struct slice name)
{
    for (enum s3_operation i = S3_OP_NONE + 1; i < S3_OP_END; i++)
        if (slice_equal_nocase(name, slice_of_text(s3_operation_name(i))))
            return s3_operation_policy(i)->action;
    return NULL;
}

static bool is_form_of(struct slice name, const char *action)
{
    return action != NULL &&
           (slice_equal_nocase(name, slice_of_text(action)) ||
            slice_equal_nocase(name, slice_of_text(s3_action_of_version(action))));
}

bool policy_action_has_keys(struct slice name, enum s3_key_group group)
{
    for (enum s3_operation i = S3_OP_NONE + 1; i < S3_OP_END; i++) {
        const struct s3_operation_policy *row = s3_operation_policy(i);
        bool required = is_form_of(name, row->action);
        for (unsigned k = 0; k < S3_EXTRA_ACTIONS_MAX; k++)
            required = required || is_form_of(name, row->extra[k].action);
        if (required && (row->keys & group) != 0)
            return true;
    }
    return false;
}

bool policy_actions_name(json_t *patterns, const char *prefix, const char *action)
{
    for (size_t i = 0; i < policy_list_count(patterns); i++) {
        struct slice pattern = json_text_string(policy_list_at(patterns, i));
        if (slice_equal_nocase(slice_first(pattern, strlen(prefix)), slice_of_text(prefix)) &&
            policy_matches(pattern, slice_of_text(action), false))
            return true;
    }
    return false;
}
