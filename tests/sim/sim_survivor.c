/* A running server loses the drives of its metadata quorum while clients write and read (I570).
 * Odd seeds add key ranges, a split in progress, packs and encryption.
 *
 * sim_survivor [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "meta/recovery.h"
#include "meta/survivor.h"
#include "sim_admin_call.h"
#include "sim_story_ranges.h"

#include <string.h>

enum { KEYS = 4, READERS = 3, PACKABLE = 4000, LOST_MAX = 2, HANG_S = 100 };
static const char *const keys[KEYS] = {"/bucket/a0", "/bucket/g1", "/bucket/p2", "/bucket/w1"};
static const char *const away[] = {"/away1", "/away2", "/away3", "/away4"};

enum fault { FAILS, IS_UNMOUNTED, HANGS };

/* Each key has one writer, which repeats a version until it is acknowledged. */
struct run {
    struct world *world;
    struct host *host;
    bool is_varied;
    uint64_t sent[KEYS];
    uint64_t seen[KEYS]; /* the newest version that was acknowledged or read */
    uint64_t reads, writes;
    unsigned clients, started;
    bool stops, must_read;
    bool lacks_parity; /* the remaining drives take only inline objects */
    uint32_t lost[LOST_MAX], lost_count;
};

static struct meta_commits commits;

static void configure(struct host *host, struct node_options *options)
{
    options->commits = &commits;
    if (host->world->seed % 2 == 1)
        options->pack = (struct pack_options){PACK_MODE_ALWAYS, .delay_s = 1, .bytes_min = 1000};
}

static uint64_t draw(const struct run *run, uint64_t bound)
{
    return sim_draw(run->world->sim, bound);
}

static uint64_t count_of(const struct run *run, const char *counter)
{
    return counter_value(metrics_counter(run->host->metrics, counter, NULL, ""));
}

/* --- clients --- */

static unsigned perform(struct io *io, const struct run *run, struct request request,
                        struct memory_exchange *memory)
{
    struct requester requester = {.sim = run->world->sim,
                                  .node = run->host->node,
                                  .at_once = true,
                                  .encrypts = run->is_varied};
    unsigned status = 0;
    request_perform(io, &requester, &request, memory, &status);
    return status;
}

static bool is_in_blocks(uint64_t version)
{
    return version % 4 == 0;
}

/* The caller frees the data. */
static struct slice content_of(uint64_t version)
{
    uint32_t bytes = is_in_blocks(version) ? 20000 : SMALL;
    uint8_t *data = mem_alloc(bytes + 8);
    body_fill_distinct(data, bytes, version);
    memcpy(data, &version, sizeof version);
    return slice_of(data, bytes);
}

static void write_key(struct io *io, struct run *run, unsigned key, uint64_t version)
{
    AUTO_VALUE(memory_exchange) memory;
    while (run->lacks_parity && is_in_blocks(version))
        version++;
    struct slice body = content_of(version);
    run->sent[key] = version;
    unsigned status = perform(io, run, (struct request){"PUT", keys[key], .body = body}, &memory);
    mem_free((void *)(uintptr_t)body.data);
    CHECK(run->world, status == 200 || status >= 500);
    if (status == 200 && run->seen[key] < version)
        run->seen[key] = version;
    run->writes += status == 200;
}

static bool read_key(struct io *io, struct run *run, unsigned key)
{
    AUTO_VALUE(memory_exchange) memory;
    uint64_t oldest = run->seen[key];
    uint64_t version = 0;
    unsigned status = perform(io, run, (struct request){"GET", .target = keys[key]}, &memory);
    CHECK(run->world, status == 200 || status >= 500 || (status == 404 && oldest == 0));
    if (status != 200)
        return status == 404; /* no write of it was acknowledged */
    memcpy(&version, memory.answer.data, sizeof version);
    CHECK(run->world, version >= oldest);
    CHECK(run->world, version <= run->sent[key]);
    struct slice body = content_of(version);
    CHECK(run->world, slice_equal(bytes_slice(&memory.answer), body));
    mem_free((void *)(uintptr_t)body.data);
    if (run->seen[key] < version)
        run->seen[key] = version;
    run->reads++;
    return true;
}

