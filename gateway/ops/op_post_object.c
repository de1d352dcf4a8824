/* PostObject, a browser's upload: read the fields, check who signed their policy and that it allows
 * them, then do what PutObject does with the file, whose end must be seen before it is there. */
#include "access.h"
#include "authorize.h"
#include "elements.h"
#include "form_body.h"
#include "minio_names.h"
#include "object_put.h"
#include "operations.h"
#include "read_only.h"
#include "s3/body.h"
#include "s3/minio_request.h"
#include "s3/name.h"
#include "s3/post_policy.h"
#include "s3/uri.h"
#include "stored_headers.h"
#include "tag_set.h"

enum { LOCATION_BYTES_MAX = S3_HEADER_LINE_BYTES_MAX + 3 * S3_KEY_BYTES_MAX };

static struct slice field(const struct context *context, const char *name)
{
    return s3_form_field(s3_request_form(context->request), name);
}

static bool is_minios(const struct context *context)
{
    return s3_form_is_minios(s3_request_form(context->request));
}

static enum s3_error form_of_head(struct io *io, struct context *context, struct s3_form **out_form)
{
    const struct s3_header *type = s3_head_find(s3_request_head(context->request), "content-type");
    AUTO(s3_form) form = NULL;
    TRY(s3_form_new(type == NULL ? slice_of(NULL, 0) : type->value, &context->failure, &form));
    TRY(minio_names_prepare_form(io, context, form));
    *out_form = TAKE(form);
    return S3_OK;
}

/* The field `tagging` holds the document of PutObjectTagging. */
static enum s3_error read_tags(struct context *context, struct bytes *out)
{
    struct slice text = field(context, "tagging");
    if (text.bytes == 0)
        return tag_set_from_header(context, out);
    AUTO(body_parser) parser = body_parser_new(BODY_TAGGING, &context->failure);
    const struct body *document;
    TRY(body_parser_feed(parser, text));
    TRY(body_parser_finish(parser, &document));
    const struct body_tagging *tagging = &document->tagging;
    TRY(tags_check(tagging->tags, tagging->tag_count, TAG_OBJECT_COUNT_MAX, &context->failure));
    tags_encode(out, tagging->tags, tagging->tag_count);
    return S3_OK;
}

/* Leaves the form's tags in `tags`. */
static enum s3_error authorize_form(struct io *io, struct context *context, struct bytes *tags)
{
    TRY(read_tags(context, tags)); /* first, so that its error is the same for any bucket */
    TRY(authorize_bucket_lookup(context, context_bucket(io, context)));
    struct request_details details = {
        .key = s3_request_key(context->request), .has_tags = true, .tags = bytes_slice(tags)};
    TRY(authorize_operation(io, context, &details));
    TRY(read_only_check(io, context));
    TRY(authorize_growth(io, context));
    return minio_names_check_write(io, context, details.key);
}

static enum s3_error check_policy(struct io *io, struct context *context,
                                  const struct s3_form *fields, struct slice text,
                                  struct form_body *body)
{
    AUTO(s3_post_policy) policy = NULL;
    uint64_t min;
    uint64_t max;
    TRY(s3_post_policy_new(text, is_minios(context), &context->failure, &policy));
    TRY(s3_post_policy_check(policy, fields, s3_request_bucket(context->request), io_wall_ms(io),
                             &context->failure));
    s3_post_policy_range(policy, &min, &max);
    form_body_limit(body, min, max);
    /* The sender must not turn an upload into a web page by the name of its file. */
    const char **type = &s3_request_minio_meaning(context->request)->content_type;
    if (*type != NULL && s3_content_type_is_active(*type) &&
        !s3_post_policy_trusts_extension(policy))
        *type = S3_MINIO_UNKNOWN_TYPE;
    return S3_OK;
}

/* Read what stands before the file, and let nobody further whom the policy does not let. A form
 * that nobody signed needs none, where everybody may write. */
static enum s3_error read_fields(struct io *io, struct context *context, struct s3_form **form,
                                 struct bytes *tags, struct form_body **out_body)
{
    struct s3_form *fields = *form;
    AUTO(form_body) body = NULL;
    TRY(form_body_new(context, fields, &body));
    TRY(access_enter_form(io, context));
    enum s3_error read = form_body_read_fields(io, body);
    access_leave_form(io, context);
    TRY(read);
    TRY(s3_request_take_form(context->request, TAKE(*form), &context->failure));
    TRY(access_authenticate(io, context));
    TRY(minio_names_resolve_request(io, context));
    struct slice policy = s3_form_field(fields, "policy");
    bool is_signed = s3_request_credential(context->request)->kind != S3_AUTH_ANONYMOUS;
    if (!is_signed)
        TRY(authorize_form(io, context, tags));
    if (is_signed || policy.data != NULL)
        TRY(check_policy(io, context, fields, policy, body));
    if (is_signed)
        TRY(authorize_form(io, context, tags));
    *out_body = TAKE(body);
    return S3_OK;
}

