/* See node/node.h. */
#include "node/node.h"

#include "activity.h"
#include "backup_runner.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "catalog_merger.h"
#include "checker.h"
#include "decommission.h"
#include "gateway/directory_keys.h"
#include "gateway/replicator.h"
#include "gateway_start.h"
#include "lost_found_task.h"
#include "lost_versions.h"
#include "meta/bucket_lookup.h"
#include "meta/bucket_snapshots.h"
#include "meta/catalog.h"
#include "meta/range_tasks.h"
#include "meta/rename.h"
#include "meta/replacement.h"
#include "meta/survivor.h"
#include "node/health.h"
#include "node/metering.h"
#include "node/removal.h"
#include "node_core.h"
#include "node_kms.h"
#include "node_ranges.h"
#include "node_recovery.h"
#include "packer.h"
#include "range_coordinator.h"
#include "readiness.h"
#include "recover_agent.h"
#include "removal_files.h"
#include "runtime/task.h"
#include "seal_key.h"
#include "seal_key_search.h"
#include "site.h"
#include "snapshot_scheduler.h"
#include "stop_check.h"
#include "storaged/catalog.h"
#include "storaged/locate.h"
#include "storaged/superblock_rebuild.h"
#include "upgrade.h"

#include <openssl/crypto.h>

enum { LEADER_MS = 100, OLD_MEMBERS_MS = 1000 };

bool node_must_restart(const struct node *node)
{
    return atomic_load(&node->fence.superseded) || recover_agent_must_restart(node->agent) ||
           gateway_lease_is_lost(node->lease) || atomic_load(&node->root_sync.key_is_outdated) ||
           atomic_load(&node->cluster.is_displaced) || atomic_load(&node->resumes);
}

void node_resume_writes(struct node *node)
{
    assert(node->commits != NULL);
    log_warn("node: restarting to recover the metadata from the surviving replicas");
    meta_group_keep_commits(node->metadata.group, node->commits);
    atomic_store(&node->resumes, true);
}

const struct host_removals *node_removals(const struct node *node)
{
    return decommission_removals(node->decommission);
}

/* Without a quorum reads go on; writes are refused by the metadata itself. In a cluster, requests
 * wait through an election, and the readiness probe decides when to refuse them. */
static bool gateway_is_ready(void *context)
{
    const struct node *node = context;
    const struct meta_group *group = node->metadata.group;
    bool is_ready = (node->reads_only || node->cluster.cluster != NULL || meta_group_ready(group) ||
                     meta_group_may_wait(group) || meta_group_has_survivor(group)) &&
                    readiness_admits_requests(node->readiness);
    if (!is_ready)
        readiness_note_refusal(node->readiness);
    return is_ready;
}

static bool time_is_confirmed(void *context)
{
    return node_time_is_confirmed(context);
}

/* A directory whose drive is not there may be a bare mount point: nothing is put into it. */
static uint32_t list_serving(struct io *io, const struct node *node,
                             const char *out_directories[STORAGE_DRIVES_MAX])
{
    struct drive_status drives[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, node->storage, drives, STORAGE_DRIVES_MAX);
    uint32_t serving = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!drives[i].fenced && drives[i].state != DRIVE_STATE_MISSING &&
            drives[i].state != DRIVE_STATE_QUARANTINED &&
            storage_drive_is_here(io, node->storage, &drives[i].id))
            out_directories[serving++] = drives[i].directory;
    }
    return serving;
}

static enum err root_changed(struct io *io, void *context)
{
    struct node *node = context;
    if (node->gateway != NULL)
        gateway_forget_access(node->gateway);
    node->credentials_path[0] = '\0';
    return credentials_remove_copies(io, node->storage);
}

static void prepare_root_sync(struct node *node)
{
    struct root_sync *sync = &node->root_sync;
    sync->meta = node->meta_client;
    sync->host_id = storage_identity_of(node->storage)->node_id;
    sync->root = &node->secrets->root;
    sync->changed = root_changed;
    sync->context = node;
}