static void client_fiber(struct io *io, void *argument)
{
    struct run *run = argument;
    unsigned number = run->started++;
    while (!run->stops) {
        uint64_t begun_ns = io_now_ns(io);
        uint64_t writes = run->writes;
        bool must_read = run->must_read;
        if (number < KEYS)
            write_key(io, run, number, run->seen[number] + 1);
        else if (!read_key(io, run, (unsigned)draw(run, KEYS)) ||
                 io_now_ns(io) - begun_ns > 5 * SECOND_NS)
            CHECK(run->world, !must_read);
        (void)io_sleep_ms(io, draw(run, run->writes > writes ? 20 : 200)); /* never canceled */
    }
    run->clients--;
}

static void start_clients(struct run *run)
{
    run->stops = run->must_read = false;
    run->started = 0;
    for (run->clients = 0; run->clients < KEYS + READERS; run->clients++)
        CHECK(run->world, sim_spawn(run->host->machine, run->clients % 2, client_fiber, run) == OK);
}

static bool clients_ended(void *context)
{
    return ((const struct run *)context)->clients == 0;
}

static void stop_clients(struct run *run)
{
    run->stops = true;
    wait_until(run->world, clients_ended, run);
}

static enum err read_all(struct io *io, struct host *host, void *run)
{
    (void)host;
    for (unsigned key = 0; key < KEYS; key++) {
        if (!read_key(io, run, key))
            return ERR_IO;
    }
    return OK;
}

static void check_reads(struct run *run)
{
    struct host *host = run->host;
    CHECK(run->world, on(host, read_all, run) == OK);
    CHECK(run->world, call_s3_once(host, "GET", "/bucket/large", 2, LARGE) == 200);
    CHECK(run->world, call_s3_once(host, "GET", "/bucket/packed", 3, PACKABLE) == 200);
    CHECK(run->world, call_s3_once(host, "HEAD", "/bucket/small", 0, 0) == 200);
    CHECK(run->world, call_s3_once(host, "GET", "/bucket/absent", 0, 0) == 404);
    CHECK(run->world, call_s3_once(host, "GET", "/bucket?list-type=2", 0, 0) == 200);
    CHECK(run->world, call_s3_once(host, "GET", "/", 0, 0) == 200);
}

static void check_writes(struct run *run)
{
    CHECK(run->world, put(run->host, "/bucket/b", 4, run->lacks_parity ? SMALL : LARGE));
    CHECK(run->world, put(run->host, "/bucket/n", 5, SMALL));
    CHECK(run->world, put(run->host, "/bucket/z", 6, SMALL));
}

/* --- the operator --- */

struct command {
    const char *method, *target, *expected;
    unsigned status;
    bool says;
};

static enum err call_admin(struct io *io, struct host *host, void *argument)
{
    struct command *command = argument;
    AUTO_VALUE(admin_response)
    response = admin_call(io, host->node, host->metrics, command->method, command->target);
    char *text = json_dumps(response.body, 0);
    command->status = response.status;
    command->says = text != NULL && strstr(text, command->expected) != NULL;
    free(text);
    return OK;
}

static bool status_says(const struct run *run, const char *text)
{
    struct command command = {"GET", "/problems", .expected = text};
    return on(run->host, call_admin, &command) == OK && command.says;
}

static unsigned resume(const struct run *run)
{
    struct command command = {"POST", "/recovery/resume", .expected = ""};
    CHECK(run->world, on(run->host, call_admin, &command) == OK);
    return command.status;
}

static bool has_restarted(void *context)
{
    const struct host *host = context;
    return host->restarts > 0 && is_ready(context);
}

static void check_no_hold(const struct run *run)
{
    struct meta_recovery record;
    CHECK(run->world, on(run->host, find_record, &record) == OK);
    CHECK(run->world, !record.holds);
}

/* --- drives --- */

