/* Whether two servers hold the same setting, although each writes it in its own way. Pure. */
#pragma once
#include <jansson.h>
#include <libxml/tree.h>
#include <stdbool.h>

/* Ignores order, rule ids, the form of dates, and elements that are empty or "false". NULL is
 * equivalent to a document with nothing in it. */
bool equivalent_xml(const xmlNode *a, const xmlNode *b);
/* Ignores the order of members and of arrays, and treats a value like an array of that value. */
bool equivalent_json(json_t *a, json_t *b);
