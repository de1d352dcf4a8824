/* One drive: a directory with a superblock, segment files and an index of them.
 *
 *     DIR/superblock   identity; locked while open
 *     DIR/segments/    0000000000000001.seg ...
 *     DIR/index/       derived: block and slot -> place
 *     DIR/reserve*     blocks kept back for a full file system (runtime/budget.h)
 *
 * Shared by all reactors; `mutex` guards what changes and is never held over a wait. Each
 * reactor appends to segments of its own (appender.h).
 *
 * Life of a segment: open -> closing (full) -> sealed (trailer) -> deleted when nothing lives in
 * it. Life of an extent: active -> durable (row in memory) -> done (row in the index, or nothing
 * there). */
#pragma once
#include "block_spans.h"
#include "kv/kv.h"
#include "kv/parity_keeper.h"
#include "runtime/budget.h"
#include "runtime/metrics.h"
#include "runtime/sync.h"
#include "segment.h"
#include "superblock.h"
#include <pthread.h>
#include <stdatomic.h>

enum {
    DRIVE_PENDING_MAX = 65536,     /* rows not yet in the index; appends wait beyond */
    DRIVE_HANDLES_MAX = 512,       /* files open for reading */
    DRIVE_RECENT_READS_MAX = 4096, /* of 256 KiB */
    DRIVE_FOOTERS_MAX = 64,
    DRIVE_PATH_BYTES_MAX = IO_PATH_BYTES_MAX,
    PLACE_CELLS_MAX = 64, /* CRCs kept in the index row; beyond the footer has them */
};

enum segment_state { SEGMENT_OPEN = 1, SEGMENT_CLOSING = 2, SEGMENT_SEALED = 3 };
/* An active extent becomes durable and is done once its record is in the index, or it becomes dead
 * and is done once it is punched. The watermark passes only extents that are done (I420). */
enum extent_state { EXTENT_ACTIVE = 1, EXTENT_DEAD = 2, EXTENT_DURABLE = 3, EXTENT_DONE = 4 };
/* What is known of a segment's file (segment_check.h), by rising urgency. */
enum segment_finding { SEGMENT_INTACT, SEGMENT_UNCHECKED, SEGMENT_RESIZED, SEGMENT_UNUSABLE };
struct segment_extent {
    uint64_t offset;
    uint64_t bytes;
    enum extent_state state;
};

/* A segment of this drive; guarded by the drive's mutex, but for the constant first fields. */
struct segment_file {
    struct segment_identity identity;
    enum segment_kind kind;
    enum segment_state state;
    _Atomic enum segment_finding finding;
    uint64_t end;        /* of what is reserved, later of the file */
    uint64_t watermark;  /* every record below is in the index */
    uint64_t live_bytes; /* of records in the index */
    uint64_t live_count;
    struct segment_extent
        *extents; /* in order of offset, from `extents_first` on; done ones leave in front */
    uint32_t extents_first, extents_count, extents_capacity;
    uint32_t extents_settled;      /* leading extents that are durable or done */
    struct segment_entry *entries; /* for the trailer; NULL once sealed */
    uint32_t entries_count, entries_capacity;
    uint32_t users;  /* who hold it; memory and files stay */
    bool dirty;      /* its row must be written */
    bool has_unread; /* recovery could not read all of it, so it is not sealed yet (recovery.h) */
    bool doomed;     /* out of the table: freed by the last user */
    struct list_node doomed_node;
    struct file *direct;
    struct file *buffered;
    uint64_t used_at;          /* for closing the least recently used files */
    uint64_t compact_after_ns; /* compaction leaves it alone until then; home reactor */
};

/* Name of a shard on a drive. */
struct shard_key {
    struct block_id block;
    uint8_t slot;
};

/* Where a shard is and what it must be: an index row. */
struct place {
    uint64_t segment;
    uint64_t offset; /* of the header */
    uint64_t bytes;  /* of the whole record */
    uint64_t epoch;
    uint32_t payload_bytes;
    uint32_t block_bytes;
    uint32_t unit_bytes;
    uint32_t generation;
    enum record_kind kind;
    uint8_t data_shards;
    uint8_t parity_shards;
    bool bad;            /* the record is not read (bad_marks.h) */
    bool is_unproven;    /* that mark may not rest on a checksum */
    uint32_t cell_count; /* of cell_crcs; 0 with payload: they are in the footer */
    uint32_t cell_crcs[PLACE_CELLS_MAX];
};

