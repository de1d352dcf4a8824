/* Volumes of two histories; see state_catalog.h.
 *
 * Only completed moves and re-encodings are merged. A retirement is not, because the root may list
 * objects that the lost history had deleted; the coordinator repeats it after the hold. */
#include "state_catalog.h"

#include "apply.h"
#include "meta/features.h"
#include "meta/incarnation.h"
#include "state_range.h"
#include "state_recovery.h"
#include "state_reencode.h"

#include <inttypes.h>

enum { CANCELLED_EPOCH = 2 }; /* a volume that retires after its job has committed is beyond it */

static enum err volume_read(struct change *change, uint64_t id, struct volume_row *out_row)
{
    struct row_key key = row_key_1(TABLE_VOLUME, id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, &key, volume_row, &value, out_row);
}

/* Hosts recognize a changed row by its epoch. */
static void write_sealed(struct change *change, struct volume_row *row)
{
    struct row_key key = row_key_1(TABLE_VOLUME, row->volume.id);
    row->volume.epoch++;
    row->volume.sealed = true;
    if (row->volume.state == VOLUME_OPEN)
        row->volume.state = VOLUME_SEALED;
    CHANGE_WRITE(change, &key, volume_row, row);
}

static void drop_repair(struct volume *volume)
{
    volume->state = VOLUME_SEALED;
    volume->repair = (struct volume_repair){.id = 0};
}

static bool stores_blocks(const struct volume *volume)
{
    return volume->state != VOLUME_FILLING && volume->state != VOLUME_RETIRED;
}

static unsigned slot_count(const struct volume *volume)
{
    return (unsigned)volume->data_shards + volume->parity_shards;
}

/* --- the two rules --- */

enum err catalog_seal_volumes(struct change *change)
{
    if (!change_has_feature(change, FEATURE_CATALOG_MERGE))
        return change->broken;
    struct row_key prefix = row_key_table(TABLE_VOLUME);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        struct volume_row row;
        struct result unused;
        TRY(change_check(change, volume_row_decode(scan.value, &row)));
        if (row.volume.state == VOLUME_FILLING)
            TRY(apply_reencode_cancel(change, &(struct reencode_outcome){.job = row.volume.id},
                                      &unused));
        else if (!row.volume.sealed)
            write_sealed(change, &row);
    }
    return change->broken;
}

enum err catalog_raise_epoch(struct change *change, struct volume *volume)
{
    uint64_t first = change->applied.volume_id >> EPOCH_ID_BITS << EPOCH_ID_BITS;
    if (volume->epoch < first && change_has_feature(change, FEATURE_CATALOG_MERGE))
        volume->epoch = first;
    return change->broken;
}

/* The first rule did not apply to a recovery below FEATURE_LEVEL_11. */
static enum err check_not_leased_after(const struct volume_row *row, uint64_t term)
{
    uint64_t lease_term = row->next_sequence >> TERM_SEQUENCES_BITS;
    if (lease_term >> META_EPOCH_TERM_BITS > term >> META_EPOCH_TERM_BITS)
        return FAIL(ERR_MISMATCH, "both histories have changed volume=%" PRIu64, row->volume.id);
    return OK;
}

/* --- moves --- */

static bool repeats_a_drive(const struct volume *volume)
{
    for (unsigned slot = 0; slot < slot_count(volume); slot++) {
        for (unsigned other = 0; other < slot; other++) {
            if (drive_id_equal(&volume->slots[slot], &volume->slots[other]))
                return true;
        }
    }
    return false;
}

static uint64_t last_move(const struct volume *volume)
{
    uint64_t epoch = 0;
    for (unsigned slot = 0; slot < slot_count(volume); slot++)
        epoch = volume->slot_epochs[slot] > epoch ? volume->slot_epochs[slot] : epoch;
    return epoch;
}

