/* See wire.h. */
#include "wire.h"

enum { WIRE_VERSION = 1 };
#define EPOCH_UNMAPPED (UINT64_C(1) << 63)
#define ORDINAL_FRAMED (UINT64_C(1) << 32)

static void walk_drive(struct codec *codec, struct drive_id *id)
{
    codec_version(codec, WIRE_VERSION);
    codec_raw(codec, id->bytes, sizeof id->bytes);
}

static void walk_key(struct codec *codec, struct shard_key *key)
{
    codec_number(codec, &key->block.volume, UINT64_MAX);
    codec_number(codec, &key->block.sequence, UINT64_MAX);
    CODEC_NUMBER(codec, key->slot, META_SHARDS_MAX - 1);
}

static void walk_profile(struct codec *codec, uint8_t *data_shards, uint8_t *parity_shards)
{
    CODEC_NUMBER(codec, *data_shards, CODEC_DATA_SHARDS_MAX);
    CODEC_NUMBER(codec, *parity_shards, CODEC_PARITY_SHARDS_MAX);
    if (codec_reading(codec) && *data_shards == 0)
        codec_fail(codec);
}

void wire_shard_walk(struct codec *codec, struct wire_shard *shard)
{
    struct shard_wanted *wanted = &shard->wanted;
    walk_drive(codec, &shard->drive);
    walk_key(codec, &wanted->key);
    uint64_t epoch = wanted->epoch_min | (shard->is_unmapped ? EPOCH_UNMAPPED : 0);
    codec_number(codec, &epoch, UINT64_MAX);
    wanted->epoch_min = epoch & ~EPOCH_UNMAPPED;
    shard->is_unmapped = (epoch & EPOCH_UNMAPPED) != 0;
    CODEC_NUMBER(codec, wanted->block_bytes, BLOCK_BYTES_MAX);
    CODEC_NUMBER(codec, wanted->unit_bytes, GEOMETRY_UNIT_BYTES_MAX);
    walk_profile(codec, &wanted->data_shards, &wanted->parity_shards);
    CODEC_NUMBER(codec, shard->offset, BLOCK_BYTES_MAX);
    CODEC_NUMBER(codec, shard->bytes, BLOCK_READ_BYTES_MAX);
}

void wire_state_walk(struct codec *codec, struct shard_state *state)
{
    codec_number(codec, &state->epoch, UINT64_MAX);
    CODEC_NUMBER(codec, state->payload_bytes, BLOCK_BYTES_MAX);
    CODEC_NUMBER(codec, state->unit_bytes, GEOMETRY_UNIT_BYTES_MAX);
}

static void walk_hint(struct codec *codec, struct block_hint *hint)
{
    codec_u64(codec, &hint->bucket_id);
    codec_slice(codec, &hint->bucket_name, META_BUCKET_NAME_BYTES_MAX);
    codec_slice(codec, &hint->key, META_KEY_BYTES_MAX);
    codec_number(codec, &hint->write_id.volume, UINT64_MAX);
    codec_number(codec, &hint->write_id.sequence, UINT64_MAX);
    uint64_t ordinal = 0;
    if (!codec_reading(codec))
        ordinal = hint->ordinal | (hint->is_framed ? ORDINAL_FRAMED : 0);
    codec_number(codec, &ordinal, ORDINAL_FRAMED | UINT32_MAX);
    hint->ordinal = (uint32_t)ordinal;
    hint->is_framed = (ordinal & ORDINAL_FRAMED) != 0;
    codec_u64(codec, &hint->upload_id);
    CODEC_NUMBER(codec, hint->part_number, UINT32_MAX);
}

void wire_origin_walk(struct codec *codec, struct wire_origin *origin)
{
    walk_hint(codec, &origin->hint);
    codec_raw(codec, &origin->payload_hash, sizeof origin->payload_hash);
}

static void walk_options(struct codec *codec, struct shard_options *options)
{
    struct geometry *geometry = &options->geometry;
    walk_key(codec, &options->key);
    codec_number(codec, &options->epoch, UINT64_MAX);
    walk_profile(codec, &geometry->data_shards, &geometry->parity_shards);
    CODEC_NUMBER(codec, geometry->unit_bytes, GEOMETRY_UNIT_BYTES_MAX);
    CODEC_NUMBER(codec, options->payload_bytes_expected, BLOCK_BYTES_MAX);
    CODEC_NUMBER(codec, options->payload_bytes_max, BLOCK_BYTES_MAX);
    CODEC_NUMBER(codec, options->replaces, 1);
    if (codec_reading(codec) &&
        (geometry->unit_bytes == 0 || geometry->unit_bytes % GEOMETRY_UNIT_ALIGN_BYTES != 0 ||
         options->key.slot >= geometry->data_shards + geometry->parity_shards ||
         options->payload_bytes_expected > options->payload_bytes_max))
        codec_fail(codec);
}

