/* Calls that pass over unavailable ranges; see install_calls.h. */
#include "install_calls.h"

#include "runtime/deadline.h"

enum {
    READY_WAIT_MS = 3000,
    /* For a group that seems to have no leader. A sweep outlasts the first election of a child. */
    POLL_WAIT_MS = 300,
    SWEEP_WAIT_MS = 1000,
};

static uint64_t limit_wait(struct io *io, struct meta_client *client, uint64_t group,
                           uint64_t unready_wait_ms)
{
    uint64_t wait_ms = client_group_is_ready(client, group) ? READY_WAIT_MS : unready_wait_ms;
    return io_set_deadline(io, deadline_within(io, wait_ms * IO_NS_PER_MS));
}

uint64_t client_limit_wait(struct io *io, struct meta_client *client, uint64_t group)
{
    return limit_wait(io, client, group, POLL_WAIT_MS);
}

/* An old directory is good enough: splits only refine its entries, and each sweep follows them. */
enum err client_sweep_available(struct io *io, struct meta_client *client, struct key_position from,
                                struct key_position to, client_visit_fn *visit,
                                client_skip_fn *skip, void *context)
{
    AUTO(range_directory) directory = NULL;
    TRY(client_ranges(io, client, &directory));
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct key_range *range = &directory->entries[i].range;
        struct key_position start = key_bound_position(&range->start);
        struct key_position end = key_bound_position(&range->end);
        start = key_position_compare(start, from) > 0 ? start : from;
        end = key_position_compare(end, to) < 0 ? end : to;
        if (key_position_compare(start, end) >= 0)
            continue;
        uint64_t former_ns = limit_wait(io, client, range->group, SWEEP_WAIT_MS);
        enum err err = client_sweep(io, client, start, end, visit, context);
        (void)io_set_deadline(io, former_ns); /* a value, not a result */
        if (err_is_unavailable(err))
            skip(range, context);
        else
            TRY(err);
    }
    return OK;
}
