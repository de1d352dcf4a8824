/* See storaged/removal.h. */
#include "storaged/removal.h"

#include "base/log.h"
#include "base/mem.h"
#include "placement.h"
#include "storaged/drive_records.h"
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

enum err storage_host_has_records(struct io *io, struct storage *storage, uint64_t host,
                                  bool *out_has)
{
    AUTO_FREE struct record_page *page = mem_new(struct record_page);
    enum err err = OK;
    *out_has = storage_host_has_offline_drive(storage, host);
    for (uint32_t i = 0; i < atomic_load(&storage->target_count) && err == OK && !*out_has; i++) {
        const struct target *target = storage->targets[i];
        if (target->host != host || !target_is_ok(target))
            continue;
        err = storage_list_records(io, storage, &target->id, (struct block_id){0}, RECORD_PAGE_MAX,
                                   page);
        *out_has = err == OK && (page->count > 0 || page->next.volume != 0);
    }
    return err;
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
