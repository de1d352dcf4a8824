/* See yaml_tree.h. The tree is built from libyaml's events, because its loader has no limits. */
#include "yaml_tree.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "base/own.h"
#include "base/secret_file.h"
#include "base/text.h"

#include <jansson.h>
#include <yaml.h>

enum { ANCHORS_MAX = 256 };

struct builder {
    struct yaml_tree *tree;
    const char *file;
    struct slice text;
    yaml_parser_t parser;
    yaml_event_t event; /* the current one */
    /* Only complete nodes are listed, so an alias cannot form a cycle. */
    const struct tree_node *anchors[ANCHORS_MAX];
    uint32_t anchor_count;
    bool met_bad_escape;
    bool is_joined; /* the text has been through join_surrogates */
    char *error;
};

static enum err fail(struct builder *builder, size_t line, const char *cause)
{
    builder->error = mem_format("%s:%zu: %s", builder->file, line, cause);
    return ERR_INVALID;
}

static enum err fail_here(struct builder *builder, const char *cause)
{
    return fail(builder, builder->event.start_mark.line + 1, cause);
}

static bool has_line(struct slice text, const char *start)
{
    for (; text.bytes > 0; text = slice_skip(text, slice_find(text, '\n') + 1)) {
        if (slice_starts_with(slice_trim(slice_first(text, slice_find(text, '\n'))),
                              slice_of_text(start)))
            return true;
    }
    return false;
}

static enum err fail_syntax(struct builder *builder)
{
    const yaml_parser_t *parser = &builder->parser;
    struct slice before = slice_first(builder->text, parser->problem_offset);
    size_t line = parser->problem_mark.line + 1;
    for (size_t i = 0; parser->error == YAML_READER_ERROR && i < before.bytes; i++)
        line += before.data[i] == '\n'; /* an encoding error has only an offset */
    const char *problem = parser->problem != NULL ? parser->problem : "out of memory";
    const char *remedy = "";
    builder->met_bad_escape = strstr(problem, "invalid Unicode character escape") != NULL;
    if (parser->error == YAML_READER_ERROR)
        remedy = "; save the file as UTF-8 text";
    else if (has_line(builder->text, "```"))
        remedy = "; remove the Markdown fences (```)";
    else if (has_line(builder->text, "//") || has_line(builder->text, "/*"))
        remedy = "; a comment must start with #";
    else if (strstr(problem, "cannot start any token") != NULL)
        remedy = "; indent with spaces, not tabs, and quote values that start with a symbol";
    else if (strstr(problem, "mapping values are not allowed") != NULL)
        remedy = "; check the indentation, and that an ordinary space follows each colon";
    else if (builder->met_bad_escape)
        remedy = "; write the character itself";
    else if (parser->context != NULL && strstr(parser->context, "alias") != NULL)
        remedy = "; quote a value that starts with *";
    AUTO_STRING context = parser->context == NULL ? mem_format("%s", "")
                                                  : mem_format(" %s from line %zu", parser->context,
                                                               parser->context_mark.line + 1);
    AUTO_STRING column = parser->error == YAML_READER_ERROR
                             ? mem_format("%s", "")
                             : mem_format(" in column %zu", parser->problem_mark.column + 1);
    AUTO_STRING cause = mem_format("invalid YAML%s: %s%s%s", column, problem, context, remedy);
    return fail(builder, line, cause);
}

static enum err advance(struct builder *builder)
{
    yaml_event_delete(&builder->event);
    return yaml_parser_parse(&builder->parser, &builder->event) == 1 ? OK : fail_syntax(builder);
}

static enum err begin_node(struct builder *builder, enum tree_kind kind, const yaml_char_t *anchor,
                           const yaml_char_t *tag, struct tree_node **out_node)
{
    struct tree_node *node = mem_new(struct tree_node);
    *node = (struct tree_node){
        .kind = kind,
        .file = builder->file,
        .line = (uint32_t)builder->event.start_mark.line + 1,
        .column = (uint32_t)builder->event.start_mark.column + 1,
        .anchor = anchor != NULL ? mem_format("%s", (const char *)anchor) : NULL,
        .weight = 1,
        .next = builder->tree->nodes,
    };
    *out_node = builder->tree->nodes = node;
    if (tag != NULL && strcmp((const char *)tag, YAML_STR_TAG) != 0)
        return fail_here(builder, "YAML tags are not supported; quote a value that starts with !");
    return OK;
}

