/* See site_run.h. */
#include "site_run.h"

#include "base/compare.h"
#include "base/encode.h"
#include "base/log.h"
#include "meta/features.h"
#include "meta/lost_found_bucket.h"
#include "runtime/fan_out.h"
#include "site_history.h"
#include "site_points.h"
#include "site_role.h"

#include <inttypes.h>
#include <stdio.h>

enum { VISITS_AT_ONCE = 16, CAUSE_BYTES_MAX = 1200 };

void site_run_free(struct site_run *run)
{
    if (run == NULL)
        return;
    bytes_deinit(&run->stored);
    bytes_deinit(&run->peer_ca);
    meta_client_free(run->meta);
    replication_credentials_deinit(&run->credentials);
    site_peer_free(run->peer);
    mem_free(run->cause);
    mem_free(run);
}

/* --- the record --- */

static enum err read_row(struct site_run *run, enum site_row row, struct bytes *out_value)
{
    out_value->max = META_SETTING_BYTES_MAX;
    enum err err =
        meta_setting_find(run->io, run->site->options.meta, SETTING_SITE, row, out_value);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void adopt_cuts(struct site_run *run)
{
    run->own.generation = site_uses_cuts(run) ? run->cuts.generation : 0;
    run->own.merges = run->cuts.merges;
}

enum err site_cuts_store(struct site_run *run, const struct site_cuts *cuts)
{
    TRY(meta_site_cuts_replace(run->io, run->meta, &run->cuts, cuts));
    run->cuts = *cuts;
    adopt_cuts(run);
    return OK;
}

static void adopt_record(struct site_run *run)
{
    const struct site_record *record = &run->record;
    site_view_update(&run->own, record);
    adopt_cuts(run);
    meta_client_free(run->meta);
    run->meta = meta_client_with_token(run->site->options.meta, record->token);
}

/* The version is read after the record, so that it is final if the record closes the fence. */
static enum err read_view(struct site_run *run)
{
    const struct site_options *options = &run->site->options;
    TRY(meta_site_root(run->io, options->meta, &run->own.root));
    TRY(replication_recoveries_find(run->io, options->gateway, &run->recoveries));
    run->own.incarnation = run->recoveries;
    run->own.now_ms = io_wall_ms(run->io);
    TRY(meta_site_cuts_find(run->io, options->meta, &run->cuts));
    TRY(meta_site_number(run->io, options->meta, SITE_ROW_BUCKETS, &run->own.buckets));
    TRY(meta_site_number(run->io, options->meta, SITE_ROW_UNLINKED, &run->own.unlinked));
    return meta_site_number(run->io, options->meta, SITE_ROW_VERSION, &run->own.version);
}

enum err site_is_paired(struct io *io, struct site *site, bool *out_paired)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, site->options.meta, SETTING_SITE, SITE_ROW_FENCE, &value);
    *out_paired = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err site_run_new(struct io *io, struct site *site, struct site_run **out_run)
{
    AUTO(site_run) run = mem_new(struct site_run);
    run->io = io;
    run->site = site;
    uint32_t level = 0;
    TRY(meta_feature_level(io, site->options.meta, &level));
    run->own.level = level;
    TRY(read_row(run, SITE_ROW_FENCE, &run->stored));
    if (run->stored.bytes > 0) {
        TRY(site_record_decode(bytes_slice(&run->stored), &run->record));
        TRY(site_history_load(run));
        TRY(read_row(run, SITE_ROW_PEER_CA, &run->peer_ca));
        struct replication_target target = site_record_target(&run->record);
        /* If this fails, promotion and removal still have to work. */
        (void)replication_credentials_open(site->options.meta, &target, &run->credentials);
    }
    TRY(read_view(run)); /* after the contacts, which follow a new root */
    adopt_record(run);
    *out_run = TAKE(run);
    return OK;
}

enum err site_run_store(struct site_run *run)
{
    struct site_record *record = &run->record;
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct slice expected = bytes_slice(&run->stored);
    enum site_role former_role = run->own.role;
    bool was_settled = run->own.is_settled;
    io_random(run->io, &record->token, sizeof record->token);
    record->token |= 1;
    if (site_role(record) != SITE_NONE)
        site_record_encode(&value, record);
    TRY(meta_setting_put(run->io, run->site->options.meta, SETTING_SITE, SITE_ROW_FENCE, &expected,
                         bytes_slice(&value)));
    bytes_clear(&run->stored);
    bytes_append(&run->stored, bytes_slice(&value));
    adopt_record(run);
    if (!record->is_settled && (site_role(&run->record) != former_role || was_settled))
        task_wake(run->io, &SITE_TASK, run->site);
    return OK;
}

