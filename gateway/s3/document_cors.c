/* CORSConfiguration: its fields in their order; cors_check judges them. */
#include "document.h"

enum { CORS = 1, RULE, FIELD }; /* and on, one for each kind of field */
#define FIELD_ELEMENT(name, kind, repeats) {RULE, (name), FIELD + (kind), true, (repeats)}
static const struct element elements[] = {
    {0, "CORSConfiguration", CORS, false, false},
    {CORS, "CORSRule", RULE, false, true},
    FIELD_ELEMENT("ID", CORS_ID, false),
    FIELD_ELEMENT("AllowedHeader", CORS_ALLOWED_HEADER, true),
    FIELD_ELEMENT("AllowedMethod", CORS_ALLOWED_METHOD, true),
    FIELD_ELEMENT("AllowedOrigin", CORS_ALLOWED_ORIGIN, true),
    FIELD_ELEMENT("ExposeHeader", CORS_EXPOSE_HEADER, true),
    FIELD_ELEMENT("MaxAgeSeconds", CORS_MAX_AGE, false),
};

static void add_field(struct body_parser *parser, enum cors_field_kind kind, struct slice text)
{
    uint32_t count = parser->item_count;
    body_add_item(parser, sizeof(struct cors_field), UINT32_MAX); /* the body's size bounds them */
    if (parser->item_count > count)
        ((struct cors_field *)parser->items)[count] =
            (struct cors_field){.kind = kind, .text = body_keep_text(parser, text)};
}

static void take_text(struct body_parser *parser, unsigned node, struct slice text,
                      struct slice trimmed)
{
    (void)text;
    add_field(parser, (enum cors_field_kind)(node - FIELD), trimmed);
}

static void begin(struct body_parser *parser, unsigned node, int attribute_count,
                  const xmlChar **attributes)
{
    (void)attribute_count, (void)attributes;
    if (node == RULE)
        add_field(parser, CORS_RULE, slice_of(NULL, 0));
}

static void end(struct body_parser *parser, unsigned node)
{
    if (node == CORS && parser->item_count == 0)
        body_malformed(parser, "CORSConfiguration without CORSRule");
}

static void complete(struct body_parser *parser)
{
    parser->body.cors.field_count = parser->item_count;
    parser->body.cors.fields = parser->items;
}

const struct document document_cors = {
    DOCUMENT_ELEMENTS(elements),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = 64 << 10,
    .text = take_text,
    .begin = begin,
    .end = end,
    .complete = complete,
};
