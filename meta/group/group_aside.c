/* See group_aside.h. */
#include "group_aside.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "group_lane.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "group_survey.h"
#include "query_split.h"
#include "replica_path.h"
#include "runtime/deadline.h"
#include "server_core.h"
#include "state_range_recovery.h"

#define PROBE_NS (3 * IO_NS_PER_S)
enum { NAMES_BYTES_MAX = 4 << 20, SWEEP_RETRY_MS = 1000 };

void group_asides_init(struct group_asides *asides)
{
    list_init(&asides->replicas);
    fiber_mutex_init(&asides->mutex);
}

struct meta_position group_source_reach(const struct meta_offline_log *log, struct state *state)
{
    struct meta_position logged = {log->last_term, log->last_index};
    struct meta_position stored = {state_position(state).term, state_position(state).index};
    return meta_position_before(logged, stored) ? stored : logged;
}

/* Whether the recovery is in the log of the source, but not yet in its store. Its command is the
 * second entry after the fork. */
static bool is_unapplied(const struct meta_fork *fork, const struct range_source *source)
{
    struct meta_position command = {fork->term, fork->last_index + 2};
    return fork->term != 0 && fork->term <= source->last.term &&
           meta_position_before(source->stored, command);
}

/* No host has served those keys since that recovery (I122, I134). One that the store has yet to
 * apply may have given keys away too. If the lineage has forgotten it, any other source wins. */
void group_source_date_kept_rows(const struct meta_group *root, uint64_t kept_term,
                                 struct range_source *source)
{
    const struct meta_fork *lineage = meta_group_incarnation(root)->lineage;
    if (source->range.group != META_ROOT_GROUP)
        return;
    source->kept_at = (struct meta_position){.index = kept_term != 0};
    for (uint32_t i = 0; i < META_LINEAGE_MAX; i++) {
        if (kept_term != 0 ? lineage[i].term == kept_term : is_unapplied(&lineage[i], source))
            source->kept_at = (struct meta_position){lineage[i].last_term, lineage[i].last_index};
    }
}

static void forget(struct aside_replica *replica)
{
    mem_free(replica->directory);
    mem_free(replica);
}

void group_asides_deinit(struct group_asides *asides)
{
    while (!list_empty(&asides->replicas)) {
        struct list_node *node = list_first(&asides->replicas);
        list_remove(&asides->replicas, node);
        forget(CONTAINER_OF(node, struct aside_replica, node));
    }
}

/* --- whether they are needed --- */

static enum err ask(struct io *io, struct meta_group *root, uint64_t id,
                    const struct query_type *type, void *query)
{
    struct meta_group *group = NULL;
    TRY(group_of_range(io, root, id, &group));
    if (!meta_group_ready(group))
        return ERR_NOT_LEADER;
    SCOPED_DETACHED_TIMEOUT(io, PROBE_NS);
    return meta_group_query(io, group, type, query);
}

/* A group that ends before its entry has a child that the directory does not list yet. */
static bool all_ranges_serve(struct io *io, struct meta_group *root)
{
    struct directory_query query = {0};
    if (ask(io, root, META_ROOT_GROUP, &directory_query, &query) != OK)
        return false;
    AUTO(range_directory) directory = query.directory;
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct key_range *range = &directory->entries[i].range;
        struct bounds_query own = {0};
        if (ask(io, root, range->group, &bounds_query, &own) != OK ||
            key_bound_compare(&own.bounds.range.end, &range->end) != 0)
            return false;
    }
    return true;
}

/* --- finding them --- */

static void list_drive(struct io *io, const struct group_drive *drive, bool only_removed,
                       struct bytes *paths)
{
    AUTO_STRING parent = replica_path_parent(drive->directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    if (!only_removed && drive->broken && drive->server == NULL && !drive->busy)
        text_list_append(paths, drive->directory);
    if (io_list_directory(io, parent, &names) != OK)
        return;
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s", parent, name);
        if (only_removed ? strstr(name, "." ASIDE_REMOVED "-") != NULL : replica_path_is_kept(name))
            text_list_append(paths, path);
    }
}

struct listing {
    bool only_removed;
    struct bytes *paths;
};

static enum err list_group(struct io *io, struct meta_group *group, void *context)
{
    const struct listing *listing = context;
    const struct reconciler *r = group->reconciler;
    GROUP_DRIVE_EACH (drive, r) {
        if (drive->listed && drive->usable)
            list_drive(io, drive, listing->only_removed, listing->paths);
    }
    return OK;
}

