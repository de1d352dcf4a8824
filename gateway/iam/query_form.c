/* See query_form.h. */
#include "query_form.h"

#include "access.h"
#include "body.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>

enum { BODY_BYTES_MAX = 64 << 10 };
#define BODY_NS_MAX (10 * IO_NS_PER_S)

void query_form_deinit(struct query_form *form)
{
    if (form->arena.bytes > 0) /* it can have a password */
        OPENSSL_cleanse(form->arena.data, form->arena.bytes);
    bytes_deinit(&form->arena);
}

/* The whole body: it is signed, and nobody is known before that. */
static enum s3_error read_body(struct io *io, struct context *context, struct buf *body,
                               struct slice *out_text)
{
    size_t bytes = 0;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + BODY_NS_MAX);
    enum err err = OK;
    for (size_t got = 1; err == OK && got > 0 && bytes <= BODY_BYTES_MAX; bytes += got) {
        got = 0;
        err = exchange_read(io, context->exchange, body->data + bytes, BODY_BYTES_MAX + 1 - bytes,
                            &got);
    }
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    TRY(body_transport_error(err));
    if (bytes > BODY_BYTES_MAX)
        return S3_FAIL(S3_MAX_MESSAGE_LENGTH_EXCEEDED, "form too large");
    *out_text = slice_of(body->data, bytes);
    return S3_OK;
}

enum s3_error query_form_read(struct io *io, struct context *context, struct query_form *form)
{
    struct slice text = {0};
    form->context = context;
    TRY(access_enter_form(io, context));
    /* As for an upload's form, the user is unknown yet, and the memory counts as the
     * connection's. */
    AUTO(buf) body = buf_new(BODY_BYTES_MAX + 1);
    enum s3_error error = read_body(io, context, body, &text);
    access_leave_form(io, context);
    TRY(error);
    s3_request_take_text(context->request, text);
    enum s3_error refusal = access_authenticate(io, context);
    form->is_verified = refusal == S3_OK;
    form->arena.max = text.bytes + 1;
    error = s3_uri_split_query(text, &form->arena, form->pairs, QUERY_FORM_PAIRS_MAX, &form->count);
    OPENSSL_cleanse(body->data, text.bytes);
    TRY(refusal);
    if (error == S3_INVALID_ARGUMENT)
        return S3_FAIL_SAY(&context->failure, error, "The request has more than %d parameters.",
                           QUERY_FORM_PAIRS_MAX);
    return error;
}

struct slice query_form_value(const struct query_form *form, const char *name)
{
    for (uint32_t i = 0; i < form->count; i++)
        if (slice_equal_text(form->pairs[i].name, name))
            return form->pairs[i].value;
    return form->is_verified ? s3_request_query(form->context->request, name) : slice_of(NULL, 0);
}

struct xml_writer query_response_begin(struct bytes *document, const char *root,
                                       const char *attributes)
{
    bytes_append_text(document, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    struct xml_writer xml = xml_fragment(document);
    xml_open_with(&xml, root, attributes);
    return xml;
}

enum s3_error query_response_send(struct io *io, struct context *context, struct xml_writer *xml)
{
    char id[17];
    (void)snprintf(id, sizeof id, "%016" PRIx64, context->exchange->request_id); /* it fits */
    assert(xml->depth == 2);
    xml_close(xml);
    xml_open(xml, "ResponseMetadata");
    xml_element_text(xml, "RequestId", id);
    xml_finish(xml);
    return context_respond_xml(io, context, 200, xml->out);
}
