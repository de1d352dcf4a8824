/* Retained copies: what a key range keeps whenever the other site of a pair removes, hides or
 * replaces a version (I278). Errors: meta/client.h.
 *
 * They are preserved rows, like those of snapshots, but are dated by this site's clock. Every
 * moment is therefore a *recovery point*: a key has there the first copy of its current version
 * that was retained from then on, or otherwise its present one. New keys leave no copy, so a point
 * also has the keys that were created later. Read a point as the snapshot with point_generation.
 *
 * With cuts (meta/cuts.h), undo records take their place, with generations instead of times. */
#pragma once
#include "meta/client.h"
#include "meta/quota.h"

/* No snapshot has a generation this high. */
#define GENERATION_RETAINED (UINT64_C(1) << 60)
#define RETAINED_MS_MAX ((UINT64_C(1) << 43) - 1)

static inline uint64_t point_generation(uint64_t time_ms)
{
    return GENERATION_RETAINED | (time_ms < RETAINED_MS_MAX ? time_ms : RETAINED_MS_MAX);
}

/* What the stamp of a copy tells. A key lists its removed versions first, each kind by time. */
struct retained_stamp {
    bool is_removed; /* from the history of its key. Otherwise it has ceased to be current */
    uint64_t time_ms;
    uint16_t sequence; /* within the millisecond; below 1 << 15 */
    bool is_shared;    /* its data stayed in the history, so it is not counted */
};
uint64_t retained_stamp_encode(struct retained_stamp stamp);
/* False: it is not the stamp of a retained copy. */
bool retained_stamp_decode(uint64_t stamp, struct retained_stamp *out_stamp);

/* at-YYYYMMDD-HHMMSS-mmm, which takes the place of a snapshot's name in an alias. */
struct point_name {
    char text[32];
};
struct point_name point_name_of(uint64_t time_ms);
/* The milliseconds are optional. */
bool point_name_parse(struct slice name, uint64_t *out_time_ms);

/* All preserved rows, paged like versions. A delete marker that is not `is_removed` says that the
 * key had no current version. */
enum err meta_preserved_list(struct io *io, struct meta_client *client,
                             const struct list_query *query, struct list_page **out_page);

/* Put a removed version back with its id. Make a former current version current again as a new
 * one, unless the key has an equal one or one that this site's clients wrote. No bytes move, and
 * no quota applies. ERR_COMPACTED: the copy has expired. */
enum err meta_retained_restore(struct io *io, struct meta_client *client, uint64_t bucket_id,
                               struct slice key, uint64_t stamp, bool drops_acl);
/* Drop a bounded number of earlier copies in each available range. */
enum err meta_retained_expire(struct io *io, struct meta_client *client, uint64_t bucket_id,
                              uint64_t before_ms, bool *out_has_more);

enum { RETAINED_PERIODS = 48, RETAINED_COUNT_MS = 60000 /* copies are counted by the minute */ };
struct retained_usage {
    uint64_t from_ms, period_ms; /* the request */
    bool has_skipped;            /* a range is unavailable, and is missing from the rest */
    uint64_t oldest_ms;          /* 0: there is no copy */
    struct bucket_quota total;
    struct bucket_quota periods[RETAINED_PERIODS]; /* the last has no end */
};
void retained_usage_add(struct retained_usage *sum, const struct retained_usage *part);
/* Add the bucket's copies to *usage. */
enum err meta_retained_usage(struct io *io, struct meta_client *client, uint64_t bucket_id,
                             struct retained_usage *usage);

/* SITE_ROW_POINTS */
struct point_settings {
    uint64_t keep_s; /* 0: the default */
    /* Earlier points have lost copies; it rises before any is dropped. 0: the site has never had
     * anything from the other one, so it has no points. */
    uint64_t oldest_ms;
    uint64_t clock_ms;     /* follows the wall clock, but does not jump ahead with it */
    uint64_t shortened_ms; /* when 0.12.0 last dropped copies for lack of space, or 0 */
    uint64_t held_bytes;
    /* An unfinished return to a point, and `since_ms` of the role for which it holds. */
    uint64_t restore_ms, restore_role;
    uint64_t restore_stage; /* node/site/site_points.h */
};
/* Zeros if there are none. */
enum err meta_point_settings_find(struct io *io, struct meta_client *client,
                                  struct point_settings *out_settings);
/* ERR_PRECONDITION: they are no longer `before`. */
enum err meta_point_settings_replace(struct io *io, struct meta_client *client,
                                     struct point_settings before, struct point_settings after);

/* --- buckets that the other site has removed --- */

/* The name under which one is kept. It is in no client's listing, and only root can read it. */
struct hidden_name {
    char text[32];
};
struct hidden_name bucket_hidden_name(const struct bucket *bucket);
bool bucket_is_hidden(const struct bucket *bucket);
/* ERR_EXISTS: the name is taken. ERR_NOT_FOUND: the bucket is gone, or has another name. */
enum err meta_bucket_rename(struct io *io, struct meta_client *client, const struct bucket *bucket,
                            struct slice name);
