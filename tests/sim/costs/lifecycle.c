/* Lifecycle rules, packing and event delivery cost what is due, not what is stored. */
#include "cost.h"
#include "stories.h"

#include "base/mem.h"
#include "gateway/event_sender.h"
#include "meta/pack.h"

#include <stdio.h>

enum { DAY_MS = 24000, PAGE = 500 }; /* a bucket can get a pass every second */

#define AT_ONCE "<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>"
#define IN_YEARS "<Expiration><Days>10000</Days></Expiration>"
#define EVENTUALLY(world, condition)                                                               \
    for (unsigned waited_s = 0; !(condition); waited_s++, pass_time((world), SECOND_NS))           \
    CHECK((world), waited_s < PATIENCE_S)

/* --- the cluster --- */

static void restart_all(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++) {
        cut_power(&world->hosts[i]);
        world->hosts[i].node = NULL;
    }
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
    wait_until(world, is_united, world);
}

static void begin(struct world *world)
{
    world->day_ms = DAY_MS;
    restart_all(world);
    CHECK(world, call_s3(&world->hosts[0], "DELETE", "/bucket/small", 0, 0) == 204);
    CHECK(world, call_s3(&world->hosts[0], "DELETE", "/bucket/large", 0, 0) == 204);
}

static enum err send_one(struct io *io, struct host *host, void *request)
{
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, request, &memory, &status);
    memory_exchange_deinit(&memory);
    return status == 200 ? OK : ERR_INVALID;
}

static void configure(struct world *world, const char *target, const char *document)
{
    struct request request = {.method = "PUT", .target = target, .body = slice_of_text(document)};
    CHECK(world, on(&world->hosts[0], send_one, &request) == OK);
}

#define RULE "<Rule><Status>Enabled</Status><Filter><Prefix>%s</Prefix></Filter>%s</Rule>"

static void put_rules(struct world *world, const char *rules)
{
    AUTO_STRING document = mem_format("<LifecycleConfiguration>%s</LifecycleConfiguration>", rules);
    configure(world, "/bucket?lifecycle", document);
}

static void put_rule(struct world *world, const char *prefix, const char *action)
{
    AUTO_STRING rule = mem_format(RULE, prefix, action);
    put_rules(world, rule);
}

static void fill(struct world *world, uint32_t first, uint32_t count)
{
    send_requests(&world->hosts[0], (struct requests){"PUT", first, count, SMALL, 32});
}

struct census {
    const char *prefix;
    uint32_t max;
    uint32_t count;
    uint64_t first_stamp;
};

static enum err take_census(struct io *io, struct host *host, void *argument)
{
    struct census *census = argument;
    struct meta_client *meta = node_meta_client(host->node);
    struct bucket bucket;
    AUTO(list_page) page = NULL;
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket));
    struct list_query query = {
        .bucket_id = bucket.id, .prefix = slice_of_text(census->prefix), .max = census->max};
    TRY(meta_version_list(io, meta, &query, &page));
    census->count = page->count;
    census->first_stamp = page->count > 0 ? page->entries[0].stamp : 0;
    return OK;
}

static struct census census_of(struct world *world, const char *prefix, uint32_t max)
{
    struct census census = {.prefix = prefix, .max = max};
    CHECK(world, on(&world->hosts[0], take_census, &census) == OK);
    return census;
}

/* At most META_LIST_MAX. */
static uint32_t count_versions(struct world *world, const char *prefix)
{
    return census_of(world, prefix, META_LIST_MAX).count;
}

/* --- the cost of an expiration --- */

static struct cost cost_of_expiring(struct world *world, const char *prefix, uint32_t count)
{
    pass_time(world, 10 * SECOND_NS);
    struct cost idle = cost_of_idle_minute(world, 5);
    struct cost start = cost_so_far(world);
    put_rule(world, prefix, AT_ONCE);
    pass_time(world, 5 * SECOND_NS);
    struct cost total = cost_since(world, start);
    CHECK(world, count_versions(world, prefix) == 0);
    CHECK(world, call_s3(&world->hosts[0], "DELETE", "/bucket?lifecycle", 0, 0) == 204);
    return cost_of_each(total, idle, count);
}

