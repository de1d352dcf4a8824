/* See rebuild.h. A block passes through stripe by stripe: k units are read, the missing data units
 * are computed for the hash, the wanted ones for their shards. The sources are read together,
 * several stripes at a time. */
#include "rebuild.h"

#include "base/compare.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "block_search.h"
#include "drives.h"
#include "needed.h"
#include "placement.h"
#include "repair.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "runtime/visit.h"
#include "volumes.h"
#include <assert.h>
#include <limits.h>

enum {
    READ_BYTES_MAX = 1 << 20,   /* of one source */
    WINDOW_BYTES_MAX = 4 << 20, /* of all sources together */
    WRITER_BYTES = 2 << 20,     /* that a target holds while it writes */
};
static_assert(WINDOW_BYTES_MAX / CODEC_DATA_SHARDS_MAX >= GEOMETRY_UNIT_BYTES_MAX);

/* A slot that is read. */
struct source {
    struct shard_state state;
    struct shard_piece piece; /* what was read last: */
    uint32_t from, to;        /* this range of the payload */
    bool is_damaged;          /* somewhere ahead, so it is read unit by unit */
    bool open;
    bool present; /* open, or known to be empty */
    bool tried;
};

struct job {
    struct rebuild *rebuild;
    struct geometry geometry;
    struct source sources[META_SHARDS_MAX];
    struct shard_writer *shards[META_SHARDS_MAX]; /* being written, by slot */
    struct buf *units[META_SHARDS_MAX];           /* computed, of the present stripe */
    uint32_t stripe;                              /* the present one */
    struct hasher *hasher;
    struct shard_origin origin;
    uint32_t newly_bad; /* sources found damaged that nobody is about to repair */
};

static unsigned slots_of(const struct job *job)
{
    return volume_slots(job->rebuild->entry);
}

/* A stop does not wait for a long block. */
static enum err check_stop(const struct job *job)
{
    return atomic_load(&job->rebuild->storage->stopping) ? ERR_CANCELED : OK;
}

static bool has_bit(uint32_t mask, unsigned slot)
{
    return (mask >> slot & 1) != 0;
}

/* --- targets --- */

static enum err open_target(struct io *io, struct job *job, unsigned slot,
                            const struct block_hint *hint)
{
    const struct rebuild *rebuild = job->rebuild;
    struct target *target = rebuild->targets[slot].target;
    uint32_t bytes = geometry_shard_bytes(job->geometry, rebuild->ref->bytes, slot);
    struct shard_options options = {
        .key = {.block = rebuild->ref->id, .slot = (uint8_t)slot},
        .epoch = rebuild->targets[slot].epoch,
        .geometry = job->geometry,
        .hint = hint,
        .payload_bytes_expected = bytes,
        .payload_bytes_max = bytes,
        .pool = rebuild->pool,
        .replaces = true,
    };
    return shard_writer_open(io, rebuild->storage, target, &options, &job->shards[slot]);
}

/* An error of the target, unless it says nothing about it. */
static enum err of_target(struct job *job, enum err err)
{
    if (err != OK && err != ERR_BUSY && err != ERR_CANCELED)
        job->rebuild->target_failed = true;
    return err;
}

static enum err finish_targets(struct io *io, struct job *job)
{
    struct rebuild *rebuild = job->rebuild;
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        if (job->shards[slot] != NULL)
            TRY(of_target(job, shard_writer_finish(io, job->shards[slot], rebuild->ref->bytes)));
    }
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        if (job->shards[slot] == NULL)
            continue;
        TRY(of_target(job, shard_writer_wait(io, job->shards[slot])));
        rebuild->bytes += geometry_shard_bytes(job->geometry, rebuild->ref->bytes, slot);
    }
    return OK;
}

static void drop_targets(struct job *job)
{
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++)
        shard_writer_free(TAKE(job->shards[slot]));
}

/* --- sources --- */

static void drop_piece(struct source *source)
{
    buf_unref(TAKE(source->piece.buf));
    source->from = source->to = 0;
}

static void close_source(struct source *source)
{
    drop_piece(source);
    source->open = false;
    source->present = false;
}

