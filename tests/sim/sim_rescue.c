/* Lost-and-found, and how its state bears on `accept` (I128, I139).
 *
 * sim_rescue [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "lost_found_task.h"
#include "meta/range_recovery.h"
#include "meta/settings.h"
#include "node/recovery_check.h"
#include "rescue.h"
#include "sim_story_ranges.h"

#include <stdio.h>

enum { RETENTION_S = 240, ANSWER_BYTES = 4096 };

/* --- the client --- */

struct call {
    struct request request;
    unsigned status;
    char answer[ANSWER_BYTES];
};

static enum err perform(struct io *io, struct host *host, void *argument)
{
    struct call *call = argument;
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct memory_exchange memory;
    request_perform(io, &requester, &call->request, &memory, &call->status);
    snprintf(call->answer, sizeof call->answer, "%.*s", SLICE_PRINT(bytes_slice(&memory.answer)));
    memory_exchange_deinit(&memory);
    return OK;
}

static struct call send_request(struct host *host, struct request request)
{
    struct call call = {.request = request};
    CHECK(host->world, on(host, perform, &call) == OK);
    return call;
}

static bool shows(struct host *host, const char *target, const char *query, const char *text)
{
    AUTO_STRING whole = mem_format("%s?%s", target, query);
    struct call call = send_request(host, (struct request){.method = "GET", .target = whole});
    return call.status == 200 && strstr(call.answer, text) != NULL;
}

struct version {
    const char *key;
    uint32_t bytes; /* and the seed of its content */
    const char *storage_class;
    struct object_lock lock; /* `until_ms` counts from when it is set */
    char id[REQUEST_VERSION_BYTES];
};

static void put_version(struct host *host, struct version *version)
{
    uint8_t *content = mem_alloc(version->bytes + 8);
    AUTO_STRING target = mem_format("/locked/%s", version->key);
    body_fill_dense(content, version->bytes, version->bytes);
    struct request request = {
        .method = "PUT",
        .target = target,
        .body = slice_of(content, version->bytes),
        .headers = {{"x-amz-acl", "public-read"}, {"x-amz-storage-class", version->storage_class}},
        .out_version = version->id};
    CHECK(host->world, send_request(host, request).status == 200);
    mem_free(content);
}

static enum err lock_version(struct io *io, struct host *host, void *argument)
{
    const struct version *version = argument;
    struct meta_client *meta = node_meta_client(host->node);
    struct object_lock lock = version->lock;
    struct bucket bucket;
    lock.until_ms += io_wall_ms(io);
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("locked"), &bucket));
    return meta_version_lock(io, meta, bucket.id, slice_of_text(version->key),
                             &(struct version_ref){0}, &lock, lock.hold, false);
}

/* The path of its copy, after checking all that the copy says of it. */
static char *check_copy(struct host *host, const struct version *version)
{
    struct world *world = host->world;
    AUTO_STRING list = mem_format("/lost-and-found?prefix=complete/locked/%s", version->key);
    AUTO_STRING labels = mem_format("-%s-%s</Key>", version->id, version->storage_class);
    struct call call = send_request(host, (struct request){.method = "GET", .target = list});
    CHECK(world, strstr(call.answer, labels) != NULL);
    const char *key = strstr(call.answer, "<Key>") + strlen("<Key>");
    char *path = mem_format("/lost-and-found/%.*s", (int)strcspn(key, "<"), key);
    CHECK(world, has(host, path, version->bytes, version->bytes));
    CHECK(world, shows(host, path, "acl", "AllUsers"));
    CHECK(world, shows(host, path, "legal-hold", version->lock.hold ? ">ON<" : ">OFF<"));
    CHECK(world, shows(host, path, "retention", "COMPLIANCE") == (version->lock.mode != LOCK_NONE));
    return path;
}

/* --- the operator --- */

static uint64_t id_of(const struct host *host)
{
    return storage_identity_of(node_storage(host->node))->node_id;
}

static enum err accept_plainly(struct io *io, struct host *host, void *absent)
{
    AUTO_STRING objection = NULL;
    enum err err = recovery_accept(io, host->node, false, absent, &objection);
    if (objection != NULL)
        fprintf(stderr, "%s\n", objection);
    return err;
}

