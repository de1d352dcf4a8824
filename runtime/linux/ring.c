/* The engine of io_uring: operations, polls and the wake-up go through a ring of each reactor.
 *
 * The kernel begins a read or write on the thread that submits it, and can wait for the device
 * there despite RWF_NOWAIT (docs/internals/design/runtime.md). So only cached reads begin on the
 * reactor, and the rest on the kernel's workers. Those serialize allocations, punches and most
 * writes by a 6-bit hash of the inode, so one that hangs would stop unrelated files on other
 * drives. These run on the threads of their place. */
#include "base/log.h"
#include "base/mem.h"
#include "reactor.h"
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
    SETUP_ATTEMPTS = 5, /* io_uring_queue_init fails now and then under memory pressure */
    SETUP_PAUSE_US = 10000,
    ENTER_PAUSE_US = 1000,
    ENTER_FAILURES_MAX = 10000, /* 10 s in a row */
};

/* The two low bits of a completion's user data tell what the rest points to. */
enum tag { TAG_OPERATION, TAG_POLLER, TAG_WAKE, TAG_UNWATCH };
enum { TAG_MASK = 3 };

static void set_user_data(struct io_uring_sqe *sqe, const void *pointer, enum tag tag)
{
    assert(((uintptr_t)pointer & TAG_MASK) == 0);
    io_uring_sqe_set_data64(sqe, (uintptr_t)pointer | (unsigned)tag);
}

/* --- life --- */

static int setup_once(struct reactor *reactor)
{
    /* From the cheapest completion delivery to what every kernel with io_uring has. */
    static const unsigned choices[] = {
        IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN | IORING_SETUP_R_DISABLED,
        IORING_SETUP_COOP_TASKRUN,
        0,
    };
    int result = -EINVAL;
    for (unsigned i = 0; i < sizeof choices / sizeof *choices && result == -EINVAL; i++) {
        struct io_uring_params params = {.flags = choices[i] | IORING_SETUP_CQSIZE,
                                         .cq_entries = COMPLETION_ENTRIES};
        result = io_uring_queue_init_params(SUBMISSION_ENTRIES, &reactor->ring, &params);
        reactor->ring_disabled = (choices[i] & IORING_SETUP_R_DISABLED) != 0;
    }
    return result;
}

/* The kernel counts the rings of users without CAP_IPC_LOCK as locked memory. */
static bool memory_lock_is_limited(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
}

static enum err ring_init(struct reactor *reactor)
{
    int result = setup_once(reactor);
    for (unsigned i = 1; i < SETUP_ATTEMPTS && (result == -ENOMEM || result == -EAGAIN); i++) {
        usleep(SETUP_PAUSE_US);
        result = setup_once(reactor);
    }
    if (result == 0)
        return OK;
    char *reason = reactor->runtime->refusal;
    size_t bytes = sizeof reactor->runtime->refusal;
    if (result == -ENOSYS || result == -EPERM || result == -EACCES) {
        (void)snprintf(reason, bytes,
                       "io_uring is unavailable (%s): check /proc/sys/kernel/io_uring_disabled "
                       "and, in a container, the seccomp profile (the default of Docker and "
                       "containerd forbids io_uring)",
                       strerrordesc_np(-result));
        return ERR_UNSUPPORTED;
    }
    if (result == -ENOMEM && memory_lock_is_limited()) {
        (void)snprintf(reason, bytes,
                       "cannot set up io_uring for reactor %u of %u: the locked memory limit is "
                       "too low; raise the limit (ulimit -l; LimitMEMLOCK= in systemd; --ulimit "
                       "memlock= in Docker) to 256 KiB per reactor, or use fewer reactors",
                       reactor->io.index + 1, reactor->runtime->reactor_count);
        return ERR_BUSY;
    }
    (void)snprintf(reason, bytes, "cannot set up io_uring: %s", strerrordesc_np(-result));
    return result == -EINVAL ? ERR_UNSUPPORTED : ERR_BUSY;
}

static void ring_deinit(struct reactor *reactor)
{
    io_uring_queue_exit(&reactor->ring);
}

static void enable_ring(struct reactor *reactor)
{
    /* liburing 2.3 declares io_uring_enable_rings without exporting it. */
    long result = syscall(__NR_io_uring_register, reactor->ring.ring_fd,
                          IORING_REGISTER_ENABLE_RINGS, NULL, 0);
    assert(result == 0);
    reactor->ring_disabled = false;
}

/* The kernel's threads are few by default (four a processor), and those that wait for a device that
 * hangs are missing for all others. */
