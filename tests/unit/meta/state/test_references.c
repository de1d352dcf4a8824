/* The calls of the storage service on a cluster whose groups split under them (I102 to I104).
 *
 * The client is the real one, and each group is a real store. Between any two of its calls to a
 * group, a range may split or be cleaned, an object may be renamed within its range, and the visits
 * of other ranges may run. */
#include "group_led.h"
#include "group_of_range.h"
#include "meta/collection.h"
#include "meta/features.h"
#include "meta/reencode.h"
#include "meta/usage.h"
#include "meta/volumes.h"
#include "runtime/fan_out.h"
#include "seeds.h"
#include "split_fixture.h"

enum { BUCKET = 1, KEYS = 26, BLOCKS_MAX = 128, BLOCK_BYTES = 100, STEPS = 120 };

struct block {
    struct block_ref ref;
    unsigned referrers;
    uint64_t volume; /* that stores it */
    bool is_collected;
};

static struct model {
    struct cluster cluster;
    struct meta_group handles[STORES_MAX]; /* only their addresses count */
    bool is_down[STORES_MAX];
    struct meta_client *client;
    struct free_cursor *cursor;
    uint64_t query_count;
    uint64_t random;
    unsigned disturb_percent;
    void (*before_proposal)(const struct command *command);

    struct lease lease;
    struct block blocks[BLOCKS_MAX];
    uint32_t block_count;
    struct block *objects[KEYS];
    uint64_t stamps[KEYS];
} model;

static uint32_t draw(uint32_t bound)
{
    model.random = model.random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(model.random >> 33) % bound;
}

/* --- concurrent visits, without fibers --- */

static struct fanned {
    fan_out_fn *fn;
    void *context;
    uint32_t next, count;
} fanned;

enum err __wrap_fan_out(struct io *io, uint32_t count, uint32_t width, fan_out_fn *fn,
                        void *context)
{
    (void)width;
    struct fanned outer = fanned;
    fanned = (struct fanned){.fn = fn, .context = context, .count = count};
    while (fanned.next < fanned.count)
        fn(io, fanned.next++, context);
    fanned = outer;
    return OK;
}

/* Where the running visit would wait for its group. */
static void run_other_visits(void)
{
    while (fanned.next < fanned.count && draw(3) == 0)
        fanned.fn(NULL, fanned.next++, fanned.context);
}

uint64_t __wrap_io_deadline(struct io *io)
{
    (void)io;
    return 0;
}

uint64_t __wrap_io_set_deadline(struct io *io, uint64_t deadline_ns)
{
    (void)io, (void)deadline_ns;
    return 0;
}

/* --- objects and splits --- */

static struct slice key_of(unsigned key)
{
    return slice_of(&"abcdefghijklmnopqrstuvwxyz"[key], 1);
}

static struct store *owner_of(unsigned key)
{
    return cluster_owner(&model.cluster, (struct key_position){BUCKET, key_of(key)});
}

static void set_object(unsigned key, struct block *block, struct result result)
{
    EXPECT_OK(result.err);
    if (block != NULL)
        block->referrers++;
    if (model.objects[key] != NULL)
        model.objects[key]->referrers--;
    model.objects[key] = block;
    model.stamps[key] = result.written.stamp;
}

static struct block *write_block(uint32_t missing)
{
    assert_true(model.block_count < BLOCKS_MAX);
    struct block_id id = {VOLUME, model.lease.from + model.block_count};
    model.blocks[model.block_count] = (struct block){
        .ref = {.id = id, .bytes = BLOCK_BYTES, .missing = missing}, .volume = VOLUME};
    return &model.blocks[model.block_count++];
}

static struct result commit_block(unsigned key, const struct block *block)
{
    struct block_use use = {block->ref, model.lease.from, model.lease.to};
    struct command_put put = {.bucket_id = BUCKET,
                              .key = key_of(key),
                              .bytes = BLOCK_BYTES,
                              .uses = &use,
                              .use_count = 1};
    return cluster_propose(&model.cluster, COMMAND(OBJECT_PUT, .put = put));
}

