/* One look at a time: close what failed, open what came back, and then carry out the next step of
 * the plan (group_plan.h). */
#include "group_reconcile.h"
#include "base/log.h"
#include "group_catch_up.h"
#include "group_core.h"
#include "group_fence.h"
#include "group_hosts.h"
#include "group_leaving.h"
#include "group_lend.h"
#include "group_preference.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_remake.h"
#include "group_slow.h"
#include "group_space.h"
#include "group_split.h"
#include "group_view.h"
#include "group_voters.h"
#include "runtime/visit.h"
#include "server_core.h"
#include <inttypes.h>
#include <string.h>

/* --- drives --- */

static void remove_drive(struct reconciler *r, uint32_t at)
{
    group_drive_free(r->drives[at]);
    for (r->drive_count--; at < r->drive_count; at++)
        r->drives[at] = r->drives[at + 1];
}

/* --- opening and closing --- */

/* The replicas of drives that are gone take no part any more. */
static void fail_lost(struct reconciler *r)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (drive->server == NULL || drive->server->failed)
            continue;
        if (drive->listed && drive->usable && !drive->reopened)
            continue;
        drive->unknown = drive->left = true;
        server_fail(drive->server, ERR_FENCED, "drive removal");
    }
}

struct closing {
    struct reconciler *r;
    struct group_drive *drive;
};

static void close_fiber(struct io *io, void *argument)
{
    struct closing closing = *(const struct closing *)argument; /* the spawner's */
    group_close_replica(io, closing.r, closing.drive);
    closing.drive->busy = false;
    group_reconcile_wake(closing.r->group);
}

/* Takes as long as the drive does, which may hang: the others must not wait for it. */
static void close_aside(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    struct closing closing = {.r = r, .drive = drive};
    bool returns = drive->server->passing;
    drive->keeps |= drive->server->has_conflict; /* the leader may be the outdated one */
    drive->busy = true;
    drive->busy_ns = io_now_ns(io);
    if (fiber_group_spawn(io, &r->fibers, close_fiber, &closing) != OK) {
        drive->busy = false; /* at the next look */
        return;
    }
    /* One that failed is not opened again: what it said it had may not be there. */
    drive->returns = returns;
    drive->unknown |= returns;
    if (returns)
        drive->again_ns = io_now_ns(io) + RECONCILE_AGAIN_MS * IO_NS_PER_MS;
    drive->broken |= !drive->left && !returns;
    drive->left = false;
}

/* Those, and the ones that failed. */
static void close_lost(struct io *io, struct reconciler *r)
{
    for (uint32_t i = 0; i < r->drive_count;) {
        struct group_drive *drive = r->drives[i];
        if (drive->server != NULL && drive->server->failed)
            close_aside(io, r, drive);
        if (!drive->listed && drive->server == NULL && !drive->busy)
            remove_drive(r, i);
        else
            i++;
    }
}

/* The voters of a new range appear one by one. A campaign of the first would fail, and the next
 * would have to wait for an election timeout. */
static bool awaits_siblings(const struct meta_group *group)
{
    return group->range != NULL &&
           raft_membership_get(group->replicas[0]->raft, NULL)->voter_count > 1;
}

static void open_found(struct io *io, struct reconciler *r)
{
    GROUP_DRIVE_EACH (drive, r) {
        /* I451: as after a restart, the log is read from the device, not from the page cache. */
        if (drive->reopened && drive->server == NULL && !drive->busy) {
            drive->reopened = false;
            drive->unknown = true;
            drive->broken &= drive->keeps;
            memset(drive->tries_ns, 0, sizeof drive->tries_ns);
        }
        if (!drive->unknown || drive->broken || !drive->usable || drive->server != NULL ||
            group_drive_in_use(r, drive) || io_now_ns(io) < drive->again_ns) {
            drive->is_back = false;
            continue;
        }
        drive->unknown = !group_open_back(io, r, drive);
        drive->is_back = false;
        drive->returns &= drive->unknown;
        if (r->group->range != NULL && r->group->hosts != NULL)
            group_hosts_tell(r->group); /* its election may be waiting for this replica */
        else if (r->group->replica_count == 1 && !awaits_siblings(r->group))
            group_hurry(r->group); /* nobody else can lead */
    }
}

/* Calls wait for a replica that will be back; when there is none they are refused. */
static void note_returning(struct io *io, struct reconciler *r)
{
    const struct range_group *range = r->group->range;
    bool before = r->group->returning;
    /* A range can be called before its parent has handed the first replica over. */
    r->group->returning = range != NULL && r->group->hosts == NULL && !r->stopping &&
                          r->group->replica_count == 0 && io_now_ns(io) < range->young_until_ns;
    GROUP_DRIVE_EACH (drive, r) {
        bool has_just_stopped = drive->server != NULL && drive->server->passing;
        r->group->returning |= (drive->returns || has_just_stopped) && drive->usable;
    }
    if (before && !r->group->returning)
        group_update(r->group);
}

