/* Copies of encryption keys in the groups other than the root (meta/key_copies.h). */
#pragma once
#include "change.h"
#include "entry.h"

/* Whether a row is one of the settings that ranges copy. */
bool row_is_key_setting(struct slice key);
/* The setting id of the key version that wraps an envelope, or 0 if there is none. */
uint64_t envelope_key_id(struct slice envelope);

/* ERR_BUSY with RESULT_NO_KEY: the command stores an envelope whose key version is not here. */
enum err key_copies_check_command(struct change *change, const struct command *command,
                                  struct result *result);
