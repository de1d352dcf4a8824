/* See storaged/host_files.h and host_files_writer.h. */
#include "storaged/host_files.h"

#include "base/mem.h"
#include "host_files_writer.h"
#include "storaged/drive_file.h"

#include <assert.h>
#include <openssl/crypto.h>

enum { FILES_MAX = 16, POLL_MS = 250 };
#define SLOW_NS (2 * IO_NS_PER_S) /* is not awaited if another drive suffices */
#define RETRY_NS (10 * IO_NS_PER_S)

/* The copies on one drive. One fiber at most writes them, so an older content never comes last. */
struct copies {
    struct storage *storage;
    struct drive *drive;
    struct fiber *writer; /* NULL until it runs */
    bool is_writing;
    uint64_t tried[FILES_MAX]; /* the version whose write has ended */
    enum err results[FILES_MAX];
    uint64_t retry_ns;
};

struct host_files {
    uint32_t count;
    struct host_file of[FILES_MAX];
    uint64_t versions[FILES_MAX];
    uint64_t version; /* the latest of them */
    struct copies copies[STORAGE_DRIVES_LIFE_MAX];
    struct signal written;
};

static struct slice secret_copy(struct slice content)
{
    uint8_t *copy = OPENSSL_secure_zalloc(content.bytes + 1);
    assert(copy != NULL); /* the secure heap is sized for it */
    if (content.bytes > 0)
        memcpy(copy, content.data, content.bytes);
    return slice_of(copy, content.bytes);
}

static void secret_free(struct slice content)
{
    OPENSSL_secure_clear_free((void *)(uintptr_t)content.data, content.bytes + 1);
}

struct host_files *host_files_new(void)
{
    struct host_files *files = mem_new(struct host_files);
    signal_init(&files->written);
    return files;
}

void host_files_free(struct host_files *files)
{
    for (uint32_t i = 0; i < files->count; i++)
        secret_free(files->of[i].content);
    mem_free(files);
}

/* --- one drive --- */

/* `file` is a copy, because a put may replace it during the write. */
static enum err write_file(struct io *io, const struct drive *drive, struct host_file file)
{
    struct slice content = secret_copy(file.content);
    enum err err = file.write(io, drive->directory, file.name, content);
    secret_free(content);
    return err;
}

enum err host_files_copy_to(struct io *io, struct storage *storage, const struct drive *drive)
{
    const struct host_files *files = storage->host_files;
    for (uint64_t copied = 0; copied != files->version;) {
        copied = files->version;
        for (uint32_t i = 0; i < files->count; i++)
            TRY(write_file(io, drive, files->of[i]));
    }
    return OK;
}

/* A directory whose drive is gone may be a bare mount point, which must stay empty. */
static enum err write_in_place(struct io *io, const struct copies *copies, uint32_t index)
{
    struct drive *drive = copies->drive;
    if (copies->storage->options.checks_mounts)
        drive_check_mount(io, drive);
    TRY(drive_check_device(drive));
    TRY(drive_enter(drive));
    enum err err = write_file(io, drive, copies->storage->host_files->of[index]);
    drive_leave(drive);
    return err;
}

/* files->count: there is none. */
static uint32_t find_untried(const struct host_files *files, const struct copies *copies)
{
    uint32_t index = 0;
    while (index < files->count && copies->tried[index] == files->versions[index])
        index++;
    return index;
}

static void write_fiber(struct io *io, void *argument)
{
    struct copies *copies = argument;
    struct host_files *files = copies->storage->host_files;
    copies->writer = io_self(io);
    for (uint32_t i = find_untried(files, copies);
         i < files->count && !atomic_load(&copies->storage->stopping);
         i = find_untried(files, copies)) {
        uint64_t version = files->versions[i];
        copies->results[i] = write_in_place(io, copies, i);
        copies->tried[i] = version;
        if (copies->results[i] != OK)
            copies->retry_ns = io_now_ns(io) + RETRY_NS;
        signal_wake_all(io, &files->written);
    }
    copies->writer = NULL;
    copies->is_writing = false;
}

