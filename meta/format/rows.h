/* Keys and values of every table of the state store. Byte layouts: docs/internals/formats/rows.md.
 *
 * A key is a table tag and then fields in big endian, so that byte order is the order in which
 * the rows are read. Object keys hold no NUL, hence end with one and need no escape:
 *
 *     current   | 43 | bucket u64 | key bytes | 00 |
 *     upload    | 46 | bucket u64 | key bytes | 00 | upload u64 |
 *     part      | 47 | upload u64 | number u32 |
 *     referrer  | 4a | volume u64 | sequence u64 | kind u8 | id u64 |
 *
 * Each table belongs to one role: cluster (G0, later one group) or objects (later many groups).
 * An entry touches the tables of one role only. Every value starts with a version byte. Decoded
 * rows borrow from the encoded value. */
#pragma once
#include "codec.h"
#include "meta/cut_stage.h"
#include "meta/types.h"

enum row_table {
    /* both roles: how far this replica is, and exactly-once results */
    TABLE_APPLIED = 0x01,
    TABLE_MEMBERSHIP = 0x02,
    TABLE_SESSION = 0x03,
    TABLE_RESULT = 0x04,
    TABLE_BOUNDS = 0x05, /* split_rows.h, as is the next */
    TABLE_CLEANUP = 0x06,
    TABLE_WITNESS = 0x0a, /* state_witness.h */
    /* cluster */
    TABLE_BUCKET_NAME = 0x10,
    TABLE_IDENTITY = 0x11,
    TABLE_ROOT = 0x12,
    TABLE_DRIVE = 0x13,
    TABLE_VOLUME = 0x14,
    TABLE_LEASE = 0x15,
    TABLE_NODE = 0x16,   /* reserved */
    TABLE_ACCESS = 0x17, /* people and what they may do */
    TABLE_SETTING = 0x18,
    TABLE_VOLUME_REMOVED = 0x1a, /* state_volume.c */
    TABLE_RANGE = 0x1b,          /* which volume stores a re-encoded block (state_range.h) */
    TABLE_DIRECTORY = 0x20,      /* split_rows.h, as is the next */
    TABLE_DIRECTORY_HEAD = 0x21,
    TABLE_PENDING_SCOPE = 0x22, /* install_rows.h */
    /* objects */
    TABLE_BUCKET = 0x40,
    TABLE_BUCKET_CONFIG = 0x41,
    TABLE_BUCKET_USAGE = 0x42, /* usage_rows.h */
    TABLE_CURRENT = 0x43,
    TABLE_HISTORY = 0x44, /* versions that were replaced, and delete markers */
    TABLE_INLINE = 0x45,
    TABLE_UPLOAD = 0x46,
    TABLE_PART = 0x47,
    TABLE_MANIFEST = 0x48,
    TABLE_MANIFEST_REFERRER = 0x49,
    TABLE_REFERRER = 0x4a,
    TABLE_CLOSED = 0x4b,
    TABLE_INTENT = 0x4c,
    TABLE_INTENT_BLOCK = 0x4d,
    TABLE_FREE = 0x4e,
    TABLE_JOB = 0x4f,
    TABLE_REPAIR = 0x50,       /* blocks with missing shards */
    TABLE_NULL = 0x51,         /* which row of the history is the "null" version */
    TABLE_HOLDS = 0x52,        /* backup_rows.h */
    TABLE_HELD = 0x53,         /* blocks that are live only for the sake of a backup */
    TABLE_VOLUME_SIZE = 0x54,  /* state_volume_size.c */
    TABLE_EVENT_TARGET = 0x55, /* event_rows.h, as are the next two */
    TABLE_EVENT_CONFIG = 0x56,
    TABLE_EVENT = 0x57,
    TABLE_PACK_BUILD = 0x58, /* state_pack.h, as are the next three */
    TABLE_PACK_QUEUE = 0x59,
    TABLE_PACK = 0x5a,
    TABLE_REPACK_QUEUE = 0x5b,
    TABLE_SHARED_BLOCK = 0x5c, /* sharing.h, as is the next */
    TABLE_SHARED_MANIFEST = 0x5d,
    TABLE_SCOPE = 0x5e,         /* install_rows.h */
    TABLE_REPLICA_HOLDS = 0x5f, /* replaced_rows.h, as is the next */
    TABLE_REPLACED = 0x60,
    TABLE_SCHEDULE = 0x68,     /* schedule_rows.h */
    TABLE_SMALL_PACK = 0x69,   /* state_pack.h */
    TABLE_RENAME_TOKEN = 0x70, /* rename_rows.h, as are the next three */
    TABLE_RENAME_LOCK = 0x71,
    TABLE_RENAME_RECEIPT = 0x72,
    TABLE_PREFIX_LOCK = 0x73,
    TABLE_RENAME_STAGED = 0x74,
    TABLE_OPEN_FILE = 0x78, /* meta/open_files.h */
    TABLE_SNAPSHOTS = 0x80, /* snapshot_rows.h, as are the next four */
    TABLE_PRESERVED = 0x81,
    TABLE_PRESERVED_INDEX = 0x82,
    TABLE_PRESERVED_SIZE = 0x83,
    TABLE_SWEEP = 0x84,
    TABLE_RECORDED = 0x85,   /* cut_rows.h */
    TABLE_ADDED_KEYS = 0x86, /* prefix_cover.h */
    TABLE_PENDING = 0x88,    /* replication_rows.h, as are the next two */
    TABLE_PENDING_QUEUE = 0x89,
    TABLE_LINKS = 0x8a,
};

