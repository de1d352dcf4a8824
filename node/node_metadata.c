/* See node_metadata.h. */
#include "node_metadata.h"

#include "base/host_role.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/voters.h"
#include "runtime/visit.h"
#include "storaged/drive_file.h"
#include "storaged/host_files.h"
#include "storaged/topology.h"
#include "storaged/write_state.h"

#include <stdio.h>

enum { SEGMENT_NAMES_BYTES_MAX = 64 << 20, SETTLE_SECONDS_MAX = 120 };

/* The drives that may hold a replica, as the group wants them told. */
struct group_drives {
    uint32_t count;
    struct drive_status status[STORAGE_DRIVES_MAX];
    struct meta_group_drive drives[STORAGE_DRIVES_MAX];
    char paths[STORAGE_DRIVES_MAX][IO_PATH_BYTES_MAX];
};

static enum err path_join(const char *directory, const char *name, char *out)
{
    int length = snprintf(out, IO_PATH_BYTES_MAX, "%s/%s", directory, name);
    if (length >= IO_PATH_BYTES_MAX)
        return FAIL(ERR_INVALID, "path too long directory=%s", directory);
    return OK;
}

static bool is_usable(const struct drive_status *status)
{
    /* A replica whose drive hangs is a follower that lags, and catches up from the log. */
    return status->state == DRIVE_STATE_OK || status->state == DRIVE_STATE_DRAINING ||
           status->state == DRIVE_STATE_HANGING || status->state == DRIVE_STATE_FULL ||
           status->state == DRIVE_STATE_INDEXING;
}

static enum drive_rank rank_of(const struct drive_status *status, bool is_unfit)
{
    if (!status->is_metadata_drive)
        return is_unfit ? DRIVE_RANK_RETIRING : DRIVE_RANK_ORDINARY;
    return status->is_retiring ? DRIVE_RANK_RETIRING : DRIVE_RANK_PREFERRED;
}

/* I651: the replicas stay off the fast drives while the host has others, so that a fast tier that
 * is full or has failed stops no other write. */
static bool is_avoided(const struct group_drives *all, const struct drive_status *drive)
{
    for (uint32_t i = 0; drive->fast && i < all->count; i++) {
        const struct drive_status *other = &all->status[i];
        if (!other->fast && is_usable(other) && other->state != DRIVE_STATE_DRAINING &&
            !other->is_retiring)
            return true;
    }
    return false;
}

/* A host is not ready while its only replica lags, so that leaves a slow drive if it can. */
static bool has_faster_drive(const struct node_metadata *metadata, const struct group_drives *all,
                             const struct drive_status *drive)
{
    if (!storage_drive_writes_slowly(metadata->storage, &drive->id))
        return false;
    for (const struct drive_status *other = all->status; other < all->status + all->count;
         other++) {
        if (other->state == DRIVE_STATE_OK && !other->tight && !other->is_retiring &&
            !is_avoided(all, other) && !storage_drive_writes_slowly(metadata->storage, &other->id))
            return true;
    }
    return false;
}

/* The second of two hosts has a single replica, which is a learner. */
static bool votes_elsewhere(const struct node_metadata *metadata)
{
    struct meta_voters voters = {0};
    if (metadata->cluster != NULL && metadata->group != NULL)
        meta_group_voters(metadata->group, &voters);
    return voters.current.count > 0 && voters.current.of[0].host != 0;
}

