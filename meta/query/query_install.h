/* Queries about scopes and shares of usage. Contracts: state_install.h, state_usage.h. */
#pragma once
#include "query.h"
#include "state_install.h"

enum { PENDING_SCOPES_MAX = 256 };

/* state_scope_find */
struct scope_find_query {
    uint64_t scope;

    struct scope_status status;
    struct query_value command;
};
extern const struct query_type scope_find_query;

/* state_scope_version */
struct scope_version_query {
    uint64_t scope;

    uint64_t version;
};
extern const struct query_type scope_version_query;

/* state_scope_list_pending */
struct pending_scopes_query {
    uint64_t first;

    uint64_t scopes[PENDING_SCOPES_MAX];
    uint32_t count;
};
extern const struct query_type pending_scopes_query;

struct bucket_share {
    bool is_open;
    struct bucket_usage usage;
    struct bucket_quota quota;
};

/* The group's usage rows. Only those of buckets that its range meets have a meaning. */
struct bucket_shares_query {
    const uint64_t *ids;
    uint32_t count; /* at most META_BUCKET_USAGE_LIST_MAX */
    uint64_t *own;  /* `ids` of a decoded query */

    struct bucket_share *shares; /* one for each id */
};
extern const struct query_type bucket_shares_query;
