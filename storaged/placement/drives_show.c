/* The state of drives as others see it: words, slowness, gauges. */
#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "drive.h"
#include "drives.h"
#include "error_log.h"
#include "peer.h"
#include "storaged/drive_errors.h"
#include "storaged/write_state.h"
#include "volumes.h"
#include "write_speed.h"
#include <inttypes.h>
#include <stdlib.h>

enum { SLOW_FACTOR = 4, SLOW_TICKS = 60, CONGESTED_TICKS = 60 };
#define SLOW_NS_MIN (20 * IO_NS_PER_MS)
/* A healthy hard disk needs this long for a few seeks, while its peers may answer from caches. */
#define SEEKS_NS_MAX (50 * IO_NS_PER_MS)

/* --- states --- */

enum drive_state drives_state(const struct known_drive *known)
{
    const struct drive *drive = known->drive;
    if (known->state == ROSTER_ROLLED_BACK || (drive != NULL && atomic_load(&drive->rolled_back)))
        return DRIVE_STATE_QUARANTINED;
    if (drive == NULL)
        return DRIVE_STATE_MISSING;
    if (atomic_load(&drive->health.fenced))
        return DRIVE_STATE_FENCED;
    if (atomic_load(&drive->health.hangs))
        return DRIVE_STATE_HANGING;
    if (atomic_load(&drive->health.is_indexing))
        return DRIVE_STATE_INDEXING;
    if (target_is_being_drained(known->target))
        return DRIVE_STATE_DRAINING;
    return budget_refuses_data(drive->health.space) ? DRIVE_STATE_FULL : DRIVE_STATE_OK;
}

/* Of the tier's drives that serve and were read enough. Returns their number. */
static uint32_t sort_p99_ns(const struct storage *storage, bool fast, bool only_remote,
                            uint64_t *out)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        if (target_is_ok(target) && atomic_load(&target->read_latency.known) &&
            target->fast == fast && (!only_remote || target->drive == NULL))
            out[count++] = atomic_load(&target->read_latency.p99_ns);
    }
    qsort(out, count, sizeof *out, compare_u64_at);
    return count;
}

/* UINT64_MAX: `own_ns` is the only value. */
static uint64_t median_without(const uint64_t *sorted, uint32_t count, uint64_t own_ns)
{
    if (count < 2)
        return UINT64_MAX;
    uint32_t middle = (count - 1) / 2;
    return sorted[sorted[middle] < own_ns ? middle : middle + 1];
}

static bool takes_shards(const struct target *target)
{
    return target_is_ok(target) && !atomic_load(&target->draining);
}

static struct write_peers peers_of(const struct storage *storage, const struct target *target)
{
    uint64_t sorted[STORAGE_DRIVES_MAX] = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct target *peer = storage->known[i].target;
        if (peer != target && takes_shards(peer) && peer->fast == target->fast &&
            peer->write_speed != NULL && peer->write_speed->service_ns > 0)
            sorted[count++] = peer->write_speed->service_ns;
    }
    qsort(sorted, count, sizeof *sorted, compare_u64_at);
    return (struct write_peers){sorted[count / 2], atomic_load(&target->penalty) > 0};
}

/* True: the verdict has changed. */
static bool judge_writes(const struct storage *storage, struct target *target)
{
    if (target->write_speed == NULL)
        target->write_speed = mem_new(struct write_speed);
    struct write_speed *speed = target->write_speed;
    struct write_peers peers = peers_of(storage, target);
    struct write_totals totals = {.flush_count = atomic_load(&target->drive->flush_count)};
    totals.bytes = atomic_load(&target->drive->written_bytes);
    totals.busy_ns = atomic_load(&target->drive->busy_ns);
    /* The stalls of the process count as the drive's time, also in a verdict just before. */
    if (storage->is_host_slow)
        *speed = (struct write_speed){.sampled = totals};
    write_speed_update(speed, totals, peers);
    if (atomic_exchange(&target->writes_slowly, speed->is_slow) == speed->is_slow)
        return false;
    log_write(speed->is_slow ? LOG_WARN : LOG_INFO,
              "storage: %s directory=%s flush_ms=%" PRIu64 " peers_ms=%" PRIu64,
              speed->is_slow ? "slow drive, new blocks will avoid it"
                             : "a slow drive has recovered",
              target->name, speed->service_ns / IO_NS_PER_MS, peers.service_ns / IO_NS_PER_MS);
    return true;
}

