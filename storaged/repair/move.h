/* Moves or rebuilds the slots that a volume's repair names: the steps after "start" in repair.h. */
#pragma once
#include "job_run.h"

/* Continue the repair of run->volume and commit its end. With run->target_failed, any error means
 * that the job must be cancelled. ERR_STALE: the job has ended. ERR_FENCED: a block needs drives
 * that are offline. ERR_CANCELED: the run was stopped. */
enum err move_run(struct io *io, struct job_run *run);
