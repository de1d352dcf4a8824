/* See throttle.h. */
#include "throttle.h"

#include "base/compare.h"
#include "jobs.h"
#include "repair.h"
#include "storaged/drive_records.h"
#include <assert.h>

#define POLL_NS (100 * IO_NS_PER_MS) /* for a stop, or a change of the settings */
static const double PPM = 1e6;

enum {
    BUFFER_BYTES_MAX = 1 << 30,
    COPIES_MAX = 512,               /* blocks at a time, whose calls must fit into one connection */
    COPY_OVERHEAD_BYTES = 64 << 10, /* the stacks of its fibers */
    BATCH_BYTES_MAX = 64 << 20,     /* of blocks; at 4+2, a run takes as long as ten seeks */
    THROTTLED_BATCH_BYTES_MAX = 4 << 20, /* beside clients */
    LIMITED_BATCHES_PER_S = 4,
    BATCHES_MIN = 2, /* one is read while the other is written */
};

void throttle_init(struct throttle *throttle, uint64_t buffer_bytes)
{
    *throttle = (struct throttle){.buffer_bytes = MIN(buffer_bytes, BUFFER_BYTES_MAX), .hosts = 1};
    semaphore_init(&throttle->buffers, throttle->buffer_bytes, UINT32_MAX);
    signal_init(&throttle->batch_ended);
}

/* Batches wait in the page cache, of which they may take twice as much as there are buffers. */
uint32_t throttle_batches_max(const struct storage *storage)
{
    uint64_t count = MIN(BATCHES_MIN + 2 * (uint64_t)storage->options.directory_count,
                         2 * storage->repair->throttle.buffer_bytes / BATCH_BYTES_MAX);
    return count > BATCHES_MIN ? (uint32_t)count : BATCHES_MIN;
}

void throttle_hear(struct storage *storage, const struct job_reply *reply)
{
    struct repair *repair = storage->repair;
    repair->pace.elsewhere = repair->throttle.pace.elsewhere = (double)reply->demand_ppm / PPM;
    repair->throttle.hosts = repair->throttle.pace.sharers = reply->throttled + 1;
}

uint64_t throttle_demand_ppm(struct io *io, struct storage *storage)
{
    pace_look(&storage->repair->pace, &storage->clients, io_now_ns(io));
    return (uint64_t)(storage->repair->pace.demand * PPM);
}

static uint64_t paid_ns(struct repair *repair, uint64_t now_ns)
{
    double rate = (double)repair->settings.limit_bytes_per_s / repair->throttle.hosts;
    return pace_budget_paid_ns(&repair->throttle.budget, now_ns, rate);
}

bool throttle_has_debt(struct io *io, struct storage *storage)
{
    uint64_t now_ns = io_now_ns(io);
    return paid_ns(storage->repair, now_ns) > now_ns;
}

static struct pace *pace_of(struct repair *repair, bool urgent)
{
    return urgent ? &repair->pace : &repair->throttle.pace;
}

/* When the run may begin its next batch. */
static uint64_t opens_ns(const struct job_run *run, uint64_t now_ns)
{
    struct repair *repair = run->storage->repair;
    uint64_t rested_ns = pace_of(repair, run->urgent)->resting_ns;
    if (run->urgent)
        return rested_ns;
    if (repair->settings.paused)
        return UINT64_MAX;
    uint64_t until_ns = paid_ns(repair, now_ns);
    return until_ns > rested_ns ? until_ns : rested_ns;
}

/* With fewer batches in flight, a client's request finds less ahead of it in the drives' queues. */
static uint32_t batches_allowed(const struct job_run *run)
{
    const struct pace *pace = pace_of(run->storage->repair, run->urgent);
    uint32_t count = throttle_batches_max(run->storage);
    if (pace_is_alone(pace))
        return count;
    if (!run->urgent)
        return 1;
    count = (uint32_t)(count * pace_share(pace, run->spare));
    return count > BATCHES_MIN ? count : BATCHES_MIN;
}

static bool has_turn(const struct job_run *run)
{
    const struct throttle *throttle = &run->storage->repair->throttle;
    for (unsigned rank = 0; rank < job_run_rank(run); rank++) {
        if (throttle->waiting[rank] > 0)
            return false;
    }
    return throttle->batches < batches_allowed(run);
}

