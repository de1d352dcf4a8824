/* A recovery loses only what no surviving replica, log or backup has (I134, I135), and judges the
 * register by its acceptors.
 *
 * sim_sources [FIRST_SEED [SEEDS [STORY]]] */
#include "backup_runner.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "meta/voters.h"
#include "node/fencing.h"
#include "node/health.h"
#include "node/recover.h"
#include "sim_story_ranges.h"

#include <inttypes.h>
#include <stdio.h>

#define BACKUPS "/backups"
#define PASSPHRASE "correct horse battery staple"
enum { LATE = 6, COMMAND_S_MAX = 600, NAMES_BYTES_MAX = 1 << 16, SEGMENT_BYTES = 4 << 20 };

/* --- hosts --- */

static void stop(struct host *host)
{
    cut_power(host);
    host->node = NULL;
}

static void stop_all(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        stop(&world->hosts[i]);
}

static void start_all(struct world *world)
{
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
}

static enum err remove_tree(struct io *io, struct host *host, void *path)
{
    (void)host;
    TRY(io_remove_tree(io, path));
    return io_sync_parent(io, path);
}

/* Its log remains. */
static void lose_store(struct host *host, const char *replica)
{
    struct kv_provider *kv = kv_memory_provider(host->stores);
    CHECK(host->world, kv->copy(kv, "/nothing", replica) == ERR_NOT_FOUND);
}

/* --- objects --- */

static void put_late(struct host *host, char prefix)
{
    for (unsigned i = 0; i < LATE; i++) {
        AUTO_STRING target = mem_format("/bucket/%c-late-%u", prefix, i);
        CHECK(host->world, put(host, target, 10 + i, SMALL));
        pass_time(host->world, SECOND_NS / 10); /* so that each has a write of its own */
    }
}

/* The first `count` exist, and no others. */
static void expect_late(struct host *host, char prefix, unsigned count)
{
    for (unsigned i = 0; i < LATE; i++) {
        AUTO_STRING target = mem_format("/bucket/%c-late-%u", prefix, i);
        CHECK(host->world, i < count ? has(host, target, 10 + i, SMALL) : lacks(host, target));
    }
}

struct damage {
    const char *replica, *key;
    bool is_unreadable; /* otherwise a bit is flipped */
};

static enum err damage_entry(struct io *io, struct host *host, void *argument)
{
    const struct damage *damage = argument;
    AUTO_STRING directory = mem_format("%s/log", damage->replica);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    AUTO(buf) buf = buf_new(SEGMENT_BYTES);
    TRY(io_list_directory(io, directory, &names));
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s", directory, name);
        AUTO(file) file = NULL;
        size_t bytes = 0;
        TRY(io_open(io, path, 0, &file));
        TRY(io_read(io, file, buf, 0, SEGMENT_BYTES, 0, &bytes));
        const uint8_t *found = memmem(buf->data, bytes, damage->key, strlen(damage->key));
        if (found == NULL)
            continue;
        uint64_t at = (uint64_t)(found - buf->data);
        if (!damage->is_unreadable)
            return sim_flip_bit(host->machine, path, 8 * at);
        sim_set_fault(host->machine,
                      &(struct sim_fault){.prefix = path, .bad_from = at, .bad_to = at + 1});
        return OK;
    }
    return ERR_NOT_FOUND;
}

static void damage_late(struct host *host, const char *replica, char prefix, unsigned number)
{
    AUTO_STRING key = mem_format("%c-late-%u", prefix, number);
    CHECK(host->world, on(host, damage_entry, &(struct damage){replica, key, false}) == OK);
}

static char *replica_of_key(struct host *host, const char *key)
{
    return mem_format("/d1/ranges/%016" PRIx64 "/meta", group_of_key(host, key));
}

/* --- backups --- */

