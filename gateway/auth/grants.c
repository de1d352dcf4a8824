/* See grants.h. */
#include "grants.h"

#include "base/mem.h"
#include "decision.h"
#include "gateway/access_edit.h"
#include "policy_values.h"
#include "public_access.h"
#include "s3/json_fields.h"
#include "s3/minio_request.h"

#define OWNERSHIP_REMEDY                                                                           \
    "To allow ACLs in new buckets, start the server with --default-ownership ObjectWriter."

/* Actions that an ACL can allow (Amazon S3 User Guide, "Mapping of ACL permissions and access
 * policy permissions"). Who may write into a bucket may also delete there, as S3 lets them. */
static const struct mapping {
    const char *action;
    bool of_object;
    enum acl_permission permission;
} mappings[] = {
    {"s3:ListBucket", false, ACL_READ},
    {"s3:ListBucketVersions", false, ACL_READ},
    {"s3:ListBucketMultipartUploads", false, ACL_READ},
    {"s3:PutObject", false, ACL_WRITE},
    {"s3:DeleteObject", false, ACL_WRITE},
    {"s3:GetBucketAcl", false, ACL_READ_ACP},
    {"s3:PutBucketAcl", false, ACL_WRITE_ACP},
    {"s3:GetObject", true, ACL_READ},
    {"s3:GetObjectVersion", true, ACL_READ},
    {"s3:GetObjectAcl", true, ACL_READ_ACP},
    {"s3:GetObjectVersionAcl", true, ACL_READ_ACP},
    {"s3:PutObjectAcl", true, ACL_WRITE_ACP},
    {"s3:PutObjectVersionAcl", true, ACL_WRITE_ACP},
};

static const struct {
    const char *name;
    enum acl_permission permission;
} headers[] = {
    {"x-amz-grant-full-control", ACL_FULL_CONTROL},
    {"x-amz-grant-read", ACL_READ},
    {"x-amz-grant-write", ACL_WRITE},
    {"x-amz-grant-read-acp", ACL_READ_ACP},
    {"x-amz-grant-write-acp", ACL_WRITE_ACP},
};
enum { HEADER_COUNT = sizeof headers / sizeof headers[0] };

/* --- what requests set --- */

static bool has_list(const struct context *context)
{
    for (unsigned i = 0; i < HEADER_COUNT; i++)
        if (s3_request_header(context->request, headers[i].name).bytes > 0)
            return true;
    return false;
}

bool grants_sent(const struct context *context)
{
    return has_list(context) || s3_request_header(context->request, "x-amz-acl").bytes > 0;
}

bool grants_widen_access(const struct context *context)
{
    struct slice canned = s3_request_header(context->request, "x-amz-acl");
    return has_list(context) || (canned.bytes > 0 && !slice_equal_text(canned, "private") &&
                                 !slice_equal_text(canned, "bucket-owner-full-control"));
}

bool grants_take_effect(const struct context *context)
{
    return grants_widen_access(context) && !s3_request_minio_meaning(context->request)->ignores_acl;
}

enum acl_permission grants_permission_of_header(const char *name)
{
    unsigned i = 0;
    while (i < HEADER_COUNT && strcmp(name, headers[i].name) != 0)
        i++;
    assert(i < HEADER_COUNT);
    return headers[i].permission;
}

enum s3_error grants_parse_headers(const struct context *context, bool of_bucket,
                                   struct slice owner, struct s3_failure *failure,
                                   struct acl *out_acl)
{
    struct slice canned = s3_request_header(context->request, "x-amz-acl");
    bool is_listed = has_list(context);
    out_acl->count = 0;
    if (is_listed && canned.bytes > 0)
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                           "Specifying both Canned ACLs and Header Grants is not allowed");
    if (!is_listed && !acl_of_canned(canned, of_bucket, owner, out_acl))
        return s3_fail_argument(failure, "x-amz-acl", canned, "The canned ACL is not valid.");
    for (unsigned i = 0; is_listed && i < HEADER_COUNT; i++)
        TRY(acl_add_header(s3_request_header(context->request, headers[i].name),
                           headers[i].permission, failure, out_acl));
    return S3_OK;
}

