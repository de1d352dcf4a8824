/* Leases. One is closed in three steps: the root marks it as closing, every group refuses its
 * blocks, and the root forgets it (I103). Whoever finds it closing can repeat the last two.
 *
 * On a split root the holder takes only the first step. The coordinator takes the others for many
 * leases at a time, so that they cost each group one entry. */
#include "all_ranges.h"
#include "meta/collection.h"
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

/* --- many at a time --- */

static enum err mark_closing(struct io *io, struct meta_client *client,
                             struct command_leases leases)
{
    struct command command = {.type = COMMAND_LEASES_CLOSING, .leases = leases};
    return client_command(io, client, &command);
}

struct refusal {
    struct command command;
    uint32_t *entry_count;
};

static enum err refuse_in_range(struct io *io, struct meta_client *client,
                                const struct key_range *range, void *context)
{
    struct refusal *refusal = context;
    struct result result;
    (*refusal->entry_count)++;
    return client_propose_to(io, client, range->group, &refusal->command, &result);
}

/* The last two steps. Adds the number of refusals to *entry_count. */
static enum err finish_closing(struct io *io, struct meta_client *client,
                               struct command_leases leases, uint32_t *entry_count)
{
    struct refusal refusal = {{.type = COMMAND_LEASES_REFUSE, .leases = leases}, entry_count};
    TRY(ranges_visit_all(io, client, refuse_in_range, &refusal));
    struct command closed = {.type = COMMAND_LEASES_CLOSED, .leases = leases};
    return client_command(io, client, &closed);
}

/* ERR_MOVED: the root has split, and the leases may still be open. */
static enum err close_page(struct io *io, struct meta_client *client, struct command_leases leases)
{
    bool is_split = false;
    TRY(ranges_are_split(io, client, &is_split));
    if (is_split)
        return ERR_MOVED;
    TRY(mark_closing(io, client, leases));
    struct command command = {.type = COMMAND_LEASES_REFUSE, .leases = leases};
    TRY(client_command(io, client, &command));
    TRY(ranges_are_split(io, client, &is_split)); /* a later child inherits the refusal */
    command.type = COMMAND_LEASES_CLOSED;
    return is_split ? ERR_MOVED : client_command(io, client, &command);
}

/* ERR_MOVED likewise. */
static enum err close_all(struct io *io, struct meta_client *client, struct lease_list_query *stale)
{
    for (unsigned round = 0; round < STALE_ROUNDS_MAX; round++) {
        TRY(client_query(io, client, &lease_list_query, stale));
        if (stale->count == 0)
            return OK;
        TRY(close_page(io, client, (struct command_leases){stale->leases, stale->count}));
    }
    return FAIL(ERR_BUSY, "leases to close keep appearing");
}

/* Take the leases that are in `state` to the next one. Only LEASE_CLOSING needs `entry_count`. */
static enum err advance_all(struct io *io, struct meta_client *client, struct lease_filter filter,
                            enum lease_state state, uint32_t *entry_count)
{
    AUTO_FREE struct leases_in_state_query *found = mem_new(struct leases_in_state_query);
    enum err err = OK;
    bool has_more = true;
    for (unsigned round = 0; err == OK && has_more && round < STALE_ROUNDS_MAX; round++) {
        *found = (struct leases_in_state_query){.filter = filter, .state = state};
        err = client_query(io, client, &leases_in_state_query, found);
        has_more = found->count == LEASE_BATCH_MAX;
        struct command_leases leases = {found->leases, found->count};
        if (err == OK && leases.count > 0)
            err = state == LEASE_OPEN ? mark_closing(io, client, leases)
                                      : finish_closing(io, client, leases, entry_count);
    }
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
    return advance_all(io, client, filter, LEASE_OPEN, NULL);
}

/* ERR_MOVED: the root has split, and the leases are closing. */
static enum err revoke_leases(struct io *io, struct meta_client *client, uint64_t volume)
{
    struct lease_list_query all = {.volume = volume};
    enum err err = close_all(io, client, &all);
    if (err != ERR_MOVED)
        return err;
    TRY(advance_all(io, client, (struct lease_filter){.volume = volume}, LEASE_OPEN, NULL));
    return ERR_MOVED;
}

enum err meta_lease_close_available(struct io *io, struct meta_client *client, uint64_t volume,
                                    bool *out_is_closed)
{
    enum err err = revoke_leases(io, client, volume);
    bool is_closing = err == ERR_MOVED;
    if (is_closing)
        err = advance_all(io, client, (struct lease_filter){.volume = volume}, LEASE_CLOSING,
                          &(uint32_t){0});
    if (out_is_closed == NULL || (err != OK && !is_closing))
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
    AUTO_FREE struct leases_in_state_query *open = mem_new(struct leases_in_state_query);
    open->filter.volume = block.volume;
    open->state = LEASE_OPEN;
    enum err err = client_query(io, client, &leases_in_state_query, open);
    bool is_open = false;
    for (uint32_t i = 0; err == OK && i < open->count; i++)
        is_open |= open->leases[i].from <= block.sequence && block.sequence < open->leases[i].to;
    TRY(err);
    return is_open ? OK : FAIL(ERR_STALE_EPOCH, "the lease of a block was revoked");
}

enum err meta_volume_leases(struct io *io, struct meta_client *client, uint64_t volume,
                            struct volume_leases *out_leases)
{
    static_assert((int)LEASE_PAGE_MAX == (int)META_VOLUME_LEASES_MAX);
    assert(volume != 0);
    struct lease_list_query query = {.volume = volume};
    TRY(client_query(io, client, &lease_list_query, &query));
    out_leases->count = query.count;
    for (uint32_t i = 0; i < query.count; i++)
        out_leases->of[i] = (struct volume_range){volume, query.leases[i].from, query.leases[i].to};
    if (query.count == LEASE_PAGE_MAX)
        out_leases->of[query.count - 1].to = UINT64_MAX;
    return OK;
}

enum err meta_leases_finish(struct io *io, struct meta_client *client, uint32_t *out_entry_count)
{
    *out_entry_count = 0;
    bool is_split = false;
    TRY(ranges_are_split(io, client, &is_split));
    return is_split
               ? advance_all(io, client, (struct lease_filter){0}, LEASE_CLOSING, out_entry_count)
               : OK;
}
