/* Which hosts keep a replica (I75, I76). */
#include "base/mem.h"
#include "group_heartbeat.h"
#include "group_reconcile.h"
#include "group_remote.h"
#include "host_world.h"
#include "meta/availability.h"
#include "meta/features.h"
#include "meta/voters.h"
#include "server_core.h"
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* --- observations --- */

static bool has_files(struct io *io, const struct host *host)
{
    struct file_info info;
    return io_stat(io, host->drives[0].directory, &info) == OK;
}

static bool has_replica(const struct host *host)
{
    return host->attached != NULL && host->attached->replica_count > 0;
}

static struct host *leader_of(struct world *world)
{
    EACH_HOST(world)
    {
        if (!host->offline && host->group != NULL && group_leads(host->group))
            return host;
    }
    return NULL;
}

/* Another online host than the leader's, with or without a replica. */
static struct host *find_host(struct world *world, bool with_replica)
{
    EACH_HOST(world)
    {
        if (!host->offline && host != leader_of(world) && has_replica(host) == with_replica)
            return host;
    }
    abort();
}

static uint32_t count_replicas(struct world *world)
{
    uint32_t count = 0;
    EACH_HOST(world)
    {
        count += !host->offline && has_replica(host);
    }
    return count;
}

static bool reports_voters(const struct host *host, uint32_t count)
{
    struct meta_voters voters;
    uint32_t running = 0;
    meta_group_voters(host->group, &voters);
    for (uint32_t i = 0; i < voters.current.count; i++)
        running += voters.current.of[i].runs;
    return running == count && voters.current.count == count && voters.wanted == count &&
           voters.former.count == 0;
}

static bool has_shape(struct world *world, uint32_t voters, uint32_t learners)
{
    const struct host *leader = leader_of(world);
    uint32_t replicas = count_replicas(world);
    world->replicas_peak = replicas > world->replicas_peak ? replicas : world->replicas_peak;
    if (leader == NULL || replicas != voters + learners ||
        raft_membership_get(leader->group->leader->raft, NULL)->learner_count != learners)
        return false;
    EACH_HOST(world)
    {
        if (!host->offline && (!meta_group_ready(host->group) || !reports_voters(host, voters) ||
                               meta_group_leading_host(host->group) != leader->id))
            return false;
    }
    return true;
}

/* Until the online hosts have had just these replicas for two seconds, and all of them say so. */
static void await_shape(struct io *io, struct world *world, uint32_t voters, uint32_t learners)
{
    uint64_t until_ns = io_now_ns(io) + PATIENCE_S * IO_NS_PER_S;
    for (unsigned held = 0; held < 200; held = has_shape(world, voters, learners) ? held + 1 : 0) {
        CHECK(world, io_now_ns(io) < until_ns);
        CHECK(world, io_sleep_ms(io, 10) == OK);
    }
}

static enum err create_bucket(struct io *io, struct host *host, uint32_t number)
{
    AUTO_STRING name = mem_format("bucket-%u", number);
    struct bucket bucket;
    (void)io_set_deadline(io, io_now_ns(io) + 10 * IO_NS_PER_S);
    enum err err = meta_bucket_create(io, host->client, slice_of_text(name), SLICE_LITERAL("owner"),
                                      SLICE_LITERAL(""), &bucket);
    (void)io_set_deadline(io, UINT64_MAX);
    return err;
}

/* Every online host reads and writes, and no earlier write is lost. */
static void check_service(struct io *io, struct world *world)
{
    EACH_HOST(world)
    {
        if (host->offline)
            continue;
        CHECK(world, create_bucket(io, host, world->buckets++) == OK);
        CHECK(world, meta_group_probe(io, host->group) == OK);
    }
    for (uint32_t i = 0; i < world->buckets; i++)
        CHECK(world, create_bucket(io, leader_of(world), i) == ERR_EXISTS);
}

/* --- stories --- */

