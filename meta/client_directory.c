/* The directory of key ranges; see meta/ranges.h. */
#include "client_core.h"

#include "meta/features.h"
#include "query_split.h"

/* Hosts of an earlier release do not know the query, and nothing can have split among them. */
enum err meta_ranges_list(struct io *io, struct meta_client *client,
                          struct range_directory **out_directory)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, client, &level));
    struct directory_query query = {.known_version = 0};
    if (level_has(level, FEATURE_RANGES))
        TRY(client_query(io, client, &directory_query, &query));
    else
        query.directory = range_directory_whole();
    /* Once a host has listed the successor of a recovered range, its calls go there too. */
    range_cache_load(client->ranges, query.directory);
    *out_directory = query.directory;
    return OK;
}

enum err meta_range_hint(struct io *io, struct meta_client *client, uint64_t group,
                         const struct range_hints *hints)
{
    struct command command = {.type = COMMAND_RANGE_HINT,
                              .hint = {.group = group, .hints = *hints}};
    return client_command(io, client, &command);
}
