/* See catalog_merger.h and node/catalog_merge.h. */
#include "catalog_merger.h"

#include "base/encode.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "digest_add.h"
#include "gateway/permissions.h"
#include "kms/merge.h"
#include "meta/iterators.h"
#include "meta/ranges.h"
#include "meta/recovery.h"
#include "node/catalog_merge.h"
#include "rpc/gateway_id.h"
#include "runtime/task.h"
#include "storaged/catalog.h"

#include <inttypes.h>

enum { ROUND_MS = 500, IDLE_MS = 2000, LEADER_MS = 100, FIRST_ROUND_MS = 2000 };

/* A host's SETTING_CATALOG_MERGED: the recovery's id, a digest of the key ranges, and a digest of
 * the catalogs, which is 0 if it had none to merge. The first two say what the merge was for. */
enum { MARK_RANGES_AT = 8, MARK_CATALOGS_AT = 16, MARK_BYTES = 24 };

struct catalog_merger {
    struct node *node;
    struct signal round_ended;
    uint8_t mark[MARK_BYTES]; /* of the last merge of this process */
    uint32_t drive_count;     /* that were online then */
    enum err logged;
};

static bool was_recovered(struct node *node)
{
    return meta_group_incarnation(node_meta(node))->number > 0;
}

/* ERR_NOT_FOUND: there is none. */
static enum err find_hold(struct io *io, struct node *node, uint64_t *out_recovery_id)
{
    struct meta_recovery recovery = {0};
    if (was_recovered(node))
        TRY(meta_recovery_find(io, node_meta_client(node), &recovery));
    *out_recovery_id = recovery.id;
    return recovery.holds ? OK : ERR_NOT_FOUND;
}

/* What hosts must have merged for. A range that appears may have versions of a lost bucket.
 * ERR_NOT_FOUND: no merge is due. */
static enum err find_due_mark(struct io *io, struct node *node, uint8_t out_mark[MARK_BYTES])
{
    AUTO(range_directory) directory = NULL;
    uint64_t recovery_id = 0;
    uint64_t ranges = 0;
    TRY(find_hold(io, node, &recovery_id));
    TRY(meta_ranges_list(io, node_meta_client(node), &directory));
    for (uint32_t i = 0; i < directory->count; i++)
        ranges = digest_add(ranges, directory->entries[i].range.group);
    store_u64(out_mark, recovery_id);
    store_u64(out_mark + MARK_RANGES_AT, ranges);
    return OK;
}

/* --- one pass over the catalogs --- */

struct pass {
    struct node *node;
    bool needs_only_root;
    bool is_first; /* of this host since the recovery */
    const char *directories[STORAGE_DRIVES_MAX];
    uint32_t drive_count;
    bool has_catalog; /* from before the recovery, even if the root lacks nothing of it */
    uint64_t digest;
    struct meta_position conflict; /* of a catalog that was merged only in part, or zeros */
};

static void list_drives(struct io *io, struct pass *pass)
{
    struct storage *storage = node_storage(pass->node);
    AUTO_FREE struct drive_status *drives = mem_alloc_array(STORAGE_DRIVES_MAX, sizeof *drives);
    uint32_t count = storage_drives(io, storage, drives, STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        if (storage_drive_is_here(io, storage, &drives[i].id))
            pass->directories[pass->drive_count++] = drives[i].directory;
    }
}

static enum err merge_catalog(struct io *io, struct pass *pass, const struct meta_catalog *catalog)
{
    struct meta_client *meta = node_meta_client(pass->node);
    bool conflict = false;
    TRY(meta_catalog_merge_layout(io, meta, catalog, &conflict));
    TRY(meta_catalog_merge_access(io, meta, catalog, permissions_check_user));
    if (pass->needs_only_root)
        return OK;
    TRY(kms_merge_catalog(io, node_kms(pass->node), catalog, &conflict));
    if (pass->is_first)
        TRY(kms_merge_disabled(io, node_kms(pass->node), catalog));
    if (conflict)
        pass->conflict = catalog->position;
    pass->digest = digest_add(pass->digest, catalog->content_hash);
    enum err err = meta_catalog_merge_buckets(io, meta, catalog);
    /* Again, for the buckets that have returned. */
    TRY(meta_catalog_merge_access(io, meta, catalog, permissions_check_user));
    return err;
}

