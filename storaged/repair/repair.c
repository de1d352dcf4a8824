/* See repair.h. */
#include "repair.h"

#include "base/log.h"
#include "base/mem.h"
#include "coordinator.h"
#include "drives.h"
#include "jobs.h"
#include "runtime/task.h"
#include "worker.h"
#include <inttypes.h>

enum { POOL_MARGIN_BYTES = 48 << 20 }; /* for prefetches and low estimates */

/* --- life --- */

struct repair *repair_new(struct metrics *metrics, uint64_t buffer_bytes)
{
    struct repair *repair = mem_new(struct repair);
    throttle_init(&repair->throttle, buffer_bytes);
    repair->pool = buf_pool_new(repair->throttle.buffer_bytes + POOL_MARGIN_BYTES);
    for (unsigned i = 0; i < STORAGE_DRIVES_LIFE_MAX; i++)
        fiber_mutex_init(&repair->prefetching[i]);
    repair->bytes = metrics_counter(metrics, "shale_repair_bytes_total", NULL,
                                    "Bytes of shards written by repair.");
    repair->blocks = metrics_counter(metrics, "shale_repair_blocks_total", NULL,
                                     "Blocks for which repair wrote shards.");
    repair->scrub_repairs =
        metrics_counter(metrics, "shale_scrub_repairs_total", NULL,
                        "Shards rewritten because the scrub found them damaged.");
    repair->degraded_gauge = metrics_gauge(metrics, "shale_blocks_degraded", NULL,
                                           "Live blocks with missing or damaged shards.");
    repair->unreadable_gauge =
        metrics_gauge(metrics, "shale_blocks_unreadable", NULL,
                      "Live blocks that cannot be read from the online drives.");
    repair->volumes_gauge =
        metrics_gauge(metrics, "shale_volumes_repairing", NULL,
                      "Placement groups waiting to be rebuilt, drained or relocated.");
    repair->queue_gauge =
        metrics_gauge(metrics, "shale_repair_queue", NULL, "Damaged shards queued for repair.");
    repair->coordinator = coordinator_new();
    repair->jobs = jobs_new();
    repair->worker = worker_new();
    job_reporter_init(&repair->reporter);
    progress_gauges_init(&repair->gauges, metrics);
    for (unsigned kind = 0; kind < JOB_KINDS; kind++) {
        AUTO_STRING labels = mem_format("kind=\"%s\"", job_kind_name(kind));
        repair->written[kind] =
            metrics_counter(metrics, "shale_rebalance_written_bytes_total", labels,
                            "Bytes of shards written by the jobs that this host ran.");
    }
    return repair;
}

void repair_free(struct repair *repair)
{
    if (repair == NULL)
        return;
    audit_sample_deinit(&repair->audits.sample);
    worker_free(repair->worker);
    jobs_free(repair->jobs);
    coordinator_free(repair->coordinator);
    buf_pool_free(repair->pool);
    mem_free(repair);
}

/* --- when to work, and how much --- */

struct io *repair_next_reactor(struct storage *storage, enum offload_kind kind)
{
    if (storage->reactor_count == 1)
        return storage->home;
    uint64_t turn = storage->repair->offloads[kind]++;
    return storage->reactors[1 + turn % (storage->reactor_count - 1)].io;
}

bool repair_pause(struct io *io, struct storage *storage, uint64_t busy_ns, int spare)
{
    struct pace *pace = &storage->repair->pace;
    if (atomic_load(&storage->stopping))
        return false;
    uint64_t now_ns = io_now_ns(io);
    pace_look(pace, &storage->clients, now_ns);
    uint64_t until_ns = pace_rest_until(pace, now_ns, busy_ns, spare);
    return until_ns == now_ns || storage_sleep_until(io, storage, until_ns);
}

/* --- what is known --- */

static uint32_t find_unreadable(const struct repair *repair, struct block_id block)
{
    uint32_t at = 0;
    while (at < repair->unreadable_count && !block_id_equal(repair->unreadable[at], block))
        at++;
    return at;
}

bool repair_is_unreadable(const struct repair *repair, struct block_id block)
{
    return find_unreadable(repair, block) < repair->unreadable_count;
}

void repair_note_unreadable(struct storage *storage, struct block_id block, bool unreadable)
{
    struct repair *repair = storage->repair;
    if (!storage_is_steward(storage)) {
        job_reporter_note(&repair->reporter, block, unreadable);
        return;
    }
    uint32_t at = find_unreadable(repair, block);
    bool known = at < repair->unreadable_count;
    if (unreadable && !known && repair->unreadable_count < REPAIR_UNREADABLE_MAX) {
        log_error("repair: unreadable block, too few intact shards volume=%" PRIu64
                  " sequence=%" PRIu64,
                  block.volume, block.sequence);
        repair->unreadable[repair->unreadable_count++] = block;
    } else if (unreadable && !known && repair->overflow_count < REPAIR_UNREADABLE_MAX) {
        repair->overflow[repair->overflow_count++] = block;
    } else if (!unreadable && known) {
        repair->unreadable[at] = repair->unreadable[--repair->unreadable_count];
    }
}

/* Unreadable blocks that are not counted with their volume. */
static uint64_t count_unreadable_singly(const struct repair *repair)
{
    uint64_t count = repair->unreadable_count;
    for (uint32_t i = 0; i < repair->volume_count; i++) {
        const struct repair_volume *volume = &repair->volumes[i];
        uint64_t listed = 0;
        for (uint32_t j = 0; j < repair->unreadable_count; j++)
            listed += repair->unreadable[j].volume == volume->id;
        /* The volume's count may be older than the list. */
        count -= listed < volume->blocks ? listed : volume->blocks;
    }
    return count;
}

uint64_t repair_blocks_done(const struct repair *repair)
{
    return counter_value(repair->blocks) + repair->blocks_elsewhere;
}

void repair_show(struct storage *storage)
{
    struct repair *repair = storage->repair;
    uint64_t recent = counter_value(storage->blocks_degraded) - repair->written_listed;
    uint64_t listed = recent > repair->degraded_listed ? recent : repair->degraded_listed;
    uint64_t degraded =
        listed + storage_bad_count(storage) + repair->mends_reported + repair->degraded_in_volumes;
    uint64_t unreadable = count_unreadable_singly(repair) + repair->unreadable_in_volumes;
    if (degraded == 0) {
        repair->degraded_since_ns = 0;
    } else if (repair->degraded_since_ns == 0) {
        repair->degraded_since_ns = io_now_ns(storage->home);
        repair->blocks_then = repair_blocks_done(repair);
    }
    gauge_set(repair->degraded_gauge, (int64_t)degraded);
    gauge_set(repair->unreadable_gauge, (int64_t)unreadable);
}

bool repair_drive_is_gone(const struct storage *storage, const struct drive_id *drive)
{
    const struct target *target = targets_find(storage, drive);
    if (target != NULL && target->host != 0)
        return false; /* its host alone knows, and tells the metadata */
    for (uint32_t i = 0; i < storage->known_count; i++) {
        if (drive_id_equal(&storage->known[i].entry.id, drive))
            return storage->known[i].state == ROSTER_LOST;
    }
    return true; /* it left the table */
}
