/* See key_walk.h. */
#include "key_walk.h"

#include "base/housekeeping.h"
#include "base/mem.h"
#include "confined.h"
#include "stored_key.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum { DEPTH_MAX = KEY_WALK_PATH_BYTES_MAX / 2 + 1, CAUSE_BYTES_MAX = 600 };

struct level {
    DIR *directory;
    size_t path_bytes;
    bool has_entries, has_key;
};

struct key_walk {
    const struct deployment *deployment;
    char *bucket, *prefix;
    uint32_t pool, next_drive;
    const struct minio_drive *drive;
    struct level levels[DEPTH_MAX];
    size_t depth;
    char path[KEY_WALK_PATH_BYTES_MAX + NAME_MAX + 3]; /* of the current entry, in the bucket */
    char key[KEY_WALK_PATH_BYTES_MAX + NAME_MAX + 4];
    char cause[CAUSE_BYTES_MAX];
};

struct key_walk *key_walk_new(const struct deployment *deployment, const char *bucket,
                              const char *prefix)
{
    assert(strlen(prefix) < KEY_WALK_PATH_BYTES_MAX);
    struct key_walk *walk = mem_new(struct key_walk);
    walk->deployment = deployment;
    walk->bucket = mem_format("%s", bucket);
    walk->prefix = mem_format("%s", prefix);
    return walk;
}

void key_walk_free(struct key_walk *walk)
{
    while (walk->depth > 0)
        (void)closedir(walk->levels[--walk->depth].directory); /* it was only read */
    mem_free(walk->bucket);
    mem_free(walk->prefix);
    mem_free(walk);
}

/* Objects can have such names too, so the walk enters these directories. It only passes in silence
 * over what MinIO cannot have written there. */
static bool is_in_housekeeping(const struct key_walk *walk)
{
    for (struct slice rest = slice_of_text(walk->path); rest.bytes > 0;) {
        if (is_housekeeping_name(slice_take_field(&rest, '/')))
            return true;
    }
    return false;
}

/* File servers store the attributes of a file in an AppleDouble file (RFC 1740) of a like name. */
static bool is_sidecar(const struct key_walk *walk, DIR *directory, const char *name)
{
    uint8_t magic[4];
    int file = is_in_housekeeping(walk) ? confined_open(dirfd(directory), name) : -1;
    if (file < 0)
        return false;
    bool is_read = confined_pread(file, magic, sizeof magic, 0);
    (void)close(file); /* it was only read */
    return is_read && memcmp(magic, "\x00\x05\x16\x07", sizeof magic) == 0;
}

static enum err leave_out(struct key_walk *walk, enum err err, const char *cause,
                          const char *remedy)
{
    if (err == ERR_UNSUPPORTED && is_in_housekeeping(walk))
        return OK;
    (void)snprintf(walk->key, sizeof walk->key, "%s", walk->path);
    (void)snprintf(walk->cause, sizeof walk->cause, "cannot read it on %.300s: %s; %s",
                   walk->drive->path, cause, remedy);
    return err;
}

static enum err leave_out_unreadable(struct key_walk *walk)
{
    return leave_out(walk, ERR_IO, strerror(errno), "repair the drive, or import without it");
}

static enum err leave_out_link(struct key_walk *walk)
{
    return leave_out(walk, ERR_UNSUPPORTED, "it is a symbolic link or a special file",
                     "copy its content with a client");
}

static enum err descend(struct key_walk *walk, int parent, const char *name)
{
    if (strlen(walk->path) > KEY_WALK_PATH_BYTES_MAX)
        return leave_out(walk, ERR_UNSUPPORTED, "its path is longer than any key",
                         "move it elsewhere");
    DIR *directory = confined_opendir(parent, name);
    if (directory == NULL)
        return errno == EACCES && is_housekeeping_name(slice_of_text(name))
                   ? OK
                   : leave_out_unreadable(walk);
    assert(walk->depth < DEPTH_MAX);
    walk->levels[walk->depth++] =
        (struct level){.directory = directory, .path_bytes = strlen(walk->path)};
    return OK;
}

static enum err begin_next_drive(struct key_walk *walk)
{
    const struct minio_pool *pool = &walk->deployment->pools[walk->pool];
    if (walk->next_drive == pool->format.set_count * pool->format.set_size) {
        walk->pool++;
        walk->next_drive = 0;
        return OK;
    }
    walk->drive = &pool->drives[walk->next_drive++];
    if (walk->drive->path == NULL)
        return OK;
    AUTO_STRING top =
        mem_format("%s%s%s", walk->bucket, walk->prefix[0] != '\0' ? "/" : "", walk->prefix);
    struct stat status;
    (void)snprintf(walk->path, sizeof walk->path, "%s", walk->prefix);
    if (!confined_stat(walk->drive->root, top, &status))
        return errno == ENOENT ? OK : leave_out_unreadable(walk);
    return S_ISDIR(status.st_mode) ? descend(walk, walk->drive->root, top) : leave_out_link(walk);
}

