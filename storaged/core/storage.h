/* The inside of `struct storage`: drives, volumes, and what each reactor has for itself. */
#pragma once
#include "base/buf.h"
#include "base/cause.h"
#include "erasure/codec.h"
#include "meta/storage_class.h"
#include "pace.h"
#include "repair_queue.h"
#include "roster.h"
#include "storaged/client.h"
#include "storaged/server.h"
#include "storaged/tiers.h"
#include "target.h"

enum {
    STORAGE_VOLUMES_MAX = 1 << 20,
    STORAGE_TARGETS_MAX = 4096, /* drives of all hosts that were known in one life */
    STORAGE_VERIFIED_BLOCKS = 256,
    STORAGE_BUFFER_BYTES_DEFAULT = 128 << 20,
};

/* A volume as the metadata service said it is; constant but for the atomics. When it changes there
 * (repair, a drive that joins) the table gets a new entry; users of the old one keep theirs. */
struct volume_entry {
    struct volume volume;
    struct target *targets[META_SHARDS_MAX]; /* by slot; NULL: not known */
    struct codec *codec;                     /* borrowed from the map */
    struct volume_entry *next_in_bucket;     /* volume_map.c */
    bool misplaced; /* it survives fewer failures than the policy promises, or is off its tier */
    _Atomic uint32_t references;
    _Atomic bool drained;               /* no block is begun on it */
    _Atomic(struct held_lease *) lease; /* for new blocks; NULL: ask the home reactor (leases.h) */
    uint64_t catalog_read;              /* from this read on, the catalog has this epoch (I118) */
    /* The coordinator's notes (upkeep.h, provision.h); home reactor. */
    bool is_full, has_blocks, seal_is_due;
    uint64_t unused_since_ns, next_try_ns;
};

/* leases.h; home reactor. */
struct host_leases {
    struct list current; /* at most one for each volume */
    struct list retired; /* closed once unused */
    struct list openings;
    struct signal opened;
    uint64_t retirement_count;
    bool tending;
};

/* Used by fibers of that reactor only. */
struct reactor_store {
    struct io *io;
    struct storage *storage;
    struct fiber_group group;
    struct appender *appenders[STORAGE_DRIVES_LIFE_MAX]; /* NULL until used */
    struct list guards;                                  /* by rising epoch */
    uint64_t random; /* state of a xorshift, for choices that need not be strong */
};

/* A drive of the node, whether it is here or not; home reactor only. */
struct known_drive {
    struct superblock_drive entry;
    enum roster_state state;
    struct drive *drive;   /* opened in this life, also when fenced since; else NULL */
    struct target *target; /* likewise */
    bool fresh;
    bool lacks_superblock; /* at the start */
    bool told_lost;        /* the metadata knows */
    bool was_full;         /* when it was looked at last */
    bool was_tight;        /* and had not twice its reserve since it was full */
    bool complained;       /* said once why its directory cannot be taken */
    bool said_scarce;      /* that it is rather full */

    uint64_t refused_bytes; /* size of the last replacement that was too small */
    enum err open_err;      /* result of the last attempt to open it */
    struct gauge *state_gauge, *free_gauge, *total_gauge, *reserve_gauge;
};

/* Whether the metadata, which holds the small objects, has space for new ones. */
enum metadata_space {
    METADATA_SPACE_LOCAL, /* fewer than three hosts: the drives of this host decide */
    METADATA_SPACE_ENOUGH,
    METADATA_SPACE_LACKING,
};

/* What writers know about the new blocks of one storage class. */
struct class_placement {
    _Atomic bool is_wanted;        /* a writer of this host has asked for it */
    _Atomic bool is_known;         /* the next four have been set */
    _Atomic uint32_t rung;         /* of new volumes: data shards << 8 | parity shards */
    _Atomic bool lacks_space;      /* no rung, but with the full drives there would be one */
    _Atomic uint64_t tight_bytes;  /* for room_is_tight */
    _Atomic bool is_scarce;        /* the rung needs drives that are nearly full */
    _Atomic bool diverts;          /* the rung fits without the saturated hosts */
    _Atomic uint64_t vain_ns;      /* when a request looked for better volumes in vain; 0: never */
    _Atomic uint32_t vain_fitness; /* of what it found */
    /* With the mutex. The volume that this host's blocks go to for a while (placement.c). */
    uint64_t run_volume, run_bytes; /* of blocks, so far */
    uint64_t placed_bytes;          /* in all runs */
};

