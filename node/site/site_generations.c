/* See site_generations.h. */
#include "site_generations.h"

#include "site_closed_buckets.h"
#include "site_links.h"
#include "site_points.h"
#include "site_removal.h"
#include "site_return.h"

enum err site_next_generation(struct site_run *run, uint64_t seen, uint64_t *out_generation)
{
    /* A wrong clock, or the other site, leaves enough of them. */
    const uint64_t plausible = SITE_GENERATION_MAX - (UINT64_C(1) << 36);
    uint64_t now_ms = io_wall_ms(run->io), own = run->cuts.generation;
    if (seen > own && seen > plausible)
        return site_refuse(run, "the generation of the other site is too high; check its clock");
    *out_generation = (seen > own ? seen : own) + 1;
    if (now_ms > *out_generation && now_ms < plausible - (UINT64_C(1) << 36))
        *out_generation = now_ms;
    return OK;
}

static struct cut_entry entry_of(const struct site_run *run, uint64_t generation)
{
    enum site_role role = site_role(&run->record);
    enum cut_stage stage = role == SITE_STANDBY ? CUT_RECEIVING : CUT_CLOSED;
    return (struct cut_entry){generation, role == SITE_LEAVING ? CUT_OFF : stage,
                              run->cuts.records};
}

enum err site_end_cut(struct site_run *run, struct site_cuts cuts)
{
    struct meta_client *meta = run->site->options.meta;
    struct cut_survey survey;
    if (site_must_enter(run))
        return FAIL(ERR_BUSY, "the site is changing its role");
    TRY(meta_cut_survey(run->io, meta, 0, &survey));
    TRY(site_next_generation(run, survey.generation, &cuts.generation));
    cuts.cut = (struct recovery_point){0};
    TRY(site_cuts_store(run, &cuts));
    return meta_cut_enter(run->io, meta, 0, entry_of(run, cuts.generation));
}

/* A retained copy has the time of its host, which may be ahead. */
enum err site_adopt_cuts(struct site_run *run)
{
    enum site_role role = site_role(&run->record);
    if (site_uses_cuts(run) || role == SITE_NONE || role == SITE_LEAVING)
        return OK;
    struct site_cuts cuts = {.pair_id = run->record.pair_id,
                             .records = run->cuts.records,
                             .swept_from = run->cuts.swept_from};
    TRY(site_next_generation(run, 0, &cuts.generation));
    cuts.generation += REPLICATION_TOLERANCE_MS;
    cuts.copies_end_ms = cuts.records ? run->cuts.copies_end_ms : cuts.generation;
    return site_cuts_store(run, &cuts);
}

bool site_must_enter(const struct site_run *run)
{
    const struct site_cuts *cuts = &run->cuts;
    return site_uses_cuts(run) &&
           (cuts->role_ms != run->record.since_ms || cuts->is_entering || site_is_returning(run));
}

enum err site_reenter(struct site_run *run)
{
    if (site_must_enter(run) || run->cuts.incarnation == run->own.incarnation)
        return OK;
    TRY(site_end_cut(run, run->cuts));
    struct site_cuts cuts = run->cuts;
    cuts.incarnation = run->own.incarnation;
    cuts.merges = cuts.has_lost = !cuts.is_standby;
    return site_cuts_store(run, &cuts);
}

/* --- a change of role --- */

/* The state at the upgrade is as good as the protocol before it, if the first copy had ended. That
 * protocol merged all that a primary lacked. After a return, this would bring back the mistake. */
static enum err describe_upgrade(struct site_run *run, struct site_cuts *cuts)
{
    struct point_settings settings;
    struct site_report report;
    TRY(meta_point_settings_find(run->io, run->meta, &settings));
    TRY(site_report_load(run, &report));
    cuts->former.ends_copies = !cuts->records && cuts->former.last_bucket_id > 0 &&
                               settings.oldest_ms != 0 &&
                               (cuts->is_standby || settings.held_bytes > 0);
    cuts->keeps_former = cuts->former.ends_copies || cuts->former.is_pinned ||
                         (cuts->is_standby && report.lag.up_to_ms != 0);
    if (report.lag.up_to_ms == 0 && !cuts->former.is_pinned)
        cuts->former.incarnation = 0;
    if (!cuts->is_standby && !run->own.is_complete &&
        site_restore_stage(run, &settings) == STAGE_NONE)
        cuts->merges = cuts->has_lost = true;
    return OK;
}

