/* The replica of one drive: opened, closed, made and deleted. Each of these takes as long as the
 * drive does. */
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "group_core.h"
#include "group_fence.h"
#include "group_hosts.h"
#include "group_lend.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "group_remake.h"
#include "group_replace.h"
#include "meta/offline.h"
#include "offline_log.h"
#include "server_core.h"
#include <string.h>

enum {
    NAMES_BYTES_MAX = 1 << 20,
    LOG_RETAIN_SEGMENTS = 16, /* kept at most for members that lag or are away */
    RANGE_CACHE_BYTES = 4 << 20,
    REPLICA_DEPTH_MAX = 8, /* of its directories */
};

void group_drive_free(struct group_drive *drive)
{
    budget_unref(drive->budget);
    mem_free(drive->directory);
    mem_free(drive);
}

bool group_drive_in_use(const struct reconciler *r, const struct group_drive *drive)
{
    GROUP_DRIVE_EACH (other, r)
        if (other->busy && strcmp(other->directory, drive->directory) == 0)
            return true;
    return false;
}

/* --- opening and closing --- */

struct meta_server_options group_server_options(const struct reconciler *r,
                                                const struct group_drive *drive,
                                                uint64_t replica_id, bool create)
{
    const struct range_group *range = r->group->range;
    struct meta_server_options options = {
        .directory = drive->directory,
        .create = create,
        .replica_id = replica_id,
        .group_id = r->options.group_id,
        .kv = r->options.kv,
        .budget = drive->budget,
        .metrics = r->options.metrics,
        .host_metrics = range != NULL ? range->ranges->root->reconciler->options.metrics : NULL,
        .log_segment_bytes = r->options.log_segment_bytes,
        .flush_log_bytes = r->options.flush_log_bytes,
        .drive_may_sleep = r->options.drives_may_sleep,
    };
    memcpy(options.cluster_id, r->options.cluster_id, sizeof options.cluster_id);
    return options;
}

static uint64_t lag_bytes_max(const struct reconciler *r)
{
    uint64_t segment = r->options.log_segment_bytes;
    return LOG_RETAIN_SEGMENTS * (segment != 0 ? segment : META_LOG_SEGMENT_BYTES);
}

struct server_seams group_server_seams(struct io *io, const struct reconciler *r,
                                       const struct group_drive *drive)
{
    const struct range_group *range = r->group->range;
    if (range == NULL)
        return (struct server_seams){.lag_log_bytes_max = lag_bytes_max(r)};
    return (struct server_seams){
        .lag_log_bytes_max = lag_bytes_max(range->ranges->root->reconciler),
        .label = range->label,
        .read_lane = group_ranges_read_lane(io, range->ranges, drive->drive),
        .cache_bytes_max = RANGE_CACHE_BYTES};
}

enum err group_open_replica(struct io *io, struct reconciler *r, struct group_drive *drive,
                            bool reads_only)
{
    struct meta_replica_identity identity;
    TRY(meta_server_identify(io, drive->directory, &identity));
    struct meta_server_options options = group_server_options(r, drive, identity.replica_id, false);
    struct server_seams seams = group_server_seams(io, r, drive);
    seams.reads_only = reads_only;
    /* A process that was killed after the rename of a split has not synced it. */
    if (r->group->range != NULL)
        TRY(io_sync_parent(io, drive->directory));
    return server_start_in(io, &options, &seams, r->group, &drive->server);
}

uint64_t group_new_replica_id(struct io *io)
{
    uint64_t id = 0;
    io_random(io, &id, sizeof id);
    return id | 1; /* never 0 */
}

enum err group_create_first(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    TRY(io_remove_tree(io, drive->directory));
    struct meta_server_options options =
        group_server_options(r, drive, group_new_replica_id(io), true);
    options.creates_latest = r->options.creates_latest;
    struct server_seams seams = group_server_seams(io, r, drive);
    return server_start_in(io, &options, &seams, r->group, &drive->server);
}

/* Under its own name the next start would open it again. */
static void keep_diverged(struct io *io, struct group_drive *drive, uint64_t replica_id)
{
    AUTO_STRING aside = group_aside_path(drive->directory, "diverged", replica_id);
    enum err err = io_rename(io, drive->directory, aside);
    drive->keeps = err != OK;
    if (err == OK)
        err = io_sync_parent(io, aside);
    if (err == OK)
        log_warn("meta: the diverged replica is kept; delete it when it is no longer needed "
                 "directory=%s",
                 aside);
    else if (err != ERR_CANCELED)
        log_error("meta: cannot set the diverged replica aside: %s; rename it before the next "
                  "start directory=%s",
                  err_text(err), drive->directory);
}

