/* Copies and compares the data of one version, with one piece of it in memory. */
#pragma once
#include "import_private.h"

/* Write `version` on top of `latest` (see origin_headers), and describe the result in `out_copy`.
 * ERR_PRECONDITION, ERR_NOT_FOUND: one side has changed since it was listed; the write can also
 * have succeeded without a response. ERR_LOCKED: the source withholds the data, and
 * worker->cause says what to do. */
enum err version_copy(struct io *io, struct worker *worker, const struct listed *version,
                      const struct listed *latest, struct listed *out_copy);

/* Read both versions, compare every byte, and judge the data. ERR_MISMATCH: they differ.
 * ERR_CORRUPT: a witness contradicts both. ERR_LOCKED as above. */
enum err version_compare(struct io *io, struct worker *worker, const struct listed *version,
                         const struct listed *copy);
