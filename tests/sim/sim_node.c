/* The whole node in the simulator: S3 requests, signed like a client's, against gateway,
 * metadata and storage on a simulated disk, through power cuts, kills and orderly stops at random
 * events or when idle, with disks that fail, fill up or hang in some lives. A last life without
 * faults looks whether nothing is left that no object needs. With several drives (--drives, else
 * the seed decides) some are hurt at random moments, never more at a time than the redundancy
 * bears; at the end everything is whole, and readable with that many drives taken away. Then
 * comes the common ending (sim_ending.h), before which a small drive is filled (sim_filling.h).
 *
 * sim_node [--seeds N] [--base SEED] [--lives N] [--drives N] [--mutant NAME] [--encrypt]
 *          [--slow] [--splits] [--fast] [--verbose]
 *
 * --slow draws a model of hard disks (runtime/sim_hardware.h). --splits gives the keys of each
 * client a key range of their own, while the clients run. With --fast, and in some seeds without
 * it, three or four of eight drives are fast. The bucket then has a fast class, which sometimes
 * changes its tier, and lifecycle moves the objects of the first client out of it. A fast drive is
 * drained in some lives. In some seeds, a drive stays away until the logs are cut.
 *
 * Each key belongs to one client fiber, so what a key may hold is a short list: the last
 * acknowledged state, and the states of requests since then whose outcome nobody was told.
 * Reading a key back must give one of them, bit for bit and with its WRITE_HEADER. 4xx, 503 and 507
 * promise that nothing happened. */
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/pack.h"
#include "meta/ranges.h"
#include "meta/recovery.h"
#include "node/lost_found.h"
#include "node/purge.h"
#include "node/recovery_check.h"
#include "runtime/metric_range.h"
#include "runtime/sim_hardware.h"
#include "runtime/sync.h"
#include "s3/uri.h"
#include "sim_drives.h"
#include "sim_encryption.h"
#include "sim_filling.h"
#include "sim_long_outage.h"
#include "sim_marks.h"
#include "sim_segment.h"
#include "sim_tiers.h"
#include "storaged/server.h"

#include <inttypes.h>

enum {
    READ_SETS = 2,       /* of drives taken away at the end */
    LAST_WRITES = 12,    /* so that the crash of the ending finds open segments */
    OUT_SECONDS = 40,    /* a drive that is away so long is rebuilt */
    TIERS_SECONDS = 600, /* until all blocks are in their tier */
    READY_SECONDS = 60,  /* until reads and writes must succeed */
    /* Longer than the metadata keeps blocks of writers that went away. */
    INTENT_SECONDS = 20 * 60,
};
#define LIFE_NS_MAX (600 * IO_NS_PER_S)
#define AUDIT_NS_MAX (7200 * IO_NS_PER_S)

/* What strikes the disk for some events of a life. */
static const struct sim_fault disk_faults[] = {
    {.prefix = "/data/segments", .read_fails = true},
    {.prefix = "/data/meta/log", .read_fails = true},
    {.prefix = "/data/segments", .write_fails = true},
    {.prefix = "/data/meta/log", .write_fails = true},
    {.prefix = "/data", .write_fails = true},
    {.prefix = "/data/segments", .sync_fails = true},
    {.prefix = "/data/meta/log", .sync_fails = true},
    {.prefix = "/data", .sync_fails = true},
    {.prefix = "/data/segments", .full = true},
    {.prefix = "/data/meta/log", .full = true},
    {.prefix = "/data", .full = true},
    {.prefix = "/data", .latency_ns = 3 * IO_NS_PER_S},
};
enum { DISK_FAULT_COUNT = sizeof disk_faults / sizeof disk_faults[0] };

/* Disks that lie; the run must then fail (tests/tools/disk_mutants.sh). */
static const struct mutant {
    const char *name;
    struct sim_fault fault;
} mutants[] = {
    {"log-write", {.prefix = "/data/meta/log", .durable_ignored = true}},
    {"log-directory", {.prefix = "/data/meta/log", .sync_ignored = true}},
    {"record-write", {.prefix = "/data/segments", .durable_ignored = true}},
    {"segment-directory", {.prefix = "/data/segments", .sync_ignored = true}},
    {"every-sync", {.prefix = "/data", .sync_ignored = true}},
};
enum { MUTANT_COUNT = sizeof mutants / sizeof mutants[0] };

static bool content_matches(const struct content *content, const struct memory_exchange *memory)
{
    struct slice body = bytes_slice(&memory->answer);
    if (!content->exists || content->bytes != body.bytes ||
        content->seed != write_of_response(memory))
        return false;
    uint8_t *expected = mem_alloc(content->bytes + 8);
    body_fill(expected, content->bytes, content->seed);
    bool same = body.bytes == 0 || memcmp(expected, body.data, body.bytes) == 0;
    mem_free(expected);
    return same;
}

/* Serve one signed request. *out_status is 0 when no answer was given. */
static void perform(struct io *io, struct world *world, const struct request *request,
                    struct memory_exchange *memory, unsigned *out_status)
{
    struct requester requester = {.sim = world->sim,
                                  .node = world->host.node,
                                  .signs_body = request->body.bytes % 2 == 1,
                                  .encrypts = world->encrypts,
                                  .verbose = world->verbose};
    request_perform(io, &requester, request, memory, out_status);
    bool allowed = *out_status < 500 || *out_status == 503 || *out_status == 507;
    /* Two of four drives gone at once are no quorum: what was under way stays unknown. */
    if (world->host.drive_count == 4 && world->auto_recover && strcmp(request->method, "GET") != 0)
        allowed = true;
    /* The only voter commits what its copy has, too, and that one ran full meanwhile. */
    if (world->host.copy_full && strcmp(request->method, "GET") != 0)
        allowed = true;
    /* Every request here is well formed and signed, and a client does not repeat it after these. */
    bool blames_client = *out_status == 400 || *out_status == 403;
    if ((blames_client || (world->host.drive_count > 1 && !allowed)) && !io_canceled(io)) {
        fprintf(stderr, "sim_node: status %u %.*s\n", *out_status,
                SLICE_PRINT(slice_first(bytes_slice(&memory->answer), 400)));
        die(world, "an answer that no fault of a drive allows", request->target);
    }
}

