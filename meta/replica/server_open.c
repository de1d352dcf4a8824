/* The directory of a replica.
 *
 *     identity             cluster, replica, group, log id; made last, locked while open
 *     log/                 segments (log_files.h)
 *     state/<replica>/     the store
 *     split-.../           the replica of a child group, until it starts (server_split.h) */
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "identity_file.h"
#include "runtime/lane_pool.h"
#include "server_core.h"
#include "server_split.h"
#include <assert.h>
#include <inttypes.h>
#include <string.h>

enum {
    NAMES_BYTES_MAX = 1 << 20,
    BLOB_BYTES_MIN = 4096,
    LANE_IDLE_MS = 2 * SERVER_TICK_ENTRY_MS,
    STATE_WRITE_BUFFER_BYTES = 32 << 20, /* fewer and larger files of the first level */
};
#define SCRATCH_PREFIX "reading-"

static char *path_in(const struct meta_server *server, const char *name)
{
    return mem_format("%s/%s", server->directory, name);
}

char *server_store_path(const char *directory, uint64_t replica_id)
{
    return mem_format("%s/state/%016" PRIx64, directory, replica_id);
}

/* --- identity --- */

static enum err write_identity(struct io *io, const struct meta_server *server,
                               const uint8_t log_id[LOG_ID_BYTES])
{
    struct identity_file identity = {.replica = {.replica_id = server->options.replica_id,
                                                 .group_id = server->options.group_id}};
    memcpy(identity.replica.cluster_id, server->options.cluster_id,
           sizeof identity.replica.cluster_id);
    memcpy(identity.log_id, log_id, LOG_ID_BYTES);
    return identity_file_write(io, server->directory, &identity);
}

static enum err read_identity(struct io *io, const char *directory,
                              struct identity_file *out_identity)
{
    enum err err = identity_file_read(io, directory, out_identity);
    if (err == ERR_CORRUPT)
        log_error("meta: %s/identity is damaged", directory);
    if (err == ERR_UNSUPPORTED)
        log_error("meta: %s/identity has a format version that this release does not support",
                  directory);
    return err;
}

static enum err check_identity(const struct meta_server *server,
                               const struct meta_replica_identity *identity)
{
    const struct meta_server_options *options = &server->options;
    if (memcmp(identity->cluster_id, options->cluster_id, 16) != 0 ||
        identity->replica_id != options->replica_id || identity->group_id != options->group_id) {
        log_error("meta: %s belongs to another cluster or replica", server->directory);
        return FAIL(ERR_MISMATCH, "identity mismatch directory=%s", server->directory);
    }
    return OK;
}

enum err meta_server_identify(struct io *io, const char *directory,
                              struct meta_replica_identity *out_identity)
{
    struct identity_file identity;
    TRY(read_identity(io, directory, &identity));
    *out_identity = identity.replica;
    return OK;
}

/* Lock and check; the id of the log comes from here. */
static enum err open_identity(struct io *io, struct meta_server *server,
                              uint8_t out_log_id[LOG_ID_BYTES])
{
    AUTO_STRING path = path_in(server, "identity");
    struct identity_file identity;
    enum err err = io_open(io, path, FILE_WRITE, &server->identity);
    if (err == ERR_NOT_FOUND)
        log_error("meta: %s is missing; restore it", path);
    TRY(err);
    err = io_lock(io, server->identity);
    if (err == ERR_LOCKED)
        log_error("meta: %s is in use by another process", server->directory);
    TRY(err);
    TRY(read_identity(io, server->directory, &identity));
    TRY(check_identity(server, &identity.replica));
    /* The process that created it may have been killed before its sync. */
    TRY(io_sync_directory(io, server->directory));
    memcpy(out_log_id, identity.log_id, LOG_ID_BYTES);
    return OK;
}

/* --- log and store --- */

/* A flush that waits for space needs the deletions that the log is still to take. */
static uint64_t flush_bytes(void *context)
{
    const struct meta_server *server = context;
    return server->flush_granted_bytes > 0 && !kv_is_starved(server->kv)
               ? server->flush_granted_bytes
               : 0;
}

static void log_changed(void *context)
{
    server_wake(context);
}

static enum err open_log(struct io *io, struct meta_server *server,
                         const uint8_t log_id[LOG_ID_BYTES])
{
    AUTO_STRING path = path_in(server, "log");
    struct meta_log_options options = {
        .directory = path,
        .segment_bytes = server->options.log_segment_bytes,
        .segment_bytes_max = server->options.group_id != META_ROOT_GROUP ? RANGE_SEGMENT_BYTES : 0,
        .budget = server->options.budget,
        .metrics = server->options.metrics,
        .changed = log_changed,
        .flush_bytes = flush_bytes,
        .context = server,
    };
    memcpy(options.id, log_id, LOG_ID_BYTES);
    return meta_log_open(io, &options, &server->log);
}

