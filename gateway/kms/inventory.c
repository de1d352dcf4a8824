/* Reading all keys and their versions; see kms/manage.h. */
#include "base/array.h"
#include "base/mem.h"
#include "meta/settings.h"
#include "service.h"

void kms_inventory_deinit(struct kms_inventory *inventory)
{
    mem_free(inventory->keys);
    mem_free(inventory->versions);
    mem_free(inventory->retiring);
}

static enum err add_keys(struct kms_inventory *inventory, const struct setting_page *page)
{
    ARRAY_RESIZE(inventory->keys, (size_t)inventory->key_count + page->count + 1);
    for (uint32_t i = 0; i < page->count; i++) {
        TRY(kms_key_decode(bytes_slice(&page->settings[i].value),
                           &inventory->keys[inventory->key_count]));
        inventory->key_count++;
    }
    return OK;
}

/* A version without a key, left by an interrupted creation, wraps nothing and is left out. */
static enum err add_versions(struct kms_inventory *inventory, const struct setting_page *page)
{
    ARRAY_RESIZE(inventory->versions, (size_t)inventory->version_count + page->count + 1);
    const struct kms_key *key = inventory->keys;
    const struct kms_key *end = key + inventory->key_count;
    for (uint32_t i = 0; i < page->count; i++) {
        uint32_t number = page->settings[i].id & KMS_KEY_VERSION_MAX;
        uint64_t key_id = page->settings[i].id - number;
        while (key < end && kms_setting_id(slice_of_text(key->name), 0) < key_id)
            key++;
        if (key == end || kms_setting_id(slice_of_text(key->name), 0) != key_id)
            continue;
        struct kms_key_version version;
        TRY(kms_key_version_decode(bytes_slice(&page->settings[i].value), &version));
        inventory->versions[inventory->version_count++] =
            (struct kms_inventory_version){.key = key,
                                           .number = number,
                                           .created_ms = version.created_ms,
                                           .master = version.master,
                                           .is_stranded = version.is_stranded};
    }
    return OK;
}

static enum err add_retiring(struct kms_inventory *inventory, const struct setting_page *page)
{
    ARRAY_RESIZE(inventory->retiring, (size_t)inventory->retiring_count + page->count + 1);
    for (uint32_t i = 0; i < page->count; i++) {
        TRY(kms_master_decode(bytes_slice(&page->settings[i].value),
                              &inventory->retiring[inventory->retiring_count]));
        inventory->retiring_count++;
    }
    return OK;
}

static enum err read_all(struct io *io, struct kms *kms, enum setting_kind kind,
                         enum err (*add)(struct kms_inventory *, const struct setting_page *),
                         struct kms_inventory *inventory)
{
    for (uint64_t from = 0;;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(io, kms->meta, kind, from, &page));
        TRY(add(inventory, page));
        if (!page->truncated)
            return OK;
        from = page->settings[page->count - 1].id + 1;
    }
}

enum err kms_inventory_read(struct io *io, struct kms *kms, struct kms_inventory *out_inventory)
{
    TRY(agreement_find(io, kms, &out_inventory->master));
    if (out_inventory->master.provider == KMS_PROVIDER_NONE)
        return OK;
    TRY(read_all(io, kms, SETTING_KMS_KEY, add_keys, out_inventory));
    TRY(read_all(io, kms, SETTING_KMS_KEY_VERSION, add_versions, out_inventory));
    /* Last: a master key is marked before the first of its versions is rewrapped. */
    return read_all(io, kms, SETTING_KMS_RETIRING, add_retiring, out_inventory);
}

bool kms_version_is_outdated(const struct kms_inventory *inventory,
                             const struct kms_inventory_version *version)
{
    return !kms_master_equal(&version->master, &inventory->master) ||
           version->master.epoch != inventory->master.epoch;
}

bool kms_key_needs_rewrap(const struct kms_inventory *inventory, const struct kms_key *key)
{
    return key->version > 1 && (key->rewrapped_version < key->version ||
                                key->rewrapped_epoch != inventory->master.epoch);
}

bool kms_version_is_needed(const struct kms_inventory_version *version)
{
    return version->number >= version->key->rewrapped_version;
}

bool kms_version_is_dormant(const struct kms_inventory *inventory,
                            const struct kms_inventory_version *version)
{
    return version->is_stranded && kms_version_is_outdated(inventory, version) &&
           !kms_version_is_needed(version) && !kms_key_needs_rewrap(inventory, version->key);
}

uint32_t kms_rewraps_pending(const struct kms_inventory *inventory)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < inventory->key_count; i++)
        count += kms_key_needs_rewrap(inventory, &inventory->keys[i]);
    for (uint32_t i = 0; i < inventory->version_count; i++) {
        const struct kms_inventory_version *version = &inventory->versions[i];
        count += kms_version_is_outdated(inventory, version) &&
                 !kms_version_is_dormant(inventory, version);
    }
    return count > 0 ? count : inventory->retiring_count;
}
