/* What the metadata service provides for backups: snapshots, holds, the catalog and the restore.
 *
 * A backup is a snapshot of all rows: one section for each key range, which together cover the key
 * space (I105). It stays restorable because of two rules:
 * - While holds are enabled, a block that loses its last referrer stays live until a later backup
 *   is complete (I62). Repair, moves and re-encoding therefore carry it along.
 * - Drives keep a catalog, which is a copy of the volume map and of the cluster's layout. It is
 *   written before records that the map has superseded are collected (I63), and a restore uses it
 *   in place of the backup's older map.
 *
 * Errors beside those named: meta/client.h. */
#pragma once
#include "kv/kv.h"
#include "meta/client.h"
#include "meta/incarnation.h"
#include "meta/key_range.h"
#include "meta/settings.h"

struct log_tail;
struct meta_group;

/* A point in the history of the metadata. Terms rise across incarnations; indexes do not. */
struct meta_position {
    uint64_t term, index;
};

static inline bool meta_position_before(struct meta_position a, struct meta_position b)
{
    return a.term != b.term ? a.term < b.term : a.index < b.index;
}

/* --- holds ---
 *
 * Each group holds its own blocks, under its own indexes. The root's holds speak for all: no other
 * group releases a block of a snapshot that the root still counts as protected. */

struct meta_holds {
    bool enabled;
    /* Blocks freed by entries up to this index are no longer held. A snapshot is protected if holds
     * are enabled and its index is at least this one. */
    uint64_t released_through;
    uint64_t blocks, bytes; /* held; bytes before erasure coding */
};

/* A linearizable read; zeros if holds were never enabled. *out_releasing: some blocks up to
 * `released_through` still wait for a step of meta_holds_release. */
enum err meta_holds_find(struct io *io, struct meta_client *client, uint64_t group,
                         struct meta_holds *out_holds, bool *out_releasing);
/* Hold freed blocks from now on, if that is not so already. *out_index is the index of the
 * entry. */
enum err meta_holds_enable(struct io *io, struct meta_client *client, uint64_t *out_index);
/* Stop holding blocks, and begin to release all of them. */
enum err meta_holds_disable(struct io *io, struct meta_client *client);
/* Raise `released_through` to `through`, or to the present if that is earlier, and release a
 * bounded number of blocks. With 0, only continue an earlier release. */
enum err meta_holds_release(struct io *io, struct meta_client *client, uint64_t group,
                            uint64_t through);
/* Begin to release everything that the available groups hold now. No earlier snapshot is protected
 * afterwards. */
enum err meta_holds_give_up(struct io *io, struct meta_client *client);

/* --- snapshots --- */

enum { META_ROWS_BYTES_MAX = 2 << 20 }; /* of one batch */

/* Take the first row off a batch: key bytes u32, value bytes u32, key, value. The results are
 * borrowed. Safe on any bytes. ERR_CORRUPT. */
enum err meta_rows_next(struct slice *rows, struct slice *out_key, struct slice *out_value);

struct meta_snapshot_info {
    uint8_t cluster_id[16];
    struct meta_position position;
    uint64_t state_hash;
    struct meta_incarnation incarnation;
};

struct meta_snapshot;
/* Enable the holds and take a snapshot that includes everything acknowledged until now. `root` is
 * the client's group. The sections of a split cluster are taken one after another as they are read,
 * so *out_info then describes the root before the first of them. From the home reactor, as are the
 * next three. */
enum err meta_snapshot_open(struct io *io, struct meta_client *client, struct meta_group *root,
                            struct meta_snapshot_info *out_info,
                            struct meta_snapshot **out_snapshot);
/* Append the next batch of about 1 MiB. A batch belongs to one section, whose rows are in key
 * order. ERR_STALE: the source has dropped the snapshot, because its replica stopped or it was not
 * read for 30 s. */
enum err meta_snapshot_next(struct io *io, struct meta_snapshot *snapshot, struct bytes *out_rows,
                            bool *out_ended);
/* The group that meta_snapshot_next has addressed last. */
uint64_t meta_snapshot_group(const struct meta_snapshot *snapshot);
/* Accepts NULL. */
void meta_snapshot_close(struct io *io, struct meta_snapshot *snapshot);

