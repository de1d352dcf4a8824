/* See sim_events.h. */
#include "sim_events.h"

#include "base/mem.h"
#include "gateway/event_sender.h"
#include "meta/ranges.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    WRITERS = 3,
    EVENT_KEYS = 4,
    WRITES_MAX = 4000, /* the size of an object is the number of its write, so all are inline */
    DRAIN_S_MAX = 120,
};
enum { FLAKY, DEAD, TARGETS };

static const struct event_target definitions[TARGETS] = {
    [FLAKY] = {.name = "flaky", .type = EVENT_TARGET_WEBHOOK, .backlog_max = 16},
    [DEAD] = {.name = "dead",
              .type = EVENT_TARGET_WEBHOOK,
              .when_full = EVENT_FULL_DROP,
              .backlog_max = 24},
};

#define RULE(name)                                                                                 \
    "<QueueConfiguration><Id>" name "</Id><Queue>arn:minio:sqs::" name ":webhook</Queue>"          \
    "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event></QueueConfiguration>"

/* What a target has received, in the order of first deliveries. */
struct inbox {
    struct arrival {
        unsigned key;
        uint64_t stamp, bytes;
        bool is_marker;
        char sequencer[40], id[96];
    } arrivals[WRITES_MAX];
    uint32_t count;
    uint64_t down_until_ns;
};

struct event_world {
    struct world *world;
    struct event_counts *counts;
    struct event_transport transport;
    struct inbox inboxes[TARGETS];
    uint32_t write_count;
    struct write {
        uint64_t stamp; /* 0: not acknowledged */
        bool is_refused;
    } writes[WRITES_MAX];
    unsigned open_senders;
    bool is_calm, is_revived, is_judged; /* FLAKY has stopped failing; DEAD works */
};

static const struct arrival *find_arrival(const struct inbox *inbox, uint64_t stamp)
{
    for (uint32_t i = inbox->count; i > 0; i--) {
        if (inbox->arrivals[i - 1].stamp == stamp)
            return &inbox->arrivals[i - 1];
    }
    return NULL;
}

/* --- the targets --- */

struct fake_sender {
    struct event_sender sender;
    struct event_world *events;
    unsigned target, sends;
};

static struct arrival parse_message(const struct world *world, const struct event_message *message)
{
    json_t *root = json_loadb((const char *)message->body.data, message->body.bytes, 0, NULL);
    const char *name = NULL, *bucket = NULL, *key = NULL, *version = NULL, *sequencer = NULL;
    json_int_t bytes = 0;
    if (json_unpack(root, "{s[{ss s{s{ss} s{ss ss ss s?I}}}!]}", "Records", "eventName", &name,
                    "s3", "bucket", "name", &bucket, "object", "key", &key, "versionId", &version,
                    "sequencer", &sequencer, "size", &bytes) != 0 ||
        strcmp(bucket, "events") != 0)
        die(world, "malformed event", message->id);
    struct arrival arrival = {.key = (unsigned)(key[0] - '0'),
                              .stamp = strtoull(version, NULL, 16),
                              .bytes = (uint64_t)bytes,
                              .is_marker =
                                  strcmp(name, "s3:ObjectRemoved:DeleteMarkerCreated") == 0};
    snprintf(arrival.sequencer, sizeof arrival.sequencer, "%s", sequencer);
    snprintf(arrival.id, sizeof arrival.id, "%s", message->id);
    json_decref(root);
    return arrival;
}

static void receive(struct event_world *events, struct inbox *inbox,
                    const struct event_message *message)
{
    if (events->is_judged) /* the common ending deletes the versions */
        return;
    struct arrival arrival = parse_message(events->world, message);
    const struct arrival *first = find_arrival(inbox, arrival.stamp);
    if (first != NULL) {
        if (strcmp(first->id, arrival.id) != 0 || strcmp(first->sequencer, arrival.sequencer) != 0)
            die(events->world, "a repeated event differs from the first", arrival.id);
        events->counts->repeated++;
        return;
    }
    for (uint32_t i = 0; i < inbox->count; i++) {
        const struct arrival *earlier = &inbox->arrivals[i];
        if (strcmp(earlier->id, arrival.id) == 0)
            die(events->world, "two events have the same id", arrival.id);
        if (earlier->key == arrival.key &&
            (earlier->stamp > arrival.stamp || strcmp(earlier->sequencer, arrival.sequencer) >= 0))
            die(events->world, "events of one key arrived out of order", arrival.id);
    }
    if (inbox->count == events->write_count)
        die(events->world, "more events than writes", arrival.id);
    inbox->arrivals[inbox->count++] = arrival;
    events->counts->delivered++;
}