enum {
    ROW_VERSION = 1,
    ROW_VERSION_KEPT = 2, /* of a version_row with flags */
    ROW_KEY_BYTES_MAX = 1 + 8 + META_KEY_BYTES_MAX + 1 + 8,
    ROW_VALUE_BYTES_MAX = 64 << 10,
    MANIFEST_SEGMENT_PARTS = 128,
    OWNER_BYTES_MAX = 64,
};

/* --- keys --- */

struct row_key {
    size_t bytes;
    uint8_t data[ROW_KEY_BYTES_MAX];
};

/* Borrowed from `key`. */
static inline struct slice row_key_slice(const struct row_key *key)
{
    return slice_of(key->data, key->bytes);
}

/* A key of the table's tag and `count` (<= 3) numbers. Also the start of all keys with these
 * first fields. */
struct row_key row_key_numbers(enum row_table table, unsigned count, uint64_t a, uint64_t b,
                               uint64_t c);
static inline struct row_key row_key_table(enum row_table table)
{
    return row_key_numbers(table, 0, 0, 0, 0);
}
static inline struct row_key row_key_1(enum row_table table, uint64_t a)
{
    return row_key_numbers(table, 1, a, 0, 0);
}
static inline struct row_key row_key_2(enum row_table table, uint64_t a, uint64_t b)
{
    return row_key_numbers(table, 2, a, b, 0);
}
static inline struct row_key row_key_3(enum row_table table, uint64_t a, uint64_t b, uint64_t c)
{
    return row_key_numbers(table, 3, a, b, c);
}
/* The tag, then the bytes: bucket names, access keys, drive ids. */
struct row_key row_key_bytes(enum row_table table, struct slice bytes);
/* The tag, the bucket, then a part of an object key without the NUL: where a listing seeks. */
struct row_key row_key_name_prefix(enum row_table table, uint64_t bucket_id, struct slice prefix);
struct row_key row_key_bucket_config(uint64_t bucket_id, enum bucket_config_kind kind);
struct row_key row_key_access(enum access_kind kind, struct slice name);
struct row_key row_key_current(uint64_t bucket_id, struct slice key);
struct row_key row_key_null(uint64_t bucket_id, struct slice key);
struct row_key row_key_rename_lock(uint64_t bucket_id, struct slice key);
/* Newer ones come first. */
struct row_key row_key_history(uint64_t bucket_id, struct slice key, uint64_t stamp);
struct row_key row_key_upload(uint64_t bucket_id, struct slice key, uint64_t upload_id);
struct row_key row_key_pack_queue(enum row_table table, uint64_t bucket_id, struct slice key,
                                  uint64_t stamp);
