/* Renaming or deleting all current objects under a prefix, atomically (I203, I204, I384). The open
 * files under it end with them.
 *
 * Within one key range, the caller examines the objects page by page, and an entry confirms that
 * each page is still what it saw. If the first page is the only one and no file is open,
 * its entry also renames the objects. Otherwise:
 *
 *     check   the first entry locks both prefixes. Writes to them wait, and reads continue
 *     commit  the entry of the last page reserves the quota. Nothing can refuse the rename now
 *     move    bounded steps rename the objects, and the last one unlocks. Reads wait too
 *
 * Whoever has to wait proposes steps, and so does the leader of the range, so a rename does not
 * depend on its caller. A lock that is not committed is dropped once its caller falls silent. */
#pragma once
#include "meta/rename.h"

enum {
    PREFIX_STEP_KEYS_MAX = 250, /* of a page, and of a step */
    PREFIX_LOCKS_MAX = 16,      /* of a range; further large renames wait */
    PREFIX_LOCK_IDLE_MS = 5000,
};

struct prefix_rename {
    uint64_t bucket_id;
    struct slice source, destination; /* they end with a slash, and `destination` is not inside */
    bool replaces_empty;              /* an object may exist whose key is `destination` */
    uint32_t step_keys;               /* 1..PREFIX_STEP_KEYS_MAX */
};

/* A deletion is a rename without a destination. Its source may be empty too. */
static inline bool prefix_is_deleted(const struct prefix_rename *request)
{
    return request->destination.bytes == 0;
}

/* `object` has only the bucket, key, tags, ACL, class and encryption. If `is_open`, it stands for
 * an open file that would end, and has only the first two. Otherwise `index` objects precede it;
 * after a conflict, the calls go back to an earlier index. An error ends the rename. */
typedef enum err prefix_examine_fn(struct io *io, const struct object *object, bool is_open,
                                   uint64_t index, void *context);

/* Each object is renamed as by meta_rename, after `examine` has accepted it as it then is.
 * OK: the rename is committed and visible. Nothing is changed after an error of `examine`, or:
 * ERR_NOT_FOUND: the source has no objects.
 * ERR_EXISTS: the destination has one, whose key is the prefix. ERR_NOT_EMPTY: it has others.
 * ERR_LIMIT: a key would be too long.
 * ERR_MOVED: no single range owns both prefixes; see meta_prefix_rename_across.
 * ERR_QUOTA. Other errors: meta/client.h. */
enum err meta_prefix_rename(struct io *io, struct meta_client *client,
                            const struct prefix_rename *request, prefix_examine_fn *examine,
                            void *context);

/* --- between ranges (I205) ---
 *
 * Blocks cannot pass from one range to another (I92), so the caller writes the bytes again. This is
 * a two-phase commit among the ranges that meet either prefix. Its record is the lock in the first
 * of them, the primary:
 *
 *     lock     each range, in key order, which excludes deadlocks. Writes wait, and reads continue
 *     stage    a copy of each object, in a row that no read returns and no quota counts
 *     prepare  each range. Reads wait too. The primary is last, and its entry commits
 *     install  the copies, in each range. Then the primary permits the deletion
 *     finish   each range deletes its sources and unlocks. The primary is last
 *
 * Everything after the commit changes only metadata, so anybody can do it. Before the commit, the
 * primary aborts once the caller falls silent. A range discards its copies if the primary has
 * aborted or has no lock. */

/* Write the object's bytes again for `key`, and pass them to meta_prefix_stage. */
typedef enum err prefix_copy_fn(struct io *io, const struct object *object, struct slice key,
                                uint64_t lock, void *context);

/* As meta_prefix_rename, for any bounds. From the first call of `copy` on, the caller has to call
 * meta_prefix_renew with the latest lock several times per PREFIX_LOCK_IDLE_MS. ERR_STALE_EPOCH
 * from `copy` starts the rename again, and its other errors end it without a change. */
enum err meta_prefix_rename_across(struct io *io, struct meta_client *client,
                                   const struct prefix_rename *request, prefix_examine_fn *examine,
                                   prefix_copy_fn *copy, void *context);
/* ERR_STALE_EPOCH, here and from meta_prefix_stage: the rename is no longer being staged. */
enum err meta_prefix_renew(struct io *io, struct meta_client *client,
                           const struct prefix_rename *request, uint64_t lock);
/* Open the intent that meta_rename_part needs, for a copy that has parts. */
enum err meta_prefix_begin_parts(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 struct slice key, uint64_t *out_intent);
enum err meta_prefix_stage(struct io *io, struct meta_client *client, uint64_t lock,
                           const struct rename_copy *copy);

/* --- both kinds --- */

/* Delete each object as by meta_object_delete, within a range or between ranges. `examine` can rely
 * only on the key. Open files alone are enough. Errors as for meta_prefix_rename. */
enum err meta_prefix_delete(struct io *io, struct meta_client *client,
                            const struct prefix_rename *request, prefix_examine_fn *examine,
                            void *context, uint64_t *out_count);

/* Complete the committed renames of the group, and drop its abandoned locks. ERR_BUSY: a rename is
 * still being checked or staged. */
enum err meta_prefix_renames_finish(struct io *io, struct meta_client *client, uint64_t group);
