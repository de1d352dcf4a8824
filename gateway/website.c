/* The website endpoint. Each object that it looks at becomes an anonymous GetObject that is built
 * from the key and a few of the client's headers. Policies, ACLs and the public access block thus
 * apply as in the S3 API, and the client's query, signature and x-amz-* headers have no effect. */
#include "s3/website.h"
#include "attributes.h"
#include "authorize.h"
#include "base/mem.h"
#include "cross_origin.h"
#include "dispatch.h"
#include "encryption.h"
#include "inner_request.h"
#include "operations.h"
#include "protocol.h"

#include <stdio.h>

struct website_visit {
    const struct website_domains *domains;
    struct website_target target;
    struct bytes stored;
    struct website website; /* borrows from `stored` and `rules` */
    struct website_rule rules[WEBSITE_RULES_MAX];
    struct bucket bucket; /* once it is found */
};

static void website_visit_free(struct website_visit *visit)
{
    website_target_deinit(&visit->target);
    bytes_deinit(&visit->stored);
    mem_free(visit);
}

/* --- inner requests --- */

/* The client's method on the concatenation of `key`, `separator` and `suffix`, which is stored in
 * `out_key`. */
static struct inner_request request_of(const struct context *context,
                                       const struct website_visit *visit, struct slice key,
                                       const char *separator, struct slice suffix,
                                       struct bytes *out_key)
{
    bool is_get = slice_equal_text(context->exchange->head.method, "GET");
    out_key->max = key.bytes + strlen(separator) + suffix.bytes + 1;
    bytes_append(out_key, key);
    bytes_append_text(out_key, separator);
    bytes_append(out_key, suffix);
    return (struct inner_request){
        .method = is_get                                ? "GET"
                  : exchange_is_head(context->exchange) ? "HEAD"
                                                        : "OPTIONS",
        .bucket = slice_of_text(visit->target.bucket),
        .key = bytes_slice(out_key),
        .known_bucket = visit->bucket.id != 0 ? &visit->bucket : NULL,
    };
}

/* Make the requested object that of context->request, with the client's range and conditions. */
static enum s3_error open_request(struct io *io, struct context *context,
                                  const struct website_visit *visit, const char *separator,
                                  struct slice suffix)
{
    static const char *const of_reads[] = {"range",
                                           "if-range",
                                           "if-match",
                                           "if-none-match",
                                           "if-modified-since",
                                           "if-unmodified-since",
                                           NULL};
    AUTO_VALUE(bytes) key = {0};
    struct inner_request request =
        request_of(context, visit, bytes_slice(&visit->target.key), separator, suffix, &key);
    if (strcmp(request.method, "OPTIONS") != 0)
        request.passed = of_reads;
    return inner_request_open(io, context, &request);
}

/* Call `run` for another object than the requested one, without the client's range and conditions.
 * The context's request and failure are preserved. */
static enum s3_error run_on(struct io *io, struct context *context,
                            const struct website_visit *visit, struct slice key,
                            const char *separator, struct slice suffix, inner_request_fn *run)
{
    AUTO_VALUE(bytes) whole_key = {0};
    struct inner_request request = request_of(context, visit, key, separator, suffix, &whole_key);
    struct s3_failure failure = context->failure;
    context->failure = (struct s3_failure){0};
    enum s3_error error = inner_request_run_aside(io, context, &request, run, NULL);
    s3_failure_deinit(&context->failure);
    context->failure = failure;
    return error;
}

/* Unlike in the S3 API, whoever may read a key learns that it is missing, without permission to
 * list the bucket. */
static enum s3_error find_object(struct io *io, struct context *context, struct object **out_object)
{
    static const struct version_ref latest = {.choice = VERSION_LATEST};
    AUTO(object) object = NULL;
    enum err err = meta_version_find(io, context->gateway->options.meta, context->bucket.id,
                                     s3_request_key(context->request), &latest, false, &object);
    if (err == ERR_NOT_FOUND || (err == OK && object->is_marker))
        return S3_FAIL(S3_NO_SUCH_KEY, "no such key");
    TRY(s3_error_from(err, "object lookup"));
    TRY(authorize_found(io, context, &latest, object));
    *out_object = TAKE(object);
    return S3_OK;
}

static enum s3_error check_readable(struct io *io, struct context *context, void *argument)
{
    (void)argument;
    AUTO(object) object = NULL;
    return find_object(io, context, &object);
}

/* --- redirects --- */

static void restart_response(struct context *context)
{
    exchange_reset_answer(context->exchange);
    cross_origin_headers(context);
}

