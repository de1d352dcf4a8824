/* See runtime/boot_clock.h. */
#include "runtime/boot_clock.h"

#include "scheduler.h"

uint64_t boot_clock_ns(struct io *io)
{
    return io->backend->boot_ns != NULL ? io->backend->boot_ns(io) : io_now_ns(io);
}