static enum err read_scalar(struct builder *builder, struct tree_node **out_node)
{
    __auto_type scalar = &builder->event.data.scalar;
    TRY(begin_node(builder, TREE_TEXT, scalar->anchor, scalar->tag, out_node));
    struct tree_node *node = *out_node;
    if (memchr(scalar->value, '\0', scalar->length) != NULL)
        return fail_here(builder, "the value contains a NUL character");
    node->text = mem_copy(scalar->value, scalar->length);
    /* Only double quotes have escapes, so elsewhere joining a pair has changed the value. */
    if (builder->is_joined && scalar->style != YAML_DOUBLE_QUOTED_SCALAR_STYLE &&
        strstr(node->text, "\\U00") != NULL)
        return fail_here(builder, "the file has surrogate pairs both inside and outside double "
                                  "quotes; write the characters themselves");
    node->weight += (uint32_t)scalar->length;
    node->is_plain = scalar->style == YAML_PLAIN_SCALAR_STYLE && scalar->tag == NULL;
    if (node->is_plain &&
        (node->text[0] == '\0' || strcmp(node->text, "~") == 0 || strcmp(node->text, "null") == 0))
        node->kind = TREE_NULL;
    return OK;
}

static enum err add_item(struct builder *builder, struct tree_node *node, struct tree_item item)
{
    static_assert(TREE_ITEMS_MAX == 16384, "the message names the limit");
    node->weight += item.value->weight + (item.key != NULL ? item.key->weight : 0);
    if (node->height <= item.value->height)
        node->height = item.value->height + 1;
    if (node->count == TREE_ITEMS_MAX)
        return fail_here(builder, "a list or mapping has more than 16384 entries");
    if (node->weight > TREE_WEIGHT_MAX || node->height > TREE_DEPTH_MAX)
        return fail_here(builder, "the aliases make the document too large or too deep");
    if ((node->count & (node->count - 1)) == 0) /* full at each power of two */
        ARRAY_RESIZE(node->items, 2 * (size_t)node->count + 1);
    node->items[node->count++] = item;
    return OK;
}

/* Add `key` to the set of a mapping's keys. False: it is already there. */
static bool add_key(json_t *keys, const struct tree_node *key)
{
    size_t count = json_object_size(keys);
    (void)json_object_set_new_nocheck(keys, key->text, json_true()); /* fails only without memory */
    return json_object_size(keys) > count;
}

/* A merged key that loses adds no weight to its mapping, so the work has a bound of its own. */
static enum err charge_merge(struct builder *builder, const struct tree_node *node, size_t weight)
{
    builder->tree->merged_weight += weight;
    if (builder->tree->merged_weight > TREE_WEIGHT_MAX)
        return fail(builder, node->line, "the merge keys (<<) make the document too large");
    return OK;
}

/* A mapping's own keys win over merged ones, and earlier sources over later ones. */
static enum err merge(struct builder *builder, struct tree_node *node, json_t *keys,
                      const struct tree_node *sources)
{
    bool several = sources->kind == TREE_LIST;
    for (uint32_t i = 0; i < (several ? sources->count : 1); i++) {
        const struct tree_node *source = several ? sources->items[i].value : sources;
        if (source->kind != TREE_MAPPING)
            return fail(builder, node->line, "<< must name a mapping or a list of mappings");
        TRY(charge_merge(builder, node, 1));
        for (uint32_t j = 0; j < source->count; j++) {
            TRY(charge_merge(builder, node, source->items[j].key->weight));
            if (add_key(keys, source->items[j].key))
                TRY(add_item(builder, node, source->items[j]));
        }
    }
    return OK;
}

static enum err read_node(struct builder *builder, uint32_t depth,
                          const struct tree_node **out_node);

