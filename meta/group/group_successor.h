/* The successor of a key range's group that is down (meta/range_recovery.h). From the home
 * reactor. */
#pragma once
#include "meta/group.h"
#include "meta/range_recovery.h"
#include "state_successor.h"

struct successor_plan {
    enum range_order_kind kind;
    struct range_source source;
    const struct meta_section *section; /* with RANGE_FROM_BACKUP, as is the next */
    const struct range_backup *backup;  /* its next batch is the first of the section */
    const struct log_tail *tail;        /* replaces the log of the source; may be NULL */
    struct successor_trim trim;
    bool is_created;
};

/* Add the size of the successor to *planned_bytes. ERR_NO_SPACE: the drives have no room for it
 * besides those that are planned already. */
enum err group_plan_room_for_successor(struct io *io, const struct meta_group *root,
                                       const struct successor_plan *plan, uint64_t *planned_bytes);
/* Create the group of `plan->trim.range`. A replica contributes its whole log, and stays as it is.
 * ERR_NO_SPACE. ERR_BUSY: the replica has changed or stopped meanwhile. ERR_MOVED: the log has a
 * split inside the range, at which `plan->source.range` now ends. */
enum err group_create_successor(struct io *io, struct meta_group *root,
                                struct successor_plan *plan);
