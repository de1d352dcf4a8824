/* The steps of drives_watch.c that drives_add.c takes on request. The caller holds
 * storage->membership, and has made sure that no former instance of the drive is still open. */
#pragma once
#include "storage.h"

/* The directory was specified at the start, or added since. */
bool drives_is_given(const struct storage *storage, const char *path);
/* A drive of this host that is not known to be an outdated copy. */
bool drives_is_current(struct storage *storage, const struct roster_found *found);
/* A drive that does not open is tried again like any that is missing. */
enum err drives_open_new(struct io *io, struct storage *storage, struct known_drive *new);
/* Format the empty directory at the path of the drive at `index`. */
enum err drives_replace(struct io *io, struct storage *storage, uint32_t index);
/* I440: a lost or unlisted drive has appeared at the path of the drive at `index`. */
enum err drives_take_back(struct io *io, struct storage *storage, uint32_t index,
                          const struct superblock *superblock);
/* Open a missing or fenced drive at its path. */
enum err drives_rejoin(struct io *io, struct storage *storage, struct known_drive *known);
