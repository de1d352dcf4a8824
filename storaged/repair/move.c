/* See move.h. */
#include "move.h"

#include "base/log.h"
#include "drives.h"
#include "hosts.h"
#include "look.h"
#include "placement.h"
#include "rebuild.h"
#include <inttypes.h>

enum {
    PAGE_BLOCKS = 1024,
    DRAIN_TRY_S = 2,
    DRAIN_WAIT_MS = 250, /* then, and longer each time, for clients that are slow */
    DRAIN_WAIT_MS_MAX = 16000,
    BUSY_TRIES = 100,
    BUSY_WAIT_MS = 50,
    WORKER_LOOK_MS = 200,
    RELOCATION_TURN_S = 60, /* then a relocation lets drives that went offline be looked after */
};

static bool targets_serve(struct storage *storage, const struct volume *volume)
{
    for (unsigned slot = 0; slot < slots_of(volume); slot++) {
        if ((volume->repair.slots >> slot & 1) == 0)
            continue;
        const struct target *target = targets_find(storage, &volume->repair.drives[slot]);
        if (!target_is_ok(target) || atomic_load(&target->draining))
            return false;
    }
    return true;
}

/* --- a pass over the blocks of a volume --- */

struct pass {
    struct storage *storage;
    struct repair_volume *known;
    const struct volume *volume;
    struct volume_entry *entry; /* as the slots are now */
    int spare;
    uint64_t yields_ns;     /* of a relocation: from when on it gives way to repairs; else 0 */
    uint32_t online_drives; /* when the pass began */
    const struct block_page *page;
    uint32_t next; /* of the page */
    uint64_t listed, whole, gone;
    bool incomplete;    /* a block was left that may be had later */
    bool target_failed; /* then `err` says how */
    enum err err;
};

static bool pass_ends(const struct pass *pass)
{
    return pass->err != OK || atomic_load(&pass->storage->stopping);
}

/* Slots that their new drive does not have yet. */
static enum err find_missing(struct io *io, struct pass *pass, const struct block_ref *ref,
                             struct rebuild *out)
{
    const struct volume *volume = pass->volume;
    for (unsigned slot = 0; slot < slots_of(volume); slot++) {
        if ((volume->repair.slots >> slot & 1) == 0)
            continue;
        struct target *target = targets_find(pass->storage, &volume->repair.drives[slot]);
        struct shard_wanted wanted = volume_wants(volume, ref, slot);
        wanted.epoch_min = volume->repair.epoch;
        struct shard_state state;
        enum err err = target_find(io, target, &wanted, &state);
        if (err != OK && err != ERR_NOT_FOUND && err != ERR_CORRUPT) {
            out->target_failed = err != ERR_BUSY && err != ERR_CANCELED;
            return err;
        }
        out->targets[slot].target = target;
        out->targets[slot].epoch = volume->repair.epoch;
        if (err != OK)
            out->wanted |= 1u << slot;
    }
    return OK;
}

/* Nothing that is away and may come back could make it readable, and its own places of the moving
 * slots have nothing that the move would cost. */
static bool is_lost_for_good(const struct pass *pass, const struct rebuild *rebuild)
{
    const struct volume *volume = pass->volume;
    unsigned possible = 0;
    for (unsigned slot = 0; slot < slots_of(volume); slot++) {
        bool none = (rebuild->bad >> slot & 1) != 0 ||
                    repair_drive_is_gone(pass->storage, &volume->slots[slot]);
        bool moves = (volume->repair.slots >> slot & 1) != 0;
        if (moves && !none)
            return false;
        possible += !none;
    }
    return possible < volume->data_shards;
}

static enum err is_live(struct io *io, struct storage *storage, struct block_id id, bool *out_live)
{
    struct block_ref ref;
    TRY(meta_block_find(io, storage->meta, &id, 1, &ref));
    *out_live = ref.bytes > 0;
    return OK;
}

