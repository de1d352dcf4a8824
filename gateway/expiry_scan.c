/* See expiry_scan.h. */
#include "expiry_scan.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "gateway/gateway.h"
#include "meta/best_effort_list.h"
#include "meta/events.h"
#include "runtime/sync.h"
#include "transition_pool.h"

#include <inttypes.h>

enum { PAGE_ENTRIES = 500, CALLS_MAX = 64 /* in flight */ };
static_assert((int)LIFECYCLE_NEWER_MAX <= (int)EXPIRE_NEWER_MAX);

/* What the versions listed so far say about the older versions of the same key. */
struct key_state {
    bool is_known; /* false: the key changed under the scan, and the next pass handles it */
    uint64_t successor_stamp, successor_ms; /* the oldest version so far that remains */
    uint32_t newer;                         /* noncurrent versions so far that remain */
    bool has_lone_marker; /* nothing remains so far but the latest version, a delete marker */
    bool latest_has_id;
    /* If its kind is set, all versions expire, and this deletes the latest. Both lack the key. */
    struct expire_request whole_key;
    struct lifecycle_object latest;
};

struct deletion {
    struct expire_request request;
    uint8_t *key;           /* what the request points to */
    bool has_id, is_marker; /* of the version */
    enum err err;
    bool is_postponed; /* its event did not fit into its queue */
};

struct scan {
    struct scan_options options;
    struct slice *prefixes; /* of the stage */
    uint32_t prefix_count, prefix_index;
    struct key_bound after; /* with `after_id`, the last entry that was listed */
    uint64_t after_id;
    struct key_bound key;
    struct key_state state; /* of `key` */

    /* Of the present page. */
    uint64_t now_ms;
    const struct list_page *page;
    struct object *objects[PAGE_ENTRIES]; /* if a rule needs tags; NULL: the version is gone */
    /* A page can also end the key of the previous page. */
    struct deletion deletions[PAGE_ENTRIES + 1];
    uint32_t deletion_count;
    bool has_committed;

    struct transition_tally tally;
    uint64_t expired, postponed;
    uint64_t failed; /* deletions or transitions, for a reason of their own */
    enum err failure;
    bool skipped;
};

/* --- prefixes --- */

/* Whether some key with this prefix is `key` or follows it. */
static bool reaches(struct slice prefix, struct slice key)
{
    return slice_starts_with(key, prefix) || slice_compare(prefix, key) > 0;
}

static bool meets_range(struct slice prefix, uint64_t bucket_id, const struct key_range *range)
{
    struct key_position start = key_bound_position(&range->start);
    struct key_position first = {bucket_id, prefix};
    return key_position_compare(first, key_bound_position(&range->end)) < 0 &&
           (start.bucket_id < bucket_id ||
            (start.bucket_id == bucket_id && reaches(prefix, start.key)));
}

static enum lifecycle_action action_of(enum range_work work, enum pass_stage stage)
{
    return stage == PASS_UPLOADS           ? LIFECYCLE_ABORT
           : work == RANGE_WORK_TRANSITION ? LIFECYCLE_TRANSITION
                                           : LIFECYCLE_EXPIRE;
}

static uint32_t find_prefixes(const struct lifecycle *rules, enum range_work work,
                              enum pass_stage stage, uint64_t bucket_id,
                              const struct key_range *range, struct slice *out)
{
    if (stage == PASS_UPLOADS && work == RANGE_WORK_TRANSITION)
        return 0;
    uint32_t all = lifecycle_prefixes(rules, action_of(work, stage), out);
    uint32_t count = 0;
    for (uint32_t i = 0; i < all; i++) {
        if (range == NULL || meets_range(out[i], bucket_id, range))
            out[count++] = out[i];
    }
    return count;
}

bool scan_is_needed(const struct lifecycle *rules, enum range_work work, uint64_t bucket_id,
                    const struct key_range *range)
{
    AUTO_FREE struct slice *prefixes = mem_alloc_array(rules->rule_count + 1, sizeof *prefixes);
    return find_prefixes(rules, work, PASS_VERSIONS, bucket_id, range, prefixes) > 0 ||
           find_prefixes(rules, work, PASS_UPLOADS, bucket_id, range, prefixes) > 0;
}

