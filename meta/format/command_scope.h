/* Which groups accept a command, once the metadata is split into key ranges (meta/key_range.h). */
#pragma once
#include "entry.h"

enum command_scope {
    SCOPE_KEY,   /* the owner of its position; any other group responds ERR_MOVED */
    SCOPE_GROUP, /* every group, for its own rows */
    SCOPE_ROOT,  /* the root; any other group responds ERR_INVALID */
    SCOPE_WHOLE, /* the same, but it needs all object rows: ERR_MOVED once the root has split */
};
enum command_scope command_scope(enum command_type type);

/* False unless the scope is SCOPE_KEY. The key is borrowed from the command. */
bool command_position(const struct command *command, struct key_position *out_position);
