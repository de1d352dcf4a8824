/* See block_attempt.h. */
#include "block_attempt.h"

#include "base/compare.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "drives.h"
#include "host_load.h"
#include "hosts.h"
#include "leases.h"
#include "network_fault.h"
#include "peer.h"
#include "salvage.h"
#include "stalls.h"
#include "storaged/fine_stripes.h"
#include "storaged/profiles.h"
#include <assert.h>

enum {
    QUEUE_PARTS_MAX = 32,
    OPEN_TRIES = 3,
    LAG_FACTOR = 8,
    SLOT_RECORD_BYTES = 8 << 10,
    SLOT_STACK_BYTES = 24 << 10, /* while its fiber runs */
    ASSUMED_DATA_SHARDS = 4,
    ASSUMED_PARITY_SHARDS = 2,
};
#define LOOK_NS IO_NS_PER_S
#define OFFLINE_LOOK_NS (250 * IO_NS_PER_MS)
#define LAG_NS_MIN (2 * IO_NS_PER_S)
#define PROMPT_NS (250 * IO_NS_PER_MS) /* what ends sooner has not really waited */

enum slot_state {
    SLOT_OPEN = 1,
    SLOT_DURABLE = 2,
    SLOT_FAILED = 3, /* or left out */
};

/* The shard of one slot: what is queued for it, and how far it is. */
struct slot {
    struct block_stripes *stripes;
    struct shard_writer *shard;
    enum slot_state state;
    struct io_part queue[QUEUE_PARTS_MAX]; /* buffers referenced */
    unsigned first, count;
    uint64_t queued_bytes;
    bool running; /* its fiber */
    bool finishing;
    bool keeps_open;       /* a keepalive is due */
    struct late_mark late; /* if it was left out while its drive was at work */
    uint64_t lag_ns;       /* since when it is the one to wait for; 0: it is not */
    uint64_t done_ns;
    uint64_t started_ns; /* of its running fiber */
    uint64_t busy_ns;    /* for which its earlier fibers ran */
};

/* One try to write the block: shards under one block id. Outlives the writer while a slot's fiber
 * waits for a drive that hangs. */
struct block_stripes {
    uint32_t references; /* the writer's and one for each running fiber */
    struct storage *storage;
    struct volume_entry *entry; /* referenced */
    struct block_id block;
    struct geometry geometry;
    uint32_t pushed_bytes; /* of the block that were handed to the slots */
    bool sealed;           /* the shards end at pushed_bytes */
    bool dropped;          /* by the writer */
    bool is_frugal;        /* see struct block_hint */
    bool awaits_stalls;    /* instead of giving up this attempt */
    bool has_met_stall;    /* and was given up */
    uint64_t excused_ns;   /* when a shard last had a good reason to lag */
    enum err err;          /* not of one slot: limits, canceled */
    enum err slot_err;     /* of the last slot that failed */
    struct signal progress;
    struct slot slots[]; /* one for each shard of the geometry */
};

static unsigned slot_count(const struct block_stripes *stripes)
{
    return geometry_shards(stripes->geometry);
}

static unsigned slots_required(const struct block_stripes *stripes)
{
    return stripes->geometry.parity_shards >= 2 ? stripes->geometry.data_shards + 1u
                                                : slot_count(stripes);
}

static unsigned count_slots(const struct block_stripes *stripes, enum slot_state state)
{
    unsigned count = 0;
    for (unsigned i = 0; i < slot_count(stripes); i++)
        count += stripes->slots[i].state == state;
    return count;
}

static unsigned slots_left(const struct block_stripes *stripes)
{
    return count_slots(stripes, SLOT_OPEN) + count_slots(stripes, SLOT_DURABLE);
}

/* --- one slot --- */

/* Errors that say nothing about the drive: another one would give them too. */
static bool is_of_the_block(enum err err)
{
    return err == ERR_BUSY || err == ERR_CANCELED || err == ERR_LIMIT || err == ERR_INVALID;
}

static void drop_queue(struct slot *slot)
{
    for (; slot->count > 0; slot->count--) {
        buf_unref(slot->queue[slot->first].buf);
        slot->first = (slot->first + 1) % QUEUE_PARTS_MAX;
    }
    slot->queued_bytes = 0;
}

static void fail_slot(struct slot *slot, enum err err)
{
    assert(slot->state == SLOT_OPEN);
    slot->state = SLOT_FAILED;
    drop_queue(slot);
    if (is_of_the_block(err))
        slot->stripes->err = err;
    else
        slot->stripes->slot_err = err;
}

static void stripes_unref(struct block_stripes *stripes)
{
    assert(stripes->references > 0);
    if (--stripes->references > 0)
        return;
    for (unsigned i = 0; i < slot_count(stripes); i++)
        drop_queue(&stripes->slots[i]);
    volume_unref(stripes->entry);
    mem_free(stripes);
}

static struct target *slot_target(const struct slot *slot)
{
    return slot->stripes->entry->targets[slot - slot->stripes->slots];
}

