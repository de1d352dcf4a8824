/* Preserved rows: making, restoring and dropping them; see state_snapshot.h.
 *
 * A preserved row is a copy with references of its own, as CopyObject makes one. Repair, packing
 * and the collector therefore need to know nothing of snapshots. */
#include "state_snapshot.h"

#include "state_added_keys.h"
#include "state_cut.h"
#include "state_events.h"
#include "state_pack.h"
#include "state_range_work.h"
#include "state_split.h"
#include "state_usage.h"

enum { SWEEP_ROWS_MAX = 512, SWEEP_WRITES_MAX = 2048 };

static enum err count(struct change *change, uint64_t bucket_id, const struct version_row *row,
                      enum usage_effect effect)
{
    struct retained_stamp stamp;
    bool is_retained = retained_stamp_decode(row->stamp, &stamp);
    uint64_t bytes = is_retained && stamp.is_shared ? 0 : row->bytes;
    uint64_t died = row->generation -
                    (is_retained ? (row->generation & RETAINED_MS_MAX) % RETAINED_COUNT_MS : 0);
    struct row_key key = row_key_2(TABLE_PRESERVED_SIZE, bucket_id, died);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct preserved_size_row size = {0};
    if (CHANGE_READ(change, &key, preserved_size_row, &value, &size) != OK)
        TRY(change->broken);
    if (effect == USAGE_ADD) {
        size = (struct preserved_size_row){size.objects + 1, size.bytes + bytes};
    } else if (size.objects > 1) {
        size = (struct preserved_size_row){size.objects - 1, size.bytes - bytes};
    } else {
        change_delete(change, &key);
        return OK;
    }
    CHANGE_WRITE(change, &key, preserved_size_row, &size);
    return OK;
}

enum err copy_within_key(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version_row *source, const struct version_row *copy)
{
    struct command_copy command = {
        .source_bucket_id = bucket_id, .source_key = key, .bucket_id = bucket_id, .key = key};
    return copy_contents(change, &command, source, copy);
}

/* --- preserving (I250) --- */

enum err preserved_add(struct change *change, uint64_t bucket_id, struct slice key,
                       const struct version_row *source, struct version_row row,
                       struct preserved_index_row indexed)
{
    row.serial = change_stamp(change);
    row.has_rename_lock = false;
    struct row_key at = row_key_preserved(bucket_id, key, row.stamp);
    struct row_key index = row_key_preserved_index(bucket_id, row.generation, row.serial);
    indexed.born = row.stamp & ~STAMP_PRESERVED;
    indexed.key = key;
    indexed.source_stamp = source->stamp;
    CHANGE_WRITE(change, &at, version_row, &row);
    CHANGE_WRITE(change, &index, preserved_index_row, &indexed);
    TRY(copy_within_key(change, bucket_id, key, source, &row));
    TRY(pack_enqueue_inline(change, bucket_id, key, &row));
    return count(change, bucket_id, &row, USAGE_ADD);
}

static enum err preserve(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version_row *current, uint64_t died)
{
    struct version_row row = *current;
    row.stamp = STAMP_PRESERVED | current->generation;
    row.generation = died;
    version_row_detach(&row);
    return preserved_add(change, bucket_id, key, current, row, (struct preserved_index_row){0});
}

/* Returns the generation of the entry's writes. `current` is NULL for a new key. */
static uint64_t preserve_if_needed(struct change *change, uint64_t bucket_id, struct slice key,
                                   const struct version_row *current)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct snapshots_row snapshots;
    if (snapshots_read(change, bucket_id, &value, &snapshots) != OK)
        return 0;
    uint64_t generation =
        change->continues_rename ? change->rename_commit.generation : snapshots.generation;
    if (current == NULL) {
        (void)change_check(change, added_keys_note(change, bucket_id, key, generation, &snapshots));
        return generation;
    }
    if (snapshots_need(&snapshots, current->generation, generation))
        (void)change_check(change, preserve(change, bucket_id, key, current, generation));
    return generation > current->generation ? generation : current->generation;
}

void snapshots_preserve(struct change *change, uint64_t bucket_id, struct slice key,
                        struct version_row *current)
{
    current->generation = preserve_if_needed(change, bucket_id, key, current);
}

