/* The record of a paired site, which is the value of SITE_ROW_FENCE, and what the two sites tell
 * each other about it. Pure functions; the layout is in docs/internals/formats/sites.md#sites. */
#pragma once
#include "gateway/replication_target.h"
#include "meta/site_fence.h"
#include "site_phase.h"

#include <jansson.h>

enum { SITE_CLUSTER_CHARS = 32 };
#define SITE_VERSION_UNKNOWN UINT64_MAX

/* The command that gave the site its present role. The numbers are stored. */
enum role_origin {
    ORIGIN_OTHER = 0,
    ORIGIN_UNANNOUNCED_PROMOTION = 1, /* the peer cannot know of it */
    ORIGIN_PROMOTION = 2,             /* the same after the first contact */
    ORIGIN_CANCEL = 3,          /* of a switch at a primary, and of a promotion at a standby */
    ORIGIN_FINAL_PROMOTION = 4, /* it could never be cancelled */
};

/* Only site_role_apply changes the fields from `phase` to `is_renewing`. */
struct site_record {
    uint64_t token; /* of the fence; changes whenever the record does */
    uint64_t pair_id, paired_ms;
    uint64_t key_id; /* as in struct site_fence */

    enum site_phase phase;
    enum role_origin origin;
    uint64_t epoch;
    uint64_t since_ms;  /* when it became the primary or the standby; only rises */
    uint64_t switch_id; /* of SITE_SWITCHING; random */
    uint64_t offer;     /* after handing over: the peer's incarnation that may take over */
    /* Incarnations of the roots: its own when it took the role, and the peer's at the last copy. */
    uint64_t own_root, peer_root;
    /* After stepping down: the version of its settings that the peer is known to have copied. */
    uint64_t copied_version;
    uint64_t reviewed_root; /* the peer's, when the last review began */
    uint64_t complete_in;   /* as in struct site_fence */
    bool is_settled;        /* the buckets agree with this record */
    bool is_renewing;       /* only the peer's address or credentials have changed since they did */

    char peer_cluster[SITE_CLUSTER_CHARS + 1];
    bool https;
    char address[256], region[64];
    uint32_t sealed_bytes;
    uint8_t sealed[REPLICATION_SEALED_BYTES_MAX]; /* the peer's key; in format 11, its root's */
};

static inline struct site_flags site_flags(const struct site_record *record)
{
    return site_phase_flags(record->phase);
}

static inline enum site_role site_role(const struct site_record *record)
{
    return site_flags(record).role;
}

/* Such a site must not tell the peer its epoch, so its promotion can be cancelled (I479). */
static inline bool site_is_unannounced(const struct site_record *record)
{
    return record->phase == PHASE_PROMOTED && record->origin == ORIGIN_UNANNOUNCED_PROMOTION;
}

/* Whether it is the standby because its promotion was cancelled. */
static inline bool site_has_cancelled(const struct site_record *record)
{
    return site_role(record) == SITE_STANDBY && record->origin == ORIGIN_CANCEL;
}

/* Whether it has yet to replace the users and settings of that promotion by the primary's. */
static inline bool site_has_cancelled_settings(const struct site_record *record)
{
    return site_has_cancelled(record) && site_flags(record).is_rejoining;
}

/* What the root and the gateways enforce in its phase. */
struct site_fence site_record_fence(const struct site_record *record);
void site_record_encode(struct bytes *out, const struct site_record *record);
/* Safe on any bytes. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err site_record_decode(struct slice value, struct site_record *out_record);
/* The peer's URL, for the caller to free. */
char *site_record_url(const struct site_record *record);
/* The peer as a target without a bucket or a CA. It borrows from the record. */
struct replication_target site_record_target(const struct site_record *record);

/* A site at one moment. */
struct site_view {
    enum site_role role;
    uint64_t epoch, since_ms, switch_id, offer;
    bool is_settled, is_forced, needs_review;
    uint64_t reviewed_root;
    bool is_complete;         /* a primary that has had all that its standby has (I288) */
    bool is_recovered;        /* a primary whose root has been recovered or restored in this role */
    uint64_t root;            /* changes with each recovery or restore of the root */
    uint64_t incarnation;     /* the same for the root and every key range */
    uint64_t now_ms;          /* just before `version` was read */
    uint64_t version;         /* of the shared settings */
    uint64_t uncopied_access; /* SITE_ROW_ACCESS_CHANGES, or 0 if the standby has confirmed them */
    uint64_t drained;         /* of a standby: the switch of which it has everything, or 0 */
    uint64_t contacts, seen_contacts; /* site_history.h */
    uint64_t level;                   /* of features; 0: a host of 0.14.0 names none */
    bool lacks_cuts;                  /* it is below format 13 */
    uint64_t generation;              /* 0 in a request, and before site_adopt_cuts */
    uint64_t buckets;                 /* SITE_ROW_BUCKETS, read before `version` */
    uint64_t unlinked;                /* SITE_ROW_UNLINKED, likewise */
    bool merges;                      /* as in struct site_cuts */
    bool lacks_point; /* for a promotion to return to. Not sent; see site_find_lack_of_point */
};
/* Fill in what follows from the record and from its root and incarnation. */
void site_view_update(struct site_view *view, const struct site_record *record);
json_t *site_view_json(const struct site_view *view);
/* Safe on any document. ERR_INVALID. */
enum err site_view_parse(const json_t *json, struct site_view *out_view);