static enum err append_first(struct io *io, struct slot *slot)
{
    uint64_t begun_ns = io_now_ns(io);
    struct io_part part = slot->queue[slot->first];
    slot->first = (slot->first + 1) % QUEUE_PARTS_MAX;
    slot->count--;
    enum err err = shard_writer_append(io, slot->shard, part.buf, part.offset, part.bytes);
    buf_unref(part.buf);
    if (err == OK && slot->state == SLOT_OPEN && slot->stripes->is_frugal)
        err = shard_writer_flush(io, slot->shard);
    if (slot->state == SLOT_OPEN)
        slot->queued_bytes -= part.bytes;
    /* A quick append may only have filled a buffer, as it does in front of a stalled drive. */
    if (err == OK && io_now_ns(io) - begun_ns >= PROMPT_NS)
        atomic_store(&slot_target(slot)->advanced_ns, io_now_ns(io));
    signal_wake_all(io, &slot->stripes->progress);
    return err;
}

static enum err finish_slot(struct io *io, struct slot *slot)
{
    const struct block_stripes *stripes = slot->stripes;
    TRY(shard_writer_finish(io, slot->shard, stripes->pushed_bytes));
    TRY(shard_writer_wait(io, slot->shard));
    if (slot_target(slot)->drive != NULL) /* otherwise its host has checked */
        TRY(leases_admit_shard(io, stripes->storage, slot_target(slot)->drive, stripes->block,
                               stripes->entry->volume.epoch));
    slot->done_ns = io_now_ns(io);
    atomic_store_explicit(&slot_target(slot)->advanced_ns, slot->done_ns, memory_order_relaxed);
    return OK;
}

/* Ends when there is nothing to do; the next part starts it again. */
static void slot_fiber(struct io *io, void *argument)
{
    struct slot *slot = argument;
    struct block_stripes *stripes = slot->stripes;
    enum err err = OK;
    while (err == OK && slot->state == SLOT_OPEN && (slot->count > 0 || slot->keeps_open)) {
        slot->keeps_open = false;
        err = slot->count > 0 ? append_first(io, slot) : shard_writer_keep_open(io, slot->shard);
    }
    bool finishes = err == OK && slot->state == SLOT_OPEN && slot->finishing;
    if (finishes)
        err = finish_slot(io, slot);
    if (slot->state == SLOT_OPEN && err != OK)
        fail_slot(slot, err);
    else if (slot->state == SLOT_OPEN && finishes)
        slot->state = SLOT_DURABLE;
    slot->running = false;
    slot->busy_ns += io_now_ns(io) - slot->started_ns;
    late_mark_clear(slot->late);
    if (stripes->dropped)
        shard_writer_free(TAKE(slot->shard));
    signal_wake_all(io, &stripes->progress);
    stripes_unref(stripes);
}

static void run_slot(struct io *io, struct slot *slot)
{
    if (slot->running || slot->state != SLOT_OPEN)
        return;
    struct block_stripes *stripes = slot->stripes;
    slot->running = true;
    slot->started_ns = io_now_ns(io);
    stripes->references++;
    enum err err =
        fiber_group_spawn(io, &storage_reactor(io, stripes->storage)->group, slot_fiber, slot);
    if (err == OK)
        return;
    slot->running = false;
    stripes->references--;
    fail_slot(slot, err);
}

/* --- all slots --- */

/* The drive takes longer than the block should wait for. Until it answers after all, new blocks go
 * elsewhere. */
static void leave_out(struct slot *slot, enum stall_scope scope)
{
    struct target *target = slot_target(slot);
    log_warn("storage: a shard is late, writing the block without it %s=%s",
             target->host == 0 ? "directory" : "host", target->name);
    if (slot->running)
        slot->late = late_mark_set(target, scope);
    fail_slot(slot, ERR_TIMEOUT);
}

static enum err check_slots(const struct block_stripes *stripes)
{
    TRY(stripes->err);
    return slots_left(stripes) >= slots_required(stripes) ? OK : stripes->slot_err;
}

/* The last k shards stay even if their hosts seem offline: without them nothing can be salvaged,
 * and a host that is stopping still completes its shards. */
static void leave_out_offline(struct block_stripes *stripes)
{
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        struct slot *slot = &stripes->slots[i];
        if (slot->state != SLOT_OPEN || target_is_ok(slot_target(slot)))
            continue;
        if (slot_target(slot)->host == 0 || stripes->geometry.parity_shards == 0 ||
            slots_left(stripes) > stripes->geometry.data_shards)
            leave_out(slot, STALL_DRIVES);
    }
}

/* End every shard that is still open after the bytes pushed so far. Never waits. */
static void seal(struct io *io, struct block_stripes *stripes)
{
    stripes->sealed = true;
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        stripes->slots[i].finishing = true;
        run_slot(io, &stripes->slots[i]);
    }
}

