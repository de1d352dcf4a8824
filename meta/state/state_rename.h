/* Renames in the state machine (meta/rename.h). */
#pragma once
#include "apply.h"

/* Rename `source`, the current version of a key that the group owns. */
enum err rename_version(struct change *change, const struct rename_request *request,
                        const struct version_row *source, struct result *result);

/* Its first half. `old` is the destination's current version. */
enum err rename_copy_version(struct change *change, const struct rename_request *request,
                             const struct version *old, const struct version_row *source,
                             struct result *result);
/* Give a numbered row the contents of a struct rename_copy, and end the intent of its parts. The
 * row then borrows from *blocks. ERR_STALE_EPOCH. */
enum err copy_claim_contents(struct change *change, const struct command_put *put, uint64_t intent,
                             bool has_parts, struct bytes *blocks, struct version_row *row);
/* Make *out_row from a copy that was written for a rename between ranges, and end the intent of its
 * parts. The row has the time of the source, and borrows from *blocks. ERR_STALE_EPOCH. */
enum err rename_claim_copy(struct change *change, const struct command_across *command,
                           struct bytes *blocks, struct version_row *out_row);

/* ERR_BUSY, with RESULT_RENAMING or RESULT_PREFIX_LOCKED. */
enum err rename_block(const struct change *change, enum result_kind kind,
                      struct key_position locked, struct result *result);
/* The verdict on a command, given the one of its apply function. It is blocked if that has read a
 * key which a rename has locked, since the version may be gone already (I201, I204). */
enum err rename_check_lock(struct change *change, const struct command *command, enum err verdict,
                           struct result *result);

/* --- state_prefix_rename.c --- */

/* Whether the range has all keys of both prefixes. */
bool range_owns_prefixes(const struct key_range *range, const struct prefix_rename *request);
/* A step ends once the costs of its objects add up to this. */
enum { STEP_COST_MAX = 1024 };
uint32_t prefix_object_cost(const struct version_row *row, struct slice encoded);
void prefix_lock_write(struct change *change, unsigned slot, const struct prefix_lock_row *lock);
void prefix_lock_delete(struct change *change, unsigned slot);
/* The slot of a lock that is not committed, or a free one for the id 0. PREFIX_LOCKS_MAX: none. */
unsigned prefix_lock_find(const struct change *change, uint64_t id);
/* rename_block, if another lock overlaps either prefix. */
enum err prefix_check_unlocked(const struct change *change, const struct prefix_rename *request,
                               struct result *result);
/* rename_block, for one of the locks that fill all slots. */
enum err prefix_await_slot(const struct change *change, struct result *result);

/* --- state_prefix_across.c --- */

/* End the next open files of the source, which would bring it back when they are closed. */
enum err prefix_end_open_files(struct change *change, const struct prefix_rename *request,
                               bool *out_is_done);

/* --- state_rename_token.c: a token that is not set passes, and is not stored --- */

/* ERR_EXISTS with the earlier result, or ERR_MISMATCH. ERR_WOULD_BLOCK: it has to be claimed. */
enum err token_check(struct change *change, const struct rename_request *request,
                     struct result *result);
enum err token_store(struct change *change, const struct rename_token *token,
                     const struct object_written *written);
/* For a Tick: drop a bounded number of old tokens. */
enum err tokens_expire(struct change *change);
