/* See orphans.h. */
#include "orphans.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog_writer.h"
#include "collector.h"
#include "handover.h"
#include "last_copies.h"
#include "meta/recovery.h"
#include "volumes.h"

/* The records of the slot on the drive that count are those from this epoch on (0: all), or none
 * (UINT64_MAX); `*out_repair`: that epoch counts too. */
static uint64_t epoch_wanted(const struct volume *volume, unsigned slot, const struct drive *drive,
                             uint64_t *out_repair)
{
    const struct drive_id *id = &drive->superblock->drive;
    bool moves = volume->repair.id != 0 && (volume->repair.slots >> slot & 1) != 0;
    *out_repair = moves && drive_id_equal(&volume->repair.drives[slot], id) ? volume->repair.epoch
                                                                            : UINT64_MAX;
    return drive_id_equal(&volume->slots[slot], id) ? volume->slot_epochs[slot] : UINT64_MAX;
}

/* A record of a later epoch than the map's was written after the map was asked for. Older ones
 * never come to count again: a slot that moves back here does so with an epoch of its own. */
bool orphans_unwanted(const struct volume *volume, unsigned slot, const struct drive *drive,
                      uint64_t epoch)
{
    if (slot >= (unsigned)volume->data_shards + volume->parity_shards || epoch > volume->epoch)
        return false;
    uint64_t repair = UINT64_MAX;
    uint64_t from = epoch_wanted(volume, slot, drive, &repair);
    return epoch < from && epoch != repair;
}

static void leave(struct orphans_left *left, struct block_spans *spans, struct block_id block)
{
    block_spans_add(spans, (struct block_span){block, block});
    left->count++;
}

enum whereabouts {
    RECORD_IN_PLACE,
    RECORD_MOVED, /* its slot is on another drive now */
    /* A recovery has lost its volume, or the move that wrote it. No free list leads to it. */
    RECORD_UNMAPPED,
};

/* Of a block that lives: by the volume's map alone. */
static enum err judge_live(struct io *io, struct storage *storage, struct drive *drive,
                           const struct shard_key *key, struct index_record *out,
                           enum whereabouts *out_where)
{
    AUTO(volume_entry) entry = volumes_peek(storage, key->block.volume);
    const struct volume *volume = entry != NULL ? &entry->volume : NULL;
    *out_where = volume == NULL ? RECORD_UNMAPPED : RECORD_IN_PLACE;
    if (volume == NULL || key->slot >= volume->data_shards + volume->parity_shards)
        return OK;
    uint64_t repair;
    uint64_t from = epoch_wanted(volume, key->slot, drive, &repair);
    if (from <= 1)
        return OK; /* it never was anywhere else */
    struct place place;
    enum err err = collector_find_record(io, drive, key, &place, out);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (orphans_unwanted(volume, key->slot, drive, place.epoch))
        *out_where = RECORD_MOVED;
    else if (from == UINT64_MAX && place.epoch > volume->epoch)
        *out_where = RECORD_UNMAPPED;
    return OK;
}

/* Records of blocks that may be live, whose slot is on another drive now. */
static enum err find_moved(struct io *io, struct storage *storage, struct drive *drive,
                           const struct shard_key *keys, const enum block_status *status,
                           uint32_t count, struct index_record *records, uint32_t *found,
                           struct orphans_left *left)
{
    for (uint32_t i = 0; i < count; i++) {
        enum whereabouts where = RECORD_IN_PLACE;
        if (status[i] == BLOCK_LIVE || status[i] == BLOCK_UNKNOWN)
            TRY(judge_live(io, storage, drive, &keys[i], &records[*found], &where));
        if (status[i] == BLOCK_UNKNOWN || where == RECORD_UNMAPPED) /* I191 */
            leave(left, left->later, keys[i].block);
        *found += where == RECORD_MOVED;
    }
    return OK;
}

static enum err add_orphans(struct io *io, struct drive *drive, const struct shard_key *keys,
                            const enum block_status *status, uint32_t count,
                            struct index_record *records, uint32_t *found)
{
    for (uint32_t i = 0; i < count; i++) {
        struct place place;
        if (status[i] != BLOCK_NEVER)
            continue;
        enum err err = collector_find_record(io, drive, &keys[i], &place, &records[*found]);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        *found += err == OK;
    }
    return OK;
}

static void leave_records(struct orphans_left *left, struct block_spans *spans,
                          const struct index_record *records, uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++)
        leave(left, spans, records[i].key.block);
}

/* Of the `*count` moved records, keep those that may go. */
static enum err keep_redundant(struct io *io, struct storage *storage, struct drive *drive,
                               struct index_record *records, uint32_t *count,
                               struct orphans_left *left)
{
    uint32_t moved = *count;
    if (moved == 0)
        return OK;
    /* The map of a recovered replica may lack a move, so it is no reason to delete yet (I36). */
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, storage->meta, &recovery));
    TRY(handover_run(io, storage, drive, records, moved, count));
    leave_records(left, left->soon, records, *count, moved);
    if (recovery.holds)
        *count = 0;
    return OK;
}

static enum err punch_unwanted(struct io *io, struct storage *storage, struct drive *drive,
                               struct index_record *records, uint32_t count,
                               struct orphans_left *left)
{
    uint32_t garbage = count;
    if (count > 0)
        TRY(last_copies_spare(io, storage, drive, records, &garbage));
    leave_records(left, left->later, records, garbage, count);
    if (garbage == 0)
        return OK;
    enum err err = catalog_secure(io, storage, drive); /* I63 */
    if (err != OK)
        return err == ERR_PRECONDITION ? OK : err; /* the hold is on */
    log_info("collector: found unreferenced shards directory=%s count=%u", drive->directory,
             garbage);
    uint32_t unpinned = 0;
    TRY(collector_set_pinned_aside(io, storage, records, garbage, &unpinned));
    leave_records(left, left->soon, records, unpinned, garbage);
    return collector_punch(io, storage, drive, records, unpinned);
}

enum err orphans_collect(struct io *io, struct storage *storage, struct drive *drive,
                         const struct shard_key *keys, const enum block_status *status,
                         uint32_t count, struct orphans_left *left)
{
    AUTO_FREE struct index_record *records = mem_alloc_array(count, sizeof *records);
    uint32_t found = 0;
    enum err err = find_moved(io, storage, drive, keys, status, count, records, &found, left);
    if (err == OK)
        err = keep_redundant(io, storage, drive, records, &found, left);
    if (err == OK)
        err = add_orphans(io, drive, keys, status, count, records, &found);
    if (err == OK)
        err = punch_unwanted(io, storage, drive, records, found, left);
    return err;
}
