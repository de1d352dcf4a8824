/* Forced recoveries for the operator: the routes under /recovery. */
#include "admin_recovery.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "base/host_role.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "meta/range_recovery.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "meta/superseded.h"
#include "meta/survivor.h"
#include "node/catalog_merge.h"
#include "node/fencing.h"
#include "node/lost_found.h"
#include "node/recovery_check.h"
#include "runtime/deadline.h"
#include "storaged/topology.h"
#include "storaged/write_state.h"

enum { REPLICA_NAMES_MAX = 1024 }; /* of one response */

#define CALL_NS (10 * IO_NS_PER_S)

json_t *admin_describe_fencing(struct io *io, struct node *node)
{
    struct node_fencing fencing = node_fencing(io, node);
    uint64_t own_host = storage_identity_of(node_storage(node))->node_id;
    json_t *acceptors = json_array();
    for (uint32_t i = 0; i < fencing.acceptor_count; i++) {
        uint64_t host = fencing.acceptors[i].host != 0 ? fencing.acceptors[i].host : own_host;
        (void)json_array_append_new(acceptors,
                                    json_pack("{s:o, s:o, s:b}", "host", admin_describe_id(host),
                                              "address", admin_describe_address(node, host),
                                              "online", (int)fencing.acceptors[i].is_online));
    }
    return json_pack("{s:b, s:s?, s:b, s:o}", "fenced", (int)fencing.is_fenced, "reason",
                     fencing.reason, "survives_voters", (int)fencing.survives_voters, "acceptors",
                     acceptors);
}

/* Unlike the record's count of attempts, these outlast the acceptance. `retired` may be NULL. */
static json_t *describe_retired(const struct setting_page *retired)
{
    json_t *ranges = json_array();
    for (uint32_t i = 0; retired != NULL && i < retired->count; i++)
        (void)json_array_append_new(ranges, admin_json_number(retired->settings[i].id));
    return ranges;
}

static json_t *describe(struct io *io, struct node *node, const struct meta_recovery *record,
                        const struct setting_page *retired)
{
    json_t *replicas = json_array();
    for (uint32_t i = 0; i < record->set_aside_count; i++) {
        const struct meta_set_aside *replica = &record->set_aside[i];
        (void)json_array_append_new(
            replicas,
            json_pack("{s:o, s:o, s:o, s:o, s:o, s:b}", "host", admin_describe_id(replica->host),
                      "address", admin_describe_address(node, replica->host), "directory",
                      admin_json_text(replica->directory), "last_term",
                      admin_json_number(replica->last_term), "last_index",
                      admin_json_number(replica->last_index), "accepted", (int)replica->accepted));
    }
    return json_pack("{s:o, s:o, s:b, s:b, s:o, s:o, s:o, s:o}", "incarnation",
                     admin_json_number(record->incarnation), "recovery",
                     record->incarnation == 0 ? json_null() : admin_describe_id(record->id), "hold",
                     (int)record->holds, "conflict", (int)node_has_recovery_conflict(io, node),
                     "set_aside", replicas, "range_recoveries",
                     admin_json_number(record->range_count), "retired_ranges",
                     describe_retired(retired), "fencing", admin_describe_fencing(io, node));
}

/* The route needs no credentials, so it names no object. Null if it cannot be determined. */
static json_t *describe_check(struct io *io, struct node *node)
{
    static const char *const states[] = {[RECOVERY_CHECK_PENDING] = "pending",
                                         [RECOVERY_CHECK_RUNNING] = "running",
                                         [RECOVERY_CHECK_DONE] = "done"};
    struct recovery_check check;
    if (recovery_check_find(io, node, &check) != OK)
        return json_null();
    return json_pack("{s:s, s:o, s:o, s:o, s:o}", "state", states[check.state], "checked",
                     admin_json_number(check.checked), "unreadable",
                     admin_json_number(check.unreadable), "unknown",
                     admin_json_number(check.unknown), "unknown_ranges",
                     admin_json_number(check.unknown_ranges));
}

