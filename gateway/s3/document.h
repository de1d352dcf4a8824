/* Kinds of XML documents, for the one parser of body.c: which elements each has, and what they
 * mean. A file for each kind. */
#pragma once
#include "base/bytes.h"
#include "s3/body.h"
#include <libxml/parser.h>

/* libxml2 always gets the body in the same pieces, so nothing can depend on how it arrived. */
enum { BODY_PIECE_BYTES = 4096 };

/* An element inside another. `text` elements hold a value and no elements, the others hold elements
 * and only white space between them. Elements that are not listed are refused. */
struct element {
    uint8_t parent; /* 0: the root */
    const char *name;
    uint8_t node; /* its number in this document, 1..61: sets of nodes are 64-bit masks */
    bool text;
    bool repeats;
};

enum {
    /* A value that describes something that other elements identify, such as DisplayName. Clients
     * copy it from responses; it requests nothing. A parent has at most one. */
    DESCRIPTION_NODE = 62,
    /* Part of S3, or of a common extension, that Shale does not implement. */
    UNIMPLEMENTED_NODE = 63,
};
#define DESCRIPTION_ELEMENT(parent, name) {(parent), (name), DESCRIPTION_NODE, true, false}
#define UNIMPLEMENTED_ELEMENT(parent, name) {(parent), (name), UNIMPLEMENTED_NODE, false, false}

struct document {
    const struct element *elements;
    uint32_t element_count;
    enum s3_error malformed;
    uint32_t bytes_max;
    bool may_be_empty;
    uint8_t typed_node; /* has the attribute `type`; 0: no element has attributes */
    /* Each element of this node begins a new item; see DOCUMENT_ITEMS. 0: none does. */
    uint8_t item_node;
    uint32_t item_bytes, item_count_max;
    /* A value is complete: as it is, and without white space around it. */
    void (*text)(struct body_parser *parser, unsigned node, struct slice text,
                 struct slice trimmed);
    /* Of the other elements; may be NULL. libxml2 gives five pointers for each attribute: local
     * name, prefix, namespace, value, end of value. */
    void (*begin)(struct body_parser *parser, unsigned node, int attribute_count,
                  const xmlChar **attributes);
    void (*end)(struct body_parser *parser, unsigned node);
    /* Hang the collected items into the result; may be NULL. */
    void (*complete)(struct body_parser *parser);
};
#define DOCUMENT_ELEMENTS(table)                                                                   \
    .elements = (table), .element_count = sizeof(table) / sizeof(table)[0]
#define DOCUMENT_ITEMS(node, type, count_max)                                                      \
    .item_node = (node), .item_bytes = sizeof(type), .item_count_max = (count_max)
/* The body's size bounds the tags. */
#define TAG_SET_ITEMS DOCUMENT_ITEMS(TAG_NODE, struct tag, UINT32_MAX)

extern const struct document document_delete, document_complete_multipart, document_create_bucket,
    document_access_control_policy, document_tagging, document_tag_resource, document_cors,
    document_versioning, document_public_access_block, document_ownership_controls,
    document_lifecycle, document_object_lock, document_retention, document_legal_hold,
    document_notification, document_restore, document_website, document_encryption,
    document_replication, document_logging, document_accelerate, document_request_payment;

/* Where the scan ahead of libxml2 is: it only measures tags. */
struct tag_scan {
    uint32_t tag_bytes; /* since '<', 0 outside a tag */
    uint8_t quote;      /* inside an attribute value: the quote that ends it */
};

struct body_parser {
    /* What documents fill. */
    struct body body;
    struct s3_failure *failure;
    void *items; /* of one type in each kind, zeroed when added */
    uint32_t item_count;
    bool has_grantee_type; /* the open grant declares `grantee_type` */
    enum body_grantee_type grantee_type;
    bool has_lock_mode;              /* a retention has a Mode that is not empty */
    uint32_t filter_condition_count; /* children of the open Filter that are not empty */
    /* Name of the element whose callback runs. */
    const char *name;

    /* What only the parser itself uses. */
    const struct document *document;
    enum s3_error error; /* the first one */
    bool finished;
    uint64_t total_bytes;
    xmlParserCtxtPtr xml;
    uint8_t piece[BODY_PIECE_BYTES];
    uint32_t piece_bytes;
    struct tag_scan scan;
    const struct element *path[BODY_DEPTH_MAX]; /* the open elements */
    uint32_t depth;
    uint64_t seen;     /* nodes seen in the open elements */
    struct bytes text; /* of the open text element */
    struct chunk *chunks;
    uint32_t item_capacity;
};

/* The first error counts, and ends the parsing. */
void body_fail(struct body_parser *parser, enum s3_error error);
/* Fail with the document's error code; the client sees the text, which names the element. */
void body_malformed(struct body_parser *parser, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Fail with S3_NOT_IMPLEMENTED, naming the current element. */
void body_unimplemented(struct body_parser *parser);
/* Whether `node` was seen in the element that ends, which must be its parent. */
bool body_has_seen(const struct body_parser *parser, unsigned node);
/* Malformed unless `node` was seen in the element that ends. */
void body_require(struct body_parser *parser, unsigned node, const char *what);
/* A copy of a value that lives as long as the parser. */
struct slice body_keep_text(struct body_parser *parser, struct slice text);
/* A new item at the end; malformed when there are `count_max`. */
void body_add_item(struct body_parser *parser, size_t item_bytes, uint32_t count_max);
/* Fail with `error` unless it is S3_OK. */
void body_check(struct body_parser *parser, enum s3_error error);
void body_set_bool(struct body_parser *parser, struct slice text, bool *out);
/* The switch of a feature that is not implemented: it can only be off. */
void body_require_false(struct body_parser *parser, struct slice text);
/* One of two words, as the reference spells them. */
bool body_one_of(struct body_parser *parser, struct slice text, const char *yes, const char *no);

/* Sets of tags, in two documents: nodes from TAG_SET_NODE on are theirs. */
enum { TAG_SET_NODE = 32, TAG_NODE, TAG_KEY_NODE, TAG_VALUE_NODE };
#define TAG_SET_ELEMENTS                                                                           \
    {TAG_SET_NODE, "Tag", TAG_NODE, false, true}, {TAG_NODE, "Key", TAG_KEY_NODE, true, false},    \
    {                                                                                              \
        TAG_NODE, "Value", TAG_VALUE_NODE, true, false                                             \
    }
void tag_set_text(struct body_parser *parser, unsigned node, struct slice text);
void tag_set_end(struct body_parser *parser, unsigned node);
struct body_tagging tag_set_complete(const struct body_parser *parser);
