/* Replication of a bucket to other sites: its configuration, and the sending side. The receiving
 * side is meta/replication_receive.h, and tests/models/replication.h specifies the protocol.
 * Errors: meta/client.h.
 *
 * A link leads from a bucket to one target. The entry that changes a version also marks it pending
 * on each link that selects it (I260), so a write never waits for a target. A worker on the leader
 * of the key range sends the version's present state and reports the result. A pass over all keys
 * queues what exists already, and begins again whenever either side may have lost something.
 *
 * A range with a link issues clock stamps (STAMP_CLOCK), which are unique among sites and order
 * concurrent versions alike everywhere. */
#pragma once
#include "meta/client.h"
#include "meta/cut_stage.h"
#include "meta/key_range.h"

enum {
    REPLICATION_LINKS_MAX = 8, /* of one bucket */
    REPLICATION_RULES_MAX = 100,
    REPLICATION_REASON_BYTES_MAX = 255,
    REPLICATION_PAGE_MAX = 256,
    /* More than the clocks of two hosts of a cluster differ (cluster/clock_agreement.h). */
    REPLICATION_TOLERANCE_MS = 5000,
    /* A target refuses a change that was read this long ago, and keeps tombstones twice as long. */
    REPLICATION_WINDOW_MS = 2 * 86400 * 1000,
};

/* How far the times of a received version may be ahead. A clock that was once wrong leaves them
 * so. */
#define REPLICATION_AHEAD_MS_MAX (UINT64_C(20) * 366 * 86400 * 1000)

/* --- the configuration: BUCKET_CONFIG_REPLICATION --- */

struct replication_link {
    uint64_t id;         /* random, and not 0 */
    uint64_t resyncs;    /* a change begins a new pass */
    bool is_site;        /* it leads to the other site of a pair, and needs no versioning */
    uint64_t skipped_ms; /* deletions do not wait for failed writes from before this time */
    struct slice target; /* in the gateway's encoding */
};
/* The site link of a new bucket has no target until the standby has that bucket. */
static inline bool replication_link_is_awaited(const struct replication_link *link)
{
    return link->is_site && link->target.bytes == 0;
}
struct replication_rule {
    uint64_t link_id;
    bool is_enabled;
    struct slice prefix;
    struct slice tags;    /* encoded like a version's, which must have them all */
    bool has_existing;    /* also the versions that are older than the rule */
    bool has_markers;     /* these two apply only without `tags` */
    bool has_deletions;   /* permanent ones */
    bool skips_replicas;  /* changes that this site's clients make to replicas are not queued */
    struct slice details; /* in the gateway's encoding */
};
struct replication_config {
    uint16_t site; /* the low bits of this cluster's clock stamps: a hash of its id */
    uint32_t link_count, rule_count;
    struct replication_link links[REPLICATION_LINKS_MAX];
    struct replication_rule rules[REPLICATION_RULES_MAX]; /* of a link, the first match applies */
};

/* Store it with meta_bucket_config_replace. That fails with ERR_INVALID if a link that is not a
 * site's has a rule and the bucket's versioning is not enabled. While it has such a rule,
 * suspending versioning fails with ERR_LOCKED. Without links, nothing is appended. ERR_LIMIT. */
enum err replication_config_encode(struct bytes *out, const struct replication_config *config);
/* It borrows from `value`, which may be empty. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err replication_config_decode(struct slice value, struct replication_config *out_config);
/* Whether the configuration relies on version ids. */
bool replication_needs_versioning(const struct replication_config *config);
/* NULL: there is none. */
const struct replication_link *replication_link_find(const struct replication_config *config,
                                                     uint64_t link_id);
/* Whether the link can select any version. False for an unknown link. */
bool replication_link_has_enabled_rule(const struct replication_config *config, uint64_t link_id);
/* The enabled rule that applies to a version with this key and these tags, or NULL. */
const struct replication_rule *replication_rule_find(const struct replication_config *config,
                                                     uint64_t link_id, struct slice key,
                                                     struct slice tags);

/* While a bucket is read-only, every change of its versions fails with ERR_FENCED, except for those
 * from the other site and the ends of committed renames. It queues no notifications for them. */
enum err meta_bucket_read_only_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                   bool is_read_only);

/* --- the state of links --- */

