/* Lanes: threads that take jobs from one queue, or the back end's events. */
#include "runtime/lane.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "runtime/lane_pool.h"
#include "scheduler.h"
#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum { LANE_THREADS_MAX = 96 };

struct lane_threads {
    pthread_mutex_t mutex;
    pthread_cond_t job_or_stop;
    struct list jobs;               /* under mutex */
    bool stop;                      /* under mutex */
    uint32_t idle_ms;               /* after which the thread ends; 0: never */
    _Atomic unsigned started_count; /* changed under mutex */
    pthread_t threads[LANE_THREADS_MAX];
};

static void lane_job_arrive(struct io *io, struct io_message *message)
{
    struct lane_job *job = CONTAINER_OF(message, struct lane_job, message);
    job->done = true;
    io_wake(io, job->waiter);
}

static void run_for_waiter(struct lane_job *job)
{
    struct cause *outer_cause = cause_bind(&job->waiter->cause);
    job->fn(job->lane, job->argument);
    (void)cause_bind(outer_cause);
}

void lane_job_run(struct lane_job *job)
{
    struct lane *lane = job->lane;
    assert(!lane->running);
    lane->running = true;
    run_for_waiter(job);
    lane->running = false;
    atomic_fetch_sub_explicit(&lane->depth, 1, memory_order_relaxed);
    lane_job_arrive(job->io, &job->message);
}

/* With the mutex held. False: the thread has been idle for too long. */
static bool await_job(struct lane_threads *threads)
{
    if (threads->idle_ms == 0) {
        pthread_cond_wait(&threads->job_or_stop, &threads->mutex);
        return true;
    }
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until); /* Linux has it */
    uint64_t ns = (uint64_t)until.tv_nsec + threads->idle_ms * IO_NS_PER_MS;
    until.tv_sec += (time_t)(ns / IO_NS_PER_S);
    until.tv_nsec = (long)(ns % IO_NS_PER_S);
    return pthread_cond_timedwait(&threads->job_or_stop, &threads->mutex, &until) != ETIMEDOUT;
}

/* NULL: nothing is queued, and the thread must end. */
static struct lane_job *next_job(struct lane_threads *threads)
{
    pthread_mutex_lock(&threads->mutex);
    while (list_empty(&threads->jobs) && !threads->stop && await_job(threads))
        ;
    struct list_node *node = list_pop_front(&threads->jobs);
    if (node == NULL &&
        !threads->stop) { /* idle: nobody joins it, and the next job starts another */
        pthread_detach(pthread_self());
        threads->started_count = 0;
    }
    pthread_mutex_unlock(&threads->mutex);
    return node == NULL ? NULL : CONTAINER_OF(node, struct lane_job, node);
}

static void *lane_thread(void *argument)
{
    struct lane *lane = argument;
    struct lane_job *job = NULL;
    while ((job = next_job(lane->threads)) != NULL) {
        log_set_request(job->request_id);
        run_for_waiter(job);
        log_set_request(0);
        atomic_fetch_sub_explicit(&lane->depth, 1, memory_order_relaxed);
        /* The waiter's stack holds the job: it is gone as soon as the message arrived. */
        struct io *io = job->io;
        io->backend->deliver(io, &job->message);
    }
    return NULL;
}

static void stop_threads(struct lane_threads *threads)
{
    pthread_mutex_lock(&threads->mutex);
    threads->stop = true;
    pthread_cond_broadcast(&threads->job_or_stop);
    pthread_mutex_unlock(&threads->mutex);
    for (unsigned i = 0; i < threads->started_count; i++) {
        int result = pthread_join(threads->threads[i], NULL);
        assert(result == 0);
    }
    assert(list_empty(&threads->jobs));
    pthread_cond_destroy(&threads->job_or_stop);
    pthread_mutex_destroy(&threads->mutex);
    mem_free(threads);
}

static struct lane_threads *threads_new(uint32_t idle_ms)
{
    struct lane_threads *threads = mem_new(struct lane_threads);
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&threads->job_or_stop, &attributes);
    pthread_condattr_destroy(&attributes);
    pthread_mutex_init(&threads->mutex, NULL);
    list_init(&threads->jobs);
    threads->idle_ms = idle_ms;
    return threads;
}

