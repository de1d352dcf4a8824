/* See spool_directory.h. */
#include "spool_directory.h"

#include "base/mem.h"
#include "base/s2.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEMPORARY_NAME "shale.tmp"

static int result_of(int returned)
{
    return returned >= 0 ? 0 : errno;
}

/* --- the directory --- */

static bool is_open(const struct spool_directory *directory)
{
    struct stat named;
    struct stat opened;
    return directory->fd >= 0 && stat(directory->path, &named) == 0 &&
           fstat(directory->fd, &opened) == 0 && named.st_ino == opened.st_ino &&
           named.st_dev == opened.st_dev;
}

static int create_with_parents(const char *path)
{
    int cause = 0;
    for (const char *end = path; *end != '\0';) {
        end = strchrnul(end + 1, '/');
        AUTO_STRING part = slice_to_text(slice_of(path, (size_t)(end - path)));
        if (mkdir(part, 0750) == 0 || errno == EEXIST)
            cause = 0;
        else if (cause == 0)
            cause = errno; /* below it, the cause would be ENOENT */
    }
    return cause;
}

int spool_directory_open(struct spool_directory *directory)
{
    if (is_open(directory))
        return 0;
    spool_directory_close(directory);
    int cause = create_with_parents(directory->path);
    directory->fd = open(directory->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory->fd < 0)
        return cause != 0 ? cause : errno;
    /* Other errors mean that the file system, such as NFS, cannot lock a directory. */
    if (flock(directory->fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)
        return 0;
    spool_directory_close(directory);
    return EWOULDBLOCK;
}

void spool_directory_close(struct spool_directory *directory)
{
    if (directory->fd >= 0)
        (void)close(directory->fd); /* read-only */
    directory->fd = -1;
}

static uint32_t records_in_name(const char *name)
{
    uint64_t count = 0;
    struct slice digits = slice_of(name, strcspn(name, ":"));
    return text_parse_u64(digits, UINT32_MAX, &count) == OK && count > 0 ? (uint32_t)count : 1;
}

static bool is_compressed(const char *name)
{
    return fnmatch("*.log.snappy", name, 0) == 0;
}

int spool_directory_scan(const struct spool_directory *directory, spool_visit_fn *visit,
                         void *context)
{
    DIR *stream = opendir(directory->path);
    if (stream == NULL)
        return errno;
    int cause = 0;
    while (cause == 0) {
        errno = 0;
        const struct dirent *entry = readdir(stream);
        if (entry == NULL) {
            cause = errno;
            break;
        }
        const char *name = entry->d_name;
        struct stat status;
        if (fnmatch("*.log", name, 0) != 0 && !is_compressed(name))
            continue;
        cause = result_of(fstatat(directory->fd, name, &status, AT_SYMLINK_NOFOLLOW));
        if (cause == 0 && S_ISREG(status.st_mode))
            cause = visit(context, name, records_in_name(name), (uint64_t)status.st_size);
    }
    (void)closedir(stream); /* read-only */
    return cause;
}

/* --- writing --- */

char *spool_directory_new_name(uint32_t records)
{
    uint8_t id[16];
    char hex[2 * sizeof id + 1];
    ssize_t bytes = getrandom(id, sizeof id, 0);
    assert(bytes == sizeof id);
    text_hex(slice_of(id, sizeof id), hex);
    return mem_format("%" PRIu32 ":%s.log", records, hex);
}

static int write_temporary(const struct spool_directory *directory, struct slice data)
{
    (void)unlinkat(directory->fd, TEMPORARY_NAME, 0); /* a crash may have left it */
    int fd = openat(directory->fd, TEMPORARY_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (fd < 0)
        return errno;
    int cause = 0;
    while (cause == 0 && data.bytes > 0) {
        ssize_t written = write(fd, data.data, data.bytes);
        cause = written >= 0 ? 0 : errno;
        data = slice_skip(data, written >= 0 ? (size_t)written : 0);
    }
    if (cause == 0)
        cause = result_of(fdatasync(fd));
    (void)close(fd); /* fdatasync has reported any error */
    if (cause != 0)
        (void)unlinkat(directory->fd, TEMPORARY_NAME, 0); /* or the next write does */
    return cause;
}

int spool_directory_probe(const struct spool_directory *directory)
{
    static const uint8_t block[4096];
    int cause = write_temporary(directory, slice_of(block, sizeof block));
    return cause != 0 ? cause : spool_directory_remove(directory, TEMPORARY_NAME);
}

int spool_directory_write(const struct spool_directory *directory, const char *name,
                          struct slice lines)
{
    int cause = write_temporary(directory, lines);
    return cause != 0 ? cause
                      : result_of(renameat(directory->fd, TEMPORARY_NAME, directory->fd, name));
}

int spool_directory_sync(const struct spool_directory *directory)
{
    return fsync(directory->fd) == 0 || errno == EINVAL ? 0 : errno; /* EINVAL: it has no need */
}

int spool_directory_remove(const struct spool_directory *directory, const char *name)
{
    return unlinkat(directory->fd, name, 0) == 0 || errno == ENOENT ? 0 : errno;
}

/* --- reading --- */

static int read_file(const struct spool_directory *directory, const char *name, struct bytes *out)
{
    uint8_t piece[16 << 10];
    int fd = openat(directory->fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return errno;
    ssize_t bytes = 0;
    while (!out->overflow && (bytes = read(fd, piece, sizeof piece)) > 0)
        bytes_append(out, slice_of(piece, (size_t)bytes));
    int cause = bytes >= 0 ? 0 : errno;
    (void)close(fd); /* read-only */
    return cause;
}

/* 0: there is none, or a line is no record. MinIO does not write its files atomically. */
static uint32_t count_records(struct slice lines)
{
    uint32_t count = 0;
    for (; lines.bytes > 0; count++) {
        struct slice line = slice_take_field(&lines, '\n');
        json_auto_t *record = json_loadb((const char *)line.data, line.bytes,
                                         JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
        if (!json_is_object(record))
            return 0;
    }
    return count;
}

int spool_directory_read(const struct spool_directory *directory, const char *name,
                         struct bytes *out_lines, uint32_t *out_records)
{
    AUTO_VALUE(bytes) block = {.max = SPOOL_FILE_BYTES_MAX};
    AUTO_VALUE(bytes) lines = {.max = SPOOL_FILE_BYTES_MAX};
    int cause = read_file(directory, name, is_compressed(name) ? &block : &lines);
    if (cause != 0)
        return cause;
    bool is_decoded = !is_compressed(name) ||
                      (!block.overflow && s2_decode_block(bytes_slice(&block), &lines) == OK);
    if (is_decoded && lines.bytes > 0 && lines.data[lines.bytes - 1] != '\n')
        bytes_append_byte(&lines, '\n');
    uint32_t records = is_decoded && !lines.overflow ? count_records(bytes_slice(&lines)) : 0;
    if (records == 0) {
        AUTO_STRING aside = mem_format("%s.damaged", name);
        (void)renameat(directory->fd, name, directory->fd,
                       aside); /* or a restart counts it again */
        return EBADMSG;
    }
    *out_records = records;
    *out_lines = lines;
    lines = (struct bytes){0};
    return 0;
}
