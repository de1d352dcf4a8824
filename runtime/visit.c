/* See runtime/visit.h. */
#include "runtime/visit.h"

#include "scheduler.h"

struct visit {
    visit_fn *fn;
    void *argument;
    uint64_t deadline_ns;
    struct io *origin;
    struct fiber *caller;
    bool has_returned; /* touched on the caller's reactor */

    /* Touched on the target. */
    struct fiber *fiber; /* while `fn` runs */
    bool is_canceled;
    enum err err;
    struct io_message reply;
};

static void take_reply(struct io *io, struct io_message *message)
{
    struct visit *visit = CONTAINER_OF(message, struct visit, reply);
    visit->has_returned = true;
    io_wake(io, visit->caller);
}

static void cancel(struct io *io, void *argument)
{
    struct visit *visit = argument;
    visit->is_canceled = true;
    if (visit->fiber != NULL)
        io_cancel(io, visit->fiber);
}

static void run(struct io *io, void *argument)
{
    struct visit *visit = argument;
    visit->fiber = io_self(io);
    (void)io_set_deadline(io, visit->deadline_ns); /* a new fiber has none */
    if (visit->is_canceled)
        io_cancel(io, visit->fiber);
    visit->err = visit->fn(io, visit->argument);
    visit->fiber = NULL;
    io->backend->deliver(visit->origin, &visit->reply);
}

enum err io_visit(struct io *io, struct io *target, visit_fn *fn, void *argument)
{
    if (io == target)
        return fn(io, argument);
    bool is_canceled = io_canceled(io);
    struct visit visit = {.fn = fn,
                          .argument = argument,
                          .deadline_ns = io_deadline(io),
                          .origin = io,
                          .caller = io_self(io),
                          .is_canceled = is_canceled,
                          .reply = {.arrive = take_reply}};
    io_post(target, run, &visit);
    while (!visit.has_returned) {
        if (scheduler_park(io, IO_NEVER, !is_canceled) != ERR_CANCELED)
            continue;
        is_canceled = true;
        io_call(io, target, cancel, &visit);
    }
    return visit.err;
}

static void do_nothing(struct io *io, void *argument)
{
    (void)io;
    (void)argument;
}

void io_quiesce(struct io *io)
{
    for (unsigned i = 0; i < io_reactor_count(io); i++)
        io_call(io, io_reactor(io, i), do_nothing, NULL);
}

bool io_is_current(const struct io *io)
{
    return io->current != NULL;
}

bool io_is_simulated(const struct io *io)
{
    return io->backend->is_simulated;
}
