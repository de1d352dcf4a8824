/* See s3/json_text.h. */
#include "s3/json_text.h"

#include "base/secret_file.h"

#include <stdio.h>
#include <string.h>

enum { DEPTH_MAX = 16 };

/* The offset of the first bracket that is nested too deeply, or text.bytes. */
static size_t find_deep_bracket(struct slice text)
{
    bool in_string = false;
    uint32_t depth = 0;
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        bool opens = !in_string && (c == '[' || c == '{');
        bool closes = !in_string && (c == ']' || c == '}');
        if (in_string && c == '\\')
            i++;
        else if (c == '"')
            in_string = !in_string;
        if (opens && ++depth > DEPTH_MAX)
            return i;
        if (closes && depth-- == 0)
            break; /* jansson stops here too, and reports the position */
    }
    return text.bytes;
}

/* On failure, error->position counts the bytes up to and including the faulty one. */
static json_t *parse(struct slice text, json_error_t *error)
{
    size_t deep = find_deep_bracket(text);
    if (text.bytes == 0)
        *error = (json_error_t){.text = "the document is empty"};
    else if (deep < text.bytes)
        *error = (json_error_t){.position = (int)deep + 1, .text = "nested too deeply"};
    else
        return json_loadb((const char *)text.data, text.bytes, JSON_REJECT_DUPLICATES, error);
    return NULL;
}

json_t *json_text_parse(struct slice text)
{
    json_error_t error;
    return parse(text, &error);
}

/* `read` ends with the faulty character. Columns count characters, as editors do. */
static void describe(struct slice read, const json_error_t *error, struct json_problem *out)
{
    unsigned line = 1, column = 0;
    if (slice_starts_with(read, SLICE_LITERAL(SECRET_BYTE_ORDER_MARK)))
        read = slice_skip(read, strlen(SECRET_BYTE_ORDER_MARK));
    for (size_t i = 0; i < read.bytes; i++) {
        line += read.data[i] == '\n';
        column = read.data[i] == '\n' ? 0 : column + ((read.data[i] & 0xc0) != 0x80);
    }
    (void)snprintf(out->quoted, sizeof out->quoted, "line %u, column %u: %s", line,
                   column > 0 ? column : 1, error->text);
    for (char *c = out->quoted; *c != '\0'; c++) /* jansson can cut inside a character */
        if ((uint8_t)*c < ' ' || (uint8_t)*c > '~')
            *c = '?';
    memcpy(out->text, out->quoted, strlen(out->quoted) + 1);
    char *quotation = strstr(out->text, " near '");
    if (quotation != NULL && json_error_code(error) != json_error_duplicate_key)
        *quotation = '\0';
}

json_t *json_text_parse_object(struct slice text, struct json_problem *out_problem)
{
    struct slice trimmed = secret_trim(text);
    json_error_t error = {.position = 1, .text = "'{' expected"};
    json_t *object = trimmed.bytes == 0 || trimmed.data[0] == '{' ? parse(trimmed, &error) : NULL;
    if (object == NULL) {
        size_t start = trimmed.bytes > 0 ? (size_t)(trimmed.data - text.data) : 0;
        describe(slice_first(text, start + (size_t)error.position), &error, out_problem);
    }
    return object;
}

struct slice json_text_string(const json_t *string)
{
    return slice_of(json_string_value(string), json_string_length(string));
}
