/* A randomized model of re-encoding (I53, I54, I55).
 *
 * The metadata is the real state machine. Around it, writers, workers, readers and collectors take
 * one small step at a time in random order, with outdated maps, and crash between any two steps.
 * Drives are sets of records. After every step each live block must have all its shards where the
 * metadata locates it, every download must succeed, and in the end no garbage may remain.
 *
 * Deliberate bugs in the actors show that the model notices what it is meant to. */
#include "fixture.h"
#include "meta/features.h"
#include "meta/reencode.h"
#include "meta/usage.h"
#include "meta/volumes.h"
#include "seeds.h"

FIXTURE_SERVER

enum {
    STEPS = 700,
    DRIVES = 5,
    SLOTS_MAX = 3,
    KEYS = 6,
    ACTORS = 2, /* of each kind */
    BLOCKS_MAX = 64,
    LAYOUTS_MAX = 512,
    RECORDS_MAX = 2048,
    BUG_SEEDS_MAX = 200,
};

enum bug {
    BUG_NONE,
    BUG_EARLY_SWITCH,     /* a worker commits before it has written its last shard */
    BUG_COLLECT_FILLING,  /* a collector takes the records of a running job for orphans */
    BUG_STALE_JOB,        /* a worker commits whichever job its source has now */
    BUG_SOURCE_UNCHECKED, /* the commit does not depend on the volume that the worker listed */
    BUG_SKIP_UNREADABLE,  /* a worker passes over an unreadable block without stranding it */
    BUG_PINS_PHYSICAL,    /* pins are compared with the ids of records */
    BUG_NO_FORMER_LAYOUT, /* a reader tries only the current layout */
    BUG_COUNT,
};

struct record {
    struct block_id id;
    uint8_t slot, drive;
    uint64_t epoch;
};

struct block {
    struct block_ref ref;
    struct lease lease;
    unsigned referrers;
    uint64_t intent;
    bool uncommitted, unreadable;
};

struct worker {
    struct volume job; /* id 0: idle */
    uint64_t source;
    uint64_t sequences[BLOCKS_MAX], stranded[BLOCKS_MAX];
    uint32_t count, stranded_count, next_shard;
};

struct collector {
    enum { COLLECTOR_IDLE, COLLECTOR_DECIDED, COLLECTOR_UNPINNED } state;
    struct record record;
    unsigned decided_at;
};

struct model {
    struct world world;
    enum bug bug;
    uint64_t random;
    unsigned step;
    const char *violation;
    struct block blocks[BLOCKS_MAX];
    uint32_t block_count;
    struct block *objects[KEYS];
    struct record records[RECORDS_MAX];
    uint32_t record_count;
    struct volume layouts[LAYOUTS_MAX]; /* every row that the hosts have seen, oldest first */
    uint32_t layout_count;
    struct worker workers[ACTORS];
    struct collector collectors[ACTORS];
    struct reader {
        struct block *block; /* NULL: idle */
        unsigned pinned_at;
    } readers[ACTORS];
    unsigned jobs_done, stranded;
};

static uint32_t draw(struct model *model, uint32_t bound)
{
    model->random = model->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(model->random >> 33) % bound;
}

static void demand(struct model *model, bool holds, const char *violation)
{
    if (!holds && model->violation == NULL)
        model->violation = violation;
}

static unsigned slots_of(const struct volume *volume)
{
    return (unsigned)volume->data_shards + volume->parity_shards;
}

/* --- the metadata --- */

