/* See base/log_queue.h. */
#include "base/log_queue.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/thread.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { ERROR_SHARE = 8, FOLLOW_S = 1, POLL_MS = 1, OPENING = -1 };

struct log_queue {
    struct log_queue_options options;
    pthread_t thread;
    struct bytes writing;           /* the thread's */
    _Atomic size_t unwritten_bytes; /* of `writing` and `waiting` */
    _Atomic int open_error;         /* of the first attempt: an errno, 0 or OPENING */

    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct bytes waiting;   /* this and the rest: under the mutex */
    uint64_t dropped_count; /* lines that would have followed `waiting` */
    bool is_writing;        /* the thread may be waiting for the output */
    bool ends;
};

static uint64_t count_lines(struct slice text)
{
    uint64_t count = 0;
    for (; text.bytes > 0; count++)
        text = slice_skip(text, slice_find(text, '\n') + 1);
    return count;
}

/* --- the output --- */

/* If `fd` is still negative afterwards, errno says why. */
static void follow_path(struct log_queue_options *output)
{
    struct stat named;
    struct stat opened;
    if (stat(output->path, &named) == 0 && fstat(output->fd, &opened) == 0 &&
        named.st_ino == opened.st_ino && named.st_dev == opened.st_dev)
        return;
    int fd = open(output->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0640);
    if (fd < 0)
        return; /* the old one is better than none */
    if (output->fd >= 0)
        (void)close(output->fd);
    output->fd = fd;
}

/* A pipe mixes longer writes with those of other writers, as when standard output and standard
 * error are the same. */
static size_t atomic_bytes(struct slice text)
{
    const uint8_t *end = memrchr(text.data, '\n', slice_first(text, PIPE_BUF).bytes);
    return end != NULL ? (size_t)(end - text.data) + 1 : slice_find(text, '\n') + 1;
}

/* Returns what could not be written, with the cause in errno. */
static struct slice write_lines(int fd, struct slice text)
{
    while (fd >= 0 && text.bytes > 0) {
        ssize_t put = write(fd, text.data, atomic_bytes(text));
        if (put >= 0)
            text = slice_skip(text, (size_t)put);
        else if (errno == EAGAIN) /* the descriptor was inherited in non-blocking mode */
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        else if (errno != EINTR)
            break;
    }
    return text;
}

/* --- the thread --- */

/* Moves what waits to `writing`, which may be nothing. False: the queue has ended. */
static bool take(struct log_queue *queue, uint64_t *dropped_count)
{
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until); /* cannot fail */
    until.tv_sec += FOLLOW_S;
    pthread_mutex_lock(&queue->mutex);
    for (int result = 0; queue->waiting.bytes == 0 && !queue->ends && result == 0;)
        result =
            queue->options.path == NULL
                ? pthread_cond_wait(&queue->changed, &queue->mutex)
                : pthread_cond_clockwait(&queue->changed, &queue->mutex, CLOCK_MONOTONIC, &until);
    struct bytes taken = queue->waiting;
    queue->waiting = queue->writing;
    queue->writing = taken;
    *dropped_count += queue->dropped_count;
    queue->dropped_count = 0;
    bool goes_on = queue->is_writing = !queue->ends;
    pthread_mutex_unlock(&queue->mutex);
    return goes_on;
}

/* False: the queue was abandoned meanwhile. */
static bool end_writing(struct log_queue *queue)
{
    pthread_mutex_lock(&queue->mutex);
    queue->is_writing = false;
    bool goes_on = !queue->ends;
    pthread_mutex_unlock(&queue->mutex);
    return goes_on;
}

static void *run(void *argument)
{
    struct log_queue *queue = argument;
    struct log_queue_options *options = &queue->options;
    uint64_t dropped_count = 0;
    if (options->path != NULL) {
        follow_path(options);
        atomic_store(&queue->open_error, options->fd < 0 ? errno : 0);
        (void)end_writing(queue); /* `take` checks again */
    }
    while (take(queue, &dropped_count)) {
        if (options->path != NULL)
            follow_path(options);
        struct slice text = bytes_slice(&queue->writing);
        uint64_t failed_count = count_lines(write_lines(options->fd, text));
        const char *cause = strerrordesc_np(errno);
        if (!end_writing(queue))
            break;
        dropped_count += failed_count;
        if (failed_count > 0 && options->on_drop != NULL)
            options->on_drop(options->context, failed_count, cause);
        if (failed_count == 0 && text.bytes > 0 && dropped_count > 0 &&
            options->on_resume != NULL) {
            options->on_resume(options->context, dropped_count);
            dropped_count = 0;
        }
        bytes_clear(&queue->writing);
        atomic_fetch_sub(&queue->unwritten_bytes, text.bytes);
    }
    return NULL;
}

