/* Completes the splits of key ranges, begins new ones, and balances voters and leaders.
 *
 * It acts on the host of the root's leader. Splits and hints are stored in the directory, so the
 * next coordinator continues them, and two that overlap during a change of leader do no harm. All
 * from reactor 0. */
#pragma once
#include "range_plan.h"
#include "runtime/metrics.h"

struct range_coordinator;

struct range_coordinator_options {
    struct meta_client *meta;
    struct metrics *metrics;
    bool (*is_coordinator)(void *context);
    /* Fill in `hosts`, `host_count` and `is_paused`. No split begins with too few hosts. */
    enum err (*read_hosts)(struct io *io, void *context, struct range_layout *layout);
    void *context;
};

/* *out_coordinator is also set on failure. */
enum err range_coordinator_start(struct io *io, const struct range_coordinator_options *options,
                                 struct range_coordinator **out_coordinator);
/* End its fiber and free it. Accepts NULL. */
void range_coordinator_stop(struct io *io, struct range_coordinator *coordinator);
