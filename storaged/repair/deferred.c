/* See deferred.h. */
#include "deferred.h"

#include "base/log.h"
#include "meta/features.h"
#include "meta/settings.h"
#include "needed.h"
#include "rebuild.h"
#include "repair.h"
#include "volumes.h"
#include <inttypes.h>

enum { LIST_VERSION = 1, SHARD_BYTES_MAX = 40 };
static_assert((DEFERRED_MAX + 1) * SHARD_BYTES_MAX <= META_SETTING_BYTES_MAX);

/* --- the list --- */

void deferred_list_walk(struct codec *codec, struct deferred_list *list)
{
    codec_version(codec, LIST_VERSION);
    codec_number(codec, &list->job, UINT64_MAX);
    codec_count(codec, &list->count, DEFERRED_MAX, sizeof(struct drive_id));
    for (uint32_t i = 0; i < list->count; i++) {
        struct deferred_shard *shard = &list->of[i];
        codec_number(codec, &shard->sequence, UINT64_MAX);
        CODEC_NUMBER(codec, shard->slot, META_SHARDS_MAX - 1);
        codec_raw(codec, shard->drive.bytes, sizeof shard->drive.bytes);
        codec_number(codec, &shard->epoch, UINT64_MAX);
    }
}

bool deferred_list_add(struct deferred_list *list, const struct deferred_shard *shard)
{
    for (uint32_t i = 0; i < list->count; i++) {
        const struct deferred_shard *known = &list->of[i];
        if (known->sequence == shard->sequence && known->slot == shard->slot &&
            known->epoch == shard->epoch)
            return true;
    }
    if (list->count == DEFERRED_MAX)
        return false;
    list->of[list->count++] = *shard;
    return true;
}

bool deferred_list_has(const struct deferred_list *list, uint64_t sequence)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->of[i].sequence == sequence)
            return true;
    }
    return false;
}

static enum err decode(struct slice value, struct deferred_list *list)
{
    struct codec codec = codec_reader(value);
    deferred_list_walk(&codec, list);
    return codec_finish(&codec, "list of deferred shards");
}

static enum err load(struct io *io, struct storage *storage, uint64_t volume, struct bytes *value,
                     struct deferred_list *list)
{
    enum err err = meta_setting_find(io, storage->meta, SETTING_DEFERRED_SHARDS, volume, value);
    *list = (struct deferred_list){0};
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return decode(bytes_slice(value), list);
}

static enum err replace(struct io *io, struct storage *storage, uint64_t volume,
                        struct slice expected, struct deferred_list *list)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    if (list->count > 0)
        deferred_list_walk(&codec, list);
    return meta_setting_put(io, storage->meta, SETTING_DEFERRED_SHARDS, volume, &expected,
                            bytes_slice(&value));
}

enum err deferred_store(struct io *io, struct storage *storage, const struct volume *volume,
                        const struct deferred_list *added)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, storage->meta, &level));
    if (level < FEATURE_LEVEL_11)
        return ERR_UNSUPPORTED;
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct deferred_list list;
    TRY(load(io, storage, volume->id, &value, &list));
    list.job = volume->repair.id;
    for (uint32_t i = 0; i < added->count; i++) {
        if (!deferred_list_add(&list, &added->of[i]))
            return FAIL(ERR_LIMIT, "too many deferred shards volume=%" PRIu64, volume->id);
    }
    TRY(replace(io, storage, volume->id, bytes_slice(&value), &list));
    log_warn("repair: deferring the shards of unreadable blocks until drives return volume=%" PRIu64
             " shards=%u",
             volume->id, added->count);
    return OK;
}

enum err deferred_load(struct io *io, struct storage *storage, uint64_t volume,
                       struct deferred_list *out_list)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    return load(io, storage, volume, &value, out_list);
}

/* --- retrying --- */

static enum err write_shard(struct io *io, struct storage *storage,
                            const struct volume_entry *entry, const struct block_ref *ref,
                            const struct deferred_shard *shard)
{
    unsigned slot = shard->slot;
    struct shard_wanted wanted = volume_wants(&entry->volume, ref, slot);
    struct shard_state state;
    enum err err = target_check(io, entry->targets[slot], &wanted, &state);
    if (err != ERR_NOT_FOUND && err != ERR_CORRUPT)
        return err;
    struct volume_entry former = {.volume = entry->volume, .codec = entry->codec};
    memcpy(former.targets, entry->targets, sizeof former.targets);
    former.targets[slot] = targets_find(storage, &shard->drive);
    former.volume.slot_epochs[slot] = shard->epoch;
    struct rebuild rebuild = {.storage = storage,
                              .entry = &former,
                              .ref = ref,
                              .wanted = 1u << slot,
                              .pool = storage->repair->pool};
    rebuild.targets[slot].target = entry->targets[slot];
    rebuild.targets[slot].epoch = entry->volume.slot_epochs[slot];
    TRY(rebuild_block(io, &rebuild));
    counter_add(storage->repair->bytes, rebuild.bytes);
    counter_add(storage->repair->blocks, 1);
    return OK;
}

/* OK: the list no longer needs the shard. A job that moves its slot may have passed the block, so
 * the result counts only if the volume has not changed. */
static enum err retry_shard(struct io *io, struct storage *storage, uint64_t volume,
                            const struct deferred_shard *shard)
{
    struct block_id id = {volume, shard->sequence};
    enum block_status status = BLOCK_UNKNOWN;
    TRY(meta_block_status(io, storage->meta, &id, 1, &status));
    if (status == BLOCK_NEVER)
        return OK;
    struct block_ref ref;
    AUTO(volume_entry) entry = NULL;
    TRY(needed_find(io, storage, id, &ref));
    TRY(volumes_find(io, storage, volume, &entry));
    if (ref.bytes == 0 || (entry->volume.repair.slots >> shard->slot & 1) != 0)
        return ERR_BUSY;
    TRY(write_shard(io, storage, entry, &ref, shard));
    TRY(volumes_refresh(io, storage));
    AUTO(volume_entry) now = volumes_peek(storage, volume);
    return now != NULL && now->volume.epoch == entry->volume.epoch ? OK : ERR_STALE;
}

static enum err retry_volume(struct io *io, struct storage *storage, const struct setting *setting)
{
    struct deferred_list list = {0};
    TRY(decode(bytes_slice(&setting->value), &list));
    uint32_t count = list.count;
    list.count = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t begun_ns = io_now_ns(io);
        if (retry_shard(io, storage, setting->id, &list.of[i]) != OK)
            list.of[list.count++] = list.of[i];
        if (!repair_pause(io, storage, io_now_ns(io) - begun_ns, 0))
            return ERR_CANCELED;
    }
    return list.count < count
               ? replace(io, storage, setting->id, bytes_slice(&setting->value), &list)
               : OK;
}

enum err deferred_retry(struct io *io, struct storage *storage)
{
    uint64_t from = 0;
    for (bool more = true; more;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(io, storage->meta, SETTING_DEFERRED_SHARDS, from, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            if (retry_volume(io, storage, &page->settings[i]) == ERR_CANCELED)
                return ERR_CANCELED; /* any other failure concerns only that volume */
            from = page->settings[i].id + 1;
        }
        more = page->truncated;
    }
    return OK;
}