/* --- what a key may hold --- */

static void key_acknowledge(struct key_state *key, struct content content)
{
    key->candidates[0] = content;
    key->candidate_count = 1;
}

static void key_unknown(struct world *world, struct key_state *key, struct content content)
{
    if (key->candidate_count == CANDIDATES_MAX)
        die(world, "too many unknown outcomes", key->name);
    content.late = true;
    key->candidates[key->candidate_count++] = content;
}

/* The key was read: it held `content`, or a write that is still on its way comes after it. */
static void key_found(struct key_state *key, struct content content)
{
    struct content late[CANDIDATES_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < key->candidate_count; i++)
        if (key->candidates[i].late)
            late[count++] = key->candidates[i];
    content.late = false;
    key_acknowledge(key, content);
    for (uint32_t i = 0; i < count && key->candidate_count < CANDIDATES_MAX; i++)
        key->candidates[key->candidate_count++] = late[i];
}

/* What was on its way when the process ended has taken effect or never will. */
static void keys_settle(struct world *world)
{
    for (unsigned i = 0; i < KEYS; i++)
        for (uint32_t k = 0; k < world->keys[i].candidate_count; k++)
            world->keys[i].candidates[k].late = false;
}

/* Success, certainly no effect, or nobody knows. */
static void key_outcome(struct io *io, struct world *world, struct key_state *key, unsigned status,
                        struct content content)
{
    bool refused = (status >= 400 && status < 500) || status == 503 || status == 507;
    if (status >= 200 && status < 300) {
        world->acknowledged++;
        key_acknowledge(key, content);
    } else if (refused && !io_canceled(io)) {
        world->refused++;
    } else {
        world->unknown++;
        key_unknown(world, key, content);
    }
}

static void key_target(const struct key_state *key, char *out, size_t bytes, const char *query)
{
    snprintf(out, bytes, "/bucket/%s%s", key->name, query);
}

/* Read the key; it must hold one of its candidates. */
static void key_verify(struct io *io, struct world *world, struct key_state *key)
{
    char target[160];
    key_target(key, target, sizeof target, "");
    struct request get = {.method = "GET", .target = target};
    struct memory_exchange memory;
    unsigned status;
    perform(io, world, &get, &memory, &status);
    struct slice body = bytes_slice(&memory.answer);
    bool whole = !memory.answer.overflow && memory.exchange.content_bytes == memory.answer_bytes;
    if (status == 200 && whole) {
        uint32_t i = 0;
        while (i < key->candidate_count && !content_matches(&key->candidates[i], &memory))
            i++;
        if (i == key->candidate_count)
            die(world, "wrong bytes", key->name);
        key_found(key, key->candidates[i]);
        world->verified++;
    } else if (status == 404) {
        uint32_t i = 0;
        while (i < key->candidate_count && key->candidates[i].exists)
            i++;
        if (i == key->candidate_count)
            die(world, "acknowledged object lost", key->name);
        key_found(key, (struct content){0});
        world->verified++;
    } else if (!io_canceled(io) && !world->faulty && status != 503 && status != 0) {
        fprintf(stderr, "sim_node: status %u %.*s\n", status, SLICE_PRINT(body));
        die(world, "unexpected answer to GET", key->name);
    }
    memory_exchange_deinit(&memory);
}

/* --- operations of a client --- */

static uint32_t draw_bytes(struct world *world)
{
    switch (draw(world, 8)) {
    case 0:
        return 0;
    case 1:
    case 2:
        return (uint32_t)draw(world, 16 << 10);
    case 3:
    case 4:
        return (uint32_t)draw(world, 200 << 10);
    case 5:
        return (16 << 10) + (uint32_t)draw(world, 3) - 1;
    case 6:
        return (uint32_t)draw(world, 1 << 20);
    default: /* the rest of the draw */
        return (uint32_t)draw(world, 3 << 20);
    }
}

static struct content draw_small_content(struct world *world)
{
    uint64_t seed = body_next_compressible(world->next_seed);
    uint64_t more_bytes = draw(world, BODY_SMALL_BYTES_MAX - BODY_SMALL_BYTES_MIN);
    world->next_seed = seed + 1;
    return (struct content){
        .exists = true, .seed = seed, .bytes = BODY_SMALL_BYTES_MIN + (uint32_t)more_bytes};
}

static struct content draw_content(struct world *world)
{
    uint64_t seed = world->next_seed++;
    return (struct content){
        .exists = true, .seed = seed, .bytes = body_length(draw_bytes(world), seed)};
}

static void put_object(struct io *io, struct world *world, struct key_state *key)
{
    struct content content =
        world->has_small_bodies ? draw_small_content(world) : draw_content(world);
    AUTO_STRING write = mem_format("%" PRIu64, content.seed);
    bool conditional = draw(world, 10) == 0;
    uint8_t *body = mem_alloc(content.bytes + 8);
    body_fill(body, content.bytes, content.seed);
    char target[160];
    key_target(key, target, sizeof target, "");
    struct request put = {
        .method = "PUT",
        .target = target,
        .body = slice_of(body, content.bytes),
        .is_stream = content.seed % 4 == 0,
        .headers = {{"if-none-match", conditional ? "*" : NULL}, {WRITE_HEADER, write}}};
    struct memory_exchange memory;
    unsigned status;
    perform(io, world, &put, &memory, &status);
    memory_exchange_deinit(&memory);
    mem_free(body);
    if (status == 404)
        die(world, "acknowledged bucket lost", key->name);
    key_outcome(io, world, key, status, content);
}

static void delete_object(struct io *io, struct world *world, struct key_state *key)
{
    char target[160];
    key_target(key, target, sizeof target, "");
    struct request request = {.method = "DELETE", .target = target};
    struct memory_exchange memory;
    unsigned status;
    perform(io, world, &request, &memory, &status);
    memory_exchange_deinit(&memory);
    key_outcome(io, world, key, status, (struct content){0});
}

/* The text between <name> and </name>, copied; empty when absent. */
static char *element_text(struct slice xml, const char *name)
{
    AUTO_STRING text = slice_to_text(xml);
    AUTO_STRING start = mem_format("<%s>", name);
    char *from = strstr(text, start);
    if (from == NULL)
        return mem_format("%s", "");
    from += strlen(start);
    char *to = strchr(from, '<');
    return slice_to_text(slice_of(from, to == NULL ? 0 : (size_t)(to - from)));
}

