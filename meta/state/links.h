/* A bucket's links and the pending rows of its versions, while an entry changes them. These
 * functions keep the queues and the backlogs in step with the marks (replication_rows.h). A failure
 * of the store breaks the change. */
#pragma once
#include "apply.h"

struct links {
    struct change *change;
    uint64_t bucket_id;
    struct replication_config config;
    struct links_row row; /* has the links of `config`, in the same order */
    bool has_row, is_changed;
    struct bytes config_value, row_value;
};
/* Needs links_deinit after a failure too. */
enum err links_open(struct links *links, struct change *change, uint64_t bucket_id);
void links_deinit(struct links *links);
/* Write the row if it has changed. */
enum err links_store(struct links *links);
/* NULL: the link has been removed. */
struct link_state *links_find(struct links *links, uint64_t link_id);
bool links_are_copying(const struct links_row *row);
void link_begin_pass(struct links *links, struct link_state *link);

struct pending {
    struct links *links;
    struct slice key; /* borrowed */
    uint64_t id;
    struct pending_version_row row;
    bool has_row;
    struct bytes value;
    const struct version_row *former; /* the version before this change, or NULL */
};
/* Drops the marks of removed links. Needs pending_deinit after a failure too. */
enum err pending_open(struct pending *pending, struct links *links, struct slice key, uint64_t id);
void pending_deinit(struct pending *pending);
/* Write the row, or delete it if nothing is left. */
void pending_store(struct pending *pending);
/* Of the version, as far as its marks tell: never REPLICATION_COMPLETED. */
enum replication_status pending_status(const struct pending *pending);

/* NULL: the link has none. */
struct pending_mark *pending_find(struct pending *pending, uint64_t link_id);
/* Add the mark, or replace that of its link. */
void pending_put_mark(struct pending *pending, struct pending_mark mark);
/* Record a change. A mark that exists keeps its time, unless `queued_ms` is earlier. */
void pending_mark_version(struct pending *pending, struct link_state *link, uint64_t queued_ms,
                          const struct version_row *row, bool may_exist);
void pending_mark_deletion(struct pending *pending, struct link_state *link, uint64_t queued_ms);
static inline uint64_t mark_time_ms(const struct pending_mark *mark)
{
    return position_has_generation(mark->position) ? mark->time_ms
                                                   : mark->position.queued_ms & ~QUEUE_BACK;
}
/* Give a mark another time, or move it between the link's two queues. `reason` is borrowed. */
void pending_requeue(struct pending *pending, struct pending_mark *mark, uint64_t queued_ms,
                     struct slice reason);
/* `mark` is invalid afterwards. */
void pending_unmark(struct pending *pending, struct pending_mark *mark);
/* Set or replace the tombstone, which expires from now on. NULL removes it. */
void pending_set_tombstone(struct pending *pending, const struct replicated_version *deleted);
