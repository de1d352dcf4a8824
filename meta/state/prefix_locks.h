/* The rows of TABLE_PREFIX_LOCK in memory, so that a request need not read them.
 *
 * They are reloaded after each entry that changes one. The thread that applies entries reads them
 * directly, and other threads use the functions for readers. The entry that commits or prepares a
 * lock moves no key, so the lock is here before the store has any part of its rename (I204). */
#pragma once
#include "kv/kv.h"
#include "meta/key_range.h"
#include "rename_rows.h"

#include <pthread.h>

struct prefix_lock {
    struct prefix_lock_row row; /* id 0: the slot is free */
    struct bytes value;         /* the row borrows from it */
};

struct prefix_locks {
    pthread_mutex_t mutex;
    _Atomic uint32_t count;
    _Atomic uint64_t completed; /* locks that have stopped reads and ended since the opening */
    struct prefix_lock of[PREFIX_LOCKS_MAX];
};

enum err prefix_locks_load(struct lane *lane, struct kv *kv, struct prefix_locks *locks);
void prefix_locks_deinit(struct prefix_locks *locks);

bool prefix_lock_stops_reads(const struct prefix_lock_row *lock);

enum prefix_match { MATCH_KEY, MATCH_PREFIX };
/* Whether the lock covers this key, or any key that starts with this prefix. */
bool prefix_lock_covers(const struct prefix_lock_row *lock, struct key_position position,
                        enum prefix_match match);
/* The former with MATCH_PREFIX, except that the bucket 0 means every lock. */
bool prefix_lock_is_meant(const struct prefix_lock_row *lock, struct key_position locked);
/* Whether any lock covers it. */
bool prefix_locks_cover(const struct prefix_locks *locks, struct key_position position,
                        enum prefix_match match);

/* --- for readers --- */

struct state;
/* Those of a replica (state.c). */
struct prefix_locks *state_prefix_locks(struct state *state);

/* Call this before a read of versions, and pass the result to the next function after it. */
static inline uint64_t prefix_locks_begin_read(struct prefix_locks *locks)
{
    return atomic_load(&locks->completed);
}
/* ERR_LOCKED: the read may have seen a part of a rename. */
enum err prefix_locks_end_read(struct prefix_locks *locks, uint64_t begun,
                               struct key_position position, enum prefix_match match);
