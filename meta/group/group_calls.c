/* Calls from any reactor, and the way to the home reactor and back.
 *
 * A call lies on its caller's stack and the caller waits until it is answered, whatever happens
 * to its fiber: it is answered at its deadline or at the end of the group. */
#include "base/mem.h"
#include "base/request_notes.h"
#include "group_core.h"
#include "group_lane.h"
#include "group_load.h"
#include "group_query.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "meta/query_mode.h"
#include "server_core.h"
#include <assert.h>

enum { QUERY_ATTEMPTS_MAX = 4 }; /* that fail while the pages of the result are fetched */
#define DRAIN_NS (10 * IO_NS_PER_S)

/* Calls on their way between two reactors. */
struct parcel {
    struct group_port *port;
    struct list calls;
};

static struct parcel *parcel_new(struct group_port *port, struct list *calls)
{
    struct parcel *parcel = mem_new(struct parcel);
    parcel->port = port;
    list_init(&parcel->calls);
    while (!list_empty(calls))
        list_push_back(&parcel->calls, list_pop_front(calls));
    return parcel;
}

static struct call *pop_call(struct list *calls)
{
    struct list_node *node = list_pop_front(calls);
    return node == NULL ? NULL : CONTAINER_OF(node, struct call, node);
}

/* --- users of a replica's state --- */

static void use_begin(struct group_port *port, struct meta_server *server)
{
    fiber_group_enter(&server->readers[port->index]);
}

static void use_end(struct io *io, struct group_port *port, struct meta_server *server)
{
    fiber_group_leave(io, &server->readers[port->index]);
}

static void wait_users(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    server->group->ports[io_reactor_index(io)].closed_count++;
    fiber_group_wait(io, &server->readers[io_reactor_index(io)]);
}

/* Whoever found the replica published did so on its reactor before this came there. */
void group_wait_readers(struct io *io, struct meta_group *group, struct meta_server *server)
{
    assert(atomic_load(&group->serving) != server);
    assert(atomic_load(&group->leading) != server);
    group_send_answers(group);
    for (unsigned i = 0; i < group->port_count; i++)
        io_call(io, group->ports[i].io, wait_users, server);
}

/* --- back to the caller --- */

static void finish(struct io *io, struct call *call)
{
    if (call->kind == CALL_READ && call->err == OK && read_of(call)->server != NULL)
        use_begin(call->port, read_of(call)->server);
    fiber_group_leave(io, &call->answered);
}

static void deliver_answers(struct io *io, void *argument)
{
    struct parcel *parcel = argument;
    struct call *call = NULL;
    while ((call = pop_call(&parcel->calls)) != NULL)
        finish(io, call);
    mem_free(parcel);
}

void group_answer(struct meta_group *group, struct call *call, enum err err)
{
    assert(!list_linked(&call->node));
    call->err = err;
    if (call->kind == CALL_PROPOSAL) {
        struct proposal *proposal = proposal_of(call);
        if (err != OK && proposal->uncertain)
            call->err = ERR_OUTCOME_UNKNOWN;
        counter_add(err == OK ? group->proposals_total : group->refused_total, 1);
        if (err == OK)
            histogram_record_ns(group->proposal_seconds,
                                io_now_ns(group->home) - proposal->accepted_ns);
    }
    if (call->port->io == group->home)
        finish(group->home, call);
    else
        list_push_back(&call->port->answers, &call->node);
}

void group_send_answers(struct meta_group *group)
{
    for (unsigned i = 0; i < group->port_count; i++) {
        struct group_port *port = &group->ports[i];
        if (!list_empty(&port->answers))
            io_post(port->io, deliver_answers, parcel_new(port, &port->answers));
    }
}

void group_answer_all(struct meta_group *group, struct list *calls, enum err err)
{
    struct call *call = NULL;
    while ((call = pop_call(calls)) != NULL)
        group_answer(group, call, err);
}

static void give_up(struct meta_group *group, enum err err)
{
    group_answer_all(group, &group->inbox, err);
    group_answer_all(group, &group->waiting, err);
    group_answer_all(group, &group->forward.asking, err);
    GROUP_REPLICA_EACH (server, group)
        group_answer_all(group, &server->reads, err);
    group_answer_all(group, &group->outstanding, ERR_OUTCOME_UNKNOWN);
    group->outstanding_bytes = 0;
    group_send_answers(group);
}

/* --- to the home reactor --- */

/* Follow it with group_wake, which can examine the whole inbox. */
static void accept_call(struct meta_group *group, struct call *call)
{
    uint32_t count = group->inbox.count + group->waiting.count + group->forward.asking.count;
    if (group->leader != NULL)
        count += group->leader->reads.count;
    if (count >= GROUP_WAITING_MAX) {
        group_answer(group, call, ERR_BUSY);
        return;
    }
    if (call->kind == CALL_PROPOSAL)
        proposal_of(call)->accepted_ns = io_now_ns(group->home);
    list_push_back(&group->inbox, &call->node);
}

