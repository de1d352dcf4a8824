/* The blocks that the key ranges other than the root hold for backups.
 *
 * Every host watches them, so it asks one group at each step, and its sums lag by one pass. A group
 * that is unavailable is passed over, and keeps its blocks. */
#pragma once
#include "backup_schedule.h"
#include "meta/ranges.h"

/* Begins as zeros. */
struct range_holds {
    struct range_directory *directory; /* of the pass in progress, or NULL */
    uint32_t next;                     /* its entry that is asked next */
    uint64_t backup_index;             /* of the last backup when the pass began */
    struct meta_holds passing, passed; /* the sums of this pass and of the last */
};
/* Leaves zeros. */
void range_holds_deinit(struct range_holds *holds);

/* Count one group, or continue its release. OK: blocks were released, so take the next step
 * soon. */
enum err range_holds_step(struct io *io, struct meta_client *meta, const struct backup_view *view,
                          struct range_holds *holds);
/* Count as many groups as respond within a few seconds. */
enum err range_holds_count(struct io *io, struct meta_client *meta, struct range_holds *holds);
/* Add the sums to the root's, unless they predate the view's last backup. */
void range_holds_add_to(const struct range_holds *holds, struct backup_view *view);

/* A backup is complete: begin to release what was held for earlier ones. */
void range_holds_release(struct io *io, struct meta_client *meta, const struct meta_census *census);
/* Complete all releases that have begun, but stop at the first group that is unavailable. */
void range_holds_drain(struct io *io, struct meta_client *meta);
