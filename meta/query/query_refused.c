/* See query_refused.h. */
#include "query_refused.h"

#include "state_range_recovery.h"

static enum err refused_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct refused_list_query *query = argument;
    return state_refused_list(lane, state, query->after, LEASE_BATCH_MAX, query->spans,
                              &query->count);
}

static void refused_list_arguments(struct codec *codec, void *argument)
{
    struct refused_list_query *query = argument;
    codec_number(codec, &query->after.volume, UINT64_MAX);
    codec_number(codec, &query->after.from, UINT64_MAX);
}

static void refused_list_results(struct codec *codec, void *argument)
{
    struct refused_list_query *query = argument;
    codec_count(codec, &query->count, LEASE_BATCH_MAX, 3);
    for (uint32_t i = 0; i < query->count; i++) {
        codec_number(codec, &query->spans[i].volume, UINT64_MAX);
        codec_number(codec, &query->spans[i].from, UINT64_MAX);
        codec_number(codec, &query->spans[i].to, UINT64_MAX);
    }
}

const struct query_type refused_list_query = {
    .bytes = sizeof(struct refused_list_query),
    .is_scan = true,
    .run = refused_list_run,
    .arguments = refused_list_arguments,
    .results = refused_list_results,
};