struct row_key row_key_part(uint64_t upload_id, uint32_t number);

enum referrer_kind {
    REFERRER_VERSION = 1,
    REFERRER_PART = 2,
    REFERRER_INTENT = 3,
    REFERRER_BACKUP = 4,
    REFERRER_REPLICA = 5,
};
struct referrer {
    enum referrer_kind kind;
    uint64_t id;    /* serial, part id, intent id, or the index of the entry that began the hold */
    uint64_t stamp; /* of a version, if that is not its serial; not part of the key */
};
struct row_key row_key_referrer(struct block_id block, struct referrer referrer);

/* Turn a key into the first key after all keys that start with it. */
void row_key_next_prefix(struct row_key *key);
/* Fields of keys read back. ERR_CORRUPT when the key does not have the table's shape. */
enum err row_key_read_numbers(struct slice key, enum row_table table, unsigned count,
                              uint64_t *out_numbers);
/* `out_name` is borrowed; `out_upload_id` NULL: a row of the current table. Of the history: the
 * inverted stamp. */
enum err row_key_read_name(struct slice key, enum row_table table, struct slice *out_name,
                           uint64_t *out_upload_id);

/* --- values --- */

/* Everything the replica counts; in every batch. */
struct applied_row {
    uint64_t index, term;
    uint64_t hash;     /* over the former hash, this row and the batch */
    uint64_t tick_ms;  /* the largest Tick */
    uint64_t clock_ms; /* Tick time: grows with tick_ms, but not over gaps */
    uint64_t stamp;    /* last one given */
    uint64_t bucket_id, volume_id;
    uint64_t free_position; /* last one given, free list and jobs */
    uint64_t intent_count;
    uint64_t clock_stamp; /* the last one given or received; 0: the group gives none */
    struct range_cuts cuts;
};

struct session_row {
    uint64_t holder, boot;
    uint64_t clock_ms; /* Tick time when it was opened, or renewed by a Tick */
};
/* A session's present done_below and last use are the largest of its result rows. */
struct result_row {
    uint64_t done_below, clock_ms;
    struct slice result;
};

enum bucket_state { BUCKET_CREATING = 1, BUCKET_LIVE = 2, BUCKET_DELETING = 3 };
struct bucket_row {
    enum bucket_state state;
    uint64_t attempt; /* counts the tries to delete it */
    struct bucket bucket;
};
/* The fields, which the row and RESULT_BUCKET share. Only the row refuses a state of 0. */
void codec_bucket_row(struct codec *codec, struct bucket_row *row);
/* What the object role knows of a bucket. A closed one stays as a tombstone: a late open must
 * not revive it. */
struct bucket_open_row {
    bool open;
    uint64_t attempt; /* the last try to delete that found it not empty */
};

struct identity_row {
    struct slice secret_key;
};
struct drive_row {
    uint64_t node_id, capacity_bytes, mount_counter, boot;
    enum drive_standing standing;
    bool fast;
};
struct volume_row {
    struct volume volume;
    uint64_t next_sequence; /* first one that no lease has */
};
enum lease_state { LEASE_OPEN = 1, LEASE_CLOSING = 2 };
struct lease_row {
    enum lease_state state;
    uint64_t to, epoch, holder, boot;
};

/* Inline data of up to this size, as stored, is part of the version's row. A GET then needs one
 * lookup, and a listing reads at most three times as much. */
enum { ROW_BODY_BYTES_MAX = 256 };

