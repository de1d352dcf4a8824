/* Re-encoding on simulated drives, with the real state machine (I53, I54, I55). The tests start the
 * jobs, and the hosts' own workers and collectors do the rest. */
#include "block_reader.h"
#include "meta/features.h"
#include "meta/reencode.h"
#include "meta/volumes.h"
#include "peers_test.h"
#include "placement.h"
#include "reencode.h"
#include "seeds.h"
#include "size_cache.h"
#include "storaged/audit.h"
#include "storaged/backlog.h"

/* Far less than the ten minutes between two searches for orphans. */
enum { COLLECT_MS = 40000, JOB_MS_MAX = 300000, POLL_MS = 20, ALL = 1 << 30 };

static const uint32_t sizes[] = {1, 4096, 4097, 70001, 300000, (1 << 20) + 1, 2500003};
enum { COUNT = sizeof sizes / sizeof sizes[0], LARGE = COUNT - 1 };

static struct known_block blocks[COUNT];
static uint64_t bucket_id;
static bool wrong_hash; /* commit the large block with one */
static struct extent pinned;
static struct read_guard guard;
static uint64_t spared_host = UINT64_MAX; /* jobs do not use its drives */

static struct slice key_of(unsigned index)
{
    return slice_of(&"abcdefgh"[index], 1);
}

static void write_objects(struct io *io, struct node *node)
{
    struct bucket bucket;
    assert_int_equal(meta_feature_level_raise(io, node->meta, FEATURE_LEVEL_7), OK);
    assert_int_equal(meta_bucket_create(io, node->meta, SLICE_LITERAL("bucket"),
                                        SLICE_LITERAL("owner"), SLICE_LITERAL(""), &bucket),
                     OK);
    bucket_id = bucket.id;
    for (unsigned i = 0; i < COUNT; i++) {
        struct lease lease;
        struct object_written written;
        blocks[i] = (struct known_block){.seed = 100 + i};
        assert_int_equal(
            write_block(io, node->client, 100 + i, sizes[i], 262144, true, &blocks[i].ref, &lease),
            OK);
        blocks[i].ref.hash.bytes[0] ^= wrong_hash && i == LARGE;
        struct object_put put = {.bucket_id = bucket_id,
                                 .key = key_of(i),
                                 .bytes = sizes[i],
                                 .blocks = &blocks[i].ref,
                                 .leases = &lease,
                                 .block_count = 1};
        assert_int_equal(meta_object_put(io, node->meta, &put, &written), OK);
    }
}

static void delete_object(struct io *io, struct node *node, unsigned index)
{
    assert_int_equal(meta_object_delete(io, node->meta, bucket_id, key_of(index),
                                        &(struct write_conditions){0}, &blocks[index].deleted),
                     OK);
}

static struct volume_entry *holder_of(struct io *io, struct node *node, unsigned index)
{
    struct block_id physical;
    struct volume_entry *entry = NULL;
    assert_int_equal(meta_block_locate(io, node->meta, blocks[index].ref.id, &physical), OK);
    assert_int_equal(volumes_refresh(io, node->storage), OK);
    assert_int_equal(volumes_find(io, node->storage, physical.volume, &entry), OK);
    return entry;
}

/* --- jobs --- */

/* Seal the volume of the block, and start a job for at most `bytes` of it. */
static uint64_t start_job(struct io *io, struct node *node, unsigned index,
                          struct redundancy profile, uint64_t bytes)
{
    struct storage *storage = node->storage;
    AUTO(volume_entry) entry = holder_of(io, node, index);
    struct volume volume;
    struct reencode_request request = {.source = entry->volume.id,
                                       .data_shards = profile.data_shards,
                                       .parity_shards = profile.parity_shards};
    assert_int_equal(meta_volume_seal(io, node->meta, request.source, &volume), OK);
    assert_int_equal(meta_lease_close_volume(io, node->meta, request.source), OK);
    struct reencode_limits limits = {bytes, UINT64_MAX, profile};
    assert_int_equal(reencode_choose_end(io, storage, &volume, limits, &request.end, &bytes), OK);
    for (uint32_t i = atomic_load(&storage->target_count), slot = 0; i-- > 0;) {
        if (target_is_ok(storage->targets[i]) && storage->targets[i]->host != spared_host)
            request.slots[slot++] = storage->targets[i]->id;
    }
    assert_int_equal(meta_reencode_start(io, node->meta, &request, &volume), OK);
    return volume.id;
}