struct open_job {
    struct meta_server *server;
    bool create;
    enum err err;
};

enum err server_open_store(struct lane *lane, struct kv_provider *provider, const char *path,
                           bool create, const struct budget *budget, struct kv **out_kv)
{
    bool compacts_in_steps = budget != NULL && !budget_covers_cycle(budget, 0);
    struct kv_options options = {
        .disk_bytes = budget != NULL ? budget->total_bytes : 0,
        .write_buffer_bytes = STATE_WRITE_BUFFER_BYTES,
        .blob_bytes_min = BLOB_BYTES_MIN,
        .compacts_in_steps = compacts_in_steps,
        .has_parity = true,
        .create = create,
        .discard = create,
    };
    enum err err = kv_open(provider, lane, path, &options, out_kv);
    if (err == ERR_NOT_FOUND) {
        log_error("meta: the state store %s is missing", path);
        return FAIL(ERR_CORRUPT, "missing state store path=%s", path);
    }
    TRY(err);
    return create ? kv_flush(lane, *out_kv) : OK;
}

/* What is read without a quorum must not change what a later start finds: it is done on a copy
 * (hard links), which the next start clears away. */
static enum err open_scratch(struct lane *lane, struct meta_server *server)
{
    AUTO_STRING path =
        mem_format("%s/" SCRATCH_PREFIX "%016" PRIx64, server->directory, server->boot);
    TRY(kv_checkpoint(lane, server->kv, path));
    kv_close(TAKE(server->kv));
    return server_open_store(lane, server->options.kv, path, false, meta_log_budget(server->log),
                             &server->kv);
}

static enum err open_store(struct lane *lane, struct meta_server *server, bool create)
{
    AUTO_STRING path = server_store_path(server->directory, server->options.replica_id);
    TRY(server_open_store(lane, server->options.kv, path, create, meta_log_budget(server->log),
                          &server->kv));
    if (server->seams.reads_only)
        TRY(open_scratch(lane, server));
    return create ? OK : state_open(lane, server->kv, &server->state);
}

static void open_on_lane(struct lane *lane, void *argument)
{
    struct open_job *job = argument;
    job->err = open_store(lane, job->server, job->create);
}

static void open_state_on_lane(struct lane *lane, void *argument)
{
    struct open_job *job = argument;
    job->err = state_open(lane, job->server->kv, &job->server->state);
}

static enum err open_lanes(struct io *io, struct meta_server *server)
{
    /* A host has hundreds of key ranges, most of them idle. The root keeps its threads, so that it
     * goes on when the process cannot start any more. */
    if (server->options.group_id == META_ROOT_GROUP) {
        TRY(lane_new(io, "meta-apply", 1, &server->apply_lane));
        TRY(lane_new(io, "meta-flush", 1, &server->flush_lane));
    } else {
        server->apply_lane = lane_new_on_demand(io, "meta-apply", LANE_IDLE_MS);
        server->flush_lane = lane_new_on_demand(io, "meta-flush", LANE_IDLE_MS);
    }
    server->write_lane = lane_new_on_demand(io, "meta-write", LANE_IDLE_MS);
    server->read_lane = server->seams.read_lane;
    if (server->read_lane != NULL)
        return OK;
    return lane_new_pool(io, "meta-read", SERVER_READ_THREADS, &server->read_lane);
}

static enum err open_state(struct io *io, struct meta_server *server, bool create)
{
    struct open_job job = {.server = server, .create = create};
    TRY(lane_run(io, server->apply_lane, open_on_lane, &job));
    return job.err;
}

static enum err create_state(struct io *io, struct meta_server *server)
{
    struct server_seed *seed = server->seams.seed;
    TRY(open_state(io, server, true));
    if (seed != NULL)
        TRY(seed->fill(io, seed, server));
    struct open_job job = {.server = server};
    TRY(lane_run(io, server->apply_lane, open_state_on_lane, &job));
    TRY(job.err);
    if (seed == NULL)
        return OK;
    struct state_position position = state_position(server->state);
    if (position.index != seed->index || position.term != seed->term ||
        position.hash != seed->state_hash)
        return FAIL(ERR_CORRUPT, "state copy is at index=%" PRIu64 ", expected %" PRIu64,
                    position.index, seed->index);
    return OK;
}

/* Of lives that could only read. */
static enum err clear_scratch(struct io *io, const struct meta_server *server)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(io, server->directory, &names));
    TEXT_LIST_EACH (name, &names) {
        if (strncmp(name, SCRATCH_PREFIX, sizeof SCRATCH_PREFIX - 1) != 0)
            continue;
        AUTO_STRING path = path_in(server, name);
        TRY(io_remove_tree(io, path));
    }
    return OK;
}

