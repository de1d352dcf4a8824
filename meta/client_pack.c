/* See meta/pack.h. */
#include "meta/pack.h"

#include "all_ranges.h"
#include "meta/features.h"
#include "query_pack.h"

#include <assert.h>

static enum err build_in_range(struct io *io, struct meta_client *client,
                               const struct key_range *range, void *context)
{
    bool *has_stepped = context;
    struct result result;
    enum err err = client_propose_to(io, client, range->group,
                                     &(struct command){.type = COMMAND_PACK_QUEUE_BUILD}, &result);
    *has_stepped |= err == OK;
    return err == ERR_EXISTS ? OK : err;
}

enum err meta_pack_queue_build(struct io *io, struct meta_client *client)
{
    bool has_stepped = false;
    bool is_complete = false;
    TRY(ranges_visit_available(io, client, build_in_range, &has_stepped, &is_complete));
    return has_stepped ? OK : is_complete ? ERR_EXISTS : ERR_TIMEOUT;
}

enum err meta_pack_queue_list(struct io *io, struct meta_client *client,
                              const struct pack_queue_position *after,
                              struct pack_queue_page **out_page)
{
    assert(after->key.bytes <= META_KEY_BYTES_MAX);
    struct pack_queue_query query = {.after = *after};
    struct key_position position = {after->bucket_id, after->key};
    TRY(client_query_owner(io, client, position, &pack_queue_query, &query, NULL));
    *out_page = query.page;
    return OK;
}

enum err meta_pack_commit(struct io *io, struct meta_client *client,
                          const struct pack_commit *commit)
{
    assert(commit->count <= PACK_COMMIT_MEMBERS_MAX);
    return client_command(io, client,
                          &(struct command){.type = COMMAND_PACK_COMMIT, .pack = *commit});
}

enum err meta_packs_list(struct io *io, struct meta_client *client, uint64_t group,
                         enum pack_filter filter, struct block_id after, struct pack_page *out_page)
{
    TRY(client_require_level(io, client, FEATURE_PACK_PURGE));
    struct packs_query query = {.filter = filter, .after = after};
    TRY(client_query_at(io, client, group, &packs_query, &query));
    *out_page = query.page;
    return OK;
}

enum err meta_pack_retire(struct io *io, struct meta_client *client, uint64_t group,
                          struct block_id id)
{
    struct result result;
    return client_propose_to(io, client, group,
                             &(struct command){.type = COMMAND_PACK_RETIRE, .pack = {.block = id}},
                             &result);
}
