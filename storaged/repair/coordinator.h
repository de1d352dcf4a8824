/* The coordinator decides all background data movement. In each round it takes a snapshot of the
 * cluster (snapshot.h), gives up drives that stay offline (timeouts.h), plans (plan.h), and starts
 * or cancels jobs (dispatch.h). It runs no job itself, and keeps nothing that its successor needs.
 *
 * While the cluster is settled, rounds are rare: a tick only checks that the drives and the volume
 * map are unchanged. */
#pragma once
#include "storage.h"

struct coordinator;
/* Every host has one, which is idle unless the host is the coordinator. */
struct coordinator *coordinator_new(void);
/* Accepts NULL. */
void coordinator_free(struct coordinator *coordinator);

/* Runs on the home reactor until the storage stops. */
void repair_fiber(struct io *io, void *storage);
