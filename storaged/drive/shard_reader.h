/* Checked bytes of one shard. */
#pragma once
#include "drive_index.h"

/* What a record must be to answer for a shard (I17). */
struct shard_wanted {
    struct shard_key key;
    uint64_t epoch_min; /* an older record is of an earlier stay of the slot on the drive, and
                           perhaps misses what came later */
    uint32_t block_bytes;
    uint32_t unit_bytes; /* 0: any */
    uint8_t data_shards;
    uint8_t parity_shards;
};

/* Where the shard is, by its row; only a record with an unproven mark is read (bad_marks.h).
 * ERR_NOT_FOUND and ERR_CORRUPT: what the drive has is not what is wanted; *out_place is filled
 * with it, its epoch is 0 when there is nothing. */
enum err shard_find(struct io *io, struct drive *drive, const struct shard_wanted *wanted,
                    struct place *out_place);
/* The same, but any mark is reviewed, since a loose cable can fail a checksum too. */
enum err shard_find_afresh(struct io *io, struct drive *drive, const struct shard_wanted *wanted,
                           struct place *out_place);

struct shard_reader {
    struct drive *drive;
    struct segment_file *segment; /* in use */
    struct shard_key key;
    struct place place;
    uint32_t *footer_crcs; /* owned; NULL when the row has them */
    const bool *given_up; /* set by the user, or NULL: when true nobody waits for the bytes any more
                              and the block may be punched, so damage is not told to anybody */
};

/* Find the shard. ERR_NOT_FOUND, ERR_CORRUPT, ERR_FENCED. */
enum err shard_reader_open(struct io *io, struct drive *drive, const struct shard_wanted *wanted,
                           struct shard_reader *out);
void shard_reader_deinit(struct shard_reader *reader);

/* The cells that cover payload [offset, offset + bytes), as a range of the payload. */
struct cell_range {
    uint32_t from;
    uint32_t to;
};
struct cell_range shard_reader_cover(const struct shard_reader *reader, uint32_t offset,
                                     uint32_t bytes);
/* The CRC32C of whole cells, derived from the stored ones. */
uint32_t shard_reader_crc(const struct shard_reader *reader, struct cell_range range);
/* Read whole cells [from, to) into `buf` at 0, each checked; room for record_align(to - from).
 * Cells that the page cache got wrong are read again from the device. ERR_CORRUPT, ERR_IO. */
enum err shard_reader_read(struct io *io, struct shard_reader *reader, struct cell_range range,
                           struct buf *buf);
