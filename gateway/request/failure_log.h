/* Gives each request that fails with a 5xx one log line with its cause. */
#pragma once
#include "base/request_notes.h"
#include "s3/error.h"

/* Limits the lines of one reactor. Zero is valid. */
struct failure_log {
    uint64_t window_end_ns;
    uint32_t count; /* of failures in the window */
};

struct failure_text {
    char text[2 * CAUSE_BYTES + 16];
};

/* The step `what` has failed with `err`. Returns `error`, which has a status of 500 or more. */
enum s3_error failure_raise(enum s3_error error, const char *what, enum err err);
/* Why the request has ended with `error`. Empty unless that is the server's fault. */
struct failure_text failure_explain(const struct request_notes *notes, enum s3_error error);
/* The request has ended with `error`. Log that unless failure_raise has. */
void failure_log_add(struct failure_log *log, uint64_t now_ns, const struct request_notes *notes,
                     enum s3_error error);
