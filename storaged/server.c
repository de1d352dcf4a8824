/* The life of a storage: open, start, stop. */
#include "storaged/server.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog_writer.h"
#include "compaction.h"
#include "coordinator.h"
#include "drives.h"
#include "error_reports.h"
#include "free_lists.h"
#include "gone.h"
#include "host_files_writer.h"
#include "host_load.h"
#include "hosts.h"
#include "index_copy.h"
#include "indexing.h"
#include "inventory.h"
#include "lease_closing.h"
#include "meta/collection.h"
#include "meta/features.h"
#include "metadata_drives.h"
#include "mount_counters.h"
#include "orphan_search.h"
#include "placement.h"
#include "read_only_drives.h"
#include "repair.h"
#include "room.h"
#include "runtime/task.h"
#include "scrub.h"
#include "serve.h"
#include "storaged/profiles.h"
#include "topology_state.h"
#include "volumes.h"
#include "worker.h"
#include <assert.h>
#include <inttypes.h>

enum {
    TICK_MS = 1000,
    TIGHT_POLL_MS = 100,
    LATENCY_AGE_TICKS = 5,
    STOP_DRAIN_S = 2,
    LEADER_MS = 100,
    SPACE_WARNING_S = 60,
};

static bool is_gateway(const struct storage *storage)
{
    return storage->options.roles == HOST_ROLE_GATEWAY;
}

/* --- opening --- */

static void make_counters(struct storage *storage)
{
    struct metrics *metrics = storage->metrics;
    storage->written_bytes =
        metrics_counter(metrics, "shale_storage_written_bytes_total", NULL,
                        "Object bytes written to blocks, before erasure coding.");
    storage->read_bytes = metrics_counter(metrics, "shale_storage_read_bytes_total", NULL,
                                          "Object bytes read from blocks.");
    storage->corrupt_cells =
        metrics_counter(metrics, "shale_storage_corrupt_cells_total", NULL,
                        "Confirmed checksum failures on the device, one for each shard.");
    storage->suspect_reads =
        metrics_counter(metrics, "shale_storage_suspect_reads_total", NULL,
                        "Shard reads that failed verification, including races with deletions.");
    storage->blocks_punched = metrics_counter(metrics, "shale_storage_shards_punched_total", NULL,
                                              "Shards whose space was reclaimed.");
    storage->blocks_degraded =
        metrics_counter(metrics, "shale_blocks_degraded_written_total", NULL,
                        "Blocks acknowledged with missing shards and queued for repair.");
    storage->reads_hedged =
        metrics_counter(metrics, "shale_reads_hedged_total", NULL,
                        "Hedged shard reads, started because another read was slow.");
    storage->reads_decoded = metrics_counter(metrics, "shale_reads_decoded_total", NULL,
                                             "Block reads that had to reconstruct missing data.");
    storage->writes_gauge =
        metrics_gauge(metrics, "shale_writes_state", NULL,
                      "State of new writes: 1 full redundancy, 2 spread over fewer drives, 3 "
                      "rejected for lack of space, 4 too few drives.");
}

