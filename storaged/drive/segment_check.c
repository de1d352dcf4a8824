/* See segment_check.h. */
#include "segment_check.h"

#include "bad_marks.h"
#include "base/log.h"
#include "base/mem.h"
#include "drive_inventory.h"
#include "read_around.h"
#include <inttypes.h>

/* Of each tick. A hard disk checks three segments in that time, or 20 TB in two hours. */
#define CHECK_NS (40 * IO_NS_PER_MS)

/* Streams end in any order, so an intact record says little about those just before it. */
enum { STREAMS_CHECKED = 8 };

struct segment_identity segment_identity_of_row(const struct drive *drive,
                                                const struct segment_row *row)
{
    struct segment_identity identity = {.drive = drive->superblock->drive, .segment = row->segment};
    memcpy(identity.cluster_id, drive->superblock->node.cluster_id, sizeof identity.cluster_id);
    memcpy(identity.nonce, row->nonce, RECORD_NONCE_BYTES);
    return identity;
}

static void ignore_unreadable(void *context, uint64_t offset)
{
    (void)context, (void)offset;
}

enum err segment_read_header(struct io *io, struct drive *drive, uint64_t id,
                             const struct segment_header *known, struct segment_header *out)
{
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(drive, id, path);
    AUTO(file) file = NULL;
    TRY(io_open(io, path, FILE_DIRECT, &file));
    AUTO(buf) buf = buf_new(SEGMENT_HEADER_BYTES);
    size_t bytes = 0;
    uint32_t left = SEGMENT_HEADER_BYTES / RECORD_ALIGN_BYTES; /* one whole copy is enough */
    TRY(read_around(io, file, buf, 0, SEGMENT_HEADER_BYTES, &left, ignore_unreadable, NULL,
                    &bytes));
    enum err err = segment_header_decode(slice_of(buf->data, bytes), out);
    bool ours = err == OK && out->identity.segment == id &&
                memcmp(out->identity.drive.bytes, drive->superblock->drive.bytes, 16) == 0 &&
                memcmp(out->identity.cluster_id, drive->superblock->node.cluster_id, 16) == 0 &&
                (known == NULL ||
                 memcmp(out->identity.nonce, known->identity.nonce, RECORD_NONCE_BYTES) == 0);
    if (ours || err == ERR_UNSUPPORTED)
        return err;
    if (err == OK)
        return FAIL(ERR_MISMATCH, "segment file was replaced by another path=%s", path);
    if (known != NULL) {
        log_error("recovery: segment header is damaged, using the index instead path=%s", path);
        *out = *known;
        return OK;
    }
    struct file_info info;
    TRY(io_file_info(io, file, &info));
    if (info.bytes <= SEGMENT_HEADER_BYTES)
        return ERR_NOT_FOUND;
    return err;
}

/* The mark is stored because sealing extends the file again, which hides a truncation. A record
 * that lacks only its header or footer stays readable with the checksums of the index. */
static enum err verify(struct io *io, struct drive *drive, const struct segment_file *segment,
                       const struct segment_entry *record, bool is_truncated, bool *out_is_bad)
{
    struct shard_key key = {.block = record->block, .slot = record->slot};
    struct place place;
    *out_is_bad = true;
    enum err err = drive_index_find(io, drive, &key, &place);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (place.bad || place.segment != segment->identity.segment || place.offset != record->offset)
        return OK;
    if (is_truncated) { /* zeros can also be a deleted record, which the comparison tells */
        log_error("recovery: a stored record is beyond the end of its file directory=%s "
                  "segment=%" PRIu64 " offset=%" PRIu64,
                  drive->directory, place.segment, record->offset);
        inventory_note_loss(io, drive);
    }
    TRY(bad_mark_review(io, drive, &key, &place));
    *out_is_bad = place.bad;
    drive->needs_inventory |= place.bad; /* a comparison may have passed the row meanwhile */
    return OK;
}

/* An unreadable block proves nothing, and is left to readers and the scrub. */
static bool is_zero_block(struct io *io, struct file *file, uint64_t offset)
{
    AUTO(buf) buf = buf_new(RECORD_ALIGN_BYTES);
    size_t bytes = 0;
    return io_read(io, file, buf, 0, RECORD_ALIGN_BYTES, offset, &bytes) == OK &&
           bytes == RECORD_ALIGN_BYTES && buf->data[0] == 0 &&
           memcmp(buf->data, buf->data + 1, bytes - 1) == 0;
}

/* A file that was copied before its index has preallocated zeros in place of the last records. A
 * payload can end in zeros too, so they only select the records that are verified. */
static enum err mark_unwritten(struct io *io, struct drive *drive, struct segment_file *segment,
                               const char *path, const struct segment_entry *entries,
                               uint32_t count)
{
    AUTO(file) file = NULL;
    TRY(io_open(io, path, FILE_DIRECT, &file));
    uint32_t wanted = segment->kind == SEGMENT_STREAMED ? STREAMS_CHECKED : 1;
    for (uint32_t written = 0; count > 0 && written < wanted;) {
        const struct segment_entry *record = &entries[--count];
        bool is_bad = false;
        bool ends_in_zeros =
            is_zero_block(io, file, record->offset + record->bytes - RECORD_ALIGN_BYTES);
        if (ends_in_zeros)
            TRY(verify(io, drive, segment, record, false, &is_bad));
        /* A payload of zeros is valid even if it was never written, but its header is not. */
        written += !ends_in_zeros || (!is_bad && !is_zero_block(io, file, record->offset));
    }
    return OK;
}

