/* See sim_packing.h. */
#include "sim_packing.h"

#include "base/mem.h"
#include "meta/pack.h"
#include "meta/ranges.h"
#include "meta/voters.h"
#include "node/purge.h"
#include "storaged/topology.h"

#include <stdio.h>

enum { PACKING_KEYS = 40, BURST_MAX = 30, REST_MS_MAX = 2500, PATIENCE_S = 120 };

struct client {
    struct world *world;
    struct key keys[PACKING_KEYS];
};

/* With fewer than three hosts, the default would leave everything inline. */
struct pack_options packing_options(const struct world *world)
{
    /* With fast drives, four of five hosts have ordinary ones, and tolerate less than voters. */
    bool is_less_safe = world->list.count < 3 || (world->has_tiers && world->list.count == 5);
    return (struct pack_options){
        .mode = is_less_safe ? PACK_MODE_ALWAYS : PACK_MODE_AUTO, .delay_s = 1, .bytes_min = 1};
}

uint32_t packing_draw_bytes(struct world *world)
{
    return (uint32_t)draw(world, META_INLINE_BYTES_MAX + 1);
}

uint64_t packing_count(const struct world *world)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < world->host_count; i++)
        count += counter_value(
            metrics_counter(world->hosts[i].metrics, "shale_packed_objects_total", NULL, ""));
    return count;
}

/* A copy that takes long reports its failure after the status line. */
static void inspect_copy(struct operation *operation, const struct memory_exchange *memory)
{
    if (operation->context != NULL && operation->status == 200 && memory->answer.bytes > 0 &&
        memmem(memory->answer.data, memory->answer.bytes, "<Error>", strlen("<Error>")) != NULL)
        operation->status = 0;
}

static void copy_key(struct io *io, struct world *world, const struct key *source, struct key *key)
{
    struct operation operation = {.host = some_host(world),
                                  .context = key,
                                  .request = {.method = "PUT",
                                              .target = key->target,
                                              .headers = {{"x-amz-copy-source", source->target}}}};
    if (source == key || source->content.seed == 0 || source->unknown_count > 0 ||
        operation.host->node == NULL)
        return;
    operation_run(io, &operation);
    if (operation.status == 404)
        die(world, "acknowledged object lost", source->target);
    (void)key_note_outcome(world, key, operation.status, source->content);
}

static void act(struct io *io, struct client *client)
{
    struct world *world = client->world;
    struct key *key = &client->keys[draw(world, PACKING_KEYS)];
    struct content content = {
        .seed = ++world->next_seed, .bytes = packing_draw_bytes(world), .is_named = true};
    uint64_t choice = key->unknown_count == UNKNOWN_MAX ? UINT64_MAX : draw(world, 10);
    if (choice < 3)
        (void)key_write(io, some_host(world), key, content);
    else if (choice < 4)
        (void)key_write(io, some_host(world), key, (struct content){0});
    else if (choice < 5)
        copy_key(io, world, &client->keys[draw(world, PACKING_KEYS)], key);
    else
        (void)key_read(io, some_host(world), key);
}

static void request_purge(struct io *io, void *argument)
{
    struct host *host = argument;
    struct node *node = host_acquire_node(io, host);
    if (node == NULL)
        return;
    (void)node_purge_request(io, node); /* the host may be stopping */
    host_release_node(io, host);
}

static void purge(struct io *io, struct host *host)
{
    if (host->node != NULL)
        io_call(io, sim_machine_io(host->machine, 0), request_purge, host);
}

struct queue_check {
    struct host *host;
    bool is_empty;
};

/* A replaced drive can leave three hosts at 1+2, which takes as much space as the replicas. */
static bool leaves_objects_inline(const struct world *world, struct node *node)
{
    struct redundancy profile = storage_policy(node_storage(node)).profile;
    struct meta_voters voters;
    meta_group_voters(node_meta(node), &voters);
    return packing_options(world).mode == PACK_MODE_AUTO && profile.data_shards == 1 &&
           1U + profile.parity_shards >= voters.wanted;
}

static void check_queues(struct io *io, void *argument)
{
    struct queue_check *check = argument;
    struct bucket bucket;
    AUTO(range_directory) directory = NULL;
    struct node *node = host_acquire_node(io, check->host);
    if (node == NULL)
        return;
    struct meta_client *meta = node_meta_client(node);
    bool stays_inline = leaves_objects_inline(check->host->world, node);
    check->is_empty = meta_bucket_find(io, meta, SLICE_LITERAL("packs"), &bucket) == OK &&
                      meta_ranges_list(io, meta, &directory) == OK;
    for (unsigned i = 0; check->is_empty && i < 2 * directory->count; i++) {
        AUTO(pack_queue_page) page = NULL;
        struct key_position from = key_bound_position(&directory->entries[i / 2].range.start);
        struct pack_queue_position start = {.repack = i % 2 == 1, .bucket_id = bucket.id};
        if (!start.repack && stays_inline)
            continue;
        if (from.bucket_id == bucket.id)
            start.key = from.key;
        check->is_empty = meta_pack_queue_list(io, meta, &start, &page) == OK && page->count == 0;
    }
    for (unsigned i = 0; check->is_empty && i < directory->count; i++) {
        struct pack_page stale = {0};
        uint64_t group = directory->entries[i].range.group;
        check->is_empty = meta_packs_list(io, meta, group, PACKS_STALE, stale.last, &stale) == OK &&
                          stale.count == 0;
    }
    host_release_node(io, check->host);
}

static void finish(struct io *io, struct client *client)
{
    struct world *world = client->world;
    uint64_t until_ns = io_now_ns(io) + PATIENCE_S * IO_NS_PER_S;
    struct queue_check check = {0};
    while (!check.is_empty) {
        if (io_now_ns(io) > until_ns)
            die(world, "the pack queues do not become empty, or stale packs remain", "");
        (void)io_sleep_ms(io, 500); /* never canceled here */
        check.host = some_host(world);
        purge(io, check.host);
        io_call(io, sim_machine_io(check.host->machine, 0), check_queues, &check);
    }
    if (packing_count(world) == 0)
        die(world, "nothing was packed", "");
    (void)io_sleep_ms(io, 5000); /* the collector reclaims the packs that were rewritten */
    for (unsigned i = 0; i < PACKING_KEYS; i++) {
        while (!key_read(io, some_host(world), &client->keys[i])) {
            if (io_now_ns(io) > until_ns)
                die(world, "a packed object cannot be read", client->keys[i].target);
            (void)io_sleep_ms(io, 50);
        }
    }
}

void packing_client_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    struct client *client = mem_new(struct client);
    client->world = world;
    world->inspect = inspect_copy;
    for (unsigned i = 0; i < PACKING_KEYS; i++)
        snprintf(client->keys[i].target, sizeof client->keys[i].target, "/packs/%u", i);
    request_insist(io, world, &(struct request){.method = "PUT", .target = "/packs"});
    while (!world->clients_end) {
        for (uint64_t left = draw(world, BURST_MAX); left > 0; left--)
            act(io, client);
        if (draw(world, 3) == 0)
            purge(io, some_host(world));
        (void)io_sleep_ms(io, draw(world, REST_MS_MAX)); /* never canceled here */
        client_await_work(io, world);
    }
    finish(io, client);
    mem_free(client);
    world->clients_running--;
}
