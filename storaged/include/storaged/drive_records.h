/* The records on the drives of a running cluster, whether or not the metadata knows their blocks or
 * volumes. Only a recovery hold keeps such records from the collector. From any reactor. */
#pragma once
#include "storaged/client.h"

/* The drives of all hosts that are online. The caller frees the array. */
struct drive_id *storage_online_drives(const struct storage *storage, uint32_t *out_count);
/* Whether most of them keep twice their reserve after `bytes` more of object data. */
bool storage_has_headroom(const struct storage *storage, uint64_t bytes);

/* Between the steps of a copy that makes one read or write at a time: rest as a move would after
 * `busy_ns` of work. Neither the pause nor the rate limit applies. On the home reactor.
 * ERR_CANCELED. */
enum err storage_throttle_copy(struct io *io, struct storage *storage, uint64_t busy_ns);

enum { RECORD_PAGE_MAX = 512 };
struct record_page {
    struct listed_record {
        struct block_id block; /* physical */
        uint64_t epoch;
        uint32_t block_bytes;
        uint8_t slot, data_shards, parity_shards;
    } records[RECORD_PAGE_MAX];
    uint32_t count;       /* can be 0 before the end */
    struct block_id next; /* `from` of the next page; null: there is none */
};
/* The index of a drive from the block `from` on, without records that are known to be damaged.
 * max  more than META_SHARDS_MAX, up to RECORD_PAGE_MAX.
 * ERR_FENCED: the drive is offline. */
enum err storage_list_records(struct io *io, struct storage *storage, const struct drive_id *drive,
                              struct block_id from, uint32_t max, struct record_page *out_page);
/* Read the header of a listed record. The texts live in *out_memory, which the caller frees. */
enum err storage_identify_record(struct io *io, struct storage *storage,
                                 const struct drive_id *drive, const struct listed_record *record,
                                 struct block_hint *out_hint, uint8_t **out_memory);

/* Reads blocks from wherever their shards are. It remembers the last layout that it found. */
struct stray_reader;
/* Used by one fiber. */
struct stray_reader *stray_reader_new(struct storage_client *client);
/* Accepts NULL. */
void stray_reader_free(struct stray_reader *reader);
/* As block_read, with a logical or physical id, and a hash that is zero if it is not known. If the
 * volume map does not lead to the block, all drives are asked for it. */
enum err stray_read(struct io *io, struct stray_reader *reader, const struct block_ref *ref,
                    uint32_t offset, uint32_t bytes, struct buf **out_buf, size_t *out_offset);
/* Read one byte where the volume map says, as a client would. Errors as for block_read. */
enum err block_probe(struct io *io, struct storage_client *client, const struct block_ref *ref);
