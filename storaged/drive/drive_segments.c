/* Segment files of a drive, their extents, and their ends. */
#include "base/array.h"
#include "base/log.h"
#include "base/mem.h"
#include "drive.h"
#include "drive_index.h"
#include "runtime/revoke.h"
#include "segment_check.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { TRAILER_WRITE_BYTES = 1 << 20, DEAD_BATCH_MAX = 256 };

void drive_segment_path(const struct drive *drive, uint64_t segment, char *out)
{
    snprintf(out, DRIVE_PATH_BYTES_MAX, "%s/segments/%016" PRIx64 ".seg", drive->directory,
             segment);
}

/* Index of the first segment with id >= `segment`. */
static uint32_t lower_bound(const struct drive *drive, uint64_t segment)
{
    uint32_t low = 0;
    uint32_t high = drive->segment_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (drive->segments[middle]->identity.segment < segment)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct segment_file *drive_segment_find(struct drive *drive, uint64_t segment)
{
    uint32_t at = lower_bound(drive, segment);
    bool found = at < drive->segment_count && drive->segments[at]->identity.segment == segment;
    return found ? drive->segments[at] : NULL;
}

void drive_segment_insert(struct drive *drive, struct segment_file *segment)
{
    pthread_mutex_lock(&drive->mutex);
    uint32_t at = lower_bound(drive, segment->identity.segment);
    assert(drive_segment_find(drive, segment->identity.segment) == NULL);
    ARRAY_GROW(drive->segments, drive->segment_count, drive->segment_capacity);
    memmove(drive->segments + at + 1, drive->segments + at,
            (drive->segment_count - at) * sizeof(struct segment_file *));
    drive->segments[at] = segment;
    drive->segment_count++;
    if (segment->identity.segment >= drive->segment_next)
        drive->segment_next = segment->identity.segment + 1;
    pthread_mutex_unlock(&drive->mutex);
}

void drive_segment_remove(struct drive *drive, struct segment_file *segment)
{
    uint32_t at = lower_bound(drive, segment->identity.segment);
    assert(at < drive->segment_count);
    assert(drive->segments[at] == segment);
    assert(segment->users > 0); /* or nobody would free it */
    assert(segment->extents_count == 0);
    drive->segment_count--;
    memmove(drive->segments + at, drive->segments + at + 1,
            (drive->segment_count - at) * sizeof(struct segment_file *));
    segment->doomed = true;
    list_push_back(&drive->doomed, &segment->doomed_node);
}

struct segment_file *drive_segment_acquire(struct drive *drive, uint64_t id)
{
    pthread_mutex_lock(&drive->mutex);
    struct segment_file *segment = drive_segment_find(drive, id);
    if (segment != NULL) {
        segment->users++;
        segment->used_at = ++drive->use_clock;
    }
    pthread_mutex_unlock(&drive->mutex);
    return segment;
}

void drive_segment_use(struct drive *drive, struct segment_file *segment)
{
    pthread_mutex_lock(&drive->mutex);
    assert(segment->users > 0); /* or it might have been freed */
    segment->users++;
    pthread_mutex_unlock(&drive->mutex);
}

static void close_files(struct drive *drive, struct segment_file *segment)
{
    assert(segment->users == 0);
    if (segment->direct != NULL)
        drive->open_files--;
    if (segment->buffered != NULL)
        drive->open_files--;
    file_close(TAKE(segment->direct));
    file_close(TAKE(segment->buffered));
}

static void segment_free(struct segment_file *segment)
{
    mem_free(segment->extents);
    mem_free(segment->entries);
    mem_free(segment);
}

/* Keep the number of open files bounded: close those of the segment that was used longest ago. */
static void evict_files(struct drive *drive)
{
    while (drive->open_files > DRIVE_HANDLES_MAX) {
        struct segment_file *oldest = NULL;
        for (uint32_t i = 0; i < drive->segment_count; i++) {
            struct segment_file *segment = drive->segments[i];
            bool idle =
                segment->users == 0 && (segment->direct != NULL || segment->buffered != NULL);
            if (idle && (oldest == NULL || segment->used_at < oldest->used_at))
                oldest = segment;
        }
        if (oldest == NULL)
            return;
        close_files(drive, oldest);
    }
}

void drive_segment_release(struct drive *drive, struct segment_file *segment)
{
    if (segment == NULL)
        return;
    pthread_mutex_lock(&drive->mutex);
    assert(segment->users > 0);
    bool last = --segment->users == 0;
    bool gone = last && segment->doomed;
    if (gone) {
        close_files(drive, segment);
        list_remove(&drive->doomed, &segment->doomed_node);
    } else if (last && drive->open_files > DRIVE_HANDLES_MAX) {
        evict_files(drive);
    }
    pthread_mutex_unlock(&drive->mutex);
    if (gone)
        segment_free(segment);
}

static enum err open_file(struct io *io, struct drive *drive, struct segment_file *segment,
                          bool direct, struct file **out_file)
{
    struct file **slot = direct ? &segment->direct : &segment->buffered;
    TRY(segment_check(io, drive, segment));
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(drive, segment->identity.segment, path);
    AUTO(file) opened = NULL;
    /* Sealed ones are punched, so the direct file is always writable; long records are written
     * through the buffered one. */
    TRY(io_open(io, path, FILE_WRITE | (direct ? FILE_DIRECT : FILE_RANDOM), &opened));
    pthread_mutex_lock(&drive->mutex);
    if (*slot == NULL) {
        *slot = TAKE(opened);
        drive->open_files++;
    }
    *out_file = *slot;
    pthread_mutex_unlock(&drive->mutex);
    return OK;
}

enum err drive_segment_file(struct io *io, struct drive *drive, struct segment_file *segment,
                            bool direct, struct file **out_file)
{
    pthread_mutex_lock(&drive->mutex);
    assert(segment->users > 0);
    struct file *file = direct ? segment->direct : segment->buffered;
    pthread_mutex_unlock(&drive->mutex);
    if (file != NULL) {
        *out_file = file;
        return OK;
    }
    TRY(drive_enter(drive));
    enum err err = open_file(io, drive, segment, direct, out_file);
    drive_leave(drive);
    return err;
}

/* Idle appenders and stalled uploads use a segment for any time, so this does not wait for them. */
enum err drive_segments_revoke(struct io *io, struct drive *drive)
{
    pthread_mutex_lock(&drive->mutex);
    AUTO_FREE struct segment_file **all = mem_alloc_array(
        (size_t)drive->segment_count + drive->doomed.count + 1, sizeof(struct segment_file *));
    uint32_t count = 0;
    for (; count < drive->segment_count; count++)
        all[count] = drive->segments[count];
    LIST_EACH(struct segment_file, segment, &drive->doomed, doomed_node)
    {
        all[count++] = segment;
    }
    for (uint32_t i = 0; i < count; i++)
        all[i]->users++;
    pthread_mutex_unlock(&drive->mutex);
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < 2 * count; i++) {
        struct file *file = i % 2 == 0 ? all[i / 2]->direct : all[i / 2]->buffered;
        err = file != NULL ? io_revoke(io, file) : OK;
    }
    for (uint32_t i = 0; i < count; i++)
        drive_segment_release(drive, all[i]);
    return err;
}