void group_close_replica(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    struct meta_server *server = TAKE(drive->server);
    if (server == NULL)
        return;
    drive->closed_bytes = 0;
    group_lend_end(r->group, server);
    group_detach(server);
    group_wait_readers(io, r->group, server);
    group_lend_expire(io, r->group);
    uint64_t diverged_id = server->diverged ? server->options.replica_id : 0;
    server_stop_replica(io, server);
    if (diverged_id != 0)
        keep_diverged(io, drive, diverged_id);
}

static bool is_passing(enum err err)
{
    return err == ERR_BUSY || err == ERR_NO_SPACE;
}

/* False: the drive is looked at again. A replica may itself hold the space that it lacks to open,
 * so in the end it is given up, as at a start, if the other voters do without it. */
static bool open_later(struct io *io, struct reconciler *r, struct group_drive *drive, enum err err)
{
    if (err == ERR_NO_SPACE && io_now_ns(io) >= drive->busy_ns + RECONCILE_NO_SPACE_NS &&
        group_does_without_closed(io, r->group, drive)) {
        drive->broken = true;
        return true;
    }
    drive->again_ns = io_now_ns(io) + RECONCILE_AGAIN_MS * IO_NS_PER_MS;
    return false;
}

/* --- drives that come back --- */

/* The membership that counts: the leader's, or while nobody leads that of the log that goes
 * furthest. NULL: none is known. */
static const struct raft_membership *known_membership(const struct meta_group *group)
{
    const struct meta_server *best = NULL;
    struct raft_status best_status = {0};
    GROUP_REPLICA_EACH (server, group) {
        struct raft_status status = group_raft_status(server);
        if (server->failed)
            continue;
        if (server == group->leader && server->role == RAFT_LEADER)
            return raft_membership_get(server->raft, NULL);
        if (best != NULL && status.last_index <= best_status.last_index)
            continue;
        best = server;
        best_status = status;
    }
    return best == NULL ? NULL : raft_membership_get(best->raft, NULL);
}

/* Whether the leader's log has all of it: two logs with the same entry are the same up to there
 * (Raft §5.3). Where the leader has cut it, everything committed is in it, unless a recovery lies
 * between, which shows in the terms. */
static bool leader_has_all(const struct meta_server *leader, const struct meta_offline_log *log)
{
    uint64_t term = 0;
    struct raft_status status = group_raft_status(leader);
    bool cut = log->last_index < status.compacted_index;
    if (raft_term_get(leader->raft, cut ? status.compacted_index : log->last_index, &term) != OK)
        return false;
    uint64_t apart = term > log->last_term ? term - log->last_term : log->last_term - term;
    return cut ? apart < RECOVERY_TERMS / 2 : term == log->last_term;
}

/* A replica that the group left out while its drive was away. Should it have entries that the
 * leader has not, the group was recovered without it or started from old drives: then nothing is
 * deleted, for some of them may have been acknowledged. */
static void drop_left_out(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    struct offline_log log;
    bool loaded = offline_log_load(io, drive->directory, &log) == OK;
    bool behind = loaded && leader_has_all(r->group->leader, &log.found);
    if (loaded)
        offline_log_deinit(&log);
    drive->broken = true; /* its files go once it has a successor, or needs none */
    drive->keeps = !behind;
    if (behind) {
        log_info("meta: found a replica that is no longer a member directory=%s", drive->directory);
    } else {
        log_error(
            "meta: keeping %s: it is not a member but has entries that the leader lacks. The "
            "metadata may have been recovered without it, or this host may be running on outdated "
            "drives. After a power failure they may be changes that were never acknowledged",
            drive->directory);
    }
}

/* One that the group left out must not run: it might elect a leader together with others that do
 * not know it either. */
