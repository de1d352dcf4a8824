/* A bounded queue of lines, and the thread that writes them to one file or pipe.
 *
 * Adding a line never waits for the output and allocates nothing. A line is dropped if it finds no
 * room or cannot be written. Each output has its own queue, so that it holds up no other. */
#pragma once
#include "base/err.h"
#include "base/slice.h"

struct log_queue;

struct log_queue_options {
    const char *name; /* of the thread */
    /* Appended to, and created anew within a second if it is renamed or deleted. NULL: use `fd`. */
    const char *path;
    int fd; /* stays open */
    size_t bytes_max;

    /* Both are optional. The first is called on any thread. The second is called on the queue's
     * thread once the output takes lines again, with the number dropped since its last call. */
    void (*on_drop)(void *context, uint64_t line_count, const char *cause);
    void (*on_resume)(void *context, uint64_t line_count);
    void *context;
};

/* The deadline for any number of the waits below, on the monotonic clock. */
uint64_t log_queue_deadline_ms(unsigned timeout_ms);

/* The strings must outlive the queue. Its thread opens the path. ERR_BUSY: no thread. */
enum err log_queue_open(const struct log_queue_options *options, struct log_queue **out_queue);
/* Wait for the first attempt to open the path. ERR_INVALID: it has failed, and errno says why.
 * ERR_TIMEOUT: it goes on, as for a FIFO without a reader, and lines are queued meanwhile. */
enum err log_queue_await_path(struct log_queue *queue, uint64_t deadline_ms);
/* From any thread. `lines` ends with a newline. The last eighth of the queue is kept for errors. */
void log_queue_add(struct log_queue *queue, struct slice lines, bool is_error);
/* Wait until the queue is empty; false at the deadline. Safe in a signal handler. */
bool log_queue_flush(struct log_queue *queue, uint64_t deadline_ms);
/* Writes what is left. False: it was abandoned at the deadline. No callback follows. */
bool log_queue_close(struct log_queue *queue, uint64_t deadline_ms);