static struct cost cost_of_expiring_logs(struct world *world)
{
    enum { LOGS = 256 };
    for (unsigned i = 0; i < LOGS; i++) {
        AUTO_STRING target = mem_format("/bucket/logs/%u", i);
        CHECK(world, put(&world->hosts[0], target, i, SMALL));
    }
    return cost_of_expiring(world, "logs/", LOGS);
}

void expiring_costs_the_same_with_more_objects(struct world *world)
{
    begin(world);
    fill(world, 0, 1000);
    struct cost small = cost_of_expiring_logs(world);
    fill(world, 1000, 9000);
    struct cost large = cost_of_expiring_logs(world);
    expect_cost_within(world, "expired object", small, large, 1.5);
    CHECK(world, count_versions(world, "") == META_LIST_MAX);
}

static void compare_ranges(struct world *world, uint32_t ranges, double factor)
{
    enum { PER_RANGE = 256, UNSPLIT = 2048 };
    begin(world);
    fill(world, 0, UNSPLIT);
    struct cost small = cost_of_expiring(world, "", UNSPLIT);
    split_evenly(&world->hosts[0], ranges);
    /* Through every host, or some would first pay for learning of the splits. */
    uint32_t share = ranges * PER_RANGE / 4;
    for (uint32_t i = 0; i < 4; i++)
        send_requests(&world->hosts[i % world->host_count],
                      (struct requests){"PUT", i * share, share, SMALL, 32});
    struct cost large = cost_of_expiring(world, "", ranges * PER_RANGE);
    expect_cost_within(world, "expired object", small, large, factor);
}

void expiring_costs_the_same_with_8_ranges(struct world *world)
{
    compare_ranges(world, 8, 1.5);
}

void expiring_costs_the_same_with_256_ranges(struct world *world)
{
    compare_ranges(world, 256, 1.6);
}

/* Neither a restart nor a new object makes a pass due that can find nothing. */
void rules_that_are_not_due_read_no_objects(struct world *world)
{
    enum { OBJECTS = 8000 };
    begin(world);
    fill(world, 0, OBJECTS);
    pass_time(world, 10 * SECOND_NS);
    struct cost without = cost_of_idle_minute(world, 10);
    struct cost start = cost_so_far(world);
    put_rule(world, "", IN_YEARS);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, cost_since(world, start).reads > without.reads / 6 + (double)OBJECTS);
    expect_cost_within(world, "idle minute", without, cost_of_idle_minute(world, 10), 1.1);

    restart_all(world);
    start = cost_so_far(world);
    fill(world, OBJECTS, 1);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, cost_since(world, start).reads < without.reads / 6 + (double)OBJECTS / 4.0);
}

/* --- progress --- */

void expiring_keeps_up_with_32_connections(struct world *world)
{
    enum { OBJECTS = 8 * PAGE };
    begin(world);
    struct cost start = cost_so_far(world);
    fill(world, 0, OBJECTS);
    double put_s = cost_since(world, start).seconds;
    uint64_t first_stamp = census_of(world, "", 1).first_stamp;
    put_rule(world, "", AT_ONCE);
    struct cost waiting = cost_so_far(world);
    for (uint64_t stamp = first_stamp; stamp != 0; pass_time(world, IO_NS_PER_MS)) {
        struct cost before = cost_so_far(world);
        stamp = census_of(world, "", 1).first_stamp;
        start = stamp == first_stamp ? before : start; /* the pass has not begun */
        CHECK(world, cost_since(world, waiting).seconds < (double)PATIENCE_S);
    }
    double delete_s = cost_since(world, start).seconds;
    printf("per virtual second: %.0f PUTs, %.0f expirations\n", (double)OBJECTS / put_s,
           (double)OBJECTS / delete_s);
    CHECK(world, delete_s <= put_s);
}

/* The pass has read its rules once, so only the check at commit can stop it (I31). */
void deleting_the_rules_stops_a_pass(struct world *world)
{
    begin(world);
    fill(world, 0, META_LIST_MAX);
    put_rule(world, "", AT_ONCE);
    for (unsigned waited_ms = 0; count_versions(world, "0") > 0; waited_ms++) {
        CHECK(world, waited_ms < PATIENCE_S * 1000);
        pass_time(world, IO_NS_PER_MS);
    }
    CHECK(world, call_s3(&world->hosts[0], "DELETE", "/bucket?lifecycle", 0, 0) == 204);
    uint32_t survivors = count_versions(world, "");
    pass_time(world, 5 * SECOND_NS);
    CHECK(world, survivors > 0);
    CHECK(world, count_versions(world, "") == survivors);
}

