/* Finds a reactor that has stopped, such as in a page fault on a disk that hangs. */
#pragma once
#include "runtime/io.h"

/* Whether another reactor is seconds late for its next turn. That takes three to five seconds to
 * show. For a moment it also holds after the whole process was paused. Never in the simulator. */
bool io_has_stalled_reactor(struct io *io);
