/* See sim_snapshot_chains.h. */
#include "sim_snapshot_chains.h"

#include "base/crc.h"
#include "base/mem.h"
#include "meta/bucket_snapshots.h"
#include "meta/events.h"
#include "sim_snapshots.h"

enum {
    FIRST_WRITES = 3,
    BURSTS = 2,
    WRITERS = 2,
    TAKERS = 2,
    CHAIN_WRITES = 8,
    RACING_WRITES = 2,
    SNAPSHOTS_MAX = BURSTS * TAKERS + 1,
    UNKNOWN_CALLS_MAX = 3, /* more end the writes, since each doubles the search */
    KEPT_ROUNDS = 3,       /* after which the keys are deleted */
    READ_S = 900,
};
#define TAKING_NS_MAX (2 * IO_NS_PER_S)
static_assert(FIRST_WRITES + BURSTS * WRITERS * CHAIN_WRITES + SNAPSHOTS_MAX + RACING_WRITES +
                  2 * HISTORY_KEYS <=
              HISTORY_CALLS_MAX);

/* Each round has keys of its own, which a late request of an earlier one cannot disturb. */
struct round {
    struct world *world;
    unsigned number;
    struct history history;
    unsigned unknown_count;
    uint32_t sizes[HISTORY_KEYS]; /* a guess */
    struct taken_snapshot *snapshots[SNAPSHOTS_MAX];
    unsigned snapshot_count;
    uint64_t taking_ns; /* how long the last snapshot took */
};

/* A bound at any key also separates those of all later rounds. The digit chooses the encryption. */
static const char *name_key(unsigned round, unsigned key, char out[SNAPSHOT_KEY_BYTES])
{
    snprintf(out, SNAPSHOT_KEY_BYTES, "%c/%u-%04u", 'a' + key, (round + key) % 4, round);
    return out;
}

/* --- one call --- */

static unsigned perform(struct io *io, struct world *world, unsigned round, unsigned key,
                        struct operation *operation)
{
    char name[SNAPSHOT_KEY_BYTES];
    AUTO_STRING target = mem_format("/" CHAINS_BUCKET "/%s", name_key(round, key, name));
    operation->request.target = target;
    operation->host = snapshots_draw_host(world);
    operation->is_uninspected = true;
    if (operation->host->node == NULL)
        return 503; /* the connection is refused */
    operation_run(io, operation);
    return operation->status;
}

/* 500: the outcome is unknown. */
static void record(struct round *round, struct call call, unsigned status)
{
    if (status == 503 || status == 507)
        return;
    call.status = status >= 500 ? 0 : status;
    call.ended_ns = sim_now_ns(round->world->sim);
    round->unknown_count += call.status == 0;
    round->history.calls[round->history.count++] = call;
}

static void write_key(struct io *io, struct round *round, enum call_kind kind, unsigned key)
{
    static const uint32_t sizes[] = {1, 300, 1100, 1100, 6000, 17000}; /* each layout */
    struct world *world = round->world;
    char offset[16];
    uint32_t bytes =
        sizes[draw(world, sizeof sizes / sizeof sizes[0])] + (uint32_t)draw(world, 200);
    bytes = kind == CALL_DELETE ? 0 : bytes;
    uint8_t *body = mem_alloc(bytes + 8);
    body_fill_distinct(body, bytes, ++world->next_seed);
    struct call call = {.kind = kind,
                        .key = key,
                        .value = {.crc = crc32c_update(0, slice_of(body, bytes)), .bytes = bytes},
                        .offset = kind == CALL_APPEND ? round->sizes[key] : 0,
                        .began_ns = sim_now_ns(world->sim)};
    snprintf(offset, sizeof offset, "%u", call.offset);
    struct operation operation = {.request = {.method = kind == CALL_DELETE ? "DELETE" : "PUT",
                                              .body = slice_of(body, bytes),
                                              .headers = {{"x-amz-write-offset-bytes",
                                                           kind == CALL_APPEND ? offset : NULL}}}};
    unsigned status = perform(io, world, round->number, key, &operation);
    mem_free(body);
    if (status / 100 == 4 && (kind != CALL_APPEND || (status != 400 && status != 404)))
        die(world, "a valid write is rejected in", CHAINS_BUCKET);
    if (status / 100 == 2)
        round->sizes[key] = call.offset + bytes;
    record(round, call, status);
}

