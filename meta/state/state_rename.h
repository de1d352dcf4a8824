/* Renames in the state machine (meta/rename.h). */
#pragma once
#include "apply.h"

/* --- state_rename_token.c: a token that is not set passes, and is not stored --- */

/* ERR_EXISTS with the earlier result, or ERR_MISMATCH. */
enum err token_check(struct change *change, const struct rename_token *token,
                     struct result *result);
enum err token_store(struct change *change, const struct rename_token *token,
                     const struct object_written *written);
/* For a Tick: drop a bounded number of old tokens. */
enum err tokens_expire(struct change *change);
