/* See query_split.h. */
#include "query_split.h"

#include "state_split.h"

static enum err bounds_run(struct lane *lane, struct state *state, void *argument)
{
    (void)lane;
    struct bounds_query *query = argument;
    query->bounds = *state_bounds(state);
    return OK;
}

static void bounds_results(struct codec *codec, void *argument)
{
    struct bounds_query *query = argument;
    codec_bounds(codec, &query->bounds);
}

const struct query_type bounds_query = {
    .bytes = sizeof(struct bounds_query),
    .is_group_local = true,
    .run = bounds_run,
    .results = bounds_results,
};

static enum err directory_run(struct lane *lane, struct state *state, void *argument)
{
    struct directory_query *query = argument;
    return state_directory_read(lane, state, query->known_version, &query->directory);
}

static void directory_arguments(struct codec *codec, void *argument)
{
    struct directory_query *query = argument;
    codec_number(codec, &query->known_version, UINT64_MAX);
}

/* The entries must cover all keys, in order. */
static bool is_linked(const struct range_directory *directory)
{
    uint64_t group = META_ROOT_GROUP;
    struct key_position start = KEY_POSITION_FIRST;
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct key_range *range = &directory->entries[i].range;
        if (range->group != group ||
            key_position_compare(key_bound_position(&range->start), start) != 0)
            return false;
        group = range->next_group;
        start = key_bound_position(&range->end);
    }
    return group == 0;
}

static void directory_results(struct codec *codec, void *argument)
{
    struct directory_query *query = argument;
    QUERY_NEW(codec, query->directory);
    struct range_directory *directory = query->directory;
    codec_number(codec, &directory->version, UINT64_MAX);
    QUERY_ARRAY(codec, directory->entries, directory->count, META_RANGES_MAX,
                sizeof(struct range_hints));
    for (uint32_t i = 0; i < directory->count; i++)
        codec_range_entry(codec, &directory->entries[i]);
    if (codec_reading(codec) && !is_linked(directory))
        codec_fail(codec);
}

static void directory_release(void *argument)
{
    struct directory_query *query = argument;
    range_directory_free(TAKE(query->directory));
}

const struct query_type directory_query = {
    .bytes = sizeof(struct directory_query),
    .run = directory_run,
    .arguments = directory_arguments,
    .results = directory_results,
    .release = directory_release,
};

static enum err size_run(struct lane *lane, struct state *state, void *argument)
{
    struct size_query *query = argument;
    query->bounds = *state_bounds(state);
    TRY(state_size_estimate(lane, state, &query->bytes));
    enum err err =
        query->wants_middle ? state_size_middle(lane, state, &query->middle) : ERR_NOT_FOUND;
    query->has_middle = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

static void size_arguments(struct codec *codec, void *argument)
{
    struct size_query *query = argument;
    CODEC_NUMBER(codec, query->wants_middle, 1);
}

static void size_results(struct codec *codec, void *argument)
{
    struct size_query *query = argument;
    codec_bounds(codec, &query->bounds);
    codec_number(codec, &query->bytes, UINT64_MAX);
    CODEC_NUMBER(codec, query->has_middle, 1);
    if (query->has_middle)
        codec_key_bound(codec, &query->middle);
}

const struct query_type size_query = {
    .bytes = sizeof(struct size_query),
    .is_scan = true,
    .is_group_local = true,
    .run = size_run,
    .arguments = size_arguments,
    .results = size_results,
};
