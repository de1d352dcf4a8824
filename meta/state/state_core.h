/* The state itself, for the files that open it, apply entries to it and write their rows. */
#pragma once
#include "bucket_cache.h"
#include "change.h"
#include "event_feed.h"
#include "prefix_locks.h"
#include "row_summaries.h"
#include "session.h"
#include "split_rows.h"
#include "state.h"
#include "state_size.h"
#include "volume_feed.h"

/* Readers take no lock, so former bounds stay allocated. There are three for each split. */
struct bounds_version {
    struct bounds bounds;
    struct bounds_version *former;
};

/* The merged rows of consecutive entries, with the index and the counters of the last one. */
struct held_batch {
    struct change rows;
    size_t bytes; /* including rows that later entries have replaced */
    bool needs_write;
};

struct state {
    struct kv *kv;
    struct applied_row applied;

    /* state_batch.c */
    struct held_batch filling, sealed;
    uint32_t batch_rows_max;     /* 0: each entry is written at once */
    bool is_store_current;       /* both batches have been written */
    pthread_mutex_t write_mutex; /* for `sealed.needs_write` and the next three */
    struct kv_batch *batch;
    struct applied_row written; /* the applied row that the store has */
    enum err write_err;

    struct sessions sessions;
    struct bucket_cache buckets;
    struct row_summaries summaries;
    struct open_buckets open_buckets;
    struct unwritten_run unwritten[UNWRITTEN_RUNS_MAX];
    struct volume_feed volume_feed;
    struct event_feed event_feed;
    struct prefix_locks prefix_locks;
    struct size_cache sizes;
    struct bytes membership;
    _Atomic uint64_t catalog_index;
    _Atomic uint64_t access_revision;        /* state_access_revision.h */
    _Atomic(struct bounds_version *) bounds; /* NULL: bounds_whole */
    bool has_releases_to_forget;             /* after the last Tick since the state was opened */
    enum err stopped; /* after a trouble of the store: its contents are not known any more */
};

/* Publish the stored bounds to readers. */
enum err state_load_bounds(struct lane *lane, struct state *state);
/* Move the rows of an applied entry into the filling batch, and write that if it is due. */
enum err state_hold(struct state *state, struct change *change);
