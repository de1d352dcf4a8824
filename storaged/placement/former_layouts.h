/* Where blocks were stored before the latest changes of the volume map.
 *
 * Moves and re-encodings copy only live blocks. A download of an object that has been deleted
 * therefore finds its blocks only in their former layout, where its pins keep them (I55). The same
 * list tells the collector which records of this host's drives have just become garbage.
 *
 * The list is in memory only. Downloads end with the process, and the search for orphans at the
 * next start finds the garbage. Any reactor may add to it; only the collector removes from it. */
#pragma once
#include "storage.h"

enum { FORMER_LAYOUTS_MAX = 4096 };

struct former_layout {
    struct former_layout *next; /* an older one */
    struct volume_entry *entry; /* referenced: the volume before the change */
    struct volume_range range;  /* the blocks that the change concerns */
    uint64_t guard_epoch;       /* read guards from this epoch on do not need it */
    /* Bit per slot whose drive, or repair target, the collector has yet to take note of: */
    uint32_t slots, repair_slots;
};

/* The map replaces `before` with `after`; either may be NULL. The caller holds storage->mutex. */
void former_layouts_note(struct storage *storage, struct volume_entry *before,
                         struct volume_entry *after);

/* Up to `max` referenced entries that may have stored the block, newest first; returns how many. */
uint32_t former_layouts_find(struct storage *storage, struct block_id logical,
                             struct volume_entry **out_entries, uint32_t max);

/* For the collector: the newest one, or NULL. *out_overflow: a change has been dropped. */
struct former_layout *former_layouts_first(struct storage *storage, bool *out_overflow);
/* Unlink and free one. */
void former_layouts_remove(struct storage *storage, struct former_layout *layout);
/* Free all; nothing else uses the storage any more. */
void former_layouts_deinit(struct storage *storage);
