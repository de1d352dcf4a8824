/* See host_lease.h. */
#include "host_lease.h"

#include "acceptor_maintenance.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/voters.h"
#include "register_drives.h"
#include "rpc/gateway_id.h"
#include "runtime/boot_clock.h"
#include "runtime/task.h"

enum {
    KIND_SUBLEASE = 0x043, /* struct sublease_request -> struct sublease_response */
    POLL_MS = 10,
    RETRY_MS_MIN = 10,
    RETRY_MS_MAX = 250,
    STEPS_MAX = 8, /* of maintenance in a row */
};
#define RENEW_NS (2 * IO_NS_PER_S)
#define CALL_NS (2 * IO_NS_PER_S)
#define RESPOND_NS IO_NS_PER_S          /* the leader delays its response for a pass */
#define PLACEMENT_NS (10 * IO_NS_PER_S) /* a host insists on a pass */
#define STOPPING_NS (2 * IO_NS_PER_S)
#define OUTAGE_NS (5 * IO_NS_PER_S)    /* calls wait for a lease as long as for a leader */
#define YIELD_NS_MIN (4 * IO_NS_PER_S) /* without a quorum, a leader gives way to another voter */
#define YIELD_NS_MAX (64 * IO_NS_PER_S)
#define REWRITE_NS (10 * IO_NS_PER_S)

struct host_lease {
    struct io *home;
    struct host_lease_options with;
    _Atomic uint64_t end_ns; /* on the boot clock */
    _Atomic bool is_waived;  /* the cluster has no register, so requests need no lease */
    _Atomic bool is_stopping;
    _Atomic uint64_t awaited_ns; /* when a call first found no lease; 0: none since the last one */
    struct register_status status;

    uint64_t host;
    struct meta_group *group; /* NULL: not started, or stopped */
    struct storage *storage;  /* likewise, and on a gateway */
    struct fiber_group storage_users;
    struct fiber *fiber; /* of the task, during its step */
    struct signal progressed;

    uint64_t stored_id;  /* the register that the drives name */
    uint64_t rewrite_ns; /* when the file is to be written again; 0: it is current */
    uint64_t change_count, change_until_ns; /* the latter is 0 once a change was dealt with */

    /* On the leader. */
    struct root_lease root;
    struct acceptor_maintenance *maintenance; /* NULL: not allowed */
    uint64_t passes_begun, pass_ended, pass_settled;
    bool must_reset;
    uint64_t reset_count;
    uint64_t no_quorum_ns; /* when the first of the failed renewals began; 0: none has failed */
    unsigned yield_count;  /* since this host last held a lease */
};

/* --- the lease --- */

static uint64_t remainder_ns(struct io *io, const struct host_lease *lease)
{
    uint64_t end_ns = atomic_load_explicit(&lease->end_ns, memory_order_relaxed);
    uint64_t now_ns = boot_clock_ns(io);
    return end_ns > now_ns ? end_ns - now_ns : 0;
}

bool host_lease_is_held(struct io *io, const struct host_lease *lease)
{
    return remainder_ns(io, lease) > 0;
}

static void extend(struct host_lease *lease, uint64_t end_ns)
{
    if (end_ns > atomic_load(&lease->end_ns))
        atomic_store(&lease->end_ns, end_ns);
    if (host_lease_is_held(lease->home, lease))
        atomic_store(&lease->awaited_ns, 0);
}

static bool may_serve(struct io *io, const struct host_lease *lease)
{
    return atomic_load(&lease->is_waived) || host_lease_is_held(io, lease);
}

/* All calls of an outage share one limit, because a request makes several in a row. It counts from
 * the first call and not from the end of the lease, so that a host that was paused can renew. */
static uint64_t wait_limit_ns(struct io *io, struct host_lease *lease)
{
    uint64_t now_ns = io_now_ns(io);
    uint64_t awaited_ns = 0;
    if (atomic_compare_exchange_strong(&lease->awaited_ns, &awaited_ns, now_ns))
        awaited_ns = now_ns;
    uint64_t limit_ns = awaited_ns + OUTAGE_NS;
    if (limit_ns <= now_ns) /* a caller that retries at once must not occupy its reactor */
        limit_ns = now_ns + POLL_MS * IO_NS_PER_MS;
    return io_deadline(io) != 0 && io_deadline(io) < limit_ns ? io_deadline(io) : limit_ns;
}

