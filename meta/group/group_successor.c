/* See group_successor.h. The rows of the source are copied, its unapplied entries are replayed, and
 * the result is trimmed to the range. */
#include "group_successor.h"

#include "backup_rows.h"
#include "base/mem.h"
#include "group_clone.h"
#include "group_copy.h"
#include "group_lane.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "group_sources.h"
#include "replica_path.h"
#include "server_core.h"
#include "server_split.h"
#include "split_rows.h"
#include "state_range_recovery.h"
#include "state_split.h"

enum { ENTRIES_BYTES_MAX = 1 << 20, LOG_SEGMENTS = 3 };

struct successor {
    struct group_clone clone;
    struct meta_group *root;
    struct successor_plan plan;
    struct key_range *source_range; /* in the caller's plan */
    struct meta_server *source;     /* with RANGE_FROM_REPLICA, as are the next two */
    struct group_copy copy;
    struct meta_log_entries entries;     /* to be replayed next */
    const struct offline_log *aside_log; /* instead of `source`, as `batch` is of `entries` */
    struct offline_batch batch;
    struct slice tail; /* the records of the plan's tail that remain */
    uint64_t term;     /* the highest that the source knows */
    struct state *state;
    enum err (*step)(struct lane *lane, struct successor *successor);
};

/* --- the rows --- */

static enum err copy_replica(struct io *io, struct successor *successor)
{
    struct copy_reader *reader = &successor->copy.reader;
    while (!reader->ended) {
        if (successor->source != NULL && successor->source->failed) /* it is to be closed */
            return FAIL(ERR_BUSY, "the replica has stopped during its recovery");
        TRY(copy_reader_next(io, reader));
        TRY(group_clone_write(io, &successor->clone, bytes_slice(&reader->rows), NULL));
    }
    return OK;
}

static enum err write_empty(struct io *io, struct group_clone *clone)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    struct row_key key = row_key_table(TABLE_APPLIED);
    struct applied_row applied = {.index = clone->position.index, .term = clone->position.term};
    applied_row_encode(&value, &applied);
    rows_append(&rows, row_key_slice(&key), bytes_slice(&value));
    return group_clone_write(io, clone, bytes_slice(&rows), NULL);
}

/* --- the state --- */

static enum err open_state(struct lane *lane, struct successor *successor)
{
    struct key_range range;
    TRY(state_open(lane, successor->clone.kv, &successor->state));
    TRY(state_source_range(lane, successor->state, &range));
    if (!key_range_includes(&range, &successor->clone.range))
        return FAIL(ERR_BUSY, "the source has split during the recovery");
    return OK;
}

static enum err replay_entry(struct lane *lane, struct successor *successor,
                             struct raft_entry entry)
{
    struct state *state = successor->state;
    if (entry.type == RAFT_COMMAND)
        return state_successor_replay(lane, state, &successor->clone.range, entry.term,
                                      entry.payload);
    return state_apply_other(lane, state, state_position(state).index + 1, entry.term, NULL);
}

static enum err replay_entries(struct lane *lane, struct successor *successor)
{
    for (uint32_t i = 0; i < successor->entries.count; i++)
        TRY(replay_entry(lane, successor, successor->entries.entries[i]));
    return OK;
}

static enum err replay_batch(struct lane *lane, struct successor *successor)
{
    for (uint64_t i = 0; i < successor->batch.count; i++) {
        const struct log_record *record = &successor->batch.records[i];
        struct raft_entry entry = {
            .term = record->term, .type = record->kind, .payload = record->bytes};
        TRY(replay_entry(lane, successor, entry));
    }
    return OK;
}

/* Once a split has given the keys away, the entries no longer concern them. */
static enum err replay_records(struct lane *lane, struct successor *successor)
{
    struct key_position start = key_bound_position(&successor->clone.range.start);
    size_t total = successor->tail.bytes;
    while (successor->tail.bytes > 0 && total - successor->tail.bytes < ENTRIES_BYTES_MAX) {
        struct log_record record;
        TRY(log_record_decode(&successor->tail, &record, NULL));
        bool has_keys = key_range_contains(&state_bounds(successor->state)->range, start);
        struct raft_entry entry = {.term = record.term,
                                   .type = has_keys ? record.kind : RAFT_NOOP,
                                   .payload = record.bytes};
        TRY(replay_entry(lane, successor, entry));
    }
    return OK;
}

static enum err trim(struct lane *lane, struct successor *successor)
{
    return state_successor_trim(lane, successor->state, &successor->plan.trim);
}

static enum err step_on_lane(struct lane *lane, void *argument)
{
    struct successor *successor = argument;
    TRY(successor->step(lane, successor));
    return group_clone_bound_memory(lane, &successor->clone);
}

static enum err run_step(struct io *io, struct successor *successor,
                         enum err (*step)(struct lane *lane, struct successor *successor))
{
    successor->step = step;
    return lane_try(io, successor->clone.lane, step_on_lane, successor);
}

