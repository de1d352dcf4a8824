/* Object groups: their logs, their replicas on hosts that fail, and the network in front of them.
 * The rules are those of split.h. */
#include "split.h"

#include <string.h>

enum { SLOW_HOST_PERCENT = 5, MOVE_PERCENT = 20 };

static bool has_member(const struct group *group, unsigned host)
{
    return group->exists && group->replicas[host].id == group->members[host];
}

static bool runs(const struct world *world, const struct group *group, unsigned host)
{
    return has_member(group, host) && !world->is_down[host];
}

static bool has_quorum(const struct world *world, const struct group *group)
{
    unsigned count = 0;
    for (unsigned host = 0; host < HOSTS; host++)
        count += runs(world, group, host);
    return 2 * count > HOSTS;
}

static struct replica replica_of(unsigned id, const struct store *store)
{
    return (struct replica){.id = id, .store = *store, .flushed = *store};
}

void groups_init(struct world *world)
{
    struct group *group = &world->groups[0];
    group->exists = true;
    group->committed.end = KEYS;
    for (unsigned host = 0; host < HOSTS; host++) {
        group->members[host] = ++world->replica_count;
        group->replicas[host] = replica_of(group->members[host], &group->committed);
    }
}

bool group_is_complete(const struct group *group)
{
    for (unsigned host = 0; host < HOSTS; host++)
        if (!has_member(group, host))
            return false;
    return true;
}

/* --- failures --- */

/* The member has its replica, or an ancestor's replica on the host is going to create it. */
static bool is_intact(const struct world *world, unsigned number, unsigned host)
{
    unsigned id = world->groups[number].members[host];
    if (has_member(&world->groups[number], host))
        return true;
    for (; number != 0; number = world->groups[number].parent) {
        const struct group *child = &world->groups[number];
        const struct replica *parent = &world->groups[child->parent].replicas[host];
        if (parent->id == id)
            return parent->flushed.index < child->first_index ||
                   (parent->stage != STAGE_NONE && parent->child == number);
    }
    return false;
}

static uint64_t damaged_hosts(const struct world *world, unsigned number)
{
    uint64_t hosts = 0;
    for (unsigned host = 0; world->groups[number].exists && host < HOSTS; host++)
        if (!is_intact(world, number, host))
            hosts |= set_of(host);
    return hosts;
}

static void check_quorums(struct world *world)
{
    for (unsigned number = 0; number < GROUPS; number++)
        model_require(world->model, 2 * set_size(damaged_hosts(world, number)) < HOSTS, QUORUM);
}

/* Includes what the next start does: rule 5. */
static void power_off(struct world *world, unsigned host)
{
    MODEL_TRACE(world->model, "host %u loses power", host);
    world->is_down[host] = true;
    for (unsigned number = 0; number < GROUPS; number++) {
        struct replica *replica = &world->groups[number].replicas[host];
        model_reach(world->model, EVENT_POWER_CUT + (int)replica->stage);
        replica->store = replica->flushed;
        bool is_durable = replica->stage >= STAGE_SYNCED && world->bug != BUG_CHECKPOINT_NOT_SYNCED;
        bool is_applied = replica->store.index >= world->groups[replica->child].first_index;
        if (replica->stage == STAGE_APPLIED && !is_applied)
            model_reach(world->model, EVENT_REPLAYED_SPLIT);
        bool is_kept = is_durable && is_applied && world->bug != BUG_PENDING_ALWAYS_REMOVED;
        replica->stage = is_kept ? STAGE_FLUSHED : STAGE_NONE;
    }
    check_quorums(world);
}

void cut_power(struct world *world)
{
    unsigned chosen = model_draw(world->model, HOSTS + 1);
    for (unsigned host = 0; host < HOSTS; host++)
        if (host == chosen || chosen == HOSTS)
            power_off(world, host);
}

void restart_host(struct world *world)
{
    world->is_down[model_draw(world->model, HOSTS)] = false;
}

