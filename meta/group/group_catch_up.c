/* See group_catch_up.h. */
#include "group_catch_up.h"

#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "group_aside.h"
#include "group_copy.h"
#include "group_hosts.h"
#include "group_lane.h"
#include "group_lend.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_remake.h"
#include "group_replace.h"
#include "group_split.h"
#include "runtime/deadline.h"
#include "server_core.h"
#include "server_split.h"
#include "state_split.h"

#include <assert.h>
#include <inttypes.h>

enum { CHILD_ATTEMPTS_MAX = 10, CHILD_RETRY_MS = 1000, CHILD_DEPTH_MAX = 8 };
#define COMPLAIN_NS (10 * IO_NS_PER_S)
#define VOTE_WRITE_NS (30 * IO_NS_PER_S)
#define WHY_STRANDED "a follower needs entries that were compacted from the log"

/* --- the voter --- */

static bool needs_copy(struct meta_server *server, uint64_t index, uint64_t term)
{
    bool lacks_entry = raft_needs_copy(server->raft, index, term);
    server_wake(server); /* it may have learned of a commit */
    return lacks_entry;
}

enum err group_serve_catch_up(struct io *io, struct meta_group *group, struct slice fields,
                              struct bytes *out_fields)
{
    (void)out_fields;
    struct decoder decoder = decoder_of(fields);
    uint64_t replica = decode_u64(&decoder);
    struct meta_position base = {.term = decode_varint(&decoder)};
    base.index = decode_varint(&decoder);
    TRY(decode_finish(&decoder, "catch-up request"));
    struct group_drive *drive =
        group->reconciler == NULL ? NULL : group_drive_of(group->reconciler, replica);
    if (drive == NULL || !group_replica_runs(drive->server) ||
        !needs_copy(drive->server, base.index, base.term))
        return OK;
    if (io_now_ns(io) < drive->copy_after_ns)
        return drive->copy_err;
    drive->server->needs_copy = true;
    group_reconcile_wake(group);
    return OK;
}

struct successor {
    struct server_seed seed;
    struct reconciler *r;
    struct group_drive *drive;
    struct group_copy *copy;
    uint64_t split_index; /* of the first Split whose child it brings along; 0: there is none */
};

/* --- the children of missed splits (I94) --- */

struct child {
    struct server_seed seed;
    struct successor *successor;
    struct group_copy copy;
    unsigned depth;
};

static enum err add_child(struct io *io, struct successor *successor,
                          const struct meta_server *parent, const struct group_copy *rows,
                          unsigned depth);

static enum err announce_move(struct lane *lane, void *argument)
{
    const struct meta_server *server = argument;
    const struct successor *successor =
        CONTAINER_OF(server->seams.seed, struct child, seed)->successor;
    AUTO_STRING place = replica_path_of_child(
        successor->drive->directory, successor->r->options.group_id, server->options.group_id);
    AUTO_STRING store = server_store_path(place, server->options.replica_id);
    return kv_announce_move(lane, server->kv, store);
}

/* ERR_EXISTS: the predecessor has applied that Split itself. */
static enum err fill_child(struct io *io, struct server_seed *seed, struct meta_server *server)
{
    struct child *child = CONTAINER_OF(seed, struct child, seed);
    struct successor *successor = child->successor;
    TRY(group_copy_fill(io, &child->copy.seed, server));
    if (child->copy.bounds.first_index <= successor->drive->server->applied)
        return ERR_EXISTS;
    TRY(add_child(io, successor, server, &child->copy, child->depth + 1));
    successor->split_index = child->copy.bounds.first_index;
    return lane_try(io, server->apply_lane, announce_move, server);
}

/* As a pending directory of `parent`, whose store is at `index` (server_split.h). */
static enum err build_child(struct io *io, struct child *child, const struct meta_server *parent,
                            uint64_t index, struct range_group *range)
{
    TRY(group_visit(io, range->group, group_borrow_begin_from_any, &child->copy));
    if (!raft_membership_is_voter(&child->copy.seed.membership, parent->options.replica_id))
        return OK;
    TRY(group_check_room(io, child->successor->drive, &child->copy, false));
    AUTO_STRING path = server_pending_path(parent, range->id, index);
    AUTO(metrics) metrics = metrics_new();
    struct meta_server_options options = parent->options;
    options.directory = path;
    options.group_id = range->id;
    options.metrics = metrics;
    options.log_segment_bytes = range_log_segment_bytes(options.log_segment_bytes);
    child->seed = child->copy.seed;
    child->seed.fill = fill_child;
    enum err err = server_build_replica(io, &options, &(struct server_seams){.seed = &child->seed});
    if (err != OK)
        TRY(io_remove_tree(io, path));
    return err == ERR_EXISTS ? OK : err;
}

