/* See node/lost_found.h and lost_found_task.h. */
#include "node/lost_found.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "cluster/cluster.h"
#include "digest_add.h"
#include "lost_found_task.h"
#include "meta/iterators.h"
#include "meta/lost_found_bucket.h"
#include "meta/offline.h"
#include "meta/quota.h"
#include "meta/range_recovery.h"
#include "meta/recovery.h"
#include "node/catalog_merge.h"
#include "rescue.h"
#include "rpc/gateway_id.h"
#include "runtime/task.h"
#include "storaged/topology.h"

#include <inttypes.h>

enum {
    REPORT_VERSION = 1,
    RECORDS_ID = 0,     /* of the coordinator's report */
    ENDED_EARLY_ID = 4, /* no node has this id (rpc/gateway_id.h) */
    PENDING_MS = 250,
    IDLE_MS = 1000,
    PATHS_BYTES_MAX = 16 << 20,
    DISCARD_PASSES_MAX = 3,
};
#define RETRY_NS (15 * IO_NS_PER_S)     /* of postponed copies, and of the look for late replicas */
#define SET_ASIDE_NS (30 * IO_NS_PER_S) /* the wait for replaced key ranges to be set aside */

/* --- the progress of the cluster --- */

void search_report_walk(struct codec *codec, struct search_report *report)
{
    codec_version(codec, REPORT_VERSION);
    codec_u64(codec, &report->recovery);
    codec_u64(codec, &report->sources);
    CODEC_NUMBER(codec, report->drive_count, UINT32_MAX);
    codec_number(codec, &report->failed, UINT64_MAX);
    codec_number(codec, &report->postponed, UINT64_MAX);
}

struct progress {
    bool holds;
    bool is_merging;             /* catalogs */
    struct search_report wanted; /* of the records, without its counts */
    struct search_report own, records;
    uint64_t next_host;         /* the lowest online one whose search is due; 0: none */
    uint64_t failed, postponed; /* the highest of any search, since searches overlap */
};

/* The acceptance resets the count of range recoveries, but retired groups stay. */
static enum err read_recovery(struct io *io, struct node *node, struct progress *progress)
{
    struct meta_client *meta = node_meta_client(node);
    struct meta_recovery record;
    struct catalog_merge_status merge;
    TRY(meta_recovery_find(io, meta, &record));
    progress->holds = record.holds;
    if (!progress->holds)
        return OK;
    TRY(catalog_merge_find(io, node, &merge));
    progress->is_merging = merge.pending_host != 0;
    uint64_t hash = digest_add(digest_add(record.id, record.range_count), merge.generation);
    for (uint32_t i = 0; i < record.set_aside_count; i++)
        hash = digest_add(hash, record.set_aside[i].replica);
    for (uint64_t from = 1; from != 0;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(io, meta, SETTING_RETIRED_GROUP, from, &page));
        hash = digest_add(hash, page->count);
        from = page->truncated ? page->settings[page->count - 1].id + 1 : 0;
    }
    progress->wanted.recovery = hash;
    return OK;
}

/* Zeros if there is none. */
static enum err read_report(struct io *io, struct node *node, uint64_t id,
                            struct search_report *out_report)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_report = (struct search_report){0};
    enum err err = meta_setting_find(io, node_meta_client(node), SETTING_LOST_FOUND, id, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(&value));
    search_report_walk(&codec, out_report);
    return codec_finish(&codec, "search report");
}

/* Drives that have returned may have what a search was missing. */
static bool is_current(const struct progress *progress, const struct search_report *report)
{
    return report->recovery == progress->wanted.recovery &&
           (report->failed == 0 || report->drive_count >= progress->wanted.drive_count);
}

/* An offline host cannot try its postponed copies again, so it counts as absent instead. */
static void add_counts(struct progress *progress, const struct search_report *report,
                       bool is_online)
{
    if (report->recovery != progress->wanted.recovery)
        return;
    if (report->failed > progress->failed)
        progress->failed = report->failed;
    if (is_online && report->postponed > progress->postponed)
        progress->postponed = report->postponed;
}

