/* One entry becomes rows, which state_batch.c writes. */
#include "state_core.h"

#include "apply.h"
#include "base/hash.h"
#include "base/log.h"
#include "state_backup.h"
#include "state_catalog.h"
#include "state_cut.h"
#include "state_events.h"
#include "state_install.h"
#include "state_key_copies.h"
#include "state_paths.h"
#include "state_recovery.h"
#include "state_removal.h"
#include "state_rename.h"
#include "state_replaced.h"
#include "state_replication.h"
#include "state_schedule.h"
#include "state_site.h"
#include "state_snapshot.h"
#include "state_split.h"
#include "state_usage.h"
#include "state_witness.h"

#include <assert.h>
#include <inttypes.h>

/* --- apply --- */

static struct change change_begin(struct lane *lane, struct state *state, uint64_t index,
                                  uint64_t term)
{
    assert(index == state->applied.index + 1); /* I9 */
    assert(term >= state->applied.term);
    struct change change = {.lane = lane,
                            .state = state,
                            .held = &state->filling.rows,
                            .open_buckets = &state->open_buckets,
                            .unwritten = state->unwritten,
                            .bounds = state_bounds(state),
                            .prefix_locks = &state->prefix_locks,
                            .index = index,
                            .applied = state->applied};
    change.applied.index = index;
    change.applied.term = term;
    return change;
}

/* The hash covers the former hash, the counters and every row of the entry (I10), so it does not
 * depend on where batches end. */
static enum err change_commit(struct state *state, struct change *change)
{
    TRY(state->stopped);
    assert(change->applied.stamp >= state->applied.stamp);         /* I14, I35 */
    assert(change->applied.volume_id >= state->applied.volume_id); /* I18, I35 */
    assert(change->applied.bucket_id >= state->applied.bucket_id); /* I35 */
    assert(change->drop_mode == DROP_OWN);                         /* I91, I93 */
    AUTO(hasher) hasher = hasher_new();
    AUTO_VALUE(bytes) counters = {.max = ROW_VALUE_BYTES_MAX};
    applied_row_encode(&counters, &change->applied);
    hasher_update(hasher, bytes_slice(&counters));
    change_hash(change, hasher);
    struct hash128 hash = hasher_value(hasher);
    change->applied.hash = load_u64(hash.bytes);

    if (change_affects_catalog(change)) /* first, so that no reader of the rows misses it */
        atomic_store(&state->catalog_index, change->index);
    if (change->event_count > 0) /* now, since the events borrow from the entry and from locks */
        event_feed_note(&state->event_feed, change->events, change->event_count);
    state->applied = change->applied;
    return state_hold(state, change);
}

/* These belong to no session, and apply_command handles them. */
static enum err not_of_a_session(void)
{
    assert(false);
    return ERR_UNSUPPORTED;
}
DEFINE_APPLY(OPEN_SESSION, not_of_a_session())
DEFINE_APPLY(TICK, not_of_a_session())
DEFINE_APPLY(RECOVERED, not_of_a_session())

#define APPLY_FUNCTION(name, number, codec, scope, level, space) [number] = apply_##name,
static apply_fn *const apply_functions[] = {COMMANDS(APPLY_FUNCTION)};

static enum err apply_verdict(struct change *change, const struct command *command,
                              struct result *result)
{
    TRY(bounds_check_command(change, command));
    TRY(removal_check_command(change, command));
    TRY(site_check_command(change, command));
    TRY(cut_check_command(change, command, result));
    TRY(key_copies_check_command(change, command, result));
    TRY(site_prepare_command(change, command));
    struct key_position position;
    if (command->generation != 0 && command_position(command, &position))
        TRY(generation_raise(change, position.bucket_id, command->generation));
    apply_fn *apply = apply_functions[command->type];
    enum err verdict = command->guard.count > 0 ? guard_apply(change, command, apply, result)
                                                : apply(change, command, result);
    return rename_check_lock(change, command, verdict, result);
}

/* The verdict on the command; writes of a refused one are dropped and the counters are as
 * before. */