static enum err discard(struct io *io, struct host *host, void *locked)
{
    return lost_found_discard(io, host->node, locked);
}

static uint64_t count_undiscarded(struct host *host)
{
    uint64_t locked = 0;
    enum err err = on(host, discard, &locked);
    CHECK(host->world, err == (locked > 0 ? ERR_LOCKED : OK));
    return locked;
}

static enum err remove_replica(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_remove_tree(io, replicas[0]));
    return io_sync_directory(io, drives[0]);
}

static void stop(struct host *host)
{
    cut_power(host);
    host->node = NULL;
}

/* The first two hosts stop. The second loses its replica, and starts again beside the third, which
 * is recovered. */
static void recover_without_first(struct world *world)
{
    stop(&world->hosts[0]);
    stop(&world->hosts[1]);
    CHECK(world, on(&world->hosts[1], remove_replica, NULL) == OK);
    CHECK(world, on(&world->hosts[2], recover, NULL) == OK);
    for (unsigned i = 1; i < 3; i++)
        start(&world->hosts[i]);
    for (unsigned i = 1; i < 3; i++)
        wait_until(world, is_ready, &world->hosts[i]);
}

static void bring_first_back(struct world *world)
{
    start(&world->hosts[0]);
    wait_until(world, is_united, world);
    pass_time(world, 15 * SECOND_NS);
}

/* --- stories --- */

static void accept_and_reclaim_without_first(struct world *world, uint64_t first_id)
{
    struct absent_hosts absent;
    CHECK(world, on(&world->hosts[2], accept_plainly, &absent) == OK);
    CHECK(world, absent.count == 1 && absent.ids[0] == first_id);
    pass_time(world, 60 * SECOND_NS);
    CHECK(world, on(&world->hosts[1], collect, NULL) == OK);
    CHECK(world, counter_value(metrics_counter(
                     world->hosts[1].metrics, "shale_storage_shards_punched_total", NULL, "")) > 0);
}

static void lose_locked_versions(struct world *world, bool accepts_early)
{
    struct version versions[] = {
        {"before", SMALL, "STANDARD", {.hold = true}, ""},
        {"held", LARGE, "GLACIER", {.hold = true}, ""},
        {"retained", SMALL + 1, "STANDARD_IA", {LOCK_COMPLIANCE, RETENTION_S * 1000, false}, ""},
        {"unlocked", LARGE + 1, "STANDARD", {0}, ""},
    };
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    uint64_t first_id = id_of(first);
    struct request create = {.method = "PUT",
                             .target = "/locked",
                             .headers = {{"x-amz-bucket-object-lock-enabled", "true"},
                                         {"x-amz-object-ownership", "ObjectWriter"}}};
    CHECK(world, send_request(first, create).status == 200);
    put_version(first, &versions[0]); /* the survivor misses only its lock */
    pass_time(world, SECOND_NS);
    stop(last);
    pass_time(world, 30 * SECOND_NS);
    for (unsigned i = 1; i < 4; i++)
        put_version(first, &versions[i]);
    for (unsigned i = 0; i < 3; i++)
        CHECK(world, on(first, lock_version, &versions[i]) == OK);
    recover_without_first(world);
    if (accepts_early)
        accept_and_reclaim_without_first(world, first_id);
    bring_first_back(world);
    struct absent_hosts absent;
    CHECK(world, on(last, accept_plainly, &absent) == OK && absent.count == 0);

    AUTO_STRING unlocked = check_copy(last, &versions[3]);
    CHECK(world, count_undiscarded(last) == 3 && lacks(last, unlocked));
    for (unsigned i = 0; i < 3; i++) {
        AUTO_STRING path = check_copy(last, &versions[i]);
        AUTO_STRING target = mem_format("%s?legal-hold", path);
        struct request release = {.method = "PUT",
                                  .target = target,
                                  .body =
                                      SLICE_LITERAL("<LegalHold><Status>OFF</Status></LegalHold>")};
        CHECK(world, send_request(last, release).status == 200);
    }
    CHECK(world, count_undiscarded(last) == 1);
    pass_time(world, RETENTION_S * SECOND_NS);
    CHECK(world, count_undiscarded(last) == 0 && lacks(last, "/lost-and-found"));
}

