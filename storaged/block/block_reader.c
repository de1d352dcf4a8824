/* Reading ranges of blocks: copies, or units of several drives, decoded where some fail or are
 * late.
 *
 * Each shard that is asked gets a fiber, so that all drives work at the same time and the first k
 * good answers win. An answer that comes after that is dropped; its buffer lives until then. So it
 * is of the storage's pool, unless the caller takes the buffers themselves (block_parts.h). */
#include "block_reader.h"

#include "base/cause.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "drives.h"
#include "network_fault.h"
#include "peer.h"
#include "storaged/fine_stripes.h"
#include "volumes.h"
#include <assert.h>
#include <inttypes.h>

enum {
    HEDGE_NS_MIN = 3000000,
    /* A drive that was rarely read may have served from the page cache so far, and now seek. */
    HEDGE_UNKNOWN_NS_MIN = 30000000,
    /* A long transfer queues behind runs like its own, and would be hedged a window at a time. */
    HEDGE_STREAMED_NS_MIN = 500000000,
    /* A drive that ends no read for so long is not busy but stalled, whatever its usual latency. */
    SILENT_NS = 1000000000,
    /* What ends sooner may come from the page cache, which a stalled drive still serves. */
    PROMPT_NS = 250000000,
    /* A drive that owes so many answers hangs. Each holds a buffer until it comes, and new ones
     * would use up the pool that all drives share. */
    OVERDUE_MAX = 8,
    /* Decoding a unit reads k of them, which for more than this costs as much as a transfer. */
    LOCAL_PARITY_DATA_SHARDS_MAX = 4,
};

enum ask_state {
    ASK_RUNNING = 1,
    ASK_GOOD = 2,
    ASK_FAILED = 3,
};

/* A question to one slot: payload [offset, offset + bytes) of its shard, or only where the shard is
 * (bytes 0). Outlives the reading that asked. */
struct ask {
    uint32_t references;           /* the reading's and the fiber's */
    struct block_reading *reading; /* NULL: nobody waits for the answer */
    struct storage *storage;
    struct buf_pool *pool;
    struct volume_entry *entry; /* referenced */
    struct block_ref ref;
    unsigned slot;
    uint32_t offset, bytes;
    struct geometry geometry; /* that it must have; unit_bytes 0: any */
    bool predicted;           /* any geometry with the same layout will do */
    bool contradicts;         /* the prediction */
    enum ask_state state;
    enum err err;
    struct shard_piece piece; /* bytes 0: its state alone */
    uint64_t begun_ns;
    bool hedged;   /* somebody else was asked in its place */
    bool given_up; /* by its reading, which may hold no read guard any more */
};

struct block_reading {
    struct storage *storage;
    struct buf_pool *pool; /* for the shards */
    struct volume_entry *entry;
    const struct block_ref *ref;
    struct geometry geometry;
    bool predicted;   /* the geometry is what a writer chooses, not what a shard reported */
    bool is_streamed; /* one of many pieces, for which throughput counts more than latency */
    struct ask *asks[META_SHARDS_MAX]; /* by slot */
    struct signal answered;
};

/* --- one slot --- */

static void ask_unref(struct ask *ask)
{
    if (ask == NULL || --ask->references > 0)
        return;
    if (ask->piece.buf != NULL)
        buf_unref(ask->piece.buf);
    volume_unref(ask->entry);
    mem_free(ask);
}

/* Of a drive that did its work, also in vain. */
static void note_latency(struct io *io, struct target *target, uint64_t begun_ns, enum err err)
{
    uint64_t took_ns = io_now_ns(io) - begun_ns;
    bool was_spin_up = target->storage->options.lets_drives_sleep && took_ns >= IO_NS_PER_S;
    if (was_spin_up || (err != OK && err != ERR_IO && err != ERR_CORRUPT))
        return;
    latency_record(&target->read_latency, took_ns);
    if (took_ns >= PROMPT_NS)
        atomic_store(&target->read_latency.advanced_ns, begun_ns + took_ns);
}

/* Damage, or nothing where the drive should have something. */
static bool is_bad(const struct ask *ask, enum err err)
{
    bool expected = (ask->ref.missing >> ask->slot & 1) == 0;
    return expected && !ask->given_up && (err == ERR_CORRUPT || err == ERR_NOT_FOUND) &&
           target_is_ok(ask->entry->targets[ask->slot]);
}

