/* Tagging, TagResourceRequest, and sets of tags in other documents. */
#include "document.h"

#include <assert.h>

enum { TAGGING = 1 };
static const struct element elements[] = {
    {0, "Tagging", TAGGING, false, false},
    {TAGGING, "TagSet", TAG_SET_NODE, false, false},
    TAG_SET_ELEMENTS,
};
static const struct element elements_of_resource[] = {
    {0, "TagResourceRequest", TAGGING, false, false},
    {TAGGING, "Tags", TAG_SET_NODE, false, false},
    TAG_SET_ELEMENTS,
};

void tag_set_text(struct body_parser *parser, unsigned node, struct slice text)
{
    assert(parser->item_count > 0);
    struct tag *tag = (struct tag *)parser->items + parser->item_count - 1;
    *(node == TAG_KEY_NODE ? &tag->key : &tag->value) = body_keep_text(parser, text);
}

void tag_set_end(struct body_parser *parser, unsigned node)
{
    if (node != TAG_NODE)
        return;
    body_require(parser, TAG_KEY_NODE, "Tag without Key");
    body_require(parser, TAG_VALUE_NODE, "Tag without Value");
}

struct body_tagging tag_set_complete(const struct body_parser *parser)
{
    return (struct body_tagging){.tag_count = parser->item_count, .tags = parser->items};
}

/* Keys and values keep their white space. */
static void take_text(struct body_parser *parser, unsigned node, struct slice text,
                      struct slice trimmed)
{
    (void)trimmed;
    tag_set_text(parser, node, text);
}

static void end(struct body_parser *parser, unsigned node)
{
    if (node == TAGGING)
        body_require(parser, TAG_SET_NODE, "Tagging without TagSet");
    tag_set_end(parser, node);
}

static void complete(struct body_parser *parser)
{
    parser->body.tagging = tag_set_complete(parser);
}

const struct document document_tagging = {
    DOCUMENT_ELEMENTS(elements),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = 64 << 10,
    .text = take_text,
    TAG_SET_ITEMS,
    .end = end,
    .complete = complete,
};

const struct document document_tag_resource = {
    DOCUMENT_ELEMENTS(elements_of_resource),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = 64 << 10,
    .text = take_text,
    TAG_SET_ITEMS,
    .end = end,
    .complete = complete,
};
