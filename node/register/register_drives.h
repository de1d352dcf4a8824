/* The file `register` on the drives of a host (struct register_file). */
#pragma once
#include "register_codec.h"
#include "storaged/server.h"

/* The newest file of this cluster. If there is none, it has only the cluster id. Drives that cannot
 * be read are skipped. */
struct register_file register_drives_load(struct io *io, const char *const *directories,
                                          uint32_t count, const uint8_t cluster_id[16]);
/* Give `file` the next serial number, and write it to every drive of a host whose storage is not
 * open. OK: at least one has it. */
enum err register_drives_store(struct io *io, const char *const *directories, uint32_t count,
                               struct register_file *file);
/* The same for the drives of an open storage, including later ones. */
enum err register_drives_store_serving(struct io *io, struct storage *storage,
                                       struct register_file *file);

/* Whether the drive responds, and is not an outdated copy. */
bool register_drive_is_usable(const struct drive_status *drive);