static enum s3_error redirect(struct io *io, struct context *context, unsigned status,
                              struct slice location)
{
    restart_response(context);
    exchange_header(context->exchange, "Location", location);
    return context_respond_empty(io, context, status);
}

/* By `rule`; without one, to the target as a folder. */
static enum s3_error redirect_target(struct io *io, struct context *context,
                                     const struct website_target *target,
                                     const struct website_rule *rule)
{
    AUTO_VALUE(bytes) location = {.max = WEBSITE_LOCATION_BYTES_MAX};
    unsigned status = 302;
    if (rule == NULL) {
        website_folder_location(&location, target);
    } else {
        website_rule_location(&location, rule, target);
        status = rule->redirect.status != 0 ? rule->redirect.status : 301;
    }
    if (location.overflow)
        return S3_FAIL(S3_INVALID_URI, "the location of the redirect is too long");
    return redirect(io, context, status, bytes_slice(&location));
}

/* --- responses --- */

/* A missing bucket looks like one without a website, so that bucket names are not revealed. */
static enum s3_error load_website(struct io *io, struct context *context,
                                  struct website_visit *visit)
{
    struct meta_client *meta = context->gateway->options.meta;
    const struct website_target *target = &visit->target;
    enum err err = meta_bucket_find(io, meta, slice_of_text(target->bucket), &visit->bucket);
    /* For traces, in case no inner request follows. */
    memcpy(context->bucket.name, visit->bucket.name, sizeof context->bucket.name);
    if (err == OK)
        err = meta_bucket_config_find(io, meta, visit->bucket.id, BUCKET_CONFIG_WEBSITE,
                                      &visit->stored);
    if (err == OK)
        err = website_decode(bytes_slice(&visit->stored), visit->rules, &visit->website);
    if (err != ERR_NOT_FOUND)
        return s3_error_from(err, "website configuration");
    /* Several labels before the domain are not necessarily meant as a bucket. */
    if (target->base_host.bytes > 0 && strchr(target->bucket, '.') != NULL)
        return S3_FAIL(S3_WEBSITE_REDIRECT, "bucket=%s", target->bucket);
    s3_failure_add(&context->failure, "BucketName", slice_of_text(target->bucket));
    return S3_FAIL(S3_NO_SUCH_WEBSITE_CONFIGURATION, "bucket=%s", target->bucket);
}

static enum s3_error send_object(struct io *io, struct context *context)
{
    AUTO(object) object = NULL;
    TRY(dispatch_admit(io, context));
    TRY(find_object(io, context, &object));
    struct slice location = attributes_redirect_location(object->attributes);
    if (location.bytes == 0)
        return op_get_object(io, context);
    AUTO_VALUE(encryption) encryption = {0}; /* the location is as private as the other metadata */
    TRY(encryption_open_object(io, context, object, ENCRYPTION_NEED_SETTINGS, &encryption));
    return redirect(io, context, 301, location);
}

static enum s3_error get(struct io *io, struct context *context, struct website_visit *visit)
{
    const struct website *website = &visit->website;
    struct slice key = bytes_slice(&visit->target.key);
    bool is_folder = key.bytes == 0 || key.data[key.bytes - 1] == '/';
    struct slice suffix = is_folder ? website->index_suffix : slice_of(NULL, 0);
    /* Also a redirect needs the request, for CORS and the log, but its path need not be a key. */
    enum s3_error error =
        open_request(io, context, visit, key.bytes + suffix.bytes == 0 ? "/" : "", suffix);
    if (error == S3_OK)
        cross_origin_prepare(io, context);
    cross_origin_headers(context);
    const struct website_rule all = {.redirect = website->redirect_all};
    const struct website_rule *rule =
        all.redirect.host.data != NULL ? &all : website_find_rule(website, key, 0);
    if (rule != NULL)
        return redirect_target(io, context, &visit->target, rule);
    if (error == S3_OK)
        error = send_object(io, context);
    if (error == S3_OK || context->exchange->responded)
        return error;
    if (!is_folder && (error == S3_NO_SUCH_KEY || error == S3_ACCESS_DENIED)) {
        enum s3_error of_index =
            run_on(io, context, visit, key, "/", website->index_suffix, check_readable);
        if (of_index == S3_OK)
            return redirect_target(io, context, &visit->target, NULL);
        if (s3_error_status(of_index) >= 500) /* caches would keep a wrong 404 */
            error = of_index;
    }
    rule = website_find_rule(website, key, s3_error_status(error));
    return rule != NULL ? redirect_target(io, context, &visit->target, rule) : error;
}