static struct block *put(unsigned key, uint32_t missing)
{
    struct block *block = write_block(missing);
    set_object(key, block, commit_block(key, block));
    return block;
}

static void delete_object(unsigned key)
{
    struct command_delete delete = {.bucket_id = BUCKET, .key = key_of(key)};
    set_object(key, NULL,
               cluster_propose(&model.cluster, COMMAND(OBJECT_DELETE, .delete = delete)));
}

static bool copy(unsigned from, unsigned to)
{
    if (model.objects[from] == NULL || model.objects[to] != NULL || owner_of(from) != owner_of(to))
        return false;
    struct command_copy command = {.source_bucket_id = BUCKET,
                                   .source_key = key_of(from),
                                   .source_stamp = model.stamps[from],
                                   .bucket_id = BUCKET,
                                   .key = key_of(to)};
    set_object(to, model.objects[from],
               cluster_propose(&model.cluster, COMMAND(OBJECT_COPY, .copy = command)));
    return true;
}

static void split(unsigned key)
{
    struct key_position at = {BUCKET, key_of(key)};
    const struct bounds *bounds = store_bounds(owner_of(key));
    if (model.cluster.count < STORES_MAX && !bounds->is_cleaning &&
        key_position_compare(key_bound_position(&bounds->range.start), at) < 0)
        (void)cluster_split(&model.cluster, at);
}

static void clean_all(void)
{
    for (uint32_t i = 0; i < model.cluster.count; i++)
        (void)store_clean(&model.cluster, &model.cluster.stores[i]);
}

/* Leaves the set of live blocks as it is. */
static void disturb(void)
{
    if (draw(100) >= model.disturb_percent)
        return;
    unsigned key = draw(KEYS);
    unsigned choice = draw(40);
    if (choice == 0)
        split(key);
    else if (choice < 4)
        (void)store_clean(&model.cluster, owner_of(key));
    else if (copy(key, draw(KEYS)) && choice < 30)
        delete_object(key);
}

/* --- what the client calls --- */

bool lane_is_current(const struct lane *lane)
{
    return lane == the_lane();
}

enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group)
{
    (void)io, (void)root;
    *out_group = &model.handles[cluster_store(&model.cluster, id) - model.cluster.stores];
    return OK;
}

bool meta_group_ready(const struct meta_group *group)
{
    (void)group;
    return true;
}

enum err group_visit_led(struct io *io, struct meta_group *root, led_group_fn *visit, void *context)
{
    (void)io, (void)root;
    for (uint32_t i = 0; i < model.cluster.count; i++) {
        struct store *store = &model.cluster.stores[i];
        if (!model.is_down[i])
            visit(context, store->group, state_position(store->state).index, store->state);
    }
    return OK;
}

enum err meta_group_propose(struct io *io, struct meta_group *group, struct slice encoded,
                            struct bytes *out_result)
{
    (void)io;
    if (model.is_down[group - model.handles])
        return ERR_TIMEOUT;
    run_other_visits();
    disturb();
    struct command command;
    EXPECT_OK(command_decode(encoded, &command));
    if (model.before_proposal != NULL)
        model.before_proposal(&command);
    struct result result =
        store_propose(&model.cluster, &model.cluster.stores[group - model.handles], &command);
    command_deinit(&command);
    result_encode(out_result, &result);
    disturb();
    return OK;
}

enum err meta_group_query(struct io *io, struct meta_group *group, const struct query_type *type,
                          void *query)
{
    (void)io;
    model.query_count++;
    if (model.is_down[group - model.handles])
        return ERR_TIMEOUT;
    run_other_visits();
    disturb();
    enum err err = query_run_encoded(the_lane(), model.cluster.stores[group - model.handles].state,
                                     type, query);
    run_other_visits();
    return err;
}

/* --- words for the tests --- */

