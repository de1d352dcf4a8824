/* Calls of this host while another one leads.
 *
 * Writes go to the leader's host under the session of this group, so they take effect once however
 * often they are sent. Reads ask it for an index that covers what was acknowledged before, once for
 * all that wait, and then use the replica here as soon as that has applied it: nobody shows a
 * commit that the leader has not applied itself (raft/replicate.c), so no read on another host is
 * ahead of it. Without a replica here, the queries themselves are sent (group_query.h). */
#include "base/mem.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_query.h"
#include "group_remote.h"
#include "server_core.h"
#include <assert.h>

enum {
    ROUNDS_MAX = 4,
    BATCHES_MAX = 16,
    POINT_READS_MAX = 16, /* requests */
    SCANS_MAX = 16,
    BATCH_BYTES_MAX = META_REQUEST_BYTES_MAX - (1 << 20) - (64 << 10), /* before the last one */
    AGAIN_MS = 20,                                                     /* after an error */
};
#define ERRAND_NS (5 * IO_NS_PER_S)
#define SCAN_NS (30 * IO_NS_PER_S)

/* A fiber that waits for another host, on its stack. */
struct errand {
    struct list_node node;
    struct fiber *fiber;
    struct meta_group *group;
    uint64_t host;
};

void group_forward_init(struct meta_group *group)
{
    list_init(&group->forward.asking);
    list_init(&group->forward.errands);
    fiber_group_init(&group->forward.fibers);
}

/* --- errands --- */

/* Once the other fibers of this turn have added their calls. False: nobody leads any more. */
static bool set_out(struct io *io, struct meta_group *group, struct errands *kind,
                    struct errand *errand)
{
    /* Nobody knows this fiber yet, so only a reactor that is ending has canceled it. Its
     * successors would be canceled too, and would start one another without ever waiting. */
    if (io_yield(io) == ERR_CANCELED)
        group->forward.stopped = true;
    kind->begins = false;
    const struct group_host *host = group_leading_host(group);
    if (host == NULL || group->forward.stopped)
        return false;
    *errand = (struct errand){.fiber = io_self(io), .group = group, .host = host->id};
    list_push_back(&group->forward.errands, &errand->node);
    (void)io_set_deadline(io, io_now_ns(io) + ERRAND_NS);
    return true;
}

static enum err ask(struct io *io, struct errand *errand, enum remote_kind kind,
                    struct slice fields, struct remote_answer *answer)
{
    enum err err = group_ask(io, errand->group, errand->host, kind, fields, answer);
    list_remove(&errand->group->forward.errands, &errand->node);
    (void)io_set_deadline(io, 0);
    return err;
}

/* What failed waits a moment; then, or at once, the next ones may go. */
static void come_back(struct io *io, struct meta_group *group, struct errands *kind, bool failed)
{
    if (failed)
        (void)io_sleep_ms(io, AGAIN_MS); /* canceled: another host leads */
    kind->running--;
    group_send_answers(group);
    group_forward(group);
}

static void call_back(const struct meta_group *group, uint64_t leading_host)
{
    LIST_EACH(struct errand, errand, &group->forward.errands, node)
    {
        if (errand->host != leading_host)
            io_cancel(group->home, errand->fiber);
    }
}

/* --- reads --- */

static bool needs_index(const struct meta_group *group, struct call *call)
{
    return call->kind == CALL_READ && !group_query_is_remote(group, call);
}

static bool has_reads(const struct meta_group *group)
{
    LIST_EACH(struct call, call, &group->inbox, node)
    {
        if (needs_index(group, call))
            return true;
    }
    return false;
}

static uint64_t begin_round(struct meta_group *group)
{
    uint64_t round = ++group->forward.round;
    LIST_EACH(struct call, call, &group->inbox, node)
    {
        if (!needs_index(group, call))
            continue;
        read_of(call)->ticket = round;
        read_of(call)->index = 0;
        call_move(call, &group->inbox, &group->forward.asking);
    }
    return round;
}

