/* See runtime/watchdog.h. */
#include "runtime/watchdog.h"

#include "scheduler.h"

#define STALLED_NS (3 * IO_NS_PER_S)

bool io_has_stalled_reactor(struct io *io)
{
    for (unsigned i = 0; i < io_reactor_count(io); i++) {
        uint64_t due_ns = atomic_load_explicit(&io_reactor(io, i)->due_ns, memory_order_relaxed);
        if (i != io->index && due_ns != 0 && io_now_ns(io) > due_ns + STALLED_NS)
            return true;
    }
    return false;
}
