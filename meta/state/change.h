/* What one entry reads and writes: its own writes over the store.
 *
 * An entry may read a row that it has written itself (a copy of a key onto itself, two blocks of
 * one list); the change answers such reads, with at most one operation a row. Between it and the
 * store lie the held rows of earlier entries, which wait for their batch (state.h).
 *
 * A trouble of the store (anything but a missing row) marks the change broken: the replica must
 * stop. Every other error is a verdict about the command and the same on every replica. */
#pragma once
#include "base/bytes.h"
#include "kv/kv.h"
#include "meta/events.h"
#include "meta/key_range.h"
#include "meta/prefix_rename.h"
#include "meta/range_work.h"
#include "rows.h"
#include "usage_rows.h"

struct bounds;
struct hasher;
struct prefix_locks;
struct state;

/* Buckets that the store has as open, in memory for the next entries; 0: none. Affects no verdict:
 * whoever writes such a row drops it from here. */
enum { OPEN_BUCKETS_MAX = 16, BUCKET_WORK_SLOTS = 256 };
struct open_buckets {
    uint64_t ids[OPEN_BUCKETS_MAX]; /* at id % OPEN_BUCKETS_MAX */
    enum bucket_versioning versioning[OPEN_BUCKETS_MAX];
    struct lock_default locks[OPEN_BUCKETS_MAX];
    /* Kinds of configuration, a bit each, that some bucket ever had: read by every thread, who need
     * not ask for others. */
    _Atomic uint32_t config_kinds;
    _Atomic bool any_quota;                /* likewise */
    _Atomic bool any_rename_lock;          /* likewise */
    bool knows_pack_queue, has_pack_queue; /* whether the row of TABLE_PACK_BUILD exists */
    /* No lifecycle schedule of the bucket has a later `changed_ms`. Placed like `ids`. */
    struct noted_change {
        uint64_t bucket_id, changed_ms;
    } noted[OPEN_BUCKETS_MAX];
    _Atomic uint64_t work_indexes[RANGE_WORK_KINDS];         /* state_range_work.h */
    _Atomic uint64_t bucket_work_indexes[BUCKET_WORK_SLOTS]; /* likewise */
    uint64_t cut_index; /* of the entry that has opened the last cut */
};

/* Neighbouring block ids that the store has as unwritten: nothing refers to them, and their lease
 * is not closed. Ids are used nearly in order, so one look at the store serves a whole run. Affects
 * no verdict: who writes a referrer or closes a lease clears bits, and without its bit a block is
 * looked up. */
enum { UNWRITTEN_RUN_BLOCKS = 64, UNWRITTEN_RUNS_MAX = 512 };
struct unwritten_run {
    struct block_id first; /* its sequence is a multiple of UNWRITTEN_RUN_BLOCKS */
    uint64_t bits;
};

struct change_row {
    struct slice key;
    struct slice value;
    bool deleted;
};

/* The counters of the bucket that the entry writes to (state_usage.h). */
struct change_usage {
    uint64_t bucket_id; /* 0: nothing has been reported */
    bool has_row;
    bool was_admitted; /* by an earlier entry, so no quota can refuse the change */
    struct bucket_usage before;
    struct usage_row row;
};

/* Whose referrers the entry is dropping at the moment (sharing.h). */
enum drop_mode {
    DROP_OWN,
    DROP_SHARED,  /* its own, of blocks that another group may refer to */
    DROP_FOREIGN, /* copies that a split has left behind */
};

/* A rename that takes several entries happens, for snapshots and replication, at its commit. */
struct rename_commit_point {
    uint64_t generation, site_generation;
    uint64_t wall_ms; /* not later than the commit */
};

enum { CHANGE_EVENTS_MAX = 2 * PREFIX_STEP_KEYS_MAX };

struct change {
    struct lane *lane;
    struct state *state;
    const struct change *held; /* earlier entries that the store may lack; NULL: none */
    struct open_buckets *open_buckets;
    struct unwritten_run *unwritten;         /* UNWRITTEN_RUNS_MAX */
    const struct bounds *bounds;             /* before the entry; split_rows.h */
    const struct prefix_locks *prefix_locks; /* likewise; prefix_locks.h */
    enum drop_mode drop_mode;
    enum err broken;
    bool keep;        /* the writes stand although the verdict is an error */
    bool opens_lease; /* which changes a volume's row, but nothing that the catalog needs */
    /* sorted by key; each row is one allocation */
    struct change_row **rows;
    uint32_t count, capacity;

