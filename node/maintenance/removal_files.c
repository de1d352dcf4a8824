/* See removal_files.h. */
#include "removal_files.h"

#include "base/log.h"
#include "base/mem.h"
#include "storaged/drive_file.h"
#include "storaged/host_files.h"

#include <assert.h>

#define MARKER_NAME "removed"
#define TOMBSTONES_NAME "removed-hosts"
static_assert((int)TOMBSTONES_BYTES_MAX <= (int)DRIVE_FILE_BYTES_MAX);

/* Also before the storage is open. A directory without the host file may be a bare mount point,
 * which must stay empty. */
void removal_marker_write(struct io *io, const struct node_options *options)
{
    struct slice text = SLICE_LITERAL("This drive's host was removed from its cluster.\n");
    for (uint32_t i = 0; i < options->directory_count; i++) {
        /* Without it, the other hosts say so again at the next start. */
        if (drive_file_find(io, options->directories[i], "host") == OK)
            (void)drive_file_write(io, options->directories[i], MARKER_NAME, text);
    }
}

bool removal_marker_exists(struct io *io, const struct node_options *options)
{
    for (uint32_t i = 0; i < options->directory_count; i++) {
        if (drive_file_find(io, options->directories[i], MARKER_NAME) == OK)
            return true;
    }
    return false;
}

void removal_marker_explain(struct io *io, const struct node_options *options)
{
    bool is_marked = false;
    for (uint32_t i = 0; i < options->directory_count; i++) {
        if (drive_file_find(io, options->directories[i], MARKER_NAME) != OK)
            continue;
        is_marked = true;
        log_error("node: cannot start: the host of this drive was removed from its cluster, so it "
                  "holds no current data; empty it to use it again directory=%s",
                  options->directories[i]);
    }
    if (!is_marked) /* the other hosts have said so of the identity that all its drives have */
        log_error("node: cannot start: this host was removed from its cluster, so its drives hold "
                  "no current data; empty them to add the machine as a new host");
}

bool removal_tombstones_save(struct io *io, struct storage *storage,
                             const struct tombstones *tombstones)
{
    AUTO_VALUE(bytes) text = {.max = TOMBSTONES_BYTES_MAX};
    tombstones_encode(tombstones, &text);
    struct host_file file = {.name = TOMBSTONES_NAME, .content = bytes_slice(&text)};
    return storage_put_host_file(io, storage, file) == OK;
}

void removal_tombstones_load(struct io *io, const struct node_options *options,
                             struct tombstones *out_tombstones)
{
    AUTO_FREE uint8_t *text = mem_alloc(TOMBSTONES_BYTES_MAX);
    AUTO_FREE struct tombstones *found = mem_new(struct tombstones);
    memset(out_tombstones, 0, sizeof *out_tombstones);
    for (uint32_t i = 0; i < options->directory_count; i++) {
        size_t bytes = 0;
        if (drive_file_read(io, options->directories[i], TOMBSTONES_NAME, text,
                            TOMBSTONES_BYTES_MAX, &bytes) == OK &&
            tombstones_decode(slice_of(text, bytes), found) == OK &&
            found->count > out_tombstones->count)
            *out_tombstones = *found;
    }
}
