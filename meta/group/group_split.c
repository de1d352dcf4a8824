/* See group_split.h. */
#include "group_split.h"

#include "base/log.h"
#include "base/mem.h"
#include "group_hosts.h"
#include "group_load.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_survivor.h"
#include "replica_path.h"
#include "runtime/visit.h"
#include "server_split.h"
#include "state_split.h"

#include <assert.h>
#include <string.h>

/* --- the parent's leader --- */

/* The split cannot end, because the child has not served for as long as a voter may be offline. */
static bool is_child_down(const struct meta_group *group)
{
    uint64_t id = state_bounds(group->leader->state)->splitting;
    const struct range_group *child =
        id == 0 ? NULL : group_ranges_find(group_ranges_of(group), id);
    if (child == NULL || child->is_set_aside || atomic_load(&child->is_retired))
        return child != NULL;
    struct group_summary summary = group_summary(child->group);
    uint64_t since_ns = group->hosts != NULL ? summary.served_ns : child->young_until_ns;
    return !summary.serves &&
           io_now_ns(group->home) >= since_ns + group_replace_after_ns(group->reconciler);
}

bool group_split_keeps_voters(const struct meta_group *group)
{
    return server_is_splitting(group->leader) && !is_child_down(group);
}

/* Such a member may yet create its replica of the child, for which it needs no vote. */
static bool drops_working_member(const struct plan_view *view, const struct raft_membership *target)
{
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (replica->runs && !replica->overdue &&
            raft_membership_has(&view->membership, replica->id) &&
            !raft_membership_has(target, replica->id))
            return true;
    }
    return false;
}

/* Learners may come and go: the child does not depend on them, and a sole voter commits nothing,
 * SplitEnd included, until it has let go of one that is missing. */
bool group_split_forbids(const struct meta_group *group, const struct plan_view *view,
                         const struct plan_step *step)
{
    const struct meta_server *leader = group->leader;
    if (!server_is_splitting(leader))
        return false;
    const struct raft_membership *membership = raft_membership_get(leader->raft, NULL);
    switch (step->kind) {
    case PLAN_NOTHING:
    case PLAN_WAIT:
    case PLAN_MAKE:
    case PLAN_TRANSFER:
        return false;
    case PLAN_CHANGE:
        return is_child_down(group) ? drops_working_member(view, &step->target)
                                    : !raft_membership_same_voters(membership, &step->target);
    case PLAN_DELETE:
        return raft_membership_is_voter(membership, step->replica);
    }
    assert(false);
    return true;
}

/* --- rule 4e --- */

static enum err make_durable_directory(struct io *io, const char *path)
{
    enum err err = io_make_directory(io, path);
    if (err != ERR_EXISTS)
        TRY(err);
    return io_sync_parent(io, path);
}

enum err group_make_range_directories(struct io *io, const struct group_drive *drive)
{
    AUTO_STRING range = replica_path_parent(drive->directory);
    AUTO_STRING ranges = replica_path_parent(range);
    TRY(make_durable_directory(io, ranges));
    return make_durable_directory(io, range);
}

/* *out_moved is set as soon as the directory has moved, also if an error follows. */
static enum err move_in(struct io *io, const struct group_drive *drive, const char *pending,
                        bool *out_moved)
{
    bool has_replica = drive->server != NULL;
    if (!has_replica)
        TRY(meta_server_probe(io, drive->directory, &has_replica));
    if (has_replica) /* it may have voted, so it is never replaced */
        return OK;
    TRY(group_make_range_directories(io, drive));
    TRY(io_remove_tree(io, drive->directory)); /* of a copy that was interrupted */
    *out_moved = true;                         /* a rename that times out may still happen */
    TRY(io_rename(io, pending, drive->directory));
    TRY(io_sync_parent(io, drive->directory));
    return io_sync_parent(io, pending);
}

static struct group_drive *find_usable_drive(const struct reconciler *r, const char *directory)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (drive->listed && drive->usable && strcmp(drive->directory, directory) == 0)
            return drive;
    }
    return NULL;
}

/* It passes from the parent's home over the root's to the child's. */
struct adoption {
    struct group_ranges *ranges;
    uint64_t child;
    const char *pending, *directory;
    struct load_meter *parent_load;
    bool parent_leads;
    bool is_new; /* group_survivor_saw_split */
};

static void welcome(struct io *io, struct range_group *range, struct group_drive *drive,
                    const struct adoption *adoption)
{
    drive->unknown = true;
    drive->broken = false;
    range->young_until_ns = io_now_ns(io) + RANGE_YOUNG_NS;
    load_meter_reset(adoption->parent_load);
    range->campaigns |= adoption->parent_leads;
    range->group->survivor.sees_commits |= adoption->is_new;
    log_info("meta: a split created a replica%s directory=%s", range->label, drive->directory);
}

