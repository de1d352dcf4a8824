/* See data_directory.h. */
#include "data_directory.h"

#include "base/drive_path.h"
#include "base/housekeeping.h"

#include <dirent.h>
#include <sys/stat.h>

enum layout {
    LAYOUT_UNDECIDED, /* empty, missing, unreadable or foreign */
    LAYOUT_FLAT,
    LAYOUT_HIDDEN,
    LAYOUT_BUCKETS, /* no drive yet, and only empty directories */
};

static bool has_entry(const char *directory, const char *name, mode_t type)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    struct stat status;
    return stat(path, &status) == 0 && (status.st_mode & S_IFMT) == type;
}

bool data_directory_looks_empty(const char *path)
{
    DIR *directory = opendir(path);
    if (directory == NULL)
        return false;
    const struct dirent *entry = readdir(directory);
    while (entry != NULL &&
           (entry->d_name[0] == '.' || is_housekeeping_name(slice_of_text(entry->d_name))))
        entry = readdir(directory);
    bool is_empty = entry == NULL;
    (void)closedir(directory); /* only read */
    return is_empty;
}

static bool holds_only_buckets(const char *path)
{
    DIR *directory = opendir(path);
    if (directory == NULL)
        return false;
    bool found = false;
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        const char *name = entry->d_name;
        if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ||
            is_housekeeping_name(slice_of_text(name)))
            continue;
        AUTO_STRING inner = mem_format("%s/%s", path, name);
        found = name[0] != '.' && data_directory_looks_empty(inner);
        if (!found)
            break;
    }
    (void)closedir(directory); /* only read */
    return found;
}

static enum layout layout_of(const char *directory)
{
    if (drive_path_is_hidden(directory) || has_entry(directory, "superblock", S_IFREG))
        return LAYOUT_FLAT;
    if (has_entry(directory, ".shale", S_IFDIR) || has_entry(directory, ".minio.sys", S_IFDIR))
        return LAYOUT_HIDDEN;
    /* A drive that has lost its superblock must be noticed, and not get an empty one beside it. */
    if (has_entry(directory, "seal-key", S_IFREG) || has_entry(directory, "metadata-made", S_IFREG))
        return LAYOUT_FLAT;
    return holds_only_buckets(directory) ? LAYOUT_BUCKETS : LAYOUT_UNDECIDED;
}

void data_directories_find_drives(char **directories, uint32_t count,
                                  enum drive_preference preference)
{
    bool prefers_hidden = preference == DRIVES_HIDDEN;
    bool any_flat = false;
    for (uint32_t i = 0; i < count; i++) {
        enum layout layout = layout_of(directories[i]);
        any_flat |= layout == LAYOUT_FLAT;
        prefers_hidden |=
            layout == LAYOUT_HIDDEN || (layout == LAYOUT_BUCKETS && preference != DRIVES_FLAT);
    }
    for (uint32_t i = 0; i < count; i++) {
        /* Beside a flat drive, empty directories are what is left of one that was emptied. */
        if (layout_of(directories[i]) != LAYOUT_HIDDEN && (any_flat || !prefers_hidden))
            continue;
        AUTO_STRING given = directories[i];
        size_t bytes = strlen(given);
        while (bytes > 0 && given[bytes - 1] == '/')
            bytes--;
        directories[i] = mem_format("%.*s" DRIVE_HIDDEN_SUFFIX, (int)bytes, given);
    }
}

bool data_directory_has_minio(const char *drive)
{
    AUTO_STRING directory = drive_path_data_directory(drive);
    return drive_path_is_hidden(drive) && has_entry(directory, ".minio.sys", S_IFDIR);
}
