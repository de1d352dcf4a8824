/* A recovered root adopts the groups that it has missed (I122); see meta/range_recovery.h. */
#include "base/log.h"
#include "base/mem.h"
#include "group_aside.h"
#include "group_core.h"
#include "group_sources.h"
#include "meta/quota.h"
#include "range_recovery_calls.h"
#include "state_range_recovery.h"

#include <inttypes.h>

#define CONTACT_WAIT_NS (3 * IO_NS_PER_S) /* for a host that runs to connect */
#define OFFER_WAIT_NS (60 * IO_NS_PER_S)  /* for one that has connected to restart */
enum { POLL_MS = 100 };

enum err meta_ranges_are_adopted(struct io *io, struct meta_client *client, bool *out_done)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, client, SETTING_ADOPTION, ADOPTION_FLOOR, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_done = err == ERR_NOT_FOUND;
    return OK;
}

/* --- this host's groups --- */

static enum err offer_group(struct io *io, struct meta_client *client, uint64_t group,
                            const struct key_bound *start)
{
    if (group <= META_ROOT_GROUP)
        return OK;
    for (bool is_counted = false; !is_counted;) /* as before any split */
        TRY(meta_bucket_usage_count(io, client, &is_counted));
    struct command command = {.type = COMMAND_RANGE_OFFER,
                              .split = {.child = group, .at = key_bound_position(start)}};
    struct result result;
    enum err err = client_propose_again(io, client, META_ROOT_GROUP, &command, &result);
    if (err == OK)
        log_info("meta: the recovered root has adopted a key range range=%" PRIu64, group);
    return err == ERR_STALE || err == ERR_LIMIT || err == ERR_NO_SPACE ? OK : err;
}

/* The link comes first, so that no entry reaches beyond its group if the offers end midway. */
static enum err offer_groups(struct io *io, struct meta_client *client, struct meta_group *root)
{
    AUTO_FREE struct range_source *sources = NULL;
    uint32_t count = 0;
    TRY(group_list_sources(io, root, &sources, &count));
    TRY(group_aside_add_damaged(io, root, &sources, &count));
    for (uint32_t i = 0; i < count; i++) {
        const struct key_range *range = &sources[i].range;
        TRY(offer_group(io, client, range->next_group, &range->end));
        TRY(offer_group(io, client, range->group, &range->start));
    }
    return OK;
}

/* --- the other hosts --- */

/* How long the hosts that have made no offers yet are waited for. */
static enum err find_wait(struct io *io, struct meta_client *client, struct meta_group *root,
                          const struct range_adoption *adoption, struct slice recovery,
                          uint64_t *out_wait_ns)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    uint64_t hosts[META_HOSTS_MAX];
    uint32_t count = group_list_other_hosts(root, hosts);
    /* Only the leader is in contact with all hosts. */
    bool leads = group_leads(root);
    *out_wait_ns = 0;
    for (uint32_t i = 0; i < count && *out_wait_ns < OFFER_WAIT_NS; i++) {
        enum err err = meta_setting_find(io, client, SETTING_RANGES_OFFERED, hosts[i], &value);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        if (err != OK || !slice_equal(bytes_slice(&value), recovery))
            *out_wait_ns = leads && !adoption->has_met(adoption->context, hosts[i])
                               ? CONTACT_WAIT_NS
                               : OFFER_WAIT_NS;
    }
    return OK;
}

static enum err end_adoption(struct io *io, struct meta_client *client)
{
    AUTO(range_directory) directory = NULL;
    TRY(client_ranges(io, client, &directory));
    (void)client_reconcile_entries(io, client, directory); /* meta_ranges_settle continues */
    return meta_setting_put(io, client, SETTING_ADOPTION, ADOPTION_FLOOR, NULL, slice_of(NULL, 0));
}

enum err meta_ranges_adopt(struct io *io, struct meta_client *client, struct meta_group *root,
                           const struct range_adoption *adoption)
{
    uint64_t began_ns = io_now_ns(io);
    bool is_done = false;
    TRY(meta_ranges_are_adopted(io, client, &is_done));
    if (is_done)
        return OK;
    uint8_t id[sizeof(uint64_t)];
    struct slice recovery = slice_of(id, sizeof id);
    store_u64(id, meta_group_incarnation(root)->lineage[0].id);
    TRY(offer_groups(io, client, root));
    TRY(meta_setting_put(io, client, SETTING_RANGES_OFFERED, adoption->host, NULL, recovery));
    while (!is_done) {
        uint64_t wait_ns = 0;
        TRY(find_wait(io, client, root, adoption, recovery, &wait_ns));
        TRY(io_now_ns(io) - began_ns >= wait_ns ? end_adoption(io, client)
                                                : io_sleep_ms(io, POLL_MS));
        TRY(meta_ranges_are_adopted(io, client, &is_done));
    }
    AUTO(range_directory) directory = NULL;
    return client_ranges(io, client, &directory); /* so that no call goes to a replaced group */
}
