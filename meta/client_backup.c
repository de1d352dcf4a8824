/* The client's calls of meta/backup.h. */
#include "meta/backup.h"

#include "calls.h"
#include "meta/features.h"
#include "meta/recovery.h"
#include "query_cluster.h"
#include "state_backup.h"

enum err meta_holds_find(struct io *io, struct meta_client *client, struct meta_holds *out_holds,
                         bool *out_releasing)
{
    struct holds_query query = {0};
    TRY(client_query(io, client, &holds_query, &query));
    *out_holds = query.holds;
    *out_releasing = query.releasing;
    return OK;
}

static enum err propose(struct io *io, struct meta_client *client, enum holds_action action,
                        uint64_t through, struct result *out_result)
{
    struct command command = {.type = COMMAND_HOLDS,
                              .holds = {.action = action, .through = through}};
    TRY(client_require_level(io, client, FEATURE_LEVEL_7));
    return client_propose(io, client, &command, out_result);
}

enum err meta_holds_enable(struct io *io, struct meta_client *client, uint64_t *out_index)
{
    struct result result;
    TRY(propose(io, client, HOLDS_ENABLE, 0, &result));
    *out_index = result.written.stamp;
    return OK;
}

enum err meta_holds_disable(struct io *io, struct meta_client *client)
{
    struct result result;
    return propose(io, client, HOLDS_DISABLE, 0, &result);
}

enum err meta_holds_release(struct io *io, struct meta_client *client, uint64_t through)
{
    struct result result;
    return propose(io, client, HOLDS_RELEASE, through, &result);
}

enum err meta_catalog_read(struct io *io, struct meta_client *client, uint64_t known_index,
                           bool always, struct meta_catalog *catalog)
{
    uint32_t level = 0;
    if (always)
        TRY(meta_feature_level(io, client, &level));
    struct catalog_query query = {.known_index = known_index, .always = level >= FEATURE_LEVEL_7};
    TRY(client_query(io, client, &catalog_query, &query));
    memcpy(query.catalog.cluster_id, catalog->cluster_id, sizeof catalog->cluster_id);
    meta_catalog_deinit(catalog);
    *catalog = query.catalog;
    return OK;
}

enum err meta_restored_find(struct io *io, struct meta_client *client,
                            struct meta_restored *out_restored)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct meta_restored restored;
    struct meta_recovery recovery;
    TRY(meta_setting_find(io, client, SETTING_RESTORED, 0, &value));
    TRY(restored_decode(bytes_slice(&value), &restored));
    TRY(meta_recovery_find(io, client, &recovery));
    if (!recovery.holds || recovery.id != restored.recovery_id)
        return ERR_NOT_FOUND;
    restored.first_term = recovery.term;
    *out_restored = restored;
    return OK;
}
