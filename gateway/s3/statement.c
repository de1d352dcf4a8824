/* See s3/statement.h. */
#include "s3/statement.h"

#include "base/mem.h"
#include "policy_private.h"

#include <stdarg.h>
#include <string.h>

enum { NOTE_BYTES_MAX = 1024 };

json_t *statement_list(json_t *object, const char *name)
{
    json_t *value = json_object_get(object, name);
    if (value != NULL && !json_is_array(value))
        (void)json_object_set_new(object, name, json_pack("[O]", value));
    return json_object_get(object, name);
}

const char *statement_text(const json_t *list, size_t index)
{
    const char *text = json_string_value(json_array_get(list, index));
    return text != NULL ? text : "";
}

bool statement_contains(const json_t *list, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (strcmp(statement_text(list, i), text) == 0)
            return true;
    }
    return false;
}

void statement_add(json_t *list, const char *text)
{
    if (!statement_contains(list, text))
        (void)json_array_append_new(list, json_string_nocheck(text));
}

static bool is_text(const json_t *value, const char *text)
{
    return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

bool statement_denies(const json_t *statement)
{
    return is_text(json_object_get(statement, "Effect"), "Deny");
}

bool statement_any_denies(const json_t *policy)
{
    const json_t *statements = json_object_get(policy, "Statement");
    for (size_t i = 0; i < json_array_size(statements); i++) {
        if (statement_denies(json_array_get(statements, i)))
            return true;
    }
    return statement_denies(statements);
}

bool statement_is_for_everyone(json_t *statement)
{
    const json_t *principal = json_object_get(statement, "Principal");
    const json_t *names = json_object_get(principal, "AWS");
    return is_text(principal, "*") || is_text(names, "*") || statement_contains(names, "*");
}

static json_t *member_object(json_t *object, const char *name)
{
    if (json_object_get(object, name) == NULL)
        (void)json_object_set_new(object, name, json_object());
    return json_object_get(object, name);
}

void statement_require(json_t *statement, const char *comparison, const char *key,
                       const char *value)
{
    json_t *keys = member_object(member_object(statement, "Condition"), comparison);
    (void)json_object_set_new(keys, key, json_string(value));
}

void statement_note(json_t *notes, size_t index, const char *format, ...)
{
    char text[NOTE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* can be cut */
    va_end(arguments);
    AUTO_STRING line = mem_format("statement %zu %s", index + 1, text);
    statement_add(notes, line);
}

json_t *statement_document(struct slice stored)
{
    json_t *document = NULL;
    if (stored.bytes == 0 || policy_read_json(&stored, NULL, &document) != S3_OK)
        return NULL;
    (void)statement_list(document, "Statement"); /* a value, not a result */
    return document;
}
