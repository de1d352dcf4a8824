/* The engine for where io_uring is refused: the threads of a place read and write, poll() waits for
 * descriptors. */
#include "base/mem.h"
#include "reactor.h"
#include "runtime/writeback.h"
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { POLL_PAUSE_US = 1000 };

/* What a reactor waits for: its eventfd, then its pollers, without gaps. */
struct poll_set {
    unsigned count;
    unsigned count_max; /* poll() takes no more than this process may open */
    struct pollfd requests[1 + POLLERS_MAX];
    struct poller *pollers[1 + POLLERS_MAX];
};

/* --- life --- */

static enum err threads_init(struct reactor *reactor)
{
    struct poll_set *set = mem_new(struct poll_set);
    struct rlimit limit = {.rlim_cur = RLIM_INFINITY};
    int result = getrlimit(RLIMIT_NOFILE, &limit);
    assert(result == 0);
    set->count_max = limit.rlim_cur < 1 + POLLERS_MAX ? (unsigned)limit.rlim_cur : 1 + POLLERS_MAX;
    set->requests[0] = (struct pollfd){.fd = reactor->wake_fd, .events = POLLIN};
    set->count = 1;
    reactor->poll_set = set;
    list_init(&reactor->ended);
    return OK;
}

static void threads_deinit(struct reactor *reactor)
{
    mem_free(reactor->poll_set);
    reactor->poll_set = NULL;
}

static void threads_adopt_thread(struct reactor *reactor)
{
    (void)reactor; /* any thread will do */
}

/* --- operations on open files --- */

static int result_of(ssize_t result)
{
    return result < 0 ? -errno : (int)result; /* the kernel moves less than 2 GiB a call */
}

/* Kernels without RWF_DSYNC, and some file systems, take a sync of its own. What was written before
 * a sync that fails may be lost, so that no errno may let the write be tried again. */
static int write_and_sync(int fd, const struct iovec *vectors, unsigned count, off_t offset)
{
    int put = result_of(pwritev(fd, vectors, (int)count, offset));
    if (put < 0)
        return put;
    return fdatasync(fd) == 0 ? put : -EIO;
}

/* Without the WAIT flags, an error of writeback is left for the next sync to report. */
static void start_writeback(int fd, off_t from, off_t to)
{
    from -= from % WRITEBACK_RUN_BYTES;
    to -= to % WRITEBACK_RUN_BYTES;
    if (to > from)
        (void)sync_file_range(fd, from, to - from, SYNC_FILE_RANGE_WRITE);
}

static int write_file(const struct io_operation *operation)
{
    struct iovec vectors[IO_PARTS_MAX];
    unsigned count = transfer_iovecs(operation, vectors);
    int fd = open_file_of(operation->file)->fd;
    off_t offset = (off_t)(operation->offset + operation->out_bytes);
    if ((operation->flags & WRITE_DURABLE) == 0) {
        int put = result_of(pwritev(fd, vectors, (int)count, offset));
        if (put > 0 && (operation->flags & WRITE_STARTS_WRITEBACK) != 0)
            start_writeback(fd, offset, offset + put);
        return put;
    }
    int result = result_of(pwritev2(fd, vectors, (int)count, offset, RWF_DSYNC));
    if (result == -ENOSYS || result == -EOPNOTSUPP)
        result = write_and_sync(fd, vectors, count, offset);
    return result;
}

static int read_with(const struct io_operation *operation, int flags)
{
    const struct io_part *part = &operation->parts[0];
    size_t done = operation->out_bytes;
    struct iovec vector = {.iov_base = part->buf->data + part->offset + done,
                           .iov_len = part->bytes - done};
    int fd = open_file_of(operation->file)->fd;
    off_t offset = (off_t)(operation->offset + done);
    return result_of(flags == 0 ? preadv(fd, &vector, 1, offset)
                                : preadv2(fd, &vector, 1, offset, flags));
}

static int read_file(const struct io_operation *operation)
{
    return read_with(operation, 0);
}

static int sync_file(const struct io_operation *operation)
{
    int fd = open_file_of(operation->file)->fd;
    bool directory = (operation->file->flags & FILE_DIRECTORY) != 0;
    return result_of(directory ? fsync(fd) : fdatasync(fd));
}

static int allocate(const struct io_operation *operation)
{
    return result_of(fallocate(open_file_of(operation->file)->fd, 0, (off_t)operation->offset,
                               (off_t)operation->bytes));
}

static int punch(const struct io_operation *operation)
{
    return result_of(fallocate(open_file_of(operation->file)->fd,
                               FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)operation->offset,
                               (off_t)operation->bytes));
}

static int run(const struct io_operation *operation)
{
    static int (*const calls[])(const struct io_operation *operation) = {
        [IO_READ] = read_file,    [IO_WRITE] = write_file, [IO_SYNC] = sync_file,
        [IO_ALLOCATE] = allocate, [IO_PUNCH] = punch,
    };
    assert(operation->kind < sizeof calls / sizeof *calls && calls[operation->kind] != NULL);
    return calls[operation->kind](operation);
}

