/* See bucket_request.h. */
#include "bucket_request.h"

#include "authorize.h"
#include "base/mem.h"
#include "context_class.h"
#include "decision.h"
#include "gateway/bucket.h"
#include "grants.h"
#include "meta/ranges.h"
#include "object_lock.h"
#include "owner.h"
#include "s3/policy_operation.h"

enum {
    REGION_BYTES_MAX = 64,
    SHOWN_BYTES_MAX = 64, /* of a value in an answer */
};
static_assert(REGION_BYTES_MAX < sizeof(((struct bucket *)NULL)->region));

/* --- creating --- */

static enum s3_error authorize_creation(struct io *io, struct context *context,
                                        const struct bucket_options *options)
{
    struct request_details details = {
        .has_tags = true, .tags = options->tags, .location_constraint = options->location};
    struct slice name = s3_request_bucket(context->request);
    struct bucket bucket = {0};
    assert(name.bytes < sizeof bucket.name);
    memcpy(bucket.name, name.data, name.bytes);
    TRY(authorize_operation(io, context, &details));
    if (!options->is_versioned)
        return S3_OK;
    const struct s3_operation_policy *row = s3_operation_policy(S3_OP_PUT_BUCKET_VERSIONING);
    AUTO_VALUE(policy_values) values = decision_values(io, context, &bucket, row->keys, &details);
    struct s3_policy_question question = decision_question(&values, row->action);
    struct decision decision;
    TRY(decision_make(&question, &decision));
    return decision.allowed ? S3_OK : decision_refuse(&question, &decision);
}

/* The draft borrows from `acl`. */
static enum s3_error read_headers(struct io *io, struct context *context,
                                  struct bucket_draft *draft, struct bytes *acl)
{
    const char *header = "x-amz-object-ownership";
    struct slice value = s3_request_header(context->request, header);
    enum ownership ownership = (enum ownership)draft->ownership;
    if (value.bytes > 0 && !ownership_parse(value, &ownership)) {
        AUTO_STRING message = mem_format("Invalid x-amz-object-ownership header: %.*s",
                                         SLICE_PRINT(slice_first(value, SHOWN_BYTES_MAX)));
        return s3_fail_argument(&context->failure, header, slice_of(NULL, 0), message);
    }
    TRY(grants_of_new_bucket(io, context, draft->bucket.owner, ownership, acl));
    bool has_acls = ownership != OWNERSHIP_ENFORCED;
    draft->ownership = (uint8_t)ownership;
    draft->bucket.configs[BUCKET_CONFIG_OWNERSHIP] = slice_of(&draft->ownership, has_acls);
    if (has_acls)
        draft->bucket.configs[BUCKET_CONFIG_ACL] = bytes_slice(acl);
    TRY(context_class_expect(io, context, 0));
    return context_refuse_unsupported(context);
}

/* The region that the bucket keeps. Any is accepted unless the operator named the one that there
 * is. */
static enum s3_error check_region(struct context *context, struct slice constraint,
                                  struct slice *out_region)
{
    struct slice own = slice_of_text(context->gateway->options.s3.region);
    if (slice_equal_text(constraint, "EU")) /* the oldest name of it */
        constraint = SLICE_LITERAL("eu-west-1");
    if (constraint.bytes == 0)
        constraint = own;
    bool fits = own.bytes == 0 || slice_equal(constraint, own);
    for (size_t i = 0; i < constraint.bytes; i++)
        fits = fits && constraint.data[i] > ' ' && constraint.data[i] < 0x7f;
    if (!fits || constraint.bytes > REGION_BYTES_MAX)
        return S3_FAIL_SAY(&context->failure, S3_ILLEGAL_LOCATION_CONSTRAINT,
                           "The %.*s location constraint is incompatible for the region specific "
                           "endpoint this request was sent to.",
                           SLICE_PRINT(slice_first(constraint, REGION_BYTES_MAX)));
    *out_region = constraint;
    return S3_OK;
}

static enum s3_error create(struct io *io, struct context *context, const struct new_bucket *bucket)
{
    enum err err = bucket_create(io, context->gateway->options.meta, bucket, &context->bucket);
    if (err == ERR_EXISTS) {
        s3_failure_add(&context->failure, "BucketName", bucket->name);
        return S3_FAIL(owner_has(context, &context->bucket) ? S3_BUCKET_ALREADY_OWNED_BY_YOU
                                                            : S3_BUCKET_ALREADY_EXISTS,
                       "bucket=%.*s", SLICE_PRINT(bucket->name));
    }
    if (err == ERR_LIMIT)
        return S3_FAIL(S3_TOO_MANY_BUCKETS, "bucket create");
    if (err == ERR_QUOTA)
        return S3_FAIL_SAY(&context->failure, S3_QUOTA_EXCEEDED,
                           "The account's quota is all assigned to its buckets; lower the quota of "
                           "one with `shale admin quota set`.");
    return s3_error_from(err, "bucket create");
}