static enum err find_leader(struct io *io, struct host *host, void *out_drive)
{
    struct meta_group_status status;
    meta_group_status(io, node_meta(host->node), &status);
    for (uint32_t i = 0; i < status.replica_count; i++) {
        if (status.replicas[i].role == META_LEADER)
            *(uint32_t *)out_drive = i;
    }
    return status.leader != 0 ? OK : ERR_NOT_LEADER;
}

static uint32_t leading_drive(const struct run *run)
{
    uint32_t drive = 0;
    CHECK(run->world, on(run->host, find_leader, &drive) == OK);
    return drive;
}

static void hurt(const struct run *run, uint32_t drive, enum fault how)
{
    struct sim_fault fault = {.prefix = drives[drive],
                              .read_fails = how == FAILS,
                              .write_fails = how == FAILS,
                              .latency_ns = how == HANGS ? HANG_S * SECOND_NS : 0};
    if (how == IS_UNMOUNTED)
        CHECK(run->world, sim_move_directory(run->host->machine, drives[drive], away[drive]) == OK);
    else
        sim_set_fault(run->host->machine, &fault);
}

static void mount(const struct run *run, uint32_t drive)
{
    CHECK(run->world, sim_move_directory(run->host->machine, away[drive], drives[drive]) == OK);
}

static void bring_back(const struct run *run, enum fault how)
{
    sim_clear_faults(run->host->machine);
    for (uint32_t i = 0; how == IS_UNMOUNTED && i < run->lost_count; i++)
        mount(run, run->lost[i]);
}

static enum err replace_drives(struct io *io, struct host *host, void *argument)
{
    const struct run *run = argument;
    sim_clear_faults(host->machine);
    for (uint32_t i = 0; i < run->lost_count; i++) {
        uint32_t drive = run->lost[i];
        (void)sim_move_directory(host->machine, drives[drive], away[drive]); /* or it is there */
        TRY(io_make_directory(io, drives[drive]));
    }
    return io_sync_directory(io, "/");
}

static void restart_repaired(const struct run *run)
{
    sim_clear_faults(run->host->machine);
    run->host->stopping = true;
    wait_until(run->world, has_ended, run->host);
    start(run->host);
    wait_until(run->world, is_ready, run->host);
}

/* --- the stories --- */

static struct run begin(struct world *world)
{
    struct run run = {.world = world, .host = &world->hosts[0], .is_varied = world->seed % 2 == 1};
    if (run.is_varied)
        split_at(run.host, "m");
    CHECK(world, put(run.host, "/bucket/packed", 3, PACKABLE));
    for (unsigned i = 0; run.is_varied && count_of(&run, "shale_packed_objects_total") == 0; i++) {
        CHECK(world, i < PATIENCE_S);
        pass_time(world, SECOND_NS);
    }
    return run;
}

static void slow_down_survivors(const struct run *run, uint64_t one_in)
{
    for (uint32_t i = 0; i < run->world->drive_count; i++) {
        AUTO_STRING log = mem_format("%s/meta/log", drives[i]);
        struct sim_fault lags = {.prefix = log, .latency_ns = SECOND_NS / 2};
        if (i != run->lost[0] && i != run->lost[1] && draw(run, one_in) == 0)
            sim_set_fault(run->host->machine, &lags);
    }
}

