/* The task of each range, and gateway/replicator.h; see worker.h. */
#include "worker.h"

#include "base/compare.h"
#include "meta/ranges.h"

enum {
    IDLE_MS = 3600 * 1000, /* the task is woken when its range gets work */
    RETRY_MS_MIN = 200,
    RETRY_MS_MAX = 5000,
    METADATA_TIMEOUT_MS = 5000,
    /* A split, and a tombstone that becomes due, wake nobody. */
    REVIEW_BUSY_MS = 5000,
    REVIEW_IDLE_MS = 5 * 60 * 1000,
    /* Reading a busy bucket crosses the rows that were deleted from its queues. */
    REST_FACTOR = 4,
    REST_MS_MAX = 500,
};

static struct meta_client *meta_of(const struct range_worker *worker)
{
    return ((const struct replicator *)worker->task.owner)->gateway->options.meta;
}

static void begin_metadata_call(struct io *io)
{
    (void)io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_MS * IO_NS_PER_MS);
}

/* --- the buckets of the range --- */

static void drop_bucket(struct io *io, struct linked_bucket *bucket)
{
    for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
        if (bucket->queues[i] != NULL)
            link_queue_stop(io, TAKE(bucket->queues[i]));
    }
    list_remove(&bucket->worker->buckets, &bucket->node);
    shared_config_unref(bucket->config);
    mem_free(bucket);
}

static void add_bucket(struct range_worker *worker, struct list_node *before, uint64_t id)
{
    struct linked_bucket *bucket = mem_new(struct linked_bucket);
    *bucket = (struct linked_bucket){.worker = worker, .id = id, .is_due = true, .has_news = true};
    list_insert_before(&worker->buckets, before, &bucket->node);
}

static enum err list_buckets(struct io *io, struct range_worker *worker)
{
    AUTO_VALUE(range_buckets) listed = {0};
    begin_metadata_call(io);
    TRY(meta_range_buckets(io, meta_of(worker), worker->task.group, RANGE_WORK_REPLICATION,
                           &listed));
    worker->must_list = false;
    worker->list_ns = listed.count > 0 ? io_now_ns(io) + REVIEW_IDLE_MS * IO_NS_PER_MS : NEVER_NS;
    uint32_t at = 0; /* they have no lifecycle pass, so they come by id */
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        while (at < listed.count && listed.of[at].id < bucket->id)
            add_bucket(worker, &bucket->node, listed.of[at++].id);
        if (at < listed.count && listed.of[at].id == bucket->id)
            at++;
        else
            drop_bucket(io, bucket);
    }
    while (at < listed.count)
        add_bucket(worker, &worker->buckets.head, listed.of[at++].id);
    return OK;
}

/* --- the links of a bucket --- */

static struct link_queue *queue_of(struct io *io, struct linked_bucket *bucket,
                                   const struct replication_link *configured, bool *out_is_new)
{
    struct link_queue **slot = NULL;
    for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
        if (bucket->queues[i] == NULL)
            slot = &bucket->queues[i];
        else if (bucket->queues[i]->link->id == configured->id)
            return bucket->queues[i];
    }
    assert(slot != NULL);
    *out_is_new = true;
    *slot = link_queue_new(
        bucket, active_link_find(io, bucket->worker->task.owner, bucket->id, configured));
    return *slot;
}

static bool has_rate_limit(const struct linked_bucket *bucket)
{
    for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
        if (bucket->queues[i] != NULL && bucket->queues[i]->link->pace.bytes_per_second != 0)
            return true;
    }
    return false;
}

static enum err count_ranges(struct io *io, struct linked_bucket *bucket)
{
    if (io_now_ns(io) < bucket->recount_ns || !has_rate_limit(bucket))
        return OK;
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, meta_of(bucket->worker), &directory));
    bucket->range_count = range_directory_count_of_bucket(directory, bucket->id);
    bucket->recount_ns = io_now_ns(io) + REVIEW_BUSY_MS * IO_NS_PER_MS;
    return OK;
}

/* The most hosts that can send the bucket's objects. They share a link's rate limit. */
static uint32_t count_senders(const struct linked_bucket *bucket)
{
    uint32_t hosts = range_task_host_count(&bucket->worker->task);
    return bucket->range_count != 0 && bucket->range_count < hosts ? bucket->range_count : hosts;
}

