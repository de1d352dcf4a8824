/* A drive as the block code sees it: something that takes, finds and gives shards, and is more or
 * less well. What the block code learns of it while it asks is noted here too.
 *
 * Safe from all reactors; a shard that is being written stays on its own. Targets live as long as
 * the storage. */
#pragma once
#include "appender.h"
#include "latency.h"
#include "shard_reader.h"

struct storage;

struct target {
    struct storage *storage;
    struct drive_id id;
    uint64_t host;      /* 0: this one */
    bool fast;          /* of the fast tier; never changes */
    char *_Atomic name; /* its directory, or the address of its host; valid until the stop */
    char *id_name;      /* stands in for `name` until the member table has that address */
    /* Both change when the drive is reopened. The former stay valid, and fenced, until the stop. */
    struct drive *_Atomic drive; /* NULL: of another host */
    struct drive_health *_Atomic health;
    struct drive_health told;         /* by the other host */
    struct budget told_space;         /* likewise */
    uint64_t heard_ns;                /* when it told last; home reactor */
    char directory[64];               /* its end, as the other host told; home reactor */
    _Atomic uint32_t block_bytes_max; /* the largest block it takes a shard of */

    /* The same for a host's drives on one file system; 0: its host has not told. Home reactor. */
    uint32_t file_system;

    bool is_stand_in;        /* unmapped.h */
    struct target *fallback; /* of a stand-in: read if its own records are damaged; or NULL */

    /* Of another host: when it last reported the drive online, and first after an outage. */
    _Atomic uint64_t served_ns, returned_ns;

    _Atomic bool is_avoided, is_congested, is_blocked; /* see storaged/impaired_hosts.h */

    /* Of another host: the write window that it has granted last, and its use (wire.h). */
    _Atomic uint32_t window_bytes, window_used_bytes;

    _Atomic uint32_t load;        /* shards being written */
    _Atomic uint32_t late;        /* shards that their blocks went on without (stalls.h) */
    _Atomic uint32_t overdue;     /* reads that others were asked in the place of */
    _Atomic uint64_t advanced_ns; /* when it last completed something that a writer waited for */
    /* Shards written since the last load report, and the penalty of its host (saturation.h). */
    _Atomic uint32_t prompt_shards, lagging_shards;
    _Atomic uint8_t penalty;
    struct latency read_latency;
    struct error_log *errors;        /* of a member drive here; owned */
    struct write_speed *write_speed; /* of a drive here; owned; home reactor */
    _Atomic bool writes_slowly;      /* as its host judges; implies `slow` within a second */
    _Atomic bool reads_slowly;       /* by more than seeks can explain; implies `slow` */
    _Atomic bool slow;               /* reads go around it */
    _Atomic bool draining;      /* takes no new shards: by its standing, or for the next reason */
    _Atomic bool metadata_only; /* a metadata drive, or its host lacks the storage role */
    bool is_metadata_drive;     /* of this host; home reactor */
    _Atomic bool is_retiring;   /* a metadata drive that the operator drains */
    uint32_t slow_ticks;        /* until it is given another chance; home reactor */
    uint32_t congested_ticks;   /* until its read latency counts again; home reactor */
    bool registered;            /* at the metadata service, in this life; home reactor */
    bool lost;                  /* of another host: given up, and rebuilt elsewhere */
};

/* May take new blocks: here, not fenced, and it answers. NULL: a drive that is not known. */
static inline bool target_is_ok(const struct target *target)
{
    return target != NULL && !atomic_load(&target->health->fenced) &&
           !atomic_load(&target->health->hangs) && !atomic_load(&target->health->is_indexing);
}
/* Reads go around it, and so do new blocks if that leaves the same profile. */
static inline bool target_is_slow(const struct target *target)
{
    return atomic_load(&target->slow) || atomic_load(&target->is_congested);
}
static inline bool target_has_space(const struct target *target, uint64_t bytes)
{
    return bytes < budget_available_bytes(target->health->space, BUDGET_DATA);
}

