/* Backups whose files are deleted or damaged outside Shale.
 *
 * sim_backup_check [FIRST_SEED [SEEDS [STORY]]] */
#include "backup_runner_private.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "node/restore.h"
#include "sim_story.h"

#define BACKUPS "/backups"
enum { NOTICE_S = 75 };

enum harm { DELETE, TRUNCATE, EXTEND, ALTER_HEADER, ALTER_ROWS, HARM_COUNT };

static enum err configure(struct io *io, struct host *host, void *unused)
{
    (void)unused;
    char cause[BACKUP_CAUSE_BYTES];
    struct backup_plan plan = {.destination = {.location = BACKUPS},
                               .passphrase = SLICE_LITERAL("correct horse battery staple"),
                               .keep = 2,
                               .cost_log2 = 1};
    TRY(io_make_directory(io, BACKUPS));
    return backup_runner_configure(io, node_backup(host->node), &plan, cause);
}

static enum err read_view(struct io *io, struct host *host, void *view)
{
    return backup_runner_view(io, node_backup(host->node), view);
}

static enum err do_harm(struct io *io, struct host *host, void *argument)
{
    enum harm harm = *(enum harm *)argument;
    struct backup_view view;
    AUTO(backup_store) store = store_directory_new(BACKUPS);
    AUTO_VALUE(bytes) file = {.max = BACKUP_READ_BYTES_MAX};
    TRY(read_view(io, host, &view));
    const char *name = view.status.last.name;
    if (harm == DELETE)
        return store->ops->remove(io, store, name);
    TRY(store->ops->read(io, store, name, 0, &file));
    if (harm == EXTEND)
        bytes_append_byte(&file, 0);
    else if (harm != TRUNCATE)
        file.data[harm == ALTER_HEADER ? 0 : file.bytes - 20] ^= 1;
    TRY(store->ops->begin(io, store, name));
    TRY(store->ops->append(io, store, slice_of(file.data, file.bytes - (harm == TRUNCATE))));
    return store->ops->commit(io, store);
}

static enum err move_directory(struct io *io, struct host *host, void *away)
{
    (void)host;
    return away != NULL ? io_rename(io, BACKUPS, "/away") : io_rename(io, "/away", BACKUPS);
}

/* Through the last host, which does not have the directory unless it is the only one. */
static struct backup_view await_status(struct world *world, bool is_lost, unsigned seconds)
{
    struct host *host = &world->hosts[world->host_count - 1];
    struct backup_view view = {0};
    for (unsigned i = 0;; i++) {
        CHECK(world, i < 2 * seconds);
        if (on(host, read_view, &view) == OK &&
            (is_lost ? backup_is_lost(&view) : backup_is_protected(&view)))
            break;
        pass_time(world, SECOND_NS / 2);
    }
    CHECK(world, (backup_problem(&view) != NULL) == is_lost);
    return view;
}

static void a_harmed_backup_is_reported_and_replaced(struct world *world)
{
    CHECK(world, on(&world->hosts[0], configure, NULL) == OK);
    for (enum harm harm = 0; harm < HARM_COUNT; harm++) {
        struct backup_view before = await_status(world, false, NOTICE_S);
        CHECK(world, on(&world->hosts[0], do_harm, &harm) == OK);
        struct backup_view lost = await_status(world, true, NOTICE_S);
        CHECK(world, strstr(lost.status.failure.cause, before.status.last.name) != NULL);
    }
    (void)await_status(world, false, NOTICE_S);
}

static void only_the_host_with_the_directory_judges_it(struct world *world)
{
    CHECK(world, on(&world->hosts[1], configure, NULL) == OK);
    struct backup_view before = await_status(world, false, NOTICE_S);
    pass_time(world, NOTICE_S * SECOND_NS);
    CHECK(world, await_status(world, false, 1).status.last.index == before.status.last.index);

    CHECK(world, on(&world->hosts[1], move_directory, world) == OK);
    (void)await_status(world, true, NOTICE_S);
    pass_time(world, 25 * SECOND_NS); /* the next backup fails too */
    CHECK(world, await_status(world, true, 1).status.failure.count > 1);
    CHECK(world, on(&world->hosts[1], move_directory, NULL) == OK);
    CHECK(world, await_status(world, false, NOTICE_S).status.last.index > before.status.last.index);
}

/* --- backups of several files --- */

enum { FILE_BYTES = 4096, OBJECTS = 8, OBJECT_BYTES = 2000 };

static enum err list_files(struct io *io, struct host *host, void *names)
{
    (void)host;
    return io_list_directory(io, BACKUPS, names);
}

