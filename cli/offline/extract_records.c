/* The part of `shale extract` that goes by the records: each says of which object it is a block, in
 * which write or upload, and at which place; so the blocks of each write are put together again. */
#include "extract.h"

#include "base/hash.h"
#include "base/mem.h"

#include <assert.h>
#include <stdlib.h>

enum { CANDIDATES_MAX = 1 << 20, LISTED_MAX = 1 << 24 };
/* A sequence begins with the Raft term of its lease (docs/formats.md). */
enum { SEQUENCE_TERM_SHIFT = 24 };

/* --- keys --- */

static void grow_table(struct extract_candidates *candidates)
{
    candidates->slot_count = candidates->slot_count == 0 ? 256 : 2 * candidates->slot_count;
    mem_free(candidates->slots);
    candidates->slots = mem_alloc_array(candidates->slot_count, sizeof *candidates->slots);
    for (uint32_t i = 0; i < candidates->key_count; i++) {
        struct slice key = slice_of(candidates->keys[i], candidates->key_bytes[i]);
        uint64_t at = hash64_of(key) % candidates->slot_count;
        while (candidates->slots[at] != 0)
            at = (at + 1) % candidates->slot_count;
        candidates->slots[at] = i + 1;
    }
}

/* Its index; a new one is copied. */
static uint32_t index_of_key(struct extract_candidates *candidates, struct slice key)
{
    if (2 * candidates->key_count >= candidates->slot_count)
        grow_table(candidates);
    uint64_t at = hash64_of(key) % candidates->slot_count;
    for (; candidates->slots[at] != 0; at = (at + 1) % candidates->slot_count) {
        uint32_t index = candidates->slots[at] - 1;
        if (slice_equal(key, slice_of(candidates->keys[index], candidates->key_bytes[index])))
            return index;
    }
    if (candidates->key_count == candidates->key_capacity) {
        candidates->key_capacity =
            candidates->key_capacity == 0 ? 64 : 2 * candidates->key_capacity;
        candidates->keys =
            mem_resize(candidates->keys, candidates->key_capacity * sizeof *candidates->keys);
        candidates->key_bytes = mem_resize(
            candidates->key_bytes, candidates->key_capacity * sizeof *candidates->key_bytes);
    }
    candidates->keys[candidates->key_count] = mem_copy(key.data, key.bytes);
    candidates->key_bytes[candidates->key_count] = (uint32_t)key.bytes;
    candidates->slots[at] = ++candidates->key_count;
    return candidates->key_count - 1;
}

void extract_candidates_deinit(struct extract_candidates *candidates)
{
    for (uint32_t i = 0; i < candidates->key_count; i++)
        mem_free(candidates->keys[i]);
    mem_free(candidates->keys);
    mem_free(candidates->key_bytes);
    mem_free(candidates->slots);
    mem_free(candidates->blocks);
}

/* --- candidates --- */

static bool is_asked_for(const struct extract_options *options, const struct block_hint *hint)
{
    bool is_pack = hint->key.bytes == 0; /* only the metadata knows its members */
    if (is_pack || !slice_equal(hint->bucket_name, options->bucket))
        return false;
    return options->list ? slice_starts_with(hint->key, options->key)
                         : slice_equal(hint->key, options->key);
}

void extract_on_record(void *context, const struct survey_record *record)
{
    struct extract *extract = context;
    struct extract_candidates *all = &extract->candidates;
    const struct block_hint *hint = record->hint;
    if (!is_asked_for(extract->options, hint))
        return;
    if (all->count == (extract->options->list ? LISTED_MAX : CANDIDATES_MAX)) {
        all->too_many = true;
        return;
    }
    if (all->count == all->capacity) {
        all->capacity = all->capacity == 0 ? 64 : 2 * all->capacity;
        all->blocks = mem_resize(all->blocks, all->capacity * sizeof *all->blocks);
    }
    bool is_first = hint->write_id.volume == 0 && hint->write_id.sequence == 0;
    all->blocks[all->count++] = (struct candidate){
        .block = record->block,
        .write = is_first ? record->block : hint->write_id,
        .upload_id = hint->upload_id,
        .written_ms = record->written_ms,
        .part_number = hint->part_number,
        .ordinal = hint->ordinal,
        .bytes = record->block_bytes,
        .key = index_of_key(all, hint->key),
        .reencoded = !is_first && hint->ordinal == 0,
    };
}

