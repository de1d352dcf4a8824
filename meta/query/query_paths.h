/* The query behind meta/paths.h. */
#pragma once
#include "query.h"
#include "state_paths.h"

/* One range's part of a survey. */
struct paths_query {
    struct path_survey before, after;
};
extern const struct query_type paths_query;
