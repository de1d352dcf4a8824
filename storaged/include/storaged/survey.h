/* What is on the drives of stopped hosts: every record, checked, and the blocks they add up to.
 *
 * Nothing is written and no index is trusted: the segments themselves are read from end to end,
 * every cell is compared with its CRC and every payload with its hash. The drives stay locked, so
 * that no server starts beside it. Any drives of one cluster may be given; to the survey, shards
 * on the others are missing.
 *
 * Life: open (identities), scan, then the questions. Before the scan, survey_look_up can prepare
 * the questions about one block. All on one reactor. */
#pragma once
#include "base/buf.h"
#include "meta/types.h"
#include "runtime/io.h"
#include "storaged/client.h"

struct frame_index; /* storaged/frames.h */
struct kv_provider;
struct survey;

/* Every drive of the largest cluster, with room for drives that were replaced. */
enum { SURVEY_DRIVES_MAX = 512 };

/* Damage that was found; the places name a file and an offset in it. */
struct survey_damage {
    const char *file;
    uint64_t offset;
    const char *what;             /* static */
    const struct block_id *block; /* whose record it is, or NULL */
    uint8_t slot;
};

struct survey_record {
    struct block_id block;
    uint8_t slot;
    uint32_t block_bytes;
    uint32_t payload_bytes;
    bool good;
    uint64_t written_ms; /* not before this: when its segment was begun */
    const struct block_hint *hint;
};

struct survey_options {
    const char *const *directories;
    uint32_t directory_count; /* 1..SURVEY_DRIVES_MAX */
    uint64_t memory_bytes;    /* of the table of shards; 0 = SURVEY_MEMORY_BYTES */
    /* Do not read the payload of records that a segment's trailer lists: for those who read what
     * they want with survey_read, which checks it. */
    bool headers_only;
    /* Opens the drives' indexes without changing them. NULL: as if there were none. */
    struct kv_provider *indexes;
    /* Called while scanning; none of them waits. May be NULL. */
    void (*on_damage)(void *context, const struct survey_damage *damage);
    void (*on_record)(void *context, const struct survey_record *record);
    void (*on_progress)(void *context, uint64_t done_bytes, uint64_t total_bytes);
    void *context;
};
#define SURVEY_MEMORY_BYTES (UINT64_C(1) << 30)

/* Lock the drives and read who they are. A drive whose superblock is damaged is taken by what its
 * segments say. ERR_LOCKED: a server runs on one; ERR_NOT_FOUND: not a drive; ERR_MISMATCH:
 * drives of different clusters; ERR_EXISTS: a drive is given twice; ERR_UNSUPPORTED: of a later
 * release. *out_bad is the directory. */
enum err survey_open(struct io *io, const struct survey_options *options, const char **out_bad,
                     struct survey **out_survey);
void survey_close(struct survey *survey);
/* Read everything. Unreadable places are damage, not errors. ERR_LIMIT: more shards than
 * memory_bytes hold. */
enum err survey_scan(struct io *io, struct survey *survey);

/* Repeat the identity checks of survey_open after the scan, which identifies the drives whose
 * superblock is damaged. ERR_MISMATCH, ERR_EXISTS and *out_bad as for survey_open. */
enum err survey_check_identities(const struct survey *survey, const char **out_bad);

struct survey_drive {
    const char *directory;
    struct drive_id id;
    uint64_t node_id; /* 0: the superblock is damaged */
    bool identified;  /* by a superblock or a segment; else there is nothing on it */
    uint64_t segments, records, bad_records, torn_records;
    uint64_t payload_bytes;
};
uint32_t survey_drives(const struct survey *survey, struct survey_drive *out, uint32_t max);
/* 16 bytes; NULL when no drive says it. */
const uint8_t *survey_cluster_id(const struct survey *survey);
struct survey_absent_drive {
    struct drive_id id;
    uint64_t node_id;
    const char *path;    /* where it was last seen; borrowed from the survey */
    bool keeps_metadata; /* a metadata drive that was not drained */
};
/* Drives that were not given although the newest superblock of their node lists them as in use.
 * Fills up to `max` and returns how many it filled. */
uint32_t survey_absent(const struct survey *survey, struct survey_absent_drive *out, uint32_t max);

