/* The format version in the superblocks of this host's drives. A release refuses drives of a
 * version that it does not know, so raising it is what rules out a rollback. A host keeps the
 * version that it found until the feature level is about to rise (meta/features.h). A new host gets
 * the latest, or the floor if it has peers or holds the upgrade. */
#pragma once
#include "storaged/server.h"

/* Before the storage is opened: the highest version on these drives; 0: there is no drive. */
uint32_t storage_stored_format_version(struct io *io, const char *const *directories,
                                       uint32_t count);

/* Likewise: bit i is set if the other drives know directory i to hold an outdated copy. */
uint64_t storage_outdated_drives(struct io *io, const char *const *directories, uint32_t count);

/* Likewise: the id and the mount counter of one drive. ERR_NOT_FOUND: there is none. */
enum err storage_stored_drive(struct io *io, const char *directory, struct drive_record *out_drive);

/* Likewise, for a drive without segments: move what identifies it, and its replica, into a folder
 * `set-aside-ID`, so that the directory counts as empty. ERR_LOCKED, ERR_NOT_FOUND. */
enum err storage_set_aside_drive(struct io *io, const char *directory);

/* From reactor 0. */
uint32_t storage_format_version(const struct storage *storage);

/* Durably record `version` on the drives that are online, unless they have it already. Other drives
 * get it when they return. From reactor 0. */
enum err storage_raise_format_version(struct io *io, struct storage *storage, uint32_t version);

/* Before the storage is opened: durably raise the drive's mount counter, and those in its table, to
 * `counter`. An outdated copy then counts as current, so it must hold no vote. ERR_LOCKED. */
enum err storage_raise_mount_counters(struct io *io, const char *directory, uint64_t counter);