static enum range_work work_of(const struct scan *scan)
{
    return scan->options.pool != NULL ? RANGE_WORK_TRANSITION : RANGE_WORK_EXPIRATION;
}

/* Continue after the schedule's cursor, or else at the beginning of the next stage. */
static void seek_cursor(struct scan *scan)
{
    struct lifecycle_schedule *schedule = scan->options.schedule;
    while (schedule->stage != PASS_FINISHED) {
        scan->prefix_count =
            scan->options.idle_since_ms != 0
                ? 1 /* the empty one */
                : find_prefixes(scan->options.rules, work_of(scan), schedule->stage,
                                scan->options.bucket->id, scan->options.range, scan->prefixes);
        scan->after = schedule->cursor;
        scan->after_id = 0;
        while (scan->prefix_index < scan->prefix_count &&
               !reaches(scan->prefixes[scan->prefix_index], key_bound_position(&scan->after).key))
            scan->prefix_index++;
        if (scan->prefix_index < scan->prefix_count)
            return;
        schedule->stage = schedule->stage == PASS_VERSIONS ? PASS_UPLOADS : PASS_FINISHED;
        schedule->cursor.key_bytes = 0;
        scan->prefix_index = 0;
    }
}

/* --- calls in parallel --- */

struct calls {
    struct scan *scan;
    enum err (*call)(struct io *io, struct scan *scan, uint32_t index);
    struct fiber_group fibers;
    uint64_t deadline_ns;
    uint32_t next, count;
    enum err err;
};

static void make_calls(struct io *io, void *argument)
{
    struct calls *calls = argument;
    (void)io_set_deadline(io, calls->deadline_ns);
    while (calls->err == OK && calls->next < calls->count) {
        enum err err = io_canceled(io) ? ERR_CANCELED : calls->call(io, calls->scan, calls->next++);
        calls->err = calls->err != OK ? calls->err : err;
    }
}

/* They begin in order, and none begins after an error. The caller's fiber makes the last ones, so
 * canceling it ends them all. */
static enum err call_each(struct io *io, struct scan *scan, uint32_t count,
                          enum err (*call)(struct io *, struct scan *, uint32_t))
{
    struct calls calls = {
        .scan = scan, .call = call, .deadline_ns = io_deadline(io), .count = count};
    fiber_group_init(&calls.fibers);
    for (unsigned i = 1; i < CALLS_MAX && calls.next + 1 < count; i++)
        (void)fiber_group_spawn(io, &calls.fibers, make_calls, &calls); /* fewer do it as well */
    make_calls(io, &calls);
    fiber_group_wait(io, &calls.fibers);
    return calls.err;
}

/* --- the schedule --- */

static void note_due(struct scan *scan, uint64_t due_ms)
{
    if (due_ms < scan->options.schedule->due_ms)
        scan->options.schedule->due_ms = due_ms;
}

/* Of a version or upload that stays. */
static void note_next(struct scan *scan, const struct lifecycle_object *object,
                      const struct lifecycle_age *age)
{
    const struct lifecycle_schedule *schedule = scan->options.schedule;
    note_due(scan, lifecycle_next_ms(scan->options.rules, action_of(work_of(scan), schedule->stage),
                                     object, age, schedule->day_ms, scan->now_ms));
}

static void note_failure(struct scan *scan, enum err err)
{
    scan->failed++;
    scan->failure = err;
    note_due(scan, scan->now_ms);
}

/* --- deletions --- */

/* The rest of the scan assumes that the deletion succeeds. If it does not, those of the key's older
 * versions are refused, because they name another successor. */
