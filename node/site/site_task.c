/* The task of a paired site, on the leader of the root; see site.h. */
#include "site_run.h"

#include "base/text.h"
#include "site_copy.h"
#include "site_cuts.h"
#include "site_generations.h"
#include "site_history.h"
#include "site_keys.h"
#include "site_links.h"
#include "site_points.h"
#include "site_progress.h"
#include "site_removal.h"
#include "site_review.h"
#include "site_role.h"
#include "site_waiting.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    ROUND_MS = 1000,
    SWITCH_ROUND_MS = 100, /* while clients cannot write at either site */
    UNPAIRED_MS = 5000,
    PAUSE_FACTOR = 3,
    PAUSE_MS_PER_BUCKET = 5, /* at most, or a round that only waited would delay the next */
    PAUSE_MS_MAX = 30000,
    STORE_MS = 2000,
    FORGET_S = 3600,
    WATCH_S = 15,
    URGENT_ROUND_MS = 20,
    STUCK_ROUNDS = 20, /* with a problem, after which cuts no longer wait for all offers */
};

enum gauge_name { PAIRED, SILENCE, LAG, BACKLOG, PROBLEMS, TWO_PRIMARIES, GAUGE_COUNT };
static const char *const GAUGES[GAUGE_COUNT][2] = {
    {"shale_site_paired", "1 on the host that leads a site with a peer."},
    {"shale_site_peer_silent_seconds", "Time since the other site last responded."},
    {"shale_site_lag_seconds",
     "Age of the time up to which the standby is complete, or of the role while there is none."},
    {"shale_site_backlog_versions", "Versions that the primary has yet to send."},
    {"shale_site_problems", "Problems that `shale admin site status` lists."},
    {"shale_site_two_primaries", "1 until the other site has confirmed a forced promotion."},
};

/* What a worker remembers while it holds the token. */
struct tenure {
    uint64_t token;
    bool has_begun;
    struct site_report report; /* up to STORE_MS ahead of the stored one */
    uint64_t stored_ns;
    struct site_peer *peer;
    uint64_t own_level, peer_level; /* of the last site_level_store */
    uint64_t greeted_ns;            /* just before the last greeting */
    int64_t clock_offset_ms;        /* of the wall clock from the monotonic one */
    struct cut_follower follower;
    uint32_t stuck_rounds;
    bool is_urgent, was_urgent; /* as in struct cut_round; never twice in a row */

    uint64_t watch_ns, watched, watched_incarnation; /* for tend_ranges */
    /* Not every round reads the links of all buckets. */
    uint64_t links_due_ns;
    struct site_problems link_problems;
    uint64_t forget_ns; /* for site_forget_removals */
    /* The last complete copy. */
    bool has_copy, has_buckets;
    uint64_t copied_buckets; /* the id of their set */
    struct site_view copied_own, copied_peer;
    /* The primary's changes of access that are copied but not confirmed, if `changes` is set. */
    struct copied_access {
        uint64_t changes, root, due_ns;
    } access;
    /* Whether a sweep over the buckets has found nothing, and nothing has happened since. */
    bool has_no_discarded, has_no_unsent;
    uint64_t sent_incarnation; /* in which the last sweep has found nothing unsent, or 0 */
    uint64_t drained, drained_incarnation;
};

struct site_worker {
    struct tenure tenure;
    struct gauge *gauges[GAUGE_COUNT];
};

static void end_tenure(struct tenure *tenure)
{
    site_peer_free(tenure->peer);
    *tenure = (struct tenure){0};
}

static void set_backlog(struct site_lag *lag, const struct site_progress *progress)
{
    lag->buckets = progress->buckets;
    lag->versions = progress->backlog.versions;
    lag->bytes = progress->backlog.bytes;
    lag->failed = progress->backlog.failed;
}

/* An error that ends the round, because the token is gone or a proposal may still be on its way. */
static bool ends_tenure(enum err err)
{
    return err == ERR_FENCED || err == ERR_CANCELED || err == ERR_PRECONDITION ||
           meta_err_passes(err);
}

/* Other errors become a line of the status. */
static enum err note(struct site_run *run, const char *action, enum err err)
{
    if (err == OK || ends_tenure(err))
        return err;
    AUTO_STRING cause = site_take_cause(run, err);
    site_problem(run, "cannot %s: %s", action, cause);
    return OK;
}

/* --- the standby --- */