static enum err take_backup(struct io *io, struct host *host, void *argument)
{
    char cause[BACKUP_CAUSE_BYTES];
    struct backup_runner *runner = node_backup(host->node);
    struct backup_plan plan = {.destination = {.location = BACKUPS},
                               .passphrase = SLICE_LITERAL(PASSPHRASE),
                               .interval_s = 3600,
                               .keep = 2,
                               .cost_log2 = 1};
    struct backup_view view = {0};
    uint64_t number = 0;
    (void)argument;
    (void)io_set_deadline(io, UINT64_MAX);
    TRY(io_make_directory(io, BACKUPS));
    TRY(io_sync_parent(io, BACKUPS));
    TRY(backup_runner_configure(io, runner, &plan, cause));
    TRY(backup_runner_request(io, runner, &number));
    while (view.status.served < number || view.status.failure.count > 0) {
        TRY(io_sleep_ms(io, 100));
        TRY(backup_runner_view(io, runner, &view));
    }
    return OK;
}

/* --- shale recover --- */

struct command {
    struct recover_options options;
    struct bytes said;
    struct recover_outcome outcome;
};

static void command_deinit(struct command *command)
{
    bytes_deinit(&command->said);
}

static bool has_said(const struct command *command, const char *text)
{
    return memmem(command->said.data, command->said.bytes, text, strlen(text)) != NULL;
}

static void note_line(void *command, bool is_error, const char *line)
{
    (void)is_error;
    log_info("operator: %s", line);
    bytes_append_format(&((struct command *)command)->said, "%s\n", line);
}

static bool find_backup_access(void *context, const char *location, struct backup_access *out)
{
    (void)context;
    snprintf(out->destination.location, sizeof out->destination.location, "%s", location);
    snprintf(out->passphrase, sizeof out->passphrase, PASSPHRASE);
    return true;
}

static enum err command_fiber(struct io *io, struct host *host, void *argument)
{
    struct command *command = argument;
    const struct world *world = host->world;
    struct host_list list = {.count = world->host_count};
    for (uint32_t i = 0; i < list.count; i++)
        snprintf(list.hosts[i], sizeof list.hosts[i], "%s:9100", world->hosts[i].name);
    struct recover_options options = command->options;
    options.hosts = &list;
    options.secret = SLICE_LITERAL(STORY_SECRET);
    options.plain = true;
    options.find_backup_access = find_backup_access;
    options.report = note_line;
    options.context = command;
    struct recover_drives own = {
        .directories = drives, .count = world->drive_count, .kv = kv_memory_provider(host->stores)};
    (void)io_set_deadline(io, UINT64_MAX);
    return host->is_gateway ? recover_run(io, &options, &command->outcome)
                            : recover_run_on_drives(io, &options, &own, &command->outcome);
}

static bool is_done(void *task)
{
    return ((const struct task *)task)->done;
}

static enum err run_command(struct world *world, struct command *command)
{
    struct task task = {.host = world->host_count > 1 ? &world->gateways[0] : &world->hosts[0],
                        .run = command_fiber,
                        .argument = command};
    command->said.max = 1 << 20;
    task_begin(&task);
    CHECK(world,
          sim_run(world->sim, is_done, &task, sim_now_ns(world->sim) + COMMAND_S_MAX * SECOND_NS));
    return task.err;
}

/* The report must contain `expected`. */
static void recover_all(struct world *world, const char *backups, const char *expected)
{
    AUTO_VALUE(command) command = {.options = {.accepts_loss = true, .backup_location = backups}};
    CHECK(world, run_command(world, &command) == OK);
    CHECK(world, has_said(&command, expected) && !has_said(&command, "warning"));
    CHECK(world, command.outcome.unreadable + command.outcome.unknown == 0);
}

/* --- stories --- */

/* No log has a run of more than two of the entries. */
static void logs_that_are_damaged_at_different_entries_are_combined(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "m");
    AUTO_STRING range = replica_of_key(first, "m");
    put_late(first, 'c');
    put_late(first, 'p');
    stop_all(world);
    for (unsigned i = 0; i < LATE; i++) {
        damage_late(&world->hosts[(i + world->seed) % 3], replicas[0], 'c', i);
        damage_late(&world->hosts[(i + world->seed) % 3], range, 'p', i);
    }
    start_all(world);

    recover_all(world, NULL, "adds:");
    expect_late(first, 'c', LATE);
    expect_late(first, 'p', LATE);
    CHECK(world, has(first, "/bucket/large", 2, LARGE) && put(first, "/bucket/new", 3, LARGE));
}

