/* The groups of key ranges (I94, I95): how they come to be, move, fail and shrink. */
#include "base/mem.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "host_world.h"
#include "meta/availability.h"
#include "meta/collection.h"
#include "meta/features.h"
#include "meta/ranges.h"
#include "meta/removal.h"
#include "server_core.h"
#include "state_split.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* The keys are "00" to "99", and each is its object's content too. */
enum { KEYS = 100, KEY_STEP = 10, POWER_CUTS = 24 };

#define AWAIT(io, world, condition)                                                                \
    for (uint64_t until_ns = io_now_ns(io) + PATIENCE_S * IO_NS_PER_S; !(condition);)              \
    CHECK(world, io_now_ns(io) < until_ns && io_sleep_ms(io, 10) == OK)

/* --- objects --- */

struct key {
    char text[4];
};

static struct key key_of(unsigned number)
{
    struct key key;
    snprintf(key.text, sizeof key.text, "%02u", number % KEYS);
    return key;
}

static void limit(struct io *io)
{
    (void)io_set_deadline(io, io_now_ns(io) + 10 * IO_NS_PER_S);
}

static enum err put(struct io *io, struct host *host, unsigned number)
{
    struct key key = key_of(number);
    struct object_written written;
    struct object_put request = {.bucket_id = host->world->bucket_id,
                                 .key = slice_of_text(key.text),
                                 .bytes = 2,
                                 .inline_bytes = slice_of_text(key.text)};
    limit(io);
    return meta_object_put(io, host->client, &request, &written);
}

static enum err get(struct io *io, struct host *host, unsigned number)
{
    struct key key = key_of(number);
    AUTO(object) object = NULL;
    limit(io);
    TRY(meta_object_find(io, host->client, host->world->bucket_id, slice_of_text(key.text), true,
                         &object));
    CHECK(host->world, slice_equal(object->inline_bytes, slice_of_text(key.text)));
    return OK;
}

static bool is_up(const struct host *host)
{
    return host->group != NULL && !host->offline;
}

/* Every host finds the objects of `populate`, and writes between them. */
static void check_service(struct io *io, struct world *world)
{
    EACH_HOST(world)
    {
        for (unsigned i = 0; is_up(host) && i < KEYS; i += KEY_STEP) {
            CHECK(world, get(io, host, i) == OK);
            CHECK(world, put(io, host, i + 1) == OK);
        }
    }
}

/* --- groups --- */

static struct meta_group *group_on(struct io *io, const struct host *host, uint64_t id)
{
    struct meta_group *group = NULL;
    CHECK(host->world, group_of_range(io, host->group, id, &group) == OK);
    return group;
}

static bool report(struct io *io, struct world *world, uint64_t id, struct range_report *out)
{
    struct host *asking = &world->hosts[1];
    while (!is_up(asking))
        asking++;
    limit(io);
    return meta_range_report(io, asking->client, id, out) == OK;
}

static bool is_settled(struct io *io, struct world *world, uint64_t id, uint32_t voters)
{
    struct range_report found;
    return report(io, world, id, &found) && found.is_settled &&
           found.voters.current.count == voters;
}

static bool votes_on(const struct range_report *found, uint64_t host)
{
    for (uint32_t i = 0; i < found->voters.current.count; i++) {
        if (found->voters.current.of[i].host == host)
            return true;
    }
    return false;
}

static struct host *find_other_host(struct world *world, const struct range_report *found,
                                    bool is_voter)
{
    for (uint32_t i = world->count; i > 0; i--) {
        struct host *host = &world->hosts[i];
        if (votes_on(found, i) == is_voter && i != found->leader_host && !host->is_gateway)
            return host;
    }
    abort();
}

static uint64_t count_copies(struct world *world)
{
    uint64_t copies = 0;
    EACH_HOST(world)
    {
        copies += counter_value(host->group->reconciler->rebuilt_total);
    }
    return copies;
}