static json_t *describe_lost_found(struct io *io, struct node *node)
{
    struct lost_found_status status;
    if (lost_found_find(io, node, &status) != OK)
        return json_null();
    return json_pack(
        "{s:b, s:b, s:s?, s:o, s:o, s:o}", "pending", (int)status.is_pending, "ended_early",
        (int)status.ended_early, "bucket", status.bucket[0] != '\0' ? status.bucket : NULL,
        "rescued", admin_json_number(status.rescued), "not_rescued",
        admin_json_number(status.not_rescued), "no_space", admin_json_number(status.no_space));
}

static json_t *describe_superseded(struct io *io, struct node *node)
{
    AUTO(setting_page) page = NULL;
    if (meta_setting_list(io, node_meta_client(node), SETTING_SUPERSEDED_RANGES, 0, &page) != OK)
        return json_null();
    json_t *drives = json_array();
    uint32_t name_count = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        struct superseded_ranges row;
        struct codec codec = codec_reader(bytes_slice(&page->settings[i].value));
        superseded_ranges_walk(&codec, &row);
        if (codec_finish(&codec, "list of superseded replicas") != OK)
            continue;
        json_t *names = json_array();
        for (char *rest = row.names; strchr(rest, '/') != NULL && name_count < REPLICA_NAMES_MAX;
             name_count++)
            (void)json_array_append_new(names, admin_json_text(strsep(&rest, "/")));
        (void)json_array_append_new(
            drives, json_pack("{s:o, s:o, s:o, s:o, s:o}", "host", admin_describe_id(row.host),
                              "address", admin_describe_address(node, row.host), "directory",
                              admin_json_text(row.directory), "count", admin_json_number(row.count),
                              "replicas", names));
    }
    return drives;
}

static json_t *describe_absent(struct node *node, const struct absent_hosts *absent)
{
    json_t *hosts = json_array();
    for (uint32_t i = 0; i < absent->count; i++)
        (void)json_array_append_new(hosts, json_pack("{s:o, s:o}", "host",
                                                     admin_describe_id(absent->ids[i]), "address",
                                                     admin_describe_address(node, absent->ids[i])));
    return hosts;
}

/* A replaced host is no member, so it never counts as absent. Only the operator knows whether its
 * drives still exist, and whether it was replaced because of this disaster. */
static json_t *describe_replaced(struct node *node)
{
    json_t *hosts = json_array();
    if (node_cluster(node) == NULL)
        return hosts;
    const struct members *members = cluster_members(node_cluster(node));
    for (const struct member *host = members->of; host < members->of + members->count; host++) {
        if (members_is_replacement(members, host) &&
            (storage_host_roles(node_storage(node), host->node_id) & HOST_ROLE_META) != 0)
            (void)json_array_append_new(hosts, json_pack("{s:o, s:o}", "address",
                                                         admin_json_text(host->address), "replaced",
                                                         admin_json_time(host->number)));
    }
    return hosts;
}

/* `absent` has the hosts that an acceptance did not wait for; a hold replaces them. */
static enum err read_report(struct io *io, struct node *node, struct absent_hosts *absent,
                            json_t **out_report)
{
    struct meta_recovery record;
    struct catalog_merge_status merge;
    AUTO(setting_page) retired = NULL;
    TRY(meta_recovery_find(io, node_meta_client(node), &record));
    TRY(catalog_merge_find(io, node, &merge));
    if (meta_group_has_ranges(node_meta(node)))
        TRY(meta_setting_list(io, node_meta_client(node), SETTING_RETIRED_GROUP, 0, &retired));
    if (record.holds)
        TRY(lost_found_absent_hosts(io, node, HOST_ROLE_META, absent));
    json_t *report = describe(io, node, &record, retired);
    (void)json_object_set_new(report, "absent_hosts", describe_absent(node, absent));
    (void)json_object_set_new(report, "replaced_hosts",
                              record.holds || absent->was_held ? describe_replaced(node)
                                                               : json_array());
    (void)json_object_set_new(report, "catalog_pending", json_boolean(merge.pending_host != 0));
    (void)json_object_set_new(report, "set_aside_ranges", describe_superseded(io, node));
    (void)json_object_set_new(report, "lost_found", describe_lost_found(io, node));
    (void)json_object_set_new(report, "check", describe_check(io, node));
    *out_report = report;
    return OK;
}

