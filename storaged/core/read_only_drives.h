/* Attached drives that cannot be members but may hold the last shards of a block: outdated copies,
 * drives without a superblock, and drives that a missing mount has exposed.
 *
 * They are opened only when a block is unreadable without them, and closed when idle, so that they
 * can be unmounted. They neither vote nor register, and only their index changes (I443).
 * Home reactor only. */
#pragma once
#include "storage.h"

struct read_only_drives *read_only_drives_new(void);
/* After the storage's tasks have ended. */
void read_only_drives_free(struct read_only_drives *drives);

/* Open them, and wait a moment for that. */
void read_only_drives_open(struct io *io, struct storage *storage);
/* The one in directory `index` of the options, which stays open until its release; or NULL. */
struct target *read_only_drives_acquire(struct storage *storage, uint32_t index);
/* `was_useful` postpones its closing. */
void read_only_drives_release(struct io *io, struct storage *storage, uint32_t index,
                              bool was_useful);