static void entries_after_one_that_every_log_has_lost_are_not_applied(struct world *world)
{
    struct host *first = &world->hosts[0];
    put_late(first, 'c');
    stop_all(world);
    for (unsigned i = 0; i < 3; i++) {
        damage_late(&world->hosts[i], replicas[0], 'c', i);
        damage_late(&world->hosts[i], replicas[0], 'c', 4);
    }
    start_all(world);

    recover_all(world, NULL, "adds:");
    expect_late(first, 'c', 4);
}

/* The source runs and is intact, but has missed the entries. The others have lost their stores. */
static void a_lagging_replica_takes_entries_from_other_logs(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "m");
    AUTO_STRING range = replica_of_key(first, "m");
    stop(&world->hosts[2]);
    put_late(first, 'c');
    put_late(first, 'p');
    stop_all(world);
    for (unsigned i = 0; i < 2; i++) {
        lose_store(&world->hosts[i], replicas[0]);
        lose_store(&world->hosts[i], range);
    }
    start_all(world);

    recover_all(world, NULL, "adds:");
    expect_late(first, 'c', LATE);
    expect_late(first, 'p', LATE);
}

/* With an odd seed, the child of the split is lost, and only the root's logs have its keys. */
static void the_entries_that_are_added_can_include_a_split(struct world *world)
{
    struct host *first = &world->hosts[0];
    stop(&world->hosts[2]);
    put_late(first, 'p');
    begin_split_at(first, "m");
    wait_for_ranges(first, 2);
    put_late(first, 'c');
    CHECK(world, put(first, "/bucket/x", 3, SMALL));
    stop_all(world);
    for (unsigned i = 0; i < 2; i++) {
        lose_store(&world->hosts[i], replicas[0]);
        if (world->seed % 2 == 1)
            CHECK(world, on(&world->hosts[i], remove_ranges, NULL) == OK);
    }
    start_all(world);

    recover_all(world, NULL, "adds:");
    expect_late(first, 'c', LATE);
    expect_late(first, 'p', LATE);
    CHECK(world, count_ranges(first) == 2 && has(first, "/bucket/small", 1, SMALL));
    CHECK(world, world->seed % 2 == 1 || has(first, "/bucket/x", 3, SMALL));
}

static void a_backup_is_continued_by_the_logs(struct world *world)
{
    struct host *first = &world->hosts[0];
    split_at(first, "m");
    AUTO_STRING range = replica_of_key(first, "m");
    CHECK(world, on(first, take_backup, NULL) == OK);
    put_late(first, 'c');
    put_late(first, 'p');
    CHECK(world, put(first, "/bucket/d", 3, LARGE) && put(first, "/bucket/x", 4, LARGE));
    stop_all(world);
    for (unsigned i = 0; i < 3; i++) {
        lose_store(&world->hosts[i], replicas[0]);
        lose_store(&world->hosts[i], range);
    }
    start_all(world);

    recover_all(world, BACKUPS, "source: the backup");
    expect_late(first, 'c', LATE);
    expect_late(first, 'p', LATE);
    CHECK(world, has(first, "/bucket/d", 3, LARGE) && has(first, "/bucket/x", 4, LARGE));
}

/* Nothing is damaged, and the root serves. The backup is older than the split. */
static void the_log_of_the_parent_takes_a_lost_range_up_to_its_split(struct world *world)
{
    struct host *first = &world->hosts[0];
    CHECK(world, on(first, take_backup, NULL) == OK);
    put_late(first, 'p');
    split_at(first, "m");
    CHECK(world, call_s3(first, "DELETE", "/bucket/large", 0, 0) == 204);
    put_late(first, 'c');
    stop_all(world);
    for (unsigned i = 0; i < 3; i++)
        CHECK(world, on(&world->hosts[i], remove_ranges, NULL) == OK);
    start_all(world);

    recover_all(world, BACKUPS, "source: the backup");
    expect_late(first, 'c', LATE);
    expect_late(first, 'p', LATE);
    CHECK(world, has(first, "/bucket/small", 1, SMALL) && lacks(first, "/bucket/large"));
}

