/* Jobs on four simulated hosts with the real state machine: who runs them, what happens when the
 * worker or the coordinator fails, and the operator's controls (I56). */
#include "collector.h"
#include "drive_index.h"
#include "gone.h"
#include "jobs.h"
#include "losses.h"
#include "meta/features.h"
#include "peers_test.h"
#include "placement.h"
#include "repair.h"
#include "stale_marks.h"
#include "storaged/audit.h"
#include "volumes.h"
#include "worker.h"

enum { HOSTS = 4, COUNT = 24, BYTES = 60000, SETTLE_S_MAX = 400, SLOW_BYTES_PER_S = 1000 };

static struct peers *peers;
static struct known_block blocks[COUNT];
static struct rebalance_status status;
static struct drive_id drive;
static uint64_t number; /* argument of the next action */

/* --- actions, which run on a host --- */

static void raise_level(struct io *io, struct node *node)
{
    assert_int_equal(meta_feature_level_raise(io, node->meta, (uint32_t)number), OK);
}

static void write_objects(struct io *io, struct node *node)
{
    struct bucket bucket;
    assert_int_equal(meta_bucket_create(io, node->meta, SLICE_LITERAL("bucket"),
                                        SLICE_LITERAL("owner"), SLICE_LITERAL(""), &bucket),
                     OK);
    for (unsigned i = 0; i < COUNT; i++) {
        struct lease lease;
        struct object_written written;
        char key = (char)('a' + i);
        blocks[i] = (struct known_block){.seed = i};
        assert_int_equal(
            write_block(io, node->client, i, BYTES, BYTES, true, &blocks[i].ref, &lease), OK);
        struct object_put put = {.bucket_id = bucket.id,
                                 .key = slice_of(&key, 1),
                                 .bytes = BYTES,
                                 .blocks = &blocks[i].ref,
                                 .leases = &lease,
                                 .block_count = 1};
        assert_int_equal(meta_object_put(io, node->meta, &put, &written), OK);
    }
}

/* Sets `number` to the blocks that cannot be read. */
static void read_objects(struct io *io, struct node *node)
{
    number = 0;
    for (unsigned i = 0; i < COUNT; i++) {
        enum err err = check_block(io, node->client, &blocks[i], node->pool);
        assert_int_not_equal(err, ERR_MISMATCH);
        number += err != OK;
    }
}

static void read_status(struct io *io, struct node *node)
{
    assert_int_equal(rebalance_status(io, node->storage, true, &status), OK);
}

static void set_paused(struct io *io, struct node *node)
{
    assert_int_equal(rebalance_set_paused(io, node->storage, number != 0), OK);
}

static void set_limit(struct io *io, struct node *node)
{
    assert_int_equal(rebalance_set_limit(io, node->storage, number), OK);
}

static void set_draining(struct io *io, struct node *node)
{
    assert_int_equal(storage_drain(io, node->storage, &drive, number != 0), OK);
}

static void empty_drives(struct io *io, struct node *node)
{
    for (unsigned i = 0; i < number; i++)
        empty_directory(io, node->directories[i]);
}

static void act(uint32_t host, void (*fn)(struct io *io, struct node *node), uint64_t argument)
{
    number = argument;
    node_run(&peers->hosts[host].node, fn);
}

/* --- observations --- */

static struct storage *storage_of(uint32_t host)
{
    return peers->hosts[host].node.storage;
}

static uint64_t written_by(uint32_t host)
{
    uint64_t bytes = 0;
    for (unsigned kind = 0; kind < JOB_KINDS; kind++)
        bytes += counter_value(storage_of(host)->repair->written[kind]);
    return bytes;
}

static uint64_t written(void)
{
    uint64_t bytes = 0;
    for (uint32_t host = 0; host < HOSTS; host++)
        bytes += written_by(host);
    return bytes;
}

/* The id of a job in the host's map, or 0, and the index of its worker. */
static uint64_t first_job(uint32_t host, uint32_t *out_worker)
{
    AUTO(volume_list) rows = volumes_list(storage_of(host), VOLUMES_JOBS);
    if (rows->count == 0)
        return 0;
    uint64_t worker = job_worker(storage_of(host), &rows->entries[0]->volume);
    for (*out_worker = 0; peers->hosts[*out_worker].id != worker; ++*out_worker)
        assert_true(*out_worker + 1 < HOSTS);
    return job_id(&rows->entries[0]->volume);
}

static bool has_job(void *unused)
{
    (void)unused;
    return volumes_count(storage_of(0), VOLUMES_JOBS) > 0;
}

static bool is_running(uint64_t id)
{
    act(1, read_status, 0);
    for (uint32_t i = 0; i < status.job_count; i++) {
        if (status.jobs[i].id == id)
            return true;
    }
    return false;
}

/* Returns the seconds that it took. */
static unsigned settle(void)
{
    unsigned seconds = 0;
    for (act(3, read_status, 0); status.state != REBALANCE_IDLE; act(3, read_status, 0)) {
        assert_true(++seconds < SETTLE_S_MAX);
        peers_pass(peers, 1000);
    }
    return seconds;
}