static enum err examine_root(struct io *io, const struct node_options *options, struct node *node)
{
    prepare_root_sync(node);
    return root_sync_examine(io, &node->root_sync, node->secrets->seal_key,
                             !node->cluster.had_metadata, options->root_user,
                             options->root_password);
}

static enum err establish_root(struct io *io, const struct seal_key_search *search)
{
    const struct node_options *options = search->options;
    struct node *node = search->node;
    const char *directories[STORAGE_DRIVES_MAX];
    struct node_secrets *secrets = node->secrets;
    uint32_t count = list_serving(io, node, directories);
    if (count == 0)
        return FAIL(ERR_FENCED, "no drive is in service");
    node->has_seal_key = false; /* a repeated search overwrites it */
    node->cluster.seal_key = NULL;
    TRY(seal_key_search(io, search, directories, count, secrets->seal_key));
    node->cluster.had_seal_key = true;
    node->has_seal_key = true;
    node->cluster.seal_key = secrets->seal_key;
    if (node->cluster.cluster != NULL)
        TRY(examine_root(io, options, node));
    if (options->root_user == NULL && options->initial_root != NULL)
        TRY(credentials_seed(io, node->meta_client, options->initial_root));
    bool outdated = node->root_sync.outdated;
    if (options->root_user != NULL && !outdated)
        TRY(root_sync_revoke(io, node->meta_client, secrets->seal_key, options->root_user,
                             options->root_password));
    return credentials_establish(
        io, node->meta_client, node->storage, directories[0], outdated ? NULL : options->root_user,
        outdated ? NULL : options->root_password, &secrets->root, node->credentials_path);
}

static void drives_changed(void *context)
{
    struct node *node = context;
    node_metadata_drives_changed(&node->metadata);
    node_register_drives_changed(&node->reg);
}

/* Among several hosts the leader may just have gone, and another one comes. */
static enum err establish_root_in_time(struct io *io, const struct node_options *options,
                                       struct node *node)
{
    struct seal_key_search search = {.options = options,
                                     .node = node,
                                     .cluster = &node->cluster,
                                     .readiness = node->readiness,
                                     .begun_ns = io_now_ns(io)};
    enum err err = establish_root(io, &search);
    while (node->cluster.cluster != NULL && (err == ERR_WOULD_BLOCK || meta_err_passes(err)) &&
           io_sleep_ms(io, LEADER_MS) == OK)
        err = establish_root(io, &search);
    return err;
}

static enum err start_kms(struct io *io, const struct node_options *options, struct node *node)
{
    const char *directories[STORAGE_DRIVES_MAX];
    uint32_t count = list_serving(io, node, directories);
    return node_kms_start(io, node, options, directories, count, &node->kms);
}

/* Expiration also needs a time that the cluster agrees on. */
static bool runs_expiry(void *context)
{
    const struct node *node = context;
    return readiness_admits_requests(node->readiness) && time_is_confirmed(context);
}

static bool defers_rewrites(void *context)
{
    return backup_runner_defers_rewrites(node_backup(context));
}

static bool is_repairing(struct io *io, void *context)
{
    struct storage_health health;
    return storage_health(io, node_storage(context), &health) && health.degraded_blocks > 0;
}

static void start_expiry(const struct node_options *options, struct node *node)
{
    struct expiry_options expiry = {
        .meta = node->meta_client,
        .day_ms = options->day_ms == 0 ? EXPIRY_DAY_MS : options->day_ms,
        .idle_upload_ms = options->idle_upload_ms,
        .idle_upload_interval_ms = options->idle_upload_interval_ms,
        .gateway = node->gateway,
        .may_run = runs_expiry,
        .defers_transitions = defers_rewrites,
        .is_repairing = is_repairing,
        .context = node,
        .log = options->finished,
        .log_context = options->finished_context,
    };
    node->expiry = expiry_start(node->range_tasks, &expiry);
}

static void start_events(const struct node_options *options, struct node *node)
{
    struct event_dispatcher_options events = {.meta = node->meta_client,
                                              .transport = options->event_transport,
                                              .region = options->s3.region};
    if (options->event_transport != NULL)
        node->events = event_dispatcher_start(node->range_tasks, &events);
}

