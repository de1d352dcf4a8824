/* See bucket_lifecycle.h; PutBucketLifecycleConfiguration and its kin. */
#include "bucket_lifecycle.h"

#include "access_cache.h"
#include "bucket_config.h"
#include "bucket_request.h"
#include "meta/class_names.h"
#include "operations.h"
#include "s3/date.h"
#include "s3/uri.h"
#include "text_body.h"

#define MINIMUM_HEADER "x-amz-transition-default-minimum-object-size"

static void release_rules(void *rules)
{
    lifecycle_free(rules);
}

/* By their stored text. */
static const struct cache_kind RULES = {.release = release_rules};

/* The bucket's rules as they are now, good until the next wait or use of the cache. NULL: none that
 * can be read. */
static const struct lifecycle *find_rules(struct io *io, struct context *context)
{
    AUTO_VALUE(bytes) text = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    uint64_t bucket_id = context->bucket.id;
    if (!context->bucket.has_lifecycle ||
        meta_bucket_config_find(io, context->gateway->options.meta, bucket_id,
                                BUCKET_CONFIG_LIFECYCLE, &text) != OK)
        return NULL;
    struct cache *cache = access_cache_entries(io, context);
    struct lifecycle *rules = cache_find(cache, &RULES, bytes_slice(&text));
    if (rules != NULL || lifecycle_load(bytes_slice(&text), &rules) != S3_OK)
        return rules;
    cache_put(cache, &RULES, bytes_slice(&text), rules,
              sizeof *rules + rules->rule_count * sizeof *rules->rules + rules->texts.capacity);
    return rules;
}

void lifecycle_header(struct io *io, struct context *context, const struct lifecycle_object *object)
{
    AUTO_VALUE(bytes) id = {.max = 3 * LIFECYCLE_ID_BYTES_MAX + 1};
    const struct lifecycle_rule *rule = NULL;
    const struct lifecycle *lifecycle = find_rules(io, context);
    if (lifecycle == NULL)
        return;
    uint64_t ms = lifecycle_expires_ms(lifecycle, object, context->gateway->options.day_ms, &rule);
    if (ms == 0)
        return;
    char date[S3_DATE_HTTP_CHARS + 1];
    s3_date_format_http(ms, date);
    s3_uri_encode(&id, rule->id, false);
    exchange_header_format(context->exchange, "x-amz-expiration",
                           "expiry-date=\"%s\", rule-id=\"%.*s\"", date,
                           SLICE_PRINT(bytes_slice(&id)));
}

void lifecycle_abort_headers(struct io *io, struct context *context, uint64_t created_ms)
{
    const struct lifecycle_rule *rule = NULL;
    const struct lifecycle *lifecycle = find_rules(io, context);
    if (lifecycle == NULL)
        return;
    uint64_t ms = lifecycle_aborts_ms(lifecycle, s3_request_key(context->request), created_ms,
                                      context->gateway->options.day_ms, &rule);
    if (ms == 0)
        return;
    char date[S3_DATE_HTTP_CHARS + 1];
    s3_date_format_http(ms, date);
    exchange_header_text(context->exchange, "x-amz-abort-date", date);
    /* A rule's id can contain anything, so it is encoded as in x-amz-expiration. */
    AUTO_VALUE(bytes) id = {.max = 3 * LIFECYCLE_ID_BYTES_MAX + 1};
    s3_uri_encode(&id, rule->id, false);
    exchange_header(context->exchange, "x-amz-abort-rule-id", bytes_slice(&id));
}

static const char *minimum_name(bool varies)
{
    return varies ? "varies_by_storage_class" : "all_storage_classes_128K";
}

static enum s3_error check_targets(struct io *io, struct context *context,
                                   const struct lifecycle_transitions *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        struct slice name = list->items[i].storage_class;
        uint8_t id = 0;
        if (lifecycle_class_rank(name) != 0)
            continue;
        enum err err = meta_class_find(io, context->gateway->options.meta, name, &id);
        if (err == ERR_NOT_FOUND || (err == OK && id < STORAGE_CLASS_CUSTOM_MIN))
            return S3_FAIL_SAY(
                &context->failure, S3_MALFORMED_XML,
                "The StorageClass of a transition is \"%.*s\", but must be STANDARD_IA, "
                "INTELLIGENT_TIERING, ONEZONE_IA, GLACIER_IR, GLACIER, DEEP_ARCHIVE "
                "or a class that an administrator has added with `shale admin classes set`.",
                SLICE_PRINT(slice_first(name, 2 * STORAGE_CLASS_NAME_BYTES_MAX)));
        TRY(s3_error_from(err, "storage class lookup"));
    }
    return S3_OK;
}

/* Check the rules against the cluster, and set their minimum object size from the request. */
static enum s3_error prepare_rules(struct io *io, struct context *context,
                                   struct lifecycle *lifecycle)
{
    struct slice minimum = s3_request_header(context->request, MINIMUM_HEADER);
    bool varies = slice_equal_text(minimum, minimum_name(true));
    if (minimum.bytes > 0 && !varies && !slice_equal_text(minimum, minimum_name(false)))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "The " MINIMUM_HEADER " header must be %s or %s.", minimum_name(false),
                           minimum_name(true));
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        enum s3_error error = check_targets(io, context, &rule->transitions);
        if (error == S3_OK)
            error = check_targets(io, context, &rule->noncurrent_transitions);
        TRY(error == S3_MALFORMED_XML ? lifecycle_blame(rule, i, error, &context->failure) : error);
    }
    lifecycle->minimum_varies = varies;
    return S3_OK;
}

enum s3_error op_put_bucket_lifecycle(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(buf) body = NULL;
    AUTO(lifecycle) lifecycle = NULL;
    struct slice text;
    TRY(text_body_read(io, context, LIFECYCLE_BYTES_MAX, S3_MALFORMED_XML, &body, &text));
    TRY(lifecycle_parse_request(text, &context->failure, &lifecycle));
    TRY(prepare_rules(io, context, lifecycle));
    AUTO_VALUE(bytes) rules = {.max = LIFECYCLE_BYTES_MAX + lifecycle->minimum_varies};
    lifecycle_store(lifecycle, &rules);
    if (rules.overflow)
        return S3_FAIL_SAY(&context->failure, S3_MALFORMED_XML,
                           "The lifecycle rules take more than %d bytes as they are stored; "
                           "combine or remove some.",
                           LIFECYCLE_BYTES_MAX);
    TRY(bucket_request_configure(io, context, BUCKET_CONFIG_LIFECYCLE, bytes_slice(&rules)));
    exchange_header_text(context->exchange, MINIMUM_HEADER,
                         minimum_name(lifecycle->minimum_varies));
    return context_respond_empty(io, context, 200);
}

enum s3_error op_get_bucket_lifecycle(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(bytes) rules = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(bucket_config_get(io, context, BUCKET_CONFIG_LIFECYCLE, S3_NO_SUCH_LIFECYCLE_CONFIGURATION,
                          &rules));
    bool varies = false;
    AUTO_VALUE(bytes) document = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    bytes_append(&document, lifecycle_stored_document(bytes_slice(&rules), &varies));
    exchange_header_text(context->exchange, MINIMUM_HEADER, minimum_name(varies));
    return context_respond_xml(io, context, 200, &document);
}