static unsigned upload_part(struct io *io, struct world *world, const struct key_state *key,
                            const char *upload, unsigned number, struct request put,
                            char **out_etag)
{
    AUTO_STRING query = mem_format("?partNumber=%u&uploadId=%s", number, upload);
    AUTO_STRING target = mem_format("/bucket/%s%s", key->name, query);
    put.target = target;
    struct memory_exchange memory;
    unsigned status;
    perform(io, world, &put, &memory, &status);
    if (status == 200) {
        /* The answer's headers are gone with perform: ListParts tells the ETag. */
        AUTO_STRING list = mem_format("/bucket/%s?uploadId=%s&part-number-marker=%u", key->name,
                                      upload, number - 1);
        struct request parts = {.method = "GET", .target = list};
        struct memory_exchange answer;
        perform(io, world, &parts, &answer, &status);
        *out_etag = element_text(bytes_slice(&answer.answer), "ETag");
        memory_exchange_deinit(&answer);
    }
    memory_exchange_deinit(&memory);
    return status;
}

/* Upload the parts of `content`, or copy them from `source_path` unless that is NULL. */
static void write_parts(struct io *io, struct world *world, struct key_state *key,
                        struct content content, const char *source_path)
{
    char target[160];
    key_target(key, target, sizeof target, "?uploads");
    AUTO_STRING write = mem_format("%" PRIu64, content.seed);
    struct request create = {
        .method = "POST", .target = target, .headers = {{WRITE_HEADER, write}}};
    struct memory_exchange memory;
    unsigned status;
    perform(io, world, &create, &memory, &status);
    AUTO_STRING upload = element_text(bytes_slice(&memory.answer), "UploadId");
    memory_exchange_deinit(&memory);
    if (status != 200 || world->upload_count == UPLOADS_MAX)
        return;
    /* Stays there for the audit: an upload that has ended is not found then. */
    world->uploads[world->upload_count++] =
        (struct open_upload){.key = key, .id = mem_format("%s", upload)};
    uint8_t *body = mem_alloc(content.bytes + 8);
    body_fill(body, content.bytes, content.seed);
    AUTO_VALUE(bytes) complete = {.max = 4096};
    bytes_append_text(&complete, "<CompleteMultipartUpload>");
    for (unsigned i = 0; i < content.parts && status == 200; i++) {
        uint32_t from = i * PART_BYTES_MIN;
        uint32_t bytes = i + 1 == content.parts ? content.bytes - from : PART_BYTES_MIN;
        AUTO_STRING etag = NULL;
        AUTO_STRING range = mem_format("bytes=%u-%u", from, from + bytes - 1);
        struct request put = {.method = "PUT", .body = slice_of(body + from, bytes)};
        if (source_path != NULL)
            put = (struct request){.method = "PUT",
                                   .headers = {{"x-amz-copy-source", source_path},
                                               {"x-amz-copy-source-range", range}}};
        status = upload_part(io, world, key, upload, i + 1, put, &etag);
        bytes_append_format(&complete, "<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>",
                            i + 1, etag == NULL ? "" : etag);
    }
    bytes_append_text(&complete, "</CompleteMultipartUpload>");
    mem_free(body);
    if (status != 200)
        return;
    AUTO_STRING finish = mem_format("/bucket/%s?uploadId=%s", key->name, upload);
    struct request request = {
        .method = draw(world, 8) == 0 ? "DELETE" : "POST",
        .target = finish,
    };
    bool aborts = request.method[0] == 'D';
    if (!aborts)
        request.body = bytes_slice(&complete);
    perform(io, world, &request, &memory, &status);
    memory_exchange_deinit(&memory);
    if (!aborts)
        key_outcome(io, world, key, status, content);
}

static void multipart(struct io *io, struct world *world, struct key_state *key)
{
    unsigned part_count = draw(world, 8) == 0 ? 2 : 1;
    struct content content = {.exists = true, .seed = world->next_seed++};
    uint32_t last = body_length(1 + (uint32_t)draw(world, 400 << 10), content.seed);
    content.bytes = (part_count - 1) * PART_BYTES_MIN + last;
    if (world->has_small_bodies)
        content = draw_small_content(world);
    content.parts = world->has_small_bodies ? 1 : part_count;
    write_parts(io, world, key, content, NULL);
}

/* Copy one of the client's own keys onto another: its candidates become possible there. */
static void copy_object(struct io *io, struct world *world, struct key_state *key,
                        struct key_state *source)
{
    if (source == key || source->candidate_count != 1)
        return;
    /* blocks_wanted relies on copies sharing their blocks, which a transition ends. */
    if (world->host.fast_count > 0 && key < world->keys + KEYS_PER_CLIENT)
        return;
    /* Likewise. A client's keys have one mode. */
    if (world->encrypts && source->candidates[0].parts > 0 &&
        sim_encryption_hides_digests(source->name))
        return;
    char target[160];
    char source_path[160];
    key_target(key, target, sizeof target, "");
    key_target(source, source_path, sizeof source_path, "");
    struct content content = source->candidates[0];
    content.late = false;
    if (!world->encrypts && content.parts > 0 && content.seed % 2 == 0) {
        write_parts(io, world, key, content, source_path);
        return;
    }
    struct request copy = {
        .method = "PUT", .target = target, .headers = {{"x-amz-copy-source", source_path}}};
    struct memory_exchange memory;
    unsigned status;
    perform(io, world, &copy, &memory, &status);
    memory_exchange_deinit(&memory);
    if (status == 404 && !source->candidates[0].exists)
        return;
    if (status == 404)
        die(world, "copy source lost", source->name);
    key_outcome(io, world, key, status, content);
}

static void client_step(struct io *io, struct world *world, unsigned client)
{
    struct key_state *own = &world->keys[client * KEYS_PER_CLIENT];
    struct key_state *key = &own[draw(world, KEYS_PER_CLIENT)];
    switch (draw(world, 12)) {
    case 0:
    case 1:
        delete_object(io, world, key);
        break;
    case 2:
    case 3:
    case 4:
        key_verify(io, world, key);
        break;
    case 5:
        copy_object(io, world, key, &own[draw(world, KEYS_PER_CLIENT)]);
        break;
    case 6:
        multipart(io, world, key);
        break;
    default: /* the rest of the draw */
        put_object(io, world, key);
        break;
    }
}

