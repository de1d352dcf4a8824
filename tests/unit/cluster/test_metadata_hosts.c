/* The metadata of several hosts, in the simulator: real groups over real connections.
 *
 * Every key belongs to one client, so it holds the last acknowledged value, or one whose outcome
 * nobody was told: that may still be on its way between two hosts, and takes effect once. A value
 * that a read gave stays, or a later one does, whichever hosts are asked (I7). Hosts are cut off,
 * killed, lose power, stand still, and are emptied one at a time while all others are whole. */
#include "base/mem.h"
#include "cluster/metadata_peers.h"
#include "group_compare.h"
#include "group_core.h"
#include "group_query.h"
#include "group_reconcile.h"
#include "kv/memory.h"
#include "meta/client.h"
#include "meta/query_mode.h"
#include "outcome.h"
#include "query_object.h"
#include "runtime/sim.h"
#include "runtime/sync.h"
#include "seeds.h"
#include "server_core.h"
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum {
    HOSTS_MAX = 5,
    DRIVES = 2,
    REACTORS = 2,
    CLIENTS = 4,
    UNKNOWN_MAX = 64,
    FAULTS = 8,
    RACE_CHANGES = 30,
    RACE_LANE_USERS = 50,
    POOL_BYTES = 64 << 20,
};
#define SECOND_NS IO_NS_PER_S

struct host {
    struct world *world;
    uint64_t id;
    char name[16];
    struct sim_machine *machine;
    struct kv_memory_world *stores;
    struct kv_provider *kv;
    struct meta_group *group;
    struct meta_client *client;
    bool running;  /* its fiber */
    bool stopping; /* in order */
    bool serves;
    bool withholds_hashes;
    bool slow; /* the start takes as long as others need */
};

struct key {
    char name[16];
    uint64_t value;                /* 0: no object */
    uint64_t unknown[UNKNOWN_MAX]; /* those that it may have, or come to have */
    uint32_t count;
};

struct world {
    struct sim *sim;
    struct sim_machine *outside; /* clients; never cut */
    struct host hosts[HOSTS_MAX];
    uint32_t host_count;
    struct members members;
    bool made; /* the first host has had metadata */
    struct key keys[CLIENTS];
    uint64_t bucket_id;
    uint64_t value_next;
    unsigned clients_running;
    bool faults_over;
    uint64_t seed;
    uint64_t acknowledged, unknown, refused, reads;
};

static void describe(const struct world *world)
{
    for (uint32_t h = 0; h < world->host_count; h++) {
        const struct host *host = &world->hosts[h];
        const struct meta_group *group = host->group;
        fprintf(stderr, "%s on=%d running=%d serves=%d group=%p\n", host->name,
                sim_is_on(host->machine), host->running, host->serves, (const void *)group);
        for (uint32_t i = 0; group != NULL && i < group->replica_count; i++) {
            const struct meta_server *server = group->replicas[i];
            struct raft_status status;
            uint64_t index = 0;
            raft_status_get(server->raft, &status);
            const struct raft_membership *m = raft_membership_get(server->raft, &index);
            fprintf(stderr,
                    "  replica=%016" PRIx64 " %s role=%d term=%" PRIu64 " last=%" PRIu64
                    " commit=%" PRIu64 " applied=%" PRIu64 " failed=%d membership=%" PRIu64
                    " voters=%u old=%u learners=%u leader=%016" PRIx64 "\n",
                    server->options.replica_id, server->directory, (int)server->role, server->term,
                    status.last_index, status.commit_index, server->applied, server->failed, index,
                    m->voter_count, m->old_voter_count, m->learner_count,
                    raft_leader(server->raft));
        }
    }
}

_Noreturn static void die(const struct world *world, const char *what, const struct key *key)
{
    fprintf(stderr, "hosts: %s key=%s seed=%" PRIu64 " hosts=%u now_ns=%" PRIu64 "\n", what,
            key == NULL ? "" : key->name, world->seed, world->host_count, sim_now_ns(world->sim));
    describe(world);
    abort();
}

/* Checks inside fibers end the process: cmocka's jump does not cross stacks. */
static void check(const struct world *world, bool condition, const char *what)
{
    if (!condition)
        die(world, what, NULL);
}

static uint64_t draw(struct world *world, uint64_t bound)
{
    return sim_draw(world->sim, bound);
}

/* --- a host --- */

static enum err judge(struct io *io, void *context, struct rpc_identity *peer,
                      struct bytes *out_reason)
{
    (void)io, (void)context, (void)out_reason;
    peer->id = peer->hello.data[0];
    return OK;
}

static void drive_path(unsigned drive, const char *name, char out[32])
{
    snprintf(out, 32, "/drive-%u%s", drive, name);
}

static enum err start_group(struct io *io, struct host *host, const struct meta_peers *seam,
                            struct metrics *metrics)
{
    struct world *world = host->world;
    struct meta_group_drive drives[DRIVES] = {0};
    char paths[DRIVES][32];
    for (unsigned i = 0; i < DRIVES; i++) {
        drive_path(i, "", paths[i]);
        enum err err = io_make_directory(io, paths[i]);
        if (err != OK && err != ERR_EXISTS)
            return err;
        drive_path(i, "/meta", paths[i]);
        drives[i] = (struct meta_group_drive){
            .directory = paths[i], .drive = {(uint8_t)(i + 1)}, .usable = true};
    }
    TRY(io_sync_directory(io, "/"));
    struct meta_group_options options = {.cluster_id = "hosts test",
                                         .group_id = 1,
                                         .kv = host->kv,
                                         .metrics = metrics,
                                         .log_segment_bytes = META_LOG_SEGMENT_BYTES_MIN,
                                         .flush_log_bytes = 40000,
                                         .create = !world->made && host->id == 1,
                                         .hosts_min = world->host_count,
                                         .peers = seam};
    return meta_group_start(io, &options, drives, DRIVES, &host->group);
}

