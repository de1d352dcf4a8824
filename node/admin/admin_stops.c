/* Stopping hosts safely (node/maintenance.h), on the admin listener. */
#include "admin_call.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "node/maintenance.h"

enum { NAME_SHOWN_BYTES = 300 };

/* The result has status 0 unless the request is refused. */
static struct admin_result find_hosts(const struct admin_call *call, const char *action,
                                      struct stop_hosts *out_hosts)
{
    struct slice list = admin_query_text(call->query, "hosts");
    *out_hosts = (struct stop_hosts){0};
    if (node_cluster(call->node) == NULL)
        return admin_failure(409, action, "this server has no other hosts");
    for (;;) {
        struct slice name = slice_first(list, slice_find(list, ','));
        if (name.bytes == 0 || name.bytes > NAME_SHOWN_BYTES)
            return admin_failure(400, action, "expected hosts=HOST[,HOST...]");
        enum err err = node_find_host(call->node, name, out_hosts);
        if (err != OK)
            return admin_failure(404, action, "'%.*s' matches %s", SLICE_PRINT(name),
                                 err == ERR_NOT_FOUND
                                     ? "no host; see `shale admin hosts`"
                                     : "several hosts; give the full address or the ID");
        if (name.bytes == list.bytes)
            return (struct admin_result){0};
        list = slice_skip(list, name.bytes + 1);
    }
}

static struct admin_result describe_verdict(const struct stop_verdict *verdict)
{
    json_t *reasons = json_array();
    for (uint32_t i = 0; i < verdict->count; i++)
        (void)json_array_append_new(reasons, json_pack("{s:s, s:o}", "code",
                                                       verdict->reasons[i].code, "message",
                                                       admin_json_text(verdict->reasons[i].text)));
    return admin_ok(json_pack("{s:b, s:o}", "can_stop", verdict->count == 0, "reasons", reasons));
}

struct admin_result admin_can_stop(struct io *io, const struct admin_call *call)
{
    struct stop_hosts hosts;
    struct stop_verdict verdict;
    struct admin_result refusal = find_hosts(call, "stop the hosts", &hosts);
    if (refusal.status != 0)
        return refusal;
    node_can_stop(io, call->node, &hosts, &verdict);
    return describe_verdict(&verdict);
}

struct admin_result admin_list_stops(struct io *io, const struct admin_call *call)
{
    struct planned_stops stops;
    enum err err = node_list_stops(io, call->node, &stops);
    if (err != OK)
        return admin_failure_of("list the planned stops", err);
    json_t *list = json_array();
    for (const struct planned_stop *stop = stops.of; stop < stops.of + stops.count; stop++)
        (void)json_array_append_new(
            list, json_pack("{s:o, s:o, s:o, s:b}", "address",
                            admin_describe_address(call->node, stop->host), "id",
                            admin_describe_id(stop->host), "until",
                            stop->until_ms != 0 ? admin_json_time(stop->until_ms) : json_null(),
                            "terminating", (int)stop->is_terminating));
    return admin_ok(json_pack("{s:o}", "stops", list));
}

/* A refusal is an error, so that the audit log records no change. */
static struct admin_result refuse(const char *action, const struct stop_verdict *verdict)
{
    struct admin_result result = admin_failure(412, action, "%s", verdict->reasons[0].text);
    (void)json_object_update_new(result.body, describe_verdict(verdict).body);
    return result;
}

struct admin_result admin_announce_stop(struct io *io, const struct admin_call *call)
{
    const char *action = "announce the stop";
    struct stop_hosts hosts;
    struct stop_verdict verdict;
    struct admin_result refusal = find_hosts(call, action, &hosts);
    if (refusal.status != 0)
        return refusal;
    uint32_t seconds = (uint32_t)admin_query_number(call->query, "seconds");
    enum err err = node_announce_stop(io, call->node, &hosts, seconds,
                                      admin_query_switch(call->query, "force"), &verdict);
    if (err != OK)
        return admin_failure_of(action, err);
    return verdict.count > 0 ? refuse(action, &verdict) : describe_verdict(&verdict);
}

struct admin_result admin_cancel_stop(struct io *io, const struct admin_call *call)
{
    const char *action = "cancel the stop";
    struct stop_hosts hosts;
    struct admin_result refusal = find_hosts(call, action, &hosts);
    if (refusal.status != 0)
        return refusal;
    enum err err = node_cancel_stop(io, call->node, &hosts);
    return err == OK ? admin_list_stops(io, call) : admin_failure_of(action, err);
}

struct admin_result admin_prepare_stop(struct io *io, const struct admin_call *call)
{
    struct stop_verdict verdict;
    if (node_prepare_stop(io, call->node, &verdict) != OK)
        return admin_failure(503, "prepare the stop", "this host does not serve");
    return describe_verdict(&verdict);
}
