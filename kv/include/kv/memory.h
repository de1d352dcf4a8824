/* In-memory stores that survive simulated power cuts. Each path is one store; kv_memory_crash
 * rolls every store of a world back to a random point at or after its last flush (contract K1). */
#pragma once
#include "kv/kv.h"

struct kv_memory_world;

struct kv_memory_world *kv_memory_world_new(void);
void kv_memory_world_free(struct kv_memory_world *world);
DEFINE_AUTO(kv_memory_world, kv_memory_world_free)
/* Its `copy` takes the current state of the store at `from`, or of all stores below it, open or
 * not. The copies are durable at once. */
struct kv_provider *kv_memory_provider(struct kv_memory_world *world);
/* Copy the current state of all stores into an empty world, durably. The two worlds share memory
 * afterwards, so only one thread may use them. */
void kv_memory_world_copy(struct kv_memory_world *from, struct kv_memory_world *to);
/* Every opening, write and flush finds no space, and changes nothing, until this is taken back. */
void kv_memory_set_full(struct kv_memory_world *world, bool full);
/* From now on the stores take space from a disk, which must outlive them. A flush takes room for
 * what it writes; an ideal compaction then leaves only the live rows. What was not flushed is lost
 * when a store is closed. `charge` takes so many bytes, or returns them if negative. */
void kv_memory_set_disk(struct kv_memory_world *world,
                        void (*charge)(void *disk, int64_t bytes, bool is_flush), void *disk);
/* The stores that exist now never shrink again, as if no compaction fitted on the disk. */
void kv_memory_keep_garbage(struct kv_memory_world *world);
/* Return the space of the stores that are closed. Removing a directory does not reach them. */
void kv_memory_release_closed(struct kv_memory_world *world);
/* Deleted keys that iterators of all stores stepped over so far: what reads cost beyond what they
 * show. A store has them until its next flush. */
uint64_t kv_memory_marks_passed(const struct kv_memory_world *world);
/* What all stores of the world have done so far. */
struct kv_memory_totals {
    uint64_t reads;         /* gets, seeks and steps of iterators */
    uint64_t bytes_written; /* keys and values */
    uint64_t flushes;
};
struct kv_memory_totals kv_memory_totals(const struct kv_memory_world *world);
/* All stores of the world must be closed. `draw(context, bound)` gives a uniform number in [0,
 * bound). */
void kv_memory_crash(struct kv_memory_world *world, uint64_t (*draw)(void *context, uint64_t bound),
                     void *context);
