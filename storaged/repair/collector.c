/* Free lists and orphans: see collector.h. */
#include "collector.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog_writer.h"
#include "former_layouts.h"
#include "handover.h"
#include "index_rows.h"
#include "last_copies.h"
#include "meta/collection.h"
#include "meta/recovery.h"
#include "peer.h"
#include "placement.h"
#include "readers.h"
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    FREE_PAGE = 1024,
    ORPHAN_PAGE = 1024,
    SWEEP_DOUBLINGS_MAX = 5,  /* of the second that a range with pinned records waits */
    PAGES_MAX = 100000,       /* of one pass */
    RUN_BYTES_MAX = 16 << 20, /* of neighbours in one punch, for which writers wait */
};

/* --- readers that must not lose their blocks --- */

/* Move the records whose blocks a reader pins to the end; *out_free are left before them. */
static enum err set_pinned_aside(struct io *io, struct storage *storage,
                                 struct index_record *records, uint32_t count, uint32_t *out_free)
{
    struct readers readers;
    bool pinned[FREE_PAGE];
    assert(count <= FREE_PAGE);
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

static void drop_pinned_entries(struct io *io, struct storage *storage, struct readers *readers,
                                struct free_page *page)
{
    bool pinned[FREE_PAGE];
    struct block_id *ids = mem_alloc_array(page->count, sizeof(struct block_id));
    for (uint32_t i = 0; i < page->count; i++)
        ids[i] = page->entries[i].block;
    readers_find_pinned(io, storage, readers, ids, page->count, pinned);
    mem_free(ids);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        if (!pinned[i])
            page->entries[kept++] = page->entries[i];
    }
    page->count = kept;
}

/* --- punching --- */

struct touched {
    uint64_t segments[FREE_PAGE + 1];
    uint32_t count;
};

static void touch(struct touched *touched, uint64_t segment)
{
    for (uint32_t i = 0; i < touched->count; i++) {
        if (touched->segments[i] == segment)
            return;
    }
    assert(touched->count <= FREE_PAGE);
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
        struct file *file = NULL;
        enum err err = drive_segment_file(io, drive, segment, true, &file);
        if (err == OK)
            err = io_sync(io, file);
        if (err == ERR_IO)
            drive_fence(drive, "sync after hole punching", err);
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
    assert(count <= FREE_PAGE);
    struct touched *touched = mem_new(struct touched);
    enum err err = OK;
    struct index_record *sorted = mem_copy(records, count * sizeof *records);
    qsort(sorted, count, sizeof *sorted, compare_places);
    for (uint32_t i = 0, run = 0; err == OK && i < count; i += run) {
        run = count_run(sorted + i, count - i);
        err = atomic_load(&storage->stopping)
                  ? ERR_CANCELED
                  : punch_run(io, storage, drive, sorted + i, run, touched);
    }
    mem_free(sorted);
    if (err == OK)
        err = sync_touched(io, drive, touched);
    mem_free(touched);
    TRY(err);
    return drive_index_remove(io, drive, records, count);
}

/* The record of a shard that counts. */
static enum err find_record(struct io *io, struct drive *drive, const struct shard_key *key,
                            struct place *place, struct index_record *out)
{
    TRY(drive_index_find(io, drive, key, place));
    *out = (struct index_record){
        .key = *key, .segment = place->segment, .offset = place->offset, .bytes = place->bytes};
    return OK;
}

enum err collector_punch_keys(struct io *io, struct storage *storage, struct target *target,
                              const struct shard_key *keys, uint32_t count)
{
    struct drive *drive = target->drive;
    if (drive == NULL)
        return count > 0 ? peer_punch(io, target, keys, count) : OK;
    struct index_record *records = mem_alloc_array(FREE_PAGE, sizeof(struct index_record));
    uint32_t found = 0;
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < count; i++) {
        struct place place;
        err = find_record(io, drive, &keys[i], &place, &records[found]);
        found += err == OK;
        if (err == ERR_NOT_FOUND)
            err = OK;
    }
    if (err == OK)
        err = collector_punch(io, storage, drive, records, found);
    mem_free(records);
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
    bool counts = err == OK && place.segment == record->segment && place.offset == record->offset;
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
                           const struct shard_key *key, bool *out_garbage)
{
    enum block_status status = BLOCK_UNKNOWN;
    TRY(meta_block_status(io, storage->meta, &key->block, 1, &status));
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
        if (claim == CLAIM_NONE)
            TRY(is_garbage(io, storage, drive, &records[i].key, &goes));
        if (claim == CLAIM_NONE && goes)
            goes = catalog_secure(io, storage, drive) == OK;
        if (goes)
            records[unwanted++] = records[i];
    }
    if (unwanted == 0)
        return OK;
    uint32_t unpinned = 0;
    TRY(set_pinned_aside(io, storage, records, unwanted, &unpinned));
    for (uint32_t i = unpinned; i < unwanted; i++) { /* for the next pass */
        struct place place = {
            .segment = records[i].segment, .offset = records[i].offset, .bytes = records[i].bytes};
        note_stale(drive, &records[i].key, &place);
    }
    return collector_punch(io, storage, drive, records, unpinned);
}

