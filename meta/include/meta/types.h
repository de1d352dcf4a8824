/* What the metadata service keeps, as the callers see it. Encodings:
 * docs/internals/formats/rows.md#rows. */
#pragma once
#include "base/hash.h"
#include "base/own.h"
#include "base/slice.h"
#include "meta/bucket_config.h"
#include <stdbool.h>
#include <stdint.h>

enum {
    META_KEY_BYTES_MAX = 1024,
    META_BUCKET_NAME_BYTES_MAX = 63,
    META_INLINE_BYTES_MAX = 16 << 10, /* larger objects live in blocks */
    META_ATTRIBUTES_BYTES_MAX = 16 << 10,
    META_TAGS_BYTES_MAX = 16 << 10,
    META_ACL_BYTES_MAX = 16 << 10,
    META_ENCRYPTION_BYTES_MAX = 4 << 10,
    META_BUCKET_CONFIG_BYTES_MAX = (64 << 10) - 16, /* fits a row */
    META_BLOCK_BYTES_MAX = 64 << 20,
    META_OBJECT_BLOCKS_MAX = 256, /* of one PUT or part: 5 GiB, and blocks closed early */
    META_PARTS_MAX = 10000,
    META_LIST_MAX = 1000, /* entries of one page */
    META_CHECKSUM_BYTES_MAX = 64,
    META_HOSTS_MAX = 128,    /* members of a cluster */
    META_GATEWAYS_MAX = 256, /* running at a time, in addition to the members */
    META_SHARDS_MAX = 24,    /* k + m */
};

/* Never used again, not even on retry (I18). The null id is {0, 0}. */
struct block_id {
    uint64_t volume;
    uint64_t sequence;
};

static inline bool block_id_equal(struct block_id a, struct block_id b)
{
    return a.volume == b.volume && a.sequence == b.sequence;
}

static inline int block_id_compare(struct block_id a, struct block_id b)
{
    if (a.volume != b.volume)
        return a.volume < b.volume ? -1 : 1;
    return (a.sequence > b.sequence) - (a.sequence < b.sequence);
}

/* What an object knows of a block; profile and places come from the volume. */
struct block_ref {
    struct block_id id;
    struct hash128 hash; /* XXH3-128 of the block's stored bytes */
    uint32_t bytes;      /* stored; 1..META_BLOCK_BYTES_MAX */
    uint32_t missing;    /* bit per slot that was not durable when the block was acknowledged */
    /* The block holds compressed frames (meta/chunks.h). Only the references of a version or a part
     * say so; those that are found by block id, as for repair, never do. */
    bool framed;
};

static inline bool block_contents_equal(const struct block_ref *a, const struct block_ref *b)
{
    return a->bytes == b->bytes && a->framed == b->framed && hash128_equal(&a->hash, &b->hash);
}

/* The right to write blocks [from, to) of a volume. Blocks outside any open lease are refused
 * in apply. */
struct lease {
    uint64_t volume;
    uint64_t from; /* with `volume` it is the lease's identity */
    uint64_t to;
    uint64_t epoch; /* of the volume */
    uint8_t data_shards;
    uint8_t parity_shards;
};

/* The CRC32C of the first `bytes` of an object or part; see meta/prefix_crc.h. */
struct prefix_crc {
    uint64_t bytes;
    uint32_t value;
};

struct object_checksum {
    uint8_t algorithm; /* the gateway's numbers (s3/checksum.h), 0 = none */
    uint8_t type;      /* likewise: composite or full object */
    uint8_t bytes;     /* 0..META_CHECKSUM_BYTES_MAX */
    uint8_t value[META_CHECKSUM_BYTES_MAX];
    struct prefix_crc crc32c; /* beside the one that S3 shows */
};

struct object_etag {
    uint8_t md5[16];
    uint32_t part_count; /* 0: ETag is hex(md5), else hex(md5)-part_count */
};

static inline bool object_etag_equal(const struct object_etag *a, const struct object_etag *b)
{
    return a->part_count == b->part_count && memcmp(a->md5, b->md5, 16) == 0;
}

enum object_layout {
    LAYOUT_INLINE = 1, /* bytes in the state store; also the empty object */
    LAYOUT_BLOCKS = 2, /* block list in the version row */
    LAYOUT_PARTS = 3,  /* list of parts in manifest rows; each part keeps its blocks */
    LAYOUT_PACKED = 4, /* was inline; bytes in a block shared with other versions (meta/pack.h) */
};
/* Such a version has at most META_INLINE_BYTES_MAX, and its storage class is only a name. */
static inline bool layout_is_small(enum object_layout layout)
{
    return layout == LAYOUT_INLINE || layout == LAYOUT_PACKED;
}

