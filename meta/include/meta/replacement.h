/* Replacing a drive's replica by one that was built beside it: by a recovery, by a restore, or for
 * a voter that has fallen too far behind.
 *
 * That takes several renames. The first one commits the replacement, and whoever uses the drive
 * after a crash performs the others, so a drive always has either the old replica or the new one.
 * RENAME_EXCHANGE would not do: some file systems lack it, and the old replica would still have to
 * be given its final name. */
#pragma once
#include "runtime/io.h"

struct kv_provider;

/* Complete a replacement that a crash has interrupted; OK if there is none. Call this before
 * looking for a replica in `directory`, such as DIR/meta. Errors are those of the drive. */
enum err meta_replacement_finish(struct io *io, struct kv_provider *kv, const char *directory);
/* The same for the root on the drives DIR of a host. A drive that fails is skipped. */
void meta_replacement_finish_drives(struct io *io, struct kv_provider *kv,
                                    const char *const *drives, uint32_t count);
