/* Snapshots of buckets: read-only views of the objects that were current at one point. Errors:
 * meta/client.h.
 *
 * Taking a snapshot begins a new generation of its bucket, whose number identifies the snapshot. It
 * has the rows that were written in an earlier generation and were not replaced in one. A key range
 * preserves a copy of such a row before it changes it (I250), so taking a snapshot reads no object.
 *
 * The root commits the generation, and then installs it in the ranges one by one. Meanwhile each
 * write carries the generation that its request has read from the root, and a range catches up
 * before it applies the write. A snapshot therefore never has a write without those that were
 * acknowledged before it began (I251). It can be read once all ranges have it.
 *
 * Read an object with VERSION_IN_SNAPSHOT, and list with `snapshot` in struct list_query. Both can
 * fail with ERR_COMPACTED: the snapshot has been deleted, or a recovery has taken this range back
 * to before it (I253). */
#pragma once
#include "meta/client.h"
#include "meta/quota.h"

enum { BUCKET_SNAPSHOTS_MAX = 1000, SNAPSHOT_NAME_BYTES_MAX = 32 };

/* The numbers are stored. */
enum snapshot_origin { SNAPSHOT_MANUAL = 0, SNAPSHOT_SCHEDULED = 1, SNAPSHOT_BEFORE_RESTORE = 2 };

struct bucket_snapshot {
    uint64_t generation;
    uint64_t created_ms;
    uint64_t locked_until_ms; /* nobody can delete it earlier; only rises */
    enum snapshot_origin origin;
    bool is_complete; /* every range had it, so its creator may have been told */
    char name[SNAPSHOT_NAME_BYTES_MAX + 1];
};

/* The value of BUCKET_CONFIG_SNAPSHOTS. One allocation. */
struct snapshot_list {
    uint64_t issued; /* any generation up to this one that is not listed has no snapshot */
    /* Except those from this one on that precede a recovery of the root (I256); 0: none. */
    uint64_t uncertain_from;
    uint32_t count;
    struct bucket_snapshot of[]; /* oldest first */
};
/* `list` may be NULL. */
void snapshot_list_free(struct snapshot_list *list);
DEFINE_AUTO(snapshot_list, snapshot_list_free)

/* --- names --- */

/* Lower-case letters, digits and hyphens, with no hyphen at either end. */
bool snapshot_name_is_valid(struct slice name);
/* NULL: there is none. */
const struct bucket_snapshot *snapshot_list_find(const struct snapshot_list *list,
                                                 struct slice name);

/* With an epoch, the name under which a former primary site saves its state. */
#define SNAPSHOT_REJOIN_PREFIX "before-epoch-"
/* Whether it has only such snapshots, and none was ever locked. Nobody has asked for them, so from
 * FEATURE_REJOIN_SNAPSHOTS on they are deleted with their bucket. */
bool snapshot_list_ends_with_bucket(const struct snapshot_list *list);

#define SNAPSHOT_ALIAS_SUFFIX "-s3alias"
struct snapshot_alias {
    char text[META_BUCKET_NAME_BYTES_MAX + 1];
};
/* BUCKET-NAME-s3alias. If that is too long for a bucket, the end of BUCKET is replaced by a hash.
 */
struct snapshot_alias snapshot_alias_of(struct slice bucket, struct slice name);

/* --- taking and deleting --- */

/* Take a snapshot with the name, origin and lock of *snapshot, and fill in the rest. It fails if a
 * range of the bucket is unavailable, and is then withdrawn. ERR_NOT_FOUND: the bucket is gone.
 * ERR_EXISTS: the name is taken. ERR_MISMATCH: a snapshot of another bucket has the same alias.
 * ERR_LIMIT: the bucket has BUCKET_SNAPSHOTS_MAX. ERR_INVALID: the name. */
enum err meta_snapshot_create(struct io *io, struct meta_client *client,
                              const struct bucket *bucket, struct bucket_snapshot *snapshot);