/* The owner is not always a user. */
static bool names_user(const struct acl_grant *grant, struct slice owner)
{
    return grant->kind == ACL_USER && !slice_equal(grant->id, owner);
}

static enum s3_error find_grantee(struct io *io, const struct context *context, struct slice name,
                                  bool *out_exists, uint64_t *out_incarnation)
{
    struct access_editor editor = access_editor_of(io, context->gateway);
    json_auto_t *record = NULL;
    TRY(s3_error_from(access_record_find(&editor, ACCESS_USER, name, &record), "grantee"));
    *out_exists = record != NULL;
    *out_incarnation = number_of(record, "incarnation");
    return S3_OK;
}

/* Tie each grant to the user who has its name now. */
static enum s3_error bind_users(struct io *io, struct context *context, struct acl *acl,
                                struct slice owner)
{
    AUTO_STRING owner_text = slice_to_text(owner);
    struct account_id account = account_of_owner(owner_text);
    for (struct acl_grant *grant = acl->grants; grant < acl->grants + acl->count; grant++) {
        bool exists = true;
        grant->incarnation = 0;
        if (names_user(grant, owner)) /* only a bucket policy admits another account */
            exists = slice_equal_text(account_prefix(grant->id), account.name);
        if (names_user(grant, owner) && exists)
            TRY(find_grantee(io, context, grant->id, &exists, &grant->incarnation));
        if (!exists)
            return s3_fail_argument(&context->failure, "CanonicalUser/ID", grant->id, "Invalid id");
    }
    return S3_OK;
}

enum s3_error grants_unbind(struct io *io, struct context *context, struct slice owner,
                            struct acl *acl)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < acl->count; i++) {
        struct acl_grant grant = acl->grants[i];
        uint64_t incarnation = grant.incarnation;
        bool exists = true;
        if (names_user(&grant, owner))
            TRY(find_grantee(io, context, grant.id, &exists, &incarnation));
        if (!exists || incarnation != grant.incarnation)
            continue;
        grant.incarnation = 0;
        acl->grants[kept++] = grant;
    }
    acl->count = kept;
    return S3_OK;
}

static enum s3_error require_acls(struct io *io, struct context *context)
{
    enum ownership ownership = OWNERSHIP_ENFORCED;
    TRY(ownership_find(io, context, context->bucket.id, &ownership));
    if (ownership != OWNERSHIP_ENFORCED)
        return S3_OK;
    /* Applications show only the Message, so for an object it includes the remedy. */
    const char *message = s3_error_message(S3_ACCESS_CONTROL_LIST_NOT_SUPPORTED);
    enum s3_error error =
        S3_FAIL_SAY(&context->failure, S3_ACCESS_CONTROL_LIST_NOT_SUPPORTED,
                    "%s Set its object ownership to ObjectWriter (PutBucketOwnershipControls), or "
                    "use a bucket policy instead of the ACL. " OWNERSHIP_REMEDY,
                    message);
    if (s3_request_key(context->request).bytes == 0)
        s3_failure_summarize(&context->failure, slice_of_text(message));
    return error;
}

/* Everybody whom it names exists, and the bucket may be as open as it says. */
static enum s3_error take(struct io *io, struct context *context, struct acl *acl,
                          struct slice owner, struct bytes *out)
{
    uint8_t blocks = 0;
    TRY(bind_users(io, context, acl, owner));
    acl_encode(out, acl, owner);
    if (!acl_is_public(acl))
        return S3_OK;
    TRY(public_access_blocks(io, context, &context->bucket, &blocks));
    if ((blocks & PUBLIC_ACCESS_BLOCK_ACLS) != 0)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "Public ACLs are blocked by the BlockPublicAcls setting of the bucket "
                           "or its account.");
    return S3_OK;
}

