/* See group_ranges.h and group_of_range.h. */
#include "group_ranges.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "group_envelope.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "group_retire.h"
#include "group_split.h"
#include "group_start.h"
#include "group_voters.h"
#include "meta/voters.h"
#include "query_split.h"
#include "replica_path.h"
#include "runtime/lane_pool.h"
#include "runtime/visit.h"
#include "server_split.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    COPIES_MAX = 4,
    READ_THREADS = 4,           /* on a small host */
    FLUSH_LOG_BYTES = 16 << 20, /* bounds the memory of each store */
    NAMES_BYTES_MAX = 1 << 20,
    EXPIRE_MS = 100,
    DIRECTORY_POLL_S = 1,     /* on a host that leads a range, for its hints */
    DIRECTORY_POLL_S_MAX = 10 /* on others */
};
#define DIRECTORY_READ_NS (5 * IO_NS_PER_S)

/* --- drives --- */

static void release_drives(const struct meta_group_drive *drives, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        mem_free((void *)(uintptr_t)drives[i].directory);
        budget_unref(drives[i].budget);
    }
}

/* The root's drives on their way to a range. Owns the directories and references to the budgets. */
struct range_drives {
    struct range_group *range;
    uint32_t count;
    struct meta_group_drive of[];
};

/* A new replica goes to the first drive that takes it, so each range begins with another one. */
static struct range_drives *range_drives_new(struct range_group *range)
{
    uint32_t count = range->ranges->drive_count;
    struct range_drives *drives = mem_alloc(sizeof *drives + count * sizeof drives->of[0]);
    *drives = (struct range_drives){.range = range, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        struct meta_group_drive *drive = &drives->of[i];
        *drive = range->ranges->drives[(range->id % count + i) % count];
        drive->directory = replica_path_of_range(drive->directory, range->id);
        drive->budget = budget_ref(drive->budget);
    }
    return drives;
}

static void range_drives_free(struct range_drives *drives)
{
    if (drives != NULL)
        release_drives(drives->of, drives->count);
    mem_free(drives);
}

/* Takes `drives`. */
static void give_drives(struct io *io, struct range_drives *drives)
{
    const struct range_group *range = drives->range;
    enum err err = meta_group_set_drives(io, range->group, drives->of, drives->count);
    if (err != OK)
        log_error("meta: cannot update the replicas after a drive change%s cause=%s", range->label,
                  err_text(err));
    group_publish_summary(range->group);
    range_drives_free(drives);
}

/* A survey must not see its drives change; that range gets them when it is open. */
static void take_drives(struct io *io, void *argument)
{
    struct range_drives *drives = argument;
    range_drives_free(TAKE(drives->range->next_drives));
    if (drives->range->is_open)
        give_drives(io, drives);
    else
        drives->range->next_drives = drives;
}

void group_ranges_set_drives(struct io *io, struct group_ranges *ranges,
                             const struct meta_group_drive *drives, uint32_t count)
{
    assert(io == ranges->root->home);
    assert(count <= META_DRIVES_MAX);
    release_drives(ranges->drives, ranges->drive_count);
    for (uint32_t i = 0; i < count; i++) {
        ranges->drives[i] = drives[i];
        ranges->drives[i].directory = mem_format("%s", drives[i].directory);
        ranges->drives[i].budget = budget_ref(drives[i].budget);
    }
    ranges->drive_count = count;
    for (uint32_t i = 0; ranges->state == RANGES_RUNNING && i < ranges->count; i++)
        group_post(ranges->of[i], take_drives, range_drives_new(ranges->of[i]));
}

static struct lane *find_read_lane(struct io *io, struct group_ranges *ranges,
                                   const uint8_t drive[16])
{
    for (uint32_t i = 0; i < ranges->read_lane_count; i++) {
        if (memcmp(ranges->read_lanes[i].drive, drive, 16) == 0)
            return ranges->read_lanes[i].lane;
    }
    AUTO(lane) lane = NULL;
    if (lane_new_pool(io, "meta-ranges", READ_THREADS, &lane) != OK ||
        ranges->read_lane_count == RANGE_LANES_MAX)
        return NULL;
    uint32_t at = ranges->read_lane_count++;
    memcpy(ranges->read_lanes[at].drive, drive, 16);
    ranges->read_lanes[at].lane = TAKE(lane);
    return ranges->read_lanes[at].lane;
}