/* While a recovery awaits consent, the operator may still choose another history. */
static bool runs_packer(void *context)
{
    const struct node *node = context;
    return readiness_admits_requests(node->readiness) && !node_has_recovery_hold(node);
}

static enum err start_packer(struct io *io, const struct node_options *options, struct node *node)
{
    struct packer_options packer = {.pack = options->pack,
                                    .cluster = node->cluster.cluster,
                                    .root = node->metadata.group,
                                    .meta = node->meta_client,
                                    .health = node->health,
                                    .storage = node->storage,
                                    .blocks = node->storage_client,
                                    .metrics = node->metrics,
                                    .tasks = node->range_tasks,
                                    .may_run = runs_packer,
                                    .defers_rewrites = defers_rewrites,
                                    .is_coordinator = node_is_coordinator,
                                    .context = node};
    return packer_start(io, &packer, &node->packer);
}

static enum err start_range_tasks(struct io *io, const struct node_options *options,
                                  struct node *node)
{
    if (node->reads_only)
        return OK;
    TRY(range_tasks_start(io, node->metadata.group, &node->range_tasks));
    start_expiry(options, node);
    start_events(options, node);
    if (options->remote_transport != NULL)
        node->replicator = replicator_start(node->range_tasks, node->gateway);
    meta_renames_start(node->range_tasks, node_meta_client(node));
    meta_snapshot_sweeps_start(node->range_tasks, node_meta_client(node));
    return start_packer(io, options, node);
}

/* After a recovery, an older snapshot may be the only intact copy of what was lost. */
static bool may_delete_snapshots(void *context)
{
    return time_is_confirmed(context) && !node_has_recovery_hold(context);
}

static enum err start_snapshot_scheduler(struct io *io, struct node *node)
{
    struct snapshot_scheduler_options options = {.meta = node->meta_client,
                                                 .root = node->metadata.group,
                                                 .metrics = node->metrics,
                                                 .problems = &node->snapshot_problems,
                                                 .may_delete = may_delete_snapshots,
                                                 .owner = node};
    return node->reads_only ? OK : snapshot_scheduler_start(io, &options);
}

/* Somewhat before writes fail, because freeing space takes time. */
static bool lacks_space(struct io *io, void *context)
{
    enum { MARGIN_SHARE = 50, OTHERS_MAX = STORAGE_CLUSTER_DRIVES_MAX };
    const struct node *node = context;
    struct drive_status own[STORAGE_DRIVES_MAX];
    AUTO_FREE struct other_drive *others = mem_alloc_array(OTHERS_MAX, sizeof *others);
    uint64_t free_bytes = 0, wanted_bytes = 0;
    for (uint32_t i = storage_drives(io, node->storage, own, STORAGE_DRIVES_MAX); i-- > 0;) {
        if (own[i].is_metadata_drive || own[i].fast)
            continue;
        free_bytes += own[i].free_bytes;
        wanted_bytes += own[i].reserve_bytes + own[i].total_bytes / MARGIN_SHARE;
    }
    for (uint32_t i = storage_other_drives(io, node->storage, others, OTHERS_MAX, &(uint32_t){0});
         i-- > 0;) {
        if (others[i].metadata_only || others[i].fast || others[i].state == DRIVE_STATE_MISSING)
            continue;
        free_bytes += others[i].free_bytes;
        wanted_bytes += others[i].reserve_bytes + others[i].total_bytes / MARGIN_SHARE;
    }
    return free_bytes < wanted_bytes || storage_check_space(node->storage_client) != OK;
}

static enum err start_site(struct io *io, const struct node_options *options, struct node *node)
{
    struct site_options site = {.gateway = node->gateway,
                                .meta = node->meta_client,
                                .kms = node->kms,
                                .transport = options->remote_transport,
                                .metrics = node->metrics,
                                .is_single_process = node_cluster(node) == NULL,
                                .is_coordinator = node_is_coordinator,
                                .find_lost = node_find_lost,
                                .may_delete = may_delete_snapshots,
                                .lacks_space = lacks_space,
                                .context = node};
    memcpy(site.cluster_id, storage_identity_of(node->storage)->cluster_id, sizeof site.cluster_id);
    if (node->reads_only || site.transport == NULL)
        return OK;
    TRY(site_start(io, &site, &node->site));
    return lost_versions_start(io, node);
}

