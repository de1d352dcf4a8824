/* See gateway/expiry.h. This file decides from listings; the metadata service re-checks each
 * decision when it commits the deletion (meta/expire.h). */
#include "gateway/expiry.h"

#include "base/log.h"
#include "meta/backup.h"
#include "meta/best_effort_list.h"
#include "meta/events.h"
#include "meta/expire.h"
#include "runtime/task.h"
#include "s3/lifecycle.h"
#include "transition.h"

#include <inttypes.h>

enum { PAGE_ENTRIES = 500, BUCKETS_PAGE = 1000, PASSES_A_DAY = 24, PAUSE_MS = 5 };
#define PASS_MS_MIN UINT64_C(1000)

/* What the versions listed so far say about the older versions of the same key. */
struct key_state {
    bool is_known; /* false: the key changed under the scan, and the next pass handles it */
    uint64_t successor_stamp, successor_ms; /* the oldest version so far that remains */
    uint32_t newer;                         /* noncurrent versions so far that remain */
    bool has_lone_marker; /* nothing remains so far but the latest version, a delete marker */
};

/* One pass over one bucket. */
struct scan {
    const struct expiry_options *options;
    const struct bucket *bucket;
    struct expiry_preview *preview;    /* NULL: the pass acts */
    struct transitioner *transitioner; /* not NULL: it moves versions instead of deleting */
    struct lifecycle *rules;
    struct hash128 rules_hash;
    uint64_t now_ms;
    uint64_t expired, moved;
    uint64_t postponed; /* expirations whose event did not fit into its queue */
    uint64_t unmoved;   /* transitions that failed */
    enum err unmoved_cause;
    bool skipped;            /* a key range was unavailable */
    struct key_bound resume; /* the end of a range that takes no changes */
    struct bytes key;
    struct key_state state; /* of `key` */
};

static void scan_deinit(struct scan *scan)
{
    if (scan->preview == NULL)
        lifecycle_free(scan->rules);
    bytes_deinit(&scan->key);
}

/* ERR_NOT_FOUND: the bucket has no rules, which ends the scan. */
static enum err load_rules(struct io *io, struct scan *scan)
{
    AUTO_VALUE(bytes) text = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(meta_bucket_config_find(io, scan->options->meta, scan->bucket->id, BUCKET_CONFIG_LIFECYCLE,
                                &text));
    struct hash128 hash = hash128_of(bytes_slice(&text));
    if (scan->rules != NULL && hash128_equal(&hash, &scan->rules_hash))
        return OK;
    lifecycle_free(TAKE(scan->rules));
    if (lifecycle_load(bytes_slice(&text), &scan->rules) != S3_OK)
        return FAIL(ERR_CORRUPT, "cannot parse the stored lifecycle configuration bucket=%s",
                    scan->bucket->name);
    scan->rules_hash = hash;
    return OK;
}

/* A scan can take hours, in which the rules and the coordinator may change. */
static enum err begin_page(struct io *io, struct scan *scan)
{
    const struct expiry_preview *preview = scan->preview;
    if (preview != NULL)
        return preview->entries < preview->entries_max && io_now_ns(io) < preview->until_ns
                   ? OK
                   : ERR_LIMIT;
    if (!scan->options->is_ours(scan->options->context))
        return ERR_NOT_LEADER;
    TRY(load_rules(io, scan));
    if (scan->transitioner != NULL && !lifecycle_has_transitions(scan->rules))
        return ERR_NOT_FOUND;
    scan->now_ms = io_wall_ms(io);
    return OK;
}

static bool is_skipped(const struct scan *scan, struct slice key)
{
    return slice_compare(key, key_bound_position(&scan->resume).key) < 0;
}

/* Continue with the next key range after a change of `key` has failed. Returns `cause` if the
 * bucket has none. */
static enum err skip_range(struct io *io, struct scan *scan, struct slice key, enum err cause)
{
    AUTO(list_page) page = NULL;
    struct list_query query = {.bucket_id = scan->bucket->id, .after = key, .max = 1};
    if (cause != ERR_NO_SPACE && !meta_err_passes(cause))
        return cause;
    TRY(meta_version_list_range(io, scan->options->meta, &query, &scan->skipped, &page,
                                &scan->resume));
    if (scan->resume.key_bytes == 0)
        return cause;
    scan->skipped = true;
    return OK;
}

