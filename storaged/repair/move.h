/* Moves or rebuilds the slots that a volume's repair names: the steps after "start" in repair.h. */
#pragma once
#include "repair.h"

/* Continue the repair that the volume is in, and commit its end. A failed target cancels it.
 * spare      shards that the volume can still lose, which sets the pace.
 * relocates  no redundancy is missing, so the move gives way to other work with ERR_BUSY. */
enum err run_repair(struct io *io, struct storage *storage, struct repair_volume *known,
                    const struct volume *volume, int spare, bool relocates);
