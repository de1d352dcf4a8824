/* Unreadable versions after a recovery, and what `accept` does about them (I124, I125).
 *
 * sim_check [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "kms/kms.h"
#include "meta/key_copies.h"
#include "meta/settings.h"
#include "node/health.h"
#include "node/recovery_check.h"
#include "node/version_audit.h"
#include "sim_story_ranges.h"

#include <stdio.h>

/* What `shale admin unreadable` and `status` show. */
struct report {
    char keys[256]; /* each followed by a space */
    bool is_incomplete;
    enum redundancy_state state;
};

static bool add_key(const struct version_audit *walk, const struct list_entry *entry,
                    const struct version_verdict *verdict)
{
    struct report *report = walk->context;
    size_t used = strlen(report->keys);
    if (verdict->fault != VERSION_READABLE)
        snprintf(report->keys + used, sizeof report->keys - used, "%.*s ", SLICE_PRINT(entry->key));
    return true;
}

static enum err take_report(struct io *io, struct host *host, void *argument)
{
    struct report *report = argument;
    struct version_audit walk = {.node = host->node, .visit = add_key, .context = report};
    TRY(version_audit_affected(io, &walk, true));
    struct node_health health = node_health(io, host->node);
    report->is_incomplete = walk.has_skipped;
    report->state = assessment_state(&health.data);
    return OK;
}

static struct report report_of(struct host *host)
{
    struct report report = {0};
    CHECK(host->world, on(host, take_report, &report) == OK);
    return report;
}

static bool all_report(struct world *world, const char *keys)
{
    pass_time(world, 5 * SECOND_NS);
    for (uint32_t i = 0; i < world->host_count; i++) {
        struct report report = report_of(&world->hosts[i]);
        bool is_state_right = keys[0] != '\0' ? report.state == REDUNDANCY_UNAVAILABLE
                                              : report.state <= REDUNDANCY_BELOW_TARGET;
        if (strcmp(report.keys, keys) != 0 || report.is_incomplete || !is_state_right)
            return false;
    }
    return true;
}

static enum err accept_plainly(struct io *io, struct host *host, void *objection)
{
    return recovery_accept(io, host->node, false, &(struct absent_hosts){0}, objection);
}

static enum err accept_by_force(struct io *io, struct host *host, void *objection)
{
    return recovery_accept(io, host->node, true, &(struct absent_hosts){0}, objection);
}

static bool accepts(struct host *host)
{
    AUTO_STRING objection = NULL;
    enum err err = on(host, accept_plainly, (void *)&objection);
    if (objection != NULL)
        fprintf(stderr, "%s\n", objection);
    return err == OK;
}

static bool refuses(struct host *host, const char *text)
{
    AUTO_STRING objection = NULL;
    return on(host, accept_plainly, (void *)&objection) == ERR_STALE &&
           strstr(objection, text) != NULL;
}

static void stop_hosts(struct world *world, uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++) {
        cut_power(&world->hosts[i]);
        world->hosts[i].node = NULL;
    }
}

static void start_hosts(struct world *world, uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++)
        start(&world->hosts[i]);
    for (uint32_t i = from; i < to; i++)
        wait_until(world, is_ready, &world->hosts[i]);
}

/* The third host is recovered, and its replica still has /bucket/large. All hosts are stopped. */
static void miss_a_deletion(struct world *world)
{
    stop_hosts(world, 2, 3);
    CHECK(world, call_s3(&world->hosts[0], "DELETE", "/bucket/large", 0, 0) == 204);
    pass_time(world, 90 * SECOND_NS);
    stop_hosts(world, 0, 2);
    CHECK(world, on(&world->hosts[2], recover, NULL) == OK);
}

static void start_all(struct world *world)
{
    start_hosts(world, 0, 3);
    wait_until(world, is_united, world);
}

/* --- stories --- */

static void a_reclaimed_object_is_reported_until_it_is_deleted(struct world *world)
{
    struct host *first = &world->hosts[0];
    miss_a_deletion(world);
    start_all(world);
    CHECK(world, report_of(first).state >= REDUNDANCY_UNAVAILABLE);
    if (world->seed % 2 == 1)
        CHECK(world, accepts(first));
    else
        CHECK(world, on(first, accept_by_force, NULL) == OK);
    CHECK(world, all_report(world, "large "));
    stop_hosts(world, 0, 3);
    start_all(world);
    CHECK(world, all_report(world, "large "));
    CHECK(world, call_s3_once(first, "GET", "/bucket/large", 2, LARGE) >= 500);
    CHECK(world, call_s3(first, "DELETE", "/bucket/large", 0, 0) == 204);
    CHECK(world, all_report(world, ""));
}

static void only_hosts_that_an_object_needs_must_return(struct world *world)
{
    struct host *last = &world->hosts[2];
    stop_hosts(world, 0, 3);
    CHECK(world, on(last, recover, NULL) == OK);
    start_hosts(world, 2, 3);
    CHECK(world, refuses(last, "bucket/large"));
    start_hosts(world, 1, 2);
    CHECK(world, has(last, "/bucket/large", 2, LARGE));
    CHECK(world, accepts(last));
}