/* A refusal is not an error: a client was faster. *out_gone: the version no longer exists. */
static enum err expire(struct io *io, struct scan *scan, struct expire_request *request,
                       const struct lifecycle_object *object, bool *out_gone)
{
    if (scan->preview != NULL) {
        scan->preview->found(scan->preview->context, request->kind, object);
        *out_gone = true;
        return OK;
    }
    if (scan->transitioner != NULL) {
        *out_gone = true; /* the other pass deletes it, so it is not worth moving */
        return OK;
    }
    if (is_skipped(scan, request->key))
        return OK;
    request->bucket_id = scan->bucket->id;
    request->rules_hash = scan->rules_hash;
    struct event_origin origin = {.bucket = slice_of_text(scan->bucket->name)};
    AUTO(meta_client) meta = meta_client_with_origin(scan->options->meta, &origin);
    enum err err = meta_expire(io, meta, request);
    *out_gone = err == OK || err == ERR_NOT_FOUND;
    scan->expired += err == OK;
    /* The notification rules need not select the other keys, and never select uploads. */
    if (err == ERR_BUSY && meta_client_full_target(meta) != NULL) {
        scan->postponed++;
        return OK;
    }
    if (err == ERR_STALE)
        return load_rules(io, scan);
    if (*out_gone || err == ERR_PRECONDITION || err == ERR_LOCKED)
        return OK;
    return skip_range(io, scan, request->key, err);
}

/* The last entry of a truncated page, whose key goes to `after`; NULL: the listing is complete. */
static const struct list_entry *end_of_page(struct scan *scan, const struct list_page *page,
                                            struct bytes *after)
{
    if (scan->preview != NULL)
        scan->preview->entries += page->count;
    if (!page->truncated || page->count == 0)
        return NULL;
    const struct list_entry *last = &page->entries[page->count - 1];
    bytes_clear(after);
    bytes_append(after, last->key);
    return last;
}

/* --- versions --- */

/* Perform the transition that is due for a version, if any. One that fails does not hold up the
 * others, unless they would fail for the same reason. */
static enum err transition(struct io *io, struct scan *scan, const struct list_entry *entry,
                           const struct lifecycle_object *object, struct expire_request *request)
{
    struct meta_client *meta = scan->options->meta;
    if (scan->transitioner == NULL || entry->is_marker || is_skipped(scan, entry->key))
        return OK;
    struct class_names *names = &scan->transitioner->names;
    if (class_name(names, entry->storage_class) == NULL)
        TRY(meta_class_names(io, meta, names));
    const char *present = class_name(names, entry->storage_class);
    struct lifecycle_age age = {
        .storage_class = slice_of_text(present != NULL ? present : ""),
        .is_noncurrent = !entry->is_latest,
        .since_ms = scan->state.successor_ms, /* of the latest version, its own time */
        .newer = scan->state.newer,
    };
    const struct lifecycle_transition *due =
        lifecycle_due_transition(scan->rules, object, &age, scan->options->day_ms, scan->now_ms);
    if (due == NULL || scan->options->defers_transitions(scan->options->context))
        return OK;
    request->kind = entry->is_latest ? EXPIRE_CURRENT : EXPIRE_NONCURRENT;
    request->bucket_id = scan->bucket->id;
    request->rules_hash = scan->rules_hash;
    request->successor_stamp = scan->state.successor_stamp;
    request->newer_min = due->newer_noncurrent;
    uint8_t target = 0;
    TRY(meta_class_find(io, meta, due->storage_class, &target));
    enum err err =
        transition_run(io, scan->transitioner, scan->bucket, request, entry->storage_class, target);
    scan->moved += err == OK;
    if (err == ERR_STALE)
        return load_rules(io, scan);
    if (err == OK || err == ERR_NOT_FOUND || err == ERR_PRECONDITION)
        return OK;
    if (err == ERR_CANCELED || err == ERR_NO_SPACE || meta_err_passes(err))
        return skip_range(io, scan, entry->key, err);
    scan->unmoved++;
    scan->unmoved_cause = err;
    return OK;
}

/* All versions of the key have been listed. */
static enum err finish_key(struct io *io, struct scan *scan)
{
    struct key_state state = scan->state;
    struct lifecycle_object marker = {.key = bytes_slice(&scan->key),
                                      .modified_ms = state.successor_ms};
    scan->state = (struct key_state){.is_known = false};
    if (!state.has_lone_marker ||
        !lifecycle_ends_marker(scan->rules, &marker, scan->options->day_ms, scan->now_ms))
        return OK;
    struct expire_request request = {
        .kind = EXPIRE_MARKER, .key = marker.key, .stamp = state.successor_stamp};
    bool gone = false;
    return expire(io, scan, &request, &marker, &gone);
}

static enum err visit_latest(struct io *io, struct scan *scan, const struct list_entry *entry,
                             const struct lifecycle_object *object, struct expire_request *request)
{
    bytes_clear(&scan->key);
    bytes_append(&scan->key, entry->key);
    scan->state = (struct key_state){
        .is_known = true,
        .successor_stamp = entry->stamp,
        .successor_ms = entry->modified_ms,
        .has_lone_marker = entry->is_marker,
    };
    if (entry->is_marker)
        return OK;
    const struct lifecycle_rule *rule = NULL;
    uint64_t due_ms = lifecycle_expires_ms(scan->rules, object, scan->options->day_ms, &rule);
    if (due_ms == 0 || due_ms > scan->now_ms)
        return transition(io, scan, entry, object, request);
    request->kind = EXPIRE_CURRENT;
    bool gone = false;
    return expire(io, scan, request, object, &gone);
}

