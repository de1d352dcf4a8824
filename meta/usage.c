/* See meta/usage.h. */
#include "meta/usage.h"

#include "calls.h"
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
    READ_GROW(page->classes, page->count, scan->capacity);
    page->classes[page->count++] = (struct block_class){.volume = volume, .missing = missing};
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

static enum err read_usage(struct lane *lane, struct state *state, void *argument)
{
    struct usage_page **out_page = argument;
    struct row_key repairs = row_key_table(TABLE_REPAIR);
    AUTO(usage_page) page = mem_new(struct usage_page);
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    AUTO(kv_iterator) incomplete = read_prefix(lane, state, snapshot, &repairs);
    struct scan scan = {.page = page, .incomplete = incomplete};
    struct range_view view = {.lane = lane, .kv = state_kv(state), .snapshot = snapshot};
    uint64_t *volumes = NULL;
    uint32_t count = 0;
    enum err err = range_volumes_in_use(&view, &volumes, &count);
    for (uint32_t i = 0; err == OK && i < count; i++)
        err = add_volume(&scan, volumes[i]);
    mem_free(volumes);
    TRY(err);
    *out_page = TAKE(page);
    return OK;
}

enum err meta_usage_list(struct io *io, struct meta_client *client, struct usage_page **out_page)
{
    return client_read(io, client, read_usage, out_page, false);
}
