/* Brings one key up to date. Versions are only ever appended, oldest first, and the first failure
 * ends the key, so that the destination always has a prefix of the source's history. */
#include "import_private.h"

#include "base/mem.h"
#include "base/text.h"
#include "drive_source.h"
#include "listing.h"
#include "origin.h"
#include "properties.h"
#include "s3/date.h"
#include "version_copy.h"

enum { ROUNDS_MAX = 4 }; /* without progress, for a key that keeps changing */

/* One attempt, based on one listing of each side. */
struct round {
    struct io *io;
    struct worker *worker;
    struct import *import;
    const char *key;
    size_t number; /* the first is 0, and uses the listing of the whole bucket */
    struct history *source, *destination;
    size_t first_new;
    /* The destination's null version, if it is ours and a new one of the source replaces it. */
    struct listed *superseded;
    size_t foreign_count, stale_count; /* of the other destination versions without a match */
    size_t pending_count;              /* versions to copy or delete; SIZE_MAX until known */
};

static enum err confirm(void *context, const struct listed *version, struct listed *copy,
                        bool *out_same)
{
    struct round *round = context;
    /* A final run also finds a version that was rewritten with the same data in the same second. */
    *out_same = !round->import->final && strcmp(version->etag, copy->etag) == 0;
    if (*out_same)
        return OK;
    TRY(origin_read(round->io, round->worker, copy));
    *out_same = origin_names(copy, version);
    return OK;
}

static enum err classify(struct round *round)
{
    bool adds_null = false;
    for (size_t i = round->first_new; i < round->source->count; i++)
        adds_null = adds_null || listed_is_null(&round->source->versions[i]);
    for (size_t i = 0; i < round->destination->count; i++) {
        struct listed *copy = &round->destination->versions[i];
        if (copy->match != NULL)
            continue;
        TRY(origin_read(round->io, round->worker, copy));
        if (!origin_is_ours(round->import, copy))
            round->foreign_count++;
        else if (adds_null && listed_is_null(copy))
            round->superseded = copy;
        else
            round->stale_count++;
    }
    return OK;
}

/* The conditions keep a null version that somebody has written since the listing. */
static enum err delete_copy(struct round *round, const struct listed *copy)
{
    struct worker *worker = round->worker;
    if (round->import->dry_run)
        return OK;
    char modified[S3_DATE_HTTP_CHARS + 1];
    s3_date_format_http(copy->modified_ms, modified);
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    bytes_append_format(&headers, "x-amz-if-match-last-modified-time: %s\r\n", modified);
    if (!copy->is_marker)
        bytes_append_format(&headers, "if-match: \"%s\"\r\n", copy->etag);
    AUTO_STRING query = properties_query(worker, &worker->destination, copy, NULL);
    return worker_call(round->io, worker, &worker->destination,
                       (struct remote_request){.method = "DELETE",
                                               .key = copy->key,
                                               .query = query,
                                               .headers = bytes_slice(&headers)});
}

static enum err verify(struct round *round, const struct listed *version, const struct listed *copy)
{
    enum err err = version_compare(round->io, round->worker, version, copy);
    if (err == ERR_LOCKED)
        JOB_NOTE(round->worker->job, FINDING_DIFFERS, round->key, "cannot verify version %s: %s",
                 version->id, round->worker->cause);
    round->import->report.verified += err == OK;
    return err == ERR_LOCKED ? OK : err;
}

/* The ETag of a copy is computed from its data, so it differs if 0.11.0 has misread the drives. */
static bool may_be_misread(const struct round *round, const struct listed *version)
{
    return drives_of(&round->import->source) != NULL && round->import->final &&
           strcmp(version->etag, version->match->etag) != 0 &&
           import_origin_is_unjudged(slice_of_text(version->match->origin));
}

static enum err check_present(struct round *round)
{
    for (size_t i = 0; i < round->first_new; i++) {
        const struct listed *version = &round->source->versions[i];
        if (version->match == NULL || version->is_marker)
            continue;
        if (round->import->final)
            TRY(properties_update(round->io, round->worker, version, version->match));
        if (round->import->verify || may_be_misread(round, version))
            TRY(verify(round, version, version->match));
    }
    return OK;
}

