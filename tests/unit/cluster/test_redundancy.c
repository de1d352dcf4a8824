/* A group commits while a majority of its voters works, whatever is wrong with another replica and
 * wherever that is (I700, I701). */
#include "base/array.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "group_reconcile.h"
#include "host_world.h"
#include "meta/features.h"
#include "server_core.h"
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { RESUMES_S = 15, BODY_BYTES = 12000, POWER_CUTS = 16 };

/* --- observations --- */

static struct host *leader_of(struct world *world)
{
    EACH_HOST(world)
    {
        if (!host->offline && host->attached != NULL && group_leads(host->attached))
            return host;
    }
    return NULL;
}

static struct group_drive *drive_at(const struct host *host, uint32_t number)
{
    return host->attached->reconciler->drives[number];
}

static uint64_t id_at(const struct host *host, uint32_t number)
{
    const struct meta_server *server = drive_at(host, number)->server;
    return server != NULL ? server->options.replica_id : 0;
}

static struct raft_membership members_of(struct world *world)
{
    return *raft_membership_get(leader_of(world)->attached->leader->raft, NULL);
}

static uint32_t count_members(struct world *world)
{
    return members_of(world).voter_count + members_of(world).learner_count;
}

static void settle(struct io *io, struct world *world, unsigned seconds)
{
    uint64_t until_ns = io_now_ns(io) + seconds * IO_NS_PER_S;
    do {
        CHECK(world, io_now_ns(io) < until_ns);
        CHECK(world, io_sleep_ms(io, 100) == OK);
    } while (leader_of(world) == NULL || !leader_of(world)->attached->reconciler->settled);
}

/* The names in the drive's directory that begin with `prefix`. */
static unsigned count_names(struct io *io, const struct host *host, uint32_t number,
                            const char *prefix)
{
    AUTO_VALUE(bytes) names = {.max = 1 << 16};
    unsigned count = 0;
    CHECK(host->world, io_list_directory(io, host->drives[number].path, &names) == OK);
    TEXT_LIST_EACH (name, &names)
        count += strncmp(name, prefix, strlen(prefix)) == 0;
    return count;
}

/* --- objects --- */

static enum err put(struct io *io, struct host *host, uint32_t number, uint64_t until_ns)
{
    static const uint8_t body[BODY_BYTES];
    AUTO_STRING key = mem_format("key-%u", number);
    struct object_put object = {.bucket_id = host->world->bucket_id,
                                .key = slice_of_text(key),
                                .bytes = sizeof body,
                                .inline_bytes = slice_of(body, sizeof body)};
    (void)io_set_deadline(io, until_ns);
    enum err err = meta_object_put(io, host->client, &object, &(struct object_written){0});
    (void)io_set_deadline(io, UINT64_MAX);
    return err;
}

/* One more object, with the retries of a client. The error is the last one. */
static enum err write_within(struct io *io, struct host *host, unsigned seconds)
{
    uint64_t until_ns = io_now_ns(io) + seconds * IO_NS_PER_S;
    enum err err = put(io, host, host->world->acknowledged, until_ns);
    while (err != OK && io_now_ns(io) + IO_NS_PER_S < until_ns && io_sleep_ms(io, 100) == OK)
        err = put(io, host, host->world->acknowledged, until_ns);
    host->world->acknowledged += err == OK;
    return err;
}

static void check_objects(struct io *io, struct host *host)
{
    for (uint32_t i = 0; i < host->world->acknowledged; i++) {
        AUTO_STRING key = mem_format("key-%u", i);
        AUTO(object) object = NULL;
        CHECK(host->world, meta_object_find(io, host->client, host->world->bucket_id,
                                            slice_of_text(key), true, &object) == OK);
    }
}

static void begin(struct io *io, struct world *world, uint32_t drives)
{
    EACH_HOST(world)
    {
        host->drive_count = drives;
        host->is_alone = world->count == 1;
    }
    found(io, world, FEATURE_LEVEL_9);
    settle(io, world, PATIENCE_S);
    struct bucket bucket;
    CHECK(world, meta_bucket_create(io, world->hosts[1].client, SLICE_LITERAL("bucket"),
                                    SLICE_LITERAL("owner"), SLICE_LITERAL(""), &bucket) == OK);
    world->bucket_id = bucket.id;
    world->buckets++;
    CHECK(world, write_within(io, &world->hosts[1], 1) == OK);
    CHECK(world, io_sleep_ms(io, 2000) == OK); /* surplus replicas go */
}