/* An earlier count keeps its turn, or a steady flow of changes would never be confirmed. */
static void note_access(struct site_run *run, struct tenure *tenure, const struct site_view *peer)
{
    uint64_t delay_ns = run->site->options.is_single_process ? 0 : ACCESS_CACHE_S * IO_NS_PER_S;
    if (tenure->access.changes == 0)
        tenure->access = (struct copied_access){peer->uncopied_access, peer->root,
                                                io_now_ns(run->io) + delay_ns};
}

/* The primary's objects wait for this (I275). */
static enum err confirm_access(struct site_run *run, struct tenure *tenure)
{
    if (tenure->access.changes == 0 || io_now_ns(run->io) < tenure->access.due_ns)
        return OK;
    json_t *request = json_pack("{s:o}", "root", site_id_json(tenure->access.root));
    site_set_number(request, "changes", tenure->access.changes);
    TRY(site_call(run, "copied", request, NULL));
    tenure->access.changes = 0;
    return OK;
}

static enum err copy_settings(struct site_run *run, struct tenure *tenure,
                              const struct site_view *peer)
{
    struct site_record *record = &run->record;
    struct bucket_set buckets = site_cuts_buckets(run, peer);
    if (tenure->has_copy && tenure->copied_buckets == buckets.id &&
        (peer->uncopied_access == 0 || tenure->access.changes != 0) &&
        tenure->copied_peer.version == peer->version &&
        tenure->copied_peer.incarnation == peer->incarnation &&
        tenure->copied_own.version == run->own.version &&
        tenure->copied_own.incarnation == run->own.incarnation)
        return OK;
    TRY(site_horizon_follow(run, peer));
    struct site_copy copy = {.run = run,
                             .cut = buckets.cut,
                             .follows_recovery = record->peer_root != peer->root,
                             .sets_aside = site_flags(record).has_unsent &&
                                           run->cuts.former.is_pinned &&
                                           (!peer->merges || peer->is_complete)};
    tenure->has_copy = tenure->has_no_discarded = tenure->has_no_unsent = false;
    enum err err = site_copy_all(&copy);
    tenure->has_buckets = copy.has_buckets;
    tenure->copied_buckets = buckets.id;
    if (copy.has_access)
        note_access(run, tenure, peer);
    TRY(err);
    tenure->has_copy = !copy.is_incomplete;
    tenure->copied_own = run->own;
    tenure->copied_peer = *peer;
    if (!copy.has_failed && site_copy_may_lose(&copy))
        return site_run_apply(run, ON_ALL_COPIED, peer);
    return site_flags(record).has_old_users ? site_run_apply(run, ON_USERS_COPIED, NULL) : OK;
}

static void set_time(struct tenure *tenure, struct site_moment up_to)
{
    if (up_to.peer_ms == 0)
        return;
    uint64_t begun_ms = up_to.own_ns / IO_NS_PER_MS + (uint64_t)tenure->clock_offset_ms;
    tenure->report.lag.up_to_ms = begun_ms - REPLICATION_TOLERANCE_MS;
    tenure->report.peer_up_to_ms = up_to.peer_ms;
}

static enum err search_extras(struct site_run *run, struct tenure *tenure)
{
    bool has_begun = false;
    enum err err = site_history_compare(run, &has_begun);
    if (has_begun) {
        tenure->has_no_unsent = false;
        tenure->sent_incarnation = tenure->drained = tenure->report.lag.up_to_ms = 0;
    }
    return err;
}

/* With many buckets, a sweep over them takes at most a quarter of the time. */
static uint64_t pause_after_ms(struct io *io, const struct tenure *tenure, uint64_t begun_ns)
{
    uint64_t pause_ms = PAUSE_FACTOR * (io_now_ns(io) - begun_ns) / IO_NS_PER_MS;
    uint64_t pause_ms_max = PAUSE_MS_PER_BUCKET * tenure->report.lag.buckets;
    pause_ms = pause_ms < pause_ms_max ? pause_ms : pause_ms_max;
    return pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX;
}

static enum err read_links(struct site_run *run, struct tenure *tenure,
                           const struct site_view *peer, struct site_progress *out_progress)
{
    uint64_t begun_ns = io_now_ns(run->io);
    struct site_problems others = run->problems;
    run->problems = (struct site_problems){0};
    enum err err = site_progress_of_primary(run, out_progress);
    tenure->link_problems = run->problems;
    run->problems = others;
    TRY(err);
    set_backlog(&tenure->report.lag, out_progress);
    tenure->links_due_ns =
        io_now_ns(run->io) + pause_after_ms(run->io, tenure, begun_ns) * IO_NS_PER_MS;
    if (out_progress->is_marked && tenure->has_buckets)
        site_cuts_note_linked(run, &tenure->follower, peer);
    return OK;
}

