/* See storaged/writes.h. */
#include "storaged/writes.h"

#include "base/array.h"
#include "base/hash.h"
#include "base/mem.h"

#include <stdlib.h>

/* --- keys --- */

static void grow_table(struct candidates *candidates)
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

/* The slot that has the key, or the empty one where it belongs. */
static uint64_t slot_of_key(const struct candidates *candidates, struct slice key)
{
    uint64_t at = hash64_of(key) % candidates->slot_count;
    while (candidates->slots[at] != 0 &&
           !slice_equal(key, candidates_key(candidates, candidates->slots[at] - 1)))
        at = (at + 1) % candidates->slot_count;
    return at;
}

/* Its index; a new one is copied. */
static uint32_t index_of_key(struct candidates *candidates, struct slice key)
{
    if (2 * candidates->key_count >= candidates->slot_count)
        grow_table(candidates);
    uint64_t at = slot_of_key(candidates, key);
    if (candidates->slots[at] != 0)
        return candidates->slots[at] - 1;
    if (candidates->key_count == candidates->key_capacity) {
        candidates->key_capacity =
            candidates->key_capacity == 0 ? 64 : 2 * candidates->key_capacity;
        ARRAY_RESIZE(candidates->keys, candidates->key_capacity);
        ARRAY_RESIZE(candidates->key_bytes, candidates->key_capacity);
    }
    candidates->keys[candidates->key_count] = mem_copy(key.data, key.bytes);
    candidates->key_bytes[candidates->key_count] = (uint32_t)key.bytes;
    candidates->slots[at] = ++candidates->key_count;
    return candidates->key_count - 1;
}

void candidates_deinit(struct candidates *candidates)
{
    for (uint32_t i = 0; i < candidates->key_count; i++)
        mem_free(candidates->keys[i]);
    mem_free(candidates->keys);
    mem_free(candidates->key_bytes);
    mem_free(candidates->slots);
    mem_free(candidates->blocks);
}

/* --- candidates --- */

void candidates_add(struct candidates *all, struct slice key, const struct survey_record *record)
{
    const struct block_hint *hint = record->hint;
    ARRAY_GROW(all->blocks, all->count, all->capacity);
    bool is_first = hint->write_id.volume == 0 && hint->write_id.sequence == 0;
    all->blocks[all->count++] = (struct candidate){
        .block = record->block,
        .write = is_first ? record->block : hint->write_id,
        .upload_id = hint->upload_id,
        .written_ms = record->written_ms,
        .part_number = hint->part_number,
        .ordinal = hint->ordinal,
        .bytes = record->block_bytes,
        .key = index_of_key(all, key),
        .reencoded = !is_first && hint->ordinal == 0,
        .is_framed = hint->is_framed,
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

/* `kept` is the older copy, so its time stays. */
static void merge_candidate(struct candidate *kept, const struct candidate *other,
                            candidate_readable_fn *is_readable, void *context)
{
    if (kept->bytes == 0)
        kept->bytes = other->bytes;
    if (!block_id_equal(kept->block, other->block) && !is_readable(context, kept))
        kept->block = other->block;
}

void candidates_sort(struct candidates *all, candidate_readable_fn *is_readable, void *context)
{
    uint32_t count = 0;
    if (all->count == 0)
        return;
    qsort(all->blocks, all->count, sizeof *all->blocks, compare_candidates);
    for (uint32_t i = 1; i < all->count; i++) {
        struct candidate *last = &all->blocks[count];
        if (same_block(last, &all->blocks[i]))
            merge_candidate(last, &all->blocks[i], is_readable, context);
        else
            all->blocks[++count] = all->blocks[i];
    }
    all->count = count + 1;
}

/* The first candidate whose key has this index or a higher one. */
static uint32_t lower_bound(const struct candidates *all, uint32_t key)
{
    uint32_t low = 0;
    for (uint32_t high = all->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (all->blocks[middle].key < key)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void candidates_of_key(const struct candidates *all, struct slice key, uint32_t *out_from,
                       uint32_t *out_to)
{
    uint32_t number = all->count > 0 ? all->slots[slot_of_key(all, key)] : 0;
    *out_from = number > 0 ? lower_bound(all, number - 1) : 0;
    *out_to = lower_bound(all, number);
}

static bool same_write(const struct candidate *a, const struct candidate *b)
{
    return a->key == b->key && a->upload_id == b->upload_id &&
           (a->upload_id != 0 || block_id_equal(a->write, b->write));
}

bool candidates_next_write(const struct candidates *all, uint32_t key, uint32_t *cursor,
                           struct write *out)
{
    if (*cursor == all->count || all->blocks[*cursor].key != key)
        return false;
    *out = (struct write){.from = *cursor};
    const struct candidate *first = &all->blocks[*cursor];
    for (; *cursor < all->count; ++*cursor) {
        const struct candidate *candidate = &all->blocks[*cursor];
        if (!same_write(first, candidate))
            break;
        out->reencoded |= candidate->reencoded;
        if (candidate->written_ms > out->written_ms)
            out->written_ms = candidate->written_ms;
    }
    out->to = *cursor;
    return true;
}

/* --- their blocks in order --- */

/* Where the next write of the same part begins: of a part that was uploaded again the newest
 * counts. */
static uint32_t end_of_part_write(const struct candidates *all, uint32_t from, uint32_t to)
{
    uint32_t end = from + 1;
    const struct candidate *first = &all->blocks[from];
    while (end < to && all->blocks[end].part_number == first->part_number &&
           block_id_equal(all->blocks[end].write, first->write))
        end++;
    return end;
}

/* A block that was moved to another volume while it was written leaves a shorter one of the same
 * ordinal behind. */
static bool is_abandoned(const struct candidates *all, uint32_t from, uint32_t to, uint32_t index)
{
    const struct candidate *blocks = all->blocks;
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

static bool walk_part_write(const struct candidates *all, uint32_t from, uint32_t to,
                            write_block_fn *found, void *context)
{
    bool is_regular = true;
    uint32_t ordinal = 0;
    for (uint32_t i = from; i < to; i++) {
        const struct candidate *candidate = &all->blocks[i];
        if (is_abandoned(all, from, to, i))
            continue;
        for (; ordinal < candidate->ordinal; ordinal++)
            found(context, NULL);
        if (candidate->ordinal < ordinal) {
            is_regular = false; /* two blocks of one place: not one write */
            continue;
        }
        found(context, candidate);
        ordinal++;
    }
    return is_regular;
}

bool candidates_walk_write(const struct candidates *all, const struct write *write,
                           write_block_fn *found, void *context)
{
    bool is_regular = true;
    uint32_t part_number = 0;
    for (uint32_t from = write->from; from < write->to;) {
        const struct candidate *first = &all->blocks[from];
        uint32_t to = end_of_part_write(all, from, write->to);
        uint32_t best_from = from;
        uint32_t best_to = to;
        while (to < write->to && all->blocks[to].part_number == first->part_number) {
            uint32_t next = end_of_part_write(all, to, write->to);
            if (all->blocks[to].written_ms >= all->blocks[best_from].written_ms) {
                best_from = to;
                best_to = next;
            }
            to = next;
        }
        is_regular &= first->upload_id == 0 || first->part_number == part_number + 1;
        part_number = first->part_number;
        is_regular &= walk_part_write(all, best_from, best_to, found, context);
        from = to;
    }
    return is_regular;
}
