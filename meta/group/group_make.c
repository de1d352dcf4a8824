/* A new replica on a drive: from a copy of the state of another one. */
#include "base/log.h"
#include "base/mem.h"
#include "group_copy.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_lend.h"
#include "group_reconcile.h"
#include "group_remake.h"
#include "group_split.h"
#include "server_core.h"
#include <inttypes.h>

#define SWEEP_NS (5 * IO_NS_PER_S) /* allowed for the deletion of a replica */

/* --- tries --- */

static bool given_up(struct io *io, const struct group_drive *drive)
{
    return drive->tries_ns[0] != 0 && io_now_ns(io) - drive->tries_ns[0] < RECONCILE_TRIES_NS;
}

static void note_try(struct group_drive *drive, uint64_t begun_ns)
{
    for (unsigned i = 1; i < RECONCILE_TRIES_MAX; i++)
        drive->tries_ns[i - 1] = drive->tries_ns[i];
    drive->tries_ns[RECONCILE_TRIES_MAX - 1] = begun_ns;
}

bool group_drive_takes_replica(struct io *io, const struct reconciler *r,
                               const struct group_drive *drive)
{
    return !r->options.replicaless && drive->listed && drive->usable && !drive->full &&
           drive->rank != DRIVE_RANK_RETIRING && drive->server == NULL &&
           (!drive->unknown || drive->broken) && !group_drive_in_use(r, drive) &&
           io_now_ns(io) >= drive->no_space_until_ns && !given_up(io, drive);
}

bool group_offers_room(struct io *io, const struct reconciler *r)
{
    bool has_room = false;
    GROUP_DRIVE_EACH (drive, r)
        has_room |= group_drive_takes_replica(io, r, drive);
    return has_room && io_now_ns(io) >= r->declines_until_ns &&
           !group_split_awaits_parent(io, r->group);
}

/* What is in its place goes: a replica that failed is put aside until the membership does not need
 * it, since without a quorum its log might still be the best. */
static enum err make_room(struct io *io, struct group_drive *drive)
{
    bool made = false;
    TRY(meta_server_probe(io, drive->directory, &made));
    if (!made)
        return io_remove_tree(io, drive->directory);
    struct meta_replica_identity identity = {0};
    if (meta_server_identify(io, drive->directory, &identity) != OK)
        identity.replica_id = group_new_replica_id(io); /* any name */
    AUTO_STRING aside = group_aside_path(drive->directory, drive->keeps ? ASIDE_OLD : ASIDE_GONE,
                                         identity.replica_id);
    drive->keeps = false;
    drive->leftovers = true;
    return io_rename(io, drive->directory, aside);
}

void group_discard_failed(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    if (!drive->broken || !drive->listed || !drive->usable || drive->server != NULL ||
        group_drive_in_use(r, drive) || io_now_ns(io) < drive->again_ns)
        return;
    if (group_drive_is_here(io, r, drive) && make_room(io, drive) == OK)
        drive->broken = drive->unknown = false;
    else
        drive->again_ns = io_now_ns(io) + RECONCILE_DECLINE_NS;
}

static struct meta_server *choose_source(const struct meta_group *group)
{
    struct meta_server *source = group->leader;
    const struct raft_membership *membership = raft_membership_get(group->leader->raft, NULL);
    struct raft_status leader = group_raft_status(group->leader);
    GROUP_REPLICA_EACH (server, group) {
        /* The copy must catch up from the leader's log, which is short if the leader is new. */
        if (server != group->leader && !server->failed &&
            server->applied >= leader.compacted_index &&
            raft_membership_is_voter(membership, server->options.replica_id) &&
            server->applied + GROUP_LAG_MAX >= group->leader->applied)
            source = server; /* the leader has enough to do */
    }
    return source;
}

/* The drive is looked for after its directory is made: when it is emptied later, the directory is
 * gone too and all that follows fails, so nothing but an empty one is left behind. */
static enum err make_place(struct io *io, const struct reconciler *r, struct group_drive *drive)
{
    TRY(make_room(io, drive));
    if (r->group->range != NULL)
        TRY(group_make_range_directories(io, drive));
    TRY(io_make_directory(io, drive->directory));
    if (group_drive_is_here(io, r, drive))
        return meta_incarnation_store(io, drive->directory, r->options.cluster_id, &r->incarnation);
    (void)io_remove_tree(io, drive->directory);
    return FAIL(ERR_NOT_FOUND, "drive is no longer at its path directory=%s", drive->directory);
}

/* A copy must not be what fills the drive; a voter that moves needs a drive that stays roomy. A
 * sole voter commits nothing without its learner, which therefore needs its reserve too (I590). */
