/* See meta/event_streams.h. */
#include "meta/event_streams.h"

#include "install_calls.h"
#include "query_event.h"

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

struct event_reader {
    struct meta_client *client;
    uint64_t target_id;
    /* Of the pass over the ranges. The directory is older than every page of the pass, so a range
     * that it lists had left its parent before the parent's page was read. */
    struct range_directory *directory;
    uint32_t next;
    struct key_bound held_through; /* ranges that start up to here wait for the next pass */
    bool has_failed;
    uint64_t failing_since_ns; /* 0: the last complete pass reached every range */
};

struct event_reader *meta_event_reader_new(struct meta_client *client, uint64_t target_id)
{
    struct event_reader *reader = mem_new(struct event_reader);
    reader->client = client;
    reader->target_id = target_id;
    return reader;
}

void meta_event_reader_free(struct event_reader *reader)
{
    if (reader != NULL)
        range_directory_free(reader->directory);
    mem_free(reader);
}

static enum err begin_pass(struct io *io, struct event_reader *reader)
{
    range_directory_free(TAKE(reader->directory));
    TRY(client_ranges(io, reader->client, &reader->directory));
    if (!reader->has_failed)
        reader->failing_since_ns = 0;
    reader->next = 0;
    reader->has_failed = false;
    key_bound_set(&reader->held_through, KEY_POSITION_FIRST);
    return OK;
}

static void hold_through(struct event_reader *reader, struct key_position position)
{
    if (key_position_compare(position, key_bound_position(&reader->held_through)) > 0)
        key_bound_set(&reader->held_through, position);
}

/* I101: hold back the ranges that may have later events for the keys of this queue. */
static enum err hold_successors(struct io *io, struct event_reader *reader,
                                const struct key_range *range, const struct event_page *page)
{
    for (uint32_t i = 0; i < page->count; i++)
        hold_through(reader, (struct key_position){page->events[i].bucket_id, page->events[i].key});
    if (page->count < EVENT_PAGE_MAX || range->next_group == 0)
        return OK;
    struct target_row_query query = {.target_id = reader->target_id};
    TRY(query_soon(io, reader->client, range->group, &target_row_query, &query));
    if (page->events[page->count - 1].position < query.row.split_position)
        hold_through(reader, KEY_POSITION_END);
    return OK;
}

static enum err read_range(struct io *io, struct event_reader *reader,
                           const struct key_range *range, struct event_page **out_page)
{
    struct event_queue_query query = {.target_id = reader->target_id, .max = EVENT_PAGE_MAX};
    TRY(query_soon(io, reader->client, range->group, &event_queue_query, &query));
    AUTO(event_page) page = query.page;
    TRY(hold_successors(io, reader, range, page));
    *out_page = TAKE(page);
    return OK;
}

static void note_failure(struct io *io, struct event_reader *reader)
{
    reader->has_failed = true;
    if (reader->failing_since_ns == 0)
        reader->failing_since_ns = io_now_ns(io);
    if (io_now_ns(io) - reader->failing_since_ns < EVENT_ORDER_WAIT_MS * IO_NS_PER_MS)
        hold_through(reader, KEY_POSITION_END);
}

/* *out_page stays NULL if the rest of the pass has no events. */
static enum err continue_pass(struct io *io, struct event_reader *reader,
                              struct event_queue *out_queue, struct event_page **out_page)
{
    while (reader->directory != NULL && reader->next < reader->directory->count) {
        uint32_t index = reader->next++;
        const struct key_range *range = &reader->directory->entries[index].range;
        struct key_position held = key_bound_position(&reader->held_through);
        if (key_position_compare(held, KEY_POSITION_END) == 0)
            break;
        /* A range that has to wait is read all the same, since it may hold back further ones. */
        bool waits =
            index > 0 && key_position_compare(key_bound_position(&range->start), held) <= 0;
        AUTO(event_page) page = NULL;
        enum err err = read_range(io, reader, range, &page);
        if (index > 0 && err_is_unavailable(err)) {
            note_failure(io, reader);
        } else if (err != OK) {
            range_directory_free(TAKE(reader->directory));
            return err;
        } else if (page->count > 0 && !waits) {
            *out_queue = (struct event_queue){.group = range->group, .index = index};
            *out_page = TAKE(page);
            break;
        }
    }
    return OK;
}

enum err meta_event_reader_next(struct io *io, struct event_reader *reader,
                                struct event_queue *out_queue, struct event_page **out_page)
{
    struct event_queue queue = {.group = META_ROOT_GROUP};
    struct event_page *page = NULL;
    TRY(continue_pass(io, reader, &queue, &page));
    if (page == NULL) {
        TRY(begin_pass(io, reader));
        TRY(continue_pass(io, reader, &queue, &page));
    }
    *out_queue = queue;
    *out_page = page != NULL ? page : event_page_new(0);
    return OK;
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
    } * sources; /* every known group; a parent precedes its children */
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
    watch->sources = mem_resize(watch->sources, (watch->count + 1) * sizeof source);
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
    AUTO(event_page) page = event_page_new(2 * EVENT_PAGE_MAX);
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
