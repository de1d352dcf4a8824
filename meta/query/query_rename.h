/* The queries behind meta/rename.h. */
#pragma once
#include "query.h"
#include "rename_rows.h"

/* ERR_NOT_FOUND: the token is unused. */
struct rename_token_query {
    struct key_position at; /* the destination, or the start of its bucket */
    struct hash128 id;
    struct token_row row;
};
extern const struct query_type rename_token_query;

/* The encoded struct rename_lock_row of a key. ERR_NOT_FOUND. */
struct rename_lock_query {
    struct key_position source;
    struct query_value row;
};
extern const struct query_type rename_lock_query;

/* Advance `at` to the range's next locked key that starts with `prefix`. ERR_NOT_FOUND. */
struct next_rename_lock_query {
    struct slice prefix;
    struct key_bound at;
};
extern const struct query_type next_rename_lock_query;

enum rename_outcome {
    RENAME_UNDECIDED,
    RENAME_COMMITTED,
    RENAME_ABORTED, /* or finished, in which case its lock is gone */
};
struct rename_outcome_query {
    struct key_position destination;
    uint64_t intent;
    enum rename_outcome outcome;
    uint64_t generation, site_generation; /* of the commit */
};
extern const struct query_type rename_outcome_query;

/* Advance `at` and `intent` to the group's next receipt. ERR_NOT_FOUND: there is none. */
struct rename_receipt_query {
    struct key_bound at;
    uint64_t intent;
    struct key_bound source;
};
extern const struct query_type rename_receipt_query;
