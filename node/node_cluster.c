/* See node_cluster.h. */
#include "node_cluster.h"

#include "base/log.h"
#include "base/mem.h"
#include "host_traces.h"
#include "meta/features.h"
#include "meta/voters.h"
#include "node/health.h"
#include "outdated_host.h"
#include "removal_files.h"
#include "rpc/gateway_id.h"
#include "rpc/quiet.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "runtime/task.h"
#include "seal_key.h"
#include "storaged/drive_file.h"
#include "storaged/format.h"
#include "storaged/host_files.h"

#include <openssl/crypto.h>
#include <stdio.h>

enum { KIND_SEAL_KEY = 0x010, KIND_FORMAT_VERSION = 0x028 };
#define ASK_NS (2 * IO_NS_PER_S)
#define GREETING_NS (5 * IO_NS_PER_S)
#define FILE_NAME "host"
#define REPLACED_FILE_NAME "replaced-hosts"
#define STARTS_FILE_NAME "host-starts"
#define ENDPOINTS_FILE_NAME "endpoints"

/* --- what stands on the drives --- */

static enum err write_to_drives(struct io *io, const struct node_cluster *cluster, const char *name,
                                struct slice text)
{
    return storage_put_host_file(io, cluster->storage,
                                 (struct host_file){.name = name, .content = text});
}

/* Twice, because a host without this file counts as an outdated copy. */
static enum err keep_on(struct io *io, const struct node_cluster *cluster, struct slice text,
                        enum host_file_coverage coverage)
{
    struct host_file file = {
        .name = FILE_NAME, .content = text, .coverage = coverage, .write = drive_file_write_twice};
    return storage_put_host_file(io, cluster->storage, file);
}

static enum err keep(struct io *io, void *context, struct slice text)
{
    return keep_on(io, context, text, HOST_FILE_ON_ANY_DRIVE);
}

static enum err keep_everywhere(struct io *io, void *context, struct slice text)
{
    return keep_on(io, context, text, HOST_FILE_ON_ALL_DRIVES);
}

static enum err keep_replaced(struct io *io, void *context, struct slice text)
{
    return write_to_drives(io, context, REPLACED_FILE_NAME, text);
}

static enum err keep_starts(struct io *io, void *context, struct slice text)
{
    return write_to_drives(io, context, STARTS_FILE_NAME, text);
}

void node_cluster_withdraw(struct io *io, struct node_cluster *cluster)
{
    log_error("node: this host has committed changes that the metadata leader lacks; leaving the "
              "cluster to protect them");
    atomic_store(&cluster->is_displaced, true);
    if (cluster->fence->starter != NULL)
        io_cancel(io, cluster->fence->starter);
    /* Without the file, the next start finds the conflict again. */
    (void)write_to_drives(io, cluster, CLUSTER_CONFLICT_FILE,
                          SLICE_LITERAL("See the server's log.\n"));
    cluster_withdraw(io, cluster->cluster);
}

static enum err discard_votes(struct io *io, void *context)
{
    const struct node_cluster *cluster = context;
    return outdated_host_discard_votes(io, cluster->options);
}

static enum err check_outdated(struct io *io, void *context, struct rpc_peer *member,
                               bool *out_is_outdated)
{
    const struct node_cluster *cluster = context;
    return host_traces_check_outdated(io, cluster->options, member, out_is_outdated);
}

/* The next attempt to start finds empty drives. */
static enum err leave_own_cluster(struct io *io, void *context)
{
    struct node_cluster *cluster = context;
    for (uint32_t i = 0; i < cluster->options->directory_count; i++) {
        enum err err = storage_set_aside_drive(io, cluster->options->directories[i]);
        if (err == OK || err == ERR_NOT_FOUND)
            continue;
        log_error("node: cannot set aside the unused cluster that this host has created: %s "
                  "directory=%s",
                  err_text(err), cluster->options->directories[i]);
        return err;
    }
    log_warn("node: this host had created a cluster that has never served, although the other "
             "hosts have one; joining theirs, and keeping its files in set-aside-* on the drives");
    atomic_store(&cluster->is_displaced, true);
    return OK;
}

static enum err save_endpoints(struct io *io, void *context, struct slice text)
{
    return write_to_drives(io, context, ENDPOINTS_FILE_NAME, text);
}

