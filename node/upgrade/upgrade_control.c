/* See upgrade_control.h. */
#include "upgrade_control.h"

#include "rpc/gateway_id.h"
#include "runtime/fan_out.h"
#include "upgrade_core.h"

enum { POLL_MS = 100, FINALIZE_MS = 15000 };
#define SURVEY_NS (2 * IO_NS_PER_S)

static enum err read_state(struct io *io, struct upgrade *upgrade, uint32_t *out_level,
                           struct upgrade_decision *out_decision)
{
    if (upgrade->meta == NULL)
        return ERR_NOT_LEADER; /* the node started without a quorum */
    TRY(upgrade_decision_find(io, upgrade->meta, out_decision));
    return meta_feature_level(io, upgrade->meta, out_level);
}

enum err upgrade_find_status(struct io *io, struct upgrade *upgrade,
                             struct upgrade_status *out_status)
{
    uint32_t level = 0;
    struct upgrade_decision decision;
    TRY(read_state(io, upgrade, &level, &decision));
    *out_status = (struct upgrade_status){.feature_level = level, .is_held = decision.is_held};
    return OK;
}

static enum err decide(struct io *io, struct upgrade *upgrade, bool holds)
{
    uint32_t level = 0;
    struct upgrade_decision decision;
    TRY(read_state(io, upgrade, &level, &decision));
    if (holds && decision.finalized_level > level)
        return ERR_STALE;
    if (holds ? decision.is_held : decision.finalized_level >= FEATURE_LEVEL_LATEST)
        return OK;
    if (!holds && level < FEATURE_LEVEL_LATEST &&
        upgrade_check_support(io, upgrade, BY_OPERATOR) != OK)
        return io_canceled(io) ? ERR_CANCELED : ERR_MISMATCH;
    return upgrade_decision_replace(io, upgrade->meta, decision,
                                    holds ? UPGRADE_HELD : UPGRADE_FINALIZED);
}

static enum err decide_despite_races(struct io *io, struct upgrade *upgrade, bool holds)
{
    enum err err = ERR_PRECONDITION;
    for (unsigned tries = 0; err == ERR_PRECONDITION && tries < UPGRADE_RACES_MAX; tries++)
        err = decide(io, upgrade, holds);
    return err;
}

enum err upgrade_hold(struct io *io, struct upgrade *upgrade)
{
    return decide_despite_races(io, upgrade, true);
}

/* The members' workers raise the level, so this works on a gateway too. */
enum err upgrade_finalize(struct io *io, struct upgrade *upgrade)
{
    TRY(decide_despite_races(io, upgrade, false));
    for (unsigned polls = 0; polls < FINALIZE_MS / POLL_MS; polls++) {
        enum err err = upgrade_follow_level(io, upgrade);
        if (err != ERR_UNSUPPORTED)
            return err;
        TRY(io_sleep_ms(io, POLL_MS));
    }
    return ERR_TIMEOUT;
}

struct survey {
    struct upgrade *upgrade;
    struct host_release *hosts;
};

static void survey_member(struct io *io, uint32_t index, void *context)
{
    const struct survey *survey = context;
    struct host_release *host = &survey->hosts[index];
    struct member_report report;
    if (upgrade_call_member(io, survey->upgrade, host->node_id, 0, SURVEY_NS, &report) != OK)
        return;
    report.release.node_id = host->node_id;
    *host = report.release;
}

uint32_t upgrade_list_releases(struct io *io, struct upgrade *upgrade,
                               struct host_release out_hosts[UPGRADE_HOSTS_MAX])
{
    static_assert(UPGRADE_HOSTS_MAX == CLUSTER_HOSTS_MAX + 1);
    uint64_t ids[CLUSTER_HOSTS_MAX];
    uint32_t count = 0;
    if (upgrade->cluster != NULL)
        count = connections_list(io, cluster_connections(upgrade->cluster), ids);
    for (uint32_t i = 0; i < count; i++)
        out_hosts[i] = (struct host_release){.node_id = ids[i]};

    struct survey survey = {.upgrade = upgrade, .hosts = out_hosts};
    (void)fan_out(io, count, CLUSTER_HOSTS_MAX, survey_member, &survey); /* or some stay unknown */
    if (!node_id_is_gateway(upgrade->release.node_id))
        out_hosts[count++] = upgrade->release;
    return count;
}
