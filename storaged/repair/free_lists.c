/* See free_lists.h. */
#include "free_lists.h"

#include "base/array.h"
#include "collector.h"
#include "meta/collection.h"
#include "missed_frees.h"
#include "orphan_search.h"
#include "readers.h"
#include "runtime/fan_out.h"
#include "volumes.h"

#include <stdlib.h>

enum {
    DRIVES_AT_ONCE = 128,
    PASS_MS_MAX = 2000, /* after which long lists give the others a turn */
    PAUSE_MS = 1000,
    /* Each list of a batch costs a log entry, so many lists are given time to fill. */
    PAUSE_MS_PER_LIST = 100,
    PAUSE_MS_MAX = 4000,
};

/* --- readers --- */

static enum err drop_pinned(struct io *io, struct storage *storage, struct free_batch *batch)
{
    struct readers readers;
    bool pinned[COLLECTOR_PAGE];
    TRY(readers_await(io, storage, &readers));
    AUTO_FREE struct block_id *ids = mem_alloc_array(COLLECTOR_PAGE, sizeof *ids);
    uint32_t kept = 0;
    for (uint32_t at = 0; at < batch->count; at += COLLECTOR_PAGE) {
        uint32_t count = batch->count - at < COLLECTOR_PAGE ? batch->count - at : COLLECTOR_PAGE;
        for (uint32_t i = 0; i < count; i++)
            ids[i] = batch->blocks[at + i].entry.block;
        readers_find_pinned(io, storage, &readers, ids, count, pinned);
        for (uint32_t i = 0; i < count; i++) {
            if (!pinned[i])
                batch->blocks[kept++] = batch->blocks[at + i];
        }
    }
    batch->count = kept;
    return OK;
}

/* --- the shards of a batch, by drive --- */

struct freed_shard {
    struct drive_id drive;
    uint32_t block; /* its index in the batch */
    uint8_t slot;
};

struct punching {
    struct storage *storage;
    const struct free_batch *batch;
    struct freed_shard *shards; /* sorted by drive */
    uint32_t shard_count;
    uint32_t *starts; /* of each drive's shards, and the end of the last */
    uint32_t drive_count;
    bool *stays;             /* on its list, for each block */
    struct drive_id *missed; /* drives that are offline */
    uint32_t missed_count;
    enum err err; /* of a drive that is not */
};

static void punching_deinit(struct punching *punching)
{
    mem_free(punching->shards);
    mem_free(punching->starts);
    mem_free(punching->stays);
    mem_free(punching->missed);
}

/* What a repair has written is given up too. */
static void add_shards(struct punching *punching, const struct volume_entry *entry, uint32_t block)
{
    const struct volume *volume = &entry->volume;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        struct freed_shard shard = {volume->slots[slot], block, (uint8_t)slot};
        punching->shards[punching->shard_count++] = shard;
        if ((volume->repair.slots >> slot & 1) == 0 ||
            drive_id_equal(&volume->repair.drives[slot], &shard.drive))
            continue;
        shard.drive = volume->repair.drives[slot];
        punching->shards[punching->shard_count++] = shard;
    }
}

static int compare_shards(const void *left, const void *right)
{
    const struct freed_shard *a = left;
    const struct freed_shard *b = right;
    int order = memcmp(a->drive.bytes, b->drive.bytes, sizeof a->drive.bytes);
    return order != 0 ? order : (a->block > b->block) - (a->block < b->block);
}

/* A block whose volume is not known stays on its list. */
static void find_shards(struct punching *punching)
{
    const struct free_batch *batch = punching->batch;
    uint32_t capacity = 0;
    punching->stays = mem_alloc_array(batch->count, sizeof(bool));
    for (uint32_t i = 0; i < batch->count; i++) {
        AUTO(volume_entry)
        entry = volumes_peek(punching->storage, batch->blocks[i].entry.block.volume);
        if (capacity - punching->shard_count < 2 * META_SHARDS_MAX) {
            capacity = 2 * (capacity + META_SHARDS_MAX);
            ARRAY_RESIZE(punching->shards, capacity);
        }
        punching->stays[i] = entry == NULL;
        if (entry != NULL)
            add_shards(punching, entry, i);
    }
    struct freed_shard *shards = punching->shards;
    qsort(shards, punching->shard_count, sizeof *shards, compare_shards);
    punching->starts = mem_alloc_array(punching->shard_count + 1, sizeof *punching->starts);
    for (uint32_t i = 0; i < punching->shard_count; i++) {
        if (i == 0 || !drive_id_equal(&shards[i].drive, &shards[i - 1].drive))
            punching->starts[punching->drive_count++] = i;
    }
    punching->starts[punching->drive_count] = punching->shard_count;
    punching->missed = mem_alloc_array(punching->drive_count, sizeof *punching->missed);
}

/* --- punching --- */

