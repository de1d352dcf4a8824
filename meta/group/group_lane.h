/* Work on a lane that can fail. */
#pragma once
#include "base/err.h"
#include "runtime/lane.h"

typedef enum err lane_try_fn(struct lane *lane, void *argument);

struct lane_attempt {
    lane_try_fn *fn;
    void *argument;
    enum err err;
};

static inline void lane_attempt_run(struct lane *lane, void *argument)
{
    struct lane_attempt *attempt = argument;
    attempt->err = attempt->fn(lane, attempt->argument);
}

/* As lane_run, and returns the result of `fn`. */
static inline enum err lane_try(struct io *io, struct lane *lane, lane_try_fn *fn, void *argument)
{
    struct lane_attempt attempt = {.fn = fn, .argument = argument};
    TRY(lane_run(io, lane, lane_attempt_run, &attempt));
    return attempt.err;
}