static void set_fault(const struct host *host, uint32_t number, struct sim_fault fault)
{
    AUTO_STRING prefix = mem_format("%s/", host->drives[number].path);
    fault.prefix = prefix;
    sim_set_fault(host->world->machine, &fault);
}

/* --- a replica that cannot append --- */

static const struct layout {
    uint32_t hosts, drives;
} LAYOUTS[] = {{1, 1}, {1, 2}, {1, 3}, {2, 1}, {2, 2}, {2, 3}, {3, 1}, {3, 2}, {4, 1}, {5, 1}};

static const struct cause {
    const char *name;
    struct sim_fault fault;
    bool keeps_replica;
} CAUSES[] = {
    {"hang", {.latency_ns = 40 * IO_NS_PER_S}, true},
    {"full", {.full = true, .copies_on_write = true}, true},
    {"error", {.write_fails = true}, false},
};

/* A story takes no argument. */
static struct {
    const struct layout *layout;
    const struct cause *cause;
    uint32_t host, drive;
    unsigned voters, learners; /* that were struck */
} trial;

static bool is_replaced(struct world *world, uint64_t id, struct raft_membership before)
{
    struct raft_membership after = members_of(world);
    bool has_left = raft_membership_is_voter(&before, id) ? !raft_membership_is_voter(&after, id)
                                                          : !raft_membership_has(&after, id);
    return has_left && after.voter_count == before.voter_count &&
           (world->count == 4 || after.learner_count == before.learner_count);
}

static void strike(struct io *io, struct world *world)
{
    begin(io, world, trial.layout->drives);
    struct host *victim = &world->hosts[trial.host];
    uint64_t id = id_at(victim, trial.drive);
    if (id == 0)
        return;
    struct raft_membership before = members_of(world);
    bool votes = raft_membership_is_voter(&before, id);
    /* Its host has a drive to spare, or the vote can go to the fourth host. */
    bool has_spare_drive = trial.layout->drives > 1 && (world->count >= 3 || trial.host == 2);
    bool may_move = has_spare_drive || (world->count == 4 && votes);
    trial.voters += votes;
    trial.learners += !votes;
    set_fault(victim, trial.drive, trial.cause->fault);
    enum err err = write_within(io, leader_of(world), RESUMES_S);
    if (votes && before.voter_count == 1) {
        CHECK(world, err != OK);
        struct meta_voters voters;
        meta_group_voters(victim->attached, &voters);
        CHECK(world, !voters.current.of[0].runs || voters.current.of[0].is_full);
    } else {
        CHECK(world, err == OK);
        CHECK(world, io_sleep_ms(io, 20 * 1000) == OK);
        CHECK(world, write_within(io, leader_of(world), 1) == OK); /* it is not taken back */
        CHECK(world, !may_move || is_replaced(world, id, before));
    }
    sim_clear_faults(world->machine);
    if (!trial.cause->keeps_replica)
        return;
    CHECK(world, io_sleep_ms(io, 45 * 1000) == OK);
    settle(io, world, PATIENCE_S);
    CHECK(world, count_members(world) == before.voter_count + before.learner_count);
    struct raft_membership after = members_of(world);
    CHECK(world, may_move || raft_membership_has(&after, id));
    CHECK(world, write_within(io, victim, 1) == OK);
    check_objects(io, victim);
}

static void writes_resume_unless_the_only_voter_is_struck(void **state)
{
    (void)state;
    for (trial.cause = CAUSES; trial.cause < CAUSES + COUNT_OF(CAUSES); trial.cause++) {
        trial.voters = trial.learners = 0;
        for (trial.layout = LAYOUTS; trial.layout < LAYOUTS + COUNT_OF(LAYOUTS); trial.layout++) {
            for (uint32_t at = 0; at < trial.layout->hosts * trial.layout->drives; at++) {
                trial.host = 1 + at / trial.layout->drives;
                trial.drive = at % trial.layout->drives;
                print_message("%s, %u x %u, host %u, drive %u\n", trial.cause->name,
                              trial.layout->hosts, trial.layout->drives, trial.host, trial.drive);
                run_story(strike, trial.layout->hosts);
            }
        }
        assert_int_equal(trial.voters, 24);
        assert_int_equal(trial.learners, 6);
    }
}

/* --- a voter behind the start of the log --- */

static void outrun(struct io *io, struct world *world, uint64_t last_index)
{
    for (unsigned i = 0; i < 300; i++) /* more than is kept for an absent member */
        CHECK(world, write_within(io, &world->hosts[1], RESUMES_S) == OK);
    CHECK(world, io_sleep_ms(io, (SERVER_FLUSH_S + 5) * 1000) == OK);
    struct raft_status status;
    raft_status_get(drive_at(&world->hosts[1], 0)->server->raft, &status);
    CHECK(world, status.compacted_index > last_index);
}