static void raise_ring_threads(struct reactor *reactor)
{
    unsigned counts[2] = {RING_THREADS_MAX, 0}; /* for files; for the rest, 0 leaves it as it is */
    int result = io_uring_register_iowq_max_workers(&reactor->ring, counts);
    if (result < 0 && result != -EINVAL) /* before Linux 5.15 */
        log_warn("io_uring: cannot change the number of worker threads: %s",
                 strerrordesc_np(-result));
}

static void ring_adopt_thread(struct reactor *reactor)
{
    if (reactor->ring_disabled)
        enable_ring(reactor);
    raise_ring_threads(reactor);
}

/* --- submission --- */

/* Hand what is prepared to the kernel. False when it took nothing, for now. */
static bool submit_prepared(struct reactor *reactor)
{
    int result = io_uring_submit(&reactor->ring);
    if (result >= 0)
        return result > 0;
    assert(result == -EAGAIN || result == -EBUSY || result == -ENOMEM || result == -EINTR);
    return false;
}

/* NULL when the ring has no room now. */
static struct io_uring_sqe *get_sqe(struct reactor *reactor)
{
    struct io_uring_sqe *sqe = io_uring_get_sqe(&reactor->ring);
    if (sqe == NULL && submit_prepared(reactor))
        sqe = io_uring_get_sqe(&reactor->ring);
    return sqe;
}

static void prepare_read(struct io_uring_sqe *sqe, struct io_operation *operation)
{
    const struct io_part *part = &operation->parts[0];
    size_t done = operation->out_bytes;
    io_uring_prep_read(sqe, open_file_of(operation->file)->fd,
                       part->buf->data + part->offset + done, (unsigned)(part->bytes - done),
                       operation->offset + done);
    if (transfer_is_cached_read(operation))
        sqe->rw_flags = RWF_NOWAIT;
    else
        io_uring_sqe_set_flags(sqe, IOSQE_ASYNC);
}

static void prepare_write(struct io_uring_sqe *sqe, struct io_operation *operation)
{
    struct iovec first[IO_PARTS_MAX];
    int fd = open_file_of(operation->file)->fd;
    size_t done = operation->out_bytes;
    unsigned count = transfer_iovecs(operation, first);
    assert(count > 0);
    if (count == 1) {
        io_uring_prep_write(sqe, fd, first[0].iov_base, (unsigned)first[0].iov_len,
                            operation->offset + done);
    } else {
        /* Must live until the submission, at the end of the turn. */
        if (operation->backend_data == NULL)
            operation->backend_data = mem_alloc_array(IO_PARTS_MAX, sizeof(struct iovec));
        memcpy(operation->backend_data, first, count * sizeof *first);
        io_uring_prep_writev(sqe, fd, operation->backend_data, count, operation->offset + done);
    }
    sqe->rw_flags = (operation->flags & WRITE_DURABLE) != 0 ? RWF_DSYNC : 0;
    io_uring_sqe_set_flags(sqe, IOSQE_ASYNC);
}

static bool needs_thread(const struct io_operation *operation)
{
    if (operation->kind == IO_WRITE)
        return !file_is_direct(operation->file) ||
               !open_file_of(operation->file)->has_parallel_writes;
    return operation->kind == IO_ALLOCATE || operation->kind == IO_PUNCH;
}

static void prepare(struct io_uring_sqe *sqe, struct io_operation *operation)
{
    const struct open_file *file = open_file_of(operation->file);
    switch (operation->kind) {
    case IO_READ:
        prepare_read(sqe, operation);
        break;
    case IO_WRITE:
        prepare_write(sqe, operation);
        break;
    case IO_SYNC: /* always goes to a worker */
        io_uring_prep_fsync(sqe, file->fd,
                            (file->file.flags & FILE_DIRECTORY) != 0 ? 0 : IORING_FSYNC_DATASYNC);
        break;
    case IO_ALLOCATE:
    case IO_PUNCH:
    case IO_OPEN:
    case IO_TRUNCATE:
    case IO_LOCK:
    case IO_FILE_INFO:
    case IO_FIND_DATA:
    case IO_REVOKE:
    case IO_STAT:
    case IO_MAKE_DIRECTORY:
    case IO_RENAME:
    case IO_UNLINK:
    case IO_REMOVE_DIRECTORY:
    case IO_LIST_DIRECTORY:
    case IO_SPACE:
    case IO_RESOLVE:
        assert(false && "an operation of the offload threads came to the ring");
    }
    set_user_data(sqe, operation, TAG_OPERATION);
}

static bool ring_start(struct reactor *reactor, struct io_operation *operation)
{
    if (needs_thread(operation)) {
        threads_transfer(reactor, operation);
        return true;
    }
    struct io_uring_sqe *sqe = get_sqe(reactor);
    if (sqe == NULL)
        return false;
    prepare(sqe, operation);
    return true;
}