struct lane *group_ranges_read_lane(struct io *io, struct group_ranges *ranges,
                                    const uint8_t drive[16])
{
    pthread_mutex_lock(&ranges->lanes_mutex);
    struct lane *lane = find_read_lane(io, ranges, drive); /* does not wait */
    pthread_mutex_unlock(&ranges->lanes_mutex);
    return lane;
}

bool group_ranges_may_copy(const struct group_ranges *ranges)
{
    uint32_t copies = 0;
    for (uint32_t i = 0; i < ranges->count; i++)
        copies += ranges->of[i]->group->reconciler->copying;
    return copies < COPIES_MAX;
}

/* --- the directory --- */

struct hints_order {
    struct range_group *range;
    struct range_hints hints;
};

static void take_hints(struct io *io, void *argument)
{
    struct hints_order *order = argument;
    (void)io; /* it is the range's home */
    order->range->hints = order->hints;
    group_reconcile_wake(order->range->group);
    mem_free(order);
}

static void take_entry(struct range_group *range, const struct range_entry *entry)
{
    struct hints_order order = {range, entry->hints};
    range->listed_in = range->ranges->directory_reads;
    if (memcmp(&range->listed_hints, &entry->hints, sizeof entry->hints) != 0)
        group_post(range, take_hints, mem_copy(&order, sizeof order));
    range->listed_hints = entry->hints;
}

static enum err read_directory(struct io *io, struct group_ranges *ranges)
{
    struct directory_query query = {.known_version = ranges->directory_version};
    (void)io_set_deadline(io, io_now_ns(io) + DIRECTORY_READ_NS);
    enum err err = meta_group_query(io, ranges->root, &directory_query, &query);
    if (err != OK)
        return err == ERR_EXISTS ? OK : err;
    AUTO(range_directory) directory = query.directory;
    ranges->has_directory = true;
    ranges->directory_reads++;
    for (uint32_t i = 1; i < directory->count; i++) {
        struct range_group *range = NULL;
        if (group_ranges_get(io, ranges, directory->entries[i].range.group, &range) == OK)
            take_entry(range, &directory->entries[i]);
        else
            ranges->has_directory = false;
    }
    for (uint32_t i = 0; i < ranges->count; i++)
        ranges->of[i]->is_listed = ranges->of[i]->listed_in == ranges->directory_reads;
    ranges->directory_version = ranges->has_directory ? directory->version : 0; /* or read again */
    return OK;
}

static bool needs_fresh_directory(const struct group_ranges *ranges)
{
    for (uint32_t i = 0; i < ranges->count; i++) {
        const struct range_group *range = ranges->of[i];
        bool is_in_doubt = !range->is_listed || atomic_load(&range->is_retired);
        if ((is_in_doubt && !range->is_set_aside) || atomic_load(&range->group->leading) != NULL)
            return true;
    }
    return false;
}

static void follow_directory_fiber(struct io *io, void *argument)
{
    struct group_ranges *ranges = argument;
    uint32_t age_s = 0;
    ranges->follower = io_self(io);
    while (io_sleep_ms(io, DIRECTORY_POLL_S * UINT64_C(1000)) == OK &&
           ranges->state == RANGES_RUNNING) {
        age_s += DIRECTORY_POLL_S;
        bool is_due = age_s >= DIRECTORY_POLL_S_MAX || needs_fresh_directory(ranges);
        if (is_due && meta_group_ready(ranges->root) && read_directory(io, ranges) == OK)
            age_s = 0;
    }
    ranges->follower = NULL;
}

