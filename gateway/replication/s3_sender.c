/* The sender to any other S3 service.
 *
 * Such a service can only append to the history of a key, and does not recognize a repeated write.
 * So a job looks before each write, and ends by making sure that the latest version of the source
 * is the current one there (I266). Only then does it confirm anything. After a write without a
 * response, nothing more is written to the key until that write has appeared, or has had time
 * to. */
#include "sender.h"

#include "base/mem.h"
#include "s3/date.h"
#include "s3_deletion.h"
#include "s3_probe.h"
#include "s3_upload.h"
#include "source_read.h"

#include <inttypes.h>
#include <stdlib.h>

enum { SETTLE_MS = 30000 };

/* The reason of an item stores the doubt, so that it survives this job and this host. */
#define DOUBT_BEFORE_STAMP "the target has not confirmed a write of version "
#define DOUBT_BEFORE_TIME                                                                          \
    ", which can still take effect; the key is checked again and continues by "
#define DOUBT_OF_MARKER "marker"

enum step_state {
    STEP_OPEN = 0,
    STEP_DONE, /* to be confirmed at the end */
    STEP_GONE,
    STEP_REFUSED,
};

struct step {
    const struct replication_item *item;
    struct object *object; /* NULL for a deletion */
    struct replicated_version version;
    enum step_state state;
    bool is_missing; /* the target lacks it, because its write has failed */
    struct explanation reason;
};

struct key_job {
    struct send_job *job;
    struct remote_key key;
    struct replica current; /* at the target */
    struct step *steps;     /* in the order of their execution */
    uint32_t count;
    bool is_in_order;         /* all items are new, so no newer version can have been sent */
    struct explanation doubt; /* about a write of this job */
    struct object *latest;
};

static void key_job_deinit(struct key_job *run)
{
    for (uint32_t i = 0; i < run->count; i++)
        object_free(run->steps[i].object);
    mem_free(run->steps);
    object_free(run->latest);
    remote_key_deinit(&run->key);
}

/* --- the target --- */

static enum err read_current(struct io *io, struct key_job *run)
{
    return run->current.kind == REPLICA_UNKNOWN ? replica_read(io, &run->key, NULL, &run->current)
                                                : OK;
}

static void forget_target(struct key_job *run)
{
    run->current = (struct replica){0};
    remote_key_forget(&run->key);
}

static enum err write_version(struct io *io, struct key_job *run, const struct object *object)
{
    struct replicated_version version = replicated_version_of(object);
    bool is_unknown = false;
    enum err err = s3_upload(io, run->job, &run->key, object, &is_unknown);
    if (is_unknown) {
        char until[S3_DATE_EXTENDED_CHARS + 1];
        s3_date_format_extended(io_wall_ms(io) + SETTLE_MS, until);
        run->doubt =
            explanation_of(DOUBT_BEFORE_STAMP "%016" PRIx64 "%s" DOUBT_BEFORE_TIME "%s",
                           object->stamp, object->is_marker ? " (" DOUBT_OF_MARKER ")" : "", until);
        run->key.is_refusal = false;
        run->key.suspicion = (struct explanation){0};
    }
    TRY(err);
    forget_target(run);
    run->current = object->is_marker ? (struct replica){.kind = REPLICA_ABSENT}
                                     : (struct replica){.kind = REPLICA_PRESENT,
                                                        .label = replica_label_of(&version)};
    return OK;
}

static bool is_doubt(struct slice reason)
{
    return slice_starts_with(reason, SLICE_LITERAL(DOUBT_BEFORE_STAMP));
}

/* Whether `reason` is the doubt about a write that has neither appeared nor expired. */
static bool is_in_doubt(struct io *io, const struct key_job *run, struct slice reason)
{
    uint64_t now_ms = io_wall_ms(io), until_ms = 0;
    if (!is_doubt(reason) ||
        !s3_date_parse_extended(slice_skip(reason, reason.bytes - S3_DATE_EXTENDED_CHARS),
                                &until_ms) ||
        until_ms <= now_ms || until_ms > now_ms + SETTLE_MS + REPLICATION_TOLERANCE_MS)
        return false;
    AUTO_STRING text = slice_to_text(slice_skip(reason, strlen(DOUBT_BEFORE_STAMP)));
    if (strstr(text, DOUBT_OF_MARKER) != NULL)
        return run->current.kind != REPLICA_ABSENT;
    return run->current.label.stamp != strtoull(text, NULL, 16);
}