static void require_readable(uint32_t host)
{
    act(host, read_objects, 0);
    assert_int_equal(number, 0);
}

/* Drain the drive with the first shard of the first block, and return its host. */
static uint32_t begin_drain(void)
{
    struct storage *storage = storage_of(0);
    AUTO(volume_entry) entry = volumes_peek_block(storage, blocks[0].ref.id);
    drive = entry->volume.slots[0];
    uint32_t host = 0;
    while (targets_find(storage_of(host), &drive)->drive == NULL)
        host++;
    act(0, set_draining, true);
    return host;
}

static void await_job(void)
{
    assert_true(sim_run(peers->sim, has_job, NULL, sim_now_ns(peers->sim) + 30 * IO_NS_PER_S));
}

static void replace_drives(uint32_t host, unsigned count)
{
    peer_stop(&peers->hosts[host]);
    act(host, empty_drives, count);
    peer_start(&peers->hosts[host]);
}

static int set_up(void **state)
{
    (void)state;
    peers = peers_new(1, HOSTS, 2);
    act(0, raise_level, FEATURE_LEVEL_FLOOR);
    peers_pass(peers, 12000);
    act(1, write_objects, 0);
    (void)settle();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    peers_free(peers);
    return 0;
}

/* --- tests --- */

static void a_drain_ends_promptly_and_frees_the_drive(void **state)
{
    (void)state;
    uint32_t host = begin_drain();
    assert_in_range(settle(), 1, 3);
    assert_int_equal(volumes_slots_on(storage_of(0), &drive), 0);
    assert_true(written() > written_by(0));
    peers_pass(peers, 40000); /* far less than the time between two searches for orphans */
    assert_int_equal(drive_contents_of(targets_find(storage_of(host), &drive)->drive).live_bytes,
                     0);
    require_readable(host);
}

static void a_job_survives_its_worker_or_coordinator_failing_at_any_time(void **state)
{
    (void)state;
    /* From the start of the job, through its passes and its commit, to after its end. */
    static const uint64_t delays_us[] = {0, 2000, 5000, 10000, 30000, 200000};
    for (unsigned i = 0; i < 2 * sizeof delays_us / sizeof delays_us[0]; i++) {
        uint32_t victim = 0;
        (void)begin_drain();
        await_job();
        if (i % 2 == 1)
            (void)first_job(0, &victim);
        (void)sim_run(peers->sim, peers_never, NULL,
                      sim_now_ns(peers->sim) + delays_us[i / 2] * 1000);
        peer_crash(&peers->hosts[victim], i % 4 < 2);
        peers->hosts[victim].running = peers->hosts[victim].ready = false;
        peers_pass(peers, i % 3 == 0 ? 2000 * JOB_SILENT_S : 500);
        peer_start(&peers->hosts[victim]);
        peers_pass(peers, 3000);
        (void)settle();
        assert_int_equal(volumes_slots_on(storage_of(0), &drive), 0);
        require_readable(victim);
        act(0, set_draining, false);
        peers_pass(peers, 6000);
    }
}

static void lock_reports(struct io *io, struct node *node)
{
    struct fiber_mutex *sending = &node->storage->repair->reporter.sending;
    if (number != 0)
        assert_int_equal(fiber_mutex_lock(io, sending), OK);
    else
        fiber_mutex_unlock(io, sending);
}

static void a_silent_worker_is_replaced_and_stops(void **state)
{
    (void)state;
    uint32_t worker = 0;
    act(2, set_limit, SLOW_BYTES_PER_S);
    (void)begin_drain();
    await_job();
    peers_pass(peers, 3000); /* the limit admits a first block, which may be a whole job */
    uint64_t id = first_job(0, &worker);
    peers_pass(peers, 2000 * JOB_SILENT_S);
    assert_true(is_running(id)); /* slow is not silent */

    act(worker, lock_reports, true);
    peers_pass(peers, 1000 * (JOB_SILENT_S + 3));
    assert_false(is_running(id));
    struct job_report *report = mem_new(struct job_report);
    worker_describe(storage_of(worker), report);
    for (uint32_t i = 0; i < report->job_count; i++)
        assert_int_not_equal(report->jobs[i].id, id);
    mem_free(report);

    act(worker, lock_reports, false);
    act(2, set_limit, 0);
    (void)settle();
    assert_int_equal(volumes_slots_on(storage_of(0), &drive), 0);
    require_readable(worker);
}

static void the_limit_holds_for_the_whole_cluster(void **state)
{
    (void)state;
    enum { LIMIT = 4 * SLOW_BYTES_PER_S };
    uint64_t before = written();
    act(1, set_limit, LIMIT);
    (void)begin_drain();
    peers_pass(peers, 20000);
    act(2, read_status, 0);
    assert_int_equal(status.state, REBALANCE_RUNNING);
    uint64_t estimate = 20 + status.seconds_left;
    uint64_t seconds = 20 + settle();
    uint64_t bytes = written() - before;
    uint64_t ahead = HOSTS * BYTES / 4; /* a shard on each host */
    assert_in_range(seconds, (bytes - ahead) / LIMIT, bytes / LIMIT * 3 / 2);
    assert_in_range(estimate, seconds / 2, seconds * 2);
}