enum s3_error grants_of_headers(struct io *io, struct context *context, bool of_bucket,
                                struct bytes *out)
{
    struct acl acl;
    bytes_clear(out);
    if (!grants_take_effect(context))
        return S3_OK;
    TRY(require_acls(io, context));
    TRY(grants_parse_headers(context, of_bucket, slice_of_text(context->bucket.owner),
                             &context->failure, &acl));
    return take(io, context, &acl, slice_of_text(context->bucket.owner), out);
}

enum s3_error grants_of_new_bucket(struct io *io, struct context *context, struct slice owner,
                                   enum ownership ownership, struct bytes *out)
{
    struct acl acl;
    bytes_clear(out);
    if (!grants_take_effect(context))
        return S3_OK;
    TRY(grants_parse_headers(context, true, owner, &context->failure, &acl));
    if (ownership == OWNERSHIP_ENFORCED) {
        enum s3_error error =
            S3_FAIL_SAY(&context->failure, S3_INVALID_BUCKET_ACL_WITH_OBJECT_OWNERSHIP,
                        "Send x-amz-object-ownership: ObjectWriter. " OWNERSHIP_REMEDY);
        s3_failure_summarize(&context->failure, slice_of_text(s3_error_message(error)));
        return error;
    }
    return take(io, context, &acl, owner, out);
}

enum s3_error grants_of_body(struct io *io, struct context *context,
                             const struct body_access_control_policy *policy, struct bytes *out)
{
    struct acl acl;
    bytes_clear(out);
    if (!slice_equal_text(policy->owner_id, context->bucket.owner))
        return s3_fail_argument(&context->failure, "Owner/ID",
                                slice_first(policy->owner_id, ACL_ID_BYTES_MAX), "Invalid id");
    TRY(acl_of_body(policy, &context->failure, &acl));
    if (!acl_is_private(&acl, slice_of_text(context->bucket.owner)))
        TRY(require_acls(io, context));
    return take(io, context, &acl, slice_of_text(context->bucket.owner), out);
}

enum s3_error grants_of_replica(struct io *io, struct context *context, struct bytes *encoded)
{
    AUTO_VALUE(bytes) bound = {.max = META_ACL_BYTES_MAX};
    struct acl acl;
    if (encoded->bytes == 0)
        return S3_OK;
    TRY(s3_error_from(acl_decode(bytes_slice(encoded), slice_of_text(context->bucket.owner), &acl),
                      "ACL"));
    TRY(require_acls(io, context));
    TRY(take(io, context, &acl, slice_of_text(context->bucket.owner), &bound));
    bytes_clear(encoded);
    bytes_append(encoded, bytes_slice(&bound));
    return S3_OK;
}

/* --- whom they let in --- */

static enum s3_error bucket_allows(const struct policy_values *values,
                                   const struct acl_asker *asker, enum acl_permission permission,
                                   bool *out_allowed)
{
    const struct bucket *bucket = values->bucket;
    const struct slice *former = former_bucket_setting(values->former, BUCKET_CONFIG_ACL);
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct acl acl;
    enum err err = former != NULL ? OK
                                  : context_bucket_config(values->io, values->context, bucket->id,
                                                          BUCKET_CONFIG_ACL, &value);
    struct slice encoded = former != NULL ? *former : bytes_slice(&value);
    TRY(s3_error_from(err == ERR_NOT_FOUND ? OK : err, "bucket ACL"));
    if (encoded.bytes == 0)
        return S3_OK;
    TRY(s3_error_from(acl_decode(encoded, slice_of_text(bucket->owner), &acl), "bucket ACL"));
    *out_allowed = acl_allows(&acl, asker, permission);
    return S3_OK;
}

/* Whoever may list the bucket is told that an object is not there, and whoever may write there
 * says who else may use what is new. */
