/* The parts of gateway/replicator.h.
 *
 *     range_worker   the task of a range: follows its buckets, runs their steps, keeps the timers
 *     link_queue     a link in one range: reads items, starts their sends, reports the results
 *     active_link    a link on this host: heartbeats, credentials and the rate limit
 *     endpoint       a server: its connections, and the turns of the queues that lead to it
 *
 * A queue works in short turns, each on a fiber, and every send has a fiber of its own. Turns and
 * connections are limited for each endpoint, so one that hangs takes nothing from the others. A
 * queue that is not due has no fiber, page or connection. All this runs on the home reactor; only
 * the job of a send, which reads, signs and transmits, goes to another. */
#pragma once
#include "access_gate.h"
#include "gateway/pending_writes.h"
#include "gateway/replicator.h"
#include "meta/range_tasks.h"
#include "sender.h"

#define NEVER_NS UINT64_MAX

enum {
    LARGE_BYTES_MIN = 1 << 20, /* such items have connections of their own */
    ESTIMATE_MS = 3000,
    ENDPOINT_TURNS_MAX = 8,
    ENDPOINT_SENDS_MAX = 256, /* of small items, with the wide ones */
    ENDPOINT_LARGE_SENDS_MAX = 24,
    ENDPOINT_CONNECTIONS_MAX = ENDPOINT_TURNS_MAX + ENDPOINT_SENDS_MAX + ENDPOINT_LARGE_SENDS_MAX,
};

struct replicator {
    struct gateway *gateway;
    struct bucket_names *names;
    struct lane *lane; /* for TLS; NULL until there is an endpoint */
    struct list endpoints, links;
    uint32_t send_count, wide_sends;
    uint32_t job_count;               /* ever; chooses their reactors in turn */
    struct replication_totals totals; /* only the counters */
};

/* Doubles from `min_ms` to `max_ms`. */
static inline uint64_t backoff_next_ns(struct io *io, uint64_t *backoff_ms, uint64_t min_ms,
                                       uint64_t max_ms)
{
    *backoff_ms = 2 * *backoff_ms < min_ms   ? min_ms
                  : 2 * *backoff_ms < max_ms ? 2 * *backoff_ms
                                             : max_ms;
    return io_now_ns(io) + *backoff_ms * IO_NS_PER_MS;
}

/* --- endpoint.c --- */

struct endpoint {
    struct list_node node;
    struct replicator *replicator;
    uint32_t link_count;
    bool https;
    char *address;
    struct bytes ca;
    struct http_trust *trust; /* NULL without a valid `ca` */

    struct idle_remote {
        struct remote *remote;
        uint64_t since_ns;
    } idle[ENDPOINT_CONNECTIONS_MAX]; /* oldest first */
    uint32_t idle_count;
    uint32_t sends[2]; /* small and large ones */
    uint32_t wide_sends;
    struct signal send_ended;
    struct list waiting; /* queues that are due */
    uint32_t turn_count;

    /* While it is unreachable, its links share one heartbeat at a time. */
    struct explanation error;
    bool is_probing;
    uint64_t probe_ns, backoff_ms;
};

/* The endpoint of the target, for one more link. */
struct endpoint *endpoint_ref(struct io *io, struct replicator *replicator,
                              const struct replication_target *target);
void endpoint_unref(struct endpoint *endpoint);
/* A connection, which signs as `service` until it is given back. */
struct remote *endpoint_take(struct endpoint *endpoint, struct service *service);
void endpoint_give(struct io *io, struct endpoint *endpoint, struct remote *remote);

/* --- active_link.c --- */

struct active_link {
    struct list_node node;
    struct endpoint *endpoint;
    uint64_t bucket_id, id;
    bool is_site;
    struct bytes encoded;             /* the target, as it was first seen */
    struct replication_target target; /* zero if that cannot be decoded */
    struct replication_credentials credentials;
    struct service service;
    struct bucket bucket; /* its id and name, from the first heartbeat on */
    struct link_pace pace;
    struct list queues;
    struct list sends;   /* until they are reported */
    uint32_t running[2]; /* small and large ones */
    uint32_t wide_sends;
    uint64_t confirmed; /* small sends, since the link has failed or was idle at a heartbeat */
    uint64_t running_small_bytes;