/* The newest catalog of each earlier incarnation. A range that is down holds up no other one. */
static enum err merge_catalogs(struct io *io, struct pass *pass)
{
    const struct meta_incarnation *incarnation = meta_group_incarnation(node_meta(pass->node));
    const uint8_t *cluster_id = storage_identity_of(node_storage(pass->node))->cluster_id;
    enum err result = OK;
    for (uint64_t term_end = incarnation->lineage[0].term; term_end > 0;) {
        AUTO_VALUE(meta_catalog) catalog = {0};
        enum err err = catalog_load_before(io, pass->directories, pass->drive_count, cluster_id,
                                           term_end, &catalog);
        if (err == ERR_NOT_FOUND || err == ERR_CORRUPT)
            break;
        TRY(err);
        pass->has_catalog = true;
        if (meta_incarnation_lacks(incarnation, catalog.position.term, catalog.position.index))
            err = merge_catalog(io, pass, &catalog);
        result = result == OK ? err : result;
        term_end = catalog.position.term >> META_EPOCH_TERM_BITS << META_EPOCH_TERM_BITS;
    }
    return result;
}

static enum err merge_layouts(struct io *io, struct node *node)
{
    struct pass pass = {.node = node, .needs_only_root = true};
    uint64_t recovery_id = 0;
    TRY(find_hold(io, node, &recovery_id));
    list_drives(io, &pass);
    return merge_catalogs(io, &pass);
}

enum err catalog_merger_prepare(struct io *io, struct node *node)
{
    while (meta_err_passes(merge_layouts(io, node)) && io_sleep_ms(io, LEADER_MS) == OK)
        ;
    return io_canceled(io) ? ERR_CANCELED : OK;
}

/* --- the worker --- */

static enum err publish(struct io *io, const struct pass *pass, const uint8_t mark[MARK_BYTES])
{
    struct meta_client *meta = node_meta_client(pass->node);
    uint64_t host = storage_identity_of(node_storage(pass->node))->node_id;
    struct slice none = slice_of(NULL, 0);
    if (pass->conflict.index != 0) {
        log_error("catalog: cannot merge all of this host's catalog: the cluster has changed the "
                  "same placement groups or keys since; run `shale admin unreadable` before you "
                  "accept the recovery");
        TRY(catalog_report(io, meta, host, pass->conflict));
    } else if (pass->has_catalog) {
        TRY(meta_setting_put(io, meta, SETTING_NEWER_CATALOG, host, NULL, none));
        TRY(meta_setting_put(io, meta, SETTING_NEWER_CATALOG, META_CATALOG_MISSING_ID, NULL, none));
    }
    return meta_setting_put(io, meta, SETTING_CATALOG_MERGED, host, NULL,
                            slice_of(mark, MARK_BYTES));
}

static enum err find_is_first(struct io *io, struct pass *pass, const uint8_t mark[MARK_BYTES])
{
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    uint64_t host = storage_identity_of(node_storage(pass->node))->node_id;
    enum err err =
        meta_setting_find(io, node_meta_client(pass->node), SETTING_CATALOG_MERGED, host, &stored);
    pass->is_first = !slice_starts_with(bytes_slice(&stored), slice_of(mark, MARK_RANGES_AT));
    return err == ERR_NOT_FOUND ? OK : err;
}

/* ERR_NOT_FOUND: no merge is due. */
static enum err run_round(struct io *io, struct catalog_merger *merger)
{
    struct pass pass = {.node = merger->node};
    uint8_t mark[MARK_BYTES];
    TRY(find_due_mark(io, merger->node, mark));
    list_drives(io, &pass);
    if (memcmp(mark, merger->mark, MARK_CATALOGS_AT) == 0 &&
        pass.drive_count == merger->drive_count)
        return OK;
    TRY(find_is_first(io, &pass, mark));
    TRY(merge_catalogs(io, &pass));
    store_u64(mark + MARK_CATALOGS_AT, pass.digest);
    TRY(publish(io, &pass, mark));
    if (pass.digest != load_u64(merger->mark + MARK_CATALOGS_AT))
        log_info("catalog: merged this host's catalog into the recovered metadata");
    memcpy(merger->mark, mark, MARK_BYTES);
    merger->drive_count = pass.drive_count;
    return OK;
}

