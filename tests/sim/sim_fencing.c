/* Forced recovery in the simulator: whole nodes, an operator who recovers one of them, and the
 * superseded hosts and drives that come back (I34 to I36). Each story can run under any seed.
 *
 * sim_fencing [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "meta/offline.h"
#include "meta/recovery.h"
#include "sim_story.h"

#include <inttypes.h>

/* Of two hosts the first has the voter. It returns at once, or after serving on its own. */
static void the_old_voter_returns(struct world *world)
{
    struct host *old = &world->hosts[0];
    struct host *new = &world->hosts[1];
    bool serves_alone = world->seed % 2 == 1;
    cut_power(old);
    cut_power(new);
    CHECK(world, on(new, recover, NULL) == OK);
    start(new);
    CHECK(world, put(new, "/bucket/small", 10, SMALL));
    isolate(old, serves_alone);
    start(old);
    if (serves_alone) {
        CHECK(world, put(old, "/bucket/stray", 11, SMALL));
        isolate(old, false);
    }
    wait_until(world, is_united, world);
    CHECK(world, !serves_alone || (old->restarts == 1 && has_superseded_replica(old)));
    pass_time(world, 10 * SECOND_NS);
    for (uint32_t i = 0; i < 2; i++) {
        CHECK(world, has(&world->hosts[i], "/bucket/small", 10, SMALL));
        CHECK(world, has(&world->hosts[i], "/bucket/large", 2, LARGE));
        CHECK(world, lacks(&world->hosts[i], "/bucket/stray"));
    }
    CHECK(world, put(old, "/bucket/after", 12, LARGE) && has(new, "/bucket/after", 12, LARGE));
}

/* The third host is recovered while the other two go on without it. */
static struct host *split_off_third(struct world *world)
{
    struct host *third = &world->hosts[2];
    cut_power(third);
    isolate(third, true);
    CHECK(world, on(third, recover, NULL) == OK);
    start(third);
    CHECK(world, put(third, "/bucket/small", 10, SMALL));
    CHECK(world, put(&world->hosts[0], "/bucket/stray", 11, SMALL));
    return third;
}

/* Whatever happens to it after the first contact. */
static void the_old_majority_stays_fenced(struct world *world)
{
    struct host *third = split_off_third(world);
    isolate(third, false);
    for (unsigned i = 0; world->hosts[0].restarts == 0; i++) {
        CHECK(world, i < PATIENCE_S * 100);
        pass_time(world, SECOND_NS / 100);
    }
    pass_time(world, SECOND_NS / 10 + sim_draw(world->sim, SECOND_NS));
    for (uint32_t i = 0; i < 3; i++)
        cut_power(&world->hosts[i]);
    start(&world->hosts[0]);
    start(&world->hosts[1]);
    pass_time(world, 20 * SECOND_NS);
    for (uint32_t i = 0; i < 2; i++)
        CHECK(world, call_s3_once(&world->hosts[i], "GET", "/bucket/stray", 11, SMALL) != 200);
    start(third);
    wait_until(world, is_united, world);
    for (uint32_t i = 0; i < 3; i++) {
        CHECK(world, has(&world->hosts[i], "/bucket/small", 10, SMALL));
        CHECK(world, has(&world->hosts[i], "/bucket/large", 2, LARGE));
        CHECK(world, lacks(&world->hosts[i], "/bucket/stray"));
    }
}

/* The old majority stores an object that the recovered host never hears of. */
static void shards_are_held_until_the_loss_is_accepted(struct world *world)
{
    struct host *third = &world->hosts[2];
    struct meta_recovery record;
    cut_power(third);
    CHECK(world, put(&world->hosts[0], "/bucket/lost", 20, LARGE));
    cut_power(&world->hosts[0]);
    cut_power(&world->hosts[1]);
    CHECK(world, on(third, recover, NULL) == OK);
    start(third);
    wait_until(world, is_ready, third);
    CHECK(world, on(third, find_record, &record) == OK && record.holds);
    start(&world->hosts[0]);
    start(&world->hosts[1]);
    wait_until(world, is_united, world);
    CHECK(world, on(third, accept_loss, &record) == ERR_PRECONDITION); /* it has not seen these */
    CHECK(world, on(third, find_record, &record) == OK && record.set_aside_count == 2);
    CHECK(world, call_s3(third, "DELETE", "/bucket/large", 0, 0) == 204);
    CHECK(world, count_reclaimed(world) == 0);
    CHECK(world, gauge_of(third, "shale_recovery_diverged_replicas") == 2);

    CHECK(world, put(third, "/bucket/new", 21, LARGE));
    CHECK(world, call_s3(third, "DELETE", "/bucket/new", 0, 0) == 204);
    CHECK(world, count_reclaimed(world) == 3); /* what was written since is not held */

    CHECK(world, put(third, "/bucket/kept", 22, LARGE));
    CHECK(world, on(third, accept_loss, &record) == OK);
    CHECK(world, count_reclaimed(world) >= 3 + 3 + 2); /* new, large, lost */
    CHECK(world, has(&world->hosts[0], "/bucket/kept", 22, LARGE));
    cut_power(&world->hosts[0]); /* a restart reports nothing again */
    start(&world->hosts[0]);
    wait_until(world, is_united, world);
    CHECK(world, on(third, find_record, &record) == OK && !record.holds);
    CHECK(world, has_superseded_replica(&world->hosts[0]));
}

