/* During an outage, every host describes the same cluster as before: while it waits, after repair
 * has given the drives up, and after the metadata has forgotten them.
 *
 * sim_outage [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "s3/json_fields.h"
#include "sim_admin_call.h"
#include "sim_story.h"

#include <stdio.h>
#include <string.h>

enum { REBUILD_S = 20, PROFILE_BYTES = 8 };

struct figures {
    uint64_t drives, online_drives, size_bytes, usable_bytes, used_bytes;
    char profile[PROFILE_BYTES]; /* the same in all responses */
    bool writes_are_degraded, advises_start;
};

static void configure_impatient(struct host *host, struct node_options *options)
{
    (void)host;
    options->out_s = options->out_no_spare_s = REBUILD_S;
}

static json_t *get(struct io *io, struct host *host, const char *target)
{
    struct admin_response response = admin_call(io, host->node, host->metrics, "GET", target);
    CHECK(host->world, response.status == 200);
    return response.body;
}

static void add_drives(const json_t *list, struct figures *figures)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        figures->drives++;
        figures->online_drives += strcmp(text_of(json_array_get(list, i), "state"), "ok") == 0;
        figures->size_bytes += number_of(json_array_get(list, i), "size_bytes");
    }
}

static enum err read_figures(struct io *io, struct host *host, void *out_figures)
{
    struct figures *figures = out_figures;
    json_auto_t *capacity = get(io, host, "/capacity");
    json_auto_t *listed = get(io, host, "/drives");
    json_auto_t *cluster = get(io, host, "/cluster");
    json_auto_t *redundancy = get(io, host, "/redundancy");
    json_auto_t *rebalance = get(io, host, "/rebalance");
    const json_t *writes = json_object_get(cluster, "write_state");
    *figures = (struct figures){
        .usable_bytes = number_of(capacity, "usable_bytes"),
        .used_bytes = number_of(capacity, "used_bytes"),
        .writes_are_degraded = strcmp(text_of(writes, "state"), "ok") != 0,
        .advises_start = strstr(text_of(rebalance, "blocked"), "start that host") != NULL};
    add_drives(json_object_get(listed, "drives"), figures);
    add_drives(json_object_get(listed, "others"), figures);
    snprintf(figures->profile, sizeof figures->profile, "%s", text_of(capacity, "profile"));
    CHECK(host->world, strcmp(text_of(redundancy, "profile"), figures->profile) == 0);
    CHECK(host->world, strcmp(text_of(writes, "usual_profile"), figures->profile) == 0);
    CHECK(host->world, number_of(writes, "drives") == figures->drives);
    CHECK(host->world,
          number_of(writes, "offline_drives") == figures->drives - figures->online_drives);
    return OK;
}

static struct figures figures_of(struct host *host)
{
    struct figures figures;
    wait_until(host->world, is_ready, host);
    CHECK(host->world, on(host, read_figures, &figures) == OK);
    return figures;
}

static bool is_close(uint64_t value, uint64_t expected)
{
    return value >= expected - expected / 20 && value <= expected + expected / 20;
}

/* Through every host that runs. Returns the figures of the last. */
static struct figures expect(struct world *world, struct figures before, uint32_t offline_drives)
{
    struct figures now = {0};
    for (struct host *host = world->hosts; host < world->hosts + world->host_count; host++) {
        if (!host->running)
            continue;
        now = figures_of(host);
        CHECK(world, now.drives == before.drives && now.size_bytes == before.size_bytes);
        CHECK(world, now.online_drives == before.drives - offline_drives);
        CHECK(world, strcmp(now.profile, before.profile) == 0);
        CHECK(world, is_close(now.used_bytes, before.used_bytes));
        CHECK(world, is_close(now.usable_bytes, before.usable_bytes));
    }
    return now;
}

static struct figures begin(struct world *world)
{
    pass_time(world, 20 * SECOND_NS);
    struct figures figures = figures_of(world->hosts);
    CHECK(world, figures.drives == (uint64_t)world->host_count * world->drive_count);
    CHECK(world, figures.used_bytes >= LARGE / 2 && figures.size_bytes > figures.usable_bytes);
    /* The drives of a machine are directories of one disk. */
    uint64_t disk_bytes = figures.size_bytes / world->drive_count;
    CHECK(world, figures.usable_bytes < disk_bytes && figures.usable_bytes > disk_bytes / 3);
    return figures;
}

