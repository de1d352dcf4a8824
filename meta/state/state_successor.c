/* See state_successor.h. */
#include "state_successor.h"

#include "apply.h"
#include "state_split.h"
#include "state_usage.h"

/* Later entries depend on a cleanup. It can queue a pack for repacking, whose commit would
 * otherwise leave the versions in a block that has been freed. It can therefore be skipped only for
 * keys that those entries no longer concern, and one successor cannot have both sides of a
 * split. */
enum err state_successor_replay(struct lane *lane, struct state *state,
                                const struct key_range *wanted, uint64_t term, struct slice entry)
{
    AUTO_VALUE(bytes) result = {.max = RESULT_BYTES_MAX};
    uint64_t index = state_position(state).index + 1;
    struct entry_header header;
    struct slice command;
    TRY(entry_decode(entry, &header, &command));
    if (command_peek_type(command) == COMMAND_CLEANUP &&
        !key_range_includes(&state_bounds(state)->range, wanted))
        return state_apply_other(lane, state, index, term, NULL);
    TRY(state_apply(lane, state, index, term, entry, &result));
    const struct key_bound *end = &state_bounds(state)->range.end;
    bool is_divided = command_peek_type(command) == COMMAND_SPLIT &&
                      key_bound_compare(&wanted->start, end) < 0 &&
                      key_bound_compare(end, &wanted->end) < 0;
    return is_divided ? ERR_MOVED : OK;
}

/* As in a split, the part with the first key keeps the free list, the jobs and the events. */
static enum err set_bounds(struct change *change, const struct key_range *range)
{
    struct bounds bounds = *change->bounds;
    cleanup_rewind(change);
    if (key_bound_compare(&range->start, &bounds.range.start) != 0)
        return split_become_child(change, range);
    bounds.range = *range;
    bounds.splitting = 0; /* the last child does not depend on the new voters */
    bounds.is_cleaning = true;
    bounds_write(change, &bounds);
    return OK;
}

/* ERR_EXISTS: none remains. */
static enum err drop_closed_bucket(struct change *change, struct successor_trim *trim)
{
    if (trim->closed_count == 0)
        return ERR_EXISTS;
    uint64_t id = trim->closed_buckets[trim->closed_count - 1];
    if (cleanup_drop_bucket(change, id))
        trim->closed_count--;
    return change->broken;
}

static enum err take_step(struct change *change, void *context)
{
    struct successor_trim *trim = context;
    enum err err = ERR_EXISTS; /* the stage is complete */
    switch (trim->stage) {
    case TRIM_BOUNDS:
        TRY(set_bounds(change, &trim->range));
        break;
    case TRIM_BUCKETS:
        err = drop_closed_bucket(change, trim);
        break;
    case TRIM_CLEANUP:
        err = apply_cleanup(change);
        break;
    case TRIM_COUNT:
        if (usage_check_counted(change) != OK)
            err = apply_usage_count(change);
        break;
    case TRIM_DONE:
        return OK;
    }
    if (err != ERR_EXISTS)
        return err;
    trim->stage++;
    return OK;
}

enum err state_successor_trim(struct lane *lane, struct state *state, struct successor_trim *trim)
{
    return state_amend(lane, state, take_step, trim);
}
