/* See xl_meta.h. */
#include "xl_meta.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "msgpack.h"

#include <stdio.h>
#include <xxhash.h>

enum {
    MINOR_WRAPPED = 1,
    MINOR_CHECKSUM = 2,
    MINOR_INDEXED = 3,
    ENTRY_FORMAT_MAX = 3,
    INLINE_FORMAT = 1,
    REED_SOLOMON = 1,
    HIGHWAY_HASH = 1,
};

void xl_id_format(const uint8_t id[XL_ID_BYTES], char out[XL_ID_CHARS + 1])
{
    char hex[2 * XL_ID_BYTES + 1];
    text_hex(slice_of(id, XL_ID_BYTES), hex);
    if (strspn(hex, "0") == 2 * XL_ID_BYTES)
        memcpy(out, "null", sizeof "null");
    else
        (void)snprintf(out, XL_ID_CHARS + 1, "%.8s-%.4s-%.4s-%.4s-%.12s", hex, hex + 8, hex + 12,
                       hex + 16, hex + 20);
}

struct slice xl_version_internal(const struct xl_version *version, const char *name)
{
    char full[128];
    (void)snprintf(full, sizeof full, "x-minio-internal-%s", name);
    struct slice value = msgpack_find(version->system, full);
    return value.data != NULL ? value : msgpack_find(version->user, full);
}

/* --- one version --- */

static uint64_t read_number(struct decoder *in, uint64_t min, uint64_t max)
{
    uint64_t value = msgpack_number(in);
    in->failed |= value < min || value > max;
    return value;
}

static void read_id(struct decoder *in, uint8_t out[XL_ID_BYTES])
{
    struct slice id = msgpack_bytes(in);
    in->failed |= id.bytes != XL_ID_BYTES;
    if (!in->failed)
        memcpy(out, id.data, XL_ID_BYTES);
}

/* A map of strings to strings. */
static struct slice read_metadata(struct decoder *in)
{
    struct slice map = msgpack_skip(in);
    struct decoder pairs = decoder_of(map);
    for (uint64_t count = 2 * (uint64_t)msgpack_map(&pairs); count > 0 && !pairs.failed; count--)
        (void)msgpack_bytes(&pairs); /* only its type matters */
    in->failed |= pairs.failed;
    return map;
}

static void read_distribution(struct decoder *in, uint8_t out[XL_SHARDS_MAX])
{
    uint32_t count = msgpack_array(in);
    in->failed |= count > XL_SHARDS_MAX;
    for (uint32_t i = 0; i < count && !in->failed; i++)
        out[i] = (uint8_t)(read_number(in, 1, count) - 1);
}

static void read_field(struct decoder *in, struct xl_version *version)
{
    struct slice name = msgpack_bytes(in);
    if (slice_equal_text(name, "ID"))
        read_id(in, version->id);
    else if (slice_equal_text(name, "DDir"))
        read_id(in, version->data_dir);
    else if (slice_equal_text(name, "MTime"))
        version->modified_ns = read_number(in, 0, INT64_MAX);
    else if (slice_equal_text(name, "Size"))
        version->stored_bytes = read_number(in, 0, XL_OBJECT_BYTES_MAX);
    else if (slice_equal_text(name, "EcAlgo"))
        (void)read_number(in, REED_SOLOMON, REED_SOLOMON); /* there is only one */
    else if (slice_equal_text(name, "CSumAlgo"))
        (void)read_number(in, HIGHWAY_HASH, HIGHWAY_HASH); /* likewise */
    else if (slice_equal_text(name, "EcM"))
        version->data_shards = (uint8_t)read_number(in, 1, XL_SHARDS_MAX);
    else if (slice_equal_text(name, "EcN"))
        version->parity_shards = (uint8_t)read_number(in, 0, XL_SHARDS_MAX);
    else if (slice_equal_text(name, "EcDist"))
        read_distribution(in, version->distribution);
    else if (slice_equal_text(name, "EcBSize"))
        version->block_bytes = (uint32_t)read_number(in, 1, XL_BLOCK_BYTES_MAX);
    else if (slice_equal_text(name, "PartNums"))
        version->part_numbers = msgpack_skip(in);
    else if (slice_equal_text(name, "PartSizes"))
        version->part_sizes = msgpack_skip(in);
    else if (slice_equal_text(name, "PartASizes"))
        version->part_plain_sizes = msgpack_skip(in);
    else if (slice_equal_text(name, "PartETags"))
        version->part_etags = msgpack_skip(in);
    else if (slice_equal_text(name, "MetaSys"))
        version->system = read_metadata(in);
    else if (slice_equal_text(name, "MetaUsr"))
        version->user = read_metadata(in);
    else
        (void)msgpack_skip(in); /* not needed */
}

