/* The real metadata client and state machine without Raft, for tests that link this file instead of
 * fake_meta.c. Entries are applied at once, and survive every crash of the machines that ask. */
#include "fake_meta.h"

#include "base/mem.h"
#include "entry.h"
#include "group_led.h"
#include "group_of_range.h"
#include "kv/memory.h"
#include "server_calls.h"
#include "state.h"

#include <assert.h>

struct meta_group {
    struct kv_memory_world *world;
    struct kv *kv;
    struct state *state;
    uint64_t index, session, sequence;
};

struct meta_group *fake_meta_new(void)
{
    struct meta_group *group = mem_new(struct meta_group);
    group->world = kv_memory_world_new();
    return group;
}

void fake_meta_free(struct meta_group *server)
{
    state_free(server->state);
    if (server->kv != NULL)
        kv_close(server->kv);
    kv_memory_world_free(server->world);
    mem_free(server);
}

static enum err apply(struct lane *lane, struct meta_group *group, struct slice command,
                      struct bytes *out_result)
{
    uint64_t sequence = group->session != 0 ? ++group->sequence : 0;
    struct entry_header header = {
        .wall_ms = 1, .session = group->session, .sequence = sequence, .done_below = sequence};
    AUTO_VALUE(bytes) entry = {.max = ENTRY_BYTES_MAX};
    entry_header_encode(&entry, &header);
    bytes_append(&entry, command);
    return state_apply(lane, group->state, ++group->index, 1, bytes_slice(&entry), out_result);
}

static enum err open_state(struct lane *lane, struct meta_group *group)
{
    struct kv_options options = {.create = true};
    TRY(kv_open(kv_memory_provider(group->world), lane, "state", &options, &group->kv));
    TRY(state_open(lane, group->kv, &group->state));
    AUTO_VALUE(bytes) command = {.max = ENTRY_BYTES_MAX};
    AUTO_VALUE(bytes) encoded = {.max = RESULT_BYTES_MAX};
    struct result result;
    TRY(command_encode(&command, &(struct command){.type = COMMAND_OPEN_SESSION}));
    TRY(apply(lane, group, bytes_slice(&command), &encoded));
    TRY(result_decode(bytes_slice(&encoded), &result));
    group->session = result.written.stamp;
    return OK;
}

/* A read if `fn` is set, else a proposal. */
struct call {
    struct meta_group *group;
    meta_read_fn *fn;
    void *argument;
    struct slice command;
    struct bytes *result;
    enum err err;
};

static void call_on_lane(struct lane *lane, void *argument)
{
    struct call *call = argument;
    call->err = call->group->state == NULL ? open_state(lane, call->group) : OK;
    assert(call->err == OK);
    call->err = call->fn != NULL ? call->fn(lane, call->group->state, call->argument)
                                 : apply(lane, call->group, call->command, call->result);
}

static enum err run_call(struct io *io, struct call *call)
{
    AUTO(lane) lane = NULL;
    TRY(io_sleep_until(io, io_now_ns(io) + 200000)); /* fails if the caller's machine is off */
    TRY(lane_new(io, "meta", 1, &lane));
    TRY(lane_run(io, lane, call_on_lane, call));
    return call->err;
}

enum err meta_group_propose(struct io *io, struct meta_group *group, struct slice command,
                            struct bytes *out_result)
{
    return run_call(io, &(struct call){.group = group, .command = command, .result = out_result});
}

enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group)
{
    (void)io;
    *out_group = root;
    return id == META_ROOT_GROUP ? OK : ERR_NOT_FOUND;
}

enum err group_visit_led(struct io *io, struct meta_group *root, led_group_fn *visit, void *context)
{
    (void)io;
    if (root->state != NULL)
        visit(context, META_ROOT_GROUP, root->index, root->state);
    return OK;
}

bool meta_group_ready(const struct meta_group *group)
{
    (void)group;
    return true;
}

enum err meta_group_query(struct io *io, struct meta_group *group, const struct query_type *type,
                          void *query)
{
    return run_call(io, &(struct call){.group = group, .fn = type->run, .argument = query});
}
