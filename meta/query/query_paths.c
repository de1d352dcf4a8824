/* See query_paths.h. */
#include "query_paths.h"

#include "entry_walk.h"
#include "state_split.h"

static enum err run(struct lane *lane, struct state *state, void *argument)
{
    struct paths_query *query = argument;
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    query->after = query->before;
    return path_survey_run(lane, state_kv(state), snapshot, &state_bounds(state)->range,
                           &query->after);
}

static void walk_findings(struct codec *codec, struct path_status *path)
{
    CODEC_NUMBER(codec, path->found, PATH_FACTS);
    codec_number(codec, &path->first_stamp, UINT64_MAX);
    codec_number(codec, &path->opened_ms, UINT64_MAX);
}

static void walk_arguments(struct codec *codec, void *argument)
{
    struct path_survey *survey = &((struct paths_query *)argument)->before;
    codec_number(codec, &survey->bucket_id, UINT64_MAX);
    CODEC_NUMBER(codec, survey->reader, READER_STAGES);
    codec_number(codec, &survey->claim, UINT64_MAX);
    CODEC_NUMBER(codec, survey->count, PATHS_MAX);
    for (uint32_t i = 0; i < survey->count; i++) {
        walk_key(codec, &survey->paths[i].key);
        CODEC_NUMBER(codec, survey->paths[i].asked, PATH_FACTS);
        walk_findings(codec, &survey->paths[i]);
    }
}

static void walk_results(struct codec *codec, void *argument)
{
    struct paths_query *query = argument;
    struct path_survey *survey = &query->after;
    if (codec_reading(codec))
        *survey = query->before;
    for (uint32_t i = 0; i < survey->count; i++)
        walk_findings(codec, &survey->paths[i]);
    codec_key_bound(codec, &survey->next);
    CODEC_NUMBER(codec, survey->blocked, RESULT_PREFIX_LOCKED);
    if (survey->blocked == RESULT_RENAMING || survey->blocked == RESULT_PREFIX_LOCKED)
        codec_key_bound(codec, &survey->locked);
    else if (survey->blocked != RESULT_NOTHING)
        codec_fail(codec);
}

const struct query_type paths_query = {
    .bytes = sizeof(struct paths_query),
    .is_scan = true,
    .is_swept = true,
    .run = run,
    .arguments = walk_arguments,
    .results = walk_results,
};
