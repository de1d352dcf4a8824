/* The log of requests: a line of JSON for each, to a file or standard output.
 *
 * Lines go through a queue (base/log_queue.h), so that requests never wait for the output. Those
 * that it drops are counted by shale_request_log_dropped_total. */
#pragma once
#include "gateway/gateway.h"

struct request_log;

/* `path` must outlive the log; "-" is standard output.
 * Waits a few seconds for the file to open, and then leaves that to the queue.
 * ERR_INVALID: it cannot be written, with the reason in the log. */
enum err request_log_open(const char *path, struct metrics *metrics, struct request_log **out_log);
/* Writes what is left, or gives up at the deadline (log_queue_deadline_ms). */
void request_log_close(struct request_log *log, uint64_t deadline_ms);
/* For gateway_options.finished; `log` is the struct request_log. From any thread. */
void request_log_add(void *log, const struct gateway_request *request);
