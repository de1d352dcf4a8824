/* See health.h. */
#include "health.h"

#include "jobs.h"
#include "repair.h"

#define FORGET_NS (5 * IO_NS_PER_S)

static uint64_t estimate_seconds(struct io *io, const struct storage *storage, uint64_t degraded)
{
    /* Blocks were degraded long before their rebuild began, and stay so until its job commits. */
    struct storage_backlog backlog;
    if (storage_backlog(storage, &backlog) && backlog.remaining[WORK_REBUILD].volumes > 0) {
        uint64_t rate = backlog.jobs > 0 ? jobs_rate(storage) : 0;
        return rate > 0 ? 1 + backlog.remaining[WORK_REBUILD].bytes / rate : 0;
    }
    const struct repair *repair = storage->repair;
    uint64_t done = repair_blocks_done(repair) - repair->blocks_then;
    if (degraded == 0 || repair->degraded_since_ns == 0 || done == 0)
        return 0;
    double seconds = (double)(io_now_ns(io) - repair->degraded_since_ns) / IO_NS_PER_S;
    return 1 + (uint64_t)(seconds * (double)degraded / (double)done);
}

struct storage_health health_here(struct io *io, const struct storage *storage)
{
    const struct repair *repair = storage->repair;
    struct storage_health health = {
        .degraded_blocks = (uint64_t)gauge_value(repair->degraded_gauge),
        .unreadable_blocks = (uint64_t)gauge_value(repair->unreadable_gauge),
        .repairing_volumes = (uint64_t)gauge_value(repair->volumes_gauge),
    };
    health.seconds_left = estimate_seconds(io, storage, health.degraded_blocks);
    return health;
}

bool storage_health(struct io *io, const struct storage *storage, struct storage_health *out)
{
    if (storage_is_steward(storage)) {
        *out = health_here(io, storage);
        return true;
    }
    *out = storage->told.health;
    return storage->told.host != 0 &&
           storage->told.host == storage->peers.steward(storage->peers.context) &&
           io_now_ns(io) - storage->told.heard_ns < FORGET_NS;
}