static enum err start_backups(struct io *io, struct node *node)
{
    struct backup_runner_options options = {.group = node->metadata.group,
                                            .meta = node->meta_client,
                                            .storage = node->storage,
                                            .metrics = node->metrics,
                                            .seal_key = node->secrets->seal_key,
                                            .has_peers = node->cluster.cluster != NULL};
    return backup_runner_start(io, &options, &node->backup);
}

/* It registers before it loads the volume map or looks anything up (I80). */
static enum err join_as_gateway(struct io *io, const struct node_options *options,
                                struct node *node)
{
    struct node_secrets *secrets = node->secrets;
    node->lease =
        gateway_lease_new(io, node->meta_client, storage_identity_of(node->storage)->node_id,
                          cluster_own_address(node->cluster.cluster));
    readiness_require_lease(node->readiness, node->lease);
    TRY(rpc_relay_listen(io, node->cluster.relay));
    readiness_begin_step(node->readiness, READINESS_STARTING,
                         "waiting for a format version that this release can serve");
    TRY(upgrade_start(io, node->upgrade, node->metadata.group, node->meta_client));
    TRY(gateway_start_register(io, node->readiness, node->lease));
    readiness_begin_step(node->readiness, READINESS_STARTING, "loading the placement groups");
    TRY(node_recovery_start(io, &node->fence, node->meta_client, options->metrics,
                            &node->recovery));
    TRY(upgrade_await_ranges(io, node->upgrade));
    TRY(storage_start(io, node->storage, node->meta_client));
    readiness_begin_step(node->readiness, READINESS_WAITING,
                         "waiting for the hosts to join the cluster");
    TRY(gateway_start_refresh_members(io, &node->cluster, node->metadata.group));
    decommission_follow(io, node->decommission);
    node->storage_client = storage_client_new(node->storage);
    TRY(gateway_start_borrow_secrets(io, node->readiness, &node->cluster, node->meta_client,
                                     secrets->seal_key, &secrets->root));
    node->has_seal_key = true;
    prepare_root_sync(node);
    TRY(root_sync_follow(io, &node->root_sync, options->root_user, options->root_password));
    TRY(gateway_start_await_members(io, &node->cluster, node->metadata.group));
    return cluster_clock_settle(io, node->cluster.clock);
}

static enum err join_as_member(struct io *io, const struct node_options *options, struct node *node)
{
    struct node_metadata *metadata = &node->metadata;
    node->reads_only = node_metadata_reads_only(io, metadata);
    readiness_begin_step(node->readiness, READINESS_STARTING,
                         "registering the drives with the metadata service");
    if (node->reads_only) {
        TRY(storage_start_reading(io, node->storage, node->meta_client));
    } else {
        TRY(upgrade_start(io, node->upgrade, metadata->group, node->meta_client));
        TRY(node_recovery_start(io, &node->fence, node->meta_client, options->metrics,
                                &node->recovery));
        if (meta_group_incarnation(metadata->group)->number > 0)
            TRY(backup_release_restored_holds(io, node->meta_client));
        if ((options->auto_recover || metadata->commits != NULL) && node->cluster.cluster == NULL)
            node_ranges_auto_recover(io, node, metadata->commits);
        TRY(upgrade_await_ranges(io, node->upgrade));
        TRY(catalog_merger_prepare(io, node));
        TRY(storage_start(io, node->storage, node->meta_client));
        node_recovery_allow_collection(node->recovery);
        node_register_allow_maintenance(&node->reg);
        decommission_follow(io, node->decommission);
        if (node->cluster.cluster == NULL) {
            /* The root replaces no voter until the coordinator has ended its split (I95). */
            TRY(node_ranges_start(io, node, node->metrics, &node->ranges));
            TRY(node_metadata_settle(io, metadata));
        }
    }
    node->storage_client = storage_client_new(node->storage);
    TRY(establish_root_in_time(io, options, node));
    if (options->initial_root != NULL)
        credentials_report_initial(options->initial_root, &node->secrets->root,
                                   options->root_user != NULL);
    if (node->cluster.cluster != NULL) {
        readiness_begin_step(node->readiness, READINESS_WAITING,
                             "waiting for the hosts' metadata replicas");
        cluster_settle(node->cluster.cluster); /* others may join, and are waited for */
        TRY(node_metadata_settle(io, metadata));
        TRY(node_register_settle(io, &node->reg, !node->cluster.had_metadata));
        TRY(root_sync_start(io, &node->root_sync));
        TRY(cluster_clock_settle(io, node->cluster.clock));
    }
    if (node->cluster.cluster == NULL)
        return OK;
    struct gateway_expiry_options expiry = {.meta = node->meta_client,
                                            .root = metadata->group,
                                            .metrics = options->metrics,
                                            .node = node};
    return gateway_expiry_start(io, &expiry);
}

