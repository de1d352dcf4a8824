/* What unreadable blocks mean for the plan; see snapshot.h. */
#include "snapshot.h"

#include "base/mem.h"
#include "block_reader.h"
#include "meta/collection.h"
#include "meta/recovery.h"
#include "placement.h"
#include "repair.h"
#include "upkeep.h"

enum { SAMPLES_MAX = 16 /* in one round */, SAMPLE_PAGE = 256 };
#define SAMPLES_NS (2 * IO_NS_PER_S)

static uint32_t draw(struct io *io, struct storage *storage, uint32_t bound)
{
    return (uint32_t)random_below(&storage_reactor(io, storage)->random, bound);
}

/* mend.c retries the listed blocks, so a job for stranded ones is due when one leaves the list. */
static void note_listed(const struct repair *repair, struct snapshot *snapshot)
{
    AUTO_FREE uint32_t *listed =
        mem_alloc_array(snapshot->cluster.volume_count + 1, sizeof *listed);
    for (uint32_t i = 0; i < repair->unreadable_count; i++) {
        uint32_t index = snapshot_find(snapshot, repair->unreadable[i].volume);
        if (index != UINT32_MAX)
            listed[index]++;
    }
    for (uint32_t i = 0; i < snapshot->cluster.volume_count; i++) {
        struct plan_volume *volume = &snapshot->volumes[i];
        volume->has_unreadable = listed[i] > 0;
        volume->cannot_reencode = volume->cannot_reencode && listed[i] >= volume->blocks;
    }
}

/* --- records of an earlier encoding --- */

static bool lacks_drives(const struct snapshot *snapshot, const struct plan_volume *volume)
{
    unsigned online = 0;
    for (unsigned slot = 0; slot < plan_width(volume->placement.profile); slot++)
        online += snapshot->drives[volume->placement.drives[slot]].online;
    return online < volume->placement.profile.data_shards;
}

static bool may_be_restorable(const struct snapshot *snapshot, uint32_t index)
{
    const struct plan_volume *volume = &snapshot->volumes[index];
    return volume->bytes > 0 && volume_range(snapshot->rows[index]).origin != volume->id &&
           (volume->has_unreadable || lacks_drives(snapshot, volume));
}

/* A random unreadable block of the volume; out_ref->bytes is 0 if none was found. */
static enum err draw_block(struct io *io, struct storage *storage, const struct snapshot *snapshot,
                           const struct plan_volume *volume, struct block_ref *out_ref)
{
    const struct repair *repair = storage->repair;
    *out_ref = (struct block_ref){0};
    if (lacks_drives(snapshot, volume)) {
        AUTO(block_page) page = NULL;
        TRY(meta_volume_blocks_available(io, storage->meta, volume->id, 0, SAMPLE_PAGE, &page,
                                         &(bool){false}));
        if (page->count > 0)
            *out_ref = page->blocks[draw(io, storage, page->count)];
        return OK;
    }
    struct block_id id = {0};
    for (uint32_t i = 0, seen = 0; i < repair->unreadable_count; i++) {
        if (repair->unreadable[i].volume == volume->id && draw(io, storage, ++seen) == 0)
            id = repair->unreadable[i];
    }
    return id.volume != 0 ? meta_block_find(io, storage->meta, &id, 1, out_ref) : OK;
}

static bool sample_is_restorable(struct io *io, struct storage *storage,
                                 const struct snapshot *snapshot, uint32_t index)
{
    const struct volume *row = snapshot->rows[index];
    struct block_ref ref;
    if (draw_block(io, storage, snapshot, &snapshot->volumes[index], &ref) != OK || ref.bytes == 0)
        return false;
    struct block_piece piece = {.bytes = ref.bytes < BLOCK_READ_BYTES_MAX ? ref.bytes
                                                                          : BLOCK_READ_BYTES_MAX,
                                .pool = storage->repair->pool};
    if (block_read_earlier(io, storage, row, &ref, &piece) != OK)
        return false;
    buf_unref(piece.buf);
    AUTO(volume_list) earlier = volumes_list_earlier(storage, row, ref.id.sequence);
    for (uint32_t i = 0; i < earlier->count; i++)
        upkeep_postpone_removal(earlier->entries[i]);
    return true;
}

/* Only a recovered root keeps superseded records (I36, I126). A volume that has not had its turn
 * waits, because a move would give its blocks up. */
static enum err note_restorable(struct io *io, struct storage *storage, struct snapshot *snapshot)
{
    uint32_t count = snapshot->cluster.volume_count;
    uint32_t suspects = 0;
    for (uint32_t i = 0; i < count; i++)
        suspects += may_be_restorable(snapshot, i);
    struct meta_recovery recovery = {0};
    if (suspects > 0)
        TRY(meta_recovery_find(io, storage->meta, &recovery));
    if (recovery.incarnation == 0)
        return OK;
    uint64_t until_ns = io_now_ns(io) + SAMPLES_NS;
    uint64_t former_ns = io_set_deadline(io, until_ns);
    uint32_t first = draw(io, storage, count);
    for (uint32_t i = 0, samples = 0; i < count; i++) {
        uint32_t index = (first + i) % count;
        struct plan_volume *volume = &snapshot->volumes[index];
        if (!may_be_restorable(snapshot, index))
            continue;
        if (samples++ < SAMPLES_MAX && io_now_ns(io) < until_ns)
            volume->is_restorable = sample_is_restorable(io, storage, snapshot, index);
        else
            volume->postponed = lacks_drives(snapshot, volume);
        volume->cannot_reencode = volume->cannot_reencode && !volume->is_restorable;
    }
    (void)io_set_deadline(io, former_ns);
    return OK;
}

enum err snapshot_note_unreadable(struct io *io, struct storage *storage, struct snapshot *snapshot)
{
    note_listed(storage->repair, snapshot);
    return note_restorable(io, storage, snapshot);
}