/* Until there are `count`. With the mutex held, unless nobody else has the lane yet. */
static enum err start_threads(struct lane *lane, unsigned count)
{
    struct lane_threads *threads = lane->threads;
    for (; threads->started_count < count; threads->started_count++)
        TRY(thread_start(lane->name, lane_thread, lane, &threads->threads[threads->started_count]));
    return OK;
}

static struct lane *lane_alloc(struct io *io, const char *name, unsigned thread_count,
                               uint32_t idle_ms)
{
    struct lane *lane = mem_new(struct lane);
    lane->backend = io->backend;
    lane->name = mem_format("%s", name);
    lane->thread_count = thread_count;
    if (io->backend->lane_submit == NULL)
        lane->threads = threads_new(idle_ms);
    return lane;
}

enum err lane_new(struct io *io, const char *name, unsigned thread_count, struct lane **out_lane)
{
    assert(thread_count >= 1);
    assert(thread_count <= LANE_THREADS_MAX);
    AUTO(lane) lane = lane_alloc(io, name, thread_count, 0);
    if (lane->threads != NULL)
        TRY(start_threads(lane, thread_count));
    *out_lane = TAKE(lane);
    return OK;
}

enum err lane_new_pool(struct io *io, const char *name, unsigned small_host_threads,
                       struct lane **out_lane)
{
    unsigned count = io_reactor_count(io) * 3 / 2;
    count = count > small_host_threads ? count : small_host_threads;
    AUTO(lane) lane = lane_alloc(io, name, count < LANE_THREADS_MAX ? count : LANE_THREADS_MAX, 0);
    if (lane->threads != NULL)
        TRY(start_threads(lane, 1));
    *out_lane = TAKE(lane);
    return OK;
}

struct lane *lane_new_on_demand(struct io *io, const char *name, uint32_t idle_ms)
{
    assert(idle_ms > 0);
    return lane_alloc(io, name, 1, idle_ms);
}

void lane_free(struct lane *lane)
{
    if (lane == NULL)
        return;
    if (lane->threads != NULL)
        stop_threads(lane->threads);
    assert(lane_depth(lane) == 0);
    mem_free(lane->name);
    mem_free(lane);
}

static enum err queue_job(struct lane *lane, struct lane_job *job)
{
    struct lane_threads *threads = lane->threads;
    pthread_mutex_lock(&threads->mutex);
    assert(!threads->stop);
    unsigned depth = lane_depth(lane);
    enum err err = start_threads(lane, depth < lane->thread_count ? depth : lane->thread_count);
    if (threads->started_count > 0) /* a pool that cannot grow goes on with those that it has */
        err = OK;
    if (err == OK)
        list_push_back(&threads->jobs, &job->node);
    else
        atomic_fetch_sub_explicit(&lane->depth, 1, memory_order_relaxed);
    pthread_mutex_unlock(&threads->mutex);
    /* Afterwards, or the thread wakes only to wait for the mutex. */
    pthread_cond_signal(&threads->job_or_stop);
    return err;
}

enum err lane_run(struct io *io, struct lane *lane, lane_fn *fn, void *argument)
{
    assert(fn != NULL);
    assert(lane->backend == io->backend);
    if (io_canceled(io))
        return ERR_CANCELED;
    unsigned depth = atomic_fetch_add_explicit(&lane->depth, 1, memory_order_relaxed);
    if (depth >= LANE_QUEUE_MAX) {
        atomic_fetch_sub_explicit(&lane->depth, 1, memory_order_relaxed);
        return FAIL(ERR_BUSY, "lane %s: queue is full depth=%u", lane->name, depth);
    }
    struct lane_job job = {.lane = lane,
                           .fn = fn,
                           .argument = argument,
                           .io = io,
                           .waiter = io_self(io),
                           .request_id = log_request(),
                           .message = {.arrive = lane_job_arrive}};
    if (lane->threads == NULL)
        io->backend->lane_submit(io, &job);
    else
        TRY(queue_job(lane, &job));
    while (!job.done)
        (void)scheduler_park(io, IO_NEVER, false); /* only a wake ends it */
    return OK;
}

bool lane_is_current(const struct lane *lane)
{
    const struct lane_threads *threads = lane->threads;
    if (threads == NULL)
        return lane->running;
    pthread_t self = pthread_self();
    for (unsigned i = 0; i < threads->started_count; i++) {
        if (pthread_equal(threads->threads[i], self))
            return true;
    }
    return false;
}

unsigned lane_depth(const struct lane *lane)
{
    return atomic_load_explicit(&lane->depth, memory_order_relaxed);
}