static enum err apply(struct site_run *run, enum site_event event,
                      const struct site_contact *contact)
{
    struct site_record *record = &run->record;
    enum site_phase former = record->phase;
    site_role_apply(record, event, contact);
    TRY(site_run_store(run));
    bool has_new_role =
        site_role(record) != contact->own.role || record->epoch != contact->own.epoch;
    if (has_new_role || record->phase != former)
        log_info("site: the %s has changed role=%s epoch=%" PRIu64 " peer=%s phase=%s",
                 has_new_role ? "role" : "phase", site_role_name(site_role(record)), record->epoch,
                 record->address, site_phase_name(record->phase));
    return OK;
}

enum err site_run_apply(struct site_run *run, enum site_event event, const struct site_view *peer)
{
    struct site_contact contact = {.own = run->own};
    if (peer != NULL)
        contact.peer = *peer;
    return apply(run, event, &contact);
}

enum err site_refuse_old_peer(struct site_run *run)
{
    run->has_old_peer = true;
    return site_refuse(run,
                       "the site at %s is below format version 14; upgrade all its hosts, and "
                       "finalize the upgrade",
                       run->record.address);
}

/* A primary of 0.14.0 begins cuts when it sees that its peer has. If it is not complete by
 * then, they overwrite what only the standby has. */
enum err site_check_peer(struct site_run *run, const struct site_view *peer)
{
    if (peer->lacks_cuts)
        return site_refuse_old_peer(run);
    if (peer->level == 0 && peer->generation == 0 && site_role_leads(peer->role) &&
        !peer->is_complete)
        return site_refuse(run,
                           "the site at %s still replicates as in format version 12; upgrade all "
                           "its hosts",
                           run->record.address);
    return OK;
}

enum err site_run_react(struct site_run *run, const struct site_view *peer, bool is_response)
{
    struct site_report report;
    TRY(site_report_load(run, &report));
    struct site_contact contact = {.own = run->own,
                                   .peer = *peer,
                                   .copied_version = report.lag.copied_version,
                                   .is_response = is_response,
                                   .wins_ties =
                                       strcmp(run->site->cluster, run->record.peer_cluster) > 0};
    enum site_event event = site_role_event(&run->record, &contact);
    if (event == ON_SUPERSEDED) {
        struct site_cuts cuts = run->cuts;
        cuts.superseded_ms = peer->since_ms;
        TRY(site_cuts_store(run, &cuts));
    }
    bool is_held = false;
    if (event == ON_PROMOTION_CONFIRMED)
        TRY(site_restore_holds_peer(run, &is_held));
    if (event != ON_NOTHING && !is_held)
        TRY(apply(run, event, &contact));
    return site_check_peer(run, peer); /* last, because any promotion must stop the writes here */
}

/* --- messages --- */

enum err site_refuse(struct site_run *run, const char *format, ...)
{
    char *cause = mem_alloc(CAUSE_BYTES_MAX);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, CAUSE_BYTES_MAX, format, arguments); /* a long one is cut */
    va_end(arguments);
    mem_free(run->cause);
    run->cause = cause;
    return ERR_INVALID;
}

void site_problem(struct site_run *run, const char *format, ...)
{
    char text[SITE_PROBLEM_BYTES_MAX + 1];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* a long one is cut */
    va_end(arguments);
    site_problems_add(&run->problems, text);
}

char *site_take_cause(struct site_run *run, enum err err)
{
    AUTO_STRING cause = TAKE(run->cause);
    bool explains = cause != NULL && (err == ERR_INVALID || err == ERR_IO);
    return explains ? TAKE(cause) : mem_format("%s", err_text(err));
}

/* --- the peer --- */

enum err site_call(struct site_run *run, const char *operation, json_t *request,
                   json_t **out_response)
{
    json_auto_t *owned = request;
    json_auto_t *response = NULL;
    if (run->credentials.secret_key[0] == '\0') {
        (void)site_refuse(run, "the key that sealed its credentials is lost; repeat `shale admin "
                               "site add`");
        return ERR_IO;
    }
    struct replication_target target = site_record_target(&run->record);
    target.ca = bytes_slice(&run->peer_ca);
    if (run->peer == NULL)
        TRY(site_peer_new(run->io, run->site->options.transport, &target, &run->credentials,
                          &run->peer));
    site_set(owned, "cluster", json_string(run->site->cluster));
    site_set(owned, "pair", site_id_json(run->record.pair_id));
    site_set_number(owned, "epoch", run->record.epoch);
    enum err err = site_peer_call(run->io, run->peer, operation, owned, &response);
    if (err != OK)
        (void)site_refuse(run, "%s", run->peer->remote.cause); /* `err` says more */
    else if (out_response != NULL)
        *out_response = json_incref(response);
    return err;
}

enum err site_announce(struct site_run *run)
{
    return site_is_unannounced(&run->record) ? site_run_apply(run, ON_ANNOUNCE, NULL) : OK;
}