static void a_pause_outlasts_the_coordinator_and_stops_all_but_rebuilds(void **state)
{
    (void)state;
    act(1, set_limit, SLOW_BYTES_PER_S);
    uint32_t draining = begin_drain();
    await_job();
    peers_pass(peers, 2000);
    act(3, set_paused, true);
    uint64_t before = written();
    act(3, set_limit, 0);
    peers_pass(peers, 5000);
    assert_int_equal(written(), before);
    peer_stop(&peers->hosts[0]);
    peers_pass(peers, 1000);
    peer_start(&peers->hosts[0]);
    peers_pass(peers, 60000);
    assert_int_equal(written(), before);
    for (uint32_t host = 0; host < HOSTS; host++) {
        act(host, read_status, 0);
        assert_int_equal(status.state, REBALANCE_PAUSED);
    }

    act(3, set_limit, 1);
    replace_drives(1 + (draining == 1), 1);
    peers_pass(peers, 60000);
    act(3, read_status, 0);
    assert_true(written() > before);
    assert_int_equal(status.backlog.remaining[WORK_REBUILD].volumes, 0);
    assert_int_equal(gauge_value(storage_of(0)->repair->degraded_gauge), 0);

    act(2, set_limit, 0);
    act(2, set_paused, false);
    (void)settle();
    assert_int_equal(volumes_slots_on(storage_of(0), &drive), 0);
    require_readable(2);
}

/* Removes a shard that is being moved, and waits until it is back on the same drive. */
static void lose_a_shard(struct io *io, struct node *node)
{
    AUTO(volume_entry) entry = NULL;
    struct block_ref ref;
    for (unsigned i = 0; entry == NULL || entry->volume.repair.slots == 0; i++) {
        assert_true(i < COUNT);
        if (entry != NULL)
            volume_unref(entry);
        ref = blocks[i].ref;
        entry = volumes_peek_block(node->storage, ref.id);
    }
    uint8_t slot = (uint8_t)__builtin_ctz(entry->volume.repair.slots);
    struct target *target = entry->targets[slot];
    ref.id.volume = entry->volume.id;
    struct shard_wanted wanted = volume_wants(&entry->volume, &ref, slot);
    struct shard_state shard;
    assert_int_equal(collector_punch_keys(io, node->storage, target, &wanted.key, 1), OK);
    assert_int_equal(target_check(io, target, &wanted, &shard), ERR_NOT_FOUND);
    storage_report_bad(node->storage, &ref, slot);
    assert_int_equal(io_sleep_ms(io, 5000), OK);
    assert_int_equal(target_check(io, target, &wanted, &shard), OK);
}

static void a_paused_move_does_not_delay_the_repair_of_a_shard(void **state)
{
    (void)state;
    act(1, set_limit, 1);
    peers_pass(peers, 1000);
    (void)begin_drain();
    await_job();
    act(1, set_paused, true);
    peers_pass(peers, 2000);
    act(0, lose_a_shard, 0);
}

static void blocks_lost_for_good_reach_the_coordinator(void **state)
{
    (void)state;
    for (uint32_t host = 1; host < HOSTS; host++)
        peer_stop(&peers->hosts[host]);
    for (uint32_t host = 1; host < HOSTS; host++) {
        act(host, empty_drives, 1);
        peer_start(&peers->hosts[host]);
    }
    peers_pass(peers, 30000);
    (void)settle();
    act(0, read_objects, 0);
    assert_true(number > 0);
    assert_int_equal(storage_of(0)->repair->unreadable_count, number);
    assert_int_equal(gauge_value(storage_of(0)->repair->unreadable_gauge), number);
}

/* --- damaged shards --- */

enum { LARGE_BYTES = 3 * BLOCK_READ_BYTES_MAX };
static struct known_block large;

static void write_large(struct io *io, struct node *node)
{
    struct bucket bucket;
    struct lease lease;
    struct object_written result;
    large = (struct known_block){.seed = 99};
    assert_int_equal(meta_bucket_find(io, node->meta, SLICE_LITERAL("bucket"), &bucket), OK);
    assert_int_equal(
        write_block(io, node->client, 99, LARGE_BYTES, 1 << 20, true, &large.ref, &lease), OK);
    struct object_put put = {.bucket_id = bucket.id,
                             .key = SLICE_LITERAL("large"),
                             .bytes = LARGE_BYTES,
                             .blocks = &large.ref,
                             .leases = &lease,
                             .block_count = 1};
    assert_int_equal(meta_object_put(io, node->meta, &put, &result), OK);
}

/* Three of the 4+2 shards of the large block get a bad cell, each in another stripe. The first
 * shard's comes last, so that it cannot help to rebuild itself. */
