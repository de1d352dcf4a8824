/* See group_preference.h. */
#include "group_preference.h"

#include "group_core.h"
#include "meta/voters.h"
#include "server_core.h"

static bool is_preferred(const struct group_drive *drive)
{
    return drive->rank == DRIVE_RANK_PREFERRED && drive->listed && drive->usable && !drive->hangs &&
           !drive->full;
}

bool group_prefers_other(struct io *io, const struct reconciler *r, const struct group_drive *drive)
{
    for (uint32_t i = 0; !is_preferred(drive) && i < r->drive_count; i++) {
        if (is_preferred(r->drives[i]) && group_drive_takes_replica(io, r, r->drives[i]))
            return true;
    }
    return false;
}

/* Whether a preferred drive has a replica that can take over from one on an ordinary drive. */
static bool has_successor(const struct reconciler *r, bool spans_hosts)
{
    GROUP_DRIVE_EACH (drive, r) {
        const struct meta_server *server = drive->server;
        if (!is_preferred(drive) || server == NULL || server->failed)
            continue;
        if (spans_hosts ||
            !raft_membership_is_voter(raft_membership_get(r->group->leader->raft, NULL),
                                      server->options.replica_id))
            return true;
    }
    return false;
}

/* A shorter stall is not worth a copy, as with a host that is offline. A leader that is still in
 * office after so long has no successor, and could commit no change of members. */
static bool is_overdue(struct io *io, const struct reconciler *r, const struct group_drive *drive)
{
    return drive->server != NULL && drive->server->role != RAFT_LEADER &&
           server_log_delay_ns(drive->server, io_now_ns(io)) >= group_replace_after_ns(r);
}

void group_mark_displaced(struct io *io, struct reconciler *r)
{
    bool has_preferred = false;
    GROUP_DRIVE_EACH (other, r)
        has_preferred |= is_preferred(other);
    bool spans_hosts = has_preferred && meta_group_eligible_hosts(r->group) >= 3;
    /* Of two hosts, the one that does not lead has only a learner, which delays no commit. */
    bool moves = has_preferred && (spans_hosts || group_leads(r->group));
    GROUP_DRIVE_EACH (drive, r)
        drive->displaced = drive->rank == DRIVE_RANK_RETIRING || is_overdue(io, r, drive) ||
                           (drive->rank == DRIVE_RANK_ORDINARY && moves &&
                            (group_prefers_other(io, r, drive) || has_successor(r, spans_hosts)));
}

/* Commits are fast only if the preferred drives are a majority, so two of them mean three voters.
 * A single one never becomes the only voter: its loss would be the loss of every object. */
uint32_t group_voting_drives(const struct reconciler *r)
{
    uint32_t drives = 0;
    uint32_t preferred = 0;
    GROUP_DRIVE_EACH (drive, r) {
        drives += drive->listed && drive->rank != DRIVE_RANK_RETIRING;
        preferred += drive->listed && drive->rank == DRIVE_RANK_PREFERRED;
    }
    return preferred == 2 && drives > 3 ? 3 : drives;
}