enum s3_error bucket_request_create(struct io *io, struct context *context,
                                    const struct bucket_options *options)
{
    static const uint8_t enabled = VERSIONING_ENABLED, forbidden = SPLITS_FORBIDDEN;
    AUTO_VALUE(bytes) acl = {.max = META_ACL_BYTES_MAX};
    struct owner owner = owner_of_request(context);
    struct bucket_draft draft;
    bucket_draft_init(&draft, context->gateway, s3_request_bucket(context->request),
                      slice_of_text(owner.id));
    TRY(authorize_creation(io, context, options));
    TRY(read_headers(io, context, &draft, &acl));
    TRY(check_region(context, options->location, &draft.bucket.region));

    struct slice *configs = draft.bucket.configs;
    uint8_t lock[LOCK_DEFAULT_BYTES];
    lock_default_encode(&(struct lock_default){.mode = LOCK_NONE}, lock);
    configs[BUCKET_CONFIG_TAGS] = options->tags;
    if (object_lock_enables(context))
        configs[BUCKET_CONFIG_OBJECT_LOCK] = slice_of(lock, sizeof lock);
    if (object_lock_enables(context) || options->is_versioned)
        configs[BUCKET_CONFIG_VERSIONING] = slice_of(&enabled, 1);
    if (options->is_renameable)
        configs[BUCKET_CONFIG_SPLITS] = slice_of(&forbidden, 1);
    return create(io, context, &draft.bucket);
}

/* --- configuring --- */

enum s3_error bucket_request_configure(struct io *io, struct context *context,
                                       enum bucket_config_kind kind, struct slice value)
{
    const struct setting_conflict *conflict = NULL;
    enum err err = bucket_configure(io, context->gateway->options.meta, &context->bucket, kind,
                                    value, &conflict);
    if (conflict == NULL)
        return context_written(context, &(struct write_conditions){0}, err, "bucket config put");
    if (conflict->message == NULL)
        return S3_FAIL(conflict->error, "%s", conflict->cause);
    return S3_FAIL_SAY(&context->failure, conflict->error, "%s", conflict->message);
}

enum s3_error bucket_request_set_versioning(struct io *io, struct context *context, bool is_enabled)
{
    uint8_t state = is_enabled ? VERSIONING_ENABLED : VERSIONING_SUSPENDED;
    return bucket_request_configure(io, context, BUCKET_CONFIG_VERSIONING, slice_of(&state, 1));
}

/* --- deleting --- */

static enum s3_error refuse_full(struct io *io, struct context *context)
{
    AUTO_VALUE(bytes) versioning = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    if (meta_bucket_config_find(io, context->gateway->options.meta, context->bucket.id,
                                BUCKET_CONFIG_VERSIONING, &versioning) != OK)
        return S3_FAIL(S3_BUCKET_NOT_EMPTY, "bucket has objects");
    return S3_FAIL_SAY(&context->failure, S3_BUCKET_NOT_EMPTY,
                       "The bucket you tried to delete is not empty. You must delete all versions "
                       "in the bucket.");
}

static enum s3_error deletion_error(struct io *io, struct context *context, enum err err,
                                    const char *cause)
{
    if (cause != NULL)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_BUCKET_STATE,
                           "cannot delete the bucket: %s", cause);
    if (err == ERR_NOT_FOUND || err == ERR_NOT_EMPTY)
        s3_failure_add(&context->failure, "BucketName", slice_of_text(context->bucket.name));
    if (err == ERR_NOT_FOUND)
        return S3_FAIL(S3_NO_SUCH_BUCKET, "bucket was deleted concurrently");
    return err == ERR_NOT_EMPTY ? refuse_full(io, context) : s3_error_from(err, "bucket delete");
}

enum s3_error bucket_request_check_deletion(struct io *io, struct context *context)
{
    AUTO_STRING cause = NULL;
    enum err err =
        bucket_check_deletion(io, context->gateway->options.meta, &context->bucket, &cause);
    return deletion_error(io, context, err, cause);
}

enum s3_error bucket_request_delete(struct io *io, struct context *context)
{
    AUTO_STRING cause = NULL;
    assert(context->bucket.id != 0);
    enum err err = bucket_delete(io, context->gateway->options.meta, &context->bucket, &cause);
    return deletion_error(io, context, err, cause);
}