/* Also those of earlier rounds: they began before. `index` 0: they are asked for again. */
static void end_round(struct meta_group *group, uint64_t round, uint64_t index)
{
    struct meta_server *server = group_reader(group);
    if (index != 0)
        group_query_note_index(group, index);
    LIST_EACH(struct call, call, &group->forward.asking, node)
    {
        struct read_call *read = read_of(call);
        if (read->ticket > round || (index == 0 && read->ticket != round) ||
            (read->remote != NULL && read->remote->is_sent))
            continue;
        list_remove(&group->forward.asking, &call->node);
        read->index = index;
        read->server = server;
        if (index == 0 || group_query_is_remote(group, call))
            list_push_back(&group->inbox, &call->node);
        else if (server == NULL)
            group_answer(group, call, FAIL(ERR_NOT_LEADER, "no local replica yet"));
        else if (index <= server->applied)
            group_answer(group, call, OK);
        else
            list_push_back(&server->reads, &call->node);
    }
}

/* Spares the leader its round if the two replicas form a quorum. Call it after begin_round, because
 * the term must be as recent as the reads (I7). */
static void confirm_leader(const struct meta_group *group, struct bytes *out_fields)
{
    const struct meta_server *server = group_reader(group);
    if (server == NULL || !group_replica_runs(server) || server->reads_only)
        return;
    struct raft_status status = group_raft_status(server);
    encode_varint(out_fields, server->options.replica_id);
    encode_varint(out_fields, status.term);
    encode_varint(out_fields, status.leader);
}

static void round_fiber(struct io *io, void *argument)
{
    struct meta_group *group = argument;
    struct errand errand;
    AUTO_VALUE(remote_answer) answer = {0};
    uint64_t index = 0;
    bool goes = set_out(io, group, &group->forward.rounds, &errand);
    if (goes) {
        uint64_t round = begin_round(group);
        group->forward.leader_responds = false;
        AUTO_VALUE(bytes) fields = {.max = 32};
        confirm_leader(group, &fields);
        enum err err = ask(io, &errand, REMOTE_READ_INDEX, bytes_slice(&fields), &answer);
        group->forward.leader_responds = err == OK;
        struct decoder decoder = decoder_of(bytes_slice(&answer.fields));
        if (err == OK && answer.verdict == OK)
            index = decode_varint(&decoder);
        end_round(group, round, decoder.failed ? 0 : index);
    }
    come_back(io, group, &group->forward.rounds, goes && index == 0);
}

/* --- queries --- */

/* True: some of them must be sent again. */
static bool send_queries(struct io *io, struct errand *errand, bool scans)
{
    struct meta_group *group = errand->group;
    struct query_batch batch = {.host = errand->host};
    AUTO_VALUE(remote_answer) answer = {0};
    group_query_batch_fill(group, scans, &batch);
    group_send_answers(group);
    if (batch.count == 0) {
        list_remove(&group->forward.errands, &errand->node);
        bytes_deinit(&batch.fields);
        return false;
    }
    group_forward(group); /* those that did not fit */
    uint64_t deadline_ns = io_now_ns(io) + (scans ? SCAN_NS : ERRAND_NS);
    (void)io_set_deadline(io, deadline_ns < batch.deadline_ns ? deadline_ns : batch.deadline_ns);
    counter_add(group->query_requests_total, 1);
    enum err err = ask(io, errand, REMOTE_QUERY, bytes_slice(&batch.fields), &answer);
    if (!scans)
        group->forward.leader_responds = err == OK;
    bytes_deinit(&batch.fields);
    bool repeats = group_query_batch_settle(group, &batch, err, &answer);
    group_send_answers(group);
    if (repeats && group_leads(group))
        group_wake(group);
    return repeats;
}

static void point_read_fiber(struct io *io, void *argument)
{
    struct meta_group *group = argument;
    struct errand errand;
    bool failed = set_out(io, group, &group->forward.point_reads, &errand) &&
                  send_queries(io, &errand, false);
    come_back(io, group, &group->forward.point_reads, failed);
}

static void scan_fiber(struct io *io, void *argument)
{
    struct meta_group *group = argument;
    struct errand errand;
    bool failed =
        set_out(io, group, &group->forward.scans, &errand) && send_queries(io, &errand, true);
    come_back(io, group, &group->forward.scans, failed);
}

/* --- writes --- */

struct batch {
    uint64_t session;
    uint32_t count;
    uint64_t sequences[REMOTE_PROPOSALS_MAX];
};

