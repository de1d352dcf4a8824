/* See meta/pack.h. */
#include "meta/pack.h"

#include "calls.h"
#include "meta/features.h"
#include "query_pack.h"

#include <assert.h>

enum err meta_pack_queue_build(struct io *io, struct meta_client *client)
{
    TRY(client_require_level(io, client, FEATURE_LEVEL_9));
    return client_command(io, client, &(struct command){.type = COMMAND_PACK_QUEUE_BUILD});
}

enum err meta_pack_queue_list(struct io *io, struct meta_client *client,
                              const struct pack_queue_position *after,
                              struct pack_queue_page **out_page)
{
    assert(after->key.bytes <= META_KEY_BYTES_MAX);
    struct pack_queue_query query = {.after = *after};
    TRY(client_query(io, client, &pack_queue_query, &query));
    *out_page = query.page;
    return OK;
}

enum err meta_pack_commit(struct io *io, struct meta_client *client,
                          const struct pack_commit *commit)
{
    assert(commit->count <= PACK_COMMIT_MEMBERS_MAX);
    TRY(client_require_level(io, client, FEATURE_LEVEL_9));
    return client_command(io, client,
                          &(struct command){.type = COMMAND_PACK_COMMIT, .pack = *commit});
}
