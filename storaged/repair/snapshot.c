/* See snapshot.h. */
#include "snapshot.h"

#include "base/mem.h"
#include "jobs.h"
#include "meta/recovery.h"
#include "open_set.h"
#include "reencode.h"
#include "storaged/locate.h"
#include <assert.h>
#include <stdio.h>

enum { YIELD_VOLUMES = 2048 };

void snapshot_free(struct snapshot *snapshot)
{
    if (snapshot == NULL)
        return;
    drive_page_free(snapshot->records);
    volume_list_free(snapshot->list);
    mem_free(snapshot->volumes);
    mem_free(snapshot->rows);
    mem_free(snapshot->running);
    mem_free(snapshot->job_rows);
    mem_free(snapshot);
}

/* --- drives --- */

uint32_t snapshot_host(const struct snapshot *snapshot, uint64_t node_id)
{
    for (uint32_t host = 1; host <= snapshot->host_count; host++) {
        if (snapshot->hosts[host] == node_id)
            return host;
    }
    return 0;
}

static struct spread_site site_of(struct snapshot *snapshot, uint64_t node_id)
{
    if (snapshot_host(snapshot, node_id) == 0 && snapshot->host_count + 1 < PLAN_SITES_MAX)
        snapshot->hosts[++snapshot->host_count] = node_id;
    struct spread_site site = layout_site(&snapshot->layout, node_id);
    site.host = snapshot_host(snapshot, node_id);
    return site;
}

/* The table slot that holds the id, or the free one where it belongs. Ids are random. */
static uint32_t probe(const struct snapshot *snapshot, const struct drive_id *id)
{
    uint32_t slot = ((uint32_t)id->bytes[0] << 8 | id->bytes[1]) % SNAPSHOT_DRIVE_SLOTS;
    while (snapshot->drive_slots[slot] != 0 &&
           !drive_id_equal(&snapshot->records->drives[snapshot->drive_slots[slot] - 1].id, id))
        slot = (slot + 1) % SNAPSHOT_DRIVE_SLOTS;
    return slot;
}

static uint16_t drive_index(const struct snapshot *snapshot, const struct drive_id *id)
{
    uint16_t found = snapshot->drive_slots[probe(snapshot, id)];
    return found != 0 ? found - 1 : (uint16_t)snapshot->records->count;
}

static uint64_t room_of(const struct target *target)
{
    bool takes_shards = target_is_ok(target) && target->registered;
    return takes_shards ? budget_available_bytes(target->health->space, BUDGET_DATA) : 0;
}

static bool may_return(struct io *io, const struct storage *storage,
                       const struct snapshot *snapshot, uint32_t drive)
{
    uint64_t host = snapshot->records->drives[drive].node_id;
    if (snapshot->drives[drive].standing != DRIVE_LOST || storage->peers.find == NULL ||
        host == storage->identity.node_id ||
        storage->peers.find(io, storage->peers.context, host) == NULL)
        return false;
    for (uint32_t i = 0; i < snapshot->records->count; i++) {
        if (snapshot->records->drives[i].node_id == host && snapshot->drives[i].online)
            return false;
    }
    return true;
}

/* For the planner, a drive of a host without the storage role is one to be kept empty (I78). */
static enum drive_standing standing_of(const struct snapshot *snapshot,
                                       const struct drive_record *record)
{
    bool stores_shards =
        !drive_is_for_metadata(record) && layout_stores_shards(&snapshot->layout, record->node_id);
    return record->standing == DRIVE_IN_SERVICE && !stores_shards ? DRIVE_DRAINING
                                                                  : record->standing;
}

/* Each host has a list of the first drives of its file systems, so the cost stays nearly linear. */
static void take_file_systems(const struct storage *storage, struct snapshot *snapshot)
{
    struct link {
        uint32_t number;
        uint16_t next; /* index + 1, like `heads` and a drive's file_system; 0: none */
    };
    uint16_t heads[PLAN_SITES_MAX] = {0};
    AUTO_FREE struct link *links = mem_alloc_array(snapshot->records->count + 1, sizeof *links);
    for (uint32_t i = 0; i < snapshot->records->count; i++) {
        const struct drive_record *record = &snapshot->records->drives[i];
        links[i].number = storage_file_system(storage, &record->id);
        snapshot->drives[i].may_share = links[i].number == 0 && !snapshot->drives[i].online;
        if (links[i].number == 0)
            continue;
        uint16_t *first = &heads[snapshot->drives[i].site.host];
        while (*first != 0 && links[*first - 1].number != links[i].number)
            first = &links[*first - 1].next;
        if (*first == 0)
            *first = (uint16_t)(i + 1);
        snapshot->drives[i].file_system = *first;
    }
}

