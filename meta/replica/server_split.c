/* See server_split.h. */
#include "server_split.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "replica_path.h"
#include "state_split.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    NAMES_BYTES_MAX = 1 << 20,
    RETRY_MS_MIN = 2,
    RETRY_MS_MAX = 1000,
};
static_assert(RANGE_SEGMENT_BYTES / 2 > ENTRY_BYTES_MAX);
static_assert(META_LOG_ENTRY_BYTES_FIRST > ENTRY_BYTES_MAX + LOG_BLOCK_BYTES); /* I521 */

uint64_t range_log_segment_bytes(uint64_t configured_bytes)
{
    return configured_bytes < RANGE_SEGMENT_BYTES ? configured_bytes : RANGE_SEGMENT_BYTES;
}

bool server_is_splitting(const struct meta_server *server)
{
    return server->applied < server->split_proposed || state_bounds(server->state)->splitting != 0;
}

/* --- names --- */

struct pending {
    uint64_t child, index;
};

char *server_pending_path(const struct meta_server *parent, uint64_t child, uint64_t index)
{
    return mem_format("%s/" PENDING_PREFIX "%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64,
                      parent->directory, child, index, parent->boot);
}

static bool parse_pending(const char *name, struct pending *out_pending)
{
    enum { PREFIX_BYTES = sizeof PENDING_PREFIX - 1, FIELD_BYTES = 17 };
    if (strncmp(name, PENDING_PREFIX, PREFIX_BYTES) != 0 ||
        strlen(name) != PREFIX_BYTES + 3 * FIELD_BYTES - 1)
        return false;
    *out_pending = (struct pending){.child = strtoull(name + PREFIX_BYTES, NULL, 16),
                                    .index = strtoull(name + PREFIX_BYTES + FIELD_BYTES, NULL, 16)};
    return true;
}

/* The identity goes first, so that a crash cannot leave something that passes for a replica. */
static enum err remove_pending(struct io *io, const char *path)
{
    AUTO_STRING identity = mem_format("%s/identity", path);
    enum err err = io_unlink(io, identity);
    if (err == OK)
        err = io_sync_directory(io, path);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    return io_remove_tree(io, path);
}

/* --- steps a and b --- */

struct child_seed {
    struct server_seed seed;
    struct meta_server *parent, *child;
    struct slice entry;
    enum err err;
};

static enum err make_store(struct lane *lane, const struct child_seed *seed)
{
    const struct meta_server *parent = seed->parent;
    const struct meta_server_options *options = &seed->child->options;
    AUTO_STRING path = server_store_path(options->directory, options->replica_id);
    AUTO_STRING destination =
        replica_path_of_child(parent->directory, parent->options.group_id, options->group_id);
    AUTO_STRING final_path = server_store_path(destination, options->replica_id);
    AUTO(kv) kv = NULL;
    TRY(kv_checkpoint(lane, parent->kv, path));
    TRY(server_open_store(lane, options->kv, path, false, options->budget, &kv));
    TRY(state_split_child(lane, kv, seed->seed.index, seed->seed.term, seed->entry));
    TRY(kv_flush(lane, kv));
    return kv_announce_move(lane, kv, final_path);
}

static void make_store_on_lane(struct lane *lane, void *argument)
{
    struct child_seed *seed = argument;
    seed->err = make_store(lane, seed);
}

static enum err fill(struct io *io, struct server_seed *base, struct meta_server *child)
{
    struct child_seed *seed = CONTAINER_OF(base, struct child_seed, seed);
    seed->child = child;
    TRY(lane_run(io, seed->parent->apply_lane, make_store_on_lane, seed));
    return seed->err;
}

