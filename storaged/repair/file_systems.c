/* Which drives are directories of one file system; see storaged/locate.h. */
#include "storaged/locate.h"

#include "storage.h"

/* What the known drives suggest for an offline one of `host`. A trial keeps all drives of each host
 * on one file system, and its figures should not grow during an outage. */
static uint32_t guess(const struct storage *storage, uint64_t host)
{
    const struct target *firsts[META_HOSTS_MAX]; /* one of each host */
    uint32_t host_count = 0;
    uint32_t number = 1;
    bool is_any_shared = false;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (target->file_system == 0)
            continue;
        number = target->host == host ? target->file_system : number;
        uint32_t at = 0;
        while (at < host_count && firsts[at]->host != target->host)
            at++;
        if (at < host_count && firsts[at]->file_system != target->file_system)
            return 0;
        is_any_shared |= at < host_count;
        if (at == host_count && host_count < META_HOSTS_MAX)
            firsts[host_count++] = target;
    }
    return is_any_shared ? number : 0;
}

uint32_t storage_file_system(const struct storage *storage, const struct drive_id *drive,
                             uint64_t host)
{
    const struct target *target = targets_find(storage, drive);
    if (target != NULL && (target->file_system != 0 || target_is_ok(target)))
        return target->file_system;
    return guess(storage, host == storage->identity.node_id ? 0 : host);
}
