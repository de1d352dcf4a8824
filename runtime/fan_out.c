/* See runtime/fan_out.h. */
#include "runtime/fan_out.h"

#include "base/mem.h"
#include "runtime/sync.h"

struct crew {
    fan_out_fn *fn;
    void *context;
    uint32_t count, next;
    struct fiber **workers; /* NULL: it has ended */
    uint32_t started_count, ended_count;
    struct signal ended;
};

static void work(struct io *io, void *argument)
{
    struct crew *crew = argument;
    struct fiber **self = &crew->workers[crew->started_count++];
    *self = io_self(io);
    while (crew->next < crew->count && !io_canceled(io)) {
        (void)io_set_deadline(io, 0);
        crew->fn(io, crew->next++, crew->context);
    }
    *self = NULL;
    crew->ended_count++;
    signal_wake_all(io, &crew->ended);
}

enum err fan_out(struct io *io, uint32_t count, uint32_t width, fan_out_fn *fn, void *context)
{
    struct crew crew = {.fn = fn,
                        .context = context,
                        .count = count,
                        .workers = (struct fiber **)mem_alloc_array(width, sizeof(struct fiber *))};
    struct fiber_group fibers;
    fiber_group_init(&fibers);
    signal_init(&crew.ended);
    for (uint32_t i = 0; i < width && crew.next < count && !io_canceled(io); i++)
        (void)fiber_group_spawn(io, &fibers, work, &crew); /* the others take its share */
    uint64_t former_ns = io_set_deadline(io, 0);
    while (crew.ended_count < crew.started_count && !io_canceled(io))
        (void)signal_wait(io, &crew.ended, UINT64_MAX); /* the loop tests both outcomes */
    (void)io_set_deadline(io, former_ns);
    for (uint32_t i = 0; i < crew.started_count; i++) {
        if (crew.workers[i] != NULL)
            io_cancel(io, crew.workers[i]);
    }
    fiber_group_wait(io, &fibers);
    mem_free((void *)crew.workers);
    if (io_canceled(io))
        return ERR_CANCELED;
    return crew.next == count ? OK : FAIL(ERR_BUSY, "too many fibers");
}

struct trial {
    fan_out_try_fn *fn;
    void *context;
    uint64_t deadline_ns;
    uint32_t failed_index;
    enum err err;
};

static void try_index(struct io *io, uint32_t index, void *argument)
{
    struct trial *trial = argument;
    if (trial->err != OK)
        return;
    (void)io_set_deadline(io, trial->deadline_ns); /* a value, not a result */
    enum err err = trial->fn(io, index, trial->context);
    if (err != OK && index < trial->failed_index) {
        trial->failed_index = index;
        trial->err = err;
    }
}

enum err fan_out_try(struct io *io, uint32_t count, uint32_t width, fan_out_try_fn *fn,
                     void *context)
{
    struct trial trial = {
        .fn = fn, .context = context, .deadline_ns = io_deadline(io), .failed_index = count};
    enum err err = fan_out(io, count, width, try_index, &trial);
    return trial.err != OK ? trial.err : err;
}
