/* The rows of consecutive entries become one batch of the store.
 *
 *     entry --> filling batch --> sealed batch --> store --> caches and feeds
 *
 * An entry reads through all of these, newest first. Only the lane that applies changes the two
 * batches. The sealed one is written by whichever lane comes first, so the other lane only saves
 * time: the order of the writes does not depend on it. */
#include "state_access_revision.h"
#include "state_core.h"

#include <assert.h>

/* Write the rows together with the applied row (I9), and only then tell readers of them. */
static enum err write_and_publish(struct lane *lane, struct state *state,
                                  const struct held_batch *held)
{
    const struct change *rows = &held->rows;
    assert(rows->applied.index >= state->written.index); /* I9 */
    struct row_key key = row_key_table(TABLE_APPLIED);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    applied_row_encode(&value, &rows->applied);
    kv_batch_clear(state->batch);
    change_write(rows, state->batch);
    kv_batch_put(state->batch, row_key_slice(&key), bytes_slice(&value));
    bool has_buckets =
        change_has_table(rows, TABLE_BUCKET_NAME) || change_has_table(rows, TABLE_BUCKET_CONFIG);
    if (has_buckets)
        bucket_cache_write_begin(&state->buckets);
    TRY(kv_write(lane, state->kv, state->batch)); /* failed: the cache stays shut */
    state->written = rows->applied;
    size_cache_note_change(&state->sizes, rows);
    state_access_revision_note(state, rows);
    row_summaries_note(&state->summaries, rows);
    if (has_buckets)
        bucket_cache_write_end(&state->buckets);
    if (change_has_table(rows, TABLE_BOUNDS))
        TRY(state_load_bounds(lane, state));
    volume_feed_note(&state->volume_feed, rows);
    event_feed_publish(&state->event_feed, rows->index);
    if (change_has_table(rows, TABLE_PREFIX_LOCK))
        TRY(prefix_locks_load(lane, state->kv, &state->prefix_locks));
    return OK;
}

static enum err write_once(struct lane *lane, struct state *state, struct held_batch *held)
{
    pthread_mutex_lock(&state->write_mutex);
    if (held->needs_write && state->write_err == OK)
        state->write_err = write_and_publish(lane, state, held);
    held->needs_write = false;
    enum err err = state->write_err;
    pthread_mutex_unlock(&state->write_mutex);
    return err;
}

enum err state_write_sealed(struct lane *lane, struct state *state)
{
    return write_once(lane, state, &state->sealed);
}

static enum err write_all(struct lane *lane, struct state *state)
{
    if (state->stopped == OK)
        state->stopped = write_once(lane, state, &state->sealed);
    if (state->stopped == OK)
        state->stopped = write_once(lane, state, &state->filling);
    state->is_store_current = state->stopped == OK;
    return state->stopped;
}

static void drop_rows(struct held_batch *held)
{
    change_clear(&held->rows);
    held->bytes = 0;
}

/* Only between entries, because an entry's scans may show the store as it was before a write. */
static void drop_written_rows(struct state *state)
{
    if (!state->is_store_current)
        return;
    drop_rows(&state->sealed);
    drop_rows(&state->filling);
}

enum err state_hold(struct state *state, struct change *change)
{
    struct held_batch *filling = &state->filling;
    /* Bounds and locks are loaded from the store, and the next entry is checked against them. */
    bool is_needed_next =
        change_has_table(change, TABLE_BOUNDS) || change_has_table(change, TABLE_PREFIX_LOCK);
    drop_written_rows(state);
    filling->bytes += change_merge(&filling->rows, change);
    filling->needs_write = true;
    state->is_store_current = false;
    if (is_needed_next || filling->rows.count >= state->batch_rows_max ||
        filling->bytes >= STATE_BATCH_BYTES_MAX)
        TRY(write_all(change->lane, state));
    drop_written_rows(state);
    return OK;
}

enum err change_store(struct change *change, struct kv **out_kv)
{
    TRY(change_check(change, write_all(change->lane, change->state)));
    *out_kv = change->state->kv;
    return OK;
}

void state_begin_batches(struct state *state, uint32_t rows_max)
{
    assert(rows_max <= STATE_BATCH_ROWS_MAX);
    state->batch_rows_max = rows_max;
}

enum err state_end_batches(struct lane *lane, struct state *state)
{
    state->batch_rows_max = 0;
    TRY(write_all(lane, state));
    drop_written_rows(state);
    return OK;
}

enum err state_seal_batch(struct lane *lane, struct state *state)
{
    state->batch_rows_max = 0;
    if (state->stopped == OK)
        state->stopped = write_once(lane, state, &state->sealed);
    TRY(state->stopped);
    drop_rows(&state->sealed);
    pthread_mutex_lock(&state->write_mutex);
    struct held_batch empty = state->sealed;
    state->sealed = state->filling;
    state->sealed.rows.held = NULL;
    pthread_mutex_unlock(&state->write_mutex);
    state->filling = empty;
    state->filling.rows.held = &state->sealed.rows;
    return OK;
}

struct kv_snapshot *state_snapshot_new(struct state *state, struct state_position *out_position)
{
    pthread_mutex_lock(&state->write_mutex);
    struct kv_snapshot *snapshot = kv_snapshot_new(state->kv);
    *out_position = (struct state_position){
        .index = state->written.index, .term = state->written.term, .hash = state->written.hash};
    pthread_mutex_unlock(&state->write_mutex);
    return snapshot;
}
