/* Keeps the catalogs of this host's drives up to date (storaged/catalog.h). Home reactor only. */
#pragma once
#include "storage.h"

enum { WIRE_CATALOG = 0x058 }; /* nothing -> nothing, after catalog_catch_up */

/* Wait until this host has stored the current catalog. Concurrent calls share one write.
 * ERR_NO_SPACE: none of its drives can take it. ERR_LIMIT: it is too large. Other errors pass. */
enum err catalog_catch_up(struct io *io, struct storage *storage);
/* Wait until `drive` has the catalog as of catalog_progress.reads == `read`, or a later one. From
 * any reactor. ERR_NO_SPACE, ERR_BUSY. Otherwise ERR_FENCED, so a block tries other drives. */
enum err catalog_await(struct io *io, struct storage *storage, const struct drive *drive,
                       uint64_t read);

/* Call this after deciding that the volume map has superseded records on `drive`, and before
 * punching them. On any error they must stay for now. ERR_PRECONDITION: the loss of a recovery has
 * not been accepted. */
enum err catalog_secure(struct io *io, struct storage *storage, struct drive *drive);

/* Keeps the catalogs current. Its owner is the storage. */
extern const struct task_type CATALOG_TASK;
