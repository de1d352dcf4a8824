/* Buckets that keep versions: those that were replaced, delete markers, and the "null" version.
 *
 * The current row of a key is its latest version, unless that is a delete marker: markers are in
 * the history only. So what lists or reads current objects never meets old ones. The "null" version
 * is the one written while the bucket did not give ids; when it is in the history, the null row of
 * the key has its stamp. */
#include "apply.h"
#include "state_events.h"
#include "state_pack.h"
#include "state_replication.h"
#include "state_snapshot.h"
#include "state_split.h"
#include "state_usage.h"

#include <assert.h>

void version_number(struct change *change, struct version_row *row)
{
    bool has_clock = change->applied.clock_stamp != 0;
    uint64_t serial = change_stamp(change);
    row->stamp = has_clock ? clock_stamp_next(change) : serial;
    row->serial = has_clock ? serial : 0;
    row->first_stamp = 0;
    row->replication = (struct version_replication){.status = REPLICATION_NONE};
}

void version_store(struct change *change, uint64_t bucket_id, struct slice key,
                   const struct row_key *at, const struct version_row *before,
                   struct version_row *after)
{
    assert(change_owns(change, bucket_id, key)); /* I90 */
    if (at->data[0] == TABLE_CURRENT)
        snapshots_note_write(change, bucket_id, key, before, after);
    if (after != NULL)
        CHANGE_WRITE(change, at, version_row, after);
    else
        change_delete(change, at);
    if (before != NULL && after != NULL && before->stamp == after->stamp) {
        assert(before->bytes == after->bytes); /* I37 */
        return;
    }
    if (before != NULL)
        usage_note_version(change, bucket_id, at, USAGE_REMOVE, before);
    if (after != NULL)
        usage_note_version(change, bucket_id, at, USAGE_ADD, after);
}

enum err version_amend(struct change *change, uint64_t bucket_id, struct slice key,
                       const struct row_key *at, const struct version_row *before,
                       struct version_row *after)
{
    TRY(replication_note_change(change, bucket_id, key, before, after));
    version_store(change, bucket_id, key, at, before, after);
    return OK;
}

/* --- the history --- */

static void keep(struct change *change, uint64_t bucket_id, struct slice key,
                 const struct version_row *row)
{
    struct row_key at = row_key_history(bucket_id, key, row->stamp);
    struct version_row kept = *row;
    kept.generation = 0;
    version_store(change, bucket_id, key, &at, NULL, &kept);
    if (row->has_id)
        return;
    struct row_key null_key = row_key_null(bucket_id, key);
    CHANGE_WRITE(change, &null_key, number_row, row->stamp);
}

static void forget(struct change *change, uint64_t bucket_id, struct slice key,
                   const struct version_row *row)
{
    struct row_key at = row_key_history(bucket_id, key, row->stamp);
    version_store(change, bucket_id, key, &at, row, NULL);
    if (row->has_id)
        return;
    struct row_key null_key = row_key_null(bucket_id, key);
    change_delete(change, &null_key);
}

