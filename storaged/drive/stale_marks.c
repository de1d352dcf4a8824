/* See stale_marks.h. */
#include "stale_marks.h"

#include "index_rows.h"

#include <assert.h>

static void encode_mark_key(struct bytes *out, uint64_t segment, uint64_t offset)
{
    encode_key_u8(out, TABLE_STALE);
    encode_key_u64(out, segment);
    encode_key_u64(out, offset);
}

/* The bounds spare an idle drive the scan, and a busy one the tombstones of earlier marks. Only the
 * index lane changes them. */
static bool has_marks(const struct drive *drive)
{
    return drive->stale_from < drive->stale_to;
}

void stale_marks_open(struct drive *drive)
{
    drive->stale_from = 0;
    drive->stale_to = UINT64_MAX;
}

void stale_marks_put(struct drive *drive, struct kv_batch *batch, const struct place *place)
{
    AUTO_VALUE(bytes) key = {.max = KEY_BYTES_MAX};
    encode_mark_key(&key, place->segment, place->offset);
    kv_batch_put(batch, bytes_slice(&key), SLICE_LITERAL(""));
    bool is_first = !has_marks(drive);
    if (is_first || place->segment < drive->stale_from)
        drive->stale_from = place->segment;
    if (is_first || place->segment >= drive->stale_to)
        drive->stale_to = place->segment + 1;
}

/* --- listing --- */

/* ERR_NOT_FOUND: the record has been punched, or is valid again. */
static enum err find_stale_record(struct lane *lane, struct drive *drive, struct slice mark,
                                  struct index_record *out_record)
{
    AUTO_VALUE(bytes) key = {.max = KEY_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = ROW_BYTES_MAX};
    encode_key_u8(&key, TABLE_RECORD);
    bytes_append(&key, slice_skip(mark, 1));
    TRY(kv_get(lane, drive->kv, bytes_slice(&key), &value));
    TRY(decode_record_row(bytes_slice(&key), bytes_slice(&value), out_record));
    struct place valid;
    enum err err = get_place(lane, drive, &out_record->key, &valid);
    if (err == OK && place_is_at(&valid, out_record))
        return ERR_NOT_FOUND;
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err list_marked(struct lane *lane, struct index_job *job)
{
    struct drive *drive = job->drive;
    AUTO_VALUE(bytes) from = {.max = KEY_BYTES_MAX};
    AUTO_VALUE(bytes) to = {.max = KEY_BYTES_MAX};
    encode_mark_key(&from, drive->stale_from, 0);
    encode_mark_key(&to, drive->stale_to, 0);
    AUTO(kv_batch) obsolete = kv_batch_new(drive->kv);
    AUTO(kv_iterator) marks =
        kv_iterator_new(lane, drive->kv, NULL, bytes_slice(&from), bytes_slice(&to));
    kv_iterator_seek(marks, bytes_slice(&from));
    for (uint32_t i = 0; i < job->max && kv_iterator_valid(marks); i++) {
        struct slice mark = kv_iterator_key(marks);
        enum err err = find_stale_record(lane, drive, mark, &job->out_records[job->count]);
        if (err == ERR_NOT_FOUND)
            kv_batch_delete(obsolete, mark);
        else
            TRY(err);
        job->count += err == OK;
        kv_iterator_next(marks);
    }
    TRY(kv_iterator_error(marks));
    bool has_more = kv_iterator_valid(marks);
    if (kv_batch_count(obsolete) > 0)
        TRY(kv_write(lane, drive->kv, obsolete));
    if (job->count > 0)
        drive->stale_from = job->out_records[0].segment;
    else if (!has_more)
        drive->stale_from = drive->stale_to;
    return OK;
}

static void list_job(struct lane *lane, void *argument)
{
    struct index_job *job = argument;
    job->err = list_marked(lane, job);
}

enum err stale_marks_list(struct io *io, struct drive *drive, struct index_record *out_records,
                          uint32_t max, uint32_t *out_count)
{
    assert(max > 0);
    struct index_job job = {.drive = drive, .out_records = out_records, .max = max};
    TRY(drive_check(drive));
    if (has_marks(drive))
        TRY(index_change(io, drive, list_job, &job));
    *out_count = job.count;
    return OK;
}

/* --- one mark --- */

static enum err set_mark(struct lane *lane, struct index_job *job, bool is_marked)
{
    AUTO_VALUE(bytes) key = {.max = KEY_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = ROW_BYTES_MAX};
    encode_mark_key(&key, job->place->segment, job->place->offset);
    enum err err = kv_get(lane, job->drive->kv, bytes_slice(&key), &value);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    if ((err == OK) == is_marked)
        return OK;
    AUTO(kv_batch) batch = kv_batch_new(job->drive->kv);
    if (is_marked)
        stale_marks_put(job->drive, batch, job->place);
    else
        kv_batch_delete(batch, bytes_slice(&key));
    return kv_write(lane, job->drive->kv, batch);
}

static void mark_job(struct lane *lane, void *argument)
{
    struct index_job *job = argument;
    job->err = set_mark(lane, job, true);
}

static void unmark_job(struct lane *lane, void *argument)
{
    struct index_job *job = argument;
    job->err = set_mark(lane, job, false);
}

enum err stale_marks_set(struct io *io, struct drive *drive, const struct index_record *record,
                         bool is_marked)
{
    struct place place = {.segment = record->segment, .offset = record->offset};
    struct index_job job = {.drive = drive, .place = &place};
    TRY(drive_check(drive));
    return index_change(io, drive, is_marked ? mark_job : unmark_job, &job);
}
