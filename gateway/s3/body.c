/* See s3/body.h. */
#include "document.h"

#include "base/mem.h"
#include <assert.h>
#include <libxml/parser.h>
#include <libxml/parserInternals.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    /* libxml2 2.9 compares each attribute of a tag with all others: bound the tag before it sees
     * it. */
    TAG_BYTES_MAX = 1024,
    /* libxml2 keeps each name that occurs, and looks them up in ever longer chains. This holds
     * hundreds more than S3 has. */
    NAMES_BYTES_MAX = 16 << 10,
    CHUNK_BYTES = 16 << 10,
    ITEMS_MIN = 16,
    REASON_BYTES_MAX = 640,
};

static const struct document *const documents[BODY_KIND_COUNT] = {
    [BODY_DELETE] = &document_delete,
    [BODY_COMPLETE_MULTIPART] = &document_complete_multipart,
    [BODY_CREATE_BUCKET] = &document_create_bucket,
    [BODY_ACCESS_CONTROL_POLICY] = &document_access_control_policy,
    [BODY_TAGGING] = &document_tagging,
    [BODY_TAG_RESOURCE] = &document_tag_resource,
    [BODY_CORS] = &document_cors,
    [BODY_VERSIONING] = &document_versioning,
    [BODY_PUBLIC_ACCESS_BLOCK] = &document_public_access_block,
    [BODY_OWNERSHIP_CONTROLS] = &document_ownership_controls,
    [BODY_LIFECYCLE] = &document_lifecycle,
    [BODY_OBJECT_LOCK] = &document_object_lock,
    [BODY_RETENTION] = &document_retention,
    [BODY_LEGAL_HOLD] = &document_legal_hold,
    [BODY_NOTIFICATION] = &document_notification,
    [BODY_RESTORE] = &document_restore,
    [BODY_WEBSITE] = &document_website,
    [BODY_ENCRYPTION] = &document_encryption,
    [BODY_REPLICATION] = &document_replication,
    [BODY_LOGGING] = &document_logging,
    [BODY_ACCELERATE] = &document_accelerate,
    [BODY_REQUEST_PAYMENT] = &document_request_payment,
};

/* Texts live in chunks that never move, so slices into them stay good. */
struct chunk {
    struct chunk *next;
    size_t used;
    uint8_t data[CHUNK_BYTES];
};
static_assert((int)BODY_TEXT_BYTES_MAX <= (int)CHUNK_BYTES);

uint32_t body_bytes_max(enum body_kind kind)
{
    return documents[kind]->bytes_max;
}

void body_library_init(void)
{
    xmlInitParser();
}

/* Keep the first error and stop libxml2 if it is what called us. */
void body_fail(struct body_parser *parser, enum s3_error error)
{
    assert(error != S3_OK);
    if (parser->error != S3_OK)
        return;
    parser->error = error;
    xmlStopParser(parser->xml);
}

void body_check(struct body_parser *parser, enum s3_error error)
{
    if (error != S3_OK)
        body_fail(parser, error);
}

void body_malformed(struct body_parser *parser, const char *format, ...)
{
    char reason[REASON_BYTES_MAX];
    va_list arguments;
    if (parser->error != S3_OK)
        return;
    va_start(arguments, format);
    (void)vsnprintf(reason, sizeof reason, format, arguments); /* a long one is truncated */
    va_end(arguments);
    body_fail(parser, S3_FAIL_SAY(parser->failure, parser->document->malformed,
                                  "The XML you provided was not well-formed or did not validate "
                                  "against our published schema: %s.",
                                  reason));
    s3_failure_summarize(parser->failure, s3_failure_message(NULL, parser->document->malformed));
}

void body_unimplemented(struct body_parser *parser)
{
    assert(parser->depth > 0);
    body_fail(parser, S3_FAIL_SAY(parser->failure, S3_NOT_IMPLEMENTED,
                                  "Element %s in %s is not implemented; remove it.", parser->name,
                                  parser->path[parser->depth - 1]->name));
}