static void damage_own_shards(struct io *io, struct node *node)
{
    AUTO(volume_entry) entry = volumes_peek_block(node->storage, large.ref.id);
    assert_int_equal(entry->volume.parity_shards, 2);
    for (unsigned slot = 0; slot < 3; slot++) {
        struct drive *own = entry->targets[slot]->drive;
        struct shard_key key = {large.ref.id, (uint8_t)slot};
        struct place place;
        if (own == NULL)
            continue;
        assert_int_equal(drive_index_find(io, own, &key, &place), OK);
        AUTO_STRING path = mem_format("%s/segments/%016llx.seg", own->directory,
                                      (unsigned long long)place.segment);
        uint64_t at = place.offset + (uint64_t)place.bytes * (5 - 2 * slot) / 6;
        assert_int_equal(sim_flip_bit(node->machine, path, 8 * at), OK);
    }
    drive = entry->volume.slots[0];
}

static void move_first_slot(struct io *io, struct node *node)
{
    AUTO(volume_entry) entry = volumes_peek_block(node->storage, large.ref.id);
    struct volume started;
    enum err err = ERR_INVALID; /* while the drive has another slot */
    for (uint32_t i = 0; err == ERR_INVALID && i < 2 * HOSTS; i++) {
        struct drive_id drives[META_SHARDS_MAX] = {node->storage->targets[i]->id};
        if (!drive_id_equal(&drives[0], &drive))
            err = meta_repair_start(io, node->meta, entry->volume.id, 1, drives, &started);
    }
    assert_int_equal(err, OK);
}

static void read_large(struct io *io, struct node *node)
{
    assert_int_equal(check_block(io, node->client, &large, node->pool), OK);
}

static void no_move_deletes_a_damaged_shard_that_reads_still_use(void **state)
{
    (void)state;
    act(1, write_large, 0);
    for (uint32_t host = 0; host < HOSTS; host++)
        act(host, damage_own_shards, 0);
    act(0, move_first_slot, 0);
    peers_pass(peers, 12000);
    AUTO(volume_entry) entry = volumes_peek_block(storage_of(0), large.ref.id);
    assert_true(drive_id_equal(&entry->volume.slots[0], &drive));
    act(2, read_large, 0);

    act(0, set_draining, true); /* a re-encoding reads the intact cells, as a client does */
    peers_pass(peers, 12000);
    AUTO(volume_entry) rewritten = volumes_peek_block(storage_of(0), large.ref.id);
    assert_int_not_equal(rewritten->volume.id, entry->volume.id);
    act(2, read_large, 0);
}

/* --- drives that are offline --- */

static void give_up_drive(struct io *io, struct node *node)
{
    assert_int_equal(meta_drive_set_standing(io, node->meta, &drive, DRIVE_LOST), OK);
}

static void ask_if_gone(struct io *io, struct node *node)
{
    uint32_t slots = 0;
    struct volume volume = {.data_shards = 1, .slots = {drive}};
    assert_int_equal(gone_slots(io, node->storage, &volume, &slots), OK);
    number = slots;
}

/* The worker starts after the drive was given up, and so has never heard of it. */
static void a_drive_that_can_return_is_not_gone(void **state)
{
    (void)state;
    drive = storage_of(3)->known[0].entry.id;
    peer_stop(&peers->hosts[3]);
    peer_stop(&peers->hosts[2]);
    peer_stop(&peers->hosts[1]);
    act(0, give_up_drive, 0);
    peer_start(&peers->hosts[2]);
    peers_pass(peers, 2000);
    assert_null(targets_find(storage_of(2), &drive));
    act(2, ask_if_gone, 0);
    assert_int_equal(number, 0);
    peer_start(&peers->hosts[1]);
    peer_start(&peers->hosts[3]);
}

static bool has_shard_on(const struct node *node, const struct known_block *block, uint64_t host)
{
    AUTO(volume_entry) entry = volumes_peek_block(node->storage, block->ref.id);
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        if (entry->targets[slot]->host == host)
            return true;
    }
    return false;
}

/* A volume need not span all hosts. */
static void put_block_of_host_first(const struct node *node, uint64_t host)
{
    unsigned at = 0;
    while (!has_shard_on(node, &blocks[at], host))
        assert_true(++at < COUNT);
    struct known_block first = blocks[0];
    blocks[0] = blocks[at];
    blocks[at] = first;
}

/* Leaves the first block k shards, one of them on `drive`, which belongs to the stopped host 3. */
static void depend_on_the_stopped_host(struct io *io, struct node *node)
{
    put_block_of_host_first(node, peers->hosts[3].id);
    AUTO(volume_entry) entry = volumes_peek_block(node->storage, blocks[0].ref.id);
    unsigned spare = entry->volume.parity_shards;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        struct shard_key key = {{entry->volume.id, blocks[0].ref.id.sequence}, (uint8_t)slot};
        if (entry->targets[slot]->host == peers->hosts[3].id) {
            drive = entry->volume.slots[slot];
            give_up_drive(io, node);
        } else if (spare > 0) {
            spare--;
            assert_int_equal(collector_punch_keys(io, node->storage, entry->targets[slot], &key, 1),
                             OK);
        }
    }
}