static int set_up(void **unused)
{
    (void)unused;
    model = (struct model){0};
    cluster_init(&model.cluster);
    model.client = meta_client_new(&model.handles[0]);
    model.cursor = free_cursor_new();
    EXPECT_OK(meta_feature_level_raise(NULL, model.client, FEATURE_LEVEL_10));
    struct drive_id drives[2] = {drive_of(1), drive_of(2)};
    for (unsigned i = 0; i < 2; i++)
        EXPECT_OK(meta_drive_register(NULL, model.client,
                                      &(struct drive_record){.id = drives[i], .node_id = 1}));
    struct volume volume;
    EXPECT_OK(meta_volume_create(NULL, model.client, 1, 1, drives, &volume));
    assert_int_equal(volume.id, VOLUME);
    EXPECT_OK(meta_lease_open(NULL, model.client, VOLUME, 1, 1, &model.lease));
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    meta_client_free(model.client);
    free_cursor_free(model.cursor);
    cluster_deinit(&model.cluster);
    return 0;
}

static void set_down(unsigned key, bool is_down)
{
    model.is_down[owner_of(key) - model.cluster.stores] = is_down;
}

static struct block_id physical_id(const struct block *block)
{
    return (struct block_id){block->volume, block->ref.id.sequence};
}

static enum block_status status_of(struct block_id id)
{
    enum block_status status = BLOCK_UNKNOWN;
    EXPECT_OK(meta_block_status(NULL, model.client, &id, 1, &status));
    return status;
}

static struct block *block_of(uint64_t sequence)
{
    assert_in_range(sequence - model.lease.from, 0, model.block_count - 1);
    return &model.blocks[sequence - model.lease.from];
}

static void seal_and_close(void)
{
    struct volume volume;
    EXPECT_OK(meta_volume_seal(NULL, model.client, VOLUME, &volume));
    EXPECT_OK(meta_lease_close_volume(NULL, model.client, VOLUME));
}

static enum err retire(uint64_t id)
{
    struct volume volume;
    return meta_volume_retire(NULL, model.client, id, &volume);
}

/* Returns the number of entries. */
static uint32_t collect(void)
{
    AUTO_VALUE(free_batch) batch = {0};
    EXPECT_OK(
        meta_free_batch_read(NULL, model.client, model.cursor, true, FREE_ROUND_FIRST, &batch));
    assert_false(batch.has_more);
    for (uint32_t i = 0; i < batch.count; i++) {
        struct block *block = block_of(batch.blocks[i].entry.block.sequence);
        assert_int_equal(block->referrers, 0);
        assert_int_equal(batch.blocks[i].entry.block.volume, block->volume);
        block->is_collected = true;
    }
    EXPECT_OK(meta_free_batch_done(NULL, model.client, model.cursor, &batch));
    return batch.count;
}

/* Before the first split, so that every group has it. */
static void raise_to_level_11(void)
{
    EXPECT_OK(meta_feature_level_raise(NULL, model.client, FEATURE_LEVEL_11));
}

/* The source's blocks before `end` move to a new volume, except for `stranded`, if it is set. */
static void reencode(uint64_t source, uint64_t end, const struct block *stranded)
{
    struct reencode_request request = {
        .source = source, .end = end, .data_shards = 1, .slots = {drive_of(1)}};
    struct volume job;
    EXPECT_OK(meta_reencode_start(NULL, model.client, &request, &job));
    uint64_t sequence = stranded != NULL ? stranded->ref.id.sequence : 0;
    struct reencode_outcome outcome = {
        .job = job.id, .source = source, .stranded = &sequence, .stranded_count = stranded != NULL};
    EXPECT_OK(meta_reencode_done(NULL, model.client, &outcome, &job));
    for (struct block *block = model.blocks; block < model.blocks + model.block_count; block++) {
        uint64_t at = block->ref.id.sequence;
        if (block->volume != source || at < job.range.from || at >= end || block == stranded)
            continue;
        block->volume = job.id;
        block->ref.missing = 0;
    }
}

