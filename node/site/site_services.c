/* The sections of storage classes, encryption keys and notification targets; see site_copy.h. All
 * are short, and are read whole. */
#include "site_copy.h"

#include "kms/manage.h"
#include "meta/class_names.h"
#include "meta/events.h"

/* --- the names of storage classes, which are never removed --- */

static enum err read_classes(struct site_run *run, const struct site_section *section,
                             const char *after, struct site_page *page)
{
    (void)section, (void)after;
    struct class_names names;
    TRY(meta_class_names(run->io, run->meta, &names));
    for (size_t i = 0; i < sizeof names.custom / sizeof names.custom[0]; i++) {
        if (names.custom[i][0] != '\0')
            TRY(site_page_add(page, slice_of_text(names.custom[i]), json_object()));
    }
    return OK;
}

static enum err apply_class(struct site_copy *copy, const struct site_section *section,
                            const struct site_item *item)
{
    (void)section;
    uint8_t id = 0;
    if (item->wanted == NULL)
        return OK;
    return meta_class_add(copy->run->io, copy->run->meta, slice_of_text(item->name), &id);
}

const struct site_section SITE_CLASSES = {
    .name = "storage class", .read = read_classes, .apply = apply_class};

/* --- the names of encryption keys. Each site has its own key material, and removes no key --- */

/* The default key appears when it is first used, so it only counts while it is disabled. */
static enum err read_kms_keys(struct site_run *run, const struct site_section *section,
                              const char *after, struct site_page *page)
{
    (void)section, (void)after;
    AUTO_VALUE(kms_inventory) inventory = {0};
    TRY(kms_inventory_read(run->io, run->site->options.kms, &inventory));
    for (uint32_t i = 0; i < inventory.key_count; i++) {
        const struct kms_key *key = &inventory.keys[i];
        if (key->disabled || strcmp(key->name, KMS_DEFAULT_KEY) != 0)
            TRY(site_page_add(page, slice_of_text(key->name),
                              json_pack("{s:b}", "disabled", key->disabled)));
    }
    return OK;
}

static enum err apply_kms_key(struct site_copy *copy, const struct site_section *section,
                              const struct site_item *item)
{
    (void)section;
    struct site_run *run = copy->run;
    struct kms *kms = run->site->options.kms;
    struct slice name = slice_of_text(item->name);
    struct kms_failure failure = {0};
    bool is_disabled = site_flag(item->wanted, "disabled");
    if (item->wanted == NULL && strcmp(item->name, KMS_DEFAULT_KEY) != 0)
        return OK;
    enum err err = item->own == NULL ? kms_key_create(run->io, kms, name, &failure) : OK;
    if ((err == OK || err == ERR_EXISTS) && is_disabled != site_flag(item->own, "disabled"))
        err = kms_key_set_disabled(run->io, kms, name, is_disabled, &failure);
    if (err == OK || err == ERR_EXISTS)
        return OK;
    return failure.message[0] != '\0' ? site_refuse(run, "%s", failure.message) : err;
}

static bool enables_kms_key(const struct site_run *run, const struct site_item *item)
{
    (void)run;
    return site_flag(item->own, "disabled") && !site_flag(item->wanted, "disabled");
}

const struct site_section SITE_KMS_KEYS = {.name = "encryption key",
                                           .read = read_kms_keys,
                                           .apply = apply_kms_key,
                                           .may_widen = enables_kms_key};

/* --- notification targets --- */

/* One whose settings cannot be opened here is sent without them. */
static enum err describe_target(struct site_run *run, const struct event_target *target,
                                struct site_page *page)
{
    AUTO_VALUE(bytes) config = {.max = EVENT_TARGET_CONFIG_BYTES_MAX};
    struct slice name = slice_of_text(target->name);
    struct event_target found;
    enum err err = meta_event_target_find(run->io, run->meta, name, &found, &config);
    if (err != OK)
        return err == ERR_MISMATCH    ? site_page_add(page, name, json_object())
               : err == ERR_NOT_FOUND ? OK
                                      : err;
    json_t *item = json_pack("{s:o}", "config", site_bytes_json(bytes_slice(&config)));
    site_set_number(item, "type", found.type);
    site_set_number(item, "when_full", found.when_full);
    site_set_number(item, "backlog_max", found.backlog_max);
    return site_page_add(page, name, item);
}

static enum err read_targets(struct site_run *run, const struct site_section *section,
                             const char *after, struct site_page *page)
{
    (void)section, (void)after;
    AUTO(event_target_list) list = NULL;
    TRY(meta_event_target_list(run->io, run->meta, &list));
    for (uint32_t i = 0; i < list->count; i++)
        TRY(describe_target(run, &list->targets[i], page));
    return OK;
}

/* The primary has no rule for this target, so the rules here are outdated too. Those that remain
 * in force return with the section of the buckets. */
static enum err remove_target(struct site_run *run, const struct event_target *target)
{
    struct slice name = slice_of_text(target->name);
    AUTO(bucket_page) users = NULL;
    uint64_t discarded = 0;
    TRY(meta_event_target_buckets(run->io, run->meta, target->id, SITE_BUCKET_PAGE, &users));
    for (uint32_t i = 0; i < users->count; i++)
        TRY(meta_bucket_config_put(run->io, run->meta, users->buckets[i].id,
                                   BUCKET_CONFIG_NOTIFICATION, slice_of(NULL, 0)));
    enum err err = meta_event_target_remove(run->io, run->meta, name);
    if (err == ERR_NOT_EMPTY)
        TRY(meta_event_target_purge(run->io, run->meta, name, &discarded));
    return err == ERR_NOT_EMPTY || err == ERR_LOCKED ? ERR_WOULD_BLOCK : err;
}

static enum err apply_target(struct site_copy *copy, const struct site_section *section,
                             const struct site_item *item)
{
    (void)section;
    struct site_run *run = copy->run;
    struct slice name = slice_of_text(item->name);
    uint64_t type = site_number(item->wanted, "type");
    struct event_target target = {0};
    if (!event_target_name_is_valid(name) || type > EVENT_TARGET_TYPE_MAX)
        return site_refuse(run, "this release does not know it; upgrade the standby");
    if (item->wanted != NULL && type == 0)
        return site_refuse(run, "the primary has lost the key that sealed it; remove it there");
    if (item->own != NULL)
        TRY(meta_event_target_find(run->io, run->meta, name, &target, NULL));
    if (item->own != NULL && target.type != type) {
        TRY(remove_target(run, &target));
        target = (struct event_target){0};
    }
    if (item->wanted == NULL)
        return OK;
    AUTO_VALUE(bytes) config = {.max = EVENT_TARGET_CONFIG_BYTES_MAX};
    TRY(site_bytes(item->wanted, "config", &config));
    memcpy(target.name, name.data, name.bytes);
    target.type = (enum event_target_type)type;
    target.when_full = site_number(item->wanted, "when_full") == EVENT_FULL_DROP
                           ? EVENT_FULL_DROP
                           : EVENT_FULL_REJECT;
    target.backlog_max = site_number(item->wanted, "backlog_max");
    return meta_event_target_put(run->io, run->meta, &target, bytes_slice(&config));
}

const struct site_section SITE_TARGETS = {
    .name = "notification target", .read = read_targets, .apply = apply_target};
