/* See authorize.h. */
#include "authorize.h"

#include "access_records.h"
#include "base/mem.h"
#include "caller.h"
#include "context_class.h"
#include "decision.h"
#include "grants.h"
#include "lock_headers.h"
#include "rate_check.h"
#include "s3/json_fields.h"
#include "s3/policy_admin.h"
#include "s3/policy_operation.h"
#include "s3/statement.h"
#include "version_id.h"

static const struct s3_operation_policy *row_of(const struct context *context)
{
    return s3_operation_policy(s3_request_operation(context->request));
}

static enum s3_error require(const struct s3_policy_question *question, bool deny_only)
{
    struct decision decision;
    TRY(decision_make(question, &decision));
    bool passes = deny_only ? decision.denied_by == NULL : decision.allowed;
    return passes ? S3_OK : decision_refuse(question, &decision);
}

static enum s3_error require_action(struct policy_values *values, const char *action,
                                    bool deny_only)
{
    struct s3_policy_question question = decision_question(values, action);
    return require(&question, deny_only);
}

/* A snapshot has objects that have been deleted since, so the present permissions are not
 * enough. */
static enum s3_error authorize_snapshot(struct io *io, struct context *context,
                                        const struct bucket *bucket)
{
    if (bucket->snapshot == 0 || decision_is_foregone(context, bucket))
        return S3_OK;
    struct request_details details = {0};
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, bucket, S3_KEYS_GLOBAL, &details);
    return require_action(&values, S3_READ_SNAPSHOT, false);
}

static bool is_triggered(struct policy_values *values, enum s3_requirement_trigger trigger)
{
    const struct context *context = values->context;
    switch (trigger) {
    case S3_WHEN_ALWAYS:
        break;
    case S3_WHEN_ACL:
        return grants_take_effect(context);
    case S3_WHEN_TAGS:
        /* A copy needs the permission even where its tagging directive ignores the header. */
        return policy_values_request_tags(values).bytes > 0 ||
               (s3_request_operation(context->request) == S3_OP_COPY_OBJECT &&
                s3_request_header(context->request, "x-amz-tagging").bytes > 0);
    case S3_WHEN_RETENTION:
        return object_lock_has_retention_header(context);
    case S3_WHEN_LEGAL_HOLD:
        return object_lock_has_hold_header(context);
    case S3_WHEN_BYPASS:
        return object_lock_bypasses(context);
    case S3_WHEN_OBJECT_LOCK:
        return object_lock_enables(context);
    case S3_WHEN_OWNERSHIP:
        return s3_request_header(context->request, "x-amz-object-ownership").bytes > 0;
    }
    return true;
}

/* The canned ACLs that leave an upload with the ACL that it has. Returns their number. */
enum { UPLOAD_ACLS_MAX = 6 };
static unsigned canned_acls_of_upload(struct policy_values *values,
                                      const char *out_names[UPLOAD_ACLS_MAX])
{
    static const char *const names[UPLOAD_ACLS_MAX] = {
        "private",     "bucket-owner-full-control", "bucket-owner-read",
        "public-read", "public-read-write",         "authenticated-read",
    };
    const struct upload *upload = policy_values_upload(values);
    struct slice stored = upload != NULL ? upload->protection.acl : slice_of(NULL, 0);
    struct slice owner = slice_of_text(values->bucket->owner);
    unsigned count = 0;
    for (unsigned i = 0; i < UPLOAD_ACLS_MAX; i++) {
        AUTO_VALUE(bytes) encoded = {.max = META_ACL_BYTES_MAX};
        struct acl acl;
        if (!acl_of_canned(slice_of_text(names[i]), false, owner, &acl))
            continue;
        acl_encode(&encoded, &acl, owner);
        if (slice_equal(bytes_slice(&encoded), stored))
            out_names[count++] = names[i];
    }
    return count;
}

