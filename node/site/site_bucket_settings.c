/* See site_bucket_settings.h. */
#include "site_bucket_settings.h"

#include "gateway/bucket_setting.h"
#include "meta/bucket_lookup.h"
#include "meta/quota.h"
#include "site_closed_buckets.h"

void site_names_free(struct site_names *names)
{
    if (names != NULL)
        event_target_list_free(names->targets);
    mem_free(names);
}

enum err site_names_read(struct site_run *run, struct site_names **out_names)
{
    AUTO(site_names) names = mem_new(struct site_names);
    TRY(meta_class_names(run->io, run->meta, &names->classes));
    TRY(meta_event_target_list(run->io, run->meta, &names->targets));
    *out_names = TAKE(names);
    return OK;
}

/* --- local ids --- */

static void event_rules_free(struct event_rules *rules)
{
    mem_free(rules);
}
DEFINE_AUTO(event_rules, event_rules_free)

/* Between sites, the id of a target is a hash of its name. */
static enum err translate_rules(const struct site_names *names, bool is_outgoing,
                                struct slice value, struct bytes *out)
{
    AUTO(event_rules) rules = mem_new(struct event_rules);
    TRY(event_rules_decode(value, rules));
    for (uint32_t i = 0; i < rules->count; i++) {
        uint64_t translated = 0;
        for (uint32_t j = 0; j < names->targets->count; j++) {
            const struct event_target *target = &names->targets->targets[j];
            uint64_t shared = hash64_of(slice_of_text(target->name)) >> 16 | 1;
            if (rules->rules[i].target_id == (is_outgoing ? target->id : shared))
                translated = is_outgoing ? shared : target->id;
        }
        if (translated == 0)
            return ERR_WOULD_BLOCK;
        rules->rules[i].target_id = translated;
    }
    return event_rules_encode(out, rules);
}

static enum err translate_class(const struct site_names *names, bool is_outgoing,
                                struct slice value, struct bytes *out)
{
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        const char *name = class_name(&names->classes, (uint8_t)id);
        if (name == NULL || !(is_outgoing ? value.data[0] == id : slice_equal_text(value, name)))
            continue;
        if (is_outgoing)
            bytes_append_text(out, name);
        else if (id != STORAGE_CLASS_STANDARD)
            bytes_append_byte(out, (uint8_t)id);
        return OK;
    }
    return ERR_WOULD_BLOCK;
}

static enum err translate(const struct site_names *names, enum bucket_config_kind kind,
                          bool is_outgoing, struct slice value, struct bytes *out)
{
    if (value.bytes > 0 && kind == BUCKET_CONFIG_NOTIFICATION)
        return translate_rules(names, is_outgoing, value, out);
    if (value.bytes > 0 && kind == BUCKET_CONFIG_CLASS)
        return translate_class(names, is_outgoing, value, out);
    bytes_append(out, value);
    return OK;
}

/* --- reading --- */

static enum err read_kind(struct io *io, struct site_run *run, const struct site_names *names,
                          const struct bucket_lookup *lookup, const struct bucket_setting *row,
                          json_t *settings)
{
    AUTO_VALUE(bytes) found = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) shared = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    const struct bytes *value = &lookup->values[row->kind];
    if ((lookup->kinds & BUCKET_CONFIG_BIT(row->kind)) == 0) {
        enum err err = meta_bucket_config_find(io, run->meta, lookup->bucket.id, row->kind, &found);
        TRY(err == ERR_NOT_FOUND ? OK : err);
        value = &found;
    }
    TRY(translate(names, row->kind, true, bytes_slice(value), &shared));
    if (shared.bytes > 0)
        site_set(settings, row->site_name, site_bytes_json(bytes_slice(&shared)));
    return OK;
}

static void bucket_lookup_free(struct bucket_lookup *lookup)
{
    bucket_lookup_deinit(lookup);
    mem_free(lookup);
}
DEFINE_AUTO(bucket_lookup, bucket_lookup_free)

/* One lookup reads all kinds at once, so a bucket that is being deleted never appears without its
 * policy. */