static enum err follow_cuts(struct site_run *run, struct tenure *tenure,
                            const struct site_view *peer)
{
    struct site_progress progress = {0};
    struct site_lag *lag = &tenure->report.lag;
    if (site_flags(&run->record).needs_review || !run->record.is_settled)
        tenure->has_buckets = false;

    if (io_now_ns(run->io) + ROUND_MS * IO_NS_PER_MS >= tenure->links_due_ns ||
        peer->role == SITE_SWITCHING)
        TRY(read_links(run, tenure, peer, &progress));
    site_problems_merge(&run->problems, "", &tenure->link_problems);
    struct cut_round round = {
        .peer = peer,
        .greeted = {tenure->greeted_ns, peer->now_ms - REPLICATION_TOLERANCE_MS},
        .has_buckets =
            tenure->has_buckets && tenure->copied_buckets == site_cuts_buckets(run, peer).id,
        .has_offered = tenure->sent_incarnation == run->own.incarnation,
        .is_stuck = tenure->stuck_rounds >= STUCK_ROUNDS};
    tenure->stuck_rounds =
        tenure->report.obstacle[0] != '\0' && !peer->is_forced ? tenure->stuck_rounds + 1 : 0;
    enum err err = site_cuts_follow(run, &tenure->follower, &round);
    tenure->is_urgent = round.is_urgent && !tenure->was_urgent;
    tenure->was_urgent = tenure->is_urgent;
    (void)snprintf(lag->waiting_for, sizeof lag->waiting_for, "%s",
                   round.waiting_for != NULL ? round.waiting_for : ""); /* it fits */
    tenure->drained = 0;
    if (tenure->has_copy)
        lag->copied_version = peer->version;
    if (!tenure->has_copy || !run->site->data.is_checked || run->site->data.unreadable > 0)
        return err;
    set_time(tenure, round.up_to);
    if (round.is_current && round.has_offered && progress.is_drained &&
        peer->role == SITE_SWITCHING && peer->is_settled) {
        tenure->drained = peer->switch_id;
        tenure->drained_incarnation = run->own.incarnation;
    }
    return err;
}

/* Settings and buckets are both read after `peer`, so each has what was acknowledged before it. */
static enum err follow_primary(struct site_run *run, struct tenure *tenure,
                               const struct site_view *peer)
{
    tenure->has_copy &= !site_flags(&run->record).has_old_users;
    if (site_flags(&run->record).needs_review)
        TRY(note(run, "compare the users", site_review(run, peer, &tenure->report)));
    if (!site_flags(&run->record).needs_review && run->record.is_settled)
        TRY(note(run, "copy the settings", copy_settings(run, tenure, peer)));
    if (run->has_old_peer)
        return OK;
    TRY(note(run, "confirm the copy of the users", confirm_access(run, tenure)));
    if (peer->is_complete)
        TRY(search_extras(run, tenure));
    return follow_cuts(run, tenure, peer);
}

static enum err count_unsent(struct site_run *run, struct tenure *tenure)
{
    struct site_progress progress;
    TRY(site_progress_of_own(run, &progress));
    /* The return of a cancelled promotion can still add to the backlog. */
    bool is_final = run->record.phase != PHASE_STEPPING_DOWN;
    tenure->sent_incarnation = progress.is_drained && is_final ? run->own.incarnation : 0;
    tenure->report.lag.unsent = progress.backlog.versions;
    struct site_record *record = &run->record;
    tenure->has_no_unsent =
        progress.is_drained && record->is_settled && !site_flags(record).is_rejoining;
    if (!tenure->has_no_unsent || record->phase != PHASE_REJOIN_SENDING)
        return OK;
    return site_run_apply(run, ON_ALL_SENT, NULL);
}

static enum err work_as_standby(struct site_run *run, struct tenure *tenure,
                                const struct site_view *peer)
{
    const struct site_record *record = &run->record;
    bool takes_over = peer->offer != 0 && site_role_may_take_over(record);
    if (peer->role == SITE_STANDBY && !takes_over && record->offer == 0)
        site_problem(run, "both sites are standbys; run `shale admin site promote` on one, "
                          "preferably the one that was not recovered");
    else if (peer->is_recovered)
        site_problem(run, "the primary's metadata was recovered or restored, so its settings may "
                          "be outdated and nothing is copied; run `shale admin site promote` here, "
                          "or there to go back to its users, keys and policies");
    else if (site_role_follows(record, peer))
        TRY(note(run, "read the progress", follow_primary(run, tenure, peer)));
    return tenure->has_no_unsent ? OK : note(run, "read the backlog", count_unsent(run, tenure));
}