static void serve(struct io *io, struct host *host, const struct meta_peers *seam,
                  struct metrics *metrics)
{
    enum err err = start_group(io, host, seam, metrics);
    if (err != OK && err != ERR_CANCELED)
        die(host->world, err_text(err), NULL);
    if (err != OK)
        return;
    host->client = meta_client_new(host->group);
    if (host->world->seed % 3 == 0)
        meta_group_encode_queries(host->group);
    host->serves = true;
    if (host->id == 1)
        host->world->made = true;
    while (!host->stopping && io_sleep_ms(io, 10) == OK)
        ;
    host->serves = false;
    struct meta_group *group = TAKE(host->group);
    struct meta_client *client = TAKE(host->client);
    meta_group_stop(io, group);
    meta_client_free(client);
}

static enum err (*real_call)(struct io *io, void *context, uint64_t to_host, struct slice request,
                             struct bytes *out_reply);
static const struct world *current_world;

/* A request begins with a version and its kind, a response with a version and a verdict. */
static enum err call_unless_withheld(struct io *io, void *context, uint64_t to_host,
                                     struct slice request, struct bytes *out_reply)
{
    if (request.data[1] != REMOTE_HASHES || !current_world->hosts[to_host - 1].withholds_hashes)
        return real_call(io, context, to_host, request, out_reply);
    bytes_append(out_reply, slice_of((const uint8_t[]){request.data[0], ERR_BUSY}, 2));
    return OK;
}

static void host_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    struct world *world = host->world;
    uint8_t hello = (uint8_t)host->id;
    struct buf_pool *pool = buf_pool_new(POOL_BYTES);
    struct metrics *metrics = metrics_new();
    struct rpc_options options = {
        .listen = ":9100", .hello = slice_of(&hello, 1), .judge = judge, .pool = pool};
    struct rpc *rpc = NULL;
    struct connections *connections = NULL;
    (void)io_set_deadline(io, UINT64_MAX);
    if (rpc_new(io, &options, &rpc) == OK &&
        connections_new(io, rpc, metrics, &connections) == OK) {
        struct metadata_peers *peers = metadata_peers_new(io, rpc, connections);
        struct meta_peers seam = metadata_peers_seam(peers, host->id);
        real_call = seam.call;
        current_world = world;
        seam.call = call_unless_withheld;
        connections_follow(io, connections, &world->members, host->id);
        serve(io, host, &seam, metrics);
        rpc_stop(io, rpc);
        connections_free(io, connections);
        rpc_free(io, rpc);
        metadata_peers_free(peers);
    } else if (rpc != NULL) {
        rpc_free(io, rpc);
    }
    metrics_free(metrics);
    buf_pool_free(pool);
    host->running = false;
}

static void host_start(struct host *host)
{
    host->running = true;
    host->stopping = false;
    check(host->world, sim_spawn(host->machine, 0, host_fiber, host) == OK, "no fiber");
}

static uint64_t oldest(void *context, uint64_t bound)
{
    (void)context, (void)bound;
    return 0;
}

/* With the power, or only the process. */
static void host_cut(struct host *host)
{
    if (draw(host->world, 3) == 0)
        sim_kill(host->machine);
    else
        sim_power_cut(host->machine);
    kv_memory_crash(host->stores, oldest, NULL);
    sim_power_on(host->machine);
}

/* --- clients --- */

struct operation {
    struct host *host;
    const struct key *key;
    bool write;
    uint64_t value;
    enum err err;
};

static enum err put_value(struct io *io, struct host *host, struct slice name, uint64_t value)
{
    uint8_t bytes[3000];
    struct object_put put = {.bucket_id = host->world->bucket_id,
                             .key = name,
                             .bytes = value % 7 == 0 ? sizeof bytes : 8};
    for (size_t i = 0; i < put.bytes; i += 8)
        memcpy(bytes + i, &value, 8);
    put.inline_bytes = slice_of(bytes, put.bytes);
    struct object_written written;
    return meta_object_put(io, host->client, &put, &written);
}

static enum err get_value(struct io *io, struct host *host, struct slice name, uint64_t *out)
{
    AUTO(object) object = NULL;
    enum err err = meta_object_find(io, host->client, host->world->bucket_id, name, true, &object);
    *out = 0;
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    memcpy(out, object->inline_bytes.data, 8);
    return OK;
}

static void perform(struct io *io, void *argument)
{
    struct operation *operation = argument;
    struct host *host = operation->host;
    struct slice name = slice_of_text(operation->key->name);
    operation->err = ERR_CLOSED;
    if (!host->serves)
        return;
    (void)io_set_deadline(io, io_now_ns(io) + SECOND_NS + draw(host->world, 6 * SECOND_NS));
    if (operation->write)
        operation->err = put_value(io, host, name, operation->value);
    else
        operation->err = get_value(io, host, name, &operation->value);
}

static struct host *some_host(struct world *world)
{
    return &world->hosts[draw(world, world->host_count)];
}

static void call_host(struct io *io, struct operation *operation)
{
    struct host *host = operation->host;
    unsigned reactor = (unsigned)draw(host->world, REACTORS);
    io_call(io, sim_machine_io(host->machine, reactor), perform, operation);
}

/* False: refused, and certainly without effect. */
static bool write_key(struct io *io, struct world *world, struct key *key)
{
    struct operation operation = {
        .host = some_host(world), .key = key, .write = true, .value = ++world->value_next};
    call_host(io, &operation);
    switch (outcome_of(operation.err)) {
    case OUTCOME_DONE:
        world->acknowledged++;
        key->value = operation.value;
        return true;
    case OUTCOME_UNKNOWN:
        world->unknown++;
        if (key->count == UNKNOWN_MAX)
            die(world, "too many unknown outcomes", key);
        key->unknown[key->count++] = operation.value;
        return true;
    case OUTCOME_REFUSED:
        world->refused++;
        return false;
    case OUTCOME_WRONG:
        break;
    }
    die(world, err_text(operation.err), key);
}

static bool read_key(struct io *io, struct world *world, struct key *key)
{
    struct operation operation = {.host = some_host(world), .key = key};
    call_host(io, &operation);
    if (operation.err != OK)
        return false;
    world->reads++;
    if (operation.value == key->value)
        return true;
    for (uint32_t i = 0; i < key->count; i++) {
        if (key->unknown[i] != operation.value)
            continue;
        key->value = operation.value;
        key->unknown[i] = key->unknown[--key->count];
        return true;
    }
    fprintf(stderr, "%s: value=%" PRIu64 " expected=%" PRIu64 "\n", operation.host->name,
            operation.value, key->value);
    die(world, "a read gave a value that it cannot hold", key);
}

