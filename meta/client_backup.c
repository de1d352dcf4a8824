/* The client's calls of meta/backup.h. */
#include "client_backup.h"

#include "calls.h"
#include "meta/recovery.h"
#include "query_cluster.h"
#include "runtime/deadline.h"
#include "state_backup.h"

#define GIVE_UP_CALL_NS (2 * IO_NS_PER_S)

enum err meta_holds_find(struct io *io, struct meta_client *client, uint64_t group,
                         struct meta_holds *out_holds, bool *out_releasing)
{
    struct holds_query query = {0};
    TRY(client_query_at(io, client, group, &holds_query, &query));
    *out_holds = query.holds;
    *out_releasing = query.releasing;
    return OK;
}

static enum err propose(struct io *io, struct meta_client *client, uint64_t group,
                        enum holds_action action, uint64_t through, uint64_t *out_index)
{
    struct command command = {.type = COMMAND_HOLDS,
                              .holds = {.action = action, .through = through}};
    struct result result;
    TRY(client_propose_to(io, client, group, &command, &result));
    *out_index = result.written.stamp;
    return OK;
}

enum err meta_holds_enable(struct io *io, struct meta_client *client, uint64_t *out_index)
{
    return propose(io, client, META_ROOT_GROUP, HOLDS_ENABLE, 0, out_index);
}

/* The other groups follow when the cluster's scope is installed (meta/install.h). */
enum err meta_holds_disable(struct io *io, struct meta_client *client)
{
    uint64_t index = 0;
    return propose(io, client, META_ROOT_GROUP, HOLDS_DISABLE, 0, &index);
}

enum err meta_holds_release(struct io *io, struct meta_client *client, uint64_t group,
                            uint64_t through)
{
    uint64_t index = 0;
    return propose(io, client, group, HOLDS_RELEASE, through, &index);
}

enum err client_holds_index(struct io *io, struct meta_client *client, uint64_t group,
                            uint64_t *out_index)
{
    return propose(io, client, group, HOLDS_RELEASE, 0, out_index);
}

/* Returns the index of the entry, or 0 if the group is unavailable. */
static uint64_t try_release(struct io *io, struct meta_client *client, uint64_t group,
                            uint64_t through)
{
    uint64_t index = 0;
    SCOPED_DETACHED_TIMEOUT(io, GIVE_UP_CALL_NS);
    (void)propose(io, client, group, HOLDS_RELEASE, through, &index); /* it keeps its blocks */
    return index;
}

/* The indexes of the other groups are taken before the root's. A snapshot that begins after the
 * root's entry, and so counts as protected, therefore loses nothing. */
enum err meta_holds_give_up(struct io *io, struct meta_client *client)
{
    AUTO(range_directory) ranges = NULL;
    uint64_t indexes[META_RANGES_MAX];
    TRY(client_ranges(io, client, &ranges));
    for (uint32_t i = 1; i < ranges->count; i++)
        indexes[i] = try_release(io, client, ranges->entries[i].range.group, 0);
    TRY(meta_holds_release(io, client, META_ROOT_GROUP, UINT64_MAX));
    for (uint32_t i = 1; i < ranges->count; i++) {
        if (indexes[i] != 0) /* the caller finds what remains, and gives up again */
            (void)try_release(io, client, ranges->entries[i].range.group, indexes[i]);
    }
    return OK;
}

enum err meta_catalog_read(struct io *io, struct meta_client *client, uint64_t known_index,
                           bool always, struct meta_catalog *catalog)
{
    struct catalog_query query = {.known_index = known_index, .always = always};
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