/* One record of a shard. */
struct index_record {
    struct shard_key key;
    uint64_t segment;
    uint64_t offset;
    uint64_t bytes;
};

struct pending_row {
    struct list_node node;       /* of a hash bucket */
    struct list_node queue_node; /* in order of durability */
    struct shard_key key;
    struct place place;
    struct segment_file *segment; /* holds a use */
    bool again;                   /* another row of the shard may be there already */
    bool replaces;                /* and this one is to be preferred to one of its epoch */
};

enum { PENDING_BUCKETS = 4096 };

/* CRCs of a record with more cells than an index row holds. */
struct footer_entry {
    uint64_t segment, offset;
    uint64_t used_at;
    uint32_t cell_count;
    uint32_t *cell_crcs;
};

/* How a drive is; read from all reactors. */
struct drive_health {
    _Atomic bool fenced;        /* failed in this life */
    _Atomic bool hangs;         /* taken for away until it answers */
    _Atomic bool lacks_shards;  /* it lost some that are not rebuilt yet (inventory.h) */
    _Atomic bool is_unverified; /* it may be a copy, and was not compared yet (inventory.h) */
    _Atomic bool is_indexing;   /* it serves no shards before drive_rebuild_index has ended */
    struct budget *space;
};

struct drive {
    char *directory;
    struct superblock *superblock;
    struct file *lock; /* the superblock's file, locked */
    uint64_t superblock_device, superblock_inode;
    struct file *segments_directory;
    struct io *home;
    unsigned index; /* in the storage */
    uint64_t segment_bytes;
    uint64_t held_bytes; /* of live shards, at the last tick */
    bool is_read_only;
    bool may_sleep; /* runtime/spin_up.h */

    struct drive_health health;
    _Atomic uint32_t users;      /* drive_enter */
    bool is_released;            /* drive_release has succeeded; home reactor */
    struct list *budgets;        /* as in drive_options */
    struct budget_holder holder; /* for the index */
    _Atomic uint32_t writes_out;
    _Atomic uint64_t heard_ns; /* when it answered a write last, or was given the first of these */
    _Atomic uint64_t flushed_ns; /* when it last made a write durable, if it may sleep */
    /* Totals: the time with a write outstanding, and the work done in it (write_speed.h). */
    _Atomic uint64_t busy_ns, flush_count, written_bytes;
    _Atomic uint64_t late_until_ns; /* a shard begun before then may have been rewritten here */
    _Atomic bool rolled_back;       /* fenced because it is an older copy of itself */
    _Atomic bool had_io_error;      /* or because of ERR_IO */

    struct lane *index_lane; /* one thread: all writes */
    struct lane *read_lane;  /* of its own, so that a drive that hangs stops no other's lookups */
    struct kv *kv;           /* only between drive_enter and drive_leave */
    struct kv_parity_keeper parity; /* of `kv`; at home */
    struct index_copy *copy;        /* index_copy.h; constant, and NULL without metadata drives */

    pthread_mutex_t mutex;
    struct segment_file **segments; /* by rising id */
    uint32_t segment_count, segment_capacity;
    struct list doomed; /* segments that have left the table and still have users */
    uint64_t segment_next;
    uint64_t use_clock;
    uint32_t open_files;
    struct list pending[PENDING_BUCKETS];
    struct list pending_queue;
    _Atomic uint64_t drain_until_ns; /* 0: nobody stops; else how long a stop waits for the index */
    _Atomic uint64_t stale_from, stale_to; /* only the segments [from, to) have stale marks */
    struct block_spans written;            /* since drive_index_take_written */
    struct footer_entry footers[DRIVE_FOOTERS_MAX];
    uint64_t footer_clock;
    struct shard_opening *openings;                        /* shard_reader.c */
    _Atomic uint32_t recent_reads[DRIVE_RECENT_READS_MAX]; /* likewise; without the mutex */

    uint64_t *absent; /* segments without a usable file, rising */
    _Atomic uint32_t absent_count;
    bool needs_inventory; /* home reactor */
    bool has_unchecked;   /* likewise: a segment may have a finding */