/* The values of x-amz-storage-class that give an upload its class; NULL is no header. */
static enum s3_error classes_of_upload(struct policy_values *values, const char *out_names[2],
                                       unsigned *out_count)
{
    const struct upload *upload = policy_values_upload(values);
    uint8_t by_default = values->bucket->default_class;
    uint8_t storage_class = upload != NULL ? upload->storage_class : by_default;
    TRY(context_class_load(values->io, values->context, storage_class));
    out_names[0] = context_class_name(values->context, storage_class);
    out_names[1] = NULL;
    *out_count = storage_class == by_default ? 2 : 1;
    return S3_OK;
}

/* Clients send x-amz-acl and x-amz-storage-class only when they create an upload. Its parts are
 * allowed if some request that creates this very upload would be. */
static enum s3_error authorize_upload(struct policy_values *values, const char *action)
{
    struct s3_policy_question question = decision_question(values, action);
    if (values->details->renamed == NULL)
        question.value_in_minio = policy_value_without_upload;
    struct decision first;
    TRY(decision_make(&question, &first));
    if (first.allowed)
        return S3_OK;
    if ((values->keys_used & (S3_KEYS_ACL | S3_KEYS_STORAGE)) == 0)
        return decision_refuse(&question, &first);
    const char *acls[1 + UPLOAD_ACLS_MAX] = {NULL};
    const char *classes[2];
    unsigned acl_count = 1 + canned_acls_of_upload(values, acls + 1);
    unsigned class_count = 0;
    TRY(classes_of_upload(values, classes, &class_count));
    for (unsigned i = 0; i < acl_count * class_count; i++) {
        struct decision decision;
        values->assumed_acl = acls[i / class_count];
        values->assumed_storage_class = classes[i % class_count];
        TRY(decision_make(&question, &decision));
        if (decision.allowed)
            return S3_OK;
    }
    return decision_refuse(&question, &first);
}

static enum s3_error apply_row(struct policy_values *values, const struct s3_operation_policy *row)
{
    if (policy_values_are_inherited(values))
        return authorize_upload(values, row->action);
    struct s3_policy_question question = decision_question(values, row->action);
    question.synonym = row->synonym;
    TRY(require(&question, false));
    for (unsigned i = 0; i < S3_EXTRA_ACTIONS_MAX && row->extra[i].action != NULL; i++)
        if (is_triggered(values, row->extra[i].trigger))
            TRY(require_action(values, row->extra[i].action, row->extra[i].deny_only));
    return S3_OK;
}

static enum s3_error decide_operation(struct io *io, struct context *context,
                                      const struct request_details *details)
{
    const struct s3_operation_policy *row = row_of(context);
    struct bucket bucket = context->bucket;
    assert(row->action != NULL);
    if (decision_is_foregone(context, &bucket))
        return S3_OK;
    if (bucket.id == 0) { /* CreateBucket */
        struct slice name = s3_request_bucket(context->request);
        assert(name.bytes < sizeof bucket.name);
        memcpy(bucket.name, name.data, name.bytes);
    }
    AUTO_VALUE(policy_values) values = decision_values(io, context, &bucket, row->keys, details);
    struct listing_probe probe = {0};
    if (s3_request_operation(context->request) == S3_OP_LISTEN_BUCKET) {
        probe.prefix = s3_request_query(context->request, "prefix"); /* it ignores the others */
        values.probe = &probe;
    }
    TRY(apply_row(&values, row));
    if (values.has_object_tags)
        context->authorized_by_tags = true;
    return S3_OK;
}

enum s3_error authorize_operation(struct io *io, struct context *context,
                                  const struct request_details *details)
{
    bool is_reloaded = false;
    TRY(decide_operation(io, context, details));
    TRY(rate_check(io, context, &is_reloaded));
    if (!is_reloaded)
        return S3_OK;
    TRY(authorize_snapshot(io, context, &context->bucket));
    return decide_operation(io, context, details);
}

enum s3_error authorize_bucket_lookup(struct context *context, enum s3_error lookup)
{
    if (lookup != S3_NO_SUCH_BUCKET || caller_is_known(context))
        return lookup;
    s3_failure_deinit(&context->failure); /* its details tell that the bucket is missing */
    return decision_refuse_anonymous(context, "lookup");
}

