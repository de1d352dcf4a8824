/* See repair.h. */
#include "repair.h"

#include "base/mem.h"
#include "drive_source.h"
#include "misread.h"
#include "origin.h"
#include "properties.h"
#include "version_copy.h"

enum {
    OLDER_VERSIONS_MAX = 4,
    SNAPSHOT_PAGES_MAX = 10000,
    /* A client can well write fewer bytes that equal misread ones. */
    DISTINCTIVE_BYTES_MIN = 16,
};

static enum err is_copy_of(void *context, const struct listed *version, struct listed *copy,
                           bool *out_same)
{
    (void)context;
    *out_same = origin_names(copy, version);
    return OK;
}

static enum err match(struct io *io, struct worker *worker, struct history *source,
                      struct history *copies)
{
    size_t first_new = 0;
    for (size_t i = 0; i < copies->count; i++)
        TRY(origin_read(io, worker, &copies->versions[i]));
    return history_match(source, copies, is_copy_of, NULL, &first_new);
}

static const char *source_bucket_of(const struct worker *worker)
{
    return worker->source_bucket != NULL ? worker->source_bucket : worker->job->name;
}

static char *path_of(const struct worker *worker, const struct listed *version)
{
    return mem_format("%s/%s/%s", version->id, source_bucket_of(worker), version->key);
}

/* --- the first pass --- */

/* Adding it now could undo a deletion of its key. */
static enum err report_if_missing(struct io *io, struct worker *worker, struct listed *version)
{
    AUTO_VALUE(history) copies = {0};
    enum err err = key_list(io, worker, &worker->destination, version->key, &copies);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err; /* the bucket has been deleted */
    TRY(match(io, worker, &(struct history){.versions = version, .count = 1}, &copies));
    if (TAKE(version->match) == NULL)
        JOB_NOTE(worker->job, FINDING_SKIPPED, version->key,
                 "version %s is missing, and 0.11.0 could not read it; if it is needed, import the "
                 "drives into an empty server and copy it from there",
                 version->id);
    return OK;
}

static enum err survey_version(struct io *io, struct worker *worker, struct listed *version,
                               size_t index)
{
    struct known_etags *etags = &worker->job->import->etags;
    struct misreading misreading;
    known_etags_add_right(etags, version->etag);
    worker->cause = worker->source.cause;
    TRY(drive_source_misread(io, &worker->source, index, &misreading));
    if (misreading.was_refused)
        TRY(report_if_missing(io, worker, version));
    AUTO_STRING source = path_of(worker, version);
    if (misreading.of_whole.text[0] == '\0')
        return OK;
    known_etags_add_size(etags, version->bytes);
    known_etags_add_misread(etags, misreading.of_whole.text, source);
    if (strchr(version->etag, '-') != NULL)
        known_etags_add_misread(etags, misreading.of_parts.text, source);
    return OK;
}

/* A key that the drives cannot describe has no versions there. */
static enum err list_source(struct io *io, struct worker *worker, const char *key,
                            struct history *source)
{
    if (drives_of(worker->source.service) == NULL)
        return OK;
    worker->cause = worker->source.cause;
    enum err err = drive_source_history(io, &worker->source, source_bucket_of(worker), key, source);
    return err == ERR_LOCKED ? OK : err;
}

static enum err survey_key(struct io *io, struct worker *worker, const char *key,
                           struct history *copies)
{
    assert(copies->count == 0);
    AUTO_VALUE(history) source = {0};
    TRY(list_source(io, worker, key, &source));
    for (size_t i = 0; i < source.count; i++)
        TRY(survey_version(io, worker, &source.versions[i], i));
    return OK;
}

void repair_survey_bucket(struct io *io, struct import *import, const char *name)
{
    bucket_visit_keys(io, import, name, &import->source, survey_key);
}

/* --- with MinIO's files --- */

static void note_damaged(struct worker *worker, const struct listed *copy, const char *detail)
{
    if (worker->job->import->snapshot_of != NULL)
        detail = "this snapshot keeps the misread data; delete it, or repeat the repair after "
                 "restoring it";
    JOB_NOTE(worker->job, FINDING_DAMAGED, copy->key, "version %s: %s", copy->id, detail);
}

/* Not even a repair changes a locked version, but readers of the key need not wait for the lock. */
static void cover_locked(struct io *io, struct worker *worker, const struct listed *version,
                         const struct listed *copy)
{
    bool covers = copy->is_latest && !listed_is_null(version) &&
                  version_repair(io, worker, version, copy, REPAIR_ON_TOP) == OK;
    AUTO_STRING detail = mem_format("it is locked%s; repeat the repair when the lock has ended",
                                    covers ? ", so the right data was added as a new version" : "");
    note_damaged(worker, copy, detail);
}

