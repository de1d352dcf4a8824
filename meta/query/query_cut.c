/* See query_cut.h. */
#include "query_cut.h"

static enum err cuts_run(struct lane *lane, struct state *state, void *argument)
{
    struct applied_row applied;
    TRY(state_applied_find(lane, state, &applied));
    ((struct range_cuts_query *)argument)->generation = applied.cuts.generation;
    return OK;
}

static void cuts_results(struct codec *codec, void *argument)
{
    codec_number(codec, &((struct range_cuts_query *)argument)->generation, SITE_GENERATION_MAX);
}

const struct query_type range_cuts_query = {
    .bytes = sizeof(struct range_cuts_query),
    .is_group_local = true,
    .run = cuts_run,
    .results = cuts_results,
};

static enum err survey_run(struct lane *lane, struct state *state, void *argument)
{
    struct cut_survey_query *query = argument;
    return state_cut_survey(lane, state, &query->request, &query->survey);
}

static void survey_arguments(struct codec *codec, void *argument)
{
    struct survey_request *request = &((struct cut_survey_query *)argument)->request;
    codec_number(codec, &request->cut, SITE_GENERATION_MAX);
    codec_number(codec, &request->after_bucket, UINT64_MAX - 1);
    codec_number(codec, &request->now_ms, UINT64_MAX);
    uint64_t weighs = request->weighs;
    codec_last_number(codec, &weighs);
    if (weighs > 1)
        codec_fail(codec);
    request->weighs = weighs;
}

static void walk_weight(struct codec *codec, struct cut_weight *weight)
{
    codec_key_bound(codec, &weight->largest);
    codec_number(codec, &weight->largest_bytes, UINT64_MAX);
    codec_number(codec, &weight->arrival_ms, UINT64_MAX);
    codec_number(codec, &weight->deleted_bytes, UINT64_MAX);
    codec_number(codec, &weight->backlog_bytes, UINT64_MAX);
    codec_number(codec, &weight->early_bytes, UINT64_MAX);
}

static void survey_results(struct codec *codec, void *argument)
{
    struct cut_survey_query *query = argument;
    struct range_survey *survey = &query->survey;
    struct cut_survey *cut = &survey->cut;
    codec_number(codec, &cut->generation, SITE_GENERATION_MAX);
    codec_number(codec, &cut->last_bucket_id, UINT64_MAX);
    CODEC_FLAGS(codec, &cut->is_closed, &cut->is_announced, &cut->is_broken, &cut->is_renaming,
                &cut->has_later, &cut->has_failed, &cut->has_skipped);
    CODEC_NUMBER(codec, cut->sending_count, UINT32_MAX);
    for (uint32_t i = 0; i < cut->sending_count && i < CUT_BUCKETS_LISTED; i++)
        codec_number(codec, &cut->sending[i], UINT64_MAX);
    codec_key_bound(codec, &survey->stale_lock);
    if (query->request.weighs)
        walk_weight(codec, &cut->weight);
}

const struct query_type cut_survey_query = {
    .bytes = sizeof(struct cut_survey_query),
    .is_scan = true,
    .is_swept = true,
    .run = survey_run,
    .arguments = survey_arguments,
    .results = survey_results,
};

static enum err count_run(struct lane *lane, struct state *state, void *argument)
{
    struct undo_count_query *query = argument;
    return state_undo_count(lane, state, &query->request, query->records_max, &query->count);
}

static void count_arguments(struct codec *codec, void *argument)
{
    struct undo_count_query *query = argument;
    codec_undo_request(codec, &query->request);
    CODEC_NUMBER(codec, query->records_max, UINT32_MAX);
}

static void count_results(struct codec *codec, void *argument)
{
    struct undo_count_query *query = argument;
    struct undo_count *count = &query->count;
    codec_number(codec, &count->records, UINT64_MAX);
    codec_number(codec, &count->versions, UINT64_MAX);
    CODEC_FLAGS(codec, &count->has_other_tags);
    if (query->request.cancels)
        codec_number(codec, &count->retained_ms, UINT64_MAX);
}

const struct query_type undo_count_query = {
    .bytes = sizeof(struct undo_count_query),
    .is_scan = true,
    .is_swept = true,
    .run = count_run,
    .arguments = count_arguments,
    .results = count_results,
};

static struct key_position find_position(const void *argument)
{
    const struct undo_find_query *query = argument;
    return (struct key_position){query->version.bucket_id, query->version.key};
}

static enum err find_run(struct lane *lane, struct state *state, void *argument)
{
    struct undo_find_query *query = argument;
    return state_undo_find(lane, state, &query->version, &query->record);
}

static void find_arguments(struct codec *codec, void *argument)
{
    struct point_version *version = &((struct undo_find_query *)argument)->version;
    codec_number(codec, &version->bucket_id, UINT64_MAX);
    codec_slice(codec, &version->key, META_KEY_BYTES_MAX);
    codec_number(codec, &version->stamp, UINT64_MAX);
    codec_number(codec, &version->snapshot, UINT64_MAX);
}

static void find_results(struct codec *codec, void *argument)
{
    codec_number(codec, &((struct undo_find_query *)argument)->record, UINT64_MAX);
}

const struct query_type undo_find_query = {
    .bytes = sizeof(struct undo_find_query),
    .is_scan = true,
    .position = find_position,
    .run = find_run,
    .arguments = find_arguments,
    .results = find_results,
};