/* Refuses a request that no body could make allowed. Whatever its handler responded, even about a
 * malformed body, would reveal that the bucket exists. */
static enum s3_error authorize_any_body(struct io *io, struct context *context,
                                        const struct request_details *details)
{
    const struct s3_operation_policy *row = row_of(context);
    const char *actions[] = {row->action, s3_action_of_version(row->action)};
    struct request_details any = {0};
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, &context->bucket, row->keys, &any);
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
        struct decision decision;
        struct s3_policy_question question = decision_question(&values, actions[i]);
        question.any_request = true;
        question.any_key = details->key.bytes > 0 ||
                           s3_request_operation(context->request) == S3_OP_DELETE_OBJECTS;
        TRY(decision_make(&question, &decision));
        if (question.any_key && !decision.allowed && decision.denied_by == NULL) {
            question.key = details->key; /* that decision has left out the ACLs */
            TRY(grants_judge(&question, details->version, &decision.allowed));
        }
        if (decision.allowed)
            return S3_OK;
    }
    return decision_refuse_anonymous(context, row->action);
}

static enum s3_error read_version(struct context *context, struct version_ref *out_version)
{
    *out_version = (struct version_ref){.choice = VERSION_LATEST};
    /* The other operations refuse a versionId. */
    return (row_of(context)->keys & S3_KEYS_VERSION) != 0 ? version_id_asked(context, out_version)
                                                          : S3_OK;
}

static enum s3_error authorize_stranger(struct io *io, struct context *context)
{
    struct version_ref version;
    struct request_details details = {.key = s3_request_key(context->request), .version = &version};
    TRY(read_version(context, &version));
    return authorize_any_body(io, context, &details);
}

static enum s3_error authorize_anonymous(struct io *io, struct context *context)
{
    struct version_ref version;
    struct request_details details = {.key = s3_request_key(context->request), .version = &version};
    TRY(read_version(context, &version)); /* first, so that its error is the same for any bucket */
    TRY(authorize_bucket_lookup(context, context_bucket(io, context)));
    TRY(authorize_snapshot(io, context, &context->bucket));
    if (row_of(context)->reads_body)
        return authorize_any_body(io, context, &details);
    TRY(authorize_operation(io, context, &details));
    /* S3 API Reference, PutBucketPolicy: 405 for a permitted caller outside the owner's account. */
    if (action_manages_bucket_policy(row_of(context)->action))
        return S3_FAIL_SAY(&context->failure, S3_METHOD_NOT_ALLOWED,
                           "cannot access the bucket policy anonymously; sign the request");
    return S3_OK;
}

enum s3_error authorize_request(struct io *io, struct context *context)
{
    enum s3_operation operation = s3_request_operation(context->request);
    const struct s3_operation_policy *row = row_of(context);
    /* These are authenticated by their handlers, if at all. */
    if (s3_request_method(context->request) == S3_OPTIONS || operation == S3_OP_POST_OBJECT ||
        operation == S3_OP_SECURITY_TOKEN)
        return S3_OK;
    if (row->action == NULL || operation == S3_OP_LIST_BUCKETS ||
        operation == S3_OP_CREATE_BUCKET || operation == S3_OP_GET_REPLICATION_PEER)
        return caller_is_known(context) ? rate_check_user(io, context)
                                        : S3_FAIL(S3_ACCESS_DENIED, "anonymous request");
    if (operation == S3_OP_LISTEN_SERVICE)
        return caller_is_known(context)
                   ? authorize_operation(io, context, &(struct request_details){0})
                   : S3_FAIL(S3_ACCESS_DENIED, "anonymous request");
    if (!caller_is_known(context))
        return authorize_anonymous(io, context);
    TRY(context_bucket(io, context));
    TRY(authorize_snapshot(io, context, &context->bucket));
    if (row->reads_body)
        return decision_is_foreign(context, &context->bucket) ? authorize_stranger(io, context)
                                                              : S3_OK;
    if (decision_is_foregone(context, &context->bucket)) {
        bool is_reloaded = false;
        TRY(rate_check(io, context, &is_reloaded));
        return is_reloaded ? authorize_request(io, context) : S3_OK;
    }
    struct version_ref version;
    TRY(read_version(context, &version));
    struct request_details details = {.key = s3_request_key(context->request), .version = &version};
    return authorize_operation(io, context, &details);
}

