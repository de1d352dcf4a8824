/* See page_cache.h. */
#include "page_cache.h"

#include "reactor.h"
#include <errno.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Headers before Linux 6.5 lack it. The distance is the same on every architecture. */
enum { CACHESTAT = SYS_io_uring_setup + 26 };

static bool is_available;
static bool nowait_starts_no_io; /* from Linux 6.12 on, RWF_NOWAIT begins to read missing pages */

static void probe(void)
{
    nowait_starts_no_io = kernel_is_older_than("6.12");
    is_available = syscall(CACHESTAT, -1, NULL, NULL, 0) != 0 && errno == EBADF;
}

void page_cache_init(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, probe);
}

static int64_t count_pages(uint64_t offset, size_t bytes)
{
    uint64_t page_bytes = (uint64_t)getpagesize();
    return (int64_t)((offset + bytes + page_bytes - 1) / page_bytes - offset / page_bytes);
}

/* How many of the pages with these bytes are not cached; -1 if that is unknown. */
static int64_t count_missing(struct file *file, uint64_t offset, size_t bytes)
{
    struct {
        uint64_t offset, bytes;
    } range = {offset, bytes};
    struct {
        uint64_t cached, others[4];
    } pages = {0};
    if (!is_available || syscall(CACHESTAT, open_file_of(file)->fd, &range, &pages, 0) != 0)
        return -1;
    return count_pages(offset, bytes) - (int64_t)pages.cached;
}

bool page_cache_lacks(struct file *file, uint64_t offset, size_t bytes)
{
    return count_missing(file, offset, bytes) > count_pages(offset, bytes) / 2;
}

bool page_cache_can_serve(struct file *file, uint64_t offset, size_t bytes)
{
    return is_available ? count_missing(file, offset, bytes) == 0 : nowait_starts_no_io;
}
