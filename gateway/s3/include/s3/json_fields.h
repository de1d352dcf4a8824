/* Fields of a JSON object. One that is missing or has another type reads as empty or zero. */
#pragma once
#include "base/slice.h"
#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* Borrowed from `object`, which may be NULL. */
static inline const char *text_or(const json_t *object, const char *name, const char *fallback)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : fallback;
}

static inline const char *text_of(const json_t *object, const char *name)
{
    return text_or(object, name, "");
}

static inline struct slice text_slice_of(const json_t *object, const char *name)
{
    return slice_of_text(text_or(object, name, NULL));
}

/* `object` may be NULL. */
static inline uint64_t number_of(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(object, name));
}

/* `object` may be NULL. */
static inline bool flag_of(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}