enum {
    ACCESS_CACHE_BYTES_DEFAULT = 16 << 20,
    STORED_BUCKETS_SHARE = 4, /* the rest is for compiled forms, which are larger */
};

static enum err services_start(struct io *io, const struct node_options *options, struct node *node)
{
    struct node_metadata *metadata = &node->metadata;
    node->meta_client = meta_client_new(metadata->group);
    node->health = node_health_new(io, node);
    size_t cache_bytes =
        options->access_cache_bytes != 0 ? options->access_cache_bytes : ACCESS_CACHE_BYTES_DEFAULT;
    meta_client_enable_caches(io, node->meta_client, cache_bytes / STORED_BUCKETS_SHARE);
    TRY(node_register_start(io, &node->reg, &node->cluster, node->meta_client, node->readiness));
    if (options->roles == HOST_ROLE_GATEWAY)
        TRY(join_as_gateway(io, options, node));
    else
        TRY(join_as_member(io, options, node));
    if (!node->reads_only)
        meta_catalog_attach(node->meta_client, catalog_flush, node->storage);
    TRY(start_kms(io, options, node));
    if (!node->reads_only && options->roles != HOST_ROLE_GATEWAY)
        TRY(catalog_merger_start(io, node, &node->merger));
    if (options->sign_in != NULL && options->sign_in->ldap.server != NULL)
        TRY(directory_new(io, &options->sign_in->ldap, &node->directory));
    node->activity = activity_new(io, options);
    struct gateway_options gateway = {
        .meta = node->meta_client,
        .storage = node->storage_client,
        .kms = node->kms,
        .metrics = options->metrics,
        .s3 = options->s3,
        .body_budget_bytes = options->body_budget_bytes,
        .access_cache_bytes = cache_bytes - cache_bytes / STORED_BUCKETS_SHARE,
        .connections_max = options->connections_max,
        .day_ms = options->day_ms,
        .idle_upload_ms = options->idle_upload_ms,
        .sign_in = options->sign_in,
        .proxies = options->proxies,
        .directory = node->directory,
        .event_transport = options->event_transport,
        .remote_transport = options->remote_transport,
        .is_clustered = node->cluster.cluster != NULL,
        .ready = gateway_is_ready,
        .time_is_confirmed = time_is_confirmed,
        .may_have_lost_data = node_may_have_lost_data,
        .find_lost = node_find_lost,
        .ready_context = node,
        .finished = activity_record,
        .finished_context = node,
        .lists_changes = options->finished != NULL,
    };
    memcpy(gateway.cluster_id, storage_identity_of(node->storage)->cluster_id,
           sizeof gateway.cluster_id);
    node->gateway = gateway_new(io, &gateway);
    TRY(activity_start(io, node));
    TRY(metering_start(io, node, options->lets_drives_sleep));
    readiness_end_start(io, node->readiness, node->storage, metadata->group);
    if (!node->reads_only)
        TRY(start_backups(io, node));
    if (!node->reads_only && options->roles != HOST_ROLE_GATEWAY)
        TRY(lost_found_start(io, node, options->kv));
    TRY(maintenance_start(io, node));
    TRY(checker_start(io, node, &node->checker));
    TRY(start_range_tasks(io, options, node));
    TRY(start_snapshot_scheduler(io, node));
    if (node->directory != NULL && !node->reads_only)
        TRY(task_start(io, &DIRECTORY_KEYS_TASK, node->gateway, NULL));
    TRY(start_site(io, options, node));
    if (node->cluster.cluster != NULL)
        TRY(node_ranges_start(io, node, node->metrics, &node->ranges));
    TRY(health_start(io, node->health));
    node->serves_since_ns = io_now_ns(io);
    recover_agent_note_serving(node->agent, node->upgrade);
    return OK;
}

