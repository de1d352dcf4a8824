/* Renaming the current version of a key within its bucket. Errors: meta/client.h, and
 * ERR_UNSUPPORTED below FEATURE_RENAME.
 *
 * The effect is that of a copy followed by a deletion, but atomic (I200): the new version has no
 * ACL and only the bucket's default retention, and a bucket with versions keeps the source behind a
 * delete marker. A bucket without versions keeps the modification time. */
#pragma once
#include "meta/client.h"

/* A range remembers a token for this much Tick time, unless it has that many newer ones. */
enum { RENAME_TOKEN_MS = 3600 * 1000, RENAME_TOKENS_MAX = 1 << 20 };

/* Makes a rename idempotent. The key range of the destination stores it. */
struct rename_token {
    bool is_set;
    struct hash128 id;         /* of the client's token, its user and the bucket */
    struct hash128 parameters; /* of the rest of the request */
};

struct rename_request {
    uint64_t bucket_id;
    struct slice source_key, key;       /* they differ */
    uint64_t source_stamp;              /* 0: whichever version is current */
    struct hash128 source_access;       /* rename_access_hash of the version that was authorized */
    struct write_conditions conditions; /* on the destination; not CONDITION_IMPORT */
    struct rename_token token;
};

/* Of everything in a version that authorization depends on. */
static inline struct hash128 rename_access_hash(struct slice tags, struct slice acl)
{
    struct hash128 both[] = {hash128_of(tags), hash128_of(acl)};
    return hash128_of(slice_of(both, sizeof both));
}

/* Rename in one entry, without moving bytes.
 * ERR_EXISTS: the token's rename was done earlier; *out_written is its result.
 * ERR_MISMATCH: the token was used with other parameters.
 * ERR_STALE: the source is gone or has changed; look it up again.
 * ERR_MOVED: the keys are in different ranges.
 * ERR_PRECONDITION and ERR_NOT_FOUND as for meta_object_put. */
enum err meta_rename(struct io *io, struct meta_client *client,
                     const struct rename_request *request, struct object_written *out_written);

/* Check only the token: ERR_EXISTS or ERR_MISMATCH as above, and OK if it is unused or not set. */
enum err meta_rename_check_token(struct io *io, struct meta_client *client,
                                 const struct rename_request *request,
                                 struct object_written *out_written);
