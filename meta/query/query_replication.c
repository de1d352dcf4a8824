/* See query_replication.h. */
#include "query_replication.h"

#include "state_replication.h"

/* The last field of a result. */
static void walk_buffer(struct codec *codec, struct bytes *buffer, size_t bytes_max)
{
    struct slice value = bytes_slice(buffer);
    codec_slice(codec, &value, bytes_max);
    if (codec_reading(codec)) {
        bytes_clear(buffer);
        buffer->max = bytes_max;
        bytes_append(buffer, value);
    }
}

/* --- links --- */

void range_replication_deinit(struct range_replication *replication)
{
    bytes_deinit(&replication->config);
}

static void links_release(void *argument)
{
    range_replication_deinit(&((struct links_query *)argument)->replication);
}

static enum err links_run(struct lane *lane, struct state *state, void *argument)
{
    struct links_query *query = argument;
    enum err err =
        state_replication_find(lane, state, query->bucket_id, query->now_ms, &query->replication);
    if (err != OK)
        links_release(query);
    return err;
}

static void links_arguments(struct codec *codec, void *argument)
{
    struct links_query *query = argument;
    codec_number(codec, &query->bucket_id, UINT64_MAX);
    codec_number(codec, &query->now_ms, UINT64_MAX);
}

static void links_results(struct codec *codec, void *argument)
{
    struct range_replication *replication = &((struct links_query *)argument)->replication;
    CODEC_FLAGS(codec, &replication->needs_step, &replication->orders_deletions);
    codec_count(codec, &replication->link_count, REPLICATION_LINKS_MAX, 4 * sizeof(uint64_t));
    for (uint32_t i = 0; i < replication->link_count; i++) {
        struct link_report *link = &replication->links[i];
        codec_u64(codec, &link->id);
        codec_u64(codec, &link->selection);
        codec_number(codec, &link->pass, UINT64_MAX);
        CODEC_NUMBER(codec, link->is_copying, 1);
        codec_replication_peer(codec, &link->peer);
        codec_replication_backlog(codec, &link->backlog);
        codec_number(codec, &link->oldest_ms, UINT64_MAX);
        codec_text(codec, link->error, sizeof link->error);
        codec_number(codec, &link->error_ms, UINT64_MAX);
        if (!replication->orders_deletions) {
            link->oldest_write_ms = link->oldest_ms;
            continue;
        }
        codec_number(codec, &link->backlog.deletions, UINT64_MAX);
        codec_number(codec, &link->counter, UINT64_MAX);
        codec_number(codec, &link->oldest_write_ms, UINT64_MAX);
        codec_number(codec, &link->unsent_deleted, UINT64_MAX);
        CODEC_NUMBER(codec, link->is_ahead, 1);
    }
    walk_buffer(codec, &replication->config, META_BUCKET_CONFIG_BYTES_MAX);
}

#define LINKS_QUERY(scope)                                                                         \
    {.bytes = sizeof(struct links_query),                                                          \
     .is_scan = true,                                                                              \
     .scope = true,                                                                                \
     .run = links_run,                                                                             \
     .arguments = links_arguments,                                                                 \
     .results = links_results,                                                                     \
     .release = links_release}
const struct query_type own_links_query = LINKS_QUERY(is_group_local);
const struct query_type swept_links_query = LINKS_QUERY(is_swept);

/* --- queues --- */

enum { PAGE_BYTES_MAX = REPLICATION_PAGE_MAX * REPLICATION_ITEM_BYTES_MAX };

struct replication_page *replication_page_new(void)
{
    struct replication_page *page = mem_new(struct replication_page);
    page->encoded.max = PAGE_BYTES_MAX;
    return page;
}

void replication_page_free(struct replication_page *page)
{
    if (page != NULL)
        bytes_deinit(&page->encoded);
    mem_free(page);
}

enum err replication_page_decode(struct replication_page *page)
{
    struct codec codec = codec_reader(bytes_slice(&page->encoded));
    for (uint32_t i = 0; i < page->count; i++)
        codec_replication_item(&codec, &page->items[i]);
    return codec_finish(&codec, "page of a replication queue");
}

static enum err queue_run(struct lane *lane, struct state *state, void *argument)
{
    struct queue_page_query *query = argument;
    AUTO(replication_page) page = replication_page_new();
    TRY(state_replication_queue(lane, state, &query->queue, page));
    TRY(replication_page_decode(page));
    query->page = TAKE(page);
    return OK;
}

static void queue_arguments(struct codec *codec, void *argument)
{
    struct queue_query *queue = &((struct queue_page_query *)argument)->queue;
    codec_number(codec, &queue->bucket_id, UINT64_MAX);
    codec_u64(codec, &queue->link_id);
    CODEC_NUMBER(codec, queue->has_failed, 1);
    codec_queue_position(codec, &queue->after);
    codec_slice(codec, &queue->key, META_KEY_BYTES_MAX);
    codec_number(codec, &queue->from_id, UINT64_MAX);
    CODEC_NUMBER(codec, queue->max, REPLICATION_PAGE_MAX);
}

static void queue_results(struct codec *codec, void *argument)
{
    struct queue_page_query *query = argument;
    if (codec_reading(codec))
        query->page = replication_page_new();
    struct replication_page *page = query->page;
    CODEC_NUMBER(codec, page->count, query->queue.max);
    CODEC_NUMBER(codec, page->truncated, 1);
    codec_queue_position(codec, &page->last);
    walk_buffer(codec, &page->encoded, PAGE_BYTES_MAX);
    if (codec_reading(codec) && replication_page_decode(page) != OK)
        codec_fail(codec);
}

static void queue_release(void *argument)
{
    replication_page_free(TAKE(((struct queue_page_query *)argument)->page));
}

#define QUEUE_QUERY(scope)                                                                         \
    {.bytes = sizeof(struct queue_page_query),                                                     \
     .is_scan = true,                                                                              \
     .scope = true,                                                                                \
     .run = queue_run,                                                                             \
     .arguments = queue_arguments,                                                                 \
     .results = queue_results,                                                                     \
     .release = queue_release}
const struct query_type own_queue_query = QUEUE_QUERY(is_group_local);
const struct query_type swept_queue_query = QUEUE_QUERY(is_swept);