static struct storage *storage_new(struct io *io, const struct storage_options *options)
{
    struct storage *storage = mem_new(struct storage);
    storage->home = io;
    storage->options = *options;
    if (options->peers != NULL)
        storage->peers = *options->peers;
    for (uint32_t i = 0; i < options->directory_count; i++)
        storage->directories[i] = mem_format("%s", options->directories[i]);
    storage->options.directories = (const char *const *)storage->directories;
    storage->metrics = options->metrics;
    if (options->buffer_bytes == 0)
        storage->options.buffer_bytes = STORAGE_BUFFER_BYTES_DEFAULT;
    storage->pool = buf_pool_new_unlimited(storage->options.buffer_bytes / 4);
    storage->peer_read_pool = buf_pool_new(storage->options.buffer_bytes);
    storage->mutex = mem_alloc(sizeof *storage->mutex);
    pthread_mutex_init(storage->mutex, NULL);
    list_init(&storage->budgets);
    signal_init(&storage->stop);
    fiber_group_init(&storage->background);
    fiber_mutex_init(&storage->freeing);
    fiber_mutex_init(&storage->collecting);
    fiber_mutex_init(&storage->catalog.mutex);
    signal_init(&storage->catalog.caught_up);
    fiber_mutex_init(&storage->placing);
    fiber_mutex_init(&storage->membership);
    atomic_store(&storage->guard_epoch, 1);
    storage->reactor_count = io_reactor_count(io);
    storage->reactors = mem_alloc_array(storage->reactor_count, sizeof(struct reactor_store));
    for (unsigned i = 0; i < storage->reactor_count; i++) {
        struct reactor_store *reactor = &storage->reactors[i];
        reactor->io = io_reactor(io, i);
        reactor->storage = storage;
        fiber_group_init(&reactor->group);
        list_init(&reactor->guards);
    }
    make_counters(storage);
    volumes_init(storage);
    leases_init(storage);
    storage->topology = mem_new(struct topology);
    storage->load = host_load_new(storage->metrics);
    storage->repair = repair_new(storage->metrics, storage->options.buffer_bytes);
    storage->repair_queue.degraded_gauge = storage->repair->degraded_gauge;
    storage->repair_queue.count_gauge = storage->repair->queue_gauge;
    gauge_set(storage->repair->queue_gauge, 0); /* the metrics can outlive a storage */
    storage->scrub = scrub_new(storage->metrics);
    storage->free_cursor = free_cursor_new();
    storage->orphans = orphan_search_new();
    storage->read_only = read_only_drives_new();
    storage->host_files = host_files_new();
    return storage;
}

static enum err start_drive_tasks(struct io *io, struct storage *storage);

static enum err open_drives(struct io *io, struct storage *storage)
{
    TRY(drives_open(io, storage));
    TRY(start_drive_tasks(io, storage));
    return indexing_await_enough(io, storage);
}

enum err storage_open(struct io *io, const struct storage_options *options,
                      struct storage **out_storage)
{
    assert(options->directory_count > 0 || options->roles == HOST_ROLE_GATEWAY);
    assert(options->directory_count <= STORAGE_DRIVES_MAX);
    struct storage *storage = storage_new(io, options);
    enum err err = OK;
    if (is_gateway(storage)) {
        storage->identity = options->identity;
        storage->format_version = FEATURE_LEVEL_FLOOR; /* that it requires of the hosts */
    } else {
        err = open_drives(io, storage);
    }
    if (err != OK) {
        storage_stop(io, storage);
        return err;
    }
    *out_storage = storage;
    return OK;
}

/* --- running --- */

/* One for each drive, so that one that hangs does not hold up the others. */
struct tick {
    struct drive *drive;
    uint64_t due_ns;
    struct counter *bad_sectors;
    struct gauge *unprotected; /* shared, since it is 0 if there are several drives */
};

static bool has_one_drive(struct io *io, const struct storage *storage)
{
    uint64_t hosts[META_HOSTS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < storage->known_count; i++)
        count += storage->known[i].state != ROSTER_LOST;
    return count == 1 && (storage->peers.list == NULL ||
                          storage->peers.list(io, storage->peers.context, hosts) == 0);
}

static void poll_space(struct io *io, struct drive *drive)
{
    if (drive_check_device(drive) == OK)
        (void)budget_poll(io, drive->health.space); /* the next tick handles errors */
}

