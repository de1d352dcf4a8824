/* Fields of stored values, for both directions. */
#include "codec.h"
#include "meta/cut_stage.h"
#include "meta/storage_class.h"
#include <assert.h>

/* Added to the state of a volume that has fields of format version 7. */
enum { VOLUME_EXTENDED = 8 };

static void walk_repair(struct codec *codec, struct volume_repair *repair, unsigned slots)
{
    codec_number(codec, &repair->id, UINT64_MAX);
    if (repair->id == 0)
        return;
    codec_number(codec, &repair->epoch, UINT64_MAX);
    CODEC_NUMBER(codec, repair->slots, UINT32_MAX);
    for (unsigned slot = 0; slot < slots; slot++)
        if ((repair->slots >> slot & 1) != 0)
            codec_raw(codec, repair->drives[slot].bytes, sizeof repair->drives[slot].bytes);
}

static bool is_extended(const struct volume *volume)
{
    return volume->sealed || volume->storage_class != 0 || volume->range.origin != 0;
}

static void walk_extension(struct codec *codec, struct volume *volume)
{
    CODEC_NUMBER(codec, volume->sealed, 1);
    CODEC_NUMBER(codec, volume->storage_class, STORAGE_CLASS_COUNT - 1);
    codec_number(codec, &volume->range.origin, UINT64_MAX);
    if (volume->range.origin != 0) {
        codec_number(codec, &volume->range.from, UINT64_MAX);
        codec_number(codec, &volume->range.to, UINT64_MAX);
    }
    if (codec_reading(codec) && (!is_extended(volume) || volume->range.from > volume->range.to))
        codec_fail(codec);
}

void codec_volume(struct codec *codec, struct volume *volume)
{
    codec_number(codec, &volume->id, UINT64_MAX);
    codec_number(codec, &volume->epoch, UINT64_MAX);
    uint64_t state = 0;
    if (!codec_reading(codec))
        state = (uint64_t)volume->state + (is_extended(volume) ? VOLUME_EXTENDED : 0);
    codec_number(codec, &state, VOLUME_FILLING + VOLUME_EXTENDED);
    if (codec_reading(codec)) {
        volume->state = (enum volume_state)(state % VOLUME_EXTENDED);
        volume->sealed = false;
        volume->storage_class = 0;
        volume->range = (struct volume_range){.origin = 0};
        if (volume->state > VOLUME_FILLING)
            codec_fail(codec);
    }
    CODEC_NUMBER(codec, volume->data_shards, META_SHARDS_MAX);
    CODEC_NUMBER(codec, volume->parity_shards, META_SHARDS_MAX);
    unsigned slots = (unsigned)volume->data_shards + volume->parity_shards;
    if (slots > META_SHARDS_MAX) {
        codec_fail(codec);
        return;
    }
    for (unsigned slot = 0; slot < slots; slot++) {
        codec_raw(codec, volume->slots[slot].bytes, sizeof volume->slots[slot].bytes);
        codec_number(codec, &volume->slot_epochs[slot], UINT64_MAX);
    }
    walk_repair(codec, &volume->repair, slots);
    if (state >= VOLUME_EXTENDED)
        walk_extension(codec, volume);
}

void codec_block_ref(struct codec *codec, struct block_ref *ref)
{
    uint8_t raw[BLOCK_REF_BYTES];
    if (!codec_reading(codec))
        block_ref_store(raw, ref);
    codec_raw(codec, raw, sizeof raw);
    if (!codec_reading(codec))
        return;
    *ref = block_ref_load(raw);
    if (ref->bytes == 0 || ref->bytes > META_BLOCK_BYTES_MAX)
        codec_fail(codec);
}

void codec_pack_slot(struct codec *codec, struct pack_slot *slot)
{
    CODEC_NUMBER(codec, slot->offset, META_BLOCK_BYTES_MAX);
    CODEC_NUMBER(codec, slot->crc, UINT32_MAX);
}

void codec_etag(struct codec *codec, struct object_etag *etag)
{
    codec_raw(codec, etag->md5, sizeof etag->md5);
    CODEC_NUMBER(codec, etag->part_count, META_PARTS_MAX);
}

void codec_prefix_crc(struct codec *codec, struct prefix_crc *crc)
{
    codec_number(codec, &crc->bytes, INT64_MAX);
    CODEC_NUMBER(codec, crc->value, UINT32_MAX);
    if (codec_reading(codec) && crc->bytes == 0)
        codec_fail(codec);
}

void codec_checksum(struct codec *codec, struct object_checksum *checksum)
{
    CODEC_NUMBER(codec, checksum->algorithm, UINT8_MAX);
    CODEC_NUMBER(codec, checksum->type, UINT8_MAX);
    enum { HAS_CRC = META_CHECKSUM_BYTES_MAX + 1 }; /* added to the length; feature level 12 */
    uint64_t length = 0;
    if (!codec_reading(codec))
        length = checksum->bytes + (checksum->crc32c.bytes > 0 ? (uint64_t)HAS_CRC : 0);
    codec_number(codec, &length, HAS_CRC + META_CHECKSUM_BYTES_MAX);
    if (codec_reading(codec)) {
        checksum->bytes = (uint8_t)(length % HAS_CRC);
        checksum->crc32c = (struct prefix_crc){0};
    }
    codec_raw(codec, checksum->value, checksum->bytes);
    if (length >= HAS_CRC)
        codec_prefix_crc(codec, &checksum->crc32c);
}