static void populate(struct io *io, struct world *world, uint32_t voters)
{
    struct bucket bucket;
    found(io, world, FEATURE_LEVEL_10);
    AWAIT(io, world, is_settled(io, world, META_ROOT_GROUP, voters));
    CHECK(world, meta_bucket_create(io, world->hosts[1].client, SLICE_LITERAL("bucket"),
                                    SLICE_LITERAL("owner"), SLICE_LITERAL(""), &bucket) == OK);
    world->bucket_id = bucket.id;
    world->buckets = 1;
    for (unsigned i = 0; i < KEYS; i += KEY_STEP)
        CHECK(world, put(io, &world->hosts[1], i) == OK);
}

static void restart_all(struct io *io, struct world *world)
{
    EACH_HOST(world)
    {
        if (host->group != NULL)
            stop(io, host);
    }
    EACH_HOST(world)
    {
        start(io, host);
    }
    fiber_group_wait(io, &world->starting);
}

/* --- splits --- */

static uint64_t begin(struct io *io, struct host *host, uint64_t parent, unsigned at)
{
    struct key key = key_of(at);
    struct key_position position = {host->world->bucket_id, slice_of_text(key.text)};
    uint64_t child = 0;
    limit(io);
    CHECK(host->world, meta_range_split_begin(io, host->client, parent, position, &child) == OK);
    return child;
}

/* True: no step remains. */
static bool advance(struct io *io, struct host *host, uint64_t id)
{
    bool is_done = false;
    limit(io);
    return meta_range_advance(io, host->client, id, &is_done) == OK && is_done;
}

static void finish(struct io *io, struct host *host, uint64_t parent, uint64_t child)
{
    AWAIT(io, host->world, advance(io, host, parent));
    AWAIT(io, host->world, advance(io, host, child));
}

static uint64_t split(struct io *io, struct world *world, uint64_t parent, unsigned at)
{
    uint64_t child = begin(io, &world->hosts[1], parent, at);
    finish(io, &world->hosts[1], parent, child);
    return child;
}

static bool is_splitting(const struct meta_group *group)
{
    return state_bounds(group_reader(group)->state)->splitting != 0;
}

/* Both groups have the same voters, so none was lost and replaced. */
static void check_inherited(struct io *io, struct world *world, uint64_t child)
{
    EACH_HOST(world)
    {
        const struct meta_group *group = group_on(io, host, child);
        CHECK(world, group->replica_count == host->group->replica_count);
        CHECK(world, group->replica_count == 0 || group->replicas[0]->options.replica_id ==
                                                      host->group->replicas[0]->options.replica_id);
    }
}

/* --- stories --- */

STORY(a_child_serves_at_once_on_every_host_and_splits_again, 7)
{
    world->hosts[7].is_gateway = world->hosts[7].replicaless = true;
    populate(io, world, 5);
    uint64_t copies = count_copies(world);
    uint64_t child = begin(io, &world->hosts[1], META_ROOT_GROUP, 50);
    uint64_t begun_ns = io_now_ns(io);
    CHECK(world, !advance(io, &world->hosts[1], META_ROOT_GROUP));
    CHECK(world, put(io, &world->hosts[1], 99) == OK);
    CHECK(world, io_now_ns(io) - begun_ns < RAFT_ELECTION_TICKS * SERVER_TICK_MS * IO_NS_PER_MS);
    check_service(io, world);
    finish(io, &world->hosts[7], META_ROOT_GROUP, child);
    uint64_t grandchild = split(io, world, child, 70);
    check_service(io, world);
    check_inherited(io, world, child);
    check_inherited(io, world, grandchild);
    CHECK(world, count_copies(world) == copies);

    restart_all(io, world);
    check_service(io, world);
    CHECK(world, get(io, &world->hosts[7], 99) == OK);
    CHECK(world, count_copies(world) == 0);
}

/* --- power cuts --- */

static void split_after_cut(struct io *io, struct world *world)
{
    AUTO(range_directory) directory = NULL;
    restart_all(io, world);
    limit(io);
    CHECK(world, meta_ranges_list(io, world->hosts[1].client, &directory) == OK);
    uint64_t child = directory->count > 1 ? directory->entries[1].range.group
                                          : directory->entries[0].pending_child;
    finish(io, &world->hosts[1], META_ROOT_GROUP, child);
    check_service(io, world);
    for (unsigned i = 0; i < world->acknowledged; i++)
        CHECK(world, get(io, &world->hosts[2], 52 + i) == OK);
    check_inherited(io, world, child);
    CHECK(world, count_copies(world) == 0);
}

