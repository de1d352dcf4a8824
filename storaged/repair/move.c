/* See move.h. */
#include "move.h"

#include "base/log.h"
#include "block_reader.h"
#include "drain.h"
#include "gone.h"
#include "job_pass.h"
#include "losses.h"
#include "meta/collection.h"
#include "placement.h"
#include "rebuild.h"
#include "repair.h"
#include "storaged/tolerance.h"
#include "topology_state.h"
#include <assert.h>
#include <inttypes.h>

enum {
    DRAIN_TRY_S = 2,
    DRAIN_WAIT_MS = 250, /* then, and longer each time, for clients that are slow */
    DRAIN_WAIT_MS_MAX = 16000,
};

/* --- a pass over the blocks of a volume --- */

struct pass {
    struct job_run *run;
    struct storage *storage;
    const struct volume *volume;
    struct volume_entry *entry; /* as the slots are now */
    uint64_t blocks;            /* complete in the new place */
    bool incomplete;            /* a block was left that may be had later */
    bool awaits_drive;          /* see needs_offline_drive */
    bool has_leases;            /* closing ones, which an unavailable key range has not refused */
    bool warned_of_unwritten;
    bool knows_gone;
    uint32_t gone; /* gone_slots, asked for when the first block of a pass is unreadable */
};

