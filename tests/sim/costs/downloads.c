/* Large downloads over long links and from hard disks, and the memory of their windows. */
#include "cost.h"
#include "stories.h"

#include "base/mem.h"

enum { MIB = 1 << 20, OBJECT_BYTES = 24 * MIB, PART_BYTES = 8 * MIB, WARM_UP_OBJECTS = 24 };
enum { COLD_OBJECTS = 8, COLD_BYTES = 32 * MIB, STREAM_MEMORY_BYTES = 5 * MIB / 2 };

/* A host with 4 GiB of memory, and blocks and volumes of the full size. */
static void configure_host(struct host *host, struct node_options *options)
{
    (void)host;
    options->storage_segment_bytes = (uint64_t)128 * MIB;
    options->seal_bytes_min = (uint64_t)1024 * MIB;
    options->body_budget_bytes = (size_t)960 * MIB;
}

static void begin_with_full_sizes(struct world *world)
{
    world_deinit(world);
    world->configure = configure_host;
    world_begin(world, world->host_count);
}

static double count_hedges(const struct host *host)
{
    return (double)counter_value(
        metrics_counter(host->metrics, "shale_reads_hedged_total", NULL, ""));
}

struct call {
    struct request request;
    struct memory_exchange memory;
};

static void call_deinit(struct call *call)
{
    memory_exchange_deinit(&call->memory);
}

/* A key that begins with 0 is plain, and one that begins with 1 is encrypted. */
static enum err perform(struct io *io, struct host *host, void *argument)
{
    struct call *call = argument;
    struct requester requester = {
        .sim = host->world->sim, .node = host->node, .at_once = true, .encrypts = true};
    unsigned status = 0;
    request_perform(io, &requester, &call->request, &call->memory, &status);
    return status == 200 ? OK : ERR_INVALID;
}

static void put_in_parts(struct host *host, const char *target, struct slice content)
{
    AUTO_STRING uploads = mem_format("%s?uploads", target);
    AUTO_VALUE(call) create = {.request = {.method = "POST", .target = uploads}};
    CHECK(host->world, on(host, perform, &create) == OK);
    AUTO_STRING created = mem_format("%.*s", SLICE_PRINT(bytes_slice(&create.memory.answer)));
    const char *id = strstr(created, "<UploadId>") + strlen("<UploadId>");
    AUTO_STRING upload = mem_format("%s?uploadId=%.*s", target, (int)strcspn(id, "<"), id);
    AUTO_VALUE(bytes) list = {.max = 1024};
    bytes_append_text(&list, "<CompleteMultipartUpload>");
    for (unsigned number = 1; content.bytes > 0; number++) {
        AUTO_STRING numbered = mem_format("%s&partNumber=%u", upload, number);
        AUTO_VALUE(call) part = {.request = {.method = "PUT", .target = numbered}};
        part.request.body = slice_first(content, PART_BYTES);
        CHECK(host->world, on(host, perform, &part) == OK);
        struct slice etag = memory_exchange_answer_header(&part.memory, "etag");
        bytes_append_format(&list, "<Part><PartNumber>%u</PartNumber><ETag>%.*s</ETag></Part>",
                            number, SLICE_PRINT(etag));
        content = slice_skip(content, PART_BYTES);
    }
    bytes_append_text(&list, "</CompleteMultipartUpload>");
    AUTO_VALUE(call) complete = {.request = {.method = "POST", .target = upload}};
    complete.request.body = bytes_slice(&list);
    CHECK(host->world, on(host, perform, &complete) == OK);
}

struct sample {
    const char *target;
    struct slice content;
};

static void put_sample(struct host *host, void *argument)
{
    const struct sample *sample = argument;
    AUTO_VALUE(call) call = {.request = {.method = "PUT", .target = sample->target}};
    call.request.body = sample->content;
    CHECK(host->world, on(host, perform, &call) == OK);
}

static void get_sample(struct host *host, void *argument)
{
    const struct sample *sample = argument;
    AUTO_VALUE(call) call = {.request = {.method = "GET", .target = sample->target}};
    CHECK(host->world, on(host, perform, &call) == OK);
    CHECK(host->world, slice_equal(bytes_slice(&call.memory.answer), sample->content));
}

static void copy_to_sample(struct host *host, void *argument)
{
    const struct sample *sample = argument;
    AUTO_VALUE(call) call = {.request = {.method = "PUT", .target = sample->target}};
    call.request.headers[0].name = "x-amz-copy-source";
    call.request.headers[0].value = "/bucket/0-plain";
    CHECK(host->world, on(host, perform, &call) == OK);
}

static struct buf *content_new(void)
{
    struct buf *buf = buf_new(OBJECT_BYTES);
    body_fill_dense(buf->data, OBJECT_BYTES, 1);
    return buf;
}

void a_large_download_waits_for_few_round_trips(struct world *world)
{
    static const char *const targets[] = {"/bucket/0-plain", "/bucket/1-encrypted",
                                          "/bucket/0-parts", "/bucket/1-encrypted-parts"};
    begin_with_full_sizes(world);
    AUTO(buf) content = content_new();
    struct host *host = voting_follower(world);
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        struct sample sample = {targets[i], buf_slice(content, 0, OBJECT_BYTES)};
        if (strstr(sample.target, "parts") != NULL)
            put_in_parts(host, sample.target, sample.content);
        else
            put_sample(host, &sample);
        /* A median of three hides the first read or the renewal of a cached key, but not both. */
        get_sample(host, &sample);
        expect_at_most(world, sample.target, count_round_trips(host, get_sample, &sample), 4);
    }
    expect_at_most(world, "hedged reads", count_hedges(host), 0);
}

