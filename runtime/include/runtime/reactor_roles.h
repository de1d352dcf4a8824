/* Which reactors of a process serve clients and shards. */
#pragma once

enum { LARGE_HOST_REACTORS_MIN = 8 };

/* Those from this index on do. Every request waits for the home reactor, so on a large host it is
 * worth a processor of its own. */
static inline unsigned first_worker_reactor(unsigned reactor_count)
{
    return reactor_count >= LARGE_HOST_REACTORS_MIN ? 1 : 0;
}
