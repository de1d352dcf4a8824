/* See meta/event_streams.h. */
#include "meta/event_streams.h"

#include "base/array.h"
#include "event_feed.h"
#include "install_calls.h"
#include "query_event.h"
#include "query_split.h"

#include <assert.h>

/* Nothing works without the root, so there is no point in giving up on it early. */
static enum err query_soon(struct io *io, struct meta_client *client, uint64_t group,
                           const struct query_type *type, void *query)
{
    if (group == META_ROOT_GROUP)
        return client_query_at(io, client, group, type, query);
    uint64_t former_ns = client_limit_wait(io, client, group);
    enum err err = client_query_at(io, client, group, type, query);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    return err;
}

/* --- queues --- */

enum err meta_event_range_targets(struct io *io, struct meta_client *client, uint64_t group,
                                  struct event_target_list **out_list)
{
    struct target_list_query query = {0};
    TRY(client_query_at(io, client, group, &target_list_query, &query));
    *out_list = query.list;
    return OK;
}

static enum err read_page(struct io *io, struct meta_client *client, uint64_t group,
                          uint64_t target_id, struct event_page **out_page)
{
    struct event_queue_query query = {.target_id = target_id, .max = EVENT_PAGE_MAX};
    TRY(query_soon(io, client, group, &event_queue_query, &query));
    *out_page = query.page;
    return OK;
}

/* ERR_WOULD_BLOCK: `group` may have events of keys from `start` on. The end of the range that asks
 * does not matter, since it also has events of keys that it has passed on. Sets *out_parent to the
 * group's own parent. */