/* Until SplitEnd, the last child of `parent` may need this voter. A child that lends no copy is
 * left out, so that it does not keep its parent down. */
static enum err add_child(struct io *io, struct successor *successor,
                          const struct meta_server *parent, const struct group_copy *rows,
                          unsigned depth)
{
    struct group_ranges *ranges = group_ranges_of(successor->r->group);
    struct range_group *range = NULL;
    if (rows->bounds.splitting == 0)
        return OK;
    TRY(group_ranges_get(io, ranges, rows->bounds.splitting, &range));
    for (unsigned i = 0; i < CHILD_ATTEMPTS_MAX && depth < CHILD_DEPTH_MAX; i++) {
        AUTO_FREE struct child *child = mem_new(struct child);
        child->successor = successor;
        child->depth = depth;
        child->copy.stopping = &successor->r->stopping;
        enum err err = build_child(io, child, parent, rows->seed.index, range);
        group_copy_end(io, &child->copy);
        if (child->copy.source_err == OK)
            return err;
        TRY(io_sleep_ms(io, CHILD_RETRY_MS));
        if (ranges->state != RANGES_RUNNING)
            return ERR_CANCELED;
    }
    log_warn("meta: cannot copy a key range whose split this host has missed; it gets a voter here "
             "only when a majority of its other voters is online%s",
             range->label);
    return OK;
}

/* --- the switch --- */

/* Nothing waits between the check and the stop, so the vote is the last that the replica gave.
 * ERR_STALE: it has caught up from a longer log meanwhile, or has created the child itself. */
static enum err stop_predecessor(struct io *io, const struct successor *successor,
                                 struct raft_hard_state *out_state)
{
    struct group_drive *drive = successor->drive;
    struct meta_server *server = drive->server;
    if (server->failed || !needs_copy(server, successor->seed.index, successor->seed.term) ||
        (successor->split_index != 0 && server->applied >= successor->split_index))
        return ERR_STALE;
    if (server->has_pending_child || server->is_handing_over) /* that would go with it */
        return FAIL(ERR_BUSY, "the replica of a child has yet to start");
    struct raft_status status = group_raft_status(server);
    *out_state = (struct raft_hard_state){status.term, status.vote, successor->seed.index};
    drive->unknown = drive->returns = server->group->returning = true; /* calls wait for it */
    server_fail(server, ERR_CANCELED, "catching up");
    group_close_replica(io, successor->r, drive);
    return OK;
}

static enum err fill(struct io *io, struct server_seed *seed, struct meta_server *server)
{
    struct successor *successor = CONTAINER_OF(seed, struct successor, seed);
    TRY(group_copy_fill(io, &successor->copy->seed, server));
    uint64_t known_child = state_bounds(successor->drive->server->state)->range.next_group;
    if (successor->copy->bounds.splitting != known_child)
        TRY(add_child(io, successor, server, successor->copy, 0));
    struct raft_hard_state hard_state;
    TRY(stop_predecessor(io, successor, &hard_state));
    struct meta_log_write write = {.group = server->options.group_id, .hard_state = &hard_state};
    uint64_t ticket = 0;
    TRY(meta_log_append(server->log, &write, &ticket));
    SCOPED_TIMEOUT(io, VOTE_WRITE_NS);
    return meta_log_wait(io, server->log, ticket);
}

/* A drive can be unmounted or exchanged at any time, and its path then leads elsewhere. */
static enum err check_place(struct io *io, const struct successor *successor)
{
    const struct group_drive *drive = successor->drive;
    bool is_here = group_drive_is_here(io, successor->r, drive);
    return is_here && drive->listed && drive->usable && !drive->reopened ? OK : ERR_STALE;
}

static enum err build(struct io *io, struct successor *successor, const char *path)
{
    struct group_drive *drive = successor->drive;
    struct meta_server_options options =
        group_server_options(successor->r, drive, drive->server->options.replica_id, true);
    struct server_seams seams = group_server_seams(io, successor->r, drive);
    options.directory = path;
    seams.seed = &successor->seed;
    TRY(check_place(io, successor));
    TRY(io_remove_tree(io, path)); /* of an attempt that was interrupted */
    TRY(group_check_room(io, drive, successor->copy, false));
    TRY(server_build_replica(io, &options, &seams));
    return check_place(io, successor);
}