/* The versions of one key depend on each other, and still go in parallel. */
void the_versions_of_one_key_expire_in_one_pass(struct world *world)
{
    begin(world);
    configure(world, "/bucket?versioning",
              "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
    for (unsigned i = 0; i < PAGE + 100; i++)
        CHECK(world, put(&world->hosts[0], "/bucket/key", i, SMALL));
    put_rule(world, "",
             "<NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions>"
             "</NoncurrentVersionExpiration>");
    world->day_ms = 0; /* so that no second pass follows */
    restart_all(world);
    EVENTUALLY(world, count_versions(world, "") == 3);
    CHECK(world, has(&world->hosts[0], "/bucket/key", PAGE + 99, SMALL));
}

/* Each prefix takes a page and a pause, so a pass takes two seconds before it finds the last. */
void a_pass_completes_on_a_host_that_keeps_restarting(struct world *world)
{
    enum { PREFIXES = 400, UPTIME_MS = 900, RESTARTS_MAX = 10 };
    AUTO_VALUE(bytes) rules = {.max = 1 << 20};
    begin(world);
    for (unsigned i = 0; i < PREFIXES; i++) {
        AUTO_STRING target = mem_format("/bucket/%03u", i);
        AUTO_STRING rule =
            mem_format(RULE, target + strlen("/bucket/"), i + 1 < PREFIXES ? IN_YEARS : AT_ONCE);
        CHECK(world, put(&world->hosts[0], target, i, SMALL));
        bytes_append_text(&rules, rule);
    }
    bytes_append_byte(&rules, 0);
    world->day_ms = 0; /* the hourly schedule */
    put_rules(world, (const char *)rules.data);
    unsigned restarts = 0;
    while (count_versions(world, "") == PREFIXES) {
        CHECK(world, ++restarts <= RESTARTS_MAX);
        restart_all(world);
        pass_time(world, UPTIME_MS * IO_NS_PER_MS);
    }
    CHECK(world, restarts > 2);
    CHECK(world, count_versions(world, "") == PREFIXES - 1);
}

/* --- packs --- */

enum { BURSTS = 24, BURST_OBJECTS = 4, PACKABLE = 4096 };

/* ERR_NOT_FOUND: an object is not packed. */
static enum err count_packs(struct io *io, struct host *host, void *out_count)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct block_id packs[BURSTS * BURST_OBJECTS];
    struct bucket bucket;
    uint32_t count = 0;
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket));
    for (uint32_t i = 0; i < BURSTS * BURST_OBJECTS; i++) {
        char target[OBJECT_TARGET_BYTES];
        AUTO(object) object = NULL;
        object_target(target, i);
        TRY(meta_object_find(io, meta, bucket.id, slice_of_text(target + strlen("/bucket/")), false,
                             &object));
        if (object->layout != LAYOUT_PACKED)
            return ERR_NOT_FOUND;
        uint32_t at = 0;
        while (at < count && !block_id_equal(packs[at], object->blocks[0].id))
            at++;
        packs[at] = object->blocks[0].id;
        count += at == count;
    }
    *(uint32_t *)out_count = count;
    return OK;
}

static uint64_t packs_written(struct host *host)
{
    return counter_value(metrics_counter(host->metrics, "shale_packs_written_total", NULL, ""));
}

