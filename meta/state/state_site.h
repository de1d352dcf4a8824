/* The fence of a paired site in the state machine (meta/site_fence.h). */
#pragma once
#include "change.h"
#include "entry.h"
#include "meta/site_fence.h"

/* Before a command is applied. ERR_FENCED. */
enum err site_check_command(struct change *change, const struct command *command);
/* Then: keep the value of an access record or setting that it will replace. */
enum err site_prepare_command(struct change *change, const struct command *command);
/* After it has succeeded: advance SITE_ROW_VERSION. A bucket that opens behind a closed fence
 * becomes read-only in the same entry. */
enum err site_note_command(struct change *change, const struct command *command);
/* In the root, before a bucket loses its configuration. */
enum err site_note_removal(struct change *change, uint64_t bucket_id);

/* A row of SETTING_SITE that holds a u64; 0 if there is none. */
uint64_t site_number_read(struct change *change, enum site_row id);
void site_number_write(struct change *change, enum site_row id, uint64_t number);

/* --- state_access_history.c (I471) --- */

/* Before a command changes a user, group, policy or key, or an access setting of a bucket, at a
 * site that is not a standby: record the value that it replaces. */
enum err history_note_command(struct change *change, const struct command *command, bool is_paired);

/* --- state_cut_buckets.c (I472) --- */

/* After a command has changed the name of a bucket at a paired site. */
enum err cut_note_bucket(struct change *change, const struct command *command, uint64_t token);
/* Close an empty bucket for good, or hide it if the open cut or a recovery point has it.
 * ERR_NOT_EMPTY: another bucket has its hidden name. */
enum err bucket_close_or_hide(struct change *change, const struct command_bucket *command);
