/* The names of storage classes: Amazon's (meta/storage_class.h) and those that an operator has
 * added. Objects store the id, so an id keeps its name for ever. Errors: meta/client.h. */
#pragma once
#include "meta/client.h"
#include "meta/storage_class.h"

struct class_names {
    /* By id - STORAGE_CLASS_CUSTOM_MIN; an empty string is an unused id. */
    char custom[STORAGE_CLASS_COUNT - STORAGE_CLASS_CUSTOM_MIN][STORAGE_CLASS_NAME_BYTES_MAX + 1];
    uint32_t custom_count;
};

/* All custom names, in one read of a single row. */
enum err meta_class_names(struct io *io, struct meta_client *client, struct class_names *out_names);

/* The same, but names that were added after that of `id` may be missing, which usually spares the
 * read. */
enum err meta_class_names_through(struct io *io, struct meta_client *client, uint8_t id,
                                  struct class_names *out_names);

/* All names from the value of SETTING_CLASS_NAMES. */
enum err class_names_decode(struct slice value, struct class_names *out_names);

/* The name of any class; NULL for an unused id. */
const char *class_name(const struct class_names *names, uint8_t id);

/* Whether a custom class can have this name: a capital letter, then capital letters, digits and
 * underscores, STORAGE_CLASS_NAME_BYTES_MAX in all. */
bool class_name_is_valid(struct slice name);

/* The id of a class; Amazon's names cost no read. ERR_NOT_FOUND. */
enum err meta_class_find(struct io *io, struct meta_client *client, struct slice name,
                         uint8_t *out_id);

/* The same, but an unknown name is added. ERR_INVALID: not a valid name. ERR_LIMIT: all ids are
 * used. */
enum err meta_class_add(struct io *io, struct meta_client *client, struct slice name,
                        uint8_t *out_id);