static void the_logs_of_a_stopped_host_are_combined(struct world *world)
{
    struct host *host = &world->hosts[0];
    put_late(host, 'c');
    stop(host);
    damage_late(host, replicas[0], 'c', 1);
    CHECK(world, on(host, damage_entry, &(struct damage){replicas[1], "c-late-3", true}) == OK);
    damage_late(host, replicas[0], 'c', 4);

    recover_all(world, NULL, "adds:");
    sim_clear_faults(host->machine);
    start(host);
    expect_late(host, 'c', LATE);
}

/* The second drive has an intact replica from before the writes. The first has lost their entries,
 * but its store has them. */
static void a_damaged_replica_is_preferred_to_an_older_intact_one(struct world *world)
{
    struct host *host = &world->hosts[0];
    struct kv_provider *kv = kv_memory_provider(host->stores);
    stop(host);
    CHECK(world, sim_copy_directory(host->machine, replicas[1], host->machine, "/saved") == OK);
    CHECK(world, kv->copy(kv, replicas[1], "/saved") == OK);
    start(host);
    put_late(host, 'c');
    host->stopping = true;
    wait_until(world, has_ended, host);
    damage_late(host, replicas[0], 'c', 0);
    CHECK(world, on(host, remove_tree, (char[]){"/d2/meta"}) == OK);
    CHECK(world, sim_move_directory(host->machine, "/saved", replicas[1]) == OK);
    CHECK(world, kv->copy(kv, "/saved", replicas[1]) == OK);

    recover_all(world, NULL, "the damaged replica");
    start(host);
    expect_late(host, 'c', LATE);
}

/* The root misses a write, the backup that has it, and two splits. It adopts both ranges and keeps
 * its rows for the one that is lost. Before that is recovered, the root is recovered again. */
static void rows_that_a_root_has_kept_stay_older_than_the_backup(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    stop(last);
    CHECK(world, put(first, "/bucket/x", 3, SMALL) && on(first, take_backup, NULL) == OK);
    begin_split_at(first, "c");
    wait_for_ranges(first, 2);
    begin_split_at(first, "m");
    wait_for_ranges(first, 3);
    AUTO_STRING lost = mem_format("/d1/ranges/%016" PRIx64, group_of_key(first, "m"));
    stop_all(world);
    for (unsigned i = 0; i < 2; i++)
        CHECK(world, on(&world->hosts[i], remove_tree, lost) == OK);
    for (unsigned round = 0; round < 2; round++) {
        CHECK(world, on(last, recover, NULL) == OK);
        start_all(world);
        wait_until(world, is_united, world);
        pass_time(world, 20 * SECOND_NS); /* the root regains its voters */
        stop_all(world);
    }
    start_all(world);

    recover_all(world, BACKUPS, "source: the backup");
    CHECK(world, has(first, "/bucket/x", 3, SMALL) && has(first, "/bucket/small", 1, SMALL));
}

/* Moving a directory onto itself shows whether it exists, and syncs its parent. */
static bool lacks_root(void *context)
{
    struct sim_machine *machine = ((struct host *)context)->machine;
    return sim_move_directory(machine, replicas[0], replicas[0]) != OK &&
           sim_move_directory(machine, "/d1/meta.restoring", "/d1/meta.restoring") == OK;
}

static enum err find_old_root(struct io *io, struct host *host, void *argument)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    (void)host, (void)argument;
    TRY(io_list_directory(io, drives[0], &names));
    TEXT_LIST_EACH (name, &names) {
        if (strstr(name, "meta.old-") != NULL)
            return OK;
    }
    return ERR_NOT_FOUND;
}

/* The store is ahead of the log, so the recovery builds a new replica. The power fails when the
 * old one has just lost its name. */
static void interrupt_replacement(struct host *host)
{
    struct task task = {.host = host, .run = recover};
    put_late(host, 'c');
    host->stopping = true;
    wait_until(host->world, has_ended, host);
    damage_late(host, replicas[0], 'c', 0);
    task_begin(&task);
    wait_until(host->world, lacks_root, host);
    stop(host);
}