static void independent_recoveries_refuse_each_other(struct world *world)
{
    struct host *loser = &world->hosts[1];
    struct host *winner = &world->hosts[2];
    for (uint32_t i = 0; i < 3; i++)
        cut_power(&world->hosts[i]);
    for (uint32_t i = 1; i < 3; i++) {
        CHECK(world, on(&world->hosts[i], recover, NULL) == OK);
        start(&world->hosts[i]);
        CHECK(world, put(&world->hosts[i], "/bucket/small", 10 + i, SMALL));
    }
    pass_time(world, 30 * SECOND_NS);
    for (uint32_t i = 1; i < 3; i++) {
        CHECK(world, has(&world->hosts[i], "/bucket/small", 10 + i, SMALL));
        CHECK(world, gauge_of(&world->hosts[i], "shale_recovery_conflict") == 1);
    }
    cut_power(loser);
    CHECK(world, on(loser, set_aside, NULL) == OK);
    start(loser);
    start(&world->hosts[0]);
    wait_until(world, is_united, world);
    pass_time(world, 40 * SECOND_NS);
    for (uint32_t i = 0; i < 3; i++) {
        CHECK(world, has(&world->hosts[i], "/bucket/small", 12, SMALL));
        CHECK(world, has(&world->hosts[i], "/bucket/large", 2, LARGE));
    }
    CHECK(world, has_superseded_replica(loser));
    CHECK(world, gauge_of(winner, "shale_recovery_conflict") == 0);
    CHECK(world, gauge_of(winner, "shale_recovery_diverged_replicas") >= 1);
}

static enum err load_incarnation(struct io *io, struct host *host, void *argument)
{
    struct meta_offline_log log;
    (void)host;
    TRY(meta_offline_check(io, replicas[0], &log));
    return meta_incarnation_load(io, replicas, 1, log.cluster_id, argument);
}

static enum err forget_attempt(struct io *io, struct host *host, void *argument)
{
    (void)host, (void)argument;
    AUTO_STRING pending = mem_format("%s.incarnation-pending", replicas[0]);
    enum err err = io_unlink(io, pending);
    return err == OK ? io_sync_parent(io, pending) : err == ERR_NOT_FOUND ? OK : err;
}

/* The power fails ever later, until the log has changed: then the incarnation has too. */
static void a_recovery_is_atomic(struct world *world)
{
    struct host *new = &world->hosts[1];
    struct meta_incarnation incarnation = {0};
    cut_power(&world->hosts[0]);
    cut_power(new);
    for (uint64_t events = 1; incarnation.number == 0; events += 1 + sim_draw(world->sim, 12)) {
        struct task task = {.host = new, .run = recover};
        struct countdown countdown = {&task, sim_event_count(world->sim) + events};
        task_begin(&task);
        wait_until(world, has_run_out, &countdown);
        CHECK(world, !task.done || task.err == OK); /* not "these replicas are a quorum" */
        cut_power(new);
        CHECK(world, on(new, load_incarnation, &incarnation) == OK);
        /* The file that an earlier attempt has left would stand in for one that is not durable. */
        if (incarnation.number == 0 && world->seed % 4 != 0)
            CHECK(world, on(new, forget_attempt, NULL) == OK);
    }
    start(new);
    CHECK(world, put(new, "/bucket/small", 10, SMALL));
    start(&world->hosts[0]);
    wait_until(world, is_united, world);
    CHECK(world, has(&world->hosts[0], "/bucket/small", 10, SMALL));
    CHECK(world, gauge_of(&world->hosts[0], "shale_meta_incarnation") == 1);
}

static enum err store_successor(struct io *io, struct host *host, void *argument)
{
    struct meta_incarnation *incarnation = argument;
    struct meta_offline_log log;
    uint64_t random[2] = {sim_draw(host->world->sim, UINT32_MAX), incarnation->number * 2};
    TRY(meta_offline_check(io, replicas[0], &log));
    TRY(meta_incarnation_next(incarnation, 1, 1, 1, random, incarnation));
    return meta_incarnation_store(io, replicas[0], log.cluster_id, incarnation);
}

