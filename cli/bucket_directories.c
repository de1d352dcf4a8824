/* See bucket_directories.h. */
#include "bucket_directories.h"

#include "base/drive_path.h"
#include "base/housekeeping.h"
#include "base/log.h"
#include "data_directory.h"
#include "s3/name.h"
#include "storaged/drive_file.h"

#include <dirent.h>
#include <fts.h>
#include <stdio.h>
#include <sys/stat.h>

#define RECORD_NAME "bucket-directories"

enum { LIST_BYTES_MAX = OPTIONS_DIRECTORIES_MAX * DRIVE_FILE_BYTES_MAX, TREE_ENTRIES_MAX = 1000 };

void bucket_directories_deinit(struct bucket_directories *found)
{
    for (uint32_t i = 0; i < OPTIONS_DIRECTORIES_MAX; i++)
        bytes_deinit(&found->present[i]);
    bytes_deinit(&found->unseen);
}

static struct slice next_name(struct slice *list)
{
    struct slice name = slice_first(*list, slice_find(*list, ','));
    *list = slice_skip(*list, name.bytes + 1);
    return name;
}

static bool contains(const struct bytes *list, struct slice name)
{
    for (struct slice rest = bytes_slice(list); rest.bytes > 0;) {
        if (slice_equal(next_name(&rest), name))
            return true;
    }
    return false;
}

static void read_record(const char *drive, struct bytes *seen)
{
    AUTO_STRING path = mem_format("%s/" RECORD_NAME, drive);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return;
    AUTO_STRING text = mem_alloc_array(DRIVE_FILE_BYTES_MAX, 1);
    bytes_append(seen, slice_of(text, fread(text, 1, DRIVE_FILE_BYTES_MAX, file)));
    (void)fclose(file); /* only read */
}

static bool is_directory(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

/* Whether `path` has only directories below it, as after `mkdir -p bucket/prefix`. */
static bool is_bare_tree(char *path)
{
    FTS *tree = fts_open((char *[]){path, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    if (tree == NULL)
        return false;
    const FTSENT *entry = fts_read(tree);
    for (unsigned i = 0; i < TREE_ENTRIES_MAX && entry != NULL &&
                         (entry->fts_info == FTS_D || entry->fts_info == FTS_DP);
         i++)
        entry = fts_read(tree);
    bool is_bare = entry == NULL;
    (void)fts_close(tree); /* only read */
    return is_bare;
}

/* Whether the entry stands for a bucket. If so, `present` has it afterwards. */
static bool consider(const struct server_options *options, uint32_t drive, const char *name,
                     struct bytes *present)
{
    AUTO_STRING directory = drive_path_data_directory(options->directories[drive]);
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    AUTO_STRING minio_settings = mem_format("%s/.minio.sys/buckets/%s", directory, name);
    if (name[0] == '.' || is_housekeeping_name(slice_of_text(name)) || !is_directory(path))
        return false;
    bool is_empty = data_directory_looks_empty(path);
    if (data_directory_has_minio(options->directories[drive]) &&
        (!is_empty || is_directory(minio_settings)))
        return false; /* the import creates it, with its settings */
    is_empty = is_empty || (options->acts_as_minio && is_bare_tree(path));
    const char *cause = !is_empty ? "it contains files; upload them with a client"
                        : !s3_bucket_name_valid(slice_of_text(name)) ? "its name is invalid"
                        : present->bytes + strlen(name) >= present->max
                            ? "there are too many directories; use --buckets"
                            : NULL;
    if (cause != NULL)
        log_warn("server: a directory does not become a bucket: %s path=%s", cause, path);
    else if (!contains(present, slice_of_text(name)))
        bytes_append_format(present, "%s,", name);
    return cause == NULL;
}

static void list_present(const struct server_options *options, uint32_t drive,
                         struct bytes *present)
{
    AUTO_STRING path = drive_path_data_directory(options->directories[drive]);
    present->max = DRIVE_FILE_BYTES_MAX - 1;
    DIR *directory = opendir(path);
    if (directory == NULL)
        return; /* the node reports a drive that it cannot use */
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        (void)consider(options, drive, entry->d_name, present); /* the list has the result */
    (void)closedir(directory);                                  /* only read */
}

void bucket_directories_find(const struct server_options *options,
                             struct bucket_directories *out_found)
{
    AUTO_VALUE(bytes) seen = {.max = LIST_BYTES_MAX};
    out_found->unseen.max = LIST_BYTES_MAX;
    if (!host_roles_include(options->roles, HOST_ROLE_GATEWAY))
        return;
    for (uint32_t i = 0; i < options->directory_count; i++) {
        if (!drive_path_is_hidden(options->directories[i]))
            continue;
        read_record(options->directories[i], &seen);
        list_present(options, i, &out_found->present[i]);
    }
    for (uint32_t i = 0; i < options->directory_count; i++) {
        for (struct slice rest = bytes_slice(&out_found->present[i]); rest.bytes > 0;) {
            struct slice name = next_name(&rest);
            if (!contains(&seen, name) && !contains(&out_found->unseen, name))
                bytes_append_format(&out_found->unseen, "%.*s,", SLICE_PRINT(name));
        }
    }
}

void bucket_directories_add(const struct server_options *options, uint32_t drive, const char *name,
                            struct bucket_directories *found)
{
    if (consider(options, drive, name, &found->present[drive]) &&
        !contains(&found->unseen, slice_of_text(name)))
        bytes_append_format(&found->unseen, "%s,", name);
}

void bucket_directories_rescan(const struct server_options *options, uint32_t drive,
                               struct bucket_directories *found)
{
    size_t known_bytes = found->present[drive].bytes;
    list_present(options, drive, &found->present[drive]);
    bytes_append(&found->unseen, slice_skip(bytes_slice(&found->present[drive]), known_bytes));
}

void bucket_directories_record(struct io *io, const struct server_options *options,
                               struct bucket_directories *found)
{
    bytes_clear(&found->unseen);
    for (uint32_t i = 0; i < options->directory_count; i++) {
        const char *drive = options->directories[i];
        struct slice names = bytes_slice(&found->present[i]);
        if (!drive_path_is_hidden(drive))
            continue;
        enum err err = names.bytes > 0 ? drive_file_write(io, drive, RECORD_NAME, names)
                                       : drive_file_remove(io, drive, RECORD_NAME);
        if (err != OK && err != ERR_NOT_FOUND)
            log_warn("server: cannot record the directories that became buckets: %s directory=%s",
                     err_text(err), drive);
    }
}
