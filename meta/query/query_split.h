/* The queries of a group's bounds and of the root's directory; see meta/ranges.h. */
#pragma once
#include "query.h"
#include "split_rows.h"

struct bounds_query {
    struct bounds bounds;
};
extern const struct query_type bounds_query;

struct directory_query {
    uint64_t known_version; /* unless it is 0: ERR_EXISTS while the directory has this version */
    struct range_directory *directory;
};
extern const struct query_type directory_query;

struct size_query {
    bool wants_middle;
    struct bounds bounds;
    uint64_t bytes;
    bool has_middle;
    struct key_bound middle;
};
extern const struct query_type size_query;