/* Every burst leaves a pack in each range. */
void a_slow_writer_leaves_few_packs(struct world *world)
{
    enum { RANGES = 2 };
    struct host *host = &world->hosts[0];
    world->pack = (struct pack_options){.mode = PACK_MODE_ALWAYS, .delay_s = 1, .bytes_min = 1};
    begin(world);
    split_evenly(host, RANGES);
    for (uint32_t i = 0; i < BURSTS; i++) {
        send_requests(host,
                      (struct requests){"PUT", i * BURST_OBJECTS, BURST_OBJECTS, PACKABLE, 4});
        pass_time(world, 3 * SECOND_NS);
    }
    pass_time(world, 10 * SECOND_NS);
    uint32_t packs = 0;
    uint64_t written = 0;
    CHECK(world, on(host, count_packs, &packs) == OK);
    for (uint32_t i = 0; i < world->host_count; i++)
        written += packs_written(&world->hosts[i]);
    printf("%u of %u packs remain\n", packs, (unsigned)written);
    CHECK(world, written >= RANGES * BURSTS * 3 / 4);
    CHECK(world, written <= 2 * RANGES * BURSTS);
    CHECK(world, packs <= RANGES * 2 * PACK_MERGE_FACTOR);
    send_requests(host, (struct requests){"GET", 0, BURSTS * BURST_OBJECTS, PACKABLE, 4});
}

/* --- events --- */

/* The target of all hosts. It confirms every message but those that name the key "hangs". */
static struct {
    struct event_transport transport;
    unsigned confirmed, hanging;
} webhook;

static enum err webhook_send(struct io *io, struct event_sender *sender,
                             const struct event_message *message, struct bytes *out_error)
{
    (void)sender, (void)out_error;
    if (memmem(message->body.data, message->body.bytes, "hangs", strlen("hangs")) == NULL) {
        webhook.confirmed++;
        return OK;
    }
    webhook.hanging++;
    TRY(io_sleep_until(io, io_deadline(io)));
    return ERR_TIMEOUT;
}

static void webhook_close(struct io *io, struct event_sender *sender)
{
    (void)io;
    mem_free(sender);
}

static enum err webhook_open(struct io *io, void *context, const struct event_target *target,
                             struct slice config, struct event_sender **out_sender,
                             struct bytes *out_error)
{
    (void)io, (void)context, (void)target, (void)config, (void)out_error;
    *out_sender = mem_new(struct event_sender);
    **out_sender = (struct event_sender){.send = webhook_send, .close = webhook_close};
    return OK;
}

static void use_webhook(struct host *host, struct node_options *options)
{
    (void)host;
    options->event_transport = &webhook.transport;
}

/* Creates the target, or replaces it. */
static enum err put_target(struct io *io, struct host *host, void *argument)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct event_target target = {.name = "hook", .type = EVENT_TARGET_WEBHOOK, .backlog_max = 999};
    (void)argument;
    (void)meta_event_target_find(io, meta, SLICE_LITERAL("hook"), &target, NULL); /* if any */
    return meta_event_target_put(io, meta, &target, SLICE_LITERAL("settings"));
}

static void begin_with_webhook(struct world *world)
{
    webhook.transport.open = webhook_open;
    webhook.confirmed = webhook.hanging = 0;
    world->configure = use_webhook;
    begin(world);
}

static void subscribe(struct world *world)
{
    CHECK(world, on(&world->hosts[0], put_target, NULL) == OK);
    configure(world, "/bucket?notification",
              "<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::hook:webhook"
              "</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration>"
              "</NotificationConfiguration>");
}

void empty_event_queues_cost_nothing(struct world *world)
{
    enum { OBJECTS = 64 };
    begin_with_webhook(world);
    split_evenly(&world->hosts[0], 8);
    pass_time(world, 10 * SECOND_NS);
    struct cost without = cost_of_idle_minute(world, 10);
    subscribe(world);
    fill(world, 0, OBJECTS);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, webhook.confirmed == OBJECTS);
    expect_cost_within(world, "idle minute", without, cost_of_idle_minute(world, 10), 1.2);
}

void updating_a_target_repeats_no_confirmed_event(struct world *world)
{
    struct host *host = &world->hosts[0];
    begin_with_webhook(world);
    subscribe(world);
    CHECK(world, put(host, "/bucket/hangs", 1, SMALL));
    EVENTUALLY(world, webhook.hanging == 1);
    CHECK(world, put(host, "/bucket/confirmed", 1, SMALL));
    /* The next round has both events, and lasts as long as the one hangs. */
    EVENTUALLY(world, webhook.hanging == 2 && webhook.confirmed == 1);
    CHECK(world, on(host, put_target, NULL) == OK);
    pass_time(world, 2 * SECOND_NS);
    CHECK(world, webhook.hanging == 3);
    CHECK(world, webhook.confirmed == 1);
}