struct client {
    struct world *world;
    struct key *key;
};

static void client_fiber(struct io *io, void *argument)
{
    struct client client = *(struct client *)argument;
    struct world *world = client.world;
    while (!world->faults_over) {
        bool write = client.key->count < UNKNOWN_MAX && draw(world, 2) == 0;
        bool served = write ? write_key(io, world, client.key) : read_key(io, world, client.key);
        if (!served || draw(world, 3) == 0)
            (void)io_sleep_ms(io, draw(world, 100));
    }
    /* Audit: without faults every key can be read within bounded time (L1, L2). */
    uint64_t until_ns = io_now_ns(io) + 60 * SECOND_NS;
    while (!read_key(io, world, client.key)) {
        if (io_now_ns(io) > until_ns)
            die(world, "nobody serves", client.key);
        (void)io_sleep_ms(io, 50);
    }
    world->clients_running--;
}

static void create_bucket(struct io *io, void *argument)
{
    struct host *host = argument;
    struct bucket bucket;
    if (!host->serves)
        return;
    (void)io_set_deadline(io, io_now_ns(io) + 2 * SECOND_NS);
    enum err err = meta_bucket_create(io, host->client, SLICE_LITERAL("bucket"),
                                      SLICE_LITERAL("owner"), SLICE_LITERAL(""), &bucket);
    if (err == OK || err == ERR_EXISTS)
        host->world->bucket_id = bucket.id;
}

static void clients_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    for (unsigned i = 0; world->bucket_id == 0; i++) {
        if (i > 2000)
            die(world, "the bucket cannot be created", NULL);
        struct host *host = some_host(world);
        io_call(io, sim_machine_io(host->machine, 0), create_bucket, host);
        (void)io_sleep_ms(io, 50);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct client client = {world, &world->keys[i]};
        if (io_spawn(io, client_fiber, &client) != OK)
            die(world, "no fiber", NULL);
    }
}

/* --- the world --- */

static struct world *world_new(uint64_t seed, uint32_t host_count)
{
    struct world *world = mem_new(struct world);
    struct sim_options options = {.seed = seed};
    *world = (struct world){.sim = sim_new(&options),
                            .host_count = host_count,
                            .clients_running = CLIENTS,
                            .seed = seed};
    world->outside = sim_machine_new(world->sim, 1);
    for (uint32_t i = 0; i < host_count; i++) {
        struct host *host = &world->hosts[i];
        host->world = world;
        host->id = i + 1;
        snprintf(host->name, sizeof host->name, "h%u", (unsigned)host->id);
        host->machine = sim_machine_new(world->sim, REACTORS);
        host->stores = kv_memory_world_new();
        host->kv = kv_memory_provider(host->stores);
        sim_machine_set_names(host->machine, host->name);
        struct member member = {.node_id = host->id};
        snprintf(member.address, sizeof member.address, "%s:9100", host->name);
        world->members.of[world->members.count++] = member;
    }
    for (unsigned i = 0; i < CLIENTS; i++)
        snprintf(world->keys[i].name, sizeof world->keys[i].name, "key-%u", i);
    return world;
}

static bool all_ended(void *context)
{
    const struct world *world = context;
    for (uint32_t i = 0; i < world->host_count; i++)
        if (world->hosts[i].running)
            return false;
    return true;
}

static void run_until(struct world *world, bool (*done)(void *context), uint64_t seconds,
                      const char *what)
{
    if (!sim_run(world->sim, done, world, sim_now_ns(world->sim) + seconds * SECOND_NS))
        die(world, what, NULL);
}

static void world_free(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        world->hosts[i].stopping = true;
    run_until(world, all_ended, 100, "the hosts do not end");
    sim_free(world->sim);
    for (uint32_t i = 0; i < world->host_count; i++)
        kv_memory_world_free(world->hosts[i].stores);
    mem_free(world);
}

static bool has_bucket(void *context)
{
    return ((struct world *)context)->bucket_id != 0;
}

static bool clients_ended(void *context)
{
    return ((struct world *)context)->clients_running == 0;
}

/* Of two hosts the first has its voters on its drives. */
static uint32_t replicas_of(const struct world *world, const struct host *host)
{
    return world->host_count == 2 && host->id == 1 ? DRIVES : 1;
}

/* Each host serves and has one replica, a member that has all there is. */
static bool is_whole(void *context)
{
    const struct world *world = context;
    uint64_t applied = 0;
    for (uint32_t i = 0; i < world->host_count; i++) {
        const struct host *host = &world->hosts[i];
        if (!host->serves || !meta_group_ready(host->group) ||
            host->group->replica_count != replicas_of(world, host) ||
            !host->group->reconciler->settled)
            return false;
        const struct meta_server *server = host->group->replicas[0];
        if (server->failed || (i > 0 && server->applied != applied) ||
            !raft_membership_has(raft_membership_get(server->raft, NULL),
                                 server->options.replica_id))
            return false;
        applied = server->applied;
    }
    return true;
}

static void check_replicas(const struct world *world)
{
    static const uint32_t voters[HOSTS_MAX + 1] = {0, 1, 1, 3, 3, 5};
    const struct meta_server *first = world->hosts[0].group->replicas[0];
    const struct raft_membership *m = raft_membership_get(first->raft, NULL);
    check(world, m->voter_count == voters[world->host_count] && m->old_voter_count == 0,
          "voters do not follow the hosts");
    uint32_t replicas = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        replicas += replicas_of(world, &world->hosts[i]);
    check(world, m->voter_count + m->learner_count == replicas, "replicas that are over");
    for (uint32_t i = 1; i < world->host_count; i++)
        check(world, world->hosts[i].group->replicas[0]->position.hash == first->position.hash,
              "states differ"); /* I10 */
}

/* Of hosts with a replica that was set aside as diverged; only `host` may have one. */
static uint32_t count_diverged(const struct world *world, const struct host *host)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < world->host_count; i++) {
        AUTO_VALUE(bytes) disk = {.max = 1 << 20};
        sim_describe_disk(world->hosts[i].machine, &disk);
        bytes_append_byte(&disk, 0);
        bool has = strstr((const char *)disk.data, "meta.diverged-") != NULL;
        check(world, !has || &world->hosts[i] == host, "a sound replica was set aside");
        count += has;
    }
    return count;
}