static enum err visit_noncurrent(struct io *io, struct scan *scan, const struct list_entry *entry,
                                 const struct lifecycle_object *object,
                                 struct expire_request *request)
{
    struct key_state *state = &scan->state;
    bool gone = false;
    if (!object_lock_holds(&entry->lock, scan->now_ms) &&
        lifecycle_ends_noncurrent(scan->rules, object, state->successor_ms, state->newer,
                                  scan->options->day_ms, scan->now_ms)) {
        request->kind = EXPIRE_NONCURRENT;
        request->successor_stamp = state->successor_stamp;
        request->newer_min = state->newer < EXPIRE_NEWER_MAX ? state->newer : EXPIRE_NEWER_MAX;
        TRY(expire(io, scan, request, object, &gone));
    }
    if (gone)
        return OK;
    TRY(transition(io, scan, entry, object, request));
    state->successor_stamp = entry->stamp;
    state->successor_ms = entry->modified_ms;
    state->newer++;
    state->has_lone_marker = false;
    return OK;
}

static enum err visit_version(struct io *io, struct scan *scan, const struct list_entry *entry)
{
    if (entry->is_latest)
        TRY(finish_key(io, scan));
    else if (!scan->state.is_known)
        return OK;
    AUTO(object) found = NULL;
    struct lifecycle_object object = {
        .key = entry->key, .bytes = entry->bytes, .modified_ms = entry->modified_ms};
    struct expire_request request = {.key = entry->key, .stamp = entry->stamp};
    if (lifecycle_needs_tags(scan->rules) && !entry->is_marker) {
        struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = entry->stamp};
        enum err err = meta_version_find(io, scan->options->meta, scan->bucket->id, entry->key,
                                         &ref, false, &found);
        if (err != OK)
            return err == ERR_NOT_FOUND ? OK : err;
        object.tags = found->tags;
        request.checks_tags = true;
        request.tags_hash = hash128_of(found->tags);
    }
    return entry->is_latest ? visit_latest(io, scan, entry, &object, &request)
                            : visit_noncurrent(io, scan, entry, &object, &request);
}

static enum err scan_versions(struct io *io, struct scan *scan)
{
    AUTO_VALUE(bytes) after = {.max = META_KEY_BYTES_MAX};
    struct list_query query = {.bucket_id = scan->bucket->id, .max = PAGE_ENTRIES};
    for (bool more = true; more;) {
        AUTO(list_page) page = NULL;
        TRY(begin_page(io, scan));
        query.after = bytes_slice(&after);
        TRY(meta_version_list_available(io, scan->options->meta, &query, &scan->skipped, &page));
        for (uint32_t i = 0; i < page->count; i++)
            TRY(visit_version(io, scan, &page->entries[i]));
        const struct list_entry *last = end_of_page(scan, page, &after);
        more = last != NULL;
        query.after_stamp = more ? last->stamp : 0;
        TRY(io_sleep_ms(io, PAUSE_MS)); /* clients come first */
    }
    return finish_key(io, scan);
}

/* --- uploads --- */