static enum err hang(struct io *io)
{
    TRY(io_sleep_until(io, io_deadline(io)));
    return ERR_TIMEOUT;
}

/* A message can fail before the target has it, or afterwards, when the confirmation is lost. */
static enum err transmit(struct io *io, struct fake_sender *fake,
                         const struct event_message *message)
{
    struct event_world *events = fake->events;
    struct world *world = events->world;
    struct inbox *inbox = &events->inboxes[fake->target];
    if (fake->target == DEAD && !events->is_revived)
        return hang(io);
    bool can_fail = !events->is_calm;
    if (can_fail && draw(world, 100) == 0)
        inbox->down_until_ns = sim_now_ns(world->sim) + draw(world, 15 * IO_NS_PER_S);
    TRY(io_sleep_ms(io, draw(world, 200)));
    if (can_fail && (sim_now_ns(world->sim) < inbox->down_until_ns || draw(world, 8) == 0))
        return ERR_CLOSED;
    receive(events, inbox, message);
    TRY(io_sleep_ms(io, draw(world, 200)));
    if (can_fail && draw(world, 200) == 0)
        return hang(io);
    return can_fail && draw(world, 12) == 0 ? ERR_CLOSED : OK;
}

static enum err fake_send(struct io *io, struct event_sender *sender,
                          const struct event_message *message, struct bytes *out_error)
{
    struct fake_sender *fake = CONTAINER_OF(sender, struct fake_sender, sender);
    if (++fake->sends > EVENT_SENDS_MAX)
        die(fake->events->world, "too many concurrent sends", message->id);
    enum err err = transmit(io, fake, message);
    fake->sends--;
    if (err != OK)
        bytes_append_text(out_error, "simulated failure");
    return err;
}

/* In reverse, because a broker need not keep the order of a batch. */
static void fake_send_batch(struct io *io, struct event_sender *sender,
                            struct event_message *messages, uint32_t count, struct bytes *out_error)
{
    struct fake_sender *fake = CONTAINER_OF(sender, struct fake_sender, sender);
    if (fake->sends > 0)
        die(fake->events->world, "two batches at a time", messages->id);
    for (uint32_t i = count; i-- > 0;)
        messages[i].is_confirmed = fake_send(io, sender, &messages[i], out_error) == OK;
}

static void fake_close(struct io *io, struct event_sender *sender)
{
    struct fake_sender *fake = CONTAINER_OF(sender, struct fake_sender, sender);
    (void)io;
    if (fake->sends > 0)
        die(fake->events->world, "a sender was closed while it was sending", "");
    fake->events->open_senders--;
    mem_free(fake);
}

static enum err fake_open(struct io *io, void *context, const struct event_target *target,
                          struct slice config, struct event_sender **out_sender,
                          struct bytes *out_error)
{
    struct event_world *events = context;
    (void)io, (void)out_error;
    if (!slice_equal_text(config, target->name))
        die(events->world, "wrong configuration of target", target->name);
    if (!events->is_calm && draw(events->world, 4) == 0)
        return ERR_CLOSED;
    struct fake_sender *fake = mem_new(struct fake_sender);
    *fake = (struct fake_sender){.sender = {.send = fake_send, .close = fake_close},
                                 .events = events,
                                 .target = strcmp(target->name, "dead") == 0 ? DEAD : FLAKY};
    if (draw(events->world, 2) == 0)
        fake->sender = (struct event_sender){.send_batch = fake_send_batch, .close = fake_close};
    events->open_senders++;
    *out_sender = &fake->sender;
    return OK;
}

/* --- calls of the metadata, through any host --- */

struct call {
    enum err (*run)(struct io *io, struct meta_client *meta, struct call *call);
    struct host *host;
    enum err err;
    unsigned target;
    struct event_target found;
    struct list_query query;
    struct list_page *page;
    uint32_t ranges;
};

static void call_on_host(struct io *io, void *argument)
{
    struct call *call = argument;
    call->err = ERR_CLOSED;
    struct node *node = host_acquire_node(io, call->host);
    if (node == NULL)
        return;
    (void)io_set_deadline(io, io_now_ns(io) + 10 * IO_NS_PER_S);
    call->err = call->run(io, node_meta_client(node), call);
    host_release_node(io, call->host);
}

static bool try_call(struct io *io, struct world *world, struct call *call)
{
    call->host = some_host(world);
    io_call(io, sim_machine_io(call->host->machine, 0), call_on_host, call);
    return call->err == OK;
}

static void insist_on_call(struct io *io, struct world *world, struct call *call)
{
    while (!try_call(io, world, call))
        (void)io_sleep_ms(io, 100); /* never canceled here */
}

static enum err find_target(struct io *io, struct meta_client *meta, struct call *call)
{
    return meta_event_target_find(io, meta, slice_of_text(definitions[call->target].name),
                                  &call->found, NULL);
}