/* The state of the job's volume when the job has ended, or after `ms`. */
static enum volume_state await_job(struct io *io, struct node *node, uint64_t job, uint64_t ms)
{
    for (uint64_t waited_ms = 0;; waited_ms += POLL_MS) {
        AUTO(volume_entry) entry = NULL;
        assert_int_equal(volumes_refresh(io, node->storage), OK);
        assert_int_equal(volumes_find(io, node->storage, job, &entry), OK);
        if (entry->volume.state != VOLUME_FILLING || waited_ms >= ms)
            return entry->volume.state;
        assert_int_equal(io_sleep_ms(io, POLL_MS), OK);
    }
}

static bool has_profile(const struct volume_entry *entry, struct redundancy profile)
{
    return entry->volume.data_shards == profile.data_shards &&
           entry->volume.parity_shards == profile.parity_shards;
}

static void reencode_block(struct io *io, struct node *node, unsigned index,
                           struct redundancy profile, uint64_t bytes)
{
    for (;;) {
        AUTO(volume_entry) entry = holder_of(io, node, index);
        if (has_profile(entry, profile))
            return;
        uint64_t job = start_job(io, node, index, profile, bytes);
        assert_int_equal(await_job(io, node, job, JOB_MS_MAX), VOLUME_SEALED);
    }
}

/* --- checks --- */

/* Without the first m slots, so that all parity is used. */
static void require_tolerance(struct io *io, struct node *node, unsigned index)
{
    AUTO(volume_entry) entry = holder_of(io, node, index);
    struct volume_entry *degraded = mem_copy(entry, sizeof *entry);
    struct block_ref ref = blocks[index].ref;
    ref.id.volume = entry->volume.id;
    for (unsigned slot = 0; slot < entry->volume.parity_shards; slot++)
        degraded->targets[slot] = NULL;
    for (uint32_t at = 0; at < ref.bytes; at += BLOCK_READ_BYTES_MAX) {
        uint32_t rest = ref.bytes - at;
        struct block_piece piece = {.offset = at, .pool = node->pool};
        piece.bytes = rest < BLOCK_READ_BYTES_MAX ? rest : BLOCK_READ_BYTES_MAX;
        assert_int_equal(block_read_from(io, node->storage, degraded, &ref, &piece), OK);
        assert_true(
            content_matches(blocks[index].seed, at, piece.buf->data + piece.at, piece.bytes));
        buf_unref(piece.buf);
    }
    assert_int_equal(io_sleep_ms(io, 500), OK); /* hedged reads still refer to the entry */
    mem_free(degraded);
}

static void require_hints(struct io *io, struct node *node, unsigned index)
{
    AUTO(volume_entry) entry = holder_of(io, node, index);
    struct block_ref ref = blocks[index].ref;
    ref.id.volume = entry->volume.id;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        struct shard_wanted wanted = volume_wants(&entry->volume, &ref, slot);
        struct shard_origin origin;
        assert_int_equal(target_identify(io, entry->targets[slot], &wanted, &origin), OK);
        assert_true(slice_equal_text(origin.hint.bucket_name, "bucket"));
        assert_true(slice_equal_text(origin.hint.key, "some/key of an object"));
        assert_int_equal(origin.hint.ordinal, 3);
        assert_true(block_id_equal(origin.hint.write_id, blocks[index].ref.id));
        mem_free(origin.memory);
    }
}