static enum err tick_drive(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    struct tick *tick = task->state;
    const struct drive_health *health = &tick->drive->health;
    task->subject = tick->drive->directory;
    if (atomic_load(&health->fenced))
        return drive_release(io, tick->drive) == OK ? task_done(task) : task_idle(task);
    if (task->run_ns >= tick->due_ns) {
        /* Of what is given up here, a sync above all, nobody would know the end. */
        (void)io_set_deadline(io, io_now_ns(io) + IO_PATIENCE_NS);
        drive_tick(io, tick->drive, storage->options.checks_mounts);
        drive_keep_parity(io, tick->drive, tick->bad_sectors);
        gauge_set(tick->unprotected,
                  tick->drive->parity.lacks_parity && has_one_drive(io, storage));
        tick->due_ns = io_now_ns(io) + TICK_MS * IO_NS_PER_MS;
        if (!task->is_stopping && !atomic_load(&health->is_indexing))
            TRY(inventory_start(io, storage, tick->drive));
        TRY(drive_record_drain(io, storage, tick->drive));
    } else if (task->steps > 1) {
        poll_space(io, tick->drive);
    }
    /* Inline objects take space without asking the drive. Close to the reserve it is therefore
     * polled between ticks as well, or a second of such writes would come out of the reserve. */
    if (budget_available_bytes(health->space, BUDGET_DATA) >= health->space->reserve_bytes ||
        io_now_ns(io) + TIGHT_POLL_MS * IO_NS_PER_MS >= tick->due_ns)
        task->next_ns = tick->due_ns;
    return OK;
}

static enum err tick_start(struct io *io, struct storage *storage, struct drive *drive)
{
    static const struct task_type type =
        TASK("drive-check", tick_drive, TIGHT_POLL_MS, .completes_step = true);
    struct tick *tick = mem_new(struct tick);
    *tick = (struct tick){drive, io_now_ns(io) + TICK_MS * IO_NS_PER_MS,
                          kv_bad_sectors_counter(storage->metrics),
                          kv_unprotected_gauge(storage->metrics, "store=\"index\"")};
    return task_start(io, &type, storage, tick);
}

static enum err check_writes(struct io *io, struct task *task)
{
    struct drive *drive = *(struct drive **)task->state;
    struct storage *storage = task->owner;
    task->subject = drive->directory;
    /* New blocks avoid a slow drive, so only these writes show when it has recovered. */
    const struct target *target = targets_find(storage, &drive->superblock->drive);
    if (!storage->options.lets_drives_sleep ||
        (target != NULL && atomic_load(&target->writes_slowly)) ||
        (storage->has_waiting_clients && drive_seems_asleep(drive, io_now_ns(io))))
        drive_check_writes(io, drive);
    if (target != NULL && atomic_load(&target->writes_slowly))
        task->next_ns = io_now_ns(io) + 2 * IO_NS_PER_S;
    return atomic_load(&drive->health.fenced) ? task_done(task) : OK;
}

/* Apart from the tick, so that a stop need not wait for a write that hangs. */
static const struct task_type WRITE_CHECK_TASK =
    TASK("drive-write-check", check_writes, DRIVE_WRITE_CHECK_MS, .delay_ms = DRIVE_WRITE_CHECK_MS);

static enum err write_check_start(struct io *io, struct storage *storage, struct drive *drive)
{
    return task_start(io, &WRITE_CHECK_TASK, storage, mem_copy(&drive, sizeof(struct drive *)));
}

/* A request that waits for one sleeping disk may need the others next, so test writes wake them
 * all. A request that the caches serve is too short to be seen at two successive steps. */
static enum err wake_drives(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    bool *was_busy = task->state;
    bool is_busy = pace_meter_is_busy(&storage->clients);
    storage->has_waiting_clients = is_busy && *was_busy;
    *was_busy = is_busy;
    if (storage->has_waiting_clients)
        task_wake(io, &WRITE_CHECK_TASK, storage);
    return OK;
}

static const struct task_type WAKE_TASK = TASK("drive-wake", wake_drives, TICK_MS / 2);

static const struct drive_task {
    enum err (*start)(struct io *io, struct storage *storage, struct drive *drive);
    bool needs_start, needs_index;
} DRIVE_TASKS[] = {
    {indexing_start, false, false},      {tick_start, true, false},
    {write_check_start, true, true},     {inventory_start, true, true},
    {scrub_start, true, true},           {compaction_start, true, true},
    {metadata_drives_start, true, true}, {error_reports_start, true, true},
};

