/* Log entries of the state machine: commands, and the results they leave.
 *
 *     entry   | version u8 | wall ms | session | sequence | done below | command ... |
 *     command | version u8 | type | fields ... |
 *     result  | version u8 | outcome | err | kind | fields ... |
 *
 * Encoders and decoders share one walk (codec.h). Decoders are safe on any bytes. Byte layouts:
 * docs/internals/formats.md#entries. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"
#include "event_rows.h"
#include "install_rows.h"
#include "meta/backup.h"
#include "meta/client.h"
#include "meta/expire.h"
#include "meta/pack.h"
#include "meta/quota.h"
#include "meta/reencode.h"
#include "meta/relocate.h"
#include "meta/rewrap.h"
#include "rows.h"
#include "split_rows.h"
#include "usage_rows.h"

enum {
    ENTRY_VERSION = 1,
    ENTRY_BYTES_MAX = 1 << 20,
    RESULT_BYTES_MAX = 4096,
    LEASE_SEQUENCES = 65536,
    TERM_SEQUENCES_BITS = 24, /* see apply_lease_open */
    FREE_DONE_MAX = 4096,     /* positions of one entry */
    BLOCKS_REPAIRED_MAX = 1024,
    LEASE_BATCH_MAX = 256,
    CATALOG_MERGE_BYTES_MAX = 256 << 10,
};

struct entry_header {
    uint64_t wall_ms;    /* of the proposer */
    uint64_t session;    /* 0: COMMAND_OPEN_SESSION; COMMAND_TICK: 0, or the one it keeps alive */
    uint64_t sequence;   /* of the proposal in its session, from 1 */
    uint64_t done_below; /* results of smaller sequences will not be asked for again */
};

/* Append the header; the encoded command follows it. */
void entry_header_encode(struct bytes *out, const struct entry_header *header);
/* `out_command` is borrowed. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err entry_decode(struct slice entry, struct entry_header *out_header,
                      struct slice *out_command);

/* Numbers are stored: append only. Below 64: cluster role, 64 and up: object role; no entry
 * touches both. */
