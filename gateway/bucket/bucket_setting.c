/* See gateway/bucket_setting.h. */
#include "gateway/bucket_setting.h"

#include "base/mem.h"
#include "gateway/account.h"
#include "gateway/bucket_slashes.h"
#include "meta/replication.h"
#include "notification_rules.h"
#include "object_lock.h"
#include "ownership.h"
#include "public_access.h"
#include "s3/body.h"
#include "s3/lifecycle.h"
#include "s3/policy.h"

/* --- validation --- */

static enum s3_error encode_tags(const struct body *body, struct s3_failure *failure,
                                 struct bytes *out)
{
    TRY(tags_check(body->tagging.tags, body->tagging.tag_count, TAG_BUCKET_COUNT_MAX, failure));
    tags_encode(out, body->tagging.tags, body->tagging.tag_count);
    return S3_OK;
}

static enum s3_error encode_cors(const struct body *body, struct s3_failure *failure,
                                 struct bytes *out)
{
    TRY(cors_check(body->cors.fields, body->cors.field_count, failure));
    cors_encode(out, body->cors.fields, body->cors.field_count);
    return S3_OK;
}

static enum s3_error encode_public_access(const struct body *body, struct s3_failure *failure,
                                          struct bytes *out)
{
    (void)failure; /* every combination is valid */
    public_access_encode(&body->public_access_block, bytes_extend(out, PUBLIC_ACCESS_BYTES));
    return S3_OK;
}

static enum s3_error encode_object_lock(const struct body *body, struct s3_failure *failure,
                                        struct bytes *out)
{
    (void)failure; /* the parser has checked everything */
    object_lock_encode_configuration(&body->object_lock, bytes_extend(out, LOCK_DEFAULT_BYTES));
    return S3_OK;
}

static enum s3_error encode_ownership(const struct body *body, struct s3_failure *failure,
                                      struct bytes *out)
{
    enum ownership ownership = OWNERSHIP_ENFORCED;
    if (!ownership_parse(body->ownership_controls.object_ownership, &ownership)) {
        enum s3_error error =
            S3_FAIL_SAY(failure, S3_MALFORMED_XML,
                        "expected BucketOwnerEnforced, BucketOwnerPreferred or ObjectWriter");
        s3_failure_summarize(failure, s3_failure_message(NULL, error));
        return error;
    }
    if (ownership != OWNERSHIP_ENFORCED)
        bytes_append_byte(out, (uint8_t)ownership);
    return S3_OK;
}

static enum s3_error encode_encryption(const struct body *body, struct s3_failure *failure,
                                       struct bytes *out)
{
    (void)failure; /* the parser has checked everything but the key */
    sse_bucket_rule_encode(&body->encryption, out);
    return S3_OK;
}

static enum s3_error encode_website(const struct body *body, struct s3_failure *failure,
                                    struct bytes *out)
{
    website_encode(out, &body->website);
    if (out->overflow)
        return S3_FAIL_SAY(failure, S3_MAX_MESSAGE_LENGTH_EXCEEDED,
                           "The keys, prefixes and host names of the routing rules exceed 63 KiB.");
    return S3_OK;
}

static enum s3_error encode_lifecycle(struct slice document, struct s3_failure *failure,
                                      struct bytes *out)
{
    AUTO(lifecycle) lifecycle = NULL;
    TRY(lifecycle_parse(document, failure, &lifecycle));
    lifecycle_store(lifecycle, out);
    out->overflow = out->overflow || out->bytes > LIFECYCLE_BYTES_MAX;
    return S3_OK;
}

/* --- conflicts --- */

/* Leaves `out` empty if the setting is absent, or about to be replaced. */
static enum err read_other(struct io *io, struct meta_client *meta,
                           const struct setting_change *change, enum bucket_config_kind kind,
                           struct bytes *out)
{
    out->max = META_BUCKET_CONFIG_BYTES_MAX;
    if (change->bucket->id == 0 || (change->earlier_kinds & BUCKET_CONFIG_BIT(kind)) != 0)
        return OK;
    enum err err = meta_bucket_config_find(io, meta, change->bucket->id, kind, out);
    return err == ERR_NOT_FOUND ? OK : err;
}

static bool is_enabled(struct slice versioning)
{
    return versioning.bytes == 1 && versioning.data[0] == VERSIONING_ENABLED;
}

static enum err check_versioning(struct io *io, struct meta_client *meta,
                                 const struct setting_change *change,
                                 const struct setting_conflict **conflict)
{
    static const struct setting_conflict locked = {
        "the bucket has object lock, which requires versioning", S3_INVALID_BUCKET_STATE,
        "An Object Lock configuration is present on this bucket, so the versioning state cannot be "
        "changed."};
    static const struct setting_conflict replicated = {
        "the bucket is replicated, which requires versioning", S3_INVALID_BUCKET_STATE,
        "A replication configuration is present on this bucket, so you cannot change the "
        "versioning state. To change the versioning state, first delete the replication "
        "configuration."};
    AUTO_VALUE(bytes) lock = {0};
    AUTO_VALUE(bytes) links = {0};
    struct replication_config config;
    if (is_enabled(change->value))
        return OK;
    TRY(read_other(io, meta, change, BUCKET_CONFIG_OBJECT_LOCK, &lock));
    TRY(read_other(io, meta, change, BUCKET_CONFIG_REPLICATION, &links));
    TRY(replication_config_decode(bytes_slice(&links), &config));
    if (lock.bytes > 0)
        *conflict = &locked;
    else if (replication_needs_versioning(&config))
        *conflict = &replicated;
    return OK;
}