    struct replication_peer origin, peer;
    struct explanation error; /* of the last heartbeat */
    bool has_probed, is_probing;
    bool knows_peer; /* from the last heartbeat, even if the bucket is unusable */
    bool is_usable;  /* the last heartbeat has succeeded, and no send has failed since */
    uint64_t probe_ns, backoff_ms;

    /* Only at other S3 services. */
    bool is_idle; /* nothing has happened since the last heartbeat, so the next one is late */
    uint64_t idle_probe_ns, idle_backoff_ms;
    uint64_t redated; /* a former incarnation of the same bucket, or 0 */
    struct encryption_choices encryption;
};

/* The link with this target, which is created if necessary. It lasts while it has queues. */
struct active_link *active_link_find(struct io *io, struct replicator *replicator,
                                     uint64_t bucket_id, const struct replication_link *configured);
void active_link_free_if_unused(struct active_link *link);
/* Adopt the settings that can change during a send. False: others differ too. */
bool active_link_configure(struct active_link *link, const struct replication_link *configured,
                           uint32_t host_count);
/* Send a heartbeat. Returns whether it has found the endpoint reachable again. */
bool active_link_probe(struct io *io, struct active_link *link);
/* Send nothing more until a heartbeat has succeeded. */
void active_link_doubt(struct io *io, struct active_link *link);
/* When the next heartbeat is due. */
uint64_t active_link_probe_ns(const struct active_link *link);
/* Before a send. After a pause, the link becomes unusable until a heartbeat has succeeded. */
void active_link_prepare_send(struct io *io, struct active_link *link);
bool active_link_may_send(const struct active_link *link, bool is_large);
/* Otherwise, whether a small item may have a wide send: one beyond the usual number. */
bool active_link_may_widen(const struct active_link *link);

/* --- link_queue.c, queue_scan.c and link_send.c --- */

enum scan_kind { SCAN_SMALL, SCAN_LARGE, SCAN_FAILED, SCAN_DELETIONS, SCAN_KINDS };

/* A cursor that goes through a queue, and back for what was queued behind it. */
struct queue_scan {
    struct queue_position after;
    bool has_rows;  /* there may be some after it */
    bool has_ended; /* the last page has reached the end */
    bool has_missed;
    struct queue_position restart; /* before the missed ones */
    struct queue_position last;    /* of SCAN_LARGE: it has nothing to do beyond this */
    uint64_t rewound_ns, cost_ns;  /* the time since then of reads that have found nothing new */
    uint64_t blocked_ns;           /* it waits for a connection until then */
};

struct link_queue {
    struct list_node node, waiting_node;
    struct linked_bucket *bucket;
    struct active_link *link;
    struct link_report state; /* as the range had it */
    bool is_stale;            /* a report has changed that since */
    bool has_new_contact;     /* with another S3 service, which the range has yet to record */
    bool is_dormant;          /* it has neither a rule nor a backlog */
    uint64_t copying_ms;      /* when this host found the present pass unfinished, or 0 */

    struct deletion_barrier barrier;
    struct access_gate gate;
    struct queue_scan scans[SCAN_KINDS];
    uint64_t retry_ns, retry_ms; /* of the failed items */
    struct explanation error;    /* of the last send */
    uint64_t resume_ns, backoff_ms;
    uint64_t stalled_ns; /* after an error of the metadata, until then */

    uint32_t running_count, result_count;
    uint64_t report_ns;   /* while there are results */
    uint64_t estimate_ns; /* when the large sends of a cut report their progress; 0: none runs */
    bool is_stopping;
    struct fiber *turn; /* or NULL */
    struct fiber_group fibers;
};

struct link_queue *link_queue_new(struct linked_bucket *bucket, struct active_link *link);
/* Adopt what the range has. With `has_news`, it may have new items. */
void link_queue_update(struct io *io, struct link_queue *queue, const struct link_report *state,
                       bool has_rule, bool has_news);
/* Give it a turn if it is due. Otherwise returns when it will be. */
uint64_t link_queue_poll(struct io *io, struct link_queue *queue);
/* The same after any change of its state; sets the timer. */
void link_queue_schedule(struct io *io, struct link_queue *queue);
/* Cancel its turn and its sends. Does not wait. */
void link_queue_cancel(struct io *io, struct link_queue *queue);
/* The same; then wait for them, and free it. Their results are lost. */
void link_queue_stop(struct io *io, struct link_queue *queue);