/* The progress of upkeep_sweep; home reactor. */
struct volume_sweep {
    uint64_t after;                                /* the last volume examined */
    uint64_t pass_bytes[TIER_COUNT], pass_volumes; /* so far in this pass */
    uint64_t stored_bytes[TIER_COUNT];             /* of all shards, as of the last pass */
    bool has_passed, is_busy;
};

/* The measurement of the open volumes (upkeep.h). */
struct open_measure {
    uint64_t bytes;       /* the last result */
    uint32_t quiet_ticks; /* since that changed */
};

/* How far the drives' catalogs are (catalog_writer.h); home reactor only, except the atomics. */
struct catalog_progress {
    struct fiber_mutex mutex;
    _Atomic uint64_t reads; /* of the catalog that have begun, which numbers them from 1 */
    _Atomic uint64_t stored_read[STORAGE_DRIVES_LIFE_MAX]; /* the last whose result a drive has */
    uint64_t index, hash;                                  /* of the catalog that was read last */
    uint64_t written[STORAGE_DRIVES_LIFE_MAX]; /* the hash on each of `drives`; 0: not known */
    uint64_t writing_since_ns[STORAGE_DRIVES_LIFE_MAX]; /* 0: no write is running */
    uint64_t rest_until_ns; /* a large catalog is not read again before */
    bool has_backups;
    uint64_t requested, served; /* calls of catalog_catch_up */
    enum err outcome;           /* of the last that was served */
    struct signal caught_up;    /* also when a write ends */
};

struct storage {
    struct io *home;
    struct storage_options options;
    struct storage_peers peers;            /* `find` NULL: there are no other hosts */
    char *directories[STORAGE_DRIVES_MAX]; /* what options.directories points to */
    struct {
        uint64_t host, heard_ns;
        struct storage_health health;
    } told; /* by the steward, last */
    struct metrics *metrics;
    struct storage_identity identity;
    uint64_t incarnation;

    struct drive *drives[STORAGE_DRIVES_LIFE_MAX]; /* opened in this life; only grows */
    _Atomic uint32_t drive_count;
    struct target *targets[STORAGE_TARGETS_MAX]; /* known in this life; only grows */
    _Atomic uint32_t target_count;
    _Atomic uint16_t target_slots[2 * STORAGE_TARGETS_MAX]; /* hash table by id: index + 1, or 0 */
    bool reads_only;                                        /* storage_start_reading */
    struct known_drive known[STORAGE_DRIVES_MAX];
    uint32_t known_count;
    uint64_t table_version;
    uint32_t lost_in_tables;         /* drives that the next start would count as lost */
    _Atomic uint32_t format_version; /* storaged/format.h */
    _Atomic uint8_t parity_floor;
    struct fiber_mutex membership; /* held while the table of known drives changes */
    bool life_full;                /* said once */

    struct reactor_store *reactors;
    unsigned reactor_count;
    struct buf_pool *pool; /* parity and copies; unlimited, because callers reserve them (I330) */
    struct buf_pool *peer_read_pool; /* shards that other hosts read */
    struct meta_client *meta;
    uint64_t boot; /* nonce of this start */

    pthread_mutex_t *mutex;            /* guards the table of volumes and the repair queue */
    struct volume_cache *volume_cache; /* volumes.h */
    struct {
        struct former_layout *newest;
        uint32_t count;
        bool overflow, collecting;
    } former; /* former_layouts.h; guarded by the mutex */
    struct {
        _Atomic uint32_t running;
        _Atomic uint64_t verified[STORAGE_VERIFIED_BLOCKS];
    } search;                        /* block_search.c */
    bool is_host_slow;               /* storaged/impaired_hosts.h; home reactor */
    struct cause_text network_fault; /* likewise, but guarded by the mutex */
    struct read_only_drives *read_only;
    bool has_unreadable_blocks; /* as the coordinator counts; home reactor */
    struct repair_queue repair_queue;
    struct pace_meter clients; /* their reads and writes of blocks */
    bool has_waiting_clients;  /* only if drives may sleep; home reactor */
    struct repair *repair;     /* home reactor */
    struct scrub *scrub;       /* likewise */
    struct topology *topology; /* topology_state.h */
    struct host_load *load;    /* host_load.h; home reactor */

