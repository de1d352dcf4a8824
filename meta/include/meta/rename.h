/* Renaming the current version of a key within its bucket. Errors: meta/client.h.
 *
 * The effect is that of a copy followed by a deletion, but atomic (I200): the new version has no
 * ACL and only the bucket's default retention, and a bucket with versions keeps the source behind a
 * delete marker. A bucket without versions keeps the modification time. */
#pragma once
#include "meta/client.h"

/* A range remembers a token for this much Tick time, unless it has that many newer ones. */
enum { RENAME_TOKEN_MS = 3600 * 1000, RENAME_TOKENS_MAX = 1 << 20 };

/* Makes a rename idempotent. The key range of the destination stores it with the result. The first
 * range of the bucket learns of it too, and so detects a reuse for any destination, unless it is
 * unavailable. */
struct rename_token {
    bool is_set;
    bool is_claimed;           /* the client has told the first range, or has tried to */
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

/* Of what can change without a new stamp: authorization depends on the tags and the ACL, and a
 * rename between ranges has copied the attributes before it locks the source. */
static inline struct hash128 rename_access_hash(struct slice tags, struct slice acl,
                                                struct slice attributes)
{
    struct hash128 all[] = {hash128_of(tags), hash128_of(acl), hash128_of(attributes)};
    return hash128_of(slice_of(all, sizeof all));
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

/* --- between two ranges (I201) ---
 *
 * Blocks cannot pass from one range to another (I92), so the caller writes the bytes again. An
 * intent at the destination is the record of the transaction:
 *
 *     1. destination  open the intent, and store the parts under it
 *     2. source       lock the version, if it is unchanged
 *     3. destination  if the intent is still open: write the version and a receipt. This commits
 *     4. source       delete the version
 *     5. destination  drop the receipt
 *
 * Every command, lookup and listing that meets the lock asks the destination, and then does steps 4
 * and 5 or removes the lock. A read ignores a rename that is undecided; a write soon aborts it by
 * dropping the intent. */

/* Step 1. Errors as for meta_rename, of the token and the destination. The caller renews the
 * intent, and drops it if it does not call meta_rename_commit. */
enum err meta_rename_begin(struct io *io, struct meta_client *client,
                           const struct rename_request *request, uint64_t *out_intent,
                           struct object_written *out_written);
/* As meta_part_put. ERR_STALE_EPOCH: the intent is gone. */
enum err meta_rename_part(struct io *io, struct meta_client *client, uint64_t intent,
                          uint32_t part_number, const struct object_put *put);

struct rename_copy {
    uint64_t intent;
    uint64_t modified_ms;  /* of the source */
    uint64_t source_stamp; /* only for meta_prefix_stage */
    bool source_has_id;    /* so it stays as a version, and the copy needs quota */
    bool has_parts;        /* those under the intent; `put` then has no contents */
    struct object_put put; /* without conditions and protection */
};
/* Steps 2 to 5; the request has a `source_stamp`. Errors as for meta_rename, and:
 * ERR_STALE_EPOCH: it was aborted, or the blocks are lost work.
 * ERR_OUTCOME_UNKNOWN: also if step 4 has failed, so that OK is true for the usage too. */
enum err meta_rename_commit(struct io *io, struct meta_client *client,
                            const struct rename_request *request, const struct rename_copy *copy,
                            struct object_written *out_written);

/* Do steps 4 and 5 for every receipt in the group. Continues after a failure, and returns it. */
enum err meta_renames_finish(struct io *io, struct meta_client *client, uint64_t group);
/* Have the leader of each range call that and meta_prefix_renames_finish, for the gateways that
 * have failed halfway. */
struct range_tasks;
void meta_renames_start(struct range_tasks *tasks, struct meta_client *client);
