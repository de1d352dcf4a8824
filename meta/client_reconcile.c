/* Bringing the directory and the groups into agreement after a recovery; see
 * meta/range_recovery.h. */
#include "base/log.h"
#include "base/mem.h"
#include "group_core.h"
#include "group_retire.h"
#include "meta/install.h"
#include "meta/range_recovery.h"
#include "meta/recovery.h"
#include "query_split.h"
#include "range_recovery_calls.h"
#include "runtime/deadline.h"
#include "state_range_recovery.h"

#include <inttypes.h>

#define CALL_NS (3 * IO_NS_PER_S)

static bool is_recorded(const struct range_directory *directory, uint64_t group)
{
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct range_entry *entry = &directory->entries[i];
        if (entry->range.group == group || entry->pending_child == group)
            return true;
    }
    return false;
}

/* OK: the group has exactly the bounds of its entry. Otherwise one step is taken towards that. */
static enum err reconcile_entry(struct io *io, struct meta_client *client,
                                const struct range_entry *entry)
{
    struct bounds_query query = {0};
    struct result result;
    TRY(client_query_at(io, client, entry->range.group, &bounds_query, &query));
    const struct key_range *range = &query.bounds.range;
    struct command command = {.type = COMMAND_RANGE_ADOPT,
                              .split = {.parent = range->group,
                                        .child = range->next_group,
                                        .at = key_bound_position(&range->end)}};
    int from_end = key_position_compare(command.split.at, key_bound_position(&entry->range.end));
    if (from_end == 0 && range->next_group == entry->range.next_group)
        return OK;
    if (from_end == 0 && range->next_group < entry->range.next_group) {
        command.type = COMMAND_RANGE_RELINK;
        command.split.child = entry->range.next_group;
        TRY(client_propose_to(io, client, range->group, &command, &result));
    } else if (from_end > 0) {
        /* The root has adopted a child of a successor that is lost itself. */
        log_warn("meta: retiring a key range that lacks a later split; recover it range=%" PRIu64,
                 range->group);
        command.type = COMMAND_RANGE_RETIRE;
        command.split.at = KEY_POSITION_FIRST;
        TRY(client_command(io, client, &command));
    } else if (range->next_group != entry->pending_child) {
        TRY(client_command(io, client, &command));
    }
    return ERR_BUSY;
}

bool client_reconcile_entries(struct io *io, struct meta_client *client,
                              const struct range_directory *directory)
{
    bool agrees = true;
    for (uint32_t i = 0; i < directory->count; i++) {
        if (!client_group_is_ready(client, directory->entries[i].range.group)) {
            agrees = false;
            continue;
        }
        SCOPED_DETACHED_TIMEOUT(io, CALL_NS);
        agrees &= reconcile_entry(io, client, &directory->entries[i]) == OK;
    }
    return agrees;
}

/* A group exists only after its parent has linked to it, or after the group that it succeeds has
 * stopped answering. So one that existed before all listed groups confirmed their entries is not
 * reachable, and never will be. */
static enum err reconcile(struct io *io, struct meta_client *client, struct meta_group *root,
                          const uint64_t *groups, uint32_t count)
{
    AUTO(range_directory) directory = NULL;
    TRY(client_ranges(io, client, &directory)); /* which also routes calls to a successor */
    uint32_t first = 0;
    while (first < count && is_recorded(directory, groups[first]))
        first++;
    if (first < count && !client_reconcile_entries(io, client, directory))
        return ERR_BUSY;
    for (uint32_t i = first; i < count; i++) {
        if (!is_recorded(directory, groups[i]))
            TRY(group_set_range_aside(io, root, groups[i]));
    }
    return OK;
}

enum err meta_ranges_reconcile(struct io *io, struct meta_client *client, struct meta_group *root)
{
    uint32_t count = 0;
    uint64_t *groups = group_list_unlisted(root, &count);
    enum err err = count > 0 ? reconcile(io, client, root, groups, count) : OK;
    mem_free(groups);
    return err;
}

enum err meta_ranges_reinstall(struct io *io, struct meta_client *client)
{
    AUTO(range_directory) directory = NULL;
    AUTO_VALUE(bytes) done = {.max = META_SETTING_BYTES_MAX};
    struct meta_recovery recovery;
    uint8_t id[sizeof recovery.id];
    TRY(meta_ranges_list(io, client, &directory));
    if (directory->version == 0)
        return OK;
    TRY(meta_recovery_find(io, client, &recovery));
    store_u64(id, recovery.id);
    enum err err = meta_setting_find(io, client, SETTING_REINSTALLED, 0, &done);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    if (slice_equal(bytes_slice(&done), slice_of(id, sizeof id)))
        return OK;
    TRY(meta_install_all(io, client));
    return meta_setting_put(io, client, SETTING_REINSTALLED, 0, NULL, slice_of(id, sizeof id));
}

/* --- once all ranges are available again --- */

static enum err recount(struct io *io, struct meta_client *client, uint64_t group,
                        const struct key_bound *bound)
{
    struct command command = {.type = COMMAND_USAGE_RECOUNT, .scope = {.scope = bound->bucket_id}};
    struct result result;
    enum err err = bound->key_bytes > 0 ? ERR_WOULD_BLOCK : OK; /* else it divides no bucket */
    while (err == ERR_WOULD_BLOCK)
        err = client_propose_to(io, client, group, &command, &result);
    return err;
}

/* Only the sum of a bucket's shares has a meaning, and shares of different ages do not add up. */
enum err meta_ranges_settle(struct io *io, struct meta_client *client, struct meta_group *root)
{
    if (!meta_group_has_ranges(root) || !group_leads(root))
        return OK;
    AUTO_VALUE(bytes) mark = {.max = META_SETTING_BYTES_MAX};
    AUTO(range_directory) directory = NULL;
    struct slice none = slice_of(NULL, 0);
    enum err err = meta_setting_find(io, client, SETTING_ADOPTION, ADOPTION_UNSETTLED, &mark);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(client_ranges(io, client, &directory));
    if (!client_reconcile_entries(io, client, directory))
        return ERR_BUSY;
    TRY(meta_setting_put(io, client, SETTING_ADOPTION, ADOPTION_KEPT_RANGE, NULL, none));
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct key_range *range = &directory->entries[i].range;
        TRY(recount(io, client, range->group, &range->start));
        if (range->end.bucket_id != range->start.bucket_id || range->start.key_bytes == 0)
            TRY(recount(io, client, range->group, &range->end));
    }
    if (!client_reconcile_entries(io, client, directory)) /* a new child was not counted */
        return ERR_BUSY;
    struct slice expected = bytes_slice(&mark);
    return meta_setting_put(io, client, SETTING_ADOPTION, ADOPTION_UNSETTLED, &expected, none);
}
