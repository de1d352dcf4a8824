/* See storaged/estimate.h. */
#include "storaged/estimate.h"

#include "base/mem.h"
#include "meta/class_names.h"
#include "placement.h"
#include "snapshot.h"
#include "usage.h"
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
    if (change->sets_profile) {
        out->layout.profiles[change->storage_class] = change->profile;
        out->layout.fast[change->storage_class] = change->fast;
    }
    if (change->allows_lower_parity && change->storage_class == STORAGE_CLASS_STANDARD)
        out->layout.parity_committed = 0;
    /* Also without consent, so that the refusal can say how far the tolerance would fall. */
    for (uint8_t id = 0; id < (uint8_t)STORAGE_CLASS_COUNT; id++) {
        if (change->removed_count > 0 || (change->sets_profile && id == change->storage_class))
            policy_renew_promise(&out->layout, id);
    }
    snapshot_targets(storage, snapshot, &out->layout, out->drives, out->cluster.targets);
}

static struct tolerance metadata_tolerance(const struct snapshot *snapshot, struct layout layout)
{
    for (uint32_t i = 0; i < layout.host_count; i++) {
        uint32_t drives[TIER_COUNT] = {0};
        for (uint32_t j = 0; j < snapshot->records->count; j++) {
            const struct drive_record *record = &snapshot->records->drives[j];
            drives[record->fast] +=
                record->node_id == layout.hosts[i].id && record->standing == DRIVE_IN_SERVICE;
        }
        layout.hosts[i].drives = drives[false] > 0 ? drives[false] : drives[true]; /* I651 */
    }
    return policy_metadata_tolerance(&layout);
}

enum err storage_estimate(struct io *io, struct storage *storage,
                          const struct storage_change *change,
                          struct storage_estimate *out_estimate)
{
    assert(change->removed_count <= META_HOSTS_MAX);
    assert(change->storage_class < STORAGE_CLASS_COUNT);
    TRY(placement_reconcile(io, storage));
    AUTO(drive_page) records = NULL;
    if (change->ignores_outage)
        records = expected_drives_list(io, storage);
    else
        TRY(meta_drive_list(io, storage->meta, &records));
    AUTO_VALUE(size_cache) sizes = {0};
    AUTO(snapshot) snapshot = NULL;
    TRY(snapshot_take(io, storage, TAKE(records), &sizes, &snapshot));
    struct class_names names;
    TRY(meta_class_names(io, storage->meta, &names));
    AUTO_FREE struct variant *variant = mem_new(struct variant);
    apply_change(storage, snapshot, change, variant);
    for (unsigned id = 1; id < STORAGE_CLASS_COUNT; id++)
        variant->cluster.targets[id].name = class_name(&names, (uint8_t)id);
    plan_estimate(&snapshot->cluster, &variant->cluster, change, out_estimate);
    out_estimate->before.metadata_tolerates = metadata_tolerance(snapshot, snapshot->layout);
    out_estimate->after.metadata_tolerates = metadata_tolerance(snapshot, variant->layout);
    out_estimate->usage = usage_of(snapshot);
    return OK;
}
