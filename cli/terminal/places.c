/* See places.h. */
#include "places.h"

#include "base/drive_path.h"
#include "base/mem.h"
#include "runtime/io.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The path without its last part; "/" for what is right below it. */
static char *parent_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == NULL || slash == path ? mem_format("/")
                                          : mem_format("%.*s", (int)(slash - path), path);
}

/* The first part of the path that is not there, or is no directory. */
static char *first_missing(const char *path)
{
    struct stat status;
    const char *end = path;
    do {
        end += 1 + strcspn(end + 1, "/");
        AUTO_STRING part = mem_format("%.*s", (int)(end - path), path);
        if (stat(part, &status) != 0 || !S_ISDIR(status.st_mode))
            return TAKE(part);
    } while (*end != '\0');
    return mem_format("%s", path);
}

static char *explain(const char *path, int number)
{
    AUTO_STRING place = first_missing(path);
    struct stat status;
    if (number == ENOTDIR && stat(place, &status) == 0)
        return mem_format("%s is not a directory", place);
    if (number == ENOENT && lstat(place, &status) == 0 && S_ISLNK(status.st_mode))
        return mem_format("%s is a dangling symbolic link", place);
    if (number == ENOENT)
        return mem_format("%s does not exist; create it or mount its file system", place);
    if (number == EACCES)
        return mem_format("no search permission on a parent directory; run as another user or "
                          "grant it (chmod +x)");
    return mem_format("%s", strerrordesc_np(number));
}

#define BECOME_OWNER "run as its owner or change its ownership (chown -R)"

/* `mode` as for access(2); `remedy` when it is denied. */
static char *examine_access(const char *path, int mode, const char *remedy)
{
    if (faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0)
        return NULL;
    if (errno == EROFS)
        return mem_format("%s is on a read-only file system; remount it read-write", path);
    if (errno == EACCES)
        return mem_format("no permission to %s %s; %s", (mode & W_OK) != 0 ? "write to" : "read",
                          path, remedy);
    return explain(path, errno);
}

static char *examine(const char *directory)
{
    struct stat status;
    AUTO_STRING parent = parent_of(directory);
    AUTO_STRING superblock = mem_format("%s/superblock", directory);
    if (strlen(directory) + 256 > IO_PATH_BYTES_MAX) /* names of files below it */
        return mem_format("the path is too long");
    if (stat(directory, &status) == 0 && !S_ISDIR(status.st_mode))
        return mem_format("not a directory");
    if (stat(directory, &status) == 0) {
        bool is_drive = faccessat(AT_FDCWD, superblock, F_OK, AT_EACCESS) == 0;
        char *unfit = is_drive ? examine_access(superblock, R_OK | W_OK, BECOME_OWNER) : NULL;
        return unfit != NULL ? unfit : examine_access(directory, R_OK | W_OK | X_OK, BECOME_OWNER);
    }
    if (errno != ENOENT || lstat(directory, &status) == 0)
        return explain(directory, errno);
    if (drive_path_is_hidden(directory))
        return examine(parent);
    return stat(parent, &status) != 0
               ? explain(parent, errno)
               : examine_access(parent, W_OK | X_OK,
                                "create the directory and make this user its owner (chown)");
}

char *places_examine_drive(const char *directory, int mode)
{
    struct stat status;
    AUTO_STRING superblock = mem_format("%s/superblock", directory);
    if (stat(directory, &status) != 0)
        return errno == EACCES || errno == ENOTDIR ? explain(directory, errno) : NULL;
    if (!S_ISDIR(status.st_mode))
        return mem_format("not a directory");
    bool is_drive = faccessat(AT_FDCWD, superblock, F_OK, AT_EACCESS) == 0;
    char *unfit = is_drive ? examine_access(superblock, mode, BECOME_OWNER) : NULL;
    return unfit != NULL ? unfit : examine_access(directory, mode | X_OK, BECOME_OWNER);
}

char *places_examine_folder(const char *directory)
{
    struct stat status;
    if (stat(directory, &status) != 0)
        return explain(directory, errno);
    if (!S_ISDIR(status.st_mode))
        return mem_format("%s is not a directory", directory);
    return examine_access(directory, W_OK | X_OK, "choose another directory");
}

/* Where it is or will be, past links. */
static char *resolve(const char *directory)
{
    char *whole = realpath(directory, NULL);
    if (whole != NULL)
        return whole;
    AUTO_STRING parent = parent_of(directory);
    char *above = realpath(parent, NULL);
    if (above == NULL)
        return strdup(directory);
    AUTO_STRING joined =
        mem_format("%s%s", strcmp(above, "/") == 0 ? "" : above, strrchr(directory, '/'));
    mem_free(above);
    return strdup(joined);
}

static bool is_below(const char *inner, const char *outer)
{
    size_t bytes = strlen(outer);
    return strncmp(inner, outer, bytes) == 0 && (inner[bytes] == '/' || strcmp(outer, "/") == 0);
}

/* Drives are told apart by what lies in their directories. Those that were made so go on. */
static char *examine_pair(const char *inner, const char *outer)
{
    struct stat status;
    AUTO_STRING inner_directory = drive_path_data_directory(inner);
    AUTO_STRING outer_directory = drive_path_data_directory(outer);
    AUTO_STRING inner_path = resolve(inner_directory);
    AUTO_STRING outer_path = resolve(outer_directory);
    AUTO_STRING superblock = mem_format("%s/superblock", inner);
    if (strcmp(inner_path, outer_path) == 0 || !is_below(inner_path, outer_path) ||
        stat(superblock, &status) == 0)
        return NULL;
    return mem_format(
        "it is inside %s, which is also specified; drive directories must not be nested",
        outer_directory);
}

