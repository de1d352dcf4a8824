/* See query_usage.h. */
#include "query_usage.h"

#include "base/array.h"
#include "read.h"
#include "state_range.h"

/* More different sets of missing shards than this in one volume are reported as `more`. */
enum { CLASSES_PER_VOLUME_MAX = 64 };

struct scan {
    struct usage_page *page;
    uint32_t capacity;
    struct kv_iterator *incomplete; /* over the repair table */
};

void usage_page_free(struct usage_page *page)
{
    if (page != NULL)
        mem_free(page->classes);
    mem_free(page);
}

static void add_class(struct scan *scan, uint64_t volume, uint32_t missing)
{
    struct usage_page *page = scan->page;
    ARRAY_APPEND(page->classes, page->count, scan->capacity,
                 (struct block_class){.volume = volume, .missing = missing});
}

static bool has_class(const struct usage_page *page, uint32_t first, uint32_t missing)
{
    for (uint32_t i = first; i < page->count; i++) {
        if (page->classes[i].missing == missing)
            return true;
    }
    return false;
}

static enum err add_volume(struct scan *scan, uint64_t volume)
{
    struct usage_page *page = scan->page;
    struct row_key prefix = row_key_1(TABLE_REPAIR, volume);
    uint32_t first = page->count;
    add_class(scan, volume, 0);
    kv_iterator_seek(scan->incomplete, row_key_slice(&prefix));
    for (uint32_t rows = 0; kv_iterator_valid(scan->incomplete); rows++) {
        if (!slice_starts_with(kv_iterator_key(scan->incomplete), row_key_slice(&prefix)))
            break;
        if (rows == META_USAGE_ROWS_MAX || page->count - first == CLASSES_PER_VOLUME_MAX) {
            page->classes[page->count - 1].more = true;
            break;
        }
        uint64_t missing = 0;
        TRY(number_row_decode(kv_iterator_value(scan->incomplete), &missing));
        if (!has_class(page, first, (uint32_t)missing))
            add_class(scan, volume, (uint32_t)missing);
        kv_iterator_next(scan->incomplete);
    }
    return kv_iterator_error(scan->incomplete);
}

/* The first volume after `after` that has a row in the repair table, or UINT64_MAX. */
static enum err next_incomplete(const struct scan *scan, uint64_t after, uint64_t *out_volume)
{
    struct row_key key = row_key_1(TABLE_REPAIR, after + 1);
    uint64_t numbers[2] = {UINT64_MAX, 0};
    kv_iterator_seek(scan->incomplete, row_key_slice(&key));
    if (kv_iterator_valid(scan->incomplete))
        TRY(row_key_read_numbers(kv_iterator_key(scan->incomplete), TABLE_REPAIR, 2, numbers));
    *out_volume = numbers[0];
    return kv_iterator_error(scan->incomplete);
}

static enum err usage_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct usage_list_query *query = argument;
    struct row_key repairs = row_key_table(TABLE_REPAIR);
    struct row_key references = row_key_table(TABLE_REFERRER);
    AUTO(usage_page) page = mem_new(struct usage_page);
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    AUTO(kv_iterator) incomplete = read_prefix(lane, state, snapshot, &repairs);
    AUTO(kv_iterator) referrers = read_prefix(lane, state, snapshot, &references);
    struct scan scan = {.page = page, .incomplete = incomplete};
    struct range_view view = {.lane = lane, .kv = state_kv(state), .snapshot = snapshot};
    uint64_t listed = 0;
    TRY(next_incomplete(&scan, 0, &listed));
    for (uint32_t at = 0; at < query->count || listed != UINT64_MAX;) {
        uint64_t volume = at < query->count && query->ids[at] <= listed ? query->ids[at++] : listed;
        struct block_ref first;
        enum err err = range_next_live(&view, referrers, volume, 0, &first);
        if (err != ERR_NOT_FOUND)
            TRY(err == OK ? add_volume(&scan, volume) : err);
        if (volume == listed)
            TRY(next_incomplete(&scan, volume, &listed));
    }
    query->page = TAKE(page);
    return OK;
}

static enum err incomplete_classes_run(struct lane *lane, struct state *state, void *argument)
{
    struct usage_list_query *query = argument;
    struct row_key repairs = row_key_table(TABLE_REPAIR);
    AUTO(usage_page) page = mem_new(struct usage_page);
    AUTO(kv_iterator) incomplete = read_prefix(lane, state, NULL, &repairs);
    struct scan scan = {.page = page, .incomplete = incomplete};
    uint64_t volume = 0;
    TRY(next_incomplete(&scan, 0, &volume));
    while (volume != UINT64_MAX) {
        TRY(add_volume(&scan, volume));
        TRY(next_incomplete(&scan, volume, &volume));
    }
    query->page = TAKE(page);
    return OK;
}

static void usage_list_arguments(struct codec *codec, void *argument)
{
    struct usage_list_query *query = argument;
    QUERY_ARRAY(codec, query->own, query->count, UINT32_MAX, 1);
    if (codec_reading(codec))
        query->ids = query->own;
    for (uint32_t i = 0; i < query->count; i++) {
        uint64_t id = query->ids[i];
        codec_number(codec, codec_reading(codec) ? &query->own[i] : &id, UINT64_MAX);
    }
}

static void usage_list_results(struct codec *codec, void *argument)
{
    struct usage_list_query *query = argument;
    QUERY_NEW(codec, query->page);
    struct usage_page *page = query->page;
    QUERY_ARRAY(codec, page->classes, page->count, UINT32_MAX, 3);
    for (uint32_t i = 0; i < page->count; i++) {
        codec_number(codec, &page->classes[i].volume, UINT64_MAX);
        CODEC_NUMBER(codec, page->classes[i].missing, UINT32_MAX);
        CODEC_NUMBER(codec, page->classes[i].more, 1);
    }
}

static void usage_list_release(void *argument)
{
    struct usage_list_query *query = argument;
    mem_free(TAKE(query->own));
    usage_page_free(TAKE(query->page));
}

const struct query_type usage_list_query = {
    .bytes = sizeof(struct usage_list_query),
    .is_scan = true,
    .is_swept = true,
    .run = usage_list_run,
    .arguments = usage_list_arguments,
    .results = usage_list_results,
    .release = usage_list_release,
};

const struct query_type incomplete_classes_query = {
    .bytes = sizeof(struct usage_list_query),
    .is_scan = true,
    .is_swept = true,
    .run = incomplete_classes_run,
    .results = usage_list_results,
    .release = usage_list_release,
};