    struct segment_row *rows; /* as the index had them when it was opened; until the recovery */
    uint32_t row_count;
    enum err indexing_err;
    uint32_t task_count; /* that the storage has started for it */
    bool was_away;       /* since it was fenced, its directory was seen without it */

    bool punch_refused; /* said once */
    enum err tidy_err;  /* result of the last drive_tidy_segments */
    uint64_t tick_count;
    uint64_t name_checked; /* the segment that drive_check_segment_name examined last */
};

struct drive_contents {
    uint64_t segment_count, record_count, live_bytes;
};

struct drive_options {
    const char *directory;
    struct kv_provider *kv;
    uint64_t segment_bytes; /* 0 = what the superblock says */
    uint64_t drive_bytes_min;
    struct list *budgets; /* for budget_open */
    bool copies_index;    /* index_copy.h */
    bool may_sleep;       /* runtime/spin_up.h */
    /* If set, this identity replaces the superblock, and nothing but the index is written. Such a
     * drive is only read and closed. */
    const struct superblock *read_only_as;
    bool defers_rebuild; /* of the index: the caller looks at health.is_indexing */
};

/* --- drive.c --- */

enum err drive_probe(struct io *io, const char *directory, enum drive_kind *out_kind,
                     struct superblock *out_superblock);
/* Write the superblock of an empty directory; the last step is one rename. The directory is not
 * made: one that is gone by now was pulled or unmounted. */
enum err drive_format(struct io *io, const char *directory, const struct superblock *superblock);
/* Create or replace the file atomically. Its name is not durable yet. */
enum err drive_install_superblock(struct io *io, const char *directory,
                                  const struct superblock *superblock);
/* Lock, superblock with a higher mount counter, index, recovery. */
enum err drive_open(struct io *io, const struct drive_options *options, struct drive **out_drive);
/* Scan all segments of a drive that is indexing, which can take hours. An error fences the drive.
 * After ERR_CANCELED, the next opening continues the scan. */
enum err drive_rebuild_index(struct io *io, struct drive *drive);
/* Rewrite the superblock with the table of `table`: version, parity floor, drives. */
enum err drive_write_table(struct io *io, struct drive *drive, const struct superblock *table);
/* Raise the mount counter durably. Not at the same time as drive_write_table. */
enum err drive_advance_counter(struct io *io, struct drive *drive);
/* Flush the index and release everything; nobody uses the drive any more. */
void drive_close(struct io *io, struct drive *drive);
/* Every later operation gives ERR_FENCED. Logs once. */
void drive_fence(struct drive *drive, const char *why, enum err cause);
/* ERR_FENCED, or OK. A drive that hangs is as good as fenced while it does. */
enum err drive_check_device(const struct drive *drive);
/* The same, and ERR_FENCED while its index is incomplete (I452). */
enum err drive_check(const struct drive *drive);
/* Keep the index open, and the right to open files, until drive_leave (I450). From any reactor.
 * ERR_FENCED. */
enum err drive_enter(struct drive *drive);
void drive_leave(struct drive *drive);
/* Close all files of a fenced drive, so that it can be unmounted. Its memory stays valid until
 * drive_close. ERR_BUSY: it has users, or I/O in flight. After any error, call it again. */
enum err drive_release(struct io *io, struct drive *drive);
/* After a failed write nobody knows what is on the medium, so it is never tried again. No space and
 * no room for another operation are another thing: nothing was promised. A canceled write is the
 * end of this process's life. */
static inline bool write_is_undefined(enum err err)
{
    return err != OK && err != ERR_NO_SPACE && err != ERR_BUSY && err != ERR_CANCELED;
}
/* Around each durable write, and whatever makes room for one. It is to wait up to IO_PATIENCE_NS: a
 * drive that answers after a while goes on as it was, one whose writes were given up could not. */
void drive_write_begin(struct io *io, struct drive *drive);
void drive_write_end(struct io *io, struct drive *drive);
/* After drive_write_end, for a flush that has made `bytes` durable. */
void drive_count_flush(struct io *io, struct drive *drive, uint64_t bytes);
/* Whether it may have spun down by `at_ns`, and has not been seen awake since. From any reactor. */
bool drive_seems_asleep(const struct drive *drive, uint64_t at_ns);
/* Every second: whether it hangs, from what its writes tell. True: that changed. */
bool drive_judge_hanging(struct io *io, struct drive *drive);
/* Write a test block, unless another write has just completed. A drive that fails or hangs only on
 * writes is otherwise not noticed while it is idle. */