/* --- faults --- */

/* Those that stopped in order are started again. */
static void run_for(struct world *world, uint64_t ns)
{
    (void)sim_run(world->sim, clients_ended, world, sim_now_ns(world->sim) + ns);
    for (uint32_t i = 0; i < world->host_count; i++)
        if (!world->hosts[i].running)
            host_start(&world->hosts[i]);
}

/* A host that stands still stops only later. */
static bool stops_ended(void *context)
{
    const struct world *world = context;
    for (uint32_t i = 0; i < world->host_count; i++)
        if (world->hosts[i].running && world->hosts[i].stopping)
            return false;
    return true;
}

static void link_both(struct host *a, struct host *b, uint64_t until_ns, bool one_way)
{
    struct sim_link link = {.cut_until_ns = until_ns};
    sim_set_link(a->machine, b->machine, &link);
    if (!one_way)
        sim_set_link(b->machine, a->machine, &link);
}

static void cut_off(struct world *world, struct host *host, bool one_way)
{
    uint64_t until_ns = sim_now_ns(world->sim) + draw(world, 20 * SECOND_NS);
    for (uint32_t i = 0; i < world->host_count; i++)
        if (&world->hosts[i] != host)
            link_both(host, &world->hosts[i], until_ns, one_way);
}

static void empty(struct world *world, struct host *host)
{
    run_for(world, 15 * SECOND_NS);
    run_until(world, is_whole, 400, "the hosts are not whole before one is emptied");
    host->serves = false;
    sim_power_cut(host->machine);
    kv_memory_crash(host->stores, oldest, NULL);
    kv_memory_world_free(host->stores);
    host->stores = kv_memory_world_new();
    host->kv = kv_memory_provider(host->stores);
    sim_power_on(host->machine);
}

struct wipe {
    bool done;
};

static void wipe_fiber(struct io *io, void *argument)
{
    struct wipe *wipe = argument;
    char path[32];
    for (unsigned i = 0; i < DRIVES; i++) {
        drive_path(i, "", path);
        (void)io_remove_tree(io, path);
    }
    wipe->done = true;
}

static bool is_wiped(void *context)
{
    return ((struct wipe *)context)->done;
}

static void inject(struct world *world)
{
    struct host *host = some_host(world);
    struct wipe wipe = {0};
    switch (draw(world, 6)) {
    case 0:
        cut_off(world, host, false);
        return;
    case 1:
        cut_off(world, host, true);
        return;
    case 2:
        sim_pause(host->machine, sim_now_ns(world->sim) + draw(world, 10 * SECOND_NS));
        return;
    case 3: /* in order */
        host->stopping = true;
        return;
    case 4:
        if (world->host_count == 2)
            host = &world->hosts[1]; /* the first one alone has voters */
        empty(world, host);
        check(world, sim_spawn(host->machine, 0, wipe_fiber, &wipe) == OK, "no fiber");
        check(world, sim_run(world->sim, is_wiped, &wipe, sim_now_ns(world->sim) + SECOND_NS),
              "drives are not emptied");
        break;
    default: /* the rest of the draws */
        host->serves = false;
        host_cut(host);
    }
    host_start(host);
}

static struct world *begin(uint64_t seed, uint32_t host_count)
{
    struct world *world = world_new(seed, host_count);
    for (uint32_t i = 0; i < host_count; i++)
        host_start(&world->hosts[i]);
    check(world, sim_spawn(world->outside, 0, clients_fiber, world) == OK, "no fiber");
    run_until(world, has_bucket, 100, "no bucket");
    return world;
}

static void live(uint64_t seed, uint32_t host_count)
{
    struct world *world = begin(seed, host_count);
    for (unsigned i = 0; i < FAULTS; i++) {
        run_for(world, draw(world, 8 * SECOND_NS));
        inject(world);
    }
    static const struct sim_link open = {0};
    for (uint32_t i = 0; i < host_count; i++) {
        sim_set_link(world->hosts[i].machine, NULL, &open);
        sim_set_link(NULL, world->hosts[i].machine, &open);
    }
    run_until(world, stops_ended, 100, "a host does not stop");
    run_for(world, SECOND_NS);
    run_until(world, is_whole, 400, "the hosts are not whole in the end");
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    run_until(world, is_whole, 100, "the hosts do not stay whole");
    check_replicas(world);
    check(world, count_diverged(world, NULL) == 0, "a replica was taken for diverged");
    fprintf(stderr,
            "seed %" PRIu64 ": %" PRIu64 " acknowledged, %" PRIu64 " unknown, %" PRIu64
            " refused, %" PRIu64 " reads\n",
            seed, world->acknowledged, world->unknown, world->refused, world->reads);
    world_free(world);
}

static void no_acknowledged_write_is_lost_on_any_host(void **state)
{
    (void)state;
    static const uint32_t counts[8] = {3, 2, 3, 5, 3, 4, 3, 3};
    SEEDS_EACH (seed, 12)
        live(seed, counts[seed % 8]);
}

/* Each is answered in a few round trips and writes to a drive, wherever it is asked. */
static void every_host_answers_at_once(void **state)
{
    (void)state;
    for (uint32_t count = 2; count <= HOSTS_MAX; count += SEEDS_SHARE) {
        struct world *world = begin(count, count);
        run_until(world, is_whole, 100, "the hosts do not become whole");
        uint64_t refused = world->refused;
        uint64_t before = world->acknowledged + world->reads;
        (void)sim_run(world->sim, clients_ended, world, sim_now_ns(world->sim) + 10 * SECOND_NS);
        assert_true(world->acknowledged + world->reads - before > 1000);
        assert_int_equal(world->refused, refused);
        world->faults_over = true;
        run_until(world, clients_ended, 100, "clients do not end");
        world_free(world);
    }
}

/* --- a leader that applies slowly (I7) --- */

struct race {
    struct world *world;
    unsigned running, changes_seen;
};

static void do_nothing(struct lane *lane, void *argument)
{
    (void)lane, (void)argument;
}

