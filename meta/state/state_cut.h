/* Cuts and undo records in the state machine (meta/cuts.h). A failure of the store breaks the
 * change. */
#pragma once
#include "state_replication.h"
#include "state_snapshot.h"

/* --- state_cut.c: the range's generation --- */

/* Before a command is applied. ERR_BUSY with RESULT_CUT_ANNOUNCED. */
enum err cut_check_command(struct change *change, const struct command *command,
                           struct result *result);
/* The root has reached this generation. */
void cut_observe(struct change *change, uint64_t generation);
/* For a change from the primary. ERR_FENCED: the range is past its cut. */
enum err cut_admit(struct change *change, uint64_t cut, bool records);

/* --- state_cut_marks.c: the marks of the site link --- */

/* Whether the cut has to send a mark. Those from before the upgrade are part of every cut. */
static inline bool position_is_due(struct queue_position position, uint64_t cut)
{
    return !position_has_generation(position) || position.queued_ms - QUEUE_CUT < cut;
}

/* The peer's incarnation in a link that has received versions before its first heartbeat. They have
 * no marks, so a promoted site must compare them with whichever bucket it then finds. */
enum { INCARNATION_UNSEEN = 2 };

/* The bucket's site link, if the range uses cuts. Otherwise NULL. */
struct link_state *cut_link(struct links *links);

/* Call one of these before any row of a version changes, and before its contents are released or
 * extended. They make its undo record and its held row. Further calls have no effect. */
enum err pending_prepare_change(struct pending *pending);
enum err version_prepare_change(struct change *change, uint64_t bucket_id, struct slice key,
                                uint64_t id);

/* Mark a change. `row` is NULL for a deletion. */
void cut_mark_change(struct pending *pending, uint64_t time_ms, const struct version_row *row,
                     bool may_exist);
/* Have a version sent, or its absence, although it has not changed. */
void cut_mark_again(struct pending *pending, uint64_t time_ms, const struct version_row *row);
/* *out_is_confirmed: the mark is gone. */
enum err cut_take_result(struct pending *pending, const struct replication_result *result,
                         bool *out_is_confirmed);
void cut_drop_held(struct pending *pending);

/* --- state_undo_record.c --- */

/* The version with this id, or the null version for 0. */
enum err version_find_by_id(struct change *change, uint64_t bucket_id, struct slice key,
                            uint64_t id, struct version *out_version, struct row_key *out_at);
/* Whether the version needs no further undo record in the present generation. */
bool undo_is_recorded(struct change *change, uint64_t bucket_id, struct slice key, uint64_t id);
/* Otherwise make one of its present state. */
enum err undo_record_version(struct change *change, uint64_t bucket_id, struct slice key,
                             uint64_t id);
/* The same for the current row of a key, or NULL, which is what an alias reads. */
void undo_record_current(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version_row *row);
/* Whether the current row of the key has a record in any generation. */
bool undo_has_key(struct change *change, uint64_t bucket_id, struct slice key);
/* Make a held row, and return its stamp. */
uint64_t held_row_add(struct change *change, uint64_t bucket_id, struct slice key,
                      const struct version_row *row);
/* Before the index row of a preserved row is deleted. */
void undo_note_drop(struct change *change, uint64_t bucket_id, const struct row_key *index);

/* --- state_undo.c --- */

/* Put a copy of the version with this stamp above the key's current version, or for 0 a delete
 * marker, unless that would change nothing for readers (I469). */
enum err version_cover(struct change *change, uint64_t bucket_id, struct slice key, uint64_t stamp);

/* --- state_cut_read.c --- */

/* With `lane` NULL, from memory or ERR_WOULD_BLOCK. The rest needs a lane. */
enum err state_applied_find(struct lane *lane, struct state *state,
                            struct applied_row *out_applied);

/* Whether an unfinished rename may yet change this key, or for an empty one some prefix of the
 * bucket, as part of the cut. */
enum err state_cut_is_renaming(struct lane *lane, struct state *state, struct key_position at,
                               uint64_t cut, bool *out_is_renaming);

/* The hashes of the keys of which a link has yet to send a version for the cut. */
enum { DUE_KEYS_MAX = 256 };
struct due_keys {
    uint32_t count; /* DUE_KEYS_MAX: there may be more */
    uint64_t hashes[DUE_KEYS_MAX];
};
enum err state_cut_due_keys(struct lane *lane, struct state *state, const struct queue_query *query,
                            uint64_t cut, struct due_keys *out_keys);

struct survey_request {
    uint64_t cut, after_bucket, now_ms;
    bool weighs;
};
struct range_survey {
    struct cut_survey cut;
    struct key_bound stale_lock; /* of a rename that seems abandoned; bucket 0: none */
};
enum err state_cut_survey(struct lane *lane, struct state *state,
                          const struct survey_request *request, struct range_survey *out_survey);
enum err state_undo_count(struct lane *lane, struct state *state,
                          const struct undo_request *request, uint32_t records_max,
                          struct undo_count *out_count);
/* See meta_undo_find. */
enum err state_undo_find(struct lane *lane, struct state *state,
                         const struct point_version *version, uint64_t *out_record);
