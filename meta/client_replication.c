/* See meta/replication.h and meta/replication_receive.h. */
#include "meta/replication_receive.h"

#include "client_core.h"
#include "install_calls.h"
#include "query_replication.h"

enum err meta_bucket_read_only_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                   bool is_read_only)
{
    return meta_bucket_config_put(io, client, bucket_id, BUCKET_CONFIG_READ_ONLY,
                                  slice_first(SLICE_LITERAL("\1"), is_read_only));
}

/* --- for the worker of a range --- */

enum err meta_replication_of_range(struct io *io, struct meta_client *client, uint64_t group,
                                   uint64_t bucket_id, struct range_replication *replication)
{
    struct links_query query = {.bucket_id = bucket_id, .now_ms = io_wall_ms(io)};
    TRY(client_query_at(io, client, group, &own_links_query, &query));
    range_replication_deinit(replication);
    *replication = query.replication;
    return OK;
}

enum err meta_replication_step(struct io *io, struct meta_client *client, uint64_t group,
                               uint64_t bucket_id)
{
    struct command command = {.type = COMMAND_REPLICATION_STEP, .bucket_id = bucket_id};
    return client_propose_to(io, client, group, &command, &(struct result){0});
}

enum err meta_replication_queue(struct io *io, struct meta_client *client, uint64_t group,
                                const struct queue_query *query, struct replication_page **out_page)
{
    assert(query->max >= 1);
    assert(query->max <= REPLICATION_PAGE_MAX);
    struct queue_page_query asked = {.queue = *query};
    uint64_t read_ms = io_wall_ms(io); /* first: rule 7 of tests/models/replication.h */
    TRY(client_query_at(io, client, group, &own_queue_query, &asked));
    asked.page->read_ms = read_ms;
    *out_page = asked.page;
    return OK;
}

enum err meta_replication_key_queue(struct io *io, struct meta_client *client,
                                    const struct queue_query *query,
                                    struct replication_page **out_page)
{
    uint64_t group = client_route(io, client, (struct key_position){query->bucket_id, query->key});
    return meta_replication_queue(io, client, group, query, out_page);
}

/* A text that fits its field, and ends between two characters. */
static struct slice clip_reason(struct slice reason)
{
    size_t bytes =
        slice_first(slice_first(reason, slice_find(reason, 0)), REPLICATION_REASON_BYTES_MAX).bytes;
    while (bytes > 1 && bytes < reason.bytes && (reason.data[bytes] & 0xc0) == 0x80)
        bytes--;
    return bytes == 0 && reason.bytes > 0 ? SLICE_LITERAL("?") : slice_first(reason, bytes);
}

enum err meta_replication_report(struct io *io, struct meta_client *client, uint64_t group,
                                 const struct replication_report *report)
{
    assert(report->count <= REPLICATION_PAGE_MAX);
    AUTO_VALUE(command) command = {.type = COMMAND_REPLICATION_REPORT, .report = *report};
    struct replication_result *results = mem_alloc_array(report->count, sizeof *results);
    command.memory = command.report.results = results;
    command.report.error = clip_reason(report->error);
    for (uint32_t i = 0; i < report->count; i++) {
        TRY(client_check_key(report->results[i].key));
        results[i] = report->results[i];
        results[i].reason = clip_reason(results[i].reason);
    }
    return client_propose_to(io, client, group, &command, &(struct result){0});
}

/* --- status (rule 14) --- */

struct status_sweep {
    uint64_t bucket_id;
    uint32_t count;
    struct link_status *of;
    bool disagrees[REPLICATION_LINKS_MAX];
};

static void add_report(struct link_report *sum, const struct link_report *part, bool *disagrees)
{
    if (sum->peer.incarnation == 0)
        sum->peer = part->peer;
    /* A range that has not heard of the target has had nothing confirmed either. */
    *disagrees |= part->selection != sum->selection ||
                  (part->peer.incarnation != 0 && part->peer.incarnation != sum->peer.incarnation);
    sum->is_copying |= part->is_copying;
    sum->backlog.versions += part->backlog.versions;
    sum->backlog.bytes += part->backlog.bytes;
    sum->backlog.failed += part->backlog.failed;
    sum->backlog.deletions += part->backlog.deletions;
    sum->unsent_deleted += part->unsent_deleted;
    sum->is_ahead |= part->is_ahead;
    if (part->oldest_write_ms < sum->oldest_write_ms)
        sum->oldest_write_ms = part->oldest_write_ms;
    if (part->oldest_ms < sum->oldest_ms)
        sum->oldest_ms = part->oldest_ms;
    if (part->error[0] != '\0' && (sum->error[0] == '\0' || part->error_ms < sum->error_ms)) {
        memcpy(sum->error, part->error, sizeof sum->error);
        sum->error_ms = part->error_ms;
    } else if (sum->error[0] == '\0' && part->error_ms > sum->error_ms) {
        sum->error_ms = part->error_ms;
    }
}