static void accept_parcel(struct io *io, void *argument)
{
    struct parcel *parcel = argument;
    struct meta_group *group = parcel->port->group;
    struct call *call = NULL;
    assert(io == group->home);
    while ((call = pop_call(&parcel->calls)) != NULL)
        accept_call(group, call);
    group_wake(group);
    group_send_answers(group);
    mem_free(parcel);
}

static void send_parcel(struct group_port *port)
{
    port->flushing = false;
    io_post(port->group->home, accept_parcel, parcel_new(port, &port->outgoing));
}

/* Let the other fibers of this turn add their calls. */
static void flusher_fiber(struct io *io, void *argument)
{
    (void)io_yield(io); /* canceled: it is sent at once */
    send_parcel(argument);
}

static const char *explain_failure(const struct meta_group *group, enum err err)
{
    if (!meta_group_ready(group) || err == ERR_NOT_LEADER)
        return "no leader; a majority of the voters must be online";
    return err == ERR_FENCED ? "its replica has stopped or is read-only" : err_text(err);
}

static enum err submit(struct io *io, struct group_port *port, struct call *call)
{
    uint64_t deadline_ns = io_deadline(io);
    uint64_t begun_ns = io_now_ns(io);
    call->port = port;
    call->deadline_ns = deadline_ns != 0 ? deadline_ns : begun_ns + IO_DEFAULT_TIMEOUT_NS;
    fiber_group_init(&call->answered);
    fiber_group_enter(&call->answered);
    if (io == port->group->home) {
        accept_call(port->group, call);
        group_wake(port->group);
    } else {
        list_push_back(&port->outgoing, &call->node);
        if (!port->flushing) {
            port->flushing = true;
            if (fiber_group_spawn(io, &port->running, flusher_fiber, port) != OK)
                send_parcel(port);
        }
    }
    fiber_group_wait(io, &call->answered);
    const char *label = port->group->label;
    request_note_wait(io_now_ns(io) - begun_ns, "metadata", label[0] != '\0' ? label + 1 : NULL);
    if (!err_is_fault(call->err))
        return call->err;
    return cause_blame(call->err, "metadata%s: %s", label, explain_failure(port->group, call->err));
}

/* --- the calls --- */

static enum err port_enter(struct io *io, struct meta_group *group, struct group_port **out_port)
{
    struct group_port *port = &group->ports[io_reactor_index(io)];
    assert(port->io == io);
    if (port->closed)
        return FAIL(ERR_CLOSED, "metadata service is stopping");
    fiber_group_enter(&port->running);
    *out_port = port;
    return OK;
}

static void port_leave(struct group_port *port)
{
    if (port != NULL)
        fiber_group_leave(port->io, &port->running);
}
DEFINE_AUTO(group_port, port_leave)

enum err group_call_at_home(struct io *io, struct meta_group *group, group_visit_fn *fn,
                            void *context)
{
    AUTO(group_port) port = NULL;
    TRY(port_enter(io, group, &port));
    return group_visit(io, group, fn, context);
}

enum err group_await_lease(struct io *io, const struct meta_group *group)
{
    return group->lease.await == NULL ? OK : group->lease.await(io, group->lease.context);
}

enum err meta_group_propose(struct io *io, struct meta_group *group, struct slice command,
                            struct bytes *out_result)
{
    enum { HEADER_BYTES_MAX = 64 };
    assert(command.bytes > 0);
    if (command.bytes + HEADER_BYTES_MAX > group->command_bytes_max ||
        command.bytes > ENTRY_BYTES_MAX)
        return FAIL(ERR_LIMIT, "command too large bytes=%zu", command.bytes);
    AUTO(group_port) port = NULL;
    TRY(port_enter(io, group, &port));
    struct proposal proposal = {
        .call = {.kind = CALL_PROPOSAL}, .command = command, .result = out_result};
    /* A retired range would commit what it can never acknowledge. */
    if (group->range != NULL)
        TRY(group_await_lease(io, group));
    TRY(submit(io, port, &proposal.call));
    return group_await_lease(io, group) == OK ? OK : ERR_OUTCOME_UNKNOWN;
}

struct read_job {
    struct state *state;
    meta_read_fn *fn;
    void *argument;
};

static enum err read_on_lane(struct lane *lane, void *argument)
{
    struct read_job *job = argument;
    return job->fn(lane, job->state, job->argument);
}

enum err group_read_state(struct io *io, struct meta_server *server, meta_read_fn *fn,
                          void *argument, bool memory_first)
{
    if (memory_first) {
        enum err err = fn(NULL, server->state, argument);
        if (err != ERR_WOULD_BLOCK)
            return err;
    }
    struct read_job job = {.state = server->state, .fn = fn, .argument = argument};
    return lane_try(io, server->read_lane, read_on_lane, &job);
}

