/* See query_snapshot.h. */
#include "query_snapshot.h"

static void usage_release(void *argument)
{
    struct snapshot_usage_query *query = argument;
    mem_free(TAKE(query->report.of));
}

static enum err usage_run(struct lane *lane, struct state *state, void *argument)
{
    struct snapshot_usage_query *query = argument;
    enum err err = state_snapshot_usage(lane, state, query->bucket_id, &query->report);
    if (err != OK)
        usage_release(query);
    return err;
}

static void usage_arguments(struct codec *codec, void *argument)
{
    struct snapshot_usage_query *query = argument;
    codec_number(codec, &query->bucket_id, UINT64_MAX);
}

static void usage_results(struct codec *codec, void *argument)
{
    struct range_snapshots *report = &((struct snapshot_usage_query *)argument)->report;
    CODEC_NUMBER(codec, report->is_sweeping, 1);
    codec_quota(codec, &report->total);
    QUERY_ARRAY(codec, report->of, report->count, RANGE_SNAPSHOTS_MAX, 4);
    for (uint32_t i = 0; i < report->count; i++) {
        codec_number(codec, &report->of[i].known.generation, UINT64_MAX);
        CODEC_NUMBER(codec, report->of[i].known.is_damaged, 1);
        codec_quota(codec, &report->of[i].held);
    }
}

const struct query_type snapshot_usage_query = {
    .bytes = sizeof(struct snapshot_usage_query),
    .is_scan = true,
    .is_swept = true,
    .run = usage_run,
    .arguments = usage_arguments,
    .results = usage_results,
    .release = usage_release,
};

static enum err retained_run(struct lane *lane, struct state *state, void *argument)
{
    struct retained_usage_query *query = argument;
    return state_retained_usage(lane, state, query->bucket_id, &query->usage);
}

static void retained_arguments(struct codec *codec, void *argument)
{
    struct retained_usage_query *query = argument;
    codec_number(codec, &query->bucket_id, UINT64_MAX);
    codec_number(codec, &query->usage.from_ms, UINT64_MAX);
    codec_number(codec, &query->usage.period_ms, UINT64_MAX);
}

static void retained_results(struct codec *codec, void *argument)
{
    struct retained_usage *usage = &((struct retained_usage_query *)argument)->usage;
    codec_number(codec, &usage->oldest_ms, RETAINED_MS_MAX);
    codec_quota(codec, &usage->total);
    for (unsigned i = 0; i < RETAINED_PERIODS; i++)
        codec_quota(codec, &usage->periods[i]);
}

const struct query_type retained_usage_query = {
    .bytes = sizeof(struct retained_usage_query),
    .is_scan = true,
    .is_swept = true,
    .run = retained_run,
    .arguments = retained_arguments,
    .results = retained_results,
};