static enum err await_turn(struct io *io, const struct job_run *run)
{
    struct repair *repair = run->storage->repair;
    while (!job_run_is_stopped(run)) {
        uint64_t now_ns = io_now_ns(io);
        uint64_t until_ns = opens_ns(run, now_ns);
        pace_look(pace_of(repair, run->urgent), &run->storage->clients, now_ns);
        if (until_ns <= now_ns && has_turn(run))
            return OK;
        if (until_ns <= now_ns || until_ns > now_ns + POLL_NS)
            until_ns = now_ns + POLL_NS;
        unsigned rank = job_run_rank(run); /* it can change during the wait */
        repair->throttle.waiting[rank]++;
        enum err err = signal_wait(io, &repair->throttle.batch_ended, until_ns);
        repair->throttle.waiting[rank]--;
        if (err != ERR_TIMEOUT)
            TRY(err);
    }
    return ERR_CANCELED;
}

static uint64_t batch_bytes_max(const struct job_run *run)
{
    const struct repair *repair = run->storage->repair;
    uint64_t bytes = MIN(repair->throttle.buffer_bytes, BATCH_BYTES_MAX);
    uint64_t limit = repair->settings.limit_bytes_per_s;
    if (!run->urgent && !pace_is_alone(&repair->throttle.pace))
        bytes = MIN(bytes, THROTTLED_BATCH_BYTES_MAX);
    if (!run->urgent && limit != 0)
        bytes = MIN(bytes, limit / repair->throttle.hosts / LIMITED_BATCHES_PER_S);
    return bytes;
}

enum err throttle_enter(struct io *io, struct job_run *run, const struct block_ref *blocks,
                        uint32_t count, struct throttle_ticket *out_ticket)
{
    assert(count > 0);
    struct throttle *throttle = &run->storage->repair->throttle;
    TRY(await_turn(io, run));
    uint64_t bytes_max = batch_bytes_max(run);
    uint32_t taken = 1;
    uint32_t bytes = blocks[0].bytes;
    while (taken < MIN(count, PREFETCH_SHARDS_MAX) && bytes + blocks[taken].bytes <= bytes_max)
        bytes += blocks[taken++].bytes;
    /* Charged in advance, or all batches in flight would pass the limit at once. */
    *out_ticket = (struct throttle_ticket){.begun_ns = io_now_ns(io),
                                           .block_count = taken,
                                           .estimate = run->urgent ? 0 : bytes,
                                           .urgent = run->urgent};
    pace_budget_charge(&throttle->budget, out_ticket->estimate);
    throttle->batches++;
    return OK;
}

enum err storage_throttle_copy(struct io *io, struct storage *storage, uint64_t busy_ns)
{
    struct pace *pace = pace_of(storage->repair, false);
    uint64_t now_ns = io_now_ns(io);
    pace_look(pace, &storage->clients, now_ns);
    if (pace->demand + pace->elsewhere <= 1) /* the meter counts the copy's own operation too */
        return OK;
    uint64_t until_ns = pace_rest_until(pace, now_ns, busy_ns, PACE_NOT_URGENT);
    return until_ns <= now_ns || storage_sleep_until(io, storage, until_ns) ? OK : ERR_CANCELED;
}

void throttle_leave(struct io *io, struct job_run *run, const struct throttle_ticket *ticket,
                    uint64_t bytes)
{
    struct repair *repair = run->storage->repair;
    struct pace *pace = pace_of(repair, ticket->urgent);
    uint64_t now_ns = io_now_ns(io);
    if (!ticket->urgent)
        pace_budget_charge(&repair->throttle.budget, (int64_t)bytes - ticket->estimate);
    pace_look(pace, &run->storage->clients, now_ns);
    (void)pace_rest_until(pace, now_ns, now_ns - ticket->begun_ns,
                          ticket->urgent ? run->spare : PACE_NOT_URGENT); /* see opens_ns */
    repair->throttle.batches--;
    signal_wake_all(io, &repair->throttle.batch_ended);
}

/* A copy that exceeds the budget runs alone. */
static uint64_t charge_of(const struct throttle *throttle, uint64_t bytes)
{
    uint64_t least = throttle->buffer_bytes / COPIES_MAX;
    bytes += COPY_OVERHEAD_BYTES;
    return MIN(bytes > least ? bytes : least, throttle->buffer_bytes);
}

enum err throttle_take_buffers(struct io *io, struct storage *storage, uint64_t bytes)
{
    struct throttle *throttle = &storage->repair->throttle;
    enum err err = ERR_TIMEOUT;
    while (err == ERR_TIMEOUT) /* the copies that hold them have timeouts of their own */
        err = semaphore_take(io, &throttle->buffers, charge_of(throttle, bytes), 0);
    return err;
}

void throttle_give_buffers(struct io *io, struct storage *storage, uint64_t bytes)
{
    struct throttle *throttle = &storage->repair->throttle;
    semaphore_give(io, &throttle->buffers, charge_of(throttle, bytes));
}
