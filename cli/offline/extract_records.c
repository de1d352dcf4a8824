/* The part of `shale extract` that goes by the records: each says of which object it is a block, in
 * which write or upload, and at which place; so the blocks of each write are put together again. */
#include "extract.h"

#include "base/array.h"
#include "base/compare.h"

#include <stdlib.h>

enum { CANDIDATES_MAX = 1 << 28, PACKS_MAX = 1 << 24, KEY_OVERHEAD_BYTES = 48 };
/* A sequence begins with the Raft term of its lease (docs/internals/formats.md). */
enum { SEQUENCE_TERM_SHIFT = 24 };

static bool is_asked_for(const struct extract_options *options, const struct block_hint *hint)
{
    return options->list || options->directory != NULL ? slice_starts_with(hint->key, options->key)
                                                       : slice_equal(hint->key, options->key);
}

void extract_on_record(void *context, const struct survey_record *record)
{
    struct extract *extract = context;
    struct candidates *all = &extract->candidates;
    const struct block_hint *hint = record->hint;
    bool is_pack = hint->key.bytes == 0; /* only the metadata knows its members */
    if (!slice_equal(hint->bucket_name, extract->options->bucket))
        return;
    if (is_pack && extract->pack_count < PACKS_MAX)
        ARRAY_APPEND(extract->packs, extract->pack_count, extract->pack_capacity, record->block);
    if (is_pack || !is_asked_for(extract->options, hint))
        return;
    if (all->count == CANDIDATES_MAX || extract->candidate_bytes > extract_memory_bytes(extract)) {
        extract->too_many = true;
        return;
    }
    uint32_t key_count = all->key_count;
    candidates_add(all, hint->key, record);
    extract->candidate_bytes += sizeof *all->blocks;
    if (all->key_count > key_count)
        extract->candidate_bytes += hint->key.bytes + KEY_OVERHEAD_BYTES;
}

static bool is_readable(void *context, const struct candidate *candidate)
{
    const struct extract *extract = context;
    struct survey_block block;
    return survey_find(extract->node.survey, candidate->block, &block) &&
           survey_judge(&block, NULL).state != SURVEY_LOST;
}

static int compare_packs(const void *a, const void *b)
{
    const struct block_id *left = a;
    const struct block_id *right = b;
    int order = compare_u64(left->volume, right->volume);
    return order != 0 ? order : compare_u64(left->sequence, right->sequence);
}

void extract_sort_candidates(struct extract *extract)
{
    candidates_sort(&extract->candidates, is_readable, extract);
    if (extract->pack_count == 0)
        return;
    qsort(extract->packs, extract->pack_count, sizeof *extract->packs, compare_packs);
    uint32_t count = 1;
    for (uint32_t i = 1; i < extract->pack_count; i++) {
        if (!block_id_equal(extract->packs[i], extract->packs[count - 1]))
            extract->packs[count++] = extract->packs[i];
    }
    extract->pack_count = count;
}

/* 0: unknown. */
static uint32_t plain_bytes_of(const struct extract *extract, const struct candidate *candidate)
{
    struct survey_block block;
    AUTO(frame_index) index = NULL;
    if (!candidate->is_framed)
        return candidate->bytes;
    if (!survey_find(extract->node.survey, candidate->block, &block) ||
        survey_read_frame_index(extract->node.io, extract->node.survey, &block, &index) != OK)
        return 0;
    return index->plain_bytes;
}

void extract_report_bytes(struct report_line *line, uint64_t bytes, bool is_exact)
{
    report_number(line, is_exact ? "bytes" : "bytes_at_most", bytes);
}

