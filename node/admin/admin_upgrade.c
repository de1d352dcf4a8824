/* The hosts' versions and the upgrade hold (upgrade_control.h), on the admin listener. */
#include "admin_call.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "base/log.h"
#include "meta/features.h"
#include "upgrade_control.h"

static json_t *known_text(const char *text)
{
    return text[0] != '\0' ? admin_json_text(text) : json_null();
}

struct admin_result admin_list_versions(struct io *io, const struct admin_call *call)
{
    struct host_release hosts[UPGRADE_HOSTS_MAX];
    uint32_t count = upgrade_list_releases(io, node_upgrade(call->node), hosts);
    json_t *list = json_array();
    for (const struct host_release *host = hosts; host < hosts + count; host++) {
        json_t *format =
            host->format_version > 0 ? json_integer(host->format_version) : json_null();
        (void)json_array_append_new(
            list, json_pack("{s:o, s:o, s:o, s:o}", "id", admin_describe_id(host->node_id),
                            "version", known_text(host->version), "commit",
                            known_text(host->commit), "format_version", format));
    }
    return admin_ok(json_pack("{s:o}", "hosts", list));
}

struct admin_result admin_show_upgrade(struct io *io, const struct admin_call *call)
{
    struct upgrade_status status;
    enum err err = upgrade_find_status(io, node_upgrade(call->node), &status);
    if (err != OK)
        return admin_failure_of("read the state of the upgrade", err);
    return admin_ok(json_pack("{s:i, s:i, s:b}", "feature_level", (int)status.feature_level,
                              "format_version", FEATURE_LEVEL_LATEST, "held", (int)status.is_held));
}

struct admin_result admin_hold_upgrade(struct io *io, const struct admin_call *call)
{
    const char *action = "hold the upgrade";
    enum err err = upgrade_hold(io, node_upgrade(call->node));
    if (err == OK) {
        log_info("admin: upgrades are held");
        return admin_show_upgrade(io, call);
    }
    if (err == ERR_STALE)
        return admin_failure(409, action,
                             "it is already being finalized, and no host can be rolled back");
    return admin_failure_of(action, err);
}

struct admin_result admin_finalize_upgrade(struct io *io, const struct admin_call *call)
{
    const char *action = "finalize the upgrade";
    enum err err = upgrade_finalize(io, node_upgrade(call->node));
    if (err == OK) {
        log_info("admin: the upgrade is finalized");
        return admin_show_upgrade(io, call);
    }
    if (err == ERR_MISMATCH)
        return admin_failure(409, action,
                             "a host is offline, or a host or gateway runs an earlier release; see "
                             "`shale admin hosts`");
    return admin_failure(
        503, action, "%s; it may have begun, and `shale admin upgrade` shows whether it is held",
        err_text(err));
}
