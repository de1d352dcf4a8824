/* See recode.h. */
#include "recode.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "block_search.h"
#include "needed.h"
#include "runtime/fan_out.h"
#include "runtime/visit.h"
#include "volumes.h"

#include <assert.h>
#include <inttypes.h>

struct copy {
    struct recode *recode;
    struct geometry geometry; /* of the destination */
    struct shard_writer *shards[META_SHARDS_MAX];
    struct hasher *hasher;
    enum err finish_err;
    /* The part of the source that was read last, and how much of it has been used. */
    struct buf *piece;
    size_t piece_at;
    uint32_t piece_bytes;
    uint32_t read_bytes; /* of the block, up to the end of that part */
};

static struct block_ref destination_ref(const struct recode *recode)
{
    struct block_ref ref = *recode->ref;
    ref.id.volume = recode->destination->volume.id;
    ref.missing = 0;
    return ref;
}

/* Blame the destination for an error, unless the error says nothing about it. */
static enum err of_destination(struct recode *recode, enum err err)
{
    if (err != OK && err != ERR_BUSY && err != ERR_CANCELED)
        recode->target_failed = true;
    return err;
}

enum err recode_is_complete(struct io *io, struct recode *recode, bool *out_complete)
{
    const struct volume_entry *destination = recode->destination;
    struct block_ref ref = destination_ref(recode);
    enum err err = OK;
    for (unsigned slot = 0; err == OK && slot < volume_slots(destination); slot++) {
        struct shard_wanted wanted = volume_wants(&destination->volume, &ref, slot);
        struct shard_state state;
        err = target_find(io, destination->targets[slot], &wanted, &state);
    }
    *out_complete = err == OK;
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : of_destination(recode, err);
}

/* A shard on a local drive stays in memory until it is too long for a one-shot record. Copies are
 * then written in larger chunks than the units of a stripe. */
uint64_t recode_buffer_bytes(const struct volume *destination, uint32_t block_bytes)
{
    unsigned data_shards = destination->data_shards;
    uint64_t shard_bytes = block_bytes / data_shards + 1;
    uint64_t window_bytes = RECORD_ONE_SHOT_BYTES_MAX +
                            (data_shards == 1 ? 2 * SHARD_CHUNK_BYTES : GEOMETRY_UNIT_BYTES_MAX);
    uint64_t piece_bytes = block_bytes < BLOCK_READ_BYTES_MAX ? block_bytes : BLOCK_READ_BYTES_MAX;
    /* The pool rounds short shards up to a power of two. */
    return 2 * piece_bytes + (data_shards + destination->parity_shards) *
                                 (2 * shard_bytes < window_bytes ? 2 * shard_bytes : window_bytes);
}

/* --- the source --- */

/* What the source's records say about the object, so that the new ones can be understood without
 * the metadata too. *out_origin stays empty if no record has an intact header. */
static enum err read_hint(struct io *io, const struct recode *recode,
                          struct shard_origin *out_origin)
{
    const struct volume_entry *source = recode->source;
    bool offline = true;
    for (unsigned slot = 0; slot < volume_slots(source); slot++) {
        struct shard_wanted wanted = volume_wants(&source->volume, recode->ref, slot);
        if (!target_is_ok(source->targets[slot]))
            continue;
        enum err err = target_identify(io, source->targets[slot], &wanted, out_origin);
        if (err == OK || err == ERR_BUSY || err == ERR_CANCELED)
            return err;
        offline = offline && (err == ERR_FENCED || err == ERR_TIMEOUT);
    }
    return offline ? ERR_FENCED : OK;
}

static enum err read_piece(struct io *io, struct copy *copy)
{
    const struct recode *recode = copy->recode;
    if (*recode->stopped || atomic_load(&recode->storage->stopping))
        return ERR_CANCELED;
    if (copy->piece != NULL)
        buf_unref(TAKE(copy->piece));
    uint32_t rest = recode->ref->bytes - copy->read_bytes;
    uint32_t bytes = rest < BLOCK_READ_BYTES_MAX ? rest : BLOCK_READ_BYTES_MAX;
    struct block_piece piece = {.offset = copy->read_bytes, .bytes = bytes, .pool = recode->pool};
    enum err err = block_read_from(io, recode->storage, recode->source, recode->ref, &piece);
    TRY(block_search_read(io, recode->storage, recode->source, recode->ref, &piece, err));
    copy->piece = piece.buf;
    copy->piece_at = piece.at;
    copy->piece_bytes = bytes;
    copy->read_bytes += bytes;
    return OK;
}

/* The next `bytes` of the block. */
static enum err read_next(struct io *io, struct copy *copy, uint8_t *out, uint32_t bytes)
{
    for (uint32_t done = 0; done < bytes;) {
        if (copy->piece_bytes == 0)
            TRY(read_piece(io, copy));
        uint32_t taken = bytes - done < copy->piece_bytes ? bytes - done : copy->piece_bytes;
        memcpy(out + done, copy->piece->data + copy->piece_at, taken);
        copy->piece_at += taken;
        copy->piece_bytes -= taken;
        done += taken;
    }
    hasher_update(copy->hasher, slice_of(out, bytes));
    return OK;
}

/* --- the destination --- */

