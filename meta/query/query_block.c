/* See query_block.h. */
#include "query_block.h"

#include "base/array.h"
#include "state_collect.h"
#include "state_range.h"
#include "state_references.h"

static void walk_block_id(struct codec *codec, struct block_id *id)
{
    codec_number(codec, &id->volume, UINT64_MAX);
    codec_number(codec, &id->sequence, UINT64_MAX);
}

void query_block_ids(struct codec *codec, struct block_ids *ids)
{
    QUERY_ARRAY(codec, ids->own, ids->count, BLOCK_IDS_MAX, 2);
    if (codec_reading(codec))
        ids->of = ids->own;
    for (uint32_t i = 0; i < ids->count; i++) {
        struct block_id id = ids->of[i];
        walk_block_id(codec, codec_reading(codec) ? &ids->own[i] : &id);
    }
}

/* --- leases --- */

static enum err lease_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct lease_list_query *query = argument;
    if (query->volume != 0)
        return state_lease_list(lane, state, query->volume, LEASE_PAGE_MAX, query->leases,
                                &query->count);
    return state_lease_stale(lane, state, query->holder, query->boot, LEASE_PAGE_MAX, query->leases,
                             &query->count);
}

static void lease_list_arguments(struct codec *codec, void *argument)
{
    struct lease_list_query *query = argument;
    codec_number(codec, &query->volume, UINT64_MAX);
    codec_number(codec, &query->holder, UINT64_MAX);
    codec_number(codec, &query->boot, UINT64_MAX);
}

void query_leases(struct codec *codec, struct lease_found *leases, uint32_t *count, uint32_t max)
{
    codec_count(codec, count, max, 3);
    for (uint32_t i = 0; i < *count; i++)
        codec_lease_found(codec, &leases[i]);
}

static void lease_list_results(struct codec *codec, void *argument)
{
    struct lease_list_query *query = argument;
    query_leases(codec, query->leases, &query->count, LEASE_PAGE_MAX);
}

const struct query_type lease_list_query = {
    .bytes = sizeof(struct lease_list_query),
    .is_scan = true,
    .run = lease_list_run,
    .arguments = lease_list_arguments,
    .results = lease_list_results,
};

/* --- collection --- */

static enum err has_jobs_run(struct lane *lane, struct state *state, void *argument)
{
    struct has_jobs_query *query = argument;
    if (!query->with_positions)
        return state_has_jobs(lane, state, &query->has_jobs);
    TRY(state_first_job(lane, state, &query->first));
    query->has_jobs = query->first != 0;
    return query->has_jobs ? state_free_position(lane, state, &query->last) : OK;
}

static void has_jobs_arguments(struct codec *codec, void *argument)
{
    struct has_jobs_query *query = argument;
    codec_last_flag(codec, &query->with_positions);
}

static void has_jobs_results(struct codec *codec, void *argument)
{
    struct has_jobs_query *query = argument;
    CODEC_NUMBER(codec, query->has_jobs, 1);
    if (!query->with_positions || !query->has_jobs)
        return;
    codec_number(codec, &query->first, UINT64_MAX);
    codec_number(codec, &query->last, UINT64_MAX);
}

static struct meta_read_point *has_jobs_point(const void *argument)
{
    return ((const struct has_jobs_query *)argument)->point;
}

const struct query_type has_jobs_query = {
    .bytes = sizeof(struct has_jobs_query),
    .is_scan = true,
    .is_group_local = true,
    .read_point = has_jobs_point,
    .run = has_jobs_run,
    .arguments = has_jobs_arguments,
    .results = has_jobs_results,
};

static enum err free_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct free_list_query *query = argument;
    return state_free_list(lane, state, query->after, query->max, &query->page);
}

static void free_list_arguments(struct codec *codec, void *argument)
{
    struct free_list_query *query = argument;
    codec_number(codec, &query->after, UINT64_MAX);
    CODEC_NUMBER(codec, query->max, FREE_PAGE_MAX);
}