    struct class_placement classes[STORAGE_CLASS_COUNT];
    struct host_leases leases;
    struct fiber_mutex placing;
    uint64_t provisioned_id; /* the newest open volume after the last reconcile; home reactor */
    struct volume_sweep sweep;
    struct open_measure open_measure;
    _Atomic enum metadata_space metadata_space;
    _Atomic uint32_t member_count; /* ordinary drives of the node, absent ones too */
    _Atomic uint32_t fast_count;   /* its fast ones, likewise */
    enum storage_writes writes;    /* as told last; home reactor */
    uint64_t meeting_until_ns;     /* offline drives are not logged before; home reactor */
    struct gauge *writes_gauge;

    _Atomic uint64_t space_until_ns; /* space of deleted objects may come back until then */
    _Atomic uint32_t space_waiters;
    _Atomic uint64_t refused_ns;     /* when a write last gave up for lack of space */
    _Atomic uint32_t refusing_count; /* drives that refused new data then */
    struct list budgets;             /* of the open drives; home reactor */
    _Atomic uint32_t salvages;       /* being copied */

    _Atomic uint64_t guard_epoch;
    _Atomic bool stopping;
    struct signal stop;            /* home reactor */
    struct fiber_group background; /* home reactor: what a stop waits for, besides the tasks */
    bool has_drive_news;        /* a drive has joined, left or begun to drain; see drives_watch */
    struct fiber_mutex freeing; /* guards `free_cursor` */
    struct free_cursor *free_cursor; /* meta/collection.h */
    struct fiber_mutex collecting;   /* held by a step of the search for orphans */
    struct orphan_search *orphans;   /* orphan_search.h; home reactor */
    struct catalog_progress catalog;
    struct host_files *host_files; /* host_files_writer.h */

    _Atomic uint64_t overflowed_blocks; /* storaged/tiers.h */

    struct counter *suspect_reads;
    struct counter *written_bytes, *read_bytes, *corrupt_cells, *blocks_punched;
    struct counter *blocks_degraded, *reads_hedged, *reads_decoded;
};

struct storage_client {
    struct storage *storage;
};

static inline struct reactor_store *storage_reactor(struct io *io, struct storage *storage)
{
    return &storage->reactors[io_reactor_index(io)];
}
/* This host looks after the drives of all hosts. From any reactor. */
bool storage_is_steward(const struct storage *storage);
/* Too few drives have space for what the metadata of new objects takes. From any reactor. */
bool storage_lacks_space(const struct storage *storage);
/* This reactor's appender on a drive, made on first use. */
struct appender *storage_appender(struct io *io, struct storage *storage, struct drive *drive);
/* Deleted objects give space back for some seconds more. */
void storage_expect_more(struct io *io, struct storage *storage);
/* How long a write may wait in all for the budgets' outstanding grants and loans; 0: not at all. */
uint64_t storage_patience_ns(const struct storage *storage, uint64_t now_ns);
/* A write was refused lately, and as many drives would still refuse it. Smaller ones may fit. */
bool storage_still_refuses(const struct storage *storage, uint64_t now_ns);
/* After ERR_NO_SPACE: waits a moment; true when it is worth trying again, for a request that waits
 * since then. */
bool storage_space_comes(struct io *io, struct storage *storage, uint64_t since_ns);
void storage_free_pool(struct buf_pool *pool);
/* False when the storage stops. */
bool storage_sleep_until(struct io *io, struct storage *storage, uint64_t until_ns);
bool storage_sleep(struct io *io, struct storage *storage, uint64_t ms);