struct client {
    struct world *world;
    unsigned number;
};

static void client_body(struct io *io, void *argument)
{
    struct client *client = argument;
    while (client->world->running && !io_canceled(io)) {
        if (client->world->is_idle)
            (void)io_sleep_ms(io, 1000); /* canceled: the loop ends */
        else
            client_step(io, client->world, client->number);
    }
}

static void client_fiber(struct io *io, void *argument)
{
    struct client *client = argument;
    io_call(io, io_reactor(io, client->number % REACTORS), client_body, client);
}

/* --- one life of the node --- */

/* With the parity of the ordinary drives, so that as many drives may be hurt in either tier. */
static enum err set_tier(struct io *io, struct host *host, bool fast)
{
    return tiers_set_class(io, host->node, (struct redundancy){(uint8_t)(host->fast_count - 2), 2},
                           fast);
}

static bool prepare_tiers(struct io *io, struct world *world)
{
    struct host *host = &world->host;
    if (set_tier(io, host, true) != OK ||
        !tiers_set_bucket(io, host->node, host->metrics, "bucket"))
        return false;
    struct request put = {.method = "PUT",
                          .target = "/bucket?lifecycle",
                          .body = SLICE_LITERAL(COOLING_RULES("client0/"))};
    struct memory_exchange memory;
    unsigned status;
    perform(io, world, &put, &memory, &status);
    memory_exchange_deinit(&memory);
    return status == 200;
}

static void await_tiers(struct io *io, struct host *host)
{
    static const struct tier_promise promises[] = {{2, 0}, {2, 0}};
    if (set_tier(io, host, true) != OK)
        die(host->world, "the class cannot be made fast", "");
    for (unsigned i = 0; tiers_inspect(io, host->node, promises) != TIERS_AT_REST; i++) {
        if (i == TIERS_SECONDS || io_sleep_ms(io, 1000) != OK)
            die(host->world, "blocks stay outside their tier or below its tolerance", "");
    }
}

static void make_bucket(struct io *io, struct world *world)
{
    struct request put = {.method = "PUT", .target = "/bucket"};
    struct memory_exchange memory;
    unsigned status;
    perform(io, world, &put, &memory, &status);
    memory_exchange_deinit(&memory);
    if (status == 200 || (status == 409 && !world->faulty))
        world->bucket_made = world->host.fast_count == 0 || prepare_tiers(io, world);
}

static void verify_all(struct io *io, struct world *world)
{
    for (unsigned i = 0; i < KEYS && !io_canceled(io); i++)
        key_verify(io, world, &world->keys[i]);
}

static void serve_clients(struct io *io, struct world *world)
{
    struct client clients[CLIENTS];
    struct fiber_group group;
    fiber_group_init(&group);
    for (unsigned i = 0; i < CLIENTS && !io_canceled(io); i++) {
        clients[i] = (struct client){.world = world, .number = i};
        if (fiber_group_spawn(io, &group, client_fiber, &clients[i]) != OK)
            die(world, "no fiber", "");
    }
    fiber_group_wait(io, &group);
    if (!io_canceled(io))
        verify_all(io, world);
}

/* --- audit --- */

static void abort_uploads(struct io *io, struct world *world)
{
    for (uint32_t i = 0; i < world->upload_count; i++) {
        AUTO_STRING target =
            mem_format("/bucket/%s?uploadId=%s", world->uploads[i].key->name, world->uploads[i].id);
        struct request request = {.method = "DELETE", .target = target};
        struct memory_exchange memory;
        unsigned status;
        perform(io, world, &request, &memory, &status);
        memory_exchange_deinit(&memory);
        if (status != 204 && status != 404)
            die(world, "upload is not aborted", target);
    }
}

/* Between the two sizes, it depends on the redundancy at the time of the write. */
static bool has_a_block(struct io *io, struct world *world, const struct key_state *key)
{
    uint32_t bytes = key->candidates[0].bytes;
    if (bytes <= PACK_BLOCK_BYTES_MIN || bytes > META_INLINE_BYTES_MAX)
        return bytes > META_INLINE_BYTES_MAX;
    struct meta_client *meta = node_meta_client(world->host.node);
    struct bucket bucket;
    AUTO(object) object = NULL;
    AUTO_VALUE(bytes) name = {.max = sizeof key->name};
    if (s3_uri_decode(&name, slice_of_text(key->name), false) != S3_OK ||
        meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket) != OK ||
        meta_object_find(io, meta, bucket.id, bytes_slice(&name), false, &object) != OK)
        die(world, "cannot look up an object", key->name);
    return object->layout == LAYOUT_BLOCKS;
}

/* Copies share the blocks of what they were made from, which has the same seed. */
static uint64_t blocks_wanted(struct io *io, struct world *world)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        const struct content *content = &world->keys[i].candidates[0];
        if (world->keys[i].candidate_count != 1)
            die(world, "outcome is not known after reading", world->keys[i].name);
        bool seen = !content->exists;
        for (unsigned k = 0; k < i && !seen; k++)
            seen = world->keys[k].candidates[0].exists &&
                   world->keys[k].candidates[0].seed == content->seed;
        if (!seen)
            count += content->parts > 0 ? content->parts : has_a_block(io, world, &world->keys[i]);
    }
    return count;
}

/* After an automatic recovery, a drive can return with an entry that was never acknowledged. That
 * places a hold, which keeps deleted blocks until the operator accepts the recovery (I36). */
static void lift_hold(struct io *io, struct world *world)
{
    struct node *node = world->host.node;
    struct meta_recovery record;
    if (meta_recovery_find(io, node_meta_client(node), &record) != OK)
        die(world, "cannot read the recovery record", "");
    if (!record.holds)
        return;
    if (!world->auto_recover || record.set_aside_count == 0)
        die(world, "hold without a superseded replica", "");
    AUTO_STRING objection = NULL;
    if (recovery_accept(io, node, false, &(struct absent_hosts){0}, &objection) != OK)
        die(world, "cannot accept the recovery", objection != NULL ? objection : "");
    if (lost_found_discard(io, node, &(uint64_t){0}) != OK)
        die(world, "cannot discard lost-and-found", "");
}

