/* See profile_settings.h and storaged/profiles.h. */
#include "profile_settings.h"

#include "base/log.h"
#include "base/text.h"
#include "drives.h"
#include "hosts.h"
#include "meta/features.h"
#include "meta/settings.h"
#include "placement.h"
#include "storaged/profiles.h"
#include "topology_state.h"
#include <assert.h>

enum { PROFILE_VERSION = 1 };

static void walk(struct codec *codec, struct redundancy *profile)
{
    codec_version(codec, PROFILE_VERSION);
    CODEC_NUMBER(codec, profile->data_shards, CODEC_DATA_SHARDS_MAX);
    CODEC_NUMBER(codec, profile->parity_shards, CODEC_PARITY_SHARDS_MAX);
}

bool storage_profile_parse(struct slice text, struct redundancy *out_profile)
{
    size_t plus = slice_find(text, '+');
    uint64_t data = 0;
    uint64_t parity = 0;
    if (plus == text.bytes ||
        text_parse_u64(slice_first(text, plus), CODEC_DATA_SHARDS_MAX, &data) != OK ||
        text_parse_u64(slice_skip(text, plus + 1), CODEC_PARITY_SHARDS_MAX, &parity) != OK ||
        data == 0 || data + parity > META_SHARDS_MAX)
        return false;
    *out_profile = (struct redundancy){(uint8_t)data, (uint8_t)parity};
    return true;
}

enum err profile_settings_load(struct io *io, const struct storage *storage, struct layout *layout)
{
    static_assert((int)STORAGE_CLASS_COUNT <= (int)META_SETTING_LIST_MAX);
    AUTO(setting_page) page = NULL;
    TRY(meta_setting_list(io, storage->meta, SETTING_PROFILE, 0, &page));
    memset(layout->profiles, 0, sizeof layout->profiles);
    for (uint32_t i = 0; i < page->count && page->settings[i].id < STORAGE_CLASS_COUNT; i++) {
        struct codec codec = codec_reader(bytes_slice(&page->settings[i].value));
        walk(&codec, &layout->profiles[page->settings[i].id]);
        TRY(codec_finish(&codec, "profile setting"));
    }
    return OK;
}

enum err storage_profiles_refresh(struct io *io, struct storage *storage)
{
    if (storage->reads_only)
        return OK;
    fiber_group_enter(&storage->background); /* a stop waits for it */
    enum err err = placement_reconcile(io, storage);
    fiber_group_leave(io, &storage->background);
    return err;
}

struct redundancy storage_profile_setting(const struct storage *storage, uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    pthread_mutex_lock(storage->mutex);
    struct redundancy profile = storage->topology->layout.profiles[storage_class];
    pthread_mutex_unlock(storage->mutex);
    return profile;
}

/* The coordinator then commits to the parity that the layout asks for. */
static enum err release_parity(struct io *io, struct storage *storage)
{
    static const uint8_t none = 0;
    if (storage->peers.find != NULL)
        return meta_setting_put(io, storage->meta, SETTING_PARITY, 0, NULL, slice_of(&none, 1));
    struct redundancy automatic =
        ladder_rung(atomic_load(&storage->member_count), storage->options.redundancy, 0);
    return drives_set_floor(io, storage, automatic.parity_shards);
}

/* The profile goes first: after a crash in between, objects get more parity than was asked for. */
static enum err store(struct io *io, struct storage *storage, uint8_t storage_class,
                      struct redundancy profile, bool allows_lower_parity)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, storage->meta, &level));
    if (!level_has(level, FEATURE_PROFILES))
        return FAIL(ERR_UNSUPPORTED, "profiles need feature level 7");
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    if (profile.data_shards > 0)
        walk(&codec, &profile);
    TRY(meta_setting_put(io, storage->meta, SETTING_PROFILE, storage_class, NULL,
                         bytes_slice(&value)));
    if (allows_lower_parity && storage_class == STORAGE_CLASS_STANDARD)
        return release_parity(io, storage);
    return OK;
}

static enum err set(struct io *io, struct storage *storage, uint8_t storage_class,
                    struct redundancy profile, bool allows_lower_parity)
{
    TRY(fiber_mutex_lock(io, &storage->placing));
    enum err err = store(io, storage, storage_class, profile, allows_lower_parity);
    fiber_mutex_unlock(io, &storage->placing);
    TRY(err);
    if (!storage_is_steward(storage))
        hosts_ask_for_volumes(io, storage);
    (void)placement_reconcile(io, storage); /* the setting is stored, and the next tick retries */
    return OK;
}

enum err storage_profile_set(struct io *io, struct storage *storage, uint8_t storage_class,
                             struct redundancy profile, bool allows_lower_parity)
{
    assert(io == storage->home);
    assert(storage_class < STORAGE_CLASS_COUNT);
    fiber_group_enter(&storage->background); /* a stop waits for it */
    enum err err = set(io, storage, storage_class, profile, allows_lower_parity);
    fiber_group_leave(io, &storage->background);
    return err;
}
