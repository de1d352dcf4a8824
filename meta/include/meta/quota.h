/* The exact usage of each bucket, and hard quotas on it.
 *
 * The counters change in the same batch as the rows that they count, and an entry that would raise
 * a total above its quota fails with ERR_QUOTA (I37). Buckets that existed before feature level 6
 * are counted once, in steps; until then they have neither usage nor a quota. Sizes are those that
 * clients see, so a copy counts in full. Errors beside those named: meta/client.h. */
#pragma once
#include "meta/client.h"

/* Every JSON parser represents numbers up to this one exactly. */
#define META_QUOTA_MAX (UINT64_C(1) << 53)

enum { META_BUCKET_USAGE_LIST_MAX = 1000 };

struct bucket_usage {
    uint64_t objects, object_bytes; /* current versions */
    uint64_t noncurrent_versions, noncurrent_bytes;
    uint64_t delete_markers;
    uint64_t uploads, upload_bytes; /* incomplete multipart uploads, and their parts */
};

/* What the byte quota limits. */
static inline uint64_t bucket_usage_total_bytes(const struct bucket_usage *usage)
{
    return usage->object_bytes + usage->noncurrent_bytes + usage->upload_bytes;
}

/* What the object quota limits. Delete markers are left out, so that a delete always succeeds. */
static inline uint64_t bucket_usage_total_objects(const struct bucket_usage *usage)
{
    return usage->objects + usage->noncurrent_versions;
}

/* Each limit is 1..META_QUOTA_MAX, or 0 for none. */
struct bucket_quota {
    uint64_t bytes, objects;
};

enum bucket_usage_state {
    BUCKET_USAGE_UPGRADE_PENDING, /* the cluster is below FEATURE_LEVEL_6 */
    BUCKET_USAGE_COUNTING,
    BUCKET_USAGE_READY,
    BUCKET_USAGE_UNAVAILABLE, /* in a list: one of the bucket's key ranges did not answer */
};

struct bucket_report {
    char name[META_BUCKET_NAME_BYTES_MAX + 1];
    enum bucket_usage_state state;
    struct bucket_usage usage; /* zero unless BUCKET_USAGE_READY */
    struct bucket_quota quota; /* likewise */
};

/* Linearizable for each key range. ERR_NOT_FOUND: the bucket has been deleted. */
enum err meta_bucket_usage_find(struct io *io, struct meta_client *client,
                                const struct bucket *bucket, struct bucket_report *out_report);

struct bucket_report_page {
    struct bucket_report reports[META_BUCKET_USAGE_LIST_MAX];
    uint32_t count;
    char next[META_BUCKET_NAME_BYTES_MAX + 1]; /* `after` of the next page; empty: there is none */
};
/* Accepts NULL. */
void bucket_report_page_free(struct bucket_report_page *page);
DEFINE_AUTO(bucket_report_page, bucket_report_page_free)

/* The buckets whose names follow `after`, by name. Linearizable for each bucket and range. */
enum err meta_bucket_usage_list(struct io *io, struct meta_client *client, struct slice after,
                                struct bucket_report_page **out_page);

/* Count a bounded number of rows of the buckets that have not been counted. Any host may call this
 * at any time. *out_done: all buckets are counted, and so is every future one. */
enum err meta_bucket_usage_count(struct io *io, struct meta_client *client, bool *out_done);

struct quota_change {
    uint64_t bucket_id;
    bool sets_bytes, sets_objects; /* a limit that is not set keeps its value */
    struct bucket_quota quota;
};

/* A limit may be below the current usage.
 * ERR_PRECONDITION  the bucket has not been counted yet
 * ERR_NOT_FOUND     the bucket has been deleted */
enum err meta_quota_put(struct io *io, struct meta_client *client,
                        const struct quota_change *change);

/* An object or a part that is about to be uploaded. */
struct quota_request {
    uint64_t bucket_id;
    struct slice key;
    uint64_t upload_id; /* 0: an object */
    uint32_t part_number;
    uint64_t bytes; /* at least */
};

/* ERR_QUOTA: the write would be refused if it were committed now. Reserves nothing. */
enum err meta_quota_check(struct io *io, struct meta_client *client,
                          const struct quota_request *request);