static void list_paths(struct io *io, struct meta_group *root, bool only_removed,
                       struct bytes *paths)
{
    struct listing listing = {only_removed, paths};
    (void)group_visit_all(io, root, list_group, &listing); /* no visit fails */
}

/* --- reading one --- */

static enum err open_store(struct lane *lane, void *argument)
{
    struct stopped_store *store = argument;
    AUTO_STRING path = server_store_path(store->directory, store->replica_id);
    TRY(kv_open(store->provider, lane, path, &(struct kv_options){0}, &store->kv));
    TRY(state_open(lane, store->kv, &store->state));
    TRY(state_kept_term(lane, store->state, &store->kept_term));
    return state_source_range(lane, store->state, &store->range);
}

enum err stopped_store_open(struct io *io, struct stopped_store *store)
{
    TRY(lane_new(io, "meta-aside", 1, &store->lane));
    return lane_try(io, store->lane, open_store, store);
}

void stopped_store_deinit(struct stopped_store *store)
{
    lane_free(store->lane);
    state_free(store->state);
    kv_close(store->kv);
}

/* ERR_MISMATCH: a root with entries that a recovery has given up belongs to another history. */
static enum err read_replica(struct io *io, const struct meta_group *root,
                             struct aside_replica *replica, aside_fn *use, void *context)
{
    const struct reconciler *r = root->reconciler;
    AUTO_VALUE(offline_log) loaded = {0};
    const struct meta_offline_log *log = &loaded.found;
    TRY(offline_log_load(io, replica->directory, &loaded));
    if (log->replica_id != replica->source.replica_id ||
        memcmp(log->cluster_id, r->options.cluster_id, sizeof log->cluster_id) != 0)
        return ERR_CORRUPT;
    AUTO_VALUE(stopped_store)
    store = {
        .provider = r->options.kv, .directory = replica->directory, .replica_id = log->replica_id};
    enum err err = stopped_store_open(io, &store);
    TRY(err == ERR_NOT_FOUND ? ERR_CORRUPT : err);
    struct meta_position last = group_source_reach(log, store.state);
    struct state_position stored = state_position(store.state);
    if (!replica->is_usable) { /* otherwise it is described already */
        replica->store_bytes = kv_disk_bytes(store.kv);
        replica->source.tick_ms = stored.tick_ms;
        replica->source.range = store.range;
    }
    replica->source.last = last;
    replica->source.stored = (struct meta_position){stored.term, stored.index};
    replica->source.is_damaged = log->damage_file[0] != '\0';
    group_source_date_kept_rows(root, store.kept_term, &replica->source);
    if (log->group_id == META_ROOT_GROUP &&
        meta_incarnation_lacks(&r->incarnation, last.term, last.index))
        return ERR_MISMATCH;
    if (last.index == 0 || stored.index > last.index)
        return ERR_CORRUPT;
    return use == NULL ? OK : use(io, &loaded, &store, context);
}

enum err group_aside_read(struct io *io, struct meta_group *root, struct aside_replica *replica,
                          aside_fn *use, void *context)
{
    TRY(fiber_mutex_lock(io, &root->ranges->asides.mutex));
    enum err err = read_replica(io, root, replica, use, context);
    if (err == OK || err == ERR_CORRUPT) {
        replica->is_usable = err == OK;
        replica->is_corrupt = err != OK;
    }
    fiber_mutex_unlock(io, &root->ranges->asides.mutex);
    return err;
}

/* --- as sources --- */

static enum err examine(struct io *io, struct meta_group *root, const char *path,
                        struct aside_replica **out_replica)
{
    struct meta_replica_identity identity;
    TRY(meta_server_identify(io, path, &identity));
    LIST_EACH(struct aside_replica, known, &root->ranges->asides.replicas, node)
    {
        *out_replica = known;
        if (known->source.replica_id == identity.replica_id && strcmp(known->directory, path) == 0)
            return OK;
    }
    struct aside_replica *replica = mem_new(struct aside_replica);
    replica->directory = mem_format("%s", path);
    replica->source = (struct range_source){.replica_id = identity.replica_id, .is_aside = true};
    enum err err = group_aside_read(io, root, replica, NULL, NULL);
    if (err != OK && err != ERR_CORRUPT && err != ERR_MISMATCH) {
        forget(replica);
        return err;
    }
    list_push_back(&root->ranges->asides.replicas, &replica->node);
    *out_replica = replica;
    return OK;
}

