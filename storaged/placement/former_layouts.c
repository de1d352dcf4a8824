/* See former_layouts.h. */
#include "former_layouts.h"

#include "base/mem.h"
#include "volumes.h"

enum { COMMITTED_EPOCH = 2 }; /* of a re-encoded volume that has not changed since its job */

static uint32_t all_slots(const struct volume_entry *entry)
{
    return (1u << volume_slots(entry)) - 1;
}

/* Slots that have left their drive, and targets of a repair that was cancelled. */
static void find_moved_slots(const struct volume *before, const struct volume *after,
                             struct former_layout *layout)
{
    for (unsigned slot = 0; slot < volume_slots(layout->entry); slot++) {
        if (!drive_id_equal(&before->slots[slot], &after->slots[slot]))
            layout->slots |= 1u << slot;
        if (before->repair.id != after->repair.id && (before->repair.slots >> slot & 1) != 0 &&
            !drive_id_equal(&before->repair.drives[slot], &after->slots[slot]))
            layout->repair_slots |= 1u << slot;
    }
}

/* No slots in the result: the change has left no records behind. */
static struct former_layout describe(struct volume_entry *before, struct volume_entry *after)
{
    struct former_layout layout = {.entry = before != NULL ? before : after};
    const struct volume *volume = &layout.entry->volume;
    struct volume_range range = volume_range(volume);
    /* Stranded blocks lie before the range. */
    layout.range = (struct volume_range){range.origin, 0, range.to};
    if (before == NULL) {
        /* This host has missed changes of a volume that it sees for the first time. */
        if (range.origin != volume->id && volume->epoch >= COMMITTED_EPOCH)
            layout.slots = all_slots(after);
        return layout;
    }
    if (volume->state == VOLUME_RETIRED)
        return layout;
    /* A committed job leaves the blocks that were deleted after it had copied them. */
    if (after == NULL || after->volume.state == VOLUME_RETIRED ||
        (volume->state == VOLUME_FILLING && after->volume.state != VOLUME_FILLING)) {
        layout.slots = all_slots(before);
        layout.repair_slots = volume->repair.slots;
        return layout;
    }
    find_moved_slots(volume, &after->volume, &layout);
    uint64_t from = volume_range(&after->volume).from;
    if (from != range.from) {
        if (layout.slots == 0 && layout.repair_slots == 0)
            layout.range = (struct volume_range){range.origin, range.from, from};
        layout.slots = all_slots(before);
        layout.repair_slots = volume->repair.slots;
    }
    return layout;
}

void former_layouts_note(struct storage *storage, struct volume_entry *before,
                         struct volume_entry *after)
{
    if (before == NULL && !storage->former.collecting)
        return; /* the map is being loaded */
    struct former_layout layout = describe(before, after);
    if (layout.slots == 0 && layout.repair_slots == 0)
        return;
    if (storage->former.count == FORMER_LAYOUTS_MAX) {
        storage->former.overflow = true;
        return;
    }
    layout.entry = volume_ref(layout.entry);
    layout.guard_epoch = atomic_fetch_add(&storage->guard_epoch, 1) + 1;
    layout.next = storage->former.newest;
    storage->former.newest = mem_copy(&layout, sizeof layout);
    storage->former.count++;
}

uint32_t former_layouts_find(struct storage *storage, struct block_id logical,
                             struct volume_entry **out_entries, uint32_t max)
{
    uint32_t count = 0;
    pthread_mutex_lock(storage->mutex);
    for (const struct former_layout *layout = storage->former.newest; layout != NULL && count < max;
         layout = layout->next) {
        if (layout->range.origin == logical.volume && layout->range.from <= logical.sequence &&
            logical.sequence < layout->range.to)
            out_entries[count++] = volume_ref(layout->entry);
    }
    pthread_mutex_unlock(storage->mutex);
    return count;
}

struct former_layout *former_layouts_first(struct storage *storage, bool *out_overflow)
{
    pthread_mutex_lock(storage->mutex);
    struct former_layout *newest = storage->former.newest;
    *out_overflow = storage->former.overflow;
    storage->former.overflow = false;
    storage->former.collecting = true;
    pthread_mutex_unlock(storage->mutex);
    return newest;
}

void former_layouts_remove(struct storage *storage, struct former_layout *layout)
{
    pthread_mutex_lock(storage->mutex);
    struct former_layout **link = &storage->former.newest;
    while (*link != layout)
        link = &(*link)->next;
    *link = layout->next;
    storage->former.count--;
    pthread_mutex_unlock(storage->mutex);
    volume_unref(layout->entry);
    mem_free(layout);
}

void former_layouts_deinit(struct storage *storage)
{
    while (storage->former.newest != NULL) {
        struct former_layout *layout = storage->former.newest;
        storage->former.newest = layout->next;
        volume_unref(layout->entry);
        mem_free(layout);
    }
}
