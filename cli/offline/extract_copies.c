/* The search of `shale extract` for other copies of lost blocks. The drives may still have the
 * original of a re-encoding or a transition, or a result that the metadata does not know. Any block
 * will do if it has the right hash. A packed object may also be in the pack that it came from. */
#include "extract.h"

#include "base/crc.h"
#include "base/md5.h"
#include "base/mem.h"

#include <assert.h>

enum { LENGTH_BUCKETS = 65521 }; /* a prime, because many lengths are round numbers */

/* Of blocks that share only their length or bucket with a lost one, in one run. There can be
 * millions, so passing over a block counts too. */
#define UNRELATED_BYTES_MAX (UINT64_C(16) << 30)
enum { PASSED_BLOCK_BYTES = 16 };

struct search {
    struct extract *extract;
    uint32_t lost_count;
    uint32_t lost_by_length[LENGTH_BUCKETS];
};

static bool may_be_copy(const struct search *search, const struct survey_block *block)
{
    const struct extract *extract = search->extract;
    if (search->lost_by_length[block->bytes % LENGTH_BUCKETS] == 0 ||
        survey_judge(block, NULL).state == SURVEY_LOST)
        return false;
    for (uint32_t i = 0; i < extract->piece_count; i++) {
        const struct piece *piece = &extract->pieces[i];
        if (piece->lost && survey_judge(block, &piece->ref).state != SURVEY_LOST)
            return true;
    }
    return false;
}

/* Let the block stand for each lost piece that it equals. Returns the bytes that were read. */
static uint32_t try_block(struct search *search, const struct survey_block *block)
{
    struct extract *extract = search->extract;
    AUTO(buf) buf = NULL;
    if (!may_be_copy(search, block))
        return 0;
    if (survey_read(extract->node.io, extract->node.survey, block, NULL, &buf) != OK)
        return block->bytes;
    struct hash128 hash = hash128_of(buf_slice(buf, 0, block->bytes));
    for (uint32_t i = 0; i < extract->piece_count; i++) {
        struct piece *piece = &extract->pieces[i];
        if (!piece->lost || piece->ref.bytes != block->bytes ||
            !hash128_equal(&piece->ref.hash, &hash))
            continue;
        piece->ref.id = block->id;
        piece->lost = false;
        search->lost_count--;
        search->lost_by_length[block->bytes % LENGTH_BUCKETS]--;
    }
    return block->bytes;
}

/* A re-encoding keeps the sequence of a block, and a transition the key in its records. */
static void try_related(struct search *search)
{
    struct extract *extract = search->extract;
    const struct survey *survey = extract->node.survey;
    struct survey_block block;
    for (const struct piece *piece = extract->pieces;
         piece < extract->pieces + extract->piece_count; piece++) {
        uint64_t cursor = 0;
        while (piece->lost &&
               survey_next_of_sequence(survey, piece->ref.id.sequence, &cursor, &block))
            (void)try_block(search, &block); /* there are few */
    }
    uint32_t from = 0, to = 0;
    candidates_of_key(&extract->candidates, extract->key, &from, &to);
    for (uint32_t i = from; search->lost_count > 0 && i < to; i++) {
        if (survey_find(survey, extract->candidates.blocks[i].block, &block))
            (void)try_block(search, &block); /* likewise */
    }
}

static bool goes_on(const struct search *search)
{
    return search->lost_count > 0 && search->extract->unrelated_bytes < UNRELATED_BYTES_MAX &&
           !io_canceled(search->extract->node.io);
}

/* The records of a copied or renamed object have the key under which they were first written. */
static void try_unrelated(struct search *search)
{
    struct survey_block block;
    uint64_t cursor = 0;
    while (goes_on(search) && survey_next(search->extract->node.survey, &cursor, &block))
        search->extract->unrelated_bytes += PASSED_BLOCK_BYTES + try_block(search, &block);
}

/* --- packed objects --- */

