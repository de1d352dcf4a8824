/* Queries about identities, users, groups and policies. Secrets are returned as they are stored.
 * Contracts: meta/client.h. */
#pragma once
#include "query.h"

/* The identity with an access key, or the root identity. */
struct identity_find_query {
    bool wants_root;
    struct slice access_key;

    struct identity identity;
};
extern const struct query_type identity_find_query;

/* meta_access_revision */
struct access_revision_query {
    uint64_t revision;
};
extern const struct query_type access_revision_query;

/* meta_access_find */
struct access_find_query {
    enum access_kind kind;
    struct slice name;

    struct query_value value;
};
extern const struct query_type access_find_query;

/* meta_access_list */
struct access_list_query {
    enum access_kind kind;
    struct slice after;
    bool with_options;          /* meta_access_select; FEATURE_LIST_DETAILS */
    struct selection selection; /* only with that */

    struct access_page *page;
};
extern const struct query_type access_list_query;
