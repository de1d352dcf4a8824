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

/* The strings must outlive the queue. ERR_INVALID: the path cannot be opened, and errno says why.
 * ERR_BUSY: no thread. */
enum err log_queue_open(const struct log_queue_options *options, struct log_queue **out_queue);
/* From any thread. `lines` ends with a newline. The last eighth of the queue is kept for errors. */
void log_queue_add(struct log_queue *queue, struct slice lines, bool is_error);
/* Wait until the queue is empty; false if that takes too long. Safe in a signal handler. */
bool log_queue_flush(struct log_queue *queue, unsigned timeout_ms);

enum { LOG_QUEUE_CLOSE_MS = 5000 };
/* Writes what is left, or abandons it after LOG_QUEUE_CLOSE_MS. No callback follows. */
void log_queue_close(struct log_queue *queue);