static enum err follow_links(struct io *io, struct linked_bucket *bucket,
                             struct range_replication *replication, bool has_news)
{
    struct replication_config config;
    uint32_t host_count = count_senders(bucket);
    TRY(replication_config_decode(bytes_slice(&replication->config), &config));
    for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
        struct active_link *link = bucket->queues[i] != NULL ? bucket->queues[i]->link : NULL;
        const struct replication_link *configured =
            link != NULL ? replication_link_find(&config, link->id) : NULL;
        if (link != NULL &&
            (configured == NULL || !active_link_configure(link, configured, host_count)))
            link_queue_stop(io, TAKE(bucket->queues[i]));
    }
    shared_config_unref(bucket->config);
    bucket->config = mem_new(struct shared_config);
    bucket->config->references = 1;
    bucket->config->bytes = replication->config; /* `config` still borrows from it */
    replication->config = (struct bytes){0};
    uint64_t review_ms = REVIEW_IDLE_MS;
    for (uint32_t i = 0; i < replication->link_count; i++) {
        const struct link_report *state = &replication->links[i];
        const struct replication_link *configured = replication_link_find(&config, state->id);
        if (configured == NULL || replication_link_is_awaited(configured))
            continue;
        bool is_new = false;
        struct link_queue *queue = queue_of(io, bucket, configured, &is_new);
        (void)active_link_configure(queue->link, configured, host_count); /* it matches */
        bool has_rule = replication_link_has_enabled_rule(&config, state->id);
        link_queue_update(io, queue, state, has_rule, has_news || is_new);
        review_ms = state->oldest_ms != UINT64_MAX ? REVIEW_BUSY_MS : review_ms;
    }
    bucket->review_ns = MIN(bucket->review_ns, io_now_ns(io) + review_ms * IO_NS_PER_MS);
    return OK;
}

/* Adds the time of its read to *busy_ns. */
static enum err follow_bucket(struct io *io, struct linked_bucket *bucket, uint64_t *busy_ns)
{
    struct range_worker *worker = bucket->worker;
    AUTO_VALUE(range_replication) replication = {0};
    uint64_t begun_ns = io_now_ns(io);
    bucket->is_due = false; /* a report during the read sets it again */
    begin_metadata_call(io);
    TRY(meta_replication_of_range(io, meta_of(worker), worker->task.group, bucket->id,
                                  &replication));
    *busy_ns += io_now_ns(io) - begun_ns;
    (void)count_ranges(io, bucket); /* without the root, the last count stands */
    TRY(follow_links(io, bucket, &replication, bucket->has_news));
    bucket->has_news = false;
    if (!replication.needs_step)
        return OK;
    for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
        if (bucket->queues[i] != NULL)
            (void)link_queue_poll(io, bucket->queues[i]); /* the step ends by setting the timer */
    }
    bucket->is_due = true;
    begin_metadata_call(io);
    return meta_replication_step(io, meta_of(worker), worker->task.group, bucket->id);
}

static enum err follow_buckets(struct io *io, struct range_worker *worker)
{
    enum err result = OK;
    uint64_t busy_ns = 0;
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        enum err err = bucket->is_due ? follow_bucket(io, bucket, &busy_ns) : OK;
        bucket->is_due |= err != OK;
        result = result != OK ? result : err;
        if (meta_err_passes(err) || err == ERR_CANCELED) /* the others would fail alike */
            break;
    }
    worker->rest_ns = io_now_ns(io) + MIN(REST_FACTOR * busy_ns, REST_MS_MAX * IO_NS_PER_MS);
    return result;
}

/* --- the task --- */

static void note_changes(struct io *io, struct range_worker *worker)
{
    uint64_t now_ns = io_now_ns(io);
    (void)range_task_take_change(&worker->task); /* the marks cover it */
    worker->must_list |=
        worker->list_ns <= now_ns || range_task_bucket_has_changed(&worker->task, 0);
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        if (bucket->review_ns > now_ns && !range_task_bucket_has_changed(&worker->task, bucket->id))
            continue;
        bucket->is_due = bucket->has_news = true;
        bucket->review_ns = NEVER_NS;
    }
}

/* Starts the turns that are due, and returns when the next thing is. */
static uint64_t poll_all(struct io *io, struct range_worker *worker)
{
    uint64_t next_ns = worker->must_list ? worker->rest_ns : worker->list_ns;
    next_ns = MIN(next_ns, range_barriers_due_ns(worker));
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        next_ns = MIN(next_ns, bucket->is_due ? worker->rest_ns : bucket->review_ns);
        for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
            if (bucket->queues[i] != NULL)
                next_ns = MIN(next_ns, link_queue_poll(io, bucket->queues[i]));
        }
    }
    return next_ns;
}

