/* Single shards written again where they belong: blocks acknowledged with shards missing, shards
 * found damaged or not there. No epoch changes: what a slot has of a block is a fixed function of
 * it, so writing it again is idempotent. */
#include "base/log.h"
#include "base/mem.h"
#include "drives.h"
#include "hosts.h"
#include "meta/collection.h"
#include "needed.h"
#include "placement.h"
#include "rebuild.h"
#include "repair.h"
#include "runtime/fan_out.h"
#include "runtime/task.h"
#include <inttypes.h>
#include <limits.h>

enum {
    TICK_MS = 1000,
    LIST_EVERY_TICKS = 2,
    LIST_PAGE = 256,
    BLOCKS_AT_ONCE = 32, /* without clients; they share flushes and round trips */
    UNREADABLE_EVERY_TICKS = 60,
    BUSY_TRIES = 20,
    BUSY_WAIT_MS = 50,
};

/* --- one block --- */

struct mending {
    struct storage *storage;
    struct volume_entry *entry; /* referenced */
    struct block_ref ref;       /* as it is needed now; bytes 0: it is not */
    uint32_t good;              /* slots found good, or made so */
    uint32_t waits;             /* slots whose time comes: absent drives, a repair under way */
    bool unreadable;            /* a rebuild has failed for lack of shards */
    bool is_rebuilt;            /* one has succeeded */
};

/* OK: the shard is good. ERR_NOT_FOUND, ERR_CORRUPT: it has to be written; *out_epoch is
 * under which epoch. */
static enum err check_slot(struct io *io, const struct mending *mending, unsigned slot,
                           uint64_t *out_epoch)
{
    const struct volume *volume = &mending->entry->volume;
    struct target *target = mending->entry->targets[slot];
    struct shard_wanted wanted = volume_wants(volume, &mending->ref, slot);
    struct shard_state state = {.epoch = 0};
    enum err err = target_check(io, target, &wanted, &state);
    *out_epoch = state.epoch > volume->slot_epochs[slot] ? state.epoch : volume->slot_epochs[slot];
    /* A sector that cannot be read is written again elsewhere. */
    return err == ERR_IO && target_is_ok(target) ? ERR_CORRUPT : err;
}

/* A job writes the slots that it moves, unless the operator holds it back. Then the shard is also
 * repaired in its old place, which the job leaves alone. */
static bool must_wait(const struct mending *mending, unsigned slot)
{
    const struct volume *volume = &mending->entry->volume;
    const struct rebalance_settings *settings = &mending->storage->repair->settings;
    if (!target_is_ok(mending->entry->targets[slot]))
        return true;
    if (volume->repair.id == 0 || (volume->repair.slots >> slot & 1) == 0)
        return false;
    bool is_held_back = settings->paused || settings->limit_bytes_per_s != 0;
    return !is_held_back || drive_id_equal(&volume->repair.drives[slot], &volume->slots[slot]);
}

static enum err gather(struct io *io, struct mending *mending, uint32_t slots, struct rebuild *out)
{
    for (unsigned slot = 0; slot < volume_slots(mending->entry); slot++) {
        if ((slots >> slot & 1) == 0)
            continue;
        if (must_wait(mending, slot)) {
            mending->waits |= 1u << slot;
            continue;
        }
        uint64_t epoch = 0;
        enum err err = check_slot(io, mending, slot, &epoch);
        if (err == OK) {
            mending->good |= 1u << slot;
            continue;
        }
        if (err != ERR_NOT_FOUND && err != ERR_CORRUPT)
            return err;
        out->wanted |= 1u << slot;
        out->targets[slot].target = mending->entry->targets[slot];
        out->targets[slot].epoch = epoch;
    }
    out->avoid = out->wanted;
    return OK;
}

static enum err find_block(struct io *io, struct mending *mending, struct block_id id)
{
    TRY(needed_find(io, mending->storage, id, &mending->ref));
    if (mending->ref.bytes == 0)
        return OK;
    return volumes_find(io, mending->storage, id.volume, &mending->entry);
}