static bool is_metadata_file(const char *name)
{
    return strcmp(name, "xl.meta") == 0 || strcmp(name, "xl.json") == 0;
}

static bool has_key(const struct key_walk *walk, const struct minio_drive *drive)
{
    struct stat status;
    for (unsigned is_old = 0; is_old < 2 && drive->path != NULL; is_old++) {
        AUTO_STRING file =
            mem_format("%s/%s/xl.%s", walk->bucket, walk->path, is_old ? "json" : "meta");
        if (confined_stat(drive->root, file, &status) && S_ISREG(status.st_mode))
            return true;
    }
    return false;
}

/* walk->path is the directory of a key. */
static enum err visit_key(struct key_walk *walk)
{
    const struct minio_pool *pools = walk->deployment->pools;
    const struct minio_drive *set =
        walk->drive - (walk->next_drive - 1) % pools[walk->pool].format.set_size;
    for (const struct minio_drive *earlier = set; earlier < walk->drive; earlier++) {
        if (has_key(walk, earlier))
            return OK;
    }
    if (set != minio_pool_set_of(&pools[walk->pool], walk->path))
        return leave_out(walk, ERR_UNSUPPORTED, "it is in the wrong erasure set",
                         "MinIO does not serve it either");
    for (uint32_t p = 0; p < walk->pool; p++) {
        set = minio_pool_set_of(&pools[p], walk->path);
        for (uint32_t i = 0; i < pools[p].format.set_size; i++) {
            if (has_key(walk, &set[i]))
                return OK;
        }
    }
    size_t bytes = strlen(walk->path);
    size_t suffix = strlen(DIRECTORY_OBJECT_SUFFIX);
    bool is_directory =
        bytes > suffix && strcmp(walk->path + bytes - suffix, DIRECTORY_OBJECT_SUFFIX) == 0;
    (void)snprintf(walk->key, sizeof walk->key, "%.*s%s",
                   (int)(is_directory ? bytes - suffix : bytes), walk->path,
                   is_directory ? "/" : "");
    return OK;
}

/* In the layout of plain files, an empty directory is an object. */
static enum err end_directory(struct key_walk *walk)
{
    const struct level *level = &walk->levels[--walk->depth];
    enum err err = errno != 0 ? leave_out_unreadable(walk) : OK;
    if (err == OK && walk->deployment->is_fs && !level->has_entries && walk->depth > 0)
        (void)snprintf(walk->key, sizeof walk->key, "%s/", walk->path);
    (void)closedir(level->directory); /* it was only read */
    return err;
}

/* Sets walk->key if the next entry is one. */
static enum err step(struct key_walk *walk)
{
    struct level *level = &walk->levels[walk->depth - 1];
    char *end = walk->path + level->path_bytes;
    *end = '\0';
    const struct dirent *entry = confined_readdir(level->directory);
    if (entry == NULL)
        return end_directory(walk);
    level->has_entries = true;
    if (entry->d_type == DT_REG && !walk->deployment->is_fs) {
        bool is_key = is_metadata_file(entry->d_name) && !level->has_key && level->path_bytes > 0 &&
                      !is_sidecar(walk, level->directory, entry->d_name);
        level->has_key |= is_key;
        return is_key ? visit_key(walk) : OK;
    }
    (void)snprintf(end, sizeof walk->path - level->path_bytes, "%s%s",
                   level->path_bytes > 0 ? "/" : "", entry->d_name);
    if (entry->d_type == DT_DIR)
        return descend(walk, dirfd(level->directory), entry->d_name);
    if (entry->d_type != DT_REG)
        return leave_out_link(walk);
    if (strcmp(walk->bucket, MINIO_SYSTEM_BUCKET) == 0 &&
        is_sidecar(walk, level->directory, entry->d_name))
        return OK; /* in a bucket, MinIO served it as an object */
    (void)snprintf(walk->key, sizeof walk->key, "%s", walk->path);
    return OK;
}

enum err key_walk_next(struct key_walk *walk, const char **out_key, const char **out_cause)
{
    enum err err = OK;
    walk->key[0] = '\0';
    while (err == OK && walk->key[0] == '\0' && walk->pool < walk->deployment->pool_count)
        err = walk->depth > 0 ? step(walk) : begin_next_drive(walk);
    *out_key = err != OK || walk->key[0] != '\0' ? walk->key : NULL;
    *out_cause = walk->cause;
    return err;
}