/* The source is no good; somebody looks at it later. */
static void give_up_source(struct job *job, unsigned slot, enum err err)
{
    struct rebuild *rebuild = job->rebuild;
    close_source(&job->sources[slot]);
    bool bad = err == ERR_CORRUPT || err == ERR_NOT_FOUND;
    if (!bad || !target_is_ok(rebuild->entry->targets[slot]))
        return;
    rebuild->bad |= 1u << slot;
    if (!has_bit(rebuild->wanted, slot) && !has_bit(rebuild->ref->missing, slot))
        job->newly_bad |= 1u << slot;
}

static enum err take_geometry(struct job *job, unsigned slot)
{
    const struct volume *volume = &job->rebuild->entry->volume;
    uint32_t unit_bytes = job->sources[slot].state.unit_bytes;
    if (job->geometry.unit_bytes == 0)
        job->geometry = (struct geometry){volume->data_shards, volume->parity_shards, unit_bytes};
    return job->geometry.unit_bytes == unit_bytes
               ? OK
               : FAIL(ERR_CORRUPT, "shards of one block have different unit sizes");
}

static enum err open_source(struct io *io, struct job *job, unsigned slot)
{
    const struct rebuild *rebuild = job->rebuild;
    struct source *source = &job->sources[slot];
    struct shard_wanted wanted = volume_wants(&rebuild->entry->volume, rebuild->ref, slot);
    TRY(target_find(io, rebuild->entry->targets[slot], &wanted, &source->state));
    source->open = true;
    TRY(take_geometry(job, slot));
    source->present = true;
    return OK;
}

/* Data slots that have nothing of so short a block need not be there. */
static void count_empty(struct job *job)
{
    for (unsigned slot = 0; slot < job->geometry.data_shards; slot++) {
        if (geometry_shard_bytes(job->geometry, job->rebuild->ref->bytes, slot) == 0)
            job->sources[slot].present = true;
    }
}

static unsigned count_present(const struct job *job)
{
    unsigned present = 0;
    for (unsigned slot = 0; slot < slots_of(job); slot++)
        present += job->sources[slot].present;
    return present;
}

/* Drives that are well first, then prefetched ones; data before parity, which is decoded. Last come
 * the shards that are being replaced, whose damage may be in a header or in another stripe. */
static unsigned next_source(const struct job *job)
{
    unsigned best = META_SHARDS_MAX;
    unsigned best_rank = UINT_MAX;
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        const struct target *target = job->rebuild->entry->targets[slot];
        if (job->sources[slot].tried || job->sources[slot].present || !target_is_ok(target))
            continue;
        bool is_replaced = has_bit(job->rebuild->wanted, slot);
        bool is_poor = atomic_load(&target->slow) || has_bit(job->rebuild->ref->missing, slot);
        unsigned rank = is_replaced ? 3 : is_poor ? 2 : !has_bit(job->rebuild->preferred, slot);
        if (rank < best_rank) {
            best = slot;
            best_rank = rank;
        }
    }
    return best;
}

static enum err verdict(const struct job *job)
{
    unsigned possible = 0;
    for (unsigned slot = 0; slot < slots_of(job); slot++)
        possible += !has_bit(job->rebuild->bad | job->rebuild->avoid, slot);
    return possible >= job->rebuild->entry->volume.data_shards
               ? FAIL(ERR_FENCED, "too few shards while drives are offline")
               : FAIL(ERR_CORRUPT, "too few intact shards");
}

typedef enum err source_fn(struct io *io, struct job *job, unsigned slot);

struct question {
    struct job *job;
    uint32_t slots;
    source_fn *fn;
    uint64_t deadline_ns;
    enum err results[META_SHARDS_MAX];
};

static void ask_source(struct io *io, uint32_t slot, void *context)
{
    struct question *question = context;
    SCOPED_DETACHED_DEADLINE(io, question->deadline_ns);
    if (has_bit(question->slots, slot))
        question->results[slot] = question->fn(io, question->job, slot);
}

/* Call `fn` for all the slots at once, and give up the sources for which it fails. */
static enum err ask_sources(struct io *io, struct job *job, uint32_t slots, source_fn *fn)
{
    struct question question = {job, slots, fn, io_deadline(io), {OK}};
    TRY(fan_out(io, slots_of(job), slots_of(job), ask_source, &question));
    for (; slots != 0; slots &= slots - 1) {
        unsigned slot = (unsigned)__builtin_ctz(slots);
        enum err err = question.results[slot];
        if (err == ERR_BUSY || err == ERR_CANCELED)
            return err;
        if (err != OK)
            give_up_source(job, slot, err);
    }
    return OK;
}

