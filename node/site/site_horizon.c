/* See site_horizon.h. */
#include "site_horizon.h"

#include "site_return.h"
#include "site_waiting.h"

uint64_t site_horizon_of(const struct recovery_point *point)
{
    return point->horizon != 0 ? point->horizon : point->generation;
}

static enum err replace(struct site_run *run, struct access_horizon *stored,
                        struct access_horizon wanted)
{
    if (wanted.generation == stored->generation && wanted.entered == stored->entered)
        return OK;
    if (wanted.generation < stored->generation)
        wanted.lowered_ms = io_wall_ms(run->io);
    TRY(meta_horizon_replace(run->io, run->meta, *stored, wanted));
    gateway_forget_access(run->site->options.gateway);
    *stored = wanted;
    return OK;
}

static enum err move(struct site_run *run, struct access_horizon *stored, uint64_t generation)
{
    return replace(run, stored,
                   (struct access_horizon){generation, stored->lowered_ms, stored->entered});
}

enum err site_horizon_set(struct site_run *run, uint64_t generation)
{
    struct access_horizon stored;
    TRY(meta_horizon_find(run->io, run->meta, &stored));
    return move(run, &stored, generation);
}

enum err site_horizon_await(struct site_run *run)
{
    const uint64_t cache_ms = ACCESS_CACHE_S * UINT64_C(1000);
    struct access_horizon stored;
    if (run->site->options.is_single_process)
        return OK;
    TRY(meta_horizon_find(run->io, run->meta, &stored));
    uint64_t age_ms = io_wall_ms(run->io) - stored.lowered_ms;
    return age_ms < cache_ms ? io_sleep_ms(run->io, cache_ms - age_ms) : OK;
}

/* --- points --- */

static enum err find_own(struct site_run *run, uint64_t *out_generation)
{
    struct access_horizon stored;
    TRY(meta_horizon_find(run->io, run->meta, &stored));
    *out_generation = stored.generation < HORIZON_HELD ? stored.generation : HORIZON_PAIRING;
    return OK;
}

/* A primary's objects are safe until its next change, or the first one of its successor. The
 * generations of that site are no lower than the time of its promotion. */
enum err site_horizon_note_role(struct site_run *run, struct site_cuts *cuts)
{
    const struct site_cuts *old = &run->cuts;
    if (old->role_ms == 0 || old->is_standby)
        return find_own(run, &cuts->former.horizon);
    bool is_superseded = cuts->former.is_pinned && old->superseded_ms > old->role_ms;
    cuts->former.horizon = is_superseded && old->superseded_ms < old->generation
                               ? old->superseded_ms
                               : old->generation;
    return OK;
}

/* An inexact point can still have an object that the primary has replaced. */
enum err site_horizon_note_point(struct site_run *run, struct recovery_point *point)
{
    return point->horizon != 0 && !point->is_exact ? find_own(run, &point->horizon) : OK;
}

/* --- roles --- */

/* A switch loses nothing, so its standby has passed everything. */
static bool may_lack_deletions(const struct site_run *run)
{
    return run->record.origin != ORIGIN_OTHER || site_role(&run->record) == SITE_LEAVING;
}

enum err site_horizon_enter(struct site_run *run)
{
    struct access_horizon stored;
    struct recovery_point point = {0};
    TRY(meta_horizon_find(run->io, run->meta, &stored));
    bool is_standby = site_role(&run->record) == SITE_STANDBY;
    bool returns = site_is_returning(run) && stored.entered != run->cuts.former.generation;
    if (!returns && is_standby == (stored.generation < HORIZON_HELD))
        return OK;
    uint64_t since = stored.generation;
    bool was_held = since == HORIZON_HELD;
    if (returns) {
        TRY(meta_point_find(run->io, run->meta, run->cuts.wanted.point, &point));
        since = site_horizon_of(&point);
    } else if (is_standby) {
        since = run->cuts.former.horizon != 0 ? run->cuts.former.horizon : HORIZON_PAIRING;
    }
    if (since < stored.generation)
        TRY(move(run, &stored, since));
    if (is_standby) { /* the primary decides what is held */
        /* A host with the former horizon would ignore released values, and those of a drill. */
        if (returns || was_held)
            TRY(site_horizon_await(run));
        TRY(site_release(run, (struct waiting_choice){.users = true, .buckets = true}, NULL));
    } else if (returns || may_lack_deletions(run)) {
        TRY(site_horizon_await(run));
        TRY(site_hold_since(run, since));
    }
    TRY(replace(run, &stored,
                (struct access_horizon){is_standby ? since : HORIZON_HELD, stored.lowered_ms,
                                        run->cuts.former.generation}));
    return site_is_returning(run) ? OK : site_tidy_held(run);
}

/* A primary that was recovered or has a slower clock can be at an earlier generation. */
enum err site_horizon_follow(struct site_run *run, const struct site_view *peer)
{
    struct access_horizon stored;
    TRY(site_horizon_enter(run));
    TRY(meta_horizon_find(run->io, run->meta, &stored));
    return peer->generation != 0 && peer->generation < stored.generation
               ? move(run, &stored, peer->generation)
               : OK;
}

enum err site_horizon_accept(struct site_run *run, bool accepts_buckets, bool is_dry_run)
{
    AUTO_VALUE(point_list) points = {0};
    struct access_horizon stored;
    TRY(meta_point_list(run->io, run->meta, &points));
    TRY(meta_horizon_find(run->io, run->meta, &stored));
    const struct recovery_point *newest = point_list_at(&points, UINT64_MAX);
    if (newest == NULL || newest->is_exact || newest->begins_role ||
        newest->generation <= stored.generation)
        return site_refuse(run, "no review of users is waiting");
    json_auto_t *lists = json_object();
    struct waiting_list list = waiting_list_in(lists);
    TRY(site_report_waiting(run, list));
    bool has_buckets = json_array_size(list.restricted) > 0;
    for (size_t i = 0; i < json_array_size(list.waiting); i++)
        has_buckets |= waiting_bucket_at(list, i) != NULL;
    if (has_buckets && !accepts_buckets)
        return site_refuse(run,
                           "a standby can accept only everything at once, and buckets are "
                           "waiting too; check what `shale admin site resume --dry-run` lists");
    return is_dry_run ? OK : move(run, &stored, newest->generation);
}
