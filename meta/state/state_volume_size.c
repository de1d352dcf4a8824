/* Counters of live blocks; see state_volume.h.
 *
 * A row counts the blocks (origin, s) with from <= s < to, and is exact at all times (I52). The
 * rows of an origin are disjoint, and need not cover it. COMMAND_VOLUME_COUNT grows a row into
 * a gap, or moves the boundary between two rows, a bounded number of blocks at a time. The
 * rows do not depend on the volume map, so a re-encoding need not touch them. A row that predates
 * FEATURE_PADDED_SIZES is replaced in the same steps. */
#include "state_volume.h"

#include "apply.h"
#include "base/compare.h"
#include "codec.h"
#include "read.h"

#include <assert.h>

enum { FEW_BLOCKS = 64 }; /* nobody asks for a count of fewer, because a scan is faster */

struct size_row {
    uint64_t from, to;       /* `to` is in the key */
    struct volume_size size; /* only its numbers */
    bool has_padding;        /* otherwise the padded sizes are not stored, and are estimated */
    bool growing;            /* `to` is where a step ended, not the end of a volume's range */
};

static void walk(struct codec *codec, struct size_row *row)
{
    codec_version(codec, ROW_VERSION);
    codec_number(codec, &row->from, UINT64_MAX);
    codec_number(codec, &row->size.bytes, UINT64_MAX);
    codec_number(codec, &row->size.blocks, UINT64_MAX);
    CODEC_NUMBER(codec, row->growing, 1);
    if (codec_continues(codec, row->size.saved_bytes > 0 || row->has_padding))
        codec_number(codec, &row->size.saved_bytes, UINT64_MAX);
    row->has_padding = codec_continues(codec, row->has_padding);
    if (!row->has_padding) {
        volume_size_estimate_padding(&row->size);
        return;
    }
    codec_number(codec, &row->size.padded_bytes, UINT64_MAX);
    codec_number(codec, &row->size.padded_saved_bytes, UINT64_MAX);
}

static void size_row_encode(struct bytes *out, struct size_row row)
{
    struct codec codec = codec_writer(out);
    walk(&codec, &row);
}

static enum err size_row_decode(struct slice value, struct size_row *out_row)
{
    struct codec codec = codec_reader(value);
    *out_row = (struct size_row){.to = out_row->to};
    walk(&codec, out_row);
    return codec_finish(&codec, "size_row");
}

static enum err decode_with_key(struct slice key, struct slice value, struct size_row *out_row)
{
    uint64_t origin_and_to[2];
    TRY(row_key_read_numbers(key, TABLE_VOLUME_SIZE, 2, origin_and_to));
    out_row->to = origin_and_to[1];
    return size_row_decode(value, out_row);
}

static bool find_ending_at(struct change *change, uint64_t origin, uint64_t to,
                           struct size_row *out_row)
{
    struct row_key key = row_key_2(TABLE_VOLUME_SIZE, origin, to);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    out_row->to = to;
    return CHANGE_READ(change, &key, size_row, &value, out_row) == OK;
}

/* The first row that ends after `sequence`. */
static bool find_next(struct change *change, uint64_t origin, uint64_t sequence,
                      struct size_row *out_row)
{
    struct row_key prefix = row_key_1(TABLE_VOLUME_SIZE, origin);
    struct row_key after = row_key_2(TABLE_VOLUME_SIZE, origin, sequence);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &after);
    bool found = change_scan_next(&scan) &&
                 change_check(change, decode_with_key(scan.key, scan.value, out_row)) == OK;
    change_scan_deinit(&scan);
    return found;
}

static void write_size(struct change *change, uint64_t origin, struct size_row row)
{
    struct row_key key = row_key_2(TABLE_VOLUME_SIZE, origin, row.to);
    CHANGE_WRITE(change, &key, size_row, row);
}

/* --- commits --- */

/* An open volume has a single row, which a point lookup finds without an iterator. */
static bool find_covering(struct change *change, struct block_id id, struct size_row *out_row)
{
    if (find_ending_at(change, id.volume, UINT64_MAX, out_row) && out_row->from <= id.sequence)
        return true;
    return find_next(change, id.volume, id.sequence, out_row) && out_row->from <= id.sequence;
}

