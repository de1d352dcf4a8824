/* The state machine of an object group, as pure functions. The rules are those of split.h. */
#include "split.h"

#include <assert.h>
#include <string.h>

static bool owns(const struct store *store, unsigned key)
{
    return store->start <= key && key < store->end;
}

static uint64_t keys_between(unsigned from, unsigned to)
{
    return set_of(to) - set_of(from);
}

/* --- references --- */

uint64_t store_referenced(const struct store *store, unsigned from, unsigned to)
{
    uint64_t blocks = 0;
    for (unsigned key = from; key < to; key++)
        blocks |= set_of(store->objects[key]) | set_of(store->intents[key]);
    return blocks & ~set_of(0);
}

static bool has_referrer(const struct store *store, unsigned block, enum bug bug)
{
    if (bug == BUG_FOREIGN_NO_REFERRER)
        return set_has(store_referenced(store, store->start, store->end), block);
    return set_has(store_referenced(store, 0, KEYS), block);
}

/* Rule 13. */
static void replace_row(struct store *store, unsigned *row, unsigned block, enum bug bug)
{
    unsigned old = *row;
    *row = block;
    if (old == 0 || has_referrer(store, old, bug))
        return;
    if (!set_has(store->shared, old) || bug == BUG_SHARED_FREED)
        store->free |= set_of(old);
    store->shared &= ~set_of(old);
}

/* Rule 11. */
static void drop_foreign_row(struct store *store, unsigned *row, enum bug bug)
{
    unsigned old = *row;
    *row = 0;
    store->shared &= ~set_of(old);
    if (has_referrer(store, old, bug))
        store->shared |= set_of(old);
    else if (old != 0 && bug == BUG_CLEANUP_FREES)
        store->free |= set_of(old);
}

static void apply_cleanup(struct store *store, enum bug bug)
{
    if (store->cleanup == 0)
        return;
    unsigned key = set_first(store->cleanup);
    store->cleanup &= ~set_of(key);
    drop_foreign_row(store, &store->objects[key], bug);
    drop_foreign_row(store, &store->intents[key], bug);
}

static void apply_expire_intents(struct store *store, enum bug bug)
{
    for (unsigned key = 0; key < KEYS; key++)
        if (owns(store, key) || bug == BUG_FOREIGN_INTENT_EXPIRES)
            replace_row(store, &store->intents[key], 0, bug);
}

/* --- writes --- */

static enum status put(struct store *store, unsigned key, unsigned block, enum bug bug)
{
    store->stamps[key] = ++store->stamp;
    replace_row(store, &store->objects[key], block, bug);
    return STATUS_OK;
}

/* Rule 10. */
static enum status copy(struct store *store, const struct command *command, enum bug bug)
{
    unsigned block = store->objects[command->source_key];
    if (!owns(store, command->source_key) && bug == BUG_COPY_SHARES_ACROSS)
        block = command->block;
    else if (!owns(store, command->source_key) && bug != BUG_COPY_FROM_FOREIGN)
        return STATUS_REFUSED;
    return block == 0 ? STATUS_NOT_FOUND : put(store, command->key, block, bug);
}

static enum status execute_write(struct store *store, const struct command *command, enum bug bug)
{
    unsigned key = command->key;
    if (!owns(store, key) && bug != BUG_WRITE_IGNORES_BOUNDS)
        return STATUS_MOVED;
    if (store->closed)
        return STATUS_REFUSED;
    if (store->frozen > store->thawed)
        return STATUS_BUSY;
    if (command->type == COMMAND_DELETE)
        return put(store, key, 0, bug);
    if (command->type == COMMAND_COPY)
        return copy(store, command, bug);
    if (command->type == COMMAND_PUT_STAGED) {
        if (store->intents[key] != command->block)
            return STATUS_REFUSED;
        store->intents[key] = 0;
        return put(store, key, command->block, bug);
    }
    if (set_has(store->refused, command->block) || has_referrer(store, command->block, bug))
        return STATUS_REFUSED; /* I18 */
    if (command->type == COMMAND_PUT)
        return put(store, key, command->block, bug);
    replace_row(store, &store->intents[key], command->block, bug);
    return STATUS_OK;
}

/* Rule 8. */
static enum status apply_write(struct store *store, const struct command *command, enum bug bug,
                               struct result *result)
{
    struct session *session = &store->sessions[command->client];
    if (!owns(store, command->key) && bug == BUG_BOUNDS_BEFORE_SESSION)
        return STATUS_MOVED;
    if (session->id != command->session)
        return STATUS_SESSION_CLOSED;
    if (command->sequence < session->sequence)
        return STATUS_REFUSED; /* nobody waits for it any more */
    if (command->sequence > session->sequence) {
        result->is_new = true;
        result->block = store->objects[command->key];
        session->sequence = command->sequence;
        session->status = execute_write(store, command, bug);
    }
    return session->status;
}

/* --- splits: rule 2 --- */

static bool is_split_done(const struct store *store, const struct command *split, enum bug bug)
{
    return bug == BUG_SPLIT_REPEATED ? split->key == store->end : split->key >= store->end;
}

bool store_splits(const struct store *store, const struct command *command, enum bug bug)
{
    return command->type == COMMAND_SPLIT && !is_split_done(store, command, bug) &&
           store->splitting == 0;
}