/* A range that was computed from a wrong prediction may also lie beyond the shard. */
static bool contradicts_prediction(const struct ask *ask, enum err err)
{
    struct geometry actual = ask->geometry;
    actual.unit_bytes = ask->piece.state.unit_bytes;
    return err == ERR_INVALID ||
           (err == OK && !geometry_same_layout(ask->geometry, actual, ask->ref.bytes));
}

static enum err answer(struct io *io, struct ask *ask)
{
    struct target *target = ask->entry->targets[ask->slot];
    struct shard_wanted wanted = volume_wants(&ask->entry->volume, &ask->ref, ask->slot);
    wanted.unit_bytes = ask->predicted ? 0 : ask->geometry.unit_bytes;
    if (ask->bytes == 0)
        return target_find(io, target, &wanted, &ask->piece.state);
    uint64_t begun_ns = io_now_ns(io);
    enum err err = target_read(io, target, &wanted, ask->offset, ask->bytes, ask->pool,
                               &ask->given_up, &ask->piece);
    note_latency(io, target, begun_ns, err);
    ask->contradicts = ask->predicted && contradicts_prediction(ask, err);
    return ask->contradicts ? ERR_MISMATCH : err;
}

static void ask_fiber(struct io *io, void *argument)
{
    struct ask *ask = argument;
    ask->err = answer(io, ask);
    ask->state = ask->err == OK ? ASK_GOOD : ASK_FAILED;
    if (is_bad(ask, ask->err))
        storage_report_bad(ask->storage, &ask->ref, ask->slot);
    if (ask->hedged)
        atomic_fetch_sub(&ask->entry->targets[ask->slot]->overdue, 1);
    if (ask->reading != NULL)
        signal_wake_all(io, &ask->reading->answered);
    ask_unref(ask);
}

static uint64_t silent_from_ns(const struct ask *ask)
{
    uint64_t advanced_ns = atomic_load(&ask->entry->targets[ask->slot]->read_latency.advanced_ns);
    return (advanced_ns > ask->begun_ns ? advanced_ns : ask->begun_ns) + SILENT_NS;
}

/* By the drive's latency now, not when the read began: it rises as the reads that were queued ahead
 * end. So a busy drive or link postpones the hedge, and a silent one does not. */
static uint64_t hedge_due_ns(struct io *io, const struct ask *ask)
{
    const struct target *target = ask->entry->targets[ask->slot];
    const struct latency *latency = &target->read_latency;
    uint64_t late_ns = latency_late_ns(latency);
    uint64_t min_ns = ask->reading->is_streamed      ? HEDGE_STREAMED_NS_MIN
                      : atomic_load(&latency->known) ? HEDGE_NS_MIN
                                                     : HEDGE_UNKNOWN_NS_MIN;
    uint64_t due_ns = ask->begun_ns + (late_ns > min_ns ? late_ns : min_ns);
    if (due_ns <= silent_from_ns(ask) || peer_is_congested(io, ask->storage, target->host))
        return due_ns;
    return silent_from_ns(ask);
}

static void drop_ask(struct block_reading *reading, unsigned slot)
{
    struct ask *ask = TAKE(reading->asks[slot]);
    if (ask == NULL)
        return;
    ask->reading = NULL;
    ask->given_up = true;
    ask_unref(ask);
}

/* In the place of an earlier question. */
static void ask_slot(struct io *io, struct block_reading *reading, unsigned slot, uint32_t offset,
                     uint32_t bytes)
{
    drop_ask(reading, slot);
    struct ask *ask = mem_new(struct ask);
    reading->asks[slot] = ask;
    ask->references = 2;
    ask->reading = reading;
    ask->storage = reading->storage;
    ask->pool = reading->pool;
    ask->entry = volume_ref(reading->entry);
    ask->ref = *reading->ref;
    ask->slot = slot;
    ask->offset = offset;
    ask->bytes = bytes;
    ask->geometry = reading->geometry;
    ask->predicted = reading->predicted;
    ask->state = ASK_RUNNING;
    const struct target *target = reading->entry->targets[slot];
    enum err err = OK;
    /* A slot that was missing when the block was acknowledged may have been repaired since: its
     * drive knows. */
    if (!target_is_ok(target))
        err = ERR_FENCED;
    if (err == OK) {
        ask->begun_ns = io_now_ns(io);
        err = fiber_group_spawn(io, &storage_reactor(io, reading->storage)->group, ask_fiber, ask);
    }
    if (err == OK)
        return;
    ask->state = ASK_FAILED;
    ask->err = err;
    ask_unref(ask); /* the fiber's that there is not */
}