static enum err open_sources(struct io *io, struct job *job)
{
    unsigned needed = job->rebuild->entry->volume.data_shards;
    while (count_present(job) < needed) {
        uint32_t slots = 0;
        for (unsigned count = count_present(job); count < needed; count++) {
            unsigned slot = next_source(job);
            if (slot == META_SHARDS_MAX)
                break;
            job->sources[slot].tried = true;
            slots |= 1u << slot;
        }
        if (slots == 0)
            return verdict(job);
        TRY(ask_sources(io, job, slots, open_source));
        count_empty(job);
    }
    return OK;
}

static enum err identify(struct io *io, struct job *job, unsigned slot)
{
    const struct rebuild *rebuild = job->rebuild;
    struct shard_wanted wanted = volume_wants(&rebuild->entry->volume, rebuild->ref, slot);
    mem_free(TAKE(job->origin.memory));
    return target_identify(io, rebuild->entry->targets[slot], &wanted, &job->origin);
}

/* What every record says about the object; one that cannot be had is no reason to leave the block
 * as it is. */
static struct block_hint read_hint(struct io *io, struct job *job)
{
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        if (job->sources[slot].open && identify(io, job, slot) == OK)
            return job->origin.hint;
    }
    log_warn("repair: no record of the block identifies its object");
    return (struct block_hint){.is_framed = job->rebuild->ref->framed};
}

static enum err read_piece(struct io *io, struct job *job, unsigned slot, uint32_t offset,
                           uint32_t bytes)
{
    const struct rebuild *rebuild = job->rebuild;
    struct source *source = &job->sources[slot];
    struct shard_wanted wanted = volume_wants(&rebuild->entry->volume, rebuild->ref, slot);
    drop_piece(source);
    enum err err = target_read(io, rebuild->entry->targets[slot], &wanted, offset, bytes,
                               rebuild->pool, NULL, &source->piece);
    TRY(err == ERR_IO ? ERR_CORRUPT : err);
    source->from = offset;
    source->to = offset + bytes;
    return OK;
}

/* The unit of the present stripe, and some after it. A source serves up to its first damaged unit,
 * because the one that replaces it may be damaged before that. */
static enum err read_units(struct io *io, struct job *job, unsigned slot)
{
    struct source *source = &job->sources[slot];
    uint32_t unit_bytes = job->geometry.unit_bytes;
    uint32_t offset = job->stripe * unit_bytes;
    uint32_t rest = geometry_shard_bytes(job->geometry, job->rebuild->ref->bytes, slot) - offset;
    uint32_t window = READ_BYTES_MAX; /* a size of the pool */
    while (window * job->geometry.data_shards > WINDOW_BYTES_MAX)
        window /= 2;
    uint32_t bytes = MIN(rest, window / unit_bytes * unit_bytes);
    if (bytes > unit_bytes && !source->is_damaged) {
        enum err err = read_piece(io, job, slot, offset, bytes);
        if (err != ERR_CORRUPT)
            return err;
        source->is_damaged = true;
    }
    return read_piece(io, job, slot, offset, MIN(rest, unit_bytes));
}

/* Units of a stripe from k sources; others take the place of those that fail. */
static enum err read_stripe(struct io *io, struct job *job, uint32_t stripe)
{
    job->stripe = stripe;
    for (;;) {
        uint32_t slots = 0;
        for (unsigned slot = 0; slot < slots_of(job); slot++) {
            const struct source *source = &job->sources[slot];
            if (source->open && source->to <= stripe * job->geometry.unit_bytes &&
                geometry_unit_bytes(job->geometry, job->rebuild->ref->bytes, stripe, slot) > 0)
                slots |= 1u << slot;
        }
        if (slots == 0)
            return OK;
        TRY(ask_sources(io, job, slots, read_units));
        TRY(open_sources(io, job));
    }
}

/* --- a stripe --- */

static void drop_units(struct job *job)
{
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        if (job->units[slot] != NULL)
            buf_unref(TAKE(job->units[slot]));
    }
}