static void split_and_write_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    (void)advance(io, &world->hosts[1], META_ROOT_GROUP);
    while (world->acknowledged < 4 && put(io, &world->hosts[1], 52 + world->acknowledged) == OK)
        world->acknowledged++;
}

static void check_starts_follow_flushes(struct world *world, uint64_t child)
{
    EACH_HOST(world)
    {
        const struct range_group *range = group_ranges_find(host->group->ranges, child);
        if (range == NULL || range->group->replica_count == 0)
            continue;
        const struct bounds *bounds = state_bounds(range->group->replicas[0]->state);
        CHECK(world, host->group->replicas[0]->flushed >= bounds->first_index);
    }
}

static void split_until_cut(struct io *io, struct world *world)
{
    enum { SPLIT_EVENTS = 1440 }; /* from the proposal until the child has taken some writes */
    struct fiber_group writer;
    fiber_group_init(&writer);
    populate(io, world, 3);
    uint64_t child = begin(io, &world->hosts[1], META_ROOT_GROUP, 50);
    uint64_t share = SPLIT_EVENTS / POWER_CUTS;
    cut_power_after(world, world->seed % POWER_CUTS * share + sim_draw(world->sim, share),
                    split_after_cut);
    CHECK(world, fiber_group_spawn(io, &writer, split_and_write_fiber, world) == OK);
    while (io_sleep_ms(io, 1) == OK)
        check_starts_follow_flushes(world, child);
    fiber_group_wait(io, &writer);
}

static void a_power_cut_during_a_split_loses_no_voter_and_no_write(void **state)
{
    (void)state;
    run_story_seeds(split_until_cut, 3, POWER_CUTS);
}

/* --- hosts that are away --- */

STORY(a_host_that_missed_the_split_creates_its_voter_later, 3)
{
    struct range_report root;
    populate(io, world, 3);
    CHECK(world, report(io, world, META_ROOT_GROUP, &root));
    struct host *away = find_other_host(world, &root, true);
    struct host *leader = &world->hosts[root.leader_host];
    uint64_t copies = count_copies(world);
    away->offline = true;
    uint64_t child = begin(io, leader, META_ROOT_GROUP, 50);
    for (unsigned i = 0; i < 15; i++)
        CHECK(world, !advance(io, leader, META_ROOT_GROUP) && io_sleep_ms(io, 1000) == OK);
    CHECK(world, is_splitting(leader->group));
    check_service(io, world);

    /* The child's leader invites it before the parent's replica has caught up. */
    away->offline = false;
    away->is_deaf = true;
    CHECK(world, io_sleep_ms(io, 2000) == OK);
    away->is_deaf = false;
    finish(io, leader, META_ROOT_GROUP, child);
    check_inherited(io, world, child);
    CHECK(world, count_copies(world) == copies);
}

/* The root's log on this host loses all entries that it has now. */
static void cut_root_log(struct io *io, struct host *host)
{
    static const uint8_t body[12000];
    uint64_t index = host->group->replicas[0]->applied;
    struct object_put request = {.bucket_id = host->world->bucket_id,
                                 .key = SLICE_LITERAL("0-large"),
                                 .bytes = sizeof body,
                                 .inline_bytes = slice_of(body, sizeof body)};
    for (unsigned i = 0; i < 300; i++) { /* more than is kept for an absent member */
        struct object_written written;
        limit(io);
        CHECK(host->world, meta_object_put(io, host->client, &request, &written) == OK);
    }
    (void)io_set_deadline(io, UINT64_MAX);
    CHECK(host->world, io_sleep_ms(io, (SERVER_FLUSH_S + 5) * 1000) == OK);
    CHECK(host->world, group_raft_status(host->group->replicas[0]).compacted_index > index);
}

/* The third host misses a split of the root, one of the child, and the root's entries. Then the
 * second host is lost. */