static void load_endpoints(struct io *io, const struct node_options *options, struct bytes *out)
{
    uint8_t saved[ENDPOINTS_SAVED_BYTES_MAX];
    size_t bytes = 0;
    for (uint32_t i = 0; i < options->directory_count && bytes == 0; i++) {
        if (drive_file_read(io, options->directories[i], ENDPOINTS_FILE_NAME, saved, sizeof saved,
                            &bytes) != OK)
            bytes = 0;
    }
    bytes_append(out, slice_of(saved, bytes));
}

static enum err start_endpoints(struct io *io, struct node_cluster *cluster)
{
    AUTO_VALUE(bytes) saved = {.max = ENDPOINTS_SAVED_BYTES_MAX};
    load_endpoints(io, cluster->options, &saved);
    if (saved.bytes > 0) /* for new drives; they are only hints */
        (void)save_endpoints(io, cluster, bytes_slice(&saved));
    struct endpoints_options with = {.rpc = cluster_rpc(cluster->cluster),
                                     .connections = cluster_connections(cluster->cluster),
                                     .own_address = cluster_own_address(cluster->cluster),
                                     .saved = bytes_slice(&saved),
                                     .save = save_endpoints,
                                     .context = cluster};
    cluster->endpoints = endpoints_new(io, &with);
    return endpoints_start(io, cluster->endpoints);
}

static enum err take_if_newer(struct slice text, void *newest)
{
    uint64_t starts = cluster_kept_starts(text);
    if (starts > cluster_kept_starts(bytes_slice(newest))) {
        bytes_clear(newest);
        bytes_append(newest, text);
    }
    return starts > 0 ? OK : ERR_CORRUPT;
}

/* The newest of the drives'. Secret. */
static void find_kept(struct io *io, const struct node_options *options, const char *name,
                      struct bytes *out)
{
    for (uint32_t i = 0; i < options->directory_count; i++) {
        AUTO_STRING path = mem_format("%s/%s", options->directories[i], name);
        (void)small_file_read_twice(io, path, take_if_newer, out, NULL); /* others may have it */
    }
}

static bool has_marker(struct io *io, const struct node_options *options, const char *name)
{
    for (uint32_t i = 0; i < options->directory_count; i++) {
        if (drive_file_find(io, options->directories[i], name) == OK)
            return true;
    }
    return false;
}

/* --- the key of the credentials --- */

struct key_question {
    const struct node_cluster *cluster;
    struct rpc_answer *answer;
    enum err result;
};

static void say_key(struct io *io, void *argument)
{
    struct key_question *question = argument;
    const struct node_cluster *cluster = question->cluster;
    if (cluster->seal_key == NULL) {
        question->result = cluster->had_seal_key ? ERR_BUSY : ERR_NOT_FOUND;
        return;
    }
    cluster_seal(io, cluster->cluster, cluster->seal_key, &question->answer->head);
}

static enum err handle_key(struct io *io, void *context, const struct rpc_arrival *arrival,
                           struct rpc_answer *answer)
{
    struct key_question question = {.cluster = context, .answer = answer};
    if (arrival->peer->id == 0)
        return FAIL(ERR_MISMATCH, "key requested by a non-member address=%s",
                    arrival->peer->address);
    io_call(io, question.cluster->home, say_key, &question);
    return question.result;
}

enum err node_cluster_ask_key(struct io *io, const struct node_cluster *cluster, uint64_t host,
                              uint8_t out_key[META_SEAL_KEY_BYTES])
{
    struct rpc_peer *peer = connections_find(io, cluster_connections(cluster->cluster), host);
    if (peer == NULL)
        return ERR_CLOSED;
    struct rpc_request request = {.kind = KIND_SEAL_KEY, .head = cluster_seal_request()};
    AUTO_VALUE(rpc_answer) answer = {0};
    TRY(WITH_DETACHED_TIMEOUT(io, ASK_NS, rpc_call(io, peer, &request, &answer)));
    return cluster_unseal(cluster->cluster, bytes_slice(&answer.head), out_key);
}

/* --- for the storage --- */

static struct rpc_peer *find_peer(struct io *io, void *context, uint64_t host)
{
    const struct node_cluster *cluster = context;
    return connections_find(io, cluster_connections(cluster->cluster), host);
}

static uint32_t list_peers(struct io *io, void *context, uint64_t out_hosts[META_HOSTS_MAX])
{
    static_assert((int)CLUSTER_HOSTS_MAX <= (int)META_HOSTS_MAX, "every member fits");
    const struct node_cluster *cluster = context;
    return connections_list(io, cluster_connections(cluster->cluster), out_hosts);
}

