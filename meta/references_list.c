/* Lists of blocks, merged from the pages of all groups; see references.h. */
#include "references.h"

#include "all_ranges.h"
#include "query_references.h"

enum { STALE_PAGES_MAX = 64 }; /* of the repair list, that one call clears */

/* --- merging --- */

struct merge {
    struct block_page *page; /* the first `max` blocks of all pages so far */
    uint32_t max;
    struct stored_spans spans; /* of a volume's list */
    struct block_id from;      /* of the repair list */
};

static void merge_deinit(struct merge *merge)
{
    block_page_free(merge->page);
    stored_spans_deinit(&merge->spans);
}

/* Takes `added`. A truncated page has `max` blocks, so the merged page ends no later than it does,
 * and has no gap. */
static void merge_page(struct merge *merge, struct block_page *added)
{
    struct block_page *page = merge->page;
    struct block_ref *blocks = mem_alloc_array(page->count + (size_t)added->count, sizeof *blocks);
    uint32_t count = 0;
    uint32_t a = 0;
    uint32_t b = 0;
    for (; count < merge->max && (a < page->count || b < added->count); count++) {
        int order = a == page->count    ? 1
                    : b == added->count ? -1
                                        : block_id_compare(page->blocks[a].id, added->blocks[b].id);
        blocks[count] = order <= 0 ? page->blocks[a++] : added->blocks[b++];
        if (order == 0)
            blocks[count].missing |= added->blocks[b++].missing;
    }
    page->truncated |= added->truncated || a < page->count || b < added->count;
    mem_free(page->blocks);
    page->blocks = blocks;
    page->count = count;
    block_page_free(added);
}

static enum err merge_ranges(struct io *io, struct meta_client *client, client_visit_fn *visit,
                             struct merge *merge, bool *out_is_complete)
{
    return out_is_complete != NULL
               ? ranges_visit_available(io, client, visit, merge, out_is_complete)
               : ranges_visit_all(io, client, visit, merge);
}

/* --- the live blocks of a volume --- */

static enum err list_spans(struct io *io, struct meta_client *client, const struct key_range *range,
                           void *context)
{
    struct merge *merge = context;
    const struct block_page *page = merge->page;
    for (uint32_t at = 0; at < merge->spans.count; at += SPANS_MAX) {
        uint32_t left = merge->spans.count - at;
        bool is_full = page->truncated && page->count > 0; /* later blocks would be dropped */
        struct references_list_query query = {
            .spans = {.of = merge->spans.spans + at, .count = left < SPANS_MAX ? left : SPANS_MAX},
            .end = is_full ? page->blocks[page->count - 1].id.sequence + 1 : UINT64_MAX,
            .max = merge->max};
        TRY(client_query_in(io, client, range, &references_list_query, &query));
        merge_page(merge, query.page);
    }
    return OK;
}

static void drop_spans_before(struct stored_spans *spans, uint64_t from)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < spans->count; i++) {
        struct volume_range span = spans->spans[i];
        span.from = span.from > from ? span.from : from;
        if (span.from < span.to)
            spans->spans[kept++] = span;
    }
    spans->count = kept;
}

/* A committed volume only gives blocks away, so spans that have changed meanwhile omit nothing. */
enum err references_volume_blocks(struct io *io, struct meta_client *client, uint64_t volume,
                                  uint64_t from, uint32_t max, struct block_page **out_page,
                                  bool *out_is_complete)
{
    struct stored_spans_query query = {.volumes = &volume, .count = 1};
    TRY(client_query(io, client, &stored_spans_query, &query));
    AUTO_VALUE(merge)
    merge = {.page = mem_new(struct block_page), .max = max, .spans = query.spans};
    drop_spans_before(&merge.spans, from);
    if (merge.spans.count > 0)
        TRY(merge_ranges(io, client, list_spans, &merge, out_is_complete));
    else if (out_is_complete != NULL)
        *out_is_complete = true;
    for (uint32_t i = 0; i < merge.page->count; i++) {
        struct block_ref *ref = &merge.page->blocks[i];
        if (ref->id.volume != volume)
            ref->missing = 0; /* a re-encoding writes every shard */
        ref->id.volume = volume;
    }
    *out_page = TAKE(merge.page);
    return OK;
}

/* --- the repair list --- */

static enum err list_incomplete(struct io *io, struct meta_client *client,
                                const struct key_range *range, void *context)
{
    struct merge *merge = context;
    struct block_list_query query = {.incomplete = true, .from = merge->from, .max = merge->max};
    TRY(client_query_in(io, client, range, &block_list_query, &query));
    merge_page(merge, query.page);
    return OK;
}

/* A re-encoding clears only the repair list of the root. Remove the blocks that have left their
 * origin from the page, and from the lists of the other groups. */
static enum err clear_reencoded(struct io *io, struct meta_client *client, struct block_page *page)
{
    AUTO_FREE struct block_id *ids = mem_alloc_array(page->count, sizeof *ids);
    AUTO_FREE uint64_t *volumes = mem_alloc_array(page->count, sizeof *volumes);
    AUTO_FREE struct block_ref *stale = mem_alloc_array(page->count, sizeof *stale);
    uint32_t count = page->count;
    for (uint32_t i = 0; i < count; i++)
        ids[i] = page->blocks[i].id;
    enum err err = references_locate(io, client, ids, count, volumes);
    uint32_t stale_count = 0;
    page->count = 0;
    for (uint32_t i = 0; err == OK && i < count; i++) {
        if (volumes[i] == ids[i].volume)
            page->blocks[page->count++] = page->blocks[i];
        else
            stale[stale_count++] = page->blocks[i];
    }
    if (stale_count > 0)
        err = meta_blocks_repaired(io, client, stale, stale_count);
    return err;
}

enum err references_repair_list(struct io *io, struct meta_client *client, struct block_id from,
                                uint32_t max, struct block_page **out_page, bool *out_is_complete)
{
    for (unsigned pages = 0; pages < STALE_PAGES_MAX; pages++) {
        AUTO_VALUE(merge) merge = {.page = mem_new(struct block_page), .max = max, .from = from};
        TRY(merge_ranges(io, client, list_incomplete, &merge, out_is_complete));
        TRY(clear_reencoded(io, client, merge.page));
        if (merge.page->count > 0 || !merge.page->truncated || max == 0) {
            *out_page = TAKE(merge.page);
            return OK;
        }
    }
    return FAIL(ERR_BUSY, "the repair list names many blocks that have been re-encoded");
}
