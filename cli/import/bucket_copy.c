/* Imports one bucket: the workers take keys from the merged listings of both sides.
 *
 * Drives yield their keys in no order. The workers then take those keys first, and afterwards the
 * destination's, of which they handle only the ones that the drives lack. */
#include "import_private.h"

#include "base/mem.h"
#include "drive_source.h"
#include "listing.h"
#include "origin.h"
#include "runtime/sync.h"

enum { UPLOAD_PAGES_MAX = 10000 };

struct scan {
    struct bucket_job job;
    struct listing source, destination;
    struct fiber_mutex mutex; /* of the listings */
    bool has_failed;
    struct key_walk *walk; /* of drives, until it has ended */
    bool was_empty;        /* the destination, when that walk began */
};

static bool must_stop(const struct import *import)
{
    return service_is_down(&import->source) || service_is_down(&import->destination);
}

/* `*out_key` is NULL at the end. */
static enum err next_key(struct io *io, struct scan *scan, char **out_key, struct history *source,
                         struct history *destination)
{
    struct worker *main = &scan->job.import->main;
    const char *theirs = NULL;
    const char *ours = NULL;
    main->cause = main->source.cause;
    TRY(listing_peek(io, &scan->source, &theirs));
    main->cause = main->destination.cause;
    TRY(listing_peek(io, &scan->destination, &ours));
    if (theirs == NULL && ours == NULL)
        return OK;
    bool is_theirs = ours == NULL || (theirs != NULL && strcmp(theirs, ours) < 0);
    *out_key = mem_format("%s", is_theirs ? theirs : ours);
    TRY(listing_take(io, &scan->destination, *out_key, destination));
    main->cause = main->source.cause;
    return listing_take(io, &scan->source, *out_key, source);
}

/* The next key of the walk, or NULL. What the walk leaves out becomes a finding. */
static enum err next_walked_key(struct io *io, struct scan *scan, char **out_key)
{
    struct worker *main = &scan->job.import->main;
    const char *key = NULL;
    main->cause = main->destination.cause;
    TRY(listing_peek(io, &scan->destination, &key)); /* the page is read once, before any write */
    scan->was_empty = key == NULL;
    main->cause = main->source.cause;
    enum err err = drive_source_next_key(io, &main->source, scan->walk, &key);
    for (; err != OK && key != NULL;
         err = drive_source_next_key(io, &main->source, scan->walk, &key))
        JOB_NOTE(&scan->job, err == ERR_IO ? FINDING_FAILED : FINDING_SKIPPED, key, "%s",
                 main->cause);
    if (key != NULL)
        *out_key = mem_format("%s", key);
    else
        key_walk_free(TAKE(scan->walk));
    return err;
}

static void sync_drive_key(struct io *io, struct worker *worker, const struct scan *scan,
                           const char *key, bool is_walked, struct history *destination)
{
    AUTO_VALUE(history) source = {0};
    enum err err = key_list(io, worker, &worker->source, key, &source);
    if (!is_walked && (err == ERR_LOCKED || source.count > 0))
        return; /* the walk has found it */
    if (err == OK && is_walked) {
        drives_of(worker->source.service)->remnant_count += drive_source_remnants(&worker->source);
        if (source.count == 0)
            return;
        if (!scan->was_empty)
            err = key_list(io, worker, &worker->destination, key, destination);
    }
    if (err == OK)
        key_sync(io, worker, key, &source, destination);
    else
        JOB_NOTE(worker->job, err == ERR_LOCKED ? FINDING_SKIPPED : FINDING_FAILED, key,
                 "cannot list its versions: %s", worker->cause);
}

static void work(struct io *io, void *argument)
{
    struct worker *worker = argument;
    struct scan *scan = CONTAINER_OF(worker->job, struct scan, job);
    while (!scan->has_failed && !must_stop(scan->job.import)) {
        AUTO_STRING key = NULL;
        AUTO_VALUE(history) source = {0};
        AUTO_VALUE(history) destination = {0};
        if (fiber_mutex_lock(io, &scan->mutex) != OK)
            continue; /* the wait timed out while the holder retries a listing */
        enum err err =
            !scan->has_failed && scan->walk != NULL ? next_walked_key(io, scan, &key) : OK;
        bool is_walked = key != NULL;
        if (!scan->has_failed && err == OK && !is_walked)
            err = next_key(io, scan, &key, &source, &destination);
        if (err != OK) {
            JOB_NOTE(&scan->job, FINDING_FAILED, NULL, "cannot list the remaining objects: %s",
                     scan->job.import->main.cause);
            scan->has_failed = true;
        }
        fiber_mutex_unlock(io, &scan->mutex);
        if (key == NULL || scan->has_failed)
            return;
        if (drives_of(worker->source.service) != NULL)
            sync_drive_key(io, worker, scan, key, is_walked, &destination);
        else
            key_sync(io, worker, key, &source, &destination);
    }
}