/* Locks are not part of a snapshot, and neither is the place where the bytes are stored. */
static bool looks_alike(const struct version_row *a, const struct version_row *b)
{
    return version_row_serial(a) == version_row_serial(b) && slice_equal(a->tags, b->tags) &&
           slice_equal(a->acl, b->acl) && slice_equal(a->attributes, b->attributes);
}

void snapshots_note_write(struct change *change, uint64_t bucket_id, struct slice key,
                          const struct version_row *before, struct version_row *after)
{
    bool is_alike = before != NULL && after != NULL && looks_alike(before, after);
    uint64_t generation =
        is_alike ? before->generation : preserve_if_needed(change, bucket_id, key, before);
    if (before != NULL && !is_alike)
        retain_current(change, bucket_id, key, before);
    if (!is_alike)
        undo_record_current(change, bucket_id, key, before);
    if (after != NULL)
        after->generation = generation;
}

/* --- dropping --- */

enum err preserved_drop(struct change *change, uint64_t bucket_id, struct slice key,
                        const struct version_row *row)
{
    struct row_key at = row_key_preserved(bucket_id, key, row->stamp);
    struct row_key index = row_key_preserved_index(bucket_id, row->generation, row->serial);
    change_delete(change, &at);
    if (row->generation >= GENERATION_RETAINED)
        undo_note_drop(change, bucket_id, &index);
    change_delete(change, &index);
    TRY(count(change, bucket_id, row, USAGE_REMOVE));
    return version_release(change, bucket_id, key, row);
}

enum err preserved_drop_indexed(struct change *change, uint64_t bucket_id,
                                const struct preserved_index_row *indexed)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key at = row_key_preserved(bucket_id, indexed->key, STAMP_PRESERVED | indexed->born);
    struct version_row row;
    if (CHANGE_READ(change, &at, version_row, &value, &row) != OK)
        return FAIL(ERR_CORRUPT, "the index names a missing preserved row");
    return preserved_drop(change, bucket_id, indexed->key, &row);
}

enum err sweep_schedule(struct change *change, uint64_t bucket_id, uint64_t from, uint64_t end)
{
    struct row_key sizes = row_key_1(TABLE_PRESERVED_SIZE, bucket_id);
    if (change_empty(change, &sizes))
        return OK;
    struct row_key key = row_key_1(TABLE_SWEEP, bucket_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct sweep_row sweep = {.died = from, .end = end};
    if (CHANGE_READ(change, &key, sweep_row, &value, &sweep) != OK)
        TRY(change->broken);
    if (from <= sweep.died)
        sweep = (struct sweep_row){.died = from, .end = sweep.end};
    sweep.end = end > sweep.end ? end : sweep.end;
    CHANGE_WRITE(change, &key, sweep_row, &sweep);
    range_work_note(change, RANGE_WORK_SNAPSHOTS);
    return OK;
}

struct sweeper {
    struct change *change;
    uint64_t bucket_id;
    bool is_open;
    struct snapshots_row snapshots;
    struct sweep_row sweep;
};

/* Advance to the index row under the scan, and drop its row if no snapshot needs that (I255). */
static enum err sweep_one(struct sweeper *sweeper, const struct change_scan *scan)
{
    struct change *change = sweeper->change;
    struct sweep_row *sweep = &sweeper->sweep;
    struct decoder in = decoder_of(slice_skip(scan->key, scan->prefix.bytes));
    struct preserved_index_row indexed;
    sweep->died = decode_key_u64(&in);
    sweep->serial = decode_key_u64(&in);
    TRY(preserved_index_row_decode(scan->value, &indexed));
    if (sweeper->is_open && sweep->died >= GENERATION_RETAINED) /* these expire by their age */
        sweep->end = sweep->died;
    if (sweep->died >= sweep->end || !change_owns(change, sweeper->bucket_id, indexed.key) ||
        (sweeper->is_open && snapshots_need(&sweeper->snapshots, indexed.born, sweep->died)))
        return OK;
    return preserved_drop_indexed(change, sweeper->bucket_id, &indexed);
}

/* One bounded step. ERR_NOT_FOUND: the bucket has nothing to sweep. */
static enum err apply_sweep(struct change *change, uint64_t bucket_id)
{
    struct sweeper sweeper = {.change = change,
                              .bucket_id = bucket_id,
                              .is_open = bucket_check_open(change, bucket_id) == OK};
    struct sweep_row *sweep = &sweeper.sweep;
    struct row_key key = row_key_1(TABLE_SWEEP, bucket_id);
    AUTO_VALUE(bytes) stored = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) known = {.max = ROW_VALUE_BYTES_MAX};
    TRY(CHANGE_READ(change, &key, sweep_row, &stored, sweep));
    TRY(snapshots_read(change, bucket_id, &known, &sweeper.snapshots));

