/* See site_return.h. */
#include "site_return.h"

#include "base/log.h"
#include "gateway/account.h"
#include "gateway/bucket_setting.h"
#include "s3/date.h"
#include "site_copy.h"
#include "site_generations.h"
#include "site_links.h"
#include "site_points.h"
#include "snapshot_status.h"

/* --- choosing --- */

/* The points of earlier roles lack what this site has written since. But a cancelled promotion
 * does not count as a role, and the states that it has left are not the primary's. */
static const struct recovery_point *last_point_of_role(const struct site_run *run,
                                                       const struct point_list *points,
                                                       bool accepts_damaged)
{
    const struct recovery_point *inexact = NULL;
    bool has_cancelled = site_has_cancelled(&run->record);
    for (uint32_t i = points->count; i-- > 0;) {
        const struct recovery_point *point = &points->of[i];
        if ((point->generation < run->cuts.former.generation && !has_cancelled) ||
            (point->incarnation != run->own.incarnation && !accepts_damaged))
            break;
        if (point->is_cancelled)
            continue;
        if (point->is_exact && (inexact == NULL || !point->is_pinned))
            return point;
        inexact = inexact != NULL ? inexact : point;
        if (point->begins_role)
            break;
    }
    return inexact;
}

const struct recovery_point *site_preferred_point(const struct site_run *run,
                                                  const struct point_list *points)
{
    bool is_standby = run->own.role == SITE_STANDBY && !site_must_enter(run);
    return is_standby ? last_point_of_role(run, points, false) : NULL;
}

/* A promotion, or a return at a primary, has set this state aside. */
static bool precedes_own_return(const struct recovery_point *point)
{
    return point->begins_role && point->promoted_ms == point->time_ms && !point->ends_copies;
}

/* The promotion's states follow the last point of the standby. The oldest is marked first, so that
 * another attempt finds the rest. */
static enum err mark_cancelled(struct site_run *run, struct point_list *points)
{
    uint32_t i = points->count;
    while (i > 0 && precedes_own_return(&points->of[i - 1]) && !points->of[i - 1].is_cancelled)
        i--;
    for (; i < points->count; i++) {
        struct recovery_point before = points->of[i];
        points->of[i].is_cancelled = true;
        TRY(meta_point_replace(run->io, run->meta, &before, &points->of[i]));
    }
    return OK;
}

enum err site_return_of_cancel(struct site_run *run, struct site_return *out_return)
{
    AUTO_VALUE(point_list) points = {0};
    assert(site_has_cancelled(&run->record));
    TRY(meta_point_list(run->io, run->meta, &points));
    TRY(mark_cancelled(run, &points));
    /* Even after a recovery, or the writes of the promotion would be offered to the primary. */
    const struct recovery_point *point = last_point_of_role(run, &points, true);
    *out_return = (struct site_return){.role_ms = run->record.since_ms,
                                       .point = point != NULL ? point->generation : 0};
    return OK;
}

static enum err check_time(struct site_run *run, const struct point_list *points, uint64_t time_ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    bool is_standby = run->own.role == SITE_STANDBY;
    s3_date_format_extended(run->own.now_ms, text);
    if (time_ms > run->own.now_ms)
        return site_refuse(run, "the time is in the future; this site's clock shows %s", text);
    if (!is_standby && (points->count == 0 || time_ms > run->cuts.former.time_ms))
        return site_refuse(
            run, "this site has no recovery points of that time; run the command on the standby");
    const struct recovery_point *oldest = point_list_from(points, 0);
    if (oldest == NULL && point_list_at(points, time_ms) == NULL)
        return site_refuse(run,
                           "this site has no recovery points yet; see `shale admin site status`");
    if (point_list_misses(points, &run->cuts, time_ms))
        return site_refuse(run, "this site was the primary at that time, so only the other site "
                                "has its recovery points; run the command there");
    if (point_list_at(points, time_ms) != NULL || oldest->ends_copies)
        return OK;
    s3_date_format_extended(oldest->time_ms + 999, text);
    return site_refuse(run, "the oldest recovery point is %s; name a later time", text);
}

enum err site_choose_point(struct site_run *run, uint64_t time_ms, struct recovery_point *out_point)
{
    AUTO_VALUE(point_list) points = {0};
    TRY(meta_point_list(run->io, run->meta, &points));
    const struct recovery_point *point = site_preferred_point(run, &points);
    if (time_ms != 0) {
        TRY(check_time(run, &points, time_ms));
        point = point_list_at(&points, time_ms);
        point = point != NULL ? point : point_list_from(&points, 0);
    }
    *out_point = point != NULL ? *point : (struct recovery_point){0};
    return OK;
}