uint64_t queue_scan_due_ns(const struct link_queue *queue, enum scan_kind kind);
/* Read one page, and start the sends of its items. Waits a moment for connections. */
enum err queue_scan_run(struct io *io, struct link_queue *queue, enum scan_kind kind);
/* Whether the link and the queue's state allow that. */
bool queue_scan_is_allowed(const struct link_queue *queue);

/* What a report must name for the results of a page to count. */
struct send_terms {
    uint64_t pass, read_ms;
    struct replication_peer origin, peer;
};

struct link_send {
    struct list_node node;
    struct link_queue *queue;
    struct fiber *fiber;                /* NULL: it has ended */
    const struct send_job *job;         /* until then */
    uint64_t sampled_ns, sampled_bytes; /* its progress at the first link_send_estimate */
    struct send_terms terms;
    struct replication_item item; /* owns its keys and reason */
    uint64_t key_hash;
    bool is_outdated; /* the queue has more of this key, so it must be read again afterwards */
    bool is_wide;
    bool is_reported;
    struct replication_result *results; /* without their key */
    uint32_t result_count;
};

static inline bool item_is_large(const struct replication_item *item)
{
    return item->bytes >= LARGE_BYTES_MIN;
}
/* Whether it is a deletion that waits for earlier writes. One that has failed was released
 * before. */
static inline bool item_is_held(const struct link_queue *queue, const struct replication_item *item)
{
    return position_is_at_back(item->position) && item->reason.bytes == 0 &&
           item->counter > queue->barrier.released;
}
/* Whether a recovery point may have to wait long for it. */
static inline bool item_delays_cut(const struct replication_item *item)
{
    return item->cut >= CUT_FIRST && !item->is_early && item_is_large(item);
}
/* Whether a send that is not yet reported covers the item, or has to end first. Cancels that send
 * if it has become useless. */
bool link_send_excludes(struct io *io, struct link_queue *queue,
                        const struct replication_item *item);
/* When a running send should end, by the wall clock. 0: unknown. */
uint64_t link_send_estimate(struct io *io, struct link_send *send);
/* ERR_BUSY: no fiber. */
enum err link_send_start(struct io *io, struct link_queue *queue, const struct send_terms *terms,
                         const struct replication_item *item);
/* Of one that has ended. */
void link_send_free(struct link_send *send);
/* Does not wait. */
void link_sends_cancel(struct io *io, struct link_queue *queue);

/* --- range_worker.c and range_barriers.c --- */

/* A bucket's encoded configuration, which its running sends keep when it is replaced. */
struct shared_config {
    uint32_t references;
    struct bytes bytes;
};

static inline void shared_config_unref(struct shared_config *config)
{
    if (config == NULL || --config->references > 0)
        return;
    bytes_deinit(&config->bytes);
    mem_free(config);
}

struct linked_bucket {
    struct list_node node;
    struct range_worker *worker;
    uint64_t id;
    struct shared_config *config;                     /* NULL until it has been read */
    struct link_queue *queues[REPLICATION_LINKS_MAX]; /* in no order; NULL: a free slot */
    bool is_due;                                      /* to be read again */
    bool has_news;
    uint64_t review_ns;
    uint32_t range_count; /* that have keys of it; 0: not counted */
    uint64_t recount_ns;
};

struct range_barriers {
    uint64_t due_ns, backoff_ms;
};

struct range_worker {
    struct range_task task;
    struct range_barriers barriers;
    bool has_begun, must_list;
    struct list buckets; /* by id */
    uint64_t list_ns;
    uint64_t rest_ns, backoff_ms; /* no bucket is read before then */
    uint64_t next_ns;             /* of the next step; 0 during one */
};

/* On the worker's fiber, because that frees queues. */
void range_barriers_step(struct io *io, struct meta_client *meta, struct range_worker *worker);
/* When that is due, and when it is for this queue. */
uint64_t range_barriers_due_ns(const struct range_worker *worker);
uint64_t queue_barrier_due_ns(const struct link_queue *queue);

static inline void range_worker_wake_by(struct io *io, struct range_worker *worker, uint64_t due_ns)
{
    if (due_ns >= worker->next_ns)
        return;
    worker->next_ns = 0;
    task_wake(io, NULL, worker);
}