enum { DRIVE_WRITE_CHECK_MS = 20 * 1000 };
void drive_check_writes(struct io *io, struct drive *drive);
/* Fences a drive whose superblock is not in its place any more. */
void drive_check_mount(struct io *io, struct drive *drive);
struct drive_contents drive_contents_of(struct drive *drive);
/* Every second: mount, space, seals, deletions, flush. */
void drive_tick(struct io *io, struct drive *drive, bool checks_mount);
/* Likewise, for the parity of the index. */
void drive_keep_parity(struct io *io, struct drive *drive, struct counter *bad_sectors);

/* --- drive_segments.c --- */

void drive_segment_path(const struct drive *drive, uint64_t segment, char *out);
/* A new open segment with one use; durable in its directory. */
enum err drive_segment_create(struct io *io, struct drive *drive, enum segment_kind kind,
                              struct segment_file **out_segment);
/* Into the table (recovery); takes it, with no use. */
void drive_segment_insert(struct drive *drive, struct segment_file *segment);
struct segment_file *drive_segment_acquire(struct drive *drive, uint64_t segment);
void drive_segment_use(struct drive *drive, struct segment_file *segment);
void drive_segment_release(struct drive *drive, struct segment_file *segment);
/* A file of a segment in use; valid as long as the use. ERR_FENCED. */
enum err drive_segment_file(struct io *io, struct drive *drive, struct segment_file *segment,
                            bool direct, struct file **out_file);
/* For drive_release: io_revoke on the files of all segments. */
enum err drive_segments_revoke(struct io *io, struct drive *drive);
/* Reserve an extent at the end; false: no room. */
bool drive_segment_reserve(struct drive *drive, struct segment_file *segment, uint64_t bytes,
                           uint64_t *out_offset, uint64_t *out_durable_offset);
/* Nothing was written beyond `used_bytes` of the extent; the rest is reserved again when nothing
 * follows, else punched. */
void drive_extent_trim(struct drive *drive, struct segment_file *segment, uint64_t offset,
                       uint64_t used_bytes);
/* The extent never became a record. It is reserved again if nothing was written and nothing
 * follows, else punched. */
void drive_extent_abandon(struct drive *drive, struct segment_file *segment, uint64_t offset,
                          bool was_written);
/* No more reservations; sealed by a tick once every extent is done. May be called again. */
void drive_segment_close(struct drive *drive, struct segment_file *segment);
bool drive_has_unread(struct drive *drive);
/* Nothing that recovery could not read is needed any more: its segments may be sealed. */
void drive_give_up_unread(struct drive *drive);
/* Write the trailers of closing segments that are done, delete sealed ones without records, punch
 * dead extents. */
void drive_tidy_segments(struct io *io, struct drive *drive);
/* Fence the drive if the file of an open segment has been deleted. Its descriptors still work, so
 * neither writes nor the scrub would notice. Each call examines one segment, in turn. */
void drive_check_segment_name(struct io *io, struct drive *drive);
/* Write trailer and end of a segment with these entries and mark it sealed. */
enum err drive_segment_seal(struct io *io, struct drive *drive, struct segment_file *segment,
                            const struct segment_entry *entries, uint32_t count, uint64_t end);
/* Punch a range; where the file system cannot, the space comes back with the whole segment. */
enum err drive_punch(struct io *io, struct drive *drive, struct segment_file *segment,
                     uint64_t offset, uint64_t bytes);
/* Make the punches in a segment durable. */
enum err drive_sync_punches(struct io *io, struct drive *drive, struct segment_file *segment);
/* Punch extents that hold no record, durably. */
enum err drive_punch_dead(struct io *io, struct drive *drive, struct segment_file *segment,
                          const struct segment_extent *extents, uint32_t count);

/* Used with the mutex held. */
struct segment_file *drive_segment_find(struct drive *drive, uint64_t segment);
/* Out of the table; the last user frees it. */
void drive_segment_remove(struct drive *drive, struct segment_file *segment);
void drive_extent_move(struct segment_file *segment, uint64_t offset, enum extent_state state);