static bool drives_contain(const struct host *host, const char *text)
{
    bool contain = false;
    for (unsigned i = 0; i < host->drive_count; i++)
        contain |= files_contain(host->machine, host->drives[i].directory, text);
    return contain;
}

/* The stores are in memory, so this judges the logs. A key is found even with encryption. */
static void audit_purge(struct io *io, struct world *world)
{
    static const struct request requests[] = {
        {.method = "PUT", .target = "/bucket/to-be-purged"},
        {.method = "DELETE", .target = "/bucket/to-be-purged"}};
    for (unsigned i = 0; i < 2; i++) {
        struct memory_exchange memory;
        unsigned status;
        perform(io, world, &requests[i], &memory, &status);
        memory_exchange_deinit(&memory);
        if (status / 100 != 2)
            die(world, "an object cannot be written and deleted", requests[i].target);
    }
    if (!drives_contain(&world->host, "to-be-purged") ||
        node_purge_request(io, world->host.node) != OK)
        die(world, "cannot begin a purge, or it has nothing to do", "");
    for (unsigned i = 0; node_purge_state(io, world->host.node) != PURGE_DONE; i++) {
        if (i == READY_SECONDS || io_sleep_ms(io, 1000) != OK)
            die(world, "the purge does not end", "");
    }
    if (drives_contain(&world->host, "to-be-purged"))
        die(world, "a deleted object outlasts a purge", "");
}

/* Nothing is left on the drives but what objects need. */
static void audit(struct io *io, struct world *world)
{
    lift_hold(io, world);
    abort_uploads(io, world);
    for (unsigned i = 0; i < INTENT_SECONDS && !io_canceled(io); i++)
        (void)io_sleep_ms(io, 1000); /* never canceled here */
    if (storage_collect(io, node_storage(world->host.node)) != OK)
        die(world, "collection fails", "");
    (void)io_sleep_ms(io, 1000); /* rows on their way to the index */
    drives_audit(io, &world->host, blocks_wanted(io, world));
    if (world->disk_bytes == 0) /* a small disk may lack the space */
        audit_purge(io, world);
}

/* What is there can be read, after a short while at most. */
static void read_all(struct io *io, struct world *world)
{
    uint64_t until_ns = io_now_ns(io) + READY_SECONDS * IO_NS_PER_S;
    for (unsigned i = 0; i < KEYS && !io_canceled(io);) {
        uint64_t before = world->verified;
        key_verify(io, world, &world->keys[i]);
        if (world->verified > before)
            i++;
        else if (io_now_ns(io) >= until_ns && !io_canceled(io))
            die(world, "object cannot be read", world->keys[i].name);
    }
}

/* Writes are taken, after a short while at most. */
static void write_some(struct io *io, struct world *world)
{
    uint64_t until_ns = io_now_ns(io) + READY_SECONDS * IO_NS_PER_S;
    for (uint64_t before = world->acknowledged;
         world->acknowledged == before && !io_canceled(io);) {
        put_object(io, world, &world->keys[draw(world, KEYS)]);
        if (io_now_ns(io) >= until_ns && !io_canceled(io))
            die(world, "nothing can be written", "");
    }
}

/* The coordinator completes the splits. One that fails or exists already is simply refused. */
static void split_ranges(struct io *io, void *argument)
{
    struct world *world = argument;
    struct meta_client *meta = node_meta_client(world->host.node);
    struct bucket bucket;
    while (world->running && io_sleep_ms(io, 1 + draw(world, 40)) == OK) {
        AUTO(range_directory) directory = NULL;
        AUTO_STRING key = mem_format("client%u/", (unsigned)draw(world, CLIENTS));
        if (meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket) != OK ||
            meta_ranges_list(io, meta, &directory) != OK)
            continue;
        struct key_position at = {bucket.id, slice_of_text(key)};
        const struct range_entry *owner = directory->entries;
        while (!key_range_contains(&owner->range, at))
            owner++;
        (void)meta_range_split_begin(io, meta, owner->range.group, at, &(uint64_t){0});
        (void)meta_range_advance(io, meta, owner->range.group, &(bool){false});
    }
}

static void serve_clients_and_split(struct io *io, struct world *world)
{
    struct fiber_group splitter;
    fiber_group_init(&splitter);
    if (world->splits && fiber_group_spawn(io, &splitter, split_ranges, world) != OK)
        die(world, "no fiber", "");
    serve_clients(io, world);
    fiber_group_wait(io, &splitter);
}

static void serve(struct io *io, struct world *world)
{
    while (!world->bucket_made && !io_canceled(io) && world->running)
        make_bucket(io, world);
    bool has_tiers = world->host.fast_count > 0;
    bool mends = world->purpose == PURPOSE_MEND || world->purpose == PURPOSE_AUDIT;
    while (has_tiers && mends && tiers_undrain(io, world->host.node) != OK &&
           io_sleep_ms(io, 1000) == OK)
        ;
    switch (world->purpose) {
    case PURPOSE_SERVE:
        if (has_tiers)
            (void)set_tier(io, &world->host, draw(world, 3) > 0); /* either tier will do */
        if (has_tiers && draw(world, 3) == 0)
            (void)tiers_drain(io, world->host.node, 1); /* it may be refused */
        if (draw(world, 2) == 0)
            (void)node_purge_request(io, world->host.node); /* the life may be ending */
        verify_all(io, world);
        serve_clients_and_split(io, world);
        break;
    case PURPOSE_OUTAGE:
        if (outage_grow_log(io, world->host.node) != OK || io_sleep_ms(io, OUTAGE_S * 1000) != OK)
            die(world, "the log does not grow", "");
        read_all(io, world);
        break;
    case PURPOSE_MEND:
        read_all(io, world);
        write_some(io, world);
        drives_become_whole(io, &world->host);
        break;
    case PURPOSE_AUDIT:
        if (world->host.drive_count > 1)
            drives_become_whole(io, &world->host);
        if (has_tiers)
            await_tiers(io, &world->host);
        verify_all(io, world);
        audit(io, world);
        break;
    case PURPOSE_READ:
        read_all(io, world);
        break;
    case PURPOSE_END:
        for (; world->last_writes > 0 && !io_canceled(io); world->last_writes--)
            write_some(io, world);
        while (world->running && io_sleep_ms(io, 100) == OK)
            ;
        break;
    }
}

