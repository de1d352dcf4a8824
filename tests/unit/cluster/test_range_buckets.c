/* Concurrent writers in a bucket that spans the real groups of several key ranges (I99, I100). */
#include "host_world.h"
#include "meta/features.h"
#include "meta/quota.h"
#include "meta/ranges.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define NAME SLICE_LITERAL("bucket")

enum { HOSTS = 3, WRITERS = 24, QUOTA_OBJECTS = 500, DELETIONS = 20 };

struct writer {
    struct host *host;
    unsigned number;
    uint64_t delay_ns;
    enum err err;
};

static void limit(struct io *io)
{
    (void)io_set_deadline(io, io_now_ns(io) + PATIENCE_S * IO_NS_PER_S);
}

/* The keys of a writer start with its letter. */
static enum err put(struct io *io, const struct writer *writer, unsigned sequence)
{
    char key[16];
    snprintf(key, sizeof key, "%c%u", 'a' + writer->number, sequence);
    struct object_written written;
    struct object_put request = {.bucket_id = writer->host->world->bucket_id,
                                 .key = slice_of_text(key)};
    limit(io);
    return meta_object_put(io, writer->host->client, &request, &written);
}

static void create_bucket(struct io *io, struct world *world, struct bucket *out_bucket)
{
    limit(io);
    CHECK(world,
          meta_bucket_create(io, world->hosts[1].client, NAME, NAME, NAME, out_bucket) == OK);
    world->bucket_id = out_bucket->id;
}

static void complete_split(struct io *io, struct world *world, uint64_t group)
{
    bool done = false;
    limit(io);
    while (meta_range_advance(io, world->hosts[1].client, group, &done) != OK || !done)
        CHECK(world, io_now_ns(io) < io_deadline(io) && io_sleep_ms(io, 10) == OK);
}

/* Returns the child. */
static uint64_t split(struct io *io, struct world *world, uint64_t group, const char *key)
{
    uint64_t child = 0;
    struct key_position at = {world->bucket_id, slice_of_text(key)};
    limit(io);
    CHECK(world, meta_range_split_begin(io, world->hosts[1].client, group, at, &child) == OK);
    complete_split(io, world, group);
    complete_split(io, world, child);
    return child;
}

static void fill(struct io *io, void *argument)
{
    struct writer *writer = argument;
    for (unsigned i = 0; (writer->err = put(io, writer, i)) == OK; i++)
        writer->host->world->acknowledged++;
}

STORY(concurrent_writers_fill_a_quota_exactly, HOSTS)
{
    struct bucket bucket;
    struct writer writers[WRITERS];
    struct fiber_group fibers;
    found(io, world, FEATURE_LEVEL_10);
    create_bucket(io, world, &bucket);
    uint64_t last = split(io, world, split(io, world, META_ROOT_GROUP, "g"), "m");
    struct quota_change change = {bucket.id, .sets_objects = true, .quota.objects = QUOTA_OBJECTS};
    CHECK(world, meta_quota_put(io, world->hosts[2].client, &change) == OK);
    fiber_group_init(&fibers);
    for (unsigned i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){.host = &world->hosts[1 + i % HOSTS], .number = i};
        CHECK(world, fiber_group_spawn(io, &fibers, fill, &writers[i]) == OK);
    }
    split(io, world, last, "s");
    fiber_group_wait(io, &fibers);
    for (unsigned i = 0; i < WRITERS; i++)
        CHECK(world, writers[i].err == ERR_QUOTA); /* none was starved */
    struct bucket_report report;
    limit(io);
    CHECK(world, meta_bucket_usage_find(io, world->hosts[3].client, &bucket, &report) == OK);
    CHECK(world, world->acknowledged == QUOTA_OBJECTS && report.usage.objects == QUOTA_OBJECTS);
}

static void put_once(struct io *io, void *argument)
{
    struct writer *writer = argument;
    CHECK(writer->host->world, io_sleep_until(io, io_now_ns(io) + writer->delay_ns) == OK);
    writer->err = put(io, writer, 0);
}

static enum err timed_delete(struct io *io, struct world *world, uint64_t *out_ns)
{
    uint64_t start_ns = io_now_ns(io);
    limit(io);
    enum err err = meta_bucket_delete(io, world->hosts[1].client, NAME, 0);
    *out_ns = io_now_ns(io) - start_ns;
    return err;
}

/* The write comes later and later, until the deletion is first. */
STORY(a_write_and_a_deletion_never_both_succeed, HOSTS)
{
    struct bucket bucket;
    found(io, world, FEATURE_LEVEL_10);
    create_bucket(io, world, &bucket);
    split(io, world, split(io, world, META_ROOT_GROUP, "g"), "m");
    struct writer writer = {.host = &world->hosts[2], .number = 'h' - 'a'};
    for (unsigned i = 0; writer.err == OK; i++) {
        struct fiber_group fibers;
        uint64_t took_ns = 0;
        bool deleted = false;
        CHECK(world, i < DELETIONS);
        fiber_group_init(&fibers);
        CHECK(world, fiber_group_spawn(io, &fibers, put_once, &writer) == OK);
        enum err err = timed_delete(io, world, &took_ns);
        fiber_group_wait(io, &fibers);
        CHECK(world,
              writer.err == OK ? err == ERR_NOT_EMPTY : writer.err == ERR_NOT_FOUND && err == OK);
        if (writer.err == OK)
            CHECK(world, meta_object_delete(io, writer.host->client, bucket.id, SLICE_LITERAL("h0"),
                                            &(struct write_conditions){0}, &deleted) == OK);
        writer.delay_ns += took_ns / 8;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(concurrent_writers_fill_a_quota_exactly),
        cmocka_unit_test(a_write_and_a_deletion_never_both_succeed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
