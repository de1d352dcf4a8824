/* mc admin info, mc admin service and mc quota. */
#include "base/mem.h"
#include "mc_call.h"
#include "meta/storage_class.h"
#include "rpc/gateway_id.h"
#include "storaged/topology.h"

static json_int_t number(const json_t *object, const char *field)
{
    return json_integer_value(json_object_get(object, field));
}

/* --- info --- */

static json_t *describe_drive(const json_t *drive, bool host_is_online, json_int_t index)
{
    const char *state = mc_text(drive, "state");
    json_int_t total = number(drive, "total_bytes");
    json_int_t available = number(drive, "free_bytes");
    bool serves =
        strcmp(state, "ok") == 0 || strcmp(state, "full") == 0 || strcmp(state, "draining") == 0;
    return json_pack("{s:s, s:s, s:s, s:s, s:I, s:I, s:I, s:i, s:i, s:I}", "endpoint",
                     mc_text(drive, "directory"), "path", mc_text(drive, "directory"), "uuid",
                     mc_text(drive, "id"), "state", serves && host_is_online ? "ok" : "offline",
                     "totalspace", total, "usedspace", total > available ? total - available : 0,
                     "availspace", available, "pool_index", 0, "set_index", 0, "disk_index", index);
}

struct overview {
    const json_t *hosts; /* of GET /cluster; this host is the first, if it is a member */
    bool is_member;
    const json_t *drives;   /* GET /drives */
    const json_t *versions; /* the hosts of GET /hosts/versions */
    const char *own_address;
    json_int_t drive_count, online_count;
};

static bool is_online(const json_t *host)
{
    return strcmp(mc_text(host, "state"), "here") == 0;
}

static const char *address_of(const struct overview *overview, const json_t *host)
{
    const char *address = mc_text(host, "address");
    return address[0] != '\0' ? address : overview->own_address;
}

static json_t *list_drives(struct overview *overview, const json_t *host, bool is_own)
{
    const json_t *drives = json_object_get(overview->drives, is_own ? "drives" : "others");
    json_t *list = json_array();
    for (size_t i = 0; i < json_array_size(drives); i++) {
        const json_t *drive = json_array_get(drives, i);
        if (!is_own && strcmp(mc_text(drive, "host"), mc_text(host, "address")) != 0)
            continue;
        if (json_is_true(json_object_get(drive, "metadata_only")))
            continue; /* mc adds up all drives as capacity */
        json_t *described = describe_drive(drive, is_online(host), overview->drive_count++);
        overview->online_count += strcmp(mc_text(described, "state"), "ok") == 0;
        (void)json_array_append_new(list, described);
    }
    return list;
}

static const char *version_of(const struct overview *overview, const json_t *host)
{
    for (size_t i = 0; i < json_array_size(overview->versions); i++) {
        const json_t *other = json_array_get(overview->versions, i);
        if (strcmp(mc_text(other, "id"), mc_text(host, "id")) == 0 &&
            mc_text(other, "version")[0] != '\0')
            return mc_text(other, "version");
    }
    return "unknown";
}

/* Only this host's view of the network is known. The uptime of another host is the
 * time for which it has been connected. */
static json_t *list_servers(const struct mc_call *call, struct overview *overview)
{
    json_t *servers = json_array();
    json_auto_t *network = json_object();
    for (size_t i = 0; i < json_array_size(overview->hosts); i++) {
        const json_t *host = json_array_get(overview->hosts, i);
        const char *state = is_online(host) ? "online" : "offline";
        bool is_own = i == 0 && overview->is_member;
        (void)json_object_set_new(network, address_of(overview, host), json_string(state));
        (void)json_array_append_new(
            servers,
            json_pack("{s:s, s:s, s:I, s:s, s:O*, s:o, s:i, s:[i]}", "state", state, "endpoint",
                      address_of(overview, host), "uptime",
                      is_online(host) ? number(host, "seconds") : 0, "version",
                      is_own ? call->version : version_of(overview, host), "network",
                      i == 0 ? network : NULL, "drives", list_drives(overview, host, is_own),
                      "poolNumber", 1, "poolNumbers", 1));
    }
    return servers;
}