/* --- scenarios --- */

static void a_lease_closes_only_when_every_range_refuses_it(void **unused)
{
    (void)unused;
    struct block *orphan = write_block(0);
    split(10);
    set_down(10, true);
    EXPECT_OK(meta_lease_close(NULL, model.client, &model.lease));
    EXPECT_OK(meta_lease_close_stale(NULL, model.client, 1, 2));
    assert_int_equal(meta_leases_finish(NULL, model.client, &(uint32_t){0}), ERR_TIMEOUT);
    assert_int_equal(meta_lease_close_volume(NULL, model.client, VOLUME), ERR_TIMEOUT);
    assert_int_equal(store_count_rows(owner_of(0), TABLE_LEASE), 1);

    set_down(10, false);
    assert_int_equal(status_of(orphan->ref.id), BLOCK_UNKNOWN);
    EXPECT_OK(meta_leases_finish(NULL, model.client, &(uint32_t){0}));
    assert_int_equal(store_count_rows(owner_of(0), TABLE_LEASE), 0);
    assert_int_equal(status_of(orphan->ref.id), BLOCK_NEVER);
    assert_int_equal(commit_block(0, orphan).err, ERR_STALE_EPOCH);
    assert_int_equal(commit_block(10, orphan).err, ERR_STALE_EPOCH);
}

static void split_before_the_refusal(const struct command *command)
{
    if (command->type == COMMAND_LEASE_REFUSE || command->type == COMMAND_LEASES_REFUSE) {
        clean_all();
        split(KEYS - model.cluster.count);
    }
}

static void a_split_during_the_closing_leaves_no_range_that_accepts_the_lease(void **unused)
{
    (void)unused;
    model.before_proposal = split_before_the_refusal;
    EXPECT_OK(meta_lease_close_volume(NULL, model.client, VOLUME));
    assert_true(model.cluster.count > 2);
    for (unsigned key = 0; key < KEYS; key++)
        assert_int_equal(commit_block(key, write_block(0)).err, ERR_STALE_EPOCH);
}

static void a_start_closes_only_its_own_earlier_leases_and_their_rows_merge(void **unused)
{
    (void)unused;
    struct lease lease;
    split(10);
    for (unsigned i = 0; i < LEASE_BATCH_MAX + 2; i++)
        EXPECT_OK(meta_lease_open(NULL, model.client, VOLUME, 1, 1, &lease));
    EXPECT_OK(meta_lease_open(NULL, model.client, VOLUME, 2, 1, &lease));
    EXPECT_OK(meta_lease_open(NULL, model.client, VOLUME, 1, 2, &lease));
    EXPECT_OK(meta_lease_close_stale(NULL, model.client, 1, 2));
    EXPECT_OK(meta_leases_finish(NULL, model.client, &(uint32_t){0}));
    assert_int_equal(store_count_rows(owner_of(0), TABLE_LEASE), 2);
    assert_int_equal(store_count_rows(owner_of(10), TABLE_CLOSED), 1);
    assert_int_equal(status_of((struct block_id){VOLUME, model.lease.to}), BLOCK_NEVER);
    assert_int_equal(status_of((struct block_id){VOLUME, lease.from}), BLOCK_UNKNOWN);
}

static uint64_t count_entries(void)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < model.cluster.count; i++)
        count += model.cluster.stores[i].sequence;
    return count;
}

static void many_leases_close_with_one_entry_for_each_step_and_range(void **unused)
{
    (void)unused;
    raise_to_level_11();
    for (unsigned ranges = 1; ranges <= 2; ranges++) {
        for (unsigned i = 0; i < 50; i++)
            EXPECT_OK(meta_lease_open(NULL, model.client, VOLUME, 1, 1, &model.lease));
        uint64_t before = count_entries();
        EXPECT_OK(meta_lease_close_volume(NULL, model.client, VOLUME));
        assert_int_equal(count_entries() - before, 2 + ranges);
        assert_int_equal(store_count_rows(owner_of(0), TABLE_LEASE), 0);
        assert_int_equal(commit_block(KEYS - 1, write_block(0)).err, ERR_STALE_EPOCH);
        split(10);
    }
}