static void miss_splits_and_lose_second(struct io *io, struct world *world)
{
    struct host *first = &world->hosts[1];
    populate(io, world, 3);
    stop(io, &world->hosts[3]);
    AWAIT(io, world, put(io, first, 0) == OK);
    uint64_t child = begin(io, first, META_ROOT_GROUP, 50);
    for (unsigned i = 0; i < 15; i++)
        CHECK(world, !advance(io, first, META_ROOT_GROUP) && io_sleep_ms(io, 1000) == OK);
    AWAIT(io, world, advance(io, first, child));
    (void)begin(io, first, child, 70);
    for (unsigned i = 0; i < 15; i++)
        CHECK(world, !advance(io, first, child) && io_sleep_ms(io, 1000) == OK);
    CHECK(world, is_splitting(first->group) && is_splitting(group_on(io, first, child)));
    CHECK(world, put(io, first, 55) == OK && put(io, first, 75) == OK);
    cut_root_log(io, first);
    stop(io, &world->hosts[2]);
    CHECK(world, put(io, first, 0) != OK);
}

static void check_two_hosts_serve(struct io *io, struct world *world)
{
    AUTO(range_directory) directory = NULL;
    struct host *third = &world->hosts[3];
    fiber_group_wait(io, &world->starting);
    AWAIT(io, world, get(io, third, 55) == OK && get(io, third, 75) == OK);
    check_service(io, world);
    CHECK(world, meta_ranges_list(io, third->client, &directory) == OK && directory->count == 3);
    for (uint32_t i = 1; i < directory->count; i++) {
        const struct meta_group *group = group_on(io, third, directory->entries[i].range.group);
        CHECK(world, group->replicas[0]->options.replica_id ==
                         third->group->replicas[0]->options.replica_id);
    }
    start(io, &world->hosts[2]);
    fiber_group_wait(io, &world->starting);
    finish(io, third, META_ROOT_GROUP, directory->entries[1].range.group);
    check_service(io, world);
}

STORY(a_host_that_missed_splits_and_their_entries_completes_each_majority, 3)
{
    miss_splits_and_lose_second(io, world);
    start(io, &world->hosts[3]);
    check_two_hosts_serve(io, world);
}

static void return_after_cut(struct io *io, struct world *world)
{
    EACH_HOST(world)
    {
        if (host->group != NULL)
            stop(io, host);
    }
    start(io, &world->hosts[3]);
    start(io, &world->hosts[1]);
    check_two_hosts_serve(io, world);
}

static void copy_children_until_cut(struct io *io, struct world *world)
{
    enum { COPY_EVENTS = 1200 }; /* from the start of the copy until the grandchild has started */
    struct host *third = &world->hosts[3];
    miss_splits_and_lose_second(io, world);
    (void)io_set_deadline(io, UINT64_MAX);
    start(io, third);
    AWAIT(io, world, third->attached != NULL && third->attached->reconciler->copying);
    uint64_t share = COPY_EVENTS / POWER_CUTS;
    cut_power_after(world, world->seed % POWER_CUTS * share + sim_draw(world->sim, share),
                    return_after_cut);
    while (io_sleep_ms(io, 1000) == OK)
        continue;
}

static void a_power_cut_during_the_copy_of_missed_children_loses_no_voter(void **state)
{
    (void)state;
    run_story_seeds(copy_children_until_cut, 3, POWER_CUTS);
}

STORY(a_missed_child_that_is_down_does_not_keep_its_parent_down, 3)
{
    miss_splits_and_lose_second(io, world);
    world->loses_ranges = true;
    start(io, &world->hosts[3]);
    AWAIT(io, world, put(io, &world->hosts[1], 0) == OK);
    fiber_group_wait(io, &world->starting);
}