static enum err compute(struct job *job, uint32_t stripe, struct slice data[CODEC_SHARDS_MAX])
{
    const struct rebuild *rebuild = job->rebuild;
    struct codec_output outputs[CODEC_SHARDS_MAX] = {{.bytes = 0}};
    uint32_t present = 0;
    uint32_t computed = 0;
    uint32_t offset = stripe * job->geometry.unit_bytes;
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        uint32_t bytes = geometry_unit_bytes(job->geometry, rebuild->ref->bytes, stripe, slot);
        const struct source *source = &job->sources[slot];
        data[slot] = (struct slice){.bytes = 0};
        if (source->present || (bytes == 0 && slot < job->geometry.data_shards)) {
            present |= 1u << slot;
            if (bytes > 0)
                data[slot] =
                    buf_slice(source->piece.buf, source->piece.at + offset - source->from, bytes);
            if (bytes > 0 && has_bit(rebuild->wanted, slot)) {
                TRY(buf_pool_get(rebuild->pool, bytes, &job->units[slot]));
                memcpy(job->units[slot]->data, data[slot].data, bytes);
            }
        } else if (slot < job->geometry.data_shards || has_bit(rebuild->wanted, slot)) {
            TRY(buf_pool_get(rebuild->pool, bytes, &job->units[slot]));
            outputs[slot] = (struct codec_output){job->units[slot]->data, bytes};
            computed |= 1u << slot;
        }
    }
    if (computed == 0)
        return OK;
    TRY(codec_reconstruct(rebuild->entry->codec, present, data, computed, outputs));
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        if (has_bit(computed, slot))
            data[slot] = slice_of(outputs[slot].data, outputs[slot].bytes);
    }
    return OK;
}

static enum err pass_stripe(struct io *io, struct job *job, uint32_t stripe)
{
    struct slice units[CODEC_SHARDS_MAX];
    TRY(check_stop(job));
    TRY(read_stripe(io, job, stripe));
    TRY(compute(job, stripe, units));
    for (unsigned slot = 0; slot < job->geometry.data_shards; slot++)
        hasher_update(job->hasher, units[slot]);
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        if (job->shards[slot] != NULL && units[slot].bytes > 0)
            TRY(of_target(job, shard_writer_append(io, job->shards[slot], job->units[slot], 0,
                                                   units[slot].bytes)));
    }
    return OK;
}

static enum err decode_all(struct io *io, struct job *job)
{
    struct rebuild *rebuild = job->rebuild;
    TRY(open_sources(io, job));
    struct block_hint hint = read_hint(io, job);
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        if (has_bit(rebuild->wanted, slot))
            TRY(of_target(job, open_target(io, job, slot, &hint)));
    }
    job->hasher = hasher_new();
    uint32_t stripes = geometry_stripe_count(job->geometry, rebuild->ref->bytes);
    for (uint32_t stripe = 0; stripe < stripes; stripe++) {
        enum err err = pass_stripe(io, job, stripe);
        drop_units(job);
        TRY(err);
    }
    struct hash128 hash = hasher_value(job->hasher);
    if (!block_is_presumed(rebuild->ref) && !hash128_equal(&hash, &rebuild->ref->hash))
        return FAIL(ERR_CORRUPT, "hash mismatch in a rebuilt block");
    return finish_targets(io, job);
}

/* --- one shard as it is --- */

static enum err copy_payload(struct io *io, struct job *job, struct source *source, unsigned slot)
{
    uint32_t payload_bytes = source->state.payload_bytes;
    for (uint32_t at = 0; at < payload_bytes;) {
        uint32_t rest = payload_bytes - at;
        uint32_t bytes = MIN(rest, READ_BYTES_MAX);
        TRY(check_stop(job));
        TRY(read_piece(io, job, slot, at, bytes));
        struct buf *buf = source->piece.buf;
        assert(source->piece.at == 0);
        hasher_update(job->hasher, buf_slice(buf, 0, bytes));
        TRY(of_target(job, shard_writer_append(io, job->shards[slot], buf, 0, bytes)));
        at += bytes;
    }
    struct hash128 hash = hasher_value(job->hasher);
    return hash128_equal(&hash, &job->origin.payload_hash)
               ? OK
               : FAIL(ERR_CORRUPT, "shard does not match the hash in its record");
}