static struct upgrade *new_upgrade(struct io *io, const struct node_options *options,
                                   const struct node *node)
{
    struct upgrade_options upgrade = {.storage = node->storage,
                                      .metrics = options->metrics,
                                      .cluster = node->cluster.cluster,
                                      .hosts =
                                          options->cluster != NULL ? options->cluster->hosts : NULL,
                                      .version = options->version,
                                      .commit = options->commit,
                                      .holds_upgrade = options->holds_upgrade};
    return upgrade_new(io, &upgrade);
}

/* Opening the drives must wait, so that the old release can be started here again. */
static enum err await_stop_of_old_members(struct io *io, struct node *node)
{
    static const char step[] = "waiting for the hosts that run a release before the previous one "
                               "to stop; upgrade all hosts at once, or start the old release here";
    for (bool is_first = true; node_cluster_has_old_member(io, &node->cluster); is_first = false) {
        if (is_first)
            log_error("node: cannot upgrade host by host: %s", step);
        readiness_begin_step(node->readiness, READINESS_WAITING, step);
        TRY(io_sleep_ms(io, OLD_MEMBERS_MS));
    }
    return io_canceled(io) ? ERR_CANCELED : OK;
}

static enum err start(struct io *io, const struct node_options *options, struct node *node)
{
    struct storage_options storage = {
        .roles = options->roles,
        .directories = options->directories,
        .directory_count = options->directory_count,
        .metadata_drive_count = options->metadata_drive_count,
        .fast_drives = options->fast_drives,
        .unfit = options->unfit,
        .lacks_mount = options->lacks_mount,
        .kv = options->kv,
        .metrics = options->metrics,
        .buffer_bytes = options->peer_buffer_bytes,
        .segment_bytes = options->storage_segment_bytes,
        .drive_bytes_min = options->drive_bytes_min,
        .checks_mounts = options->checks_mounts,
        .lets_drives_sleep = options->lets_drives_sleep,
        .redundancy = options->redundancy,
        .compression = options->compression,
        .location = options->location,
        .seal_bytes_min = options->seal_bytes_min,
        .out_s = options->out_s,
        .rebalance_delay_s = options->rebalance_delay_s,
        .out_no_spare_s = options->out_no_spare_s,
        .accepts_loss = options->accepts_loss,
        .holds_upgrade = options->holds_upgrade,
        .drives_changed = drives_changed,
        .context = node,
    };
    TRY(credentials_check(options->root_user, options->root_password));
    if (removal_marker_exists(io, options)) {
        /* A member that was given a drive of a removed host has not been removed itself. */
        enum err err =
            storage_identify(io, options->directories, options->directory_count, &storage.identity);
        if (err == ERR_MISMATCH)
            return err;
        atomic_store(&node->cluster.was_removed, true);
        if (options->readiness_report != NULL)
            options->readiness_report->knew_removal = true;
        return ERR_FENCED;
    }
    if (options->holds_upgrade)
        TRY(upgrade_check_flag(io, options->directories, options->directory_count));
    struct storage_peers peers;
    if (options->cluster != NULL) {
        TRY(node_register_take_over(io, &node->reg, options, &node->cluster, node->readiness));
        readiness_begin_step(node->readiness, READINESS_MEETING,
                             "waiting for the other hosts of --cluster");
        TRY(node_cluster_open(io, options, &node->cluster, &storage.identity));
        if (storage.identity.node_id == 0 && node->cluster.had_seal_key) /* not a new host */
            TRY(superblock_rebuild_check(io, options->directories, options->directory_count));
        stop_check_serve(node);
        if (options->roles != HOST_ROLE_GATEWAY)
            node->agent = recover_agent_new(node, &node->cluster);
        TRY(node_cluster_meet(io, options, &node->cluster, &storage.identity));
        TRY(await_stop_of_old_members(io, node));
        peers = node_cluster_storage_peers(&node->cluster);
        storage.peers = &peers;
        storage.has_host_redundancy = cluster_hosts_listed(node->cluster.cluster) >= 3;
    }
    readiness_begin_step(node->readiness, READINESS_STARTING, "opening the drives");
    enum err open_err = storage_open(io, &storage, &node->storage);
    if (open_err == ERR_CORRUPT)
        TRY(superblock_rebuild_check(io, options->directories, options->directory_count));
    TRY(open_err);
    node->fence.storage = node->storage;
    if (node_must_restart(node))
        return ERR_FENCED;
    if (options->cluster != NULL)
        node->fence.starter = io_self(io);
    if (options->cluster != NULL) {
        node_register_open(io, &node->reg, &node->cluster, node->storage);
        node->metadata.lease = node_register_hook(&node->reg);
        readiness_begin_step(node->readiness, READINESS_WAITING,
                             "waiting for a member of the cluster to join");
        TRY(node_cluster_join(io, &node->cluster, node->storage));
        node->metadata.cluster = &node->cluster;
        TRY(decommission_start(io, node, &node->cluster, &node->decommission));
    }
    node->upgrade = new_upgrade(io, options, node);
    node->metadata.home = io;
    node->metadata.storage = node->storage;
    readiness_begin_step(node->readiness, READINESS_WAITING,
                         "waiting for a metadata leader, which needs a majority of the voters");
    readiness_require_register(node->readiness, &node->reg);
    TRY(readiness_watch(io, node->readiness));
    TRY(node_metadata_start(io, options, &node->metadata));
    atomic_store(&node->cluster.group, node->metadata.group);
    node->fence.group = node->metadata.group;
    return services_start(io, options, node);
}