STORY(a_copy_of_the_parent_does_not_create_a_lost_voter_of_the_child_again, 3)
{
    struct range_report found;
    struct host *first = &world->hosts[1], *third = &world->hosts[3];
    populate(io, world, 3);
    uint64_t voter = third->group->replicas[0]->options.replica_id;
    uint64_t child = begin(io, first, META_ROOT_GROUP, 50);
    CHECK(world, !advance(io, first, META_ROOT_GROUP));
    AWAIT(io, world, report(io, world, child, &found) && found.have_voters_started);
    stop(io, third);
    AUTO_STRING lost = replica_path_of_range(third->drives[0].directory, child);
    CHECK(world, io_remove_tree(io, lost) == OK);
    AWAIT(io, world, put(io, first, 0) == OK);
    cut_root_log(io, first);
    CHECK(world, is_splitting(first->group));
    stop(io, &world->hosts[2]);
    start(io, third);
    fiber_group_wait(io, &world->starting);
    AWAIT(io, world, put(io, third, 0) == OK);
    CHECK(world, third->group->replicas[0]->options.replica_id == voter);
    CHECK(world, put(io, third, 50) != OK && group_on(io, third, child)->replica_count == 0);
}

STORY(a_drive_that_missed_a_split_completes_the_majorities_of_a_single_host, 1)
{
    struct host *host = &world->hosts[1];
    host->drive_count = 3;
    host->is_alone = true;
    populate(io, world, 3);
    host->drives[2].is_absent = true;
    announce_drives(io, host);
    (void)begin(io, host, META_ROOT_GROUP, 50);
    for (unsigned i = 0; i < 15; i++)
        CHECK(world, !advance(io, host, META_ROOT_GROUP) && io_sleep_ms(io, 1000) == OK);
    cut_root_log(io, host);
    host->drives[1].is_absent = true;
    announce_drives(io, host);
    CHECK(world, put(io, host, 51) != OK);
    host->drives[2].is_absent = false;
    announce_drives(io, host);
    AWAIT(io, world, put(io, host, 51) == OK);
    check_service(io, world);
}

STORY(a_late_split_leaves_the_replica_that_replaced_its_voter, 3)
{
    struct range_report root, other;
    populate(io, world, 3);
    CHECK(world, report(io, world, META_ROOT_GROUP, &root));
    struct host *late = find_other_host(world, &root, true);
    struct host *leader = &world->hosts[root.leader_host];
    late->is_deaf_to_root = true;
    uint64_t child = begin(io, leader, META_ROOT_GROUP, 50);
    finish(io, leader, META_ROOT_GROUP, child);
    uint64_t successor = group_on(io, late, child)->replicas[0]->options.replica_id;
    CHECK(world, successor != late->group->replicas[0]->options.replica_id);

    late->is_deaf_to_root = false;
    AWAIT(io, world, late->group->replicas[0]->applied == leader->group->replicas[0]->applied);
    AWAIT(io, world, !late->group->replicas[0]->is_handing_over);
    restart_all(io, world);
    AWAIT(io, world, report(io, world, child, &other) && other.have_voters_started);
    CHECK(world, group_on(io, late, child)->replicas[0]->options.replica_id == successor);
    CHECK(world, count_copies(world) == 0);
    check_service(io, world);
}

STORY(the_parent_replaces_a_voter_only_after_the_split_has_ended, 6)
{
    struct range_report root, other;
    populate(io, world, 5);
    CHECK(world, report(io, world, META_ROOT_GROUP, &root));
    struct host *lost = find_other_host(world, &root, true);
    struct host *leader = &world->hosts[root.leader_host];
    uint64_t voter = lost->group->replicas[0]->options.replica_id;
    uint64_t child = begin(io, leader, META_ROOT_GROUP, 50);
    lost->offline = true;
    CHECK(world, !advance(io, leader, META_ROOT_GROUP));
    AWAIT(io, world, report(io, world, child, &other) && other.have_voters_started);
    CHECK(world, io_sleep_ms(io, 2 * REPLACE_S * 1000) == OK);
    CHECK(world, raft_membership_is_voter(group_settled_membership(leader->group), voter));

    finish(io, leader, META_ROOT_GROUP, child);
    AWAIT(io, world, report(io, world, META_ROOT_GROUP, &root) && !votes_on(&root, lost->id));
    check_service(io, world);
}