static struct node_options node_options(const struct host *host,
                                        const char *directories[DRIVES_MAX])
{
    for (unsigned i = 0; i < host->drive_count; i++)
        directories[i] = host->drives[i].directory;
    const struct world *world = host->world;
    struct node_options options =
        sim_node_options(directories, host->drive_count, host->stores, host->metrics);
    options.log_segment_bytes = world->has_outage ? OUTAGE_SEGMENT_BYTES : 0; /* 0: they grow */
    options.day_ms = SIM_DAY_MS;
    if (host->fast_count > 0) {
        options.fast_drives =
            (1u << host->drive_count) - (1u << (host->drive_count - host->fast_count));
        options.rebalance_delay_s = STORAGE_REBALANCE_DELAY_NONE; /* lives are short */
    }
    if ((world->next_seed >> 20) % 3 == 0)
        options.body_budget_bytes = SIM_SCARCE_BODY_BYTES;
    if (host->drive_count == 1) {
        options.storage_segment_bytes = 160 << 20;
    } else {
        options.auto_recover = world->auto_recover && world->purpose != PURPOSE_READ;
        options.out_s = options.out_no_spare_s = OUT_SECONDS;
    }
    return options;
}

static void node_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    struct world *world = host->world;
    const char *directories[DRIVES_MAX];
    struct node_options options = node_options(host, directories);
    enum err err = node_start(io, &options, &host->node);
    if (err == OK) {
        marks_check(io, host->node);
        if (host->drive_count == 2)
            drives_note_voter(io, host);
        serve(io, world);
        struct node *node = host->node;
        host->node = NULL;
        node_stop(io, node);
    } else if (!io_canceled(io) && !world->faulty) {
        fprintf(stderr, "sim_node: %s\n", err_text(err));
        die(world, "node does not start", "");
    }
    host->ended = true;
}

static bool life_ended(void *context)
{
    return ((struct host *)context)->ended;
}

struct cut {
    struct host *host;
    uint64_t at_event;
};

static bool cut_reached(void *context)
{
    const struct cut *cut = context;
    return cut->host->ended || sim_event_count(cut->host->world->sim) >= cut->at_event;
}

static uint64_t draw_for_kv(void *context, uint64_t bound)
{
    return draw(context, bound);
}

void run_until(struct host *host, uint64_t events, uint64_t until_ns)
{
    struct sim *sim = host->world->sim;
    struct cut cut = {.host = host, .at_event = sim_event_count(sim) + events};
    sim_run(sim, cut_reached, &cut, until_ns);
}

/* Let the disk fail at some event, for a few events or to the end of the life. */
static void run_with_fault(struct host *host, uint64_t life_events, uint64_t until_ns)
{
    struct world *world = host->world;
    run_until(host, draw(world, life_events), until_ns);
    sim_set_fault(host->machine, &disk_faults[draw(world, DISK_FAULT_COUNT)]);
    run_until(host, draw(world, 2) == 0 ? draw(world, 30) : draw(world, life_events), until_ns);
    sim_clear_faults(host->machine);
    run_until(host, draw(world, life_events), until_ns);
}

static void end_in_order(struct host *host, uint64_t until_ns)
{
    struct world *world = host->world;
    world->running = false;
    if (!sim_run(world->sim, life_ended, host, until_ns))
        die(world, "node does not stop", "");
    sim_stop(host->machine);
}

enum stop_kind { POWER_CUT, KILL, ORDERLY };

static void end_life(struct host *host, enum stop_kind ending, uint64_t until_ns)
{
    struct world *world = host->world;
    switch (ending) {
    case POWER_CUT:
        sim_power_cut(host->machine);
        break;
    case KILL:
        sim_kill(host->machine);
        break;
    case ORDERLY:
        end_in_order(host, until_ns);
        break;
    }
    kv_memory_crash(host->stores, draw_for_kv, world);
    keys_settle(world);
    sim_power_on(host->machine);
}

static void begin_life(struct host *host, enum purpose purpose)
{
    struct world *world = host->world;
    world->purpose = purpose;
    world->running = true;
    world->is_idle = false;
    host->ended = false;
    host->copy_full = false;
    host->has_parity = false;
    host->node = NULL;
    if (sim_spawn(host->machine, 0, node_fiber, host) != OK)
        die(world, "no fiber", "");
}

static void run_until_idle(struct host *host)
{
    struct world *world = host->world;
    world->is_idle = true;
    (void)sim_run(world->sim, life_ended, host,
                  sim_now_ns(world->sim) + SIM_IDLE_MS * IO_NS_PER_MS);
}

/* Run the node until a random event, then end it and roll the stores back. */
static void live(struct host *host, enum stop_kind ending)
{
    struct world *world = host->world;
    /* With a mutant nothing else is to be the reason of a failure. */
    world->faulty = !world->lies && draw(world, host->drive_count == 1 ? 3 : 2) == 0;
    begin_life(host, PURPOSE_SERVE);
    uint64_t until_ns = sim_now_ns(world->sim) + LIFE_NS_MAX;
    /* Not with a mutant, whose missing syncs show in what was written last. */
    bool idles = !world->faulty && !world->lies && ending != ORDERLY && draw(world, 3) > 0;
    /* Half the other cuts fall into the start: formatting, recovery, the first entries. */
    uint64_t life_events = !idles && draw(world, 2) == 0 ? 1500 : 12000;
    if (host->drive_count > 1)
        life_events += life_events / 4 * host->drive_count;
    if (!world->faulty)
        run_until(host, draw(world, life_events), until_ns);
    else if (host->drive_count == 1)
        run_with_fault(host, life_events, until_ns);
    else
        drives_hurt_while_running(host, life_events, until_ns);
    if (idles)
        run_until_idle(host);
    if (host->ended && !world->faulty)
        die(world, "node ended by itself", "");
    host->has_parity = idles && host->drive_count == 1 &&
                       metrics_range(host->metrics, "shale_meta_stores_unprotected").max == 0;
    end_life(host, ending, until_ns + LIFE_NS_MAX);
    if (!world->lies)
        sim_clear_faults(host->machine);
    world->faulty = false;
}

