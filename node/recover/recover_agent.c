/* See recover_agent.h. */
#include "recover_agent.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "meta/features.h"
#include "meta/recovery.h"
#include "node/lost_found.h"
#include "node/recovery_check.h"
#include "node_register.h"
#include "recover_drives.h"
#include "register_drives.h"
#include "storaged/drive_records.h"
#include "storaged/format.h"

#include <stdio.h>

enum { CALLS_MAX = 8 };
#define INTERFERENCE "the host has restarted, or another recovery has begun"

/* The drives that were in service when a request arrived. */
struct drive_list {
    struct recover_drives drives;
    char *directories[STORAGE_DRIVES_MAX];
    struct drive_id with_shards[STORAGE_DRIVES_MAX];
    uint32_t with_shards_count;
};

struct recover_agent {
    struct node *node;
    struct node_cluster *cluster;
    const struct cluster *hosts; /* which `cluster` forgets before the last handler has ended */
    struct upgrade *upgrade;     /* once it serves */
    uint64_t token;              /* random; 0 until the first request */
    char claim[HOST_ADDRESS_BYTES_MAX];
    bool is_serving, is_stopping;
    struct list calls;
    struct fiber_group running;
    struct recover_tails staged;

    _Atomic bool has_order;
    struct recover_request order;
    struct drive_list order_drives;
};

struct call {
    struct list_node node;
    struct recover_agent *agent;
    struct fiber *fiber;
    uint64_t deadline_ns;
    struct drive_list list;
    struct recover_request request;
    struct recover_response response;
};

static enum err refuse(struct call *call, enum err err, const char *cause)
{
    (void)snprintf(call->response.problem, sizeof call->response.problem, "%s", cause); /* fits */
    return err;
}

static void drive_list_deinit(struct drive_list *list)
{
    while (list->drives.count > 0)
        mem_free(list->directories[--list->drives.count]);
}

static void list_drives(struct io *io, const struct node_cluster *cluster, struct drive_list *list)
{
    const struct node_options *options = cluster->options;
    struct drive_status drives[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, cluster->storage, drives, STORAGE_DRIVES_MAX);
    list->drives = (struct recover_drives){.directories = (const char *const *)list->directories,
                                           .kv = options->kv,
                                           .log_segment_bytes = options->log_segment_bytes};
    for (uint32_t i = 0; i < count; i++) {
        if (!register_drive_is_usable(&drives[i]) ||
            !storage_drive_is_here(io, cluster->storage, &drives[i].id))
            continue;
        list->directories[list->drives.count++] = mem_format("%s", drives[i].directory);
        if (!drives[i].metadata_only)
            list->with_shards[list->with_shards_count++] = drives[i].id;
    }
}

/* --- the survey --- */

static bool has_leader(const struct meta_group *root)
{
    return meta_group_ready(root) && meta_group_is_served(root);
}

static enum err survey_replicas(struct io *io, struct meta_group *root, void *context)
{
    struct recover_response *response = context;
    struct range_source *sources = NULL;
    uint32_t count = 0;
    AUTO_VALUE(bytes) unusable = {.max = RPC_BODY_BYTES_MAX};
    TRY(meta_range_sources(io, root, &sources, &count, &unusable));
    TEXT_LIST_EACH (path, &unusable)
        recover_response_add_unusable(response, path);
    for (uint32_t i = 0; i < count && count <= RECOVER_SOURCES_MAX - META_DRIVES_MAX; i++)
        recover_response_add_source(response)->of = sources[i];
    mem_free(sources);
    if (response->source_count < count)
        return FAIL(ERR_LIMIT, "too many replicas to report count=%u", count);
    response->has_root_leader = has_leader(root);
    return OK;
}