/* Why a block was not made whole, and whether the pass can go on. */
static void judge_failure(struct io *io, struct pass *pass, const struct block_ref *ref,
                          const struct rebuild *rebuild, enum err err)
{
    bool live = true;
    if (rebuild->target_failed || (err != ERR_CORRUPT && err != ERR_FENCED)) {
        pass->target_failed = pass->target_failed || rebuild->target_failed;
        pass->err = err;
        return;
    }
    enum err found = is_live(io, pass->storage, ref->id, &live);
    if (found != OK) {
        pass->err = found;
    } else if (!live) {
        pass->gone++; /* deleted under way */
    } else {
        repair_note_unreadable(pass->storage, ref->id, true);
        if (is_lost_for_good(pass, rebuild))
            pass->gone++;
        else
            pass->incomplete = true;
    }
}

static void count_block(struct pass *pass, const struct rebuild *rebuild, uint32_t wanted)
{
    struct repair *repair = pass->storage->repair;
    counter_add(repair->bytes, rebuild->bytes);
    counter_add(repair->blocks, wanted != 0);
    pass->whole++;
}

static void repair_block(struct io *io, struct pass *pass, const struct block_ref *ref)
{
    for (unsigned tries = 0; !pass_ends(pass); tries++) {
        struct rebuild rebuild = {.storage = pass->storage,
                                  .entry = pass->entry,
                                  .ref = ref,
                                  .pool = pass->storage->repair->pool};
        enum err err = find_missing(io, pass, ref, &rebuild);
        uint32_t wanted = rebuild.wanted;
        if (err == OK && wanted != 0)
            err = rebuild_block(io, &rebuild);
        if (err == OK) {
            repair_note_unreadable(pass->storage, ref->id, false);
            count_block(pass, &rebuild, wanted);
            return;
        }
        if (err != ERR_BUSY || tries == BUSY_TRIES) {
            judge_failure(io, pass, ref, &rebuild, err);
            return;
        }
        if (!storage_sleep(io, pass->storage, BUSY_WAIT_MS))
            return;
    }
}

struct worker {
    struct pass *pass;
    unsigned index;
};

static uint32_t count_online(const struct storage *storage)
{
    uint32_t online = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++)
        online += target_is_ok(storage->targets[i]);
    return online;
}

/* The same fiber times out drives and rebuilds them, which must not wait for a long relocation.
 * The relocation resumes later and skips what it has copied. */
static bool must_yield(struct io *io, const struct pass *pass)
{
    const struct storage *storage = pass->storage;
    if (pass->yields_ns == 0 || io_now_ns(io) < pass->yields_ns)
        return false;
    return storage->repair->awaits_timeout || count_online(storage) != pass->online_drives;
}

/* With fewer blocks at a time a request finds less before it in the queues of the drives. */
static void worker_fiber(struct io *io, void *argument)
{
    struct worker *worker = argument;
    struct pass *pass = worker->pass;
    struct storage *storage = pass->storage;
    while (!pass_ends(pass) && pass->next < pass->page->count) {
        if (worker->index >= REPAIR_WORKERS_BESIDE && !pace_is_alone(&storage->repair->pace)) {
            if (!storage_sleep(io, storage, WORKER_LOOK_MS))
                return;
            continue;
        }
        if (must_yield(io, pass)) {
            pass->err = ERR_BUSY;
            return;
        }
        const struct block_ref *ref = &pass->page->blocks[pass->next++];
        uint64_t begun_ns = io_now_ns(io);
        repair_block(io, pass, ref);
        if (!repair_pause(io, storage, io_now_ns(io) - begun_ns, pass->spare))
            return;
    }
}

static void pass_page(struct io *io, struct pass *pass)
{
    struct worker workers[REPAIR_WORKERS];
    struct fiber_group group;
    fiber_group_init(&group);
    pass->next = 0;
    for (unsigned i = 0; i < REPAIR_WORKERS; i++) {
        workers[i] = (struct worker){pass, i};
        enum err err = fiber_group_spawn(io, &group, worker_fiber, &workers[i]);
        if (err != OK && i == 0)
            pass->err = err;
    }
    fiber_group_wait(io, &group);
    if (pass->err == OK && atomic_load(&pass->storage->stopping))
        pass->err = ERR_CANCELED;
}

