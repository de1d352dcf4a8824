/* Running one function for many items on a bounded number of fibers. */
#pragma once
#include "runtime/io.h"

typedef void fan_out_fn(struct io *io, uint32_t index, void *context);
/* Call `fn` for each index below `count`, at most `width` at a time and without a deadline. A
 * cancellation is passed on to the calls. ERR_CANCELED, ERR_BUSY: some may not have been made. */
enum err fan_out(struct io *io, uint32_t count, uint32_t width, fan_out_fn *fn, void *context);

typedef enum err fan_out_try_fn(struct io *io, uint32_t index, void *context);
/* The same for calls that can fail, within the caller's deadline. None begins after a failure, and
 * the result is the error of the lowest index. */
enum err fan_out_try(struct io *io, uint32_t count, uint32_t width, fan_out_try_fn *fn,
                     void *context);