/* Whether it has the ETag of data that the drives have shown to be misread. */
static bool has_misread_etag(const struct import *import, const struct listed *copy)
{
    const char *source = known_etags_find_misread(&import->etags, copy->etag);
    return source != NULL && source[0] != '\0' && copy->bytes >= DISTINCTIVE_BYTES_MIN &&
           !known_etags_is_right(&import->etags, copy->etag);
}

/* ERR_LOCKED: the drives cannot supply the data. */
static enum err replace_if_different(struct io *io, struct worker *worker,
                                     const struct listed *version, const struct listed *copy)
{
    struct import *import = worker->job->import;
    enum err err =
        strcmp(version->etag, copy->etag) == 0 ? OK : version_compare(io, worker, version, copy);
    import->report.verified += err == OK;
    if (err != ERR_MISMATCH)
        return err;
    /* With SSE-KMS the ETag is no digest, but copies that are made meanwhile inherit it. */
    if (known_etags_find_misread(&import->etags, copy->etag) == NULL) {
        AUTO_STRING source = path_of(worker, version);
        known_etags_add_misread(&import->etags, copy->etag, source);
    }
    if (import->dry_run || import->snapshot_of != NULL) {
        note_damaged(worker, copy, "it differs from MinIO's; repair it without --dry-run");
        return OK;
    }
    AUTO_VALUE(properties) properties = {0};
    TRY(properties_read_head(io, worker, &worker->destination, copy, &properties));
    if (properties.hold || properties.retain_until_ms != 0)
        cover_locked(io, worker, version, copy);
    else if (version_repair(io, worker, version, copy, REPAIR_IN_PLACE) == OK)
        JOB_NOTE(worker->job, FINDING_REPAIRED, copy->key, "version %s", copy->id);
    else
        note_damaged(worker, copy, worker->cause);
    return OK;
}

/* A version with the data of a misread one. It is written only if its key or its origin shows that
 * it stems from that version. */
static enum err replace_descendant(struct io *io, struct worker *worker, const struct listed *copy,
                                   struct slice source)
{
    AUTO_STRING id = slice_to_text(slice_take_field(&source, '/'));
    AUTO_STRING bucket = slice_to_text(slice_take_field(&source, '/'));
    AUTO_STRING key = slice_to_text(source);
    AUTO_VALUE(history) history = {0};
    worker->cause = worker->source.cause;
    TRY(drive_source_history(io, &worker->source, bucket, key, &history));
    bool is_same_key = strcmp(bucket, worker->job->name) == 0 && strcmp(key, copy->key) == 0;
    for (size_t i = 0; i < history.count; i++) {
        const struct listed *version = &history.versions[i];
        if (strcmp(version->id, id) != 0 || version->bytes != copy->bytes ||
            !(is_same_key || import_origin_is_unjudged(slice_of_text(copy->origin))))
            continue;
        worker->source_bucket = bucket;
        enum err err = replace_if_different(io, worker, version, copy);
        worker->source_bucket = worker->job->import->snapshot_of;
        return err;
    }
    AUTO_STRING detail =
        mem_format("it has the misread data of %s/%s; copy that again", bucket, key);
    note_damaged(worker, copy, detail);
    return OK;
}

/* --- without them --- */

static enum err read_first_block(struct io *io, struct worker *worker, const struct listed *copy,
                                 struct bytes *out)
{
    uint64_t bytes = copy->bytes < MISREAD_BLOCK_BYTES ? copy->bytes : MISREAD_BLOCK_BYTES;
    return version_read_range(io, worker, &worker->destination, copy, 0, bytes, out);
}

/* With versioning, MinIO's copy in place left the original as an older version. */
static enum err find_original(struct io *io, struct worker *worker, const struct history *copies,
                              const struct listed *copy, const struct listed **out_original)
{
    unsigned tried = 0;
    for (const struct listed *older = copies->versions; older < copy; older++) {
        if (older->bytes != copy->bytes || strcmp(older->etag, copy->etag) == 0 ||
            older->origin[0] == '\0' || tried++ >= OLDER_VERSIONS_MAX)
            continue;
        TRY(read_first_block(io, worker, older, &worker->piece));
        if (block_is_misread_copy(bytes_slice(&worker->copy_piece), bytes_slice(&worker->piece)))
            *out_original = older;
    }
    return OK;
}

