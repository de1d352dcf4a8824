/* The commands that change the role; see site.h. */
#include "site_control.h"

#include "meta/lost_found_bucket.h"
#include "site_closed_buckets.h"
#include "site_generations.h"
#include "site_links.h"
#include "site_points.h"
#include "site_removal.h"
#include "site_return.h"
#include "site_review.h"
#include "site_role.h"

enum { ATTEMPTS_MAX = 10, SETTLE_MS_MAX = 3000, OBSTACLE_MS_MAX = 10000, OBSTACLE_POLL_MS = 250 };
enum { FIRST_POINT_MS_MAX = 5000 };

enum err site_command(struct io *io, struct site *site, site_command_fn *command,
                      const void *argument, char **out_cause)
{
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        AUTO(site_run) run = NULL;
        TRY(site_run_new(io, site, &run));
        enum err err = site_adopt_cuts(run);
        if (err == OK)
            err = command(run, argument);
        if (err == ERR_INVALID)
            *out_cause = site_take_cause(run, err);
        if (err != ERR_PRECONDITION && err != ERR_FENCED)
            return err;
    }
    return FAIL(ERR_BUSY, "the record of the site keeps changing");
}

enum err site_await_first_point(struct io *io, struct site *site)
{
    uint64_t until_ns = io_now_ns(io) + FIRST_POINT_MS_MAX * IO_NS_PER_MS;
    for (;;) {
        AUTO(site_run) run = NULL;
        TRY(site_run_new(io, site, &run));
        const struct site_cuts *cuts = &run->cuts;
        bool is_due = !site_uses_cuts(run) || cuts->role_ms == 0 ||
                      (cuts->is_entering && !cuts->former.is_pinned);
        if (run->own.role != SITE_STANDBY || !is_due || io_now_ns(io) >= until_ns)
            return OK;
        TRY(io_sleep_ms(io, OBSTACLE_POLL_MS));
    }
}

static enum err require_pair(struct site_run *run)
{
    if (site_role(&run->record) == SITE_NONE || site_role(&run->record) == SITE_LEAVING)
        return site_refuse(run, "this site has no peer; see `shale admin site add`");
    return OK;
}

/* Of a primary. Format version 13 stores no origin. */
static bool is_promoted(const struct site_record *record)
{
    return site_flags(record).is_forced || record->origin == ORIGIN_PROMOTION ||
           record->origin == ORIGIN_FINAL_PROMOTION;
}

/* ERR_WOULD_BLOCK, with run->cause: it has responded, but the switch would not end. */
static enum err ask_standby(struct site_run *run)
{
    const struct site_record *record = &run->record;
    json_auto_t *response = NULL;
    enum err err = site_greet(run, 0, &response);
    if (err == ERR_PRECONDITION)
        return err;
    if (err != OK) {
        AUTO_STRING cause = site_take_cause(run, err);
        return site_refuse(run,
                           "the standby is unreachable: %s; if this site is failing, run `shale "
                           "admin site promote` there",
                           cause);
    }
    struct site_view peer;
    if (site_view_parse(json_object_get(response, "site"), &peer) != OK ||
        peer.role != SITE_STANDBY || peer.epoch != record->epoch)
        return site_refuse(run, "the other site is not this site's standby; see `shale admin site "
                                "status`");
    TRY(site_check_peer(run, &peer));
    struct site_report report;
    site_report_parse(json_object_get(response, "progress"), &report);
    if (report.obstacle[0] != '\0')
        (void)site_refuse(run, "the standby reports a problem: %s", report.obstacle);
    else if (site_flag(response, "has_unsent"))
        (void)site_refuse(run, "the standby has yet to send versions from its time as the primary; "
                               "wait until `shale admin site status` shows none");
    else
        return OK;
    return ERR_WOULD_BLOCK;
}

/* The standby's report is some seconds old, so its problem may have been solved. */
static enum err await_standby(struct site_run *run, uint64_t wait_ms)
{
    uint64_t until_ns = io_now_ns(run->io) + wait_ms * IO_NS_PER_MS;
    for (;;) {
        enum err err = ask_standby(run);
        if (err != ERR_WOULD_BLOCK)
            return err;
        if (io_now_ns(run->io) >= until_ns)
            return ERR_INVALID;
        TRY(io_sleep_ms(run->io, OBSTACLE_POLL_MS));
    }
}

enum err site_check_switch(struct site_run *run, uint64_t wait_ms)
{
    if (run->own.is_recovered)
        return site_refuse(run, "this site's metadata was recovered or restored; run `shale admin "
                                "site promote` on the site that is to be the primary");
    TRY(await_standby(run, wait_ms));
    return site_require_restored(run);
}

/* Writes stop only if the standby has just responded, and nothing is known to hold the switch. */
static enum err begin_switch(struct site_run *run, const void *argument)
{
    (void)argument;
    struct site_record *record = &run->record;
    TRY(require_pair(run));
    if (site_role(record) == SITE_SWITCHING || record->phase == PHASE_HANDING_OVER)
        return OK;
    if (site_role(record) == SITE_STANDBY)
        return site_refuse(run, "this site is the standby; run the command on the primary");
    TRY(site_check_switch(run, OBSTACLE_MS_MAX));
    return site_run_apply(run, ON_SWITCH, NULL);
}

