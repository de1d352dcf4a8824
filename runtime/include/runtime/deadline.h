/* Deadlines of the running fiber that end with their scope, like an AUTO variable. A timeout never
 * extends the caller's deadline, unless its name says DETACHED. */
#pragma once
#include "runtime/io.h"

struct deadline_scope {
    struct io *io;
    uint64_t former_ns;
};

static inline void deadline_scope_end(const struct deadline_scope *scope)
{
    (void)io_set_deadline(scope->io, scope->former_ns); /* a value, not a result */
}

/* The time `timeout_ns` from now, or the fiber's deadline if that is earlier. */
static inline uint64_t deadline_within(struct io *io, uint64_t timeout_ns)
{
    uint64_t former_ns = io_deadline(io), end_ns = io_now_ns(io) + timeout_ns;
    return former_ns != 0 && former_ns < end_ns ? former_ns : end_ns;
}

#define DEADLINE_JOIN(prefix, number) prefix##number
#define DEADLINE_NAME(number) DEADLINE_JOIN(deadline_scope_, number)

/* Replace the deadline until the end of the block. 0: each wait gets the default timeout. */
#define SCOPED_DETACHED_DEADLINE(io, deadline_ns)                                                  \
    __attribute__((cleanup(deadline_scope_end), unused)) const struct deadline_scope               \
    DEADLINE_NAME(__COUNTER__) = {(io), io_set_deadline((io), (deadline_ns))}

/* Limit the waits until the end of the block. */
#define SCOPED_TIMEOUT(io, timeout_ns)                                                             \
    SCOPED_DETACHED_DEADLINE(io, deadline_within((io), (timeout_ns)))

/* For work that gets its full time even if the caller's deadline has passed, such as cleanup. */
#define SCOPED_DETACHED_TIMEOUT(io, timeout_ns)                                                    \
    SCOPED_DETACHED_DEADLINE(io, io_now_ns(io) + (timeout_ns))

/* The same for one call, whose value they have. */
#define WITH_TIMEOUT(io, timeout_ns, call)                                                         \
    __extension__({                                                                                \
        SCOPED_TIMEOUT(io, timeout_ns);                                                            \
        (call);                                                                                    \
    })
#define WITH_DETACHED_TIMEOUT(io, timeout_ns, call)                                                \
    __extension__({                                                                                \
        SCOPED_DETACHED_TIMEOUT(io, timeout_ns);                                                   \
        (call);                                                                                    \
    })