static enum err replicate(struct io *io, struct task *task)
{
    struct range_worker *worker = range_task_begin(task);
    if (!worker->has_begun)
        list_init(&worker->buckets);
    worker->has_begun = true;
    worker->next_ns = 0;
    note_changes(io, worker);
    enum err err = OK;
    bool reads = worker->rest_ns <= io_now_ns(io);
    if (reads && worker->must_list)
        err = list_buckets(io, worker);
    if (reads && err == OK)
        err = follow_buckets(io, worker);
    if (reads && err == OK)
        worker->backoff_ms = 0;
    else if (reads)
        worker->rest_ns = backoff_next_ns(io, &worker->backoff_ms, RETRY_MS_MIN, RETRY_MS_MAX);
    range_barriers_step(io, meta_of(worker), worker);
    uint64_t now_ns = io_now_ns(io);
    worker->next_ns = MAX(now_ns, MIN(poll_all(io, worker), now_ns + IDLE_MS * IO_NS_PER_MS));
    task->next_ns = worker->next_ns;
    if (!reads)
        return task_skip(task);
    return err == OK && list_empty(&worker->buckets) ? task_idle(task) : err;
}

/* All are canceled first, so that their waits end side by side. */
static void stop_queues(struct io *io, struct task *task)
{
    struct range_worker *worker = task->state;
    if (!worker->has_begun)
        return;
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        for (unsigned i = 0; i < REPLICATION_LINKS_MAX; i++) {
            if (bucket->queues[i] != NULL)
                link_queue_cancel(io, bucket->queues[i]);
        }
    }
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        drop_bucket(io, bucket);
    }
}

/* It backs off by itself, because the timers of the queues must go on. */
static const struct task_type REPLICATION_TASK =
    TASK("replication", replicate, IDLE_MS, .finish = stop_queues);

/* --- gateway/replicator.h --- */

struct replicator *replicator_start(struct range_tasks *tasks, struct gateway *gateway)
{
    assert(gateway->options.remote_transport != NULL);
    struct replicator *replicator = mem_new(struct replicator);
    replicator->gateway = gateway;
    replicator->names = bucket_names_new();
    list_init(&replicator->endpoints);
    list_init(&replicator->links);
    range_tasks_add(tasks, &(struct range_job){.work = RANGE_WORK_REPLICATION,
                                               .type = &REPLICATION_TASK,
                                               .state_bytes = sizeof(struct range_worker),
                                               .owner = replicator});
    return replicator;
}

void replicator_free(struct replicator *replicator)
{
    if (replicator == NULL)
        return;
    assert(list_empty(&replicator->links));
    lane_free(replicator->lane); /* it is idle */
    bucket_names_free(replicator->names);
    mem_free(replicator);
}

static void add_queue(struct replication_totals *totals, const struct link_queue *queue,
                      uint64_t now_ms)
{
    const struct link_report *state = &queue->state;
    uint64_t since_ms = queue->copying_ms != 0 ? queue->copying_ms : state->oldest_ms;
    totals->backlog_versions += state->backlog.versions;
    totals->backlog_bytes += state->backlog.bytes;
    totals->failed_versions += state->backlog.failed;
    if (since_ms < now_ms && (now_ms - since_ms) / 1000 > totals->lag_s)
        totals->lag_s = (now_ms - since_ms) / 1000;
}

struct replication_totals replicator_totals(struct io *io, const struct replicator *replicator)
{
    if (replicator == NULL)
        return (struct replication_totals){0};
    struct replication_totals totals = replicator->totals;
    LIST_EACH(struct active_link, link, &replicator->links, node)
    {
        bool fails = false;
        LIST_EACH(struct link_queue, queue, &link->queues, node)
        {
            add_queue(&totals, queue, io_wall_ms(io));
            fails |= queue->state.error[0] != '\0';
        }
        totals.failing_links += fails && !link->target.is_paused;
    }
    return totals;
}

/* A paused link has not tried to open them. */
static bool has_lost_credentials(const struct replicator *replicator,
                                 const struct active_link *link)
{
    AUTO_VALUE(replication_credentials) credentials = {0};
    return link->target.kind != 0 && link->credentials.secret_key[0] == '\0' &&
           replication_credentials_open(replicator->gateway->options.meta, &link->target,
                                        &credentials) != OK;
}

struct replication_problems replicator_problems(const struct replicator *replicator)
{
    struct replication_problems problems = {0};
    if (replicator == NULL)
        return problems;
    LIST_EACH(struct active_link, link, &replicator->links, node)
    {
        if (!link->is_site && !problems.has_lost_credentials)
            problems.has_lost_credentials = has_lost_credentials(replicator, link);
        LIST_EACH(struct link_queue, queue, &link->queues, node)
        {
            bool fails = queue->state.error[0] != '\0' || queue->state.backlog.failed > 0;
            problems.is_failing |= fails && !link->target.is_paused;
        }
    }
    return problems;
}