static void add_host(struct progress *progress, uint64_t host, bool is_online,
                     const struct search_report *report)
{
    add_counts(progress, report, is_online);
    if (report->recovery == progress->wanted.recovery) /* in any order */
        progress->wanted.sources += digest_add(digest_add(host, report->sources), report->failed);
    if (is_online && !is_current(progress, report) &&
        (progress->next_host == 0 || host < progress->next_host))
        progress->next_host = host;
}

static uint64_t own_id(struct node *node)
{
    return storage_identity_of(node_storage(node))->node_id;
}

static enum err read_own_progress(struct io *io, struct node *node, struct progress *progress)
{
    *progress = (struct progress){0};
    mem_free(storage_online_drives(node_storage(node), &progress->wanted.drive_count));
    TRY(read_recovery(io, node, progress));
    TRY(read_report(io, node, own_id(node), &progress->own));
    TRY(read_report(io, node, RECORDS_ID, &progress->records));
    if (!progress->holds)
        progress->wanted.recovery = progress->records.recovery;
    add_counts(progress, &progress->records, true);
    add_host(progress, own_id(node), !node_id_is_gateway(own_id(node)), &progress->own);
    return OK;
}

static enum err add_other_hosts(struct io *io, struct node *node, struct progress *progress)
{
    if (node_cluster(node) == NULL)
        return OK;
    AUTO_FREE struct host_state *hosts = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *hosts);
    uint32_t count = connections_show(cluster_connections(node_cluster(node)), hosts);
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < count; i++) {
        struct search_report report;
        if (hosts[i].node_id == own_id(node))
            continue;
        err = read_report(io, node, hosts[i].node_id, &report);
        add_host(progress, hosts[i].node_id, hosts[i].here, &report);
    }
    return err;
}

static bool records_are_due(const struct progress *progress)
{
    return progress->records.recovery != progress->wanted.recovery ||
           progress->records.sources != progress->wanted.sources ||
           progress->records.drive_count < progress->wanted.drive_count;
}

static bool is_searching(const struct progress *progress)
{
    return progress->is_merging || progress->next_host != 0 || records_are_due(progress);
}

static enum err read_ended_early(struct io *io, struct node *node, bool *out_ended_early)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err =
        meta_setting_find(io, node_meta_client(node), SETTING_LOST_FOUND, ENDED_EARLY_ID, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_ended_early = value.bytes > 0;
    return OK;
}

enum err lost_found_note_acceptance(struct io *io, struct node *node)
{
    struct progress progress;
    bool was_noted = false;
    TRY(read_own_progress(io, node, &progress));
    TRY(add_other_hosts(io, node, &progress));
    TRY(read_ended_early(io, node, &was_noted));
    if (!progress.holds || is_searching(&progress) == was_noted)
        return OK;
    return meta_setting_put(io, node_meta_client(node), SETTING_LOST_FOUND, ENDED_EARLY_ID, NULL,
                            was_noted ? slice_of(NULL, 0) : SLICE_LITERAL("\1"));
}

enum err lost_found_find(struct io *io, struct node *node, struct lost_found_status *out_status)
{
    struct progress progress;
    struct bucket bucket;
    struct bucket_report usage = {0};
    bool ended_early = false;
    TRY(read_own_progress(io, node, &progress));
    TRY(add_other_hosts(io, node, &progress));
    if (!progress.holds)
        TRY(read_ended_early(io, node, &ended_early));
    TRY(rescue_find_bucket(io, node_meta_client(node), &bucket));
    /* The status is needed most while a key range is down. */
    bool is_counted =
        bucket.id == 0 || meta_bucket_usage_find(io, node_meta_client(node), &bucket, &usage) == OK;
    *out_status = (struct lost_found_status){
        .is_pending = progress.holds && (is_searching(&progress) || !is_counted),
        .ended_early = ended_early,
        .rescued = usage.usage.objects,
        .not_rescued = progress.failed,
        .no_space = progress.holds ? progress.postponed : 0,
    };
    static_assert(sizeof out_status->bucket == sizeof bucket.name);
    memcpy(out_status->bucket, bucket.name, sizeof bucket.name);
    return OK;
}

static void list_offline_hosts(struct node *node, uint32_t roles, struct absent_hosts *out_hosts)
{
    const struct cluster *cluster = node_cluster(node);
    AUTO_FREE struct host_state *hosts = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *hosts);
    uint32_t count = cluster != NULL ? connections_show(cluster_connections(cluster), hosts) : 0;
    out_hosts->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!hosts[i].here &&
            (storage_host_roles(node_storage(node), hosts[i].node_id) & roles) != 0)
            out_hosts->ids[out_hosts->count++] = hosts[i].node_id;
    }
}

