/* See backup_rows.h. */
#include "backup_rows.h"

#include "base/crc.h"
#include "base/hash.h"
#include "meta/settings.h"

enum { CRC_BYTES = 4, CATALOG_VERSION = 1 };
#define CATALOG_MAGIC "SHALECAT"

/* --- rows --- */

static void walk_holds(struct codec *codec, struct meta_holds *holds)
{
    codec_version(codec, ROW_VERSION);
    CODEC_NUMBER(codec, holds->enabled, 1);
    codec_number(codec, &holds->released_through, UINT64_MAX);
    codec_number(codec, &holds->blocks, UINT64_MAX);
    codec_number(codec, &holds->bytes, UINT64_MAX);
}

void holds_row_encode(struct bytes *out, const struct meta_holds *holds)
{
    struct meta_holds copy = *holds;
    struct codec codec = codec_writer(out);
    walk_holds(&codec, &copy);
}

enum err holds_row_decode(struct slice value, struct meta_holds *out_holds)
{
    struct codec codec = codec_reader(value);
    walk_holds(&codec, out_holds);
    return codec_finish(&codec, "holds row");
}

static void walk_position(struct codec *codec, struct meta_position *position)
{
    codec_number(codec, &position->term, UINT64_MAX);
    codec_number(codec, &position->index, UINT64_MAX);
}

static void walk_restored(struct codec *codec, struct meta_restored *restored)
{
    codec_version(codec, ROW_VERSION);
    codec_u64(codec, &restored->recovery_id);
    codec_number(codec, &restored->backup_ms, UINT64_MAX);
    walk_position(codec, &restored->map_position);
    codec_u64(codec, &restored->map_hash);
}

void restored_encode(struct bytes *out, const struct meta_restored *restored)
{
    struct meta_restored copy = *restored;
    struct codec codec = codec_writer(out);
    walk_restored(&codec, &copy);
}

enum err restored_decode(struct slice value, struct meta_restored *out_restored)
{
    struct codec codec = codec_reader(value);
    walk_restored(&codec, out_restored);
    return codec_finish(&codec, "restore record");
}

void access_mark_encode(struct bytes *out, const struct meta_position *position)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct meta_position copy = *position;
    struct codec codec = codec_writer(&value);
    walk_position(&codec, &copy);
    bytes_row_encode(out, bytes_slice(&value));
}

enum err access_mark_decode(struct slice row, struct meta_position *out_position)
{
    struct slice value;
    TRY(bytes_row_decode(row, &value));
    struct codec codec = codec_reader(value);
    walk_position(&codec, out_position);
    return codec_finish(&codec, "access mark");
}

/* --- batches --- */

void rows_append(struct bytes *rows, struct slice key, struct slice value)
{
    encode_u32(rows, (uint32_t)key.bytes);
    encode_u32(rows, (uint32_t)value.bytes);
    encode_raw(rows, key);
    encode_raw(rows, value);
}

enum err meta_rows_next(struct slice *rows, struct slice *out_key, struct slice *out_value)
{
    struct decoder in = decoder_of(*rows);
    uint32_t key_bytes = decode_u32(&in);
    uint32_t value_bytes = decode_u32(&in);
    struct slice key = decode_raw(&in, key_bytes);
    struct slice value = decode_raw(&in, value_bytes);
    if (in.failed || key.bytes == 0 || key.bytes > KV_KEY_BYTES_MAX ||
        value.bytes > KV_VALUE_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "malformed batch of rows bytes=%zu", rows->bytes);
    *rows = in.rest;
    *out_key = key;
    *out_value = value;
    return OK;
}

/* --- the catalog --- */

const struct catalog_prefix catalog_prefixes[] = {
    {TABLE_BUCKET_NAME, 0, 0, CATALOG_ROOT},
    {TABLE_DRIVE, 0, 0, CATALOG_LAYOUT},
    {TABLE_VOLUME, 0, 0, CATALOG_LAYOUT},
    {TABLE_ACCESS, 0, 0, CATALOG_ROOT},
    {TABLE_SETTING, SETTING_FEATURE_LEVEL, SETTING_FEATURE_LEVEL, CATALOG_LAYOUT},
    {TABLE_SETTING, SETTING_HOST, SETTING_HOST_TOMBSTONE, CATALOG_LAYOUT}, /* profiles too */
    {TABLE_SETTING, SETTING_BACKUP_PLACE, SETTING_BACKUP_PLACE, CATALOG_ROOT},
    {TABLE_SETTING, SETTING_KMS_KEY, SETTING_KMS_MASTER, CATALOG_ANY_GROUP},
    {TABLE_VOLUME_REMOVED, 0, 0, CATALOG_LAYOUT},
    {TABLE_RANGE, 0, 0, CATALOG_LAYOUT},
    {TABLE_BUCKET, 0, 0, CATALOG_RANGE},
    {TABLE_BUCKET_CONFIG, 0, 0, CATALOG_ANY_GROUP}, /* only some kinds */
};
const unsigned catalog_prefix_count = sizeof catalog_prefixes / sizeof catalog_prefixes[0];

