/* See admin_removal.h. */
#include "admin_removal.h"

#include "admin_estimate.h"
#include "admin_json.h"
#include "base/mem.h"
#include "meta/voters.h"
#include "node/removal.h"

#include <inttypes.h>

/* --- responses --- */

static json_t *describe_id(uint64_t id)
{
    AUTO_STRING text = mem_format("%016" PRIx64, id);
    return json_string(text);
}

static json_t *describe_host(const struct departing_host *host)
{
    return json_pack("{s:o, s:o}", "address", admin_json_text(host->address), "id",
                     describe_id(host->id));
}

static json_t *describe_stage(const struct leaving_host *leaving)
{
    return json_string(leaving->stopping ? "stopping" : "draining");
}

static struct admin_result refuse(const char *action, enum err err, const char *refusal)
{
    if (refusal[0] == '\0')
        return admin_failure_of(action, err);
    return admin_failure(err == ERR_NOT_FOUND ? 404 : 409, action, "%s", refusal);
}

void admin_mark_removals(struct io *io, struct node *node, json_t *hosts)
{
    size_t index = 0;
    json_t *host = NULL;
    json_array_foreach(hosts, index, host)
    {
        uint64_t id = strtoull(json_string_value(json_object_get(host, "id")), NULL, 16);
        const struct leaving_host *leaving = host_removals_find(node_removals(node), id);
        (void)json_object_set_new(host, "removal",
                                  leaving != NULL ? describe_stage(leaving) : json_null());
        if (leaving != NULL && meta_group_ranges_may_need(io, node_meta(node), id))
            (void)json_object_set_new(host, "removal_awaits_range", json_true());
    }
}

static void add_removed(void *context, const struct host_tombstone *tombstone)
{
    (void)json_array_append_new(context, describe_host(&tombstone->host));
}

/* Tombstones are read last, so a host that is in neither list was not removed. */
struct admin_result admin_list_removals(struct io *io, const struct admin_call *call)
{
    struct meta_client *meta = call->meta;
    struct host_removals removals;
    json_t *removed = json_array();
    enum err err = meta_removals_find(io, meta, &removals);
    if (err == OK)
        err = meta_tombstones_visit(io, meta, add_removed, removed);
    if (err != OK) {
        json_decref(removed);
        return refuse("list the removals", err, "");
    }
    json_t *hosts = json_array();
    for (uint32_t i = 0; i < removals.count; i++) {
        json_t *host = describe_host(&removals.of[i].host);
        (void)json_object_set_new(host, "removal", describe_stage(&removals.of[i]));
        (void)json_array_append_new(hosts, host);
    }
    return admin_ok(json_pack("{s:o, s:o}", "hosts", hosts, "removed", removed));
}

/* --- parameters --- */

static bool read_names(struct slice list, struct removal_request *request)
{
    for (;;) {
        size_t end = slice_find(list, ',');
        if (end == 0 || request->name_count == META_HOSTS_MAX)
            return false;
        request->names[request->name_count++] = slice_first(list, end);
        if (end == list.bytes)
            return true;
        list = slice_skip(list, end + 1);
    }
}

/* --- changes --- */

static json_t *describe_outcome(struct node *node, const struct removal_outcome *outcome,
                                bool dry_run)
{
    json_t *hosts = json_array();
    bool includes_self = false;
    for (uint32_t i = 0; i < outcome->host_count; i++) {
        (void)json_array_append_new(hosts, describe_host(&outcome->hosts[i]));
        includes_self |= outcome->hosts[i].id == storage_identity_of(node_storage(node))->node_id;
    }
    return json_pack("{s:o, s:b, s:b, s:o}", "hosts", hosts, "includes_self", (int)includes_self,
                     "dry_run", (int)dry_run, "estimate",
                     outcome->has_estimate ? admin_estimate_json(&outcome->estimate) : json_null());
}

struct admin_result admin_remove_hosts(struct io *io, const struct admin_call *call)
{
    struct removal_request request = {.dry_run = admin_query_switch(call->query, "dry-run"),
                                      .allows_lower_parity =
                                          admin_query_switch(call->query, "allow-lower-parity")};
    if (!read_names(admin_query_text(call->query, "hosts"), &request))
        return admin_failure(400, "remove the hosts",
                             "expected hosts=HOST[,HOST...] with at most %d hosts", META_HOSTS_MAX);
    AUTO_FREE struct removal_outcome *outcome = mem_new(struct removal_outcome);
    enum err err = node_remove_hosts(io, call->node, &request, outcome);
    struct admin_result result;
    /* A dry run shows the estimate together with its verdict. */
    if (err == OK || (err == ERR_INVALID && request.dry_run && outcome->has_estimate))
        result = admin_ok(describe_outcome(call->node, outcome, request.dry_run));
    else
        result = refuse(request.name_count == 1 ? "remove the host" : "remove the hosts", err,
                        outcome->refusal);
    return result;
}

struct admin_result admin_cancel_removal(struct io *io, const struct admin_call *call)
{
    char refusal[REMOVAL_TEXT_BYTES];
    enum err err =
        node_cancel_removal(io, call->node, admin_query_text(call->query, "host"), refusal);
    if (err == OK)
        return admin_list_removals(io, call);
    return refuse("cancel the removal", err, refusal);
}