enum err site_switch(struct io *io, struct site *site, char **out_cause)
{
    return site_command(io, site, begin_switch, NULL, out_cause);
}

/* For the commands that are given when the peer is dead. The task may be waiting for that peer, and
 * clients could not write until its request has timed out. */
static enum err apply_and_settle(struct site_run *run, enum site_event event,
                                 const struct site_view *peer)
{
    TRY(site_run_apply(run, event, peer));
    uint64_t former_ns =
        io_set_deadline(run->io, io_now_ns(run->io) + SETTLE_MS_MAX * IO_NS_PER_MS);
    (void)site_settle(run); /* the task does the rest */
    (void)io_set_deadline(run->io, former_ns);
    return OK;
}

/* One change of the record decides between a cancellation and the first contact (I479). */
static enum err cancel(struct site_run *run, const void *argument)
{
    (void)argument;
    struct site_record *record = &run->record;
    TRY(require_pair(run));
    if (site_role(record) == SITE_SWITCHING)
        return site_run_apply(run, ON_CANCEL, NULL);
    if (site_is_unannounced(record))
        return apply_and_settle(run, ON_CANCEL_PROMOTION, NULL);
    if (record->origin == ORIGIN_CANCEL)
        return OK;
    if (site_role(record) == SITE_STANDBY)
        return site_refuse(run, "this site is the standby, and the other may already accept "
                                "writes; switch back there, or see `shale admin site status`");
    if (!is_promoted(record))
        return site_refuse(run, "this site is the primary, and no switch is in progress; to end a "
                                "drill, run the command on the promoted site");
    const char *cause = "this site was below format version 14 when it was promoted";
    if (record->origin == ORIGIN_PROMOTION)
        cause = "the sites have had contact since the promotion";
    else if (record->origin == ORIGIN_FINAL_PROMOTION)
        cause = "when this site was promoted, it was rejoining, was a recovered primary, or had "
                "no recovery point of format version 13";
    return site_refuse(run,
                       "%s; once the other site is the standby, go back with `shale admin site "
                       "promote --to` there, to the state that its status shows as set aside",
                       cause);
}

enum err site_cancel(struct io *io, struct site *site, char **out_cause)
{
    return site_command(io, site, cancel, NULL, out_cause);
}

/* The live buckets of a standby mix changes of different times. */
static enum err require_point(struct site_run *run, struct site_promotion promotion)
{
    struct recovery_point point;
    if (site_role(&run->record) != SITE_STANDBY || promotion.keeps_everything)
        return OK;
    TRY(site_choose_point(run, promotion.point_ms, &point));
    if (point.generation != 0)
        return OK;
    return site_refuse(run, "this site has no recovery point to return to; wait until it has "
                            "caught up, or add --everything to keep all that has arrived, which "
                            "can include a write without an earlier one");
}

static enum err request_return(struct site_run *run, struct site_promotion promotion,
                               uint64_t since_ms)
{
    if (promotion.keeps_everything && promotion.point_ms != 0)
        return site_refuse(run, "--everything and --to exclude each other");
    TRY(require_point(run, promotion));
    return site_return_request(run, promotion, since_ms);
}

static enum err promote(struct site_run *run, const void *argument)
{
    struct site_promotion promotion = *(const struct site_promotion *)argument;
    struct site_record *record = &run->record;
    struct site_report report;
    TRY(require_pair(run));
    if (site_role(record) == SITE_SWITCHING && !run->own.is_recovered)
        return site_refuse(run, "a switch is in progress; run `shale admin site cancel`");
    bool is_primary = site_role(record) == SITE_PRIMARY && !run->own.is_recovered;
    if (is_primary && promotion.point_ms == 0 && !is_promoted(record))
        return site_refuse(run, "this site is already the primary, and cannot overrule a promotion "
                                "of the other; run the command on the standby, or `shale admin "
                                "site cancel` on a promoted site");
    if (is_primary)
        return request_return(run, promotion, record->since_ms);
    TRY(site_report_load(run, &report));
    TRY(site_find_lack_of_point(run));
    TRY(request_return(run, promotion, site_next_since_ms(record, &run->own)));
    if (promotion.is_dry_run)
        return OK;
    return apply_and_settle(run, ON_PROMOTE, &(struct site_view){.epoch = report.peer_epoch});
}

enum err site_promote(struct io *io, struct site *site, struct site_promotion promotion,
                      char **out_cause)
{
    TRY(site_await_first_point(io, site));
    return site_command(io, site, promote, &promotion, out_cause);
}

static enum err accept_users(struct site_run *run, const struct site_acceptance *request)
{
    bool is_dry_run = request->is_dry_run;
    if (!site_flags(&run->record).needs_review)
        return site_horizon_accept(run, request->opens_all_buckets, is_dry_run);
    struct site_report report;
    TRY(site_report_load(run, &report));
    if (run->record.phase == PHASE_STEPPING_DOWN || !site_review_is_reported(&run->record, &report))
        return site_refuse(run,
                           "the users have not been compared yet; see `shale admin site status`");
    return is_dry_run ? OK : site_run_apply(run, ON_REVIEWED, NULL);
}

