/* The primary's side of a cut; see site_cuts.h. */
#include "site_cuts.h"

#include "base/log.h"
#include "gateway/replication_identity.h"
#include "meta/range_work.h"
#include "runtime/deadline.h"
#include "site_cut_buckets.h"
#include "site_generations.h"
#include "site_links.h"

#include <inttypes.h>

enum {
    RELEASE_MS_MAX = 2000,
    LARGE_OBJECT_BYTES = 1 << 20,
    /* An early change is at most this fraction of the object that delays the cut. A transfer that
     * outlasts the cut begins again, so this bounds the waste. */
    EARLY_SHARE = 16,
};

static bool is_ready(const struct site_run *run, const json_t *request)
{
    return !site_must_enter(run) && !run->own.is_forced &&
           site_id(request, "incarnation") == run->own.incarnation;
}

/* The root stores the number first, so a repeated or delayed request opens nothing. */
enum err site_serve_open(struct site_run *run, const json_t *request, json_t *response)
{
    struct site_cuts cuts = run->cuts;
    uint64_t buckets = 0, unlinked = 0;
    bool is_whole = false;
    cuts.generation = site_number(request, "cut");
    if (!site_flag(request, "history"))
        return site_refuse_old_peer(run);
    if (!is_ready(run, request) || cuts.generation <= run->cuts.generation)
        return OK;
    TRY(site_next_generation(run, cuts.generation, &(uint64_t){0})); /* checks it */
    TRY(site_cuts_store(run, &cuts));
    enum err err = meta_cut_open(run->io, run->site->options.meta, cuts.generation, &is_whole);
    TRY(err == ERR_STALE ? OK : err);
    TRY(meta_site_number(run->io, run->meta, SITE_ROW_BUCKETS, &buckets));
    TRY(meta_site_number(run->io, run->meta, SITE_ROW_UNLINKED, &unlinked));
    site_set(response, "unlinked", site_id_json(unlinked));
    site_set(response, "whole", json_boolean(is_whole));
    site_set(response, "history", json_true());
    site_set(response, "buckets", site_id_json(buckets));
    return OK;
}

struct backlogs {
    bool has_running, has_paused;
};

/* Of the links that have something of the cut left. The first page with a running one suffices. */
static enum err find_backlogs(struct site_run *run, uint64_t cut, struct cut_survey page,
                              struct backlogs *backlogs)
{
    for (;;) { /* the bucket rises */
        for (uint32_t i = 0; i < page.sending_count && i < CUT_BUCKETS_LISTED; i++) {
            struct site_link link;
            TRY(site_link_read(run->io, run, &(struct bucket){.id = page.sending[i]}, &link, NULL));
            bool is_paused = (link.is_paused || link.is_awaited) && run->record.is_settled;
            backlogs->has_paused |= is_paused;
            backlogs->has_running |= !is_paused;
        }
        if (backlogs->has_running || page.sending_count <= CUT_BUCKETS_LISTED)
            return OK;
        assert(
            backlogs->has_paused); /* so the cut cannot complete, whatever the next page misses */
        TRY(meta_cut_survey_after(run->io, run->site->options.meta, cut,
                                  page.sending[CUT_BUCKETS_LISTED - 1], &page));
    }
}

static json_t *describe_largest(struct site_run *run, const struct cut_weight *weight)
{
    struct key_position at = key_bound_position(&weight->largest);
    struct bucket_names *names = bucket_names_new();
    struct bucket bucket = {0};
    (void)meta_bucket_of_id(run->io, run->site->options.meta, names, at.bucket_id,
                            &bucket); /* or only the key is named */
    bucket_names_free(names);
    uint64_t now_ms = io_wall_ms(run->io);
    uint64_t left_s = weight->arrival_ms > now_ms ? (weight->arrival_ms - now_ms + 999) / 1000 : 0;
    AUTO_STRING left = left_s == 0 ? mem_format("time left unknown")
                       : left_s < 120
                           ? mem_format("about %" PRIu64 " s left", left_s)
                           : mem_format("about %" PRIu64 " min left", (left_s + 30) / 60);
    AUTO_STRING text =
        mem_format("a large object (%" PRIu64 " MiB, %s): %s/%.*s", weight->largest_bytes >> 20,
                   left, bucket.name, SLICE_PRINT(at.key));
    return site_message_json(text, SITE_PROBLEM_BYTES_MAX);
}

/* Keep a large object from stopping everything else. The cut is obsolete if its successor would
 * have less than half as much to send. Each replacement thus halves the work, so some cut completes
 * even if clients keep writing and deleting large objects. */