/* --- the primary --- */

static enum err check_completeness(struct site_run *run, const struct site_view *peer)
{
    bool is_drained = false;
    if (!run->own.is_forced && !run->own.is_complete && !run->own.is_recovered && peer->is_settled)
        TRY(site_progress_of_standby(run, &is_drained));
    return is_drained ? site_run_apply(run, ON_ALL_RECEIVED, NULL) : OK;
}

static enum err count_backlog(struct site_run *run, struct tenure *tenure)
{
    struct site_progress progress;
    TRY(site_progress_of_own(run, &progress));
    set_backlog(&tenure->report.lag, &progress);
    return OK;
}

static enum err work_as_primary(struct site_run *run, struct tenure *tenure,
                                const struct site_view *peer, const json_t *reported)
{
    if (peer->role != SITE_STANDBY || peer->epoch != run->record.epoch)
        return count_backlog(run, tenure);
    struct site_report report;
    site_report_parse(reported, &report);
    tenure->report.lag = report.lag;
    site_problems_merge(&run->problems, "at the standby: ", &report.problems);
    if (report.problems.count > 0) /* the standby may have been unable to ask */
        TRY(count_backlog(run, tenure));
    if (report.lag.unsent == 0)
        TRY(check_completeness(run, peer));
    if (io_now_ns(run->io) < tenure->forget_ns)
        return OK;
    /* The records last as long as tombstones, for a standby that is restored. */
    tenure->forget_ns = io_now_ns(run->io) + FORGET_S * IO_NS_PER_S;
    TRY(site_forget_history(run, report.lag.up_to_ms));
    return site_forget_removals(run, report.lag.copied_version,
                                run->own.now_ms - 2 * (uint64_t)REPLICATION_WINDOW_MS);
}

/* --- a round --- */

/* After a jump, the time that was derived from the clock means nothing. */
static void watch_clock(struct site_run *run, struct tenure *tenure)
{
    int64_t offset_ms = (int64_t)(io_wall_ms(run->io) - io_now_ns(run->io) / IO_NS_PER_MS);
    if (tenure->clock_offset_ms != 0 &&
        llabs(offset_ms - tenure->clock_offset_ms) > REPLICATION_TOLERANCE_MS)
        tenure->report.lag.up_to_ms = 0;
    tenure->clock_offset_ms = offset_ms;
}

static void report_unreadable(struct site_run *run, struct tenure *tenure)
{
    if (run->site->data.is_checked)
        tenure->report.unreadable_in_points = run->site->data.unreadable_in_points;
    if (run->site->data.unreadable == 0)
        return;
    site_problem(run,
                 "at least %" PRIu64
                 " versions cannot be read; lost ones are fetched from the other site if it has "
                 "them, so do not delete them; see `shale admin unreadable`",
                 run->site->data.unreadable);
    if (site_role(&run->record) == SITE_STANDBY)
        tenure->report.lag.up_to_ms = 0;
}

static enum err greet(struct site_run *run, struct tenure *tenure, struct site_view *out_peer,
                      json_t **out_response)
{
    uint64_t drained = run->own.incarnation == tenure->drained_incarnation ? tenure->drained : 0;
    watch_clock(run, tenure);
    tenure->greeted_ns = io_now_ns(run->io);
    TRY(site_greet(run, drained, out_response));
    struct site_view peer;
    if (site_view_parse(json_object_get(*out_response, "site"), &peer) != OK)
        return site_refuse(run, "its response is malformed");
    TRY(site_history_check(run, &peer));
    tenure->report.contact_ms = io_wall_ms(run->io);
    tenure->report.peer_role = peer.role;
    tenure->report.peer_epoch = peer.epoch;
    tenure->report.is_peer_settled = peer.is_settled;
    TRY(site_run_react(run, &peer, true));
    if (tenure->own_level != run->own.level || tenure->peer_level != peer.level)
        TRY(site_level_store(run, peer.level));
    tenure->own_level = run->own.level;
    tenure->peer_level = peer.level;
    *out_peer = peer;
    return OK;
}

