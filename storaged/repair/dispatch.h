/* Commits the starts and cancellations that the planner asks for, and remembers which volumes had
 * trouble, so that they are retried later and elsewhere. On the coordinator's home reactor. */
#pragma once
#include "snapshot.h"

enum { SETBACKS_MAX = 1024 };

struct setback {
    uint64_t volume;
    uint64_t range_from; /* once the range begins elsewhere, the volume has made progress */
    uint64_t again_ns;   /* no job starts before */
    uint64_t worker;     /* node id of the last job that failed; 0: none */
    uint32_t failures;
    uint32_t first_block_bytes; /* if it was larger than the planner assumed; otherwise 0 */
    enum err err;
};

/* Zero-initialized, it is empty. */
struct dispatch {
    struct setback setbacks[SETBACKS_MAX];
    uint32_t count;
};

/* Before planning: cancel the jobs that have failed or whose workers are silent, and note in the
 * snapshot which jobs are stalled and which volumes had setbacks. out_changed: a job was cancelled,
 * so the snapshot is out of date. */
enum err dispatch_review(struct io *io, struct storage *storage, struct dispatch *dispatch,
                         struct snapshot *snapshot, bool *out_changed);

/* Carry out a plan. Returns the number of jobs that it started. out_changed: planning again at once
 * may start more. */
uint32_t dispatch_run(struct io *io, struct storage *storage, struct dispatch *dispatch,
                      const struct snapshot *snapshot, const struct plan *plan, bool *out_changed);

/* Describe a volume whose jobs keep failing, as "cannot X: cause; remedy". False: there is none. */
bool dispatch_explain(const struct dispatch *dispatch, uint64_t now_ns,
                      char out_text[BACKLOG_TEXT_BYTES]);
