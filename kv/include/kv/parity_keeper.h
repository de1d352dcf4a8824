/* Lets the parity of a store (kv/parity.h) follow the free space of its drive: it is given up when
 * the drive lacks a cycle (runtime/budget.h), and made again when there is a margin. */
#pragma once
#include "kv/kv.h"
#include "runtime/metrics.h"

struct budget;

/* Zeros are a valid start. */
struct kv_parity_keeper {
    bool lacks_space;
    bool lacks_parity; /* for lack of space, or because it is still being made */

    /* Private. */
    uint64_t retry_ns;
    uint64_t counted_repairs;
    struct lane *lane; /* the store's other lanes may be waiting for the space that it frees */
};
void kv_parity_keeper_deinit(struct kv_parity_keeper *keeper);

/* About once a second. Takes at most one step, and adds the store's repairs to `bad_sectors`. */
void kv_parity_keeper_tick(struct io *io, struct kv_parity_keeper *keeper, struct kv *kv,
                           const struct budget *budget, struct counter *bad_sectors);
/* The one counter of a host for all damage that its redundancy within a drive has made up for. */
struct counter *kv_bad_sectors_counter(struct metrics *metrics);
/* The gauge of a host's stores of one kind that lack both parity and a copy on another drive.
 * labels  name the kind */
struct gauge *kv_unprotected_gauge(struct metrics *metrics, const char *labels);
