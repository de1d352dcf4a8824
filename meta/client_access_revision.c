/* See meta/access_revision.h. */
#include "meta/access_revision.h"

#include "calls.h"
#include "meta/features.h"
#include "query_access.h"

enum err meta_access_revision(struct io *io, struct meta_client *client, uint64_t *out_revision)
{
    struct access_revision_query query = {0};
    uint32_t level = 0;
    TRY(meta_feature_level(io, client, &level));
    if (level_has(level, FEATURE_ACCESS_REVISION))
        TRY(client_query(io, client, &access_revision_query, &query));
    *out_revision = query.revision;
    return OK;
}