static bool awaits_spin_up(const struct block_stripes *stripes, uint64_t now_ns)
{
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        const struct slot *slot = &stripes->slots[i];
        const struct drive *drive = slot->state == SLOT_OPEN ? slot_target(slot)->drive : NULL;
        if (drive != NULL && drive_seems_asleep(drive, now_ns))
            return true;
    }
    return false;
}

/* Until there is progress, or `until_ns` (0: the fiber's deadline). What a drive that hangs was
 * given is not waited for: the block goes on, or is written again elsewhere. */
static enum err wait_for_progress(struct io *io, struct block_stripes *stripes, uint64_t until_ns)
{
    uint64_t last_ns = until_ns != 0 ? until_ns : io_deadline(io);
    uint64_t look_ns = io_now_ns(io) + OFFLINE_LOOK_NS;
    bool looks = last_ns == 0 || look_ns < last_ns;
    enum err err = signal_wait(io, &stripes->progress, looks ? look_ns : last_ns);
    uint64_t now_ns = io_now_ns(io);
    bool was_paused = now_ns >= look_ns + PROMPT_NS; /* this process, and not a drive */
    if (was_paused || awaits_spin_up(stripes, now_ns))
        stripes->excused_ns = now_ns;
    leave_out_offline(stripes);
    return err == ERR_TIMEOUT && (looks || until_ns != 0) ? OK : err;
}

static bool has_room(const struct slot *slot)
{
    if (slot->stripes->is_frugal)
        return slot->queued_bytes == 0;
    return slot->state != SLOT_OPEN || slot->count == 0 ||
           (slot->count < QUEUE_PARTS_MAX && slot->queued_bytes < BLOCK_WINDOW_BYTES);
}

static bool holds_up_block(const struct slot *slot)
{
    return slot->state == SLOT_OPEN && (slot->finishing || !has_room(slot));
}

static bool is_behind_full_link(struct io *io, const struct slot *slot)
{
    const struct target *target = slot_target(slot);
    return peer_is_congested(io, target->storage, target->host);
}

/* Whether a shard has reached another host without delay, so that this host's link is not full. */
static bool has_clear_link(struct io *io, const struct block_stripes *stripes)
{
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        const struct slot *slot = &stripes->slots[i];
        if (slot->state == SLOT_DURABLE && slot_target(slot)->host != 0 &&
            slot->busy_ns < PROMPT_NS && !is_behind_full_link(io, slot))
            return true;
    }
    return false;
}

/* If this host's own link is full, leaving a shard out would only add a repair or a retry to it. */
static bool is_excused(struct io *io, const struct slot *slot)
{
    return io_now_ns(io) < slot->stripes->excused_ns + LAG_NS_MIN ||
           (is_behind_full_link(io, slot) && !has_clear_link(io, slot->stripes));
}

/* A drive that is only slow or busy keeps completing the shards of other blocks. */
static bool is_stalled(struct io *io, const struct slot *slot)
{
    return !is_excused(io, slot) &&
           (is_behind_full_link(io, slot) ||
            io_now_ns(io) >= atomic_load(&slot_target(slot)->advanced_ns) + LAG_NS_MIN);
}

/* For a block that k shards would preserve, but that has waited long for others that it needs.
 * True: these were left out, so the attempt has failed as if their hosts had gone offline. */
static bool leave_out_stalled(struct io *io, struct block_stripes *stripes)
{
    struct target *stalled[META_SHARDS_MAX];
    unsigned count = 0;
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        if (!holds_up_block(&stripes->slots[i]))
            continue;
        if (stripes->awaits_stalls || !is_stalled(io, &stripes->slots[i]))
            return false;
        stalled[count++] = slot_target(&stripes->slots[i]);
    }
    enum stall_scope scope =
        stalls_scope(io, stripes->storage, stripes->entry->volume.storage_class, stalled, count);
    unsigned kept = slots_left(stripes); /* now, since another drive may have failed meanwhile */
    for (unsigned i = 0; i < slot_count(stripes); i++)
        kept -= holds_up_block(&stripes->slots[i]);
    if (scope == STALL_NEEDED || kept < stripes->geometry.data_shards)
        return false;
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        if (holds_up_block(&stripes->slots[i]))
            leave_out(&stripes->slots[i], scope);
    }
    stripes->has_met_stall = true;
    return true;
}

/* Wait until every slot that is written has room; those that have none for long while enough
 * others do are left out. */