    /* of the entry */
    uint64_t index, wall_ms, session, sequence;
    /* counters as the entry leaves them */
    struct applied_row applied;
    struct change_usage usage;
    /* state_events.h: one for each key whose versions the entry changes */
    struct noted_event {
        struct event event;
        void *key;           /* owned; the event borrows it */
        uint64_t version_ms; /* when the version was modified */
    } *events;
    unsigned event_count, event_capacity;
    const struct event_origin *origin; /* of the events; NULL: that of the command */
    /* Keys that the entry has found locked (state_rename.h); no key: none. */
    struct key_position rename_lock, prefix_lock;
    bool continues_rename; /* change_continue_rename */
    struct rename_commit_point rename_commit;
    bool mutes_events; /* they are not queued for notification targets */
    bool retains;      /* what it removes or replaces (meta/retained.h) */
    bool undoes;       /* its changes are no client's, but restore the state of a point */
    bool follows_site; /* the other site has decided its changes, so they are not sent there */
};

/* False: no bucket has this kind of configuration, nor the rows that go with it. */
static inline bool change_may_have(const struct change *change, enum bucket_config_kind kind)
{
    return (atomic_load(&change->open_buckets->config_kinds) >> kind & 1) != 0;
}
static inline void change_note_kind(struct change *change, enum bucket_config_kind kind)
{
    atomic_fetch_or(&change->open_buckets->config_kinds, 1u << kind);
}

void change_deinit(struct change *change);
/* Forget every write. */
void change_clear(struct change *change);
void change_clear_events(struct change *change);

/* ERR_NOT_FOUND, or the change is broken. Appended to *out_value. */
enum err change_get(struct change *change, const struct row_key *key, struct bytes *out_value);
/* OK or ERR_NOT_FOUND, or broken. */
enum err change_has(struct change *change, const struct row_key *key);
void change_put(struct change *change, const struct row_key *key, const struct bytes *value);
void change_delete(struct change *change, const struct row_key *key);
void change_delete_at(struct change *change, struct slice key);
/* Marks the change broken when `err` is not OK, and passes it on: for rows that do not decode. */
enum err change_check(struct change *change, enum err err);

/* True when a row of `table` is written or deleted. */
bool change_has_table(const struct change *change, enum row_table table);
/* The same for one row. */
bool change_has_row(const struct change *change, const struct row_key *key);
/* All rows, in the order of keys. */
void change_hash(const struct change *change, struct hasher *hasher);
void change_write(const struct change *change, struct kv_batch *batch);
/* Move the rows of `later` into `held`, where they replace those with the same keys. Returns the
 * bytes of the moved keys and values. */
size_t change_merge(struct change *held, struct change *later);

/* The store with all earlier entries and without the writes of the change, for code that reads it
 * directly. This writes the held rows, so it is not for the common path. Fails only if the change
 * is broken. In state_batch.c. */
enum err change_store(struct change *change, struct kv **out_kv);

/* Rows whose keys start with a prefix, in order, as the change leaves them; rows may be written
 * while scanning. */
struct change_scan {
    struct change *change;
    struct row_key prefix;
    struct row_key last; /* bytes 0: not started */
    struct kv_iterator *iterator;
    bool is_positioned;      /* late, so that change_scan_after costs no second seek */
    struct slice key, value; /* of the present row, until the next call */
    struct bytes copy;
};
void change_scan_init(struct change_scan *scan, struct change *change,
                      const struct row_key *prefix);
/* Start behind `key` instead of at the first row. */
void change_scan_after(struct change_scan *scan, const struct row_key *key);
/* False at the end and when the change broke: check change->broken. */
bool change_scan_next(struct change_scan *scan);
void change_scan_deinit(struct change_scan *scan);
/* True when there is no such row; broken otherwise false. */
bool change_empty(struct change *change, const struct row_key *prefix);
/* The last row with this prefix and a key <= `key` before the entry; writes of the change are
 * not seen. ERR_NOT_FOUND. */
enum err change_get_before(struct change *change, const struct row_key *prefix,
                           const struct row_key *key, struct row_key *out_key,
                           struct bytes *out_value);