/* One replica is damaged, or the whole drive, on at most one host at a time. */
void lose_replica(struct world *world)
{
    unsigned host = model_draw(world->model, HOSTS);
    unsigned chosen = model_draw(world->model, GROUPS + 1);
    for (unsigned number = 0; number < GROUPS; number++)
        if ((damaged_hosts(world, number) & ~set_of(host)) != 0)
            return;
    for (unsigned number = 0; number < GROUPS; number++) {
        if (number != chosen && chosen != GROUPS)
            continue;
        MODEL_TRACE(world->model, "host %u loses its replica of group %u", host, number);
        world->groups[number].replicas[host] = (struct replica){0};
    }
}

/* Repair, or a move by the balancer. The copy has a new id (I3), and its source may lag. */
void replace_replica(struct world *world)
{
    unsigned number = model_draw(world->model, GROUPS);
    unsigned host = model_draw(world->model, HOSTS);
    unsigned source = (host + 1 + model_draw(world->model, HOSTS - 1)) % HOSTS;
    struct group *group = &world->groups[number];
    if (!has_quorum(world, group) || !runs(world, group, source) || world->is_down[host])
        return;
    if (has_member(group, host) && (world->is_calm || !model_chance(world->model, MOVE_PERCENT)))
        return;
    if (group->committed.splitting != 0 && world->bug != BUG_MEMBERSHIP_DURING_SPLIT)
        return;
    MODEL_TRACE(world->model, "host %u copies group %u from host %u", host, number, source);
    group->members[host] = ++world->replica_count;
    group->has_voted[host] = false;
    group->replicas[host] = replica_of(group->members[host], &group->replicas[source].store);
    check_quorums(world);
}

/* --- applying the log --- */

/* Rule 4e. */
static void start_child(struct world *world, const struct replica *parent, unsigned host)
{
    struct group *child = &world->groups[parent->child];
    unsigned id = child->first_members[host];
    if (child->replicas[host].id != 0) {
        model_reach(world->model, EVENT_CHILD_EXISTED);
        if (world->bug != BUG_CHILD_OVERWRITTEN)
            return;
    }
    if (id == child->members[host] || has_member(child, host))
        model_require(world->model, !child->has_voted[host], VOTER_RESET);
    child->replicas[host] = replica_of(id, &parent->pending);
}

/* Rule 4. */
static void take_split_step(struct world *world, struct group *group, unsigned host)
{
    struct replica *replica = &group->replicas[host];
    const struct command *next = &group->log[replica->store.index];
    bool is_outdated = world->bug == BUG_CHECKPOINT_OF_LAST_FLUSH;
    MODEL_TRACE(world->model, "host %u leaves stage %d in group %td", host, (int)replica->stage,
                group - world->groups);
    switch (replica->stage) {
    case STAGE_NONE:
        replica->child = next->child;
        replica->pending =
            store_child(is_outdated ? &replica->flushed : &replica->store, next, world->bug);
        replica->pending.index = replica->store.index + 1;
        replica->stage = STAGE_CHECKPOINTED;
        break;
    case STAGE_CHECKPOINTED:
        replica->stage = STAGE_SYNCED;
        break;
    case STAGE_SYNCED:
        (void)store_apply(&replica->store, next, world->bug); /* known from the commit */
        replica->stage = STAGE_APPLIED;
        break;
    case STAGE_APPLIED:
        if (world->bug != BUG_START_BEFORE_FLUSH)
            replica->flushed = replica->store;
        replica->stage = STAGE_FLUSHED;
        break;
    case STAGE_FLUSHED:
        start_child(world, replica, host);
        replica->stage = STAGE_NONE;
        break;
    }
    if (!world->is_calm && model_chance(world->model, world->cut_percent))
        power_off(world, host);
}

/* Rule 3. */
static bool creates_child(const struct world *world, const struct replica *replica, unsigned host,
                          const struct command *next)
{
    return store_splits(&replica->store, next, world->bug) &&
           (replica->id == world->groups[next->child].first_members[host] ||
            world->bug == BUG_CHILD_ID_BY_HOST);
}