static void name_host(void *context, uint64_t host, char out[STORAGE_HOST_NAME_BYTES])
{
    const struct node_cluster *cluster = context;
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t count = connections_show(cluster_connections(cluster->cluster), hosts);
    for (uint32_t i = 0; i < count; i++) {
        if (hosts[i].node_id == host)
            (void)snprintf(out, STORAGE_HOST_NAME_BYTES, "%s", hosts[i].address); /* it fits */
    }
}

static uint64_t find_steward(void *context)
{
    const struct node_cluster *cluster = context;
    const struct meta_group *group = atomic_load(&cluster->group);
    return group == NULL ? 0 : meta_group_leading_host(group);
}

static void announce_digest(void *context, uint64_t digest)
{
    const struct node_cluster *cluster = context;
    connections_announce(cluster_connections(cluster->cluster), digest);
}

static uint64_t find_digest(struct io *io, void *context, uint64_t host)
{
    const struct node_cluster *cluster = context;
    return connections_digest(io, cluster_connections(cluster->cluster), host);
}

static enum err find_hub(struct io *io, void *context, struct rpc_peer **out_peer)
{
    const struct node_cluster *cluster = context;
    uint64_t coordinator = find_steward(context);
    if (coordinator == 0)
        return ERR_CLOSED;
    *out_peer = find_peer(io, context, coordinator);
    return *out_peer != NULL || coordinator == cluster->own_id ? OK : ERR_CLOSED;
}

static enum err call_gateway(struct io *io, void *context, uint64_t gateway,
                             const struct rpc_request *request, struct rpc_answer *out_answer)
{
    const struct node_cluster *cluster = context;
    return rpc_relay_call(io, cluster->relay, gateway, request, out_answer);
}

struct storage_peers node_cluster_storage_peers(struct node_cluster *cluster)
{
    return (struct storage_peers){.service = cluster->service,
                                  .find = find_peer,
                                  .list = list_peers,
                                  .name = name_host,
                                  .steward = find_steward,
                                  .call_gateway = call_gateway,
                                  .announce = announce_digest,
                                  .digest = find_digest,
                                  .context = cluster,
                                  .hosts_min = cluster_hosts_listed(cluster->cluster)};
}

/* --- for the clock --- */

static enum clock_quorum find_quorum(void *context)
{
    const struct node_cluster *cluster = context;
    const struct meta_group *group = atomic_load(&cluster->group);
    if (group == NULL || !meta_group_ready(group))
        return CLOCK_QUORUM_NONE;
    return meta_group_may_wait(group) ? CLOCK_QUORUM_LOCAL : CLOCK_QUORUM_REMOTE;
}

static bool has_quorum(void *context)
{
    return find_quorum(context) != CLOCK_QUORUM_NONE;
}

/* For a gateway, to which every voter is remote. */
static enum clock_quorum find_members_quorum(void *context)
{
    const struct node_cluster *cluster = context;
    struct meta_group *group = atomic_load(&cluster->group);
    struct meta_voters voters;
    if (group == NULL || !meta_group_ready(group))
        return CLOCK_QUORUM_NONE;
    meta_group_voters(group, &voters);
    bool is_one_host = voters.current.count > 0;
    for (uint32_t i = 1; i < voters.current.count; i++)
        is_one_host &= voters.current.of[i].host == voters.current.of[0].host;
    return is_one_host ? CLOCK_QUORUM_LOCAL : CLOCK_QUORUM_REMOTE;
}

/* --- life --- */

/* A new host of release 0.14.0 asks whether the cluster can have its roles and its drives. */
static enum err handle_version(struct io *io, void *context, const struct rpc_arrival *arrival,
                               struct rpc_answer *answer)
{
    (void)io, (void)context, (void)arrival;
    bytes_append_byte(&answer->head, FEATURE_LEVEL_FLOOR);
    return OK;
}