/* NULL if the lists are malformed, or do not add up to the object's size. */
static struct xl_part *read_parts(const struct xl_version *version, uint32_t *out_count)
{
    struct decoder numbers = decoder_of(version->part_numbers);
    struct decoder sizes = decoder_of(version->part_sizes);
    struct decoder plain = decoder_of(version->part_plain_sizes);
    uint32_t count = msgpack_array(&numbers);
    if (count > XL_PARTS_MAX || msgpack_array(&sizes) != count)
        return NULL;
    bool has_plain = msgpack_array(&plain) == count;
    struct xl_part *parts = mem_alloc_array(count, sizeof *parts);
    uint64_t total = 0;
    for (uint32_t i = 0; i < count; i++) {
        parts[i].number = (uint32_t)read_number(&numbers, 0, UINT32_MAX);
        parts[i].stored_bytes = read_number(&sizes, 0, XL_OBJECT_BYTES_MAX);
        uint64_t bytes = msgpack_number(&plain);
        bool is_known = has_plain && !plain.failed && bytes <= XL_OBJECT_BYTES_MAX;
        parts[i].plain_bytes = is_known ? bytes : MSGPACK_NEGATIVE;
        total += parts[i].stored_bytes;
    }
    if (numbers.failed || sizes.failed || total != version->stored_bytes)
        mem_free(TAKE(parts));
    *out_count = count;
    return parts;
}

struct xl_part *xl_version_parts(const struct xl_version *version, uint32_t *out_count)
{
    struct xl_part *parts = read_parts(version, out_count);
    assert(parts != NULL);
    return parts;
}

static bool has_each_shard_once(const struct xl_version *version)
{
    unsigned count = version->data_shards + version->parity_shards;
    uint32_t shards = 0;
    if (count > XL_SHARDS_MAX)
        return false;
    for (unsigned drive = 0; drive < count; drive++)
        shards |= 1U << version->distribution[drive];
    return shards == (1U << count) - 1;
}

static bool is_valid_object(const struct xl_version *version)
{
    uint32_t count = 0;
    struct xl_part *parts = read_parts(version, &count);
    bool has_parts = parts != NULL;
    mem_free(parts);
    return has_parts && version->data_shards > 0 && version->block_bytes > 0 &&
           has_each_shard_once(version);
}

/* MinIO keeps the entry of a deleted version until a tier or a replica has deleted it too. */
static bool is_deleted(const struct xl_version *version)
{
    return xl_version_internal(version, "free-version").data != NULL ||
           xl_version_internal(version, "purgestatus").bytes > 0;
}

