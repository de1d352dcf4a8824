/* A metadata service without Raft: the client's calls become entries that are applied at once.
 * Queries pass through their encodings, so every test of the state also tests those.
 *
 * The test answers for the server (server_calls.h) and for the one question kv asks the runtime.
 * All entries are kept, so that a test can apply them again elsewhere. FIXTURE_SERVER defines
 * the functions; use it once per test program. */
#pragma once
#include "base/mem.h"
#include "entry.h"
#include "group_of_range.h"
#include "kv/kv.h"
#include "kv/memory.h"
#include "meta/client.h"
#include "meta/features.h"
#include "server_calls.h"
#include "state.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

struct recorded {
    uint8_t *data;
    size_t bytes;
    uint64_t term, hash; /* the state's hash after the entry */
};

struct meta_group {
    struct kv_memory_world *world;
    struct kv *kv;
    struct state *state;
    struct recorded *log; /* entry of index i + 1 */
    uint32_t log_count, log_capacity;
    size_t entry_bytes_max; /* the longest so far */
    uint64_t session, sequence;
    uint64_t wall_ms;
    uint64_t term; /* of the next entries */
};

static inline struct lane *the_lane(void)
{
    static char place;
    return (struct lane *)(void *)&place;
}

static inline struct kv *store_open(struct kv_memory_world *world, const char *path)
{
    struct kv *kv = NULL;
    struct kv_options options = {.create = true};
    assert_int_equal(kv_open(kv_memory_provider(world), the_lane(), path, &options, &kv), OK);
    return kv;
}

/* Apply, record, and give the result. */
static inline struct result server_apply(struct meta_group *server, struct slice entry)
{
    if (server->log_count == server->log_capacity) {
        server->log_capacity = server->log_capacity == 0 ? 64 : server->log_capacity * 2;
        server->log = mem_resize(server->log, server->log_capacity * sizeof *server->log);
    }
    server->log[server->log_count++] =
        (struct recorded){.data = mem_copy(entry.data, entry.bytes), .bytes = entry.bytes};
    if (entry.bytes > server->entry_bytes_max)
        server->entry_bytes_max = entry.bytes;
    AUTO_VALUE(bytes) answer = {.max = RESULT_BYTES_MAX};
    assert_int_equal(
        state_apply(the_lane(), server->state, server->log_count, server->term, entry, &answer),
        OK);
    server->log[server->log_count - 1].term = server->term;
    server->log[server->log_count - 1].hash = state_position(server->state).hash;
    struct result result;
    assert_int_equal(result_decode(bytes_slice(&answer), &result), OK);
    return result;
}

static inline struct result server_entry(struct meta_group *server,
                                         const struct entry_header *header,
                                         const struct command *command)
{
    AUTO_VALUE(bytes) entry = {.max = ENTRY_BYTES_MAX};
    entry_header_encode(&entry, header);
    assert_int_equal(command_encode(&entry, command), OK);
    return server_apply(server, bytes_slice(&entry));
}

static inline void server_tick(struct meta_group *server, uint64_t step_ms)
{
    server->wall_ms += step_ms;
    struct command tick = {.type = COMMAND_TICK, .tick = {.tick_ms = server->wall_ms}};
    struct result result =
        server_entry(server, &(struct entry_header){.wall_ms = server->wall_ms}, &tick);
    assert_int_equal(result.err, OK);
}

static inline void server_open_session(struct meta_group *server)
{
    struct command open = {.type = COMMAND_OPEN_SESSION, .session = {.holder = 7, .boot = 8}};
    struct result result =
        server_entry(server, &(struct entry_header){.wall_ms = server->wall_ms}, &open);
    assert_int_equal(result.err, OK);
    server->session = result.written.stamp;
    server->sequence = 0;
}

static inline struct meta_group *server_new(void)
{
    struct meta_group *server = mem_new(struct meta_group);
    server->world = kv_memory_world_new();
    server->kv = store_open(server->world, "state");
    server->wall_ms = 1700000000000;
    server->term = 1;
    assert_int_equal(state_open(the_lane(), server->kv, &server->state), OK);
    server_tick(server, 0);
    server_open_session(server);
    return server;
}

/* I10: a replica that holds rows, and seals them after every `job_entries`, gets the same hashes as
 * this one, which has written each entry by itself. The hashes cover the results too. */
static inline void expect_same_hashes_in_batches(const struct meta_group *server,
                                                 uint32_t job_entries)
{
    AUTO(kv_memory_world) world = kv_memory_world_new();
    AUTO(kv) kv = store_open(world, "batched");
    AUTO(state) state = NULL;
    assert_int_equal(state_open(the_lane(), kv, &state), OK);
    state_begin_batches(state, STATE_BATCH_ROWS_MAX);
    for (uint32_t i = 0; i < server->log_count; i++) {
        const struct recorded *entry = &server->log[i];
        AUTO_VALUE(bytes) answer = {.max = RESULT_BYTES_MAX};
        assert_int_equal(state_apply(the_lane(), state, i + 1, entry->term,
                                     slice_of(entry->data, entry->bytes), &answer),
                         OK);
        assert_int_equal(state_position(state).hash, entry->hash);
        if ((i + 1) % job_entries == 0) {
            assert_int_equal(state_seal_batch(the_lane(), state), OK);
            state_begin_batches(state, STATE_BATCH_ROWS_MAX);
        }
    }
    assert_int_equal(state_end_batches(the_lane(), state), OK);
}