/* What a listing shows comes first, so that it reads no further. */
struct version_row {
    bool has_id, is_marker; /* as in struct object */
    uint8_t storage_class;
    struct object_lock lock;
    uint64_t stamp, modified_ms, bytes;
    uint64_t renamed_ms; /* as in struct object, as are the next three */
    bool has_rename_lock;
    uint64_t serial;
    struct version_replication replication;
    uint64_t generation;  /* of a current or preserved row; see snapshot_rows.h */
    uint64_t first_stamp; /* before the first append (I385); 0: there was none */
    struct object_etag etag;
    struct object_checksum checksum;
    enum object_layout layout;
    uint64_t origin_session, origin_sequence; /* the command that wrote it */
    uint64_t upload_id;                       /* made by this upload, else 0 */
    uint64_t manifest;                        /* LAYOUT_PARTS: upload whose parts it has */
    struct block_id write_id;
    struct slice attributes, tags, acl;
    struct slice encryption; /* as in struct object */
    struct slice blocks;     /* LAYOUT_BLOCKS: BLOCK_REF_BYTES each. LAYOUT_PACKED: the pack */
    struct pack_slot pack;   /* LAYOUT_PACKED */
    struct slice body;       /* LAYOUT_INLINE: the stored bytes, unless TABLE_INLINE has them */
};
/* As object_serial. It is the key of the inline bytes and the referrers. */
static inline uint64_t version_row_serial(const struct version_row *row)
{
    return row->serial != 0 ? row->serial : row->stamp;
}
static inline uint64_t version_row_first_stamp(const struct version_row *row)
{
    return row->first_stamp != 0 ? row->first_stamp : row->stamp;
}
static inline struct referrer version_row_referrer(const struct version_row *row)
{
    return (struct referrer){.kind = REFERRER_VERSION,
                             .id = version_row_serial(row),
                             .stamp = row->serial != 0 ? row->stamp : 0};
}
static inline struct row_key row_key_inline(uint64_t bucket_id, const struct version_row *row)
{
    return row_key_2(TABLE_INLINE, bucket_id, version_row_serial(row));
}
static inline struct row_key row_key_manifest_referrer(const struct version_row *row)
{
    return row_key_2(TABLE_MANIFEST_REFERRER, row->manifest, version_row_serial(row));
}
static inline bool version_row_has_inline_row(const struct version_row *row)
{
    return row->layout == LAYOUT_INLINE && row->bytes > 0 && row->body.bytes == 0;
}
/* False for an inline, packed or empty version, whose storage class is only a name. */
static inline bool version_row_has_blocks(const struct version_row *row)
{
    return !layout_is_small(row->layout) && row->bytes > 0;
}
/* The current version of a key is the one that is meant. */
static inline bool version_row_is_meant(const struct version_row *current,
                                        const struct version_ref *ref)
{
    bool by_null = ref->choice == VERSION_NULL && !current->has_id;
    bool by_stamp = ref->choice == VERSION_STAMPED && current->stamp == ref->stamp;
    return ref->choice <= VERSION_LATEST || by_null || by_stamp;
}

struct upload_row {
    uint64_t created_ms;
    uint8_t checksum_algorithm, checksum_type;
    struct slice attributes, tags;
    struct object_protection protection; /* what the version gets */
    uint8_t storage_class;
    struct slice encryption;
    uint64_t renewed_ms; /* meta_upload_renew; 0: never */
    struct write_conditions conditions;
};
enum part_origin {
    PART_UPLOADED = 0,
    /* Feature level 11: */
    PART_APPENDED = 1,
    PART_WAS_OBJECT = 2, /* part 1, but encrypted as an object without parts, with the number 0 */
};
struct part_row {
    struct part part;
    struct slice blocks;
    enum part_origin origin;
};
/* The value of a version's row in TABLE_MANIFEST_REFERRER if it has extended the manifest of the
 * version that it replaced. Otherwise the value is empty. */
