/* What the root of a site stores about cuts (meta/cuts.h): their state, and the recovery points
 * that they have left. Errors: meta/client.h. */
#pragma once
#include "meta/cuts.h"

/* SETTING_SITE_POINT. It has the changes up to and including its generation. */
struct recovery_point {
    uint64_t generation;
    uint64_t time_ms;      /* by this site's clock; the primary had sealed the cut by then */
    uint64_t completed_ms; /* likewise */
    uint64_t incarnation;  /* of this site. A recovery damages the point */
    uint64_t last_bucket_id;
    uint64_t version;     /* SITE_ROW_VERSION, before the cut */
    uint64_t swept_from;  /* the point before it when the records between them were last thinned */
    uint64_t promoted_ms; /* if it is pinned: when the next history began, by its primary's clock */
    uint64_t primary_ms;  /* if it ends a time as the primary: when that began */
    /* Its objects are safe under this horizon (meta/access_history.h). 0: either site was below
     * FEATURE_ACCESS_HISTORY. */
    uint64_t horizon;
    bool is_exact;
    bool is_pinned;
    bool begins_role; /* it is this site's own state, from before a change of roles */
    bool ends_copies; /* earlier times are read from retained copies (meta/retained.h) */
    /* A cancelled promotion has left it, so the primary never had this state. No time selects it,
     * and its name does only while it is pinned (FEATURE_DRILLS). */
    bool is_cancelled;
};

struct codec;
/* The value of its row; see docs/internals/formats/sites.md#cuts. */
void codec_recovery_point(struct codec *codec, struct recovery_point *point);

struct point_list {
    struct recovery_point *of; /* oldest first */
    uint32_t count;
};
void point_list_deinit(struct point_list *list);
/* `list` starts zeroed, and always needs its deinit. */
enum err meta_point_list(struct io *io, struct meta_client *client, struct point_list *list);
/* The last point up to this time, or NULL. A point's own time selects it even if the clock has gone
 * back since, and is the only way to select a cancelled one. */
const struct recovery_point *point_list_at(const struct point_list *list, uint64_t time_ms);
/* The first point from this index on that is not cancelled, or NULL. */
const struct recovery_point *point_list_from(const struct point_list *list, uint32_t index);
struct site_cuts;
/* Whether this site was the primary at that time, and therefore has no point of it. */
bool point_list_misses(const struct point_list *list, const struct site_cuts *cuts,
                       uint64_t time_ms);
/* ERR_NOT_FOUND. */
enum err meta_point_find(struct io *io, struct meta_client *client, uint64_t generation,
                         struct recovery_point *out_point);
/* NULL stands for no point. ERR_PRECONDITION: it is no longer `before`. */
enum err meta_point_replace(struct io *io, struct meta_client *client,
                            const struct recovery_point *before,
                            const struct recovery_point *after);

/* SETTING_SITE_DISCARD: a bucket that the primary has deleted (node/site/site_removal.h). */
enum { BUCKET_GAPS_MAX = 16 };
struct discarded_bucket {
    uint64_t time_ms; /* 0: the bucket is not discarded */
    char name[META_BUCKET_NAME_BYTES_MAX + 1];
    /* With cuts: the points that lack it, by their generations. A return ends the last gap. */
    uint32_t gap_count;
    struct bucket_gap {
        uint64_t first, last;
    } gaps[BUCKET_GAPS_MAX];
    bool is_from_drill; /* it can have the settings of a cancelled promotion; FEATURE_DRILLS */
};
/* The value of its row. Without gaps it has the layout of format 12. */
void codec_discarded_bucket(struct codec *codec, struct discarded_bucket *discarded);
/* The points from this generation on lack the bucket. Without room, the last gap grows. */
void discarded_begin_gap(struct discarded_bucket *discarded, uint64_t generation);
/* Zeros if there is none. */
enum err meta_discarded_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                             struct discarded_bucket *out_discarded);
/* Zeros remove the record. */
enum err meta_discarded_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                            struct discarded_bucket discarded);
/* Whether the bucket existed at the point. `discarded` is the bucket's record. */
bool point_has_bucket(const struct recovery_point *point, uint64_t bucket_id,
                      const struct discarded_bucket *discarded);

/* SITE_ROW_CUTS */
struct site_cuts {
    uint64_t pair_id;       /* that uses cuts, or 0 */
    uint64_t generation;    /* the highest that the site has issued or accepted */
    uint64_t copies_end_ms; /* no retained copy is later */
    bool records;           /* the ranges make undo records */
    uint64_t swept_from;    /* as in a point, for the records after the last one */

    /* The present role. Its ranges begin in the generation former.generation + 2. */
    uint64_t role_ms, incarnation;
    uint64_t superseded_ms; /* `since_ms` of the peer to which this site has last stepped down */
    bool is_standby;
    bool is_entering;             /* not every bucket is ready */
    struct recovery_point former; /* the state before it */
    bool keeps_former;            /* as a point, and no cut has completed since */
    bool merges;                  /* a primary that accepts the writes which the standby offers */
    bool has_lost;                /* it merges because it was recovered */
    bool has_exposed;             /* node/site/site_closed_buckets.h */

    /* A promotion or a return. It applies only to the role that it names. */
    struct site_return {
        uint64_t role_ms;
        uint64_t point; /* 0: nothing is undone */
        uint64_t last_bucket_id;
        bool stops_expiry; /* it disables the lifecycle rules that delete objects */
        bool merges, has_lost;
        bool keeps_writes; /* only deletions are undone */
    } wanted;

    /* The cut that a standby accepts, as the point that it will be. It can complete only if it has
     * a time. */
    struct recovery_point cut;
    uint64_t peer_history, peer_buckets; /* of that cut; see node/site/site_cuts.c */
    uint64_t offered_in; /* the history in which the standby had nothing left to offer */
};
/* Zeros if there are none. */
enum err meta_site_cuts_find(struct io *io, struct meta_client *client, struct site_cuts *out_cuts);
/* ERR_PRECONDITION: they are no longer `before`. */
enum err meta_site_cuts_replace(struct io *io, struct meta_client *client,
                                const struct site_cuts *before, const struct site_cuts *after);