static int compare_numbers(uint64_t a, uint64_t b)
{
    return a < b ? -1 : a > b;
}

static int compare_ids(struct block_id a, struct block_id b)
{
    int order = compare_numbers(a.volume, b.volume);
    return order != 0 ? order : compare_numbers(a.sequence, b.sequence);
}

/* Keys, uploads and writes apart; then parts, writes, blocks in order. */
static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *left = a;
    const struct candidate *right = b;
    int order = compare_numbers(left->key, right->key);
    if (order == 0)
        order = compare_numbers(left->upload_id, right->upload_id);
    if (order == 0)
        order = compare_numbers(left->part_number, right->part_number);
    if (order == 0)
        order = compare_ids(left->write, right->write);
    if (order == 0)
        order = compare_numbers(left->ordinal, right->ordinal);
    if (order == 0)
        order = compare_numbers(left->block.sequence, right->block.sequence);
    return order != 0 ? order : compare_ids(left->block, right->block);
}

/* Shards of one block, or of its copies before and after a re-encoding. */
static bool same_block(const struct candidate *a, const struct candidate *b)
{
    bool same_length = a->bytes == b->bytes || a->bytes == 0 || b->bytes == 0;
    return block_id_equal(a->block, b->block) ||
           (block_id_equal(a->write, b->write) && a->ordinal == b->ordinal &&
            a->block.sequence == b->block.sequence && same_length);
}

static bool is_readable(const struct extract *extract, struct block_id id)
{
    struct survey_block block;
    return survey_find(extract->node.survey, id, &block) &&
           survey_judge(&block, NULL).state != SURVEY_LOST;
}

/* `kept` is the older copy, so its time stays. */
static void merge_candidate(const struct extract *extract, struct candidate *kept,
                            const struct candidate *other)
{
    if (kept->bytes == 0)
        kept->bytes = other->bytes;
    if (!block_id_equal(kept->block, other->block) && !is_readable(extract, kept->block))
        kept->block = other->block;
}

void extract_sort_candidates(struct extract *extract)
{
    struct extract_candidates *all = &extract->candidates;
    uint32_t count = 0;
    if (all->count == 0)
        return;
    qsort(all->blocks, all->count, sizeof *all->blocks, compare_candidates);
    for (uint32_t i = 1; i < all->count; i++) {
        struct candidate *last = &all->blocks[count];
        if (same_block(last, &all->blocks[i]))
            merge_candidate(extract, last, &all->blocks[i]);
        else
            all->blocks[++count] = all->blocks[i];
    }
    all->count = count + 1;
}

static bool same_write(const struct candidate *a, const struct candidate *b)
{
    return a->key == b->key && a->upload_id == b->upload_id &&
           (a->upload_id != 0 || block_id_equal(a->write, b->write));
}

/* False at the end of the key. */
static bool next_write(const struct extract *extract, uint32_t key, uint32_t *cursor,
                       struct write *out)
{
    if (*cursor == extract->candidates.count || extract->candidates.blocks[*cursor].key != key)
        return false;
    *out = (struct write){.from = *cursor};
    const struct candidate *first = &extract->candidates.blocks[*cursor];
    for (; *cursor < extract->candidates.count; ++*cursor) {
        const struct candidate *candidate = &extract->candidates.blocks[*cursor];
        if (!same_write(first, candidate))
            break;
        out->bytes += candidate->bytes;
        out->reencoded |= candidate->reencoded;
        if (candidate->written_ms > out->written_ms)
            out->written_ms = candidate->written_ms;
    }
    out->to = *cursor;
    return true;
}