/* Adds nothing unless the caller can read the usage and all buckets have been counted. */
static void add_usage(struct mc_call *call, json_t *info)
{
    json_int_t buckets = 0, objects = 0, noncurrent = 0, markers = 0, bytes = 0;
    AUTO_STRING after = NULL;
    do {
        AUTO_STRING target = mc_target("/buckets/usage", "after", after, NULL);
        json_auto_t *page = mc_get(call, target);
        const json_t *list = json_object_get(page, "buckets");
        if (page == NULL) {
            call->status = call->status == 403 ? 0 : call->status;
            return;
        }
        for (size_t i = 0; i < json_array_size(list); i++, buckets++) {
            const json_t *bucket = json_array_get(list, i);
            const json_t *usage = json_object_get(bucket, "usage");
            if (!json_is_object(usage))
                return;
            objects += number(usage, "objects");
            noncurrent += number(usage, "noncurrent_versions");
            markers += number(usage, "delete_markers");
            bytes += number(usage, "total_bytes") +
                     number(json_object_get(bucket, "snapshots"), "bytes") +
                     number(json_object_get(bucket, "recovery_points"), "bytes");
        }
        mem_free(after);
        after = mem_format("%s", mc_text(page, "next"));
    } while (after[0] != '\0');
    (void)json_object_update_new(
        info, json_pack("{s:{s:I}, s:{s:I}, s:{s:I}, s:{s:I}, s:{s:I}}", "buckets", "count",
                        buckets, "objects", "count", objects, "versions", "count",
                        noncurrent > 0 ? objects + noncurrent : 0, "deletemarkers", "count",
                        markers, "usage", "size", bytes));
}

json_t *mc_show_server(struct mc_call *call)
{
    json_auto_t *cluster = mc_get(call, "/cluster");
    json_auto_t *drives = mc_get(call, "/drives");
    json_auto_t *versions = mc_get(call, "/hosts/versions");
    if (call->status != 0)
        return NULL;
    const struct s3_header *host = s3_head_find(&call->exchange->head, "host");
    AUTO_STRING own_address = slice_to_text(host != NULL ? host->value : SLICE_LITERAL(""));
    struct overview overview = {.hosts = json_object_get(cluster, "hosts"),
                                .drives = drives,
                                .versions = json_object_get(versions, "hosts"),
                                .own_address = own_address,
                                .is_member = !node_id_is_gateway(
                                    storage_identity_of(node_storage(call->admin->node))->node_id)};
    json_t *servers = list_servers(call, &overview);
    struct storage_policy policy =
        storage_class_policy(node_storage(call->admin->node), STORAGE_CLASS_STANDARD);
    json_t *info =
        json_pack("{s:s, s:o, s:{s:s, s:I, s:I, s:i, s:[i], s:[I]}}", "mode",
                  node_ready(call->admin->node) ? "online" : "offline", "servers", servers,
                  "backend", "backendType", "Erasure", "onlineDisks", overview.online_count,
                  "offlineDisks", overview.drive_count - overview.online_count, "standardSCParity",
                  (int)policy.profile.parity_shards, "totalSets", 1, "totalDrivesPerSet",
                  overview.drive_count);
    add_usage(call, info);
    return info;
}

/* --- service --- */

json_t *mc_restart(struct mc_call *call)
{
    const char *dry_run = mc_parameter(call, "dry-run");
    if (strcmp(mc_parameter(call, "action"), "restart") != 0) {
        mc_fail(call, 501, "NotImplemented",
                "this command is not supported by Shale, which has only mc admin service restart");
        return NULL;
    }
    AUTO_STRING target =
        mc_target("/restart", "dry-run", dry_run[0] != '\0' ? dry_run : NULL, NULL);
    json_auto_t *result = mc_post(call, target, slice_of(NULL, 0));
    const struct s3_header *host = s3_head_find(&call->exchange->head, "host");
    AUTO_STRING address = slice_to_text(host != NULL ? host->value : SLICE_LITERAL(""));
    return result == NULL ? NULL
                          : json_pack("{s:s, s:b, s:[{s:s}]}", "action", "restart", "dryRun",
                                      json_is_true(json_object_get(result, "dry_run")), "results",
                                      "host", address);
}

/* --- quotas --- */

json_t *mc_set_quota(struct mc_call *call)
{
    json_int_t quota = 0, size = 0, rate = 0, requests = 0;
    const char *type = "";
    json_auto_t *body = mc_unpack(call, "{s?I, s?I, s?I, s?I, s?s}", "quota", &quota, "size", &size,
                                  "rate", &rate, "requests", &requests, "quotatype", &type);
    if (body == NULL)
        return NULL;
    if (rate != 0 || requests != 0 || (type[0] != '\0' && strcmp(type, "hard") != 0))
        mc_fail(call, 501, "NotImplemented",
                "this quota is not supported by Shale, which has hard limits on size only");
    json_int_t limit = size != 0 ? size : quota; /* the second is the older name */
    AUTO_STRING bytes = mem_format("%" JSON_INTEGER_FORMAT, limit);
    AUTO_STRING target = mc_target("/buckets/quota", "bucket", mc_parameter(call, "bucket"),
                                   "bytes", limit != 0 ? bytes : "none", NULL);
    mc_change(call, target);
    return NULL;
}

json_t *mc_show_quota(struct mc_call *call)
{
    AUTO_STRING target = mc_target("/buckets/quota", "bucket", mc_parameter(call, "bucket"), NULL);
    json_auto_t *bucket = mc_get(call, target);
    json_int_t limit = number(json_object_get(bucket, "quota"), "bytes");
    return json_pack("{s:I, s:I, s:s*}", "quota", limit, "size", limit, "quotatype",
                     limit != 0 ? "hard" : NULL);
}