static enum err judge(struct change *change, const struct command *command, struct result *result)
{
    struct applied_row before = change->applied;
    enum err err = apply_verdict(change, command, result);
    TRY(change->broken);
    if (err == OK)
        err = usage_commit(change, result);
    if (err == ERR_QUOTA)
        result->kind = RESULT_NOTHING;
    if (err == OK)
        err = schedules_note_command(change, command);
    if (err == OK)
        err = events_commit(change, command, result);
    if (err == OK)
        err = site_note_command(change, command);
    if (err == OK)
        err = scopes_commit(change, command, result);
    if (err == OK)
        err = catalog_note_access(change, command);
    TRY(change->broken);
    result->err = err;
    if (err != OK)
        change_clear_events(change);
    if (err != OK && !change->keep) {
        change_clear(change);
        change->applied = before;
    }
    return OK;
}

/* An entry of a session: exactly once. */
static enum err apply_proposal(struct state *state, struct change *change,
                               const struct entry_header *header, const struct command *command,
                               struct bytes *out_result)
{
    struct result result = {.outcome = RESULT_APPLIED};
    AUTO_VALUE(bytes) encoded = {.max = RESULT_BYTES_MAX};
    enum session_verdict verdict = sessions_judge(&state->sessions, header);
    switch (verdict) {
    case SESSION_REPEATED:
        TRY(session_result(change, header, &encoded));
        break;
    case SESSION_STALE:
        result.outcome = RESULT_STALE;
        break;
    case SESSION_GONE:
        result.outcome = RESULT_SESSION_CLOSED;
        break;
    case SESSION_BUSY:
        result.err = ERR_BUSY;
        break;
    case SESSION_NEW:
        TRY(judge(change, command, &result));
        break;
    }
    if (verdict != SESSION_REPEATED)
        result_encode(&encoded, &result);
    assert(!encoded.overflow);
    assert(verdict == SESSION_NEW || change->count == 0); /* I11 */
    assert(change->event_count == 0 || result.err == OK); /* I68 */
    if (verdict == SESSION_NEW)
        session_keep(change, &state->sessions, header, &encoded);
    TRY(change_commit(state, change));
    if (verdict == SESSION_NEW)
        sessions_note(&state->sessions, header, state->applied.clock_ms);
    bytes_append(out_result, bytes_slice(&encoded));
    return OK;
}

static enum err apply_open_session(struct state *state, struct change *change,
                                   const struct command_session *command, struct bytes *out_result)
{
    struct result result = {.outcome = RESULT_APPLIED};
    result.err = session_open(change, &state->sessions, command);
    if (result.err == OK)
        result_stamp(&result, change_session_id(change), change->wall_ms);
    TRY(change_commit(state, change));
    if (result.err == OK)
        sessions_opened(&state->sessions, change_session_id(change), state->applied.clock_ms);
    result_encode(out_result, &result);
    return OK;
}

/* Time during which nobody ticked (all were down, the first Tick ever, a clock set right) is not
 * held against sessions and intents. */
static void tick_time(struct applied_row *applied, uint64_t tick_ms)
{
    if (tick_ms <= applied->tick_ms)
        return;
    uint64_t step_ms = tick_ms - applied->tick_ms;
    applied->clock_ms += step_ms < TICK_STEP_MS_MAX ? step_ms : TICK_STEP_MS_MAX;
    applied->tick_ms = tick_ms;
}

static enum err apply_tick(struct state *state, struct change *change, uint64_t session,
                           const struct command_tick *command, struct bytes *out_result)
{
    struct result result = {.outcome = RESULT_APPLIED};
    tick_time(&change->applied, command->tick_ms);
    TRY(intents_expire(change));
    TRY(tokens_expire(change));
    TRY(witness_forget_releases(change, &state->has_releases_to_forget));
    TRY(session_renew(change, &state->sessions, session));
    uint64_t closed[SESSIONS_CLOSED_PER_TICK];
    uint32_t count = sessions_expire(change, &state->sessions, session, closed);
    TRY(change_commit(state, change));
    sessions_closed(&state->sessions, closed, count);
    sessions_renewed(&state->sessions, session, state->applied.clock_ms);
    result_encode(out_result, &result);
    return OK;
}

static enum err apply_incarnation(struct state *state, struct change *change,
                                  const struct command_recovered *command, struct bytes *out_result)
{
    TRY(apply_recovered(change, command));
    if (command->holds && change->bounds->range.group == META_ROOT_GROUP)
        TRY(catalog_seal_volumes(change));
    TRY(replaced_release(change, change->index)); /* all other replicas are superseded */
    TRY(scopes_note_recovered(change));
    replication_note_recovery(change);
    TRY(change->broken);
    TRY(change_commit(state, change));
    result_encode(out_result, &(struct result){.outcome = RESULT_APPLIED});
    return OK;
}