/* --- what there is --- */

static void note_joined(struct reconciler *r, const struct raft_membership *membership)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (drive->server != NULL &&
            raft_membership_has(membership, drive->server->options.replica_id))
            drive->joins = false;
    }
}

static void time_shrinking(struct io *io, struct reconciler *r, struct plan_view *view)
{
    if (!plan_assess(view).shrinks)
        r->shrink_since_ns = 0;
    else if (r->shrink_since_ns == 0)
        r->shrink_since_ns = io_now_ns(io);
    view->shrinks =
        r->shrink_since_ns != 0 && io_now_ns(io) - r->shrink_since_ns >= RECONCILE_SHRINK_NS;
}

/* A leader takes writes only while its own log has room, and only as fast as its drive. */
static bool leads_better(const struct reconciler *r, const struct plan_view *view, uint64_t voter)
{
    const struct group_drive *own = group_drive_of(r, view->leader);
    const struct group_drive *drive = group_drive_of(r, voter); /* NULL: on another host */
    if (drive == NULL || group_drive_sheds(drive) || !plan_is_current(view, voter))
        return false;
    return group_drive_sheds(own) ||
           (own->rank == DRIVE_RANK_ORDINARY && drive->rank == DRIVE_RANK_PREFERRED &&
            !drive->hangs && group_replica_has_space(drive->server) &&
            !group_voter_is_slow(r->group, voter));
}

static void leave_full_leader(const struct reconciler *r, const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    struct meta_server *leader = r->group->leader;
    if (server_stalls_for_space(leader))
        return;
    for (uint32_t i = 0; i < m->voter_count; i++) {
        uint64_t voter = m->voters[(leader->successor + i) % m->voter_count];
        if (!leads_better(r, view, voter))
            continue;
        if (raft_transfer_leader(leader->raft, voter) == OK) {
            leader->successor += i + 1;
            server_wake(leader);
        }
        return;
    }
}

/* --- the steps --- */

static void change(struct reconciler *r, const struct plan_step *step)
{
    uint64_t index = 0;
    struct meta_server *leader = r->group->leader;
    if (raft_change_membership(leader->raft, &step->target, &index) != OK)
        return; /* at the next look */
    log_info("meta: changing membership index=%" PRIu64 " voters=%" PRIu32 " learners=%" PRIu32
             "%s because %s",
             index, step->target.voter_count, step->target.learner_count, r->group->label,
             step->why);
    group_update(r->group);
    server_wake(leader);
}

static void make(struct io *io, struct reconciler *r)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (!group_drive_takes_replica(io, r, drive) || io_now_ns(io) < drive->absent_until_ns ||
            group_prefers_other(io, r, drive))
            continue;
        if (group_drive_is_here(io, r, drive)) {
            if (r->group->hosts != NULL || group_leads(r->group)) /* not during a transfer */
                group_make_replica(io, r, drive);
            return;
        }
        drive->absent_until_ns = io_now_ns(io) + RECONCILE_AGAIN_MS * IO_NS_PER_MS;
    }
}

static void carry_out(struct io *io, struct reconciler *r, const struct plan_step *step)
{
    struct group_drive *drive = group_drive_of(r, step->replica);
    switch (step->kind) {
    case PLAN_NOTHING:
    case PLAN_WAIT:
        return;
    case PLAN_CHANGE:
        change(r, step);
        return;
    case PLAN_TRANSFER:
        group_transfer_leadership(r->group, step->replica, step->why);
        return;
    case PLAN_MAKE:
        make(io, r);
        return;
    case PLAN_DELETE:
        if (drive == NULL)
            (void)group_refuse_replica(r->group, step->replica, true);
        else
            group_delete_replica(io, r, drive);
        return;
    }
}

/* The replicas of a new range appear one by one. A learner that was given up before its turn would
 * leave the range with a single copy until it is rebuilt. */
static bool awaits_new_learner(struct io *io, const struct reconciler *r)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (!drive->listed || !drive->usable || drive->hangs)
            return false;
    }
    return group_split_awaits_members(io, r->group);
}

/* A sole voter does not wait for the end of a look. */
static bool let_go_of_learners(struct io *io, struct reconciler *r)
{
    const struct meta_server *leader = r->group->leader;
    if (leader == NULL || leader->failed || leader->role != RAFT_LEADER ||
        awaits_new_learner(io, r))
        return false;
    struct plan_view view;
    group_look(r, &view);
    struct plan_step step = plan_let_go(&view);
    if (step.kind != PLAN_NOTHING)
        group_note_let_go(r, &view);
    carry_out(io, r, &step);
    return step.kind != PLAN_NOTHING;
}