/* Slots that their new drive does not have yet. */
static enum err find_missing(struct io *io, struct pass *pass, const struct block_ref *ref,
                             struct rebuild *out)
{
    const struct volume *volume = pass->volume;
    for (unsigned slot = 0; slot < volume_slots(pass->entry); slot++) {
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
    for (unsigned slot = 0; slot < volume_slots(pass->entry); slot++) {
        bool none = ((rebuild->bad | pass->gone) >> slot & 1) != 0;
        bool moves = (volume->repair.slots >> slot & 1) != 0;
        if (moves && !none)
            return false;
        possible += !none;
    }
    return possible < volume->data_shards;
}

/* Reads decode each piece on its own, so they survive damage in more than m shards. */
static enum err is_readable(struct io *io, struct pass *pass, const struct block_ref *ref,
                            bool *out_readable)
{
    enum err err = OK;
    for (uint32_t at = 0; err == OK && at < ref->bytes; at += BLOCK_READ_BYTES_MAX) {
        uint32_t rest = ref->bytes - at;
        struct block_piece piece = {.offset = at,
                                    .bytes =
                                        rest < BLOCK_READ_BYTES_MAX ? rest : BLOCK_READ_BYTES_MAX,
                                    .pool = pass->storage->repair->pool};
        err = block_read_from(io, pass->storage, pass->entry, ref, &piece);
        if (err == OK)
            buf_unref(piece.buf);
    }
    if (err == ERR_BUSY || err == ERR_CANCELED || err == ERR_TIMEOUT)
        return err;
    *out_readable = err == OK;
    return OK;
}

/* The commit deletes the old records of the moving slots, and a damaged record still holds data.
 * Only a drain may drop it, and only if the block is unreadable even with it. */
static enum err needs_old_records(struct io *io, struct pass *pass, const struct block_ref *ref,
                                  bool *out_needs)
{
    bool exists = false;
    *out_needs = false;
    for (unsigned slot = 0; slot < volume_slots(pass->entry); slot++) {
        if (((pass->volume->repair.slots & ~pass->gone) >> slot & 1) == 0)
            continue;
        struct target *target = pass->entry->targets[slot];
        struct shard_wanted wanted = volume_wants(pass->volume, ref, slot);
        struct shard_state state;
        if (target_find(io, target, &wanted, &state) == ERR_NOT_FOUND)
            continue;
        exists = true;
        if (!target_is_ok(target) || !atomic_load(&target->draining))
            *out_needs = true;
    }
    return exists && !*out_needs ? is_readable(io, pass, ref, out_needs) : OK;
}

/* A host that started while the drive was offline has no target that could tell. */
static bool is_lost(const struct drive_page *drives, const struct drive_id *id)
{
    for (uint32_t i = 0; i < drives->count; i++) {
        if (drive_id_equal(&drives->drives[i].id, id))
            return drives->drives[i].standing == DRIVE_LOST;
    }
    return false;
}

/* Whether the job can commit without the block, whose old drives hand their shards over when they
 * return (I112). A drained drive is taken away, and reads use the intact parts of a damaged record
 * only while its drive has the slot. */
static bool can_defer(struct io *io, const struct pass *pass, const struct rebuild *rebuild)
{
    const struct volume *volume = pass->volume;
    AUTO(drive_page) drives = NULL;
    if (!job_run_may_defer(pass->run) || meta_drive_list(io, pass->storage->meta, &drives) != OK)
        return false;
    for (uint32_t slots = rebuild->wanted; slots != 0; slots &= slots - 1) {
        uint8_t slot = (uint8_t)__builtin_ctz(slots);
        struct target *target = pass->entry->targets[slot];
        struct shard_wanted wanted = volume_wants(volume, rebuild->ref, slot);
        struct shard_state state;
        bool is_given_up = !target_is_ok(target) && is_lost(drives, &volume->slots[slot]);
        if (!is_given_up && target_find(io, target, &wanted, &state) != ERR_NOT_FOUND)
            return false;
    }
    return true;
}

/* Too few of the block's shards could be read. */
static enum err note_unreadable(struct io *io, struct pass *pass, const struct rebuild *rebuild)
{
    struct block_ref now = {0};
    enum err err = meta_block_find(io, pass->storage->meta, &rebuild->ref->id, 1, &now);
    bool is_presumed = block_is_presumed(rebuild->ref);
    if (!is_presumed || !meta_err_passes(err))
        TRY(err);
    bool may_be_live = now.bytes > 0 || err != OK;
    if (now.bytes == 0 && (!is_presumed || presumed_is_remnant(io, pass->entry, rebuild->ref)))
        return OK;
    TRY(job_run_check(io, pass->run)); /* another job may have moved its shards */
    if (!pass->knows_gone)
        TRY(gone_slots(io, pass->storage, pass->volume, &pass->gone));
    pass->knows_gone = true;
    if (may_be_live)
        repair_note_unreadable(pass->storage, rebuild->ref->id, true);
    bool waits = !is_lost_for_good(pass, rebuild);
    if (!waits)
        TRY(needs_old_records(io, pass, rebuild->ref, &waits));
    if (waits && !can_defer(io, pass, rebuild))
        pass->incomplete = true;
    else if (may_be_live)
        TRY(losses_store_block(io, pass->storage, rebuild->ref->id));
    return OK;
}

/* The planner judges the new layout by its slots. For a block that was acknowledged without some
 * shards, it is only as safe as the old one once those exist (I57), so the job writes them where it
 * can. The repair list keeps the block until mend.c has verified them. */
static enum err write_unwritten(struct io *io, struct pass *pass, const struct block_ref *ref)
{
    const struct volume *volume = pass->volume;
    struct rebuild rebuild = {.storage = pass->storage,
                              .entry = pass->entry,
                              .ref = ref,
                              .pool = pass->storage->repair->pool};
    for (unsigned slot = 0; slot < volume_slots(pass->entry); slot++) {
        struct target *target = pass->entry->targets[slot];
        struct shard_wanted wanted = volume_wants(volume, ref, slot);
        struct shard_state state;
        if (((ref->missing & ~volume->repair.slots) >> slot & 1) == 0 || !target_is_ok(target) ||
            target_find(io, target, &wanted, &state) != ERR_NOT_FOUND)
            continue;
        rebuild.wanted |= 1u << slot;
        rebuild.targets[slot].target = target;
        rebuild.targets[slot].epoch = volume->slot_epochs[slot];
    }
    if (rebuild.wanted == 0)
        return OK;
    rebuild.avoid = rebuild.wanted;
    enum err err = rebuild_block(io, &rebuild);
    counter_add(pass->storage->repair->bytes, rebuild.bytes);
    if (err == OK || err == ERR_BUSY || err == ERR_CANCELED)
        return err;
    /* A full or failing drive outside the move must not hold up a drain or a rebuild. */
    if (!pass->warned_of_unwritten)
        log_warn("repair: moving a block without its missing shards, which cannot be written yet "
                 "volume=%" PRIu64 " cause=%s",
                 volume->id, err_text(err));
    pass->warned_of_unwritten = true;
    return OK;
}

static struct tolerance tolerance_without(const struct pass *pass, const struct volume *volume,
                                          uint32_t missing)
{
    struct spread_site sites[META_SHARDS_MAX];
    struct fragment fragments[META_SHARDS_MAX];
    topology_sites(pass->storage, volume, sites);
    for (unsigned slot = 0; slot < volume_slots(pass->entry); slot++)
        fragments[slot] = (struct fragment){
            .host = sites[slot].host,
            .zone = sites[slot].zone != 0 ? sites[slot].zone : sites[slot].host,
            .state = (missing >> slot & 1) != 0 ? FRAGMENT_OFFLINE : FRAGMENT_GOOD};
    return tolerance_of(fragments, volume_slots(pass->entry), volume->data_shards);
}

/* The block lacks shards on offline drives, and without them the move would lower its tolerance.
 * The wait ends when they return, or are given up or removed, which makes the job urgent. */
static bool needs_offline_drive(const struct pass *pass, const struct block_ref *ref)
{
    if (ref->missing == 0 || pass->run->urgent)
        return false;
    struct volume moved = *pass->volume;
    uint32_t missing = 0;
    for (unsigned slot = 0; slot < volume_slots(pass->entry); slot++) {
        if (!target_is_ok(pass->entry->targets[slot]))
            missing |= ref->missing & 1u << slot;
        if ((moved.repair.slots >> slot & 1) != 0)
            moved.slots[slot] = moved.repair.drives[slot];
    }
    uint32_t still_missing = missing & ~moved.repair.slots;
    if (still_missing == 0)
        return false;
    struct tolerance before = tolerance_without(pass, pass->volume, missing);
    struct tolerance after = tolerance_without(pass, &moved, still_missing);
    return after.hosts < before.hosts || after.zones < before.zones;
}

/* A shard whose drive still serves is copied, and the others are decoded. */
static uint32_t sources_of(const struct volume_entry *source, uint32_t turn)
{
    uint32_t sources = 0;
    for (uint32_t slots = source->volume.repair.slots; slots != 0; slots &= slots - 1) {
        int slot = __builtin_ctz(slots);
        sources |=
            target_is_ok(source->targets[slot]) ? 1u << slot : job_pass_healthy_slots(source, turn);
    }
    return sources;
}

static uint64_t buffer_bytes_of(const struct volume *row, uint32_t block_bytes)
{
    return rebuild_buffer_bytes(row, row->repair.slots, block_bytes);
}

static enum err move_block(struct io *io, void *context, struct job_block block,
                           uint64_t *out_bytes)
{
    const struct block_ref *ref = block.ref;
    struct pass *pass = context;
    struct repair *repair = pass->storage->repair;
    struct rebuild rebuild = {.storage = pass->storage,
                              .entry = pass->entry,
                              .ref = ref,
                              .pool = repair->pool,
                              .preferred = block.prefetched,
                              .reactor = block.reactor};
    enum err err = find_missing(io, pass, ref, &rebuild);
    uint32_t wanted = rebuild.wanted;
    if (err == OK && wanted != 0)
        err = rebuild_block(io, &rebuild);
    *out_bytes = rebuild.bytes;
    pass->run->target_failed = pass->run->target_failed || rebuild.target_failed;
    if ((err == ERR_CORRUPT || err == ERR_FENCED) && !rebuild.target_failed)
        return note_unreadable(io, pass, &rebuild);
    TRY(err);
    pass->awaits_drive = pass->awaits_drive || needs_offline_drive(pass, ref);
    TRY(write_unwritten(io, pass, ref));
    repair_note_unreadable(pass->storage, ref->id, false);
    counter_add(repair->bytes, rebuild.bytes);
    counter_add(repair->blocks, wanted != 0);
    pass->blocks++;
    return OK;
}

/* Every block that is needed when its page is read. */
static enum err pass_volume(struct io *io, struct pass *pass)
{
    pass->blocks = 0;
    pass->incomplete = pass->awaits_drive = pass->knows_gone = false;
    struct needed_scan scan = {.volume = pass->volume->id, .has_leases = pass->has_leases};
    static const struct job_copier copier = {sources_of, buffer_bytes_of, move_block};
    TRY(job_pass_run(io, pass->run, scan, UINT64_MAX, &copier, pass));
    repair_show(pass->storage);
    return OK;
}

/* --- one volume --- */

static enum err close_leases(struct io *io, struct pass *pass)
{
    bool is_closed = false;
    TRY(drain_volume(io, pass->storage, pass->volume->id, io_now_ns(io) + DRAIN_TRY_S * IO_NS_PER_S,
                     &is_closed));
    pass->has_leases = !is_closed;
    return OK;
}

/* Passes until the one that began without an open lease has found every block whole. */
static enum err copy_and_check(struct io *io, struct pass *pass)
{
    struct storage *storage = pass->storage;
    /* Clients have long finished with most sealed volumes, and then one pass is enough. */
    bool final = pass->volume->sealed && close_leases(io, pass) == OK;
    for (uint64_t wait_ms = DRAIN_WAIT_MS;; wait_ms *= wait_ms < DRAIN_WAIT_MS_MAX ? 2 : 1) {
        TRY(pass_volume(io, pass));
        if (final)
            break;
        TRY(job_run_check(io, pass->run)); /* or it would drain a volume that is open again */
        enum err err = close_leases(io, pass);
        final = err == OK;
        if (err != OK && err != ERR_TIMEOUT)
            return err;
        if (!job_run_targets_serve(pass->run)) {
            pass->run->target_failed = true;
            return ERR_FENCED;
        }
        if (!final && !storage_sleep(io, storage, wait_ms))
            return ERR_CANCELED;
    }
    if (pass->incomplete)
        return FAIL(ERR_FENCED, "blocks of placement group %" PRIu64 " are currently unreadable",
                    pass->volume->id);
    if (pass->awaits_drive)
        return FAIL(ERR_FENCED, "blocks of placement group %" PRIu64 " need an offline drive",
                    pass->volume->id);
    return OK;
}

enum err move_run(struct io *io, struct job_run *run)
{
    struct storage *storage = run->storage;
    const struct volume *volume = &run->volume;
    AUTO(volume_entry) entry = NULL;
    TRY(volumes_find(io, storage, volume->id, &entry));
    if (entry->volume.repair.id != volume->repair.id)
        return FAIL(ERR_STALE, "repair has ended volume=%" PRIu64, volume->id);
    struct pass pass = {.run = run, .storage = storage, .volume = volume, .entry = entry};
    TRY(copy_and_check(io, &pass));
    TRY(job_run_before_commit(io, run));
    assert(!pass.incomplete);   /* I20 */
    assert(!pass.awaits_drive); /* I57 */
    struct volume now;
    if (pass.has_leases)
        TRY(meta_repair_done_closing(io, storage->meta, volume->id, volume->repair.id, &now));
    else
        TRY(meta_repair_done(io, storage->meta, volume->id, volume->repair.id, &now));
    log_info("repair: moved placement group slots to their new drives volume=%" PRIu64
             " blocks=%" PRIu64 " slots=%#x",
             volume->id, pass.blocks, volume->repair.slots);
    return volumes_take(storage, &now);
}