static void a_late_replica_keeps_its_versions_whole(struct world *world)
{
    lose_locked_versions(world, false);
}

static void so_does_one_that_returns_after_accept(struct world *world)
{
    lose_locked_versions(world, true);
}

struct report_change {
    uint64_t host, failed, postponed;
};

/* As if that host had just searched again. */
static enum err change_report(struct io *io, struct host *host, void *argument)
{
    const struct report_change *change = argument;
    struct meta_client *meta = node_meta_client(host->node);
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct search_report report;
    TRY(meta_setting_find(io, meta, SETTING_LOST_FOUND, change->host, &value));
    struct codec codec = codec_reader(bytes_slice(&value));
    search_report_walk(&codec, &report);
    report.failed = change->failed;
    report.postponed = change->postponed;
    bytes_clear(&value);
    codec = codec_writer(&value);
    search_report_walk(&codec, &report);
    return meta_setting_put(io, meta, SETTING_LOST_FOUND, change->host, NULL, bytes_slice(&value));
}

static bool is_done(void *task)
{
    return ((const struct task *)task)->done;
}

/* The search is pending for five seconds, and then lacks space for two. */
static void a_passing_objection_after_a_wait_is_no_refusal(struct world *world)
{
    struct host *second = &world->hosts[1];
    stop(&world->hosts[2]);
    recover_without_first(world);
    pass_time(world, 4 * SECOND_NS);
    struct report_change change = {.host = id_of(second), .failed = 1, .postponed = 1};
    struct absent_hosts absent;
    struct task accept = {.host = &world->hosts[2], .run = accept_plainly, .argument = &absent};
    CHECK(world, on(second, change_report, &change) == OK);
    task_begin(&accept);
    for (; change.failed < 25; change.failed++) {
        CHECK(world, on(second, change_report, &change) == OK);
        pass_time(world, SECOND_NS / 5);
    }
    pass_time(world, 2 * SECOND_NS);
    CHECK(world, !accept.done);
    change.postponed = 0;
    CHECK(world, on(second, change_report, &change) == OK);
    wait_until(world, is_done, &accept);
    CHECK(world, accept.err == OK);
}

/* No added space would make it try again. */
static void an_offline_host_that_lacked_space_is_only_named(struct world *world)
{
    struct host *first = &world->hosts[0];
    stop(&world->hosts[2]);
    recover_without_first(world);
    bring_first_back(world);
    struct report_change change = {.host = id_of(first), .failed = 1, .postponed = 1};
    struct absent_hosts absent;
    stop(first);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, on(&world->hosts[1], change_report, &change) == OK);
    CHECK(world, on(&world->hosts[1], accept_plainly, &absent) == OK);
    CHECK(world, absent.count == 1 && absent.ids[0] == change.host);
}

static enum err recover_range(struct io *io, struct host *host, void *order)
{
    return meta_ranges_recover(io, node_meta_client(host->node), node_meta(host->node), order, 1,
                               NULL);
}

static enum err find_status(struct io *io, struct host *host, void *status)
{
    return lost_found_find(io, host->node, status);
}

/* Copying stops at twice the reserve, and other work only at the reserve. */
static enum err leave_little_room(struct io *io, struct host *host, void *argument)
{
    struct drive_status drive;
    struct space_info space;
    (void)argument;
    CHECK(host->world, storage_drives(io, node_storage(host->node), &drive, 1) == 1);
    TRY(io_space(io, drives[0], &space));
    struct sim_fault fault = {.prefix = drives[0],
                              .taken_bytes = space.free_bytes - drive.reserve_bytes * 3 / 2};
    for (uint32_t i = 0; i < host->world->host_count; i++)
        sim_set_fault(host->world->hosts[i].machine, &fault);
    return OK;
}

/* Only the first host, which stays stopped, has /bucket/x and `more` objects after it. Its replica
 * is of a key range, and so turns no hold on. */
