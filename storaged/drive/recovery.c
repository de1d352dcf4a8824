/* Scanning what an earlier start left: see recovery.h. */
#include "recovery.h"

#include "base/array.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/text_list.h"
#include "drive_inventory.h"
#include "read_around.h"
#include "segment_check.h"
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    READ_BYTES = 1 << 20,
    EVENTS_BATCH = 256,
    NOTE_SCANNING = 17, /* not empty until all segments have been scanned */
    NAMES_BYTES_MAX = 64 << 20,
    UNREADABLE_BLOCKS_MAX = 32, /* of one segment; each may take the device seconds */
};

/* One segment being looked through. */
struct recovery {
    struct drive *drive;
    struct segment_file *segment;
    struct segment_scan scan;
    struct index_entry events[EVENTS_BATCH];
    uint32_t event_count;
    uint64_t *offsets; /* of all records found, rising: compared with the trailer */
    uint32_t offset_count, offset_capacity;
    uint64_t *bad_offsets;
    uint32_t bad_count, bad_capacity;
    struct segment_extent *dead; /* reserved bytes that never became a record */
    uint32_t dead_count, dead_capacity;
    uint32_t unreadable_left; /* blocks; more of them and the drive is no good */
};

static void note_unfinished(struct recovery *recovery, uint64_t offset, uint64_t bytes)
{
    ARRAY_APPEND(recovery->dead, recovery->dead_count, recovery->dead_capacity,
                 (struct segment_extent){offset, bytes, EXTENT_DEAD});
}

/* I420: this precedes the seal, after which no start scans the segment again. */
static enum err punch_unfinished(struct io *io, struct recovery *recovery)
{
    assert(!recovery->segment->has_unread); /* a footer may be what could not be read */
    enum err err = drive_punch_dead(io, recovery->drive, recovery->segment, recovery->dead,
                                    recovery->dead_count);
    return err == ERR_NO_SPACE ? OK : err; /* a full drive must still open */
}

static void on_event(void *context, const struct segment_event *event)
{
    struct recovery *recovery = context;
    if (event->kind == SEGMENT_UNFINISHED) {
        note_unfinished(recovery, event->offset, event->bytes);
        return;
    }
    assert(recovery->event_count < EVENTS_BATCH);
    bool bad = event->kind == SEGMENT_BAD;
    if (bad)
        ARRAY_APPEND(recovery->bad_offsets, recovery->bad_count, recovery->bad_capacity,
                     event->offset);
    ARRAY_APPEND(recovery->offsets, recovery->offset_count, recovery->offset_capacity,
                 event->offset);
    struct index_entry *entry = &recovery->events[recovery->event_count++];
    entry->key = (struct shard_key){.block = event->record->block, .slot = event->record->slot};
    entry->place =
        place_of_record(event->record, recovery->segment->identity.segment, event->bytes);
    entry->place.bad = bad;
}

static enum err put_events(struct io *io, struct recovery *recovery)
{
    if (recovery->event_count == 0)
        return OK;
    TRY(drive_index_restore(io, recovery->drive, recovery->segment, recovery->events,
                            recovery->event_count));
    recovery->event_count = 0;
    return OK;
}

static void note_unreadable(void *context, uint64_t offset)
{
    struct recovery *recovery = context;
    recovery->segment->has_unread = true;
    log_error("recovery: cannot read part of a segment directory=%s segment=%" PRIu64
              " offset=%" PRIu64,
              recovery->drive->directory, recovery->segment->identity.segment, offset);
}

static enum err read_blocks(struct io *io, struct recovery *recovery, struct file *file,
                            struct buf *buf, uint64_t offset, size_t bytes, size_t *out_bytes)
{
    return read_around(io, file, buf, offset, bytes, &recovery->unreadable_left, note_unreadable,
                       recovery, out_bytes);
}