static enum err survey(struct io *io, struct call *call)
{
    const struct recover_agent *agent = call->agent;
    const struct node_cluster *cluster = agent->cluster;
    const struct readiness_report *report = cluster->options->readiness_report;
    struct recover_response *response = &call->response;
    TRY(metadata_peers_use_group(io, cluster->metadata, survey_replicas, response));
    TRY(recover_drives_survey(io, &call->list.drives, &call->request, true, response));
    if (agent->is_stopping || node_must_restart(agent->node))
        return ERR_CLOSED;
    const struct members *members = cluster_members(cluster->cluster);
    response->members = mem_alloc_array(members->count, sizeof *response->members);
    response->member_count = members->count;
    for (uint32_t i = 0; i < members->count; i++)
        memcpy(response->members[i], members->of[i].address, HOST_ADDRESS_BYTES_MAX);
    response->drives = mem_alloc_array(STORAGE_DRIVES_MAX, sizeof *response->drives);
    response->drive_count = call->list.with_shards_count;
    memcpy(response->drives, call->list.with_shards, sizeof call->list.with_shards);
    response->phase = agent->is_serving ? HOST_SERVING : HOST_WAITING;
    response->recovery_id = cluster->fence->own.lineage[0].id;
    response->has_meta_role = host_roles_include(cluster->options->roles, HOST_ROLE_META);
    response->has_seal_key =
        agent->is_serving || (response->has_seal_key && !cluster->awaits_seal_key);
    response->has_old_format = storage_format_version(cluster->storage) < FEATURE_LEVEL_FLOOR;
    response->is_new = !cluster->had_metadata && !agent->is_serving;
    memcpy(response->claim, agent->claim, sizeof response->claim);
    return refuse(call, OK, report != NULL ? report->install_failure : "");
}

static enum err verify_replicas(struct io *io, struct meta_group *root, void *context)
{
    (void)context;
    return meta_range_sources_verify(io, root);
}

static enum err verify(struct io *io, struct call *call)
{
    TRY(metadata_peers_use_group(io, call->agent->cluster->metadata, verify_replicas, NULL));
    return survey(io, call);
}

/* --- combining logs --- */

static enum err read_logs(struct io *io, struct call *call)
{
    return recover_drives_read_logs(io, &call->list.drives, &call->request, &call->response);
}

static enum err explain_staging(struct call *call, enum err err)
{
    return err == ERR_STALE ? refuse(call, err, INTERFERENCE) : err;
}

static enum err stage(struct io *io, struct call *call)
{
    (void)io;
    return explain_staging(call, recover_tails_stage(&call->agent->staged, &call->request));
}

static enum err take_tails(struct call *call)
{
    return explain_staging(call, recover_tails_take(&call->agent->staged, &call->request));
}

/* --- the root --- */

static enum err check_no_leader(struct io *io, struct meta_group *root, void *context)
{
    (void)io;
    return has_leader(root) ? refuse(context, ERR_EXISTS, "the root has a leader again") : OK;
}

/* Does not wait, so the plan's reasons still hold when the caller acts. */
static enum err take_token(struct io *io, struct call *call)
{
    struct recover_agent *agent = call->agent;
    if (call->request.token != agent->token || node_must_restart(agent->node))
        return refuse(call, ERR_STALE, INTERFERENCE);
    if (call->request.operation == RECOVER_CLAIM || call->request.root != ROOT_UNCHANGED)
        TRY(metadata_peers_use_group(io, agent->cluster->metadata, check_no_leader, call));
    io_random(io, &agent->token, sizeof agent->token);
    return OK;
}

static enum err claim(struct io *io, struct call *call)
{
    TRY(take_token(io, call));
    memcpy(call->agent->claim, call->request.claim, sizeof call->agent->claim);
    /* The recovery raises the feature level, so earlier releases must be refused first (I30). */
    return storage_raise_format_version(io, call->agent->cluster->storage, FEATURE_LEVEL_FLOOR);
}

static enum err order_installation(struct io *io, struct call *call)
{
    struct recover_agent *agent = call->agent;
    if (call->list.drives.count == 0)
        return refuse(call, ERR_FENCED, "no drive is in service");
    TRY(take_token(io, call));
    TRY(take_tails(call));
    assert(!atomic_load(&agent->has_order));
    agent->order = call->request;
    agent->order.orders = NULL;
    call->request.tails = (struct recover_tails){0};
    agent->order_drives = call->list;
    agent->order_drives.drives.directories = (const char *const *)agent->order_drives.directories;
    call->list.drives.count = 0;
    atomic_store(&agent->has_order, true);
    log_warn("node: restarting at the request of `shale recover`");
    if (agent->cluster->fence->starter != NULL)
        io_cancel(io, agent->cluster->fence->starter);
    return OK;
}

static void install(struct io *io, const struct recover_agent *agent)
{
    struct readiness_report *report = agent->cluster->options->readiness_report;
    AUTO_VALUE(recover_response) response = {0};
    if (report != NULL)
        (void)snprintf(report->reason, sizeof report->reason, "recovering the metadata"); /* fits */
    enum err err =
        recover_drives_install(io, &agent->order_drives.drives, &agent->order, &response);
    const char *cause = response.problem[0] != '\0' ? response.problem : err_text(err);
    if (err != OK && err != ERR_CANCELED)
        log_error("node: cannot install the recovered metadata: %s", cause);
    if (report != NULL)
        (void)snprintf(report->install_failure, sizeof report->install_failure, "%s",
                       err == OK ? "" : cause); /* it fits */
}