/* The third host misses much. Returns the id of its voter. */
static uint64_t strand_third(struct io *io, struct world *world)
{
    struct host *third = &world->hosts[3];
    begin(io, world, 1);
    uint64_t id = id_at(third, 0);
    uint64_t last_index = drive_at(third, 0)->server->applied;
    stop(io, third);
    outrun(io, world, last_index + 10);
    return id;
}

static void lose_second(struct io *io, struct world *world)
{
    world->hosts[2].offline = true;
    stop(io, &world->hosts[2]);
    CHECK(world, write_within(io, &world->hosts[1], 5) != OK);
}

static void await_copying(struct io *io, const struct host *host)
{
    uint64_t until_ns = io_now_ns(io) + PATIENCE_S * IO_NS_PER_S;
    while (host->attached == NULL || !host->attached->reconciler->copying) {
        CHECK(host->world, io_now_ns(io) < until_ns);
        CHECK(host->world, io_sleep_ms(io, 1) == OK);
    }
}

/* Two hosts serve, with the three voters that there were. */
static void check_caught_up(struct io *io, struct world *world, unsigned seconds)
{
    struct host *third = &world->hosts[3];
    CHECK(world, write_within(io, &world->hosts[1], seconds) == OK);
    fiber_group_wait(io, &world->starting);
    struct raft_membership members = members_of(world);
    CHECK(world, members.voter_count == 3 && raft_membership_is_voter(&members, id_at(third, 0)));
    check_objects(io, third);
}

STORY(a_lagging_voter_completes_a_majority_and_keeps_its_vote, 3)
{
    struct host *third = &world->hosts[3];
    uint64_t id = strand_third(io, world);
    lose_second(io, world);
    start(io, third);
    await_copying(io, third);
    const struct meta_server *server = drive_at(third, 0)->server;
    struct raft_hard_state before = meta_log_group(server->log, 1)->hard_state;
    uint64_t boot = server->boot;
    CHECK(world, before.vote == id_at(&world->hosts[1], 0));
    while ((server = drive_at(third, 0)->server) == NULL || server->boot == boot)
        CHECK(world, io_sleep_ms(io, 1) == OK);
    struct raft_hard_state after = meta_log_group(server->log, 1)->hard_state;
    CHECK(world, id_at(third, 0) == id && after.term == before.term && after.vote == before.vote);
    check_caught_up(io, world, RESUMES_S);
    CHECK(world, io_sleep_ms(io, 5000) == OK);
    CHECK(world, count_names(io, third, 0, "meta.") == 0);
}

STORY(a_voter_counts_again_if_another_is_lost_during_its_copy, 3)
{
    struct host *third = &world->hosts[3];
    (void)strand_third(io, world);
    third->copy_ms = 2000;
    start(io, third);
    await_copying(io, third);
    world->hosts[2].offline = true;
    check_caught_up(io, world, PATIENCE_S);
}

static void leave_no_room(const struct host *host)
{
    AUTO_STRING prefix = mem_format("%s.restoring", host->drives[0].directory);
    sim_set_fault(host->world->machine, &(struct sim_fault){.prefix = prefix, .full = true});
}

STORY(a_voter_without_room_for_a_copy_stays_while_it_is_needed, 3)
{
    struct host *third = &world->hosts[3];
    uint64_t id = strand_third(io, world);
    lose_second(io, world);
    leave_no_room(third);
    start(io, third);
    CHECK(world, write_within(io, &world->hosts[1], 60) != OK && id_at(third, 0) == id);
    sim_clear_faults(world->machine);
    check_caught_up(io, world, 45);
}

STORY(a_voter_without_room_for_a_copy_is_replaced_by_a_majority, 3)
{
    struct host *third = &world->hosts[3];
    uint64_t id = strand_third(io, world);
    leave_no_room(third);
    start(io, third);
    fiber_group_wait(io, &world->starting);
    CHECK(world, io_sleep_ms(io, 20 * 1000) == OK);
    settle(io, world, PATIENCE_S);
    CHECK(world, id_at(third, 0) != id);
    check_caught_up(io, world, 1);
}