static enum err await_lease(struct io *io, void *context)
{
    struct host_lease *lease = context;
    if (may_serve(io, lease) || (io == lease->home && io_self(io) == lease->fiber))
        return OK;
    uint64_t begun_ns = io_now_ns(io);
    uint64_t until_ns = wait_limit_ns(io, lease);
    while (!may_serve(io, lease)) {
        if (atomic_load(lease->with.is_superseded))
            return FAIL(ERR_FENCED, "superseded incarnation");
        if (io_now_ns(io) >= until_ns ||
            (atomic_load(&lease->is_stopping) && io_now_ns(io) >= begun_ns + STOPPING_NS))
            return FAIL(ERR_TIMEOUT, "the metadata has no lease");
        TRY(io_sleep_ms(io, POLL_MS));
    }
    return OK;
}

struct meta_lease_hook host_lease_hook(struct host_lease *lease)
{
    return (struct meta_lease_hook){.await = await_lease, .context = lease};
}

static bool leads(const struct host_lease *lease)
{
    return lease->group != NULL && meta_group_leading_host(lease->group) == lease->host;
}

/* --- the file on the drives --- */

static bool is_newer(const struct register_info *info, const struct register_info *own)
{
    if (info->id == 0 && own->id == 0)
        return false; /* a cluster that never had a register needs no file */
    if (info->value.incarnation != own->value.incarnation)
        return true;
    return info->generation != own->generation
               ? info->generation > own->generation
               : info->value.sequence > own->value.sequence || (info->id != 0 && own->id == 0);
}

/* The waiver ends before the drives name a register, and so before this host counts as informed.
 * An outdated response cannot bring it back, because the file only moves forward. */
static void update_waiver(struct host_lease *lease)
{
    if (lease->status.info.id != 0 || lease->with.file->info.id != 0)
        atomic_store(&lease->is_waived, false);
    else if (lease->status.obstacle == LEASE_OBSTACLE_NONE)
        atomic_store(&lease->is_waived, true);
}

/* A value of another incarnation is never stored: the next recovery would replace that one. */
static void remember(struct io *io, struct host_lease *lease, bool was_reset)
{
    struct register_file *file = lease->with.file;
    const struct register_info *info = &lease->status.info;
    if (info->value.incarnation == lease->root.incarnation &&
        (file->is_reset ? was_reset : is_newer(info, &file->info))) {
        file->info = *info;
        file->is_reset = false;
        lease->rewrite_ns = io_now_ns(io);
    }
    update_waiver(lease);
    if (lease->storage == NULL || lease->rewrite_ns == 0 || io_now_ns(io) < lease->rewrite_ns)
        return;
    assert(file->info.id == 0 || !atomic_load(&lease->is_waived)); /* I87 */
    lease->rewrite_ns = 0;
    fiber_group_enter(&lease->storage_users);
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = register_drives_store_serving(io, lease->storage, file);
    (void)io_set_deadline(io, former_ns);
    fiber_group_leave(io, &lease->storage_users);
    if (err != OK) {
        lease->rewrite_ns = io_now_ns(io) + REWRITE_NS;
        return;
    }
    if (lease->stored_id != file->info.id) /* the leader is to hear of it */
        task_wake(io, NULL, lease);
    lease->stored_id = file->info.id;
}

static struct sublease_request own_request(struct io *io, struct host_lease *lease)
{
    if (io_now_ns(io) >= lease->change_until_ns)
        lease->change_until_ns = 0;
    return (struct sublease_request){.stored_id = lease->stored_id,
                                     .is_reset = lease->with.file->is_reset,
                                     .has_changed = lease->change_until_ns != 0 &&
                                                    host_lease_is_held(io, lease)};
}

/* --- leading --- */