static void expect_replacement(struct host *host)
{
    start(host);
    expect_late(host, 'c', LATE);
    CHECK(host->world, put(host, "/bucket/new", 3, LARGE) && on(host, find_old_root, NULL) == OK);
    CHECK(host->world, gauge_of(host, "shale_meta_incarnation") == 1);
}

static void an_interrupted_replacement_is_completed_by_the_start(struct world *world)
{
    interrupt_replacement(&world->hosts[0]);
    expect_replacement(&world->hosts[0]);
}

static void an_interrupted_replacement_is_completed_by_the_command(struct world *world)
{
    interrupt_replacement(&world->hosts[0]);
    if (world->seed % 2 == 0)
        CHECK(world, on(&world->hosts[0], recover, NULL) == ERR_EXISTS);
    else
        recover_all(world, NULL, "unchanged: 1 range");
    expect_replacement(&world->hosts[0]);
}

struct going_back {
    const char *former;
    bool accept_loss, dry_run;
};

static enum err go_back(struct io *io, struct host *host, void *argument)
{
    const struct going_back *how = argument;
    struct meta_recover_options options = {.directories = replicas,
                                           .count = host->world->drive_count,
                                           .kv = kv_memory_provider(host->stores),
                                           .former = how->former,
                                           .accept_loss = how->accept_loss,
                                           .dry_run = how->dry_run};
    return meta_recover(io, &options);
}

static enum err find_superseded(struct io *io, struct host *host, void *out_path)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    (void)host;
    TRY(io_list_directory(io, drives[0], &names));
    TEXT_LIST_EACH (name, &names) {
        if (strstr(name, "meta.superseded-") != NULL) {
            *(char **)out_path = mem_format("%s/%s/", drives[0], name);
            return OK;
        }
    }
    return ERR_NOT_FOUND;
}

static void a_superseded_root_can_be_recovered_from_its_directory(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    AUTO_STRING former = NULL;
    stop(last);
    CHECK(world, put(first, "/bucket/x", 3, SMALL));
    stop_all(world);
    CHECK(world, on(last, recover, NULL) == OK);
    start_all(world);
    wait_until(world, is_united, world);
    CHECK(world, lacks(first, "/bucket/x") && put(first, "/bucket/y", 4, SMALL));
    pass_time(world, 20 * SECOND_NS);
    stop_all(world);
    CHECK(world, on(first, find_superseded, (void *)&former) == OK);

    CHECK(world, on(first, go_back, &(struct going_back){replicas[0], true, false}) == ERR_INVALID);
    CHECK(world, on(last, go_back, &(struct going_back){former, true, false}) == ERR_INVALID);
    CHECK(world,
          on(first, go_back, &(struct going_back){former, false, false}) == ERR_PRECONDITION);
    CHECK(world, on(first, go_back, &(struct going_back){former, true, true}) == OK);
    CHECK(world, on(first, go_back, &(struct going_back){former, true, false}) == OK);
    start_all(world);
    wait_until(world, is_united, world);
    CHECK(world, has(last, "/bucket/x", 3, SMALL) && lacks(last, "/bucket/y"));
    CHECK(world, has_superseded_replica(first));
}

static void a_superseded_root_returns_with_its_ranges(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    AUTO_STRING former = NULL;
    stop(last);
    begin_split_at(first, "m");
    wait_for_ranges(first, 2);
    CHECK(world, put(first, "/bucket/x", 3, SMALL));
    stop_all(world);
    CHECK(world, on(last, recover, NULL) == OK);
    start(last);
    CHECK(world, put(last, "/bucket/x", 4, SMALL));
    start(first);
    start(&world->hosts[1]);
    wait_until_aside(first, 1);
    wait_until_aside(&world->hosts[1], 1);
    stop_all(world);

    CHECK(world, on(first, find_superseded, (void *)&former) == OK);
    CHECK(world, on(first, go_back, &(struct going_back){former, true, false}) == OK);
    start_all(world);
    wait_until(world, is_united, world);
    recover_all(world, NULL, "replica of range 2");
    CHECK(world, has(last, "/bucket/x", 3, SMALL) && has(last, "/bucket/small", 1, SMALL));
}