/* A bucket at another site, as its last response has described it. Zero: not known yet. */
struct replication_peer {
    uint64_t id;          /* changes that come from it are not sent back */
    uint64_t incarnation; /* changes whenever it may have lost something, which begins a pass */
};
struct replication_backlog {
    uint64_t versions, bytes;
    uint64_t failed;    /* of those versions */
    uint64_t deletions; /* of the others: those that wait for earlier writes */
};
struct link_report {
    uint64_t id;
    uint64_t selection; /* a hash of the link's rules, as the range has them */
    uint64_t pass;      /* for meta_replication_report */
    bool is_copying;    /* the pass has not reached the last key */
    struct replication_peer peer;
    struct replication_backlog backlog; /* a range that has just split counts some twice */
    uint64_t oldest_ms; /* no pending change is older; UINT64_MAX: none is pending */
    char error[REPLICATION_REASON_BYTES_MAX + 1]; /* why nothing can be sent, or empty */
    uint64_t error_ms;                            /* since when; without one, the last contact */
    /* For the order of deletions (I267). */
    uint64_t counter;         /* of the latest item */
    uint64_t oldest_write_ms; /* as `oldest_ms`, without what is at the back or skipped */
    uint64_t unsent_deleted;  /* counts the versions that were deleted or replaced while pending */
    bool is_ahead;            /* a change is dated in the future, and counts as of time 0 */
};

/* One range's replication of a bucket. meta_range_buckets lists the buckets that have any. */
struct range_replication {
    struct bytes config;   /* as installed in the range; empty: it has no links */
    bool needs_step;       /* call meta_replication_step */
    bool orders_deletions; /* it has FEATURE_ORDERED_DELETIONS */
    uint32_t link_count;
    struct link_report links[REPLICATION_LINKS_MAX];
};
/* Frees `config`. */
void range_replication_deinit(struct range_replication *replication);
/* `replication` starts zeroed or holds an earlier result, and always needs its deinit. */
enum err meta_replication_of_range(struct io *io, struct meta_client *client, uint64_t group,
                                   uint64_t bucket_id, struct range_replication *replication);
/* A bounded step of the range's own work: advancing passes while their queues are short, dropping
 * the rows of removed links, and dropping old tombstones. */
enum err meta_replication_step(struct io *io, struct meta_client *client, uint64_t group,
                               uint64_t bucket_id);

/* A link in all ranges. */
struct link_status {
    /* Every selected change that was acknowledged earlier is at the target, or is superseded
     * (I261). 0: unknown, because of a pass, an unavailable range, or ranges that disagree about
     * the rules or the target's incarnation. */
    uint64_t up_to_ms;
    bool is_drained;        /* the same is true up to the start of the call */
    bool is_complete;       /* `sum` has everything that the target lacks */
    bool has_skipped;       /* a range is unavailable, and is missing from `sum` */
    struct link_report sum; /* with the oldest error; without `pass` and `counter` */
};
/* One for each link of `config`, which the caller has read from the root. */
enum err meta_replication_status(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 const struct replication_config *config,
                                 struct link_status out_statuses[REPLICATION_LINKS_MAX]);

/* --- queues --- */

/* What identifies a version at every site, with the fields that sites merge by their clocks. */
struct replicated_version {
    uint64_t stamp;
    bool has_id, is_marker;
    uint64_t modified_ms, renamed_ms, bytes;
    struct object_etag etag;
    struct object_lock lock;
    struct version_clocks clocks;
};
/* Copies these fields of a version or delete marker; the result borrows nothing. */
struct replicated_version replicated_version_of(const struct object *object);
struct codec;
/* Encodes or decodes every field (meta/format/codec.h). */
void codec_replicated_version(struct codec *codec, struct replicated_version *version);

/* The versions from which renames and appends have made a version, and whose stored bytes are
 * therefore the start of its own (I269). A target that has one needs only the rest. */
enum { VERSION_BASES_MAX = 2 };
struct version_bases {
    uint64_t stamp; /* of the version; they say nothing about one that has replaced it */
    uint32_t count;
    struct version_base {
        struct slice key;
        uint64_t first, last; /* stamps; only appends lead from one to the other */
    } of[VERSION_BASES_MAX];  /* under the first name and under the latest */
};
void codec_version_bases(struct codec *codec, struct version_bases *bases);

struct queue_position {
    uint64_t queued_ms, sequence;
};
/* This bit of `queued_ms` puts an item at the back of its queue, where no deletion waits for it.
 * From FEATURE_ORDERED_DELETIONS on, deletions have it, and versions that the target has
 * deleted; from FEATURE_ORDERED_MARKERS on, new delete markers too. */