static enum err write_slots(struct io *io, struct mending *mending, uint32_t slots)
{
    struct storage *storage = mending->storage;
    struct rebuild rebuild = {.storage = storage,
                              .entry = mending->entry,
                              .ref = &mending->ref,
                              .pool = storage->repair->pool};
    TRY(gather(io, mending, slots, &rebuild));
    uint32_t wanted = rebuild.wanted;
    if (wanted == 0)
        return OK;
    uint64_t buffer_bytes =
        rebuild_buffer_bytes(&mending->entry->volume, wanted, mending->ref.bytes);
    TRY(throttle_take_buffers(io, storage, buffer_bytes));
    enum err err = rebuild_block(io, &rebuild);
    throttle_give_buffers(io, storage, buffer_bytes);
    mending->unreadable = (err == ERR_CORRUPT || err == ERR_FENCED) && !rebuild.target_failed;
    TRY(err);
    mending->good |= wanted;
    mending->is_rebuilt = true;
    counter_add(storage->repair->bytes, rebuild.bytes);
    counter_add(storage->repair->blocks, 1);
    log_info("repair: rewrote shards of a block volume=%" PRIu64 " sequence=%" PRIu64 " slots=%#x",
             mending->ref.id.volume, mending->ref.id.sequence, wanted);
    return OK;
}

/* An attempt that had nothing to rebuild, as when the slots wait for their drives or for a job,
 * does not show that a listed block has become readable. */
static enum err note_verdict(struct io *io, const struct mending *mending, struct block_id id)
{
    struct storage *storage = mending->storage;
    bool is_lost = mending->unreadable;
    if (!is_lost && mending->ref.bytes > 0 && !mending->is_rebuilt &&
        __builtin_popcount(mending->good) < mending->entry->volume.data_shards) {
        if (!repair_is_unreadable(storage->repair, id))
            return OK;
        is_lost = true;
    }
    struct block_ref now = {0};
    if (is_lost) /* unless it was deleted under way, or is only held */
        TRY(meta_block_find(io, storage->meta, &id, 1, &now));
    repair_note_unreadable(storage, id, now.bytes > 0);
    return OK;
}

/* Make the slots of the mask good; fills *mending, whose entry the caller gives back. */
static enum err mend(struct io *io, struct mending *mending, struct block_id id, uint32_t slots)
{
    enum err err = OK;
    for (unsigned tries = 0; tries < BUSY_TRIES; tries++) {
        volume_unref(TAKE(mending->entry));
        mending->good = mending->waits = 0;
        mending->unreadable = false;
        TRY(find_block(io, mending, id));
        if (mending->ref.bytes == 0)
            break; /* deleted: nothing to do */
        err = write_slots(io, mending, slots);
        if (err != ERR_BUSY || !storage_sleep(io, mending->storage, BUSY_WAIT_MS))
            break;
    }
    if (err == OK || mending->unreadable)
        TRY(note_verdict(io, mending, id));
    return err;
}

enum err mend_block(struct io *io, struct storage *storage, struct block_id id, uint32_t slots)
{
    struct mending mending = {.storage = storage};
    enum err err = mend(io, &mending, id, slots);
    volume_unref(mending.entry);
    return err;
}

/* --- reports --- */

static int spare_of(const struct mending *mending)
{
    if (mending->entry == NULL)
        return 0;
    return mending->entry->volume.parity_shards -
           __builtin_popcount(mending->ref.missing | mending->waits) - 1;
}

static bool mend_reported(struct io *io, struct storage *storage, const struct bad_shard *bad)
{
    struct mending mending = {.storage = storage};
    uint64_t begun_ns = io_now_ns(io);
    uint32_t bit = 1u << bad->slot;
    enum err err = mend(io, &mending, bad->ref.id, bit);
    bool mended = err == OK && (mending.good & bit) != 0;
    if (mended && bad->scrubbed)
        counter_add(storage->repair->scrub_repairs, 1);
    if (err == ERR_BUSY)
        storage_report_bad(storage, &bad->ref, bad->slot);
    int spare = spare_of(&mending);
    volume_unref(mending.entry);
    return repair_pause(io, storage, io_now_ns(io) - begun_ns, spare);
}