static enum err step(struct io *io, struct task *task)
{
    struct catalog_merger *merger = task->owner;
    enum err err = run_round(io, merger);
    if (err != OK && err != ERR_NOT_FOUND && err != merger->logged && !io_canceled(io))
        log_warn("catalog: cannot merge this host's catalog yet cause=%s", err_text(err));
    merger->logged = err;
    signal_wake_all(io, &merger->round_ended);
    task->is_idle = err == ERR_NOT_FOUND;
    task->pause_ms = err == OK || err == ERR_PRECONDITION ? ROUND_MS : IDLE_MS;
    return err;
}

/* The delay lets the starter wait for the signal. */
static const struct task_type MERGE_TASK = TASK("catalog-merge", step, IDLE_MS, .delay_ms = 1);

enum err catalog_merger_start(struct io *io, struct node *node, struct catalog_merger **out_merger)
{
    struct catalog_merger *merger = mem_new(struct catalog_merger);
    merger->node = node;
    signal_init(&merger->round_ended);
    *out_merger = merger;
    if (!was_recovered(node))
        return OK;
    TRY(task_start(io, &MERGE_TASK, merger, NULL));
    /* A range that is down must not keep the host from serving. */
    (void)signal_wait(io, &merger->round_ended, io_now_ns(io) + FIRST_ROUND_MS * IO_NS_PER_MS);
    return OK;
}

void catalog_merger_stop(struct io *io, struct catalog_merger *merger)
{
    task_stop(io, NULL, merger);
    mem_free(merger);
}

/* --- the status --- */

static uint32_t list_online(struct node *node, uint64_t out_hosts[CLUSTER_HOSTS_MAX + 1])
{
    const struct cluster *cluster = node_cluster(node);
    AUTO_FREE struct host_state *hosts = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *hosts);
    uint32_t count = cluster != NULL ? connections_show(cluster_connections(cluster), hosts) : 0;
    uint32_t online = 0;
    out_hosts[online++] = storage_identity_of(node_storage(node))->node_id;
    for (uint32_t i = 0; i < count; i++) {
        if (hosts[i].here)
            out_hosts[online++] = hosts[i].node_id;
    }
    return online;
}

enum err catalog_merge_find(struct io *io, struct node *node,
                            struct catalog_merge_status *out_status)
{
    struct catalog_merge_status status = {0};
    uint8_t due[MARK_BYTES];
    uint64_t hosts[CLUSTER_HOSTS_MAX + 1];
    enum err err = find_due_mark(io, node, due);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    uint32_t count = err == OK ? list_online(node, hosts) : 0;
    AUTO_VALUE(setting_iterator)
    marks = {.client = node_meta_client(node), .kind = SETTING_CATALOG_MERGED};
    while (err == OK && setting_iterator_next(io, &marks)) {
        if (marks.value.bytes != MARK_BYTES || memcmp(marks.value.data, due, MARK_CATALOGS_AT) != 0)
            continue;
        if (load_u64(marks.value.data + MARK_CATALOGS_AT) != 0)
            status.generation += hash64_of(marks.value);
        for (uint32_t i = 0; i < count; i++)
            hosts[i] = hosts[i] == marks.id ? 0 : hosts[i];
    }
    TRY(marks.err);
    for (uint32_t i = 0; i < count && status.pending_host == 0; i++)
        status.pending_host = node_id_is_gateway(hosts[i]) ? 0 : hosts[i];
    *out_status = status;
    return OK;
}

/* --- the catalogs of the key ranges --- */

struct range_pass {
    struct node *node;
    bool merges_buckets;
};

static enum err merge_range(struct io *io, uint64_t group, const struct meta_catalog *catalog,
                            void *context)
{
    const struct range_pass *pass = context;
    bool conflict = false; /* the check reports the objects of such a version */
    (void)group;
    TRY(kms_merge_catalog(io, node_kms(pass->node), catalog, &conflict));
    return pass->merges_buckets
               ? meta_catalog_merge_unnamed(io, node_meta_client(pass->node), catalog)
               : OK;
}

enum err catalog_merge_ranges(struct io *io, struct node *node, bool *out_skipped)
{
    uint8_t due[MARK_BYTES];
    struct catalog_merge_status status;
    *out_skipped = false;
    enum err err = find_due_mark(io, node, due);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(catalog_merge_find(io, node, &status));
    /* A host that has yet to merge may know the names of the buckets. */
    struct range_pass pass = {.node = node, .merges_buckets = status.pending_host == 0};
    return meta_catalog_visit_ranges(io, node_meta_client(node), merge_range, &pass, out_skipped);
}