/* Soon the drives hold the shards of the live blocks and `extra` records more. */
static void require_records(struct io *io, struct node *node, uint64_t extra)
{
    uint64_t expected = extra;
    for (unsigned i = 0; i < COUNT; i++) {
        AUTO(volume_entry) entry = blocks[i].deleted ? NULL : holder_of(io, node, i);
        expected += entry != NULL ? volume_slots(entry) : 0;
    }
    assert_int_equal(io_sleep_ms(io, COLLECT_MS), OK);
    uint64_t found = 0;
    for (uint32_t i = 0; i < atomic_load(&node->storage->drive_count); i++)
        found += drive_contents_of(node->storage->drives[i]).record_count;
    assert_int_equal(found, expected);
}

static void run_on_drives(uint32_t drives, struct redundancy profile,
                          void (*fn)(struct io *io, struct node *node))
{
    struct many *many = many_new(1, drives);
    many->node.data_shards = profile.data_shards;
    many->node.parity_shards = profile.parity_shards;
    node_run(&many->node, fn);
    many_free(many);
}

static void start_and_write(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    write_objects(io, node);
}

/* --- tests --- */

static void run_profiles(struct io *io, struct node *node)
{
    static const struct redundancy profiles[] = {{3, 2}, {1, 2}, {5, 3}};
    start_and_write(io, node);
    for (unsigned round = 0; round < sizeof profiles / sizeof profiles[0]; round++) {
        for (unsigned i = 0; i < COUNT; i++)
            reencode_block(io, node, i, profiles[round], round == 0 ? 400000 : 5000);
        require_records(io, node, 0);
        for (unsigned i = 0; i < COUNT; i++) {
            assert_int_equal(check_block(io, node->client, &blocks[i], node->pool), OK);
            require_tolerance(io, node, i);
            require_hints(io, node, i);
        }
    }
    for (unsigned i = 0; i < COUNT; i++)
        delete_object(io, node, i);
    require_records(io, node, 0);
    node_stop(io, node);
}

static void blocks_keep_their_bytes_through_any_profile_and_old_space_returns(void **state)
{
    (void)state;
    run_on_drives(8, (struct redundancy){7, 1}, run_profiles);
}

static void pin_and_delete(struct io *io, struct node *node)
{
    read_guard_begin(io, node->client, &guard);
    pinned = (struct extent){.ref = blocks[LARGE].ref};
    read_guard_narrow(&guard, &pinned, 1);
    delete_object(io, node, LARGE);
}

static void finish_download(struct io *io, struct node *node, uint64_t pinned_records)
{
    require_records(io, node, pinned_records);
    assert_int_equal(io_sleep_ms(io, 700000), OK); /* a search for orphans passes */
    assert_int_equal(check_block(io, node->client, &blocks[LARGE], node->pool), OK);
    read_guard_end(io, node->client, &guard);
    require_records(io, node, 0);
    assert_int_equal(node->storage->former.count, 0);
    node_stop(io, node);
}

static void run_download_across_jobs(struct io *io, struct node *node)
{
    start_and_write(io, node);
    reencode_block(io, node, LARGE, (struct redundancy){1, 1}, ALL);
    assert_int_equal(io_sleep_ms(io, COLLECT_MS), OK);
    pin_and_delete(io, node);
    reencode_block(io, node, LARGE, (struct redundancy){2, 2}, ALL);
    finish_download(io, node, 2);
}

static void run_download_across_move(struct io *io, struct node *node)
{
    start_and_write(io, node);
    reencode_block(io, node, LARGE, (struct redundancy){1, 1}, ALL);
    assert_int_equal(io_sleep_ms(io, COLLECT_MS), OK);
    pin_and_delete(io, node);
    AUTO(volume_entry) entry = holder_of(io, node, LARGE);
    struct drive_id to[META_SHARDS_MAX] = {node->storage->targets[0]->id,
                                           node->storage->targets[1]->id};
    struct volume volume;
    assert_int_equal(meta_repair_start(io, node->meta, entry->volume.id, 3, to, &volume), OK);
    assert_int_equal(io_sleep_ms(io, COLLECT_MS), OK);
    AUTO(volume_entry) moved = holder_of(io, node, LARGE);
    assert_true(drive_id_equal(&moved->volume.slots[0], &to[0]));
    finish_download(io, node, 2);
}

