/* See admin_kms_status.h. */
#include "admin_kms_status.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/gateways.h"
#include "meta/iterators.h"

static json_t *describe_master(const struct kms_master *master)
{
    if (master->provider == KMS_PROVIDER_NONE)
        return json_null();
    char fingerprint[2 * KMS_FINGERPRINT_BYTES + 1];
    text_hex(slice_of(master->fingerprint, sizeof master->fingerprint), fingerprint);
    return json_pack("{s:s, s:o, s:s}", "provider", kms_provider_name(master->provider), "name",
                     admin_json_text(master->label), "fingerprint", fingerprint);
}

json_t *admin_kms_describe_key(const struct kms_inventory *inventory, const struct kms_key *key,
                               bool versions)
{
    json_t *list = versions ? json_array() : NULL;
    bool is_pending = kms_key_needs_rewrap(inventory, key);
    for (uint32_t i = 0; i < inventory->version_count; i++) {
        const struct kms_inventory_version *version = &inventory->versions[i];
        if (version->key != key || version->number > key->version)
            continue;
        is_pending |= version->number >= key->rewrapped_version &&
                      kms_version_is_outdated(inventory, version);
        if (versions)
            (void)json_array_append_new(
                list, json_pack("{s:o, s:o, s:o}", "version", admin_json_number(version->number),
                                "created", admin_json_time(version->created_ms), "master_key",
                                describe_master(&version->master))); /* only memory can fail */
    }
    return json_pack("{s:s, s:o, s:b, s:o, s:b, s:o*}", "name", key->name, "created",
                     admin_json_time(key->created_ms), "enabled", (int)!key->disabled, "version",
                     admin_json_number(key->version), "rewrap_pending", (int)is_pending, "versions",
                     list);
}

static void count_versions(json_t *list, const struct kms_master *of, json_int_t versions)
{
    json_auto_t *master = describe_master(of);
    size_t at = 0;
    while (at < json_array_size(list) &&
           !json_equal(json_object_get(json_array_get(list, at), "master_key"), master))
        at++;
    if (at == json_array_size(list)) /* only memory can fail here */
        (void)json_array_append_new(
            list, json_pack("{s:O, s:i}", "master_key", master, "key_versions", 0));
    json_t *count = json_object_get(json_array_get(list, at), "key_versions");
    (void)json_integer_set(count, json_integer_value(count) + versions); /* it is an integer */
}

/* Each master key that wraps a version that is not dormant, or that a recovery could need. The
 * others can be retired. */
static json_t *describe_masters_in_use(const struct kms_inventory *inventory)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < inventory->version_count; i++) {
        if (!kms_version_is_dormant(inventory, &inventory->versions[i]))
            count_versions(list, &inventory->versions[i].master, 1);
    }
    for (uint32_t i = 0; i < inventory->retiring_count; i++)
        count_versions(list, &inventory->retiring[i], 0);
    return list;
}

static json_t *describe_host(const struct kms_host *host, json_t *address, bool online)
{
    const struct kms_report *report = &host->report;
    json_t *held = json_array();
    for (uint32_t i = 0; i < report->held_count; i++) /* only memory can fail */
        (void)json_array_append_new(held, describe_master(&report->held[i]));
    return json_pack(
        "{s:o, s:o, s:b, s:b, s:o, s:o, s:o, s:o}", "id", admin_describe_id(host->id), "address",
        address, "online", (int)online, "reported", (int)host->has_reported, "configured",
        describe_master(&report->configured), "master_keys", held, "problem",
        report->problem[0] != '\0' ? admin_json_text(report->problem) : json_null(),
        "token_expires",
        report->token_expiry_ms != 0 ? admin_json_time(report->token_expiry_ms) : json_null());
}

static json_t *describe_pass(const struct kms_pass *pass)
{
    if (pass->targets == 0)
        return json_null();
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "started", admin_json_time(pass->started_ms),
                     "finished",
                     pass->finished_ms != 0 ? admin_json_time(pass->finished_ms) : json_null(),
                     "examined", admin_json_number(pass->examined), "rewrapped",
                     admin_json_number(pass->rewrapped_before + pass->rewrapped), "failed",
                     admin_json_number(pass->failed));
}

/* Leaves *out_bucket zero if the bucket was deleted. */
static enum err find_bucket(struct io *io, struct node *node, uint64_t id,
                            struct bucket *out_bucket)
{
    AUTO_VALUE(bucket_iterator) buckets = {.client = node_meta_client(node)};
    while (bucket_iterator_next(io, &buckets)) {
        if (buckets.bucket->id == id) {
            *out_bucket = *buckets.bucket;
            break;
        }
    }
    return buckets.err;
}

static void add_note(json_t *notes, char *text)
{
    (void)json_array_append_new(notes, admin_json_text(text)); /* only memory can fail */
    mem_free(text);
}

