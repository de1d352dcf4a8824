/* Identifying a drive whose superblock is missing or damaged. */
#pragma once
#include "superblock.h"

/* Set the cluster id and the drive id from a segment header, and everything else to zero.
 * ERR_CORRUPT: it has the folders of a drive, but no header. ERR_NOT_FOUND: it is no drive. */
enum err drive_identify(struct io *io, const char *directory, struct superblock *out_identity);
