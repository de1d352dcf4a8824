/* The steps of meta_group_start and meta_group_stop, which the groups of key ranges take too. */
#pragma once
#include "group_core.h"

/* It has no drives yet, and takes nothing from its peers. Does not wait. */
struct meta_group *group_new(struct io *io, const struct meta_group_options *options);
/* Survey the drives and open their replicas. The drives must not change meanwhile. */
enum err group_open(struct io *io, struct reconciler *reconciler);
/* Start the group's fibers. Does not wait. */
enum err group_run(struct io *io, struct reconciler *reconciler);
/* End the calls and the fibers, and close the replicas. Later calls get ERR_CLOSED. */
void group_shut_down(struct io *io, struct meta_group *group);
void group_free(struct meta_group *group);
