/* The invariants of split.h that clients can observe.
 *
 * A request takes effect when a group commits or answers it. At that moment it is also applied to
 * a single store without ranges, and the two must agree, which implies linearizability. */
#include "split.h"

uint64_t live_keys(const struct world *world)
{
    uint64_t keys = 0;
    for (unsigned key = 0; key < KEYS; key++)
        if (world->objects[key] != 0)
            keys |= set_of(key);
    return keys;
}

uint64_t live_blocks(const struct world *world)
{
    uint64_t blocks = 0;
    for (unsigned key = 0; key < KEYS; key++)
        blocks |= set_of(world->objects[key]);
    return blocks & ~set_of(0);
}

void check_blocks(struct world *world)
{
    model_require(world->model, (live_blocks(world) & ~world->stored) == 0, LIVE_BLOCK);
}

static void check_owners(struct world *world)
{
    for (unsigned key = 0; key < KEYS; key++) {
        unsigned owners = 0;
        for (unsigned number = 0; number < GROUPS; number++) {
            const struct store *store = &world->groups[number].committed;
            owners += store->start <= key && key < store->end;
        }
        model_require(world->model, owners == 1, OWNERSHIP);
    }
}

static void check_object_write(struct world *world, const struct store *store,
                               const struct command *command, unsigned replaced)
{
    struct model *model = world->model;
    unsigned key = command->key;
    unsigned block =
        command->type == COMMAND_COPY ? world->objects[command->source_key] : command->block;
    model_require(model, block == 0 || world->root.bucket < BUCKET_CLOSING, DELETED_BUCKET);
    model_require(model, replaced == world->objects[key], LINEARIZABILITY);
    model_require(model, store->objects[key] == block, LINEARIZABILITY);
    model_require(model, store->stamps[key] > world->stamps[key], LINEARIZABILITY); /* I14 */
    world->objects[key] = block;
    world->stamps[key] = store->stamps[key];
    for (unsigned i = 0; block == 0 && i < CLIENTS; i++)
        world->clients[i].unlisted &= ~set_of(key);
    check_blocks(world);
}

static void check_write(struct world *world, const struct store *store,
                        const struct command *command, const struct result *result)
{
    struct model *model = world->model;
    if (result->status == STATUS_NOT_FOUND)
        model_require(model, world->objects[command->source_key] == 0, LINEARIZABILITY);
    if (result->status != STATUS_OK)
        return;
    model_require(model, world->writes[command->write] == WRITE_OPEN, LINEARIZABILITY);
    world->writes[command->write] = WRITE_APPLIED;
    if (command->type == COMMAND_PUT || command->type == COMMAND_STAGE) /* I20 depends on it */
        model_require(model, !set_has(world->root.closed, command->block), CLOSED_LEASE);
    if (command->type != COMMAND_STAGE)
        check_object_write(world, store, command, result->block);
}

void check_result(struct world *world, const struct group *group, const struct command *command,
                  const struct result *result)
{
    struct model *model = world->model;
    bool has_row = command->type == QUERY_GET || command->type == QUERY_LIST;
    if (result->is_new)
        check_write(world, &group->committed, command, result);
    if (has_row && result->status == STATUS_OK)
        model_require(model, result->block == world->objects[result->key], LINEARIZABILITY);
    if (result->status == STATUS_NOT_EMPTY)
        model_require(model, live_keys(world) != 0, LINEARIZABILITY);
    if (command->type == COMMAND_SPLIT)
        check_owners(world);
    if ((group->committed.shared & live_blocks(world)) != 0)
        model_reach(model, EVENT_SHARED_BLOCK);
}

void check_response(struct world *world, const struct command *command, enum status status)
{
    enum write_state *state = &world->writes[command->write];
    model_require(world->model, (*state == WRITE_APPLIED) == (status == STATUS_OK),
                  LINEARIZABILITY);
    if (status != STATUS_OK)
        *state = WRITE_FAILED;
}