static void a_shared_block_is_freed_when_the_last_range_releases_it(void **unused)
{
    (void)unused;
    raise_to_level_11();
    (void)put(0, 0);
    assert_true(copy(0, 10));
    split(10);
    clean_all();
    delete_object(0);
    set_down(10, true);
    assert_int_equal(collect(), 0);
    set_down(10, false);
    assert_int_equal(collect(), 0);
    assert_int_equal(store_count_rows(owner_of(0), TABLE_FREE), 0);

    split(20); /* the child has a foreign referrer */
    delete_object(10);
    assert_int_equal(collect(), 0);
    clean_all();
    assert_int_equal(collect(), 1); /* although its lease is open */
}

static void lists_that_have_not_changed_cost_no_query(void **unused)
{
    (void)unused;
    raise_to_level_11();
    split(10);
    clean_all();
    for (unsigned key = 0; key < 20; key += 5) {
        (void)put(key, 0);
        delete_object(key);
        assert_int_equal(collect(), 1);
        (void)put(key, 0);
        uint64_t before = model.query_count;
        assert_int_equal(collect(), 0);
        assert_int_equal(model.query_count, before);
    }
}

static void an_unavailable_range_is_no_evidence_and_stops_no_other(void **unused)
{
    (void)unused;
    struct block *hidden = put(10, 1);
    struct block *visible = put(20, 1);
    (void)put(21, 0);
    split(10);
    clean_all();
    split(20);
    clean_all();
    delete_object(21);
    seal_and_close();
    set_down(10, true);

    struct block_ref ref;
    assert_int_equal(status_of(hidden->ref.id), BLOCK_UNKNOWN);
    assert_int_equal(status_of(visible->ref.id), BLOCK_LIVE);
    assert_true(meta_err_passes(meta_block_find(NULL, model.client, &hidden->ref.id, 1, &ref)));
    EXPECT_OK(meta_block_find(NULL, model.client, &visible->ref.id, 1, &ref));
    assert_true(block_ref_equal(&ref, &visible->ref));

    AUTO(block_page) live = NULL;
    AUTO(block_page) incomplete = NULL;
    AUTO(usage_page) usage = NULL;
    bool is_complete = true;
    assert_int_equal(meta_volume_blocks(NULL, model.client, VOLUME, 0, 9, &live), ERR_TIMEOUT);
    assert_int_equal(meta_usage_list(NULL, model.client, NULL, 0, &usage), ERR_TIMEOUT);
    EXPECT_OK(meta_volume_blocks_available(NULL, model.client, VOLUME, 0, 9, &live, &is_complete));
    assert_false(is_complete);
    assert_int_equal(live->count, 1);
    EXPECT_OK(meta_blocks_repaired(NULL, model.client, &visible->ref, 1));
    EXPECT_OK(meta_repair_list_available(NULL, model.client, (struct block_id){0}, 9, &incomplete,
                                         &is_complete));
    assert_false(is_complete);
    assert_int_equal(incomplete->count, 0);

    delete_object(20);
    assert_int_equal(collect(), 2);
    struct volume_size size;
    EXPECT_OK(meta_volume_sizes(NULL, model.client, &(struct volume_range){VOLUME, 0, UINT64_MAX},
                                1, &size));
    assert_false(size.exact);
    assert_true(size.blocks > 0);
    assert_int_equal(retire(VOLUME), ERR_TIMEOUT);
}