/* --- all slots --- */

static unsigned slots_of(const struct block_reading *reading)
{
    return volume_slots(reading->entry);
}

static void drop_asks(struct block_reading *reading)
{
    for (unsigned slot = 0; slot < slots_of(reading); slot++)
        drop_ask(reading, slot);
}

static bool is_running(const struct ask *ask)
{
    return ask != NULL && ask->state == ASK_RUNNING;
}

static bool is_good(const struct ask *ask)
{
    return ask != NULL && ask->state == ASK_GOOD;
}

static enum err blame_absent(const struct block_reading *reading)
{
    if (network_fault_blame(reading->storage, "too few shards are reachable"))
        return ERR_FENCED;
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        const struct target *target = reading->entry->targets[slot];
        if (target != NULL && !target_is_ok(target))
            return cause_blame(ERR_FENCED, "too few shards are reachable: %s %s is offline",
                               target->host == 0 ? "drive" : "a drive of host", target->name);
    }
    return FAIL(ERR_FENCED, "too few shards are reachable");
}

/* The error of the whole when fewer than k are good: 503 as long as drives that are only absent
 * could have been enough, damage when they could not. */
static enum err verdict(const struct block_reading *reading)
{
    unsigned good = 0, absent = 0, none = 0;
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        const struct ask *ask = reading->asks[slot];
        bool missing = (reading->ref->missing >> slot & 1) != 0;
        if (ask == NULL || ask->state == ASK_GOOD)
            good++;
        else if (ask->err == ERR_BUSY || ask->err == ERR_CANCELED)
            return ask->err;
        else if (ask->err == ERR_FENCED || ask->err == ERR_TIMEOUT || ask->err == ERR_IO)
            absent++;
        else if (ask->err == ERR_NOT_FOUND || missing)
            none++;
    }
    if (good + absent >= reading->entry->volume.data_shards)
        return blame_absent(reading);
    return none == slots_of(reading) ? FAIL(ERR_NOT_FOUND, "no drive has a shard of the block")
                                     : FAIL(ERR_CORRUPT, "too few shards of the block are intact");
}

/* The earliest time at which a running slot counts as late; 0: none runs that has not been hedged.
 */
static uint64_t next_hedge_ns(struct io *io, const struct block_reading *reading)
{
    uint64_t next_ns = 0;
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        const struct ask *ask = reading->asks[slot];
        if (!is_running(ask) || ask->hedged)
            continue;
        uint64_t due_ns = hedge_due_ns(io, ask);
        if (next_ns == 0 || due_ns < next_ns)
            next_ns = due_ns;
    }
    return next_ns;
}

static bool any_running(const struct block_reading *reading)
{
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        if (is_running(reading->asks[slot]))
            return true;
    }
    return false;
}

static bool waits_for_link(struct io *io, const struct block_reading *reading)
{
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        if (is_running(reading->asks[slot]) &&
            peer_is_congested(io, reading->storage, reading->entry->targets[slot]->host))
            return true;
    }
    return false;
}

/* Wait for an answer or a slot that gets late. ERR_TIMEOUT: a slot is late and is marked so. */
static enum err wait_answer(struct io *io, struct block_reading *reading)
{
    uint64_t hedge_ns = next_hedge_ns(io, reading);
    uint64_t deadline_ns = io_deadline(io);
    bool hedges = hedge_ns != 0 && (deadline_ns == 0 || hedge_ns < deadline_ns);
    enum err err = signal_wait(io, &reading->answered, hedges ? hedge_ns : 0);
    if (err == ERR_TIMEOUT && !hedges && deadline_ns == 0 && waits_for_link(io, reading))
        return OK; /* the call has a limit of its own */
    if (err != ERR_TIMEOUT || !hedges)
        return err == ERR_TIMEOUT ? FAIL(ERR_BUSY, "drives did not respond in time") : err;
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        struct ask *ask = reading->asks[slot];
        if (!is_running(ask) || ask->hedged || hedge_due_ns(io, ask) > io_now_ns(io))
            continue;
        struct target *target = reading->entry->targets[slot];
        if (io_now_ns(io) >= silent_from_ns(ask)) /* or each further read would wait as long */
            atomic_store(&target->read_latency.recent_ns, 0);
        ask->hedged = true;
        atomic_fetch_add(&target->overdue, 1);
        counter_add(reading->storage->reads_hedged, 1);
    }
    return OK;
}

