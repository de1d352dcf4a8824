/* See query_pack.h. */
#include "query_pack.h"

#include "meta/chunks.h"
#include "state_pack.h"

static enum err pack_queue_run(struct lane *lane, struct state *state, void *argument)
{
    struct pack_queue_query *query = argument;
    return state_pack_queue_list(lane, state, &query->after, &query->page);
}

static void pack_queue_arguments(struct codec *codec, void *argument)
{
    struct pack_queue_query *query = argument;
    CODEC_NUMBER(codec, query->after.repack, 1);
    codec_number(codec, &query->after.bucket_id, UINT64_MAX);
    codec_slice(codec, &query->after.key, META_KEY_BYTES_MAX);
    codec_number(codec, &query->after.stamp, UINT64_MAX);
}

static void pack_queue_results(struct codec *codec, void *argument)
{
    struct pack_queue_query *query = argument;
    if (codec_reading(codec))
        query->page = query_own_input(codec, sizeof(struct pack_queue_page));
    struct pack_queue_page *page = query->page;
    codec_count(codec, &page->count, PACK_QUEUE_PAGE_MAX, 4);
    for (uint32_t i = 0; i < page->count; i++) {
        struct pack_candidate *candidate = &page->candidates[i];
        codec_slice(codec, &candidate->key, META_KEY_BYTES_MAX);
        codec_number(codec, &candidate->stamp, UINT64_MAX);
        codec_number(codec, &candidate->queued_ms, UINT64_MAX);
        CODEC_NUMBER(codec, candidate->inline_bytes, META_INLINE_ENCRYPTED_BYTES_MAX);
    }
    query_truncated(codec, &page->truncated, page->count, PACK_QUEUE_PAGE_MAX);
}

static void pack_queue_release(void *argument)
{
    struct pack_queue_query *query = argument;
    pack_queue_page_free(TAKE(query->page));
}

const struct query_type pack_queue_query = {
    .bytes = sizeof(struct pack_queue_query),
    .is_scan = true,
    .is_swept = true,
    .run = pack_queue_run,
    .arguments = pack_queue_arguments,
    .results = pack_queue_results,
    .release = pack_queue_release,
};

static enum err packs_run(struct lane *lane, struct state *state, void *argument)
{
    struct packs_query *query = argument;
    return state_packs_list(lane, state, query->filter, query->after, &query->page);
}

static void walk_id(struct codec *codec, struct block_id *id)
{
    codec_number(codec, &id->volume, UINT64_MAX);
    codec_number(codec, &id->sequence, UINT64_MAX);
}

static void packs_arguments(struct codec *codec, void *argument)
{
    struct packs_query *query = argument;
    walk_id(codec, &query->after);
    CODEC_NUMBER(codec, query->filter, PACKS_ALL);
}

static void packs_results(struct codec *codec, void *argument)
{
    struct pack_page *page = &((struct packs_query *)argument)->page;
    codec_count(codec, &page->count, PACK_PAGE_MAX, 2);
    for (uint32_t i = 0; i < page->count; i++)
        walk_id(codec, &page->ids[i]);
    CODEC_NUMBER(codec, page->truncated, 1);
    walk_id(codec, &page->last);
}

const struct query_type packs_query = {
    .bytes = sizeof(struct packs_query),
    .is_scan = true,
    .is_group_local = true,
    .run = packs_run,
    .arguments = packs_arguments,
    .results = packs_results,
};