static const struct catalog_prefix *find_prefix(struct slice key)
{
    struct decoder in = decoder_of(key);
    uint8_t table = decode_key_u8(&in);
    uint64_t kind = table == TABLE_SETTING ? decode_key_u64(&in) : 0;
    for (unsigned i = 0; i < catalog_prefix_count; i++) {
        const struct catalog_prefix *prefix = &catalog_prefixes[i];
        if (prefix->table == table && prefix->first_kind <= kind && kind <= prefix->last_kind)
            return prefix;
    }
    return NULL;
}

bool catalog_is_access(struct slice key)
{
    uint8_t kind = key.data[key.bytes - 1];
    if (key.data[0] != TABLE_BUCKET_CONFIG)
        return key.data[0] == TABLE_ACCESS;
    return bucket_config_has(kind, CONFIG_IN_CATALOG) && !bucket_config_has(kind, CONFIG_PERMANENT);
}

bool catalog_has_key(struct slice key)
{
    if (key.data[0] != TABLE_BUCKET_CONFIG)
        return find_prefix(key) != NULL;
    return bucket_config_has(key.data[key.bytes - 1], CONFIG_IN_CATALOG);
}

bool catalog_is_layout(struct slice key)
{
    const struct catalog_prefix *prefix = find_prefix(key);
    return prefix != NULL && prefix->part == CATALOG_LAYOUT;
}

static void fold(uint64_t *hash, struct slice data)
{
    uint8_t pair[16];
    store_u64(pair, *hash);
    store_u64(pair + 8, hash64_of(data));
    *hash = hash64_of(slice_of(pair, sizeof pair));
}

/* Every lease changes the row's next sequence, which a restore does not need (I35). */
enum err catalog_hash_volume(uint64_t *hash, struct slice key, struct slice value)
{
    if (key.data[0] != TABLE_VOLUME)
        return OK;
    struct volume_row row;
    TRY(volume_row_decode(value, &row));
    AUTO_VALUE(bytes) encoded = {.max = ROW_VALUE_BYTES_MAX};
    struct codec codec = codec_writer(&encoded);
    codec_volume(&codec, &row.volume);
    fold(hash, bytes_slice(&encoded));
    return OK;
}

enum err catalog_set_hashes(struct meta_catalog *catalog)
{
    uint64_t map = 0;
    uint64_t others = catalog->released_through;
    for (struct slice rows = bytes_slice(&catalog->rows); rows.bytes > 0;) {
        struct slice key;
        struct slice value;
        TRY(meta_rows_next(&rows, &key, &value));
        if (!catalog_has_key(key))
            return FAIL(ERR_CORRUPT, "unexpected row in a catalog table=%u", key.data[0]);
        TRY(catalog_hash_volume(&map, key, value));
        if (key.data[0] != TABLE_VOLUME) {
            fold(&others, key);
            fold(&others, value);
        }
    }
    catalog->map_hash = map;
    catalog->content_hash = map ^ others;
    return OK;
}

void meta_catalog_deinit(struct meta_catalog *catalog)
{
    bytes_deinit(&catalog->rows);
}

static void walk_catalog(struct codec *codec, struct meta_catalog *catalog, struct slice *rows)
{
    codec_version(codec, CATALOG_VERSION);
    codec_raw(codec, catalog->cluster_id, sizeof catalog->cluster_id);
    walk_position(codec, &catalog->position);
    codec_number(codec, &catalog->released_through, UINT64_MAX);
    codec_slice(codec, rows, META_CATALOG_BYTES_MAX);
}

void meta_catalog_encode(const struct meta_catalog *catalog, struct bytes *out)
{
    struct meta_catalog copy = *catalog;
    struct slice rows = bytes_slice(&catalog->rows);
    struct codec codec = codec_writer(out);
    size_t start = out->bytes;
    bytes_append_text(out, CATALOG_MAGIC);
    walk_catalog(&codec, &copy, &rows);
    encode_u32(out, crc32c_update(0, slice_skip(bytes_slice(out), start)));
}

enum err meta_catalog_decode(struct slice file, struct meta_catalog *out_catalog)
{
    struct slice magic = SLICE_LITERAL(CATALOG_MAGIC);
    if (file.bytes < magic.bytes + CRC_BYTES || !slice_starts_with(file, magic))
        return FAIL(ERR_CORRUPT, "not a catalog bytes=%zu", file.bytes);
    struct slice summed = slice_first(file, file.bytes - CRC_BYTES);
    if (load_u32(file.data + summed.bytes) != crc32c_update(0, summed))
        return FAIL(ERR_CORRUPT, "catalog checksum mismatch");
    AUTO_VALUE(meta_catalog) catalog = {.rows = {.max = META_CATALOG_BYTES_MAX}};
    struct slice rows = {0};
    struct codec codec = codec_reader(slice_skip(summed, magic.bytes));
    walk_catalog(&codec, &catalog, &rows);
    TRY(codec_finish(&codec, "catalog"));
    bytes_append(&catalog.rows, rows);
    TRY(catalog_set_hashes(&catalog));
    *out_catalog = catalog;
    catalog.rows = (struct bytes){0};
    return OK;
}