bool body_has_seen(const struct body_parser *parser, unsigned node)
{
    return (parser->seen & UINT64_C(1) << node) != 0;
}

struct slice body_keep_text(struct body_parser *parser, struct slice text)
{
    assert(text.bytes <= CHUNK_BYTES);
    if (parser->chunks == NULL || CHUNK_BYTES - parser->chunks->used < text.bytes) {
        struct chunk *chunk = mem_new(struct chunk);
        chunk->next = parser->chunks;
        parser->chunks = chunk;
    }
    struct chunk *chunk = parser->chunks;
    uint8_t *at = chunk->data + chunk->used;
    if (text.bytes > 0)
        memcpy(at, text.data, text.bytes);
    chunk->used += text.bytes;
    return slice_of(at, text.bytes);
}

void body_add_item(struct body_parser *parser, size_t item_bytes, uint32_t count_max)
{
    if (parser->item_count == count_max)
        return body_malformed(parser, "more than %u %s elements", count_max, parser->name);
    if (parser->item_count == parser->item_capacity) {
        parser->item_capacity = parser->item_capacity == 0 ? ITEMS_MIN : 2 * parser->item_capacity;
        parser->items = mem_resize(parser->items, parser->item_capacity * item_bytes);
    }
    memset((uint8_t *)parser->items + parser->item_count++ * item_bytes, 0, item_bytes);
}

/* Values */

void body_set_bool(struct body_parser *parser, struct slice text, bool *out)
{
    bool yes = slice_equal_nocase(text, SLICE_LITERAL("true")) || slice_equal_text(text, "1");
    bool no = slice_equal_nocase(text, SLICE_LITERAL("false")) || slice_equal_text(text, "0");
    *out = yes;
    if (!yes && !no)
        body_malformed(parser, "%s must be true or false", parser->name);
}

void body_require_false(struct body_parser *parser, struct slice text)
{
    bool is_on = false;
    body_set_bool(parser, text, &is_on);
    if (is_on)
        body_unimplemented(parser);
}

bool body_one_of(struct body_parser *parser, struct slice text, const char *yes, const char *no)
{
    bool is_yes = slice_equal_text(text, yes);
    if (!is_yes && !slice_equal_text(text, no))
        body_malformed(parser, "%s must be %s or %s", parser->name, yes, no);
    return is_yes;
}

void body_require(struct body_parser *parser, unsigned node, const char *what)
{
    if (!body_has_seen(parser, node))
        body_malformed(parser, "%s", what);
}

/* White space of XML, which slice_trim knows only in part. */
static struct slice trim_lines(struct slice text)
{
    while (text.bytes > 0 && strchr(" \t\r\n", text.data[0]) != NULL)
        text = slice_skip(text, 1);
    while (text.bytes > 0 && strchr(" \t\r\n", text.data[text.bytes - 1]) != NULL)
        text.bytes--;
    return text;
}

/* Elements */

static const struct element *find_element(const struct document *document, unsigned parent,
                                          const char *name)
{
    for (uint32_t i = 0; i < document->element_count; i++)
        if (document->elements[i].parent == parent && strcmp(document->elements[i].name, name) == 0)
            return &document->elements[i];
    return NULL;
}

/* The elements inside `node` have not been seen in this one yet. */
static void forget_children(struct body_parser *parser, unsigned node)
{
    const struct document *document = parser->document;
    for (uint32_t i = 0; i < document->element_count; i++)
        if (document->elements[i].parent == node)
            parser->seen &= ~(UINT64_C(1) << document->elements[i].node);
}