/* Every block that is live when its page is read. */
static enum err pass_volume(struct io *io, struct pass *pass)
{
    struct storage *storage = pass->storage;
    pass->listed = pass->whole = pass->gone = 0;
    pass->incomplete = false;
    uint64_t from = 0;
    for (bool more = true; more && pass->err == OK;) {
        AUTO(block_page) page = NULL;
        TRY(meta_volume_blocks(io, storage->meta, pass->volume->id, from, PAGE_BLOCKS, &page));
        if (page->count == 0)
            break;
        pass->page = page;
        pass->listed += page->count;
        pass_page(io, pass);
        from = page->blocks[page->count - 1].id.sequence + 1;
        more = page->truncated;
    }
    TRY(pass->err);
    pass->known->blocks = pass->listed - pass->gone;
    return OK;
}

/* --- one volume --- */

static enum err end_repair(struct io *io, struct storage *storage, const struct volume *volume,
                           bool done)
{
    struct volume now;
    if (done)
        TRY(meta_repair_done(io, storage->meta, volume->id, volume->repair.id, &now));
    else
        TRY(meta_repair_cancel(io, storage->meta, volume->id, volume->repair.id, &now));
    return volumes_take(storage, &now);
}

static enum err close_leases(struct io *io, struct storage *storage, uint64_t volume)
{
    TRY(placement_drain_volume(io, storage, volume, io_now_ns(io) + DRAIN_TRY_S * IO_NS_PER_S));
    TRY(hosts_drain_volume(io, storage, volume));
    return meta_lease_close_volume(io, storage->meta, volume);
}

/* Passes until the one that began with all leases closed has found every block whole. */
static enum err copy_and_check(struct io *io, struct pass *pass)
{
    struct storage *storage = pass->storage;
    bool final = false;
    for (uint64_t wait_ms = DRAIN_WAIT_MS;; wait_ms *= wait_ms < DRAIN_WAIT_MS_MAX ? 2 : 1) {
        TRY(pass_volume(io, pass));
        repair_show(storage);
        if (final)
            break;
        enum err err = close_leases(io, storage, pass->volume->id);
        final = err == OK;
        if (err != OK && err != ERR_TIMEOUT)
            return err;
        if (!targets_serve(storage, pass->volume)) {
            pass->target_failed = true;
            return ERR_FENCED;
        }
        if (!final && !storage_sleep(io, storage, wait_ms))
            return ERR_CANCELED;
    }
    if (pass->incomplete)
        return FAIL(ERR_FENCED, "blocks of placement group %" PRIu64 " are currently unreadable",
                    pass->volume->id);
    return pass->whole + pass->gone == pass->listed
               ? OK
               : FAIL(ERR_CORRUPT, "repair count mismatch blocks=%" PRIu64 " of %" PRIu64,
                      pass->whole, pass->listed);
}

/* Go on with the repair that the volume is in. */
enum err run_repair(struct io *io, struct storage *storage, struct repair_volume *known,
                    const struct volume *volume, int spare, bool relocates)
{
    struct pass pass = {.storage = storage,
                        .known = known,
                        .volume = volume,
                        .spare = spare,
                        .yields_ns =
                            relocates ? io_now_ns(io) + RELOCATION_TURN_S * IO_NS_PER_S : 0,
                        .online_drives = count_online(storage)};
    AUTO(volume_entry) entry = NULL;
    TRY(volumes_find(io, storage, volume->id, &entry));
    pass.entry = entry;
    enum err err = OK;
    if (!targets_serve(storage, volume)) {
        pass.target_failed = true;
        err = ERR_FENCED;
    }
    if (err == OK)
        err = copy_and_check(io, &pass);
    if (err == OK && !targets_serve(storage, volume)) {
        pass.target_failed = true;
        err = ERR_FENCED;
    }
    if (err == OK)
        err = end_repair(io, storage, volume, true);
    if (err == OK) {
        log_info("repair: moved placement group slots to their new drives volume=%" PRIu64
                 " blocks=%" PRIu64 " slots=%#x",
                 volume->id, pass.listed, volume->repair.slots);
        storage->collects_orphans = true; /* the old places */
        return OK;
    }
    if (!pass.target_failed || io_canceled(io))
        return err;
    log_warn("repair: a target drive failed, choosing new targets volume=%" PRIu64 " cause=\"%s\"",
             volume->id, err_text(err));
    return end_repair(io, storage, volume, false);
}
