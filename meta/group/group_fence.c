/* See group_fence.h. */
#include "group_fence.h"

#include "base/log.h"
#include "bucket_lease.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "meta/replacement.h"
#include "server_core.h"

#include <assert.h>
#include <inttypes.h>

static void fence_range(struct io *io, void *group)
{
    meta_group_fence(io, group);
}

/* The state refuses their calls and messages at once, before the order reaches their reactors. */
static void group_ranges_fence(struct group_ranges *ranges)
{
    if (ranges->state == RANGES_STOPPING)
        return;
    ranges->state = RANGES_FENCED;
    for (uint32_t i = 0; i < ranges->count; i++)
        group_post(ranges->of[i], fence_range, ranges->of[i]->group);
}

void meta_group_fence(struct io *io, struct meta_group *group)
{
    struct reconciler *r = group->reconciler;
    assert(io == group->home);
    r->stopping = true; /* nothing is opened or copied any more */
    signal_wake_all(io, &r->wake);
    group->returning = false;
    bucket_holder_end(group);
    if (group->hosts != NULL)
        group->hosts->ended = true;
    /* Nothing is wrong with these replicas or their drives, and the caller logs the reason. */
    GROUP_REPLICA_EACH (server, group)
        server_fail(server, ERR_CANCELED, "fence");
    group_update(group);
    if (group->ranges != NULL)
        group_ranges_fence(group->ranges);
}

uint64_t meta_group_superseded_count(const struct meta_group *group)
{
    return group->reconciler->superseded_count;
}

static enum err give_way(struct io *io, struct reconciler *r, const struct meta_incarnation *newer)
{
    meta_group_fence(io, r->group);
    if (r->options.superseded != NULL)
        r->options.superseded(io, r->options.context, newer);
    return FAIL(ERR_FENCED, "superseded by incarnation=%" PRIu64, newer->number);
}

static void withdraw(struct io *io, void *argument)
{
    struct meta_group *root = argument;
    const struct reconciler *r = root->reconciler;
    if (r->stopping)
        return;
    meta_group_fence(io, root);
    r->options.conflicts(io, r->options.context);
}

bool group_fence_conflict(struct io *io, struct reconciler *r)
{
    struct meta_group *root = group_root(r->group);
    bool has_conflict = false;
    GROUP_DRIVE_EACH (drive, r)
        has_conflict |= drive->server != NULL && drive->server->has_conflict;
    if (!has_conflict || r->group->hosts == NULL || root->reconciler->options.conflicts == NULL)
        return false;
    io_call(io, root->home, withdraw, root);
    return true;
}

static enum err set_aside(struct io *io, struct reconciler *r, const struct survey_replica *replica)
{
    const struct meta_offline_log *log = &replica->log.found;
    TRY(group_put_aside(io, replica));
    r->superseded_count++;
    if (replica->diverged)
        log_error("meta: a superseded replica has entries that the recovered metadata lacks; it is "
                  "kept, see `shale admin recovery` directory=%s." ASIDE_SUPERSEDED "-%016" PRIx64
                  " last_term=%" PRIu64 " last_index=%" PRIu64,
                  replica->directory, log->replica_id, log->last_term, log->last_index);
    else
        log_info("meta: set aside a superseded replica; the recovered metadata has all changes "
                 "that it acknowledged directory=%s." ASIDE_OLD "-%016" PRIx64,
                 replica->directory, log->replica_id);
    return OK;
}

/* A drive without the file gets no new replica (group_make.c), so a failure is harmless. */
static void record_on_drive(struct io *io, const struct reconciler *r,
                            const struct group_drive *drive)
{
    if (r->incarnation.number == 0 || !drive->usable || !group_drive_is_here(io, r, drive))
        return;
    enum err err =
        meta_incarnation_store(io, drive->directory, r->options.cluster_id, &r->incarnation);
    if (err != OK && err != ERR_CANCELED)
        log_warn("meta: cannot record the incarnation on a drive directory=%s cause=%s",
                 drive->directory, err_text(err));
}

enum err group_fence_survey(struct io *io, struct reconciler *r, struct group_survey *survey)
{
    r->incarnation = r->options.incarnation;
    survey->incarnation = r->incarnation;
    TRY(group_survey_load_incarnation(io, survey, r->options.cluster_id));
    /* Other hosts were admitted under the caller's. */
    if (r->group->hosts != NULL && survey->incarnation.number > r->incarnation.number)
        return give_way(io, r, &survey->incarnation);
    r->incarnation = survey->incarnation;
    for (uint32_t i = 0; i < survey->count; i++) {
        struct survey_replica *replica = &survey->replicas[i];
        record_on_drive(io, r, r->drives[i]);
        /* The incarnation of a damaged log is not known. */
        r->drives[i]->keeps = replica->rolled_back ||
                              (replica->found && !replica->whole && r->incarnation.number > 0);
        if (!replica->superseded)
            continue;
        if (set_aside(io, r, replica) == OK) /* otherwise group_fence_drive tries again */
            r->drives[i]->keeps = false;
        replica->found = false;
        survey->found--;
    }
    return OK;
}

static enum err fence_replica(struct io *io, struct reconciler *r, const struct group_drive *drive,
                              bool is_unrelated)
{
    const char *directory = drive->directory;
    AUTO_VALUE(group_survey) survey = {0};
    TRY(group_survey_load(io, &directory, 1, &survey));
    struct survey_replica *replica = &survey.replicas[0];
    if (!replica->found)
        return OK;
    if (!replica->whole && !is_unrelated)
        return FAIL(ERR_CORRUPT, "log belongs to an unknown incarnation directory=%s", directory);
    survey.incarnation = r->incarnation;
    group_survey_mark_superseded(&survey);
    replica->diverged |= is_unrelated;
    return replica->superseded || is_unrelated ? set_aside(io, r, replica) : OK;
}

enum err group_fence_drive(struct io *io, struct reconciler *r, struct group_drive *drive)
{
    const char *directory = drive->directory;
    struct meta_incarnation found = {0};
    (void)meta_replacement_finish(io, r->options.kv, directory); /* or it counts as having none */
    enum err err = meta_incarnation_load(io, &directory, 1, r->options.cluster_id, &found);
    if (err != OK && (err != ERR_CORRUPT || r->incarnation.number == 0))
        return err;
    enum meta_incarnation_order order = meta_incarnation_compare(&r->incarnation, &found);
    if (order == META_INCARNATION_NEWER)
        return give_way(io, r, &found);
    if (r->incarnation.number == 0)
        return OK;
    /* The running group has clients, so it prevails over an independent recovery on the drive. */
    TRY(fence_replica(io, r, drive, order == META_INCARNATION_UNRELATED));
    record_on_drive(io, r, drive);
    return OK;
}
