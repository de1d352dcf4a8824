/* Log entries of the state machine: commands, and the results they leave.
 *
 *     entry   | version u8 | wall ms | session | sequence | done below | command ... |
 *     command | version u8 | type | fields ... |
 *     result  | version u8 | outcome | err | kind | fields ... |
 *
 * Encoders and decoders share one walk (codec.h). Decoders are safe on any bytes. Byte layouts:
 * docs/internals/formats/rows.md#entries. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"
#include "cut_rows.h"
#include "event_rows.h"
#include "install_rows.h"
#include "meta/backup.h"
#include "meta/bucket_create.h"
#include "meta/client.h"
#include "meta/expire.h"
#include "meta/pack.h"
#include "meta/part_copy.h"
#include "meta/paths.h"
#include "meta/quota.h"
#include "meta/reencode.h"
#include "meta/relocate.h"
#include "meta/rewrap.h"
#include "rename_rows.h"
#include "replication_rows.h"
#include "rows.h"
#include "schedule_rows.h"
#include "snapshot_rows.h"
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

/* Every command, as X(name, number, codec, scope, level, space):
 * number  is stored, so it never changes. Below 64: the cluster role; others mostly the object role
 * codec   walk_CODEC in entry.c or another entry_*.c
 * scope   enum command_scope; KEY(x) has the position that position_of_x in entry.c returns
 * level   the feature level from which the client proposes it (I30)
 * space   enum command_space; DELETE_IF(x) is DELETE if x in entry.c holds, and otherwise METADATA
 * Its effect is the DEFINE_APPLY of that name in meta/state. */
