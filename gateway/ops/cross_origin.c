/* See cross_origin.h. */
#include "cross_origin.h"

#include "gateway/cross_origin_refusal.h"
#include "runtime/deadline.h"
#include "s3/address.h"
#include "s3/name.h"

#define REFUSAL_LOOKUP_NS_MAX (2 * IO_NS_PER_S)

static struct slice header_of(const struct context *context, const char *name)
{
    const struct s3_header *header = s3_head_find(&context->exchange->head, name);
    return header == NULL ? slice_of(NULL, 0) : header->value;
}

struct slice cross_origin_of(const struct context *context)
{
    return header_of(context, "origin");
}

struct cors_question cross_origin_question(const struct context *context)
{
    return (struct cors_question){
        .origin = cross_origin_of(context),
        .method = header_of(context, "access-control-request-method"),
        .headers = header_of(context, "access-control-request-headers"),
    };
}

/* --- rules --- */

static enum err find_bucket(struct io *io, struct context *context, struct slice name,
                            struct bucket *out_bucket)
{
    if (context->request != NULL && name.bytes > 0)
        return context_look_up_bucket(io, context, BUCKET_CONFIG_BIT(BUCKET_CONFIG_CORS),
                                      out_bucket);
    if (s3_bucket_is_alias(name)) /* --cors-origin must not replace the rules of its bucket */
        return FAIL(ERR_UNSUPPORTED, "cors: a malformed request names a snapshot");
    if (!s3_bucket_name_valid(name))
        return FAIL(ERR_NOT_FOUND, "cors: the request names no bucket");
    return meta_bucket_find(io, context->gateway->options.meta, name, out_bucket);
}

static enum err find_rules(struct io *io, struct context *context, struct slice name,
                           bool *out_exists, struct bytes *out_rules)
{
    const struct s3_config *config = &context->gateway->options.s3;
    struct bucket bucket;
    enum err err = find_bucket(io, context, name, &bucket);
    *out_exists = err == OK;
    if (err == OK)
        err = context_bucket_config(io, context, bucket.id, BUCKET_CONFIG_CORS, out_rules);
    if (err != ERR_NOT_FOUND || config->cors_origin_count == 0)
        return err;
    cors_encode_open(out_rules, config->cors_origins, config->cors_origin_count);
    assert(!out_rules->overflow);
    return OK;
}

enum err cross_origin_rules(struct io *io, struct context *context, bool *out_exists,
                            struct bytes *out_rules)
{
    return find_rules(io, context, s3_request_bucket(context->request), out_exists, out_rules);
}

/* Whether the rules grant it. The head may be unchecked, and the origin goes into the response. */
static bool ask(struct io *io, struct context *context, struct slice bucket,
                const struct cors_question *question)
{
    bool exists;
    if (question->origin.data == NULL || !s3_header_value_valid(question->origin))
        return false;
    context->cors_rules.max = META_BUCKET_CONFIG_BYTES_MAX;
    if (find_rules(io, context, bucket, &exists, &context->cors_rules) != OK)
        return false;
    context->has_cors = true;
    return cors_ask(bytes_slice(&context->cors_rules), question, &context->cors);
}

void cross_origin_prepare_for(struct io *io, struct context *context, struct slice bucket)
{
    struct cors_question question = {.origin = cross_origin_of(context),
                                     .method = context->exchange->head.method};
    (void)ask(io, context, bucket, &question); /* or nothing is granted */
}

void cross_origin_prepare(struct io *io, struct context *context)
{
    cross_origin_prepare_for(io, context, s3_request_bucket(context->request));
}

/* --- responses --- */

static void header_unless_empty(struct context *context, const char *name, struct slice value)
{
    if (value.bytes > 0)
        exchange_header(context->exchange, name, value);
}

/* Max-Age and the methods say nothing about an answer that is there, but S3 sends them. */
void cross_origin_headers(struct context *context)
{
    const struct cors_grant *grant = &context->cors;
    /* Otherwise a browser would reuse the response to a plain <img> for a script's request. */
    if (!context->has_cors && context->gateway->options.s3.cors_origin_count == 0)
        return;
    exchange_header_text(context->exchange, "Vary",
                         "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
    if (grant->origin.bytes == 0)
        return;
    exchange_header(context->exchange, "Access-Control-Allow-Origin", grant->origin);
    /* Fetch standard: credentials and "*" exclude each other. */
    if (!slice_equal_text(grant->origin, "*"))
        exchange_header_text(context->exchange, "Access-Control-Allow-Credentials", "true");
    header_unless_empty(context, "Access-Control-Allow-Methods", bytes_slice(&grant->methods));
    header_unless_empty(context, "Access-Control-Expose-Headers", bytes_slice(&grant->exposed));
    header_unless_empty(context, "Access-Control-Max-Age", grant->max_age);
}

/* The names asked for, all of which are allowed. */
static void allow_headers(struct context *context, struct slice headers)
{
    AUTO_VALUE(bytes) list = {.max = 2 * S3_HEADER_LINE_BYTES_MAX};
    struct slice name;
    while (cors_next_name(&headers, &name)) {
        if (list.bytes > 0)
            bytes_append_text(&list, ", ");
        bytes_append(&list, name);
    }
    for (size_t i = 0; i < list.bytes; i++)
        if (list.data[i] >= 'A' && list.data[i] <= 'Z')
            list.data[i] = (uint8_t)(list.data[i] - 'A' + 'a');
    if (list.bytes > 0 && !list.overflow)
        exchange_header(context->exchange, "Access-Control-Allow-Headers", bytes_slice(&list));
}

enum s3_error cross_origin_admit(struct io *io, struct context *context)
{
    context->has_cors = true;
    cross_origin_headers(context);
    allow_headers(context, cross_origin_question(context).headers);
    return context_respond_empty(io, context, 200);
}

/* --- requests that cannot be parsed --- */

static bool find_addressed(const struct context *context, struct bytes *out_bucket)
{
    out_bucket->max = S3_TARGET_BYTES_MAX;
    return cross_origin_of(context).data != NULL &&
           s3_address_bucket(&context->exchange->head, &context->gateway->options.s3, out_bucket);
}

enum s3_error cross_origin_refuse_unparsed(struct io *io, struct context *context,
                                           enum s3_error error)
{
    AUTO_VALUE(bytes) bucket = {0};
    if (!find_addressed(context, &bucket))
        return error;
    if (!slice_equal_text(context->exchange->head.method, "OPTIONS")) {
        cross_origin_prepare_for(io, context, bytes_slice(&bucket));
        return error;
    }
    struct cors_question question = cross_origin_question(context);
    return ask(io, context, bytes_slice(&bucket), &question) ? cross_origin_admit(io, context)
                                                             : error;
}

void gateway_add_cors_to_refusal(struct io *io, struct gateway *gateway, struct exchange *exchange)
{
    const struct gateway_options *options = &gateway->options;
    struct context context = {.gateway = gateway, .exchange = exchange};
    AUTO_VALUE(bytes) bucket = {0};
    if (!find_addressed(&context, &bucket) ||
        (options->ready != NULL && !options->ready(options->ready_context)))
        return;
    SCOPED_TIMEOUT(io, REFUSAL_LOOKUP_NS_MAX);
    cross_origin_prepare_for(io, &context, bytes_slice(&bucket));
    cross_origin_headers(&context);
    cors_grant_deinit(&context.cors);
    bytes_deinit(&context.cors_rules);
}
