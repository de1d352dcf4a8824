/* Punching records, and those that others have replaced: see collector.h. */
#include "collector.h"

#include "base/mem.h"
#include "catalog_writer.h"
#include "meta/recovery.h"
#include "peer.h"
#include "readers.h"
#include "stale_marks.h"
#include "volumes.h"
#include <assert.h>
#include <stdlib.h>

enum { RUN_BYTES_MAX = 16 << 20 }; /* of neighbours in one punch, for which writers wait */

/* --- readers that must not lose their blocks --- */

enum err collector_set_pinned_aside(struct io *io, struct storage *storage,
                                    struct index_record *records, uint32_t count,
                                    uint32_t *out_free)
{
    struct readers readers;
    bool pinned[COLLECTOR_PAGE];
    assert(count <= COLLECTOR_PAGE);
    TRY(readers_await(io, storage, &readers));
    struct block_id *ids = mem_alloc_array(count, sizeof(struct block_id));
    for (uint32_t i = 0; i < count; i++)
        ids[i] = records[i].key.block;
    readers_find_pinned(io, storage, &readers, ids, count, pinned);
    mem_free(ids);
    *out_free = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (pinned[i])
            continue;
        struct index_record record = records[i];
        records[i] = records[*out_free];
        records[(*out_free)++] = record;
    }
    return OK;
}

/* --- punching --- */

struct touched {
    uint64_t segments[COLLECTOR_PAGE + 1];
    uint32_t count;
};

static void touch(struct touched *touched, uint64_t segment)
{
    for (uint32_t i = 0; i < touched->count; i++) {
        if (touched->segments[i] == segment)
            return;
    }
    assert(touched->count <= COLLECTOR_PAGE);
    touched->segments[touched->count++] = segment;
}

static int compare_places(const void *left, const void *right)
{
    const struct index_record *a = left;
    const struct index_record *b = right;
    if (a->segment != b->segment)
        return a->segment < b->segment ? -1 : 1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* Two key ranges can free a block that they have shared in one batch. Returns the new count. */
static uint32_t sort_unique(struct index_record *records, uint32_t count)
{
    uint32_t kept = 1;
    qsort(records, count, sizeof *records, compare_places);
    for (uint32_t i = 1; i < count; i++) {
        if (compare_places(&records[kept - 1], &records[i]) != 0)
            records[kept++] = records[i];
    }
    return kept;
}

/* How many records from the first one lie right behind each other. */
static uint32_t count_run(const struct index_record *records, uint32_t count)
{
    uint32_t run = 1;
    uint64_t bytes = records[0].bytes;
    while (run < count && records[run].segment == records[0].segment &&
           records[run].offset == records[0].offset + bytes &&
           bytes + records[run].bytes <= RUN_BYTES_MAX)
        bytes += records[run++].bytes;
    return run;
}

/* One hole for neighbours: each punch locks the file against its writers, however short it is. */
static enum err punch_run(struct io *io, struct storage *storage, struct drive *drive,
                          const struct index_record *records, uint32_t count,
                          struct touched *touched)
{
    struct segment_file *segment = drive_segment_acquire(drive, records[0].segment);
    if (segment == NULL)
        return OK; /* the file is gone, the rows go too */
    uint64_t end = records[count - 1].offset + records[count - 1].bytes;
    enum err err = drive_punch(io, drive, segment, records[0].offset, end - records[0].offset);
    drive_segment_release(drive, segment);
    TRY(err);
    counter_add(storage->blocks_punched, count);
    touch(touched, records[0].segment);
    return OK;
}

static enum err sync_touched(struct io *io, struct drive *drive, const struct touched *touched)
{
    for (uint32_t i = 0; i < touched->count; i++) {
        struct segment_file *segment = drive_segment_acquire(drive, touched->segments[i]);
        if (segment == NULL)
            continue;
        enum err err = drive_sync_punches(io, drive, segment);
        drive_segment_release(drive, segment);
        TRY(err);
    }
    return OK;
}

/* Space first, rows after: a crash between leaves rows of zeros, which come here again; the other
 * order would leave space that nobody knows of. */
enum err collector_punch(struct io *io, struct storage *storage, struct drive *drive,
                         const struct index_record *records, uint32_t count)
{
    if (count == 0)
        return OK;
    assert(count <= COLLECTOR_PAGE);
    AUTO_FREE struct touched *touched = mem_new(struct touched);
    AUTO_FREE struct index_record *sorted = mem_copy(records, count * sizeof *records);
    count = sort_unique(sorted, count);
    for (uint32_t i = 0, run = 0; i < count; i += run) {
        run = count_run(sorted + i, count - i);
        TRY(atomic_load(&storage->stopping)
                ? ERR_CANCELED
                : punch_run(io, storage, drive, sorted + i, run, touched));
    }
    TRY(sync_touched(io, drive, touched));
    return drive_index_remove(io, drive, sorted, count);
}

enum err collector_find_record(struct io *io, struct drive *drive, const struct shard_key *key,
                               struct place *place, struct index_record *out)
{
    TRY(drive_index_find(io, drive, key, place));
    *out = record_at(key, place);
    return OK;
}

enum err collector_punch_keys(struct io *io, struct storage *storage, struct target *target,
                              const struct shard_key *keys, uint32_t count)
{
    struct drive *drive = target->drive;
    if (drive == NULL)
        return count > 0 ? peer_punch(io, target, keys, count) : OK;
    AUTO_FREE struct index_record *records =
        mem_alloc_array(COLLECTOR_PAGE, sizeof(struct index_record));
    uint32_t found = 0;
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < count; i++) {
        struct place place;
        err = collector_find_record(io, drive, &keys[i], &place, &records[found]);
        found += err == OK;
        if (err == ERR_NOT_FOUND)
            err = OK;
    }
    if (err == OK)
        err = collector_punch(io, storage, drive, records, found);
    return err;
}

