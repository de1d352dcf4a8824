/* The steps of drives_watch.c that drives_add.c takes on request. The caller holds
 * storage->membership, and has made sure that no former instance of the drive is still open. */
#pragma once
#include "drive_return.h"
#include "storage.h"

/* The directory was specified at the start, or added since. */
bool drives_is_given(const struct storage *storage, const char *path);
/* It has a superblock of this host. */
bool drives_is_own(const struct storage *storage, const struct roster_found *found);
/* For such a drive. `occupant` is the absent member at its path, or NULL. */
enum return_verdict drives_decide_return(struct storage *storage, const struct roster_found *found,
                                         const struct known_drive *occupant);
/* A drive that does not open is tried again like any that is missing. */
enum err drives_open_new(struct io *io, struct storage *storage, struct known_drive *new);
/* Format the empty directory at the path of the drive at `index`. */
enum err drives_replace(struct io *io, struct storage *storage, uint32_t index);
/* Carry out RETURN_DISPLACES; the occupant is at `index`. */
enum err drives_take_back(struct io *io, struct storage *storage, uint32_t index,
                          const struct superblock *superblock);
/* Open a missing or fenced drive at its path. */
enum err drives_rejoin(struct io *io, struct storage *storage, struct known_drive *known);