/* --- items --- */

static bool has_changed(const struct replicated_version *version)
{
    const struct version_clocks *clocks = &version->clocks;
    return (clocks->tags | clocks->acl | clocks->attributes | clocks->hold | clocks->retention) !=
           0;
}

static enum err update_replica(struct io *io, struct key_job *run, const struct step *step,
                               const char *id, const struct replica *replica)
{
    TRY(replica_update_tags(io, &run->key, id, replica, step->object));
    return replica_update_lock(io, &run->key, id, replica, &step->version);
}

/* Whether the current state of the target shows that a listing is of no use. */
static bool is_surely_missing(const struct key_job *run, const struct step *step)
{
    if (replica_is_older(&run->current, step->version.stamp))
        return true;
    /* A delete marker that covers a new version is confirmed together with it. */
    return run->is_in_order && run->count == 1 && !has_changed(&step->version) &&
           run->current.label.stamp == 0;
}

static enum err send_version(struct io *io, struct key_job *run, struct step *step)
{
    struct remote_key *key = &run->key;
    size_t index = SIZE_MAX;
    TRY(read_current(io, run));
    if (replica_matches(&run->current, &step->version) && !has_changed(&step->version) &&
        step->object->tags.bytes == 0 && !run->current.has_tags &&
        replica_has_lock(&run->current, &step->version, io_wall_ms(io)))
        return OK;
    if (!is_surely_missing(run, step))
        TRY(remote_key_find(io, key, &step->version, has_changed(&step->version), &index));
    for (size_t i = 0; i < key->history.count; i++) {
        if (replica_is_of(&key->replicas[i], &step->version))
            TRY(update_replica(io, run, step, key->history.versions[i].id, &key->replicas[i]));
    }
    if (index != SIZE_MAX)
        return OK;
    enum err err = write_version(io, run, step->object);
    step->is_missing = err != OK;
    return err;
}

/* A marker can only cover what is current. It is left out if that is newer, or deleted already. */
static enum err send_marker(struct io *io, struct key_job *run, struct step *step)
{
    TRY(read_current(io, run));
    return replica_is_older(&run->current, step->version.stamp)
               ? write_version(io, run, step->object)
               : OK;
}

static enum err send_deletion(struct io *io, struct key_job *run, const struct step *step)
{
    enum err err = step->version.is_marker
                       ? s3_delete_marker(io, run->job, &run->key, step->version.stamp)
                       : s3_delete_version(io, &run->key, &step->version);
    forget_target(run);
    return err;
}

/* Whether the error is the target's, and concerns only this key. */
static bool is_refusal(struct io *io, struct key_job *run, enum err err)
{
    if (err != ERR_IO)
        return false;
    remote_key_attribute_failure(io, &run->key);
    return run->key.is_refusal;
}

/* OK if the error concerns only this item. */
static enum err settle_step(struct io *io, struct key_job *run, struct step *step, enum err err)
{
    if (err == OK || err == ERR_NOT_FOUND) {
        step->state = err == OK ? STEP_DONE : STEP_GONE;
    } else if (err == ERR_CORRUPT || is_refusal(io, run, err)) {
        step->state = STEP_REFUSED;
        step->reason =
            err == ERR_IO
                ? run->key.failure
                : explanation_of("the source cannot read its data; see `shale admin unreadable`");
    } else {
        return err;
    }
    return OK;
}

/* --- the current version --- */

static const struct step *find_step(const struct key_job *run, uint64_t stamp)
{
    for (uint32_t i = 0; i < run->count; i++) {
        if (run->steps[i].object != NULL && run->steps[i].version.stamp == stamp)
            return &run->steps[i];
    }
    return NULL;
}