static bool is_slow(const struct target *target)
{
    return target_is_slow(target) || (target->host != 0 && atomic_load(&target->is_avoided)) ||
           atomic_load(&target->late) > 0 || atomic_load(&target->overdue) > OVERDUE_MAX;
}

enum slot_rank { RANK_HEALTHY, RANK_SLOW, RANK_DOUBTFUL, RANK_COUNT };

static enum slot_rank rank_of(const struct block_reading *reading, unsigned slot)
{
    const struct target *target = reading->entry->targets[slot];
    if (!target_is_ok(target) || (reading->ref->missing >> slot & 1) != 0)
        return RANK_DOUBTFUL;
    return is_slow(target) ? RANK_SLOW : RANK_HEALTHY;
}

/* Whether the slot is healthy and can be read without the network. */
static bool is_local(const struct block_reading *reading, unsigned slot)
{
    return rank_of(reading, slot) == RANK_HEALTHY && reading->entry->targets[slot]->drive != NULL;
}

/* Slots from the one to ask first on: those whose drive is well, then slow ones, then the rest. */
static unsigned order_slots(const struct block_reading *reading, unsigned first,
                            unsigned out_order[META_SHARDS_MAX])
{
    unsigned count = 0;
    unsigned slots = slots_of(reading);
    for (enum slot_rank rank = 0; rank < RANK_COUNT; rank++) {
        for (unsigned i = 0; i < slots; i++) {
            unsigned slot = (first + i) % slots;
            if (rank_of(reading, slot) == rank)
                out_order[count++] = slot;
        }
    }
    return count;
}

/* --- k = 1: any slot has the plain bytes --- */

static bool is_better_copy(const struct block_reading *reading, unsigned slot, unsigned other)
{
    const struct target *target = reading->entry->targets[slot];
    const struct target *rival = reading->entry->targets[other];
    if (!target_is_ok(target) || !target_is_ok(rival))
        return target_is_ok(target);
    if (is_local(reading, slot) != is_local(reading, other))
        return is_local(reading, slot);
    return atomic_load(&target->load) < atomic_load(&rival->load);
}

/* A drive of this host if there is one, and then the least busy, so that copies share the reads. */
static unsigned best_copy(const struct block_reading *reading)
{
    unsigned first = (unsigned)(reading->ref->id.sequence % slots_of(reading));
    unsigned best = first;
    for (unsigned i = 1; i < slots_of(reading); i++) {
        unsigned slot = (first + i) % slots_of(reading);
        if (is_better_copy(reading, slot, best))
            best = slot;
    }
    return best;
}

/* Ask one after the other until one answered well; a late one does not keep the next waiting. */
static enum err ask_until_one(struct io *io, struct block_reading *reading, unsigned first,
                              uint32_t offset, uint32_t bytes, struct ask **out_ask)
{
    unsigned order[META_SHARDS_MAX];
    unsigned count = order_slots(reading, first, order);
    unsigned asked = 0;
    for (;;) {
        bool waits = false;
        for (unsigned i = 0; i < asked; i++) {
            struct ask *ask = reading->asks[order[i]];
            if (is_good(ask)) {
                *out_ask = ask;
                return OK;
            }
            waits = waits || (is_running(ask) && !ask->hedged);
        }
        if (!waits && asked < count) {
            ask_slot(io, reading, order[asked++], offset, bytes);
            continue;
        }
        if (!any_running(reading))
            return verdict(reading);
        TRY(wait_answer(io, reading));
    }
}

/* Takes the reference to the buffer. */
static void return_whole(struct block_piece *piece, struct buf *buf, size_t at)
{
    if (piece->parts != NULL) {
        piece->parts->count = 1;
        piece->parts->of[0] = (struct io_part){.buf = buf, .offset = at, .bytes = piece->bytes};
        return;
    }
    piece->buf = buf;
    piece->at = at;
}