static void a_download_outlives_deletion_and_a_job(void **state)
{
    (void)state;
    run_on_drives(4, (struct redundancy){3, 1}, run_download_across_jobs);
    run_on_drives(4, (struct redundancy){3, 1}, run_download_across_move);
}

/* No free list or former layout leads to these records, as after a restart during a job. */
static void run_download_of_an_orphan(struct io *io, struct node *node)
{
    struct known_block orphan = {.seed = 1};
    struct lease lease;
    start_and_write(io, node);
    assert_int_equal(write_block(io, node->client, 1, 70001, 262144, true, &orphan.ref, &lease),
                     OK);
    read_guard_begin(io, node->client, &guard);
    pinned = (struct extent){.ref = orphan.ref};
    read_guard_narrow(&guard, &pinned, 1);
    assert_int_equal(io_sleep_ms(io, 700000), OK); /* a search for orphans passes */
    require_records(io, node, 4);
    assert_int_equal(check_block(io, node->client, &orphan, node->pool), OK);
    read_guard_end(io, node->client, &guard);
    require_records(io, node, 0);
    node_stop(io, node);
}

static void a_pinned_orphan_is_reclaimed_soon_after_its_download(void **state)
{
    (void)state;
    run_on_drives(4, (struct redundancy){3, 1}, run_download_of_an_orphan);
}

/* Of the first cell of the shard. */
static void damage_shard(struct io *io, struct node *node, unsigned index, unsigned slot)
{
    AUTO(volume_entry) entry = holder_of(io, node, index);
    struct drive *drive = entry->targets[slot]->drive;
    struct shard_key key = {{entry->volume.id, blocks[index].ref.id.sequence}, (uint8_t)slot};
    struct place place;
    assert_int_equal(drive_index_find(io, drive, &key, &place), OK);
    AUTO_STRING path =
        mem_format("%s/segments/%016llx.seg", drive->directory, (unsigned long long)place.segment);
    assert_int_equal(sim_flip_bit(node->machine, path, 8 * (place.offset + RECORD_HEADER_BYTES)),
                     OK);
}

static void run_unreadable(struct io *io, struct node *node)
{
    enum { BAD = 4 }; /* its shards have several cells */
    struct redundancy wide = {2, 2};
    start_and_write(io, node);
    AUTO(volume_entry) source = holder_of(io, node, BAD);
    damage_shard(io, node, BAD, 0);
    damage_shard(io, node, BAD, 1);
    assert_int_equal(await_job(io, node, start_job(io, node, BAD, wide, ALL), JOB_MS_MAX),
                     VOLUME_SEALED);
    for (unsigned i = 0; i < COUNT; i++) {
        if (i != BAD)
            reencode_block(io, node, i, wide, ALL);
    }
    require_records(io, node, 0);
    AUTO(volume_entry) holder = holder_of(io, node, BAD);
    assert_int_equal(holder->volume.id, source->volume.id);
    assert_int_equal(check_block(io, node->client, &blocks[BAD], node->pool), ERR_CORRUPT);
    /* What remains of it still follows a drain. */
    const struct drive_id *drained = &source->volume.slots[2];
    assert_int_equal(meta_drive_set_standing(io, node->meta, drained, DRIVE_DRAINING), OK);
    assert_int_equal(io_sleep_ms(io, COLLECT_MS), OK);
    require_records(io, node, 0);
    assert_int_equal(drive_contents_of(source->targets[2]->drive).record_count, 0);
    assert_int_equal(check_range(io, node->client, &blocks[BAD], 70000, 1000, node->pool), OK);
    assert_int_equal(gauge_value(metrics_gauge(node->metrics, "shale_blocks_unreadable", NULL, "")),
                     1);
    struct storage_backlog backlog;
    assert_int_equal(storage_backlog_refresh(io, node->storage, &backlog), OK);
    assert_false(backlog.settled);
    assert_non_null(strstr(backlog.blocked, "holds blocks that could not be read"));
    struct volume volume;
    assert_int_equal(meta_volume_retire(io, node->meta, source->volume.id, &volume), ERR_NOT_EMPTY);
    delete_object(io, node, BAD);
    require_records(io, node, 0);
    assert_int_equal(meta_volume_retire(io, node->meta, source->volume.id, &volume), OK);
    node_stop(io, node);
}