/* The id is 0 if there is no such row. */
static struct volume volume_now(struct model *model, uint64_t id)
{
    struct row_key key = row_key_1(TABLE_VOLUME, id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct volume_row row = {.volume = {.id = 0}};
    if (kv_get(the_lane(), model->world.server->kv, row_key_slice(&key), &value) == OK)
        assert_int_equal(volume_row_decode(bytes_slice(&value), &row), OK);
    return row.volume;
}

static struct volume_page *list_volumes(struct model *model)
{
    struct volume_page *page = NULL;
    assert_int_equal(meta_volume_list(NULL, model->world.client, &page), OK);
    return page;
}

/* A random one in this state; its id is 0 if there is none. */
static struct volume any_volume(struct model *model, enum volume_state state)
{
    AUTO(volume_page) page = list_volumes(model);
    struct volume chosen = {.id = 0};
    for (uint32_t i = 0, seen = 0; i < page->count; i++) {
        if (page->volumes[i].state == state && draw(model, ++seen) == 0)
            chosen = page->volumes[i];
    }
    return chosen;
}

static struct block_id locate(struct model *model, const struct block *block)
{
    struct block_id physical;
    assert_int_equal(meta_block_locate(NULL, model->world.client, block->ref.id, &physical), OK);
    return physical;
}

static struct block_page *list_blocks(struct model *model, uint64_t volume, uint64_t from)
{
    struct block_page *page = NULL;
    assert_int_equal(meta_volume_blocks(NULL, model->world.client, volume, from, BLOCKS_MAX, &page),
                     OK);
    return page;
}

/* --- the hosts' map, which lags --- */

static const struct volume *volume_known(const struct model *model, uint64_t id)
{
    for (uint32_t i = model->layout_count; i-- > 0;) {
        if (model->layouts[i].id == id)
            return &model->layouts[i];
    }
    return NULL;
}

static const struct volume *holder_known(const struct model *model, struct block_id logical)
{
    for (uint32_t i = model->layout_count; i-- > 0;) {
        const struct volume *volume = &model->layouts[i];
        struct volume_range range = volume_range(volume);
        if (range.origin == logical.volume && range.from <= logical.sequence &&
            logical.sequence < range.to && volume->state != VOLUME_FILLING &&
            volume->state != VOLUME_RETIRED && volume == volume_known(model, volume->id))
            return volume;
    }
    return NULL;
}

static void refresh_map(struct model *model)
{
    AUTO(volume_page) page = list_volumes(model);
    for (uint32_t i = 0; i < page->count; i++) {
        const struct volume *known = volume_known(model, page->volumes[i].id);
        if (known == NULL || known->epoch != page->volumes[i].epoch) {
            assert_true(model->layout_count < LAYOUTS_MAX);
            model->layouts[model->layout_count++] = page->volumes[i];
        }
    }
}

/* --- drives --- */

static struct record *find_record(struct model *model, struct record wanted)
{
    for (uint32_t i = 0; i < model->record_count; i++) {
        struct record *record = &model->records[i];
        if (block_id_equal(record->id, wanted.id) && record->slot == wanted.slot &&
            record->drive == wanted.drive && record->epoch == wanted.epoch)
            return record;
    }
    return NULL;
}

static void write_record(struct model *model, struct record record)
{
    assert_true(model->record_count < RECORDS_MAX);
    if (find_record(model, record) == NULL)
        model->records[model->record_count++] = record;
}

static void punch_record(struct model *model, struct record record)
{
    struct record *found = find_record(model, record);
    if (found != NULL)
        *found = model->records[--model->record_count];
}

static struct record record_in(const struct volume *volume, uint64_t sequence, unsigned slot)
{
    return (struct record){.id = {volume->id, sequence},
                           .slot = (uint8_t)slot,
                           .drive = volume->slots[slot].bytes[0],
                           .epoch = volume->slot_epochs[slot]};
}

static unsigned count_shards(struct model *model, const struct volume *volume, uint64_t sequence)
{
    unsigned count = 0;
    for (unsigned slot = 0; slot < slots_of(volume); slot++)
        count += find_record(model, record_in(volume, sequence, slot)) != NULL;
    return count;
}

static bool can_read(struct model *model, const struct volume *volume, uint64_t sequence)
{
    return volume != NULL && volume->id != 0 &&
           count_shards(model, volume, sequence) >= volume->data_shards;
}

static struct reencode_request random_placement(struct model *model)
{
    struct reencode_request request = {.data_shards = (uint8_t)(1 + draw(model, 2)),
                                       .parity_shards = (uint8_t)draw(model, 2)};
    uint32_t first = draw(model, DRIVES);
    for (unsigned slot = 0; slot < SLOTS_MAX; slot++)
        request.slots[slot] = drive_of((uint8_t)(1 + (first + slot) % DRIVES));
    return request;
}

/* --- clients --- */

static const char key_names[KEYS] = {'a', 'b', 'c', 'd', 'e', 'f'};

static void set_object(struct model *model, uint32_t key, struct block *block)
{
    if (block != NULL)
        block->referrers++;
    if (model->objects[key] != NULL)
        model->objects[key]->referrers--;
    model->objects[key] = block;
}

/* A writer keeps its lease after the volume has been sealed, and even after the lease is closed. */
static void step_write(struct model *model)
{
    struct world *world = &model->world;
    if (model->block_count == BLOCKS_MAX)
        return;
    struct block *block = &model->blocks[model->block_count++];
    *block = (struct block){.ref = block_next(world, 100),
                            .lease = world->lease,
                            .uncommitted = true,
                            .unreadable = draw(model, 12) == 0};
    for (unsigned slot = 0; slot < slots_of(&world->volume); slot++)
        write_record(model, record_in(&world->volume, block->ref.id.sequence, slot));
}

static void commit_block(struct model *model, struct block *block)
{
    struct world *world = &model->world;
    uint32_t key = draw(model, KEYS);
    struct object_put put = {.bucket_id = world->bucket_id,
                             .key = slice_of(&key_names[key], 1),
                             .bytes = block->ref.bytes,
                             .blocks = &block->ref,
                             .leases = &block->lease,
                             .block_count = 1,
                             .intent = block->intent};
    struct object_written written;
    if (block->intent == 0 && draw(model, 3) == 0) {
        block->referrers +=
            meta_block_stage(NULL, world->client, world->bucket_id, SLICE_LITERAL("key"),
                             &block->lease, &block->ref, &block->intent) == OK;
        block->uncommitted = block->intent != 0;
        return;
    }
    if (block->intent != 0 && draw(model, 4) == 0)
        assert_int_equal(meta_intent_drop(NULL, world->client, world->bucket_id,
                                          SLICE_LITERAL("key"), block->intent),
                         OK);
    else if (meta_object_put(NULL, world->client, &put, &written) == OK)
        set_object(model, key, block);
    block->referrers -= block->intent != 0;
    block->uncommitted = false;
}

static void step_commit(struct model *model)
{
    for (uint32_t i = 0; i < model->block_count; i++) {
        if (model->blocks[i].uncommitted && draw(model, model->blocks[i].intent ? 8 : 2) == 0) {
            commit_block(model, &model->blocks[i]);
            return;
        }
    }
}

static void step_copy_or_delete(struct model *model)
{
    struct world *world = &model->world;
    uint32_t from = draw(model, KEYS);
    uint32_t to = draw(model, KEYS);
    struct slice key = slice_of(&key_names[from], 1);
    AUTO(object) object = NULL;
    if (meta_object_find(NULL, world->client, world->bucket_id, key, false, &object) != OK)
        return;
    if (draw(model, 2) == 0) {
        bool deleted = false;
        assert_int_equal(meta_object_delete(NULL, world->client, world->bucket_id, key,
                                            &(struct write_conditions){0}, &deleted),
                         OK);
        set_object(model, from, NULL);
        return;
    }
    struct object_copy copy = {.source_bucket_id = world->bucket_id,
                               .source_key = key,
                               .source_stamp = object->stamp,
                               .bucket_id = world->bucket_id,
                               .key = slice_of(&key_names[to], 1)};
    struct object_written written;
    assert_int_equal(meta_object_copy(NULL, world->client, &copy, &written), OK);
    set_object(model, to, model->objects[from]);
}

static bool read_block(struct model *model, const struct block *block)
{
    struct block_id id = block->ref.id;
    if (can_read(model, holder_known(model, id), id.sequence))
        return true;
    refresh_map(model);
    if (can_read(model, volume_known(model, locate(model, block).volume), id.sequence))
        return true;
    for (uint32_t i = 0; model->bug != BUG_NO_FORMER_LAYOUT && i < model->layout_count; i++) {
        if (volume_range(&model->layouts[i]).origin == id.volume &&
            can_read(model, &model->layouts[i], id.sequence))
            return true;
    }
    return false;
}

static void step_read(struct model *model)
{
    struct reader *reader = &model->readers[draw(model, ACTORS)];
    if (reader->block == NULL) {
        *reader = (struct reader){model->objects[draw(model, KEYS)], model->step};
        return;
    }
    demand(model, read_block(model, reader->block), "a download failed");
    if (draw(model, 6) == 0)
        reader->block = NULL;
}

/* --- the coordinator --- */

static void step_seal(struct model *model)
{
    struct world *world = &model->world;
    struct reencode_request placement = random_placement(model);
    struct volume sealed;
    if (volume_now(model, world->volume.id).state == VOLUME_OPEN)
        assert_int_equal(meta_volume_seal(NULL, world->client, world->volume.id, &sealed), OK);
    if (draw(model, 2) == 0)
        return;
    assert_int_equal(meta_volume_create(NULL, world->client, placement.data_shards,
                                        placement.parity_shards, placement.slots, &world->volume),
                     OK);
    assert_int_equal(meta_lease_open(NULL, world->client, world->volume.id, 1, 1, &world->lease),
                     OK);
    world->sequence = world->lease.from;
}

static void step_start(struct model *model)
{
    struct volume source = any_volume(model, VOLUME_SEALED);
    if (source.id == 0)
        return;
    if (draw(model, 2) == 0)
        assert_int_equal(meta_lease_close_volume(NULL, model->world.client, source.id), OK);
    if (meta_volume_retire(NULL, model->world.client, source.id, &(struct volume){0}) == OK)
        return;
    AUTO(block_page) page = list_blocks(model, source.id, 0);
    struct reencode_request request = random_placement(model);
    uint32_t cut = draw(model, 2 * page->count + 1);
    request.source = source.id;
    request.end = cut < page->count ? page->blocks[cut].id.sequence : volume_range(&source).to;
    (void)meta_reencode_start(NULL, model->world.client, &request,
                              &(struct volume){0}); /* may be refused */
}

static void step_cancel_or_remove(struct model *model)
{
    bool cancels = draw(model, 2) == 0;
    struct volume volume = any_volume(model, cancels ? VOLUME_FILLING : VOLUME_RETIRED);
    if (volume.id != 0 && cancels)
        assert_int_equal(meta_reencode_cancel(NULL, model->world.client, volume.id, &volume), OK);
    if (cancels)
        return;
    refresh_map(model); /* a retired row stays until every host has seen it */
    (void)meta_volume_remove(NULL, model->world.client, volume.id); /* may be refused */
}

/* A move may start while the volume is the source of a job, and end after that job. */
static void step_move(struct model *model)
{
    struct meta_client *client = model->world.client;
    struct volume volume = any_volume(model, VOLUME_REPAIRING);
    if (volume.id == 0) {
        struct drive_id drives[META_SHARDS_MAX] = {drive_of((uint8_t)(1 + draw(model, DRIVES)))};
        volume = any_volume(model, VOLUME_SEALED);
        if (volume.id != 0 && volume.id != model->world.volume.id &&
            !drive_id_equal(&drives[0], &volume.slots[0]))
            (void)meta_repair_start(NULL, client, volume.id, 1, drives,
                                    &volume); /* may be refused */
        refresh_map(model); /* hosts see a layout before the next move replaces it */
        return;
    }
    assert_int_equal(meta_lease_close_volume(NULL, client, volume.id), OK);
    AUTO(block_page) page = list_blocks(model, volume.id, 0);
    for (uint32_t i = 0; i < page->count; i++)
        write_record(model, (struct record){page->blocks[i].id, 0, volume.repair.drives[0].bytes[0],
                                            volume.repair.epoch});
    assert_int_equal(meta_repair_done(NULL, client, volume.id, volume.repair.id, &volume), OK);
}

/* --- workers --- */

static void worker_begin(struct model *model, struct worker *worker)
{
    struct volume job = any_volume(model, VOLUME_FILLING);
    const struct volume *source =
        holder_known(model, (struct block_id){job.range.origin, job.range.from});
    if (job.id == 0 || source == NULL)
        return;
    *worker = (struct worker){.job = job, .source = source->id};
    AUTO(block_page) page = list_blocks(model, source->id, job.range.from);
    for (uint32_t i = 0; i < page->count && page->blocks[i].id.sequence < job.range.to; i++)
        worker->sequences[worker->count++] = page->blocks[i].id.sequence;
}

static void worker_copy(struct model *model, struct worker *worker)
{
    unsigned slot = worker->next_shard % slots_of(&worker->job);
    uint64_t sequence = worker->sequences[worker->next_shard++ / slots_of(&worker->job)];
    struct block *block = model->blocks;
    while (!block_id_equal(block->ref.id, (struct block_id){worker->job.range.origin, sequence}))
        block++;
    struct volume source = volume_now(model, worker->source);
    if (!block->unreadable && can_read(model, &source, sequence))
        write_record(model, record_in(&worker->job, sequence, slot));
    else if (slot == 0 && model->bug != BUG_SKIP_UNREADABLE)
        worker->stranded[worker->stranded_count++] = sequence;
}

static void worker_commit(struct model *model, struct worker *worker)
{
    struct reencode_outcome outcome = {.job = worker->job.id,
                                       .source = worker->source,
                                       .stranded = worker->stranded,
                                       .stranded_count = worker->stranded_count};
    struct volume_range range = worker->job.range;
    AUTO(volume_page) page = list_volumes(model);
    for (uint32_t i = 0; i < page->count; i++) {
        const struct volume *other = &page->volumes[i];
        if (volume_range(other).origin != range.origin || volume_range(other).from != range.from)
            continue;
        if (model->bug == BUG_STALE_JOB && other->state == VOLUME_FILLING)
            outcome.job = other->id;
        if (model->bug == BUG_SOURCE_UNCHECKED && other->state == VOLUME_SEALED)
            outcome.source = other->id;
    }
    bool is_running = volume_now(model, outcome.job).state == VOLUME_FILLING;
    if (meta_reencode_done(NULL, model->world.client, &outcome, &worker->job) == OK) {
        demand(model, is_running, "a job that had ended was committed");
        model->jobs_done++;
        model->stranded += worker->stranded_count;
    }
    worker->job.id = 0;
}

/* Workers never learn that their job was cancelled, and two may run the same one. */
static void step_work(struct model *model)
{
    struct worker *worker = &model->workers[draw(model, 4) == 0];
    uint32_t early = model->bug == BUG_EARLY_SWITCH;
    if (worker->job.id == 0)
        worker_begin(model, worker);
    else if (draw(model, 40) == 0)
        worker->job.id = 0; /* a crash */
    else if (worker->next_shard + early < worker->count * slots_of(&worker->job))
        worker_copy(model, worker);
    else
        worker_commit(model, worker);
}

/* --- collectors --- */

static bool is_garbage(struct model *model, struct record record)
{
    enum block_status status = BLOCK_UNKNOWN;
    assert_int_equal(meta_block_status(NULL, model->world.client, &record.id, 1, &status), OK);
    const struct volume *volume = volume_known(model, record.id.volume);
    if (status == BLOCK_NEVER || volume == NULL)
        return status == BLOCK_NEVER;
    if (model->bug == BUG_COLLECT_FILLING && volume->state == VOLUME_FILLING)
        return true;
    return record.epoch < volume->slot_epochs[record.slot]; /* the slot has moved since */
}

/* Of a random record, or of a record of the first block on the free list. */
static void collector_decide(struct model *model, struct collector *collector)
{
    AUTO(free_page) page = NULL;
    assert_int_equal(meta_free_list(NULL, model->world.client, 0, 1, &page), OK);
    if (page->count > 0 && draw(model, 2) == 0) {
        struct block_id id = page->entries[0].block;
        struct volume volume = volume_now(model, id.volume);
        collector->record = record_in(&volume, id.sequence, 0);
        assert_int_equal(meta_free_done(NULL, model->world.client, &page->entries[0].position, 1),
                         OK);
    } else {
        if (model->record_count == 0)
            return;
        collector->record = model->records[draw(model, model->record_count)];
        if (!is_garbage(model, collector->record))
            return;
    }
    collector->state = COLLECTOR_DECIDED;
    collector->decided_at = model->step;
}

/* Only readers that began before the decision are asked. */
static bool is_pinned(const struct model *model, const struct collector *collector)
{
    struct block_id id = collector->record.id;
    const struct volume *volume = volume_known(model, id.volume);
    if (volume != NULL && model->bug != BUG_PINS_PHYSICAL)
        id.volume = volume_range(volume).origin;
    for (unsigned i = 0; i < ACTORS; i++) {
        const struct reader *reader = &model->readers[i];
        if (reader->block != NULL && reader->pinned_at < collector->decided_at &&
            reader->block->ref.id.sequence == id.sequence &&
            (volume == NULL || reader->block->ref.id.volume == id.volume))
            return true;
    }
    return false;
}

static void step_collect(struct model *model)
{
    struct collector *collector = &model->collectors[draw(model, ACTORS)];
    if (collector->state == COLLECTOR_IDLE) {
        collector_decide(model, collector);
    } else if (collector->state == COLLECTOR_DECIDED) {
        collector->state = is_pinned(model, collector) ? COLLECTOR_IDLE : COLLECTOR_UNPINNED;
    } else {
        if (draw(model, 20) != 0) /* else it crashes first */
            punch_record(model, collector->record);
        collector->state = COLLECTOR_IDLE;
    }
}

/* --- invariants --- */

static void check_shards(struct model *model)
{
    for (uint32_t i = 0; i < model->block_count; i++) {
        if (model->blocks[i].referrers == 0)
            continue;
        struct block_id id = locate(model, &model->blocks[i]);
        struct volume volume = volume_now(model, id.volume);
        demand(model, volume.state != VOLUME_FILLING && volume.state != VOLUME_RETIRED,
               "a live block is in a volume that is not committed");
        demand(model,
               volume.id != 0 && count_shards(model, &volume, id.sequence) == slots_of(&volume),
               "a live block lacks a shard");
    }
}

/* Every way of asking gives the same place for each live block. */
static void check_queries(struct model *model)
{
    struct meta_client *client = model->world.client;
    AUTO(volume_page) volumes = list_volumes(model);
    AUTO(usage_page) usage = NULL;
    uint64_t *ids = mem_alloc_array(volumes->count + 1, sizeof *ids);
    for (uint32_t i = 0; i < volumes->count; i++)
        ids[i] = volumes->volumes[i].id;
    assert_int_equal(meta_usage_list(NULL, client, ids, volumes->count, &usage), OK);
    mem_free(ids);
    for (uint32_t i = 0; i < volumes->count; i++) {
        const struct volume *volume = &volumes->volumes[i];
        AUTO(block_page) page = list_blocks(model, volume->id, 0);
        uint32_t stored = 0;
        for (uint32_t j = 0; j < model->block_count; j++) {
            const struct block *block = &model->blocks[j];
            if (block->ref.id.volume != volume_range(volume).origin)
                continue;
            struct block_id id = {volume->id, block->ref.id.sequence};
            bool is_here = block->referrers > 0 && block_id_equal(locate(model, block), id);
            struct block_ref found;
            assert_int_equal(meta_block_find(NULL, client, &id, 1, &found), OK);
            demand(model, (found.bytes > 0) == is_here, "a block is found in the wrong volume");
            if (!is_here)
                continue;
            uint32_t missing = volume->id == block->ref.id.volume ? block->ref.missing : 0;
            demand(model, found.missing == missing, "a block has the wrong repair row");
            demand(model, stored < page->count && block_ref_equal(&page->blocks[stored], &found),
                   "a volume does not list its block");
            stored++;
        }
        bool in_use = false;
        for (uint32_t j = 0; j < usage->count; j++)
            in_use |= usage->classes[j].volume == volume->id;
        demand(model, stored == page->count, "a volume lists a block that it does not store");
        demand(model, in_use == (stored > 0), "the list of volumes in use is wrong");
    }
}

static void check_garbage_is_collectable(struct model *model)
{
    AUTO(volume_page) volumes = list_volumes(model);
    for (uint32_t i = 0; i < volumes->count; i++) {
        struct volume *volume = &volumes->volumes[i];
        assert_int_equal(meta_lease_close_volume(NULL, model->world.client, volume->id), OK);
        if (volume->state == VOLUME_FILLING)
            assert_int_equal(meta_reencode_cancel(NULL, model->world.client, volume->id, volume),
                             OK);
    }
    refresh_map(model);
    uint32_t needed = 0;
    for (uint32_t i = 0; i < model->block_count; i++) {
        struct volume volume = volume_now(model, locate(model, &model->blocks[i]).volume);
        needed += model->blocks[i].referrers > 0 ? slots_of(&volume) : 0;
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < model->record_count; i++)
        kept += !is_garbage(model, model->records[i]);
    demand(model, kept == needed, "garbage remains, or live records count as garbage");
}

/* --- runs --- */

static const struct {
    uint32_t weight;
    void (*step)(struct model *model);
    bool checks; /* it can endanger a live block */
} actions[] = {
    {6, step_write, false},   {8, step_commit, true},  {3, step_copy_or_delete, false},
    {8, step_read, false},    {2, step_seal, false},   {8, step_start, false},
    {3, step_move, true},     {35, step_work, true},   {2, step_cancel_or_remove, true},
    {24, step_collect, true}, {1, refresh_map, false},
};

/* Returns the first violation, or NULL. */
static const char *run(uint64_t seed, enum bug bug, unsigned *jobs_done, unsigned *stranded)
{
    struct model *model = mem_new(struct model);
    model->bug = bug;
    model->random = seed;
    world_init_at(&model->world, FEATURE_LEVEL_4);
    assert_int_equal(meta_feature_level_raise(NULL, model->world.client, FEATURE_LEVEL_7), OK);
    for (unsigned i = 3; i <= DRIVES; i++) {
        struct drive_record drive = {
            .id = drive_of((uint8_t)i), .node_id = 1, .capacity_bytes = 1 << 30};
        assert_int_equal(meta_drive_register(NULL, model->world.client, &drive), OK);
    }
    for (model->step = 1; model->step <= STEPS && model->violation == NULL; model->step++) {
        size_t action = 0;
        for (uint32_t rest = draw(model, 100); rest >= actions[action].weight; action++)
            rest -= actions[action].weight;
        uint32_t entries = model->world.server->log_count;
        uint32_t records = model->record_count;
        actions[action].step(model);
        if (actions[action].checks &&
            (entries != model->world.server->log_count || model->record_count < records))
            check_shards(model);
        if (bug == BUG_NONE && model->step % 50 == 0)
            check_queries(model);
    }
    if (bug == BUG_NONE)
        check_garbage_is_collectable(model);
    const char *violation = model->violation;
    *jobs_done += model->jobs_done;
    *stranded += model->stranded;
    world_deinit(&model->world);
    mem_free(model);
    return violation;
}

static void no_interleaving_loses_a_block_or_leaves_garbage(void **unused)
{
    (void)unused;
    unsigned jobs_done = 0;
    unsigned stranded = 0;
    SEEDS_EACH (seed, 16) {
        const char *violation = run(seed, BUG_NONE, &jobs_done, &stranded);
        if (violation != NULL)
            fail_msg("seed %llu: %s", (unsigned long long)seed, violation);
    }
    print_message("jobs=%u stranded=%u\n", jobs_done, stranded);
    assert_true(jobs_done > 0);
}

static void each_deliberate_bug_is_caught(void **unused)
{
    (void)unused;
    for (enum bug bug = BUG_NONE + 1; bug < BUG_COUNT; bug++) {
        unsigned jobs_done = 0;
        unsigned stranded = 0;
        uint64_t seed = 1;
        while (seed <= BUG_SEEDS_MAX && run(seed, bug, &jobs_done, &stranded) == NULL)
            seed++;
        if (seed > BUG_SEEDS_MAX)
            fail_msg("bug %d was not caught", bug);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_interleaving_loses_a_block_or_leaves_garbage),
        cmocka_unit_test(each_deliberate_bug_is_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
