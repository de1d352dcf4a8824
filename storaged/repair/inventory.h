/* Shards that a drive lost while it was closed: segment files that are gone or truncated, records
 * that recovery found damaged, an index that was rebuilt.
 *
 * The scrub would find them only within its schedule. Instead, the drive is compared with the
 * metadata at once and what it lacks is reported to repair, until a comparison finds nothing. Only
 * that result is stored (a note in the index), so a restart of either host loses no work. While
 * shards are known to be missing, `lacks_shards` is set in the drive's health on every host.
 *
 * The same comparison follows every unclean stop, because the drive may be a copy that was taken
 * while it ran. It reads only the index and the metadata. Until it has ended once, `is_unverified`
 * is set on every host, and the redundancy of the data is unknown (I421).
 *
 * Segments that recovery could not read completely are released for sealing afterwards, once no
 * block of the cluster is known to be damaged and no recovery hold is on. */
#pragma once
#include "storage.h"

/* Start the comparison in the background, if the drive needs one. On the home reactor. */
enum err inventory_start(struct io *io, struct storage *storage, struct drive *drive);