/* All shards are intact, but they are not the block that was acknowledged. */
static void run_wrong_hash(struct io *io, struct node *node)
{
    wrong_hash = true;
    start_and_write(io, node);
    wrong_hash = false;
    AUTO(volume_entry) source = holder_of(io, node, LARGE);
    uint64_t job = start_job(io, node, LARGE, (struct redundancy){2, 2}, ALL);
    assert_int_equal(await_job(io, node, job, JOB_MS_MAX), VOLUME_SEALED);
    require_records(io, node, 0);
    AUTO(volume_entry) holder = holder_of(io, node, LARGE);
    assert_int_equal(holder->volume.id, source->volume.id);
    node_stop(io, node);
}

static void an_unreadable_block_stays_behind_and_holds_up_no_other(void **state)
{
    (void)state;
    run_on_drives(5, (struct redundancy){3, 1}, run_unreadable);
    run_on_drives(4, (struct redundancy){3, 1}, run_wrong_hash);
}

static void run_many_unreadable(struct io *io, struct node *node)
{
    struct redundancy mirror = {1, 1};
    start_and_write(io, node);
    for (uint32_t i = 0; i <= META_STRANDED_MAX + 10; i++) {
        struct lease lease;
        struct object_written written;
        blocks[0] = (struct known_block){.seed = i};
        assert_int_equal(write_block(io, node->client, i, 1, 262144, true, &blocks[0].ref, &lease),
                         OK);
        blocks[0].ref.hash.bytes[0] ^= i < META_STRANDED_MAX + 10;
        AUTO_STRING key = mem_format("many-%u", i);
        struct object_put put = {.bucket_id = bucket_id,
                                 .key = slice_of_text(key),
                                 .bytes = 1,
                                 .blocks = &blocks[0].ref,
                                 .leases = &lease,
                                 .block_count = 1};
        assert_int_equal(meta_object_put(io, node->meta, &put, &written), OK);
    }
    for (unsigned job = 0; job < 2; job++)
        assert_int_equal(await_job(io, node, start_job(io, node, 0, mirror, ALL), 3 * JOB_MS_MAX),
                         VOLUME_SEALED);
    AUTO(volume_entry) holder = holder_of(io, node, 0);
    assert_true(has_profile(holder, mirror));
    assert_int_equal(check_block(io, node->client, &blocks[0], node->pool), OK);
    node_stop(io, node);
}

static void a_block_behind_thousands_of_unreadable_ones_is_reencoded(void **state)
{
    (void)state;
    run_on_drives(2, (struct redundancy){2, 0}, run_many_unreadable);
}

static void restart_without(struct io *io, struct node *node, const char *directory, bool back)
{
    AUTO_STRING away = mem_format("%s-away", directory);
    node_stop(io, node);
    assert_int_equal(io_rename(io, back ? away : directory, back ? directory : away), OK);
    assert_int_equal(node_start(io, node), OK);
}