static void lose_range_and_accept(struct world *world, unsigned more)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    struct absent_hosts absent;
    split_at(first, "m");
    settle_ranges(first);
    stop(last);
    CHECK(world, put(first, "/bucket/x", 3, SMALL));
    for (unsigned i = 0; i < more; i++) {
        AUTO_STRING target = mem_format("/bucket/y%u", i);
        CHECK(world, put(first, target, 3, SMALL));
    }
    stop(first);
    stop(&world->hosts[1]);
    CHECK(world, on(&world->hosts[1], remove_ranges, NULL) == OK);
    for (unsigned i = 1; i < 3; i++)
        start(&world->hosts[i]);
    wait_until(world, is_ready, last);
    struct range_order order = {.group = group_of_key(last, "x")};
    CHECK(world, on(last, recover_range, &order) == OK && lacks(last, "/bucket/x"));
    CHECK(world, on(last, accept_plainly, &absent) == OK);
}

static void postpone_late_search(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    struct lost_found_status status;
    lose_range_and_accept(world, 0);
    CHECK(world, on(last, leave_little_room, NULL) == OK);
    pass_time(world, 5 * SECOND_NS); /* until the hosts have measured their drives again */
    start(first);
    pass_time(world, 90 * SECOND_NS);
    CHECK(world, on(last, find_status, &status) == OK);
    CHECK(world, status.not_rescued == 1 && status.rescued == 0);
}

static void make_room(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_clear_faults(world->hosts[i].machine);
    pass_time(world, 60 * SECOND_NS);
}

static void a_late_replica_is_searched_again_once_there_is_room(struct world *world)
{
    struct host *last = &world->hosts[2];
    postpone_late_search(world);
    make_room(world);
    CHECK(world, shows(last, "/lost-and-found", "prefix=complete/", "<Key>complete/bucket/x@"));
}

static void discard_ends_a_search_that_waits_for_room(struct world *world)
{
    struct host *last = &world->hosts[2];
    struct lost_found_status status;
    postpone_late_search(world);
    CHECK(world, count_undiscarded(last) == 0);
    make_room(world);
    CHECK(world, on(last, find_status, &status) == OK);
    CHECK(world, status.bucket[0] == '\0' && status.not_rescued == 0);
}

static enum err read_discard(struct io *io, struct host *host, void *out_id)
{
    return rescue_read_discard(io, node_meta_client(host->node), out_id);
}

static void a_refused_discard_ends_no_search(struct world *world)
{
    struct host *last = &world->hosts[2];
    uint64_t id = 0;
    split_at(last, "m");
    settle_ranges(last);
    stop(&world->hosts[0]);
    stop(&world->hosts[1]);
    for (unsigned i = 0; i < 2; i++) {
        CHECK(world, on(&world->hosts[i], remove_ranges, NULL) == OK);
        start(&world->hosts[i]);
    }
    wait_until(world, is_united, world);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, on(last, discard, &(uint64_t){0}) == ERR_BUSY);
    CHECK(world, on(last, read_discard, &id) == OK && id == 0);
    recover_range_of(last, "x");
    CHECK(world, on(last, accept_plainly, &(struct absent_hosts){0}) == OK);
    CHECK(world, count_undiscarded(last) == 0);
    CHECK(world, on(last, read_discard, &id) == OK && id != 0);
}

static enum err await_first_copy(struct io *io, struct host *host, void *argument)
{
    struct lost_found_status *status = argument;
    for (uint64_t end_ns = io_now_ns(io) + 90 * SECOND_NS; io_now_ns(io) < end_ns;) {
        if (lost_found_find(io, host->node, status) == OK && status->rescued > 0)
            return OK;
        TRY(io_sleep_ms(io, 100));
    }
    return ERR_TIMEOUT;
}

