/* The state machine: what the log means. A pure function of the entries, over a kv store.
 *
 * state_apply turns an entry into rows. A batch holds the rows of whole entries and the applied row
 * (I9), with an incremental hash over each entry's rows (I10). Nothing but the entries enters it:
 * no clock, no randomness, no batch boundary, no memory of an earlier run beyond what the store
 * holds. Verdicts about a command are results; an error of state_apply means that this replica
 * must stop.
 *
 * One thread at a time applies (the replica's lane); reads run beside it and see rows as of
 * their own time: scans see one point in time, others check again what they depend on. */
#pragma once
#include "base/bytes.h"
#include "entry.h"
#include "kv/kv.h"
#include "meta/client.h"
#include "meta/features.h"
#include "meta/settings.h"

struct bucket_cache;
struct row_summaries;
struct selection;
struct state;

enum {
    SESSIONS_MAX = 1024,
    SESSIONS_IDLE_MAX = 64,          /* may stay open for as long as a group is idle */
    SESSION_RESULTS_MAX = 4096,      /* sequences [done_below, done_below + this) are accepted */
    TICK_STEP_MS_MAX = 10 * 1000,    /* what one Tick adds to Tick time at most */
    SESSION_IDLE_MS = 120 * 1000,    /* of Tick time */
    INTENT_IDLE_MS = 15 * 60 * 1000, /* of Tick time */
    INTENTS_MAX = 65536,
    MEMBERSHIP_BYTES_MAX = 16 << 10,
    /* A batch ends with the entry that reaches one of these. */
    STATE_BATCH_ROWS_MAX = 1024,
    STATE_BATCH_BYTES_MAX = 256 << 10,
};

/* Load the applied row and the sessions; an empty store gives index 0. The state borrows `kv`.
 * ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err state_open(struct lane *lane, struct kv *kv, struct state **out_state);
void state_free(struct state *state);
DEFINE_AUTO(state, state_free)
struct kv *state_kv(struct state *state);
/* False: none ever had one, and readers need not look. */
bool state_any_bucket_has(struct state *state, enum bucket_config_kind kind);
/* False: no bucket has a quota, and readers need not look. */
bool state_any_quota(struct state *state);
/* False if no version has had `has_rename_lock` since the state was opened. */
bool state_any_rename_lock(struct state *state);
/* OK: the bucket has one. ERR_NOT_FOUND. */
enum err state_bucket_has(struct lane *lane, struct state *state, uint64_t bucket_id,
                          enum bucket_config_kind kind);
/* What a deletion leaves behind in the store, judged by the settings of its bucket. */
enum deletion_residue {
    RESIDUE_NONE,
    RESIDUE_POSSIBLE, /* events, replication, rows that snapshots preserve, a null marker */
    RESIDUE_MARKER,   /* it only adds a delete marker, and frees nothing */
};
/* RESIDUE_NONE also for other commands. From memory, on any thread; settings that are not there
 * give RESIDUE_POSSIBLE, and applying the command loads them. */
enum deletion_residue state_deletion_residue(struct state *state, const struct command *command);
struct bucket_cache *state_bucket_cache(struct state *state);
struct row_summaries *state_row_summaries(struct state *state);

struct state_position {
    uint64_t index, term;
    uint64_t hash;
    uint64_t tick_ms; /* largest Tick applied; propose the next as max(this, wall clock) */
    bool needs_ticks; /* further Ticks will free something, even without any other entry */
};
/* From where state_apply runs, or while nothing is applied. */
struct state_position state_position(const struct state *state);
/* Encoded membership of the last membership entry applied; empty when there was none. Borrowed
 * until the next apply. */
struct slice state_membership(const struct state *state);

/* Apply the entry of the next index. An encoded `struct result` (RESULT_BYTES_MAX at most) is
 * appended to *out_result. ERR_UNSUPPORTED: this release does not understand the entry: nothing
 * was changed and the replica must stop, never skip it. ERR_IO, ERR_CORRUPT: of the store; all
 * later calls fail. */
enum err state_apply(struct lane *lane, struct state *state, uint64_t index, uint64_t term,
                     struct slice entry, struct bytes *out_result);
/* Move past an entry that is not for the state machine: the no-op of a term (`membership` NULL),
 * or a membership entry. */
enum err state_apply_other(struct lane *lane, struct state *state, uint64_t index, uint64_t term,
                           const struct slice *membership);

/* The entries between these calls share batches of about `rows_max` rows; any other entry is in the
 * store when it has been applied. Nobody may learn of them before they are written (I9). */
void state_begin_batches(struct state *state, uint32_t rows_max);
enum err state_end_batches(struct lane *lane, struct state *state);
/* Like state_end_batches, but leaves the last batch to state_write_sealed, which may run on another
 * lane while the next entries are applied. */