STORY(the_parent_replaces_a_lost_voter_while_its_child_is_down, 7)
{
    struct range_report root;
    populate(io, world, 5);
    CHECK(world, report(io, world, META_ROOT_GROUP, &root));
    struct host *lost = find_other_host(world, &root, true);
    struct host *leader = &world->hosts[root.leader_host];
    uint64_t child = begin(io, leader, META_ROOT_GROUP, 50);
    world->loses_ranges = lost->offline = true;
    CHECK(world, !advance(io, leader, META_ROOT_GROUP));
    AWAIT(io, world, report(io, world, META_ROOT_GROUP, &root) && !votes_on(&root, lost->id));
    AWAIT(io, world, is_settled(io, world, META_ROOT_GROUP, 5));
    CHECK(world, is_splitting(leader->group));

    /* A working replica gives up its vote, but remains for the sake of the child. */
    struct host *leaving = find_other_host(world, &root, true);
    EACH_HOST(world)
    {
        meta_group_set_leaving(host->group, &leaving->id, 1, 3);
    }
    AWAIT(io, world, report(io, world, META_ROOT_GROUP, &root) && !votes_on(&root, leaving->id));
    CHECK(world, io_sleep_ms(io, 2 * REPLACE_S * 1000) == OK && leaving->group->replica_count == 1);

    world->loses_ranges = false;
    finish(io, leader, META_ROOT_GROUP, child);
    check_service(io, world);
}

static void count_running(void *context, uint64_t group, const struct meta_voters *voters)
{
    (void)group;
    for (uint32_t i = 0; i < voters->current.count; i++)
        *(uint32_t *)context += voters->current.of[i].runs;
}

static uint32_t count_running_voters(const struct host *host)
{
    uint32_t running = 0;
    meta_group_visit_range_voters(host->group, count_running, &running);
    return running;
}

static void ignore_block(void *context, struct block_id id)
{
    (void)context, (void)id;
}

/* `recovery accept` must not take a range that is down for one that holds no block. */
static bool lists_all_held_blocks(struct io *io, struct host *host)
{
    bool is_complete = false;
    limit(io);
    CHECK(host->world,
          meta_temporary_blocks_visit(io, host->client, ignore_block, NULL, &is_complete) == OK);
    return is_complete;
}

STORY(a_range_without_a_quorum_affects_only_its_keys, 3)
{
    struct range_report unused;
    struct host *host = &world->hosts[1];
    populate(io, world, 3);
    uint64_t child = split(io, world, META_ROOT_GROUP, 50);
    AWAIT(io, world, count_running_voters(host) == 3);
    world->loses_ranges = true;
    restart_all(io, world);
    CHECK(world, put(io, host, 49) == OK);
    CHECK(world, put(io, host, 50) != OK);
    CHECK(world, !report(io, world, child, &unused));
    CHECK(world, count_running_voters(host) == 1);
    CHECK(world, !lists_all_held_blocks(io, host));
    world->loses_ranges = false;
    AWAIT(io, world, get(io, host, 50) == OK);
    AWAIT(io, world, lists_all_held_blocks(io, host));
    check_service(io, world);
}

STORY(a_host_reads_from_the_leader_while_its_replica_of_a_range_is_stuck, 3)
{
    struct range_report found;
    populate(io, world, 3);
    uint64_t child = split(io, world, META_ROOT_GROUP, 50);
    CHECK(world, report(io, world, child, &found));
    struct host *host = find_other_host(world, &found, true);
    struct counter *remote = host->group->remote_queries_total;
    host->is_deaf_to_ranges = true;
    CHECK(world, put(io, host, 77) == OK);
    CHECK(world, get(io, host, 77) == OK);
    check_service(io, world);

    host->is_deaf_to_ranges = false;
    CHECK(world, io_sleep_ms(io, 1000) == OK);
    uint64_t remote_before = counter_value(remote);
    CHECK(world, get(io, host, 77) == OK);
    CHECK(world, counter_value(remote) == remote_before);
}

STORY(a_fence_stops_the_ranges_too, 3)
{
    struct meta_group *unknown = NULL;
    populate(io, world, 3);
    struct host *host = &world->hosts[1];
    struct meta_group *range = group_on(io, host, split(io, world, META_ROOT_GROUP, 50));
    meta_group_fence(io, host->group);
    CHECK(world, meta_group_probe(io, range) == ERR_FENCED);
    CHECK(world, group_of_range(io, host->group, 1234, &unknown) == ERR_FENCED);
    AWAIT(io, world, put(io, &world->hosts[2], 50) == OK);
}

