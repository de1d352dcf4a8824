/* Whether the file of a segment is the one that the index describes.
 *
 * A start takes sealed segments from the index and the directory listing alone (I370). The header
 * and the length of each are checked before its first use, and by the drive's tick for those that
 * nobody uses. Only the tick acts on a finding, so losses are recorded on the home reactor. */
#pragma once
#include "drive_index.h"

/* The identity of a segment according to its row. */
struct segment_identity segment_identity_of_row(const struct drive *drive,
                                                const struct segment_row *row);
/* Read the header of segment `id`. `known` is what the index has, or NULL; it stands in for a
 * damaged header. ERR_MISMATCH: the file is another segment's. ERR_NOT_FOUND: there is no file, or
 * an unknown one that was just being created. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err segment_read_header(struct io *io, struct drive *drive, uint64_t id,
                             const struct segment_header *known, struct segment_header *out);
/* Verify the records that may lie beyond the written part of the file, and mark those that fail. */
enum err segment_check_length(struct io *io, struct drive *drive, struct segment_file *segment);
/* Before the file of a segment in use is opened or deleted. From any reactor. ERR_CORRUPT: it is
 * gone or another segment's, and must not be touched. */
enum err segment_check(struct io *io, struct drive *drive, struct segment_file *segment);
/* Every second: check a few more segments, and report the losses to the inventory. */
void segment_check_some(struct io *io, struct drive *drive);
