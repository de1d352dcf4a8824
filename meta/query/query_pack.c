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