static void tell_write(const struct extract *extract, const struct write *write)
{
    uint64_t bytes = 0;
    bool is_exact = true;
    for (uint32_t i = write->from; i < write->to; i++) {
        const struct candidate *candidate = &extract->candidates.blocks[i];
        uint32_t plain_bytes = plain_bytes_of(extract, candidate);
        bool is_unknown = candidate->is_framed && plain_bytes == 0;
        bytes += is_unknown ? EXTRACT_FULL_BLOCK_BYTES : plain_bytes;
        is_exact &= !is_unknown;
    }
    const struct candidate *first = &extract->candidates.blocks[write->from];
    struct report_line line = report_begin(&extract->report, "write");
    if (first->upload_id != 0)
        report_number(&line, "upload_id", first->upload_id);
    else
        report_block(&line, "write_id", first->write);
    report_number(&line, "blocks", write->to - write->from);
    extract_report_bytes(&line, bytes, is_exact);
    report_number(&line, "not_before_ms", write->written_ms);
    report_end(&line);
}

static bool is_wanted(const struct extract *extract, const struct write *write)
{
    const struct extract_options *options = extract->options;
    const struct candidate *first = &extract->candidates.blocks[write->from];
    if (options->upload_id != 0)
        return first->upload_id == options->upload_id;
    if (options->write_sequence != 0)
        return first->upload_id == 0 && first->write.volume == options->write_volume &&
               first->write.sequence == options->write_sequence;
    return true;
}

/* The best guess from the ids alone: terms rise, and so do the ids of the volumes being written. */
static bool has_later_id(struct block_id a, struct block_id b)
{
    bool same_term = a.sequence >> SEQUENCE_TERM_SHIFT == b.sequence >> SEQUENCE_TERM_SHIFT;
    return same_term && a.volume != b.volume ? a.volume > b.volume : a.sequence > b.sequence;
}

/* Later by the age of its segment; by the ids if the ages are equal or a re-encoding has reset
 * one. */
static bool is_newer(const struct extract *extract, const struct write *a, const struct write *b)
{
    if (a->written_ms != b->written_ms && !a->reencoded && !b->reencoded)
        return a->written_ms > b->written_ms;
    const struct candidate *left = &extract->candidates.blocks[a->from];
    const struct candidate *right = &extract->candidates.blocks[b->from];
    if (left->upload_id != right->upload_id && left->upload_id != 0 && right->upload_id != 0)
        return left->upload_id > right->upload_id;
    return has_later_id(left->write, right->write);
}

uint32_t extract_choose_write(const struct extract *extract, uint32_t from, bool tells,
                              uint32_t *out_end, struct write *out_write)
{
    uint32_t count = 0;
    struct write write;
    *out_end = from;
    if (from == extract->candidates.count)
        return 0;
    uint32_t key = extract->candidates.blocks[from].key;
    while (candidates_next_write(&extract->candidates, key, out_end, &write)) {
        if (!is_wanted(extract, &write))
            continue;
        if (tells)
            tell_write(extract, &write);
        if (count == 0 || is_newer(extract, &write, out_write))
            *out_write = write;
        count++;
    }
    return count;
}

/* A block that the numbers say was there is a hole of unknown length, but of a full block. */
static void add_block(void *context, const struct candidate *candidate)
{
    struct extract *extract = context;
    uint32_t bytes = candidate != NULL ? plain_bytes_of(extract, candidate) : 0;
    struct piece piece = {.offset = extract->bytes, .lost = bytes == 0};
    piece.ref.bytes = piece.extent.bytes = piece.lost ? EXTRACT_FULL_BLOCK_BYTES : bytes;
    if (candidate != NULL) {
        piece.ref.id = candidate->block;
        piece.ref.framed = candidate->is_framed;
    }
    extract->is_length_unknown |= piece.lost && piece.ref.framed;
    extract_add_piece(extract, &piece);
}

void extract_pieces_of_write(struct extract *extract, const struct write *write)
{
    extract->piece_count = 0;
    extract->bytes = 0;
    extract->is_length_unknown = false;
    extract->incomplete = !candidates_walk_write(&extract->candidates, write, add_block, extract);
}