static void refuse_element(struct body_parser *parser, const struct element *parent,
                           const char *name)
{
    const struct document *document = parser->document;
    AUTO_VALUE(bytes) expected = {.max = REASON_BYTES_MAX};
    if (parent != NULL && parent->text)
        return body_malformed(parser, "element %.80s is not allowed in %s, which holds only text",
                              name, parent->name);
    for (uint32_t i = 0; i < document->element_count; i++) {
        const struct element *element = &document->elements[i];
        if (element->parent == (parent == NULL ? 0 : parent->node) &&
            element->node != UNIMPLEMENTED_NODE)
            bytes_append_format(&expected, "%s%s", expected.bytes > 0 ? ", " : "", element->name);
    }
    body_malformed(parser, "element %.80s is not allowed %s%s; expected %.*s", name,
                   parent == NULL ? "as the root" : "in ", parent == NULL ? "" : parent->name,
                   SLICE_PRINT(bytes_slice(&expected)));
}

/* <Filter Prefix="tmp/"/> must not match everything. Attributes with a prefix, such as
 * xsi:schemaLocation, belong to other vocabularies and request nothing, unless they are named like
 * a child element. */
static void check_attributes(struct body_parser *parser, const struct element *element, int count,
                             const xmlChar **attributes)
{
    for (int i = 0; i < count; i++) {
        const xmlChar **attribute = attributes + 5 * i;
        const char *name = (const char *)attribute[0];
        bool is_type = element->node == parser->document->typed_node && strcmp(name, "type") == 0;
        bool is_setting =
            attribute[1] == NULL || find_element(parser->document, element->node, name) != NULL;
        if (is_setting && !is_type)
            return body_malformed(parser, "attribute %.80s is not allowed on %s", name,
                                  element->name);
    }
}

static void open_element(struct body_parser *parser, const struct element *element,
                         int attribute_count, const xmlChar **attributes)
{
    const struct document *document = parser->document;
    assert(parser->depth < BODY_DEPTH_MAX); /* no schema is recursive */
    parser->seen |= UINT64_C(1) << element->node;
    parser->path[parser->depth++] = element;
    bytes_clear(&parser->text);
    forget_children(parser, element->node);
    if (element->node == document->item_node)
        body_add_item(parser, document->item_bytes, document->item_count_max);
    if (parser->error == S3_OK && !element->text && document->begin != NULL)
        document->begin(parser, element->node, attribute_count, attributes);
}

static void element_started(void *context, const xmlChar *name, const xmlChar *prefix,
                            const xmlChar *uri, int namespace_count, const xmlChar **namespaces,
                            int attribute_count, int default_count, const xmlChar **attributes)
{
    (void)prefix, (void)uri, (void)namespace_count, (void)namespaces, (void)default_count;
    struct body_parser *parser = context;
    if (parser->error != S3_OK)
        return;
    const struct element *parent = parser->depth == 0 ? NULL : parser->path[parser->depth - 1];
    const struct element *element =
        find_element(parser->document, parent == NULL ? 0 : parent->node, (const char *)name);
    if (element == NULL)
        return refuse_element(parser, parent, (const char *)name);
    parser->name = element->name;
    if (element->node == UNIMPLEMENTED_NODE)
        return body_unimplemented(parser);
    if (parent != NULL && body_has_seen(parser, element->node) && !element->repeats)
        return body_malformed(parser, "element %s is repeated in %s", element->name, parent->name);
    check_attributes(parser, element, attribute_count, attributes);
    if (parser->error == S3_OK)
        open_element(parser, element, attribute_count, attributes);
}

static void element_ended(void *context, const xmlChar *name, const xmlChar *prefix,
                          const xmlChar *uri)
{
    (void)name, (void)prefix, (void)uri; /* libxml2 has checked that the tags match */
    struct body_parser *parser = context;
    if (parser->error != S3_OK)
        return;
    assert(parser->depth > 0);
    const struct element *element = parser->path[--parser->depth];
    struct slice text = bytes_slice(&parser->text);
    parser->name = element->name;
    if (element->node == DESCRIPTION_NODE)
        return;
    if (element->text)
        parser->document->text(parser, element->node, text, trim_lines(text));
    else if (parser->document->end != NULL)
        parser->document->end(parser, element->node);
}

