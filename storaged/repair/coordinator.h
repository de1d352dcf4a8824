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

/* Its owner is the storage. Wake it when the drives change or a job ends. */
extern const struct task_type COORDINATOR_TASK;