static void take_drives(struct io *io, const struct storage *storage, struct snapshot *snapshot)
{
    uint32_t count = snapshot->records->count;
    for (uint32_t i = 0; i < count; i++) {
        const struct drive_record *record = &snapshot->records->drives[i];
        const struct target *target = targets_find(storage, &record->id);
        /* A file system can be resized while the server runs. */
        uint64_t total = target != NULL ? atomic_load(&target->health->space->total_bytes) : 0;
        if (target != NULL)
            (void)snprintf(snapshot->names[i], PLAN_NAME_BYTES, "%s%s%s", /* may be cut off */
                           target->name, target->drive == NULL ? " " : "",
                           target->drive == NULL ? target->directory : "");
        snapshot->drives[i] = (struct plan_drive){
            .site = site_of(snapshot, record->node_id),
            .standing = standing_of(snapshot, record),
            .fast = record->fast,
            .online = target_is_ok(target),
            .is_saturated = target != NULL && (atomic_load(&target->penalty) > 0 ||
                                               atomic_load(&target->writes_slowly)),
            .capacity_bytes = total > 0 ? total : record->capacity_bytes,
            .room_bytes = room_of(target),
            .name = target != NULL ? snapshot->names[i] : NULL};
        snapshot->drive_slots[probe(snapshot, &record->id)] = (uint16_t)(i + 1);
    }
    for (uint32_t i = 0; i < count; i++)
        snapshot->drives[i].may_return = may_return(io, storage, snapshot, i);
    snapshot->drives[count] = (struct plan_drive){.standing = DRIVE_LOST};
    snapshot->cluster.drives = snapshot->drives;
    snapshot->cluster.drive_count = count + 1;
}

/* --- volumes and jobs --- */

uint32_t snapshot_find(const struct snapshot *snapshot, uint64_t volume)
{
    uint32_t low = 0;
    uint32_t high = snapshot->cluster.volume_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (snapshot->volumes[middle].id < volume)
            low = middle + 1;
        else
            high = middle;
    }
    return low < snapshot->cluster.volume_count && snapshot->volumes[low].id == volume ? low
                                                                                       : UINT32_MAX;
}

/* Where the row's blocks are; if `after_job`, where they will be. */
static struct plan_placement placement_of(const struct snapshot *snapshot, const struct volume *row,
                                          bool after_job)
{
    struct plan_placement placement = {.profile = {row->data_shards, row->parity_shards}};
    uint32_t written = after_job ? job_slots(row) : 0;
    for (unsigned slot = 0; slot < plan_width(placement.profile); slot++)
        placement.drives[slot] = drive_index(
            snapshot, (written >> slot & 1) != 0 ? job_destination(row, slot) : &row->slots[slot]);
    return placement;
}

static void take_volume(struct snapshot *snapshot, const struct volume *row,
                        struct volume_size size)
{
    struct volume_range range = volume_range(row);
    uint32_t index = snapshot->cluster.volume_count++;
    snapshot->cluster.lacks_range |= size.partial;
    snapshot->saved_bytes += size.padded_saved_bytes;
    snapshot->rows[index] = row;
    snapshot->volumes[index] = (struct plan_volume){.id = row->id,
                                                    .bytes = size.bytes,
                                                    .blocks = size.blocks,
                                                    .padded_bytes = size.padded_bytes,
                                                    .placement = placement_of(snapshot, row, false),
                                                    .storage_class = row->storage_class,
                                                    .cannot_reencode = range.from == range.to};
}