/* A copy that encrypts has to read and write all bytes. */
void a_large_copy_waits_little_longer_than_an_upload(struct world *world)
{
    begin_with_full_sizes(world);
    AUTO(buf) content = content_new();
    struct host *host = voting_follower(world);
    struct sample source = {"/bucket/0-plain", buf_slice(content, 0, OBJECT_BYTES)};
    struct sample copy = {"/bucket/1-copy", source.content};
    /* A median of three does not hide the opening of leases and the creation of the first key. */
    send_requests(host, (struct requests){"PUT", 0, WARM_UP_OBJECTS, MIB, 1});
    double upload = count_round_trips(host, put_sample, &source);
    copy_to_sample(host, &copy);
    double total = count_round_trips(host, copy_to_sample, &copy);
    expect_at_most(world, "round trips beyond those of an upload", total - upload, 4.5);
    expect_at_most(world, "round trips of the copy", total, 10);
    get_sample(host, &copy);
}

static struct host *fill_hard_disks(struct world *world)
{
    begin_with_full_sizes(world);
    struct host *host = &world->hosts[0];
    send_requests(host, (struct requests){"PUT", 0, COLD_OBJECTS, COLD_BYTES, 2});
    pass_time(world, 30 * SECOND_NS);
    host->stopping = true;
    wait_until(world, has_ended, host);
    cut_power(host);
    start(host);
    pass_time(world, 10 * SECOND_NS);
    sim_set_default_disk_model(world->sim, SIM_HARD_DISK);
    return host;
}

void cold_downloads_read_long_runs(struct world *world)
{
    struct host *host = fill_hard_disks(world);
    struct cost before = cost_so_far(world);
    send_requests(host, (struct requests){"GET", 0, COLD_OBJECTS, COLD_BYTES, COLD_OBJECTS});
    double seeks = cost_since(world, before).seeks / (double)COLD_OBJECTS;
    expect_at_most(world, "seeks of a cold 32 MiB GET", seeks, 24);
    CHECK(world, seeks >= 4); /* it was cold */
    expect_at_most(world, "hedged reads", count_hedges(host), 0);
}

/* Without avoiding it, each of the 16 half windows would wait for its hedges or its seeks. */
void a_download_soon_avoids_a_bad_drive(struct world *world)
{
    static const uint64_t seeks_ms[] = {200, 5000};
    for (size_t i = 0; i < sizeof seeks_ms / sizeof seeks_ms[0]; i++) {
        struct host *host = fill_hard_disks(world);
        struct sim_disk_model bad = {seeks_ms[i] * IO_NS_PER_MS, SIM_HARD_DISK.bytes_per_s};
        sim_set_disk_model(host->machine, "/d6", bad);
        struct cost before = cost_so_far(world);
        send_requests(host, (struct requests){"GET", 0, COLD_OBJECTS, COLD_BYTES, 1});
        expect_at_most(world, "seconds for 256 MiB", cost_since(world, before).seconds, 1.6);
        sim_set_disk_model(host->machine, "/d6", SIM_HARD_DISK);
    }
}

static size_t reserved_bytes(const struct host *host)
{
    return gateway_memory(node_gateway(host->node)).reserved_bytes;
}

static bool has_wide_window(void *host)
{
    return reserved_bytes(host) > OBJECT_BYTES / 2;
}

static bool is_done(void *task)
{
    return ((const struct task *)task)->done;
}

void a_client_that_stalls_or_leaves_loses_its_window(struct world *world)
{
    begin_with_full_sizes(world);
    AUTO(buf) content = content_new();
    struct host *host = voting_follower(world);
    struct sample sample = {"/bucket/1-encrypted-parts", buf_slice(content, 0, OBJECT_BYTES)};
    put_in_parts(host, sample.target, sample.content);
    sim_set_network_model(world->sim, (struct sim_network_model){.round_trip_ns = SECOND_NS / 50});
    for (unsigned leaves = 0; leaves < 2; leaves++) {
        AUTO_VALUE(call) call = {.request = {.method = "GET", .target = sample.target}};
        struct task task = {.host = host, .run = perform, .argument = &call};
        task_begin(&task);
        wait_until(world, has_wide_window, host);
        call.memory.send_delay_ns = 10 * SECOND_NS;
        call.memory.client_gone = leaves;
        pass_time(world, 2 * SECOND_NS);
        CHECK(world, reserved_bytes(host) <= (leaves ? 0 : STREAM_MEMORY_BYTES));
        call.memory.send_delay_ns = 0;
        wait_until(world, is_done, &task);
        CHECK(world, leaves || slice_equal(bytes_slice(&call.memory.answer), sample.content));
    }
}

void a_long_download_earns_its_window(struct world *world)
{
    begin_with_full_sizes(world);
    struct host *host = voting_follower(world);
    char target[OBJECT_TARGET_BYTES];
    object_target(target, 0);
    send_requests(host, (struct requests){"PUT", 0, 1, 40 * MIB, 1});
    sim_set_network_model(world->sim, (struct sim_network_model){.round_trip_ns = SECOND_NS / 50});
    AUTO_VALUE(call) call = {.request = {.method = "GET", .target = target}};
    struct task task = {.host = host, .run = perform, .argument = &call};
    struct cost before = cost_so_far(world);
    task_begin(&task);
    pass_time(world, SECOND_NS / 200);
    call.memory.client_gone = true;
    wait_until(world, is_done, &task);
    double mib = cost_since(world, before).bytes_sent / (double)MIB;
    expect_at_most(world, "MiB fetched for an abandoned download", mib, 3);
    CHECK(world, mib > 0.25);
}