static void set_bounds(struct store *store, unsigned start, unsigned end, enum bug bug)
{
    if (bug == BUG_CLEANUP_OF_LAST_SPLIT)
        store->cleanup = 0;
    store->cleanup |= keys_between(store->start, store->end) & ~keys_between(start, end);
    store->start = start;
    store->end = end;
}

struct store store_child(const struct store *parent, const struct command *split, enum bug bug)
{
    struct store child = *parent;
    child.index++;
    set_bounds(&child, split->key, parent->end, bug);
    child.free = 0;
    memset(child.sessions, 0, sizeof child.sessions);
    if (bug == BUG_CHILD_WITHOUT_LINK)
        child.link = 0;
    if (bug == BUG_CHILD_WITHOUT_STAMP)
        child.stamp = 0;
    if (bug == BUG_CHILD_WITHOUT_MARKS)
        child.shared = 0;
    if (bug == BUG_CHILD_WITHOUT_REFUSALS)
        child.refused = 0;
    if (bug == BUG_CHILD_WITHOUT_FREEZE)
        child.frozen = 0;
    return child;
}

static enum status apply_split(struct store *store, const struct command *split, enum bug bug)
{
    if (!store_splits(store, split, bug))
        return is_split_done(store, split, bug) ? STATUS_OK : STATUS_BUSY;
    set_bounds(store, store->start, split->key, bug);
    store->link = store->splitting = split->child;
    return STATUS_OK;
}

/* --- the steps of sweeps: rules 14 and 16 --- */

static enum status apply_freeze(struct store *store, unsigned attempt, enum bug bug)
{
    if (attempt <= store->thawed)
        return STATUS_REFUSED;
    for (unsigned key = 0; key < KEYS; key++)
        if (store->objects[key] != 0 && (owns(store, key) || bug == BUG_FREEZE_COUNTS_FOREIGN))
            return STATUS_NOT_EMPTY;
    if (attempt > store->frozen)
        store->frozen = attempt;
    return STATUS_OK;
}

static void apply_thaw(struct store *store, unsigned attempt, enum bug bug)
{
    if (bug == BUG_THAW_ANY_ATTEMPT || (bug == BUG_FREEZE_AFTER_THAW && store->frozen <= attempt))
        store->frozen = 0;
    if (attempt > store->thawed && bug != BUG_FREEZE_AFTER_THAW)
        store->thawed = attempt;
}

static enum status apply_sweep(struct store *store, const struct command *command, enum bug bug)
{
    if (!owns(store, command->key))
        return STATUS_MOVED;
    if (command->type == COMMAND_FREEZE)
        return apply_freeze(store, command->attempt, bug);
    if (command->type == COMMAND_THAW)
        apply_thaw(store, command->attempt, bug);
    else if (command->type == COMMAND_CLOSE)
        store->closed = true;
    else
        store->refused |= command->blocks;
    return STATUS_OK;
}

/* --- entries and queries --- */

struct result store_apply(struct store *store, const struct command *command, enum bug bug)
{
    struct result result = {.status = STATUS_OK};
    store->index++;
    switch (command->type) {
    case COMMAND_PUT:
    case COMMAND_STAGE:
    case COMMAND_PUT_STAGED:
    case COMMAND_COPY:
    case COMMAND_DELETE:
        result.status = apply_write(store, command, bug, &result);
        break;
    case COMMAND_OPEN_SESSION:
        store->sessions[command->client] = (struct session){.id = store->index};
        result.session = store->index;
        break;
    case COMMAND_EXPIRE_SESSION:
        store->sessions[command->client] = (struct session){0};
        break;
    case COMMAND_EXPIRE_INTENTS:
        apply_expire_intents(store, bug);
        break;
    case COMMAND_SPLIT:
        result.status = apply_split(store, command, bug);
        break;
    case COMMAND_SPLIT_END:
        if (store->splitting == command->child)
            store->splitting = 0;
        break;
    case COMMAND_CLEANUP:
        apply_cleanup(store, bug);
        break;
    case COMMAND_FREE_DONE:
        store->free &= ~command->blocks;
        break;
    case COMMAND_REFUSE:
    case COMMAND_FREEZE:
    case COMMAND_THAW:
    case COMMAND_CLOSE:
        result.status = apply_sweep(store, command, bug);
        break;
    case COMMAND_NONE:
    case QUERY_GET:
    case QUERY_LIST:
    case QUERY_ORPHANS:
        assert(false);
    }
    result.end = store->end;
    result.link = store->link;
    return result;
}

/* A page of one object; block 0 if the range has no more. */
static void list(const struct store *store, unsigned from, enum bug bug, struct result *result)
{
    unsigned end = bug == BUG_LIST_FOREIGN ? KEYS : store->end;
    for (unsigned key = from; key < end && result->block == 0; key++) {
        result->key = key;
        result->block = store->objects[key];
    }
}

struct result store_query(const struct store *store, const struct command *query, enum bug bug)
{
    struct result result = {.end = store->end, .link = store->link, .key = query->key};
    uint64_t refused = bug == BUG_ORPHANS_BY_ROOT_LEASE ? UINT64_MAX : store->refused;
    if (!owns(store, query->key) && (query->type != QUERY_GET || bug != BUG_READ_IGNORES_BOUNDS))
        result.status = STATUS_MOVED;
    else if (query->type == QUERY_GET)
        result.block = store->objects[query->key];
    else if (query->type == QUERY_LIST)
        list(store, query->key, bug, &result);
    else
        result.blocks = refused & ~store_referenced(store, 0, KEYS);
    return result;
}