enum err collector_stale(struct io *io, struct storage *storage)
{
    struct index_record *records = mem_alloc_array(DRIVE_STALE_MAX, sizeof(struct index_record));
    uint32_t drives = atomic_load(&storage->drive_count);
    enum err worst = OK;
    for (uint32_t i = 0; i < drives && worst != ERR_CANCELED; i++) {
        struct drive *drive = storage->drives[i];
        uint32_t count =
            drive_check(drive) == OK ? drive_index_take_stale(drive, records, DRIVE_STALE_MAX) : 0;
        enum err err = collector_sweep(io, storage, drive, records, count);
        if (err != OK && err != ERR_FENCED)
            worst = err;
    }
    mem_free(records);
    return worst;
}

/* --- free lists --- */

/* Whether the drive has the slot, or is about to: what a repair wrote is given up too. */
static bool may_have(const struct volume_entry *entry, unsigned slot, const struct target *target)
{
    const struct volume_repair *repair = &entry->volume.repair;
    return entry->targets[slot] == target ||
           ((repair->slots >> slot & 1) != 0 && drive_id_equal(&repair->drives[slot], &target->id));
}

/* The shards of `entries` on one drive, in batches. */
static enum err punch_entries(struct io *io, struct storage *storage, struct target *target,
                              const struct free_entry *entries, struct volume_entry *const *volumes,
                              uint32_t count)
{
    struct shard_key *keys = mem_alloc_array(FREE_PAGE, sizeof(struct shard_key));
    uint32_t key_count = 0;
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < count; i++) {
        for (unsigned slot = 0; volumes[i] != NULL && slot < volume_slots(volumes[i]); slot++) {
            if (!may_have(volumes[i], slot, target))
                continue;
            if (key_count == FREE_PAGE) {
                err = collector_punch_keys(io, storage, target, keys, key_count);
                key_count = 0;
            }
            keys[key_count++] =
                (struct shard_key){.block = entries[i].block, .slot = (uint8_t)slot};
        }
    }
    if (err == OK)
        err = collector_punch_keys(io, storage, target, keys, key_count);
    mem_free(keys);
    return err;
}

/* Nobody reads these blocks any more. Entries whose volume is not known stay on the list. A drive
 * that is absent is cleaned when it is back: then nothing refers to the block any more, and its
 * lease is closed. */
static enum err free_page(struct io *io, struct storage *storage, uint64_t group,
                          const struct free_page *page)
{
    struct volume_entry **volumes = mem_alloc_array(page->count, sizeof(struct volume_entry *));
    uint64_t *positions = mem_alloc_array(page->count, sizeof(uint64_t));
    uint32_t done = 0;
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < page->count; i++) {
        err = placement_volume(io, storage, page->entries[i].block.volume, &volumes[i]);
        if (err == ERR_NOT_FOUND)
            err = OK;
        if (volumes[i] != NULL)
            positions[done++] = page->entries[i].position;
    }
    uint32_t targets = atomic_load(&storage->target_count);
    for (uint32_t i = 0; err == OK && done > 0 && i < targets; i++) {
        struct target *target = storage->targets[i];
        if (target_is_ok(target))
            err = punch_entries(io, storage, target, page->entries, volumes, page->count);
        if (err == ERR_FENCED || !target_is_ok(target))
            err = OK; /* it is absent now */
    }
    if (err == OK && done > 0)
        err = meta_free_done_of(io, storage->meta, group, positions, done);
    for (uint32_t i = 0; i < page->count; i++)
        volume_unref(volumes[i]);
    mem_free(positions);
    mem_free(volumes);
    return err;
}

/* Position of the last entry; 0: the list is empty. */
static enum err find_last(struct io *io, struct storage *storage, uint64_t group,
                          uint64_t *out_last)
{
    *out_last = 0;
    for (unsigned i = 0; i < PAGES_MAX && !atomic_load(&storage->stopping); i++) {
        AUTO(free_page) page = NULL;
        TRY(meta_free_list_of(io, storage->meta, group, *out_last, FREE_PAGE, &page));
        if (page->count > 0)
            *out_last = page->entries[page->count - 1].position;
        if (page->count < FREE_PAGE)
            return OK;
    }
    return OK;
}

