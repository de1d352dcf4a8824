/* See profile_settings.h and storaged/profiles.h. */
#include "profile_settings.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "drives.h"
#include "hosts.h"
#include "meta/features.h"
#include "meta/settings.h"
#include "placement.h"
#include "storaged/profiles.h"
#include "topology_state.h"
#include <assert.h>
#include <string.h>

enum {
    PROFILE_VERSION = 1,
    PROFILE_VERSION_PROPERTIES = 2,
    PROFILE_VERSION_PROMISE = 3,
    HOST_FAILURES_STORED_MAX = 2,
    ROW_PREDATES_COMPRESSION = STORAGE_CLASS_COUNT, /* follows the rows of the classes */
    ROW_SMALL_BLOCKS,
};

/* One row, so that a change of the class and of its promise are one commit. */
struct class_row {
    struct class_setting setting;
    struct class_promise promise;
};

static struct class_row row_of(const struct layout *layout, uint8_t storage_class)
{
    return (struct class_row){{layout->profiles[storage_class], layout->fast[storage_class],
                               layout->compression[storage_class]},
                              layout->promises[storage_class]};
}

static void set_row(struct layout *layout, uint8_t storage_class, struct class_row row)
{
    layout->profiles[storage_class] = row.setting.profile;
    layout->fast[storage_class] = row.setting.fast;
    layout->compression[storage_class] = (uint8_t)row.setting.compression;
    layout->promises[storage_class] = row.promise;
}

/* The oldest version that can express the row. */
static uint8_t version_of(struct class_row row)
{
    if (row.promise.host_failures > 0 || row.promise.spans_domains || row.promise.accepts_less)
        return PROFILE_VERSION_PROMISE;
    return row.setting.fast || row.setting.compression != COMPRESSION_AUTO
               ? PROFILE_VERSION_PROPERTIES
               : PROFILE_VERSION;
}

static void walk(struct codec *codec, struct class_row *row)
{
    struct slice input = codec->in.rest;
    uint8_t version = version_of(*row);
    if (codec_reading(codec) && input.bytes > 0 && input.data[0] <= PROFILE_VERSION_PROMISE)
        version = input.data[0];
    codec_version(codec, version);
    CODEC_NUMBER(codec, row->setting.profile.data_shards, CODEC_DATA_SHARDS_MAX);
    CODEC_NUMBER(codec, row->setting.profile.parity_shards, CODEC_PARITY_SHARDS_MAX);
    if (version >= PROFILE_VERSION_PROPERTIES) {
        CODEC_NUMBER(codec, row->setting.compression, COMPRESSION_OFF);
        CODEC_FLAGS(codec, &row->setting.fast);
    }
    if (version >= PROFILE_VERSION_PROMISE) {
        CODEC_NUMBER(codec, row->promise.host_failures, HOST_FAILURES_STORED_MAX);
        CODEC_FLAGS(codec, &row->promise.spans_domains, &row->promise.accepts_less);
    }
    if (version != version_of(*row))
        codec_fail(codec);
}

/* Empty if nothing is set. */
static struct bytes encode(struct class_row row)
{
    struct bytes value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    if (row.setting.profile.data_shards > 0 || version_of(row) > PROFILE_VERSION)
        walk(&codec, &row);
    return value;
}

/* ERR_PRECONDITION: the stored row is not `former`. */
static enum err replace_row(struct io *io, const struct storage *storage, uint8_t storage_class,
                            struct class_row former, struct class_row row)
{
    AUTO_VALUE(bytes) stored = encode(former);
    AUTO_VALUE(bytes) value = encode(row);
    struct slice expected = bytes_slice(&stored);
    return meta_setting_put(io, storage->meta, SETTING_PROFILE, storage_class, &expected,
                            bytes_slice(&value));
}