/* Of two drives the voter's, and of four any two. Returns with reads served and writes refused. */
static void lose_quorum(struct run *run, enum fault how)
{
    struct world *world = run->world;
    bool has_two = world->drive_count == 2;
    run->lost_count = has_two ? 1 : 2;
    run->lost[0] = has_two ? leading_drive(run) : (uint32_t)draw(run, 4);
    run->lost[1] = (run->lost[0] + 1 + (uint32_t)draw(run, 3)) % 4;
    /* A log that falls behind just before the loss leaves a survivor with unapplied entries. */
    bool lags_late = !has_two && draw(run, 2) == 0;
    if (!has_two && !lags_late)
        slow_down_survivors(run, 3);
    start_clients(run);
    pass_time(world, SECOND_NS / 2);
    if (lags_late) {
        slow_down_survivors(run, 2);
        pass_time(world, SECOND_NS / 8);
    }
    if (!has_two)
        hurt(run, run->lost[1], how);
    if (!has_two && !lags_late && draw(run, 2) == 0)
        pass_time(world, draw(run, 3 * SECOND_NS));
    if (run->is_varied && (has_two || how != HANGS))
        begin_split_at(run->host, draw(run, 2) == 0 ? "f" : "t");
    pass_time(world, lags_late ? 0 : draw(run, SECOND_NS >> draw(run, 8)));
    hurt(run, run->lost[0], how);

    pass_time(world, (how == FAILS ? 3 : 35) * SECOND_NS); /* until the server has noticed */
    uint64_t reads = run->reads, writes = run->writes;
    run->must_read = true;
    pass_time(world, 15 * SECOND_NS);
    CHECK(world, run->reads > reads);
    CHECK(world, run->writes == writes);
    check_reads(run);
    uint64_t begun_ns = sim_now_ns(world->sim);
    CHECK(world, call_s3_once(run->host, "PUT", "/bucket/b", 4, SMALL) == 503);
    CHECK(world, call_s3_once(run->host, "DELETE", "/bucket/small", 0, 0) == 503);
    CHECK(world, sim_now_ns(world->sim) - begun_ns < SECOND_NS);
    CHECK(world, status_says(run, "shale admin recovery resume"));
}

static void verify(void *run)
{
    check_reads(run);
}

static void resume_after(struct world *world, enum fault how)
{
    struct run run = begin(world);
    CHECK(world, resume(&run) == 409);
    lose_quorum(&run, how);
    if (how == HANGS) {
        CHECK(world, resume(&run) == 409);
        for (uint32_t i = 0; i < run.lost_count; i++)
            hurt(&run, run.lost[i], FAILS);
        run.must_read = false; /* the drives answer what they were asked before */
        pass_time(world, (HANG_S + 30) * SECOND_NS);
    }
    enum { RETURN, ARE_REPLACED_BEFORE, ARE_REPLACED_AFTER } fate = world->seed / 2 % 3;
    if (fate == ARE_REPLACED_BEFORE)
        CHECK(world, on(run.host, replace_drives, &run) == OK);
    pass_time(world, draw(&run, 10 * SECOND_NS));
    stop_clients(&run);
    CHECK(world, resume(&run) == 200);
    wait_until(world, has_restarted, run.host);
    check_no_hold(&run);
    check_reads(&run);
    run.lacks_parity = fate != ARE_REPLACED_BEFORE;
    check_writes(&run);
    start_clients(&run);
    pass_time(world, SECOND_NS);
    if (fate == RETURN)
        bring_back(&run, how);
    if (fate == ARE_REPLACED_AFTER)
        CHECK(world, on(run.host, replace_drives, &run) == OK);
    pass_time(world, 3 * SECOND_NS);
    stop_clients(&run);
    world_end(world, verify, &run);
}

static void the_voter_fails(struct world *world)
{
    resume_after(world, FAILS);
}

static void the_voter_is_unmounted(struct world *world)
{
    resume_after(world, IS_UNMOUNTED);
}

static void the_voter_hangs(struct world *world)
{
    resume_after(world, HANGS);
}

static void half_fail(struct world *world)
{
    resume_after(world, FAILS);
}

static void half_are_unmounted(struct world *world)
{
    resume_after(world, IS_UNMOUNTED);
}

static void half_hang(struct world *world)
{
    resume_after(world, HANGS);
}

static void a_returning_voter_needs_no_command(struct world *world)
{
    struct run run = begin(world);
    enum fault how = world->seed / 2 % 2 == 0 ? HANGS : IS_UNMOUNTED;
    lose_quorum(&run, how);
    run.must_read = false; /* an election follows */
    bring_back(&run, how);
    for (uint64_t writes = run.writes, i = 0; run.writes < writes + 50; i++) {
        CHECK(world, i < 2 * HANG_S);
        pass_time(world, SECOND_NS);
    }
    stop_clients(&run);
    check_writes(&run);
    CHECK(world, run.host->restarts == 0);
    pass_time(world, HANG_S * SECOND_NS); /* an operation that still hangs keeps its drive locked */
    world_end(world, verify, &run);
}