/* UINT32_MAX: the job has ended since the list was made. */
static uint32_t find_source(struct io *io, struct storage *storage, const struct snapshot *snapshot,
                            const struct volume *filling)
{
    AUTO(volume_entry) source = NULL;
    if (reencode_find_source(io, storage, filling, &source) != OK)
        return UINT32_MAX;
    return snapshot_find(snapshot, source->volume.id);
}

static void take_job(struct io *io, struct storage *storage, struct snapshot *snapshot,
                     const struct volume *row, struct volume_size size)
{
    bool fills = row->state == VOLUME_FILLING;
    uint32_t source =
        fills ? find_source(io, storage, snapshot, row) : snapshot_find(snapshot, row->id);
    if (source == UINT32_MAX) {
        snapshot->is_outdated = true;
        return;
    }
    uint32_t index = snapshot->cluster.running_count++;
    snapshot->job_rows[index] = row;
    snapshot->running[index] = (struct plan_job){.action = fills ? PLAN_REENCODE : PLAN_MOVE,
                                                 .volume = source,
                                                 .placement = placement_of(snapshot, row, true),
                                                 .slots = job_slots(row),
                                                 .bytes = size.bytes};
}

static enum err take_volumes(struct io *io, struct storage *storage, struct size_cache *sizes,
                             struct snapshot *snapshot)
{
    const struct volume_list *list = snapshot->list = volumes_list(storage, VOLUMES_ALL);
    TRY(size_cache_update(io, storage, sizes, list));
    snapshot->cluster.volumes = snapshot->volumes =
        mem_alloc_array(list->count + 1, sizeof *snapshot->volumes);
    snapshot->rows = mem_alloc_array(list->count + 1, sizeof(const struct volume *));
    uint32_t jobs = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct volume *row = &list->entries[i]->volume;
        jobs += job_id(row) != 0;
        if (row->state != VOLUME_FILLING && row->state != VOLUME_RETIRED)
            take_volume(snapshot, row, sizes->sizes[i].size);
        if ((i + 1) % YIELD_VOLUMES == 0)
            TRY(io_yield(io));
    }
    snapshot->cluster.running = snapshot->running =
        mem_alloc_array(jobs + 1, sizeof *snapshot->running);
    snapshot->job_rows = mem_alloc_array(jobs + 1, sizeof(const struct volume *));
    for (uint32_t i = 0; jobs > 0 && i < list->count; i++) {
        if (job_id(&list->entries[i]->volume) != 0)
            take_job(io, storage, snapshot, &list->entries[i]->volume, sizes->sizes[i].size);
    }
    return OK;
}

static enum err find_hold(struct io *io, struct storage *storage, bool *out_is_held)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, storage->meta, &recovery));
    *out_is_held = recovery.holds;
    return OK;
}

enum err snapshot_take(struct io *io, struct storage *storage, struct drive_page *records,
                       struct size_cache *sizes, struct snapshot **out_snapshot)
{
    assert(io == storage->home);
    AUTO(snapshot) snapshot = mem_new(struct snapshot);
    snapshot->records = records;
    if (records->count >= PLAN_DRIVES_MAX)
        return FAIL(ERR_LIMIT, "cannot plan for %u drives: the limit is %d", records->count,
                    PLAN_DRIVES_MAX - 1);
    if (storage->peers.find != NULL && storage->topology->layout.host_count == 0)
        return FAIL(ERR_BUSY, "the layout of the cluster is not loaded yet");
    snapshot->cluster.slot_bytes_min =
        storage->options.seal_bytes_min > 0 ? storage->options.seal_bytes_min : SEAL_SLOT_BYTES_MIN;
    TRY(find_hold(io, storage, &snapshot->cluster.is_held));
    snapshot->layout = storage->topology->layout;
    if (storage->peers.find == NULL) {
        snapshot->layout.hosts[0] = (struct layout_host){.id = storage->identity.node_id};
        snapshot->layout.host_count = 1;
        snapshot->layout.parity_committed = atomic_load(&storage->parity_floor);
    }
    take_drives(io, storage, snapshot);
    take_file_systems(storage, snapshot);
    snapshot_targets(storage, snapshot, &snapshot->layout, snapshot->drives,
                     snapshot->cluster.targets);
    TRY(take_volumes(io, storage, sizes, snapshot));
    *out_snapshot = TAKE(snapshot);
    return OK;
}