/* After a split, the other side may still list a freed block as live. Repair would report it as
 * lost if its shards went first. */
static enum err drop_listed_entries(struct io *io, struct storage *storage, struct free_page *page)
{
    struct block_id *ids = mem_alloc_array(page->count, sizeof(struct block_id));
    enum block_status *status = mem_alloc_array(page->count, sizeof(enum block_status));
    for (uint32_t i = 0; i < page->count; i++)
        ids[i] = page->entries[i].block;
    enum err err = meta_block_status(io, storage->meta, ids, page->count, status);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        if (status[i] != BLOCK_LIVE)
            page->entries[kept++] = page->entries[i];
    }
    page->count = kept;
    mem_free(status);
    mem_free(ids);
    return err;
}

struct free_pass {
    struct free_lists lists;
    uint64_t last[META_RANGES_MAX]; /* of each list */
    struct free_lists later;        /* as of after that was found */
    struct readers readers;
};

static enum err free_list(struct io *io, struct storage *storage, struct free_pass *pass,
                          uint32_t index)
{
    uint64_t group = pass->lists.groups[index];
    uint64_t last = pass->last[index];
    for (uint64_t after = 0; after < last && !atomic_load(&storage->stopping);) {
        AUTO(free_page) page = NULL;
        TRY(meta_free_list_of(io, storage->meta, group, after, FREE_PAGE, &page));
        while (page->count > 0 && page->entries[page->count - 1].position > last)
            page->count--;
        if (page->count == 0)
            return OK;
        after = page->entries[page->count - 1].position;
        if (pass->later.has_foreign_rows)
            TRY(drop_listed_entries(io, storage, page));
        drop_pinned_entries(io, storage, &pass->readers, page);
        if (page->count > 0)
            TRY(free_page(io, storage, group, page));
    }
    return OK;
}

/* A range group that fails must not hold up the others; the next pass returns to it. */
static enum err unless_range_failed(uint64_t group, enum err err)
{
    return group != META_ROOT_GROUP && (meta_err_passes(err) || err == ERR_FENCED) ? OK : err;
}

/* One wait for lookups serves all entries that were listed before it. */
static enum err free_lists(struct io *io, struct storage *storage, struct free_pass *pass)
{
    const uint64_t *groups = pass->lists.groups;
    bool has_entries = false;
    TRY(meta_free_lists_find(io, storage->meta, &pass->lists));
    for (uint32_t i = 0; i < pass->lists.count; i++) {
        TRY(unless_range_failed(groups[i], find_last(io, storage, groups[i], &pass->last[i])));
        has_entries |= pass->last[i] != 0;
    }
    if (!has_entries)
        return OK;
    TRY(meta_free_lists_find(io, storage->meta, &pass->later));
    TRY(readers_await(io, storage, &pass->readers));
    for (uint32_t i = 0; i < pass->lists.count; i++)
        TRY(unless_range_failed(groups[i], free_list(io, storage, pass, i)));
    return OK;
}

enum err collector_free(struct io *io, struct storage *storage)
{
    struct free_pass *pass = mem_new(struct free_pass);
    enum err err = free_lists(io, storage, pass);
    mem_free(pass);
    return err;
}

/* --- orphans, and what no volume wants any more --- */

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
bool collector_unwanted(const struct volume *volume, unsigned slot, const struct drive *drive,
                        uint64_t epoch)
{
    if (slot >= (unsigned)volume->data_shards + volume->parity_shards || epoch > volume->epoch)
        return false;
    uint64_t repair = UINT64_MAX;
    uint64_t from = epoch_wanted(volume, slot, drive, &repair);
    return epoch < from && epoch != repair;
}

/* Of a block that lives: by the volume's map alone. */
static enum err judge_live(struct io *io, struct storage *storage, struct drive *drive,
                           const struct shard_key *key, struct index_record *out, bool *out_punch)
{
    AUTO(volume_entry) entry = volumes_peek(storage, key->block.volume);
    const struct volume *volume = entry != NULL ? &entry->volume : NULL;
    *out_punch = false;
    if (volume == NULL || key->slot >= volume->data_shards + volume->parity_shards)
        return OK;
    uint64_t repair;
    if (epoch_wanted(volume, key->slot, drive, &repair) <= 1)
        return OK; /* it never was anywhere else */
    struct place place;
    enum err err = find_record(io, drive, key, &place, out);
    if (err == ERR_NOT_FOUND)
        return OK;
    *out_punch = err == OK && collector_unwanted(volume, key->slot, drive, place.epoch);
    return err;
}