static void a_volume_retires_only_when_no_range_needs_it(void **unused)
{
    (void)unused;
    split(10);
    clean_all();
    assert_int_equal(retire(VOLUME), ERR_PRECONDITION);
    for (unsigned i = 0; i < 70; i++) { /* enough for counters */
        struct command_put command = {.bucket_id = VERSIONED_BUCKET, .key = key_of(0)};
        struct block_use use = {write_block(0)->ref, model.lease.from, model.lease.to};
        command.uses = &use;
        command.use_count = 1;
        command.bytes = BLOCK_BYTES;
        struct result result = cluster_propose(&model.cluster, COMMAND(OBJECT_PUT, .put = command));
        EXPECT_OK(result.err);
        model.stamps[0] = i == 0 ? result.written.stamp : model.stamps[0];
    }
    struct volume_range all = {VOLUME, 0, UINT64_MAX};
    struct volume_size size;
    EXPECT_OK(meta_volume_sizes(NULL, model.client, &all, 1, &size));
    assert_false(size.counted);
    EXPECT_OK(meta_volume_count(NULL, model.client, all));
    EXPECT_OK(meta_volume_sizes(NULL, model.client, &all, 1, &size));
    assert_true(size.counted);
    assert_int_equal(size.blocks, 70);

    seal_and_close();
    assert_int_equal(retire(VOLUME), ERR_NOT_EMPTY);
    for (unsigned i = 0; i < 70; i++) {
        struct command_delete delete = {
            .bucket_id = VERSIONED_BUCKET,
            .key = key_of(0),
            .ref = {.choice = VERSION_STAMPED, .stamp = model.stamps[0] + i}};
        EXPECT_OK(cluster_propose(&model.cluster, COMMAND(VERSION_DELETE, .delete = delete)).err);
    }
    assert_int_equal(retire(VOLUME), ERR_NOT_EMPTY);
    assert_int_equal(collect(), 70);
    EXPECT_OK(retire(VOLUME));
    assert_int_equal(store_count_rows(owner_of(10), TABLE_VOLUME_SIZE), 1);
    EXPECT_OK(meta_volume_remove(NULL, model.client, VOLUME));
    assert_int_equal(store_count_rows(owner_of(10), TABLE_VOLUME_SIZE), 0);
}

static void commit_and_close_before_the_retirement(const struct command *command)
{
    if (command->type != COMMAND_VOLUME_RETIRE_SWEPT)
        return;
    model.before_proposal = NULL;
    (void)put(10, 0);
    EXPECT_OK(meta_lease_close_volume(NULL, model.client, VOLUME));
}

static void a_sweep_under_an_open_lease_is_no_reason_to_retire(void **unused)
{
    (void)unused;
    struct volume volume;
    split(10);
    EXPECT_OK(meta_volume_seal(NULL, model.client, VOLUME, &volume));
    model.before_proposal = commit_and_close_before_the_retirement;
    assert_int_equal(retire(VOLUME), ERR_NOT_EMPTY);
}

static void a_source_keeps_the_stranded_block_of_another_range(void **unused)
{
    (void)unused;
    split(10);
    clean_all();
    struct block *stranded = put(10, 0);
    (void)put(11, 0);
    seal_and_close();
    reencode(VOLUME, stranded->ref.id.sequence + 1, stranded);
    reencode(VOLUME, UINT64_MAX, NULL);
    assert_int_equal(status_of(stranded->ref.id), BLOCK_LIVE);
    assert_int_equal(retire(VOLUME), ERR_NOT_EMPTY);
    struct volume source;
    EXPECT_OK(meta_volume_find(NULL, model.client, VOLUME, &source));
    assert_int_equal(source.state, VOLUME_SEALED);
}

/* --- at random --- */

