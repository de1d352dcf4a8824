/* See prefix_locks.h. */
#include "prefix_locks.h"

bool prefix_lock_stops_reads(const struct prefix_lock_row *lock)
{
    return lock->is_committed || lock->phase > PHASE_STAGING;
}

/* Takes the contents of *lock, and leaves the former ones there. */
static void exchange(struct prefix_locks *locks, unsigned slot, struct prefix_lock *lock)
{
    pthread_mutex_lock(&locks->mutex);
    struct prefix_lock former = locks->of[slot];
    if (prefix_lock_stops_reads(&former.row) && former.row.id != lock->row.id)
        locks->completed++; /* before the count falls */
    locks->of[slot] = *lock;
    if (former.row.id == 0 && lock->row.id != 0)
        locks->count++;
    if (former.row.id != 0 && lock->row.id == 0)
        locks->count--;
    pthread_mutex_unlock(&locks->mutex);
    *lock = former;
}

enum err prefix_locks_load(struct lane *lane, struct kv *kv, struct prefix_locks *locks)
{
    for (unsigned slot = 0; slot < PREFIX_LOCKS_MAX; slot++) {
        struct row_key key = row_key_1(TABLE_PREFIX_LOCK, slot);
        struct prefix_lock lock = {.value = {.max = ROW_VALUE_BYTES_MAX}};
        enum err err = kv_get(lane, kv, row_key_slice(&key), &lock.value);
        if (err == OK)
            err = prefix_lock_row_decode(bytes_slice(&lock.value), &lock.row);
        if (err == OK || err == ERR_NOT_FOUND)
            exchange(locks, slot, &lock);
        bytes_deinit(&lock.value);
        if (err != ERR_NOT_FOUND)
            TRY(err);
    }
    return OK;
}

void prefix_locks_deinit(struct prefix_locks *locks)
{
    for (unsigned slot = 0; slot < PREFIX_LOCKS_MAX; slot++)
        bytes_deinit(&locks->of[slot].value);
}

static bool matches(struct slice prefix, struct slice key, enum prefix_match match)
{
    return slice_starts_with(key, prefix) ||
           (match == MATCH_PREFIX && slice_starts_with(prefix, key));
}

bool prefix_lock_covers(const struct prefix_lock_row *lock, struct key_position position,
                        enum prefix_match match)
{
    const struct prefix_rename *request = &lock->request;
    return lock->id != 0 && request->bucket_id == position.bucket_id &&
           (matches(request->source, position.key, match) ||
            (!prefix_is_deleted(request) && matches(request->destination, position.key, match)));
}

bool prefix_lock_is_meant(const struct prefix_lock_row *lock, struct key_position locked)
{
    return locked.bucket_id == 0 ? lock->id != 0 : prefix_lock_covers(lock, locked, MATCH_PREFIX);
}

bool prefix_locks_cover(const struct prefix_locks *locks, struct key_position position,
                        enum prefix_match match)
{
    for (unsigned slot = 0; locks->count > 0 && slot < PREFIX_LOCKS_MAX; slot++) {
        if (prefix_lock_covers(&locks->of[slot].row, position, match))
            return true;
    }
    return false;
}

/* A rename that was moving keys during the read is either still here, or has been counted. */
enum err prefix_locks_end_read(struct prefix_locks *locks, uint64_t begun,
                               struct key_position position, enum prefix_match match)
{
    bool is_moving = false;
    if (locks->count > 0) {
        pthread_mutex_lock(&locks->mutex);
        for (unsigned slot = 0; slot < PREFIX_LOCKS_MAX; slot++) {
            const struct prefix_lock_row *lock = &locks->of[slot].row;
            is_moving |= prefix_lock_stops_reads(lock) && prefix_lock_covers(lock, position, match);
        }
        pthread_mutex_unlock(&locks->mutex);
    }
    if (is_moving || locks->completed != begun)
        return FAIL(ERR_LOCKED, "a prefix is being renamed");
    return OK;
}
