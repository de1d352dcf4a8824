/* See lease_closing.h. */
#include "lease_closing.h"

#include "meta/collection.h"
#include "storage.h"

enum { POLL_MS = 2000, PAUSE_MS_PER_ENTRY = 5000, PAUSE_MS_MAX = 600000 };

static enum err step(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    uint32_t entry_count = 0;
    if (!storage_is_steward(storage))
        return task_idle(task);
    enum err err = meta_leases_finish(io, storage->meta, &entry_count);
    uint64_t pause_ms = POLL_MS + (uint64_t)entry_count * PAUSE_MS_PER_ENTRY;
    task->pause_ms = pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX;
    return err;
}

const struct task_type LEASE_CLOSING_TASK =
    TASK("lease-closing", step, POLL_MS, .delay_ms = POLL_MS);