static bool is_valid(uint64_t storage_class, struct class_setting setting)
{
    return !setting.fast ||
           (storage_class != STORAGE_CLASS_STANDARD && setting.profile.data_shards > 0);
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

/* Once for each change of the setting. */
static void log_overridden_flag(const struct storage *storage, enum compression setting)
{
    enum compression flag = storage->options.compression;
    if (flag != COMPRESSION_AUTO && setting != COMPRESSION_AUTO && setting != flag &&
        setting != storage_class_setting(storage, STORAGE_CLASS_STANDARD).compression)
        log_warn(
            "storage: cannot apply --compression: the setting of STANDARD overrides it; remove "
            "the flag, or run `shale admin classes set STANDARD --compression auto`");
}

enum err profile_settings_load(struct io *io, const struct storage *storage, struct layout *layout)
{
    static_assert((int)ROW_SMALL_BLOCKS < (int)META_SETTING_LIST_MAX);
    AUTO(setting_page) page = NULL;
    TRY(meta_setting_list(io, storage->meta, SETTING_PROFILE, 0, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        uint64_t id = page->settings[i].id;
        layout->predates_compression |= id == ROW_PREDATES_COMPRESSION;
        layout->has_small_blocks |= id == ROW_SMALL_BLOCKS;
        if (id >= STORAGE_CLASS_COUNT)
            continue;
        struct class_row row = {0};
        struct codec codec = codec_reader(bytes_slice(&page->settings[i].value));
        walk(&codec, &row);
        if (!is_valid(id, row.setting))
            codec_fail(&codec);
        TRY(codec_finish(&codec, "storage class setting"));
        set_row(layout, (uint8_t)id, row);
    }
    log_overridden_flag(storage, layout->compression[STORAGE_CLASS_STANDARD]);
    return OK;
}

enum err profile_settings_promise(struct io *io, const struct storage *storage,
                                  struct layout *layout, uint8_t storage_class,
                                  struct class_promise promise)
{
    struct class_row former = row_of(layout, storage_class);
    if (memcmp(&former.promise, &promise, sizeof promise) == 0)
        return OK;
    TRY(replace_row(io, storage, storage_class, former,
                    (struct class_row){former.setting, promise}));
    layout->promises[storage_class] = promise;
    return OK;
}

enum err storage_keep_uncompressed(struct io *io, struct meta_client *meta)
{
    return meta_setting_put(io, meta, SETTING_PROFILE, ROW_PREDATES_COMPRESSION, NULL,
                            SLICE_LITERAL("\1"));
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

struct class_setting storage_class_setting(const struct storage *storage, uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    pthread_mutex_lock(storage->mutex);
    struct class_setting setting = row_of(&storage->topology->layout, storage_class).setting;
    pthread_mutex_unlock(storage->mutex);
    return setting;
}

bool storage_class_is_fast(const struct storage *storage, uint8_t storage_class)
{
    return storage_class != STORAGE_CLASS_STANDARD && /* spares most writers the mutex */
           storage_class_setting(storage, storage_class).fast;
}

uint64_t storage_fast_classes(const struct storage *storage)
{
    static_assert(STORAGE_CLASS_COUNT <= 64);
    uint64_t classes = 0;
    pthread_mutex_lock(storage->mutex);
    for (unsigned i = 0; i < STORAGE_CLASS_COUNT; i++)
        classes |= (uint64_t)storage->topology->layout.fast[i] << i;
    pthread_mutex_unlock(storage->mutex);
    return classes;
}

bool storage_class_compresses(const struct storage *storage, uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    pthread_mutex_lock(storage->mutex);
    const struct layout *layout = &storage->topology->layout;
    enum compression choice = layout->compression[storage_class];
    if (choice == COMPRESSION_AUTO)
        choice = layout->compression[STORAGE_CLASS_STANDARD];
    if (choice == COMPRESSION_AUTO)
        choice = storage->options.compression;
    bool is_on =
        choice == COMPRESSION_AUTO ? !layout->predates_compression : choice == COMPRESSION_ON;
    pthread_mutex_unlock(storage->mutex);
    return is_on;
}

bool storage_client_compresses(const struct storage_client *client, uint8_t storage_class)
{
    return storage_class_compresses(client->storage, storage_class);
}

enum err storage_set_small_blocks(struct io *io, struct storage *storage, bool is_on)
{
    pthread_mutex_lock(storage->mutex);
    bool was_on = storage->topology->layout.has_small_blocks;
    pthread_mutex_unlock(storage->mutex);
    if (was_on == is_on)
        return OK;
    TRY(meta_setting_put(io, storage->meta, SETTING_PROFILE, ROW_SMALL_BLOCKS, NULL,
                         is_on ? SLICE_LITERAL("\1") : slice_of(NULL, 0)));
    return storage_profiles_refresh(io, storage);
}

bool storage_client_has_small_blocks(const struct storage_client *client)
{
    const struct storage *storage = client->storage;
    pthread_mutex_lock(storage->mutex);
    const struct layout *layout = &storage->topology->layout;
    bool is_on = layout->has_small_blocks && !layout_has_fast_tier(layout);
    pthread_mutex_unlock(storage->mutex);
    return is_on && atomic_load(&storage->classes[STORAGE_CLASS_STANDARD].rung) != 0;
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

/* Without consent the promise stays, and the estimate has shown that the change keeps it. */
static struct class_promise promise_after(const struct storage *storage, uint8_t storage_class,
                                          struct class_setting setting, bool allows_lower_parity)
{
    if (storage_class != STORAGE_CLASS_STANDARD && setting.profile.data_shards == 0)
        return (struct class_promise){0};
    AUTO_FREE struct layout *layout = mem_copy(&storage->topology->layout, sizeof *layout);
    set_row(layout, storage_class, (struct class_row){setting, layout->promises[storage_class]});
    if (allows_lower_parity)
        policy_renew_promise(layout, storage_class);
    return policy_raise_promise(layout, storage_class);
}

/* The profile goes first: after a crash in between, objects get more parity than was asked for. */
static enum err store(struct io *io, struct storage *storage, uint8_t storage_class,
                      struct class_setting former, struct class_setting setting,
                      bool allows_lower_parity)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, storage->meta, &level));
    struct class_row stored = {former, storage->topology->layout.promises[storage_class]};
    struct class_row row = {.setting = setting};
    if (level_has(level, FEATURE_CLASS_PROMISES))
        row.promise = promise_after(storage, storage_class, setting, allows_lower_parity);
    TRY(replace_row(io, storage, storage_class, stored, row));
    if (allows_lower_parity && storage_class == STORAGE_CLASS_STANDARD)
        return release_parity(io, storage);
    return OK;
}

static enum err set(struct io *io, struct storage *storage, uint8_t storage_class,
                    struct class_setting former, struct class_setting setting,
                    bool allows_lower_parity)
{
    TRY(fiber_mutex_lock(io, &storage->placing));
    enum err err = store(io, storage, storage_class, former, setting, allows_lower_parity);
    fiber_mutex_unlock(io, &storage->placing);
    TRY(err);
    if (!storage_is_steward(storage))
        hosts_ask_for_volumes(io, storage);
    (void)placement_reconcile(io, storage); /* the setting is stored, and the next tick retries */
    return OK;
}

enum err storage_class_set(struct io *io, struct storage *storage, uint8_t storage_class,
                           struct class_setting former, struct class_setting setting,
                           bool allows_lower_parity)
{
    assert(io == storage->home);
    assert(storage_class < STORAGE_CLASS_COUNT);
    assert(is_valid(storage_class, setting));
    fiber_group_enter(&storage->background); /* a stop waits for it */
    enum err err = set(io, storage, storage_class, former, setting, allows_lower_parity);
    fiber_group_leave(io, &storage->background);
    return err;
}
