/* A hint that spares a list of buckets, users or keys the rows that its caller would discard.
 *
 * The list has every row that matches a part of the selection. It may have any other row too, and
 * has all of them below FEATURE_LIST_DETAILS, so the caller still examines each. */
#pragma once
#include "base/bytes.h"

enum { SELECTION_BYTES_MAX = 16 << 10 };

/* The numbers are sent to other hosts. */
enum selection_term {
    /* A bucket's policy or a user's record has this as a JSON string, or between the slashes of
     * one; `*` counts only as a whole string. Or a key belongs to the user of this name. Or a
     * bucket has this owner, which has a slash. */
    SELECT_WORD = 1,
    SELECT_NAME = 2,
    SELECT_PREFIX = 3, /* of the name */
};

/* Zero-initialized, it selects all rows. */
struct selection {
    bool is_narrowed;
    uint32_t kinds;     /* BUCKET_CONFIG_BIT: the buckets that have one of these */
    struct slice terms; /* each an enum selection_term, its text and a NUL */
};

static inline struct selection selection_of_kinds(uint32_t kinds)
{
    return (struct selection){.is_narrowed = true, .kinds = kinds};
}

/* `terms` starts empty, with room for SELECTION_BYTES_MAX. */
static inline void selection_add(struct bytes *terms, enum selection_term term, struct slice text)
{
    bytes_append_byte(terms, (uint8_t)term);
    bytes_append(terms, slice_first(text, slice_find(text, 0)));
    bytes_append_byte(terms, 0);
}

/* It borrows the terms, and selects all rows if they did not fit. */
static inline struct selection selection_of(uint32_t kinds, const struct bytes *terms)
{
    return terms->overflow ? (struct selection){0}
                           : (struct selection){true, kinds, bytes_slice(terms)};
}