static enum err reset(struct io *io, struct host_lease *lease)
{
    const struct register_info *own = &lease->with.file->info;
    uint64_t end_ns = 0;
    TRY(root_lease_load(io, &lease->root, &end_ns));
    if (lease->root.record.info.id != 0 || own->id != 0)
        TRY(root_lease_drop(io, &lease->root, own->generation));
    log_warn("register: dropped the register, as `shale meta reset-register` has requested");
    lease->must_reset = false;
    lease->reset_count++;
    return OK;
}

static void publish(struct io *io, struct host_lease *lease)
{
    lease->status.info = lease->root.current;
    if (lease->status.info.id == 0)
        lease->status.info.value.incarnation = lease->root.incarnation;
    if (lease->maintenance != NULL)
        acceptor_maintenance_describe(lease->maintenance, &lease->status);
    signal_wake_all(io, &lease->progressed);
}

static enum err maintain(struct io *io, struct host_lease *lease)
{
    struct sublease_request request = own_request(io, lease);
    if (lease->maintenance == NULL || lease->storage == NULL)
        return ERR_BUSY;
    (void)acceptor_maintenance_note(io, lease->maintenance, lease->host, &request);
    fiber_group_enter(&lease->storage_users);
    enum err err = acceptor_maintenance_step(io, lease->maintenance);
    fiber_group_leave(io, &lease->storage_users);
    return err;
}

/* True if the acceptors are in place. */
static bool renew_and_maintain(struct io *io, struct host_lease *lease)
{
    enum err err = ERR_WOULD_BLOCK;
    for (unsigned i = 0; i < STEPS_MAX && err == ERR_WOULD_BLOCK; i++) {
        uint64_t end_ns = 0;
        lease->status.obstacle =
            root_lease_renew(io, &lease->root, &lease->with.file->info, &end_ns);
        if (lease->status.obstacle != LEASE_OBSTACLE_NONE)
            return false;
        extend(lease, end_ns);
        publish(io, lease);
        err = maintain(io, lease);
    }
    return err == OK;
}

/* Only this host's links may be broken. If no voter reaches the acceptors, the pauses grow. */
static void yield_without_quorum(struct io *io, struct host_lease *lease, uint64_t begun_ns)
{
    if (lease->status.obstacle != LEASE_OBSTACLE_NO_QUORUM) {
        lease->no_quorum_ns = 0;
        return;
    }
    if (lease->no_quorum_ns == 0)
        lease->no_quorum_ns = begun_ns;
    uint64_t pause_ns = YIELD_NS_MIN << lease->yield_count;
    if (io_now_ns(io) < lease->no_quorum_ns + pause_ns)
        return;
    lease->no_quorum_ns = 0;
    lease->yield_count += pause_ns < YIELD_NS_MAX;
    meta_group_yield_leadership(lease->group, "this host cannot reach the register's acceptors");
}

static bool lead(struct io *io, struct host_lease *lease)
{
    uint64_t begun_ns = io_now_ns(io);
    uint64_t pass = ++lease->passes_begun;
    bool resets = lease->must_reset || lease->with.file->is_reset;
    if (resets && reset(io, lease) != OK)
        return false;
    if (resets) {
        publish(io, lease);
        remember(io, lease, true);
    }
    bool is_settled = renew_and_maintain(io, lease);
    yield_without_quorum(io, lease, begun_ns);
    lease->pass_ended = pass;
    if (is_settled)
        lease->pass_settled = pass;
    if (lease->status.obstacle != LEASE_OBSTACLE_NO_LEADER) {
        publish(io, lease);
        remember(io, lease, false);
    }
    return is_settled;
}

struct served_request {
    struct host_lease *lease;
    uint64_t host;
    struct sublease_request request;
    struct sublease_response response;
    enum err result;
};

