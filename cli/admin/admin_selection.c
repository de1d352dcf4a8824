/* See admin_selection.h. */
#include "admin_selection.h"

#include "admin_show.h"
#include "base/mem.h"
#include "base/slice.h"
#include "s3/json_fields.h"

#include <string.h>

bool admin_host_is_called(const json_t *entry, const char *name)
{
    const char *address = text_of(entry, "address");
    const char *port = strrchr(address, ':');
    return port != NULL && slice_equal_text(slice_of(address, (size_t)(port - address)), name);
}

static bool has_name(const struct admin_selection *selection, const json_t *entry, const char *name)
{
    for (size_t i = 0; i < SELECTION_FIELDS_MAX && selection->fields[i] != NULL; i++) {
        const json_t *value = json_object_get(entry, selection->fields[i]);
        AUTO_STRING number = json_is_integer(value)
                                 ? mem_format("%" JSON_INTEGER_FORMAT, json_integer_value(value))
                                 : NULL;
        const char *text = number != NULL ? number : json_string_value(value);
        if (text != NULL && strcmp(text, name) == 0)
            return true;
    }
    return selection->is_called != NULL && selection->is_called(entry, name);
}

json_t *admin_select(const struct admin_selection *selection, const char *noun, const char *name,
                     json_t *response)
{
    json_auto_t *selected = json_object();
    size_t count = 0;
    for (size_t i = 0; i < SELECTION_LISTS_MAX && selection->lists[i] != NULL; i++) {
        json_t *list = json_object_get(response, selection->lists[i]);
        for (size_t k = json_array_size(list); k > 0; k--) {
            if (!has_name(selection, json_array_get(list, k - 1), name))
                (void)json_array_remove(list, k - 1); /* it exists */
        }
        count += json_array_size(list);
        (void)json_object_set(selected, selection->lists[i], list); /* fails for an absent list */
    }
    if (count > 0)
        return json_incref(selected);
    fputs("shale: cannot show '", stderr);
    admin_print_text(stderr, name);
    fprintf(stderr, "': not found; see `shale admin %s list`\n", noun);
    return NULL;
}