enum err server_split_prepare(struct io *io, struct meta_server *server, uint64_t child,
                              const struct raft_entry *entry)
{
    struct pending pending = {.child = child, .index = server->applied + 1};
    assert(pending.index <= server->committed); /* I94 */
    struct child_seed seed = {.seed = {.index = pending.index, .term = entry->term, .fill = fill},
                              .parent = server,
                              .entry = entry->payload};
    seed.seed.membership = server_membership_at(server, pending.index);
    if (server->reads_only ||
        !raft_membership_has(&seed.seed.membership, server->options.replica_id))
        return OK;
    AUTO_STRING path = server_pending_path(server, pending.child, pending.index);
    AUTO(metrics) metrics = metrics_new();
    struct meta_server_options options = server->options;
    options.directory = path;
    options.group_id = child;
    options.creates_latest = server->parity.is_log_allowed;
    options.metrics = metrics;
    options.log_segment_bytes = range_log_segment_bytes(options.log_segment_bytes);
    TRY(server_create_files(io, &options, &seed.seed));
    server_purge_bequeath(io, server, path);
    return OK;
}

/* --- steps d and e --- */

/* False: the replica has stopped. */
static bool pause_ms(struct io *io, struct meta_server *server, uint64_t *wait_ms)
{
    enum err err = OK;
    if (!server->stopping && !server->failed)
        err = signal_wait(io, &server->stops, io_now_ns(io) + *wait_ms * IO_NS_PER_MS);
    *wait_ms += 1 + *wait_ms / 4;
    *wait_ms = *wait_ms < RETRY_MS_MAX ? *wait_ms : RETRY_MS_MAX;
    return err != ERR_CANCELED && !server->stopping && !server->failed;
}

static enum err hand_over_one(struct io *io, struct meta_server *server, const char *name,
                              struct pending pending)
{
    AUTO_STRING path = mem_format("%s/%s", server->directory, name);
    bool is_complete = false;
    if (server->flushed < pending.index) { /* a restart would apply the Split again */
        signal_wake_all(io, &server->to_flush);
        return ERR_BUSY;
    }
    TRY(meta_server_probe(io, path, &is_complete));
    if (is_complete)
        TRY(server->owner->adopt_child(io, server, pending.child, path));
    return remove_pending(io, path);
}

static enum err hand_over_all(struct io *io, struct meta_server *server)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    enum err result = OK;
    TRY(io_list_directory(io, server->directory, &names));
    TEXT_LIST_EACH (name, &names) {
        struct pending pending;
        if (!parse_pending(name, &pending) || pending.index > server->applied)
            continue;
        enum err err = hand_over_one(io, server, name, pending);
        result = result == OK ? err : result;
    }
    return result;
}

static void hand_over_fiber(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    uint64_t wait_ms = RETRY_MS_MIN;
    while (server->has_pending_child) {
        server->has_pending_child = false;
        if (hand_over_all(io, server) == OK)
            continue;
        server->has_pending_child = true;
        if (!pause_ms(io, server, &wait_ms))
            break;
    }
    server->is_handing_over = false;
}

enum err server_split_hand_over(struct io *io, struct meta_server *server)
{
    if (!server->has_pending_child || server->is_handing_over || server->reads_only)
        return OK;
    server->is_handing_over = true;
    return fiber_group_spawn(io, &server->fibers, hand_over_fiber, server);
}

/* --- rule 5 --- */

/* A pending directory is made only for a committed Split that takes effect, so the store contains
 * that Split exactly if it has reached its index. */
enum err server_split_recover(struct io *io, struct meta_server *server)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    if (server->options.create || server->seams.reads_only)
        return OK;
    TRY(io_list_directory(io, server->directory, &names));
    TEXT_LIST_EACH (name, &names) {
        struct pending pending;
        if (!parse_pending(name, &pending))
            continue;
        if (pending.index <= server->applied) {
            server->has_pending_child = true;
            continue;
        }
        AUTO_STRING path = mem_format("%s/%s", server->directory, name);
        TRY(remove_pending(io, path));
        TRY(io_sync_directory(io, server->directory));
    }
    return OK;
}
