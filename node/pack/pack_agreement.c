/* See pack_agreement.h. */
#include "pack_agreement.h"

#include "base/host_role.h"
#include "base/log.h"
#include "cluster/cluster.h"
#include "meta/iterators.h"
#include "meta/settings.h"
#include "storaged/topology.h"

/* Hosts that start together publish their flags at slightly different times. */
#define WARN_AFTER_NS (10 * IO_NS_PER_S)

static const struct pack_flags defaults = {PACK_MODE_AUTO, PACK_DELAY_S_DEFAULT};

struct roster {
    struct {
        uint64_t id;
        struct pack_flags flags;
    } hosts[CLUSTER_HOSTS_MAX];
    uint32_t count;
};

static bool is_same(struct pack_flags a, struct pack_flags b)
{
    return a.mode == b.mode && a.delay_s == b.delay_s;
}

/* What cannot be understood may forbid packing. */
static struct pack_flags decode_flags(struct slice value)
{
    struct pack_flags flags = defaults;
    struct codec codec = codec_reader(value);
    pack_flags_walk(&codec, &flags);
    if (codec_finish(&codec, "pack flags") != OK)
        return (struct pack_flags){PACK_MODE_NEVER, PACK_DELAY_S_DEFAULT};
    return flags;
}

/* The members with the meta role, also those that are offline. Rows of other hosts are obsolete. */
static enum err read_roster(struct io *io, const struct pack_agreement *agreement,
                            struct roster *out_roster)
{
    const struct members *members = cluster_members(agreement->cluster);
    out_roster->count = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        uint64_t id = members->of[i].node_id;
        if (!host_roles_include(storage_host_roles(agreement->storage, id), HOST_ROLE_META))
            continue;
        out_roster->hosts[out_roster->count].id = id;
        out_roster->hosts[out_roster->count++].flags = defaults;
    }
    AUTO_VALUE(setting_iterator) rows = {.client = agreement->meta, .kind = SETTING_PACK_FLAGS};
    while (setting_iterator_next(io, &rows)) {
        for (uint32_t host = 0; host < out_roster->count; host++) {
            if (out_roster->hosts[host].id == rows.id)
                out_roster->hosts[host].flags = decode_flags(rows.value);
        }
    }
    return rows.err;
}

static enum err publish(struct io *io, const struct pack_agreement *agreement, uint64_t id,
                        struct pack_flags flags)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    if (!is_same(flags, defaults))
        pack_flags_walk(&codec, &flags);
    return meta_setting_put(io, agreement->meta, SETTING_PACK_FLAGS, id, NULL, bytes_slice(&value));
}

static const char *address_of(const struct pack_agreement *agreement, uint64_t id)
{
    const struct members *members = cluster_members(agreement->cluster);
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->of[i].node_id == id)
            return members->of[i].address;
    }
    return "unknown";
}

/* `overriding` is a host whose flags are more cautious than this one's, if there is any. */
static void log_difference(struct io *io, struct pack_agreement *agreement, uint64_t overriding)
{
    if (is_same(agreement->agreed, agreement->own)) {
        if (agreement->logged.delay_s != 0)
            log_info("pack: this host's --pack and --pack-delay are in effect");
        agreement->logged = (struct pack_flags){0};
        agreement->differs_since_ns = 0;
        return;
    }
    if (agreement->differs_since_ns == 0)
        agreement->differs_since_ns = io_now_ns(io);
    if (io_now_ns(io) - agreement->differs_since_ns < WARN_AFTER_NS ||
        is_same(agreement->agreed, agreement->logged))
        return;
    agreement->logged = agreement->agreed;
    log_warn("pack: the cluster follows --pack %s --pack-delay %u instead of this host's flags, "
             "because another host is more cautious; use the same flags on all hosts host=%s",
             pack_mode_text(agreement->agreed.mode), agreement->agreed.delay_s,
             address_of(agreement, overriding));
}

enum err pack_agreement_refresh(struct io *io, struct pack_agreement *agreement)
{
    if (agreement->cluster == NULL) {
        agreement->agreed = agreement->own;
        return OK;
    }
    struct roster roster;
    TRY(read_roster(io, agreement, &roster));
    uint64_t own_id = storage_identity_of(agreement->storage)->node_id;
    uint64_t overriding = 0;
    struct pack_flags agreed = agreement->own;
    for (uint32_t i = 0; i < roster.count; i++) {
        struct pack_flags flags = roster.hosts[i].flags;
        if (roster.hosts[i].id == own_id) {
            if (!is_same(flags, agreement->own))
                TRY(publish(io, agreement, own_id, agreement->own));
        } else if (!is_same(pack_flags_merge(agreed, flags), agreed)) {
            agreed = pack_flags_merge(agreed, flags);
            overriding = roster.hosts[i].id;
        }
    }
    agreement->agreed = agreed;
    log_difference(io, agreement, overriding);
    return OK;
}
