/* The clients and background processes of the model in split.h, which states their rules. Each
 * step sends at most one request, and a process may crash between any two steps. */
#include "split.h"

#include <assert.h>
#include <string.h>

enum {
    STEPS = 700,
    CALM_ROUNDS_MAX = 1000,
    CRASH_PERCENT = 3,
    REFRESH_PERCENT = 30,
};
static_assert((int)STEPS + CLIENTS < WRITES_MAX);

/* --- routing: rules 7 and 9 --- */

static bool chance_unless_calm(struct world *world, unsigned percent)
{
    return !world->is_calm && model_chance(world->model, percent);
}

static void route(struct world *world, struct caller *caller)
{
    if (chance_unless_calm(world, REFRESH_PERCENT))
        memcpy(caller->directory, world->root.directory, sizeof caller->directory);
    caller->group = caller->directory[caller->command.key];
}

static void begin(struct world *world, struct caller *caller, struct command command)
{
    caller->command = command;
    route(world, caller);
}

static bool is_idle(const struct caller *caller)
{
    return caller->command.type == COMMAND_NONE;
}

static void stop(struct caller *caller)
{
    caller->command.type = COMMAND_NONE;
}

/* True: the owner of the key has responded. */
static bool ask_owner(struct world *world, struct caller *caller, struct result *out_result)
{
    if (chance_unless_calm(world, CRASH_PERCENT))
        stop(caller);
    if (is_idle(caller) || !group_call(world, caller->group, &caller->command, out_result))
        return false;
    if (out_result->status != STATUS_MOVED)
        return true;
    if (caller->command.type == QUERY_LIST)
        model_reach(world->model, EVENT_LISTING_MOVED);
    caller->group = out_result->link;
    return false;
}

/* True: the sweep has covered all keys, and the caller is idle. */
static bool advance_cursor(struct world *world, struct caller *caller, unsigned cursor)
{
    if (cursor == KEYS) {
        stop(caller);
        return true;
    }
    caller->command.key = (uint8_t)cursor;
    route(world, caller);
    return false;
}

/* With `bug`, the bound comes from the root's directory, even though that is read afresh. */
static bool advance_range(struct world *world, struct caller *caller, const struct result *result,
                          enum bug bug)
{
    const unsigned *directory = world->root.directory;
    unsigned end = result->end;
    while (world->bug == bug && end < KEYS && directory[end] == directory[end - 1])
        end++;
    return advance_cursor(world, caller, end);
}

/* --- clients --- */

static void number_write(struct client *client)
{
    client->caller.command.sequence = ++client->sequence;
    client->is_uncertain = false;
}

static enum command_type draw_request(struct world *world)
{
    static const enum command_type mix[] = {COMMAND_PUT,  COMMAND_STAGE,  COMMAND_COPY,
                                            COMMAND_COPY, COMMAND_DELETE, QUERY_GET,
                                            QUERY_LIST};
    enum command_type type = mix[model_draw(world->model, COUNT_OF(mix))];
    bool needs_block = type == COMMAND_PUT || type == COMMAND_STAGE;
    bool empties = world->deletes_bucket && model_chance(world->model, 60);
    return empties || (needs_block && world->block_count + 1 == BLOCKS) ? COMMAND_DELETE : type;
}

static void begin_request(struct world *world, struct client *client)
{
    struct command command = {.type = draw_request(world),
                              .key = (uint8_t)model_draw(world->model, KEYS),
                              .source_key = (uint8_t)model_draw(world->model, KEYS),
                              .client = (uint8_t)(client - world->clients),
                              .write = ++world->write_count};
    if (command.type == COMMAND_PUT || command.type == COMMAND_STAGE) {
        command.block = (uint8_t)++world->block_count;
        world->stored |= set_of(command.block);
    } else if (command.type == COMMAND_COPY) {
        command.block = (uint8_t)world->objects[command.source_key]; /* as a GET returns it */
    } else if (command.type == QUERY_LIST) {
        command.key = 0;
        client->unlisted = live_keys(world);
    }
    begin(world, &client->caller, command);
    number_write(client);
}

