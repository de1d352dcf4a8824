/* Calls that may block a thread: opens, names, closes. The threads are in place.c. */
#include "base/log.h"
#include "base/mem.h"
#include "reactor.h"
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <unistd.h>

enum { INTERRUPTS_MAX = 100 };

enum err error_of_errno(int number, const char *call, const char *path)
{
    enum err err = err_of_errno(number);
    if (err == OK)
        return OK;
    if (err == ERR_IO)
        log_warn("io: %s failed path=%s cause=\"%s\"", call, path, strerrordesc_np(number));
    return FAIL(err, "%s failed path=%s cause=\"%s\"", call, path, strerrordesc_np(number));
}

bool kernel_is_older_than(const char *release)
{
    struct utsname kernel;
    int result = uname(&kernel);
    assert(result == 0);
    return strverscmp(kernel.release, release) < 0;
}

/* 0 or the errno of a call that said -1. */
static int number_of(int result)
{
    return result == 0 ? 0 : errno;
}

/* --- open --- */

static void say_once(struct offload *offload, uint64_t device, const char *path)
{
    bool said = false;
    pthread_mutex_lock(&offload->mutex);
    for (unsigned i = 0; i < offload->said_count; i++)
        said = said || offload->said_devices[i] == device;
    if (!said && offload->said_count < FILE_SYSTEMS_SAID_MAX)
        offload->said_devices[offload->said_count++] = device;
    else
        said = true;
    pthread_mutex_unlock(&offload->mutex);
    if (!said)
        log_warn("io: the file system does not support O_DIRECT, using buffered I/O path=%s", path);
}

void offload_make_buffered(struct open_file *file)
{
    if (!atomic_exchange_explicit(&file->file.direct, false, memory_order_relaxed))
        return;                        /* another transfer found out first */
    (void)fcntl(file->fd, F_SETFL, 0); /* clears O_DIRECT; the retry shows whether it helped */
    struct stat status = {0};
    if (fstat(file->fd, &status) == 0)
        say_once(file->offload, status.st_dev, file->file.path);
}

/* O_DIRECT is set after the open, since open(O_CREAT | O_EXCL | O_DIRECT) leaves the file behind
 * when it is refused. O_NONBLOCK, which kept open from waiting for the other end of a fifo, goes.
 */
static enum err set_status_flags(struct offload *offload, int fd, const char *path, unsigned flags,
                                 const struct stat *status, bool *out_direct)
{
    *out_direct = (flags & FILE_DIRECT) != 0;
    if (*out_direct && fcntl(fd, F_SETFL, O_DIRECT) == 0)
        return OK;
    if (*out_direct)
        say_once(offload, status->st_dev, path);
    *out_direct = false;
    return error_of_errno(number_of(fcntl(fd, F_SETFL, 0)), "fcntl", path);
}

static enum err check_kind(const char *path, unsigned flags, const struct stat *status)
{
    bool wants_directory = (flags & FILE_DIRECTORY) != 0;
    if (wants_directory ? !S_ISDIR(status->st_mode) : !S_ISREG(status->st_mode))
        return FAIL(ERR_INVALID, "not a %s path=%s", wants_directory ? "directory" : "file", path);
    return OK;
}

/* FS_NOCOW_FL of an empty file; other file systems refuse it and need it not. */
static void ask_in_place(int fd)
{
    int flags = 0;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0)
        return;
    flags |= FS_NOCOW_FL;
    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags); /* advice */
}

static enum err prepare_fd(struct offload *offload, int fd, const char *path, unsigned flags,
                           bool *out_direct)
{
    struct stat status = {0};
    TRY(error_of_errno(number_of(fstat(fd, &status)), "fstat", path));
    TRY(check_kind(path, flags, &status));
    TRY(set_status_flags(offload, fd, path, flags, &status, out_direct));
    if ((flags & FILE_IN_PLACE) != 0 && status.st_size == 0)
        ask_in_place(fd);
    return OK;
}

/* Read-ahead and the update of the access time would both let a cached read wait for the device.
 * Only the file's owner may set O_NOATIME. */
