/* See meta/purge.h. */
#include "meta/purge.h"

#include "base/compare.h"
#include "group_reactor.h"
#include "server_core.h"

static enum err request(struct io *io, struct meta_group *group, void *context)
{
    (void)io;
    (void)context;
    GROUP_REPLICA_EACH (server, group)
        server_purge_request(server);
    return OK;
}

enum err meta_purge_request(struct io *io, struct meta_group *root)
{
    return group_visit_all(io, root, request, NULL);
}

static enum err add_state(struct io *io, struct meta_group *group, void *context)
{
    enum purge_state *state = context;
    GROUP_REPLICA_EACH (server, group) {
        enum purge_state own = server_purge_state(io, server);
        *state = MAX(*state, own);
    }
    return OK;
}

enum err meta_purge_state(struct io *io, struct meta_group *root, enum purge_state *out_state)
{
    enum purge_state state = PURGE_DONE;
    TRY(group_visit_all(io, root, add_state, &state));
    *out_state = state;
    return OK;
}