/* clang-format off */
#define COMMANDS(X)                                                                                \
    X(OPEN_SESSION, 1, session, GROUP, 4, RECLAIM)                                                 \
    X(TICK, 2, tick, GROUP, 4, RECLAIM)                                                            \
    X(BUCKET_TAKE, 16, bucket, ROOT, 4, METADATA) /* the name: creating */                         \
    X(BUCKET_SETTLE, 17, bucket, ROOT, 4, DELETE) /* creating or deleting -> live */               \
    X(BUCKET_MARK, 18, bucket, WHOLE, 4, DELETE) /* live -> deleting */                            \
    X(BUCKET_FORGET, 19, bucket, ROOT, 4, DELETE) /* the name is free */                           \
    X(IDENTITY_PUT, 20, identity, ROOT, 4, DELETE)                                                 \
    X(DRIVE_REGISTER, 21, drive, ROOT, 4, RECLAIM)                                                 \
    X(VOLUME_CREATE, 22, volume, ROOT, 4, METADATA)                                                \
    X(LEASE_OPEN, 23, lease, ROOT, 4, RECLAIM)                                                     \
    X(LEASE_CLOSING, 24, lease, ROOT, 4, RECLAIM)                                                  \
    X(LEASE_CLOSED, 25, lease, WHOLE, 4, RECLAIM)                                                  \
    X(DRIVE_STANDING, 26, standing, ROOT, 4, RECLAIM)                                              \
    X(DRIVE_FORGET, 27, standing, ROOT, 4, DELETE)                                                 \
    X(REPAIR_START, 28, repair, ROOT, 4, METADATA)                                                 \
    X(REPAIR_DONE, 29, repair, ROOT, 4, RECLAIM)                                                   \
    X(REPAIR_CANCEL, 30, repair, ROOT, 4, RECLAIM)                                                 \
    X(ACCESS_PUT, 31, access, ROOT, 4, DELETE)                                                     \
    X(SETTING_PUT, 32, setting, ROOT, 5, DELETE)                                                   \
    X(ACCESS_REPLACE, 33, access_replace, ROOT, 5, DELETE_IF(changes_access)) /* if unchanged */   \
    X(RECOVERED, 34, recovered, GROUP, 5, RECLAIM) /* of no session; raises the level */           \
    X(VOLUME_SEAL, 35, volume_id, ROOT, 7, METADATA)                                               \
    X(VOLUME_RETIRE, 36, volume_id, WHOLE, 7, RECLAIM)                                             \
    X(VOLUME_REMOVE, 37, volume_id, WHOLE, 7, RECLAIM)                                             \
    X(VOLUME_CREATE_IN_CLASS, 38, volume_class, ROOT, 7, METADATA)                                 \
    X(REENCODE_START, 39, reencode_start, ROOT, 7, METADATA)                                       \
    X(REENCODE_DONE, 40, reencode_done, ROOT, 7, RECLAIM)                                          \
    X(REENCODE_CANCEL, 41, job, ROOT, 7, RECLAIM)                                                  \
    X(HOST_STOP, 43, host, ROOT, 7, DELETE)                                                        \
    X(HOST_REMOVE, 44, host, ROOT, 7, DELETE)                                                      \
    X(SPLIT_BEGIN, 45, split, ROOT, 10, METADATA)                                                  \
    X(SPLIT_COMMIT, 46, split, ROOT, 10, RECLAIM)                                                  \
    X(RANGE_HINT, 47, hint, ROOT, 10, METADATA)                                                    \
    X(REPAIR_DONE_CLOSING, 48, repair, ROOT, 11, RECLAIM)                                          \
    X(CATALOG_MERGE, 49, catalog, ROOT, 11, METADATA) /* also opens buckets */                     \
    X(RANGE_ADOPT, 50, split, ROOT, 10, METADATA)                                                  \
    X(RANGE_RETIRE, 51, split, ROOT, 10, METADATA)                                                 \
    X(RANGE_REPLACE, 52, split, ROOT, 10, METADATA)                                                \
    X(RANGE_RELINK, 53, split, GROUP, 10, METADATA)                                                \
    X(RANGE_OFFER, 55, split, ROOT, 11, RECLAIM)                                                   \
    X(INSTALL_DONE, 57, scope_version, ROOT, 10, DELETE)                                           \
    X(INSTALL_ALL, 58, scope, ROOT, 10, METADATA)                                                  \
    X(DELETION_BEGIN, 59, bucket, ROOT, 10, DELETE)                                                \
    X(DELETION_COMMIT, 60, bucket, ROOT, 10, DELETE)                                               \
    X(LEASES_CLOSED, 61, leases, ROOT, 10, RECLAIM)                                                \
    X(VOLUME_RETIRE_SWEPT, 62, swept_volume, ROOT, 10, RECLAIM)                                    \
    X(VOLUME_REMOVE_SWEPT, 63, swept_volume, ROOT, 10, RECLAIM)                                    \
    X(BUCKET_OPEN, 64, bucket, ROOT, 4, METADATA) /* objects may be put */                         \
    X(BUCKET_CLOSE, 65, bucket, WHOLE, 4, DELETE) /* it is empty, and takes no more */             \
    X(OBJECT_PUT, 66, put, KEY(put), 4, DATA)                                                      \
    X(OBJECT_COPY, 67, copy, KEY(copy), 4, DATA)                                                   \
    X(OBJECT_DELETE, 68, delete, KEY(delete), 4, DELETE)                                           \
    X(UPLOAD_CREATE, 69, upload, KEY(upload), 4, DATA)                                             \
    X(PART_PUT, 70, put, KEY(put), 4, DATA)                                                        \
    X(UPLOAD_COMPLETE, 71, complete, KEY(complete), 4, DATA)                                       \
    X(UPLOAD_ABORT, 72, upload, KEY(upload), 4, DELETE)                                            \
    X(BLOCK_STAGE, 73, stage, WHOLE, 4, DATA)                                                      \
    X(INTENT_DROP, 74, intent, WHOLE, 4, RECLAIM)                                                  \
    X(LEASE_REFUSE, 75, lease, GROUP, 4, RECLAIM) /* accept none of its blocks */                  \
    X(FREE_DONE, 76, free_done, GROUP, 4, RECLAIM)                                                 \
    X(EXPAND, 77, nothing, GROUP, 4, RECLAIM) /* a step of the first job */                        \
    X(INTENT_RENEW, 78, intent, WHOLE, 4, METADATA)                                                \
    X(BLOCKS_REPAIRED, 79, repaired, GROUP, 4, METADATA)                                           \
    X(OBJECT_TAG, 80, tag, KEY(tag), 4, DELETE_IF(clears_tags)) /* of the current version */       \
    X(BUCKET_CONFIG, 81, config, ROOT, 4, DELETE_IF(may_restrict_bucket))                          \
    X(OBJECT_COPY_ETAG, 82, copy_etag, KEY(copy), 4, DATA)                                         \
    X(VERSION_DELETE, 83, version_delete, KEY(delete), 4, DELETE)                                  \
    X(VERSION_TAG, 84, version_tag, KEY(tag), 4, DELETE_IF(clears_tags))                           \
    X(VERSION_LOCK, 85, lock, KEY(lock), 4, DELETE_IF(may_end_lock)) /* retention or legal hold */ \
    X(UPLOAD_CREATE_LOCK, 86, upload_lock, KEY(upload), 4, DATA) /* no longer written */           \
    X(OBJECT_PUT_PROTECTED, 87, put_protected, KEY(put), 4, DATA)                                  \
    X(OBJECT_COPY_PROTECTED, 88, copy_protected, KEY(copy), 4, DATA)                               \
    X(UPLOAD_CREATE_PROTECTED, 89, upload_protected, KEY(upload), 4, DATA)                         \
    X(VERSION_ACL, 90, acl, KEY(acl), 4, DELETE)                                                   \
    X(EXPIRE, 91, expire, KEY(expire), 5, DELETE)                                                  \
    X(USAGE_COUNT, 92, nothing, WHOLE, 6, METADATA)                                                \
    X(QUOTA_PUT, 93, quota, ROOT, 6, DELETE_IF(clears_quota))                                      \
    X(OBJECT_PUT_CLASS, 94, put_protected, KEY(put), 7, DATA)                                      \
    X(OBJECT_COPY_CLASS, 95, copy_protected, KEY(copy), 7, DATA)                                   \
    X(HOLDS, 96, holds, GROUP, 7, RECLAIM)                                                         \
    X(UPLOAD_CREATE_CLASS, 100, upload_protected, KEY(upload), 7, DATA)                            \
    X(RELOCATE, 101, relocate, KEY(relocate), 7, DATA)                                             \
    X(VOLUME_COUNT, 102, volume_range, GROUP, 7, METADATA)                                         \
    X(OBJECT_PUT_ENCRYPTED, 103, put_encrypted, KEY(put), 8, DATA)                                 \
    X(UPLOAD_CREATE_ENCRYPTED, 104, upload_encrypted, KEY(upload), 8, DATA)                        \
    X(PART_PUT_ENCRYPTED, 105, part_encrypted, KEY(put), 8, DATA)                                  \
    X(REWRAP, 109, rewrap, GROUP, 8, METADATA)                                                     \
    X(TARGET_PUT, 112, target, ROOT, 8, DELETE)                                                    \
    X(TARGET_REMOVE, 113, target_name, WHOLE, 8, DELETE)                                           \
    X(EVENT_ACK, 114, ack, GROUP, 8, DELETE)                                                       \
    X(EVENT_DISCARD, 115, discard, GROUP, 8, DELETE)                                               \
    X(EVENT_ACCESS, 116, event, KEY(event), 8, DATA)                                               \
    X(PACK_QUEUE_BUILD, 117, nothing, GROUP, 9, METADATA)                                          \
    X(PACK_COMMIT, 118, pack, KEY(pack), 9, METADATA)                                              \
    X(SCHEDULE, 170, schedule, GROUP, 11, DELETE) /* of lifecycle passes */                        \
    X(PACK_RETIRE, 125, pack_id, GROUP, 15, METADATA)                                              \
    X(BLOCK_STAGE_KEYED, 119, stage, KEY(stage), 10, DATA)                                         \
    X(INTENT_DROP_KEYED, 120, keyed_intent, KEY(intent), 10, RECLAIM)                              \
    X(INTENT_RENEW_KEYED, 121, keyed_intent, KEY(intent), 10, METADATA)                            \
    X(SPLIT, 122, split, GROUP, 10, METADATA)                                                      \
    X(SPLIT_END, 123, split, GROUP, 10, RECLAIM)                                                   \
    X(CLEANUP, 124, nothing, GROUP, 10, RECLAIM)                                                   \
    X(DELETION_ABORT, 128, scope_version, ROOT, 10, DELETE)                                        \
    X(QUOTA_ROUND, 129, scope, ROOT, 10, METADATA)                                                 \
    X(TARGET_REMOVE_SWEPT, 130, swept_target, ROOT, 10, DELETE)                                    \
    X(INSTALL_BUCKET, 131, bucket_install, GROUP, 10, DELETE)                                      \
    X(INSTALL_CLUSTER, 132, cluster_install, GROUP, 10, DELETE)                                    \
    X(QUOTA_GRANT, 133, grant, GROUP, 10, DELETE)                                                  \
    X(LEASES_REFUSE, 140, leases, GROUP, 10, RECLAIM)                                              \
    X(VOLUME_FORGET, 141, volume_id, GROUP, 10, RECLAIM) /* its counters */                        \
    X(LEASES_CLOSING, 142, leases, ROOT, 11, RECLAIM)                                              \
    X(RENAME, 180, rename, KEY(rename), 11, METADATA)                                              \
    X(RENAME_BEGIN, 181, rename, KEY(rename), 11, DATA)                                            \
    X(RENAME_PART, 182, any_put, KEY(put), 11, DATA)                                               \
    X(RENAME_LOCK, 183, rename_lock, KEY(rename_source), 11, DATA)                                 \
    X(RENAME_COMMIT, 184, rename_commit, KEY(rename_destination), 11, DATA)                        \
    X(RENAME_END, 185, rename_end, KEY(rename_source), 11, DELETE)                                 \
    X(RENAME_FORGET, 186, rename_end, KEY(rename_destination), 11, DELETE)                         \
    X(APPEND, 187, append, KEY(append), 11, DATA)                                                  \
    X(RENAME_CLAIM, 188, rename, KEY(bucket_start), 11, METADATA)                                  \
    X(PREFIX_CHECK, 189, prefix_check, KEY(prefix), 11, DELETE_IF(deletes_prefix))                 \
    X(PATH_CLAIM, 195, prefix_abort, GROUP, 12, DELETE)                                            \
    X(PATH_RELEASE, 196, prefix_abort, GROUP, 12, DELETE)                                          \
    X(PREFIX_ACROSS, 192, prefix_across, GROUP, 11, DELETE) \
    X(PREFIX_STAGE, 193, prefix_stage, KEY(staged), 11, DATA) \
    X(PREFIX_PARTS, 194, keyed_intent, KEY(intent), 11, DATA) \
    X(PREFIX_MOVE, 190, prefix_move, GROUP, 11, DELETE)                                            \
    X(PREFIX_ABORT, 191, prefix_abort, KEY(prefix), 11, DELETE)                                    \
    X(OBJECT_ATTRIBUTES, 200, attributes, KEY(attributes), 11, METADATA)                           \
    X(VERSION_CRC, 201, crc, KEY(crc), 12, METADATA)                                               \
    X(PART_COPY, 202, part_copy, KEY(part_copy), 13, DATA)                                         \
    X(UPLOAD_RENEW, 203, upload_renew, KEY(upload), 14, METADATA)                                  \
    X(UPLOAD_CREATE_CONDITIONAL, 204, upload_conditional, KEY(upload), 15, DATA)                   \
    X(FILE_OPEN, 210, file_open, KEY(intent), 11, METADATA)                                        \
    X(ACCESS_MERGE, 156, catalog, ROOT, 11, DELETE)                                                \
    X(KEY_COPY, 157, catalog, GROUP, 11, METADATA)                                                 \
    X(USAGE_RECOUNT, 158, scope, GROUP, 11, METADATA)                                              \
    X(SNAPSHOT, 220, snapshot, ROOT, 11, DELETE_IF(removes_snapshot))                              \
    X(SNAPSHOT_SWEEP, 221, bucket_id, GROUP, 11, DELETE)                                           \
    X(SNAPSHOT_RESTORE, 222, restore, KEY(restore), 11, METADATA)                                  \
    X(RETAINED_RESTORE, 232, restore, KEY(restore), 12, METADATA)                                  \
    X(RETAINED_EXPIRE, 233, expire_retained, GROUP, 12, DELETE)                                    \
    X(BUCKET_CREATE, 240, new_bucket, ROOT, 12, METADATA)                                          \
    X(BUCKET_RENAME, 234, bucket_rename, ROOT, 12, DELETE)                                         \
    X(BUCKET_CONFIG_REPLACE, 223, config_replace, ROOT, 11, DELETE_IF(may_restrict_bucket))        \
    X(CUT, 235, cut, GROUP, 13, DELETE)                                                            \
    X(UNDO, 236, undo, GROUP, 13, DELETE)                                                          \
    X(REPLICATION_RECEIVE, 224, receive, KEY(receive), 11, DATA)                                   \
    X(REPLICATION_UPDATE, 225, receive, KEY(receive), 11, DELETE_IF(receives_deletion))            \
    X(REPLICATION_REPORT, 226, report, GROUP, 11, DELETE)                                          \
    X(REPLICATION_STEP, 227, bucket_id, GROUP, 11, METADATA)
