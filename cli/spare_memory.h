/* Gives memory back to the system that a rush of clients left behind.
 *
 * After many connections or large bodies the allocator keeps hundreds of megabytes, in pieces
 * between those that are in use; so do the pools of buffers and stacks. What none of them needed
 * for a few seconds goes back; less often while the process is busy and that is costly. */
#pragma once
#include "gateway/gateway.h"

struct spare_memory;

/* Make the allocator keep less free memory if the budget is small. Call it before threads start. */
void spare_memory_limit(uint64_t budget_bytes);

/* On reactor 0. `gateway` outlives it. ERR_BUSY: no thread to be had. */
enum err spare_memory_start(struct io *io, struct gateway *gateway,
                            struct spare_memory **out_spare);
void spare_memory_stop(struct io *io, struct spare_memory *spare);