#define QUEUE_BACK (UINT64_C(1) << 62)
static inline bool position_is_at_back(struct queue_position position)
{
    return position.queued_ms >= QUEUE_BACK;
}
/* With cuts, the mark of a site link has this and its first generation as `queued_ms`. */
#define QUEUE_CUT (UINT64_C(1) << 50)
static inline bool position_has_generation(struct queue_position position)
{
    return position.queued_ms >= QUEUE_CUT && !position_is_at_back(position);
}

/* Look the version up after reading its item. If it is gone, the item has changed again. */
struct replication_item {
    struct slice key;
    struct version_ref ref; /* VERSION_STAMPED or VERSION_NULL */
    uint64_t counter;       /* rises with each change */
    struct queue_position position;
    uint64_t bytes;
    bool may_exist;      /* at the target, so ask before sending its data */
    struct slice reason; /* of the last refusal; empty: it has not failed */
    bool is_deletion;
    bool is_received; /* the deletion came from another site */
    struct replicated_version deleted;
    struct version_bases bases;
    uint64_t cut;                /* for which it is sent, CUT_OFFER or CUT_NONE */
    struct change_causes causes; /* with a cut */
    bool is_early;               /* it is later than the open cut, whose number is `cut` - 1 */
    uint64_t held_stamp;         /* of the preserved row to send in place of the version, or 0 */
    uint64_t serial; /* with a cut: the range had issued this one before the item was read */
};
struct replication_page {
    uint64_t read_ms; /* just before the items were read */
    uint32_t count;
    bool truncated; /* continue after `last`; the page can be empty */
    struct queue_position last;
    struct replication_item items[REPLICATION_PAGE_MAX];
    struct bytes encoded; /* the items borrow from it */
};
/* Also frees what the items borrow. `page` may be NULL. */
void replication_page_free(struct replication_page *page);
DEFINE_AUTO(replication_page, replication_page_free)

struct queue_query {
    uint64_t bucket_id, link_id;
    /* Each link has two queues, oldest first, so that failures do not delay the others. */
    bool has_failed;
    /* Zero: from the start. A change can be queued behind it. Without `has_failed`, the back of the
     * queue is read only from {QUEUE_BACK} on. */
    struct queue_position after;
    /* If not empty: instead this key's items of both queues, the null version and then by id. */
    struct slice key;
    uint64_t from_id; /* with `key`: only the versions from this id on */
    uint32_t max;     /* 1..REPLICATION_PAGE_MAX */
};
/* One page of a link's queue in the range `group`. The items stay queued until a report. */
enum err meta_replication_queue(struct io *io, struct meta_client *client, uint64_t group,
                                const struct queue_query *query,
                                struct replication_page **out_page);
/* The same for query->key, in the range in which this client has last found that key. */
enum err meta_replication_key_queue(struct io *io, struct meta_client *client,
                                    const struct queue_query *query,
                                    struct replication_page **out_page);
/* The first failed items of the available ranges, for people. */
enum err meta_replication_failures(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                   uint64_t link_id, uint32_t max,
                                   struct replication_page **out_page);

/* With this bit, `read_ms` is when a send that still runs should end. Such a result confirms
 * nothing. */
#define RESULT_ESTIMATE (UINT64_C(1) << 60)
struct replication_result {
    struct slice key;
    struct version_ref ref;
    uint64_t counter; /* of the item */
    /* Of its page; 0 if nothing was sent because the version was gone. With a reason, QUEUE_BACK
     * says that the target has deleted the version. For an item with a cut, QUEUE_CUT plus that cut
     * confirms it, and nothing else does. */
    uint64_t read_ms;
    struct slice reason; /* empty: the target has it. Otherwise the item moves to the failed ones */
};
struct replication_report {
    uint64_t bucket_id, link_id;
    uint64_t pass;                /* as it was before the items were read, or they do not count */
    struct replication_peer peer; /* zero: no response. Without id: a new incarnation, no pass */
    struct slice error;           /* replaces that of the link */
    struct replication_result *results;
    uint32_t count; /* 0..REPLICATION_PAGE_MAX. 0 records a contact, if the link has no error */
};
/* Results for items that have changed again, or whose keys have left the group, remove nothing. */
enum err meta_replication_report(struct io *io, struct meta_client *client, uint64_t group,
                                 const struct replication_report *report);
