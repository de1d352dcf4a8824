/* See group_successor.h.
 *
 * The successor gets the survivor's store, and as its own log the entries that the survivor has not
 * applied, since they may have been acknowledged. A Split among them names the old group as its
 * parent, and so has no effect. */
#include "group_successor.h"

#include "base/mem.h"
#include "group_clone.h"
#include "group_copy.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "replica_path.h"
#include "server_core.h"
#include "state_split.h"

#include <inttypes.h>

enum { ENTRIES_BYTES_MAX = 1 << 20 };

struct successor {
    struct group_clone clone;
    struct meta_server *source;
    struct group_copy copy;
    struct raft_status status; /* of the source, after its snapshot was taken */
};

static struct meta_position last_of(const struct meta_server *server)
{
    struct raft_status status;
    struct meta_position last = {0};
    raft_status_get(server->raft, &status);
    last.index = status.last_index;
    (void)raft_term_get(server->raft, last.index, &last.term); /* it has its last entry */
    return last;
}

static enum err find_source(const struct meta_group *root, uint64_t id,
                            struct meta_server **out_server)
{
    const struct range_group *range = group_ranges_find(root->ranges, id);
    struct meta_server *best = NULL;
    for (uint32_t i = 0; range != NULL && i < range->group->replica_count; i++) {
        struct meta_server *server = range->group->replicas[i];
        if (!server->failed &&
            (best == NULL || meta_position_before(last_of(best), last_of(server))))
            best = server;
    }
    if (best == NULL)
        return FAIL(ERR_PRECONDITION, "this host runs no replica of group=%" PRIu64, id);
    *out_server = best;
    return OK;
}

enum err group_find_survivor(const struct meta_group *root, uint64_t group,
                             struct meta_position *out_last, struct key_bound *out_end)
{
    struct meta_server *source = NULL;
    TRY(find_source(root, group, &source));
    *out_last = last_of(source);
    *out_end = state_bounds(source->state)->range.end;
    return OK;
}

/* --- filling the replica --- */

/* Entries are replaced only by the leader of a later term. */
static enum err check_source(const struct successor *successor)
{
    struct raft_status status;
    raft_status_get(successor->source->raft, &status);
    return !successor->source->failed && status.term == successor->status.term
               ? OK
               : FAIL(ERR_BUSY, "the replica has changed during its recovery");
}

static enum err copy_entries(struct io *io, struct successor *successor)
{
    const struct meta_server *source = successor->source;
    struct raft_hard_state hard_state = {.term = successor->status.term,
                                         .commit = successor->clone.position.index};
    struct meta_log_write write = {.group = successor->clone.range.group,
                                   .hard_state = &hard_state,
                                   .first_index = hard_state.commit + 1};
    for (; write.first_index <= successor->status.last_index;
         write.first_index += write.entry_count) {
        AUTO_VALUE(meta_log_entries) entries = {0};
        uint64_t ticket = 0;
        TRY(meta_log_read(io, source->log, source->options.group_id, write.first_index,
                          successor->status.last_index, ENTRIES_BYTES_MAX, &entries));
        TRY(check_source(successor));
        write.entries = entries.entries;
        write.entry_count = entries.count;
        TRY(meta_log_append(successor->clone.log, &write, &ticket));
        TRY(meta_log_wait(io, successor->clone.log, ticket));
    }
    return OK;
}

static enum err fill(struct io *io, struct group_clone *clone)
{
    struct successor *successor = CONTAINER_OF(clone, struct successor, clone);
    struct copy_reader *reader = &successor->copy.reader;
    TRY(copy_entries(io, successor));
    while (!reader->ended) {
        if (successor->source->failed) /* its group waits to close it */
            return FAIL(ERR_BUSY, "the replica has stopped during its recovery");
        TRY(copy_reader_next(io, reader));
        TRY(group_clone_write(io, clone, bytes_slice(&reader->rows), NULL));
    }
    return OK;
}

/* --- creating it --- */

/* The caller frees *out_directory, the root's on the drive with the most free space. */
static enum err choose_drive(struct io *io, const struct group_ranges *ranges,
                             uint64_t needed_bytes, char **out_directory)
{
    AUTO_STRING best = NULL;
    for (uint32_t i = 0; i < ranges->drive_count; i++) {
        struct meta_group_drive drive = ranges->drives[i];
        AUTO_STRING directory = mem_format("%s", drive.directory);
        AUTO_STRING top = replica_path_parent(directory);
        struct space_info space;
        if (!drive.usable || drive.full || io_space(io, top, &space) != OK ||
            space.free_bytes <= needed_bytes)
            continue;
        needed_bytes = space.free_bytes;
        mem_free(best);
        best = TAKE(directory);
    }
    if (best == NULL)
        return FAIL(ERR_NO_SPACE, "no drive has room for a copy of the replica");
    *out_directory = TAKE(best);
    return OK;
}

enum err group_check_room_for_successor(struct io *io, const struct meta_group *root,
                                        uint64_t group)
{
    struct meta_server *source = NULL;
    AUTO_STRING drive = NULL;
    TRY(find_source(root, group, &source));
    return choose_drive(io, root->ranges, kv_disk_bytes(source->kv), &drive);
}

/* The bounds are those of the snapshot if they are the same before and after it. */
static enum err take_snapshot(struct io *io, struct successor *successor)
{
    struct meta_server *source = successor->source;
    struct group_clone *clone = &successor->clone;
    clone->range = state_bounds(source->state)->range;
    TRY(group_copy_begin_from(io, &successor->copy, source));
    if (state_bounds(source->state)->range.next_group != clone->range.next_group)
        return FAIL(ERR_BUSY, "the replica has split during its recovery");
    const struct server_seed *seed = &successor->copy.seed;
    clone->position = (struct meta_position){.term = seed->term, .index = seed->index};
    clone->state_hash = seed->state_hash;
    raft_status_get(source->raft, &successor->status);
    return OK;
}

static enum err create(struct io *io, struct meta_group *root, struct successor *successor,
                       uint64_t id)
{
    AUTO_STRING drive = NULL;
    AUTO_STRING directory = NULL;
    struct meta_incarnation incarnation;
    uint64_t random[2];
    TRY(take_snapshot(io, successor));
    successor->clone.range.group = id;
    io_random(io, random, sizeof random);
    TRY(meta_incarnation_next(&(struct meta_incarnation){0}, successor->status.term, 0, 0, random,
                              &incarnation));
    TRY(choose_drive(io, root->ranges, successor->copy.bytes, &drive));
    TRY(group_clone_make_place(io, drive, id, &directory));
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

enum err group_create_successor(struct io *io, struct meta_group *root, uint64_t group,
                                uint64_t successor, struct key_bound *out_end)
{
    struct successor made = {.clone = {.fill = fill}};
    TRY(find_source(root, group, &made.source));
    struct fiber_group *readers = &made.source->readers[io_reactor_index(io)];
    fiber_group_enter(readers); /* so that it is not closed */
    enum err err = create(io, root, &made, successor);
    group_copy_end(io, &made.copy);
    fiber_group_leave(io, readers);
    if (err == OK)
        *out_end = made.clone.range.end;
    return err;
}