struct attempt {
    const struct node_options *options;
    struct node *node;
    uint64_t deadline_ns;
    enum err err;
};

static void attempt_fiber(struct io *io, void *argument)
{
    struct attempt *attempt = argument;
    (void)io_set_deadline(io, attempt->deadline_ns);
    attempt->err = start(io, attempt->options, attempt->node);
    attempt->node->fence.starter = NULL;
}

/* A host of a cluster starts on a fiber of its own, which the fence may cancel. */
static enum err attempt_start(struct io *io, const struct node_options *options, struct node *node)
{
    if (options->cluster == NULL)
        return start(io, options, node);
    struct attempt attempt = {.options = options, .node = node, .deadline_ns = io_deadline(io)};
    struct fiber_group starting;
    fiber_group_init(&starting);
    TRY(fiber_group_spawn(io, &starting, attempt_fiber, &attempt));
    fiber_group_wait(io, &starting);
    return attempt.err;
}

static struct node *node_new(struct io *io, const struct node_options *options,
                             const struct meta_incarnation *known)
{
    struct node *node = mem_new(struct node);
    node_fence_init(&node->fence, known);
    node->cluster.fence = node->metadata.fence = &node->fence;
    node->metrics = options->metrics;
    node->commits = options->commits;
    if (options->commits != NULL && options->commits->count > 0)
        node->metadata.commits = options->commits;
    node->home = io;
    node->secrets = OPENSSL_secure_zalloc(sizeof *node->secrets);
    assert(node->secrets != NULL); /* its size is reckoned with */
    node->maintenance = maintenance_new(node);
    node->readiness = readiness_new(&node->cluster, options->readiness_report);
    fiber_group_init(&node->metadata.asking);
    return node;
}

static enum err refuse_removed(struct io *io, const struct node_options *options)
{
    removal_marker_explain(io, options);
    if (options->readiness_report != NULL)
        options->readiness_report->was_removed = true;
    return ERR_FENCED;
}

/* Each repetition has a higher incarnation than the one before, or follows a gateway's expiry, a
 * request of `shale recover` or a conflict with another process. */