enum s3_error authorize_found(struct io *io, struct context *context,
                              const struct version_ref *version, const struct object *object)
{
    if (!context->authorized_by_tags || row_of(context)->reads_body)
        return S3_OK;
    struct request_details details = {
        .key = s3_request_key(context->request), .version = version, .object = object};
    return authorize_operation(io, context, &details);
}

enum s3_error authorize_source(struct io *io, struct context *context, const struct bucket *bucket,
                               const struct request_details *source)
{
    const struct s3_operation_policy *read = s3_operation_policy(S3_OP_GET_OBJECT);
    assert(row_of(context)->reads_source);
    TRY(authorize_snapshot(io, context, bucket));
    if (decision_is_foregone(context, bucket))
        return S3_OK;
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, bucket, read->keys | S3_KEYS_COPY_SOURCE, source);
    TRY(require_action(&values, read->action, false));
    if (values.has_object_tags)
        context->authorized_by_tags = true;
    return S3_OK;
}

enum s3_error authorize_inherited_tags(struct io *io, struct context *context,
                                       const struct bucket *bucket,
                                       const struct request_details *source)
{
    const struct s3_operation_policy *read = s3_operation_policy(S3_OP_GET_OBJECT_TAGGING);
    const struct s3_operation_policy *row = row_of(context);
    struct request_details target = {
        .key = s3_request_key(context->request), .has_tags = true, .tags = source->object->tags};
    if (target.tags.bytes == 0)
        return S3_OK;
    AUTO_VALUE(policy_values) from = decision_values(io, context, bucket, read->keys, source);
    AUTO_VALUE(policy_values)
    to = decision_values(io, context, &context->bucket, row->keys, &target);
    TRY(require_action(&from, read->action, true));
    TRY(require_action(&to, row->action, true));
    return require_action(&to, "s3:PutObjectTagging", true);
}

static enum s3_error decide_rename(struct io *io, struct context *context, struct slice source_key,
                                   const struct object *source, struct slice key)
{
    const struct s3_operation_policy *read = s3_operation_policy(S3_OP_GET_OBJECT);
    const struct s3_operation_policy *row = row_of(context);
    assert(row->deletes_source);
    if (decision_is_foregone(context, &context->bucket))
        return S3_OK;
    struct request_details old_name = {.key = source_key, .object = source};
    struct request_details new_name = {.key = key, .renamed = source};
    AUTO_VALUE(policy_values)
    from = decision_values(io, context, &context->bucket, read->keys, &old_name);
    AUTO_VALUE(policy_values)
    to = decision_values(io, context, &context->bucket, row->keys, &new_name);
    TRY(require_action(&from, read->action, false));
    TRY(require_action(&from, s3_operation_policy(S3_OP_DELETE_OBJECT)->action, false));
    if (source == NULL)
        return S3_OK;
    TRY(apply_row(&to, row));
    if (source->tags.bytes == 0)
        return S3_OK;
    TRY(require_action(&from, s3_operation_policy(S3_OP_GET_OBJECT_TAGGING)->action, true));
    return require_action(&to, "s3:PutObjectTagging", true);
}

enum s3_error authorize_rename(struct io *io, struct context *context, struct slice source_key,
                               const struct object *source, struct slice key)
{
    bool is_reloaded = false;
    TRY(decide_rename(io, context, source_key, source, key));
    TRY(rate_check(io, context, &is_reloaded));
    return is_reloaded ? decide_rename(io, context, source_key, source, key) : S3_OK;
}