/* `joined` is NULL if the caller takes the buffers of the shards. */
static enum err read_copy(struct io *io, struct block_reading *reading, struct block_piece *piece,
                          struct buf *joined)
{
    struct ask *ask = NULL;
    TRY(ask_until_one(io, reading, best_copy(reading), piece->offset, piece->bytes, &ask));
    if (joined == NULL) {
        return_whole(piece, buf_ref(ask->piece.buf), ask->piece.at);
        return OK;
    }
    memcpy(joined->data, ask->piece.buf->data + ask->piece.at, piece->bytes);
    return_whole(piece, buf_ref(joined), 0);
    return OK;
}

/* A single copy: nobody else to ask, so the bytes go to the caller's memory at once. */
static enum err read_single(struct io *io, struct block_reading *reading, struct block_piece *piece)
{
    struct target *target = reading->entry->targets[0];
    struct shard_wanted wanted = volume_wants(&reading->entry->volume, reading->ref, 0);
    struct shard_piece shard = {.buf = NULL};
    if (!target_is_ok(target))
        return ERR_FENCED;
    uint64_t begun_ns = io_now_ns(io);
    enum err err =
        target_read(io, target, &wanted, piece->offset, piece->bytes, piece->pool, NULL, &shard);
    note_latency(io, target, begun_ns, err);
    if ((err == ERR_CORRUPT || err == ERR_NOT_FOUND) && target_is_ok(target))
        storage_report_bad(reading->storage, reading->ref, 0);
    TRY(err);
    return_whole(piece, shard.buf, shard.at);
    return OK;
}

/* --- k > 1 --- */

/* The unit is in every shard's row; any that can be found says it. */
static enum err find_geometry(struct io *io, struct block_reading *reading)
{
    struct ask *ask = NULL;
    const struct volume *volume = &reading->entry->volume;
    drop_asks(reading);
    reading->geometry = (struct geometry){0};
    reading->predicted = false;
    TRY(ask_until_one(io, reading, 0, 0, 0, &ask));
    reading->geometry =
        (struct geometry){volume->data_shards, volume->parity_shards, ask->piece.state.unit_bytes};
    drop_asks(reading);
    return geometry_check(reading->geometry, reading->ref->bytes) == OK
               ? OK
               : FAIL(ERR_CORRUPT, "invalid stripe geometry");
}

/* What a read needs of the shards: its own range of each data slot, and the range of positions that
 * all of these lie in, which is what decoding needs of any k slots. */
struct need {
    uint32_t offsets[META_SHARDS_MAX];
    uint32_t bytes[META_SHARDS_MAX]; /* 0: nothing of this slot */
    uint32_t from, to;
};

static struct need need_of(const struct block_reading *reading, uint32_t offset, uint32_t bytes)
{
    struct geometry_range ranges[CODEC_DATA_SHARDS_MAX];
    struct need need = {.from = UINT32_MAX};
    uint32_t count = geometry_cover(reading->geometry, reading->ref->bytes, offset, bytes, ranges);
    for (uint32_t i = 0; i < count; i++) {
        need.offsets[ranges[i].slot] = ranges[i].shard_offset;
        need.bytes[ranges[i].slot] = ranges[i].bytes;
        if (ranges[i].shard_offset < need.from)
            need.from = ranges[i].shard_offset;
        if (ranges[i].shard_offset + ranges[i].bytes > need.to)
            need.to = ranges[i].shard_offset + ranges[i].bytes;
    }
    return need;
}

/* Of the positions [from, to), what the shard of `slot` has. */
static uint32_t decode_bytes(const struct block_reading *reading, const struct need *need,
                             unsigned slot)
{
    uint32_t end = geometry_shard_bytes(reading->geometry, reading->ref->bytes, slot);
    uint32_t to = need->to < end ? need->to : end;
    return to > need->from ? to - need->from : 0;
}

static bool covers(const struct block_reading *reading, const struct need *need, unsigned slot)
{
    const struct ask *ask = reading->asks[slot];
    uint32_t bytes = decode_bytes(reading, need, slot);
    return ask != NULL && ask->offset <= need->from &&
           ask->offset + ask->bytes >= need->from + bytes;
}

/* A data slot that has nothing at these positions counts as zeros, without being read. */
static bool is_zeros(const struct block_reading *reading, const struct need *need, unsigned slot)
{
    return decode_bytes(reading, need, slot) == 0;
}