static enum err copy_shard(struct io *io, struct job *job, unsigned slot)
{
    struct source *source = &job->sources[slot];
    TRY(open_source(io, job, slot));
    TRY(identify(io, job, slot));
    TRY(of_target(job, open_target(io, job, slot, &job->origin.hint)));
    job->hasher = hasher_new();
    TRY(copy_payload(io, job, source, slot));
    return finish_targets(io, job);
}

static void reset(struct job *job)
{
    drop_targets(job);
    drop_units(job);
    hasher_free(TAKE(job->hasher));
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        close_source(&job->sources[slot]);
        job->sources[slot].tried = false;
    }
}

/* The slots whose drive still serves: cheaper than decoding, and possible when decoding is not. */
static enum err copy_some(struct io *io, struct job *job)
{
    struct rebuild *rebuild = job->rebuild;
    for (unsigned slot = 0; slot < slots_of(job); slot++) {
        if (!has_bit(rebuild->wanted & ~rebuild->avoid, slot) ||
            !target_is_ok(rebuild->entry->targets[slot]))
            continue;
        enum err err = copy_shard(io, job, slot);
        if (err == OK)
            rebuild->wanted &= ~(1u << slot);
        else if (err != ERR_BUSY && err != ERR_CANCELED && !rebuild->target_failed)
            give_up_source(job, slot, err == ERR_IO ? ERR_CORRUPT : err);
        reset(job);
        if (err == ERR_BUSY || err == ERR_CANCELED || rebuild->target_failed)
            return err;
    }
    return OK;
}

static enum err rebuild_from_entry(struct io *io, struct rebuild *rebuild)
{
    struct job *job = mem_new(struct job);
    job->rebuild = rebuild;
    enum err err = copy_some(io, job);
    if (err == OK && rebuild->wanted != 0)
        err = decode_all(io, job);
    /* In a block that is beyond repair, each damaged shard would queue the others for ever. */
    if (err != ERR_CORRUPT || rebuild->target_failed) {
        for (uint32_t bad = job->newly_bad; bad != 0; bad &= bad - 1)
            storage_report_bad(rebuild->storage, rebuild->ref, (unsigned)__builtin_ctz(bad));
    }
    reset(job);
    mem_free(job->origin.memory);
    mem_free(job);
    return err;
}

static enum err rebuild_here(struct io *io, void *argument)
{
    struct rebuild *rebuild = argument;
    enum err cause = rebuild_from_entry(io, rebuild);
    if (!block_lacks_shards(cause) || rebuild->target_failed)
        return cause;
    AUTO(volume_entry) found = block_search(io, rebuild->storage, rebuild->entry, rebuild->ref);
    if (found == NULL)
        return cause;
    struct rebuild again = *rebuild; /* `bad` must keep describing the mapped drives */
    again.entry = found;
    for (unsigned slot = 0; slot < volume_slots(found); slot++) {
        if (found->targets[slot] != rebuild->entry->targets[slot])
            again.avoid &= ~(1u << slot);
    }
    enum err err = rebuild_from_entry(io, &again);
    rebuild->bytes = again.bytes;
    rebuild->target_failed = again.target_failed;
    return err;
}

uint64_t rebuild_buffer_bytes(const struct volume *volume, uint32_t wanted, uint32_t block_bytes)
{
    /* A short shard is held twice: as it was computed, and behind its header. */
    uint64_t writer_bytes = MIN(3 * (block_bytes / volume->data_shards), WRITER_BYTES);
    return MIN(block_bytes, WINDOW_BYTES_MAX) + writer_bytes * (unsigned)__builtin_popcount(wanted);
}

enum err rebuild_block(struct io *io, struct rebuild *rebuild)
{
    assert(io == rebuild->storage->home);
    assert(rebuild->wanted != 0);
    rebuild->bad = 0;
    rebuild->bytes = 0;
    rebuild->target_failed = false;
    if (rebuild->reactor == NULL)
        rebuild->reactor = repair_next_reactor(rebuild->storage, OFFLOAD_COPY);
    return io_visit(io, rebuild->reactor, rebuild_here, rebuild);
}
