/* Which of many buckets are public, versioned or a team's, for the list of buckets. The caller
 * learns each fact only with the permission of the operation that tells it. */
#include "console_request.h"
#include "runtime/deadline.h"
#include "s3/policy_admin.h"

#define METADATA_TIMEOUT_NS (20 * IO_NS_PER_S)

enum { BUCKETS_MAX = 200 };

/* A bucket or a setting that is absent is no failure. */
static enum s3_error check_read(enum err err)
{
    return err == OK || err == ERR_NOT_FOUND
               ? S3_OK
               : S3_FAIL(S3_INTERNAL_ERROR, "cannot mark a bucket: %s", err_text(err));
}

static enum s3_error may(struct io *io, const struct console_request *request, const char *action,
                         struct slice bucket, bool *out_may)
{
    AUTO_VALUE(access_decision) decision = {0};
    struct access_question question = {.action = action, .bucket = bucket};
    TRY(principal_decide(io, request->principal, &question, &decision));
    *out_may = decision.allowed;
    return S3_OK;
}

static enum s3_error find_versioned(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                    bool *out_is)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = meta_bucket_config_find(io, meta, bucket_id, BUCKET_CONFIG_VERSIONING, &value);
    *out_is = err == OK && value.bytes == 1 && value.data[0] == VERSIONING_ENABLED;
    return check_read(err);
}

/* A team recognizes only its own buckets. The operator could read the account in the bill. */
static enum s3_error find_team(struct io *io, const struct console_request *request,
                               const struct bucket *bucket, struct account_id *out_team)
{
    const struct account_id *own = principal_account(request->principal);
    struct account_id team = account_of_owner(bucket->owner);
    bool sees = account_owns(own, bucket);
    if (!sees && !account_is_team(own))
        TRY(may(io, request, s3_admin_action_name(ADMIN_DATA_USAGE_INFO), slice_of(NULL, 0),
                &sees));
    *out_team = sees ? team : DEFAULT_ACCOUNT;
    return S3_OK;
}

/* Appends an object. A bucket that has been deleted has no marks. */
static enum s3_error add_marks(struct io *io, const struct console_request *request,
                               struct slice name, json_t *list)
{
    static const char *const causes[] = {[PUBLIC_BY_POLICY] = "policy", [PUBLIC_BY_ACL] = "acl"};
    struct meta_client *meta = node_meta_client(request->node);
    enum public_cause cause = NOT_PUBLIC;
    bool sees_status = false;
    bool sees_versioning = false;
    bool is_versioned = false;
    struct account_id team = DEFAULT_ACCOUNT;
    struct bucket bucket;
    TRY(may(io, request, "s3:GetBucketPolicyStatus", name, &sees_status));
    TRY(may(io, request, "s3:GetBucketVersioning", name, &sees_versioning));
    enum err err = meta_bucket_find(io, meta, name, &bucket);
    TRY(check_read(err));
    if (err == OK && sees_status)
        TRY(principal_find_public_cause(io, request->principal, &bucket, &cause));
    if (err == OK && sees_versioning)
        TRY(find_versioned(io, meta, bucket.id, &is_versioned));
    if (err == OK)
        TRY(find_team(io, request, &bucket, &team));
    (void)json_array_append_new(list,
                                json_pack("{s:s*, s:o*, s:s*}", "public_by", causes[cause],
                                          "versioned", is_versioned ? json_true() : NULL, "account",
                                          account_is_team(&team) ? team.name : NULL));
    return check_read(io_yield(io)); /* this reactor also runs Raft */
}

static enum s3_error add_all(struct io *io, const struct console_request *request,
                             const json_t *names, json_t *list)
{
    if (!json_is_array(names) || json_array_size(names) > BUCKETS_MAX)
        return S3_FAIL(S3_INVALID_ARGUMENT, "list of buckets");
    SCOPED_TIMEOUT(io, METADATA_TIMEOUT_NS);
    for (size_t i = 0; i < json_array_size(names); i++) {
        struct slice name = slice_of_text(json_string_value(json_array_get(names, i)));
        if (name.bytes == 0)
            return S3_FAIL(S3_INVALID_BUCKET_NAME, "no name");
        TRY(add_marks(io, request, name, list));
    }
    return S3_OK;
}

void console_mark_buckets(struct io *io, struct console_request *request)
{
    json_t *names = NULL;
    json_auto_t *list = json_array();
    if (!console_unpack(io, request, request->body, "{s:o}", "buckets", &names))
        return;
    enum s3_error error = add_all(io, request, names, list);
    if (error == S3_OK)
        admin_respond_json(io, request->exchange, 200, json_pack("{s:O}", "marks", list));
    else if (s3_error_status(error) >= 500)
        (void)console_refuse_unavailable(io, request);
    else
        (void)console_refuse(io, request, 400,
                             "cannot read the request: buckets must be at most %d bucket names",
                             BUCKETS_MAX);
}