static void free_list_results(struct codec *codec, void *argument)
{
    struct free_list_query *query = argument;
    QUERY_NEW(codec, query->page);
    struct free_page *page = query->page;
    QUERY_ARRAY(codec, page->entries, page->count, query->max, 3);
    bool has_flags = false;
    for (uint32_t i = 0; i < page->count; i++) {
        codec_number(codec, &page->entries[i].position, UINT64_MAX);
        walk_block_id(codec, &page->entries[i].block);
        has_flags |= page->entries[i].is_shared;
    }
    if (codec_reading(codec)) /* no entry is shared while a host could not read the flags */
        has_flags = codec->in.rest.bytes > 0;
    bool any_is_shared = false;
    for (uint32_t i = 0; has_flags && i < page->count; i++) {
        CODEC_NUMBER(codec, page->entries[i].is_shared, 1);
        any_is_shared |= page->entries[i].is_shared;
    }
    if (has_flags != any_is_shared) /* a result has only one encoding */
        codec_fail(codec);
}

static void free_list_release(void *argument)
{
    struct free_list_query *query = argument;
    free_page_free(TAKE(query->page));
}

static struct meta_read_point *free_list_point(const void *argument)
{
    return ((const struct free_list_query *)argument)->point;
}

const struct query_type free_list_query = {
    .bytes = sizeof(struct free_list_query),
    .is_scan = true,
    .read_point = free_list_point,
    .run = free_list_run,
    .arguments = free_list_arguments,
    .results = free_list_results,
    .release = free_list_release,
};

static enum err freed_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct free_list_query *query = argument;
    return state_freed_list(lane, state, query->after, query->max, &query->page);
}

const struct query_type freed_list_query = {
    .bytes = sizeof(struct free_list_query),
    .is_scan = true,
    .is_group_local = true,
    .read_point = free_list_point,
    .run = freed_list_run,
    .arguments = free_list_arguments,
    .results = free_list_results,
    .release = free_list_release,
};

static enum err temporary_blocks_run(struct lane *lane, struct state *state, void *argument)
{
    struct temporary_blocks_query *query = argument;
    return state_temporary_blocks(lane, state, query->from, &query->page);
}

static void walk_temporary_cursor(struct codec *codec, struct temporary_cursor *cursor)
{
    CODEC_NUMBER(codec, cursor->table, TEMPORARY_TABLE_COUNT);
    for (size_t i = 0; i < COUNT_OF(cursor->numbers); i++)
        codec_number(codec, &cursor->numbers[i], UINT64_MAX);
    CODEC_NUMBER(codec, cursor->part, META_PARTS_MAX);
}

static void temporary_blocks_arguments(struct codec *codec, void *argument)
{
    walk_temporary_cursor(codec, &((struct temporary_blocks_query *)argument)->from);
}

static void temporary_blocks_results(struct codec *codec, void *argument)
{
    struct temporary_page *page = &((struct temporary_blocks_query *)argument)->page;
    codec_count(codec, &page->count, TEMPORARY_PAGE_MAX, 2);
    for (uint32_t i = 0; i < page->count; i++)
        walk_block_id(codec, &page->blocks[i]);
    walk_temporary_cursor(codec, &page->next);
}

const struct query_type temporary_blocks_query = {
    .bytes = sizeof(struct temporary_blocks_query),
    .is_scan = true,
    .is_group_local = true,
    .run = temporary_blocks_run,
    .arguments = temporary_blocks_arguments,
    .results = temporary_blocks_results,
};

static enum err block_status_run(struct lane *lane, struct state *state, void *argument)
{
    struct block_status_query *query = argument;
    return state_block_status(lane, state, query->ids.of, query->ids.count, query->status);
}

static void block_status_arguments(struct codec *codec, void *argument)
{
    struct block_status_query *query = argument;
    query_block_ids(codec, &query->ids);
    if (codec_reading(codec))
        query->status = query->own = mem_alloc_array(query->ids.count, sizeof *query->own);
}

static void block_status_results(struct codec *codec, void *argument)
{
    struct block_status_query *query = argument;
    for (uint32_t i = 0; i < query->ids.count; i++)
        CODEC_NUMBER(codec, query->status[i], BLOCK_HELD);
}

static void block_status_release(void *argument)
{
    struct block_status_query *query = argument;
    mem_free(TAKE(query->ids.own));
    mem_free(TAKE(query->own));
}