/* Creates the target, or replaces it, which restarts its delivery. */
static enum err put_target(struct io *io, struct meta_client *meta, struct call *call)
{
    struct event_target target = definitions[call->target];
    if (find_target(io, meta, call) == OK)
        target.revision = call->found.revision;
    return meta_event_target_put(io, meta, &target, slice_of_text(target.name));
}

static enum err list_versions(struct io *io, struct meta_client *meta, struct call *call)
{
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("events"), &bucket));
    call->query.bucket_id = bucket.id;
    return meta_version_list(io, meta, &call->query, &call->page);
}

static enum err find_complete_target(struct io *io, struct meta_client *meta, struct call *call)
{
    TRY(find_target(io, meta, call));
    return call->found.backlog.is_partial ? ERR_TIMEOUT : OK;
}

static enum err count_ranges(struct io *io, struct meta_client *meta, struct call *call)
{
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, meta, &directory));
    call->ranges = directory->count;
    for (uint32_t i = 0; i < directory->count; i++)
        call->ranges += directory->entries[i].pending_child != 0;
    return OK;
}

static struct event_backlog backlog_of(struct io *io, struct world *world, unsigned target)
{
    struct call call = {.run = find_complete_target, .target = target};
    insist_on_call(io, world, &call);
    if (call.found.backlog.longest > definitions[target].backlog_max)
        die(world, "the backlog exceeds its limit", definitions[target].name);
    return call.found.backlog;
}

/* --- writers --- */

/* Independent of the server's counters: an acknowledged event that has not arrived is queued. */
static void check_outstanding(struct io *io, const struct event_world *events)
{
    uint64_t outstanding = 0;
    for (uint32_t i = 0; i < events->write_count; i++) {
        uint64_t stamp = events->writes[i].stamp;
        outstanding += stamp != 0 && find_arrival(&events->inboxes[FLAKY], stamp) == NULL;
    }
    struct call call = {.run = count_ranges, .ranges = 1};
    if (outstanding > definitions[FLAKY].backlog_max)
        insist_on_call(io, events->world, &call);
    if (outstanding > call.ranges * definitions[FLAKY].backlog_max)
        die(events->world, "more events are outstanding than the queues can hold", "flaky");
}

static void write_once(struct io *io, struct event_world *events)
{
    static const uint8_t zeros[WRITES_MAX];
    struct world *world = events->world;
    uint32_t number = events->write_count++;
    char target[16];
    char version[REQUEST_VERSION_BYTES] = "";
    snprintf(target, sizeof target, "/events/%u", (unsigned)draw(world, EVENT_KEYS));
    struct operation operation = {
        .host = some_host(world),
        .request = {.method = "DELETE", .target = target, .out_version = version}};
    if (draw(world, 4) > 0) {
        operation.request.method = "PUT";
        operation.request.body = slice_of(zeros, number);
    }
    operation_run(io, &operation);
    if (operation.status / 100 == 2) {
        events->writes[number].stamp = strtoull(version, NULL, 16);
        if (events->writes[number].stamp == 0)
            die(world, "an acknowledged write has no version id", target);
        check_outstanding(io, events);
    }
    events->writes[number].is_refused = operation.status == 503;
    events->counts->refused_writes += operation.status == 503;
}

static void writer_fiber(struct io *io, void *argument)
{
    struct event_world *events = argument;
    struct world *world = events->world;
    while (!world->clients_end && events->write_count < WRITES_MAX) {
        write_once(io, events);
        if (draw(world, 100) == 0) {
            struct call call = {.run = put_target, .target = (unsigned)draw(world, TARGETS)};
            (void)try_call(io, world, &call); /* either outcome is fine */
        }
        (void)io_sleep_ms(io, draw(world, 3) == 0 ? 0 : draw(world, 2000)); /* never canceled */
    }
}

/* --- the verdict --- */

static void wait_until_drained(struct io *io, struct world *world, unsigned target)
{
    uint64_t until_ns = io_now_ns(io) + DRAIN_S_MAX * IO_NS_PER_S;
    for (;;) {
        struct event_backlog backlog = backlog_of(io, world, target);
        if (backlog.events == 0 &&
            (backlog.bytes != 0 || backlog.oldest_ms != 0 || backlog.failing_since_ms != 0))
            die(world, "an empty queue reports a backlog or a failure", definitions[target].name);
        if (backlog.events == 0)
            return;
        if (io_now_ns(io) > until_ns)
            die(world, "the queue does not drain", definitions[target].name);
        (void)io_sleep_ms(io, 200); /* never canceled here */
    }
}