enum command_type {
    COMMAND_OPEN_SESSION = 1,
    COMMAND_TICK = 2,
    COMMAND_BUCKET_TAKE = 16,   /* take the name: creating */
    COMMAND_BUCKET_SETTLE = 17, /* creating or deleting -> live */
    COMMAND_BUCKET_MARK = 18,   /* live -> deleting */
    COMMAND_BUCKET_FORGET = 19, /* the name is free */
    COMMAND_IDENTITY_PUT = 20,
    COMMAND_DRIVE_REGISTER = 21,
    COMMAND_VOLUME_CREATE = 22,
    COMMAND_LEASE_OPEN = 23,
    COMMAND_LEASE_CLOSING = 24,
    COMMAND_LEASE_CLOSED = 25,
    COMMAND_DRIVE_STANDING = 26,
    COMMAND_DRIVE_FORGET = 27,
    COMMAND_REPAIR_START = 28,
    COMMAND_REPAIR_DONE = 29,
    COMMAND_REPAIR_DONE_CLOSING = 48, /* despite closing leases; feature level 11 */
    COMMAND_REPAIR_CANCEL = 30,
    COMMAND_ACCESS_PUT = 31,     /* a user, group, policy or key; without a value it ends */
    COMMAND_SETTING_PUT = 32,    /* feature level 5 */
    COMMAND_ACCESS_REPLACE = 33, /* 31, if the record is unchanged; feature level 5 */
    COMMAND_RECOVERED = 34,      /* of no session; raises the feature level to 5 */
    COMMAND_REENCODE_START = 39, /* 39 to 41: feature level 7 */
    COMMAND_REENCODE_DONE = 40,
    COMMAND_REENCODE_CANCEL = 41,
    /* feature level 7; 36 and 37 read rows of the object role */
    COMMAND_VOLUME_SEAL = 35,
    COMMAND_VOLUME_RETIRE = 36,
    COMMAND_VOLUME_REMOVE = 37,
    COMMAND_VOLUME_CREATE_IN_CLASS = 38,
    COMMAND_HOST_STOP = 43,   /* feature level 7 */
    COMMAND_HOST_REMOVE = 44, /* feature level 7 */
    COMMAND_SPLIT_BEGIN = 45, /* 45 to 47 change the directory; feature level 10 */
    COMMAND_SPLIT_COMMIT = 46,
    COMMAND_RANGE_HINT = 47,
    COMMAND_CATALOG_MERGE = 49, /* feature level 11; also opens buckets */
    COMMAND_ACCESS_MERGE = 156, /* feature level 11, as is the next */
    COMMAND_KEY_COPY = 157,
    COMMAND_RANGE_ADOPT = 50, /* 50 to 53: state_range_recovery.h; feature level 10 */
    COMMAND_RANGE_RETIRE = 51,
    COMMAND_RANGE_REPLACE = 52,
    COMMAND_RANGE_RELINK = 53,
    COMMAND_RANGE_OFFER = 55,  /* likewise; feature level 11 */
    COMMAND_BUCKET_OPEN = 64,  /* objects may be put */
    COMMAND_BUCKET_CLOSE = 65, /* it is empty, and no object may be put any more */
    COMMAND_OBJECT_PUT = 66,
    COMMAND_OBJECT_COPY = 67,
    COMMAND_OBJECT_DELETE = 68,
    COMMAND_UPLOAD_CREATE = 69,
    COMMAND_PART_PUT = 70,
    COMMAND_UPLOAD_COMPLETE = 71,
    COMMAND_UPLOAD_ABORT = 72,
    COMMAND_BLOCK_STAGE = 73,
    COMMAND_INTENT_DROP = 74,
    COMMAND_LEASE_REFUSE = 75, /* no block of the lease is accepted any more */
    COMMAND_FREE_DONE = 76,
    COMMAND_EXPAND = 77, /* a bounded step of the first job */
    COMMAND_INTENT_RENEW = 78,
    COMMAND_BLOCKS_REPAIRED = 79,
    COMMAND_OBJECT_TAG = 80,       /* replace the tags of the current version */
    COMMAND_BUCKET_CONFIG = 81,    /* set, or take away, what a bucket has of one kind */
    COMMAND_OBJECT_COPY_ETAG = 82, /* a copy with an ETag of its own */
    COMMAND_VERSION_DELETE = 83,   /* one that is named, for good */
    COMMAND_VERSION_TAG = 84,
    COMMAND_VERSION_LOCK = 85,       /* its retention, or its legal hold */
    COMMAND_UPLOAD_CREATE_LOCK = 86, /* read only: 89 with nothing but a lock */
    /* 66, 67 or 82, and 69, with what protects the version */
    COMMAND_OBJECT_PUT_PROTECTED = 87,
    COMMAND_OBJECT_COPY_PROTECTED = 88,
    COMMAND_UPLOAD_CREATE_PROTECTED = 89,
    COMMAND_VERSION_ACL = 90, /* replace the ACL of a version */
    COMMAND_EXPIRE = 91,      /* feature level 5 */
    COMMAND_USAGE_COUNT = 92, /* a bounded step of the initial count; feature level 6 */
    COMMAND_QUOTA_PUT = 93,   /* feature level 6 */
    /* 87, 88 and 89 with a storage class; feature level 7 */
    COMMAND_OBJECT_PUT_CLASS = 94,
    COMMAND_OBJECT_COPY_CLASS = 95,
    COMMAND_HOLDS = 96, /* feature level 7 */
    COMMAND_UPLOAD_CREATE_CLASS = 100,
    COMMAND_RELOCATE = 101,     /* feature level 7 */
    COMMAND_VOLUME_COUNT = 102, /* a bounded step; feature level 7 */
    /* 94, 100 and 70 for encrypted data; feature level 8 */
    COMMAND_OBJECT_PUT_ENCRYPTED = 103,
    COMMAND_UPLOAD_CREATE_ENCRYPTED = 104,
    COMMAND_PART_PUT_ENCRYPTED = 105,
    COMMAND_REWRAP = 109, /* feature level 8 */
    /* 112 to 116: feature level 8 */
    COMMAND_TARGET_PUT = 112,
    COMMAND_TARGET_REMOVE = 113,
    COMMAND_EVENT_ACK = 114,
    COMMAND_EVENT_DISCARD = 115,
    COMMAND_EVENT_ACCESS = 116,
    COMMAND_PACK_QUEUE_BUILD = 117, /* a bounded step; feature level 9 */
    COMMAND_PACK_COMMIT = 118,      /* feature level 9 */
    /* 73, 74 and 78 with the key that the intent belongs to; 119 to 124: feature level 10 */
    COMMAND_BLOCK_STAGE_KEYED = 119,
    COMMAND_INTENT_DROP_KEYED = 120,
    COMMAND_INTENT_RENEW_KEYED = 121,
    COMMAND_SPLIT = 122,
    COMMAND_SPLIT_END = 123,
    COMMAND_CLEANUP = 124, /* a bounded step */
    /* Feature level 10: 25, 36 and 37 on a split root, after a sweep; 75 for many leases */
    COMMAND_LEASES_CLOSED = 61,
    COMMAND_VOLUME_RETIRE_SWEPT = 62,
    COMMAND_VOLUME_REMOVE_SWEPT = 63,
    COMMAND_LEASES_REFUSE = 140,
    COMMAND_VOLUME_FORGET = 141, /* the counters of an origin without live blocks */
    /* buckets of a split cluster (state_install.h); feature level 10 */
    COMMAND_INSTALL_DONE = 57,
    COMMAND_INSTALL_ALL = 58, /* a bounded step */
    COMMAND_DELETION_BEGIN = 59,
    COMMAND_DELETION_COMMIT = 60,
    COMMAND_DELETION_ABORT = 128,
    COMMAND_QUOTA_ROUND = 129,
    COMMAND_TARGET_REMOVE_SWEPT = 130,
    COMMAND_INSTALL_BUCKET = 131,
    COMMAND_INSTALL_CLUSTER = 132,
    COMMAND_QUOTA_GRANT = 133,
    COMMAND_USAGE_RECOUNT = 158, /* a bounded step; feature level 11 */
};

