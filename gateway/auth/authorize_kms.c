/* See authorize_kms.h. */
#include "authorize_kms.h"

#include "authorize.h"
#include "base/mem.h"
#include "bucket_region.h"
#include "caller.h"
#include "decision.h"
#include "gateway/permissions.h"
#include "kms/envelope.h"

/* The condition keys that S3 sends to KMS, and those of the request itself. */
struct kms_values {
    struct policy_values *request;
    const char *via_service, *object_arn;
};

static bool kms_value(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    const struct kms_values *values = context;
    const char *account = caller_account(values->request->context)->number;
    const char *value = slice_equal_text(name, "kms:viaservice")      ? values->via_service
                        : slice_equal_text(name, "kms:calleraccount") ? account
                        : slice_equal_text(name, "kms:encryptioncontext:aws:s3:arn")
                            ? values->object_arn
                            : NULL;
    if (value == NULL)
        return policy_value(values->request, name, index, out_value);
    *out_value = slice_of_text(value);
    return index == 0;
}

static bool kms_alias(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    const struct kms_values *values = context;
    return policy_alias(values->request, name, index, out_value);
}

/* The kind of policy that denies it, or NULL. A bucket policy can name only S3 actions. */
static const char *find_denial(const struct context *context,
                               const struct s3_policy_question *question)
{
    if (context->session_policy != NULL &&
        s3_policy_judge(context->session_policy, question) == S3_VERDICT_DENY)
        return "a session";
    if (context->permissions != NULL &&
        permissions_judge(context->permissions, question) == S3_VERDICT_DENY)
        return "an identity-based";
    return NULL;
}

enum s3_error authorize_kms_choice(struct io *io, struct context *context, struct slice key_id)
{
    struct slice name;
    bool is_listed = false;
    if (kms_name_of_key_id(key_id, &name) != OK || slice_equal_text(name, KMS_DEFAULT_KEY))
        return S3_OK;
    TRY(authorize_listed(io, context, &context->bucket, "kms_keys", name, &is_listed));
    return is_listed ? S3_OK
                     : S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                                   "The account may not use the key %.*s; the operator can allow "
                                   "it with `shale admin account set --kms-keys`.",
                                   SLICE_PRINT(name));
}

enum s3_error authorize_kms(struct io *io, struct context *context, const char *action,
                            struct slice key_id, const struct bucket *bucket, struct slice key)
{
    struct slice name;
    if (kms_name_of_key_id(key_id, &name) != OK)
        return S3_OK;
    const char *region = context->gateway->options.s3.region;
    struct request_details details = {.key = key};
    AUTO_VALUE(policy_values)
    request = decision_values(io, context, bucket, S3_KEYS_GLOBAL, &details);
    AUTO_STRING via_service =
        mem_format("s3.%s.amazonaws.com", region != NULL ? region : bucket_region(bucket));
    AUTO_STRING object_arn = mem_format("arn:aws:s3:::%s/%.*s", bucket->name, SLICE_PRINT(key));
    struct kms_values values = {&request, via_service, object_arn};
    struct s3_policy_question question = decision_question(&request, action);
    question.kms_key = name;
    question.kms_key_is_default = slice_equal_text(name, KMS_DEFAULT_KEY);
    question.value = kms_value;
    question.alias = kms_alias;
    question.context = &values;
    const char *denied_by = find_denial(context, &question);
    TRY(request.error);
    if (denied_by == NULL)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                       "User: %s is not authorized to perform: %s on resource: "
                       "\"arn:aws:kms:%.*s\" with an explicit deny in %s policy",
                       context->user[0] != '\0' ? context->user : context->access_key, action,
                       SLICE_PRINT(name), denied_by);
}