static enum err replay_log(struct io *io, struct successor *successor)
{
    const struct meta_server *source = successor->source;
    uint64_t last = successor->clone.position.index;
    while (state_position(successor->state).index < last) {
        TRY(meta_log_read(io, source->log, source->options.group_id,
                          state_position(successor->state).index + 1, last, ENTRIES_BYTES_MAX,
                          &successor->entries));
        /* Entries are replaced only by the leader of a later term. */
        if (source->failed || group_raft_status(source).term != successor->term)
            return FAIL(ERR_BUSY, "the replica has changed during its recovery");
        TRY(run_step(io, successor, replay_entries));
    }
    return OK;
}

static enum err replay_aside_log(struct io *io, struct successor *successor)
{
    while (state_position(successor->state).index < successor->clone.position.index) {
        TRY(offline_log_read(io, successor->aside_log, state_position(successor->state).index + 1,
                             &successor->batch));
        TRY(run_step(io, successor, replay_batch));
    }
    return OK;
}

static enum err replay_tail(struct io *io, struct successor *successor)
{
    struct state_position stored = state_position(successor->state);
    TRY(log_tail_rest(successor->plan.tail, (struct meta_position){stored.term, stored.index},
                      &successor->tail));
    while (successor->tail.bytes > 0)
        TRY(run_step(io, successor, replay_records));
    return OK;
}

static enum err rewrite(struct io *io, struct successor *successor)
{
    TRY(run_step(io, successor, open_state));
    if (successor->plan.tail != NULL)
        TRY(replay_tail(io, successor));
    else if (successor->source != NULL)
        TRY(replay_log(io, successor));
    else if (successor->aside_log != NULL)
        TRY(replay_aside_log(io, successor));
    while (successor->plan.trim.stage != TRIM_DONE)
        TRY(run_step(io, successor, trim));
    successor->clone.seed.state_hash = state_position(successor->state).hash;
    return OK;
}

static enum err fill(struct io *io, struct group_clone *clone)
{
    struct successor *successor = CONTAINER_OF(clone, struct successor, clone);
    switch (successor->plan.kind) {
    case RANGE_FROM_REPLICA:
        TRY(copy_replica(io, successor));
        break;
    case RANGE_FROM_BACKUP:
        TRY(group_clone_write_section(io, clone, successor->plan.section,
                                      successor->plan.backup->next, successor->plan.backup->context,
                                      NULL));
        break;
    case RANGE_FROM_NOTHING:
        TRY(write_empty(io, clone));
        break;
    }
    enum err err = rewrite(io, successor);
    if (err == ERR_MOVED)
        *successor->source_range = state_bounds(successor->state)->range;
    state_free(TAKE(successor->state));
    return err;
}

/* --- its place --- */

static enum err measure_store(struct io *io, struct meta_server *source, void *out_bytes)
{
    (void)io; /* nothing waits */
    *(uint64_t *)out_bytes = source != NULL ? kv_disk_bytes(source->kv) : 0;
    return OK;
}

static uint64_t estimate_bytes(struct io *io, const struct meta_group *root,
                               const struct successor_plan *plan)
{
    uint64_t segment_bytes = range_log_segment_bytes(root->reconciler->options.log_segment_bytes);
    uint64_t log_bytes =
        LOG_SEGMENTS * (segment_bytes != 0 ? segment_bytes : META_LOG_SEGMENT_BYTES_FIRST);
    if (plan->kind == RANGE_FROM_BACKUP)
        return log_bytes + plan->section->batch_count * COPY_BATCH_BYTES;
    if (plan->source.is_aside)
        return log_bytes + group_aside_find(root, &plan->source)->store_bytes;
    uint64_t store_bytes = 0;
    if (plan->kind == RANGE_FROM_REPLICA) /* the visit cannot fail */
        (void)group_source_visit(io, root, &plan->source, measure_store, &store_bytes);
    return log_bytes + store_bytes;
}

/* Of two drives only one has voters. Unless it is the same for all groups, the loss of either makes
 * keys unavailable. */
static bool leads_single_host(const struct meta_group *root, const char *directory)
{
    return root->hosts == NULL && root->ranges->drive_count == 2 && group_leads(root) &&
           strcmp(root->leader->directory, directory) == 0;
}

/* The caller frees *out_directory, the root's on that drive or the one with the most free space. */
static enum err choose_drive(struct io *io, const struct group_ranges *ranges,
                             uint64_t needed_bytes, uint64_t planned_bytes, char **out_directory)
{
    AUTO_STRING best = NULL;
    uint64_t most_bytes = needed_bytes;
    uint64_t total_bytes = 0;
    for (uint32_t i = 0; i < ranges->drive_count; i++) {
        struct meta_group_drive drive = ranges->drives[i];
        AUTO_STRING directory = mem_format("%s", drive.directory);
        AUTO_STRING top = replica_path_parent(directory);
        struct space_info space;
        if (!drive.usable || drive.full || io_space(io, top, &space) != OK)
            continue;
        total_bytes += space.free_bytes;
        if (space.free_bytes > needed_bytes + planned_bytes &&
            leads_single_host(ranges->root, directory))
            space.free_bytes = UINT64_MAX;
        if (space.free_bytes <= most_bytes)
            continue;
        most_bytes = space.free_bytes;
        mem_free(best);
        best = TAKE(directory);
    }
    if (best == NULL || total_bytes < planned_bytes + needed_bytes)
        return FAIL(ERR_NO_SPACE, "no drive has room for a new replica");
    *out_directory = TAKE(best);
    return OK;
}

