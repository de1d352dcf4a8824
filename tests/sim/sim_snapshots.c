/* See sim_snapshots.h. */
#include "sim_snapshots.h"

#include "base/crc.h"
#include "base/hash.h"
#include "base/mem.h"
#include "meta/bucket_snapshots.h"
#include "s3/uri.h"
#include "sim_renames.h"
#include "sim_snapshot_chains.h"

#include <inttypes.h>

enum {
    KEPT_MAX = 8,
    SAMPLED_KEYS = 3,
    SAMPLED_BYTES_MAX = 300000,
    RETRY_MS = 200,
    PATIENCE_S = 900, /* outlasts any fault */
    SWEEP_S = 120,
};

/* Those of the workloads that delete no bucket. */
static const char *const buckets[] = {"bucket", "bucket",       "packs",       "locked",
                                      "aging",  RENAMES_BUCKET, CHAINS_BUCKET, "kept"};
enum { BUCKET_COUNT = sizeof buckets / sizeof buckets[0] };

/* --- calls --- */

struct host *snapshots_draw_host(struct world *world)
{
    struct host *host = some_host(world);
    for (unsigned i = 0; i < 2 * HOSTS_MAX && (host->node == NULL || !node_ready(host->node)); i++)
        host = some_host(world);
    return host;
}

struct host_call {
    struct host *host;
    meta_call_fn *call;
    void *argument;
    enum err err;
};

static void call_on_host(struct io *io, void *argument)
{
    struct host_call *call = argument;
    struct node *node = host_acquire_node(io, call->host);
    if (node == NULL)
        return;
    (void)io_set_deadline(io, io_now_ns(io) + 10 * IO_NS_PER_S);
    call->err = call->call(io, node_meta_client(node), call->argument);
    call->err = io_canceled(io) ? ERR_OUTCOME_UNKNOWN : call->err;
    host_release_node(io, call->host);
}

enum err snapshots_call_meta(struct io *io, struct world *world, meta_call_fn *call, void *argument)
{
    struct host_call request = {snapshots_draw_host(world), call, argument, ERR_CLOSED};
    if (request.host->node != NULL)
        io_call(io, sim_machine_io(request.host->machine, 0), call_on_host, &request);
    return request.err;
}

/* Pause after a failed attempt, or end the process. */
static void retry(struct io *io, struct world *world, uint64_t until_ns, const char *what,
                  const char *of)
{
    if (io_now_ns(io) > until_ns)
        die(world, what, of);
    (void)io_sleep_ms(io, RETRY_MS); /* never canceled here */
}

static void insist(struct io *io, struct world *world, meta_call_fn *call, void *argument,
                   unsigned seconds, const char *what, const char *of)
{
    uint64_t until_ns = io_now_ns(io) + seconds * IO_NS_PER_S;
    while (snapshots_call_meta(io, world, call, argument) != OK)
        retry(io, world, until_ns, what, of);
}

/* --- taking --- */

static enum err create(struct io *io, struct meta_client *meta, void *argument)
{
    struct taken_snapshot *taken = argument;
    struct bucket_snapshot snapshot = {.origin = SNAPSHOT_MANUAL};
    struct bucket bucket;
    memcpy(snapshot.name, taken->name, sizeof taken->name);
    TRY(meta_bucket_find(io, meta, slice_of_text(taken->bucket), &bucket));
    TRY(meta_snapshot_create(io, meta, &bucket, &snapshot));
    taken->bucket_id = bucket.id;
    taken->generation = snapshot.generation;
    return OK;
}

struct taken_snapshot *snapshots_take(struct io *io, struct world *world, const char *bucket)
{
    struct snapshot_driver *driver = world->snapshots;
    if (driver->count + driver->pending_count == sizeof driver->taken / sizeof driver->taken[0])
        return NULL;
    struct taken_snapshot taken = {
        .bucket = bucket, .began_ns = sim_now_ns(world->sim), .is_in_use = true};
    /* A digit in the alias would choose the encryption. */
    for (unsigned i = 0, number = driver->next_name++; i < 4; i++, number /= 26)
        taken.name[3 - i] = (char)('a' + number % 26);
    driver->pending_count++;
    enum err err = snapshots_call_meta(io, world, create, &taken);
    driver->pending_count--;
    taken.ended_ns = sim_now_ns(world->sim);
    if (world->verbose)
        fprintf(stderr, "%" PRIu64 " -- snapshot %s of %s, generation %" PRIu64 ": %s\n",
                taken.ended_ns, taken.name, bucket, taken.generation, err_text(err));
    if (err != OK)
        return NULL;
    driver->counts->taken++;
    return driver->taken[driver->count++] = mem_copy(&taken, sizeof taken);
}

