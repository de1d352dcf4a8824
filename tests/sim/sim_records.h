/* The records on the simulated drives of a cluster, read from the segment files.
 *
 * Reading takes no virtual time and involves no host, index or fiber, so it also works for hosts
 * that are off, and at the very moment of a commit. */
#pragma once
#include "sim_cluster.h"
#include "sim_segment.h"

struct segment_view;

struct drive_view {
    bool is_formatted; /* the ids are valid */
    struct drive_id id;
    uint64_t node_id;
    unsigned host, number;
    struct stored_record *records; /* as of the last drive_view_refresh */
    uint32_t record_count;
    struct segment_view *segments;
    uint32_t segment_count;
};

struct drive_views {
    const struct world *world;
    struct drive_view of[HOSTS_MAX][DRIVES_MAX];
};

void drive_views_deinit(struct drive_views *views);

/* The drive with this id, or NULL. */
struct drive_view *drive_views_find(struct drive_views *views, const struct drive_id *id);

/* Bring `records` up to date. Only segments that have changed are read again. */
void drive_view_refresh(const struct drive_views *views, struct drive_view *drive);