static void text_given(void *context, const xmlChar *text, int bytes)
{
    struct body_parser *parser = context;
    if (parser->error != S3_OK)
        return;
    assert(bytes >= 0);
    struct slice slice = slice_of(text, (size_t)bytes);
    const struct element *element = parser->depth == 0 ? NULL : parser->path[parser->depth - 1];
    if (element == NULL || !element->text) {
        if (trim_lines(slice).bytes > 0)
            body_malformed(parser, "text \"%.*s\" is not allowed in %s, which holds only elements",
                           SLICE_PRINT(slice_first(trim_lines(slice), 40)),
                           element == NULL ? "the document" : element->name);
        return;
    }
    bytes_append(&parser->text, slice);
    if (parser->text.overflow)
        body_malformed(parser, "%s is longer than %d bytes", element->name, BODY_TEXT_BYTES_MAX);
}

static void doctype_found(void *context, const xmlChar *name, const xmlChar *public_id,
                          const xmlChar *system_id)
{
    (void)name, (void)public_id, (void)system_id;
    body_malformed(context, "a DOCTYPE is not allowed");
}

static void entity_declared(void *context, const xmlChar *name, int type, const xmlChar *public_id,
                            const xmlChar *system_id, xmlChar *content)
{
    (void)name, (void)type, (void)public_id, (void)system_id, (void)content;
    body_malformed(context, "entity declarations are not allowed");
}

/* Only XML's own five entities exist, and libxml2 does not ask for those. */
static xmlEntityPtr entity_wanted(void *context, const xmlChar *name)
{
    body_malformed(context, "entity &%.80s; is not defined", (const char *)name);
    return NULL;
}

struct body_parser *body_parser_new(enum body_kind kind, struct s3_failure *failure)
{
    assert((unsigned)kind < BODY_KIND_COUNT);
    xmlSAXHandler handler = {
        .initialized = XML_SAX2_MAGIC,
        .internalSubset = doctype_found,
        .entityDecl = entity_declared,
        .getEntity = entity_wanted,
        .startElementNs = element_started,
        .endElementNs = element_ended,
        .characters = text_given,
        .ignorableWhitespace = text_given,
        .cdataBlock = text_given,
    };
    struct body_parser *parser = mem_new(struct body_parser);
    parser->body.kind = kind;
    parser->document = documents[kind];
    parser->failure = failure;
    parser->text.max = BODY_TEXT_BYTES_MAX;
    parser->xml = xmlCreatePushParserCtxt(&handler, parser, NULL, 0, NULL);
    assert(parser->xml != NULL); /* only without memory */
    /* UTF-8 whatever the first bytes or the declaration say. */
    int switched = xmlSwitchEncoding(parser->xml, XML_CHAR_ENCODING_UTF8);
    assert(switched == 0);
    (void)xmlDictSetLimit(parser->xml->dict, NAMES_BYTES_MAX); /* gives the one before */
    (void)xmlCtxtUseOptions(parser->xml, XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING |
                                             XML_PARSE_IGNORE_ENC); /* all are known */
    return parser;
}

void body_parser_free(struct body_parser *parser)
{
    if (parser == NULL)
        return;
    xmlFreeParserCtxt(parser->xml);
    while (parser->chunks != NULL) {
        struct chunk *chunk = parser->chunks;
        parser->chunks = chunk->next;
        mem_free(chunk);
    }
    bytes_deinit(&parser->text);
    mem_free(parser->items);
    mem_free(parser);
}

/* Measure tags. A '<' cannot occur inside one, so each real tag is followed from its start;
 * comments, instructions and CDATA may look like one, which can only make them refused. */
