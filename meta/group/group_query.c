/* The side of group_query.h that asks. */
#include "group_query.h"

#include "group_hosts.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "group_space.h"
#include "runtime/deadline.h"
#include "server_core.h"

enum { BATCH_BYTES_MAX = 256 << 10 }; /* before its last query */
static_assert(BATCH_BYTES_MAX + QUERY_REQUEST_BYTES_MAX + 1024 <= META_REQUEST_BYTES_MAX);
#define PAGE_NS (5 * IO_NS_PER_S)
#define STALL_NS (200 * IO_NS_PER_MS)

void remote_queries_walk(struct codec *codec, struct remote_queries *queries)
{
    codec_count(codec, &queries->count, REMOTE_QUERIES_MAX, 1);
    for (uint32_t i = 0; i < queries->count; i++)
        codec_slice(codec, &queries->of[i], QUERY_REQUEST_BYTES_MAX);
}

void remote_query_results_walk(struct codec *codec, struct remote_query_results *results)
{
    codec_count(codec, &results->count, REMOTE_QUERIES_MAX, 1);
    for (uint32_t i = 0; i < results->count; i++) {
        struct remote_query_result *result = &results->of[i];
        CODEC_NUMBER(codec, result->err, UINT8_MAX);
        if (result->err != OK)
            continue;
        codec_number(codec, &result->paged_id, UINT64_MAX);
        if (result->paged_id == 0)
            codec_slice(codec, &result->bytes, REMOTE_QUERY_PAGE_BYTES);
    }
}

/* --- batches --- */

static bool is_catching_up(const struct meta_group *group, const struct meta_server *reader)
{
    return group->forward.replica_is_new &&
           reader->applied + GROUP_LAG_MAX < group->forward.leader_index;
}

void group_query_note_index(struct meta_group *group, uint64_t index)
{
    const struct meta_server *reader = group_reader(group);
    group->forward.was_current |= reader != NULL && reader->applied + GROUP_LAG_MAX >= index;
    group->forward.leader_index = index;
    if (reader != NULL)
        group->forward.replica_is_new = is_catching_up(group, reader);
}

/* A host that waits only for its own drive can serve through the leader. One that is full, cut off
 * or still catching up after its start is not ready. */
static bool waits_for_drive(const struct meta_group *group)
{
    const struct meta_server *reader = group_reader(group);
    if (reader == NULL || !group_replica_has_space(reader))
        return false;
    bool has_backlog = !list_empty(&reader->writes) || reader->applied < reader->committed;
    return reader->log_speed.slowness.holds || (group->forward.was_current && has_backlog);
}

static bool may_bypass(const struct meta_group *group, struct call *call)
{
    const struct remote_query *remote = read_of(call)->remote;
    return remote != NULL &&
           (group->range != NULL || !remote->type->tests_root_replica || waits_for_drive(group));
}

void group_query_watch_replica(struct meta_server *server, uint64_t now_ns)
{
    struct meta_group *group = server->group;
    struct group_forward *forward = &group->forward;
    if (group_leading_host(group) == NULL || list_empty(&server->reads))
        return;
    if (server->applied >= forward->awaited_index) {
        struct call *first = CONTAINER_OF(list_first(&server->reads), struct call, node);
        forward->awaited_index = read_of(first)->index;
        forward->awaited_since_ns = now_ns;
    }
    if (now_ns - forward->awaited_since_ns < STALL_NS)
        return;
    forward->stalled_index = forward->awaited_index;
    LIST_EACH(struct call, call, &server->reads, node)
    {
        if (may_bypass(group, call))
            call_move(call, &server->reads, &group->inbox);
    }
    group_wake(group);
}

static bool is_stalled(const struct meta_group *group)
{
    const struct meta_server *reader = group_reader(group);
    return reader != NULL && reader->applied < group->forward.stalled_index;
}

static bool sends_all_queries(const struct meta_group *group)
{
    const struct meta_server *reader = group_reader(group);
    return atomic_load(&group->encodes_queries) || reader == NULL || is_catching_up(group, reader);
}

bool group_query_is_remote(const struct meta_group *group, struct call *call)
{
    return call->kind == CALL_READ && read_of(call)->remote != NULL &&
           (sends_all_queries(group) || (is_stalled(group) && may_bypass(group, call)));
}

static bool belongs_in_batch(const struct meta_group *group, struct call *call, bool scans)
{
    return group_query_is_remote(group, call) && read_of(call)->remote->type->is_scan == scans;
}

bool group_has_queries(const struct meta_group *group, bool scans)
{
    if (!sends_all_queries(group) && !is_stalled(group))
        return false;
    LIST_EACH(struct call, call, &group->inbox, node)
    {
        if (belongs_in_batch(group, call, scans))
            return true;
    }
    return false;
}

static void add_to_batch(struct meta_group *group, struct query_batch *batch, struct call *call)
{
    struct read_call *read = read_of(call);
    read->ticket = batch->ticket;
    read->remote->is_sent = true;
    read->remote->position = batch->count++;
    if (call->deadline_ns > batch->deadline_ns)
        batch->deadline_ns = call->deadline_ns;
    list_push_back(&group->forward.asking, &call->node);
}