static void run_degraded(struct io *io, struct node *node)
{
    node->out_s = node->out_no_spare_s = 100000;
    start_and_write(io, node);
    struct redundancy mirror = {1, 1};
    AUTO(volume_entry) source = holder_of(io, node, LARGE);
    AUTO_STRING first = mem_format("%s", source->targets[0]->name);
    volume_unref(TAKE(source));
    damage_shard(io, node, LARGE, 1);
    restart_without(io, node, first, false);
    uint64_t job = start_job(io, node, LARGE, mirror, ALL);
    assert_int_equal(await_job(io, node, job, 20000), VOLUME_FILLING);
    restart_without(io, node, first, true);
    assert_int_equal(await_job(io, node, job, JOB_MS_MAX), VOLUME_SEALED);
    require_tolerance(io, node, LARGE);

    reencode_block(io, node, LARGE, (struct redundancy){4, 1}, ALL);
    restart_without(io, node, "/d4", false);
    reencode_block(io, node, LARGE, (struct redundancy){2, 2}, ALL);
    require_tolerance(io, node, LARGE);
    node_stop(io, node);
}

static void a_job_decodes_a_degraded_source_and_waits_for_offline_drives(void **state)
{
    (void)state;
    run_on_drives(5, (struct redundancy){4, 1}, run_degraded);
}

/* --- stranded blocks return (I130, I131) --- */

/* Leaves the large block unreadable until the drive of its first slot, which is returned, is back.
 * Blocks of several volumes may lose a shard, but none loses two. */
static char *hide_large_block(struct io *io, struct node *node, struct volume *out_source)
{
    node->out_s = node->out_no_spare_s = 100000;
    start_and_write(io, node);
    assert_int_equal(meta_feature_level_raise(io, node->meta, FEATURE_LEVEL_11), OK);
    AUTO(volume_entry) source = holder_of(io, node, LARGE);
    *out_source = source->volume;
    damage_shard(io, node, LARGE, 1);
    return mem_format("%s", source->targets[0]->name);
}

/* Also the second time, from the cache. */
static void require_blocks_counted_once(struct io *io, struct node *node)
{
    AUTO_VALUE(size_cache) cache = {0};
    AUTO(volume_list) list = volumes_list(node->storage, VOLUMES_ALL);
    for (unsigned round = 0; round < 2; round++) {
        struct volume_size counted = {0}, written = {0};
        assert_int_equal(size_cache_update(io, node->storage, &cache, list), OK);
        for (uint32_t i = 0; i < list->count; i++)
            volume_size_merge(&counted, cache.sizes[i].size);
        for (unsigned i = 0; i < COUNT; i++)
            volume_size_merge(&written, volume_size_of_block(blocks[i].ref.bytes, 0));
        assert_int_equal(counted.blocks, written.blocks);
        assert_int_equal(counted.bytes, written.bytes);
    }
}

static void require_only_large_stays(struct io *io, struct node *node, const struct volume *source)
{
    AUTO(block_page) page = NULL;
    assert_int_equal(io_sleep_ms(io, JOB_MS_MAX), OK);
    assert_int_equal(meta_volume_blocks(io, node->meta, source->id, 0, COUNT, &page), OK);
    assert_int_equal(page->count, 1);
    assert_int_equal(page->blocks[0].id.sequence, blocks[LARGE].ref.id.sequence);
    for (unsigned i = 0; i < LARGE; i++)
        require_tolerance(io, node, i);
    require_blocks_counted_once(io, node);
    struct storage_health health;
    assert_true(storage_health(io, node->storage, &health));
    assert_int_equal(health.unreadable_blocks, 1);
    assert_int_equal(audit_record_losses(io, node->storage), OK);

    /* No job is wasted on the block meanwhile, and no search for orphans takes its shards. */
    uint64_t version = volumes_version(node->storage);
    assert_int_equal(io_sleep_ms(io, 700000), OK);
    assert_int_equal(volumes_version(node->storage), version);
}

