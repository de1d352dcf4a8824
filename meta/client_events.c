/* See meta/events.h. */
#include "meta/events.h"

#include "calls.h"
#include "event_feed.h"
#include "meta/features.h"
#include "seal.h"
#include "state_events.h"

#include <assert.h>
#include <stdlib.h>

enum { BUCKETS_PAGE = 1000 };

static enum err propose(struct io *io, struct meta_client *client, const struct command *command,
                        struct result *out_result)
{
    TRY(client_require_level(io, client, FEATURE_LEVEL_8));
    return client_propose(io, client, command, out_result);
}

/* --- targets --- */

enum err meta_event_target_put(struct io *io, struct meta_client *client,
                               const struct event_target *target, struct slice config)
{
    struct slice name = slice_of_text(target->name);
    if (!event_target_name_is_valid(name) || target->backlog_max == 0 ||
        target->backlog_max > EVENT_BACKLOG_MAX || target->when_full > EVENT_FULL_DROP ||
        (target->type != EVENT_TARGET_WEBHOOK && target->type != EVENT_TARGET_NATS))
        return FAIL(ERR_INVALID, "invalid event target");
    if (config.bytes > EVENT_TARGET_CONFIG_BYTES_MAX)
        return FAIL(ERR_LIMIT, "event target configuration too large bytes=%zu", config.bytes);
    AUTO_VALUE(bytes) sealed = {.max = EVENT_SEALED_BYTES_MAX};
    uint8_t nonce[SEAL_NONCE_BYTES];
    io_random(io, nonce, sizeof nonce);
    seal_value(client_seal_key(client), nonce, name, config, &sealed);
    struct command command = {.type = COMMAND_TARGET_PUT,
                              .target = {.target = *target, .sealed = bytes_slice(&sealed)}};
    struct result result;
    return propose(io, client, &command, &result);
}

struct target_find {
    struct slice name;
    struct target_row row;
    struct bytes sealed;
};

static void target_find_deinit(struct target_find *find)
{
    bytes_deinit(&find->sealed);
}

static enum err target_find_read(struct lane *lane, struct state *state, void *argument)
{
    struct target_find *find = argument;
    return state_event_target_find(lane, state, find->name, &find->row, &find->sealed);
}

static enum err find_target(struct io *io, struct meta_client *client, struct target_find *find)
{
    if (!event_target_name_is_valid(find->name))
        return FAIL(ERR_NOT_FOUND, "invalid event target name");
    find->sealed.max = EVENT_SEALED_BYTES_MAX;
    return client_read(io, client, target_find_read, find, false);
}

enum err meta_event_target_find(struct io *io, struct meta_client *client, struct slice name,
                                struct event_target *out_target, struct bytes *out_config)
{
    AUTO_VALUE(target_find) find = {.name = name};
    TRY(find_target(io, client, &find));
    if (out_config != NULL)
        TRY(seal_open_value(client_seal_key(client), name, bytes_slice(&find.sealed), out_config));
    *out_target = find.row.target;
    return OK;
}

static enum err target_list_read(struct lane *lane, struct state *state, void *argument)
{
    return state_event_target_list(lane, state, argument);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct event_target *)a)->name, ((const struct event_target *)b)->name);
}

enum err meta_event_target_list(struct io *io, struct meta_client *client,
                                struct event_target_list **out_list)
{
    AUTO(event_target_list) list = mem_new(struct event_target_list);
    TRY(client_read(io, client, target_list_read, list, false));
    qsort(list->targets, list->count, sizeof list->targets[0], compare_names);
    *out_list = TAKE(list);
    return OK;
}

struct bucket_filter {
    uint64_t target_id;
    struct bucket_page *page;
};

static enum err bucket_filter_read(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_filter *filter = argument;
    return state_event_filter_buckets(lane, state, filter->target_id, filter->page);
}

