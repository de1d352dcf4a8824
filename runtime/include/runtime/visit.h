/* Running a part of a fiber's work on another reactor. */
#pragma once
#include "runtime/io.h"

typedef enum err visit_fn(struct io *io, void *argument);

/* Like io_call, but `fn` has the caller's deadline, is canceled when the caller is, and returns a
 * result. It always runs, and the caller always waits for its end. */
enum err io_visit(struct io *io, struct io *target, visit_fn *fn, void *argument);
/* Wait until every reactor has ended the turn that it is in, and has started what was posted to it.
 * Afterwards no code that does not wait still uses a pointer that the caller has withdrawn. */
void io_quiesce(struct io *io);
/* For assertions: a fiber of this reactor is running. Exact in the simulator; on threads, a call
 * from another reactor is itself a data race, which ThreadSanitizer reports. */
bool io_is_current(const struct io *io);
/* For assertions that walk a whole structure, which a real server cannot afford. Nothing else may
 * depend on it: the simulator must test what a server does. */
bool io_is_simulated(const struct io *io);