void codec_lock(struct codec *codec, struct object_lock *lock)
{
    CODEC_NUMBER(codec, lock->mode, LOCK_COMPLIANCE);
    codec_number(codec, &lock->until_ms, UINT64_MAX);
    CODEC_NUMBER(codec, lock->hold, 1);
}

void codec_storage_class(struct codec *codec, uint8_t *storage_class)
{
    CODEC_NUMBER(codec, *storage_class, STORAGE_CLASS_COUNT - 1);
    if (*storage_class == STORAGE_CLASS_STANDARD)
        codec_fail(codec);
}

void codec_encryption(struct codec *codec, struct slice *encryption)
{
    codec_slice(codec, encryption, META_ENCRYPTION_BYTES_MAX);
    if (encryption->bytes == 0)
        codec_fail(codec);
}

void codec_upload_conditions(struct codec *codec, struct write_conditions *conditions)
{
    CODEC_NUMBER(codec, conditions->kind, CONDITION_ETAG);
    if (conditions->kind == CONDITION_NONE)
        codec_fail(codec);
    if (conditions->kind == CONDITION_ETAG)
        codec_etag(codec, &conditions->etag);
}

#define BLOCK_REF_FRAMED (UINT32_C(1) << 31) /* in the length */

void block_ref_store(uint8_t *at, const struct block_ref *ref)
{
    store_u64(at, ref->id.volume);
    store_u64(at + 8, ref->id.sequence);
    memcpy(at + 16, ref->hash.bytes, sizeof ref->hash.bytes);
    store_u32(at + 32, ref->bytes | (ref->framed ? BLOCK_REF_FRAMED : 0));
    store_u32(at + 36, ref->missing);
}

struct block_ref block_ref_load(const uint8_t *at)
{
    struct block_ref ref = {
        .id = {.volume = load_u64(at), .sequence = load_u64(at + 8)},
        .bytes = load_u32(at + 32) & ~BLOCK_REF_FRAMED,
        .missing = load_u32(at + 36),
        .framed = (load_u32(at + 32) & BLOCK_REF_FRAMED) != 0,
    };
    memcpy(ref.hash.bytes, at + 16, sizeof ref.hash.bytes);
    return ref;
}

void codec_last_number(struct codec *codec, uint64_t *value)
{
    if (!codec_continues(codec, *value != 0))
        return;
    codec_number(codec, value, UINT64_MAX);
    if (*value == 0)
        codec_fail(codec);
}

void codec_last_flag(struct codec *codec, bool *flag)
{
    uint64_t value = !codec_reading(codec) && *flag;
    codec_last_number(codec, &value);
    if (value > 1)
        codec_fail(codec);
    if (codec_reading(codec))
        *flag = value == 1;
}

void codec_last_pair(struct codec *codec, uint64_t *value, uint64_t *site_generation)
{
    if (!codec_continues(codec, *value != 0 || *site_generation != 0))
        return;
    codec_number(codec, value, UINT64_MAX);
    codec_last_number(codec, site_generation);
    if ((*value == 0 && *site_generation == 0) || *site_generation > SITE_GENERATION_MAX)
        codec_fail(codec);
}

void codec_last_generations(struct codec *codec, uint64_t *generation, uint64_t *site_generation)
{
    codec_last_pair(codec, generation, site_generation);
    if (*generation >= STAMP_PRESERVED)
        codec_fail(codec);
}

/* Most are 0, so a bit for each tells which ones follow. */
void codec_version_clocks(struct codec *codec, struct version_clocks *clocks)
{
    uint64_t *fields[] = {&clocks->tags, &clocks->acl,       &clocks->attributes,
                          &clocks->hold, &clocks->retention, &clocks->revivals};
    enum { COUNT = sizeof fields / sizeof fields[0] };
    unsigned present = 0;
    for (unsigned i = 0; !codec_reading(codec) && i < COUNT; i++)
        present |= (unsigned)(*fields[i] != 0) << i;
    CODEC_NUMBER(codec, present, (1u << COUNT) - 1);
    for (unsigned i = 0; i < COUNT; i++) {
        if ((present >> i & 1) == 0) {
            *fields[i] = 0;
            continue;
        }
        codec_number(codec, fields[i], INT64_MAX);
        if (*fields[i] == 0)
            codec_fail(codec);
    }
}

bool version_replication_is_set(const struct version_replication *replication)
{
    const struct version_clocks *clocks = &replication->clocks;
    return replication->status != REPLICATION_NONE || replication->is_replica ||
           (clocks->tags | clocks->acl | clocks->attributes | clocks->hold | clocks->retention |
            clocks->revivals) != 0;
}

void codec_version_replication(struct codec *codec, struct version_replication *replication)
{
    CODEC_NUMBER(codec, replication->status, REPLICATION_COMPLETED);
    CODEC_NUMBER(codec, replication->is_replica, 1);
    codec_version_clocks(codec, &replication->clocks);
}