static void require_all_settled(struct io *io, struct node *node, struct redundancy profile)
{
    struct storage_backlog backlog;
    assert_int_equal(audit_record_losses(io, node->storage), OK); /* as the node does */
    assert_int_equal(io_sleep_ms(io, JOB_MS_MAX), OK);
    for (unsigned i = 0; i < COUNT; i++) {
        AUTO(volume_entry) holder = holder_of(io, node, i);
        assert_true(has_profile(holder, profile));
        assert_int_equal(check_block(io, node->client, &blocks[i], node->pool), OK);
        require_tolerance(io, node, i);
    }
    require_records(io, node, 0);
    assert_int_equal(storage_backlog_refresh(io, node->storage, &backlog), OK);
    assert_int_equal(backlog.remaining[WORK_TOLERANCE].volumes, 0);
    assert_int_equal(backlog.remaining[WORK_DRAIN].volumes, 0);
}

static void run_reencoding_without_a_drive(struct io *io, struct node *node)
{
    struct volume source;
    AUTO_STRING away = hide_large_block(io, node, &source);
    node->data_shards = node->parity_shards = 2;
    restart_without(io, node, away, false);
    require_only_large_stays(io, node, &source);
    restart_without(io, node, away, true);
    require_all_settled(io, node, (struct redundancy){2, 2});
    assert_int_equal(meta_volume_find(io, node->meta, source.id, &source), ERR_NOT_FOUND);

    /* Its new volume is re-encoded like any other, and retires when the block is deleted. */
    node_stop(io, node);
    node->parity_shards = 3;
    assert_int_equal(node_start(io, node), OK);
    require_all_settled(io, node, (struct redundancy){2, 3});
    AUTO(volume_entry) last = holder_of(io, node, LARGE);
    delete_object(io, node, LARGE);
    require_records(io, node, 0);
    assert_int_equal(meta_volume_retire(io, node->meta, last->volume.id, &source), OK);
    volume_unref(TAKE(last));
    node_stop(io, node);
}

static void a_block_that_needs_an_offline_drive_stays_behind_and_follows_later(void **state)
{
    (void)state;
    run_on_drives(6, (struct redundancy){3, 1}, run_reencoding_without_a_drive);
}

static void run_drain_of_an_offline_drive(struct io *io, struct node *node)
{
    struct volume source;
    AUTO_STRING away = hide_large_block(io, node, &source);
    restart_without(io, node, away, false);
    assert_int_equal(meta_drive_set_standing(io, node->meta, &source.slots[0], DRIVE_DRAINING), OK);
    require_only_large_stays(io, node, &source);
    assert_int_equal(volumes_slots_on(node->storage, &source.slots[0]), 1);
    restart_without(io, node, away, true);
    require_all_settled(io, node, (struct redundancy){3, 1});
    assert_int_equal(volumes_slots_on(node->storage, &source.slots[0]), 0);
    node_stop(io, node);
}

static void a_drain_waits_only_with_the_block_that_needs_its_drive(void **state)
{
    (void)state;
    run_on_drives(6, (struct redundancy){3, 1}, run_drain_of_an_offline_drive);
}

/* --- power cuts --- */

static uint64_t running_job;

static void begin_job(struct io *io, struct node *node)
{
    start_and_write(io, node);
    running_job = start_job(io, node, LARGE, (struct redundancy){2, 2}, ALL);
}

static bool has_new_records(void *context)
{
    struct node *node = context;
    uint64_t found = 0;
    for (uint32_t i = 0; i < atomic_load(&node->storage->drive_count); i++)
        found += drive_contents_of(node->storage->drives[i]).record_count;
    return found > 4 * COUNT || counter_value(node->storage->blocks_punched) > 0;
}

static bool has_run_enough(void *context)
{
    return sim_event_count(((struct node *)context)->sim) >= many_of(context)->count;
}

static void stop_node(struct io *io, struct node *node)
{
    node_stop(io, node);
}

static void resume_job(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    assert_int_equal(await_job(io, node, running_job, JOB_MS_MAX), VOLUME_SEALED);
    require_records(io, node, 0);
    for (unsigned i = 0; i < COUNT; i++)
        require_tolerance(io, node, i);
    node_stop(io, node);
}