static enum err list_drives(const struct node_metadata *metadata, struct group_drives *out)
{
    out->count = storage_drives(metadata->home, metadata->storage, out->status, STORAGE_DRIVES_MAX);
    uint32_t roomy = 0, members = 0;
    for (uint32_t i = 0; i < out->count; i++) {
        if (is_avoided(out, &out->status[i]))
            continue;
        members++;
        roomy += is_usable(&out->status[i]) && !out->status[i].full &&
                 out->status[i].state != DRIVE_STATE_DRAINING;
    }
    /* Else full drives are needed, too. From three hosts on, each has a single replica. */
    bool has_one_replica =
        metadata->cluster != NULL && cluster_hosts_listed(metadata->cluster->cluster) >= 3 &&
        (metadata->group == NULL || meta_group_eligible_hosts(metadata->group) >= 3);
    bool others =
        roomy >=
        (has_one_replica || votes_elsewhere(metadata) ? 1 : storage_roomy_drives_min(members));
    for (uint32_t i = 0; i < out->count; i++) {
        const struct drive_status *status = &out->status[i];
        /* If all drives are draining, the host is leaving, and its removal moves the replicas. */
        bool is_unfit = (status->state == DRIVE_STATE_DRAINING && roomy > 0) ||
                        is_avoided(out, status) ||
                        (has_one_replica && has_faster_drive(metadata, out, status));
        TRY(path_join(status->directory, "meta", out->paths[i]));
        out->drives[i] = (struct meta_group_drive){.directory = out->paths[i],
                                                   .budget = status->budget,
                                                   .usable = is_usable(status),
                                                   .rank = rank_of(status, is_unfit),
                                                   .hangs = status->state == DRIVE_STATE_HANGING,
                                                   .full = status->full && others,
                                                   .tight = status->tight && others};
        memcpy(out->drives[i].drive, status->id.bytes, sizeof out->drives[i].drive);
    }
    return OK;
}

void node_metadata_drives_changed(void *context)
{
    struct node_metadata *metadata = context;
    if (metadata->group == NULL)
        return;
    AUTO_FREE struct group_drives *list = mem_new(struct group_drives);
    enum err err = list_drives(metadata, list);
    if (err == OK)
        err = meta_group_set_drives(metadata->home, metadata->group, list->drives, list->count);
    if (err != OK)
        log_error("node: cannot update the metadata replicas after a drive change: %s",
                  err_text(err));
}

static bool drive_is_here(struct io *io, void *context, const uint8_t drive[16])
{
    struct node_metadata *metadata = context;
    struct drive_id id;
    memcpy(id.bytes, drive, sizeof id.bytes);
    if (metadata->left)
        return false;
    fiber_group_enter(&metadata->asking);
    bool is_here = storage_drive_is_here(io, metadata->storage, &id);
    fiber_group_leave(io, &metadata->asking);
    return is_here;
}

static void host_domains(void *context, uint64_t host, uint8_t out_domains[2])
{
    const struct node_metadata *metadata = context;
    if (!metadata->left)
        storage_host_domains(metadata->storage, host, out_domains);
}

static bool host_is_replicaless(void *context, uint64_t host)
{
    const struct node_metadata *metadata = context;
    return !metadata->left &&
           !host_roles_include(storage_host_roles(metadata->storage, host), HOST_ROLE_META);
}

static void superseded(struct io *io, void *context, const struct meta_incarnation *newer)
{
    const struct node_metadata *metadata = context;
    node_fence_give_way(io, metadata->fence, newer);
}

static void withdraw_fiber(struct io *io, void *cluster)
{
    node_cluster_withdraw(io, cluster);
}

/* On a fiber of its own, because the fenced group may cancel the caller. */
static void conflicts(struct io *io, void *context)
{
    struct node_metadata *metadata = context;
    if (!metadata->left &&
        fiber_group_spawn(io, &metadata->asking, withdraw_fiber, metadata->cluster) != OK)
        atomic_store(&metadata->cluster->is_displaced, true); /* the next start finds it again */
}

void node_metadata_leave_storage(struct io *io, struct node_metadata *metadata)
{
    metadata->left = true;
    io_quiesce(io); /* key ranges ask about hosts from their own reactors */
    fiber_group_wait(io, &metadata->asking);
}

bool node_metadata_reads_only(struct io *io, const struct node_metadata *metadata)
{
    struct meta_group_status status;
    meta_group_status(io, metadata->group, &status);
    return status.read_only;
}

/* --- the first start --- */

