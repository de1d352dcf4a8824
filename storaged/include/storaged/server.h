/* The storage daemon of this process: its drives, their segments and indexes, placement,
 * collection.
 *
 * Life: storage_open takes the directories as they are (new node, added drives, emptied ones,
 * missing ones), storage_start with a metadata client registers drives, closes stale leases, makes
 * volumes and starts the background, storage_stop. Drives leave (fenced) and join while it runs. */
#pragma once
#include "base/host_role.h"
#include "kv/kv.h"
#include "meta/client.h"
#include "meta/types.h"
#include "runtime/io.h"
#include "runtime/metrics.h"
#include "storaged/peers.h"

struct storage;

enum {
    STORAGE_DRIVES_MAX = 64,           /* of a node at a time */
    STORAGE_DRIVES_FORMAT_12_MAX = 24, /* likewise, before FEATURE_LARGE_HOSTS */
    STORAGE_CLUSTER_DRIVES_MAX = 3072,
    STORAGE_DRIVES_LIFE_MAX = 136, /* opened between start and stop */
    STORAGE_WRITES_TEXT_BYTES = 1024,
    STORAGE_REBALANCE_DELAY_S = 600,
    STORAGE_REBALANCE_DELAY_NONE = INT32_MAX,
};

/* With so many drives that are not full writes go on: a majority of the metadata's voters. */
static inline uint32_t storage_roomy_drives_min(uint32_t drives)
{
    return drives == 3 ? 2 : 3;
}

/* Profile of new volumes. */
struct redundancy {
    uint8_t data_shards; /* 0: by the number of drives */
    uint8_t parity_shards;
};

enum { HOST_LABEL_BYTES = 64 };
/* The failure domains of a host; an empty string is no label. A rack is named within its zone. */
struct host_location {
    char zone[HOST_LABEL_BYTES];
    char rack[HOST_LABEL_BYTES];
};

/* What identifies a node's drives. */
struct storage_identity {
    uint8_t cluster_id[16];
    uint64_t node_id;
};

#define STORAGE_DRIVE_BYTES_MIN (UINT64_C(48) << 20) /* ext4 leaves 55 of 64 MiB */

/* Whether new blocks are compressed. The numbers are stored. */
enum compression { COMPRESSION_AUTO, COMPRESSION_ON, COMPRESSION_OFF };

struct storage_options {
    /* Of enum host_role; 0: all. Without the storage role, the drives take no shards. */
    uint32_t roles;
    const char *const *directories;
    uint32_t directory_count;      /* 1..STORAGE_DRIVES_MAX; on a gateway 0 */
    uint32_t metadata_drive_count; /* the last so many directories (metadata_drives.h) */
    uint64_t fast_drives;          /* bit i: directory i is a fast drive */
    /* By directory: why no drive can be made or used there, for the operator; NULL: it can. NULL
     * for all. The start is refused with it, unless the redundancy bears that a drive is away. */
    const char *const *unfit;
    /* Whether the system expects a mount that is missing under a drive. May block; may be NULL. */
    bool (*lacks_mount)(const char *directory);
    struct kv_provider *kv;
    struct metrics *metrics;
    size_t buffer_bytes;    /* for shards that other hosts read, and for re-encoding; 0 = 128 MiB */
    uint64_t segment_bytes; /* 0 = by the rule of DESIGN [5]; tests use small ones */
    uint64_t drive_bytes_min;         /* refuse smaller file systems; 0 = the default */
    bool checks_mounts;               /* look the superblock up by path each second */
    bool lets_drives_sleep;           /* no idle test writes, and the scrub runs in daily batches */
    struct storage_identity identity; /* of a new node or a gateway; zeros: random */
    struct redundancy redundancy;
    enum compression compression; /* applies unless an operator has set it (profiles.h) */
    struct host_location location;
    uint64_t seal_bytes_min; /* no volume is sealed for a smaller slot size; 0 = 4 MiB */
    uint32_t out_s;          /* a drive that is away so long counts as lost: rebuilt; 0 = 600 */
    uint32_t scrub_pass_s;   /* all records are read once in so long; 0 = 14 days */
    uint32_t out_no_spare_s; /* the same when the next loss would lose data; 0 = 60 */
    /* Balancing and changes of profile wait until the drives have been unchanged for so long.
     * 0: STORAGE_REBALANCE_DELAY_S; STORAGE_REBALANCE_DELAY_NONE: they do not wait. */
    uint32_t rebalance_delay_s;
    bool accepts_loss; /* start although more drives are gone than the redundancy bears, and write
                          with less parity than was promised before */
    /* The cluster has enough hosts to tolerate the failure of this one with all its drives. */
    bool has_host_redundancy;
    bool holds_upgrade;                /* new drives get a format that the previous release reads */
    const struct storage_peers *peers; /* copied; NULL: there are no other hosts */
    /* A drive joined, was fenced or came to be missing: storage_drives tells. On reactor 0; does
     * not wait. May be NULL. */
    void (*drives_changed)(void *context);
    void *context;
};