/* --- the fiber --- */

static bool has_one_member(const struct meta_group *group)
{
    if (!group_leads(group))
        return false;
    const struct raft_membership *m = raft_membership_get(group->leader->raft, NULL);
    return m->voter_count + m->learner_count == 1;
}

/* While the group has a single member, a former one is the only other copy. It stays until it has a
 * successor, unless its drive is to have none. */
static void tidy_drive(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    group_discard_failed(io, r, drive);
    bool is_kept =
        drive->server == NULL && drive->rank != DRIVE_RANK_RETIRING && has_one_member(r->group);
    if (drive->leftovers && drive->usable && !is_kept)
        group_clear_leftovers(io, r, drive);
}

/* `full` is cleared only some time after the space has returned. */
static bool is_still_full(struct io *io, const struct group_drive *drive)
{
    AUTO(budget) budget = budget_ref(drive->budget);
    return budget == NULL ||
           (budget_poll(io, budget) == OK && (budget->full || budget_is_tight(budget)));
}

/* A full drive takes no copy, and its former replica may hold the space that it lacks. */
static void tidy_full_drives(struct io *io, struct reconciler *r)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (!drive->full || !drive->usable || drive->hangs ||
            !(drive->broken || drive->leftovers) ||
            !group_does_without_closed(io, r->group, drive) || !is_still_full(io, drive))
            continue;
        group_discard_failed(io, r, drive);
        if (drive->leftovers)
            group_clear_leftovers(io, r, drive);
    }
}

static void tidy_up(struct io *io, struct reconciler *r)
{
    if (r->group->hosts == NULL)
        r->group->retain_from = UINT64_MAX;
    GROUP_DRIVE_EACH (drive, r)
        tidy_drive(io, r, drive);
    for (uint32_t i = 0; r->group->hosts != NULL && i < r->drive_count; i++)
        group_mark_spared(io, r, r->drives[i], r->group->replica_count == 0);
}

/* Give up the replica that the leader's host does not want. The order of a leader that the replica
 * knows to be deposed is void: its successor may have made the replica a member (I76). */
static void obey(struct io *io, struct reconciler *r, const struct group_host *leader,
                 uint32_t running)
{
    uint64_t unwanted = leader->word.unwanted;
    struct group_drive *drive = unwanted == 0 ? NULL : group_drive_of(r, unwanted);
    if (drive == NULL || drive->server->failed ||
        leader->word.term < server_leader_term_min(drive->server))
        return;
    if (running > 1 || (leader->flags & HEARTBEAT_RETIRED) != 0)
        group_delete_replica(io, r, drive);
    else
        server_fail(drive->server, ERR_COMPACTED, "the leader has given it up");
    group_hosts_tell(r->group);
}

static bool postpones_copy(struct io *io, const struct meta_group *group)
{
    return group->range != NULL &&
           (group_split_awaits_parent(io, group) || !group_ranges_may_copy(group->range->ranges));
}

/* Another host leads and plans; this one makes and gives up replicas as it is told. */
static bool follow_leader(struct io *io, struct reconciler *r)
{
    const struct group_host *host = group_leading_host(r->group);
    uint32_t running = 0;
    uint32_t coming = 0;
    uint32_t full = 0;
    if (host == NULL)
        return false;
    GROUP_DRIVE_EACH (drive, r) {
        running += drive->server != NULL && !drive->server->failed;
        full += drive->server != NULL && !drive->server->failed && group_drive_sheds(drive);
        coming += drive->listed && drive->usable && (drive->returns || drive->busy);
    }
    obey(io, r, host, running);
    /* The leader replaces a replica on a full drive once there is a second one. */
    bool moves = running == 1 && full == 1;
    bool is_invited = !r->options.replicaless && (host->flags & HEARTBEAT_INVITED) != 0;
    bool makes = (running == 0 || moves) && is_invited && !postpones_copy(io, r->group);
    if (makes && coming == 0)
        make(io, r);
    bool is_spared = meta_group_is_spared(r->group);
    bool may_tidy = host->word.settled || (host->flags & HEARTBEAT_COMPLETE) != 0;
    r->settled = host->word.settled && (running > 0 || is_spared);
    signal_wake_all(io, &r->group->changed);
    if (may_tidy && (running > 0 || is_spared))
        tidy_up(io, r);
    if (running == 1)
        group_ask_for_remake(io, r->group);
    return running == 0 && makes;
}