/* Slots that decoding can use now, and those that may come to be. */
static unsigned count_useful(const struct block_reading *reading, const struct need *need,
                             bool running_too)
{
    unsigned useful = 0;
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        const struct ask *ask = reading->asks[slot];
        useful += is_zeros(reading, need, slot) ||
                  (covers(reading, need, slot) &&
                   (is_good(ask) || (running_too && is_running(ask) && !ask->hedged)));
    }
    return useful;
}

static bool is_whole(const struct block_reading *reading, const struct need *need)
{
    for (unsigned slot = 0; slot < reading->geometry.data_shards; slot++) {
        if (need->bytes[slot] > 0 && !is_good(reading->asks[slot]))
            return false;
    }
    return true;
}

/* Something that was asked for will not come, or not in time. */
static bool is_hurt(const struct block_reading *reading, const struct need *need)
{
    for (unsigned slot = 0; slot < reading->geometry.data_shards; slot++) {
        const struct ask *ask = reading->asks[slot];
        if (need->bytes[slot] > 0 &&
            (ask == NULL || ask->state == ASK_FAILED || (is_running(ask) && ask->hedged)))
            return true;
    }
    return false;
}

/* Ask more slots until k of them can be expected; what was read too narrowly is read again. */
static void ask_for_decoding(struct io *io, struct block_reading *reading, const struct need *need)
{
    unsigned order[META_SHARDS_MAX];
    unsigned count = order_slots(reading, 0, order);
    for (unsigned i = 0; i < count; i++) {
        unsigned slot = order[i];
        const struct ask *ask = reading->asks[slot];
        if (count_useful(reading, need, true) >= reading->geometry.data_shards)
            return;
        bool narrow = ask != NULL && ask->state != ASK_FAILED && !covers(reading, need, slot);
        if (is_zeros(reading, need, slot) || (ask != NULL && !narrow) ||
            (narrow && is_running(ask) && ask->hedged))
            continue;
        ask_slot(io, reading, slot, need->from, decode_bytes(reading, need, slot));
    }
}

static enum err decode(struct block_reading *reading, const struct need *need)
{
    struct slice units[CODEC_SHARDS_MAX] = {{.bytes = 0}};
    struct codec_output outputs[CODEC_SHARDS_MAX] = {{.bytes = 0}};
    struct ask *computed[CODEC_SHARDS_MAX] = {NULL};
    uint32_t present = 0;
    uint32_t wanted = 0;
    enum err err = OK;
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        struct ask *ask = reading->asks[slot];
        uint32_t bytes = decode_bytes(reading, need, slot);
        if (bytes == 0) {
            present |= 1u << slot;
        } else if (is_good(ask) && covers(reading, need, slot)) {
            present |= 1u << slot;
            units[slot] =
                buf_slice(ask->piece.buf, ask->piece.at + (need->from - ask->offset), bytes);
        } else if (slot < reading->geometry.data_shards && need->bytes[slot] > 0 && !is_good(ask) &&
                   err == OK) {
            computed[slot] = mem_new(struct ask);
            *computed[slot] = (struct ask){.references = 1,
                                           .entry = volume_ref(reading->entry),
                                           .slot = slot,
                                           .offset = need->from,
                                           .bytes = bytes,
                                           .state = ASK_GOOD};
            err = buf_pool_get(reading->pool, bytes, &computed[slot]->piece.buf);
            if (err == OK)
                outputs[slot] = (struct codec_output){computed[slot]->piece.buf->data, bytes};
            wanted |= 1u << slot;
        }
    }
    if (err == OK && wanted != 0)
        err = codec_reconstruct(reading->entry->codec, present, units, wanted, outputs);
    for (unsigned slot = 0; slot < CODEC_SHARDS_MAX; slot++) {
        if (computed[slot] == NULL)
            continue;
        drop_ask(reading, slot);
        reading->asks[slot] = computed[slot];
    }
    return err;
}

static bool is_contradicted(const struct block_reading *reading)
{
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        if (reading->asks[slot] != NULL && reading->asks[slot]->contradicts)
            return true;
    }
    return false;
}

static bool is_confirmed(const struct block_reading *reading)
{
    for (unsigned slot = 0; slot < slots_of(reading); slot++) {
        if (is_good(reading->asks[slot]))
            return true;
    }
    return false;
}

/* Whether decoding would read no more than the data slots do: the range consists of stripes. */
static bool needs_whole_stripes(const struct block_reading *reading, const struct need *need)
{
    for (unsigned slot = 0; slot < reading->geometry.data_shards; slot++) {
        if (need->bytes[slot] != decode_bytes(reading, need, slot))
            return false;
    }
    return true;
}