static void respond_at_home(struct io *io, void *argument)
{
    struct served_request *served = argument;
    struct host_lease *lease = served->lease;
    const struct sublease_request *request = &served->request;
    served->result = leads(lease) ? OK : ERR_NOT_LEADER;
    if (served->result != OK)
        return;
    uint64_t pass = lease->passes_begun + 1;
    uint64_t reset_count = lease->reset_count;
    uint64_t until_ns = io_now_ns(io) + RESPOND_NS;
    bool needs_pass = request->is_reset || request->has_changed;
    bool is_new_leader =
        lease->status.obstacle <= LEASE_OBSTACLE_NO_LEADER && !host_lease_is_held(io, lease);
    lease->must_reset |= request->is_reset;
    if ((lease->maintenance != NULL &&
         acceptor_maintenance_note(io, lease->maintenance, served->host, request)) ||
        needs_pass || is_new_leader)
        task_wake(lease->home, NULL, lease);
    while (lease->pass_ended < pass && (needs_pass || !host_lease_is_held(io, lease)) &&
           lease->group != NULL && signal_wait(io, &lease->progressed, until_ns) == OK)
        ;
    served->response = (struct sublease_response){.remainder_ns = remainder_ns(io, lease),
                                                  .is_reset = lease->reset_count > reset_count,
                                                  .is_settled = lease->pass_settled >= pass,
                                                  .status = lease->status};
}

static enum err handle_sublease(struct io *io, void *context, const struct rpc_arrival *arrival,
                                struct rpc_answer *answer)
{
    struct served_request served = {.lease = context, .host = arrival->peer->id};
    if (served.host == 0)
        return FAIL(ERR_MISMATCH, "lease requested by a non-member address=%s",
                    arrival->peer->address);
    struct codec codec = codec_reader(arrival->head);
    sublease_request_walk(&codec, &served.request);
    TRY(codec_finish(&codec, "lease request"));
    io_call(io, served.lease->home, respond_at_home, &served);
    TRY(served.result);
    codec = codec_writer(&answer->head);
    sublease_response_walk(&codec, &served.response);
    return OK;
}

/* --- following --- */

