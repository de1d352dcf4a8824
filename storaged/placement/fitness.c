/* See fitness.h. */
#include "fitness.h"

#include "room.h"
#include "topology_state.h"

/* With storage->mutex held. */
static uint8_t parity_floor_of(const struct storage *storage, const struct volume *volume)
{
    const struct topology *topology = storage->topology;
    if (storage->peers.find != NULL)
        return topology->class_policies[volume->storage_class].parity_floor;
    struct redundancy stored = layout_profile(&topology->layout, volume->storage_class);
    return stored.data_shards > 0 ? stored.parity_shards : atomic_load(&storage->parity_floor);
}

/* Whether a new block can begin on a volume of which `absent` drives are known to be offline. In a
 * cluster the shards that are stored must include the promised parity. With storage->mutex held. */
static bool admits_degraded_block(const struct storage *storage, const struct volume *volume,
                                  unsigned absent)
{
    if (absent >= volume->parity_shards)
        return false;
    if (storage->peers.find == NULL)
        return true;
    return volume->parity_shards - absent >= parity_floor_of(storage, volume);
}

enum fitness fitness_judge(struct storage *storage, const struct volume_entry *entry,
                           uint32_t bytes, uint8_t penalty_max, uint32_t *out_load)
{
    unsigned absent = 0, full = 0, slow = 0, saturated = 0, unsure = 0;
    unsigned slots = volume_slots(entry);
    *out_load = 0;
    if (entry->volume.state != VOLUME_OPEN || atomic_load(&entry->drained) ||
        entry->volume.parity_shards < parity_floor_of(storage, &entry->volume))
        return BROKEN;
    if (entry->misplaced)
        return BROKEN;
    const struct class_placement *placement = &storage->classes[entry->volume.storage_class];
    uint64_t tight_bytes = atomic_load(&placement->tight_bytes);
    for (unsigned slot = 0; slot < slots; slot++) {
        struct target *target = entry->targets[slot];
        if (!target_is_ok(target)) {
            absent++;
            continue;
        }
        full += !target_has_space(target, bytes / entry->volume.data_shards);
        slow += target_is_slow(target);
        saturated +=
            atomic_load(&target->penalty) > penalty_max || atomic_load(&target->writes_slowly);
        unsure += atomic_load(&target->draining) || atomic_load(&target->late) > 0 ||
                  room_is_tight(target, tight_bytes);
        /* Fast drives fill within moments, so the writer itself must notice that they have. */
        unsure +=
            target->fast && room_drive_is_scarce(target) && !atomic_load(&placement->is_scarce);
        *out_load += atomic_load(&target->load);
    }
    if (absent > 0)
        return full == 0 && admits_degraded_block(storage, &entry->volume, absent) ? FITS_DEGRADED
                                                                                   : BROKEN;
    if (full > 0)
        return FULL;
    uint32_t rung = atomic_load(&placement->rung);
    if (storage->peers.find != NULL && entry->volume.parity_shards < (rung & 0xff))
        return FITS_WEAKER;
    if (unsure > 0)
        return FITS_UNSURE;
    struct redundancy profile = {entry->volume.data_shards, entry->volume.parity_shards};
    if (fitness_pack_rung(profile) != rung)
        return FITS_OTHER;
    if (saturated > 0 && atomic_load(&placement->diverts))
        return FITS_SATURATED;
    return slow > 0 ? FITS_SLOW : FITS_BEST;
}
