/* Brings a store of any earlier level to the floor; see upgrade.h. */
#include "base/log.h"
#include "base/mem.h"
#include "meta/install.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "storaged/format.h"
#include "storaged/profiles.h"
#include "upgrade_core.h"

enum { RANGES_POLL_MS = 100 };
#define ELECTIONS_NS (15 * IO_NS_PER_S) /* of the key ranges, after a full stop */
#define INSTALL_NS IO_NS_PER_S

static enum err refuse_hold(uint32_t version, const char *cause, const char *remedy)
{
    log_error("upgrade: cannot start: %s at format version %u, but this release needs version %d; "
              "the data is unchanged. To upgrade, with no way back, %s. To keep a way back, "
              "upgrade one release at a time, and finalize each upgrade",
              cause, version, FEATURE_LEVEL_FLOOR, remedy);
    return ERR_PRECONDITION;
}

enum err upgrade_check_flag(struct io *io, const char *const *directories, uint32_t count)
{
    uint32_t version = storage_stored_format_version(io, directories, count);
    if (version == 0 || version >= FEATURE_LEVEL_FLOOR)
        return OK;
    return refuse_hold(version, "--hold-upgrade would keep the drives",
                       "start without that flag and without SHALE_HOLD_UPGRADE");
}

/* --- the members --- */

struct poll {
    struct upgrade *upgrade;
    uint32_t level;
    uint8_t prepare;
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    bool wants_hold, can_roll_back; /* any host */
    bool is_incomplete;             /* an online host has not responded */
};

static void note_report(struct poll *poll, const struct member_report *report)
{
    /* Otherwise the old release refuses the drives, or a level that a recovery has raised. */
    poll->can_roll_back |=
        report->drives_version == 0 ||
        (report->drives_version < FEATURE_LEVEL_FLOOR && report->drives_version >= poll->level);
    poll->wants_hold |= report->wants_hold;
}

static void poll_member(struct io *io, uint32_t index, void *context)
{
    struct poll *poll = context;
    const struct host_state *host = &poll->hosts[index];
    struct member_report report;
    enum err err = upgrade_call_member(io, poll->upgrade, host->node_id, poll->prepare,
                                       UPGRADE_CALL_NS, &report);
    if (err == OK)
        note_report(poll, &report);
    else
        poll->is_incomplete |= host->here;
}

static enum err poll_members(struct io *io, struct poll *poll)
{
    struct cluster *cluster = poll->upgrade->cluster;
    if (cluster == NULL)
        return OK;
    uint32_t count = connections_show(cluster_connections(cluster), poll->hosts);
    return fan_out(io, count, CLUSTER_HOSTS_MAX, poll_member, poll);
}

/* A hold that came back with a backup, or that a recovery has overruled, protects nothing. */
static enum err check_hold(struct io *io, struct poll *poll)
{
    struct upgrade *upgrade = poll->upgrade;
    struct upgrade_decision decision;
    TRY(upgrade_decision_find(io, upgrade->meta, &decision));
    note_report(
        poll, &(struct member_report){.wants_hold = atomic_load(&upgrade->wants_hold),
                                      .drives_version = storage_format_version(upgrade->storage)});
    TRY(poll_members(io, poll));
    if (!decision.is_held && !poll->wants_hold)
        return OK;
    if (!poll->can_roll_back)
        return decision.is_held && poll->is_incomplete ? ERR_BUSY : OK;
    return refuse_hold(poll->level, "the upgrade is held",
                       "start the former release without --hold-upgrade, run `shale admin upgrade "
                       "finalize`, and then start this one again");
}

/* --- the root --- */

/* An upgrade does not change how objects are stored (I631). A store that is being founded has no
 * level row, like one of level 4, but no buckets either. */
static enum err keep_uncompressed(struct io *io, struct upgrade *upgrade, uint32_t level)
{
    if (level_has(level, FEATURE_COMPRESSION))
        return OK;
    if (level == FEATURE_LEVEL_4) {
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(io, upgrade->meta, SLICE_LITERAL(""), SLICE_LITERAL(""), 1, &page));
        /* The buckets may be younger than a raise by another host. */
        TRY(meta_feature_level(io, upgrade->meta, &level));
        if (page->count == 0 || level_has(level, FEATURE_COMPRESSION))
            return OK;
        TRY(meta_feature_level_raise(io, upgrade->meta, FEATURE_LEVEL_5)); /* for settings */
    }
    return storage_keep_uncompressed(io, upgrade->meta);
}

enum err upgrade_raise_to_floor(struct io *io, struct upgrade *upgrade, uint32_t level)
{
    assert(level < FEATURE_LEVEL_FLOOR);
    AUTO_FREE struct poll *poll = mem_new(struct poll);
    poll->upgrade = upgrade;
    poll->level = level;
    TRY(check_hold(io, poll));
    TRY(storage_raise_format_version(io, upgrade->storage, FEATURE_LEVEL_FLOOR));
    /* A member that misses this raises its drives at its own start. */
    poll->prepare = FEATURE_LEVEL_FLOOR;
    TRY(poll_members(io, poll));
    TRY(keep_uncompressed(io, upgrade, level));
    TRY(meta_feature_level_raise(io, upgrade->meta, FEATURE_LEVEL_FLOOR));
    if (upgrade->had_old_drives || level > FEATURE_LEVEL_4) /* otherwise the store is new */
        log_info("upgrade: migrated the metadata from=%u feature_level=%d", level,
                 FEATURE_LEVEL_FLOOR);
    return OK;
}

/* --- the key ranges --- */

enum err upgrade_await_ranges(struct io *io, struct upgrade *upgrade)
{
    SCOPED_TIMEOUT(io,
                   upgrade->had_old_drives || upgrade->had_old_level ? ELECTIONS_NS : INSTALL_NS);
    while (meta_install_cluster_available(io, upgrade->meta) != OK &&
           io_sleep_ms(io, RANGES_POLL_MS) == OK && io_now_ns(io) < io_deadline(io))
        ;
    return io_canceled(io) ? ERR_CANCELED : OK;
}
