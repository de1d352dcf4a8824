/* Each group belongs to one reactor, its `home` (I380). The root's is the first, and the key ranges
 * take all reactors in turn. Code on another reactor uses a group's calls and atomic fields, reads
 * its summary, or goes to its home with the functions below. */
#pragma once
#include "group_core.h"

/* The home of the group with this id, whether or not it is known yet. */
struct io *group_reactor(struct io *io, uint64_t id);

typedef enum err group_visit_fn(struct io *io, struct meta_group *group, void *context);
/* Run `fn` on the group's home, as io_visit does. */
enum err group_visit(struct io *io, struct meta_group *group, group_visit_fn *fn, void *context);
/* The same as a call, for which a stop waits. ERR_CLOSED: it did not run. */
enum err group_call_at_home(struct io *io, struct meta_group *group, group_visit_fn *fn,
                            void *context);
/* group_visit for the root and each of its ranges, one at a time and in no particular order. Ends
 * at the first error. */
enum err group_visit_all(struct io *io, struct meta_group *root, group_visit_fn *fn, void *context);
/* From the root's home, without waiting: run `fn` on the range's, after everything that was sent
 * there earlier and before the range is freed. `fn` must not wait. */
void group_post(const struct range_group *range, fiber_fn *fn, void *argument);

/* From any reactor. As of the group's last change of roles, reconciliation or heartbeat. */
struct group_summary group_summary(struct meta_group *group);