static void note_pinned(struct pinned_orphans *pinned, struct drive *drive,
                        const struct index_record *records, uint32_t count)
{
    for (uint32_t i = 0; i < count && pinned->count < PINNED_ORPHANS_MAX; i++) {
        pinned->drives[pinned->count] = drive;
        pinned->keys[pinned->count++] = records[i].key;
    }
}

/* Records of blocks that may be live, whose slot is on another drive now. */
static enum err find_moved(struct io *io, struct storage *storage, struct drive *drive,
                           const struct shard_key *keys, const enum block_status *status,
                           uint32_t count, struct index_record *records, uint32_t *found)
{
    for (uint32_t i = 0; i < count; i++) {
        bool has_moved = false;
        if (status[i] == BLOCK_LIVE || status[i] == BLOCK_UNKNOWN)
            TRY(judge_live(io, storage, drive, &keys[i], &records[*found], &has_moved));
        *found += has_moved;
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
        enum err err = find_record(io, drive, &keys[i], &place, &records[*found]);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        *found += err == OK;
    }
    return OK;
}

static enum err judge_page(struct io *io, struct storage *storage, struct drive *drive,
                           const struct shard_key *keys, uint32_t count,
                           struct pinned_orphans *pinned)
{
    struct block_id *ids = mem_alloc_array(count, sizeof(struct block_id));
    enum block_status *status = mem_alloc_array(count, sizeof(enum block_status));
    struct index_record *records = mem_alloc_array(count, sizeof(struct index_record));
    uint32_t found = 0;
    for (uint32_t i = 0; i < count; i++)
        ids[i] = keys[i].block;
    enum err err = meta_block_status(io, storage->meta, ids, count, status);
    if (err == OK)
        err = volumes_refresh(io, storage);
    /* The map of a recovered replica may lack a move, so it is no reason to delete yet (I36). */
    bool holds = false;
    if (err == OK)
        err = find_recovery_hold(io, storage, &holds);
    uint32_t moved = 0;
    if (err == OK)
        err = find_moved(io, storage, drive, keys, status, count, records, &moved);
    if (err == OK)
        err = handover_run(io, storage, drive, records, moved, &found);
    note_pinned(pinned, drive, records + found, moved - found);
    if (holds)
        found = 0;
    if (err == OK)
        err = add_orphans(io, drive, keys, status, count, records, &found);
    if (err == OK && found > 0)
        err = last_copies_spare(io, storage, drive, records, &found);
    if (err == OK && found > 0)
        err = catalog_secure(io, storage, drive); /* I63 */
    if (err == ERR_PRECONDITION) {                /* accepting the restore starts another pass */
        found = 0;
        err = OK;
    }
    if (err == OK && found > 0) {
        log_info("collector: found unreferenced shards directory=%s count=%u", drive->directory,
                 found);
        uint32_t unwanted = found;
        err = set_pinned_aside(io, storage, records, unwanted, &found);
        note_pinned(pinned, drive, records + found, unwanted - found);
    }
    if (err == OK)
        err = collector_punch(io, storage, drive, records, found);
    mem_free(records);
    mem_free(status);
    mem_free(ids);
    return err;
}

static bool is_before(struct block_id a, struct block_id b)
{
    return a.volume != b.volume ? a.volume < b.volume : a.sequence < b.sequence;
}

/* The records after the key `after` (NULL: from the start) whose ids are below `end`. */
static enum err judge_drive(struct io *io, struct storage *storage, struct drive *drive,
                            const struct shard_key *after, struct block_id end,
                            struct pinned_orphans *pinned)
{
    struct shard_key *keys = mem_alloc_array(ORPHAN_PAGE, sizeof(struct shard_key));
    struct shard_key last;
    uint32_t count = ORPHAN_PAGE;
    enum err err = OK;
    for (; err == OK && count == ORPHAN_PAGE && !atomic_load(&storage->stopping); after = &last) {
        err = drive_index_page(io, drive, after, keys, ORPHAN_PAGE, &count);
        while (err == OK && count > 0 && !is_before(keys[count - 1].block, end))
            count--;
        if (err != OK || count == 0)
            break;
        last = keys[count - 1];
        err = judge_page(io, storage, drive, keys, count, pinned);
    }
    mem_free(keys);
    return err;
}