static enum err exists(struct io *io, const char *directory, const char *name, bool *out_exists)
{
    enum err err = drive_file_find(io, directory, name);
    if (err != OK && err != ERR_NOT_FOUND) {
        log_error("node: cannot look for %s on a drive: %s directory=%s", name, err_text(err),
                  directory);
        return err;
    }
    *out_exists = err == OK;
    return OK;
}

/* A drive gets its first segment when there is something to serve. */
static enum err has_segments(struct io *io, const char *directory, bool *out_has)
{
    char path[IO_PATH_BYTES_MAX];
    AUTO_VALUE(bytes) names = {.max = SEGMENT_NAMES_BYTES_MAX};
    TRY(path_join(directory, "segments", path));
    TRY(io_list_directory(io, path, &names));
    *out_has = names.bytes > 0;
    return OK;
}

/* What the usable drives say about metadata, together. */
struct traces {
    bool replica, marker, segment;
    bool all_marked;
};

static enum err find_traces(struct io *io, const struct group_drives *list, struct traces *out)
{
    *out = (struct traces){.all_marked = true};
    for (uint32_t i = 0; i < list->count; i++) {
        const char *directory = list->status[i].directory;
        bool replica = false;
        bool marker = false;
        bool segment = false;
        if (!list->drives[i].usable)
            continue;
        TRY(exists(io, directory, "meta/identity", &replica));
        TRY(exists(io, directory, "metadata-made", &marker));
        TRY(has_segments(io, directory, &segment));
        out->replica = out->replica || replica;
        out->marker = out->marker || marker;
        out->segment = out->segment || segment;
        out->all_marked = out->all_marked && marker;
    }
    return OK;
}

/* Begin the metadata anew where a first start ended early; nowhere else. */
static enum err clear_early_end(struct io *io, const struct group_drives *list,
                                const struct traces *traces)
{
    if (traces->marker || traces->segment) {
        log_error("node: the metadata in %s is missing; objects cannot be located without it; "
                  "put the directory back, or run `shale meta restore` if there is a backup",
                  list->paths[0]);
        return ERR_CORRUPT;
    }
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->drives[i].usable)
            TRY(io_remove_tree(io, list->paths[i]));
    }
    return OK;
}

static enum err start(struct io *io, const struct node_options *options,
                      struct node_metadata *metadata, struct group_drives *list)
{
    struct traces traces;
    TRY(list_drives(metadata, list));
    TRY(find_traces(io, list, &traces));
    const struct node_cluster *cluster = metadata->cluster;
    bool replicaless = !host_roles_include(options->roles, HOST_ROLE_META);
    bool elsewhere = cluster != NULL && (replicaless || !cluster_founds(cluster->cluster));
    /* The replacement of a host's only drive gets the marker, but no replica. */
    traces.marker &= list->count > 1 || !options->accepts_loss;
    if (!traces.replica && !elsewhere)
        TRY(clear_early_end(io, list, &traces));
    metadata->marked = traces.all_marked;
    if (cluster != NULL && options->auto_recover)
        log_warn("node: --auto-recover has no effect in a cluster, where missing voters may only "
                 "be unreachable; use `shale meta recover`");
    struct meta_peers peers = {0};
    if (cluster != NULL)
        peers =
            metadata_peers_seam(cluster->metadata, storage_identity_of(metadata->storage)->node_id);
    struct meta_group_options group = {
        .create = !traces.replica && !elsewhere,
        .creates_latest = cluster == NULL && !options->holds_upgrade,
        .replicaless = replicaless,
        .peers = cluster != NULL ? &peers : NULL,
        /* The metadata is never repaired later than the data. */
        .replace_after_s = options->out_s < META_REPLACE_AFTER_S ? options->out_s : 0,
        .hosts_min = cluster != NULL ? cluster_hosts_listed(cluster->cluster) : 0,
        .drive_is_here = drive_is_here,
        .incarnation = metadata->fence->own,
        .superseded = superseded,
        .conflicts = conflicts,
        .host_domains = host_domains,
        .host_is_replicaless = host_is_replicaless,
        .context = metadata,
        .lease = metadata->lease,
        .drives_may_sleep = options->lets_drives_sleep,
        .auto_recover = options->auto_recover,
        .commits = metadata->commits,
        .group_id = 1,
        .kv = options->kv,
        .metrics = options->metrics,
        .log_segment_bytes = options->log_segment_bytes,
    };
    const struct storage_identity *identity = storage_identity_of(metadata->storage);
    memcpy(group.cluster_id, identity->cluster_id, sizeof group.cluster_id);
    return meta_group_start(io, &group, list->drives, list->count, &metadata->group);
}