static enum err judge_content(struct io *io, struct worker *worker, const struct history *copies,
                              const struct listed *copy)
{
    struct import_report *report = &worker->job->import->report;
    AUTO_VALUE(properties) properties = {0};
    TRY(properties_read_head(io, worker, &worker->destination, copy, &properties));
    /* Shale adds only a CRC64NVME. Any other checksum is MinIO's, and was verified. */
    enum checksum_algorithm algorithm = properties.checksum.algorithm;
    if (algorithm != CHECKSUM_NONE && algorithm != CHECKSUM_CRC64NVME && origin_is_own(copy)) {
        report->verified++;
        return OK;
    }
    const struct listed *original = NULL;
    TRY(read_first_block(io, worker, copy, &worker->copy_piece));
    TRY(find_original(io, worker, copies, copy, &original));
    struct slice block = bytes_slice(&worker->copy_piece);
    if (original != NULL)
        JOB_NOTE(worker->job, FINDING_DAMAGED, copy->key,
                 "version %s: it is a misreading of version %s; copy that onto the key", copy->id,
                 original->id);
    else if (block_is_recognized(block))
        report->plausible++;
    else if (block_is_misread_file(block))
        note_damaged(worker, copy,
                     "it looks like a misread file; check it, and restore it from a backup");
    else
        JOB_NOTE(worker->job, FINDING_UNSURE, copy->key, "version %s cannot be judged: %s",
                 copy->id,
                 drives_of(worker->source.service) != NULL
                     ? "these drives have no readable original of it"
                     : "that needs MinIO's files");
    return OK;
}

/* --- the second pass --- */

static enum err digest_prefix(struct io *io, struct worker *worker, const struct listed *copy,
                              uint64_t bytes, struct etag *out_etag)
{
    struct md5 md5;
    for (md5_init(&md5); md5.bytes < bytes; md5_update(&md5, bytes_slice(&worker->copy_piece))) {
        uint64_t rest = bytes - md5.bytes;
        TRY(version_read_range(io, worker, &worker->destination, copy, md5.bytes,
                               rest < REMOTE_PIECE_BYTES ? rest : REMOTE_PIECE_BYTES,
                               &worker->copy_piece));
    }
    *out_etag = etag_of_stream(&md5, 0);
    return OK;
}

/* The ETag by which the data may be known. A part copy or SSE-KMS has changed the listed one. */
static enum err find_etag(struct io *io, struct worker *worker, const struct listed *copy,
                          struct etag *out_etag)
{
    const struct known_etags *etags = &worker->job->import->etags;
    (void)snprintf(out_etag->text, sizeof out_etag->text, "%s", copy->etag); /* ours fit */
    bool is_candidate =
        known_etags_has_size(etags, copy->bytes) ||
        (import_origin_is_unjudged(slice_of_text(copy->origin)) && !origin_is_own(copy));
    if (!is_candidate || copy->match != NULL || copy->bytes == 0 ||
        known_etags_find_misread(etags, copy->etag) != NULL ||
        known_etags_is_right(etags, copy->etag))
        return OK;
    AUTO_VALUE(properties) properties = {0};
    enum err err = properties_read_head(io, worker, &worker->destination, copy, &properties);
    if (err != OK || (!properties.etag_is_opaque && strchr(copy->etag, '-') == NULL))
        return err == ERR_LOCKED ? OK : err; /* SSE-C */
    return digest_prefix(io, worker, copy, copy->bytes, out_etag);
}

/* Whether a client has appended to the misread version of its key, which needs no versioning. */
static enum err is_extension(struct io *io, struct worker *worker, const struct history *source,
                             const struct listed *copy, bool *out_is)
{
    const struct known_etags *etags = &worker->job->import->etags;
    uint64_t bytes = source->count == 1 ? source->versions[0].bytes : 0;
    struct etag etag;
    *out_is = false;
    if (!listed_is_null(copy) || bytes < DISTINCTIVE_BYTES_MIN || copy->bytes <= bytes ||
        !known_etags_has_size(etags, bytes))
        return OK;
    enum err err = digest_prefix(io, worker, copy, bytes, &etag);
    if (err != OK)
        return remote_needs_customer_key(&worker->destination) ? OK : err; /* it was written anew */
    *out_is = known_etags_find_misread(etags, etag.text) != NULL;
    return OK;
}