const struct query_type block_status_query = {
    .bytes = sizeof(struct block_status_query),
    .is_scan = true,
    .is_swept = true,
    .run = block_status_run,
    .arguments = block_status_arguments,
    .results = block_status_results,
    .release = block_status_release,
};

/* --- live blocks --- */

void query_block_found(struct codec *codec, struct block_id id, struct block_ref *ref)
{
    bool is_live = !codec_reading(codec) && ref->bytes > 0;
    CODEC_NUMBER(codec, is_live, 1);
    if (is_live)
        codec_block_ref(codec, ref);
    else
        *ref = (struct block_ref){.id = id};
}

static enum err block_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct block_find_query *query = argument;
    return state_block_find(lane, state, query->ids.of, query->ids.count, query->refs);
}

static void block_find_arguments(struct codec *codec, void *argument)
{
    struct block_find_query *query = argument;
    query_block_ids(codec, &query->ids);
    if (codec_reading(codec))
        query->refs = query->own = mem_alloc_array(query->ids.count, sizeof *query->own);
}

static void block_find_results(struct codec *codec, void *argument)
{
    struct block_find_query *query = argument;
    for (uint32_t i = 0; i < query->ids.count; i++)
        query_block_found(codec, query->ids.of[i], &query->refs[i]);
}

static void block_find_release(void *argument)
{
    struct block_find_query *query = argument;
    mem_free(TAKE(query->ids.own));
    mem_free(TAKE(query->own));
}

const struct query_type block_find_query = {
    .bytes = sizeof(struct block_find_query),
    .is_scan = true,
    .is_swept = true,
    .run = block_find_run,
    .arguments = block_find_arguments,
    .results = block_find_results,
    .release = block_find_release,
};

static enum err block_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct block_list_query *query = argument;
    if (query->incomplete)
        return state_repair_list(lane, state, query->from, query->max, &query->page);
    return state_volume_blocks(lane, state, query->from.volume, query->from.sequence, query->max,
                               &query->page);
}

static void block_list_arguments(struct codec *codec, void *argument)
{
    struct block_list_query *query = argument;
    CODEC_NUMBER(codec, query->incomplete, 1);
    walk_block_id(codec, &query->from);
    CODEC_NUMBER(codec, query->max, BLOCK_PAGE_MAX);
}

void query_block_page(struct codec *codec, struct block_page **result, uint32_t max)
{
    QUERY_NEW(codec, *result);
    struct block_page *page = *result;
    QUERY_ARRAY(codec, page->blocks, page->count, max, BLOCK_REF_BYTES);
    for (uint32_t i = 0; i < page->count; i++)
        codec_block_ref(codec, &page->blocks[i]);
    query_truncated(codec, &page->truncated, page->count, max);
}

static void block_list_results(struct codec *codec, void *argument)
{
    struct block_list_query *query = argument;
    query_block_page(codec, &query->page, query->max);
}

static void block_list_release(void *argument)
{
    struct block_list_query *query = argument;
    block_page_free(TAKE(query->page));
}

const struct query_type block_list_query = {
    .bytes = sizeof(struct block_list_query),
    .is_scan = true,
    .is_swept = true,
    .run = block_list_run,
    .arguments = block_list_arguments,
    .results = block_list_results,
    .release = block_list_release,
};

static enum err block_locate_run(struct lane *lane, struct state *state, void *argument)
{
    struct block_locate_query *query = argument;
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    struct range_view view = {.lane = lane, .kv = state_kv(state), .snapshot = snapshot};
    return range_locate(&view, query->logical, &query->physical);
}

static void block_locate_arguments(struct codec *codec, void *argument)
{
    struct block_locate_query *query = argument;
    walk_block_id(codec, &query->logical);
}

static void block_locate_results(struct codec *codec, void *argument)
{
    struct block_locate_query *query = argument;
    walk_block_id(codec, &query->physical);
}

const struct query_type block_locate_query = {
    .bytes = sizeof(struct block_locate_query),
    .is_scan = true,
    .run = block_locate_run,
    .arguments = block_locate_arguments,
    .results = block_locate_results,
};
