/* Whether a record is on the medium what it was when it was written: read past the page
 * cache, every checksum compared. */
#pragma once
#include "drive_index.h"
#include "record.h"

/* The header or, of a streamed record, the footer: who the shard is, its hint and its hash. Slices
 * of *out point into `memory`, which has room for RECORD_HEADER_BYTES + RECORD_FOOTER_BYTES_MAX.
 * This alone may use the page cache. ERR_NOT_FOUND: its segment is gone; ERR_CORRUPT, ERR_IO. */
enum err record_identify(struct io *io, struct drive *drive, const struct index_record *record,
                         struct buf *memory, struct record *out);
/* All of it. Same errors. Whoever gets ERR_CORRUPT looks whether the record still counts: it
 * may have been punched meanwhile. */
enum err record_check(struct io *io, struct drive *drive, const struct index_record *record);
/* Only what readers need: the payload, against the checksums of its row or else of its header or
 * footer, from which *place is then completed. Same errors; the drive may still be indexing. */
enum err record_check_payload(struct io *io, struct drive *drive, const struct shard_key *key,
                              struct place *place);
/* record_check for records of one segment, by rising offset, in long reads. *out_intact is always
 * set, to the number before the first error. ERR_IO may come from a later record, or from a gap. */
enum err record_check_run(struct io *io, struct drive *drive, const struct index_record *records,
                          uint32_t count, uint32_t *out_intact);