static enum err scan_uploads(struct io *io, struct scan *scan)
{
    AUTO_VALUE(bytes) after = {.max = META_KEY_BYTES_MAX};
    struct list_query query = {.bucket_id = scan->bucket->id, .max = PAGE_ENTRIES};
    for (bool more = true; more;) {
        AUTO(list_page) page = NULL;
        TRY(begin_page(io, scan));
        query.after = bytes_slice(&after);
        TRY(meta_upload_list_available(io, scan->options->meta, &query, &scan->skipped, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            const struct list_entry *entry = &page->entries[i];
            struct expire_request request = {
                .kind = EXPIRE_UPLOAD, .key = entry->key, .stamp = entry->upload_id};
            struct lifecycle_object upload = {.key = entry->key, .modified_ms = entry->modified_ms};
            bool gone = false;
            if (lifecycle_ends_upload(scan->rules, entry->key, entry->modified_ms,
                                      scan->options->day_ms, scan->now_ms))
                TRY(expire(io, scan, &request, &upload, &gone));
        }
        const struct list_entry *last = end_of_page(scan, page, &after);
        more = last != NULL;
        query.after_upload = more ? last->upload_id : 0;
        TRY(io_sleep_ms(io, PAUSE_MS));
    }
    return OK;
}

/* --- buckets --- */

static enum err scan_bucket(struct io *io, const struct expiry_options *options,
                            struct transitioner *transitioner, const struct bucket *bucket)
{
    AUTO_VALUE(scan)
    scan = {.options = options,
            .transitioner = transitioner,
            .bucket = bucket,
            .key = {.max = META_KEY_BYTES_MAX}};
    enum err err = scan_versions(io, &scan);
    scan.resume.key_bytes = 0;
    if (transitioner == NULL && (err == OK || err == ERR_NO_SPACE || meta_err_passes(err))) {
        enum err of_uploads = scan_uploads(io, &scan); /* which may be in other ranges */
        err = err == OK ? of_uploads : err;
    }
    if (scan.moved > 0)
        log_info("lifecycle: applied transition rules bucket=%s count=%" PRIu64, bucket->name,
                 scan.moved);
    if (scan.unmoved > 0)
        log_warn("lifecycle: cannot move some versions to their storage class; the next pass "
                 "retries bucket=%s count=%" PRIu64 " cause=%s",
                 bucket->name, scan.unmoved, err_text(scan.unmoved_cause));
    if (scan.postponed > 0)
        log_warn("lifecycle: cannot expire some versions: the queue of a notification target is "
                 "full; see `shale admin targets` bucket=%s count=%" PRIu64,
                 bucket->name, scan.postponed);
    if (scan.skipped)
        log_warn(
            "lifecycle: skipped a key range without a leader or space; see `shale admin ranges` "
            "bucket=%s",
            bucket->name);
    if (scan.expired > 0)
        log_info("lifecycle: applied expiration rules bucket=%s count=%" PRIu64, bucket->name,
                 scan.expired);
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err expiry_preview(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                        struct expiry_preview *preview)
{
    struct expiry_options options = {.meta = meta, .day_ms = preview->day_ms};
    AUTO_VALUE(scan)
    scan = {
        .options = &options,
        .bucket = bucket,
        .preview = preview,
        .rules = preview->rules,
        .now_ms = preview->at_ms,
        .key = {.max = META_KEY_BYTES_MAX},
    };
    enum err err = scan_versions(io, &scan);
    if (err == OK && preview->with_uploads)
        err = scan_uploads(io, &scan);
    preview->is_complete = err == OK && !scan.skipped;
    return err == ERR_LIMIT ? OK : err;
}

static enum err pass(struct io *io, const struct expiry_options *options,
                     struct transitioner *transitioner)
{
    AUTO_VALUE(bytes) after = {.max = META_BUCKET_NAME_BYTES_MAX};
    enum err result = OK;
    for (bool more = true; more;) {
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(io, options->meta, slice_of(NULL, 0), bytes_slice(&after),
                             BUCKETS_PAGE, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            enum err err = scan_bucket(io, options, transitioner, &page->buckets[i]);
            if (err == ERR_CANCELED || err == ERR_UNSUPPORTED ||
                !options->is_ours(options->context))
                return err;
            if (err != OK)
                log_warn("lifecycle: cannot finish a bucket; the next pass starts over bucket=%s "
                         "cause=%s",
                         page->buckets[i].name, err_text(err));
            result = result != OK ? result : err;
        }
        more = page->truncated && page->count > 0;
        bytes_clear(&after);
        if (more)
            bytes_append_text(&after, page->buckets[page->count - 1].name);
    }
    return result;
}

static enum err step(struct io *io, struct task *task)
{
    const struct expiry_options *options = task->owner;
    uint64_t pause_ms = options->day_ms / PASSES_A_DAY;
    task->pause_ms = pause_ms < PASS_MS_MIN ? PASS_MS_MIN : pause_ms;
    if (task->steps == 1 || !options->is_ours(options->context)) /* the first pass waits too */
        return task_idle(task);
    /* A restore keeps the newest rules (I149), which may have deleted what it brings back. */
    enum err err = meta_restored_find(io, options->meta, &(struct meta_restored){0});
    if (err == OK)
        return task_idle(task);
    if (err == ERR_NOT_FOUND)
        err = pass(io, options, task->state);
    if (err == ERR_UNSUPPORTED)
        log_warn("lifecycle: expiration is paused until all hosts are upgraded");
    return err;
}

static const struct task_type EXPIRATION_TASK = {
    .name = "lifecycle-expiration", .step = step, .interval_ms = PASS_MS_MIN};
static const struct task_type TRANSITION_TASK = {
    .name = "lifecycle-transition", .step = step, .interval_ms = PASS_MS_MIN};

enum err expiry_start(struct io *io, struct expiry_options *options)
{
    struct transitioner *transitioner = mem_new(struct transitioner);
    transitioner->options = options;
    TRY(task_start(io, &TRANSITION_TASK, options, transitioner));
    return task_start(io, &EXPIRATION_TASK, options, NULL);
}