/* The acceptors are known without the metadata, and may be why it is unavailable. */
static struct admin_result refuse_unavailable(struct io *io, struct node *node, const char *action,
                                              enum err err)
{
    AUTO_VALUE(bytes) list = {.max = 4096};
    json_t *fencing = admin_describe_fencing(io, node);
    json_t *acceptor = NULL;
    size_t index = 0;
    json_array_foreach(json_object_get(fencing, "acceptors"), index, acceptor)
    {
        const json_t *name = json_object_get(acceptor, "address");
        bytes_append_format(
            &list, "%s%s%s", index == 0 ? ", which needs a majority of the acceptors: " : ", ",
            json_string_value(json_is_string(name) ? name : json_object_get(acceptor, "host")),
            json_is_true(json_object_get(acceptor, "online")) ? "" : " (offline)");
    }
    json_decref(fencing);
    AUTO_STRING acceptors = slice_to_text(bytes_slice(&list));
    AUTO_STRING text =
        mem_format("cannot %s the recovery: %s; try again when the cluster is ready%s", action,
                   err_text(err), acceptors);
    return admin_error(503, text);
}

static struct admin_result respond_report(struct io *io, const struct admin_call *call,
                                          struct absent_hosts *absent)
{
    json_t *report = NULL;
    enum err err = WITH_DETACHED_TIMEOUT(io, CALL_NS, read_report(io, call->node, absent, &report));
    if (err == OK)
        return admin_ok(report);
    return refuse_unavailable(io, call->node, "show", err);
}

struct admin_result admin_show_recovery(struct io *io, const struct admin_call *call)
{
    return respond_report(io, call, &(struct absent_hosts){0});
}

struct admin_result admin_accept_recovery(struct io *io, const struct admin_call *call)
{
    AUTO_STRING objection = NULL;
    struct absent_hosts absent;
    enum err err = recovery_accept(io, call->node, admin_query_switch(call->query, "force"),
                                   &absent, &objection);
    if (err == OK)
        return respond_report(io, call, &absent);
    if (err == ERR_STALE) {
        AUTO_STRING text = mem_format("cannot accept the recovery: %s", objection);
        return admin_error(409, text);
    }
    return refuse_unavailable(io, call->node, "accept", err);
}

static uint64_t sum_reserves(struct io *io, struct node *node)
{
    struct drive_status drives[STORAGE_DRIVES_MAX];
    uint64_t bytes = 0;
    for (uint32_t i = storage_drives(io, node_storage(node), drives, STORAGE_DRIVES_MAX); i-- > 0;)
        bytes += drives[i].fenced ? 0 : drives[i].reserve_bytes;
    return bytes;
}

/* A recovery that fails would end the reads too. */
static struct admin_result resume_if_feasible(struct io *io, struct node *node)
{
    enum err err = meta_ranges_check_room(io, node_meta(node), sum_reserves(io, node));
    if (err == ERR_NO_SPACE)
        return admin_failure(409, "resume writes",
                             "the drives lack space for a copy of the key ranges; mount a new "
                             "drive at the path of a failed one, and repeat the command");
    if (err != OK)
        return admin_failure_of("resume writes", err);
    if (!storage_can_restart(node_storage(node)))
        return admin_failure(409, "resume writes",
                             "the server could not start again with these drives; see `shale admin "
                             "status`");
    node_resume_writes(node);
    return admin_ok(json_pack("{s:b}", "restarting", true));
}

struct admin_result admin_resume_writes(struct io *io, const struct admin_call *call)
{
    const char *cause = NULL;
    switch (meta_group_outage(node_meta(call->node))) {
    case META_OUTAGE_CURRENT:
        return resume_if_feasible(io, call->node);
    case META_OUTAGE_NONE:
        cause = "the metadata has its quorum, and needs no recovery";
        break;
    case META_OUTAGE_HANGING:
        cause = "a drive hangs, and the recovery would wait for it; disconnect the drive, and "
                "repeat the command";
        break;
    case META_OUTAGE_UNKNOWN:
    case META_OUTAGE_HALF:
    case META_OUTAGE_STANDBY:
    case META_OUTAGE_OUTDATED:
        cause = "only a single server that was running when it lost its drives can know that the "
                "remaining ones are current, and this one does not; see `shale admin status`";
        break;
    }
    return admin_failure(409, "resume writes", "%s", cause);
}