static enum err wait_for_room(struct io *io, struct block_stripes *stripes)
{
    uint64_t readable_ns = 0; /* since when k slots have room */
    for (;;) {
        TRY(check_slots(stripes));
        unsigned full = 0;
        unsigned ready = 0;
        uint64_t until_ns = 0;
        uint64_t now_ns = io_now_ns(io);
        for (unsigned i = 0; i < slot_count(stripes); i++) {
            struct slot *slot = &stripes->slots[i];
            bool room = has_room(slot);
            ready += room && slot->state == SLOT_OPEN;
            full += !room;
            if (room)
                slot->lag_ns = 0;
        }
        if (full == 0)
            return OK;
        bool enough = stripes->geometry.parity_shards >= 2 && ready >= slots_required(stripes);
        for (unsigned i = 0; enough && i < slot_count(stripes); i++) {
            struct slot *slot = &stripes->slots[i];
            if (has_room(slot))
                continue;
            /* Only from now on: while all drives are busy, none of them lags. */
            if (slot->lag_ns == 0 || is_excused(io, slot))
                slot->lag_ns = now_ns;
            if (slot->lag_ns + LAG_NS_MIN <= now_ns)
                leave_out(slot, STALL_DRIVES);
            else if (until_ns == 0 || slot->lag_ns + LAG_NS_MIN < until_ns)
                until_ns = slot->lag_ns + LAG_NS_MIN;
        }
        if (enough && until_ns == 0)
            continue; /* somebody was left out */
        if (readable_ns == 0 && ready >= stripes->geometry.data_shards)
            readable_ns = now_ns;
        if (!enough && readable_ns != 0 && now_ns >= readable_ns + LAG_NS_MIN &&
            leave_out_stalled(io, stripes))
            continue;
        TRY(wait_for_progress(io, stripes, until_ns));
    }
}

/* Keeps a reference to the buffer. There is room. */
static void push_part(struct io *io, struct slot *slot, struct buf *buf, size_t offset,
                      size_t bytes)
{
    if (slot->state != SLOT_OPEN)
        return;
    assert(slot->count < QUEUE_PARTS_MAX);
    unsigned at = (slot->first + slot->count++) % QUEUE_PARTS_MAX;
    slot->queue[at] = (struct io_part){.buf = buf_ref(buf), .offset = offset, .bytes = bytes};
    slot->queued_bytes += bytes;
    run_slot(io, slot);
}

/* When the lag of the slots that are not durable is over: well beyond what the others took. */
static uint64_t lag_end_ns(const struct block_stripes *stripes, uint64_t begun_ns)
{
    uint64_t sorted[META_SHARDS_MAX];
    unsigned count = 0;
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        if (stripes->slots[i].state != SLOT_DURABLE)
            continue;
        uint64_t done_ns = stripes->slots[i].done_ns;
        unsigned at = count++;
        for (; at > 0 && sorted[at - 1] > done_ns; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = done_ns;
    }
    assert(count >= slots_required(stripes) && count > 0);
    uint64_t median_ns = sorted[count / 2] > begun_ns ? sorted[count / 2] - begun_ns : 0;
    uint64_t lag_ns = LAG_FACTOR * median_ns > LAG_NS_MIN ? LAG_FACTOR * median_ns : LAG_NS_MIN;
    return sorted[slots_required(stripes) - 1] + lag_ns;
}

/* If all drives are slow, the last get as much time again as the first k took. */
static bool has_waited_long(struct io *io, uint64_t begun_ns, uint64_t readable_ns)
{
    uint64_t waited_ns = io_now_ns(io) - readable_ns;
    return waited_ns >= LAG_NS_MIN && waited_ns >= readable_ns - begun_ns;
}

static enum err wait_durable(struct io *io, struct block_stripes *stripes)
{
    uint64_t begun_ns = io_now_ns(io);
    uint64_t readable_ns = 0; /* since when k shards are durable */
    for (;;) {
        TRY(check_slots(stripes));
        unsigned open = count_slots(stripes, SLOT_OPEN);
        if (open == 0)
            return OK;
        uint64_t until_ns = 0;
        unsigned durable = count_slots(stripes, SLOT_DURABLE);
        if (readable_ns == 0 && durable >= stripes->geometry.data_shards)
            readable_ns = io_now_ns(io);
        if (durable >= slots_required(stripes))
            until_ns = lag_end_ns(stripes, begun_ns);
        else if (readable_ns != 0 && has_waited_long(io, begun_ns, readable_ns) &&
                 leave_out_stalled(io, stripes))
            continue;
        if (until_ns != 0 && io_now_ns(io) >= until_ns) {
            for (unsigned i = 0; i < slot_count(stripes); i++) {
                if (stripes->slots[i].state == SLOT_OPEN && !is_excused(io, &stripes->slots[i]))
                    leave_out(&stripes->slots[i], STALL_DRIVES);
            }
            if (count_slots(stripes, SLOT_OPEN) == 0)
                return OK;
            until_ns = io_now_ns(io) + LOOK_NS;
        }
        TRY(wait_for_progress(io, stripes, until_ns));
    }
}

/* The writer wants no more of it. Never waits. */
static void stripes_drop(struct block_stripes *stripes)
{
    if (stripes == NULL)
        return;
    stripes->dropped = true;
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        struct slot *slot = &stripes->slots[i];
        if (slot->state == SLOT_OPEN)
            slot->state = SLOT_FAILED;
        drop_queue(slot);
        if (!slot->running)
            shard_writer_free(TAKE(slot->shard));
    }
    stripes_unref(stripes);
}

