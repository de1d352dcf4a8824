/* See deployment.h. */
#include "deployment.h"

#include "base/mem.h"
#include "confined.h"
#include "minio_activity.h"
#include "msgpack.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define REFUSE(out_cause, ...) (*(out_cause) = mem_format(__VA_ARGS__), ERR_INVALID)

enum { HEALING_RECORD_BYTES_MAX = 16 << 20 };

/* Since 2024, MinIO keeps the record of a rebuild after it has finished. */
static bool is_healing(int root)
{
    AUTO_VALUE(bytes) record = {.max = HEALING_RECORD_BYTES_MAX};
    if (!confined_read(root, MINIO_SYSTEM_BUCKET "/buckets/.healing.bin", &record))
        return !confined_is_absent();
    struct decoder in = decoder_of(bytes_slice(&record));
    bool is_finished = false, has_failures = false;
    for (uint32_t pairs = msgpack_map(&in); pairs > 0 && !in.failed; pairs--) {
        struct slice name = msgpack_bytes(&in);
        if (slice_equal_text(name, "ItemsFailed"))
            has_failures = msgpack_number(&in) > 0;
        else if (slice_equal_text(name, "Finished"))
            is_finished = slice_equal_text(msgpack_skip(&in), "\xc3"); /* true */
        else
            (void)msgpack_skip(&in); /* another field */
    }
    return in.failed || !is_finished || has_failures;
}

static uint32_t drive_count_of(const struct minio_pool *pool)
{
    return pool->format.set_count * pool->format.set_size;
}

const struct minio_drive *minio_pool_set_of(const struct minio_pool *pool, const char *path)
{
    return &pool->drives[(size_t)drive_format_set_of(&pool->format, path) * pool->format.set_size];
}

/* --- opening --- */

/* NULL if the drive does not belong to the same deployment as the others. */
static struct minio_pool *pool_for(struct deployment *deployment, const struct drive_format *format)
{
    const struct drive_format *first = &deployment->pools[0].format;
    if (deployment->pool_count > 0 &&
        (format->is_fs || first->is_fs ||
         memcmp(format->deployment, first->deployment, XL_ID_BYTES) != 0))
        return NULL;
    for (uint32_t i = 0; i < deployment->pool_count; i++) {
        struct minio_pool *pool = &deployment->pools[i];
        if (pool->format.pool == format->pool)
            return pool->format.set_count == format->set_count &&
                           pool->format.set_size == format->set_size
                       ? pool
                       : NULL;
    }
    if (deployment->pool_count == DEPLOYMENT_POOLS_MAX)
        return NULL;
    struct minio_pool *pool = &deployment->pools[deployment->pool_count++];
    pool->format = *format;
    pool->drives = mem_alloc_array(drive_count_of(pool), sizeof *pool->drives);
    deployment->drive_count += drive_count_of(pool);
    deployment->is_fs = format->is_fs;
    return pool;
}

/* Takes `root` on success. ERR_NOT_FOUND: it is not a usable drive, and errno says why. */
static enum err add_drive(struct deployment *deployment, const char *path, int root,
                          char **out_cause)
{
    AUTO_VALUE(bytes) text = {.max = DRIVE_FORMAT_BYTES_MAX};
    struct drive_format format;
    if (!confined_read(root, MINIO_SYSTEM_BUCKET "/format.json", &text))
        return ERR_NOT_FOUND;
    enum err err = drive_format_parse(bytes_slice(&text), &format);
    if (err == ERR_UNSUPPORTED)
        return REFUSE(out_cause,
                      "%s has an unknown layout; start MinIO and import from its endpoint", path);
    errno = EBADMSG;
    if (err != OK)
        return ERR_NOT_FOUND;
    if (minio_is_running_on(root))
        return REFUSE(out_cause, "MinIO is running on %s; stop it, or import from its endpoint",
                      path);
    struct minio_pool *pool = pool_for(deployment, &format);
    if (pool == NULL)
        return REFUSE(out_cause,
                      "%s belongs to another deployment of MinIO than the drives before it; import "
                      "one deployment at a time",
                      path);
    struct minio_drive *drive = &pool->drives[format.set * format.set_size + format.position];
    if (drive->path != NULL)
        return REFUSE(out_cause, "%s and %s are the same drive of MinIO; name each drive once",
                      drive->path, path);
    *drive = (struct minio_drive){
        .path = mem_format("%s", path), .root = root, .is_healing = is_healing(root)};
    return OK;
}

/* Without a whole set, nothing would show which keys, users or policies are missing. */
static enum err check_sets(struct deployment *deployment, char **out_cause)
{
    for (uint32_t p = 0; p < deployment->pool_count; p++) {
        const struct minio_pool *pool = &deployment->pools[p];
        uint32_t size = pool->format.set_size;
        for (uint32_t set = 0; set < pool->format.set_count; set++) {
            uint32_t missing = 0;
            for (uint32_t i = 0; i < size; i++)
                missing += pool->drives[set * size + i].path == NULL;
            deployment->missing_count += missing;
            if (missing > size / 2)
                return REFUSE(out_cause,
                              "%u of the %u drives of an erasure set are missing; name the drives "
                              "of all of MinIO's hosts, or import from its endpoint",
                              missing, size);
        }
    }
    return OK;
}