static void discard_ends_a_search_that_is_copying(struct world *world)
{
    enum { MORE = 150 };
    struct host *last = &world->hosts[2];
    struct lost_found_status status;
    lose_range_and_accept(world, MORE);
    CHECK(world, count_undiscarded(last) == 0); /* this one precedes the search */
    start(&world->hosts[0]);
    CHECK(world, on(last, await_first_copy, &status) == OK && status.rescued < MORE / 2);
    CHECK(world, count_undiscarded(last) == 0);
    pass_time(world, 60 * SECOND_NS);
    CHECK(world, on(last, find_status, &status) == OK);
    CHECK(world, status.bucket[0] == '\0' && status.not_rescued == 0);
}

struct copies {
    unsigned client_requests; /* in flight meanwhile */
    uint64_t count;           /* that the simulated time allowed */
};

static enum err copy_for_a_while(struct io *io, struct host *host, void *argument)
{
    struct copies *copies = argument;
    AUTO(rescue) rescue = NULL;
    TRY(rescue_new(io, host->node, &rescue));
    for (unsigned i = 0; i < copies->client_requests; i++)
        storage_demand_begin(io, rescue->storage);
    enum err err = OK;
    for (uint64_t end_ns = io_now_ns(io) + 5 * SECOND_NS; err == OK && io_now_ns(io) < end_ns;) {
        struct object empty = {.bucket_id = 1 + copies->client_requests,
                               .key = SLICE_LITERAL("empty"),
                               .stamp = ++copies->count,
                               .layout = LAYOUT_INLINE};
        err = rescue_copy(io, rescue,
                          &(struct find){.kind = FIND_COMPLETE,
                                         .bucket_name = SLICE_LITERAL("bucket"),
                                         .class_name = "STANDARD",
                                         .object = &empty});
    }
    for (unsigned i = 0; i < copies->client_requests; i++)
        storage_demand_end(io, rescue->storage);
    CHECK(host->world, rescue->failed == 0);
    return err;
}

static enum err copy_after_discard(struct io *io, struct host *host, void *out_locked)
{
    AUTO(rescue) rescue = NULL;
    TRY(rescue_new(io, host->node, &rescue));
    TRY(lost_found_discard(io, host->node, out_locked));
    for (uint64_t stamp = 1; stamp <= 2; stamp++) {
        struct object empty = {.bucket_id = 1,
                               .key = SLICE_LITERAL("empty"),
                               .stamp = stamp,
                               .layout = LAYOUT_INLINE,
                               .lock.hold = stamp == 2};
        TRY(rescue_copy(io, rescue,
                        &(struct find){.kind = FIND_COMPLETE,
                                       .bucket_name = SLICE_LITERAL("bucket"),
                                       .class_name = "STANDARD",
                                       .object = &empty}));
    }
    return OK;
}

static void discard_does_not_end_the_rescue_of_locked_versions(struct world *world)
{
    struct lost_found_status status;
    CHECK(world, on(world->hosts, copy_after_discard, &(uint64_t){0}) == OK);
    CHECK(world, on(world->hosts, find_status, &status) == OK && status.rescued == 1);
    CHECK(world, count_undiscarded(world->hosts) == 1);
}

static void copying_yields_to_clients(struct world *world)
{
    struct copies alone = {0};
    struct copies beside = {.client_requests = 20};
    CHECK(world, on(&world->hosts[0], copy_for_a_while, &alone) == OK);
    CHECK(world, on(&world->hosts[0], copy_for_a_while, &beside) == OK);
    CHECK(world, beside.count > 0 && beside.count < alone.count / 4);
}

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        STORY(a_late_replica_keeps_its_versions_whole, 3, 1),
        STORY(so_does_one_that_returns_after_accept, 3, 1),
        STORY(a_passing_objection_after_a_wait_is_no_refusal, 3, 1),
        STORY(an_offline_host_that_lacked_space_is_only_named, 3, 1),
        STORY(a_late_replica_is_searched_again_once_there_is_room, 3, 1),
        STORY(discard_ends_a_search_that_waits_for_room, 3, 1),
        STORY(discard_ends_a_search_that_is_copying, 3, 1),
        STORY(a_refused_discard_ends_no_search, 3, 1),
        STORY(discard_does_not_end_the_rescue_of_locked_versions, 1, 1),
        STORY(copying_yields_to_clients, 1, 1),
    };
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
