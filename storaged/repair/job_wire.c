/* See job_wire.h. */
#include "job_wire.h"

static void progress_walk(struct codec *codec, struct job_progress *job)
{
    codec_number(codec, &job->volume, UINT64_MAX);
    codec_number(codec, &job->id, UINT64_MAX);
    codec_number(codec, &job->worker, UINT64_MAX);
    CODEC_NUMBER(codec, job->kind, JOB_KINDS - 1);
    CODEC_NUMBER(codec, job->state, JOB_SILENT);
    codec_number(codec, &job->bytes, INT64_MAX);
    CODEC_NUMBER(codec, job->failures, UINT32_MAX);
    CODEC_NUMBER(codec, job->err, UINT8_MAX);
}

static void jobs_walk(struct codec *codec, struct job_progress *jobs, uint32_t *count, uint32_t max)
{
    codec_count(codec, count, max, 8);
    for (uint32_t i = 0; i < *count; i++)
        progress_walk(codec, &jobs[i]);
}

void job_report_walk(struct codec *codec, struct job_report *report)
{
    codec_version(codec, 1);
    codec_number(codec, &report->demand_ppm, INT64_MAX / META_HOSTS_MAX);
    CODEC_NUMBER(codec, report->throttled, 1);
    CODEC_NUMBER(codec, report->changed, 1);
    codec_number(codec, &report->bytes, INT64_MAX);
    codec_number(codec, &report->blocks, INT64_MAX);
    jobs_walk(codec, report->jobs, &report->job_count, JOB_REPORT_JOBS_MAX);
    codec_count(codec, &report->finding_count, JOB_FINDINGS_MAX, 3);
    for (uint32_t i = 0; i < report->finding_count; i++) {
        codec_number(codec, &report->findings[i].block.volume, UINT64_MAX);
        codec_number(codec, &report->findings[i].block.sequence, UINT64_MAX);
        CODEC_NUMBER(codec, report->findings[i].unreadable, 1);
    }
}

void job_reply_walk(struct codec *codec, struct job_reply *reply)
{
    codec_version(codec, 1);
    codec_number(codec, &reply->demand_ppm, INT64_MAX);
    CODEC_NUMBER(codec, reply->throttled, UINT16_MAX);
}

static void backlog_walk(struct codec *codec, struct storage_backlog *backlog)
{
    CODEC_NUMBER(codec, backlog->settled, 1);
    for (unsigned i = 0; i < WORK_REASONS; i++) {
        codec_number(codec, &backlog->remaining[i].volumes, UINT64_MAX);
        codec_number(codec, &backlog->remaining[i].bytes, UINT64_MAX);
    }
    CODEC_NUMBER(codec, backlog->jobs, UINT32_MAX);
    CODEC_NUMBER(codec, backlog->wait_s, UINT32_MAX);
    codec_text(codec, backlog->blocked, sizeof backlog->blocked);
}

void rebalance_status_walk(struct codec *codec, struct rebalance_status *status)
{
    codec_version(codec, 1);
    CODEC_NUMBER(codec, status->state, REBALANCE_BLOCKED);
    CODEC_NUMBER(codec, status->settings.paused, 1);
    codec_number(codec, &status->settings.limit_bytes_per_s, INT64_MAX);
    backlog_walk(codec, &status->backlog);
    codec_number(codec, &status->bytes_left, UINT64_MAX);
    codec_number(codec, &status->bytes_per_s, UINT64_MAX);
    codec_number(codec, &status->seconds_left, UINT64_MAX);
    jobs_walk(codec, status->jobs, &status->job_count, REBALANCE_JOBS_MAX);
}

void prefetch_walk(struct codec *codec, struct prefetch *prefetch)
{
    codec_version(codec, 1);
    codec_raw(codec, prefetch->drive.bytes, sizeof prefetch->drive.bytes);
    codec_number(codec, &prefetch->volume, UINT64_MAX);
    CODEC_NUMBER(codec, prefetch->slot, META_SHARDS_MAX - 1);
    codec_count(codec, &prefetch->count, PREFETCH_SHARDS_MAX, 1);
    for (uint32_t i = 0; i < prefetch->count; i++)
        codec_number(codec, &prefetch->sequences[i], UINT64_MAX);
}