/* Saturates: no data depends on the counters, whereas an assertion would stop every replica. */
static void subtract(struct volume_size *size, struct volume_size part)
{
    size->bytes -= MIN(part.bytes, size->bytes);
    size->blocks -= MIN(part.blocks, size->blocks);
    size->saved_bytes -= MIN(part.saved_bytes, size->saved_bytes);
    size->padded_bytes -= MIN(part.padded_bytes, size->padded_bytes);
    size->padded_saved_bytes -= MIN(part.padded_saved_bytes, size->padded_saved_bytes);
}

static void adjust(struct change *change, struct block_id id,
                   void (*apply)(struct volume_size *, struct volume_size), struct volume_size part)
{
    struct size_row row;
    if (!find_covering(change, id, &row))
        return;
    apply(&row.size, part);
    write_size(change, id.volume, row);
}

void volume_size_add(struct change *change, const struct block_ref *ref, uint64_t saved_bytes)
{
    adjust(change, ref->id, volume_size_merge, volume_size_of_block(ref->bytes, saved_bytes));
}

void volume_size_add_saved(struct change *change, const struct block_ref *ref, uint64_t saved_bytes)
{
    struct volume_size added = volume_size_of_block(ref->bytes, saved_bytes);
    subtract(&added, volume_size_of_block(ref->bytes, 0));
    if (saved_bytes > 0)
        adjust(change, ref->id, volume_size_merge, added);
}

void volume_size_remove(struct change *change, const struct block_ref *ref, uint64_t saved_bytes)
{
    adjust(change, ref->id, subtract, volume_size_of_block(ref->bytes, saved_bytes));
}

void volume_size_forget(struct change *change, uint64_t origin)
{
    struct row_key prefix = row_key_1(TABLE_VOLUME_SIZE, origin);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    for (uint32_t rows = 0; rows < VOLUME_COUNT_BLOCKS_MAX && change_scan_next(&scan); rows++)
        change_delete_at(change, scan.key);
    change_scan_deinit(&scan);
}

/* --- counting --- */

/* Count up to `max` blocks from the start of the range. out_row->to is where the count ended. */
static enum err scan_blocks(struct lane *lane, struct kv *kv, struct kv_snapshot *snapshot,
                            struct volume_range range, uint32_t max, struct size_row *out_row)
{
    struct row_key from = row_key_2(TABLE_REFERRER, range.origin, range.from);
    struct row_key to = row_key_2(TABLE_REFERRER, range.origin, range.to);
    AUTO(kv_iterator) iterator =
        kv_iterator_new(lane, kv, snapshot, row_key_slice(&from), row_key_slice(&to));
    struct size_row row = {.from = range.from, .to = range.to};
    uint64_t next = range.from;
    kv_iterator_seek(iterator, row_key_slice(&from));
    while (kv_iterator_valid(iterator) && !row.growing) {
        struct decoder key = decoder_of(kv_iterator_key(iterator));
        (void)decode_key_u8(&key);  /* the table */
        (void)decode_key_u64(&key); /* the origin */
        uint64_t sequence = decode_key_u64(&key);
        if (sequence < next) { /* a block may have any number of referrers */
            struct row_key skip = row_key_2(TABLE_REFERRER, range.origin, next);
            kv_iterator_seek(iterator, row_key_slice(&skip));
        } else if (row.size.blocks == max) {
            row.to = sequence;
            row.growing = true;
        } else {
            struct referrer_row referrer;
            TRY(referrer_row_decode(kv_iterator_value(iterator), &referrer));
            volume_size_merge(&row.size,
                              volume_size_of_block(referrer.bytes, referrer.saved_bytes));
            next = sequence + 1;
            kv_iterator_next(iterator);
        }
    }
    *out_row = row;
    return kv_iterator_error(iterator);
}

/* Give the first blocks of `part` a row, or add them to the one that the last step left. `donor`
 * is the row that counts them now, if any. */
static enum err count_part(struct change *change, struct volume_range part, struct size_row *donor,
                           bool may_extend)
{
    struct size_row row;
    struct kv *kv = NULL;
    TRY(change_store(change, &kv));
    TRY(change_check(change,
                     scan_blocks(change->lane, kv, NULL, part, VOLUME_COUNT_BLOCKS_MAX, &row)));
    row.has_padding = change_has_feature(change, FEATURE_PADDED_SIZES);
    if (donor != NULL && row.to != donor->to) { /* otherwise the new row takes its key */
        assert(donor->from == part.from);       /* I52 */
        assert(row.to < donor->to);             /* I52 */
        donor->from = row.to;
        subtract(&donor->size, row.size);
        write_size(change, part.origin, *donor);
    }
    struct size_row previous;
    if (may_extend && find_ending_at(change, part.origin, part.from, &previous) &&
        previous.growing) {
        struct row_key key = row_key_2(TABLE_VOLUME_SIZE, part.origin, previous.to);
        change_delete(change, &key);
        row.from = previous.from;
        row.has_padding &= previous.has_padding;
        volume_size_merge(&row.size, previous.size);
    }
    write_size(change, part.origin, row);
    return change->broken;
}

