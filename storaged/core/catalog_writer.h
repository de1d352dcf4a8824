/* Keeps the catalogs of this host's drives up to date (storaged/catalog.h). Home reactor only. */
#pragma once
#include "storage.h"

enum { WIRE_CATALOG = 0x058 }; /* nothing -> nothing, after catalog_catch_up; feature level 11 */
#define CATALOG_WAIT_NS IO_NS_PER_S

/* Wait until the drives have the current catalog or have failed to store it, but no longer than
 * CATALOG_WAIT_NS. Concurrent calls share one write. */
void catalog_catch_up(struct io *io, struct storage *storage);
/* The same on each online host of a volume, or on all if `entry` is NULL. From any reactor. */
void catalog_flush_volume(struct io *io, struct storage *storage, const struct volume_entry *entry);

/* Call this after deciding that the volume map has superseded records on `drive`, and before
 * punching them. On any error they must stay for now. ERR_PRECONDITION: the loss of a recovery has
 * not been accepted. */
enum err catalog_secure(struct io *io, struct storage *storage, struct drive *drive);

/* A fiber_fn whose argument is the storage; returns when that stops. */
void catalog_fiber(struct io *io, void *argument);
