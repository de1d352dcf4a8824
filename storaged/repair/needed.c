/* See needed.h. */
#include "needed.h"

#include "base/array.h"
#include "base/mem.h"
#include "gone.h"
#include "meta/collection.h"
#include "meta/recovery.h"
#include "storaged/drive_records.h"
#include "volumes.h"
#include <stdlib.h>

enum { PAGE_BLOCKS = 1024, FIND_BLOCKS = META_SHARDS_MAX + 1 };

/* A page that is being merged from the metadata and the drives. */
struct listing {
    struct block_page *page;
    uint32_t max;
    uint64_t end; /* every source has listed the sequences below it */
};

static uint32_t all_slots(const struct volume *volume)
{
    return (uint32_t)((UINT64_C(1) << (volume->data_shards + volume->parity_shards)) - 1);
}

static void add_records(struct listing *listing, const struct volume *volume, unsigned slot,
                        const struct record_page *records)
{
    struct block_page *page = listing->page;
    if (records->next.volume == volume->id && records->next.sequence < listing->end)
        listing->end = records->next.sequence;
    ARRAY_RESIZE(page->blocks, page->count + records->count + 1);
    for (uint32_t i = 0; i < records->count; i++) {
        const struct listed_record *record = &records->records[i];
        if (record->block.volume == volume->id && record->slot == slot &&
            record->epoch >= volume->slot_epochs[slot]) /* I17 */
            page->blocks[page->count++] =
                (struct block_ref){.id = record->block,
                                   .bytes = record->block_bytes,
                                   .missing = all_slots(volume) & ~(1u << slot)};
    }
}

static int compare_live_first(const void *left, const void *right)
{
    const struct block_ref *a = left;
    const struct block_ref *b = right;
    if (a->id.sequence != b->id.sequence)
        return a->id.sequence < b->id.sequence ? -1 : 1;
    return block_is_presumed(a) - block_is_presumed(b);
}

static void merge_duplicates(struct listing *listing)
{
    struct block_page *page = listing->page;
    uint32_t kept = 0;
    if (page->count > 1)
        qsort(page->blocks, page->count, sizeof *page->blocks, compare_live_first);
    for (uint32_t i = 0; i < page->count && page->blocks[i].id.sequence < listing->end; i++) {
        struct block_ref ref = page->blocks[i];
        struct block_ref *last = kept > 0 ? &page->blocks[kept - 1] : NULL;
        if (last != NULL && last->id.sequence == ref.id.sequence)
            last->missing &= block_is_presumed(last) ? ref.missing : UINT32_MAX;
        else if (kept == listing->max)
            listing->end = ref.id.sequence;
        else
            page->blocks[kept++] = ref;
    }
    page->count = kept;
}

static enum err drop_garbage(struct io *io, struct storage *storage, struct block_page *page)
{
    if (page->count == 0)
        return OK;
    AUTO_FREE struct block_id *ids = mem_alloc_array(page->count, sizeof *ids);
    AUTO_FREE enum block_status *status = mem_alloc_array(page->count, sizeof *status);
    for (uint32_t i = 0; i < page->count; i++)
        ids[i] = page->blocks[i].id;
    enum err err = meta_block_status(io, storage->meta, ids, page->count, status);
    uint32_t kept = 0;
    for (uint32_t i = 0; err == OK && i < page->count; i++) {
        if (status[i] != BLOCK_NEVER)
            page->blocks[kept++] = page->blocks[i];
    }
    page->count = kept;
    return err;
}

/* Whether a write quorum can lie on the drives that were not listed. If all drives are gone, the
 * lost blocks could not even be reported. */
static enum err may_hide_blocks(struct io *io, struct storage *storage, const struct volume *volume,
                                uint32_t offline, bool *out_may)
{
    int quorum = (int)volume_write_quorum(volume);
    uint32_t gone = 0;
    if (__builtin_popcount(offline) >= quorum && offline != all_slots(volume))
        TRY(gone_slots(io, storage, volume, &gone));
    *out_may = __builtin_popcount(offline & ~gone) >= quorum;
    return OK;
}