enum err deployment_open(struct deployment *deployment, const char *const *paths, uint32_t count,
                         char **out_cause)
{
    assert(count > 0);
    int error = 0;
    for (uint32_t i = 0; i < count; i++) {
        int root = open(paths[i], O_PATH | O_DIRECTORY | O_CLOEXEC);
        enum err err = root >= 0 ? add_drive(deployment, paths[i], root, out_cause) : ERR_NOT_FOUND;
        error = errno;
        if (err != OK && root >= 0)
            (void)close(root); /* it was only read */
        if (err == ERR_NOT_FOUND && (error == EACCES || err_of_errno(error) == ERR_BUSY))
            return REFUSE(out_cause, "%s: %s; check the permissions and ulimit -n", paths[i],
                          strerror(error));
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    if (deployment->pool_count == 0)
        return REFUSE(out_cause,
                      "%s/" MINIO_SYSTEM_BUCKET "/format.json: %s; name the directories that "
                      "`minio server` was given",
                      paths[count - 1], strerror(error));
    deployment->activity_ns = deployment_activity_ns(deployment);
    return check_sets(deployment, out_cause);
}

void deployment_deinit(struct deployment *deployment)
{
    for (uint32_t p = 0; p < deployment->pool_count; p++) {
        struct minio_pool *pool = &deployment->pools[p];
        for (uint32_t i = 0; i < drive_count_of(pool); i++) {
            if (pool->drives[i].path != NULL)
                (void)close(pool->drives[i].root); /* it was only read */
            mem_free(pool->drives[i].path);
        }
        mem_free(pool->drives);
    }
    explicit_bzero(deployment, sizeof *deployment);
}

uint64_t deployment_activity_ns(const struct deployment *deployment)
{
    uint64_t latest_ns = 0;
    for (uint32_t p = 0; p < deployment->pool_count; p++) {
        const struct minio_pool *pool = &deployment->pools[p];
        for (uint32_t i = 0; i < drive_count_of(pool); i++) {
            uint64_t ns =
                pool->drives[i].path != NULL ? minio_last_ran_ns(pool->drives[i].root) : 0;
            latest_ns = ns > latest_ns ? ns : latest_ns;
        }
    }
    return latest_ns;
}

/* --- buckets --- */

/* A bucket that was deleted while a drive was offline remains on that drive. */
static bool bucket_exists(const struct deployment *deployment, const char *name)
{
    for (uint32_t p = 0; p < deployment->pool_count; p++) {
        const struct minio_pool *pool = &deployment->pools[p];
        uint32_t size = pool->format.set_size;
        for (uint32_t set = 0; set < pool->format.set_count; set++) {
            uint32_t lacking = 0;
            for (uint32_t i = 0; i < size; i++) {
                const struct minio_drive *drive = &pool->drives[set * size + i];
                struct stat status;
                lacking += drive->path != NULL && !drive->is_healing &&
                           !confined_stat(drive->root, name, &status) && confined_is_absent();
            }
            if (lacking <= size / 2)
                return true;
        }
    }
    return false;
}

/* MinIO serves no other directory, so this leaves out those of a NAS, such as @eaDir. */
static bool can_be_bucket(const char *name)
{
    for (const char *c = name; *c != '\0'; c++) {
        if (!isalnum((unsigned char)*c) && (c == name || strchr(".-_:", *c) == NULL))
            return false;
    }
    return true;
}

/* A symbolic link is included, so that the walk reports it. */
static enum err add_directories(const struct minio_drive *drive, json_t *found)
{
    int file = openat(drive->root, ".", O_RDONLY | O_CLOEXEC);
    DIR *directory = file >= 0 ? fdopendir(file) : NULL;
    if (directory == NULL)
        return ERR_IO;
    for (const struct dirent *entry; (entry = confined_readdir(directory)) != NULL;) {
        if ((entry->d_type == DT_DIR || entry->d_type == DT_LNK) && can_be_bucket(entry->d_name))
            (void)json_object_set_new_nocheck(found, entry->d_name, json_null());
    }
    int error = errno;
    (void)closedir(directory); /* it was only read */
    errno = error;
    return error == 0 ? OK : ERR_IO;
}

static int by_name(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

enum err deployment_list_buckets(const struct deployment *deployment, json_t *names)
{
    json_auto_t *found = json_object();
    for (uint32_t p = 0; p < deployment->pool_count; p++) {
        const struct minio_pool *pool = &deployment->pools[p];
        for (uint32_t i = 0; i < drive_count_of(pool); i++)
            TRY(pool->drives[i].path != NULL ? add_directories(&pool->drives[i], found) : OK);
    }
    AUTO_FREE const char **sorted = mem_alloc_array(json_object_size(found), sizeof *sorted);
    size_t count = 0;
    for (void *at = json_object_iter(found); at != NULL; at = json_object_iter_next(found, at)) {
        if (bucket_exists(deployment, json_object_iter_key(at)))
            sorted[count++] = json_object_iter_key(at);
    }
    qsort(sorted, count, sizeof *sorted, by_name);
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(names, json_string_nocheck(sorted[i]));
    return OK;
}