/* What holds up the rewrapping of data keys, and what was set aside. */
static json_t *describe_notes(const struct kms_inventory *inventory, const struct kms_pass *pass,
                              const struct bucket *bucket)
{
    json_t *notes = json_array();
    const struct kms_pass_failure *failure = &pass->first_failure;
    for (uint32_t i = 0; i < inventory->key_count; i++) {
        const struct kms_key *key = &inventory->keys[i];
        if (!kms_key_needs_rewrap(inventory, key))
            continue;
        if (key->disabled)
            add_note(notes, mem_format("cannot rewrap the data keys of key %s: it is disabled; run "
                                       "`shale admin kms key enable %s`",
                                       key->name, key->name));
        else if (pass->failed > 0 && strcmp(key->name, failure->key_name) == 0)
            add_note(notes,
                     mem_format("cannot rewrap some data keys: the first is that of %s of %s/%.*s, "
                                "which version %u of key %s does not unwrap; restore the master "
                                "key of that version, or delete such objects and run `shale admin "
                                "kms rewrap`",
                                failure->is_upload ? "an open upload" : "a version",
                                bucket->id != 0 ? bucket->name : "(deleted bucket)",
                                (int)failure->object_bytes, (const char *)failure->object,
                                failure->key_version, key->name));
    }
    uint32_t dormant = 0;
    const struct kms_inventory_version *first = NULL;
    for (uint32_t i = 0; i < inventory->version_count; i++) {
        if (kms_version_is_dormant(inventory, &inventory->versions[i]) && dormant++ == 0)
            first = &inventory->versions[i];
    }
    char text[KMS_MASTER_TEXT_BYTES];
    for (uint32_t i = 0; i < inventory->retiring_count; i++)
        add_note(notes,
                 mem_format("keep %s until every host and key range has stored the rewrapped "
                            "keys; start or remove the hosts that are offline",
                            kms_master_text(&inventory->retiring[i], text)));
    if (first != NULL)
        add_note(notes,
                 mem_format("key versions that cannot be unwrapped, and are kept although no "
                            "object needs them: %u, such as version %u of key %s under %s",
                            dormant, first->number, first->key->name,
                            kms_master_text(&first->master, text)));
    return notes;
}

/* The reports of all members and gateways. One that has not reported may have any key. */
struct survey {
    json_t *hosts;
    bool has_problem, differs;
};

static void add_host(struct survey *survey, const struct kms_inventory *inventory,
                     const struct kms_host *host, json_t *address, bool online)
{
    survey->has_problem |= host->report.problem[0] != '\0';
    survey->differs |= !kms_master_equal(&host->report.configured, &inventory->master);
    (void)json_array_append_new(survey->hosts,
                                describe_host(host, address, online)); /* only memory can fail */
}

static enum err survey_hosts(struct io *io, struct node *node,
                             const struct kms_inventory *inventory, struct survey *survey)
{
    AUTO(kms_reports) reports = NULL;
    AUTO(gateway_list) gateways = NULL;
    TRY(kms_reports_read(io, node_kms(node), &reports));
    TRY(meta_gateways_list(io, node_meta_client(node), &gateways));
    for (uint32_t i = 0; i < reports->count; i++) {
        uint64_t id = reports->hosts[i].id;
        add_host(survey, inventory, &reports->hosts[i], admin_describe_address(node, id),
                 admin_host_is_online(node, id));
    }
    for (uint32_t i = 0; i < gateways->count; i++) {
        struct kms_host gateway;
        if (gateways->of[i].expired)
            continue;
        TRY(kms_report_read(io, node_kms(node), gateways->of[i].id, &gateway));
        add_host(survey, inventory, &gateway, admin_json_text(gateways->of[i].name), true);
    }
    return OK;
}

static void note_expiring_tokens(const json_t *hosts, json_t *notes)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        const char *address = json_string_value(json_object_get(host, "address"));
        const char *time = json_string_value(json_object_get(host, "token_expires"));
        if (time != NULL)
            add_note(notes, mem_format("the Vault token of %s cannot be renewed beyond %s; replace "
                                       "it, or the secret ID of its AppRole",
                                       address != NULL ? address : "this host", time));
    }
}

/* The worst that is true. */
static const char *assess(const struct kms_inventory *inventory, const struct survey *survey,
                          const struct kms_pass *pass, uint32_t pending)
{
    bool is_used = inventory->master.provider != KMS_PROVIDER_NONE;
    bool is_failing = survey->has_problem || (pending > 0 && pass->failed > 0);
    return is_failing        ? "error"
           : !is_used        ? "unused"
           : survey->differs ? "changing"
           : pending > 0     ? "rewrapping"
                             : "ok";
}

enum err admin_kms_describe(struct io *io, struct node *node, json_t **out_status)
{
    struct kms *kms = node_kms(node);
    AUTO_VALUE(kms_inventory) inventory = {0};
    json_auto_t *hosts = json_array();
    struct survey survey = {.hosts = hosts};
    struct kms_pass pass;
    TRY(kms_inventory_read(io, kms, &inventory));
    TRY(survey_hosts(io, node, &inventory, &survey));
    TRY(kms_pass_read(io, kms, &pass));
    struct bucket bucket = {0};
    if (pass.failed > 0)
        TRY(find_bucket(io, node, pass.first_failure.bucket_id, &bucket));
    uint32_t pending = kms_rewraps_pending(&inventory);
    json_t *notes = describe_notes(&inventory, &pass, &bucket);
    note_expiring_tokens(hosts, notes);
    *out_status = json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:O, s:o}", "state",
                            assess(&inventory, &survey, &pass, pending), "master_key",
                            describe_master(&inventory.master), "master_keys_in_use",
                            describe_masters_in_use(&inventory), "keys",
                            admin_json_number(inventory.key_count), "rewraps_pending",
                            admin_json_number(pending), "pass", describe_pass(&pass), "hosts",
                            hosts, "notes", notes);
    return OK;
}