/* Those that each drive can have by now. After an error, the next call continues. */
static enum err start_drive_tasks(struct io *io, struct storage *storage)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        struct drive *drive = storage->drives[i];
        for (; drive->task_count < sizeof DRIVE_TASKS / sizeof DRIVE_TASKS[0];
             drive->task_count++) {
            const struct drive_task *task = &DRIVE_TASKS[drive->task_count];
            if ((task->needs_start && storage->meta == NULL) ||
                (task->needs_index && atomic_load(&drive->health.is_indexing)))
                break;
            TRY(task->start(io, storage, drive));
        }
    }
    return OK;
}

static void announce_drives(const struct storage *storage)
{
    if (storage->options.drives_changed != NULL)
        storage->options.drives_changed(storage->options.context);
}

/* Drives that leave and join. */
static enum err watch_drives(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    /* A loss is announced before a replacement is formatted. Otherwise the status would show
     * the new drive and still count the metadata replica of the old one. */
    bool changed = drives_watch(io, storage);
    changed |= drives_judge_writes(storage) || storage->has_drive_news;
    storage->has_drive_news = false;
    if (changed)
        announce_drives(storage);
    if (drives_look_for_absent(io, storage)) {
        announce_drives(storage);
        changed = true;
    }
    host_files_catch_up(io, storage);
    drives_judge_latency(io, storage, task->steps % LATENCY_AGE_TICKS == 0);
    drives_show(storage);
    room_tell(storage);
    struct storage_health health;
    storage->has_unreadable_blocks =
        storage_health(io, storage, &health) && health.unreadable_blocks > 0;
    if (changed) {
        (void)placement_reconcile(io, storage); /* the next tick tries again */
        task_wake(io, &COORDINATOR_TASK, storage);
    }
    return task->is_stopping ? OK : start_drive_tasks(io, storage);
}

static const struct task_type WATCH_TASK =
    TASK("drive-watch", watch_drives, TICK_MS, .delay_ms = TICK_MS, .completes_step = true);

/* Among several hosts the leader may just have gone, and another one comes. If the others lack
 * space, they need this host's replica to free it. */
static enum err place(struct io *io, struct storage *storage)
{
    enum err err = placement_start(io, storage);
    for (uint64_t warn_ns = 0;
         storage->peers.find != NULL && (meta_err_passes(err) || err == ERR_NO_SPACE);) {
        if (err == ERR_NO_SPACE && io_now_ns(io) >= warn_ns) {
            log_error("storage: cannot register the drives, because the metadata drives of the "
                      "cluster are full; the start continues once they have free space");
            warn_ns = io_now_ns(io) + SPACE_WARNING_S * IO_NS_PER_S;
        }
        if (io_sleep_ms(io, LEADER_MS) != OK)
            break;
        err = placement_start(io, storage);
    }
    return err;
}

enum err storage_start(struct io *io, struct storage *storage, struct meta_client *meta)
{
    assert(io == storage->home);
    assert(storage->meta == NULL);
    storage->meta = meta;
    TRY(mount_counters_start(io, storage));
    TRY(place(io, storage));
    /* The drives were last polled before the metadata started and took its log segments. */
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++)
        poll_space(io, storage->drives[i]);
    drives_show(storage);
    room_tell(storage);
    if (storage->peers.find != NULL) {
        service_attach(io, storage->peers.service, storage);
        TRY(hosts_start(io, storage));
        TRY(task_start(io, &HOST_LOAD_TASK, storage, NULL));
    }
    if (storage->peers.announce != NULL)
        TRY(task_start(io, &ANNOUNCE_TASK, storage, NULL));
    TRY(start_drive_tasks(io, storage));
    TRY(task_start(io, &WATCH_TASK, storage, NULL));
    if (storage->options.lets_drives_sleep)
        TRY(task_start(io, &WAKE_TASK, storage, mem_new(bool)));
    TRY(task_start(io, &PLACEMENT_TASK, storage, NULL));
    if (!is_gateway(storage))
        TRY(task_start(io, &CATALOG_TASK, storage, NULL));
    TRY(task_start(io, &WORKER_TASK, storage, NULL));
    TRY(task_start(io, &JOB_REPORT_TASK, storage, NULL));
    TRY(task_start(io, &COORDINATOR_TASK, storage, NULL));
    TRY(task_start(io, &GONE_TASK, storage, NULL));
    TRY(task_start(io, &MEND_TASK, storage, NULL));
    TRY(task_start(io, &LEASE_CLOSING_TASK, storage, NULL));
    TRY(task_start(io, &FREE_LISTS_TASK, storage, NULL));
    return task_start(io, &ORPHAN_SEARCH_TASK, storage, NULL);
}