static enum err scan_file(struct io *io, struct recovery *recovery, struct file *file)
{
    AUTO(buf) buf = buf_new(READ_BYTES);
    for (uint64_t data_end = 0;;) {
        size_t bytes = READ_BYTES;
        skip_hole(io, file, &recovery->scan, &data_end, &bytes);
        TRY(read_blocks(io, recovery, file, buf, recovery->scan.position, bytes, &bytes));
        if (bytes == 0)
            break;
        /* At most one event for each block fed, and room for what was begun before. */
        for (size_t at = 0; at < bytes; at += (EVENTS_BATCH - 8) / 2 * RECORD_ALIGN_BYTES) {
            TRY(put_events(io, recovery));
            segment_scan_feed(&recovery->scan,
                              slice_first(slice_of(buf->data + at, bytes - at),
                                          (EVENTS_BATCH - 8) / 2 * RECORD_ALIGN_BYTES));
        }
    }
    TRY(put_events(io, recovery));
    segment_scan_finish(&recovery->scan);
    return put_events(io, recovery);
}

/* A record that the trailer lists and the scan did not find: punched when there are zeros, else its
 * header rotted. */
static enum err check_entry(struct io *io, struct recovery *recovery, struct file *file,
                            const struct segment_entry *entry)
{
    assert(recovery->event_count < EVENTS_BATCH);
    AUTO(buf) buf = buf_new(RECORD_ALIGN_BYTES);
    size_t bytes = 0;
    TRY(read_blocks(io, recovery, file, buf, entry->offset, RECORD_ALIGN_BYTES, &bytes));
    if (bytes == 0 || (buf->data[0] == 0 && memcmp(buf->data, buf->data + 1, bytes - 1) == 0))
        return OK;
    ARRAY_APPEND(recovery->bad_offsets, recovery->bad_count, recovery->bad_capacity, entry->offset);
    recovery->events[recovery->event_count++] =
        (struct index_entry){.key = {.block = entry->block, .slot = entry->slot},
                             .place = {.segment = recovery->segment->identity.segment,
                                       .offset = entry->offset,
                                       .bytes = entry->bytes,
                                       .kind = (enum record_kind)recovery->segment->kind,
                                       .data_shards = 1,
                                       .unit_bytes = RECORD_ALIGN_BYTES,
                                       .bad = true}};
    return recovery->event_count == EVENTS_BATCH ? put_events(io, recovery) : OK;
}

/* Entries are in the order in which the records became durable. */
static enum err check_trailer(struct io *io, struct recovery *recovery, struct file *file,
                              uint64_t from)
{
    for (uint32_t i = 0; i < segment_scan_entries(&recovery->scan); i++) {
        struct segment_entry entry = segment_scan_entry(&recovery->scan, i);
        bool found = entry.offset < from ||
                     (recovery->offset_count > 0 &&
                      bsearch(&entry.offset, recovery->offsets, recovery->offset_count,
                              sizeof entry.offset, segment_compare_offsets) != NULL);
        if (!found)
            TRY(check_entry(io, recovery, file, &entry));
    }
    return put_events(io, recovery);
}

static void report(struct io *io, const struct recovery *recovery)
{
    const char *directory = recovery->drive->directory;
    uint64_t segment = recovery->segment->identity.segment;
    const struct segment_scan *scan = &recovery->scan;
    if (recovery->segment->has_unread)
        inventory_note_loss(io, recovery->drive);
    for (uint32_t i = 0; i < recovery->bad_count; i++) {
        uint64_t offset = recovery->bad_offsets[i];
        if (scan->sealed || offset < scan->durable_offset) {
            inventory_note_loss(io, recovery->drive);
            /* An earlier start may have sealed a torn write. The inventory gives the verdict. */
            log_info("recovery: found an invalid record directory=%s segment=%" PRIu64
                     " offset=%" PRIu64,
                     directory, segment, offset);
        } else {
            log_info("recovery: found a write torn by a crash directory=%s segment=%" PRIu64
                     " offset=%" PRIu64,
                     directory, segment, offset);
        }
    }
    if (scan->damaged_from != UINT64_MAX)
        log_warn("recovery: invalid data between intact records directory=%s segment=%" PRIu64
                 " offset=%" PRIu64,
                 directory, segment, scan->damaged_from);
}

/* A stream is synced only at its end, so a power cut can take the header that tells how much it had
 * reserved. Below the durable offset, unknown bytes are damage instead, and stay. */
static void note_torn_streams(struct recovery *recovery, const struct segment_entry *entries,
                              uint32_t count, uint64_t end)
{
    uint64_t from = recovery->segment->watermark;
    if (from < recovery->scan.durable_offset)
        from = recovery->scan.durable_offset;
    for (uint32_t i = 0; i <= count; i++) {
        uint64_t to = i < count ? entries[i].offset : end;
        if (to > from)
            note_unfinished(recovery, from, to - from);
        if (i < count && to + entries[i].bytes > from)
            from = to + entries[i].bytes;
    }
}