enum err lost_found_absent_hosts(struct io *io, struct node *node, uint32_t roles,
                                 struct absent_hosts *out_hosts)
{
    struct absent_hosts offline;
    struct meta_recovery record = {0};
    struct progress progress = {0};
    list_offline_hosts(node, roles, &offline);
    if (offline.count > 0)
        TRY(meta_recovery_find(io, node_meta_client(node), &record));
    if (record.holds)
        TRY(read_recovery(io, node, &progress));
    out_hosts->count = 0;
    for (uint32_t i = 0; record.holds && i < offline.count; i++) {
        struct search_report report;
        TRY(read_report(io, node, offline.ids[i], &report));
        if (!progress.holds || report.recovery != progress.wanted.recovery || report.postponed > 0)
            out_hosts->ids[out_hosts->count++] = offline.ids[i];
    }
    return OK;
}

static enum err refuse_during_hold(struct io *io, struct meta_client *meta)
{
    struct meta_recovery record;
    TRY(meta_recovery_find(io, meta, &record));
    return record.holds ? FAIL(ERR_PRECONDITION, "a recovery hold is on") : OK;
}

/* ERR_LOCKED. The lock is checked at commit. */
static enum err discard_version(struct io *io, struct node *node, uint64_t bucket_id,
                                const struct list_entry *entry)
{
    if (entry->lock.mode != LOCK_NONE && !node_time_is_confirmed(node))
        return ERR_LOCKED;
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = entry->stamp};
    return meta_version_delete(io, node_meta_client(node), bucket_id, entry->key, &ref,
                               &(struct write_conditions){0}, &(struct version_deleted){0});
}

/* The hold is read after each listing, so nothing goes that a later recovery has rescued. */
static enum err discard(struct io *io, struct node *node, const struct bucket *bucket,
                        uint64_t *locked)
{
    struct meta_client *meta = node_meta_client(node);
    struct key_bound after = {0};
    uint64_t locked_before = *locked;
    for (bool more = true; more;) {
        struct list_query query = {
            .bucket_id = bucket->id, .after = key_bound_position(&after).key, .max = META_LIST_MAX};
        AUTO(list_page) page = NULL;
        TRY(meta_version_list(io, meta, &query, &page));
        TRY(refuse_during_hold(io, meta));
        for (uint32_t i = 0; i < page->count; i++) {
            enum err err = discard_version(io, node, bucket->id, &page->entries[i]);
            if (err != ERR_LOCKED)
                TRY(err);
            *locked += err == ERR_LOCKED;
            key_bound_set(&after, (struct key_position){bucket->id, page->entries[i].key});
        }
        more = page->truncated;
    }
    return *locked > locked_before ? OK
                                   : meta_bucket_delete(io, meta, slice_of_text(bucket->name), 0);
}

/* A catalog merge can bring an earlier bucket back under another name. */
static enum err discard_buckets(struct io *io, struct node *node, uint64_t *out_locked)
{
    *out_locked = 0;
    AUTO_VALUE(bucket_iterator) buckets = {.client = node_meta_client(node)};
    while (bucket_iterator_next(io, &buckets)) {
        if (!bucket_is_lost_found(buckets.bucket))
            continue;
        enum err err = discard(io, node, buckets.bucket, out_locked);
        if (err != ERR_NOT_FOUND) /* an ending search has deleted it */
            TRY(err);
    }
    return buckets.err;
}

enum err lost_found_discard(struct io *io, struct node *node, uint64_t *out_locked)
{
    struct meta_client *meta = node_meta_client(node);
    *out_locked = 0;
    /* The announcement cannot be taken back, so whatever can refuse precedes it. */
    TRY(refuse_during_hold(io, meta));
    TRY(rescue_check_ranges(io, meta));
    /* Full drives may take the announcement only after the deletions. */
    enum err announced = rescue_announce_discard(io, meta);
    if (announced != ERR_NO_SPACE)
        TRY(announced);
    /* Each host may still commit the copy that it was making. */
    enum err err = ERR_NOT_EMPTY;
    for (unsigned pass = 0; err == ERR_NOT_EMPTY && pass < DISCARD_PASSES_MAX; pass++)
        err = discard_buckets(io, node, out_locked);
    TRY(err);
    if (announced != OK)
        TRY(rescue_announce_discard(io, meta));
    return *out_locked > 0 ? ERR_LOCKED : OK;
}