/* --- shards on other hosts --- */

static void send_keepalives(struct io *io, struct block_stripes *stripes)
{
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        struct slot *slot = &stripes->slots[i];
        if (slot->state != SLOT_OPEN || slot->running || slot_target(slot)->host == 0)
            continue;
        slot->keeps_open = true;
        run_slot(io, slot);
    }
}

/* An open shard does not survive a restart of its host, and a slow client may send nothing while
 * several hosts restart in turn. So the shards that are left are made durable as soon as the block
 * has too few, whatever its writer is waiting for. */
static void watch_fiber(struct io *io, void *argument)
{
    struct block_stripes *stripes = argument;
    uint32_t seen_bytes = 0;
    uint64_t look_ns = io_now_ns(io) + LOOK_NS;
    while (!stripes->dropped && !stripes->sealed && stripes->err == OK) {
        leave_out_offline(stripes);
        if (check_slots(stripes) != OK) {
            if (stripes->pushed_bytes > 0 && slots_left(stripes) >= stripes->geometry.data_shards)
                seal(io, stripes);
            signal_wake_all(io, &stripes->progress);
            break;
        }
        if (io_now_ns(io) >= look_ns) {
            bool idle = stripes->pushed_bytes == seen_bytes;
            seen_bytes = stripes->pushed_bytes;
            look_ns = io_now_ns(io) + LOOK_NS;
            if (idle)
                send_keepalives(io, stripes);
        } else if (signal_wait(io, &stripes->progress, look_ns) == ERR_CANCELED) {
            break;
        }
    }
    stripes_unref(stripes);
}

/* A block that stays in memory needs no watching. */
static enum err start_watch(struct io *io, struct block_writer *writer)
{
    struct storage *storage = writer->storage;
    if (storage->peers.find == NULL || (!writer->hint.is_frugal && writer->bytes_expected > 0 &&
                                        writer->bytes_expected <= KEPT_BYTES_MAX))
        return OK;
    writer->stripes->references++;
    enum err err =
        fiber_group_spawn(io, &storage_reactor(io, storage)->group, watch_fiber, writer->stripes);
    if (err != OK)
        writer->stripes->references--;
    return err;
}

/* --- beginning --- */

/* The superblock of each drive fixes the largest block it takes; the shard is never larger. */
static uint32_t block_bytes_max(const struct volume_entry *entry)
{
    uint32_t bytes = BLOCK_BYTES_MAX;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        const struct target *target = entry->targets[slot];
        if (target != NULL && target->block_bytes_max < bytes)
            bytes = target->block_bytes_max;
    }
    return bytes;
}

static enum err open_slot(struct io *io, struct block_writer *writer, unsigned index,
                          uint32_t bytes_max)
{
    struct target *target = writer->placed.entry->targets[index];
    struct geometry geometry = writer->stripes->geometry;
    if (!target_is_ok(target))
        return ERR_FENCED;
    /* A block that ends early can have a longer shard in this slot, but none longer than slot 0. */
    struct shard_options options = {
        .key = {.block = writer->placed.block, .slot = (uint8_t)index},
        .epoch = writer->placed.lease->lease.epoch,
        .geometry = geometry,
        .hint = &writer->hint,
        .payload_bytes_max = geometry_shard_bytes(geometry, bytes_max, 0),
        .pool = writer->storage->pool,
    };
    if (writer->bytes_expected > 0)
        options.payload_bytes_expected = geometry_shard_bytes(geometry, writer->bytes_expected,
                                                              writer->hint.is_framed ? 0 : index);
    return shard_writer_open(io, writer->storage, target, &options,
                             &writer->stripes->slots[index].shard);
}

static enum err open_slots(struct io *io, struct block_writer *writer)
{
    struct block_stripes *stripes = writer->stripes;
    uint32_t bytes_max = block_bytes_max(writer->placed.entry);
    if (writer->bytes_expected > bytes_max)
        return FAIL(ERR_LIMIT, "block exceeds the drives' maximum size bytes=%u max=%u",
                    writer->bytes_expected, bytes_max);
    unsigned failed = 0;
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        struct slot *slot = &stripes->slots[i];
        *slot = (struct slot){.stripes = stripes, .state = SLOT_OPEN};
        enum err err = open_slot(io, writer, i, bytes_max);
        if (err == OK)
            continue;
        failed++;
        slot->state = SLOT_FAILED;
        stripes->slot_err = err;
    }
    /* Only a block that could be placed in no better way begins with a slot missing. */
    if (failed > 0 && !writer->placed.degraded)
        return stripes->slot_err;
    return check_slots(stripes);
}

void attempt_end(struct block_writer *writer)
{
    writer->has_met_stall |= writer->stripes != NULL && writer->stripes->has_met_stall;
    stripes_drop(TAKE(writer->stripes));
    placement_release(&writer->placed);
    stripe_buffer_deinit(&writer->stripe);
    hasher_free(TAKE(writer->hasher));
    writer->bytes = 0;
}