/* Stamp of the "null" version in the history; 0: none is there. */
static enum err null_stamp(struct change *change, uint64_t bucket_id, struct slice key,
                           uint64_t *out_stamp)
{
    struct row_key null_key = row_key_null(bucket_id, key);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    *out_stamp = 0;
    enum err err = CHANGE_READ(change, &null_key, number_row, &value, out_stamp);
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err read_at(struct change *change, const struct row_key *at,
                        struct version *out_version)
{
    *out_version = (struct version){.value = {.max = ROW_VALUE_BYTES_MAX}};
    enum err err = CHANGE_READ(change, at, version_row, &out_version->value, &out_version->row);
    out_version->exists = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err kept_read(struct change *change, uint64_t bucket_id, struct slice key,
                          uint64_t stamp, struct version *out_version)
{
    struct row_key at = row_key_history(bucket_id, key, stamp);
    *out_version = (struct version){.exists = false};
    return stamp == 0 ? OK : read_at(change, &at, out_version);
}

/* --- which one --- */

enum err version_find(struct change *change, uint64_t bucket_id, struct slice key,
                      const struct version_ref *ref, struct version *out_version,
                      struct row_key *out_key)
{
    if (ref->choice == VERSION_PRESERVED) {
        *out_key = row_key_preserved(bucket_id, key, ref->stamp);
        return read_at(change, out_key, out_version);
    }
    *out_key = row_key_current(bucket_id, key);
    TRY(version_read(change, bucket_id, key, out_version));
    bool is_meant = out_version->exists && version_row_is_meant(&out_version->row, ref);
    if (is_meant || ref->choice <= VERSION_LATEST)
        return OK;
    version_deinit(out_version);
    uint64_t stamp = ref->stamp;
    *out_version = (struct version){.exists = false};
    if (ref->choice == VERSION_NULL)
        TRY(null_stamp(change, bucket_id, key, &stamp));
    *out_key = row_key_history(bucket_id, key, stamp);
    return kept_read(change, bucket_id, key, stamp, out_version);
}

enum err version_find_object(struct change *change, uint64_t bucket_id, struct slice key,
                             const struct version_ref *ref, struct version *out_version,
                             struct row_key *out_key)
{
    TRY(version_find(change, bucket_id, key, ref, out_version, out_key));
    return out_version->exists && !out_version->row.is_marker
               ? OK
               : FAIL(ERR_NOT_FOUND, "no such version, or a delete marker");
}

/* --- a new latest version --- */

static enum err drop_kept_null(struct change *change, uint64_t bucket_id, struct slice key)
{
    uint64_t stamp = 0;
    AUTO_VALUE(version) kept = {.exists = false};
    TRY(null_stamp(change, bucket_id, key, &stamp));
    TRY(kept_read(change, bucket_id, key, stamp, &kept));
    if (!kept.exists)
        return OK;
    retain_removed(change, bucket_id, key, &kept.row, false);
    forget(change, bucket_id, key, &kept.row);
    return version_release(change, bucket_id, key, &kept.row);
}

enum err version_make_way(struct change *change, uint64_t bucket_id, struct slice key,
                          const struct version *old, enum bucket_versioning versioning)
{
    bool replaces = versioning != VERSIONING_ENABLED && old->exists && !old->row.has_id;
    if (versioning == VERSIONING_SUSPENDED && !replaces)
        TRY(drop_kept_null(change, bucket_id, key));
    if (replaces)
        return version_release(change, bucket_id, key, &old->row);
    if (old->exists)
        keep(change, bucket_id, key, &old->row);
    return OK;
}

enum err version_mark_deleted(struct change *change, uint64_t bucket_id, struct slice key,
                              enum bucket_versioning versioning, uint64_t modified_ms,
                              struct slice attributes, struct version_deleted *out_deleted)
{
    assert(versioning != VERSIONING_NEVER); /* I19 */
    struct version_row marker = {
        .modified_ms = modified_ms,
        .attributes = attributes,
        .has_id = versioning == VERSIONING_ENABLED,
        .is_marker = true,
        .layout = LAYOUT_INLINE,
        .origin_session = change->session,
        .origin_sequence = change->sequence,
    };
    version_number(change, &marker);
    TRY(replication_note_new(change, bucket_id, key, &marker));
    keep(change, bucket_id, key, &marker);
    event_note(change, EVENT_REMOVED_MARKER, bucket_id, key, &marker);
    out_deleted->is_marker = true;
    out_deleted->has_id = marker.has_id;
    out_deleted->stamp = marker.stamp;
    return OK;
}

/* --- a version of any age --- */

enum err version_insert(struct change *change, uint64_t bucket_id, struct slice key,
                        struct version_row *row)
{
    struct row_key at = row_key_current(bucket_id, key);
    enum bucket_versioning versioning = VERSIONING_NEVER;
    AUTO_VALUE(version) current = {.exists = false};
    AUTO_VALUE(version) marker = {.exists = false};
    TRY(bucket_versioning(change, bucket_id, &versioning));
    TRY(version_read(change, bucket_id, key, &current));
    if (!current.exists && versioning != VERSIONING_NEVER)
        TRY(version_read_newest_kept(change, bucket_id, key, &marker));
    bool is_latest = row->stamp > (current.exists ? current.row.stamp : marker.row.stamp);
    if (is_latest && (current.exists || !row->is_marker))
        version_store(change, bucket_id, key, &at, current.exists ? &current.row : NULL,
                      row->is_marker ? NULL : row);
    if (is_latest && current.exists)
        keep(change, bucket_id, key, &current.row);
    if (!is_latest || row->is_marker)
        keep(change, bucket_id, key, row);
    return pack_enqueue_inline(change, bucket_id, key, row);
}

/* --- locks --- */

/* By the clock of the leader that proposed the entry, the same on every replica. */
static bool retains(const struct change *change, const struct object_lock *lock)
{
    return lock->mode != LOCK_NONE && lock->until_ms > change->wall_ms;
}

static bool is_locked(const struct change *change, const struct object_lock *lock, bool bypass)
{
    return lock->hold || (retains(change, lock) && !(lock->mode == LOCK_GOVERNANCE && bypass));
}

/* ERR_LOCKED: what holds may only get longer. */
static enum err change_retention(const struct change *change, const struct command_lock *command,
                                 struct object_lock *lock)
{
    bool weaker = command->lock.mode != lock->mode || command->lock.until_ms < lock->until_ms;
    bool may = lock->mode == LOCK_GOVERNANCE && command->bypass;
    if (retains(change, lock) && weaker && !may)
        return FAIL(ERR_LOCKED, "retention cannot be weakened");
    lock->mode = command->lock.mode;
    lock->until_ms = command->lock.mode == LOCK_NONE ? 0 : command->lock.until_ms;
    return OK;
}

static enum err apply_version_lock(struct change *change, const struct command_lock *command)
{
    struct row_key config = row_key_bucket_config(command->bucket_id, BUCKET_CONFIG_OBJECT_LOCK);
    AUTO_VALUE(version) version = {.exists = false};
    struct row_key key;
    TRY(bucket_check_open(change, command->bucket_id));
    enum err err = change_has(change, &config);
    if (err != OK)
        return err == ERR_NOT_FOUND ? FAIL(ERR_INVALID, "bucket has no object lock") : err;
    TRY(version_find_object(change, command->bucket_id, command->key, &command->ref, &version,
                            &key));
    struct version_row row = version.row;
    if (command->sets_hold)
        row.lock.hold = command->lock.hold;
    else
        TRY(change_retention(change, command, &row.lock));
    if (!command->sets_hold)
        event_note(change, EVENT_RETENTION_PUT, command->bucket_id, command->key, &row);
    return version_amend(change, command->bucket_id, command->key, &key, &version.row, &row);
}

enum err version_lock_new(struct change *change, uint64_t bucket_id, struct slice key,
                          uint64_t stamp, const struct object_lock *lock)
{
    struct command_lock command = {
        .bucket_id = bucket_id,
        .key = key,
        .ref = {.choice = VERSION_STAMPED, .stamp = stamp},
        .lock = *lock,
        .sets_hold = true,
        .bypass = true,
    };
    if (lock->hold)
        TRY(apply_version_lock(change, &command));
    if (lock->mode == LOCK_NONE)
        return OK;
    command.sets_hold = false;
    enum err err = apply_version_lock(change, &command);
    return err == ERR_LOCKED ? OK : err; /* by a default that is stricter */
}

/* --- one less --- */

/* There is no current version: the newest of the history becomes it, unless that is a marker. */
static enum err promote(struct change *change, uint64_t bucket_id, struct slice key)
{
    AUTO_VALUE(version) newest = {.exists = false};
    TRY(version_read_newest_kept(change, bucket_id, key, &newest));
    if (!newest.exists || newest.row.is_marker)
        return OK;
    struct row_key current = row_key_current(bucket_id, key);
    TRY(replication_note_promotion(change, bucket_id, key, &newest.row));
    version_store(change, bucket_id, key, &current, NULL, &newest.row);
    forget(change, bucket_id, key, &newest.row);
    return pack_enqueue_inline(change, bucket_id, key, &newest.row); /* see build_step */
}

enum err version_remove(struct change *change, uint64_t bucket_id, struct slice key,
                        const struct row_key *at, const struct version_row *row)
{
    struct row_key current = row_key_current(bucket_id, key);
    bool was_current = slice_equal(row_key_slice(at), row_key_slice(&current));
    retain_removed(change, bucket_id, key, row, was_current);
    if (was_current)
        version_store(change, bucket_id, key, at, row, NULL);
    else
        forget(change, bucket_id, key, row);
    TRY(version_release(change, bucket_id, key, row));
    enum err err = was_current ? ERR_NOT_FOUND : change_has(change, &current);
    return err == ERR_NOT_FOUND ? promote(change, bucket_id, key) : err;
}

static enum err delete_found(struct change *change, const struct command_delete *command,
                             const struct row_key *at, const struct version *found)
{
    const struct version_row *row = &found->row;
    assert(!is_locked(change, &row->lock, true)); /* I29 */
    TRY(replication_note_deletion(change, command->bucket_id, command->key, row));
    event_note(change, EVENT_REMOVED_DELETE, command->bucket_id, command->key, row);
    return version_remove(change, command->bucket_id, command->key, at, row);
}

enum err apply_version_delete(struct change *change, const struct command_delete *command,
                              struct result *result)
{
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) found = {.exists = false};
    struct row_key at;
    TRY(version_find(change, command->bucket_id, command->key, &command->ref, &found, &at));
    TRY(version_judge(&found, &command->conditions));
    if (found.exists && is_locked(change, &found.row.lock, command->conditions.bypass))
        return FAIL(ERR_LOCKED, "version is protected by object lock");
    result->kind = RESULT_VERSION_DELETED;
    result->version_deleted = (struct version_deleted){
        .existed = found.exists,
        .is_marker = found.exists && found.row.is_marker,
        .has_id = found.exists && found.row.has_id,
        .stamp = found.exists ? found.row.stamp : 0,
    };
    return found.exists ? delete_found(change, command, &at, &found) : OK;
}

DEFINE_APPLY(VERSION_DELETE, apply_version_delete(change, &command->delete, result))
DEFINE_APPLY(VERSION_LOCK, apply_version_lock(change, &command->lock))
