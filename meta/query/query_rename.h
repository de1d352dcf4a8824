/* The queries behind meta/rename.h. */
#pragma once
#include "query.h"
#include "rename_rows.h"

/* ERR_NOT_FOUND: the token is unused. */
struct rename_token_query {
    struct key_position destination;
    struct hash128 id;
    struct token_row row;
};
extern const struct query_type rename_token_query;