static void occupy_apply_lane(struct io *io, void *argument)
{
    struct race *race = argument;
    struct lane *lane = race->world->hosts[0].group->replicas[0]->apply_lane;
    while (race->changes_seen < RACE_CHANGES)
        check(race->world, lane_run(io, lane, do_nothing, NULL) == OK, "the lane is closed");
    race->running--;
}

static void write_rising_values(struct io *io, void *argument)
{
    struct race *race = argument;
    for (uint64_t value = 1; race->changes_seen < RACE_CHANGES; value++)
        check(race->world,
              put_value(io, &race->world->hosts[0], SLICE_LITERAL("race"), value) == OK,
              "a write fails");
    race->running--;
}

static void read_on_each_host_in_turn(struct io *io, void *argument)
{
    struct race *race = argument;
    const struct key key = {.name = "race"};
    uint64_t newest = 0;
    for (unsigned turn = 0; race->changes_seen < RACE_CHANGES; turn++) {
        struct operation read = {.host = &race->world->hosts[turn % 2], .key = &key};
        call_host(io, &read);
        check(race->world, read.err == OK, "a read fails");
        check(race->world, read.value >= newest, "a read returns an older value than the last");
        race->changes_seen += read.value > newest;
        newest = read.value;
    }
    race->running--;
}

static void join_race(struct race *race, struct sim_machine *machine,
                      void (*fiber)(struct io *io, void *argument))
{
    race->running++;
    check(race->world, sim_spawn(machine, 0, fiber, race) == OK, "no fiber");
}

static bool race_ended(void *context)
{
    return ((struct race *)context)->running == 0;
}

/* The first of two hosts holds the quorum, so it reads its state without asking anybody. */
static void a_follower_shows_nothing_that_the_leader_has_yet_to_apply(void **state)
{
    (void)state;
    struct world *world = begin(7, 2);
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    run_until(world, is_whole, 100, "the hosts do not become whole");
    struct race race = {.world = world};
    for (unsigned i = 0; i < RACE_LANE_USERS; i++)
        join_race(&race, world->hosts[0].machine, occupy_apply_lane);
    join_race(&race, world->hosts[0].machine, write_rising_values);
    join_race(&race, world->outside, read_on_each_host_in_turn);
    assert_true(sim_run(world->sim, race_ended, &race, sim_now_ns(world->sim) + 100 * SECOND_NS));
    world_free(world);
}

/* --- states that differ (I10) --- */

static void the_majority_decides_which_state_is_right(void **state)
{
    (void)state;
    /* A letter is a hash: in upper case of a voter, in lower case of a learner. The first leads.
     * Verdicts: = agreed, + prevails, - outvoted, u undecided. */
    static const struct {
        const char *votes, *verdicts;
        bool all_voted;
    } cases[] = {
        {"AAA", "===", true},     {"AAB", "++-", true},  {"BAA", "-++", true},
        {"ABC", "uuu", true},     {"AB", "uu", true},    {"AB", "uu", false},
        {"Ab", "+-", true},       {"Ab", "uu", false},   {"Abb", "-++", true},
        {"AABb", "uuu-", true},   {"AAB", "++-", false}, {"AAABC", "+++--", true},
        {"AABBC", "uuuuu", true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct hash_vote votes[HOSTS_MAX];
        char verdicts[HOSTS_MAX + 1] = "";
        uint32_t count = (uint32_t)strlen(cases[i].votes);
        for (uint32_t j = 0; j < count; j++)
            votes[j] = (struct hash_vote){.hash = (uint64_t)cases[i].votes[j] % 32,
                                          .leads = j == 0,
                                          .is_voter = cases[i].votes[j] < 'a'};
        for (uint32_t j = 0; j < count; j++)
            verdicts[j] = "=+-u"[hash_judge(votes, count, &votes[j], cases[i].all_voted)];
        assert_string_equal(verdicts, cases[i].verdicts);
    }
}

static void a_history_forgets_what_it_has_overwritten(void **state)
{
    (void)state;
    struct hash_history *history = mem_new(struct hash_history);
    uint64_t hash = 0;
    assert_false(hash_history_find(history, 0, &hash));
    for (uint64_t index = 100; index <= 100 + HASH_HISTORY_ENTRIES; index++) {
        hash_history_add(history, index, 7 * index);
        assert_false(hash_history_find(history, 99, &hash));
        assert_false(hash_history_find(history, index + 1, &hash));
    }
    assert_false(hash_history_find(history, 100, &hash));
    assert_true(hash_history_find(history, 101, &hash));
    assert_int_equal(hash, 707);
    mem_free(history);
}

static void lose_row_on_lane(struct lane *lane, void *argument)
{
    const struct host *host = argument;
    struct kv *kv = host->group->replicas[0]->kv;
    struct row_key key = row_key_current(host->world->bucket_id, SLICE_LITERAL("victim"));
    AUTO(kv_batch) batch = kv_batch_new(kv);
    kv_batch_delete(batch, row_key_slice(&key));
    check(host->world, kv_write(lane, kv, batch) == OK, "the row stays");
}

/* The store loses a row, so the next write of that key does something else there. */
static void diverge_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    uint64_t value = 0;
    /* An entry reads the rows of the last two batches before the store. */
    check(host->world,
          put_value(io, host, SLICE_LITERAL("victim"), 1) == OK &&
              put_value(io, host, SLICE_LITERAL("padding"), 1) == OK &&
              put_value(io, host, SLICE_LITERAL("padding"), 2) == OK &&
              get_value(io, host, SLICE_LITERAL("victim"), &value) == OK &&
              lane_run(io, host->group->replicas[0]->apply_lane, lose_row_on_lane, host) == OK &&
              put_value(io, host, SLICE_LITERAL("victim"), 2) == OK,
          "the state does not diverge");
}

static void pass_seconds(struct world *world, uint64_t seconds)
{
    (void)sim_run(world->sim, clients_ended, world, sim_now_ns(world->sim) + seconds * SECOND_NS);
}

static int64_t disputed(const struct host *host)
{
    struct metrics *metrics = host->group->reconciler->options.metrics;
    return gauge_value(metrics_gauge(metrics, "shale_meta_hash_disputed", NULL, ""));
}

