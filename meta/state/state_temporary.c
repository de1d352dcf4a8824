/* See state_temporary.h. */
#include "state_temporary.h"

#include "read.h"
#include "replaced_rows.h"

#include <assert.h>

/* A reference only passes from one of these tables to a later one, so a listing that takes many
 * pages misses no block that stays live. */
static const struct {
    enum row_table table;
    unsigned key_numbers;
} tables[TEMPORARY_TABLE_COUNT] = {
    {TABLE_INTENT_BLOCK, 3}, {TABLE_INTENT, 1}, {TABLE_REPLACED, 3},
    {TABLE_JOB, 1},          {TABLE_HELD, 3},
};

struct listing {
    struct lane *lane;
    struct state *state;
    struct temporary_page *page;
    uint32_t row_count;
    bool is_full; /* and page->next is the first row or part that it lacks */
};

/* False: the page is full. */
static bool take_row(struct listing *listing)
{
    listing->is_full = listing->row_count++ + listing->page->count >= TEMPORARY_STEPS_MAX;
    return !listing->is_full;
}

static void add_block(struct temporary_page *page, struct block_id id)
{
    assert(page->count < TEMPORARY_PAGE_MAX);
    page->blocks[page->count++] = id;
}

static enum err add_parts(struct listing *listing, uint64_t manifest)
{
    struct temporary_page *page = listing->page;
    struct row_key prefix = row_key_1(TABLE_PART, manifest);
    struct row_key first = row_key_part(manifest, page->next.part);
    AUTO(kv_iterator) iterator = read_prefix(listing->lane, listing->state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&first));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct part_row row;
        TRY(part_row_decode(kv_iterator_value(iterator), &row));
        page->next.part = row.part.number;
        if (!take_row(listing))
            return OK;
        for (uint32_t i = 0; i < row_block_count(row.blocks); i++)
            add_block(page, row_block(row.blocks, i).id);
    }
    return kv_iterator_error(iterator);
}

/* The row's key is in page->next. */
static enum err add_row(struct listing *listing, enum row_table table, struct slice value)
{
    const uint64_t *numbers = listing->page->next.numbers;
    if (table == TABLE_INTENT) /* a transition stores its parts under the id of its intent */
        return add_parts(listing, numbers[0]);
    if (table == TABLE_JOB) {
        struct job_row job;
        TRY(job_row_decode(value, &job));
        return job.kind == JOB_PARTS ? add_parts(listing, job.id) : OK;
    }
    struct replaced_row replaced = {0};
    if (table == TABLE_REPLACED)
        TRY(replaced_row_decode(value, &replaced));
    if (replaced.manifest != 0)
        return add_parts(listing, replaced.manifest);
    add_block(listing->page, (struct block_id){numbers[1], numbers[2]});
    return OK;
}

static enum err add_table(struct listing *listing)
{
    struct temporary_cursor *at = &listing->page->next;
    enum row_table table = tables[at->table].table;
    unsigned count = tables[at->table].key_numbers;
    struct row_key prefix = row_key_table(table);
    struct row_key first =
        row_key_numbers(table, count, at->numbers[0], at->numbers[1], at->numbers[2]);
    AUTO(kv_iterator) iterator = read_prefix(listing->lane, listing->state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&first));
    for (; !listing->is_full && kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        if (!slice_equal(kv_iterator_key(iterator), row_key_slice(&first)))
            at->part = 0;
        TRY(row_key_read_numbers(kv_iterator_key(iterator), table, count, at->numbers));
        if (take_row(listing))
            TRY(add_row(listing, table, kv_iterator_value(iterator)));
    }
    return kv_iterator_error(iterator);
}

enum err state_temporary_blocks(struct lane *lane, struct state *state,
                                struct temporary_cursor from, struct temporary_page *out_page)
{
    struct listing listing = {.lane = lane, .state = state, .page = out_page};
    out_page->count = 0;
    out_page->next = from;
    while (out_page->next.table < TEMPORARY_TABLE_COUNT) {
        TRY(add_table(&listing));
        if (listing.is_full)
            break;
        out_page->next = (struct temporary_cursor){.table = (uint8_t)(out_page->next.table + 1)};
    }
    return OK;
}