/* Where the stored bytes of a packed version start in its pack, and their CRC32C. */
struct pack_slot {
    uint32_t offset, crc;
};

/* Whether a bucket keeps what is replaced or deleted. Numbers are stored. */
enum bucket_versioning {
    VERSIONING_NEVER = 0,
    VERSIONING_ENABLED = 1,
    /* What is kept stays; new versions are all the "null" one, of which there is one at most. */
    VERSIONING_SUSPENDED = 2,
};

/* A stamp is the id of a version and its place in the history of its key. It is one of:
 * - a number from the counter of the key range, which is below STAMP_PRESERVED;
 * - STAMP_PRESERVED and a generation, for a copy that snapshots keep (meta/bucket_snapshots.h);
 * - STAMP_CLOCK and a time, which is unique among sites (meta/replication.h).
 * All are below 2^63, because Google's clients read them as signed numbers. */
#define STAMP_PRESERVED (UINT64_C(1) << 61)
#define STAMP_CLOCK (UINT64_C(1) << 62)
static inline bool stamp_is_preserved(uint64_t stamp)
{
    return stamp >= STAMP_PRESERVED && stamp < STAMP_CLOCK;
}

/* One of the versions that a key has. */
enum version_choice {
    VERSION_CURRENT = 0, /* none when the latest is a delete marker */
    VERSION_LATEST,      /* the same, or the marker */
    VERSION_NULL,        /* the one that has no id of its own */
    VERSION_STAMPED,     /* with this stamp */
    /* Only for reads, at feature level 11: */
    VERSION_PRESERVED,   /* the copy with this stamp, which no client can name */
    VERSION_IN_SNAPSHOT, /* what the snapshot has whose generation is `stamp` */
};
struct version_ref {
    enum version_choice choice;
    uint64_t stamp;
};
/* For a stamp that comes from the metadata itself. Never for one that a client has sent. */
static inline struct version_ref version_ref_of_stored(uint64_t stamp)
{
    return (struct version_ref){stamp_is_preserved(stamp) ? VERSION_PRESERVED : VERSION_STAMPED,
                                stamp};
}

/* Until when a version cannot be deleted by its id. Numbers are stored. */
enum lock_mode {
    LOCK_NONE = 0,
    LOCK_GOVERNANCE = 1, /* but by those who may bypass it */
    LOCK_COMPLIANCE = 2, /* by nobody, and the time only ever grows */
};
struct object_lock {
    enum lock_mode mode;
    uint64_t until_ms;
    bool hold; /* a legal hold, which has no end of its own */
};
/* Who else may use a version, and who may not end it: seldom asked for when it is written. */
struct object_protection {
    struct object_lock lock; /* instead of the bucket's default, unless that is stricter */
    struct slice acl;        /* as in struct object */
};
static inline bool object_is_protected(const struct object_protection *protection)
{
    return protection->lock.mode != LOCK_NONE || protection->lock.hold || protection->acl.bytes > 0;
}
/* Nobody deletes the version now, unless it is by a bypass of LOCK_GOVERNANCE. */
static inline bool object_lock_holds(const struct object_lock *lock, uint64_t now_ms)
{
    return lock->hold || (lock->mode != LOCK_NONE && lock->until_ms > now_ms);
}

/* When a version came to its key, from which lifecycle rules count its age. Otherwise a rule for
 * the destination of a rename could delete an old object at once. */
static inline uint64_t version_created_ms(uint64_t modified_ms, uint64_t renamed_ms)
{
    return renamed_ms != 0 ? renamed_ms : modified_ms;
}

/* Whether a version has reached the targets of its bucket. Numbers are stored. */
enum replication_status {
    REPLICATION_NONE = 0,
    REPLICATION_PENDING = 1,
    REPLICATION_FAILED = 2, /* a target has refused it; it is still retried */
    REPLICATION_COMPLETED = 3,
};
/* The clock stamp of the last change to each mutable field; 0: none since the bucket was linked.
 * Sites merge concurrent changes by them (meta/replication.h). */
struct version_clocks {
    uint64_t tags, acl, attributes, hold, retention;
    uint64_t revivals; /* how often a lock has prevailed over a deletion at another site */
};
struct version_replication {
    enum replication_status status;
    bool is_replica; /* it was first written at another site */
    struct version_clocks clocks;
};

