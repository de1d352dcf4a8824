/* The search of `shale extract` for other copies of lost blocks. The drives may still have the
 * original of a re-encoding or a transition, or a result that the metadata does not know. Any block
 * will do if it has the right hash. */
#include "extract.h"

#include "base/mem.h"

#include <assert.h>

enum { LENGTH_BUCKETS = 65521 }; /* a prime, because many lengths are round numbers */

/* Of blocks that have only their length in common with a lost one. There can be millions. */
#define UNRELATED_BYTES_MAX (UINT64_C(16) << 30)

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
    extract_sort_candidates(extract);
    for (uint32_t i = 0; search->lost_count > 0 && i < extract->candidates.count; i++) {
        if (survey_find(survey, extract->candidates.blocks[i].block, &block))
            (void)try_block(search, &block); /* likewise */
    }
}

/* The records of a copied or renamed object have the key under which they were first written. */
static void try_unrelated(struct search *search)
{
    struct survey_block block;
    uint64_t cursor = 0, read_bytes = 0;
    while (search->lost_count > 0 && survey_next(search->extract->node.survey, &cursor, &block)) {
        if (read_bytes >= UNRELATED_BYTES_MAX) {
            extract_complain(search->extract,
                             "stopped searching other objects' blocks for a copy after 16 GiB; if "
                             "the object had another key, try that key with --no-metadata");
            return;
        }
        read_bytes += try_block(search, &block);
    }
}

void extract_find_copies(struct extract *extract)
{
    AUTO_FREE struct search *search = mem_new(struct search);
    search->extract = extract;
    for (uint32_t i = 0; i < extract->piece_count; i++) {
        struct piece *piece = &extract->pieces[i];
        struct survey_block block;
        assert(piece->has_ref);
        piece->lost = !survey_find(extract->node.survey, piece->ref.id, &block) ||
                      survey_judge(&block, &piece->ref).state == SURVEY_LOST;
        search->lost_count += piece->lost;
        search->lost_by_length[piece->ref.bytes % LENGTH_BUCKETS] += piece->lost;
    }
    try_related(search);
    try_unrelated(search);
    for (uint32_t i = 0; i < extract->piece_count; i++)
        extract->pieces[i].lost = false; /* the caller assesses each, and says what it lacks */
}