enum s3_error authorize_header(struct io *io, struct context *context, const char *action,
                               const struct object *object, bool *out_shown)
{
    struct version_ref version;
    struct decision decision = {0};
    if (!decision_is_foregone(context, &context->bucket)) {
        TRY(version_id_asked(context, &version));
        struct request_details details = {
            .key = s3_request_key(context->request), .version = &version, .object = object};
        AUTO_VALUE(policy_values)
        values = decision_values(io, context, &context->bucket, row_of(context)->keys, &details);
        struct s3_policy_question question = decision_question(&values, action);
        TRY(decision_make(&question, &decision));
    }
    *out_shown = decision.denied_by == NULL;
    return S3_OK;
}

enum s3_error authorize_listener(struct io *io, struct context *context,
                                 const struct bucket *bucket, struct slice key, bool *out_shown)
{
    const struct s3_operation_policy *row = s3_operation_policy(S3_OP_LISTEN_BUCKET);
    *out_shown = decision_is_foregone(context, bucket);
    if (*out_shown)
        return S3_OK;
    struct request_details details = {0};
    struct listing_probe probe = {.prefix = s3_request_query(context->request, "prefix")};
    struct decision decision;
    AUTO_VALUE(policy_values) values = decision_values(io, context, bucket, row->keys, &details);
    values.probe = &probe;
    struct s3_policy_question listen = decision_question(&values, row->action);
    struct s3_policy_question list = decision_question(&values, row->extra[0].action);
    TRY(decision_make(&list, &decision));
    bool is_shown = decision.allowed;
    /* A Deny of a longer prefix than the listener's hides the keys below it. */
    const struct slice prefixes[] = {probe.prefix, key};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0] && is_shown; i++) {
        probe.prefix = prefixes[i];
        TRY(decision_make(&listen, &decision));
        is_shown = decision.denied_by == NULL;
    }
    TRY(decision_make(&list, &decision));
    *out_shown = is_shown && decision.denied_by == NULL;
    return S3_OK;
}

enum s3_error authorize_growth(struct io *io, struct context *context)
{
    if (context->bucket.id == 0 || context->bucket.has_quota || context->is_site ||
        account_owns(&DEFAULT_ACCOUNT, &context->bucket))
        return S3_OK;
    struct account_id team = account_of_owner(context->bucket.owner);
    const struct account_record *account = NULL;
    TRY(account_record_find(io, context, &team, &account));
    if (number_of(account->settings, "quota") == 0)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_QUOTA_EXCEEDED,
                       "The bucket has no share of its account's quota, because its creation was "
                       "interrupted; create it again, or run `shale admin quota set`.");
}

enum s3_error authorize_listed(struct io *io, struct context *context, const struct bucket *bucket,
                               const char *list, struct slice name, bool *out_allowed)
{
    struct account_id team = account_owns(&DEFAULT_ACCOUNT, bucket)
                                 ? *caller_account(context)
                                 : account_of_owner(bucket->owner);
    const struct account_record *account = NULL;
    *out_allowed = !account_is_team(&team);
    if (*out_allowed)
        return S3_OK;
    AUTO_STRING text = slice_to_text(name);
    TRY(account_record_find(io, context, &team, &account));
    *out_allowed = statement_contains(json_object_get(account->settings, list), text);
    return S3_OK;
}

enum s3_error authorize_administrator(struct io *io, struct context *context, bool *out_has_all)
{
    struct bucket none = {0};
    struct request_details details = {0};
    struct decision decision = {.allowed = true};
    AUTO_VALUE(policy_values) values = decision_values(io, context, &none, 0, &details);
    for (unsigned i = 0; i < ADMINISTRATOR_ACTION_COUNT && decision.allowed; i++) {
        struct s3_policy_question question =
            decision_question(&values, s3_admin_action_name((enum admin_action)i));
        TRY(decision_make(&question, &decision));
    }
    *out_has_all = decision.allowed;
    return S3_OK;
}