static void collect(struct io *io, struct node *node)
{
    assert_int_equal(storage_collect(io, node->storage), OK);
}

static void record_losses(struct io *io, struct node *node)
{
    assert_int_equal(audit_record_losses(io, node->storage), OK);
}

static void require_stored_losses(struct io *io, struct node *node)
{
    static struct losses list, overflow;
    assert_int_equal(losses_load(io, node->storage, &list), OK);
    assert_int_equal(losses_load_overflow(io, node->storage, 0, &overflow, &(bool){false}), OK);
    assert_int_equal(list.count + overflow.count, number);
}

static void require_all_shards(struct io *io, struct node *node)
{
    AUTO(volume_entry) entry = volumes_peek_block(node->storage, blocks[0].ref.id);
    struct block_ref ref = blocks[0].ref;
    ref.id.volume = entry->volume.id;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        struct shard_wanted wanted = volume_wants(&entry->volume, &ref, slot);
        struct shard_state state;
        assert_int_equal(target_check(io, entry->targets[slot], &wanted, &state), OK);
    }
}

static void require_deletion_advice(struct io *io, struct node *node)
{
    struct assessment data = audit_recent(io, node->storage);
    assert_int_equal(assessment_state(&data), REDUNDANCY_UNAVAILABLE);
    assert_int_equal(strstr(assessment_data_advice(&data), "delete") != NULL, number);
}

static void deletion_is_advised_only_after_a_stored_loss_is_verified(void **state)
{
    (void)state;
    peer_stop(&peers->hosts[3]);
    act(0, depend_on_the_stopped_host, 0);
    peers_pass(peers, 60000);
    act(0, record_losses, 0);
    act(0, require_deletion_advice, false);
    act(0, raise_level, FEATURE_LEVEL_LATEST);
    act(0, record_losses, 0);
    act(0, require_deletion_advice, false);
    act(0, record_losses, 0);
    act(0, require_deletion_advice, true);
    storage_of(0)->repair->unreadable_count = 0; /* as when another host takes over */
    act(0, require_deletion_advice, false);
    act(0, record_losses, 0);
    act(0, require_deletion_advice, true);
}

static void an_unreadable_block_delays_no_rebuild_and_returns_with_its_drive(void **state)
{
    (void)state;
    peer_stop(&peers->hosts[3]);
    act(0, depend_on_the_stopped_host, 0);
    peers_pass(peers, 60000);
    assert_int_equal(volumes_slots_on(storage_of(0), &drive), 0);
    assert_int_equal(storage_of(0)->repair->unreadable_count, 1);
    act(1, read_objects, 0);
    assert_int_equal(number, 1);

    peer_stop(&peers->hosts[0]); /* the collector comes first, and the coordinator forgets */
    peer_start(&peers->hosts[3]);
    peers_pass(peers, 20000);
    act(3, collect, 0);
    peer_start(&peers->hosts[0]);
    peers_pass(peers, 10000);
    require_readable(1);
    act(0, require_stored_losses, 1); /* although the coordinator never stored its list */
    act(0, record_losses, 0);
    act(0, require_stored_losses, 0);
    act(1, require_all_shards, 0);
}

static void a_move_that_a_damaged_shard_stalls_yields_to_a_rebuild(void **state)
{
    (void)state;
    act(1, write_large, 0);
    for (uint32_t host = 0; host < HOSTS; host++)
        act(host, damage_own_shards, 0);
    act(0, move_first_slot, 0);
    peers_pass(peers, 3000);
    AUTO(volume_entry) entry = volumes_peek_block(storage_of(0), large.ref.id);
    uint64_t worker = job_worker(storage_of(0), &entry->volume);
    unsigned slot = volume_slots(entry) - 1;
    while (entry->targets[slot]->host == 0 || entry->targets[slot]->host == worker ||
           entry->targets[slot]->host == entry->targets[0]->host)
        assert_true(--slot > 0);
    uint32_t host = 0;
    while (peers->hosts[host].id != entry->targets[slot]->host)
        host++;
    drive = entry->volume.slots[slot];
    peer_stop(&peers->hosts[host]);
    act(0, give_up_drive, 0);
    peers_pass(peers, 70000);
    assert_int_equal(volumes_slots_on(storage_of(0), &drive), 0);
    peer_start(&peers->hosts[host]);
    peers_pass(peers, 10000);
    act(2, read_large, 0);
}

static void clients_of_any_host_slow_every_worker(void **state)
{
    (void)state;
    const struct pace *pace = &storage_of(1)->repair->throttle.pace;
    peers_pass(peers, 30000);
    assert_true(pace_is_alone(pace));
    pace_meter_begin(&storage_of(3)->clients, sim_now_ns(peers->sim));
    peers_pass(peers, 4000);
    assert_true(pace_share(pace, PACE_NOT_URGENT) < 0.3);
    pace_meter_end(&storage_of(3)->clients, sim_now_ns(peers->sim));
    peers_pass(peers, 30000);
    assert_true(pace_is_alone(pace));
}