static enum err begin_try(struct io *io, struct block_writer *writer, bool has_failed)
{
    TRY(placement_choose(io, writer->storage, &writer->hint, writer->bytes_expected, has_failed,
                         &writer->placed));
    const struct volume *volume = &writer->placed.entry->volume;
    struct geometry geometry;
    enum err err = geometry_make(volume->data_shards, volume->parity_shards, writer->bytes_expected,
                                 &geometry);
    if (err == OK) {
        if (writer->is_fine && geometry.unit_bytes > fine_unit_bytes(geometry.data_shards))
            geometry.unit_bytes = fine_unit_bytes(geometry.data_shards);
        writer->stripes = mem_alloc(sizeof(struct block_stripes) +
                                    geometry_shards(geometry) * sizeof(struct slot));
        writer->stripes->references = 1;
        writer->stripes->storage = writer->storage;
        writer->stripes->entry = volume_ref(writer->placed.entry);
        writer->stripes->block = writer->placed.block;
        writer->stripes->geometry = geometry;
        writer->stripes->is_frugal = writer->hint.is_frugal;
        /* Stalls cost a block one attempt at most, and never its last. */
        writer->stripes->awaits_stalls =
            writer->has_met_stall || writer->retry_count >= WRITE_AGAIN_MAX;
        signal_init(&writer->stripes->progress);
        if (geometry.data_shards > 1)
            writer->hasher = hasher_new();
        err = open_slots(io, writer);
    }
    if (err == OK)
        err = start_watch(io, writer);
    if (err != OK)
        attempt_end(writer);
    return err;
}

/* A drive may fail between the choice and the first write. */
enum err attempt_begin(struct io *io, struct block_writer *writer)
{
    enum err err = OK;
    uint64_t since_ns = io_now_ns(io);
    do {
        for (unsigned i = 0; i < OPEN_TRIES; i++) {
            err = begin_try(io, writer, writer->retry_count > 0 || err != OK);
            if (err != ERR_FENCED && err != ERR_NO_SPACE)
                return err;
        }
    } while (err == ERR_NO_SPACE ? storage_space_comes(io, writer->storage, since_ns)
                                 : hosts_await_restart(io, writer->storage, since_ns));
    return err;
}

/* The profile of a class is known only once it has been written to. */
static struct geometry class_geometry(const struct storage_client *client, uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    uint32_t rung = atomic_load(&client->storage->classes[storage_class].rung);
    return (struct geometry){
        .data_shards = rung != 0 ? (uint8_t)(rung >> 8) : ASSUMED_DATA_SHARDS,
        .parity_shards = rung != 0 ? (uint8_t)rung : ASSUMED_PARITY_SHARDS,
        .unit_bytes = GEOMETRY_UNIT_BYTES_MAX,
    };
}

/* A block of a fast class may overflow. */
static struct geometry likely_geometry(const struct storage_client *client, uint8_t storage_class)
{
    struct geometry geometry = class_geometry(client, storage_class);
    if (storage_class_is_fast(client->storage, storage_class)) {
        struct geometry standard = class_geometry(client, STORAGE_CLASS_STANDARD);
        geometry.data_shards = (uint8_t)MAX(geometry.data_shards, standard.data_shards);
        geometry.parity_shards = (uint8_t)MAX(geometry.parity_shards, standard.parity_shards);
    }
    return geometry;
}

static struct writer_memory frugal_memory(struct geometry geometry)
{
    size_t shards = geometry_shards(geometry);
    size_t parity_shards = geometry.data_shards == 1 ? 0 : geometry.parity_shards;
    return (struct writer_memory){
        .kept_bytes = geometry_stripe_bytes(geometry) + shards * SLOT_RECORD_BYTES,
        .borrowed_bytes = parity_shards * geometry.unit_bytes + shards * SLOT_STACK_BYTES,
    };
}

struct writer_memory block_writer_memory_fine(const struct storage_client *client,
                                              uint8_t storage_class)
{
    struct geometry geometry = likely_geometry(client, storage_class);
    geometry.unit_bytes = fine_unit_bytes(geometry.data_shards);
    return frugal_memory(geometry);
}

struct writer_memory block_writer_memory(const struct storage_client *client, uint8_t storage_class,
                                         uint64_t bytes, bool is_frugal)
{
    struct geometry geometry = likely_geometry(client, storage_class);
    size_t data_shards = geometry.data_shards;
    size_t shards = geometry_shards(geometry);
    if (is_frugal)
        return frugal_memory(geometry);
    if (data_shards == 1) { /* the copies share their buffers */
        size_t held = BLOCK_WINDOW_BYTES + 3 * SHARD_CHUNK_BYTES;
        return (struct writer_memory){.kept_bytes = bytes < held ? (size_t)bytes : held};
    }
    size_t held =
        geometry_stripe_bytes(geometry) + shards * (BLOCK_WINDOW_BYTES + SHARD_CHUNK_BYTES);
    size_t whole = bytes < held ? shards * ((size_t)bytes / data_shards) : held;
    return (struct writer_memory){.kept_bytes = (whole < held ? whole : held) +
                                                shards * (SLOT_RECORD_BYTES + SLOT_STACK_BYTES)};
}