static bool node_has_stopped(void *context)
{
    return ((struct node *)context)->client == NULL;
}

static void serve_until_cut(struct io *io, void *argument)
{
    while (io_sleep_ms(io, 1000) == OK)
        ;
    stop_node(io, argument);
}

static void a_job_resumes_after_a_power_cut_at_any_point(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 4) {
        struct many *many = many_new(seed, 4);
        struct node *node = &many->node;
        node->data_shards = 3;
        node->parity_shards = 1;
        node_run(node, begin_job);
        assert_int_equal(sim_spawn(node->machine, 0, serve_until_cut, node), OK);
        uint64_t until_ns = sim_now_ns(node->sim) + JOB_MS_MAX * IO_NS_PER_MS;
        assert_true(sim_run(node->sim, has_new_records, node, until_ns));
        many->count = sim_event_count(node->sim) + sim_draw(node->sim, 800);
        assert_true(sim_run(node->sim, has_run_enough, node, until_ns));
        sim_power_cut(node->machine);
        assert_true(node_has_stopped(node));
        kv_memory_crash(node->world, node_draw, node);
        sim_power_on(node->machine);
        node_run(node, resume_job);
        many_free(many);
    }
}

/* --- another host's map --- */

static unsigned outdated_reads;

static void read_first_piece(struct io *io, struct node *node)
{
    assert_int_equal(check_range(io, node->client, &blocks[LARGE], 0, 1000, node->pool), OK);
}

static void reencode_large(struct io *io, struct node *node)
{
    running_job = start_job(io, node, LARGE, (struct redundancy){1, 2}, ALL);
    assert_int_equal(await_job(io, node, running_job, JOB_MS_MAX), VOLUME_SEALED);
}

static void collect_now(struct io *io, struct node *node)
{
    assert_int_equal(storage_collect(io, node->storage), OK);
}

static void read_remaining_pieces(struct io *io, struct node *node)
{
    AUTO(volume_entry) entry = NULL;
    assert_int_equal(volumes_find_block(io, node->storage, blocks[LARGE].ref.id, &entry), OK);
    outdated_reads += entry->volume.id != running_job;
    assert_int_equal(check_block(io, node->client, &blocks[LARGE], node->pool), OK);
}

static void a_reader_with_an_outdated_map_finds_the_new_volume(void **state)
{
    (void)state;
    struct peers *peers = peers_new(1, 4, 1);
    node_run(&peers->hosts[0].node, write_objects);
    spared_host = peers->hosts[1].id; /* so it gets no news of the jobs */
    for (unsigned round = 0; round < 12 && outdated_reads == 0; round++) {
        struct node *reader = &peers->hosts[1].node;
        node_run(reader, read_first_piece);
        node_run(&peers->hosts[0].node, reencode_large);
        for (unsigned host = 0; host < 4; host++) {
            if (&peers->hosts[host].node != reader)
                node_run(&peers->hosts[host].node, collect_now);
        }
        node_run(reader, read_remaining_pieces);
    }
    assert_true(outdated_reads > 0);
    peers_free(peers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocks_keep_their_bytes_through_any_profile_and_old_space_returns),
        cmocka_unit_test(a_download_outlives_deletion_and_a_job),
        cmocka_unit_test(a_pinned_orphan_is_reclaimed_soon_after_its_download),
        cmocka_unit_test(an_unreadable_block_stays_behind_and_holds_up_no_other),
        cmocka_unit_test(a_block_behind_thousands_of_unreadable_ones_is_reencoded),
        cmocka_unit_test(a_job_decodes_a_degraded_source_and_waits_for_offline_drives),
        cmocka_unit_test(a_block_that_needs_an_offline_drive_stays_behind_and_follows_later),
        cmocka_unit_test(a_drain_waits_only_with_the_block_that_needs_its_drive),
        cmocka_unit_test(a_job_resumes_after_a_power_cut_at_any_point),
        cmocka_unit_test(a_reader_with_an_outdated_map_finds_the_new_volume),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
