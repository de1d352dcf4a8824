/* The end of a volume's life cycle, and incremental reads of the map; see state_volume.h. */
#include "state_volume.h"

#include "apply.h"
#include "base/array.h"
#include "read.h"
#include "state_range.h"
#include "state_recovery.h"
#include "state_references.h"
#include "volume_feed.h"
#include <assert.h>
#include <inttypes.h>

/* A longer free list postpones retiring until the collector has caught up. */
enum { FREE_ROWS_EXAMINED_MAX = 8192 };

static enum err read_volume(struct change *change, uint64_t id, struct volume_row *out_row)
{
    struct row_key key = row_key_1(TABLE_VOLUME, id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, &key, volume_row, &value, out_row);
}

static void write_next_epoch(struct change *change, struct volume_row *row)
{
    assert(row->volume.state != VOLUME_OPEN); /* I50 */
    struct row_key key = row_key_1(TABLE_VOLUME, row->volume.id);
    row->volume.epoch++;
    CHANGE_WRITE(change, &key, volume_row, row);
}

static enum err apply_volume_seal(struct change *change, uint64_t id, struct result *result)
{
    struct volume_row row;
    TRY(read_volume(change, id, &row));
    if (!row.volume.sealed) {
        row.volume.sealed = true;
        if (row.volume.state == VOLUME_OPEN)
            row.volume.state = VOLUME_SEALED;
        write_next_epoch(change, &row);
    }
    result->kind = RESULT_VOLUME;
    result->volume = row.volume;
    return OK;
}

/* --- retiring and removing --- */

static bool has_live_block(struct change *change, struct volume_range range)
{
    struct row_key prefix = row_key_1(TABLE_REFERRER, range.origin);
    struct row_key from = row_key_2(TABLE_REFERRER, range.origin, range.from);
    struct row_key to = row_key_2(TABLE_REFERRER, range.origin, range.to);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &from);
    bool found = change_scan_next(&scan) && slice_compare(scan.key, row_key_slice(&to)) < 0;
    change_scan_deinit(&scan);
    return found;
}

static bool is_in_range(struct block_id id, struct volume_range range)
{
    return id.volume == range.origin && id.sequence >= range.from && id.sequence < range.to;
}

/* A block stays on the free list while a download still reads it. */
static bool may_have_freed_block(struct change *change, struct volume_range range)
{
    struct row_key prefix = row_key_table(TABLE_FREE);
    struct change_scan scan;
    bool found = false;
    change_scan_init(&scan, change, &prefix);
    for (uint32_t rows = 0; !found && change_scan_next(&scan); rows++) {
        struct free_row row;
        if (change_check(change, free_row_decode(scan.value, &row)) != OK)
            break;
        found = rows == FREE_ROWS_EXAMINED_MAX || is_in_range(row.block, range);
    }
    change_scan_deinit(&scan);
    return found;
}

/* Blocks without a referrer that are still needed: by a download, or by the metadata that a
 * recovery has set aside. */
static enum err check_unneeded(struct change *change, struct volume_range range)
{
    bool holds = false;
    TRY(recovery_holds_any(change, &holds));
    bool is_needed = holds || may_have_freed_block(change, range);
    TRY(change->broken);
    return is_needed ? FAIL(ERR_NOT_EMPTY, "deleted blocks are not collected yet") : OK;
}

static enum err apply_volume_retire(struct change *change, uint64_t id, struct result *result)
{
    struct volume_row row;
    TRY(read_volume(change, id, &row));
    if (row.volume.state != VOLUME_RETIRED) {
        if (row.volume.state != VOLUME_SEALED)
            return FAIL(ERR_PRECONDITION, "volume=%" PRIu64 " is not sealed and idle", id);
        /* Without a lease no block can become live any more (I23). */
        struct row_key leases = row_key_1(TABLE_LEASE, id);
        struct volume_range range = volume_range(&row.volume);
        bool is_unused = false;
        TRY(volume_range_is_unused(change, &row.volume, &is_unused));
        is_unused = is_unused && change_empty(change, &leases);
        TRY(change->broken);
        if (!is_unused)
            return FAIL(ERR_NOT_EMPTY, "volume=%" PRIu64 " has a lease, a block or a job", id);
        range.from = 0; /* it may have kept stranded blocks before its range */
        TRY(check_unneeded(change, range));
        TRY(volume_range_forget(change, &row.volume));
        row.volume.state = VOLUME_RETIRED;
        write_next_epoch(change, &row);
    }
    result->kind = RESULT_VOLUME;
    result->volume = row.volume;
    return OK;
}