/* clang-format on */

#define COMMAND_NUMBER(name, number, codec, scope, level, space) COMMAND_##name = (number),
enum command_type { COMMANDS(COMMAND_NUMBER) };
#undef COMMAND_NUMBER

/* Which groups accept a command, once the metadata is split into key ranges (meta/key_range.h). */
enum command_scope {
    SCOPE_KEY,   /* the owner of its position; any other group responds ERR_MOVED */
    SCOPE_GROUP, /* every group, for its own rows */
    SCOPE_ROOT,  /* the root; any other group responds ERR_INVALID */
    SCOPE_WHOLE, /* the same, but it needs all object rows: ERR_MOVED once the root has split */
};

/* The priority of a command on a drive that is filling up, highest first. A command that another
 * one depends on has at least the priority of that one. */
enum command_space {
    /* Returns space. Also what a start needs, and the end of a split, which keeps its voters from
     * leaving a full drive. */
    COMMAND_SPACE_RECLAIM,
    /* Deletes something or may revoke access. Also what that needs: settings, installs in key
     * ranges, and whatever makes room in an event queue. */
    COMMAND_SPACE_DELETE,
    COMMAND_SPACE_METADATA,
    COMMAND_SPACE_DATA,
};

/* Feature level 8: any command with the origin of its event. It is decoded as that command:
 *
 *     | version u8 | 111 | type | origin | fields ... | */
