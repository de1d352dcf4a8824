/* The coordinator's task that finishes the closing of leases once the root has split (I103).
 *
 * A round writes one entry to every key range, also to idle ones, however many leases it closes.
 * Rounds are therefore spaced so that they cost the cluster the same with any number of ranges.
 * Repair does not wait for a round, but closes the leases of its volume itself. */
#pragma once
#include "runtime/task.h"

/* Its owner is the storage. */
extern const struct task_type LEASE_CLOSING_TASK;