/* One block, as the records tell it. */
struct survey_block {
    struct block_id id;
    uint64_t first; /* in the table */
    uint32_t count; /* records of it */
    uint8_t data_shards, parity_shards;
    uint32_t unit_bytes;
    uint32_t bytes; /* 0: no record says it */
    uint32_t good;  /* bit per slot with a whole record */
    uint32_t bad;   /* bit per slot with damaged records only */
    uint64_t hash;  /* k = 1: the first half of its hash, as stored */
    bool is_hint;   /* only the indexes say all this, and they have no hash */
    bool torn;      /* no more than what a crash cut off: nobody was told of it */
    bool referred;  /* survey_refer was called */
};
/* Blocks by rising id: start with *cursor 0. */
bool survey_next(const struct survey *survey, uint64_t *cursor, struct survey_block *out_block);
/* False, with only the id set, when no record of it is there. */
bool survey_find(const struct survey *survey, struct block_id id, struct survey_block *out_block);
/* Iterate over the blocks with this sequence in any volume: a re-encoded block keeps its sequence,
 * but unrelated blocks may have it too. Start with *cursor 0. */
bool survey_next_of_sequence(const struct survey *survey, uint64_t sequence, uint64_t *cursor,
                             struct survey_block *out_block);
/* Something names the block. */
void survey_refer(struct survey *survey, struct survey_block *block);

enum survey_state { SURVEY_WHOLE = 1, SURVEY_DEGRADED = 2, SURVEY_LOST = 3 };
struct survey_verdict {
    enum survey_state state;
    uint32_t missing; /* bit per slot without any record */
    uint32_t spare;   /* slots more than needed */
};
/* Whether the block can be had; `ref` is what the metadata knows of it, or NULL. */
struct survey_verdict survey_judge(const struct survey_block *block, const struct block_ref *ref);

/* Bit per slot that has a good record on drive `slots[slot]`. A copy on any other drive is a
 * leftover: it can be read, but does not count toward the redundancy. */
uint32_t survey_placed_slots(const struct survey *survey, const struct survey_block *block,
                             const struct drive_id slots[META_SHARDS_MAX]);
/* Bit per data slot that holds no byte of a block of `bytes`, and so is never needed. */
uint32_t survey_empty_slots(uint8_t data_shards, uint32_t bytes);

/* Where a damaged record of the block is; false when there is none. The text is the caller's. */
bool survey_bad_place(const struct survey *survey, const struct survey_block *block,
                      char **out_file, uint64_t *out_offset);

/* The stored bytes of a block from any k good shards, each cell checked again: *out_buf has
 * block->bytes of them. With `ref` their hash is compared with it. ERR_CORRUPT: cannot be had. */
enum err survey_read(struct io *io, struct survey *survey, const struct survey_block *block,
                     const struct block_ref *ref, struct buf **out_buf);
/* A short range of the stored bytes, from the cells of the data shards alone. Each cell is checked,
 * but not the block's hash. ERR_CORRUPT: those cells cannot be had; survey_read may still work. */
enum err survey_read_range(struct io *io, const struct survey *survey,
                           const struct survey_block *block, uint32_t offset, uint32_t bytes,
                           struct buf **out_buf);
/* Read only the end of a block that is known to be framed. ERR_CORRUPT: unreadable or invalid. */
enum err survey_read_frame_index(struct io *io, const struct survey *survey,
                                 const struct survey_block *block, struct frame_index **out_index);
/* What a record of the block says about the object; slices point into *out_buf. ERR_NOT_FOUND: no
 * record can be read. */
enum err survey_hint(struct io *io, struct survey *survey, const struct survey_block *block,
                     struct buf **out_buf, struct block_hint *out_hint);

/* --- the drives' indexes --- */

/* Instead of the scan: let the table hold only this block, as the indexes of the volume's drives
 * describe it. That is a hint, which the reads verify against the records. It lacks what a missing,
 * damaged or unflushed index lacks. `volume` may be NULL. */
void survey_look_up(struct io *io, struct survey *survey, struct block_id id,
                    const struct volume *volume);

enum survey_index_fault {
    SURVEY_INDEX_FALSE_MARK = 1, /* the row is marked bad, and its record is intact */
    SURVEY_INDEX_NO_RECORD,      /* the row names a place where no such record is */
    SURVEY_INDEX_NO_ROW,     /* no row names the intact record, and no start would scan for it */
    SURVEY_INDEX_UNREADABLE, /* reported once for the drive, without a shard or a place */
    SURVEY_INDEX_BAD_SECTOR, /* likewise; its parity has made up for it */
};
struct survey_index_finding {
    enum survey_index_fault fault;
    const char *directory; /* of the drive */
    struct block_id block;
    uint8_t slot;
    const char *file;
    uint64_t offset;
};
typedef void survey_index_fn(void *context, const struct survey_index_finding *finding);
/* After the scan: compare a block's records with its rows. `volume` says where the shards of a live
 * block belong, and is otherwise NULL. Other shards are checked for false marks only, because a
 * crash restores the rows of deleted records, and not every file system erases such records. A
 * drive without an index has no findings. */
enum err survey_check_indexes(struct io *io, struct survey *survey,
                              const struct survey_block *block, const struct volume *volume,
                              survey_index_fn *found, void *context);
