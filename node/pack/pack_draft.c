/* See pack_draft.h. */
#include "pack_draft.h"

#include "base/crc.h"
#include "base/hash.h"
#include "base/mem.h"

#include <assert.h>

enum {
    MEMBERS_MAX = PACK_BYTES_MAX / PACK_INLINE_BYTES_MAX,
    COMMIT_PAUSE_MS = 2, /* lets the writes of clients pass */
};

bool pack_draft_has_room(const struct pack_draft *draft, size_t bytes)
{
    return draft->count < MEMBERS_MAX && bytes <= PACK_BYTES_MAX - draft->bytes;
}

void pack_draft_add(struct pack_draft *draft, const struct pack_candidate *candidate,
                    struct slice stored, bool has_own_block)
{
    assert(draft->intent == 0);
    assert(pack_draft_has_room(draft, stored.bytes));
    if (draft->data == NULL) {
        draft->data = buf_new(PACK_BYTES_MAX);
        draft->members = mem_alloc_array(MEMBERS_MAX, sizeof *draft->members);
        draft->keys = (uint8_t **)mem_alloc_array(MEMBERS_MAX, sizeof *draft->keys);
    }
    struct slice key = candidate->key;
    memcpy(draft->data->data + draft->bytes, stored.data, stored.bytes);
    uint8_t *copy = mem_copy(key.data, key.bytes);
    draft->keys[draft->count] = copy;
    draft->members[draft->count++] = (struct pack_member){.key = slice_of(copy, key.bytes),
                                                          .stamp = candidate->stamp,
                                                          .bytes = (uint32_t)stored.bytes,
                                                          .slot = {.offset = draft->bytes},
                                                          .block_hash = has_own_block};
    draft->bytes += (uint32_t)stored.bytes;
    draft->has_inline |= candidate->inline_bytes > 0;
    draft->has_packed |= candidate->inline_bytes == 0;
}

static uint32_t piece_bytes(const struct pack_draft *draft, uint32_t offset)
{
    uint32_t rest = draft->bytes - offset;
    return rest < BLOCK_READ_BYTES_MAX ? rest : BLOCK_READ_BYTES_MAX;
}

static enum err write_block(struct io *io, struct pack_draft *draft)
{
    struct bucket now = {0};
    TRY(meta_bucket_find(io, draft->meta, slice_of_text(draft->bucket->name), &now));
    /* The empty key tells offline tools that the records are those of a pack. */
    struct block_hint hint = {.bucket_id = draft->bucket->id,
                              .bucket_name = slice_of_text(draft->bucket->name),
                              .storage_class = now.default_class,
                              .overflow = OVERFLOW_FREELY};
    AUTO(block_writer) writer = NULL;
    struct lease lease;
    TRY(block_writer_open(io, draft->storage, &hint, draft->bytes, &writer));
    for (uint32_t offset = 0; offset < draft->bytes; offset += BLOCK_READ_BYTES_MAX)
        TRY(block_writer_append(io, writer, draft->data, offset, piece_bytes(draft, offset)));
    TRY(block_writer_finish(io, writer, &draft->block, &lease));
    if (draft->block.missing != 0)
        return FAIL(ERR_FENCED, "the pack lacks shards");
    return meta_block_stage(io, draft->meta, draft->bucket->id, draft->members[0].key, &lease,
                            &draft->block, &draft->intent);
}

/* The metadata compares these checksums with the bytes that it is about to release. Taking them
 * from the buffer that was compared with the drives proves that readers get those bytes (I84). */
static enum err verify_block(struct io *io, struct pack_draft *draft)
{
    for (uint32_t offset = 0; offset < draft->bytes; offset += BLOCK_READ_BYTES_MAX) {
        AUTO(buf) buf = NULL;
        size_t at = 0;
        uint32_t bytes = piece_bytes(draft, offset);
        TRY(block_read(io, draft->storage, &draft->block, offset, bytes, draft->pool, &buf, &at));
        if (!slice_equal(buf_slice(buf, at, bytes), buf_slice(draft->data, offset, bytes)))
            return FAIL(ERR_CORRUPT, "the pack differs from what was written offset=%u", offset);
    }
    for (uint32_t i = 0; i < draft->count; i++) {
        struct pack_member *member = &draft->members[i];
        struct slice stored = buf_slice(draft->data, member->slot.offset, member->bytes);
        member->slot.crc = crc32c_update(0, stored);
        if (member->block_hash != 0) {
            struct hash128 hash = hash128_of(stored);
            member->block_hash = pack_hash_of(&hash);
        }
    }
    return OK;
}

enum err pack_draft_write(struct io *io, struct pack_draft *draft)
{
    assert(draft->count > 0);
    TRY(write_block(io, draft));
    return verify_block(io, draft);
}

enum err pack_draft_commit(struct io *io, const struct pack_draft *draft)
{
    assert(draft->intent != 0);
    assert(draft->block.missing == 0); /* I84 */
    for (uint32_t first = 0; first < draft->count; first += PACK_COMMIT_MEMBERS_MAX) {
        uint32_t rest = draft->count - first;
        struct pack_commit commit = {
            .bucket_id = draft->bucket->id,
            .intent = draft->intent,
            .block = draft->block.id,
            .members = draft->members + first,
            .count = rest < PACK_COMMIT_MEMBERS_MAX ? rest : PACK_COMMIT_MEMBERS_MAX,
        };
        TRY(meta_pack_commit(io, draft->meta, &commit));
        TRY(io_sleep_ms(io, COMMIT_PAUSE_MS));
    }
    return OK;
}

void pack_draft_reset(struct io *io, struct pack_draft *draft)
{
    if (draft->intent != 0)
        (void)meta_intent_drop(io, draft->meta, draft->bucket->id, draft->members[0].key,
                               draft->intent); /* or it expires */
    for (uint32_t i = 0; i < draft->count; i++)
        mem_free(draft->keys[i]);
    mem_free((void *)draft->keys);
    mem_free(draft->members);
    buf_unref(draft->data); /* a writer that was abandoned may still refer to it */
    *draft = (struct pack_draft){.meta = draft->meta,
                                 .storage = draft->storage,
                                 .pool = draft->pool,
                                 .bucket = draft->bucket};
}