/* A checksum whose algorithm is not known must not pass as none. */
static enum s3_error check_checksum_names(struct context *context)
{
    const struct s3_form *form = s3_request_form(context->request);
    for (uint32_t i = 0; i < s3_form_field_count(form); i++) {
        struct slice name;
        struct slice value;
        s3_form_field_at(form, i, &name, &value);
        if (slice_starts_with(name, SLICE_LITERAL("x-amz-checksum-")) &&
            !slice_equal_text(name, "x-amz-checksum-algorithm") &&
            checksum_by_header(name) == CHECKSUM_NONE)
            return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                               "The algorithm type you specified in x-amz-checksum- header is "
                               "invalid.");
    }
    return S3_OK;
}

/* Where the object can be found: as the client addressed its bucket. S3 writes the key of a form
 * without slashes, and MinIO with them. */
static void append_location(struct bytes *location, const struct context *context)
{
    struct slice host = s3_request_header(context->request, "host");
    struct slice path = s3_request_path(context->request);
    if (host.bytes > 0) { /* HTTP/1.0 may have none */
        bytes_append_text(location, context->exchange->head.tls ? "https://" : "http://");
        bytes_append(location, host);
    }
    bytes_append(location, path);
    if (path.data[path.bytes - 1] != '/')
        bytes_append_byte(location, '/');
    s3_uri_encode(location, s3_request_key(context->request), is_minios(context));
}

/* A URL that a browser can be sent to; S3 does as if any other were not there. MinIO also takes
 * relative URLs and other schemes. */
static bool is_redirect(const struct context *context, struct slice url)
{
    return url.data != NULL && url.bytes > 0 && url.bytes <= S3_HEADER_LINE_BYTES_MAX / 2 &&
           s3_header_value_valid(url) &&
           (is_minios(context) || slice_starts_with(url, SLICE_LITERAL("http://")) ||
            slice_starts_with(url, SLICE_LITERAL("https://")));
}

/* bucket, key and etag join the query of the URL. */
static enum s3_error answer_redirect(struct io *io, struct context *context, struct slice url,
                                     const struct object_etag *etag)
{
    AUTO_VALUE(bytes) location = {.max = S3_HEADER_LINE_BYTES_MAX};
    struct slice base = slice_first(url, slice_find(url, '#'));
    struct etag text = etag_of_object(etag);
    bytes_append(&location, base);
    bytes_append_text(&location, slice_find(base, '?') < base.bytes ? "&bucket=" : "?bucket=");
    s3_uri_encode(&location, s3_request_bucket(context->request), false);
    bytes_append_text(&location, "&key=");
    s3_uri_encode(&location, s3_request_key(context->request), false);
    bytes_append_format(&location, "&etag=%%22%s%%22", text.text);
    bytes_append(&location, slice_skip(url, base.bytes));
    exchange_header(context->exchange, "Location", bytes_slice(&location));
    return context_respond_empty(io, context, 303);
}

static enum s3_error answer_document(struct io *io, struct context *context, struct slice location,
                                     const struct object_etag *etag)
{
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "PostResponse", false);
    xml_element(&xml, "Location", location);
    xml_element_text(&xml, "Bucket", context->bucket.name);
    xml_element(&xml, "Key", s3_request_key(context->request));
    element_object_etag(&xml, etag);
    xml_finish(&xml);
    return context_respond_xml(io, context, 201, &document);
}

static enum s3_error answer(struct io *io, struct context *context,
                            const struct object_stored *stored)
{
    struct slice redirect = field(context, "success_action_redirect");
    struct slice status = field(context, "success_action_status");
    if (redirect.data == NULL && !is_minios(context))
        redirect = field(context, "redirect"); /* its former name */
    context_etag_header(context, &stored->etag);
    context_checksum_headers(context, &stored->checksum, 0, stored->checksum.type);
    if (is_redirect(context, redirect))
        return answer_redirect(io, context, redirect, &stored->etag);
    AUTO_VALUE(bytes) location = {.max = LOCATION_BYTES_MAX};
    append_location(&location, context);
    exchange_header(context->exchange, "Location", bytes_slice(&location));
    if (slice_equal_text(status, "201"))
        return answer_document(io, context, bytes_slice(&location), &stored->etag);
    return context_respond_empty(io, context, slice_equal_text(status, "200") ? 200 : 204);
}

enum s3_error op_post_object(struct io *io, struct context *context)
{
    AUTO(s3_form) form = NULL;
    TRY(form_of_head(io, context, &form));
    AUTO(form_body) body = NULL;
    AUTO_VALUE(object_draft) draft = {.tags.max = TAGS_BYTES_MAX};
    TRY(read_fields(io, context, &form, &draft.tags, &body));
    TRY(context_refuse_unsupported(context));
    TRY(check_checksum_names(context));
    TRY(object_draft_read(io, context, &draft));
    struct object_stored stored;
    TRY(object_put(io, context, &draft, body, &stored));
    stored_headers(io, context, &stored);
    encryption_headers(context, &draft.encryption);
    return answer(io, context, &stored);
}
