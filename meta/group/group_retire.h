/* Groups of key ranges that must not serve: those that the root has retired, and those of a history
 * that a recovery or a restore has abandoned (meta/range_recovery.h). */
#pragma once
#include "meta/group.h"

#define RANGE_LEASE_NS (5 * IO_NS_PER_S)
/* How long a recovery waits for the leases to end. It allows for clocks that run at different
 * rates. */
#define RANGE_LEASE_WAIT_NS (8 * IO_NS_PER_S)

/* The `await` of a range group's meta_lease_hook; `context` is its struct range_group. Waits for
 * the host's lease, and asks the root about the group if that was last done too long ago (I107).
 * ERR_NOT_LEADER: the group is retired. */
enum err group_range_await_lease(struct io *io, void *context);

/* The groups of this host that are retired or that the directory lacked when it was last read, and
 * that have not been set aside. The caller frees the array. From the home reactor, as is the next
 * one. */
uint64_t *group_list_unlisted(const struct meta_group *root, uint32_t *out_count);
/* Stop the group for good, and rename its directories so that no start opens them again. */
enum err group_set_range_aside(struct io *io, struct meta_group *root, uint64_t group);