/* Whose drives lie in the directories. ERR_NOT_FOUND: nobody's yet. Drives of several hosts or of
 * a newer format are refused and logged; whatever else is wrong storage_open says. */
enum err storage_identify(struct io *io, const char *const *directories, uint32_t count,
                          struct storage_identity *out_identity);
/* Take the directories (storaged/core/roster.h): open the drives of the node, lock and recover
 * them, format new ones, write the table of drives into every superblock. `io` is reactor 0; every
 * reactor of the process gets its open segments on first use. ERR_EXISTS, ERR_LOCKED, ERR_MISMATCH,
 * ERR_UNSUPPORTED, ERR_CORRUPT, ERR_IO, ERR_NOT_FOUND (more drives gone than the redundancy bears),
 * ERR_INVALID (a single host with too few drives for options.redundancy): with a log line that says
 * which directory and what to do. */
enum err storage_open(struct io *io, const struct storage_options *options,
                      struct storage **out_storage);
/* Of the opened node. */
const struct storage_identity *storage_identity_of(const struct storage *storage);
/* Register drives, close leases of earlier starts, make or take volumes, start the collector.
 * ERR_MISMATCH, with a log line: the host has given up the storage role, but still holds shards. */
enum err storage_start(struct io *io, struct storage *storage, struct meta_client *meta);
/* The same while the metadata service can only be read: reads go on, nothing is written or
 * collected until the next start. */
enum err storage_start_reading(struct io *io, struct storage *storage, struct meta_client *meta);
/* End background work, seal nothing, flush indexes, release locks. Frees it. */
void storage_stop(struct io *io, struct storage *storage);

/* True while a drive serves. One that is full does: reads and deletes go on. */
bool storage_ready(const struct storage *storage);
/* What becomes of new objects, as the drives are. */
enum storage_writes {
    STORAGE_WRITES_WHOLE = 1,    /* the redundancy that belongs to the number of drives */
    STORAGE_WRITES_NARROW = 2,   /* fewer data shards with the same parity */
    STORAGE_WRITES_NO_SPACE = 3, /* refused: ERR_NO_SPACE */
    STORAGE_WRITES_NO_DRIVES =
        4, /* less parity than promised, where that is possible; else refused:
                                     ERR_FENCED */
};
/* The same in words, with the numbers behind it, for the operator. From reactor 0. */
enum storage_writes storage_writes(struct io *io, const struct storage *storage,
                                   char out_text[STORAGE_WRITES_TEXT_BYTES]);
/* How far the blocks of the cluster are from the redundancy that they should have. */
struct storage_health {
    uint64_t degraded_blocks, unreadable_blocks, repairing_volumes;
    uint64_t seconds_left; /* at the pace until now; 0: not known, or nothing is to be done */
};
/* False: another host knows, and is not heard. From reactor 0. */
bool storage_health(struct io *io, const struct storage *storage, struct storage_health *out);
/* Collect this host's free lists and search all its drives for orphans now, and wait for that. */
enum err storage_collect(struct io *io, struct storage *storage);