/* --- reading (P8) --- */

static char *target_of(const struct taken_snapshot *snapshot, const char *key)
{
    AUTO_VALUE(bytes) path = {.max = 4 * (size_t)SNAPSHOT_KEY_BYTES};
    s3_uri_encode(&path, slice_of_text(key), true);
    return mem_format("/%s-%s-s3alias/%.*s", snapshot->bucket, snapshot->name,
                      SLICE_PRINT(bytes_slice(&path)));
}

static unsigned get(struct io *io, struct world *world, const char *target, struct value *out_value)
{
    AUTO_VALUE(bytes) body = {.max = REQUEST_ANSWER_BYTES_MAX};
    struct operation operation = {.host = snapshots_draw_host(world),
                                  .request = {.method = "GET", .target = target},
                                  .out_body = &body,
                                  .is_uninspected = true};
    if (operation.host->node != NULL)
        operation_run(io, &operation);
    *out_value =
        (struct value){crc32c_update(0, bytes_slice(&body)), (uint32_t)body.bytes, operation.label};
    return operation.status;
}

struct value snapshots_read_key(struct io *io, struct world *world, struct taken_snapshot *snapshot,
                                const char *key)
{
    AUTO_STRING target = target_of(snapshot, key);
    struct seen_key now = {0};
    uint64_t until_ns = io_now_ns(io) + PATIENCE_S * IO_NS_PER_S;
    unsigned status = 0;
    while ((status = get(io, world, target, &now.value)) != 200 && status != 404) {
        if (status / 100 == 4)
            die(world, "a read of a snapshot is rejected:", target);
        retry(io, world, until_ns, "a snapshot cannot be read:", target);
    }
    now.exists = status == 200;
    snprintf(now.key, sizeof now.key, "%s", key);
    world->snapshots->counts->reads++;

    struct seen_key *seen = snapshot->seen;
    while (seen < snapshot->seen + snapshot->seen_count && strcmp(seen->key, key) != 0)
        seen++;
    if (seen == snapshot->seen + snapshot->seen_count) {
        assert(snapshot->seen_count < SNAPSHOT_KEYS_MAX);
        snapshot->seen[snapshot->seen_count++] = now;
    }
    if (seen->exists != now.exists || !value_equal(&seen->value, &now.value))
        die(world, "P8: an object of a snapshot has changed:", target);
    return now.value;
}

struct listing {
    struct world *world;
    const struct taken_snapshot *snapshot;
    uint64_t hash;
    unsigned candidates;
    struct sample {
        char key[SNAPSHOT_KEY_BYTES];
        uint64_t bytes;
    } samples[SAMPLED_KEYS]; /* drawn evenly */
};

static void note_entry(struct listing *listing, const struct list_entry *entry)
{
    uint64_t fields[] = {listing->hash, hash64_of(entry->key), entry->bytes, entry->modified_ms,
                         hash64_of(slice_of(entry->etag.md5, sizeof entry->etag.md5))};
    listing->hash = hash64_of(slice_of(fields, sizeof fields));
    for (unsigned i = 0; i < listing->snapshot->seen_count; i++) {
        const struct seen_key *seen = &listing->snapshot->seen[i];
        if (slice_equal_text(entry->key, seen->key) &&
            (!seen->exists || seen->value.bytes != entry->bytes))
            die(listing->world, "P8: a snapshot lists another object than it returns:", seen->key);
    }
    if (entry->bytes > SAMPLED_BYTES_MAX || entry->key.bytes >= SNAPSHOT_KEY_BYTES)
        return;
    uint64_t at = listing->candidates++;
    at = at < SAMPLED_KEYS ? at : draw(listing->world, at + 1);
    if (at < SAMPLED_KEYS) {
        listing->samples[at].bytes = entry->bytes;
        snprintf(listing->samples[at].key, SNAPSHOT_KEY_BYTES, "%.*s", SLICE_PRINT(entry->key));
    }
}

static enum err list_all(struct io *io, struct meta_client *meta, void *argument)
{
    struct listing *listing = argument;
    struct list_query query = {.bucket_id = listing->snapshot->bucket_id,
                               .snapshot = listing->snapshot->generation,
                               .max = 3 + (uint32_t)draw(listing->world, 60)};
    AUTO(list_page) page = NULL;
    listing->hash = 1;
    listing->candidates = 0;
    do {
        AUTO(list_page) former = TAKE(page);
        if (former != NULL)
            query.after = former->entries[former->count - 1].key;
        enum err err = meta_object_list(io, meta, &query, &page);
        if (err == ERR_COMPACTED)
            die(listing->world, "P8: a snapshot is damaged:", listing->snapshot->name);
        TRY(err);
        for (uint32_t i = 0; i < page->count; i++)
            note_entry(listing, &page->entries[i]);
    } while (page->truncated);
    return OK;
}