/* Until its end. */
static void live_quietly(struct host *host, enum purpose purpose)
{
    struct world *world = host->world;
    begin_life(host, purpose);
    uint64_t until_ns = sim_now_ns(world->sim) + AUDIT_NS_MAX;
    if (!sim_run(world->sim, life_ended, host, until_ns))
        die(world, "life does not end", "");
    sim_stop(host->machine);
    if (!world->lies)
        sim_clear_faults(host->machine);
}

static void between_lives(struct host *host)
{
    struct world *world = host->world;
    drives_put_back(host);
    if (drives_are_hurt(host) && draw(world, 2) == 0) {
        live_quietly(host, PURPOSE_MEND);
        sim_power_on(host->machine);
    }
    if (!world->lies && (host->has_parity || draw(world, 2) == 0))
        drives_hurt_while_off(host);
}

/* The drive returns in the next life, which may have other faults. */
static void outlast_logs(struct host *host)
{
    drives_put_back(host);
    if (!drives_begin_outage(host))
        return;
    live_quietly(host, PURPOSE_OUTAGE);
    sim_power_on(host->machine);
    drives_put_back(host);
    host->world->outages++;
}

/* Everything can be read with any drives gone that the redundancy bears. */
static void read_without_some(struct host *host)
{
    for (unsigned i = 0; i < READ_SETS; i++) {
        sim_power_on(host->machine);
        drives_put_back(host);
        drives_take_away(host);
        live_quietly(host, PURPOSE_READ);
    }
}

static enum stop_kind draw_ending(struct world *world)
{
    if (world->lies)
        return POWER_CUT; /* which alone shows that a sync is missing */
    switch (draw(world, 5)) {
    case 0:
        return KILL;
    case 1:
        return ORDERLY;
    default: /* the rest of the draw */
        return POWER_CUT;
    }
}

/* --- the common ending --- */

static void stop_for_ending(void *context, bool is_clean)
{
    struct host *host = context;
    enum stop_kind crash = draw(host->world, 2) == 0 ? KILL : POWER_CUT;
    end_life(host, is_clean ? ORDERLY : crash, sim_now_ns(host->world->sim) + LIFE_NS_MAX);
}

static void start_for_ending(void *host)
{
    begin_life(host, PURPOSE_END);
}

/* The node stops only when the ending says so. */
static struct node *acquire_node(struct io *io, void *host)
{
    (void)io;
    return ((struct host *)host)->node;
}

static void release_node(struct io *io, void *host)
{
    (void)io, (void)host;
}

static void read_all_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    read_all(io, world);
    world->has_read_all = true;
}

static bool has_read_all(void *world)
{
    return ((const struct world *)world)->has_read_all;
}

static void verify_for_ending(void *context)
{
    struct world *world = context;
    if (sim_spawn(world->host.machine, 0, read_all_fiber, world) != OK ||
        !sim_run(world->sim, has_read_all, world, sim_now_ns(world->sim) + LIFE_NS_MAX))
        die(world, "reading does not end", "");
}

static bool has_written_last(void *world)
{
    return ((const struct world *)world)->last_writes == 0;
}

static void finish(struct host *host, uint64_t seed)
{
    struct world *world = host->world;
    const char *directories[DRIVES_MAX];
    struct ending ending = {
        .sim = world->sim,
        .story = "sim_node",
        .seed = seed,
        .hosts = &(struct ending_host){.context = host,
                                       .machine = host->machine,
                                       .metrics = host->metrics,
                                       .stores = host->stores,
                                       .node = &host->node,
                                       .directories = node_options(host, directories).directories,
                                       .directory_count = host->drive_count},
        .host_count = 1,
        .encrypts = world->encrypts,
        .takes_census = true,
        .stop = stop_for_ending,
        .start = start_for_ending,
        .acquire = acquire_node,
        .release = release_node,
        .verify = verify_for_ending,
        .context = world};
    sim_power_on(host->machine);
    drives_put_back(host);
    world->last_writes = world->disk_bytes == 0 ? LAST_WRITES : 0;
    start_for_ending(host);
    if (!sim_run(world->sim, has_written_last, world, sim_now_ns(world->sim) + AUDIT_NS_MAX))
        die(world, "writing does not end", "");
    if (world->disk_bytes != 0)
        filling_run(&ending);
    ending_run(&ending);
    stop_for_ending(host, true);
}

/* --- a seed --- */

/* While the disk fails or the power goes, errors are what is wanted. */
static void write_line(void *context, enum log_level level, const char *line)
{
    const struct world *world = context;
    (void)level;
    bool wanted = world->faulty || drives_are_hurt(&world->host) || world->purpose == PURPOSE_READ;
    if (world->verbose || (!wanted && sim_is_on(world->host.machine)))
        fprintf(stderr, "%s %s\n", sim_running_names(world->sim), line);
}

struct run {
    bool is_slow;
    unsigned lives;
    unsigned drives; /* 0: the seed decides */
    const struct mutant *mutant;
    bool encrypts, splits, has_fast_drives, verbose;
};

static unsigned drives_of_seed(uint64_t seed)
{
    static const unsigned char counts[] = {1, 6, 3, 4, 1, 2, 6, 5, 1, 8};
    return counts[seed % (sizeof counts / sizeof counts[0])];
}

static void add_totals(struct world *totals, const struct world *world)
{
    totals->acknowledged += world->acknowledged;
    totals->unknown += world->unknown;
    totals->refused += world->refused;
    totals->verified += world->verified;
    totals->hurts += world->hurts;
    totals->mended += world->mended;
    totals->sectors += world->sectors;
    totals->outages += world->outages;
}

static void make_world(struct world *world, uint64_t seed, const struct run *run)
{
    struct sim_options options = {
        .seed = seed,
        .latency_spike_ppm = seed % 4 == 1 ? 2000 : 0,
        .disk_bytes = world->disk_bytes,
    };
    log_set_sink(write_line, world);
    world->sim = sim_new(&options);
    if (run->is_slow)
        sim_draw_slow_hardware(world->sim);
    world->host.machine = sim_machine_new(world->sim, REACTORS);
    sim_machine_set_names(world->host.machine, "host1");
    if (run->mutant != NULL)
        sim_set_fault(world->host.machine, &run->mutant->fault);
    world->host.stores = kv_memory_world_new();
    if (world->disk_bytes != 0)
        filling_charge_stores(world->host.stores, world->host.machine);
    world->host.metrics = metrics_new();
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(world->keys[i].name, sizeof world->keys[i].name, "client%u/key%%20%u",
                 i / KEYS_PER_CLIENT, i % KEYS_PER_CLIENT);
        key_acknowledge(&world->keys[i], (struct content){0});
    }
    drives_name(&world->host);
    drives_prepare(&world->host);
}

