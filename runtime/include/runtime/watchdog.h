/* Finds a reactor that has stopped, such as in a page fault on a disk that hangs. */
#pragma once
#include "runtime/io.h"

/* How late `other` is for its next turn; an idle reactor has one every two seconds. For a moment it
 * also seems late after the whole process was paused. 0 for `io` itself, and in the simulator. */
uint64_t io_reactor_delay_ns(struct io *io, const struct io *other);
/* Whether another reactor is seconds late. That takes three to five seconds to show. */
bool io_has_stalled_reactor(struct io *io);