static enum err apply_volume_count(struct change *change, struct volume_range range)
{
    for (uint64_t at = range.from; at < range.to;) {
        struct size_row row;
        bool found = find_next(change, range.origin, at, &row) && row.from < range.to;
        TRY(change->broken);
        struct volume_range part = {range.origin, at, range.to};
        if (!found || row.from > at) {
            part.to = found ? row.from : range.to;
            return count_part(change, part, NULL, at != range.from);
        }
        if (row.from < at)
            return count_part(change, (struct volume_range){range.origin, row.from, at}, &row,
                              true);
        part.to = MIN(row.to, range.to);
        if (row.to > range.to ||
            (!row.has_padding && change_has_feature(change, FEATURE_PADDED_SIZES)))
            return count_part(change, part, &row, at != range.from);
        at = row.to;
    }
    return OK;
}

/* --- reading --- */

struct size_read {
    struct lane *lane;
    struct state *state;
    struct kv_snapshot *snapshot;
    bool wants_padding;
};

/* Add a part that no row counts by itself. `around` is a row that contains it, or NULL. */
static enum err add_scanned(const struct size_read *read, struct volume_range part,
                            const struct size_row *around, struct volume_size *size)
{
    struct size_row row;
    TRY(scan_blocks(read->lane, state_kv(read->state), read->snapshot, part, VOLUME_SCAN_BLOCKS_MAX,
                    &row));
    const struct size_row *best = row.growing && around != NULL ? around : &row;
    volume_size_merge(size, best->size);
    size->exact &= !row.growing;
    size->counted = false;
    return OK;
}

static enum err read_size(const struct size_read *read, struct kv_iterator *rows,
                          struct volume_range range, struct volume_size *out_size)
{
    struct volume_size size = {.exact = true, .counted = true};
    struct row_key prefix = row_key_1(TABLE_VOLUME_SIZE, range.origin);
    for (uint64_t at = range.from; at < range.to;) {
        struct row_key key = row_key_2(TABLE_VOLUME_SIZE, range.origin, at + 1);
        struct size_row row = {.from = UINT64_MAX, .to = UINT64_MAX};
        kv_iterator_seek(rows, row_key_slice(&key));
        if (kv_iterator_valid(rows) &&
            slice_starts_with(kv_iterator_key(rows), row_key_slice(&prefix)))
            TRY(decode_with_key(kv_iterator_key(rows), kv_iterator_value(rows), &row));
        TRY(kv_iterator_error(rows));
        bool covers = row.from <= at;
        uint64_t end = covers ? row.to : row.from;
        struct volume_range part = {range.origin, at, end < range.to ? end : range.to};
        bool is_outdated = read->wants_padding && !row.has_padding;
        if (row.from == part.from && row.to == part.to &&
            (!is_outdated || row.size.blocks >= FEW_BLOCKS)) {
            volume_size_merge(&size, row.size);
            size.counted &= !is_outdated;
        } else {
            TRY(add_scanned(read, part, covers ? &row : NULL, &size));
        }
        at = part.to;
    }
    *out_size = size;
    return OK;
}

enum err state_volume_sizes(struct lane *lane, struct state *state,
                            const struct volume_range *ranges, uint32_t count, bool wants_padding,
                            struct volume_size *out_sizes)
{
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    struct size_read read = {
        .lane = lane, .state = state, .snapshot = snapshot, .wants_padding = wants_padding};
    struct row_key table = row_key_table(TABLE_VOLUME_SIZE);
    AUTO(kv_iterator) rows = read_prefix(lane, state, snapshot, &table);
    for (uint32_t i = 0; i < count; i++)
        TRY(read_size(&read, rows, ranges[i], &out_sizes[i]));
    return OK;
}

DEFINE_APPLY(VOLUME_COUNT, apply_volume_count(change, command->range))
