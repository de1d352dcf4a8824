/* Which hosts there are and how they are, who leads, how far the data is from its redundancy. */
#include "admin.h"
#include "admin_call.h"
#include "admin_health.h"
#include "admin_holds.h"
#include "admin_ids.h"
#include "admin_json.h"
#include "admin_network.h"
#include "admin_problems.h"
#include "admin_recovery.h"
#include "admin_removal.h"
#include "admin_shared.h"
#include "capacity.h"
#include "cluster/cluster.h"
#include "cluster/sightings.h"
#include "meta/gateways.h"
#include "meta/voters.h"
#include "rpc/gateway_id.h"
#include "storaged/topology.h"
#include "storaged/write_state.h"
#include "target_status.h"
#include <inttypes.h>
#include <stdio.h>

#define GATEWAYS_NS IO_NS_PER_S

struct host_line {
    const char *address, *trouble; /* NULL: none */
    uint64_t node_id;
    bool here;
    uint64_t seconds; /* here, or away */
    uint64_t latency_ns;
};

static json_t *text_or_null(const char *text)
{
    return text != NULL && text[0] != '\0' ? admin_json_text(text) : json_null();
}

static bool has_voter(struct node *node, uint64_t node_id)
{
    struct meta_voters voters;
    meta_group_voters(node_meta(node), &voters);
    uint64_t host = node_id == storage_identity_of(node_storage(node))->node_id ? 0 : node_id;
    for (uint32_t i = 0; i < voters.current.count; i++) {
        if (voters.current.of[i].host == host)
            return true;
    }
    return false;
}

static json_t *describe_roles(uint32_t roles)
{
    json_t *names = json_array();
    for (uint32_t role = 1; role < HOST_ROLES_ALL; role <<= 1) {
        if (host_roles_include(roles, role))
            (void)json_array_append_new(names, json_string(host_role_name(role)));
    }
    return names;
}

static json_t *describe_host(struct node *node, const struct host_line *host, uint64_t leader)
{
    char id[2 * sizeof host->node_id + 1];
    (void)snprintf(id, sizeof id, "%016" PRIx64, host->node_id); /* it fits */
    struct host_location location = storage_host_location(node_storage(node), host->node_id);
    return json_pack("{s:o, s:s, s:s, s:b, s:b, s:o, s:o, s:o, s:o, s:o, s:o}", "address",
                     text_or_null(host->address), "id", id, "state", host->here ? "here" : "away",
                     "leads", (int)(host->here && host->node_id == leader), "votes",
                     (int)has_voter(node, host->node_id), "zone", text_or_null(location.zone),
                     "rack", text_or_null(location.rack), "seconds",
                     admin_json_number(host->seconds), "round_trip_us",
                     admin_json_number(host->latency_ns / 1000), "trouble",
                     text_or_null(host->here ? NULL : host->trouble), "roles",
                     describe_roles(storage_host_roles(node_storage(node), host->node_id)));
}

static void add_others(struct io *io, struct node *node, uint64_t leader, json_t *list)
{
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t count = connections_show(cluster_connections(node_cluster(node)), hosts);
    uint64_t now_ms = io_wall_ms(io);
    for (uint32_t i = 0; i < count; i++) {
        const struct host_state *host = &hosts[i];
        const char *failure = sightings_start_failure(io, node_cluster(node), host->address);
        AUTO_STRING trouble = failure != NULL ? mem_format("its start failed: %s", failure) : NULL;
        struct host_line line = {
            .address = host->address,
            .trouble = trouble != NULL ? trouble : host->trouble,
            .node_id = host->node_id,
            .here = host->here,
            .seconds = now_ms < host->since_ms ? 0 : (now_ms - host->since_ms) / 1000,
            .latency_ns = host->latency_ns,
        };
        json_t *description = describe_host(node, &line, leader);
        if (!host->was_here)
            (void)json_object_set_new(description, "never_seen", json_true());
        (void)json_array_append_new(list, description);
    }
}

