/* See query_rename.h. */
#include "query_rename.h"

#include "read.h"
#include "split_rows.h"

/* --- tokens --- */

static struct key_position token_position(const void *argument)
{
    const struct rename_token_query *query = argument;
    return query->destination;
}

static enum err token_run(struct lane *lane, struct state *state, void *argument)
{
    struct rename_token_query *query = argument;
    struct row_key key = row_key_token(&query->id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    TRY(read_row(lane, state, &key, &value));
    return token_row_decode(bytes_slice(&value), &query->row);
}

static void token_arguments(struct codec *codec, void *argument)
{
    struct rename_token_query *query = argument;
    codec_key_position(codec, &query->destination);
    codec_raw(codec, query->id.bytes, sizeof query->id.bytes);
}

static void token_results(struct codec *codec, void *argument)
{
    struct rename_token_query *query = argument;
    codec_token_row(codec, &query->row);
}

const struct query_type rename_token_query = {
    .bytes = sizeof(struct rename_token_query),
    .position = token_position,
    .run = token_run,
    .arguments = token_arguments,
    .results = token_results,
};