static void note_meta_line(void *command, const char *line)
{
    note_line(command, false, line);
}

static enum err recover_without_adoption(struct io *io, struct host *host, void *said)
{
    struct meta_recover_options options = {.directories = replicas,
                                           .count = host->world->drive_count,
                                           .kv = kv_memory_provider(host->stores),
                                           .accept_loss = true,
                                           .lacks_adoption = true,
                                           .dry_run = true,
                                           .report = note_meta_line,
                                           .context = said};
    return meta_recover(io, &options);
}

static void a_root_that_cannot_adopt_ranges_is_not_recovered_silently(struct world *world)
{
    struct host *first = &world->hosts[0];
    struct host *last = &world->hosts[2];
    AUTO_VALUE(command) warned = {.said = {.max = NAMES_BYTES_MAX}};
    AUTO_VALUE(command) refused = {.said = {.max = NAMES_BYTES_MAX}};
    stop(last);
    begin_split_at(first, "m");
    wait_for_ranges(first, 2);
    stop_all(world);
    CHECK(world, on(last, recover_without_adoption, &warned) == OK);
    CHECK(world, has_said(&warned, "`shale recover` keeps them"));
    CHECK(world, on(first, recover_without_adoption, &refused) == ERR_UNSUPPORTED);
    CHECK(world, has_said(&refused, "run `shale recover`"));
    start_all(world);
    wait_until(world, is_united, world);
}

struct roles {
    bool is_fenced, votes, leads;
};

static enum err find_roles(struct io *io, struct host *host, void *argument)
{
    struct roles *roles = argument;
    struct meta_voters voters;
    struct meta_group_status status;
    meta_group_voters(node_meta(host->node), &voters);
    meta_group_status(io, node_meta(host->node), &status);
    *roles = (struct roles){.is_fenced = node_fencing(io, host->node).is_fenced};
    for (uint32_t i = 0; i < voters.current.count; i++)
        roles->votes |= voters.current.of[i].host == 0;
    for (uint32_t i = 0; i < status.replica_count; i++)
        roles->leads |= status.replicas[i].role == META_LEADER;
    return OK;
}

/* Four of seven acceptors are lost. The root keeps its leader, its majority and its lease. */
static void a_register_without_a_majority_is_noticed_during_the_lease(struct world *world)
{
    struct roles roles[7];
    struct host *leader = NULL;
    pass_time(world, 30 * SECOND_NS);
    for (unsigned i = 0; i < 7; i++)
        CHECK(world, on(&world->hosts[i], find_roles, &roles[i]) == OK && roles[i].is_fenced);
    for (unsigned i = 0, followers = 0; i < 7; i++) {
        if (roles[i].leads)
            leader = &world->hosts[i];
        else if (!roles[i].votes || followers++ < 2)
            stop(&world->hosts[i]);
    }
    CHECK(world, leader != NULL);

    AUTO_VALUE(command) command = {.options = {.resets_register = world->seed % 2 == 0}};
    enum err err = run_command(world, &command);
    CHECK(world, has_said(&command, "only 3 of the register's 7 acceptors"));
    CHECK(world, err == (command.options.resets_register ? OK : ERR_PRECONDITION));
    if (err == OK) {
        pass_time(world, 20 * SECOND_NS);
        CHECK(world, call_s3_once(leader, "GET", "/bucket/small", 1, SMALL) == 200);
    }
    for (unsigned i = 0; i < 7; i++) {
        if (world->hosts[i].node == NULL)
            start(&world->hosts[i]);
    }
    wait_until(world, is_united, world);
}

/* So that a drive can be drained while a host is away. */
static void mirror(struct host *host, struct node_options *options)
{
    (void)host;
    options->redundancy = (struct redundancy){1, 2};
}

static enum err drain_first_drive(struct io *io, struct host *host, void *drains)
{
    struct drive_status all[STORAGE_DRIVES_MAX];
    (void)storage_drives(io, node_storage(host->node), all, STORAGE_DRIVES_MAX); /* it has two */
    return storage_drain(io, node_storage(host->node), &all[0].id, *(bool *)drains);
}