static void free_world(struct world *world)
{
    for (uint32_t i = 0; i < world->upload_count; i++)
        mem_free(world->uploads[i].id);
    metrics_free(world->host.metrics);
    kv_memory_world_free(world->host.stores);
    sim_free(world->sim);
    log_set_sink(NULL, NULL);
}

static uint64_t run_seed(uint64_t seed, const struct run *run, struct world *totals)
{
    struct world world = {.verbose = run->verbose,
                          .encrypts = run->encrypts,
                          .splits = run->splits,
                          .has_small_bodies = body_run_is_small(seed),
                          .next_seed = (seed << 20) + 1, /* 0 names no write */
                          .lies = run->mutant != NULL,
                          .host = {.world = &world, .drive_count = run->drives},
                          .auto_recover = seed / 10 % 2 == 1};
    if (run->drives == 0)
        world.host.drive_count = run->mutant != NULL ? 1 : drives_of_seed(seed);
    bool draws_fast =
        run->drives == 0 && run->mutant == NULL && (seed % 10 == 6 || seed % 20 == 19);
    if (run->has_fast_drives || draws_fast) {
        world.host.drive_count = DRIVES_MAX;
        world.host.fast_count = 4 - seed % 2;
    }
    if (seed % 4 == 2 && world.host.drive_count == 1)
        world.disk_bytes = (seed % 8 == 2 ? UINT64_C(128) : 64) << 20;
    world.has_outage = seed % 7 == 3 && world.host.drive_count > 1;
    make_world(&world, seed, run);
    for (unsigned life = 0; life < run->lives; life++) {
        live(&world.host, life + 1 == run->lives ? ORDERLY : draw_ending(&world));
        between_lives(&world.host);
        if (world.has_outage && life + 2 == run->lives)
            outlast_logs(&world.host);
    }
    drives_put_back(&world.host);
    live_quietly(&world.host, PURPOSE_AUDIT);
    if (world.host.drive_count > 1)
        read_without_some(&world.host);
    finish(&world.host, seed);
    uint64_t hash = sim_trace_hash(world.sim);
    add_totals(totals, &world);
    free_world(&world);
    return hash;
}

static uint64_t number(const char *text)
{
    uint64_t value = 0;
    if (text == NULL || text_parse_u64(slice_of_text(text), UINT64_MAX, &value) != OK) {
        fprintf(stderr, "sim_node: a number is missing; see the opening comment of sim_node.c\n");
        exit(2);
    }
    return value;
}

static const struct mutant *find_mutant(const char *name)
{
    for (unsigned i = 0; i < MUTANT_COUNT; i++)
        if (name != NULL && strcmp(name, mutants[i].name) == 0)
            return &mutants[i];
    fputs("sim_node: mutants:", stderr);
    for (unsigned i = 0; i < MUTANT_COUNT; i++)
        fprintf(stderr, " %s", mutants[i].name);
    fputs("\n", stderr);
    exit(2);
}

int main(int argc, char **argv)
{
    uint64_t seeds = 20, base = 1;
    struct run run = {.lives = 3};
    for (int i = 1; i < argc; i++) {
        const char *next = i + 1 < argc ? argv[i + 1] : NULL;
        if (strcmp(argv[i], "--verbose") == 0)
            run.verbose = true;
        else if (strcmp(argv[i], "--encrypt") == 0)
            run.encrypts = true;
        else if (strcmp(argv[i], "--slow") == 0)
            run.is_slow = true;
        else if (strcmp(argv[i], "--splits") == 0)
            run.splits = true;
        else if (strcmp(argv[i], "--fast") == 0)
            run.has_fast_drives = true;
        else if (strcmp(argv[i], "--seeds") == 0)
            seeds = number(next), i++;
        else if (strcmp(argv[i], "--base") == 0)
            base = number(next), i++;
        else if (strcmp(argv[i], "--lives") == 0)
            run.lives = (unsigned)number(next), i++;
        else if (strcmp(argv[i], "--drives") == 0)
            run.drives = (unsigned)number(next), i++;
        else if (strcmp(argv[i], "--mutant") == 0)
            run.mutant = find_mutant(next), i++;
        else {
            puts("sim_node [--seeds N] [--base SEED] [--lives N] [--drives N] [--mutant NAME] "
                 "[--encrypt] [--slow] [--splits] [--fast] [--verbose]");
            return strcmp(argv[i], "--help") == 0 ? 0 : 2;
        }
    }
    if (run.drives > DRIVES_MAX) {
        fprintf(stderr, "sim_node: at most %d drives\n", DRIVES_MAX);
        return 2;
    }
    log_set_level(run.verbose ? LOG_DEBUG : LOG_ERROR);
    struct world totals = {0};
    for (uint64_t seed = base; seed < base + seeds; seed++) {
        fprintf(stderr, "seed %llu\r", (unsigned long long)seed);
        uint64_t hash = run_seed(seed, &run, &totals);
        if (seed == base && run_seed(seed, &run, &totals) != hash) {
            fprintf(stderr, "sim_node: seed %llu is not deterministic\n", (unsigned long long)seed);
            return 1;
        }
    }
    printf(
        "sim_node: %llu seeds, %llu writes acknowledged, %llu unknown, %llu refused, %llu reads "
        "verified, %llu drives hurt, %llu times whole again, %llu bad sectors, %llu long outages\n",
        (unsigned long long)seeds, (unsigned long long)totals.acknowledged,
        (unsigned long long)totals.unknown, (unsigned long long)totals.refused,
        (unsigned long long)totals.verified, (unsigned long long)totals.hurts,
        (unsigned long long)totals.mended, (unsigned long long)totals.sectors,
        (unsigned long long)totals.outages);
    return 0;
}
