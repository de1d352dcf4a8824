/* Guards and claims in the state machine; see meta/paths.h. */
#include "state_paths.h"

#include "prefix_locks.h"
#include "state_rename.h"

static enum err refuse(uint32_t unmet, struct result *result)
{
    result->kind = RESULT_GUARD;
    result->unmet = unmet;
    return unmet != 0 ? FAIL(ERR_PRECONDITION, "the guard does not hold facts=%#x", unmet)
                      : FAIL(ERR_WOULD_BLOCK, "the guard needs a claim");
}

/* With a claim, the client has checked everything, and only unguarded writes can interfere. */
static enum err check_facts(struct change *change, uint64_t bucket_id,
                            const struct path_guard *guard, struct result *result)
{
    struct path_survey survey = path_survey_of_guard(bucket_id, guard);
    struct kv *kv = NULL;
    TRY(change_store(change, &kv));
    TRY(change_check(change,
                     path_survey_run(change->lane, kv, NULL, &change->bounds->range, &survey)));
    if (survey.blocked != RESULT_NOTHING)
        return rename_block(change, survey.blocked, key_bound_position(&survey.locked), result);
    uint32_t unmet = 0;
    for (uint32_t i = 0; i < guard->count; i++) {
        const struct path_condition *condition = &guard->paths[i];
        uint32_t elsewhere = survey.is_partial ? condition->required : 0;
        unmet |= path_condition_unmet(condition, survey.paths[i].found | elsewhere);
    }
    return unmet != 0 || (survey.is_partial && guard->claim == 0) ? refuse(unmet, result) : OK;
}

/* The claim ends with the command, and does not block it. */
static enum err apply_claimed(struct change *change, const struct command *command, apply_fn *apply,
                              struct result *result)
{
    unsigned slot = prefix_lock_find(change, command->guard.claim);
    if (slot == PREFIX_LOCKS_MAX)
        return refuse(0, result); /* I383 */
    const struct prefix_locks *all = change->prefix_locks;
    struct prefix_locks others = {.count = all->count - 1};
    memcpy(others.of, all->of, sizeof others.of);
    others.of[slot] = (struct prefix_lock){0};
    prefix_lock_delete(change, slot);
    change->prefix_locks = &others;
    enum err verdict = apply(change, command, result);
    change->prefix_locks = all;
    return verdict;
}

enum err guard_apply(struct change *change, const struct command *command, apply_fn *apply,
                     struct result *result)
{
    const struct path_guard *guard = &command->guard;
    struct key_position position;
    if (!command_takes_guard(command) || !command_position(command, &position))
        return FAIL(ERR_INVALID, "the command takes no guard");
    if (guard->open_file != 0) {
        enum err err = intent_read(change, guard->open_file, &(struct intent_row){0});
        TRY(err == ERR_STALE_EPOCH ? refuse(PATH_CLOSED, result) : err);
    }
    TRY(check_facts(change, position.bucket_id, guard, result));
    TRY(guard->claim != 0 ? apply_claimed(change, command, apply, result)
                          : apply(change, command, result));
    return guard->open_file != 0 ? apply_intent_drop(change, guard->open_file) : OK;
}

/* Waiters and the range's task drop a claim after PREFIX_LOCK_IDLE_MS, like any idle lock. */
static enum err apply_claim(struct change *change, const struct command_prefix *command,
                            struct result *result)
{
    if (command->lock == 0)
        return FAIL(ERR_INVALID, "a claim has no id");
    TRY(prefix_check_unlocked(change, &command->request, result));
    unsigned slot = prefix_lock_find(change, 0);
    if (slot == PREFIX_LOCKS_MAX)
        return prefix_await_slot(change, result);
    struct prefix_lock_row claim = {
        .id = command->lock, .request = command->request, .renewed_ms = change->wall_ms};
    prefix_lock_write(change, slot, &claim);
    return OK;
}

DEFINE_APPLY(PATH_CLAIM, apply_claim(change, &command->prefix, result))