/* Completes `with` from the drives. The fence is loaded. */
static enum err open_from_drives(struct io *io, const struct node_options *options,
                                 struct node_cluster *cluster, struct cluster_options with)
{
    AUTO_VALUE(bytes) kept = {.max = DRIVE_FILE_BYTES_MAX};
    AUTO_VALUE(bytes) replaced = {.max = DRIVE_FILE_BYTES_MAX};
    AUTO_VALUE(bytes) endpoints = {.max = ENDPOINTS_SAVED_BYTES_MAX};
    AUTO_VALUE(bytes) starts = {.max = DRIVE_FILE_BYTES_MAX};
    if (with.node_id != 0 || with.settled) { /* or they are leftovers that formatting removes */
        find_kept(io, options, FILE_NAME, &kept);
        find_kept(io, options, STARTS_FILE_NAME, &starts);
        find_kept(io, options, REPLACED_FILE_NAME, &replaced);
    }
    load_endpoints(io, options, &endpoints);
    with.kept = bytes_slice(&kept);
    with.starts = bytes_slice(&starts);
    with.replaced = bytes_slice(&replaced);
    with.endpoints = bytes_slice(&endpoints);
    /* Drives that were recovered from a backup must not be refused as older copies. */
    with.starts_min = cluster->fence->own.number << 32;
    enum err err = cluster_open(io, &with, &cluster->cluster);
    OPENSSL_cleanse(kept.data, kept.bytes);
    return err;
}

static struct host_traces find_traces(struct io *io, const struct node_options *options,
                                      const struct storage_identity *identity)
{
    AUTO_VALUE(bytes) kept = {.max = DRIVE_FILE_BYTES_MAX};
    find_kept(io, options, FILE_NAME, &kept);
    struct host_traces traces = host_traces_find(io, options, identity, bytes_slice(&kept));
    OPENSSL_cleanse(kept.data, kept.bytes);
    return traces;
}

static enum err open_cluster(struct io *io, const struct node_options *options,
                             struct node_cluster *cluster, const struct storage_identity *identity)
{
    AUTO_VALUE(bytes) incarnation = {.max = META_INCARNATION_BYTES_MAX};
    TRY(node_fence_load(io, cluster->fence, options, identity->cluster_id));
    meta_incarnation_encode(&cluster->fence->own, &incarnation);
    struct host_traces traces = find_traces(io, options, identity);
    cluster->had_metadata = traces.is_member;
    cluster->had_seal_key = seal_key_is_there(io, options->directories, options->directory_count);
    AUTO_FREE struct tombstones *tombstones = mem_new(struct tombstones);
    removal_tombstones_load(io, options, tombstones);
    struct cluster_options with = {
        .list = options->cluster->hosts,
        .secret = options->cluster->secret,
        .plain = options->cluster->plain,
        .joins_only = !host_roles_include(options->roles, HOST_ROLE_META),
        .gateway = options->roles == HOST_ROLE_GATEWAY,
        .node_id = identity->node_id,
        .settled = cluster->had_metadata,
        .may_lack_host_file = !traces.has_marker,
        .check_outdated = check_outdated,
        .leave_own_cluster = traces.is_lone_founder ? leave_own_cluster : NULL,
        .metrics = options->metrics,
        .buffer_bytes = options->peer_buffer_bytes,
        .incarnation = bytes_slice(&incarnation),
        .admit = node_fence_admit,
        .admit_context = cluster->fence,
        .tombstones = tombstones,
        .has_conflict = has_marker(io, options, CLUSTER_CONFLICT_FILE),
        .keep = keep,
        .keep_starts = keep_starts,
        .keep_everywhere = keep_everywhere,
        .has_quorum = has_quorum,
        .discard_votes = options->accepts_loss ? discard_votes : NULL,
        .keep_replaced = keep_replaced,
        .context = cluster,
    };
    memcpy(with.cluster_id, identity->cluster_id, sizeof with.cluster_id);
    return open_from_drives(io, options, cluster, with);
}

enum err node_cluster_open_anonymous(struct io *io, const struct node_options *options,
                                     struct node_cluster *cluster, const uint8_t cluster_id[16],
                                     struct cluster **out_cluster)
{
    struct cluster_options with = {.list = options->cluster->hosts,
                                   .secret = options->cluster->secret,
                                   .plain = options->cluster->plain,
                                   .settled = true, /* or an empty host could found a new cluster */
                                   .admit = node_fence_admit_release,
                                   .metrics = options->metrics};
    memcpy(with.cluster_id, cluster_id, sizeof with.cluster_id);
    TRY(open_from_drives(io, options, cluster, with));
    rpc_handle(cluster_rpc(cluster->cluster), KIND_FORMAT_VERSION, handle_version, NULL);
    *out_cluster = TAKE(cluster->cluster);
    return OK;
}

