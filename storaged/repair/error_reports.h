/* Keeps each drive's error log (error_log.h) in its index, and reports it to other hosts. On the
 * home reactor. */
#pragma once
#include "storage.h"

enum { WIRE_DRIVE_ERRORS = 0x268 }; /* nothing -> all drives; a drive id acknowledges -> nothing */

/* The drive's task, which also has its suspects judged. */
enum err error_reports_start(struct io *io, struct storage *storage, struct drive *drive);

enum err error_reports_serve(struct io *io, struct storage *storage, struct slice request,
                             struct bytes *out);