static void write_any(struct io *io, struct round *round)
{
    struct world *world = round->world;
    uint64_t choice = draw(world, 8);
    if (round->unknown_count < UNKNOWN_CALLS_MAX)
        write_key(io, round,
                  choice == 0                      ? CALL_DELETE
                  : choice < 3 && !world->versions ? CALL_APPEND
                                                   : CALL_PUT,
                  (unsigned)draw(world, HISTORY_KEYS));
}

static void read_key(struct io *io, struct round *round, unsigned key)
{
    struct world *world = round->world;
    for (uint64_t until_ns = io_now_ns(io) + READ_S * IO_NS_PER_S; io_now_ns(io) < until_ns;) {
        AUTO_VALUE(bytes) body = {.max = REQUEST_ANSWER_BYTES_MAX};
        struct call call = {.kind = CALL_GET, .key = key, .began_ns = sim_now_ns(world->sim)};
        unsigned status = perform(io, world, round->number, key,
                                  &(struct operation){.request.method = "GET", .out_body = &body});
        call.value =
            (struct value){.crc = crc32c_update(0, bytes_slice(&body)), (uint32_t)body.bytes};
        if (status == 200 || status == 404) {
            record(round, call, status);
            return;
        }
        (void)io_sleep_ms(io, 200); /* never canceled here */
    }
    die(world, "a key cannot be read in", CHAINS_BUCKET);
}

static struct taken_snapshot *take(struct io *io, struct round *round)
{
    struct taken_snapshot *snapshot = snapshots_take(io, round->world, CHAINS_BUCKET);
    if (snapshot == NULL)
        return NULL;
    round->taking_ns = (snapshot->ended_ns - snapshot->began_ns) % TAKING_NS_MAX;
    return round->snapshots[round->snapshot_count++] = snapshot;
}

static struct value read_in(struct io *io, struct round *round, struct taken_snapshot *snapshot,
                            unsigned key)
{
    char name[SNAPSHOT_KEY_BYTES];
    return snapshots_read_key(io, round->world, snapshot, name_key(round->number, key, name));
}

/* --- bursts --- */

static void pause_up_to(struct io *io, struct round *round, uint64_t ns)
{
    (void)io_sleep_until(io, io_now_ns(io) + draw(round->world, ns + 1)); /* never canceled here */
}

static void write_chain(struct io *io, void *argument)
{
    struct round *round = argument;
    pause_up_to(io, round, round->taking_ns);
    for (unsigned i = 0; i < CHAIN_WRITES; i++)
        write_any(io, round);
}

static void take_soon(struct io *io, void *argument)
{
    struct round *round = argument;
    pause_up_to(io, round, round->taking_ns / 4);
    (void)take(io, round); /* faults fail it */
}

static void spawn(struct io *io, struct fiber_group *group, void (*fiber)(struct io *, void *),
                  struct round *round)
{
    if (fiber_group_spawn(io, group, fiber, round) != OK)
        die(round->world, "no fiber", "");
}

static void run_burst(struct io *io, struct round *round)
{
    struct fiber_group group;
    fiber_group_init(&group);
    for (unsigned i = 0; i < WRITERS; i++)
        spawn(io, &group, write_chain, round);
    for (unsigned i = draw(round->world, 4) == 0 ? TAKERS : 1; i > 0; i--)
        spawn(io, &group, take_soon, round);
    fiber_group_wait(io, &group);
    (void)io_sleep_ms(io, draw(round->world, 3000)); /* some objects get packed */
}

/* --- restores --- */

struct restore {
    const char *key;
    uint64_t generation, backup;
};

static enum err restore_key(struct io *io, struct meta_client *meta, void *argument)
{
    const struct restore *restore = argument;
    struct bucket bucket;
    if (meta_bucket_find(io, meta, SLICE_LITERAL(CHAINS_BUCKET), &bucket) != OK)
        return ERR_CLOSED;
    AUTO(meta_client) client = meta_client_with_origin(meta, &(struct event_origin){0});
    meta_client_set_generation(client, &bucket);
    return meta_snapshot_restore(io, client, bucket.id, slice_of_text(restore->key),
                                 restore->generation, restore->backup, false);
}

static void race_restore(struct io *io, void *round)
{
    for (unsigned i = 0; i < RACING_WRITES; i++)
        write_any(io, round);
}