/* --- the first start --- */

static enum err check_empty(struct io *io, const struct meta_server *server)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(io, server->directory, &names));
    if (names.bytes == 0)
        return OK;
    log_error("meta: %s is not empty", server->directory);
    return FAIL(ERR_EXISTS, "directory=%s", server->directory);
}

/* Their names become durable with that of the identity, which says that they are there: it is
 * in the same directory, which is synced after it. */
static enum err make_directories(struct io *io, const struct meta_server *server)
{
    AUTO_STRING log = path_in(server, "log");
    AUTO_STRING state = path_in(server, "state");
    enum err err = OK;
    if (!server->seams.directory_is_made)
        err = io_make_directory(io, server->directory);
    if (err != ERR_EXISTS)
        TRY(err);
    TRY(check_empty(io, server));
    TRY(io_sync_parent(io, server->directory));
    TRY(io_make_directory(io, log));
    return io_make_directory(io, state);
}

static enum err create_group(struct io *io, struct meta_server *server)
{
    struct raft_membership alone = {.voters = {server->options.replica_id}, .voter_count = 1};
    const struct raft_membership *membership = server->seams.membership;
    const struct server_seed *seed = server->seams.seed;
    uint64_t ticket = 0;
    server->parity.is_log_allowed = server->options.creates_latest;
    meta_log_set_parity(server->log, server->options.creates_latest);
    if (seed != NULL)
        TRY(meta_log_create_group(server->log, server->options.group_id, seed->index, seed->term,
                                  &seed->membership, &ticket));
    else
        TRY(meta_log_create_group(server->log, server->options.group_id, 0, 0,
                                  membership != NULL ? membership : &alone, &ticket));
    return meta_log_wait(io, server->log, ticket);
}

static enum err create(struct io *io, struct meta_server *server)
{
    uint8_t log_id[LOG_ID_BYTES];
    io_random(io, log_id, sizeof log_id);
    TRY(make_directories(io, server));
    TRY(open_log(io, server, log_id));
    TRY(create_group(io, server));
    TRY(create_state(io, server));
    TRY(write_identity(io, server, log_id));
    return open_identity(io, server, log_id);
}

enum err server_create_files(struct io *io, const struct meta_server_options *options,
                             struct server_seed *seed)
{
    AUTO_STRING directory = mem_format("%s", options->directory);
    struct meta_server server = {
        .options = *options, .seams = {.seed = seed}, .directory = directory};
    uint8_t log_id[LOG_ID_BYTES];
    io_random(io, log_id, sizeof log_id);
    TRY(make_directories(io, &server));
    TRY(open_log(io, &server, log_id));
    enum err err = create_group(io, &server);
    meta_log_close(io, server.log);
    TRY(err);
    TRY(seed->fill(io, seed, &server));
    return write_identity(io, &server, log_id);
}

/* --- open and close --- */

enum err meta_server_probe(struct io *io, const char *directory, bool *out_made)
{
    AUTO_STRING path = mem_format("%s/identity", directory);
    struct file_info info;
    enum err err = io_stat(io, path, &info);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *out_made = err == OK;
    return OK;
}

enum err server_open(struct io *io, struct meta_server *server)
{
    uint8_t log_id[LOG_ID_BYTES];
    TRY(open_lanes(io, server));
    if (server->options.create)
        return create(io, server);
    TRY(open_identity(io, server, log_id));
    TRY(clear_scratch(io, server));
    TRY(open_log(io, server, log_id));
    return open_state(io, server, false);
}

static void close_on_lane(struct lane *lane, void *argument)
{
    (void)lane;
    struct meta_server *server = argument;
    kv_close(TAKE(server->kv));
}

void server_close(struct io *io, struct meta_server *server)
{
    meta_log_close(io, server->log);
    struct list_node *node = NULL;
    while ((node = list_pop_front(&server->writes)) != NULL)
        mem_free(CONTAINER_OF(node, struct server_write, node));
    server_group_deinit(server);
    state_free(TAKE(server->state));
    /* Takes as long as the drive does, which is not to hold up the reactor. */
    if (server->kv != NULL)
        (void)lane_run(io, server->apply_lane, close_on_lane, server); /* canceled: below */
    if (server->seams.read_lane == NULL)
        lane_free(server->read_lane);
    lane_free(server->flush_lane);
    lane_free(server->write_lane);
    lane_free(server->apply_lane);
    raft_free(server->raft);
    kv_close(server->kv);
    file_close(server->identity);
    mem_free(server->scratch);
    mem_free(server->readers);
    mem_free(server->directory);
    mem_free(server);
}