/* Returns whether DEAD has received the event too. */
static bool check_version(const struct event_world *events, const struct list_entry *entry)
{
    const struct arrival *arrival = find_arrival(&events->inboxes[FLAKY], entry->stamp);
    if (arrival == NULL)
        die(events->world, "the event of a committed write was lost", "");
    if (entry->key.data[0] != '0' + arrival->key || entry->is_marker != arrival->is_marker ||
        entry->bytes != arrival->bytes)
        die(events->world, "an event does not describe its write", arrival->id);
    if (!entry->is_marker && events->writes[entry->bytes].is_refused)
        die(events->world, "a refused write was committed", arrival->id);
    return find_arrival(&events->inboxes[DEAD], entry->stamp) != NULL;
}

static void check_versions(struct io *io, struct event_world *events)
{
    struct world *world = events->world;
    struct call call = {.run = list_versions, .query = {.max = META_LIST_MAX}};
    uint64_t versions = 0;
    uint64_t at_dead = 0;
    uint8_t after = 0;
    for (bool more = true; more;) {
        insist_on_call(io, world, &call);
        AUTO(list_page) page = TAKE(call.page);
        for (uint32_t i = 0; i < page->count; i++) {
            at_dead += check_version(events, &page->entries[i]);
            after = page->entries[i].key.data[0];
            call.query.after_stamp = page->entries[i].stamp;
        }
        call.query.after = slice_of(&after, 1);
        versions += page->count;
        more = page->truncated;
    }
    if (versions != events->inboxes[FLAKY].count || at_dead != events->inboxes[DEAD].count)
        die(world, "an event arrived for a write that was never committed", "");
    struct event_backlog flaky = backlog_of(io, world, FLAKY);
    struct event_backlog dead = backlog_of(io, world, DEAD);
    if (flaky.delivered != versions || flaky.dropped != 0 || dead.delivered != at_dead ||
        dead.dropped != versions - at_dead)
        die(world, "the counters of a target are wrong", "");
    events->counts->dropped += dead.dropped;
}

static void check_acknowledged(const struct event_world *events)
{
    for (uint32_t i = 0; i < events->write_count; i++) {
        uint64_t stamp = events->writes[i].stamp;
        if (stamp != 0 && find_arrival(&events->inboxes[FLAKY], stamp) == NULL)
            die(events->world, "the event of an acknowledged write was lost", "");
    }
}

/* --- the workload --- */

static void prepare(struct io *io, struct world *world)
{
    const struct request requests[] = {
        {.method = "PUT", .target = "/events"},
        {.method = "PUT",
         .target = "/events?versioning",
         .body = SLICE_LITERAL(
             "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")},
        {.method = "PUT",
         .target = "/events?notification",
         .body = SLICE_LITERAL("<NotificationConfiguration>" RULE("flaky")
                                   RULE("dead") "</NotificationConfiguration>")},
    };
    for (unsigned i = 0; i < TARGETS; i++)
        insist_on_call(io, world, &(struct call){.run = put_target, .target = i});
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++)
        request_insist(io, world, &requests[i]);
}

static void workload_fiber(struct io *io, void *argument)
{
    struct event_world *events = argument;
    struct world *world = events->world;
    struct fiber_group writers;
    while (!world->bucket_made)
        (void)io_sleep_ms(io, 100); /* never canceled here */
    prepare(io, world);
    fiber_group_init(&writers);
    for (unsigned i = 0; i < WRITERS; i++) {
        if (fiber_group_spawn(io, &writers, writer_fiber, events) != OK)
            die(world, "no fiber", "");
    }
    while (!world->clients_end) {
        (void)backlog_of(io, world, (unsigned)draw(world, TARGETS)); /* it checks the limit */
        (void)io_sleep_ms(io, 1000);
    }
    fiber_group_wait(io, &writers);
    events->is_calm = true;
    wait_until_drained(io, world, FLAKY); /* while the other target still hangs */
    events->is_revived = true;
    wait_until_drained(io, world, DEAD);
    check_acknowledged(events);
    check_versions(io, events);
    events->is_judged = true;
    world->clients_running--;
}

static void configure(void *context, const struct host *host, struct node_options *options)
{
    (void)host;
    options->event_transport = &((struct event_world *)context)->transport;
}

struct event_world *events_start(struct world *world, struct event_counts *counts)
{
    struct event_world *events = mem_new(struct event_world);
    events->world = world;
    events->counts = counts;
    events->transport = (struct event_transport){.open = fake_open, .context = events};
    world->configure = configure;
    world->context = events;
    world->clients_running++;
    if (sim_spawn(world->outside, 0, workload_fiber, events) != OK)
        die(world, "no fiber", "");
    return events;
}

void events_free(struct event_world *events)
{
    assert(events == NULL || events->open_senders == 0);
    mem_free(events);
}