/* Acknowledgements follow the apply of the replica that serves, so its state is a linearizable
 * point without further ado, and stays one while it is used (group_lead.c). *out_server is NULL
 * if another host has answered `remote`, which may be NULL itself. */
static enum err linearizable_point(struct io *io, struct group_port *port,
                                   struct remote_query *remote, struct meta_server **out_server)
{
    struct meta_server *serving = atomic_load(&port->group->serving);
    if (serving != NULL) {
        use_begin(port, serving);
        *out_server = serving;
        return OK;
    }
    struct read_call read = {.call = {.kind = CALL_READ}, .remote = remote};
    TRY(submit(io, port, &read.call));
    *out_server = read.server;
    return OK;
}

enum err group_read_begin(struct io *io, struct meta_group *group, struct meta_server **out_server)
{
    AUTO(group_port) port = NULL;
    TRY(port_enter(io, group, &port));
    TRY(group_await_lease(io, group));
    TRY(linearizable_point(io, port, NULL, out_server));
    (void)TAKE(port); /* until group_read_end */
    return OK;
}

void group_read_end(struct io *io, struct meta_group *group, struct meta_server *server)
{
    struct group_port *port = &group->ports[io_reactor_index(io)];
    use_end(io, port, server);
    port_leave(port);
}

static enum err run_query(struct lane *lane, struct state *state, void *argument)
{
    const struct remote_query *remote = argument;
    return query_run(lane, state, remote->type, remote->query);
}

static enum err run_encoded(struct lane *lane, struct state *state, void *argument)
{
    const struct remote_query *remote = argument;
    return query_run_encoded(lane, state, remote->type, remote->query);
}

static enum err query_replica(struct io *io, struct meta_group *group, struct meta_server *server,
                              struct remote_query *remote)
{
    const struct query_type *type = remote->type;
    if (group->peers.call != NULL) /* the reads of a single host use all reactors without a split */
        load_meter_note_query(io, group->load, type, remote->query);
    if (atomic_load_explicit(&group->encodes_queries, memory_order_relaxed))
        return group_read_state(io, server, run_encoded, remote, !type->is_scan);
    return group_read_state(io, server, run_query, remote, !type->is_scan);
}

static bool is_usable(const struct group_port *port, const struct meta_read_point *point)
{
    return point->server != NULL && point->group_boot == port->group->boot && point->port == port &&
           point->closed_count == port->closed_count;
}

/* linearizable_point, unless the query has a point already (meta/read_point.h). */
static enum err shared_point(struct io *io, struct group_port *port, struct remote_query *remote,
                             struct meta_server **out_server)
{
    const struct query_type *type = remote->type;
    struct meta_read_point *point =
        type->read_point != NULL ? type->read_point(remote->query) : NULL;
    if (point != NULL && is_usable(port, point)) {
        use_begin(port, point->server);
        *out_server = point->server;
        return OK;
    }
    /* Before the wait, during which the replica that is returned may begin to close. */
    uint64_t closed_count = port->closed_count;
    TRY(linearizable_point(io, port, remote, out_server));
    if (point != NULL)
        *point = (struct meta_read_point){.server = *out_server,
                                          .group_boot = port->group->boot,
                                          .port = port,
                                          .closed_count = closed_count};
    return OK;
}

static enum err query_anywhere(struct io *io, struct group_port *port,
                               const struct query_type *type, void *query)
{
    enum err err = ERR_NOT_LEADER;
    for (unsigned i = 0; i < QUERY_ATTEMPTS_MAX && err == ERR_NOT_LEADER; i++) {
        struct remote_query remote = {
            .type = type, .query = query, .result = {.max = QUERY_RESULT_BYTES_MAX}};
        struct meta_server *server = NULL;
        TRY(shared_point(io, port, &remote, &server));
        if (server != NULL) {
            err = query_replica(io, port->group, server, &remote);
            use_end(io, port, server);
            return err;
        }
        err = group_query_finish(io, port->group, &remote);
        bytes_deinit(&remote.result);
    }
    return err;
}

enum err meta_group_query(struct io *io, struct meta_group *group, const struct query_type *type,
                          void *query)
{
    AUTO(group_port) port = NULL;
    TRY(port_enter(io, group, &port));
    TRY(group_await_lease(io, group));
    return query_anywhere(io, port, type, query);
}

void meta_group_encode_queries(struct meta_group *group)
{
    atomic_store(&group->encodes_queries, true);
    for (uint32_t i = 0; i < group_range_count(group); i++)
        meta_group_encode_queries(group->ranges->of[i]->group);
}