/* --- moves --- */

static void hint(struct io *io, struct world *world, uint64_t id, struct range_hints hints)
{
    limit(io);
    CHECK(world, meta_range_hint(io, world->hosts[1].client, id, &hints) == OK);
}

STORY(hints_move_a_voter_and_the_leader_within_the_failure_domains, 7)
{
    struct range_report found;
    EACH_HOST(world)
    {
        host->zone = (uint8_t)host->id;
    }
    populate(io, world, 5);
    uint64_t child = split(io, world, META_ROOT_GROUP, 50);
    CHECK(world, report(io, world, child, &found));
    struct host *from = &world->hosts[found.leader_host];
    struct host *to = find_other_host(world, &found, false);

    uint8_t own_zone = to->zone;
    to->zone = find_other_host(world, &found, true)->zone;
    hint(io, world, child,
         (struct range_hints){.leader_host = to->id, .from_host = from->id, .to_host = to->id});
    CHECK(world, io_sleep_ms(io, 15000) == OK);
    CHECK(world, report(io, world, child, &found) && !votes_on(&found, to->id));

    to->zone = own_zone;
    AWAIT(io, world, report(io, world, child, &found) && found.leader_host == to->id);
    AWAIT(io, world, group_on(io, from, child)->replica_count == 0);
    AWAIT(io, world, is_settled(io, world, child, 5));
    CHECK(world, from->group->replica_count == 1);
    check_service(io, world);
}

static bool have_moved_votes(struct io *io, struct host *host)
{
    bool have = false;
    limit(io);
    return meta_ranges_have_moved_votes(io, host->client, &have) == OK && have;
}

STORY(a_split_cluster_shrinks_to_one_host_and_finishes_a_split_there, 3)
{
    const uint64_t leaving[] = {1, 3};
    struct host *last = &world->hosts[2];
    populate(io, world, 3);
    uint64_t child = split(io, world, META_ROOT_GROUP, 50);
    uint64_t grandchild = begin(io, last, child, 70);
    world->loses_ranges = true;
    EACH_HOST(world)
    {
        meta_group_set_leaving(host->group, leaving, 2, 3);
    }
    AWAIT(io, world, is_settled(io, world, META_ROOT_GROUP, 1));
    CHECK(world, !have_moved_votes(io, last));
    world->loses_ranges = false;
    AWAIT(io, world, have_moved_votes(io, last));
    EACH_HOST(world)
    {
        stop(io, host);
    }
    last->is_alone = true;
    start(io, last);
    fiber_group_wait(io, &world->starting);
    check_service(io, world);
    finish(io, last, child, grandchild);
    check_service(io, world);
}

STORY(with_two_hosts_all_groups_vote_on_the_same_one, 3)
{
    struct range_report root, other;
    populate(io, world, 3);
    uint64_t child = split(io, world, META_ROOT_GROUP, 50);
    CHECK(world, report(io, world, META_ROOT_GROUP, &root));
    struct host *second = find_other_host(world, &root, true);
    uint64_t third = 1 + 2 + 3 - root.leader_host - second->id;
    hint(io, world, child, (struct range_hints){.leader_host = second->id});
    AWAIT(io, world, report(io, world, child, &other) && other.leader_host == second->id);
    EACH_HOST(world)
    {
        meta_group_set_leaving(host->group, &third, 1, 3);
    }
    AWAIT(io, world, is_settled(io, world, META_ROOT_GROUP, 1) && is_settled(io, world, child, 1));
    CHECK(world, io_sleep_ms(io, 5000) == OK);
    second->offline = world->hosts[third].offline = true;
    check_service(io, world);
}

/* --- costs and load --- */

