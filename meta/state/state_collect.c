/* Reads for the collector: the free list, and the status of blocks. */
#include "state_collect.h"

#include "base/array.h"
#include "read.h"
#include "state_range.h"
#include "state_recovery.h"
#include "state_references.h"
#include "state_split.h"

static enum err list_freed(struct lane *lane, struct state *state, uint64_t after, uint32_t max,
                           bool is_physical, struct free_page **out_page)
{
    AUTO(free_page) page = mem_new(struct free_page);
    uint32_t capacity = 0;
    struct row_key prefix = row_key_table(TABLE_FREE);
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    AUTO(kv_iterator) iterator = read_prefix(lane, state, snapshot, &prefix);
    struct range_view view = {.lane = lane, .kv = state_kv(state), .snapshot = snapshot};
    if (after < state_bounds(state)->inherited_position) /* those are the parent's */
        after = state_bounds(state)->inherited_position;
    struct row_key from = row_key_1(TABLE_FREE, after == UINT64_MAX ? after : after + 1);
    kv_iterator_seek(iterator, row_key_slice(&from));
    for (; kv_iterator_valid(iterator) && page->count < max; kv_iterator_next(iterator)) {
        struct free_entry entry;
        struct free_row row;
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_FREE, 1, &entry.position));
        TRY(free_row_decode(kv_iterator_value(iterator), &row));
        entry.block = row.block;
        entry.is_shared = row.is_shared;
        if (is_physical)
            TRY(range_locate(&view, entry.block, &entry.block));
        ARRAY_APPEND(page->entries, page->count, capacity, entry);
    }
    TRY(kv_iterator_error(iterator));
    *out_page = TAKE(page);
    return OK;
}

enum err state_free_list(struct lane *lane, struct state *state, uint64_t after, uint32_t max,
                         struct free_page **out_page)
{
    return list_freed(lane, state, after, max, true, out_page);
}

enum err state_freed_list(struct lane *lane, struct state *state, uint64_t after, uint32_t max,
                          struct free_page **out_page)
{
    return list_freed(lane, state, after, max, false, out_page);
}

enum err state_free_position(struct lane *lane, struct state *state, uint64_t *out_position)
{
    struct row_key key = row_key_table(TABLE_APPLIED);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct applied_row applied;
    TRY(read_row(lane, state, &key, &value));
    TRY(applied_row_decode(bytes_slice(&value), &applied));
    *out_position = applied.free_position;
    return OK;
}

enum err state_first_job(struct lane *lane, struct state *state, uint64_t *out_position)
{
    struct row_key prefix = row_key_table(TABLE_JOB);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    if (kv_iterator_valid(iterator))
        return row_key_read_numbers(kv_iterator_key(iterator), TABLE_JOB, 1, out_position);
    *out_position = 0;
    return kv_iterator_error(iterator);
}

enum err state_has_jobs(struct lane *lane, struct state *state, bool *out_has_jobs)
{
    uint64_t first = 0;
    TRY(state_first_job(lane, state, &first));
    *out_has_jobs = first != 0;
    return OK;
}

enum err state_refused_span(struct lane *lane, struct state *state, struct kv_snapshot *snapshot,
                            struct block_id id, struct volume_range *out_span)
{
    struct row_key prefix = row_key_1(TABLE_CLOSED, id.volume);
    struct row_key behind = row_key_2(TABLE_CLOSED, id.volume, id.sequence);
    behind.data[behind.bytes++] = 0;
    AUTO(kv_iterator) iterator = read_prefix(lane, state, snapshot, &prefix);
    kv_iterator_seek_before(iterator, row_key_slice(&behind));
    uint64_t to = 0;
    if (kv_iterator_valid(iterator))
        TRY(number_row_decode(kv_iterator_value(iterator), &to));
    *out_span = (struct volume_range){id.volume, id.sequence, to};
    return kv_iterator_error(iterator);
}

static enum err has_referrer(struct lane *lane, struct state *state, struct kv_snapshot *snapshot,
                             struct block_id id, bool *out_has)
{
    struct row_key prefix = row_key_2(TABLE_REFERRER, id.volume, id.sequence);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    *out_has = kv_iterator_valid(iterator);
    return kv_iterator_error(iterator);
}

/* The highest volume id that has been issued. */
static enum err last_volume_id(struct lane *lane, struct state *state, struct kv_snapshot *snapshot,
                               uint64_t *out_id)
{
    struct row_key key = row_key_table(TABLE_APPLIED);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, snapshot, &key);
    struct applied_row applied = {.volume_id = 0};
    kv_iterator_seek(iterator, row_key_slice(&key));
    if (kv_iterator_valid(iterator))
        TRY(applied_row_decode(kv_iterator_value(iterator), &applied));
    *out_id = applied.volume_id;
    return kv_iterator_error(iterator);
}

struct status_view {
    struct state *state;
    struct range_view ranges;
    struct meta_recovery recovery;
    uint64_t last_volume;
};

static enum err status_view_load(struct status_view *view)
{
    struct range_view *ranges = &view->ranges;
    TRY(state_recovery_find(ranges->lane, view->state, ranges->snapshot, &view->recovery));
    return last_volume_id(ranges->lane, view->state, ranges->snapshot, &view->last_volume);
}

/* Of the records with this physical id (I54). */
static enum block_status status_of(const struct status_view *view, struct block_id id,
                                   struct range_record record, bool live, bool closed)
{
    if (record.state == VOLUME_FILLING)
        return BLOCK_UNKNOWN;
    if (live && !record.superseded)
        return BLOCK_LIVE;
    if (record.superseded || record.state == VOLUME_RETIRED || record.state == 0)
        return recovery_vacated_status(&view->recovery, id,
                                       closed || id.volume <= view->last_volume);
    return recovery_block_status(&view->recovery, record.logical, closed);
}

/* All tables at one point in time: else a block could become live and its lease be closed in
 * between. */
enum err state_block_status(struct lane *lane, struct state *state, const struct block_id *ids,
                            uint32_t count, enum block_status *out_status)
{
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    struct status_view view = {
        .state = state, .ranges = {.lane = lane, .kv = state_kv(state), .snapshot = snapshot}};
    TRY(status_view_load(&view));
    for (uint32_t i = 0; i < count; i++) {
        struct range_record record;
        bool live = false;
        struct volume_range refused;
        TRY(range_identify(&view.ranges, ids[i], &record));
        TRY(has_referrer(lane, state, snapshot, record.logical, &live));
        TRY(state_refused_span(lane, state, snapshot, record.logical, &refused));
        out_status[i] = status_of(&view, ids[i], record, live, refused.from < refused.to);
    }
    return OK;
}

enum err state_blocks_identify(struct lane *lane, struct state *state, const struct block_id *ids,
                               uint32_t count, struct block_identity *out_identities)
{
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    struct status_view view = {
        .state = state, .ranges = {.lane = lane, .kv = state_kv(state), .snapshot = snapshot}};
    TRY(status_view_load(&view));
    for (uint32_t i = 0; i < count; i++) {
        struct range_record record;
        TRY(range_identify(&view.ranges, ids[i], &record));
        out_identities[i] =
            (struct block_identity){.origin = record.logical.volume,
                                    .is_superseded = record.superseded,
                                    .if_live = status_of(&view, ids[i], record, true, false),
                                    .if_refused = status_of(&view, ids[i], record, false, true),
                                    .if_open = status_of(&view, ids[i], record, false, false)};
    }
    return OK;
}
