/* Jobs, as the coordinator sees them.
 *
 * A job is a fact in the volume map: a volume in repair, or a FILLING volume. Its worker (worker.h)
 * finds it there, runs it and commits its end under the job's id, so a job that was cancelled can
 * never complete (I56). Workers report to the coordinator every second, and at once when a job ends
 * or fails; such a report wakes the coordinator.
 *
 * All functions run on the home reactor, and none of them waits. */
#pragma once
#include "job_wire.h"
#include "storage.h"

enum {
    JOBS_PER_WORKER = 4, /* run at a time, or one for each batch (throttle.h); the rest queue */
    JOB_SILENT_S = 10,
};

struct jobs;
/* The coordinator's table, empty. */
struct jobs *jobs_new(void);
/* Accepts NULL. */
void jobs_free(struct jobs *jobs);

/* The id of the job that this row holds; 0: none. */
uint64_t job_id(const struct volume *volume);
/* The slots that the job writes, as a mask. */
uint32_t job_slots(const struct volume *volume);
/* The drive that one of those slots is written to. */
const struct drive_id *job_destination(const struct volume *volume, unsigned slot);
/* The host that runs the job: that of one of its destination drives, chosen by the job's id. 0: not
 * known to this host. */
uint64_t job_worker(const struct storage *storage, const struct volume *volume);

/* After committing the start or the cancellation of a job, with the row that the command returned
 * for a start, and the row from before for a cancellation: tell the worker to look at once. */
void jobs_announce(struct io *io, struct storage *storage, const struct volume *volume);
/* What is known of the job in this row. Silence is counted from the first call or the last report.
 * Cancel the job on JOB_FAILED and JOB_SILENT. */
struct job_progress jobs_progress(struct io *io, struct storage *storage,
                                  const struct volume *volume);
/* The operator has paused data movement: start only jobs that rebuild lost shards. */
bool jobs_are_paused(const struct storage *storage);

/* Take a host's report, and tell it how busy the rest of the cluster is.
 * ERR_NOT_LEADER: this host is not the coordinator. */
enum err jobs_take_report(struct io *io, struct storage *storage, uint64_t host,
                          const struct job_report *report, struct job_reply *out_reply);
/* Forget jobs that the map no longer holds, and everything if this host is no longer the
 * coordinator. Call it every second, which also samples the rate. */
void jobs_prune(struct io *io, struct storage *storage);
/* Bytes that all workers wrote per second, over the last half minute of activity. */
uint64_t jobs_rate(const struct storage *storage);
