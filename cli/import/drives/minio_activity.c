/* See minio_activity.h. */
#include "minio_activity.h"

#include "base/encode.h"
#include "base/hash.h"
#include "base/housekeeping.h"
#include "base/mem.h"
#include "base/text.h"
#include "confined.h"
#include "deployment.h"
#include "expand.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

enum { COMMAND_LINE_BYTES_MAX = 16 << 10, SCANNER_FILE_BYTES_MAX = 64 << 20 };
enum { WALK_ENTRIES_MAX = 50000, WALK_DEPTH_MAX = 64 }; /* the walk delays a start */
#define TEMPORARY MINIO_SYSTEM_BUCKET "/tmp"
#define CANARY "shale-import"

struct search {
    const char *pid;
    struct stat drive;
};

static bool is_same_file(const char *path, const struct stat *other)
{
    struct stat status;
    return stat(path, &status) == 0 && status.st_dev == other->st_dev &&
           status.st_ino == other->st_ino;
}

/* ERR_EXISTS: the argument, a path or a URL as that process sees it, names the drive. */
static enum err compare_argument(void *context, const char *argument)
{
    const struct search *search = context;
    const char *scheme = strstr(argument, "://");
    const char *name = scheme != NULL ? strchrnul(scheme + strlen("://"), '/') : argument;
    AUTO_STRING path =
        mem_format("/proc/%s/%s/%s", search->pid, name[0] == '/' ? "root" : "cwd", name);
    return name[0] != '\0' && is_same_file(path, &search->drive) ? ERR_EXISTS : OK;
}

static bool serves_drive(struct search *search)
{
    AUTO_STRING path = mem_format("/proc/%s/cmdline", search->pid);
    AUTO_STRING program = mem_format("/proc/%s/exe", search->pid);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    AUTO_STRING line = mem_alloc(COMMAND_LINE_BYTES_MAX + 1);
    size_t bytes = fread(line, 1, COMMAND_LINE_BYTES_MAX, file);
    (void)fclose(file); /* it was only read */
    const char *slash = strrchr(line, '/');
    struct stat self;
    /* Shale itself can be started under that name. */
    if (strcmp(slash != NULL ? slash + 1 : line, "minio") != 0 ||
        (stat("/proc/self/exe", &self) == 0 && is_same_file(program, &self)))
        return false;
    for (size_t at = strlen(line) + 1; at < bytes; at += strlen(line + at) + 1) {
        if (expand_ranges(line + at, DEPLOYMENT_DRIVES_MAX, compare_argument, search) == ERR_EXISTS)
            return true;
    }
    return false;
}

static bool is_locked(int root)
{
    int file = confined_open(root, MINIO_SYSTEM_BUCKET "/format.json");
    if (file < 0)
        return false;
    bool is_held = flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    (void)close(file); /* it was only read */
    return is_held;
}

bool minio_is_running_on(int root)
{
    struct search search = {0};
    bool is_running = is_locked(root);
    DIR *processes = fstat(root, &search.drive) == 0 ? opendir("/proc") : NULL;
    if (processes == NULL)
        return is_running;
    for (const struct dirent *entry; !is_running && (entry = readdir(processes)) != NULL;) {
        search.pid = entry->d_name;
        is_running = search.pid[0] >= '1' && search.pid[0] <= '9' && serves_drive(&search);
    }
    (void)closedir(processes); /* it was only read */
    return is_running;
}

uint64_t minio_formatted_ns(int root)
{
    struct stat status;
    return confined_stat(root, MINIO_SYSTEM_BUCKET "/format.json", &status)
               ? confined_modified_ns(&status)
               : 0;
}

uint64_t minio_last_ran_ns(int root)
{
    static const char *const paths[] = {TEMPORARY, TEMPORARY "/.trash"};
    uint64_t latest_ns = 0;
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        struct stat status;
        uint64_t ns = confined_stat(root, paths[i], &status) ? confined_modified_ns(&status) : 0;
        latest_ns = ns > latest_ns ? ns : latest_ns;
    }
    return latest_ns;
}

static bool read_format(int root, struct drive_format *out_format)
{
    AUTO_VALUE(bytes) text = {.max = DRIVE_FORMAT_BYTES_MAX};
    return confined_read(root, MINIO_SYSTEM_BUCKET "/format.json", &text) &&
           drive_format_parse(bytes_slice(&text), out_format) == OK;
}

/* A file that is absent counts as empty. */
static bool hash_file(int root, const char *path, struct bytes *content, struct hasher *hasher)
{
    if (!confined_read(root, path, content))
        return confined_is_absent() || errno == EFBIG;
    hasher_update(hasher, bytes_slice(content));
    return true;
}