static void expire(struct scan *scan, const struct expire_request *request,
                   const struct lifecycle_object *object, bool has_id)
{
    struct expiry_preview *preview = scan->options.preview;
    if (preview != NULL)
        preview->found(preview->context, request->kind, object);
    if (preview != NULL || scan->options.pool != NULL)
        return; /* the other pass deletes it, so it is not worth moving */
    assert(scan->deletion_count < sizeof scan->deletions / sizeof scan->deletions[0]);
    struct deletion *deletion = &scan->deletions[scan->deletion_count++];
    *deletion = (struct deletion){.request = *request,
                                  .key = mem_copy(request->key.data, request->key.bytes),
                                  .has_id = has_id,
                                  .is_marker = object->is_marker,
                                  .err = ERR_CANCELED};
    deletion->request.key.data = deletion->key;
    deletion->request.bucket_id = scan->options.bucket->id;
    deletion->request.rules_hash = scan->options.schedule->rules_hash;
}

/* Fails only if the other deletions would fail for the same reason. */
static enum err commit_deletion(struct io *io, struct scan *scan, uint32_t index)
{
    struct deletion *deletion = &scan->deletions[index];
    struct event_origin origin = {.bucket = slice_of_text(scan->options.bucket->name)};
    AUTO(meta_client) meta = meta_client_with_origin(scan->options.meta, &origin);
    enum err err = deletion->err = meta_expire(io, meta, &deletion->request);
    /* The notification rules need not select the other keys, and never select uploads. */
    deletion->is_postponed = err == ERR_BUSY && meta_client_full_target(meta) != NULL;
    /* A marker that does not fit must not keep the pass from the deletions that free space. */
    bool is_full = err == ERR_NO_SPACE && deletion->request.kind != EXPIRE_CURRENT;
    bool is_general = meta_err_passes(err) || err == ERR_STALE || is_full || err == ERR_CANCELED ||
                      err == ERR_CLOSED || err == ERR_FENCED;
    scan->expired += err == OK;
    return is_general && !deletion->is_postponed ? err : OK;
}

static bool is_gone(const struct deletion *deletion)
{
    return deletion->err == OK || deletion->err == ERR_NOT_FOUND;
}

/* Proposals almost always commit in the order in which they began, so even the versions of one key
 * are deleted in parallel. One that has overtaken its predecessor is repeated. */
static enum err commit_deletions(struct io *io, struct scan *scan)
{
    TRY(call_each(io, scan, scan->deletion_count, commit_deletion));
    scan->has_committed |= scan->deletion_count > 0;
    for (uint32_t i = 0; i < scan->deletion_count; i++) {
        const struct deletion *deletion = &scan->deletions[i];
        if (deletion->err == ERR_PRECONDITION && i > 0 && is_gone(deletion - 1) &&
            slice_equal(deletion->request.key, deletion[-1].request.key))
            TRY(commit_deletion(io, scan, i));
        if (is_gone(deletion))
            continue;
        note_due(scan, scan->now_ms);
        scan->postponed += deletion->is_postponed;
        /* A refusal is not an error: a client was faster. */
        if (!deletion->is_postponed && deletion->err != ERR_PRECONDITION &&
            deletion->err != ERR_LOCKED)
            note_failure(scan, deletion->err);
    }
    return OK;
}

static void log_deletions(struct io *io, const struct scan *scan)
{
    const struct expiry_options *expiry = scan->options.expiry;
    if (expiry == NULL || expiry->log == NULL)
        return;
    struct gateway_request record = {.protocol = "lifecycle",
                                     .operation = "ExpireObjects",
                                     .bucket = slice_of_text(scan->options.bucket->name),
                                     .user = REQUEST_USER_LIFECYCLE,
                                     .is_authenticated = true,
                                     .status = 200};
    for (uint32_t i = 0; i < scan->deletion_count; i++) {
        const struct deletion *deletion = &scan->deletions[i];
        enum expire_kind kind = deletion->request.kind;
        bool is_in_doubt = deletion->err == ERR_OUTCOME_UNKNOWN;
        struct object_change change = {
            .action = kind == EXPIRE_CURRENT ? LOGGED_DELETE : LOGGED_DELETE_VERSION,
            .key = deletion->request.key,
            .version = {deletion->has_id || kind != EXPIRE_CURRENT, deletion->has_id,
                        deletion->is_marker, deletion->request.stamp},
            .error = is_in_doubt ? s3_error_code(S3_INTERNAL_ERROR) : NULL};
        if ((deletion->err == OK || is_in_doubt) && expire_is_of_version(kind))
            object_changes_add(&record.changes, change);
    }
    if (record.changes.count > 0) {
        io_random(io, &record.id, sizeof record.id);
        expiry->log(expiry->log_context, &record);
    }
    object_changes_deinit(&record.changes);
}