/* One version of an object, decoded; one allocation, freed with object_free. */
struct object {
    uint64_t bucket_id;
    struct slice key;
    uint64_t stamp;  /* version order; never used twice for a key */
    uint64_t serial; /* see object_serial */
    bool has_id;     /* the stamp is its id for clients; else that is "null" */
    bool is_marker;  /* a delete marker: the object was deleted then */
    struct object_lock lock;
    bool shows_id; /* its bucket has versioning, so that clients are told the id, "null" too */
    uint64_t modified_ms;
    uint64_t renamed_ms;  /* of a rename that kept `modified_ms`, or 0; see version_created_ms */
    bool has_rename_lock; /* a rename to another key range has begun; only the client needs this */
    uint64_t bytes;
    struct object_etag etag;
    struct object_checksum checksum;
    struct slice attributes; /* the gateway's encoding of headers and user metadata */
    struct slice tags;       /* likewise of its tags; they change without a new version, as */
    struct slice acl;        /* whom the owner let in; empty: nobody */
    uint8_t storage_class;   /* meta/storage_class.h */
    /* The gateway's envelope of the data key; empty: not encrypted. Otherwise the blocks and the
     * inline bytes are chunks (meta/chunks.h), and `bytes` is the size of the plaintext. */
    struct slice encryption;
    enum object_layout layout;
    uint32_t block_count; /* LAYOUT_BLOCKS. LAYOUT_PACKED: 1, the pack */
    const struct block_ref *blocks;
    struct pack_slot pack;     /* LAYOUT_PACKED */
    uint64_t upload_id;        /* of the multipart upload that made it, else 0 */
    uint64_t manifest;         /* LAYOUT_PARTS: the upload whose parts it has, also of a copy */
    struct block_id write_id;  /* id of its first block, null when inline */
    struct slice inline_bytes; /* filled when asked for and LAYOUT_INLINE */
    struct version_replication replication;
    uint64_t snapshot; /* the generation, if it was found with VERSION_IN_SNAPSHOT */
};
/* To look it up again. The stamp of an object in a snapshot changes when its row is preserved. */
static inline struct version_ref version_ref_of_object(const struct object *object)
{
    return object->snapshot != 0 ? (struct version_ref){VERSION_IN_SNAPSHOT, object->snapshot}
                                 : version_ref_of_stored(object->stamp);
}
/* The number from the range's counter that identifies the version's claim on its contents. It is
 * stored only if it differs from the stamp. */
static inline uint64_t object_serial(const struct object *object)
{
    return object->serial != 0 ? object->serial : object->stamp;
}
void object_free(struct object *object);
DEFINE_AUTO(object, object_free)

/* Conditions of a write, judged in apply against the current version. */
enum condition_rule {
    CONDITION_NONE = 0,
    CONDITION_ABSENT = 1,  /* If-None-Match: * */
    CONDITION_PRESENT = 2, /* If-Match: * */
    CONDITION_ETAG = 3,    /* If-Match: etag */
    CONDITION_STAMP = 4,   /* the version read before is still the current one */
    CONDITION_IMPORT = 5,  /* see struct import_request; feature level 8 */
    /* CONDITION_STAMP, and its attributes and tags are the same too; feature level 11 */
    CONDITION_UNCHANGED = 6,
};
/* A version or delete marker that comes from another service. It keeps its modification time, gets
 * no default retention, and is written only on top of the expected version. */
struct import_request {
    uint64_t modified_ms;
    bool is_null; /* it has no id, whatever the versioning state of the bucket */
    /* Replace the data, ETag and checksum of the version `after`, which can have any age. It must
     * have the time and ETag below, the same size and class, and no lock. Feature level 12. */
    bool is_repair;
    /* The latest version or delete marker of the key; VERSION_CURRENT: there is none. A null
     * version must also have this time, in whole seconds, and this ETag, zero for a marker. */
    struct version_ref after;
    uint64_t after_ms;
    struct object_etag after_etag;
    struct slice marker_attributes; /* of a delete marker, and empty for an object */
};
struct write_conditions {
    enum condition_rule kind;
    struct object_etag etag;      /* CONDITION_ETAG */
    uint64_t stamp;               /* CONDITION_STAMP and CONDITION_UNCHANGED */
    uint64_t attributes_hash;     /* CONDITION_UNCHANGED: see meta/unchanged.h */
    struct import_request import; /* CONDITION_IMPORT */
    /* When not 0: If-Match-Last-Modified-Time of DELETE, compared in whole seconds. */
    uint64_t modified_ms;
    uint64_t bytes; /* If-Match-Size of DELETE, when has_bytes */
    bool has_bytes;
    bool bypass; /* a deletion may break a lock of LOCK_GOVERNANCE */
};