enum err group_check_room(struct io *io, const struct group_drive *drive,
                          const struct group_copy *copy, bool moves)
{
    AUTO(budget) budget = NULL;
    TRY(budget_share(io, drive->budget, drive->directory, &budget));
    TRY(budget_poll(io, budget));
    uint64_t spare_bytes = moves ? budget->reserve_bytes + budget->reserve_bytes / 8
                           : copy->is_of_sole_voter ? budget->reserve_bytes
                                                    : 0;
    if (budget_available_bytes(budget, moves ? BUDGET_REPAIR : BUDGET_METADATA) <=
        copy->bytes + spare_bytes)
        return FAIL(ERR_NO_SPACE, "no space for a replica directory=%s", drive->directory);
    return OK;
}

static enum err fill_place(struct io *io, struct reconciler *r, struct group_drive *drive,
                           struct group_copy *copy)
{
    uint64_t id = group_new_replica_id(io);
    struct meta_server_options options = group_server_options(r, drive, id, true);
    struct server_seams seams = group_server_seams(io, r, drive);
    seams.seed = &copy->seed;
    seams.directory_is_made = true;
    copy->is_of_sole_voter = copy->seed.membership.voter_count == 1;
    TRY(group_check_room(io, drive, copy, r->moves));
    return server_start_in(io, &options, &seams, r->group, &drive->server);
}

static enum err make_from_copy(struct io *io, struct reconciler *r, struct group_drive *drive,
                               struct group_copy *copy)
{
    TRY(make_place(io, r, drive));
    enum err err = fill_place(io, r, drive, copy);
    if (err != OK && group_drive_is_here(io, r, drive))
        (void)io_remove_tree(io, drive->directory); /* what is left goes with the next try */
    return err;
}

static void log_begin(const struct group_drive *drive, const struct meta_server *source)
{
    if (source == NULL)
        log_info("meta: creating a replica directory=%s from=leader", drive->directory);
    else
        log_info("meta: creating a replica directory=%s from=%016" PRIx64, drive->directory,
                 source->options.replica_id);
}

enum err group_use_copy(struct io *io, struct reconciler *r, struct group_drive *drive,
                        group_copy_fn *use, bool *out_has_source_failed)
{
    struct meta_server *source = group_leads(r->group) ? choose_source(r->group) : NULL;
    struct group_copy copy = {.stopping = &r->stopping};
    log_begin(drive, source);
    if (source != NULL)
        group_retain(source);
    r->copying = true;
    group_hosts_tell(r->group);
    enum err err = source == NULL ? group_borrow_begin(io, &copy, r->group)
                                  : group_copy_begin_from(io, &copy, source);
    if (err == OK)
        err = use(io, r, drive, &copy);
    group_copy_end(io, &copy);
    r->copying = false;
    *out_has_source_failed = source == NULL && copy.source_err != OK;
    if (err == OK)
        counter_add(r->rebuilt_total, 1);
    else if (source != NULL)
        r->group->retain_from = UINT64_MAX;
    if (source != NULL && (copy.source_err == ERR_CORRUPT || copy.source_err == ERR_IO))
        server_fail(source, copy.source_err, "state copy");
    return err;
}

/* The space may be held by a replica that was given up, which usually stays until the group is
 * complete again. */
static void retry_when_space_is_free(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    bool clears = drive->leftovers && group_does_without_closed(io, r->group, drive);
    if (clears)
        group_clear_leftovers(io, r, drive);
    drive->no_space_until_ns = io_now_ns(io) + (clears ? SWEEP_NS : RECONCILE_NO_SPACE_NS);
}

void group_make_replica(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    uint64_t begun_ns = io_now_ns(io);
    if (group_reader(r->group) == NULL)
        r->group->forward.replica_is_new = r->group->hosts != NULL;
    bool has_source_failed = false;
    enum err err = group_use_copy(io, r, drive, make_from_copy, &has_source_failed);
    if (err == OK || (err != ERR_NO_SPACE && !has_source_failed))
        note_try(drive, begun_ns);
    drive->broken = err != OK;
    drive->joins = err == OK;
    if (err == OK) {
        drive->unknown = false; /* a damaged replica that was never opened has gone */
        drive->server->seams.seed = NULL;
        group_hosts_tell(r->group);
        return;
    }
    /* A full drive is not a failing one: it gets its replica soon after it has space again. */
    if (err == ERR_NO_SPACE)
        retry_when_space_is_free(io, r, drive);
    drive->absent_until_ns = io_now_ns(io) + RECONCILE_AGAIN_MS * IO_NS_PER_MS;
    if (err != ERR_BUSY) /* the leader would lend to no other host either */
        r->declines_until_ns = io_now_ns(io) + RECONCILE_DECLINE_NS;
    if (err != ERR_CANCELED)
        log_warn("meta: cannot create a replica directory=%s cause=%s%s", drive->directory,
                 err_text(err), given_up(io, drive) ? "; retrying in an hour" : "");
}