/* The first time, some of the objects are read as well. */
static void check_listing(struct io *io, struct world *world, struct taken_snapshot *snapshot)
{
    struct listing listing = {.world = world, .snapshot = snapshot};
    insist(io, world, list_all, &listing, PATIENCE_S, "cannot list the snapshot", snapshot->name);
    if (snapshot->listing_hash != 0 && snapshot->listing_hash != listing.hash)
        die(world, "P8: the listing of a snapshot has changed:", snapshot->name);
    snapshot->listing_hash = listing.hash;
    bool is_first = snapshot->seen_count == 0;
    for (unsigned i = 0; is_first && i < listing.candidates && i < SAMPLED_KEYS; i++) {
        const struct sample *sample = &listing.samples[i];
        if (snapshots_read_key(io, world, snapshot, sample->key).bytes != sample->bytes)
            die(world, "P8: a snapshot returns another object than it lists:", sample->key);
    }
}

static void check_again(struct io *io, struct world *world, struct taken_snapshot *snapshot)
{
    for (unsigned i = 0; i < snapshot->seen_count; i++)
        (void)snapshots_read_key(io, world, snapshot, snapshot->seen[i].key); /* which compares */
    check_listing(io, world, snapshot);
}

/* --- deleting (P9) --- */

static enum err delete_one(struct io *io, struct meta_client *meta, void *argument)
{
    const struct taken_snapshot *snapshot = argument;
    enum err err = meta_snapshot_delete(io, meta, snapshot->bucket_id, snapshot->generation);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void check_and_delete(struct io *io, struct snapshot_driver *driver, unsigned index)
{
    struct taken_snapshot *snapshot = driver->taken[index];
    check_again(io, driver->world, snapshot);
    insist(io, driver->world, delete_one, snapshot, PATIENCE_S, "cannot delete the snapshot",
           snapshot->name);
    driver->taken[index] = driver->taken[--driver->count];
    mem_free(snapshot);
}

/* Deletes those whose requests have failed. ERR_BUSY: something is still preserved. */
static enum err find_swept(struct io *io, struct meta_client *meta, void *name)
{
    AUTO(snapshot_list) list = NULL;
    AUTO(snapshot_usage) usage = NULL;
    struct bucket bucket;
    enum err err = meta_bucket_find(io, meta, slice_of_text(*(const char **)name), &bucket);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(meta_snapshot_list(io, meta, bucket.id, &list));
    for (uint32_t i = 0; i < list->count; i++)
        TRY(meta_snapshot_delete(io, meta, bucket.id, list->of[i].generation));
    TRY(meta_snapshot_usage(io, meta, bucket.id, list, &usage));
    bool is_swept = list->count == 0 && !usage->has_skipped && !usage->is_sweeping &&
                    usage->total.objects == 0 && usage->total.bytes == 0;
    return is_swept ? OK : ERR_BUSY;
}

/* ERR_BUSY: a deleted snapshot is still being swept. */
static enum err find_sweep_ended(struct io *io, struct meta_client *meta, void *name)
{
    AUTO(snapshot_list) list = NULL;
    AUTO(snapshot_usage) usage = NULL;
    struct bucket bucket;
    enum err err = meta_bucket_find(io, meta, slice_of_text(*(const char **)name), &bucket);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(meta_snapshot_list(io, meta, bucket.id, &list));
    TRY(meta_snapshot_usage(io, meta, bucket.id, list, &usage));
    return usage->has_skipped || usage->is_sweeping ? ERR_BUSY : OK;
}

/* ERR_BUSY: it was not empty yet. */
static enum err empty_bucket(struct io *io, struct meta_client *meta, void *out_id)
{
    AUTO(list_page) page = NULL;
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL(CHAINS_BUCKET), &bucket));
    *(uint64_t *)out_id = bucket.id;
    TRY(meta_version_list(io, meta, &(struct list_query){.bucket_id = bucket.id, .max = 100},
                          &page));
    for (uint32_t i = 0; i < page->count; i++)
        TRY(meta_version_delete(io, meta, bucket.id, page->entries[i].key,
                                &(struct version_ref){VERSION_STAMPED, page->entries[i].stamp},
                                &(struct write_conditions){0}, &(struct version_deleted){0}));
    return page->count == 0 ? OK : ERR_BUSY;
}

/* --- the driver --- */

