/* See bad_marks.h. */
#include "bad_marks.h"

#include "base/log.h"
#include "index_copy.h"
#include "index_rows.h"
#include "record_check.h"
#include <assert.h>
#include <inttypes.h>

/* Repair or the collector may have replaced or removed the row while the record was read. */
static enum err replace_row(struct lane *lane, const struct index_job *job)
{
    struct place stored;
    TRY(get_place(lane, job->drive, job->key, &stored));
    if (stored.segment != job->place->segment || stored.offset != job->place->offset)
        return ERR_NOT_FOUND;
    assert(stored.bytes == job->place->bytes); /* so the counts of the segment stay right */
    AUTO(kv_batch) batch = kv_batch_new(job->drive->kv);
    put_record_rows(batch, job->key, job->place);
    return kv_write(lane, job->drive->kv, batch);
}

static void replace_job(struct lane *lane, void *argument)
{
    struct index_job *job = argument;
    job->err = replace_row(lane, job);
    index_copy_note_change(job->drive->copy, job->key);
}

enum err bad_mark_review(struct io *io, struct drive *drive, const struct shard_key *key,
                         struct place *place)
{
    enum err err = record_check_payload(io, drive, key, place);
    if (err != OK && err != ERR_CORRUPT)
        return err == ERR_IO || err == ERR_NOT_FOUND ? OK : err;
    bool was_bad = place->bad;
    if (was_bad == (err != OK) && !place->is_unproven)
        return OK;
    place->bad = err != OK;
    place->is_unproven = false;
    struct index_job job = {.drive = drive, .key = key, .place = place};
    err = index_change(io, drive, replace_job, &job);
    if (err == OK && !place->bad)
        log_info("drive: a record that was marked as damaged is intact directory=%s "
                 "segment=%" PRIu64 " offset=%" PRIu64,
                 drive->directory, place->segment, place->offset);
    /* A full drive must serve reads. The old mark then stays, and is reviewed again. */
    return err == ERR_NOT_FOUND || (err == ERR_NO_SPACE && was_bad) ? OK : err;
}

enum err bad_mark_find_reviewed(struct io *io, struct drive *drive, const struct shard_key *key,
                                struct place *out_place)
{
    TRY(drive_index_find(io, drive, key, out_place));
    return out_place->is_unproven ? bad_mark_review(io, drive, key, out_place) : OK;
}