enum err collector_orphans(struct io *io, struct storage *storage)
{
    struct block_id end = {UINT64_MAX, UINT64_MAX};
    struct pinned_orphans *pinned = &storage->pinned_orphans;
    pinned->count = pinned->retries = 0;
    pinned->retry_ns = 0;
    enum err worst = OK;
    uint32_t drives = atomic_load(&storage->drive_count);
    for (uint32_t i = 0; i < drives && worst != ERR_CANCELED; i++) {
        enum err err = drive_check(storage->drives[i]) == OK
                           ? judge_drive(io, storage, storage->drives[i], NULL, end, pinned)
                           : OK;
        if (err != OK && err != ERR_FENCED)
            worst = err;
    }
    return worst;
}

/* The list is only a hint: each shard is judged again from the committed state (I23). */
enum err collector_retry_orphans(struct io *io, struct storage *storage)
{
    static_assert((int)PINNED_ORPHANS_MAX <= (int)ORPHAN_PAGE, "a drive's entries fit in a page");
    struct pinned_orphans *pinned = &storage->pinned_orphans;
    if (pinned->count == 0 || io_now_ns(io) < pinned->retry_ns)
        return OK;
    struct pinned_orphans *left = mem_new(struct pinned_orphans);
    enum err err = OK;
    for (uint32_t from = 0, to = 0; err == OK && from < pinned->count; from = to) {
        struct drive *drive = pinned->drives[from];
        while (to < pinned->count && pinned->drives[to] == drive)
            to++;
        if (drive_check(drive) == OK)
            err = judge_page(io, storage, drive, pinned->keys + from, to - from, left);
    }
    left->retries = pinned->retries;
    if (err == OK)
        *pinned = *left;
    mem_free(left);
    pinned->retry_ns = io_now_ns(io) + (IO_NS_PER_S << pinned->retries);
    pinned->retries += pinned->retries < SWEEP_DOUBLINGS_MAX;
    return err;
}

/* --- what a move or a re-encoding has left behind --- */

/* True if nothing is left to do on this drive. One that is offline is searched when it returns. */
static bool sweep_drive(struct io *io, struct storage *storage, const struct former_layout *layout,
                        const struct drive_id *id)
{
    const struct target *target = targets_find(storage, id);
    if (target == NULL || target->drive == NULL || drive_check(target->drive) != OK)
        return true;
    uint64_t volume = layout->entry->volume.id;
    struct volume_range range = layout->range;
    struct shard_key after = {.block = range.from > 0 ? (struct block_id){volume, range.from - 1}
                                                      : (struct block_id){volume - 1, UINT64_MAX},
                              .slot = META_SHARDS_MAX - 1};
    struct pinned_orphans *pinned = mem_new(struct pinned_orphans);
    enum err err = drive_index_drain(io, target->drive); /* pages leave out pending rows */
    if (err == OK)
        err = judge_drive(io, storage, target->drive, &after, (struct block_id){volume, range.to},
                          pinned);
    bool is_done = err == OK && pinned->count == 0;
    mem_free(pinned);
    return is_done;
}

static void sweep_layout(struct io *io, struct storage *storage, struct former_layout *layout)
{
    const struct volume *volume = &layout->entry->volume;
    for (unsigned slot = 0; slot < volume_slots(layout->entry); slot++) {
        uint32_t bit = 1u << slot;
        if ((layout->slots & bit) != 0 && sweep_drive(io, storage, layout, &volume->slots[slot]))
            layout->slots &= ~bit;
        if ((layout->repair_slots & bit) != 0 &&
            sweep_drive(io, storage, layout, &volume->repair.drives[slot]))
            layout->repair_slots &= ~bit;
    }
    layout->sweep_ns = io_now_ns(io) + (IO_NS_PER_S << layout->sweeps);
    layout->sweeps += layout->sweeps < SWEEP_DOUBLINGS_MAX;
}

enum err collector_vacated(struct io *io, struct storage *storage)
{
    bool overflow = false;
    struct former_layout *next = former_layouts_first(storage, &overflow);
    storage->collects_orphans |= overflow;
    while (next != NULL) {
        struct former_layout *layout = next;
        next = layout->next;
        if (atomic_load(&storage->stopping))
            return ERR_CANCELED;
        if (io_now_ns(io) >= layout->sweep_ns)
            sweep_layout(io, storage, layout);
        if (layout->slots == 0 && layout->repair_slots == 0 &&
            !readers_need_range(io, storage, layout->guard_epoch, layout->range))
            former_layouts_remove(storage, layout);
    }
    return OK;
}
