/* See replication_status.h. */
#include "replication_status.h"

#include "admin_json.h"
#include "base/mem.h"
#include "gateway/replication_check.h"
#include "gateway/replication_store.h"
#include "gateway/replicator.h"
#include "target_status.h"
#include "version_id.h"

#include <inttypes.h>

/* --- links --- */

static json_t *describe_text(struct slice text)
{
    AUTO_STRING string = slice_to_text(text);
    return admin_json_text(string);
}

static json_t *describe_rules(const struct replication_config *config, uint64_t link_id)
{
    json_t *rules = json_array();
    for (uint32_t i = 0; i < config->rule_count; i++) {
        const struct replication_rule *rule = &config->rules[i];
        struct replication_details details = {0};
        if (rule->link_id != link_id)
            continue;
        (void)replication_details_decode(rule->details, &details); /* or it has none */
        (void)json_array_append_new(
            rules, json_pack("{s:o, s:b, s:o, s:b, s:b, s:b, s:b, s:o}", "id",
                             describe_text(details.id), "enabled", rule->is_enabled, "prefix",
                             describe_text(rule->prefix), "has_tags", rule->tags.bytes > 0,
                             "existing", rule->has_existing, "delete_markers", rule->has_markers,
                             "deletions", rule->has_deletions, "storage_class",
                             details.storage_class.bytes > 0 ? describe_text(details.storage_class)
                                                             : json_null()));
    }
    return rules;
}

