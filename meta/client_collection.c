/* Single free lists, and the status of blocks; see meta/client.h and meta/collection.h. */
#include "meta/collection.h"

#include "all_ranges.h"
#include "free_list_calls.h"
#include "meta/features.h"
#include "query_references.h"
#include "references.h"

/* Below FEATURE_GUARDED_MANIFESTS no reader relies on a job to wait, so all count as found. */
static enum err find_jobs(struct io *io, struct meta_client *client, uint64_t group,
                          struct meta_read_point *point, struct has_jobs_query *out_jobs)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, client, &level));
    *out_jobs =
        (struct has_jobs_query){.point = point,
                                .with_positions = level_has(level, FEATURE_GUARDED_MANIFESTS),
                                .last = UINT64_MAX};
    return client_query_at(io, client, group, &has_jobs_query, out_jobs);
}

enum err free_list_read(struct io *io, struct meta_client *client, uint64_t group, bool is_logical,
                        uint64_t after, uint32_t max, struct free_page **out_page,
                        uint64_t *out_last_job)
{
    struct meta_read_point point = {0};
    struct has_jobs_query jobs;
    TRY(find_jobs(io, client, group, &point, &jobs));
    struct free_list_query query = {
        .after = after, .max = max < FREE_PAGE_MAX ? max : FREE_PAGE_MAX, .point = &point};
    TRY(client_query_at(io, client, group, is_logical ? &freed_list_query : &free_list_query,
                        &query));
    *out_page = query.page;
    *out_last_job = jobs.has_jobs ? jobs.last : 0;
    return OK;
}

enum err jobs_advance(struct io *io, struct meta_client *client, uint64_t group, uint64_t last_job,
                      unsigned steps_max)
{
    for (unsigned i = 0; i < steps_max; i++) {
        struct has_jobs_query jobs;
        struct result result;
        TRY(find_jobs(io, client, group, NULL, &jobs));
        if (!jobs.has_jobs || jobs.first > last_job)
            break;
        TRY(client_propose_to(io, client, group, &(struct command){.type = COMMAND_EXPAND},
                              &result));
    }
    return OK;
}

enum err meta_free_list(struct io *io, struct meta_client *client, uint64_t after, uint32_t max,
                        struct free_page **out_page)
{
    TRY(jobs_advance(io, client, META_ROOT_GROUP, UINT64_MAX, 1));
    return free_list_read(io, client, META_ROOT_GROUP, false, after, max, out_page, &(uint64_t){0});
}

enum err free_list_forget(struct io *io, struct meta_client *client, uint64_t group,
                          const uint64_t *positions, uint32_t count)
{
    AUTO_FREE uint64_t *copy = mem_alloc_array(FREE_DONE_MAX, sizeof *copy);
    for (uint32_t at = 0; at < count; at += FREE_DONE_MAX) {
        uint32_t some = count - at < FREE_DONE_MAX ? count - at : FREE_DONE_MAX;
        memcpy(copy, positions + at, some * sizeof *copy);
        struct command command = {
            .type = COMMAND_FREE_DONE,
            .free_done = {.positions = copy, .count = some},
        };
        struct result result;
        TRY(client_propose_to(io, client, group, &command, &result));
    }
    return OK;
}

enum err meta_free_done(struct io *io, struct meta_client *client, const uint64_t *positions,
                        uint32_t count)
{
    return free_list_forget(io, client, META_ROOT_GROUP, positions, count);
}

enum err meta_block_status(struct io *io, struct meta_client *client, const struct block_id *ids,
                           uint32_t count, enum block_status *out_status)
{
    if (count > BLOCK_IDS_MAX)
        return FAIL(ERR_LIMIT, "too many blocks in a status query count=%u", count);
    struct block_status_query query = {.ids = {.of = ids, .count = count}, .status = out_status};
    enum err err = client_query(io, client, &block_status_query, &query);
    return err == ERR_MOVED ? references_status(io, client, ids, NULL, count, out_status) : err;
}

enum err meta_block_status_runs(struct io *io, struct meta_client *client,
                                const struct block_id *ids, const bool *begins_run, uint32_t count,
                                enum block_status *out_status)
{
    assert(count <= META_RUN_BLOCKS_MAX);
    enum err err = client_is_split(client) ? ERR_MOVED : OK;
    for (uint32_t at = 0; err == OK && at < count; at += BLOCK_IDS_MAX) {
        struct block_status_query query = {.ids = block_ids_from(ids, count, at),
                                           .status = out_status + at};
        err = client_query(io, client, &block_status_query, &query);
    }
    return err == ERR_MOVED ? references_status(io, client, ids, begins_run, count, out_status)
                            : err;
}

struct block_visitor {
    meta_block_visit_fn *visit;
    void *context;
};

static enum err visit_temporary_blocks(struct io *io, struct meta_client *client,
                                       const struct key_range *range, void *context)
{
    const struct block_visitor *visitor = context;
    AUTO_FREE struct temporary_blocks_query *query = mem_new(struct temporary_blocks_query);
    for (; query->from.table < TEMPORARY_TABLE_COUNT; query->from = query->page.next) {
        TRY(client_query_at(io, client, range->group, &temporary_blocks_query, query));
        for (uint32_t i = 0; i < query->page.count; i++)
            visitor->visit(visitor->context, query->page.blocks[i]);
    }
    return OK;
}

enum err meta_temporary_blocks_visit(struct io *io, struct meta_client *client,
                                     meta_block_visit_fn *visit, void *context,
                                     bool *out_is_complete)
{
    return ranges_visit_available(io, client, visit_temporary_blocks,
                                  &(struct block_visitor){visit, context}, out_is_complete);
}