static enum s3_error object_allows(const struct policy_values *values,
                                   const struct acl_asker *asker, struct slice key,
                                   const struct version_ref *version,
                                   enum acl_permission permission, bool *out_allowed)
{
    const struct bucket *bucket = values->bucket;
    const struct slice *encoded = values->details->object_acl;
    AUTO(object) object = NULL;
    struct acl acl;
    if (encoded == NULL) {
        enum err err = meta_version_find(values->io, values->context->gateway->options.meta,
                                         bucket->id, key, version, false, &object);
        if (err == ERR_NOT_FOUND || (err == OK && object->is_marker))
            return bucket_allows(values, asker, permission == ACL_WRITE_ACP ? ACL_WRITE : ACL_READ,
                                 out_allowed);
        TRY(s3_error_from(err, "object ACL"));
        encoded = &object->acl;
    }
    TRY(s3_error_from(acl_decode(*encoded, slice_of_text(bucket->owner), &acl), "object ACL"));
    *out_allowed = acl_allows(&acl, asker, permission);
    return S3_OK;
}

static const struct mapping *find_mapping(const char *action)
{
    for (size_t i = 0; i < sizeof mappings / sizeof mappings[0]; i++)
        if (strcmp(action, mappings[i].action) == 0)
            return &mappings[i];
    return NULL;
}

enum s3_error grants_in_effect(struct io *io, struct context *context, const struct bucket *bucket,
                               struct slice encoded, struct bytes *out)
{
    struct slice owner = slice_of_text(bucket->owner);
    enum ownership ownership = OWNERSHIP_ENFORCED;
    uint8_t blocks = 0;
    struct acl acl;
    TRY(ownership_find(io, context, bucket->id, &ownership));
    if (ownership == OWNERSHIP_ENFORCED)
        return S3_OK;
    TRY(public_access_blocks(io, context, bucket, &blocks));
    TRY(s3_error_from(acl_decode(encoded, owner, &acl), "ACL"));
    uint32_t kept = 0;
    for (uint32_t i = 0; i < acl.count; i++) {
        if (acl.grants[i].kind == ACL_USER || (blocks & PUBLIC_ACCESS_IGNORE_ACLS) == 0)
            acl.grants[kept++] = acl.grants[i];
    }
    acl.count = kept;
    TRY(grants_unbind(io, context, owner, &acl));
    acl_encode(out, &acl, owner);
    return S3_OK;
}

enum s3_error grants_judge(const struct s3_policy_question *question,
                           const struct version_ref *version, bool *out_allowed)
{
    const struct policy_values *values = question->context;
    const struct bucket *bucket = values->bucket;
    const struct slice *former = former_bucket_setting(values->former, BUCKET_CONFIG_OWNERSHIP);
    const struct mapping *mapping = find_mapping(question->action);
    enum ownership ownership = OWNERSHIP_ENFORCED;
    uint8_t blocks = 0;
    *out_allowed = false;
    if (mapping == NULL || bucket->id == 0)
        return S3_OK;
    /* A stored ACL may have been revoked since, and the present one is another object's. */
    if (mapping->of_object && bucket->snapshot != 0)
        return S3_OK;
    if (former == NULL)
        TRY(ownership_find(values->io, values->context, bucket->id, &ownership));
    else if (former->bytes > 0)
        ownership = (enum ownership)former->data[0];
    if (ownership == OWNERSHIP_ENFORCED)
        return S3_OK;
    TRY(public_access_blocked(values->io, values->context, bucket, values->former, &blocks));
    const struct permissions *user = values->context->permissions;
    struct acl_asker asker = {
        /* "Authenticated users" are those of the bucket's account. */
        .id = slice_of_text(decision_is_foreign(values->context, bucket) ? ""
                                                                         : values->context->user),
        .incarnation = user != NULL ? permissions_incarnation(user) : 0,
        .ignores_groups = (blocks & PUBLIC_ACCESS_IGNORE_ACLS) != 0,
    };
    if (!mapping->of_object)
        return bucket_allows(values, &asker, mapping->permission, out_allowed);
    return object_allows(values, &asker, question->key, version, mapping->permission, out_allowed);
}