enum err site_find_lack_of_point(struct site_run *run)
{
    struct recovery_point point;
    TRY(site_choose_point(run, 0, &point));
    run->own.lacks_point = point.generation == 0;
    return OK;
}

/* At a primary, an option is accepted only if it holds already. */
static enum err check_repetition(struct site_run *run, struct site_promotion promotion)
{
    const struct site_cuts *cuts = &run->cuts;
    struct recovery_point aside;
    bool merges = cuts->role_ms == run->record.since_ms ? cuts->merges : cuts->wanted.merges;
    if (promotion.merges && !merges)
        return site_refuse(
            run, "this site is already the primary, without --merge; see `shale admin site merge`");
    if (!promotion.keeps_everything)
        return OK;
    enum err err = meta_point_find(run->io, run->meta, cuts->former.generation, &aside);
    if ((site_is_returning(run) && !cuts->wanted.keeps_writes) || (err == OK && aside.is_pinned))
        return site_refuse(run, "this site is already the primary, and has set later changes "
                                "aside; see `shale admin site merge`");
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The new token fences the tasks that add and remove points, and later ones see the request. */
enum err site_return_request(struct site_run *run, struct site_promotion promotion,
                             uint64_t since_ms)
{
    struct recovery_point point = {0};
    struct site_cuts cuts = run->cuts;
    struct cut_survey survey;
    if (since_ms == run->record.since_ms)
        TRY(check_repetition(run, promotion));
    if (since_ms == run->record.since_ms && promotion.point_ms == 0)
        return OK;
    if (promotion.point_ms != 0 && site_must_enter(run)) {
        TRY(site_choose_point(run, promotion.point_ms, &point));
        return site_is_returning(run) && since_ms == cuts.wanted.role_ms &&
                       point.generation == cuts.wanted.point
                   ? OK
                   : site_refuse(run, "this site is changing its role, or returning to a recovery "
                                      "point; wait for that to end");
    }
    if (promotion.is_dry_run)
        return site_choose_point(run, promotion.point_ms, &point);
    TRY(meta_cut_survey(run->io, run->site->options.meta, 0, &survey));
    TRY(site_choose_point(run, promotion.point_ms, &point));
    if (promotion.point_ms < point.time_ms) /* retained copies lead further back */
        TRY(site_restore_request(run, promotion.point_ms, since_ms));
    /* A lifecycle rule may be the mistake that --to undoes, or be left from a drill. */
    bool distrusts_rules = promotion.point_ms != 0 || site_has_cancelled_settings(&run->record);
    cuts.wanted = (struct site_return){.role_ms = since_ms,
                                       .point = point.generation,
                                       .last_bucket_id = survey.last_bucket_id,
                                       .stops_expiry = distrusts_rules,
                                       .has_lost = run->own.is_recovered,
                                       .keeps_writes = promotion.keeps_everything,
                                       .merges = promotion.merges || run->own.is_recovered};
    TRY(site_cuts_store(run, &cuts));
    TRY(since_ms == run->record.since_ms ? site_run_apply(run, ON_RENEW, NULL)
                                         : site_run_store(run));
    enum err err = site_choose_point(run, promotion.point_ms, &point);
    if (err == OK && point.generation == cuts.wanted.point)
        return OK;
    cuts.wanted = (struct site_return){0};
    TRY(site_cuts_store(run, &cuts));
    return err != OK ? err : ERR_PRECONDITION;
}

/* --- what it changes --- */

enum fate { FATE_UNTOUCHED, FATE_KEPT, FATE_SET_ASIDE, FATE_RESTORED };

struct plan {
    struct recovery_point point;
    enum fate fate;
    struct discarded_bucket discarded;
};

/* A copied bucket gets its link last, so without one it may lack the primary's settings. */
static enum err find_unfinished(struct io *io, struct site_run *run, const struct bucket *bucket,
                                bool *out_is_unfinished)
{
    struct site_link link;
    bool has_contents = true;
    TRY(site_link_read(io, run, bucket, &link, NULL));
    if (link.state == LINK_ABSENT)
        TRY(site_find_contents(run, bucket, &has_contents));
    *out_is_unfinished = !has_contents;
    return OK;
}

/* Clients can create buckets as soon as the site is promoted. The copying can also have created
 * one while the promotion was requested, but that one is still read-only and empty. */
static enum err find_of_client(struct io *io, struct site_run *run, const struct bucket *bucket,
                               bool *out_is_of_client)
{
    AUTO_VALUE(bytes) read_only = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    bool is_later = run->cuts.is_entering && bucket->id > run->cuts.former.last_bucket_id;
    if (is_later)
        TRY(snapshot_config_find(io, run->meta, bucket->id, BUCKET_CONFIG_READ_ONLY, &read_only));
    *out_is_of_client = is_later;
    return read_only.bytes > 0 ? site_find_contents(run, bucket, out_is_of_client) : OK;
}

static enum err plan_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                            struct plan *plan)
{
    TRY(site_discarded_find(io, run, bucket, &plan->discarded));
    bool is_live = plan->discarded.time_ms == 0;
    if (point_has_bucket(&plan->point, bucket->id, &plan->discarded)) {
        plan->fate = is_live ? FATE_KEPT : FATE_RESTORED;
        return OK;
    }
    bool is_of_client = false;
    TRY(find_of_client(io, run, bucket, &is_of_client));
    bool goes = is_live && !is_of_client;
    if (goes && run->cuts.is_entering && run->cuts.wanted.keeps_writes)
        TRY(find_unfinished(io, run, bucket, &goes));
    plan->fate = goes ? FATE_SET_ASIDE : FATE_UNTOUCHED;
    return OK;
}