/* --- once the root serves --- */

static enum err find_down(struct io *io, struct call *call)
{
    AUTO(range_directory) directory = NULL;
    bool is_down[META_RANGES_MAX];
    TRY(meta_ranges_find_down(io, node_meta_client(call->agent->node), &directory, is_down));
    for (uint32_t i = 0; i < directory->count; i++) {
        struct recover_source *entry = recover_response_add_source(&call->response);
        entry->of.range = directory->entries[i].range;
        entry->is_down = is_down[i];
    }
    static_assert(2 * REGISTER_ACCEPTORS_MAX <= META_DRIVES_MAX);
    call->response.acceptor_count = node_register_call_acceptors(
        io, node_register_of(call->agent->node), call->response.acceptors);
    return OK;
}

static enum err recover_ranges(struct io *io, struct call *call)
{
    struct node *node = call->agent->node;
    struct recover_response *response = &call->response;
    AUTO_VALUE(restore_options)
    options = recover_drives_restore_options(&call->list.drives, &call->request, response);
    AUTO(restore) backup = NULL;
    struct range_backup rows = {0};
    TRY(take_tails(call));
    if (options.source.location[0] != '\0') {
        TRY(restore_open(io, &options, response->cluster_id, &backup));
        rows = restore_rows(backup);
    }
    enum err err = upgrade_without_offline_hosts(io, call->agent->upgrade);
    if (err == ERR_UNSUPPORTED) /* nothing could be rescued */
        return refuse(call, err, "a host or gateway runs an earlier release; upgrade or stop it");
    TRY(err);
    response->orders = TAKE(call->request.orders);
    response->order_count = call->request.order_count;
    for (uint32_t i = 0; i < response->order_count; i++)
        response->orders[i].tail =
            recover_tails_find(&call->request.tails, response->orders[i].group);
    return meta_ranges_recover(io, node_meta_client(node), node_meta(node), response->orders,
                               response->order_count, backup != NULL ? &rows : NULL);
}

static enum err find_result(struct io *io, struct call *call)
{
    struct node *node = call->agent->node;
    struct meta_recovery record;
    struct recovery_check check;
    struct lost_found_status found;
    /* First, because the check counts as done only if it had the drives that are online then. */
    call->response.drives = storage_online_drives(node_storage(node), &call->response.drive_count);
    TRY(meta_recovery_find(io, node_meta_client(node), &record));
    TRY(lost_found_find(io, node, &found));
    TRY(recovery_check_find(io, node, &check));
    call->response.result =
        (struct recover_result){.holds = record.holds,
                                .is_checked = check.state == RECOVERY_CHECK_DONE,
                                .is_rescued = !found.is_pending,
                                .checked = check.checked,
                                .unreadable = check.unreadable,
                                .unknown = check.unknown,
                                .unknown_ranges = check.unknown_ranges,
                                .rescued = found.rescued,
                                .not_rescued = found.not_rescued};
    memcpy(call->response.result.bucket, found.bucket, sizeof call->response.result.bucket);
    return OK;
}

/* --- requests --- */

static enum err read_backup(struct io *io, struct call *call)
{
    return recover_drives_read_backup(io, &call->list.drives, &call->request, &call->response);
}

static const struct {
    enum err (*run)(struct io *io, struct call *call);
    bool needs_serving;
} OPERATIONS[] = {
    [RECOVER_SURVEY] = {survey, false},
    [RECOVER_READ_BACKUP] = {read_backup, false},
    [RECOVER_FIND_DOWN] = {find_down, true},
    [RECOVER_CLAIM] = {claim, false},
    [RECOVER_INSTALL] = {order_installation, false},
    [RECOVER_SEAL_KEY] = {read_backup, false},
    [RECOVER_RANGES] = {recover_ranges, true},
    [RECOVER_RESULT] = {find_result, true},
    [RECOVER_VERIFY] = {verify, false},
    [RECOVER_LIST_RUNS] = {read_logs, false},
    [RECOVER_READ_RUN] = {read_logs, false},
    [RECOVER_STAGE] = {stage, false},
};