/* Sets `number` to the result. */
static void set_repair_share(struct io *io, struct node *node)
{
    number = rebalance_set_repair_share(io, node->storage, (uint8_t)number);
}

static void the_repair_share_shows_on_every_host(void **state)
{
    (void)state;
    act(1, set_repair_share, 80);
    assert_int_equal(number, OK);
    for (uint32_t host = 0; host < HOSTS; host++) {
        status = (struct rebalance_status){0};
        act(host, read_status, 0);
        assert_int_equal(status.settings.repair_share_percent, 80);
    }
}

/* Sets `number` to the standing of `drive`. */
static void read_standing(struct io *io, struct node *node)
{
    AUTO(drive_page) page = NULL;
    assert_int_equal(meta_drive_list(io, node->meta, &page), OK);
    number = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        if (drive_id_equal(&page->drives[i].id, &drive))
            number = page->drives[i].standing;
    }
}

static void set_standing(struct io *io, struct node *node)
{
    assert_int_equal(meta_drive_set_standing(io, node->meta, &drive, (enum drive_standing)number),
                     OK);
}

/* A host that returns registers its drives before the coordinator has seen them online. */
static void a_drive_that_is_registered_again_gets_a_new_timeout(void **state)
{
    (void)state;
    drive = storage_of(3)->known[0].entry.id;
    act(0, set_limit, SLOW_BYTES_PER_S);
    peer_stop(&peers->hosts[3]);
    for (unsigned step = 0; act(0, read_standing, 0), number != DRIVE_LOST; step++) {
        assert_true(step < 70000);
        peers_pass(peers, 10);
    }
    act(0, set_standing, DRIVE_IN_SERVICE);
    peers_pass(peers, 10000);
    act(0, read_standing, 0);
    assert_int_equal(number, DRIVE_IN_SERVICE);
    peer_start(&peers->hosts[3]);
}

static void forget_drive(struct io *io, struct node *node)
{
    give_up_drive(io, node);
    assert_int_equal(meta_drive_forget(io, node->meta, &drive), OK);
}

/* As a host that was cut off, the owner never sees the drive listed as lost. */
static void a_drive_that_was_forgotten_while_its_host_ran_is_registered_again(void **state)
{
    (void)state;
    drive = storage_of(3)->known[0].entry.id;
    act(0, set_draining, true);
    (void)settle();
    act(0, forget_drive, 0);
    act(0, read_standing, 0);
    assert_int_equal(number, 0);
    peers_pass(peers, 30000);
    act(0, read_standing, 0);
    assert_int_equal(number, DRIVE_IN_SERVICE);
}

/* The registration was committed, but its response was lost with the leader. */
static void repeat_start(struct io *io, struct node *node)
{
    struct target *target = targets_find(node->storage, &node->storage->known[0].entry.id);
    target->registered = false;
    assert_int_equal(placement_start(io, node->storage), OK);
    assert_true(target_is_ok(target));
    assert_true(target->registered);
}

static void a_repeated_start_does_not_take_its_drives_for_outdated_copies(void **state)
{
    (void)state;
    act(3, repeat_start, 0);
}

static void cut_off_from_coordinator(uint32_t host, bool is_cut)
{
    struct sim_link link = {.cut_until_ns = is_cut ? UINT64_MAX : 0};
    sim_set_link(peers->hosts[0].node.machine, peers->hosts[host].node.machine, &link);
}

static void a_rebalance_is_not_idle_before_a_new_drive_has_been_polled(void **state)
{
    (void)state;
    struct node *node = &peers->hosts[3].node;
    peer_stop(&peers->hosts[3]);
    peers_pass(peers, 20000);
    act(0, read_status, 0);
    assert_int_equal(status.state, REBALANCE_IDLE);
    node->directories[node->directory_count++] = "/d2";
    cut_off_from_coordinator(3, true);
    peer_start(&peers->hosts[3]);
    act(0, read_status, 0);
    assert_true(status.state != REBALANCE_IDLE);
    cut_off_from_coordinator(3, false);
}

/* --- single moves of a block with three copies --- */

static struct {
    struct known_block block;
    struct lease lease;
    uint8_t slot;              /* whose copy a test examines; not on the coordinator's host */
    uint32_t host;             /* of that copy */
    struct drive_id drives[3]; /* of the slots, before any move */
    uint8_t moving;            /* the slot that goes to `drive` */
} copies;

static uint32_t host_of(const struct drive_id *id)
{
    uint32_t host = 0;
    while (targets_find(storage_of(host), id)->drive == NULL)
        host++;
    return host;
}

/* The other drive of the same host. */
static struct drive_id sibling_of(const struct drive_id *id)
{
    const struct storage *storage = storage_of(host_of(id));
    return storage->known[drive_id_equal(&storage->known[0].entry.id, id)].entry.id;
}

