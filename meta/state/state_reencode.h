/* The commands that start, commit and cancel a re-encoding. Verdicts: meta/reencode.h. */
#pragma once
#include "change.h"
#include "entry.h"

/* Take the blocks of a range that has been re-encoded off the repair list. */
enum err reencode_clear_repairs(struct change *change, struct volume_range range);
/* COMMAND_REENCODE_CANCEL. The result is the job's volume. */
enum err apply_reencode_cancel(struct change *change, const struct reencode_outcome *command,
                               struct result *result);