static enum err open_shards(struct io *io, struct copy *copy, struct block_hint hint)
{
    struct recode *recode = copy->recode;
    const struct volume_entry *destination = recode->destination;
    struct block_id id = destination_ref(recode).id;
    /* The later blocks of an object name its first one by the logical id, which the first one's
     * records no longer carry. */
    if (hint.write_id.volume == 0)
        hint.write_id = (struct block_id){destination->volume.range.origin, id.sequence};
    for (unsigned slot = 0; slot < volume_slots(destination); slot++) {
        uint32_t bytes = geometry_shard_bytes(copy->geometry, recode->ref->bytes, slot);
        struct shard_options options = {
            .key = {.block = id, .slot = (uint8_t)slot},
            .epoch = destination->volume.slot_epochs[slot],
            .geometry = copy->geometry,
            .hint = &hint,
            .payload_bytes_expected = bytes,
            .payload_bytes_max = bytes,
            .pool = recode->pool,
            .replaces = true, /* what an interrupted attempt has left */
        };
        if (!target_is_ok(destination->targets[slot]))
            return of_destination(recode, ERR_FENCED);
        TRY(of_destination(recode,
                           shard_writer_open(io, recode->storage, destination->targets[slot],
                                             &options, &copy->shards[slot])));
    }
    return OK;
}

/* `units` receives a buffer for each slot with bytes in this stripe, also on failure. */
static enum err encode_stripe(struct io *io, struct copy *copy, uint32_t stripe,
                              struct io_part units[META_SHARDS_MAX])
{
    const struct recode *recode = copy->recode;
    struct slice data[CODEC_DATA_SHARDS_MAX] = {{.bytes = 0}};
    struct codec_output parity[CODEC_PARITY_SHARDS_MAX];
    unsigned data_shards = copy->geometry.data_shards;
    for (unsigned slot = 0; slot < geometry_shards(copy->geometry); slot++) {
        uint32_t bytes = geometry_unit_bytes(copy->geometry, recode->ref->bytes, stripe, slot);
        if (bytes == 0)
            continue;
        TRY(buf_pool_get(recode->pool, bytes, &units[slot].buf));
        units[slot].bytes = bytes;
        if (slot < data_shards) {
            TRY(read_next(io, copy, units[slot].buf->data, bytes));
            data[slot] = buf_slice(units[slot].buf, 0, bytes);
        } else {
            parity[slot - data_shards] = (struct codec_output){units[slot].buf->data, bytes};
        }
    }
    if (copy->geometry.parity_shards > 0)
        codec_encode(recode->destination->codec, data, parity);
    return OK;
}

static enum err copy_stripe(struct io *io, struct copy *copy, uint32_t stripe)
{
    struct io_part units[META_SHARDS_MAX] = {{.buf = NULL}};
    enum err err = encode_stripe(io, copy, stripe, units);
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        if (units[slot].buf == NULL)
            continue;
        if (err == OK)
            err = of_destination(
                copy->recode,
                shard_writer_append(io, copy->shards[slot], units[slot].buf, 0, units[slot].bytes));
        buf_unref(units[slot].buf);
    }
    return err;
}

static void finish_shard(struct io *io, uint32_t slot, void *context)
{
    struct copy *copy = context;
    struct recode *recode = copy->recode;
    enum err err = shard_writer_finish(io, copy->shards[slot], recode->ref->bytes);
    if (err == OK)
        err = shard_writer_wait(io, copy->shards[slot]);
    if (err == OK)
        recode->bytes += geometry_shard_bytes(copy->geometry, recode->ref->bytes, slot);
    else if (copy->finish_err == OK)
        copy->finish_err = err;
}

static enum err finish_shards(struct io *io, struct copy *copy)
{
    uint32_t slots = geometry_shards(copy->geometry);
    TRY(fan_out(io, slots, slots, finish_shard, copy));
    return of_destination(copy->recode, copy->finish_err);
}

static enum err copy_block(struct io *io, struct copy *copy, const struct block_hint *hint)
{
    const struct block_ref *ref = copy->recode->ref;
    TRY(read_piece(io, copy)); /* an unreadable block reserves no space */
    TRY(open_shards(io, copy, *hint));
    for (uint32_t stripe = 0; stripe < geometry_stripe_count(copy->geometry, ref->bytes); stripe++)
        TRY(copy_stripe(io, copy, stripe));
    assert(copy->read_bytes == ref->bytes);
    assert(copy->piece_bytes == 0);
    struct hash128 hash = hasher_value(copy->hasher);
    if (!block_is_presumed(ref) && !hash128_equal(&hash, &ref->hash))
        return FAIL(ERR_CORRUPT, "hash mismatch volume=%" PRIu64 " sequence=%" PRIu64,
                    ref->id.volume, ref->id.sequence);
    return finish_shards(io, copy);
}

static enum err recode_here(struct io *io, void *argument)
{
    struct recode *recode = argument;
    const struct volume *destination = &recode->destination->volume;
    struct copy copy = {.recode = recode};
    struct shard_origin origin = {.memory = NULL};
    /* The geometry depends only on the profile and the length, so the shards of different attempts
     * and of different workers fit together. */
    TRY(geometry_make(destination->data_shards, destination->parity_shards, recode->ref->bytes,
                      &copy.geometry));
    TRY(read_hint(io, recode, &origin));
    copy.hasher = hasher_new();
    enum err err = copy_block(io, &copy, &origin.hint);
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++)
        shard_writer_free(copy.shards[slot]);
    if (copy.piece != NULL)
        buf_unref(copy.piece);
    hasher_free(copy.hasher);
    mem_free(origin.memory);
    return err;
}

enum err recode_block(struct io *io, struct recode *recode)
{
    return io_visit(io, recode->reactor, recode_here, recode);
}
