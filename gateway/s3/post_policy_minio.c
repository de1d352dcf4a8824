/* See post_policy_minio.h. Jansson's setters fail only without memory. */
#include "post_policy_minio.h"

#include "s3/json_text.h"

struct slice post_policy_join_lines(struct slice base64, struct bytes *storage)
{
    for (size_t i = 0; i < base64.bytes; i++) {
        if (base64.data[i] != '\r' && base64.data[i] != '\n')
            bytes_append_byte(storage, base64.data[i]);
    }
    return bytes_slice(storage);
}

/* A second spelling of the name stays, and makes the policy invalid. */
static void respell_member(json_t *document, const char *name)
{
    const char *found = NULL;
    json_t *value = NULL;
    if (json_object_get(document, name) != NULL)
        return;
    json_object_foreach(document, found, value)
    {
        if (slice_equal_nocase(slice_of_text(found), slice_of_text(name))) {
            json_incref(value);
            (void)json_object_del(document, found);
            (void)json_object_set_new(document, name, value);
            return;
        }
    }
}

/* Rounded towards the inside of the range. A negative maximum stays invalid. */
static void respell_bound(json_t *condition, size_t index, bool is_minimum)
{
    const json_t *bound = json_array_get(condition, index);
    double value = json_number_value(bound);
    if (is_minimum && value < 0)
        (void)json_array_set_new(condition, index, json_integer(0));
    if (!json_is_real(bound) || value < 0)
        return;
    json_int_t bytes = value < 0x1p62 ? (json_int_t)value : INT64_MAX;
    if (is_minimum && bytes < INT64_MAX && (double)bytes < value)
        bytes++;
    (void)json_array_set_new(condition, index, json_integer(bytes));
}

static void append_condition(json_t *conditions, json_t *condition)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(condition, name, value)
    {
        (void)json_array_append_new(conditions, json_pack("{s:O}", name, value));
    }
    if (json_is_object(condition))
        return;
    if (slice_equal_nocase(json_text_string(json_array_get(condition, 0)),
                           SLICE_LITERAL("content-length-range"))) {
        respell_bound(condition, 1, true);
        respell_bound(condition, 2, false);
    }
    (void)json_array_append(conditions, condition);
}

void post_policy_respell(json_t *document)
{
    respell_member(document, "expiration");
    respell_member(document, "conditions");
    const json_t *given = json_object_get(document, "conditions");
    if (!json_is_array(given))
        return;
    json_t *conditions = json_array();
    for (size_t i = 0; i < json_array_size(given); i++)
        append_condition(conditions, json_array_get(given, i));
    (void)json_object_set_new(document, "conditions", conditions);
}