static enum err add_presumed(struct io *io, struct storage *storage, const struct needed_scan *scan,
                             struct listing *listing, bool *out_has_gaps)
{
    AUTO(volume_entry) entry = NULL;
    TRY(volumes_find(io, storage, scan->volume, &entry));
    const struct volume *volume = &entry->volume;
    if (volume->state == VOLUME_FILLING || volume->state == VOLUME_RETIRED)
        return OK;
    struct block_id from = {volume->id, scan->from};
    uint32_t max = listing->max < RECORD_PAGE_MAX ? listing->max : RECORD_PAGE_MAX;
    uint32_t offline = 0;
    struct record_page *records = mem_new(struct record_page);
    enum err err = OK;
    for (unsigned slot = 0; slot < volume_slots(entry) && (err == OK || err == ERR_FENCED);
         slot++) {
        err = storage_list_records(io, storage, &volume->slots[slot], from, max, records);
        if (err == OK)
            add_records(listing, volume, slot, records);
        else
            offline |= 1u << slot;
    }
    mem_free(records);
    if (err != ERR_FENCED)
        TRY(err);
    merge_duplicates(listing);
    TRY(drop_garbage(io, storage, listing->page));
    return may_hide_blocks(io, storage, volume, offline, out_has_gaps);
}

/* Call it after the groups have responded: a recovered one does so only once the hold is on. */
static enum err must_presume(struct io *io, struct storage *storage, bool is_final, bool *out_must)
{
    struct meta_recovery recovery = {0};
    if (is_final)
        TRY(meta_recovery_find(io, storage->meta, &recovery));
    *out_must = !is_final || recovery.holds;
    return OK;
}

static enum err read_page(struct io *io, struct storage *storage, struct needed_scan *scan,
                          uint32_t max, struct block_page **out_page)
{
    AUTO(block_page) page = NULL;
    bool is_complete = false;
    TRY(meta_volume_blocks_available(io, storage->meta, scan->volume, scan->from, max, &page,
                                     &is_complete));
    struct listing listing = {.page = page, .max = max, .end = UINT64_MAX};
    if (page->truncated && page->count > 0)
        listing.end = page->blocks[page->count - 1].id.sequence + 1;
    bool is_final = is_complete && !scan->has_leases;
    bool presumes = false;
    bool drives_have_gaps = true;
    TRY(must_presume(io, storage, is_final, &presumes));
    if (presumes)
        TRY(add_presumed(io, storage, scan, &listing, &drives_have_gaps));
    scan->lacks_range |= !is_complete;
    scan->has_gaps |= !is_final && drives_have_gaps;
    scan->from = listing.end;
    *out_page = TAKE(page);
    return OK;
}

enum err needed_next(struct io *io, struct storage *storage, struct needed_scan *scan,
                     struct block_page **out_page)
{
    return read_page(io, storage, scan, PAGE_BLOCKS, out_page);
}

enum err needed_find(struct io *io, struct storage *storage, struct block_id id,
                     struct block_ref *out_ref)
{
    enum err err = meta_block_find(io, storage->meta, &id, 1, out_ref);
    if (err == OK ? out_ref->bytes > 0 : !meta_err_passes(err))
        return err;
    bool presumes = false;
    TRY(must_presume(io, storage, err == OK, &presumes));
    if (!presumes)
        return err;
    struct needed_scan scan = {.volume = id.volume, .from = id.sequence};
    AUTO(block_page) page = NULL;
    TRY(read_page(io, storage, &scan, FIND_BLOCKS, &page));
    bool is_listed = page->count > 0 && block_id_equal(page->blocks[0].id, id);
    if (!is_listed && scan.lacks_range)
        return ERR_NOT_FOUND;
    *out_ref = is_listed ? page->blocks[0] : (struct block_ref){.id = id};
    return OK;
}

bool presumed_is_remnant(struct io *io, const struct volume_entry *entry,
                         const struct block_ref *ref)
{
    unsigned possible = 0;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        struct shard_wanted wanted = volume_wants(&entry->volume, ref, slot);
        struct shard_state state;
        possible += target_find(io, entry->targets[slot], &wanted, &state) != ERR_NOT_FOUND;
    }
    return possible < volume_write_quorum(&entry->volume);
}