enum err segment_check_length(struct io *io, struct drive *drive, struct segment_file *segment)
{
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(drive, segment->identity.segment, path);
    struct file_info info;
    TRY(io_stat(io, path, &info));
    AUTO_FREE struct segment_entry *entries = NULL;
    uint32_t count = 0;
    TRY(drive_index_entries(io, drive, segment->identity.segment, &entries, &count));
    while (count > 0 && entries[count - 1].offset + entries[count - 1].bytes > info.bytes)
        TRY(verify(io, drive, segment, &entries[--count], true, &(bool){false}));
    if (count > 0 &&
        (segment->state == SEGMENT_SEALED || atomic_load(&drive->health.is_unverified)))
        TRY(mark_unwritten(io, drive, segment, path, entries, count));
    return OK;
}

static enum err examine(struct io *io, struct drive *drive, const struct segment_file *segment,
                        enum segment_finding *out_finding)
{
    struct segment_header known = {.identity = segment->identity, .kind = segment->kind};
    struct segment_header header;
    char path[DRIVE_PATH_BYTES_MAX];
    struct file_info info = {0};
    drive_segment_path(drive, segment->identity.segment, path);
    enum err err = segment_read_header(io, drive, segment->identity.segment, &known, &header);
    if (err == OK)
        err = io_stat(io, path, &info);
    if (err == OK)
        *out_finding = info.bytes != segment->end ? SEGMENT_RESIZED : SEGMENT_INTACT;
    else if (err == ERR_MISMATCH || err == ERR_NOT_FOUND || err == ERR_UNSUPPORTED)
        *out_finding = SEGMENT_UNUSABLE;
    else
        return err;
    return OK;
}

enum err segment_check(struct io *io, struct drive *drive, struct segment_file *segment)
{
    enum segment_finding unchecked = SEGMENT_UNCHECKED;
    enum segment_finding finding = atomic_load(&segment->finding);
    if (finding == SEGMENT_UNCHECKED) {
        TRY(examine(io, drive, segment, &finding));
        (void)atomic_compare_exchange_strong(&segment->finding, &unchecked, finding);
    }
    if (finding == SEGMENT_UNUSABLE)
        return FAIL(ERR_CORRUPT, "unusable file of segment=%" PRIu64, segment->identity.segment);
    return OK;
}

/* Its row is stored as unsealed, so every later start examines the file and may take it back. */
static enum err give_up(struct io *io, struct drive *drive, struct segment_file *segment)
{
    drive_check_mount(io, drive); /* an unmounted drive has lost nothing */
    TRY(drive_check(drive));
    log_error("drive: a segment file is missing or was replaced, leaving it unchanged directory=%s "
              "segment=%" PRIu64,
              drive->directory, segment->identity.segment);
    inventory_note_absent(drive, segment->identity.segment);
    pthread_mutex_lock(&drive->mutex);
    drive_segment_remove(drive, segment);
    segment->state = SEGMENT_CLOSING;
    segment->watermark = SEGMENT_HEADER_BYTES;
    pthread_mutex_unlock(&drive->mutex);
    inventory_note_loss(io, drive);
    return drive_index_put_segment(io, drive, segment);
}

static enum err resolve(struct io *io, struct drive *drive, struct segment_file *segment)
{
    enum err err = segment_check(io, drive, segment);
    enum segment_finding finding = atomic_load(&segment->finding);
    if (finding == SEGMENT_UNUSABLE)
        return give_up(io, drive, segment);
    if (finding != SEGMENT_RESIZED)
        return err;
    TRY(segment_check_length(io, drive, segment));
    atomic_store(&segment->finding, SEGMENT_INTACT);
    return OK;
}

/* A segment with a finding, or else the newest unchecked one; with a use. */
static struct segment_file *next_to_resolve(struct drive *drive)
{
    struct segment_file *found = NULL;
    enum segment_finding worst = SEGMENT_INTACT;
    pthread_mutex_lock(&drive->mutex);
    for (uint32_t i = drive->segment_count; i-- > 0;) {
        enum segment_finding finding = atomic_load(&drive->segments[i]->finding);
        if (finding > worst) {
            found = drive->segments[i];
            worst = finding;
        }
    }
    if (found != NULL)
        found->users++;
    pthread_mutex_unlock(&drive->mutex);
    return found;
}

void segment_check_some(struct io *io, struct drive *drive)
{
    uint64_t until_ns = io_now_ns(io) + CHECK_NS;
    enum err err = OK;
    while (drive->has_unchecked && err == OK && io_now_ns(io) < until_ns) {
        struct segment_file *segment = next_to_resolve(drive);
        drive->has_unchecked = segment != NULL;
        if (segment != NULL)
            err = resolve(io, drive, segment);
        drive_segment_release(drive, segment);
    }
    if (err == ERR_IO) /* of the file system: an unreadable header alone is no error */
        drive_fence(drive, "segment check", err);
}