static void a_stored_incarnation_survives_a_power_cut(struct world *world)
{
    struct host *host = &world->hosts[0];
    struct meta_incarnation stored = {0};
    cut_power(host);
    for (unsigned i = 0; i < 12; i++) {
        struct meta_incarnation found = {0};
        CHECK(world, on(host, store_successor, &stored) == OK);
        cut_power(host);
        CHECK(world, on(host, load_incarnation, &found) == OK && found.number == stored.number);
    }
    world->lacks_ending = "no recovery has made these incarnations";
}

static void empty_hosts_join_the_new_incarnation(struct world *world)
{
    struct host *third = &world->hosts[2];
    for (uint32_t i = 0; i < 3; i++)
        cut_power(&world->hosts[i]);
    CHECK(world, on(&world->hosts[0], wipe, NULL) == OK);
    kv_memory_world_free(world->hosts[0].stores);
    world->hosts[0].stores = kv_memory_world_new();
    CHECK(world, on(third, recover, NULL) == OK);
    for (uint32_t i = 0; i < 3; i++) {
        start(&world->hosts[(i + world->seed) % 3]);
        pass_time(world, sim_draw(world->sim, 3 * SECOND_NS));
    }
    wait_until(world, is_united, world);
    CHECK(world, gauge_of(&world->hosts[0], "shale_meta_incarnation") == 1);
    CHECK(world, has(&world->hosts[0], "/bucket/large", 2, LARGE));
    CHECK(world, put(&world->hosts[0], "/bucket/after", 12, LARGE));
}

/* One host with two drives, each of which runs without the other for a while. */
static void the_recovered_drive_supersedes_the_running_one(struct world *world)
{
    struct host *host = &world->hosts[0];
    cut_power(host);
    CHECK(world, sim_move_directory(host->machine, "/d1", "/pulled") == OK);
    CHECK(world, on(host, recover, NULL) == OK);
    start(host);
    CHECK(world, put(host, "/bucket/small", 10, SMALL));
    cut_power(host);
    CHECK(world, sim_move_directory(host->machine, "/pulled", "/d1") == OK);
    CHECK(world, sim_move_directory(host->machine, "/d2", "/pulled") == OK);
    start(host);
    CHECK(world, put(host, "/bucket/stray", 11, SMALL));
    CHECK(world, sim_move_directory(host->machine, "/pulled", "/d2") == OK);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, host->restarts == 1 && has_superseded_replica(host));
    CHECK(world, has(host, "/bucket/small", 10, SMALL) && lacks(host, "/bucket/stray"));
    CHECK(world, has(host, "/bucket/large", 2, LARGE));
    CHECK(world, gauge_of(host, "shale_recovery_diverged_replicas") == 1);
}

static enum err restore_superseded(struct io *io, struct host *host, void *replica_id)
{
    AUTO_STRING path =
        mem_format("%s.superseded-%016" PRIx64, replicas[0], *(uint64_t *)replica_id);
    (void)host;
    TRY(io_remove_tree(io, replicas[0]));
    return io_rename(io, path, replicas[0]);
}

/* The operator changes their mind, and goes back to what the first recovery left behind. */
static void a_superseded_replica_can_be_recovered_in_turn(struct world *world)
{
    struct host *third = split_off_third(world);
    struct host *first = &world->hosts[0];
    struct meta_recovery record;
    isolate(third, false);
    wait_until(world, is_united, world);
    CHECK(world, on(third, find_record, &record) == OK && record.set_aside_count == 2);
    bool is_first =
        record.set_aside[0].host == storage_identity_of(node_storage(first->node))->node_id;
    cut_power(first);
    CHECK(world, on(first, restore_superseded, &record.set_aside[is_first ? 0 : 1].replica) == OK);
    CHECK(world, on(first, recover, NULL) == OK);
    start(first);
    wait_until(world, is_united, world);
    for (uint32_t i = 0; i < 3; i++) {
        CHECK(world, gauge_of(&world->hosts[i], "shale_meta_incarnation") == 2);
        CHECK(world, has(&world->hosts[i], "/bucket/stray", 11, SMALL));
        CHECK(world, has(&world->hosts[i], "/bucket/small", 1, SMALL));
        CHECK(world, has(&world->hosts[i], "/bucket/large", 2, LARGE));
    }
    CHECK(world, has_superseded_replica(third));
}

static const struct story stories[] = {
    STORY(the_old_voter_returns, 2, 1),
    STORY(the_old_majority_stays_fenced, 3, 1),
    STORY(shards_are_held_until_the_loss_is_accepted, 3, 1),
    STORY(independent_recoveries_refuse_each_other, 3, 1),
    STORY(a_recovery_is_atomic, 2, 1),
    STORY(a_stored_incarnation_survives_a_power_cut, 1, 1),
    STORY(a_superseded_replica_can_be_recovered_in_turn, 3, 1),
    STORY(empty_hosts_join_the_new_incarnation, 3, 1),
    STORY(the_recovered_drive_supersedes_the_running_one, 1, 2),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
