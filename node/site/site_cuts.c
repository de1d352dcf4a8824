/* The standby's side of a cut; see site_cuts.h. */
#include "site_cuts.h"

#include "site_generations.h"

/* A rename cannot end while one of its ranges is down, and its keys are not sent until then. */
enum { STUCK_RENAME_S = 60 };
/* A new bucket is linked within a few rounds, unless it needs a long pass. */
enum { LINKING_ROUNDS = 4, RETRIES_MAX = 20, CHASE_S_MAX = 60 };

/* It changes whenever either site may have lost something. Never 0. */
static uint64_t history_of(const struct site_run *run, const struct site_view *peer)
{
    return (run->own.incarnation + 3 * peer->incarnation + (peer->epoch << 1)) | 1;
}

void site_cuts_note_linked(const struct site_run *run, struct cut_follower *follower,
                           const struct site_view *peer)
{
    follower->linked_history = history_of(run, peer);
    follower->linked_buckets = peer->buckets;
}

static bool is_linked(const struct site_run *run, const struct cut_follower *follower,
                      const struct site_view *peer)
{
    return follower->linked_history == history_of(run, peer) &&
           follower->linked_buckets == peer->buckets;
}

static enum err call(struct site_run *run, const char *operation, const struct site_view *peer,
                     json_t **out_response)
{
    json_t *request = json_pack("{s:o}", "incarnation", site_id_json(peer->incarnation));
    site_set_number(request, "cut", run->cuts.cut.generation);
    return site_call(run, operation, request, out_response);
}

/* One that cannot complete still carries data. A number is used for one request only. */
static enum err open_cut(struct site_run *run, struct cut_follower *follower,
                         struct cut_round *round, uint64_t seen, bool may_complete)
{
    struct site_cuts cuts = run->cuts;
    struct cut_survey own;
    json_auto_t *response = NULL;
    TRY(meta_cut_survey(run->io, run->site->options.meta, 0, &own));
    TRY(site_next_generation(run, own.generation > seen ? own.generation : seen, &cuts.generation));
    cuts.cut = (struct recovery_point){.generation = cuts.generation,
                                       .incarnation = run->own.incarnation,
                                       .last_bucket_id = own.last_bucket_id,
                                       .swept_from = run->cuts.generation};
    TRY(meta_site_number(run->io, run->meta, SITE_ROW_VERSION, &cuts.cut.version));
    cuts.peer_history = history_of(run, round->peer);
    cuts.peer_buckets = round->peer->buckets;
    TRY(site_cuts_store(run, &cuts));
    follower->requested = round->greeted;
    TRY(call(run, "open", round->peer, &response));
    may_complete &= site_flag(response, "whole");
    bool has_missed = may_complete && site_id(response, "buckets") != cuts.peer_buckets;
    round->is_urgent = follower->has_missed = has_missed && follower->retries < RETRIES_MAX;
    follower->retries = follower->has_missed ? follower->retries + 1 : 0;
    if (!may_complete || has_missed)
        return OK;
    cuts.cut.time_ms = io_wall_ms(run->io);
    return site_cuts_store(run, &cuts);
}

/* The undo records begin before the first point exists (I467). */
static enum err record_point(struct site_run *run, bool is_exact, struct recovery_point *out_point)
{
    struct site_cuts cuts = run->cuts;
    cuts.records = true;
    if (!run->cuts.records)
        TRY(site_cuts_store(run, &cuts));
    *out_point = cuts.cut;
    out_point->completed_ms = io_wall_ms(run->io);
    out_point->is_exact = is_exact;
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

static void watch_buckets(struct site_run *run, struct cut_follower *follower,
                          const struct site_view *peer)
{
    uint64_t now_ns = io_now_ns(run->io);
    follower->calm_rounds = peer->buckets == follower->seen_buckets ? follower->calm_rounds + 1 : 0;
    follower->seen_buckets = peer->buckets;
    if (run->cuts.cut.time_ms != 0 || follower->calm_rounds >= RETRIES_MAX)
        follower->chasing_ns = 0;
    else if (follower->chasing_ns == 0)
        follower->chasing_ns = now_ns;
    else if (follower->calm_rounds < LINKING_ROUNDS &&
             now_ns - follower->chasing_ns > CHASE_S_MAX * IO_NS_PER_S)
        site_problem(run,
                     "cannot make a recovery point: buckets are created, deleted or given other "
                     "access settings faster than they are copied; pause that for a moment");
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

/* A slow cut is never replaced, because it is finite. */
static bool is_under_way(struct site_run *run, const struct cut_follower *follower,
                         const json_t *left)
{
    if (site_flag(left, "renaming") && site_flag(left, "partial"))
        return io_now_ns(run->io) - follower->requested.own_ns < STUCK_RENAME_S * IO_NS_PER_S;
    return site_flag(left, "sending") || site_flag(left, "renaming");
}

/* The point that the cut is, or now becomes. Otherwise its generation is 0. */
static enum err complete_cut(struct site_run *run, const json_t *left,
                             struct recovery_point *out_point)
{
    enum err err = meta_point_find(run->io, run->meta, run->cuts.cut.generation, out_point);
    if (err != ERR_NOT_FOUND)
        return err;
    *out_point = (struct recovery_point){0};
    if (run->cuts.cut.time_ms == 0 || (site_flag(left, "broken") && !site_flag(left, "skipped")) ||
        find_obstacle(left) != NULL)
        return OK;
    return record_point(run, !site_flag(left, "skipped"), out_point);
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
        TRY(complete_cut(run, left, &point));
    bool has_later = !is_open || site_flag(left, "later");
    bool is_outdated = point.generation == 0 || run->cuts.peer_buckets != peer->buckets ||
                       (!point.is_exact && !site_flag(left, "skipped"));
    round->is_current = point.is_exact && !has_later && !is_outdated && find_obstacle(left) == NULL;
    if (point.is_exact)
        round->up_to = round->is_current ? round->greeted : follower->requested;
    round->is_urgent = has_offered && !is_linked(run, follower, peer) &&
                       follower->calm_rounds < LINKING_ROUNDS && follower->retries < RETRIES_MAX;
    follower->retries += round->is_urgent;
    if (round->is_urgent)
        return OK;
    if (!has_later && (!is_outdated || round->waiting_for != NULL))
        return OK;
    if (point.generation == 0 && round->waiting_for == NULL)
        round->waiting_for = site_flag(left, "broken")
                                 ? "another cut, because a bucket or a version of the last was "
                                   "gone before it was sent"
                                 : "another cut, because the buckets or their links were changing";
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
    watch_buckets(run, follower, peer);
    TRY(note_offers(run, round));
    bool has_offered = run->cuts.offered_in == history;
    const char *unready =
        !has_offered ? "the comparison of the standby's own versions with the primary's"
        : !is_linked(run, follower, peer) ? "the first copy of a bucket, or its comparison"
                                          : NULL;
    if (!has_offered && !round->is_stuck) {
        round->waiting_for = unready;
        return OK;
    }
    TRY(call(run, "cut", peer, &left));
    if (!site_flag(left, "ready"))
        return OK;
    bool is_open =
        site_flag(left, "open") && run->cuts.peer_history == history && !follower->has_missed;
    const char *obstacle = find_obstacle(left);
    round->waiting_for = obstacle != NULL ? obstacle : unready;
    if (is_open && is_under_way(run, follower, left)) {
        if (round->waiting_for == NULL)
            round->waiting_for =
                site_flag(left, "renaming") ? "a rename at the primary" : "data that is being sent";
        return OK;
    }
    return end_cut(run, follower, round, is_open ? left : NULL, site_number(left, "generation"));
}