static bool make_reads_plain(int fd)
{
    return posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM) == 0 && fcntl(fd, F_SETFL, O_NOATIME) == 0;
}

/* The kernel's flag for this, FOP_DIO_PARALLEL_WRITE, cannot be queried. */
static bool writes_in_parallel(int fd)
{
    struct statfs kind;
    return !kernel_is_older_than("6.4") && fstatfs(fd, &kind) == 0 &&
           (kind.f_type == EXT4_SUPER_MAGIC || kind.f_type == XFS_SUPER_MAGIC);
}

static int open_flags(unsigned flags)
{
    int result = O_CLOEXEC | O_NOCTTY | O_NONBLOCK;
    result |= (flags & FILE_WRITE) != 0 ? O_RDWR : O_RDONLY;
    result |= (flags & FILE_CREATE) != 0 ? O_CREAT : 0;
    result |= (flags & FILE_EXCLUSIVE) != 0 ? O_EXCL : 0;
    return result;
}

static enum err run_open(struct offload *offload, struct io_operation *operation)
{
    const char *path = operation->path;
    int fd = -1;
    for (unsigned i = 0; i < INTERRUPTS_MAX; i++) {
        fd = open(path, open_flags(operation->flags), 0600);
        if (fd >= 0 || errno != EINTR)
            break;
    }
    if (fd < 0)
        return error_of_errno(errno, "open", path);
    bool direct = false;
    enum err result = prepare_fd(offload, fd, path, operation->flags, &direct);
    if (result != OK) {
        (void)close(fd); /* nothing was written */
        return result;
    }
    struct open_file *file = mem_new(struct open_file);
    file->offload = offload;
    file->fd = fd;
    file->place = places_find(&offload->places, path);
    file->has_plain_reads =
        (operation->flags & FILE_RANDOM) != 0 && !direct && make_reads_plain(fd);
    file->has_parallel_writes = direct && writes_in_parallel(fd);
    file_init(&file->file, &kernel_backend, path, operation->flags, direct);
    atomic_fetch_add_explicit(&offload->file_count, 1, memory_order_relaxed);
    operation->out_file = &file->file;
    return OK;
}

/* --- open files --- */

static void info_of_status(const struct stat *status, struct file_info *out_info)
{
    *out_info = (struct file_info){.bytes = (uint64_t)status->st_size,
                                   .allocated_bytes = (uint64_t)status->st_blocks * 512,
                                   .device = status->st_dev,
                                   .inode = status->st_ino,
                                   .is_directory = S_ISDIR(status->st_mode)};
}

static enum err run_file_info(struct io_operation *operation)
{
    struct stat status = {0};
    int number = number_of(fstat(open_file_of(operation->file)->fd, &status));
    TRY(error_of_errno(number, "fstat", operation->file->path));
    info_of_status(&status, &operation->out_info);
    return OK;
}

static enum err run_truncate(struct io_operation *operation)
{
    int fd = open_file_of(operation->file)->fd;
    int number = EINTR;
    for (unsigned i = 0; i < INTERRUPTS_MAX && number == EINTR; i++)
        number = number_of(ftruncate(fd, (off_t)operation->bytes));
    return error_of_errno(number, "ftruncate", operation->file->path);
}

/* file_close does not wait, so the holder may be a file that this process has already closed. */
static enum err run_lock(struct io_operation *operation)
{
    enum { WAIT_MS_MAX = 2000 };
    struct open_file *file = open_file_of(operation->file);
    int number = 0;
    for (unsigned ms = 0; ms < WAIT_MS_MAX; ms++) {
        bool is_closing = atomic_load(&file->offload->closing_count) > 0;
        number = number_of(flock(file->fd, LOCK_EX | LOCK_NB));
        if (number != EWOULDBLOCK || !is_closing)
            break;
        (void)usleep(1000); /* a shorter pause does no harm */
    }
    if (number == EWOULDBLOCK)
        return FAIL(ERR_LOCKED, "locked by another process path=%s", operation->file->path);
    return error_of_errno(number, "flock", operation->file->path);
}