/* Foreign rows make dead blocks look live, so the answers are exact only without any. */
static void check_volume(uint64_t volume, bool is_exact)
{
    bool is_listed[BLOCKS_MAX] = {false};
    uint32_t max = 1 + draw(6);
    uint64_t from = 0;
    for (bool more = true; more;) {
        AUTO(block_page) page = NULL;
        EXPECT_OK(meta_volume_blocks(NULL, model.client, volume, from, max, &page));
        assert_true(page->truncated ? page->count == max : page->count <= max);
        for (uint32_t i = 0; i < page->count; i++) {
            const struct block *block = block_of(page->blocks[i].id.sequence);
            assert_true(block_id_equal(page->blocks[i].id, physical_id(block)));
            assert_true(block->ref.id.sequence >= from);
            assert_true(block->referrers > 0 || !is_exact);
            assert_true(block->referrers == 0 || page->blocks[i].missing == block->ref.missing);
            is_listed[block - model.blocks] = true;
            from = block->ref.id.sequence + 1;
        }
        more = page->truncated;
    }
    AUTO(usage_page) usage = NULL;
    EXPECT_OK(meta_usage_list(NULL, model.client, &volume, 1, &usage));
    bool has_class[2] = {false};
    for (uint32_t i = 0; i < usage->count; i++)
        has_class[usage->classes[i].missing] |= usage->classes[i].volume == volume;
    bool is_used = false;
    for (uint32_t i = 0; i < model.block_count; i++) {
        if (model.blocks[i].volume != volume || model.blocks[i].referrers == 0)
            continue;
        assert_true(is_listed[i]);
        assert_true(has_class[model.blocks[i].ref.missing]);
        is_used = true;
    }
    assert_true(has_class[0] == is_used || (has_class[0] && !is_exact));
}

static void check_blocks(bool is_closed, bool is_exact)
{
    struct block_id ids[BLOCKS_MAX];
    enum block_status status[BLOCKS_MAX];
    struct block_ref refs[BLOCKS_MAX];
    for (uint32_t i = 0; i < model.block_count; i++)
        ids[i] = physical_id(&model.blocks[i]);
    bool begins_run[BLOCKS_MAX];
    for (uint32_t i = 0; i < model.block_count; i++)
        begins_run[i] = i == 0 || ids[i].volume != ids[i - 1].volume || draw(8) == 0;
    EXPECT_OK(draw(2) == 0 ? meta_block_status(NULL, model.client, ids, model.block_count, status)
                           : meta_block_status_runs(NULL, model.client, ids, begins_run,
                                                    model.block_count, status));
    EXPECT_OK(meta_block_find(NULL, model.client, ids, model.block_count, refs));
    for (uint32_t i = 0; i < model.block_count; i++) {
        const struct block *block = &model.blocks[i];
        if (block->referrers > 0) {
            assert_int_equal(status[i], BLOCK_LIVE);
            assert_int_equal(refs[i].bytes, BLOCK_BYTES);
            assert_int_equal(refs[i].missing, block->ref.missing);
        } else if (is_exact) {
            assert_int_equal(status[i], is_closed ? BLOCK_NEVER : BLOCK_UNKNOWN);
            assert_int_equal(refs[i].bytes, 0);
        }
        if (block->volume != VOLUME && block->referrers > 0)
            assert_int_equal(status_of(block->ref.id), BLOCK_NEVER);
    }
}

static void mend_some(void)
{
    AUTO(block_page) page = NULL;
    EXPECT_OK(meta_repair_list(NULL, model.client, (struct block_id){0}, 2, &page));
    for (uint32_t i = 0; i < model.block_count && page->count == 0; i++)
        assert_true(model.blocks[i].referrers == 0 || model.blocks[i].ref.missing == 0);
    unsigned percent = model.disturb_percent;
    model.disturb_percent = 0; /* a child that is born meanwhile may list them again */
    EXPECT_OK(meta_blocks_repaired(NULL, model.client, page->blocks, page->count));
    model.disturb_percent = percent;
    for (uint32_t i = 0; i < page->count; i++) {
        struct block *block = block_of(page->blocks[i].id.sequence);
        assert_int_equal(block->volume, VOLUME);
        block->ref.missing = 0;
    }
}