/* `copied` counts the versions written, also if a later one fails. */
static enum err append_new(struct round *round, size_t *copied)
{
    struct import_report *report = &round->import->report;
    const struct history *destination = round->destination;
    const struct listed *latest =
        destination->count > 0 ? &destination->versions[destination->count - 1] : NULL;
    AUTO_VALUE(listed) written = {0};
    for (size_t i = round->first_new; i < round->source->count; i++) {
        const struct listed *version = &round->source->versions[i];
        /* The write itself replaces a null version only if that is the latest. */
        if (listed_is_null(version) && round->superseded != NULL && round->superseded != latest)
            TRY(delete_copy(round, round->superseded));
        struct listed copy = {0};
        enum err err = round->import->dry_run
                           ? properties_preview(round->io, round->worker, version)
                           : version_copy(round->io, round->worker, version, latest, &copy);
        if (err == ERR_LOCKED) {
            JOB_NOTE(round->worker->job, FINDING_SKIPPED, round->key, "cannot copy version %s: %s",
                     version->id, round->worker->cause);
            continue;
        }
        TRY(err);
        ++*copied;
        report->copied++;
        report->bytes += version->bytes;
        report->large += version->bytes > META_INLINE_BYTES_MAX;
        if (round->import->dry_run)
            continue;
        listed_deinit(&written);
        written = copy;
        latest = &written;
        if (round->import->verify && !version->is_marker)
            TRY(verify(round, version, &written));
    }
    return OK;
}

static enum err delete_stale(struct round *round)
{
    bool is_uncertain = round->worker->job->hides_versioning;
    bool deletes = round->import->delete && !is_uncertain;
    const char *advice = is_uncertain ? "it is kept even with --delete, because the source does "
                                        "not respond to GetBucketVersioning"
                                      : "--delete removes it";
    for (size_t i = 0; i < round->destination->count; i++) {
        const struct listed *copy = &round->destination->versions[i];
        if (copy->match != NULL || copy == round->superseded ||
            !origin_is_ours(round->import, copy))
            continue;
        enum err err = deletes ? delete_copy(round, copy) : OK;
        if (err != ERR_INVALID) /* a refusal, usually because of a lock */
            TRY(err);
        if (deletes && err == OK)
            round->import->report.deleted++;
        else
            JOB_NOTE(round->worker->job, FINDING_DIFFERS, round->key,
                     "%s %s is no longer at the source; %s",
                     copy->is_marker ? "delete marker" : "version", copy->id,
                     err == OK ? advice : round->worker->cause);
    }
    return OK;
}

/* Count and report the source versions that are older than the destination's newest import. */
static size_t count_present(struct round *round)
{
    size_t count = 0;
    for (size_t i = 0; i < round->first_new; i++) {
        const struct listed *version = &round->source->versions[i];
        if (version->match != NULL)
            count++;
        else
            JOB_NOTE(round->worker->job, FINDING_SKIPPED, round->key,
                     "version %s is missing, and cannot be inserted below newer versions; once the "
                     "source can send it, delete the key's versions at the destination and import "
                     "again",
                     version->id);
    }
    return count;
}

/* Whether an earlier run has copied a version with an id. Valid after classify. */
static bool has_imported_history(const struct round *round)
{
    for (size_t i = 0; i < round->destination->count; i++) {
        const struct listed *copy = &round->destination->versions[i];
        if (!listed_is_null(copy) && (copy->match != NULL || origin_is_ours(round->import, copy)))
            return true;
    }
    return false;
}

/* Whether the response to a HEAD describes `copy`. The ETag of an SSE-KMS object tells nothing. */
static bool describes(const struct remote *remote, const struct listed *copy)
{
    uint64_t ms = 0, bytes = 0;
    bool is_opaque = slice_starts_with(remote_header(remote, "x-amz-server-side-encryption"),
                                       SLICE_LITERAL("aws:kms"));
    return !copy->is_marker && s3_date_parse_http(remote_header(remote, "Last-Modified"), &ms) &&
           ms / 1000 == copy->modified_ms / 1000 &&
           text_parse_u64(remote_header(remote, "Content-Length"), UINT64_MAX, &bytes) == OK &&
           bytes == copy->bytes &&
           (is_opaque ||
            slice_equal_text(listed_unquote(remote_header(remote, "ETag")), copy->etag));
}

/* A listing does not prove that a version is gone: MinIO omits photo/thumb while the object photo
 * exists. If the source serves a version that it does not list, the key is reported and left alone.
 */
static enum err check_listed(struct round *round, bool *out_is_listed)
{
    struct worker *worker = round->worker;
    struct remote *remote = &worker->source;
    enum err err = worker_call(round->io, worker, remote,
                               (struct remote_request){.method = "HEAD", .key = round->key});
    if (err != OK && err != ERR_NOT_FOUND && !remote_needs_customer_key(remote))
        return err;
    bool is_marker = slice_equal_text(remote_header(remote, "x-amz-delete-marker"), "true");
    struct slice id = remote_header(remote, "x-amz-version-id");
    /* A listing without versions shows no delete markers. */
    *out_is_listed = err == ERR_NOT_FOUND && !(is_marker && worker->job->versioned);
    for (size_t i = 0; i < round->source->count; i++) {
        if (id.bytes == 0 || !worker->job->versioned ||
            slice_equal_text(id, round->source->versions[i].id))
            *out_is_listed = true;
    }
    if (*out_is_listed)
        return OK;
    if (round->number < 2) /* it may have been written since the listing */
        return remote_fail(remote, ERR_STALE, "the source's listing lacks its current version");
    const struct listed *copy = &round->destination->versions[round->destination->count - 1];
    bool is_current = is_marker ? copy->is_marker : describes(remote, copy);
    JOB_NOTE(worker->job, is_current ? FINDING_DIFFERS : FINDING_SKIPPED, round->key,
             "the source has the key but does not list it, so the earlier copy is kept; %s",
             is_current ? "its current version is unchanged"
                        : "it has changed since, so copy it with a client");
    return OK;
}