enum err storage_start_reading(struct io *io, struct storage *storage, struct meta_client *meta)
{
    assert(io == storage->home);
    assert(storage->meta == NULL);
    storage->meta = meta;
    storage->reads_only = true;
    drives_show(storage);
    return volumes_refresh(io, storage);
}

struct collect_call {
    struct storage *storage;
    enum err err;
};

static void collect_at_home(struct io *io, void *argument)
{
    struct collect_call *call = argument;
    call->err = free_lists_collect(io, call->storage);
    if (call->err == OK)
        call->err = orphan_search_all(io, call->storage);
}

enum err storage_collect(struct io *io, struct storage *storage)
{
    struct collect_call call = {.storage = storage};
    io_call(io, storage->home, collect_at_home, &call);
    return call.err;
}

/* --- stopping --- */

static void stop_reactor(struct io *io, void *argument)
{
    struct reactor_store *reactor = argument;
    fiber_group_wait(io, &reactor->group);
    assert(list_empty(&reactor->guards));
    for (unsigned i = 0; i < STORAGE_DRIVES_LIFE_MAX; i++) {
        if (reactor->appenders[i] != NULL)
            appender_deinit(reactor->appenders[i]);
        mem_free(reactor->appenders[i]);
    }
}

static void close_fiber(struct io *io, void *drive)
{
    drive_close(io, drive);
}

/* At the same time: each writes what its index lacks. Those that can hold copies come last. */
static void close_drives(struct io *io, struct storage *storage)
{
    struct drive *open[STORAGE_DRIVES_LIFE_MAX];
    struct fiber_group group;
    memcpy((void *)open, (const void *)storage->drives, sizeof open);
    fiber_group_init(&group);
    for (unsigned round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
            if (open[i] == NULL || (round == 0 && open[i]->copy == NULL))
                continue;
            if (fiber_group_spawn(io, &group, close_fiber, open[i]) != OK)
                drive_close(io, open[i]);
            open[i] = NULL;
        }
        fiber_group_wait(io, &group);
    }
}

/* A device that never answered still has its buffers: the kernel may write them yet. */
void storage_free_pool(struct buf_pool *pool)
{
    if (buf_pool_used_bytes(pool) == 0)
        buf_pool_free(pool);
    else
        log_warn("storage: stopped with drive I/O still in flight");
}

void storage_stop(struct io *io, struct storage *storage)
{
    if (storage == NULL)
        return;
    assert(io == storage->home);
    if (storage->peers.find != NULL)
        service_leave(io, storage->peers.service);
    atomic_store(&storage->stopping, true);
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++)
        atomic_store(&storage->drives[i]->drain_until_ns,
                     io_now_ns(io) + STOP_DRAIN_S * IO_NS_PER_S);
    signal_wake_all(io, &storage->stop);
    task_cancel(io, NULL, storage);
    host_files_cancel(io, storage);
    if (storage->peers.announce != NULL && storage->meta != NULL)
        storage->peers.announce(storage->peers.context, 1); /* no drive is online any more */
    if (storage->peers.find != NULL)
        service_attach(io, storage->peers.service, NULL);
    task_stop(io, NULL, storage);
    fiber_group_wait(io, &storage->background);
    for (unsigned i = 0; i < storage->reactor_count; i++)
        io_call(io, storage->reactors[i].io, stop_reactor, &storage->reactors[i]);
    leases_deinit(storage);
    if (storage->meta != NULL && !storage->reads_only)
        mount_counters_finish(io, storage);
    close_drives(io, storage);
    targets_deinit(storage);
    volumes_deinit(storage);
    for (uint32_t i = 0; i < storage->options.directory_count; i++)
        mem_free(storage->directories[i]);
    mem_free(storage->reactors);
    pthread_mutex_destroy(storage->mutex);
    mem_free(storage->mutex);
    mem_free(storage->topology->expected.of);
    mem_free(storage->topology);
    mem_free(storage->load);
    repair_free(storage->repair);
    read_only_drives_free(storage->read_only);
    host_files_free(storage->host_files);
    scrub_free(storage->scrub);
    free_cursor_free(storage->free_cursor);
    orphan_search_free(storage->orphans);
    if (storage->peers.service != NULL) {
        service_keep_pools(storage->peers.service, storage);
    } else {
        storage_free_pool(storage->pool);
        storage_free_pool(storage->peer_read_pool);
    }
    mem_free(storage);
}