static void ended(struct io *io, struct io_message *message)
{
    struct io_operation *operation = CONTAINER_OF(message, struct io_operation, message);
    transfer_ended(reactor_of(io), operation, operation->backend_result);
}

/* On a thread of the place. */
static void job(struct io *none, struct io_message *message)
{
    (void)none;
    struct io_operation *operation = CONTAINER_OF(message, struct io_operation, message);
    operation->backend_result = run(operation);
    operation->message = (struct io_message){.arrive = ended};
    reactor_deliver(operation->io, &operation->message);
}

/* What is in the page cache needs no other thread. */
static bool read_cached(struct io_operation *operation)
{
    if (!transfer_is_cached_read(operation))
        return false;
    operation->backend_result = read_with(operation, RWF_NOWAIT);
    return operation->backend_result >= 0;
}

void threads_transfer(struct reactor *reactor, struct io_operation *operation)
{
    operation->message = (struct io_message){.arrive = job};
    places_run(&reactor->runtime->offload.places, open_file_of(operation->file)->place,
               &operation->message);
}

static bool threads_start(struct reactor *reactor, struct io_operation *operation)
{
    if (read_cached(operation))
        list_push_back(&reactor->ended, &operation->node);
    else
        threads_transfer(reactor, operation);
    return true;
}

/* --- descriptors --- */

static bool threads_watch(struct reactor *reactor, struct poller *poller)
{
    struct poll_set *set = reactor->poll_set;
    if (set->count == set->count_max)
        return false;
    poller->slot = set->count++;
    set->requests[poller->slot] =
        (struct pollfd){.fd = poller->fd, .events = (short)poller->events};
    set->pollers[poller->slot] = poller;
    return true;
}

/* The last one takes its slot. */
static void leave_set(struct poll_set *set, const struct poller *poller)
{
    unsigned last = --set->count;
    assert(last > 0);
    set->requests[poller->slot] = set->requests[last];
    set->pollers[poller->slot] = set->pollers[last];
    set->pollers[poller->slot]->slot = poller->slot;
}

static bool threads_unwatch(struct reactor *reactor, struct poller *poller)
{
    leave_set(reactor->poll_set, poller);
    poller_ended(poller, -ECANCELED);
    return true;
}

/* --- the round --- */

static void take_wake(struct reactor *reactor)
{
    struct pollfd *request = &reactor->poll_set->requests[0];
    if (request->revents == 0)
        return;
    uint64_t value = 0;
    ssize_t got = read(reactor->wake_fd, &value, sizeof value);
    assert(got == sizeof value);
    request->revents = 0;
}

static void threads_reap(struct reactor *reactor)
{
    struct list_node *node = NULL;
    while ((node = list_pop_front(&reactor->ended)) != NULL) {
        struct io_operation *operation = CONTAINER_OF(node, struct io_operation, node);
        transfer_ended(reactor, operation, operation->backend_result);
    }
    take_wake(reactor);
    struct poll_set *set = reactor->poll_set;
    for (unsigned slot = set->count - 1; slot > 0; slot--) {
        int events = set->requests[slot].revents;
        if (events == 0)
            continue;
        struct poller *poller = set->pollers[slot];
        leave_set(set, poller);
        poller_ended(poller, events);
    }
}

static bool threads_watch_wake(struct reactor *reactor)
{
    (void)reactor; /* always in the set */
    return true;
}

/* Each by itself, without waiting. */
static void poll_one_by_one(struct poll_set *set)
{
    struct timespec none = {0};
    for (unsigned slot = 0; slot < set->count; slot++)
        if (ppoll(&set->requests[slot], 1, &none, NULL) < 0)
            set->requests[slot].revents = 0;
}

static void threads_sleep(struct reactor *reactor, uint64_t sleep_ns)
{
    if (!list_empty(&reactor->ended))
        sleep_ns = 0;
    struct timespec timeout = {.tv_sec = (time_t)(sleep_ns / IO_NS_PER_S),
                               .tv_nsec = (long)(sleep_ns % IO_NS_PER_S)};
    if (ppoll(reactor->poll_set->requests, reactor->poll_set->count, &timeout, NULL) >= 0 ||
        errno == EINTR)
        return;
    assert(errno == ENOMEM || errno == EAGAIN || errno == EINVAL);
    /* A shortage, which passes; EINVAL: the limit of open files was lowered below the count. */
    poll_one_by_one(reactor->poll_set);
    usleep(POLL_PAUSE_US);
}

static void threads_pass(struct reactor *reactor)
{
    threads_sleep(reactor, 0);
}

const struct engine threads_engine = {
    .init = threads_init,
    .deinit = threads_deinit,
    .adopt_thread = threads_adopt_thread,
    .start = threads_start,
    .watch = threads_watch,
    .unwatch = threads_unwatch,
    .reap = threads_reap,
    .watch_wake = threads_watch_wake,
    .pass = threads_pass,
    .sleep = threads_sleep,
};