static enum err check_selection(const struct send_job *job, const struct object *object,
                                bool *out_is_selected)
{
    struct replication_config config;
    if (replication_config_decode(bytes_slice(job->config), &config) != OK)
        return ERR_BUSY;
    *out_is_selected = source_rule_of(&config, job->link_id, object) != NULL;
    return OK;
}

/* Take the newest version that the rules select and that has not just been refused. */
static bool take_latest(struct io *io, void *argument, const struct list_entry *entry,
                        enum err *out_err)
{
    struct key_job *run = argument;
    const struct step *step = find_step(run, entry->stamp);
    AUTO(object) object = NULL;
    bool is_selected = false;
    if (step != NULL && step->is_missing)
        return false;
    enum err err = source_version_find(io, run->job->context, run->job->bucket_id, entry->key,
                                       version_ref_of(entry->has_id, entry->stamp), &object);
    if (err == OK)
        err = check_selection(run->job, object, &is_selected);
    *out_err = err == ERR_NOT_FOUND ? OK : err;
    if (is_selected)
        run->latest = TAKE(object);
    return is_selected;
}

/* Whether a later job will send it. */
static enum err check_pending(struct io *io, const struct send_job *job,
                              const struct object *object, bool *out_is_pending)
{
    struct queue_query query = {.bucket_id = job->bucket_id,
                                .link_id = job->link_id,
                                .key = object->key,
                                .max = REPLICATION_PAGE_MAX};
    AUTO(replication_page) page = NULL;
    if (meta_replication_key_queue(io, job->context->gateway->options.meta, &query, &page) != OK)
        return ERR_BUSY;
    *out_is_pending = page->truncated || object->replication.status == REPLICATION_NONE;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct version_ref *ref = &page->items[i].ref;
        *out_is_pending |=
            object->has_id ? ref->stamp == object->stamp : ref->choice == VERSION_NULL;
    }
    return OK;
}

/* Write the latest version again unless it is current, or a job of its own will make it so. */
static enum err restore_latest(struct io *io, struct key_job *run)
{
    struct send_job *job = run->job;
    TRY(source_history_walk(io, job->context, job->bucket_id, job->items[0].key, 0, take_latest,
                            run));
    if (run->latest == NULL)
        return OK;
    struct replicated_version latest = replicated_version_of(run->latest);
    bool is_pending = false;
    TRY(read_current(io, run));
    if (latest.is_marker ? run->current.kind == REPLICA_ABSENT
                         : replica_matches(&run->current, &latest))
        return OK;
    if (find_step(run, latest.stamp) == NULL)
        TRY(check_pending(io, job, run->latest, &is_pending));
    enum err err = is_pending ? OK : write_version(io, run, run->latest);
    return err == ERR_NOT_FOUND ? ERR_BUSY : err; /* another one is the latest now */
}

static bool ends_with_current(const struct key_job *run)
{
    const struct step *last = &run->steps[run->count - 1];
    if (!run->is_in_order || last->state != STEP_DONE)
        return false;
    return last->version.is_marker ? run->current.kind == REPLICA_ABSENT
                                   : replica_matches(&run->current, &last->version);
}

/* --- a job --- */

/* Oldest first. Markers are removed last, when the replicas on both sides of them exist. */
static int by_execution(const void *left, const void *right)
{
    const struct step *a = left;
    const struct step *b = right;
    int order = (a->item->is_deletion && a->version.is_marker) -
                (b->item->is_deletion && b->version.is_marker);
    return order != 0
               ? order
               : (a->version.stamp > b->version.stamp) - (a->version.stamp < b->version.stamp);
}

static enum err plan(struct io *io, struct key_job *run)
{
    struct send_job *job = run->job;
    run->is_in_order = true;
    for (uint32_t i = 0; i < run->count; i++) {
        struct step *step = &run->steps[i];
        const struct replication_item *item = &job->items[i];
        *step = (struct step){.item = item, .version = item->deleted};
        run->is_in_order &= !item->may_exist && !item->is_deletion;
        if (item->is_deletion) {
            step->state = job_wants_deletion(job, item) ? STEP_OPEN : STEP_GONE;
            continue;
        }
        enum err err = source_version_find(io, job->context, job->bucket_id, item->key, item->ref,
                                           &step->object);
        if (err == OK)
            step->version = replicated_version_of(step->object);
        else
            TRY(settle_step(io, run, step, err));
    }
    qsort(run->steps, run->count, sizeof *run->steps, by_execution);
    return OK;
}