static enum err adopt_at_child(struct io *io, struct meta_group *child, void *context)
{
    const struct adoption *adoption = context;
    struct range_group *range = child->range;
    struct reconciler *r = child->reconciler;
    struct group_drive *drive = find_usable_drive(r, adoption->directory);
    /* In the middle of a look, the child's reconciler may be working on the same files. */
    if (!range->is_open || r->stopping || r->is_looking || drive == NULL ||
        group_drive_in_use(r, drive))
        return ERR_BUSY;
    bool has_moved = false;
    drive->busy = true;
    drive->busy_ns = io_now_ns(io);
    enum err err = move_in(io, drive, adoption->pending, &has_moved);
    if (has_moved)
        welcome(io, range, drive, adoption);
    drive->busy = false;
    group_reconcile_wake(child);
    return err;
}

static enum err adopt_at_root(struct io *io, void *argument)
{
    struct adoption *adoption = argument;
    struct range_group *range = NULL;
    TRY(group_ranges_get(io, adoption->ranges, adoption->child, &range));
    fiber_group_enter(&adoption->ranges->adoptions);
    enum err err = group_visit(io, range->group, adopt_at_child, adoption);
    fiber_group_leave(io, &adoption->ranges->adoptions);
    return err;
}

enum err group_split_adopt(struct io *io, struct meta_server *parent, uint64_t child,
                           const char *pending)
{
    struct group_ranges *ranges = group_ranges_of(parent->group);
    if (ranges == NULL)
        return FAIL(ERR_UNSUPPORTED, "a replica without drives cannot start a range");
    AUTO_STRING directory =
        replica_path_of_child(parent->directory, parent->options.group_id, child);
    struct adoption adoption = {.ranges = ranges,
                                .child = child,
                                .pending = pending,
                                .directory = directory,
                                .parent_load = parent->group->load,
                                .parent_leads = parent->role == RAFT_LEADER,
                                .is_new = group_survivor_saw_split(parent->group, child)};
    return io_visit(io, ranges->root->home, adopt_at_root, &adoption);
}

/* --- the first moments of a child --- */

bool group_split_awaits_members(struct io *io, const struct meta_group *group)
{
    if (group->range == NULL || io_now_ns(io) >= group->range->young_until_ns)
        return false;
    const struct raft_membership *m = raft_membership_get(group->leader->raft, NULL);
    return group_count_located(group, m->voters, m->voter_count) < m->voter_count ||
           group_count_located(group, m->learners, m->learner_count) < m->learner_count;
}

/* The keys of the child are unavailable until it has a leader, so one replica does not wait for an
 * election timeout. It only waits until its request can reach a majority. */
static void campaign(struct range_group *range)
{
    struct meta_group *group = range->group;
    const struct meta_server *server = group_reader(group);
    if (!range->campaigns || server == NULL)
        return;
    const struct raft_membership *m = raft_membership_get(server->raft, NULL);
    if (2 * group_count_located(group, m->voters, m->voter_count) <= m->voter_count)
        return;
    range->campaigns = false;
    if (raft_leader(server->raft) == 0)
        group_hurry(group);
}

static bool runs_in_any_group(const struct group_ranges *ranges, uint64_t replica)
{
    for (uint32_t i = 0; i <= ranges->count; i++) {
        struct group_summary summary = group_summary(group_at(ranges->root, i));
        for (uint32_t j = 0; j < GROUP_REPLICAS_MAX && summary.running[j] != 0; j++) {
            if (summary.running[j] == replica)
                return true;
        }
    }
    return false;
}

/* A child inherits the replica ids, and a leader reports a voter of unknown host by its id. */
static bool may_create_voter(const struct meta_group *group)
{
    const struct reconciler *r = group->reconciler;
    if (group->hosts == NULL || group->replica_count > 0)
        return false;
    GROUP_DRIVE_EACH (drive, r) {
        if (drive->broken && !drive->unknown)
            return false; /* it was created, and has failed */
    }
    const struct meta_voter_set *voters = &group->hosts->voters.current;
    for (uint32_t i = 0; i < voters->count; i++) {
        if (!voters->of[i].runs && runs_in_any_group(group->range->ranges, voters->of[i].host))
            return true;
    }
    return false;
}

bool group_split_awaits_parent(struct io *io, const struct meta_group *group)
{
    return group->range != NULL && io_now_ns(io) < group->range->parent_until_ns;
}

void group_split_look(struct io *io, struct reconciler *r)
{
    struct meta_group *group = r->group;
    struct range_group *range = group->range;
    struct range_group *next = NULL;
    const struct meta_server *reader = group_reader(group);
    uint64_t link = reader == NULL ? 0 : state_bounds(reader->state)->range.next_group;
    if (link != 0)
        (void)group_ranges_get(io, group_ranges_of(group), link, &next); /* or at the next look */
    if (range == NULL)
        return;
    campaign(range);
    if (!may_create_voter(group))
        range->parent_until_ns = 0;
    else if (range->parent_until_ns == 0)
        range->parent_until_ns = io_now_ns(io) + group_replace_after_ns(r);
}