bool storage_drive_writes_slowly(const struct storage *storage, const struct drive_id *drive)
{
    const struct target *target = targets_find(storage, drive);
    return target != NULL && atomic_load(&target->writes_slowly);
}

bool drives_judge_writes(struct storage *storage)
{
    bool changed = false;
    int64_t slow_writers = 0;
    for (uint32_t i = 0; i < storage->known_count; i++) {
        struct target *target = storage->known[i].target;
        if (!target_is_ok(target))
            continue;
        changed |= judge_writes(storage, target);
        slow_writers += atomic_load(&target->writes_slowly);
    }
    gauge_set(metrics_gauge(storage->metrics, "shale_drives_slow", NULL,
                            "Drives of this host that write much more slowly than the others."),
              slow_writers);
    return changed;
}

/* Reads that queue on a full link say nothing about the drive, and links do not fill evenly. Their
 * samples stay in the percentiles long after the queue has gone. Call this once per tick.
 * Returns whether such samples may remain. */
static bool track_congestion(struct io *io, struct target *target)
{
    /* Looking up the host of every idle drive would make a tick expensive in a large cluster. */
    bool has_slow_samples = atomic_load(&target->read_latency.p99_ns) > SLOW_NS_MIN;
    if (has_slow_samples && peer_is_congested(io, target->storage, target->host))
        target->congested_ticks = CONGESTED_TICKS;
    else if (target->congested_ticks > 0)
        target->congested_ticks--;
    return target->congested_ticks > 0;
}

/* The operator is warned only of a delay that seeks cannot explain. */
static void avoid_reads(struct target *target, uint64_t p99_ns, uint64_t peers_ns)
{
    bool is_new = !atomic_exchange(&target->slow, true);
    bool warns = p99_ns > SEEKS_NS_MAX && !atomic_exchange(&target->reads_slowly, true);
    target->slow_ticks = SLOW_TICKS;
    if (is_new || warns)
        log_write(warns ? LOG_WARN : LOG_INFO,
                  "storage: %s, reads will avoid it directory=%s p99_ms=%" PRIu64
                  " peers_ms=%" PRIu64,
                  warns ? "slow drive" : "a drive responds later than the others", target->name,
                  p99_ns / IO_NS_PER_MS, peers_ns / IO_NS_PER_MS);
}

static void stop_avoiding_reads(struct target *target)
{
    bool stays_slow = atomic_load(&target->writes_slowly);
    atomic_store(&target->reads_slowly, false);
    if (atomic_exchange(&target->slow, stays_slow) && !stays_slow)
        log_info("storage: retrying reads on a slow drive directory=%s", target->name);
}

/* Beside fast drives, every hard disk would be slow. */
static void judge_tier_latency(struct io *io, struct storage *storage, bool fast)
{
    uint32_t ok = 0;
    uint32_t slow = 0;
    uint32_t count = atomic_load(&storage->target_count);
    for (uint32_t i = 0; i < count; i++) {
        const struct target *target = storage->targets[i];
        ok += target->fast == fast && target_is_ok(target);
        slow += target->fast == fast && target_is_ok(target) && atomic_load(&target->slow);
    }
    /* A long link would make any remote drive slow in comparison with the local ones. */
    AUTO_FREE uint64_t *sorted = mem_alloc_array(2 * (size_t)count + 1, sizeof *sorted);
    uint64_t *remote = sorted + count;
    uint32_t sorted_count = sort_p99_ns(storage, fast, false, sorted);
    uint32_t remote_count = sort_p99_ns(storage, fast, true, remote);
    uint32_t slow_max = ok / 10 > 1 ? ok / 10 : 1;
    for (uint32_t i = 0; i < count; i++) {
        struct target *target = storage->targets[i];
        if (target->fast != fast)
            continue;
        uint64_t p99_ns = atomic_load(&target->read_latency.p99_ns);
        uint64_t peers_ns = target->drive == NULL ? median_without(remote, remote_count, p99_ns)
                                                  : median_without(sorted, sorted_count, p99_ns);
        bool is_slow = target_is_ok(target) && atomic_load(&target->read_latency.known) &&
                       p99_ns > SLOW_NS_MIN && peers_ns != UINT64_MAX &&
                       p99_ns > SLOW_FACTOR * peers_ns;
        bool may_become_slow = !track_congestion(io, target) && slow < slow_max;
        if (is_slow && (atomic_load(&target->slow) || may_become_slow)) {
            slow += !atomic_load(&target->slow);
            avoid_reads(target, p99_ns, peers_ns);
        } else if (target->slow_ticks > 0) {
            target->slow_ticks--;
        } else {
            stop_avoiding_reads(target);
        }
    }
}

