/* Which volume stores a block: the translation between logical and physical ids (meta/reencode.h).
 *
 * The ranges in the volume rows are the truth. TABLE_RANGE indexes them by origin, and lists the
 * stranded blocks, which are the only exceptions to them. */
#pragma once
#include "change.h"

/* Keys of TABLE_RANGE are (kind, origin, number); each value is a volume id. */
enum range_row_kind {
    RANGE_ROW_END = 1,      /* the end of the range of a committed volume that is not its origin */
    RANGE_ROW_JOB = 2,      /* the start of the range of a FILLING volume */
    RANGE_ROW_STRANDED = 3, /* the sequence of a block that stayed in the source of a job */
    RANGE_ROW_RETRY = 4, /* the volume of a retry job, until it retires; the value is its source */
};

static inline struct row_key range_key(enum range_row_kind kind, uint64_t origin, uint64_t number)
{
    return row_key_3(TABLE_RANGE, kind, origin, number);
}

/* --- reading --- */

/* The store at one point in time. */
struct range_view {
    struct lane *lane;
    struct kv *kv;
    struct kv_snapshot *snapshot; /* NULL only where nothing else writes */
    struct volume recent[2];      /* the rows read last, newest first */
};

/* The row of a volume. ERR_NOT_FOUND. */
enum err range_volume(struct range_view *view, uint64_t id, struct volume *out_volume);

/* The physical id of a block; the logical id itself if no volume holds its sequence. */
enum err range_locate(struct range_view *view, struct block_id logical,
                      struct block_id *out_physical);

/* What the records with a physical id are. */
struct range_record {
    struct block_id logical; /* equal to the physical id if the volume has no row */
    enum volume_state state; /* of the volume; 0 if it has no row */
    bool superseded;         /* another volume stores the block */
};
/* Fill *out_record for a physical id. */
enum err range_identify(struct range_view *view, struct block_id physical,
                        struct range_record *out_record);

/* The first live block that `volume` stores with a sequence >= `from`, with its physical id and
 * without `missing`. `referrers` is an iterator over TABLE_REFERRER in the same view.
 * ERR_NOT_FOUND: there is none. */
enum err range_next_live(struct range_view *view, struct kv_iterator *referrers, uint64_t volume,
                         uint64_t from, struct block_ref *out_ref);

/* The first block of the span that has a referrer, with its logical id and without `missing`. It
 * needs no volume map, so any group can answer. ERR_NOT_FOUND. */
enum err range_first_live(struct kv_iterator *referrers, struct volume_range span,
                          struct block_ref *out_ref);

/* The first stranded block of the origin, live or not, with a sequence >= `from`, and the volume
 * that has kept it. ERR_NOT_FOUND. */
enum err range_next_stranded(const struct range_view *view, uint64_t origin, uint64_t from,
                             uint64_t *out_sequence, uint64_t *out_volume);

/* --- applying --- */

/* Write the index row that a volume with this state and range needs, if any. */
void volume_range_index(struct change *change, const struct volume *volume);

/* The running job whose source is this committed volume; 0: there is none. */
enum err volume_range_find_job(struct change *change, const struct volume *source,
                               uint64_t *out_job);

/* Whether the volume stores no live block and is not the source of a job, so that it may retire. */
enum err volume_range_is_unused(struct change *change, const struct volume *volume,
                                bool *out_unused);

/* Delete the rows of TABLE_RANGE that name a volume that retires. */
enum err volume_range_forget(struct change *change, const struct volume *volume);