/* The next segment with an open file after `name_checked`, wrapping around; with a use. */
static struct segment_file *next_open(struct drive *drive)
{
    struct segment_file *found = NULL;
    pthread_mutex_lock(&drive->mutex);
    uint32_t first = lower_bound(drive, drive->name_checked + 1);
    for (uint32_t i = 0; found == NULL && i < drive->segment_count; i++) {
        struct segment_file *segment = drive->segments[(first + i) % drive->segment_count];
        if (segment->direct != NULL || segment->buffered != NULL) {
            found = segment;
            segment->users++;
        }
    }
    pthread_mutex_unlock(&drive->mutex);
    return found;
}

void drive_check_segment_name(struct io *io, struct drive *drive)
{
    struct segment_file *segment = drive_check(drive) == OK ? next_open(drive) : NULL;
    if (segment == NULL)
        return;
    char path[DRIVE_PATH_BYTES_MAX];
    struct file_info info;
    drive->name_checked = segment->identity.segment;
    drive_segment_path(drive, segment->identity.segment, path);
    /* delete_segment dooms a segment before it removes the file. */
    if (io_stat(io, path, &info) == ERR_NOT_FOUND && !segment->doomed)
        drive_fence(drive, "segment check: a segment file was deleted", ERR_NOT_FOUND);
    drive_segment_release(drive, segment);
}