/* --- versions --- */

static enum err transition(struct io *io, struct scan *scan, const struct list_entry *entry,
                           const struct lifecycle_transition *due, struct expire_request *request)
{
    struct transition_pool *pool = scan->options.pool;
    if (scan->options.expiry->defers_transitions(scan->options.expiry->context)) {
        note_due(scan, scan->now_ms);
        return OK;
    }
    request->kind = entry->is_latest ? EXPIRE_CURRENT : EXPIRE_NONCURRENT;
    request->bucket_id = scan->options.bucket->id;
    request->rules_hash = scan->options.schedule->rules_hash;
    request->successor_stamp = scan->state.successor_stamp;
    request->newer_min = due->newer_noncurrent;
    uint8_t target = 0;
    enum err err = meta_class_find(io, scan->options.meta, due->storage_class, &target);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (err == ERR_NOT_FOUND) {
        note_failure(scan, err);
        return OK;
    }
    return transition_begin(io, pool, &scan->tally, scan->options.bucket, entry, request, target);
}

/* The version does not expire now. Perform the transition that is due for it, if any. */
static enum err keep_version(struct io *io, struct scan *scan, const struct list_entry *entry,
                             const struct lifecycle_object *object, struct expire_request *request)
{
    struct lifecycle_age age = {
        .is_noncurrent = !entry->is_latest,
        .since_ms = scan->state.successor_ms, /* of the latest version, its own time */
        .newer = scan->state.newer,
    };
    struct transition_pool *pool = scan->options.pool;
    if (pool != NULL && entry->is_marker)
        return OK;
    note_next(scan, object, &age);
    if (pool == NULL)
        return OK;
    struct class_names *names = &pool->transitioner.names;
    if (class_name(names, entry->storage_class) == NULL)
        TRY(meta_class_names(io, scan->options.meta, names));
    const char *present = class_name(names, entry->storage_class);
    age.storage_class = slice_of_text(present != NULL ? present : "");
    const struct lifecycle_transition *due = lifecycle_due_transition(
        scan->options.rules, object, &age, scan->options.schedule->day_ms, scan->now_ms);
    return due != NULL ? transition(io, scan, entry, due, request) : OK;
}

/* All versions of the key have been listed. */
static void finish_key(struct scan *scan)
{
    struct key_state state = scan->state;
    struct lifecycle_object marker = {.key = key_bound_position(&scan->key).key,
                                      .modified_ms = state.successor_ms,
                                      .is_marker = true};
    scan->state = (struct key_state){.is_known = false};
    if (state.whole_key.kind == EXPIRE_WITH_KEY) {
        state.whole_key.key = state.latest.key = marker.key;
        return expire(scan, &state.whole_key, &state.latest, state.latest_has_id);
    }
    if (!state.has_lone_marker || scan->options.pool != NULL)
        return;
    struct expire_request request = {
        .kind = EXPIRE_MARKER, .key = marker.key, .stamp = state.successor_stamp};
    if (lifecycle_ends_marker(scan->options.rules, &marker, scan->options.schedule->day_ms,
                              scan->now_ms))
        expire(scan, &request, &marker, state.latest_has_id);
    else
        note_next(scan, &marker, &(struct lifecycle_age){.since_ms = marker.modified_ms});
}

/* The older versions are deleted as they are listed, and the latest one after them. */
static void begin_whole_key(struct scan *scan, const struct lifecycle_object *latest,
                            const struct expire_request *request)
{
    scan->state.whole_key = (struct expire_request){.kind = EXPIRE_WITH_KEY,
                                                    .stamp = request->stamp,
                                                    .successor_stamp = request->stamp,
                                                    .checks_tags = request->checks_tags,
                                                    .tags_hash = request->tags_hash};
    scan->state.latest = (struct lifecycle_object){
        .bytes = latest->bytes, .modified_ms = latest->modified_ms, .is_marker = latest->is_marker};
}

