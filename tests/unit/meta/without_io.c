/* For tests that call the metadata client with a NULL `io`: sweeps over the key ranges run in
 * sequence and have no deadline. The linker's --wrap selects these functions. */
#include "runtime/fan_out.h"

enum err __wrap_fan_out(struct io *io, uint32_t count, uint32_t width, fan_out_fn *fn,
                        void *context)
{
    (void)width;
    for (uint32_t i = 0; i < count; i++)
        fn(io, i, context);
    return OK;
}

uint64_t __wrap_io_deadline(struct io *io)
{
    (void)io;
    return 0;
}

uint64_t __wrap_io_set_deadline(struct io *io, uint64_t deadline_ns)
{
    (void)io, (void)deadline_ns;
    return 0;
}
