/* The audit records that one process has yet to deliver to one target.
 *
 * Unlike events, they wait in memory: reads have records too, and so do requests that fail because
 * the metadata is down. With a directory, they also outlast the process. Adding one never waits. A
 * record is delivered at least once, in no fixed order, or else counted in
 * shale_audit_dropped_total. */
#pragma once
#include "gateway/event_sender.h"
#include "runtime/metrics.h"

struct audit_queue;

/* The paths of two PEM files, or both NULL. They are read for each connection, so that a renewed
 * certificate needs no restart. */
struct client_certificate {
    const char *chain_file, *key_file;
};

struct audit_target {
    const char *name;
    /* NULL: the notification target of that name. Otherwise MinIO's variables have defined it, and
     * this is its configuration, for event_transport.open. */
    const char *minio_config;
    uint64_t records_max;  /* 0: the limit of the notification target, or its default */
    uint64_t batch_max;    /* records in one message, a line each; 0: one */
    const char *directory; /* for this target alone; NULL: a restart loses the records */
    struct client_certificate certificate;
};

/* The strings of `target` must outlive the queue. A directory that cannot be used is no error, but
 * is reported by shale_audit_queue_dir_failing and tried again. ERR_BUSY: no thread. */
enum err audit_queue_open(const struct audit_target *target, struct metrics *metrics,
                          struct audit_queue **out_queue);
/* Waits for the directory until the deadline (log_queue_deadline_ms), and logs the number of
 * records that are lost. */
void audit_queue_close(struct audit_queue *queue, uint64_t deadline_ms);

/* From any thread; `now_s` is the Unix time. The last quarter of the queue is kept for changes. */
void audit_queue_add(struct audit_queue *queue, struct slice line, bool is_change, int64_t now_s);

/* Deliver on this reactor. A queue can be started again after it has stopped. */
enum err audit_queue_start(struct io *io, struct audit_queue *queue, struct meta_client *meta,
                           const struct event_transport *transport);
/* Goes on delivering until the queue is empty, the target fails, or the deadline has come. */
void audit_queue_stop(struct io *io, struct audit_queue *queue, uint64_t deadline_ns);

/* When this process last dropped a record, also of the request log. The first call registers it. */
struct gauge *audit_drop_gauge(struct metrics *metrics);
