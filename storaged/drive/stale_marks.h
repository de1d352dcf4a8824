/* The records that another record of their shard has superseded, until they are punched.
 *
 * A mark is a row of the index, written in the batch that supersedes the record, so a crash loses
 * both or neither. It only tells the collector where to look, and is never a reason to punch:
 * earlier releases neither write nor remove marks. The scrub finds stale records without one. */
#pragma once
#include "drive.h"

/* --- on the index lane --- */

/* The store is being opened, and may have marks for any segment. */
void stale_marks_open(struct drive *drive);
/* The calling job must write the batch before it ends. */
void stale_marks_put(struct drive *drive, struct kv_batch *batch, const struct place *place);

/* --- on a reactor --- */

/* Examine up to `max` marks. Return the records that are still stale, and remove the other marks.
 * Reads nothing if the drive is known to have none. */
enum err stale_marks_list(struct io *io, struct drive *drive, struct index_record *out_records,
                          uint32_t max, uint32_t *out_count);
/* Add or remove the mark of one record. */
enum err stale_marks_set(struct io *io, struct drive *drive, const struct index_record *record,
                         bool is_marked);
