/* Keeps the catalogs of this host's drives up to date (storaged/catalog.h). Home reactor only. */
#pragma once
#include "storage.h"

/* Call this after deciding that the volume map has superseded records on `drive`, and before
 * punching them. On any error they must stay for now. ERR_PRECONDITION: the loss of a recovery has
 * not been accepted. */
enum err catalog_secure(struct io *io, struct storage *storage, struct drive *drive);

/* A fiber_fn whose argument is the storage; returns when that stops. */
void catalog_fiber(struct io *io, void *argument);