enum err group_read_index(struct io *io, struct meta_group *group, uint64_t *out_index)
{
    if (!group_leads(group))
        return FAIL(ERR_NOT_LEADER, "read index requested from a non-leader");
    struct meta_server *server = NULL;
    TRY(group_read_begin(io, group, &server));
    *out_index = server->applied;
    group_read_end(io, group, server);
    return OK;
}

/* --- life --- */

static void init_ports(struct io *io, struct meta_group *group)
{
    group->port_count = io_reactor_count(io);
    group->ports = mem_alloc_array(group->port_count, sizeof *group->ports);
    for (unsigned i = 0; i < group->port_count; i++) {
        struct group_port *port = &group->ports[i];
        *port = (struct group_port){.group = group, .io = io_reactor(io, i), .index = i};
        fiber_group_init(&port->running);
        list_init(&port->outgoing);
        list_init(&port->answers);
    }
}

static void register_metrics(struct meta_group *group, struct metrics *metrics)
{
    group->proposals_total = metrics_counter(metrics, "shale_meta_proposals_total", NULL,
                                             "Commands acknowledged by the metadata service.");
    group->refused_total =
        metrics_counter(metrics, "shale_meta_proposals_failed_total", NULL,
                        "Commands that were rejected or whose outcome is unknown.");
    group->hash_mismatches_total =
        metrics_counter(metrics, "shale_meta_hash_mismatches_total", NULL,
                        "Replicas stopped because their state diverged from the others.");
    group->remote_queries_total = metrics_counter(
        metrics, "shale_meta_remote_queries_total", NULL,
        "Metadata reads that another host answered, because this one has no replica.");
    group->query_requests_total =
        metrics_counter(metrics, "shale_meta_query_requests_total", NULL,
                        "Requests sent for those reads; one request carries up to 64.");
    group->leader_reads_total =
        metrics_counter(metrics, "shale_meta_leader_reads_total", NULL,
                        "Reads for which the root's leader on this host had to confirm its term.");
    group->bucket_leases_total =
        metrics_counter(metrics, "shale_meta_bucket_leases_total", NULL,
                        "Bucket leases that this host granted or renewed.");
    group->ready_gauge = metrics_gauge(metrics, "shale_meta_leader", NULL,
                                       "1 while a replica in this process is the serving leader.");
    group->proposal_seconds =
        metrics_histogram(metrics, "shale_meta_proposal_seconds", NULL,
                          "Time from the arrival of a command to its acknowledgement.");
}

void group_init(struct io *io, struct meta_group *group, struct metrics *metrics)
{
    group->home = io;
    group->label = "";
    pthread_mutex_init(&group->summary_mutex, NULL);
    group->retain_from = UINT64_MAX;
    list_init(&group->inbox);
    list_init(&group->waiting);
    list_init(&group->outstanding);
    list_init(&group->foreign);
    list_init(&group->lent);
    list_init(&group->paged_results);
    group_forward_init(group);
    signal_init(&group->changed);
    fiber_group_init(&group->fibers);
    io_random(io, &group->boot, sizeof group->boot);
    init_ports(io, group);
    register_metrics(group, metrics);
}

void group_deinit(struct meta_group *group)
{
    assert(group->replica_count == 0);
    assert(list_empty(&group->inbox));
    assert(list_empty(&group->waiting));
    assert(list_empty(&group->outstanding));
    group_expire_results(group, UINT64_MAX);
    pthread_mutex_destroy(&group->summary_mutex);
    mem_free(group->ports);
}

/* On each reactor: no new calls ... */
static void close_port(struct io *io, void *argument)
{
    struct group_port *port = argument;
    (void)io; /* that of the port */
    port->closed = true;
}

/* ... and wait for those that run. */
static void wait_port(struct io *io, void *argument)
{
    struct group_port *port = argument;
    fiber_group_wait(io, &port->running);
}

/* Calls that wait longer than this get their answer now. */
static void drain_fiber(struct io *io, void *argument)
{
    struct meta_group *group = argument;
    uint64_t until_ns = io_now_ns(io) + DRAIN_NS;
    while (group->draining && signal_wait(io, &group->changed, until_ns) == OK)
        ;
    if (group->draining)
        give_up(group, ERR_TIMEOUT);
}

void group_end_calls(struct io *io, struct meta_group *group)
{
    for (unsigned i = 0; i < group->port_count; i++)
        io_call(io, group->ports[i].io, close_port, &group->ports[i]);
    group->draining = true;
    if (fiber_group_spawn(io, &group->fibers, drain_fiber, group) != OK)
        give_up(group, ERR_TIMEOUT); /* no fiber to wait with */
    for (unsigned i = 0; i < group->port_count; i++)
        io_call(io, group->ports[i].io, wait_port, &group->ports[i]);
    group->draining = false;
    signal_wake_all(io, &group->changed);
    fiber_group_wait(io, &group->fibers);
}
