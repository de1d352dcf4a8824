/* See meta/events.h. */
#include "meta/events.h"

#include "calls.h"
#include "meta/features.h"
#include "query_event.h"
#include "seal.h"
#include "state_events.h"

#include <assert.h>
#include <stdlib.h>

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

static enum err find_target(struct io *io, struct meta_client *client, struct slice name,
                            struct target_row *out_row, struct bytes *out_sealed)
{
    if (!event_target_name_is_valid(name))
        return FAIL(ERR_NOT_FOUND, "invalid event target name");
    struct target_find_query query = {.name = name, .value = {.out = out_sealed}};
    TRY(client_query(io, client, &target_find_query, &query));
    *out_row = query.row;
    return OK;
}

enum err meta_event_target_find(struct io *io, struct meta_client *client, struct slice name,
                                struct event_target *out_target, struct bytes *out_config)
{
    AUTO_VALUE(bytes) sealed = {.max = EVENT_SEALED_BYTES_MAX};
    struct target_row row;
    TRY(find_target(io, client, name, &row, &sealed));
    if (out_config != NULL)
        TRY(seal_open_value(client_seal_key(client), name, bytes_slice(&sealed), out_config));
    *out_target = row.target;
    return OK;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct event_target *)a)->name, ((const struct event_target *)b)->name);
}

enum err meta_event_target_list(struct io *io, struct meta_client *client,
                                struct event_target_list **out_list)
{
    struct target_list_query query = {0};
    TRY(client_query(io, client, &target_list_query, &query));
    qsort(query.list->targets, query.list->count, sizeof query.list->targets[0], compare_names);
    *out_list = query.list;
    return OK;
}

enum err meta_event_target_buckets(struct io *io, struct meta_client *client, uint64_t target_id,
                                   uint32_t max, struct bucket_page **out_page)
{
    AUTO(bucket_page) found = mem_new(struct bucket_page);
    found->buckets = mem_alloc_array(max, sizeof *found->buckets);
    char after[META_BUCKET_NAME_BYTES_MAX + 1] = "";
    for (bool more = true; more && !found->truncated;) {
        struct target_buckets_query query = {.target_id = target_id, .after = slice_of_text(after)};
        TRY(client_query(io, client, &target_buckets_query, &query));
        AUTO(bucket_page) page = query.page;
        memcpy(after, query.next, sizeof after);
        more = after[0] != '\0';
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
    AUTO_VALUE(bytes) sealed = {.max = EVENT_SEALED_BYTES_MAX};
    struct target_row row;
    TRY(find_target(io, client, name, &row, &sealed));
    /* Later events stay, so the loop ends while clients keep writing. */
    struct command command = {
        .type = COMMAND_EVENT_DISCARD,
        .discard = {.target_id = row.target.id, .through = row.last_position},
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

enum err meta_event_queue_read(struct io *io, struct meta_client *client, uint64_t target_id,
                               uint32_t max, struct event_page **out_page)
{
    assert(max > 0);
    assert(max <= EVENT_PAGE_MAX);
    struct event_queue_query query = {.target_id = target_id, .max = max};
    TRY(client_query(io, client, &event_queue_query, &query));
    *out_page = query.page;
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

enum err meta_event_feed_read(struct io *io, struct meta_client *client,
                              struct event_cursor *cursor, struct event_page **out_page,
                              bool *out_lost)
{
    struct event_feed_query query = {.cursor = *cursor};
    TRY(client_query(io, client, &event_feed_query, &query));
    *cursor = query.cursor;
    *out_page = query.page;
    *out_lost = query.lost;
    return OK;
}