static enum err add_range(struct io *io, struct meta_client *client, const struct key_range *range,
                          void *context)
{
    struct status_sweep *sweep = context;
    struct links_query query = {.bucket_id = sweep->bucket_id, .now_ms = io_wall_ms(io)};
    TRY(client_query_in(io, client, range, &swept_links_query, &query));
    AUTO_VALUE(range_replication) replication = query.replication;
    for (uint32_t i = 0; i < sweep->count; i++) {
        struct link_report *sum = &sweep->of[i].sum;
        uint32_t at = 0;
        while (at < replication.link_count && replication.links[at].id != sum->id)
            at++;
        if (at < replication.link_count)
            add_report(sum, &replication.links[at], &sweep->disagrees[i]);
        else
            sweep->disagrees[i] = true;
    }
    return OK;
}

static void skip_range(const struct key_range *range, void *context)
{
    (void)range;
    struct status_sweep *sweep = context;
    for (uint32_t i = 0; i < sweep->count; i++)
        sweep->of[i].has_skipped = true;
}

enum err meta_replication_status(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 const struct replication_config *config,
                                 struct link_status out_statuses[REPLICATION_LINKS_MAX])
{
    struct status_sweep sweep = {
        .bucket_id = bucket_id, .count = config->link_count, .of = out_statuses};
    uint64_t begun_ms = io_wall_ms(io);
    for (uint32_t i = 0; i < sweep.count; i++)
        sweep.of[i] = (struct link_status){
            .sum = {.id = config->links[i].id,
                    .selection = replication_selection(config, &config->links[i]),
                    .oldest_ms = UINT64_MAX,
                    .oldest_write_ms = UINT64_MAX}};
    if (sweep.count == 0)
        return OK;
    TRY(client_sweep_available(io, client, scope_start(bucket_id), scope_end(bucket_id), add_range,
                               skip_range, &sweep));
    for (uint32_t i = 0; i < sweep.count; i++) {
        struct link_status *status = &sweep.of[i];
        uint64_t oldest_ms = status->sum.oldest_ms < begun_ms ? status->sum.oldest_ms : begun_ms;
        status->is_complete =
            !status->has_skipped && !status->sum.is_copying && !sweep.disagrees[i];
        if (!status->is_complete || oldest_ms <= REPLICATION_TOLERANCE_MS)
            continue;
        status->up_to_ms = oldest_ms - REPLICATION_TOLERANCE_MS;
        status->is_drained = status->sum.oldest_ms == UINT64_MAX;
    }
    return OK;
}

/* --- failures --- */

struct failure_sweep {
    struct queue_query queue; /* `max` is what the page still has room for */
    struct replication_page *page;
};

static enum err add_failures(struct io *io, struct meta_client *client,
                             const struct key_range *range, void *context)
{
    struct failure_sweep *sweep = context;
    struct queue_page_query query = {.queue = sweep->queue};
    TRY(client_query_in(io, client, range, &swept_queue_query, &query));
    AUTO(replication_page) part = query.page;
    bytes_append(&sweep->page->encoded, bytes_slice(&part->encoded));
    sweep->page->count += part->count;
    sweep->page->truncated |= part->truncated;
    sweep->queue.max -= part->count;
    return OK;
}

static void skip_failures(const struct key_range *range, void *context)
{
    (void)range;
    ((struct failure_sweep *)context)->page->truncated = true;
}

enum err meta_replication_failures(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                   uint64_t link_id, uint32_t max,
                                   struct replication_page **out_page)
{
    assert(max <= REPLICATION_PAGE_MAX);
    AUTO(replication_page) page = replication_page_new();
    struct failure_sweep sweep = {
        .queue = {.bucket_id = bucket_id, .link_id = link_id, .has_failed = true, .max = max},
        .page = page};
    TRY(client_sweep_available(io, client, scope_start(bucket_id), scope_end(bucket_id),
                               add_failures, skip_failures, &sweep));
    TRY(replication_page_decode(page));
    *out_page = TAKE(page);
    return OK;
}

/* --- receiving --- */

enum err meta_replication_receive(struct io *io, struct meta_client *client,
                                  const struct received_change *change,
                                  const struct rename_copy *contents, bool *out_is_stored)
{
    TRY(client_check_key(change->key));
    if (change->attributes.bytes > META_ATTRIBUTES_BYTES_MAX ||
        change->tags.bytes > META_TAGS_BYTES_MAX || change->acl.bytes > META_ACL_BYTES_MAX ||
        change->read_ms > INT64_MAX)
        return FAIL(ERR_INVALID, "a received change is too large");
    AUTO_VALUE(command)
    command = {.type = contents != NULL ? COMMAND_REPLICATION_RECEIVE : COMMAND_REPLICATION_UPDATE,
               .receive = {.change = *change, .has_contents = contents != NULL}};
    if (contents != NULL) {
        struct command_receive *receive = &command.receive;
        TRY(client_describe_put(&contents->put, &command, &receive->put));
        receive->put.attributes = receive->put.tags = slice_of(NULL, 0); /* `change` has them */
        receive->intent = contents->intent;
        receive->has_parts = contents->has_parts;
    }
    struct result result;
    TRY(client_propose(io, client, &command, &result));
    *out_is_stored = result.deleted;
    return OK;
}