static enum err remove_discarded(struct site_run *run, struct tenure *tenure)
{
    uint32_t remaining = 0;
    TRY(site_remove_discarded(run, &remaining));
    tenure->has_no_discarded = remaining == 0;
    return OK;
}

/* A range that is down must not stop the rest of the round. */
static enum err tend_ranges(struct site_run *run, struct tenure *tenure)
{
    if (io_now_ns(run->io) < tenure->watch_ns &&
        tenure->watched_incarnation == run->own.incarnation)
        return OK;
    tenure->watch_ns = io_now_ns(run->io) + WATCH_S * IO_NS_PER_S;
    tenure->watched_incarnation = run->own.incarnation;
    enum err err = site_reenter(run);
    if (err == OK && site_role_leads(run->own.role))
        err = site_cuts_watch(run, &tenure->watched);
    return err == ERR_TIMEOUT ? OK : note(run, "begin a generation", err);
}

/* Every failure of the standby's work is already a problem of the run, or ends the tenure. */
static enum err work(struct site_run *run, struct tenure *tenure, struct site_view *peer)
{
    uint64_t since_ms = run->record.since_ms;
    json_auto_t *response = NULL;
    TRY(note(run, "reach the other site", greet(run, tenure, peer, &response)));
    if (run->record.since_ms != since_ms)
        return OK;
    TRY(tend_ranges(run, tenure));
    TRY(note(run, "exchange keys", site_keys_upgrade(run, peer)));
    if (site_role(&run->record) == SITE_STANDBY)
        TRY(work_as_standby(run, tenure, peer));
    else
        TRY(note(run, "read the backlog",
                 work_as_primary(run, tenure, peer, json_object_get(response, "progress"))));
    report_unreadable(run, tenure);
    /* Every problem so far would hold a switch. */
    memcpy(tenure->report.obstacle, run->problems.listed[0], sizeof tenure->report.obstacle);
    return tenure->has_no_discarded ? OK
                                    : note(run, "remove a bucket", remove_discarded(run, tenure));
}

static uint64_t seconds_since(const struct site_run *run, uint64_t time_ms)
{
    uint64_t now_ms = io_wall_ms(run->io);
    time_ms = time_ms != 0 ? time_ms : run->record.since_ms;
    return now_ms > time_ms ? (now_ms - time_ms) / 1000 : 0;
}

static void set_gauges(struct site_worker *worker, const struct site_run *run)
{
    const struct site_report *report = &worker->tenure.report;
    uint64_t values[GAUGE_COUNT] = {0};
    if (run != NULL) {
        values[PAIRED] = 1;
        values[SILENCE] = seconds_since(run, report->contact_ms);
        values[LAG] = seconds_since(run, report->lag.up_to_ms);
        values[BACKLOG] = report->lag.versions;
        values[PROBLEMS] = run->problems.count;
        values[TWO_PRIMARIES] = site_peer_may_write(&run->record, report);
    }
    for (unsigned i = 0; i < GAUGE_COUNT; i++)
        gauge_set(worker->gauges[i], (int64_t)values[i]);
}

static enum err store_progress(struct site_run *run, struct tenure *tenure)
{
    uint64_t now_ns = io_now_ns(run->io);
    if (tenure->stored_ns != 0 && now_ns - tenure->stored_ns < STORE_MS * IO_NS_PER_MS)
        return OK;
    tenure->stored_ns = now_ns;
    watch_clock(run, tenure);
    tenure->report.problems = run->problems;
    tenure->report.checked_ms = io_wall_ms(run->io);
    json_auto_t *row = site_report_json(&tenure->report);
    return site_row_store(run, SITE_ROW_PROGRESS, row, "problems");
}

/* A new token fences whatever an earlier worker still has on its way. A recovered standby may have
 * lost the marks of its buckets, and a recovered primary pauses its links. */
static enum err begin_tenure(struct site_run *run, struct tenure *tenure)
{
    end_tenure(tenure);
    TRY(run->record.own_root != run->own.root ? site_run_apply(run, ON_RECOVERED, NULL)
                                              : site_run_store(run));
    TRY(site_report_load(run, &tenure->report));
    tenure->has_begun = true;
    return OK;
}

