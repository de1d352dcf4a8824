/* Backups whose files are deleted or damaged outside Shale.
 *
 * sim_backup_check [FIRST_SEED [SEEDS [STORY]]] */
#include "backup_runner.h"
#include "base/mem.h"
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

static const struct story stories[] = {
    STORY(a_harmed_backup_is_reported_and_replaced, 1, 1),
    STORY(only_the_host_with_the_directory_judges_it, 3, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
