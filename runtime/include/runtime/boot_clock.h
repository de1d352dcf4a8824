/* The clock for leases. Unlike io_now_ns, it keeps running while the machine is suspended, so a
 * lease that ended meanwhile is not believed after the resume. */
#pragma once
#include "runtime/io.h"

/* Monotonic nanoseconds since an arbitrary start, the same for all reactors; never 0. */
uint64_t boot_clock_ns(struct io *io);