static enum err check_ancestor(struct io *io, struct meta_client *client, uint64_t group,
                               uint64_t target_id, struct key_position start, uint64_t *out_parent)
{
    AUTO(event_page) page = NULL;
    TRY(read_page(io, client, group, target_id, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        const struct event *event = &page->events[i];
        if (key_position_compare((struct key_position){event->bucket_id, event->key}, start) >= 0)
            return ERR_WOULD_BLOCK;
    }
    if (page->count == EVENT_PAGE_MAX) {
        struct target_row_query target = {.target_id = target_id};
        TRY(query_soon(io, client, group, &target_row_query, &target));
        if (page->events[page->count - 1].position < target.row.split_position)
            return ERR_WOULD_BLOCK;
    }
    struct bounds_query bounds = {0};
    TRY(query_soon(io, client, group, &bounds_query, &bounds));
    *out_parent = bounds.bounds.parent;
    return OK;
}

static bool is_listed(const struct range_directory *directory, uint64_t group)
{
    for (uint32_t i = 0; i < directory->count; i++) {
        if (directory->entries[i].range.group == group)
            return true;
    }
    return false;
}

/* Ancestors precede a range in key order. Where the chain of parents breaks, because a group is
 * down or a recovery has replaced it, every earlier range counts as one. */
static enum err check_ancestors(struct io *io, struct meta_client *client, uint64_t target_id,
                                const struct bounds *bounds, bool *out_has_skipped)
{
    AUTO(range_directory) directory = NULL;
    TRY(client_ranges(io, client, &directory));
    uint64_t wanted = is_listed(directory, bounds->parent) ? bounds->parent : 0;
    for (uint32_t i = directory->count; i-- > 0;) {
        const struct key_range *range = &directory->entries[i].range;
        if (key_bound_compare(&range->start, &bounds->range.start) >= 0 ||
            (wanted != 0 && range->group != wanted))
            continue;
        uint64_t parent = 0;
        enum err err = check_ancestor(io, client, range->group, target_id,
                                      key_bound_position(&bounds->range.start), &parent);
        if (range->group == META_ROOT_GROUP || !err_is_unavailable(err))
            TRY(err);
        *out_has_skipped |= err != OK;
        wanted = wanted != 0 && is_listed(directory, parent) ? parent : 0;
    }
    return OK;
}

/* I101. Ancestors get no new events for the range's keys, so a range that has delivered an event
 * need never ask again. */
static enum err await_order(struct io *io, struct meta_client *client, struct event_queue *queue)
{
    struct target_row_query target = {.target_id = queue->target_id};
    TRY(query_soon(io, client, queue->group, &target_row_query, &target));
    if (target.row.target.backlog.delivered > 0)
        return OK;
    struct bounds_query bounds = {0};
    bool has_skipped = false;
    TRY(query_soon(io, client, queue->group, &bounds_query, &bounds));
    enum err err = check_ancestors(io, client, queue->target_id, &bounds.bounds, &has_skipped);
    if (!has_skipped)
        queue->failing_since_ns = 0;
    else if (queue->failing_since_ns == 0)
        queue->failing_since_ns = io_now_ns(io);
    TRY(err);
    bool waits =
        has_skipped && io_now_ns(io) - queue->failing_since_ns < EVENT_ORDER_WAIT_MS * IO_NS_PER_MS;
    return waits ? ERR_WOULD_BLOCK : OK;
}

enum err meta_event_queue_read(struct io *io, struct meta_client *client, struct event_queue *queue,
                               struct event_page **out_page)
{
    if (!queue->is_in_order && queue->group != META_ROOT_GROUP)
        TRY(await_order(io, client, queue));
    queue->is_in_order = true;
    return read_page(io, client, queue->group, queue->target_id, out_page);
}

enum err meta_event_ack(struct io *io, struct meta_client *client, uint64_t group,
                        const struct event_ack *ack)
{
    assert(ack->count <= EVENT_PAGE_MAX);
    assert(ack->error.bytes <= EVENT_ERROR_BYTES_MAX);
    struct command command = {.type = COMMAND_EVENT_ACK, .ack = *ack};
    struct result result;
    return client_propose_to(io, client, group, &command, &result);
}

/* --- the feed --- */

struct event_watch {
    struct meta_client *client;
    uint64_t scope;
    uint64_t version; /* of the directory that `sources` reflects */
    struct source {
        uint64_t group;
        bool is_watched; /* it has owned keys of the scope since the watch was opened */
        struct event_cursor cursor;
    } *sources; /* every known group; a parent precedes its children */
    uint32_t count;
};

void meta_event_watch_free(struct event_watch *watch)
{
    if (watch != NULL)
        mem_free(watch->sources);
    mem_free(watch);
}

static struct source *find_source(struct event_watch *watch, uint64_t group)
{
    for (uint32_t i = 0; i < watch->count; i++) {
        if (watch->sources[i].group == group)
            return &watch->sources[i];
    }
    return NULL;
}

static struct source *add_source(struct event_watch *watch, struct source source)
{
    ARRAY_RESIZE(watch->sources, watch->count + 1);
    watch->sources[watch->count] = source;
    return &watch->sources[watch->count++];
}

/* The groups that are new since the last call directly follow their ancestor in the directory. Each
 * is read from its first entry, and watched even if it has passed the keys on already. */
static enum err follow_splits(struct io *io, struct event_watch *watch)
{
    AUTO(range_directory) directory = NULL;
    TRY(client_ranges(io, watch->client, &directory));
    bool is_watched = false;
    for (uint32_t i = 0; directory->version != watch->version && i < directory->count; i++) {
        const struct key_range *range = &directory->entries[i].range;
        const struct source *source = find_source(watch, range->group);
        is_watched &=
            key_position_compare(key_bound_position(&range->start), scope_end(watch->scope)) < 0;
        if (source == NULL)
            source = add_source(watch, (struct source){.group = range->group,
                                                       .is_watched = is_watched,
                                                       .cursor = {.is_open = true}});
        is_watched = source->is_watched;
    }
    watch->version = directory->version;
    return OK;
}

static enum err read_source(struct io *io, struct event_watch *watch, struct source *source,
                            struct event_page *page, bool *lost)
{
    struct event_feed_query query = {.cursor = source->cursor};
    if (source->cursor.is_open)
        TRY(query_soon(io, watch->client, source->group, &event_feed_query, &query));
    else
        TRY(client_query_at(io, watch->client, source->group, &event_feed_query, &query));
    AUTO(event_page) part = query.page;
    event_page_add_all(page, part);
    source->cursor = query.cursor;
    *lost |= query.lost;
    return OK;
}

enum err meta_event_watch_open(struct io *io, struct meta_client *client, uint64_t bucket_id,
                               struct event_watch **out_watch)
{
    AUTO(event_watch) watch = mem_new(struct event_watch);
    AUTO(range_directory) directory = NULL;
    AUTO(event_page) none = event_page_new(EVENT_PAGE_MAX);
    bool lost = false;
    TRY(client_ranges(io, client, &directory));
    *watch =
        (struct event_watch){.client = client, .scope = bucket_id, .version = directory->version};
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct key_range *range = &directory->entries[i].range;
        struct source *source = add_source(
            watch, (struct source){.group = range->group,
                                   .is_watched = key_range_meets_scope(range, bucket_id)});
        if (source->is_watched)
            TRY(read_source(io, watch, source, none, &lost));
    }
    *out_watch = TAKE(watch);
    return OK;
}

/* It stops after a full page, so that no child's event overtakes one of its parent. */
enum err meta_event_watch_read(struct io *io, struct event_watch *watch,
                               struct event_page **out_page, bool *out_lost)
{
    AUTO(event_page) page = event_page_new(EVENT_PAGE_MAX + EVENT_FEED_PAGE_MAX);
    bool lost = false;
    TRY(follow_splits(io, watch));
    for (uint32_t i = 0; i < watch->count && page->count < EVENT_PAGE_MAX; i++) {
        struct source *source = &watch->sources[i];
        enum err err = source->is_watched ? read_source(io, watch, source, page, &lost) : OK;
        if (source->group == META_ROOT_GROUP || !err_is_unavailable(err))
            TRY(err);
    }
    TRY(event_page_finish(page));
    *out_page = TAKE(page);
    *out_lost = lost;
    return OK;
}
