/* See admin_upgrade.h. */
#include "admin_upgrade.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "admin_request.h"
#include "base/log.h"
#include "meta/features.h"
#include "node/upgrade_control.h"

static json_t *known_text(const char *text)
{
    return text[0] != '\0' ? admin_json_text(text) : json_null();
}

void admin_list_versions(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct host_release hosts[UPGRADE_HOSTS_MAX];
    uint32_t count = upgrade_list_releases(io, node_upgrade(admin->node), hosts);
    json_t *list = json_array();
    for (const struct host_release *host = hosts; host < hosts + count; host++) {
        json_t *format =
            host->format_version > 0 ? json_integer(host->format_version) : json_null();
        (void)json_array_append_new(
            list, json_pack("{s:o, s:o, s:o, s:o}", "id", admin_describe_id(host->node_id),
                            "version", known_text(host->version), "commit",
                            known_text(host->commit), "format_version", format));
    }
    admin_respond_json(io, exchange, 200, json_pack("{s:o}", "hosts", list));
}

void admin_show_upgrade(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct upgrade_status status;
    enum err err = upgrade_find_status(io, node_upgrade(admin->node), &status);
    if (err != OK)
        admin_refuse_err(io, exchange, "read the state of the upgrade", err);
    else
        admin_respond_json(io, exchange, 200,
                           json_pack("{s:i, s:i, s:b}", "feature_level", (int)status.feature_level,
                                     "format_version", FEATURE_LEVEL_LATEST, "held",
                                     (int)status.is_held));
}

void admin_hold_upgrade(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    const char *action = "hold the upgrade";
    enum err err = upgrade_hold(io, node_upgrade(admin->node));
    if (err == OK) {
        log_info("admin: upgrades are held");
        admin_show_upgrade(io, admin, exchange);
    } else if (err == ERR_STALE) {
        admin_refuse(io, exchange, 409, action,
                     "it is already being finalized, and no host can be rolled back");
    } else if (err == ERR_UNSUPPORTED) {
        admin_refuse(io, exchange, 409, action,
                     "format version 4 cannot store a hold; start the hosts with --hold-upgrade");
    } else {
        admin_refuse_err(io, exchange, action, err);
    }
}

void admin_finalize_upgrade(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    const char *action = "finalize the upgrade";
    enum err err = upgrade_finalize(io, node_upgrade(admin->node));
    if (err == OK) {
        log_info("admin: the upgrade is finalized");
        admin_show_upgrade(io, admin, exchange);
    } else if (err == ERR_MISMATCH) {
        admin_refuse(io, exchange, 409, action,
                     "a host is offline, or a host or gateway runs an earlier release; see "
                     "`shale admin hosts`");
    } else if (err == ERR_UNSUPPORTED) {
        admin_refuse(io, exchange, 409, action,
                     "at format version 4 only --hold-upgrade holds it; restart the hosts without "
                     "that flag");
    } else {
        admin_refuse(io, exchange, 503, action,
                     "%s; it may have begun, and `shale admin upgrade` shows whether it is held",
                     err_text(err));
    }
}
