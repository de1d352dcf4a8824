/* See group_clone.h. */
#include "group_clone.h"

#include "backup_rows.h"
#include "base/mem.h"
#include "group_lane.h"
#include "group_survey.h"
#include "install_rows.h"
#include "read.h"
#include "replica_path.h"
#include "server_core.h"
#include "server_split.h"
#include "split_rows.h"

enum { FLUSH_BYTES = 16 << 20 };

/* --- rows --- */

struct write_job {
    struct group_clone *clone;
    group_clone_put_fn *put;
    struct slice rows;
};

/* The voters of the last child are not the old ones, so there is nothing to wait for. */
static enum err put_bounds(const struct group_clone *clone, struct kv_batch *batch,
                           struct slice key, struct slice value)
{
    struct bounds bounds;
    AUTO_VALUE(bytes) encoded = {.max = ROW_VALUE_BYTES_MAX};
    TRY(bounds_decode(value, &bounds));
    bounds.range = clone->range;
    bounds.splitting = 0;
    bounds_encode(&encoded, &bounds);
    kv_batch_put(batch, key, bytes_slice(&encoded));
    return OK;
}

enum err group_clone_bound_memory(struct lane *lane, const struct group_clone *clone)
{
    return kv_unflushed_bytes(clone->kv) >= FLUSH_BYTES ? kv_flush(lane, clone->kv) : OK;
}

static enum err write_some(struct lane *lane, void *argument)
{
    struct write_job *job = argument;
    struct kv *kv = job->clone->kv;
    AUTO(kv_batch) batch = kv_batch_new(kv);
    size_t total = job->rows.bytes;
    while (job->rows.bytes > 0 && total - job->rows.bytes < META_ROWS_BYTES_MAX) {
        struct slice key;
        struct slice value;
        TRY(meta_rows_next(&job->rows, &key, &value));
        if (key.data[0] == TABLE_BOUNDS && !job->clone->keeps_bounds)
            TRY(put_bounds(job->clone, batch, key, value));
        else if (job->put != NULL)
            TRY(job->put(lane, job->clone, batch, key, value));
        else
            kv_batch_put(batch, key, value);
    }
    TRY(kv_write(lane, kv, batch));
    return group_clone_bound_memory(lane, job->clone);
}

enum err group_clone_write(struct io *io, struct group_clone *clone, struct slice rows,
                           group_clone_put_fn *put)
{
    struct write_job job = {.clone = clone, .put = put, .rows = rows};
    while (job.rows.bytes > 0)
        TRY(lane_try(io, clone->lane, write_some, &job));
    return OK;
}

enum err group_clone_write_section(struct io *io, struct group_clone *clone,
                                   const struct meta_section *section, group_clone_next_fn *next,
                                   void *context, group_clone_put_fn *put)
{
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    bool ended = false;
    for (uint64_t i = 0; i < section->batch_count; i++, bytes_clear(&rows)) {
        if (ended)
            return FAIL(ERR_CORRUPT, "the backup is shorter than when it was verified");
        TRY(next(io, context, &rows, &ended));
        TRY(group_clone_write(io, clone, bytes_slice(&rows), put));
    }
    return OK;
}

/* The cluster's scope has no other use for the field, and the first install clears it. */
static enum err mark_unplaced(struct io *io, struct group_clone *clone)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    struct row_key key = row_key_1(TABLE_SCOPE, CLUSTER_SCOPE);
    scope_row_encode(&value, &(struct scope_row){.deletion = 1});
    rows_append(&rows, row_key_slice(&key), bytes_slice(&value));
    return group_clone_write(io, clone, bytes_slice(&rows), NULL);
}

enum err group_clone_is_unplaced(struct lane *lane, struct state *state, bool *out_is_unplaced)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_1(TABLE_SCOPE, CLUSTER_SCOPE);
    struct scope_row row = {0};
    enum err err = read_row(lane, state, &key, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err == OK ? scope_row_decode(bytes_slice(&value), &row) : err);
    *out_is_unplaced = row.deletion != 0;
    return OK;
}

static enum err flush_on_lane(struct lane *lane, void *kv)
{
    return kv_flush(lane, kv);
}

static enum err fill(struct io *io, struct server_seed *seed, struct meta_server *server)
{
    struct group_clone *clone = CONTAINER_OF(seed, struct group_clone, seed);
    clone->lane = server->apply_lane;
    clone->kv = server->kv;
    TRY(clone->fill(io, clone));
    if (clone->range.group != META_ROOT_GROUP)
        TRY(mark_unplaced(io, clone));
    return lane_try(io, clone->lane, flush_on_lane, clone->kv);
}

/* --- the replica --- */

static enum err create_replica(struct io *io, struct group_clone *clone,
                               struct meta_server_options with)
{
    AUTO(metrics) metrics = metrics_new();
    with.create = true;
    with.group_id = clone->range.group;
    with.metrics = metrics;
    clone->seed =
        (struct server_seed){.index = clone->position.index,
                             .term = clone->position.term,
                             .state_hash = clone->state_hash,
                             .membership = group_recovery_membership(with.replica_id, clone->tail),
                             .fill = fill};
    return server_build_replica(io, &with, &(struct server_seams){.seed = &clone->seed});
}

enum err group_clone_create(struct io *io, struct group_clone *clone,
                            const struct meta_server_options *options,
                            const struct meta_incarnation *incarnation)
{
    struct meta_server_options with = *options;
    if (clone->range.group != META_ROOT_GROUP)
        with.log_segment_bytes = range_log_segment_bytes(with.log_segment_bytes);
    TRY(create_replica(io, clone, with));
    struct group_survey recovery = {.incarnation = *incarnation,
                                    .upgrades = clone->upgrades,
                                    .tail = clone->tail,
                                    .complete = false}; /* turns the recovery hold on */
    return group_recovery_append_to_new(io, &recovery, options->directory, with.log_segment_bytes);
}

/* --- its place --- */

enum err group_clone_make_place(struct io *io, const char *root, uint64_t group,
                                char **out_directory)
{
    AUTO_STRING directory = replica_path_of_range(root, group);
    AUTO_STRING place = replica_path_parent(directory);
    AUTO_STRING ranges = replica_path_parent(place);
    enum err err = io_make_directory(io, ranges);
    if (err != ERR_EXISTS)
        TRY(err);
    TRY(io_sync_parent(io, ranges));
    TRY(io_make_directory(io, place));
    TRY(io_sync_parent(io, place));
    *out_directory = TAKE(directory);
    return OK;
}

void group_clone_remove_place(struct io *io, const char *directory)
{
    AUTO_STRING place = replica_path_parent(directory);
    (void)io_remove_tree(io, place); /* no root knows the group */
}