/* Apply the log, or stop after one step of a split. True: the replica is up to date. */
static bool catch_up(struct world *world, struct group *group, unsigned host)
{
    struct replica *replica = &group->replicas[host];
    while (replica->stage != STAGE_NONE || replica->store.index < group->committed.index) {
        const struct command *next = &group->log[replica->store.index];
        if (replica->stage != STAGE_NONE || creates_child(world, replica, host, next)) {
            take_split_step(world, group, host);
            return false;
        }
        (void)store_apply(&replica->store, next, world->bug); /* known from the commit */
    }
    bool is_equal = memcmp(&replica->store, &group->committed, sizeof replica->store) == 0;
    model_require(world->model, is_equal, DIVERGENCE);
    return true;
}

static bool is_scheduled(struct world *world, const struct group *group, unsigned host)
{
    return runs(world, group, host) && (host != world->slow_host || world->is_calm ||
                                        model_chance(world->model, SLOW_HOST_PERCENT));
}

void advance_replica(struct world *world)
{
    unsigned host = model_draw(world->model, HOSTS);
    for (unsigned number = 0; number < GROUPS; number++)
        if (is_scheduled(world, &world->groups[number], host))
            (void)catch_up(world, &world->groups[number], host); /* nobody waits for it */
}

void flush_replica(struct world *world)
{
    struct group *group = &world->groups[model_draw(world->model, GROUPS)];
    struct replica *replica = &group->replicas[model_draw(world->model, HOSTS)];
    replica->flushed = replica->store;
}

/* --- requests --- */

static void create_child(struct world *world, unsigned number, const struct command *split)
{
    const struct group *parent = &world->groups[number];
    struct group *child = &world->groups[split->child];
    child->exists = true;
    child->parent = number;
    child->committed = store_child(&parent->committed, split, world->bug);
    child->first_index = child->committed.index;
    memcpy(child->members, parent->members, sizeof child->members);
    memcpy(child->first_members, parent->members, sizeof child->first_members);
    if (number != 0)
        model_reach(world->model, EVENT_SPLIT_OF_CHILD);
    if (parent->committed.frozen > parent->committed.thawed)
        model_reach(world->model, EVENT_FROZEN_SPLIT);
}

static struct result commit(struct world *world, unsigned number, const struct command *command)
{
    struct group *group = &world->groups[number];
    if (store_splits(&group->committed, command, world->bug) &&
        !world->groups[command->child].exists)
        create_child(world, number, command);
    for (unsigned host = 0; host < HOSTS; host++)
        group->has_voted[host] |= runs(world, group, host);
    group->log[group->committed.index] = *command;
    return store_apply(&group->committed, command, world->bug);
}

/* A response needs a replica that has applied the whole log, as after ReadIndex. */
static bool serve(struct world *world, unsigned number, const struct command *command,
                  struct result *out_result)
{
    struct group *group = &world->groups[number];
    model_require(world->model, group->committed.index + 2 < LOG_MAX, PROGRESS);
    if (!has_quorum(world, group) || world->model->violation != NULL)
        return false;
    *out_result = command_is_query(command) ? store_query(&group->committed, command, world->bug)
                                            : commit(world, number, command);
    MODEL_TRACE(world->model, "group %u: type=%d key=%d block=%d attempt=%d status=%d", number,
                (int)command->type, command->key, command->block, command->attempt,
                (int)out_result->status);
    check_result(world, group, command, out_result);
    unsigned first = model_draw(world->model, HOSTS);
    for (unsigned i = 0; i < HOSTS; i++)
        if (is_scheduled(world, group, (first + i) % HOSTS))
            return catch_up(world, group, (first + i) % HOSTS);
    return false;
}

bool group_call(struct world *world, unsigned group, const struct command *command,
                struct result *out_result)
{
    if (world->is_calm || !model_chance(world->model, world->loss_percent))
        return serve(world, group, command, out_result);
    if (model_chance(world->model, 50))
        (void)serve(world, group, command, out_result); /* the response is lost */
    else if (!command_is_query(command)) /* it arrives later, unless another takes its place */
        world->delayed[model_draw(world->model, DELAYED_MAX)] = (struct delayed){group, *command};
    return false;
}

void deliver_delayed(struct world *world)
{
    struct delayed *delayed = &world->delayed[model_draw(world->model, DELAYED_MAX)];
    struct result result;
    if (delayed->command.type != COMMAND_NONE)
        (void)serve(world, delayed->group, &delayed->command, &result); /* nobody waits for it */
    delayed->command.type = COMMAND_NONE;
}