enum err site_settings_read(struct io *io, struct site_run *run, const struct site_names *names,
                            const struct bucket *bucket, json_t **out_settings)
{
    AUTO(bucket_lookup) lookup = mem_new(struct bucket_lookup);
    json_auto_t *settings = json_object();
    struct slice name = slice_of_text(bucket->name);
    uint32_t kinds = 0;
    for (size_t i = 0; i < SHARED_SETTING_COUNT; i++)
        kinds |= BUCKET_CONFIG_BIT(BUCKET_SETTINGS[i].kind);
    TRY(meta_bucket_lookup(io, run->meta, name, slice_of(NULL, 0), kinds, lookup));
    for (size_t i = 0; i < SHARED_SETTING_COUNT; i++)
        TRY(read_kind(io, run, names, lookup, &BUCKET_SETTINGS[i], settings));
    struct bucket present = lookup->bucket;
    if ((lookup->kinds & kinds) != kinds)
        TRY(meta_bucket_find(io, run->meta, name, &present));
    if (present.id != bucket->id)
        return ERR_NOT_FOUND;
    if (present.has_quota) {
        struct bucket_report report;
        TRY(meta_bucket_usage_find(io, run->meta, &present, &report));
        if (report.quota.bytes != 0)
            site_set_number(settings, "quota_bytes", report.quota.bytes);
        if (report.quota.objects != 0)
            site_set_number(settings, "quota_objects", report.quota.objects);
    }
    *out_settings = json_incref(settings);
    return OK;
}

/* --- applying --- */

static bool kind_differs(const struct bucket_setting *row, const json_t *own, const json_t *wanted)
{
    const char *value = site_text(wanted, row->site_name);
    return strcmp(site_text(own, row->site_name), value) != 0 &&
           (value[0] != '\0' || !bucket_config_has(row->kind, CONFIG_PERMANENT));
}

static bool decides_alike(const struct bucket_setting *row, const json_t *own, const json_t *wanted)
{
    AUTO_VALUE(bytes) one = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) other = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    if (row->kind != BUCKET_CONFIG_POLICY)
        return !bucket_config_has(row->kind, CONFIG_AUTHORIZES);
    return site_bytes(own, row->site_name, &one) == OK &&
           site_bytes(wanted, row->site_name, &other) == OK &&
           site_policies_are_equal(bytes_slice(&one), bytes_slice(&other));
}

static bool kinds_differ(bool only_access, const json_t *own, const json_t *wanted)
{
    for (size_t i = 0; i < SHARED_SETTING_COUNT; i++) {
        if (kind_differs(&BUCKET_SETTINGS[i], own, wanted) &&
            !(only_access && decides_alike(&BUCKET_SETTINGS[i], own, wanted)))
            return true;
    }
    return false;
}

bool site_settings_differ(const json_t *own, const json_t *wanted)
{
    return kinds_differ(false, own, wanted) ||
           site_number(own, "quota_bytes") != site_number(wanted, "quota_bytes") ||
           site_number(own, "quota_objects") != site_number(wanted, "quota_objects");
}

bool site_access_differs(const json_t *own, const json_t *wanted)
{
    return kinds_differ(true, own, wanted);
}

static enum err apply_kind(struct site_run *run, const struct site_names *names,
                           const struct bucket *bucket, const struct bucket_setting *row,
                           const json_t *own, const json_t *wanted)
{
    AUTO_VALUE(bytes) shared = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    if (!kind_differs(row, own, wanted))
        return OK;
    TRY(site_bytes(wanted, row->site_name, &shared));
    TRY(translate(names, row->kind, false, bytes_slice(&shared), &value));
    return meta_bucket_config_put(run->io, run->meta, bucket->id, row->kind, bytes_slice(&value));
}

static enum err apply_quota(struct site_run *run, const struct bucket *bucket, const json_t *own,
                            const json_t *wanted)
{
    struct quota_change change = {
        .bucket_id = bucket->id,
        .sets_bytes = true,
        .sets_objects = true,
        .quota = {site_number(wanted, "quota_bytes"), site_number(wanted, "quota_objects")}};
    if (change.quota.bytes > META_QUOTA_MAX || change.quota.objects > META_QUOTA_MAX)
        return site_refuse(run, "its quota is too large");
    if (change.quota.bytes == site_number(own, "quota_bytes") &&
        change.quota.objects == site_number(own, "quota_objects"))
        return OK;
    return meta_quota_put(run->io, run->meta, &change);
}

enum err site_settings_apply(struct site_run *run, const struct bucket *bucket,
                             const json_t *wanted)
{
    AUTO(site_names) names = NULL;
    json_auto_t *own = NULL;
    if (!json_is_object(wanted))
        return site_refuse(run, "the other site has sent no settings");
    TRY(site_names_read(run, &names));
    TRY(site_settings_read(run->io, run, names, bucket, &own));
    /* A block of public access comes first or ends last. */
    assert(BUCKET_SETTINGS[0].kind == BUCKET_CONFIG_PUBLIC_ACCESS);
    bool ends_block = site_text(wanted, BUCKET_SETTINGS[0].site_name)[0] == '\0';
    for (size_t i = ends_block; i < SHARED_SETTING_COUNT; i++)
        TRY(apply_kind(run, names, bucket, &BUCKET_SETTINGS[i], own, wanted));
    if (ends_block)
        TRY(apply_kind(run, names, bucket, &BUCKET_SETTINGS[0], own, wanted));
    return apply_quota(run, bucket, own, wanted);
}