static bool ring_watch(struct reactor *reactor, struct poller *poller)
{
    struct io_uring_sqe *sqe = get_sqe(reactor);
    if (sqe == NULL)
        return false;
    io_uring_prep_poll_add(sqe, poller->fd, poller->events);
    set_user_data(sqe, poller, TAG_POLLER);
    return true;
}

static bool ring_unwatch(struct reactor *reactor, struct poller *poller)
{
    struct io_uring_sqe *sqe = get_sqe(reactor);
    if (sqe == NULL)
        return false;
    io_uring_prep_poll_remove(sqe, (uintptr_t)poller | TAG_POLLER);
    set_user_data(sqe, NULL, TAG_UNWATCH);
    return true;
}

/* --- completion --- */

static void operation_completed(struct reactor *reactor, struct io_operation *operation, int result)
{
    /* It would have blocked, the file system cannot tell, or the kernel got no worker for it. */
    if ((operation->kind == IO_READ || operation->kind == IO_WRITE) &&
        (result == -EAGAIN || result == -EOPNOTSUPP || result == -ECANCELED))
        threads_transfer(reactor, operation);
    else
        transfer_ended(reactor, operation, result);
}

static void completed(struct reactor *reactor, uint64_t user_data, int result)
{
    if (user_data == LIBURING_UDATA_TIMEOUT)
        return;
    void *pointer = (void *)(uintptr_t)(user_data & ~(uint64_t)TAG_MASK);
    switch ((enum tag)(user_data & TAG_MASK)) {
    case TAG_OPERATION:
        operation_completed(reactor, pointer, result);
        break;
    case TAG_POLLER:
        poller_ended(pointer, result);
        break;
    case TAG_WAKE:
        reactor->wake_armed = false;
        break;
    case TAG_UNWATCH:
        /* The poll has fired, but it may find that the event is over, and go on. */
        if (result == -EALREADY)
            reactor->unwatch_again = true;
        break;
    }
}

/* Handle what is in the completion queue now; handling may submit, but never looks at the queue. */
static void ring_reap(struct reactor *reactor)
{
    struct io_uring_cqe *cqes[64];
    unsigned count = 0;
    while ((count = io_uring_peek_batch_cqe(&reactor->ring, cqes, 64)) > 0) {
        for (unsigned i = 0; i < count; i++)
            completed(reactor, cqes[i]->user_data, cqes[i]->res);
        io_uring_cq_advance(&reactor->ring, count);
    }
}

static bool ring_watch_wake(struct reactor *reactor)
{
    if (reactor->wake_armed)
        return true;
    struct io_uring_sqe *sqe = get_sqe(reactor);
    if (sqe == NULL)
        return false;
    io_uring_prep_read(sqe, reactor->wake_fd, &reactor->wake_value, sizeof reactor->wake_value, 0);
    set_user_data(sqe, NULL, TAG_WAKE);
    reactor->wake_armed = true;
    return true;
}

static void check_enter(struct reactor *reactor, int result)
{
    if (result >= 0 || result == -ETIME || result == -EINTR) {
        reactor->enter_failures = 0;
        return;
    }
    /* The kernel is short of memory or wants its completions taken first: both pass. */
    assert(result == -EAGAIN || result == -EBUSY || result == -ENOMEM || result == -EBADR);
    reactor->enter_failures++;
    assert(reactor->enter_failures < ENTER_FAILURES_MAX);
    usleep(ENTER_PAUSE_US);
}

static void ring_sleep(struct reactor *reactor, uint64_t sleep_ns)
{
    struct __kernel_timespec timeout = {.tv_sec = (int64_t)(sleep_ns / IO_NS_PER_S),
                                        .tv_nsec = (int64_t)(sleep_ns % IO_NS_PER_S)};
    struct io_uring_cqe *cqe = NULL;
    int result = io_uring_submit_and_wait_timeout(&reactor->ring, &cqe, 1, &timeout, NULL);
    check_enter(reactor, result);
}

static void ring_pass(struct reactor *reactor)
{
    check_enter(reactor, io_uring_submit_and_get_events(&reactor->ring));
}

const struct engine ring_engine = {
    .init = ring_init,
    .deinit = ring_deinit,
    .adopt_thread = ring_adopt_thread,
    .start = ring_start,
    .watch = ring_watch,
    .unwatch = ring_unwatch,
    .reap = ring_reap,
    .watch_wake = ring_watch_wake,
    .pass = ring_pass,
    .sleep = ring_sleep,
};