struct minio_fingerprint minio_fingerprint_of(int root)
{
    static const char *const names[] = {".bloomcycle.bin", ".usage.json"};
    AUTO_VALUE(bytes) content = {.max = SCANNER_FILE_BYTES_MAX};
    AUTO(hasher) hasher = hasher_new();
    struct minio_fingerprint found = {0};
    struct drive_format format;
    if (!read_format(root, &format) || !hash_file(root, TEMPORARY "/" CANARY, &content, hasher))
        return found;
    found.has_canary =
        text_parse_u64(bytes_slice(&content), UINT64_MAX, &found.canary_ran_ns) == OK;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        AUTO_STRING path = mem_format(MINIO_SYSTEM_BUCKET "/buckets/%s%s", names[i],
                                      format.is_fs ? "" : "/xl.meta");
        if (!hash_file(root, path, &content, hasher))
            return found;
    }
    struct hash128 hash = hasher_value(hasher);
    found.digest = load_u64(hash.bytes) >> 1 | 1; /* a positive integer in JSON */
    return found;
}

struct file_walk {
    uint32_t entries;
    uint64_t sum; /* a copy lists its files in another order */
    struct bytes content;
};

static bool add_file(struct file_walk *walk, int directory, const char *name, const char *path)
{
    struct stat status;
    bool is_metadata =
        slice_starts_with(slice_of_text(path), SLICE_LITERAL("/" MINIO_SYSTEM_BUCKET "/")) ||
        strcmp(name, "xl.meta") == 0;
    bytes_clear(&walk->content);
    if (!confined_stat(directory, name, &status) ||
        (is_metadata && !confined_read(directory, name, &walk->content)))
        return false;
    uint8_t facts[3][sizeof(uint64_t)];
    store_u64(facts[0], hash64_of(slice_of_text(path)));
    store_u64(facts[1], (uint64_t)status.st_size);
    store_u64(facts[2], hash64_of(bytes_slice(&walk->content)));
    walk->sum += hash64_of(slice_of(facts, sizeof facts));
    return true;
}

/* Takes `directory`, which is NULL if it could not be opened. */
static bool add_directory(struct file_walk *walk, DIR *directory, const char *path, unsigned depth)
{
    if (directory == NULL)
        return false;
    bool is_read = depth < WALK_DEPTH_MAX;
    for (const struct dirent *entry; is_read && (entry = confined_readdir(directory)) != NULL;) {
        const char *name = entry->d_name;
        AUTO_STRING child = mem_format("%s/%s", path, name);
        is_read = walk->entries++ < WALK_ENTRIES_MAX;
        if (!is_read || strcmp(child, "/.shale") == 0 || is_housekeeping_name(slice_of_text(name)))
            continue;
        if (entry->d_type == DT_DIR)
            is_read =
                add_directory(walk, confined_opendir(dirfd(directory), name), child, depth + 1);
        else if (entry->d_type == DT_REG)
            is_read = add_file(walk, dirfd(directory), name, child);
    }
    is_read = is_read && errno == 0;
    (void)closedir(directory); /* it was only read */
    return is_read;
}

uint64_t minio_files_digest(int root)
{
    struct file_walk walk = {.content = {.max = SCANNER_FILE_BYTES_MAX}};
    int top = openat(root, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_read = top >= 0 && add_directory(&walk, fdopendir(top), "", 0);
    bytes_deinit(&walk.content);
    return is_read ? walk.sum >> 1 | 1 : 0;
}

/* The time also distinguishes this canary from one that was placed after another run. */
static bool write_canary(int directory, uint64_t ran_ns)
{
    (void)unlinkat(directory, CANARY, 0); /* a crash can have left an empty one */
    int file = openat(directory, CANARY, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (file < 0)
        return false;
    bool is_written = dprintf(file, "%" PRIu64, ran_ns) > 0 && fsync(file) == 0;
    return close(file) == 0 && is_written && fsync(directory) == 0;
}

/* Some tools do not copy empty directories. MinIO must be able to rename this one. */
static void restore_temporary_directory(int root)
{
    struct stat parent;
    if (confined_stat(root, MINIO_SYSTEM_BUCKET, &parent) &&
        mkdirat(root, TEMPORARY, parent.st_mode & ACCESSPERMS) == 0)
        (void)!fchownat(root, TEMPORARY, parent.st_uid, parent.st_gid,
                        AT_SYMLINK_NOFOLLOW); /* only root can */
}

bool minio_canary_place(int root)
{
    struct drive_format format;
    if (!read_format(root, &format) || format.is_fs || minio_fingerprint_of(root).has_canary ||
        minio_is_running_on(root))
        return true;
    uint64_t ran_ns = minio_last_ran_ns(root);
    restore_temporary_directory(root);
    DIR *directory = confined_opendir(root, TEMPORARY);
    if (directory == NULL)
        return false;
    struct stat before;
    bool is_known = fstat(dirfd(directory), &before) == 0;
    bool is_placed = is_known && write_canary(dirfd(directory), ran_ns);
    int error = errno;
    /* Release 0.11.0 takes a newer time for a run of MinIO. Only the owner can restore it. */
    if (is_known)
        (void)futimens(dirfd(directory), (struct timespec[]){before.st_atim, before.st_mtim});
    (void)closedir(directory); /* it is synced */
    errno = error;
    return is_placed;
}