void meta_group_visit_range_voters(const struct meta_group *root,
                                   void (*visit)(void *context, uint64_t group,
                                                 const struct meta_voters *voters),
                                   void *context)
{
    for (uint32_t i = 0; i < group_range_count(root); i++) {
        const struct range_group *range = root->ranges->of[i];
        if (root->ranges->has_directory && !range->is_listed)
            continue;
        struct meta_voters voters = group_summary(range->group).voters;
        if (atomic_load(&range->is_retired)) /* its voters may run, but it serves nothing */
            voters = (struct meta_voters){.wanted = voters.wanted, .current = {.count = 1}};
        visit(context, range->id, &voters);
    }
}

/* --- opening a group --- */

/* Until the group's own fibers do this. The opening takes as long as the drives do. */
static void expire_fiber(struct io *io, void *argument)
{
    struct range_group *range = argument;
    const struct reconciler *r = range->group->reconciler;
    while (!range->is_open && !r->stopping && io_sleep_ms(io, EXPIRE_MS) == OK)
        group_expire(range->group, io_now_ns(io));
}

static void open_fiber(struct io *io, void *argument)
{
    struct range_group *range = argument;
    struct meta_group *group = range->group;
    struct reconciler *r = group->reconciler;
    /* The reconciler looks at each drive that was not opened, so an error is not final. */
    enum err err = group_open(io, r);
    if (err != OK && err != ERR_CANCELED)
        log_error("meta: cannot open the replicas of a range%s cause=%s", range->label,
                  err_text(err));
    if (!r->stopping) {
        if (range->next_drives != NULL)
            give_drives(io, TAKE(range->next_drives));
        err = group_run(io, r);
        range->is_open = err == OK;
        if (err != OK)
            log_error("meta: cannot run a range; restart this host%s cause=%s", range->label,
                      err_text(err));
    }
    if (!range->is_open) /* also the replicas that were opened after a fence */
        meta_group_fence(io, group);
}

static struct meta_group_options range_options(struct range_group *range,
                                               const struct meta_peers *peers)
{
    struct meta_group_options options = range->ranges->root->reconciler->options;
    options.group_id = range->id;
    options.metrics = range->ranges->metrics;
    options.log_segment_bytes = range_log_segment_bytes(options.log_segment_bytes);
    options.flush_log_bytes =
        options.flush_log_bytes != 0 ? options.flush_log_bytes : FLUSH_LOG_BYTES;
    options.peers = peers->call != NULL ? peers : NULL;
    options.create = options.auto_recover = false;
    /* A recovered range gets a new id, so the root's incarnation does not supersede its logs. */
    options.incarnation = (struct meta_incarnation){0};
    options.superseded = NULL;
    options.lease = (struct meta_lease_hook){.await = group_range_await_lease, .context = range};
    return options;
}

static void inherit(struct meta_group *group, const struct meta_group *root)
{
    const struct reconciler *source = root->reconciler;
    meta_group_set_leaving(group, source->leaving, source->leaving_count,
                           source->options.hosts_min);
    group->reconciler->abandon_ns = source->abandon_ns;
    atomic_store(&group->encodes_queries, atomic_load(&root->encodes_queries));

    group->proposals_total = root->proposals_total;
    group->refused_total = root->refused_total;
    group->hash_mismatches_total = root->hash_mismatches_total;
    group->remote_queries_total = root->remote_queries_total;
    group->query_requests_total = root->query_requests_total;
    group->proposal_seconds = root->proposal_seconds;
    group->reconciler->rebuilt_total = source->rebuilt_total;
}

static struct range_group *range_new(struct io *io, struct group_ranges *ranges, uint64_t id)
{
    struct range_group *range = mem_new(struct range_group);
    *range = (struct range_group){
        .ranges = ranges, .id = id, .young_until_ns = io_now_ns(io) + RANGE_YOUNG_NS};
    snprintf(range->label, sizeof range->label, " range=%" PRIu64, id);
    fiber_group_init(&range->serving);
    struct meta_peers peers = group_envelope_peers(range);
    struct meta_group_options options = range_options(range, &peers);
    range->group = group_new(io, &options);
    range->group->range = range;
    range->group->label = range->label;
    range->group->returning = true; /* calls wait until it is open */
    range->is_attached = true;
    inherit(range->group, ranges->root);
    give_drives(io, range_drives_new(range));
    range->group->home = group_reactor(io, id); /* it has no fiber yet, and nobody knows of it */
    return range;
}