static struct proposal *find_forwarded(const struct meta_group *group, uint64_t session,
                                       uint64_t sequence)
{
    LIST_EACH(struct call, call, &group->outstanding, node)
    {
        struct proposal *proposal = proposal_of(call);
        if (proposal->sequence == sequence && proposal->session == session && proposal->forwarded)
            return proposal;
    }
    return NULL; /* its caller went at its deadline */
}

static void fill_batch(struct meta_group *group, struct batch *batch,
                       struct remote_proposals *proposals)
{
    size_t bytes = 0;
    while (!list_empty(&group->waiting) && batch->count < REMOTE_PROPOSALS_MAX &&
           bytes < BATCH_BYTES_MAX) {
        struct call *call = CONTAINER_OF(list_first(&group->waiting), struct call, node);
        struct proposal *proposal = proposal_of(call);
        if (!group_may_propose(group, proposal))
            break;
        list_remove(&group->waiting, &call->node);
        proposals->of[batch->count].header = group_number(group, proposal);
        proposals->of[batch->count].command = proposal->command;
        batch->sequences[batch->count++] = proposal->sequence;
        bytes += proposal->command.bytes;
        proposal->forwarded = true;
        group_note_outstanding(group, proposal);
    }
    proposals->count = batch->count;
    batch->session = group->session;
}

/* Nothing changed, and another try may do better. */
static bool passes(enum err err)
{
    return err == ERR_NOT_LEADER || err == ERR_BUSY;
}

static void settle_one(struct meta_group *group, struct proposal *proposal, enum err err,
                       struct slice result)
{
    group_take_out(group, proposal);
    proposal->forwarded = false;
    proposal->uncertain |= err == ERR_OUTCOME_UNKNOWN;
    if (err == OK)
        group_settle(group, proposal, result);
    else if (err == ERR_OUTCOME_UNKNOWN || passes(err))
        group_repeat(group, proposal);
    else
        group_answer(group, &proposal->call, err);
}

/* `err`: of the whole batch. True: the leader asked for some of it to be sent again. */
static bool settle_batch(struct meta_group *group, const struct batch *batch, enum err err,
                         struct slice fields)
{
    AUTO_FREE struct remote_results *results = mem_new(struct remote_results);
    struct codec codec = codec_reader(fields);
    if (err == OK)
        remote_results_walk(&codec, results);
    if (err == OK &&
        (codec_finish(&codec, "forwarded results") != OK || results->count != batch->count))
        err = ERR_OUTCOME_UNKNOWN;
    bool repeats = false;
    for (uint32_t i = 0; i < batch->count; i++) {
        struct proposal *proposal = find_forwarded(group, batch->session, batch->sequences[i]);
        repeats |= err == OK && passes(results->of[i].err);
        if (proposal != NULL)
            settle_one(group, proposal, err != OK ? err : results->of[i].err,
                       results->of[i].result);
    }
    return repeats;
}

static enum err send_proposals(struct io *io, struct errand *errand,
                               struct remote_proposals *proposals, struct remote_answer *answer)
{
    AUTO_VALUE(bytes) fields = {.max = META_REQUEST_BYTES_MAX};
    struct codec codec = codec_writer(&fields);
    remote_proposals_walk(&codec, proposals);
    assert(!fields.overflow);
    enum err err = ask(io, errand, REMOTE_PROPOSE, bytes_slice(&fields), answer);
    return err == OK ? answer->verdict : ERR_OUTCOME_UNKNOWN;
}

/* The leader has no lease to acknowledge the batch with. If this host gets none either, a repeated
 * write could not be acknowledged, and would only add entries to the log until its deadline. */
static void end_without_lease(struct io *io, struct meta_group *group, const struct batch *batch)
{
    if (group->forward.stopped || group_await_lease(io, group) == OK)
        return;
    for (uint32_t i = 0; i < batch->count; i++) {
        struct proposal *proposal = find_forwarded(group, batch->session, batch->sequences[i]);
        if (proposal == NULL)
            continue;
        group_take_out(group, proposal);
        group_answer(group, &proposal->call, ERR_OUTCOME_UNKNOWN);
    }
}