static enum err merge_slots(struct change *change, uint64_t term, const struct volume_row *own,
                            const struct volume *lost)
{
    if (lost->data_shards != own->volume.data_shards ||
        lost->parity_shards != own->volume.parity_shards)
        return FAIL(ERR_MISMATCH, "both histories have created volume=%" PRIu64, lost->id);
    struct volume_row row = *own;
    struct volume *merged = &row.volume;
    bool has_moved = false;
    for (unsigned slot = 0; slot < slot_count(lost); slot++) {
        if (lost->slot_epochs[slot] <= merged->slot_epochs[slot])
            continue;
        merged->slots[slot] = lost->slots[slot];
        merged->slot_epochs[slot] = lost->slot_epochs[slot];
        has_moved = true;
    }
    /* I25. The later move could read every block, so its layout suffices. */
    if (repeats_a_drive(merged)) {
        has_moved = last_move(lost) > last_move(&own->volume);
        memcpy(merged->slots, lost->slots, sizeof merged->slots);
        memcpy(merged->slot_epochs, lost->slot_epochs, sizeof merged->slot_epochs);
    }
    if (!has_moved && lost->epoch <= own->volume.epoch)
        return OK;
    if (has_moved) {
        TRY(check_not_leased_after(own, term));
        drop_repair(merged);
    } else {
        row = *own;
    }
    /* The collector leaves records of epochs above the volume's alone. */
    merged->epoch = lost->epoch > merged->epoch ? lost->epoch : merged->epoch;
    write_sealed(change, &row);
    return OK;
}

/* --- re-encodings --- */

static enum err cancel_job_of(struct change *change, const struct volume *source)
{
    struct reencode_outcome running = {0};
    struct result unused;
    TRY(volume_range_find_job(change, source, &running.job));
    return running.job != 0 ? apply_reencode_cancel(change, &running, &unused) : OK;
}

/* Record where a stranded block is, unless a retry job has since copied it from there (I130). */
static enum err place_stranded(struct change *change, struct block_id block, uint64_t holder)
{
    struct row_key key = range_key(RANGE_ROW_STRANDED, block.volume, block.sequence);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct volume_row former;
    uint64_t id = 0;
    if (CHANGE_READ(change, &key, number_row, &value, &id) == OK) {
        struct row_key retry = range_key(RANGE_ROW_RETRY, block.volume, id);
        if (id == holder || (id > holder && change_has(change, &retry) == OK))
            return change->broken;
        if (volume_read(change, id, &former) == OK) /* hosts find a retry's source by such a row */
            TRY(cancel_job_of(change, &former.volume));
    }
    CHANGE_WRITE(change, &key, number_row, holder);
    return change->broken;
}

/* A later incarnation could not read these blocks, because `holder` had taken them. */
static enum err adopt_stranded(struct change *change, struct volume_range span, uint64_t holder)
{
    struct row_key prefix = row_key_2(TABLE_RANGE, RANGE_ROW_STRANDED, span.origin);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        uint64_t numbers[3];
        uint64_t source = 0;
        TRY(change_check(change, row_key_read_numbers(scan.key, TABLE_RANGE, 3, numbers)));
        TRY(change_check(change, number_row_decode(scan.value, &source)));
        if (span.from <= numbers[2] && numbers[2] < span.to && source < holder)
            TRY(place_stranded(change, (struct block_id){span.origin, numbers[2]}, holder));
    }
    return change->broken;
}

/* Jobs take prefixes and create volumes with ever higher ids. Where two ranges overlap, the volume
 * with the lower id has therefore given up everything before the end of the overlap (I54). */
