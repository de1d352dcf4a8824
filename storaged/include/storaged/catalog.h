/* The catalog on the drives: the copy of the volume map that a restore needs (meta/backup.h).
 *
 * Once backups have been enabled, every drive has the file `catalog`. It follows the metadata
 * within seconds, and is brought up to date before the drive gives up records that the map has
 * superseded (I63). The newest catalog of all drives therefore agrees with every drive.
 *
 * Without backups it is written only for that purpose, and shows after a forced recovery that
 * records were collected under a map which the recovered metadata may lack.
 *
 * After a restore or a forced recovery the catalogs stay as they are until the operator accepts the
 * loss, so that a restore can still use them. A host whose catalog is newer than the map that was
 * restored says so in SETTING_NEWER_CATALOG. */
#pragma once
#include "meta/backup.h"

/* The newest intact catalog of this cluster on the drives of a host. ERR_NOT_FOUND: there is none.
 * ERR_CORRUPT: there are only damaged or unreadable ones. ERR_UNSUPPORTED. */
enum err catalog_load(struct io *io, const char *const *directories, uint32_t count,
                      const uint8_t cluster_id[16], struct meta_catalog *out_catalog);

/* Record that `host` has a catalog which is newer than the recovered or restored map. */
enum err catalog_report(struct io *io, struct meta_client *meta, uint64_t host,
                        struct meta_position position);