/* --- making --- */

static enum err write_header(struct io *io, struct file *file, const struct segment_header *header)
{
    AUTO(buf) buf = buf_new(SEGMENT_HEADER_BYTES);
    segment_header_encode(header, buf->data);
    struct io_part part = {.buf = buf, .bytes = SEGMENT_HEADER_BYTES};
    return io_write(io, file, &part, 1, 0, WRITE_DURABLE);
}

static enum err create_segment(struct io *io, struct drive *drive, enum segment_kind kind,
                               struct segment_file **out_segment)
{
    assert(!drive->is_read_only);
    TRY(drive_check(drive));
    pthread_mutex_lock(&drive->mutex);
    uint64_t id = drive->segment_next++;
    pthread_mutex_unlock(&drive->mutex);
    struct segment_header header = {
        .identity = {.drive = drive->superblock->drive, .segment = id},
        .kind = kind,
        .created_ms = io_wall_ms(io),
    };
    memcpy(header.identity.cluster_id, drive->superblock->node.cluster_id, 16);
    io_random(io, header.identity.nonce, sizeof header.identity.nonce);
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(drive, id, path);
    AUTO(file) file = NULL;
    enum err err =
        io_open(io, path, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE | FILE_DIRECT, &file);
    if (err == OK)
        err = write_header(io, file, &header);
    /* The name must be durable before anything in the file is acknowledged. */
    if (err == OK)
        err = io_sync(io, drive->segments_directory);
    if (err != OK) {
        /* A pulled drive has no folder, and retries would choose it again. */
        if (err == ERR_IO || err == ERR_NOT_FOUND)
            drive_fence(drive, "segment creation", err);
        if (err == ERR_NO_SPACE && file != NULL)
            (void)io_unlink(io, path); /* else each try leaves an empty file */
        return err;
    }
    struct segment_file *segment = mem_new(struct segment_file);
    *segment = (struct segment_file){.identity = header.identity,
                                     .kind = kind,
                                     .state = SEGMENT_OPEN,
                                     .end = SEGMENT_HEADER_BYTES,
                                     .watermark = SEGMENT_HEADER_BYTES,
                                     .users = 1,
                                     .dirty = true,
                                     .direct = TAKE(file)};
    drive_segment_insert(drive, segment);
    pthread_mutex_lock(&drive->mutex);
    drive->open_files++;
    pthread_mutex_unlock(&drive->mutex);
    *out_segment = segment;
    return OK;
}

enum err drive_segment_create(struct io *io, struct drive *drive, enum segment_kind kind,
                              struct segment_file **out_segment)
{
    TRY(drive_enter(drive));
    enum err err = create_segment(io, drive, kind, out_segment);
    drive_leave(drive);
    return err;
}

/* --- extents --- */

static void push_extent(struct segment_file *segment, struct segment_extent extent)
{
    if (segment->extents_first + segment->extents_count == segment->extents_capacity) {
        if (segment->extents_first > segment->extents_count) {
            memmove(segment->extents, segment->extents + segment->extents_first,
                    segment->extents_count * sizeof(struct segment_extent));
            segment->extents_first = 0;
        } else {
            segment->extents_capacity =
                segment->extents_capacity == 0 ? 64 : 2 * segment->extents_capacity;
            ARRAY_RESIZE(segment->extents, segment->extents_capacity);
        }
    }
    segment->extents[segment->extents_first + segment->extents_count++] = extent;
}

/* Everything below is durable or punched. */
static uint64_t durable_below(const struct segment_file *segment)
{
    return segment->extents_settled < segment->extents_count
               ? segment->extents[segment->extents_first + segment->extents_settled].offset
               : segment->end;
}

bool drive_segment_reserve(struct drive *drive, struct segment_file *segment, uint64_t bytes,
                           uint64_t *out_offset, uint64_t *out_durable_offset)
{
    assert(bytes > 0); /* an extent is found by its offset */
    assert(bytes % RECORD_ALIGN_BYTES == 0);
    pthread_mutex_lock(&drive->mutex);
    bool fits = segment->state == SEGMENT_OPEN && segment->end + bytes <= drive->segment_bytes &&
                segment->entries_count + segment->extents_count < SEGMENT_ENTRIES_MAX;
    if (fits) {
        *out_offset = segment->end;
        *out_durable_offset = durable_below(segment);
        push_extent(segment, (struct segment_extent){segment->end, bytes, EXTENT_ACTIVE});
        segment->end += bytes;
    }
    pthread_mutex_unlock(&drive->mutex);
    return fits;
}