static struct host *host_after(struct world *world, uint32_t steps)
{
    return &world->hosts[(world->seed + steps) % world->host_count];
}

static void bring_back(struct host *host)
{
    start(host);
    wait_until(host->world, is_ready, host);
    pass_time(host->world, 10 * SECOND_NS);
}

static void a_host_that_cannot_be_rebuilt_still_counts(struct world *world)
{
    struct figures before = begin(world);
    cut_power(host_after(world, 0));
    pass_time(world, REBUILD_S / 2 * SECOND_NS);
    CHECK(world, expect(world, before, 2).writes_are_degraded);
    pass_time(world, 3 * REBUILD_S * SECOND_NS);
    struct figures now = expect(world, before, 2);
    CHECK(world, now.writes_are_degraded && now.advises_start);
    cut_power(host_after(world, 1));
    bring_back(host_after(world, 1));
    (void)expect(world, before, 2);
    bring_back(host_after(world, 0));
    CHECK(world, !expect(world, before, 0).writes_are_degraded);
}

static void configure_narrow(struct host *host, struct node_options *options)
{
    configure_impatient(host, options);
    options->redundancy = (struct redundancy){2, 2};
}

static enum err count_records(struct io *io, struct host *host, void *out_count)
{
    AUTO(drive_page) page = NULL;
    TRY(meta_drive_list(io, node_meta_client(host->node), &page));
    *(uint32_t *)out_count = page->count;
    return OK;
}

static void a_host_that_was_rebuilt_elsewhere_still_counts(struct world *world)
{
    struct figures before = begin(world);
    uint32_t records = 0;
    cut_power(host_after(world, 0));
    pass_time(world, 5 * REBUILD_S * SECOND_NS);
    CHECK(world, on(host_after(world, 1), count_records, &records) == OK && records == 6);
    (void)expect(world, before, 2);
    bring_back(host_after(world, 0));
    (void)expect(world, before, 0);
}

static enum err pull_drive(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    return io_remove_tree(io, drives[1]);
}

static enum err insert_drive(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    return io_make_directory(io, drives[1]);
}

static void a_failed_drive_counts_until_it_is_replaced(struct world *world)
{
    struct figures before = begin(world);
    struct host *host = host_after(world, 0);
    cut_power(host);
    CHECK(world, on(host, pull_drive, NULL) == OK);
    bring_back(host);
    (void)expect(world, before, 1);
    pass_time(world, 5 * REBUILD_S * SECOND_NS);
    (void)expect(world, before, 1);
    CHECK(world, on(host, insert_drive, NULL) == OK);
    pass_time(world, 30 * SECOND_NS);
    (void)expect(world, before, 0);
}

static enum err add_live_bytes(struct io *io, struct host *host, void *sum)
{
    struct drive_status list[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, node_storage(host->node), list, STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++)
        *(uint64_t *)sum += list[i].live_bytes;
    return OK;
}

/* Many of the bodies shrink to a page or two. */
static void small_objects_count_as_the_drives_hold_them(struct world *world)
{
    world->varies_bodies = true;
    for (uint32_t i = 0; i < 80; i++) {
        AUTO_STRING target = mem_format("/bucket/%u", i);
        CHECK(world, put(host_after(world, i), target, 100 * world->seed + i, 17000 + 250 * i));
    }
    struct figures before = begin(world);
    uint64_t live_bytes = 0;
    for (uint32_t i = 0; i < world->host_count; i++)
        CHECK(world, on(&world->hosts[i], add_live_bytes, &live_bytes) == OK);
    CHECK(world, strcmp(before.profile, "4+2") == 0);
    CHECK(world, is_close(before.used_bytes / 4 * 6, live_bytes));
    cut_power(host_after(world, 0));
    pass_time(world, REBUILD_S / 2 * SECOND_NS);
    (void)expect(world, before, 2);
}

static const struct story stories[] = {
    STORY(small_objects_count_as_the_drives_hold_them, 3, 2),
    CONFIGURED_STORY(a_host_that_cannot_be_rebuilt_still_counts, 3, 2, 1, configure_impatient),
    CONFIGURED_STORY(a_host_that_was_rebuilt_elsewhere_still_counts, 4, 2, 1, configure_narrow),
    CONFIGURED_STORY(a_failed_drive_counts_until_it_is_replaced, 3, 2, 1, configure_impatient),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