/* --- the task --- */

struct lost_found_task {
    struct node *node;
    struct kv_provider *kv;
    uint64_t idle_until_ns;      /* unless there is a hold */
    uint64_t set_aside_until_ns; /* 0: not waiting */
    uint64_t replicas_retry_ns, records_retry_ns;
    /* The hash of the unmarked replicas, and the latest discard when they were found or a hold was
     * last seen. A later one ends their search, also if that is only due or postponed. */
    uint64_t sources, discard_id;
};

struct replicas {
    struct bytes paths;
    bool is_partial; /* a key range has yet to be set aside */
    uint64_t hash;
};

static void replicas_deinit(struct replicas *replicas)
{
    bytes_deinit(&replicas->paths);
}

/* Those of this host without the mark. `directory` is as for meta_offline_set_aside_paths. */
static enum err list_replicas(struct io *io, struct node *node,
                              const struct range_directory *directory, struct replicas *replicas)
{
    struct drive_status drives[STORAGE_DRIVES_MAX];
    char *roots[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, node_storage(node), drives, STORAGE_DRIVES_MAX);
    uint32_t root_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!drives[i].fenced && drives[i].state != DRIVE_STATE_MISSING &&
            drives[i].state != DRIVE_STATE_QUARANTINED)
            roots[root_count++] = mem_format("%s/meta", drives[i].directory);
    }
    AUTO_VALUE(bytes) all = {.max = PATHS_BYTES_MAX};
    *replicas = (struct replicas){.paths.max = PATHS_BYTES_MAX};
    enum err err = meta_offline_set_aside_paths(io, (const char *const *)roots, root_count,
                                                directory, &all, &replicas->is_partial);
    for (uint32_t i = 0; i < root_count; i++)
        mem_free(roots[i]);
    TRY(err);
    TEXT_LIST_EACH (path, &all) {
        AUTO_STRING mark = mem_format("%s/" META_SEARCHED_FILE, path);
        struct file_info info;
        if (io_stat(io, mark, &info) == OK)
            continue;
        text_list_append(&replicas->paths, path);
        replicas->hash += hash64_of(slice_of_text(path));
    }
    return OK;
}

/* Without `replicas`, the records. */
static enum err search(struct io *io, struct lost_found_task *task, const struct progress *progress,
                       const struct replicas *replicas)
{
    AUTO(rescue) rescue = NULL;
    struct search_report report = progress->wanted;
    TRY(rescue_check_ranges(io, node_meta_client(task->node)));
    TRY(rescue_new(io, task->node, &rescue));
    rescue->discard_id = task->discard_id;
    uint64_t begun_ns = io_now_ns(io);
    TRY(replicas != NULL ? rescue_replicas(io, rescue, task->kv, &replicas->paths)
                         : rescue_records(io, rescue));
    uint64_t *retry_ns = replicas != NULL ? &task->replicas_retry_ns : &task->records_retry_ns;
    *retry_ns = io_now_ns(io) + RETRY_NS + (io_now_ns(io) - begun_ns);
    if (replicas != NULL)
        report.sources = replicas->hash;
    else
        log_info("lost-and-found: the search has finished bucket=%s not_rescued=%" PRIu64,
                 rescue->bucket.name, rescue->failed);
    report.failed = rescue->failed;
    report.postponed = rescue->postponed;
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    search_report_walk(&codec, &report);
    return meta_setting_put(io, rescue->meta, SETTING_LOST_FOUND,
                            replicas != NULL ? own_id(task->node) : RECORDS_ID, NULL,
                            bytes_slice(&value));
}

