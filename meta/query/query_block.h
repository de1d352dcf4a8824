/* Queries about leases and blocks. Contracts: meta/client.h, meta/reencode.h. */
#pragma once
#include "query.h"
#include "state_temporary.h"

enum {
    LEASE_PAGE_MAX = 64,
    FREE_PAGE_MAX = 65536,
    BLOCK_PAGE_MAX = 16384,
    BLOCK_IDS_MAX = 4096,
};

/* The blocks that a query asks about. */
struct block_ids {
    const struct block_id *of;
    uint32_t count;
    struct block_id *own; /* `of` of a decoded query */
};

/* As many of the `count` ids as one query takes, from index `at` on. */
static inline struct block_ids block_ids_from(const struct block_id *ids, uint32_t count,
                                              uint32_t at)
{
    return (struct block_ids){.of = ids + at,
                              .count = count - at < BLOCK_IDS_MAX ? count - at : BLOCK_IDS_MAX};
}

/* Fields that query_references.c has too. */
void query_block_ids(struct codec *codec, struct block_ids *ids);
void query_block_found(struct codec *codec, struct block_id id, struct block_ref *ref);
void query_block_page(struct codec *codec, struct block_page **result, uint32_t max);
void query_leases(struct codec *codec, struct lease_found *leases, uint32_t *count, uint32_t max);

/* Some leases of `volume`, or if that is 0, of `holder` from other boots than `boot`. */
struct lease_list_query {
    uint64_t volume, holder, boot;

    struct lease_found leases[LEASE_PAGE_MAX];
    uint32_t count;
};
extern const struct query_type lease_list_query;

/* Whether deleted multipart objects or uploads wait for COMMAND_EXPAND. */
struct has_jobs_query {
    struct meta_read_point *point; /* may be NULL */
    bool with_positions;           /* FEATURE_GUARDED_MANIFESTS */

    bool has_jobs;
    uint64_t first, last; /* with_positions: of the next job, and one that no job is beyond */
};
extern const struct query_type has_jobs_query;

/* The read of meta_free_list. */
struct free_list_query {
    uint64_t after;
    uint32_t max;
    struct meta_read_point *point; /* may be NULL */

    struct free_page *page;
};
extern const struct query_type free_list_query;
/* The same with logical ids, for a group that has no volume map. */
extern const struct query_type freed_list_query;

/* One page of meta_temporary_blocks_visit. */
struct temporary_blocks_query {
    struct temporary_cursor from;

    struct temporary_page page;
};
extern const struct query_type temporary_blocks_query;

/* The next three are swept, but only the repair list means anything once the root has split: the
 * others need the volume map. See query_references.h. */

/* meta_block_status */
struct block_status_query {
    struct block_ids ids;

    enum block_status *status; /* the caller's, one for each id */
    enum block_status *own;    /* `status` of a decoded query */
};
extern const struct query_type block_status_query;

/* meta_block_find */
struct block_find_query {
    struct block_ids ids;

    struct block_ref *refs; /* the caller's, one for each id */
    struct block_ref *own;  /* `refs` of a decoded query */
};
extern const struct query_type block_find_query;

/* meta_volume_blocks, or with `incomplete`, meta_repair_list */
struct block_list_query {
    bool incomplete;
    struct block_id from;
    uint32_t max;

    struct block_page *page;
};
extern const struct query_type block_list_query;

/* meta_block_locate */
struct block_locate_query {
    struct block_id logical;

    struct block_id physical;
};
extern const struct query_type block_locate_query;
