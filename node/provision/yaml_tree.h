/* A YAML or JSON document as a tree whose nodes know their line. libyaml does the parsing.
 *
 * Scalars stay text, so `no`, `010` and `2012-10-17` mean what the reader of the field expects.
 * Aliases and merge keys (<<) are resolved. Tags, repeated keys and more documents are errors. */
#pragma once
#include "base/err.h"
#include "base/slice.h"

enum {
    TREE_DEPTH_MAX = 15,
    TREE_ITEMS_MAX = 16384,    /* of one list or mapping */
    TREE_WEIGHT_MAX = 4 << 20, /* nodes and bytes of text, with every alias expanded */
};

enum tree_kind { TREE_NULL, TREE_TEXT, TREE_LIST, TREE_MAPPING };

struct tree_node {
    enum tree_kind kind;
    const char *file;
    uint32_t line, column; /* from 1 */
    char *text;            /* of a scalar, also a null one: UTF-8 without NUL */
    bool is_plain;         /* the scalar had no quotes */
    uint32_t count;
    struct tree_item {
        const struct tree_node *key; /* a scalar; NULL in a list */
        const struct tree_node *value;
    } *items;

    /* For the parser. */
    char *anchor;
    uint32_t height, weight;
    struct tree_node *next;
};

/* Owns the nodes of any number of documents. Starts all zero. */
struct yaml_tree {
    struct tree_node *nodes;
    size_t merged_weight; /* of the keys that << has examined; at most TREE_WEIGHT_MAX */
};
/* Wipes the texts, which can be secrets. */
void yaml_tree_deinit(struct yaml_tree *tree);

/* Parse `text`, which is UTF-8 or has a byte order mark. An empty document is a null node.
 * file       its name, borrowed for the life of the tree.
 * out_error  on ERR_INVALID, "FILE:LINE: cause"; release it with mem_free. */
enum err yaml_tree_parse(struct yaml_tree *tree, const char *file, struct slice text,
                         const struct tree_node **out_root, char **out_error);

/* The value of `key`; NULL if there is none, or `mapping` is another kind of node. */
const struct tree_node *tree_get(const struct tree_node *mapping, const char *key);

/* A key or name as messages may quote it. A missing space or colon joins a key with its value,
 * which can be a secret, so the result ends at the first separator. Release it with mem_free. */
char *tree_excerpt(const char *text);