/* Entries come by offset from the index, which now has all of them. */
static enum err seal(struct io *io, struct recovery *recovery)
{
    struct drive *drive = recovery->drive;
    struct segment_file *segment = recovery->segment;
    if (recovery->scan.sealed && !segment->has_unread) {
        /* A power cut can keep the trailer and lose the truncation of the zeros after it. */
        uint64_t used_end = recovery->scan.used_end;
        if (recovery->scan.position > used_end)
            note_unfinished(recovery, used_end, recovery->scan.position - used_end);
        TRY(punch_unfinished(io, recovery));
        pthread_mutex_lock(&drive->mutex);
        segment->state = SEGMENT_SEALED;
        segment->end = recovery->scan.position;
        segment->watermark = segment->end;
        pthread_mutex_unlock(&drive->mutex);
        return drive_index_put_segment(io, drive, segment);
    }
    struct segment_entry *entries = NULL;
    uint32_t count = 0;
    TRY(drive_index_entries(io, drive, segment->identity.segment, &entries, &count));
    uint64_t end = recovery->scan.used_end;
    if (count > 0 && entries[count - 1].offset + entries[count - 1].bytes > end)
        end = entries[count - 1].offset + entries[count - 1].bytes;
    if (segment->has_unread) {
        /* For drive_tidy_segments, which seals it later. */
        segment->entries = entries;
        segment->entries_count = segment->entries_capacity = count;
        segment->end = end;
        return drive_index_put_segment(io, drive, segment);
    }
    if (segment->kind == SEGMENT_STREAMED && count < SEGMENT_ENTRIES_MAX) /* all are listed */
        note_torn_streams(recovery, entries, count, end);
    enum err err = punch_unfinished(io, recovery);
    if (err == OK)
        err = drive_segment_seal(io, drive, segment, entries, count, end);
    mem_free(entries);
    return err;
}

static enum err scan_segment(struct io *io, struct drive *drive, struct segment_file *segment)
{
    assert(segment->state == SEGMENT_CLOSING); /* I370, and nothing is appended meanwhile */
    struct file *file = NULL;
    TRY(drive_segment_file(io, drive, segment, true, &file));
    struct recovery *recovery = mem_new(struct recovery);
    recovery->unreadable_left = UNREADABLE_BLOCKS_MAX;
    recovery->drive = drive;
    recovery->segment = segment;
    uint64_t from = segment->watermark;
    segment_scan_init(&recovery->scan, &segment->identity, from, on_event, recovery);
    enum err err = scan_file(io, recovery, file);
    if (err == OK)
        err = check_trailer(io, recovery, file, from);
    if (err == OK && !drive->is_read_only) {
        report(io, recovery);
        err = seal(io, recovery);
    }
    segment_scan_deinit(&recovery->scan);
    mem_free(recovery->offsets);
    mem_free(recovery->bad_offsets);
    mem_free(recovery->dead);
    mem_free(recovery);
    return err;
}

/* --- which segments there are --- */

