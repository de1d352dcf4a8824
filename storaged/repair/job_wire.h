/* The messages between workers and the coordinator. Pure; decoders are safe on any bytes. */
#pragma once
#include "base/codec.h"
#include "storaged/rebalance.h"

enum {
    WIRE_JOB_REPORT = 0x222,       /* job_report -> job_reply */
    WIRE_JOB_NEWS = 0x223,         /* nothing -> nothing; see job_news.h */
    WIRE_DRIVE_GONE = 0x224,       /* drive id -> u8: enum drive_prospect (gone.h) */
    WIRE_REBALANCE_STATUS = 0x225, /* u8 fresh -> rebalance_status */
    WIRE_PREFETCH = 0x260,         /* prefetch -> nothing */
};

enum {
    JOB_REPORT_JOBS_MAX = 512, /* more than the planner starts for the drives of one host */
    JOB_FINDINGS_MAX = 1024,
    PREFETCH_SHARDS_MAX = 1024,
};

/* A worker found a block unreadable, or has read such a block after all. */
struct job_finding {
    struct block_id block;
    bool unreadable;
};

/* From every host to the coordinator. */
struct job_report {
    uint64_t demand_ppm; /* client operations under way on the host, on average, in millionths */
    bool throttled;      /* it is using its share of the pace and of the rate limit */
    bool changed;        /* a job ended or failed */
    uint64_t bytes;      /* written since the last report */
    uint64_t blocks;     /* repaired since the last report */
    uint32_t job_count;
    struct job_progress jobs[JOB_REPORT_JOBS_MAX];
    uint32_t finding_count;
    struct job_finding findings[JOB_FINDINGS_MAX];
};
/* Encode or decode a report. */
void job_report_walk(struct codec *codec, struct job_report *report);

/* The same figures, summed over the other hosts. */
struct job_reply {
    uint64_t demand_ppm;
    uint32_t throttled;
};
/* Encode or decode a reply. */
void job_reply_walk(struct codec *codec, struct job_reply *reply);

/* Encode or decode the coordinator's status. */
void rebalance_status_walk(struct codec *codec, struct rebalance_status *status);

/* The shards that a job is about to read from one drive (prefetch.h). */
struct prefetch {
    struct drive_id drive;
    uint64_t volume;
    uint8_t slot;
    uint32_t count;
    uint64_t sequences[PREFETCH_SHARDS_MAX];
};
void prefetch_walk(struct codec *codec, struct prefetch *prefetch);
