/* The two halves of a question about blocks, once the root has split.
 *
 * Each group knows which logical ids it refers to, and which leases it refuses. Only the root knows
 * the volume map, and so which physical id a block has. The client joins the halves
 * (references.h). Each function needs a lane. */
#pragma once
#include "change.h"
#include "state.h"

/* --- any group: logical ids --- */

/* The blocks from this one on whose leases the group refuses, as of `snapshot`. The span ends no
 * later than it begins if the group accepts the block's lease. */
enum err state_refused_span(struct lane *lane, struct state *state, struct kv_snapshot *snapshot,
                            struct block_id id, struct volume_range *out_span);

struct block_references {
    struct block_ref ref; /* `bytes` is 0 if the group has no referrer */
    bool is_refused;      /* it has none, and refuses the lease, so it will never have one */
};
/* From one snapshot. */
enum err state_references_find(struct lane *lane, struct state *state, const struct block_id *ids,
                               uint32_t count, struct block_references *out_references);
/* The first `max` blocks with a referrer in these ascending spans, and a sequence below `end`. */
enum err state_references_list(struct lane *lane, struct state *state,
                               const struct volume_range *spans, uint32_t count, uint64_t end,
                               uint32_t max, struct block_page **out_page);
/* Whether each span has a block with a referrer. */
enum err state_references_probe(struct lane *lane, struct state *state,
                                const struct volume_range *spans, uint32_t count,
                                bool *out_is_live);
/* state_free_list without the translation. */
enum err state_freed_list(struct lane *lane, struct state *state, uint64_t after, uint32_t max,
                          struct free_page **out_page);

/* A number that rises with each new entry of the free list, and each new job. `lane` may be NULL,
 * as for a point read. */
enum err state_free_position(struct lane *lane, struct state *state, uint64_t *out_position);

/* What a group still has of a span, apart from referrers. */
struct span_remains {
    bool may_have_freed; /* a block on the free list */
    bool has_counters;   /* of its origin, although that has no live block */
};
enum err state_span_remains(struct lane *lane, struct state *state, struct volume_range span,
                            struct span_remains *out_remains);

/* --- the root: the volume map --- */

/* What the records with a physical id are. */
struct block_identity {
    uint64_t origin;    /* the volume of their logical id */
    bool is_superseded; /* another volume stores the block */
    /* Their status if some group has a referrer, if all refuse the lease, and otherwise. */
    enum block_status if_live, if_refused, if_open;
};
enum err state_blocks_identify(struct lane *lane, struct state *state, const struct block_id *ids,
                               uint32_t count, struct block_identity *out_identities);

/* Spans of logical ids, live or not, and the volume that stores each. */
struct stored_spans {
    struct volume_range *spans; /* ascending within a volume */
    uint64_t *volumes;
    uint32_t count;
};
void stored_spans_deinit(struct stored_spans *spans);
/* All spans of these volumes, in their order. `spans` starts zeroed, and needs stored_spans_deinit
 * after a failure too. */
enum err state_stored_spans(struct lane *lane, struct state *state, const uint64_t *volumes,
                            uint32_t count, struct stored_spans *spans);

/* --- leases --- */

/* All zeros: every lease. */
struct lease_filter {
    uint64_t volume;
    bool by_holder; /* those of `holder` from other boots than `boot` */
    uint64_t holder, boot;
};
/* Up to `max` such leases in this state, in ascending order. */
enum err state_leases_in_state(struct lane *lane, struct state *state, struct lease_filter filter,
                               enum lease_state wanted, uint32_t max,
                               struct lease_found *out_leases, uint32_t *out_count);