struct meta_section {
    struct key_range range;
    struct meta_position position; /* in the log of its group */
    uint64_t state_hash;
    uint64_t batch_count;
    uint32_t rank; /* in key order; set by meta_census_finish */
};

/* What a snapshot contains. Begins as zeros. */
struct meta_census {
    uint64_t buckets, objects, uploads; /* objects: current versions */
    struct meta_section *sections;      /* in the order of the snapshot: the root's comes last */
    uint32_t section_count;
};
void meta_census_deinit(struct meta_census *census);
/* Add the next batch. Safe on any bytes. ERR_CORRUPT. */
enum err meta_census_add(struct meta_census *census, struct slice rows);
/* After the last batch. ERR_CORRUPT: the sections do not cover the key space exactly once. */
enum err meta_census_finish(struct meta_census *census);

/* --- the catalog --- */

#define META_CATALOG_BYTES_MAX ((size_t)1 << 30)

struct meta_catalog {
    uint8_t cluster_id[16];
    struct meta_position position;
    uint64_t map_hash;         /* of the volumes alone */
    uint64_t content_hash;     /* of everything but the position and the leases granted */
    uint64_t released_through; /* as in struct meta_holds; 0: backups were never enabled */
    struct bytes rows;
};
/* Frees the rows. */
void meta_catalog_deinit(struct meta_catalog *catalog);

/* Read the catalog at a linearizable point; the caller sets its cluster id. ERR_NOT_FOUND: backups
 * were never enabled, the level is below 11, and `always` is not set. ERR_EXISTS: nothing has
 * changed since the entry `known_index`. */
enum err meta_catalog_read(struct io *io, struct meta_client *client, uint64_t known_index,
                           bool always, struct meta_catalog *catalog);
/* Append the contents of a catalog file. */
void meta_catalog_encode(const struct meta_catalog *catalog, struct bytes *out);
/* Safe on any bytes. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err meta_catalog_decode(struct slice file, struct meta_catalog *out_catalog);

/* --- restoring --- */

struct meta_restored {
    uint64_t recovery_id; /* meta_recovery.id of the restore */
    uint64_t backup_ms;   /* when the backup was taken */
    struct meta_position map_position;
    uint64_t map_hash;
    uint64_t first_term; /* of the restored incarnation; not stored */
};
/* The restore whose loss the operator has yet to accept. ERR_NOT_FOUND: there is none. */
enum err meta_restored_find(struct io *io, struct meta_client *client,
                            struct meta_restored *out_restored);

/* In place of a host in SETTING_NEWER_CATALOG: the restore found no catalog, so any data may have
 * moved since the backup. */
enum { META_CATALOG_MISSING_ID = 1 };

struct meta_restore_options {
    const char *const *directories; /* DIR/meta of each drive of a stopped host */
    uint32_t count;
    struct kv_provider *kv;
    uint64_t log_segment_bytes;         /* 0: the default */
    bool dry_run;                       /* only make the checks */
    struct meta_snapshot_info snapshot; /* with the position and the hash of the root's section */
    const struct meta_census *census;   /* finished */
    bool replaces_replicas;             /* that the drives have, which are then set aside */
    /* Restore the root with the snapshot's directory, as if it were an outdated replica. The other
     * groups stay as they are. */
    bool is_root_only;
    /* Continues that root, whose rows then stay exactly as they are. May be NULL. */
    const struct log_tail *tail;
    bool upgrades; /* as in struct meta_recover_options */
    uint64_t backup_ms;
    uint64_t term_max; /* the highest term of any backup, which may be of an abandoned restore */
    /* Supplies the snapshot's rows, like meta_snapshot_next. */
    enum err (*next)(struct io *io, void *context, struct bytes *out_rows, bool *out_ended);
    const struct meta_catalog *catalog; /* newer than the snapshot, or NULL */
    bool lacks_catalog;                 /* the drives have no intact one, of any age */
    void *context;
};
/* Create a replica of each group from a snapshot, as the only voter of a new incarnation with the
 * recovery hold on. The groups other than the root get new ids, so that nothing addresses their old
 * replicas (I106). May be repeated after a crash. Refuses, and changes nothing: ERR_EXISTS: a drive
 * has a replica of the root; ERR_MISMATCH: the drives went through a recovery that is unrelated to
 * the snapshot. */
enum err meta_restore(struct io *io, const struct meta_restore_options *options,
                      uint64_t *out_incarnation);