static void write_copies(struct io *io, struct node *node)
{
    copies.block = (struct known_block){.seed = 98};
    assert_int_equal(
        write_block(io, node->client, 98, BYTES, BYTES, true, &copies.block.ref, &copies.lease),
        OK);
    AUTO(volume_entry) entry = volumes_peek_block(node->storage, copies.block.ref.id);
    assert_int_equal(volume_slots(entry), 3);
    memcpy(copies.drives, entry->volume.slots, sizeof copies.drives);
    copies.slot = host_of(&copies.drives[2]) != 0 ? 2 : 1;
    copies.host = host_of(&copies.drives[copies.slot]);
}

/* The block is written, but no object refers to it yet. */
static int set_up_copies(void **state)
{
    (void)set_up(state);
    for (uint32_t host = 0; host < HOSTS; host++) {
        peer_stop(&peers->hosts[host]);
        peers->hosts[host].node.data_shards = 1;
        peers->hosts[host].node.parity_shards = 2;
        peer_start(&peers->hosts[host]);
    }
    peers_pass(peers, 12000);
    act(0, write_copies, 0);
    return 0;
}

static void commit_copies(struct io *io, struct node *node)
{
    struct bucket bucket;
    struct object_written result;
    assert_int_equal(meta_bucket_find(io, node->meta, SLICE_LITERAL("bucket"), &bucket), OK);
    struct object_put put = {.bucket_id = bucket.id,
                             .key = SLICE_LITERAL("copies"),
                             .bytes = BYTES,
                             .blocks = &copies.block.ref,
                             .leases = &copies.lease,
                             .block_count = 1};
    assert_int_equal(meta_object_put(io, node->meta, &put, &result), OK);
}

/* Leaves the block as if the write of the examined copy had failed. */
static void omit_copy(struct io *io, struct node *node)
{
    struct shard_key key = {copies.block.ref.id, copies.slot};
    struct target *target = targets_find(node->storage, &copies.drives[copies.slot]);
    assert_int_equal(collector_punch_keys(io, node->storage, target, &key, 1), OK);
    copies.block.ref.missing = 1u << copies.slot;
}

/* Moves the slot `number` to `drive`. */
static void begin_move(struct io *io, struct node *node)
{
    struct drive_id drives[META_SHARDS_MAX] = {0};
    struct volume started;
    copies.moving = (uint8_t)number;
    drives[number] = drive;
    assert_int_equal(meta_repair_start(io, node->meta, copies.block.ref.id.volume, 1u << number,
                                       drives, &started),
                     OK);
    jobs_announce(io, node->storage, &started);
    assert_int_equal(volumes_take(node->storage, &started), OK);
}

/* In the map of any host that runs. The worker's is the first to change. */
static bool has_moved(void *unused)
{
    (void)unused;
    for (uint32_t host = 0; host < HOSTS; host++) {
        if (!peers->hosts[host].ready)
            continue;
        AUTO(volume_entry) entry = volumes_peek_block(storage_of(host), copies.block.ref.id);
        if (drive_id_equal(&entry->volume.slots[copies.moving], &drive))
            return true;
    }
    return false;
}

static bool moves_within(uint64_t seconds)
{
    return sim_run(peers->sim, has_moved, NULL, sim_now_ns(peers->sim) + seconds * IO_NS_PER_S);
}

/* Sets `number` to the records of the examined copy on its first drive, including stale ones. */
static void count_records(struct io *io, struct node *node)
{
    enum { RECORDS_MAX = 4 * COUNT };
    struct index_record records[RECORDS_MAX];
    uint32_t count = 0;
    struct drive *own = targets_find(node->storage, &copies.drives[copies.slot])->drive;
    assert_int_equal(drive_index_drain(io, own), OK);
    assert_int_equal(drive_index_records(io, own, 0, 0, records, RECORDS_MAX, &count), OK);
    assert_true(count < RECORDS_MAX);
    number = 0;
    for (uint32_t i = 0; i < count; i++)
        number += block_id_equal(records[i].key.block, copies.block.ref.id);
}

static uint64_t records_of_copy(void)
{
    act(copies.host, count_records, 0);
    return number;
}

/* Commits the block, and begins to move its first copy to `drive`. */
static void commit_and_move(void)
{
    act(0, commit_copies, 0);
    act(0, begin_move, 0);
}

/* In this test and the next, the move puts the only two copies that exist on one host. */
static void a_move_writes_a_missing_shard_before_it_commits(void **state)
{
    (void)state;
    drive = sibling_of(&copies.drives[3 - copies.slot]);
    act(0, omit_copy, 0);
    commit_and_move();
    assert_true(moves_within(30));
    assert_int_equal(records_of_copy(), 1);
}

