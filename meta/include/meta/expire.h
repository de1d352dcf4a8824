/* Deletions on behalf of lifecycle rules.
 *
 * The rules are evaluated on a listing, which is out of date by the time the deletion commits. A
 * request therefore carries every fact that its decision depended on, and the state machine deletes
 * only if all of them still hold (I31). */
#pragma once
#include "meta/client.h"

/* The numbers are stored: append only. */
enum expire_kind {
    EXPIRE_CURRENT = 1,     /* like a client's DELETE: a versioned bucket gets a delete marker */
    EXPIRE_NONCURRENT = 2,  /* permanently */
    EXPIRE_MARKER = 3,      /* a delete marker that is the only version of its key */
    EXPIRE_UPLOAD = 4,      /* abort a multipart upload */
    EXPIRE_IDLE_UPLOAD = 5, /* the same for inactivity */
    /* Permanently, one version of a key whose latest version takes all others with it. The latest
     * goes last, so no older one becomes current. Needs feature level 15. */
    EXPIRE_WITH_KEY = 6,
};

static inline bool expire_is_of_version(enum expire_kind kind)
{
    return kind != EXPIRE_UPLOAD && kind != EXPIRE_IDLE_UPLOAD;
}

/* Limits of `newer_min`, which bound the work of one log entry. */
enum {
    EXPIRE_NEWER_USUAL_MAX = 100, /* Amazon's; more needs feature level 15 */
    EXPIRE_NEWER_MAX = 10000,
};

struct expire_request {
    enum expire_kind kind;
    uint64_t bucket_id;
    struct slice key;
    uint64_t stamp; /* of the version; or the upload id */
    /* Of the stored lifecycle configuration, which it identifies as a version number would.
     * Zero if there is none, which only EXPIRE_IDLE_UPLOAD allows. */
    struct hash128 rules_hash;
    bool checks_tags;
    struct hash128 tags_hash; /* of the version's encoded tags; EXPIRE_WITH_KEY: the latest's */
    /* EXPIRE_NONCURRENT: the next newer version, whose creation made this one noncurrent, and the
     * number of newer noncurrent versions that must remain, 0..EXPIRE_NEWER_MAX.
     * EXPIRE_WITH_KEY: the latest version. */
    uint64_t successor_stamp;
    uint32_t newer_min;
    /* EXPIRE_IDLE_UPLOAD: it was not created or renewed, and got no part, after this time. */
    uint64_t idle_since_ms;
};

/* ERR_STALE         the bucket's lifecycle configuration has changed
 * ERR_NOT_FOUND     the version, upload or bucket is gone
 * ERR_PRECONDITION  another fact no longer holds
 * ERR_LOCKED        object lock protects the version, or it awaits replication
 * ERR_UNSUPPORTED   the feature level is too low */
enum err meta_expire(struct io *io, struct meta_client *client,
                     const struct expire_request *request);

/* The upload counts as active now, or until `until_ms` if that is later. ERR_NOT_FOUND. */
enum err meta_upload_renew(struct io *io, struct meta_client *client, uint64_t bucket_id,
                           struct slice key, uint64_t upload_id, uint64_t until_ms);