static enum err add_failures(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                             uint64_t link_id, uint32_t max, json_t *failures)
{
    AUTO(replication_page) page = NULL;
    TRY(meta_replication_failures(io, meta, bucket_id, link_id, max, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        const struct replication_item *item = &page->items[i];
        struct version_id id = version_id_of(item->ref.choice == VERSION_STAMPED, item->ref.stamp);
        (void)json_array_append_new(failures, json_pack("{s:o, s:s, s:b, s:o}", "key",
                                                        describe_text(item->key), "version_id",
                                                        id.text, "deletion", item->is_deletion,
                                                        "reason", describe_text(item->reason)));
    }
    return OK;
}

static const char *state_name(const struct replication_target *target,
                              const struct link_status *status, bool has_rule)
{
    const struct link_report *sum = &status->sum;
    if (target->is_paused)
        return "paused";
    if (sum->error[0] != '\0' || sum->backlog.failed > 0)
        return "failing";
    if (status->has_skipped)
        return "unknown";
    if (!has_rule && sum->backlog.versions == 0)
        return "unused";
    return status->up_to_ms == 0 ? "copying" : "ok";
}

static json_t *describe_link(const struct bucket *bucket, const struct replication_config *config,
                             const struct replication_link *link, const struct link_status *status,
                             uint64_t now_ms)
{
    const struct link_report *sum = &status->sum;
    struct replication_target target = {0};
    bool is_known = replication_target_decode(link->target, &target) == OK;
    bool has_rule = replication_link_has_enabled_rule(config, link->id);
    AUTO_STRING url = is_known ? replication_target_url(&target) : mem_format("?");
    json_t *error = sum->error[0] == '\0'
                        ? json_null()
                        : json_pack("{s:o, s:o}", "seconds",
                                    admin_json_number(target_seconds_since(sum->error_ms, now_ms)),
                                    "cause", admin_json_text(sum->error));
    bool has_contact =
        target.kind == REPLICATION_TO_S3 && sum->error[0] == '\0' && sum->error_ms != 0;
    return json_pack(
        "{s:s, s:o, s:o, s:s, s:b, s:o, s:b, s:o, s:o, s:s, s:o, s:o, s:b, s:{s:o, s:o, s:o, s:o}, "
        "s:o, "
        "s:[]}",
        "bucket", bucket->name, "id", admin_json_text(target.id), "url", admin_json_text(url),
        "kind", target.kind == REPLICATION_TO_SHALE ? "shale" : "s3", "site", link->is_site,
        "region", admin_json_text(target.region), "has_ca", target.ca.bytes > 0, "bytes_per_second",
        target.bytes_per_second != 0 ? admin_json_number(target.bytes_per_second) : json_null(),
        "rules", describe_rules(config, link->id), "state", state_name(&target, status, has_rule),
        "replicated_up_to",
        status->up_to_ms != 0 && has_rule ? admin_json_time(status->up_to_ms) : json_null(),
        "last_contact", has_contact ? admin_json_time(sum->error_ms) : json_null(), "drained",
        status->is_drained, "backlog", "versions", admin_json_number(sum->backlog.versions),
        "bytes", admin_json_number(sum->backlog.bytes), "failed",
        admin_json_number(sum->backlog.failed), "deletions",
        admin_json_number(sum->backlog.deletions), "error", error, "failures");
}

static bool looks_idle_at_s3(const struct replication_config *config,
                             const struct replication_link *link, const struct link_status *status)
{
    struct replication_target target;
    return replication_target_decode(link->target, &target) == OK &&
           target.kind == REPLICATION_TO_S3 && !target.is_paused && status->is_drained &&
           status->sum.error[0] == '\0' && replication_link_has_enabled_rule(config, link->id);
}

enum err replication_status_describe(struct io *io, struct meta_client *meta,
                                     struct gateway *checker, const struct bucket *bucket,
                                     uint32_t failures_max, uint64_t site_ms_max, json_t *targets)
{
    AUTO(replication_draft) draft = NULL;
    struct link_status statuses[REPLICATION_LINKS_MAX];
    TRY(replication_draft_load(io, meta, bucket->id, &draft));
    const struct replication_config *config = &draft->config;
    TRY(meta_replication_status(io, meta, bucket->id, config, statuses));
    for (uint32_t i = 0; i < config->link_count; i++) {
        if (replication_link_is_awaited(&config->links[i]))
            continue;
        if (config->links[i].is_site && !statuses[i].is_drained &&
            statuses[i].up_to_ms > site_ms_max)
            statuses[i].up_to_ms = site_ms_max;
        if (checker != NULL && looks_idle_at_s3(config, &config->links[i], &statuses[i]))
            TRY(replication_check(io, checker, bucket, config, &statuses[i]));
        json_t *target =
            describe_link(bucket, config, &config->links[i], &statuses[i], io_wall_ms(io));
        (void)json_array_append_new(targets, target);
        if (statuses[i].sum.backlog.failed > 0 && failures_max > 0)
            TRY(add_failures(io, meta, bucket->id, config->links[i].id, failures_max,
                             json_object_get(target, "failures")));
    }
    return OK;
}

/* --- metrics --- */

void replication_status_render_metrics(struct io *io, struct node *node, struct bytes *out)
{
    struct replication_totals totals =
        replicator_totals(io, node != NULL ? node_replicator(node) : NULL);
    const struct {
        const char *name, *type, *help;
        uint64_t value;
    } series[] = {
        {"sent_versions_total", "counter", "Changes that targets have confirmed to this host.",
         totals.sent_versions},
        {"sent_bytes_total", "counter", "Object data that this host has sent to targets.",
         totals.sent_bytes},
        {"link_failures_total", "counter", "Requests that have found a target unusable.",
         totals.link_failures},
        {"refusals_total", "counter", "Attempts that have failed for one version only.",
         totals.refusals},
        {"backlog_versions", "gauge", "Changes that this host has yet to replicate.",
         totals.backlog_versions},
        {"backlog_bytes", "gauge", "Their size.", totals.backlog_bytes},
        {"failed_versions", "gauge", "Those of them that were refused.", totals.failed_versions},
        {"failing_links", "gauge", "Links whose target this host cannot use.",
         totals.failing_links},
        {"lag_seconds", "gauge", "Age of the oldest change in this host's backlog.", totals.lag_s},
    };
    for (size_t i = 0; i < sizeof series / sizeof series[0]; i++) {
        AUTO_STRING name = mem_format("shale_replication_%s", series[i].name);
        bytes_append_format(out, "# HELP %s %s\n# TYPE %s %s\n%s %" PRIu64 "\n", name,
                            series[i].help, name, series[i].type, name, series[i].value);
    }
}