/* --- records that others took the place of --- */

/* Of a record: whether it counts for its shard, another does, which stays so, or none does. */
enum record_claim { CLAIM_COUNTS, CLAIM_STALE, CLAIM_NONE };

static enum err judge_claim(struct io *io, struct drive *drive, const struct index_record *record,
                            enum record_claim *out_claim)
{
    struct place place;
    enum err err = drive_index_find(io, drive, &record->key, &place);
    bool counts = err == OK && place_is_at(&place, record);
    *out_claim = err == ERR_NOT_FOUND ? CLAIM_NONE : counts ? CLAIM_COUNTS : CLAIM_STALE;
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err find_recovery_hold(struct io *io, struct storage *storage, bool *out_holds)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, storage->meta, &recovery));
    *out_holds = recovery.holds;
    return OK;
}

/* A record whose shard has no row any more is garbage if its block is, or if its slot has left the
 * drive. The map is read after the record was found, and a slot that returns gets new records. */
static enum err is_garbage(struct io *io, struct storage *storage, const struct drive *drive,
                           const struct shard_key *key, enum block_status *out_status,
                           bool *out_garbage)
{
    TRY(meta_block_status(io, storage->meta, &key->block, 1, out_status));
    enum block_status status = *out_status;
    *out_garbage = status == BLOCK_NEVER;
    if (status != BLOCK_LIVE)
        return OK;
    bool holds = false;
    TRY(volumes_refresh(io, storage));
    TRY(find_recovery_hold(io, storage, &holds));
    AUTO(volume_entry) entry = volumes_peek(storage, key->block.volume);
    if (holds || entry == NULL || key->slot >= volume_slots(entry))
        return OK;
    const struct volume *volume = &entry->volume;
    bool is_moving = (volume->repair.slots >> key->slot & 1) != 0;
    *out_garbage =
        !is_moving && !drive_id_equal(&volume->slots[key->slot], &drive->superblock->drive);
    return OK;
}

enum err collector_sweep(struct io *io, struct storage *storage, struct drive *drive,
                         struct index_record *records, uint32_t count)
{
    uint32_t unwanted = 0;
    for (uint32_t i = 0; i < count; i++) {
        enum record_claim claim = CLAIM_COUNTS;
        TRY(judge_claim(io, drive, &records[i], &claim));
        bool goes = claim == CLAIM_STALE;
        enum block_status status = BLOCK_LIVE;
        if (claim == CLAIM_NONE)
            TRY(is_garbage(io, storage, drive, &records[i].key, &status, &goes));
        if (claim == CLAIM_NONE && goes)
            goes = catalog_secure(io, storage, drive) == OK;
        /* An unknown block is decided when its lease closes. The rest is left to the scrub,
         * instead of asking every second. */
        if (goes)
            records[unwanted++] = records[i];
        else if (claim == CLAIM_NONE && status != BLOCK_UNKNOWN)
            TRY(stale_marks_set(io, drive, &records[i], false));
    }
    if (unwanted == 0)
        return OK;
    uint32_t unpinned = 0;
    TRY(collector_set_pinned_aside(io, storage, records, unwanted, &unpinned));
    TRY(collector_punch(io, storage, drive, records, unpinned));
    for (uint32_t i = unpinned; i < unwanted; i++) /* the scrub may have found it first */
        TRY(stale_marks_set(io, drive, &records[i], true));
    return OK;
}

enum err collector_stale(struct io *io, struct storage *storage)
{
    AUTO_FREE struct index_record *records =
        mem_alloc_array(COLLECTOR_PAGE, sizeof(struct index_record));
    uint32_t drives = atomic_load(&storage->drive_count);
    enum err worst = OK;
    for (uint32_t i = 0; i < drives && worst != ERR_CANCELED; i++) {
        struct drive *drive = storage->drives[i];
        uint32_t count = 0;
        enum err err = stale_marks_list(io, drive, records, COLLECTOR_PAGE, &count);
        if (err == OK)
            err = collector_sweep(io, storage, drive, records, count);
        if (err != OK && err != ERR_FENCED)
            worst = err;
    }
    return worst;
}