static enum err accept_held_bucket(struct site_run *run, const struct bucket *bucket,
                                   bool is_dry_run)
{
    struct site_link link;
    TRY(site_link_read(run->io, run, bucket, &link, NULL));
    if (link.state != LINK_ACTIVE || !link.is_held || site_pauses_links(run))
        return site_refuse(run,
                           "no review of that bucket is waiting; at a standby, its grants wait for "
                           "the next recovery point, or after an inexact one for `site resume`");
    return is_dry_run ? OK : site_link_accept(run, bucket, link.id);
}

static enum err accept_grants(struct site_run *run, const struct bucket *bucket,
                              const struct site_acceptance *request)
{
    struct waiting_choice choice = {.users = bucket == NULL,
                                    .buckets = request->opens_all_buckets,
                                    .bucket = bucket != NULL ? bucket->name : NULL,
                                    .is_dry_run = request->is_dry_run};
    bool has_any = false;
    if (bucket != NULL || choice.buckets)
        TRY(site_open_closed(run, bucket, request->is_dry_run, &has_any));
    TRY(site_release(run, choice, &has_any));
    if (has_any)
        return OK;
    if (bucket != NULL)
        return site_refuse(run, "no review of that bucket is waiting");
    return site_refuse(run, "no review is waiting here, unless `shale admin site status` lists a "
                            "bucket; then name it");
}

static enum err accept_review(struct site_run *run, const void *argument)
{
    const struct site_acceptance *request = argument;
    struct bucket found;
    const struct bucket *bucket = request->bucket.data != NULL ? &found : NULL;
    enum err err =
        bucket != NULL ? meta_bucket_find(run->io, run->meta, request->bucket, &found) : OK;
    TRY(err == ERR_NOT_FOUND ? site_refuse(run, "no such bucket") : err);
    bool was_paired = run->own.role == SITE_NONE && run->cuts.generation != 0;
    if ((run->own.role == SITE_PRIMARY || was_paired) && !site_must_enter(run))
        return accept_grants(run, bucket, request);
    TRY(require_pair(run));
    if (site_role(&run->record) != SITE_STANDBY)
        return site_refuse(run, "no review is waiting here; see `shale admin site status`");
    return bucket != NULL ? accept_held_bucket(run, bucket, request->is_dry_run)
                          : accept_users(run, request);
}

enum err site_accept(struct io *io, struct site *site, struct site_acceptance request,
                     char **out_cause)
{
    return site_command(io, site, accept_review, &request, out_cause);
}

static enum err find_remains(struct io *io, struct site_run *run, const struct bucket *bucket,
                             void *context)
{
    bool *has_remains = context;
    struct site_link link;
    struct bucket found; /* a listing does not have the flags */
    TRY(site_link_read(io, run, bucket, &link, NULL));
    TRY(meta_bucket_find(io, run->meta, slice_of_text(bucket->name), &found));
    *has_remains |= found.is_read_only || link.state != LINK_ABSENT;
    return OK;
}

/* A root from before the pairing has no record, but gets the marks of the buckets from catalogs. */
static enum err leave(struct site_run *run, const void *argument)
{
    (void)argument;
    bool has_remains = site_role(&run->record) != SITE_NONE;
    if (!has_remains)
        TRY(site_visit_all(run, find_remains, &has_remains));
    if (!has_remains || site_role(&run->record) == SITE_LEAVING)
        return OK;
    TRY(site_require_restored(run));
    /* Clients can write afterwards, so the mixed state of a standby must not stay. */
    if (site_role(&run->record) == SITE_STANDBY)
        TRY(site_return_request(run, (struct site_promotion){0},
                                site_next_since_ms(&run->record, &run->own)));
    return apply_and_settle(run, ON_REMOVE, NULL);
}

enum err site_remove(struct io *io, struct site *site, char **out_cause)
{
    return site_command(io, site, leave, NULL, out_cause);
}

/* A new token makes the task look at the buckets again. */
static enum err discard(struct site_run *run, const void *argument)
{
    struct bucket bucket;
    struct site_link link;
    if (site_role(&run->record) != SITE_STANDBY || !run->record.is_settled)
        return site_refuse(run, "this site is not a standby, or is still becoming one");
    enum err err = meta_bucket_find(run->io, run->meta, *(const struct slice *)argument, &bucket);
    if (err == ERR_NOT_FOUND || (err == OK && bucket_is_lost_found(&bucket)))
        return site_refuse(run, "no such bucket");
    TRY(err);
    TRY(site_link_read(run->io, run, &bucket, &link, NULL));
    if (link.state == LINK_ACTIVE)
        return site_refuse(run, "it is a copy of the primary's bucket; delete it there");
    TRY(site_discard_bucket(run, &bucket, link.id));
    return site_run_store(run);
}

enum err site_discard(struct io *io, struct site *site, struct slice bucket, char **out_cause)
{
    return site_command(io, site, discard, &bucket, out_cause);
}
