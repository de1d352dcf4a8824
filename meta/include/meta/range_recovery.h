/* Key ranges and forced recoveries.
 *
 * The root decides which group serves a range. A group that has lost its majority is never revived:
 * the root retires it, and a successor continues under a new id, from a surviving replica, from a
 * backup or empty. A host uses a group only under a short lease, which it renews by asking the root
 * whether the group is retired (I107). A recovery of the root leaves the other groups as they are,
 * and the root adopts those that it has missed (I122).
 *
 * `root` is the client's group. Everything is called on its home reactor. Other errors:
 * meta/client.h. */
#pragma once
#include "meta/backup.h"
#include "meta/log_tail.h"
#include "meta/ranges.h"

/* --- sources --- */

enum { RANGE_SOURCE_VOTERS_MAX = 16 };

/* A replica, or with only the first three fields a section of a backup. It can seed any range whose
 * first key it contains. */
struct range_source {
    struct key_range range;      /* the keys whose rows it has */
    struct meta_position last;   /* the end of its log */
    struct meta_position stored; /* the position of its store */
    uint64_t tick_ms;            /* about when it last applied an entry */
    uint64_t replica_id;
    /* A leader lists a voter as 0 if that voter lacks entries which its log no longer has. */
    uint64_t voters[RANGE_SOURCE_VOTERS_MAX], old_voters[RANGE_SOURCE_VOTERS_MAX];
    uint32_t voter_count, old_voter_count; /* old voters: of a joint membership */
    bool is_aside;   /* it no longer runs, names no voters, and cannot become the root */
    bool is_damaged; /* aside, and `last` is the end of its intact entries or of its store */
    /* Of a recovered root that may keep rows of an adopted range: their age. Otherwise zeros. */
    struct meta_position kept_at;
};

/* The replicas on this host, including the root's. Needs no leader, and may be called during
 * meta_group_start. The caller frees the array. ERR_BUSY: some are still being opened after several
 * seconds. ERR_CLOSED: the group is stopping or fenced. The directories of unreadable ones
 * are appended to `unusable`, each with its NUL, unless that is NULL. */
enum err meta_range_sources(struct io *io, struct meta_group *root,
                            struct range_source **out_sources, uint32_t *out_count,
                            struct bytes *unusable);
/* Read the whole store of each of them that has no leader. A corrupt one stops, and is unusable
 * until the next start. */
enum err meta_range_sources_verify(struct io *io, struct meta_group *root);

struct kv_provider;
struct meta_offline_log;
/* The same for the replica with that log, while no server runs. Sets `range`, `stored` and `last`
 * of *source, the last to the end of its intact entries or to `stored` if later. ERR_CORRUPT. */
enum err meta_replica_verify(struct io *io, struct kv_provider *kv, const char *directory,
                             const struct meta_offline_log *log, struct range_source *source);

/* Whether `a` is newer than `b` for a key that both contain. A group takes its keys over from
 * groups with lower ids. */
static inline bool range_source_is_better(const struct range_source *a,
                                          const struct range_source *b)
{
    if (a->range.group != b->range.group)
        return a->range.group > b->range.group;
    return b->is_aside && !a->is_aside ? !meta_position_before(a->last, b->last)
                                       : meta_position_before(b->last, a->last);
}

/* --- recovering ranges --- */

/* Read the directory, and probe all its ranges at once for longer than an election. `out_is_down`
 * is indexed like the entries. */
enum err meta_ranges_find_down(struct io *io, struct meta_client *client,
                               struct range_directory **out_directory,
                               bool out_is_down[META_RANGES_MAX]);

enum range_order_kind { RANGE_FROM_REPLICA, RANGE_FROM_BACKUP, RANGE_FROM_NOTHING };