static bool scan_piece(struct tag_scan *scan, struct slice piece)
{
    for (size_t i = 0; i < piece.bytes; i++) {
        uint8_t byte = piece.data[i];
        if (byte == '<') {
            *scan = (struct tag_scan){.tag_bytes = 1};
            continue;
        }
        if (scan->tag_bytes == 0)
            continue;
        bool markup = scan->tag_bytes == 1 && (byte == '!' || byte == '?');
        if (markup || (scan->quote == 0 && byte == '>')) {
            *scan = (struct tag_scan){0};
            continue;
        }
        if (scan->quote == byte)
            scan->quote = 0;
        else if (scan->quote == 0 && (byte == '"' || byte == '\''))
            scan->quote = byte;
        if (++scan->tag_bytes > TAG_BYTES_MAX)
            return false;
    }
    return true;
}

static void refuse_syntax(struct body_parser *parser)
{
    const xmlError *error = xmlCtxtGetLastError(parser->xml);
    if (error == NULL || error->message == NULL || parser->xml->wellFormed)
        return body_malformed(parser, "too many different names");
    struct slice message = slice_of_text(error->message);
    body_malformed(parser, "line %d: %.*s", error->line,
                   SLICE_PRINT(slice_first(message, slice_find(message, '\n'))));
}

/* Give the staged piece to libxml2; `last` ends the document. */
static void parse_piece(struct body_parser *parser, bool last)
{
    static const struct slice byte_order_mark = {.data = (const uint8_t *)"\xef\xbb\xbf",
                                                 .bytes = 3};
    struct slice piece = slice_of(parser->piece, parser->piece_bytes);
    bool first = parser->total_bytes == parser->piece_bytes;
    if (first && slice_starts_with(piece, byte_order_mark))
        piece = slice_skip(piece, byte_order_mark.bytes);
    parser->piece_bytes = 0;
    if (first && piece.bytes == 0)
        return body_malformed(parser, "the document is empty");
    if (first && slice_find(slice_first(piece, 4), 0) < slice_first(piece, 4).bytes)
        return body_malformed(parser, "the document must be UTF-8, not UTF-16 or UTF-32");
    if (!scan_piece(&parser->scan, piece))
        return body_malformed(parser, "a tag is longer than %d bytes", TAG_BYTES_MAX);
    (void)xmlParseChunk(parser->xml, (const char *)piece.data, (int)piece.bytes, last);
    /* The code it returns also tells of namespaces, which S3 does not look at. It stops at errors
     * of the document, and without a word about that when there are too many names. */
    if (!parser->xml->wellFormed || parser->xml->disableSAX)
        refuse_syntax(parser);
}

enum s3_error body_parser_feed(struct body_parser *parser, struct slice data)
{
    assert(!parser->finished);
    while (data.bytes > 0 && parser->error == S3_OK) {
        if (parser->total_bytes == parser->document->bytes_max) {
            body_fail(parser, S3_FAIL(S3_MAX_MESSAGE_LENGTH_EXCEEDED, "request body"));
            break;
        }
        size_t room = BODY_PIECE_BYTES - parser->piece_bytes;
        size_t left = (size_t)(parser->document->bytes_max - parser->total_bytes);
        struct slice taken = slice_first(slice_first(data, room), left);
        memcpy(parser->piece + parser->piece_bytes, taken.data, taken.bytes);
        parser->piece_bytes += (uint32_t)taken.bytes;
        parser->total_bytes += taken.bytes;
        data = slice_skip(data, taken.bytes);
        if (parser->piece_bytes == BODY_PIECE_BYTES)
            parse_piece(parser, false);
    }
    return parser->error;
}

enum s3_error body_parser_finish(struct body_parser *parser, const struct body **out_body)
{
    assert(!parser->finished);
    bool is_left_out = parser->document->may_be_empty && parser->total_bytes == 0;
    if (parser->error == S3_OK && !is_left_out)
        parse_piece(parser, true);
    parser->finished = true;
    TRY(parser->error);
    assert(parser->depth == 0);
    if (parser->document->complete != NULL)
        parser->document->complete(parser);
    *out_body = &parser->body;
    return S3_OK;
}

enum s3_error body_parser_read(struct body_parser *parser, struct slice document,
                               const struct body **out_body)
{
    TRY(body_parser_feed(parser, document));
    return body_parser_finish(parser, out_body);
}
