/* The file xl.meta, in which one drive of MinIO describes all versions of one key. Pure functions.
 *
 *     "XL2 " | major u16 = 1 | minor u16 | versions | checksum | inline data
 *
 * In minor version 3, `versions` is a MessagePack byte array of two format numbers, a count, and
 * then a summary and a map for each version, each in a byte array of its own. Before that, it held
 * the map {"Versions": [...]}, which minor version 0 did not wrap in a byte array. The checksum,
 * from minor version 2, is the low half of the XXH64 of that byte array. The inline data is a
 * format byte and a map from version ids to the shards of small objects. */
#pragma once
#include "base/err.h"
#include "base/slice.h"

enum {
    XL_ID_BYTES = 16,
    XL_ID_CHARS = 36,
    XL_SHARDS_MAX = 16,
    XL_PARTS_MAX = 10000,
    XL_BLOCK_BYTES_MAX = 10 << 20, /* the block size of releases before 2021 */
    XL_META_BYTES_MAX = 256 << 20,
    XL_VERSIONS_MAX = 1000 * 1000,
};
#define XL_OBJECT_BYTES_MAX (UINT64_C(1) << 50)

enum xl_kind {
    XL_OBJECT,
    XL_MARKER,
    XL_LEGACY, /* converted from xl.json; its fields are not read */
};

/* The slices are encoded MessagePack values, borrowed from the file. */
struct xl_version {
    enum xl_kind kind;
    uint8_t id[XL_ID_BYTES];       /* zero: the null version */
    uint8_t data_dir[XL_ID_BYTES]; /* names the directory of the part files */
    uint64_t modified_ns;
    uint64_t stored_bytes; /* after compression and encryption */
    uint8_t data_shards, parity_shards;
    /* The shard of each drive, by its position in the set; data shards come first. The entry's own
     * EcIndex is useless, because a copy in place overwrites it with that position. */
    uint8_t distribution[XL_SHARDS_MAX];
    uint32_t block_bytes;
    struct slice part_numbers, part_sizes, part_plain_sizes, part_etags;
    struct slice system, user; /* maps of MinIO's own metadata, and of HTTP headers */
};

struct xl_meta {
    struct xl_version *versions; /* without those that a client has deleted */
    size_t count;
    struct slice inline_data;
};

/* Fill a zeroed `meta`, which borrows from `file` and must be released even after an error.
 * ERR_CORRUPT. ERR_UNSUPPORTED: a later format. */
enum err xl_meta_parse(struct slice file, struct xl_meta *meta);
void xl_meta_deinit(struct xl_meta *meta);
/* The shard of `version` if it is in the file; otherwise its `data` is NULL. */
struct slice xl_meta_inline_shard(const struct xl_meta *meta, const struct xl_version *version);

/* The UUID as text, or "null" if it is zero. */
void xl_id_format(const uint8_t id[XL_ID_BYTES], char out[XL_ID_CHARS + 1]);
/* MinIO's own metadata "x-minio-internal-NAME". Its `data` is NULL if there is none. */
struct slice xl_version_internal(const struct xl_version *version, const char *name);

struct xl_part {
    uint32_t number;
    uint64_t stored_bytes;
    uint64_t plain_bytes; /* MSGPACK_NEGATIVE: not recorded */
};
/* The parts of an object, which xl_meta_parse has validated. The caller frees them. */
struct xl_part *xl_version_parts(const struct xl_version *version, uint32_t *out_count);