static void tend_slow_cut(struct site_run *run, uint64_t cut, const struct cut_survey *survey,
                          json_t *response)
{
    const struct cut_weight *weight = &survey->weight;
    uint64_t early_bytes = weight->largest_bytes / EARLY_SHARE;
    if (weight->largest_bytes < LARGE_OBJECT_BYTES || survey->is_closed)
        return;
    site_set(response, "object", describe_largest(run, weight));
    if (survey->is_partial || survey->is_renaming) /* the cut may yet get further marks */
        return;
    bool is_obsolete = 3 * weight->deleted_bytes > 2 * weight->backlog_bytes;
    site_set(response, "obsolete", json_boolean(is_obsolete));
    if (!is_obsolete && early_bytes > weight->early_bytes)
        (void)meta_cut_allow_early(run->io, run->site->options.meta, cut,
                                   early_bytes); /* or the next request does */
}

/* What is left of the cut. */
enum err site_serve_cut(struct site_run *run, const json_t *request, json_t *response)
{
    uint64_t cut = site_number(request, "cut");
    struct cut_survey survey;
    struct backlogs backlogs = {0};
    if (!site_flag(request, "history"))
        return site_refuse_old_peer(run);
    if (!is_ready(run, request) || cut > SITE_GENERATION_MAX)
        return OK;
    if (cut == run->cuts.generation) {
        SCOPED_TIMEOUT(run->io, RELEASE_MS_MAX * IO_NS_PER_MS);
        (void)site_release_deleted(
            run, cut + !site_flag(request, "completes")); /* or the next request does */
    }
    bool is_slow = site_flag(request, "slow");
    TRY((is_slow ? meta_cut_weigh : meta_cut_survey)(run->io, run->site->options.meta, cut,
                                                     &survey));
    TRY(meta_site_cuts_find(run->io, run->meta, &run->cuts)); /* it may have been abandoned */
    site_set(response, "buckets", site_id_json(run->own.buckets));
    TRY(find_backlogs(run, cut, survey, &backlogs));
    const struct {
        const char *name;
        bool value;
    } flags[] = {
        {"ready", true},
        {"open", !survey.is_closed && cut == run->cuts.generation},
        {"broken", survey.is_broken},
        {"partial", survey.is_partial},
        {"renaming", survey.is_renaming},
        {"sending", backlogs.has_running},
        {"paused", backlogs.has_paused},
        {"failed", survey.has_failed},
        {"skipped", survey.has_skipped},
        {"later", survey.has_later},
    };
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++)
        site_set(response, flags[i].name, json_boolean(flags[i].value));
    if (is_slow && backlogs.has_running)
        tend_slow_cut(run, cut, &survey, response);
    site_set_number(response, "generation",
                    survey.generation > run->cuts.generation ? survey.generation
                                                             : run->cuts.generation);
    return OK;
}

static struct undo_request held_rows_of(const struct bucket *bucket)
{
    return (struct undo_request){.action = UNDO_RELEASE,
                                 .bucket_id = bucket->id,
                                 .from = GENERATION_HELD - 1,
                                 .to = GENERATION_HELD};
}

static enum err find_held(struct io *io, struct site_run *run, const struct bucket *bucket,
                          void *has_any)
{
    struct undo_request request = held_rows_of(bucket);
    struct undo_count count;
    TRY(meta_undo_count(io, run->site->options.meta, &request, 1, &count));
    *(bool *)has_any |= count.records > 0;
    return OK;
}

static enum err release_held(struct io *io, struct site_run *run, const struct bucket *bucket,
                             void *context)
{
    (void)context;
    struct undo_request request = held_rows_of(bucket);
    bool has_any = false;
    TRY(find_held(io, run, bucket, &has_any));
    return has_any ? meta_undo_run(io, run->site->options.meta, &request) : OK;
}

enum err site_cuts_watch(struct site_run *run, uint64_t *suspect)
{
    const struct site_options *options = &run->site->options;
    struct cut_survey survey;
    bool holds_space = false, is_old = *suspect == run->cuts.generation;
    *suspect = run->cuts.generation;
    if (site_must_enter(run) || !is_old)
        return OK;
    TRY(meta_cut_survey(run->io, options->meta, 0, &survey));
    if (options->lacks_space(run->io, options->context))
        TRY(site_visit_all(run, find_held, &holds_space));
    if (!holds_space && (!survey.is_announced || survey.generation > run->cuts.generation))
        return OK;
    log_warn("site: abandoning the open cut cause=%s", holds_space ? "space" : "interrupted");
    TRY(site_end_cut(run, run->cuts));
    return holds_space ? site_visit_all(run, release_held, NULL) : OK;
}
