/* See xml_body.h. */
#include "xml_body.h"

#include "admission.h"
#include "body.h"

enum {
    PIECE_BYTES = 16 << 10, /* parsed in a millisecond at most */
    /* What becomes of a byte of XML in memory, at most: its text and, of many short values, the
     * tables that point to them. */
    MEMORY_RATIO = 2,
};

bool xml_body_present(const struct context *context)
{
    const struct s3_framing *framing = &context->exchange->framing;
    if (context->inner != NULL)
        return context->inner->body.bytes > 0;
    return framing->chunked || (framing->has_content_length && framing->content_length > 0);
}

/* Feed the parser as the body comes, so that only what it keeps is in memory. */
static enum s3_error parse(struct io *io, struct context *context, struct body_reader *reader,
                           uint64_t bytes_max, struct body_parser *parser)
{
    TRY(context_charge(io, context, PIECE_BYTES + bytes_max * MEMORY_RATIO));
    AUTO(buf) piece = reserved_buf(context, PIECE_BYTES);
    for (;;) {
        size_t got = 0;
        TRY(body_reader_fill(io, reader, piece, 0, PIECE_BYTES, &got));
        if (got == 0)
            return S3_OK;
        TRY(body_parser_feed(parser, buf_slice(piece, 0, got)));
        if (got == PIECE_BYTES)
            TRY(s3_error_from(io_yield(io), "parsing")); /* others wait for this reactor */
    }
}

enum s3_error xml_body_read(struct io *io, struct context *context, enum body_kind kind,
                            struct body_parser **out_parser, const struct body **out_body)
{
    AUTO(body_reader) reader = NULL;
    TRY(body_reader_new(io, context, &(struct body_expectation){0}, &reader));
    uint64_t expected_bytes = body_reader_expected_bytes(reader);
    if (expected_bytes != UINT64_MAX && expected_bytes > body_bytes_max(kind))
        return S3_FAIL(S3_MAX_MESSAGE_LENGTH_EXCEEDED, "body");
    AUTO(body_parser) parser = body_parser_new(kind, &context->failure);
    uint64_t bytes_max = expected_bytes != UINT64_MAX ? expected_bytes : body_bytes_max(kind);
    TRY(parse(io, context, reader, bytes_max, parser));
    struct digest_values values;
    TRY(body_reader_finish(io, reader, &values));
    TRY(body_parser_finish(parser, out_body));
    *out_parser = TAKE(parser);
    return S3_OK;
}