/* Ask each parity slot of this host in place of a data slot of another host, because decoding is
 * cheaper than a transfer. Returns the set of the data slots that were replaced. */
static uint32_t ask_local_parity(struct io *io, struct block_reading *reading,
                                 const struct need *need)
{
    unsigned data_count = reading->geometry.data_shards;
    uint32_t replaced = 0;
    if (data_count > LOCAL_PARITY_DATA_SHARDS_MAX || !needs_whole_stripes(reading, need))
        return 0;
    for (unsigned parity = data_count; parity < slots_of(reading); parity++) {
        for (unsigned i = 0; i < data_count && is_local(reading, parity); i++) {
            unsigned slot = (parity + i) % data_count; /* hosts spare different slots */
            if (need->bytes[slot] == 0 || (replaced >> slot & 1) != 0 ||
                rank_of(reading, slot) != RANK_HEALTHY || is_local(reading, slot))
                continue;
            replaced |= 1u << slot;
            ask_slot(io, reading, parity, need->from, decode_bytes(reading, need, parity));
            break;
        }
    }
    return replaced;
}

/* Whether a data slot has to be decoded although it was not replaced by choice. */
static bool is_degraded(const struct block_reading *reading, const struct need *need,
                        uint32_t replaced)
{
    for (unsigned slot = 0; slot < reading->geometry.data_shards; slot++) {
        if (need->bytes[slot] > 0 && (replaced >> slot & 1) == 0 && !is_good(reading->asks[slot]))
            return true;
    }
    return false;
}

/* The data slots of the range; and others where these are remote, fail or are late. */
static enum err gather(struct io *io, struct block_reading *reading, const struct need *need,
                       bool *out_decoded)
{
    *out_decoded = false;
    uint32_t replaced = ask_local_parity(io, reading, need);
    for (unsigned slot = 0; slot < reading->geometry.data_shards; slot++) {
        const struct target *target = reading->entry->targets[slot];
        bool around = (replaced >> slot & 1) != 0 || (target_is_ok(target) && is_slow(target));
        if (need->bytes[slot] > 0 && !around)
            ask_slot(io, reading, slot, need->offsets[slot], need->bytes[slot]);
    }
    while (!is_whole(reading, need)) {
        if (is_contradicted(reading))
            return ERR_MISMATCH;
        if (is_hurt(reading, need))
            ask_for_decoding(io, reading, need);
        if (is_whole(reading, need))
            return OK;
        if (is_hurt(reading, need) &&
            count_useful(reading, need, false) >= reading->geometry.data_shards) {
            *out_decoded = true;
            counter_add(reading->storage->reads_decoded, is_degraded(reading, need, replaced));
            return decode(reading, need);
        }
        if (!any_running(reading))
            return verdict(reading);
        TRY(wait_answer(io, reading));
    }
    return OK;
}

/* The gathered bytes from `offset` to the end of their unit, or to `end`. Borrows the buffer. */
static struct io_part part_at(const struct block_reading *reading, uint32_t offset, uint32_t end)
{
    struct geometry_position at = geometry_locate(reading->geometry, reading->ref->bytes, offset);
    const struct ask *ask = reading->asks[at.slot];
    assert(at.shard_offset >= ask->offset);
    uint32_t bytes = at.bytes < end - offset ? at.bytes : end - offset;
    assert(at.shard_offset - ask->offset + bytes <= ask->bytes);
    return (struct io_part){.buf = ask->piece.buf,
                            .offset = ask->piece.at + (at.shard_offset - ask->offset),
                            .bytes = bytes};
}

/* False if a unit ends between two multiples of BLOCK_PART_ALIGN_BYTES, as in a short stripe. */
static bool return_parts(const struct block_reading *reading, struct block_piece *piece)
{
    struct block_parts parts = {.count = 0};
    uint32_t end = piece->offset + piece->bytes;
    for (uint32_t offset = piece->offset; offset < end;) {
        if (parts.count > 0 && offset % BLOCK_PART_ALIGN_BYTES != 0)
            return false;
        assert(parts.count < BLOCK_PARTS_MAX);
        parts.of[parts.count] = part_at(reading, offset, end);
        offset += (uint32_t)parts.of[parts.count++].bytes;
    }
    for (unsigned i = 0; i < parts.count; i++)
        (void)buf_ref(parts.of[i].buf);
    *piece->parts = parts;
    return true;
}