/* --- asking --- */

bool storage_ready(const struct storage *storage)
{
    bool serves = is_gateway(storage);
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++)
        serves = serves || drive_is_ok(storage->drives[i]);
    return serves && !atomic_load(&storage->stopping);
}

const struct storage_identity *storage_identity_of(const struct storage *storage)
{
    return &storage->identity;
}

const char *drive_state_text(enum drive_state state)
{
    switch (state) {
    case DRIVE_STATE_OK:
        return "ok";
    case DRIVE_STATE_FULL:
        return "full";
    case DRIVE_STATE_FENCED:
        return "fenced";
    case DRIVE_STATE_MISSING:
        return "missing";
    case DRIVE_STATE_QUARANTINED:
        return "quarantined";
    case DRIVE_STATE_DRAINING:
        return "draining";
    case DRIVE_STATE_HANGING:
        return "hanging";
    case DRIVE_STATE_INDEXING:
        return "indexing";
    }
    return "unknown";
}

static struct drive_status status_of(struct storage *storage, const struct known_drive *known)
{
    struct drive_status status = {
        .directory = known->entry.path,
        .id = known->entry.id,
        .state = drives_state(known),
        .fresh = known->fresh,
        .is_metadata_drive = known->entry.for_metadata,
        .fast = known->entry.fast,
        .is_retiring = known->entry.for_metadata &&
                       (known->entry.draining || drives_is_omitted(storage, known)),
        .is_removable = known->entry.vacated &&
                        (known->entry.for_metadata || drives_state(known) == DRIVE_STATE_DRAINING),
        .metadata_only = known->entry.for_metadata ||
                         !host_roles_include(storage->options.roles, HOST_ROLE_STORAGE),
        .slots = volumes_slots_on(storage, &known->entry.id),
    };
    struct drive *drive = known->drive;
    if (drive == NULL)
        return status;
    status.directory = drive->directory;
    status.has_index_copy = index_copy_serves(drive->copy);
    status.budget = drive->health.space;
    status.total_bytes = atomic_load(&drive->health.space->total_bytes);
    status.free_bytes = atomic_load(&drive->health.space->free_bytes);
    status.reserve_bytes = atomic_load(&drive->health.space->reserve_bytes);
    status.fenced = atomic_load(&drive->health.fenced);
    status.full = atomic_load(&drive->health.space->full);
    status.tight = budget_is_tight(drive->health.space);
    status.slow =
        atomic_load(&known->target->writes_slowly) || atomic_load(&known->target->reads_slowly);
    status.saturated = atomic_load(&known->target->penalty) > 0;
    struct drive_contents contents = drive_contents_of(drive);
    status.segment_count = contents.segment_count;
    status.record_count = contents.record_count;
    status.live_bytes = contents.live_bytes;
    return status;
}

