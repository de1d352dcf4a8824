/* Replication in the state machine (meta/replication.h). The rules are those of
 * tests/models/replication.h. */
#pragma once
#include "links.h"

/* --- state_replication.c: clock stamps --- */

/* The next one. The group must be issuing them: change->applied.clock_stamp is not 0. */
uint64_t clock_stamp_next(struct change *change);
/* Issue clock stamps from now on, and only above `seen`, which can be any number. */
void clock_stamps_begin(struct change *change, uint16_t site, uint64_t seen);

/* --- state_replication.c: changes by this site's clients ---
 *
 * Call these before the row is stored, because they set its status. ERR_FENCED: the bucket is
 * read-only. */

enum err replication_note_new(struct change *change, uint64_t bucket_id, struct slice key,
                              struct version_row *row);
/* Advances the clocks of the fields that differ. */
enum err replication_note_change(struct change *change, uint64_t bucket_id, struct slice key,
                                 const struct version_row *before, struct version_row *after);
enum err replication_note_deletion(struct change *change, uint64_t bucket_id, struct slice key,
                                   const struct version_row *row);
/* After a rename or an append has written a version of `key`, and before its source is deleted.
 * Of `source`, only `stamp` and `has_id` count. */
enum err replication_note_base(struct change *change, uint64_t bucket_id, struct slice key,
                               const struct object_written *written, struct slice source_key,
                               const struct version_row *source);
/* ERR_FENCED, as above. */
enum err bucket_check_writable(struct change *change, uint64_t bucket_id);
/* ERR_LOCKED: a lifecycle rule must leave the version, because a target may still need it or
 * another site decides (I264). */
enum err replication_check_expiry(struct change *change, uint64_t bucket_id,
                                  const struct version_row *row);

/* --- state_replication.c: what those share with received changes --- */

static inline uint64_t version_row_id(const struct version_row *row)
{
    return row->has_id ? row->stamp : 0;
}
/* NULL: the link does not select the version. */
const struct replication_rule *link_rule_for(const struct links *links, uint64_t link_id,
                                             struct slice key, const struct version_row *row);
bool link_has_deletions(const struct links *links, uint64_t link_id, struct slice key);
/* Mark the version, or its deletion, on the links that select it, except those that lead to the
 * peer `sender`, which may be 0. Each stores the pending row. */
void pending_queue_version(struct pending *pending, struct version_row *row, bool is_new,
                           uint64_t sender);
void pending_queue_deletion(struct pending *pending, const struct replicated_version *deleted,
                            uint64_t sender);
/* version_remove, with the marks of a deletion by this site. */
enum err pending_remove_version(struct pending *pending, const struct row_key *at,
                                const struct version_row *row);
/* Of the fields that differ. Returns whether any does. */
bool version_advance_clocks(struct change *change, const struct version_row *before,
                            struct version_row *after);
/* Store the status of the pending row's version, if that exists. */
enum err pending_store_status(const struct pending *pending, enum replication_status status);

/* --- state_append.c --- */

/* Store the blocks or parts of `old` as parts of `manifest`, for the key of `put`.
 * ERR_INVALID: it has one of their numbers already. */
enum err manifest_share_contents(struct change *change, const struct command_put *put,
                                 const struct version_row *old, uint64_t manifest);

/* --- state_replication_pass.c --- */

/* BUCKET_CONFIG_REPLICATION has just been set or removed. ERR_INVALID: the value is malformed. */
enum err replication_install(struct change *change, uint64_t bucket_id, struct slice value);
/* A recovery may have taken versions from the range, or have given it keys: every link begins a
 * pass. */
void replication_note_recovery(struct change *change);
/* A version has moved from the history to the current table, where a pass may have been already. */
enum err replication_note_promotion(struct change *change, uint64_t bucket_id, struct slice key,
                                    struct version_row *row);
/* For the cleanup of a split: drop a pending row with its queued rows. */
enum err pending_drop(struct change *change, uint64_t bucket_id, struct slice key, uint64_t id);

/* A pass queues no more while so many writes of the link wait that have not failed. */
enum { PASS_BACKLOG_MAX = 8192 };
static inline bool pass_can_advance(const struct link_state *link)
{
    return link->phase != COPY_DONE && link->backlog.versions < link->backlog.failed +
                                                                    link->backlog.deletions +
                                                                    PASS_BACKLOG_MAX;
}
static inline bool tombstone_is_due(struct queue_position position, uint64_t now_ms)
{
    return position.queued_ms + 2 * (uint64_t)REPLICATION_WINDOW_MS < now_ms;
}

/* --- state_replication_read.c --- */

/* Turn REPLICATION_COMPLETED into REPLICATION_PENDING during a pass, which has yet to confirm it.
 * With `lane` NULL, from memory or ERR_WOULD_BLOCK. */
enum err state_replication_confirm(struct lane *lane, struct state *state, uint64_t bucket_id,
                                   enum replication_status *status);
/* The rest needs a lane. Replaces all of *replication but the buffer of its `config`. */
enum err state_replication_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                                uint64_t now_ms, struct range_replication *replication);
/* Fills all of *page but `read_ms` and `items`, which are in `encoded`. */
enum err state_replication_queue(struct lane *lane, struct state *state,
                                 const struct queue_query *query, struct replication_page *page);
