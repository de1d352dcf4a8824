/* The checks of a group's bounds around a query: query_run, and query_bounded.h.
 *
 * The rows of a position change only while the group owns it, or in the cleanup afterwards. Since
 * `end` only falls, bounds that pass the check after a read have passed it throughout (I97). */
#include "query_bounded.h"

#include "state_split.h"

/* `end` NULL: the caller did not name one. */
static enum err check_bounds(const struct bounds *bounds, const struct query_type *type,
                             const void *query, const struct key_position *end)
{
    const struct key_range *range = &bounds->range;
    if (end != NULL)
        return key_position_compare(key_bound_position(&range->end), *end) == 0 ? OK : ERR_MOVED;
    if (key_range_is_whole(range) || type->is_group_local)
        return OK;
    if (type->position != NULL)
        return key_range_contains(range, type->position(query)) ? OK : ERR_MOVED;
    if (type->is_swept)
        return ERR_MOVED;
    return range->group == META_ROOT_GROUP ? OK : FAIL(ERR_INVALID, "query is for the root group");
}

static enum err run_checked(struct lane *lane, struct state *state, const struct query_type *type,
                            void *query, const struct key_position *end)
{
    TRY(check_bounds(state_bounds(state), type, query, end));
    enum err err = type->run(lane, state, query);
    enum err moved = check_bounds(state_bounds(state), type, query, end);
    if (moved == OK)
        return err;
    if (err == OK && type->release != NULL)
        type->release(query);
    return moved;
}

enum err query_run(struct lane *lane, struct state *state, const struct query_type *type,
                   void *query)
{
    return run_checked(lane, state, type, query, NULL);
}

/* --- the wrapper --- */

static enum err bounded_run(struct lane *lane, struct state *state, void *argument)
{
    struct bounded_query *bounded = argument;
    return run_checked(lane, state, bounded->type, bounded->query, &bounded->end);
}

static void walk_arguments(struct codec *codec, struct bounded_query *bounded, bool is_scan)
{
    uint8_t kind = codec_reading(codec) ? 0 : query_kind_of(bounded->type);
    codec_key_position(codec, &bounded->end);
    CODEC_NUMBER(codec, kind, UINT8_MAX);
    if (codec_reading(codec)) {
        const struct query_type *type = query_type_of(kind);
        if (type == NULL || !type->is_swept || type->is_scan != is_scan) {
            codec_fail(codec);
            return;
        }
        bounded->type = type;
        bounded->query = mem_alloc(type->bytes);
        bounded->owns_query = true;
    }
    if (bounded->type->arguments != NULL)
        bounded->type->arguments(codec, bounded->query);
}

static void scan_arguments(struct codec *codec, void *argument)
{
    walk_arguments(codec, argument, true);
}

static void point_arguments(struct codec *codec, void *argument)
{
    walk_arguments(codec, argument, false);
}

static void bounded_results(struct codec *codec, void *argument)
{
    struct bounded_query *bounded = argument;
    if (bounded->type->results != NULL)
        bounded->type->results(codec, bounded->query);
}

static void bounded_release(void *argument)
{
    struct bounded_query *bounded = argument;
    if (bounded->query != NULL && bounded->type->release != NULL)
        bounded->type->release(bounded->query);
    if (bounded->owns_query)
        mem_free(TAKE(bounded->query));
}

const struct query_type bounded_scan_query = {
    .bytes = sizeof(struct bounded_query),
    .is_scan = true,
    .is_group_local = true,
    .run = bounded_run,
    .arguments = scan_arguments,
    .results = bounded_results,
    .release = bounded_release,
};

const struct query_type bounded_point_query = {
    .bytes = sizeof(struct bounded_query),
    .is_group_local = true,
    .run = bounded_run,
    .arguments = point_arguments,
    .results = bounded_results,
    .release = bounded_release,
};
