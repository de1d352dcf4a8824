/* See storaged/estimate.h. */
#include "storaged/estimate.h"

#include "base/mem.h"
#include "placement.h"
#include "snapshot.h"
#include <assert.h>
#include <string.h>

/* The cluster of a snapshot after a change. */
struct variant {
    struct plan_cluster cluster;
    struct plan_drive drives[PLAN_DRIVES_MAX];
    struct layout layout;
};

static void remove_host(const struct snapshot *snapshot, uint64_t id, struct variant *variant)
{
    for (uint32_t i = 0; i < variant->layout.host_count; i++)
        variant->layout.hosts[i].leaving |= variant->layout.hosts[i].id == id;
    for (uint32_t i = 0; i < snapshot->records->count; i++) {
        if (snapshot->records->drives[i].node_id == id &&
            variant->drives[i].standing == DRIVE_IN_SERVICE)
            variant->drives[i].standing = DRIVE_DRAINING;
    }
}

static void apply_change(const struct storage *storage, const struct snapshot *snapshot,
                         const struct storage_change *change, struct variant *out)
{
    out->cluster = snapshot->cluster;
    out->cluster.drives = out->drives;
    out->layout = snapshot->layout;
    memcpy(out->drives, snapshot->drives, sizeof out->drives);
    for (uint32_t i = 0; i < change->removed_count; i++)
        remove_host(snapshot, change->removed_hosts[i], out);
    if (change->sets_profile)
        out->layout.profiles[change->storage_class] = change->profile;
    if (change->allows_lower_parity && change->storage_class == STORAGE_CLASS_STANDARD)
        out->layout.parity_committed = 0;
    snapshot_targets(storage, snapshot, &out->layout, out->drives, out->cluster.targets);
}

/* An offline drive does not report its free space. Unless it was given up it is expected back, with
 * as much room as it would have if Shale were its only user. */
static void assume_room(struct snapshot *snapshot)
{
    for (uint32_t i = 0; i < snapshot->cluster.drive_count; i++) {
        if (!snapshot->drives[i].online)
            snapshot->drives[i].room_bytes = snapshot->drives[i].capacity_bytes;
    }
    for (uint32_t i = 0; i < snapshot->cluster.volume_count; i++) {
        const struct plan_placement *placement = &snapshot->volumes[i].placement;
        uint64_t bytes = snapshot->volumes[i].bytes / placement->profile.data_shards;
        for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
            struct plan_drive *drive = &snapshot->drives[placement->drives[slot]];
            if (!drive->online)
                drive->room_bytes -= bytes < drive->room_bytes ? bytes : drive->room_bytes;
        }
    }
}

enum err storage_estimate(struct io *io, struct storage *storage,
                          const struct storage_change *change,
                          struct storage_estimate *out_estimate)
{
    assert(change->removed_count <= META_HOSTS_MAX);
    assert(change->storage_class < STORAGE_CLASS_COUNT);
    TRY(placement_reconcile(io, storage));
    AUTO(drive_page) records = NULL;
    TRY(meta_drive_list(io, storage->meta, &records));
    AUTO_VALUE(size_cache) sizes = {0};
    AUTO(snapshot) snapshot = NULL;
    TRY(snapshot_take(io, storage, TAKE(records), &sizes, &snapshot));
    assume_room(snapshot);
    struct variant *variant = mem_new(struct variant);
    apply_change(storage, snapshot, change, variant);
    plan_estimate(&snapshot->cluster, &variant->cluster, change, out_estimate);
    mem_free(variant);
    return OK;
}