static enum err apply_command(struct state *state, struct change *change,
                              const struct entry_header *header, const struct command *command,
                              struct bytes *out_result)
{
    if (command->type == COMMAND_OPEN_SESSION)
        return apply_open_session(state, change, &command->session, out_result);
    if (command->type == COMMAND_RECOVERED)
        return apply_incarnation(state, change, &command->recovered, out_result);
    if (command->type == COMMAND_TICK)
        return apply_tick(state, change, header->session, &command->tick, out_result);
    return apply_proposal(state, change, header, command, out_result);
}

enum err state_apply(struct lane *lane, struct state *state, uint64_t index, uint64_t term,
                     struct slice entry, struct bytes *out_result)
{
    TRY(state->stopped);
    struct entry_header header;
    struct slice encoded;
    struct command command;
    enum err err = entry_decode(entry, &header, &encoded);
    if (err == OK)
        err = command_decode(encoded, &command);
    if (err != OK) {
        log_error("state: this release cannot decode a log entry index=%" PRIu64, index);
        return FAIL(ERR_UNSUPPORTED, "cannot decode entry index=%" PRIu64 " bytes=%zu", index,
                    entry.bytes);
    }
    struct change change = change_begin(lane, state, index, term);
    change.wall_ms = header.wall_ms;
    change.session = header.session;
    change.sequence = header.sequence;
    state->stopped = apply_command(state, &change, &header, &command, out_result);
    change_deinit(&change);
    command_deinit(&command);
    return state->stopped;
}

enum err state_apply_other(struct lane *lane, struct state *state, uint64_t index, uint64_t term,
                           const struct slice *membership)
{
    TRY(state->stopped);
    struct change change = change_begin(lane, state, index, term);
    if (membership != NULL) {
        assert(membership->bytes <= MEMBERSHIP_BYTES_MAX);
        state->stopped = replaced_note_membership(&change, *membership);
        struct row_key key = row_key_table(TABLE_MEMBERSHIP);
        CHANGE_WRITE(&change, &key, bytes_row, *membership);
        bytes_clear(&state->membership);
        bytes_append(&state->membership, *membership);
    }
    if (state->stopped == OK)
        state->stopped = change_commit(state, &change);
    change_deinit(&change);
    return state->stopped;
}

enum err state_amend(struct lane *lane, struct state *state,
                     enum err (*amend)(struct change *change, void *context), void *context)
{
    AUTO_VALUE(change)
    change = change_begin(lane, state, state->applied.index + 1, state->applied.term);
    change.index = change.applied.index = state->applied.index;
    TRY(amend(&change, context));
    TRY(change.broken);
    return change_commit(state, &change);
}

/* --- the child of a split --- */

/* False unless the entry is a Split that its session executes. The command owns no memory. */
static bool decode_split(const struct state *state, struct slice entry, struct command *out_command)
{
    struct entry_header header;
    struct slice encoded;
    return entry_decode(entry, &header, &encoded) == OK &&
           command_peek_type(encoded) == COMMAND_SPLIT &&
           sessions_judge(&state->sessions, &header) == SESSION_NEW &&
           command_decode(encoded, out_command) == OK;
}

enum err state_split_peek(struct lane *lane, struct state *state, uint64_t index, uint64_t term,
                          struct slice entry, uint64_t *out_child)
{
    TRY(state->stopped);
    *out_child = 0;
    struct command command;
    if (!decode_split(state, entry, &command))
        return OK;
    AUTO_VALUE(change) change = change_begin(lane, state, index, term);
    struct result result = {.outcome = RESULT_APPLIED};
    TRY(judge(&change, &command, &result));
    if (change_has_table(&change, TABLE_BOUNDS))
        *out_child = command.split.child;
    return OK;
}

enum err state_split_child(struct lane *lane, struct kv *checkpoint, uint64_t index, uint64_t term,
                           struct slice entry)
{
    AUTO(state) state = NULL;
    TRY(state_open(lane, checkpoint, &state));
    uint64_t child = 0;
    struct command command;
    if (state->applied.index + 1 == index && state->applied.term <= term)
        TRY(state_split_peek(lane, state, index, term, entry, &child));
    if (child == 0 || !decode_split(state, entry, &command))
        return FAIL(ERR_CORRUPT, "the checkpoint does not precede the split index=%" PRIu64, index);
    AUTO_VALUE(change) change = change_begin(lane, state, index, term);
    TRY(split_child_rows(&change, &command.split));
    return change_commit(state, &change);
}