static const struct segment_row *find_row(const struct segment_row *rows, uint32_t count,
                                          uint64_t segment)
{
    for (uint32_t low = 0, high = count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (rows[middle].segment == segment)
            return &rows[middle];
        if (rows[middle].segment < segment)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static enum err take_segment(struct io *io, struct drive *drive, uint64_t id,
                             const struct segment_row *row)
{
    struct segment_header header = {.kind = SEGMENT_ONE_SHOT};
    if (row != NULL)
        header = (struct segment_header){.identity = segment_identity_of_row(drive, row),
                                         .kind = row->kind};
    struct segment_header known = header;
    bool is_sealed = row != NULL && row->sealed;
    enum err err =
        is_sealed ? OK : segment_read_header(io, drive, id, row != NULL ? &known : NULL, &header);
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(drive, id, path);
    if (err == ERR_NOT_FOUND) /* its header was never durable, so nothing in it was */
        return drive->is_read_only ? OK : io_unlink(io, path);
    if (err == ERR_CORRUPT || err == ERR_MISMATCH) {
        log_error("recovery: cannot read a segment, leaving it unchanged path=%s cause=\"%s\"",
                  path, err_text(err));
        return OK;
    }
    TRY(err);
    struct segment_file *segment = mem_new(struct segment_file);
    *segment = (struct segment_file){.identity = header.identity,
                                     .kind = header.kind,
                                     .state = SEGMENT_CLOSING,
                                     .end = SEGMENT_HEADER_BYTES,
                                     .watermark = SEGMENT_HEADER_BYTES,
                                     .users = 1};
    if (row != NULL) {
        segment->end = row->end;
        segment->watermark = row->watermark;
        segment->live_bytes = row->live_bytes;
        segment->live_count = row->live_count;
    }
    if (is_sealed) {
        segment->state = SEGMENT_SEALED;
        segment->finding = SEGMENT_UNCHECKED;
        drive->has_unchecked = true;
    }
    drive_segment_insert(drive, segment);
    err = row == NULL || is_sealed ? OK : segment_check_length(io, drive, segment);
    if (err == OK && !is_sealed)
        err = scan_segment(io, drive, segment);
    drive_segment_release(drive, segment);
    return err;
}

static void report_missing(struct drive *drive, const struct segment_row *rows, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct segment_file *segment = drive_segment_acquire(drive, rows[i].segment);
        if (segment == NULL && rows[i].live_count > 0)
            log_error("recovery: a segment file is missing directory=%s segment=%" PRIu64
                      " records=%" PRIu64,
                      drive->directory, rows[i].segment, rows[i].live_count);
        /* An open segment can have had records that the index does not count yet. */
        if (segment == NULL && (rows[i].live_count > 0 || !rows[i].sealed))
            inventory_note_absent(drive, rows[i].segment);
        drive_segment_release(drive, segment);
    }
}

static enum err list_segments(struct io *io, const struct drive *drive, struct bytes *out_names)
{
    AUTO_STRING path = mem_format("%s/segments", drive->directory);
    return io_list_directory(io, path, out_names);
}

/* The note only decides whether a start waits. Segments without a row are scanned in any case. */
enum err drive_plan_recovery(struct io *io, struct drive *drive, bool is_index_new,
                             bool *out_scans_all)
{
    AUTO_VALUE(bytes) found = {.max = NAMES_BYTES_MAX};
    if (is_index_new)
        TRY(list_segments(io, drive, &found));
    else
        (void)drive_index_get_note(io, drive, NOTE_SCANNING, &found); /* usually there is none */
    *out_scans_all = found.bytes > 0;
    if (!*out_scans_all)
        return OK;
    log_warn("recovery: scanning every segment directory=%s", drive->directory);
    if (drive_index_put_note(io, drive, NOTE_SCANNING, SLICE_LITERAL("1")) == OK)
        (void)drive_index_flush(io, drive); /* the scan meets the same error */
    return OK;
}

enum err drive_recover(struct io *io, struct drive *drive)
{
    const struct segment_row *rows = drive->rows;
    uint32_t row_count = drive->row_count;
    inventory_note_open(io, drive);
    for (uint32_t i = 0; i < row_count; i++) {
        if (rows[i].segment >= drive->segment_next)
            drive->segment_next = rows[i].segment + 1;
    }
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(list_segments(io, drive, &names));
    TEXT_LIST_EACH (name, &names) {
        uint64_t id = 0;
        if (segment_parse_name(name, &id))
            TRY(take_segment(io, drive, id, find_row(rows, row_count, id)));
        else
            log_warn("recovery: ignoring a file that is not a segment directory=%s name=%s",
                     drive->directory, name);
    }
    report_missing(drive, rows, row_count);
    inventory_decide(io, drive);
    mem_free(TAKE(drive->rows));
    /* If this fails, the next scan finds nothing to do. */
    if (atomic_load(&drive->health.is_indexing))
        (void)drive_index_put_note(io, drive, NOTE_SCANNING, SLICE_LITERAL(""));
    enum err err = drive_index_flush(io, drive);
    if (err != ERR_NO_SPACE) /* the next start finds the same again */
        TRY(err);
    if (atomic_exchange(&drive->health.is_indexing, false))
        log_info("recovery: the index is rebuilt directory=%s", drive->directory);
    return OK;
}