/* A greeting that fails may still arrive, even after a cancellation. So a promoted site first tries
 * a request that changes nothing at the peer (I479). */
enum err site_greet(struct site_run *run, uint64_t drained, json_t **out_response)
{
    if (site_is_unannounced(&run->record))
        TRY(site_call(run, "identify", json_object(), NULL));
    TRY(site_announce(run));
    struct site_view own = run->own;
    own.drained = drained;
    own.generation = 0; /* the peer learns it from a response, after site_check_peer */
    return site_call(run, "hello", json_pack("{s:o}", "site", site_view_json(&own)), out_response);
}

/* --- rows --- */

enum err site_row_load(struct site_run *run, enum site_row row, json_t **out_object)
{
    AUTO_VALUE(bytes) value = {0};
    TRY(read_row(run, row, &value));
    json_auto_t *object =
        value.bytes > 0 ? json_loadb((const char *)value.data, value.bytes, 0, NULL) : NULL;
    bool is_current = object != NULL && site_number(object, "since_ms") == run->record.since_ms;
    *out_object = is_current ? json_incref(object) : json_object();
    return OK;
}

enum err site_row_store(struct site_run *run, enum site_row row, json_t *object, const char *list)
{
    json_t *array = json_object_get(object, list);
    site_set_number(object, "since_ms", run->record.since_ms);
    while (json_dumpb(object, NULL, 0, JSON_COMPACT) > META_SETTING_BYTES_MAX &&
           json_array_remove(array, json_array_size(array) - 1) == 0)
        ;
    AUTO_STRING text = json_dumps(object, JSON_COMPACT);
    return meta_setting_put(run->io, run->meta, SETTING_SITE, row, NULL, slice_of_text(text));
}

enum err site_level_store(struct site_run *run, uint64_t peer_level)
{
    uint64_t level = MIN(run->own.level, peer_level);
    uint8_t value[sizeof(uint64_t)];
    store_u64(value, level);
    return meta_setting_put(run->io, run->meta, SETTING_SITE, SITE_ROW_LEVEL, NULL,
                            slice_of(value, level > FEATURE_LEVEL_14 ? sizeof value : 0));
}

enum err site_report_load(struct site_run *run, struct site_report *out_report)
{
    json_auto_t *row = NULL;
    TRY(site_row_load(run, SITE_ROW_PROGRESS, &row));
    site_report_parse(row, out_report);
    if (out_report->incarnation != run->own.incarnation ||
        out_report->checked_ms > io_wall_ms(run->io) + REPLICATION_TOLERANCE_MS)
        out_report->lag.up_to_ms = 0;
    return OK;
}

/* --- buckets --- */

struct visit {
    struct site_run *run;
    const struct bucket_page *page;
    site_bucket_fn *fn;
    void *context;
    enum err err;
};

/* The standby would remove a bucket that is left out, so only the root's word counts. */
static enum err confirm_deletion(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    struct bucket present;
    enum err err = meta_bucket_find(io, run->meta, slice_of_text(bucket->name), &present);
    if (err == OK && present.id == bucket->id)
        return FAIL(ERR_BUSY, "a range does not know the bucket yet");
    return err == ERR_NOT_FOUND ? OK : err;
}

static void visit_one(struct io *io, uint32_t index, void *context)
{
    struct visit *visit = context;
    const struct bucket *bucket = &visit->page->buckets[index];
    if (bucket_is_lost_found(bucket))
        return;
    enum err err = visit->fn(io, visit->run, bucket, visit->context);
    if (err == ERR_NOT_FOUND)
        err = confirm_deletion(io, visit->run, bucket);
    if (visit->err == OK)
        visit->err = err;
}

enum err site_visit_page(struct site_run *run, const char *after, site_bucket_fn *visit,
                         void *context, char out_last[META_BUCKET_NAME_BYTES_MAX + 1])
{
    AUTO(bucket_page) page = NULL;
    enum err err = meta_bucket_list(run->io, run->meta, slice_of(NULL, 0), slice_of_text(after),
                                    SITE_BUCKET_PAGE, &page);
    out_last[0] = '\0';
    TRY(err);
    if (page->truncated)
        memcpy(out_last, page->buckets[page->count - 1].name, META_BUCKET_NAME_BYTES_MAX + 1);
    struct visit state = {.run = run, .page = page, .fn = visit, .context = context};
    TRY(fan_out(run->io, page->count, VISITS_AT_ONCE, visit_one, &state));
    return state.err;
}

enum err site_visit_all(struct site_run *run, site_bucket_fn *visit, void *context)
{
    char after[META_BUCKET_NAME_BYTES_MAX + 1] = "";
    enum err first = OK;
    do {
        enum err err = site_visit_page(run, after, visit, context, after);
        if (err == ERR_CANCELED || err == ERR_FENCED)
            return err;
        first = first != OK ? first : err;
    } while (after[0] != '\0');
    return first;
}
