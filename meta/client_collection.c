/* Free lists and the status of blocks; see meta/client.h and meta/collection.h. */
#include "meta/collection.h"

#include "all_ranges.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "query_references.h"
#include "references.h"

static enum err find_work(struct io *io, struct meta_client *client, const struct key_range *range,
                          void *context)
{
    struct free_lists *lists = context;
    struct collection_query query = {0};
    TRY(client_query_in(io, client, range, &collection_query, &query));
    lists->has_foreign_rows |= query.has_foreign_rows;
    if (query.has_work && lists->count < META_RANGES_MAX)
        lists->groups[lists->count++] = range->group;
    return OK;
}

enum err meta_free_lists_find(struct io *io, struct meta_client *client,
                              struct free_lists *out_lists)
{
    bool is_complete = false;
    *out_lists = (struct free_lists){0};
    TRY(ranges_are_split(io, client, &out_lists->is_split));
    if (out_lists->is_split)
        return ranges_visit_available(io, client, find_work, out_lists, &is_complete);
    out_lists->groups[out_lists->count++] = META_ROOT_GROUP;
    return OK;
}

static enum err locate_entries(struct io *io, struct meta_client *client, struct free_page *page)
{
    struct block_id *ids = mem_alloc_array(page->count, sizeof *ids);
    uint64_t *volumes = mem_alloc_array(page->count, sizeof *volumes);
    for (uint32_t i = 0; i < page->count; i++)
        ids[i] = page->entries[i].block;
    enum err err = references_locate(io, client, ids, page->count, volumes);
    for (uint32_t i = 0; i < page->count; i++)
        page->entries[i].block.volume = volumes[i];
    mem_free(volumes);
    mem_free(ids);
    return err;
}

static enum err was_any_recovered(struct io *io, struct meta_client *client, bool *out_was)
{
    AUTO(setting_page) retired = NULL;
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, client, &recovery));
    TRY(meta_setting_list(io, client, SETTING_RETIRED_GROUP, 0, &retired));
    *out_was = recovery.incarnation > 0 || retired->count > 0;
    return OK;
}

/* Groups that continue from different points of their common history can share a block without a
 * mark. Such a block is left to its other referrer, or to the search for orphans (I123). */
static enum err drop_shared_entries(struct io *io, struct meta_client *client, uint64_t group,
                                    struct free_page *page)
{
    bool was_recovered = false;
    TRY(was_any_recovered(io, client, &was_recovered));
    if (!was_recovered)
        return OK;
    uint32_t count = page->count < BLOCK_IDS_MAX ? page->count : BLOCK_IDS_MAX;
    struct block_id *ids = mem_alloc_array(count, sizeof *ids);
    struct block_ref *refs = mem_alloc_array(count, sizeof *refs);
    uint64_t *shared = mem_alloc_array(count, sizeof *shared);
    for (uint32_t i = 0; i < count; i++)
        ids[i] = page->entries[i].block;
    enum err err = references_find(io, client, ids, count, refs);
    page->count = 0;
    for (uint32_t i = 0; err == OK && i < count; i++) {
        if (refs[i].bytes > 0)
            shared[i - page->count] = page->entries[i].position;
        else
            page->entries[page->count++] = page->entries[i];
    }
    if (err == OK)
        err = meta_free_done_of(io, client, group, shared, count - page->count);
    mem_free(shared);
    mem_free(refs);
    mem_free(ids);
    return meta_err_passes(err) ? OK : err; /* the entries wait for a range that is down */
}

enum err meta_free_list_of(struct io *io, struct meta_client *client, uint64_t group,
                           uint64_t after, uint32_t max, struct free_page **out_page)
{
    struct has_jobs_query jobs = {0};
    TRY(client_query_at(io, client, group, &has_jobs_query, &jobs));
    if (jobs.has_jobs) {
        struct command expand = {.type = COMMAND_EXPAND};
        struct result result;
        TRY(client_propose_to(io, client, group, &expand, &result));
    }
    bool has_map = group == META_ROOT_GROUP;
    struct free_list_query query = {.after = after,
                                    .max = max < FREE_PAGE_MAX ? max : FREE_PAGE_MAX};
    TRY(client_query_at(io, client, group, has_map ? &free_list_query : &freed_list_query, &query));
    AUTO(free_page) page = query.page;
    if (!has_map)
        TRY(locate_entries(io, client, page));
    if (page->count > 0 && client_is_split(client))
        TRY(drop_shared_entries(io, client, group, page));
    *out_page = TAKE(page);
    return OK;
}

enum err meta_free_list(struct io *io, struct meta_client *client, uint64_t after, uint32_t max,
                        struct free_page **out_page)
{
    return meta_free_list_of(io, client, META_ROOT_GROUP, after, max, out_page);
}

enum err meta_free_done_of(struct io *io, struct meta_client *client, uint64_t group,
                           const uint64_t *positions, uint32_t count)
{
    uint64_t *copy = mem_alloc_array(FREE_DONE_MAX, sizeof *copy);
    enum err err = OK;
    for (uint32_t at = 0; at < count && err == OK; at += FREE_DONE_MAX) {
        uint32_t some = count - at < FREE_DONE_MAX ? count - at : FREE_DONE_MAX;
        memcpy(copy, positions + at, some * sizeof *copy);
        struct command command = {
            .type = COMMAND_FREE_DONE,
            .free_done = {.positions = copy, .count = some},
        };
        struct result result;
        err = client_propose_to(io, client, group, &command, &result);
    }
    mem_free(copy);
    return err;
}

enum err meta_free_done(struct io *io, struct meta_client *client, const uint64_t *positions,
                        uint32_t count)
{
    return meta_free_done_of(io, client, META_ROOT_GROUP, positions, count);
}

enum err meta_block_status(struct io *io, struct meta_client *client, const struct block_id *ids,
                           uint32_t count, enum block_status *out_status)
{
    if (count > BLOCK_IDS_MAX)
        return FAIL(ERR_LIMIT, "too many blocks in a status query count=%u", count);
    struct block_status_query query = {.ids = {.of = ids, .count = count}, .status = out_status};
    enum err err = client_query(io, client, &block_status_query, &query);
    return err == ERR_MOVED ? references_status(io, client, ids, count, out_status) : err;
}