static void restore_all(struct io *io, struct round *round)
{
    struct world *world = round->world;
    struct taken_snapshot *source = round->snapshots[draw(world, round->snapshot_count)];
    struct taken_snapshot *backup = take(io, round);
    struct call calls[HISTORY_KEYS];
    if (backup == NULL)
        return;
    for (unsigned key = 0; key < HISTORY_KEYS; key++)
        calls[key] = (struct call){.kind = CALL_RESTORE,
                                   .key = key,
                                   .value = read_in(io, round, source, key),
                                   .expected = read_in(io, round, backup, key)};
    struct fiber_group racer;
    bool is_raced = draw(world, 2) == 0;
    fiber_group_init(&racer);
    if (is_raced)
        spawn(io, &racer, race_restore, round);
    for (unsigned key = 0; key < HISTORY_KEYS && round->unknown_count < UNKNOWN_CALLS_MAX; key++) {
        char name[SNAPSHOT_KEY_BYTES];
        struct restore restore = {name_key(round->number, key, name), source->generation,
                                  backup->generation};
        calls[key].began_ns = sim_now_ns(world->sim);
        enum err err = snapshots_call_meta(io, world, restore_key, &restore);
        if (err == ERR_COMPACTED ||
            (err == ERR_PRECONDITION && !is_raced && round->unknown_count == 0))
            die(world, "a valid restore is rejected:", name);
        record(round, calls[key], err == OK ? 200 : err == ERR_OUTCOME_UNKNOWN ? 500 : 503);
        world->snapshots->counts->restores += err == OK;
    }
    fiber_group_wait(io, &racer);
}

/* --- rounds --- */

static void check(struct io *io, struct round *round)
{
    for (unsigned key = 0; key < HISTORY_KEYS; key++)
        read_key(io, round, key);
    for (unsigned i = 0; i < round->snapshot_count; i++) {
        struct taken_snapshot *snapshot = round->snapshots[i];
        struct call call = snapshot_as_call(snapshot);
        for (unsigned key = 0; key < HISTORY_KEYS; key++)
            call.values[key] = read_in(io, round, snapshot, key);
        round->history.calls[round->history.count++] = call;
        snapshot->is_in_use = false;
    }
    if (history_is_linearizable(&round->history))
        return;
    fprintf(stderr, "round %u:\n", round->number);
    history_print(&round->history, stderr);
    die(round->world, "P7: a history with snapshots is not linearizable in", CHAINS_BUCKET);
}

static void run_round(struct io *io, struct round *round)
{
    struct world *world = round->world;
    for (unsigned i = 0; i < FIRST_WRITES; i++)
        write_key(io, round, CALL_PUT, (unsigned)draw(world, HISTORY_KEYS));
    for (unsigned i = 0; i < BURSTS; i++)
        run_burst(io, round);
    if (round->snapshot_count > 0 && draw(world, 2) == 0)
        restore_all(io, round);
    check(io, round);
    for (unsigned key = 0; round->number >= KEPT_ROUNDS && key < HISTORY_KEYS; key++)
        (void)perform(io, world, round->number - KEPT_ROUNDS, key,
                      &(struct operation){.request.method = "DELETE"}); /* or it stays */
}

static void create_bucket(struct io *io, struct world *world)
{
    const struct request requests[] = {
        {.method = "PUT", .target = "/" CHAINS_BUCKET},
        {.method = "PUT",
         .target = "/" CHAINS_BUCKET "?versioning",
         .body = SLICE_LITERAL(
             "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")},
        {.method = "PUT",
         .target = "/" CHAINS_BUCKET "?lifecycle",
         .body = SLICE_LITERAL("<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>"
                               "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"
                               "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")},
    };
    for (size_t i = 0; i < (world->versions ? sizeof requests / sizeof requests[0] : 1); i++)
        request_insist(io, world, &requests[i]);
}

void chains_client_fiber(struct io *io, void *argument)
{
    struct snapshot_driver *driver = argument;
    struct round *round = mem_new(struct round);
    (void)io_sleep_ms(io, 1000); /* the world has no hosts yet */
    create_bucket(io, driver->world);
    for (unsigned number = 0; snapshots_next_round(io, driver); number++) {
        *round =
            (struct round){.world = driver->world, .number = number, .taking_ns = round->taking_ns};
        run_round(io, round);
        (void)io_sleep_ms(io, draw(driver->world, 8000)); /* never canceled here */
    }
    mem_free(round);
    driver->fibers--;
}