/* Feature level 8: any command with the origin of its event. It is decoded as that command:
 *
 *     | version u8 | 111 | type | origin | fields ... | */
enum { COMMAND_WITH_ORIGIN = 111 };

struct command_session {
    uint64_t holder, boot;
};
struct command_tick {
    uint64_t tick_ms; /* wall clock of the leader, never smaller than the one before */
};
struct command_bucket {
    struct slice name, owner, region;
    uint64_t id, attempt, group;
};
struct command_repair {
    uint64_t volume, repair; /* COMMAND_REPAIR_START: no repair, but slots and drives */
    uint32_t slots;
    struct drive_id drives[META_SHARDS_MAX];
};
struct command_repaired {
    struct block_ref *blocks; /* owned by the command after decoding; id and missing count */
    uint32_t count;
};
struct command_access {
    enum access_kind kind;
    struct slice name, value;
    struct slice expected; /* COMMAND_ACCESS_REPLACE; empty: there is no record */
};
struct command_setting {
    uint8_t kind; /* enum setting_kind; apply accepts any, since it does not interpret values */
    uint64_t id;
    bool has_expected;
    struct slice expected, value;
};
struct command_recovered {
    uint64_t incarnation, id;
    bool holds;
    bool upgrades; /* to FEATURE_LEVEL_11 */
};
struct command_catalog {
    struct meta_position position; /* of the catalog */
    struct slice rows;             /* meta_rows_next */
};
struct command_host {
    uint64_t host, term;
};
struct command_volume {
    uint8_t data_shards, parity_shards;
    struct drive_id slots[META_SHARDS_MAX];
    uint8_t storage_class; /* COMMAND_VOLUME_CREATE_IN_CLASS */
};
struct command_lease {
    uint64_t volume, from, to, holder, boot;
};

struct lease_found {
    uint64_t volume, from, to;
};
void codec_lease_found(struct codec *codec, struct lease_found *lease);
struct command_leases {
    struct lease_found *of; /* ascending; owned after decoding */
    uint32_t count;
};
struct command_swept_volume {
    uint64_t id;
    uint64_t epoch; /* before the sweep */
};

/* A block and the sequences [lease_from, lease_to) of its volume that the lease it was written
 * under covers. */