/* --- stripes --- */

static enum err push_parity(struct io *io, struct block_writer *writer, const struct slice *data,
                            uint32_t unit_bytes)
{
    struct block_stripes *stripes = writer->stripes;
    unsigned data_count = stripes->geometry.data_shards;
    struct buf *bufs[CODEC_PARITY_SHARDS_MAX] = {NULL};
    struct codec_output outputs[CODEC_PARITY_SHARDS_MAX];
    enum err err = OK;
    unsigned count = 0;
    while (err == OK && count < stripes->geometry.parity_shards) {
        err = buf_pool_get(writer->storage->pool, unit_bytes, &bufs[count]);
        if (err == OK) {
            outputs[count] = (struct codec_output){bufs[count]->data, unit_bytes};
            count++;
        }
    }
    if (err == OK && count > 0)
        codec_encode(stripes->entry->codec, data, outputs);
    for (unsigned i = 0; i < count; i++) {
        if (err == OK)
            push_part(io, &stripes->slots[data_count + i], bufs[i], 0, unit_bytes);
        buf_unref(bufs[i]);
    }
    return err;
}

/* The data units of a stripe. Each that is not empty owns a reference. */
struct units {
    struct io_part of[CODEC_DATA_SHARDS_MAX];
};

static void units_deinit(struct units *units)
{
    for (unsigned i = 0; i < CODEC_DATA_SHARDS_MAX; i++)
        buf_unref(units->of[i].buf);
}

static enum err cut_units(const struct block_writer *writer, struct units *units)
{
    struct geometry geometry = writer->stripes->geometry;
    uint32_t stripe = geometry_stripe_count(geometry, writer->bytes) - 1;
    uint32_t offset = 0;
    for (unsigned slot = 0; slot < geometry.data_shards; slot++) {
        uint32_t bytes = geometry_unit_bytes(geometry, writer->bytes, stripe, slot);
        if (bytes > 0)
            TRY(stripe_buffer_cut(&writer->stripe, offset, bytes, writer->storage->pool,
                                  &units->of[slot]));
        offset += bytes;
    }
    assert(offset == writer->stripe.bytes);
    return OK;
}

/* Hand the collected stripe to the slots. */
static enum err flush_stripe(struct io *io, struct block_writer *writer)
{
    assert(writer->stripe.bytes > 0);
    struct block_stripes *stripes = writer->stripes;
    TRY(wait_for_room(io, stripes));
    AUTO_VALUE(units) units = {0};
    TRY(cut_units(writer, &units));
    stripe_buffer_deinit(&writer->stripe);
    struct slice data[CODEC_DATA_SHARDS_MAX] = {{.bytes = 0}};
    for (unsigned slot = 0; slot < stripes->geometry.data_shards; slot++) {
        struct io_part unit = units.of[slot];
        if (unit.bytes == 0)
            continue;
        data[slot] = buf_slice(unit.buf, unit.offset, unit.bytes);
        hasher_update(writer->hasher, data[slot]);
        push_part(io, &stripes->slots[slot], unit.buf, unit.offset, unit.bytes);
    }
    stripes->pushed_bytes = writer->bytes;
    enum err err = push_parity(io, writer, data, (uint32_t)data[0].bytes);
    if (err != OK)
        stripes->err = err; /* the shards differ in length now */
    return err;
}

/* Of the stripe being collected, which is short if the block ends in it. */
static uint32_t stripe_bytes_max(const struct block_writer *writer)
{
    uint32_t whole = geometry_stripe_bytes(writer->stripes->geometry);
    uint32_t rest = writer->bytes_expected - (writer->bytes - writer->stripe.bytes);
    return writer->bytes_expected > 0 && rest < whole ? rest : whole;
}

static enum err collect(struct io *io, struct block_writer *writer, struct io_part rest)
{
    struct geometry geometry = writer->stripes->geometry;
    while (rest.bytes > 0) {
        if (writer->stripe.bytes == geometry_stripe_bytes(geometry))
            TRY(flush_stripe(io, writer));
        uint32_t bytes_max = stripe_bytes_max(writer);
        struct io_part piece = rest;
        if (piece.bytes > bytes_max - writer->stripe.bytes)
            piece.bytes = bytes_max - writer->stripe.bytes;
        TRY(stripe_buffer_append(&writer->stripe, piece, geometry.unit_bytes, bytes_max,
                                 writer->storage->pool));
        writer->bytes += (uint32_t)piece.bytes;
        rest.offset += piece.bytes;
        rest.bytes -= piece.bytes;
    }
    return OK;
}

