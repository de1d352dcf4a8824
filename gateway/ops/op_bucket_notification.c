/* GetBucketNotificationConfiguration and PutBucketNotificationConfiguration. */
#include "authorize.h"
#include "bucket_request.h"
#include "context_events.h"
#include "gateway/event_sender.h"
#include "notification_rules.h"
#include "operations.h"
#include "xml_body.h"

enum s3_error op_get_bucket_notification(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct event_rules rules;
    TRY(s3_error_from(context_event_rules(io, context, &value, &rules), "notification rules"));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    notification_write(&document, &rules);
    return context_respond_xml(io, context, 200, &document);
}

static enum s3_error parse_skip(struct context *context, bool *out_skips)
{
    static const char name[] = "x-amz-skip-destination-validation";
    struct slice value = s3_request_header(context->request, name);
    *out_skips = slice_equal_nocase(value, SLICE_LITERAL("true"));
    if (value.data == NULL || *out_skips || slice_equal_nocase(value, SLICE_LITERAL("false")))
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_INVALID_ARGUMENT, "%s must be true or false.", name);
}

static enum s3_error send_test(struct io *io, struct context *context,
                               const struct notification_test *test)
{
    const struct gateway_options *options = &context->gateway->options;
    AUTO_VALUE(bytes) cause = {.max = EVENT_ERROR_BYTES_MAX};
    enum err err = ERR_UNSUPPORTED;
    if (options->event_transport != NULL)
        err = event_send_test(
            io, options->meta, options->event_transport, slice_of_text(test->target->name),
            slice_of_text(context->bucket.name), context->exchange->request_id, &cause);
    if (err == OK || meta_err_passes(err))
        return s3_error_from(err, "event target lookup");
    /* The cause can name internal hosts, which only administrators may know. */
    return notification_bad_destination(
        &context->failure, test->arn,
        context->is_root && cause.bytes > 0
            ? bytes_slice(&cause)
            : SLICE_LITERAL("the target did not accept the test event; an administrator can see "
                            "why with `shale admin targets test`"));
}

static enum s3_error encode_rules(struct context *context, const struct event_rules *rules,
                                  struct bytes *out)
{
    if (rules->count == 0 || event_rules_encode(out, rules) == OK)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_MAX_MESSAGE_LENGTH_EXCEEDED,
                       "The notification configuration is too large; use fewer or shorter rules.");
}

/* To a team, the targets of others do not exist. */
static enum s3_error keep_usable(struct io *io, struct context *context,
                                 struct event_target_list *targets)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < targets->count; i++) {
        bool is_usable = false;
        TRY(authorize_listed(io, context, &context->bucket, "targets",
                             slice_of_text(targets->targets[i].name), &is_usable));
        if (is_usable)
            targets->targets[kept++] = targets->targets[i];
    }
    targets->count = kept;
    return S3_OK;
}

enum s3_error op_put_bucket_notification(struct io *io, struct context *context)
{
    struct meta_client *meta = context->gateway->options.meta;
    TRY(context_bucket(io, context));
    bool skips_tests = false;
    TRY(parse_skip(context, &skips_tests));
    AUTO(body_parser) parser = NULL;
    const struct body *body;
    TRY(xml_body_read(io, context, BODY_NOTIFICATION, &parser, &body));

    AUTO(event_target_list) targets = NULL;
    AUTO(notification_plan) plan = NULL;
    uint64_t nonce = 0;
    io_random(io, &nonce, sizeof nonce);
    TRY(s3_error_from(meta_event_target_list(io, meta, &targets), "event targets"));
    TRY(keep_usable(io, context, targets));
    TRY(notification_plan_new(&body->notification, targets, nonce, &context->failure, &plan));
    plan->rules.bucket = slice_of_text(context->bucket.name);
    plan->rules.owner = slice_of_text(context->bucket.owner);
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(encode_rules(context, &plan->rules, &value));
    for (uint32_t i = 0; i < plan->test_count && !skips_tests; i++)
        TRY(send_test(io, context, &plan->tests[i]));

    /* If a target was removed meanwhile, the client gets 503, and its retry names the target. */
    TRY(bucket_request_configure(io, context, BUCKET_CONFIG_NOTIFICATION, bytes_slice(&value)));
    return context_respond_empty(io, context, 200);
}
