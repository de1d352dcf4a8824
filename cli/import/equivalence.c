/* See equivalence.h. Both sides are reduced to a text with sorted children. The parsers bound the
 * depth of the recursion. */
#include "equivalence.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "s3/date.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

struct terms {
    char **texts;
    size_t count, capacity, bytes;
};

/* Takes `text`, and ignores NULL. */
static void terms_add(struct terms *terms, char *text)
{
    if (text == NULL)
        return;
    ARRAY_APPEND(terms->texts, terms->count, terms->capacity, text);
    terms->bytes += strlen(text);
}

static int by_text(const void *left, const void *right)
{
    return strcmp(*(char *const *)left, *(char *const *)right);
}

/* "NAME(TERM...)". Releases the terms. */
static char *terms_join(struct terms *terms, const char *name)
{
    AUTO_VALUE(bytes) text = {.max = strlen(name) + terms->bytes + 3};
    if (terms->count > 1)
        qsort(terms->texts, terms->count, sizeof *terms->texts, by_text);
    bytes_append_format(&text, "%s(", name);
    for (size_t i = 0; i < terms->count; i++) {
        bytes_append_text(&text, terms->texts[i]);
        mem_free(terms->texts[i]);
    }
    bytes_append_byte(&text, ')');
    mem_free(terms->texts);
    return slice_to_text(bytes_slice(&text));
}

/* The length makes the text unambiguous. */
static char *leaf(const char *text)
{
    return mem_format("%zu:%s", strlen(text), text);
}

static char *reduce_text(const char *name, const char *text)
{
    uint64_t ms = 0;
    bool is_free_text = strcmp(name, "Prefix") == 0 || strcmp(name, "Value") == 0;
    if (text[0] == '\0' || (!is_free_text && strcmp(text, "false") == 0))
        return NULL;
    if (strcmp(text, "0") == 0 &&
        (strcmp(name, "Days") == 0 || strcmp(name, "NoncurrentDays") == 0))
        return NULL; /* MinIO leaves it out */
    if (strcmp(name, "Date") == 0 && s3_date_parse_extended(slice_of_text(text), &ms))
        return mem_format("@%" PRIu64, ms);
    if (strcmp(name, "Name") == 0 &&
        (strcasecmp(text, "prefix") == 0 || strcasecmp(text, "suffix") == 0))
        return leaf(strcasecmp(text, "prefix") == 0 ? "prefix" : "suffix");
    return leaf(text);
}

static char *reduce_xml(const xmlNode *element);

/* The conditions of a rule mean the same with and without Filter and And around them. */
static void add_children(struct terms *terms, const xmlNode *element)
{
    for (const xmlNode *node = element->children; node != NULL; node = node->next) {
        const char *name = (const char *)node->name;
        if (node->type == XML_TEXT_NODE && node->prev == NULL && node->next == NULL)
            terms_add(terms, reduce_text((const char *)element->name, (const char *)node->content));
        else if (node->type != XML_ELEMENT_NODE)
            continue;
        else if (strcmp(name, "Filter") == 0 || strcmp(name, "And") == 0)
            add_children(terms, node);
        else
            terms_add(terms, reduce_xml(node));
    }
}

/* NULL: the element says nothing. */
static char *reduce_xml(const xmlNode *element)
{
    if (element == NULL || strcasecmp((const char *)element->name, "id") == 0)
        return NULL;
    struct terms terms = {0};
    add_children(&terms, element);
    return terms.count > 0 ? terms_join(&terms, (const char *)element->name) : NULL;
}

bool equivalent_xml(const xmlNode *a, const xmlNode *b)
{
    AUTO_STRING left = reduce_xml(a);
    AUTO_STRING right = reduce_xml(b);
    return slice_equal(slice_of_text(left), slice_of_text(right));
}

static char *reduce_json(json_t *value)
{
    struct terms terms = {0};
    if (json_is_array(value) && json_array_size(value) == 1)
        return reduce_json(json_array_get(value, 0));
    if (!json_is_array(value) && !json_is_object(value)) {
        char *text = json_dumps(value, JSON_ENCODE_ANY);
        char *reduced = leaf(text != NULL ? text : "");
        mem_free(text);
        return reduced;
    }
    for (size_t i = 0; i < json_array_size(value); i++)
        terms_add(&terms, reduce_json(json_array_get(value, i)));
    for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at)) {
        AUTO_STRING name = leaf(json_object_iter_key(at));
        AUTO_STRING member = reduce_json(json_object_iter_value(at));
        terms_add(&terms, mem_format("%s=%s", name, member));
    }
    return terms_join(&terms, "");
}

bool equivalent_json(json_t *a, json_t *b)
{
    AUTO_STRING left = reduce_json(a);
    AUTO_STRING right = reduce_json(b);
    return strcmp(left, right) == 0;
}