/* --- the interface --- */

/* Memory that is never written takes no space. */
static struct bytes reserve(size_t bytes_max)
{
    struct bytes buffer = {.max = bytes_max};
    bytes_reserve(&buffer, bytes_max);
    return buffer;
}

static void queue_free(struct log_queue *queue)
{
    if (queue->options.path != NULL && queue->options.fd >= 0)
        (void)close(queue->options.fd); /* a log is worth no complaint at the end */
    bytes_deinit(&queue->waiting);
    bytes_deinit(&queue->writing);
    pthread_cond_destroy(&queue->changed);
    pthread_mutex_destroy(&queue->mutex);
    mem_free(queue);
}

uint64_t log_queue_deadline_ms(unsigned timeout_ms)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now); /* cannot fail */
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000 + timeout_ms;
}

/* False: the deadline has passed. A signal handler can poll, but not wait for a condition. */
static bool pause_before(uint64_t deadline_ms)
{
    if (log_queue_deadline_ms(0) >= deadline_ms)
        return false;
    (void)poll(NULL, 0, POLL_MS); /* a shorter pause does no harm */
    return true;
}

enum err log_queue_open(const struct log_queue_options *options, struct log_queue **out_queue)
{
    bool has_path = options->path != NULL;
    struct log_queue *queue = mem_new(struct log_queue);
    *queue = (struct log_queue){.options = *options,
                                .writing = reserve(options->bytes_max),
                                .open_error = has_path ? OPENING : 0,
                                .mutex = PTHREAD_MUTEX_INITIALIZER,
                                .changed = PTHREAD_COND_INITIALIZER,
                                .waiting = reserve(options->bytes_max),
                                .is_writing = has_path};
    queue->options.fd = has_path ? -1 : options->fd;
    enum err err = thread_start(options->name, run, queue, &queue->thread);
    if (err == OK)
        *out_queue = queue;
    else
        queue_free(queue);
    return err;
}

enum err log_queue_await_path(struct log_queue *queue, uint64_t deadline_ms)
{
    while (atomic_load(&queue->open_error) == OPENING) {
        if (!pause_before(deadline_ms))
            return ERR_TIMEOUT;
    }
    errno = atomic_load(&queue->open_error);
    return errno == 0 ? OK : ERR_INVALID;
}

void log_queue_add(struct log_queue *queue, struct slice lines, bool is_error)
{
    assert(lines.bytes > 0 && lines.data[lines.bytes - 1] == '\n');
    const struct log_queue_options *options = &queue->options;
    size_t bytes_max = options->bytes_max - (is_error ? 0 : options->bytes_max / ERROR_SHARE);
    pthread_mutex_lock(&queue->mutex);
    uint64_t dropped_count =
        queue->waiting.bytes + lines.bytes > bytes_max ? count_lines(lines) : 0;
    queue->dropped_count += dropped_count;
    if (dropped_count == 0) {
        bytes_append(&queue->waiting, lines);
        atomic_fetch_add(&queue->unwritten_bytes, lines.bytes);
    }
    pthread_mutex_unlock(&queue->mutex);
    if (dropped_count == 0)
        pthread_cond_signal(&queue->changed);
    else if (options->on_drop != NULL)
        options->on_drop(options->context, dropped_count, "the output is too slow");
}

bool log_queue_flush(struct log_queue *queue, uint64_t deadline_ms)
{
    while (atomic_load(&queue->unwritten_bytes) > 0) {
        if (!pause_before(deadline_ms))
            return false;
    }
    return true;
}

bool log_queue_close(struct log_queue *queue, uint64_t deadline_ms)
{
    bool is_flushed = log_queue_flush(queue, deadline_ms);
    pthread_mutex_lock(&queue->mutex);
    queue->ends = true;
    bool is_writing = queue->is_writing;
    pthread_cond_signal(&queue->changed);
    pthread_mutex_unlock(&queue->mutex);
    if (!is_writing)
        (void)pthread_join(queue->thread, NULL); /* it ends by itself */
    while (is_writing && pthread_tryjoin_np(queue->thread, NULL) != 0) {
        if (!pause_before(deadline_ms)) {
            (void)pthread_detach(queue->thread); /* it keeps the queue, and may never return */
            return false;
        }
    }
    queue_free(queue);
    return is_flushed;
}
