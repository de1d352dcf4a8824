/* Where keys have been added since a snapshot, so that a comparison need not visit all others.
 *
 * A key that is changed or removed has a preserved row, but a new one leaves no trace outside its
 * own row. From FEATURE_ADDED_KEYS on, a range therefore begins a prefix cover whenever the
 * generation of a bucket rises. A new key goes into the last cover that is not later than its
 * generation. So the last cover that is not later than a snapshot, and those after it, cover all
 * keys that were added since (I731). A snapshot without such a cover is compared key by key. */
#pragma once
#include "apply.h"
#include "prefix_cover.h"

/* The range's generation has risen to this one. */
void added_keys_begin(struct change *change, uint64_t bucket_id, uint64_t generation);
/* `key` gets a current row of this generation, and has had none. */
enum err added_keys_note(struct change *change, uint64_t bucket_id, struct slice key,
                         uint64_t generation, const struct snapshots_row *snapshots);
/* Join the covers of snapshots that are gone to earlier ones. With NULL, drop all. */
enum err added_keys_prune(struct change *change, uint64_t bucket_id,
                          const struct snapshots_row *snapshots);

/* A cover together with the bytes that it borrows. */
struct added_keys {
    struct prefix_cover cover;
    struct bytes encoded;
};
void added_keys_deinit(struct added_keys *added);
/* Cover the keys that were added since the snapshot. `added` starts zeroed. */
enum err added_keys_read(struct lane *lane, struct state *state, struct kv_snapshot *point,
                         uint64_t bucket_id, uint64_t generation, struct added_keys *added);
