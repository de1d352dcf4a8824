/* See runtime/watchdog.h. */
#include "runtime/watchdog.h"

#include "scheduler.h"

#define STALLED_NS (3 * IO_NS_PER_S)

uint64_t io_reactor_delay_ns(struct io *io, const struct io *other)
{
    uint64_t due_ns = atomic_load_explicit(&other->due_ns, memory_order_relaxed);
    return other != io && due_ns != 0 && io_now_ns(io) > due_ns ? io_now_ns(io) - due_ns : 0;
}

bool io_has_stalled_reactor(struct io *io)
{
    for (unsigned i = 0; i < io_reactor_count(io); i++) {
        if (io_reactor_delay_ns(io, io_reactor(io, i)) > STALLED_NS)
            return true;
    }
    return false;
}
