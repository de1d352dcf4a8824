/* The routes of the key ranges, in states that a real cluster takes too long to reach. The linker
 * redirects their calls to the node and the metadata to the doubles below. */
#include "admin_call.h"
#include "admin_ids.h"
#include "base/log.h"
#include "base/mem.h"
#include "range_plan.h"
#include "range_settings.h"
#include "runtime/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { HOSTS = 3, BUCKET = 1 };

static struct {
    uint32_t range_count;   /* range i starts at the bucket BUCKET + i, except the root */
    uint64_t pending_child; /* of the root */
    uint64_t drive_bytes;
    struct range_report report;
    unsigned splits_begun;

    admin_handler_fn *route;
    struct exchange exchange;
    bool is_done;
    unsigned status;
    json_t *body;
} world;

/* --- the doubles --- */

#pragma GCC diagnostic ignored "-Wunused-parameter"

struct meta_group *__wrap_node_meta(struct node *node)
{
    return NULL;
}

struct meta_client *__wrap_node_meta_client(struct node *node)
{
    return NULL;
}

struct cluster *__wrap_node_cluster(const struct node *node)
{
    return (struct cluster *)(void *)&world; /* only compared with NULL */
}

struct storage *__wrap_node_storage(struct node *node)
{
    return NULL;
}

uint64_t __wrap_storage_metadata_drive_bytes_min(const struct storage *storage)
{
    return world.drive_bytes;
}

bool __wrap_node_has_recovery_hold(const struct node *node)
{
    return false;
}

const struct storage_identity *__wrap_storage_identity_of(const struct storage *storage)
{
    static const struct storage_identity identity = {.node_id = 1};
    return &identity;
}

json_t *__wrap_admin_describe_address(struct node *node, uint64_t host)
{
    return json_null();
}

uint32_t __wrap_meta_group_eligible_hosts(const struct meta_group *group)
{
    return HOSTS;
}

enum err __wrap_range_settings_read(struct io *io, struct meta_client *meta, bool is_single_host,
                                    struct range_settings *out_settings)
{
    *out_settings = (struct range_settings){0};
    return OK;
}

enum err __wrap_meta_bucket_find(struct io *io, struct meta_client *client, struct slice name,
                                 struct bucket *out_bucket)
{
    *out_bucket = (struct bucket){.id = slice_equal_text(name, "second") ? BUCKET + 1 : BUCKET};
    return OK;
}

enum err __wrap_meta_ranges_list(struct io *io, struct meta_client *client,
                                 struct range_directory **out_directory)
{
    struct range_entry *entries = mem_alloc_array(world.range_count, sizeof *entries);
    entries[0] =
        (struct range_entry){.range.group = META_ROOT_GROUP, .pending_child = world.pending_child};
    for (uint32_t i = 1; i < world.range_count; i++) {
        entries[i] = (struct range_entry){
            .range = {.group = META_ROOT_GROUP + i, .start.bucket_id = BUCKET + i}};
        entries[i - 1].range.next_group = entries[i].range.group;
        entries[i - 1].range.end = entries[i].range.start;
    }
    *out_directory = mem_new(struct range_directory);
    **out_directory = (struct range_directory){.entries = entries, .count = world.range_count};
    return OK;
}

enum err __wrap_meta_range_report(struct io *io, struct meta_client *client, uint64_t group,
                                  struct range_report *out_report)
{
    *out_report = world.report;
    return OK;
}

enum err __wrap_meta_range_advance(struct io *io, struct meta_client *client, uint64_t group,
                                   bool *out_done)
{
    *out_done = true;
    return OK;
}

enum err __wrap_meta_range_split_begin(struct io *io, struct meta_client *client, uint64_t group,
                                       struct key_position at, uint64_t *out_child)
{
    world.splits_begun++;
    *out_child = META_ROOT_GROUP + world.range_count;
    return OK;
}

/* --- requests --- */

static void route_fiber(struct io *io, void *argument)
{
    static const struct admin admin;
    (void)io_set_deadline(io, io_now_ns(io) + 20 * IO_NS_PER_S); /* as the dispatcher does */
    AUTO_VALUE(admin_query) query = admin_query_of(&world.exchange);
    struct admin_result result =
        world.route(io, &(struct admin_call){.admin = &admin, .query = &query});
    world.status = result.status;
    world.body = result.body;
    world.is_done = true;
}

static bool is_done(void *context)
{
    return world.is_done;
}

/* Returns the status. The body is valid until the next request. */
static unsigned request(admin_handler_fn *route, const char *target)
{
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = 1});
    json_decref(TAKE(world.body));
    world.route = route;
    world.exchange.head.target = slice_of_text(target);
    world.is_done = false;
    assert_int_equal(sim_spawn(sim_machine_new(sim, 1), 0, route_fiber, NULL), OK);
    assert_true(sim_run(sim, is_done, NULL, UINT64_MAX));
    return world.status;
}

static int reset(void **unused)
{
    json_decref(world.body);
    memset(&world, 0, sizeof world);
    return 0;
}

/* --- tests --- */

static void a_manual_split_is_refused_at_the_replica_limit(void **unused)
{
    /* Each of three hosts has a replica of every range. */
    world.range_count = RANGE_REPLICAS_PER_HOST_MAX;
    assert_int_equal(request(admin_split_range, "/ranges/split?bucket=first&key=m"), 409);
    assert_string_equal(json_string_value(json_object_get(world.body, "error")),
                        "cannot split the key range: these hosts cannot keep more ranges");
    /* A repeated request asks for no new range. */
    assert_int_equal(request(admin_split_range, "/ranges/split?bucket=second"), 200);
    assert_int_equal(world.splits_begun, 0);

    world.range_count--;
    assert_int_equal(request(admin_split_range, "/ranges/split?bucket=first&key=m"), 200);
    assert_int_equal(world.splits_begun, 1);
}

static void a_manual_split_leaves_half_of_a_small_drive(void **unused)
{
    world.drive_bytes = 64 << 20;
    world.range_count = 5; /* a sixth would bring the logs to 36 MiB */
    assert_int_equal(request(admin_split_range, "/ranges/split?bucket=first&key=m"), 409);
    world.range_count--;
    assert_int_equal(request(admin_split_range, "/ranges/split?bucket=first&key=m"), 200);
}

static void an_offline_voter_is_reported_before_a_split(void **unused)
{
    static const struct {
        bool is_online, is_recorded, is_splitting;
        const char *state;
    } cases[] = {
        {true, false, false, "ok"},       {true, true, false, "splitting"},
        {true, false, true, "splitting"}, {false, false, false, "degraded"},
        {false, true, false, "degraded"}, {false, false, true, "degraded"},
    };
    world.range_count = 1;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        world.pending_child = cases[i].is_recorded ? META_ROOT_GROUP + 1 : 0;
        world.report = (struct range_report){
            .is_settled = true,
            .is_splitting = cases[i].is_splitting,
            .voters.current = {.count = HOSTS,
                               .of = {{.host = 1, .runs = true},
                                      {.host = 2, .runs = true},
                                      {.host = 3, .runs = cases[i].is_online}}}};
        assert_int_equal(request(admin_list_ranges, "/ranges"), 200);
        json_t *range = json_array_get(json_object_get(world.body, "ranges"), 0);
        assert_string_equal(json_string_value(json_object_get(range, "state")), cases[i].state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_manual_split_is_refused_at_the_replica_limit, reset),
        cmocka_unit_test_teardown(a_manual_split_leaves_half_of_a_small_drive, reset),
        cmocka_unit_test_teardown(an_offline_voter_is_reported_before_a_split, reset),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
