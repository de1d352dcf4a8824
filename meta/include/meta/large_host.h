/* One Raft group can keep about four cores busy, so a host with many more gains from key ranges
 * even when it is alone. */
#pragma once
#include "runtime/io.h"
#include "runtime/reactor_roles.h"

static inline bool host_is_large(struct io *io)
{
    return io_reactor_count(io) >= LARGE_HOST_REACTORS_MIN;
}
