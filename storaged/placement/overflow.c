/* See overflow.h and storaged/tiers.h. */
#include "overflow.h"

#include "base/compare.h"
#include "base/mem.h"
#include "room.h"
#include "storaged/profiles.h"
#include "topology_state.h"
#include "volumes.h"
#include <assert.h>

/* A class that does not fit its drives has no profile, but still has its floor. */
static uint8_t parity_of(struct storage_policy policy)
{
    return (uint8_t)MAX(policy.profile.parity_shards, policy.parity_floor);
}

bool overflow_class_covers(const struct storage *storage, uint8_t a, uint8_t b)
{
    struct storage_policy offered = storage_class_policy(storage, a);
    struct storage_policy promised = storage_class_policy(storage, b);
    return parity_of(offered) >= parity_of(promised) &&
           offered.host_failures >= promised.host_failures && offered.domain >= promised.domain;
}

bool overflow_is_safe(const struct storage *storage, uint8_t storage_class, uint8_t parity_shards)
{
    return parity_shards >= parity_of(storage_class_policy(storage, storage_class)) &&
           overflow_class_covers(storage, STORAGE_CLASS_STANDARD, storage_class);
}

/* Drives refuse large blocks some time before they count as full. */
static bool refuses_blocks(const struct storage *storage, struct redundancy rung)
{
    unsigned accepting = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        accepting +=
            target->fast && target_is_ok(target) && !budget_refuses_data(target->health->space);
    }
    return rung.data_shards == 0 || accepting < (unsigned)rung.data_shards + rung.parity_shards;
}

static void add_class(const struct storage *storage, uint8_t storage_class,
                      struct tier_state *state)
{
    AUTO_FREE struct room *room = mem_new(struct room);
    room_look_class(storage, storage_class, room);
    struct ladder_choice own = room->choice;
    uint64_t bit = UINT64_C(1) << storage_class;
    if (storage_class_policy(storage, storage_class).profile.data_shards == 0)
        state->unprotected_classes |= bit;
    if (room_is_scarce(room))
        state->full_classes |= bit;
    else if (own.rung.data_shards == 0)
        state->unplaceable_classes |= bit;
    else
        return;
    room_look(storage, room);
    struct redundancy standard = room->choice.rung;
    if (standard.data_shards > 0 &&
        overflow_is_safe(storage, storage_class, standard.parity_shards))
        state->overflowing_classes |= bit;
    else if (refuses_blocks(storage, own.rung))
        state->refusing_classes |= bit;
}

struct tier_state storage_tier_state(struct io *io, const struct storage *storage)
{
    assert(io == storage->home);
    static_assert(STORAGE_CLASS_COUNT <= 64);
    const bool *is_fast = storage->topology->layout.fast;
    struct tier_state state = {.unprotected_classes = storage->topology->short_classes,
                               .overflowed_blocks = atomic_load(&storage->overflowed_blocks)};
    bool has_tiers = false;
    for (uint8_t id = 0; id < (uint8_t)STORAGE_CLASS_COUNT; id++) {
        has_tiers |= is_fast[id];
        if (is_fast[id])
            add_class(storage, id, &state);
    }
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++)
        has_tiers |= storage->targets[i]->fast;
    AUTO(volume_list) all = has_tiers ? volumes_list(storage, VOLUMES_ALL) : NULL;
    for (uint32_t i = 0; has_tiers && i < all->count; i++) {
        const struct volume *volume = &all->entries[i]->volume;
        bool fast = is_fast[volume->storage_class];
        state.misplaced_volumes[fast] +=
            volume->state != VOLUME_RETIRED && !volume_is_in_tier(all->entries[i], fast);
    }
    return state;
}