void drives_judge_latency(struct io *io, struct storage *storage, bool ages)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++)
        latency_update(&storage->targets[i]->read_latency, ages);
    judge_tier_latency(io, storage, false);
    judge_tier_latency(io, storage, true);
}

/* --- gauges --- */

static void make_gauges(struct storage *storage, struct known_drive *known)
{
    char id[2 * sizeof known->entry.id.bytes + 1];
    text_hex(slice_of(known->entry.id.bytes, sizeof known->entry.id.bytes), id);
    /* What a label may not hold as it is. */
    AUTO_STRING path = mem_format("%s", known->entry.path);
    for (char *at = path; *at != '\0'; at++) {
        if (*at == '"' || *at == '\\' || *at == '\n')
            *at = '_';
    }
    AUTO_STRING labels = mem_format("drive=\"%s\",directory=\"%s\"", id, path);
    struct metrics *metrics = storage->metrics;
    known->state_gauge =
        metrics_gauge(metrics, "shale_drive_state", labels,
                      "Drive state: 1 ok, 2 full, 3 fenced, 4 missing, 5 quarantined, 6 draining, "
                      "7 hanging, 8 indexing, 0 removed from this host.");
    known->free_gauge = metrics_gauge(metrics, "shale_drive_free_bytes", labels,
                                      "Free space of the drive's file system in bytes.");
    known->total_gauge = metrics_gauge(metrics, "shale_drive_total_bytes", labels,
                                       "Size of the drive's file system in bytes.");
    known->reserve_gauge =
        metrics_gauge(metrics, "shale_drive_reserve_bytes", labels,
                      "Free space in bytes below which new objects are rejected.");
}

static void show_volumes(struct storage *storage)
{
    for (unsigned data = 1; data <= CODEC_DATA_SHARDS_MAX; data++) {
        for (unsigned parity = 0; parity <= CODEC_PARITY_SHARDS_MAX; parity++) {
            uint32_t count = 0;
            if (!volumes_of_profile(storage, (struct redundancy){(uint8_t)data, (uint8_t)parity},
                                    &count))
                continue;
            AUTO_STRING labels = mem_format("profile=\"%u+%u\"", data, parity);
            gauge_set(metrics_gauge(storage->metrics, "shale_volumes", labels,
                                    "Placement groups by erasure profile."),
                      count);
        }
    }
}

/* A drive that is out of service has a graver problem, and cannot be acknowledged. */
static void show_errors(struct storage *storage)
{
    int64_t with_errors = 0, failing = 0;
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct target *target = storage->known[i].target;
        if (!target_is_ok(target))
            continue;
        uint64_t count = error_counts_unacknowledged(error_log_counts(target->errors));
        with_errors += count > 0 && count < DRIVE_FAILING_ERRORS;
        failing += count >= DRIVE_FAILING_ERRORS;
    }
    gauge_set(metrics_gauge(storage->metrics, "shale_drives_with_errors", NULL,
                            "Drives of this host with 1 to 99 unacknowledged errors."),
              with_errors);
    gauge_set(metrics_gauge(storage->metrics, "shale_drives_failing", NULL,
                            "Drives of this host with 100 or more unacknowledged errors."),
              failing);
}

void drives_show(struct storage *storage)
{
    for (uint32_t i = 0; i < storage->known_count; i++) {
        struct known_drive *known = &storage->known[i];
        if (known->state_gauge == NULL)
            make_gauges(storage, known);
        const struct drive *drive = known->drive;
        gauge_set(known->state_gauge, known->state == ROSTER_LOST ? 0 : (int)drives_state(known));
        gauge_set(known->free_gauge,
                  drive == NULL ? 0 : (int64_t)atomic_load(&drive->health.space->free_bytes));
        gauge_set(known->total_gauge,
                  drive == NULL ? 0 : (int64_t)atomic_load(&drive->health.space->total_bytes));
        gauge_set(known->reserve_gauge,
                  drive == NULL ? 0 : (int64_t)atomic_load(&drive->health.space->reserve_bytes));
    }
    show_errors(storage);
    show_volumes(storage);
}
