/* Fields of the documents that sites exchange. One that is missing or has another type reads as
 * empty or zero. Every `object` may be NULL. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"

#include <jansson.h>

const char *site_text(const json_t *object, const char *name);
uint64_t site_number(const json_t *object, const char *name);
bool site_flag(const json_t *object, const char *name);

/* Any 64 bits, in hexadecimal. */
json_t *site_id_json(uint64_t id);
uint64_t site_id(const json_t *object, const char *name);

/* ISO 8601, or null for 0. */
json_t *site_time_json(uint64_t ms);
/* With its milliseconds, so that it names the same point when it is passed back. */
json_t *site_exact_time_json(uint64_t ms);
/* Any bytes, in base64. */
json_t *site_bytes_json(struct slice value);
/* Append them to *out. ERR_INVALID: malformed, or too many. */
enum err site_bytes(const json_t *object, const char *name, struct bytes *out);

/* Takes `value`. Setting fails only without memory. */
void site_set(json_t *object, const char *name, json_t *value);
void site_set_number(json_t *object, const char *name, uint64_t number);
/* At most `bytes_max` of `text`, with '?' for control characters and for what is not UTF-8. */
json_t *site_message_json(const char *text, size_t bytes_max);