uint32_t storage_drives(struct io *io, struct storage *storage, struct drive_status *out,
                        uint32_t max)
{
    assert(io == storage->home);
    uint32_t count = 0;
    for (uint32_t i = 0; i < storage->known_count && count < max; i++) {
        if (storage->known[i].state != ROSTER_LOST)
            out[count++] = status_of(storage, &storage->known[i]);
    }
    return count;
}

bool storage_drive_is_here(struct io *io, struct storage *storage, const struct drive_id *drive)
{
    struct target *found = targets_find(storage, drive);
    if (found == NULL || found->drive == NULL)
        return false;
    if (storage->options.checks_mounts && drive_check_device(found->drive) == OK)
        drive_check_mount(io, found->drive);
    return drive_check_device(found->drive) == OK;
}

static bool is_in(const struct volume_entry *entry, const struct drive_id *drive)
{
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        if (drive_id_equal(&entry->volume.slots[slot], drive))
            return true;
    }
    return false;
}

/* Such a volume is about to be retired, for example just after its profile was replaced. */
static bool is_sealed_and_empty(struct io *io, struct storage *storage, const struct volume *volume)
{
    AUTO(block_page) page = NULL;
    return volume->sealed && meta_volume_blocks(io, storage->meta, volume->id, 0, 1, &page) == OK &&
           page->count == 0;
}

struct drain_plan storage_plan_drain(struct io *io, struct storage *storage,
                                     const struct drive_id *drive)
{
    assert(io == storage->home);
    /* By the tier of a volume's class. A fast one can fall back on the ordinary drives. */
    struct drain_plan plans[TIER_COUNT] = {0};
    AUTO(volume_list) volumes = volumes_list(storage, VOLUMES_ALL);
    for (uint32_t i = 0; i < volumes->count; i++) {
        const struct volume_entry *entry = volumes->entries[i];
        struct drain_plan *plan =
            &plans[storage_class_is_fast(storage, entry->volume.storage_class)];
        if (entry->volume.state == VOLUME_RETIRED || !is_in(entry, drive) ||
            volume_slots(entry) <= plan->drives_needed ||
            is_sealed_and_empty(io, storage, &entry->volume))
            continue;
        plan->drives_needed = volume_slots(entry);
        plan->widest = (struct redundancy){entry->volume.data_shards, entry->volume.parity_shards};
    }
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *other = storage->targets[i];
        bool is_left = target_is_ok(other) && !atomic_load(&other->draining) &&
                       !drive_id_equal(&other->id, drive);
        plans[false].drives_left += is_left && !other->fast;
        plans[true].drives_left += is_left;
    }
    return plans[plans[false].drives_needed == 0 ||
                 plans[true].drives_left < plans[true].drives_needed];
}

static enum err drain(struct io *io, struct storage *storage, const struct drive_id *drive,
                      bool drains)
{
    AUTO(drive_page) page = NULL;
    TRY(meta_drive_list(io, storage->meta, &page));
    uint32_t at = 0;
    while (at < page->count && !drive_id_equal(&page->drives[at].id, drive))
        at++;
    if (at == page->count)
        return FAIL(ERR_NOT_FOUND, "no such drive");
    if (page->drives[at].standing == DRIVE_LOST)
        return FAIL(ERR_INVALID, "the drive is lost");
    struct drain_plan plan = storage_plan_drain(io, storage, drive);
    if (drains && !storage->reads_only && plan.drives_left < plan.drives_needed)
        return FAIL(ERR_LIMIT, "drives left=%u needed=%u", plan.drives_left, plan.drives_needed);
    TRY(meta_drive_set_standing(io, storage->meta, drive,
                                drains ? DRIVE_DRAINING : DRIVE_IN_SERVICE));
    TRY(placement_reconcile(io, storage));
    task_wake(io, &COORDINATOR_TASK, storage);
    return OK;
}

enum err storage_drain(struct io *io, struct storage *storage, const struct drive_id *drive,
                       bool drains)
{
    assert(io == storage->home);
    fiber_group_enter(&storage->background); /* a stop waits for it */
    enum err err = drain(io, storage, drive, drains);
    fiber_group_leave(io, &storage->background);
    return err;
}