/* --- where no new drive may be made --- */

static bool has_superblock(const char *directory, const char *suffix)
{
    AUTO_STRING path = mem_format("%s%s/superblock", directory, suffix);
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

/* The images keep their drive in /data and in /data/drive. An empty store beside the real one would
 * look like the loss of all data. */
static char *examine_neighbours(const char *drive)
{
    AUTO_STRING given = drive_path_data_directory(drive);
    AUTO_STRING directory = resolve(given);
    AUTO_STRING parent = parent_of(directory);
    AUTO_STRING child = mem_format("%s/drive", directory);
    const char *const neighbours[] = {parent, child};
    for (unsigned i = 0; i < 2; i++) {
        if (has_superblock(neighbours[i], "") || has_superblock(neighbours[i], DRIVE_HIDDEN_SUFFIX))
            return mem_format("%s already holds a store; specify that directory to use it, or an "
                              "unrelated one for a new store",
                              neighbours[i]);
    }
    return NULL;
}

/* The length of the longest mount point in `table` that contains `path`; 0 without a table. Entries
 * are compared as text, because resolving them could hang on an unrelated network file system. */
static size_t find_mount_point(const char *table, const char *path)
{
    FILE *file = setmntent(table, "re");
    if (file == NULL)
        return 0;
    char line[4 * IO_PATH_BYTES_MAX];
    size_t longest = 0;
    for (struct mntent entry; getmntent_r(file, &entry, line, sizeof line) != NULL;) {
        size_t bytes = strlen(entry.mnt_dir);
        while (bytes > 1 && entry.mnt_dir[bytes - 1] == '/')
            entry.mnt_dir[--bytes] = '\0';
        if (bytes > longest && (strcmp(path, entry.mnt_dir) == 0 || is_below(path, entry.mnt_dir)))
            longest = bytes;
    }
    (void)endmntent(file); /* only read */
    return longest;
}

/* `spelling` is a name of the directory that fstab may use, and `resolved` the kernel's. */
static char *examine_mount(const char *spelling, const char *resolved)
{
    size_t bytes = find_mount_point("/etc/fstab", spelling);
    if (bytes == 0)
        return NULL;
    AUTO_STRING listed = mem_format("%.*s", (int)bytes, spelling);
    AUTO_STRING expected = resolve(listed);
    size_t mounted = find_mount_point("/proc/self/mounts", resolved);
    bool contains = strcmp(resolved, expected) == 0 || is_below(resolved, expected);
    if (!contains || mounted == 0 || mounted >= strlen(expected))
        return NULL;
    return mem_format(
        "%s is listed in /etc/fstab but is not mounted; mount it, or remove that entry", listed);
}

static char *examine_mounts(const char *drive)
{
    AUTO_STRING directory = drive_path_data_directory(drive);
    AUTO_STRING resolved = resolve(directory);
    char *unfit = examine_mount(resolved, resolved);
    return unfit != NULL ? unfit : examine_mount(directory, resolved);
}

bool places_lacks_mount(const char *drive)
{
    AUTO_STRING unfit = examine_mounts(drive);
    return unfit != NULL;
}

bool places_name_is_accidental(const char *path)
{
    const char *name = basename(path);
    for (const char *c = name; *c != '\0'; c++) {
        if (iscntrl((unsigned char)*c) || strchr("*?[]{},;", *c) != NULL)
            return true;
    }
    /* An assignment, or a flag whose hyphens a word processor has turned into a dash. */
    if (fnmatch("@(+([A-Z0-9_])=*|\u2013*|\u2014*)", name, FNM_EXTMATCH) == 0)
        return true;
    /* A variable, a comment, quotes, a continued line, or a range that lost its braces. */
    return fnmatch("@([$~#\"'\\\\ ]*|*[\"'\\\\ ]|*...*|*[0-9]..[0-9]*)", name, FNM_EXTMATCH) == 0;
}

/* The parent directories must exist, so somebody has chosen their names. */
static char *examine_new(const char *drive)
{
    AUTO_STRING directory = drive_path_data_directory(drive);
    if (has_superblock(drive, ""))
        return NULL;
    if (places_name_is_accidental(directory))
        return mem_format(
            "its name has a control character, or a pattern, variable, flag, list, quote or "
            "comment that no shell read; separate the directories with spaces, or "
            "write a range such as d{1...4}");
    char *unfit = examine_mounts(drive);
    return unfit != NULL ? unfit : examine_neighbours(drive);
}

void places_examine(const char *const *directories, uint32_t count, char **out_unfit)
{
    for (uint32_t i = 0; i < count; i++) {
        out_unfit[i] = NULL;
        for (uint32_t j = 0; out_unfit[i] == NULL && j < count; j++)
            out_unfit[i] = i == j ? NULL : examine_pair(directories[i], directories[j]);
        if (out_unfit[i] == NULL)
            out_unfit[i] = examine_new(directories[i]);
        if (out_unfit[i] == NULL)
            out_unfit[i] = examine(directories[i]);
    }
}
