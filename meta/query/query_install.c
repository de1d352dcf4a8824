/* See query_install.h. */
#include "query_install.h"

#include "state_usage.h"

/* --- scopes --- */

static enum err scope_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct scope_find_query *query = argument;
    return state_scope_find(lane, state, query->scope, &query->status, query->command.out);
}

static void scope_find_arguments(struct codec *codec, void *argument)
{
    struct scope_find_query *query = argument;
    codec_number(codec, &query->scope, UINT64_MAX);
    query_value_prepare(codec, &query->command, ENTRY_BYTES_MAX);
}

static void scope_find_results(struct codec *codec, void *argument)
{
    struct scope_find_query *query = argument;
    codec_number(codec, &query->status.row.version, UINT64_MAX);
    codec_number(codec, &query->status.row.deletion, UINT64_MAX);
    CODEC_NUMBER(codec, query->status.is_pending, 1);
    codec_number(codec, &query->status.marked_ms, UINT64_MAX);
    query_value_walk(codec, &query->command, ENTRY_BYTES_MAX);
}

static void scope_find_release(void *argument)
{
    struct scope_find_query *query = argument;
    bytes_deinit(&query->command.own);
}

const struct query_type scope_find_query = {
    .bytes = sizeof(struct scope_find_query),
    .is_scan = true,
    .run = scope_find_run,
    .arguments = scope_find_arguments,
    .results = scope_find_results,
    .release = scope_find_release,
};

static enum err scope_version_run(struct lane *lane, struct state *state, void *argument)
{
    struct scope_version_query *query = argument;
    return state_scope_version(lane, state, query->scope, &query->version);
}

static void scope_version_arguments(struct codec *codec, void *argument)
{
    struct scope_version_query *query = argument;
    codec_number(codec, &query->scope, UINT64_MAX);
}

static void scope_version_results(struct codec *codec, void *argument)
{
    struct scope_version_query *query = argument;
    codec_number(codec, &query->version, UINT64_MAX);
}

const struct query_type scope_version_query = {
    .bytes = sizeof(struct scope_version_query),
    .is_swept = true,
    .run = scope_version_run,
    .arguments = scope_version_arguments,
    .results = scope_version_results,
};

static enum err pending_scopes_run(struct lane *lane, struct state *state, void *argument)
{
    struct pending_scopes_query *query = argument;
    return state_scope_list_pending(lane, state, query->first, PENDING_SCOPES_MAX, query->scopes,
                                    &query->count);
}

static void pending_scopes_arguments(struct codec *codec, void *argument)
{
    struct pending_scopes_query *query = argument;
    codec_number(codec, &query->first, UINT64_MAX);
}

static void pending_scopes_results(struct codec *codec, void *argument)
{
    struct pending_scopes_query *query = argument;
    codec_count(codec, &query->count, PENDING_SCOPES_MAX, 1);
    for (uint32_t i = 0; i < query->count; i++) {
        codec_number(codec, &query->scopes[i], UINT64_MAX);
        if (query->scopes[i] < query->first)
            codec_fail(codec); /* the caller would page for ever */
    }
}

const struct query_type pending_scopes_query = {
    .bytes = sizeof(struct pending_scopes_query),
    .is_scan = true,
    .run = pending_scopes_run,
    .arguments = pending_scopes_arguments,
    .results = pending_scopes_results,
};

/* --- shares --- */

static enum err bucket_shares_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_shares_query *query = argument;
    struct bucket_share *shares = mem_alloc_array(query->count, sizeof *shares);
    for (uint32_t i = 0; i < query->count; i++) {
        struct usage_row row;
        enum err err = state_usage_find(lane, state, query->ids[i], &row);
        if (err != OK && err != ERR_NOT_FOUND) {
            mem_free(shares);
            return err;
        }
        if (err == OK)
            shares[i] =
                (struct bucket_share){.is_open = true, .usage = row.usage, .quota = row.quota};
    }
    query->shares = shares;
    return OK;
}

static void bucket_shares_arguments(struct codec *codec, void *argument)
{
    struct bucket_shares_query *query = argument;
    QUERY_ARRAY(codec, query->own, query->count, META_BUCKET_USAGE_LIST_MAX, 1);
    if (codec_reading(codec))
        query->ids = query->own;
    for (uint32_t i = 0; i < query->count; i++) {
        uint64_t id = query->ids[i];
        codec_number(codec, &id, UINT64_MAX);
        if (codec_reading(codec))
            query->own[i] = id;
    }
}

static void bucket_shares_results(struct codec *codec, void *argument)
{
    struct bucket_shares_query *query = argument;
    if (codec_reading(codec))
        query->shares = mem_alloc_array(query->count, sizeof *query->shares);
    for (uint32_t i = 0; i < query->count; i++) {
        CODEC_NUMBER(codec, query->shares[i].is_open, 1);
        codec_usage(codec, &query->shares[i].usage);
        codec_quota(codec, &query->shares[i].quota);
    }
}

static void bucket_shares_release(void *argument)
{
    struct bucket_shares_query *query = argument;
    mem_free(TAKE(query->own));
    mem_free(TAKE(query->shares));
}

const struct query_type bucket_shares_query = {
    .bytes = sizeof(struct bucket_shares_query),
    .is_swept = true,
    .run = bucket_shares_run,
    .arguments = bucket_shares_arguments,
    .results = bucket_shares_results,
    .release = bucket_shares_release,
};
