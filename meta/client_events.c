/* See meta/events.h. */
#include "meta/events.h"

#include "install_calls.h"
#include "query_event.h"
#include "seal.h"
#include "state_events.h"

#include <assert.h>
#include <stdlib.h>

enum { REMOVE_ATTEMPTS = 16 }; /* rules and targets may change meanwhile */

/* --- backlogs of the other ranges --- */

static uint64_t earlier_ms(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

static void add_backlog(struct event_backlog *total, const struct event_backlog *share)
{
    total->events += share->events;
    total->longest = share->events > total->longest ? share->events : total->longest;
    total->bytes += share->bytes;
    total->delivered += share->delivered;
    total->dropped += share->dropped;
    total->failures += share->failures;
    total->oldest_ms = earlier_ms(total->oldest_ms, share->oldest_ms);
    if (total->failing_since_ms == 0)
        memcpy(total->error, share->error, sizeof total->error);
    total->failing_since_ms = earlier_ms(total->failing_since_ms, share->failing_since_ms);
}

static enum err add_group(struct io *io, struct meta_client *client, uint64_t group,
                          struct event_target *targets, uint32_t count)
{
    struct target_list_query query = {0};
    uint64_t former_ns = client_limit_wait(io, client, group);
    enum err err = client_query_at(io, client, group, &target_list_query, &query);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (!err_is_unavailable(err))
        TRY(err);
    AUTO(event_target_list) list = err == OK ? query.list : NULL;
    for (uint32_t i = 0; i < count; i++) {
        targets[i].backlog.is_partial |= list == NULL;
        for (uint32_t j = 0; list != NULL && j < list->count; j++) {
            if (list->targets[j].id == targets[i].id)
                add_backlog(&targets[i].backlog, &list->targets[j].backlog);
        }
    }
    return OK;
}

/* `targets` are the root's. */
static enum err add_other_ranges(struct io *io, struct meta_client *client,
                                 struct event_target *targets, uint32_t count)
{
    AUTO(range_directory) directory = NULL;
    if (count == 0)
        return OK;
    for (uint32_t i = 0; i < count; i++)
        targets[i].backlog.longest = targets[i].backlog.events;
    TRY(client_ranges(io, client, &directory));
    for (uint32_t i = 1; i < directory->count; i++)
        TRY(add_group(io, client, directory->entries[i].range.group, targets, count));
    return OK;
}

/* --- targets --- */

enum err meta_event_target_put(struct io *io, struct meta_client *client,
                               const struct event_target *target, struct slice config)
{
    struct slice name = slice_of_text(target->name);
    if (!event_target_name_is_valid(name) || target->backlog_max == 0 ||
        target->backlog_max > EVENT_BACKLOG_MAX || target->when_full > EVENT_FULL_DROP ||
        target->type < EVENT_TARGET_WEBHOOK || target->type > EVENT_TARGET_TYPE_MAX)
        return FAIL(ERR_INVALID, "invalid event target");
    if (config.bytes > EVENT_TARGET_CONFIG_BYTES_MAX)
        return FAIL(ERR_LIMIT, "event target configuration too large bytes=%zu", config.bytes);
    AUTO_VALUE(bytes) sealed = {.max = EVENT_SEALED_BYTES_MAX};
    uint8_t nonce[SEAL_NONCE_BYTES];
    io_random(io, nonce, sizeof nonce);
    seal_value(client_seal_key(client), nonce, name, config, &sealed);
    struct command command = {.type = COMMAND_TARGET_PUT,
                              .target = {.target = *target, .sealed = bytes_slice(&sealed)}};
    if (target->revision == 0) /* a range gets it together with the first rule that names it */
        return client_command(io, client, &command);
    return client_command_installed(io, client, &command, CLUSTER_SCOPE);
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
    TRY(add_other_ranges(io, client, &row.target, 1));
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
    AUTO(event_target_list) list = query.list;
    TRY(add_other_ranges(io, client, list->targets, list->count));
    qsort(list->targets, list->count, sizeof list->targets[0], compare_names);
    *out_list = TAKE(list);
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

/* A range that has not installed the target has an empty queue. */
static enum err read_queue(struct io *io, struct meta_client *client, const struct key_range *range,
                           const struct target_row *root, struct target_row *out_row)
{
    struct target_row_query query = {.target_id = root->target.id};
    enum err err = OK;
    if (range->group == META_ROOT_GROUP)
        query.row = *root;
    else
        err = client_query_at(io, client, range->group, &target_row_query, &query);
    *out_row = err == OK ? query.row : (struct target_row){.last_position = 0};
    return err == ERR_NOT_FOUND ? OK : err;
}

struct purge {
    struct target_row root;
    uint64_t discarded;
};

static enum err purge_range(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *context)
{
    struct purge *purge = context;
    struct target_row row;
    TRY(read_queue(io, client, range, &purge->root, &row));
    /* Later events stay, so the loop ends while clients keep writing. */
    struct command command = {
        .type = COMMAND_EVENT_DISCARD,
        .discard = {.target_id = row.target.id, .through = row.last_position},
    };
    for (bool more = row.target.backlog.events > 0; more;) {
        struct result result;
        TRY(client_propose_to(io, client, range->group, &command, &result));
        purge->discarded += result.written.stamp;
        more = result.written.stamp == EVENTS_DISCARDED_PER_ENTRY;
    }
    return OK;
}

enum err meta_event_target_purge(struct io *io, struct meta_client *client, struct slice name,
                                 uint64_t *out_discarded)
{
    AUTO_VALUE(bytes) sealed = {.max = EVENT_SEALED_BYTES_MAX};
    struct purge purge = {.discarded = 0};
    TRY(find_target(io, client, name, &purge.root, &sealed));
    TRY(client_sweep(io, client, KEY_POSITION_FIRST, KEY_POSITION_END, purge_range, &purge));
    *out_discarded = purge.discarded;
    return OK;
}

static enum err check_range_is_empty(struct io *io, struct meta_client *client,
                                     const struct key_range *range, void *context)
{
    struct target_row row;
    TRY(read_queue(io, client, range, context, &row));
    return row.target.backlog.events == 0 ? OK : FAIL(ERR_NOT_EMPTY, "the target has a backlog");
}

/* The version is read first, and the commit checks it, so no rule names the target during the
 * sweep. ERR_STALE. */
static enum err remove_swept(struct io *io, struct meta_client *client, struct command *command)
{
    AUTO_VALUE(scope_copy) cluster = {0};
    AUTO_VALUE(bytes) sealed = {.max = EVENT_SEALED_BYTES_MAX};
    struct target_row row;
    TRY(scope_copy_read(io, client, CLUSTER_SCOPE, &cluster));
    TRY(find_target(io, client, slice_of_text(command->target.target.name), &row, &sealed));
    if (row.target.backlog.buckets > 0)
        return FAIL(ERR_LOCKED, "buckets have rules for the event target");
    TRY(client_sweep(io, client, KEY_POSITION_FIRST, KEY_POSITION_END, check_range_is_empty, &row));
    command->type = COMMAND_TARGET_REMOVE_SWEPT;
    command->target.version = cluster.status.row.version;
    return client_command(io, client, command);
}

enum err meta_event_target_remove(struct io *io, struct meta_client *client, struct slice name)
{
    if (!event_target_name_is_valid(name))
        return FAIL(ERR_NOT_FOUND, "invalid event target name");
    struct command command = {.type = COMMAND_TARGET_REMOVE, .target = {.sealed = {0}}};
    memcpy(command.target.target.name, name.data, name.bytes);
    struct result result;
    enum err err = client_propose(io, client, &command, &result);
    if (err != ERR_MOVED)
        return err;
    for (unsigned i = 0; i < REMOVE_ATTEMPTS; i++) {
        err = remove_swept(io, client, &command);
        if (err != ERR_STALE)
            return err;
    }
    return FAIL(ERR_BUSY, "targets or notification rules keep changing");
}

/* --- queues --- */

enum err meta_event_report_access(struct io *io, struct meta_client *client,
                                  const struct event *event)
{
    struct command command = {.type = COMMAND_EVENT_ACCESS, .event = *event};
    struct result result;
    return client_propose(io, client, &command, &result);
}

/* --- rules --- */

enum err meta_event_rules_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                              const struct event_rules *rules)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    if (rules->count > 0)
        TRY(event_rules_encode(&value, rules));
    return meta_bucket_config_put(io, client, bucket_id, BUCKET_CONFIG_NOTIFICATION,
                                  bytes_slice(&value));
}