enum drive_state {
    DRIVE_STATE_OK = 1,
    DRIVE_STATE_FULL = 2,        /* at its reserve: reads and deletes */
    DRIVE_STATE_FENCED = 3,      /* failed in this life */
    DRIVE_STATE_MISSING = 4,     /* known and not here */
    DRIVE_STATE_QUARANTINED = 5, /* an older copy of itself, never opened */
    DRIVE_STATE_DRAINING = 6,    /* its slots are on the way to others */
    DRIVE_STATE_HANGING = 7,     /* answers nothing; goes on as it was when it does again */
    DRIVE_STATE_INDEXING = 8,    /* its replicas run, but its shards wait for a new index */
};
const char *drive_state_text(enum drive_state state);

struct drive_status {
    const char *directory; /* of a drive that is not here: the last one. Until the next call of
                              storage_drives or storage_stop */
    struct drive_id id;
    enum drive_state state;
    bool fresh;         /* formatted in this life: what was on the drive before it is gone */
    bool slow;          /* read around */
    bool saturated;     /* its host is; new blocks avoid it where the layout allows */
    bool metadata_only; /* a metadata drive, or its host lacks the storage role */
    bool is_metadata_drive;
    bool fast;           /* of the fast tier */
    bool is_retiring;    /* such a drive that is draining, or was left out at the start */
    bool is_removable;   /* any drained drive that the next start can do without */
    bool has_index_copy; /* lookups go to a metadata drive */
    uint64_t total_bytes, free_bytes, reserve_bytes;
    uint64_t segment_count, record_count, live_bytes;
    uint32_t slots; /* of volumes that name it */
    bool fenced, full;
    bool tight;            /* less than twice its reserve is free */
    struct budget *budget; /* runtime/budget.h; borrowed. NULL: the drive was never opened */
};
/* The drives that serve or should: fills up to `max`, returns how many there are. A fenced one that
 * another took the place of is not listed any more. From reactor 0. */
uint32_t storage_drives(struct io *io, struct storage *storage, struct drive_status *out,
                        uint32_t max);
/* Look now, not only each second, whether the drive serves and is still in its place. From
 * reactor 0. */
bool storage_drive_is_here(struct io *io, struct storage *storage, const struct drive_id *drive);
/* What the others are to take over: an object's shards lie on different drives. */
struct drain_plan {
    struct redundancy widest; /* of the volumes that the drive is in */
    uint32_t drives_needed;   /* by those */
    uint32_t drives_left;     /* that serve and are not to be emptied, without this one */
};
struct drain_plan storage_plan_drain(struct io *io, struct storage *storage,
                                     const struct drive_id *drive);
/* Move what the drive holds to others, for good; or no more. ERR_NOT_FOUND: not a drive of this
 * node; ERR_INVALID: it is lost; ERR_LIMIT: the plan wants more drives than would be left;
 * ERR_NOT_LEADER: the metadata can only be read. From reactor 0. */
enum err storage_drain(struct io *io, struct storage *storage, const struct drive_id *drive,
                       bool drains);

struct scrub_status {
    const char *directory;
    bool running;             /* a pass that was asked for is not done yet */
    uint64_t segment, offset; /* the last record that was read in this pass */
    uint64_t bytes, errors;   /* of this pass, or the one that ended last */
};
/* Read and compare everything on all drives at full speed; damage is repaired. ERR_NOT_LEADER: the
 * metadata can only be read, nothing could be repaired. From reactor 0. */
enum err storage_scrub(struct io *io, struct storage *storage);
/* Of the drives that serve: fills up to `max`, returns how many there are. From reactor 0. */
uint32_t storage_scrub_state(struct io *io, struct storage *storage, struct scrub_status *out,
                             uint32_t max);