/* NOLINTNEXTLINE(misc-no-recursion): bounded by TREE_DEPTH_MAX */
static enum err read_list(struct builder *builder, uint32_t depth, struct tree_node **out_node)
{
    __auto_type start = &builder->event.data.sequence_start;
    TRY(begin_node(builder, TREE_LIST, start->anchor, start->tag, out_node));
    TRY(advance(builder));
    while (builder->event.type != YAML_SEQUENCE_END_EVENT) {
        struct tree_item item = {0};
        TRY(read_node(builder, depth + 1, &item.value));
        TRY(add_item(builder, *out_node, item));
    }
    return OK;
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by TREE_DEPTH_MAX */
static enum err read_mapping(struct builder *builder, uint32_t depth, struct tree_node **out_node)
{
    __auto_type start = &builder->event.data.mapping_start;
    const struct tree_node *merged = NULL;
    json_auto_t *keys = json_object();
    TRY(begin_node(builder, TREE_MAPPING, start->anchor, start->tag, out_node));
    TRY(advance(builder));
    while (builder->event.type != YAML_MAPPING_END_EVENT) {
        struct tree_item item = {0};
        TRY(read_node(builder, depth + 1, &item.key));
        if (item.key->text == NULL)
            return fail(builder, item.key->line, "a key must be text, not a list or mapping");
        bool merges = item.key->is_plain && strcmp(item.key->text, "<<") == 0;
        if (merges ? merged != NULL : !add_key(keys, item.key)) {
            AUTO_STRING excerpt = tree_excerpt(item.key->text);
            AUTO_STRING cause = mem_format("the key '%s' is repeated", excerpt);
            return fail(builder, item.key->line, cause);
        }
        TRY(read_node(builder, depth + 1, &item.value));
        if (merges)
            merged = item.value;
        else
            TRY(add_item(builder, *out_node, item));
    }
    return merged != NULL ? merge(builder, *out_node, keys, merged) : OK;
}

static enum err read_alias(struct builder *builder, const struct tree_node **out_node)
{
    const char *name = (const char *)builder->event.data.alias.anchor;
    for (uint32_t i = builder->anchor_count; i-- > 0;) {
        *out_node = builder->anchors[i];
        if (strcmp((*out_node)->anchor, name) == 0)
            return advance(builder);
    }
    return fail_here(builder,
                     "the alias names no earlier anchor; quote a value that starts with *");
}

/* From the node's first event to the one after its last.
 * NOLINTNEXTLINE(misc-no-recursion): bounded by TREE_DEPTH_MAX */
static enum err read_node(struct builder *builder, uint32_t depth,
                          const struct tree_node **out_node)
{
    struct tree_node *node = NULL;
    yaml_event_type_t type = builder->event.type;
    if (depth > TREE_DEPTH_MAX)
        return fail_here(builder, "lists and mappings are nested too deeply");
    if (type == YAML_ALIAS_EVENT)
        return read_alias(builder, out_node);
    if (type == YAML_SEQUENCE_START_EVENT) {
        TRY(read_list(builder, depth, &node));
    } else if (type == YAML_MAPPING_START_EVENT) {
        TRY(read_mapping(builder, depth, &node));
    } else {
        assert(type == YAML_SCALAR_EVENT);
        TRY(read_scalar(builder, &node));
    }
    static_assert(ANCHORS_MAX == 256, "the message names the limit");
    if (node->anchor != NULL && builder->anchor_count == ANCHORS_MAX)
        return fail(builder, node->line, "the file has more than 256 anchors");
    if (node->anchor != NULL)
        builder->anchors[builder->anchor_count++] = node;
    *out_node = node;
    return advance(builder);
}

/* Empty documents are skipped, since templates leave a `---` behind. */
static enum err read_stream(struct builder *builder, const struct tree_node **out_root)
{
    struct tree_node *empty = NULL;
    TRY(advance(builder));
    TRY(begin_node(builder, TREE_NULL, NULL, NULL, &empty));
    const struct tree_node *root = empty;
    TRY(advance(builder));
    while (builder->event.type == YAML_DOCUMENT_START_EVENT) {
        const struct tree_node *document = NULL;
        TRY(advance(builder));
        TRY(read_node(builder, 0, &document));
        if (document->kind != TREE_NULL && root != empty)
            return fail(builder, document->line, "the file has several documents; merge them");
        if (document->kind != TREE_NULL)
            root = document;
        TRY(advance(builder));
    }
    *out_root = root;
    return OK;
}

/* --- surrogate pairs --- */

enum { ESCAPE_BYTES = 6 }; /* of \uXXXX */

/* The UTF-16 code unit of the escape at the start of `text`; 0 if there is none. */
static uint32_t escaped_unit(struct slice text)
{
    uint8_t unit[2];
    if (!slice_starts_with(text, SLICE_LITERAL("\\u")) ||
        text_parse_hex(slice_skip(slice_first(text, ESCAPE_BYTES), 2), unit, sizeof unit) != OK)
        return 0;
    return (uint32_t)unit[0] << 8 | unit[1];
}

/* JSON writes a character above U+FFFF as a surrogate pair (RFC 8259 §7), which libyaml rejects.
 * Copy `text` with YAML's \UXXXXXXXX for each pair. */
static void join_surrogates(struct slice text, struct bytes *out)
{
    while (text.bytes > 0) {
        uint32_t high = escaped_unit(text) - 0xd800;
        uint32_t low = escaped_unit(slice_skip(text, ESCAPE_BYTES)) - 0xdc00;
        size_t taken = text.data[0] == '\\' ? 2 : slice_find(text, '\\');
        if (high < 0x400 && low < 0x400) {
            bytes_append_format(out, "\\U%08X", 0x10000 + (high << 10) + low);
            taken = (size_t)2 * ESCAPE_BYTES;
        } else {
            bytes_append(out, slice_first(text, taken));
        }
        text = slice_skip(text, taken);
    }
}

/* --- trees --- */

static enum err build(struct builder *builder, const struct tree_node **out_root)
{
    struct slice text = builder->text;
    int initialized = yaml_parser_initialize(&builder->parser);
    assert(initialized == 1); /* it fails only without memory */
    yaml_parser_set_input_string(&builder->parser, text.bytes > 0 ? text.data : (const uint8_t *)"",
                                 text.bytes);
    enum err err = read_stream(builder, out_root);
    yaml_event_delete(&builder->event);
    yaml_parser_delete(&builder->parser);
    return err;
}

enum err yaml_tree_parse(struct yaml_tree *tree, const char *file, struct slice text,
                         const struct tree_node **out_root, char **out_error)
{
    assert(text.bytes < TREE_WEIGHT_MAX);
    struct builder builder = {.tree = tree, .file = file, .text = text};
    enum err err = build(&builder, out_root);
    if (builder.met_bad_escape) {
        AUTO_VALUE(bytes) joined = {.max = text.bytes};
        join_surrogates(text, &joined);
        mem_free(builder.error);
        builder = (struct builder){
            .tree = tree, .file = file, .text = bytes_slice(&joined), .is_joined = true};
        err = build(&builder, out_root);
        explicit_bzero(joined.data, joined.bytes);
    }
    if (err != OK)
        *out_error = builder.error;
    return err;
}

void yaml_tree_deinit(struct yaml_tree *tree)
{
    while (tree->nodes != NULL) {
        struct tree_node *node = tree->nodes;
        tree->nodes = node->next;
        secret_free(node->text);
        mem_free(node->anchor);
        mem_free(node->items);
        mem_free(node);
    }
}

const struct tree_node *tree_get(const struct tree_node *mapping, const char *key)
{
    for (uint32_t i = 0; mapping->kind == TREE_MAPPING && i < mapping->count; i++) {
        if (strcmp(mapping->items[i].key->text, key) == 0)
            return mapping->items[i].value;
    }
    return NULL;
}

char *tree_excerpt(const char *text)
{
    enum { EXCERPT_BYTES_MAX = 128 };
    size_t bytes = strspn(text, " ");
    bytes += strcspn(text + bytes, ":=; \t\n\"'\xc2"); /* the last begins a no-break space */
    bytes += text[bytes] == ':' || text[bytes] == '=' || text[bytes] == ' ';
    bytes = bytes < EXCERPT_BYTES_MAX ? bytes : EXCERPT_BYTES_MAX;
    return mem_format("%.*s%s", (int)bytes, text, text[bytes] != '\0' ? "..." : "");
}