static void batch_fiber(struct io *io, void *argument)
{
    struct meta_group *group = argument;
    AUTO_FREE struct batch *batch = mem_new(struct batch);
    struct errand errand;
    AUTO_VALUE(remote_answer) answer = {0};
    enum err err = OK;
    if (set_out(io, group, &group->forward.batches, &errand)) {
        AUTO_FREE struct remote_proposals *proposals = mem_new(struct remote_proposals);
        fill_batch(group, batch, proposals);
        err = send_proposals(io, &errand, proposals, &answer);
        if (answer.verdict == ERR_OUTCOME_UNKNOWN)
            end_without_lease(io, group, batch);
        if (settle_batch(group, batch, err, bytes_slice(&answer.fields)))
            err = ERR_NOT_LEADER;
    }
    come_back(io, group, &group->forward.batches, err != OK);
}

/* --- the session --- */

static void open_session(struct io *io, struct errand *errand)
{
    struct meta_group *group = errand->group;
    struct command open = {.type = COMMAND_OPEN_SESSION,
                           .session = {.holder = group->peers.own_host, .boot = group->boot}};
    AUTO_FREE struct remote_proposals *proposals = mem_new(struct remote_proposals);
    AUTO_FREE struct remote_results *results = mem_new(struct remote_results);
    AUTO_VALUE(bytes) command = {.max = LOG_BLOCK_BYTES};
    AUTO_VALUE(remote_answer) answer = {0};
    enum err err = command_encode(&command, &open);
    assert(err == OK);
    proposals->count = 1;
    proposals->of[0].header.wall_ms = io_wall_ms(io);
    proposals->of[0].command = bytes_slice(&command);
    if (send_proposals(io, errand, proposals, &answer) != OK)
        return;
    struct codec codec = codec_reader(bytes_slice(&answer.fields));
    remote_results_walk(&codec, results);
    if (results->count == 1 && results->of[0].err == OK)
        group_session_opened(group, results->of[0].result);
}

static void open_fiber(struct io *io, void *argument)
{
    struct meta_group *group = argument;
    struct errand errand;
    if (set_out(io, group, &group->forward.openings, &errand))
        open_session(io, &errand);
    come_back(io, group, &group->forward.openings, group->session == 0);
}

/* --- what waits --- */

static void sort_inbox(struct meta_group *group)
{
    LIST_EACH(struct call, call, &group->inbox, node)
    {
        if (call->kind == CALL_PROPOSAL)
            call_move(call, &group->inbox, &group->waiting);
    }
}

/* Fibers take what waits when they run. */
static bool may_begin(const struct errands *kind, uint32_t running_max)
{
    return !kind->begins && kind->running < running_max;
}

static void begin(struct meta_group *group, fiber_fn *fn, struct errands *kind)
{
    kind->begins = true;
    kind->running++;
    if (fiber_group_spawn(group->home, &group->forward.fibers, fn, group) == OK)
        return;
    kind->begins = false; /* the next call, or look around, tries again */
    kind->running--;
}

static bool has_writes(const struct meta_group *group)
{
    if (list_empty(&group->waiting))
        return false;
    struct call *first = CONTAINER_OF(list_first(&group->waiting), struct call, node);
    return group_may_propose(group, proposal_of(first));
}

void group_forward(struct meta_group *group)
{
    struct group_forward *forward = &group->forward;
    if (group->hosts == NULL || forward->stopped)
        return;
    if (!list_empty(&group->paged_results))
        group_expire_results(group, io_now_ns(group->home));
    const struct group_host *host = group_leading_host(group);
    call_back(group, host == NULL ? 0 : host->id);
    if (host == NULL)
        return;
    sort_inbox(group);
    if (may_begin(&forward->rounds, ROUNDS_MAX) && has_reads(group))
        begin(group, round_fiber, &forward->rounds);
    if (may_begin(&forward->point_reads, POINT_READS_MAX) && group_has_queries(group, false))
        begin(group, point_read_fiber, &forward->point_reads);
    if (may_begin(&forward->scans, SCANS_MAX) && group_has_queries(group, true))
        begin(group, scan_fiber, &forward->scans);
    if (may_begin(&forward->batches, BATCHES_MAX) && has_writes(group))
        begin(group, batch_fiber, &forward->batches);
    if (group->session == 0 && may_begin(&forward->openings, 1))
        begin(group, open_fiber, &forward->openings);
}

void group_forward_stop(struct io *io, struct meta_group *group)
{
    group->forward.stopped = true;
    call_back(group, 0);
    fiber_group_wait(io, &group->forward.fibers);
}