static void start_range(struct io *io, void *argument)
{
    struct range_group *range = argument;
    struct fiber_group *fibers = &range->group->reconciler->fibers;
    if (fiber_group_spawn(io, fibers, expire_fiber, range) == OK &&
        fiber_group_spawn(io, fibers, open_fiber, range) == OK)
        return;
    log_error("meta: cannot start a range: too many fibers; restart this host%s", range->label);
    meta_group_fence(io, range->group);
}

/* --- finding a group --- */

/* The slot of `id`, or the empty one where it belongs. The table is never more than half full. */
static uint32_t find_slot(const struct group_ranges *ranges, uint64_t id,
                          struct range_group **out_range)
{
    for (uint32_t slot = id % RANGE_TABLE_SLOTS;; slot = (slot + 1) % RANGE_TABLE_SLOTS) {
        *out_range = atomic_load_explicit(&ranges->table[slot], memory_order_acquire);
        if (*out_range == NULL || (*out_range)->id == id)
            return slot;
    }
}

struct range_group *group_ranges_find(const struct group_ranges *ranges, uint64_t id)
{
    struct range_group *range = NULL;
    (void)find_slot(ranges, id, &range);
    return range;
}

static enum err check_running(const struct group_ranges *ranges)
{
    switch (atomic_load(&ranges->state)) {
    case RANGES_RUNNING:
        return OK;
    case RANGES_FENCED:
        return FAIL(ERR_FENCED, "the metadata is superseded");
    case RANGES_WAITING:
    case RANGES_STOPPING:
        break;
    }
    return FAIL(ERR_CLOSED, "the metadata service is not running");
}

static enum err find_or_add(struct io *io, struct group_ranges *ranges, uint64_t id,
                            struct range_group **out_range)
{
    struct range_group *range = NULL;
    assert(io == ranges->root->home);
    TRY(check_running(ranges));
    if (id <= META_ROOT_GROUP)
        return FAIL(ERR_NOT_FOUND, "no such range group=%" PRIu64, id);
    uint32_t slot = find_slot(ranges, id, &range);
    if (range == NULL) {
        if (ranges->count == RANGE_GROUPS_MAX)
            return FAIL(ERR_LIMIT, "too many range groups group=%" PRIu64, id);
        if (ranges->follower == NULL)
            TRY(fiber_group_spawn(io, &ranges->fibers, follow_directory_fiber, ranges));
        range = range_new(io, ranges, id);
        ranges->of[ranges->count] = range;
        ranges->count++;
        atomic_store_explicit(&ranges->table[slot], range, memory_order_release);
        group_post(range, start_range, range);
    }
    *out_range = range;
    return OK;
}

struct lookup {
    struct group_ranges *ranges;
    uint64_t id;
    struct range_group *range;
    enum err err;
};

static void look_up_at_home(struct io *io, void *argument)
{
    struct lookup *lookup = argument;
    lookup->err = find_or_add(io, lookup->ranges, lookup->id, &lookup->range);
}

enum err group_ranges_get(struct io *io, struct group_ranges *ranges, uint64_t id,
                          struct range_group **out_range)
{
    struct lookup lookup = {.ranges = ranges, .id = id, .range = group_ranges_find(ranges, id)};
    TRY(check_running(ranges));
    if (lookup.range == NULL)
        io_call(io, ranges->root->home, look_up_at_home, &lookup);
    TRY(lookup.err);
    *out_range = lookup.range;
    return OK;
}

enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group)
{
    if (id == META_ROOT_GROUP) {
        *out_group = root;
        return OK;
    }
    if (root->ranges == NULL)
        return FAIL(ERR_NOT_FOUND, "a replica without drives has no ranges group=%" PRIu64, id);
    struct range_group *range = group_ranges_find(root->ranges, id);
    if (range == NULL)
        TRY(group_ranges_get(io, root->ranges, id, &range));
    *out_group = range->group;
    return OK;
}

/* --- life --- */

struct group_ranges *group_ranges_new(struct meta_group *root)
{
    struct group_ranges *ranges = mem_new(struct group_ranges);
    ranges->root = root;
    ranges->metrics = metrics_new();
    pthread_mutex_init(&ranges->lanes_mutex, NULL);
    list_init(&ranges->batches);
    group_asides_init(&ranges->asides);
    fiber_group_init(&ranges->fibers);
    fiber_group_init(&ranges->adoptions);
    fiber_group_init(&ranges->stops);
    return ranges;
}

struct scan {
    struct group_ranges *ranges;
    const char *directory;
};

/* A range that is missed here is still found in the directory. */
static void scan_fiber(struct io *io, void *argument)
{
    struct scan scan = *(const struct scan *)argument; /* the spawner's */
    AUTO_STRING path = replica_path_ranges(scan.directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    scan.ranges->scan_count++;
    enum err err = io_list_directory(io, path, &names);
    scan.ranges->scan_count--;
    if (err != OK)
        return;
    TEXT_LIST_EACH (name, &names) {
        struct range_group *range = NULL;
        uint64_t id = 0;
        if (replica_path_parse_range(name, &id) &&
            group_ranges_get(io, scan.ranges, id, &range) != OK)
            return;
    }
}

enum err group_ranges_start(struct io *io, struct group_ranges *ranges)
{
    if (ranges->state != RANGES_WAITING)
        return OK;
    ranges->state = RANGES_RUNNING;
    for (uint32_t i = 0; i < ranges->drive_count; i++) {
        struct scan scan = {.ranges = ranges, .directory = ranges->drives[i].directory};
        if (ranges->drives[i].usable)
            TRY(fiber_group_spawn(io, &ranges->fibers, scan_fiber, &scan));
    }
    return OK;
}

static void shut_down(struct io *io, void *group)
{
    group_shut_down(io, group);
}

static void stop_fiber(struct io *io, void *argument)
{
    const struct range_group *range = argument;
    if (!range->is_set_aside)
        io_call(io, range->group->home, shut_down, range->group);
}

/* Side by side, because each may wait for a successor, for its calls and for a flush. */
void group_ranges_stop(struct io *io, struct group_ranges *ranges)
{
    ranges->state = RANGES_STOPPING;
    if (ranges->follower != NULL)
        io_cancel(io, ranges->follower);
    if (ranges->asides.sweeper != NULL)
        io_cancel(io, ranges->asides.sweeper);
    fiber_group_wait(io, &ranges->adoptions);
    for (uint32_t i = 0; i < ranges->count; i++) {
        if (fiber_group_spawn(io, &ranges->stops, stop_fiber, ranges->of[i]) != OK)
            stop_fiber(io, ranges->of[i]);
    }
    fiber_group_wait(io, &ranges->stops);
}

void group_ranges_free(struct io *io, struct group_ranges *ranges)
{
    assert(ranges->state == RANGES_STOPPING);
    fiber_group_wait(io, &ranges->fibers);
    uint32_t count = atomic_exchange(&ranges->count, 0); /* so that nothing more is posted */
    if (count > 0)
        io_quiesce(io);
    for (uint32_t i = 0; i < count; i++) {
        range_drives_free(ranges->of[i]->next_drives);
        group_free(ranges->of[i]->group);
        mem_free(ranges->of[i]);
    }
    for (uint32_t i = 0; i < ranges->read_lane_count; i++)
        lane_free(ranges->read_lanes[i].lane);
    release_drives(ranges->drives, ranges->drive_count);
    group_asides_deinit(&ranges->asides);
    pthread_mutex_destroy(&ranges->lanes_mutex);
    metrics_free(ranges->metrics);
    mem_free(ranges);
}
