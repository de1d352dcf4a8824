/* See group_snapshot.h. */
#include "group_snapshot.h"

#include "base/mem.h"
#include "group_lend.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "rows.h"

static_assert(COPY_BATCH_BYTES + COPY_LENGTHS_BYTES + ROW_KEY_BYTES_MAX + ROW_VALUE_BYTES_MAX <=
              META_ROWS_BYTES_MAX);

struct group_snapshot {
    struct group_copy copy;
    struct meta_incarnation incarnation;
};

static enum err begin_copy(struct io *io, struct meta_group *group, void *context)
{
    struct group_snapshot *snapshot = context;
    TRY(group_borrow_begin(io, &snapshot->copy, group));
    snapshot->incarnation = group->reconciler->incarnation;
    return OK;
}

enum err group_snapshot_open(struct io *io, struct meta_group *group,
                             struct meta_snapshot_info *out_info,
                             struct group_snapshot **out_snapshot)
{
    struct group_snapshot *snapshot = mem_new(struct group_snapshot);
    enum err err = group_visit(io, group, begin_copy, snapshot);
    if (err != OK) {
        group_snapshot_close(io, snapshot);
        return err;
    }
    const struct server_seed *seed = &snapshot->copy.seed;
    *out_info = (struct meta_snapshot_info){.position = {.term = seed->term, .index = seed->index},
                                            .state_hash = seed->state_hash,
                                            .incarnation = snapshot->incarnation};
    memcpy(out_info->cluster_id, group->reconciler->options.cluster_id,
           sizeof out_info->cluster_id);
    *out_snapshot = snapshot;
    return OK;
}

enum err group_snapshot_next(struct io *io, struct group_snapshot *snapshot, struct bytes *out_rows,
                             bool *out_ended)
{
    TRY(group_borrow_next(io, &snapshot->copy, out_rows, out_ended));
    return out_rows->overflow ? FAIL(ERR_LIMIT, "a batch of the snapshot is too large") : OK;
}

void group_snapshot_close(struct io *io, struct group_snapshot *snapshot)
{
    if (snapshot != NULL)
        group_copy_end(io, &snapshot->copy);
    mem_free(snapshot);
}