static enum err punch_shards(struct io *io, const struct punching *punching, struct target *target,
                             const struct freed_shard *shards, uint32_t count)
{
    AUTO_FREE struct shard_key *keys = mem_alloc_array(COLLECTOR_PAGE, sizeof *keys);
    for (uint32_t at = 0; at < count; at += COLLECTOR_PAGE) {
        uint32_t some = count - at < COLLECTOR_PAGE ? count - at : COLLECTOR_PAGE;
        for (uint32_t i = 0; i < some; i++)
            keys[i] = (struct shard_key){punching->batch->blocks[shards[at + i].block].entry.block,
                                         shards[at + i].slot};
        TRY(collector_punch_keys(io, punching->storage, target, keys, some));
    }
    return OK;
}

static void punch_drive(struct io *io, uint32_t index, void *context)
{
    struct punching *punching = context;
    const struct freed_shard *shards = punching->shards + punching->starts[index];
    uint32_t count = punching->starts[index + 1] - punching->starts[index];
    struct target *target = targets_find(punching->storage, &shards->drive);
    enum err err =
        target_is_ok(target) ? punch_shards(io, punching, target, shards, count) : ERR_FENCED;
    if (err == OK)
        return;
    if (err != ERR_FENCED && target_is_ok(target)) {
        punching->err = err;
        for (uint32_t i = 0; i < count; i++)
            punching->stays[shards[i].block] = true;
    } else if (target != NULL && target->drive != NULL) {
        orphan_search_request(punching->storage, target->drive); /* so would a restart */
    } else {
        punching->missed[punching->missed_count++] = shards->drive;
    }
}

/* Leave the blocks in the batch that are gone. *out_drive_err: why others are not. The map is read
 * after the lists, so it names every drive on which a search has seen the blocks alive (I191). */
static enum err punch_batch(struct io *io, struct storage *storage, struct free_batch *batch,
                            enum err *out_drive_err)
{
    AUTO_VALUE(punching) punching = {.storage = storage, .batch = batch};
    TRY(volumes_refresh(io, storage));
    find_shards(&punching);
    TRY(fan_out(io, punching.drive_count, DRIVES_AT_ONCE, punch_drive, &punching));
    TRY(missed_frees_mark(io, storage, punching.missed, punching.missed_count));
    uint32_t kept = 0;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (!punching.stays[i])
            batch->blocks[kept++] = batch->blocks[i];
    }
    batch->count = kept;
    if (punching.err != OK)
        *out_drive_err = punching.err;
    return OK;
}

/* --- passes --- */

struct pass {
    uint64_t until_ns;
    uint32_t list_count;
    bool has_more;
    enum err drive_err; /* which holds up no other drive */
};

static enum err collect_batch(struct io *io, struct storage *storage, enum free_round round,
                              struct pass *pass)
{
    AUTO_VALUE(free_batch) batch = {0};
    TRY(meta_free_batch_read(io, storage->meta, storage->free_cursor, storage_is_steward(storage),
                             round, &batch));
    pass->has_more = batch.has_more;
    if (round == FREE_ROUND_FIRST)
        pass->list_count = batch.list_count;
    if (batch.count > 0 || batch.has_jobs) /* a job deletes extents that a reader may need (I55) */
        TRY(drop_pinned(io, storage, &batch));
    if (batch.count > 0)
        TRY(punch_batch(io, storage, &batch, &pass->drive_err));
    return meta_free_batch_done(io, storage->meta, storage->free_cursor, &batch);
}

static enum err run_pass(struct io *io, struct storage *storage, struct pass *pass)
{
    TRY(fiber_mutex_lock(io, &storage->freeing));
    enum err err = collect_batch(io, storage, FREE_ROUND_FIRST, pass);
    while (err == OK && pass->has_more && io_now_ns(io) < pass->until_ns &&
           !atomic_load(&storage->stopping))
        err = collect_batch(io, storage, FREE_ROUND_NEXT, pass);
    fiber_mutex_unlock(io, &storage->freeing);
    return err != OK ? err : pass->drive_err;
}

enum err free_lists_collect(struct io *io, struct storage *storage)
{
    return run_pass(io, storage, &(struct pass){.until_ns = UINT64_MAX});
}

static enum err step(struct io *io, struct task *task)
{
    struct pass pass = {.until_ns = io_now_ns(io) + PASS_MS_MAX * IO_NS_PER_MS};
    TRY(run_pass(io, task->owner, &pass));
    uint64_t pause_ms = (uint64_t)pass.list_count * PAUSE_MS_PER_LIST;
    if (pass.has_more)
        task->pause_ms = 0;
    else if (pause_ms > PAUSE_MS)
        task->pause_ms = pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX;
    return OK;
}

const struct task_type FREE_LISTS_TASK =
    TASK("garbage-collection", step, PAUSE_MS, .completes_step = true);
