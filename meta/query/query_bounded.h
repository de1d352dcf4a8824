/* A swept query together with the end of the key range that its caller expects:
 *
 *     | end | kind | arguments ... |
 *
 * The results are those of that query. ERR_MOVED: the group ends elsewhere. */
#pragma once
#include "query.h"

struct bounded_query {
    struct key_position end;
    const struct query_type *type;
    void *query;
    bool owns_query; /* it was decoded */
};
/* For types with and without `is_scan`. */
extern const struct query_type bounded_scan_query, bounded_point_query;