static bool mend_reports(struct io *io, struct storage *storage)
{
    for (uint32_t left = storage_bad_count(storage); left > 0; left--) {
        struct bad_shard bad;
        if (!storage_take_bad(storage, &bad))
            break;
        storage->repair->mends_reported = true;
        bool goes_on = mend_reported(io, storage, &bad);
        storage->repair->mends_reported = false;
        if (!goes_on)
            return false;
    }
    return true;
}

/* From the moment the shard leaves the queue, no earlier audit may stand for this host's. */
static bool report_bad(struct io *io, struct storage *storage, const struct bad_shard *bad)
{
    storage->repair->audits.reported_ns = io_now_ns(io);
    bool is_reported = hosts_report_bad(io, storage, bad);
    storage->repair->audits.reported_ns = io_now_ns(io);
    return is_reported;
}

/* The steward mends. What it is not told stays here. */
static void pass_reports_on(struct io *io, struct storage *storage)
{
    struct bad_shard bad;
    for (uint32_t left = storage_bad_count(storage); left > 0; left--) {
        if (!storage_take_bad(storage, &bad) || report_bad(io, storage, &bad))
            continue;
        if (bad.scrubbed)
            (void)storage_report_scrubbed(storage, &bad.ref, bad.slot); /* there was room */
        else
            storage_report_bad(storage, &bad.ref, bad.slot);
        return;
    }
}

/* --- blocks that were acknowledged with shards missing --- */

/* The list is in the order of block ids, so each degree of protection takes a pass of its own. */
struct list_pass {
    struct storage *storage;
    int spare_max;  /* blocks that can lose more shards than this are postponed */
    int spare_next; /* the least among those; INT_MAX: there is none */
    uint64_t left;  /* blocks that stay on the list */
    bool has_gaps;  /* a metadata range was unavailable */
    const struct block_page *page;
    struct block_ref *repaired; /* of the page */
    uint32_t count;
};

/* A block that only waits for a drive is not postponed, because that would cause a further pass. */
static bool postpone(struct io *io, struct list_pass *pass, const struct block_ref *ref)
{
    AUTO(volume_entry) entry = NULL;
    if (volumes_find(io, pass->storage, ref->id.volume, &entry) != OK)
        return false;
    uint32_t offline = 0;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++)
        offline |= (uint32_t)!target_is_ok(entry->targets[slot]) << slot;
    int spare = entry->volume.parity_shards - __builtin_popcount(ref->missing | offline);
    if (spare <= pass->spare_max || (ref->missing & ~offline) == 0)
        return false;
    pass->spare_next = spare < pass->spare_next ? spare : pass->spare_next;
    pass->left++;
    return true;
}

static void mend_listed(struct io *io, uint32_t index, void *context)
{
    struct list_pass *pass = context;
    struct storage *storage = pass->storage;
    const struct block_ref *ref = &pass->page->blocks[index];
    if (atomic_load(&storage->stopping) || postpone(io, pass, ref))
        return;
    struct mending mending = {.storage = storage};
    uint64_t begun_ns = io_now_ns(io);
    enum err err = mend(io, &mending, ref->id, ref->missing);
    bool live = err != OK || mending.ref.bytes > 0;
    if (mending.good != 0 && mending.ref.bytes > 0) {
        pass->repaired[pass->count] = mending.ref;
        pass->repaired[pass->count++].missing = mending.good;
    }
    pass->left += live && (ref->missing & ~mending.good) != 0;
    /* What only waits for a drive costs nothing. */
    bool worked = err != OK || mending.good != 0;
    int spare = spare_of(&mending);
    volume_unref(mending.entry);
    if (worked)
        (void)repair_pause(io, storage, io_now_ns(io) - begun_ns, spare); /* see mend_page */
}

