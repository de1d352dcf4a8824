/* See open_set.h. */
#include "open_set.h"

#include "base/encode.h"
#include "base/hash.h"
#include "base/mem.h"
#include "ladder.h"
#include <stdlib.h>

enum { SLOTS_PER_STORED = 50, SLOTS_PER_CAPACITY = 200, JITTER_STEPS = 1024 };
#define SEAL_SLOT_BYTES_MAX (UINT64_C(64) << 30)
/* Among equal drives, moving a slot to a drive with two fewer gains 2, with one fewer 0. */
#define GAIN_MIN 1.5

bool open_set_is_complete(struct open_set set, uint32_t volume_count, struct redundancy profile)
{
    for (uint32_t i = 0; i < set.pool.count; i++) {
        if (set.slots[i] == 0)
            return false;
    }
    return volume_count >= ladder_volumes(set.pool.count, profile);
}

static uint32_t hash_of(uint64_t writer, uint64_t volume, uint64_t round)
{
    uint8_t bytes[3 * sizeof(uint64_t)];
    store_u64(bytes, writer);
    store_u64(bytes + 8, volume);
    store_u64(bytes + 16, round);
    return (uint32_t)hash64_of(slice_of(bytes, sizeof bytes));
}

bool open_set_is_in_share(uint64_t writer, uint64_t volume, uint32_t volume_count, uint64_t now_s)
{
    if (volume_count <= OPEN_SET_SHARE_VOLUMES)
        return true;
    /* Each volume has its own phase, so the share changes one volume at a time. A threshold, unlike
     * a remainder, keeps nearly all of it when the count changes. */
    uint64_t round = 1 + (now_s + hash_of(writer, volume, 0)) / OPEN_SET_ROTATION_S;
    return (uint64_t)hash_of(writer, volume, round) * volume_count >> 32 < OPEN_SET_SHARE_VOLUMES;
}

static double weight_of(const struct spread_drive *drive)
{
    return (double)drive->free_bytes + 1;
}

struct standing {
    double slots_per_byte;
    uint32_t drive;
};

static int compare_standings(const void *left, const void *right)
{
    const struct standing *a = left;
    const struct standing *b = right;
    if (a->slots_per_byte != b->slots_per_byte)
        return a->slots_per_byte < b->slots_per_byte ? -1 : 1;
    return (a->drive > b->drive) - (a->drive < b->drive);
}

bool open_set_draw(struct open_set set, struct spread_rule rule, struct redundancy profile,
                   uint64_t *random, uint32_t out_drives[META_SHARDS_MAX])
{
    uint32_t count = set.pool.count;
    AUTO_FREE struct standing *standings = mem_alloc_array(count + (size_t)1, sizeof *standings);
    AUTO_FREE struct spread_drive *drives = mem_alloc_array(count + (size_t)1, sizeof *drives);
    for (uint32_t i = 0; i < count; i++) {
        /* A random fraction of a slot breaks ties, and rounds shares without bias. */
        double jitter = (double)random_below(random, JITTER_STEPS) / (double)JITTER_STEPS;
        standings[i] =
            (struct standing){(set.slots[i] + jitter) / weight_of(&set.pool.drives[i]), i};
        drives[i] = set.pool.drives[i];
        drives[i].preferred = set.slots[i] == 0;
    }
    qsort(standings, count, sizeof *standings, compare_standings);
    for (uint32_t i = 0; i < count; i++)
        drives[standings[i].drive].order = (uint8_t)(i * SPREAD_ORDER_MAX / count);
    return spread_draw(rule, profile, (struct spread_pool){drives, count}, random, out_drives);
}

static double cost_of_adding(struct open_set set, const uint32_t *drives, uint32_t width)
{
    double cost = 0;
    for (uint32_t i = 0; i < width; i++)
        cost += (2.0 * set.slots[drives[i]] + 1) / weight_of(&set.pool.drives[drives[i]]);
    return cost;
}

bool open_set_improves(struct open_set set, const uint32_t *current, const uint32_t *candidate,
                       uint32_t width)
{
    double mean = 0;
    for (uint32_t i = 0; i < set.pool.count; i++)
        mean += weight_of(&set.pool.drives[i]) / set.pool.count;
    double gain = cost_of_adding(set, current, width) - cost_of_adding(set, candidate, width);
    return gain * mean >= GAIN_MIN;
}

uint64_t open_set_seal_bytes(uint64_t stored_bytes, uint64_t capacity_bytes, uint64_t bytes_min)
{
    uint64_t bytes = stored_bytes / SLOTS_PER_STORED;
    if (bytes > capacity_bytes / SLOTS_PER_CAPACITY)
        bytes = capacity_bytes / SLOTS_PER_CAPACITY;
    if (bytes > SEAL_SLOT_BYTES_MAX)
        bytes = SEAL_SLOT_BYTES_MAX;
    return bytes > bytes_min ? bytes : bytes_min;
}