/* True: look again soon. */
static bool follow_plan(struct io *io, struct reconciler *r)
{
    struct plan_view view;
    if (group_leads(r->group)) {
        group_ask_for_remake(io, r->group);
        tidy_full_drives(io, r);
    }
    const struct raft_membership *membership = group_settled_membership(r->group);
    if (r->group->hosts != NULL && !group_leads(r->group))
        return follow_leader(io, r);
    if (membership == NULL)
        return r->group->range == NULL || group_leads(r->group);
    if (group_split_awaits_members(io, r->group))
        return false;
    note_joined(r, membership);
    group_look(r, &view);
    time_shrinking(io, r, &view);
    struct plan_status status = plan_assess(&view);
    leave_full_leader(r, &view);
    r->moves = status.moves;
    /* The wanted voters are there: a start does not wait for those that move. */
    bool hears_all = group_hears_all_hosts(r->group);
    r->settled = status.complete && hears_all && r->moves;
    if (r->settled)
        signal_wake_all(io, &r->group->changed);
    group_invite_hosts(r->group, &view);
    struct plan_step step = plan_next(&view);
    bool is_held = group_split_forbids(r->group, &view, &step);
    if (is_held)
        step = (struct plan_step){.kind = PLAN_WAIT};
    bool mine = step.replica == 0 || group_drive_of(r, step.replica) != NULL;
    carry_out(io, r, &step);
    if (step.kind != PLAN_NOTHING)
        return mine && !is_held;
    r->complete = status.complete;
    r->settled = r->complete && hears_all;
    if (r->complete && !status.misses_voter && !r->moves)
        tidy_up(io, r);
    signal_wake_all(io, &r->group->changed);
    return (!r->settled && view.hosts == 1 && !status.is_held_up) || r->moves;
}

static void look_around(struct io *io, struct reconciler *r)
{
    struct meta_group *group = r->group;
    if (group->hosts == NULL)
        return;
    group_hosts_follow(io, group);
    group_hosts_complain(io, group);
    group_lend_expire(io, group);
    group_update(group);
}

/* True: look again soon. */
static bool reconcile(struct io *io, struct reconciler *r)
{
    if (group_fence_conflict(io, r))
        return false;
    fail_lost(r);
    look_around(io, r);
    r->settled = r->complete = false;
    bool changes = !r->read_only && let_go_of_learners(io, r);
    close_lost(io, r);
    if (r->read_only)
        return false; /* nothing may run that could vote */
    group_help_stranded(io, r);
    group_catch_up(io, r);
    open_found(io, r);
    note_returning(io, r);
    group_split_look(io, r);
    group_mark_displaced(io, r);
    return changes || follow_plan(io, r);
}

static void begin_range_stop(struct io *io, void *group)
{
    (void)io; /* it is the range's home */
    meta_group_begin_stop(group);
}

void meta_group_begin_stop(struct meta_group *group)
{
    enum { PATIENCE_S = 15 };
    if (group->reconciler->abandon_ns == 0)
        group->reconciler->abandon_ns = io_now_ns(group->home) + PATIENCE_S * IO_NS_PER_S;
    for (uint32_t i = 0; i < group_range_count(group); i++)
        group_post(group->ranges->of[i], begin_range_stop, group->ranges->of[i]->group);
}

/* When a whole cluster is shut down, the last hosts have no quorum to complete their calls. Neither
 * has a single host that lost too many drives. `led_ns` is when it last had a leader. */
static bool abandons_calls(struct io *io, const struct reconciler *r, uint64_t led_ns)
{
    if (r->abandon_ns == 0)
        return false;
    if (io_now_ns(io) >= r->abandon_ns)
        return true; /* a leader may stay and yet commit nothing */
    if (r->group->hosts != NULL)
        return !group_hosts_hope(r->group);
    return io_now_ns(io) - led_ns >= LEADERLESS_NS;
}

static void reconcile_until_end(struct io *io, struct reconciler *r)
{
    uint64_t led_ns = io_now_ns(io);
    while (!r->stopping) {
        r->is_looking = true;
        bool soon = reconcile(io, r);
        r->is_looking = false;
        if (io_is_simulated(io))
            group_assert_valid(r->group);
        if (group_leads(r->group))
            led_ns = io_now_ns(io);
        group_voters_publish(r);
        group_expire(r->group, abandons_calls(io, r, led_ns) ? UINT64_MAX : io_now_ns(io));
        uint64_t wait_ms = soon ? RECONCILE_SOON_MS : RECONCILE_IDLE_MS;
        if (signal_wait(io, &r->wake, io_now_ns(io) + wait_ms * IO_NS_PER_MS) == ERR_CANCELED)
            return;
    }
}

void group_reconcile_fiber(struct io *io, void *argument)
{
    struct reconciler *r = argument;
    reconcile_until_end(io, r);
    if (r->group->hosts != NULL)
        r->group->hosts->ended = true;
    r->group->returning = false;
    group_update(r->group); /* calls that wait for another host, or for a replica to be opened */
}