/* ERR_STALE: list the key again before acting on what the listing lacks. */
static enum err run_round(struct round *round, size_t *copied)
{
    TRY(history_match(round->source, round->destination, confirm, round, &round->first_new));
    TRY(classify(round));
    size_t new_count = round->source->count - round->first_new;
    round->pending_count = new_count + round->stale_count + (round->superseded != NULL);
    /* The listing shows the current version as a null version, which would replace a real one. */
    if (round->worker->job->hides_versioning && has_imported_history(round)) {
        JOB_NOTE(round->worker->job, FINDING_FAILED, round->key,
                 "cannot compare the versions imported earlier: the source does not respond to "
                 "GetBucketVersioning; correct that and import again");
        return OK;
    }
    if (round->stale_count > 0 && round->number == 0)
        return ERR_STALE;
    bool is_listed = true;
    if (round->stale_count > 0 && drives_of(&round->import->source) == NULL)
        TRY(check_listed(round, &is_listed));
    if (!is_listed)
        return OK;
    size_t copied_before = *copied;
    TRY(check_present(round));
    if (round->foreign_count == 0)
        TRY(append_new(round, copied));
    else if (new_count > 0)
        JOB_NOTE(round->worker->job, FINDING_SKIPPED, round->key,
                 "the destination has a version or delete marker of this key that was not imported "
                 "from %s; delete it and import again, or keep it instead of the source's",
                 round->import->source.address);
    TRY(delete_stale(round));
    size_t present = count_present(round);
    round->import->report.present += present > copied_before ? present - copied_before : 0;
    return OK;
}

/* Only a copy of the same version gets its ACL, never an object that somebody else has written. */
static enum err add_acls(struct round *round)
{
    TRY(history_match(round->source, round->destination, confirm, round, &round->first_new));
    for (size_t i = 0; i < round->first_new; i++) {
        const struct listed *version = &round->source->versions[i];
        if (version->match != NULL && !version->is_marker)
            TRY(properties_add_acl(round->io, round->worker, version, version->match));
    }
    return OK;
}

enum err key_list(struct io *io, struct worker *worker, struct remote *remote, const char *key,
                  struct history *history)
{
    const struct bucket_job *job = worker->job;
    bool is_source = remote == &worker->source;
    AUTO_VALUE(listing)
    listing = {.remote = remote,
               .bucket = is_source || job->exists ? job->name : NULL,
               .versioned = !is_source || job->versioned,
               .prefix = key};
    history_deinit(history);
    worker->cause = remote->cause;
    if (drives_of(remote->service) != NULL)
        return drive_source_history(io, remote, job->name, key, history);
    return listing_take(io, &listing, key, history);
}

static bool has_changed(enum err err)
{
    return err == ERR_PRECONDITION || err == ERR_NOT_FOUND || err == ERR_STALE;
}

void key_sync(struct io *io, struct worker *worker, const char *key, struct history *source,
              struct history *destination)
{
    size_t copied = 0, least_pending = SIZE_MAX, rounds_max = ROUNDS_MAX;
    enum err err = ERR_STALE;
    for (size_t i = 0; i < rounds_max && has_changed(err); i++) {
        struct round round = {.io = io,
                              .worker = worker,
                              .import = worker->job->import,
                              .key = key,
                              .number = i,
                              .source = source,
                              .destination = destination,
                              .pending_count = SIZE_MAX};
        /* The destination first: what it has was at the source before the source is listed. */
        err = i > 0 ? key_list(io, worker, &worker->destination, key, destination) : OK;
        if (i > 0 && err == OK)
            err = key_list(io, worker, &worker->source, key, source);
        if (err == OK)
            err = worker->job->adds_acls ? add_acls(&round) : run_round(&round, &copied);
        /* A write whose response was lost fails its condition when it is repeated, so a long
         * history can take many rounds. The minimum only falls, which bounds their number. */
        if (round.pending_count < least_pending) {
            least_pending = round.pending_count;
            rounds_max = i + ROUNDS_MAX;
        }
    }
    if (err != OK)
        JOB_NOTE(worker->job, FINDING_FAILED, key, "%s%s",
                 has_changed(err) ? "the key keeps changing; " : "", worker->cause);
}