static void tell_write(const struct extract *extract, const struct write *write)
{
    const struct candidate *first = &extract->candidates.blocks[write->from];
    struct report_line line = report_begin(&extract->report, "write");
    if (first->upload_id != 0)
        report_number(&line, "upload_id", first->upload_id);
    else
        report_block(&line, "write_id", first->write);
    report_number(&line, "blocks", write->to - write->from);
    report_number(&line, "bytes", write->bytes);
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
    int order =
        compare_numbers(a.sequence >> SEQUENCE_TERM_SHIFT, b.sequence >> SEQUENCE_TERM_SHIFT);
    return (order != 0 ? order : compare_ids(a, b)) > 0;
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
    while (next_write(extract, key, out_end, &write)) {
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

/* --- their blocks in order --- */

/* Where the next write of the same part begins: of a part that was uploaded again the newest
 * counts. */
static uint32_t end_of_part_write(const struct extract *extract, uint32_t from, uint32_t to)
{
    uint32_t end = from + 1;
    const struct candidate *first = &extract->candidates.blocks[from];
    while (end < to && extract->candidates.blocks[end].part_number == first->part_number &&
           block_id_equal(extract->candidates.blocks[end].write, first->write))
        end++;
    return end;
}

/* A block that was moved to another volume while it was written leaves a shorter one of the same
 * ordinal behind. */
static bool is_abandoned(const struct extract *extract, uint32_t from, uint32_t to, uint32_t index)
{
    const struct candidate *blocks = extract->candidates.blocks;
    uint32_t ordinal = blocks[index].ordinal;
    uint32_t i = index;
    while (i > from && blocks[i - 1].ordinal == ordinal)
        i--;
    for (; i < to && blocks[i].ordinal == ordinal; i++) {
        if (blocks[i].bytes > blocks[index].bytes)
            return true;
    }
    return false;
}

/* A block that the numbers say was there is a hole of unknown length, but of a full block. */
static void add_part_write(struct extract *extract, uint32_t from, uint32_t to)
{
    uint32_t ordinal = 0;
    for (uint32_t i = from; i < to; i++) {
        const struct candidate *candidate = &extract->candidates.blocks[i];
        struct piece piece = {.offset = extract->bytes};
        if (is_abandoned(extract, from, to, i))
            continue;
        for (; ordinal < candidate->ordinal; ordinal++) {
            piece.ref.bytes = EXTRACT_FULL_BLOCK_BYTES;
            piece.lost = true;
            extract_add_piece(extract, &piece);
            piece.offset = extract->bytes;
        }
        if (candidate->ordinal < ordinal) {
            extract->incomplete = true; /* two blocks of one place: not one write */
            continue;
        }
        piece.lost = candidate->bytes == 0;
        piece.ref =
            (struct block_ref){.id = candidate->block,
                               .bytes = piece.lost ? EXTRACT_FULL_BLOCK_BYTES : candidate->bytes};
        extract_add_piece(extract, &piece);
        ordinal++;
    }
}

void extract_pieces_of_write(struct extract *extract, const struct write *write)
{
    uint32_t part_number = 0;
    for (uint32_t from = write->from; from < write->to;) {
        const struct candidate *first = &extract->candidates.blocks[from];
        uint32_t to = end_of_part_write(extract, from, write->to);
        uint32_t best_from = from;
        uint32_t best_to = to;
        while (to < write->to && extract->candidates.blocks[to].part_number == first->part_number) {
            uint32_t next = end_of_part_write(extract, to, write->to);
            if (extract->candidates.blocks[to].written_ms >=
                extract->candidates.blocks[best_from].written_ms) {
                best_from = to;
                best_to = next;
            }
            to = next;
        }
        extract->incomplete |= first->upload_id != 0 && first->part_number != part_number + 1;
        part_number = first->part_number;
        add_part_write(extract, best_from, best_to);
        from = to;
    }
}