struct range_order {
    uint64_t group;
    enum range_order_kind kind;
    uint64_t source_group;       /* 0: the best source of that kind, to which it is then set */
    const struct log_tail *tail; /* names the source, and replaces its log; may be NULL */
    /* Results. ERR_INVALID: the group is the root, or is named twice. ERR_NOT_FOUND: the directory
     * lacks it. ERR_EXISTS: it has a leader. ERR_PRECONDITION: no such source contains its first
     * key. ERR_MISMATCH: another attempt has overtaken this one. ERR_STALE: the tail does not
     * continue its source. ERR_NO_SPACE. */
    enum err err;
    struct meta_position last; /* of the source */
    uint64_t successor;
};

struct range_backup {
    const struct meta_census *census; /* finished */
    /* Go to the first batch. Also called before the first `next`. */
    enum err (*rewind)(struct io *io, void *context);
    /* As in struct meta_restore_options. */
    enum err (*next)(struct io *io, void *context, struct bytes *out_rows, bool *out_ended);
    void *context;
};

/* Turn the recovery hold on, and replace each group by a new one whose only voter is on this host.
 * Takes some seconds plus the time to copy the sources, and sets its own deadlines. Returns the
 * first error of any order. After a failure that range may stay unavailable until the order is
 * repeated, on any host. `backup` may be NULL if no order needs it.
 *
 * If a range was splitting, or its source or a split in the source's log ends it earlier, the
 * remaining keys become a range of their own. That may be down too, so the caller looks at the
 * directory again. */
enum err meta_ranges_recover(struct io *io, struct meta_client *client, struct meta_group *root,
                             struct range_order *orders, uint32_t count,
                             const struct range_backup *backup);
/* Make only its checks, and change nothing. */
enum err meta_ranges_check_recovery(struct io *io, struct meta_client *client,
                                    struct meta_group *root, struct range_order *orders,
                                    uint32_t count);
/* Whether the drives have room to recover every key range but the root from a replica on this host,
 * and to keep `reserve_bytes` free. Needs no leader. ERR_NO_SPACE. */
enum err meta_ranges_check_room(struct io *io, struct meta_group *root, uint64_t reserve_bytes);
/* meta_ranges_recover without a backup, which also appends and carries out orders for those
 * remaining keys. An error of an order is not returned. */
enum err meta_ranges_recover_with_parts(struct io *io, struct meta_client *client,
                                        struct meta_group *root,
                                        struct range_order orders[META_RANGES_MAX],
                                        uint32_t *count);

/* --- after a recovery of the root --- */

struct range_adoption {
    uint64_t host; /* this one */
    /* Whether another host has been in contact since this one started, in any incarnation. */
    bool (*has_met)(const void *context, uint64_t host);
    const void *context;
};
/* Offer this host's groups to the root, and wait until the other reachable hosts have done so, for
 * at most a minute. A host must not serve before this has succeeded. */
enum err meta_ranges_adopt(struct io *io, struct meta_client *client, struct meta_group *root,
                           const struct range_adoption *adoption);
/* Whether the root has stopped adopting the groups that it had missed. It has by the time that any
 * node has started. */
enum err meta_ranges_are_adopted(struct io *io, struct meta_client *client, bool *out_done);

/* --- in the background --- */

/* Once all ranges are available after a recovery or an adoption, let the root drop the rows that it
 * kept as a source, and count the buckets again that span several ranges. Acts only on the host of
 * the root's leader, and may take minutes. ERR_BUSY: not yet. */
enum err meta_ranges_settle(struct io *io, struct meta_client *client, struct meta_group *root);
/* If this host knows a group that the directory lacks, bring the directory and the links into
 * agreement. Once they agree, such a group belongs to an abandoned history, and its replicas here
 * are set aside (I106). ERR_BUSY: that is not decided yet. Does not wait if there is no such
 * group. */
enum err meta_ranges_reconcile(struct io *io, struct meta_client *client, struct meta_group *root);
/* After a recovery or restore of the root: have its rows installed in all ranges again, once. */
enum err meta_ranges_reinstall(struct io *io, struct meta_client *client);
/* Whether this host knows any group besides the root. Does not wait. */
bool meta_group_has_ranges(const struct meta_group *root);
