/* Misspelled names of flags and variables. */
#pragma once
#include "base/slice.h"
#include "command.h"

/* Optimal string alignment distance: insertions, deletions, substitutions and adjacent swaps.
 * Letter case does not count, and '_' equals '-'. SIZE_MAX if a text is too long for a name. */
size_t edit_distance(struct slice a, struct slice b);

/* Report an unknown variable, and the one that was probably meant unless that is NULL. Returns
 * ERR_INVALID. */
enum err command_refuse_variable(const struct command *command, struct slice name,
                                 const char *meant);
