/* See upkeep.h. */
#include "upkeep.h"

#include "base/mem.h"
#include "open_set.h"
#include "storaged/profiles.h"
#include "volume_sizes.h"

enum {
    SWEEP_VOLUMES_MAX = 256,
    SWEEP_COMMANDS_MAX = 32,
    SWEEP_IDLE_TICKS = 5,
    QUIET_TICKS = 10,
    COUNT_BLOCKS_MIN = 64, /* fewer are scanned faster than a command commits */
    RETRY_S_MAX = 300,
    REMOVE_AFTER_S = 90, /* so that every host that is online sees the volume retired */
};

struct measured {
    struct volume_list *list;
    struct volume_size *sizes;
};

static void measured_deinit(struct measured *measured)
{
    volume_list_free(measured->list);
    mem_free(measured->sizes);
}

static enum err measure(struct io *io, struct storage *storage, struct measured *measured)
{
    measured->sizes = mem_alloc_array(measured->list->count + (size_t)1, sizeof *measured->sizes);
    return volume_sizes(io, storage, measured->list, measured->sizes);
}

/* --- open volumes --- */

static uint64_t capacity_of(const struct target *target)
{
    return target != NULL ? atomic_load(&target->health->space->total_bytes) : 0;
}

/* The share of a tier's capacity that shards take. */
static double tier_fill(const struct storage *storage, bool fast)
{
    double capacity = 1;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (!target->lost && !atomic_load(&target->metadata_only) && target->fast == fast)
            capacity += (double)capacity_of(target);
    }
    double fill = (double)storage->sweep.stored_bytes[fast] / capacity;
    return fill < 1 ? fill : 1;
}

static bool is_full(const struct storage *storage, const struct volume_entry *entry,
                    struct volume_size size, double fill)
{
    uint64_t smallest = 0;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        uint64_t capacity = capacity_of(entry->targets[slot]);
        if (capacity > 0 && (smallest == 0 || capacity < smallest))
            smallest = capacity;
    }
    uint64_t bytes_min = storage->options.seal_bytes_min != 0 ? storage->options.seal_bytes_min
                                                              : SEAL_SLOT_BYTES_MIN;
    uint64_t limit = open_set_seal_bytes((uint64_t)(fill * (double)smallest), smallest, bytes_min);
    /* Every volume adds to the idle work, so headers and padding do not count for the minimum. */
    bool has_enough_data = size.bytes >= bytes_min * entry->volume.data_shards;
    return size.blocks >= SEAL_BLOCKS_MAX ||
           (smallest > 0 && has_enough_data && volume_slot_bytes(&entry->volume, size) >= limit);
}

static bool needs_counters(struct volume_size size)
{
    return !size.counted && size.blocks >= COUNT_BLOCKS_MIN;
}

enum err upkeep_measure(struct io *io, struct storage *storage, bool *out_changed)
{
    struct open_measure *last = &storage->open_measure;
    *out_changed = false;
    /* A measurement asks every key range, so it is rare while nothing is written. */
    if (++last->quiet_ticks > QUIET_TICKS && last->quiet_ticks % QUIET_TICKS != 0)
        return OK;
    AUTO_VALUE(measured) open = {.list = volumes_list(storage, VOLUMES_OPEN)};
    TRY(measure(io, storage, &open));
    const double fills[TIER_COUNT] = {tier_fill(storage, false), tier_fill(storage, true)};
    uint64_t open_bytes = 0;
    for (uint32_t i = 0; i < open.list->count; i++) {
        struct volume_entry *entry = open.list->entries[i];
        bool was_full = entry->is_full;
        double fill = fills[storage_class_is_fast(storage, entry->volume.storage_class)];
        entry->is_full = is_full(storage, entry, open.sizes[i], fill);
        entry->has_blocks = open.sizes[i].bytes > 0; /* `blocks` may be a guess */
        *out_changed |= entry->is_full && !was_full;
        open_bytes += open.sizes[i].bytes;
    }
    if (open_bytes != last->bytes)
        last->quiet_ticks = 0;
    last->bytes = open_bytes;
    for (uint32_t i = 0; i < open.list->count; i++) {
        if (needs_counters(open.sizes[i]))
            TRY(meta_volume_count(io, storage->meta, volume_range(&open.list->entries[i]->volume)));
    }
    return OK;
}

/* --- all volumes --- */