static enum s3_error preflight(struct io *io, struct context *context, struct website_visit *visit)
{
    TRY(open_request(io, context, visit, "", slice_of(NULL, 0)));
    enum s3_error error = op_preflight(io, context);
    /* A website's error page names the method of the request itself. */
    for (uint32_t i = 0; i < context->failure.detail_count; i++) {
        struct s3_failure_detail *detail = &context->failure.details[i];
        if (strcmp(detail->element, "Method") != 0)
            continue;
        bytes_clear(&detail->text);
        bytes_append(&detail->text, context->exchange->head.method);
    }
    return error;
}

static enum s3_error handle(struct io *io, struct context *context, void *state)
{
    struct website_visit *visit = state;
    const struct s3_head *head = &context->exchange->head;
    bool is_preflight = slice_equal_text(head->method, "OPTIONS");
    if (!is_preflight && !slice_equal_text(head->method, "GET") &&
        !exchange_is_head(context->exchange)) {
        (void)snprintf(context->failure.allow, sizeof context->failure.allow,
                       "GET, HEAD, OPTIONS"); /* it fits */
        s3_failure_add(&context->failure, "Method", head->method);
        return S3_FAIL(S3_METHOD_NOT_ALLOWED, "websites are read-only");
    }
    TRY(website_target_parse(head, visit->domains, &context->failure, &visit->target));
    if (is_preflight)
        return preflight(io, context, visit);
    TRY(load_website(io, context, visit));
    return get(io, context, visit);
}

/* --- errors --- */

static void begin_error(struct context *context, enum s3_error error)
{
    struct exchange *exchange = context->exchange;
    if (error != S3_INVALID_RANGE) /* which has set Content-Range */
        restart_response(context);
    exchange_header_text(exchange, "x-amz-error-code", s3_error_code(error));
    exchange_header(exchange, "x-amz-error-message", s3_failure_message(&context->failure, error));
}

static void send_error_page(struct io *io, struct context *context,
                            const struct website_target *target, enum s3_error error)
{
    struct exchange *exchange = context->exchange;
    unsigned status = s3_error_status(error);
    AUTO_VALUE(bytes) page = {.max = WEBSITE_PAGE_BYTES_MAX};
    website_error_page(&page, error, &context->failure, exchange->request_id);
    assert(!page.overflow);
    begin_error(context, error);
    if (error == S3_WEBSITE_REDIRECT) {
        exchange_header_format(exchange, "Location", "%s://%.*s/", target->tls ? "https" : "http",
                               SLICE_PRINT(target->base_host));
        exchange_header_text(exchange, "Cache-Control", "no-store"); /* the site can be created */
    }
    if (status == 503)
        exchange_header_text(exchange, "Retry-After", "1");
    if (context->failure.allow[0] != '\0')
        exchange_header_text(exchange, "Allow", context->failure.allow);
    exchange_header_text(exchange, "Content-Type", "text/html; charset=utf-8");
    (void)exchange_respond(io, exchange, status, bytes_slice(&page)); /* or the client left */
}

/* With the bucket's error document, or else with a built-in page. */
static void respond_error(struct io *io, struct context *context, void *state, enum s3_error error)
{
    struct website_visit *visit = state;
    struct exchange *exchange = context->exchange;
    if (exchange->responded || error == S3_NOT_MODIFIED)
        return error_answer(io, context, error); /* neither has a body */
    unsigned status = s3_error_status(error);
    struct slice key = visit->website.error_key;
    if (status == 400 && context->request == NULL) /* the path cannot be parsed */
        cross_origin_prepare_for(io, context, slice_of_text(visit->target.bucket));
    if (key.bytes > 0 && (status == 400 || status == 403 || status == 404)) {
        begin_error(context, error);
        exchange->status = status; /* see object_download.c */
        enum s3_error failed =
            run_on(io, context, visit, key, "", slice_of(NULL, 0), dispatch_handle);
        if (exchange->responded) {
            exchange->close |= failed != S3_OK;
            return;
        }
    }
    send_error_page(io, context, &visit->target, error);
}

void gateway_serve_website(struct io *io, struct gateway *gateway,
                           const struct website_domains *domains, struct exchange *exchange)
{
    static const struct protocol website = {
        .name = "website", .handle = handle, .respond_error = respond_error};
    struct website_visit *visit = mem_new(struct website_visit);
    visit->domains = domains;
    visit->stored.max = META_BUCKET_CONFIG_BYTES_MAX;
    protocol_serve(io, gateway, exchange, &website, visit);
    website_visit_free(visit);
}