static enum err run_round(struct site_run *run, struct tenure *tenure, struct site_view *peer)
{
    if (tenure->token != run->record.token)
        TRY(begin_tenure(run, tenure));
    TRY(site_adopt_cuts(run));
    if (site_must_enter(run) && run->record.is_settled)
        TRY(site_run_apply(run, ON_RENEW, NULL));
    uint64_t since_ms = run->record.since_ms;
    if (tenure->report.incarnation != run->own.incarnation)
        tenure->report.lag.up_to_ms = 0;
    tenure->report.incarnation = run->own.incarnation;
    enum err err = run->record.is_settled ? OK : site_settle(run);
    /* After a race with a command, clients must not wait for a request to a peer that is lost. */
    if (err == ERR_FENCED || err == ERR_PRECONDITION || err == ERR_CANCELED ||
        (err != OK && run->record.is_settled))
        return err;
    if (err != OK) /* its steps are the same under one token, so they may arrive late */
        site_problem(run, "cannot change the role of every bucket yet: %s", err_text(err));
    if (site_role(&run->record) == SITE_NONE || site_role(&run->record) == SITE_LEAVING)
        return err;
    run->peer = TAKE(tenure->peer);
    err = work(run, tenure, peer);
    if (run->record.since_ms != since_ms)
        return err;
    if (peer->role != SITE_NONE)
        tenure->peer = TAKE(run->peer);
    if (err == OK)
        tenure->token = run->record.token;
    else if (err == ERR_FENCED || err == ERR_CANCELED || err == ERR_PRECONDITION)
        return err;
    else
        site_problem(run, "cannot use the metadata of this site: %s", err_text(err));
    TRY(store_progress(run, tenure));
    return err;
}

static enum err step(struct io *io, struct task *task)
{
    struct site *site = task->owner;
    struct site_worker *worker = site->worker;
    struct tenure *tenure = &worker->tenure;
    bool is_due = site->options.is_coordinator(site->options.context);
    if (is_due) {
        task->is_idle = tenure->token == 0; /* an unpaired cluster has no work that could fail */
        if (task->is_idle)
            TRY(site_is_paired(io, site, &is_due));
        task->pause_ms = is_due ? ROUND_MS : UNPAIRED_MS;
    }
    AUTO(site_run) run = NULL;
    if (is_due)
        TRY(site_run_new(io, site, &run));
    if (!is_due || site_role(&run->record) == SITE_NONE) {
        end_tenure(tenure);
        set_gauges(worker, NULL);
        return task_idle(task);
    }
    task->is_idle = false;
    uint64_t begun_ns = io_now_ns(io);
    struct site_view peer = {0};
    enum err err = run_round(run, tenure, &peer);
    set_gauges(worker, site_role(&run->record) != SITE_NONE ? run : NULL);
    bool paces_itself = tenure->has_copy && tenure->has_no_unsent;
    uint64_t pause_ms = paces_itself ? 0 : pause_after_ms(io, tenure, begun_ns);
    if (err != OK)
        tenure->token = 0;
    else if (peer.role == SITE_SWITCHING || (peer.role != SITE_NONE && run->record.offer != 0))
        task->pause_ms = run->problems.count == 0 ? SWITCH_ROUND_MS : ROUND_MS;
    else if (peer.role != SITE_NONE && pause_ms > ROUND_MS)
        task->pause_ms = pause_ms;
    else if (tenure->is_urgent)
        task->pause_ms = URGENT_ROUND_MS;
    tenure->is_urgent = false;
    /* A command or the peer has changed the record, and the next round follows it. */
    return err == ERR_FENCED || err == ERR_PRECONDITION ? task_skip(task) : err;
}

const struct task_type SITE_TASK = TASK("site", step, ROUND_MS, .delay_ms = SWITCH_ROUND_MS);

enum err site_start(struct io *io, const struct site_options *options, struct site **out_site)
{
    struct site *site = *out_site = mem_new(struct site);
    site->options = *options;
    site->worker = mem_new(struct site_worker);
    text_hex(slice_of(options->cluster_id, sizeof options->cluster_id), site->cluster);
    for (unsigned i = 0; i < GAUGE_COUNT; i++)
        site->worker->gauges[i] = metrics_gauge(options->metrics, GAUGES[i][0], NULL, GAUGES[i][1]);
    TRY(site_points_start(io, site));
    return task_start(io, &SITE_TASK, site, NULL);
}

bool site_is_active(const struct site *site)
{
    return site->worker->tenure.has_begun;
}

void site_stop(struct io *io, struct site *site)
{
    if (site == NULL)
        return;
    task_stop(io, NULL, site);
    end_tenure(&site->worker->tenure);
    set_gauges(site->worker, NULL);
    mem_free(site->worker);
    mem_free(site);
}
