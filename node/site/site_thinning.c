/* The expiry of recovery points and of their undo records; see site_cuts.h.
 *
 * A point is removed before the records that only it needs. Its successor remembers the point from
 * which it was last swept, so an interrupted sweep is repeated. */
#include "site_cuts.h"

#include "base/mem.h"
#include "site_generations.h"
#include "site_return.h"

enum {
    MINUTE_MS = 60000,
    HOUR_MS = 60 * MINUTE_MS,
    ALL_POINTS_MS = 5 * MINUTE_MS,
    /* A point that has remained the newest for this share of a period is not thinned, because it is
     * probably the state before a burst of changes. */
    LASTING_SHARE = 12,
};

/* A period is thinned all at once, so that its records are examined once. */
static bool shares_old_period(uint64_t a_ms, uint64_t b_ms, uint64_t period_ms, uint64_t age_ms,
                              uint64_t now_ms)
{
    return b_ms - a_ms < period_ms / LASTING_SHARE && a_ms / period_ms == b_ms / period_ms &&
           (a_ms / period_ms + 1) * period_ms + age_ms <= now_ms;
}

void points_thin(const struct point_list *points, uint64_t now_ms, uint64_t keep_ms,
                 uint64_t end_ms, bool *out_ends)
{
    uint64_t replaced_ms = end_ms != 0 ? end_ms : UINT64_MAX - keep_ms;
    for (uint32_t i = points->count; i-- > 0;) {
        const struct recovery_point *point = &points->of[i], *next = point + 1;
        if (point->is_cancelled) { /* it does not replace the point before it */
            out_ends[i] = !point->is_pinned;
            continue;
        }
        bool is_dense =
            i > 0 && i + 1 < points->count && !point->begins_role && !next->begins_role &&
            (next->is_exact || !point->is_exact) &&
            (shares_old_period(point->completed_ms, next->completed_ms, MINUTE_MS, ALL_POINTS_MS,
                               now_ms) ||
             shares_old_period(point->completed_ms, next->completed_ms, HOUR_MS, HOUR_MS, now_ms));
        /* If the times go back, a clock was wrong. Believe the later one, unless it has yet to
         * come. */
        if (point->completed_ms > replaced_ms && point->completed_ms <= now_ms)
            replaced_ms = point->completed_ms;
        out_ends[i] = !point->is_pinned && (is_dense || replaced_ms + keep_ms <= now_ms);
        if (point->completed_ms < replaced_ms)
            replaced_ms = point->completed_ms;
    }
}

static enum err remove_ended(struct site_run *run, uint64_t now_ms, uint64_t keep_ms,
                             struct point_list *points)
{
    bool *ends = mem_alloc_array(points->count, sizeof *ends);
    enum err err = OK;
    uint32_t kept = 0;
    /* A standby goes on setting versions aside in its former state until a cut completes. */
    uint64_t needed =
        run->cuts.is_standby && run->cuts.keeps_former ? run->cuts.former.generation : 0;
    points_thin(points, now_ms, keep_ms, run->cuts.is_standby ? 0 : run->cuts.former.time_ms, ends);
    for (uint32_t i = 0; i < points->count; i++) {
        if (err == OK && ends[i] && points->of[i].generation != run->cuts.wanted.point &&
            points->of[i].generation != needed)
            err = meta_point_replace(run->io, run->meta, &points->of[i], NULL);
        else
            points->of[kept++] = points->of[i];
    }
    points->count = kept;
    mem_free(ends);
    return err;
}

static enum err sweep_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                             void *context)
{
    struct undo_request request = *(struct undo_request *)context;
    struct undo_count count;
    request.bucket_id = bucket->id;
    TRY(meta_undo_count(io, run->site->options.meta, &request, 1, &count));
    return count.records > 0 ? meta_undo_run(io, run->site->options.meta, &request) : OK;
}

static enum err sweep(struct site_run *run, uint64_t from, uint64_t done, uint64_t to)
{
    struct recovery_point point = {0};
    enum err err = meta_point_find(run->io, run->meta, from, &point);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    from += point.is_pinned; /* a merge also needs the first change after the promotion (I473) */
    return site_visit_all(
        run, sweep_bucket,
        &(struct undo_request){.action = UNDO_THIN, .from = from, .to = to, .done = done});
}

/* Cuts that never complete leave records too. Those of the open cut are not examined, because it
 * may become a point meanwhile. Early changes begin the records before the first point. */
static enum err sweep_incomplete(struct site_run *run, uint64_t last)
{
    struct site *site = run->site;
    uint64_t done = site->thinned_from == last ? site->thinned_to : last,
             to = run->cuts.cut.swept_from;
    if (!run->cuts.records || done >= to)
        return OK;
    TRY(sweep(run, last, done, to));
    site->thinned_from = last;
    site->thinned_to = to;
    return OK;
}

/* At a site that makes no points. After the last one, it makes no records either. */
static enum err sweep_after_last(struct site_run *run, uint64_t last)
{
    struct site_cuts cuts = run->cuts;
    if (cuts.swept_from == last && (last != 0 || !cuts.records))
        return OK;
    if (last == 0) {
        cuts.records = false;
        cuts.swept_from = UINT64_MAX;
        TRY(site_end_cut(run, cuts));
    }
    TRY(sweep(run, last, 0, run->cuts.generation));
    TRY(meta_site_cuts_find(run->io, run->meta, &run->cuts)); /* a cut may have begun */
    cuts = run->cuts;
    cuts.swept_from = last;
    return site_cuts_store(run, &cuts);
}

enum err site_thin_points(struct site_run *run, uint64_t now_ms, uint64_t keep_ms, bool is_held,
                          struct point_list *points)
{
    uint64_t last = 0;
    TRY(meta_point_list(run->io, run->meta, points));
    if (is_held || run->cuts.generation == 0 || site_must_enter(run))
        return OK;
    TRY(remove_ended(run, now_ms, keep_ms, points));
    for (uint32_t i = 0; i < points->count; last = points->of[i++].generation) {
        struct recovery_point swept = points->of[i];
        if (swept.swept_from == last)
            continue;
        swept.swept_from = last;
        TRY(sweep(run, last, 0, swept.generation));
        TRY(meta_point_replace(run->io, run->meta, &points->of[i], &swept));
    }
    return run->cuts.is_standby ? sweep_incomplete(run, last) : sweep_after_last(run, last);
}
