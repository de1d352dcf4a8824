/* Leases. One is closed in three steps: the root marks it as closing, every group refuses its
 * blocks, and the root forgets it (I103). Whoever finds it closing can repeat the last two.
 *
 * On a split root the holder takes only the first step. The coordinator takes the others for many
 * leases at a time, so that they cost each group one entry. */
#include "all_ranges.h"
#include "meta/collection.h"
#include "meta/features.h"
#include "query_references.h"

enum { STALE_ROUNDS_MAX = 16384 };

enum err meta_lease_open(struct io *io, struct meta_client *client, uint64_t volume,
                         uint64_t holder, uint64_t boot, struct lease *out_lease)
{
    struct command command = {
        .type = COMMAND_LEASE_OPEN,
        .lease = {.volume = volume, .holder = holder, .boot = boot},
    };
    struct result result;
    TRY(client_propose(io, client, &command, &result));
    *out_lease = result.lease;
    return OK;
}

/* --- in the root alone --- */

/* ERR_MOVED: the root has split, and the lease stays closing. */
static enum err lease_close(struct io *io, struct meta_client *client, uint64_t volume,
                            uint64_t from)
{
    struct command command = {
        .type = COMMAND_LEASE_CLOSING,
        .lease = {.volume = volume, .from = from},
    };
    struct result result;
    TRY(client_propose(io, client, &command, &result));
    if (result.kind == RESULT_NOTHING)
        return OK;
    if (client_is_split(client))
        return ERR_MOVED;
    command.type = COMMAND_LEASE_REFUSE;
    command.lease.to = result.lease.to;
    TRY(client_command(io, client, &command));
    command.type = COMMAND_LEASE_CLOSED;
    return client_command(io, client, &command);
}

/* ERR_MOVED likewise. */
static enum err close_all(struct io *io, struct meta_client *client, struct lease_list_query *stale)
{
    for (unsigned round = 0; round < STALE_ROUNDS_MAX; round++) {
        TRY(client_query(io, client, &lease_list_query, stale));
        if (stale->count == 0)
            return OK;
        for (uint32_t i = 0; i < stale->count; i++)
            TRY(lease_close(io, client, stale->leases[i].volume, stale->leases[i].from));
    }
    return FAIL(ERR_BUSY, "leases to close keep appearing");
}

/* --- in every group --- */

static enum err refuse_in_range(struct io *io, struct meta_client *client,
                                const struct key_range *range, void *command)
{
    struct result result;
    return client_propose_to(io, client, range->group, command, &result);
}

static enum err advance_leases(struct io *io, struct meta_client *client,
                               struct leases_in_state_query *found)
{
    if (found->state == LEASE_CLOSING) {
        struct command command = {.type = COMMAND_LEASES_REFUSE,
                                  .leases = {.of = found->leases, .count = found->count}};
        TRY(ranges_visit_all(io, client, refuse_in_range, &command));
        command.type = COMMAND_LEASES_CLOSED;
        return client_command(io, client, &command);
    }
    for (uint32_t i = 0; i < found->count; i++) {
        struct command command = {
            .type = COMMAND_LEASE_CLOSING,
            .lease = {.volume = found->leases[i].volume, .from = found->leases[i].from}};
        TRY(client_command(io, client, &command));
    }
    return OK;
}

/* Take the leases that are in `state` to the next one. */
static enum err advance_all(struct io *io, struct meta_client *client, struct lease_filter filter,
                            enum lease_state state)
{
    struct leases_in_state_query *found = mem_new(struct leases_in_state_query);
    enum err err = OK;
    bool has_more = true;
    for (unsigned round = 0; err == OK && has_more && round < STALE_ROUNDS_MAX; round++) {
        *found = (struct leases_in_state_query){.filter = filter, .state = state};
        err = client_query(io, client, &leases_in_state_query, found);
        has_more = found->count == LEASE_BATCH_MAX;
        if (err == OK && found->count > 0)
            err = advance_leases(io, client, found);
    }
    mem_free(found);
    return err == OK && has_more ? FAIL(ERR_BUSY, "leases to close keep appearing") : err;
}

/* --- calls --- */

enum err meta_lease_close(struct io *io, struct meta_client *client, const struct lease *lease)
{
    enum err err = lease_close(io, client, lease->volume, lease->from);
    return err == ERR_MOVED ? OK : err;
}

enum err meta_lease_close_stale(struct io *io, struct meta_client *client, uint64_t holder,
                                uint64_t boot)
{
    struct lease_list_query stale = {.holder = holder, .boot = boot};
    enum err err = close_all(io, client, &stale);
    if (err != ERR_MOVED)
        return err;
    struct lease_filter filter = {.by_holder = true, .holder = holder, .boot = boot};
    return advance_all(io, client, filter, LEASE_OPEN);
}

/* ERR_MOVED: the root has split, and the leases are closing. */
static enum err revoke_leases(struct io *io, struct meta_client *client, uint64_t volume)
{
    struct lease_list_query all = {.volume = volume};
    enum err err = close_all(io, client, &all);
    if (err != ERR_MOVED)
        return err;
    TRY(advance_all(io, client, (struct lease_filter){.volume = volume}, LEASE_OPEN));
    return ERR_MOVED;
}

enum err meta_lease_close_available(struct io *io, struct meta_client *client, uint64_t volume,
                                    bool *out_is_closed)
{
    enum err err = revoke_leases(io, client, volume);
    bool is_closing = err == ERR_MOVED;
    if (is_closing)
        err = advance_all(io, client, (struct lease_filter){.volume = volume}, LEASE_CLOSING);
    if (out_is_closed == NULL)
        return err;
    if (err != OK &&
        (!is_closing || client_require_level(io, client, FEATURE_REPAIR_WITHOUT_RANGE) != OK))
        return err;
    *out_is_closed = err == OK;
    return OK;
}

enum err meta_lease_close_volume(struct io *io, struct meta_client *client, uint64_t volume)
{
    return meta_lease_close_available(io, client, volume, NULL);
}

/* A lease beyond the first page counts as revoked, which only makes its writer start again. */
enum err meta_lease_confirm(struct io *io, struct meta_client *client, struct block_id block)
{
    bool is_split = false;
    TRY(ranges_are_split(io, client, &is_split));
    if (!is_split)
        return OK;
    struct leases_in_state_query *open = mem_new(struct leases_in_state_query);
    open->filter.volume = block.volume;
    open->state = LEASE_OPEN;
    enum err err = client_query(io, client, &leases_in_state_query, open);
    bool is_open = false;
    for (uint32_t i = 0; err == OK && i < open->count; i++)
        is_open |= open->leases[i].from <= block.sequence && block.sequence < open->leases[i].to;
    mem_free(open);
    TRY(err);
    return is_open ? OK : FAIL(ERR_STALE_EPOCH, "the lease of a block was revoked");
}

enum err meta_leases_finish(struct io *io, struct meta_client *client)
{
    bool is_split = false;
    TRY(ranges_are_split(io, client, &is_split));
    return is_split ? advance_all(io, client, (struct lease_filter){0}, LEASE_CLOSING) : OK;
}
