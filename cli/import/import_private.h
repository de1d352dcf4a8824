/* What the parts of `shale import` share.
 *
 * An import keeps no state of its own. It compares the listings of both sides key by key, and
 * appends the versions that the destination lacks. Each write stores its origin with the version,
 * and commits only if the key's latest version is the expected one (gateway/object/imported.h). An
 * interrupted, repeated or concurrent run therefore cannot duplicate or reorder versions. */
#pragma once
#include "admin_ask.h"
#include "gateway/remote.h"
#include "history.h"
#include "import_report.h"
#include "s3/checksum.h"

/* The connections and buffers of one fiber. */
struct worker {
    struct lane *lane;
    struct remote source, destination;
    struct bytes piece, copy_piece; /* object data of the source and of the destination */
    struct digest_methods *digests;
    struct bucket_job *job;
    const char *cause; /* of the last failure: one of the remotes' */
};

/* How the destination reads a policy. */
enum import_dialect { IMPORT_TO_AWS, IMPORT_TO_MINIO };

struct import {
    bool dry_run, final, verify, delete, replace_settings, opaque_etags;
    const char *kms_key; /* replaces the key of every SSE-KMS object, or NULL */
    enum import_dialect dialect;
    bool limits_legal_holds; /* some imported policy of a user or key does */
    struct service source, destination;
    char *owner; /* the destination's canonical user id */
    struct admin_run admin;
    bool has_minio_variables; /* it runs in the server that replaces MinIO */
    bool uses_ldap;           /* MinIO did, by those variables or by its stored settings */
    struct worker main;       /* lists, and copies settings */
    struct worker *workers;
    uint32_t worker_count;
    struct import_report report;
};

/* The import of one bucket. */
struct bucket_job {
    struct import *import;
    const char *name;
    bool exists;            /* at the destination; false only in a dry run */
    bool versioned;         /* at the source: enabled or suspended */
    bool hides_versioning;  /* the source did not report its state, so it may have more versions */
    bool is_unlocked;       /* the source is a MinIO whose bucket certainly has no object lock */
    bool has_locks;         /* the source's bucket has object lock */
    bool lacks_tags;        /* the source has shown that it does not support tags of objects */
    bool has_acls;          /* the source's ACLs are in effect */
    bool takes_acls;        /* the destination accepts public ACLs */
    bool lacks_block;       /* the source's public access block may not be in effect here */
    bool lacks_deny;        /* nor a Deny of its policy, which would limit public ACLs */
    uint64_t deferred_acls; /* public ones that wait for that Deny */
    bool adds_acls;         /* the second pass, which copies only those and repeats no finding */
    /* What is public must be listed: the source's account may have a public access block, which
     * cannot be read, and the bucket's own does not keep it private. */
    bool lists_public_acls, lists_public_policy;
};

/* remote_call for one of the worker's remotes, in the bucket of its job; sets worker->cause. */
static inline enum err worker_call(struct io *io, struct worker *worker, struct remote *remote,
                                   struct remote_request request)
{
    request.bucket = worker->job->name;
    enum err err = remote_call(io, remote, &request);
    if (err != OK && request.stream == NULL)
        worker->cause = remote->cause;
    return err;
}

/* Record a finding about `key`, or about the bucket if `key` is NULL. */
#define JOB_NOTE(job, kind, key, ...)                                                              \
    import_report_note(&(job)->import->report, kind, (job)->name, key, __VA_ARGS__)

/* --- bucket_copy.c --- */

/* Import one bucket. Failures become findings. */
void bucket_copy(struct io *io, struct import *import, const char *name);
/* Do only what comes before its objects, in a destination that has served no client, and remove its
 * policy there. A failure is left for bucket_copy to report. */
void bucket_copy_empty(struct io *io, struct import *import, const char *name);

/* --- bucket_settings.c --- */

/* Create the bucket and copy what its versions depend on. Fills the flags of `job`. */
enum err bucket_prepare(struct io *io, struct bucket_job *job);
/* Copy the other settings. Those that act on objects, and a policy with a Deny, are copied only in
 * a final run in which the bucket is `complete`. Clears job->lacks_deny once the policy is here. */
void bucket_finish(struct io *io, struct bucket_job *job, bool complete);
/* Copy the bucket's ACL. */
void bucket_copy_acl(struct io *io, struct bucket_job *job);

/* --- key_sync.c --- */

/* Replace `history` by the versions that `remote`, one of the worker's, has of the key. */
enum err key_list(struct io *io, struct worker *worker, struct remote *remote, const char *key,
                  struct history *history);
/* Bring one key up to date, given its versions on both sides, oldest first. The histories can be
 * replaced by newer ones. Failures become findings. */
void key_sync(struct io *io, struct worker *worker, const char *key, struct history *source,
              struct history *destination);

/* --- admin_remote.c --- */

/* A request to the destination's admin listener. On failure, import->main.cause is set.
 * body          NULL, or JSON to send.
 * out_response  NULL, or receives the response, which the caller releases.
 * ERR_INVALID: the request was refused. ERR_IO: it failed for another reason. */
enum err admin_remote_call(struct io *io, struct import *import, const char *method,
                           const char *target, const json_t *body, json_t **out_response);
