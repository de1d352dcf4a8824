/* See meta/stale_read.h. */
#include "meta/stale_read.h"

#include "group_core.h"
#include "query_bucket.h"
#include "query_cluster.h"
#include "server_core.h"

static enum err read_any(struct io *io, struct meta_group *root, const struct query_type *type,
                         void *query)
{
    assert(io == root->home);
    for (uint32_t i = 0; i < root->replica_count; i++) {
        struct meta_server *server = root->replicas[i];
        if (server->failed)
            continue;
        struct fiber_group *readers = &server->readers[io_reactor_index(io)];
        fiber_group_enter(readers); /* so that it is not closed */
        enum err err = group_read_state(io, server, type->run, query, false);
        fiber_group_leave(io, readers);
        return err;
    }
    return ERR_NOT_LEADER;
}

enum err meta_stale_setting_find(struct io *io, struct meta_group *root, enum setting_kind kind,
                                 uint64_t id, struct bytes *out_value)
{
    struct setting_find_query query = {.kind = kind, .id = id, .value = {.out = out_value}};
    return read_any(io, root, &setting_find_query, &query);
}

enum err meta_stale_bucket_list(struct io *io, struct meta_group *root, uint32_t max,
                                struct bucket_page **out_page)
{
    struct bucket_list_query query = {.max = max};
    TRY(read_any(io, root, &bucket_list_query, &query));
    *out_page = query.page;
    return OK;
}