/* Give this reason to the items in this state. */
static void refuse_all(struct key_job *run, enum step_state state, struct explanation reason)
{
    for (uint32_t i = 0; i < run->count; i++) {
        struct step *step = &run->steps[i];
        if (step->state != state)
            continue;
        step->state = STEP_REFUSED;
        step->reason = reason;
    }
}

static enum err execute(struct io *io, struct key_job *run)
{
    for (uint32_t i = 0; i < run->job->item_count; i++) {
        struct slice reason = run->job->items[i].reason;
        enum err err = is_doubt(reason) ? read_current(io, run) : OK;
        TRY(is_refusal(io, run, err) ? OK : err); /* then the doubt lasts until it expires */
        if (is_in_doubt(io, run, reason))
            refuse_all(run, STEP_OPEN, explanation_of("%.*s", SLICE_PRINT(reason)));
    }
    bool has_done = false;
    for (uint32_t i = 0; i < run->count; i++) {
        struct step *step = &run->steps[i];
        if (step->state != STEP_OPEN)
            continue;
        enum err err = step->item->is_deletion   ? send_deletion(io, run, step)
                       : step->version.is_marker ? send_marker(io, run, step)
                                                 : send_version(io, run, step);
        TRY(settle_step(io, run, step, err));
        has_done |= step->state == STEP_DONE;
    }
    /* The job of an item that has failed before may well fail again, and then end nothing. */
    bool is_followed =
        run->count < run->job->item_count && run->job->items[run->count].reason.bytes == 0;
    if (!has_done || is_followed || ends_with_current(run))
        return OK;
    enum err err = restore_latest(io, run);
    if (err != ERR_CORRUPT && !is_refusal(io, run, err))
        return err;
    refuse_all(
        run, STEP_DONE,
        explanation_of("cannot make the latest version current again: %.200s",
                       err == ERR_IO ? run->key.failure.text : "the source cannot read its data"));
    return OK;
}

static void report(struct key_job *run, bool is_complete)
{
    bool has_doubt = run->doubt.text[0] != '\0';
    if (has_doubt) {
        refuse_all(run, STEP_OPEN, run->doubt);
        refuse_all(run, STEP_DONE, run->doubt);
    }
    for (uint32_t i = 0; i < run->count; i++) {
        const struct step *step = &run->steps[i];
        struct replication_item item = *step->item;
        if (has_doubt) /* or a doubt that differs only in its time would not be stored */
            item.reason = slice_of(NULL, 0);
        if (step->state == STEP_REFUSED)
            job_refuse(run->job, &item, step->reason);
        else if (step->state == STEP_GONE && is_complete)
            job_drop(run->job, &item);
        else if (step->state == STEP_DONE && is_complete)
            job_confirm(run->job, &item);
    }
}

static enum err send_key(struct io *io, struct send_job *job)
{
    struct slice key = job->items[0].key;
    /* A full job may lack some items. It leaves one, so that another job follows and ends the
     * key. */
    uint32_t count = job->item_count - (job->item_count == JOB_ITEMS_MAX);
    AUTO_VALUE(key_job)
    run = {.job = job,
           .key = {.remote = job->remote, .target = job->target, .key = slice_to_text(key)},
           .steps = mem_alloc_array(count, sizeof(struct step)),
           .count = count};
    memset(run.steps, 0, count * sizeof *run.steps);
    TRY(plan(io, &run));
    if (slice_find(key, '\0') < key.bytes)
        refuse_all(&run, STEP_OPEN, explanation_of("its key contains a NUL character; rename it"));
    enum err err = execute(io, &run);
    report(&run, err == OK);
    if (err == ERR_IO)
        job->error = run.key.failure;
    return err;
}

const struct replication_sender S3_SENDER = {
    .sends_keys = true, .holds_up_key = is_doubt, .probe = s3_probe, .send = send_key};
