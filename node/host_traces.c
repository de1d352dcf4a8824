/* See host_traces.h. */
#include "host_traces.h"

#include "base/mem.h"
#include "cluster/host_file.h"
#include "meta/catalog.h"
#include "runtime/deadline.h"
#include "storaged/catalog.h"
#include "storaged/drive_file.h"
#include "storaged/format.h"

enum {
    /* Request: the id and the mount counter u64 of each drive. Response: 1 if one is outdated. */
    KIND_MOUNT_COUNTERS = 0x0e9,
    COUNTER_BYTES = sizeof(struct drive_id) + sizeof(uint64_t),
    NAMES_BYTES_MAX = 4096,
};
#define CALL_NS (10 * IO_NS_PER_S)

/* OK if the folder has entries, ERR_NOT_FOUND if it is empty or missing. */
static enum err find_entries(struct io *io, const char *directory, const char *name)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    enum err err = io_list_directory(io, path, &names);
    if (err == ERR_LIMIT || names.overflow || names.bytes > 0)
        return OK;
    return err == OK ? ERR_NOT_FOUND : err;
}

/* A failing drive may hide what is looked for. Without a superblock on any drive, the host is a new
 * one, which a bad directory must not keep from joining. */
static bool may_exist(enum err lookup, const struct storage_identity *identity)
{
    return lookup == OK || (lookup != ERR_NOT_FOUND && identity->node_id != 0);
}

static bool lists_only_itself(struct slice host_file)
{
    AUTO_FREE struct members *members = mem_new(struct members);
    return host_file_members(host_file, members) == OK && members->count == 1;
}

/* Small objects are in the metadata, and need no segment. */
static bool may_have_buckets(struct io *io, const struct node_options *options,
                             const struct storage_identity *identity)
{
    AUTO_VALUE(meta_catalog) catalog = {0};
    struct bucket bucket;
    enum err err = catalog_load(io, options->directories, options->directory_count,
                                identity->cluster_id, &catalog);
    struct slice rows = bytes_slice(&catalog.rows);
    return err == OK ? meta_catalog_next_bucket(&rows, &bucket) : err != ERR_NOT_FOUND;
}

struct host_traces host_traces_find(struct io *io, const struct node_options *options,
                                    const struct storage_identity *identity, struct slice host_file)
{
    struct host_traces traces = {0};
    bool has_objects = false, has_root = false;
    for (uint32_t i = 0; i < options->directory_count; i++) {
        const char *directory = options->directories[i];
        /* Without any superblock, it is a leftover that formatting removes. */
        traces.has_marker |=
            identity->node_id != 0 && drive_file_find(io, directory, "metadata-made") == OK;
        if (traces.has_marker)
            return (struct host_traces){.has_marker = true, .is_member = true};
        has_objects |= may_exist(find_entries(io, directory, "segments"), identity);
        has_objects |=
            identity->node_id != 0 && find_entries(io, directory, "ranges") != ERR_NOT_FOUND;
        has_root |= may_exist(drive_file_find(io, directory, "meta/identity"), identity);
    }
    traces.is_lone_founder = identity->node_id != 0 && !has_objects && host_file.bytes > 0 &&
                             lists_only_itself(host_file) &&
                             !may_have_buckets(io, options, identity);
    traces.is_member = has_objects || (has_root && !traces.is_lone_founder);
    return traces;
}

/* --- copies of drives that have no count of starts --- */

static bool has_later_counter(const struct meta_catalog *catalog, const uint8_t *counter)
{
    struct slice rows = bytes_slice(&catalog->rows);
    struct drive_record drive;
    while (meta_catalog_next_drive(&rows, &drive)) {
        if (memcmp(drive.id.bytes, counter, sizeof drive.id.bytes) == 0)
            return drive.mount_counter > load_u64(counter + sizeof drive.id.bytes);
    }
    return false;
}

/* From the catalog, because the metadata may have no leader without the caller. */
static enum err handle_counters(struct io *io, void *context, const struct rpc_arrival *arrival,
                                struct rpc_answer *answer)
{
    const struct node_options *options = context;
    if (arrival->peer->id == 0 || arrival->head.bytes % COUNTER_BYTES != 0 ||
        arrival->head.bytes / COUNTER_BYTES > STORAGE_DRIVES_MAX)
        return FAIL(ERR_INVALID, "invalid request for mount counters address=%s",
                    arrival->peer->address);
    AUTO_VALUE(meta_catalog) catalog = {0};
    bool has_catalog =
        catalog_load(io, options->directories, options->directory_count, NULL, &catalog) == OK;
    bool is_outdated = false;
    for (size_t at = 0; has_catalog && at < arrival->head.bytes; at += COUNTER_BYTES)
        is_outdated |= has_later_counter(&catalog, arrival->head.data + at);
    encode_u8(&answer->head, is_outdated);
    return OK;
}

void host_traces_serve(struct rpc *rpc, const struct node_options *options)
{
    rpc_handle(rpc, KIND_MOUNT_COUNTERS, handle_counters, (void *)(uintptr_t)options);
}

enum err host_traces_check_outdated(struct io *io, const struct node_options *options,
                                    struct rpc_peer *member, bool *out_is_outdated)
{
    AUTO_VALUE(bytes) head = {.max = (size_t)STORAGE_DRIVES_MAX * COUNTER_BYTES};
    for (uint32_t i = 0; i < options->directory_count; i++) {
        struct drive_record drive;
        if (storage_stored_drive(io, options->directories[i], &drive) != OK)
            continue;
        bytes_append(&head, slice_of(drive.id.bytes, sizeof drive.id.bytes));
        encode_u64(&head, drive.mount_counter);
    }
    struct rpc_request request = {.kind = KIND_MOUNT_COUNTERS, .head = bytes_slice(&head)};
    AUTO_VALUE(rpc_answer) answer = {0};
    enum err err = WITH_DETACHED_TIMEOUT(io, CALL_NS, rpc_call(io, member, &request, &answer));
    *out_is_outdated = err == OK && answer.head.bytes == 1 && answer.head.data[0] == 1;
    return err;
}