static void a_move_waits_for_an_offline_drive_if_a_block_would_lose_tolerance(void **state)
{
    (void)state;
    drive = sibling_of(&copies.drives[3 - copies.slot]);
    act(0, omit_copy, 0);
    peer_stop(&peers->hosts[copies.host]);
    peers_pass(peers, 5000);
    commit_and_move();
    assert_true(!moves_within(30));
    peer_start(&peers->hosts[copies.host]);
    assert_true(moves_within(120));
    assert_int_equal(records_of_copy(), 1);
}

static void pin_copies(struct io *io, struct node *node)
{
    static struct read_guard guard;
    static struct extent pinned;
    if (number == 0) {
        read_guard_end(io, node->client, &guard);
        return;
    }
    pinned = (struct extent){.ref = copies.block.ref};
    read_guard_begin(io, node->client, &guard);
    read_guard_narrow(&guard, &pinned, 1);
}

/* As if an earlier release had displaced it. */
static void forget_stale_record(struct io *io, struct node *node)
{
    struct index_record records[2];
    struct drive *own = targets_find(node->storage, &copies.drives[copies.slot])->drive;
    assert_int_equal(fiber_mutex_lock(io, &node->storage->collecting), OK);
    uint32_t count = 0;
    assert_int_equal(stale_marks_list(io, own, records, 2, &count), OK);
    assert_int_equal(count, 1);
    assert_int_equal(stale_marks_set(io, own, &records[0], false), OK);
    fiber_mutex_unlock(io, &node->storage->collecting);
}

static void scrub(struct io *io, struct node *node)
{
    assert_int_equal(storage_scrub(io, node->storage), OK);
}

static void move_copy_to(struct drive_id to)
{
    drive = to;
    act(0, begin_move, copies.slot);
    assert_true(moves_within(30));
    peers_pass(peers, 3000);
}

static void a_displaced_record_is_reclaimed_after_a_restart(void **state)
{
    (void)state;
    struct drive_id home = copies.drives[copies.slot];
    act(0, commit_copies, 0);
    act(0, pin_copies, true);
    move_copy_to(sibling_of(&home));
    move_copy_to(home);
    peer_stop(&peers->hosts[copies.host]);
    peer_start(&peers->hosts[copies.host]);
    peers_pass(peers, 5000);
    assert_int_equal(records_of_copy(), 2);
    act(0, pin_copies, false);
    peers_pass(peers, 5000);
    assert_int_equal(records_of_copy(), 1);
}

/* A reader keeps the first record until the slot has returned and a second one has displaced it.
 * When the slot leaves again, the collector finds only the second. */
static void the_scrub_reclaims_a_displaced_record_after_its_slot_has_left(void **state)
{
    (void)state;
    struct drive_id home = copies.drives[copies.slot];
    act(0, commit_copies, 0);
    act(0, pin_copies, true);
    move_copy_to(sibling_of(&home));
    move_copy_to(home);
    assert_int_equal(records_of_copy(), 2);
    act(copies.host, forget_stale_record, 0);
    act(0, pin_copies, false);
    move_copy_to(sibling_of(&home));
    peers_pass(peers, 40000);
    assert_int_equal(records_of_copy(), 1);
    act(copies.host, scrub, 0);
    peers_pass(peers, 10000);
    assert_int_equal(records_of_copy(), 0);
}

#define COPIES_TEST(name) cmocka_unit_test_setup_teardown(name, set_up_copies, tear_down)
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_drain_ends_promptly_and_frees_the_drive),
        TEST(a_job_survives_its_worker_or_coordinator_failing_at_any_time),
        TEST(the_repair_share_shows_on_every_host),
        TEST(a_silent_worker_is_replaced_and_stops),
        TEST(the_limit_holds_for_the_whole_cluster),
        TEST(a_pause_outlasts_the_coordinator_and_stops_all_but_rebuilds),
        TEST(a_paused_move_does_not_delay_the_repair_of_a_shard),
        TEST(blocks_lost_for_good_reach_the_coordinator),
        TEST(no_move_deletes_a_damaged_shard_that_reads_still_use),
        TEST(a_drive_that_can_return_is_not_gone),
        TEST(an_unreadable_block_delays_no_rebuild_and_returns_with_its_drive),
        TEST(deletion_is_advised_only_after_a_stored_loss_is_verified),
        TEST(a_move_that_a_damaged_shard_stalls_yields_to_a_rebuild),
        TEST(clients_of_any_host_slow_every_worker),
        TEST(a_drive_that_is_registered_again_gets_a_new_timeout),
        TEST(a_drive_that_was_forgotten_while_its_host_ran_is_registered_again),
        TEST(a_repeated_start_does_not_take_its_drives_for_outdated_copies),
        TEST(a_rebalance_is_not_idle_before_a_new_drive_has_been_polled),
        COPIES_TEST(a_move_writes_a_missing_shard_before_it_commits),
        COPIES_TEST(a_move_waits_for_an_offline_drive_if_a_block_would_lose_tolerance),
        COPIES_TEST(a_displaced_record_is_reclaimed_after_a_restart),
        COPIES_TEST(the_scrub_reclaims_a_displaced_record_after_its_slot_has_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
