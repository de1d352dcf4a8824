/* `NOUN show NAME` is the noun's list, reduced to the entries with that name. */
#pragma once
#include <jansson.h>
#include <stdbool.h>

enum { SELECTION_LISTS_MAX = 2, SELECTION_FIELDS_MAX = 3 };

struct admin_selection {
    const char *lists[SELECTION_LISTS_MAX];   /* arrays of the response */
    const char *fields[SELECTION_FIELDS_MAX]; /* of their entries; any of them may have the name */
    bool (*is_called)(const json_t *entry, const char *name); /* optional: further names */
};

/* Remove the other entries from the lists of `response`, and return a new object with only those
 * lists. NULL after a line on standard error if no entry has the name. */
json_t *admin_select(const struct admin_selection *selection, const char *noun, const char *name,
                     json_t *response);
/* Whether `name` is the entry's "address" without the port. */
bool admin_host_is_called(const json_t *entry, const char *name);
