/* Sends this host's report (job_wire.h) to the coordinator. On the home reactor. */
#pragma once
#include "job_wire.h"
#include "storage.h"

struct job_reporter {
    struct fiber_mutex sending; /* keeps findings in order */
    bool changed;               /* a job ended or failed since the last report */
    uint64_t bytes, blocks;     /* totals that the coordinator has heard of */
    uint32_t finding_count;
    struct pending_finding {
        struct job_finding finding;
        bool sent;
    } findings[JOB_FINDINGS_MAX];
};

/* With nothing to report. */
void job_reporter_init(struct job_reporter *reporter);
/* Reports every second. Its owner is the storage. */
extern const struct task_type JOB_REPORT_TASK;
/* A job ended or failed: report now. Does not wait. */
void job_reporter_wake(struct io *io, struct storage *storage);
/* repair_note_unreadable, on a host that is not the coordinator. */
void job_reporter_note(struct job_reporter *reporter, struct block_id block, bool unreadable);
/* OK: the coordinator has every finding noted so far. Otherwise it is unreachable. */
enum err job_reporter_flush(struct io *io, struct storage *storage);
