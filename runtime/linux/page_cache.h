/* Asks the kernel what its page cache holds, with cachestat(2). A read with RWF_NOWAIT would tell
 * as well, but starts to fill the cache. */
#pragma once
#include "runtime/io.h"

/* Find out whether the call is available. May fork, so call it while the process is small. */
void page_cache_init(void);
/* See file_is_uncached. */
bool page_cache_lacks(struct file *file, uint64_t offset, size_t bytes);
/* Whether a buffered read of these bytes with RWF_NOWAIT leaves the device alone. It may still
 * fail with EAGAIN. */
bool page_cache_can_serve(struct file *file, uint64_t offset, size_t bytes);
