/* Runs this host's jobs (jobs.h).
 *
 * The worker keeps no state that matters: after a restart it finds its jobs in the volume map again
 * and continues them. It stops a job as soon as the map no longer holds it. An attempt that fails
 * is repeated with a growing delay, unless a destination drive failed, which only the coordinator
 * can remedy. On the home reactor. */
#pragma once
#include "job_wire.h"
#include "storage.h"

struct worker;
/* With no jobs. */
struct worker *worker_new(void);
/* After worker_fiber has returned. */
void worker_free(struct worker *worker);

/* Runs until the storage stops. */
void worker_fiber(struct io *io, void *storage);
/* The map or the settings changed, or the storage stops: look now. Does not wait. */
void worker_refresh(struct io *io, struct storage *storage);
/* Fill in the report's jobs, and whether one of them is throttled. */
void worker_describe(const struct storage *storage, struct job_report *report);