/* An entry has its fields in a map whose name tells the kind. */
static void read_entry(struct decoder *in, struct xl_meta *meta)
{
    struct xl_version version = {0};
    unsigned kinds = 0;
    for (uint32_t pairs = msgpack_map(in); pairs > 0 && !in->failed; pairs--) {
        struct slice name = msgpack_bytes(in);
        bool is_marker = slice_equal_text(name, "DelObj");
        bool is_legacy = slice_equal_text(name, "V1Obj");
        if (!is_marker && !is_legacy && !slice_equal_text(name, "V2Obj")) {
            (void)msgpack_skip(in); /* the kind as a number, and the writer's release */
            continue;
        }
        uint32_t fields = msgpack_map(in);
        kinds += fields > 0;
        if (fields > 0)
            version.kind = is_marker ? XL_MARKER : is_legacy ? XL_LEGACY : XL_OBJECT;
        for (; fields > 0 && !in->failed; fields--)
            read_field(in, &version);
    }
    in->failed |= kinds != 1 || (version.kind == XL_OBJECT && !is_valid_object(&version));
    if (in->failed || is_deleted(&version))
        return;
    if ((meta->count & (meta->count - 1)) == 0) /* the capacity is the next power of two */
        ARRAY_RESIZE(meta->versions, 2 * meta->count + 1);
    meta->versions[meta->count++] = version;
}

/* --- the file --- */

static enum err read_indexed(struct decoder *in, struct xl_meta *meta)
{
    (void)msgpack_number(in); /* the format of the summaries, which repeat parts of the entries */
    if (msgpack_number(in) > ENTRY_FORMAT_MAX)
        return FAIL(ERR_UNSUPPORTED, "unknown format of xl.meta entries");
    for (uint64_t count = read_number(in, 0, XL_VERSIONS_MAX); count > 0 && !in->failed; count--) {
        (void)msgpack_bytes(in); /* the summary */
        struct decoder entry = decoder_of(msgpack_bytes(in));
        read_entry(&entry, meta);
        in->failed |= entry.failed;
    }
    return OK;
}

static void read_list(struct decoder *in, struct xl_meta *meta)
{
    in->failed |= msgpack_map(in) != 1 || !slice_equal_text(msgpack_bytes(in), "Versions");
    uint32_t count = msgpack_array(in);
    in->failed |= count > XL_VERSIONS_MAX;
    for (; count > 0 && !in->failed; count--)
        read_entry(in, meta);
}

enum err xl_meta_parse(struct slice file, struct xl_meta *meta)
{
    struct decoder in = decoder_of(file);
    if (!slice_equal_text(decode_raw(&in, 4), "XL2 "))
        return FAIL(ERR_CORRUPT, "not an xl.meta file");
    bool is_first = slice_starts_with(in.rest, SLICE_LITERAL("1   ")); /* version 1.0 as text */
    uint16_t major = decode_u16(&in);
    uint16_t minor = decode_u16(&in);
    if (is_first)
        minor = 0;
    else if (!in.failed && (major != 1 || minor > MINOR_INDEXED))
        return FAIL(ERR_UNSUPPORTED, "xl.meta has version %u.%u", major, minor);
    struct slice body = minor >= MINOR_WRAPPED ? msgpack_bytes(&in) : msgpack_skip(&in);
    if (minor >= MINOR_CHECKSUM)
        in.failed |= msgpack_number(&in) != (uint32_t)XXH64(body.data, body.bytes, 0);
    if (in.failed)
        return FAIL(ERR_CORRUPT, "xl.meta is truncated or fails its checksum");
    if (decode_u8(&in) == INLINE_FORMAT)
        meta->inline_data = in.rest;
    struct decoder versions = decoder_of(body);
    if (minor == MINOR_INDEXED)
        TRY(read_indexed(&versions, meta));
    else
        read_list(&versions, meta);
    return decode_finish(&versions, "xl.meta");
}

void xl_meta_deinit(struct xl_meta *meta)
{
    mem_free(meta->versions);
    *meta = (struct xl_meta){0};
}

struct slice xl_meta_inline_shard(const struct xl_meta *meta, const struct xl_version *version)
{
    char name[XL_ID_CHARS + 1];
    xl_id_format(version->id, name);
    struct slice shard = msgpack_find(meta->inline_data, name);
    if (shard.data != NULL)
        return shard;
    xl_id_format(version->data_dir, name); /* as in minor version 1 */
    return strcmp(name, "null") != 0 ? msgpack_find(meta->inline_data, name) : shard;
}