static enum err add_sources(struct io *io, struct meta_group *root, bool only_damaged,
                            struct range_source **sources, uint32_t *count, struct bytes *unusable)
{
    AUTO_VALUE(bytes) paths = {.max = NAMES_BYTES_MAX};
    list_paths(io, root, false, &paths);
    if (paths.bytes == 0 || (!only_damaged && all_ranges_serve(io, root)))
        return OK;
    TEXT_LIST_EACH (path, &paths) {
        struct aside_replica *replica = NULL;
        enum err err = examine(io, root, path, &replica);
        if (err == ERR_CANCELED || err == ERR_BUSY || err == ERR_TIMEOUT)
            return err;
        if (unusable != NULL && (err == OK ? replica->is_corrupt : err != ERR_NOT_FOUND))
            text_list_append(unusable, path);
        if (err != OK || !replica->is_usable)
            continue;
        if (only_damaged &&
            (!replica->source.is_damaged || replica->source.range.group == META_ROOT_GROUP))
            continue;
        ARRAY_RESIZE(*sources, *count + 1);
        (*sources)[(*count)++] = replica->source;
    }
    return OK;
}

enum err group_aside_add_sources(struct io *io, struct meta_group *root,
                                 struct range_source **sources, uint32_t *count,
                                 struct bytes *unusable)
{
    return add_sources(io, root, false, sources, count, unusable);
}

enum err group_aside_add_damaged(struct io *io, struct meta_group *root,
                                 struct range_source **sources, uint32_t *count)
{
    return add_sources(io, root, true, sources, count, NULL);
}

/* A replica that was renamed has several entries. */
struct aside_replica *group_aside_find(const struct meta_group *root,
                                       const struct range_source *source)
{
    struct aside_replica *latest = NULL;
    LIST_EACH(struct aside_replica, known, &root->ranges->asides.replicas, node)
    {
        if (known->source.replica_id == source->replica_id &&
            known->source.range.group == source->range.group)
            latest = known;
    }
    assert(latest != NULL);
    return latest;
}

/* --- deleting them --- */

/* The list comes first, so that the ranges are seen to serve after each removal. */
static enum err sweep(struct io *io, struct meta_group *root)
{
    AUTO_VALUE(bytes) paths = {.max = NAMES_BYTES_MAX};
    list_paths(io, root, true, &paths);
    while (root->ranges->state == RANGES_RUNNING && !all_ranges_serve(io, root))
        TRY(io_sleep_ms(io, SWEEP_RETRY_MS));
    if (root->ranges->state != RANGES_RUNNING)
        return ERR_CLOSED;
    TEXT_LIST_EACH (path, &paths) {
        /* If it returned after a power cut, it could name blocks that were freed since (I115). */
        if (io_remove_tree(io, path) == OK)
            (void)io_sync_parent(io, path); /* or it is removed after the next start */
    }
    return OK;
}

static void sweep_fiber(struct io *io, void *argument)
{
    struct group_ranges *ranges = argument;
    ranges->asides.sweeper = io_self(io);
    (void)io_set_deadline(io, 0);
    do
        ranges->asides.needs_sweep = false;
    while (sweep(io, ranges->root) == OK && ranges->asides.needs_sweep);
    ranges->asides.sweeper = NULL;
}

static void start_sweep(struct io *io, void *argument)
{
    struct group_ranges *ranges = argument;
    ranges->asides.needs_sweep = true;
    if (ranges->asides.sweeper == NULL && ranges->state == RANGES_RUNNING)
        (void)fiber_group_spawn(io, &ranges->fibers, sweep_fiber, ranges); /* or the next time */
}

void group_aside_sweep(struct io *io, struct meta_group *group)
{
    io_call(io, group_root(group)->home, start_sweep, group_ranges_of(group));
}

/* A crash may undo the rename, and the replica is then removed again. */
enum err group_aside_remove(struct io *io, struct meta_group *group, const char *directory,
                            const char *path)
{
    AUTO_STRING removed = group_aside_path(directory, ASIDE_REMOVED, group_new_replica_id(io));
    TRY(io_rename(io, path, removed));
    group_aside_sweep(io, group);
    return OK;
}