/* Remove a snapshot if it is not complete, for a creator that has failed. */
enum err meta_snapshot_withdraw(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                uint64_t generation);
/* The ranges then free what only this snapshot had. ERR_NOT_FOUND, ERR_LOCKED. */
enum err meta_snapshot_delete(struct io *io, struct meta_client *client, uint64_t bucket_id,
                              uint64_t generation);
/* ERR_NOT_FOUND. ERR_LOCKED: it is locked for longer already. */
enum err meta_snapshot_lock(struct io *io, struct meta_client *client, uint64_t bucket_id,
                            uint64_t generation, uint64_t until_ms);

/* Make the writes of a client from meta_client_with_origin carry the generation of this bucket.
 * Every request that changes objects needs this, with the bucket as it has looked it up. */
void meta_client_set_generation(struct meta_client *client, const struct bucket *bucket);

struct range_tasks;
/* Add the task with which the leader of each range drops the preserved rows that no snapshot needs
 * any more. `client` must outlive `tasks`. */
void meta_snapshot_sweeps_start(struct range_tasks *tasks, struct meta_client *client);

/* On the home reactor of the host that leads the root: a number that changes whenever the snapshots
 * or schedules of a bucket may have. 0: there are none, or this host does not lead. Does not
 * wait. */
uint64_t meta_snapshot_change_mark(const struct meta_group *root);

/* --- reading --- */

/* Incomplete ones too. The list is empty for an unknown bucket. */
enum err meta_snapshot_list(struct io *io, struct meta_client *client, uint64_t bucket_id,
                            struct snapshot_list **out_list);
/* The complete snapshot with this alias, and its bucket. ERR_NOT_FOUND. */
enum err meta_snapshot_resolve(struct io *io, struct meta_client *client, struct slice alias,
                               struct bucket *out_bucket, struct bucket_snapshot *out_snapshot);
/* As meta_bucket_list, but only the buckets that have a schedule or have ever had a snapshot. */
enum err meta_snapshot_buckets(struct io *io, struct meta_client *client, struct slice after,
                               uint32_t max, struct bucket_page **out_page);

/* What the ranges report about the snapshots of a list. One allocation. */
struct snapshot_usage {
    bool has_skipped; /* a range is unavailable, and is missing from the rest */
    bool is_sweeping; /* rows of deleted snapshots are still being dropped, and are counted */
    /* All preserved objects. A range that has just split counts some twice. */
    struct bucket_quota total;
    struct snapshot_state {
        /* The preserved objects that no later snapshot has. Deleting this one frees those that no
         * earlier one has either. */
        struct bucket_quota held;
        bool is_damaged; /* some range cannot read it (I253) */
    } of[];              /* in the order of the list */
};
/* `usage` may be NULL. */
void snapshot_usage_free(struct snapshot_usage *usage);
DEFINE_AUTO(snapshot_usage, snapshot_usage_free)
/* Sums over the bucket's available ranges. `list` is from meta_snapshot_list. */
enum err meta_snapshot_usage(struct io *io, struct meta_client *client, uint64_t bucket_id,
                             const struct snapshot_list *list, struct snapshot_usage **out_usage);

/* The keys that differ between query->snapshot and the snapshot with the generation `compared`, or
 * the current objects if that is 0. Objects are equal if their size, ETag, checksum, attributes,
 * tags, ACL and data key are. An entry describes the object in `compared`, or the removed one.
 * The last entry of a truncated page can be KEY_SKIPPED. The query has no delimiter. */
enum err meta_snapshot_diff(struct io *io, struct meta_client *client,
                            const struct list_query *query, uint64_t compared,
                            struct list_page **out_page);

/* Copy the object of the snapshot `generation` to its key, or delete the key if the snapshot has no
 * such object, as a client would. No bytes move. The key must be as it is in the later snapshot
 * `backup`, so that the restore can be undone and overwrites no concurrent write.
 * ERR_PRECONDITION: it is not. ERR_COMPACTED: see above. ERR_QUOTA. */
enum err meta_snapshot_restore(struct io *io, struct meta_client *client, uint64_t bucket_id,
                               struct slice key, uint64_t generation, uint64_t backup,
                               bool drops_acl);
