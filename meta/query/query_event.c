/* See query_event.h. */
#include "query_event.h"

#include "event_feed.h"
#include "query_bucket.h"
#include "state_events.h"

enum { BUCKETS_EXAMINED_MAX = 1000 };

/* --- targets --- */

static enum err target_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct target_find_query *query = argument;
    return state_event_target_find(lane, state, query->name, &query->row, query->value.out);
}

static void target_find_arguments(struct codec *codec, void *argument)
{
    struct target_find_query *query = argument;
    codec_slice(codec, &query->name, EVENT_TARGET_NAME_BYTES_MAX);
    query_value_prepare(codec, &query->value, EVENT_SEALED_BYTES_MAX);
}

static void target_find_results(struct codec *codec, void *argument)
{
    struct target_find_query *query = argument;
    codec_target_row(codec, &query->row);
    query_value_walk(codec, &query->value, EVENT_SEALED_BYTES_MAX);
}

static void target_find_release(void *argument)
{
    struct target_find_query *query = argument;
    bytes_deinit(&query->value.own);
}

const struct query_type target_find_query = {
    .bytes = sizeof(struct target_find_query),
    .is_scan = true,
    .run = target_find_run,
    .arguments = target_find_arguments,
    .results = target_find_results,
    .release = target_find_release,
};

static enum err target_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct target_list_query *query = argument;
    AUTO(event_target_list) list = mem_new(struct event_target_list);
    TRY(state_event_target_list(lane, state, list));
    query->list = TAKE(list);
    return OK;
}

static void target_list_results(struct codec *codec, void *argument)
{
    struct target_list_query *query = argument;
    QUERY_NEW(codec, query->list);
    codec_count(codec, &query->list->count, EVENT_TARGETS_MAX, 1);
    for (uint32_t i = 0; i < query->list->count; i++) {
        struct target_row row = {.target = query->list->targets[i]};
        codec_target_row(codec, &row);
        query->list->targets[i] = row.target;
    }
}

static void target_list_release(void *argument)
{
    struct target_list_query *query = argument;
    event_target_list_free(TAKE(query->list));
}

const struct query_type target_list_query = {
    .bytes = sizeof(struct target_list_query),
    .is_scan = true,
    .is_group_local = true,
    .run = target_list_run,
    .results = target_list_results,
    .release = target_list_release,
};

static enum err target_row_run(struct lane *lane, struct state *state, void *argument)
{
    struct target_row_query *query = argument;
    return state_event_target_read(lane, state, query->target_id, &query->row);
}

static void target_row_arguments(struct codec *codec, void *argument)
{
    struct target_row_query *query = argument;
    codec_number(codec, &query->target_id, UINT64_MAX);
}

static void target_row_results(struct codec *codec, void *argument)
{
    struct target_row_query *query = argument;
    codec_target_row(codec, &query->row);
    codec_number(codec, &query->row.split_position, UINT64_MAX);
}

const struct query_type target_row_query = {
    .bytes = sizeof(struct target_row_query),
    .is_group_local = true,
    .run = target_row_run,
    .arguments = target_row_arguments,
    .results = target_row_results,
};

static enum err target_buckets_run(struct lane *lane, struct state *state, void *argument)
{
    struct target_buckets_query *query = argument;
    AUTO(bucket_page) page = NULL;
    TRY(state_bucket_list(lane, state, NULL, slice_of(NULL, 0), query->after, BUCKETS_EXAMINED_MAX,
                          &page));
    if (page->truncated)
        memcpy(query->next, page->buckets[page->count - 1].name, sizeof query->next);
    page->truncated = false;
    TRY(state_event_filter_buckets(lane, state, query->target_id, page));
    query->page = TAKE(page);
    return OK;
}

static void target_buckets_arguments(struct codec *codec, void *argument)
{
    struct target_buckets_query *query = argument;
    codec_number(codec, &query->target_id, UINT64_MAX);
    query_slice(codec, &query->after);
}

static void target_buckets_results(struct codec *codec, void *argument)
{
    struct target_buckets_query *query = argument;
    query_bucket_page(codec, &query->page, BUCKETS_EXAMINED_MAX);
    codec_text(codec, query->next, sizeof query->next);
}

static void target_buckets_release(void *argument)
{
    struct target_buckets_query *query = argument;
    bucket_page_free(TAKE(query->page));
}

const struct query_type target_buckets_query = {
    .bytes = sizeof(struct target_buckets_query),
    .is_scan = true,
    .run = target_buckets_run,
    .arguments = target_buckets_arguments,
    .results = target_buckets_results,
    .release = target_buckets_release,
};

/* --- events --- */

static enum err event_queue_run(struct lane *lane, struct state *state, void *argument)
{
    struct event_queue_query *query = argument;
    return state_event_queue_read(lane, state, query->target_id, query->max, &query->page);
}

static void event_queue_arguments(struct codec *codec, void *argument)
{
    struct event_queue_query *query = argument;
    codec_number(codec, &query->target_id, UINT64_MAX);
    CODEC_NUMBER(codec, query->max, EVENT_PAGE_MAX);
}

static void event_queue_results(struct codec *codec, void *argument)
{
    struct event_queue_query *query = argument;
    codec_event_page(codec, &query->page, query->max);
}

static void event_queue_release(void *argument)
{
    struct event_queue_query *query = argument;
    event_page_free(TAKE(query->page));
}

const struct query_type event_queue_query = {
    .bytes = sizeof(struct event_queue_query),
    .is_scan = true,
    .is_group_local = true,
    .run = event_queue_run,
    .arguments = event_queue_arguments,
    .results = event_queue_results,
    .release = event_queue_release,
};

static enum err event_feed_run(struct lane *lane, struct state *state, void *argument)
{
    struct event_feed_query *query = argument;
    (void)lane; /* the feed is in memory */
    return event_feed_read(state_event_feed(state), &query->cursor, &query->page, &query->lost);
}

static void event_feed_arguments(struct codec *codec, void *argument)
{
    struct event_feed_query *query = argument;
    CODEC_NUMBER(codec, query->cursor.is_open, 1);
    codec_number(codec, &query->cursor.index, UINT64_MAX);
}

static void event_feed_results(struct codec *codec, void *argument)
{
    struct event_feed_query *query = argument;
    event_feed_arguments(codec, query);
    CODEC_NUMBER(codec, query->lost, 1);
    codec_event_page(codec, &query->page, EVENT_FEED_PAGE_MAX);
}

static void event_feed_release(void *argument)
{
    struct event_feed_query *query = argument;
    event_page_free(TAKE(query->page));
}

const struct query_type event_feed_query = {
    .bytes = sizeof(struct event_feed_query),
    .is_group_local = true,
    .run = event_feed_run,
    .arguments = event_feed_arguments,
    .results = event_feed_results,
    .release = event_feed_release,
};