static void take_and_read(struct io *io, struct world *world)
{
    struct taken_snapshot *snapshot = NULL;
    for (unsigned i = 0; i < 4 && snapshot == NULL; i++) /* a run has only some of the buckets */
        snapshot = snapshots_take(io, world, buckets[draw(world, BUCKET_COUNT)]);
    if (snapshot == NULL)
        return;
    check_listing(io, world, snapshot);
    snapshot->is_in_use = false;
}

bool snapshots_next_round(struct io *io, struct snapshot_driver *driver)
{
    driver->paused_fibers++;
    while (driver->is_paused)
        (void)io_sleep_ms(io, RETRY_MS); /* never canceled here */
    driver->paused_fibers--;
    return !driver->is_stopping;
}

static void driver_fiber(struct io *io, void *argument)
{
    struct snapshot_driver *driver = argument;
    struct world *world = driver->world;
    while (snapshots_next_round(io, driver)) {
        (void)io_sleep_ms(io, 1 + draw(world, 4000)); /* never canceled here */
        /* The first one stays long, through repacking, re-encoding and splits. */
        for (unsigned i = 0; i < KEPT_MAX && driver->count > KEPT_MAX; i++) {
            unsigned index = (unsigned)draw(world, driver->count);
            if (!driver->taken[index]->is_in_use && (index > 0 || draw(world, 8) == 0))
                check_and_delete(io, driver, index);
        }
        unsigned index = (unsigned)draw(world, 2 * driver->count + 1);
        if (index < driver->count && !driver->taken[index]->is_in_use)
            check_again(io, world, driver->taken[index]);
        else
            take_and_read(io, world);
    }
    driver->fibers--;
}

void snapshots_start(struct world *world, struct snapshot_counts *counts)
{
    struct snapshot_driver *driver = mem_new(struct snapshot_driver);
    *driver = (struct snapshot_driver){.world = world, .counts = counts, .fibers = 2};
    world->snapshots = driver;
    if (sim_spawn(world->outside, 0, driver_fiber, driver) != OK ||
        sim_spawn(world->outside, 0, chains_client_fiber, driver) != OK)
        die(world, "no fiber", "");
}

struct ending {
    struct snapshot_driver *driver;
    uint64_t emptied_id;
    bool is_done;
};

static void end_fiber(struct io *io, void *argument)
{
    struct ending *ending = argument;
    struct snapshot_driver *driver = ending->driver;
    struct world *world = driver->world;
    driver->is_stopping = true;
    while (driver->fibers > 0)
        (void)io_sleep_ms(io, RETRY_MS); /* never canceled here */
    insist(io, world, empty_bucket, &ending->emptied_id, SWEEP_S, "cannot empty", CHAINS_BUCKET);
    while (driver->count > 0)
        check_and_delete(io, driver, (unsigned)draw(world, driver->count));
    for (unsigned i = 0; i < BUCKET_COUNT; i++)
        insist(io, world, find_swept, (void *)&(const char *){buckets[i]}, SWEEP_S,
               "P9: rows stay preserved without a snapshot in", buckets[i]);
    ending->is_done = true;
}

static bool has_ended(void *ending)
{
    return ((const struct ending *)ending)->is_done;
}

static void pause_fiber(struct io *io, void *argument)
{
    struct ending *ending = argument;
    struct snapshot_driver *driver = ending->driver;
    driver->is_paused = true;
    while (driver->paused_fibers < driver->fibers)
        (void)io_sleep_ms(io, RETRY_MS); /* never canceled here */
    for (unsigned i = 0; i < BUCKET_COUNT; i++)
        insist(io, driver->world, find_sweep_ended, (void *)&(const char *){buckets[i]}, SWEEP_S,
               "P9: the sweep does not end in", buckets[i]);
    ending->is_done = true;
}

void snapshots_pause(struct world *world)
{
    struct ending ending = {.driver = world->snapshots};
    if (ending.driver == NULL)
        return;
    if (sim_spawn(world->outside, 0, pause_fiber, &ending) != OK ||
        !sim_run(world->sim, has_ended, &ending,
                 sim_now_ns(world->sim) + 2 * IO_NS_PER_S * PATIENCE_S))
        die(world, "the snapshots do not pause", "");
}

void snapshots_resume(struct world *world)
{
    if (world->snapshots != NULL)
        world->snapshots->is_paused = false;
}

uint64_t snapshots_finish(struct world *world)
{
    struct ending ending = {.driver = world->snapshots};
    if (ending.driver == NULL)
        return 0;
    if (sim_spawn(world->outside, 0, end_fiber, &ending) != OK ||
        !sim_run(world->sim, has_ended, &ending,
                 sim_now_ns(world->sim) + 2 * IO_NS_PER_S * PATIENCE_S))
        die(world, "the snapshots do not finish", "");
    mem_free(TAKE(world->snapshots));
    return ending.emptied_id;
}