enum err attempt_append(struct io *io, struct block_writer *writer, struct buf *buf, size_t offset,
                        size_t bytes)
{
    if (writer->stripes->geometry.data_shards > 1)
        return collect(io, writer, (struct io_part){buf, offset, bytes});
    TRY(wait_for_room(io, writer->stripes));
    for (unsigned slot = 0; slot < slot_count(writer->stripes); slot++)
        push_part(io, &writer->stripes->slots[slot], buf, offset, bytes);
    writer->bytes += (uint32_t)bytes;
    writer->stripes->pushed_bytes = writer->bytes;
    return OK;
}

enum err attempt_drain(struct io *io, struct block_writer *writer)
{
    assert(writer->stripes->is_frugal);
    /* The shards would keep the last stripe, with its parity, until they are finished. */
    bool is_last = writer->bytes == writer->bytes_expected || writer->bytes == BLOCK_BYTES_MAX;
    if (!is_last && writer->stripe.bytes == geometry_stripe_bytes(writer->stripes->geometry))
        TRY(flush_stripe(io, writer));
    return wait_for_room(io, writer->stripes);
}

/* --- ending --- */

void attempt_describe(const struct block_writer *writer, struct block_ref *out_ref)
{
    const struct block_stripes *stripes = writer->stripes;
    *out_ref = (struct block_ref){.id = writer->placed.block,
                                  .bytes = stripes->pushed_bytes,
                                  .framed = writer->hint.is_framed};
    if (writer->hasher != NULL)
        out_ref->hash = hasher_value(writer->hasher);
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        const struct slot *slot = &stripes->slots[i];
        if (slot->state != SLOT_DURABLE)
            out_ref->missing |= 1u << i;
        else if (writer->hasher == NULL)
            out_ref->hash = shard_writer_hash(slot->shard);
    }
}

enum err attempt_finish(struct io *io, struct block_writer *writer)
{
    struct block_stripes *stripes = writer->stripes;
    if (writer->stripe.bytes > 0)
        TRY(flush_stripe(io, writer));
    assert(stripes->pushed_bytes == writer->bytes);
    seal(io, stripes);
    return wait_durable(io, stripes);
}

/* A shard that the block went on without counts with the time that it has taken so far. */
void attempt_record_timings(struct io *io, const struct block_stripes *stripes)
{
    struct target *targets[META_SHARDS_MAX];
    struct shard_timing timings[META_SHARDS_MAX];
    uint32_t count = 0;
    for (unsigned i = 0; i < slot_count(stripes); i++) {
        const struct slot *slot = &stripes->slots[i];
        struct target *target = slot_target(slot);
        if (slot->state != SLOT_DURABLE && !(slot->late.target != NULL && target_is_ok(target)))
            continue;
        uint64_t running_ns = slot->running ? io_now_ns(io) - slot->started_ns : 0;
        targets[count] = target;
        timings[count++] = (struct shard_timing){target->host, slot->busy_ns + running_ns};
    }
    host_load_record(targets, timings, count);
}

uint32_t attempt_pushed_bytes(const struct block_writer *writer)
{
    return writer->stripes->pushed_bytes;
}

bool attempt_is_durable(const struct block_writer *writer)
{
    return count_slots(writer->stripes, SLOT_DURABLE) >= slots_required(writer->stripes);
}

/* --- after a failure --- */

bool attempt_failed_by_drives(const struct block_writer *writer, enum err err)
{
    return err != OK && writer->stripes != NULL && writer->stripes->err == OK &&
           !is_of_the_block(err) && err == writer->stripes->slot_err;
}

void attempt_distrust_lease(const struct block_writer *writer)
{
    if (writer->stripes->slot_err == ERR_FENCED)
        leases_exhaust(writer->placed.lease);
}

enum err attempt_make_salvage(struct io *io, struct block_writer *writer, struct block_ref *out_ref)
{
    struct block_stripes *stripes = writer->stripes;
    unsigned needed = stripes->geometry.data_shards;
    uint64_t until_ns = io_now_ns(io) + SALVAGE_PATIENCE_NS;
    if (slots_left(stripes) >= needed)
        seal(io, stripes);
    while (count_slots(stripes, SLOT_DURABLE) < needed) {
        TRY(stripes->err);
        if (slots_left(stripes) < needed || io_now_ns(io) >= until_ns)
            return stripes->slot_err;
        TRY(wait_for_progress(io, stripes, until_ns));
    }
    attempt_describe(writer, out_ref);
    return OK;
}

enum err attempt_client_error(const struct block_writer *writer, enum err err)
{
    if (err == OK)
        return OK;
    bool of_drives = writer->stripes != NULL && err == writer->stripes->slot_err;
    if (!of_drives || err == ERR_NO_SPACE || is_of_the_block(err))
        return err;
    return network_fault_blame(writer->storage, "too few shards were stored")
               ? ERR_FENCED
               : FAIL(ERR_FENCED, "too few drives have stored their shards");
}