STORY(two_hosts_can_be_lost_and_then_two_more, 9)
{
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    for (unsigned round = 0; round < 2; round++) {
        check_service(io, world);
        find_host(world, true)->offline = true;
        leader_of(world)->offline = true;
        await_shape(io, world, 5, 0);
    }
    CHECK(world, world->replicas_peak == 5);
    EACH_HOST(world)
    {
        host->offline = false;
    }
    await_shape(io, world, 5, 0);
    check_service(io, world);
    EACH_HOST(world)
    {
        CHECK(world, has_files(io, host) == has_replica(host));
    }
}

STORY(a_short_absence_or_a_restart_of_all_hosts_moves_nothing, 7)
{
    bool had[1 + HOSTS_MAX];
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    check_service(io, world);
    EACH_HOST(world)
    {
        had[host->id] = has_replica(host);
    }
    struct host *absent = find_host(world, true);
    absent->offline = true;
    CHECK(world, io_sleep_ms(io, (REPLACE_S - 2) * 1000) == OK);
    CHECK(world, !reports_voters(find_host(world, false), 5));
    absent->offline = false;
    await_shape(io, world, 5, 0);
    for (uint32_t i = 1; i <= world->count; i++)
        stop(io, &world->hosts[i]);
    for (uint32_t i = world->count; i > 0; i--)
        start(io, &world->hosts[i]);
    fiber_group_wait(io, &world->starting);
    await_shape(io, world, 5, 0);
    check_service(io, world);
    CHECK(world, world->replicas_peak == 5);
    EACH_HOST(world)
    {
        CHECK(world, has_replica(host) == had[host->id]);
    }
}

STORY(voters_move_one_at_a_time_to_other_zones_and_off_a_full_drive, 12)
{
    uint32_t in_zone[4] = {0};
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    uint32_t spares = 0;
    EACH_HOST(world)
    {
        host->zone = (uint8_t)(has_replica(host) ? 1 : 1 + spares++ % 3);
    }
    await_shape(io, world, 5, 0);
    struct host *full = find_host(world, true);
    full->full = true;
    announce_drives(io, full);
    await_shape(io, world, 5, 0);
    EACH_HOST(world)
    {
        in_zone[host->zone] += has_replica(host);
    }
    CHECK(world, in_zone[1] <= 2 && in_zone[2] <= 2 && in_zone[3] <= 2);
    CHECK(world, !has_replica(full));
    CHECK(world, world->replicas_peak <= 6);
    check_service(io, world);
}

STORY(all_voters_can_leave_at_once, 10)
{
    uint64_t leaving[5];
    uint32_t count = 0;
    uint64_t term = 0;
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    check_service(io, world);
    EACH_HOST(world)
    {
        if (has_replica(host))
            leaving[count++] = host->id;
    }
    EACH_HOST(world)
    {
        meta_group_set_leaving(host->group, leaving, count, world->count);
    }
    await_shape(io, world, 5, 0);
    CHECK(world, meta_group_has_moved_votes(leader_of(world)->group, &term));
    for (uint32_t i = 0; i < count; i++)
        CHECK(world, !has_files(io, &world->hosts[leaving[i]]));
    check_service(io, world);
}

STORY(only_hosts_that_may_keep_a_replica_count, 8)
{
    for (uint32_t i = 5; i <= world->count; i++)
        world->hosts[i].replicaless = true;
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 3, 1);
    check_service(io, world);
    EACH_HOST(world)
    {
        CHECK(world, meta_group_settle(io, host->group, io_now_ns(io) + IO_NS_PER_S) == OK);
        CHECK(world, has_files(io, host) == !host->replicaless);
    }
    /* The founder is restarted with another role, and its replica goes. */
    stop(io, &world->hosts[1]);
    world->hosts[1].replicaless = true;
    start(io, &world->hosts[1]);
    fiber_group_wait(io, &world->starting);
    await_shape(io, world, 3, 0);
    CHECK(world, !has_files(io, &world->hosts[1]));
    check_service(io, world);
}

