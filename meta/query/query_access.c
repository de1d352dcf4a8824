/* See query_access.h. */
#include "query_access.h"

#include "state_access_revision.h"

static enum err identity_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct identity_find_query *query = argument;
    if (query->wants_root)
        return state_identity_root(lane, state, &query->identity);
    return state_identity_find(lane, state, query->access_key, &query->identity);
}

static void identity_find_arguments(struct codec *codec, void *argument)
{
    struct identity_find_query *query = argument;
    CODEC_NUMBER(codec, query->wants_root, 1);
    query_slice(codec, &query->access_key);
}

static void identity_find_results(struct codec *codec, void *argument)
{
    struct identity_find_query *query = argument;
    codec_text(codec, query->identity.access_key, sizeof query->identity.access_key);
    codec_text(codec, query->identity.secret_key, sizeof query->identity.secret_key);
    CODEC_NUMBER(codec, query->identity.root, 1);
}

const struct query_type identity_find_query = {
    .bytes = sizeof(struct identity_find_query),
    .run = identity_find_run,
    .arguments = identity_find_arguments,
    .results = identity_find_results,
};

static enum err access_revision_run(struct lane *lane, struct state *state, void *argument)
{
    (void)lane;
    struct access_revision_query *query = argument;
    query->revision = state_access_revision(state);
    return OK;
}

static void access_revision_results(struct codec *codec, void *argument)
{
    struct access_revision_query *query = argument;
    CODEC_NUMBER(codec, query->revision, UINT64_MAX);
}

const struct query_type access_revision_query = {
    .bytes = sizeof(struct access_revision_query),
    .run = access_revision_run,
    .results = access_revision_results,
};

static enum err access_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct access_find_query *query = argument;
    return state_access_find(lane, state, query->kind, query->name, query->value.out);
}

static void access_find_arguments(struct codec *codec, void *argument)
{
    struct access_find_query *query = argument;
    CODEC_NUMBER(codec, query->kind, ACCESS_KIND_LAST);
    query_slice(codec, &query->name);
    query_value_prepare(codec, &query->value, META_ACCESS_VALUE_BYTES_MAX);
}

static void access_find_results(struct codec *codec, void *argument)
{
    struct access_find_query *query = argument;
    query_value_walk(codec, &query->value, META_ACCESS_VALUE_BYTES_MAX);
}

static void access_find_release(void *argument)
{
    struct access_find_query *query = argument;
    bytes_deinit(&query->value.own);
}

const struct query_type access_find_query = {
    .bytes = sizeof(struct access_find_query),
    .run = access_find_run,
    .arguments = access_find_arguments,
    .results = access_find_results,
    .release = access_find_release,
};

/* The record of a key (meta/client_access.c) with an empty secret, made in its own place. */
static struct slice remove_secret(uint8_t *record, size_t bytes)
{
    struct slice whole = slice_of(record, bytes);
    size_t head_bytes = slice_find(whole, '\0') + 1;
    size_t secret_bytes = slice_find(slice_skip(whole, head_bytes), '\0');
    if (secret_bytes > 0)
        memmove(record + secret_bytes, record, head_bytes);
    return slice_skip(whole, secret_bytes);
}

static enum err access_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct access_list_query *query = argument;
    TRY(state_access_list(lane, state, query->kind, &query->selection, query->after, &query->page));
    uint8_t *memory = (uint8_t *)query->page; /* it has the values too */
    for (uint32_t i = 0; query->kind == ACCESS_KEY && i < query->page->count; i++) {
        struct slice *value = &query->page->records[i].value;
        *value = query->with_options ? remove_secret(memory + (value->data - memory), value->bytes)
                                     : slice_first(*value, slice_find(*value, '\0'));
    }
    return OK;
}

static void access_list_arguments(struct codec *codec, void *argument)
{
    struct access_list_query *query = argument;
    CODEC_NUMBER(codec, query->kind, ACCESS_KIND_LAST);
    query_slice(codec, &query->after);
    codec_last_flag(codec, &query->with_options);
    if (query->with_options)
        query_selection(codec, &query->selection);
}

static void access_list_results(struct codec *codec, void *argument)
{
    struct access_list_query *query = argument;
    uint32_t count = codec_reading(codec) ? 0 : query->page->count;
    codec_count(codec, &count, META_ACCESS_LIST_MAX, 2);
    if (codec_reading(codec)) {
        query->page = query_own_input(codec, sizeof(struct access_page) +
                                                 count * sizeof(struct access_record));
        *query->page = (struct access_page){.records = (struct access_record *)(query->page + 1),
                                            .count = count};
    }
    for (uint32_t i = 0; i < count; i++) {
        codec_slice(codec, &query->page->records[i].name, META_ACCESS_NAME_BYTES_MAX);
        codec_slice(codec, &query->page->records[i].value, META_ACCESS_VALUE_BYTES_MAX);
    }
    query_truncated(codec, &query->page->truncated, count, META_ACCESS_LIST_MAX);
}

static void access_list_release(void *argument)
{
    struct access_list_query *query = argument;
    access_page_free(TAKE(query->page));
}

const struct query_type access_list_query = {
    .bytes = sizeof(struct access_list_query),
    .is_scan = true,
    .run = access_list_run,
    .arguments = access_list_arguments,
    .results = access_list_results,
    .release = access_list_release,
};