enum err node_metadata_start(struct io *io, const struct node_options *options,
                             struct node_metadata *metadata)
{
    AUTO_FREE struct group_drives *list = mem_new(struct group_drives);
    TRY(start(io, options, metadata, list));
    if (votes_elsewhere(metadata)) /* which the first list could not know */
        node_metadata_drives_changed(metadata);
    return OK;
}

/* --- markers --- */

static enum err write_marker(struct io *io, const char *directory, const char *name,
                             struct slice content)
{
    char path[IO_PATH_BYTES_MAX];
    AUTO(file) file = NULL;
    assert(content.bytes == 0);
    TRY(path_join(directory, name, path));
    TRY(io_open(io, path, FILE_WRITE | FILE_CREATE, &file));
    return io_sync_directory(io, directory);
}

static bool is_any_host_offline(const struct node_cluster *cluster)
{
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t count = connections_show(cluster_connections(cluster->cluster), hosts);
    bool offline = false;
    for (uint32_t i = 0; i < count; i++)
        offline = offline || !hosts[i].here;
    return offline;
}

/* True once this host is a member of a cluster that was serving without it. The group as a whole
 * cannot settle while another host is offline, and a replacement is needed most just then. */
static bool has_joined(struct io *io, const struct node_metadata *metadata)
{
    struct meta_group_status status;
    struct meta_voters voters;
    meta_group_status(io, metadata->group, &status);
    meta_group_voters(metadata->group, &voters);
    const struct cluster *cluster = metadata->cluster->cluster;
    bool is_spared = meta_group_is_spared(metadata->group);
    /* Fewer than three voters suffice only if no listed host is still to bring another, or after
     * a forced recovery, which leaves the cluster serving with one. */
    bool has_enough = meta_group_incarnation(metadata->group)->number > 0 ||
                      (voters.wanted >= 3 && voters.current.count >= 3) ||
                      (is_spared && voters.current.count >= voters.wanted &&
                       cluster_members(cluster)->count >= cluster_hosts_listed(cluster));
    if ((status.voters + status.learners == 0 && !is_spared) || !has_enough ||
        !meta_group_ready(metadata->group) || !storage_is_bootstrapped(metadata->storage))
        return false;
    return voters.current.count >= voters.wanted || is_any_host_offline(metadata->cluster);
}

static enum err settle(struct io *io, const struct node_metadata *metadata)
{
    if (metadata->cluster == NULL)
        return meta_group_settle(io, metadata->group,
                                 io_now_ns(io) + SETTLE_SECONDS_MAX * IO_NS_PER_S);
    for (;;) { /* the hosts of a new cluster may come as late as they like */
        enum err err = meta_group_settle(io, metadata->group, io_now_ns(io) + IO_NS_PER_S);
        if (err != ERR_TIMEOUT)
            return err;
        if (has_joined(io, metadata))
            return OK;
    }
}

enum err node_metadata_settle(struct io *io, struct node_metadata *metadata)
{
    if (!metadata->marked)
        TRY(settle(io, metadata));
    struct host_file marker = {.name = "metadata-made", .write = write_marker};
    enum err err = storage_put_host_file(io, metadata->storage, marker);
    return metadata->marked ? OK : err; /* then it is only for later drives */
}