/* Transfers name their offsets, so the file's position is free to move. */
static enum err run_find_data(struct io_operation *operation)
{
    int fd = open_file_of(operation->file)->fd;
    off_t from = lseek(fd, (off_t)operation->offset, SEEK_DATA);
    off_t to = from;
    if (from >= 0)
        to = lseek(fd, from, SEEK_HOLE);
    else if (errno == ENXIO)
        from = to = lseek(fd, 0, SEEK_END);
    if (to < 0)
        return error_of_errno(errno, "lseek", operation->file->path);
    operation->out_range = (struct file_range){(uint64_t)from, (uint64_t)to};
    return OK;
}

static void close_descriptor(struct open_file *file)
{
    if (file->fd < 0)
        return;
    if (atomic_load(&file->file.revoked))
        (void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_DONTNEED); /* advice */
    /* Durability was the business of an explicit sync, so there is nobody to tell. */
    if (close(file->fd) != 0)
        log_warn("io: close failed path=%s cause=\"%s\"", file->file.path, strerrordesc_np(errno));
    file->fd = -1;
}

/* --- names --- */

static enum err run_stat(struct io_operation *operation)
{
    struct stat status = {0};
    bool no_follow = (operation->flags & STAT_NO_FOLLOW) != 0;
    int result = no_follow ? lstat(operation->path, &status) : stat(operation->path, &status);
    TRY(error_of_errno(number_of(result), "stat", operation->path));
    info_of_status(&status, &operation->out_info);
    return OK;
}

static enum err settle_space(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return error_of_errno(errno, "open", path);
    enum err err = error_of_errno(number_of(syncfs(fd)), "syncfs", path);
    close(fd);
    return err;
}

static enum err run_space(struct io_operation *operation)
{
    if (operation->flags != 0)
        TRY(settle_space(operation->path));
    struct statfs kind = {0};
    struct stat status = {0};
    struct statvfs space = {0};
    TRY(error_of_errno(number_of(stat(operation->path, &status)), "stat", operation->path));
    TRY(error_of_errno(number_of(statvfs(operation->path, &space)), "statvfs", operation->path));
    TRY(error_of_errno(number_of(statfs(operation->path, &kind)), "statfs", operation->path));
    operation->out_space = (struct space_info){.total_bytes = space.f_blocks * space.f_frsize,
                                               .free_bytes = space.f_bavail * space.f_frsize,
                                               .device = status.st_dev};
    operation->out_space.frees_whole_extents = (uint32_t)kind.f_type == BTRFS_SUPER_MAGIC;
    if (space.f_files > 0 && space.f_favail == 0) /* btrfs and others say 0 of 0 */
        operation->out_space.free_bytes = 0;
    return OK;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Append the names in `found`, each with its NUL, to `out` in byte order. */
static void sort_names(const struct bytes *found, size_t count, struct bytes *out)
{
    if (count == 0)
        return;
    AUTO_FREE const char **names = (const char **)mem_alloc_array(count, sizeof *names);
    const char *at = (const char *)found->data;
    for (size_t i = 0; i < count; i++) {
        names[i] = at;
        at += strlen(at) + 1;
    }
    qsort(names, count, sizeof *names, compare_names);
    for (size_t i = 0; i < count; i++)
        bytes_append(out, slice_of(names[i], strlen(names[i]) + 1));
}

static enum err collect_names(DIR *directory, const char *path, struct bytes *found,
                              size_t *out_count)
{
    size_t count = 0;
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (entry == NULL)
            break;
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        bytes_append(found, slice_of(entry->d_name, strlen(entry->d_name) + 1));
        if (found->overflow)
            return FAIL(ERR_LIMIT, "directory listing too large path=%s max=%zu", path, found->max);
        count++;
    }
    *out_count = count;
    return error_of_errno(errno, "readdir", path);
}

static enum err run_list_directory(struct io_operation *operation)
{
    DIR *directory = opendir(operation->path);
    if (directory == NULL)
        return error_of_errno(errno, "opendir", operation->path);
    AUTO_VALUE(bytes) found = {.max = operation->names.max};
    size_t count = 0;
    enum err result = collect_names(directory, operation->path, &found, &count);
    (void)closedir(directory); /* read only */
    TRY(result);
    sort_names(&found, count, &operation->names);
    return OK;
}