struct block_use {
    struct block_ref ref;
    uint64_t lease_from, lease_to;
};
struct command_put {
    uint64_t bucket_id;
    struct slice key;
    struct write_conditions conditions;
    uint64_t bytes;
    struct object_etag etag;
    struct object_checksum checksum;
    struct slice attributes, tags;
    struct slice inline_bytes;
    struct block_use *uses; /* owned by the command after decoding */
    uint32_t use_count;
    uint64_t intent;
    uint64_t upload_id; /* COMMAND_PART_PUT */
    uint32_t part_number;
    struct object_protection protection; /* COMMAND_OBJECT_PUT_PROTECTED */
    uint8_t storage_class;               /* COMMAND_OBJECT_PUT_CLASS */
    bool encrypted;                      /* implied by the command's type */
    struct slice encryption;             /* COMMAND_OBJECT_PUT_ENCRYPTED */
};
struct command_copy {
    uint64_t source_bucket_id;
    struct slice source_key;
    uint64_t source_stamp;
    uint64_t bucket_id;
    struct slice key;
    struct write_conditions conditions;
    struct object_checksum checksum;
    struct slice attributes;
    bool replace_tags;
    struct slice tags;
    bool replace_etag; /* COMMAND_OBJECT_COPY_ETAG; and told by COMMAND_OBJECT_COPY_PROTECTED */
    struct object_etag etag;             /* then */
    struct object_protection protection; /* COMMAND_OBJECT_COPY_PROTECTED */
    uint8_t storage_class;               /* COMMAND_OBJECT_COPY_CLASS */
};
struct command_delete {
    uint64_t bucket_id;
    struct slice key;
    struct write_conditions conditions;
    struct version_ref ref; /* COMMAND_VERSION_DELETE */
};
struct command_upload {
    uint64_t bucket_id;
    struct slice key;
    uint64_t upload_id;
    struct slice attributes, tags;
    uint8_t checksum_algorithm, checksum_type;
    struct object_protection protection; /* COMMAND_UPLOAD_CREATE_PROTECTED */
    uint8_t storage_class;               /* COMMAND_UPLOAD_CREATE_CLASS */
    struct slice encryption;             /* COMMAND_UPLOAD_CREATE_ENCRYPTED */
};
struct command_tag {
    uint64_t bucket_id;
    struct slice key;
    struct slice tags;
    struct version_ref ref; /* COMMAND_VERSION_TAG */
};
struct command_acl {
    uint64_t bucket_id;
    struct slice key;
    struct version_ref ref;
    struct slice acl;
};
struct command_lock {
    uint64_t bucket_id;
    struct slice key;
    struct version_ref ref;
    struct object_lock lock;
    bool sets_hold; /* only that; else the mode and the time */
    bool bypass;    /* LOCK_GOVERNANCE may get weaker */
};
struct command_config {
    uint64_t bucket_id;
    enum bucket_config_kind kind;
    struct slice value; /* empty: there is none any more */
};
struct part_name {
    uint32_t number;
    uint64_t id;
};
struct command_complete {
    uint64_t bucket_id;
    struct slice key;
    uint64_t upload_id;
    struct write_conditions conditions;
    struct part_name *parts; /* owned after decoding */
    uint32_t part_count;
    struct object_etag etag;
    struct object_checksum checksum;
};
struct command_stage {
    uint64_t bucket_id, intent;
    struct block_use use;
    struct slice key; /* COMMAND_BLOCK_STAGE_KEYED */
};
struct command_intent {
    uint64_t bucket_id;
    struct slice key;
    uint64_t intent;
};
enum holds_action {
    HOLDS_RELEASE = 0,
    HOLDS_ENABLE = 1,
    HOLDS_DISABLE = 2,
    HOLDS_RELEASE_REPLACED = 3, /* feature level 11 */
};
struct command_holds {
    enum holds_action action;
    uint64_t through; /* of a release */
};
struct command_rewrap {
    struct stored_envelope *envelopes; /* owned after decoding */
    uint32_t count;
};
struct command_free_done {
    uint64_t *positions; /* owned after decoding */
    uint32_t count;
};
struct command_target {
    struct event_target target; /* COMMAND_TARGET_REMOVE: only the name */
    struct slice sealed;
    uint64_t version; /* COMMAND_TARGET_REMOVE_SWEPT: of the cluster's scope */
};
struct command_discard {
    uint64_t target_id;
    uint64_t through; /* a position */
};