/* --- reading --- */

/* What there is of a shard. */
struct shard_state {
    uint64_t epoch; /* 0: there is none */
    uint32_t payload_bytes;
    uint32_t unit_bytes;
};
/* By what the target knows, without reading the shard. ERR_NOT_FOUND and ERR_CORRUPT: what it has
 * is not what is wanted, and *out_state tells of it. ERR_FENCED. */
enum err target_find(struct io *io, struct target *target, const struct shard_wanted *wanted,
                     struct shard_state *out_state);
/* The same, and everything is read from the medium and compared. ERR_IO: it cannot be read. */
enum err target_check(struct io *io, struct target *target, const struct shard_wanted *wanted,
                      struct shard_state *out_state);

/* What the record says of itself. */
struct shard_origin {
    struct block_hint hint; /* its texts live in `memory` */
    uint8_t *memory;        /* the caller's to free */
    struct hash128 payload_hash;
};
enum err target_identify(struct io *io, struct target *target, const struct shard_wanted *wanted,
                         struct shard_origin *out_origin);

struct shard_piece {
    struct buf *buf; /* the caller's to give back */
    size_t at;       /* of the first byte that was asked for */
    struct shard_state state;
    bool has_crc; /* the bytes are whole cells of a drive here */
    uint32_t crc; /* their CRC32C, as it was stored */
};
/* Payload [offset, offset + bytes) in a buffer of `pool`; every cell of it was checked.
 * `given_up` (or NULL): set when nobody waits any more and the block may be punched, so that damage
 * is not told to anybody. ERR_NOT_FOUND, ERR_CORRUPT, ERR_IO, ERR_FENCED, ERR_BUSY. */
enum err target_read(struct io *io, struct target *target, const struct shard_wanted *wanted,
                     uint32_t offset, uint32_t bytes, struct buf_pool *pool, const bool *given_up,
                     struct shard_piece *out_piece);

/* --- writing: as in appender.h --- */

struct shard_writer;
enum err shard_writer_open(struct io *io, struct storage *storage, struct target *target,
                           const struct shard_options *options, struct shard_writer **out_writer);
enum err shard_writer_append(struct io *io, struct shard_writer *writer, struct buf *buf,
                             size_t offset, size_t bytes);
/* To a drive here; see shard_append_summed. */
enum err shard_writer_append_summed(struct io *io, struct shard_writer *writer, struct io_part part,
                                    const uint32_t *cell_crcs);
enum err shard_writer_flush(struct io *io, struct shard_writer *writer);
/* Tell the host of the drive that the shard is still being written. ERR_FENCED: it has lost it. */
enum err shard_writer_keep_open(struct io *io, struct shard_writer *writer);
enum err shard_writer_finish(struct io *io, struct shard_writer *writer, uint32_t block_bytes);
enum err shard_writer_wait(struct io *io, struct shard_writer *writer);
struct hash128 shard_writer_hash(const struct shard_writer *writer);
void shard_writer_free(struct shard_writer *writer);

/* --- all of them --- */

/* Of this life, by id; NULL. */
struct target *targets_find(const struct storage *storage, const struct drive_id *id);
/* A drive of this host joins, or was reopened. On the home reactor. */
struct target *targets_add_drive(struct storage *storage, struct drive *drive);
/* One of another host, that serves once its host says so. On the home reactor. ERR_LIMIT. */
enum err targets_add_remote(struct storage *storage, const struct drive_record *record);
/* Name a target after its host, if it was added before that host joined the member table. On the
 * home reactor. */
void target_resolve_name(struct target *target);
void targets_deinit(struct storage *storage);

/* By the operator; `draining` is also set on drives that never take shards. */
static inline bool target_is_being_drained(const struct target *target)
{
    return atomic_load(atomic_load(&target->metadata_only) ? &target->is_retiring
                                                           : &target->draining);
}