static void open_session(struct world *world, struct client *client)
{
    struct command open = {.type = COMMAND_OPEN_SESSION, .client = client->caller.command.client};
    struct result result;
    if (group_call(world, client->caller.group, &open, &result))
        client->sessions[client->caller.group] = (uint16_t)result.session;
}

static void handle_timeout(struct world *world, struct client *client)
{
    struct caller *caller = &client->caller;
    unsigned owner = world->root.directory[caller->command.key];
    client->is_uncertain = true;
    if (world->bug == BUG_REROUTE_AFTER_TIMEOUT && owner != caller->group) {
        caller->group = owner;
        number_write(client);
    }
    if (chance_unless_calm(world, CRASH_PERCENT))
        stop(caller);
}

static void finish_write(struct world *world, struct client *client, const struct result *result)
{
    struct command *command = &client->caller.command;
    check_response(world, command, result->status);
    if (command->key >= result->end)
        model_reach(world->model, EVENT_RESULT_FROM_FORMER_OWNER);
    if (command->type != COMMAND_STAGE || result->status != STATUS_OK) {
        stop(&client->caller);
        return;
    }
    command->type = COMMAND_PUT_STAGED;
    command->write = ++world->write_count;
    number_write(client);
}

/* Rule 8. */
static void continue_write(struct world *world, struct client *client)
{
    struct caller *caller = &client->caller;
    struct result result;
    caller->command.session = client->sessions[caller->group];
    if (caller->command.session == 0) {
        open_session(world, client);
    } else if (!group_call(world, caller->group, &caller->command, &result)) {
        handle_timeout(world, client);
    } else if (result.status == STATUS_SESSION_CLOSED) {
        client->sessions[caller->group] = 0;
        if (client->is_uncertain && world->bug != BUG_RETRY_IN_NEW_SESSION)
            stop(caller);
    } else if (result.status == STATUS_MOVED) {
        if (client->is_uncertain)
            model_reach(world->model, EVENT_MOVED_AFTER_TIMEOUT);
        caller->group = result.link;
        number_write(client);
    } else if (result.status == STATUS_BUSY) {
        number_write(client);
    } else {
        finish_write(world, client, &result);
    }
}

static void continue_listing(struct world *world, struct client *client)
{
    struct caller *caller = &client->caller;
    struct result result;
    if (!ask_owner(world, caller, &result))
        return;
    if (result.block != 0)
        client->unlisted &= ~set_of(result.key);
    if (result.block != 0 ? advance_cursor(world, caller, result.key + 1)
                          : advance_range(world, caller, &result, BUG_LIST_BY_DIRECTORY))
        model_require(world->model, client->unlisted == 0, LISTING);
}

static void run_client(struct world *world)
{
    struct client *client = &world->clients[model_draw(world->model, CLIENTS)];
    struct caller *caller = &client->caller;
    struct result result;
    if (is_idle(caller) && !world->is_calm)
        begin_request(world, client);
    if (command_has_session(&caller->command))
        continue_write(world, client);
    else if (caller->command.type == QUERY_LIST)
        continue_listing(world, client);
    else if (ask_owner(world, caller, &result))
        stop(caller);
}

/* --- splits: rules 1 and 6 --- */

static void record_split(struct world *world, unsigned key)
{
    struct root *root = &world->root;
    unsigned parent = root->directory[key];
    if (root->group_count < GROUPS && root->directory[key - 1] == parent &&
        root->splits[parent].type == COMMAND_NONE)
        root->splits[parent] = (struct command){
            .type = COMMAND_SPLIT, .key = (uint8_t)key, .child = (uint8_t)root->group_count++};
}

static void begin_split(struct world *world)
{
    if (!world->is_calm)
        record_split(world, 1 + model_draw(world->model, KEYS - 1));
}

static void continue_split(struct world *world)
{
    unsigned parent = model_draw(world->model, GROUPS);
    struct command *split = &world->root.splits[parent];
    struct result result;
    if (split->type == COMMAND_NONE)
        return;
    bool is_confirmed = group_call(world, parent, split, &result) && result.status == STATUS_OK;
    if ((!is_confirmed && world->bug != BUG_DIRECTORY_FIRST) || chance_unless_calm(world, 50))
        return;
    for (unsigned key = split->key; key < KEYS && world->root.directory[key] == parent; key++)
        world->root.directory[key] = split->child;
    split->type = COMMAND_NONE;
}

