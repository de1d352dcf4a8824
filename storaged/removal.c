/* See storaged/removal.h. */
#include "storaged/removal.h"

#include "base/log.h"
#include "placement.h"
#include <assert.h>

enum err storage_reload_hosts(struct io *io, struct storage *storage, uint32_t hosts_min)
{
    assert(io == storage->home);
    storage->peers.hosts_min = hosts_min;
    return placement_reconcile(io, storage);
}

static bool is_offline_drive_of(const struct target *target, uint64_t host)
{
    return target->host == host && !target->lost && !target_is_ok(target);
}

bool storage_host_has_offline_drive(const struct storage *storage, uint64_t host)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        if (is_offline_drive_of(storage->targets[i], host))
            return true;
    }
    return false;
}

enum err storage_give_up_offline_drives(struct io *io, struct storage *storage, uint64_t host)
{
    assert(io == storage->home);
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (!is_offline_drive_of(target, host))
            continue;
        TRY(meta_drive_set_standing(io, storage->meta, &target->id, DRIVE_LOST));
        log_warn("storage: a leaving host is offline, rebuilding its data elsewhere host=%s",
                 target->name);
    }
    return placement_reconcile(io, storage);
}