/* A refusal costs a log entry, so attempts get rarer with the time since the first. */
static bool is_time_to_try(struct io *io, struct volume_entry *entry, uint64_t delay_s)
{
    uint64_t now_ns = io_now_ns(io);
    if (entry->unused_since_ns == 0) {
        entry->unused_since_ns = now_ns;
        entry->next_try_ns = now_ns + delay_s * IO_NS_PER_S;
    }
    if (now_ns < entry->next_try_ns)
        return false;
    uint64_t pause_ns = (now_ns - entry->unused_since_ns) / 4;
    entry->next_try_ns =
        now_ns + (pause_ns < RETRY_S_MAX * IO_NS_PER_S ? pause_ns : RETRY_S_MAX * IO_NS_PER_S);
    return true;
}

void upkeep_postpone_removal(struct volume_entry *entry)
{
    if (entry->volume.state == VOLUME_RETIRED)
        entry->unused_since_ns = 0;
}

/* The state machine decides whether anything still needs the volume (I51). */
static enum err dispose(struct io *io, struct storage *storage, struct volume_entry *entry,
                        uint32_t *commands)
{
    bool is_retired = entry->volume.state == VOLUME_RETIRED;
    if (!is_time_to_try(io, entry, is_retired ? REMOVE_AFTER_S : 0))
        return OK;
    (*commands)++;
    struct volume volume;
    enum err err = is_retired ? meta_volume_remove(io, storage->meta, entry->volume.id)
                              : meta_volume_retire(io, storage->meta, entry->volume.id, &volume);
    if (err == OK && !is_retired)
        return volumes_take(storage, &volume);
    if (meta_err_passes(err))
        return OK; /* it needs every key range, unlike the rest of the upkeep */
    return err == ERR_NOT_EMPTY || err == ERR_PRECONDITION || err == ERR_NOT_FOUND ? OK : err;
}

static enum err examine(struct io *io, struct storage *storage, struct volume_entry *entry,
                        struct volume_size *size, uint32_t *commands)
{
    enum volume_state state = entry->volume.state;
    if (state == VOLUME_RETIRED || (state == VOLUME_SEALED && size->blocks == 0))
        return dispose(io, storage, entry, commands);
    struct volume_range range = volume_range(&entry->volume);
    for (; needs_counters(*size) && *commands < SWEEP_COMMANDS_MAX; (*commands)++) {
        TRY(meta_volume_count(io, storage->meta, range));
        TRY(meta_volume_sizes(io, storage->meta, &range, 1, size));
    }
    return OK;
}

static void add_to_pass(struct storage *storage, const struct volume_entry *entry,
                        struct volume_size size)
{
    struct volume_sweep *sweep = &storage->sweep;
    bool fast = storage_class_is_fast(storage, entry->volume.storage_class);
    if (entry->volume.state != VOLUME_FILLING)
        sweep->pass_bytes[fast] += volume_slot_bytes(&entry->volume, size) * volume_slots(entry);
    sweep->pass_volumes++;
    sweep->after = entry->volume.id;
}

/* Until the first pass ends, the volumes that were seen stand for all. */
static void update_stored_bytes(struct storage *storage, bool pass_ended)
{
    struct volume_sweep *sweep = &storage->sweep;
    if (pass_ended)
        *sweep = (struct volume_sweep){
            .stored_bytes = {sweep->pass_bytes[false], sweep->pass_bytes[true]},
            .has_passed = true};
    for (unsigned tier = 0; !sweep->has_passed && sweep->pass_volumes > 0 && tier < TIER_COUNT;
         tier++)
        sweep->stored_bytes[tier] =
            sweep->pass_bytes[tier] / sweep->pass_volumes * volumes_count(storage, VOLUMES_ALL);
}

enum err upkeep_sweep(struct io *io, struct storage *storage, uint64_t tick)
{
    struct volume_sweep *sweep = &storage->sweep;
    if (sweep->has_passed && !sweep->is_busy && tick % SWEEP_IDLE_TICKS != 0)
        return OK;
    AUTO_VALUE(measured)
    page = {.list = volumes_page(storage, VOLUMES_ALL, sweep->after, SWEEP_VOLUMES_MAX)};
    TRY(measure(io, storage, &page));
    uint32_t commands = 0;
    uint32_t done = 0;
    for (; done < page.list->count && commands < SWEEP_COMMANDS_MAX; done++) {
        TRY(examine(io, storage, page.list->entries[done], &page.sizes[done], &commands));
        if (needs_counters(page.sizes[done]))
            break; /* the next call continues with it */
        add_to_pass(storage, page.list->entries[done], page.sizes[done]);
    }
    update_stored_bytes(storage, done == page.list->count && done < SWEEP_VOLUMES_MAX);
    sweep->is_busy = commands >= SWEEP_COMMANDS_MAX;
    return OK;
}