static enum err check_object_lock(struct io *io, struct meta_client *meta,
                                  const struct setting_change *change,
                                  const struct setting_conflict **conflict)
{
    static const struct setting_conflict permanent = {
        "object lock cannot be turned off once it is enabled", S3_INVALID_BUCKET_STATE, NULL};
    static const struct setting_conflict unversioned = {
        "object lock requires versioning", S3_INVALID_BUCKET_STATE,
        "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration"};
    AUTO_VALUE(bytes) versioning = {0};
    TRY(read_other(io, meta, change, BUCKET_CONFIG_VERSIONING, &versioning));
    if (change->value.bytes == 0)
        *conflict = &permanent;
    else if (!is_enabled(bytes_slice(&versioning)) &&
             (change->earlier_kinds & BUCKET_CONFIG_BIT(BUCKET_CONFIG_VERSIONING)) == 0)
        *conflict = &unversioned;
    return OK;
}

/* Disabling ACLs would silently end their grants. */
static enum err check_ownership(struct io *io, struct meta_client *meta,
                                const struct setting_change *change,
                                const struct setting_conflict **conflict)
{
    static const struct setting_conflict has_grants = {
        "the bucket's ACL has grants; make it private first",
        S3_INVALID_BUCKET_ACL_WITH_OBJECT_OWNERSHIP, NULL};
    AUTO_VALUE(bytes) acl = {0};
    if (change->value.bytes == 0)
        TRY(read_other(io, meta, change, BUCKET_CONFIG_ACL, &acl));
    if (acl.bytes > 0)
        *conflict = &has_grants;
    return OK;
}

static enum err check_policy(struct io *io, struct meta_client *meta,
                             const struct setting_change *change,
                             const struct setting_conflict **conflict)
{
    static const struct setting_conflict blocked = {
        "the bucket blocks public policies; add `public_access_block: false`", S3_ACCESS_DENIED,
        "Public policies are blocked by the bucket's BlockPublicPolicy setting."};
    static const struct setting_conflict blocked_by_account = {
        "the bucket's account blocks public policies", S3_ACCESS_DENIED,
        "Public policies are blocked by the account's BlockPublicPolicy setting."};
    AUTO_VALUE(bytes) block = {0};
    AUTO(s3_policy) policy = NULL;
    uint8_t of_account = 0;
    if (change->value.bytes == 0)
        return OK;
    TRY(read_other(io, meta, change, BUCKET_CONFIG_PUBLIC_ACCESS, &block));
    TRY(account_find_public_access(io, meta, change->bucket, &of_account));
    if (((public_access_decode(bytes_slice(&block)) | of_account) & PUBLIC_ACCESS_BLOCK_POLICY) ==
        0)
        return OK;
    if (s3_policy_new(change->value, slice_of_text(change->bucket->name), NULL, &policy) != S3_OK)
        return FAIL(ERR_INVALID, "invalid policy bucket=%s", change->bucket->name);
    if (s3_policy_is_public(policy))
        *conflict = (of_account & PUBLIC_ACCESS_BLOCK_POLICY) != 0 ? &blocked_by_account : &blocked;
    return OK;
}

static enum err check_slashes(struct io *io, struct meta_client *meta,
                              const struct setting_change *change,
                              const struct setting_conflict **conflict)
{
    static const struct setting_conflict in_use = {
        "the bucket has keys that start with a slash; move the objects, and remove the "
        "versions, uploads and snapshots that have such keys",
        S3_INVALID_BUCKET_STATE, NULL};
    AUTO_STRING use = NULL;
    if (change->value.bytes > 0 && change->value.data[0] == SLASHES_STRIP)
        TRY(bucket_slashes_find_use(io, meta, change->bucket->id, &use));
    if (use != NULL)
        *conflict = &in_use;
    return OK;
}

