/* Renames in the state machine (meta/rename.h). */
#pragma once
#include "apply.h"

/* The verdict on a command, given the one of its apply function. If that has read a version which a
 * rename has locked, the version may be gone already: ERR_BUSY with RESULT_RENAMING (I201). */
enum err rename_check_lock(struct change *change, const struct command *command, enum err verdict,
                           struct result *result);

/* --- state_rename_token.c: a token that is not set passes, and is not stored --- */

/* ERR_EXISTS with the earlier result, or ERR_MISMATCH. */
enum err token_check(struct change *change, const struct rename_token *token,
                     struct result *result);
enum err token_store(struct change *change, const struct rename_token *token,
                     const struct object_written *written);
/* For a Tick: drop a bounded number of old tokens. */
enum err tokens_expire(struct change *change);
