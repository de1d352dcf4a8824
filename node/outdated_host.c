/* See outdated_host.h. */
#include "outdated_host.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "cluster/cluster.h"
#include "storaged/drive_file.h"
#include "storaged/format.h"

enum { NAMES_BYTES_MAX = 1 << 20 };

static enum err set_replica_aside(struct io *io, const struct node_options *options,
                                  const char *parent)
{
    AUTO_STRING path = mem_format("%s/meta", parent);
    const char *paths[] = {path};
    return meta_set_aside(
        io, &(struct meta_recover_options){.directories = paths, .count = 1, .kv = options->kv});
}

static enum err set_acceptor_aside(struct io *io, const char *drive)
{
    AUTO(buf) text = buf_new(DRIVE_FILE_BYTES_MAX);
    size_t bytes = 0;
    enum err err = drive_file_read(io, drive, "acceptor", text->data, DRIVE_FILE_BYTES_MAX, &bytes);
    if (err == OK)
        err = drive_file_write(io, drive, "acceptor.old", slice_of(text->data, bytes));
    return err == OK || err == ERR_NOT_FOUND ? drive_file_remove(io, drive, "acceptor") : err;
}

static enum err discard_votes(struct io *io, const struct node_options *options, const char *drive)
{
    AUTO_STRING ranges = mem_format("%s/ranges", drive);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(set_replica_aside(io, options, drive));
    enum err err = io_list_directory(io, ranges, &names);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING range = mem_format("%s/%s", ranges, name);
        if (strchr(name, '.') == NULL) /* the others are set aside already */
            TRY(set_replica_aside(io, options, range));
    }
    return set_acceptor_aside(io, drive);
}

/* A drive that is left out keeps its counter, so the tables of the others expose it as outdated. */
static enum err discard_on_drives(struct io *io, const struct node_options *options)
{
    struct storage_identity own;
    bool is_drive[STORAGE_DRIVES_MAX] = {false};
    TRY(storage_identify(io, options->directories, options->directory_count, &own));
    for (uint32_t i = 0; i < options->directory_count; i++) {
        struct storage_identity found;
        is_drive[i] = storage_identify(io, &options->directories[i], 1, &found) == OK;
    }
    uint64_t counter = io_wall_ms(io); /* more than any other copy can have counted */
    enum err result = ERR_NOT_FOUND;
    for (uint32_t i = 0; i < options->directory_count; i++) {
        if (!is_drive[i])
            continue;
        TRY(discard_votes(io, options, options->directories[i]));
        TRY(storage_raise_mount_counters(io, options->directories[i], counter));
        result = OK;
    }
    for (uint32_t i = 0; i < options->directory_count; i++) { /* last, in case of a crash */
        if (is_drive[i])
            TRY(drive_file_remove(io, options->directories[i], CLUSTER_CONFLICT_FILE));
    }
    return result;
}

enum err outdated_host_discard_votes(struct io *io, const struct node_options *options)
{
    enum err err = discard_on_drives(io, options);
    if (err == OK)
        log_warn("node: this host's drives are outdated copies; keeping their shards, and taking "
                 "the metadata from the other hosts because of --accept-loss");
    else
        log_error("node: cannot set aside the metadata of outdated drives: %s; check that all "
                  "drives are writable and belong to this host",
                  err_text(err));
    return err;
}