static void return_joined(const struct block_reading *reading, struct block_piece *piece,
                          struct buf *joined)
{
    for (uint32_t done = 0; done < piece->bytes;) {
        struct io_part part = part_at(reading, piece->offset + done, piece->offset + piece->bytes);
        memcpy(joined->data + done, part.buf->data + part.offset, part.bytes);
        done += (uint32_t)part.bytes;
    }
    return_whole(piece, buf_ref(joined), 0);
}

static enum err check_hash(const struct block_reading *reading)
{
    const struct block_ref *ref = reading->ref;
    if (hash128_equal(&ref->hash, &(struct hash128){0})) /* stray_read knows none */
        return OK;
    AUTO(hasher) hasher = hasher_new();
    for (uint32_t offset = 0; offset < ref->bytes;) {
        struct io_part part = part_at(reading, offset, ref->bytes);
        hasher_update(hasher, buf_slice(part.buf, part.offset, part.bytes));
        offset += (uint32_t)part.bytes;
    }
    struct hash128 hash = hasher_value(hasher);
    return hash128_equal(&hash, &ref->hash) ? OK
                                            : FAIL(ERR_CORRUPT, "hash mismatch in a decoded block");
}

/* Most geometries follow from the block's length, so the first attempt saves the round trip
 * that finds it, and checks it against every shard that it uses. If no shard was readable, only the
 * search of all slots tells a deleted block from a damaged one. */
static enum err gather_range(struct io *io, struct block_reading *reading,
                             struct block_piece *piece, bool *out_decoded)
{
    const struct volume *volume = &reading->entry->volume;
    TRY(geometry_make(volume->data_shards, volume->parity_shards, reading->ref->bytes,
                      &reading->geometry));
    if (piece->is_fine)
        reading->geometry.unit_bytes = fine_unit_bytes(volume->data_shards);
    reading->predicted = true;
    struct need need = need_of(reading, piece->offset, piece->bytes);
    enum err err = gather(io, reading, &need, out_decoded);
    if (err == OK || (!is_contradicted(reading) && (err != ERR_CORRUPT || is_confirmed(reading))))
        return err;
    TRY(find_geometry(io, reading));
    piece->is_fine = reading->geometry.unit_bytes == fine_unit_bytes(volume->data_shards);
    need = need_of(reading, piece->offset, piece->bytes);
    return gather(io, reading, &need, out_decoded);
}

/* `joined` as for read_copy. */
static enum err read_striped(struct io *io, struct block_reading *reading,
                             struct block_piece *piece, struct buf *joined)
{
    bool decoded = false;
    TRY(gather_range(io, reading, piece, &decoded));
    if (decoded && piece->bytes == reading->ref->bytes)
        TRY(check_hash(reading));
    if (joined == NULL && return_parts(reading, piece))
        return OK;
    AUTO(buf) own = NULL;
    if (joined == NULL)
        TRY(buf_pool_get(piece->pool, piece->bytes, &own));
    return_joined(reading, piece, joined != NULL ? joined : own);
    return OK;
}

enum err block_read_from(struct io *io, struct storage *storage, struct volume_entry *entry,
                         const struct block_ref *ref, struct block_piece *piece)
{
    assert(piece->bytes > 0);
    assert(piece->bytes <= BLOCK_READ_BYTES_MAX);
    assert((uint64_t)piece->offset + piece->bytes <= ref->bytes);
    assert(ref->id.volume == entry->volume.id);
    struct block_reading reading = {.storage = storage,
                                    .pool = piece->parts != NULL ? piece->pool : storage->pool,
                                    .entry = entry,
                                    .ref = ref,
                                    .is_streamed = piece->parts != NULL};
    signal_init(&reading.answered);
    if (slots_of(&reading) == 1)
        return read_single(io, &reading, piece);
    /* First, so that no drive is read for a caller that has no memory. */
    AUTO(buf) joined = NULL;
    if (piece->parts == NULL)
        TRY(buf_pool_get(piece->pool, piece->bytes, &joined));
    enum err err = entry->volume.data_shards == 1 ? read_copy(io, &reading, piece, joined)
                                                  : read_striped(io, &reading, piece, joined);
    drop_asks(&reading);
    return err;
}