bool group_open_back(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    struct meta_replica_identity identity;
    bool made = false;
    enum err err = group_fence_drive(io, r, drive);
    if (is_passing(err) || r->stopping)
        return open_later(io, r, drive, err);
    if (err != OK) {
        drive->broken = drive->keeps = true;
        return true;
    }
    err = meta_server_probe(io, drive->directory, &made);
    if (err == OK && made)
        err = meta_server_identify(io, drive->directory, &identity);
    if (is_passing(err))
        return open_later(io, r, drive, err);
    drive->broken = made && err != OK;
    if (!made || err != OK)
        return true;
    const struct raft_membership *membership = known_membership(r->group);
    bool left_out = membership != NULL && !raft_membership_has(membership, identity.replica_id);
    /* On another host the leader says what becomes of it, and has logs that go further. */
    if (left_out && group_leading_host(r->group) == NULL) {
        if (group_settled_membership(r->group) == NULL)
            return false; /* when somebody leads */
        drop_left_out(io, r, drive);
        return true;
    }
    err = group_open_replica(io, r, drive, false);
    if (is_passing(err))
        return open_later(io, r, drive, err);
    drive->broken = err != OK;
    return true;
}

/* --- hosts without a replica --- */

void group_mark_spared(struct io *io, const struct reconciler *r, struct group_drive *drive,
                       bool is_spared)
{
    enum spared_mark wanted = is_spared ? MARK_PRESENT : MARK_ABSENT;
    if (r->group->range != NULL || drive->mark == wanted || !drive->listed || !drive->usable)
        return;
    AUTO_STRING path = mem_format("%s" META_SPARED_SUFFIX, drive->directory);
    AUTO(file) file = NULL;
    drive->mark = wanted;
    /* A file in a directory that was emptied would keep its drive from being replaced. */
    if (!is_spared || io_open(io, path, FILE_WRITE | FILE_CREATE, &file) != OK ||
        !group_drive_is_here(io, r, drive))
        (void)io_unlink(io, path); /* usually there is none */
}

/* --- deleting --- */

void group_delete_replica(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    log_info("meta: deleting a replica that is no longer a member directory=%s", drive->directory);
    group_close_replica(io, r, drive);
    if (group_aside_remove(io, r->group, drive->directory, drive->directory) != OK)
        drive->broken = true;
}

/* The names in `parent`, which holds a drive's replica and those that were put aside. */
static enum err list_siblings(struct io *io, const char *parent, struct bytes *out_names)
{
    enum err err = io_list_directory(io, parent, out_names);
    return err == ERR_NOT_FOUND ? OK : err; /* a range has no directory on most drives */
}

static bool is_given_up(const struct group_drive *drive, const char *name)
{
    const char *slash = strrchr(drive->directory, '/');
    AUTO_STRING prefix =
        mem_format("%s." ASIDE_GONE "-", slash == NULL ? drive->directory : slash + 1);
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* What cannot be read counts as empty. */
static uint64_t measure_tree(struct io *io, const char *path, unsigned depth_left)
{
    struct file_info info;
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    if (io_stat(io, path, &info) != OK)
        return 0;
    uint64_t bytes = info.allocated_bytes;
    if (!info.is_directory || depth_left == 0 || io_list_directory(io, path, &names) != OK)
        return bytes;
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING child = mem_format("%s/%s", path, name);
        bytes += measure_tree(io, child, depth_left - 1);
    }
    return bytes;
}

uint64_t group_measure_closed(struct io *io, const struct group_drive *drive)
{
    AUTO_STRING parent = replica_path_parent(drive->directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    uint64_t bytes = measure_tree(io, drive->directory, REPLICA_DEPTH_MAX);
    if (list_siblings(io, parent, &names) != OK)
        return bytes;
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s", parent, name);
        if (is_given_up(drive, name))
            bytes += measure_tree(io, path, REPLICA_DEPTH_MAX);
    }
    return bytes;
}

/* Replicas put aside that no membership names, since all that are named run. */
void group_clear_leftovers(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    AUTO_STRING parent = replica_path_parent(drive->directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    if (list_siblings(io, parent, &names) != OK)
        return;
    AUTO_STRING unfinished = group_replacement_path(drive->directory);
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s", parent, name);
        /* What cannot be removed now is removed after the next start. */
        if (strstr(name, "." ASIDE_REMOVED "-") != NULL)
            group_aside_sweep(io, r->group);
        else if (is_given_up(drive, name))
            (void)group_aside_remove(io, r->group, drive->directory, path);
        else if (strcmp(path, unfinished) == 0)
            (void)io_remove_tree(io, path);
    }
    drive->leftovers = false;
    drive->closed_bytes = 0;
}