/* --- what the leader of a group does by itself --- */

/* It is proposed again for as long as the state calls for it, so the outcome does not matter. */
static void propose(struct world *world, unsigned number, struct command command)
{
    struct result result;
    (void)group_call(world, number, &command, &result);
}

static void end_split(struct world *world)
{
    unsigned number = model_draw(world->model, GROUPS);
    unsigned child = world->groups[number].committed.splitting;
    if (child != 0 && group_is_complete(&world->groups[child]))
        propose(world, number,
                (struct command){.type = COMMAND_SPLIT_END, .child = (uint8_t)child});
}

static void clean_up(struct world *world)
{
    unsigned number = model_draw(world->model, GROUPS);
    if (world->groups[number].committed.cleanup != 0)
        propose(world, number, (struct command){.type = COMMAND_CLEANUP});
}

static bool has_intent(const struct store *store, unsigned from, unsigned to)
{
    for (unsigned key = from; key < to; key++)
        if (store->intents[key] != 0)
            return true;
    return false;
}

static void expire_intents(struct world *world)
{
    unsigned number = model_draw(world->model, GROUPS);
    if (has_intent(&world->groups[number].committed, 0, KEYS))
        propose(world, number, (struct command){.type = COMMAND_EXPIRE_INTENTS});
}

static void expire_session(struct world *world)
{
    uint8_t client = (uint8_t)model_draw(world->model, CLIENTS);
    propose(world, model_draw(world->model, GROUPS),
            (struct command){.type = COMMAND_EXPIRE_SESSION, .client = client});
}

/* --- collection: rules 13 to 15 --- */

static void collect(struct world *world, uint64_t blocks)
{
    MODEL_TRACE(world->model, "collected: %#llx", (unsigned long long)(world->stored & blocks));
    world->stored &= ~blocks;
    check_blocks(world);
}

static void collect_free(struct world *world)
{
    unsigned number = model_draw(world->model, GROUPS);
    uint64_t blocks = world->groups[number].committed.free;
    if (blocks == 0)
        return;
    collect(world, blocks);
    propose(world, number, (struct command){.type = COMMAND_FREE_DONE, .blocks = blocks});
}

/* Writers may still be using the lease, as when their gateway was wrongly declared dead. */
static void close_lease(struct world *world)
{
    struct caller *caller = &world->lease_closer;
    struct result result;
    if (is_idle(caller)) {
        unsigned first = model_draw(world->model, world->block_count + 1);
        uint64_t lease = (set_of(LEASE_BLOCKS) - 1) << (first - first % LEASE_BLOCKS);
        uint64_t blocks = (world->is_calm ? UINT64_MAX : lease) & ~world->root.closed;
        if (blocks != 0)
            begin(world, caller, (struct command){.type = COMMAND_REFUSE, .blocks = blocks});
    }
    if (ask_owner(world, caller, &result) &&
        advance_range(world, caller, &result, BUG_REFUSE_BY_DIRECTORY))
        world->root.closed |= caller->command.blocks;
}

static void collect_orphans(struct world *world)
{
    struct caller *caller = &world->collector;
    struct result result;
    if (is_idle(caller)) {
        world->orphans = world->stored;
        begin(world, caller, (struct command){.type = QUERY_ORPHANS});
    }
    if (!ask_owner(world, caller, &result))
        return;
    world->orphans &= result.blocks;
    if (!advance_range(world, caller, &result, BUG_ORPHANS_BY_DIRECTORY))
        return;
    if (world->bug == BUG_ORPHANS_BY_ROOT_LEASE)
        world->orphans &= world->root.closed;
    collect(world, world->orphans);
}

/* --- deleting the bucket: rules 16 and 17 --- */