/* A tombstone covers a run of ids: its key has the last and its value the first. Adjacent runs
 * merge, so tombstones are about as few as the volumes that remain. */
static enum err write_tombstone(struct change *change, uint64_t id)
{
    uint64_t first = id;
    uint64_t last = id;
    struct row_key left = row_key_1(TABLE_VOLUME_REMOVED, id - 1);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    if (CHANGE_READ(change, &left, number_row, &value, &first) == OK)
        change_delete(change, &left);

    struct row_key prefix = row_key_table(TABLE_VOLUME_REMOVED);
    struct row_key own = row_key_1(TABLE_VOLUME_REMOVED, id);
    struct change_scan scan;
    uint64_t right_first = 0;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &own);
    if (change_scan_next(&scan) &&
        change_check(change, number_row_decode(scan.value, &right_first)) == OK &&
        right_first == id + 1)
        (void)change_check(change, /* checked below */
                           row_key_read_numbers(scan.key, TABLE_VOLUME_REMOVED, 1, &last));
    change_scan_deinit(&scan);
    TRY(change->broken);
    struct row_key key = row_key_1(TABLE_VOLUME_REMOVED, last);
    CHANGE_WRITE(change, &key, number_row, first);
    return OK;
}

static enum err apply_volume_forget(struct change *change, uint64_t origin)
{
    if (!has_live_block(change, (struct volume_range){origin, 0, UINT64_MAX}))
        volume_size_forget(change, origin);
    return change->broken;
}

/* The closed ranges of the origin stay: they refuse a commit that arrives arbitrarily late. */
static enum err apply_volume_remove(struct change *change, uint64_t id)
{
    struct volume_row row;
    enum err err = read_volume(change, id, &row);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (row.volume.state != VOLUME_RETIRED)
        return FAIL(ERR_PRECONDITION, "volume=%" PRIu64 " is not retired", id);
    struct volume_range origin = {volume_range(&row.volume).origin, 0, UINT64_MAX};
    TRY(check_unneeded(change, origin));
    TRY(apply_volume_forget(change, origin.origin));
    struct row_key key = row_key_1(TABLE_VOLUME, id);
    change_delete(change, &key);
    return write_tombstone(change, id);
}

/* What the commands for a split root check besides: the volume is as it was before the sweep
 * (I104). ERR_PRECONDITION. */
static enum err volume_check_swept(struct change *change,
                                   const struct command_swept_volume *command)
{
    struct volume_row row;
    TRY(read_volume(change, command->id, &row));
    if (row.volume.epoch != command->epoch)
        return FAIL(ERR_PRECONDITION, "volume=%" PRIu64 " has changed", command->id);
    return OK;
}

/* --- reads --- */

static enum err has_row(struct lane *lane, struct state *state, struct row_key prefix,
                        bool *out_has)
{
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    *out_has = kv_iterator_valid(iterator);
    return kv_iterator_error(iterator);
}

enum err state_span_remains(struct lane *lane, struct state *state, struct volume_range span,
                            struct span_remains *out_remains)
{
    AUTO(free_page) freed = NULL;
    bool has_counters = false;
    bool is_live = false;
    TRY(state_freed_list(lane, state, 0, FREE_ROWS_EXAMINED_MAX + 1, &freed));
    TRY(has_row(lane, state, row_key_1(TABLE_VOLUME_SIZE, span.origin), &has_counters));
    TRY(has_row(lane, state, row_key_1(TABLE_REFERRER, span.origin), &is_live));
    *out_remains = (struct span_remains){.may_have_freed = freed->count > FREE_ROWS_EXAMINED_MAX,
                                         .has_counters = has_counters && !is_live};
    for (uint32_t i = 0; i < freed->count; i++)
        out_remains->may_have_freed |= is_in_range(freed->entries[i].block, span);
    return OK;
}