/* Of a bucket or a user, per second and host; 0: no limit. See meta/rate_limits.h. */
struct rate_limits {
    uint64_t requests, bytes;
};

struct bucket {
    uint64_t id;
    uint64_t created_ms;
    uint64_t group; /* Raft group that holds its objects */
    char name[META_BUCKET_NAME_BYTES_MAX + 1];
    char owner[65];                            /* access key id of its creator */
    char region[65];                           /* LocationConstraint as given, may be empty */
    bool has_policy, has_lifecycle, has_quota; /* when it was found */
    bool has_encryption;                       /* likewise */
    bool reports_reads;        /* likewise: a notification rule asks for the events of reads */
    uint8_t default_class;     /* likewise: of objects that are written without a storage class */
    bool is_read_only;         /* likewise: it has BUCKET_CONFIG_READ_ONLY */
    uint64_t generation;       /* likewise: for meta_client_set_generation; 0 most of the time */
    struct rate_limits limits; /* likewise */
    uint64_t snapshot;         /* it was found by the alias of the snapshot with this generation */
};

/* What new versions of a bucket with object lock get. */
struct lock_default {
    enum lock_mode mode; /* LOCK_NONE: nothing */
    uint32_t days;
    bool in_years; /* it was given so: 365 days each */
};
enum { LOCK_DEFAULT_BYTES = 7 };
void lock_default_encode(const struct lock_default *lock, uint8_t out[LOCK_DEFAULT_BYTES]);
/* ERR_CORRUPT. */
enum err lock_default_decode(struct slice value, struct lock_default *out_lock);

/* What there is to know of people and what they may do, by name. Numbers are stored. */
enum access_kind {
    ACCESS_USER = 1,
    ACCESS_GROUP = 2,
    ACCESS_POLICY = 3,
    ACCESS_KEY = 4,         /* of a user; the root identity is none */
    ACCESS_REVOCATIONS = 5, /* of sessions (gateway/revocations.h); feature level 11 */
    ACCESS_TENANCY = 6,     /* node/tenancy/tenancy.h; feature level 11 */
    ACCESS_HISTORY = 7,     /* meta/access_history.h; feature level 14 */
    ACCESS_ACCOUNT = 8,     /* gateway/account.h; feature level 15 */
    ACCESS_KIND_LAST = ACCESS_ACCOUNT,
};
enum {
    META_ACCESS_NAME_BYTES_MAX = 128,
    META_ACCESS_VALUE_BYTES_MAX = 32 << 10,
    META_ACCESS_LIST_MAX = 100,
};

enum {
    META_SECRET_BYTES_MAX = 128,  /* of an identity */
    META_SECRET_TEXT_BYTES = 211, /* as it is stored, and a NUL */
};

struct bucket_page {
    struct bucket *buckets;
    uint32_t count;
    bool truncated; /* continue after the last name */
};
void bucket_page_free(struct bucket_page *page);
DEFINE_AUTO(bucket_page, bucket_page_free)

/* One allocation; continue after the last name. */
struct access_page {
    struct access_record {
        struct slice name, value;
    } *records;
    uint32_t count;
    bool truncated;
};
void access_page_free(struct access_page *page);
DEFINE_AUTO(access_page, access_page_free)

/* In the differences between two snapshots. Numbers travel between hosts. */
enum key_difference {
    KEY_LISTED = 0, /* any other listing */
    KEY_SKIPPED,    /* no entry: the page ends here, because it has examined enough keys */
    KEY_ADDED,
    KEY_REMOVED,
    KEY_MODIFIED,
};

struct list_entry {
    struct slice key; /* the common prefix when is_prefix */
    bool is_prefix;
    enum key_difference change;
    uint64_t stamp;
    uint64_t serial; /* see object_serial; only in listings of meta/offline.h */
    uint64_t modified_ms;
    uint64_t renamed_ms; /* as in struct object */
    uint64_t bytes;
    struct object_etag etag;
    uint8_t checksum_algorithm;
    uint8_t checksum_type;
    uint8_t storage_class;
    /* versions: */
    bool has_id, is_marker, is_latest;
    struct object_lock lock;
    /* uploads: */
    uint64_t upload_id;
    struct slice details; /* if the query asks for them; see meta/list_details.h */
};

/* One allocation with everything its entries point to. */
struct list_page {
    struct list_entry *entries;
    uint32_t count;
    bool truncated; /* continue with after = the last entry's key (and upload id) */
    /* An entry stands for a version with `has_rename_lock`; only the client needs this. */
    bool has_rename_lock;
};
void list_page_free(struct list_page *page);
DEFINE_AUTO(list_page, list_page_free)