static enum err judge(struct io *io, struct worker *worker, const struct history *originals,
                      const struct history *copies, const struct listed *copy)
{
    struct import *import = worker->job->import;
    bool is_extended = false;
    TRY(is_extension(io, worker, originals, copy, &is_extended));
    if (is_extended) {
        note_damaged(worker, copy,
                     "it begins with misread data, and has been appended to; import the drives "
                     "into an empty server, and join the two");
        return OK;
    }
    struct etag etag;
    TRY(find_etag(io, worker, copy, &etag));
    const char *source = known_etags_find_misread(&import->etags, etag.text);
    /* Without parity, one object can be the misreading of another. */
    bool is_right = known_etags_is_right(&import->etags, etag.text);
    bool is_unjudged = import_origin_is_unjudged(slice_of_text(copy->origin));
    bool is_distinctive = copy->bytes >= DISTINCTIVE_BYTES_MIN && !is_right;
    bool is_misread = source != NULL && (is_unjudged || is_distinctive);
    if (copy->bytes == 0 || (!is_unjudged && !is_misread))
        return OK;
    enum err err = ERR_LOCKED;
    if (copy->match != NULL)
        err = replace_if_different(io, worker, copy->match, copy);
    else if (is_misread && is_distinctive && source[0] != '\0')
        err = replace_descendant(io, worker, copy, slice_of_text(source));
    if (err != ERR_LOCKED)
        return err;
    if (is_misread)
        note_damaged(worker, copy, "it has the ETag of misread data; restore it from a backup");
    else if (is_right)
        import->report.verified++;
    else
        return judge_content(io, worker, copies, copy);
    return OK;
}

static const struct listed *find_misread(const struct import *import, const struct history *copies)
{
    for (size_t i = 0; i < copies->count; i++) {
        const struct listed *copy = &copies->versions[i];
        if (has_misread_etag(import, copy))
            return copy;
    }
    return NULL;
}

static enum err report_moving(struct io *io, struct worker *worker, const char *key,
                              struct history *copies)
{
    (void)io;
    const struct listed *copy = find_misread(worker->job->import, copies);
    if (copy != NULL)
        JOB_NOTE(worker->job, FINDING_FAILED, key,
                 "version %s has misread data, and its key changed during the repair; run it again",
                 copy->id);
    return OK;
}

static enum err repair_key(struct io *io, struct worker *worker, const char *key,
                           struct history *copies)
{
    AUTO_VALUE(history) source = {0};
    worker->source_bucket = worker->job->import->snapshot_of;
    TRY(list_source(io, worker, key, &source));
    enum err err = match(io, worker, &source, copies);
    if (err == ERR_NOT_FOUND)
        TRY(report_moving(io, worker, key, copies));
    TRY(err);
    for (size_t i = 0; i < copies->count; i++) {
        if (judge(io, worker, &source, copies, &copies->versions[i]) != OK)
            JOB_NOTE(worker->job, FINDING_FAILED, key, "cannot check version %s: %s",
                     copies->versions[i].id, worker->cause);
    }
    return OK;
}

void repair_bucket(struct io *io, struct import *import, const char *name)
{
    bucket_visit_keys(io, import, name, &import->destination, repair_key);
    import->report.buckets_done++;
}

void repair_sweep_bucket(struct io *io, struct import *import, const char *name)
{
    /* With damage left, another run is needed anyway. */
    if (import->etags.misread != NULL && import->report.findings[FINDING_DAMAGED] == 0)
        bucket_visit_keys(io, import, name, &import->destination, report_moving);
}

/* --- snapshots --- */

/* A snapshot is judged like its bucket, but cannot be changed. */
static void check_snapshots_of(struct io *io, struct import *import, const json_t *bucket)
{
    const json_t *snapshots = json_object_get(bucket, "snapshots");
    import->snapshot_of = json_string_value(json_object_get(bucket, "bucket"));
    for (size_t i = 0; i < json_array_size(snapshots); i++) {
        const char *alias =
            json_string_value(json_object_get(json_array_get(snapshots, i), "alias"));
        if (alias != NULL)
            bucket_visit_keys(io, import, alias, &import->destination, repair_key);
    }
    import->snapshot_of = NULL;
}

static enum err check_snapshots(struct io *io, struct import *import)
{
    AUTO_STRING target = mem_format("/snapshots");
    for (unsigned count = 0; count < SNAPSHOT_PAGES_MAX; count++) {
        json_auto_t *page = NULL;
        TRY(admin_remote_call(io, import, "GET", target, NULL, &page));
        const json_t *buckets = json_object_get(page, "buckets");
        if (!json_is_array(buckets))
            return remote_fail(&import->main.destination, ERR_IO,
                               "the response does not list them; check --admin-address");
        for (size_t i = 0; i < json_array_size(buckets); i++)
            check_snapshots_of(io, import, json_array_get(buckets, i));
        const char *next = json_string_value(json_object_get(page, "next"));
        if (next == NULL)
            return OK;
        AUTO_STRING parameter = s3_call_parameter("after", next);
        mem_free(target);
        target = mem_format("/snapshots?%s", parameter);
    }
    return remote_fail(&import->main.destination, ERR_IO, "their list does not end");
}

void repair_check_snapshots(struct io *io, struct import *import)
{
    if (check_snapshots(io, import) != OK)
        import_report_note(&import->report, FINDING_UNSURE, "Shale", NULL,
                           "cannot check the snapshots: %s", import->main.destination.cause);
}
