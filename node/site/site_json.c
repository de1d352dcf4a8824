/* See site_json.h. */
#include "site_json.h"

#include "base/encode.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/date.h"

const char *site_text(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

uint64_t site_number(const json_t *object, const char *name)
{
    json_int_t number = json_integer_value(json_object_get(object, name));
    return number > 0 ? (uint64_t)number : 0;
}

bool site_flag(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

json_t *site_id_json(uint64_t id)
{
    uint8_t raw[sizeof id];
    char text[2 * sizeof id + 1];
    store_u64(raw, id);
    text_hex(slice_of(raw, sizeof raw), text);
    return json_string(text);
}

uint64_t site_id(const json_t *object, const char *name)
{
    uint8_t raw[sizeof(uint64_t)];
    return text_parse_hex(slice_of_text(site_text(object, name)), raw, sizeof raw) == OK
               ? load_u64(raw)
               : 0;
}

json_t *site_time_json(uint64_t ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    if (ms == 0)
        return json_null();
    s3_date_format_extended(ms, text);
    return json_string(text);
}

json_t *site_exact_time_json(uint64_t ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(ms, text);
    return ms == 0
               ? json_null()
               : json_sprintf("%.*s.%03uZ", (int)strcspn(text, "."), text, (unsigned)(ms % 1000));
}

json_t *site_bytes_json(struct slice value)
{
    AUTO_VALUE(bytes) text = {.max = 2 * value.bytes + 4};
    if (value.bytes == 0)
        return json_string("");
    text_base64(&text, value);
    return json_stringn((const char *)text.data, text.bytes);
}

enum err site_bytes(const json_t *object, const char *name, struct bytes *out)
{
    struct slice text = slice_of_text(site_text(object, name));
    if (text.bytes == 0)
        return OK;
    AUTO_STRING raw = mem_alloc(text.bytes);
    size_t bytes = 0;
    TRY(text_parse_base64(text, (uint8_t *)raw, text.bytes, &bytes));
    bytes_append(out, slice_of(raw, bytes));
    explicit_bzero(raw, bytes); /* it can be a secret */
    return out->overflow ? FAIL(ERR_INVALID, "a value from the other site is too long") : OK;
}

void site_set(json_t *object, const char *name, json_t *value)
{
    (void)json_object_set_new(object, name, value); /* see the header */
}

void site_set_number(json_t *object, const char *name, uint64_t number)
{
    site_set(object, name, json_integer((json_int_t)(number < INT64_MAX ? number : INT64_MAX)));
}

json_t *site_message_json(const char *text, size_t bytes_max)
{
    AUTO_STRING copy = slice_to_text(slice_first(slice_of_text(text), bytes_max));
    json_auto_t *valid = json_string(copy);
    for (char *at = copy; *at != '\0'; at++) {
        unsigned char byte = (unsigned char)*at;
        if (byte < ' ' || byte == 0x7f || (valid == NULL && byte > 0x7f))
            *at = '?';
    }
    return json_string(copy);
}