static struct host *host_after_leader(struct world *world, uint32_t distance)
{
    uint64_t leader = meta_group_leading_host(world->hosts[0].group);
    return &world->hosts[(leader - 1 + distance) % world->host_count];
}

static void end_divergence(struct world *world, const struct host *faulty)
{
    pass_seconds(world, 5);
    assert_int_equal(count_diverged(world, faulty), 1);
    run_until(world, is_whole, 100, "the diverged replica is not replaced");
    pass_seconds(world, 5);
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    run_until(world, is_whole, 100, "the hosts do not stay whole");
    check_replicas(world);
    assert_int_equal(count_diverged(world, faulty), 1);
    for (uint32_t i = 0; i < world->host_count; i++)
        assert_int_equal(disputed(&world->hosts[i]), 0);
    world_free(world);
}

static void a_diverged_leader_or_follower_is_set_aside_and_replaced(void **state)
{
    (void)state;
    for (uint32_t distance = 0; distance < 2; distance++) {
        struct world *world = begin(1 + distance, 3);
        run_until(world, is_whole, 100, "the hosts do not become whole");
        struct host *faulty = host_after_leader(world, distance);
        check(world, sim_spawn(faulty->machine, 0, diverge_fiber, faulty) == OK, "no fiber");
        end_divergence(world, faulty);
    }
}

/* The leader is the faulty one, so siding with it would spread the damage. */
static void nobody_yields_until_a_majority_has_voted(void **state)
{
    (void)state;
    struct world *world = begin(3, 3);
    run_until(world, is_whole, 100, "the hosts do not become whole");
    struct host *faulty = host_after_leader(world, 0);
    struct host *sound = host_after_leader(world, 1);
    struct host *mute = host_after_leader(world, 2);
    mute->withholds_hashes = true;
    check(world, sim_spawn(faulty->machine, 0, diverge_fiber, faulty) == OK, "no fiber");
    pass_seconds(world, 8);
    assert_int_equal(count_diverged(world, faulty), 0);
    assert_true(disputed(faulty) == 1 && disputed(sound) == 1);
    mute->withholds_hashes = false;
    end_divergence(world, faulty);
}

/* --- stopping without a quorum --- */

static void write_without_deadline(struct io *io, void *argument)
{
    struct operation *operation = argument;
    (void)io_set_deadline(io, UINT64_MAX);
    operation->err = put_value(io, operation->host, SLICE_LITERAL("last"), 1);
}

static bool only_one_serves(void *context)
{
    const struct world *world = context;
    uint32_t running = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        running += world->hosts[i].running;
    return running == 1;
}

static void a_stopping_host_does_not_wait_for_a_write_that_has_no_quorum(void **state)
{
    (void)state;
    struct world *world = begin(5, 3);
    run_until(world, is_whole, 100, "the hosts do not become whole");
    struct host *followers[] = {host_after_leader(world, 1), host_after_leader(world, 2)};
    struct operation write = {.host = host_after_leader(world, 0), .err = ERR_BUSY};
    followers[0]->stopping = followers[1]->stopping = true;
    run_until(world, only_one_serves, 100, "the followers do not stop");
    check(world, sim_spawn(write.host->machine, 0, write_without_deadline, &write) == OK,
          "no fiber");
    pass_seconds(world, 15);
    assert_int_equal(write.err, ERR_BUSY); /* a host that keeps running keeps waiting */
    meta_group_begin_stop(write.host->group);
    pass_seconds(world, 2);
    assert_int_equal(write.err, ERR_OUTCOME_UNKNOWN);

    host_start(followers[0]);
    host_start(followers[1]);
    run_until(world, is_whole, 100, "the followers do not return"); /* a start cannot be stopped */
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    world_free(world);
}

static void a_stopping_learner_does_not_wait_for_a_leader_that_is_gone(void **state)
{
    (void)state;
    struct world *world = begin(6, 4);
    run_until(world, is_whole, 100, "the hosts do not become whole");
    struct operation write = {.err = ERR_BUSY};
    for (uint32_t i = 0; i < world->host_count; i++) {
        const struct meta_server *server = world->hosts[i].group->replicas[0];
        world->hosts[i].stopping = raft_membership_is_voter(raft_membership_get(server->raft, NULL),
                                                            server->options.replica_id);
        if (!world->hosts[i].stopping)
            write.host = &world->hosts[i];
    }
    run_until(world, only_one_serves, 100, "the voters do not stop");
    check(world, sim_spawn(write.host->machine, 0, write_without_deadline, &write) == OK,
          "no fiber");
    meta_group_begin_stop(write.host->group);
    pass_seconds(world, 10);
    assert_true(write.err == ERR_NOT_LEADER || write.err == ERR_OUTCOME_UNKNOWN);

    for (uint32_t i = 0; i < world->host_count; i++) {
        if (!world->hosts[i].running)
            host_start(&world->hosts[i]);
    }
    run_until(world, is_whole, 100, "the voters do not return"); /* a start cannot be stopped */
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    world_free(world);
}

/* The leader steps down without its quorum, but its host stays and answers heartbeats. */
static void a_learner_does_not_wait_for_a_leader_that_stepped_down(void **state)
{
    (void)state;
    struct world *world = begin(6, 4);
    run_until(world, is_whole, 100, "the hosts do not become whole");
    struct operation write = {.err = ERR_BUSY};
    const struct host *leader = host_after_leader(world, 0);
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct host *host = &world->hosts[i];
        const struct meta_server *server = host->group->replicas[0];
        if (!raft_membership_is_voter(raft_membership_get(server->raft, NULL),
                                      server->options.replica_id))
            write.host = host;
        else
            host->stopping = host != leader;
    }
    run_until(world, stops_ended, 100, "the followers do not stop");
    pass_seconds(world, 12);
    check(world, sim_spawn(write.host->machine, 0, write_without_deadline, &write) == OK,
          "no fiber");
    pass_seconds(world, 1);
    assert_int_equal(write.err, ERR_NOT_LEADER);

    for (uint32_t i = 0; i < world->host_count; i++) {
        if (!world->hosts[i].running)
            host_start(&world->hosts[i]);
    }
    run_until(world, is_whole, 100, "the voters do not return"); /* a start cannot be stopped */
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    world_free(world);
}

