/* The query of meta/usage.h. */
#pragma once
#include "meta/usage.h"
#include "query.h"

/* meta_usage_list */
struct usage_list_query {
    const uint64_t *ids;
    uint32_t count;
    uint64_t *own; /* `ids` of a decoded query */

    struct usage_page *page;
};
extern const struct query_type usage_list_query;
/* One group's part of it once the root has split: the volumes on its repair list, live or not. It
 * has no arguments. */
extern const struct query_type incomplete_classes_query;