/* Begin an attempt, which supersedes an undecided or aborted one, or resume the recorded one. */
static void begin_deletion(struct world *world, struct caller *caller)
{
    static const enum command_type sweeps[BUCKET_GONE + 1] = {[BUCKET_FREEZING] = COMMAND_FREEZE,
                                                              [BUCKET_THAWING] = COMMAND_THAW,
                                                              [BUCKET_CLOSING] = COMMAND_CLOSE};
    struct root *root = &world->root;
    bool may_begin = world->deletes_bucket && root->group_count > 1 && world->block_count > 2;
    if (may_begin && root->bucket < BUCKET_CLOSING && chance_unless_calm(world, 30)) {
        root->bucket = BUCKET_FREEZING;
        root->attempt++;
    }
    begin(world, caller, (struct command){.type = sweeps[root->bucket], .attempt = root->attempt});
}

static void decide_deletion(struct world *world, struct caller *caller, bool is_empty)
{
    struct root *root = &world->root;
    uint16_t attempt = caller->command.attempt;
    stop(caller);
    bool is_latest = root->bucket == BUCKET_FREEZING && root->attempt == attempt;
    if (!is_latest && (world->bug != BUG_DECIDE_ANY_ATTEMPT || root->bucket >= BUCKET_CLOSING))
        return;
    MODEL_TRACE(world->model, "root: attempt=%d is_empty=%d", attempt, is_empty);
    if (is_empty) {
        model_require(world->model, live_keys(world) == 0, DELETED_BUCKET);
        root->bucket = BUCKET_CLOSING;
        return;
    }
    root->bucket = world->bug == BUG_ABORT_NOT_RECORDED ? BUCKET_LIVE : BUCKET_THAWING;
    begin(world, caller, (struct command){.type = COMMAND_THAW, .attempt = attempt});
}

static void delete_bucket(struct world *world)
{
    struct caller *caller = &world->deleters[model_draw(world->model, DELETERS)];
    struct root *root = &world->root;
    struct result result;
    if (is_idle(caller))
        begin_deletion(world, caller);
    if (caller->command.key == KEYS) {
        if (!chance_unless_calm(world, 80))
            decide_deletion(world, caller, true);
        return;
    }
    if (!ask_owner(world, caller, &result))
        return;
    enum command_type type = caller->command.type;
    enum bug bug = type == COMMAND_FREEZE ? BUG_FREEZE_BY_DIRECTORY : BUG_THAW_BY_DIRECTORY;
    if (result.status == STATUS_OK && !advance_range(world, caller, &result, bug))
        return;
    if (type == COMMAND_FREEZE && result.status == STATUS_OK) {
        /* The decision is a step of its own, so other attempts may come between. */
        caller->command.type = COMMAND_FREEZE;
        caller->command.key = KEYS;
    } else if (type == COMMAND_FREEZE) {
        decide_deletion(world, caller, false);
    } else if (type == COMMAND_CLOSE) {
        root->bucket = BUCKET_GONE;
        model_reach(world->model, EVENT_BUCKET_DELETED);
    } else if (root->bucket == BUCKET_THAWING && root->attempt == caller->command.attempt) {
        root->bucket = BUCKET_LIVE;
        model_reach(world->model, EVENT_BUCKET_THAWED);
    }
}

/* --- a run --- */

static const struct model_action actions[] = {
    {run_client, 40, false},    {advance_replica, 12, false}, {restart_host, 12, false},
    {delete_bucket, 8, false},  {continue_split, 8, false},   {collect_orphans, 6, false},
    {clean_up, 6, false},       {replace_replica, 6, false},  {end_split, 6, false},
    {close_lease, 4, false},    {collect_free, 4, false},     {deliver_delayed, 3, false},
    {expire_intents, 2, false}, {begin_split, 1, false},      {flush_replica, 3, true},
    {expire_session, 1, true},  {cut_power, 1, true},         {lose_replica, 2, true},
};

static bool is_group_settled(const struct world *world, unsigned number)
{
    const struct group *group = &world->groups[number];
    const struct store *store = &group->committed;
    if (world->root.splits[number].type != COMMAND_NONE)
        return false;
    if (!group->exists)
        return number >= world->root.group_count;
    bool has_followed_root =
        world->root.bucket == BUCKET_GONE
            ? store->closed != 0
            : world->root.bucket == BUCKET_LIVE && store->frozen <= store->thawed;
    return has_followed_root && group_is_complete(group) && store->splitting == 0 &&
           store->cleanup == 0 && !has_intent(store, store->start, store->end);
}

