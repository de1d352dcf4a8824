/* JSON that a client sent or a user wrote. */
#pragma once
#include "base/slice.h"
#include <jansson.h>

enum { JSON_PROBLEM_BYTES = JSON_ERROR_TEXT_LENGTH + 48 };

/* Why a text was refused, as "line L, column C: CAUSE" in printable ASCII. */
struct json_problem {
    char text[JSON_PROBLEM_BYTES];   /* it quotes no value, because that could be a secret */
    char quoted[JSON_PROBLEM_BYTES]; /* with the input at that position */
};

/* NULL: malformed, a name twice in an object, or brackets in brackets deeper than 16: jansson
 * descends by recursion, on the stack of a fiber. */
json_t *json_text_parse(struct slice text);
/* The same for an object. It skips what editors put around a file, such as a byte order mark.
 * out_problem is set if the result is NULL. */
json_t *json_text_parse_object(struct slice text, struct json_problem *out_problem);
struct slice json_text_string(const json_t *string);