static void visit_latest_marker(struct scan *scan, const struct lifecycle_object *marker,
                                const struct expire_request *request)
{
    uint64_t due_ms =
        lifecycle_deleted_expires_ms(scan->options.rules, marker, scan->options.schedule->day_ms);
    if (due_ms != 0 && due_ms <= scan->now_ms)
        begin_whole_key(scan, marker, request);
    else if (due_ms != 0 && scan->options.pool == NULL)
        note_due(scan, due_ms);
}

static enum err visit_latest(struct io *io, struct scan *scan, const struct list_entry *entry,
                             const struct lifecycle_object *object, struct expire_request *request)
{
    key_bound_set(&scan->key, (struct key_position){.key = entry->key});
    scan->state = (struct key_state){
        .is_known = true,
        .successor_stamp = entry->stamp,
        .successor_ms = entry->modified_ms,
        .has_lone_marker = entry->is_marker,
        .latest_has_id = entry->has_id,
    };
    if (entry->is_marker) {
        visit_latest_marker(scan, object, request);
        return OK;
    }
    const struct lifecycle_rule *rule = NULL;
    uint64_t due_ms =
        lifecycle_expires_ms(scan->options.rules, object, scan->options.schedule->day_ms, &rule);
    if (due_ms == 0 || due_ms > scan->now_ms)
        return keep_version(io, scan, entry, object, request);
    request->kind = EXPIRE_CURRENT;
    if (rule->all_versions)
        begin_whole_key(scan, object, request);
    else
        expire(scan, request, object, entry->has_id);
    return OK;
}

static enum err visit_noncurrent(struct io *io, struct scan *scan, const struct list_entry *entry,
                                 const struct lifecycle_object *object,
                                 struct expire_request *request)
{
    struct key_state *state = &scan->state;
    if (state->whole_key.kind == EXPIRE_WITH_KEY) {
        *request = state->whole_key;
        request->key = entry->key;
        request->stamp = entry->stamp;
        expire(scan, request, object, entry->has_id);
        return OK;
    }
    const struct lifecycle_rule *due =
        lifecycle_ends_noncurrent(scan->options.rules, object, state->successor_ms, state->newer,
                                  scan->options.schedule->day_ms, scan->now_ms);
    if (due != NULL && !object_lock_holds(&entry->lock, scan->now_ms)) {
        request->kind = EXPIRE_NONCURRENT;
        request->successor_stamp = state->successor_stamp;
        request->newer_min =
            MAX(due->newer_noncurrent, MIN(state->newer, (uint32_t)EXPIRE_NEWER_USUAL_MAX));
        expire(scan, request, object, entry->has_id);
        return OK;
    }
    /* The release of a legal hold is a change, but the end of a retention period is not. */
    if (due != NULL && !entry->lock.hold && scan->options.pool == NULL)
        note_due(scan, entry->lock.until_ms);
    TRY(keep_version(io, scan, entry, object, request));
    state->successor_stamp = entry->stamp;
    state->successor_ms = entry->modified_ms;
    state->newer++;
    state->has_lone_marker = false;
    return OK;
}

static enum err find_tags(struct io *io, struct scan *scan, uint32_t index)
{
    const struct list_entry *entry = &scan->page->entries[index];
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = entry->stamp};
    if (entry->is_marker)
        return OK;
    enum err err = meta_version_find(io, scan->options.meta, scan->options.bucket->id, entry->key,
                                     &ref, false, &scan->objects[index]);
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err visit_version(struct io *io, struct scan *scan, uint32_t index, bool needs_tags)
{
    const struct list_entry *entry = &scan->page->entries[index];
    if (entry->is_latest)
        finish_key(scan);
    struct lifecycle_object object = {.key = entry->key,
                                      .bytes = entry->bytes,
                                      .modified_ms =
                                          version_created_ms(entry->modified_ms, entry->renamed_ms),
                                      .is_marker = entry->is_marker};
    struct expire_request request = {
        .key = entry->key, .stamp = entry->stamp, .checks_tags = needs_tags && !entry->is_marker};
    if ((!entry->is_latest && !scan->state.is_known) ||
        (request.checks_tags && scan->objects[index] == NULL)) {
        note_due(scan, scan->now_ms);
        return OK;
    }
    if (request.checks_tags) {
        object.tags = scan->objects[index]->tags;
        request.tags_hash = hash128_of(object.tags);
    }
    return entry->is_latest ? visit_latest(io, scan, entry, &object, &request)
                            : visit_noncurrent(io, scan, entry, &object, &request);
}