/* Followers whose drives hang still answer heartbeats, so the leader stays. */
static void a_stopping_host_does_not_wait_for_a_leader_that_commits_nothing(void **state)
{
    (void)state;
    struct world *world = begin(5, 3);
    run_until(world, is_whole, 100, "the hosts do not become whole");
    struct host *followers[] = {host_after_leader(world, 1), host_after_leader(world, 2)};
    struct operation write = {.host = host_after_leader(world, 0), .err = ERR_BUSY};
    const struct sim_fault hangs = {.prefix = "/", .latency_ns = 40 * SECOND_NS};
    sim_set_fault(followers[0]->machine, &hangs);
    sim_set_fault(followers[1]->machine, &hangs);
    check(world, sim_spawn(write.host->machine, 0, write_without_deadline, &write) == OK,
          "no fiber");
    meta_group_begin_stop(write.host->group);
    pass_seconds(world, 10);
    assert_int_equal(write.err, ERR_BUSY); /* it may only be slow */
    pass_seconds(world, 7);
    assert_int_equal(write.err, ERR_OUTCOME_UNKNOWN);

    sim_clear_faults(followers[0]->machine);
    sim_clear_faults(followers[1]->machine);
    world->faults_over = true;
    run_until(world, clients_ended, 200, "clients do not end");
    world_free(world);
}

/* No replica is left on that host that could apply the write, and so tell its result. */
static void a_write_is_answered_although_the_only_drive_of_the_leader_fails(void **state)
{
    (void)state;
    struct world *world = begin(5, 3);
    run_until(world, is_whole, 100, "the hosts do not become whole");
    struct operation write = {.host = host_after_leader(world, 0), .err = ERR_BUSY};
    sim_set_fault(write.host->machine, &(struct sim_fault){.prefix = "/", .write_fails = true});
    check(world, sim_spawn(write.host->machine, 0, write_without_deadline, &write) == OK,
          "no fiber");
    pass_seconds(world, 10);
    assert_int_equal(write.err, OK);

    sim_clear_faults(write.host->machine);
    world->faults_over = true;
    run_until(world, clients_ended, 200, "clients do not end");
    world_free(world);
}

static bool first_has_a_forwarded_write(void *context)
{
    const struct world *world = context;
    return !list_empty(&world->hosts[0].group->foreign);
}

/* The only voter never steps down, and commits nothing that its learner lacks. */
static void a_stopping_leader_does_not_wait_for_a_forwarded_write(void **state)
{
    (void)state;
    struct world *world = begin(7, 2);
    run_until(world, is_whole, 100, "the hosts do not become whole");
    sim_set_link(world->hosts[0].machine, world->hosts[1].machine,
                 &(struct sim_link){.latency_ns = 300 * IO_NS_PER_MS});
    run_until(world, first_has_a_forwarded_write, 100, "no write is forwarded");
    world->hosts[0].stopping = true;
    run_until(world, only_one_serves, 30, "the leader does not stop");

    link_both(&world->hosts[0], &world->hosts[1], 0, false);
    host_start(&world->hosts[0]);
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    world_free(world);
}

/* --- queries (I74) --- */

struct step {
    struct host *host;
    void (*fn)(struct io *io, struct host *host);
    unsigned running;
};

static void step_fiber(struct io *io, void *argument)
{
    struct step *step = argument;
    step->fn(io, step->host);
    step->running--;
}

static bool step_ended(void *context)
{
    return ((struct step *)context)->running == 0;
}

/* On `count` fibers of the host's home reactor. */
static void run_step(struct host *host, void (*fn)(struct io *io, struct host *host),
                     unsigned count)
{
    struct step step = {.host = host, .fn = fn, .running = count};
    struct sim *sim = host->world->sim;
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(sim_spawn(host->machine, 0, step_fiber, &step), OK);
    assert_true(sim_run(sim, step_ended, &step, sim_now_ns(sim) + 100 * SECOND_NS));
}

/* Three idle hosts that encode their queries. */
static struct world *begin_queries(struct host **out_leader, struct host **out_follower)
{
    struct world *world = begin(3, 3);
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    run_until(world, is_whole, 100, "the hosts do not become whole");
    uint64_t leader = meta_group_leading_host(world->hosts[0].group);
    *out_leader = &world->hosts[leader - 1];
    *out_follower = &world->hosts[leader % 3];
    return world;
}

static void write_news(struct io *io, struct host *host)
{
    check(host->world, put_value(io, host, SLICE_LITERAL("news"), 1) == OK, "a write fails");
}

/* The verdict on the request, or else the error of its query. */
static enum err ask_for_news(struct io *io, struct host *host)
{
    struct object_find_query query = {.bucket_id = host->world->bucket_id,
                                      .key = SLICE_LITERAL("news")};
    AUTO_VALUE(bytes) request = {.max = 256};
    AUTO_VALUE(bytes) fields = {.max = 256};
    AUTO_VALUE(bytes) reply = {.max = META_REQUEST_BYTES_MAX};
    TRY(query_encode(&object_find_query, &query, &request));
    struct codec codec = codec_writer(&fields);
    remote_queries_walk(&codec,
                        &(struct remote_queries){.count = 1, .of = {bytes_slice(&request)}});
    (void)io_set_deadline(io, io_now_ns(io) + 3 * SECOND_NS);
    TRY(group_serve_queries(io, host->group, bytes_slice(&fields), &reply));
    struct remote_query_results results;
    codec = codec_reader(bytes_slice(&reply));
    remote_query_results_walk(&codec, &results);
    TRY(codec_finish(&codec, "results"));
    return results.of[0].err;
}

static void expect_no_answer(struct io *io, struct host *host)
{
    check(host->world, meta_err_passes(ask_for_news(io, host)), "a stale replica answers a query");
}

static void expect_news(struct io *io, struct host *host)
{
    check(host->world, ask_for_news(io, host) == OK, "a follower does not answer a query");
}

static void a_replica_that_is_cut_off_answers_no_query(void **state)
{
    (void)state;
    struct host *leader = NULL;
    struct host *follower = NULL;
    struct world *world = begin_queries(&leader, &follower);
    uint64_t until_ns = sim_now_ns(world->sim) + 8 * SECOND_NS;
    for (uint32_t i = 0; i < world->host_count; i++)
        if (&world->hosts[i] != follower)
            link_both(follower, &world->hosts[i], until_ns, false);
    run_step(leader, write_news, 1);
    run_step(follower, expect_no_answer, 1);
    run_until(world, is_whole, 100, "the hosts do not become whole again");
    run_step(follower, expect_news, 1);
    world_free(world);
}