#define MANIFEST_WAS_EXTENDED SLICE_LITERAL("\1")
/* Up to MANIFEST_SEGMENT_PARTS parts in order; the key has the offset of the first. */
struct manifest_row {
    uint32_t count;
    struct part parts[MANIFEST_SEGMENT_PARTS];
};
struct referrer_row {
    uint32_t bytes, missing;
    struct hash128 hash;
    uint64_t bucket_id; /* with the key: for people who look for the reason */
    struct slice key;
    uint64_t stamp; /* as in struct referrer */
    /* The plain length of a framed block less `bytes`. It is the same in all rows of a block, and 0
     * while the block is only staged. */
    uint64_t saved_bytes;
};
struct intent_row {
    uint64_t bucket_id;
    uint64_t renewed_ms; /* Tick time of the last stage */
    uint32_t block_count;
    char key[META_KEY_BYTES_MAX + 1]; /* its owner owns the intent; empty below feature level 10 */
};
enum job_kind {
    JOB_PARTS = 1,         /* free all parts and the manifest of upload `id` */
    JOB_LEFTOVER = 2,      /* free the parts of upload `id` that are not in `kept` */
    JOB_UPLOADS = 3,       /* abort all uploads of bucket `id` */
    JOB_FOREIGN_PARTS = 4, /* JOB_PARTS, but the blocks belong to another group and are not freed */
};
struct job_row {
    enum job_kind kind;
    uint64_t id;
    uint32_t cursor;   /* JOB_LEFTOVER: part numbers up to this one are done */
    struct slice kept; /* JOB_LEFTOVER: bit per part number */
};
struct pack_queue_row {
    uint64_t queued_ms;
    uint32_t inline_bytes; /* 0: the version is in a sparse pack */
};
enum pack_state {
    PACK_FILLING = 1, /* its intent is open, so it may gain members */
    PACK_DENSE = 2,
    PACK_SPARSE =
        3, /* less than half was live, or it is merged or purged; its members are queued */
};
struct pack_row {
    enum pack_state state;
    uint64_t live_bytes;  /* the sum over its members, copies included; never 0 */
    uint64_t small_in;    /* the bucket under which TABLE_SMALL_PACK lists it; 0: none */
    bool has_lost_member; /* from FEATURE_PACK_PURGE; copies can hide that in `live_bytes` */
};

/* One pair per row type. Encoders append; the caller's `out` is large enough
 * (ROW_VALUE_BYTES_MAX). Decoders answer ERR_CORRUPT or ERR_UNSUPPORTED. */
#define ROW_TYPES(X)                                                                               \
    X(applied_row)                                                                                 \
    X(session_row)                                                                                 \
    X(result_row)                                                                                  \
    X(bucket_row)                                                                                  \
    X(bucket_open_row)                                                                             \
    X(identity_row)                                                                                \
    X(drive_row)                                                                                   \
    X(volume_row)                                                                                  \
    X(lease_row)                                                                                   \
    X(upload_row)                                                                                  \
    X(part_row)                                                                                    \
    X(manifest_row)                                                                                \
    X(referrer_row)                                                                                \
    X(intent_row)                                                                                  \
    X(job_row)                                                                                     \
    X(pack_queue_row)                                                                              \
    X(pack_row)
#define DECLARE_ROW(type)                                                                          \
    void type##_encode(struct bytes *out, const struct type *row);                                 \
    enum err type##_decode(struct slice value, struct type *out_row);
ROW_TYPES(DECLARE_ROW)
DECLARE_ROW(version_row)

struct free_row {
    struct block_id block;
    bool is_shared; /* as in struct free_entry */
};
void free_row_encode(struct bytes *out, struct free_row row);
enum err free_row_decode(struct slice value, struct free_row *out_row);

/* Rows whose value is one of these alone: a block (intent block), a number (closed ranges, missing
 * shards), nothing (manifest referrers), bytes (root access key, inline bytes). */
void block_row_encode(struct bytes *out, const struct block_ref *ref);
enum err block_row_decode(struct slice value, struct block_ref *out_ref);
void number_row_encode(struct bytes *out, uint64_t number);
enum err number_row_decode(struct slice value, uint64_t *out_number);
void bytes_row_encode(struct bytes *out, struct slice bytes);
enum err bytes_row_decode(struct slice value, struct slice *out_bytes);

/* The fields of a version that a listing shows, without reading the rest. */
enum err version_row_decode_head(struct slice value, struct version_row *out_row);
static inline uint32_t row_block_count(struct slice blocks)
{
    return (uint32_t)(blocks.bytes / BLOCK_REF_BYTES);
}
static inline struct block_ref row_block(struct slice blocks, uint32_t index)
{
    return block_ref_load(blocks.data + (size_t)index * BLOCK_REF_BYTES);
}