static enum err ask_leader(struct io *io, struct host_lease *lease,
                           struct sublease_response *out_response)
{
    struct rpc_peer *peer = connections_find(io, cluster_connections(lease->with.cluster),
                                             meta_group_leading_host(lease->group));
    if (peer == NULL)
        return ERR_NOT_LEADER;
    struct sublease_request request = own_request(io, lease);
    AUTO_VALUE(bytes) head = {.max = REGISTER_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    sublease_request_walk(&codec, &request);
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err =
        rpc_call(io, peer, &(struct rpc_request){.kind = KIND_SUBLEASE, .head = bytes_slice(&head)},
                 &answer);
    (void)io_set_deadline(io, former_ns);
    TRY(err);
    codec = codec_reader(bytes_slice(&answer.head));
    sublease_response_walk(&codec, out_response);
    out_response->is_settled &= request.has_changed;
    return codec_finish(&codec, "lease response");
}

static bool follow(struct io *io, struct host_lease *lease)
{
    struct sublease_response response = {0};
    uint64_t asked_ns = boot_clock_ns(io);
    lease->no_quorum_ns = 0;
    lease->must_reset = false; /* whoever asked for it asks the new leader */
    enum err err = ask_leader(io, lease, &response);
    if (err != OK) {
        lease->status.obstacle = LEASE_OBSTACLE_NO_LEADER;
        return false;
    }
    extend(lease, asked_ns + response.remainder_ns);
    lease->status = response.status;
    remember(io, lease, response.is_reset);
    return response.is_settled;
}

/* --- the task --- */

static enum err keep_lease(struct io *io, struct task *task)
{
    struct host_lease *lease = task->owner;
    uint64_t change_count = lease->change_count;
    lease->fiber = io_self(io);
    io_set_urgent(io, true);
    bool is_settled = leads(lease) ? lead(io, lease) : follow(io, lease);
    lease->fiber = NULL;
    if (is_settled && change_count == lease->change_count)
        lease->change_until_ns = 0;
    signal_wake_all(io, &lease->progressed);
    bool is_steady = lease->status.obstacle == LEASE_OBSTACLE_NONE && lease->change_until_ns == 0 &&
                     remainder_ns(io, lease) > 2 * RENEW_NS;
    if (is_steady)
        lease->yield_count = 0;
    task->is_idle = !is_steady && may_serve(io, lease); /* a retry, but no failure yet */
    task->next_ns = task->run_ns + RENEW_NS;
    if (task->is_woken) /* bounds the rate of passes */
        TRY(io_sleep_ms(io, RETRY_MS_MIN));
    return is_steady ? OK : ERR_TIMEOUT;
}

static const struct task_type LEASE_TASK =
    TASK("metadata-lease", keep_lease, 0, .retry_ms = RETRY_MS_MIN, .retry_ms_max = RETRY_MS_MAX);

void host_lease_note_change(struct host_lease *lease)
{
    if (lease->storage == NULL)
        return;
    lease->change_count++;
    lease->change_until_ns = io_now_ns(lease->home) + PLACEMENT_NS;
    task_wake(lease->home, NULL, lease);
}

enum err host_lease_await_placement(struct io *io, struct host_lease *lease)
{
    while (lease->status.info.id != 0 && io_now_ns(io) < lease->change_until_ns) {
        if (signal_wait(io, &lease->progressed, lease->change_until_ns) == ERR_CANCELED)
            return ERR_CANCELED;
    }
    return OK;
}

/* --- life cycle --- */

struct host_lease *host_lease_new(struct io *io, const struct host_lease_options *options)
{
    struct host_lease *lease = mem_new(struct host_lease);
    lease->home = io;
    lease->with = *options;
    lease->status.obstacle = LEASE_OBSTACLE_NO_LEADER;
    lease->stored_id = options->file->info.id;
    signal_init(&lease->progressed);
    fiber_group_init(&lease->storage_users);
    rpc_handle(cluster_rpc(options->cluster), KIND_SUBLEASE, handle_sublease, lease);
    return lease;
}

enum err host_lease_start(struct io *io, struct host_lease *lease, struct storage *storage,
                          struct meta_group *group, struct meta_client *meta)
{
    struct register_transport transport = {.call = acceptor_service_call_member,
                                           .context = lease->with.service};
    lease->host = storage_identity_of(storage)->node_id;
    lease->storage = node_id_is_gateway(lease->host) ? NULL : storage;
    lease->group = group;
    if (lease->with.file->serial > 0) /* so that new drives get the file */
        lease->rewrite_ns = io_now_ns(io);
    lease->root = (struct root_lease){.meta = meta,
                                      .proposer = proposer_new(io, transport),
                                      .incarnation = lease->with.incarnation->lineage[0].id,
                                      .succession = succession_of(lease->with.incarnation)};
    return task_start(io, &LEASE_TASK, lease, NULL);
}

void host_lease_allow_maintenance(struct host_lease *lease)
{
    lease->maintenance = acceptor_maintenance_new(
        &(struct acceptor_maintenance_options){.lease = &lease->root,
                                               .service = lease->with.service,
                                               .cluster = lease->with.cluster,
                                               .storage = lease->storage,
                                               .group = lease->group});
    task_wake(lease->home, NULL, lease);
}

void host_lease_begin_stop(struct host_lease *lease)
{
    atomic_store(&lease->is_stopping, true);
}

void host_lease_leave_storage(struct io *io, struct host_lease *lease)
{
    lease->storage = NULL;
    fiber_group_wait(io, &lease->storage_users);
}

void host_lease_stop(struct io *io, struct host_lease *lease)
{
    task_stop(io, NULL, lease);
    lease->group = NULL;
    signal_wake_all(io, &lease->progressed);
    proposer_free(io, TAKE(lease->root.proposer));
}

void host_lease_free(struct host_lease *lease)
{
    if (lease != NULL)
        acceptor_maintenance_free(lease->maintenance);
    mem_free(lease);
}

const struct register_status *host_lease_status(const struct host_lease *lease)
{
    return &lease->status;
}

bool host_lease_has_vacated(const struct host_lease *lease, uint64_t removals_generation)
{
    return lease->maintenance != NULL &&
           acceptor_maintenance_has_vacated(lease->maintenance, removals_generation);
}