enum { COMMAND_WITH_ORIGIN = 111 };
/* Feature level 11: a command for one key, with a generation of its bucket (I251):
 *
 *     | version u8 | 110 | generation u64 | 111 or type ... | */
enum { COMMAND_WITH_GENERATION = 110 };
/* Feature level 11: a command for the root, with the token of meta/site_fence.h:
 *
 *     | version u8 | 108 | token u64 | 111 or type ... | */
enum { COMMAND_WITH_TOKEN = 108 };
/* Feature level 12: a command with a guard (meta/paths.h), after its generation or token:
 *
 *     ... | 106 | 111 or type ... | guard | fields ... | */
enum { COMMAND_WITH_GUARD = 106 };
/* Feature level 13: a command with the root's site generation (I465), before all of these:
 *
 *     | version u8 | 107 | generation u64 | ... */
enum { COMMAND_WITH_SITE_GENERATION = 107 };

struct command_session {
    uint64_t holder, boot;
};
struct command_tick {
    uint64_t tick_ms; /* wall clock of the leader, never smaller than the one before */
};
struct command_bucket {
    struct slice name, owner, region;
    uint64_t id, attempt;
    union {
        uint64_t group;
        uint64_t wanted_id; /* of a command that begins a deletion: unless 0, no other bucket */
    };
    struct slice new_name; /* COMMAND_BUCKET_RENAME */
};
/* The `attempt` of a row that COMMAND_BUCKET_CREATE has written; COMMAND_BUCKET_TAKE leaves 0. */
enum { BUCKET_ATTEMPT_CONFIGURED = 1 };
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
/* As struct object_append; the part number is that of the put. */
struct command_append {
    uint64_t stamp, offset;
    struct command_put put;
    struct object_etag etag;
    struct object_checksum checksum;
};
struct command_copy {
    uint64_t source_bucket_id;
    struct slice source_key;
    uint64_t source_stamp;
    uint64_t source_serial; /* 0 below FEATURE_IMPORT_REPAIR */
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
/* The steps of a rename between ranges (meta/rename.h). */
struct command_across {
    struct rename_request
        request; /* COMMAND_RENAME_END and _FORGET: only the bucket and the keys */
    uint64_t intent;
    bool is_committed;                    /* COMMAND_RENAME_END */
    uint64_t generation, site_generation; /* likewise: of the commit */
    /* COMMAND_RENAME_COMMIT, as in struct rename_copy: */
    uint64_t modified_ms;
    bool has_parts;
    struct command_put put;
    bool source_has_id;
    uint64_t prefix_lock; /* COMMAND_PREFIX_STAGE, whose `request` has only `source_stamp` */
};
/* The next page of a rename of a prefix (meta/prefix_rename.h). */
struct command_prefix {
    struct prefix_rename request;
    uint64_t lock; /* 0: none yet */
    /* COMMAND_PREFIX_CHECK: */
    uint32_t count;
    struct hash128 hash; /* of the page */
    bool is_last;
};
/* An action on one range's lock for the rename of a prefix between ranges. It has no effect in a
 * phase other than those named, and its result is the phase afterwards. */
enum prefix_action {
    PREFIX_LOCK,    /* none -> STAGING */
    PREFIX_RENEW,   /* STAGING */
    PREFIX_ASK,     /* STAGING -> ABORTED, if it is idle */
    PREFIX_PREPARE, /* STAGING -> PREPARED */
    PREFIX_COMMIT,  /* the same, in the primary */
    PREFIX_INSTALL, /* one step of PREPARED -> INSTALLED */
    PREFIX_CONFIRM, /* INSTALLED -> DELETING */
    PREFIX_REVOKE,  /* PREPARED or INSTALLED -> ABORTED, since a recovery has lost a lock */
    PREFIX_FINISH,  /* one step towards none, with the deletion of the sources */
    PREFIX_DISCARD, /* the same without it */
};
struct command_prefix_across {
    struct prefix_rename request;
    uint64_t lock;
    enum prefix_action action;
    uint64_t generation;      /* the highest that any lock of the rename has reported (I252) */
    uint64_t site_generation; /* likewise */
    /* PREFIX_COMMIT: */
    uint64_t staged;                       /* the copies that no other range has reported */
    struct bucket_quota objects, with_ids; /* all sources, and those that have a version id */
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
    uint64_t until_ms;                   /* COMMAND_UPLOAD_RENEW */
    struct write_conditions conditions;  /* COMMAND_UPLOAD_CREATE_CONDITIONAL */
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
struct command_attributes {
    uint64_t bucket_id;
    struct slice key;
    struct write_conditions conditions;
    struct slice attributes;
};
struct command_crc {
    uint64_t bucket_id;
    struct slice key;
    uint64_t stamp, serial;
    struct object_etag etag;
    struct prefix_crc crc32c;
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
    struct slice value;    /* empty: there is none any more */
    struct slice expected; /* COMMAND_BUCKET_CONFIG_REPLACE */
};
/* COMMAND_REPLICATION_RECEIVE has contents, and COMMAND_REPLICATION_UPDATE has none. */
struct command_receive {
    struct received_change change;
    bool has_contents;
    /* As in struct rename_copy: */
    uint64_t intent;
    bool has_parts;
    struct command_put put;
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
    uint64_t generation;      /* 0: none */
    uint64_t site_generation; /* likewise */
    uint64_t site_token;      /* likewise; never together with a generation */
    struct path_guard guard;  /* count 0: none */
    union {
        struct command_session session;
        struct command_tick tick;
        struct command_bucket bucket;
        struct new_bucket new_bucket;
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
        struct command_append append;
        struct command_copy copy;
        struct part_copy part_copy;
        struct rename_request rename;
        struct command_across across;
        struct command_prefix prefix;
        struct command_prefix_across prefix_across;
        struct key_position locked; /* a key or prefix; bucket 0: any */
        struct command_delete delete;
        struct expire_request expire;
        struct relocation relocate; /* owns its blocks after decoding */
        struct pack_commit pack;    /* owns its members after decoding */
        struct command_schedule schedule;
        struct quota_change quota;
        struct command_upload upload;
        struct command_tag tag;
        struct command_acl acl;
        struct command_attributes attributes;
        struct command_crc crc;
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
        uint64_t bucket_id;
        struct command_snapshot snapshot;
        struct command_restore restore;
        struct command_expire_retained expire_retained;
        struct command_cut cut;
        struct command_undo undo;
        struct command_receive receive;
        struct replication_report report; /* owns its results after decoding */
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

enum command_scope command_scope(enum command_type type);
/* False unless the scope is SCOPE_KEY. The key is borrowed from the command. */
bool command_position(const struct command *command, struct key_position *out_position);
/* Whether it is the step of a write that decides on a guard. */
bool command_takes_guard(const struct command *command);
/* The feature level that the cluster must have reached before the command is proposed. */
uint32_t command_level(const struct command *command);
enum command_space command_space_class(const struct command *command);
/* The same for an encoded command, which is decoded only if its fields can matter. Bytes that are
 * no command have the lowest priority. */
enum command_space command_peek_space_class(struct slice bytes);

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
    RESULT_RENAMING = 12,       /* with ERR_BUSY: a rename has locked the key */
    RESULT_PREFIX_LOCKED = 13,  /* with ERR_BUSY: the same, by the rename of a prefix */
    RESULT_PREFIX_PHASE = 14,
    RESULT_GUARD = 15,         /* see guard_apply */
    RESULT_CUT_ANNOUNCED = 16, /* with ERR_BUSY: the command must carry a site generation */
};
struct prefix_status {
    enum prefix_phase phase;
    uint64_t staged;
    uint64_t generation, site_generation; /* of the lock */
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
        struct key_bound locked;
        struct prefix_status prefix;
        uint32_t unmet; /* enum path_fact */
        char full_target[EVENT_TARGET_NAME_BYTES_MAX + 1];
    };
};
void result_encode(struct bytes *out, const struct result *result);
enum err result_decode(struct slice bytes, struct result *out_result);