/* Of the backup, or with NULL of all. */
static uint32_t count_continuations(struct host *host, const char *backup)
{
    AUTO_VALUE(bytes) names = {.max = BACKUP_LISTING_BYTES_MAX};
    uint32_t count = 0;
    CHECK(host->world, on(host, list_files, &names) == OK);
    TEXT_LIST_EACH (name, &names) {
        struct backup_entry entry;
        uint64_t offset = 0;
        count += backup_continuation_parse(name, &entry, &offset) &&
                 (backup == NULL || strcmp(entry.name, backup) == 0);
    }
    return count;
}

static enum err request_backup(struct io *io, struct host *host, void *request)
{
    return backup_runner_request(io, node_backup(host->node), request);
}

static struct backup_success take_backup(struct host *host)
{
    struct backup_view view = {0};
    uint64_t request = 0;
    CHECK(host->world, on(host, request_backup, &request) == OK);
    for (unsigned i = 0; on(host, read_view, &view) != OK || view.status.served < request; i++) {
        CHECK(host->world, i < NOTICE_S);
        pass_time(host->world, SECOND_NS);
    }
    CHECK(host->world, view.status.failure.count == 0);
    return view.status.last;
}

static enum err remove_file(struct io *io, struct host *host, void *name)
{
    (void)host;
    AUTO(backup_store) store = store_directory_new(BACKUPS);
    return store->ops->remove(io, store, name);
}

static enum err check_size(struct io *io, struct host *host, void *argument)
{
    (void)host;
    const struct backup_success *backup = argument;
    AUTO(backup_store) store = store_directory_new(BACKUPS);
    return backup_store_check_size(io, store, backup->name, backup->bytes);
}

static void ignore_line(void *context, bool is_error, const char *line)
{
    (void)context, (void)is_error, (void)line;
}

/* The newest backup, as a restore reads it. */
static enum err verify(struct io *io, struct host *host, void *unused)
{
    (void)host, (void)unused;
    struct restore_options options = {.source = {.location = BACKUPS},
                                      .passphrase = SLICE_LITERAL("correct horse battery staple"),
                                      .report = ignore_line};
    return node_check_backup(io, &options);
}

static void begin_with_small_files(struct host *host)
{
    for (unsigned i = 0; i < OBJECTS; i++) {
        AUTO_STRING target = mem_format("/bucket/%u", i);
        CHECK(host->world, put(host, target, i, OBJECT_BYTES));
    }
    node_backup(host->node)->directory_file_bytes_max = FILE_BYTES;
    CHECK(host->world, on(host, configure, NULL) == OK);
    (void)await_status(host->world, false, NOTICE_S);
}

static void retention_keeps_and_removes_all_files_of_a_backup(struct world *world)
{
    struct host *host = &world->hosts[0];
    begin_with_small_files(host);
    struct backup_success interrupted = take_backup(host);
    struct backup_success older = take_backup(host);
    /* The first file is committed last, so this is what a crash leaves. */
    CHECK(world, on(host, remove_file, interrupted.name) == OK);
    struct backup_success newer = take_backup(host);
    CHECK(world, count_continuations(host, interrupted.name) == 0);
    struct backup_success newest = take_backup(host);
    CHECK(world, newest.bytes > OBJECTS * OBJECT_BYTES);
    CHECK(world, count_continuations(host, older.name) == 0);
    CHECK(world, count_continuations(host, NULL) ==
                     (newer.bytes - 1) / FILE_BYTES + (newest.bytes - 1) / FILE_BYTES);
    CHECK(world, on(host, check_size, &newer) == OK);
    CHECK(world, on(host, verify, NULL) == OK);
    pass_time(world, NOTICE_S * SECOND_NS);
    CHECK(world, await_status(world, false, 1).status.last.index == newest.index);
}

static void a_backup_that_lacks_any_file_is_lost(struct world *world)
{
    struct host *host = &world->hosts[0];
    begin_with_small_files(host);
    for (unsigned is_last = 0; is_last < 2; is_last++) {
        struct backup_success backup = await_status(world, false, NOTICE_S).status.last;
        uint64_t number = is_last ? (backup.bytes - 1) / FILE_BYTES : 2;
        AUTO_STRING name = backup_file_name(backup.name, number * FILE_BYTES);
        CHECK(world, on(host, remove_file, name) == OK);
        CHECK(world, on(host, check_size, &backup) == ERR_CORRUPT);
        CHECK(world, on(host, verify, NULL) == ERR_CORRUPT);
        (void)await_status(world, true, NOTICE_S);
    }
}

static const struct story stories[] = {
    STORY(retention_keeps_and_removes_all_files_of_a_backup, 1, 1),
    STORY(a_backup_that_lacks_any_file_is_lost, 1, 1),
    STORY(a_harmed_backup_is_reported_and_replaced, 1, 1),
    STORY(only_the_host_with_the_directory_judges_it, 3, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