/* While the third host is away, the first moves its voters to another drive, where their logs begin
 * anew. Then the second is destroyed. The third elects the first, but needs a copy to follow it. */
static void elect_a_leader_with_a_short_log(struct world *world)
{
    struct host *moved = &world->hosts[0], *lost = &world->hosts[1];
    CHECK(world, put(moved, "/bucket/x", 3, SMALL));
    CHECK(world, on(moved, drain_first_drive, &(bool){true}) == OK);
    pass_time(world, 15 * SECOND_NS);
    CHECK(world, on(moved, drain_first_drive, &(bool){false}) == OK);
    stop(lost);
    CHECK(world, on(lost, wipe, NULL) == OK && on(lost, remove_tree, (char[]){"/d2"}) == OK);
    kv_memory_world_free(lost->stores);
    lost->stores = kv_memory_world_new();
    pass_time(world, 5 * SECOND_NS);
    if (world->hosts[2].node == NULL)
        start(&world->hosts[2]);
    isolate(&world->hosts[2], false);
    pass_time(world, 15 * SECOND_NS);
    CHECK(world, call_s3_once(moved, "HEAD", "/bucket/x", 3, SMALL) == 200);
    start(lost);
    pass_time(world, 90 * SECOND_NS);
}

static void expect_service_without_recovery(struct world *world)
{
    struct host *late = &world->hosts[2];
    CHECK(world, has(late, "/bucket/x", 3, SMALL) && has(late, "/bucket/large", 2, LARGE));
    CHECK(world, put(late, "/bucket/y", 4, SMALL));
    CHECK(world, gauge_of(late, "shale_meta_incarnation") == 0);
}

static void a_root_whose_leader_has_a_short_log_serves(struct world *world)
{
    if (world->seed % 2 == 0)
        stop(&world->hosts[2]);
    else
        isolate(&world->hosts[2], true);
    elect_a_leader_with_a_short_log(world);
    expect_service_without_recovery(world);
}

/* I95. The split keeps the root's voters where they are, so only the child is affected. */
static void a_child_whose_leader_has_a_short_log_serves(struct world *world)
{
    struct host *late = &world->hosts[2];
    stop(late);
    begin_split_at(&world->hosts[0], "m");
    pass_time(world, 5 * SECOND_NS);
    elect_a_leader_with_a_short_log(world);
    stop(late); /* the root survives this only if it has replaced the lost voter */
    CHECK(world, put(&world->hosts[1], "/bucket/a", 4, SMALL));
    start(late);
    wait_until(world, is_united, world);
    expect_service_without_recovery(world);
}

static const struct story stories[] = {
    STORY(logs_that_are_damaged_at_different_entries_are_combined, 3, 1),
    STORY(entries_after_one_that_every_log_has_lost_are_not_applied, 3, 1),
    STORY(a_lagging_replica_takes_entries_from_other_logs, 3, 1),
    STORY(the_entries_that_are_added_can_include_a_split, 3, 1),
    STORY(a_backup_is_continued_by_the_logs, 3, 1),
    STORY(the_log_of_the_parent_takes_a_lost_range_up_to_its_split, 3, 1),
    STORY(the_logs_of_a_stopped_host_are_combined, 1, 2),
    STORY(a_damaged_replica_is_preferred_to_an_older_intact_one, 1, 2),
    STORY(an_interrupted_replacement_is_completed_by_the_start, 1, 1),
    STORY(an_interrupted_replacement_is_completed_by_the_command, 1, 1),
    STORY(rows_that_a_root_has_kept_stay_older_than_the_backup, 3, 1),
    STORY(a_superseded_root_can_be_recovered_from_its_directory, 3, 1),
    STORY(a_superseded_root_returns_with_its_ranges, 3, 1),
    STORY(a_root_that_cannot_adopt_ranges_is_not_recovered_silently, 3, 1),
    STORY(a_register_without_a_majority_is_noticed_during_the_lease, 7, 1),
    CONFIGURED_STORY(a_root_whose_leader_has_a_short_log_serves, 3, 2, 1, mirror),
    CONFIGURED_STORY(a_child_whose_leader_has_a_short_log_serves, 3, 2, 1, mirror),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