enum err group_plan_room_for_successor(struct io *io, const struct meta_group *root,
                                       const struct successor_plan *plan, uint64_t *planned_bytes)
{
    AUTO_STRING drive = NULL;
    uint64_t bytes = estimate_bytes(io, root, plan);
    TRY(choose_drive(io, root->ranges, bytes, *planned_bytes, &drive));
    *planned_bytes += bytes;
    return OK;
}

/* --- creating it --- */

struct placement {
    const struct successor_plan *plan;
    char **out_drive;
};

static enum err place(struct io *io, struct meta_group *root, void *context)
{
    const struct placement *placement = context;
    return choose_drive(io, root->ranges, estimate_bytes(io, root, placement->plan), 0,
                        placement->out_drive);
}

static enum err create(struct io *io, struct meta_group *root, struct successor *successor)
{
    AUTO_STRING drive = NULL;
    AUTO_STRING directory = NULL;
    struct meta_incarnation incarnation;
    uint64_t random[2];
    if (successor->plan.tail != NULL)
        successor->clone.position = successor->plan.tail->last;
    if (successor->term < successor->clone.position.term)
        successor->term = successor->clone.position.term;
    io_random(io, random, sizeof random);
    TRY(meta_incarnation_next(&(struct meta_incarnation){0}, successor->term, 0, 0, random,
                              &incarnation));
    TRY(group_visit(io, root, place, &(struct placement){&successor->plan, &drive}));
    TRY(group_clone_make_place(io, drive, successor->clone.range.group, &directory));
    const struct meta_group_options *of_root = &root->reconciler->options;
    struct meta_server_options options = {.directory = directory,
                                          .replica_id = group_new_replica_id(io),
                                          .kv = of_root->kv,
                                          .log_segment_bytes = of_root->log_segment_bytes};
    memcpy(options.cluster_id, of_root->cluster_id, sizeof options.cluster_id);
    enum err err = group_clone_create(io, &successor->clone, &options, &incarnation);
    if (err != OK)
        group_clone_remove_place(io, directory);
    return err;
}

static enum err create_from_replica(struct io *io, struct meta_group *root,
                                    struct successor *successor)
{
    struct meta_server *source = successor->source;
    const struct server_seed *seed = &successor->copy.seed;
    TRY(group_copy_begin_from(io, &successor->copy, source));
    successor->term = group_raft_status(source).term;
    /* The root goes on meanwhile, and its new entries do not concern these keys. */
    successor->clone.position = source->group == root
                                    ? (struct meta_position){seed->term, seed->index}
                                    : group_source_last(source);
    return create(io, root, successor);
}

static enum err create_at_source(struct io *io, struct meta_server *source, void *context)
{
    struct successor *successor = context;
    if (source == NULL)
        return FAIL(ERR_BUSY, "the replica has stopped during its recovery");
    successor->source = source;
    struct fiber_group *readers = &source->readers[io_reactor_index(io)];
    fiber_group_enter(readers); /* so that it is not closed */
    enum err err = create_from_replica(io, successor->root, successor);
    meta_log_entries_deinit(&successor->entries);
    group_copy_end(io, &successor->copy);
    fiber_group_leave(io, readers);
    return err;
}

static enum err create_from_aside(struct io *io, const struct offline_log *log,
                                  const struct stopped_store *store, void *context)
{
    struct successor *successor = context;
    successor->aside_log = log;
    copy_reader_init(&successor->copy.reader, store->lane, store->kv, NULL);
    enum err err = create(io, successor->root, successor);
    copy_reader_deinit(&successor->copy.reader);
    offline_batch_deinit(&successor->batch);
    return err;
}

enum err group_create_successor(struct io *io, struct meta_group *root, struct successor_plan *plan)
{
    struct successor made = {
        .clone = {.range = plan->trim.range, .keeps_bounds = true, .fill = fill},
        .root = root,
        .plan = *plan,
        .source_range = &plan->source.range};
    if (plan->kind != RANGE_FROM_REPLICA || plan->source.is_aside) {
        struct meta_position first = {meta_group_incarnation(root)->lineage[0].term + 1, 1};
        made.clone.position = plan->kind != RANGE_FROM_NOTHING ? plan->source.last : first;
        made.term = first.term;
        if (!plan->source.is_aside)
            return create(io, root, &made);
        return group_aside_read(io, root, group_aside_find(root, &plan->source), create_from_aside,
                                &made);
    }
    return group_source_visit(io, root, &plan->source, create_at_source, &made);
}