static inline void server_free(struct meta_group *server)
{
    expect_same_hashes_in_batches(server, 3);
    expect_same_hashes_in_batches(server, UINT32_MAX);
    state_free(server->state);
    kv_close(server->kv);
    kv_memory_world_free(server->world);
    for (uint32_t i = 0; i < server->log_count; i++)
        mem_free(server->log[i].data);
    mem_free(server->log);
    mem_free(server);
}
DEFINE_AUTO(meta_group, server_free)

#define FIXTURE_SERVER                                                                             \
    bool lane_is_current(const struct lane *lane)                                                  \
    {                                                                                              \
        return lane == the_lane();                                                                 \
    }                                                                                              \
    enum err meta_group_propose(struct io *io, struct meta_group *server, struct slice command,    \
                                struct bytes *out_result)                                          \
    {                                                                                              \
        (void)io;                                                                                  \
        server->wall_ms++;                                                                         \
        server->sequence++;                                                                        \
        struct entry_header header = {.wall_ms = server->wall_ms,                                  \
                                      .session = server->session,                                  \
                                      .sequence = server->sequence,                                \
                                      .done_below = server->sequence};                             \
        AUTO_VALUE(bytes) entry = {.max = ENTRY_BYTES_MAX};                                        \
        entry_header_encode(&entry, &header);                                                      \
        bytes_append(&entry, command);                                                             \
        struct result result = server_apply(server, bytes_slice(&entry));                          \
        result_encode(out_result, &result);                                                        \
        return OK;                                                                                 \
    }                                                                                              \
    enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,                   \
                            struct meta_group **out_group)                                         \
    {                                                                                              \
        (void)io;                                                                                  \
        *out_group = root;                                                                         \
        return id == META_ROOT_GROUP ? OK : ERR_NOT_FOUND;                                         \
    }                                                                                              \
    bool meta_group_ready(const struct meta_group *group)                                          \
    {                                                                                              \
        (void)group;                                                                               \
        return true;                                                                               \
    }                                                                                              \
    enum err meta_group_query(struct io *io, struct meta_group *server,                            \
                              const struct query_type *type, void *query)                          \
    {                                                                                              \
        (void)io;                                                                                  \
        enum err err =                                                                             \
            type->is_scan ? ERR_WOULD_BLOCK : query_run_encoded(NULL, server->state, type, query); \
        return err == ERR_WOULD_BLOCK ? query_run_encoded(the_lane(), server->state, type, query)  \
                                      : err;                                                       \
    }

/* --- short words for calls --- */

struct world {
    struct meta_group *server;
    struct meta_client *client;
    uint64_t bucket_id;
    struct volume volume;
    struct lease lease;
    uint64_t sequence; /* next block of the lease */
};

static inline struct drive_id drive_of(uint8_t number)
{
    return (struct drive_id){.bytes = {number}};
}

/* A service with one bucket, one volume and an open lease. */
static inline void world_init_at(struct world *world, uint32_t level)
{
    *world = (struct world){.server = server_new()};
    world->client = meta_client_new(world->server);
    assert_int_equal(meta_feature_level_raise(NULL, world->client, level), OK);
    struct bucket bucket;
    assert_int_equal(meta_bucket_create(NULL, world->client, SLICE_LITERAL("bucket"),
                                        SLICE_LITERAL("owner"), SLICE_LITERAL(""), &bucket),
                     OK);
    world->bucket_id = bucket.id;
    struct drive_id drives[2] = {drive_of(1), drive_of(2)};
    for (unsigned i = 0; i < 2; i++) {
        struct drive_record record = {.id = drives[i], .node_id = 1, .capacity_bytes = 1 << 30};
        assert_int_equal(meta_drive_register(NULL, world->client, &record), OK);
    }
    assert_int_equal(meta_volume_create(NULL, world->client, 1, 1, drives, &world->volume), OK);
    assert_int_equal(meta_lease_open(NULL, world->client, world->volume.id, 1, 1, &world->lease),
                     OK);
    world->sequence = world->lease.from;
}

static inline void world_init(struct world *world)
{
    world_init_at(world, FEATURE_LEVEL_LATEST);
}

static inline void world_deinit(struct world *world)
{
    meta_client_free(world->client);
    server_free(world->server);
}

static inline struct block_ref block_next(struct world *world, uint32_t bytes)
{
    uint64_t sequence = world->sequence++;
    return (struct block_ref){.id = {.volume = world->volume.id, .sequence = sequence},
                              .hash = {.bytes = {(uint8_t)sequence, (uint8_t)(sequence >> 8)}},
                              .bytes = bytes,
                              .missing = (uint32_t)sequence & 1};
}

static inline bool block_ref_equal(const struct block_ref *a, const struct block_ref *b)
{
    return block_id_equal(a->id, b->id) && a->missing == b->missing && block_contents_equal(a, b);
}

/* Run jobs until none is left; how many steps it took. */
static inline unsigned world_expand(struct world *world)
{
    for (unsigned steps = 0;; steps++) {
        bool more = false;
        assert_int_equal(state_has_jobs(the_lane(), world->server->state, &more), OK);
        if (!more)
            return steps;
        AUTO(free_page) page = NULL;
        assert_int_equal(meta_free_list(NULL, world->client, 0, 1, &page), OK);
    }
}

/* The rows whose keys begin with `from`. */
static inline uint32_t count_rows(struct world *world, struct row_key from)
{
    struct row_key to = from;
    uint32_t count = 0;
    row_key_next_prefix(&to);
    AUTO(kv_iterator) iterator = kv_iterator_new(the_lane(), world->server->kv, NULL,
                                                 row_key_slice(&from), row_key_slice(&to));
    for (kv_iterator_seek(iterator, row_key_slice(&from)); kv_iterator_valid(iterator);
         kv_iterator_next(iterator))
        count++;
    return count;
}
