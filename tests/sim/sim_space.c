/* What a full drive promises (docs/internals/drive-space.md): the status explains every 507, and
 * deletes, revocations and restarts go on, under load and while the cluster grows.
 *
 * sim_space [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "sim_story.h"

#include <string.h>

#define MIB (UINT64_C(1) << 20)
#define RESERVE_BYTES (2048 * MIB)
enum { OBJECT_BYTES = 3 << 20, OBJECTS_MAX = 40 };

/* --- another program --- */

static enum err read_free(struct io *io, struct host *host, void *out_bytes)
{
    struct space_info space;
    (void)host;
    TRY(io_space(io, "/", &space));
    *(uint64_t *)out_bytes = space.free_bytes;
    return OK;
}

/* Take all but `left_bytes` of the first drive, including whatever Shale has released so far. */
static void leave_free(struct host *host, uint64_t left_bytes)
{
    uint64_t free_bytes = 0;
    CHECK(host->world, on(host, read_free, &free_bytes) == OK);
    sim_set_fault(host->machine,
                  &(struct sim_fault){.prefix = drives[0], .taken_bytes = free_bytes - left_bytes});
}

static enum err has_reserve_file(struct io *io, struct host *host, void *argument)
{
    struct file_info info;
    (void)host, (void)argument;
    TRY(io_stat(io, "/d1/reserve", &info));
    return info.bytes > 0 ? OK : ERR_NOT_FOUND;
}

/* --- clients --- */

static enum err read_writes(struct io *io, struct host *host, void *out)
{
    char text[STORAGE_WRITES_TEXT_BYTES];
    *(enum storage_writes *)out = storage_writes(io, node_storage(host->node), text);
    return OK;
}

static bool reports_no_space(struct host *host)
{
    enum storage_writes writes = STORAGE_WRITES_WHOLE;
    CHECK(host->world, on(host, read_writes, &writes) == OK);
    return writes == STORAGE_WRITES_NO_SPACE;
}

static unsigned call_numbered(struct host *host, const char *method, unsigned number)
{
    AUTO_STRING target = mem_format("/bucket/%u", number);
    return call_s3_once(host, method, target, number, strcmp(method, "DELETE") ? OBJECT_BYTES : 0);
}

/* Returns how many objects fit. */
static unsigned fill(struct host *host)
{
    unsigned count = 0;
    unsigned status = 0;
    while ((status = call_numbered(host, "PUT", count)) == 200)
        CHECK(host->world, ++count < OBJECTS_MAX);
    CHECK(host->world, status == 507);
    CHECK(host->world, reports_no_space(host));
    return count;
}

static enum err create_key(struct io *io, struct host *host, void *argument)
{
    struct identity key = {.access_key = "key", .secret_key = "a secret", .user = "user"};
    (void)argument;
    return meta_access_key_put(io, node_meta_client(host->node), &key);
}

static enum err revoke_key(struct io *io, struct host *host, void *argument)
{
    struct meta_client *client = node_meta_client(host->node);
    struct identity key;
    (void)argument;
    TRY(meta_identity_find(io, client, SLICE_LITERAL("key"), &key));
    TRY(meta_access_put(io, client, ACCESS_KEY, SLICE_LITERAL("key"), slice_of(NULL, 0)));
    return meta_identity_find(io, client, SLICE_LITERAL("key"), &key) == ERR_NOT_FOUND ? OK
                                                                                       : ERR_EXISTS;
}

static void delete_and_revoke(struct host *host)
{
    CHECK(host->world, on(host, revoke_key, NULL) == OK);
    CHECK(host->world, call_s3(host, "DELETE", "/bucket/small", 0, 0) == 204);
    CHECK(host->world, lacks(host, "/bucket/small") && has(host, "/bucket/large", 2, LARGE));
}

static void restart(struct host *host)
{
    if (host->world->seed % 2 == 0)
        cut_power(host);
    host->stopping = true;
    wait_until(host->world, has_ended, host);
    start(host);
}

/* --- stories --- */