enum err node_cluster_open(struct io *io, const struct node_options *options,
                           struct node_cluster *cluster, struct storage_identity *out_identity)
{
    cluster->home = io;
    cluster->options = options;
    enum err err =
        storage_identify(io, options->directories, options->directory_count, out_identity);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (options->roles == HOST_ROLE_GATEWAY) {
        io_random(io, &out_identity->node_id, sizeof out_identity->node_id);
        out_identity->node_id = gateway_id_from(out_identity->node_id);
    }
    TRY(open_cluster(io, options, cluster, out_identity));
    cluster->relay = rpc_relay_new(
        io, &(struct rpc_relay_options){
                .rpc = cluster_rpc(cluster->cluster), .find_hub = find_hub, .context = cluster});
    rpc_handle(cluster_rpc(cluster->cluster), KIND_SEAL_KEY, handle_key, cluster);
    host_traces_serve(cluster_rpc(cluster->cluster), options);
    rpc_handle(cluster_rpc(cluster->cluster), KIND_FORMAT_VERSION, handle_version, NULL);
    cluster->clock = cluster_clock_new(io, cluster_rpc(cluster->cluster),
                                       cluster_connections(cluster->cluster), options->metrics);
    connections_announce_skipped(cluster_connections(cluster->cluster),
                                 node_provision_gauge(options->metrics));
    cluster->service = storage_service_new(io, cluster_rpc(cluster->cluster));
    return OK;
}

enum err node_cluster_meet(struct io *io, const struct node_options *options,
                           struct node_cluster *cluster, struct storage_identity *out_identity)
{
    enum err err = cluster_meet(io, cluster->cluster);
    if (cluster_was_removed(cluster->cluster)) {
        atomic_store(&cluster->was_removed, true);
        removal_marker_write(io, options);
    }
    TRY(err);
    memcpy(out_identity->cluster_id, cluster_id_of(cluster->cluster),
           sizeof out_identity->cluster_id);
    return OK;
}

/* The call only serves to make a new handshake, which the fence judges. */
static void greet_host(struct io *io, uint32_t index, void *context)
{
    const struct node_cluster *cluster = context;
    const struct host_list *list = cluster->options->cluster->hosts;
    if (index == list->own)
        return;
    struct rpc_peer *peer = rpc_peer_new(io, cluster_rpc(cluster->cluster), list->hosts[index]);
    struct rpc_request request = {.kind = KIND_FORMAT_VERSION};
    rpc_peer_set_quiet(peer);
    (void)WITH_DETACHED_TIMEOUT(io, GREETING_NS, rpc_call(io, peer, &request, NULL));
    rpc_peer_free(io, peer);
}

bool node_cluster_has_old_member(struct io *io, struct node_cluster *cluster)
{
    struct node_fence *fence = cluster->fence;
    if (fence->stored_format_version == 0 || fence->stored_format_version >= FEATURE_LEVEL_FLOOR)
        return false;
    fence->has_met_old_member = false;
    enum err err = fan_out(io, cluster->options->cluster->hosts->count, CLUSTER_HOSTS_MAX,
                           greet_host, cluster);
    return fence->has_met_old_member || err == ERR_BUSY;
}

enum err node_cluster_join(struct io *io, struct node_cluster *cluster, struct storage *storage)
{
    const struct storage_identity *identity = storage_identity_of(storage);
    cluster->storage = storage;
    cluster->own_id = identity->node_id;
    TRY(cluster_join(io, cluster->cluster, identity->cluster_id, identity->node_id));
    cluster->metadata = metadata_peers_new(io, cluster_rpc(cluster->cluster),
                                           cluster_connections(cluster->cluster));
    TRY(start_endpoints(io, cluster));
    if (cluster->options->roles == HOST_ROLE_GATEWAY)
        return cluster_clock_follow(io, cluster->clock, find_members_quorum, cluster);
    return cluster_clock_start(io, cluster->clock, find_quorum, cluster);
}

void node_cluster_leave_storage(struct io *io, struct node_cluster *cluster)
{
    task_stop(io, NULL, cluster->endpoints);
    if (cluster->cluster != NULL)
        cluster_rest(io, cluster->cluster);
    cluster->storage = NULL;
}

void node_cluster_stop(struct io *io, struct node_cluster *cluster)
{
    cluster->seal_key = NULL;
    cluster_clock_stop(io, cluster->clock);
    task_stop(io, NULL, cluster->endpoints);
    rpc_relay_stop(io, cluster->relay);
    cluster_free(io, TAKE(cluster->cluster));
    rpc_relay_free(TAKE(cluster->relay));
    endpoints_free(TAKE(cluster->endpoints));
    cluster_clock_free(TAKE(cluster->clock));
    if (cluster->metadata != NULL)
        metadata_peers_free(TAKE(cluster->metadata));
    storage_service_free(TAKE(cluster->service));
}