enum err node_start(struct io *io, const struct node_options *options, struct node **out_node)
{
    assert((options->directory_count == 0) == (options->roles == HOST_ROLE_GATEWAY));
    struct meta_incarnation known = {0};
    meta_replacement_finish_drives(io, options->kv, options->directories, options->directory_count);
    for (;;) {
        struct node *node = node_new(io, options, &known);
        enum err err = attempt_start(io, options, node);
        bool superseded = node_must_restart(node);
        if (options->commits != NULL) /* new commits may follow them */
            options->commits->count = 0;
        if (err == OK && !superseded) {
            *out_node = node;
            return OK;
        }
        known = node->fence.newest;
        bool was_removed = node_was_removed(node);
        bool missed_recovery = atomic_load(&node->fence.superseded);
        node_stop(io, node);
        if (missed_recovery)
            node_register_withdraw_reset(io, options->directories, options->directory_count);
        if (was_removed)
            return refuse_removed(io, options);
        if (!superseded)
            return err;
        if (io_canceled(io))
            return ERR_CANCELED;
    }
}

/* Also of a node that did not come up whole: each part may be missing. */
void node_stop(struct io *io, struct node *node)
{
    if (node == NULL)
        return;
    if (node->metadata.group != NULL)
        meta_group_begin_stop(node->metadata.group);
    metering_stop(io, node);
    node_register_begin_stop(&node->reg);
    recover_agent_stop(io, node->agent);
    maintenance_stop(io, node->maintenance);
    decommission_stop(io, TAKE(node->decommission));
    health_stop(io, node->health);
    task_stop(io, &LOST_VERSIONS_TASK, node);
    site_stop(io, TAKE(node->site));
    backup_runner_stop(io, TAKE(node->backup));
    task_stop(io, &ACTIVITY_TASK, node);
    task_stop(io, &LOST_FOUND_TASK, node);
    task_stop(io, &DIRECTORY_KEYS_TASK, node->gateway);
    task_stop(io, &SNAPSHOT_SCHEDULER_TASK, node);
    task_stop(io, NULL, node->checker);
    task_stop(io, NULL, node->packer);
    range_tasks_stop(io, node->range_tasks);
    event_dispatcher_stop(io, TAKE(node->events));
    replicator_free(TAKE(node->replicator));
    expiry_free(TAKE(node->expiry));
    range_tasks_free(TAKE(node->range_tasks));
    range_coordinator_stop(io, TAKE(node->ranges));
    catalog_merger_stop(io, TAKE(node->merger));
    task_stop(io, NULL, node->kms);
    readiness_stop(io, node->readiness);
    task_stop(io, NULL, &node->root_sync);
    task_stop(io, &GATEWAY_EXPIRY_TASK, node);
    upgrade_stop(io, node->upgrade);
    node_recovery_stop(io, node->recovery);
    node_fence_leave(io, &node->fence);
    storage_client_free(node->storage_client);
    node->has_seal_key = false;
    node_register_leave_storage(io, &node->reg);
    node_metadata_leave_storage(io, &node->metadata);
    node_cluster_leave_storage(io, &node->cluster);
    if (node->storage != NULL)
        storage_stop(io, node->storage);
    gateway_lease_release(io, node->lease); /* nothing opens a lease any more */
    node_register_stop(io, &node->reg);
    meta_client_free(node->meta_client);
    atomic_store(&node->cluster.group, NULL);
    if (node->metadata.group != NULL)
        meta_group_stop(io, node->metadata.group);
    node_cluster_stop(io, &node->cluster);
    /* Until now, abandoned reads and writes held its buffers, and other hosts read its traffic. */
    gateway_free(node->gateway);
    metering_free(node->metering);
    activity_free(node->activity);
    directory_free(node->directory);
    health_free(node->health);
    checker_free(node->checker);
    packer_free(node->packer);
    kms_free(node->kms);
    upgrade_free(node->upgrade);
    node_register_deinit(&node->reg);
    mem_free(node->maintenance);
    readiness_free(node->readiness);
    gateway_lease_free(node->lease);
    recover_agent_finish(io, node->agent);
    OPENSSL_secure_clear_free(node->secrets, sizeof *node->secrets);
    mem_free(node);
}