enum err state_seal_batch(struct lane *lane, struct state *state);
enum err state_write_sealed(struct lane *lane, struct state *state);
/* A snapshot of the store, and the index, term and hash of its last entry. Waits for a write. */
struct kv_snapshot *state_snapshot_new(struct state *state, struct state_position *out_position);

/* --- reads --- (meta_read_fn helpers; `lane` NULL: from memory or ERR_WOULD_BLOCK) */

enum err state_bucket_find(struct lane *lane, struct state *state, struct slice name,
                           struct bucket_row *out_row);
/* Appended to *out_value. ERR_NOT_FOUND: not set. */
enum err state_bucket_config_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                                  enum bucket_config_kind kind, struct bytes *out_value);
enum err state_identity_find(struct lane *lane, struct state *state, struct slice access_key,
                             struct identity *out_identity);
enum err state_identity_root(struct lane *lane, struct state *state, struct identity *out_identity);
/* Appended to *out_value. ERR_NOT_FOUND. */
enum err state_access_find(struct lane *lane, struct state *state, enum access_kind kind,
                           struct slice name, struct bytes *out_value);
/* Here and below, a selection (meta/selection.h) may be NULL. */
enum err state_access_list(struct lane *lane, struct state *state, enum access_kind kind,
                           const struct selection *selection, struct slice after,
                           struct access_page **out_page);
/* Replaces the contents of *out_value. ERR_NOT_FOUND. */
enum err state_setting_find(struct lane *lane, struct state *state, enum setting_kind kind,
                            uint64_t id, struct bytes *out_value);
enum err state_object_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                           struct slice key, const struct version_ref *ref, bool inline_too,
                           struct object **out_object);
enum err state_upload_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                           struct slice key, uint64_t upload_id, struct upload **out_upload);

/* Scans: never with lane NULL. Contracts: meta/client.h. */
enum err state_bucket_list(struct lane *lane, struct state *state,
                           const struct selection *selection, struct slice prefix,
                           struct slice after, uint32_t max, struct bucket_page **out_page);
/* The buckets that COMMAND_BUCKET_CREATE has stored, and that are not visible yet. */
enum err state_bucket_list_unfinished(struct lane *lane, struct state *state, uint32_t max,
                                      struct bucket_page **out_page);
/* Of LAYOUT_PARTS only: the blocks of LAYOUT_BLOCKS are in the object. */
enum err state_object_extents(struct lane *lane, struct state *state, const struct object *object,
                              uint64_t offset, uint32_t max, struct extent_page **out_page);
enum err state_object_parts(struct lane *lane, struct state *state, const struct object *object,
                            uint32_t after, uint32_t max, struct part_page **out_page);
enum err state_version_list(struct lane *lane, struct state *state, const struct list_query *query,
                            struct list_page **out_page);
/* `table` is TABLE_CURRENT, TABLE_UPLOAD or TABLE_OPEN_FILE. */
enum err state_list(struct lane *lane, struct state *state, const struct list_query *query,
                    enum row_table table, struct list_page **out_page);
enum err state_part_list(struct lane *lane, struct state *state, uint64_t bucket_id,
                         struct slice key, uint64_t upload_id, uint32_t after, uint32_t max,
                         struct part_page **out_page);
enum err state_setting_list(struct lane *lane, struct state *state, enum setting_kind kind,
                            uint64_t from, struct setting_page **out_page);
/* Whether the group has applied the level of this feature. */
enum err state_has_feature(struct lane *lane, struct state *state, enum feature feature,
                           bool *out_has);
enum err state_volume_list(struct lane *lane, struct state *state, struct volume_page **out_page);
/* Leases of `holder` from other boots than `boot`, at most `max`. */
enum err state_lease_stale(struct lane *lane, struct state *state, uint64_t holder, uint64_t boot,
                           uint32_t max, struct lease_found *out_leases, uint32_t *out_count);
enum err state_lease_list(struct lane *lane, struct state *state, uint64_t volume, uint32_t max,
                          struct lease_found *out_leases, uint32_t *out_count);
enum err state_drive_list(struct lane *lane, struct state *state, struct drive_page **out_page);
enum err state_volume_blocks(struct lane *lane, struct state *state, uint64_t volume, uint64_t from,
                             uint32_t max, struct block_page **out_page);
enum err state_repair_list(struct lane *lane, struct state *state, struct block_id from,
                           uint32_t max, struct block_page **out_page);
enum err state_block_find(struct lane *lane, struct state *state, const struct block_id *ids,
                          uint32_t count, struct block_ref *out_refs);
enum err state_free_list(struct lane *lane, struct state *state, uint64_t after, uint32_t max,
                         struct free_page **out_page);
/* True while deleted multipart objects or uploads wait for COMMAND_EXPAND. */
enum err state_has_jobs(struct lane *lane, struct state *state, bool *out_has_jobs);
enum err state_block_status(struct lane *lane, struct state *state, const struct block_id *ids,
                            uint32_t count, enum block_status *out_status);