static bool is_settled(const struct world *world)
{
    for (unsigned number = 0; number < GROUPS; number++)
        if (!is_group_settled(world, number))
            return false;
    for (unsigned i = 0; i < CLIENTS; i++)
        if (!is_idle(&world->clients[i].caller))
            return false;
    return world->root.closed == UINT64_MAX;
}

/* Without faults, and without a look at the directory, everything that was begun must finish. */
static void settle(struct world *world)
{
    struct model *model = world->model;
    world->is_calm = true;
    for (unsigned round = 0; !is_settled(world) && model->violation == NULL; round++) {
        model_require(model, round < CALM_ROUNDS_MAX, PROGRESS);
        for (unsigned i = 0; i < COUNT_OF(actions); i++)
            if (!actions[i].is_fault)
                actions[i].step(world);
    }
}

/* One more orphan pass must leave exactly the live blocks, and every object must be readable. */
static void check_end(struct world *world)
{
    struct model *model = world->model;
    unsigned steps = 0;
    memset(world->is_down, 0, sizeof world->is_down);
    stop(&world->collector);
    do
        collect_orphans(world);
    while (!is_idle(&world->collector) && ++steps < CALM_ROUNDS_MAX);
    struct caller reader = {0};
    struct result result;
    for (unsigned key = 0; key < KEYS; key++) {
        begin(world, &reader, (struct command){.type = QUERY_GET, .key = (uint8_t)key});
        while (!ask_owner(world, &reader, &result) && steps < CALM_ROUNDS_MAX)
            steps++;
    }
    model_require(model, steps < CALM_ROUNDS_MAX, PROGRESS);
    model_require(model, world->stored == live_blocks(world), LEAK);
}

static void run(struct model *model)
{
    struct world world = {.model = model, .bug = model->bug, .root.group_count = 1};
    world.loss_percent = 5u << model_draw(model, 4);
    world.cut_percent = 10 * model_draw(model, 3);
    world.slow_host = model_draw(model, 2 * HOSTS);
    world.deletes_bucket = model_chance(model, 40);
    groups_init(&world);
    model_explore(model, &world, actions, COUNT_OF(actions), STEPS);
    settle(&world);
    if (model->violation == NULL)
        check_end(&world);
}

