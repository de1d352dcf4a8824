/* Definitions of notification targets, as administrators write them
 * (docs/reference/notification-targets.md).
 *
 * A definition is a JSON object with `name`, `max_events` (an integer), `when_full`, and the
 * strings and booleans that target_config.c lists. The string "" is unset.
 *
 * Functions with `out_error` append the cause of every failure to it, as a phrase that can follow
 * "cannot X: " and contains no secret. It needs room for TARGET_ERROR_BYTES_MAX. */
#pragma once
#include "meta/events.h"

#include <jansson.h>

enum { TARGET_ERROR_BYTES_MAX = 512 };

/* Validate a complete definition without any I/O. ERR_INVALID. */
enum err target_definition_check(json_t *definition, struct bytes *out_error);

enum target_store_mode {
    TARGET_CREATE,  /* ERR_EXISTS if the name is taken */
    TARGET_ENSURE,  /* create the target, or replace its whole definition */
    TARGET_COMPARE, /* store nothing, but report what TARGET_ENSURE would */
    /* Change only the given fields; ERR_NOT_FOUND. A new `url` or any new credential discards all
     * stored credentials, so that nobody can direct a stored secret to another server. */
    TARGET_UPDATE,
};

/* Validate and store a definition. An existing target keeps its queue and its rules, and is not
 * written if nothing differs; `out_changed` tells, and may be NULL.
 *
 * ERR_INVALID: the definition is invalid, or changes the type of a target. ERR_LIMIT: too many
 * targets. ERR_PRECONDITION: a concurrent
 * change; try again. Others as in meta/client.h. */
enum err target_definition_store(struct io *io, struct meta_client *meta, json_t *definition,
                                 enum target_store_mode mode, bool *out_changed,
                                 struct bytes *out_error);

/* What may be shown of a stored configuration: `url` without its path and query, `subject`,
 * `jetstream`, `credentials` ("none", "token" or "password"), `has_ca`, and the other fields of its
 * type. NULL if `config` cannot be decoded. */
json_t *target_definition_describe(struct slice config);

/* Append the cause and the remedy of an error of the metadata calls for targets. */
void target_append_cause(struct bytes *out, enum err err);

/* The fields of a definition besides `name`, up to a NULL. */
extern const char *const TARGET_DEFINITION_FIELDS[];
/* Whether this field of a definition is a boolean. */
bool target_field_is_boolean(const char *name);
/* "reject" or "drop". */
const char *target_when_full_name(enum event_when_full when_full);