/* ERR_BUSY: call again soon. */
static enum err step_during_hold(struct io *io, struct lost_found_task *task)
{
    struct node *node = task->node;
    struct progress progress;
    AUTO(range_directory) directory = NULL;
    AUTO_VALUE(replicas) replicas = {0};
    uint64_t discard_id = 0;
    TRY(rescue_read_discard(io, node_meta_client(node), &discard_id)); /* before the hold */
    TRY(read_own_progress(io, node, &progress));
    if (!progress.holds || progress.is_merging)
        return progress.holds ? ERR_BUSY : OK;
    bool is_outdated = !is_current(&progress, &progress.own);
    if (is_outdated) /* the directory is final only then */
        TRY(rescue_check_ranges(io, node_meta_client(node)));
    TRY(meta_ranges_list(io, node_meta_client(node), &directory));
    TRY(list_replicas(io, node, directory, &replicas));
    task->sources = replicas.hash;
    task->discard_id = discard_id;
    if (!replicas.is_partial || task->set_aside_until_ns == 0)
        task->set_aside_until_ns = replicas.is_partial ? io_now_ns(io) + SET_ASIDE_NS : 0;
    if (io_now_ns(io) < task->set_aside_until_ns)
        return ERR_BUSY;
    bool is_due = is_outdated || progress.own.sources != replicas.hash ||
                  (progress.own.postponed > 0 && io_now_ns(io) >= task->replicas_retry_ns);
    if (!is_due && !node_is_coordinator(node))
        return OK;
    TRY(add_other_hosts(io, node, &progress));
    /* The hosts take turns, because their replicas have mostly the same versions. */
    if (is_due && (replicas.paths.bytes == 0 || progress.next_host == 0 ||
                   progress.next_host >= own_id(node)))
        TRY(search(io, task, &progress, &replicas));
    if (is_due || progress.next_host != 0)
        return ERR_BUSY;
    bool retries = progress.records.postponed > 0 && io_now_ns(io) >= task->records_retry_ns;
    return records_are_due(&progress) || retries ? search(io, task, &progress, NULL) : OK;
}

/* A host that returns with only the replica of a key range turns no hold on. Once its loss is
 * accepted, a replica is marked; a mark that a crash loses is made again. */
static enum err step_after_hold(struct io *io, struct lost_found_task *task)
{
    AUTO_VALUE(replicas) replicas = {0};
    struct progress progress;
    TRY(list_replicas(io, task->node, NULL, &replicas));
    if (replicas.paths.bytes == 0)
        return OK;
    if (replicas.hash != task->sources)
        TRY(rescue_read_discard(io, node_meta_client(task->node), &task->discard_id));
    task->sources = replicas.hash;
    TRY(read_own_progress(io, task->node, &progress));
    if (progress.holds || progress.records.recovery == 0) /* or an earlier release recovered */
        return OK;
    bool is_postponed = progress.own.postponed > 0;
    if (progress.own.sources != replicas.hash ||
        (is_postponed && io_now_ns(io) >= task->replicas_retry_ns))
        return search(io, task, &progress, &replicas);
    if (is_postponed)
        return OK; /* a marked replica is never searched again */
    TEXT_LIST_EACH (path, &replicas.paths) {
        AUTO_STRING mark = mem_format("%s/" META_SEARCHED_FILE, path);
        AUTO(file) file = NULL;
        TRY(io_open(io, mark, FILE_WRITE | FILE_CREATE, &file));
    }
    return OK;
}

static enum err step(struct io *io, struct task *self)
{
    struct lost_found_task *task = self->state;
    const struct meta_group *group = node_meta(task->node);
    if (node_has_recovery_hold(task->node)) {
        task->idle_until_ns = 0;
        enum err err = step_during_hold(io, task);
        self->is_idle = err == ERR_BUSY; /* it waits for other hosts */
        self->pause_ms = self->is_idle ? PENDING_MS : IDLE_MS;
        return err;
    }
    if (meta_group_incarnation(group)->number == 0 && !meta_group_has_ranges(group))
        return task_idle(self);
    if (io_now_ns(io) < task->idle_until_ns)
        return task_skip(self);
    task->idle_until_ns = io_now_ns(io) + RETRY_NS;
    return step_after_hold(io, task);
}

const struct task_type LOST_FOUND_TASK =
    TASK("lost-and-found", step, IDLE_MS, .delay_ms = PENDING_MS);

enum err lost_found_start(struct io *io, struct node *node, struct kv_provider *kv)
{
    struct lost_found_task *task = mem_new(struct lost_found_task);
    *task = (struct lost_found_task){.node = node, .kv = kv};
    return task_start(io, &LOST_FOUND_TASK, node, task);
}