static json_t *list_hosts(struct io *io, struct node *node)
{
    const struct cluster *cluster = node_cluster(node);
    uint64_t own = storage_identity_of(node_storage(node))->node_id;
    uint64_t leader = cluster == NULL ? own : meta_group_leading_host(node_meta(node));
    struct host_line line = {.address = cluster == NULL ? NULL : cluster_own_address(cluster),
                             .node_id = own,
                             .here = true,
                             .seconds = node_seconds(io, node)};
    json_t *list = json_array();
    if (!node_id_is_gateway(own))
        (void)json_array_append_new(list, describe_host(node, &line, leader));
    if (cluster != NULL)
        add_others(io, node, leader, list);
    admin_mark_removals(io, node, list);
    return list;
}

static json_t *describe_gateway(struct io *io, const struct gateway_record *gateway, uint64_t own)
{
    uint64_t now_ms = io_wall_ms(io);
    uint64_t seconds = now_ms < gateway->started_ms ? 0 : (now_ms - gateway->started_ms) / 1000;
    return json_pack("{s:o, s:o, s:o, s:i, s:b}", "name", admin_json_text(gateway->name), "id",
                     admin_describe_id(gateway->id), "seconds", admin_json_number(seconds),
                     "format_version", (int)gateway->format_version, "self",
                     (int)(gateway->id == own));
}

/* Null if the registry cannot be read: the status must not wait for a leader. */
static json_t *list_gateways(struct io *io, struct node *node)
{
    AUTO(gateway_list) gateways = NULL;
    if (node_cluster(node) == NULL)
        return json_array();
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + GATEWAYS_NS);
    enum err err = meta_gateways_list(io, node_meta_client(node), &gateways);
    (void)io_set_deadline(io, former_ns);
    if (err != OK)
        return json_null();
    uint64_t own = storage_identity_of(node_storage(node))->node_id;
    json_t *list = json_array();
    for (uint32_t i = 0; i < gateways->count; i++) {
        if (!gateways->of[i].expired)
            (void)json_array_append_new(list, describe_gateway(io, &gateways->of[i], own));
    }
    return list;
}

static json_t *describe_health(struct io *io, const struct storage *storage,
                               struct audit_counts counts)
{
    struct storage_health health;
    if (!storage_health(io, storage, &health))
        return json_null();
    /* The coordinator's gauges lag, so they only stand in for a count that was cut short. */
    if (counts.exact || counts.degraded > health.degraded_blocks)
        health.degraded_blocks = counts.degraded;
    if (counts.exact || counts.unreadable > health.unreadable_blocks)
        health.unreadable_blocks = counts.unreadable;
    if (health.degraded_blocks == 0)
        health.seconds_left = 0;
    return json_pack(
        "{s:o, s:o, s:o, s:o}", "degraded_blocks", admin_json_number(health.degraded_blocks),
        "unreadable_blocks", admin_json_number(health.unreadable_blocks), "repairing_volumes",
        admin_json_number(health.repairing_volumes), "seconds_left",
        health.seconds_left == 0 ? json_null() : admin_json_number(health.seconds_left));
}

static json_t *describe_profile(struct redundancy profile)
{
    return profile.data_shards == 0
               ? json_null()
               : json_sprintf("%u+%u", profile.data_shards, profile.parity_shards);
}

/* The field "write_state", and "writes", which has the same as a log line. */
static json_t *describe_writes(struct io *io, const struct storage *storage, uint32_t full_groups)
{
    char line[STORAGE_WRITES_TEXT_BYTES];
    (void)storage_writes(io, storage, line); /* the state follows */
    struct write_state writes = storage_write_state(io, storage);
    if (writes.state != STORAGE_WRITES_NO_SPACE && full_groups > 0) {
        (void)snprintf(line, sizeof line, /* it fits */
                       "refused in %" PRIu32
                       " key range%s: too many metadata voters have full drives",
                       full_groups, full_groups == 1 ? "" : "s");
        writes.is_refused = true;
        writes.text = line;
    }
    const char *state = writes.is_refused                      ? "refused"
                        : writes.state == STORAGE_WRITES_WHOLE ? "ok"
                                                               : "degraded";
    return json_pack("{s:o, s:{s:s, s:s, s:o, s:o, s:i, s:i, s:i}}", "writes",
                     admin_json_text(line), "write_state", "state", state, "message", writes.text,
                     "profile", describe_profile(writes.profile), "usual_profile",
                     describe_profile(writes.usual), "drives", (int)writes.drives, "offline_drives",
                     (int)writes.offline_drives, "full_drives", (int)writes.full_drives);
}