STORY(a_host_without_a_replica_talks_only_to_the_leader, HOSTS_MAX)
{
    enum { SECONDS = 4, BEATS = SECONDS * 1000 / HEARTBEAT_MS };
    struct host *gateway = &world->hosts[world->count];
    gateway->is_gateway = gateway->replicaless = true;
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    leader_of(world)->offline = true;
    CHECK(world, create_bucket(io, gateway, world->buckets++) == OK);
    await_shape(io, world, 5, 0);
    EACH_HOST(world)
    {
        host->heartbeats_sent = host->heartbeats_taken = 0;
    }
    CHECK(world, io_sleep_ms(io, SECONDS * 1000) == OK);
    EACH_HOST(world)
    {
        if (host->offline)
            continue;
        CHECK(world, host->heartbeats_sent <= (BEATS + 1) * (has_replica(host) ? 5 : 1));
        CHECK(world, has_replica(host) || host->heartbeats_taken == 0);
    }
    check_service(io, world);
}

STORY(a_host_without_a_replica_knows_that_the_quorum_is_lost, 7)
{
    struct meta_voters voters;
    uint32_t running = 0;
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    struct host *spare = find_host(world, false);
    for (unsigned i = 0; i < 3; i++)
        find_host(world, true)->offline = true;
    CHECK(world, io_sleep_ms(io, 2 * REPLACE_S * 1000) == OK);
    meta_group_voters(spare->group, &voters);
    for (uint32_t i = 0; i < voters.current.count; i++)
        running += voters.current.of[i].runs;
    CHECK(world, voters.current.count == 5 && running == 2);
    CHECK(world, !meta_group_ready(spare->group) && !has_files(io, spare));
    CHECK(world, meta_group_obstacle(spare->group) == META_OBSTACLE_NO_LEADER);
    CHECK(world, create_bucket(io, spare, 0) == ERR_NOT_LEADER);
    EACH_HOST(world)
    {
        host->offline = false;
    }
    await_shape(io, world, 5, 0);
    check_service(io, world);
}

STORY(a_host_serves_while_it_copies_the_state_and_catches_up, 6)
{
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    struct host *spare = find_host(world, false);
    spare->copy_ms = 10000;
    spare->is_deaf = true;
    find_host(world, true)->offline = true;
    for (uint32_t left = 30; left > 0; left -= has_replica(spare)) {
        CHECK(world, world->buckets < PATIENCE_S * 30);
        for (unsigned i = 0; i < 3; i++) /* so that the copy lags by more than GROUP_LAG_MAX */
            CHECK(world, create_bucket(io, spare, world->buckets++) == OK);
        (void)io_set_deadline(io, io_now_ns(io) + IO_NS_PER_S);
        CHECK(world, meta_group_probe(io, spare->group) == OK);
        (void)io_set_deadline(io, UINT64_MAX);
        CHECK(world, io_sleep_ms(io, 100) == OK);
    }
    spare->is_deaf = false;
    await_shape(io, world, 5, 0);
    check_service(io, world);
    CHECK(world, !spare->group->forward.replica_is_new);
}

static void cut_off_soon(struct io *io, void *argument)
{
    struct host *host = argument;
    CHECK(host->world, io_sleep_ms(io, 200) == OK);
    CHECK(host->world, !list_empty(&host->group->replicas[0]->reads));
    host->offline = true;
}

/* The read has its index, but no leader remains to send the entries up to it. */
STORY(a_read_does_not_wait_long_for_entries_that_no_leader_sends, 3)
{
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 3, 0);
    struct host *follower = find_host(world, true);
    struct fiber_group cutting;
    fiber_group_init(&cutting);
    follower->is_deaf = true;
    CHECK(world, create_bucket(io, leader_of(world), world->buckets++) == OK);
    CHECK(world, fiber_group_spawn(io, &cutting, cut_off_soon, follower) == OK);
    uint64_t asked_ns = io_now_ns(io);
    (void)io_set_deadline(io, 0);
    CHECK(world, meta_err_passes(meta_group_probe(io, follower->group)));
    CHECK(world, io_now_ns(io) < asked_ns + 10 * IO_NS_PER_S);
    (void)io_set_deadline(io, UINT64_MAX);
    fiber_group_wait(io, &cutting);
    follower->is_deaf = follower->offline = false;
    await_shape(io, world, 3, 0);
    check_service(io, world);
}

