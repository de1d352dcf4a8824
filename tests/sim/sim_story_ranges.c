/* See sim_story_ranges.h. */
#include "sim_story_ranges.h"

#include "base/mem.h"
#include "base/text_list.h"
#include "meta/range_recovery.h"
#include "sim_split_steps.h"

struct lookup {
    const char *key;
    uint64_t group;
    uint32_t count;
};

static enum err look_up(struct io *io, struct host *host, void *argument)
{
    struct lookup *lookup = argument;
    struct meta_client *meta = node_meta_client(host->node);
    AUTO(range_directory) directory = NULL;
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket));
    TRY(meta_ranges_list(io, meta, &directory));
    struct key_position position = {bucket.id, slice_of_text(lookup->key)};
    lookup->count = directory->count;
    for (uint32_t i = 0; i < directory->count; i++) {
        if (key_range_contains(&directory->entries[i].range, position))
            lookup->group = directory->entries[i].range.group;
    }
    return OK;
}

static enum err begin_split(struct io *io, struct host *host, void *argument)
{
    const struct lookup *lookup = argument;
    return split_steps_begin(io, node_meta_client(host->node), "bucket", lookup->key);
}

static enum err advance_all(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return split_steps_advance(io, node_meta_client(host->node));
}

static void insist(struct host *host, enum err (*run)(struct io *, struct host *, void *),
                   void *argument)
{
    wait_until(host->world, is_ready, host);
    for (unsigned i = 0; on(host, run, argument) != OK; i++) {
        CHECK(host->world, i < 5 * PATIENCE_S);
        pass_time(host->world, SECOND_NS / 5);
    }
}

void settle_ranges(struct host *host)
{
    insist(host, advance_all, NULL);
}

void begin_split_at(struct host *host, const char *key)
{
    insist(host, begin_split, &(struct lookup){.key = key});
}

void split_at(struct host *host, const char *key)
{
    begin_split_at(host, key);
    settle_ranges(host);
}

uint64_t group_of_key(struct host *host, const char *key)
{
    struct lookup lookup = {.key = key};
    insist(host, look_up, &lookup);
    return lookup.group;
}

uint32_t count_ranges(struct host *host)
{
    struct lookup lookup = {.key = ""};
    insist(host, look_up, &lookup);
    return lookup.count;
}

void wait_for_ranges(struct host *host, uint32_t count)
{
    for (unsigned i = 0; count_ranges(host) != count; i++) {
        CHECK(host->world, i < PATIENCE_S);
        (void)on(host, advance_all, NULL); /* a voter may be away */
        pass_time(host->world, SECOND_NS);
    }
}

static enum err count_aside(struct io *io, struct host *host, void *count)
{
    for (uint32_t i = 0; i < host->world->drive_count; i++) {
        AUTO_STRING path = mem_format("%s/ranges", drives[i]);
        AUTO_VALUE(bytes) names = {.max = 1 << 16};
        (void)io_list_directory(io, path, &names); /* the drive may have none */
        TEXT_LIST_EACH (name, &names)
            *(unsigned *)count += strstr(name, ".superseded-") != NULL;
    }
    return OK;
}

static unsigned count_ranges_aside(struct host *host)
{
    unsigned count = 0;
    CHECK(host->world, on(host, count_aside, &count) == OK);
    return count;
}

void wait_until_aside(struct host *host, unsigned count)
{
    for (unsigned i = 0; count_ranges_aside(host) < count; i++) {
        CHECK(host->world, i < PATIENCE_S);
        pass_time(host->world, SECOND_NS);
    }
    CHECK(host->world, count_ranges_aside(host) == count);
}

enum err remove_ranges(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    TRY(io_remove_tree(io, "/d1/ranges"));
    return io_sync_directory(io, "/d1");
}

static enum err recover_range(struct io *io, struct host *host, void *order)
{
    return meta_ranges_recover(io, node_meta_client(host->node), node_meta(host->node), order, 1,
                               NULL);
}

void recover_range_of(struct host *host, const char *key)
{
    struct range_order order = {.group = group_of_key(host, key)};
    CHECK(host->world, on(host, recover_range, &order) == OK);
}
