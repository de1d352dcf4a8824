/* See query_witness.h. */
#include "query_witness.h"

#include "state_witness.h"

static struct key_position witness_position(const void *argument)
{
    const struct witness_query *query = argument;
    return query->position;
}

static enum err witness_run(struct lane *lane, struct state *state, void *argument)
{
    struct witness_query *query = argument;
    TRY(state_witnessed_stamps(lane, state, query->stamp, &query->stamps));
    return state_witnessed_release(lane, state, query->block, &query->is_released);
}

static void witness_arguments(struct codec *codec, void *argument)
{
    struct witness_query *query = argument;
    codec_number(codec, &query->position.bucket_id, UINT64_MAX);
    codec_slice(codec, &query->position.key, META_KEY_BYTES_MAX);
    codec_number(codec, &query->stamp, UINT64_MAX);
    codec_number(codec, &query->block.volume, UINT64_MAX);
    codec_number(codec, &query->block.sequence, UINT64_MAX);
}

static void witness_results(struct codec *codec, void *argument)
{
    struct witness_query *query = argument;
    struct key_bound *end = &query->stamps.end;
    codec_number(codec, &query->stamps.from, UINT64_MAX);
    codec_number(codec, &query->stamps.to, UINT64_MAX);
    codec_number(codec, &end->bucket_id, UINT64_MAX);
    CODEC_NUMBER(codec, end->key_bytes, sizeof end->key);
    codec_raw(codec, end->key, end->key_bytes);
    CODEC_NUMBER(codec, query->is_released, 1);
}

const struct query_type witness_query = {
    .bytes = sizeof(struct witness_query),
    .position = witness_position,
    .run = witness_run,
    .arguments = witness_arguments,
    .results = witness_results,
};