static void the_status_explains_an_object_that_does_not_fit_above_the_reserve(struct world *world)
{
    struct host *host = &world->hosts[0];
    for (unsigned i = 0; i < 2; i++) { /* the log of a nearly full drive gives up a segment */
        leave_free(host, RESERVE_BYTES + OBJECT_BYTES * 2 / 3);
        pass_time(world, 15 * SECOND_NS);
    }
    CHECK(world, fill(host) == 0);
    CHECK(world, call_s3_once(host, "PUT", "/bucket/fits", 3, LARGE) == 200);
    sim_clear_faults(host->machine);
    pass_time(world, 2 * SECOND_NS);
    CHECK(world, !reports_no_space(host) && call_numbered(host, "PUT", 0) == 200);
}

static void deleted_objects_make_room_under_load(struct world *world)
{
    struct host *host = &world->hosts[0];
    leave_free(host, RESERVE_BYTES + (100 + world->seed % 7) * MIB);
    pass_time(world, 2 * SECOND_NS);
    unsigned count = fill(host);
    CHECK(world, count >= 10);
    for (unsigned i = 0; i < count; i++)
        CHECK(world, call_numbered(host, "DELETE", i) == 204);
    for (unsigned i = 0; i < count / 2; i++)
        CHECK(world, call_numbered(host, "PUT", i) == 200);
    for (unsigned i = 0; i < count / 2; i++)
        CHECK(world, call_numbered(host, "GET", i) == 200);
}

/* Each time, the other program also takes what the drive has released. */
static void a_drive_without_a_free_byte_restarts(struct world *world)
{
    struct host *host = &world->hosts[0];
    CHECK(world, on(host, create_key, NULL) == OK);
    leave_free(host, 0);
    for (unsigned i = 0; i < 5; i++) {
        pass_time(world, 3 * SECOND_NS);
        leave_free(host, 0);
        restart(host);
        wait_until(world, is_ready, host);
    }
    CHECK(world, fill(host) == 0);
    delete_and_revoke(host);
}

/* The storage service is not running yet while the metadata waits for the other hosts. */
static void the_reserve_file_is_released_during_a_start(struct world *world)
{
    struct host *host = &world->hosts[0];
    CHECK(world, on(host, create_key, NULL) == OK);
    for (uint32_t i = 0; i < world->host_count; i++)
        cut_power(&world->hosts[i]);
    for (uint32_t i = 0; i < world->host_count; i++)
        wait_until(world, has_ended, &world->hosts[i]);
    start(host);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, !is_ready(host) && on(host, has_reserve_file, NULL) == OK);
    leave_free(host, 0);
    pass_time(world, 10 * SECOND_NS);
    CHECK(world, on(host, has_reserve_file, NULL) == ERR_NOT_FOUND);
    start(&world->hosts[1]);
    start(&world->hosts[2]);
    wait_until(world, is_united, world);
    delete_and_revoke(host);
}

static void a_full_cluster_grows(struct world *world)
{
    struct host *host = &world->hosts[0];
    CHECK(world, on(host, create_key, NULL) == OK);
    for (uint32_t i = 0; i < 3; i++)
        leave_free(&world->hosts[i], RESERVE_BYTES + (10 + world->seed % 7) * MIB);
    pass_time(world, 5 * SECOND_NS);
    unsigned count = fill(host);
    for (uint32_t i = 0; i < 3; i++)
        leave_free(&world->hosts[i], 0);

    world->host_count = 6;
    for (uint32_t i = 3; i < 6; i++)
        start(&world->hosts[i]);
    for (uint32_t i = 0; i < 3; i++) {
        restart(&world->hosts[i]);
        wait_until(world, is_ready, &world->hosts[i]);
    }
    delete_and_revoke(host);
    wait_until(world, is_united, world);
    pass_time(world, 60 * SECOND_NS);
    CHECK(world, put(host, "/bucket/grown", 3, OBJECT_BYTES));
    for (unsigned i = 0; i < count; i++)
        CHECK(world, call_numbered(&world->hosts[5], "GET", i) == 200);
}

static const struct story stories[] = {
    STORY(the_status_explains_an_object_that_does_not_fit_above_the_reserve, 1, 1),
    STORY(deleted_objects_make_room_under_load, 1, 1),
    STORY(a_drive_without_a_free_byte_restarts, 1, 1),
    STORY(the_reserve_file_is_released_during_a_start, 3, 1),
    STORY(a_full_cluster_grows, 3, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