static enum err remove_range(struct io *io, struct host *host, void *group)
{
    (void)host;
    AUTO_STRING path = mem_format("/d1/ranges/%016llx", (unsigned long long)*(uint64_t *)group);
    TRY(io_remove_tree(io, path));
    return io_sync_directory(io, "/d1/ranges");
}

static void a_range_that_is_down_is_unknown_and_hides_no_other(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "m");
    uint64_t group = group_of_key(first, "m");
    miss_a_deletion(world);
    for (uint32_t i = 0; i < 2; i++)
        CHECK(world, on(&world->hosts[i], remove_range, &group) == OK);
    start_all(world);
    CHECK(world, refuses(first, "key range is unavailable"));
    pass_time(world, 15 * SECOND_NS);
    struct report report = report_of(first);
    CHECK(world, report.is_incomplete && strcmp(report.keys, "large ") == 0);
    CHECK(world, report.state == REDUNDANCY_UNAVAILABLE);
    CHECK(world, call_s3(first, "DELETE", "/bucket/large", 0, 0) == 204);
    pass_time(world, 15 * SECOND_NS);
    report = report_of(first);
    CHECK(world,
          report.is_incomplete && report.keys[0] == '\0' && report.state == REDUNDANCY_UNKNOWN);
    recover_range_of(&world->hosts[2], "m");
}

static enum err remove_catalog(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    (void)io_unlink(io, "/d1/catalog"); /* there may be none */
    return io_sync_directory(io, "/d1");
}

/* So that the next object needs a new volume. */
static enum err change_class(struct io *io, struct host *host, void *argument)
{
    struct bucket bucket;
    (void)argument;
    TRY(meta_bucket_find(io, node_meta_client(host->node), SLICE_LITERAL("bucket"), &bucket));
    return meta_bucket_class_put(io, node_meta_client(host->node), bucket.id, 1);
}

/* Of /bucket/m, which is the first key of its range. */
static void lose_a_volume(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "m");
    stop_hosts(world, 2, 3);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, on(first, change_class, NULL) == OK);
    CHECK(world, put(first, "/bucket/m", 3, LARGE));
    stop_hosts(world, 0, 2);
    for (uint32_t i = 0; i < 3; i++)
        CHECK(world, on(&world->hosts[i], remove_catalog, NULL) == OK);
    CHECK(world, on(&world->hosts[2], recover, NULL) == OK);
    start_all(world);
    CHECK(world, all_report(world, "m "));
}

static void shards_that_the_map_lacks_prevent_acceptance(struct world *world)
{
    struct host *first = &world->hosts[0];
    lose_a_volume(world);
    CHECK(world, refuses(first, "bucket/m"));
    CHECK(world, put(first, "/bucket/m", 3, LARGE));
    CHECK(world, accepts(first) && all_report(world, ""));
}

/* The ending deletes the object, and checks the space. */
static void unmapped_shards_go_with_their_object(struct world *world)
{
    lose_a_volume(world);
    CHECK(world, on(&world->hosts[0], accept_by_force, NULL) == OK);
    world->has_lost_data = true;
}

static enum err put_encrypted(struct io *io, struct host *host, void *target)
{
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct request request = {.method = "PUT",
                              .target = target,
                              .body = SLICE_LITERAL("secret"),
                              .headers = {{"x-amz-server-side-encryption", "AES256"}}};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, &request, &memory, &status);
    memory_exchange_deinit(&memory);
    return status == 200 ? OK : ERR_IO;
}

/* No recovery loses a key any more, but one of an earlier release may have. */
static enum err lose_key(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    uint64_t id = meta_key_setting_id(SLICE_LITERAL(KMS_DEFAULT_KEY), 1);
    return meta_setting_put(io, node_meta_client(host->node), SETTING_KMS_KEY_VERSION, id, NULL,
                            SLICE_LITERAL(""));
}

/* Only a catalog that has yet to be merged could have the key. */
static void a_lost_key_waits_only_for_hosts_that_have_not_returned(struct world *world)
{
    struct host *second = &world->hosts[1];
    char target[] = "/bucket/m";
    CHECK(world, on(second, put_encrypted, target) == OK);
    CHECK(world, on(second, lose_key, NULL) == OK);
    pass_time(world, 30 * SECOND_NS);
    stop_hosts(world, 0, 3);
    for (uint32_t i = 0; i < 3; i++)
        CHECK(world, on(&world->hosts[i], remove_catalog, NULL) == OK);
    CHECK(world, on(&world->hosts[2], recover, NULL) == OK);
    start_hosts(world, 1, 3);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, refuses(second, "bucket/m"));
    start_hosts(world, 0, 1);
    pass_time(world, 15 * SECOND_NS);
    CHECK(world, all_report(world, "m "));
    stop_hosts(world, 0, 1);
    pass_time(world, 15 * SECOND_NS);
    CHECK(world, accepts(second));
    world->has_lost_data = true;
}

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        STORY(a_reclaimed_object_is_reported_until_it_is_deleted, 3, 1),
        STORY(only_hosts_that_an_object_needs_must_return, 3, 1),
        STORY(a_range_that_is_down_is_unknown_and_hides_no_other, 3, 1),
        STORY(shards_that_the_map_lacks_prevent_acceptance, 3, 1),
        STORY(unmapped_shards_go_with_their_object, 3, 1),
        STORY(a_lost_key_waits_only_for_hosts_that_have_not_returned, 3, 1),
    };
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
