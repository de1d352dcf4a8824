/* The records of a simulated segment file. Reading them takes no virtual time. */
#pragma once
#include "meta/types.h"

struct sim_file;
struct sim_machine;

/* A finished record: one-shot, or streamed with its footer. */
struct stored_record {
    struct block_id block; /* as the record names it */
    struct drive_id drive;
    uint64_t epoch;
    uint64_t bucket_id; /* for which the block was written */
    uint64_t bytes;     /* in the file, with its header, padding and footer */
    uint32_t payload_bytes;
    uint8_t slot, data_shards, parity_shards;
};

/* Append the file's records to an array that the caller frees with mem_free. */
void stored_records_read(const struct sim_file *file, struct stored_record **records,
                         uint32_t *count);
/* The same for all segments of a drive. */
void stored_records_of_drive(struct sim_machine *machine, const char *drive,
                             struct stored_record **records, uint32_t *count);

/* What the segments of a drive take, without their headers. */
struct segment_space {
    uint64_t written_bytes, allocated_bytes;
};
struct segment_space segment_space_of(struct sim_machine *machine, const char *drive);

/* Whether a file at or below `path` contains the text. */
bool files_contain(struct sim_machine *machine, const char *path, const char *text);
