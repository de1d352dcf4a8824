/* The standby's side of a cut; see site_cuts.h. */
#include "site_cuts.h"

#include "site_generations.h"
#include "site_horizon.h"

#include <stdio.h>

/* A rename cannot end while one of its ranges is down, and its keys are not sent until then. */
enum { STUCK_RENAME_S = 60 };
/* Early changes take a second request each, so they begin only when a cut has lasted this long. */
enum { SLOW_CUT_S = 3 };
/* With the number of a cut, in place of a version: the buckets changed while it was opened. */
#define BUCKETS_CHANGING (UINT64_C(1) << 63)

/* It changes whenever either site may have lost something. Never 0. */
static uint64_t history_of(const struct site_run *run, const struct site_view *peer)
{
    return (run->own.incarnation + 3 * peer->incarnation + (peer->epoch << 1)) | 1;
}

struct bucket_set site_cuts_buckets(const struct site_run *run, const struct site_view *peer)
{
    const struct site_cuts *cuts = &run->cuts;
    if (cuts->cut.time_ms == 0 || cuts->peer_history != history_of(run, peer) ||
        peer->generation != cuts->cut.generation)
        return (struct bucket_set){0};
    return (struct bucket_set){cuts->cut.generation, cuts->peer_buckets + 1};
}

void site_cuts_note_linked(const struct site_run *run, struct cut_follower *follower,
                           const struct site_view *peer)
{
    follower->linked_history = history_of(run, peer);
    follower->linked_version = peer->unlinked;
}

static bool is_linked(const struct site_run *run, const struct cut_follower *follower,
                      const struct site_view *peer)
{
    return follower->linked_history == history_of(run, peer) &&
           follower->linked_version == peer->unlinked;
}

static enum err call(struct site_run *run, const char *operation, const struct site_view *peer,
                     bool is_slow, json_t **out_response)
{
    json_t *request = json_pack("{s:o}", "incarnation", site_id_json(peer->incarnation));
    site_set_number(request, "cut", run->cuts.cut.generation);
    site_set(request, "completes", json_boolean(run->cuts.cut.time_ms != 0));
    site_set(request, "slow", json_boolean(is_slow));
    site_set(request, "history", json_true());
    return site_call(run, operation, request, out_response);
}

/* One that cannot complete still carries data. A number is used for one request only. */
static enum err open_cut(struct site_run *run, struct cut_follower *follower,
                         struct cut_round *round, uint64_t seen, bool may_complete)
{
    struct site_cuts cuts = run->cuts;
    struct cut_survey own;
    bool has_news = run->cuts.peer_buckets != round->peer->buckets;
    json_auto_t *response = NULL;
    TRY(meta_cut_survey(run->io, run->site->options.meta, 0, &own));
    TRY(site_next_generation(run, own.generation > seen ? own.generation : seen, &cuts.generation));
    cuts.cut = (struct recovery_point){.generation = cuts.generation,
                                       .incarnation = run->own.incarnation,
                                       .swept_from = run->cuts.generation};
    TRY(meta_site_number(run->io, run->meta, SITE_ROW_VERSION, &cuts.cut.version));
    cuts.peer_history = history_of(run, round->peer);
    cuts.peer_buckets = round->peer->buckets;
    TRY(site_cuts_store(run, &cuts));
    follower->requested = round->greeted;
    TRY(call(run, "open", round->peer, false, &response));
    if (!may_complete || !site_flag(response, "whole") ||
        site_id(response, "unlinked") != round->peer->unlinked)
        return OK;
    if (site_id(response, "buckets") != cuts.peer_buckets)
        cuts.peer_buckets = BUCKETS_CHANGING | cuts.generation;
    round->is_urgent = has_news; /* new buckets send nothing until they are copied */
    cuts.cut.time_ms = io_wall_ms(run->io);
    cuts.cut.horizon = cuts.generation;
    return site_cuts_store(run, &cuts);
}

/* The undo records begin before the first point exists (I467). */
static enum err record_point(struct site_run *run, const json_t *left,
                             struct recovery_point *out_point)
{
    struct site_cuts cuts = run->cuts;
    cuts.records = true;
    cuts.keeps_former = false;
    if (!run->cuts.records || run->cuts.keeps_former)
        TRY(site_cuts_store(run, &cuts));
    *out_point = cuts.cut;
    out_point->completed_ms = io_wall_ms(run->io);
    out_point->is_exact = !site_flag(left, "skipped");
    TRY(site_horizon_note_point(run, out_point));
    struct cut_survey own;
    TRY(meta_cut_survey(run->io, run->site->options.meta, 0, &own));
    out_point->last_bucket_id = own.last_bucket_id;
    /* Otherwise the access settings that were copied meanwhile may be later than the cut (I471). */
    if (site_id(left, "buckets") == cuts.peer_buckets)
        TRY(meta_site_number(run->io, run->meta, SITE_ROW_VERSION, &out_point->version));
    return meta_point_replace(run->io, run->meta, NULL, out_point);
}

/* What the primary is to keep must reach it before a cut overwrites it here (I470). */
static enum err note_offers(struct site_run *run, const struct cut_round *round)
{
    struct site_cuts cuts = run->cuts;
    cuts.offered_in = history_of(run, round->peer);
    bool is_news =
        cuts.offered_in != run->cuts.offered_in && round->has_offered && round->peer->is_complete;
    return is_news ? site_cuts_store(run, &cuts) : OK;
}

