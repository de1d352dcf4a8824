/* What the root enforces for a cluster that is one of a pair of sites (node/site).
 *
 * The *shared settings* are the buckets, most of their configuration, users, groups, policies,
 * keys and notification targets. While the fence is closed, a change of them fails with ERR_FENCED
 * unless it comes from a client with the fence's token. Any command of the root with another token
 * fails too, so a worker that has been replaced changes nothing (I270). The configuration of a
 * bucket is only covered while the bucket is read-only. Errors: meta/client.h. */
#pragma once
#include "meta/client.h"

/* The ids of SETTING_SITE. The numbers are stored. */
enum site_row {
    SITE_ROW_FENCE = 0,
    SITE_ROW_VERSION = 1, /* u64, written by the root whenever a shared setting may have changed */
    SITE_ROW_PROGRESS = 2,
    SITE_ROW_REPLACED = 3,
    SITE_ROW_PEER_CA = 4,
    SITE_ROW_CONTACTS = 5, /* changes only after the other site has confirmed this one's history */
    SITE_ROW_ROLLBACK = 6, /* a random u64, drawn when it has not; outlasts the pair */
    SITE_ROW_SEARCHED = 7, /* the last of those after which the links have begun a pass */
    /* Two u64 that outlast the pair: how often users, groups, policies, keys or revoked sessions
     * have changed at this site as a primary, and how many of those changes the standby has. */
    SITE_ROW_ACCESS_CHANGES = 8,
    SITE_ROW_ACCESS_COPIED = 9,
    SITE_ROW_POINTS = 10,     /* meta/retained.h; outlasts the pair */
    SITE_ROW_CUTS = 11,       /* meta/recovery_points.h; likewise */
    SITE_ROW_BUCKETS = 12,    /* like SITE_ROW_VERSION, for what the next cut has to pass */
    SITE_ROW_UNLINKED = 13,   /* likewise, for buckets that appear without a site link */
    SITE_ROW_CUT_BUCKET = 14, /* u64: the last id of a bucket when the last cut was sealed */
    SITE_ROW_HORIZON = 15,    /* meta/access_history.h; outlasts the pair */
    /* u64: the lower of the two sites' feature levels, if that is above 14. What one site writes
     * in a later format, the other could not read. */
    SITE_ROW_LEVEL = 16,
};

enum { SITE_URL_BYTES_MAX = 264 };

struct site_fence {
    uint64_t token; /* never 0 */
    bool is_closed;
    bool is_forced;     /* promoted, and the other site has not confirmed it */
    bool has_old_users; /* a standby that has not copied them since a recovery or a step-down */
    uint64_t root;      /* meta_site_root when the site took its role */
    uint64_t key_id;    /* gateway/site_key.h; 0 below FEATURE_SITE_HISTORY */
    /* Of a primary: the incarnation in which it has had all that the standby has, or 0 (I288). */
    uint64_t complete_in;
    char primary[SITE_URL_BYTES_MAX + 1]; /* for messages; empty: a switch is in progress */
};

/* Whether a site with this meta_site_root accepts versions from the other one (I275). */
static inline bool site_fence_may_receive(const struct site_fence *fence, uint64_t root)
{
    return !fence->is_forced && !fence->has_old_users && root == fence->root;
}

/* Why the site refuses a change, and the remedy. The caller frees it. */
char *site_fence_explain(const struct site_fence *fence);

/* The value of SITE_ROW_FENCE starts with the fence. What follows belongs to node/site. */
struct codec;
void codec_site_fence(struct codec *codec, struct site_fence *fence);

/* The value of SETTING_SITE_REMOVAL. The entry that deletes a linked bucket of a primary writes it,
 * from FEATURE_SITE_HISTORY on (I272). */
struct site_removal {
    uint64_t version; /* SITE_ROW_VERSION is at least this once the bucket is gone */
    uint64_t removed_ms;
    uint64_t last_bucket_id; /* of the buckets that existed then */
};
void codec_site_removal(struct codec *codec, struct site_removal *removal);

/* A client for one reactor whose commands to the root carry `token`. It borrows `client`. */
struct meta_client *meta_client_with_token(struct meta_client *client, uint64_t token);

/* Zeros if the cluster is not paired. */
enum err meta_site_fence(struct io *io, struct meta_client *client, struct site_fence *out_fence);
/* The value of a row that holds a u64, or 0. */
enum err meta_site_number(struct io *io, struct meta_client *client, enum site_row row,
                          uint64_t *out_number);
/* meta_feature_level, or that of the other site if it is lower. It decides the format of what the
 * sites exchange. */
enum err meta_site_level(struct io *io, struct meta_client *client, uint32_t *out_level);
/* A number that changes with SITE_ROW_ROLLBACK, and with each recovery or restore of the root. */
enum err meta_site_root(struct io *io, struct meta_client *client, uint64_t *out_root);

struct site_standing {
    bool is_standby;
    /* Versions from the other site have to wait, because this site may have users that the other
     * has removed (I275). */
    bool defers_versions;
    uint64_t complete_in;
};
enum err meta_site_standing(struct io *io, struct meta_client *client,
                            struct site_standing *out_standing);

/* ERR_FENCED: the fence is closed. *out_cause then has the cause and the remedy, for the caller to
 * free. */
enum err meta_site_check_open(struct io *io, struct meta_client *client, char **out_cause);