static enum err replace_by_copy(struct io *io, struct reconciler *r, struct group_drive *drive,
                                struct group_copy *copy)
{
    AUTO_STRING path = group_replacement_path(drive->directory);
    struct successor successor = {.seed = copy->seed, .r = r, .drive = drive, .copy = copy};
    successor.seed.fill = fill;
    enum err err = build(io, &successor, path);
    if (err != OK) {
        (void)io_remove_tree(io, path); /* or the next attempt removes it */
        return err;
    }
    assert(drive->server == NULL);
    drive->leftovers = true;
    TRY(group_replace(io, r->options.kv, drive->directory, ASIDE_REMOVED));
    drive->returns = drive->unknown = !group_open_back(io, r, drive);
    group_hosts_tell(r->group);
    group_aside_sweep(io, r->group);
    return OK;
}

static void catch_up(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    log_info("meta: a voter is too far behind to follow the log, and restarts from a copy "
             "directory=%s",
             drive->directory);
    bool has_source_failed = false;
    enum err err = group_use_copy(io, r, drive, replace_by_copy, &has_source_failed);
    if (err == OK || err == ERR_STALE || err == ERR_CANCELED)
        return;
    log_warn("meta: cannot copy the state for a voter directory=%s cause=%s", drive->directory,
             err_text(err));
    /* The leader keeps its log for a while after each attempt, so they must not be chained. */
    drive->copy_err = has_source_failed ? OK : err;
    drive->copy_after_ns =
        io_now_ns(io) + (has_source_failed ? IO_NS_PER_S : RECONCILE_NO_SPACE_NS);
}

void group_catch_up(struct io *io, struct reconciler *r)
{
    const struct range_group *range = r->group->range;
    for (uint32_t i = 0; i < r->drive_count && !r->stopping; i++) {
        struct group_drive *drive = r->drives[i];
        if (drive->server == NULL || !drive->server->needs_copy)
            continue;
        if (group_replica_runs(drive->server) && !group_replica_hangs(drive->server) &&
            (range == NULL || group_ranges_may_copy(range->ranges)))
            catch_up(io, r, drive);
        if (drive->server != NULL)
            drive->server->needs_copy = false; /* the leader asks again */
    }
}

/* --- the leader --- */

/* The reason for which the voter makes no copy; OK if it does, or if its host does not respond. */
static enum err notify(struct io *io, struct meta_group *group, uint64_t voter)
{
    struct meta_position base = {.index = group_raft_status(group->leader).compacted_index};
    enum err err = raft_term_get(group->leader->raft, base.index, &base.term);
    assert(err == OK);
    const struct group_host *host = group_online_host_of(group, voter);
    AUTO_VALUE(bytes) fields = {.max = LOG_BLOCK_BYTES};
    AUTO_VALUE(remote_answer) answer = {0};
    encode_u64(&fields, voter);
    encode_varint(&fields, base.term);
    encode_varint(&fields, base.index);
    SCOPED_TIMEOUT(io, HOST_SILENT_NS);
    err = group_ask(io, group, host != NULL ? host->id : group->peers.own_host, REMOTE_CATCH_UP,
                    bytes_slice(&fields), &answer);
    return err == OK ? answer.verdict : OK;
}

static void help_voter(struct io *io, struct reconciler *r, uint64_t voter)
{
    struct meta_group *group = r->group;
    enum err cause = notify(io, group, voter);
    if (cause == OK || !group_leads(group) ||
        (!group_split_keeps_voters(group) &&
         group_remake(group, voter, UINT64_MAX, WHY_STRANDED) == OK) ||
        io_now_ns(io) < r->complain_after_ns)
        return;
    r->complain_after_ns = io_now_ns(io) + COMPLAIN_NS;
    log_warn("meta: a voter is too far behind and cannot make a copy, but the group needs it; make "
             "room on its drive, or bring back another voter replica=%016" PRIx64 "%s cause=%s",
             voter, group->label, err_text(cause));
}

void group_help_stranded(struct io *io, struct reconciler *r)
{
    struct meta_group *group = r->group;
    if (!group_leads(group))
        return;
    struct raft_membership members = *raft_membership_get(group->leader->raft, NULL);
    uint64_t ids[RAFT_PEERS_MAX];
    uint32_t count = raft_membership_ids(&members, ids);
    for (uint32_t i = 0; i < count && group_leads(group); i++) {
        struct raft_progress_status progress;
        if (raft_progress_get(group->leader->raft, ids[i], &progress) != OK ||
            progress.state != RAFT_SNAPSHOT)
            continue;
        if (raft_membership_is_voter(&members, ids[i]))
            help_voter(io, r, ids[i]);
        else
            (void)group_remake(group, ids[i], UINT64_MAX, WHY_STRANDED); /* or at the next look */
    }
}