static enum err check_lifecycle(struct io *io, struct meta_client *meta,
                                const struct setting_change *change,
                                const struct setting_conflict **conflict)
{
    static const struct setting_conflict early = {
        "a lifecycle rule uses an extension of MinIO, which needs feature level 15; finish the "
        "upgrade",
        S3_NOT_IMPLEMENTED,
        "A lifecycle rule uses an extension of MinIO, which needs feature level 15. Finish the "
        "upgrade of the cluster first."};
    static const struct setting_conflict locked = {
        "the bucket has object lock, which rules out ExpiredObjectAllVersions and "
        "DelMarkerExpiration",
        S3_INVALID_ARGUMENT,
        "ExpiredObjectAllVersions and DelMarkerExpiration cannot be used in a bucket with Object "
        "Lock. Use NoncurrentVersionExpiration instead."};
    AUTO(lifecycle) lifecycle = NULL;
    AUTO_VALUE(bytes) lock = {0};
    uint32_t level = 0;
    if (change->value.bytes == 0)
        return OK;
    if (lifecycle_load(change->value, &lifecycle) != S3_OK)
        return FAIL(ERR_INVALID, "invalid lifecycle rules bucket=%s", change->bucket->name);
    if (!lifecycle_is_extended(lifecycle))
        return OK;
    TRY(meta_feature_level(io, meta, &level));
    if (lifecycle_deletes_keys(lifecycle))
        TRY(read_other(io, meta, change, BUCKET_CONFIG_OBJECT_LOCK, &lock));
    if (level < FEATURE_LEVEL_15)
        *conflict = &early;
    else if (lock.bytes > 0)
        *conflict = &locked;
    return OK;
}

/* --- the tables --- */

#define DOCUMENT(kind, function) .body_kind = (kind), .encode = (function)
const struct setting_validator SETTING_VALIDATORS[BUCKET_CONFIG_KIND_MAX + 1] = {
    [BUCKET_CONFIG_PUBLIC_ACCESS] = {DOCUMENT(BODY_PUBLIC_ACCESS_BLOCK, encode_public_access)},
    [BUCKET_CONFIG_POLICY] = {.find_conflict = check_policy},
    [BUCKET_CONFIG_OWNERSHIP] = {DOCUMENT(BODY_OWNERSHIP_CONTROLS, encode_ownership),
                                 .find_conflict = check_ownership},
    [BUCKET_CONFIG_VERSIONING] = {.find_conflict = check_versioning},
    [BUCKET_CONFIG_OBJECT_LOCK] = {DOCUMENT(BODY_OBJECT_LOCK, encode_object_lock),
                                   .find_conflict = check_object_lock},
    [BUCKET_CONFIG_ENCRYPTION] = {DOCUMENT(BODY_ENCRYPTION, encode_encryption)},
    [BUCKET_CONFIG_SLASHES] = {.find_conflict = check_slashes},
    [BUCKET_CONFIG_LIFECYCLE] = {.find_conflict = check_lifecycle},
    [BUCKET_CONFIG_TAGS] = {DOCUMENT(BODY_TAGGING, encode_tags)},
    [BUCKET_CONFIG_CORS] = {DOCUMENT(BODY_CORS, encode_cors)},
    [BUCKET_CONFIG_WEBSITE] = {DOCUMENT(BODY_WEBSITE, encode_website)},
};

enum err bucket_setting_check(struct io *io, struct meta_client *meta,
                              const struct setting_change *change,
                              const struct setting_conflict **out_conflict)
{
    const struct setting_validator *validator = &SETTING_VALIDATORS[change->kind];
    *out_conflict = NULL;
    return validator->find_conflict != NULL
               ? validator->find_conflict(io, meta, change, out_conflict)
               : OK;
}

static enum s3_error encode(enum bucket_config_kind kind, struct slice document,
                            struct s3_failure *failure, struct bytes *out)
{
    const struct setting_validator *validator = &SETTING_VALIDATORS[kind];
    if (kind == BUCKET_CONFIG_LIFECYCLE)
        return encode_lifecycle(document, failure, out);
    assert(validator->encode != NULL);
    AUTO(body_parser) parser = body_parser_new(validator->body_kind, failure);
    const struct body *body = NULL;
    TRY(body_parser_read(parser, document, &body));
    return validator->encode(body, failure, out);
}

enum s3_error bucket_setting_encode(enum bucket_config_kind kind, struct slice document,
                                    struct s3_failure *failure, struct bytes *out)
{
    assert(out->bytes == 0);
    TRY(encode(kind, document, failure, out));
    return out->overflow ? S3_FAIL(S3_MAX_MESSAGE_LENGTH_EXCEEDED, "setting too large") : S3_OK;
}

enum s3_error bucket_setting_encode_notification(const struct bucket *bucket, struct slice document,
                                                 const struct event_target_list *targets,
                                                 struct s3_failure *failure, struct bytes *out)
{
    AUTO(body_parser) parser = body_parser_new(BODY_NOTIFICATION, failure);
    AUTO(notification_plan) plan = NULL;
    const struct body *body = NULL;
    TRY(body_parser_read(parser, document, &body));
    TRY(notification_plan_new(&body->notification, targets, 0, failure, &plan));
    plan->rules.bucket = slice_of_text(bucket->name);
    plan->rules.owner = slice_of_text(bucket->owner);
    if (plan->rules.count > 0 && event_rules_encode(out, &plan->rules) != OK)
        return S3_FAIL(S3_MAX_MESSAGE_LENGTH_EXCEEDED, "notification rules too large");
    return S3_OK;
}

bool bucket_setting_blocks_public_acls(struct slice public_access_block, uint8_t of_account)
{
    return ((public_access_decode(public_access_block) | of_account) & PUBLIC_ACCESS_BLOCK_ACLS) !=
           0;
}
