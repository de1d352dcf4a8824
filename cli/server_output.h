/* Standard output and standard error of a server, which must keep serving when their readers stop.
 *
 * Both go through a queue (base/log_queue.h). A crash first waits briefly for standard error. */
#pragma once
#include "base/err.h"
#include "base/slice.h"
#include "runtime/metrics.h"

/* Once, before any other thread starts. The queues last until the process ends. */
enum err server_output_start(void);
void server_output_register_metrics(struct metrics *metrics);
/* To standard output; the log writes to standard error. `lines` ends with a newline. */
void server_output_print(struct slice lines);
/* Before the process ends. Gives up at the deadline (log_queue_deadline_ms). */
void server_output_flush(uint64_t deadline_ms);