/* --- running them --- */

static enum err run_operation(struct offload *offload, struct io_operation *operation)
{
    const char *path = operation->path;
    switch (operation->kind) {
    case IO_OPEN:
        return run_open(offload, operation);
    case IO_TRUNCATE:
        return run_truncate(operation);
    case IO_LOCK:
        return run_lock(operation);
    case IO_FILE_INFO:
        return run_file_info(operation);
    case IO_FIND_DATA:
        return run_find_data(operation);
    case IO_REVOKE:
        close_descriptor(open_file_of(operation->file));
        return OK;
    case IO_STAT:
        return run_stat(operation);
    case IO_MAKE_DIRECTORY:
        return error_of_errno(number_of(mkdir(path, 0700)), "mkdir", path);
    case IO_RENAME:
        return error_of_errno(number_of(rename(path, operation->path_to)), "rename", path);
    case IO_UNLINK:
        return error_of_errno(number_of(unlink(path)), "unlink", path);
    case IO_REMOVE_DIRECTORY:
        return error_of_errno(number_of(rmdir(path)), "rmdir", path);
    case IO_LIST_DIRECTORY:
        return run_list_directory(operation);
    case IO_SPACE:
        return run_space(operation);
    case IO_RESOLVE:
    case IO_READ:
    case IO_WRITE:
    case IO_SYNC:
    case IO_ALLOCATE:
    case IO_PUNCH:
        break; /* see resolver.c and transfer.c */
    }
    assert(false && "not an operation for offload_submit");
    return ERR_UNSUPPORTED;
}

static void operation_arrive(struct io *io, struct io_message *message)
{
    (void)io; /* the operation knows it */
    struct io_operation *operation = CONTAINER_OF(message, struct io_operation, message);
    io_operation_complete(operation, operation->result);
}

void offload_complete(struct io_operation *operation, enum err result)
{
    operation->result = result;
    operation->message = (struct io_message){.arrive = operation_arrive};
    reactor_deliver(operation->io, &operation->message);
}

/* On an offload thread. */
static void operation_job(struct io *none, struct io_message *message)
{
    (void)none;
    struct io_operation *operation = CONTAINER_OF(message, struct io_operation, message);
    struct offload *offload = &reactor_of(operation->io)->runtime->offload;
    offload_complete(operation, run_operation(offload, operation));
}

/* On an offload thread. */
static void close_job(struct io *none, struct io_message *message)
{
    (void)none;
    struct open_file *file = CONTAINER_OF(message, struct open_file, close_message);
    struct offload *offload = file->offload;
    close_descriptor(file);
    file_deinit(&file->file);
    mem_free(file);
    atomic_fetch_sub(&offload->closing_count, 1);
    atomic_fetch_sub_explicit(&offload->file_count, 1, memory_order_relaxed);
}

static unsigned place_of(struct offload *offload, const struct io_operation *operation)
{
    return operation->file != NULL ? open_file_of(operation->file)->place
                                   : places_find(&offload->places, operation->path);
}

void offload_submit(struct offload *offload, struct io_operation *operation)
{
    unsigned place = place_of(offload, operation);
    operation->message.arrive = operation_job;
    places_run(&offload->places, place, &operation->message);
}

void offload_close(struct file *file)
{
    struct open_file *closing = open_file_of(file);
    atomic_fetch_add(&closing->offload->closing_count, 1);
    closing->close_message.arrive = close_job;
    places_run(&closing->offload->places, closing->place, &closing->close_message);
}

enum err offload_init(struct offload *offload)
{
    pthread_mutex_init(&offload->mutex, NULL);
    list_init(&offload->lookups);
    return places_init(&offload->places);
}

void offload_deinit(struct offload *offload)
{
    places_deinit(&offload->places);
    assert(atomic_load(&offload->file_count) == 0);
    pthread_mutex_destroy(&offload->mutex);
}
