/* The queries of state_references.h. */
#pragma once
#include "query_block.h"
#include "state_references.h"

enum { SPANS_MAX = 4096, SPAN_VOLUMES_MAX = 4096 }; /* in the arguments of one query */

struct span_list {
    const struct volume_range *of;
    uint32_t count;
    struct volume_range *own; /* `of` of a decoded query */
};

/* --- swept --- */

struct references_find_query {
    struct block_ids ids;

    struct block_references *references; /* the caller's, one for each id */
    struct block_references *own;        /* `references` of a decoded query */
};
extern const struct query_type references_find_query;

struct references_list_query {
    struct span_list spans;
    uint64_t end;
    uint32_t max;

    struct block_page *page;
};
extern const struct query_type references_list_query;

struct references_probe_query {
    struct span_list spans;

    bool is_live[SPANS_MAX];
};
extern const struct query_type references_probe_query;

struct span_remains_query {
    struct volume_range span;

    struct span_remains remains;
};
extern const struct query_type span_remains_query;

/* Whether a group is cleaning up after a split. */
struct collection_query {
    uint64_t unused; /* 0.14.0 sends it, and reads it only below the floor */
    bool has_foreign_rows;
};
extern const struct query_type collection_query;

/* --- of the root --- */

struct blocks_identify_query {
    struct block_ids ids;

    struct block_identity *identities; /* the caller's, one for each id */
    struct block_identity *own;        /* `identities` of a decoded query */
};
extern const struct query_type blocks_identify_query;

/* The volume that stores each logical id, as in meta_block_locate. */
struct blocks_locate_query {
    struct block_ids ids;

    uint64_t *volumes; /* the caller's, one for each id */
    uint64_t *own;     /* `volumes` of a decoded query */
};
extern const struct query_type blocks_locate_query;

struct stored_spans_query {
    const uint64_t *volumes;
    uint32_t count;
    uint64_t *own; /* `volumes` of a decoded query */

    struct stored_spans spans;
};
extern const struct query_type stored_spans_query;

struct leases_in_state_query {
    struct lease_filter filter;
    enum lease_state state;

    struct lease_found leases[LEASE_BATCH_MAX];
    uint32_t count;
};
extern const struct query_type leases_in_state_query;
