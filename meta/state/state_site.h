/* The fence of a paired site in the state machine (meta/site_fence.h). */
#pragma once
#include "change.h"
#include "entry.h"

/* Before a command is applied. ERR_FENCED. */
enum err site_check_command(struct change *change, const struct command *command);
/* After it has succeeded: advance SITE_ROW_VERSION. A bucket that opens behind a closed fence
 * becomes read-only in the same entry. */
enum err site_note_command(struct change *change, const struct command *command);
/* In the root, before a bucket loses its configuration. */
enum err site_note_removal(struct change *change, uint64_t bucket_id);