static void copy_objects(struct io *io, struct scan *scan)
{
    struct bucket_job *job = &scan->job;
    struct import *import = job->import;
    struct fiber_group group;
    const struct drive_source *drives = drives_of(&import->source);
    scan->walk = drives != NULL ? key_walk_new(&drives->deployment, job->name, "") : NULL;
    scan->source = (struct listing){.remote = &import->main.source,
                                    .bucket = drives == NULL ? job->name : NULL,
                                    .versioned = job->versioned};
    scan->destination = (struct listing){.remote = &import->main.destination,
                                         .bucket = job->exists ? job->name : NULL,
                                         .versioned = true};
    fiber_mutex_init(&scan->mutex);
    fiber_group_init(&group);
    for (uint32_t i = 0; i < import->worker_count; i++) {
        import->workers[i].job = job;
        if (fiber_group_spawn(io, &group, work, &import->workers[i]) != OK)
            JOB_NOTE(job, FINDING_FAILED, NULL, "cannot start a worker; lower --parallel");
    }
    fiber_group_wait(io, &group);
    if (scan->walk != NULL)
        key_walk_free(TAKE(scan->walk));
    listing_deinit(&scan->source);
    listing_deinit(&scan->destination);
}

/* With the import header, the destination aborts only an upload that an import has begun. */
static enum err abort_upload(struct io *io, struct worker *main, const xmlNode *upload)
{
    AUTO_STRING key = NULL;
    AUTO_STRING query = s3_call_parameter("uploadId", s3_reply_text(upload, "UploadId"));
    TRY(listing_decode_key(s3_reply_text(upload, "Key"), true, &key));
    struct slice headers = SLICE_LITERAL(IMPORT_ORIGIN ": abort\r\n");
    enum err err =
        worker_call(io, main, &main->destination,
                    (struct remote_request){
                        .method = "DELETE", .key = key, .query = query, .headers = headers});
    return err == ERR_PRECONDITION || err == ERR_NOT_FOUND ? OK : err;
}

static enum err abort_uploads(struct io *io, struct worker *main)
{
    AUTO_STRING position = mem_format("%s", "");
    for (unsigned page = 0; page < UPLOAD_PAGES_MAX; page++) {
        AUTO_STRING query = mem_format("uploads=&encoding-type=url%s", position);
        TRY(worker_call(io, main, &main->destination,
                        (struct remote_request){.method = "GET", .query = query}));
        AUTO_VALUE(s3_reply) reply = s3_reply_parse(bytes_slice(&main->destination.body));
        for (const xmlNode *node = s3_reply_child(reply.root, "Upload"); node != NULL;
             node = node->next) {
            if (s3_reply_is(node, "Upload"))
                TRY(abort_upload(io, main, node));
        }
        if (strcmp(s3_reply_text(reply.root, "IsTruncated"), "true") != 0)
            break;
        AUTO_STRING key = NULL;
        TRY(listing_decode_key(s3_reply_text(reply.root, "NextKeyMarker"), true, &key));
        AUTO_STRING key_marker = s3_call_parameter("key-marker", key);
        AUTO_STRING id_marker =
            s3_call_parameter("upload-id-marker", s3_reply_text(reply.root, "NextUploadIdMarker"));
        mem_free(position);
        position = mem_format("&%s&%s", key_marker, id_marker);
    }
    return OK;
}

/* A Deny in the bucket policy can limit a public ACL, so the ACL follows the policy. The policy in
 * turn follows the objects, because its Deny also applies to the import. */
static void copy_deferred_acls(struct io *io, struct scan *scan)
{
    struct bucket_job *job = &scan->job;
    if (job->lacks_deny) {
        JOB_NOTE(job, FINDING_DIFFERS, NULL,
                 "public ACLs are deferred until a run with --final has copied the bucket policy, "
                 "because its Deny can limit them");
    } else if (!job->import->dry_run) {
        job->adds_acls = true;
        copy_objects(io, scan);
        bucket_copy_acl(io, job);
        if (must_stop(job->import))
            JOB_NOTE(job, FINDING_FAILED, NULL, "cannot copy all public ACLs: a service is down");
    }
}

void bucket_copy(struct io *io, struct import *import, const char *name)
{
    struct scan scan = {.job = {.import = import, .name = name}};
    struct bucket_job *job = &scan.job;
    uint64_t failures = import->report.findings[FINDING_FAILED];
    import->main.job = job;
    if (!must_stop(import) && bucket_prepare(io, job) != OK) {
        JOB_NOTE(job, FINDING_FAILED, NULL, "cannot import the bucket: %s", import->main.cause);
        return;
    }
    copy_objects(io, &scan);
    if (must_stop(import)) {
        JOB_NOTE(job, FINDING_FAILED, NULL, "the import stopped because the %s keeps failing",
                 service_is_down(&import->source) ? "source" : "destination");
        return;
    }
    if (!import->dry_run && abort_uploads(io, &import->main) != OK)
        JOB_NOTE(job, FINDING_FAILED, NULL, "cannot abort unfinished uploads: %s",
                 import->main.cause);
    bucket_finish(io, job, import->report.findings[FINDING_FAILED] == failures);
    if (job->deferred_acls > 0)
        copy_deferred_acls(io, &scan);
    import->report.buckets_done++;
}

void bucket_copy_empty(struct io *io, struct import *import, const char *name)
{
    struct bucket_job job = {.import = import, .name = name};
    import->main.job = &job;
    /* An interrupted run may have written the policy, whose Deny would refuse this one. The bucket
     * need not exist. */
    (void)worker_call(io, &import->main, &import->main.destination,
                      (struct remote_request){.method = "DELETE", .query = "policy="});
    import->report.buckets_done += bucket_prepare(io, &job) == OK;
    import->main.job = NULL;
}