static enum err visit_versions(struct io *io, struct scan *scan)
{
    bool needs_tags = lifecycle_needs_tags(scan->options.rules);
    if (needs_tags)
        TRY(call_each(io, scan, scan->page->count, find_tags));
    for (uint32_t i = 0; i < scan->page->count; i++)
        TRY(visit_version(io, scan, i, needs_tags));
    if (!scan->page->truncated)
        finish_key(scan);
    return OK;
}

/* --- uploads --- */

static void visit_uploads(struct scan *scan)
{
    for (uint32_t i = 0; i < scan->page->count; i++) {
        const struct list_entry *entry = &scan->page->entries[i];
        struct expire_request request = {
            .kind = EXPIRE_UPLOAD, .key = entry->key, .stamp = entry->upload_id};
        struct lifecycle_object upload = {.key = entry->key, .modified_ms = entry->modified_ms};
        if (lifecycle_ends_upload(scan->options.rules, entry->key, entry->modified_ms,
                                  scan->options.schedule->day_ms, scan->now_ms))
            expire(scan, &request, &upload, false);
        else
            note_next(scan, &upload, &(struct lifecycle_age){.since_ms = entry->modified_ms});
    }
}

/* A listing shows only when an upload began, so the metadata service decides on the older ones. */
static void visit_idle_uploads(struct scan *scan)
{
    const struct scan_options *options = &scan->options;
    for (uint32_t i = 0; i < scan->page->count; i++) {
        const struct list_entry *entry = &scan->page->entries[i];
        const struct lifecycle_rule *rule = NULL;
        struct expire_request request = {.kind = EXPIRE_IDLE_UPLOAD,
                                         .key = entry->key,
                                         .stamp = entry->upload_id,
                                         .idle_since_ms = options->idle_since_ms};
        if (entry->modified_ms <= options->idle_since_ms &&
            lifecycle_aborts_ms(options->rules, entry->key, entry->modified_ms,
                                options->schedule->day_ms, &rule) == 0)
            expire(scan, &request, &(struct lifecycle_object){.key = entry->key}, false);
    }
}

/* --- pages --- */

static enum err list_next(struct io *io, struct scan *scan, struct list_page **out_page)
{
    const struct scan_options *options = &scan->options;
    bool uploads = options->schedule->stage == PASS_UPLOADS;
    struct list_query query = {.bucket_id = options->bucket->id,
                               .prefix = scan->prefixes[scan->prefix_index],
                               .after = key_bound_position(&scan->after).key,
                               .after_upload = uploads ? scan->after_id : 0,
                               .after_stamp = uploads ? 0 : scan->after_id,
                               .max = PAGE_ENTRIES};
    if (options->range != NULL)
        return meta_range_list(io, options->meta, options->range, uploads, &query, out_page);
    return uploads
               ? meta_upload_list_available(io, options->meta, &query, &scan->skipped, out_page)
               : meta_version_list_available(io, options->meta, &query, &scan->skipped, out_page);
}

