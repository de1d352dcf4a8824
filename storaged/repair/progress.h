/* The coordinator's side of storaged/rebalance.h, and its metrics. On the home reactor. */
#pragma once
#include "storage.h"
#include "storaged/rebalance.h"

struct progress_gauges {
    struct gauge *remaining[WORK_REASONS];
    struct gauge *jobs, *blocked, *paused, *limit, *seconds_left;
};

/* Register the gauges. */
void progress_gauges_init(struct progress_gauges *gauges, struct metrics *metrics);
/* Set them from the last planning round; to zero unless this host is the coordinator. */
void progress_show(struct io *io, struct storage *storage);
/* Append the response to WIRE_REBALANCE_STATUS. ERR_NOT_LEADER: not the coordinator. */
enum err progress_encode(struct io *io, struct storage *storage, bool fresh, struct bytes *out);
