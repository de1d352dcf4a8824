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
/* After its task has ended. */
void worker_free(struct worker *worker);

/* Its owner is the storage. */
extern const struct task_type WORKER_TASK;
/* The map or the settings changed: look now. Does not wait. */
void worker_refresh(struct io *io, struct storage *storage);
/* Fill in the report's jobs, and whether one of them is throttled. */
void worker_describe(const struct storage *storage, struct job_report *report);