static void reencode_some(const struct volume *source)
{
    struct volume_range range = volume_range(source);
    uint64_t end = model.lease.from + 1 + draw(model.block_count);
    end = draw(3) == 0 || end > range.to ? range.to : end;
    if (source->state != VOLUME_SEALED || end <= range.from)
        return;
    const struct block *stranded = model.objects[draw(KEYS)];
    if (stranded != NULL &&
        (stranded->volume != source->id || stranded->ref.id.sequence < range.from ||
         stranded->ref.id.sequence >= end))
        stranded = NULL;
    reencode(source->id, end, stranded);
}

static void step(bool is_closed)
{
    AUTO(volume_page) volumes = NULL;
    EXPECT_OK(meta_volume_list(NULL, model.client, &volumes));
    const struct volume *volume = &volumes->volumes[draw(volumes->count)];
    unsigned choice = draw(12);
    if (choice < 5 && !is_closed) {
        (void)put(draw(KEYS), draw(2));
    } else if (choice < 2) {
        reencode_some(volume);
    } else if (choice < 7) {
        delete_object(draw(KEYS));
    } else if (choice == 7) {
        mend_some();
    } else if (choice == 8) {
        (void)collect();
        (void)retire(volume->id); /* the checks notice if it was wrong */
    } else {
        bool is_exact = draw(3) == 0;
        unsigned percent = model.disturb_percent;
        if (is_exact) {
            model.disturb_percent = 0;
            clean_all();
        }
        check_volume(volume->id, is_exact);
        check_blocks(is_closed, is_exact);
        model.disturb_percent = percent;
    }
}

static void every_live_block_is_seen_and_every_dead_one_can_be_reclaimed(void **unused)
{
    uint64_t splits = 0;
    SEEDS_EACH (seed, 20) {
        (void)tear_down(unused);
        (void)set_up(unused);
        model.random = seed;
        bool lists_shared = seed % 4 != 0;
        if (lists_shared)
            raise_to_level_11();
        model.disturb_percent = 20 + draw(80);
        (void)put(0, 0);
        for (unsigned i = 0; i < STEPS; i++) {
            if (i == STEPS / 2)
                seal_and_close();
            step(i >= STEPS / 2);
        }
        model.disturb_percent = 0;
        for (unsigned key = 0; key < KEYS; key++)
            delete_object(key);
        clean_all();
        (void)collect();
        for (uint32_t i = 0; lists_shared && i < model.block_count; i++)
            assert_true(model.blocks[i].is_collected); /* I190 */
        check_blocks(true, true);
        AUTO(volume_page) volumes = NULL;
        EXPECT_OK(meta_volume_list(NULL, model.client, &volumes));
        for (uint32_t i = 0; i < volumes->count; i++) {
            EXPECT_OK(retire(volumes->volumes[i].id));
            EXPECT_OK(meta_volume_remove(NULL, model.client, volumes->volumes[i].id));
        }
        for (uint32_t i = 0; i < model.cluster.count; i++)
            assert_int_equal(store_count_rows(&model.cluster.stores[i], TABLE_REPAIR), 0);
        splits += model.cluster.count - 1;
    }
    assert_true(splits > 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_lease_closes_only_when_every_range_refuses_it),
        TEST(a_split_during_the_closing_leaves_no_range_that_accepts_the_lease),
        TEST(a_start_closes_only_its_own_earlier_leases_and_their_rows_merge),
        TEST(many_leases_close_with_one_entry_for_each_step_and_range),
        TEST(a_shared_block_is_freed_when_the_last_range_releases_it),
        TEST(lists_that_have_not_changed_cost_no_query),
        TEST(an_unavailable_range_is_no_evidence_and_stops_no_other),
        TEST(a_volume_retires_only_when_no_range_needs_it),
        TEST(a_sweep_under_an_open_lease_is_no_reason_to_retire),
        TEST(a_source_keeps_the_stranded_block_of_another_range),
        TEST(every_live_block_is_seen_and_every_dead_one_can_be_reclaimed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