static void half_return_and_need_no_command(struct world *world)
{
    a_returning_voter_needs_no_command(world);
}

static void await_writes(struct run *run, unsigned seconds_max)
{
    for (uint64_t writes = run->writes, i = 0; run->writes < writes + 20; i++) {
        CHECK(run->world, i < seconds_max);
        pass_time(run->world, SECOND_NS);
    }
}

static void an_outdated_learner_serves_nothing(struct world *world)
{
    struct run run = begin(world);
    uint32_t voter = leading_drive(&run);
    run.lacks_parity = true;
    start_clients(&run);
    await_writes(&run, 5);
    hurt(&run, 1 - voter, IS_UNMOUNTED);
    for (unsigned i = 0; !status_says(&run, "drive_failed"); i++) {
        CHECK(world, i < PATIENCE_S);
        pass_time(world, SECOND_NS);
    }
    await_writes(&run, 5);
    await_writes(&run, 5);
    hurt(&run, voter, FAILS);
    pass_time(world, 3 * SECOND_NS);
    mount(&run, 1 - voter);
    uint64_t reads = run.reads;
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, run.reads == reads);
    CHECK(world, status_says(&run, "so reads fail too"));
    CHECK(world, resume(&run) == 409);
    stop_clients(&run);
    restart_repaired(&run);
    world_end(world, verify, &run);
}

static void a_hanging_learner_does_not_stop_writes(struct world *world)
{
    struct run run = begin(world);
    run.lacks_parity = true;
    start_clients(&run);
    await_writes(&run, 5);
    hurt(&run, 1 - leading_drive(&run), HANGS);
    await_writes(&run, 35);
    stop_clients(&run);
    sim_clear_faults(run.host->machine);
    pass_time(world, (HANG_S + 30) * SECOND_NS);
    lose_quorum(&run, FAILS); /* the learner has been rebuilt */
    stop_clients(&run);
    restart_repaired(&run);
    world_end(world, verify, &run);
}

/* The restart would fail, and end the reads too. */
static void a_loss_beyond_parity_is_not_resumed(struct world *world)
{
    struct run run = begin(world);
    pass_time(world, SECOND_NS);
    hurt(&run, 0, FAILS);
    hurt(&run, 1, FAILS);
    pass_time(world, 35 * SECOND_NS);
    CHECK(world, !status_says(&run, "recovery resume"));
    CHECK(world, resume(&run) == 409);
    CHECK(world, call_s3_once(run.host, "GET", "/bucket?list-type=2", 0, 0) == 200);
    restart_repaired(&run);
    world_end(world, NULL, NULL);
}

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        CONFIGURED_STORY(the_voter_fails, 1, 2, 2, configure),
        CONFIGURED_STORY(the_voter_is_unmounted, 1, 2, 2, configure),
        CONFIGURED_STORY(the_voter_hangs, 1, 2, 2, configure),
        CONFIGURED_STORY(half_fail, 1, 4, 2, configure),
        CONFIGURED_STORY(half_are_unmounted, 1, 4, 2, configure),
        CONFIGURED_STORY(half_hang, 1, 4, 2, configure),
        CONFIGURED_STORY(a_returning_voter_needs_no_command, 1, 2, 2, configure),
        CONFIGURED_STORY(half_return_and_need_no_command, 1, 4, 2, configure),
        CONFIGURED_STORY(an_outdated_learner_serves_nothing, 1, 2, 2, configure),
        CONFIGURED_STORY(a_hanging_learner_does_not_stop_writes, 1, 2, 2, configure),
        CONFIGURED_STORY(a_loss_beyond_parity_is_not_resumed, 1, 3, 2, configure),
    };
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