static enum err issue_role(struct site_run *run)
{
    const struct site_cuts *old = &run->cuts;
    struct site_cuts cuts = *old;
    struct cut_survey survey;
    bool is_same_role = old->role_ms == run->record.since_ms;
    bool was_primary = old->role_ms != 0 && !old->is_standby;
    bool cancels = site_has_cancelled(&run->record);
    if (cancels)
        TRY(site_return_of_cancel(run, &cuts.wanted));
    if (site_is_returning(run) && was_primary)
        TRY(site_close_buckets(run));
    TRY(meta_cut_survey(run->io, run->site->options.meta, SITE_GENERATION_MAX, &survey));
    cuts.is_standby = site_role(&run->record) == SITE_STANDBY;
    if (survey.is_renaming && (cuts.is_standby || site_is_returning(run)))
        return FAIL(ERR_BUSY, "a rename has yet to end");
    uint64_t now_ms = io_wall_ms(run->io);
    cuts.former = (struct recovery_point){
        .time_ms = now_ms,
        .completed_ms = now_ms,
        .incarnation = run->own.incarnation,
        .last_bucket_id = site_is_returning(run) && !was_primary ? old->wanted.last_bucket_id
                                                                 : survey.last_bucket_id,
        .version = run->own.version,
        .swept_from = UINT64_MAX,
        .promoted_ms = cuts.is_standby && !cancels ? old->superseded_ms : now_ms,
        .primary_ms = was_primary ? old->former.time_ms : 0,
        .is_exact = was_primary && !old->is_entering && old->incarnation == run->own.incarnation,
        .is_pinned = run->record.phase == PHASE_STEPPING_DOWN ||
                     (old->role_ms == 0 && site_flags(&run->record).has_unsent),
        .begins_role = true,
        .is_cancelled = cancels};
    TRY(site_next_generation(run, survey.generation, &cuts.former.generation));
    TRY(site_horizon_note_role(run, &cuts));
    cuts.keeps_former = cuts.is_standby;
    if (!is_same_role) {
        cuts.merges = old->wanted.role_ms == run->record.since_ms && old->wanted.merges;
        cuts.has_lost = cuts.merges && old->wanted.has_lost;
    }
    if (old->role_ms == 0)
        TRY(describe_upgrade(run, &cuts));
    cuts.records |= cuts.keeps_former || site_is_returning(run);
    cuts.generation = cuts.former.generation + 2;
    cuts.role_ms = run->record.since_ms;
    cuts.incarnation = run->own.incarnation;
    cuts.is_entering = true;
    cuts.cut = (struct recovery_point){0};
    cuts.offered_in = 0;
    return site_cuts_store(run, &cuts);
}

/* A range that is down holds up only its own buckets. */
enum err site_enter_begin(struct site_run *run)
{
    if (!site_must_enter(run))
        return OK;
    if (run->cuts.role_ms != run->record.since_ms || !run->cuts.is_entering)
        TRY(issue_role(run));
    enum err err =
        meta_cut_enter(run->io, run->site->options.meta, 0, entry_of(run, run->cuts.generation));
    TRY(err == ERR_TIMEOUT ? OK : err);
    struct recovery_point former = run->cuts.former;
    err = meta_point_find(run->io, run->meta, former.generation, &former);
    if (err != ERR_NOT_FOUND)
        return err;
    struct point_settings settings;
    TRY(meta_point_settings_find(run->io, run->meta, &settings));
    if (site_is_returning(run))
        former.is_pinned = !run->cuts.wanted.keeps_writes &&
                           (site_is_restoring(run, &settings) || site_return_may_undo(run));
    return run->cuts.keeps_former || former.is_pinned
               ? meta_point_replace(run->io, run->meta, NULL, &former)
               : OK;
}

enum err site_enter_bucket(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    struct meta_client *meta = run->site->options.meta;
    const struct site_cuts *cuts = &run->cuts;
    if (!site_must_enter(run))
        return OK;
    TRY(site_undo_unfinished_discard(io, run, bucket));
    TRY(meta_cut_enter(io, meta, bucket->id, entry_of(run, cuts->generation)));
    if (!cuts->former.is_pinned || site_is_returning(run))
        return OK; /* a return makes the same records */
    struct undo_request request = {
        .action = UNDO_SET_ASIDE, .bucket_id = bucket->id, .to = cuts->former.generation};
    TRY(meta_undo_run(io, meta, &request));
    request.action = UNDO_SET_ASIDE_FAILED;
    return meta_undo_run(io, meta, &request);
}

enum err site_enter_end(struct site_run *run)
{
    struct site_cuts cuts = run->cuts;
    if (!site_must_enter(run))
        return OK;
    TRY(meta_cut_enter(run->io, run->site->options.meta, 0, entry_of(run, cuts.generation)));
    if (!cuts.is_standby) /* the other site may have restricted them */
        TRY(site_find_closed(run, &cuts.has_exposed));
    TRY(site_tidy_held(run));
    cuts.is_entering = false;
    cuts.wanted = (struct site_return){0};
    if (site_role(&run->record) == SITE_LEAVING)
        cuts.pair_id = 0;
    return site_cuts_store(run, &cuts);
}