static enum err mend_page(struct io *io, struct list_pass *pass, const struct block_page *page)
{
    struct storage *storage = pass->storage;
    struct pace *pace = &storage->repair->pace;
    pace_look(pace, &storage->clients, io_now_ns(io));
    uint32_t width = 1 + (uint32_t)((BLOCKS_AT_ONCE - 1) * pace_share(pace, pass->spare_max));
    pass->page = page;
    pass->count = 0;
    pass->repaired = mem_alloc_array(page->count, sizeof *pass->repaired);
    enum err err = fan_out(io, page->count, width, mend_listed, pass);
    if (err == OK && pass->count > 0)
        err = meta_blocks_repaired(io, storage->meta, pass->repaired, pass->count);
    mem_free(TAKE(pass->repaired));
    return atomic_load(&storage->stopping) ? ERR_CANCELED : err;
}

static enum err run_pass(struct io *io, struct list_pass *pass)
{
    struct storage *storage = pass->storage;
    for (struct block_id from = {0, 0};; from.sequence++) {
        AUTO(block_page) page = NULL;
        bool is_complete = false;
        TRY(meta_repair_list_available(io, storage->meta, from, LIST_PAGE, &page, &is_complete));
        pass->has_gaps |= !is_complete;
        if (page->count == 0)
            return OK;
        /* Repairing them may take long. */
        if (storage->repair->degraded_listed < pass->left + page->count) {
            storage->repair->degraded_listed = pass->left + page->count;
            repair_show(storage);
        }
        TRY(mend_page(io, pass, page));
        if (!page->truncated)
            return OK;
        if (!mend_reports(io, storage)) /* damage does not wait for the end of a long list */
            return ERR_CANCELED;
        from = page->blocks[page->count - 1].id;
    }
}

/* A block reaches the list only with its object's commit, so it takes two passes to be sure. */
static void account_for_writes(struct storage *storage)
{
    storage->repair->written_listed = storage->repair->written_listed_next;
    storage->repair->written_listed_next = counter_value(storage->blocks_degraded);
}

/* Repair what can be repaired, the least protected blocks first, and count the rest. */
static enum err mend_list(struct io *io, struct storage *storage)
{
    struct list_pass pass = {.spare_next = 0};
    while (pass.spare_next != INT_MAX) {
        pass = (struct list_pass){
            .storage = storage, .spare_max = pass.spare_next, .spare_next = INT_MAX};
        TRY(run_pass(io, &pass));
        assert(pass.spare_next > pass.spare_max);
    }
    if (!pass.has_gaps) {
        storage->repair->degraded_listed = pass.left;
        account_for_writes(storage);
    }
    return OK;
}

/* --- blocks that could not be read --- */

static void look_again(struct io *io, struct storage *storage)
{
    struct repair *repair = storage->repair;
    for (uint32_t i = 0; i < repair->unreadable_count; i++) {
        uint32_t before = repair->unreadable_count;
        (void)mend_block(io, storage, repair->unreadable[i], UINT32_MAX); /* or it stays listed */
        if (atomic_load(&storage->stopping) || io_canceled(io))
            return;
        i -= repair->unreadable_count < before;
    }
}

/* Whether more drives are online than at the last call. */
static bool drives_have_returned(const struct storage *storage, uint32_t *online)
{
    uint32_t before = *online;
    *online = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++)
        *online += target_is_ok(storage->targets[i]);
    return *online > before;
}

static enum err step(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    bool lists = task->steps % LIST_EVERY_TICKS == 0;
    if (!storage_is_steward(storage)) {
        storage->repair->mend_online = 0;
        pass_reports_on(io, storage);
        if (lists)
            account_for_writes(storage); /* the coordinator's gauge has them by now */
        repair_show(storage);
        return task_idle(task);
    }
    enum err err = !mend_reports(io, storage) ? ERR_CANCELED
                   : lists                    ? mend_list(io, storage)
                                              : task_skip(task);
    if (err != ERR_CANCELED && (drives_have_returned(storage, &storage->repair->mend_online) ||
                                task->steps % UNREADABLE_EVERY_TICKS == 0))
        look_again(io, storage);
    repair_show(storage);
    return err;
}

const struct task_type MEND_TASK =
    TASK("shard-repair", step, TICK_MS, .delay_ms = TICK_MS, .completes_step = true);
