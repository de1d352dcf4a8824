/* Reads one part of a version as MinIO stored it, block by block. Each unit is verified, and one
 * that is missing or corrupt is reconstructed from the parity. A unit's hash does not tell where
 * it belongs, so each block is also checked against a spare unit. Blocks. */
#pragma once
#include "stored_key.h"

struct part_reader {
    const struct stored_key *stored;
    const struct xl_choice *choice;
    struct xl_part part;
    uint64_t start;  /* of the part in the object */
    uint64_t offset; /* of the next block in the part */
    struct shard_source {
        bool was_opened;
        int file;            /* or -1 */
        struct slice inside; /* the shard, if it is in xl.meta */
    } shards[XL_SHARDS_MAX];
    struct bytes frames;
    uint64_t rebuilt_count;              /* of blocks */
    bool lacked_spare, was_inconsistent; /* some block so far, of any part */
};

/* Begin another part. The reader is zeroed, or was used before. */
void part_reader_begin(struct part_reader *reader, const struct stored_key *stored,
                       const struct xl_choice *choice, struct xl_part part, uint64_t start);
/* The next block, valid until the next call; empty at the end of the part.
 * ERR_CORRUPT: too few of its units are intact. ERR_BUSY: out of descriptors or memory. */
enum err part_reader_next(struct part_reader *reader, struct slice *out_block);
/* Accepts a zeroed reader. */
void part_reader_deinit(struct part_reader *reader);
