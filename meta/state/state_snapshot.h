/* Snapshots in the state machine (meta/bucket_snapshots.h, snapshot_rows.h). A failure of the store
 * breaks the change. */
#pragma once
#include "apply.h"

/* --- state_snapshot.c: the list of a bucket, and what a range knows of it --- */

/* The row borrows from *value, and is zero if the range has none. */
enum err snapshots_read(struct change *change, uint64_t bucket_id, struct bytes *value,
                        struct snapshots_row *out_row);
/* BUCKET_CONFIG_SNAPSHOTS has just been set. ERR_INVALID: the value is malformed. */
enum err snapshots_install(struct change *change, uint64_t bucket_id, struct slice value);
/* The bucket has been closed, so nothing is preserved any longer. */
enum err snapshots_close(struct change *change, uint64_t bucket_id);
/* The bucket's list, which has room for one more snapshot. */
enum err snapshot_list_read(struct change *change, uint64_t bucket_id,
                            struct snapshot_list **out_list);
enum err snapshot_list_write(struct change *change, uint64_t bucket_id,
                             const struct snapshot_list *list);
/* Whether the bucket's list has a snapshot, complete or not, that prevents its deletion. */
enum err snapshots_keep_bucket(struct change *change, uint64_t bucket_id, bool *out_keep);
/* A recovery gives the range keys of these buckets, whose rows another range had (I253). */
void snapshots_mark_damaged(struct change *change, uint64_t first_bucket, uint64_t last_bucket);

/* Raise the range's generation to one that the root has issued, if the bucket is open (I251). */
enum err generation_raise(struct change *change, uint64_t bucket_id, uint64_t generation);
/* Of the range's writes. */
enum err generation_read(struct change *change, uint64_t bucket_id, uint64_t *out_generation);
/* The entry continues a rename, and writes as of its commit (I252). */
enum err change_continue_rename(struct change *change, uint64_t bucket_id,
                                struct rename_commit_point commit);

/* --- state_snapshot_recovery.c --- */

/* Whether the generation was issued before the recovery that began the epoch of the stamp. */
bool generation_precedes_epoch(uint64_t generation, uint64_t stamp);
/* Whether the generation can have a snapshot although the list has none. */
bool snapshot_list_may_lack(const struct snapshot_list *list, uint64_t generation);
/* Begin or end the list's uncertainty, before the root changes it. */
enum err snapshot_list_note_recovery(struct change *change, struct snapshot_list *list);
/* Turn the encoded list of a root with this stamp into what the ranges get. A snapshot that was
 * being taken before a recovery counts as complete, because a catalog may show that it was, and a
 * range that lacks it must not take it for new (I253). */
enum err snapshots_prepare_install(struct bytes *value, uint64_t stamp);
/* Merge the list of a catalog into that of an open bucket. ERR_INVALID: the value is malformed. */
enum err snapshots_merge(struct change *change, uint64_t bucket_id, struct slice value);

/* --- state_preserve.c --- */

/* For version_store: the current row changes from `before` to `after`, either of which can be NULL.
 * Preserves the former if clients can tell the difference, and sets the generation of the latter.
 * The contents of `before` must not have been released yet. */
void snapshots_note_write(struct change *change, uint64_t bucket_id, struct slice key,
                          const struct version_row *before, struct version_row *after);
/* Preserve a current row ahead of version_store, which then needs this same `current`. */
void snapshots_preserve(struct change *change, uint64_t bucket_id, struct slice key,
                        struct version_row *current);
/* copy_contents between two rows of a key. */
enum err copy_within_key(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version_row *source, const struct version_row *copy);
/* Store `row`, which is `source` with the stamp and the generation of a preserved row. Of
 * `indexed`, only the fields from `kind` on count. */
enum err preserved_add(struct change *change, uint64_t bucket_id, struct slice key,
                       const struct version_row *source, struct version_row row,
                       struct preserved_index_row indexed);
/* Delete a preserved row, and release its contents. */
enum err preserved_drop(struct change *change, uint64_t bucket_id, struct slice key,
                        const struct version_row *row);
enum err preserved_drop_indexed(struct change *change, uint64_t bucket_id,
                                const struct preserved_index_row *indexed);
/* Have the rows with from <= died < end examined, besides those of an unfinished sweep. */
enum err sweep_schedule(struct change *change, uint64_t bucket_id, uint64_t from, uint64_t end);

/* --- state_retain.c --- */

/* The first stamp from this one on that no preserved row of the key has. */
struct retained_stamp retained_stamp_free(struct change *change, uint64_t bucket_id,
                                          struct slice key, struct retained_stamp stamp);
/* If change->retains: keep a copy of a row that ceases to be current, or that is removed for good.
 * Its contents must not have been released yet. */
void retain_current(struct change *change, uint64_t bucket_id, struct slice key,
                    const struct version_row *row);
void retain_removed(struct change *change, uint64_t bucket_id, struct slice key,
                    const struct version_row *row, bool is_current);
/* No retained copy of the bucket has a lower generation. False: it has none. */
bool retained_find_first(struct change *change, uint64_t bucket_id, uint64_t *out_generation);

/* --- state_snapshot_read.c --- */

/* As meta_snapshot_diff compares them. */
bool objects_are_equal(const struct version_row *a, const struct version_row *b);

/* The row of VERSION_IN_SNAPSHOT, which borrows from *value. With `lane` NULL, ERR_WOULD_BLOCK
 * unless that is the current row. ERR_NOT_FOUND, ERR_COMPACTED. */
enum err state_snapshot_version(struct lane *lane, struct state *state, struct key_position at,
                                uint64_t generation, struct bytes *value,
                                struct version_row *out_row);
/* The rest needs a lane. The pages can end with KEY_SKIPPED. */
enum err state_snapshot_list(struct lane *lane, struct state *state, const struct list_query *query,
                             struct list_page **out_page);
enum err state_preserved_list(struct lane *lane, struct state *state,
                              const struct list_query *query, struct list_page **out_page);
enum err state_snapshot_diff(struct lane *lane, struct state *state, const struct list_query *query,
                             uint64_t compared, struct list_page **out_page);

/* One range's part of struct snapshot_usage. */
struct range_snapshots {
    bool is_sweeping;
    struct bucket_quota total;
    uint32_t count;
    struct range_snapshot {
        struct known_snapshot known;
        struct bucket_quota held;
    } *of; /* owned, also after a failure */
};
enum err state_snapshot_usage(struct lane *lane, struct state *state, uint64_t bucket_id,
                              struct range_snapshots *report);
/* Replaces the results in *usage. */
enum err state_retained_usage(struct lane *lane, struct state *state, uint64_t bucket_id,
                              struct retained_usage *usage);