void group_query_batch_fill(struct meta_group *group, bool scans, struct query_batch *batch)
{
    struct bytes requests[REMOTE_QUERIES_MAX];
    struct remote_queries queries = {0};
    size_t bytes = 0;
    batch->ticket = ++group->forward.round;
    LIST_EACH(struct call, call, &group->inbox, node)
    {
        if (batch->count == (scans ? 1 : REMOTE_QUERIES_MAX) || bytes > BATCH_BYTES_MAX)
            break;
        if (!belongs_in_batch(group, call, scans))
            continue;
        list_remove(&group->inbox, &call->node);
        const struct remote_query *remote = read_of(call)->remote;
        struct bytes *request = &requests[batch->count];
        *request = (struct bytes){.max = QUERY_REQUEST_BYTES_MAX};
        enum err err = query_encode(remote->type, remote->query, request);
        if (err != OK) {
            bytes_deinit(request);
            group_answer(group, call, err);
            continue;
        }
        queries.of[queries.count++] = bytes_slice(request);
        bytes += request->bytes;
        add_to_batch(group, batch, call);
    }
    batch->fields.max = META_REQUEST_BYTES_MAX;
    struct codec codec = codec_writer(&batch->fields);
    remote_queries_walk(&codec, &queries);
    for (uint32_t i = 0; i < queries.count; i++)
        bytes_deinit(&requests[i]);
}

/* ERR_CLOSED: send the batch again. */
static enum err decode_results(const struct query_batch *batch, enum err err,
                               const struct remote_answer *answer,
                               struct remote_query_results *results)
{
    if (err != OK || answer->verdict != OK)
        return ERR_CLOSED;
    struct codec codec = codec_reader(bytes_slice(&answer->fields));
    remote_query_results_walk(&codec, results);
    if (codec_finish(&codec, "query results") != OK || results->count != batch->count)
        return ERR_CLOSED;
    return OK;
}

static void deliver(struct meta_group *group, const struct query_batch *batch, struct call *call,
                    const struct remote_query_result *result)
{
    struct read_call *read = read_of(call);
    read->server = NULL;
    read->remote->host = batch->host;
    read->remote->paged_id = result->paged_id;
    if (result->bytes.bytes > 0)
        bytes_append(&read->remote->result, result->bytes);
    counter_add(group->remote_queries_total, 1);
    group_answer(group, call, result->err);
}

bool group_query_batch_settle(struct meta_group *group, const struct query_batch *batch,
                              enum err err, const struct remote_answer *answer)
{
    struct remote_query_results results = {0};
    err = decode_results(batch, err, answer, &results);
    bool repeats = false;
    /* Calls that have reached their deadline are no longer in the list. */
    LIST_EACH(struct call, call, &group->forward.asking, node)
    {
        struct read_call *read = read_of(call);
        if (read->ticket != batch->ticket)
            continue;
        list_remove(&group->forward.asking, &call->node);
        read->remote->is_sent = false;
        const struct remote_query_result *result = &results.of[read->remote->position];
        /* ERR_CANCELED is about the fiber that ran the query, not about the caller's. */
        if (err == OK && result->err != ERR_CANCELED) {
            deliver(group, batch, call, result);
        } else if (call->deadline_ns <= io_now_ns(group->home)) {
            group_answer(group, call, ERR_TIMEOUT);
        } else {
            list_push_back(&group->inbox, &call->node);
            repeats = true;
        }
    }
    return repeats;
}

/* --- large results --- */

struct fetch {
    struct remote_query *remote;
    bool ended;
};

static enum err fetch_page(struct io *io, struct meta_group *group, void *context)
{
    if (group->draining)
        return ERR_CLOSED;
    SCOPED_TIMEOUT(io, PAGE_NS);
    struct fetch *fetch = context;
    struct remote_query *remote = fetch->remote;
    AUTO_VALUE(bytes) fields = {.max = 32};
    AUTO_VALUE(remote_answer) answer = {0};
    encode_varint(&fields, remote->paged_id);
    encode_varint(&fields, remote->result.bytes);
    TRY(group_request(io, group, remote->host, REMOTE_QUERY_PAGE, bytes_slice(&fields), &answer));
    if (answer.fields.bytes > 0)
        bytes_append(&remote->result, bytes_slice(&answer.fields));
    fetch->ended = answer.fields.bytes < REMOTE_QUERY_PAGE_BYTES;
    return remote->result.overflow ? FAIL(ERR_LIMIT, "query result too large") : OK;
}

enum err group_query_finish(struct io *io, struct meta_group *group, struct remote_query *remote)
{
    struct fetch fetch = {.remote = remote, .ended = remote->paged_id == 0};
    while (!fetch.ended) {
        if (group_visit(io, group, fetch_page, &fetch) != OK)
            return io_deadline(io) != 0 && io_now_ns(io) >= io_deadline(io) ? ERR_TIMEOUT
                                                                            : ERR_NOT_LEADER;
    }
    return query_decode_result(remote->type, remote->query, bytes_slice(&remote->result));
}