/* A CRC proves little among millions of offsets, so the ETag or the data key must confirm it. */
static bool is_object(const struct extract *extract, const struct object *object,
                      struct slice stored)
{
    if (extract->decryptor != NULL) {
        AUTO_FREE uint8_t *copy = mem_copy(stored.data, stored.bytes);
        return chunk_decrypt(extract->decryptor, &extract->pieces[0].extent, 0, copy,
                             stored.bytes) == OK;
    }
    struct md5 md5;
    struct object_etag etag = {0};
    md5_init(&md5);
    md5_update(&md5, stored);
    md5_value(&md5, etag.md5);
    return object_etag_equal(&etag, &object->etag);
}

/* A pack has no index, so a rolling CRC tries every offset. A match sets the slot. */
static bool find_in_pack(struct extract *extract, const struct object *object, struct slice pack)
{
    struct piece *piece = &extract->pieces[0];
    uint32_t bytes = piece->extent.ref.bytes;
    uint32_t leaving[UINT8_MAX + 1]; /* what a byte before the window adds to its CRC */
    if (pack.bytes < bytes)
        return false;
    for (unsigned i = 0; i <= UINT8_MAX; i++)
        leaving[i] =
            crc32c_combine(crc32c_update(0, slice_of(&(uint8_t){(uint8_t)i}, 1)), 0, bytes);
    uint32_t crc = crc32c_update(0, slice_first(pack, bytes));
    for (uint32_t at = 0;; at++) {
        if (crc == piece->slot.crc && is_object(extract, object, slice_of(pack.data + at, bytes))) {
            piece->slot.offset = at;
            return true;
        }
        if (at + bytes == pack.bytes)
            return false;
        crc = crc32c_update(crc, slice_of(pack.data + at + bytes, 1)) ^ leaving[pack.data[at]];
    }
}

static void try_packs(struct search *search, const struct object *object)
{
    struct extract *extract = search->extract;
    struct survey *survey = extract->node.survey;
    assert(extract->piece_count == 1);
    for (uint32_t i = 0; goes_on(search) && i < extract->pack_count; i++) {
        struct survey_block block;
        AUTO(buf) buf = NULL;
        if (!survey_find(survey, extract->packs[i], &block) ||
            survey_judge(&block, NULL).state == SURVEY_LOST)
            continue;
        extract->unrelated_bytes += block.bytes;
        if (survey_read(extract->node.io, survey, &block, NULL, &buf) != OK ||
            !find_in_pack(extract, object, buf_slice(buf, 0, block.bytes)))
            continue;
        extract->pieces[0].ref =
            (struct block_ref){.id = block.id,
                               .bytes = block.bytes,
                               .hash = hash128_of(buf_slice(buf, 0, block.bytes))};
        search->lost_count = 0;
    }
}

void extract_find_copies(struct extract *extract, const struct object *object)
{
    AUTO_FREE struct search *search = NULL;
    for (uint32_t i = 0; i < extract->piece_count; i++) {
        struct piece *piece = &extract->pieces[i];
        struct survey_block block;
        assert(piece->has_ref);
        piece->lost = !survey_find(extract->node.survey, piece->ref.id, &block) ||
                      survey_judge(&block, &piece->ref).state == SURVEY_LOST;
        if (!piece->lost)
            continue;
        if (search == NULL)
            search = mem_new(struct search);
        search->lost_count++;
        search->lost_by_length[piece->ref.bytes % LENGTH_BUCKETS]++;
    }
    if (search == NULL)
        return;
    search->extract = extract;
    try_related(search);
    if (object->layout == LAYOUT_PACKED)
        try_packs(search, object);
    else
        try_unrelated(search);
    if (search->lost_count > 0 && extract->unrelated_bytes >= UNRELATED_BYTES_MAX)
        extract_complain(
            extract, "stopped searching other objects' blocks for a copy after 16 GiB in this run; "
                     "if a large object had another key, try that key with --no-metadata");
    for (uint32_t i = 0; i < extract->piece_count; i++)
        extract->pieces[i].lost = false; /* the caller assesses each, and says what it lacks */
}
