/* See register_drives.h. */
#include "register_drives.h"

#include "base/mem.h"
#include "storaged/drive_file.h"
#include "storaged/host_files.h"

#define FILE_NAME "register"

struct register_file register_drives_load(struct io *io, const char *const *directories,
                                          uint32_t count, const uint8_t cluster_id[16])
{
    struct register_file newest = {0};
    memcpy(newest.cluster_id, cluster_id, sizeof newest.cluster_id);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t text[REGISTER_BYTES_MAX];
        size_t bytes = 0;
        struct register_file file;
        if (drive_file_read(io, directories[i], FILE_NAME, text, sizeof text, &bytes) == OK &&
            register_file_decode(slice_of(text, bytes), &file) == OK &&
            memcmp(file.cluster_id, cluster_id, sizeof file.cluster_id) == 0 &&
            file.serial > newest.serial)
            newest = file;
    }
    return newest;
}

enum err register_drives_store(struct io *io, const char *const *directories, uint32_t count,
                               struct register_file *file)
{
    AUTO_VALUE(bytes) text = {.max = REGISTER_BYTES_MAX};
    enum err result = ERR_NOT_FOUND;
    file->serial++;
    register_file_encode(file, &text);
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING path = mem_format("%s/superblock", directories[i]);
        struct file_info info;
        if (io_stat(io, path, &info) != OK)
            continue; /* it may be a bare mount point */
        enum err err = drive_file_write(io, directories[i], FILE_NAME, bytes_slice(&text));
        result = result == OK ? OK : err;
    }
    return result;
}

enum err register_drives_store_serving(struct io *io, struct storage *storage,
                                       struct register_file *file)
{
    AUTO_VALUE(bytes) text = {.max = REGISTER_BYTES_MAX};
    file->serial++;
    register_file_encode(file, &text);
    return storage_put_host_file(
        io, storage, (struct host_file){.name = FILE_NAME, .content = bytes_slice(&text)});
}

bool register_drive_is_usable(const struct drive_status *drive)
{
    return drive->state == DRIVE_STATE_OK || drive->state == DRIVE_STATE_FULL ||
           drive->state == DRIVE_STATE_DRAINING || drive->state == DRIVE_STATE_INDEXING;
}