static bool may_undo_tags(const struct undo_count *count)
{
    return count->has_other_tags || count->records >= SITE_COUNT_MAX;
}

struct description {
    const struct recovery_point *point;
    json_t *buckets;
    const struct waiting_list *access;
    uint64_t changes;
};

static enum err describe_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                                void *context)
{
    static const char *const fates[] = {
        [FATE_KEPT] = "kept", [FATE_SET_ASIDE] = "set_aside", [FATE_RESTORED] = "restored"};
    struct description *description = context;
    struct plan plan = {.point = *description->point};
    struct undo_request request = {.bucket_id = bucket->id,
                                   .from = plan.point.generation,
                                   .to = run->cuts.is_entering ? run->cuts.former.generation
                                                               : SITE_GENERATION_MAX};
    struct undo_count count;
    TRY(plan_bucket(io, run, bucket, &plan));
    if (plan.fate == FATE_UNTOUCHED)
        return OK;
    TRY(meta_undo_count(io, run->site->options.meta, &request, SITE_COUNT_MAX, &count));
    const char *name = plan.fate == FATE_RESTORED ? plan.discarded.name : bucket->name;
    if (plan.fate != FATE_SET_ASIDE && description->access != NULL) {
        bool is_unknown = false;
        TRY(site_find_unknown(io, run, bucket, &plan.point, may_undo_tags(&count), &is_unknown));
        is_unknown |= plan.fate == FATE_RESTORED && plan.discarded.is_from_drill;
        TRY(site_preview_bucket(io, run, name, site_horizon_of(&plan.point), is_unknown,
                                *description->access));
    }
    if (plan.fate == FATE_KEPT && count.records == 0)
        return OK;
    json_t *item = json_pack("{s:s, s:s}", "name", name, "fate", fates[plan.fate]);
    site_set_number(item, "changes", count.versions);
    description->changes += count.versions;
    (void)json_array_append_new(description->buckets, item); /* only memory can fail */
    return OK;
}

enum err site_return_describe(struct site_run *run, const struct recovery_point *point,
                              json_t *buckets, const struct waiting_list *access,
                              uint64_t *out_changes)
{
    struct description description = {.point = point, .buckets = buckets, .access = access};
    enum err err = site_visit_all(run, describe_bucket, &description);
    *out_changes = description.changes;
    return err;
}

static enum err find_wanted(struct io *io, struct site_run *run, struct recovery_point *out_point)
{
    enum err err = meta_point_find(io, run->meta, run->cuts.wanted.point, out_point);
    return err == ERR_NOT_FOUND ? FAIL(ERR_COMPACTED, "the recovery point is gone") : err;
}

bool site_return_may_undo(struct site_run *run)
{
    struct recovery_point point;
    json_auto_t *buckets = json_array();
    return find_wanted(run->io, run, &point) != OK ||
           site_return_describe(run, &point, buckets, NULL, &(uint64_t){0}) != OK ||
           json_array_size(buckets) > 0;
}

/* --- returning --- */