/* NULL: nothing that only an operator or a repair can end. */
static const char *find_obstacle(const json_t *left)
{
    if (site_flag(left, "partial"))
        return "a key range of the primary that is unavailable";
    if (site_flag(left, "paused"))
        return "a paused link";
    return site_flag(left, "failed")
               ? "versions that cannot be sent; see `shale admin replication status` at the primary"
               : NULL;
}

/* Early changes need undo records, or they would be part of the point (I474). */
static enum err read_cut(struct site_run *run, const struct cut_follower *follower,
                         const struct site_view *peer, json_t **out_left)
{
    struct site_cuts cuts = run->cuts;
    bool is_slow = io_now_ns(run->io) - follower->requested.own_ns >= SLOW_CUT_S * IO_NS_PER_S;
    cuts.records |= is_slow && cuts.cut.time_ms != 0;
    if (cuts.records != run->cuts.records)
        TRY(site_cuts_store(run, &cuts));
    return call(run, "cut", peer, is_slow, out_left);
}

/* A cut is finite, so it is not replaced for being slow. */
static bool is_under_way(struct site_run *run, const struct cut_follower *follower,
                         const json_t *left)
{
    if (site_flag(left, "renaming") && site_flag(left, "partial"))
        return io_now_ns(run->io) - follower->requested.own_ns < STUCK_RENAME_S * IO_NS_PER_S;
    return site_flag(left, "sending") || site_flag(left, "renaming");
}

/* The point that the cut is, or now becomes. Otherwise its generation is 0. */
static enum err complete_cut(struct site_run *run, const json_t *left, bool has_buckets,
                             struct recovery_point *out_point)
{
    enum err err = meta_point_find(run->io, run->meta, run->cuts.cut.generation, out_point);
    if (err != ERR_NOT_FOUND)
        return err;
    *out_point = (struct recovery_point){0};
    if (run->cuts.cut.time_ms == 0 || !has_buckets ||
        (site_flag(left, "broken") && !site_flag(left, "skipped")) || find_obstacle(left) != NULL)
        return OK;
    return record_point(run, left, out_point);
}

/* Each change of a history changes the id of the primary's buckets, so most points pass none. */
static enum err pass_grants(struct site_run *run, struct cut_follower *follower,
                            const struct recovery_point *point)
{
    uint64_t id = run->cuts.peer_history + 2 * run->cuts.peer_buckets;
    if (!point->is_exact || follower->passed == id)
        return OK;
    TRY(site_horizon_set(run, point->generation));
    follower->passed = id;
    return OK;
}

/* Nothing is on its way, so complete the cut and open the next, as far as each is due.
 * left  NULL: no cut is open. */
static enum err end_cut(struct site_run *run, struct cut_follower *follower,
                        struct cut_round *round, const json_t *left, uint64_t seen)
{
    const struct site_view *peer = round->peer;
    struct recovery_point point = {0};
    bool is_open = left != NULL, has_offered = run->cuts.offered_in == history_of(run, peer);
    if (is_open)
        TRY(complete_cut(run, left, round->has_buckets, &point));
    TRY(pass_grants(run, follower, &point));
    bool has_later =
        !is_open || site_flag(left, "later") || run->cuts.peer_buckets != peer->buckets;
    bool is_outdated = point.generation == 0 || (!point.is_exact && !site_flag(left, "skipped"));
    round->is_current = point.is_exact && !has_later && !is_outdated && find_obstacle(left) == NULL;
    if (point.is_exact)
        round->up_to = round->is_current ? round->greeted : follower->requested;
    if (!has_later && (!is_outdated || round->waiting_for != NULL))
        return OK;
    if (point.generation == 0 && round->waiting_for == NULL)
        round->waiting_for =
            site_flag(left, "broken")
                ? "another cut, because a version that could not be sent was replaced"
                : "another cut, because the last began before the sites were compared";
    return open_cut(run, follower, round, seen, has_offered && is_linked(run, follower, peer));
}

enum err site_cuts_follow(struct site_run *run, struct cut_follower *follower,
                          struct cut_round *round)
{
    const struct site_view *peer = round->peer;
    uint64_t history = history_of(run, peer);
    json_auto_t *left = NULL;

    round->waiting_for = "a change of roles";
    if (site_must_enter(run) || peer->generation == 0)
        return OK;

    TRY(note_offers(run, round));
    bool has_offered = run->cuts.offered_in == history;
    const char *unready = !has_offered
                              ? "the comparison of the standby's own versions with the primary's"
                          : !is_linked(run, follower, peer) || !round->has_buckets
                              ? "the first copy of a bucket, or its comparison"
                              : NULL;
    if (!has_offered && !round->is_stuck) {
        round->waiting_for = unready;
        return OK;
    }
    TRY(read_cut(run, follower, peer, &left));
    if (!site_flag(left, "ready"))
        return OK;
    bool is_open = site_flag(left, "open") && run->cuts.peer_history == history;
    const char *obstacle = find_obstacle(left);
    round->waiting_for = obstacle != NULL ? obstacle : unready;
    if (is_open && is_under_way(run, follower, left)) {
        (void)snprintf(round->object, sizeof round->object, "%s",
                       site_text(left, "object")); /* it may be cut short */
        if (round->waiting_for == NULL)
            round->waiting_for = site_flag(left, "renaming") ? "a rename at the primary"
                                 : round->object[0] != '\0'  ? round->object
                                                             : "data that is being sent";
        if (!site_flag(left, "obsolete"))
            return OK;
        is_open = false;
    }
    return end_cut(run, follower, round, is_open ? left : NULL, site_number(left, "generation"));
}