static const struct model_bug bugs[BUG_COUNT] = {
    MODEL_BUG(BUG_DIRECTORY_FIRST, PROGRESS, 1),
    MODEL_BUG(BUG_SPLIT_REPEATED, OWNERSHIP, 1312),
    MODEL_BUG(BUG_CHILD_WITHOUT_LINK, PROGRESS, 7),
    MODEL_BUG(BUG_CHILD_WITHOUT_STAMP, LINEARIZABILITY, 1),
    MODEL_BUG(BUG_CHILD_WITHOUT_MARKS, LIVE_BLOCK, 11900),
    MODEL_BUG(BUG_CHILD_WITHOUT_REFUSALS, CLOSED_LEASE, 5),
    MODEL_BUG(BUG_CHILD_WITHOUT_FREEZE, DELETED_BUCKET, 297),
    MODEL_BUG(BUG_CHILD_ID_BY_HOST, VOTER_RESET, 2512),
    MODEL_BUG(BUG_CHECKPOINT_OF_LAST_FLUSH, DIVERGENCE, 1),
    MODEL_BUG(BUG_CHECKPOINT_NOT_SYNCED, QUORUM, 10),
    MODEL_BUG(BUG_START_BEFORE_FLUSH, VOTER_RESET, 234),
    MODEL_BUG(BUG_CHILD_OVERWRITTEN, VOTER_RESET, 1),
    MODEL_BUG(BUG_PENDING_ALWAYS_REMOVED, QUORUM, 10),
    MODEL_BUG(BUG_MEMBERSHIP_DURING_SPLIT, QUORUM, 20),
    MODEL_BUG(BUG_WRITE_IGNORES_BOUNDS, LINEARIZABILITY, 1),
    MODEL_BUG(BUG_READ_IGNORES_BOUNDS, LINEARIZABILITY, 1),
    MODEL_BUG(BUG_BOUNDS_BEFORE_SESSION, LINEARIZABILITY, 85),
    MODEL_BUG(BUG_REROUTE_AFTER_TIMEOUT, LINEARIZABILITY, 25),
    MODEL_BUG(BUG_RETRY_IN_NEW_SESSION, LINEARIZABILITY, 42),
    MODEL_BUG(BUG_LIST_BY_DIRECTORY, LISTING, 21),
    MODEL_BUG(BUG_LIST_FOREIGN, LINEARIZABILITY, 7),
    MODEL_BUG(BUG_COPY_FROM_FOREIGN, LINEARIZABILITY, 1),
    MODEL_BUG(BUG_COPY_SHARES_ACROSS, LIVE_BLOCK, 7),
    MODEL_BUG(BUG_CLEANUP_FREES, LIVE_BLOCK, 1),
    MODEL_BUG(BUG_CLEANUP_OF_LAST_SPLIT, LEAK, 1),
    MODEL_BUG(BUG_FOREIGN_NO_REFERRER, LIVE_BLOCK, 1),
    MODEL_BUG(BUG_FOREIGN_INTENT_EXPIRES, LIVE_BLOCK, 24),
    MODEL_BUG(BUG_SHARED_FREED, LIVE_BLOCK, 141),
    MODEL_BUG(BUG_REFUSE_BY_DIRECTORY, CLOSED_LEASE, 7),
    MODEL_BUG(BUG_ORPHANS_BY_DIRECTORY, LIVE_BLOCK, 1),
    MODEL_BUG(BUG_ORPHANS_BY_ROOT_LEASE, LIVE_BLOCK, 5435),
    MODEL_BUG(BUG_FREEZE_BY_DIRECTORY, DELETED_BUCKET, 99),
    MODEL_BUG(BUG_FREEZE_COUNTS_FOREIGN, LINEARIZABILITY, 40),
    MODEL_BUG(BUG_FREEZE_AFTER_THAW, PROGRESS, 516),
    MODEL_BUG(BUG_THAW_ANY_ATTEMPT, DELETED_BUCKET, 1695),
    MODEL_BUG(BUG_DECIDE_ANY_ATTEMPT, DELETED_BUCKET, 1007),
    MODEL_BUG(BUG_ABORT_NOT_RECORDED, PROGRESS, 1625),
    MODEL_BUG(BUG_THAW_BY_DIRECTORY, PROGRESS, 20),
};

static const char *const events[EVENT_COUNT] = {
    MODEL_EVENT(EVENT_POWER_CUT + (int)STAGE_NONE),
    MODEL_EVENT(EVENT_POWER_CUT + (int)STAGE_CHECKPOINTED),
    MODEL_EVENT(EVENT_POWER_CUT + (int)STAGE_SYNCED),
    MODEL_EVENT(EVENT_POWER_CUT + (int)STAGE_APPLIED),
    MODEL_EVENT(EVENT_POWER_CUT + (int)STAGE_FLUSHED),
    MODEL_EVENT(EVENT_REPLAYED_SPLIT),
    MODEL_EVENT(EVENT_CHILD_EXISTED),
    MODEL_EVENT(EVENT_SPLIT_OF_CHILD),
    MODEL_EVENT(EVENT_MOVED_AFTER_TIMEOUT),
    MODEL_EVENT(EVENT_RESULT_FROM_FORMER_OWNER),
    MODEL_EVENT(EVENT_LISTING_MOVED),
    MODEL_EVENT(EVENT_SHARED_BLOCK),
    MODEL_EVENT(EVENT_FROZEN_SPLIT),
    MODEL_EVENT(EVENT_BUCKET_DELETED),
    MODEL_EVENT(EVENT_BUCKET_THAWED),
};

int main(void)
{
    return model_main(&(struct model_spec){.run = run,
                                           .seed_count = 2000,
                                           .bugs = bugs,
                                           .bug_count = BUG_COUNT,
                                           .events = events,
                                           .event_count = EVENT_COUNT});
}