static enum err undo(struct io *io, struct site_run *run, const struct bucket *bucket,
                     const struct recovery_point *point)
{
    struct meta_client *meta = run->site->options.meta;
    AUTO_VALUE(bytes) block = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) lock = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct undo_request request = {.action = UNDO_RETURN,
                                   .bucket_id = bucket->id,
                                   .from = point->generation,
                                   .to = run->cuts.former.generation,
                                   .keeps_writes = run->cuts.wanted.keeps_writes,
                                   .cancels = site_has_cancelled(&run->record)};
    struct undo_count count;
    AUTO_VALUE(bytes) read_only = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(snapshot_config_find(io, meta, bucket->id, BUCKET_CONFIG_READ_ONLY, &read_only));
    if (read_only.bytes == 0) /* an earlier attempt has finished it */
        return OK;
    TRY(meta_undo_count(io, meta, &request, SITE_COUNT_MAX, &count));
    bool is_unknown = false;
    if (!request.keeps_writes || count.records > 0)
        TRY(site_find_unknown(io, run, bucket, point, may_undo_tags(&count), &is_unknown));
    if (is_unknown)
        TRY(site_hold_unknown(io, run, bucket));
    if (count.records == 0)
        return OK;
    TRY(snapshot_config_find(io, meta, bucket->id, BUCKET_CONFIG_PUBLIC_ACCESS, &block));
    TRY(snapshot_config_find(io, meta, bucket->id, BUCKET_CONFIG_OBJECT_LOCK, &lock));
    uint8_t of_account = 0;
    TRY(account_find_public_access(io, meta, bucket, &of_account));
    request.drops_acls = bucket_setting_blocks_public_acls(bytes_slice(&block), of_account);
    TRY(meta_undo_run(io, meta, &request));
    request.action = UNDO_COVER;
    return lock.bytes > 0 && !request.keeps_writes && !request.cancels
               ? meta_undo_run(io, meta, &request)
               : OK;
}

enum err site_return_objects(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    struct plan plan;
    TRY(find_wanted(io, run, &plan.point));
    TRY(plan_bucket(io, run, bucket, &plan));
    if (plan.fate == FATE_SET_ASIDE)
        return ERR_BUSY;
    return plan.fate == FATE_KEPT ? undo(io, run, bucket, &plan.point) : OK;
}

static enum err hide_if_later(struct io *io, struct site_run *run, const struct bucket *bucket,
                              void *point)
{
    struct plan plan = {.point = *(struct recovery_point *)point};
    struct site_link link;
    TRY(plan_bucket(io, run, bucket, &plan));
    if (plan.fate == FATE_SET_ASIDE) {
        TRY(site_link_read(io, run, bucket, &link, NULL));
        TRY(site_record_removal(run, link.id));
        TRY(site_discard_bucket(run, bucket, link.id));
    } else if (plan.fate != FATE_UNTOUCHED || plan.discarded.time_ms == 0 ||
               !point_has_bucket(&run->cuts.former, bucket->id, &plan.discarded)) {
        return OK;
    }
    return bucket_is_hidden(bucket) ? OK : site_remove_bucket(io, run, bucket, true);
}

static enum err restore_if_removed(struct io *io, struct site_run *run, const struct bucket *bucket,
                                   void *point)
{
    struct plan plan = {.point = *(struct recovery_point *)point};
    TRY(plan_bucket(io, run, bucket, &plan));
    if (plan.fate != FATE_RESTORED)
        return OK;
    TRY(site_enter_bucket(io, run, bucket));
    if (plan.discarded.is_from_drill) {
        TRY(site_hold_unknown(io, run, bucket));
        TRY(site_disable_expirations(io, run, bucket));
    }
    TRY(undo(io, run, bucket, &plan.point));
    TRY(site_restore_prepare(io, run, bucket));
    return site_return_bucket(io, run, bucket, plan.discarded.name);
}

/* The primary's settings replace those of a cancelled promotion only in live buckets. */
static enum err mark_if_deleted_by_drill(struct io *io, struct site_run *run,
                                         const struct bucket *bucket, void *point)
{
    struct discarded_bucket discarded;
    TRY(site_discarded_find(io, run, bucket, &discarded));
    if (discarded.time_ms < ((struct recovery_point *)point)->time_ms || discarded.is_from_drill)
        return OK;
    discarded.is_from_drill = true;
    return meta_discarded_put(io, run->meta, bucket->id, discarded);
}

enum err site_return_buckets(struct site_run *run)
{
    struct recovery_point point;
    TRY(find_wanted(run->io, run, &point));
    TRY(site_visit_all(run, hide_if_later, &point));
    if (site_has_cancelled(&run->record))
        TRY(site_visit_all(run, mark_if_deleted_by_drill, &point));
    /* A restored bucket has lost its link, so a standby would copy it again anyway. */
    return run->own.role == SITE_STANDBY ? OK : site_visit_all(run, restore_if_removed, &point);
}
