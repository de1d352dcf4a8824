/* See storaged/locate.h. */
#include "storaged/locate.h"

#include "storage.h"
#include <assert.h>
#include <stdio.h>

static enum drive_state state_of(const struct target *target)
{
    if (atomic_load(&target->health->fenced) || atomic_load(&target->health->hangs))
        return DRIVE_STATE_MISSING;
    if (atomic_load(&target->draining) && !atomic_load(&target->metadata_only))
        return DRIVE_STATE_DRAINING;
    return atomic_load(&target->health->full) ? DRIVE_STATE_FULL : DRIVE_STATE_OK;
}

uint32_t storage_other_drives(struct io *io, const struct storage *storage, struct other_drive *out,
                              uint32_t max)
{
    assert(io == storage->home);
    uint32_t count = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count) && count < max; i++) {
        struct target *target = storage->targets[i];
        if (target->host == 0 || target->lost)
            continue;
        target_resolve_name(target); /* its host may never have responded */
        out[count] = (struct other_drive){
            .id = target->id,
            .directory = target->directory,
            .state = state_of(target),
            .slow = atomic_load(&target->slow),
            .metadata_only = atomic_load(&target->metadata_only),
            .saturated = atomic_load(&target->penalty) > 0,
            .total_bytes = atomic_load(&target->health->total_bytes),
            .free_bytes = atomic_load(&target->health->free_bytes),
            .reserve_bytes = atomic_load(&target->health->reserve_bytes),
        };
        (void)snprintf(out[count++].host, STORAGE_HOST_NAME_BYTES, "%s", target->name); /* fits */
    }
    return count;
}

struct shard_place storage_locate(const struct storage *storage, const struct drive_id *drive)
{
    const struct target *target = targets_find(storage, drive);
    if (target == NULL)
        return (struct shard_place){0};
    return target->host == 0
               ? (struct shard_place){.directory = target->name}
               : (struct shard_place){.host = target->name, .directory = target->directory};
}