void wire_write_walk(struct codec *codec, struct wire_write *write)
{
    walk_drive(codec, &write->drive);
    codec_u64(codec, &write->writer);
    CODEC_NUMBER(codec, write->part, UINT32_MAX);
    CODEC_NUMBER(codec, write->last, 1);
    CODEC_NUMBER(codec, write->block_bytes, BLOCK_BYTES_MAX);
    if (write->part > 0)
        return;
    walk_options(codec, &write->options);
    walk_hint(codec, &write->hint);
}

void wire_drives_walk(struct codec *codec, struct wire_drives *drives)
{
    codec_version(codec, WIRE_VERSION);
    codec_number(codec, &drives->health.degraded_blocks, UINT64_MAX);
    codec_number(codec, &drives->health.unreadable_blocks, UINT64_MAX);
    codec_number(codec, &drives->health.repairing_volumes, UINT64_MAX);
    codec_number(codec, &drives->health.seconds_left, UINT64_MAX);
    codec_count(codec, &drives->count, STORAGE_DRIVES_MAX, sizeof(struct drive_id));
    for (uint32_t i = 0; i < drives->count; i++) {
        struct wire_drive *drive = &drives->of[i];
        codec_raw(codec, drive->id.bytes, sizeof drive->id.bytes);
        CODEC_NUMBER(codec, drive->serves, 1);
        CODEC_NUMBER(codec, drive->full, 1);
        CODEC_NUMBER(codec, drive->slow, 1);
        codec_number(codec, &drive->total_bytes, UINT64_MAX);
        codec_number(codec, &drive->free_bytes, UINT64_MAX);
        codec_number(codec, &drive->reserve_bytes, UINT64_MAX);
        CODEC_NUMBER(codec, drive->load, UINT32_MAX);
        CODEC_NUMBER(codec, drive->block_bytes_max, BLOCK_BYTES_MAX);
        codec_text(codec, drive->name, sizeof drive->name);
    }
}

void wire_file_systems_walk(struct codec *codec, struct wire_drives *drives)
{
    for (uint32_t i = 0; i < drives->count; i++)
        CODEC_NUMBER(codec, drives->of[i].file_system, UINT32_MAX);
}

void wire_keys_walk(struct codec *codec, struct wire_keys *keys)
{
    walk_drive(codec, &keys->drive);
    codec_count(codec, &keys->count, WIRE_KEYS_MAX, 3);
    for (uint32_t i = 0; i < keys->count; i++)
        walk_key(codec, &keys->keys[i]);
}

void wire_pins_walk(struct codec *codec, struct wire_pins *pins)
{
    codec_version(codec, WIRE_VERSION);
    codec_u64(codec, &pins->epoch);
    codec_count(codec, &pins->count, WIRE_KEYS_MAX, 2);
    for (uint32_t i = 0; i < pins->count; i++) {
        codec_number(codec, &pins->blocks[i].volume, UINT64_MAX);
        codec_number(codec, &pins->blocks[i].sequence, UINT64_MAX);
    }
}

void wire_pinned_walk(struct codec *codec, struct wire_pinned *pinned)
{
    codec_version(codec, WIRE_VERSION);
    codec_u64(codec, &pinned->epoch);
    CODEC_NUMBER(codec, pinned->searching, 1);
    CODEC_NUMBER(codec, pinned->pinning, 1);
    codec_raw(codec, pinned->bits, sizeof pinned->bits);
}

void wire_report_walk(struct codec *codec, struct wire_report *report)
{
    struct shard_key key = {.block = report->ref.id, .slot = report->slot};
    codec_version(codec, WIRE_VERSION);
    walk_key(codec, &key);
    report->ref.id = key.block;
    report->slot = key.slot;
    CODEC_NUMBER(codec, report->ref.bytes, BLOCK_BYTES_MAX);
    CODEC_NUMBER(codec, report->ref.missing, UINT32_MAX);
    codec_raw(codec, &report->ref.hash, sizeof report->ref.hash);
    CODEC_NUMBER(codec, report->scrubbed, 1);
}