enum err state_volume_is_removed(struct lane *lane, struct state *state, uint64_t id,
                                 bool *out_removed)
{
    struct row_key prefix = row_key_table(TABLE_VOLUME_REMOVED);
    struct row_key key = row_key_1(TABLE_VOLUME_REMOVED, id);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&key));
    bool found = kv_iterator_valid(iterator);
    uint64_t first = 0;
    if (found)
        TRY(number_row_decode(kv_iterator_value(iterator), &first));
    TRY(kv_iterator_error(iterator));
    *out_removed = found && first <= id;
    return OK;
}

enum err state_volume_page(struct lane *lane, struct state *state, uint64_t after,
                           struct volume_page **out_page)
{
    AUTO(volume_page) page = mem_new(struct volume_page);
    uint32_t capacity = 0;
    struct row_key prefix = row_key_table(TABLE_VOLUME);
    struct row_key start = row_key_1(TABLE_VOLUME, after);
    row_key_next_prefix(&start);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&start));
    while (kv_iterator_valid(iterator) && page->count < META_VOLUME_PAGE_MAX) {
        struct volume_row row;
        TRY(volume_row_decode(kv_iterator_value(iterator), &row));
        ARRAY_APPEND(page->volumes, page->count, capacity, row.volume);
        kv_iterator_next(iterator);
    }
    TRY(kv_iterator_error(iterator));
    *out_page = TAKE(page);
    return OK;
}

enum err state_volume_find(struct lane *lane, struct state *state, uint64_t id,
                           struct volume *out_volume)
{
    struct row_key key = row_key_1(TABLE_VOLUME, id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct volume_row row;
    TRY(read_row(lane, state, &key, &value));
    TRY(volume_row_decode(bytes_slice(&value), &row));
    *out_volume = row.volume;
    return OK;
}

void volume_changes_free(struct volume_changes *changes)
{
    if (changes == NULL)
        return;
    mem_free(changes->volumes);
    mem_free(changes->removed);
    mem_free(changes);
}

enum err state_volume_changes(struct lane *lane, struct state *state, uint64_t cursor,
                              struct volume_changes **out_changes)
{
    struct volume_feed_read read = volume_feed_since(state_volume_feed(state), cursor);
    AUTO(volume_changes) changes = mem_new(struct volume_changes);
    /* The ids without a row are compacted in place. */
    *changes = (struct volume_changes){
        .cursor = read.cursor, .overflow = read.overflow, .removed = read.ids};
    if (read.count > 0 && lane == NULL)
        return ERR_WOULD_BLOCK;
    uint32_t capacity = 0;
    for (uint32_t i = 0; i < read.count; i++) {
        struct volume volume;
        enum err err = state_volume_find(lane, state, read.ids[i], &volume);
        if (err == ERR_NOT_FOUND) {
            changes->removed[changes->removed_count++] = read.ids[i];
            continue;
        }
        TRY(err);
        ARRAY_APPEND(changes->volumes, changes->count, capacity, volume);
    }
    *out_changes = TAKE(changes);
    return OK;
}

static enum err retire_swept(struct change *change, const struct command_swept_volume *command,
                             struct result *result)
{
    TRY(volume_check_swept(change, command));
    return apply_volume_retire(change, command->id, result);
}

static enum err remove_swept(struct change *change, const struct command_swept_volume *command)
{
    TRY(volume_check_swept(change, command));
    return apply_volume_remove(change, command->id);
}

DEFINE_APPLY(VOLUME_SEAL, apply_volume_seal(change, command->volume_id, result))
DEFINE_APPLY(VOLUME_RETIRE, apply_volume_retire(change, command->volume_id, result))
DEFINE_APPLY(VOLUME_REMOVE, apply_volume_remove(change, command->volume_id))
DEFINE_APPLY(VOLUME_RETIRE_SWEPT, retire_swept(change, &command->swept_volume, result))
DEFINE_APPLY(VOLUME_REMOVE_SWEPT, remove_swept(change, &command->swept_volume))
DEFINE_APPLY(VOLUME_FORGET, apply_volume_forget(change, command->volume_id))