/* The cursor moves only over keys whose entries have all been handled. */
static void advance(struct scan *scan, const struct list_page *page)
{
    struct lifecycle_schedule *schedule = scan->options.schedule;
    uint64_t bucket_id = scan->options.bucket->id;
    uint32_t done = page->count;
    bool continues = page->truncated && page->count > 0;
    if (continues) {
        const struct list_entry *last = &page->entries[page->count - 1];
        key_bound_set(&scan->after, (struct key_position){bucket_id, last->key});
        scan->after_id = last->stamp; /* of an upload, its id */
        while (done > 0 && slice_equal(page->entries[done - 1].key, last->key))
            done--;
    }
    if (done > 0)
        key_bound_set(&schedule->cursor,
                      (struct key_position){bucket_id, page->entries[done - 1].key});
    if (!continues && ++scan->prefix_index == scan->prefix_count)
        seek_cursor(scan);
}

static void release_page(struct scan *scan)
{
    for (uint32_t i = 0; i < scan->page->count; i++)
        object_free(TAKE(scan->objects[i]));
    while (scan->deletion_count > 0)
        mem_free(scan->deletions[--scan->deletion_count].key);
    scan->page = NULL;
}

enum err scan_page(struct io *io, struct scan *scan)
{
    struct expiry_preview *preview = scan->options.preview;
    AUTO(list_page) page = NULL;
    if (scan->options.schedule->stage == PASS_FINISHED)
        return OK;
    TRY(list_next(io, scan, &page));
    if (preview != NULL)
        preview->entries += page->count;
    scan->now_ms = preview != NULL ? preview->at_ms : io_wall_ms(io);
    scan->page = page;
    scan->has_committed = false;
    enum err err = OK;
    if (scan->options.idle_since_ms != 0)
        visit_idle_uploads(scan);
    else if (scan->options.schedule->stage == PASS_UPLOADS)
        visit_uploads(scan);
    else
        err = visit_versions(io, scan);
    if (err == OK)
        err = commit_deletions(io, scan);
    log_deletions(io, scan);
    release_page(scan);
    bool is_last = !page->truncated && scan->prefix_index + 1 == scan->prefix_count;
    if (err == OK && is_last && scan->options.pool != NULL)
        err = transition_tally_await(io, scan->options.pool, &scan->tally);
    if (err == OK)
        advance(scan, page);
    return err;
}

bool scan_has_unmoved(const struct scan *scan)
{
    return scan->tally.running > 0 || scan->tally.is_incomplete;
}

bool scan_should_pause(const struct scan *scan)
{
    return !scan->has_committed;
}

bool scan_has_skipped(const struct scan *scan)
{
    return scan->skipped;
}

/* --- life cycle --- */

struct scan *scan_new(const struct scan_options *options)
{
    struct scan *scan = mem_new(struct scan);
    assert(options->idle_since_ms == 0 || options->schedule->stage == PASS_UPLOADS);
    scan->options = *options;
    scan->prefixes = mem_alloc_array(options->rules->rule_count + 1, sizeof *scan->prefixes);
    seek_cursor(scan);
    return scan;
}

static void log_outcome(const struct scan *scan)
{
    const char *name = scan->options.bucket->name;
    uint64_t failed = scan->failed + scan->tally.failed;
    if (scan->tally.moved > 0)
        log_info("lifecycle: applied transition rules bucket=%s count=%" PRIu64, name,
                 scan->tally.moved);
    if (failed > 0)
        log_warn("lifecycle: cannot %s; the next pass retries bucket=%s count=%" PRIu64 " cause=%s",
                 scan->options.pool != NULL ? "move some versions to their storage class"
                                            : "expire some versions",
                 name, failed, err_text(scan->failed > 0 ? scan->failure : scan->tally.failure));
    if (scan->postponed > 0)
        log_warn("lifecycle: cannot expire some versions: the queue of a notification target is "
                 "full; see `shale admin targets` bucket=%s count=%" PRIu64,
                 name, scan->postponed);
    if (scan->expired > 0)
        log_info("lifecycle: %s bucket=%s count=%" PRIu64,
                 scan->options.idle_since_ms != 0 ? "aborted idle uploads"
                                                  : "applied expiration rules",
                 name, scan->expired);
}

void scan_free(struct scan *scan)
{
    if (scan == NULL)
        return;
    if (scan->options.pool != NULL)
        transition_tally_end(scan->options.pool, &scan->tally);
    log_outcome(scan);
    mem_free(scan->prefixes);
    mem_free(scan);
}
