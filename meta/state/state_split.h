/* Key ranges in the state machine: bounds, splits and the directory. The rules are those of
 * tests/models/split.h.
 *
 * A split leaves each side with the rows of the other. Such foreign rows count as referrers, and
 * only COMMAND_CLEANUP changes them (I91). */
#pragma once
#include "change.h"
#include "split_rows.h"
#include "state.h"

/* --- bounds --- */

/* As of the last entry applied. From any thread; the result is constant, and valid until
 * state_free. */
const struct bounds *state_bounds(struct state *state);

static inline bool bounds_own(const struct bounds *bounds, struct key_position position)
{
    return key_range_is_whole(&bounds->range) || key_range_contains(&bounds->range, position);
}

static inline bool state_owns(struct state *state, struct key_position position)
{
    return bounds_own(state_bounds(state), position);
}

static inline bool change_owns(const struct change *change, uint64_t bucket_id, struct slice key)
{
    return bounds_own(change->bounds, (struct key_position){bucket_id, key});
}

/* They take effect with the next entry. */
void bounds_write(struct change *change, const struct bounds *bounds);
/* ERR_MOVED or ERR_INVALID: the command is not for this group (enum command_scope). */
enum err bounds_check_command(const struct change *change, const struct command *command);

/* --- splitting --- */

/* Set *out_child if `entry` is a Split that takes effect when it is applied next, and to 0
 * otherwise. Changes nothing. From where state_apply runs. */
enum err state_split_peek(struct lane *lane, struct state *state, uint64_t index, uint64_t term,
                          struct slice entry, uint64_t *out_child);
/* Turn a checkpoint of the parent, as of the entry before such a Split, into the store of the child
 * as of `index`. Writes one batch, which the caller flushes. ERR_CORRUPT: the checkpoint is not of
 * that point. */
enum err state_split_child(struct lane *lane, struct kv *checkpoint, uint64_t index, uint64_t term,
                           struct slice entry);
/* Write a change without an entry, to a store that is not a replica yet (state_successor.h). */
enum err state_amend(struct lane *lane, struct state *state,
                     enum err (*amend)(struct change *change, void *context), void *context);

/* The child's side of a Split that apply_split accepts. */
enum err split_child_rows(struct change *change, const struct command_split *command);
/* The same for a child with this range, which starts later than that of the store. */
enum err split_become_child(struct change *change, const struct key_range *range);
/* state_cleanup.c. A bounded step. ERR_EXISTS: the store was clean already. ERR_BUSY: the root
 * keeps the rows for now. */
enum err apply_cleanup(struct change *change);
/* A cleanup in progress begins again, because the bounds shrink. */
void cleanup_rewind(struct change *change);
/* Drop some versions and uploads of a bucket as if they were foreign. True: none remains. */
bool cleanup_drop_bucket(struct change *change, uint64_t bucket_id);

/* --- sizes: state_size.c. Never with lane NULL --- */

/* The bytes of the versions and uploads that the group owns, with their inline bytes. */
enum err state_size_estimate(struct lane *lane, struct state *state, uint64_t *out_bytes);
/* An object key that roughly halves them. ERR_NOT_FOUND: there are not two to separate. */
enum err state_size_middle(struct lane *lane, struct state *state, struct key_bound *out_middle);

/* --- the directory, in the root: state_directory.c --- */

/* See meta_ranges_list. ERR_EXISTS: it still has `known_version`, which is not 0. With lane NULL,
 * ERR_WOULD_BLOCK if there are entries to read. */
enum err state_directory_read(struct lane *lane, struct state *state, uint64_t known_version,
                              struct range_directory **out_directory);