static struct segment_extent *find_extent(struct segment_file *segment, uint64_t offset)
{
    uint32_t low = 0;
    uint32_t high = segment->extents_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (segment->extents[segment->extents_first + middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    assert(low < segment->extents_count);
    struct segment_extent *extent = &segment->extents[segment->extents_first + low];
    assert(extent->offset == offset);
    return extent;
}

void drive_extent_move(struct segment_file *segment, uint64_t offset, enum extent_state state)
{
    struct segment_extent *extent = find_extent(segment, offset);
    assert(state > extent->state);
    assert((state == EXTENT_DONE) == (extent->state != EXTENT_ACTIVE));
    extent->state = state;
    while (segment->extents_settled < segment->extents_count &&
           segment->extents[segment->extents_first + segment->extents_settled].state >=
               EXTENT_DURABLE)
        segment->extents_settled++;
    while (segment->extents_count > 0 &&
           segment->extents[segment->extents_first].state == EXTENT_DONE) {
        segment->extents_first++;
        segment->extents_count--;
        segment->extents_settled--;
    }
    uint64_t watermark =
        segment->extents_count > 0 ? segment->extents[segment->extents_first].offset : segment->end;
    assert(watermark >= segment->watermark);
    if (watermark != segment->watermark) {
        segment->watermark = watermark;
        segment->dirty = true;
    }
}

/* Make the bytes from `used_bytes` on a dead extent of their own. The mutex is held. */
static void split_off_dead(struct segment_file *segment, uint64_t offset, uint64_t used_bytes)
{
    /* Makes room, and keeps the offsets ordered for the search. */
    push_extent(segment, (struct segment_extent){.offset = segment->end});
    struct segment_extent *extent = find_extent(segment, offset);
    struct segment_extent *last =
        &segment->extents[segment->extents_first + segment->extents_count - 1];
    memmove(extent + 1, extent, (size_t)(last - extent) * sizeof *extent);
    extent[1] =
        (struct segment_extent){offset + used_bytes, extent->bytes - used_bytes, EXTENT_DEAD};
    extent->bytes = used_bytes;
}

void drive_extent_trim(struct drive *drive, struct segment_file *segment, uint64_t offset,
                       uint64_t used_bytes)
{
    assert(used_bytes > 0);
    assert(used_bytes % RECORD_ALIGN_BYTES == 0);
    pthread_mutex_lock(&drive->mutex);
    struct segment_extent *extent = find_extent(segment, offset);
    assert(extent->state == EXTENT_ACTIVE);
    assert(used_bytes <= extent->bytes);
    if (offset + extent->bytes == segment->end) {
        extent->bytes = used_bytes;
        segment->end = offset + used_bytes;
    } else if (used_bytes < extent->bytes) {
        split_off_dead(segment, offset, used_bytes);
    }
    pthread_mutex_unlock(&drive->mutex);
}

void drive_extent_abandon(struct drive *drive, struct segment_file *segment, uint64_t offset,
                          bool was_written)
{
    pthread_mutex_lock(&drive->mutex);
    const struct segment_extent *extent = find_extent(segment, offset);
    assert(extent->state == EXTENT_ACTIVE);
    /* Space that is reserved again stays allocated, which a full drive cannot afford for the rest
     * of a long record. */
    if (!was_written && offset + extent->bytes == segment->end) {
        segment->end = offset;
        segment->extents_count--;
    } else {
        drive_extent_move(segment, offset, EXTENT_DEAD);
    }
    pthread_mutex_unlock(&drive->mutex);
}

void drive_segment_close(struct drive *drive, struct segment_file *segment)
{
    pthread_mutex_lock(&drive->mutex);
    if (segment->state == SEGMENT_OPEN)
        segment->state = SEGMENT_CLOSING;
    pthread_mutex_unlock(&drive->mutex);
}

bool drive_has_unread(struct drive *drive)
{
    bool found = false;
    pthread_mutex_lock(&drive->mutex);
    for (uint32_t i = 0; i < drive->segment_count; i++)
        found |= drive->segments[i]->has_unread;
    pthread_mutex_unlock(&drive->mutex);
    return found;
}

void drive_give_up_unread(struct drive *drive)
{
    pthread_mutex_lock(&drive->mutex);
    for (uint32_t i = 0; i < drive->segment_count; i++)
        drive->segments[i]->has_unread = false;
    pthread_mutex_unlock(&drive->mutex);
}

/* --- sealing, deleting, punching --- */

/* Not durable yet: the sync of the whole seal follows, and until then the scan finds the
 * records. */
static enum err write_trailer(struct io *io, struct file *file, struct slice trailer,
                              uint64_t offset)
{
    AUTO(buf) buf = buf_new(TRAILER_WRITE_BYTES);
    while (trailer.bytes > 0) {
        size_t bytes = trailer.bytes < TRAILER_WRITE_BYTES ? trailer.bytes : TRAILER_WRITE_BYTES;
        memcpy(buf->data, trailer.data, bytes);
        struct io_part part = {.buf = buf, .bytes = bytes};
        TRY(io_write(io, file, &part, 1, offset, 0));
        offset += bytes;
        trailer = slice_skip(trailer, bytes);
    }
    return OK;
}

enum err drive_segment_seal(struct io *io, struct drive *drive, struct segment_file *segment,
                            const struct segment_entry *entries, uint32_t count, uint64_t end)
{
    assert(!drive->is_read_only);
    struct file *file = NULL;
    TRY(drive_segment_file(io, drive, segment, true, &file));
    AUTO_VALUE(bytes) trailer = {.max = RECORD_ALIGN_BYTES + record_align((uint64_t)count * 32)};
    segment_trailer_encode(&segment->identity, end, entries, count, &trailer);
    enum err err = write_trailer(io, file, bytes_slice(&trailer), end);
    end += trailer.bytes;
    if (err == OK)
        err = io_truncate(io, file, end);
    if (err == OK)
        err = io_sync(io, file);
    if (err != OK) {
        if (err == ERR_IO)
            drive_fence(drive, "segment sealing", err);
        return err;
    }
    pthread_mutex_lock(&drive->mutex);
    assert(segment->state != SEGMENT_OPEN);
    assert(segment->extents_count == 0); /* I420: no start scans it again */
    segment->state = SEGMENT_SEALED;
    segment->end = end;
    segment->watermark = end;
    mem_free(segment->entries);
    segment->entries = NULL;
    segment->entries_count = segment->entries_capacity = 0;
    pthread_mutex_unlock(&drive->mutex);
    return drive_index_put_segment(io, drive, segment);
}

/* Nothing in the segment is live, so the file goes as a whole. The rows must be gone durably before
 * the file is, or a row without a file would look like a loss. */
static enum err delete_segment(struct io *io, struct drive *drive, struct segment_file *segment)
{
    TRY(segment_check(io, drive, segment));
    TRY(drive_index_drop_segment(io, drive, segment->identity.segment));
    TRY(drive_index_flush(io, drive));
    pthread_mutex_lock(&drive->mutex);
    drive_segment_remove(drive, segment);
    struct file *held = segment->users > 1 ? segment->direct : NULL;
    pthread_mutex_unlock(&drive->mutex);
    char path[DRIVE_PATH_BYTES_MAX];
    drive_segment_path(drive, segment->identity.segment, path);
    TRY(io_unlink(io, path));
    /* An idle appender keeps a segment that compaction closed open, and with it the space. */
    if (held != NULL && drive->punch_refused)
        TRY(io_truncate(io, held, 0));
    /* A journaling file system reuses the blocks only once the removal is durable. */
    enum err err = io_sync(io, drive->segments_directory);
    if (err == ERR_IO)
        drive_fence(drive, "segment removal", err);
    return err;
}

enum err drive_punch(struct io *io, struct drive *drive, struct segment_file *segment,
                     uint64_t offset, uint64_t bytes)
{
    assert(!drive->is_read_only);
    struct file *file = NULL;
    TRY(drive_segment_file(io, drive, segment, true, &file));
    enum err err = io_punch(io, file, offset, bytes);
    if (err == ERR_UNSUPPORTED) {
        if (!drive->punch_refused)
            log_warn("drive: the file system does not support hole punching; space of deleted "
                     "objects is reclaimed by compaction directory=%s",
                     drive->directory);
        drive->punch_refused = true;
        return OK;
    }
    if (err == ERR_IO)
        drive_fence(drive, "punch", err);
    return err;
}

enum err drive_sync_punches(struct io *io, struct drive *drive, struct segment_file *segment)
{
    struct file *file = NULL;
    enum err err = drive_segment_file(io, drive, segment, true, &file);
    if (err == OK)
        err = io_sync(io, file);
    if (err == ERR_IO)
        drive_fence(drive, "sync after hole punching", err);
    return err;
}

enum err drive_punch_dead(struct io *io, struct drive *drive, struct segment_file *segment,
                          const struct segment_extent *extents, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        assert(extents[i].state == EXTENT_DEAD);
        TRY(drive_punch(io, drive, segment, extents[i].offset, extents[i].bytes));
    }
    return count == 0 || drive->punch_refused ? OK : drive_sync_punches(io, drive, segment);
}

/* The first dead extents of a segment, up to `max`. The mutex is held. */
static uint32_t list_dead(const struct segment_file *segment, struct segment_extent *out,
                          uint32_t max)
{
    uint32_t count = 0;
    for (uint32_t i = segment->extents_settled; i < segment->extents_count && count < max; i++) {
        if (segment->extents[segment->extents_first + i].state == EXTENT_DEAD)
            out[count++] = segment->extents[segment->extents_first + i];
    }
    return count;
}

static enum err reclaim_dead(struct io *io, struct drive *drive, struct segment_file *segment)
{
    struct segment_extent dead[DEAD_BATCH_MAX];
    pthread_mutex_lock(&drive->mutex);
    uint32_t count = list_dead(segment, dead, DEAD_BATCH_MAX);
    pthread_mutex_unlock(&drive->mutex);
    TRY(drive_punch_dead(io, drive, segment, dead, count));
    pthread_mutex_lock(&drive->mutex);
    for (uint32_t i = 0; i < count; i++)
        drive_extent_move(segment, dead[i].offset, EXTENT_DONE);
    pthread_mutex_unlock(&drive->mutex);
    return OK;
}

enum chore { CHORE_NONE, CHORE_PUNCH, CHORE_SEAL, CHORE_DELETE };

/* The mutex is held. */
static enum chore chore_of(const struct segment_file *segment)
{
    struct segment_extent first;
    if (list_dead(segment, &first, 1) > 0)
        return CHORE_PUNCH;
    if (segment->state == SEGMENT_CLOSING && segment->extents_count == 0 && !segment->has_unread)
        return CHORE_SEAL;
    return segment->state == SEGMENT_SEALED && segment->live_count == 0 ? CHORE_DELETE : CHORE_NONE;
}

/* The next segment that has a chore; with a use. */
static struct segment_file *next_to_tidy(struct drive *drive, uint64_t *after,
                                         enum chore *out_chore)
{
    struct segment_file *found = NULL;
    pthread_mutex_lock(&drive->mutex);
    for (uint32_t i = lower_bound(drive, *after); found == NULL && i < drive->segment_count; i++) {
        struct segment_file *segment = drive->segments[i];
        *after = segment->identity.segment + 1;
        *out_chore = chore_of(segment);
        if (*out_chore != CHORE_NONE) {
            found = segment;
            segment->users++;
        }
    }
    pthread_mutex_unlock(&drive->mutex);
    return found;
}

void drive_tidy_segments(struct io *io, struct drive *drive)
{
    enum err err = OK;
    uint64_t after = 0;
    enum chore chore = CHORE_NONE;
    struct segment_file *segment = NULL;
    /* A later chore may free the space that an earlier one lacked. */
    while ((err == OK || err == ERR_NO_SPACE) &&
           (segment = next_to_tidy(drive, &after, &chore)) != NULL) {
        enum err result = OK;
        if (chore == CHORE_PUNCH)
            result = reclaim_dead(io, drive, segment);
        else if (chore == CHORE_SEAL)
            result = drive_segment_seal(io, drive, segment, segment->entries,
                                        segment->entries_count, segment->end);
        else
            result = delete_segment(io, drive, segment);
        drive_segment_release(drive, segment);
        err = result == OK ? err : result;
    }
    if (err != OK && err != ERR_CANCELED && err != ERR_FENCED && err != drive->tidy_err)
        log_warn("drive: segment cleanup failed directory=%s cause=%s", drive->directory,
                 err_text(err));
    drive->tidy_err = err;
}