    struct row_key prefix = row_key_1(TABLE_PRESERVED_INDEX, bucket_id);
    struct row_key after = row_key_preserved_index(bucket_id, sweep->died, sweep->serial);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &after);
    for (uint32_t rows = 0; rows < SWEEP_ROWS_MAX && change->count < SWEEP_WRITES_MAX; rows++) {
        if (!change_scan_next(&scan) || change_check(change, sweep_one(&sweeper, &scan)) != OK ||
            sweep->died >= sweep->end) {
            change_delete(change, &key);
            return change->broken;
        }
    }
    CHANGE_WRITE(change, &key, sweep_row, sweep);
    return OK;
}

/* --- restoring --- */

/* The row of a snapshot that the range has, if that is not the current row. */
static enum err find_preserved(struct change *change, uint64_t bucket_id, struct slice key,
                               uint64_t generation, struct version *out_version)
{
    struct row_key prefix = row_key_preserved(bucket_id, key, 0);
    struct row_key later = row_key_preserved(bucket_id, key, STAMP_PRESERVED | generation);
    prefix.bytes -= sizeof(uint64_t);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &later);
    *out_version = (struct version){.value = {.max = ROW_VALUE_BYTES_MAX}};
    if (!change_scan_next(&scan))
        return change->broken;
    bytes_append(&out_version->value, scan.value);
    TRY(change_check(change,
                     version_row_decode(bytes_slice(&out_version->value), &out_version->row)));
    out_version->exists = out_version->row.generation >= generation;
    return OK;
}

static enum err check_unchanged(struct change *change, const struct command_restore *command,
                                const struct version *current)
{
    AUTO_VALUE(version) replaced = {.exists = false};
    if (!current->exists)
        TRY(find_preserved(change, command->bucket_id, command->key, command->backup, &replaced));
    if (current->exists ? current->row.generation >= command->backup : replaced.exists)
        return FAIL(ERR_PRECONDITION, "the key has changed since the restore began");
    return OK;
}

static enum err restore_row(struct change *change, const struct command_restore *command,
                            const struct version *current, const struct version_row *preserved,
                            struct result *result)
{
    struct version_row row = *preserved;
    version_number(change, &row);
    row.upload_id = 0;
    if (command->drops_acl)
        row.acl = slice_of(NULL, 0);
    TRY(copy_within_key(change, command->bucket_id, command->key, preserved, &row));
    TRY(version_replace(change, command->bucket_id, command->key, current,
                        &(struct write_conditions){.kind = CONDITION_NONE}, &row, result));
    event_note_copied(change);
    return OK;
}

/* See meta_snapshot_restore. */
static enum err apply_restore(struct change *change, const struct command_restore *command,
                              struct result *result)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(version) current = {.exists = false};
    AUTO_VALUE(version) preserved = {.exists = false};
    struct snapshots_row snapshots;
    if (command->backup <= command->generation)
        return FAIL(ERR_INVALID, "the backup of a restore is not the later snapshot");
    TRY(bucket_check_open(change, command->bucket_id));
    TRY(snapshots_read(change, command->bucket_id, &value, &snapshots));
    TRY(snapshots_check(&snapshots, command->generation));
    TRY(snapshots_check(&snapshots, command->backup));
    TRY(version_read(change, command->bucket_id, command->key, &current));
    TRY(check_unchanged(change, command, &current));
    if (current.exists && current.row.generation < command->generation)
        return OK;
    TRY(find_preserved(change, command->bucket_id, command->key, command->generation, &preserved));
    if (preserved.exists)
        return restore_row(change, command, &current, &preserved.row, result);
    struct command_delete delete = {.bucket_id = command->bucket_id, .key = command->key};
    return current.exists ? apply_object_delete(change, &delete, result) : OK;
}

DEFINE_APPLY(SNAPSHOT_SWEEP, apply_sweep(change, command->bucket_id))
DEFINE_APPLY(SNAPSHOT_RESTORE, apply_restore(change, &command->restore, result))
