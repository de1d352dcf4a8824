/* See s3/json_footprint.h. */
#include "s3/json_footprint.h"

#include <string.h>

enum {
    OBJECT_BYTES = 224, /* with its first eight buckets */
    MEMBER_BYTES = 88,
    ARRAY_BYTES = 128, /* with room for eight elements */
    ELEMENT_BYTES = 12,
    STRING_BYTES = 72,
    SCALAR_BYTES = 32,
};

size_t json_footprint(json_t *value)
{
    size_t bytes = 0;
    if (json_is_object(value)) {
        for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at))
            bytes += MEMBER_BYTES + strlen(json_object_iter_key(at)) +
                     json_footprint(json_object_iter_value(at));
        return OBJECT_BYTES + bytes;
    }
    if (json_is_array(value)) {
        for (size_t i = 0; i < json_array_size(value); i++)
            bytes += ELEMENT_BYTES + json_footprint(json_array_get(value, i));
        return ARRAY_BYTES + bytes;
    }
    if (json_is_string(value))
        return STRING_BYTES + json_string_length(value);
    return value != NULL ? SCALAR_BYTES : 0;
}
