/* Forced recoveries for the operator: the routes under /recovery. */
#include "admin_recovery.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "backup_runner.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "meta/features.h"
#include "meta/range_recovery.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "node/fencing.h"
#include "range_survey.h"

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

static bool has_offline_host(const struct node *node)
{
    const struct cluster *cluster = node_cluster(node);
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t count = cluster != NULL ? connections_show(cluster_connections(cluster), hosts) : 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!hosts[i].here)
            return true;
    }
    return false;
}

/* NULL, or why accepting could delete the only copy of data that was moved. Below format version 7
 * there are no catalogs, so an offline host has none to report. */
static const char *find_objection(const struct node *node, const struct setting_page *newer,
                                  uint32_t level)
{
    if (newer->count > 1 || (newer->count == 1 && newer->settings[0].id != META_CATALOG_MISSING_ID))
        return "a host has a newer catalog, so data may have moved to places that the metadata "
               "does "
               "not know, and would be deleted; see docs/recovery.md, or";
    if (newer->count == 1)
        return "the restore found no catalog, so data that was moved after the backup would be "
               "deleted; scrub all hosts, save what `shale admin unreadable` lists with `shale "
               "extract --no-metadata`, and then";
    if (level >= FEATURE_LEVEL_7 && has_offline_host(node))
        return "a host is offline, and may be the only one that knows where data was moved; start "
               "it, or if it is gone for good,";
    return NULL;
}

/* Neither a scrub nor a listing can show the operator what an unavailable range would lose. */
static enum err find_range_objection(struct io *io, struct node *node, const char **out_objection)
{
    AUTO(range_survey) survey = NULL;
    TRY(range_survey_take(io, node_meta_client(node), &survey));
    for (uint32_t i = 0; i < survey->directory->count; i++) {
        if (!survey->ranges[i].is_available)
            *out_objection = "a key range is unavailable, so its objects cannot be checked; bring "
                             "back or recover the ranges that `shale admin ranges` shows as "
                             "unavailable, or";
    }
    return OK;
}

/* Changes nothing if it sets *out_objection. */
static enum err accept_loss(struct io *io, struct node *node, const struct meta_recovery *record,
                            bool forced, const char **out_objection)
{
    struct meta_client *meta = node_meta_client(node);
    AUTO(setting_page) newer = NULL;
    uint32_t level = 0;
    TRY(meta_feature_level(io, meta, &level));
    TRY(meta_setting_list(io, meta, SETTING_NEWER_CATALOG, 0, &newer));
    bool is_checked = record->holds && !forced;
    *out_objection = is_checked ? find_objection(node, newer, level) : NULL;
    if (is_checked && *out_objection == NULL && meta_group_has_ranges(node_meta(node)))
        TRY(find_range_objection(io, node, out_objection));
    if (*out_objection != NULL)
        return ERR_STALE;
    TRY(meta_recovery_accept(io, meta, record));
    for (uint32_t i = 0; i < newer->count; i++)
        TRY(meta_setting_put(io, meta, SETTING_NEWER_CATALOG, newer->settings[i].id, NULL,
                             slice_of(NULL, 0)));
    return OK;
}

/* The acceptors are known without the metadata, and may be why it is unavailable. */
static void refuse_unavailable(struct io *io, struct node *node, struct exchange *exchange,
                               const char *action, enum err err)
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
    admin_respond_error(io, exchange, 503, text);
}

static void respond(struct io *io, struct node *node, struct exchange *exchange, bool accepts)
{
    struct meta_recovery record;
    AUTO(setting_page) retired = NULL;
    const char *objection = NULL;
    struct slice query = slice_skip(exchange->head.target, slice_find(exchange->head.target, '?'));
    struct meta_client *meta = node_meta_client(node);
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = meta_recovery_find(io, meta, &record);
    if (err == OK && meta_group_has_ranges(node_meta(node)))
        err = meta_setting_list(io, meta, SETTING_RETIRED_GROUP, 0, &retired);
    if (err == OK && accepts)
        err = accept_loss(io, node, &record, slice_equal_text(query, "?force=true"), &objection);
    if (err == OK && accepts)
        err = meta_recovery_find(io, meta, &record);
    (void)io_set_deadline(io, former_ns);
    if (err == OK) {
        admin_respond_json(io, exchange, 200, describe(io, node, &record, retired));
    } else if (objection != NULL) {
        AUTO_STRING text = mem_format(
            "cannot accept the recovery: %s run `shale admin recovery accept force`", objection);
        admin_respond_error(io, exchange, 409, text);
    } else if (err == ERR_PRECONDITION) {
        admin_respond_error(io, exchange, 409,
                            "cannot accept the recovery: its record has just changed; review it "
                            "and try again");
    } else {
        refuse_unavailable(io, node, exchange, accepts ? "accept" : "show", err);
    }
}

void admin_show_recovery(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    respond(io, admin->node, exchange, false);
}

void admin_accept_recovery(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    respond(io, admin->node, exchange, true);
}

json_t *admin_describe_actions(struct io *io, struct node *node)
{
    const char *backup = backup_runner_problem(node_backup(node));
    const struct {
        bool is_due;
        const char *text;
    } actions[] = {
        {meta_group_is_disputed(node_meta(node)), "metadata replicas have diverged and no majority "
                                                  "agrees: start or upgrade the other hosts"},
        {node_has_recovery_conflict(io, node),
         "another host was recovered independently: see `shale admin recovery`"},
        {node_has_recovery_hold(node),
         "space from before a recovery is not reclaimed: see `shale admin recovery`"},
        {backup != NULL, backup},
        {node_sees_wrong_clock(node),
         "a host's clock is more than five minutes off: `/health/ready` on that host shows the "
         "offset"},
    };
    json_t *list = json_array();
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
        if (actions[i].is_due)
            (void)json_array_append_new(list, json_string(actions[i].text));
    }
    return list;
}