struct command {
    enum command_type type;
    bool has_origin;
    struct event_origin origin;
    union {
        struct command_session session;
        struct command_tick tick;
        struct command_bucket bucket;
        struct identity identity;
        struct command_access access;
        struct command_setting setting;
        struct command_recovered recovered;
        struct command_catalog catalog;
        struct command_host host;
        struct drive_record drive;
        struct command_repair repair;
        struct command_repaired repaired;
        struct reencode_request reencode_start;
        struct reencode_outcome reencode_end; /* `stranded` is owned after decoding */
        struct command_volume volume;
        uint64_t volume_id;
        struct volume_range range;
        struct command_lease lease;
        struct command_leases leases;
        struct command_swept_volume swept_volume;
        struct command_put put;
        struct command_copy copy;
        struct command_delete delete;
        struct expire_request expire;
        struct relocation relocate; /* owns its blocks after decoding */
        struct pack_commit pack;    /* owns its members after decoding */
        struct quota_change quota;
        struct command_upload upload;
        struct command_tag tag;
        struct command_acl acl;
        struct command_lock lock;
        struct command_config config;
        struct command_complete complete;
        struct command_stage stage;
        uint64_t intent;
        struct command_intent keyed_intent;
        struct command_split split;
        struct command_hint hint;
        struct command_free_done free_done;
        struct command_holds holds;
        struct command_rewrap rewrap;
        struct command_target target;
        struct event_ack ack; /* `positions` is owned after decoding */
        struct command_discard discard;
        struct event event;
        struct scope_version scope;
        struct bucket_install bucket_install;
        struct cluster_install cluster_install; /* owns its targets after decoding */
        struct quota_grant grant;
    };
    void *memory; /* arrays of a decoded command */
};

/* `command` is within the limits of its types: what callers pass is checked by the client
 * before. ERR_LIMIT. */
enum err command_encode(struct bytes *out, const struct command *command);
/* Slices are borrowed from `bytes`, arrays belong to the command. On error there is nothing to
 * free. ERR_CORRUPT, ERR_UNSUPPORTED. Fields are within the limits of types.h; relations between
 * them are judged by apply. */
enum err command_decode(struct slice bytes, struct command *out_command);
void command_deinit(struct command *command);
/* The type of an encoded command, without decoding or validating it; 0 if it is too short. */
unsigned command_peek_type(struct slice bytes);

enum result_outcome {
    RESULT_APPLIED = 1,        /* `err` is the verdict of the state machine, OK included */
    RESULT_STALE = 2,          /* below done_below: its result is gone. Nothing was changed */
    RESULT_SESSION_CLOSED = 3, /* nothing was changed */
};
enum result_kind {
    RESULT_NOTHING = 0,
    RESULT_STAMP = 1, /* stamp, modified_ms: a version, part, upload or intent; the session's id */
    RESULT_DELETED = 2,
    RESULT_BUCKET = 3,
    RESULT_VOLUME = 4,
    RESULT_LEASE = 5,
    RESULT_VERSION = 6,         /* RESULT_STAMP of a bucket that has versions */
    RESULT_VERSION_DELETED = 7, /* RESULT_DELETED of such a bucket */
    RESULT_QUEUE_FULL = 8,      /* with ERR_BUSY: the target that has no room for the event */
    RESULT_FROZEN = 9,          /* with ERR_BUSY: an attempt to delete the bucket is undecided */
    RESULT_NO_ALLOWANCE = 10,   /* with ERR_BUSY: the range needs more of the bucket's quota */
    RESULT_NO_KEY = 11,         /* with ERR_BUSY: the range needs a copy of a key version */
};
struct result {
    enum result_outcome outcome;
    enum err err;
    enum result_kind kind;
    union {
        struct object_written written;
        bool deleted;
        struct version_deleted version_deleted;
        struct bucket_row bucket; /* also with ERR_EXISTS */
        struct volume volume;
        struct lease lease;
        struct blocked_write blocked;
        uint64_t key_id; /* meta_key_setting_id */
        char full_target[EVENT_TARGET_NAME_BYTES_MAX + 1];
    };
};
void result_encode(struct bytes *out, const struct result *result);
enum err result_decode(struct slice bytes, struct result *out_result);