/* A fiber of its own, which a stop can cancel without losing the response. */
static void call_fiber(struct io *io, void *argument)
{
    struct call *call = argument;
    struct recover_agent *agent = call->agent;
    if (agent->token == 0)
        io_random(io, &agent->token, sizeof agent->token);
    call->fiber = io_self(io);
    list_push_back(&agent->calls, &call->node);
    (void)io_set_deadline(io, call->deadline_ns);
    memcpy(call->response.cluster_id, cluster_id_of(agent->cluster->cluster), CLUSTER_ID_BYTES);
    list_drives(io, agent->cluster, &call->list);
    call->response.err =
        io_canceled(io) ? ERR_CANCELED : OPERATIONS[call->request.operation].run(io, call);
    call->response.token = agent->token;
    list_remove(&agent->calls, &call->node);
}

static void run_at_home(struct io *io, void *argument)
{
    struct call *call = argument;
    struct recover_agent *agent = call->agent;
    struct fiber_group own;
    call->response.phase = HOST_OPENING;
    call->response.err = ERR_BUSY;
    if (agent->is_stopping || agent->cluster->metadata == NULL ||
        (OPERATIONS[call->request.operation].needs_serving && !agent->is_serving)) {
        (void)refuse(call, ERR_BUSY, "the host is starting or stopping");
        return;
    }
    fiber_group_init(&own);
    fiber_group_enter(&agent->running);
    if (agent->calls.count < CALLS_MAX && fiber_group_spawn(io, &own, call_fiber, call) == OK)
        fiber_group_wait(io, &own);
    fiber_group_leave(io, &agent->running);
}

static enum err respond(struct io *io, struct call *call, struct slice sealed,
                        struct rpc_answer *answer)
{
    AUTO_VALUE(bytes) encoded = {.max = RPC_BODY_BYTES_MAX};
    TRY(recover_request_open(call->agent->hosts, sealed, &call->request));
    io_call(io, call->agent->cluster->home, run_at_home, call);
    struct codec codec = codec_writer(&encoded);
    recover_response_walk(&codec, &call->response);
    TRY(codec_finish(&codec, "recovery response"));
    answer->body = (struct io_part){.buf = buf_new(encoded.bytes), .bytes = encoded.bytes};
    memcpy(answer->body.buf->data, encoded.data, encoded.bytes);
    return OK;
}

static enum err handle(struct io *io, void *context, const struct rpc_arrival *arrival,
                       struct rpc_answer *answer)
{
    struct call call = {.agent = context, .deadline_ns = io_deadline(io)};
    if (arrival->body.buf != NULL)
        call.request.records =
            buf_slice(arrival->body.buf, arrival->body.offset, arrival->body.bytes);
    enum err err = respond(io, &call, arrival->head, answer);
    drive_list_deinit(&call.list);
    recover_request_deinit(&call.request);
    recover_response_deinit(&call.response);
    return err;
}

/* --- life cycle --- */

struct recover_agent *recover_agent_new(struct node *node, struct node_cluster *cluster)
{
    struct recover_agent *agent = mem_new(struct recover_agent);
    agent->node = node;
    agent->cluster = cluster;
    agent->hosts = cluster->cluster;
    list_init(&agent->calls);
    fiber_group_init(&agent->running);
    rpc_handle(cluster_rpc(cluster->cluster), RECOVER_RPC_KIND, handle, agent);
    return agent;
}

void recover_agent_note_serving(struct recover_agent *agent, struct upgrade *upgrade)
{
    if (agent == NULL)
        return;
    agent->is_serving = true;
    agent->upgrade = upgrade;
}

bool recover_agent_must_restart(const struct recover_agent *agent)
{
    return agent != NULL && atomic_load(&agent->has_order);
}

void recover_agent_stop(struct io *io, struct recover_agent *agent)
{
    if (agent == NULL)
        return;
    agent->is_stopping = true;
    LIST_EACH(struct call, call, &agent->calls, node)
    {
        io_cancel(io, call->fiber);
    }
    fiber_group_wait(io, &agent->running);
}

void recover_agent_finish(struct io *io, struct recover_agent *agent)
{
    if (agent == NULL)
        return;
    assert(list_empty(&agent->calls));
    if (atomic_load(&agent->has_order))
        install(io, agent);
    drive_list_deinit(&agent->order_drives);
    recover_request_deinit(&agent->order);
    recover_tails_deinit(&agent->staged);
    mem_free(agent);
}
