/* What a back end of kv/kv.h provides. The front (kv.c) checks arguments, lanes, contract K4 and
 * life times; a back end only stores. */
#pragma once
#include "gaps.h"
#include "kv/kv.h"
#include <stdatomic.h>

struct kv_operations {
    void (*close)(struct kv *kv);
    /* ERR_WOULD_BLOCK only with memory_only. Leaves *out_value as it was unless OK. */
    enum err (*get)(struct kv *kv, struct slice key, bool memory_only, struct bytes *out_value);
    struct kv_batch *(*batch_new)(struct kv *kv);
    void (*batch_free)(struct kv_batch *batch);
    void (*batch_put)(struct kv_batch *batch, struct slice key, struct slice value);
    void (*batch_delete)(struct kv_batch *batch, struct slice key);
    void (*batch_clear)(struct kv_batch *batch);
    enum err (*write)(struct kv *kv, struct kv_batch *batch);
    enum err (*flush)(struct kv *kv);
    void (*wait_for_space)(struct kv *kv, bool waits); /* NULL, with the next: it never waits */
    bool (*is_starved)(struct kv *kv);
    enum err (*checkpoint)(struct kv *kv, const char *path);
    enum err (*announce_move)(struct kv *kv, const char *path); /* NULL: it is made of files */
    enum err (*verify)(struct kv *kv);
    uint64_t (*disk_bytes)(struct kv *kv);
    uint64_t (*span_bytes)(struct kv *kv, struct slice from, struct slice to);
    enum err (*reclaim)(struct kv *kv, struct slice from, struct slice to, uint64_t spare_bytes,
                        bool *out_more);      /* NULL: deleted values take no space */
    bool (*compaction_failed)(struct kv *kv); /* NULL: never */
    bool (*is_compacting)(struct kv *kv);     /* NULL: never */
    /* NULL, all three: it has no compactions. */
    enum err (*compact_step)(struct kv *kv, uint64_t spare_bytes, bool *out_more);
    void (*resume_compactions)(struct kv *kv);
    bool (*has_garbage)(struct kv *kv);
    /* NULL, both: it keeps no deleted values. */
    void (*set_purging)(struct kv *kv, bool on);
    enum err (*purge_step)(struct kv *kv, uint64_t spare_bytes, bool *out_more);
    /* NULL, all three: it is not made of files. */
    bool (*parity_is_due)(struct kv *kv, bool keeps);
    enum err (*parity_step)(struct kv *kv, bool keeps);
    uint64_t (*repaired_sectors)(struct kv *kv);
    struct kv_snapshot *(*snapshot_new)(struct kv *kv);
    void (*snapshot_free)(struct kv_snapshot *snapshot);
    /* `from` and `to` live as long as the cursor. It steps over at most about `marks_max` marks of
     * deleted keys in one move, 0 = any number, and then is on no key with ERR_WOULD_BLOCK; a seek
     * begins anew. */
    struct kv_cursor *(*cursor_new)(struct kv *kv, struct kv_snapshot *snapshot, struct slice from,
                                    struct slice to, uint32_t marks_max);
    void (*cursor_free)(struct kv_cursor *cursor);
    void (*seek)(struct kv_cursor *cursor, struct slice key);        /* key >= from */
    void (*seek_before)(struct kv_cursor *cursor, struct slice key); /* key <= to */
    void (*next)(struct kv_cursor *cursor);
    void (*previous)(struct kv_cursor *cursor);
    bool (*valid)(const struct kv_cursor *cursor);
    enum err (*error)(const struct kv_cursor *cursor);
    struct slice (*key)(const struct kv_cursor *cursor);
    struct slice (*value)(const struct kv_cursor *cursor);
};

/* Each of these is the first member of the back end's own struct; the front fills them in. */

struct kv {
    const struct kv_operations *operations;
    struct kv_provider *sharing; /* its provider, if that limits the write buffers */
    size_t shared_cache_bytes;
    _Atomic int failure; /* the first ERR_IO or ERR_CORRUPT (K4), OK before */
    _Atomic uint64_t unflushed_bytes;
    _Atomic uint64_t delete_counts[UINT8_MAX + 1]; /* by the first byte of the key */
    _Atomic bool is_unscanned[UINT8_MAX + 1];      /* likewise */
    _Atomic bool short_of_space;
    _Atomic uint32_t users; /* batches, snapshots and iterators that must go before the store */
    struct gaps *gaps;
};

struct kv_batch {
    struct kv *kv;
    unsigned count;
    uint64_t bytes;
    struct bytes put_keys, deleted_keys; /* lists for the gaps (gaps.h) */
};

struct kv_snapshot {
    struct kv *kv;
    uint64_t point; /* of the gaps */
};

/* What an iterator moves. */
struct kv_cursor {
    struct kv *kv;
    struct slice from;
    struct slice to; /* empty = no bound */
};
