/* The former values of users, groups, policies, access keys and the access settings of buckets.
 *
 * A standby can have objects that the primary has since deleted, and a promotion brings such
 * objects back. A request is therefore allowed only if the former values that are *in force* allow
 * it too (I471). A primary records each in the entry that replaces it, and the standby copies them.
 * A value is in force until the site's *horizon* has passed it. Errors: meta/client.h. */
#pragma once
#include "meta/client.h"

/* The horizon of a standby is the generation of a recovery point, or HORIZON_PAIRING before the
 * first. At other sites, only the values that a promotion has *held* for a review are in force. */
#define HORIZON_PAIRING UINT64_C(1)
#define HORIZON_HELD (UINT64_MAX - 1)
#define HORIZON_NONE UINT64_MAX /* nothing is held either, so no history needs to be read */

/* SITE_ROW_HORIZON */
struct access_horizon {
    uint64_t generation;
    uint64_t lowered_ms;
    uint64_t entered; /* the generation that began the last role whose values have been held */
};
struct codec;
void codec_access_horizon(struct codec *codec, struct access_horizon *horizon);
/* HORIZON_NONE if there is no row. */
enum err meta_horizon_find(struct io *io, struct meta_client *client,
                           struct access_horizon *out_horizon);
/* ERR_PRECONDITION: it is no longer `before`. */
enum err meta_horizon_replace(struct io *io, struct meta_client *client,
                              struct access_horizon before, struct access_horizon after);

/* In place of a kind of record: the settings of a bucket that decide access. */
#define ACCESS_OF_BUCKET ((enum access_kind)0)
enum { FORMER_VALUES_MAX = 16 };
/* The only record of the kind ACCESS_TENANCY that decides access (gateway/cluster_dialect.h). */
#define DIALECT_RECORD_NAME SLICE_LITERAL("policy/dialect")

/* Orders the changes of all records. Zeros precede every change. */
struct access_moment {
    uint64_t generation, index;
};
static inline bool access_moment_before(struct access_moment a, struct access_moment b)
{
    return a.generation != b.generation ? a.generation < b.generation : a.index < b.index;
}

struct former_value {
    struct access_moment replaced;
    uint64_t until;                  /* it is in force up to this horizon */
    enum bucket_config_kind setting; /* 0 unless it is one known setting of a bucket */
    bool is_unknown;                 /* so it allows nothing */
    struct slice value;              /* empty: there was none. Of a key: struct former_key */
};

/* An access record of the kind ACCESS_HISTORY. Declare it with AUTO_VALUE, and zero it. */
struct access_history {
    enum access_kind kind;
    char name[META_ACCESS_NAME_BYTES_MAX + 1];
    uint64_t changed_ms;
    uint32_t count;
    struct former_value of[FORMER_VALUES_MAX + 1]; /* oldest first; the last is room for one more */
    struct bytes stored;                           /* the values may point into it */
};
void access_history_deinit(struct access_history *history);

/* "access key", "bucket", "group", "policy", "setting", "team account" or "user". Their first
 * letters differ. */
const char *access_kind_name(enum access_kind kind);
/* The name of the record that has the history. They sort by access_kind_name. */
struct history_name {
    char text[34];
};
struct history_name access_history_name(enum access_kind kind, struct slice name);
/* The values borrow from `record`. Safe on any bytes. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err access_history_decode(struct slice record, struct access_history *history);
/* The oldest values become unknown, until the rest fit into a record. `out` is empty, and has room
 * for META_ACCESS_VALUE_BYTES_MAX. */
void access_history_encode(struct access_history *history, struct bytes *out);

/* Only the values that are in force under `horizon`, so possibly none. Read the present value
 * first: the history then has whatever that has replaced. */
enum err meta_history_find(struct io *io, struct meta_client *client, enum access_kind kind,
                           struct slice name, uint64_t horizon, struct access_history *history);

/* A key without its secret, which a new id stands for. */
struct former_key {
    uint64_t id;
    struct slice options;
};
/* Both of these borrow from their argument. The first takes the record of a key, and returns the
 * part that a history keeps. */
struct slice former_key_encode(struct slice record);
struct former_key former_key_decode(struct slice value);