enum err meta_event_target_buckets(struct io *io, struct meta_client *client, uint64_t target_id,
                                   uint32_t max, struct bucket_page **out_page)
{
    AUTO(bucket_page) found = mem_new(struct bucket_page);
    found->buckets = mem_alloc_array(max, sizeof *found->buckets);
    char after[META_BUCKET_NAME_BYTES_MAX + 1] = "";
    for (bool more = true; more && !found->truncated;) {
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(io, client, slice_of(NULL, 0), slice_of_text(after), BUCKETS_PAGE,
                             &page));
        more = page->truncated;
        if (more)
            memcpy(after, page->buckets[page->count - 1].name, sizeof after);
        struct bucket_filter filter = {.target_id = target_id, .page = page};
        TRY(client_read(io, client, bucket_filter_read, &filter, false));
        for (uint32_t i = 0; i < page->count && !found->truncated; i++) {
            found->truncated = found->count == max;
            if (!found->truncated)
                found->buckets[found->count++] = page->buckets[i];
        }
    }
    *out_page = TAKE(found);
    return OK;
}

enum err meta_event_target_purge(struct io *io, struct meta_client *client, struct slice name,
                                 uint64_t *out_discarded)
{
    AUTO_VALUE(target_find) find = {.name = name};
    TRY(find_target(io, client, &find));
    /* Later events stay, so the loop ends while clients keep writing. */
    struct command command = {
        .type = COMMAND_EVENT_DISCARD,
        .discard = {.target_id = find.row.target.id, .through = find.row.last_position},
    };
    uint64_t discarded = 0;
    struct result result;
    do {
        TRY(propose(io, client, &command, &result));
        discarded += result.written.stamp;
    } while (result.written.stamp == EVENTS_DISCARDED_PER_ENTRY);
    *out_discarded = discarded;
    return OK;
}

enum err meta_event_target_remove(struct io *io, struct meta_client *client, struct slice name)
{
    if (!event_target_name_is_valid(name))
        return FAIL(ERR_NOT_FOUND, "invalid event target name");
    struct command command = {.type = COMMAND_TARGET_REMOVE, .target = {.sealed = {0}}};
    memcpy(command.target.target.name, name.data, name.bytes);
    struct result result;
    return propose(io, client, &command, &result);
}

/* --- queues --- */

struct queue_read {
    uint64_t target_id;
    uint32_t max;
    struct event_page *page;
};

static enum err queue_read(struct lane *lane, struct state *state, void *argument)
{
    struct queue_read *read = argument;
    return state_event_queue_read(lane, state, read->target_id, read->max, &read->page);
}

enum err meta_event_queue_read(struct io *io, struct meta_client *client, uint64_t target_id,
                               uint32_t max, struct event_page **out_page)
{
    assert(max > 0);
    assert(max <= EVENT_PAGE_MAX);
    struct queue_read read = {.target_id = target_id, .max = max};
    TRY(client_read(io, client, queue_read, &read, false));
    *out_page = read.page;
    return OK;
}

enum err meta_event_ack(struct io *io, struct meta_client *client, const struct event_ack *ack)
{
    assert(ack->count <= EVENT_PAGE_MAX);
    assert(ack->error.bytes <= EVENT_ERROR_BYTES_MAX);
    struct result result;
    return propose(io, client, &(struct command){.type = COMMAND_EVENT_ACK, .ack = *ack}, &result);
}

enum err meta_event_report_access(struct io *io, struct meta_client *client,
                                  const struct event *event)
{
    struct command command = {.type = COMMAND_EVENT_ACCESS, .event = *event};
    struct result result;
    return propose(io, client, &command, &result);
}

/* --- rules --- */

enum err meta_event_rules_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                              const struct event_rules *rules)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(client_require_level(io, client, FEATURE_LEVEL_8));
    if (rules->count > 0)
        TRY(event_rules_encode(&value, rules));
    return meta_bucket_config_put(io, client, bucket_id, BUCKET_CONFIG_NOTIFICATION,
                                  bytes_slice(&value));
}

/* --- the feed --- */

struct feed_read {
    struct event_cursor *cursor;
    struct event_page **page;
    bool *lost;
};

static enum err feed_read(struct lane *lane, struct state *state, void *argument)
{
    (void)lane;
    struct feed_read *read = argument;
    return event_feed_read(state_event_feed(state), read->cursor, read->page, read->lost);
}

enum err meta_event_feed_read(struct io *io, struct meta_client *client,
                              struct event_cursor *cursor, struct event_page **out_page,
                              bool *out_lost)
{
    bool lost = false;
    struct feed_read read = {.cursor = cursor, .page = out_page, .lost = &lost};
    TRY(client_read(io, client, feed_read, &read, true));
    *out_lost = lost;
    return OK;
}