/* --- all drives --- */

void host_files_catch_up(struct io *io, struct storage *storage)
{
    struct host_files *files = storage->host_files;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        struct copies *copies = &files->copies[i];
        if (copies->is_writing || drive_check_device(storage->drives[i]) != OK)
            continue;
        for (uint32_t j = 0; j < files->count && io_now_ns(io) >= copies->retry_ns; j++)
            copies->tried[j] = copies->results[j] == OK ? copies->tried[j] : 0;
        if (find_untried(files, copies) == files->count)
            continue;
        copies->storage = storage;
        copies->drive = storage->drives[i];
        copies->is_writing = true;
        if (fiber_group_spawn(io, &storage->background, write_fiber, copies) != OK)
            copies->is_writing = false; /* at the next call */
    }
}

void host_files_cancel(struct io *io, struct storage *storage)
{
    assert(atomic_load(&storage->stopping));
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        if (storage->host_files->copies[i].writer != NULL)
            io_cancel(io, storage->host_files->copies[i].writer);
    }
}

/* Returns its index. */
static uint32_t remember(struct host_files *files, struct host_file file)
{
    uint32_t index = 0;
    while (index < files->count && strcmp(files->of[index].name, file.name) != 0)
        index++;
    assert(index < FILES_MAX);
    if (index < files->count)
        secret_free(files->of[index].content);
    else
        files->count++;
    file.content = secret_copy(file.content);
    file.write = file.write != NULL ? file.write : drive_file_write;
    files->of[index] = file;
    files->versions[index] = ++files->version;
    return index;
}

struct tally {
    uint32_t stored, pending;
    enum err err; /* of a drive that lacks the file */
};

static struct tally count_copies(const struct storage *storage, uint32_t index, uint64_t version,
                                 enum host_file_coverage coverage)
{
    struct tally tally = {0};
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct drive *drive = storage->known[i].drive;
        if (storage->known[i].state == ROSTER_LOST)
            continue;
        if (drive == NULL || drive_check_device(drive) != OK) {
            tally.err = coverage == HOST_FILE_ON_ALL_DRIVES ? ERR_FENCED : tally.err;
            continue;
        }
        const struct copies *copies = &storage->host_files->copies[drive->index];
        if (copies->tried[index] < version)
            tally.pending++;
        else if (copies->results[index] == OK)
            tally.stored++;
        else
            tally.err = copies->results[index];
    }
    return tally;
}

enum err storage_put_host_file(struct io *io, struct storage *storage, struct host_file file)
{
    assert(io == storage->home);
    assert(file.content.bytes <= DRIVE_FILE_BYTES_MAX);
    struct host_files *files = storage->host_files;
    uint32_t index = remember(files, file);
    uint64_t version = files->version;
    uint64_t slow_ns = io_now_ns(io) + SLOW_NS;
    while (!atomic_load(&storage->stopping)) {
        host_files_catch_up(io, storage);
        struct tally tally = count_copies(storage, index, version, file.coverage);
        bool has_enough = file.coverage == HOST_FILE_ON_ANY_DRIVE && tally.stored > 0;
        if (has_enough && (tally.pending == 0 || io_now_ns(io) >= slow_ns))
            return OK;
        if (tally.pending == 0 && (tally.err != OK || tally.stored == 0))
            return FAIL(tally.err != OK ? tally.err : ERR_FENCED, "cannot store file=%s",
                        file.name);
        if (tally.pending == 0)
            return OK;
        /* Each write has a timeout of its own. A drive that begins to hang wakes nobody. */
        if (io_deadline(io) != 0 && io_now_ns(io) >= io_deadline(io))
            return has_enough ? OK : FAIL(ERR_TIMEOUT, "cannot store file=%s", file.name);
        if (signal_wait(io, &files->written, io_now_ns(io) + POLL_MS * IO_NS_PER_MS) ==
            ERR_CANCELED)
            break;
    }
    return ERR_CANCELED;
}