struct part {
    uint32_t number; /* 1..META_PARTS_MAX */
    uint64_t id;     /* stamp: a re-uploaded number gets a new one */
    uint64_t bytes;
    uint64_t modified_ms;
    struct object_etag etag;
    struct object_checksum checksum;
};

struct part_page {
    struct part *parts;
    uint32_t count;
    bool truncated;
};
void part_page_free(struct part_page *page);
DEFINE_AUTO(part_page, part_page_free)

struct upload {
    uint64_t bucket_id;
    struct slice key;
    uint64_t id;
    uint64_t created_ms;
    uint8_t checksum_algorithm; /* of the whole upload, 0 = none asked */
    uint8_t checksum_type;
    struct slice attributes;
    struct slice tags;
    struct object_protection protection; /* that the object will get */
    uint8_t storage_class;               /* likewise, and that of its parts */
    struct slice encryption;             /* likewise */
    struct write_conditions conditions;  /* as in struct upload_create */
};
void upload_free(struct upload *upload);
DEFINE_AUTO(upload, upload_free)

/* A piece of an object: bytes [offset, offset + bytes) of it are stored in the block. */
struct extent {
    uint64_t offset;
    struct block_ref ref;
    uint32_t bytes; /* of plaintext; differs from ref.bytes if that is encrypted or framed */
    /* The position that the block's chunks are authenticated for: */
    uint32_t first_chunk; /* counted from the start of the part, or of an object without parts */
    uint16_t part_number; /* 0: the object has no parts, or had none when this was encrypted */
    bool ends_part;       /* the last block of the part or object */
};
struct extent_page {
    struct extent *extents;
    uint32_t count;
};
void extent_page_free(struct extent_page *page);
DEFINE_AUTO(extent_page, extent_page_free)

enum volume_state {
    VOLUME_OPEN = 1,
    VOLUME_SEALED = 2,
    VOLUME_REPAIRING = 3,
    VOLUME_RETIRED = 4, /* holds no live block, and never will */
    VOLUME_FILLING = 5, /* the target of a re-encoding that is not yet committed */
};
struct drive_id {
    uint8_t bytes[16];
};

static inline bool drive_id_equal(const struct drive_id *a, const struct drive_id *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

enum drive_standing {
    DRIVE_IN_SERVICE = 1,
    DRIVE_DRAINING = 2, /* its slots are moved to others; gets no new ones */
    DRIVE_LOST = 3,     /* its slots are rebuilt elsewhere; counts again when it registers */
};
struct drive_record {
    struct drive_id id;
    uint64_t node_id;
    uint64_t capacity_bytes; /* for shards */
    uint64_t mount_counter;  /* of its superblock, at its last register */
    uint64_t boot;           /* nonce of the start that registered it */
    enum drive_standing standing;
    bool fast; /* of the fast tier, for its whole life; needs FEATURE_FAST_DRIVES */
};

static inline bool drive_is_for_metadata(const struct drive_record *record)
{
    return record->capacity_bytes == 0;
}

/* Slots of a volume on their way to other drives. */
struct volume_repair {
    uint64_t id;    /* 0: none */
    uint64_t epoch; /* since the volume is in repair; shards written for it carry this one */
    uint32_t slots; /* bit per slot */
    struct drive_id drives[META_SHARDS_MAX]; /* of those slots */
};

/* The blocks (origin, s) with from <= s < to. */
struct volume_range {
    uint64_t origin, from, to;
};

struct volume {
    uint64_t id;
    uint64_t epoch;
    enum volume_state state;
    uint8_t data_shards;
    uint8_t parity_shards;
    struct drive_id slots[META_SHARDS_MAX]; /* data_shards + parity_shards of them */
    /* Since when the slot is on its drive: older records of the slot there are no part of it. */
    uint64_t slot_epochs[META_SHARDS_MAX];
    struct volume_repair repair;
    /* These are zero below feature level 7. */
    bool sealed;               /* grants no more leases; unlike `state`, this outlasts a repair */
    uint8_t storage_class;     /* meta/storage_class.h */
    struct volume_range range; /* all zero until a re-encoding sets it; read it with volume_range */
};

/* The blocks that the volume stores. Objects name a block (origin, s) for ever, whereas its records
 * carry (volume->id, s). A volume that was never re-encoded is its own origin. */
static inline struct volume_range volume_range(const struct volume *volume)
{
    return volume->range.origin != 0 ? volume->range
                                     : (struct volume_range){volume->id, 0, UINT64_MAX};
}