static enum err resolve_overlap(struct change *change, struct volume *added,
                                struct volume_row *other)
{
    struct volume_range a = volume_range(added);
    struct volume_range b = volume_range(&other->volume);
    struct volume_range both = {a.origin, a.from > b.from ? a.from : b.from,
                                a.to < b.to ? a.to : b.to};
    if (both.from >= both.to || !stores_blocks(&other->volume))
        return OK;
    if (added->id < other->volume.id) {
        added->range = (struct volume_range){a.origin, both.to, a.to};
        bool is_later = other->volume.id >> EPOCH_ID_BITS > added->id >> EPOCH_ID_BITS;
        return is_later ? adopt_stranded(change, both, added->id) : OK;
    }
    TRY(cancel_job_of(change, &other->volume));
    struct row_key end = range_key(RANGE_ROW_END, b.origin, b.to);
    if (both.to == b.to)
        change_delete(change, &end);
    other->volume.range = (struct volume_range){b.origin, both.to, b.to};
    write_sealed(change, other);
    return reencode_clear_repairs(change, both);
}

static enum err add_volume(struct change *change, uint64_t term, struct volume_row *row)
{
    uint64_t origin = volume_range(&row->volume).origin;
    struct volume_row other;
    if (volume_read(change, origin, &other) == OK) {
        TRY(check_not_leased_after(&other, term));
        TRY(resolve_overlap(change, &row->volume, &other));
    }
    struct row_key prefix = row_key_2(TABLE_RANGE, RANGE_ROW_END, origin);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        uint64_t id = 0;
        TRY(change_check(change, number_row_decode(scan.value, &id)));
        if (volume_read(change, id, &other) == OK)
            TRY(resolve_overlap(change, &row->volume, &other));
    }
    drop_repair(&row->volume);
    write_sealed(change, row);
    volume_range_index(change, &row->volume);
    return change->broken;
}

/* --- rows --- */

static bool has_tombstone(struct change *change, uint64_t id)
{
    struct row_key prefix = row_key_table(TABLE_VOLUME_REMOVED);
    struct row_key before = row_key_1(TABLE_VOLUME_REMOVED, id - 1);
    uint64_t first = 0;
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &before);
    return change_scan_next(&scan) &&
           change_check(change, number_row_decode(scan.value, &first)) == OK && first <= id;
}

enum err catalog_merge_volume(struct change *change, uint64_t term, struct slice value)
{
    struct volume_row lost = {0};
    struct volume_row own;
    const struct volume *volume = &lost.volume;
    if (volume_row_decode(value, &lost) != OK || volume->id == 0 || volume->data_shards == 0 ||
        volume->id > change->applied.volume_id || volume->range.origin > volume->id)
        return FAIL(ERR_INVALID, "invalid volume in a catalog");
    if (!stores_blocks(volume))
        return OK;
    enum err err = volume_read(change, volume->id, &own);
    if (err == ERR_NOT_FOUND)
        return has_tombstone(change, volume->id) ? OK : add_volume(change, term, &lost);
    TRY(err);
    if (stores_blocks(&own.volume))
        return merge_slots(change, term, &own, volume);
    return own.volume.epoch <= CANCELLED_EPOCH ? add_volume(change, term, &lost) : OK;
}

/* The other kinds of rows follow from the volumes. */
enum err catalog_merge_stranded(struct change *change, struct slice key, struct slice value)
{
    uint64_t numbers[3];
    uint64_t id = 0;
    if (row_key_read_numbers(key, TABLE_RANGE, 3, numbers) != OK ||
        number_row_decode(value, &id) != OK)
        return FAIL(ERR_INVALID, "invalid range row in a catalog");
    struct row_key retry = range_key(RANGE_ROW_RETRY, numbers[1], numbers[2]);
    struct volume_row row;
    if (numbers[0] == RANGE_ROW_STRANDED && volume_read(change, id, &row) == OK &&
        stores_blocks(&row.volume) && numbers[2] < volume_range(&row.volume).from)
        return place_stranded(change, (struct block_id){numbers[1], numbers[2]}, id);
    if (numbers[0] == RANGE_ROW_RETRY && volume_read(change, numbers[2], &row) == OK &&
        stores_blocks(&row.volume))
        CHANGE_WRITE(change, &retry, number_row, id);
    return change->broken;
}