static json_t *describe_capacity(const struct tier_capacity *tier)
{
    return json_pack("{s:o, s:o, s:o}", "usable_bytes", admin_json_number(tier->usable_bytes),
                     "used_bytes", admin_json_number(tier->used_bytes), "profile",
                     describe_profile(tier->profile));
}

static json_t *describe_tier(const struct capacity *capacity, bool fast)
{
    const struct tier_usage *usage = &capacity->usage.tiers[fast];
    json_t *description = describe_capacity(&capacity->tiers[fast]);
    (void)json_object_update_new(description,
                                 json_pack("{s:i, s:i, s:o, s:b}", "drives", (int)usage->drives,
                                           "online_drives", (int)usage->online_drives, "size_bytes",
                                           admin_json_number(usage->size_bytes), "has_classes",
                                           (int)(!fast || capacity->has_fast_class)));
    return description;
}

struct admin_result admin_show_capacity(struct io *io, const struct admin_call *call)
{
    struct capacity capacity;
    enum err err = node_ready(call->node) && !node_reads_only(call->node)
                       ? health_capacity(io, node_health_of(call->node), &capacity)
                       : FAIL(ERR_NOT_LEADER, "this host is not ready");
    if (err != OK)
        return admin_failure_of("compute the capacity", err);
    const struct storage_usage *usage = &capacity.usage;
    json_t *body = describe_capacity(&capacity.tiers[false]);
    (void)json_object_set_new(body, "stored_bytes", admin_json_number(usage->block_bytes));
    (void)json_object_set_new(body, "saved_bytes", admin_json_number(usage->saved_bytes));
    if (capacity.has_fast_class || storage_usage_has_tiers(usage))
        (void)json_object_set_new(body, "tiers",
                                  json_pack("{s:o, s:o}", "ordinary",
                                            describe_tier(&capacity, false), "fast",
                                            describe_tier(&capacity, true)));
    return admin_ok(body);
}

void admin_show_cluster(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct storage *storage = node_storage(admin->node);
    struct audit_counts counts;
    struct node_health health = health_assess(io, node_health_of(admin->node), &counts);
    char warning[STORAGE_POLICY_WARNING_BYTES];
    (void)storage_policy_warning(storage, warning); /* empty if there is none */
    json_t *data = describe_health(io, storage, counts);
    uint64_t degraded = (uint64_t)json_integer_value(json_object_get(data, "degraded_blocks"));
    AUTO_VALUE(problem_report)
    report = problems_find(io, node_health_of(admin->node), &health, degraded);
    json_t *response =
        json_pack("{s:o, s:o, s:o, s:o, s:o}", "actions", admin_describe_actions(&report), "hosts",
                  list_hosts(io, admin->node), "data", data, "warning", text_or_null(warning),
                  "redundancy", admin_describe_health(&health, false));
    size_t host_count = json_array_size(json_object_get(response, "hosts"));
    (void)json_object_set_new(response, "shared",
                              admin_describe_shared(io, admin->node, &health, host_count));
    (void)json_object_set_new(response, "network", admin_describe_network(io, admin->node));
    (void)json_object_set_new(response, "gateways", list_gateways(io, admin->node));
    (void)json_object_set_new(response, "fencing", admin_describe_fencing(io, admin->node));
    (void)json_object_update_new(response, admin_describe_problems(&report));
    (void)json_object_update_new(response, describe_writes(io, storage, health.parts.full_groups));
    admin_describe_holds(admin->node, response);
    target_status_describe(io, admin->node, response);
    admin_respond_json(io, exchange, 200, response);
}