STORY(a_lagging_drive_completes_the_majority_of_a_single_host, 1)
{
    struct host *host = &world->hosts[1];
    begin(io, world, 3);
    uint64_t id = id_at(host, 2);
    uint64_t last_index = drive_at(host, 2)->server->applied;
    host->drives[2].is_absent = true;
    announce_drives(io, host);
    outrun(io, world, last_index + 10);
    host->drives[1].is_absent = true;
    announce_drives(io, host);
    CHECK(world, write_within(io, host, 5) != OK);
    host->drives[2].is_absent = false;
    announce_drives(io, host);
    CHECK(world, write_within(io, host, RESUMES_S) == OK && id_at(host, 2) == id);
    check_objects(io, host);
}

static void return_after_cut(struct io *io, struct world *world)
{
    struct host *third = &world->hosts[3];
    EACH_HOST(world)
    {
        if (host->group != NULL)
            stop(io, host);
    }
    start(io, third);
    start(io, &world->hosts[1]);
    fiber_group_wait(io, &world->starting);
    check_caught_up(io, world, RESUMES_S);
    world->hosts[2].offline = false;
    start(io, &world->hosts[2]);
    settle(io, world, PATIENCE_S);
    CHECK(world, io_sleep_ms(io, 5000) == OK);
    CHECK(world, count_names(io, third, 0, "meta.") == 0);
}

static void catch_up_until_cut(struct io *io, struct world *world)
{
    enum { SWITCH_EVENTS = 170 }; /* from the stop of the old replica until it is deleted */
    (void)strand_third(io, world);
    lose_second(io, world);
    start(io, &world->hosts[3]);
    await_copying(io, &world->hosts[3]);
    while (world->seed % 8 != 0 && drive_at(&world->hosts[3], 0)->server != NULL)
        CHECK(world, io_sleep_ms(io, 1) == OK);
    uint64_t share = SWITCH_EVENTS / POWER_CUTS;
    cut_power_after(world, world->seed % POWER_CUTS * share + sim_draw(world->sim, share),
                    return_after_cut);
    while (io_sleep_ms(io, 1000) == OK)
        continue;
}

static void a_power_cut_during_the_copy_loses_no_voter_and_no_write(void **state)
{
    (void)state;
    run_story_seeds(catch_up_until_cut, 3, POWER_CUTS);
}

/* --- the assertions of a group --- */

static void miscount_proposals(struct io *io, struct world *world)
{
    begin(io, world, 1);
    world->hosts[1].attached->outstanding_bytes++;
    CHECK(world, io_sleep_ms(io, 2 * RECONCILE_IDLE_MS) == OK);
}

static void forget_a_replica(struct io *io, struct world *world)
{
    begin(io, world, 3);
    drive_at(&world->hosts[1], 2)->server = NULL;
    drive_at(&world->hosts[1], 2)->usable = false;
    CHECK(world, io_sleep_ms(io, 2 * RECONCILE_IDLE_MS) == OK);
}

/* A failed CHECK aborts too, so the message has to name the function. */
static void assert_aborts_in(void (*story)(struct io *io, struct world *world),
                             const char *function)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    pid_t child = fork();
    if (child == 0) {
        if (setrlimit(RLIMIT_CORE, &(struct rlimit){0}) == 0 && dup2(ends[1], STDERR_FILENO) >= 0)
            run_story(story, 1);
        _exit(0);
    }
    close(ends[1]);
    char message[1 << 16] = "";
    size_t bytes = 0;
    for (ssize_t got; (got = read(ends[0], message + bytes, sizeof message - 1 - bytes)) > 0;)
        bytes += (size_t)got;
    close(ends[0]);
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGABRT);
    assert_non_null(strstr(message, function));
}

static void a_broken_invariant_of_a_group_ends_the_simulation(void **state)
{
    (void)state;
    assert_aborts_in(miscount_proposals, "assert_proposals_valid");
    assert_aborts_in(forget_a_replica, "assert_drives_valid");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_resume_unless_the_only_voter_is_struck),
        cmocka_unit_test(a_lagging_voter_completes_a_majority_and_keeps_its_vote),
        cmocka_unit_test(a_voter_counts_again_if_another_is_lost_during_its_copy),
        cmocka_unit_test(a_voter_without_room_for_a_copy_stays_while_it_is_needed),
        cmocka_unit_test(a_voter_without_room_for_a_copy_is_replaced_by_a_majority),
        cmocka_unit_test(a_lagging_drive_completes_the_majority_of_a_single_host),
        cmocka_unit_test(a_power_cut_during_the_copy_loses_no_voter_and_no_write),
        cmocka_unit_test(a_broken_invariant_of_a_group_ends_the_simulation),
    };
    log_set_level(getenv("SHALE_TEST") != NULL ? LOG_INFO : LOG_ERROR);
    cmocka_set_test_filter(getenv("SHALE_TEST")); /* NULL: all */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
