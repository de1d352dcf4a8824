/* Changing the hints in the directory of key ranges; see meta/ranges.h. */
#include "client_core.h"

enum err meta_range_hint(struct io *io, struct meta_client *client, uint64_t group,
                         const struct range_hints *hints)
{
    struct command command = {.type = COMMAND_RANGE_HINT,
                              .hint = {.group = group, .hints = *hints}};
    return client_command(io, client, &command);
}
