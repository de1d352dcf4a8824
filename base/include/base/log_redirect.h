/* How the log reaches standard error: directly, or in a server through a queue. */
#pragma once
#include "base/log.h"

struct log_queue;

/* From now on, standard error is written through this queue. Call it before threads log. */
void log_redirect(struct log_queue *queue);
/* Like log_to_standard_error, but waits until the line is written. For the queue's own thread. */
void log_past_queue(enum log_level level, const char *line);
/* Why the process is about to end: one line on standard error, without time and level. It bypasses
 * the sink and allocates nothing. */
void log_print(const char *format, ...) __attribute__((format(printf, 1, 2)));