static void expect_no_read(struct io *io, struct host *host)
{
    AUTO(object) object = NULL;
    (void)io_set_deadline(io, io_now_ns(io) + SECOND_NS);
    enum err err = meta_object_find(io, host->client, host->world->bucket_id, SLICE_LITERAL("news"),
                                    false, &object);
    check(host->world, meta_err_passes(err), "a minority answers a read");
}

/* The follower's question confirms the leader, but two of five are no quorum. */
static void a_leader_and_one_of_four_followers_answer_no_read(void **state)
{
    (void)state;
    struct world *world = begin(1, 5);
    world->faults_over = true;
    run_until(world, clients_ended, 100, "clients do not end");
    run_until(world, is_whole, 100, "the hosts do not become whole");
    uint64_t leader = meta_group_leading_host(world->hosts[0].group) - 1;
    uint64_t until_ns = sim_now_ns(world->sim) + 8 * SECOND_NS;
    for (uint32_t inside = 0; inside < 2; inside++)
        for (uint32_t outside = 2; outside < 5; outside++)
            link_both(&world->hosts[(leader + inside) % 5], &world->hosts[(leader + outside) % 5],
                      until_ns, false);
    run_step(&world->hosts[(leader + 1) % 5], expect_no_read, 1);
    pass_seconds(world, 8);
    run_until(world, is_whole, 100, "the hosts do not become whole again");
    world_free(world);
}

static void read_news(struct io *io, struct host *host)
{
    uint64_t value = 0;
    check(host->world, get_value(io, host, SLICE_LITERAL("news"), &value) == OK, "a read fails");
    check(host->world, value == 1, "a read returns another value");
}

static void concurrent_queries_share_requests_and_outlast_the_leader(void **state)
{
    (void)state;
    enum { READS = 200 };
    struct host *leader = NULL;
    struct host *follower = NULL;
    struct world *world = begin_queries(&leader, &follower);
    run_step(leader, write_news, 1);
    uint64_t queries = counter_value(follower->group->remote_queries_total);
    uint64_t requests = counter_value(follower->group->query_requests_total);
    run_step(follower, read_news, READS);
    assert_int_equal(counter_value(follower->group->remote_queries_total) - queries, READS);
    assert_in_range(counter_value(follower->group->query_requests_total) - requests, 4, READS / 4);

    sim_pause(leader->machine, sim_now_ns(world->sim) + 60 * SECOND_NS);
    uint64_t paused_ns = sim_now_ns(world->sim);
    run_step(follower, read_news, READS);
    assert_true(sim_now_ns(world->sim) - paused_ns < 5 * SECOND_NS);
    world_free(world);
}

enum { POLICIES = 2 * REMOTE_QUERY_PAGE_BYTES / META_ACCESS_VALUE_BYTES_MAX + 1 };

static void write_policies(struct io *io, struct host *host)
{
    static uint8_t value[META_ACCESS_VALUE_BYTES_MAX];
    for (unsigned i = 1; i <= POLICIES; i++) {
        memset(value, (int)i, sizeof value);
        check(host->world,
              meta_access_put(io, host->client, ACCESS_POLICY, slice_of(value, 1),
                              slice_of(value, sizeof value)) == OK,
              "a write fails");
    }
}

static void list_policies(struct io *io, struct host *host)
{
    AUTO(access_page) page = NULL;
    enum err err = meta_access_list(io, host->client, ACCESS_POLICY, slice_of(NULL, 0), &page);
    check(host->world, err == OK && page->count == POLICIES, "a listing fails");
    for (unsigned i = 0; i < POLICIES; i++) {
        struct slice value = page->records[i].value;
        check(host->world,
              value.bytes == META_ACCESS_VALUE_BYTES_MAX && value.data[0] == i + 1 &&
                  memcmp(value.data, value.data + 1, value.bytes - 1) == 0,
              "a listing has another value");
    }
}

static void a_large_result_arrives_in_pages(void **state)
{
    (void)state;
    struct host *leader = NULL;
    struct host *follower = NULL;
    struct world *world = begin_queries(&leader, &follower);
    run_step(leader, write_policies, 1);
    uint64_t queries = counter_value(follower->group->remote_queries_total);
    run_step(follower, list_policies, 3);
    assert_int_equal(counter_value(follower->group->remote_queries_total) - queries, 3);
    assert_true(list_empty(&leader->group->paged_results));
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_shows_nothing_that_the_leader_has_yet_to_apply),
        cmocka_unit_test(the_majority_decides_which_state_is_right),
        cmocka_unit_test(a_history_forgets_what_it_has_overwritten),
        cmocka_unit_test(a_diverged_leader_or_follower_is_set_aside_and_replaced),
        cmocka_unit_test(nobody_yields_until_a_majority_has_voted),
        cmocka_unit_test(a_stopping_host_does_not_wait_for_a_write_that_has_no_quorum),
        cmocka_unit_test(a_stopping_learner_does_not_wait_for_a_leader_that_is_gone),
        cmocka_unit_test(a_learner_does_not_wait_for_a_leader_that_stepped_down),
        cmocka_unit_test(a_stopping_host_does_not_wait_for_a_leader_that_commits_nothing),
        cmocka_unit_test(a_write_is_answered_although_the_only_drive_of_the_leader_fails),
        cmocka_unit_test(a_stopping_leader_does_not_wait_for_a_forwarded_write),
        cmocka_unit_test(a_leader_and_one_of_four_followers_answer_no_read),
        cmocka_unit_test(a_replica_that_is_cut_off_answers_no_query),
        cmocka_unit_test(concurrent_queries_share_requests_and_outlast_the_leader),
        cmocka_unit_test(a_large_result_arrives_in_pages),
        cmocka_unit_test(every_host_answers_at_once),
        cmocka_unit_test(no_acknowledged_write_is_lost_on_any_host),
    };
    cmocka_set_test_filter(getenv("SHALE_TEST")); /* NULL: all */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