/* Until the voter has become a candidate, which the leader does not know yet. */
static void hand_leadership_to(struct io *io, struct world *world, const struct host *voter)
{
    const struct meta_server *replica = voter->group->replicas[0];
    struct meta_server *leader = leader_of(world)->group->leader;
    CHECK(world, raft_transfer_leader(leader->raft, replica->options.replica_id) == OK);
    server_wake(leader);
    for (unsigned i = 0; replica->term == leader->term; i++)
        CHECK(world, i < 1000 && io_sleep_ms(io, 1) == OK);
}

/* It is cut off just as it is handed the leadership, so no other replica learns of its term. */
STORY(a_replaced_voter_returns_with_a_later_term, 6)
{
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    struct host *voter = find_host(world, true);
    const struct meta_server *replica = voter->group->replicas[0];
    voter->is_mute = true;
    hand_leadership_to(io, world, voter);
    voter->offline = true;
    await_shape(io, world, 5, 0);
    CHECK(world, replica->term > leader_of(world)->group->leader->term);
    voter->offline = voter->is_mute = false;
    await_shape(io, world, 5, 0);
    CHECK(world, !has_files(io, voter));
    check_service(io, world);
}

/* Its drive fills up just as it is handed the leadership, so it can ask nobody for a vote. */
STORY(a_candidate_that_cannot_store_its_term_serves_and_is_replaced, 6)
{
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    struct host *voter = find_host(world, true);
    sim_set_fault(world->machine, &(struct sim_fault){.prefix = voter->drives[0].directory,
                                                      .full = true,
                                                      .copies_on_write = true});
    hand_leadership_to(io, world, voter);
    CHECK(world, create_bucket(io, voter, world->buckets++) == OK);
    await_shape(io, world, 5, 0);
    CHECK(world, !has_replica(voter));
    check_service(io, world);
}

/* A heartbeat that the leader sent in an earlier term arrives late. */
STORY(the_order_of_an_earlier_term_deletes_nothing, 5)
{
    found(io, world, FEATURE_LEVEL_9);
    await_shape(io, world, 5, 0);
    struct host *voter = find_host(world, true);
    const struct meta_server *replica = voter->group->replicas[0];
    uint64_t id = replica->options.replica_id;
    struct heartbeat late = {
        .word = {.host = leader_of(world)->id,
                 .term = replica->term - 1,
                 .leads = true,
                 .unwanted = id,
                 .replica_count = 1,
                 .replicas = {{.id = leader_of(world)->group->leader->options.replica_id}}},
        .flags = HEARTBEAT_CAPPED | HEARTBEAT_LISTED | HEARTBEAT_RETIRED};
    AUTO_VALUE(bytes) fields = {.max = 1024};
    AUTO_VALUE(bytes) reply = {.max = 1024};
    struct codec codec = codec_writer(&fields);
    heartbeat_walk(&codec, &late);
    CHECK(world, group_serve_heartbeat(io, voter->group, bytes_slice(&fields), &reply) == OK);
    await_shape(io, world, 5, 0);
    CHECK(world, group_replica(voter->group, id) != NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_hosts_can_be_lost_and_then_two_more),
        cmocka_unit_test(a_short_absence_or_a_restart_of_all_hosts_moves_nothing),
        cmocka_unit_test(voters_move_one_at_a_time_to_other_zones_and_off_a_full_drive),
        cmocka_unit_test(all_voters_can_leave_at_once),
        cmocka_unit_test(only_hosts_that_may_keep_a_replica_count),
        cmocka_unit_test(a_host_without_a_replica_talks_only_to_the_leader),
        cmocka_unit_test(a_host_without_a_replica_knows_that_the_quorum_is_lost),
        cmocka_unit_test(a_host_serves_while_it_copies_the_state_and_catches_up),
        cmocka_unit_test(a_read_does_not_wait_long_for_entries_that_no_leader_sends),
        cmocka_unit_test(a_replaced_voter_returns_with_a_later_term),
        cmocka_unit_test(a_candidate_that_cannot_store_its_term_serves_and_is_replaced),
        cmocka_unit_test(the_order_of_an_earlier_term_deletes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