STORY(ranges_share_their_heartbeats, 7)
{
    enum { RANGES = 8, SECONDS = 5 };
    uint64_t last = META_ROOT_GROUP;
    populate(io, world, 5);
    for (unsigned i = 1; i <= RANGES; i++)
        last = split(io, world, last, i * KEY_STEP);
    CHECK(world, io_sleep_ms(io, 1000) == OK);
    world->range_heartbeats = 0;
    CHECK(world, io_sleep_ms(io, SECONDS * 1000) == OK);
    /* Twice a second: between the five voters, and from two other hosts to at most five leaders. */
    CHECK(world, world->range_heartbeats > 0);
    CHECK(world, world->range_heartbeats <= (2 * SECONDS + 1) * (5 * 4 + 2 * 5));
}

enum pattern { UNIFORM, ONE_KEY, ASCENDING };

/* About 80 reads per second for 16 seconds, at a follower. */
static enum err split_point_after(struct io *io, struct world *world, enum pattern pattern,
                                  struct key_bound *out_position)
{
    enum { READS = 1280 };
    struct range_report root;
    CHECK(world, report(io, world, META_ROOT_GROUP, &root));
    struct host *host = find_other_host(world, &root, true);
    uint64_t begun_ns = io_now_ns(io);
    for (unsigned i = 0; i < READS; i++) {
        unsigned uniform = (unsigned)sim_draw(world->sim, KEYS);
        (void)get(io, host,
                  pattern == UNIFORM   ? uniform
                  : pattern == ONE_KEY ? 7
                                       : i * KEYS / READS);
        CHECK(world, io_sleep_until(io, begun_ns + i * IO_NS_PER_S / 80) == OK);
    }
    CHECK(world, report(io, world, META_ROOT_GROUP, &root));
    CHECK(world, root.operations > 40 && root.operations < 120);
    return meta_range_split_point(io, world->hosts[1].client, META_ROOT_GROUP, SPLIT_BY_LOAD,
                                  out_position);
}

STORY(only_load_that_a_split_would_divide_has_a_split_point, 3)
{
    struct key_bound at;
    populate(io, world, 3);
    CHECK(world, split_point_after(io, world, ONE_KEY, &at) == ERR_NOT_FOUND);
    CHECK(world, split_point_after(io, world, ASCENDING, &at) == ERR_NOT_FOUND);
    CHECK(world, split_point_after(io, world, UNIFORM, &at) == OK);
    CHECK(world, at.bucket_id == world->bucket_id && at.key[0] >= '2' && at.key[0] <= '7');
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_child_serves_at_once_on_every_host_and_splits_again),
        cmocka_unit_test(a_power_cut_during_a_split_loses_no_voter_and_no_write),
        cmocka_unit_test(a_host_that_missed_the_split_creates_its_voter_later),
        cmocka_unit_test(a_host_that_missed_splits_and_their_entries_completes_each_majority),
        cmocka_unit_test(a_power_cut_during_the_copy_of_missed_children_loses_no_voter),
        cmocka_unit_test(a_missed_child_that_is_down_does_not_keep_its_parent_down),
        cmocka_unit_test(a_copy_of_the_parent_does_not_create_a_lost_voter_of_the_child_again),
        cmocka_unit_test(a_drive_that_missed_a_split_completes_the_majorities_of_a_single_host),
        cmocka_unit_test(a_late_split_leaves_the_replica_that_replaced_its_voter),
        cmocka_unit_test(the_parent_replaces_a_voter_only_after_the_split_has_ended),
        cmocka_unit_test(the_parent_replaces_a_lost_voter_while_its_child_is_down),
        cmocka_unit_test(a_range_without_a_quorum_affects_only_its_keys),
        cmocka_unit_test(a_host_reads_from_the_leader_while_its_replica_of_a_range_is_stuck),
        cmocka_unit_test(a_fence_stops_the_ranges_too),
        cmocka_unit_test(hints_move_a_voter_and_the_leader_within_the_failure_domains),
        cmocka_unit_test(a_split_cluster_shrinks_to_one_host_and_finishes_a_split_there),
        cmocka_unit_test(with_two_hosts_all_groups_vote_on_the_same_one),
        cmocka_unit_test(ranges_share_their_heartbeats),
        cmocka_unit_test(only_load_that_a_split_would_divide_has_a_split_point),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
